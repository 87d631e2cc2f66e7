//! Result rows with access by column name, and the central mapping from stored values to Rust types.

use super::{DatabaseError, Value};
use crate::money::{Amount, Currency};
use crate::time::Time;
use crate::{bookings, dispute, pay_in, pay_out, reconciliation, verification, wallet};
use jiff::civil::Date;
use std::sync::Arc;

/// A row of a query.
#[derive(Clone, Debug)]
pub struct Row {
    pub(super) names: Arc<[String]>,
    pub(super) values: Vec<Value>,
}

impl Row {
    /// The value of a column.
    ///
    /// # Errors
    /// The column is missing or has another type: the table was changed by hand.
    pub fn get<T: FromValue>(&self, column: &str) -> Result<T, DatabaseError> {
        let value = self.names.iter().position(|name| name == column).map(|index| &self.values[index]);
        value
            .and_then(T::from_value)
            .ok_or_else(|| DatabaseError::Content(format!("the column {column} holds {value:?}")))
    }
}

/// A type that can be read from a column.
pub trait FromValue: Sized {
    /// Converts a stored value. Returns `None` if it is not valid for this type.
    fn from_value(value: &Value) -> Option<Self>;
}

impl FromValue for Value {
    fn from_value(value: &Value) -> Option<Self> {
        Some(value.clone())
    }
}

impl FromValue for i64 {
    fn from_value(value: &Value) -> Option<Self> {
        if let Value::Integer(number) = value { Some(*number) } else { None }
    }
}

impl FromValue for u32 {
    fn from_value(value: &Value) -> Option<Self> {
        i64::from_value(value)?.try_into().ok()
    }
}

impl FromValue for bool {
    fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Boolean(flag) => Some(*flag),
            // SQLite stores booleans as integers.
            Value::Integer(number) => Some(*number != 0),
            _ => None,
        }
    }
}

impl<T: FromValue> FromValue for Option<T> {
    fn from_value(value: &Value) -> Option<Self> {
        if *value == Value::Null { Some(None) } else { T::from_value(value).map(Some) }
    }
}

/// Implements `FromValue` for types stored as text, given each type's parser.
macro_rules! stored_as_text {
    ($($type:ty: $read:expr),*) => {$(
        impl FromValue for $type {
            fn from_value(value: &Value) -> Option<Self> {
                let read: fn(&str) -> Option<Self> = $read;
                if let Value::Text(text) = value { read(text) } else { None }
            }
        }
    )*};
}

stored_as_text! {
    String: |text| Some(text.to_owned()),
    Time: Time::parse,
    Date: |text| text.parse().ok(),
    Amount: |text| Amount::parse(text).ok(),
    Currency: Currency::from_code
}

/// Implements conversions in both directions for enums that are stored by the names in their `NAMES` table.
macro_rules! stored_by_name {
    ($($type:ty),*) => {
        stored_as_text!($($type: |text| Self::NAMES.iter().find(|(_, name)| *name == text).map(|(state, _)| *state)),*);
        $(impl From<$type> for Value {
            fn from(state: $type) -> Self {
                super::values::name_of(&<$type>::NAMES, state).into()
            }
        })*
    };
}

stored_by_name! {
    super::stories::Fact,
    super::wallet_operations::State,
    bookings::BookingStatus,
    dispute::DisputeStatus,
    dispute::PartState,
    pay_in::FailureCode,
    pay_in::OrderStatus,
    pay_in::RefundState,
    pay_in::Repayment,
    pay_in::SessionState,
    pay_out::PayOutStatus,
    pay_out::ProviderState,
    pay_out::ReversalState,
    reconciliation::Class,
    reconciliation::Disposition,
    verification::Level,
    wallet::HoldState,
    wallet::OperationKind
}

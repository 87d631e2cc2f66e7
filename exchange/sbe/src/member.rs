//! Codecs for the members of a record: fixed-size fields, repeating groups and variable-length data.

use crate::record::{DecodeError, Record};
use crate::schema::{MemberName, Schema};
use exchange_messages::auction::{CallReason, Corridor};
use exchange_messages::batch::RefusalDetail;
use exchange_messages::contracts::ContractState;
use exchange_messages::event::{CancelReason, Liquidity, OrderStatus, RejectReason};
use exchange_messages::quotes::{PullReason, QuoteAction, QuoteStatus};
use exchange_messages::terms::{
    CancelWhen, HoldAction, MassScope, OrderType, Phase, SelfTrade, Side, TimeInForce, Trading,
};
use exchange_messages::{AccountId, CurrencyId, InstrumentId, Money, Notional, OrderId, Price, Qty, TradeId};
use smallvec::SmallVec;
use std::fmt;
use wire::{Nanos, Outbound, Seq, SessionId};
use zerocopy::TryFromBytes;

/// SBE's value for an absent enum.
const NULL: u8 = u8::MAX;

pub(crate) trait Member: Sized {
    /// The member's size in the block of fixed fields, or 0 for groups and variable-length data.
    const BLOCK_LEN: usize;

    /// Consumes the member from the front of `block` if it is a fixed field, and otherwise from `rest`, the
    /// bytes after the block.
    fn read(block: &mut &[u8], rest: &mut &[u8]) -> Result<Self, DecodeError>;
    fn write(&self, to: &mut Vec<u8>);
    fn describe(schema: &mut Schema, name: MemberName);
}

#[inline]
fn take<const N: usize>(from: &mut &[u8]) -> Result<[u8; N], DecodeError> {
    let (bytes, rest) = from.split_first_chunk().ok_or(DecodeError::CUT_OFF)?;
    *from = rest;
    Ok(*bytes)
}

macro_rules! numbers {
    ($($type:ty = $name:literal,)*) => {$(
        impl Member for $type {
            const BLOCK_LEN: usize = size_of::<Self>();

            #[inline]
            fn read(block: &mut &[u8], _: &mut &[u8]) -> Result<Self, DecodeError> {
                take(block).map(Self::from_le_bytes)
            }

            #[inline]
            fn write(&self, to: &mut Vec<u8>) {
                to.extend_from_slice(&self.to_le_bytes());
            }

            fn describe(schema: &mut Schema, name: MemberName) {
                schema.field(name, $name, false);
            }
        }
    )*};
}
numbers!(
    u8 = "uint8",
    u16 = "uint16",
    u32 = "uint32",
    u64 = "uint64",
    i64 = "int64",
    i128 = "Int128",
    u128 = "Uint128",
);

macro_rules! newtypes {
    ($($type:ident($inner:ty),)*) => {$(
        impl Member for $type {
            const BLOCK_LEN: usize = size_of::<$inner>();

            #[inline]
            fn read(block: &mut &[u8], rest: &mut &[u8]) -> Result<Self, DecodeError> {
                Member::read(block, rest).map(Self)
            }

            #[inline]
            fn write(&self, to: &mut Vec<u8>) {
                self.0.write(to);
            }

            fn describe(schema: &mut Schema, name: MemberName) {
                <$inner>::describe(schema, name);
            }
        }
    )*};
}
newtypes! {
    AccountId(u32), Corridor(u16), CurrencyId(u16), InstrumentId(u32), Money(i128), Nanos(u64), Notional(u128), OrderId(u64),
    Outbound(u64), Price(i64), Qty(u64), Seq(u64), SessionId(u32), TradeId(u64),
}

/// Use only the lengths 16 and 32: the XML schema defines just `Bytes16` and `Bytes32`.
impl<const LEN: usize> Member for [u8; LEN] {
    const BLOCK_LEN: usize = LEN;

    #[inline]
    fn read(block: &mut &[u8], _: &mut &[u8]) -> Result<Self, DecodeError> {
        take(block)
    }

    #[inline]
    fn write(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(self);
    }

    fn describe(schema: &mut Schema, name: MemberName) {
        schema.field(name, &format!("Bytes{LEN}"), false);
    }
}

/// An enum that is encoded as one byte.
pub(crate) trait Choice: Copy + fmt::Debug {
    const NAME: &'static str;

    fn of(byte: u8) -> Option<Self>;
    fn byte(self) -> u8;

    fn describe_field(schema: &mut Schema, name: MemberName, is_optional: bool) {
        let values = (0..NULL).filter_map(|byte| Some((format!("{:?}", Self::of(byte)?), byte)));
        schema.choice(Self::NAME, values);
        schema.field(name, Self::NAME, is_optional);
    }
}

impl<T: Choice> Member for T {
    const BLOCK_LEN: usize = 1;

    #[inline]
    fn read(block: &mut &[u8], _: &mut &[u8]) -> Result<Self, DecodeError> {
        let [byte] = take(block)?;
        Self::of(byte).ok_or(DecodeError::value(byte))
    }

    #[inline]
    fn write(&self, to: &mut Vec<u8>) {
        to.push(self.byte());
    }

    fn describe(schema: &mut Schema, name: MemberName) {
        Self::describe_field(schema, name, false);
    }
}

impl<T: Choice> Member for Option<T> {
    const BLOCK_LEN: usize = 1;

    #[inline]
    fn read(block: &mut &[u8], _: &mut &[u8]) -> Result<Self, DecodeError> {
        match take(block)? {
            [NULL] => Ok(None),
            [byte] => T::of(byte).map(Some).ok_or(DecodeError::value(byte)),
        }
    }

    #[inline]
    fn write(&self, to: &mut Vec<u8>) {
        to.push(self.map_or(NULL, T::byte));
    }

    fn describe(schema: &mut Schema, name: MemberName) {
        T::describe_field(schema, name, true);
    }
}

macro_rules! choices {
    ($($type:ty = $name:expr,)*) => {$(
        impl $crate::member::Choice for $type {
            const NAME: &'static str = $name;

            #[inline]
            fn of(byte: u8) -> Option<Self> {
                Self::try_read_from_bytes(&[byte]).ok()
            }

            #[inline]
            fn byte(self) -> u8 {
                self as u8
            }
        }
    )*};
}
pub(crate) use choices;

choices! {
    bool = "BooleanType",
    CallReason = "CallReason",
    CancelReason = "CancelReason",
    CancelWhen = "CancelWhen",
    ContractState = "ContractState",
    HoldAction = "HoldAction",
    Liquidity = "Liquidity",
    MassScope = "MassScope",
    OrderStatus = "OrderStatus",
    OrderType = "OrderType",
    Phase = "Phase",
    PullReason = "PullReason",
    QuoteAction = "QuoteAction",
    QuoteStatus = "QuoteStatus",
    RefusalDetail = "RefusalDetail",
    RejectReason = "RejectReason",
    SelfTrade = "SelfTrade",
    Side = "Side",
    TimeInForce = "TimeInForce",
    Trading = "Trading",
}

/// Appends the header of a repeating group. Saturating the count is safe, because a message with that many
/// entries exceeds the size limit and every reader rejects it.
#[inline]
pub(crate) fn write_group_header<R: Record>(to: &mut Vec<u8>, entries: usize) {
    (R::BLOCK_LEN as u16).write(to);
    u16::try_from(entries).unwrap_or(u16::MAX).write(to);
}

impl<R: Record> Member for Vec<R> {
    const BLOCK_LEN: usize = 0;

    #[inline]
    fn read(_: &mut &[u8], rest: &mut &[u8]) -> Result<Self, DecodeError> {
        let block_len = usize::from(u16::from_le_bytes(take(rest)?));
        let count = usize::from(u16::from_le_bytes(take(rest)?));
        let mut entries = Self::with_capacity(count.min(rest.len() / R::BLOCK_LEN));
        for number in 1..=count {
            entries.push(R::read_record(block_len, rest).map_err(|error| error.in_entry(number))?);
        }
        Ok(entries)
    }

    #[inline]
    fn write(&self, to: &mut Vec<u8>) {
        write_group_header::<R>(to, self.len());
        self.iter().for_each(|entry| entry.write_record(to));
    }

    fn describe(schema: &mut Schema, name: MemberName) {
        schema.group::<R>(name);
    }
}

macro_rules! data {
    ($(#[$doc:meta])* $type:ident($storage:ty) = $encoding:literal) => {
        $(#[$doc])*
        #[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $type($storage);

        impl std::ops::Deref for $type {
            type Target = [u8];

            #[inline]
            fn deref(&self) -> &[u8] {
                &self.0
            }
        }

        impl std::ops::DerefMut for $type {
            fn deref_mut(&mut self) -> &mut [u8] {
                &mut self.0
            }
        }

        impl fmt::Debug for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "\"{}\"", self.escape_ascii())
            }
        }

        impl Member for $type {
            const BLOCK_LEN: usize = 0;

            #[inline]
            fn read(_: &mut &[u8], rest: &mut &[u8]) -> Result<Self, DecodeError> {
                let len = usize::from(u16::from_le_bytes(take(rest)?));
                rest.split_off(..len).map(Self::from).ok_or(DecodeError::CUT_OFF)
            }

            /// Saturating the length prefix is safe, because a message with that much data exceeds the size
            /// limit and every reader rejects it.
            #[inline]
            fn write(&self, to: &mut Vec<u8>) {
                u16::try_from(self.len()).unwrap_or(u16::MAX).write(to);
                to.extend_from_slice(self);
            }

            fn describe(schema: &mut Schema, name: MemberName) {
                schema.data(name, $encoding);
            }
        }
    };
}
data!(
    /// A UTF-8 string. Up to 40 bytes, enough for a UUID, are stored inline without allocating.
    Text(SmallVec<u8, 40>) = "VarString"
);
data!(
    /// Variable-length binary data.
    Bytes(Vec<u8>) = "VarData"
);

impl From<&[u8]> for Text {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        Self(SmallVec::from(bytes))
    }
}

impl From<&str> for Text {
    #[inline]
    fn from(text: &str) -> Self {
        text.as_bytes().into()
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        text.as_bytes().into()
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        String::from_utf8_lossy(self).fmt(f)
    }
}

impl From<&[u8]> for Bytes {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }
}

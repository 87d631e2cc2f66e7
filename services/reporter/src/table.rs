//! A table in memory, column by column.

use crate::long_ids::Strings;
use exchange_messages::ClOrdId;
use persist::Bytes;
use std::fmt::Display;
use std::slice::IterMut;
use std::sync::Arc;

/// The last column of every table. It has the values of a row that do not fit their columns, as a JSON object
/// by column name.
const EXACT: &str = "exact";

/// The type of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// A whole number.
    Number,
    /// A price, notional value or sum of money, with twelve decimal places.
    Amount,
    /// UTF-8.
    Text,
    /// A point in time in UTC, in nanoseconds.
    Time,
    /// True or false.
    Flag,
}

impl ColumnType {
    /// The type's name in SQL.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Number => "BIGINT",
            Self::Amount => "DECIMAL(38,12)",
            Self::Text => "VARCHAR",
            Self::Time => "TIMESTAMP",
            Self::Flag => "BOOLEAN",
        }
    }
}

/// The definition of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnSchema {
    /// The column name.
    pub name: String,
    /// The type of its values.
    pub kind: ColumnType,
    /// Whether values may be missing.
    pub optional: bool,
}

/// The values of a column, without the missing ones.
#[derive(Clone, Debug)]
pub(crate) enum Values {
    /// Numbers, and times in nanoseconds since 1970.
    Numbers(Vec<i64>),
    /// In units of 10⁻¹².
    Amounts(Vec<i128>),
    /// All strings concatenated, with the end offset of each.
    Texts {
        bytes: Vec<u8>,
        ends: Vec<usize>,
    },
    Flags(Vec<bool>),
}

/// A column.
#[derive(Clone, Debug)]
pub struct Column {
    pub(crate) schema: ColumnSchema,
    pub(crate) values: Values,
    /// Parquet's definition levels: 1 for each row with a value and 0 for each null. Empty for a required
    /// column.
    pub(crate) present: Vec<i16>,
    /// The JSON member to add to the [`EXACT`] column if the current row's value did not fit. It is consumed
    /// when the row is complete.
    exact: Option<String>,
    strings: Arc<Strings>,
}

impl Column {
    fn new(schema: ColumnSchema) -> Self {
        let values = match schema.kind {
            ColumnType::Number | ColumnType::Time => Values::Numbers(Vec::new()),
            ColumnType::Amount => Values::Amounts(Vec::new()),
            ColumnType::Text => Values::Texts { bytes: Vec::new(), ends: Vec::new() },
            ColumnType::Flag => Values::Flags(Vec::new()),
        };
        Self { schema, values, present: Vec::new(), exact: None, strings: Arc::default() }
    }

    fn mismatch(&self) -> ! {
        unreachable!("column {} was made for its cells", self.schema.name)
    }

    /// Appends an integer, saturating to 64 bits and recording the exact value on overflow. That can happen
    /// because a rejected order may contain any number and positions are unbounded.
    pub(crate) fn number(&mut self, number: i128) {
        let fitted = i64::try_from(number).unwrap_or_else(|_| {
            self.note_exact(&number);
            if number < 0 { -i64::MAX } else { i64::MAX }
        });
        let Values::Numbers(values) = &mut self.values else { self.mismatch() };
        values.push(fitted);
    }

    /// Records the exact `value` for the row's `exact` column, because this column holds only an
    /// approximation.
    pub(crate) fn note_exact(&mut self, value: &dyn Display) {
        self.exact = Some(format!("\"{}\":\"{value}\"", self.schema.name));
    }

    pub(crate) fn amount(&mut self, amount: i128) {
        let Values::Amounts(values) = &mut self.values else { self.mismatch() };
        values.push(amount);
    }

    pub(crate) fn flag(&mut self, flag: bool) {
        let Values::Flags(values) = &mut self.values else { self.mismatch() };
        values.push(flag);
    }

    /// Replaces everything but printable ASCII by question marks, since readers refuse invalid text.
    pub(crate) fn text(&mut self, text: &[u8]) {
        let Values::Texts { bytes, ends } = &mut self.values else { self.mismatch() };
        bytes.extend(text.iter().map(|byte| if (b' '..=b'~').contains(byte) { *byte } else { b'?' }));
        ends.push(bytes.len());
    }

    /// Appends a client id or account name, resolving a hashed key to its original string if known.
    pub(crate) fn id(&mut self, key: ClOrdId) {
        match self.strings.get(&key).map(|Bytes(string)| String::from_utf8_lossy(string).into_owned()) {
            Some(string) => self.unicode(&string),
            None => self.text(key.text().as_bytes()),
        }
    }

    pub(crate) fn unicode(&mut self, text: &str) {
        let Values::Texts { bytes, ends } = &mut self.values else { self.mismatch() };
        bytes.extend_from_slice(text.as_bytes());
        ends.push(bytes.len());
    }
}

/// A value of one column.
pub trait Cell {
    /// The type of the column.
    const KIND: ColumnType;
    /// Whether the value may be missing.
    const OPTIONAL: bool = false;

    /// Appends the value to its column.
    fn append_to(&self, column: &mut Column);
}

impl<T: Cell> Cell for Option<T> {
    const KIND: ColumnType = T::KIND;
    const OPTIONAL: bool = true;

    fn append_to(&self, column: &mut Column) {
        column.present.push(self.is_some().into());
        if let Some(there) = self {
            there.append_to(column);
        }
    }
}

/// The values of adjacent columns: one cell, or a struct whose columns have a common prefix.
pub trait Row {
    /// Adds the definitions of the columns, with this name or prefix.
    fn schema(name: &str, to: &mut Vec<ColumnSchema>);

    /// Appends the values to their columns.
    fn append_to_columns(&self, to: &mut IterMut<'_, Column>);
}

impl<T: Cell> Row for T {
    fn schema(name: &str, to: &mut Vec<ColumnSchema>) {
        to.push(ColumnSchema { name: name.to_owned(), kind: T::KIND, optional: T::OPTIONAL });
    }

    fn append_to_columns(&self, to: &mut IterMut<'_, Column>) {
        self.append_to(to.next().expect("a table has the columns of its rows"));
    }
}

/// The columns of a row type.
#[must_use]
pub fn schema<R: Row>() -> Vec<ColumnSchema> {
    let mut schema = Vec::new();
    R::schema("", &mut schema);
    schema.push(ColumnSchema { name: EXACT.to_owned(), kind: ColumnType::Text, optional: true });
    schema
}

/// Rows of one type, column by column.
#[derive(Clone, Debug)]
pub struct TableData {
    pub(crate) columns: Vec<Column>,
    rows: usize,
}

impl TableData {
    /// Creates an empty table.
    #[must_use]
    pub fn of<R: Row>() -> Self {
        Self { columns: schema::<R>().into_iter().map(Column::new).collect(), rows: 0 }
    }

    /// Supplies the original strings for the hashed long ids in this table's rows.
    pub(crate) fn with_strings(mut self, strings: Strings) -> Self {
        let strings = Arc::new(strings);
        self.columns.iter_mut().for_each(|column| column.strings = Arc::clone(&strings));
        self
    }

    /// Appends a row.
    ///
    /// # Panics
    /// The table is for rows of another type.
    pub fn push<R: Row>(&mut self, row: &R) {
        let (exact, own) = self.columns.split_last_mut().expect("every table ends with the column `exact`");
        let mut columns = own.iter_mut();
        row.append_to_columns(&mut columns);
        assert!(columns.next().is_none(), "a table has the columns of its rows");
        let members: Vec<_> = own.iter_mut().filter_map(|column| column.exact.take()).collect();
        exact.present.push((!members.is_empty()).into());
        if !members.is_empty() {
            exact.text(format!("{{{}}}", members.join(",")).as_bytes());
        }
        self.rows += 1;
    }

    /// The number of rows.
    #[must_use]
    pub fn rows(&self) -> usize {
        self.rows
    }
}

/// The column name with its prefix.
pub(crate) fn with_prefix(outer: &str, inner: &str) -> String {
    if outer.is_empty() { inner.to_owned() } else { format!("{outer}_{inner}") }
}

/// Defines structs whose fields are the columns of a table, in this order. A field that is such a struct
/// itself stands for several columns that have its name as prefix.
macro_rules! rows {
    ($($(#[$doc:meta])* $name:ident { $($(#[$fdoc:meta])* $field:ident: $type:ty,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub struct $name {
            $($(#[$fdoc])* pub $field: $type,)*
        }

        persist::persist!($name { $($field),* });

        impl $crate::table::Row for $name {
            fn schema(name: &str, to: &mut Vec<$crate::table::ColumnSchema>) {
                $(<$type as $crate::table::Row>::schema(&$crate::table::with_prefix(name, stringify!($field)), to);)*
            }

            fn append_to_columns(&self, to: &mut std::slice::IterMut<'_, $crate::table::Column>) {
                $($crate::table::Row::append_to_columns(&self.$field, to);)*
            }
        }
    )*};
}

pub(crate) use rows;

//! Macros that generate a struct, its codec and its XML schema entry from one field table, so that the three
//! cannot disagree.

use crate::framing;
use crate::schema::{Schema, member_name};
use std::fmt;

/// A message or a repeating-group entry: a block of fixed fields, then groups, then variable-length data.
pub(crate) trait Record: Sized {
    const BLOCK_LEN: usize;

    fn read_members(block: &mut &[u8], rest: &mut &[u8]) -> Result<Self, DecodeError>;
    fn write_record(&self, to: &mut Vec<u8>);
    fn describe_members(schema: &mut Schema);

    /// Reads a record using the sender's `block_len`, which skips fields that a later schema version added.
    #[inline]
    fn read_record(block_len: usize, rest: &mut &[u8]) -> Result<Self, DecodeError> {
        let mut block = rest.split_off(..block_len.min(rest.len())).unwrap_or_default();
        Self::read_members(&mut block, rest)
    }
}

/// A message of the schema.
pub trait Message {
    /// The message's SBE `templateId`.
    const TEMPLATE: u16;

    /// Appends the encoded message, including its headers.
    fn encode(&self, to: &mut Vec<u8>);
}

/// Appends a message.
#[inline]
pub(crate) fn encode<M: Message + Record>(message: &M, to: &mut Vec<u8>) {
    framing::write(to, M::TEMPLATE, M::BLOCK_LEN, |to| message.write_record(to));
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    CutOff,
    Value(u8),
    Template(u16),
}

/// Why a message cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecodeError {
    fault: Fault,
    /// The name of the innermost field that failed to decode.
    field: &'static str,
    /// The one-based index of the failing entry in the outermost group, or 0 outside any group.
    entry: usize,
}

impl DecodeError {
    pub(crate) const CUT_OFF: Self = Self { fault: Fault::CutOff, field: "", entry: 0 };

    pub(crate) const fn value(byte: u8) -> Self {
        Self { fault: Fault::Value(byte), ..Self::CUT_OFF }
    }

    pub(crate) const fn template(template: u16) -> Self {
        Self { fault: Fault::Template(template), ..Self::CUT_OFF }
    }

    #[cold]
    pub(crate) fn in_field(self, field: &'static str) -> Self {
        if self.field.is_empty() { Self { field, ..self } } else { self }
    }

    pub(crate) const fn in_entry(self, entry: usize) -> Self {
        Self { entry, ..self }
    }

    /// Whether the `templateId` is unknown for this direction in this version of the schema.
    #[must_use]
    pub const fn is_unknown_template(&self) -> bool {
        matches!(self.fault, Fault::Template(_))
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let field = member_name(self.field);
        if self.entry > 0 {
            write!(f, "entry {}: ", self.entry)?;
        }
        match self.fault {
            Fault::CutOff => write!(
                f,
                "{field} is cut off: compare the lengths of the message and its block with the schema"
            ),
            Fault::Value(byte) => {
                write!(f, "{field} is {byte}, which is not one of its values in the schema")
            }
            Fault::Template(id) => write!(f, "templateId {id} is not a message that this side can send"),
        }
    }
}

impl std::error::Error for DecodeError {}

/// Generates a struct that implements [`Record`] from `Name { member: Type, .. }`. With `= templateId` after
/// the name, it also implements [`Message`]. The doc comments become descriptions in the XML schema.
macro_rules! records {
    ($(
        $(#[doc = $doc:literal])+ $(#[derive($($derived:ident),*)])?
        $name:ident $(= $template:literal)? { $($(#[doc = $member_doc:literal])+ $member:ident: $type:ty,)* }
    )*) => {$(
        $(#[doc = $doc])+
        #[derive(Clone, Debug, PartialEq, Eq $($(, $derived)*)?)]
        pub struct $name {
            $($(#[doc = $member_doc])+ pub $member: $type,)*
        }

        impl $crate::record::Record for $name {
            const BLOCK_LEN: usize = 0 $(+ <$type as $crate::member::Member>::BLOCK_LEN)*;

            #[inline]
            fn read_members(block: &mut &[u8], rest: &mut &[u8]) -> Result<Self, $crate::DecodeError> {
                Ok(Self {
                    $($member: $crate::member::Member::read(block, rest).map_err(|error| error.in_field(stringify!($member)))?,)*
                })
            }

            #[inline]
            fn write_record(&self, to: &mut Vec<u8>) {
                $($crate::member::Member::write(&self.$member, to);)*
            }

            fn describe_members(schema: &mut $crate::schema::Schema) {
                $(<$type as $crate::member::Member>::describe(schema, $crate::schema::MemberName {
                    name: stringify!($member),
                    description: concat!($($member_doc),+),
                });)*
            }
        }

        $crate::record::records!(@message $name, concat!($($doc),+) $(, $template)?);
    )*};
    (@message $name:ident, $doc:expr) => {};
    (@message $name:ident, $doc:expr, $template:literal) => {
        impl $crate::Message for $name {
            const TEMPLATE: u16 = $template;

            #[inline]
            fn encode(&self, to: &mut Vec<u8>) {
                $crate::record::encode(self, to);
            }
        }

        impl $name {
            pub(crate) const DESCRIPTION: &str = $doc;
        }
    };
}
pub(crate) use records;

/// Defines one-byte enums that exist only in this protocol. Those shared with the log come from `wire`.
macro_rules! enums {
    ($($(#[$doc:meta])* $name:ident { $($(#[$value_doc:meta])* $variant:ident = $value:literal,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, zerocopy::TryFromBytes)]
        #[non_exhaustive]
        #[repr(u8)]
        pub enum $name {
            $($(#[$value_doc])* $variant = $value,)*
        }

        const _: () = {
            use zerocopy::TryFromBytes as _;
            $crate::member::choices!($name = stringify!($name),);
        };
    )*};
}
pub(crate) use enums;

/// Generates an enum of all messages that one side can send, with its codec.
macro_rules! families {
    ($($(#[$doc:meta])* $family:ident { $($module:ident::$name:ident,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        #[allow(clippy::large_enum_variant, reason = "a box would cost an allocation for each message")]
        pub enum $family {
            $(#[doc = concat!("See [`", stringify!($module), "::", stringify!($name), "`].")] $name($module::$name),)*
        }

        impl $family {
            /// Decodes a framed message.
            ///
            /// # Errors
            /// The `templateId` is not one of this enum's messages, or the body does not match the schema.
            #[inline]
            pub fn decode(Frame { header, mut body }: Frame<'_>) -> Result<Self, DecodeError> {
                match header.template {
                    $(<$module::$name as Message>::TEMPLATE => {
                        $crate::record::Record::read_record(header.block_len.into(), &mut body).map(Self::$name)
                    })*
                    other => Err(DecodeError::template(other)),
                }
            }

            /// Appends the encoded message, including its headers.
            pub fn encode(&self, to: &mut Vec<u8>) {
                match self {
                    $(Self::$name(message) => message.encode(to),)*
                }
            }

            pub(crate) fn describe(schema: &mut $crate::schema::Schema) {
                $(schema.message::<$module::$name>($crate::schema::MemberName {
                    name: stringify!($name),
                    description: $module::$name::DESCRIPTION,
                });)*
            }
        }
    )*};
}
pub(crate) use families;

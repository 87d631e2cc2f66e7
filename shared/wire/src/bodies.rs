//! Generates a family of messages (commands or events) from one table: kinds, fixed layouts and in-place
//! views.

/// Expands rows of the form `kind Name { field: type, .. }` into an enum of kinds, one packed struct per row,
/// and an enum of borrowed views. A row written `kind Name for "feature" { .. }` is compiled only with that
/// feature.
macro_rules! bodies {
    (
        $(#[$kinds_doc:meta])* kinds $kinds:ident;
        $(#[$views_doc:meta])* views $views:ident;
        carried by $body:ident;
        $($(#[$doc:meta])* $kind:literal $name:ident $(for $feature:literal)? { $($(#[$fdoc:meta])* $field:ident: $type:ty,)* })*
    ) => {
        $(#[$kinds_doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[repr(u8)]
        pub enum $kinds {
            $($(#[$doc])* $(#[cfg(feature = $feature)])? $name = $kind,)*
        }

        impl $kinds {
            /// Every kind there is.
            pub const ALL: &[Self] = &[$($(#[cfg(feature = $feature)])? Self::$name,)*];

            /// Decodes a kind byte. Returns `None` if it is not in this table.
            #[must_use]
            #[inline]
            pub const fn of(byte: u8) -> Option<Self> {
                match byte {
                    $($(#[cfg(feature = $feature)])? $kind => Some(Self::$name),)*
                    _ => None,
                }
            }
        }

        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
            #[repr(C, packed)]
            $(#[cfg(feature = $feature)])?
            pub struct $name {
                $($(#[$fdoc])* pub $field: $type,)*
            }

            $(#[cfg(feature = $feature)])?
            impl $body for $name {
                const KIND: $kinds = $kinds::$name;
            }
        )*

        $(#[$views_doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $views<'a> {
            $($(#[$doc])* $(#[cfg(feature = $feature)])? $name(&'a $name),)*
        }

        impl<'a> $views<'a> {
            /// Reads a message body in place, validating its length and enum values. Skips any extension
            /// (optional extra fields, see [`crate::extension`]) after the body.
            pub fn read(kind: u8, body: &'a [u8]) -> Result<Self, FrameError> {
                let refused = FrameError::Body { kind, have: body.len() };
                #[cfg(feature = "exchange")]
                let body = crate::extension::body_of(kind, body);
                match $kinds::of(kind) {
                    $($(#[cfg(feature = $feature)])? Some($kinds::$name) => {
                        $name::try_ref_from_bytes(body).map(Self::$name).map_err(|_| refused)
                    })*
                    None => Err(FrameError::UnknownKind { kind }),
                }
            }

            /// The encoded body of this message.
            #[must_use]
            pub fn body_bytes(&self) -> &'a [u8] {
                match *self {
                    $($(#[cfg(feature = $feature)])? Self::$name(body) => IntoBytes::as_bytes(body),)*
                }
            }

            /// The kind of this message.
            #[must_use]
            pub const fn kind(&self) -> $kinds {
                match self {
                    $($(#[cfg(feature = $feature)])? Self::$name(_) => $kinds::$name,)*
                }
            }
        }
    };
}

/// Defines a one-byte enum for use in wire layouts.
macro_rules! choice {
    ($(#[$doc:meta])* $name:ident { $($(#[$vdoc:meta])* $variant:ident = $value:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
        #[repr(u8)]
        pub enum $name {
            $($(#[$vdoc])* $variant = $value,)*
        }

        impl $name {
            /// All values.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];
        }
    };
}

pub(crate) use {bodies, choice};

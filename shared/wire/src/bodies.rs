//! Generates a family of messages (commands or events) from one table: kinds, fixed layouts and in-place
//! views.

/// Expands rows of the form `kind Name { field: type, .. }` into an enum of kinds, one packed struct per row,
/// and an enum of borrowed views.
///
/// - A row written `kind Name since N { .. }` needs rules version N.
/// - `trimmed by` names a function of the kind and the bytes that removes optional fields after a body.
/// - `including` adds the named [cluster's commands](crate::ClusterCommand) to both enums. The compiler then
///   rejects a row that reuses one of their kind bytes.
/// - `decoded` adds views of messages that are stored as the named body plus attachments. They have that body's kind.
#[macro_export]
macro_rules! bodies {
    (
        $(#[$kinds_doc:meta])* kinds $kinds:ident;
        $(#[$views_doc:meta])* views $views:ident;
        carried by $body:ident;
        trimmed by $trim:expr;
        including { $($included:ident),* }
        $(decoded { $($(#[$ddoc:meta])* $decoded:ident($stored:ident $(, $detail:ty)?),)* })?
        $($(#[$doc:meta])* $kind:literal $name:ident $(since $since:literal)? { $($(#[$fdoc:meta])* $field:ident: $type:ty,)* })*
    ) => {
        $(#[$kinds_doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[repr(u8)]
        pub enum $kinds {
            $(#[doc = concat!("The cluster's [`", stringify!($included), "`].")] $included = $included::KIND,)*
            $($(#[$doc])* $name = $kind,)*
        }

        impl $kinds {
            /// Every kind there is.
            pub const ALL: &[Self] = &[$(Self::$included,)* $(Self::$name,)*];

            /// Decodes a kind byte. Returns `None` if it is not in this table.
            #[must_use]
            #[inline]
            pub const fn of(byte: u8) -> Option<Self> {
                match byte {
                    $($included::KIND => Some(Self::$included),)*
                    $($kind => Some(Self::$name),)*
                    _ => None,
                }
            }

            /// The name of the body's type, such as `Tick`.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$included => stringify!($included),)*
                    $(Self::$name => stringify!($name),)*
                }
            }

            /// The rules version that introduced this kind. Releases that predate it cannot decode it.
            #[must_use]
            #[inline]
            pub const fn since(self) -> $crate::Rules {
                match self {
                    $(Self::$included => $crate::ClusterCommandKind::$included.since(),)*
                    $(Self::$name => $crate::Rules($crate::bodies!(@since $($since)?)),)*
                }
            }
        }

        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
            #[repr(C, packed)]
            pub struct $name {
                $($(#[$fdoc])* pub $field: $type,)*
            }

            impl $body for $name {
                const KIND: u8 = $kind;
            }
        )*

        $(#[$views_doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $views<'a> {
            $(#[doc = concat!("The cluster's [`", stringify!($included), "`].")] $included(&'a $included),)*
            $($(#[$doc])* $name(&'a $name),)*
            $($($(#[$ddoc])* $decoded(&'a $stored $(, $detail)?),)*)?
        }

        impl<'a> $views<'a> {
            /// Reads a message body in place, validating its length and enum values.
            pub fn read(kind: u8, body: &'a [u8]) -> Result<Self, $crate::FrameError> {
                let refused = $crate::FrameError::Body { kind, have: body.len() };
                let trim: fn(u8, &[u8]) -> &[u8] = $trim;
                let body = trim(kind, body);
                match $kinds::of(kind) {
                    $(Some($kinds::$included) => $included::try_ref_from_bytes(body).map(Self::$included).map_err(|_| refused),)*
                    $(Some($kinds::$name) => $name::try_ref_from_bytes(body).map(Self::$name).map_err(|_| refused),)*
                    None => Err($crate::FrameError::UnknownKind { kind }),
                }
            }

            /// The encoded body of this message.
            #[must_use]
            pub fn body_bytes(&self) -> &'a [u8] {
                match *self {
                    $(Self::$included(body) => IntoBytes::as_bytes(body),)*
                    $(Self::$name(body) => IntoBytes::as_bytes(body),)*
                    $($(Self::$decoded(body, ..) => IntoBytes::as_bytes(body),)*)?
                }
            }

            /// The kind of this message.
            #[must_use]
            #[inline]
            pub const fn kind(&self) -> $kinds {
                match self {
                    $(Self::$included(_) => $kinds::$included,)*
                    $(Self::$name(_) => $kinds::$name,)*
                    $($(Self::$decoded(..) => $kinds::$stored,)*)?
                }
            }

            /// The operator and the reason, if the body has a field `act`.
            #[must_use]
            pub fn act(&self) -> Option<$crate::operators::OperatorAction> {
                match *self {
                    $(Self::$included(body) => $crate::ClusterCommand::$included(body).act(),)*
                    $(Self::$name(_body) => $crate::bodies!(@act _body $($field)*),)*
                    $($(Self::$decoded(body, ..) => Self::$stored(body).act(),)*)?
                }
            }
        }
    };
    (@since) => { 1 };
    (@since $since:literal) => { $since };
    (@act $body:ident) => { None };
    (@act $body:ident act $($rest:ident)*) => { Some($body.act) };
    (@act $body:ident $other:ident $($rest:ident)*) => { $crate::bodies!(@act $body $($rest)*) };
}

/// Defines a one-byte enum for use in wire layouts.
#[macro_export]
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

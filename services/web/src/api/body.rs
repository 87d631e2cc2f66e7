//! Declares a request's body once, for both parsing and the OpenAPI document.
//!
//! Serde's derived parsers would not do: their errors have no code, and do not say in a fixed place which field is wrong.

use super::fields::Fields;
use super::problem::Problem;
use smol_str::SmolStr;
use std::collections::BTreeMap;
use std::num::NonZeroU32;

/// A type that a field of a body can have.
pub(super) trait Field: Sized {
    /// Takes the field from a body. Returns `None` if it is required but absent.
    fn read(fields: &mut Fields, name: &'static str) -> Result<Option<Self>, Problem>;
}

impl<T: Field> Field for Option<T> {
    fn read(fields: &mut Fields, name: &'static str) -> Result<Option<Self>, Problem> {
        T::read(fields, name).map(Some)
    }
}

macro_rules! fields {
    ($($type:ty: $read:expr;)*) => {$(
        impl Field for $type {
            fn read(fields: &mut Fields, name: &'static str) -> Result<Option<Self>, Problem> {
                let read: fn(&mut Fields, &'static str) -> Result<Option<Self>, Problem> = $read;
                read(fields, name)
            }
        }
    )*};
}

fields! {
    String: Fields::text;
    SmolStr: Fields::short_text;
    bool: Fields::optional_flag;
    BTreeMap<String, String>: Fields::strings;
    u16: |fields, name| Ok(fields.number(name, 0..=u16::MAX.into())?.map(|number| number as u16));
    NonZeroU32: |fields, name| Ok(fields.number(name, 1..=u32::MAX.into())?.and_then(|number| Self::new(number as u32)));
}

/// Declares a struct with its schema and a function `read`, which rejects unknown fields.
///
/// With two structs, the first is the item of a batch, and also has the fields of the second. The second is the body of
/// the route that takes the first one's fields from its path.
macro_rules! body {
    ($(#[$about:meta])* $name:ident { $($(#[$($attribute:tt)*])* $field:ident: $type:ty,)* }) => {
        $crate::api::body::body!(@schema $(#[$about])* $name { $($(#[$($attribute)*])* $field: $type,)* });

        impl $name {
            pub(super) fn read(mut fields: Fields) -> Result<Self, Problem> {
                $(let $field = Fields::required(stringify!($field), Field::read(&mut fields, stringify!($field))?)?;)*
                fields.finish().map(|()| Self { $($field),* })
            }
        }
    };
    ($(#[$about:meta])* $name:ident { $($path:tt)* } $(#[$about_body:meta])* $body:ident { $($rest:tt)* }) => {
        $crate::api::body::body!($(#[$about])* $name { $($path)* $($rest)* });
        $crate::api::body::body!(@schema $(#[$about_body])* $body { $($rest)* });
    };
    (@schema $(#[$about:meta])* $name:ident { $($(#[$($attribute:tt)*])* $field:ident: $type:ty,)* }) => {
        $(#[$about])*
        #[derive(serde::Serialize, utoipa::ToSchema)]
        #[serde(deny_unknown_fields)]
        pub(crate) struct $name {
            $($(#[$($attribute)*])* pub(super) $field: $type,)*
        }
    };
}

pub(super) use body;

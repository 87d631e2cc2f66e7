//! Declares the parameters of a query once, for both parsing and the OpenAPI document.
//!
//! Generated clients take the parameters in the order of their declaration, so a new one belongs at the end.

use super::fields::{self, BooksSource, Fields, Time};
use super::problem::{Code, Problem};
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use exchange_control::books::When;
use exchange_control::period_report::Basis;
use serde::Serialize;
use std::ops::Range;
use utoipa::ToSchema;
use utoipa::openapi::path::{Parameter, ParameterBuilder};
use utoipa::openapi::{KnownFormat, ObjectBuilder, Ref, RefOr, Required, Schema, SchemaFormat, Type};
use views::wallet::Cursor;
use wire::{Nanos, Outbound};

/// The type of a single parameter. It is required unless it is within an `Option`.
pub(crate) trait Value: Sized {
    fn read(fields: &mut Fields, name: &'static str) -> Result<Option<Self>, Problem>;
    fn schema() -> RefOr<Schema>;
}

/// A field of a [`query!`]: a single parameter, or another query, whose parameters have their own names.
pub(crate) trait Parameters: Sized {
    fn take(fields: &mut Fields, name: &'static str) -> Result<Self, Problem>;
    fn describe(parameter: ParameterBuilder) -> Vec<Parameter>;

    /// Whether the field `own` takes the parameter `name`.
    fn takes(own: &str, name: &str) -> bool {
        own == name
    }
}

impl<T: Value> Parameters for T {
    fn take(fields: &mut Fields, name: &'static str) -> Result<Self, Problem> {
        Fields::required(name, T::read(fields, name)?)
    }

    fn describe(parameter: ParameterBuilder) -> Vec<Parameter> {
        Option::<T>::describe(parameter.required(Required::True))
    }
}

impl<T: Value> Parameters for Option<T> {
    fn take(fields: &mut Fields, name: &'static str) -> Result<Self, Problem> {
        T::read(fields, name)
    }

    fn describe(parameter: ParameterBuilder) -> Vec<Parameter> {
        vec![parameter.schema(Some(T::schema())).build()]
    }
}

/// Declares a struct of parameters. A field's comment is its description, `as` gives its name if that differs, and `=`
/// an example.
macro_rules! query {
    ($(#[$about:meta])* $name:ident {
        $($(#[doc = $doc:literal])* $field:ident $(as $wire:literal)?: $type:ty $(= $example:literal)?,)*
    }) => {
        $(#[$about])*
        pub(crate) struct $name {
            $($(#[doc = $doc])* pub(crate) $field: $type,)*
        }

        const _: () = {
            use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
            use $crate::api::query::Parameters;

            impl Parameters for $name {
                fn take(fields: &mut $crate::api::fields::Fields, _: &'static str) -> Result<Self, $crate::api::Problem> {
                    Ok(Self { $($field: Parameters::take(fields, [$($wire,)? stringify!($field)][0])?,)* })
                }

                fn describe(_: ParameterBuilder) -> Vec<Parameter> {
                    [$(<$type as Parameters>::describe(
                        ParameterBuilder::new()
                            .name([$($wire,)? stringify!($field)][0])
                            .parameter_in(ParameterIn::Query)
                            .description(Some(concat!($($doc),*).trim()))
                            $(.example(Some($example.into())))?,
                    ),)*]
                    .concat()
                }

                fn takes(_: &str, name: &str) -> bool {
                    [$(<$type as Parameters>::takes([$($wire,)? stringify!($field)][0], name),)*].contains(&true)
                }
            }

            impl utoipa::IntoParams for $name {
                fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
                    Self::describe(ParameterBuilder::new())
                }
            }
        };
    };
}

/// Declares how each of these types is read, and its schema.
macro_rules! values {
    ($($type:ty: $schema:expr, $read:expr;)*) => {$(
        impl $crate::api::query::Value for $type {
            fn read(
                fields: &mut $crate::api::fields::Fields,
                name: &'static str,
            ) -> Result<Option<Self>, $crate::api::Problem> {
                let read: fn(&mut $crate::api::fields::Fields, &'static str) -> Result<Option<Self>, $crate::api::Problem> = $read;
                read(fields, name)
            }

            fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
                $schema
            }
        }
    )*};
}

pub(crate) use {query, values};

/// Extracts a query, and rejects unknown parameters.
pub(crate) struct Query<T>(pub(crate) T);

impl<S: Sync, T: Parameters> FromRequestParts<S> for Query<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let mut fields = Fields::of_query(parts.uri.query())?;
        let query = T::take(&mut fields, "")?;
        fields.finish().map(|()| Self(query))
    }
}

/// Extracts a query, and ignores unknown parameters. It is for the endpoints that did so in 0.6.0.
pub(crate) struct LenientQuery<T>(pub(crate) T);

impl<S: Sync, T: Parameters> FromRequestParts<S> for LenientQuery<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        T::take(&mut Fields::of_query_where(parts.uri.query(), |name| T::takes("", name))?, "").map(Self)
    }
}

/// The schema of a string that matches a regular expression.
pub(crate) fn matching(pattern: &str) -> RefOr<Schema> {
    ObjectBuilder::new().schema_type(Type::String).pattern(Some(pattern)).into()
}

/// A reference to the schema of a type, which the document must contain.
pub(crate) fn named<T: ToSchema>() -> RefOr<Schema> {
    Ref::from_schema_name(T::name()).into()
}

fn integer(format: KnownFormat, least: u64, most: u64) -> RefOr<Schema> {
    let format = SchemaFormat::KnownFormat(format);
    ObjectBuilder::new()
        .schema_type(Type::Integer)
        .format(Some(format))
        .minimum(Some(least))
        .maximum(Some(most))
        .into()
}

const DIGITS: &str = "^[0-9]{1,19}$";

values! {
    String: ObjectBuilder::new().schema_type(Type::String).into(), Fields::text;
    bool: ObjectBuilder::new().schema_type(Type::Boolean).into(), |fields, name| fields.word(name, &[("true", true), ("false", false)]);
    u16: integer(KnownFormat::Int32, 0, u16::MAX.into()), |fields, name| Ok(fields.number(name, 0..=u16::MAX.into())?.map(|number| number as u16));
    // Ids and cursors are strings, because JavaScript would round them.
    u64: matching(DIGITS), Fields::id;
    Outbound: matching(DIGITS), |fields, name| Ok(super::wallet::requests::position(fields, name)?.map(Outbound));
    When: named::<Time>(), Fields::when;
    Basis: matching("^(log_time|value_date)$"), |fields, name| fields.word(name, &Basis::NAMED);
    Format: named::<Format>(), |fields, name| fields.word(name, &[("json", Format::Json), ("csv", Format::Csv)]);
}

/// The response format of a list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Format {
    /// For programs.
    #[default]
    Json,
    /// CSV, with up to 10,000 lines per page. The `Lockstep-Next` header holds the next page's cursor, if
    /// any.
    Csv,
}

/// The number of results that a client asks for, if it does.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limit<const MAX: u64 = 1_000>(pub(crate) Option<usize>);

impl<const MAX: u64> Parameters for Limit<MAX> {
    fn take(fields: &mut Fields, name: &'static str) -> Result<Self, Problem> {
        Ok(Self(fields.number(name, 1..=MAX)?.map(|limit| limit as usize)))
    }

    fn describe(parameter: ParameterBuilder) -> Vec<Parameter> {
        vec![parameter.schema(Some(integer(KnownFormat::Int64, 1, MAX))).build()]
    }
}

impl<const MAX: u64> Limit<MAX> {
    /// The size of a page of JSON.
    pub(crate) fn get(self) -> usize {
        self.0.unwrap_or(100)
    }

    /// The size of a page in this format.
    pub(crate) fn of(self, format: Option<Format>) -> usize {
        if format == Some(Format::Csv) { self.0.unwrap_or(10_000) } else { self.get() }
    }
}

query! {
    /// A page of a list that has the newest first.
    #[derive(Clone, Copy, Debug)]
    Paging {
        /// the maximum number of results
        limit: Limit,
        /// the previous page's `next` cursor
        before: Option<u64>,
    }
}

impl Paging {
    pub(crate) fn before(self) -> u64 {
        self.before.unwrap_or(u64::MAX)
    }
}

query! {
    /// A page of a list that can be read in both directions.
    TwoWayPaging {
        paging: Paging,
        /// lists the oldest first: 0, or the `next` of the page before. Except among orders, the last `id` that you have works too
        after: Option<u64>,
    }
}

impl TwoWayPaging {
    pub(crate) fn cursor(&self) -> Result<Cursor, Problem> {
        match (self.paging.before, self.after) {
            (_, None) => Ok(Cursor::Before(self.paging.before())),
            (None, Some(after)) => Ok(Cursor::After(after)),
            (Some(_), Some(_)) => {
                let detail = "give either after, for the oldest records first, or before, for the newest";
                Err(Problem::rule("after", Code::InvalidField, detail))
            }
        }
    }
}

query! {
    /// A half-open period.
    Period {
        /// the start of the period, inclusive
        start as "startTime": Option<When>,
        /// the end of the period, exclusive
        end as "endTime": Option<When>,
    }
}

impl Period {
    /// A missing bound leaves that side unlimited.
    pub(crate) fn range(&self, books: &impl BooksSource) -> Result<Range<Nanos>, Problem> {
        let start = instant("startTime", self.start, books)?.unwrap_or(Nanos(0));
        let end = instant("endTime", self.end, books)?.unwrap_or(Nanos(u64::MAX));
        if start > end {
            return Err(Problem::rule("startTime", Code::InvalidTime, "startTime is after endTime"));
        }
        Ok(start..end)
    }
}

/// The instant that the parameter `name` stands for, if it is given.
pub(crate) fn instant(
    name: &'static str,
    when: Option<When>,
    books: &impl BooksSource,
) -> Result<Option<Nanos>, Problem> {
    when.map(|when| fields::instant(name, when, books)).transpose()
}

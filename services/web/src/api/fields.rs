//! Reads requests field by field, so that errors name the field.

use super::json_tree::{self, Node, Object, shorten};
use super::problem::{Code, Problem};
use crate::app::App;
use axum::http::StatusCode;
use decimals::decimal::{self, DecimalError};
use exchange_control::books::{When, WhenError, zone_of};
use exchange_messages::books::Books;
use exchange_messages::{Money, Price, Qty};
use serde_json::{Number, Value};
use smol_str::SmolStr;
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{ObjectBuilder, Schema, Type};
use utoipa::{PartialSchema, ToSchema};
use wire::Nanos;

/// Plausible times in Unix milliseconds: the years 1973 to 5138. This catches wrong units, since a current
/// time in seconds is below the range, and one in microseconds is above it.
const MILLIS: Range<u64> = 100_000_000_000..100_000_000_000_000;

/// A point in time: milliseconds since the Unix epoch, or an ISO 8601 string.
#[derive(Debug)]
pub(crate) struct Time;

impl PartialSchema for Time {
    fn schema() -> RefOr<Schema> {
        // The schema has only one of the two types, because generated clients cannot put a union into a query.
        let description = "milliseconds since the Unix epoch. A string with a time of ISO 8601 is also accepted, or with a day in the time zone of the books";
        ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(0)).description(Some(description)).into()
    }
}

impl ToSchema for Time {}

/// The fields of a query or body. Reading a field removes it; fields that remain are unknown.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fields(Object);

impl Fields {
    /// Parses the query string of a URL.
    pub(crate) fn of_query(query: Option<&str>) -> Result<Self, Problem> {
        // `consistent` is handled before the handler runs, and must not be rejected as an unknown field.
        Self::of_query_where(query, |name| name != super::consistency::PARAMETER)
    }

    /// Parses only those parameters of a query string whose names are wanted.
    pub(crate) fn of_query_where(query: Option<&str>, is_wanted: fn(&str) -> bool) -> Result<Self, Problem> {
        let mut fields = json_tree::ObjectBuilder::default();
        let parameters = form_urlencoded::parse(query.unwrap_or_default().as_bytes());
        for (name, value) in parameters.filter(|(name, _)| is_wanted(name)) {
            let repeated = |detail| Problem::new(StatusCode::BAD_REQUEST, Code::RepeatedField, detail);
            fields.add(name.into(), Node::Text(value.into())).map_err(repeated)?;
        }
        Ok(Self(fields.object))
    }

    /// Parses a JSON object.
    pub(crate) fn of_body(body: &[u8]) -> Result<Self, Problem> {
        let wrong = |code, why: String| {
            Problem::new(StatusCode::BAD_REQUEST, code, format!("the body must be a JSON object: {why}"))
        };
        match serde_json::from_slice(body) {
            Ok(Node::Object(fields)) => Ok(Self(fields)),
            Ok(_) => Err(wrong(Code::MalformedRequest, "it is another value".to_owned())),
            // A duplicate field is the only data error that well-formed JSON can cause here.
            Err(error) if error.is_data() => Err(wrong(Code::RepeatedField, error.to_string())),
            Err(error) => Err(wrong(Code::MalformedRequest, error.to_string())),
        }
    }

    /// Parses a batch, which is a JSON object with only the list `name`, and converts each item with `read`.
    pub(crate) fn read_batch<T>(
        body: &[u8],
        name: &'static str,
        lengths: &RangeInclusive<usize>,
        mut read: impl FnMut(Self) -> T,
    ) -> Result<Vec<T>, Problem> {
        let mut items = Vec::new();
        let take = |item| (items.len() < *lengths.end()).then(|| items.push(read(Self(item))));
        if json_tree::for_each_item(body, name, take).is_some() && lengths.contains(&items.len()) {
            return Ok(items);
        }
        // The body is malformed. Parse it as a whole, to find the error that any other body would get.
        let mut fields = Self::of_body(body)?;
        let items = fields.objects(name, lengths)?;
        fields.finish()?;
        Ok(items.into_iter().map(read).collect())
    }

    /// Whether a field is present and not null.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(|value| !matches!(value, Node::Null))
    }

    /// Returns a string field without consuming it.
    pub(crate) fn peek_text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    /// Returns the string at `object.name` without consuming it.
    pub(crate) fn peek(&self, object: &str, name: &str) -> Option<&str> {
        let Node::Object(object) = self.0.get(object)? else { return None };
        object.get(name)?.as_str()
    }

    /// Reads an optional string.
    pub(crate) fn text(&mut self, name: &'static str) -> Result<Option<String>, Problem> {
        Ok(self.short_text(name)?.map(String::from))
    }

    /// Reads an optional string, without allocating if it is short.
    pub(crate) fn short_text(&mut self, name: &'static str) -> Result<Option<SmolStr>, Problem> {
        match self.0.remove(name) {
            None | Some(Node::Null) => Ok(None),
            Some(Node::Text(text)) => Ok(Some(text)),
            Some(_) => Err(Problem::field(name, format!("{name} must be a string"))),
        }
    }

    /// A list of strings.
    pub(crate) fn list(&mut self, name: &'static str) -> Result<Option<Vec<String>>, Problem> {
        let wrong = |_| Problem::field(name, format!("{name} must be a list of strings"));
        serde_json::from_value(self.0.remove(name).unwrap_or_default().into()).map_err(wrong)
    }

    /// The remaining fields as a struct.
    pub(crate) fn into_struct<T: serde::de::DeserializeOwned>(self) -> Result<T, Problem> {
        serde_path_to_error::deserialize(Value::from(Node::Object(self.0))).map_err(|error| {
            let detail = if error.path().iter().next().is_none() {
                error.inner().to_string()
            } else {
                error.to_string()
            };
            Problem::new(
                StatusCode::BAD_REQUEST,
                Code::InvalidField,
                detail.chars().take(400).collect::<String>(),
            )
        })
    }

    /// Fails if the field is missing.
    pub(crate) fn required<T>(name: &'static str, value: Option<T>) -> Result<T, Problem> {
        value.ok_or_else(|| Problem::field(name, format!("{name} is missing")).coded(Code::MissingField))
    }

    /// An optional object.
    pub(crate) fn object(&mut self, name: &'static str) -> Result<Option<Self>, Problem> {
        match self.0.remove(name) {
            None | Some(Node::Null) => Ok(None),
            Some(Node::Object(fields)) => Ok(Some(Self(fields))),
            Some(_) => Err(Problem::field(name, format!("{name} must be an object"))),
        }
    }

    /// An optional object whose values are strings.
    pub(crate) fn strings(
        &mut self,
        name: &'static str,
    ) -> Result<Option<BTreeMap<String, String>>, Problem> {
        let wrong = |_| Problem::field(name, format!("{name} must be an object whose values are strings"));
        serde_json::from_value(self.0.remove(name).unwrap_or_default().into()).map_err(wrong)
    }

    /// Adds a path parameter as a field. Fails if the body has a field of the same name.
    pub(crate) fn with(self, name: &'static str, value: String) -> Result<Self, Problem> {
        let unknown =
            |_| Problem::field(name, format!("{name:?} is not known here")).coded(Code::UnknownField);
        let mut fields = json_tree::ObjectBuilder::of(self.0);
        fields.add(name.into(), Node::Text(value.into())).map_err(unknown)?;
        Ok(Self(fields.object))
    }

    /// Reads a required list of objects, whose length must be within `lengths`.
    pub(crate) fn objects(
        &mut self,
        name: &'static str,
        lengths: &RangeInclusive<usize>,
    ) -> Result<Vec<Self>, Problem> {
        let (least, most) = (lengths.start(), lengths.end());
        let wrong = || Problem::field(name, format!("{name} must be a list of {least} to {most} objects"));
        let Node::List(items) = Self::required(name, self.0.remove(name))? else { return Err(wrong()) };
        if !lengths.contains(&items.len()) {
            return Err(wrong());
        }
        let object = |item| if let Node::Object(fields) = item { Ok(Self(fields)) } else { Err(wrong()) };
        items.into_iter().map(object).collect()
    }

    /// Reads an optional integer within `range`, given as a JSON number or a string of digits.
    pub(crate) fn number(
        &mut self,
        name: &'static str,
        range: RangeInclusive<u64>,
    ) -> Result<Option<u64>, Problem> {
        let number = match self.0.remove(name) {
            None | Some(Node::Null) => return Ok(None),
            Some(Node::Number(number)) => whole_number(&number),
            Some(Node::Text(digits)) => whole(&digits),
            Some(_) => None,
        };
        let (least, most) = (range.start(), range.end());
        match number.filter(|number| range.contains(number)) {
            Some(number) => Ok(Some(number)),
            None => {
                Err(Problem::field(name, format!("{name} must be a whole number from {least} to {most}")))
            }
        }
    }

    /// An optional point in time. A bare date means the start of that day in the books' time zone.
    pub(crate) fn time(
        &mut self,
        name: &'static str,
        books: &impl BooksSource,
    ) -> Result<Option<Nanos>, Problem> {
        self.when(name)?.map(|when| instant(name, when, books)).transpose()
    }

    /// An optional instant or day.
    pub(crate) fn when(&mut self, name: &'static str) -> Result<Option<When>, Problem> {
        let text = match self.0.remove(name) {
            None | Some(Node::Null) => return Ok(None),
            Some(Node::Text(text)) => text.into(),
            Some(Node::Number(number)) => {
                whole_number(&number).map(|millis| millis.to_string()).unwrap_or_default()
            }
            Some(_) => String::new(),
        };
        let rejected = |why: &str| Problem::rule(name, Code::InvalidTime, format!("{name} {why}"));
        if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) {
            // A number that overflows is rejected like any other that is too large.
            let millis = text.parse().unwrap_or(u64::MAX);
            return match millis {
                0 => Ok(Some(When::Instant(Nanos(0)))),
                _ if MILLIS.contains(&millis) => {
                    Ok(Some(When::Instant(Nanos(millis.saturating_mul(Nanos::MILLI.0)))))
                }
                _ if millis < MILLIS.start => {
                    Err(rejected("must be in milliseconds, and looks like seconds"))
                }
                _ => Err(rejected("must be in milliseconds, and looks like microseconds or nanoseconds")),
            };
        }
        parse_iso(&text).map(Some).map_err(|error| match error {
            WhenError::Malformed => Problem::field(name, format!("{name} must be milliseconds since the Unix epoch, a day, or a time with its offset, such as \"2026-12-24T09:30:00Z\"")),
            WhenError::OutOfRange => rejected("must be between 1970 and 2554"),
        })
    }

    /// The optional id of an order or trade, as digits.
    pub(crate) fn id(&mut self, name: &'static str) -> Result<Option<u64>, Problem> {
        let digits = self.text(name)?;
        digits
            .map(|digits| {
                whole(&digits).ok_or_else(|| Problem::field(name, format!("{name} must be digits")))
            })
            .transpose()
    }

    /// Reads an optional enum value, looking up its name in `words`.
    pub(crate) fn word<T: Copy>(
        &mut self,
        name: &'static str,
        words: &[(&str, T)],
    ) -> Result<Option<T>, Problem> {
        let Some(text) = self.text(name)? else { return Ok(None) };
        match words.iter().find(|(word, _)| *word == text) {
            Some((_, value)) => Ok(Some(*value)),
            None => {
                let words: Vec<_> = words.iter().map(|(word, _)| *word).collect();
                Err(Problem::field(name, format!("{name} must be one of {}", words.join(", "))))
            }
        }
    }

    /// A flag that is false if it is missing.
    pub(crate) fn flag(&mut self, name: &'static str) -> Result<bool, Problem> {
        self.optional_flag(name).map(Option::unwrap_or_default)
    }

    /// An optional flag.
    pub(crate) fn optional_flag(&mut self, name: &'static str) -> Result<Option<bool>, Problem> {
        match self.0.remove(name) {
            None | Some(Node::Null) => Ok(None),
            Some(Node::Bool(flag)) => Ok(Some(flag)),
            Some(_) => Err(Problem::field(name, format!("{name} must be true or false"))),
        }
    }

    /// An optional price with at most this number of decimals.
    pub(crate) fn price(&mut self, name: &'static str, decimals: u8) -> Result<Option<Price>, Problem> {
        self.decimal(name, decimals, Code::OffTick).map(|price| price.map(Price))
    }

    /// An optional quantity with at most this number of decimals.
    pub(crate) fn quantity(&mut self, name: &'static str, decimals: u8) -> Result<Option<Qty>, Problem> {
        let quantity = self.decimal(name, decimals, Code::OffLot)?;
        Ok(quantity.map(|quantity| Qty(quantity.unsigned_abs())))
    }

    /// An optional amount of money above zero with at most this number of decimals.
    pub(crate) fn amount(&mut self, name: &'static str, decimals: u8) -> Result<Option<Money>, Problem> {
        let Some(text) = self.decimal_text(name)? else { return Ok(None) };
        let (code, detail) = match decimals::amount::parse(text.as_bytes(), decimals) {
            Ok(amount @ 1..) => return Ok(Some(Money(amount))),
            Ok(_) => (Code::ZeroQuantity, format!("{name} must be above zero")),
            Err(DecimalError::TooManyDecimals) => {
                (Code::TooManyDecimals, format!("{name} has more than {decimals} decimals"))
            }
            Err(DecimalError::Junk | DecimalError::Overflow) => {
                (Code::QuantityTooLarge, format!("{name} is too large"))
            }
        };
        Err(Problem::rule(name, code, detail))
    }

    fn decimal_text(&mut self, name: &'static str) -> Result<Option<String>, Problem> {
        let Some(text) = self.text(name)? else { return Ok(None) };
        let (whole, fraction) = text.split_once('.').unwrap_or((&text, "0"));
        let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        if !digits(whole) || !digits(fraction) {
            return Err(Problem::field(name, format!("{name} must be a decimal string, as in \"12.50\"")));
        }
        Ok(Some(text))
    }

    fn decimal(&mut self, name: &'static str, decimals: u8, too_fine: Code) -> Result<Option<i64>, Problem> {
        let Some(text) = self.decimal_text(name)? else { return Ok(None) };
        decimal::parse_scaled(text.as_bytes(), decimals).map(Some).map_err(|error| match error {
            DecimalError::TooManyDecimals => {
                let detail = format!("{name} has more than {decimals} digits after the decimal point");
                Problem::rule(name, too_fine, detail)
            }
            DecimalError::Junk | DecimalError::Overflow => {
                let code =
                    if too_fine == Code::OffLot { Code::QuantityTooLarge } else { Code::PriceTooLarge };
                Problem::rule(name, code, format!("{name} is too large"))
            }
        })
    }

    /// Fails if an unknown field remains.
    pub(crate) fn finish(self) -> Result<(), Problem> {
        match self.0.first_name() {
            None => Ok(()),
            Some(name) => {
                let detail = format!("{:?} is not known here", shorten(name));
                Err(Problem::new(StatusCode::BAD_REQUEST, Code::UnknownField, detail))
            }
        }
    }
}

/// A number that consists of digits only.
pub(crate) fn whole(digits: &str) -> Option<u64> {
    if digits.bytes().all(|b| b.is_ascii_digit()) { digits.parse().ok() } else { None }
}

/// Converts a JSON number with an integer value, such as `5` or `5.0`. Saturates at `u64::MAX`.
fn whole_number(number: &Number) -> Option<u64> {
    let written_otherwise = || number.as_f64().filter(|value| *value >= 0.0 && value.fract() == 0.0);
    number.as_u64().or_else(|| Some(format!("{:.0}", written_otherwise()?.abs()).parse().unwrap_or(u64::MAX)))
}

/// Parses an ISO 8601 timestamp with an offset, or a date.
fn parse_iso(text: &str) -> Result<When, WhenError> {
    // An unescaped `+` in a URL is decoded as a space, so restore the sign of the UTC offset.
    match text.split_at_checked(text.len().saturating_sub("+00:00".len())) {
        Some((time, offset)) if offset.starts_with(' ') => format!("{time}+{}", &offset[1..]).parse(),
        _ => text.parse(),
    }
}

/// Where the settings of the books come from. They are asked for only if a request has a bare date.
pub(crate) trait BooksSource {
    fn books(&self) -> Books;
}

impl BooksSource for Books {
    fn books(&self) -> Books {
        *self
    }
}

/// Takes the state's lock, which the caller must therefore not hold.
impl BooksSource for App {
    fn books(&self) -> Books {
        self.state().books
    }
}

/// The instant that the field `name` stands for.
pub(crate) fn instant(name: &'static str, when: When, books: &impl BooksSource) -> Result<Nanos, Problem> {
    when.instant(|| zone_of(books.books())).map_err(|error| {
        let detail =
            format!("this node does not know the books' time zone {}: give {name} an offset", error.name);
        Problem::rule(name, Code::InvalidTime, detail)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::query::{Parameters, Period};

    fn body(text: &str) -> Fields {
        Fields::of_body(text.as_bytes()).expect("an object")
    }

    #[test]
    fn errors_name_their_field() {
        let mut fields = body(r#"{"price": 12.5, "quantity": "-1", "limit": 0, "side": "up", "more": 1}"#);
        let wrong = [
            fields.price("price", 2).expect_err("a number is no text"),
            fields.quantity("quantity", 0).expect_err("below zero"),
            fields.number("limit", 1..=9).expect_err("out of range"),
            fields.word("side", &[("buy", 1), ("sell", 2)]).expect_err("no such side"),
        ];
        assert_eq!(
            wrong.each_ref().map(|problem| problem.field),
            ["price", "quantity", "limit", "side"].map(Some)
        );
        assert!(wrong.iter().all(|problem| problem.status == 400 && problem.code == Code::InvalidField));
        assert!(fields.finish().expect_err("one is left").detail.contains("more"));
    }

    #[test]
    fn a_repeated_field_is_refused_wherever_it_is() {
        for text in [
            r#"{"quantity": "1", "quantity": "500"}"#,
            r#"{"requests": [{"place": {"price": "1", "side": "buy", "price": "2"}}]}"#,
            r#"{"a": null, "\u0061": null}"#,
        ] {
            let problem = Fields::of_body(text.as_bytes()).expect_err(text);
            assert_eq!((problem.status, problem.code), (400, Code::RepeatedField), "{problem:?}");
        }
        let problem = Fields::of_body(b"{\"a\": 1,}").expect_err("a comma too many");
        assert_eq!(problem.code, Code::MalformedRequest);
        let mut fields = body(r#"{"a": {"a": 1.5}, "b": [{}, {"c": true}]}"#);
        assert!(fields.object("a").is_ok_and(|inner| inner.is_some()));
        assert_eq!(fields.objects("b", &(1..=2)).map(|all| all.len()).ok(), Some(2));
    }

    #[test]
    fn a_batch_is_read_like_any_other_body() {
        for text in [
            r#" { "list" : [{"a": 1}, {}] } "#,
            r#"{"list": []}"#,
            r#"{"list": [{}, {}, {}]}"#,
            r#"{"list": [{}, 7]}"#,
            r#"{"list": [{"a": 1, "a": 2}]}"#,
            r#"{"list": [{}], "list": [{}]}"#,
            r#"{"list": [{}], "more": null}"#,
            r#"{"more": 1, "list": [{}]}"#,
            r#"{"list": {"list": [{}]}}"#,
            r#"{"list": [{}]} x"#,
            r#"[{}]"#,
            "{}",
        ] {
            let whole = Fields::of_body(text.as_bytes()).and_then(|mut fields| {
                let items = fields.objects("list", &(1..=2))?;
                fields.finish().map(|()| items.iter().map(|item| item.has("a")).collect::<Vec<_>>())
            });
            assert_eq!(
                Fields::read_batch(text.as_bytes(), "list", &(1..=2), |item| item.has("a")),
                whole,
                "{text}"
            );
        }
    }

    #[test]
    fn a_time_with_too_many_digits_is_implausible_and_not_malformed() {
        let mut fields = Fields::of_query(Some("at=222215424107537748377731072")).expect("a query");
        assert_eq!(fields.time("at", &Books::default()).expect_err("too large").code, Code::InvalidTime);
    }

    #[test]
    fn times_are_milliseconds_or_iso_and_plausible() {
        let period = |start: &str, end: &str| {
            let mut fields = Fields::of_query(Some(&format!("startTime={start}&endTime={end}")))?;
            Period::take(&mut fields, "")?.range(&Books::default())
        };
        let noon = Nanos(1_798_113_600 * Nanos::SECOND.0);
        for text in [
            "1798113600000",
            "2026-12-24T12:00:00Z",
            "2026-12-24T13:00:00%2B01:00",
            "2026-12-24T13:00:00+01:00",
        ] {
            assert_eq!(period(text, "2026-12-25").map(|period| period.start).ok(), Some(noon), "{text}");
        }
        assert_eq!(period("0", "1798113600000").ok(), Some(Nanos(0)..noon));
        let code = |start: &str, end: &str| period(start, end).expect_err(start).code;
        assert_eq!(code("1798113600", "1798113600000"), Code::InvalidTime, "seconds");
        assert_eq!(code("1798113600000000", "1798113600000"), Code::InvalidTime, "microseconds");
        assert_eq!(code("1798113600001", "1798113600000"), Code::InvalidTime, "the wrong way round");
        for text in ["yesterday", "2026-12-23T18:30:00", "2026-12-23%2018:30", "2026-12-23T18"] {
            assert_eq!(code(text, "1798113600000"), Code::InvalidField, "{text}");
        }
        assert_eq!(code("1066-10-14", "1798113600000"), Code::InvalidTime);
    }

    #[test]
    fn decimals_are_parsed_with_their_scale_or_rejected() {
        let mut fields =
            body(r#"{"a": "12.5", "b": "12.505", "c": ".5", "d": "99999999999999999999", "e": "7.0"}"#);
        assert_eq!(fields.price("a", 2).ok(), Some(Some(Price(1_250))));
        let status = |problem: Result<Option<Price>, Problem>| problem.expect_err("refused").status;
        assert_eq!(["b", "c", "d"].map(|name| status(fields.price(name, 2))), [422, 400, 422]);
        assert_eq!(fields.quantity("e", 0).ok(), Some(Some(Qty(7))));
        assert_eq!(fields.quantity("f", 8).ok(), Some(None));
        let mut fields = body(r#"{"a": "0.5", "b": "0.005"}"#);
        assert_eq!(fields.quantity("a", 2).ok(), Some(Some(Qty(50))));
        let too_fine = fields.quantity("b", 2).expect_err("refused");
        assert_eq!((too_fine.status, too_fine.code), (422, Code::OffLot));
    }

    #[test]
    fn a_whole_number_can_be_written_with_a_point() {
        let mut fields = body(r#"{"a": 6e4, "b": 1.5, "c": 1798113600000.0, "d": 1e300}"#);
        assert_eq!(fields.number("a", 0..=60_000).ok(), Some(Some(60_000)));
        assert!(fields.number("b", 0..=9).is_err());
        assert_eq!(
            fields.time("c", &Books::default()).ok(),
            Some(Some(Nanos::from_millis(1_798_113_600_000)))
        );
        assert_eq!(fields.time("d", &Books::default()).expect_err("too late").code, Code::InvalidTime);
    }

    #[test]
    fn a_repeated_query_parameter_is_rejected() {
        let mut fields = Fields::of_query(Some("symbol=BTC-USD&depth=5")).expect("as it should be");
        assert_eq!(fields.text("symbol").ok().flatten().as_deref(), Some("BTC-USD"));
        assert_eq!(fields.number("depth", 1..=10).ok(), Some(Some(5)));
        assert!(Fields::of_query(Some("a=1&a=2")).is_err());
    }
}

//! The string and enum types of the API. Each type's validation and OpenAPI schema are defined together.

use crate::card_numbers::is_bank_account_number;
use crate::database::values::name_of;
use crate::dispute::DisputeStatus;
use crate::money;
use crate::pay_in::{FailureCode, OrderStatus, RefundState};
use crate::pay_out::{PayOutStatus, ReversalState};
use crate::time;
use crate::verification::Level;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type};
use utoipa::{PartialSchema, ToSchema};

const LONGEST_ID: usize = 64;
const LONGEST_ACCOUNT: usize = 128;
/// These maximum lengths are within the provider's own limits.
const LONGEST_NAME: usize = 250;
const LONGEST_EMAIL: usize = 254;
const LONGEST_URL: usize = 2000;
const LONGEST_DESTINATION: usize = 128;

const TOKEN: &str = "^[A-Za-z0-9_.:-]+$";
const LINE: &str = r"^[^\x00-\x1f\x7f-\x9f]*$";
const URL: &str = r"^https?://[A-Za-z0-9\[][!-~]*$";

fn string(description: &str) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String).description(Some(description))
}

fn matching(pattern: &str, description: &str) -> ObjectBuilder {
    string(description).pattern(Some(pattern))
}

/// Defines string newtypes, each with a schema and, if used in requests, a validator. A validator's message
/// is appended to the field's name, so it must read as a predicate ("is empty").
macro_rules! strings {
    ($($name:ident = $schema:expr $(, $check:expr)?;)*) => {$(
        #[derive(Clone, Debug, Serialize)]
        pub(crate) struct $name(pub(crate) String);

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                $schema.into()
            }
        }

        impl ToSchema for $name {}

        $(impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = String::deserialize(deserializer)?;
                let check: fn(&str) -> Result<(), String> = $check;
                check(&text).map(|()| Self(text)).map_err(serde::de::Error::custom)
            }
        })?
    )*};
}

strings! {
    Id = matching(TOKEN, "An id that the caller chooses. Checkouts, orders and pay-outs have separate name spaces.")
        .min_length(Some(1)).max_length(Some(LONGEST_ID)),
        |text| require(is_token(text, LONGEST_ID), "has 1 to 64 letters, digits, and - _ . : between them");
    AccountName = matching(r"^[^\x00-\x1f\x7f-\x9f]*[^\x00-\x20\x7f-\x9f][^\x00-\x1f\x7f-\x9f]*$", "The name of an account in the wallet.")
        .min_length(Some(1)).max_length(Some(LONGEST_ACCOUNT)),
        check_account;
    BuyerName = matching(LINE, "The shop's name for a buyer.").max_length(Some(LONGEST_ACCOUNT)), |text| check_line(text, LONGEST_ACCOUNT);
    ItemName = matching(LINE, "The name of what is sold.").max_length(Some(LONGEST_NAME)), |text| check_line(text, LONGEST_NAME);
    Currency = matching("^[A-Za-z]{3}$", "An ISO 4217 code. Responses use upper case.").examples(["EUR"]), |_| Ok(());
    PayableAmount = matching(r"^[0-9]+(\.[0-9]{0,4})?$",
        "Above zero, with no more decimals than the currency has, and in a step that the provider can move (0.01 KWD, 1 MGA).")
        .examples(["12.50"]),
        |_| Ok(());
    Percentage = matching(r"^([0-9]+(\.[0-9]*)? *%)?$", "From `0%` to `100%` with up to 4 decimals. An empty string is none."), |_| Ok(());
    Url = matching(URL, "An address for a browser.").max_length(Some(LONGEST_URL)), check_url;
    OptionalUrl = matching(&format!("^$|{URL}"), "An address for a browser. An empty string is none.").max_length(Some(LONGEST_URL)),
        |text| if text.is_empty() { Ok(()) } else { check_url(text) };
    Email = matching(r"^$|^\s*\S+@[^@\s]*\.[^@\s]*\s*$", "An e-mail address. An empty string is none.").max_length(Some(LONGEST_EMAIL)),
        check_email;
    Country = matching("^[A-Z]{2}$", "An ISO 3166 code."),
        |text| require(text.len() == 2 && text.bytes().all(|b| b.is_ascii_uppercase()), "must be a code of ISO 3166, as in \"DE\"");
    Destination = matching(TOKEN,
        "The provider's id of a connected account (`acct_`), or of the operator's own bank account or card (`ba_`, `card_`). Never an account number.")
        .max_length(Some(LONGEST_DESTINATION)),
        check_destination;
    Amount = matching(r"^-?[0-9]+(\.[0-9]+)?$", "An amount with the decimals of its currency.").examples(["12.50"]);
    Time = string("A time in UTC.").format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime))).examples(["2026-12-24T09:30:00.000Z"]);
}

impl Amount {
    pub(super) fn new(amount: money::Amount, currency: money::Currency) -> Self {
        Self(amount.to_text(currency))
    }
}

impl From<time::Time> for Time {
    fn from(time: time::Time) -> Self {
        Self(time.to_string())
    }
}

impl From<money::Currency> for Currency {
    fn from(currency: money::Currency) -> Self {
        Self(currency.code().to_owned())
    }
}

fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

fn is_token(text: &str, longest: usize) -> bool {
    (1..=longest).contains(&text.len())
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.' | b':'))
}

fn check_line(text: &str, longest: usize) -> Result<(), String> {
    let is_line = text.chars().count() <= longest && !text.contains(char::is_control);
    require(is_line, &format!("has up to {longest} characters, and no control characters"))
}

pub(super) fn check_account(text: &str) -> Result<(), String> {
    check_line(text, LONGEST_ACCOUNT)?;
    require(!text.trim_matches(' ').is_empty(), "is empty")
}

fn check_url(text: &str) -> Result<(), String> {
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let has_host = rest.is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '['));
    require(
        has_host && text.len() <= LONGEST_URL && text.bytes().all(|b| b.is_ascii_graphic()),
        &format!(
            "must begin with https:// or http:// and have up to {LONGEST_URL} characters; percent-encode spaces and non-ASCII"
        ),
    )
}

fn check_email(text: &str) -> Result<(), String> {
    let address = text.trim();
    let has_parts =
        address.rsplit_once('@').is_some_and(|(user, host)| !user.is_empty() && host.contains('.'));
    let is_word =
        address.len() <= LONGEST_EMAIL && !address.contains(|c: char| c.is_whitespace() || c.is_control());
    require(
        text.is_empty() || (has_parts && is_word),
        "must be an e-mail address, such as \"anna@example.com\"",
    )
}

fn check_destination(text: &str) -> Result<(), String> {
    require(
        !is_bank_account_number(text),
        "must be an id of the provider, such as \"acct_1\", or be left out. The number was not kept",
    )?;
    require(
        is_token(text, LONGEST_DESTINATION),
        "is an id of the provider with up to 128 letters, digits, and - _ . :",
    )
}

/// Implements serialization and the schema for state enums, using the same names as the database.
macro_rules! states {
    ($($type:ty),*) => {$(
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(name_of(&Self::NAMES, *self))
            }
        }

        impl PartialSchema for $type {
            fn schema() -> RefOr<Schema> {
                ObjectBuilder::new().schema_type(Type::String).enum_values(Some(Self::NAMES.map(|(_, name)| name))).into()
            }
        }

        impl ToSchema for $type {}
    )*};
}

states!(OrderStatus, FailureCode, RefundState, DisputeStatus, PayOutStatus, ReversalState, Level);

//! Serializes open (not yet matched) statement lines for the `open_line` table.

use crate::database::values::{amount, currency, name_of, value_of};
use crate::database::{DatabaseError, Row};
use crate::reconciliation::history::{LineKey, MismatchName, OpenLine, Origin};
use crate::statement::{Format, Line, LineKind};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::sync::Arc;

/// The JSON stored in the `content` column.
#[derive(Serialize, Deserialize)]
struct Content<'a> {
    format: Cow<'a, str>,
    account: Cow<'a, str>,
    currency: Cow<'a, str>,
    statement: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    number: Option<u32>,
    line: usize,
    kind: Cow<'a, str>,
    net: String,
    fee: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    original: Option<(String, String)>,
    id: Option<Cow<'a, str>>,
    references: Cow<'a, [String]>,
    description: Cow<'a, str>,
    ordinal: u32,
    is_booked: bool,
}

/// The columns of `open_line`, in their order.
pub(super) fn to_row(open: &OpenLine<'_>) -> impl Serialize {
    let OpenLine { key, origin, line, mismatch, is_booked, is_closed } = open;
    let content = Content {
        format: origin.format.name().into(),
        account: origin.account.as_str().into(),
        currency: origin.currency.code().into(),
        statement: origin.name.as_str().into(),
        number: origin.number,
        line: line.position,
        kind: name_of(&LineKind::NAMES, line.kind).into(),
        net: line.net.to_plain_text(),
        fee: line.fee.to_plain_text(),
        original: line.original.map(|(amount, currency)| (amount.to_plain_text(), currency.to_string())),
        id: line.id.as_deref().map(Cow::from),
        references: line.references.as_slice().into(),
        description: line.description.as_str().into(),
        ordinal: mismatch.as_ref().map_or(1, |name| name.ordinal),
        is_booked: *is_booked,
    };
    (
        key.to_string(),
        line.date.to_string(),
        mismatch.as_ref().map(|name| &name.id),
        u8::from(*is_closed),
        content,
    )
}

pub(super) fn format_named(name: &str) -> Result<Format, DatabaseError> {
    value_of(&Format::ALL.map(|format| (format, format.name())), name)
}

pub(super) fn line_key(text: &str) -> Result<LineKey, DatabaseError> {
    LineKey::parse(text).ok_or_else(|| DatabaseError::Content(format!("{text:?} is not a key of a line")))
}

pub(super) fn from_row(row: &Row) -> Result<OpenLine<'static>, DatabaseError> {
    let content: Content<'_> = serde_json::from_str(&row.get::<String>("content")?)
        .map_err(|error| DatabaseError::Content(format!("an open line: {error}")))?;
    let original =
        content.original.map(|(text, code)| Ok::<_, DatabaseError>((amount(&text)?, currency(&code)?)));
    Ok(OpenLine {
        key: line_key(&row.get::<String>("line_key")?)?,
        origin: Arc::new(Origin {
            format: format_named(&content.format)?,
            account: content.account.into_owned(),
            currency: currency(&content.currency)?,
            name: content.statement.into_owned(),
            number: content.number,
        }),
        line: Cow::Owned(Line {
            position: content.line,
            date: row.get("booked_on")?,
            kind: value_of(&LineKind::NAMES, &content.kind)?,
            net: amount(&content.net)?,
            fee: amount(&content.fee)?,
            original: original.transpose()?,
            id: content.id.map(Cow::into_owned),
            references: content.references.into_owned(),
            description: content.description.into_owned(),
            pay_out: None,
        }),
        mismatch: row
            .get::<Option<String>>("mismatch_id")?
            .map(|id| MismatchName { id, ordinal: content.ordinal }),
        is_booked: content.is_booked,
        is_closed: row.get("is_closed")?,
    })
}

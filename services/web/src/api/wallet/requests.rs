//! Turns the bodies of ledger write requests, which `schemas` declares, into operations.
//!
//! Amounts are parsed exactly and never
//! rounded. Equal requests produce equal bytes, because the engine recognises a retry by its hash.

use super::answers::StatusName;
use super::{clusters, problems, schemas};
use crate::api::fields::{BooksSource, instant};
use crate::api::fields::{Fields, whole};
use crate::api::guard::Trader;
use crate::api::problem::{Code, Problem};
use crate::app::App;
use crate::idempotency::{IDEMPOTENCY_KEY, IdempotencyKey};
use crate::router::{Currency, OwnedOperation};
use axum::http::HeaderMap;
use decimals::decimal::DecimalError;
use exchange_messages::batch::{
    Leg, MAX_METADATA_LEN, MAX_REFERENCE_LEN, NO_HIGHEST, NO_LOWEST, RefusalDetail, ValueDate,
};
use exchange_messages::event::RejectReason;
use exchange_messages::strings::{AddString, AttachedStrings};
use exchange_messages::terms::{AccountStatus, AmountRule, HoldAction, TransferMode};
use exchange_messages::{AccountName, AttachmentKind, ClOrdId, Money, batch};
use smallvec::SmallVec;
use smol_str::SmolStr;
use std::collections::BTreeMap;
use views::ExchangeState;
use wire::{AttachmentBuffer, Nanos};
use zerocopy::IntoBytes;

const TRANSACTION_ID: &str = "transaction_id";

/// The kinds of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Open,
    Transfer,
    Legs,
    Hold,
    Post,
    Void,
    Reverse,
    Status,
    Limits,
    Metadata,
    PostSent,
}

/// The request kinds by their field names in groups and batches.
pub(super) const KINDS: [(&str, Kind); 11] = [
    ("open", Kind::Open),
    ("transfer", Kind::Transfer),
    ("legs", Kind::Legs),
    ("hold", Kind::Hold),
    ("post", Kind::Post),
    ("void", Kind::Void),
    ("reverse", Kind::Reverse),
    ("status", Kind::Status),
    ("limits", Kind::Limits),
    ("metadata", Kind::Metadata),
    ("post_sent", Kind::PostSent),
];

/// A parsed ledger request. Posts, voids and reversals may need a lookup before they become operations.
pub(super) enum Request {
    Ready(OwnedOperation),
    EndHold(PostOrVoid),
    Reverse(Reversal),
}

impl Request {
    /// The id that the response reports for this request, as the client wrote it. [`Self::shown_id`] holds
    /// only the hash of a long id.
    pub(super) fn shown_string(&self) -> SmolStr {
        let attached = match self {
            Self::Ready(operation) => operation.get().attachments,
            Self::EndHold(PostOrVoid { strings, .. }) | Self::Reverse(Reversal { strings, .. }) => {
                strings.get()
            }
        };
        SmolStr::new(&*attached.string_of(self.shown_id()))
    }

    /// The id that the response reports for this request.
    pub(super) fn shown_id(&self) -> ClOrdId {
        match self {
            Self::Ready(operation) => operation.id(),
            Self::EndHold(end) if end.has_own_id => end.id,
            Self::EndHold(end) => end.hold,
            Self::Reverse(reversal) => ClOrdId::of_reversal(reversal.original),
        }
    }
}

/// A post or void.
pub(super) struct PostOrVoid {
    pub(super) id: ClOrdId,
    /// Whether the client gave this post or void an id of its own. If so, only a request with that id counts
    /// as an earlier attempt. Otherwise, any request that resolved the hold in the same way does.
    pub(super) has_own_id: bool,
    pub(super) hold: ClOrdId,
    pub(super) action: HoldAction,
    /// The amount to post. It stays unparsed until the hold's currency, and so its decimals, are known.
    pub(super) amount: Option<String>,
    pub(super) strings: AttachmentBuffer,
}

/// A request to reverse a transfer. The code and reference default to those of the original.
pub(super) struct Reversal {
    pub(super) original: ClOrdId,
    pub(super) code: Option<u16>,
    pub(super) details: Details,
    pub(super) strings: AttachmentBuffer,
}

/// What a client attaches to a transfer.
#[derive(Clone)]
pub(super) struct Details {
    pub(super) reference: Option<Reference>,
    metadata: Vec<u8>,
    pub(super) value_date: Option<Nanos>,
}

impl Details {
    fn new(
        books: &impl BooksSource,
        reference: Option<String>,
        entries: Option<BTreeMap<String, String>>,
        date: Option<schemas::ValueDate>,
    ) -> Result<Self, Problem> {
        let value_date = date.map(|date| instant("value_date", date.when, books)).transpose()?;
        // The engine checks this only from rules version 11 on.
        if value_date >= Some(ValueDate::LIMIT) {
            return Err(problems::with_detail(RejectReason::OutOfRange, Some(RefusalDetail::DateTooLate))
                .of("value_date"));
        }
        let reference = reference.map(self::reference).transpose()?;
        Ok(Self { reference, metadata: metadata(entries)?, value_date })
    }

    /// The bytes of the reference; zeros without one.
    pub(super) fn reference_bytes(&self) -> [u8; 16] {
        self.reference.as_ref().map(|reference| reference.bytes).unwrap_or_default()
    }

    pub(super) fn attach(&self, operation: OwnedOperation) -> OwnedOperation {
        let text = self.reference.as_ref().map_or("", |reference| &reference.text);
        let operation = operation
            .with_bytes(AttachmentKind::Metadata, &self.metadata)
            .with_bytes(AttachmentKind::Reference, text.as_bytes());
        self.value_date.into_iter().fold(operation, |operation, at| operation.with(&ValueDate { at }))
    }
}

/// A partly parsed request: only its kind and the client's id have been read.
pub(super) struct PartlyParsed {
    pub(super) kind: Kind,
    pub(super) id: Option<ClOrdId>,
    fields: Fields,
    /// The full strings of the request's ids and account names that do not fit in 20 bytes.
    strings: AttachmentBuffer,
}

impl PartlyParsed {
    /// Reads the request's id from `transaction_id` or the Idempotency-Key header. If both are given, they
    /// must match.
    pub(super) fn new(kind: Kind, headers: &HeaderMap, mut fields: Fields) -> Result<Self, Problem> {
        let mut strings = AttachmentBuffer::default();
        let key = IdempotencyKey::of_header(headers).ok().flatten();
        let named = [TRANSACTION_ID, "hold_id", "account", "to_account"].map(|name| fields.peek_text(name));
        for string in named.into_iter().flatten().chain(key.as_ref().map(|key| key.text.as_str())) {
            strings.add_string(string.as_bytes());
        }
        let (own, header) = match kind {
            // The client does not choose the id of a reversal, or of the post of a cross-cluster transfer. It
            // is derived from the transfer that the request refers to.
            Kind::Reverse | Kind::PostSent => (None, None),
            // A post or void has an id of its own only if both fields are given. Without `hold_id`,
            // `transaction_id` is the id of the hold.
            Kind::Post | Kind::Void if !fields.has("hold_id") => (None, None),
            Kind::Post | Kind::Void if !fields.has(TRANSACTION_ID) => (None, None),
            _ => {
                let header = header_id(headers)?;
                (
                    fields.short_text(TRANSACTION_ID)?.map(|text| id(TRANSACTION_ID, &text)).transpose()?,
                    header,
                )
            }
        };
        if own.zip(header).is_some_and(|(own, header)| own != header) {
            let detail = "transaction_id differs from the Idempotency-Key: give one of them";
            return Err(Problem::rule(TRANSACTION_ID, Code::InvalidField, detail));
        }
        Ok(Self { kind, id: own.or(header), fields, strings })
    }

    /// Starts parsing an item of a batch or group: an object with a single field, named after the request's
    /// kind.
    pub(super) fn of_item(
        list: &'static str,
        kinds: &[(&'static str, Kind)],
        mut item: Fields,
    ) -> Result<Self, Problem> {
        let mut found = SmallVec::<_, 1>::new();
        for (name, kind) in kinds {
            found.extend(item.object(name)?.map(|fields| (*kind, fields)));
        }
        item.finish()?;
        let Some((kind, fields)) = found.pop().filter(|_| found.is_empty()) else {
            let names: Vec<_> = kinds.iter().map(|(name, _)| *name).collect();
            let detail = format!("give exactly one of {}", names.join(", "));
            return Err(Problem::rule(list, Code::MalformedRequest, detail));
        };
        Self::new(kind, &HeaderMap::new(), fields)
    }

    /// Parses the request's remaining fields. `spare` is a generated id, used if the client gave none and
    /// this kind of request does not require one.
    pub(super) fn read(mut self, app: &App, trader: Trader, spare: ClOrdId) -> Result<Request, Problem> {
        let strings = std::mem::take(&mut self.strings);
        Ok(match self.read_keys(app, trader, spare)? {
            Request::Ready(operation) => Request::Ready(operation.with_strings(&strings)),
            Request::EndHold(end) => Request::EndHold(PostOrVoid { strings, ..end }),
            Request::Reverse(reversal) => Request::Reverse(Reversal { strings, ..reversal }),
        })
    }

    fn read_keys(self, app: &App, trader: Trader, spare: ClOrdId) -> Result<Request, Problem> {
        let Self { kind, id: own, fields, .. } = self;
        let (id, required) = (own.unwrap_or(spare), || Fields::required(TRANSACTION_ID, own));
        if matches!(kind, Kind::Status | Kind::Limits)
            && !trader.scopes.includes(exchange_messages::keys::Scopes::MANAGE)
        {
            return Err(problems::not_a_manager());
        }
        let operation = match kind {
            Kind::Open => {
                let body = schemas::NewAccount::read(fields)?;
                let open = batch::Open { name: account("account", &body.account)?, id };
                OwnedOperation::new(&open).with_bytes(AttachmentKind::Metadata, &metadata(body.metadata)?)
            }
            Kind::Transfer => {
                balance_transfer(&app.state(), required()?, schemas::BalanceTransfer::read(fields)?)?
            }
            Kind::Hold => hold(&app.state(), required()?, schemas::NewHold::read(fields)?)?,
            Kind::Legs => legs(&app.state(), required()?, schemas::LegsTransfer::read(fields)?)?,
            Kind::Post => {
                let schemas::PostOf { hold_id, transaction_id, amount } = schemas::PostOf::read(fields)?;
                return hold_end(id, own.is_some(), HoldAction::Post, hold_id.or(transaction_id), amount);
            }
            Kind::Void => {
                let schemas::VoidOf { hold_id, transaction_id } = schemas::VoidOf::read(fields)?;
                return hold_end(id, own.is_some(), HoldAction::Void, hold_id.or(transaction_id), None);
            }
            Kind::Reverse => {
                let body = schemas::ReversalOf::read(fields)?;
                let details = Details::new(app, body.reference, body.metadata, body.value_date)?;
                let (original, strings) = (earlier_id(&body.transaction_id)?, AttachmentBuffer::default());
                return Ok(Request::Reverse(Reversal { original, code: body.code, details, strings }));
            }
            Kind::Status => status(required()?, &schemas::StatusOf::read(fields)?)?,
            Kind::Limits => limits(&app.state(), id, schemas::LimitsOf::read(fields)?)?,
            Kind::Metadata => {
                let body = schemas::MetadataOf::read(fields)?;
                let describe = batch::Describe { id, account: account("account", &body.account)? };
                OwnedOperation::new(&describe)
                    .with_bytes(AttachmentKind::Metadata, &metadata(Some(body.metadata))?)
            }
            Kind::PostSent => {
                let body = schemas::PostSentOf::read(fields)?;
                clusters::resolution(app, trader, &body.credit_id, HoldAction::Post, None)?
            }
        };
        Ok(Request::Ready(operation))
    }
}

/// Parses a request id from a URL path or a field.
pub(super) fn id(name: &'static str, text: &str) -> Result<ClOrdId, Problem> {
    ClOrdId::key_of(text.as_bytes()).map_err(|_| Problem::of_id(name, text))
}

/// The name of an account.
pub(super) fn account(name: &'static str, text: &str) -> Result<AccountName, Problem> {
    AccountName::key_of(text.as_bytes()).map_err(|_| Problem::of_id(name, text))
}

/// The header Idempotency-Key as the id of a request.
pub(super) fn header_id(headers: &HeaderMap) -> Result<Option<ClOrdId>, Problem> {
    let key = IdempotencyKey::of_header(headers)?;
    key.map(|key| id(IDEMPOTENCY_KEY, &key.text)).transpose()
}

/// The id of an earlier request. One that no request can have is unknown.
fn earlier_id(text: &str) -> Result<ClOrdId, Problem> {
    ClOrdId::key_of(text.as_bytes()).map_err(|_| problems::unknown_transfer())
}

fn currency(state: &ExchangeState, code: &str) -> Result<Currency, Problem> {
    let (id, known) = state.ledger.find_currency(code).ok_or_else(|| {
        Problem::rule("currency", Code::UnknownCurrency, format!("{code:?} is not a currency here"))
    })?;
    Ok(Currency { id, code: known.code, decimals: known.decimals })
}

/// Parses a non-zero amount.
pub(super) fn amount(text: &str, currency: Currency, is_signed: bool) -> Result<Money, Problem> {
    match money("amount", text, currency, is_signed)? {
        Money(0) => Err(Problem::rule("amount", Code::InvalidField, "amount must not be zero")),
        amount => Ok(amount),
    }
}

/// Parses an amount into the currency's minor units. Excess decimals are rejected, never rounded.
fn money(name: &'static str, text: &str, currency: Currency, is_signed: bool) -> Result<Money, Problem> {
    let Currency { code, decimals, .. } = currency;
    let digits = if is_signed { text.strip_prefix('-').unwrap_or(text) } else { text };
    let is_decimal =
        digits.split('.').all(|part| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit()));
    let parsed =
        if is_decimal { decimals::amount::parse(text.as_bytes(), decimals) } else { Err(DecimalError::Junk) };
    parsed.map(Money).map_err(|error| match error {
        DecimalError::TooManyDecimals => {
            let detail =
                format!("{name} has more than the {decimals} digits after the decimal point that {code} has");
            Problem::rule(name, Code::TooManyDecimals, detail)
        }
        DecimalError::Junk => {
            Problem::field(name, format!("{name} must be a decimal string, as in \"12.50\""))
        }
        DecimalError::Overflow => Problem::rule(name, Code::InvalidField, format!("{name} is too large")),
    })
}

/// Metadata as JSON with sorted keys, so that equal requests have equal bytes. Empty if there is none.
fn metadata(entries: Option<BTreeMap<String, String>>) -> Result<Vec<u8>, Problem> {
    let Some(entries) = entries.filter(|entries| !entries.is_empty()) else {
        return Ok(Vec::new());
    };
    let bytes = serde_json::to_vec(&entries).expect("strings");
    if bytes.len() > MAX_METADATA_LEN {
        let detail = format!("metadata has {} bytes as JSON: shorten it to {MAX_METADATA_LEN}", bytes.len());
        return Err(Problem::rule("metadata", Code::InvalidField, detail));
    }
    Ok(bytes)
}

/// A client-defined reference for a transfer: a UUID or free text.
#[derive(Clone, Default)]
pub(super) struct Reference {
    pub(super) bytes: [u8; 16],
    /// The text whose hash is in `bytes`. Empty for a UUID, which `bytes` holds directly.
    pub(super) text: String,
}

pub(super) fn reference(text: String) -> Result<Reference, Problem> {
    if let Ok(bytes) = hex::FromHex::from_hex(text.replace('-', "")) {
        return Ok(Reference { bytes, text: String::new() });
    }
    if !(1..=MAX_REFERENCE_LEN).contains(&text.len()) || text.contains(char::is_control) {
        let detail = format!(
            "reference must be a UUID, or a string of 1 to {MAX_REFERENCE_LEN} bytes without control characters"
        );
        return Err(Problem::field("reference", detail));
    }
    Ok(Reference { bytes: batch::reference_of(&text), text })
}

/// Parses a transfer between two accounts. The credit account may be in another cluster.
fn balance_transfer(
    state: &ExchangeState,
    id: ClOrdId,
    body: schemas::BalanceTransfer,
) -> Result<OwnedOperation, Problem> {
    const NAME: &str = "to_cluster";
    let details = Details::new(&state.books, body.reference, body.metadata, body.value_date)?;
    let texts = [&body.from_account, &body.to_account, &body.currency, &body.amount];
    let terms = transfer(state, id, texts, body.up_to_available, body.code, &details)?;
    let Some(cluster) = body.to_cluster else { return Ok(details.attach(OwnedOperation::new(&terms))) };
    if cluster == state.wallet.sent.cluster() {
        let detail = format!("this is the cluster {cluster}: leave to_cluster out");
        return Err(Problem::rule(NAME, Code::InvalidField, detail));
    }
    let via = AccountName::of_cluster(&cluster)
        .map_err(|error| Problem::rule(NAME, Code::InvalidField, format!("{NAME} {error}")))?;
    if body.up_to_available == Some(true) {
        let detail = "a transfer to another cluster has an exact amount: leave up_to_available out";
        return Err(Problem::rule("up_to_available", Code::InvalidField, detail));
    }
    let batch::Transfer { debit, credit, amount, currency, code, reference, .. } = terms;
    let remit = batch::Remit { id, debit, via, credit, amount, currency, code, reserved: [0; 4], reference };
    Ok(details.attach(OwnedOperation::new(&remit)))
}

fn hold(state: &ExchangeState, id: ClOrdId, body: schemas::NewHold) -> Result<OwnedOperation, Problem> {
    let details = Details::new(&state.books, body.reference, body.metadata, body.value_date)?;
    let texts = [&body.from_account, &body.to_account, &body.currency, &body.amount];
    let terms = transfer(state, id, texts, body.up_to_available, body.code, &details)?;
    let timeout = body.timeout.map_or(0, u32::from);
    Ok(details.attach(OwnedOperation::new(&batch::Transfer { mode: TransferMode::Hold, timeout, ..terms })))
}

/// The terms of an immediate transfer between two accounts.
fn transfer(
    state: &ExchangeState,
    id: ClOrdId,
    [from, to, currency_code, amount_text]: [&SmolStr; 4],
    up_to_available: Option<bool>,
    code: Option<u16>,
    details: &Details,
) -> Result<batch::Transfer, Problem> {
    let (debit, credit) = (account("from_account", from)?, account("to_account", to)?);
    let currency = currency(state, currency_code)?;
    Ok(batch::Transfer {
        id,
        debit,
        credit,
        amount: amount(amount_text, currency, false)?,
        currency: currency.id,
        code: code.unwrap_or(0),
        mode: TransferMode::Immediate,
        rule: if up_to_available == Some(true) { AmountRule::UpToAvailable } else { AmountRule::Exact },
        reserved: [0; 2],
        timeout: 0,
        reference: details.reference_bytes(),
    })
}

/// A transfer between several accounts.
fn legs(state: &ExchangeState, id: ClOrdId, body: schemas::LegsTransfer) -> Result<OwnedOperation, Problem> {
    let currency = currency(state, &body.currency)?;
    let details = Details::new(&state.books, body.reference, body.metadata, body.value_date)?;
    let (code, reference) = (body.code.unwrap_or(0), details.reference_bytes());
    let leg = |leg: &schemas::Leg| {
        Ok(Leg { account: account("account", &leg.account)?, amount: amount(&leg.amount, currency, true)? })
    };
    let legs = body.legs.iter().map(leg).collect::<Result<Vec<_>, Problem>>()?;
    let sum = legs.iter().try_fold(0_i128, |sum, leg| sum.checked_add({ leg.amount }.0));
    if sum.ok_or_else(|| Problem::rule("amount", Code::InvalidField, "amount is too large"))? != 0 {
        return Err(Problem::rule("legs", Code::Unbalanced, "the amounts of the legs must add up to zero"));
    }
    let operation = OwnedOperation::new(&batch::Legs { id, currency: currency.id, code, reference });
    Ok(details.attach(operation.with_bytes(AttachmentKind::Legs, legs.as_bytes())))
}

fn hold_end(
    id: ClOrdId,
    has_own_id: bool,
    action: HoldAction,
    hold: Option<String>,
    amount: Option<String>,
) -> Result<Request, Problem> {
    let hold = earlier_id(&Fields::required(TRANSACTION_ID, hold)?)?;
    Ok(Request::EndHold(PostOrVoid {
        id,
        has_own_id,
        hold,
        action,
        amount,
        strings: AttachmentBuffer::default(),
    }))
}

fn status(id: ClOrdId, body: &schemas::StatusOf) -> Result<OwnedOperation, Problem> {
    let status = match body.status {
        StatusName::Open => AccountStatus::Open,
        StatusName::ReceiveOnly => AccountStatus::ReceiveOnly,
        StatusName::Frozen => AccountStatus::Frozen,
        StatusName::Closed => AccountStatus::Closed,
    };
    Ok(OwnedOperation::new(&batch::SetStatus { id, account: account("account", &body.account)?, status }))
}

fn limits(state: &ExchangeState, id: ClOrdId, body: schemas::LimitsOf) -> Result<OwnedOperation, Problem> {
    let (account, currency) = (account("account", &body.account)?, currency(state, &body.currency)?);
    let bound =
        |name, text: Option<String>, none| text.map_or(Ok(none), |text| money(name, &text, currency, true));
    let (lowest, highest) = (
        bound("min_balance", body.min_balance, NO_LOWEST)?,
        bound("max_balance", body.max_balance, NO_HIGHEST)?,
    );
    if lowest > highest {
        return Err(Problem::rule(
            "min_balance",
            Code::InvalidField,
            "min_balance must not be above max_balance",
        ));
    }
    Ok(OwnedOperation::new(&batch::SetBounds { id, account, currency: currency.id, lowest, highest }))
}

/// Reads an optional field that holds a log position.
pub(crate) fn position(fields: &mut Fields, name: &'static str) -> Result<Option<u64>, Problem> {
    let wrong = || Problem::field(name, format!("{name} must be the `seq` of an answer, in digits"));
    fields.text(name)?.map(|digits| whole(&digits).ok_or_else(wrong)).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::{CurrencyCode, CurrencyId};

    #[test]
    fn an_amount_is_taken_exactly_or_refused_with_its_reason() {
        let usd =
            Currency { id: CurrencyId(1), code: CurrencyCode::new(b"USD").expect("short"), decimals: 2 };
        for (text, value) in [("12.50", 1250), ("12.5", 1250), ("0012", 1200), ("12.500", 1250)] {
            assert_eq!(amount(text, usd, false).ok(), Some(Money(value)), "{text}");
        }
        for (text, code) in [
            ("12.505", Code::TooManyDecimals),
            ("0.00", Code::InvalidField),
            ("-1", Code::InvalidField),
            ("1,5", Code::InvalidField),
            ("1.5.1", Code::InvalidField),
            (".5", Code::InvalidField),
            ("5.", Code::InvalidField),
            ("", Code::InvalidField),
            ("1e3", Code::InvalidField),
        ] {
            let problem = amount(text, usd, false).expect_err(text);
            assert_eq!((problem.code, problem.field), (code, Some("amount")), "{text}");
        }
        assert_eq!(amount("-12.50", usd, true).ok(), Some(Money(-1250)));
    }
}

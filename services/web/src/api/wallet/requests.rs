//! The fields of requests to the ledger. They are read one by one, so that each refusal names its own. The types describe
//! them.

use crate::api::fields::{Fields, whole};
use crate::api::problem::{Code, Problem};
use crate::idempotency::{IDEMPOTENCY_KEY, IdempotencyKey};
use crate::router::{Currency, LedgerRequest, SendTerms, TransferTerms};
use crate::state::ExchangeState;
use axum::http::HeaderMap;
use fix::decimal::DecimalError;
use serde::Serialize;
use utoipa::ToSchema;
use wire::terms::{AmountRule, MAX_LEGS, TransferLeg, TransferMode};
use wire::{AccountName, ClOrdId, Money};

/// A new account.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewAccount {
    /// Its name: up to 20 characters, a UUID, or another usual id. Digits alone are no name.
    #[schema(pattern = "^[ -~]{1,45}$", example = "alice")]
    account: String,
}

/// A transfer between two accounts.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BalanceTransfer {
    /// The account that pays. It belongs to the key's owner.
    #[schema(pattern = "^[ -~]{1,45}$", example = "alice")]
    from_account: String,
    /// The account that receives.
    #[schema(pattern = "^[ -~]{1,45}$", example = "bob")]
    to_account: String,
    /// The cluster that has it, if that is another one.
    #[schema(pattern = "^[ -~]{1,20}$", example = "frankfurt")]
    to_cluster: Option<String>,
    /// How much, above zero.
    #[schema(pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$", example = "12.50")]
    amount: String,
    /// Which money.
    #[schema(example = "USD")]
    currency: String,
    /// The client's name for the request: up to 20 characters, a UUID, or another usual id. It is executed once.
    #[schema(pattern = "^[ -~]{1,45}$", example = "01589980-2664-11ec-9621-0242ac130002")]
    transaction_id: String,
    /// Transfer what is available, if that is less. Not to another cluster.
    up_to_available: Option<bool>,
    /// A number for the client's own use.
    #[schema(maximum = 65535)]
    code: Option<u16>,
    /// 16 bytes for the client's own use, as a UUID or in hexadecimal digits.
    #[schema(pattern = "^([0-9a-fA-F]{32}|[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12})$")]
    reference: Option<String>,
}

/// Money to withhold for a transfer.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewHold {
    /// The account that pays. It belongs to the key's owner.
    #[schema(pattern = "^[ -~]{1,45}$", example = "alice")]
    from_account: String,
    /// The account that receives.
    #[schema(pattern = "^[ -~]{1,45}$", example = "bob")]
    to_account: String,
    /// How much, above zero.
    #[schema(pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$", example = "12.50")]
    amount: String,
    /// Which money.
    #[schema(example = "USD")]
    currency: String,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = "^[ -~]{1,45}$")]
    transaction_id: String,
    /// Withhold what is available, if that is less.
    up_to_available: Option<bool>,
    /// A number for the client's own use.
    #[schema(maximum = 65535)]
    code: Option<u16>,
    /// 16 bytes for the client's own use, as a UUID or in hexadecimal digits.
    #[schema(pattern = "^([0-9a-fA-F]{32}|[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12})$")]
    reference: Option<String>,
    /// Seconds after which the money is released; never without it.
    #[schema(minimum = 1)]
    timeout: Option<u32>,
}

/// A transfer between several accounts at once.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LegsTransfer {
    /// What each account receives. The amounts add up to zero.
    #[schema(min_items = 2, max_items = 6)]
    legs: Vec<Leg>,
    /// Which money.
    #[schema(example = "USD")]
    currency: String,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = "^[ -~]{1,45}$")]
    transaction_id: String,
}

/// One account's part.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Leg {
    /// The account. Those that pay belong to the key's owner.
    #[schema(pattern = "^[ -~]{1,45}$")]
    account: String,
    /// What it receives; below zero: what it pays.
    #[schema(pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-12.50")]
    amount: String,
}

/// How much of a hold is transferred.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostHold {
    /// The amount; all of it without this field. The rest is released.
    #[schema(pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$")]
    amount: Option<String>,
}

/// An id in an address or a field.
pub(super) fn id(name: &'static str, text: &str) -> Result<ClOrdId, Problem> {
    ClOrdId::encode(text.as_bytes()).map_err(|error| Problem::field(name, format!("{name} {error}")))
}

/// The name of an account.
pub(super) fn account(name: &'static str, text: &str) -> Result<AccountName, Problem> {
    AccountName::encode(text.as_bytes()).map_err(|error| Problem::field(name, format!("{name} {error}")))
}

/// The header Idempotency-Key as the id of a request.
pub(super) fn header_id(headers: &HeaderMap) -> Result<Option<ClOrdId>, Problem> {
    let key = IdempotencyKey::of_header(headers)?;
    key.map(|key| id(IDEMPOTENCY_KEY, &key.text)).transpose()
}

/// The id of a request: `transaction_id`, or the header Idempotency-Key without that.
pub(super) fn transaction_id(headers: &HeaderMap, fields: &mut Fields) -> Result<ClOrdId, Problem> {
    const NAME: &str = "transaction_id";
    let (header, text) = (header_id(headers)?, fields.text(NAME)?);
    let own = text.map(|text| id(NAME, &text)).transpose()?;
    match (own, header) {
        (Some(own), Some(header)) if own != header => {
            let detail = "transaction_id differs from the Idempotency-Key: give one of them";
            Err(Problem::rule(NAME, Code::InvalidField, detail))
        }
        (own, header) => Fields::required(NAME, own.or(header)),
    }
}

fn currency(state: &ExchangeState, fields: &mut Fields) -> Result<Currency, Problem> {
    let code = Fields::required("currency", fields.text("currency")?)?;
    let (_, known) = state.ledger.find_currency(&code).ok_or_else(|| {
        Problem::rule("currency", Code::UnknownCurrency, format!("{code:?} is no currency here"))
    })?;
    Ok(Currency { code: known.code, decimals: known.decimals })
}

/// An amount with the decimals of its currency. Surplus digits are refused, never rounded.
pub(super) fn amount(text: &str, currency: Currency, is_signed: bool) -> Result<Money, Problem> {
    let Currency { code, decimals } = currency;
    let digits = if is_signed { text.strip_prefix('-').unwrap_or(text) } else { text };
    let is_plain = digits.split('.').all(|part| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit()));
    if !is_plain {
        return Err(Problem::field("amount", "amount must be a decimal text, as in \"12.50\""));
    }
    match fix::amount::parse(text.as_bytes(), decimals) {
        Ok(0) => Err(Problem::rule("amount", Code::InvalidField, "amount must not be zero")),
        Ok(amount) => Ok(Money(amount)),
        Err(DecimalError::TooManyDecimals) => {
            let detail =
                format!("amount has more than the {decimals} digits behind the point that {code} has");
            Err(Problem::rule("amount", Code::TooManyDecimals, detail))
        }
        Err(DecimalError::Junk) => {
            Err(Problem::field("amount", "amount must be a decimal text, as in \"12.50\""))
        }
        Err(DecimalError::Overflow) => {
            Err(Problem::rule("amount", Code::InvalidField, "amount is too large"))
        }
    }
}

/// Reads the name of a new account.
pub(super) fn new_account(mut fields: Fields) -> Result<AccountName, Problem> {
    let name = Fields::required("account", fields.text("account")?)?;
    fields.finish()?;
    account("account", &name)
}

/// Reads a transfer between two accounts, of which the second may be in another cluster.
pub(super) fn balance_transfer(state: &ExchangeState, mut fields: Fields) -> Result<LedgerRequest, Problem> {
    match fields.text("to_cluster")? {
        Some(cluster) => to_cluster(state, &cluster, fields),
        None => transfer(state, fields, TransferMode::Immediate),
    }
}

/// Reads a transfer between two accounts, or a hold.
pub(super) fn transfer(
    state: &ExchangeState,
    fields: Fields,
    mode: TransferMode,
) -> Result<LedgerRequest, Problem> {
    transfer_terms(state, fields, mode).map(LedgerRequest::Transfer)
}

fn transfer_terms(
    state: &ExchangeState,
    mut fields: Fields,
    mode: TransferMode,
) -> Result<TransferTerms, Problem> {
    let name = |fields: &mut Fields, field: &'static str| {
        account(field, &Fields::required(field, fields.text(field)?)?)
    };
    let (debit, credit) = (name(&mut fields, "from_account")?, name(&mut fields, "to_account")?);
    let text = Fields::required("amount", fields.text("amount")?)?;
    let currency = currency(state, &mut fields)?;
    let rule = if fields.flag("up_to_available")? { AmountRule::UpToAvailable } else { AmountRule::Exact };
    let code = fields.number("code", 0..=u64::from(u16::MAX))?.unwrap_or(0);
    let reference = reference(&mut fields)?;
    let timeout = match mode {
        TransferMode::Hold => fields.number("timeout", 1..=u64::from(u32::MAX))?.unwrap_or(0),
        TransferMode::Immediate => 0,
    };
    fields.finish()?;
    Ok(TransferTerms {
        debit,
        credit,
        amount: amount(&text, currency, false)?,
        currency,
        mode,
        rule,
        timeout: u32::try_from(timeout).unwrap_or(u32::MAX),
        code: u16::try_from(code).unwrap_or(u16::MAX),
        reference,
    })
}

/// Reads a transfer to another cluster.
fn to_cluster(state: &ExchangeState, cluster: &str, mut fields: Fields) -> Result<LedgerRequest, Problem> {
    const NAME: &str = "to_cluster";
    if cluster == state.wallet.sent.cluster() {
        let detail = format!("this is the cluster {cluster}: leave to_cluster out");
        return Err(Problem::rule(NAME, Code::InvalidField, detail));
    }
    let via = AccountName::of_cluster(cluster)
        .map_err(|error| Problem::rule(NAME, Code::InvalidField, format!("{NAME} {error}")))?;
    if fields.flag("up_to_available")? {
        let detail = "a transfer to another cluster has an exact amount: leave up_to_available out";
        return Err(Problem::rule("up_to_available", Code::InvalidField, detail));
    }
    let terms = transfer_terms(state, fields, TransferMode::Immediate)?;
    let TransferTerms { debit, credit, amount, currency, code, reference, .. } = terms;
    Ok(LedgerRequest::Send(SendTerms { debit, via, credit, amount, currency, code, reference }))
}

pub(super) fn reference(fields: &mut Fields) -> Result<[u8; 16], Problem> {
    let Some(text) = fields.text("reference")? else { return Ok([0; 16]) };
    let wrong = || Problem::field("reference", "reference must be a UUID, or 32 hexadecimal digits");
    wire::hexadecimal(&text.replace('-', "")).ok_or_else(wrong)
}

/// Reads a transfer between several accounts.
pub(super) fn legs(state: &ExchangeState, mut fields: Fields) -> Result<LedgerRequest, Problem> {
    let currency = currency(state, &mut fields)?;
    let items = fields.objects("legs", &(2..=MAX_LEGS))?;
    fields.finish()?;
    let (mut legs, mut sum) = ([TransferLeg::default(); MAX_LEGS], 0);
    for (leg, mut item) in legs.iter_mut().zip(items) {
        let name = Fields::required("account", item.text("account")?)?;
        let text = Fields::required("amount", item.text("amount")?)?;
        item.finish()?;
        let Money(value) = amount(&text, currency, true)?;
        sum += value;
        let too_large = |_| Problem::rule("amount", Code::InvalidField, "amount is too large for a leg");
        *leg = TransferLeg {
            account: account("account", &name)?,
            amount: i64::try_from(value).map_err(too_large)?,
        };
    }
    if sum != 0 {
        let detail = "the amounts of the legs must add up to zero";
        return Err(Problem::rule("legs", Code::Unbalanced, detail));
    }
    Ok(LedgerRequest::Legs { legs, currency })
}

/// The position in the log in a field.
pub(super) fn position(fields: &mut Fields, name: &'static str) -> Result<Option<u64>, Problem> {
    let wrong = || Problem::field(name, format!("{name} must be the `seq` of an answer, in digits"));
    fields.text(name)?.map(|digits| whole(&digits).ok_or_else(wrong)).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::CurrencyCode;

    #[test]
    fn an_amount_is_taken_exactly_or_refused_with_its_reason() {
        let usd = Currency { code: CurrencyCode::new(b"USD").expect("short"), decimals: 2 };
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

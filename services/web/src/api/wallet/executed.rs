//! The responses to ledger writes.

use super::answers::{TransferStatus, TransferView, WalletAccount};
use crate::json::short_amount;
use crate::router::{LedgerReport, LedgerResult, ReportedBalance};
use exchange_messages::Money;
use serde::Serialize;
use smol_str::SmolStr;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};
use views::ExchangeState;

/// The result of a request executed by this attempt or an earlier one.
#[derive(Serialize, ToSchema)]
pub(crate) struct Executed {
    /// `success`. A cross-cluster transfer can also be `pending`, or `failed` if the destination rejected it.
    /// A local rejection returns an HTTP error with a `code` instead.
    #[serde(rename = "Status")]
    pub(crate) status: &'static str,
    /// The request's id, or the hold's id for a post or void sent without a `transaction_id`.
    #[serde(rename = "Transaction_id")]
    #[schema(value_type = String)]
    pub(crate) transaction_id: SmolStr,
    /// Why a cross-cluster transfer failed.
    #[serde(rename = "Detail", skip_serializing_if = "Option::is_none")]
    pub(crate) detail: Option<String>,
    /// The log position from which reads include this request.
    pub(crate) seq: u64,
    /// True if an earlier attempt was executed, so this one changed nothing.
    pub(crate) repeated: bool,
    /// The amount transferred or reserved. For a multi-leg transfer, the sum of the credits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "decimal", value_type = Option<String>)]
    amount: Option<SmolStr>,
    /// The currency of `amount` and `balances`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    currency: Option<SmolStr>,
    /// The resulting balances of the affected accounts that belong to the key's owner.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    balances: Vec<ResultingBalance>,
}

/// The balance of an account after a request.
#[derive(Serialize, ToSchema)]
pub(crate) struct ResultingBalance {
    /// The account.
    #[schema(value_type = String)]
    account: SmolStr,
    /// The amount available to spend.
    #[schema(format = "decimal", value_type = String)]
    available: SmolStr,
    /// The reserved amount. Absent for the `to_account` of a transfer or post, where it does not change.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "decimal", value_type = Option<String>)]
    withheld: Option<SmolStr>,
}

impl Executed {
    /// Builds the response from the gateway's report.
    pub(super) fn of(state: &ExchangeState, transaction_id: SmolStr, report: &LedgerReport) -> Self {
        let currency = report.currency.and_then(|code| state.ledger.find_currency(code.as_bytes()));
        let text = |value: Money| currency.map(|(_, currency)| short_amount(value, currency.decimals));
        let balance = |balance: &ReportedBalance| {
            // Omit an account whose opening has not reached this node yet, because its name is unknown.
            state.wallet.owner_of(&state.ledger, balance.account)?;
            Some(ResultingBalance {
                account: state.wallet.short_name(balance.account),
                available: text(balance.available)?,
                withheld: balance.withheld.and_then(text),
            })
        };
        Self {
            status: "success",
            transaction_id,
            detail: None,
            seq: report.position.0,
            repeated: report.result != LedgerResult::Done,
            amount: report.amount.and_then(text),
            currency: currency.map(|(_, currency)| String::from_utf8_lossy(currency.code.as_bytes()).into()),
            balances: report.balances.iter().filter_map(balance).collect(),
        }
    }

    /// Sets the status of a cross-cluster transfer. It is `pending` unless `transfer` shows an outcome.
    pub(super) fn sent(self, transfer: Option<TransferView>) -> Self {
        let status = match transfer.as_ref().map(|transfer| transfer.status) {
            None | Some(TransferStatus::Pending) => "pending",
            Some(TransferStatus::Failed) => "failed",
            Some(_) => "success",
        };
        Self { status, detail: transfer.and_then(|transfer| transfer.detail), ..self }
    }
}

/// The response for an account that was opened by this request or an earlier one.
#[derive(Serialize)]
pub(crate) struct OpenedAccount {
    #[serde(flatten)]
    pub(super) account: WalletAccount,
    pub(super) seq: u64,
    pub(super) repeated: bool,
}

/// Written by hand as one flat object. The derived schema would use `allOf`, which some client generators do
/// not support.
impl PartialSchema for OpenedAccount {
    fn schema() -> RefOr<Schema> {
        let RefOr::T(Schema::Object(account)) = WalletAccount::schema() else {
            unreachable!("it is a struct")
        };
        let field = |kind: Type, text| ObjectBuilder::new().schema_type(kind).description(Some(text));
        ObjectBuilder::from(account)
            .description(Some("An account that was opened, now or before."))
            .property("seq", field(Type::Integer, "A position in the log at which it exists."))
            .property("repeated", field(Type::Boolean, "It was opened before."))
            .required("seq")
            .required("repeated")
            .into()
    }
}

impl ToSchema for OpenedAccount {}

/// The result of a group executed by this attempt or an earlier one.
#[derive(Serialize, ToSchema)]
pub(crate) struct ExecutedGroup {
    /// The log position at which the whole group becomes visible to reads, atomically.
    seq: u64,
    /// True if an earlier attempt was executed, so this one changed nothing.
    repeated: bool,
    /// One for each operation.
    results: Vec<Executed>,
}

impl ExecutedGroup {
    pub(super) fn of(results: Vec<Executed>) -> Self {
        let seq = results.iter().map(|result| result.seq).max().unwrap_or(0);
        Self { seq, repeated: results.iter().any(|result| result.repeated), results }
    }
}

//! Sellers' accounts and statements.

use crate::account_statement::{self, Line, output::Page};
use crate::api::values::{AccountName, Amount, Currency, Time};
use crate::dispute::debt::Debtor;
use crate::verification::Level;
use crate::{money, provider};
use serde::Serialize;
use std::collections::BTreeMap;
use utoipa::ToSchema;

#[derive(Serialize, ToSchema)]
pub(crate) struct Account {
    pub(crate) account: String,
    /// The verification level.
    pub(crate) level: Level,
    /// Why the operator set this level.
    #[schema(required)]
    pub(crate) reason: Option<String>,
    /// When the level was set.
    #[schema(required)]
    pub(crate) changed_at: Option<Time>,
    /// The limit of this level, in each currency. Null without a limit.
    #[schema(required)]
    pub(crate) may_receive: Option<Amount>,
    /// Whether the account's verification level and debts allow pay-outs.
    pub(crate) may_be_paid_out: bool,
    /// The seller's account at the provider. Null before onboarding or after deletion. Contains only `id`
    /// while the provider is unreachable.
    #[schema(required)]
    pub(crate) connected_account: Option<ConnectedAccount>,
    /// What the seller owes after disputes and refunds.
    pub(crate) debts: Vec<Debt>,
    /// The proceeds that are still held, and so are not in the seller's wallet yet.
    pub(crate) pending: Vec<Pending>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Pending {
    amount: Amount,
    currency: Currency,
}

impl Pending {
    pub(crate) fn new((currency, amount): (money::Currency, money::Amount)) -> Self {
        Self { amount: Amount::new(amount, currency), currency: currency.into() }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Debt {
    amount: Amount,
    currency: Currency,
    since: Time,
}

impl Debt {
    pub(crate) fn new(debt: &Debtor) -> Self {
        Self {
            amount: Amount::new(debt.owed, debt.currency),
            currency: debt.currency.into(),
            since: debt.since.into(),
        }
    }
}

#[derive(Default, Serialize, ToSchema)]
pub(crate) struct ConnectedAccount {
    /// The connected account's id at the provider.
    id: String,
    /// Whether the seller has finished the provider's form.
    #[serde(skip_serializing_if = "Option::is_none")]
    details_submitted: Option<bool>,
    /// Whether the connected account can receive pay-outs.
    #[serde(skip_serializing_if = "Option::is_none")]
    transfers_enabled: Option<bool>,
    /// Whether the provider sends its money to the seller's bank.
    #[serde(skip_serializing_if = "Option::is_none")]
    payouts_enabled: Option<bool>,
    /// What the provider still needs from the seller.
    #[serde(skip_serializing_if = "Option::is_none")]
    requirements: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    disabled_reason: Option<Option<String>>,
}

impl ConnectedAccount {
    pub(crate) fn new(connected: &provider::ConnectedAccount) -> Self {
        Self {
            id: connected.token.clone(),
            details_submitted: Some(connected.has_details),
            transfers_enabled: Some(connected.can_receive),
            payouts_enabled: Some(connected.reaches_bank),
            requirements: Some(connected.requirements.clone()),
            disabled_reason: Some(connected.disabled_reason.clone()),
        }
    }

    pub(crate) fn without_state(id: String) -> Self {
        Self { id, ..Self::default() }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct AccountUpdate {
    account: AccountName,
    connected_account: ConnectedAccount,
}

impl AccountUpdate {
    pub(crate) fn new(account: &str, connected: &provider::ConnectedAccount) -> Self {
        Self { account: AccountName(account.to_owned()), connected_account: ConnectedAccount::new(connected) }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct OnboardingLink {
    /// Redirect the seller here. The link works once.
    pub(crate) url: String,
    pub(crate) expires_at: Time,
    /// The connected account's id at the provider.
    pub(crate) connected_account: String,
}

#[derive(Serialize, ToSchema)]
struct Balances {
    /// The payment service's credits to the account minus its debits. Excludes trades and wallet transfers.
    balance: Amount,
    /// The amount held back from the seller.
    held: Amount,
    /// The amount that the seller owes.
    debt: Amount,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Statement {
    account: AccountName,
    currency: Currency,
    /// The first day.
    #[schema(format = Date)]
    from: String,
    /// The last day.
    #[schema(format = Date)]
    until: String,
    /// At the start of the period.
    opening: Balances,
    /// At the end of the period.
    closing: Balances,
    /// The sum of each kind of line in the whole period.
    totals: BTreeMap<String, Amount>,
    /// Oldest first.
    lines: Vec<StatementLine>,
    /// Pass it as `after` for the next page. Null on the last page.
    #[schema(required)]
    next: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct StatementLine {
    time: Time,
    /// Such as `sale`, `commission`, `held`, `released`, `refund`, `dispute`, `fee`, `debt`, `write_off` or `pay_out`.
    kind: String,
    /// The id of the order, refund, dispute, pay-out or booking.
    reference: String,
    #[schema(required)]
    checkout_id: Option<String>,
    description: String,
    /// Negative for a debit.
    amount: Amount,
    /// The balance after this line. `held` and `debt` also include this line.
    balance: Amount,
    held: Amount,
    debt: Amount,
    /// The wallet's id of the transfer.
    transaction_id: String,
}

impl Statement {
    pub(crate) fn new(page: Page) -> Self {
        let amount = |amount| Amount::new(amount, page.request.currency);
        let balances = |account_statement::Balances { balance, held, debt }| Balances {
            balance: amount(balance),
            held: amount(held),
            debt: amount(debt),
        };
        let line = |line: Line| StatementLine {
            time: line.at.into(),
            kind: line.kind,
            reference: line.reference,
            checkout_id: line.checkout,
            description: line.description,
            amount: amount(line.amount),
            balance: amount(line.after.balance),
            held: amount(line.after.held),
            debt: amount(line.after.debt),
            transaction_id: line.transaction_id,
        };
        let [from, until] = page.request.days().map(|day| day.to_string());
        Self {
            account: AccountName(page.request.account.clone()),
            currency: page.request.currency.into(),
            from,
            until,
            opening: balances(page.opening),
            closing: balances(page.closing.balances),
            totals: page.closing.by_kind.into_iter().map(|(kind, sum)| (kind, amount(sum))).collect(),
            lines: page.lines.into_iter().map(line).collect(),
            next: page.next.map(|next| next.0.to_string()),
        }
    }
}

//! The JSON representation of changes of accounts, for the WebSocket channel `accounts` and the webhooks.

use crate::api::wallet::answers::{self, BalanceLimits, StatusName};
use crate::app::App;
use crate::json::millis;
use exchange_messages::Money;
use exchange_messages::batch::{NO_HIGHEST, NO_LOWEST};
use exchange_messages::terms::Overdraft;
use serde::Serialize;
use std::collections::BTreeMap;
use std::io;
use utoipa::ToSchema;
use views::ExchangeState;
use views::account_changes::{self, ChangeLog, DescribedChange};
use wire::{Nanos, Outbound};

/// What has happened to an account.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum AccountChangeType {
    /// The account was opened.
    Opened,
    /// Its owner or an operator has set its status.
    Status,
    /// Its limits in one currency were replaced.
    Limits,
    /// Its metadata was replaced.
    Metadata,
    /// It has moved to another cluster.
    Moved,
}

impl From<account_changes::AccountChangeType> for AccountChangeType {
    fn from(kind: account_changes::AccountChangeType) -> Self {
        use account_changes::AccountChangeType as Stored;
        match kind {
            Stored::Opened => Self::Opened,
            Stored::Status => Self::Status,
            Stored::Limits => Self::Limits,
            Stored::Metadata => Self::Metadata,
            Stored::Moved => Self::Moved,
        }
    }
}

/// A change of an account other than of its money.
#[derive(Serialize, ToSchema)]
pub(crate) struct AccountChange {
    /// The position in the log. All changes and postings of a group have the same one.
    pub(crate) seq: u64,
    /// The time of the change, in Unix milliseconds.
    time: u64,
    /// What has happened.
    #[serde(rename = "type")]
    kind: AccountChangeType,
    /// The account's name.
    account: String,
    /// The account's number, as used by operators.
    number: u32,
    /// The account's status after the change.
    status: StatusName,
    /// Whether transfers may overdraw the account after the change.
    overdraft: bool,
    /// The cluster to which the account has moved, if any.
    moved_to: Option<String>,
    /// The new limits in one currency. Present only with the type `limits`.
    #[serde(skip_serializing_if = "Option::is_none")]
    limits: Option<BalanceLimits>,
    /// All of the new metadata. Present only with the types `opened` and `metadata`.
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<BTreeMap<String, String>>,
}

impl AccountChange {
    fn of(&(record, ref metadata): &DescribedChange, state: &ExchangeState) -> Self {
        let bound = |bound: Money, none: Money| (bound != none).then_some(bound);
        let (lowest, highest) = (bound(record.lowest, NO_LOWEST), bound(record.highest, NO_HIGHEST));
        let limits = || BalanceLimits::of(state, (record.currency, lowest, highest));
        Self {
            seq: { record.position }.0,
            time: millis(record.at),
            kind: record.kind.into(),
            account: state.wallet.name(record.account),
            number: { record.account }.0,
            status: record.status.into(),
            overdraft: record.overdraft == Overdraft::Allowed,
            moved_to: state.wallet.accounts.name(record.via).and_then(|name| name.cluster()),
            limits: (record.kind == account_changes::AccountChangeType::Limits).then(limits),
            metadata: record
                .kind
                .sets_metadata()
                .then(|| if metadata.is_empty() { BTreeMap::new() } else { answers::metadata(metadata) }),
        }
    }
}

/// Changes in the order of the log, each with its exact time. A page never splits a position.
pub(crate) struct ChangePage {
    pub(crate) changes: Vec<(Nanos, AccountChange)>,
    /// The position after which the next page begins.
    pub(crate) last: Outbound,
    pub(crate) has_more: bool,
}

impl ChangePage {
    /// About `limit` changes after a position. The caller must not hold the state lock.
    ///
    /// # Errors
    /// The node lacks some of them, or its store cannot be read.
    pub(crate) fn after(log: &ChangeLog, app: &App, after: Outbound, limit: u64) -> io::Result<Self> {
        let (records, has_more) = log.after(after, limit)?;
        let changes = app.show(&records, |change, state| (change.0.at, AccountChange::of(change, state)));
        Ok(Self { changes, last: records.last().map_or(after, |(record, _)| record.position), has_more })
    }
}

//! Records every change of a ledger account other than of its money, so that a client can keep a copy of its
//! accounts. The WebSocket channel `accounts` and the webhooks read these records.
//!
//! Each participant has one log of changes. Records have a fixed size, so metadata goes to a separate byte
//! log. Retention trims neither log, and a client can therefore build its copy from position 0.

use crate::api::wallet::answers::{self, BalanceLimits, StatusName};
use crate::app::App;
use crate::history::{History, LogKey, LogView, Record};
use crate::json::millis;
use crate::state::ExchangeState;
use crate::wallet::Positioned;
use exchange_messages::batch::{Action, NO_HIGHEST, NO_LOWEST, Step};
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{
    AccountId, AttachmentKind, CurrencyId, EventData, ExchangeEvent, Money, ParticipantId,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use utoipa::ToSchema;
use wire::{Event, Nanos, Outbound};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// What has happened to an account.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    Serialize,
    ToSchema,
    TryFromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[serde(rename_all = "snake_case")]
#[repr(u8)]
pub(crate) enum AccountChangeType {
    /// The account was opened.
    Opened = 1,
    /// Its owner or an operator has set its status.
    Status = 2,
    /// Its limits in one currency were replaced.
    Limits = 3,
    /// Its metadata was replaced.
    Metadata = 4,
    /// It has moved to another cluster.
    Moved = 5,
}

/// A change of an account, with the account's status after it.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct ChangeRecord {
    at: Nanos,
    /// The log position. All operations of a group share one, as their postings do.
    position: Outbound,
    account: AccountId,
    kind: AccountChangeType,
    status: AccountStatus,
    overdraft: Overdraft,
    /// The transit account of the cluster to which the account has moved, or 0.
    via: AccountId,
    /// The currency of `lowest` and `highest`, or 0 unless the limits have changed.
    currency: CurrencyId,
    lowest: Money,
    highest: Money,
    /// The location of the new metadata in the log [`LogKey::AccountMetadata`].
    metadata_offset: u64,
    metadata_len: u16,
}

impl Record for ChangeRecord {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl Positioned for ChangeRecord {
    fn position(&self) -> Outbound {
        self.position
    }
}

impl ExchangeState {
    /// The account that an event changes, and how. Call this before the wallet applies the event.
    pub(crate) fn account_change_in(&self, event: &Event<'_>) -> Option<(AccountId, AccountChangeType)> {
        let change = match event.data().ok()? {
            EventData::AccountOpened(body) => (body.account, AccountChangeType::Opened),
            EventData::AccountStatusChanged(body) => match Action::of_event(event.attachments()) {
                None | Some(Action::SetStatus(_)) => (body.account, AccountChangeType::Status),
                Some(Action::SetBounds(_)) => (body.account, AccountChangeType::Limits),
                Some(Action::Describe(_)) => (body.account, AccountChangeType::Metadata),
                // The same event also acknowledges operations on API keys.
                Some(_) => return None,
            },
            // A move has one event for each currency, and only the first changes the account.
            EventData::AccountMoved(body)
                if self.wallet.accounts.moved.get(&{ body.account }) != Some(&{ body.via }) =>
            {
                (body.account, AccountChangeType::Moved)
            }
            _ => return None,
        };
        event.header().copied().is_none().then_some(change)
    }

    /// Records a change that the wallet has just applied, and returns the account's owner.
    pub(crate) fn record_account_change(
        &mut self,
        event: &Event<'_>,
        account: AccountId,
        kind: AccountChangeType,
    ) -> Option<ParticipantId> {
        let owner = self.wallet.owner_of(&self.ledger, account)?;
        let (header, attachments) = (event.header(), event.attachments());
        let (status, overdraft) = self.wallet.accounts.status(account);
        let (currency, lowest, highest) = match Action::of_event(attachments) {
            Some(Action::SetBounds(bounds)) => (bounds.currency, bounds.lowest, bounds.highest),
            _ => (CurrencyId(0), NO_LOWEST, NO_HIGHEST),
        };
        let metadata = attachments.get(AttachmentKind::Metadata).filter(|_| kind.sets_metadata());
        let record = ChangeRecord {
            at: header.timestamp,
            position: attachments
                .value::<Step>()
                .map_or(header.outbound, |step| step.position(header.outbound)),
            account,
            kind,
            status,
            overdraft,
            via: self.wallet.accounts.moved.get(&account).copied().unwrap_or(AccountId(0)),
            currency,
            lowest,
            highest,
            metadata_offset: self.history.end(LogKey::AccountMetadata(owner)),
            metadata_len: u16::try_from(metadata.map_or(0, <[u8]>::len)).expect("it is a part of one event"),
        };
        if let Some(metadata) = metadata {
            self.history.push_bytes(LogKey::AccountMetadata(owner), metadata);
        }
        self.history.push(LogKey::AccountChanges(owner), &record);
        Some(owner)
    }

    /// The participants whose changes a checkpoint lacks because an earlier release wrote it. Such a
    /// checkpoint has accounts that were opened or changed, but no log of changes at all.
    pub(crate) fn owners_without_account_changes(&self) -> BTreeSet<ParticipantId> {
        let (accounts, mut owners) = (&self.wallet.accounts, BTreeSet::new());
        if !self.history.logs.keys().any(|key| matches!(key, LogKey::AccountChanges(_))) {
            let is_changed =
                |account: &AccountId| accounts.status(*account) != (AccountStatus::Open, Overdraft::Refused);
            let changed =
                accounts.in_order(None, 0).chain(self.ledger.accounts.keys().copied().filter(is_changed));
            owners.extend(changed.filter_map(|account| self.wallet.owner_of(&self.ledger, account)));
        }
        owners
    }
}

impl AccountChangeType {
    const fn sets_metadata(self) -> bool {
        matches!(self, Self::Opened | Self::Metadata)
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
    fn of(&(record, ref metadata): &(ChangeRecord, Vec<u8>), state: &ExchangeState) -> Self {
        let bound = |bound: Money, none: Money| (bound != none).then_some(bound);
        let (lowest, highest) = (bound(record.lowest, NO_LOWEST), bound(record.highest, NO_HIGHEST));
        let limits = || BalanceLimits::of(state, (record.currency, lowest, highest));
        Self {
            seq: { record.position }.0,
            time: millis(record.at),
            kind: record.kind,
            account: state.wallet.name(record.account),
            number: { record.account }.0,
            status: record.status.into(),
            overdraft: record.overdraft == Overdraft::Allowed,
            moved_to: state.wallet.accounts.name(record.via).and_then(|name| name.cluster()),
            limits: (record.kind == AccountChangeType::Limits).then(limits),
            metadata: record
                .kind
                .sets_metadata()
                .then(|| if metadata.is_empty() { BTreeMap::new() } else { answers::metadata(metadata) }),
        }
    }
}

/// The changes of one participant's accounts so far. Reading them needs no lock.
#[derive(Debug)]
pub(crate) struct ChangeLog {
    pub(crate) records: LogView<ChangeRecord>,
    metadata: LogView<u8>,
}

/// Changes in the order of the log, each with its exact time. A page never splits a position.
pub(crate) struct ChangePage {
    pub(crate) changes: Vec<(Nanos, AccountChange)>,
    /// The position after which the next page begins.
    pub(crate) last: Outbound,
    pub(crate) has_more: bool,
}

impl ChangeLog {
    pub(crate) fn of(history: &History, owner: ParticipantId) -> Self {
        Self {
            records: history.log(LogKey::AccountChanges(owner)),
            metadata: history.log(LogKey::AccountMetadata(owner)),
        }
    }

    /// About `limit` changes after a position. The caller must not hold the state lock.
    ///
    /// # Errors
    /// The node lacks some of them, or a file cannot be read.
    pub(crate) fn after(&self, app: &App, after: Outbound, limit: u64) -> io::Result<ChangePage> {
        let first = self.records.first_after(after, &ChangeRecord::position)?;
        let mut records = self.records.range(first, limit)?;
        let last = records.last().map_or(after, ChangeRecord::position);
        while let Some(next) =
            self.records.get(first + records.len() as u64)?.filter(|next| next.position() == last)
        {
            records.push(next);
        }
        let has_more = first + (records.len() as u64) < self.records.end();
        let with_metadata = |record: &ChangeRecord| match record.metadata_len {
            0 => Ok((*record, Vec::new())),
            len => {
                self.metadata.range(record.metadata_offset, len.into()).map(|metadata| (*record, metadata))
            }
        };
        let changes =
            app.show(&records.iter().map(with_metadata).collect::<io::Result<Vec<_>>>()?, AccountChange::of);
        Ok(ChangePage { changes: records.iter().map(Record::at).zip(changes).collect(), last, has_more })
    }
}

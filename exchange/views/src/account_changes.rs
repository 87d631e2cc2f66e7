//! Records every change of a ledger account other than of its money, so that a client can keep a copy of its
//! accounts. The WebSocket channel `accounts` and the webhooks read these records.
//!
//! Each participant has one log of changes. Records have a fixed size, so metadata goes to a separate byte
//! log. Retention trims neither log, and a client can therefore build its copy from position 0.

use crate::history::{History, LogKey, LogView, Record};
use crate::state::ExchangeState;
use crate::wallet::Positioned;
use exchange_messages::batch::{Action, NO_HIGHEST, NO_LOWEST, Step};
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{
    AccountId, AttachmentKind, CurrencyId, EventData, ExchangeEvent, Money, ParticipantId,
};
use std::collections::BTreeSet;
use std::io;
use wire::{Event, Nanos, Outbound};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// What has happened to an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
pub enum AccountChangeType {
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
pub struct ChangeRecord {
    /// The log time of the change.
    pub at: Nanos,
    /// The log position. All operations of a group share one, as their postings do.
    pub position: Outbound,
    /// The account that has changed.
    pub account: AccountId,
    /// What has happened to it.
    pub kind: AccountChangeType,
    /// Its status after the change.
    pub status: AccountStatus,
    /// Whether it may be overdrawn after the change.
    pub overdraft: Overdraft,
    /// The transit account of the cluster to which the account has moved, or 0.
    pub via: AccountId,
    /// The currency of `lowest` and `highest`, or 0 unless the limits have changed.
    pub currency: CurrencyId,
    /// The new minimum balance.
    pub lowest: Money,
    /// The new maximum balance.
    pub highest: Money,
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
    /// Whether a change of this type replaces the account's metadata.
    pub const fn sets_metadata(self) -> bool {
        matches!(self, Self::Opened | Self::Metadata)
    }
}

/// A change, and the metadata that it has set.
pub type DescribedChange = (ChangeRecord, Vec<u8>);

/// The changes of one participant's accounts so far. Reading them needs no lock.
#[derive(Debug)]
pub struct ChangeLog {
    /// The changes, in the order of the log.
    pub records: LogView<ChangeRecord>,
    metadata: LogView<u8>,
}

impl ChangeLog {
    /// Opens the changes of a participant's accounts.
    pub fn of(history: &History, owner: ParticipantId) -> Self {
        Self {
            records: history.log(LogKey::AccountChanges(owner)),
            metadata: history.log(LogKey::AccountMetadata(owner)),
        }
    }

    /// About `limit` changes after a position, each with the metadata that it has set, and whether more follow. The
    /// changes of one position are never split.
    ///
    /// # Errors
    /// The node lacks some of them, or a file cannot be read.
    pub fn after(&self, after: Outbound, limit: u64) -> io::Result<(Vec<DescribedChange>, bool)> {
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
        Ok((records.iter().map(with_metadata).collect::<io::Result<_>>()?, has_more))
    }
}

//! The read model of the ledger: accounts and their history, derived from the committed events.
//!
//! Current balances are held in memory. Postings and their indexes are stored on disk, because they grow with
//! every transfer.
//!
//! | file | job |
//! |---|---|
//! | `accounts` | names, owners and balances, in memory |
//! | `postings` | every balance change, in one log per participant; past balances |
//! | `value_dates`, `dated_past` | the index of postings whose value dates count; balances and history by value date |
//! | `booking`, `positions` | turn events into postings, and assign their log positions |
//! | `trades` | the postings of trades |
//! | `details` | metadata and other attachments of requests |
//! | `transfers` | the index from request id to posting |
//! | `references` | the index from reference to postings |
//! | `metadata` | the search of postings and accounts by metadata |
//! | `statement` | merges the postings with all other changes to a participant's accounts |
//! | `retention` | decides which postings outlive `[archive] postings` |
//! | `scan` | visits all balances at one position of the log |
//! | `holds` | the open holds |
//! | `sent_money` | cross-cluster transfers in flight |
//! | `upgrade` | converts postings written by release 0.1 |
//!
//! # Invariants
//! - An account's memory use does not depend on its transfers. Everything that grows with transfers is on
//!   disk, except for one record number per 256 postings of an account, one summary per 64 postings
//!   whose value dates count, and the id of each reversed transfer.
//! - Like the rest of the history, the logs are a deterministic function of the events.

mod accounts;
mod booking;
mod dated_past;
mod details;
mod holds;
mod metadata;
mod positions;
mod postings;
mod recent_ids;
mod references;
mod retention;
mod scan;
mod sent_money;
mod statement;
#[cfg(test)]
mod tests;
mod trades;
mod transfers;
mod upgrade;
mod value_dates;

pub use accounts::{Accounts, Funds};
pub use dated_past::{DatedEntry, DatedPast};
pub(crate) use details::DetailsRange;
pub use details::{Details, DetailsLog};
pub use metadata::MetadataEntry;
pub use postings::{AccountPast, Positioned, Posting, PostingKind};
pub(crate) use retention::remove_postings;
pub use retention::transit_postings_after;
pub use scan::{Change, scan};
pub use sent_money::OpenTransfer;
pub use statement::{Cursor, Entries, FurtherEntry, IDS_PER_POSITION, Statement};
pub use transfers::IdKind;
pub(crate) use transfers::TransferIndex;
pub(crate) use upgrade::ShortPosting;

use crate::history::{History, LogKey};
use crate::ledger::Ledger;
use booking::{Booking, LastRequest};
use exchange_messages::{AccountId, AccountName, ClOrdId, ExchangeEvent, Money, ParticipantId};
use holds::OpenHolds;
use metadata::MetadataIndex;
use persist::Bytes;
use positions::Positions;
use sent_money::SentMoney;
use smol_str::{SmolStr, ToSmolStr};
use std::collections::{BTreeMap, BTreeSet};
use store::Store;
use value_dates::ValueDates;
use wire::Outbound;
use wire::event::Event;

/// The ledger's state as of the last applied event.
#[derive(Clone, Debug)]
pub struct Wallet {
    /// Names, owners and balances.
    pub accounts: Accounts,
    /// The index from a request's id to its posting.
    pub transfers: TransferIndex,
    pub(crate) references: TransferIndex,
    pub(crate) metadata: MetadataIndex,
    /// The open holds.
    pub holds: OpenHolds,
    /// The cross-cluster transfers in flight.
    pub sent: SentMoney,
    /// The index of postings that count at a value date.
    pub value_dates: ValueDates,
    /// The requests that were reversed.
    pub reversed: BTreeSet<(ParticipantId, ClOrdId)>,
    /// The cross-cluster transfers that were settled under a different id by a repair, which reconciles two
    /// clusters after one was restored. Each is keyed by its sender and original id, and stored as (credit
    /// account, amount, whether the money reached the destination).
    pub(crate) repaired: BTreeMap<(ParticipantId, ClOrdId), (AccountName, Money, bool)>,
    /// The participants that may pay from the accounts of others.
    pub custodians: BTreeSet<ParticipantId>,
    /// The full names of accounts whose names do not fit in 20 bytes.
    pub(crate) long_names: BTreeMap<AccountId, Bytes>,
    /// Whether the state was upgraded from an old checkpoint without all its postings. If so, the credit and
    /// debit totals are wrong and open holds may be missing.
    pub is_partial: bool,
    positions: Positions,
    last_request: LastRequest,
    /// The value date of the last event's postings, if there is one that counts.
    value_date: Option<wire::Nanos>,
    /// The owner, log position and client reference of the last entry added to `references`. Further postings
    /// with the same three values need no entry of their own.
    last_reference: (ParticipantId, Outbound, [u8; 16]),
    /// The owners of the accounts that the last event has changed.
    changed: Vec<ParticipantId>,
}

impl Default for Wallet {
    fn default() -> Self {
        Self {
            accounts: Accounts::default(),
            transfers: TransferIndex::new(transfers::Keys::Ids),
            references: TransferIndex::new(transfers::Keys::References),
            metadata: MetadataIndex::default(),
            holds: OpenHolds::default(),
            sent: SentMoney::default(),
            value_dates: ValueDates::default(),
            reversed: BTreeSet::new(),
            repaired: BTreeMap::new(),
            custodians: BTreeSet::new(),
            long_names: BTreeMap::new(),
            is_partial: false,
            positions: Positions::default(),
            last_request: LastRequest::default(),
            value_date: None,
            last_reference: Default::default(),
            changed: Vec::new(),
        }
    }
}

impl Wallet {
    pub(crate) fn indexes(&self) -> [&TransferIndex; 2] {
        [&self.transfers, &self.references]
    }

    pub(crate) fn indexes_mut(&mut self) -> [&mut TransferIndex; 2] {
        [&mut self.transfers, &mut self.references]
    }

    /// Sets the hash seed. It must be unknown to clients, so that they cannot choose colliding names or ids.
    pub fn set_seed(&mut self, seed: u64) {
        self.accounts.set_seed(seed);
        self.indexes_mut().into_iter().for_each(|index| index.set_seed(seed));
    }

    /// Sets the name of this cluster, by which others know it.
    pub fn set_cluster(&mut self, name: &str) {
        self.sent.set_cluster(name);
    }

    pub(crate) fn use_store(&mut self, store: &Store) {
        self.indexes_mut().into_iter().for_each(|index| index.use_store(store));
    }

    /// Applies the next event. `ledger` has applied it already.
    pub(crate) fn apply(&mut self, event: &Event<'_>, ledger: &Ledger, history: &mut History) {
        self.changed.clear();
        self.value_date = None;
        if let Some(transfers) = event.compact_transfers() {
            Booking::apply_transfers(self, ledger, history, event.header(), transfers);
        } else if let (None, Ok(data)) = (event.header().copied(), event.data()) {
            self.sent.apply(event, &data);
            Booking::apply(self, ledger, history, event, &data);
        }
    }

    /// Appends a posting to a participant's log as record `number`, after filling in its balance's total
    /// credits.
    fn append(&mut self, history: &mut History, owner: ParticipantId, number: u64, posting: Posting) {
        let posting = Posting { credits: self.accounts.add_credit(&posting), ..posting };
        // A hold that a custodian places on another participant's account is written to the logs of both.
        // Track it only once, under the participant that requested it.
        if [owner, ParticipantId(0)].contains(&{ posting.requester }) {
            self.holds.open(owner, number, &posting);
        }
        self.index_reference(owner, number, &posting);
        history.push(LogKey::Postings(owner), &posting);
    }

    /// Records an account change that is not a posting.
    pub(crate) fn append_further(
        &mut self,
        history: &mut History,
        owner: ParticipantId,
        entry: &FurtherEntry,
    ) {
        history.push(LogKey::FurtherEntries(owner), entry);
        if !self.changed.contains(&owner) {
            self.changed.push(owner);
        }
    }

    /// The id of the reversal of a posting's request, if it was reversed. A posted hold may have been
    /// reversed under the hold's id or the post's.
    pub fn reversal_of(&self, posting: &Posting) -> Option<ClOrdId> {
        let ids = match posting.kind {
            PostingKind::Transfer | PostingKind::Leg | PostingKind::ForeignLeg | PostingKind::Hold => {
                [posting.id; 2]
            }
            PostingKind::Post => [posting.id, posting.hold],
            _ => return None,
        };
        let original = ids.into_iter().find(|id| self.reversed.contains(&(posting.requester, *id)))?;
        Some(ClOrdId::of_reversal(original))
    }

    /// Whether a cross-cluster transfer reached its destination, if a repair has settled it. A repair
    /// reconciles two clusters after one was restored. Returns `None` for any other transfer.
    pub fn repair_of(&self, sent: &Posting) -> Option<bool> {
        let (receiver, amount, has_arrived) = *self.repaired.get(&(sent.requester, sent.id))?;
        // Compare the account and amount too: if a restore discarded the repaired transfer, its id may since
        // have been reused for a different one.
        (sent.account_there() == Some(receiver) && { sent.amount }.0 == -amount.0).then_some(has_arrived)
    }

    /// The value date of the last event's postings and the details of their request, if that date counts.
    pub(crate) fn last_value_date(&self) -> Option<(wire::Nanos, DetailsRange)> {
        Some((self.value_date?, self.last_request.details))
    }

    /// The owners of the accounts that the last event has changed.
    pub fn changed(&self) -> &[ParticipantId] {
        &self.changed
    }

    /// Finds an account by name. A configured account's name is its number.
    pub fn find(&self, ledger: &Ledger, name: AccountName) -> Option<AccountId> {
        self.accounts.find(name).or_else(|| {
            let account = trading_account(name)?;
            ledger.owner_of(account).map(|_| account)
        })
    }

    /// An account's name. A configured account's name is its number.
    pub fn name(&self, account: AccountId) -> String {
        self.short_name(account).into()
    }

    /// An account's name, without allocating if it is short.
    pub fn short_name(&self, account: AccountId) -> SmolStr {
        if let Some(Bytes(name)) = self.long_names.get(&account) {
            return String::from_utf8_lossy(name).into();
        }
        self.accounts.name(account).map_or_else(|| account.to_smolstr(), |name| name.text().as_str().into())
    }

    /// The participant that owns an account.
    pub fn owner_of(&self, ledger: &Ledger, account: AccountId) -> Option<ParticipantId> {
        self.accounts.owner_of(account).or_else(|| ledger.owner_of(account))
    }
}

/// Parses an all-digit name as the id of a configured account.
pub(crate) fn trading_account(name: AccountName) -> Option<AccountId> {
    let digits = name.text();
    let is_number = digits.as_bytes().iter().all(u8::is_ascii_digit);
    is_number.then(|| digits.as_str().parse().ok().map(AccountId)).flatten()
}

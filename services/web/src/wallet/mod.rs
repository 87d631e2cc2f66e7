//! The accounts of the ledger and their past, according to the events.
//!
//! | file | job |
//! |---|---|
//! | `accounts` | names, owners and balances, in memory |
//! | `postings` | every change of a balance, in one log for each participant; balances at a past moment |
//! | `transfers` | where the request with an id stands in these logs |
//! | `sent_money` | money that is on its way to other clusters |
//!
//! # Invariants
//! - An account takes the same memory whatever was transferred. All that grows with transfers is on disk, but for one
//!   number for each 256 postings of an account.
//! - The logs are a function of the events, as the rest of the history.

mod accounts;
mod postings;
mod sent_money;
#[cfg(test)]
mod tests;
mod transfers;

pub(crate) use postings::{AccountPast, Posting, PostingKind, postings_after};
pub(crate) use sent_money::OpenTransfer;
pub(crate) use transfers::IdKind;

use crate::history::{History, LogKey};
use crate::ledger::Ledger;
pub(crate) use accounts::Accounts;
use sent_money::SentMoney;
use std::path::PathBuf;
pub(crate) use transfers::TransferIndex;
use wire::event::{
    Event, EventData, HoldResolved, LegPosted, MoneyMoved, MoneySent, MoneyTransferred, RejectReason,
    TransferRejected,
};
use wire::terms::{HoldAction, Transfer, TransferMode};
use wire::{AccountId, AccountName, ClOrdId, Money, ParticipantId};

/// The ledger up to one event.
#[derive(Clone, Debug, Default)]
pub(crate) struct Wallet {
    pub(crate) accounts: Accounts,
    pub(crate) transfers: TransferIndex,
    pub(crate) sent: SentMoney,
    /// The owners of the accounts that the last event has changed.
    changed: Vec<ParticipantId>,
}

impl Wallet {
    /// Sets a number that no client knows, so that none can choose names or ids that are slow to find.
    pub(crate) fn set_seed(&mut self, seed: u64) {
        self.accounts.set_seed(seed);
        self.transfers.set_seed(seed);
    }

    /// Sets the name of this cluster, by which others know it.
    pub(crate) fn set_cluster(&mut self, name: &str) {
        self.sent.set_cluster(name);
    }

    /// Keeps in this directory what does not fit in memory. It must exist.
    pub(crate) fn use_directory(&mut self, directory: PathBuf) {
        self.transfers.use_directory(directory);
    }

    /// Applies the next event. `ledger` has applied it already.
    pub(crate) fn apply(&mut self, event: &Event<'_>, ledger: &Ledger, history: &mut History) {
        self.changed.clear();
        let header = event.header();
        let Ok(data) = event.data() else { return };
        let blank = Posting::blank(header.timestamp, header.outbound);
        let mut log = PostingLog { wallet: self, ledger, history };
        match data {
            _ if header.copied().is_some() => {}
            EventData::AccountOpened(body) => self.accounts.open(body),
            EventData::AccountStatusChanged(body) => self.accounts.change_status(body),
            EventData::AccountMoved(body) => self.accounts.move_away(body),
            EventData::MoneyMoved(body) => log.money_moved(blank, body),
            EventData::MoneyTransferred(body) => log.money_transferred(blank, body),
            EventData::MoneySent(body) => log.money_sent(blank, body),
            EventData::HoldResolved(body) => log.hold_resolved(blank, body),
            EventData::LegPosted(body) => log.leg_posted(blank, body, ledger.participant_of(header.session)),
            EventData::TransferRejected(body) => {
                log.transfer_rejected(blank, body, ledger.participant_of(header.session));
            }
            _ => {}
        }
    }

    /// The owners of the accounts that the last event has changed.
    pub(crate) fn changed(&self) -> &[ParticipantId] {
        &self.changed
    }

    /// The account with this name, which is a number for an account of the configuration.
    pub(crate) fn find(&self, ledger: &Ledger, name: AccountName) -> Option<AccountId> {
        self.accounts.find(name).or_else(|| {
            let account = trading_account(name)?;
            ledger.owner_of(account).map(|_| account)
        })
    }

    /// The name of an account. An account of the configuration is named by its number.
    pub(crate) fn name(&self, account: AccountId) -> String {
        self.accounts.name(account).map_or_else(|| account.to_string(), |name| name.to_string())
    }

    /// The participant that owns an account.
    pub(crate) fn owner_of(&self, ledger: &Ledger, account: AccountId) -> Option<ParticipantId> {
        self.accounts.owner_of(account).or_else(|| ledger.owner_of(account))
    }
}

/// The account of the configuration that this name means: it consists of digits only.
pub(crate) fn trading_account(name: AccountName) -> Option<AccountId> {
    let digits = name.text();
    let is_number = digits.as_bytes().iter().all(u8::is_ascii_digit);
    is_number.then(|| digits.as_str().parse().ok().map(AccountId)).flatten()
}

/// Writes the postings of an event into the logs of the accounts' owners.
struct PostingLog<'a> {
    wallet: &'a mut Wallet,
    ledger: &'a Ledger,
    history: &'a mut History,
}

impl PostingLog<'_> {
    /// Writes a posting, and returns its number in the log of this participant.
    fn push(&mut self, owner: ParticipantId, posting: Posting) -> u64 {
        let key = LogKey::Postings(owner);
        let number = self.history.end(key);
        let (previous, nth) = self.wallet.accounts.post(&posting, number);
        self.history.push(key, &Posting { previous, nth, ..posting });
        if !self.wallet.changed.contains(&owner) {
            self.wallet.changed.push(owner);
        }
        number
    }

    /// Writes a posting into the log of the account's owner.
    fn push_to_owner(&mut self, posting: Posting) -> Option<(ParticipantId, u64)> {
        let owner = self.wallet.owner_of(self.ledger, posting.account)?;
        Some((owner, self.push(owner, posting)))
    }

    fn remember(&mut self, place: Option<(ParticipantId, u64)>, kind: IdKind, id: ClOrdId) {
        if let Some((owner, number)) = place {
            self.wallet.transfers.insert(owner, kind, id, number);
        }
    }

    fn money_moved(&mut self, blank: Posting, body: &MoneyMoved) {
        // The movements of trading accounts have a log of their own.
        if self.wallet.accounts.owner_of(body.account).is_none() {
            return;
        }
        let (kind, sign) = match body.direction {
            Transfer::Deposit => (PostingKind::Deposit, 1),
            Transfer::Withdrawal => (PostingKind::Withdrawal, -1),
        };
        self.push_to_owner(Posting {
            account: body.account,
            currency: body.currency,
            kind,
            amount: Money(sign * { body.amount }.0),
            available: body.available,
            withheld: body.withheld,
            ..blank
        });
    }

    fn money_transferred(&mut self, blank: Posting, body: &MoneyTransferred) {
        let is_hold = body.mode == TransferMode::Hold;
        let (debit, credit, amount) = (body.debit, body.credit, body.amount);
        let posting = Posting {
            account: debit,
            other: credit,
            currency: body.currency,
            kind: if is_hold { PostingKind::Hold } else { PostingKind::Transfer },
            id: body.id,
            code: body.code,
            reference: body.reference,
            expires: body.expires,
            amount: Money(-amount.0),
            available: body.debit_available,
            withheld: body.debit_withheld,
            ..blank
        };
        let place = self.push_to_owner(posting);
        self.remember(place, IdKind::Request, body.id);
        if !is_hold {
            self.credit(posting, amount, body.credit_available);
        }
    }

    fn money_sent(&mut self, blank: Posting, body: &MoneySent) {
        let posting = Posting {
            account: body.debit,
            other: body.via,
            currency: body.currency,
            kind: PostingKind::Sent,
            id: body.id,
            hold: postings::as_id(body.credit),
            code: body.code,
            reference: body.reference,
            amount: Money(-{ body.amount }.0),
            available: body.debit_available,
            withheld: body.debit_withheld,
            ..blank
        };
        let place = self.push_to_owner(posting);
        self.remember(place, IdKind::Request, body.id);
        self.wallet.sent.add(blank.at, blank.event, body);
    }

    /// Writes the other side of a posting.
    fn credit(&mut self, debit: Posting, amount: Money, available: Money) -> Option<(ParticipantId, u64)> {
        let (account, other) = (debit.other, debit.account);
        let withheld = self.wallet.accounts.withheld(account, debit.currency);
        self.push_to_owner(Posting { account, other, amount, available, withheld, ..debit })
    }

    fn hold_resolved(&mut self, blank: Posting, body: &HoldResolved) {
        let (posted, released) = (body.posted, body.released);
        let (kind, amount) = match body.action {
            HoldAction::Post => (PostingKind::Post, Money(-posted.0)),
            HoldAction::Void => (PostingKind::Void, released),
            HoldAction::Expire => (PostingKind::Expire, released),
        };
        let posting = Posting {
            account: body.debit,
            other: body.credit,
            currency: body.currency,
            kind,
            id: body.id,
            hold: body.hold,
            reason: body.refusal().map_or(0, |reason| reason as u8),
            amount,
            available: body.debit_available,
            withheld: body.debit_withheld,
            ..blank
        };
        let place = self.push_to_owner(posting);
        self.remember(place, IdKind::Resolution, body.hold);
        if let Some(sent) = place.and_then(|(owner, _)| self.wallet.sent.remove(owner, body.hold)) {
            if kind == PostingKind::Post {
                // So the account has the same id here as the one for this cluster has there.
                let posting = Posting { id: sent.credit_id, ..posting };
                let place = self.credit(posting, posted, body.credit_available);
                self.remember(place, IdKind::Request, sent.credit_id);
            }
            return;
        }
        if !{ body.id }.is_empty() {
            self.remember(place, IdKind::Request, body.id);
        }
        if kind == PostingKind::Post {
            self.credit(posting, posted, body.credit_available);
        }
    }

    fn leg_posted(&mut self, blank: Posting, body: &LegPosted, requester: Option<ParticipantId>) {
        let posting = Posting {
            account: body.account,
            currency: body.currency,
            kind: PostingKind::Leg,
            leg: body.nth,
            legs: body.total,
            id: body.id,
            amount: body.amount,
            available: body.available,
            withheld: body.withheld,
            ..blank
        };
        let owner = self.wallet.owner_of(self.ledger, body.account);
        let place = self.push_to_owner(posting);
        // The log of the participant that has sent the request has all of its legs, one behind the other.
        let place = match requester {
            Some(requester) if owner != Some(requester) => {
                let (available, withheld) = (Money(0), Money(0));
                let posting = Posting { kind: PostingKind::ForeignLeg, available, withheld, ..posting };
                Some((requester, self.push(requester, posting)))
            }
            _ => place,
        };
        if body.nth == 1 {
            self.remember(place, IdKind::Request, body.id);
        }
    }

    /// A refusal by the rules is final, so its id is known from then on.
    fn transfer_rejected(
        &mut self,
        blank: Posting,
        body: &TransferRejected,
        requester: Option<ParticipantId>,
    ) {
        let uses_id = !matches!(
            body.reason,
            RejectReason::BookFull
                | RejectReason::DropCopyOnly
                | RejectReason::DuplicateClOrdId
                | RejectReason::IdReused
                | RejectReason::IdUnchecked
                | RejectReason::NotLoggedOn
                | RejectReason::NotVerified
                | RejectReason::ParticipantStopped
                | RejectReason::Quarantined
                | RejectReason::UnknownParticipant
        );
        if let Some(requester) = requester.filter(|_| uses_id && { body.first }.0 == 0) {
            let (id, reason) = (body.id, body.reason as u8);
            let number = self.push(requester, Posting { kind: PostingKind::Refused, id, reason, ..blank });
            self.remember(Some((requester, number)), IdKind::Request, id);
        }
    }
}

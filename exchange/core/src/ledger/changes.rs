//! Every change that an operation makes to the state. Within a chain each is recorded, so that a refusal can take all of them back.

use super::answers::Request;
use super::moved_accounts::Received;
use super::settings::Bounds;
use super::{AccountTerms, FIRST_ACCOUNT, Hold, HoldKind};
use crate::accounts::Cash;
use crate::exchange::{CommandContext, Exchange};
use crate::expiry::Timer;
use crate::sink::Savepoint;
use wire::batch::Label;
use wire::command::AccountStatus;
use wire::{
    AccountId, AccountName, AttachmentBuffer, ClOrdId, CurrencyId, Money, Nanos, ParticipantId, Seq,
    SessionId,
};

/// What takes a change back.
#[derive(Clone, Copy, Debug)]
enum Undo {
    Cash(AccountId, CurrencyId, Cash),
    /// The account's newest balance was added.
    Balance(AccountId),
    Opened(AccountName),
    HoldAdded(ParticipantId, ClOrdId, HoldKind),
    HoldRemoved(Hold, Nanos),
    /// The terms, and whether the owner had set the status.
    Status(AccountId, AccountTerms, bool),
    Bounds((AccountId, CurrencyId), Option<Bounds>),
}

/// Memory that requests share. It is not part of the state.
#[derive(Clone, Debug, Default)]
pub(super) struct Scratch {
    /// A chain of several operations is being executed.
    pub(super) is_in_chain: bool,
    undo: Vec<Undo>,
    /// Money of moved accounts, which is sent once the chain has succeeded.
    pub(super) received: Vec<Received>,
    /// What each operation of the chain has moved.
    pub(super) amounts: Vec<Money>,
    /// The attachments of an event, and those of a `TransferLegs` as an operation.
    pub(super) attached: AttachmentBuffer,
    pub(super) legs: AttachmentBuffer,
}

impl Scratch {
    #[inline]
    fn record(&mut self, undo: Undo) {
        if self.is_in_chain {
            self.undo.push(undo);
        }
    }
}

impl Exchange {
    pub(super) fn begin_chain(&mut self, context: &CommandContext<'_>) -> Savepoint {
        self.ledger.scratch.is_in_chain = true;
        context.events.savepoint()
    }

    pub(super) fn commit_chain(&mut self, context: &mut CommandContext<'_>) {
        let scratch = &mut self.ledger.scratch;
        scratch.is_in_chain = false;
        scratch.undo.clear();
        for received in std::mem::take(&mut scratch.received) {
            self.forward(received, None, context);
        }
    }

    /// Takes back the changes and the events since [`Exchange::begin_chain`].
    pub(super) fn undo_chain(&mut self, savepoint: Savepoint, context: &mut CommandContext<'_>) {
        self.ledger.scratch.is_in_chain = false;
        self.ledger.scratch.received.clear();
        context.events.roll_back(savepoint, |session| self.sessions.take_back_report(session));
        while let Some(undo) = self.ledger.scratch.undo.pop() {
            match undo {
                Undo::Cash(account, currency, cash) => *self.accounts.cash_mut(account, currency) = cash,
                Undo::Balance(account) => self.accounts.opened.remove_newest_balance(account),
                Undo::Opened(name) => self.remove_newest_account(&name),
                Undo::HoldAdded(participant, id, kind) => {
                    let at = self.ledger.find_hold(participant, &id, kind, Nanos(0));
                    self.remove_hold(at.expect("later changes are taken back already"));
                }
                Undo::HoldRemoved(hold, expires) => self.add_hold(hold, expires),
                Undo::Status(account, terms, is_owners) => {
                    self.change_status(account, terms.status, is_owners);
                }
                Undo::Bounds(key, bounds) => self.change_bounds(key, bounds),
            }
        }
    }

    /// Adds to the available and to the withheld money, and returns the new balance.
    #[inline]
    pub(super) fn change_cash(
        &mut self,
        account: AccountId,
        currency: CurrencyId,
        available: i128,
        withheld: i128,
    ) -> Cash {
        if self.ledger.scratch.is_in_chain {
            if account >= FIRST_ACCOUNT && self.accounts.opened.cash(account, currency).is_none() {
                self.ledger.scratch.record(Undo::Balance(account));
            }
            self.ledger.scratch.record(Undo::Cash(account, currency, self.accounts.cash(account, currency)));
        }
        let cash = self.accounts.cash_mut(account, currency);
        cash.available.0 += available;
        cash.withheld.0 += withheld;
        *cash
    }

    pub(super) fn add_account(&mut self, name: AccountName, participant: ParticipantId) -> AccountId {
        self.ledger.scratch.record(Undo::Opened(name));
        self.open_named(name, participant)
    }

    /// The hold that a request asks for.
    pub(super) fn new_hold(
        &self,
        request: &Request<'_>,
        kind: HoldKind,
        (debit, credit): (AccountId, AccountId),
        (currency, amount): (CurrencyId, Money),
        first: Seq,
    ) -> Hold {
        Hold {
            amount,
            first,
            number: request.number - 1,
            fields: request.fingerprint,
            // The session of a repair is not the participant's.
            session: if request.rebook.is_some() { SessionId(0) } else { request.sender.session },
            participant: request.participant,
            id: request.id(),
            debit,
            credit,
            currency,
            timer: Timer::NONE,
            kind,
            label: Label::default(),
            is_bounded: self.ledger.settings.bounds.contains_key(&(credit, currency)),
        }
    }

    /// Adds an open hold, whose money is withheld already.
    pub(crate) fn add_hold(&mut self, hold: Hold, expires: Nanos) {
        self.ledger.scratch.record(Undo::HoldAdded(hold.participant, hold.id, hold.kind));
        *self.incoming_holds(hold.credit) += 1;
        self.ledger.settings.count_incoming(&hold, hold.amount.0);
        self.ledger.open_hold(Hold { timer: Timer::NONE, ..hold }, expires);
    }

    /// Removes an open hold, and leaves its money to the caller.
    pub(crate) fn remove_hold(&mut self, at: u32) -> Hold {
        let expires = self.ledger.holds.expires(self.ledger.holds.get(at));
        let hold = self.ledger.remove_hold(at);
        self.ledger.scratch.record(Undo::HoldRemoved(hold, expires));
        *self.incoming_holds(hold.credit) -= 1;
        self.ledger.settings.count_incoming(&hold, -hold.amount.0);
        hold
    }

    /// Sets the status of an account of the ledger. `is_owners`: its owner may change it again.
    pub(super) fn change_status(&mut self, account: AccountId, status: AccountStatus, is_owners: bool) {
        let terms = self.accounts.terms(account).expect("the caller has found the account");
        let set = &mut self.ledger.settings.restricted_by_owner;
        let was_owners = if is_owners { !set.insert(account) } else { set.remove(&account) };
        self.ledger.scratch.record(Undo::Status(account, terms, was_owners));
        self.accounts.opened.set_terms(account, AccountTerms { status, ..terms });
    }

    pub(super) fn change_bounds(&mut self, key: (AccountId, CurrencyId), bounds: Option<Bounds>) {
        let all = &mut self.ledger.settings.bounds;
        let before = match bounds {
            Some(bounds) => all.insert(key, bounds),
            None => all.remove(&key),
        };
        self.ledger.scratch.record(Undo::Bounds(key, before));
    }
}

//! The state mutations of ledger operations, and the undo log that makes linked chains atomic.
//!
//! Each operation in a chain must see the effects of the earlier ones, so changes are applied in place and
//! logged. If an operation fails, the log is undone in reverse and the chain's events are discarded. A single
//! operation validates before it mutates, and so skips the log.

use super::moved_accounts::Received;
use super::responses::Request;
use super::settings::Bounds;
use super::{AccountTerms, FIRST_ACCOUNT, Hold, HoldKind};
use crate::accounts::Cash;
use crate::{Context, Ledger, Parties};
use app::Savepoint;
use collections::Timer;
use exchange_messages::batch::Label;
use exchange_messages::terms::AccountStatus;
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use wire::{AttachmentBuffer, Nanos, Seq, SessionId};

/// An entry of the undo log, with the data needed to reverse one change.
#[derive(Clone, Copy, Debug)]
enum Undo {
    Cash(AccountId, CurrencyId, Cash),
    /// The account gained a balance in a new currency.
    Balance(AccountId),
    Opened(AccountName),
    HoldAdded(ParticipantId, ClOrdId, HoldKind),
    HoldRemoved(Hold, Nanos),
    /// The account's previous terms, and whether its owner had set that status.
    Status(AccountId, AccountTerms, bool),
    Bounds((AccountId, CurrencyId), Option<Bounds>),
}

/// Buffers reused across ledger requests. Not part of the replicated state.
#[derive(Clone, Debug, Default)]
pub(super) struct Scratch {
    /// Whether a chain of several linked operations is executing, so that changes must be logged.
    pub(super) is_in_chain: bool,
    undo: Vec<Undo>,
    /// The current linked chain's credits to accounts that have moved to another cluster. The money is
    /// forwarded there only after the whole chain has succeeded.
    pub(super) received: Vec<Received>,
    /// The amount that each operation of the current chain has moved.
    pub(super) amounts: Vec<Money>,
    /// A buffer for assembling an event's attachments. The next field, `legs`, buffers the attachments of a
    /// `TransferLegs` command after its conversion to a ledger operation.
    pub(super) attached: AttachmentBuffer,
    pub(super) legs: AttachmentBuffer,
    /// The accounts whose status their owners have set in the current batch.
    pub(super) changed_statuses: Vec<AccountId>,
}

impl Scratch {
    #[inline]
    fn record(&mut self, undo: Undo) {
        if self.is_in_chain {
            self.undo.push(undo);
        }
    }
}

/// The money that a hold moves if it is posted in full.
#[derive(Clone, Copy, Debug)]
pub(super) struct Movement {
    pub(super) debit: AccountId,
    pub(super) credit: AccountId,
    pub(super) currency: CurrencyId,
    pub(super) amount: Money,
}

impl Ledger {
    pub(super) fn begin_chain(&mut self, context: &Context<'_, impl Parties>) -> Savepoint {
        self.scratch.is_in_chain = true;
        context.events.savepoint()
    }

    pub(super) fn commit_chain(&mut self, context: &mut Context<'_, impl Parties>) {
        let scratch = &mut self.scratch;
        scratch.is_in_chain = false;
        scratch.undo.clear();
        for received in std::mem::take(&mut scratch.received) {
            self.forward(received, None, context);
        }
    }

    /// Rolls back all changes and events since [`Ledger::begin_chain`].
    pub(super) fn undo_chain(&mut self, savepoint: Savepoint, context: &mut Context<'_, impl Parties>) {
        self.scratch.is_in_chain = false;
        self.scratch.received.clear();
        context.events.roll_back(savepoint, |session| context.parties.roll_back_report(session));
        while let Some(undo) = self.scratch.undo.pop() {
            match undo {
                Undo::Cash(account, currency, cash) => *self.accounts.cash_mut(account, currency) = cash,
                Undo::Balance(account) => self.accounts.opened.remove_newest_balance(account),
                Undo::Opened(name) => self.remove_newest_account(&name),
                Undo::HoldAdded(participant, id, kind) => {
                    let at = self.find_hold(participant, &id, kind, Nanos(0));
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

    /// Adds signed deltas to an account's available and reserved amounts, and returns the new balance.
    #[inline]
    pub(super) fn change_cash(
        &mut self,
        account: AccountId,
        currency: CurrencyId,
        available: i128,
        withheld: i128,
    ) -> Cash {
        if self.scratch.is_in_chain {
            if account >= FIRST_ACCOUNT && self.accounts.opened.cash(account, currency).is_none() {
                self.scratch.record(Undo::Balance(account));
            }
            self.scratch.record(Undo::Cash(account, currency, self.accounts.cash(account, currency)));
        }
        let cash = self.accounts.cash_mut(account, currency);
        cash.available.0 += available;
        cash.withheld.0 += withheld;
        *cash
    }

    pub(super) fn add_account(&mut self, name: AccountName, participant: ParticipantId) -> AccountId {
        self.scratch.record(Undo::Opened(name));
        self.open_named(name, participant)
    }

    /// Builds the hold record for a request, without storing it.
    #[inline]
    pub(super) fn new_hold(
        &self,
        request: &Request<'_>,
        kind: HoldKind,
        Movement { debit, credit, currency, amount }: Movement,
        first: Seq,
    ) -> Hold {
        Hold {
            amount,
            first,
            number: request.number - 1,
            fields: request.fingerprint,
            // A request that repairs a cross-cluster transfer (`rebook`) comes from the coordinator service,
            // whose session does not belong to the hold's participant. Record no session in that case.
            session: if request.rebook.is_some() { SessionId(0) } else { request.sender.session },
            participant: request.participant,
            id: request.id(),
            debit,
            credit,
            currency,
            timer: Timer::NONE,
            kind,
            label: Label::default(),
            is_bounded: self.settings.bounds.contains_key(&(credit, currency)),
        }
    }

    /// Stores an open hold. The caller must already have reserved its money.
    #[inline]
    pub(crate) fn add_hold(&mut self, hold: Hold, expires: Nanos) {
        self.scratch.record(Undo::HoldAdded(hold.participant, hold.id, hold.kind));
        *self.incoming_holds(hold.credit) += 1;
        self.settings.count_incoming(&hold, hold.amount.0);
        self.open_hold(Hold { timer: Timer::NONE, ..hold }, expires);
    }

    /// Removes an open hold. The caller must post or release its money.
    #[inline]
    pub(crate) fn remove_hold(&mut self, at: u32) -> Hold {
        let expires = self.holds.expires(self.holds.get(at));
        let hold = self.take_hold(at);
        self.scratch.record(Undo::HoldRemoved(hold, expires));
        *self.incoming_holds(hold.credit) -= 1;
        self.settings.count_incoming(&hold, -hold.amount.0);
        hold
    }

    /// Sets the status of a ledger account. `is_owners` marks a restriction that the owner imposed and may
    /// therefore lift.
    pub(super) fn change_status(&mut self, account: AccountId, status: AccountStatus, is_owners: bool) {
        let terms = self.accounts.terms(account).expect("the caller has found the account");
        let set = &mut self.settings.restricted_by_owner;
        let was_owners = if is_owners { !set.insert(account) } else { set.remove(&account) };
        self.scratch.record(Undo::Status(account, terms, was_owners));
        self.accounts.opened.set_terms(account, AccountTerms { status, ..terms });
    }

    pub(super) fn change_bounds(&mut self, key: (AccountId, CurrencyId), bounds: Option<Bounds>) {
        let all = &mut self.settings.bounds;
        let before = match bounds {
            Some(bounds) => all.insert(key, bounds),
            None => all.remove(&key),
        };
        self.scratch.record(Undo::Bounds(key, before));
    }
}

//! Accounts that have moved to another cluster (docs/reference/ledger.md, section 7).
//!
//! A moved account can no longer pay here. Whatever it receives is forwarded as a cross-cluster transfer, and
//! stays reserved until a coordinator has credited it in the other cluster. Since rules version 6, that
//! transfer's id derives from the originating request, so repeating the request after a loss of history does
//! not forward the money twice.

use super::responses::Request;
use super::{AccountTerms, FIRST_ACCOUNT, Hold, HoldKind};
use crate::accounts::Cash;
use crate::{Context, Ledger, Parties};
use collections::Timer;
use exchange_messages::batch::{ForwardStep, Label, Operation, Origin, REQUEST_ATTACHMENTS};
use exchange_messages::command::MoveAccount;
use exchange_messages::event::{AccountMoved, MoneySent, RejectReason};
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{
    AccountId, AccountName, AttachmentKind, ClOrdId, CurrencyId, ExchangeRules, Money, ParticipantId,
};
use wire::{AttachmentBuffer, Nanos, Seq, SessionId};

/// Money that an account has received, with the request that caused it. If the account has moved to another
/// cluster, the money must be forwarded there.
#[derive(Clone, Copy, Debug)]
pub(super) struct Received {
    pub(super) account: AccountId,
    pub(super) currency: CurrencyId,
    pub(super) origin: Origin,
    pub(super) label: Label,
}

impl Ledger {
    /// Moves an account to another cluster and forwards its available balances there. Repeating the command
    /// for a moved account forwards any money that is still here, such as a transfer that the other cluster
    /// rejected.
    pub fn move_account(
        &mut self,
        command: &MoveAccount,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), RejectReason> {
        let MoveAccount { account, via, act } = *command;
        let account = self.named_account(account, context.attachments);
        let (participant, via) = self.check_move(account, &via, &context.parties)?;
        let (status, overdraft) = (AccountStatus::ReceiveOnly, Overdraft::Refused);
        self.change_account_terms(account, AccountTerms { participant, status, overdraft });
        self.moved.insert(account, via);
        self.settings.restricted_by_owner.remove(&account);
        let mut currencies: Vec<CurrencyId> =
            self.accounts.opened.balances(account).map(|(currency, _)| currency).collect();
        currencies.sort_unstable();
        for currency in &currencies {
            let Cash { available, .. } = self.accounts.cash(account, *currency);
            // Derive the forwarded transfer's id from the number of times this balance has been moved. If a
            // restore from backup loses a move, it loses the increment too, so repeating the move yields the
            // same id and the money is not credited twice.
            let moves = self.settings.moves.get(&(account, *currency)).map_or(1, |moves| moves + 1);
            let id = ClOrdId::new(moves.to_string().as_bytes()).expect("ten digits at the most");
            let origin = Origin {
                participant: ParticipantId(0),
                request: id,
                step: ForwardStep::Move,
                amount: available,
            };
            let received = Received { account, currency: *currency, origin, label: Label::default() };
            if self.forward(received, None, context) && self.rules.derives_forwarded_ids() {
                self.settings.moves.insert((account, *currency), moves);
            }
        }
        if currencies.is_empty() {
            currencies.push(CurrencyId(0));
        }
        for currency in currencies {
            let Cash { available, withheld } = self.accounts.cash(account, currency);
            let reserved = [0; 2];
            context.events.announce(&AccountMoved {
                account,
                via,
                currency,
                reserved,
                available,
                withheld,
                act,
            });
        }
        Ok(())
    }

    /// Checks that the account can move. Returns its owner and the transit account of the destination
    /// cluster.
    fn check_move(
        &self,
        account: AccountId,
        via: &AccountName,
        parties: &impl Parties,
    ) -> Result<(ParticipantId, AccountId), RejectReason> {
        let terms = self.accounts.terms(account).ok_or(RejectReason::UnknownAccount)?;
        if account < FIRST_ACCOUNT || terms.overdraft == Overdraft::Allowed {
            return Err(RejectReason::NotPermitted);
        }
        if terms.status == AccountStatus::Closed {
            return Err(RejectReason::AccountStatus);
        }
        if self.accounts.opened.balances(account).any(|(_, cash)| cash.available < Money(0)) {
            return Err(RejectReason::InsufficientFunds);
        }
        // An account with open orders or shares cannot move, because the proceeds of fills would not be
        // forwarded.
        if self.has_orders_or_shares(account, parties) {
            return Err(RejectReason::AccountInUse);
        }
        let via = self.find_account(via).filter(|via| self.takes_for_cluster(*via));
        Ok((terms.participant, via.ok_or(RejectReason::AccountNotPermitted)?))
    }

    /// Whether this account can currently serve as a transit account for cross-cluster transfers.
    pub(super) fn takes_for_cluster(&self, via: AccountId) -> bool {
        self.accounts.terms(via).is_some_and(|terms| {
            terms.overdraft == Overdraft::Allowed
                && matches!(terms.status, AccountStatus::Open | AccountStatus::ReceiveOnly)
        })
    }

    /// Forwards the credit from a transfer, or from one of its legs, if the credited account has moved.
    #[inline]
    pub(super) fn forward_transfer(
        &mut self,
        request: &Request<'_>,
        account: AccountId,
        currency: CurrencyId,
        amount: Money,
        label: Label,
        context: &mut Context<'_, impl Parties>,
    ) {
        if self.moved.is_empty() {
            return;
        }
        let origin = Origin {
            participant: request.participant,
            request: request.id(),
            step: ForwardStep::Transfer,
            amount,
        };
        let received = Received { account, currency, origin, label };
        // The forwarding event normally carries a copy of the request, so that a repair can rebook it if this
        // cluster loses it. A credit that came from another cluster needs no copy, because that cluster can
        // resend it.
        let is_credit =
            request.rebook.is_none() && request.operation.attachments.get(AttachmentKind::Partner).is_some();
        self.forward(received, (!is_credit).then_some(&request.operation), context);
    }

    /// If the credited account has moved to another cluster, sends the money on to that cluster, and returns
    /// whether it did. Inside a chain of linked requests, forwarding is deferred until the chain succeeds.
    /// Money that cannot be forwarded stays in the account until an operator repeats the move. `original`, if
    /// given, is the client's request: it is attached to the event, so that a repair can rebook it after a
    /// restore.
    pub(super) fn forward(
        &mut self,
        received: Received,
        original: Option<&Operation<'_>>,
        context: &mut Context<'_, impl Parties>,
    ) -> bool {
        let Received { account, currency, origin, label } = received;
        let Some(&via) = self.moved.get(&account).filter(|_| { origin.amount } > Money(0)) else {
            return false;
        };
        if self.scratch.is_in_chain {
            self.scratch.received.push(received);
            return false;
        }
        let owner = self.accounts.opened.terms(account).zip(self.accounts.opened.name(account));
        let (AccountTerms { participant, .. }, credit) = owner.expect("only accounts of the ledger move");
        let has_capacity =
            self.holds.shares().has_capacity(participant) && !self.accounts.opened.lacks_place(via, currency);
        if !has_capacity || !self.takes_for_cluster(via) {
            return false;
        }
        let unsent = if self.rules.derives_forwarded_ids() {
            self.derived_forward_id(participant, credit, &received)
        } else {
            self.unused_forward_id(participant, context.seq).map(|id| (id, origin.amount))
        };
        let Some((id, amount)) = unsent else { return false };
        // Allocate the transit account's balance slot now, so that posting the transfer cannot run out of
        // capacity.
        self.change_cash(via, currency, 0, 0);
        let Cash { available: debit_available, withheld: debit_withheld } =
            self.change_cash(account, currency, -amount.0, amount.0);
        let hold = Hold {
            amount,
            first: context.seq,
            number: 0,
            fields: 0,
            session: SessionId(0),
            participant,
            id,
            debit: account,
            credit: via,
            currency,
            timer: Timer::NONE,
            kind: HoldKind::Sent,
            label: Label::default(),
            is_bounded: false,
        }
        .labelled(label, self.rules);
        self.add_hold(hold, Nanos(0));
        let Label { code, reference } = hold.label;
        let body = MoneySent {
            id,
            debit: account,
            via,
            participant,
            credit,
            currency,
            code,
            amount,
            debit_available,
            debit_withheld,
            reference,
        };
        self.report_detailed(context, SessionId(0), &body, |attached| {
            attached.add(&origin);
            if let Some(operation) = original {
                add_original(attached, operation);
            }
        });
        true
    }

    /// Derives the id and amount of the transfer that forwards a moved account's money to its new cluster. A
    /// client may be repeating a request that a restore lost after the money had been forwarded. Any amount
    /// that a repair has rebooked for that request has already arrived, so it is deducted. Returns `None` if
    /// nothing is left to forward.
    fn derived_forward_id(
        &self,
        owner: ParticipantId,
        name: AccountName,
        received: &Received,
    ) -> Option<(ClOrdId, Money)> {
        let Received { origin, currency, .. } = *received;
        let mut amount = origin.amount;
        // Try successive derived ids until one is unused. The loop terminates, because it skips an id only if
        // that id is stored in one of the ledger's finite tables.
        for id in (0..=u32::MAX).map(|attempt| origin.forwarded_id(name, currency, attempt)) {
            match self.settings.rebooked.get(&(owner, id)) {
                // A repair has rebooked a transfer under this id. Deduct nothing if we are forwarding for a
                // `MoveAccount` command: its amount is the current balance, from which the repair has already
                // debited that transfer.
                Some(_) if origin.step == ForwardStep::Move => {}
                Some(gone) if *gone >= amount => return None,
                Some(gone) => amount.0 -= gone.0,
                None if self.find_id(owner, &id).is_some() => {}
                None => return Some((id, amount)),
            }
        }
        None
    }

    /// Chooses a forwarded transfer's id under rules version 5: the command's sequence number plus a counter,
    /// because one command can credit several accounts of a participant.
    fn unused_forward_id(&self, participant: ParticipantId, credited_by: Seq) -> Option<ClOrdId> {
        let mut ids = (0..=u8::MAX).map_while(|nth| ClOrdId::of_forwarded(credited_by, nth));
        ids.find(|id| self.find_id(participant, id).is_none())
    }
}

/// Attaches the client's original request to a cross-cluster transfer's event. If a restore from backup loses
/// the request, the coordinator can book it again from this copy.
pub(super) fn add_original(attached: &mut AttachmentBuffer, operation: &Operation<'_>) {
    let mut own = AttachmentBuffer::default();
    for kind in REQUEST_ATTACHMENTS.into_iter().chain([AttachmentKind::Reference]) {
        own.add_bytes(kind, operation.attachments.get(kind).unwrap_or_default());
    }
    attached.add_with(AttachmentKind::Original, |to| Operation::new(operation.action, own.get()).write(to));
}

//! Accounts that have moved to another cluster (docs/internals/ledger.md, section 7).
//!
//! A moved account can no longer pay here. Whatever it receives is forwarded as a cross-cluster transfer, and
//! stays reserved until a coordinator has credited it in the other cluster. Since rules version 6, that
//! transfer's id derives from the originating request, so repeating the request after a loss of history does
//! not forward the money twice.

use super::responses::Request;
use super::{AccountTerms, FIRST_ACCOUNT, Hold, HoldKind};
use crate::accounts::Cash;
use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::expiry::Timer;
use wire::batch::{ForwardStep, Label, Operation, Origin, REQUEST_ATTACHMENTS};
use wire::command::{AccountStatus, MoveAccount, Overdraft};
use wire::event::{AccountMoved, MoneySent, RejectReason};
use wire::{
    AccountId, AccountName, AttachmentBuffer, AttachmentKind, ClOrdId, CommandKind, CurrencyId, Money, Nanos,
    ParticipantId, Seq, SessionId,
};

/// A credit that may need forwarding, with the request that caused it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Received {
    pub(super) account: AccountId,
    pub(super) currency: CurrencyId,
    pub(super) origin: Origin,
    pub(super) label: Label,
}

impl Exchange {
    /// Moves an account to another cluster. If it has already moved, forwards any money that has been
    /// returned since.
    pub(crate) fn move_account(&mut self, command: &MoveAccount, context: &mut CommandContext<'_>) {
        let MoveAccount { account, via, act } = *command;
        let account = self.named_account(account, context);
        let (participant, via) = match self.check_move(account, &via) {
            Ok(checked) => checked,
            Err(reason) => return reject_command(CommandKind::MoveAccount, reason, context),
        };
        let (status, overdraft) = (AccountStatus::ReceiveOnly, Overdraft::Refused);
        self.change_account_terms(account, AccountTerms { participant, status, overdraft });
        self.ledger.moved.insert(account, via);
        self.ledger.settings.restricted_by_owner.remove(&account);
        let mut currencies: Vec<CurrencyId> =
            self.accounts.opened.balances(account).map(|(currency, _)| currency).collect();
        currencies.sort_unstable();
        for currency in &currencies {
            let Cash { available, .. } = self.accounts.cash(account, *currency);
            // Use the move count as the request id. If a restore loses a move, it loses the increment too, so
            // repeating the move yields the same id.
            let moves = self.ledger.settings.moves.get(&(account, *currency)).map_or(1, |moves| moves + 1);
            let id = ClOrdId::new(moves.to_string().as_bytes()).expect("ten digits at the most");
            let origin = Origin {
                participant: ParticipantId(0),
                request: id,
                step: ForwardStep::Move,
                amount: available,
            };
            let received = Received { account, currency: *currency, origin, label: Label::default() };
            if self.forward(received, None, context) && self.rules.derives_forwarded_ids() {
                self.ledger.settings.moves.insert((account, *currency), moves);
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
    }

    /// Checks that the account can move. Returns its owner and the transit account of the destination
    /// cluster.
    fn check_move(
        &self,
        account: AccountId,
        via: &AccountName,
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
        if self.has_orders_or_shares(account) {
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
        context: &mut CommandContext<'_>,
    ) {
        if self.ledger.moved.is_empty() {
            return;
        }
        let origin = Origin {
            participant: request.participant,
            request: request.id(),
            step: ForwardStep::Transfer,
            amount,
        };
        let received = Received { account, currency, origin, label };
        // A credit from another cluster needs no copy of the original request, because that cluster can
        // resend it.
        let is_credit =
            request.rebook.is_none() && request.operation.attachments.get(AttachmentKind::Partner).is_some();
        self.forward(received, Some(&request.operation).filter(|_| !is_credit), context);
    }

    /// Forwards a credit if its account has moved, and returns whether it did. Inside a linked chain,
    /// forwarding is deferred until the chain succeeds. Money that cannot be forwarded stays until an
    /// operator repeats the move. `original` is the request, if a repair could rebook it.
    pub(super) fn forward(
        &mut self,
        received: Received,
        original: Option<&Operation<'_>>,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let Received { account, currency, origin, label } = received;
        let Some(&via) = self.ledger.moved.get(&account).filter(|_| { origin.amount } > Money(0)) else {
            return false;
        };
        if self.ledger.scratch.is_in_chain {
            self.ledger.scratch.received.push(received);
            return false;
        }
        let owner = self.accounts.opened.terms(account).zip(self.accounts.opened.name(account));
        let (AccountTerms { participant, .. }, credit) = owner.expect("only accounts of the ledger move");
        let has_capacity = self.ledger.holds.shares().has_capacity(participant)
            && !self.accounts.opened.lacks_place(via, currency);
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

    /// Derives the id and amount of a forwarded transfer. Whatever a repair has already booked for this
    /// request has reached the other cluster, and is deducted. Returns `None` if nothing is left.
    fn derived_forward_id(
        &self,
        owner: ParticipantId,
        name: AccountName,
        received: &Received,
    ) -> Option<(ClOrdId, Money)> {
        let Received { origin, currency, .. } = *received;
        let mut amount = origin.amount;
        // The loop terminates, because each skipped id has its own entry in the state.
        for id in (0..=u32::MAX).map(|attempt| origin.forwarded_id(name, currency, attempt)) {
            match self.ledger.settings.rebooked.get(&(owner, id)) {
                // Deduct nothing for a move: it forwards the current balance, which the repair has already
                // debited.
                Some(_) if origin.step == ForwardStep::Move => {}
                Some(gone) if *gone >= amount => return None,
                Some(gone) => amount.0 -= gone.0,
                None if self.ledger.find_id(owner, &id).is_some() => {}
                None => return Some((id, amount)),
            }
        }
        None
    }

    /// Chooses a forwarded transfer's id under rules version 5: the command's sequence number plus a counter,
    /// because one command can credit several accounts of a participant.
    fn unused_forward_id(&self, participant: ParticipantId, credited_by: Seq) -> Option<ClOrdId> {
        let mut ids = (0..=u8::MAX).map_while(|nth| ClOrdId::of_forwarded(credited_by, nth));
        ids.find(|id| self.ledger.find_id(participant, id).is_none())
    }
}

/// Attaches the client's original request, so that a repair can rebook it.
pub(super) fn add_original(attached: &mut AttachmentBuffer, operation: &Operation<'_>) {
    let mut own = AttachmentBuffer::default();
    for kind in REQUEST_ATTACHMENTS.into_iter().chain([AttachmentKind::Reference]) {
        own.add_bytes(kind, operation.attachments.get(kind).unwrap_or_default());
    }
    attached.add_with(AttachmentKind::Original, |to| Operation::new(operation.action, own.get()).write(to));
}

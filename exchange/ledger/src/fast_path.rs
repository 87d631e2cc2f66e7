//! The fast path for the most common transfer: an exact amount moved immediately between two opened accounts,
//! unlinked and without attachments. It never rejects. If any condition fails, nothing has changed and the
//! general path takes over.

use super::responses::Sender;
use super::{AccountTerms, Outcome, UsedId};
use crate::limits::MAX_MONEY;
use crate::{Context, Ledger, Parties};
use exchange_messages::batch::{Action, ActionKind, Operation, Step};
use exchange_messages::event::MoneyTransferred;
use exchange_messages::terms::{AccountStatus, AmountRule, Overdraft, TransferMode};
use exchange_messages::{AccountId, ExchangeRules, Money};
use wire::Nanos;

/// Falls back to the general path, by returning `None`, unless the condition holds.
/// The calling crate must depend on `memory`.
#[macro_export]
macro_rules! require {
    ($condition:expr) => {
        if !$condition {
            std::hint::cold_path();
            return None;
        }
    };
}

/// The lookup results computed for an operation during prefetching.
#[derive(Clone, Copy, Debug)]
pub(super) struct Found {
    pub(super) id_hash: u64,
    /// The probable indexes of the debit and credit accounts, not yet confirmed by name.
    pub(super) accounts: [u32; 2],
}

impl Ledger {
    /// Whether a sender that has passed the session checks may use the fast path.
    #[inline]
    pub(super) fn may_transfer_fast(&self, sender: Sender, context: &Context<'_, impl Parties>) -> bool {
        context.parties.allows_fast_path(sender.session)
            && self.check_participant(sender.participant).is_ok()
            && context.attachments.returned().is_empty()
    }

    /// Executes a transfer on the fast path, or returns `None` with nothing changed. `number` is the
    /// operation's 1-based position in the batch.
    #[inline(never)]
    pub(super) fn transfer_fast(
        &mut self,
        sender: &Sender,
        operation: &Operation<'_>,
        number: u8,
        found: &Found,
        context: &mut Context<'_, impl Parties>,
    ) -> Option<()> {
        let Action::Transfer(transfer) = operation.action else { return None };
        let (participant, amount, currency) = (sender.participant, transfer.amount, transfer.currency);
        require!(!operation.is_linked && operation.attachments.is_empty());
        require!((transfer.mode, transfer.rule) == (TransferMode::Immediate, AmountRule::Exact));
        require!((Money(1)..=MAX_MONEY).contains(&amount) && self.check_currency(currency).is_ok());
        require!(!transfer.id.is_empty() && !transfer.id.is_forwarded());
        require!(self.is_unused_id(found.id_hash, participant, &transfer.id));
        require!(self.check_evicted_id(sender.session, operation.check, context).is_ok());
        let opened = &self.accounts.opened;
        let (debit, payer) = opened.with_terms(found.accounts[0], &transfer.debit)?;
        let (credit, payee) = opened.with_terms(found.accounts[1], &transfer.credit)?;
        require!(debit != credit && payer.participant == participant && payer.status == AccountStatus::Open);
        require!(matches!(
            payee,
            AccountTerms { status: AccountStatus::Open, overdraft: Overdraft::Refused, .. }
        ));
        let is_special = |account: AccountId| {
            self.settings.bounds.contains_key(&(account, currency)) || self.moved.contains_key(&account)
        };
        require!(!is_special(debit) && !is_special(credit) && !opened.lacks_place(credit, currency));
        let lowest = if payer.overdraft == Overdraft::Allowed { -MAX_MONEY.0 } else { 0 };
        require!(opened.cash(debit, currency)?.available.0 - amount.0 >= lowest);

        let mut change = |account, by| {
            let cash = self.accounts.opened.cash_mut(account, currency);
            cash.available.0 += by;
            *cash
        };
        let (paid, received) = (change(debit, -amount.0), change(credit, amount.0));
        let body = || MoneyTransferred {
            id: transfer.id,
            debit,
            credit,
            currency,
            code: transfer.code,
            mode: TransferMode::Immediate,
            reserved: [0; 3],
            amount,
            debit_available: paid.available,
            debit_withheld: paid.withheld,
            credit_available: received.available,
            expires: Nanos(0),
            reference: transfer.reference,
        };
        let fields = transfer.fingerprint();
        let flags = Step::USES_ID | if payee.participant == participant { Step::OWN_CREDIT } else { 0 };
        let step = Step { fingerprint: fields, token: sender.token, number, flags, back: 0 };
        if sender.is_compact {
            context.parties.report_compactly(
                context.events,
                sender.session,
                operation.begins_request,
                &body(),
                step,
            );
        } else {
            context.events.emit_with(sender.session, context.parties.next_report(sender.session), body);
            if self.rules.has_ledger_batches() {
                context.events.attach_single::<MoneyTransferred>(step);
            }
        }
        let (id, kind, outcome) = (transfer.id, ActionKind::Transfer, Outcome::Executed);
        self.use_hashed_id(
            found.id_hash,
            UsedId { amount, first: context.seq, fields, participant, id, kind, outcome },
        );
        Some(())
    }
}

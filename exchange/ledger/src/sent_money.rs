//! Outgoing cross-cluster transfers (docs/reference/ledger.md, section 6).
//!
//! The money stays on hold until the coordinator, which owns the transit account, has credited it in the
//! other cluster and posts it here. The hold has no timeout and the payer cannot void it, because the money
//! may already have arrived.

use super::changes::Movement;
use super::moved_accounts::add_original;
use super::responses::{Rejection, Request, Response, of_leg};
use super::transfers::HoldEnd;
use super::{Hold, HoldKind, is_valid_name};
use crate::limits::MAX_MONEY;
use crate::{Context, Ledger, Parties};
use exchange_messages::Money;
use exchange_messages::batch::{ForwardStep, Label, Origin, Remit, ResolveSent};
use exchange_messages::event::{MoneySent, RejectReason, SentResolved};
use exchange_messages::terms::{AmountRule, HoldAction, Overdraft};
use wire::Nanos;

impl Ledger {
    /// Starts a cross-cluster transfer by placing a hold on the payer's money.
    pub(super) fn send_money(
        &mut self,
        remit: &Remit,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<Money, Rejection> {
        let Remit { id, credit, amount, currency, code, reference, .. } = *remit;
        let participant = request.participant;
        if !(Money(1)..=MAX_MONEY).contains(&amount) || !is_valid_name(&credit) {
            return Err(RejectReason::OutOfRange.into());
        }
        self.check_currency(currency)?;
        let payer = self.find_payer(&remit.debit, request).map_err(of_leg(1))?;
        let (debit, (via, terms)) =
            (payer.account, self.find_receiver(&remit.via, request).map_err(of_leg(2))?);
        // `via` must be a transit account, which is recognised by its permission to overdraw. Only operators
        // can grant that permission, so clients cannot create transit accounts of their own.
        if terms.overdraft != Overdraft::Allowed {
            return Err(of_leg(2)(RejectReason::AccountNotPermitted));
        }
        if debit == via {
            return Err(of_leg(2)(RejectReason::Unbalanced));
        }
        self.payable(payer, currency, amount, AmountRule::Exact).map_err(of_leg(1))?;
        self.check_places(&[debit, via], currency)?;
        if !self.has_share_of_holds(participant) {
            return Err(RejectReason::BookFull.into());
        }
        // Allocate the transit account's balance slot now, so that posting the transfer cannot run out of
        // capacity.
        self.change_cash(via, currency, 0, 0);
        let payer = self.change_cash(debit, currency, -amount.0, amount.0);
        let hold = self.new_hold(
            request,
            HoldKind::Sent,
            Movement { debit, credit: via, currency, amount },
            context.seq,
        );
        self.add_hold(hold.labelled(Label { code, reference }, self.rules), Nanos(0));
        self.strings.keep((participant, id), request, context.attachments);
        if request.rebook.is_some() && id.is_forwarded() {
            self.settings.rebooked.insert((participant, id), amount);
        }
        let body = MoneySent {
            id,
            debit,
            via,
            participant,
            credit,
            currency,
            code,
            amount,
            debit_available: payer.available,
            debit_withheld: payer.withheld,
            reference,
        };
        self.respond(context, request, Response::Executed, None, &body, |attached| {
            attached.add(&Origin { participant, request: id, step: ForwardStep::Sent, amount });
            add_original(attached, &request.operation);
        });
        Ok(amount)
    }

    /// Posts or voids a cross-cluster transfer. Account and participant status are not checked, because the
    /// money may already have been credited in the other cluster.
    pub(super) fn resolve_sent(
        &mut self,
        &ResolveSent { id, participant: sender, sent, action, reason, .. }: &ResolveSent,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<Money, Rejection> {
        let is_valid = match action {
            HoldAction::Post => reason == 0,
            HoldAction::Void => true,
            HoldAction::Expire => false,
        };
        if !is_valid {
            return Err(RejectReason::OutOfRange.into());
        }
        let at = self.find_hold(sender, &sent, HoldKind::Sent, context.timestamp);
        let at = at.ok_or(RejectReason::UnknownHold)?;
        let Hold { credit, currency, amount, .. } = *self.holds.get(at);
        if self.accounts.terms(credit).map(|terms| terms.participant) != Some(request.participant) {
            return Err(RejectReason::AccountNotPermitted.into());
        }
        let posted = if action == HoldAction::Post { amount } else { Money(0) };
        self.end_hold(at, &HoldEnd { posted, action, request: None, reason }, context);
        let body = SentResolved { id, sent, participant: sender, action, reserved: 0, currency, amount };
        self.respond(context, request, Response::Executed, None, &body, |_| {});
        Ok(amount)
    }
}

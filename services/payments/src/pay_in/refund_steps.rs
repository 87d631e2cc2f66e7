//! The steps of a refund: debit the seller, send the refund to the provider, and repay the seller if it
//! fails.
//!
//! A waiting refund does not block the checkout's other work.

use super::{Action, Checkout, LONGEST_POLL, RefundState, Repayment};
use crate::books::{Effect, Waiting};
use crate::progress;
use crate::sending::Step;
use crate::time::Time;

impl Checkout {
    pub(super) fn next_refund(&mut self, now: Time, waiting: &Waiting) -> Option<Action> {
        (0..self.refunds.len()).find_map(|index| {
            let unplanned = self.refunds[index].sending.clone();
            match self.next_transfer(index).or_else(|| self.next_request(index, now))? {
                Action::Debit { transaction_id, .. } | Action::Repay { transaction_id, .. }
                    if waiting.has_id(&transaction_id) =>
                {
                    None
                }
                Action::SendRefund { .. } if waiting.has(&Effect::Provider) => {
                    // Planning has counted the request as sent.
                    self.refunds[index].sending = unplanned;
                    None
                }
                action => Some(action),
            }
        })
    }

    /// The next wallet transfer for the refund at `index`, if it needs one.
    fn next_transfer(&self, index: usize) -> Option<Action> {
        let refund = &self.refunds[index];
        let seller = refund.payer(self.order(refund.order.as_deref()?)?).to_owned();
        let (number, amount) = (refund.number, refund.amount?);
        match refund.state {
            RefundState::Refused => None,
            // Debit the seller first, because money refunded to the buyer cannot be recovered.
            _ if !refund.is_debited => Some(Action::Debit {
                number,
                seller,
                amount,
                transaction_id: refund.transaction_id(&self.id),
            }),
            RefundState::Failed if refund.repayment.is_none() => {
                Some(Action::Repay { number, seller, amount, transaction_id: refund.repayment_id(&self.id) })
            }
            _ => None,
        }
    }

    /// The next provider request for the refund at `index`, if one is due.
    fn next_request(&mut self, index: usize, now: Time) -> Option<Action> {
        let refund = &self.refunds[index];
        let is_open = matches!(refund.state, RefundState::Requested | RefundState::Pending);
        if !(refund.is_in_doubt || (is_open && refund.next_poll <= now)) {
            return None;
        }
        let is_overtaken =
            refund.order.is_none() && self.amount_of(refund) > self.unowned_left(refund.session);
        let session = self.sessions.iter().find(|session| session.number == refund.session)?;
        let refund = &mut self.refunds[index];
        let Some(payment) = session.payment.clone() else {
            // The refund needs the provider's payment id. Wait for the session's next poll to supply it.
            refund.next_poll = session.next_poll.filter(|at| *at > now).unwrap_or(now.after(LONGEST_POLL));
            return None;
        };
        let (number, amount, reference) = (refund.number, refund.amount, refund.reference(&self.id));
        if refund.state != RefundState::Requested {
            return Some(Action::FindRefund { number, payment, reference, token: refund.token.clone() });
        }
        if is_overtaken {
            // This refund is for money that no seller received, but another refund has already returned that
            // money to the buyer. Sending this one too would take it out of the sellers' share of the
            // payment.
            refund.failure.get_or_insert_with(|| "the money was refunded at the provider".to_owned());
        }
        match refund.sending.next(now, refund.failure.is_some()) {
            Step::Wait(until) => {
                refund.next_poll = until;
                None
            }
            Step::Find => Some(Action::FindRefund { number, payment, reference, token: None }),
            Step::Send(key) => Some(Action::SendRefund { number, payment, amount, reference, key }),
            Step::End => {
                refund.state = RefundState::Failed;
                self.next_transfer(index)
            }
        }
    }

    pub(super) fn handle_no_refund(&mut self, now: Time, number: u32) {
        let Some(refund) = self.refund_mut(number) else { return };
        refund.is_in_doubt = false;
        if refund.state == RefundState::Requested {
            refund.sending.is_absent = true;
        } else {
            refund.next_poll = now.after(LONGEST_POLL);
        }
    }

    pub(super) fn handle_refund_rejection(&mut self, number: u32, reason: String) {
        let Some(refund) = self.refund_mut(number) else { return };
        if refund.state == RefundState::Requested && refund.failure.is_none() {
            refund.sending.rejected();
            refund.failure = Some(reason);
        }
    }

    pub(super) fn spend_refund_key(&mut self, now: Time, number: u32, reason: String, had_no_effect: bool) {
        let id = self.id.clone();
        let Some(refund) = self.refund_mut(number).filter(|refund| refund.state == RefundState::Requested)
        else {
            return;
        };
        refund.sending.spend_key(had_no_effect);
        match progress::delay(&id, refund.sending.key + 1) {
            Some(delay) => refund.next_poll = now.after(delay),
            None => refund.failure = Some(reason),
        }
    }

    pub(super) fn handle_debit_rejection(&mut self, number: u32, reason: &str) {
        let Some(refund) = self.refund_mut(number).filter(|refund| !refund.is_debited) else { return };
        // The seller could not be debited. Book a debt if the shop allows it, or if the provider has already
        // executed the refund. We send a refund only after the debit, so one that already has the provider's
        // id (`token`) originated at the provider.
        if refund.may_owe || refund.token.is_some() {
            (refund.is_debited, refund.is_owed) = (true, true);
            return;
        }
        refund.state = RefundState::Refused;
        refund.failure = Some(format!("the wallet refuses to take the money from the seller: {reason}"));
        let (order, held) = (refund.order.clone(), std::mem::take(&mut refund.held));
        self.return_held(&order.unwrap_or_default(), held);
    }

    pub(super) fn end_repayment(&mut self, number: u32, end: Repayment) {
        let Some(refund) = self.refund_mut(number).filter(|refund| refund.repayment.is_none()) else {
            return;
        };
        refund.repayment = Some(end);
        if end == Repayment::Done {
            let (order, held) = (refund.order.clone(), refund.held);
            self.return_held(&order.unwrap_or_default(), held);
        }
    }
}

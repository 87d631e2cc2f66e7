//! Computes each order's share of a payment. The shares decide who pays for a dispute, or for a refund made
//! at the provider.
//!
//! Money is *unowned* if no seller received it: a duplicate or late payment, or the amount of an order that
//! an operator gave up.

use super::{Checkout, Order, OrderStatus, Refund, RefundState, Repayment};
use crate::money::Amount;
use crate::time::Time;

impl Checkout {
    /// The amount that the buyer paid in a checkout session.
    fn paid_at(&self, session: u32) -> Amount {
        let paid = self.sessions.iter().find(|known| known.number == session).and_then(|known| known.paid);
        paid.map_or_else(|| self.total(), |(amount, _)| amount)
    }

    /// The amount of a refund. A refund without an explicit amount covers its session's whole payment.
    #[must_use]
    pub fn amount_of(&self, refund: &Refund) -> Amount {
        refund.amount.unwrap_or_else(|| self.paid_at(refund.session))
    }

    /// Each order's share of a session's payment, net of the refunds that `counts` selects. The last entry
    /// has no order: it is the money that no seller received.
    fn shares(&self, session: u32, counts: fn(&Refund) -> bool) -> Vec<(Option<&Order>, Amount)> {
        let is_paid = |order: &&Order| self.accepted == Some(session) && order.status != OrderStatus::Failed;
        let orders = || self.orders.iter().filter(is_paid);
        let unowned = self.paid_at(session) - orders().map(|order| order.amount).sum();
        let less_refunds = |(order, received): (Option<&'_ Order>, Amount)| {
            let is_of_it = |refund: &&Refund| {
                refund.session == session
                    && refund.order.as_ref() == order.map(|order| &order.id)
                    && counts(refund)
            };
            let returned: Amount =
                self.refunds.iter().filter(is_of_it).map(|refund| self.amount_of(refund)).sum();
            (received - returned).max(Amount::ZERO)
        };
        let received = orders().map(|order| (Some(order), order.amount)).chain([(None, unowned)]);
        received.map(|share| (share.0, less_refunds(share))).collect()
    }

    fn unowned(&self, session: u32, counts: fn(&Refund) -> bool) -> Amount {
        self.shares(session, counts).last().map_or(Amount::ZERO, |(_, amount)| *amount)
    }

    /// The part of a session's payment that no seller received and that the provider has not refunded yet.
    pub(super) fn unowned_left(&self, session: u32) -> Amount {
        self.unowned(session, Refund::is_accepted)
    }

    /// The weights by which the orders share a dispute or provider-side refund of `amount`. Normally, an
    /// order's weight is its amount minus its pending and completed refunds. If those weights add up to less
    /// than `amount`, only completed refunds are subtracted. If the sum is still too small, the gap is added
    /// to the refunded orders, in proportion to their refunds.
    fn shares_for(&self, session: u32, amount: Amount) -> Vec<(Option<&Order>, Amount)> {
        let counts: [fn(&Refund) -> bool; 2] =
            [Refund::is_accepted, |refund| refund.state == RefundState::Done];
        let mut candidates = counts.into_iter().map(|counts| self.shares(session, counts));
        let enough = candidates.find(|shares| shares.iter().map(|(_, left)| *left).sum::<Amount>() >= amount);
        enough.unwrap_or_else(|| {
            let (net, gross) = (self.shares(session, counts[1]), self.shares(session, |_| false));
            let refunded: Vec<Amount> =
                gross.iter().zip(&net).map(|((_, all), (_, left))| *all - *left).collect();
            let missing = amount - net.iter().map(|(_, left)| *left).sum::<Amount>();
            let added = missing.min(refunded.iter().copied().sum()).divide(&refunded, self.currency);
            net.into_iter().zip(added).map(|((order, left), more)| (order, left + more)).collect()
        })
    }

    /// Allocates a refund that names no order: first to money that no seller received, then pro rata to the
    /// orders.
    pub(super) fn divide_refund(&self, session: u32, amount: Amount) -> Vec<(Option<String>, Amount)> {
        let unowned = self.unowned_left(session).min(amount);
        let mut shares = self.shares_for(session, amount);
        shares.retain(|(order, _)| order.is_some());
        let weights: Vec<Amount> = shares.iter().map(|(_, left)| *left).collect();
        let amounts = (amount - unowned).divide(&weights, self.currency);
        let orders = shares.iter().map(|(order, _)| order.map(|order| order.id.clone()));
        let mut parts: Vec<_> = orders.zip(amounts).collect();
        parts.push((None, amount - parts.iter().map(|(_, part)| *part).sum()));
        parts.retain(|(_, part)| !part.is_zero());
        parts
    }

    /// The orders that bear a dispute over `payment`, with their weights. `None` stands for money that no
    /// seller received.
    #[must_use]
    pub fn dispute_shares(&self, payment: &str, amount: Amount, now: Time) -> Vec<(Option<Order>, Amount)> {
        // The dispute may arrive before the executor has decided whether to credit this payment to the
        // sellers or refund it. Make that decision on a copy of the checkout, to get the right shares.
        let mut sorted = self.clone();
        sorted.sort_payments(now);
        let session = sorted.sessions.iter().find(|session| session.payment.as_deref() == Some(payment));
        let shares = session.map(|session| sorted.shares_for(session.number, amount)).unwrap_or_default();
        shares.into_iter().map(|(order, left)| (order.cloned(), left)).collect()
    }

    /// The total of failed refunds whose money has no account to go back to, either because no seller had
    /// received it or because the wallet rejected the repayment to the seller.
    #[must_use]
    pub fn unclaimed(&self) -> Amount {
        let has_failed = |number: &u32| {
            let is_it =
                |refund: &Refund| refund.session == *number && refund.order.is_none() && !refund.is_live();
            self.refunds.iter().any(is_it)
        };
        // The wallet has no account for a payment in another currency than the checkout's.
        let sessions =
            self.sessions.iter().filter(|session| session.paid.is_none_or(|paid| paid.1 == self.currency));
        let sessions = sessions.map(|session| session.number).filter(has_failed);
        let refused = self.refunds.iter().filter(|refund| refund.repayment == Some(Repayment::Refused));
        let unowned = sessions.map(|session| self.unowned(session, Refund::is_live));
        unowned.chain(refused.map(|refund| self.amount_of(refund))).sum()
    }
}

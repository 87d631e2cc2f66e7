//! Holds back part of a seller's proceeds as cover for chargebacks.
//!
//! A seller can use money from buyers immediately up to a limit. Anything above the limit is released after a
//! configured period, by which time most chargebacks have arrived.

use super::{Action, Checkout, Order, OrderStatus};
use crate::books::Waiting;
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::time::Time;
use std::time::Duration;

/// The clock skew tolerated between service instances. Within this margin of its release time, a held amount
/// must not change, because another instance may already be transferring it.
const CLOCK_DIFFERENCE: Duration = Duration::from_secs(5);

/// The part of an order that the seller gets later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Held {
    /// The remaining held amount. Refunds are paid from it before the seller's balance.
    pub amount: Amount,
    /// When the amount is released to the seller.
    pub until: Time,
    /// Whether the amount has been transferred to the seller.
    pub is_released: bool,
}

impl Order {
    /// What is still held, by the policy or at the shop's request; zero if nothing is.
    #[must_use]
    pub fn held_amount(&self) -> Amount {
        let requested = self.hold.as_ref().map_or(Amount::ZERO, |hold| hold.amount.max(Amount::ZERO));
        self.held.filter(|held| !held.is_released).map_or(requested, |held| held.amount)
    }

    /// When the held amount is released without a request, if anything is held.
    #[must_use]
    pub fn held_until(&self) -> Option<Time> {
        let until = self.hold.as_ref().map_or(self.held.map(|held| held.until), |hold| hold.until);
        until.filter(|_| !self.held_amount().is_zero() && self.release_refusal().is_none())
    }

    /// The id of the transfer that releases the held amount to the seller.
    #[must_use]
    pub fn release_id(&self) -> String {
        uuid_of(&["release", &self.id, &self.refused_credits.to_string()])
    }

    /// When the held amount is due for release. `None` if nothing is held, if the rest of the order has
    /// not been credited yet, or if the wallet has rejected the release.
    pub(super) fn release_at(&self) -> Option<Time> {
        let is_due =
            self.status == OrderStatus::Success && !self.held_amount().is_zero() && self.refusal.is_none();
        self.held.filter(|_| is_due).map(|held| held.until)
    }
}

impl Checkout {
    pub(super) fn next_release(&self, now: Time, waiting: &Waiting) -> Option<Action> {
        let mut due = self.orders.iter().filter(|order| order.release_at().is_some_and(|at| at <= now));
        let order = due.find(|order| !waiting.has_id(&order.release_id()))?;
        Some(Action::Release {
            order: order.id.clone(),
            seller: order.seller.clone(),
            amount: order.held_amount(),
            transaction_id: order.release_id(),
        })
    }

    pub(super) fn handle_release(&mut self, id: &str) {
        let order = self.orders.iter_mut().find(|order| order.id == id);
        if let Some(held) = order.and_then(|order| order.held.as_mut()) {
            held.is_released = true;
        }
    }

    pub(super) fn handle_release_rejection(&mut self, id: &str, reason: String) {
        let Some(order) = self.orders.iter_mut().find(|order| order.id == id) else { return };
        order.refused_credits += 1;
        order.refusal = Some(reason);
    }

    /// Takes up to `most` from the order's held amount to fund a refund, and returns the amount taken. Takes
    /// nothing if the release is imminent; the seller's balance then funds the refund.
    pub(super) fn take_held(&mut self, id: &str, most: Amount, now: Time) -> Amount {
        if let Some(hold) = self.hold_mut(id) {
            return hold.reserve(most);
        }
        let is_held = |order: &&mut Order| {
            let is_distant = order.held.is_some_and(|held| held.until > now.after(CLOCK_DIFFERENCE));
            order.id == id && (is_distant || order.release_refusal().is_some())
        };
        let Some(order) = self.orders.iter_mut().find(is_held) else { return Amount::ZERO };
        let taken = order.held_amount().min(most);
        if let Some(held) = order.held.as_mut().filter(|_| !taken.is_zero()) {
            held.amount = held.amount - taken;
        }
        taken
    }

    /// Restores the held amount that a failed refund or a rejected release had taken.
    pub(super) fn return_held(&mut self, id: &str, amount: Amount) {
        let Some(order) = self.orders.iter_mut().find(|order| order.id == id) else { return };
        if let Some(hold) = &mut order.hold {
            hold.amount += amount;
        } else if let Some(held) = order.held.as_mut().filter(|_| !amount.is_zero()) {
            // The order's remaining held money may have been released to the seller while the refund was in
            // progress. In that case, hold only the amount that the refund gives back, and release it with a
            // second transfer.
            if held.is_released {
                held.amount = Amount::ZERO;
                held.is_released = false;
                // The first release consumed its transfer id, so advance to a new one.
                order.refused_credits += 1;
            }
            held.amount += amount;
        }
    }
}

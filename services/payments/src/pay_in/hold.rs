//! Holds a seller's proceeds at the shop's request, typically until the goods have arrived.
//!
//! The money waits in the service's held account, which all orders share. Releases, refunds and disputes therefore
//! *reserve* their part of an order's money in the database before they send their transfer.
//!
//! A restored database may reserve money that a forgotten transfer has already spent. The wallet's version of each
//! transfer is authoritative, so [`Hold::amount`] can then fall below zero. [`Checkout::reduce_reservations`] takes
//! the excess back before anything new is sent.

use super::{Action, Checkout, Order, OrderStatus};
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::time::Time;

/// The state of an order whose shop has asked to hold the proceeds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hold {
    /// The held money that nothing has reserved. It is zero until the buyer has paid.
    pub amount: Amount,
    /// When the rest is released without a request.
    pub until: Option<Time>,
    /// The releases, oldest first.
    pub releases: Vec<Release>,
}

/// A transfer of held money to the seller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Release {
    /// The shop's id of the release. Names that the service chooses contain a slash, which a shop's cannot.
    pub name: String,
    /// The amount.
    pub amount: Amount,
    /// Whether it releases the rest. Money that comes back later, as from a failed refund, is then released too.
    pub is_final: bool,
    /// Whether the seller has the money.
    pub is_done: bool,
    /// The number of transfer ids that the wallet has rejected.
    pub refusals: u32,
}

impl Release {
    /// The id of the transfer.
    #[must_use]
    pub fn transaction_id(&self, order: &str) -> String {
        uuid_of(&["requested-release", order, &self.name, &self.refusals.to_string()])
    }
}

/// Why a release is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReleaseError {
    /// The order has no hold.
    #[error("the order was not created with `hold`")]
    NotHeld,
    /// The money is not in the held account yet.
    #[error("the order is not paid")]
    NotPaid,
    /// The amount is above what is held.
    #[error("the amount is above what is still held")]
    TooMuch {
        /// What can still be released.
        left: Amount,
    },
    /// The name belongs to a different release.
    #[error("this id was used for another release")]
    NameUsed,
}

impl Hold {
    /// Reserves up to `most`, and returns the reserved amount.
    pub(super) fn reserve(&mut self, most: Amount) -> Amount {
        let reserved = self.amount.min(most).max(Amount::ZERO);
        self.amount = self.amount - reserved;
        reserved
    }

    /// The release with this name.
    #[must_use]
    pub fn release(&self, name: &str) -> Option<&Release> {
        self.releases.iter().find(|release| release.name == name)
    }

    /// A name for the next release that `origin` makes. It is the same after a restore of the database.
    #[must_use]
    pub fn next_name(&self, origin: &str) -> String {
        let is_own = |release: &&Release| release.name.split_once('/').is_some_and(|(of, _)| of == origin);
        format!("{origin}/{}", self.releases.iter().filter(is_own).count() + 1)
    }

    fn add(&mut self, name: String, amount: Amount, is_final: bool) {
        let amount = self.reserve(amount);
        self.releases.push(Release { name, amount, is_final, is_done: amount.is_zero(), refusals: 0 });
    }

    /// Records a release as the wallet has executed it.
    pub fn confirm(&mut self, executed: Release) {
        self.amount = self.amount - executed.amount;
        match self.releases.iter_mut().find(|release| release.name == executed.name) {
            Some(known) => self.amount += std::mem::replace(known, executed).amount,
            None => self.releases.push(executed),
        }
    }
}

impl Order {
    /// When the rest of a requested hold is due for release.
    pub(super) fn hold_ends_at(&self) -> Option<Time> {
        let hold = self
            .hold
            .as_ref()
            .filter(|hold| self.status == OrderStatus::Success && hold.amount > Amount::ZERO)?;
        if hold.releases.iter().any(|release| release.is_final) { Some(Time(0)) } else { hold.until }
    }
}

impl Checkout {
    /// The hold of the order with this id, if it has one.
    pub fn hold_mut(&mut self, order: &str) -> Option<&mut Hold> {
        self.orders.iter_mut().find(|candidate| candidate.id == order)?.hold.as_mut()
    }

    /// Requests the release of `amount`, or of the rest. It is idempotent on `name`, and returns whether the
    /// release is new.
    ///
    /// # Errors
    /// The order is not held or not paid, the amount is too large, or `name` belongs to a different release.
    pub fn request_release(
        &mut self,
        name: &str,
        order: &str,
        amount: Option<Amount>,
        now: Time,
    ) -> Result<bool, ReleaseError> {
        let is_paid = self.order(order).is_some_and(|order| order.status == OrderStatus::Success);
        let hold = self.hold_mut(order).ok_or(ReleaseError::NotHeld)?;
        let left = hold.amount.max(Amount::ZERO);
        match (hold.release(name), amount) {
            (Some(known), _) if amount == (!known.is_final).then_some(known.amount) => return Ok(false),
            (Some(_), _) => return Err(ReleaseError::NameUsed),
            _ if !is_paid => return Err(ReleaseError::NotPaid),
            (None, Some(amount)) if amount > left => return Err(ReleaseError::TooMuch { left }),
            (None, _) => hold.add(name.to_owned(), amount.unwrap_or(left), amount.is_none()),
        }
        self.wake(now);
        Ok(true)
    }

    /// Takes back reservations that exceed the held money. The seller's wallet then funds the refunds.
    pub(super) fn reduce_reservations(&mut self) {
        for order in &mut self.orders {
            let Some(Hold { amount, releases, .. }) = &mut order.hold else { continue };
            let releases = releases
                .iter_mut()
                .rev()
                .filter(|release| !release.is_done)
                .map(|release| &mut release.amount);
            let refunds = self.refunds.iter_mut().rev().filter(|refund| !refund.is_debited);
            let refunds = refunds
                .filter(|refund| refund.order.as_ref() == Some(&order.id))
                .map(|refund| &mut refund.held);
            for reserved in releases.chain(refunds) {
                let excess = (-*amount).clamp(Amount::ZERO, *reserved);
                (*reserved, *amount) = (*reserved - excess, *amount + excess);
            }
        }
    }

    pub(super) fn next_requested_release(&mut self, now: Time) -> Option<Action> {
        self.orders.iter_mut().find_map(|order| {
            let has_ended = order.hold_ends_at().is_some_and(|at| at <= now);
            let hold = order.hold.as_mut()?;
            if has_ended {
                hold.add(hold.next_name("automatic"), hold.amount, true);
            }
            hold.releases.iter_mut().for_each(|release| release.is_done |= release.amount.is_zero());
            let release = hold.releases.iter().find(|release| !release.is_done)?.clone();
            Some(Action::ReleaseHold { order: order.id.clone(), seller: order.seller.clone(), release })
        })
    }

    pub(super) fn handle_hold_rejection(&mut self, order: &str, name: &str, reason: &str) {
        let releases = self.hold_mut(order).into_iter().flat_map(|hold| &mut hold.releases);
        releases.filter(|release| release.name == name).for_each(|release| release.refusals += 1);
        self.stop(format!("the wallet refuses the release {name} of {order} ({reason}): correct the seller's account and resend"));
    }

    /// Sets the part of a refund that held money funds to the one that the wallet has recorded.
    pub(super) fn correct_refund(&mut self, number: u32, held: Amount) {
        let Some(refund) = self.refund_mut(number).filter(|refund| !refund.is_debited) else { return };
        let (order, reserved) =
            (refund.order.clone().unwrap_or_default(), std::mem::replace(&mut refund.held, held));
        if let Some(hold) = self.hold_mut(&order) {
            hold.amount += reserved - held;
        }
    }
}

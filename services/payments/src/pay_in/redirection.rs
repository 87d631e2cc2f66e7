//! Sends held money to another account, after the wallet has rejected its release to the seller.
//!
//! A release is the transfer that pays an order's held money to its seller. If the wallet rejects one, staff can still
//! resend it. Redirecting therefore changes the recipient of that release instead of adding another. Otherwise staff
//! could redirect the money and then resend the original too, paying it twice. The transfer's id still derives from the
//! release's name, so a restored database learns from the wallet that the release is settled.

use super::{Checkout, Hold, Order, ReleaseError};
use crate::money::Amount;
use crate::time::Time;

impl Hold {
    /// How much of the held money the rejected releases would move if they were resent.
    #[must_use]
    pub fn rejected_amount(&self) -> Amount {
        let rejected = self.releases.iter().filter(|release| release.refusal.is_some());
        let claims: Amount = rejected.map(|release| release.claim_on(self.amount)).sum();
        claims.min(self.amount.max(Amount::ZERO))
    }

    /// Redirects the rejected releases that fit into `wanted`, oldest first. Returns what is left of `wanted`.
    fn redirect_rejected(&mut self, mut wanted: Amount, recipient: Option<&str>) -> Amount {
        for release in self.releases.iter_mut().filter(|release| release.refusal.is_some()) {
            let claim = release.claim_on(self.amount);
            if claim > wanted {
                break;
            }
            (release.amount, release.refusal, release.recipient) =
                (claim, None, recipient.map(str::to_owned));
            (self.amount, wanted) = (self.amount - claim, wanted - claim);
        }
        wanted
    }

    /// Reduces the oldest rejected release by the part of it that a release by staff has paid.
    pub(super) fn reduce_rejected(&mut self, paid: Amount) {
        if let Some(release) = self.releases.iter_mut().find(|release| release.refusal.is_some()) {
            release.amount = (release.amount - paid).max(Amount::ZERO);
        }
    }
}

impl Order {
    /// The accounts other than the seller's that have received held money, or are about to, with each amount.
    pub fn redirections(&self) -> impl Iterator<Item = (&str, Amount)> {
        let releases = self.hold.iter().flat_map(|hold| &hold.releases);
        releases
            .filter(|release| release.refusal.is_none() && !release.amount.is_zero())
            .filter_map(|release| Some((release.recipient.as_deref()?, release.amount)))
    }
}

impl Checkout {
    /// Sends `amount` of an order's held money, or all of it, to `recipient`. This settles the rejected releases
    /// first. Whatever does not settle a whole one becomes a new release.
    ///
    /// # Errors
    /// The wallet has not rejected a release of the order, or the amount is above what is held.
    pub fn redirect_release(
        &mut self,
        order: &str,
        recipient: &str,
        amount: Option<Amount>,
        now: Time,
    ) -> Result<(), ReleaseError> {
        let is_it = |candidate: &&mut Order| candidate.id == order && candidate.release_refusal().is_some();
        let order = self.orders.iter_mut().find(is_it).ok_or(ReleaseError::NotRefused)?;
        let left = order.held_amount();
        if amount.is_some_and(|amount| amount > left) {
            return Err(ReleaseError::TooMuch { left });
        }
        // Staff can name the seller again, for example after the wallet has rejected another recipient.
        let recipient = Some(recipient).filter(|recipient| *recipient != order.seller);
        let hold = order.hold_for_redirection().ok_or(ReleaseError::NotHeld)?;
        let rest = hold.redirect_rejected(amount.unwrap_or(left), recipient);
        if !rest.is_zero() {
            hold.reduce_rejected(rest);
            hold.add(hold.next_name(Hold::STAFF), rest, amount.is_none()).recipient =
                recipient.map(str::to_owned);
        }
        self.wake(now);
        Ok(())
    }

    /// How much the order's refunds take from its seller beyond what the seller has received, because held money
    /// went to another account.
    #[must_use]
    pub fn refunded_but_redirected(&self, order: &Order) -> Amount {
        let redirected: Amount = order.redirections().map(|(_, amount)| amount).sum();
        let refunds = self.refunds_of(&order.id).filter(|refund| refund.is_live());
        let charged: Amount = refunds.map(|refund| self.amount_of(refund) - refund.commission).sum();
        let own = order.amount - order.commission_amount() - redirected;
        (charged - own).clamp(Amount::ZERO, redirected)
    }
}

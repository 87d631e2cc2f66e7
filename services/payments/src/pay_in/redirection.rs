//! Sends held money to another account, after the wallet has rejected its release to the seller.
//!
//! A release is the transfer that pays an order's held money to its seller. If the wallet rejects one, staff can still
//! resend it. Redirecting therefore changes the recipient of that release instead of adding another. Otherwise staff
//! could redirect the money and then resend the original too, paying it twice. The transfer's id still derives from the
//! release's name, so a restored database learns from the wallet that the release is settled.
//!
//! The seller never got redirected money, so neither a dispute nor a refund made at the provider takes it from the
//! seller. It pays last, and from the fee account, because the marketplace's staff chose where it went.

use super::{Checkout, Hold, Order, Refund, Release, ReleaseError};
use crate::executor::FEES;
use crate::money::Amount;
use crate::time::Time;

/// The origin in the names of releases that redirect a part of a rejected release.
pub(super) const REDIRECTION: &str = "redirection";
/// The origin in the names of releases that [`Hold::deduct_earlier_redirections`] adds.
const REMAINDER: &str = "remainder";
/// The end of the name of a refund's part that returns redirected money.
pub(super) const REDIRECTED_REFUND: &str = "/redirected";

impl Refund {
    /// The account that funds what neither the commission nor held money does.
    #[must_use]
    pub fn payer<'a>(&self, order: &'a Order) -> &'a str {
        // The names of other refunds made at the provider end with their order's id, which may be any word.
        if self.name.ends_with(&format!("/{}{REDIRECTED_REFUND}", order.id)) { FEES } else { &order.seller }
    }
}

impl Hold {
    /// Release 0.6.0 stored a redirection as a release of staff, and left the rejected one whole. This closes the
    /// rejected releases that precede such a redirection. What they exceed it by becomes a new rejected release, which
    /// comes after it, so a second call changes nothing.
    pub(super) fn deduct_earlier_redirections(&mut self) {
        let (mut remainder, mut refusal, mut uncovered) = (Amount::ZERO, None, Vec::new());
        for (index, release) in self.releases.clone().into_iter().enumerate() {
            if release.recipient.is_some() && release.is_from(Self::STAFF) {
                for rejected in uncovered.drain(..) {
                    let rejected: &mut Release = &mut self.releases[rejected];
                    remainder += std::mem::take(&mut rejected.amount);
                    (refusal, rejected.is_done) = (rejected.refusal.take(), true);
                }
                remainder = (remainder - release.amount).max(Amount::ZERO);
            } else if release.refusal.is_some() && release.recipient.is_none() && !release.is_final {
                // A release of the rest moves only what is still held, so it cannot pay twice.
                uncovered.push(index);
            }
        }
        if !remainder.is_zero() {
            let name = self.next_name(REMAINDER);
            self.releases.push(Release { name, amount: remainder, refusal, ..Release::default() });
        }
    }

    /// How much of the held money the rejected releases would move if they were resent.
    #[must_use]
    pub fn rejected_amount(&self) -> Amount {
        let mut hold = self.clone();
        hold.deduct_earlier_redirections();
        let rejected = hold.releases.iter().filter(|release| release.refusal.is_some());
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
        hold.deduct_earlier_redirections();
        let rest = hold.redirect_rejected(amount.unwrap_or(left), recipient);
        if !rest.is_zero() {
            hold.reduce_rejected(rest);
            hold.add(hold.next_name(REDIRECTION), rest, amount.is_none()).recipient =
                recipient.map(str::to_owned);
        }
        self.wake(now);
        Ok(())
    }

    /// How much the order's refunds take from its seller beyond what the seller has received, because held money
    /// went to another account.
    #[must_use]
    pub fn refunded_but_redirected(&self, order: &Order) -> Amount {
        self.beyond_received(order, Amount::ZERO)
    }

    /// How much of a further `charge` to the order's seller is money that went to another account.
    #[must_use]
    pub fn redirected_part(&self, order: &Order, charge: Amount) -> Amount {
        self.beyond_received(order, charge) - self.refunded_but_redirected(order)
    }

    /// How much of the redirected money the order's refunds and a further `charge` need.
    fn beyond_received(&self, order: &Order, charge: Amount) -> Amount {
        let redirected: Amount = order.redirections().map(|(_, amount)| amount).sum();
        let refunds = self.refunds_of(&order.id).filter(|refund| refund.is_live());
        let charged: Amount = refunds.map(|refund| self.amount_of(refund) - refund.commission).sum();
        let own = order.amount - order.commission_amount() - redirected;
        (charged + charge - own).clamp(Amount::ZERO, redirected)
    }
}

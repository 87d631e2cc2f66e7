//! Holds a seller's proceeds at the shop's request, typically until the goods have arrived.
//!
//! The money waits in the service's held account, which all orders share. Releases, refunds and disputes therefore
//! *reserve* their part of an order's money in the database before they send their transfer.
//!
//! A restored database may reserve money that a forgotten transfer has already spent. The wallet's version of each
//! transfer is authoritative, so [`Hold::amount`] can then fall below zero. [`Checkout::reduce_reservations`] takes
//! the excess back before anything new is sent.
//!
//! If the wallet rejects a release, for example because the seller is frozen, its money returns to the hold. The order's
//! deadline is then suspended until staff resend or redirect the release, and the checkout's other work continues.

use super::redirection::REDIRECTION;
use super::{Action, Checkout, Order, OrderStatus};
use crate::books::Waiting;
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::time::Time;

/// The origin in the names of releases that a deadline or returned money causes.
const AUTOMATIC: &str = "automatic";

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
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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
    /// Why the wallet has rejected the last attempt. `None` once staff have resent or redirected it.
    pub refusal: Option<String>,
    /// The account that staff have named in place of the seller's.
    pub recipient: Option<String>,
    /// Whether the release's [marker](Self::marker_id) was sent.
    pub is_marked: bool,
}

impl Release {
    /// The id of the transfer.
    #[must_use]
    pub fn transaction_id(&self, order: &str) -> String {
        uuid_of(&["requested-release", order, &self.name, &self.refusals.to_string()])
    }

    /// The id of the release's marker. A release of the rest that moves no money would leave no trace in the wallet, and
    /// a restored database would forget that the hold has ended. The marker is that trace: a wallet hold of the
    /// currency's smallest unit, which expires at once.
    #[must_use]
    pub fn marker_id(&self, order: &str) -> String {
        uuid_of(&["end-of-hold", order, &self.name])
    }

    /// An automatic release needs no marker, because a restored database makes it again.
    fn lacks_marker(&self) -> bool {
        let has_moved_nothing = self.refusal.is_some() || (self.is_done && self.amount.is_zero());
        self.is_final && has_moved_nothing && !self.is_marked && !self.is_from(AUTOMATIC)
    }

    pub(super) fn is_from(&self, origin: &str) -> bool {
        self.name.split_once('/').is_some_and(|(own, _)| own == origin)
    }

    /// Whether its transfer is still to be made, without a decision by staff.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        !self.is_done && self.refusal.is_none()
    }

    /// How much of `held` a rejected release moves when it is tried again. Refunds may have used some of its money.
    pub(super) fn claim_on(&self, held: Amount) -> Amount {
        let left = held.max(Amount::ZERO);
        if self.is_final { left } else { self.amount.min(left) }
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
    /// Another recipient was named, although nothing keeps the money from its seller.
    #[error(
        "the money can go to another account only after the wallet has rejected its release to the seller"
    )]
    NotRefused,
}

impl Hold {
    /// The origin in the names of releases that staff make.
    pub(crate) const STAFF: &str = "staff";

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
        format!("{origin}/{}", self.releases.iter().filter(|release| release.is_from(origin)).count() + 1)
    }

    pub(super) fn add(&mut self, name: String, amount: Amount, is_final: bool) -> &mut Release {
        let amount = self.reserve(amount);
        self.releases.push_mut(Release {
            name,
            amount,
            is_final,
            is_done: amount.is_zero(),
            ..Release::default()
        })
    }

    /// Records a release as the wallet has executed it.
    pub fn confirm(&mut self, executed: Release) {
        self.amount = self.amount - executed.amount;
        match self.releases.iter_mut().find(|release| release.name == executed.name) {
            Some(known) => {
                let known = std::mem::replace(known, Release { is_marked: known.is_marked, ..executed });
                if known.refusal.is_none() {
                    self.amount += known.amount;
                }
            }
            None => {
                // A restored database has forgotten that staff redirected a part of a rejected release.
                if executed.is_from(REDIRECTION) {
                    self.reduce_rejected(executed.amount);
                }
                self.releases.push(executed);
            }
        }
    }
}

impl Order {
    /// Why the wallet has rejected a release that staff have not resent yet.
    #[must_use]
    pub fn release_refusal(&self) -> Option<&String> {
        match &self.hold {
            _ if self.status != OrderStatus::Success => None,
            Some(hold) => hold.releases.iter().rev().find_map(|release| release.refusal.as_ref()),
            None => self.refusal.as_ref(),
        }
    }

    /// The account to which the release of [`Self::release_refusal`] was sent.
    #[must_use]
    pub fn rejected_recipient(&self) -> &str {
        let releases = self.hold.iter().flat_map(|hold| &hold.releases);
        let rejected = releases.rev().find(|release| release.refusal.is_some());
        rejected.and_then(|release| release.recipient.as_deref()).unwrap_or(&self.seller)
    }

    /// The order's hold. Money that the policy holds back first becomes a hold whose release was rejected, because only
    /// a hold's releases can name another recipient.
    pub(crate) fn hold_for_redirection(&mut self) -> Option<&mut Hold> {
        let amount = self.held_amount();
        if let Some(held) = self.held.take() {
            let refusal = self.refusal.take().or_else(|| Some("the seller cannot receive it".to_owned()));
            let name = Hold::default().next_name(AUTOMATIC);
            let releases = vec![Release { name, amount, is_final: true, refusal, ..Release::default() }];
            self.hold = Some(Hold { amount, until: Some(held.until), releases });
        }
        self.hold.as_mut()
    }

    /// When the rest of a requested hold is due for release.
    pub(super) fn hold_ends_at(&self) -> Option<Time> {
        let is_releasable = self.status == OrderStatus::Success && self.release_refusal().is_none();
        let hold = self.hold.as_ref().filter(|hold| is_releasable && hold.amount > Amount::ZERO)?;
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
        };
        self.wake(now);
        Ok(true)
    }

    pub(super) fn release_mut(&mut self, order: &str, name: &str) -> Option<&mut Release> {
        self.hold_mut(order)?.releases.iter_mut().find(|release| release.name == name)
    }

    /// What staff must do about money that stays held because the wallet has rejected its release.
    #[must_use]
    pub fn refused_release(&self) -> Option<String> {
        let mut held = self.orders.iter().filter(|order| !order.held_amount().is_zero());
        let (order, reason) = held.find_map(|order| Some((order, order.release_refusal()?)))?;
        let (id, account) = (&order.id, order.rejected_recipient());
        Some(format!(
            "the wallet refuses to release the money of {id} ({reason}), so it stays held: correct the account {account} and resend, or run `payments release {id} --to ACCOUNT`"
        ))
    }

    /// Resumes the checkout at an operator's request, and tries its rejected releases again with what is still held.
    pub fn resend(&mut self, now: Time) {
        self.resume(now);
        for order in &mut self.orders {
            order.refusal = None;
            let Some(hold) = &mut order.hold else { continue };
            hold.deduct_earlier_redirections();
            let Hold { amount: held, releases, .. } = hold;
            for release in releases.iter_mut().filter(|release| release.refusal.is_some()) {
                release.amount = release.claim_on(*held);
                (release.refusal, *held) = (None, *held - release.amount);
            }
        }
    }

    /// Takes back reservations that exceed the held money. The seller's wallet then funds the refunds.
    pub(super) fn reduce_reservations(&mut self) {
        for order in &mut self.orders {
            let Some(Hold { amount, releases, .. }) = &mut order.hold else { continue };
            let releases = releases
                .iter_mut()
                .rev()
                .filter(|release| release.is_pending())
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

    pub(super) fn next_requested_release(&mut self, now: Time, waiting: &Waiting) -> Option<Action> {
        self.orders.iter_mut().find_map(|order| {
            let has_ended = order.hold_ends_at().is_some_and(|at| at <= now);
            let (id, hold) = (&order.id, order.hold.as_mut()?);
            if has_ended {
                hold.add(hold.next_name(AUTOMATIC), hold.amount, true);
            }
            hold.releases.iter_mut().find_map(|release| {
                release.is_done |= release.is_pending() && release.amount.is_zero();
                if release.is_pending() && !waiting.has_id(&release.transaction_id(id)) {
                    let seller = order.seller.clone();
                    return Some(Action::ReleaseHold { order: id.clone(), seller, release: release.clone() });
                }
                let is_due = release.lacks_marker() && !waiting.has_id(&release.marker_id(id));
                is_due.then(|| Action::MarkRelease { order: id.clone(), release: release.clone() })
            })
        })
    }

    pub(super) fn handle_hold_rejection(&mut self, order: &str, name: &str, reason: String) {
        // A repair may have found meanwhile that a later attempt has succeeded.
        let Some(release) = self.release_mut(order, name).filter(|release| release.is_pending()) else {
            return;
        };
        release.refusals += 1;
        release.refusal = Some(reason);
        let amount = release.amount;
        self.return_held(order, amount);
    }

    /// Sets the parts of a refund that held money and the commission fund to those that the wallet has recorded.
    pub(super) fn correct_refund(&mut self, number: u32, held: Amount, commission: Option<Amount>) {
        let Some(refund) = self.refund_mut(number).filter(|refund| !refund.is_debited) else { return };
        refund.commission = commission.unwrap_or(refund.commission);
        let (id, unused) = (refund.order.clone(), std::mem::replace(&mut refund.held, held) - held);
        match self.orders.iter_mut().find(|order| Some(&order.id) == id.as_ref()) {
            Some(Order { hold: Some(hold), .. }) => hold.amount += unused,
            Some(Order { held: Some(held), .. }) if !held.is_released => held.amount += unused,
            _ => {}
        }
    }
}

//! Refunds: the seller is debited first, and then the provider returns the money to the buyer.

use super::{Checkout, Order, OrderStatus};
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::sending::Sending;
use crate::time::Time;

/// The state of a refund.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefundState {
    /// The request has not been sent yet, or its outcome is unknown.
    Requested,
    /// The provider is processing the refund.
    Pending,
    /// The buyer has the money back.
    Done,
    /// The refund failed at the provider. This state is final.
    Failed,
    /// The wallet would not debit the seller, for example for lack of funds. The buyer gets nothing.
    Refused,
}

impl RefundState {
    /// All states with their names in the database.
    pub const NAMES: [(Self, &'static str); 5] = [
        (Self::Requested, "REQUESTED"),
        (Self::Pending, "PENDING"),
        (Self::Done, "DONE"),
        (Self::Failed, "FAILED"),
        (Self::Refused, "REFUSED"),
    ];
}

/// The outcome of returning a failed refund's money to the accounts that funded it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repayment {
    /// The accounts were repaid.
    Done,
    /// The wallet rejected the repayment, so the finance team must resolve it.
    Refused,
}

impl Repayment {
    /// All states with their names in the database.
    pub const NAMES: [(Self, &'static str); 2] = [(Self::Done, "DONE"), (Self::Refused, "REFUSED")];
}

/// Money that goes back to the buyer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refund {
    /// 1 for the first refund of a checkout.
    pub number: u32,
    /// The name from which the refund's transfer ids and reference are derived: the shop's refund id, or a
    /// name generated from the refund's cause.
    pub name: String,
    /// The order whose seller funds the refund. `None` if no seller received the money.
    pub order: Option<String>,
    /// Whether the seller has been debited. Always `true` for a refund without an order.
    pub is_debited: bool,
    /// Whether the shop allows the refund to become a debt if the seller lacks the funds.
    pub may_owe: bool,
    /// Whether the seller could not fund the refund, so that it was booked as the seller's debt.
    pub is_owed: bool,
    /// The number of the checkout session whose payment is refunded.
    pub session: u32,
    /// The amount, or `None` to refund the whole payment.
    pub amount: Option<Amount>,
    /// The part funded from the marketplace's commission.
    pub commission: Amount,
    /// The part funded from held-back money, which the seller never received.
    pub held: Amount,
    /// The refund's state.
    pub state: RefundState,
    /// The retry and idempotency state of the request to the provider.
    pub sending: Sending,
    /// How often the refund failed and was resent. It is part of our reference for the refund at the
    /// provider. Non-zero only for refunds stored under version 4 or older of the database schema, when
    /// failed refunds were resent.
    pub failed_attempts: u32,
    /// Why the refund failed. If this is set in the `Requested` state, the refund fails as soon as it is
    /// certain that the provider has not executed it.
    pub failure: Option<String>,
    /// The outcome of repaying the seller after a failure. `None` until the wallet has responded.
    pub repayment: Option<Repayment>,
    /// Set when a statement disagrees with our records, to make the executor query the provider again.
    pub is_in_doubt: bool,
    /// The provider's id of the refund.
    pub token: Option<String>,
    /// When to contact the provider next about this refund.
    pub next_poll: Time,
    /// When the refund was created. Reconciliation expects it in the provider's files from this day on.
    pub created_at: Time,
    /// Why the money goes back.
    pub reason: String,
}

impl Refund {
    /// The id of the transfer from the seller.
    #[must_use]
    pub fn transaction_id(&self, checkout: &str) -> String {
        uuid_of(&["refund", checkout, &self.name])
    }

    /// The id of the transfer back to the seller.
    #[must_use]
    pub fn repayment_id(&self, checkout: &str) -> String {
        uuid_of(&["returned-refund", checkout, &self.name])
    }

    /// Our reference for the refund. The provider stores it, so that we can look the refund up without
    /// knowing the provider's id.
    #[must_use]
    pub fn reference(&self, checkout: &str) -> String {
        format!("{checkout}/refund/{}/{}", self.name, self.failed_attempts)
    }

    /// Whether the buyer has the money, or may still get it.
    #[must_use]
    pub fn is_live(&self) -> bool {
        !matches!(self.state, RefundState::Failed | RefundState::Refused)
    }

    /// Whether the provider has accepted the refund and deducted it from the payment.
    pub(super) fn is_accepted(&self) -> bool {
        matches!(self.state, RefundState::Pending | RefundState::Done)
    }
}

/// Why a refund request is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RefundError {
    /// The seller has not been credited for this order.
    #[error("the order is not paid")]
    NotPaid,
    /// The amount is zero, or more than is left.
    #[error("the amount is zero or above what is left of the order")]
    TooMuch {
        /// What can still be returned.
        left: Amount,
    },
    /// The name is already used by a different refund.
    #[error("this id was used for another refund")]
    NameUsed,
}

impl Checkout {
    /// Requests a refund of an order. Without an `amount`, the whole remainder is refunded. The request is
    /// idempotent on `name`.
    ///
    /// # Errors
    /// The order is not paid, the amount is zero or exceeds the remainder, or `name` belongs to a different
    /// refund.
    pub fn request_refund(
        &mut self,
        name: &str,
        order: &str,
        amount: Option<Amount>,
        now: Time,
    ) -> Result<&Refund, RefundError> {
        if let Some(index) = self.refunds.iter().position(|refund| refund.name == name) {
            let known = &self.refunds[index];
            let is_same = known.order.as_deref() == Some(order)
                && amount.is_none_or(|amount| known.amount == Some(amount));
            return if is_same { Ok(known) } else { Err(RefundError::NameUsed) };
        }
        let is_it = |candidate: &&Order| candidate.id == order && candidate.status == OrderStatus::Success;
        let (Some(paid), Some(session)) = (self.orders.iter().find(is_it), self.accepted) else {
            return Err(RefundError::NotPaid);
        };
        let left = paid.amount - self.refunded(order);
        let amount = amount.unwrap_or(left);
        if amount > left || amount <= Amount::ZERO {
            return Err(RefundError::TooMuch { left: left.max(Amount::ZERO) });
        }
        let commission = self.commission_of(paid, amount, Refund::is_live);
        let held = self.take_held(order, amount - commission, now);
        self.due = self.stopped.is_none().then_some(now);
        let refund = self.add_refund(name.to_owned(), session, Some(amount), "the shop asked for it", now);
        refund.charge_to(order, commission, held);
        Ok(refund)
    }

    /// Lets a new refund become a debt if the seller lacks the money.
    pub fn allow_debt(&mut self, name: &str) {
        if let Some(refund) = self.refunds.iter_mut().find(|refund| refund.name == name) {
            refund.may_owe = true;
        }
    }

    /// The commission that the marketplace gives back when another `amount` of the order is refunded.
    /// `counts` selects the earlier refunds to take into account. The result is the commission due on the
    /// cumulative refunded total, minus what was already given back, so rounding errors do not add up.
    pub(super) fn commission_of(&self, order: &Order, amount: Amount, counts: fn(&Refund) -> bool) -> Amount {
        let earlier = || self.refunds_of(&order.id).filter(|refund| counts(refund));
        let returned: Amount = earlier().filter_map(|refund| refund.amount).sum();
        let due = order.commission_amount().portion(
            (returned + amount).min(order.amount),
            order.amount,
            self.currency,
        );
        (due - earlier().map(|refund| refund.commission).sum()).clamp(Amount::ZERO, amount)
    }

    pub(super) fn refunds_of(&self, order: &str) -> impl Iterator<Item = &Refund> {
        self.refunds.iter().filter(move |refund| refund.order.as_deref() == Some(order))
    }

    /// The total of an order's refunds, excluding failed and rejected ones.
    #[must_use]
    pub fn refunded(&self, order: &str) -> Amount {
        self.refunds_of(order).filter(|refund| refund.is_live()).filter_map(|refund| refund.amount).sum()
    }

    /// Adds an automatic refund of money that no seller received.
    pub(super) fn add_own_refund(
        &mut self,
        mut name: String,
        session: u32,
        amount: Option<Amount>,
        reason: &str,
        now: Time,
    ) {
        if self.refunds.iter().any(|refund| refund.name == name) {
            // The shop has already used this name as a refund id. A shop's ids cannot contain a slash, so
            // this suffix makes the name unique.
            name += "/own";
        }
        self.add_refund(name, session, amount, reason, now);
    }

    pub(super) fn add_refund(
        &mut self,
        name: String,
        session: u32,
        amount: Option<Amount>,
        reason: &str,
        now: Time,
    ) -> &mut Refund {
        let number = self.refunds.iter().map(|refund| refund.number).max().unwrap_or(0) + 1;
        self.refunds.push(Refund {
            number,
            name,
            order: None,
            is_debited: true,
            may_owe: false,
            is_owed: false,
            session,
            amount,
            commission: Amount::ZERO,
            held: Amount::ZERO,
            state: RefundState::Requested,
            sending: Sending::default(),
            failed_attempts: 0,
            failure: None,
            repayment: None,
            is_in_doubt: false,
            token: None,
            next_poll: now,
            created_at: now,
            reason: reason.to_owned(),
        });
        self.refunds.last_mut().expect("it was added")
    }
}

impl Refund {
    /// Charges the refund to `order`, to be funded by its seller, its commission and its held-back money.
    pub(super) fn charge_to(&mut self, order: &str, commission: Amount, held: Amount) {
        self.order = Some(order.to_owned());
        (self.is_debited, self.commission, self.held) = (false, commission, held);
    }
}

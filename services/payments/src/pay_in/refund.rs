//! Refunds: the seller returns the money, then the provider returns it to the buyer.

use super::{Checkout, Order, OrderStatus};
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::sending::Sending;
use crate::time::Time;

/// The state of a refund.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefundState {
    /// It is to be sent, or was, and the answer is not known.
    Requested,
    /// The provider is at it.
    Pending,
    /// The buyer has the money back.
    Done,
    /// The provider could not do it. This is final.
    Failed,
    /// The seller has not the money. The buyer gets nothing.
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

/// Where the money of a failed refund is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repayment {
    /// Those who paid for the refund have it back.
    Done,
    /// The wallet refuses to credit them, so it waits for the finance team.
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
    /// Its name, from which its ids are made: the shop's id, or what has caused it.
    pub name: String,
    /// The order whose seller returns the money. `None` if no seller had it.
    pub order: Option<String>,
    /// Whether the seller has returned it, if there is one.
    pub is_debited: bool,
    /// The shop wants it made even if the seller lacks the money.
    pub may_owe: bool,
    /// The seller lacked the money, which became a debt.
    pub is_owed: bool,
    /// The page whose money it is.
    pub session: u32,
    /// The amount; all of it without one.
    pub amount: Option<Amount>,
    /// What of it the marketplace returns.
    pub commission: Amount,
    /// What of it was held back, so that the seller never had it.
    pub held: Amount,
    /// Its state.
    pub state: RefundState,
    /// The attempts to send it.
    pub sending: Sending,
    /// Part of its reference. Above zero only in databases of schema 4 or older, where failed refunds were sent again.
    pub failed_attempts: u32,
    /// Why it failed, or is going to once it is certain that the provider has not made it.
    pub failure: Option<String>,
    /// What became of the money after a failure. `None` until it has moved.
    pub repayment: Option<Repayment>,
    /// A statement differs from what is known here, so the provider is asked again.
    pub is_in_doubt: bool,
    /// The provider's token.
    pub token: Option<String>,
    /// When it is asked for again.
    pub next_poll: Time,
    /// The day from which it should be in the provider's files.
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

    /// What the provider keeps with it, so that it can be found there.
    #[must_use]
    pub fn reference(&self, checkout: &str) -> String {
        format!("{checkout}/refund/{}/{}", self.name, self.failed_attempts)
    }

    /// Whether the buyer has the money, or may still get it.
    #[must_use]
    pub fn is_live(&self) -> bool {
        !matches!(self.state, RefundState::Failed | RefundState::Refused)
    }

    /// Whether the provider has taken its amount from the payment.
    pub(super) fn is_accepted(&self) -> bool {
        matches!(self.state, RefundState::Pending | RefundState::Done)
    }
}

/// Why money cannot be returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RefundError {
    /// The seller has no money of this order.
    #[error("the order is not paid")]
    NotPaid,
    /// The amount is zero, or more than is left.
    #[error("the amount is zero or above what is left of the order")]
    TooMuch {
        /// What can still be returned.
        left: Amount,
    },
    /// The name stands for another refund.
    #[error("this id was used for another refund")]
    NameUsed,
}

impl Checkout {
    /// Returns money of an order to the buyer; all that is left of it without an amount. A repeated request with the
    /// same name changes nothing.
    ///
    /// # Errors
    /// The seller has no money of it, or the amount is above what is left.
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

    /// The marketplace's part of a further refund. It is in proportion to all refunds that count, so that the last one
    /// returns the last unit too.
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

    fn refunds_of(&self, order: &str) -> impl Iterator<Item = &Refund> {
        self.refunds.iter().filter(move |refund| refund.order.as_deref() == Some(order))
    }

    /// How much of an order goes back to the buyer.
    #[must_use]
    pub fn refunded(&self, order: &str) -> Amount {
        self.refunds_of(order).filter(|refund| refund.is_live()).filter_map(|refund| refund.amount).sum()
    }

    /// Returns money that no seller has received.
    pub(super) fn add_own_refund(
        &mut self,
        mut name: String,
        session: u32,
        amount: Option<Amount>,
        reason: &str,
        now: Time,
    ) {
        if self.refunds.iter().any(|refund| refund.name == name) {
            // The shop has used this name, and cannot use one with a slash.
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
    /// Has those pay for it who received the money of this order.
    pub(super) fn charge_to(&mut self, order: &str, commission: Amount, held: Amount) {
        self.order = Some(order.to_owned());
        (self.is_debited, self.commission, self.held) = (false, commission, held);
    }
}

//! Refunds: the seller returns the money, then the provider returns it to the buyer.

use super::{Action, Checkout, LONGEST_POLL, Order, OrderStatus, RefundReport};
use crate::ids::uuid_of;
use crate::money::Amount;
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
    /// The provider could not do it.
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
    /// The provider was asked whether it knows the refund, and does not.
    pub is_unknown: bool,
    /// Refunds under this number that the provider could not do.
    pub failed_attempts: u32,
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
        let paid = self.orders.iter().find(is_it).map(|order| (order.amount, order.commission_amount()));
        let (Some((paid, commission)), Some(session)) = (paid, self.accepted) else {
            return Err(RefundError::NotPaid);
        };
        let left = paid - self.refunded(order);
        let amount = amount.unwrap_or(left);
        if amount > left || amount.is_zero() || amount.is_negative() {
            return Err(RefundError::TooMuch { left });
        }
        // In proportion to all that was returned so far, so that the last refund returns the last unit too.
        let due = commission.portion(paid - left + amount, paid, self.currency);
        let commission = due - self.refunds_of(order).map(|refund| refund.commission).sum();
        let commission = commission.clamp(Amount::ZERO, amount);
        self.add_refund(
            name.to_owned(),
            Some(order.to_owned()),
            session,
            Some(amount),
            "the shop asked for it",
            now,
        );
        self.due = Some(now).filter(|_| self.stopped.is_none());
        let held = self.take_held(order, amount - commission, now);
        let refund = self.refunds.last_mut().expect("it was added");
        (refund.commission, refund.held) = (commission, held);
        Ok(refund)
    }

    /// Refunds of an order that its seller has paid, or is going to.
    fn refunds_of(&self, order: &str) -> impl Iterator<Item = &Refund> {
        let is_it = move |refund: &&Refund| {
            refund.order.as_deref() == Some(order) && refund.state != RefundState::Refused
        };
        self.refunds.iter().filter(is_it)
    }

    /// How much of an order goes back to the buyer.
    #[must_use]
    pub fn refunded(&self, order: &str) -> Amount {
        self.refunds_of(order).filter_map(|refund| refund.amount).sum()
    }

    pub(super) fn add_refund(
        &mut self,
        name: String,
        order: Option<String>,
        session: u32,
        amount: Option<Amount>,
        reason: &str,
        now: Time,
    ) {
        let number = self.refunds.iter().map(|refund| refund.number).max().unwrap_or(0) + 1;
        self.refunds.push(Refund {
            number,
            name,
            is_debited: order.is_none(),
            order,
            session,
            amount,
            commission: Amount::ZERO,
            held: Amount::ZERO,
            state: RefundState::Requested,
            // An older backup of the database may have been restored: the provider is asked first.
            is_unknown: false,
            failed_attempts: 0,
            token: None,
            next_poll: now,
            created_at: now,
            reason: reason.to_owned(),
        });
    }

    pub(super) fn next_refund(&mut self, now: Time) -> Option<Action> {
        let id = &self.id;
        let is_due = |refund: &&mut Refund| match refund.state {
            RefundState::Requested => true,
            RefundState::Pending => refund.next_poll <= now,
            RefundState::Done | RefundState::Failed | RefundState::Refused => false,
        };
        let refund = self.refunds.iter_mut().find(is_due)?;
        let (number, amount) = (refund.number, refund.amount);
        let key = refund_key(id, &refund.name, refund.failed_attempts);
        if !refund.is_debited
            && let Some(order) = self.orders.iter().find(|order| Some(&order.id) == refund.order.as_ref())
        {
            // The seller first: money that is with the buyer does not come back.
            let transaction_id = refund.transaction_id(id);
            return Some(Action::Debit {
                number,
                seller: order.seller.clone(),
                amount: amount?,
                transaction_id,
            });
        }
        let session = self.sessions.iter().find(|session| session.number == refund.session)?;
        let Some(payment) = session.payment.clone() else {
            // The report did not name the payment.
            refund.next_poll = session.next_poll.unwrap_or(now.after(LONGEST_POLL));
            let token = session.token.clone().filter(|_| session.is_due(now));
            return token.map(|token| Action::AskSession { number: session.number, token });
        };
        // Once it is sent, its fate is unknown until the answer is here.
        if std::mem::take(&mut refund.is_unknown) {
            return Some(Action::SendRefund { number, payment, amount, key });
        }
        Some(Action::FindRefund { number, payment, key })
    }

    pub(super) fn handle_refund(&mut self, now: Time, report: RefundReport) {
        let id = &self.id;
        let is_it = |refund: &&mut Refund| report.key == refund_key(id, &refund.name, refund.failed_attempts);
        let Some(refund) = self.refunds.iter_mut().find(is_it) else { return };
        refund.token = Some(report.token);
        refund.next_poll = now.after(LONGEST_POLL);
        // A bank may return a refund days after it was done.
        let is_news = !matches!(
            (refund.state, report.state),
            (_, RefundState::Requested) | (RefundState::Done, RefundState::Pending)
        );
        if is_news {
            refund.state = report.state;
        }
        if refund.state == RefundState::Failed {
            let reason = format!(
                "the provider could not refund the buyer ({}): pay the money back in another way, or resend",
                refund.reason
            );
            self.stop(reason);
        }
    }
}

fn refund_key(checkout: &str, name: &str, failed_attempts: u32) -> String {
    format!("{checkout}/refund/{name}/{failed_attempts}")
}

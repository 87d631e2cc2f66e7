//! Who pays a dispute, and what each of them gets or pays when the provider moves money again.
//!
//! The first parts follow all of the provider's transactions. When staff assign the dispute to an order, further parts move only
//! the difference. So a restored backup that lacks the assignment repeats transfers that the wallet knows, and no seller is paid twice.

use super::Dispute;
use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::pay_in::Order;
use crate::time::Time;
use std::ops::Sub;

/// How far a seller's part is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartState {
    /// It is to be taken.
    Due,
    /// The seller has paid what it had.
    Taken,
    /// The rest is a debt, and the accounts of the service are balanced.
    Settled,
    /// The provider has returned all of it, and the seller has that.
    GivenBack,
}

impl PartState {
    /// All states with their names in the database.
    pub const NAMES: [(Self, &'static str); 4] = [
        (Self::Due, "DUE"),
        (Self::Taken, "TAKEN"),
        (Self::Settled, "SETTLED"),
        (Self::GivenBack, "GIVEN_BACK"),
    ];
}

/// What one seller pays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The order. It is empty for money that no seller received, which the service's account for fees pays.
    pub order: String,
    /// The seller's account, or the marketplace's.
    pub account: String,
    /// It is the marketplace's part of the order.
    pub is_commission: bool,
    /// Its part of the disputed amount.
    pub amount: Amount,
    /// Its part of the fee.
    pub fee: Amount,
    /// How far it is.
    pub state: PartState,
    /// What the seller had. The rest is a debt.
    pub taken: Amount,
    /// How often staff had assigned the dispute to an order when this part was made.
    pub assignment: u32,
    /// How many of the provider's transactions it has followed, once it is settled.
    pub applied: u32,
    /// Transfers that the wallet has refused for good. Their ids are used up.
    pub refusals: u32,
}

impl Part {
    /// Whether no seller received this money.
    #[must_use]
    pub fn is_unowned(&self) -> bool {
        self.order.is_empty()
    }

    /// What distinguishes it from the dispute's other parts.
    #[must_use]
    pub fn name(&self) -> String {
        let name = if self.is_commission { format!("{}+commission", self.order) } else { self.order.clone() };
        if self.assignment == 0 { name } else { format!("{name}@{}", self.assignment) }
    }

    fn is_same_payer(&self, other: &Self) -> bool {
        (&self.order, self.is_commission) == (&other.order, other.is_commission)
    }

    /// The name of the step in which it follows the provider's next transaction.
    #[must_use]
    pub fn next_step(&self) -> String {
        if self.applied == 1 { "give-back".to_owned() } else { format!("give-back-{}", self.applied) }
    }

    /// Splits off what the marketplace has received of this part. The fee stays with the seller.
    #[must_use]
    pub fn split_commission(&mut self, order: &Order, currency: Currency) -> Option<Self> {
        let commission = order.commission.as_ref()?;
        let amount = commission.amount.portion(self.amount.min(order.amount), order.amount, currency);
        self.amount = self.amount - amount;
        let account = commission.account.clone();
        (!amount.is_zero()).then(|| Self {
            account,
            is_commission: true,
            amount,
            fee: Amount::ZERO,
            ..self.clone()
        })
    }

    /// All that the seller pays.
    #[must_use]
    pub fn total(&self) -> Amount {
        self.amount + self.fee
    }

    /// What the seller owes afterwards.
    #[must_use]
    pub fn debt(&self) -> Amount {
        self.total() - self.taken
    }

    /// The id of one of its transfers: `take`, `settle` or its [next step](Self::next_step).
    #[must_use]
    pub fn transaction_id(&self, dispute: &str, step: &str) -> String {
        uuid_of(&["dispute", dispute, &self.name(), step, &self.refusals.to_string()])
    }
}

/// Divides a disputed amount and its fee among orders, in proportion to what each seller has of them. No unit is lost.
#[must_use]
pub fn divide(
    orders: &[(String, String, Amount)],
    amount: Amount,
    fee: Amount,
    currency: Currency,
) -> Vec<Part> {
    let weights: Vec<Amount> = orders.iter().map(|(_, _, left)| *left).collect();
    let amounts = amount.divide(&weights, currency).into_iter().zip(fee.divide(&weights, currency));
    let part = |((order, account, _), (amount, fee)): (&(String, String, Amount), (Amount, Amount))| {
        // The account for fees pays the provider's fee anyway, and may go below zero.
        let (fee, state) =
            if order.is_empty() { (Amount::ZERO, PartState::Taken) } else { (fee, PartState::Due) };
        Part {
            order: order.clone(),
            account: account.clone(),
            is_commission: false,
            amount,
            fee,
            state,
            taken: Amount::ZERO,
            assignment: 0,
            applied: 1,
            refusals: 0,
        }
    };
    orders.iter().zip(amounts).map(part).filter(|part| !part.total().is_zero()).collect()
}

/// A part of the disputed amount and of the fee.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// Of the amount.
    pub amount: Amount,
    /// Of the fee.
    pub fee: Amount,
}

impl Sub for Cost {
    type Output = Self;
    fn sub(self, other: Self) -> Self {
        Self { amount: self.amount - other.amount, fee: self.fee - other.fee }
    }
}

impl Cost {
    /// Both together.
    #[must_use]
    pub fn total(self) -> Amount {
        self.amount + self.fee
    }
}

impl Dispute {
    /// Who pays now.
    pub fn payers(&self) -> impl Iterator<Item = &Part> {
        let last = self.parts.last().map(|part| part.assignment);
        self.parts.iter().filter(move |part| Some(part.assignment) == last && !part.total().is_zero())
    }

    /// What a part bears after the provider's first `count` transactions.
    pub(super) fn cost(&self, index: usize, count: u32) -> Cost {
        let Some(last) = self.transactions.iter().take(count as usize).next_back() else {
            return Cost::default();
        };
        let (part, fee, returned) =
            (&self.parts[index], self.fee.unwrap_or_default(), last.returned.unwrap_or_default());
        let is_peer = |other: &&Part| other.assignment == part.assignment;
        let weights: Vec<Amount> = self.parts.iter().filter(is_peer).map(|part| part.amount).collect();
        let share = returned.abs().divide(&weights, self.currency)
            [self.parts[..index].iter().filter(is_peer).count()];
        Cost {
            amount: if returned.is_negative() { part.amount + share } else { part.amount - share },
            fee: part.fee
                - part.fee.portion(last.returned_fee.clamp(Amount::ZERO, fee.abs()), fee, self.currency),
        }
    }

    /// What a part gets for the next transaction that it has not followed yet; below zero: what it pays.
    #[must_use]
    pub fn next_change(&self, index: usize) -> Cost {
        let part = &self.parts[index];
        let change = |index| self.cost(index, part.applied) - self.cost(index, part.applied + 1);
        let is_former = |other: &Part| other.assignment + 1 == part.assignment && other.is_same_payer(part);
        change(index) - self.parts.iter().position(is_former).map(change).unwrap_or_default()
    }

    /// From now on these parts pay it, since it is about this order.
    pub fn assign(&mut self, order: &str, mut parts: Vec<Part>, now: Time) {
        let assignment = self.parts.last().map_or(0, |part| part.assignment) + 1;
        let freed = self.payers().filter(|former| !parts.iter().any(|part| part.is_same_payer(former)));
        let freed: Vec<Part> =
            freed.map(|former| Part { amount: Amount::ZERO, fee: Amount::ZERO, ..former.clone() }).collect();
        parts.extend(freed);
        let new = |part| Part {
            assignment,
            applied: 0,
            state: PartState::Settled,
            taken: Amount::ZERO,
            refusals: 0,
            ..part
        };
        self.parts.extend(parts.into_iter().map(new));
        self.order = Some(order.to_owned());
        self.progress.proceed(now);
    }
}

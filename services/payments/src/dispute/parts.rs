//! Splits a dispute into parts, one per paying account, and computes each part's share of the provider's
//! later transactions.
//!
//! Staff can later assign the dispute to a single order. Such an assignment does not replace the original
//! parts: they still make their transfers for every provider transaction. It adds new parts, which transfer
//! only the difference between the new split and the previous one. The transfers of the original parts
//! therefore do not depend on when the dispute was assigned, and a restored database derives them again.

use super::Dispute;
use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::pay_in::Order;
use crate::time::Time;
use std::collections::BTreeMap;
use std::ops::Sub;

/// The progress of one account's part of a dispute.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartState {
    /// The account has not been debited yet.
    Due,
    /// The account has been debited as far as its balance allowed.
    Taken,
    /// Any shortfall is booked as a debt, and the service's own accounts are balanced.
    Settled,
    /// The provider has returned the whole amount, and the account has been repaid.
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

/// One account's share of a dispute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The order id. Empty for money that no seller received, which is charged to the service's fee account.
    pub order: String,
    /// The seller's account, or the marketplace's.
    pub account: String,
    /// Whether this part covers the marketplace's commission on the order.
    pub is_commission: bool,
    /// The account's share of the disputed amount.
    pub amount: Amount,
    /// The account's share of the provider's fee.
    pub fee: Amount,
    /// How much of `amount` the account had already refunded, and so has paid twice. `None` until the
    /// provider's first transaction after the withdrawal is applied.
    pub refunded: Option<Amount>,
    /// Transfers that the wallet had already made for this part, but that the database had lost in a restore.
    /// Maps the index of the provider's transaction to the amount transferred, without fees. It is read from
    /// the wallet when `refunded` is set, and is normally empty.
    pub transferred: BTreeMap<u32, Amount>,
    /// The part's progress.
    pub state: PartState,
    /// The amount actually debited from the account. The shortfall becomes a debt.
    pub taken: Amount,
    /// What the order's hold has paid in this part's transfers, less what it has got back.
    pub from_hold: Amount,
    /// The same for the next transfer, once that is decided. A positive amount is reserved in the hold.
    pub next_from_hold: Option<Amount>,
    /// Zero for the parts of the original split. Each time staff assign the dispute to an order, new parts
    /// are added with the next number.
    pub assignment: u32,
    /// How many of the provider's transactions for the dispute have been booked for this part, counting the
    /// initial withdrawal. Meaningful only once the part is settled.
    pub applied: u32,
    /// The number of transfers that the wallet rejected permanently. Each consumed its transfer id, so the
    /// next id is derived from this count.
    pub refusals: u32,
}

impl Part {
    /// Creates a part of the original split for the seller of `order`.
    pub(crate) fn new(order: &str, account: &str, amount: Amount, fee: Amount) -> Self {
        // Money that no seller received is charged to the fee account. That account bears the provider's fee
        // anyway and may be overdrawn, so the part needs neither a fee nor a `Take` step.
        let (fee, state) =
            if order.is_empty() { (Amount::ZERO, PartState::Taken) } else { (fee, PartState::Due) };
        Self {
            order: order.to_owned(),
            account: account.to_owned(),
            is_commission: false,
            amount,
            fee,
            state,
            taken: Amount::ZERO,
            from_hold: Amount::ZERO,
            next_from_hold: None,
            assignment: 0,
            refunded: None,
            transferred: BTreeMap::new(),
            applied: 1,
            refusals: 0,
        }
    }

    /// Whether no seller received this money.
    #[must_use]
    pub fn is_unowned(&self) -> bool {
        self.order.is_empty()
    }

    /// A name that is unique among the dispute's parts, used to derive transfer ids.
    #[must_use]
    pub fn name(&self) -> String {
        let name = if self.is_commission { format!("{}+commission", self.order) } else { self.order.clone() };
        if self.assignment == 0 { name } else { format!("{name}@{}", self.assignment) }
    }

    pub(super) fn paid_twice(&self) -> Amount {
        // `refunded` is `None` only until the provider returns money. Until then there is nothing to split,
        // so zero is a safe default.
        self.refunded.unwrap_or(Amount::ZERO)
    }

    pub(crate) fn is_same_payer(&self, other: &Self) -> bool {
        (&self.order, self.is_commission) == (&other.order, other.is_commission)
    }

    /// The name of the step that books the provider's next transaction for this part: `give-back` for the
    /// first one after the withdrawal, otherwise `give-back-N`. The step's transfer id is derived from this
    /// name.
    #[must_use]
    pub fn next_step(&self) -> String {
        if self.applied == 1 { "give-back".to_owned() } else { format!("give-back-{}", self.applied) }
    }

    /// Splits the marketplace's commission off into a part of its own. The fee stays with the seller.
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

    /// The account's total share: its part of the disputed amount plus its part of the fee.
    #[must_use]
    pub fn total(&self) -> Amount {
        self.amount + self.fee
    }

    /// The part of the account's share that could not be debited, and so becomes a debt.
    #[must_use]
    pub fn debt(&self) -> Amount {
        self.total() - self.taken
    }

    /// The transfer id for one step of this part: `take`, `settle` or the [next step](Self::next_step).
    #[must_use]
    pub fn transaction_id(&self, dispute: &str, step: &str) -> String {
        uuid_of(&["dispute", dispute, &self.name(), step, &self.refusals.to_string()])
    }
}

/// Splits a disputed amount and its fee pro rata among `orders`, given as (order id, account, remaining
/// amount). Nothing is lost to rounding.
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
        Part::new(order, account, amount, fee)
    };
    orders.iter().zip(amounts).map(part).filter(|part| !part.total().is_zero()).collect()
}

/// A part of the disputed amount and of the fee.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// The share of the disputed amount.
    pub amount: Amount,
    /// The share of the provider's fee.
    pub fee: Amount,
}

impl Sub for Cost {
    type Output = Self;
    fn sub(self, other: Self) -> Self {
        Self { amount: self.amount - other.amount, fee: self.fee - other.fee }
    }
}

impl Cost {
    /// The amount plus the fee.
    #[must_use]
    pub fn total(self) -> Amount {
        self.amount + self.fee
    }
}

impl Dispute {
    /// The parts whose accounts currently pay for the dispute. If staff have assigned the dispute to an
    /// order, only the parts from the latest assignment count. Parts with a zero total are left out.
    pub fn payers(&self) -> impl Iterator<Item = &Part> {
        let last = self.parts.last().map(|part| part.assignment);
        self.parts.iter().filter(move |part| Some(part.assignment) == last && !part.total().is_zero())
    }

    /// The parts that were created together with `part`, including itself: those of the original split, or
    /// those added when staff assigned the dispute to an order.
    fn peers(&self, part: &Part) -> impl Iterator<Item = &Part> {
        self.parts.iter().filter(move |other| other.assignment == part.assignment)
    }

    /// For each part, how much its account pays twice: once as a refund and again for the dispute. That is
    /// its share of the amount by which the dispute's charge on the order exceeds the order's unrefunded
    /// amount. `left` returns the unrefunded amount for an order id.
    pub(crate) fn refunded(&self, left: impl Fn(&str) -> Amount) -> Vec<Amount> {
        let of_part = |part: &Part| {
            let of_order = self.peers(part).filter(|other| other.order == part.order);
            let charged: Amount = of_order.map(|other| other.amount).sum();
            let excess = (charged - left(&part.order)).max(Amount::ZERO);
            // Split the excess between the marketplace and the seller. Round only the marketplace's share and
            // give the seller the remainder, so that the two add up exactly.
            if part.is_commission {
                excess.portion(part.amount, charged, self.currency)
            } else {
                excess - excess.portion(charged - part.amount, charged, self.currency)
            }
        };
        self.parts.iter().map(of_part).collect()
    }

    /// For a part that was added when staff assigned the dispute to an order: the index of the part that the
    /// same payer had in the preceding split, if any.
    pub(super) fn former(&self, index: usize) -> Option<usize> {
        let part = &self.parts[index];
        self.parts
            .iter()
            .position(|other| other.assignment + 1 == part.assignment && other.is_same_payer(part))
    }

    /// The net cost of the part at `index` after the provider's first `count` transactions.
    pub(super) fn cost(&self, index: usize, count: u32) -> Cost {
        let Some(last) = self.transactions.iter().take(count as usize).next_back() else {
            return Cost::default();
        };
        let (part, fee) = (&self.parts[index], self.fee.unwrap_or_default());
        Cost {
            amount: part.amount - self.shares(count)[index],
            fee: part.fee
                - part.fee.portion(last.returned_fee.clamp(Amount::ZERO, fee.abs()), fee, self.currency),
        }
    }

    /// The amount that the part at `index` receives from its next unapplied provider transaction. Negative if
    /// it must pay.
    #[must_use]
    pub fn next_change(&self, index: usize) -> Cost {
        let part = &self.parts[index];
        let change = |index| self.cost(index, part.applied) - self.cost(index, part.applied + 1);
        change(index) - self.former(index).map(change).unwrap_or_default()
    }

    /// Assigns the dispute to `order`, so that `parts` replace the current split. An account that paid under
    /// the current split but is not in `parts` gets a new part with a zero amount, which causes it to be
    /// repaid.
    pub fn assign(&mut self, order: &str, mut parts: Vec<Part>, now: Time) {
        let assignment = self.parts.last().map_or(0, |part| part.assignment) + 1;
        let freed = self.payers().filter(|former| !parts.iter().any(|part| part.is_same_payer(former)));
        let freed: Vec<Part> =
            freed.map(|former| Part { amount: Amount::ZERO, fee: Amount::ZERO, ..former.clone() }).collect();
        parts.extend(freed);
        let new = |part| Part {
            assignment,
            applied: 0,
            refunded: None,
            transferred: BTreeMap::new(),
            state: PartState::Settled,
            taken: Amount::ZERO,
            from_hold: Amount::ZERO,
            next_from_hold: None,
            refusals: 0,
            ..part
        };
        self.parts.extend(parts.into_iter().map(new));
        self.order = Some(order.to_owned());
        self.progress.proceed(now);
    }
}

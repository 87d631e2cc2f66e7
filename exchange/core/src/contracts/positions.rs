//! The money of contracts: what their orders reserve, the positions, and the pools into which positions pay their margin.

use crate::accounts::Accounts;
use crate::accounts::settlement::Exposure;
use crate::instruments::MatchingTerms;
use std::collections::BTreeMap;
use wire::command::Side;
use wire::contracts::{Contract, ContractPosition, PositionChange};
use wire::{AccountId, InstrumentId, Money, Price, Qty, SessionId};

/// The [funding price](crate::orders::Order::funded_at) of a reduce-only order. Other orders are funded at their limit.
pub(crate) const REDUCE_ONLY: Price = Price(0);

/// Identifies a position. The contract comes first, so that a settlement finds its positions together.
pub(crate) type PositionKey = (InstrumentId, AccountId);

#[derive(Clone, Debug)]
pub(crate) struct ListedContract {
    pub(crate) contract: Contract,
    pub(crate) pool: Money,
    pub(crate) description: Box<str>,
}

/// The contracts and their positions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contracts {
    pub(crate) listed: BTreeMap<InstrumentId, ListedContract>,
    /// The positions that are not empty, each with the session that last traded it. The account's holding repeats the
    /// size, for the risk limits.
    pub(crate) positions: BTreeMap<PositionKey, (ContractPosition, SessionId)>,
    /// The open quantity of reduce-only orders, negative for sells. Derived from the orders.
    pub(crate) reducing: BTreeMap<PositionKey, i128>,
}

pub(crate) fn signed(side: Side, qty: Qty) -> i128 {
    if side == Side::Buy { qty.0.into() } else { -i128::from(qty.0) }
}

impl Contracts {
    pub(crate) fn get(&self, id: InstrumentId) -> Option<Contract> {
        self.listed.get(&id).map(|listed| listed.contract)
    }

    pub(crate) fn existing(&mut self, id: InstrumentId) -> &mut ListedContract {
        self.listed.get_mut(&id).expect("a contract is removed only after its orders and positions")
    }

    pub(crate) fn position(&self, key: PositionKey) -> ContractPosition {
        self.positions.get(&key).map(|(position, _)| *position).unwrap_or_default()
    }

    /// Whether the position is large enough for its reduce-only orders, with `more` added to their signed quantity.
    pub(crate) fn covers_reducing(&self, key: PositionKey, more: i128) -> bool {
        let (size, reducing) =
            (i128::from(self.position(key).size), self.reducing.get(&key).unwrap_or(&0) + more);
        (size.min(0)..=size.max(0)).contains(&-reducing)
    }

    pub(crate) fn add_reducing(&mut self, key: PositionKey, more: i128) {
        let total = self.reducing.remove(&key).unwrap_or(0) + more;
        self.reducing.extend((total != 0).then_some((key, total)));
    }

    /// The money that an order reserves for an open quantity of `qty`. Two kinds of order reserve nothing: a reduce-
    /// only order, and a market order that found no price level to trade with. The second kind is marked by a
    /// funding price equal to the cap.
    pub(crate) fn reservation(&self, market: &MatchingTerms, order: Exposure, qty: Qty) -> i128 {
        let contract = self
            .get(market.id)
            .filter(|contract| order.limit != REDUCE_ONLY && order.limit < { contract.cap });
        contract.map_or(0, |contract| {
            contract.reservation(order.side, order.limit, qty, market.scale, order.fees).0
        })
    }
}

/// Applies one side of a trade to a position. Returns what the pool pays and the result, in units of price × quantity.
/// `scale` converts those units into money.
fn trade(
    position: &mut ContractPosition,
    contract: &Contract,
    side: Side,
    price: Price,
    qty: Qty,
    scale: i128,
) -> [i128; 2] {
    let (size, traded, unit) = (i128::from(position.size), signed(side, qty), i128::from(price.0));
    let closed = (-traded).clamp(size.min(0), size.max(0));
    // Divide first, because the product of a total and a quantity can overflow.
    let share =
        |total: i128| if closed == 0 { 0 } else { total / size * closed + total % size * closed / size };
    let (repaid, cost) = (share(position.loan), share(position.cost));
    let result = closed * unit - cost;
    let opened = traded + closed;
    let margin = opened.abs() * i128::from(contract.margin(side, price).0);
    *position = ContractPosition {
        size: i64::try_from(size + traded).expect("orders cannot take a position beyond MAX_POSITION"),
        loan: position.loan - repaid + opened * unit - margin,
        cost: position.cost - cost + opened * unit,
        realized: Money(if closed == size { 0 } else { position.realized.0 + result * scale }),
    };
    [closed * unit - repaid - margin, result]
}

impl Accounts {
    /// Adjusts the reservation, or the total of reduce-only orders, when an order's open quantity changes.
    #[inline(never)]
    pub(crate) fn change_contract_order(
        &mut self,
        market: &MatchingTerms,
        account: AccountId,
        order: Exposure,
        from: Qty,
        to: Qty,
    ) {
        if order.limit == REDUCE_ONLY {
            self.contracts
                .add_reducing((market.id, account), signed(order.side, to) - signed(order.side, from));
        } else {
            let more = self.contracts.reservation(market, order, to)
                - self.contracts.reservation(market, order, from);
            self.reserve_funds(account, market.currency, more);
        }
    }

    /// Moves the money of one side of a trade, after its order has released the reservation for it. Returns the fee too.
    pub(crate) fn fill_position(
        &mut self,
        market: &MatchingTerms,
        (account, session): (AccountId, SessionId),
        (side, price, qty): (Side, Price, Qty),
        rate: i32,
    ) -> (Money, PositionChange) {
        let (key, scale) = ((market.id, account), i128::from(market.scale));
        let mut position = self.contracts.position(key);
        let listed = self.contracts.existing(market.id);
        let fee = listed.contract.fee(price, qty, market.scale, rate);
        let [paid, realized] =
            trade(&mut position, &listed.contract, side, price, qty, scale).map(|units| Money(units * scale));
        listed.pool.0 -= paid.0;
        let pool = listed.pool;
        if position.size == 0 {
            self.contracts.positions.remove(&key);
        } else {
            self.contracts.positions.insert(key, (position, session));
        }
        self.cash_mut(account, market.currency).available.0 += paid.0 - fee.0;
        self.collect_fee(market, fee.0);
        (fee, PositionChange { paid, realized, position, pool })
    }
}

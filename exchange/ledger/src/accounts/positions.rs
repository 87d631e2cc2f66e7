//! The money of contracts: what their orders reserve, the positions, and the pools into which positions pay their margin.

use crate::accounts::Accounts;
use crate::accounts::settlement::{Exposure, Market};
use exchange_messages::contracts::{Contract, ContractPosition, PositionChange};
use exchange_messages::event::PositionSettled;
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, InstrumentId, Money, Price, Qty};
use std::collections::BTreeMap;
use wire::SessionId;

/// The [funding price](Exposure::limit) of a reduce-only order. Other orders are funded at their limit.
pub const REDUCE_ONLY: Price = Price(0);

/// Identifies a position. The contract comes first, so that a settlement finds its positions together.
pub type PositionKey = (InstrumentId, AccountId);

/// A contract that has not been removed.
#[derive(Clone, Debug)]
pub struct ListedContract {
    /// Its terms and state.
    pub contract: Contract,
    /// The money that its positions have paid in advance.
    pub pool: Money,
    /// The question, or whatever else decides the final price.
    pub description: Box<str>,
}

/// The contracts and their positions.
#[derive(Clone, Debug, Default)]
pub struct Contracts {
    pub(crate) listed: BTreeMap<InstrumentId, ListedContract>,
    /// The positions that are not empty, each with the session that last traded it. The account's holding repeats the
    /// size, for the risk limits.
    pub(crate) positions: BTreeMap<PositionKey, (ContractPosition, SessionId)>,
    /// The open quantity of reduce-only orders, negative for sells. Derived from the orders.
    pub(crate) reducing: BTreeMap<PositionKey, i128>,
}

/// The quantity, negative for a sell.
#[inline]
pub fn signed(side: Side, qty: Qty) -> i128 {
    if side == Side::Buy { qty.0.into() } else { -i128::from(qty.0) }
}

impl Contracts {
    /// A contract's terms and state.
    #[inline]
    pub fn get(&self, id: InstrumentId) -> Option<Contract> {
        self.listed.get(&id).map(|listed| listed.contract)
    }

    #[inline]
    pub(crate) fn existing(&mut self, id: InstrumentId) -> &mut ListedContract {
        self.listed.get_mut(&id).expect("a contract is removed only after its orders and positions")
    }

    /// A position, which may be empty.
    #[inline]
    pub fn position(&self, key: PositionKey) -> ContractPosition {
        self.positions.get(&key).map(|(position, _)| *position).unwrap_or_default()
    }

    /// Whether the position is large enough for its reduce-only orders, with `more` added to their signed quantity.
    #[inline]
    pub fn covers_reducing(&self, key: PositionKey, more: i128) -> bool {
        let (size, reducing) =
            (i128::from(self.position(key).size), self.reducing.get(&key).unwrap_or(&0) + more);
        (size.min(0)..=size.max(0)).contains(&-reducing)
    }

    #[inline]
    pub(crate) fn add_reducing(&mut self, key: PositionKey, more: i128) {
        let total = self.reducing.remove(&key).unwrap_or(0) + more;
        self.reducing.extend((total != 0).then_some((key, total)));
    }

    /// The money that an order reserves for an open quantity of `qty`. Two kinds of order reserve nothing: a reduce-
    /// only order, and a market order that found no price level to trade with. The second kind is marked by a
    /// funding price equal to the cap.
    pub fn reservation(&self, market: &impl Market, order: Exposure, qty: Qty) -> i128 {
        // Every new and every closed order asks for this.
        if qty == Qty(0) {
            return 0;
        }
        let contract = self
            .get(market.id())
            .filter(|contract| order.limit != REDUCE_ONLY && order.limit < { contract.cap });
        contract.map_or(0, |contract| {
            contract.reservation(order.side, order.limit, qty, market.scale(), order.fees).0
        })
    }

    /// A contract with its pool and description.
    pub fn listed(&self, id: InstrumentId) -> Option<&ListedContract> {
        self.listed.get(&id)
    }

    /// All contracts, by id.
    pub fn iter(&self) -> impl Iterator<Item = (InstrumentId, &ListedContract)> {
        self.listed.iter().map(|(id, listed)| (*id, listed))
    }

    /// All positions that are not empty, by contract and account.
    pub fn positions(&self) -> impl Iterator<Item = (PositionKey, ContractPosition)> {
        self.positions.iter().map(|(key, (position, _))| (*key, *position))
    }

    /// The lowest account that has a position in the contract.
    pub fn first_holder(&self, id: InstrumentId) -> Option<AccountId> {
        self.positions
            .range((id, AccountId(0))..=(id, AccountId(u32::MAX)))
            .next()
            .map(|((_, account), _)| *account)
    }

    /// Whether the totals of reduce-only orders are those of these orders, given with their signed open quantities.
    pub fn has_reducing(&self, orders: impl Iterator<Item = (PositionKey, i128)>) -> bool {
        let mut found = Self::default();
        orders.for_each(|(key, qty)| found.add_reducing(key, qty));
        found.reducing == self.reducing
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
    pub fn change_contract_order(
        &mut self,
        market: &impl Market,
        account: AccountId,
        order: Exposure,
        from: Qty,
        to: Qty,
    ) {
        if order.limit == REDUCE_ONLY {
            self.contracts
                .add_reducing((market.id(), account), signed(order.side, to) - signed(order.side, from));
        } else {
            let more = self.contracts.reservation(market, order, to)
                - self.contracts.reservation(market, order, from);
            self.reserve_funds(account, market.currency(), more);
        }
    }

    /// Moves the money of one side of a trade, after its order has released the reservation for it. Returns the fee too.
    pub fn fill_position(
        &mut self,
        market: &impl Market,
        (account, session): (AccountId, SessionId),
        (side, price, qty): (Side, Price, Qty),
        rate: i32,
    ) -> (Money, PositionChange) {
        let (key, scale) = ((market.id(), account), i128::from(market.scale()));
        let mut position = self.contracts.position(key);
        let listed = self.contracts.existing(market.id());
        let fee = listed.contract.fee(price, qty, market.scale(), rate);
        let [paid, realized] =
            trade(&mut position, &listed.contract, side, price, qty, scale).map(|units| Money(units * scale));
        listed.pool.0 -= paid.0;
        let pool = listed.pool;
        if position.size == 0 {
            self.contracts.positions.remove(&key);
        } else {
            self.contracts.positions.insert(key, (position, session));
        }
        self.cash_mut(account, market.currency()).available.0 += paid.0 - fee.0;
        self.collect_fee(market, fee.0);
        (fee, PositionChange { paid, realized, position, pool })
    }

    /// Adds a contract with an empty pool.
    pub fn list_contract(&mut self, id: InstrumentId, contract: Contract, description: &str) {
        self.contracts
            .listed
            .insert(id, ListedContract { contract, pool: Money(0), description: description.into() });
    }

    /// Replaces the terms and state of a listed contract. Returns the former ones, and the contract's pool.
    pub fn change_contract(&mut self, id: InstrumentId, contract: Contract) -> (Contract, Money) {
        let listed = self.contracts.existing(id);
        (std::mem::replace(&mut listed.contract, contract), listed.pool)
    }

    /// Counts a reduce-only order that was restored from a snapshot.
    pub fn restore_reduce_only(&mut self, key: PositionKey, side: Side, open: Qty) {
        self.contracts.add_reducing(key, signed(side, open));
    }

    /// Pays an existing position from the pool at the final price. Returns the session that last traded it too.
    pub fn settle_position(
        &mut self,
        market: &impl Market,
        account: AccountId,
        price: Price,
    ) -> (PositionSettled, SessionId) {
        let id = market.id();

        let (position, session) =
            self.contracts.positions.remove(&(id, account)).expect("the caller has found it");
        let (paid, realized) =
            (position.equity(price, market.scale()), position.unrealized(price, market.scale()));
        let pool = &mut self.contracts.existing(id).pool;
        pool.0 -= paid.0;
        let body = PositionSettled {
            account,
            instrument: id,
            size: position.size,
            price,
            paid,
            realized,
            pool: *pool,
        };
        self.cash_mut(account, market.currency()).available.0 += paid.0;
        let holding = self.find_holding(account, id).expect("a position keeps its holding");
        self.rows[holding.number() as usize].holding.position = 0;
        self.maybe_unused.push(holding);

        (body, session)
    }
}

//! Checks the invariants of contracts.

use crate::audit::Violation;
use crate::exchange::Exchange;
use exchange_messages::InstrumentId;
use exchange_messages::contracts::ContractState;
use ledger::signed;
use std::collections::BTreeMap;

pub(crate) fn audit_contracts(exchange: &Exchange) -> Result<(), Violation> {
    let require = |holds: bool, what| if holds { Ok(()) } else { Err(Violation::Contracts { what }) };
    let (accounts, contracts) = (&exchange.ledger.accounts, exchange.ledger.accounts.contracts());
    let defined = exchange.instruments.iter().map(|found| found.market.id).filter(|id| id.is_contract());
    require(defined.eq(contracts.iter().map(|(id, _)| id)), "contracts and their instruments")?;

    let mut loans: BTreeMap<InstrumentId, i128> = BTreeMap::new();
    for ((id, account), position) in contracts.positions() {
        let (size, cap) =
            (i128::from(position.size), contracts.get(id).map_or(0, |contract| contract.cap.0.into()));
        let entered = position.cost.checked_mul(size.signum());
        let is_valid = exchange.holding(account, id).position == size
            && { position.loan } == size.min(0) * cap
            && entered.is_some_and(|cost| (0..=size.abs() * cap).contains(&cost));
        require(is_valid, "the size, loan or cost of a position")?;
        *loans.entry(id).or_default() += position.loan;
    }
    let held = accounts.holdings().filter(|(_, _, id, holding)| id.is_contract() && holding.position != 0);
    require(held.count() == contracts.positions().count(), "positions and their holdings")?;
    for (id, listed) in contracts.iter() {
        let scale = exchange.instruments.get(id).map_or(0, |found| found.market.scale.into());
        let owed = loans.get(&id).map_or(Some(0), |loans| loans.checked_mul(-scale));
        let is_valid = match listed.contract.state {
            ContractState::Settling => {
                let positions = contracts.positions().filter(|((of, _), _)| *of == id);
                let price = i128::from(listed.contract.final_price.0);
                let equity: i128 = positions.map(|(_, it)| i128::from(it.size) * price - it.loan).sum();
                equity.checked_mul(scale) == Some(listed.pool.0)
            }
            ContractState::Settled => listed.pool.0 == 0 && !loans.contains_key(&id),
            _ => owed == Some(listed.pool.0),
        };
        require(is_valid, "the pool of a contract")?;
    }

    let mut found = Vec::new();
    for (slot, order) in exchange.orders.slots().filter(|(_, order)| order.is_reduce_only()) {
        let key = order.position_key();
        found.push((key, signed(order.side(), order.leaves())));
        let is_valid =
            exchange.reduce_only.get(&(key, order.id())) == Some(&slot) && contracts.covers_reducing(key, 0);
        require(is_valid, "a reduce-only order")?;
    }
    require(
        found.len() == exchange.reduce_only.len() && contracts.has_reducing(found.into_iter()),
        "the totals of reduce-only orders",
    )
}

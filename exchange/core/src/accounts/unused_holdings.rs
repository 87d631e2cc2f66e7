//! Frees holdings that nothing needs any more, so that they stop counting towards a customer's quota.
//!
//! A holding is needed while it has shares, open orders, limits or a permission of its own. It is also needed
//! while it has a day volume, because freeing it would let the account evade its limit on that volume. In a
//! delisted instrument, nothing can add to the volume, so it does not keep the holding.
//!
//! Handlers keep using a holding's index after they have closed an order. They therefore only note the
//! holding, and it is freed after the command. Stored trades do not keep a holding: a bust looks it up again.

use super::{ACCOUNT_LIMITS, Accounts, Holding, HoldingId, HoldingRow, hash};
use crate::exchange::Exchange;
use crate::orders::trades::Trade;
use std::cmp::Reverse;
use wire::InstrumentId;
use wire::event::RejectReason;

impl Accounts {
    fn free_if_unused(&mut self, HoldingId(at): HoldingId, is_delisted: impl FnOnce(InstrumentId) -> bool) {
        let row = self.rows[at as usize];
        let is_empty = Holding { day_volume: 0, ..row.holding } == Holding::NONE
            && row.own_limits == ACCOUNT_LIMITS
            && row.permission.is_none();
        if is_empty && !row.is_vacant() && (row.holding.day_volume == 0 || is_delisted(row.instrument)) {
            self.index.remove(hash(row.account, row.instrument), at);
            self.rows[at as usize] = HoldingRow::VACANT;
            self.vacant.push(Reverse(at));
            *self.holdings_of_owner(row.account) -= 1;
        }
    }
}

impl Exchange {
    /// Frees the holdings that the current command has left unused.
    #[inline(always)]
    pub(crate) fn free_noted_holdings(&mut self) {
        while let Some(id) = self.accounts.maybe_unused.pop() {
            if self.rules.frees_holdings_at_once() {
                self.free_holding_if_unused(id);
            }
        }
    }

    /// Frees all unused holdings.
    pub(crate) fn free_unused_holdings(&mut self) {
        (0..self.accounts.rows.len() as u32).for_each(|at| self.free_holding_if_unused(HoldingId(at)));
    }

    #[inline(never)]
    fn free_holding_if_unused(&mut self, id: HoldingId) {
        let markets = &self.instruments.markets;
        let is_delisted = |instrument| markets.get(&instrument).is_some_and(|terms| terms.is_delisted);
        self.accounts.free_if_unused(id, is_delisted);
    }

    /// Points both sides of a stored trade at their accounts' current holdings, and creates any that have
    /// been freed since the trade.
    pub(crate) fn find_holdings_of(&mut self, trade: &mut Trade) -> Result<(), RejectReason> {
        for party in [&mut trade.buyer, &mut trade.seller] {
            if party.holding != HoldingId::NONE {
                party.holding = self.accounts.find_or_create_holding(party.account, trade.instrument)?;
                self.accounts.maybe_unused.push(party.holding);
            }
        }
        Ok(())
    }
}

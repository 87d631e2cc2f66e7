//! Frees holdings that nothing needs any more, so that they stop counting towards a customer's quota.
//!
//! A holding is needed while it has shares, open orders, limits or a permission of its own. It is also needed
//! while it has a day volume, because freeing it would let the account evade its limit on that volume. In a
//! delisted instrument, nothing can add to the volume, so it does not keep the holding.
//!
//! Handlers keep using a holding's index after they have closed an order. They therefore only note the
//! holding, and it is freed after the command. Stored trades do not keep a holding: a bust looks it up again.

use super::{ACCOUNT_LIMITS, Accounts, Holding, HoldingId, HoldingRow, hash};
use crate::Ledger;
use exchange_messages::event::RejectReason;
use exchange_messages::{AccountId, ExchangeRules, InstrumentId};
use std::cmp::Reverse;

impl Accounts {
    /// Finds or creates a holding for the current command. It is freed afterwards if nothing needs it.
    pub fn borrow_holding(
        &mut self,
        account: AccountId,
        instrument: InstrumentId,
    ) -> Result<HoldingId, RejectReason> {
        let holding = self.find_or_create_holding(account, instrument)?;
        self.maybe_unused.push(holding);
        Ok(holding)
    }

    #[inline(never)]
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

impl Ledger {
    /// Frees the holdings that the current command has left unused. Call it after every command.
    #[inline(always)]
    pub fn free_noted_holdings(&mut self, is_delisted: impl Fn(InstrumentId) -> bool + Copy) {
        while let Some(id) = self.accounts.maybe_unused.pop() {
            if self.rules.frees_holdings_at_once() {
                self.accounts.free_if_unused(id, is_delisted);
            }
        }
    }

    /// Frees all unused holdings.
    pub fn free_unused_holdings(&mut self, is_delisted: impl Fn(InstrumentId) -> bool + Copy) {
        (0..self.accounts.rows.len() as u32)
            .for_each(|at| self.accounts.free_if_unused(HoldingId(at), is_delisted));
    }
}

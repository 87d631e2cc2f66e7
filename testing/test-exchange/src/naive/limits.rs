//! Limits that are raised while the exchange runs, under rules 4 (docs/reference/matching.md, §13).

use super::Model;
use exchange::Limits;
use exchange_messages::command::RaiseLimit;
use exchange_messages::event::{LimitRaised, RejectReason};
use exchange_messages::terms::EngineLimit;

impl Model {
    pub(super) fn raise_limit(&mut self, c: &RaiseLimit) -> Result<(), RejectReason> {
        let (value, l) = (c.value, &mut self.limits);
        let (present, most) = match c.limit {
            EngineLimit::Instruments => (&mut l.instruments, 1 << 16),
            EngineLimit::Sessions => (&mut l.sessions, 1 << 20),
            EngineLimit::RestingOrders => (&mut l.resting_orders, 1 << 23),
            EngineLimit::Names => (&mut l.names, 1 << 28),
            EngineLimit::Accounts => (&mut l.accounts, 1 << 20),
            EngineLimit::Holdings => (&mut l.holdings, 1 << 24),
            EngineLimit::Participants => (&mut l.participants, 1 << 20),
            EngineLimit::Currencies => (&mut l.currencies, 1 << 8),
            EngineLimit::Trades => (&mut l.trades, 1 << 26),
        };
        let is_new = self.currencies.is_empty()
            && self.participants.is_empty()
            && self.instruments.is_empty()
            && self.reports.is_empty()
            && self.comp_ids.is_empty()
            && self.copies.is_empty();
        if value == 0 || value > most || (value <= *present && !is_new) {
            return Err(RejectReason::OutOfRange);
        }
        *present = value;
        self.announce(LimitRaised { limit: c.limit, reserved: [0; 3], value, act: c.act });
        Ok(())
    }

    /// The present limits.
    pub fn limits(&self) -> &Limits {
        &self.limits
    }
}

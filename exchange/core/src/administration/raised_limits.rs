//! Raising capacity limits at runtime, since rules version 4. No single command copies or rehashes a store:
//! lists reserve address space for the highest possible limit, tables add chunks, and hash indexes migrate a
//! few entries per command.

use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::limits::Limits;
use crate::orders::eviction;
use exchange_messages::command::RaiseLimit;
use exchange_messages::event::{LimitRaised, RejectReason};
use exchange_messages::keys::KeyId;
use exchange_messages::terms::EngineLimit;
use exchange_messages::{CommandKind, ExchangeRules};
use wire::SessionId;
use wire::operators::OperatorAction;

/// How much of a limit is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LimitUsage {
    /// The limit.
    pub limit: EngineLimit,
    /// The current usage. For a limit on ids, this is one more than the highest id in use.
    pub used: u32,
    /// The limit's current value.
    pub value: u32,
}

impl Exchange {
    /// Raises a limit. In a new exchange that has not been used yet, the command may also lower the limit.
    /// A new log starts with `RaiseLimit` commands that set the initial limits, so that all engines get the
    /// same limits whatever their configuration files say.
    pub(crate) fn raise_limit(&mut self, command: &RaiseLimit, context: &mut CommandContext<'_>) {
        let RaiseLimit { limit, value, act, .. } = *command;
        let mut limits = self.limits;
        limits.set(limit, value);
        if limits.check().is_err() || (value <= self.limits.get(limit) && !self.is_unused()) {
            return reject_command(CommandKind::RaiseLimit, RejectReason::OutOfRange, context);
        }
        if value < self.limits.get(limit) {
            self.begin_again_with(limits);
        } else {
            self.apply_raised(limits);
        }
        context.events.announce(&LimitRaised { limit, reserved: [0; 3], value, act });
    }

    /// Raises a limit, up to `most`, if `number` would use more than half of it. The headroom avoids the
    /// warning that operators get for a nearly full limit.
    pub(crate) fn ensure_capacity_for(
        &mut self,
        limit: EngineLimit,
        number: u32,
        most: u32,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        let value = (2 * (number + 1)).next_power_of_two().min(most);
        if value > self.limits.get(limit) {
            self.raise_limit(&RaiseLimit { limit, reserved: [0; 3], value, act }, context);
        }
    }

    /// Whether nothing is defined and no session was used.
    fn is_unused(&self) -> bool {
        self.ledger.accounts.currencies().next().is_none()
            && self.ledger.accounts.participants_used() == 0
            && self.instruments.used() == 0
            && self.sessions.are_unused()
    }

    /// Recreates an unused exchange with lower limits, carrying over the epoch, rules version, hash seeds and
    /// other early state.
    fn begin_again_with(&mut self, limits: Limits) {
        let Ok(mut exchange) = Self::new(limits) else { return };
        (exchange.epoch, exchange.day_began) = (self.epoch, self.day_began);
        exchange.set_rules(self.rules);
        exchange.max_order_age = self.max_order_age;
        exchange.cl_ord_ids.seed(self.cl_ord_ids.seed);
        exchange.cl_ord_ids.evicted = self.cl_ord_ids.evicted;

        // Only engines whose configured limit is above the one in the log recreate their exchange. Any state
        // not carried over here would make them diverge from the other engines.
        exchange.ledger.inherit(&mut self.ledger);
        exchange.proposals = std::mem::take(&mut self.proposals);
        *self = exchange;
    }

    fn apply_raised(&mut self, limits: Limits) {
        self.limits = limits;
        self.instruments.raise(limits.instruments);
        self.sessions.raise(limits.sessions);
        self.disconnects.raise(limits.sessions);
        self.ledger.raise(&limits.of_ledger());
        self.orders.raise_capacity(limits.resting_orders);
        self.session_orders.raise(&limits);
        self.cl_ord_ids.raise(limits.names, eviction::reserve(limits.most_open_orders()));
        self.trades.raise(limits.trades);
        self.has_moving_entries = true;
    }

    /// Migrates a few entries of each hash index that has been resized.
    #[cold]
    pub(crate) fn move_index_entries(&mut self) {
        let cl_ord_ids = self.cl_ord_ids.move_index_entries();
        let holdings = self.ledger.accounts.move_index_entries();
        let orders = self.session_orders.move_index_entries(&self.orders);
        self.has_moving_entries = cl_ord_ids || holdings || orders;
    }

    /// How much of each limit is used.
    #[must_use]
    pub fn limit_usage(&self) -> [LimitUsage; 9] {
        EngineLimit::ALL.map(|limit| {
            let used = match limit {
                EngineLimit::Instruments => self.instruments.used(),
                EngineLimit::Sessions => self.sessions.used(),
                EngineLimit::RestingOrders => self.orders.len(),
                EngineLimit::Names => self.used_names(),
                EngineLimit::Accounts => self.ledger.accounts.accounts_used(),
                EngineLimit::Holdings => self.ledger.accounts.holdings_len(),
                EngineLimit::Participants => self.ledger.accounts.participants_used(),
                EngineLimit::Currencies => self
                    .ledger
                    .accounts
                    .currencies()
                    .last()
                    .map_or(0, |(currency, _)| usize::from(currency.0) + 1),
                EngineLimit::Trades => self.trades.len(),
            };
            LimitUsage { limit, used: u32::try_from(used).unwrap_or(u32::MAX), value: self.limits.get(limit) }
        })
    }

    /// The name, usage and capacity of each table that has no limit of its own. The capacities for ledger
    /// accounts and holds grow with `Limits::names`, the limit on stored ClOrdIDs.
    #[must_use]
    pub fn table_usage(&self) -> [(&'static str, u32, u32); 3] {
        let all_keys = SessionId::LAST_KEY.0 - SessionId::FIRST_KEY.0 + 1;
        [
            ("ledger_accounts", self.ledger.used_account_slots(), self.limits.of_ledger().account_slots()),
            ("holds", self.ledger.open_holds(), self.limits.names),
            ("keys", self.sessions.keys.len(), all_keys),
        ]
    }

    /// How much of `Limits::names` is in use. That limit sizes the ClOrdID table, and also the ledger's
    /// tables of holds and accounts. Since rules version 3, old ClOrdIDs are evicted, so the usage is the
    /// smallest limit that would still fit the open orders, the holds and the ledger accounts. Open orders
    /// count double, because they may fill only half of the ClOrdID table.
    fn used_names(&self) -> usize {
        if !self.rules.forgets_old_ids() {
            return self.cl_ord_ids.len();
        }
        (2 * self.orders.len()).max(self.ledger.names_needed() as usize)
    }
}

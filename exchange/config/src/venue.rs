//! The validated settings of an exchange.

use crate::{AccountEntry, CurrencyEntry, ParticipantEntry, SessionEntry, SessionLimits, WebSettings};
use ::calendar::{SessionSchedule, TradingCalendar, Zone};
use exchange_messages::auction::PriceControls;
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::{EngineLimit, InstrumentTerms, SelfTrade};
use exchange_messages::{InstrumentId, ParticipantId};
use node::configuration::ApplicationSettings;
use std::collections::BTreeMap;

/// What `cluster.toml` says about the exchange.
#[derive(Clone, Debug)]
pub struct Venue {
    /// The engine's limits.
    pub engine: EngineLimits,
    /// The gateways' index of used ids.
    pub ids: Ids,
    /// The limits and partners of web nodes.
    pub web: WebSettings,
    /// The trading calendar. Without one, operators open and close the exchange.
    pub calendar: Option<TradingCalendar>,
    /// Whether the file says that operators end the trading days.
    pub(crate) ends_days_by_hand: bool,
    /// The currencies that a new exchange begins with.
    pub currencies: Vec<CurrencyEntry>,
    /// The participants that a new exchange begins with.
    pub participants: Vec<ParticipantEntry>,
    /// Each participant's default self-trade prevention mode, for orders that specify none.
    pub self_trade: BTreeMap<ParticipantId, SelfTrade>,
    /// `customers.self_trade`: the default self-trade prevention of customers when the exchange is founded.
    pub customer_self_trade: SelfTrade,
    /// The accounts that a new exchange begins with.
    pub accounts: Vec<AccountEntry>,
    /// The sessions that may log on.
    pub sessions: Vec<SessionEntry>,
    /// The limits and schedule for sessions that operators create at run time, taken from `[fix]`.
    pub created_sessions: (SessionLimits, SessionSchedule),
    /// The instruments that a new exchange begins with.
    pub instruments: Vec<InstrumentTerms>,
    /// The price corridors (allowed price ranges) and auction settings, for each instrument that configures
    /// them.
    pub price_controls: BTreeMap<InstrumentId, PriceControls>,
    /// The terms of the instruments that have a base asset, a tick table, a rebate or tiers of fees.
    pub markets: BTreeMap<InstrumentId, MarketTerms>,
    pub(crate) named_keys: BTreeMap<InstrumentId, crate::changes::NamedKeys>,
}

impl ApplicationSettings for Venue {}

impl Venue {
    /// The market's time zone: that of its calendar, or UTC.
    #[must_use]
    pub fn zone(&self) -> Zone {
        self.calendar.as_ref().map_or(Zone::UTC, |calendar| calendar.zone().clone())
    }
}

/// The index of used client order ids that each gateway keeps on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ids {
    /// The memory budget, in bytes, for the in-memory filters that let most lookups avoid reading the index
    /// files.
    pub memory: usize,
}

/// The initial capacity limits of the exchange. They determine which commands are rejected. Since rules
/// version 4 they are recorded in the log, where operators can raise them.
#[derive(Clone, Copy, Debug)]
pub struct EngineLimits {
    /// The exclusive upper bound on instrument ids.
    pub instruments: u32,
    /// The exclusive upper bound on session ids.
    pub sessions: u32,
    /// Orders that can rest at the same time, over all books.
    pub resting_orders: u32,
    /// The number of price levels to preallocate across all books. This is only a sizing hint and never
    /// causes a rejection.
    pub levels: u32,
    /// The number of client order ids that an engine remembers, across all sessions.
    pub names: u32,
    /// The exclusive upper bound on participant ids.
    pub participants: u32,
    /// The exclusive upper bound on account ids.
    pub accounts: u32,
    /// The exclusive upper bound on currency ids.
    pub currencies: u32,
    /// The maximum number of positions (pairs of account and instrument).
    pub holdings: u32,
    /// The number of recent trades retained so that they can be busted or corrected.
    pub trades: u32,
}

impl EngineLimits {
    /// The value of a limit.
    #[must_use]
    pub fn get(&self, limit: EngineLimit) -> u32 {
        match limit {
            EngineLimit::Instruments => self.instruments,
            EngineLimit::Sessions => self.sessions,
            EngineLimit::RestingOrders => self.resting_orders,
            EngineLimit::Names => self.names,
            EngineLimit::Accounts => self.accounts,
            EngineLimit::Holdings => self.holdings,
            EngineLimit::Participants => self.participants,
            EngineLimit::Currencies => self.currencies,
            EngineLimit::Trades => self.trades,
        }
    }
}

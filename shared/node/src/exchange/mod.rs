//! The part of the configuration that only an exchange has. It is kept apart so that other applications can
//! build the cluster without the exchange's crates. Its public items are re-exported by `configuration`,
//! `args` and the crate's root.
//!
//! ```text
//!   raw          the keys as they are written
//!   validate     the rules; those of parties, instruments, price_controls and calendar have their own files
//!   market       the validated entries
//!   founding     the commands with which a new exchange begins
//!   definitions  what the log defines
//!   comparison   whether the configuration agrees with the log
//!   disabled     what replaces this module when the feature is off
//! ```

mod calendar;
pub(crate) mod comparison;
pub(crate) mod definitions;
pub mod founding;
mod instruments;
pub(crate) mod market;
mod parties;
mod price_controls;
pub(crate) mod raw;
mod validate;

pub(crate) use validate::{check_founding, validate_market};

use crate::args::{NodeArgs, Started, start_for};
use crate::configuration::{Configuration, ConfigurationError, EngineLimits};
use ::calendar::Zone;
use cluster::Role;
use std::path::Path;
use std::sync::OnceLock;
use wire::terms::EngineLimit;

/// The string that a role's binary prints after its name for `--version`.
#[must_use]
pub fn version() -> &'static str {
    static VERSION: OnceLock<String> = OnceLock::new();
    VERSION.get_or_init(|| format!("{} (rules {})", env!("CARGO_PKG_VERSION"), exchange_schema::KNOWN_RULES))
}

/// Calls [`start_for`] with the exchange's schema.
pub fn start(args: &NodeArgs, role: Role) -> anyhow::Result<Started> {
    start_for(&exchange_schema::ExchangeSchema, args, role)
}

impl Configuration {
    /// Reads and validates the file of an exchange.
    pub fn load(path: &Path) -> Result<Self, ConfigurationError> {
        Self::load_for(&exchange_schema::ExchangeSchema, path)
    }

    /// Parses and validates an exchange's configuration from a string. `path` appears in errors, and relative
    /// paths are resolved against its directory.
    pub fn parse(path: &Path, text: &str) -> Result<Self, ConfigurationError> {
        Self::parse_for(&exchange_schema::ExchangeSchema, path, text)
    }

    /// The market's time zone: that of its calendar, or UTC.
    #[must_use]
    pub fn zone(&self) -> Zone {
        self.calendar.as_ref().map_or(Zone::UTC, |calendar| calendar.zone().clone())
    }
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

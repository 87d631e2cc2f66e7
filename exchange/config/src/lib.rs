//! The exchange's part of `cluster.toml`. The cluster reads the file first, then [`DIALECT`] validates the
//! exchange's keys, and the resulting [`Venue`] travels in the cluster's [`Configuration`].
//!
//! ```text
//!   raw          the keys as they are written
//!   validate     the rules; those of parties, instruments, price_controls, calendar and web have their own files
//!   venue        the validated settings, with the entries of `market`
//!   founding     the commands with which a new exchange begins
//!   definitions  what the log defines
//!   comparison   whether the configuration agrees with the log
//!   changes      the terms that result if the configuration is applied to the log
//!   listing      what an instrument needs of the calendar and the feeds
//!   start        what the binary of a role does first
//! ```

#![forbid(unsafe_code)]

mod calendar;
mod changes;
mod comparison;
mod definitions;
pub mod founding;
mod instruments;
mod listing;
mod market;
mod numbers;
mod parties;
mod price_controls;
mod raw;
mod start;
mod validate;
mod venue;
mod web;

pub use changes::{NamedLimits, PriceProtection};
pub use comparison::{Addition, Comparison, Contradiction, Entry};
pub use definitions::Definitions;
pub use founding::FoundingCommand;
pub use listing::{ItchRange, check_listing};
pub use market::{
    AccountEntry, CurrencyEntry, DropCopyEntry, LimitsEntry, MoneyDeposit, ParticipantEntry, PermissionEntry,
    SessionEntry, SessionLimits, ShareDeposit,
};
pub use numbers::parse_scaled;
pub use start::{node_arguments, start, version};
pub use venue::{EngineLimits, Ids, Venue};
pub use web::{PaymentService, WebSettings};

use node::{Configuration, ConfigurationError, Dialect};
use std::path::Path;

/// The exchange's schema, and the reader of its keys.
pub const DIALECT: Dialect =
    Dialect { schema: &exchange_schema::ExchangeSchema, complete: validate::complete };

const OTHER_DIALECT: &str = "the exchange's code is given only configurations that were read in its dialect";

/// The [`Configuration`] of a cluster that runs the exchange.
pub trait ExchangeConfiguration {
    /// Reads and validates the file of an exchange.
    fn load(path: &Path) -> Result<Configuration, ConfigurationError> {
        Configuration::load_for(DIALECT, path)
    }

    /// Parses and validates an exchange's configuration from a string. `path` appears in errors, and relative
    /// paths are resolved against its directory.
    fn parse(path: &Path, text: &str) -> Result<Configuration, ConfigurationError> {
        Configuration::parse_for(DIALECT, path, text)
    }

    /// The exchange's own settings.
    ///
    /// # Panics
    /// The configuration was not read in the exchange's [`DIALECT`].
    fn venue(&self) -> &Venue;

    /// Like [`Self::venue`], for changing the settings.
    fn venue_mut(&mut self) -> &mut Venue;
}

impl ExchangeConfiguration for Configuration {
    #[inline]
    fn venue(&self) -> &Venue {
        self.application().expect(OTHER_DIALECT)
    }

    fn venue_mut(&mut self) -> &mut Venue {
        self.application_mut().expect(OTHER_DIALECT)
    }
}

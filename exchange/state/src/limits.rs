//! The limits of an exchange, from the configuration.

use exchange::Limits;
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;

/// Extracts the exchange's capacity limits from the cluster's configuration.
#[must_use]
pub fn limits_of(configuration: &Configuration) -> Limits {
    let configured = configuration.venue().engine;
    Limits {
        instruments: configured.instruments,
        sessions: configured.sessions,
        resting_orders: configured.resting_orders,
        names: configured.names,
        accounts: configured.accounts,
        holdings: configured.holdings,
        participants: configured.participants,
        currencies: configured.currencies,
        trades: configured.trades,
        levels: configured.levels,
        ..Limits::default()
    }
}

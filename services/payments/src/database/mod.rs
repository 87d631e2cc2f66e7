//! The database: SQLite in a file, or PostgreSQL by its address.
//!
//! | file | job |
//! |---|---|
//! | `connection` | one way to speak to both |
//! | `migrations`, `*.sql` | the tables, and how an older database becomes a present one |
//! | `checkouts` | pay-ins: load, store, who works at which |
//! | `refunds` | refunds, and the ledger entries that follow from them |
//! | `connected_accounts` | the sellers' accounts at the provider |
//! | `alerts` | money that needs a person, found outside a reconciliation |
//! | `stories` | attempts, webhooks, idempotency keys: what happened |
//! | `pay_outs`, `disputes`, `debtors` | the same for money that leaves |
//! | `account_checks` | identity checks, and what accounts have received |
//! | `ledger_entries` | the ledger's entries |
//! | `rows`, `values` | how columns hold amounts, states and groups of fields |
//! | `reconciliations`, `statements` | what reconciliations have read; their mismatches and postings |
//! | `installation`, `readings` | this installation's mark and key; how far the provider's lists are read |
//! | `recovery` | what goes on when an outage is over |
//! | `search`, `movements` | what staff look for: payments; pay-outs, refunds and disputes |
//! | `mismatches`, `bookings`, `account_statements` | what finance looks at and books by hand; a seller's statement |
//! | `workers` | [`Database`]: runs work for asynchronous callers, since connections block |
//! | `postgres` | one connection to PostgreSQL: time limits, reconnecting |
//! | `address`, `tls`, `server_certificate` | PostgreSQL's URL and TLS, as in libpq |

pub mod account_checks;
pub mod account_statements;
mod address;
pub(crate) mod alerts;
pub mod bookings;
pub mod checkouts;
pub mod connected_accounts;
pub mod connection;
pub mod debtors;
pub mod disputes;
pub(crate) mod installation;
pub mod ledger_entries;
pub mod migrations;
pub mod mismatches;
pub mod movements;
pub mod pay_outs;
mod postgres;
pub(crate) mod readings;
pub mod reconciliations;
pub mod recovery;
mod refunds;
mod rows;
pub mod search;
mod server_certificate;
pub mod statements;
pub mod stories;
mod tls;
pub(crate) mod values;
mod workers;

pub use connection::{Connection, Value};
pub use rows::{FromValue, Row};
pub use workers::Database;

/// Why the database did not do it.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// SQLite refuses.
    #[error("the database: {0}")]
    Sqlite(#[from] rusqlite::Error),
    /// PostgreSQL refuses, or cannot be reached.
    #[error("the database: {}", describe(.0))]
    Postgres(#[from] tokio_postgres::Error),
    /// The URL, or a file that it names, cannot be used.
    #[error("the database's URL: {0}")]
    Address(String),
    /// It is silent, read-only or disconnected. The work was not stored.
    #[error("the database is unavailable: {0}")]
    Unavailable(String),
    /// A row has values that this program never wrote.
    #[error("the database has unexpected content: {0}")]
    Content(String),
    /// It belongs to a later release.
    #[error(
        "the database has version {found}, this program knows up to {known}: install the release that wrote it"
    )]
    TooNew {
        /// The version of its tables.
        found: i64,
        /// The latest known one.
        known: i64,
    },
    /// Too much work waits, or its thread has ended.
    #[error("the database is overloaded")]
    Overloaded,
    /// The commit was not confirmed: the work may or may not be stored.
    #[error("the database did not confirm a commit, so its outcome is unknown: {0}")]
    Commit(String),
}

/// The server's own message, which the outer error hides.
fn describe(error: &tokio_postgres::Error) -> String {
    std::error::Error::source(error).map_or_else(|| error.to_string(), |source| format!("{error}: {source}"))
}

impl DatabaseError {
    /// Whether the same work may be done a moment later, by a database that answers again.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        matches!(self, Self::Overloaded | Self::Commit(_)) || self.is_passing()
    }

    /// Whether the database may soon answer: it is unreachable, starting, read-only, full or slow.
    #[must_use]
    pub fn is_passing(&self) -> bool {
        // Connection, read-only, idle in a transaction, deadlock, resources, lock timeout, cancelled or shut down.
        const PASSING_STATES: [&str; 7] = ["08", "25006", "25P03", "40", "53", "55P03", "57"];
        let Self::Postgres(error) = self else { return matches!(self, Self::Unavailable(_)) };
        if let Some(state) = error.code() {
            return PASSING_STATES.iter().any(|prefix| state.code().starts_with(prefix));
        }
        let io = std::error::Error::source(error).and_then(|source| source.downcast_ref::<std::io::Error>());
        // A rejected certificate arrives as an I/O error too.
        let is_tls = |io: &std::io::Error| io.get_ref().is_some_and(|inner| inner.is::<rustls::Error>());
        error.is_closed() || io.is_some_and(|io| !is_tls(io))
    }
}

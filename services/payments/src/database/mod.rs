//! The service's database: a SQLite file or a PostgreSQL server.
//!
//! | file | job |
//! |---|---|
//! | `connection` | the common interface to both databases |
//! | `migrations`, `*.sql` | the schema and its upgrades |
//! | `checkouts` | loading, storing and leasing checkouts |
//! | `refunds` | refunds and their ledger entries |
//! | `holds`, `held_money` | the releases of held orders; what the balance of `payments-held` consists of |
//! | `connected_accounts` | the sellers' accounts at the provider |
//! | `alerts` | discrepancies found outside a reconciliation |
//! | `stories` | payment histories, received webhooks and idempotency keys |
//! | `pay_outs`, `disputes`, `debtors` | loading and storing pay-outs, disputes and debts |
//! | `account_checks` | identity checks, and the totals that accounts have received |
//! | `ledger_entries` | the service's record of its wallet transfers |
//! | `wallet_operations`, `earlier_operations`, `wallet_bookmark` | what both stores are known to have |
//! | `advances` | what reconciliations had booked before a restore |
//! | `rows`, `values` | conversions between columns and Rust types |
//! | `reconciliations`, `statements` | reconciliation history, mismatches and postings |
//! | `installation`, `readings` | this installation's mark and key; watermarks of the provider's lists |
//! | `recovery` | rescheduling retries after an outage |
//! | `search`, `movements` | staff searches for payments, pay-outs, refunds and disputes |
//! | `staff_forms` | the staff's forms that were carried out, and their logouts |
//! | `mismatches`, `bookings`, `account_statements` | mismatch review, manual bookings, sellers' statements |
//! | `workers` | [`Database`]: runs blocking database work for asynchronous callers |
//! | `postgres` | one PostgreSQL connection, with timeouts and reconnection |
//! | `address`, `tls`, `server_certificate` | PostgreSQL URLs and TLS, with libpq's parameters |

pub mod account_checks;
pub mod account_statements;
mod address;
pub(crate) mod advances;
pub(crate) mod alerts;
pub mod bookings;
pub mod checkouts;
pub mod connected_accounts;
pub mod connection;
pub mod debtors;
pub mod disputes;
pub(crate) mod earlier_operations;
pub(crate) mod held_money;
pub(crate) mod holds;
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
pub(crate) mod refunds;
mod rows;
pub mod search;
mod server_certificate;
pub(crate) mod staff_forms;
pub mod statements;
pub mod stories;
mod tls;
pub(crate) mod values;
pub(crate) mod wallet_bookmark;
pub(crate) mod wallet_operations;
mod workers;

pub(crate) use address::has_password;
pub use connection::{Connection, Value};
pub use rows::{FromValue, Row};
pub use workers::Database;

/// Why a database operation failed.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// SQLite returned an error.
    #[error("the database: {0}")]
    Sqlite(#[from] rusqlite::Error),
    /// PostgreSQL returned an error or is unreachable.
    #[error("the database: {}", describe(.0))]
    Postgres(#[from] tokio_postgres::Error),
    /// The URL, or a file that it names, cannot be used.
    #[error("the database's URL: {0}")]
    Address(String),
    /// The database is unresponsive, read-only or disconnected. The work was not stored.
    #[error("the database is unavailable: {0}")]
    Unavailable(String),
    /// A row has values that this program never wrote.
    #[error("the database has unexpected content: {0}")]
    Content(String),
    /// The schema is from a later release.
    #[error(
        "the database has version {found}, this program knows up to {known}: install the release that wrote it"
    )]
    TooNew {
        /// The database's schema version.
        found: i64,
        /// The latest schema version that this program supports.
        known: i64,
    },
    /// The job queue is full or too slow, or the worker dropped the job.
    #[error("the database is overloaded")]
    Overloaded,
    /// The commit was not confirmed: the work may or may not be stored.
    #[error("the database did not confirm a commit, so its outcome is unknown: {0}")]
    Commit(String),
}

/// Formats an error with its source, because the outer error hides the server's message.
fn describe(error: &tokio_postgres::Error) -> String {
    let Some(source) = std::error::Error::source(error) else { return error.to_string() };
    match server_certificate::remedy(error) {
        Some(remedy) => format!("{error}: {source}. {remedy}"),
        None => format!("{error}: {source}"),
    }
}

impl DatabaseError {
    /// Whether a retry may succeed: after a transient error, an overload or an unconfirmed commit.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        matches!(self, Self::Overloaded | Self::Commit(_)) || self.is_passing()
    }

    /// Whether PostgreSQL rolled the transaction back to resolve a deadlock.
    fn is_deadlock(&self) -> bool {
        matches!(self, Self::Postgres(error) if error.code().is_some_and(|state| state.code() == "40P01"))
    }

    /// Whether the error is transient: the database is unreachable, starting, read-only, full or slow.
    #[must_use]
    pub fn is_passing(&self) -> bool {
        // SQLSTATE prefixes for: connection failure, read-only, idle-in-transaction timeout, deadlock,
        // insufficient resources, lock timeout, and cancellation or shutdown.
        const PASSING_STATES: [&str; 7] = ["08", "25006", "25P03", "40", "53", "55P03", "57"];
        let Self::Postgres(error) = self else { return matches!(self, Self::Unavailable(_)) };
        if let Some(state) = error.code() {
            return PASSING_STATES.iter().any(|prefix| state.code().starts_with(prefix));
        }
        let io = std::error::Error::source(error).and_then(|source| source.downcast_ref::<std::io::Error>());
        // A rejected certificate also surfaces as an I/O error, but is not transient.
        let is_tls = |io: &std::io::Error| io.get_ref().is_some_and(|inner| inner.is::<rustls::Error>());
        error.is_closed() || io.is_some_and(|io| !is_tls(io))
    }
}

//! Reconciliations in the database.
//!
//! A reconciliation may change millions of rows, and payments must not wait for it. It therefore reads
//! without a transaction, and writes its changes as a redo log:
//!
//! 1. It stores its changes as steps, which nothing else reads.
//! 2. It inserts the next number into `reconciliation`. That is the commit. If the number is taken, another
//!    reconciliation has changed what this one read, and it starts again.
//! 3. It applies the steps, each in a short transaction that also deletes the step. If it is killed, the next
//!    reconciliation, or the service, applies the rest before it reads anything.
//!
//! | file | job |
//! |---|---|
//! | `expected` | the ledger's side: what the provider's files should contain |
//! | `load` | reads the history |
//! | `steps` | turns changes into steps, and applies one |
//! | `open_lines` | the stored form of a line |

/// Builds SQLite and PostgreSQL variants of a statement that selects from the JSON array `$1`. Each element is
/// an array itself, and the braces name its positions. The statement is `$before`, then the elements as a
/// table called `item`, then `$after`. Its columns are text in PostgreSQL, so numbers need a cast.
macro_rules! over_rows {
    ($before:literal, { $first:ident = 0 $(, $column:ident = $position:literal)* }, $after:literal) => {{
        macro_rules! from {
            ($elements:literal) => {
                concat!(
                    $before, " (SELECT value->>0 AS ", stringify!($first),
                    $(", value->>", $position, " AS ", stringify!($column),)*
                    " FROM ", $elements, ") AS item ", $after
                )
            };
        }
        $crate::database::reconciliations::Dialects {
            sqlite: from!("jsonb_each($1)"),
            postgres: from!("jsonb_array_elements(CAST(CAST($1 AS TEXT) AS jsonb))"),
        }
    }};
}

pub mod expected;
mod load;
mod open_lines;
mod steps;

pub use load::history;
pub use steps::{Step, steps};

use super::{Connection, DatabaseError, Row, Value};
use crate::reconciliation::history::LineId;
use crate::time::Time;
use node::Clock;
use std::ops::Range;
use std::time::Duration;

/// Rows that one query returns, or one transaction writes.
const BATCH: u32 = 1000;

struct Dialects {
    sqlite: &'static str,
    postgres: &'static str,
}

impl Dialects {
    fn of(&self, connection: &Connection) -> &'static str {
        if connection.is_sqlite() { self.sqlite } else { self.postgres }
    }
}

/// Visits a large result in batches, using keyset pagination. `start` lists the key columns with values that
/// sort before every row. The query's parameters are the last key seen, the batch size, and then
/// `parameters`.
fn for_each_row(
    connection: &mut Connection,
    sql: &'static str,
    start: &[(&str, Value)],
    parameters: &[Value],
    mut visit: impl FnMut(&Row) -> Result<(), DatabaseError>,
) -> Result<(), DatabaseError> {
    let mut all: Vec<Value> = start.iter().map(|(_, value)| value.clone()).chain([BATCH.into()]).collect();
    all.extend_from_slice(parameters);
    loop {
        let rows = connection.query(sql, &all)?;
        rows.iter().try_for_each(&mut visit)?;
        let Some(last) = rows.last().filter(|_| rows.len() == BATCH as usize) else { return Ok(()) };
        for (key, (column, _)) in all.iter_mut().zip(start) {
            *key = last.get(column)?;
        }
    }
}

/// Runs one of a reconciliation's many short transactions. On SQLite it then pauses, because other writers
/// poll for the lock instead of queueing and would otherwise starve.
///
/// Such a transaction updates many rows, so it can deadlock with another bulk update. PostgreSQL then lets
/// the other transaction finish, and this one is repeated a few times before the reconciliation fails.
fn in_turn<T>(
    connection: &mut Connection,
    mut work: impl FnMut(&mut Connection) -> Result<T, DatabaseError>,
) -> Result<T, DatabaseError> {
    const LONGEST_PAUSE: Duration = Duration::from_millis(100);
    const MOST_ATTEMPTS: u32 = 10;
    let clock = Clock::start();
    let began = clock.now();
    let mut attempts = 0;
    let result = loop {
        attempts += 1;
        match connection.transaction(&mut work) {
            Err(error) if error.is_deadlock() && attempts < MOST_ATTEMPTS => {
                tracing::warn!("a reconciliation repeats a step: {error}");
            }
            result => break result?,
        }
    };
    if connection.is_sqlite() {
        std::thread::park_timeout(Duration::from_nanos(clock.now().since(began).0 / 2).min(LONGEST_PAUSE));
    }
    Ok(result)
}

/// A reconciliation that is not committed yet.
#[derive(Clone, Debug)]
pub struct Run {
    number: i64,
    id: String,
    steps: i64,
}

/// What a committed reconciliation records about itself.
#[derive(Clone, Debug)]
pub struct Record {
    /// When it ran.
    pub at: Time,
    /// Whether the run read a new provider statement or fetched from the provider's API.
    pub has_provider_data: bool,
    /// The period that it fetched from the provider's API.
    pub fetched: Option<Range<Time>>,
}

/// A callback, run inside a transaction, for each entry that appears in a statement but is not paid according
/// to the ledger.
pub type AskProvider<'a> = &'a mut dyn FnMut(&mut Connection, &str) -> Result<(), DatabaseError>;

impl Run {
    /// Completes earlier reconciliations, and begins the next one. `id` must be unique to this run.
    ///
    /// # Errors
    /// A database operation failed.
    pub fn begin(
        connection: &mut Connection,
        id: String,
        ask: AskProvider<'_>,
    ) -> Result<Self, DatabaseError> {
        // Read the last reconciliation's number before anything else. This run commits by claiming the next
        // number. If another reconciliation commits in the meantime, it takes that number, so this run cannot
        // commit results based on stale reads.
        let last =
            connection.value("SELECT MAX(reconciliation_number) FROM reconciliation", &[])?.unwrap_or(0);
        while in_turn(connection, convert_old_lines)? {}
        complete(connection, ask)?;
        Ok(Self { number: last + 1, id, steps: 0 })
    }

    /// The reconciliation number that this run will claim when it commits.
    #[must_use]
    pub fn number(&self) -> i64 {
        self.number
    }

    /// Appends a step to this run's redo log.
    ///
    /// # Errors
    /// A database operation failed.
    pub fn add(&mut self, connection: &mut Connection, step: Step) -> Result<(), DatabaseError> {
        self.steps += 1;
        let values =
            [self.number.into(), (&self.id).into(), self.steps.into(), step.kind.into(), step.rows.into()];
        let sql = "INSERT INTO reconciliation_step (reconciliation_number, run_id, step_number, step_kind, content) VALUES ($1, $2, $3, $4, $5)";
        in_turn(connection, |connection| connection.execute(sql, &values).map(drop))
    }

    /// Commits the run by claiming its number. Returns `false` if another reconciliation claimed it first.
    ///
    /// # Errors
    /// A database operation failed.
    pub fn commit(self, connection: &mut Connection, record: &Record) -> Result<bool, DatabaseError> {
        let (from, until) = record.fetched.as_ref().map(|period| (period.start, period.end)).unzip();
        let sql = "INSERT INTO reconciliation (reconciliation_number, run_id, reconciled_at, has_provider_data, fetched_from, fetched_until)
                   VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT DO NOTHING";
        let values = [
            self.number.into(),
            self.id.into(),
            record.at.into(),
            record.has_provider_data.into(),
            from.into(),
            until.into(),
        ];
        connection.transaction(|connection| Ok(connection.execute(sql, &values)? > 0))
    }
}

/// Returns the oldest redo-log step whose reconciliation number has been committed. Concurrent runs can store
/// steps under the same number, but only one commits. The caller applies the step if `run_id` equals
/// `committed_run`, and discards it otherwise.
fn next_step(connection: &mut Connection) -> Result<Option<Row>, DatabaseError> {
    connection.query_one(
        "SELECT s.reconciliation_number, s.run_id, s.step_number, r.run_id AS committed_run, r.reconciled_at FROM reconciliation_step s
         JOIN reconciliation r ON r.reconciliation_number = s.reconciliation_number
         ORDER BY s.reconciliation_number, s.run_id, s.step_number LIMIT 1",
        &[],
    )
}

/// Whether any reconciliation steps are still to be applied or discarded.
///
/// # Errors
/// A database operation failed.
pub fn is_incomplete(connection: &mut Connection) -> Result<bool, DatabaseError> {
    Ok(next_step(connection)?.is_some())
}

/// Applies or discards one step. Returns `false` if there is none. Safe to call from several processes
/// concurrently.
///
/// # Errors
/// A database operation failed.
pub fn advance(connection: &mut Connection, ask: AskProvider<'_>) -> Result<bool, DatabaseError> {
    let Some(next) = next_step(connection)? else { return Ok(false) };
    let (run_id, at): (String, Time) = (next.get("run_id")?, next.get("reconciled_at")?);
    let is_committed = run_id == next.get::<String>("committed_run")?;
    let key = [
        next.get::<i64>("reconciliation_number")?.into(),
        run_id.into(),
        next.get::<i64>("step_number")?.into(),
    ];
    in_turn(connection, |connection| {
        let sql = "DELETE FROM reconciliation_step WHERE reconciliation_number = $1 AND run_id = $2 AND step_number = $3
                   RETURNING step_kind, content";
        match connection.query_one(sql, &key)? {
            Some(row) if is_committed => {
                steps::apply(connection, &row.get::<String>("step_kind")?, row.get("content")?, at, ask)
            }
            _ => Ok(()),
        }
    })?;
    Ok(true)
}

/// Applies all committed steps.
///
/// # Errors
/// A database operation failed.
pub fn complete(connection: &mut Connection, ask: AskProvider<'_>) -> Result<(), DatabaseError> {
    while advance(connection, ask)? {}
    Ok(())
}

/// Migrates one batch of statement lines from `statement_line`, the table used before version 5 of the
/// database schema, to `counted_line`. Returns `false` if none were left.
fn convert_old_lines(connection: &mut Connection) -> Result<bool, DatabaseError> {
    let old = connection.query(
        "UPDATE statement_line SET is_copied = TRUE WHERE line_identity IN
         (SELECT line_identity FROM statement_line WHERE NOT is_copied LIMIT $1 {lock}) RETURNING line_identity",
        &[BATCH.into()],
    )?;
    let id = |row: &Row| Ok([LineId::of(&row.get::<String>("line_identity")?).to_string()]);
    let ids = old.iter().map(id).collect::<Result<Vec<_>, DatabaseError>>()?;
    // Set `is_itemized`, which says that a line has already been added to the total of the provider's pay-out
    // that includes it. The pay-outs of these old lines may have reached the bank long ago, and must not be
    // expected there again.
    let sql = over_rows!(
        "INSERT INTO counted_line (line_id, occurrences, is_itemized) SELECT line_id, 1, TRUE FROM",
        { line_id = 0 },
        "WHERE TRUE ON CONFLICT DO NOTHING"
    );
    connection.execute(sql.of(connection), &[serde_json::json!(ids).to_string().into()])?;
    Ok(!old.is_empty())
}

/// When the provider's transactions, from a statement file or its API, were last reconciled.
///
/// # Errors
/// A database operation failed.
pub fn last_time(connection: &mut Connection) -> Result<Option<Time>, DatabaseError> {
    connection.value(
        "SELECT COALESCE((SELECT MAX(reconciled_at) FROM reconciliation WHERE has_provider_data),
         (SELECT MAX(read_at) FROM statement WHERE format IN ('Stripe', 'Adyen')))",
        &[],
    )
}

/// The overall period fetched from the provider's API so far, and the time of the latest fetch.
///
/// # Errors
/// A database operation failed.
pub fn fetched(connection: &mut Connection) -> Result<Option<(Range<Time>, Time)>, DatabaseError> {
    let row = connection.query_one(
        "SELECT MIN(fetched_from) AS began, MAX(fetched_until) AS ended, MAX(reconciled_at) AS fetched_at FROM reconciliation WHERE fetched_until IS NOT NULL",
        &[],
    )?;
    let Some(row) = row else { return Ok(None) };
    let Some(from) = row.get::<Option<Time>>("began")? else { return Ok(None) };
    Ok(Some((from..row.get("ended")?, row.get("fetched_at")?)))
}

/// When the first checkout or pay-out was requested.
///
/// # Errors
/// A database operation failed.
pub fn first_payment(connection: &mut Connection) -> Result<Option<Time>, DatabaseError> {
    connection.value(
        "SELECT MIN(first) FROM (SELECT MIN(created_at) AS first FROM payment_event UNION SELECT MIN(created_at) FROM pay_out) firsts",
        &[],
    )
}

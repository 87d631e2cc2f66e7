//! The table `wallet_operation`: each operation that the service has planned or found in the wallet, and
//! whether both stores have it.
//!
//! ```text
//!   PLANNED ──▶ ANSWERED ──▶ EXECUTED ──▶ LOST ──▶ a repair sends it again: ANSWERED
//!                  └──▶ REJECTED   ▲
//!   a posting without a row: FORGOTTEN, until the database has booked it again
//! ```

use super::{Connection, DatabaseError, Row, Value, statements, wallet_bookmark};
use crate::books::{Cause, Operation};
use crate::money::{Amount, Currency};
use crate::time::Time;
use crate::wallet::postings::PostedOperation;
use crate::wallet::{LegsTransfer, OperationKind};

/// The number of forgotten operations that one transaction resolves.
const BATCH: u32 = 500;

/// What is known about an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// It may have been sent, but nothing in the database depends on it.
    Planned,
    /// The result of a request is stored, and has not been compared with the wallet yet.
    Answered,
    Executed,
    /// The wallet has rejected it, which has consumed its id.
    Rejected,
    /// The database relies on it, but the wallet does not have it.
    Lost,
    /// The wallet has it, but the database has not booked it.
    Forgotten,
}

impl State {
    pub(crate) const NAMES: [(Self, &'static str); 6] = [
        (Self::Planned, "PLANNED"),
        (Self::Answered, "ANSWERED"),
        (Self::Executed, "EXECUTED"),
        (Self::Rejected, "REJECTED"),
        (Self::Lost, "LOST"),
        (Self::Forgotten, "FORGOTTEN"),
    ];
}

/// A row of the table.
#[derive(Clone, Debug)]
pub(crate) struct Recorded {
    pub(crate) operation: Operation,
    pub(crate) state: State,
    version: i64,
    /// The position in the wallet's log, or 0 if it is not known.
    pub(crate) position: i64,
    pub(crate) executed_at: Time,
    /// Whether a ledger entry or a pay-out records the operation as executed.
    pub(crate) is_relied_on: bool,
    /// What a forgotten operation has moved, once a repair has given up booking it.
    pub(crate) movement: Option<LegsTransfer>,
    /// The mismatch that staff have been given for the operation.
    pub(crate) mismatch: Option<String>,
}

/// SQL that tells whether the database records the operation `o` as executed.
macro_rules! is_relied_on {
    () => {
        "CASE o.kind WHEN 'HOLD' THEN EXISTS (SELECT 1 FROM pay_out p WHERE p.pay_out_id = o.subject AND p.hold_state IS NOT NULL AND NOT p.is_owed)
         WHEN 'VOID' THEN EXISTS (SELECT 1 FROM pay_out p WHERE p.pay_out_id = o.subject AND p.hold_state = 'RELEASED')
         ELSE EXISTS (SELECT 1 FROM ledger_entry e WHERE e.transaction_id = o.transaction_id AND e.confirmed_at IS NOT NULL) END"
    };
}

macro_rules! select {
    ($($rest:expr),*) => {
        concat!(
            "SELECT transaction_id, kind, cause, operation_state, version, wallet_position, executed_at, movement, mismatch_id, ",
            is_relied_on!(),
            " AS is_relied_on FROM wallet_operation o ",
            $($rest),*
        )
    };
}

/// SQL that selects the rows of the index `wallet_operation_open`. SQLite uses a partial index only for
/// queries that repeat its condition.
macro_rules! where_open {
    () => {
        "WHERE operation_state IN ('ANSWERED', 'LOST', 'FORGOTTEN') "
    };
}

/// SQL that leaves out the operations whose mismatch staff have closed.
macro_rules! is_not_closed {
    () => {
        "AND NOT EXISTS (SELECT 1 FROM mismatch m WHERE m.mismatch_id = o.mismatch_id AND m.closed_at IS NOT NULL) "
    };
}

/// The stored form of a movement: the currency, and each account with its amount.
type StoredMovement = (String, Vec<(String, String)>);

fn movement_of(id: &str, text: &str) -> Option<LegsTransfer> {
    let (currency, legs) = serde_json::from_str::<StoredMovement>(text).ok()?;
    let legs = legs.into_iter().map(|(account, amount)| Some((account, Amount::parse(&amount).ok()?)));
    Some(LegsTransfer::new(id.to_owned(), legs.collect::<Option<_>>()?, Currency::from_code(&currency)?))
}

fn recorded_of(row: &Row) -> Result<Recorded, DatabaseError> {
    let id: String = row.get("transaction_id")?;
    let invalid = || DatabaseError::Content(format!("the wallet operation {id}"));
    let cause = serde_json::from_str(&row.get::<String>("cause")?).map_err(|_| invalid())?;
    let movement = row.get::<Option<String>>("movement")?;
    Ok(Recorded {
        movement: movement.map(|text| movement_of(&id, &text).ok_or_else(invalid)).transpose()?,
        operation: Operation { id, kind: row.get("kind")?, cause },
        state: row.get("operation_state")?,
        version: row.get("version")?,
        position: row.get::<Option<i64>>("wallet_position")?.unwrap_or_default(),
        executed_at: row.get("executed_at")?,
        is_relied_on: row.get("is_relied_on")?,
        mismatch: row.get("mismatch_id")?,
    })
}

fn query(
    connection: &mut Connection,
    sql: &'static str,
    values: &[Value],
) -> Result<Vec<Recorded>, DatabaseError> {
    connection.query(sql, values)?.iter().map(recorded_of).collect()
}

/// Inserts a row, unless the operation has one.
fn insert(
    connection: &mut Connection,
    Operation { id, kind, cause }: &Operation,
    state: State,
    position: Option<i64>,
    at: Time,
) -> Result<(), DatabaseError> {
    let sql = "INSERT INTO wallet_operation (transaction_id, kind, subject, cause, is_decision, operation_state, version, wallet_position,
               executed_at) VALUES ($1, $2, $3, $4, $5, $6, 0, $7, $8) ON CONFLICT DO NOTHING";
    let (subject, text) = (cause.subject().into(), cause.to_json().to_string().into());
    let is_decision = cause.is_decision().into();
    let values =
        [id.into(), (*kind).into(), subject, text, is_decision, state.into(), position.into(), at.into()];
    connection.execute(sql, &values).map(drop)
}

/// One request for an operation. Several instances can have one in flight at a time.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    operation: Operation,
    /// How many responses for the operation were stored before this attempt was planned.
    answers: i64,
}

/// Records an operation before it is sent.
pub(crate) fn plan(
    connection: &mut Connection,
    operation: &Operation,
    now: Time,
) -> Result<Attempt, DatabaseError> {
    insert(connection, operation, State::Planned, None, now)?;
    let sql = "SELECT answers FROM wallet_operation WHERE transaction_id = $1 AND kind = $2";
    let answers = connection.count(sql, &[(&operation.id).into(), operation.kind.into()])?;
    Ok(Attempt { operation: operation.clone(), answers })
}

/// Records that the result of an attempt is being stored, whatever that result is. Returns `false` if the result
/// is stale: another attempt's was stored since this one was planned, or the database was restored to before the plan.
pub(crate) fn answer(
    connection: &mut Connection,
    Attempt { operation, answers }: &Attempt,
    now: Time,
) -> Result<bool, DatabaseError> {
    let counted = connection.execute(
        "UPDATE wallet_operation SET answers = answers + 1 WHERE transaction_id = $1 AND kind = $2 AND answers = $3",
        &[(&operation.id).into(), operation.kind.into(), (*answers).into()],
    )?;
    let sql =
        "UPDATE wallet_operation SET operation_state = 'ANSWERED', version = version + 1, executed_at = $3
               WHERE transaction_id = $1 AND kind = $2 AND operation_state IN ('PLANNED', 'ANSWERED')";
    connection.execute(sql, &[(&operation.id).into(), operation.kind.into(), now.into()])?;
    Ok(counted > 0)
}

/// Records the loss of an operation that an earlier release has sent.
pub(crate) fn record_lost(
    connection: &mut Connection,
    operation: &Operation,
    at: Time,
) -> Result<(), DatabaseError> {
    insert(connection, operation, State::Lost, None, at)
}

/// Records the operations that a page of the wallet's postings shows.
pub(crate) fn record_posted(
    connection: &mut Connection,
    page: &[(Cause, PostedOperation)],
    now: Time,
) -> Result<(), DatabaseError> {
    let mut has_forgotten = false;
    for (cause, posted) in page {
        has_forgotten |= !record_one(connection, posted, cause, now)?;
    }
    // An operation that has a row but is not booked is normally in flight. If the database was restored, it was
    // in flight at the time of the backup, and its result is forgotten too.
    let sql = concat!(
        "UPDATE wallet_operation AS o SET operation_state = 'FORGOTTEN' WHERE transaction_id = $1 AND kind = $2 AND NOT ",
        is_relied_on!()
    );
    for (_, posted) in page.iter().filter(|_| has_forgotten) {
        connection.execute(sql, &[(&posted.id).into(), posted.kind.into()])?;
    }
    if has_forgotten {
        wallet_bookmark::suspect_restore(connection, now)?;
    }
    Ok(())
}

/// Returns whether the operation had a row. Without one, the database has forgotten it.
fn record_one(
    connection: &mut Connection,
    posted: &PostedOperation,
    cause: &Cause,
    now: Time,
) -> Result<bool, DatabaseError> {
    let row = connection.query_one(
        "UPDATE wallet_operation SET operation_state = CASE operation_state WHEN 'FORGOTTEN' THEN 'FORGOTTEN' ELSE 'EXECUTED' END,
         version = version + 1, wallet_position = $3, executed_at = $4 WHERE transaction_id = $1 AND kind = $2
         RETURNING operation_state, mismatch_id",
        &[(&posted.id).into(), posted.kind.into(), posted.position.into(), posted.at.into()],
    )?;
    let Some(row) = row else {
        let operation = Operation { id: posted.id.clone(), kind: posted.kind, cause: cause.clone() };
        return insert(connection, &operation, State::Forgotten, Some(posted.position), posted.at)
            .map(|()| false);
    };
    if row.get::<State>("operation_state")? == State::Executed {
        close_mismatch(connection, row.get::<Option<String>>("mismatch_id")?.as_deref(), now)?;
    }
    Ok(true)
}

pub(crate) fn close_mismatch(
    connection: &mut Connection,
    id: Option<&str>,
    now: Time,
) -> Result<(), DatabaseError> {
    let Some(id) = id else { return Ok(()) };
    statements::close_mismatch(connection, id, "the wallet and the payment database agree now", now).map(drop)
}

/// Changes an operation's state, unless its row has changed since it was loaded. `at` is its position and time
/// in the wallet, if the wallet has it.
pub(crate) fn set_state(
    connection: &mut Connection,
    recorded: &Recorded,
    state: State,
    at: Option<(i64, Time)>,
) -> Result<(), DatabaseError> {
    let Operation { id, kind, .. } = &recorded.operation;
    let (position, time) = at.unzip();
    let time = time.unwrap_or(recorded.executed_at);
    connection.execute(
        "UPDATE wallet_operation SET operation_state = $4, version = version + 1, wallet_position = $5, executed_at = $6, mismatch_id = NULL
         WHERE transaction_id = $1 AND kind = $2 AND version = $3",
        &[id.into(), (*kind).into(), recorded.version.into(), state.into(), position.into(), time.into()],
    )?;
    Ok(())
}

/// Resolves a forgotten marker, whose release the database has taken over. It has no ledger entry that could show that.
pub(crate) fn accept_marker(
    connection: &mut Connection,
    marker: &Operation,
    now: Time,
) -> Result<(), DatabaseError> {
    let stored = load(connection, &marker.id, marker.kind)?.filter(|stored| stored.state == State::Forgotten);
    let Some(stored) = stored else { return Ok(()) };
    close_mismatch(connection, stored.mismatch.as_deref(), now)?;
    set_state(connection, &stored, State::Executed, Some((stored.position, stored.executed_at)))
}

/// Hands a lost or forgotten operation over to staff. From then on, only the open mismatch stops money.
pub(crate) fn hand_over(
    connection: &mut Connection,
    operation: &Operation,
    movement: &LegsTransfer,
    mismatch: &str,
) -> Result<(), DatabaseError> {
    let legs = movement.legs.iter().map(|(account, amount)| (account.clone(), amount.to_plain_text()));
    let stored: StoredMovement = (movement.currency.code().to_owned(), legs.collect());
    let sql =
        "UPDATE wallet_operation SET mismatch_id = $3, movement = $4 WHERE transaction_id = $1 AND kind = $2";
    let stored = serde_json::json!(stored).to_string();
    connection
        .execute(sql, &[(&operation.id).into(), operation.kind.into(), mismatch.into(), stored.into()])
        .map(drop)
}

/// Loads one operation.
pub(crate) fn load(
    connection: &mut Connection,
    id: &str,
    kind: OperationKind,
) -> Result<Option<Recorded>, DatabaseError> {
    Ok(query(connection, select!("WHERE transaction_id = $1 AND kind = $2"), &[id.into(), kind.into()])?
        .pop())
}

/// Loads one operation, and locks its row until the transaction ends.
pub(crate) fn lock(
    connection: &mut Connection,
    operation: &Operation,
) -> Result<Option<Recorded>, DatabaseError> {
    let sql = select!("WHERE transaction_id = $1 AND kind = $2 {lock}");
    Ok(query(connection, sql, &[(&operation.id).into(), operation.kind.into()])?.pop())
}

/// The answered, lost or forgotten operations in their original order, except those whose mismatch staff have
/// closed.
pub(crate) fn in_state(connection: &mut Connection, state: State) -> Result<Vec<Recorded>, DatabaseError> {
    let sql = select!(where_open!(), is_not_closed!(), "AND operation_state = $1");
    let mut found = query(connection, sql, &[state.into()])?;
    found.sort_by_key(|recorded| (recorded.position, recorded.executed_at, recorded.operation.kind));
    Ok(found)
}

/// The causes of the forgotten operations of one checkout, pay-out, dispute or debtor, oldest first.
pub(crate) fn forgotten_causes(
    connection: &mut Connection,
    subject: &str,
) -> Result<Vec<Cause>, DatabaseError> {
    let sql =
        select!(where_open!(), "AND operation_state = 'FORGOTTEN' AND subject = $1 ORDER BY wallet_position");
    Ok(query(connection, sql, &[subject.into()])?
        .into_iter()
        .map(|recorded| recorded.operation.cause)
        .collect())
}

/// The newest operations that the wallet was seen to have, after skipping `skipped` of them.
pub(crate) fn newest(
    connection: &mut Connection,
    skipped: u32,
    count: u32,
) -> Result<Vec<Recorded>, DatabaseError> {
    let sql = select!(
        "WHERE wallet_position IS NOT NULL ORDER BY wallet_position DESC, transaction_id, kind LIMIT $1 OFFSET $2"
    );
    query(connection, sql, &[count.into(), skipped.into()])
}

/// Resolves forgotten operations that the database has booked again, and gives their ledger entries the
/// original dates. A hold that was voided has moved no money, so it needs no booking. Returns whether more
/// may be left.
pub(crate) fn resolve_forgotten(connection: &mut Connection, now: Time) -> Result<bool, DatabaseError> {
    let sql = select!(
        where_open!(),
        "AND operation_state = 'FORGOTTEN' AND (",
        is_relied_on!(),
        " OR EXISTS (SELECT 1 FROM wallet_operation v WHERE v.transaction_id = o.transaction_id AND v.kind = 'VOID'
          AND v.wallet_position IS NOT NULL)) LIMIT $1"
    );
    let booked = query(connection, sql, &[BATCH.into()])?;
    for recorded in &booked {
        set_state(connection, recorded, State::Executed, Some((recorded.position, recorded.executed_at)))?;
        close_mismatch(connection, recorded.mismatch.as_deref(), now)?;
        if matches!(recorded.operation.kind, OperationKind::Transfer | OperationKind::Post) {
            connection.execute(
                "UPDATE ledger_entry SET confirmed_at = $2, booked_at = CASE WHEN booked_at > $2 THEN $2 ELSE booked_at END
                 WHERE transaction_id = $1 AND confirmed_at > $2",
                &[(&recorded.operation.id).into(), recorded.executed_at.into()],
            )?;
        }
    }
    Ok(booked.len() == BATCH as usize)
}

/// The differences between the database and the wallet that stop money.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Differences {
    lost: i64,
    forgotten: i64,
    /// The open mismatches that a repair has raised.
    mismatches: i64,
    /// Whether one of the forgotten operations is a [decision](Cause::is_decision).
    pub(crate) has_decision: bool,
}

impl Differences {
    pub(crate) fn is_empty(self) -> bool {
        self == Self::default()
    }

    /// Whether there is a difference that no repair has handed over to staff.
    pub(crate) fn needs_repair(self) -> bool {
        self.lost + self.forgotten > 0
    }

    /// What is wrong and what to do, as the second half of a sentence. `None` if there is no difference.
    pub(crate) fn describe(self) -> Option<String> {
        let Self { lost, forgotten, mismatches, .. } = self;
        let repair = "run `lockstep payments repair`";
        Some(match (lost, forgotten, mismatches) {
            (0, 0, 0) => return None,
            (0, 0, _) => format!("a restore has left mismatches ({mismatches}): book or close them"),
            (0, ..) => format!(
                "the database lacks operations ({forgotten}) that the service has made in the wallet: {repair}"
            ),
            _ => format!("the wallet has lost operations ({lost}) that it had confirmed: {repair}"),
        })
    }
}

pub(crate) fn differences(connection: &mut Connection) -> Result<Differences, DatabaseError> {
    let sql = concat!(
        "SELECT operation_state, is_decision, COUNT(*) - COUNT(mismatch_id) AS count FROM wallet_operation o ",
        where_open!(),
        is_not_closed!(),
        "GROUP BY operation_state, is_decision"
    );
    let mut found = Differences::default();
    for row in connection.query(sql, &[])? {
        match row.get("operation_state")? {
            State::Lost => found.lost += row.get::<i64>("count")?,
            State::Forgotten => {
                found.forgotten += row.get::<i64>("count")?;
                found.has_decision |= row.get::<bool>("is_decision")?;
            }
            _ => {}
        }
    }
    found.mismatches = connection
        .count("SELECT COUNT(*) FROM mismatch WHERE statement_name = 'restore' AND closed_at IS NULL", &[])?;
    Ok(found)
}

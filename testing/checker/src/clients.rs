//! Compares the clients' records with the history and the events.

use crate::bits::NumberSet;
use crate::check::{CheckError, Logger, ProgressReporter, Sessions};
use crate::events::ExpectedReports;
use crate::orders::{Order, Orders};
use crate::promise::{Loss, MAX_WORDS, Promise, Verdict};
use crate::reports::Report;
use exchange_messages::{ClOrdId, OrderId};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use wire::{Nanos, SessionId};

/// The columns of `executions.csv`, in the order in which fields are passed on.
const EXECUTIONS: [&str; 10] = [
    "client",
    "exec_id",
    "cl_ord_id",
    "order_id",
    "exec_type",
    "ord_status",
    "last_qty",
    "last_px",
    "cum_qty",
    "leaves_qty",
];
/// Optional columns: `Y` if the exchange marked the report as a possible repetition, and the time of receipt
/// by the client's clock.
const EXECUTIONS_MORE: [&str; 2] = ["poss_resend", "received_ns"];
/// The columns of `requests.csv`, in the order in which fields are passed on.
const REQUESTS: [&str; 5] = ["client", "cl_ord_id", "kind", "outcome", "order_id"];
/// Optional column: the time of the first answer by the client's clock.
const REQUESTS_MORE: [&str; 1] = ["first_report_ns"];

/// The record files of all runs.
pub(crate) struct ClientRecords {
    requests: Vec<PathBuf>,
    executions: Vec<PathBuf>,
}

impl ClientRecords {
    /// Finds the two files of each directory.
    pub(crate) fn find(directories: &[PathBuf], verdict: &mut Verdict) -> Result<Self, CheckError> {
        let mut records = Self { requests: Vec::new(), executions: Vec::new() };
        for directory in directories {
            let mut found = 0;
            for (name, list) in
                [("requests.csv", &mut records.requests), ("executions.csv", &mut records.executions)]
            {
                let path = directory.join(name);
                if path.exists() {
                    found += 1;
                    list.push(path);
                } else {
                    verdict.notes.push(format!("there is no {name} in {}", directory.display()));
                }
            }
            if found == 0 {
                return Err(CheckError::NoRecords { directory: directory.clone() });
            }
        }
        Ok(records)
    }
}

/// Compares records with the checked history and events.
struct RecordChecker<'a> {
    expected: &'a ExpectedReports,
    orders: &'a Orders,
    sessions: BTreeMap<Vec<u8>, SessionId>,
    /// Numbers of correct reports that a client has received.
    correct: NumberSet,
    /// Fingerprints of false reports, by number.
    false_fingerprints: HashMap<u64, u64, FxBuildHasher>,
    /// The first false reports. Their messages are completed with the journals' versions.
    false_reports: Vec<(u64, String)>,
    more_false: u64,
    scratch: Vec<u8>,
    verdict: &'a mut Verdict,
}

/// Checks all records. Without `sessions`, each client's session is the one of most of its correct reports.
pub(crate) fn check(
    records: &ClientRecords,
    sessions: Option<&Sessions>,
    expected: &ExpectedReports,
    orders: &Orders,
    loggers: &[Logger],
    verdict: &mut Verdict,
    progress: &mut ProgressReporter<'_>,
) -> Result<(), CheckError> {
    let sessions = match sessions {
        Some(sessions) => sessions.iter().map(|(name, id)| (name.as_bytes().to_vec(), *id)).collect(),
        None => derive_sessions(records, expected, verdict, progress)?,
    };
    let mut checker = RecordChecker {
        expected,
        orders,
        sessions,
        correct: NumberSet::default(),
        false_fingerprints: HashMap::default(),
        false_reports: Vec::new(),
        more_false: 0,
        scratch: Vec::new(),
        verdict,
    };
    let mut rows = 0;
    for path in &records.executions {
        let torn = for_each_row(path, EXECUTIONS, EXECUTIONS_MORE, |row, [marked, received]| {
            rows += 1;
            progress.report("clients", "executions", rows);
            checker.execution(row, *marked == b"Y", time(received));
            Ok(())
        })?;
        checker.report_torn(path, torn);
    }
    for path in &records.requests {
        let torn = for_each_row(path, REQUESTS, REQUESTS_MORE, |row, [answered]| {
            rows += 1;
            progress.report("clients", "requests", rows);
            checker.request(row, time(answered))
        })?;
        checker.report_torn(path, torn);
    }
    checker.report_false(loggers)
}

/// Derives each client's session, which is the one of most of its correct reports.
fn derive_sessions(
    records: &ClientRecords,
    expected: &ExpectedReports,
    verdict: &mut Verdict,
    progress: &mut ProgressReporter<'_>,
) -> Result<BTreeMap<Vec<u8>, SessionId>, CheckError> {
    let mut votes: BTreeMap<Vec<u8>, BTreeMap<SessionId, u64>> = BTreeMap::new();
    let (mut scratch, mut rows) = (Vec::new(), 0);
    for path in &records.executions {
        for_each_row(path, EXECUTIONS, [], |row, _| {
            rows += 1;
            progress.report("clients", "executions, to learn the sessions", rows);
            let known = number(row[1]).and_then(|number| expected.get(number));
            if let Some((session, fingerprint)) = known
                && fingerprint == report(row).fingerprint(&mut scratch)
            {
                if !votes.contains_key(row[0]) {
                    votes.insert(row[0].to_vec(), BTreeMap::new());
                }
                if let Some(votes) = votes.get_mut(row[0]) {
                    *votes.entry(session).or_default() += 1;
                }
            }
            Ok(())
        })?;
    }
    let mut sessions = BTreeMap::new();
    let mut owners: BTreeMap<SessionId, Vec<u8>> = BTreeMap::new();
    for (client, votes) in votes {
        let Some((session, _)) = votes.into_iter().max_by_key(|(_, votes)| *votes) else { continue };
        if let Some(other) = owners.insert(session, client.clone()) {
            verdict.add(Promise::NothingFalse, || {
                format!("{} and {} both hold the reports of session {session}", text(&other), text(&client))
            });
        }
        sessions.insert(client, session);
    }
    Ok(sessions)
}

fn report<'a>(row: &[&'a [u8]; EXECUTIONS.len()]) -> Report<'a> {
    let [_, _, name, order_id, exec_type, ord_status, last_qty, last_px, cum_qty, leaves_qty] = *row;
    Report { name, order_id, exec_type, ord_status, last_qty, last_px, cum_qty, leaves_qty }
}

fn number(text: &[u8]) -> Option<u64> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

fn time(text: &[u8]) -> Option<Nanos> {
    number(text).map(Nanos)
}

fn text(bytes: &[u8]) -> String {
    bytes.escape_ascii().to_string()
}

impl RecordChecker<'_> {
    fn report_torn(&mut self, path: &Path, torn: bool) {
        if torn {
            self.verdict.notes.push(format!("the last row of {} is torn, and was left out", path.display()));
        }
    }

    fn execution(&mut self, row: &[&[u8]; EXECUTIONS.len()], marked: bool, received: Option<Nanos>) {
        // Reports that a gateway produced by itself have another form of ExecID, and are in no log.
        let Some(exec_id) = number(row[1]) else {
            self.verdict.counts.edge_reports += 1;
            return;
        };
        self.verdict.counts.reports += 1;
        let given_up = |loss: &Loss| received.is_some_and(|at| loss.covers_event(at, exec_id));
        if self.verdict.losses.iter().any(given_up) {
            self.verdict.counts.reports_given_up += 1;
            return;
        }
        let (client, report) = (row[0], report(row));
        if let Some(order) = number(report.order_id)
            && !self.orders.holds_order(OrderId(order))
        {
            self.verdict.add(Promise::NothingLost, || {
                let client = text(client);
                format!("{client} holds report {exec_id} on {report}, and the history has no such order")
            });
        }
        let fingerprint = report.fingerprint(&mut self.scratch);
        let session = self.sessions.get(client).copied();
        let kept = self.expected.get(exec_id);
        if session.is_some() && kept == session.map(|session| (session, fingerprint)) {
            let again = !self.correct.insert(exec_id);
            self.verdict.counts.repeated += u64::from(again);
            if again && !marked {
                self.verdict.add(Promise::NothingFalse, || {
                    format!(
                        "{} holds report {exec_id} twice, and the second was not marked as a repetition",
                        text(client)
                    )
                });
            }
            if self.false_fingerprints.contains_key(&exec_id) {
                self.report_conflict(exec_id, client);
            }
            return;
        }
        let other = self.false_fingerprints.insert(exec_id, fingerprint);
        if self.correct.holds(exec_id) || other.is_some_and(|other| other != fingerprint) {
            self.report_conflict(exec_id, client);
        }
        if self.false_reports.len() == MAX_WORDS {
            self.more_false += 1;
            return;
        }
        let whose = session.map_or("no known session".to_owned(), |session| format!("session {session}"));
        let finding = format!("{} ({whose}) received report {exec_id} as {report}", text(client));
        self.false_reports.push((exec_id, finding));
    }

    fn report_conflict(&mut self, exec_id: u64, client: &[u8]) {
        self.verdict.add(Promise::NothingFalse, || {
            format!("two different reports have the number {exec_id}; {} holds one of them", text(client))
        });
    }

    fn request(&mut self, row: &[&[u8]; REQUESTS.len()], answered: Option<Nanos>) -> Result<(), String> {
        let [client, name, kind, outcome, order_id] = *row;
        let new = kind.starts_with(b"new");
        let cl_ord_id = ClOrdId::encode(name).map_err(|error| format!("\"{}\" {error}", text(name)))?;
        let session = self.sessions.get(client).copied();
        match outcome {
            b"accepted" | b"partially_filled" | b"filled" | b"cancelled" | b"expired" if new => {
                self.verdict.counts.acknowledged += 1;
                let reported = number(order_id).map(OrderId);
                let given_up = |loss: &Loss| {
                    answered.zip(reported).is_some_and(|(at, order)| loss.covers_frame(at, order.0))
                };
                if self.verdict.losses.iter().any(given_up) {
                    self.verdict.counts.acknowledged_given_up += 1;
                    return Ok(());
                }
                let order = session.and_then(|session| self.orders.get(&(session, cl_ord_id)));
                if let Some(finding) = self.lost(session, order, reported) {
                    self.verdict.add(Promise::NothingLost, || {
                        format!("order {cl_ord_id} of {} was acknowledged, {finding}", text(client))
                    });
                }
            }
            // Rejects by the engine are events. An order that a gateway rejected never reached the sequencer.
            b"rejected" if new => {
                let order = session.and_then(|session| self.orders.get(&(session, cl_ord_id)));
                let refused = |order: &Order| order.accepted == 0 || order.rejected > 0;
                if let Some(order) = order.filter(|order| !order.days().any(refused)) {
                    let number = order.order;
                    self.verdict.add(Promise::NothingFalse, || {
                        format!(
                            "{} received a rejection of {cl_ord_id}; it was accepted as {number}",
                            text(client)
                        )
                    });
                }
            }
            b"unanswered" => {
                let counts = &mut self.verdict.counts;
                match session {
                    None => counts.unknown_client += 1,
                    Some(session) if self.orders.holds_request(&(session, cl_ord_id)) => {
                        counts.unknown_in_history += 1;
                    }
                    Some(_) => counts.unknown_not_in_history += 1,
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Describes what is wrong with an acknowledged order, if anything is.
    fn lost(
        &self,
        session: Option<SessionId>,
        order: Option<&Order>,
        reported: Option<OrderId>,
    ) -> Option<String> {
        let Some(session) = session else {
            return Some("and none of this client's reports is in the journal of events".to_owned());
        };
        // Orders of other trading days may have had the same ClOrdID.
        let of_told =
            |order: &&Order| reported.is_some_and(|reported| order.accepted > 0 && reported == order.order);
        let order = order.map(|order| order.days().find(of_told).unwrap_or(order));
        let Some(order) = order.filter(|order| order.commands > 0) else {
            return Some(format!("and the history holds no such order of session {session}"));
        };
        if let Some(reported) = reported.filter(|reported| order.accepted > 0 && *reported != order.order) {
            return Some(format!("as order {reported}; the journal of events has it as {}", order.order));
        }
        (order.accepted == 0 && order.last <= self.expected.last_cause().seq)
            .then(|| format!("and no event accepts it, though the history holds it as frame {}", order.last))
    }

    /// Reports the false reports, each with the journals' version.
    fn report_false(self, loggers: &[Logger]) -> Result<(), CheckError> {
        let Self { expected, false_reports, more_false, verdict, .. } = self;
        if false_reports.is_empty() {
            return Ok(());
        }
        let numbers: Vec<u64> = false_reports.iter().map(|(number, _)| *number).collect();
        let kept = expected.describe_events(loggers, &numbers)?;
        for (number, finding) in false_reports {
            let kept = kept.get(&number).map_or("the journal has no such event", String::as_str);
            let void = if expected.is_void(number) { ", and that event is void" } else { "" };
            verdict.add(Promise::NothingFalse, || format!("{finding}; {kept}{void}"));
        }
        for _ in 0..more_false {
            verdict.add(Promise::NothingFalse, || "another false report".to_owned());
        }
        Ok(())
    }
}

/// Passes on the fields of each row; optional ones are empty if the file has no such column. Returns true if
/// the last row was ignored because it is incomplete, which happens when its writer is killed.
fn for_each_row<const N: usize, const M: usize>(
    path: &Path,
    columns: [&str; N],
    optional: [&str; M],
    mut with: impl FnMut(&[&[u8]; N], &[&[u8]; M]) -> Result<(), String>,
) -> Result<bool, CheckError> {
    let unreadable = |line: u64, why: String| CheckError::Record { path: path.into(), line, why };
    let io = |error: std::io::Error| unreadable(0, error.to_string());
    let mut file = File::open(path).map_err(io)?;
    let ended = ends_with_newline(&mut file).map_err(io)?;
    let mut reader = csv::ReaderBuilder::new().flexible(true).from_reader(file);
    let header = reader.byte_headers().map_err(|error| unreadable(1, error.to_string()))?.clone();
    let find = |column: &str| header.iter().position(|name| name == column.as_bytes());
    let mut places = [0; N];
    for (place, column) in places.iter_mut().zip(columns) {
        *place = find(column).ok_or_else(|| unreadable(1, format!("there is no column \"{column}\"")))?;
    }
    let optional = optional.map(find);
    let (mut row, mut next) = (csv::ByteRecord::new(), csv::ByteRecord::new());
    let read = |reader: &mut csv::Reader<File>, row: &mut csv::ByteRecord| {
        reader.read_byte_record(row).map_err(|error| unreadable(0, error.to_string()))
    };
    let mut more = read(&mut reader, &mut row)?;
    while more {
        more = read(&mut reader, &mut next)?;
        if !more && !ended {
            return Ok(true);
        }
        let line = row.position().map_or(0, csv::Position::line);
        if row.len() != header.len() {
            return Err(unreadable(line, format!("{} fields, the header has {}", row.len(), header.len())));
        }
        let fields = places.map(|place| &row[place]);
        let more = optional.map(|place| place.map_or(&b""[..], |place| &row[place]));
        with(&fields, &more).map_err(|why| unreadable(line, why))?;
        std::mem::swap(&mut row, &mut next);
    }
    Ok(false)
}

fn ends_with_newline(file: &mut File) -> std::io::Result<bool> {
    let mut last = [0];
    if file.seek(SeekFrom::End(0))? == 0 {
        return Ok(true);
    }
    file.seek(SeekFrom::End(-1))?;
    file.read_exact(&mut last)?;
    file.rewind()?;
    Ok(last == *b"\n")
}

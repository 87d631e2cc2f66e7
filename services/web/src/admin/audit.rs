//! Serves the audit trail: joins the records of each command into one entry, and filters the entries.

use super::Admin;
use super::reads::answers;
use super::submit::summarize;
use crate::api::query::{Paging, Period, Query, query};
use crate::api::{Problem, history_unavailable, json};
use crate::json::millis;
use axum::extract::State;
use axum::response::Response;
use serde::Serialize;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use utoipa::ToSchema;
use views::audit::{AuditRecord, Fact, REFUSED};
use views::history::{LogKey, LogView};
use wire::Nanos;

/// The entries that are read at once.
const ENTRIES_PER_READ: usize = 100;
/// The maximum number of history reads for one audit search, so that a long search cannot delay an urgent
/// admin request such as a trading halt. At this limit, the entries found so far are returned with a cursor.
const MAX_READS: usize = 100;

answers! {
    /// A page of the audit trail.
    pub(super) struct Audit {
        /// The newest first.
        entries: Vec<AuditEntry>,
        /// The next page's cursor: pass it as `before`. Null on the last page. With a filter, even an empty
        /// page can have a cursor.
        next: Option<String>,
    }

    /// One command of the log.
    pub(super) struct AuditEntry {
        /// The command's sequence number in the log.
        seq: u64,
        /// The command's timestamp, in Unix milliseconds.
        time: u64,
        /// The issuing operator. Empty for commands from the configuration, the exchange itself or a
        /// customer.
        operator: String,
        /// The operator who approved the command, if any.
        #[serde(skip_serializing_if = "Option::is_none")]
        approver: Option<String>,
        /// The reason that the operator gave.
        reason: String,
        /// The kind of an operator's command, such as `MoveMoney` or `Drain`. Absent before rules 8.
        #[serde(skip_serializing_if = "Option::is_none")]
        kind: Option<String>,
        /// What the operator asked for, in the words that an approver reads. Absent before rules 8.
        #[serde(skip_serializing_if = "Option::is_none")]
        command: Option<String>,
        /// Whether the command was executed or rejected.
        outcome: AuditOutcome,
        /// The command's effects, or why it was rejected.
        summary: String,
    }

    /// Whether a command was executed.
    pub(super) enum AuditOutcome {
        /// It was executed.
        Done,
        /// The exchange rejected it.
        Rejected,
    }
}

impl AuditEntry {
    /// Joins the audit records of one command into an entry. `records` must be non-empty and ordered newest
    /// first.
    fn of(records: &[(u64, AuditRecord)]) -> Self {
        let AuditRecord { seq, at, attribution, .. } = records[0].1;
        let attribution = records
            .iter()
            .map(|(_, record)| record.attribution)
            .find(|attribution| !attribution.by.is_empty())
            .unwrap_or(attribution);
        let (mut effects, mut approver, mut kind, mut command) = (Vec::new(), None, None, String::new());
        for (_, record) in records.iter().rev() {
            match record.fact() {
                Fact::Effect(words) => effects.push(words),
                Fact::Approver(name) => approver = Some(name),
                Fact::Command { kind: name, words } => {
                    kind = Some(name);
                    command.push_str(&words);
                }
            }
        }
        let is_rejected = effects.iter().any(|words| words.starts_with(REFUSED));
        let summary = summarize(effects.into_iter());
        Self {
            seq: seq.0,
            time: millis(at),
            operator: attribution.by.to_string(),
            approver,
            reason: attribution.why.to_string(),
            outcome: if is_rejected { AuditOutcome::Rejected } else { AuditOutcome::Done },
            summary: if summary.is_empty() { command.clone() } else { summary },
            command: kind.is_some().then_some(command),
            kind,
        }
    }
}

query! {
    AuditQuery {
        /// only the commands that this operator gave or approved
        operator: Option<String>,
        /// only commands of this kind (recorded since rules version 8)
        kind: Option<String>,
        period: Period,
        paging: Paging,
    }
}

/// The entries that a request asks for.
struct Search {
    operator: Option<String>,
    kind: Option<String>,
    period: Range<Nanos>,
    limit: usize,
    before: u64,
}

impl Search {
    fn of(
        AuditQuery { operator, kind, period, paging }: AuditQuery,
        app: &crate::app::App,
    ) -> Result<Self, Problem> {
        let (period, limit, before) = (period.range(app)?, paging.limit.get(), paging.before());
        let kinds = exchange_control::actions::kinds();
        if kind.as_ref().is_some_and(|kind| !kinds.contains(kind)) {
            return Err(Problem::field("kind", format!("kind must be one of {}", kinds.join(", "))));
        }
        Ok(Self { operator, kind, period, limit, before })
    }

    fn includes(&self, entry: &AuditEntry) -> bool {
        let took_part = |name: &String| {
            entry.approver.iter().chain([&entry.operator]).any(|signer| signer.eq_ignore_ascii_case(name))
        };
        self.operator.as_ref().is_none_or(took_part) && (self.kind.is_none() || self.kind == entry.kind)
    }

    fn run(&self, log: &LogView<AuditRecord>) -> io::Result<Audit> {
        let is_same_command = |one: &AuditRecord, other: &AuditRecord| { one.seq } == { other.seq };
        let end = log.partition_point(&|record| self.period.end <= { record.at })?;
        let (mut entries, mut below) = (Vec::new(), self.before.min(end));
        for _ in 0..MAX_READS {
            let found = log.page(below, ENTRIES_PER_READ, self.period.start, &|_| true, &is_same_command)?;
            for records in found.records.chunk_by(|(_, one), (_, other)| is_same_command(one, other)) {
                let entry = AuditEntry::of(records);
                if !self.includes(&entry) {
                    continue;
                }
                if entries.len() == self.limit {
                    return Ok(Audit { entries, next: Some((records[0].0 + 1).to_string()) });
                }
                entries.push(entry);
            }
            let Some(next) = found.next else { return Ok(Audit { entries, next: None }) };
            below = next;
            // The search has reached the oldest record that this node has. Return the entries found so far;
            // the request for the next page will get the error about the missing records.
            if below <= log.begin() {
                break;
            }
        }
        Ok(Audit { entries, next: Some(below.to_string()) })
    }
}

pub(super) async fn list(
    State(admin): State<Arc<Admin>>,
    Query(query): Query<AuditQuery>,
) -> Result<Response, Problem> {
    let search = Search::of(query, &admin.app)?;
    let log = admin.app.state().history.log::<AuditRecord>(LogKey::Audit);
    Ok(json(&search.run(&log).map_err(|error| history_unavailable(&error))?))
}

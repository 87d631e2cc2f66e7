//! The result of a run, for people and for programs.

use super::messages::Action;
use super::orders::{Orders, Outcome};
use super::reconnect::Interruption;
use super::replay::SkippedMessages;
use super::session::LostSession;
use hdrhistogram::Histogram;
use std::collections::BTreeMap;
use std::fmt;
use wire::Nanos;

/// The most violations that are kept with their texts. All are counted.
pub const MAX_VIOLATIONS: usize = 50;
/// The most different reject texts that are counted one by one.
const MAX_TEXTS: usize = 200;
/// Reject texts that are printed.
const MAX_PRINTED_TEXTS: usize = 5;
/// The highest value of the histograms. A higher one is recorded as this.
const MAX_VALUE: Nanos = Nanos(60 * Nanos::SECOND.0);

fn histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, MAX_VALUE.0, 3)
        .expect("the bounds are in order and three digits are allowed")
}

/// Numbers of requests by kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestCounts {
    /// NewOrderSingle(D).
    pub new: u64,
    /// OrderCancelRequest(F).
    pub cancel: u64,
    /// OrderCancelReplaceRequest(G).
    pub replace: u64,
}

impl RequestCounts {
    pub(super) fn count(&mut self, action: Action) {
        match action {
            Action::New { .. } => self.new += 1,
            Action::Cancel(_) => self.cancel += 1,
            Action::Replace(_) => self.replace += 1,
        }
    }

    /// The sum of all kinds.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.new + self.cancel + self.replace
    }
}

/// The counters of a run.
#[derive(Debug)]
pub struct RunCounters {
    pub(super) sent: RequestCounts,
    pub(super) answered: u64,
    pub(super) executions: u64,
    pub(super) fills: u64,
    pub(super) repeated: u64,
    pub(super) of_earlier_runs: u64,
    pub(super) duplicates_of_exec_id: u64,
    pub(super) first_sent: Nanos,
    pub(super) last_report: Nanos,
    /// When the newest executed request was sent. Rejected requests do not count.
    pub(super) newest_executed: Nanos,
    pub(super) latency: Histogram<u64>,
    pub(super) lateness: Histogram<u64>,
    texts: BTreeMap<String, u64>,
    pub(super) violations: Vec<String>,
    violation_count: u64,
}

impl Default for RunCounters {
    fn default() -> Self {
        Self {
            sent: RequestCounts::default(),
            answered: 0,
            executions: 0,
            fills: 0,
            repeated: 0,
            of_earlier_runs: 0,
            duplicates_of_exec_id: 0,
            first_sent: Nanos(0),
            last_report: Nanos(0),
            newest_executed: Nanos(0),
            latency: histogram(),
            lateness: histogram(),
            texts: BTreeMap::new(),
            violations: Vec::new(),
            violation_count: 0,
        }
    }
}

impl RunCounters {
    pub(super) fn count_reject_text(&mut self, text: &[u8]) {
        let text = String::from_utf8_lossy(text);
        if let Some(count) = self.texts.get_mut(text.as_ref()) {
            *count += 1;
        } else if self.texts.len() < MAX_TEXTS {
            self.texts.insert(text.into_owned(), 1);
        } else {
            *self.texts.entry("(other texts)".into()).or_default() += 1;
        }
    }

    pub(super) fn add_violation(&mut self, what: fmt::Arguments<'_>) {
        self.violation_count += 1;
        if self.violations.len() < MAX_VIOLATIONS {
            self.violations.push(what.to_string());
        }
    }
}

/// The result of a run. The [module](super) of the load generator defines the counts.
#[derive(Clone, Debug)]
pub struct Report {
    /// Requests sent.
    pub sent: RequestCounts,
    /// Executed requests: accepted orders, completed cancels and replaces.
    pub acknowledged: RequestCounts,
    /// Requests refused by an ExecutionReport, a BusinessMessageReject or a session Reject.
    pub rejected: u64,
    /// Cancels and replaces refused by an OrderCancelReject.
    pub cancel_rejected: u64,
    /// Requests without any report, whose outcome is unknown.
    pub unanswered: u64,
    /// Orders with at least one fill.
    pub filled: u64,
    /// ExecutionReports of fills. A match between two orders of the run counts twice.
    pub fills: u64,
    /// Orders that were cancelled or have expired, by their owner or by their time in force.
    pub cancelled: u64,
    /// Completed replaces.
    pub replaced: u64,
    /// Orders that were open at the end.
    pub open: u64,
    /// ExecutionReports received.
    pub executions: u64,
    /// ExecutionReports that arrived again and were marked as such (PossResend(97)).
    pub repeated: u64,
    /// Further reports and rejects, about requests of an earlier run.
    pub of_earlier_runs: u64,
    /// The texts of all rejects with their counts, the most frequent first.
    pub reject_texts: Vec<(String, u64)>,
    /// ExecIDs that arrived again without a mark; must be 0.
    pub duplicates_of_exec_id: u64,
    /// Gaps in the exchange's MsgSeqNum(34), for which the sessions requested a resend.
    pub sequence_gaps: u64,
    /// Sessions whose connection was lost after logon, and why.
    pub lost_sessions: Vec<LostSession>,
    /// Lost connections in a run whose sessions reconnect.
    pub interruptions: Vec<Interruption>,
    /// Texts of inconsistent reports; at most [`MAX_VIOLATIONS`] of them.
    pub violations: Vec<String>,
    /// The number of all inconsistent reports.
    pub violation_count: u64,
    /// From the first request to the last report.
    pub duration: Nanos,
    /// Nanoseconds from sending a request to its first report.
    pub latency: Histogram<u64>,
    /// With a schedule: the delay of each request against it, in nanoseconds.
    pub lateness: Histogram<u64>,
    /// For a replay: the messages that were not sent.
    pub skipped: Option<SkippedMessages>,
}

impl Report {
    /// The report of a run that has ended.
    #[must_use]
    pub fn new(
        orders: &Orders,
        sequence_gaps: u64,
        lost_sessions: Vec<LostSession>,
        skipped: Option<SkippedMessages>,
    ) -> Self {
        let counters = orders.counters();
        let mut report = Self {
            sent: counters.sent,
            acknowledged: RequestCounts::default(),
            rejected: 0,
            cancel_rejected: 0,
            unanswered: 0,
            filled: 0,
            fills: counters.fills,
            cancelled: 0,
            replaced: 0,
            open: 0,
            executions: counters.executions,
            repeated: counters.repeated,
            of_earlier_runs: counters.of_earlier_runs,
            reject_texts: counters.texts.iter().map(|(text, count)| (text.clone(), *count)).collect(),
            duplicates_of_exec_id: counters.duplicates_of_exec_id,
            sequence_gaps,
            lost_sessions,
            interruptions: Vec::new(),
            violations: counters.violations.clone(),
            violation_count: counters.violation_count,
            duration: counters.last_report.since(counters.first_sent),
            latency: counters.latency.clone(),
            lateness: counters.lateness.clone(),
            skipped,
        };
        report.reject_texts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        for row in orders.records() {
            let is_order = matches!(row.request.action, Action::New { .. });
            report.filled += u64::from(is_order && row.cum_qty > 0);
            match row.outcome {
                Outcome::Unanswered => report.unanswered += 1,
                Outcome::Rejected => report.rejected += 1,
                Outcome::CancelRejected => report.cancel_rejected += 1,
                Outcome::Accepted
                | Outcome::PartiallyFilled
                | Outcome::Filled
                | Outcome::Cancelled
                | Outcome::Expired
                | Outcome::Replaced => {
                    // An order counts as accepted also if only the answer to its cancel has arrived.
                    report.acknowledged.count(row.request.action);
                }
            }
            match row.outcome {
                Outcome::Cancelled | Outcome::Expired => report.cancelled += u64::from(is_order),
                Outcome::Accepted | Outcome::PartiallyFilled => report.open += u64::from(is_order),
                Outcome::Replaced => report.replaced += 1,
                _ => {}
            }
        }
        report
    }

    /// Whether every request has exactly one outcome.
    #[must_use]
    pub fn adds_up(&self) -> bool {
        self.acknowledged.total() + self.rejected + self.cancel_rejected + self.unanswered
            == self.sent.total()
    }

    /// Answered requests per second.
    #[must_use]
    pub fn throughput(&self) -> f64 {
        if self.duration == Nanos(0) {
            return 0.0;
        }
        self.latency.len() as f64 * 1e9 / self.duration.0 as f64
    }

    /// Whether the run had no violation, no unanswered request and no lost session.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.violation_count == 0
            && self.duplicates_of_exec_id == 0
            && self.unanswered == 0
            && self.lost_sessions.is_empty()
            && self.interruptions.is_empty()
            && self.adds_up()
    }
}

fn micros(nanos: u64) -> String {
    format!("{}.{}", nanos / 1_000, nanos % 1_000 / 100)
}

fn percentiles(f: &mut fmt::Formatter<'_>, name: &str, histogram: &Histogram<u64>) -> fmt::Result {
    writeln!(
        f,
        "{name:<22}{:>12}{:>12}{:>12}{:>12}",
        micros(histogram.value_at_quantile(0.5)),
        micros(histogram.value_at_quantile(0.99)),
        micros(histogram.value_at_quantile(0.999)),
        micros(histogram.max())
    )
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:<22}{:>12}{:>12}{:>12}{:>12}", "", "new", "cancel", "replace", "all")?;
        for (name, kinds) in [("sent", &self.sent), ("acknowledged", &self.acknowledged)] {
            let RequestCounts { new, cancel, replace } = kinds;
            writeln!(f, "{name:<22}{new:>12}{cancel:>12}{replace:>12}{:>12}", kinds.total())?;
        }
        for (name, count) in [
            ("rejected", self.rejected),
            ("cancel-rejected", self.cancel_rejected),
            ("unanswered", self.unanswered),
        ] {
            writeln!(f, "{name:<22}{count:>48}")?;
        }
        writeln!(f)?;
        writeln!(
            f,
            "orders: {} with a fill ({} fills), {} cancelled, {} replaced, {} open",
            self.filled, self.fills, self.cancelled, self.replaced, self.open
        )?;
        writeln!(
            f,
            "{}.{:03} s, {:.0} answers per second, {} ExecutionReports",
            self.duration.0 / Nanos::SECOND.0,
            self.duration.0 % Nanos::SECOND.0 / Nanos::MILLI.0,
            self.throughput(),
            self.executions
        )?;
        if self.of_earlier_runs > 0 {
            writeln!(f, "{} more reports were about requests of an earlier run", self.of_earlier_runs)?;
        }
        writeln!(f)?;
        writeln!(f, "{:<22}{:>12}{:>12}{:>12}{:>12}", "microseconds", "p50", "p99", "p99.9", "max")?;
        percentiles(f, "sent to first report", &self.latency)?;
        if !self.lateness.is_empty() {
            percentiles(f, "late on schedule", &self.lateness)?;
        }
        if let Some(skipped) = &self.skipped {
            writeln!(f, "\nof the recording: {skipped}")?;
        }
        if !self.reject_texts.is_empty() {
            writeln!(f, "\nrejects by text:")?;
            for (text, count) in self.reject_texts.iter().take(MAX_PRINTED_TEXTS) {
                writeln!(f, "{count:>12}  {text}")?;
            }
            if self.reject_texts.len() > MAX_PRINTED_TEXTS {
                writeln!(f, "{:>12}  (and {} more)", "", self.reject_texts.len() - MAX_PRINTED_TEXTS)?;
            }
        }
        for lost in &self.lost_sessions {
            writeln!(f, "\nlost: {lost}")?;
        }
        if !self.interruptions.is_empty() {
            writeln!(f, "\nconnections lost, sessions that came back: {}", self.interruptions.len())?;
        }
        writeln!(
            f,
            "\nviolations: {}, duplicate ExecIDs: {}, sequence gaps: {}",
            self.violation_count, self.duplicates_of_exec_id, self.sequence_gaps
        )?;
        for violation in self.violations.iter().take(10) {
            writeln!(f, "    {violation}")?;
        }
        if self.violation_count > 10 {
            writeln!(f, "    (and {} more)", self.violation_count - 10)?;
        }
        if !self.adds_up() {
            writeln!(f, "THE COUNTS DO NOT ADD UP: this report is wrong, do not rely on it")?;
        }
        Ok(())
    }
}

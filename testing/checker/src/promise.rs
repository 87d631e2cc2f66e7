//! The guarantees of the cluster and the verdict: a short table, then the first findings in words.

use crate::log::LogSummary;
use serde::Serialize;
use std::fmt;
use wire::{Chain, Epoch, Nanos, Outbound, Position, Seq};

/// The most findings of a guarantee that are kept as text. All are counted.
pub const MAX_WORDS: usize = 20;

/// A guarantee of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[repr(usize)]
pub enum Promise {
    /// Each log by itself: numbers, chain, time, epochs.
    LogsSound,
    /// All logs belong to one history, which contains everything that was committed.
    OneHistory,
    /// Each gateway instance's commands are in the history once and in order.
    GatewayOrder,
    /// No acknowledged order is lost.
    NothingLost,
    /// No order is executed twice.
    NothingTwice,
    /// No client received a false report.
    NothingFalse,
    /// The event journals: numbers, causes, the same on all loggers.
    EventsSound,
    /// Engines at the same position have the same digest.
    EnginesAgree,
}

impl Promise {
    /// All guarantees in the order of the table.
    pub const ALL: [Self; 8] = [
        Self::LogsSound,
        Self::OneHistory,
        Self::GatewayOrder,
        Self::NothingLost,
        Self::NothingTwice,
        Self::NothingFalse,
        Self::EventsSound,
        Self::EnginesAgree,
    ];

    /// The guarantee in words.
    #[must_use]
    pub const fn words(self) -> &'static str {
        match self {
            Self::LogsSound => "each log: no gap, one chain, time and epochs never fall",
            Self::OneHistory => "the logs are one history, nothing committed overruled",
            Self::GatewayOrder => "each gateway life's commands once and in its order",
            Self::NothingLost => "no acknowledged order is lost",
            Self::NothingTwice => "no order is executed twice",
            Self::NothingFalse => "no client holds a false report",
            Self::EventsSound => "events: no gap, caused by the history, the same everywhere",
            Self::EnginesAgree => "engines at the same position have the same digest",
        }
    }
}

/// The violations of a guarantee.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Findings {
    /// Their number.
    pub count: u64,
    /// The first of them as text, at most [`MAX_WORDS`].
    pub words: Vec<String>,
}

/// The numbers of checked items.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Frames in the history.
    pub frames: u64,
    /// Epochs in the history.
    pub epochs: u64,
    /// Logs with a fork.
    pub forks: u64,
    /// Frames in forks, counted for each log.
    pub forked_frames: u64,
    /// Gateway instances in the history.
    #[serde(rename = "lives")]
    pub gateway_instances: u64,
    /// Commands of gateways in the history.
    pub commands: u64,
    /// Events, by number.
    pub events: u64,
    /// Accepted orders.
    pub accepted: u64,
    /// Orders whose acknowledgement a client received.
    pub acknowledged: u64,
    /// The lost ones among them that an operator gave up: see [`Verdict::losses`].
    pub acknowledged_given_up: u64,
    /// Unanswered requests in the history.
    pub unknown_in_history: u64,
    /// Unanswered requests that are not in the history.
    pub unknown_not_in_history: u64,
    /// Unanswered requests of clients whose session is unknown.
    pub unknown_client: u64,
    /// Reports of events that clients received.
    pub reports: u64,
    /// The lost ones among them that an operator gave up.
    pub reports_given_up: u64,
    /// The identical repetitions among them.
    pub repeated: u64,
    /// Reports that gateways produced by themselves. They are in no log.
    pub edge_reports: u64,
    /// Digests of engines.
    pub digests: u64,
    /// Positions at which digests of at least two engines were compared.
    pub digest_positions: u64,
}

/// The contents of a logger's event journal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalSummary {
    /// The logger.
    pub name: String,
    /// The number of events.
    pub events: u64,
    /// The last event number; 0 without events.
    pub last: Outbound,
}

/// A cold start that an operator allowed although acknowledged commands could be missing. What was lost is
/// counted, not reported as a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Loss {
    /// The epoch whose `EpochStart` records it.
    pub epoch: Epoch,
    /// The time stamp of the frame that has opened the cluster again, or else of the `EpochStart`. Only what
    /// clients received before may be lost.
    pub stamped: Nanos,
    /// The parent's sequence number. Frames up to it must not be missing.
    pub frames: Seq,
    /// The last event caused by those frames. Events up to it must not be missing.
    pub events: Outbound,
}

impl Loss {
    /// Whether the order with this number, acknowledged at this time, may be lost.
    pub(crate) fn covers_frame(&self, reported: Nanos, number: u64) -> bool {
        reported < self.stamped && number > self.frames.0
    }

    /// Whether the report with this number, received at this time, may be lost.
    pub(crate) fn covers_event(&self, reported: Nanos, number: u64) -> bool {
        reported < self.stamped && number > self.events.0
    }
}

/// The result of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// The numbers of checked items.
    pub counts: Counts,
    /// The last position of the history.
    pub last: Position,
    /// The index in `logs` of the log that is the history.
    pub history: Option<usize>,
    /// Every log.
    pub logs: Vec<LogSummary>,
    /// Every event journal.
    pub journals: Vec<JournalSummary>,
    /// What operators gave up.
    pub losses: Vec<Loss>,
    /// Allowed but notable: forks, torn ends, missing files.
    pub notes: Vec<String>,
    findings: [Findings; Promise::ALL.len()],
}

impl Verdict {
    /// Adds a violation of a guarantee.
    pub(crate) fn add(&mut self, promise: Promise, words: impl FnOnce() -> String) {
        let findings = &mut self.findings[promise as usize];
        findings.count += 1;
        if findings.words.len() < MAX_WORDS {
            findings.words.push(words());
        }
    }

    /// The violations of a guarantee.
    #[must_use]
    pub fn against(&self, promise: Promise) -> &Findings {
        &self.findings[promise as usize]
    }

    /// The number of violations of a guarantee.
    #[must_use]
    pub fn count(&self, promise: Promise) -> u64 {
        self.against(promise).count
    }

    /// Whether every guarantee was kept.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.findings.iter().all(|findings| findings.count == 0)
    }

    /// Describes what was checked for a guarantee; `None` if there was nothing to check.
    fn extent(&self, promise: Promise) -> Option<String> {
        let counts = &self.counts;
        Some(match promise {
            Promise::LogsSound => {
                let frames: u64 = self.logs.iter().map(|log| log.frames).sum();
                format!("{} logs, {frames} frames", self.logs.len())
            }
            Promise::OneHistory if counts.frames == 0 => return None,
            Promise::OneHistory => {
                let forks = match counts.forks {
                    0 => String::new(),
                    forks => format!(", {forks} forks ({} frames)", counts.forked_frames),
                };
                format!("{} frames, {} epochs{forks}", counts.frames, counts.epochs)
            }
            Promise::GatewayOrder if counts.gateway_instances == 0 => return None,
            Promise::GatewayOrder => {
                format!("{} lives, {} commands", counts.gateway_instances, counts.commands)
            }
            Promise::NothingLost => {
                let unknown =
                    counts.unknown_in_history + counts.unknown_not_in_history + counts.unknown_client;
                if counts.acknowledged + unknown + counts.reports == 0 {
                    return None;
                }
                let (acknowledged, inside) = (counts.acknowledged, counts.unknown_in_history);
                let given_up = match counts.acknowledged_given_up {
                    0 => String::new(),
                    lost => format!(", {lost} given up"),
                };
                format!(
                    "{acknowledged} acknowledged{given_up}; unknown: {inside} in the history of {unknown}"
                )
            }
            Promise::NothingTwice if counts.accepted == 0 => return None,
            Promise::NothingTwice => format!("{} accepted", counts.accepted),
            Promise::NothingFalse if counts.reports + counts.edge_reports == 0 => return None,
            Promise::NothingFalse => {
                let Counts { reports, repeated, edge_reports, .. } = counts;
                format!("{reports} reports, {repeated} repeated, {edge_reports} more from the edge")
            }
            Promise::EventsSound if counts.events == 0 => return None,
            Promise::EventsSound => format!("{} journals, {} events", self.journals.len(), counts.events),
            Promise::EnginesAgree if counts.digests == 0 => return None,
            Promise::EnginesAgree => {
                format!("{} digests, {} positions compared", counts.digests, counts.digest_positions)
            }
        })
    }

    fn word(&self, promise: Promise) -> &'static str {
        match (self.count(promise), self.extent(promise)) {
            (0, Some(_)) => "kept",
            (0, None) => "not shown",
            _ => "BROKEN",
        }
    }

    /// The verdict as JSON. Positions are (epoch, seq, chain in hexadecimal).
    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        let promises: Vec<_> = Promise::ALL
            .iter()
            .map(|promise| {
                serde_json::json!({
                    "name": promise,
                    "promised": promise.words(),
                    "found": self.extent(*promise),
                    "verdict": self.word(*promise).to_lowercase(),
                    "findings": self.count(*promise),
                    "words": self.against(*promise).words,
                })
            })
            .collect();
        let Position { epoch: Epoch(epoch), seq: Seq(seq), chain: Chain(chain) } = self.last;
        serde_json::json!({
            "clean": self.is_clean(),
            "last": { "epoch": epoch, "seq": seq, "chain": format!("{chain:016x}") },
            "history": self.history.map(|at| self.logs[at].name.as_str()),
            "counts": self.counts,
            "losses": self.losses,
            "promises": promises,
            "notes": self.notes,
        })
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(at) = self.history {
            writeln!(f, "the history is {}'s log, up to {}", self.logs[at].name, self.last)?;
        }
        write!(f, "{:<60}{:<52}verdict", "promised", "found")?;
        for promise in Promise::ALL {
            let found = self.extent(promise).unwrap_or_else(|| "nothing to look at".to_owned());
            write!(f, "\n{:<60}{found:<51} {}", promise.words(), self.word(promise))?;
            if self.count(promise) > 0 {
                write!(f, " ({})", self.count(promise))?;
            }
        }
        for loss in &self.losses {
            write!(
                f,
                "\nGIVEN UP by an operator: epoch {} continued after frame {} and event {}, too few votes were left",
                loss.epoch, loss.frames, loss.events
            )?;
        }
        if !self.losses.is_empty() {
            let Counts { acknowledged_given_up, reports_given_up, .. } = self.counts;
            write!(
                f,
                "\nGIVEN UP: {acknowledged_given_up} acknowledged orders and {reports_given_up} reports that clients hold"
            )?;
        }
        for note in &self.notes {
            write!(f, "\nnote: {note}")?;
        }
        for promise in Promise::ALL {
            let findings = self.against(promise);
            for words in &findings.words {
                write!(f, "\nBROKEN, {}: {words}", promise.words())?;
            }
            let more = findings.count - findings.words.len() as u64;
            if more > 0 {
                write!(f, "\nBROKEN, {}: and {more} more", promise.words())?;
            }
        }
        Ok(())
    }
}

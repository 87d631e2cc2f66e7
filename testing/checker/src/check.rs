//! Reads everything in order: each log by itself, then the history beside the events, then the clients'
//! records.

use crate::clients::{self, ClientRecords};
use crate::contracts::Contracts;
use crate::engines::{DigestPositions, EngineDigest, EnginesError};
use crate::events::{ExpectedReports, MergedJournals};
use crate::gateways::GatewayInstances;
use crate::orders::Orders;
use crate::promise::{Loss, Promise, Verdict};
use crate::segments::SegmentsError;
use crate::{history, log};
use exchange_messages::{Command, ExchangeFrame};
use std::collections::BTreeMap;
use std::path::PathBuf;
use wire::command::AdoptedHistory;
use wire::{Frame, NodeId, SessionId};

/// The session ids of the clients, by CompID.
pub type Sessions = BTreeMap<String, SessionId>;

/// A logger whose files are checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Logger {
    /// Its name in messages.
    pub name: String,
    /// Its node id, which decides in which epochs it votes. Without it, the logger counts as a voter.
    pub node: Option<NodeId>,
    /// Contains `log/` and `events/`.
    pub directory: PathBuf,
}

impl Logger {
    /// A logger without a known node id, named after its directory.
    #[must_use]
    pub fn at(directory: PathBuf) -> Self {
        Self { name: log::name_of(&directory), node: None, directory }
    }
}

/// The files that a run left behind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inputs {
    /// Directories with `requests.csv` and `executions.csv`, one for each load process.
    pub clients: Vec<PathBuf>,
    /// The loggers.
    pub loggers: Vec<Logger>,
    /// The engines' digests.
    pub engines: Vec<EngineDigest>,
    /// The clients' sessions. Without them they are derived from the reports.
    pub sessions: Option<Sessions>,
}

/// Why a run could not be checked.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// No logger was given.
    #[error("no logger's directory was named: without a log there is nothing to compare with")]
    NoLogger,
    /// A journal is damaged or invalid.
    #[error(transparent)]
    Journal(#[from] SegmentsError),
    /// A clients' directory has no records.
    #[error("there is neither requests.csv nor executions.csv in {}", directory.display())]
    NoRecords {
        /// The directory.
        directory: PathBuf,
    },
    /// A record is invalid.
    #[error("{}, line {line}: {why}", path.display())]
    Record {
        /// The file.
        path: PathBuf,
        /// The line number from 1; 0 if unknown.
        line: u64,
        /// The reason.
        why: String,
    },
    /// The engines' digests cannot be read.
    #[error("cannot read the engines' digests: {0}")]
    Engines(#[from] EnginesError),
}

/// The progress of a long read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress<'a> {
    /// The files' owner.
    pub whose: &'a str,
    /// What is being read.
    pub what: &'a str,
    /// Records read so far.
    pub records: u64,
}

/// Reports progress at intervals.
pub(crate) struct ProgressReporter<'a>(pub(crate) &'a mut dyn FnMut(Progress<'_>));

impl ProgressReporter<'_> {
    /// The number of records between two reports, which is some seconds.
    const INTERVAL: u64 = 1 << 22;

    pub(crate) fn report(&mut self, whose: &str, what: &str, records: u64) {
        if records.is_multiple_of(Self::INTERVAL) {
            (self.0)(Progress { whose, what, records });
        }
    }
}

/// Reads and checks everything.
///
/// # Errors
/// A journal is damaged in the middle, or a record is invalid. A broken guarantee is no error; it is part of
/// the verdict.
pub fn check(inputs: &Inputs, progress: &mut dyn FnMut(Progress<'_>)) -> Result<Verdict, CheckError> {
    if inputs.loggers.is_empty() {
        return Err(CheckError::NoLogger);
    }
    let (mut verdict, mut progress) = (Verdict::default(), ProgressReporter(progress));
    let records = ClientRecords::find(&inputs.clients, &mut verdict)?;
    for logger in &inputs.loggers {
        let summary = log::check(logger, &mut verdict, &mut progress)?;
        verdict.logs.push(summary);
    }
    log::compare_epochs(&mut verdict);
    verdict.history = history::choose(&verdict.logs);

    let mut positions = DigestPositions::of(&inputs.engines);
    let (mut gateways, mut orders) = (GatewayInstances::default(), Orders::default());
    let (mut expected, mut contracts) = (ExpectedReports::default(), Contracts::default());
    let mut events = MergedJournals::open(&inputs.loggers, &mut verdict)?;
    let mut counting = |_: Progress<'_>| {};
    if let Some(chosen) = verdict.history {
        let mut closed_since = None;
        let visit = &mut |frame: &Frame<'_>, verdict: &mut Verdict| {
            let here = frame.position();
            // The log's time stands still from a loss until the opening, so only the opening bounds the loss in time.
            let stamped = frame.header().timestamp;
            if let Some(since) = closed_since.take_if(|since| stamped > *since) {
                let closed = verdict.losses.iter_mut().filter(|loss| loss.stamped == since);
                closed.for_each(|loss| loss.stamped = stamped);
            }
            if let Ok(Command::EpochStart(start)) = frame.command()
                && start.adopted == AdoptedHistory::MayLack
            {
                // Releases up to 0.6.0 leave this byte zero, and do not close the cluster.
                closed_since = (start.reserved[0] != 0).then_some(stamped);
                let (frames, events) = (start.parent_seq, expected.last());
                verdict.losses.push(Loss { epoch: here.epoch, stamped, frames, events });
            }
            gateways.check(frame, verdict);
            orders.note_frame(frame);
            positions.record(here);
            while let Some(event) = events.here().filter(|event| event.cause().seq <= here.seq) {
                if expected.check(&event, Some(frame), verdict) {
                    orders.note_event(frame, &event, verdict);
                    contracts.check(&event, verdict);
                }
                // The read of the history reports the progress.
                events.advance(verdict, &mut ProgressReporter(&mut counting))?;
            }
            Ok(())
        };
        history::read_history(&inputs.loggers, chosen, &mut verdict, &mut progress, visit)?;
    }
    while let Some(event) = events.here() {
        expected.check(&event, None, &mut verdict);
        events.advance(&mut verdict, &mut progress)?;
    }
    verdict.journals = events.summaries();
    orders.check_commands(expected.last_cause(), &mut verdict);
    let (sessions, loggers) = (inputs.sessions.as_ref(), &inputs.loggers);
    clients::check(&records, sessions, &expected, &orders, loggers, &mut verdict, &mut progress)?;
    positions.compare_digests(&inputs.engines, &mut verdict);
    debug_assert!(Promise::ALL.iter().enumerate().all(|(at, promise)| *promise as usize == at));
    Ok(verdict)
}

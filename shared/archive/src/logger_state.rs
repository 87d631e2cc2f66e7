//! What a logger tells a reader about itself, and the client that asks for it.

use crate::history_client::{ClientError, HistoryClient};
use cluster::{Grant, Voter};
use seal::Peer;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use wire::{Epoch, Nanos, Outbound, Position};

pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// After this long without an answer, the client connects again. A connection that has outlived a partition
/// would otherwise stay silent until TCP's next retransmission, which can be many seconds away.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Identifies an event in one history: its number, and the command that produced it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventId {
    /// The event's number; 0 before the first event.
    pub number: Outbound,
    /// The position of the command that produced the event.
    pub cause: Position,
}

impl EventId {
    /// The place before the first event.
    pub const NONE: Self = Self { number: Outbound(0), cause: Position::GENESIS };
}

/// The state of a logger's journal of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JournalState {
    /// The logger keeps no journal of events.
    Absent,
    /// The logger does not know yet whether its events belong to the current history, and sends none.
    Unverified,
    /// The logger sends its events.
    Verified(VerifiedEvents),
}

/// A journal whose events all belong to the history of one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifiedEvents {
    /// The epoch against whose log the events were checked.
    pub epoch: Epoch,
    /// The last stored event.
    pub last: EventId,
    /// The journal has the events of the commands up to this one. Not every command has an event, so this can
    /// be later than the cause of `last`.
    pub covered: Position,
}

/// What a reader needs to know about a logger to decide whether that logger speaks for the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggerState {
    /// The logger, with its current incarnation.
    pub voter: Voter,
    /// The epoch that it has promised.
    pub promised: Epoch,
    /// The latest grant of an epoch that it has heard of, which names the voters.
    pub grant: Option<Grant>,
    /// The latest epoch that it knows to have begun with an accepted loss; 0 if it knows of none.
    pub fence: Epoch,
    /// The end of its log.
    pub last: Position,
    /// The last command that an engine may have executed, as far as this logger can tell.
    pub executed: Position,
    /// Its journal of events.
    pub journal: JournalState,
}

/// Asks one logger for its state, repeatedly and over one connection.
#[derive(Debug)]
pub struct StateClient {
    logger: Peer,
    client: Option<HistoryClient>,
}

impl StateClient {
    /// Creates a client. It connects at the first request.
    #[must_use]
    pub fn new(logger: Peer) -> Self {
        Self { logger, client: None }
    }

    /// Returns the logger's state, and how old it was when the logger sent it.
    ///
    /// # Errors
    /// The logger is unreachable, or is still opening its log.
    pub fn ask(&mut self) -> Result<(LoggerState, Nanos), ClientError> {
        self.with_client(HistoryClient::logger_state).map(|(state, age)| (*state, age))
    }

    pub(crate) fn ask_last_request(&mut self) -> Result<Box<LoggerState>, ClientError> {
        self.with_client(HistoryClient::last_request)
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.client.is_some()
    }

    fn with_client<T>(
        &mut self,
        ask: fn(&mut HistoryClient) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut client = self.client.take().map_or_else(|| self.connect(), Ok)?;
        let answer = ask(&mut client)?;
        self.client = Some(client);
        Ok(answer)
    }

    fn connect(&self) -> Result<HistoryClient, ClientError> {
        let client = HistoryClient::connect(self.logger, CONNECT_TIMEOUT)?;
        client.set_read_timeout(ANSWER_TIMEOUT)?;
        Ok(client)
    }
}

/// Queries all `loggers` in parallel, and yields their responses in order of arrival.
///
/// Each item is the logger's index in `loggers`, and the result of [`StateClient::ask`].
pub(crate) fn ask_each(loggers: &[Peer]) -> impl Iterator<Item = (usize, (LoggerState, Nanos))> {
    let (sender, answers) = std::sync::mpsc::channel();
    for (index, logger) in loggers.iter().copied().enumerate() {
        let sender = sender.clone();
        // The thread is not joined, so that the caller can stop early. The connect and read timeouts end it.
        std::thread::spawn(move || {
            if let Ok(answer) = StateClient::new(logger).ask() {
                let _ = sender.send((index, answer));
            }
        });
    }
    answers.into_iter()
}

/// Asks all `loggers` at once. Returns the state and its age of each that has answered, in their order.
pub(crate) fn ask_all(loggers: &[Peer]) -> Vec<Option<(LoggerState, Nanos)>> {
    let mut answers = vec![None; loggers.len()];
    ask_each(loggers).for_each(|(index, answer)| answers[index] = Some(answer));
    answers
}

/// Returns `loggers` without those that are known to be behind another one's epoch, for a reader that is to get
/// whatever is left of a cluster. Others use [`current_loggers`](crate::current_loggers). A logger that does not answer
/// stays in the list, so that the caller can report why it is of no use.
#[must_use]
pub fn without_outdated(loggers: &[Peer]) -> Vec<Peer> {
    let states: Vec<_> = ask_all(loggers).into_iter().map(|answer| answer.map(|(state, _)| state)).collect();
    let latest = states.iter().flatten().map(|state| state.last.epoch).max();
    let is_outdated = |state: &LoggerState| Some(state.last.epoch) < latest;
    let usable = loggers.iter().zip(&states).filter(|(_, state)| !state.as_ref().is_some_and(is_outdated));
    usable.map(|(logger, _)| *logger).collect()
}

impl LoggerState {
    /// The latest epoch that this logger knows to have replaced all earlier ones.
    pub(crate) fn latest_epoch(&self) -> Epoch {
        self.last.epoch.max(self.fence)
    }
}

//! Fetches committed events that are no longer available on the live stream.
//!
//! [`EventSource`] is the non-blocking interface. [`EventFetcher`] implements it with a background thread
//! that reads the loggers' journals, including their archives, over TCP.

use crate::history_client::{ClientError, HistoryClient};
use seal::Peer;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::time::Duration;
use wire::{Outbound, prelude};

/// The timeout for connecting to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The maximum number of fetched chunks queued for the node. Each is at most 1 MiB.
const MAX_WAITING_PIECES: usize = 4;
/// Events are aligned to this number of bytes, as in the journal.
const EVENT_ALIGNMENT: usize = 8;

/// The next part of the requested events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchedEvent<'a> {
    /// The request is in progress.
    Pending,
    /// The next event, not yet validated. Every poll returns it until `advance` is called.
    Event(&'a [u8]),
    /// The fetch has ended. Later events come from the live stream.
    End,
    /// No reachable logger still has the first requested event. The value is the oldest event that any of
    /// them has.
    Gone(Outbound),
}

/// A source of committed events. Its methods do not block.
pub trait EventSource: Debug + Send {
    /// Requests the events from `from` to the current end of the loggers' journals. Cancels any earlier
    /// request.
    fn request(&mut self, from: Outbound);

    /// The next part of the requested events.
    fn poll(&mut self) -> FetchedEvent<'_>;

    /// Consumes the event that `poll` last returned.
    fn advance(&mut self);
}

/// An empty source, for nodes that get events only from the live stream.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoEventSource;

impl EventSource for NoEventSource {
    fn request(&mut self, _from: Outbound) {}

    fn poll(&mut self) -> FetchedEvent<'_> {
        FetchedEvent::End
    }

    fn advance(&mut self) {}
}

/// A message from the fetch thread to the node.
#[derive(Debug)]
enum Piece {
    /// Whole events, each padded to a multiple of eight bytes.
    Events(Vec<u8>),
    Gone(Outbound),
}

/// A fallback that recomputes events when no other logger can supply them.
pub trait EventComputer: Debug + Send + Sync {
    /// Passes chunks of events to `send`, starting at `from`, until `send` returns false. Each chunk holds
    /// whole events, each padded to a multiple of eight bytes. Returns whether any event was produced.
    fn compute(&self, from: Outbound, send: &mut dyn FnMut(Vec<u8>) -> bool) -> bool;
}

/// Fetches events from the loggers. Each request has a thread, which ends with the request.
#[derive(Debug)]
pub struct EventFetcher {
    loggers: Vec<Peer>,
    computer: Option<Arc<dyn EventComputer>>,
    pieces: Option<Receiver<Piece>>,
    events: Vec<u8>,
    /// The number of consumed bytes of `events`.
    consumed: usize,
    gone: Option<Outbound>,
}

impl EventFetcher {
    /// Creates a source that tries `loggers` in order.
    #[must_use]
    pub fn new(loggers: Vec<Peer>) -> Self {
        Self { loggers, computer: None, pieces: None, events: Vec::new(), consumed: 0, gone: None }
    }

    /// Adds a fallback that recomputes the events if no logger supplies them.
    #[must_use]
    pub fn or_computed_by(self, computer: impl EventComputer + 'static) -> Self {
        Self { computer: Some(Arc::new(computer)), ..self }
    }

    /// The length of the next event.
    fn next_length(&self) -> usize {
        let rest = &self.events[self.consumed..];
        prelude::peek(rest).map_or(rest.len(), |prelude| usize::from(prelude.length).min(rest.len()))
    }
}

impl EventSource for EventFetcher {
    fn request(&mut self, from: Outbound) {
        let (sender, pieces) = sync_channel(MAX_WAITING_PIECES);
        let (loggers, computer) = (self.loggers.clone(), self.computer.clone());
        let work = move || fetch(&loggers, computer.as_deref(), from, &sender);
        let started = std::thread::Builder::new().name("fetch events".to_owned()).spawn(work);
        if let Err(error) = &started {
            tracing::warn!(%error, "cannot start the thread that fetches events");
        }
        // Replacing the receiver also cancels any earlier request: its thread exits when its next send fails.
        self.pieces = started.is_ok().then_some(pieces);
        self.events.clear();
        (self.consumed, self.gone) = (0, None);
    }

    fn poll(&mut self) -> FetchedEvent<'_> {
        while self.consumed >= self.events.len() {
            match self.pieces.as_ref().map_or(Err(TryRecvError::Disconnected), Receiver::try_recv) {
                Ok(Piece::Events(events)) => (self.events, self.consumed) = (events, 0),
                Ok(Piece::Gone(first)) => self.gone = Some(first),
                Err(TryRecvError::Empty) => return FetchedEvent::Pending,
                Err(TryRecvError::Disconnected) => {
                    self.pieces = None;
                    return self.gone.map_or(FetchedEvent::End, FetchedEvent::Gone);
                }
            }
        }
        FetchedEvent::Event(&self.events[self.consumed..self.consumed + self.next_length()])
    }

    fn advance(&mut self) {
        self.consumed += self.next_length().next_multiple_of(EVENT_ALIGNMENT);
    }
}

/// Forwards events from the first logger that has any, or else from `computer`. Dropping the receiver cancels
/// the fetch.
fn fetch(loggers: &[Peer], computer: Option<&dyn EventComputer>, from: Outbound, to: &SyncSender<Piece>) {
    let mut gone = None;
    for logger in loggers {
        match fetch_from(*logger, from, to) {
            Ok(true) => return,
            Ok(false) => {}
            Err(ClientError::EventsBegin { first, .. }) => {
                gone = Some(gone.map_or(first, |gone: Outbound| gone.min(first)));
            }
            Err(error) => tracing::info!(%logger, %error, %from, "this logger sends no events"),
        }
    }
    if computer
        .is_some_and(|computer| computer.compute(from, &mut |events| to.send(Piece::Events(events)).is_ok()))
    {
        return;
    }
    if let Some(first) = gone {
        // Sending fails only if the request was cancelled.
        let _ = to.send(Piece::Gone(first));
    }
}

/// Asks one logger for its last synced event, and forwards its events from `from` up to that one. Returns
/// false if the logger's journal ends before `from`.
fn fetch_from(logger: Peer, from: Outbound, to: &SyncSender<Piece>) -> Result<bool, ClientError> {
    let mut client = HistoryClient::connect(logger, CONNECT_TIMEOUT)?;
    let upto = client.last_synced_event()?;
    if upto < from {
        return Ok(false);
    }
    let mut events = client.follow_events(from)?;
    let mut last = Outbound(from.0.saturating_sub(1));
    while last < upto {
        let piece = match events.next_piece() {
            Ok(piece) => piece,
            Err(error) if last >= from => {
                // Some events were delivered, so report success. The node will request the rest.
                tracing::info!(%logger, %error, %last, "this logger sends no more events");
                break;
            }
            Err(error) => return Err(error),
        };
        last = last_event(piece).unwrap_or(last);
        if !piece.is_empty() && to.send(Piece::Events(piece.to_vec())).is_err() {
            break;
        }
    }
    Ok(true)
}

/// The number of the last whole event.
fn last_event(mut piece: &[u8]) -> Option<Outbound> {
    let mut last = None;
    while let Ok(prelude) = prelude::peek(piece) {
        last = Some(Outbound(prelude.number));
        let length = usize::from(prelude.length).next_multiple_of(EVENT_ALIGNMENT);
        piece = piece.get(length..).unwrap_or_default();
    }
    last
}

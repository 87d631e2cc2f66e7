//! Decides which delivered events may be added to the used-id index.
//!
//! Clients get each event from whichever engine publishes it first. Index entries are permanent, however, so
//! the index is stricter. It accepts the events of the hot (leading) engine immediately. Events from any
//! other engine, such as its successor or the engine of the gateway's process, are accepted only once they are
//! confirmed, which means that another engine has computed the same state digest. This module does no I/O.

use cluster::{HotEngine, Message, Role};
use std::collections::BTreeMap;
use wire::{Nanos, NodeId, Seq, Term};

/// How long a standby engine's events may wait for another engine to confirm them before they are dropped
/// instead of indexed. Confirmation is normally quick, since engines compare digests with every heartbeat.
const CONFIRMATION_TIMEOUT: Nanos = Nanos::SECOND;

/// The confirmation state of one engine process.
#[derive(Clone, Copy, Debug, Default)]
struct Engine {
    token: Option<u64>,
    /// The last term in which this engine was hot. Its events from that term may still arrive after a
    /// failover.
    hot_in: Option<Term>,
    /// The engine's events are confirmed up to the command with this sequence number.
    confirmed: Seq,
    /// The sequence number of the command behind the last event that the gateway delivered from this engine
    /// while it was a standby.
    delivered: Seq,
    /// When this engine's unconfirmed events began to wait. Reset whenever `confirmed` advances.
    waits_since: Option<Nanos>,
}

impl Engine {
    fn has_waiting(&self) -> bool {
        self.delivered > self.confirmed
    }
}

/// Tracks, for each engine, how far the events that the gateway delivered from it are confirmed and may
/// therefore be added to the used-id index.
#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    hot: Option<HotEngine>,
    engines: BTreeMap<NodeId, Engine>,
}

impl Confirmations {
    /// Records that the gateway delivered an event from `engine`, caused by the command `cause`. Returns true
    /// if it is that engine's first event to await confirmation, which may lower [`Confirmations::limit`].
    pub(crate) fn handle_event(&mut self, engine: NodeId, term: Term, cause: Seq) -> bool {
        // An event without an engine's name was retransmitted from a journal, which stores only trusted events.
        if engine == NodeId(0) || self.hot.is_some_and(|hot| hot.engine == engine) {
            return false;
        }
        let engine = self.engines.entry(engine).or_default();
        if engine.hot_in == Some(term) {
            return false;
        }
        let had_waiting = engine.has_waiting();
        engine.delivered = cause;
        engine.has_waiting() && !had_waiting
    }

    /// Handles a cluster control message. Returns true if the waiting events will never be confirmed and must
    /// be dropped.
    #[must_use]
    pub(crate) fn handle_message(&mut self, now: Nanos, from: NodeId, message: &Message) -> bool {
        let mut is_lost = match *message {
            Message::HotEngine(hot) if self.hot.is_none_or(|known| hot.rank() > known.rank()) => {
                self.hot = Some(hot);
                let is_lost = self.handle_process(hot.engine, hot.token);
                self.confirm(hot.engine, |engine| engine.delivered);
                self.engines.entry(hot.engine).or_default().hot_in = Some(hot.term);
                is_lost
            }
            Message::Confirmed { token, upto } => {
                let is_lost = self.handle_process(from, token);
                self.confirm(from, |_| upto.seq);
                is_lost
            }
            Message::Heartbeat(heartbeat) if heartbeat.role == Role::Engine => {
                self.handle_process(from, heartbeat.token)
            }
            _ => false,
        };
        for engine in self.engines.values_mut() {
            engine.waits_since = engine.has_waiting().then(|| engine.waits_since.unwrap_or(now));
            is_lost |= engine.waits_since.is_some_and(|since| now.since(since) >= CONFIRMATION_TIMEOUT);
        }
        if is_lost {
            self.engines
                .values_mut()
                .for_each(|engine| (engine.delivered, engine.waits_since) = (Seq(0), None));
        }
        is_lost
    }

    /// Detects an engine restart by its changed `token`. Returns true if the previous process left
    /// unconfirmed events. Those cannot be trusted, because an engine restarts when it is found to have
    /// diverged.
    fn handle_process(&mut self, engine: NodeId, token: u64) -> bool {
        let engine = self.engines.entry(engine).or_default();
        let is_other = engine.token.replace(token).is_some_and(|known| known != token);
        let is_lost = is_other && engine.has_waiting();
        if is_other {
            *engine = Engine { token: Some(token), ..Engine::default() };
        }
        is_lost
    }

    fn confirm(&mut self, engine: NodeId, upto: impl FnOnce(&Engine) -> Seq) {
        let engine = self.engines.entry(engine).or_default();
        let upto = upto(engine);
        if upto > engine.confirmed {
            (engine.confirmed, engine.waits_since) = (upto, None);
        }
    }

    /// The sequence number of the last command whose delivered events may be indexed.
    pub(crate) fn limit(&self) -> Seq {
        let waiting = self.engines.values().filter(|engine| engine.has_waiting());
        waiting.map(|engine| engine.confirmed).min().unwrap_or(Seq(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::Position;

    const ALL: Seq = Seq(u64::MAX);
    const FIRST: NodeId = NodeId(1);
    const SECOND: NodeId = NodeId(2);

    fn hot(term: u32, engine: NodeId) -> Message {
        Message::HotEngine(HotEngine {
            term: Term(term),
            engine,
            token: 7,
            successor: None,
            snapshot_writer: None,
        })
    }

    fn confirmed(token: u64, seq: u64) -> Message {
        Message::Confirmed { token, upto: Position { seq: Seq(seq), ..Position::GENESIS } }
    }

    /// The first engine is hot. The second one is confirmed up to frame 10, and its event of frame 12 was
    /// delivered.
    fn waiting() -> Confirmations {
        let mut known = Confirmations::default();
        assert!(!known.handle_message(Nanos(0), FIRST, &hot(1, FIRST)));
        assert!(!known.handle_message(Nanos(0), SECOND, &confirmed(7, 10)));
        assert!(!known.handle_event(FIRST, Term(1), Seq(11)));
        assert_eq!(known.limit(), ALL);
        assert!(known.handle_event(SECOND, Term(1), Seq(12)));
        assert_eq!(known.limit(), Seq(10));
        known
    }

    #[test]
    fn an_event_of_the_successor_waits_until_it_is_confirmed_or_that_engine_is_hot() {
        let mut known = waiting();
        assert!(!known.handle_message(Nanos(0), SECOND, &confirmed(7, 11)));
        assert_eq!(known.limit(), Seq(11));
        assert!(!known.handle_message(Nanos(0), SECOND, &confirmed(7, 12)));
        assert_eq!(known.limit(), ALL);

        let mut known = waiting();
        assert!(!known.handle_message(Nanos(0), SECOND, &hot(2, SECOND)));
        assert_eq!(known.limit(), ALL);
        assert!(!known.handle_event(FIRST, Term(1), Seq(13)), "it was hot when it sent this");
        assert!(known.handle_event(FIRST, Term(2), Seq(14)), "the former one is not hot any more");
    }

    #[test]
    fn an_event_from_a_journal_needs_no_confirmation_and_confirms_no_other() {
        let mut known = waiting();
        assert!(!known.handle_event(NodeId(0), Term(0), Seq(13)));
        assert_eq!(known.limit(), Seq(10));
        assert!(!known.handle_message(Nanos(0), SECOND, &confirmed(7, 12)));
        assert_eq!(known.limit(), ALL);
    }

    #[test]
    fn another_process_of_the_engine_confirms_nothing_of_the_former_one() {
        assert!(waiting().handle_message(Nanos(0), SECOND, &confirmed(8, 20)));
    }

    #[test]
    fn events_that_no_engine_confirms_are_given_up_once() {
        let mut known = waiting();
        let lost = [0, CONFIRMATION_TIMEOUT.0 - 1, CONFIRMATION_TIMEOUT.0, 3 * CONFIRMATION_TIMEOUT.0]
            .map(|now| known.handle_message(Nanos(now), SECOND, &confirmed(7, 10)));
        assert_eq!((lost, known.limit()), ([false, false, true, false], ALL));
    }
}

//! Decides how a lagging node catches up: by retransmission on the live stream, from the loggers' logs, or
//! from a snapshot.
//!
//! ```text
//!              follow: little is missing
//!   Idle ────────────────────────────────► Streaming ──┐ a committed frame does not come
//!    │                                       ▲  ▲      ▼
//!    │ follow: much is missing, or all       │  └── Probing: the stream is listened to, and the logs are asked
//!    │                                       │         │
//!    └──► Fetching: the logs alone ──────────┘         │ the logs answer first
//!             ▲  the target is reached, or no log      │
//!             │  has more                              │
//!             └────────────────────────────────────────┘
//! ```
//!
//! Fetched frames are committed, so no later leader can truncate them. Only candidates and loggers also fetch
//! the frames that a new epoch adopts. If no logger has the next frame, the node restarts from the newest
//! snapshot. A logger cannot do that, because other nodes rely on its log.

use crate::history_source::{FetchStart, Fetched, HistoryRequest, HistorySource};
use crate::snapshot_reader::SnapshotMetadata;
use wire::{Nanos, Position, Seq};

/// A node that is missing more committed frames than this fetches them in bulk instead of requesting
/// retransmission on the live stream.
const BULK_THRESHOLD_FRAMES: u64 = 16_384;
/// The maximum number of catch-up actions, such as applying a fetched frame, that a node carries out in one
/// iteration of its event loop.
pub const MAX_ACTIONS_PER_CYCLE: usize = 4_096;
/// How often to poll the history source while it has no data ready.
const POLL_INTERVAL: Nanos = Nanos::from_micros(500);
/// How long to wait for the retransmission of a committed frame before fetching it from the loggers.
const STALLED_AFTER: Nanos = Nanos::from_millis(250);
/// Caps the backoff: each fetch that returns nothing doubles `STALLED_AFTER`, up to 8 s.
const MAX_DOUBLINGS: u32 = 5;

/// The prefix of the log that a node already has.
#[derive(Clone, Copy)]
pub enum Held<'a> {
    /// The node has applied all frames up to this position. If no logger has the next frame, the node
    /// restarts from a snapshot.
    UpTo(Position),
    /// The node stores a log that other nodes rely on, so it cannot skip ahead to a snapshot. At the start of
    /// each fetch, the callback returns positions of that log, newest first. Fetching resumes after the first
    /// position that the other logger also has.
    Log(&'a dyn Fn() -> Vec<Position>),
}

/// A node's current position in the log, and the position that it needs to reach.
#[derive(Clone, Copy)]
pub struct Progress<'a> {
    /// The next frame that the node needs.
    pub next: Seq,
    /// What the node already has before `next`.
    pub held: Held<'a>,
    /// The last position that may be fetched. This is the commit position or, during a leader change, the end
    /// of the log that the new leader takes over.
    pub target: Position,
    /// When the node began waiting for the retransmission of `next`, if it is waiting.
    pub requested_since: Option<Nanos>,
}

impl Progress<'_> {
    /// The progress of a node that has all frames up to and including `last`.
    #[must_use]
    pub fn behind(last: Position, target: Position, requested_since: Option<Nanos>) -> Self {
        Self { next: last.seq.next(), held: Held::UpTo(last), target, requested_since }
    }
}

/// What a node does next to catch up.
#[derive(Debug)]
pub enum Action<'a, S> {
    /// Subscribe to the live stream, starting at the next frame that the node needs.
    Subscribe,
    /// Leave the live stream, whose frames are not contiguous with the ones being fetched.
    Unsubscribe,
    /// Discard all state and continue from this snapshot.
    Restore(Box<S>),
    /// Apply this frame, then call [`CatchUp::handle_applied`]. A node that has no capacity for it stops
    /// polling, and gets the same frame from the next poll.
    Apply(&'a [u8]),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The node is not following a leader, so there is nothing to catch up with.
    Idle,
    /// Frames arrive on the live stream.
    Streaming,
    /// The live stream is stalled at this frame. The node stays subscribed while it asks the loggers.
    Probing(Seq),
    /// The node has left the live stream and fetches frames from the loggers.
    Fetching,
}

/// The state machine that switches a node between the live stream and bulk fetches from the loggers. `S` is a
/// loaded snapshot.
#[derive(Debug)]
pub struct CatchUp<S = SnapshotMetadata> {
    source: Box<dyn HistorySource<S>>,
    state: State,
    /// Whether the node is subscribed to the live stream. `None` after a leader change, which forces an
    /// explicit `Subscribe` or `Unsubscribe`.
    subscribed: Option<bool>,
    /// A snapshot that was fetched while the node was still subscribed to the stream.
    snapshot: Option<Box<S>>,
    /// Whether the current fetch has delivered a frame or a snapshot.
    has_progress: bool,
    /// When the current fetch started or last delivered data.
    progress_at: Nanos,
    poll_at: Nanos,
    /// The number of consecutive fetches that delivered nothing. It drives the backoff.
    empty_fetches: u32,
    /// Set when a fetch finds that no logger has the next frame or a snapshot after it. Holds that frame's
    /// sequence number.
    missing: Option<Seq>,
}

impl<S> CatchUp<S> {
    /// Creates an idle state machine, for a node that does not know the leader yet.
    #[must_use]
    pub fn new(source: Box<dyn HistorySource<S>>) -> Self {
        Self {
            source,
            state: State::Idle,
            subscribed: None,
            snapshot: None,
            has_progress: false,
            progress_at: Nanos(0),
            poll_at: Nanos(0),
            empty_fetches: 0,
            missing: None,
        }
    }

    /// Starts catching up after a leader change or a reset. The node fetches in bulk if the gap is large or
    /// it has no frames at all, and otherwise subscribes to the live stream.
    pub fn follow(&mut self, now: Nanos, at: &Progress<'_>) {
        self.subscribed = None;
        self.choose(now, at);
    }

    fn choose(&mut self, now: Nanos, at: &Progress<'_>) {
        let missing = (at.target.seq.0 + 1).saturating_sub(at.next.0);
        let holds_nothing = matches!(at.held, Held::UpTo(Position::GENESIS));
        if missing > BULK_THRESHOLD_FRAMES || missing > 0 && holds_nothing {
            self.fetch(now, at);
        } else {
            self.state = State::Streaming;
        }
    }

    /// Fetches the missing frames from the loggers, even if the gap is small.
    pub fn fetch(&mut self, now: Nanos, at: &Progress<'_>) {
        self.search(now, at);
        self.state = State::Fetching;
    }

    /// Returns to the live stream. A fetch in progress counts as failed, which increases the backoff.
    pub fn return_to_stream(&mut self) {
        if matches!(self.state, State::Probing(_) | State::Fetching) {
            self.empty_fetches = self.empty_fetches.saturating_add(1);
        }
        // Force a new subscription, which requests the missing frames again and restarts the stall timer.
        (self.state, self.subscribed) = (State::Streaming, Some(false));
    }

    /// Records that the node subscribed to the live stream on its own, and abandons any fetch in progress.
    pub fn handle_subscribed(&mut self) {
        (self.state, self.subscribed) = (State::Streaming, Some(true));
    }

    /// Suspends catch-up until the next [`CatchUp::follow`].
    pub fn stop(&mut self) {
        (self.state, self.subscribed) = (State::Idle, None);
    }

    fn search(&mut self, now: Nanos, at: &Progress<'_>) {
        let start = match at.held {
            Held::UpTo(Position::GENESIS) => FetchStart::NewestSnapshot,
            Held::UpTo(last) => FetchStart::BehindOrSnapshot(last),
            Held::Log(positions) => FetchStart::FirstHeld(positions()),
        };
        self.source.request(HistoryRequest { start, upto: at.target });
        (self.snapshot, self.has_progress, self.progress_at, self.poll_at) = (None, false, now, now);
    }

    /// Returns the node's next action. Before polling the live stream, call this until it returns `None`, at
    /// most [`MAX_ACTIONS_PER_CYCLE`] times.
    pub fn poll(&mut self, now: Nanos, at: &Progress<'_>) -> Option<Action<'_, S>> {
        match self.state {
            State::Idle => return None,
            State::Streaming if self.subscribed != Some(true) => {
                self.subscribed = Some(true);
                return Some(Action::Subscribe);
            }
            State::Streaming if !self.is_stalled(now, at) => return None,
            State::Streaming => {
                let owners =
                    if matches!(at.held, Held::Log(_)) { "the other loggers'" } else { "the loggers'" };
                tracing::warn!(
                    next = %at.next,
                    upto = %at.target,
                    "the stream lacks this committed frame: looking for it in {owners} logs"
                );
                self.search(now, at);
                self.state = State::Probing(at.next);
            }
            State::Probing(next) if at.next != next => {
                // The live stream delivered the frame after all, so abandon the fetch.
                self.state = State::Streaming;
                return None;
            }
            State::Fetching if self.subscribed != Some(false) => {
                self.subscribed = Some(false);
                return Some(Action::Unsubscribe);
            }
            State::Probing(_) | State::Fetching => {}
        }
        self.poll_source(now, at)
    }

    fn poll_source(&mut self, now: Nanos, at: &Progress<'_>) -> Option<Action<'_, S>> {
        if self.snapshot.is_none() {
            match self.source.poll() {
                Fetched::Pending => {
                    self.poll_at = now.saturating_add(POLL_INTERVAL);
                    return None;
                }
                Fetched::Snapshot(snapshot) => self.snapshot = Some(snapshot),
                Fetched::Frame(_) => {}
                Fetched::End => return self.end(now, at),
                Fetched::NotHeld => {
                    if !self.has_progress {
                        self.missing = Some(at.next);
                        report_missing(at);
                    }
                    return self.end(now, at);
                }
            }
        }
        if self.state != State::Fetching {
            (self.state, self.subscribed) = (State::Fetching, Some(false));
            return Some(Action::Unsubscribe);
        }
        // Schedule another poll in case the node has no capacity for the frame now.
        self.poll_at = now.saturating_add(POLL_INTERVAL);
        if let Some(snapshot) = self.snapshot.take() {
            (self.has_progress, self.progress_at) = (true, now);
            return Some(Action::Restore(snapshot));
        }
        // Polling twice skips nothing: the source returns the same frame until `advance` is called.
        if let Fetched::Frame(bytes) = self.source.poll() { Some(Action::Apply(bytes)) } else { None }
    }

    /// Ends the current fetch. Starts another if this one made progress and the gap is still large, and
    /// otherwise returns to the live stream.
    fn end(&mut self, now: Nanos, at: &Progress<'_>) -> Option<Action<'_, S>> {
        if self.has_progress {
            self.empty_fetches = 0;
            self.choose(now, at);
        } else {
            self.return_to_stream();
        }
        self.poll(now, at)
    }

    /// Marks the frame of the last [`Action::Apply`] as consumed.
    pub fn handle_applied(&mut self, now: Nanos) {
        self.source.advance();
        (self.has_progress, self.progress_at) = (true, now);
    }

    /// Whether the retransmission of a committed frame is overdue.
    #[must_use]
    pub fn is_stalled(&self, now: Nanos, at: &Progress<'_>) -> bool {
        let limit = STALLED_AFTER.0 << self.empty_fetches.min(MAX_DOUBLINGS);
        self.state == State::Streaming
            && at.next <= at.target.seq
            && at.requested_since.is_some_and(|since| now.since(since).0 >= limit)
    }

    /// Whether a fetch found that no logger has the next frame. The node then needs an operator or a new
    /// snapshot to continue.
    #[must_use]
    pub fn is_stuck(&self, at: &Progress<'_>) -> bool {
        self.missing == Some(at.next)
    }

    /// Whether the node has left the live stream to fetch from the loggers.
    #[must_use]
    pub fn is_fetching(&self) -> bool {
        self.state == State::Fetching
    }

    /// Whether [`CatchUp::poll`] has work to do even if nothing arrives on the live stream.
    #[must_use]
    pub fn is_active(&self) -> bool {
        match self.state {
            State::Idle => false,
            State::Streaming => self.subscribed != Some(true),
            State::Probing(_) | State::Fetching => true,
        }
    }

    /// How long the current bulk fetch has made no progress, or `None` if the node is not fetching.
    #[must_use]
    pub fn silence(&self, now: Nanos) -> Option<Nanos> {
        self.is_fetching().then(|| Nanos(now.since(self.progress_at).0))
    }

    /// When to poll again if nothing arrives on the live stream.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.is_active().then_some(self.poll_at)
    }

    /// The history source's fatal error, if any. The node must then stop.
    #[must_use]
    pub fn refusal(&self) -> Option<&str> {
        self.source.refusal()
    }
}

/// Logs that no logger has the next frame, and how an operator can fix that. Meanwhile the node stays on the
/// live stream and keeps retrying.
fn report_missing(at: &Progress<'_>) {
    let Progress { next, held, target: upto, .. } = at;
    match held {
        Held::UpTo(_) => {
            tracing::error!(%next, %upto, "no logger has this committed frame any more, archives included, nor a snapshot after it that can be used: move the missing segments back into `log/archive` of one of them, or have a snapshot taken (`lockstep snapshot`)");
        }
        Held::Log(_) => {
            tracing::error!(%next, %upto, "no logger has the frames after the end of this log any more, archives included: move the missing segments back into `log/archive` of one of them; or set this logger's whole directory aside and start it with an empty one");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::ops::Range;
    use std::sync::{Arc, Mutex, MutexGuard};
    use wire::{Chain, Epoch};

    fn position(seq: u64) -> Position {
        if seq == 0 {
            Position::GENESIS
        } else {
            Position { epoch: Epoch(1), seq: Seq(seq), chain: Chain(seq) }
        }
    }

    /// Fake loggers. Frames and snapshots are represented by their sequence numbers.
    #[derive(Clone, Debug, Default)]
    struct Loggers(Arc<Mutex<Logs>>);

    #[derive(Debug, Default)]
    struct Logs {
        /// The first frame that is not lost.
        first: u64,
        snapshot: Option<u64>,
        /// The connection breaks after this number of frames.
        breaks_after: Option<u64>,
        searches: Vec<FetchStart>,
    }

    impl Loggers {
        fn logs(&self) -> MutexGuard<'_, Logs> {
            self.0.lock().expect("one thread")
        }

        fn source(&self) -> Box<dyn HistorySource<u64>> {
            Box::new(Source {
                loggers: self.clone(),
                snapshot: None,
                frames: 1..1,
                frame: None,
                not_held: false,
            })
        }
    }

    #[derive(Debug)]
    struct Source {
        loggers: Loggers,
        snapshot: Option<u64>,
        frames: Range<u64>,
        frame: Option<[u8; 8]>,
        not_held: bool,
    }

    impl HistorySource<u64> for Source {
        fn request(&mut self, HistoryRequest { start, upto }: HistoryRequest) {
            let mut logs = self.loggers.logs();
            logs.searches.push(start.clone());
            let first = logs.first;
            let follows = |position: &Position| position.seq.0 + 1 >= first;
            (self.snapshot, self.frame) = (None, None);
            let after = match start {
                FetchStart::FirstHeld(positions) => {
                    positions.iter().find(|position| follows(position)).map(|position| position.seq.0)
                }
                FetchStart::BehindOrSnapshot(position) if follows(&position) => Some(position.seq.0),
                FetchStart::BehindOrSnapshot(_) | FetchStart::NewestSnapshot => {
                    self.snapshot = logs.snapshot.filter(|at| *at <= upto.seq.0);
                    self.snapshot.or((first <= 1).then_some(0))
                }
            };
            self.not_held = after.is_none();
            let after = after.unwrap_or(upto.seq.0);
            let upto = logs.breaks_after.map_or(upto.seq.0, |frames| upto.seq.0.min(after + frames));
            self.frames = after + 1..upto + 1;
        }

        fn poll(&mut self) -> Fetched<'_, u64> {
            if let Some(at) = self.snapshot.take() {
                return Fetched::Snapshot(Box::new(at));
            }
            if self.frame.is_none() {
                self.frame = self.frames.next().map(u64::to_le_bytes);
            }
            match &self.frame {
                Some(bytes) => Fetched::Frame(bytes),
                None if self.not_held => Fetched::NotHeld,
                None => Fetched::End,
            }
        }

        fn advance(&mut self) {
            self.frame = None;
        }
    }

    /// A test node that has the frames up to `last` and asserts that frames arrive without gaps.
    struct Node {
        catch_up: CatchUp<u64>,
        loggers: Loggers,
        now: Nanos,
        last: u64,
        target: u64,
        subscribed: bool,
        requested_since: Option<Nanos>,
        actions: Vec<&'static str>,
        capacity: usize,
        /// Whether the node is a logger with an empty log.
        keeps_log: bool,
    }

    impl Node {
        fn new(first: u64, snapshot: Option<u64>) -> Self {
            let loggers = Loggers::default();
            (loggers.logs().first, loggers.logs().snapshot) = (first, snapshot);
            Self {
                catch_up: CatchUp::new(loggers.source()),
                loggers,
                now: Nanos(1),
                last: 0,
                target: 0,
                subscribed: false,
                requested_since: None,
                actions: Vec::new(),
                capacity: usize::MAX,
                keeps_log: false,
            }
        }

        fn progress(&self) -> Progress<'static> {
            let last = position(self.last);
            let held = if self.keeps_log { Held::Log(&|| vec![Position::GENESIS]) } else { Held::UpTo(last) };
            Progress { held, ..Progress::behind(last, position(self.target), self.requested_since) }
        }

        fn follow(&mut self, target: u64) {
            self.target = target;
            let progress = self.progress();
            self.catch_up.follow(self.now, &progress);
        }

        /// Runs one duty cycle. Consecutive identical actions are recorded once.
        fn work(&mut self) {
            for _ in 0..MAX_ACTIONS_PER_CYCLE {
                let progress = self.progress();
                let Some(action) = self.catch_up.poll(self.now, &progress) else { break };
                let name = match action {
                    Action::Subscribe => {
                        (self.subscribed, self.requested_since) = (true, None);
                        "subscribe"
                    }
                    Action::Unsubscribe => {
                        (self.subscribed, self.requested_since) = (false, None);
                        "unsubscribe"
                    }
                    Action::Restore(at) => {
                        assert!(!self.subscribed && *at >= self.last);
                        self.last = *at;
                        "restore"
                    }
                    Action::Apply(_) if self.capacity == 0 => break,
                    Action::Apply(bytes) => {
                        let number = u64::from_le_bytes(bytes.try_into().expect("eight bytes"));
                        assert_eq!((number, self.subscribed), (self.last + 1, false));
                        (self.last, self.capacity) = (number, self.capacity - 1);
                        self.catch_up.handle_applied(self.now);
                        "apply"
                    }
                };
                if self.actions.last() != Some(&name) {
                    self.actions.push(name);
                }
            }
        }

        /// Delivers the next frame on the live stream if `brings` is set, and otherwise starts the stall
        /// timer.
        fn stream(&mut self, brings: bool) {
            match brings && self.subscribed && self.last < self.target {
                true => (self.last, self.requested_since) = (self.last + 1, None),
                false if self.subscribed && self.last < self.target => {
                    self.requested_since = self.requested_since.or(Some(self.now));
                }
                false => {}
            }
        }

        /// Advances the clock while the live stream delivers nothing.
        fn wait(&mut self, time: Nanos) {
            self.stream(false);
            self.now = self.now.saturating_add(time);
            self.work();
        }

        fn take_actions(&mut self) -> Vec<&'static str> {
            std::mem::take(&mut self.actions)
        }
    }

    #[test]
    fn an_empty_node_begins_with_the_newest_snapshot_and_then_subscribes() {
        let mut node = Node::new(1, Some(70));
        node.follow(100);
        assert!(node.catch_up.is_fetching());
        node.work();
        assert_eq!(node.take_actions(), ["unsubscribe", "restore", "apply", "subscribe"]);
        assert_eq!((node.last, node.catch_up.is_active()), (100, false));
    }

    #[test]
    fn a_small_gap_is_requested_in_the_stream_and_a_large_one_fetched() {
        for (missing, actions) in [
            (BULK_THRESHOLD_FRAMES, &["subscribe"][..]),
            (BULK_THRESHOLD_FRAMES + 1, &["unsubscribe", "apply", "subscribe"]),
        ] {
            let mut node = Node::new(1, None);
            node.last = 5;
            node.follow(5 + missing);
            (0..6).for_each(|_| node.work());
            assert_eq!(node.take_actions(), actions);
            assert_eq!(node.loggers.logs().searches.len(), actions.len() / 3);
        }
    }

    #[test]
    fn a_frame_that_the_stream_does_not_bring_is_fetched_from_the_logs() {
        let mut node = Node::new(1, None);
        node.last = 5;
        node.follow(9);
        node.work();
        node.wait(Nanos(STALLED_AFTER.0 - 1));
        assert_eq!(node.take_actions(), ["subscribe"]);
        node.wait(Nanos(1));
        assert_eq!(node.take_actions(), ["unsubscribe", "apply", "subscribe"]);
        assert_eq!(node.last, 9);
    }

    #[test]
    fn a_request_is_cancelled_when_the_stream_continues() {
        let mut node = Node::new(1, None);
        node.last = 5;
        node.follow(9);
        node.work();
        node.stream(false);
        node.now = node.now.saturating_add(STALLED_AFTER);
        // Start a fetch, then let the live stream deliver the same frame before the node polls.
        let progress = node.progress();
        node.catch_up.search(node.now, &progress);
        node.catch_up.state = State::Probing(progress.next);
        node.stream(true);
        node.work();
        assert_eq!((node.take_actions(), node.last, node.subscribed), (vec!["subscribe"], 6, true));
    }

    #[test]
    fn a_node_whose_next_frame_is_in_no_log_begins_again_with_a_snapshot() {
        let mut node = Node::new(60, Some(70));
        node.last = 5;
        node.follow(100);
        node.work();
        node.wait(STALLED_AFTER);
        assert_eq!(node.take_actions(), ["subscribe", "unsubscribe", "restore", "apply", "subscribe"]);
        assert_eq!(node.last, 100);
    }

    #[test]
    fn without_log_and_snapshot_a_node_stays_subscribed_and_requests_ever_more_rarely() {
        let mut node = Node::new(60, None);
        node.last = 5;
        node.follow(100);
        node.work();
        let mut waited = Vec::new();
        for _ in 0..8 {
            let (before, since) = (node.loggers.logs().searches.len(), node.now);
            for _ in 0..1_000 {
                if node.loggers.logs().searches.len() == before {
                    node.wait(Nanos::from_millis(10));
                    assert!(node.subscribed);
                    let is_searched = !node.loggers.logs().searches.is_empty();
                    assert_eq!(node.catch_up.is_stuck(&node.progress()), is_searched);
                }
            }
            waited.push(node.now.since(since).0.div_ceil(STALLED_AFTER.0));
        }
        assert_eq!(waited, [1, 2, 4, 8, 16, 32, 32, 32]);
        // A new snapshot ends the wait.
        node.loggers.logs().snapshot = Some(90);
        node.wait(Nanos(STALLED_AFTER.0 << MAX_DOUBLINGS));
        assert_eq!(node.last, 100);
        assert!(!node.catch_up.is_stuck(&node.progress()));
    }

    #[test]
    fn a_logger_never_requests_a_snapshot() {
        let mut node = Node::new(60, Some(70));
        node.keeps_log = true;
        node.follow(100);
        node.work();
        node.wait(STALLED_AFTER);
        assert_eq!((node.last, node.subscribed), (0, true));
        assert_eq!(node.loggers.logs().searches, [FetchStart::FirstHeld(vec![Position::GENESIS])]);
        // The operator puts the archive back.
        node.loggers.logs().first = 1;
        node.wait(Nanos(2 * STALLED_AFTER.0));
        assert_eq!(node.last, 100);
    }

    #[test]
    fn a_frame_that_the_node_cannot_take_yet_is_returned_again() {
        let mut node = Node::new(1, None);
        node.capacity = 3;
        node.follow(10);
        node.work();
        assert_eq!((node.last, node.catch_up.next_deadline()), (3, Some(Nanos(1 + POLL_INTERVAL.0))));
        node.capacity = usize::MAX;
        node.work();
        assert_eq!(node.last, 10);
    }

    #[test]
    fn an_interrupted_source_is_continued_behind_the_last_frame() {
        let mut node = Node::new(1, None);
        node.loggers.logs().breaks_after = Some(20_000);
        node.follow(50_000);
        (0..50).for_each(|_| node.wait(STALLED_AFTER));
        assert_eq!(node.last, 50_000);
        let searches = node.loggers.logs().searches.clone();
        assert_eq!(
            searches,
            [
                FetchStart::NewestSnapshot,
                FetchStart::BehindOrSnapshot(position(20_000)),
                FetchStart::BehindOrSnapshot(position(40_000))
            ]
        );
    }

    proptest! {
        /// The node itself checks that each frame follows the one before.
        #[test]
        fn a_node_catches_up_after_any_sequence_of_faults(
            steps in prop::collection::vec((0..9_u8, 1..40_u64), 1..200),
        ) {
            let mut node = Node::new(1, None);
            for (what, amount) in steps {
                match what {
                    0 | 1 => (0..amount).for_each(|_| node.stream(true)),
                    2 | 3 => node.wait(Nanos::from_millis(10 * amount)),
                    4 => node.follow(node.target.max(node.last)),
                    5 => node.target += amount,
                    6 => node.loggers.logs().breaks_after = Some(amount),
                    7 => {
                        // Take a snapshot and remove the archived frames before it.
                        let target = node.target;
                        (node.loggers.logs().snapshot, node.loggers.logs().first) = (Some(target), target.max(1));
                    }
                    _ => node.capacity = amount as usize,
                }
                node.work();
            }
            (node.capacity, node.loggers.logs().breaks_after) = (usize::MAX, None);
            node.target = node.target.max(1);
            node.follow(node.target);
            for _ in 0..6 {
                node.wait(Nanos(STALLED_AFTER.0 << MAX_DOUBLINGS));
            }
            prop_assert_eq!((node.last, node.subscribed), (node.target, true));
        }
    }
}

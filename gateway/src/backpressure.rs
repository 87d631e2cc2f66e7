//! Decides when the gateway sheds everyone's new orders because the cluster is falling behind. This module does no I/O.
//!
//! The gateway sheds when there is no leader, or when the ring of the hot engine or of every standby is nearly full.
//! Lesser overloads are [shared among the members](frontend::FairWindow). High and low watermarks keep the
//! decision from flapping.
//!
//! An engine's backlog is not read from its queue. It is the distance from the engine's last executed
//! position to the commit index, which includes frames that are still in the network, and keeps growing if
//! the engine is frozen and reports nothing.

use cluster::status::Overload;
use cluster::{HotEngine, NodeHeartbeat};
use frontend::WatermarkGauge;
use std::collections::BTreeMap;
use wire::slots::ExtraSlots;
use wire::{Nanos, NodeId, Seq};

/// The thresholds and timeouts that decide when new orders are shed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BackpressureLimits {
    /// The maximum backlog of committed frames for an engine: the capacity of its input ring.
    pub engine_backlog: usize,
    /// The number of unanswered requests at which an overload begins.
    pub max_unanswered: usize,
    /// The cluster counts as leaderless after this long without a leader heartbeat. Must exceed the duration
    /// of a failover.
    pub leader_timeout: Nanos,
    /// How long an engine's progress report stays fresh. Must exceed the interval between reports.
    pub report_validity: Nanos,
    /// The longest time for which orders are shed to let a lagging successor engine catch up. After that, its
    /// backlog is ignored until it has caught up.
    pub successor_patience: Nanos,
    /// See [`frontend::Progress::patience`].
    pub answer_patience: Nanos,
}

/// The successor engine counts as caught up once its backlog is below this percentage of its ring.
const CAUGHT_UP_PERCENT: u64 = 10;

/// An engine's last known progress, from a heartbeat or an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct EngineReport {
    at: Nanos,
    /// The last position that the engine has executed.
    executed: Seq,
    /// The engine's backlog of committed frames at the time of the report.
    waiting: u64,
}

/// The load of the exchange, as its nodes report it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Backpressure {
    limits: BackpressureLimits,
    /// Time of the last leader heartbeat; `None` before the first.
    heartbeat_at: Option<Nanos>,
    /// When `overload` was last called. The gateway calls it every cycle, so a long gap means that the
    /// gateway itself was stalled.
    checked_at: Option<Nanos>,
    /// The hot engine and its successor.
    hot: Option<HotEngine>,
    engines: BTreeMap<NodeId, EngineReport>,
    engine: WatermarkGauge,
    successor: WatermarkGauge,
    /// When the successor engine began lagging. Cleared once it has caught up.
    lags_since: Option<Nanos>,
}

impl Backpressure {
    /// Creates a tracker that reports no overload until the first reports arrive.
    pub(crate) fn new(limits: BackpressureLimits) -> Self {
        Self {
            heartbeat_at: None,
            checked_at: None,
            hot: None,
            engines: BTreeMap::new(),
            engine: WatermarkGauge::new(limits.engine_backlog as u64),
            successor: WatermarkGauge::new(limits.engine_backlog as u64),
            lags_since: None,
            limits,
        }
    }

    /// Records that the leader is alive.
    pub(crate) fn handle_leader_heartbeat(&mut self, now: Nanos) {
        self.heartbeat_at = Some(now);
    }

    /// Records which engine is hot and which is its successor. Both the supervisors and an engine that has
    /// taken over announce this. Within a term the supervisors' announcement wins, because only they know the
    /// designated successor. It can be recognised because only it names a snapshot writer.
    pub(crate) fn handle_hot(&mut self, hot: HotEngine) {
        let is_newer = self.hot.is_none_or(|known| {
            hot.rank() > known.rank() || hot.rank() == known.rank() && hot.snapshot_writer.is_some()
        });
        if is_newer {
            if self.hot.and_then(|known| known.successor) != hot.successor {
                // Give a new successor a fresh grace period to catch up.
                self.lags_since = None;
            }
            self.hot = Some(hot);
        }
    }

    /// Updates an engine's backlog from its heartbeat. `committed` is the gateway's commit index.
    pub(crate) fn handle_engine_heartbeat(
        &mut self,
        now: Nanos,
        engine: NodeId,
        heartbeat: &NodeHeartbeat,
        committed: Seq,
    ) {
        // Heartbeats and events use separate channels and can be reordered, so keep the highest position. An
        // unready engine may have restarted and fallen back, so trust only its heartbeat.
        let known = self.engines.get(&engine).filter(|_| heartbeat.ready);
        let executed = known.map_or(Seq(0), |report| report.executed).max(heartbeat.position.seq);
        self.record(now, engine, executed, committed);
    }

    /// Updates an engine's backlog from one of its events, which proves that it has executed frame `cause`.
    #[inline]
    pub(crate) fn handle_event(&mut self, now: Nanos, engine: NodeId, cause: Seq, committed: Seq) {
        let known = self.engines.get(&engine).map_or(Seq(0), |report| report.executed);
        self.record(now, engine, cause.max(known), committed);
    }

    #[inline]
    fn record(&mut self, at: Nanos, engine: NodeId, executed: Seq, committed: Seq) {
        let waiting = committed.0.saturating_sub(executed.0);
        self.engines.insert(engine, EngineReport { at, executed, waiting });
    }

    /// The last position that the hot engine is known to have executed.
    #[inline]
    pub(crate) fn executed(&self) -> Option<Seq> {
        Some(self.engines.get(&self.hot?.engine)?.executed)
    }

    /// The reason to shed new orders now, if any. `long` records the sizes of recent frames above 1 KiB.
    #[inline]
    pub(crate) fn overload(&mut self, now: Nanos, committed: Seq, long: &ExtraSlots) -> Option<Overload> {
        let BackpressureLimits { leader_timeout, successor_patience, .. } = self.limits;
        let engine_backlog = self.estimate_backlog(now, self.hot.map(|hot| hot.engine), committed, long);
        let successor_backlog = self.successor_backlog(now, committed, long);
        let (engine_lags, successor_lags) =
            (self.engine.update(engine_backlog), self.successor.update(successor_backlog));
        if successor_lags {
            self.lags_since.get_or_insert(now);
        } else if successor_backlog * 100 < self.successor.capacity() * CAUGHT_UP_PERCENT {
            self.lags_since = None;
        }
        let is_waited_for = self.lags_since.is_some_and(|since| now.since(since) < successor_patience);
        // If the gateway itself was stalled, it could not receive heartbeats. Restart the timeout instead of
        // blaming the leader.
        if self.checked_at.is_some_and(|at| now.since(at) >= leader_timeout) {
            self.heartbeat_at = self.heartbeat_at.map(|_| now);
        }
        self.checked_at = Some(now);
        if self.heartbeat_at.is_some_and(|at| now.since(at) >= leader_timeout) {
            Some(Overload::Leaderless)
        } else if engine_lags {
            Some(Overload::Engine)
        } else if successor_lags && is_waited_for {
            Some(Overload::Successor)
        } else {
            None
        }
    }

    /// The smaller backlog of the two standby engines, the successor and the snapshot writer. One standby that keeps
    /// up is enough, because the supervisors will make it the successor. Waiting for that change would reject orders
    /// for up to a second if the supervisors' leader runs on the slow host.
    #[inline]
    fn successor_backlog(&self, now: Nanos, committed: Seq, long: &ExtraSlots) -> u64 {
        let Some(hot) = self.hot else { return 0 };
        let backlog = |engine| self.estimate_backlog(now, engine, committed, long);
        let third = hot.snapshot_writer.filter(|node| *node != hot.engine && self.engines.contains_key(node));
        backlog(hot.successor).min(backlog(third.or(hot.successor)))
    }

    /// Estimates an engine's backlog of committed frames, in [slots](wire::slots). While its last report is fresh,
    /// frames committed since then are assumed to be in flight. Once the report is stale, the engine is assumed to
    /// have executed nothing since.
    #[inline]
    fn estimate_backlog(&self, now: Nanos, engine: Option<NodeId>, committed: Seq, long: &ExtraSlots) -> u64 {
        let Some(report) = engine.and_then(|engine| self.engines.get(&engine)) else { return 0 };
        let (executed, is_fresh) = (report.executed.0, now.since(report.at) < self.limits.report_validity);
        let commands = if is_fresh { report.waiting } else { committed.0.saturating_sub(executed) };
        commands + long.after(executed) - long.after(executed + commands)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::Role;
    use proptest::prelude::*;
    use wire::{Epoch, Incarnation, Position, Term};

    const HOT: NodeId = NodeId(2);
    const SUCCESSOR: NodeId = NodeId(3);
    const LIMITS: BackpressureLimits = BackpressureLimits {
        engine_backlog: 100,
        max_unanswered: 10,
        leader_timeout: Nanos(500),
        report_validity: Nanos(50),
        successor_patience: Nanos(1_000),
        answer_patience: Nanos(1_000),
    };

    impl Backpressure {
        fn overload_of_short_frames(&mut self, now: Nanos, committed: Seq) -> Option<Overload> {
            self.overload(now, committed, &ExtraSlots::default())
        }
    }

    #[test]
    fn long_frames_fill_the_ring_of_an_engine_by_their_bytes() {
        let (mut backpressure, mut long) = (without_load(), ExtraSlots::default());
        (1_001..=1_020).for_each(|seq| long.add(seq, 7));
        for (committed, why) in [(1_011, None), (1_012, Some(Overload::Engine))] {
            backpressure.handle_event(Nanos(1), HOT, Seq(1_000), Seq(committed));
            assert_eq!(backpressure.overload(Nanos(1), Seq(committed), &long), why);
        }
    }

    fn at(seq: u64) -> Position {
        Position { seq: Seq(seq), ..Position::GENESIS }
    }

    fn hot(term: u32, engine: NodeId, successor: Option<NodeId>, scribe: Option<NodeId>) -> HotEngine {
        HotEngine { term: Term(term), engine, token: 1, successor, snapshot_writer: scribe }
    }

    fn present(executed: u64, ready: bool) -> NodeHeartbeat {
        NodeHeartbeat {
            role: Role::Engine,
            token: 1,
            incarnation: Incarnation(0),
            epoch: Epoch(1),
            position: at(executed),
            ready,
            term: Term(1),
            digest: None,
        }
    }

    /// A cluster without load at time 0, with a thousand committed frames.
    fn without_load() -> Backpressure {
        let mut backpressure = Backpressure::new(LIMITS);
        backpressure.handle_leader_heartbeat(Nanos(0));
        backpressure.handle_hot(hot(1, HOT, Some(SUCCESSOR), Some(SUCCESSOR)));
        for engine in [HOT, SUCCESSOR] {
            backpressure.handle_engine_heartbeat(Nanos(0), engine, &present(1_000, true), Seq(1_000));
        }
        assert_eq!(backpressure.overload_of_short_frames(Nanos(0), Seq(1_000)), None);
        backpressure
    }

    #[test]
    fn new_orders_are_refused_while_the_hot_engine_lags_and_until_it_is_below_seventy_per_cent() {
        let mut backpressure = without_load();
        let steps = [
            (1_011, 1_100, None),
            (1_011, 1_101, Some(Overload::Engine)),
            (1_130, 1_200, Some(Overload::Engine)),
            (1_131, 1_200, None),
        ];
        for (executed, committed, why) in steps {
            backpressure.handle_event(Nanos(1), HOT, Seq(executed), Seq(committed));
            assert_eq!(
                backpressure.overload_of_short_frames(Nanos(1), Seq(committed)),
                why,
                "{executed} of {committed}"
            );
        }
    }

    #[test]
    fn a_frozen_engine_is_noticed_though_it_reports_nothing() {
        let mut backpressure = without_load();
        assert_eq!(
            backpressure.overload_of_short_frames(Nanos(49), Seq(1_500)),
            None,
            "its last report still holds"
        );
        assert_eq!(backpressure.overload_of_short_frames(Nanos(50), Seq(1_089)), None);
        assert_eq!(backpressure.overload_of_short_frames(Nanos(50), Seq(1_090)), Some(Overload::Engine));
    }

    #[test]
    fn new_orders_are_refused_for_a_lagging_successor_for_a_limited_time_and_again_only_after_it_caught_up() {
        let mut backpressure = without_load();
        let mut overload = |now, behind: u64| {
            let committed = Seq(5_000);
            backpressure.handle_leader_heartbeat(Nanos(now));
            backpressure.handle_engine_heartbeat(Nanos(now), HOT, &present(5_000, true), committed);
            // Report the successor as not ready, so that its position is allowed to move backwards.
            backpressure.handle_engine_heartbeat(
                Nanos(now),
                SUCCESSOR,
                &present(5_000 - behind, false),
                committed,
            );
            backpressure.overload_of_short_frames(Nanos(now), committed)
        };
        assert_eq!(overload(1, 90), Some(Overload::Successor));
        assert_eq!(overload(400, 69), None);
        assert_eq!(overload(800, 95), Some(Overload::Successor));
        assert_eq!(overload(1_001, 95), None, "it has had its time");
        assert_eq!(overload(1_100, 10), None);
        assert_eq!(overload(1_200, 95), None, "it never caught up");
        assert_eq!(overload(1_300, 9), None);
        assert_eq!(overload(1_400, 95), Some(Overload::Successor));
    }

    #[test]
    fn a_lagging_successor_rejects_nothing_while_a_third_engine_keeps_up() {
        const THIRD: NodeId = NodeId(4);
        let mut backpressure = without_load();
        backpressure.handle_hot(hot(1, HOT, Some(SUCCESSOR), Some(THIRD)));
        for (committed, why) in [(Seq(1_150), None), (Seq(1_200), Some(Overload::Successor))] {
            backpressure.handle_event(Nanos(1), HOT, committed, committed);
            backpressure.handle_engine_heartbeat(Nanos(1), SUCCESSOR, &present(1_000, true), committed);
            backpressure.handle_engine_heartbeat(Nanos(1), THIRD, &present(1_100, true), committed);
            assert_eq!(backpressure.overload_of_short_frames(Nanos(1), committed), why);
        }
    }

    #[test]
    fn a_successor_that_takes_over_counts_as_the_hot_engine() {
        let mut backpressure = without_load();
        backpressure.handle_engine_heartbeat(Nanos(1), SUCCESSOR, &present(1_000, true), Seq(1_095));
        assert_eq!(backpressure.overload_of_short_frames(Nanos(1), Seq(1_095)), Some(Overload::Successor));
        backpressure.handle_hot(hot(2, SUCCESSOR, Some(HOT), None));
        assert_eq!(backpressure.overload_of_short_frames(Nanos(1), Seq(1_095)), Some(Overload::Engine));
        // Late messages of the former term change nothing.
        backpressure.handle_hot(hot(1, HOT, Some(SUCCESSOR), Some(SUCCESSOR)));
        assert_eq!(backpressure.overload_of_short_frames(Nanos(1), Seq(1_095)), Some(Overload::Engine));
    }

    #[test]
    fn a_silent_leader_is_an_overload_until_its_next_heartbeat() {
        let mut backpressure = without_load();
        backpressure.handle_leader_heartbeat(Nanos(10));
        for now in [10, 200, 509] {
            assert_eq!(backpressure.overload_of_short_frames(Nanos(now), Seq(1_000)), None);
        }
        assert_eq!(backpressure.overload_of_short_frames(Nanos(510), Seq(1_000)), Some(Overload::Leaderless));
        backpressure.handle_leader_heartbeat(Nanos(511));
        assert_eq!(backpressure.overload_of_short_frames(Nanos(511), Seq(1_000)), None);
    }

    #[test]
    fn a_gateway_that_stood_still_does_not_take_the_leader_for_silent() {
        let mut backpressure = without_load();
        backpressure.handle_leader_heartbeat(Nanos(10));
        assert_eq!(backpressure.overload_of_short_frames(Nanos(10), Seq(1_000)), None);
        assert_eq!(
            backpressure.overload_of_short_frames(Nanos(5_000), Seq(1_000)),
            None,
            "it has only just woken"
        );
        assert_eq!(backpressure.overload_of_short_frames(Nanos(5_300), Seq(1_000)), None);
        assert_eq!(
            backpressure.overload_of_short_frames(Nanos(5_500), Seq(1_000)),
            Some(Overload::Leaderless)
        );
    }

    #[derive(Clone, Copy, Debug)]
    enum Report {
        Leading,
        Hot(HotEngine),
        Present(NodeId, u64, bool),
        Event(NodeId, u64),
        None,
    }

    /// A message and its time. The backpressure is checked after each.
    #[derive(Clone, Copy, Debug)]
    struct Step {
        now: u64,
        committed: u64,
        report: Report,
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let engine = || prop::sample::select(vec![HOT, SUCCESSOR, NodeId(4)]);
        let named = || prop::option::of(engine());
        // Frames behind the last committed one.
        let behind = || prop_oneof![0u64..120, 60u64..100, 0u64..12];
        let report = prop_oneof![
            3 => Just(Report::Leading),
            1 => (1u32..4, engine(), named(), named()).prop_map(|(t, e, s, w)| Report::Hot(hot(t, e, s, w))),
            4 => (engine(), behind(), prop::bool::weighted(0.8)).prop_map(|(e, b, ready)| Report::Present(e, b, ready)),
            4 => (engine(), behind()).prop_map(|(e, b)| Report::Event(e, b)),
            1 => Just(Report::None),
        ];
        let passes = prop_oneof![5 => 0u64..30, 1 => 0u64..700];
        prop::collection::vec((passes, 0u64..60, report), 1..50).prop_map(|steps| {
            let (mut now, mut committed) = (0, 1_000);
            let step = |(passes, more, report): (u64, u64, Report)| {
                now += passes;
                committed += more;
                let report = match report {
                    Report::Present(engine, behind, ready) => {
                        Report::Present(engine, committed - behind, ready)
                    }
                    Report::Event(engine, behind) => Report::Event(engine, committed - behind),
                    report => report,
                };
                Step { now, committed, report }
            };
            steps.into_iter().map(step).collect()
        })
    }

    /// A stateless reference model that recomputes each decision from the full history.
    struct Model<'m>(&'m [Step]);

    impl Model<'_> {
        fn upto(&self, step: usize) -> Model<'_> {
            Model(&self.0[..=step])
        }

        fn now(&self) -> Step {
            *self.0.last().expect("there is one")
        }

        fn hot(&self) -> Option<HotEngine> {
            let reports = self.0.iter().filter_map(|step| match step.report {
                Report::Hot(hot) => Some(hot),
                _ => None,
            });
            let highest = reports.clone().map(|hot| hot.rank()).max()?;
            let of_highest = || reports.clone().filter(|hot| hot.rank() == highest);
            of_highest().rfind(|hot| hot.snapshot_writer.is_some()).or(of_highest().next())
        }

        /// The engine's backlog in frames.
        fn waiting(&self, engine: Option<NodeId>) -> u64 {
            let reports = self.0.iter().rev().filter_map(|step| match step.report {
                Report::Present(by, executed, ready) if Some(by) == engine => Some((step, executed, ready)),
                Report::Event(by, executed) if Some(by) == engine => Some((step, executed, true)),
                _ => None,
            });
            let Some((last, ..)) = reports.clone().next() else { return 0 };
            let mut executed = 0;
            for (_, reported, ready) in reports {
                executed = executed.max(reported);
                if !ready {
                    break;
                }
            }
            let fresh = self.now().now - last.now < LIMITS.report_validity.0;
            (if fresh { last.committed } else { self.now().committed }).saturating_sub(executed)
        }

        fn successor_backlog(&self) -> u64 {
            let Some(hot) = self.hot() else { return 0 };
            let has_reported = |node: &NodeId| {
                let is_its =
                    |report| matches!(report, Report::Present(by, ..) | Report::Event(by, _) if by == *node);
                self.0.iter().any(|step| is_its(step.report))
            };
            match hot.snapshot_writer.filter(has_reported) {
                Some(third) if third != hot.engine => {
                    self.waiting(hot.successor).min(self.waiting(Some(third)))
                }
                _ => self.waiting(hot.successor),
            }
        }

        /// Models the hysteresis: the most recent reading outside the band between the watermarks decides.
        fn is_high(&self, level: impl Fn(&Model<'_>) -> u64, capacity: u64) -> bool {
            let readings = (0..self.0.len()).rev().map(|step| level(&self.upto(step)) * 100);
            let mut clear = readings.filter(|level| *level >= 90 * capacity || *level < 70 * capacity);
            clear.next().is_some_and(|level| level >= 90 * capacity)
        }

        /// When the successor engine began lagging, unless it has caught up since.
        fn lags_since(&self) -> Option<u64> {
            let successor = |step: usize| self.upto(step).hot().and_then(|hot| hot.successor);
            let last = self.0.len() - 1;
            let caught_up = |step: &usize| self.upto(*step).successor_backlog() < 10;
            let from = (0..=last).rfind(caught_up).map_or(0, |step| step + 1);
            let from = (from.max(1)..=last).rfind(|m| successor(*m) != successor(*m - 1)).unwrap_or(from);
            let began =
                (from..=last).find(|m| self.upto(*m).is_high(|model| model.successor_backlog(), 100))?;
            Some(self.0[began].now)
        }

        #[inline]
        fn overload(&self) -> Option<Overload> {
            let now = self.now().now;
            let mut heartbeat_at = None;
            for (nth, step) in self.0.iter().enumerate() {
                let stood_still = nth > 0 && step.now - self.0[nth - 1].now >= LIMITS.leader_timeout.0;
                heartbeat_at = heartbeat_at.filter(|_| !stood_still).or(heartbeat_at.map(|_| step.now));
                heartbeat_at = matches!(step.report, Report::Leading).then_some(step.now).or(heartbeat_at);
            }
            if heartbeat_at.is_some_and(|at| now - at >= LIMITS.leader_timeout.0) {
                return Some(Overload::Leaderless);
            }
            if self.is_high(|model| model.waiting(model.hot().map(|hot| hot.engine)), 100) {
                return Some(Overload::Engine);
            }
            let lags = self.is_high(|model| model.successor_backlog(), 100);
            let in_time = self.lags_since().is_some_and(|since| now - since < LIMITS.successor_patience.0);
            (lags && in_time).then_some(Overload::Successor)
        }
    }

    proptest! {
        #[test]
        fn the_overload_is_that_of_a_model_which_sees_the_whole_history(
            steps in steps(),
        ) {
            let mut backpressure = Backpressure::new(LIMITS);
            for nth in 0..steps.len() {
                let Step { now, committed, report } = steps[nth];
                let (now, committed) = (Nanos(now), Seq(committed));
                match report {
                    Report::Leading => backpressure.handle_leader_heartbeat(now),
                    Report::Hot(hot) => backpressure.handle_hot(hot),
                    Report::Present(engine, executed, ready) => {
                        backpressure.handle_engine_heartbeat(now, engine, &present(executed, ready), committed);
                    }
                    Report::Event(engine, cause) => backpressure.handle_event(now, engine, Seq(cause), committed),
                    Report::None => {}
                }
                let wanted = Model(&steps[..=nth]).overload();
                prop_assert_eq!(backpressure.overload_of_short_frames(now, committed), wanted, "step {}", nth);
            }
        }
    }
}

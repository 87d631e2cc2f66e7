//! Disputes between engines, as the supervisors settle them.

use cluster::supervision::{DisputeBlocker, Roster, SupervisorTimeouts};
use cluster::{
    ChangeReason, ControlRecord, ControlState, Dispute, DisputedDigest, Disputes, DivergencePoint,
    FencedEngine, HotEngine, Message, NodeHeartbeat, ReplayFinding, Role, Supervisor,
};
use wire::{Chain, Digest, Epoch, Incarnation, Nanos, NodeId, Position, Seq, Term};

const FAILOVER: u64 = 100;
/// The digest of a correct replay at the disputed position.
const TRUTH: u64 = 0xA;

fn place(seq: u64) -> Position {
    Position { epoch: Epoch(1), seq: Seq(seq), chain: Chain(seq) }
}

/// The digest of an engine's first process.
fn digest_of(engine: u16, digest: u64) -> DisputedDigest {
    DisputedDigest { engine: NodeId(engine), token: u64::from(engine) * 10, digest: Digest(digest) }
}

fn between(one: DisputedDigest, other: DisputedDigest) -> Dispute {
    Dispute { at: place(70), between: [one, other] }
}

fn fenced(engine: u16, number: u64, differs: DivergencePoint) -> FencedEngine {
    FencedEngine { engine: NodeId(engine), token: u64::from(engine) * 10, number, differs }
}

/// A leading supervisor that receives heartbeats of the engines 2 (the first choice), 3 and 9. They repeat
/// all their reports.
#[derive(Clone)]
struct Bench {
    supervisor: Supervisor,
    now: u64,
    here: Vec<(u16, NodeHeartbeat)>,
    claims: Vec<(u16, Dispute)>,
    findings: Vec<(u16, ReplayFinding)>,
    decided: Vec<ControlRecord>,
}

impl Bench {
    fn of(engines: &[u16]) -> Self {
        let mut bench = Self {
            supervisor: new_supervisor(),
            now: 1_000,
            here: Vec::new(),
            claims: Vec::new(),
            findings: Vec::new(),
            decided: Vec::new(),
        };
        for engine in engines {
            bench.start(*engine, u64::from(*engine) * 10, true);
        }
        bench.pass(2 * FAILOVER);
        bench.decided.clear();
        bench
    }

    /// Engine 2 is hot, engine 3 is warm, and their digests differ.
    fn differing(two: u64, three: u64) -> Self {
        let mut bench = Self::of(&[2, 3]);
        bench.claims.push((3, between(digest_of(2, two), digest_of(3, three))));
        bench.pass(10);
        bench
    }

    /// Starts an engine process. It replaces an earlier one.
    fn start(&mut self, engine: u16, token: u64, ready: bool) {
        let present = NodeHeartbeat {
            role: Role::Engine,
            token,
            incarnation: Incarnation(0),
            epoch: Epoch(1),
            position: place(60),
            ready,
            term: Term(0),
            digest: None,
        };
        self.stop(engine);
        self.here.push((engine, present));
    }

    fn stop(&mut self, engine: u16) {
        self.here.retain(|(node, _)| *node != engine);
        self.claims.retain(|(node, _)| *node != engine);
        self.findings.retain(|(node, _)| *node != engine);
    }

    /// The first process of an engine reports the result of its replay.
    fn report_finding(&mut self, engine: u16, number: u64, truth: u64, differs: DivergencePoint) {
        let token = u64::from(engine) * 10;
        let finding = ReplayFinding { number, token, from: Seq(0), replayed: Digest(truth), differs };
        self.findings.retain(|(node, _)| *node != engine);
        self.findings.push((engine, finding));
    }

    /// Lets this time pass, with all reports of the present engines repeated, and applies all proposals.
    fn pass(&mut self, time: u64) {
        let until = self.now + time;
        while self.now < until {
            self.now += 10;
            let now = Nanos(self.now);
            for (node, present) in &self.here {
                self.supervisor.handle_message(now, NodeId(*node), &Message::Heartbeat(*present));
            }
            for (node, dispute) in &self.claims {
                self.supervisor.handle_message(now, NodeId(*node), &Message::EnginesDiffer(*dispute));
            }
            for (node, finding) in &self.findings {
                self.supervisor.handle_message(now, NodeId(*node), &Message::DisputeFinding(*finding));
            }
            while let Some(record) = self.supervisor.poll_proposal(now) {
                assert!(self.supervisor.handle_applied(now, &record), "{record:?} had no effect");
                self.decided.push(record);
            }
        }
    }

    fn disputes(&self) -> &Disputes {
        self.supervisor.control().disputes()
    }

    fn hot(&self) -> HotEngine {
        self.supervisor.control().hot_engine().unwrap()
    }

    fn dispute_blocker(&self) -> Option<DisputeBlocker> {
        self.supervisor.dispute_blocker(Nanos(self.now))
    }

    fn announcements(&mut self) -> Vec<Message> {
        std::iter::from_fn(|| self.supervisor.poll_announcement(Nanos(self.now))).collect()
    }

    /// The fenced processes of dispute `number`, once it is settled.
    #[track_caller]
    fn wrong(&self, number: u64) -> Vec<FencedEngine> {
        let settled = self.decided.iter().find_map(|record| match record {
            ControlRecord::Settle { number: of, wrong } if *of == number => Some(wrong.clone()),
            _ => None,
        });
        settled.unwrap_or_else(|| panic!("dispute {number} is open: {:?}", self.dispute_blocker()))
    }
}

fn new_supervisor() -> Supervisor {
    let engines = [2, 3, 9].map(NodeId).to_vec();
    let roster = Roster { engines, ..Roster::default() };
    let timeouts =
        SupervisorTimeouts { failover: Nanos(FAILOVER), announce: Nanos(20), propose_again: Nanos(50) };
    Supervisor::new(roster, timeouts)
}

#[test]
fn reports_of_both_engines_and_a_third_one_open_one_dispute() {
    let mut bench = Bench::of(&[2, 3, 9]);
    let dispute = between(digest_of(2, TRUTH), digest_of(3, 0xB));
    let later = Dispute { at: place(75), ..dispute };
    bench.claims = vec![(3, later), (9, dispute), (2, later)];
    bench.pass(20 * FAILOVER);
    assert_eq!(bench.decided, [ControlRecord::Dispute { number: 1, dispute }]);
    assert_eq!(bench.disputes(), &Disputes { number: 1, open: Some(dispute), fenced: Vec::new() });
    assert_eq!(bench.dispute_blocker(), Some(DisputeBlocker::AwaitingFindings(vec![NodeId(2), NodeId(3)])));
}

#[test]
fn no_dispute_is_opened_about_stopped_processes_or_other_nodes_or_equal_digests() {
    let mut bench = Bench::of(&[2, 3]);
    bench.start(4, 40, true);
    let differ = between(digest_of(2, TRUTH), digest_of(3, 0xB));
    let mut refused = |claim: Dispute| {
        bench.claims = vec![(2, claim)];
        bench.pass(3 * FAILOVER);
        assert_eq!(bench.decided, [], "{claim:?}");
    };
    refused(between(digest_of(2, TRUTH), DisputedDigest { token: 31, ..digest_of(3, 0xB) }));
    refused(between(digest_of(2, TRUTH), digest_of(9, 0xB)));
    refused(between(digest_of(2, TRUTH), digest_of(3, TRUTH)));
    refused(between(digest_of(3, 0xB), digest_of(2, TRUTH)));
    refused(between(digest_of(2, TRUTH), digest_of(4, 0xB)));
    bench.claims = vec![(4, differ)];
    bench.pass(3 * FAILOVER);
    assert_eq!(bench.decided, [], "4 is no engine");
    bench.claims = vec![(2, differ)];
    bench.pass(10);
    assert_eq!(bench.decided.len(), 1);
}

#[test]
fn a_fenced_warm_engine_is_no_successor_until_it_restarts() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    assert_eq!(bench.hot().successor, Some(NodeId(3)), "an engine stays successor until it is found wrong");
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.pass(10 * FAILOVER);
    assert_eq!(bench.dispute_blocker(), Some(DisputeBlocker::AwaitingFindings(vec![NodeId(3)])));
    bench.report_finding(3, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.pass(10);
    assert_eq!(bench.wrong(1), [fenced(3, 1, DivergencePoint::From(place(64)))]);
    assert_eq!((bench.disputes().open, bench.dispute_blocker()), (None, None));
    bench.pass(20);
    let alone = bench.hot();
    assert_eq!((alone.term, alone.engine), (Term(1), NodeId(2)), "the right engine stays hot");
    assert_eq!((alone.successor, alone.snapshot_writer), (None, Some(NodeId(2))));
    bench.start(3, 31, true);
    bench.pass(20);
    assert_eq!((bench.hot().successor, bench.hot().snapshot_writer), (Some(NodeId(3)), Some(NodeId(3))));
}

#[test]
fn a_fenced_hot_engine_is_replaced_at_once() {
    let mut bench = Bench::differing(0xB, TRUTH);
    bench.report_finding(2, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.report_finding(3, 1, TRUTH, DivergencePoint::Nowhere);
    bench.pass(10);
    let hot = HotEngine {
        term: Term(2),
        engine: NodeId(3),
        token: 30,
        successor: None,
        snapshot_writer: Some(NodeId(3)),
    };
    let decided = [
        ControlRecord::Dispute { number: 1, dispute: between(digest_of(2, 0xB), digest_of(3, TRUTH)) },
        ControlRecord::Settle { number: 1, wrong: vec![fenced(2, 1, DivergencePoint::From(place(64)))] },
        ControlRecord::HotEngine { after: Term(1), hot, why: ChangeReason::Diverged },
    ];
    assert_eq!(bench.decided, decided);
}

#[test]
fn if_both_engines_are_wrong_there_is_no_hot_engine_until_one_restarts() {
    let mut bench = Bench::differing(0xB, 0xC);
    bench.report_finding(2, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.report_finding(3, 1, TRUTH, DivergencePoint::Before(place(65)));
    bench.pass(20 * FAILOVER);
    let wrong =
        [fenced(2, 1, DivergencePoint::From(place(64))), fenced(3, 1, DivergencePoint::Before(place(65)))];
    assert_eq!(bench.wrong(1), wrong);
    let old = bench.hot();
    assert_eq!((old.term, old.engine, old.token), (Term(1), NodeId(2), 20), "there is no engine to choose");
    assert_eq!((old.successor, old.snapshot_writer), (None, None));
    bench.start(3, 31, true);
    bench.pass(10);
    let new = bench.hot();
    assert_eq!((new.term, new.engine, new.token), (Term(2), NodeId(3), 31));
    bench.start(2, 21, true);
    bench.pass(20);
    assert_eq!((bench.hot().engine, bench.hot().successor), (NodeId(3), Some(NodeId(2))));
}

#[test]
fn if_one_engine_fails_the_finding_of_the_other_one_decides() {
    let mut bench = Bench::differing(0xB, TRUTH);
    bench.report_finding(3, 1, TRUTH, DivergencePoint::Nowhere);
    bench.stop(2);
    bench.pass(FAILOVER - 20);
    assert!(bench.disputes().open.is_some());
    bench.pass(20);
    // If it was only suspended, it could return with its wrong state.
    assert_eq!(bench.wrong(1), [fenced(2, 1, DivergencePoint::Before(place(70)))]);
    assert_eq!((bench.hot().engine, bench.hot().term), (NodeId(3), Term(2)));
}

#[test]
fn a_restarted_engine_is_not_waited_for() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.start(3, 31, false);
    bench.pass(10);
    assert_eq!(bench.wrong(1), [fenced(3, 1, DivergencePoint::Before(place(70)))]);
    assert!(!bench.supervisor.control().is_fenced(NodeId(3), 31));
}

#[test]
fn the_remaining_engine_may_be_the_wrong_one() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    bench.stop(2);
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.dispute_blocker(), Some(DisputeBlocker::AwaitingFindings(vec![NodeId(3)])));
    assert_eq!(bench.hot().engine, NodeId(3), "it is not known yet");
    bench.report_finding(3, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.pass(20);
    assert_eq!(bench.wrong(1), [fenced(3, 1, DivergencePoint::From(place(64)))]);
    bench.start(2, 21, true);
    bench.pass(20);
    assert_eq!((bench.hot().engine, bench.hot().token), (NodeId(2), 21));
}

#[test]
fn if_both_engines_fail_the_dispute_is_settled_without_a_wrong_one() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    // Earlier results do not count any more.
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.pass(20);
    bench.stop(2);
    bench.stop(3);
    bench.pass(FAILOVER - 20);
    assert!(bench.disputes().open.is_some());
    bench.pass(20);
    assert_eq!(bench.wrong(1), []);
    assert_eq!(bench.disputes(), &Disputes { number: 1, open: None, fenced: Vec::new() });
}

#[test]
fn an_engine_that_only_seemed_to_have_failed_is_disputed_again() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    let held_up = bench.clone();
    bench.stop(2);
    bench.stop(3);
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.wrong(1), []);
    (bench.here, bench.claims) = (held_up.here, held_up.claims);
    bench.pass(20);
    assert_eq!((bench.disputes().number, bench.disputes().open.is_some()), (2, true));
    bench.report_finding(2, 2, TRUTH, DivergencePoint::Nowhere);
    bench.report_finding(3, 2, TRUTH, DivergencePoint::From(place(64)));
    bench.pass(10);
    assert_eq!(bench.wrong(2), [fenced(3, 2, DivergencePoint::From(place(64)))]);
}

#[test]
fn conflicting_findings_decide_nothing_until_an_engine_is_stopped_and_the_operator_is_warned_repeatedly() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.report_finding(3, 1, 0xB, DivergencePoint::Nowhere);
    bench.pass(100 * FAILOVER);
    assert_eq!(bench.decided.len(), 1);
    let Some(DisputeBlocker::ConflictingFindings([one, other])) = bench.dispute_blocker() else {
        panic!("it is one")
    };
    assert_eq!(
        (one.0, one.1.replayed, other.0, other.1.replayed),
        (NodeId(2), Digest(TRUTH), NodeId(3), Digest(0xB))
    );
    let (began, mut announcements) = (bench.now, Vec::new());
    for tenth in 0..120 {
        bench.now = began + tenth * 100_000_000;
        bench.pass(10);
        announcements.extend(bench.supervisor.poll_dispute_warning(Nanos(bench.now)).map(|_| tenth));
    }
    assert_eq!(announcements, [0, 50, 100], "at once, then every five seconds");
    bench.stop(3);
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.wrong(1), [fenced(3, 1, DivergencePoint::Before(place(70)))]);
    assert_eq!(bench.supervisor.poll_dispute_warning(Nanos(bench.now)), None);
}

#[test]
fn conflicting_findings_may_be_settled_against_the_remaining_engine() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    // Engine 3 has another state than the replay on its own machine.
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.report_finding(3, 1, 0xD, DivergencePoint::From(place(64)));
    bench.pass(10 * FAILOVER);
    bench.stop(2);
    bench.pass(2 * FAILOVER);
    let wrong =
        [fenced(2, 1, DivergencePoint::Before(place(70))), fenced(3, 1, DivergencePoint::From(place(64)))];
    assert_eq!(bench.wrong(1), wrong);
}

#[test]
fn the_operator_is_told_which_findings_a_long_dispute_waits_for() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    let (began, mut announcements) = (bench.now, Vec::new());
    for tenth in 0..120 {
        bench.now = began + tenth * 100_000_000;
        bench.pass(10);
        announcements.extend(bench.supervisor.poll_dispute_warning(Nanos(bench.now)).map(|why| (tenth, why)));
    }
    let waits = DisputeBlocker::AwaitingFindings(vec![NodeId(3)]);
    assert_eq!(announcements, [(50, waits.clone()), (100, waits)]);
}

#[test]
fn late_reports_about_or_by_fenced_and_stopped_processes_have_no_effect() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.report_finding(3, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.pass(20);
    let (late, settled) = (bench.clone(), bench.disputes().clone());
    // The report and both results are repeated.
    bench.pass(20 * FAILOVER);
    assert_eq!((bench.disputes(), bench.decided.len()), (&settled, late.decided.len()));
    bench.start(3, 31, true);
    (bench.claims, bench.findings) = (late.claims, late.findings);
    bench.pass(20 * FAILOVER);
    assert_eq!(bench.disputes(), &settled, "the new process is not fenced");
    // The new process differs, too. The result of the old one does not count for it, nor one with the old
    // process's token.
    let again = between(digest_of(2, TRUTH), DisputedDigest { token: 31, ..digest_of(3, 0xC) });
    bench.claims.push((2, again));
    bench.report_finding(3, 2, TRUTH, DivergencePoint::Nowhere);
    bench.pass(20);
    assert_eq!(bench.disputes().open, Some(again));
    let unheard = |nodes: &[u16]| {
        Some(DisputeBlocker::AwaitingFindings(nodes.iter().map(|node| NodeId(*node)).collect()))
    };
    assert_eq!(bench.dispute_blocker(), unheard(&[2, 3]), "the finding of engine 2 belongs to dispute 1");
    bench.report_finding(2, 2, TRUTH, DivergencePoint::Nowhere);
    bench.report_finding(9, 2, 0xE, DivergencePoint::Nowhere);
    bench.pass(20);
    assert_eq!(bench.dispute_blocker(), unheard(&[3]));
    let own = ReplayFinding {
        number: 2,
        token: 31,
        from: Seq(0),
        replayed: Digest(TRUTH),
        differs: DivergencePoint::From(place(66)),
    };
    bench.findings.push((3, own));
    bench.pass(20);
    let wrong = FencedEngine { token: 31, ..fenced(3, 2, DivergencePoint::From(place(66))) };
    assert_eq!((bench.wrong(2), &bench.disputes().fenced), (vec![wrong], &vec![wrong]));
}

#[test]
fn a_report_that_is_no_longer_repeated_does_not_count() {
    let mut bench = Bench::of(&[2, 3]);
    let dispute = Message::EnginesDiffer(between(digest_of(2, TRUTH), digest_of(3, 0xB)));
    // It arrives while engine 3 is stopped, from an engine that fails before engine 3 returns.
    bench.stop(3);
    bench.pass(2 * FAILOVER);
    bench.supervisor.handle_message(Nanos(bench.now), NodeId(9), &dispute);
    bench.pass(2 * FAILOVER);
    bench.start(3, 30, true);
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.disputes().number, 0);
}

#[test]
fn a_new_leading_supervisor_settles_an_open_dispute_once_the_engines_have_repeated_their_findings() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.pass(20);
    // It was just started and reads the control log. It has received no heartbeats yet, which does not mean
    // that the engines have failed.
    let now = Nanos(bench.now);
    let records = [
        ControlRecord::HotEngine { after: Term(0), hot: bench.hot(), why: ChangeReason::First },
        bench.decided[0].clone(),
    ];
    bench.supervisor = new_supervisor();
    for record in &records {
        assert!(bench.supervisor.handle_applied(now, record));
    }
    let proposed = bench.supervisor.poll_proposal(now);
    assert!(!matches!(proposed, Some(ControlRecord::Settle { .. })), "{proposed:?}");
    // The result of one engine arrives before the other one's.
    let late = bench.here.pop().unwrap();
    bench.pass(FAILOVER / 2);
    bench.here.push(late);
    bench.pass(FAILOVER);
    assert_eq!(bench.dispute_blocker(), Some(DisputeBlocker::AwaitingFindings(vec![NodeId(3)])));
    bench.report_finding(3, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.pass(10);
    assert_eq!(bench.wrong(1), [fenced(3, 1, DivergencePoint::From(place(64)))]);
}

#[test]
fn a_supervisor_collects_findings_before_it_leads() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    bench.report_finding(3, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.pass(10);
    let found = Message::DisputeFinding(ReplayFinding {
        number: 1,
        token: 20,
        from: Seq(0),
        replayed: Digest(TRUTH),
        differs: DivergencePoint::Nowhere,
    });
    let now = Nanos(bench.now);
    bench.supervisor.handle_message(now, NodeId(2), &found);
    let wrong = vec![fenced(3, 1, DivergencePoint::From(place(64)))];
    assert_eq!(bench.supervisor.poll_proposal(now), Some(ControlRecord::Settle { number: 1, wrong }));
}

#[test]
fn an_engine_that_took_over_and_was_fenced_meanwhile_is_replaced_at_once() {
    let mut bench = Bench::differing(TRUTH, 0xB);
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.report_finding(3, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.pass(10);
    let taken =
        HotEngine { term: Term(2), engine: NodeId(3), token: 30, successor: None, snapshot_writer: None };
    bench.supervisor.handle_message(Nanos(bench.now), NodeId(3), &Message::HotEngine(taken));
    bench.pass(10);
    let hot = bench.hot();
    assert_eq!((hot.term, hot.engine, hot.token), (Term(3), NodeId(2), 20));
}

#[test]
fn disputes_are_announced_at_once_and_repeatedly_once_there_has_been_one() {
    let mut bench = Bench::of(&[2, 3]);
    let disputed = |announcements: Vec<Message>| {
        announcements.into_iter().find_map(|message| match message {
            Message::Disputes(disputes) => Some(disputes),
            _ => None,
        })
    };
    assert_eq!(disputed(bench.announcements()), None);
    bench.claims.push((3, between(digest_of(2, TRUTH), digest_of(3, 0xB))));
    bench.pass(10);
    let open = bench.disputes().clone();
    assert_eq!(disputed(bench.announcements()), Some(open.clone()), "at once");
    assert_eq!(disputed(bench.announcements()), None);
    bench.pass(20);
    assert_eq!(disputed(bench.announcements()), Some(open), "repeated");
    bench.report_finding(2, 1, TRUTH, DivergencePoint::Nowhere);
    bench.report_finding(3, 1, TRUTH, DivergencePoint::From(place(64)));
    bench.pass(10);
    let fenced = vec![fenced(3, 1, DivergencePoint::From(place(64)))];
    let settled = Disputes { number: 1, open: None, fenced };
    assert_eq!(disputed(bench.announcements()), Some(settled.clone()), "at once");
    bench.pass(20 * FAILOVER);
    assert_eq!(disputed(bench.announcements()), Some(settled), "repeated");
}

#[test]
fn disputes_are_numbered_and_records_that_assume_an_old_state_have_no_effect() {
    let mut control = ControlState::default();
    let dispute = between(digest_of(2, TRUTH), digest_of(3, 0xB));
    let open = |number, dispute| ControlRecord::Dispute { number, dispute };
    let settle = |number, wrong: &[FencedEngine]| ControlRecord::Settle { number, wrong: wrong.to_vec() };
    let wrong = fenced(3, 1, DivergencePoint::From(place(64)));
    let restarted = between(digest_of(2, TRUTH), DisputedDigest { token: 31, ..digest_of(3, 0xC) });
    let third = between(DisputedDigest { token: 31, ..digest_of(3, TRUTH) }, digest_of(9, 0xC));
    let again = FencedEngine { token: 31, number: 3, ..wrong };
    let steps = [
        (settle(0, &[]), false),
        (settle(1, &[]), false),
        (open(2, dispute), false),
        (open(1, Dispute { between: [digest_of(3, 1), digest_of(2, 2)], ..dispute }), false),
        (open(1, dispute), true),
        (open(1, dispute), false),
        (open(2, third), false), // one at a time
        (settle(2, &[wrong]), false),
        (settle(1, &[wrong]), true),
        (settle(1, &[]), false),
        (open(2, dispute), false), // one of them was found wrong
        (open(2, restarted), true),
        (settle(2, &[]), true),
        (open(3, third), true),
        (settle(3, &[again]), true),
    ];
    for (at, (record, effective)) in steps.iter().enumerate() {
        assert_eq!(control.apply(record), *effective, "step {at}: {record:?}");
    }
    assert_eq!(control.disputes(), &Disputes { number: 3, open: None, fenced: vec![again] });
    assert!(control.is_fenced(NodeId(3), 31) && !control.is_fenced(NodeId(3), 32));
}

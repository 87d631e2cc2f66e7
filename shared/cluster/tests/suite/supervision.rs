//! The decisions of supervisors, and the state after them.

use crate::support::{voter, voters};
use cluster::control::{MAX_RECORD_LEN, decode_within, encode_within};
use cluster::supervision::{Roster, SupervisorTimeouts};
use cluster::{
    AdminCommand, ChangeReason, ControlRecord, ControlState, Electorate, Hearing, HotEngine, Instruction,
    InstructionRefusal, LeaderHeartbeat, Message, NodeHeartbeat, NodeOperation, OperatorRequest, Quorum,
    RecoveryOrder, Role, Supervisor, SurvivingLogger, Voter,
};
use exchange_messages::command::EndDay;
use wire::command::{AdoptedHistory, CommitStart};
use wire::operators::OperatorAction;
use wire::{Chain, Epoch, Incarnation, Nanos, NodeId, OperatorName, Position, ReasonText, Seq, Term};

const FAILOVER: u64 = 100;

fn place(epoch: u32, seq: u64) -> Position {
    Position { epoch: Epoch(epoch), seq: Seq(seq), chain: Chain(seq) }
}

fn second_incarnation(node: u16) -> Voter {
    Voter { incarnation: Incarnation(2), ..voter(node) }
}

/// A cluster as its leading supervisor sees it: sequencers 1 and 6, engines 2 and 3, loggers 4, 7 and 8,
/// gateway 5.
struct Bench {
    supervisor: Supervisor,
    now: u64,
    here: Vec<(NodeId, NodeHeartbeat)>,
    leading: Option<(NodeId, LeaderHeartbeat)>,
    decided: Vec<ControlRecord>,
}

impl Bench {
    fn new() -> Self {
        Self::with_nodes(&[1, 6], &[2, 3])
    }

    fn with_nodes(sequencers: &[u16], engines: &[u16]) -> Self {
        let ids = |nodes: &[u16]| nodes.iter().map(|node| NodeId(*node)).collect::<Vec<_>>();
        let roster = Roster {
            loggers: ids(&[4, 7, 8]),
            engines: ids(engines),
            sequencers: ids(sequencers),
            gateways: ids(&[5]),
        };
        let timeouts =
            SupervisorTimeouts { failover: Nanos(FAILOVER), announce: Nanos(20), propose_again: Nanos(50) };
        let supervisor = Supervisor::new(roster, timeouts);
        Self { supervisor, now: 1_000, here: Vec::new(), leading: None, decided: Vec::new() }
    }

    fn present(&mut self, role: Role, node: u16, change: impl FnOnce(&mut NodeHeartbeat)) {
        let mut present = NodeHeartbeat {
            role,
            token: u64::from(node) * 10,
            incarnation: Incarnation(0),
            epoch: Epoch(0),
            position: Position::GENESIS,
            ready: true,
            term: Term(0),
            digest: None,
        };
        if let Some((_, before)) = self.here.iter().find(|(id, _)| id.0 == node) {
            present = *before;
        }
        change(&mut present);
        self.here.retain(|(id, _)| id.0 != node);
        self.here.push((NodeId(node), present));
    }

    fn remove(&mut self, node: u16) {
        self.here.retain(|(id, _)| id.0 != node);
    }

    /// A running cluster: epoch 1 of sequencer 1 is open.
    fn running() -> Self {
        Self::running_with(&[1, 6], &[2, 3])
    }

    fn running_with(sequencers: &[u16], engines: &[u16]) -> Self {
        let mut bench = Self::with_nodes(sequencers, engines);
        for (role, nodes) in [
            (Role::Logger, &[4, 7, 8][..]),
            (Role::Sequencer, sequencers),
            (Role::Engine, engines),
            (Role::Gateway, &[5]),
        ] {
            for node in nodes {
                bench.present(role, *node, |_| {});
            }
        }
        bench.pass(10);
        bench.admitted();
        bench.pass(10);
        bench.lead(1, 1, 5, 5);
        bench.pass(10);
        bench
    }

    /// Loggers and gateways take the incarnations that were issued to them.
    fn admitted(&mut self) {
        let control = self.supervisor.control().clone();
        for (node, present) in &mut self.here {
            if let Some(issued) =
                control.issued_incarnation(*node).filter(|issued| issued.token == present.token)
            {
                present.incarnation = issued.incarnation;
            }
        }
    }

    /// This sequencer lead the epoch, with these last stamped and committed frames.
    fn lead(&mut self, node: u16, epoch: u32, last: u64, committed: u64) {
        let nonce = self.here.iter().find(|(id, _)| id.0 == node).unwrap().1.token;
        let leading = LeaderHeartbeat {
            epoch: Epoch(epoch),
            nonce,
            parent: Position::GENESIS,
            last: place(epoch, last),
            committed: place(epoch, committed),
            start_held: true,
            open: true,
            operator_commands: 0,
        };
        self.leading = Some((NodeId(node), leading));
    }

    /// Lets this time pass, with heartbeats of all present nodes, and applies all proposals.
    fn pass(&mut self, time: u64) {
        let until = self.now + time;
        while self.now < until {
            self.now += 10;
            let now = Nanos(self.now);
            for (node, present) in &self.here {
                self.supervisor.handle_message(now, *node, &Message::Heartbeat(*present));
            }
            if let Some((node, leading)) = &self.leading {
                self.supervisor.handle_message(now, *node, &Message::Leader(*leading));
            }
            while let Some(record) = self.supervisor.poll_proposal(now) {
                assert!(self.supervisor.handle_applied(now, &record), "{record:?} had no effect");
                self.decided.push(record);
            }
        }
    }

    /// An operator gives this instruction.
    fn instruct(&mut self, id: u64, what: OperatorRequest) {
        let (by, why) = (OperatorName::new(b"anna").unwrap(), ReasonText::new(b"a test").unwrap());
        let until = Nanos(self.now + 1_000);
        let instruction = Instruction { cluster: 1, id, until, by, why, request: what };
        let priority = instruction.request.priority(&exchange_schema::ExchangeSchema);
        self.supervisor.handle_instruction(Nanos(self.now), instruction, priority);
    }

    /// All announcements.
    fn announcements(&mut self) -> Vec<Message> {
        // The leader polls for proposals just before it announces.
        assert_eq!(self.supervisor.poll_proposal(Nanos(self.now)), None);
        std::iter::from_fn(|| self.supervisor.poll_announcement(Nanos(self.now))).collect()
    }

    /// An operator gives this recovery order.
    fn order_recovery(&mut self, word: &RecoveryOrder) {
        self.instruct(0, OperatorRequest::Recover(word.clone()));
        self.pass(20);
    }

    /// The grants since the last call: epoch, sequencer, reason.
    fn grants(&mut self) -> Vec<(u32, u16, ChangeReason)> {
        let decided = std::mem::take(&mut self.decided);
        let grant = |record: &ControlRecord| match record {
            ControlRecord::Grant { epoch, sequencer, why, .. } => Some((epoch.0, sequencer.0, *why)),
            _ => None,
        };
        decided.iter().filter_map(grant).collect()
    }
}

#[test]
fn the_first_epoch_needs_all_loggers() {
    let mut bench = Bench::new();
    for node in [4, 7] {
        bench.present(Role::Logger, node, |_| {});
    }
    bench.present(Role::Sequencer, 1, |_| {});
    bench.pass(500);
    bench.admitted();
    bench.pass(500);
    assert_eq!(bench.grants(), [], "logger 8 is missing");
    bench.present(Role::Logger, 8, |_| {});
    bench.pass(10);
    bench.admitted();
    bench.pass(10);
    assert_eq!(bench.grants(), [(1, 1, ChangeReason::First)]);
    let grant = bench.supervisor.control().highest_grant().unwrap();
    assert_eq!(grant.quorum, Quorum::All(voters(&[4, 7, 8])));
    assert_eq!((grant.opening, grant.started), (CommitStart::AtOpen, false));
    bench.lead(1, 1, 1, 0);
    bench.pass(10);
    let control = bench.supervisor.control();
    assert!(control.highest_grant().unwrap().started, "a majority holds its first frame");
    assert_eq!(control.current_voters(), &voters(&[4, 7, 8]));
}

#[test]
fn a_failed_sequencer_is_replaced_after_the_failover_timeout() {
    let mut bench = Bench::running();
    bench.grants();
    bench.pass(5 * FAILOVER);
    assert_eq!(bench.grants(), []);
    (bench.leading, _) = (None, bench.remove(1));
    bench.pass(FAILOVER - 20);
    assert_eq!(bench.grants(), []);
    bench.pass(40);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::Silent)]);
    let grant = bench.supervisor.control().highest_grant().unwrap();
    assert_eq!(grant.quorum, Quorum::Majority(voters(&[4, 7, 8])));
    assert_eq!((grant.opening, grant.nonce), (CommitStart::AtStart, 60));
}

#[test]
fn an_epoch_goes_to_the_supervisors_own_host_only_if_no_other_one_has_a_sequencer() {
    let mut bench = Bench::running();
    bench.grants();
    bench.supervisor.set_local_sequencers(vec![NodeId(6)]);
    assert!(!bench.supervisor.is_beside_leading_sequencer());
    bench.present(Role::Sequencer, 6, |present| present.position = place(1, 4));
    bench.present(Role::Sequencer, 1, |present| present.token = 11);
    bench.leading = None;
    bench.pass(10);
    assert_eq!(bench.grants(), [(2, 1, ChangeReason::Restarted)], "although the other one has applied more");
    bench.remove(1);
    // A sequencer has longer for its first heartbeat.
    bench.pass(9 * FAILOVER);
    assert_eq!(bench.grants(), [(3, 6, ChangeReason::Silent)]);
    assert!(bench.supervisor.is_beside_leading_sequencer());
}

/// A new cluster whose sequencer 1 has the first epoch, and none of whose engines is ready.
fn starting(colocated: &[(u16, u16)]) -> Bench {
    let mut bench = Bench::new();
    bench
        .supervisor
        .set_colocated(colocated.iter().map(|(one, other)| (NodeId(*one), NodeId(*other))).collect());
    for (role, nodes) in [(Role::Logger, &[4, 7, 8][..]), (Role::Sequencer, &[1, 6]), (Role::Engine, &[2, 3])]
    {
        for node in nodes {
            bench.present(role, *node, |present| present.ready = role != Role::Engine);
        }
    }
    bench.pass(10);
    bench.admitted();
    bench.pass(10);
    bench.lead(1, 1, 5, 5);
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.grants(), [(1, 1, ChangeReason::First)]);
    bench
}

fn hot_engine(bench: &Bench) -> Option<u16> {
    bench.supervisor.control().hot_engine().map(|hot| hot.engine.0)
}

#[test]
fn the_first_hot_engine_is_the_one_with_the_sequencer_or_the_configured_one_if_it_gets_ready_in_time() {
    for (colocated, choice, other) in [(&[][..], 2, 3), (&[(1, 3), (6, 2)], 3, 2)] {
        for is_in_time in [true, false] {
            let mut bench = starting(colocated);
            bench.present(Role::Engine, other, |present| present.ready = true);
            bench.pass(FAILOVER);
            assert_eq!(hot_engine(&bench), None);
            bench.present(Role::Engine, choice, |present| present.ready = is_in_time);
            bench.pass(10);
            assert_eq!(hot_engine(&bench), Some(if is_in_time { choice } else { other }));
        }
    }
}

#[test]
fn an_epoch_goes_to_the_hot_engines_process_unless_that_is_on_the_supervisors_host() {
    for (local, expected) in [(None, 6), (Some(NodeId(6)), 1)] {
        let mut bench = Bench::running();
        bench.grants();
        assert_eq!(hot_engine(&bench), Some(2));
        bench.supervisor.set_colocated(vec![(NodeId(1), NodeId(3)), (NodeId(6), NodeId(2))]);
        bench.supervisor.set_local_sequencers(local.into_iter().collect());
        bench.pass(5 * FAILOVER);
        assert_eq!((bench.grants(), hot_engine(&bench)), (vec![], Some(2)), "nothing moves only for that");
        bench.present(Role::Sequencer, 1, |present| (present.token, present.position) = (11, place(1, 4)));
        bench.leading = None;
        bench.pass(10);
        assert_eq!(bench.grants(), [(2, expected, ChangeReason::Restarted)]);
    }
}

#[test]
fn a_restarted_sequencer_is_replaced_at_once() {
    let mut bench = Bench::running();
    bench.grants();
    bench.present(Role::Sequencer, 6, |present| present.position = place(1, 4));
    bench.present(Role::Sequencer, 1, |present| present.token = 11);
    bench.leading = None;
    bench.pass(10);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::Restarted)], "it has applied more");
}

#[test]
fn the_only_sequencer_gets_the_next_epoch_after_its_restart() {
    let mut bench = Bench::running();
    bench.remove(6);
    bench.pass(2 * FAILOVER);
    bench.grants();
    bench.present(Role::Sequencer, 1, |present| present.token = 11);
    bench.leading = None;
    bench.pass(10);
    assert_eq!(bench.grants(), [(2, 1, ChangeReason::Restarted)]);
    assert_eq!(bench.supervisor.control().highest_grant().unwrap().nonce, 11);
}

#[test]
fn a_stalled_sequencer_is_replaced_with_a_growing_timeout() {
    let mut bench = Bench::running();
    bench.grants();
    bench.lead(1, 1, 9, 5);
    bench.pass(3 * FAILOVER);
    assert_eq!(bench.grants(), []);
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::Stalled)]);
    bench.lead(6, 2, 12, 5);
    bench.pass(6 * FAILOVER);
    assert_eq!(bench.grants(), [], "it waits twice as long");
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.grants(), [(3, 1, ChangeReason::Stalled)]);
}

#[test]
fn no_epoch_is_granted_without_a_majority_of_the_loggers() {
    let mut bench = Bench::running();
    bench.remove(7);
    bench.remove(8);
    bench.pass(2 * FAILOVER);
    bench.grants();
    (bench.leading, _) = (None, bench.remove(1));
    bench.pass(20 * FAILOVER);
    assert_eq!(bench.grants(), []);
    bench.present(Role::Logger, 7, |present| present.incarnation = Incarnation(1));
    bench.pass(20);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::Silent)]);
}

#[test]
fn a_logger_with_a_new_incarnation_votes_again_in_the_next_epoch_after_it_has_caught_up() {
    let mut bench = Bench::running();
    bench.lead(1, 1, 500, 500);
    bench.remove(8);
    bench.pass(2 * FAILOVER);
    bench.grants();
    let fresh = |present: &mut NodeHeartbeat| {
        (present.token, present.incarnation, present.ready) = (81, Incarnation(0), false);
    };
    bench.present(Role::Logger, 8, |present| {
        present.role = Role::Logger;
        fresh(present);
    });
    bench.pass(10);
    bench.admitted();
    let learner = Voter { node: NodeId(8), incarnation: Incarnation(2) };
    assert_eq!(
        bench.supervisor.control().issued_incarnation(NodeId(8)).unwrap().incarnation,
        learner.incarnation
    );
    bench.present(Role::Logger, 8, |present| {
        (present.epoch, present.position, present.ready) = (Epoch(1), place(1, 499), true);
    });
    bench.pass(20);
    assert_eq!(bench.supervisor.control().next_voters(), &voters(&[4, 7, 8]), "499 of 500");
    bench.present(Role::Logger, 8, |present| present.position = place(1, 500));
    bench.pass(20);
    assert_eq!(bench.grants(), [(2, 1, ChangeReason::Membership)], "granted to the leading process");
    let grant = bench.supervisor.control().highest_grant().unwrap();
    assert!(grant.loggers.contains(learner) && grant.opening == CommitStart::AtOpen && !grant.started);
    assert_eq!(grant.quorum, Quorum::Majority(voters(&[4, 7, 8])), "the voters of the last epoch are asked");
    bench.lead(1, 2, 502, 500);
    bench.pass(10);
    assert!(bench.supervisor.control().current_voters().contains(learner));
}

/// Sequencer 1 has failed, and these loggers were restarted without the frames that they had acknowledged.
fn cluster_without_votes(lost: &[u16]) -> Bench {
    let mut bench = Bench::running();
    bench.leading = None;
    for node in [1, 4, 7, 8] {
        bench.remove(node);
    }
    bench.pass(2 * FAILOVER);
    for node in lost {
        bench.present(Role::Logger, *node, |present| {
            (present.role, present.token) = (Role::Logger, u64::from(*node) * 10 + 1);
            (present.epoch, present.position) = (Epoch(1), place(1, u64::from(*node)));
        });
    }
    bench.pass(5 * FAILOVER);
    bench.admitted();
    bench.pass(5 * FAILOVER);
    assert_eq!(bench.grants(), [(1, 1, ChangeReason::First)]);
    bench
}

#[test]
fn after_the_loss_of_the_majority_only_an_operator_can_continue() {
    let mut bench = cluster_without_votes(&[4, 7]);
    let loss = bench.supervisor.quorum_loss().unwrap().clone();
    assert_eq!(
        (loss.replaced.as_slice(), loss.missing.as_slice()),
        (&[voter(4), voter(7)][..], &[NodeId(8)][..])
    );
    assert!(!loss.may_end_by_itself());
    bench.present(Role::Logger, 8, |present| {
        (present.role, present.incarnation) = (Role::Logger, Incarnation(1));
    });
    bench.pass(50 * FAILOVER);
    assert_eq!(bench.grants(), [], "all are present, but two have lost their logs");
    let stale = loss.accept_loss();
    let word = bench.supervisor.quorum_loss().unwrap().accept_loss();
    bench.order_recovery(&stale);
    assert_eq!(bench.grants(), [], "logger 8 was missing when the operator gave the order");
    bench.order_recovery(&RecoveryOrder { after: Epoch(0), ..word.clone() });
    bench.order_recovery(&RecoveryOrder { loggers: Vec::new(), ..word.clone() });
    assert_eq!(bench.grants(), []);
    bench.order_recovery(&word);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::ColdStart)]);
    let all = [second_incarnation(4), second_incarnation(7), voter(8)];
    let grant = bench.supervisor.control().highest_grant().unwrap();
    assert_eq!(grant.quorum, Quorum::All(Electorate::new(all)));
    assert_eq!((grant.opening, grant.adopted), (CommitStart::AtOpen, AdoptedHistory::MayLack));
}

#[test]
fn a_recovery_order_is_valid_until_one_epoch_has_started() {
    let mut bench = cluster_without_votes(&[4, 7, 8]);
    let word = bench.supervisor.quorum_loss().unwrap().accept_loss();
    bench.order_recovery(&word);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::ColdStart)]);
    bench.remove(6);
    bench.pass(20 * FAILOVER);
    bench.present(Role::Sequencer, 1, |present| (present.role, present.token) = (Role::Sequencer, 11));
    bench.pass(20);
    assert_eq!(bench.grants(), [(3, 1, ChangeReason::ColdStart)], "the first epoch has released nothing");
    bench.lead(1, 3, 9, 9);
    bench.pass(20);
    let control = bench.supervisor.control();
    assert_eq!((control.current_voters().len(), control.recovery()), (3, None));
    assert!(
        control.current_voters().contains(second_incarnation(4)) && bench.supervisor.quorum_loss().is_none()
    );
    bench.order_recovery(&word);
    assert_eq!(bench.grants(), [], "there is no loss to accept");
}

#[test]
fn an_operator_can_continue_without_lost_loggers_and_they_can_return_as_learners() {
    let mut bench = Bench::running();
    (bench.leading, _) = (None, bench.remove(1));
    bench.remove(4);
    bench.remove(7);
    bench.present(Role::Logger, 8, |present| present.position = place(1, 9));
    bench.pass(20 * FAILOVER);
    bench.grants();
    let loss = bench.supervisor.quorum_loss().unwrap().clone();
    assert!(loss.may_end_by_itself() && loss.replaced.is_empty(), "they may return with their logs");
    bench.order_recovery(&loss.accept_loss());
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::ColdStart)]);
    bench.lead(6, 2, 10, 10);
    bench.pass(20);
    assert_eq!(bench.supervisor.control().current_voters(), &voters(&[8]));
    bench.present(Role::Logger, 4, |present| {
        (present.role, present.incarnation, present.epoch) = (Role::Logger, Incarnation(1), Epoch(2));
        present.position = place(2, 10);
    });
    bench.pass(20);
    assert_eq!(bench.grants(), [(3, 6, ChangeReason::Membership)]);
    assert_eq!(bench.supervisor.control().next_voters(), &voters(&[4, 8]));
}

#[test]
fn an_operator_can_accept_a_loss_while_the_sequencer_still_stamps_ticks() {
    let mut bench = Bench::running();
    bench.grants();
    bench.remove(4);
    bench.remove(7);
    let log_ends_at = |bench: &mut Bench, seq| {
        bench.present(Role::Logger, 8, |present| {
            (present.role, present.incarnation, present.epoch) = (Role::Logger, Incarnation(1), Epoch(1));
            present.position = place(1, seq);
        });
        // The sequencer sends heartbeats, but nothing is committed.
        bench.lead(1, 1, seq, 9);
        bench.pass(10 * FAILOVER);
    };
    log_ends_at(&mut bench, 10);
    log_ends_at(&mut bench, 11);
    let shown = bench.supervisor.quorum_loss().unwrap().clone();
    log_ends_at(&mut bench, 12);
    assert_eq!(bench.grants(), []);
    let present = bench.supervisor.quorum_loss().unwrap().clone();
    assert!(
        present != shown && present.names_same_loggers(&shown) && present.is_covered_by(&shown.accept_loss())
    );
    assert!(
        !shown.is_covered_by(&present.accept_loss()),
        "a log that ends earlier than the operator saw lacks further frames"
    );
    bench.order_recovery(&shown.accept_loss());
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::ColdStart)]);
}

#[test]
fn loggers_that_return_with_their_incarnations_need_no_operator() {
    let mut bench = Bench::running();
    for node in [1, 4, 7, 8] {
        bench.remove(node);
    }
    bench.leading = None;
    bench.pass(20 * FAILOVER);
    bench.grants();
    assert!(bench.supervisor.quorum_loss().is_some());
    for node in [4, 8] {
        bench.present(Role::Logger, node, |present| {
            (present.role, present.incarnation) = (Role::Logger, Incarnation(1));
        });
    }
    bench.pass(20);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::Silent)]);
    assert!(bench.supervisor.quorum_loss().is_none());
}

#[test]
fn the_operator_is_warned_of_a_lasting_loss_of_the_majority_every_few_seconds() {
    let bench = cluster_without_votes(&[4, 7, 8]);
    let mut supervisor = bench.supervisor.clone();
    let mut announcements = Vec::new();
    let began = bench.now;
    for tenth in 0..200 {
        let now = Nanos(began + tenth * 100_000_000);
        for (node, present) in &bench.here {
            supervisor.handle_message(now, *node, &Message::Heartbeat(*present));
        }
        assert_eq!(supervisor.poll_proposal(now), None);
        announcements.extend(supervisor.poll_quorum_warning(now).map(|_| tenth / 10));
        let said: Vec<_> = std::iter::from_fn(|| supervisor.poll_announcement(now)).collect();
        assert!(said.iter().any(|message| matches!(message, Message::QuorumLost(_))), "at {tenth}");
    }
    assert_eq!(announcements, [2, 7, 12, 17]);
}

#[test]
fn a_logger_with_a_replaced_incarnation_gets_a_new_one_if_its_vote_is_not_needed() {
    let mut bench = Bench::running();
    let starts = |bench: &mut Bench, token, incarnation| {
        bench.present(Role::Logger, 8, |present| {
            (present.token, present.incarnation, present.ready) = (token, Incarnation(incarnation), false);
        });
        bench.pass(20);
    };
    // Its disk was not mounted for one short start: it was admitted as an empty logger, and never voted.
    starts(&mut bench, 81, 0);
    assert_eq!(bench.supervisor.control().issued_incarnation(NodeId(8)).unwrap().incarnation, Incarnation(2));
    bench.remove(7);
    bench.pass(2 * FAILOVER);
    starts(&mut bench, 82, 1);
    assert_eq!(
        bench.supervisor.control().issued_incarnation(NodeId(8)).unwrap().token,
        81,
        "nothing is committed without its vote"
    );
    bench.present(Role::Logger, 7, |present| present.incarnation = Incarnation(1));
    starts(&mut bench, 82, 1);
    let issued = bench.supervisor.control().issued_incarnation(NodeId(8)).unwrap();
    assert_eq!((issued.token, issued.incarnation), (82, Incarnation(3)));
    let admitted = |bench: &mut Bench| bench.announcements().contains(&Message::IncarnationIssued(issued));
    bench.pass(20);
    assert!(admitted(&mut bench), "the incarnation is announced until the logger uses it");
    starts(&mut bench, 82, 3);
    bench.pass(20);
    assert!(!admitted(&mut bench));
}

#[test]
fn a_vote_is_not_lost_if_its_logger_returns_after_another_incarnation_was_issued() {
    let mut bench = Bench::running();
    bench.present(Role::Logger, 8, |present| (present.token, present.incarnation) = (81, Incarnation(0)));
    bench.pass(20);
    for node in [1, 4, 7] {
        bench.remove(node);
    }
    bench.leading = None;
    bench.present(Role::Logger, 8, |present| (present.token, present.incarnation) = (82, Incarnation(1)));
    bench.pass(20 * FAILOVER);
    let loss = bench.supervisor.quorum_loss().unwrap();
    assert!(loss.replaced.is_empty() && loss.may_end_by_itself(), "{loss:?}");
}

#[test]
fn a_logger_that_returns_with_a_replaced_incarnation_counts_as_present_when_the_other_votes_are_lost() {
    let mut bench = Bench::running();
    // A power cut takes the votes of all loggers, and logger 8 starts without its disk.
    for node in [4, 7, 8] {
        bench.present(Role::Logger, node, |present| {
            (present.token, present.incarnation) = (u64::from(node) * 10 + 1, Incarnation(0));
        });
    }
    (bench.leading, _) = (None, bench.remove(1));
    bench.pass(20);
    bench.admitted();
    // Then its disk is mounted again.
    bench.present(Role::Logger, 8, |present| (present.token, present.incarnation) = (82, Incarnation(1)));
    bench.pass(20);
    bench.admitted();
    bench.pass(20 * FAILOVER);
    bench.grants();
    let loss = bench.supervisor.quorum_loss().unwrap().clone();
    assert!(loss.missing.is_empty() && !loss.may_end_by_itself(), "{loss:?}");
    assert_eq!(loss.present.len(), 3);
    bench.order_recovery(&loss.accept_loss());
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::ColdStart)]);
}

#[test]
fn a_new_epoch_is_higher_than_all_promises_of_loggers() {
    let mut bench = Bench::new();
    for node in [4, 7, 8] {
        bench.present(Role::Logger, node, |present| {
            (present.incarnation, present.epoch) = (Incarnation(1), Epoch(40 + u32::from(node)));
        });
    }
    bench.present(Role::Sequencer, 6, |_| {});
    bench.pass(20);
    assert_eq!(
        bench.grants(),
        [(49, 6, ChangeReason::First)],
        "the control log is new, but the loggers have promised earlier epochs"
    );
}

#[test]
fn false_alarms_about_a_slow_hot_engine_increase_its_timeout_and_crashes_do_not() {
    let silence = |lives: bool| -> Vec<u64> {
        let mut bench = Bench::running();
        let mut waited = Vec::new();
        for round in 0..7 {
            let hot = bench.supervisor.control().hot_engine().unwrap();
            let (_, present) = *bench.here.iter().find(|(node, _)| *node == hot.engine).unwrap();
            bench.pass(3 * FAILOVER);
            bench.remove(hot.engine.0);
            let began = bench.now;
            while bench.supervisor.control().hot_engine().unwrap().engine == hot.engine {
                bench.pass(10);
            }
            waited.push((bench.now - began) / FAILOVER);
            let term = bench.supervisor.control().hot_engine().unwrap().term;
            let token = present.token + if lives { 0 } else { 100 + round };
            bench.here.push((hot.engine, NodeHeartbeat { token, term, ..present }));
            bench.pass(20);
        }
        waited
    };
    assert_eq!(silence(true), [1, 1, 1, 1, 2, 4, 8]);
    assert_eq!(silence(false), [1; 7]);
}

#[test]
fn the_described_hot_engine_is_the_first_one_and_is_replaced_when_it_fails() {
    let mut bench = Bench::running();
    let first = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!((first.term, first.engine, first.successor), (Term(1), NodeId(2), Some(NodeId(3))));
    bench.remove(2);
    bench.pass(FAILOVER + 20);
    let second = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!((second.term, second.engine), (Term(2), NodeId(3)));
    bench.present(Role::Engine, 3, |present| present.ready = false);
    bench.pass(5 * FAILOVER);
    assert_eq!(bench.supervisor.control().hot_engine(), Some(second), "there is no other engine");
}

#[test]
fn a_hot_engine_that_makes_no_progress_is_replaced_by_one_that_is_ahead() {
    let mut bench = Bench::running();
    for seq in 10..30 {
        for node in [2, 3] {
            bench.present(Role::Engine, node, |present| present.position = place(1, seq));
        }
        bench.pass(FAILOVER / 5);
    }
    bench.pass(5 * FAILOVER);
    assert_eq!(bench.supervisor.control().hot_engine().unwrap().term, Term(1), "both engines stand still");
    bench.present(Role::Engine, 3, |present| present.position = place(1, 30));
    bench.pass(FAILOVER - 20);
    assert_eq!(bench.supervisor.control().hot_engine().unwrap().term, Term(1), "it may be a moment late");
    bench.pass(40);
    let next = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!((next.term, next.engine), (Term(2), NodeId(3)));
    assert!(matches!(
        bench.decided.iter().rev().find(|record| matches!(record, ControlRecord::HotEngine { .. })),
        Some(ControlRecord::HotEngine { why: ChangeReason::Stalled, .. })
    ));
    bench.pass(5 * FAILOVER);
    assert_eq!(
        bench.supervisor.control().hot_engine().unwrap().term,
        Term(2),
        "the engine that is behind is not chosen"
    );
}

#[test]
fn a_takeover_by_the_successor_is_recorded_and_gets_new_standbys() {
    let mut bench = Bench::running();
    let first = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!((first.successor, first.snapshot_writer), (Some(NodeId(3)), Some(NodeId(3))));
    let taken =
        HotEngine { term: Term(2), engine: NodeId(3), token: 30, successor: None, snapshot_writer: None };
    let now = wire::Nanos(bench.now);
    bench.supervisor.handle_message(now, NodeId(7), &Message::HotEngine(taken));
    bench.pass(20);
    assert_eq!(
        bench.supervisor.control().hot_engine(),
        Some(first),
        "an engine can only announce its own takeover"
    );
    bench.supervisor.handle_message(now, NodeId(3), &Message::HotEngine(taken));
    bench.pass(20);
    let second = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!((second.rank(), second.token), (taken.rank(), 30));
    assert_eq!(second.successor, Some(NodeId(2)), "the previous hot engine is the successor now");
    bench.remove(2);
    bench.pass(FAILOVER + 20);
    let alone = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!((alone.rank(), alone.successor), (taken.rank(), None));
    assert_eq!(alone.snapshot_writer, Some(NodeId(3)), "it writes its snapshots itself");
}

#[test]
fn a_term_whose_engine_failed_before_its_announcement_is_followed_by_a_new_one() {
    let mut bench = Bench::running();
    bench.present(Role::Engine, 2, |present| present.term = Term(3));
    bench.remove(3);
    bench.pass(FAILOVER / 2);
    let first = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!((first.term, first.engine), (Term(1), NodeId(2)), "it may still announce that it took term 3");
    bench.pass(FAILOVER);
    let next = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!(
        (next.term, next.engine),
        (Term(4), NodeId(2)),
        "the engine that gave way to the term is hot again"
    );
}

#[test]
fn a_takeover_is_recorded_only_with_a_higher_rank_and_standbys_only_for_the_current_term() {
    let mut control = ControlState::default();
    let hot = |term, engine| HotEngine {
        term: Term(term),
        engine: NodeId(engine),
        token: 1,
        successor: None,
        snapshot_writer: None,
    };
    let taken = |term, engine| ControlRecord::HotEngine {
        after: Term(0),
        hot: hot(term, engine),
        why: ChangeReason::TookOver,
    };
    let named = |after, term, engine| ControlRecord::HotEngine {
        after: Term(after),
        hot: hot(term, engine),
        why: ChangeReason::Silent,
    };
    let standbys = |term, engine, successor| ControlRecord::Standbys {
        term: Term(term),
        engine: NodeId(engine),
        successor: Some(NodeId(successor)),
        snapshot_writer: None,
    };
    let steps = [
        (taken(1, 2), false), // there was no engine to take over from
        (named(0, 1, 2), true),
        (taken(2, 3), true),
        (named(1, 2, 2), false), // decided upon term 1
        (taken(2, 2), false),
        (taken(2, 4), true), // two took the same term: the higher number keeps it
        (taken(7, 3), true), // further takeovers that no supervisor received
        (named(7, 7, 4), false),
        (named(7, 9, 2), true), // an engine knows term 8
        (standbys(7, 3, 2), false),
        (standbys(9, 2, 3), true),
        (standbys(9, 2, 3), false),
    ];
    for (at, (record, effective)) in steps.iter().enumerate() {
        assert_eq!(control.apply(record), *effective, "step {at}: {record:?}");
    }
}

#[test]
fn records_that_assume_an_old_state_have_no_effect() {
    let mut control = ControlState::default();
    let admit = |node, token| ControlRecord::IssueIncarnation {
        node: NodeId(node),
        token,
        above: Incarnation(0),
        logger: true,
    };
    let grant = |after, epoch, cold_start_voters: &[Voter]| ControlRecord::Grant {
        after: Epoch(after),
        epoch: Epoch(epoch),
        sequencer: NodeId(1),
        nonce: u64::from(epoch),
        cold_start_voters: cold_start_voters.to_vec(),
        why: ChangeReason::First,
    };
    let hot = |after, term| ControlRecord::HotEngine {
        after: Term(after),
        hot: HotEngine {
            term: Term(term),
            engine: NodeId(2),
            token: 1,
            successor: None,
            snapshot_writer: None,
        },
        why: ChangeReason::First,
    };
    let started = |epoch: u32| ControlRecord::Started { epoch: Epoch(epoch), nonce: u64::from(epoch) };
    let other_process = ControlRecord::Started { epoch: Epoch(1), nonce: 9 };
    let promote = |epoch| ControlRecord::Promote {
        voter: Voter { node: NodeId(8), incarnation: Incarnation(3) },
        epoch: Epoch(epoch),
    };
    let first = [voter(4), voter(7), voter(8)];
    let recover = |after, voters: &[Voter]| ControlRecord::Recover {
        after: Epoch(after),
        loggers: voters
            .iter()
            .map(|voter| SurvivingLogger { voter: *voter, last: Position::GENESIS })
            .collect(),
    };
    let present = [voter(4), voter(7), Voter { incarnation: Incarnation(3), ..voter(8) }];
    let steps = [
        (recover(0, &first), false), // no voters are in effect
        (admit(4, 40), true),
        (admit(4, 40), false),
        (grant(0, 1, &[]), false), // no voters are in effect
        (grant(0, 1, &first), true),
        (grant(0, 2, &first), false), // assumes an old state
        (grant(1, 1, &[]), false),
        (other_process, false),
        (promote(1), false), // not started
        (started(1), true),
        (started(1), false),
        (admit(8, 80), true),
        (admit(8, 81), true),
        (promote(1), true),
        (promote(1), false),
        (recover(1, &first), false),
        (grant(1, 2, &present), false), // no operator ordered it
        (recover(0, &present), false),
        (recover(1, &present), true),
        (recover(1, &present), false),
        (grant(1, 2, &present[..2]), false), // the operator ordered another one
        (grant(1, 2, &[]), true),
        (started(1), false), // too late
        (promote(1), false),
        (grant(2, 3, &present), false), // an epoch that others voted for has come between
        (recover(2, &present), true),
        (grant(2, 3, &present), true),
        (grant(3, 4, &present), true), // the one before has not started
        (started(4), true),
        (grant(4, 5, &present), false),
        (hot(1, 2), false),
        (hot(0, 1), true),
        (hot(0, 1), false),
    ];
    for (at, (record, effective)) in steps.iter().enumerate() {
        assert_eq!(control.apply(record), *effective, "step {at}: {record:?}");
    }
    assert_eq!(control.current_voters().iter().collect::<Vec<_>>(), present);
}

/// The end of the trading day, as an operator's command.
fn end_day() -> AdminCommand {
    let act =
        OperatorAction { by: OperatorName::new(b"anna").unwrap(), why: ReasonText::new(b"a test").unwrap() };
    AdminCommand::of(&EndDay { act })
}

/// A halt of all instruments, which is urgent.
fn halt() -> AdminCommand {
    AdminCommand::of(&exchange_messages::command::SetPhase {
        instrument: exchange_messages::InstrumentId::ALL,
        phase: exchange_messages::terms::Phase::Halted,
        reserved: [0; 3],
        act: OperatorAction::default(),
    })
}

#[test]
fn an_operators_command_is_announced_until_it_is_committed_and_accepted_once() {
    let mut bench = Bench::running();
    bench.decided.clear();
    for id in [7, 7, 8] {
        bench.instruct(id, OperatorRequest::Command(end_day()));
        bench.pass(20);
    }
    let numbers = |announcements: &[Message]| {
        announcements.iter().find_map(|message| match message {
            Message::OperatorCommands(commands) => {
                Some(commands.iter().map(|command| command.number).collect::<Vec<_>>())
            }
            _ => None,
        })
    };
    let announcements = bench.announcements();
    assert_eq!(numbers(&announcements), Some(vec![1, 2]));
    assert!(
        announcements.contains(&Message::InstructionAccepted { id: 7, number: Some(1) }),
        "{announcements:?}"
    );
    assert!(
        announcements.contains(&Message::InstructionAccepted { id: 8, number: Some(2) }),
        "{announcements:?}"
    );
    let (_, leading) = bench.leading.as_mut().unwrap();
    leading.operator_commands = 1;
    bench.pass(30);
    assert_eq!(numbers(&bench.announcements()), Some(vec![2]));
    // An epoch whose adopted history lacks them gets them again.
    let (_, leading) = bench.leading.as_mut().unwrap();
    leading.operator_commands = 0;
    bench.pass(30);
    assert_eq!(numbers(&bench.announcements()), Some(vec![1, 2]));
}

#[test]
fn instructions_that_are_answered_do_not_keep_new_ones_out_and_are_followed_once() {
    let mut bench = Bench::running();
    // Far more than are considered at a time, within the time for which they are kept. Each is repeated later.
    for id in 1..=100 {
        for id in [id, id / 2 + 1].into_iter().filter(|repeated| *repeated <= id) {
            bench.instruct(id, OperatorRequest::Command(end_day()));
        }
        bench.leading.as_mut().unwrap().1.operator_commands = id - 1;
        bench.pass(3);
        bench.announcements();
    }
    bench.pass(30);
    bench.instruct(100, OperatorRequest::Command(end_day()));
    let announcements = bench.announcements();
    assert!(
        announcements.contains(&Message::InstructionAccepted { id: 100, number: Some(100) }),
        "{announcements:?}"
    );
}

#[test]
fn instructions_are_accepted_in_the_order_of_their_first_arrival() {
    let mut bench = Bench::running();
    for id in [9, 3, 9, 1] {
        bench.now += 1;
        bench.instruct(id, OperatorRequest::Command(end_day()));
    }
    bench.pass(10);
    let numbers = [9, 3, 1].map(|id| bench.supervisor.control().operators().accepted(id).flatten());
    assert_eq!(numbers, [Some(1), Some(2), Some(3)]);
}

/// The numbers in each datagram of commands that the supervisor announces.
fn announced_commands(bench: &mut Bench) -> Vec<Vec<u64>> {
    let lists = bench.announcements().into_iter().filter_map(|message| match message {
        Message::OperatorCommands(list) | Message::LaterOperatorCommands(list) => Some(list),
        _ => None,
    });
    lists.map(|list| list.iter().map(|command| command.number).collect()).collect()
}

/// A command of which four fit in a datagram.
fn quarter_datagram() -> OperatorRequest {
    OperatorRequest::Command(AdminCommand { kind: 0x50, body: vec![0; 234] })
}

#[test]
fn before_rules_11_each_command_has_its_own_record_and_one_datagram_is_uncommitted() {
    let mut bench = Bench::running();
    bench.decided.clear();
    (1..=9).for_each(|id| bench.instruct(id, quarter_datagram()));
    bench.pass(10);
    assert!(bench.decided.iter().all(|record| matches!(record, ControlRecord::Instruction(_))));
    assert_eq!(announced_commands(&mut bench), [[1, 2, 3, 4]]);
}

#[test]
fn a_full_window_of_commands_is_announced_and_still_has_room_for_a_halt() {
    let mut bench = Bench::running();
    bench.supervisor.allow_pipelining();
    (1..=200).for_each(|id| bench.instruct(id, quarter_datagram()));
    bench.pass(10);
    assert_eq!(announced_commands(&mut bench).concat(), (1..=76).collect::<Vec<_>>());

    bench.instruct(1_000, OperatorRequest::Command(halt()));
    bench.pass(10);
    assert_eq!(bench.supervisor.control().operators().accepted(1_000), Some(Some(77)));
    // Only an operator who resends learns that the window is full.
    bench.instruct(200, quarter_datagram());
    let mut rejections = bench.announcements();
    rejections.retain(|message| matches!(message, Message::InstructionRefused { .. }));
    assert_eq!(
        rejections,
        [Message::InstructionRefused { id: 200, why: InstructionRefusal::TooManyPending }]
    );

    bench.leading.as_mut().unwrap().1.operator_commands = 77;
    bench.pass(20);
    assert_eq!(announced_commands(&mut bench).concat(), (78..=153).collect::<Vec<_>>());
}

#[test]
fn the_largest_records_of_commands_can_be_stored() {
    for length in [0, 234, 984] {
        let mut bench = Bench::running();
        bench.supervisor.allow_pipelining();
        let command = OperatorRequest::Command(AdminCommand { kind: 0x50, body: vec![0xff; length] });
        (1..=200).for_each(|nth| bench.instruct(u64::MAX - nth, command.clone()));
        let record = bench.supervisor.poll_proposal(Nanos(bench.now)).unwrap();
        assert!(record.instructions().len() >= 8);
        let stored = encode_within::<MAX_RECORD_LEN, _>(&record).unwrap();
        assert_eq!(decode_within::<MAX_RECORD_LEN, _>(&stored), Ok(record));
    }
}

#[test]
fn any_number_of_instructions_is_accepted_before_the_first_expires_and_none_twice() {
    let mut bench = Bench::running();
    let (by, why) = (OperatorName::new(b"anna").unwrap(), ReasonText::new(b"a test").unwrap());
    for id in (1..=20_000).chain([1, 20_000]) {
        let (until, request) = (Nanos::SECOND, OperatorRequest::Command(end_day()));
        let instruction = Instruction { cluster: 1, id, until, by, why, request };
        let priority = instruction.request.priority(&exchange_schema::ExchangeSchema);
        bench.supervisor.handle_instruction(Nanos(bench.now), instruction, priority);
        let recorded = bench.supervisor.control().operators().last_command();
        bench.leading.as_mut().unwrap().1.operator_commands = recorded;
        bench.pass(10);
        assert_eq!(bench.supervisor.control().operators().accepted(id), Some(Some(id)));
    }
    assert_eq!(bench.supervisor.control().operators().last_command(), 20_000);
}

#[test]
fn a_halt_and_a_drain_overtake_any_number_of_waiting_instructions() {
    let mut bench = Bench::running();
    let short = || OperatorRequest::Command(AdminCommand { kind: 0x50, body: Vec::new() });
    // No command is committed, so these fill the datagram for the sequencer, and then all places.
    for id in 1..=400 {
        bench.instruct(id, short());
        if id == 60 {
            bench.pass(150);
        }
    }
    bench.pass(10);
    let before = bench.supervisor.control().operators().last_command();
    assert!((60..100).contains(&before), "{before}");
    for committed in 0..=6 {
        bench.leading.as_mut().unwrap().1.operator_commands = committed;
        (100..500).for_each(|id| bench.instruct(id, short()));
        bench.instruct(1_000, OperatorRequest::Command(halt()));
        bench.instruct(1_001, OperatorRequest::Node(NodeOperation::Drain(NodeId(6))));
        bench.pass(10);
    }
    let operators = bench.supervisor.control().operators();
    assert_eq!([1_000, 1_001].map(|id| operators.accepted(id)), [Some(Some(before + 1)), Some(None)]);
}

#[test]
fn a_promoted_or_drained_sequencer_changes_the_leader_only_if_another_one_is_present() {
    let mut bench = Bench::running();
    bench.grants();
    bench.instruct(1, OperatorRequest::Node(NodeOperation::Promote(NodeId(6))));
    bench.pass(30);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::Requested)]);
    bench.lead(6, 2, 9, 9);
    bench.pass(30);
    assert_eq!(bench.grants(), [], "the leader stays the same");
    bench.remove(1);
    bench.pass(2 * FAILOVER);
    bench.instruct(2, OperatorRequest::Node(NodeOperation::Drain(NodeId(6))));
    bench.pass(30);
    assert_eq!(bench.grants(), [], "no other sequencer is present");
    bench.present(Role::Sequencer, 1, |_| {});
    bench.pass(30);
    assert_eq!(bench.grants(), [(3, 1, ChangeReason::Requested)]);
    assert!(bench.announcements().contains(&Message::Drained { moves: 2, nodes: vec![NodeId(6)] }));
}

#[test]
fn a_drained_hot_engine_is_replaced_and_becomes_the_last_choice() {
    let mut bench = Bench::running();
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.supervisor.control().hot_engine().map(|hot| hot.engine), Some(NodeId(2)));
    bench.instruct(1, OperatorRequest::Node(NodeOperation::Drain(NodeId(2))));
    bench.pass(30);
    let hot = bench.supervisor.control().hot_engine().unwrap();
    assert_eq!(
        (hot.engine, hot.successor),
        (NodeId(3), Some(NodeId(2))),
        "it is the successor as long as there is no other one"
    );
    bench.instruct(2, OperatorRequest::Node(NodeOperation::Return(NodeId(2))));
    bench.pass(2 * FAILOVER);
    assert_eq!(
        bench.supervisor.control().hot_engine().map(|hot| hot.engine),
        Some(NodeId(3)),
        "the hot engine stays the same"
    );
}

#[test]
fn an_impossible_instruction_is_refused_with_the_reason() {
    let mut bench = Bench::running();
    bench.instruct(1, OperatorRequest::Node(NodeOperation::Drain(NodeId(4))));
    bench.instruct(2, OperatorRequest::Node(NodeOperation::Promote(NodeId(5))));
    let announcements = bench.announcements();
    assert!(
        announcements
            .contains(&Message::InstructionRefused { id: 1, why: InstructionRefusal::NoSuchNode(NodeId(4)) }),
        "{announcements:?}"
    );
    assert!(
        announcements.contains(&Message::InstructionRefused {
            id: 2,
            why: InstructionRefusal::GatewayNotPromotable(NodeId(5))
        }),
        "{announcements:?}"
    );
}

#[test]
fn a_sequencer_whose_process_has_ended_is_replaced_without_a_timeout() {
    let mut bench = Bench::running();
    let leader = |bench: &Bench| bench.supervisor.control().highest_grant().map(|grant| grant.sequencer.0);
    bench.supervisor.handle_exit(NodeId(6));
    bench.pass(10);
    assert_eq!(leader(&bench), Some(1), "the end of a standby changes nothing");
    // Its last heartbeats are still read after the end of its connection.
    bench.supervisor.handle_exit(NodeId(1));
    bench.pass(10);
    assert_eq!(leader(&bench), Some(6));
    bench.pass(FAILOVER / 2);
    assert_eq!(bench.supervisor.control().epoch(), Epoch(2), "the next one has its time");
}

#[test]
fn a_supervisor_that_hears_only_its_own_host_decides_nothing_and_knows_that_it_is_deaf() {
    let mut bench = Bench::running();
    let hearing_after = |bench: &mut Bench, time| {
        for _ in 0..time / 10 {
            bench.pass(10);
            bench.supervisor.poll_hearing(Nanos(bench.now));
        }
        bench.supervisor.poll_hearing(Nanos(bench.now)).0
    };
    assert_eq!(hearing_after(&mut bench, 2 * FAILOVER), Hearing::Majority);
    let all = bench.here.clone();
    // Sequencer 6, engine 3 and logger 8 are on its host.
    bench.here.retain(|(node, _)| [6, 3, 8].contains(&node.0));
    (bench.leading, bench.decided) = (None, Vec::new());
    assert_eq!(hearing_after(&mut bench, FAILOVER), Hearing::Uncertain);
    assert_eq!(hearing_after(&mut bench, 10 * FAILOVER), Hearing::Minority);
    assert_eq!(bench.decided, []);
    bench.here = all;
    bench.lead(1, 1, 5, 5);
    assert_eq!(hearing_after(&mut bench, 2 * FAILOVER), Hearing::Majority);
    assert_eq!(bench.decided, []);
}

#[test]
fn a_leader_gets_time_for_a_command_that_paused_the_supervisor_too_but_not_for_ever() {
    let mut bench = Bench::running();
    bench.supervisor.poll_hearing(Nanos(bench.now));
    bench.now += 5 * FAILOVER;
    // Sequencer 1, engine 2 and logger 4 share the host that is still busy.
    bench.here.retain(|(node, _)| ![1, 2, 4].contains(&node.0));
    (bench.leading, bench.decided) = (None, Vec::new());
    for (node, heartbeat) in &bench.here {
        bench.supervisor.handle_message(Nanos(bench.now), *node, &Message::Heartbeat(*heartbeat));
    }
    bench.supervisor.poll_hearing(Nanos(bench.now));
    bench.pass(10 * FAILOVER);
    assert_eq!(bench.decided, []);
    bench.pass(2 * FAILOVER);
    let control = bench.supervisor.control();
    assert_eq!(control.highest_grant().unwrap().sequencer, NodeId(6));
    assert_eq!(control.hot_engine().unwrap().engine, NodeId(3));
}

impl Bench {
    /// This logger has written and acknowledged the frames of epoch 1 up to this one.
    fn holds(&mut self, node: u16, seq: u64) {
        self.present(Role::Logger, node, |heartbeat| {
            let position = place(1, seq);
            *heartbeat =
                NodeHeartbeat { epoch: Epoch(1), position, ..*heartbeat }.with_acknowledged(position);
        });
    }

    fn incarnation(&self, node: u16) -> u32 {
        self.supervisor.control().issued_incarnation(NodeId(node)).unwrap().incarnation.0
    }

    /// The loggers of the next epoch.
    fn next_voters(&self) -> Vec<u16> {
        self.supervisor.control().next_voters().iter().map(|voter| voter.node.0).collect()
    }
}

#[test]
fn a_logger_that_returns_with_less_than_it_has_acknowledged_loses_its_vote_also_if_it_catches_up_at_once() {
    for (returns_with, incarnation) in [(50, 1), (49, 2)] {
        let mut bench = Bench::running();
        bench.holds(7, 50);
        bench.pass(10);
        bench.present(Role::Logger, 7, |heartbeat| heartbeat.token += 1);
        bench.holds(7, returns_with);
        bench.pass(10);
        bench.holds(7, 60);
        bench.pass(FAILOVER);
        assert_eq!(bench.incarnation(7), incarnation);
    }
}

#[test]
fn late_heartbeats_and_a_truncation_in_a_later_epoch_cost_no_vote() {
    let mut bench = Bench::running();
    bench.holds(7, 40);
    let (_, late) = *bench.here.iter().find(|(node, _)| node.0 == 7).unwrap();
    for token in [late.token, late.token + 1] {
        bench.present(Role::Logger, 7, |heartbeat| heartbeat.token = token);
        bench.holds(7, 50);
        bench.pass(10);
        bench.supervisor.handle_message(Nanos(bench.now), NodeId(7), &Message::Heartbeat(late));
        assert_eq!(bench.supervisor.poll_proposal(Nanos(bench.now)), None);
        bench.pass(2 * FAILOVER);
    }
    bench.present(Role::Logger, 7, |heartbeat| {
        *heartbeat =
            NodeHeartbeat { token: 99, epoch: Epoch(2), position: place(1, 45), term: Term(0), ..*heartbeat };
    });
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.incarnation(7), 1);
}

#[test]
fn a_voter_is_removed_only_once_a_majority_of_the_others_holds_what_is_committed() {
    let mut bench = Bench::running();
    let remove = || OperatorRequest::Node(NodeOperation::Remove(NodeId(8)));
    bench.lead(1, 1, 50, 50);
    [(4, 50), (7, 49), (8, 50)].into_iter().for_each(|(node, seq)| bench.holds(node, seq));
    bench.pass(10);
    bench.instruct(1, remove());
    bench.pass(3 * FAILOVER);
    let refused = Message::InstructionRefused { id: 1, why: InstructionRefusal::VoteNeeded(NodeId(8)) };
    bench.instruct(1, remove());
    assert!(bench.announcements().contains(&refused));
    assert_eq!(bench.next_voters(), [4, 7, 8]);

    bench.holds(7, 50);
    bench.grants();
    bench.pass(10);
    assert_eq!((bench.next_voters(), bench.grants()), (vec![4, 7], vec![(2, 1, ChangeReason::Membership)]));
    bench.lead(1, 2, 52, 52);
    for node in [4, 7, 8] {
        bench.present(Role::Logger, node, |heartbeat| {
            (heartbeat.epoch, heartbeat.position) = (Epoch(2), place(2, 52));
        });
    }
    bench.pass(3 * FAILOVER);
    assert_eq!(*bench.supervisor.control().current_voters(), voters(&[4, 7]), "it is not promoted again");
    bench.instruct(2, OperatorRequest::Node(NodeOperation::Return(NodeId(8))));
    bench.pass(10);
    assert_eq!(bench.next_voters(), [4, 7, 8]);
}

#[test]
fn a_removed_voter_keeps_its_vote_if_the_epoch_without_it_cannot_start() {
    let mut bench = Bench::running();
    [4, 7, 8].into_iter().for_each(|node| bench.holds(node, 5));
    bench.instruct(1, OperatorRequest::Node(NodeOperation::Remove(NodeId(8))));
    bench.pass(10);
    assert_eq!(bench.next_voters(), [4, 7]);
    bench.remove(7);
    bench.pass(20 * FAILOVER);
    assert_eq!(bench.supervisor.control().highest_grant().unwrap().loggers, voters(&[4, 7, 8]));
}

#[test]
fn after_a_restore_a_majority_with_the_restored_log_begins_and_the_others_join_as_new_incarnations() {
    let mut bench = Bench::new();
    bench.supervisor.set_restored_at(Some(Seq(31)));
    bench.present(Role::Sequencer, 1, |_| {});
    bench.present(Role::Logger, 4, |_| {});
    bench.present(Role::Logger, 7, |heartbeat| heartbeat.position = place(3, 90));
    let start = |bench: &mut Bench| {
        bench.pass(10);
        bench.admitted();
        bench.pass(10);
        bench.grants()
    };
    assert_eq!(start(&mut bench), [], "neither has the restored log");
    bench.present(Role::Logger, 7, |heartbeat| heartbeat.position = place(1_000, 31));
    assert_eq!(start(&mut bench), [(1_001, 1, ChangeReason::First)]);
    bench.lead(1, 1_001, 33, 33);
    bench.present(Role::Logger, 8, |heartbeat| heartbeat.incarnation = Incarnation(5));
    bench.pass(20);
    assert_eq!((bench.next_voters(), bench.incarnation(8)), (vec![4, 7], 6));
}

#[test]
fn a_new_control_log_needs_permission_to_begin_only_if_all_loggers_are_empty() {
    for (last, is_held) in [(Position::GENESIS, true), (place(1, 1), false)] {
        let mut bench = Bench::new();
        bench.supervisor.set_may_begin_log(false);
        bench.present(Role::Sequencer, 1, |_| {});
        bench.present(Role::Logger, 4, |_| {});
        bench.present(Role::Logger, 7, |_| {});
        bench.present(Role::Logger, 8, |heartbeat| heartbeat.position = last);
        bench.pass(10);
        bench.admitted();
        bench.pass(10);
        assert_eq!(bench.supervisor.is_about_to_begin_log(Nanos(bench.now)), is_held);
        assert_eq!(bench.grants().is_empty(), is_held);
        bench.supervisor.set_may_begin_log(true);
        bench.pass(10);
        assert_eq!(bench.grants().len(), usize::from(is_held));
    }
}

#[test]
fn a_recovery_with_only_empty_loggers_needs_permission_to_begin_a_new_log() {
    let mut bench = cluster_without_votes(&[4, 7, 8]);
    bench.supervisor.set_may_begin_log(false);
    for node in [4, 7, 8] {
        bench.present(Role::Logger, node, |heartbeat| heartbeat.position = Position::GENESIS);
    }
    bench.pass(10);
    let order = bench.supervisor.quorum_loss().unwrap().accept_loss();
    bench.order_recovery(&order);
    bench.pass(20 * FAILOVER);
    assert_eq!(bench.grants(), []);
    assert!(bench.supervisor.is_about_to_begin_log(Nanos(bench.now)));
    bench.supervisor.set_may_begin_log(true);
    bench.pass(10);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::ColdStart)]);
}

#[test]
fn a_logger_whose_incarnation_is_newer_than_the_control_log_gets_another_one_and_votes_again() {
    let mut bench = Bench::running();
    // The only supervisor that kept its store had missed the replacement of this logger's disk.
    bench.present(Role::Logger, 8, |heartbeat| {
        (heartbeat.token, heartbeat.incarnation) = (81, Incarnation(2));
        (heartbeat.epoch, heartbeat.position) = (Epoch(1), place(1, 5));
    });
    bench.pass(20);
    assert_eq!(bench.incarnation(8), 3);
    bench.admitted();
    bench.pass(20);
    assert_eq!(bench.supervisor.control().next_voters().incarnation_of(NodeId(8)), Some(Incarnation(3)));
}

#[test]
fn after_a_recovery_the_epoch_and_the_term_move_above_the_fence_once() {
    let mut bench = Bench::running();
    bench.grants();
    for engine in [2, 3] {
        bench.present(Role::Engine, engine, |present| present.position = place(1, 5));
    }
    bench.supervisor.set_fence(Some(Epoch(5_000)));
    bench.pass(10);
    bench.lead(6, 5_001, 7, 7);
    // Engine 2 is still in the old history, where it is further ahead.
    bench.present(Role::Engine, 2, |present| present.position = place(4, 90));
    bench.present(Role::Engine, 3, |present| present.position = place(5_001, 7));
    bench.pass(5 * FAILOVER);
    assert_eq!(bench.grants(), [(5_001, 6, ChangeReason::Requested)]);
    let control = bench.supervisor.control();
    let hot = control.hot_engine().unwrap();
    assert_eq!((hot.term, hot.engine, hot.successor), (Term(5_001), NodeId(3), None));
    assert_eq!(control.highest_grant().unwrap().adopted, AdoptedHistory::Whole, "no frame was given up");
}

#[test]
fn a_leader_that_stays_cut_off_after_an_outage_gets_one_timeout_and_one_that_returns_late_is_kept() {
    for returns in [false, true] {
        let mut bench = Bench::running();
        let pass = |bench: &mut Bench, time| {
            for _ in 0..time / 10 {
                bench.pass(10);
                bench.supervisor.poll_hearing(Nanos(bench.now));
            }
        };
        pass(&mut bench, 2 * FAILOVER);
        let (all, leading) = (bench.here.clone(), bench.leading.take());
        // Sequencer 6, engine 3 and logger 8 are on the supervisor's host.
        bench.here.retain(|(node, _)| [6, 3, 8].contains(&node.0));
        pass(&mut bench, 5 * FAILOVER);
        bench.here = all.iter().copied().filter(|(node, _)| ![1, 2, 4].contains(&node.0)).collect();
        for (node, heartbeat) in &bench.here {
            bench.supervisor.handle_message(Nanos(bench.now), *node, &Message::Heartbeat(*heartbeat));
        }
        bench.supervisor.poll_hearing(Nanos(bench.now));
        bench.decided.clear();
        pass(&mut bench, FAILOVER / 2);
        if returns {
            (bench.here, bench.leading) = (all, leading);
        }
        pass(&mut bench, FAILOVER);
        assert_eq!(bench.grants(), if returns { vec![] } else { vec![(2, 6, ChangeReason::Silent)] });
    }
}

/// The commit index of [`with_long_log`].
const LONG_LOG: u64 = 1_000_000;

/// A running cluster with a third sequencer 9 and a third engine 10, in which every node has applied a long log.
fn with_long_log() -> Bench {
    let mut bench = Bench::running_with(&[1, 6, 9], &[2, 3, 10]);
    bench.here.iter_mut().for_each(|(_, present)| present.position = place(1, LONG_LOG));
    bench.lead(1, 1, LONG_LOG, LONG_LOG);
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.grants(), [(1, 1, ChangeReason::First)]);
    bench
}

fn starve(bench: &mut Bench, sequencer: u16) {
    bench.present(Role::Sequencer, sequencer, |present| *present = present.with_starvation(true));
}

fn restart_empty(bench: &mut Bench, sequencer: u16) {
    bench.present(Role::Sequencer, sequencer, |present| {
        (present.token, present.position) = (present.token + 1, Position::GENESIS);
    });
}

#[test]
fn a_starved_leader_is_kept_while_it_commits() {
    let mut bench = with_long_log();
    starve(&mut bench, 1);
    for committed in LONG_LOG + 1..LONG_LOG + 30 {
        bench.lead(1, 1, committed + 100, committed);
        bench.pass(FAILOVER / 2 - 10);
    }
    assert_eq!(bench.grants(), []);
}

#[test]
fn a_starved_leader_that_pauses_gives_way_only_to_a_standby_that_is_caught_up_and_not_starved() {
    let mut bench = with_long_log();
    starve(&mut bench, 1);
    starve(&mut bench, 6);
    restart_empty(&mut bench, 9);
    bench.lead(1, 1, LONG_LOG + 100, LONG_LOG);
    bench.pass(FAILOVER);
    assert_eq!(bench.grants(), [], "one standby is starved too, and the other is empty");
    bench.remove(6);
    bench.pass(FAILOVER + 10);
    assert_eq!(bench.grants(), [], "the only standby is empty");
    bench.present(Role::Sequencer, 9, |present| present.position = place(1, LONG_LOG));
    bench.pass(10);
    assert_eq!(bench.grants(), [(2, 9, ChangeReason::Requested)]);
}

#[test]
fn being_caught_up_ranks_above_starvation_but_not_above_readiness() {
    for (is_ready, expected) in [(true, 6), (false, 1)] {
        let mut bench = with_long_log();
        // The other preferences would choose the restarted sequencer.
        bench.supervisor.set_local_sequencers(vec![NodeId(6), NodeId(9)]);
        for standby in [6, 9] {
            starve(&mut bench, standby);
            bench.present(Role::Sequencer, standby, |present| present.ready = is_ready);
        }
        bench.pass(10);
        restart_empty(&mut bench, 1);
        bench.leading = None;
        bench.pass(10);
        assert_eq!(bench.grants(), [(2, expected, ChangeReason::Restarted)]);
    }
}

#[test]
fn of_two_standbys_that_are_caught_up_the_one_that_is_not_starved_leads() {
    let mut bench = with_long_log();
    starve(&mut bench, 6);
    (bench.leading, _) = (None, bench.remove(1));
    bench.pass(FAILOVER + 20);
    assert_eq!(bench.grants(), [(2, 9, ChangeReason::Silent)]);
}

#[test]
fn a_drained_leader_waits_for_a_standby_to_catch_up_and_one_that_shuts_down_does_not() {
    let mut bench = with_long_log();
    restart_empty(&mut bench, 6);
    restart_empty(&mut bench, 9);
    bench.instruct(1, OperatorRequest::Node(NodeOperation::Drain(NodeId(1))));
    bench.pass(2 * FAILOVER);
    assert_eq!(bench.grants(), []);
    bench.present(Role::Sequencer, 1, |present| present.ready = false);
    bench.pass(10);
    assert_eq!(bench.grants(), [(2, 6, ChangeReason::Requested)]);
}

fn successor(bench: &Bench) -> Option<u16> {
    bench.supervisor.control().hot_engine()?.successor.map(|node| node.0)
}

#[test]
fn a_lagging_successor_is_replaced_only_by_an_engine_that_keeps_up() {
    let mut bench = with_long_log();
    // The lags of engines 3 and 10, and the successor that follows from them.
    for (lags, expected) in [([8_000, 0], 3), ([20_000, 6_000], 3), ([20_000, 1_000], 10), ([0, 1_000], 10)] {
        for (engine, lag) in [3, 10].into_iter().zip(lags) {
            bench.present(Role::Engine, engine, |present| present.position = place(1, LONG_LOG - lag));
        }
        bench.pass(2 * FAILOVER);
        assert_eq!((hot_engine(&bench), successor(&bench)), (Some(2), Some(expected)), "{lags:?}");
    }
}

#[test]
fn a_frozen_successor_is_replaced_after_half_the_failover_timeout() {
    let mut bench = with_long_log();
    bench.remove(3);
    bench.pass(FAILOVER / 2);
    assert_eq!(successor(&bench), Some(3));
    bench.pass(10);
    assert_eq!(successor(&bench), Some(10));
}

//! The supervisors' replicated log. It keeps what Raft guarantees, and does what Raft allows: leaders change,
//! proposals are lost or late, and nothing is committed without a majority.

use crate::random::Random;
use crate::simulation::{SimEvent, Simulation};
use crate::trace;
use crate::workload::Workload;
use cluster::{ControlLog, ControlRecord, Hearing, Role};
use std::cell::RefCell;
use std::rc::Rc;
use wire::{Epoch, Nanos, NodeId};

/// Delays and losses of the supervisors' Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftTiming {
    /// The shortest time from a proposal to its commit, and from there to each member.
    pub hop: Nanos,
    /// Added to each hop, with a long tail.
    pub jitter: Nanos,
    /// The mean time without a leader after one was lost.
    pub election: Nanos,
    /// Lost proposals, per mille.
    pub loss: u32,
}

/// The log as its members share it.
pub type SharedRaft = Rc<RefCell<SimulatedRaft>>;

#[derive(Debug)]
struct CommittedRecord {
    record: ControlRecord,
    /// When each member learns of it.
    known_at: Vec<Nanos>,
}

/// The log of all supervisors.
#[derive(Debug)]
pub struct SimulatedRaft {
    /// The true time.
    pub now: Nanos,
    /// Added to each hop between two hosts.
    pub distance: Nanos,
    timing: RaftTiming,
    random: Random,
    /// What each member hears of the loggers.
    hearing: Vec<Hearing>,
    /// Whether each member runs and reaches a majority.
    reachable: Vec<bool>,
    leader: Option<usize>,
    elect_at: Option<Nanos>,
    log: Vec<CommittedRecord>,
    /// Proposals in flight, and when each is committed.
    proposed: Vec<(Nanos, ControlRecord)>,
    /// Members to wake, and when.
    wakes: Vec<(Nanos, usize)>,
    elections: u64,
    /// The member that an operator has given up. It stays unreachable until its store is emptied.
    abandoned: Option<usize>,
    fence: Option<Epoch>,
}

impl SimulatedRaft {
    /// The log of so many members, all of them reachable, before the first election.
    #[must_use]
    pub fn new(members: usize, timing: RaftTiming, random: Random) -> Self {
        Self {
            now: Nanos(0),
            distance: Nanos(0),
            timing,
            random,
            hearing: vec![Hearing::Uncertain; members],
            reachable: vec![true; members],
            leader: None,
            elect_at: Some(Nanos(0)),
            log: Vec::new(),
            proposed: Vec::new(),
            wakes: Vec::new(),
            elections: 0,
            abandoned: None,
            fence: None,
        }
    }

    /// Sets which members run and reach a majority. A leader that does not is deposed.
    pub fn set_reachable(&mut self, reachable: Vec<bool>) {
        self.reachable = reachable;
        let lost = self.leader.map_or(self.elect_at.is_none(), |leader| !self.reachable[leader]);
        if lost {
            self.depose();
        }
    }

    /// Continues without `member`, and with only the first `records` records. No other member may be running.
    pub fn abandon(&mut self, member: usize, records: usize, fence: Epoch) {
        (self.abandoned, self.fence) = (Some(member), Some(fence));
        self.log.truncate(records);
        self.proposed.clear();
    }

    /// Lets the abandoned member take part again. Its process must end first.
    pub fn readmit(&mut self) {
        self.abandoned = None;
    }

    /// Ends the leader's term. The next election succeeds if a majority is reachable.
    pub fn depose(&mut self) {
        self.leader = None;
        let election = self.timing.election;
        let after = self.random.time(Nanos(election.0 / 2), Nanos(election.0 * 2));
        self.elect_at = Some(Nanos(self.now.0 + after.0));
    }

    /// Whether a majority is reachable.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        self.reachable.iter().filter(|reachable| **reachable).count() > self.reachable.len() / 2
    }

    /// The leading member, if there is one.
    #[must_use]
    pub fn leader(&self) -> Option<usize> {
        self.leader
    }

    /// Elections so far.
    #[must_use]
    pub fn elections(&self) -> u64 {
        self.elections
    }

    /// The time of the next commit or election.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.proposed.iter().map(|(at, ..)| *at).chain(self.elect_at).min()
    }

    /// Commits and elects what is due.
    pub fn advance(&mut self, now: Nanos) {
        self.now = now;
        if self.elect_at.is_some_and(|at| at <= now) {
            self.elect_at = None;
            if self.has_majority() {
                let mut members: Vec<_> =
                    (0..self.reachable.len()).filter(|at| self.reachable[*at]).collect();
                // Deaf members let the others try first.
                if members.iter().any(|at| self.hearing[*at] != Hearing::Minority) {
                    members.retain(|at| self.hearing[*at] != Hearing::Minority);
                }
                self.leader = Some(*self.random.pick(&members));
                self.elections += 1;
                self.wakes.extend(self.leader.map(|leader| (now, leader)));
            }
        }
        while let Some(due) = (0..self.proposed.len())
            .filter(|at| self.proposed[*at].0 <= now)
            .min_by_key(|at| self.proposed[*at].0)
        {
            let (_, record) = self.proposed.remove(due);
            // Without a majority the proposal is lost. Its proposer notices that by a timeout.
            if self.has_majority() {
                self.commit(record);
            }
        }
    }

    fn commit(&mut self, record: ControlRecord) {
        let Self { random, timing, now, log, distance, .. } = self;
        let mut known_at = Vec::with_capacity(self.reachable.len());
        for member in 0..self.reachable.len() {
            let at = Nanos(now.0 + distance.0 + timing.hop.0 + random.tailed(timing.jitter).0);
            // Every member applies the records in their order.
            let at = log.last().map_or(at, |last: &CommittedRecord| last.known_at[member].max(at));
            self.wakes.push((at, member));
            known_at.push(at);
        }
        log.push(CommittedRecord { record, known_at });
    }

    /// The members to wake since the last call, and when.
    pub fn take_wakes(&mut self) -> Vec<(Nanos, usize)> {
        std::mem::take(&mut self.wakes)
    }

    /// Every committed record.
    pub fn records(&self) -> impl Iterator<Item = &ControlRecord> {
        self.log.iter().map(|committed| &committed.record)
    }

    /// How many records are committed.
    #[must_use]
    pub fn len(&self) -> usize {
        self.log.len()
    }

    /// Whether no record is committed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.log.is_empty()
    }
}

/// One member's port to the log.
#[derive(Debug)]
pub struct RaftMember {
    raft: SharedRaft,
    member: usize,
    applied: usize,
    /// All members. They never change.
    voters: Vec<NodeId>,
}

impl RaftMember {
    /// The port of a process that has just started. It receives every record from the first one on.
    #[must_use]
    pub fn new(raft: &SharedRaft, member: usize, voters: Vec<NodeId>) -> Self {
        Self { raft: Rc::clone(raft), member, applied: 0, voters }
    }
}

impl ControlLog for RaftMember {
    fn propose(&mut self, record: ControlRecord) {
        let mut raft = self.raft.borrow_mut();
        let SimulatedRaft { random, timing, now, distance, .. } = &mut *raft;
        if random.per_mille(timing.loss) {
            return;
        }
        let at = Nanos(now.0 + 2 * distance.0 + timing.hop.0 + random.tailed(timing.jitter).0);
        raft.proposed.push((at, record));
    }

    fn poll_applied(&mut self) -> Option<ControlRecord> {
        let raft = self.raft.borrow();
        let next = raft.log.get(self.applied)?;
        if next.known_at[self.member] > raft.now || !raft.reachable[self.member] {
            return None;
        }
        self.applied += 1;
        Some(next.record.clone())
    }

    fn may_propose(&self) -> bool {
        let raft = self.raft.borrow();
        // A new leader applies every committed record before it decides.
        raft.leader == Some(self.member) && self.applied == raft.log.len()
    }

    fn knows_leader(&self) -> bool {
        let raft = self.raft.borrow();
        raft.leader.is_some() && raft.reachable[self.member]
    }

    fn set_hearing(&mut self, hearing: Hearing) {
        let mut raft = self.raft.borrow_mut();
        raft.hearing[self.member] = hearing;
        let hears = |at: usize| raft.reachable[at] && raft.hearing[at] == Hearing::Majority;
        if hearing == Hearing::Minority
            && raft.leader == Some(self.member)
            && (0..raft.hearing.len()).any(hears)
        {
            trace::count("deaf supervisor handed the lead over");
            raft.depose();
        }
    }

    fn voters(&self) -> Vec<NodeId> {
        self.voters.clone()
    }

    fn fence(&self) -> Option<Epoch> {
        let raft = self.raft.borrow();
        raft.fence.filter(|_| raft.abandoned != Some(self.member))
    }
}

impl<W: Workload> Simulation<W> {
    /// Advances the supervisors' Raft, and wakes the supervisors that learn something.
    pub(crate) fn advance_raft(&mut self) {
        let (wakes, next, elections) = {
            let mut raft = self.raft.borrow_mut();
            raft.advance(self.now);
            (raft.take_wakes(), raft.next_deadline(), raft.elections())
        };
        for (when, member) in wakes {
            if let Some(at) = self.nth(Role::Supervisor, member) {
                self.wake(at, 0, when.since(self.now).saturating_add(Nanos(1)));
            }
        }
        if let Some(next) = next {
            self.schedule_raft(next.max(Nanos(self.now.0 + 1)));
        }
        if elections > self.elections {
            self.elections = elections;
            if elections > 1 {
                trace::count("supervisors' leader changed");
            }
        }
        let fresh: Vec<ControlRecord> =
            self.raft.borrow().records().skip(self.applied_records).cloned().collect();
        self.applied_records += fresh.len();
        for record in fresh {
            let effective = self.control.apply(&record);
            trace::set_context(self.now, "raft");
            trace::log(format_args!("{record:?}{}", if effective { "" } else { " (too late)" }));
            if effective {
                trace::count_decision(&record);
            }
        }
    }

    /// Advances the Raft at this time, unless it advances earlier anyway.
    fn schedule_raft(&mut self, when: Nanos) {
        if when < self.raft_next {
            self.raft_next = when;
            self.schedule(when, SimEvent::Raft);
        }
    }

    /// Works out which supervisors run and exchange messages with a majority.
    pub(crate) fn update_reachability(&mut self) {
        let members: Vec<_> =
            (0..self.hosts.len()).filter(|at| self.hosts[*at].role == Role::Supervisor).collect();
        let mut up: Vec<_> = members
            .iter()
            .map(|at| self.hosts[*at].process.is_some() && self.hosts[*at].frozen_until <= self.now)
            .collect();
        if let Some(abandoned) = self.raft.borrow().abandoned {
            up[abandoned] = false;
        }
        let reachable = {
            let network = self.network.borrow();
            let linked = |one: usize, other: usize| {
                up[other]
                    && !network.is_raft_cut(members[one], members[other])
                    && !network.is_raft_cut(members[other], members[one])
            };
            let count = |one: usize| (0..members.len()).filter(|other| linked(one, *other)).count();
            (0..members.len()).map(|one| up[one] && count(one) > members.len() / 2).collect()
        };
        let before = self.raft.borrow().has_majority();
        self.raft.borrow_mut().now = self.now;
        self.raft.borrow_mut().set_reachable(reachable);
        if before && !self.raft.borrow().has_majority() && self.now > Nanos::from_millis(30) {
            trace::count("supervisors without a majority");
        }
        self.schedule_raft(Nanos(self.now.0 + 1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::Incarnation;

    fn raft(members: usize) -> SharedRaft {
        let timing = RaftTiming { hop: Nanos(10), jitter: Nanos(50), election: Nanos(1_000), loss: 0 };
        Rc::new(RefCell::new(SimulatedRaft::new(members, timing, Random::new(1))))
    }

    fn admit(node: u16) -> ControlRecord {
        ControlRecord::IssueIncarnation { node: NodeId(node), token: 1, above: Incarnation(0), logger: true }
    }

    fn leader(raft: &SharedRaft, members: &[RaftMember]) -> Option<usize> {
        let now = raft.borrow().next_deadline()?;
        raft.borrow_mut().advance(now);
        members.iter().position(ControlLog::may_propose)
    }

    #[test]
    fn all_members_apply_the_same_records_in_the_same_order() {
        let raft = raft(3);
        let mut members: Vec<_> = (0..3).map(|member| RaftMember::new(&raft, member, Vec::new())).collect();
        let leading = leader(&raft, &members).unwrap();
        (1..=5).for_each(|node| members[leading].propose(admit(node)));
        raft.borrow_mut().advance(Nanos(1_000_000));
        raft.borrow_mut().advance(Nanos(2_000_000));
        let mut applied =
            members.iter_mut().map(|member| std::iter::from_fn(|| member.poll_applied()).collect::<Vec<_>>());
        let first = applied.next().unwrap();
        assert_eq!(first.len(), 5);
        assert!(applied.all(|other| other == first));
    }

    #[test]
    fn records_are_committed_only_while_a_majority_is_reachable() {
        let raft = raft(3);
        let mut members: Vec<_> = (0..3).map(|member| RaftMember::new(&raft, member, Vec::new())).collect();
        let leading = leader(&raft, &members).unwrap();
        members[leading].propose(ControlRecord::Started { epoch: Epoch(1), nonce: 1 });
        raft.borrow_mut().set_reachable(vec![true, false, false]);
        raft.borrow_mut().advance(Nanos(1_000_000));
        assert!(raft.borrow().is_empty());
        assert!(!members.iter().any(ControlLog::may_propose));
        raft.borrow_mut().set_reachable(vec![true, false, true]);
        let leading = leader(&raft, &members).unwrap();
        assert_ne!(leading, 1, "an unreachable member does not lead");
    }
}

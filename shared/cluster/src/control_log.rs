//! The records of the control log (the supervisors' Raft log), and the state machine that applies them.

use crate::candidacy::{Grant, Quorum};
use crate::divergence::{Dispute, Disputes, FencedEngine};
use crate::electorate::{Electorate, Voter};
use crate::message::{HotEngine, IssuedIncarnation};
use crate::operators::{AcceptedInstruction, OperatorState};
use crate::planted::{Fault, planted};
use crate::quarantine::{MAX_QUARANTINED, Quarantine};
use crate::quorum_loss::SurvivingLogger;
use crate::supervision::Hearing;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use wire::command::{AdoptedHistory, CommitStart};
use wire::{Epoch, Incarnation, NodeId, Term};

/// A decision of the supervisors. Each record is a compare-and-set: it names the state that it expects and
/// has no effect in any other state. Duplicate and stale proposals are therefore harmless.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ControlRecord {
    /// Grants an epoch to a sequencer process. The epoch must be above any reserved one, unless the record
    /// *activates* the reservation by naming its epoch and its holder.
    Grant {
        /// The latest granted epoch that the proposer knew. The record is ignored if another has been granted
        /// since, as in a compare-and-swap.
        after: Epoch,
        /// The epoch.
        epoch: Epoch,
        /// The sequencer that will lead the epoch.
        sequencer: NodeId,
        /// Identifies the sequencer's process.
        nonce: u64,
        /// Normally empty. On a cold start, when there is no quorum of previous voters to ask, this lists the
        /// loggers that become the new voters, all of which must promise. If the cluster already has voters,
        /// an operator must first have approved this list with a `Recover` record.
        cold_start_voters: Vec<Voter>,
        /// Why a new epoch is needed.
        why: ChangeReason,
    },
    /// Records that a majority of the epoch's loggers holds its `EpochStart`.
    Started {
        /// The epoch.
        epoch: Epoch,
        /// Identifies the sequencer process that leads the epoch.
        nonce: u64,
    },
    /// Issues a new incarnation number to a newly started gateway process, or to a logger whose log is empty
    /// or cannot be trusted. The new number distinguishes the node's messages from those sent under its
    /// earlier numbers.
    IssueIncarnation {
        /// The node.
        node: NodeId,
        /// Identifies the node's process.
        token: u64,
        /// The highest incarnation that the node had before.
        above: Incarnation,
        /// Whether the node is a logger.
        logger: bool,
    },
    /// Promotes a caught-up learner to a voting logger, effective from the next epoch.
    Promote {
        /// The logger and its incarnation.
        voter: Voter,
        /// The epoch in which it caught up.
        epoch: Epoch,
    },
    /// Appoints a new hot (active) engine, or records that its designated standby, the successor, has taken
    /// over by itself.
    HotEngine {
        /// The expected current term. The record has no effect if the actual one differs, unless it records a
        /// takeover.
        after: Term,
        /// The engine with its new term, or with the term in which it took over.
        hot: HotEngine,
        /// Why the hot engine changes.
        why: ChangeReason,
    },
    /// Records that an operator accepts data loss: the next epoch may start from these loggers even if they
    /// lack committed frames.
    Recover {
        /// The latest granted epoch that the proposer knew. The record is ignored if another has been granted
        /// since, as in a compare-and-swap.
        after: Epoch,
        /// The surviving loggers, each with its last log position.
        loggers: Vec<SurvivingLogger>,
    },
    /// Appoints the hot engine's successor and the snapshot writer.
    Standbys {
        /// The term of the hot engine.
        term: Term,
        /// The hot engine.
        engine: NodeId,
        /// The engine that takes over if the hot one fails.
        successor: Option<NodeId>,
        /// The engine that writes snapshots.
        snapshot_writer: Option<NodeId>,
    },
    /// Makes all engines permanently skip the command at the given position.
    Quarantine(Quarantine),
    /// Accepts an operator's instruction.
    Instruction(AcceptedInstruction),
    /// Opens a dispute: two engines have different states.
    Dispute {
        /// The dispute's number. The record has no effect unless this is one more than the previous dispute's
        /// number and that dispute is settled.
        number: u64,
        /// The engines and the position.
        dispute: Dispute,
    },
    /// Closes the open dispute (two engines with different states), and fences the engines that were wrong.
    Settle {
        /// The number of the dispute.
        number: u64,
        /// The engine processes that were wrong. Empty if the disputing processes have ended.
        wrong: Vec<FencedEngine>,
    },
    /// Revokes the vote of a logger that an operator has removed, effective from the next epoch.
    Demote {
        /// The logger and its incarnation.
        voter: Voter,
        /// The epoch in which a majority of the remaining voters was seen to be caught up. The record has no
        /// effect in any other epoch.
        epoch: Epoch,
    },
    /// Reserves the next epoch for a standby sequencer, which may start it without a further record.
    Reserve {
        /// The latest granted epoch that the proposer knew. The record is ignored if another has been granted
        /// since, as in a compare-and-swap.
        after: Epoch,
        /// The epoch, which must be the lowest one that was never granted or reserved.
        epoch: Epoch,
        /// The sequencer that holds the reservation.
        sequencer: NodeId,
        /// Identifies the sequencer's process.
        nonce: u64,
    },
    /// Accepts several operators' instructions, in this order. Raft syncs each record to disk by itself, so a record
    /// for each instruction would limit their rate. Since rules version 11.
    Instructions(Vec<AcceptedInstruction>),
}

impl ControlRecord {
    /// The instructions that this record accepts.
    #[must_use]
    pub fn instructions(&self) -> &[AcceptedInstruction] {
        match self {
            Self::Instruction(instruction) => std::slice::from_ref(instruction),
            Self::Instructions(instructions) => instructions,
            _ => &[],
        }
    }
}

/// Why the leader or hot engine changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ChangeReason {
    /// This is the cluster's first leader or hot engine.
    First,
    /// The previous leader or hot engine sent no heartbeat within the failover timeout.
    Silent,
    /// The previous leader or hot engine was restarted.
    Restarted,
    /// The previous leader or hot engine stopped making progress.
    Stalled,
    /// The voting loggers change.
    Membership,
    /// An operator decided to continue with the remaining loggers.
    ColdStart,
    /// The hot engine failed, and its successor took over on its own.
    TookOver,
    /// The hot engine's state diverged from a replay of the log.
    Diverged,
    /// An operator requested the change, or the node asked to be replaced because it is shutting down, keeps
    /// stalling, or has a wrong clock.
    Requested,
}

impl fmt::Display for ChangeReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::First => "there was none before",
            Self::Silent => "the one before has fallen silent",
            Self::Restarted => "the one before has been started again",
            Self::Stalled => "the one before makes no progress",
            Self::Membership => "the loggers that vote have changed",
            Self::ColdStart => "too few votes were left, and an operator said to continue with these loggers",
            Self::TookOver => "the one before fell silent, and its successor has taken over",
            Self::Diverged => "the one before has computed something else than the log says",
            Self::Requested => "an operator has asked for another one, or the one before has",
        })
    }
}

/// One supervisor's interface to the replicated control log.
pub trait ControlLog {
    /// Proposes a record. It can get lost or be committed late.
    fn propose(&mut self, record: ControlRecord);
    /// The next committed record. Returns each record once, in order, from the first one on.
    fn poll_applied(&mut self) -> Option<ControlRecord>;
    /// Whether the record that `poll_applied` last returned had already been applied before this supervisor
    /// restarted, and is only being replayed.
    fn is_replaying(&self) -> bool {
        false
    }
    /// Whether this supervisor is the leader and may propose.
    fn may_propose(&self) -> bool;
    /// Whether this supervisor knows of a current Raft leader.
    fn knows_leader(&self) -> bool;
    /// Reports whether this supervisor receives heartbeats from a majority of the loggers. A Raft leader that
    /// does not will transfer leadership to a supervisor that does, if there is one.
    fn set_hearing(&mut self, hearing: Hearing);
    /// The supervisors that vote in this log.
    fn voters(&self) -> Vec<NodeId>;
    /// The [fencing epoch](crate::fence) of the latest restore or recovery, if there was one.
    fn fence(&self) -> Option<Epoch>;
}

/// The deterministic state machine that applies the control log's records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ControlState {
    grant: Option<Grant>,
    /// The latest reservation, until that epoch or a higher one is granted.
    reservation: Option<Grant>,
    /// The loggers of the last started epoch. The next epoch needs the promises of a majority of them.
    current_voters: Electorate,
    /// The loggers of the next epoch.
    next_voters: Electorate,
    /// The logger that loses its vote in the next epoch. If that epoch fails to start, the logger gets its
    /// vote back: one of the remaining voters may have failed, leaving the smaller set without a majority.
    demoted: Option<Voter>,
    /// The surviving loggers that an operator has approved for recovery. Kept until an epoch starts with them
    /// or an ordinary epoch is granted.
    recovery: Option<Electorate>,
    incarnations: BTreeMap<NodeId, IssuedIncarnation>,
    hot: Option<HotEngine>,
    /// The quarantined commands, in the order in which they were quarantined.
    quarantined: Vec<Quarantine>,
    disputes: Disputes,
    operators: OperatorState,
}

impl ControlState {
    /// Applies the next record. Returns false if the record's precondition failed, so that it had no effect.
    pub fn apply(&mut self, record: &ControlRecord) -> bool {
        match record {
            ControlRecord::Grant { after, epoch, sequencer, nonce, cold_start_voters, why: _ } => {
                self.grant(*after, *epoch, *sequencer, *nonce, cold_start_voters)
            }
            ControlRecord::Reserve { after, epoch, sequencer, nonce } => {
                self.reserve(*after, *epoch, *sequencer, *nonce)
            }
            ControlRecord::Started { epoch, nonce } => self.record_start(*epoch, *nonce),
            ControlRecord::IssueIncarnation { node, token, above, logger } => {
                self.issue_incarnation(*node, *token, *above, *logger)
            }
            ControlRecord::Promote { voter, epoch } => self.promote_learner(*voter, *epoch),
            ControlRecord::Demote { voter, epoch } => self.demote(*voter, *epoch),
            ControlRecord::Recover { after, loggers } => self.accept_loss(*after, loggers),
            ControlRecord::HotEngine { after, hot, why } => self.set_hot_engine(*after, *hot, *why),
            ControlRecord::Standbys { term, engine, successor, snapshot_writer } => {
                self.set_standbys(*term, *engine, *successor, *snapshot_writer)
            }
            ControlRecord::Quarantine(quarantine) => self.quarantine(*quarantine),
            ControlRecord::Instruction(_) | ControlRecord::Instructions(_) => {
                record.instructions().iter().filter(|instruction| self.operators.accept(instruction)).count()
                    > 0
            }
            ControlRecord::Dispute { number, dispute } => self.open_dispute(*number, *dispute),
            ControlRecord::Settle { number, wrong } => self.settle_dispute(*number, wrong),
        }
    }

    fn grant(
        &mut self,
        after: Epoch,
        epoch: Epoch,
        sequencer: NodeId,
        nonce: u64,
        cold_start_voters: &[Voter],
    ) -> bool {
        if self.epoch() != after
            || epoch <= after
            || cold_start_voters.is_empty() && self.current_voters.is_empty()
        {
            return false;
        }
        if let Some(reserved) = self.reservation.as_ref().filter(|reserved| epoch <= reserved.epoch) {
            let is_named = (reserved.epoch, reserved.sequencer, reserved.nonce) == (epoch, sequencer, nonce);
            if is_named && cold_start_voters.is_empty() {
                // The standby sequencer that holds the reservation may already be leading this epoch, with
                // the voters that the reservation named. Grant exactly those. A change of voters that was
                // recorded after the reservation takes effect in the next epoch.
                (self.grant, self.recovery) = (self.reservation.take(), None);
                self.operators.clear_promotion(sequencer);
                return true;
            }
            if epoch == reserved.epoch || !planted(Fault::ReserveHighEpoch) {
                return false;
            }
        }
        let adopted = if cold_start_voters.is_empty() || self.current_voters.is_empty() {
            self.recovery = None;
            AdoptedHistory::Whole
        } else if self.recovery == Some(Electorate::new(cold_start_voters.iter().copied())) {
            AdoptedHistory::MayLack
        } else {
            return false;
        };
        if self.grant.as_ref().is_some_and(|grant| !grant.started)
            && let Some(voter) = self.demoted.take()
        {
            self.next_voters.insert(voter);
        }
        let (quorum, opening) = if cold_start_voters.is_empty() {
            let same = self.next_voters == self.current_voters;
            let opening = if same { CommitStart::AtStart } else { CommitStart::AtOpen };
            (Quorum::Majority(self.current_voters.clone()), opening)
        } else {
            (self.next_voters, self.demoted) = (Electorate::new(cold_start_voters.iter().copied()), None);
            (Quorum::All(self.next_voters.clone()), CommitStart::AtOpen)
        };
        let loggers = self.next_voters.clone();
        let started = opening == CommitStart::AtStart;
        self.grant = Some(Grant { epoch, sequencer, nonce, loggers, quorum, opening, adopted, started });
        self.reservation.take_if(|reserved| reserved.epoch < epoch);
        self.operators.clear_promotion(sequencer);
        true
    }

    /// Reserves an epoch with the voters in effect. No later grant can get a lower number, so the voters of any
    /// epoch that starts in the meantime have fenced this one.
    fn reserve(&mut self, after: Epoch, epoch: Epoch, sequencer: NodeId, nonce: u64) -> bool {
        let next = self.last_used_epoch().0 + 1 + u32::from(planted(Fault::ReserveHighEpoch));
        let Some(grant) = self.grant.as_ref().filter(|grant| grant.epoch == after) else { return false };
        let valid = epoch.0 == next && self.is_reservable();
        if valid {
            self.reservation = Some(Grant {
                epoch,
                sequencer,
                nonce,
                loggers: grant.loggers.clone(),
                quorum: Quorum::Majority(grant.loggers.clone()),
                opening: CommitStart::AtStart,
                adopted: AdoptedHistory::Whole,
                started: true,
            });
        }
        valid
    }

    /// Whether an epoch can be reserved: the granted one has started, and no change of voters or recovery is
    /// pending.
    #[must_use]
    pub fn is_reservable(&self) -> bool {
        let is_final = |grant: &Grant| {
            (grant.started || planted(Fault::ReserveBeforeStart)) && grant.loggers == self.next_voters
        };
        self.grant.as_ref().is_some_and(is_final) && self.recovery.is_none()
    }

    /// The reserved epoch, in the form in which its holder may start it.
    #[must_use]
    pub fn reservation(&self) -> Option<&Grant> {
        self.reservation.as_ref()
    }

    /// The highest epoch that was granted or reserved.
    #[must_use]
    pub fn last_used_epoch(&self) -> Epoch {
        self.reservation.as_ref().map_or(self.epoch(), |reserved| reserved.epoch)
    }

    fn record_start(&mut self, epoch: Epoch, nonce: u64) -> bool {
        let Some(grant) = &mut self.grant else { return false };
        if (grant.epoch, grant.nonce) != (epoch, nonce) || grant.started {
            return false;
        }
        grant.started = true;
        self.current_voters = grant.loggers.clone();
        (self.recovery, self.demoted) = (None, None);
        true
    }

    fn issue_incarnation(&mut self, node: NodeId, token: u64, above: Incarnation, logger: bool) -> bool {
        let last = self.incarnations.get(&node);
        if last.is_some_and(|issued| issued.token == token) {
            return false;
        }
        // If the control log was recreated, a voting logger can have an incarnation number that an earlier
        // control log issued. The new number must exceed that one too.
        let voting = self.next_voters.incarnation_of(node).unwrap_or_default();
        let highest = last.map_or(Incarnation(0), |issued| issued.incarnation).max(above).max(voting);
        let incarnation = Incarnation(highest.0 + 1);
        self.incarnations.insert(node, IssuedIncarnation { node, token, incarnation });
        if logger && self.grant.is_none() {
            self.next_voters.insert(Voter { node, incarnation });
        }
        true
    }

    fn promote_learner(&mut self, voter: Voter, epoch: Epoch) -> bool {
        let valid = self.grant.as_ref().is_some_and(|grant| grant.epoch == epoch && grant.started)
            && self
                .incarnations
                .get(&voter.node)
                .is_some_and(|issued| issued.incarnation == voter.incarnation)
            && !self.next_voters.contains(voter);
        if valid {
            self.next_voters.insert(voter);
            self.demoted = self.demoted.filter(|demoted| demoted.node != voter.node);
        }
        valid
    }

    /// Removes a voter from the next epoch. At most one voter is removed per epoch, and never the last one.
    fn demote(&mut self, voter: Voter, epoch: Epoch) -> bool {
        let valid = self.grant.as_ref().is_some_and(|grant| grant.epoch == epoch && grant.started)
            && self.next_voters == self.current_voters
            && self.next_voters.contains(voter)
            && self.next_voters.len() > 1;
        if valid {
            self.next_voters = Electorate::new(self.next_voters.iter().filter(|other| *other != voter));
            self.demoted = Some(voter);
        }
        valid
    }

    /// Records an operator's permission to recover from `loggers`. It stays valid until an epoch has started,
    /// so a failed attempt can be retried: an epoch that never started has committed nothing.
    fn accept_loss(&mut self, after: Epoch, loggers: &[SurvivingLogger]) -> bool {
        let voters = loggers.iter().map(|survivor| survivor.voter);
        let current = !loggers.is_empty() && voters.clone().all(|voter| self.is_current(voter));
        let accepted = Some(Electorate::new(voters));
        let valid =
            after == self.epoch() && !self.current_voters.is_empty() && current && self.recovery != accepted;
        if valid {
            self.recovery = accepted;
        }
        valid
    }

    /// Changes the hot (active) engine. If the supervisors appoint it, the change applies only if the current
    /// term is still `after`. If a standby has taken over by itself, the record only documents that fact, so
    /// it applies whenever its (term, engine id) is higher than the recorded one.
    fn set_hot_engine(&mut self, after: Term, hot: HotEngine, why: ChangeReason) -> bool {
        let current = self.hot.map_or(Term(0), |hot| hot.term);
        let valid = match why {
            ChangeReason::TookOver => self.hot.is_some_and(|known| hot.rank() > known.rank()),
            _ => after == current && hot.term > current,
        };
        if valid {
            self.hot = Some(hot);
            self.operators.clear_promotion(hot.engine);
        }
        valid
    }

    fn set_standbys(
        &mut self,
        term: Term,
        engine: NodeId,
        successor: Option<NodeId>,
        snapshot_writer: Option<NodeId>,
    ) -> bool {
        let Some(hot) = self.hot.as_mut().filter(|hot| hot.rank() == (term, engine)) else { return false };
        let news = (hot.successor, hot.snapshot_writer) != (successor, snapshot_writer);
        (hot.successor, hot.snapshot_writer) = (successor, snapshot_writer);
        news
    }

    fn quarantine(&mut self, quarantine: Quarantine) -> bool {
        let known = self.quarantined.iter().any(|other| other.position == quarantine.position);
        let valid = !known && self.quarantined.len() < MAX_QUARANTINED;
        if valid {
            self.quarantined.push(quarantine);
        }
        valid
    }

    /// Opens a dispute between two engines whose states differ, unless one is already open or either engine
    /// process has already been fenced.
    fn open_dispute(&mut self, number: u64, dispute: Dispute) -> bool {
        let Disputes { number: last, open, .. } = self.disputes;
        let fenced = dispute.between.iter().any(|process| self.is_fenced(process.engine, process.token));
        let valid = number == last + 1 && open.is_none() && dispute.is_sound() && !fenced;
        if valid {
            (self.disputes.number, self.disputes.open) = (number, Some(dispute));
        }
        valid
    }

    fn settle_dispute(&mut self, number: u64, wrong: &[FencedEngine]) -> bool {
        let Disputes { number: last, open, fenced } = &mut self.disputes;
        let valid = number == *last && open.take().is_some();
        if valid {
            fenced.retain(|known| wrong.iter().all(|quarantine| quarantine.engine != known.engine));
            fenced.extend(wrong);
        }
        valid
    }

    /// The state of all disputes, in which two engines have computed different states from the same log.
    #[must_use]
    pub fn disputes(&self) -> &Disputes {
        &self.disputes
    }

    /// Whether this engine process is fenced.
    #[must_use]
    pub fn is_fenced(&self, engine: NodeId, token: u64) -> bool {
        self.disputes.fence_of(engine, token).is_some()
    }

    /// The highest granted epoch; 0 before the first.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.grant.as_ref().map_or(Epoch(0), |grant| grant.epoch)
    }

    /// The most recent grant of an epoch to a sequencer.
    #[must_use]
    pub fn highest_grant(&self) -> Option<&Grant> {
        self.grant.as_ref()
    }

    /// The voters of the last started epoch. The next one needs promises of a majority of them.
    #[must_use]
    pub fn current_voters(&self) -> &Electorate {
        &self.current_voters
    }

    /// The loggers of the next epoch.
    #[must_use]
    pub fn next_voters(&self) -> &Electorate {
        &self.next_voters
    }

    /// The surviving loggers that an operator has approved for recovery, while that recovery is pending.
    #[must_use]
    pub fn recovery(&self) -> Option<&Electorate> {
        self.recovery.as_ref()
    }

    /// Whether this incarnation is the logger's latest.
    #[must_use]
    pub fn is_current(&self, voter: Voter) -> bool {
        self.issued_incarnation(voter.node).is_none_or(|issued| issued.incarnation == voter.incarnation)
    }

    /// The latest incarnation that was issued to a node.
    #[must_use]
    pub fn issued_incarnation(&self, node: NodeId) -> Option<IssuedIncarnation> {
        self.incarnations.get(&node).copied()
    }

    /// The quarantined commands.
    #[must_use]
    pub fn quarantined(&self) -> &[Quarantine] {
        &self.quarantined
    }

    /// The state that results from operators' instructions.
    #[must_use]
    pub fn operators(&self) -> &OperatorState {
        &self.operators
    }

    /// The hot engine.
    #[must_use]
    pub fn hot_engine(&self) -> Option<HotEngine> {
        self.hot
    }
}

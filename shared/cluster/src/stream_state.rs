//! The state that a new leader needs to continue the log: each gateway's last command number, the last
//! timestamp, the rules version, how the last epoch started, and whether the cluster is closed.
//!
//! The state is derived from the log alone and is included in snapshots, so sequencers need no storage of
//! their own. After a failover, it lets the leader deduplicate retransmitted commands and keep timestamps
//! monotonic.

use crate::electorate::{Electorate, Voter};
use crate::{Closure, ClosureReason, EpochInfo, GatewayInstance};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use wire::command::MAX_LOGGERS;
use wire::shared_frame::REQUEST_KINDS;
use wire::{
    Chain, ClusterCommand, ClusterCommandKind, Epoch, Frame, FrameHeader, Incarnation, Nanos, NodeId,
    OPERATORS, Position, Rules, Seq,
};

/// The first of the administrative command kinds.
pub const FIRST_ADMINISTRATIVE_KIND: u8 = 0x40;
const _: () = assert!(REQUEST_KINDS.end == FIRST_ADMINISTRATIVE_KIND);
/// The kinds of the commands with which a sequencer defines an application's initial state in a new log.
const FOUNDING_KINDS: Range<u8> = FIRST_ADMINISTRATIVE_KIND..ClusterCommandKind::ResetTime as u8;

/// Whether the frame holds ordinary client requests, as nearly all do. Such a frame changes only the
/// timestamp and its gateway's progress.
#[inline]
fn is_usual_request(header: &FrameHeader) -> bool {
    let is_numbered = { header.source_seq }.0 > 0;
    REQUEST_KINDS.contains(&header.kind) && is_numbered
}

/// The changes that one frame makes to the [`StreamState`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StreamUpdate {
    timestamp: Nanos,
    change: Change,
    /// The position of the frame if a snapshot is due there.
    snapshot: Option<Position>,
    /// The rules that the frame activates, if any.
    rules: Option<Rules>,
    /// The [level](crate::schema::LEVEL) to which the frame raises a custom service's log, or 0.
    raised_level: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Change {
    /// A numbered command of a gateway or of the operators.
    Command(GatewayInstance, u64),
    /// The first frame of an epoch, and the closure that it begins.
    Start(Box<(EpochInfo, Option<Closure>)>),
    /// The frame that opens the epoch, so that its frames can be committed.
    Open(Seq),
    /// The log's initial `RulesVersion` command. The value is the version of the cluster's own behaviour (its
    /// [level](crate::schema::LEVEL)), or 0 in the exchange's log.
    Rules(u8),
    /// An administrative command of the sequencer itself.
    Administration,
    /// An operator's `ResetTime`, which may move time backwards: its source, command number and sequence
    /// number.
    ResetTime(GatewayInstance, u64, Seq),
    /// Engines skip the command at this position.
    Quarantine(Position),
    Other,
}

impl StreamUpdate {
    /// Whether the update for `frame` can be skipped because the one for `next` overwrites it. This holds for
    /// consecutively numbered client requests from the same gateway incarnation.
    #[inline]
    #[must_use]
    pub fn is_superseded(frame: &Frame<'_>, next: &Frame<'_>) -> bool {
        let (one, next) = (frame.header(), next.header());
        is_usual_request(one)
            && is_usual_request(next)
            && (one.source, one.incarnation) == (next.source, next.incarnation)
            && next.first_source_seq().0.wrapping_sub(1) == { one.source_seq }.0
    }

    /// The changes that this frame makes.
    #[must_use]
    pub fn from_frame(frame: &Frame<'_>) -> Self {
        let header = frame.header();
        let gateway = GatewayInstance { gateway: header.source, incarnation: header.incarnation };
        let number = { header.source_seq }.0;
        let kind = ClusterCommandKind::of(header.kind);
        let change = if header.kind == wire::ClusterCommandKind::ResetTime as u8 {
            Change::ResetTime(gateway, number, frame.position().seq)
        } else if number > 0 {
            Change::Command(gateway, number)
        } else {
            match kind {
                Some(ClusterCommandKind::EpochStart) => match frame.cluster_command() {
                    Ok(ClusterCommand::EpochStart(start)) => Change::Start(Box::new((
                        EpochInfo::from_start(frame.position(), start),
                        Closure::begun_by(frame),
                    ))),
                    _ => Change::Other,
                },
                Some(ClusterCommandKind::EpochOpen) => Change::Open(frame.position().seq),
                Some(ClusterCommandKind::RulesVersion) => Change::Rules(match frame.cluster_command() {
                    Ok(ClusterCommand::RulesVersion(body)) => body.reserved[0],
                    _ => 0,
                }),
                Some(ClusterCommandKind::Quarantine) => match frame.cluster_command() {
                    Ok(ClusterCommand::Quarantine(body)) => {
                        Change::Quarantine(Position { epoch: body.epoch, seq: body.seq, chain: body.chain })
                    }
                    _ => Change::Other,
                },
                None if FOUNDING_KINDS.contains(&header.kind) => Change::Administration,
                _ => Change::Other,
            }
        };
        let snapshot = wire::command::takes_snapshot(header.kind).then(|| frame.position());
        // A `RulesVersion` from an operator has a source sequence number, so the code above classified it as
        // a plain `Change::Command`. Extract the activated version here, whoever sent the command.
        let activation = match kind {
            Some(ClusterCommandKind::RulesVersion) => match frame.cluster_command() {
                Ok(ClusterCommand::RulesVersion(body)) => Some(body),
                _ => None,
            },
            _ => None,
        };
        let raising =
            activation.filter(|body| crate::schema::revision_of(body) >= crate::schema::RAISES_LEVEL_SINCE);
        let (rules, raised_level) =
            (activation.map(|body| body.rules), raising.map_or(0, |body| body.reserved[0]));
        Self { timestamp: header.timestamp, change, snapshot, rules, raised_level }
    }
}

/// Identifies the last command from one gateway in the log, so that the sequencer can recognise
/// retransmissions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct GatewayProgress {
    /// The gateway's latest incarnation number in the log. It increases with each restart.
    pub incarnation: Incarnation,
    /// The number of its last command.
    pub last: u64,
}

/// The sequencing state, computed deterministically from a prefix of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct StreamState {
    gateways: BTreeMap<NodeId, GatewayProgress>,
    timestamp: Nanos,
    /// The version of the active rules; 0 before the first.
    rules: Rules,
    /// In a custom service's log, the version of the cluster's own behaviour (see [`crate::schema::LEVEL`]);
    /// 0 in an exchange's log.
    level: u8,
    founding: Founding,
    last_snapshot: Position,
    /// The positions of quarantined commands, in the order in which they were quarantined.
    quarantined: Vec<Position>,
    /// How the last epoch started. `None` before the first epoch, and after loading a snapshot from an older
    /// release.
    epoch_info: Option<EpochInfo>,
    /// The sequence number and timestamp of each frame that moved time backwards.
    time_resets: Vec<(Seq, Nanos)>,
    closure: Option<Closure>,
    /// While the cluster is closed, the gateways whose latest incarnation began before the closure.
    fenced: BTreeSet<NodeId>,
}

/// Progress through the founding commands, which write the initial configuration to a new log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Founding {
    /// The log contains this many founding commands and nothing after them.
    Partial(usize),
    /// The log contains a later command, which implies that all founding commands are in it.
    Complete,
}

impl Default for Founding {
    fn default() -> Self {
        Self::Partial(0)
    }
}

impl StreamState {
    /// Applies the next frame.
    #[inline]
    pub fn apply_frame(&mut self, frame: &Frame<'_>) {
        let header = frame.header();
        if is_usual_request(header)
            && self.closure.is_none()
            && let Some(progress) = self.gateways.get_mut(&{ header.source })
        {
            *progress = GatewayProgress { incarnation: header.incarnation, last: { header.source_seq }.0 };
            (self.timestamp, self.founding) = (header.timestamp, Founding::Complete);
        } else {
            self.apply(StreamUpdate::from_frame(frame));
        }
    }

    /// Applies the changes of the next frame.
    pub fn apply(&mut self, update: StreamUpdate) {
        if let Change::ResetTime(.., seq) = update.change
            && update.timestamp < self.timestamp
        {
            self.time_resets.push((seq, update.timestamp));
        }
        self.timestamp = update.timestamp;
        if let Some(closure) = self.closure {
            self.closure = closure.at(update.timestamp);
            if self.closure.is_none() {
                self.fenced.clear();
            }
        }
        if let Some(at) = update.snapshot {
            self.last_snapshot = at;
        }
        // Ignore a downgrade of the rules version, except in an exchange's log (level 0), which allows it.
        self.rules =
            update.rules.filter(|rules| self.level == 0 || *rules > self.rules).unwrap_or(self.rules);
        if self.level != 0 {
            self.level = self.level.max(update.raised_level);
        }
        match update.change {
            Change::Command(gateway, number) | Change::ResetTime(gateway, number, _) => {
                let GatewayInstance { gateway, incarnation } = gateway;
                self.gateways.insert(gateway, GatewayProgress { incarnation, last: number });
                // The leader sequences nothing of a fenced incarnation, so this is a later one.
                self.fenced.remove(&gateway);
            }
            Change::Quarantine(position) => {
                if !self.quarantined.contains(&position) && self.quarantined.len() < usize::from(u8::MAX) {
                    self.quarantined.push(position);
                }
            }
            Change::Open(seq) => {
                if let Some(started) = &mut self.epoch_info {
                    started.opens_at.get_or_insert(seq);
                }
            }
            Change::Rules(level) => self.level = level,
            Change::Start(_) | Change::Administration | Change::Other => {}
        }
        self.founding = match (self.founding, &update.change) {
            (Founding::Partial(stamped), Change::Administration) => Founding::Partial(stamped + 1),
            (progress, Change::Start(_) | Change::Rules(_)) => progress,
            (_, _) => Founding::Complete,
        };
        if let Change::Start(started) = update.change {
            let (info, closure) = *started;
            self.epoch_info = Some(info);
            closure.into_iter().for_each(|closure| self.close(closure));
        }
    }

    /// Closes the cluster, and fences the incarnations of all gateways.
    pub fn close(&mut self, closure: Closure) {
        (self.closure, self.timestamp) = (Some(closure), closure.since);
        self.fenced = self.gateways().map(|(gateway, _)| gateway).collect();
    }

    /// Why and since when the cluster is closed, if it is.
    #[must_use]
    pub fn closure(&self) -> Option<Closure> {
        self.closure
    }

    /// The incarnation of this gateway that the current closure has fenced, unless a later one has begun.
    #[must_use]
    pub fn fenced_incarnation(&self, gateway: NodeId) -> Option<Incarnation> {
        self.gateways
            .get(&gateway)
            .filter(|_| self.fenced.contains(&gateway))
            .map(|progress| progress.incarnation)
    }

    /// All gateways that have ever sent a command, with their progress.
    pub fn gateways(&self) -> impl Iterator<Item = (NodeId, GatewayProgress)> + '_ {
        let gateways = self.gateways.iter().filter(|(source, _)| **source != OPERATORS);
        gateways.map(|(gateway, progress)| (*gateway, *progress))
    }

    /// The number of the operators' last command.
    #[must_use]
    pub fn last_operator_command(&self) -> u64 {
        self.gateways.get(&OPERATORS).map_or(0, |progress| progress.last)
    }

    /// The sequence number and timestamp of each frame that moved time backwards, in log order.
    #[must_use]
    pub fn time_resets(&self) -> &[(Seq, Nanos)] {
        &self.time_resets
    }

    /// The timestamp of the last frame.
    #[must_use]
    pub fn timestamp(&self) -> Nanos {
        self.timestamp
    }

    /// Whether the log has activated a rules version yet.
    #[must_use]
    pub fn has_rules(&self) -> bool {
        self.rules != Rules(0)
    }

    /// The version of the active rules; 0 before the first.
    #[must_use]
    pub fn rules(&self) -> Rules {
        self.rules
    }

    /// The version that governs cluster-level behaviour: digests, datagram format and authentication.
    #[inline]
    #[must_use]
    pub fn cluster_rules(&self) -> Rules {
        if self.level == 0 { self.rules } else { Rules(self.level.into()) }
    }

    /// How many founding commands (the initial configuration) the log contains, or `usize::MAX` once another
    /// command has followed them. A new leader sequences any missing ones first, so they precede all other
    /// commands.
    #[must_use]
    pub fn founding_commands(&self) -> usize {
        match self.founding {
            Founding::Partial(stamped) => stamped,
            Founding::Complete => usize::MAX,
        }
    }

    /// The positions of quarantined commands, in the order in which they were quarantined.
    #[must_use]
    pub fn quarantined(&self) -> &[Position] {
        &self.quarantined
    }

    /// The last position at which a snapshot was due; [`Position::GENESIS`] before the first.
    #[must_use]
    pub fn last_snapshot(&self) -> Position {
        self.last_snapshot
    }

    /// How the last epoch began, if it is known.
    #[must_use]
    pub fn epoch_info(&self) -> Option<&EpochInfo> {
        self.epoch_info.as_ref()
    }

    /// Serialises the state in the snapshot format (`docs/internals/snapshot.md`).
    pub fn write(&self, to: &mut Vec<u8>) {
        let Self {
            gateways,
            timestamp,
            rules,
            level,
            founding,
            last_snapshot,
            quarantined,
            epoch_info,
            time_resets,
            closure,
            fenced,
        } = self;
        to.extend(timestamp.0.to_le_bytes());
        let positions = u8::try_from(quarantined.len()).expect("`apply` keeps no more");
        let voters = epoch_info.as_ref().map_or(0, |info| info.electorate.len() as u8); // at most MAX_LOGGERS
        let has_epoch = u8::from(epoch_info.is_some());
        let rules = u8::try_from(rules.0).unwrap_or(u8::MAX); // few are ever made
        to.extend([rules, positions, has_epoch, voters]);
        to.extend(u32::try_from(time_resets.len()).expect("each one takes an operator").to_le_bytes());
        let founding = match founding {
            Founding::Partial(stamped) => *stamped as u64,
            Founding::Complete => FOUNDING_COMPLETE,
        };
        to.extend(founding.to_le_bytes());
        let flags = [*level, closure.map_or(0, |closure| closure.reason as u8), 0, 0];
        for (position, flags) in
            [(last_snapshot, flags)].into_iter().chain(quarantined.iter().map(|at| (at, [0; 4])))
        {
            to.extend(position.seq.0.to_le_bytes());
            to.extend(position.chain.0.to_le_bytes());
            to.extend(position.epoch.0.to_le_bytes());
            to.extend(flags);
        }
        if let Some(EpochInfo { epoch, seq, opens_at, electorate }) = epoch_info {
            to.extend(seq.0.to_le_bytes());
            to.extend(opens_at.unwrap_or_default().0.to_le_bytes());
            to.extend(epoch.0.to_le_bytes());
            to.extend([0; 4]);
            for voter in electorate.iter() {
                to.extend(voter.node.0.to_le_bytes());
                to.extend([0; 2]);
                to.extend(voter.incarnation.0.to_le_bytes());
            }
        }
        for (seq, time) in time_resets {
            to.extend(seq.0.to_le_bytes());
            to.extend(time.0.to_le_bytes());
        }
        if let Some(Closure { epoch, after, .. }) = closure {
            to.extend(after.0.to_le_bytes());
            to.extend(epoch.0.to_le_bytes());
            to.extend([0; 4]);
        }
        for (gateway, progress) in gateways {
            to.extend(gateway.0.to_le_bytes());
            to.extend([fenced.contains(gateway).into(), 0]);
            to.extend(progress.incarnation.0.to_le_bytes());
            to.extend(progress.last.to_le_bytes());
        }
    }

    /// Reads the format of [`write`](Self::write).
    ///
    /// # Errors
    /// The bytes are not in this format.
    pub fn read(bytes: &[u8]) -> Result<Self, StreamStateError> {
        let wrong = StreamStateError::Length(bytes.len());
        let (head, behind) = bytes.split_first_chunk::<HEADER_LEN>().ok_or(wrong)?;
        let (positions, behind) =
            behind.split_at_checked(POSITION_LEN * usize::from(head[9])).ok_or(wrong)?;
        let (positions, _) = positions.as_chunks::<POSITION_LEN>();
        let (knows, voters) = (usize::from(head[10]), usize::from(head[11]));
        let (start, gateways) =
            behind.split_at_checked(START_LEN * knows + VOTER_LEN * voters).ok_or(wrong)?;
        let (resets, gateways) =
            gateways.split_at_checked(RESET_LEN * u32_at(head, 12) as usize).ok_or(wrong)?;
        let (resets, _) = resets.as_chunks::<RESET_LEN>();
        let (closure, gateways) =
            gateways.split_at_checked(CLOSURE_LEN * usize::from(head[45] != 0)).ok_or(wrong)?;
        let (gateways, rest) = gateways.as_chunks::<GATEWAY_LEN>();
        if !rest.is_empty() {
            return Err(StreamStateError::Length(bytes.len()));
        }
        let zeros = positions.iter().flat_map(|position| &position[20..]);
        let zeros = head[46..48].iter().chain(zeros).all(|byte| *byte == 0);
        if head[44] > crate::schema::LEVEL || knows > 1 || voters > MAX_LOGGERS * knows || !zeros {
            return Err(StreamStateError::Value);
        }
        let founding = match u64_at(head, 16) {
            FOUNDING_COMPLETE => Founding::Complete,
            stamped => Founding::Partial(usize::try_from(stamped).map_err(|_| StreamStateError::Value)?),
        };
        let mut state = Self {
            gateways: BTreeMap::new(),
            timestamp: Nanos(u64_at(head, 0)),
            rules: Rules(head[8].into()),
            level: head[44],
            founding,
            last_snapshot: position_at(head, 24),
            quarantined: positions.iter().map(|position| position_at(position, 0)).collect(),
            time_resets: resets
                .iter()
                .map(|reset| (Seq(u64_at(reset, 0)), Nanos(u64_at(reset, 8))))
                .collect(),
            epoch_info: if knows == 1 { Some(read_epoch_info(start)?) } else { None },
            closure: if closure.is_empty() { None } else { Some(read_closure(head, closure)?) },
            fenced: BTreeSet::new(),
        };
        for progress in gateways {
            let gateway = NodeId(u16::from_le_bytes([progress[0], progress[1]]));
            let ascending = state.gateways.last_key_value().is_none_or(|(last, _)| *last < gateway);
            if !ascending || progress[2] > u8::from(state.closure.is_some()) || progress[3] != 0 {
                return Err(StreamStateError::Value);
            }
            state.fenced.extend((progress[2] == 1).then_some(gateway));
            let progress =
                GatewayProgress { incarnation: Incarnation(u32_at(progress, 4)), last: u64_at(progress, 8) };
            state.gateways.insert(gateway, progress);
        }
        Ok(state)
    }
}

/// The size in bytes of the serialised state's fixed header. The following constants are the sizes of a
/// quarantined position, the epoch start, a voter, a time reset, a closure and a gateway's progress.
const HEADER_LEN: usize = 48;
const POSITION_LEN: usize = 24;
const START_LEN: usize = 24;
const VOTER_LEN: usize = 8;
const RESET_LEN: usize = 16;
const CLOSURE_LEN: usize = 16;
const GATEWAY_LEN: usize = 16;
/// A new log begins with *founding commands*, which record the initial configuration. A snapshot stores how
/// many of them have been sequenced, or this sentinel once all of them have.
const FOUNDING_COMPLETE: u64 = u64::MAX;

fn read_epoch_info(bytes: &[u8]) -> Result<EpochInfo, StreamStateError> {
    let (start, voters) = bytes.split_at(START_LEN);
    let (voters, _) = voters.as_chunks::<VOTER_LEN>();
    let opens_at = Some(Seq(u64_at(start, 8))).filter(|seq| *seq != Seq(0));
    let electorate = Electorate::new(voters.iter().map(|voter| Voter {
        node: NodeId(u16::from_le_bytes([voter[0], voter[1]])),
        incarnation: Incarnation(u32_at(voter, 4)),
    }));
    let zeros = start[20..].iter().chain(voters.iter().flat_map(|voter| &voter[2..4]));
    if electorate.len() < voters.len() || !zeros.into_iter().all(|byte| *byte == 0) {
        return Err(StreamStateError::Value);
    }
    Ok(EpochInfo { epoch: Epoch(u32_at(start, 16)), seq: Seq(u64_at(start, 0)), opens_at, electorate })
}

fn read_closure(head: &[u8; HEADER_LEN], bytes: &[u8]) -> Result<Closure, StreamStateError> {
    let (after, epoch) = (Seq(u64_at(bytes, 0)), Epoch(u32_at(bytes, 8)));
    let reason = ClosureReason::of(head[45]).filter(|_| epoch != Epoch(0) && u32_at(bytes, 12) == 0);
    Ok(Closure {
        reason: reason.ok_or(StreamStateError::Value)?,
        epoch,
        after,
        since: Nanos(u64_at(head, 0)),
    })
}

fn position_at(bytes: &[u8], at: usize) -> Position {
    Position {
        seq: Seq(u64_at(bytes, at)),
        chain: Chain(u64_at(bytes, at + 8)),
        epoch: Epoch(u32_at(bytes, at + 16)),
    }
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(std::array::from_fn(|n| bytes[at + n]))
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(std::array::from_fn(|n| bytes[at + n]))
}

/// Why bytes are not a valid [`StreamState`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamStateError {
    /// The length is impossible.
    #[error("the stream state of a snapshot cannot have {0} bytes: another program wrote the snapshot")]
    Length(usize),
    /// A field has an impossible value.
    #[error("the stream state of a snapshot has an impossible value: another program wrote the snapshot")]
    Value,
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::command::EndDay;
    use proptest::prelude::*;
    use wire::command::{
        AdoptedHistory, CommitStart, EpochOpen, EpochStart, GatewayOpen, Quarantine, RulesVersion, Snapshot,
        SnapshotReason, Tick,
    };
    use wire::frame::{self, Origin};
    use wire::operators::OperatorAction;
    use wire::{CommandBody, MAX_FRAME_LEN, SourceSeq};

    /// Sequences a command after `at`, advances `at`, and applies the frame to `state`.
    fn apply<B: CommandBody>(
        state: &mut StreamState,
        at: &mut Position,
        (node, incarnation, number): (u16, u32, u64),
        body: &B,
    ) {
        let origin = Origin {
            source: NodeId(node),
            incarnation: Incarnation(incarnation),
            source_seq: SourceSeq(number),
            received: Nanos(0),
        };
        let mut bytes = [0; MAX_FRAME_LEN];
        let length = frame::write(&mut bytes, origin, body);
        *at = frame::stamp(&mut bytes[..length], *at, Epoch(3), Nanos(at.seq.0 * 10));
        state.apply(StreamUpdate::from_frame(&Frame::read(&bytes[..length]).expect("just stamped")));
    }

    #[test]
    fn snapshots_are_due_at_requests_and_at_the_end_of_the_day() {
        let (mut state, mut at) = (StreamState::default(), Position::GENESIS);
        assert_eq!(state.last_snapshot(), Position::GENESIS);
        apply(&mut state, &mut at, (1, 0, 0), &Tick {});
        assert_eq!(state.last_snapshot(), Position::GENESIS);
        apply(&mut state, &mut at, (1, 0, 0), &Snapshot { why: SnapshotReason::Asked, reserved: [0; 7] });
        let first = at;
        apply(&mut state, &mut at, (5, 1, 1), &GatewayOpen { version: 2, reserved: [0; 4] });
        assert_eq!(state.last_snapshot(), first);
        apply(&mut state, &mut at, (1, 0, 0), &EndDay { act: OperatorAction::default() });
        assert_eq!(state.last_snapshot(), at);
        assert_eq!(state.founding_commands(), usize::MAX, "a snapshot comes after the founding");
    }

    #[test]
    fn the_last_rules_command_is_active_whether_it_is_of_the_sequencer_or_an_operator() {
        let (mut state, mut at) = (StreamState::default(), Position::GENESIS);
        assert_eq!((state.has_rules(), state.rules()), (false, Rules(0)));
        // A command of the sequencer itself, then one of an operator.
        for (origin, rules) in [((1, 0, 0), Rules(1)), ((OPERATORS.0, 0, 1), Rules(2))] {
            apply(&mut state, &mut at, origin, &RulesVersion { rules, reserved: [0; 4] });
            assert_eq!((state.has_rules(), state.rules()), (true, rules));
            let mut written = Vec::new();
            state.write(&mut written);
            assert_eq!(written[8], rules.0 as u8);
            assert_eq!(StreamState::read(&written).as_ref(), Ok(&state));
        }
    }

    #[test]
    fn a_quarantined_position_is_recorded_once() {
        let (mut state, mut at) = (StreamState::default(), Position::GENESIS);
        apply(&mut state, &mut at, (1, 0, 0), &Tick {});
        let (poison, Position { epoch, seq, chain }) = (at, at);
        assert!(state.quarantined().is_empty());
        let before = state.clone();
        for _ in 0..2 {
            let body = Quarantine { seq, chain, epoch, reserved: [0; 4], act: OperatorAction::default() };
            apply(&mut state, &mut at, (1, 0, 0), &body);
        }
        assert_eq!(state.quarantined(), [poison]);
        let (mut written, mut shorter) = (Vec::new(), Vec::new());
        state.write(&mut written);
        before.write(&mut shorter);
        assert_eq!(written.len(), shorter.len() + POSITION_LEN, "one place");
        assert_eq!(StreamState::read(&written), Ok(state));
    }

    #[test]
    fn the_state_has_the_documented_format() {
        let (mut state, mut at) = (StreamState::default(), Position::GENESIS);
        apply(&mut state, &mut at, (1, 0, 0), &Snapshot { why: SnapshotReason::Schedule, reserved: [0; 7] });
        let taken = at;
        apply(&mut state, &mut at, (0x0102, 7, 9), &Tick {});
        let mut expected = Vec::new();
        expected.extend(10_u64.to_le_bytes());
        expected.extend([0; 8]);
        expected.extend([0xff; 8]);
        expected.extend(taken.seq.0.to_le_bytes());
        expected.extend(taken.chain.0.to_le_bytes());
        expected.extend([3, 0, 0, 0, 0, 0, 0, 0]);
        expected.extend([2, 1, 0, 0, 7, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0]);
        let mut written = Vec::new();
        state.write(&mut written);
        assert_eq!(written, expected);
        assert_eq!(StreamState::read(&written), Ok(state));
    }

    #[test]
    fn invalid_bytes_are_refused() {
        let mut good = Vec::new();
        let state = StreamState {
            gateways: [(NodeId(2), GatewayProgress::default()), (NodeId(3), GatewayProgress::default())]
                .into(),
            ..StreamState::default()
        };
        state.write(&mut good);
        assert_eq!(StreamState::read(&good), Ok(state));
        let mut one = good.clone();
        one[9] = 1;
        assert_eq!(
            StreamState::read(&one),
            Err(StreamStateError::Length(good.len())),
            "a place and half a gateway"
        );
        for length in 0..good.len() {
            let whole = length >= HEADER_LEN && (length - HEADER_LEN).is_multiple_of(GATEWAY_LEN);
            assert_eq!(StreamState::read(&good[..length]).is_err(), !whole, "{length} bytes");
        }
        one = good.clone();
        one[15] = 1;
        assert!(StreamState::read(&one).is_err(), "more resets of the time than there are bytes");
        // Reserved bytes, reserved bytes of a gateway, and gateways in the wrong order.
        for (at, value) in [(44, 200), (45, 1), (50, 1), (64, 2), (64, 1)] {
            let mut bytes = good.clone();
            bytes[at] = value;
            assert_eq!(StreamState::read(&bytes), Err(StreamStateError::Value), "byte {at}");
        }
    }

    #[test]
    fn the_state_contains_the_start_of_the_last_epoch() {
        let (mut state, mut at) = (StreamState::default(), Position::GENESIS);
        assert_eq!(state.epoch_info(), None);
        let (loggers, logger_count) = voters().to_members();
        for opening in [CommitStart::AtStart, CommitStart::AtOpen] {
            let start = EpochStart {
                parent_epoch: at.epoch,
                sequencer: NodeId(1),
                logger_count,
                parent_seq: at.seq,
                parent_chain: at.chain,
                nonce: 1,
                cluster: 1,
                loggers,
                opening,
                adopted: AdoptedHistory::Whole,
                reserved: [0; 6],
            };
            apply(&mut state, &mut at, (1, 0, 0), &start);
            let at_start = (opening == CommitStart::AtStart).then_some(at.seq);
            let info = EpochInfo { epoch: Epoch(3), seq: at.seq, opens_at: at_start, electorate: voters() };
            assert_eq!(state.epoch_info(), Some(&info));
            apply(&mut state, &mut at, (1, 0, 0), &EpochOpen {});
            let opened = EpochInfo { opens_at: at_start.or(Some(at.seq)), ..info };
            assert_eq!(state.epoch_info(), Some(&opened));
        }
        let mut bytes = Vec::new();
        state.write(&mut bytes);
        assert_eq!(bytes.len(), HEADER_LEN + START_LEN + 2 * VOTER_LEN);
        assert_eq!(StreamState::read(&bytes), Ok(state));
        // Two epoch starts, voters without a start, too many voters, reserved bytes, a logger twice.
        for (at, value) in [
            (10, 2),
            (11, 8),
            (HEADER_LEN + 20, 1),
            (HEADER_LEN + START_LEN + 2, 1),
            (HEADER_LEN + START_LEN + VOTER_LEN, 2),
        ] {
            let mut wrong = bytes.clone();
            wrong[at] = value;
            assert!(StreamState::read(&wrong).is_err(), "byte {at}");
        }
    }

    #[test]
    fn a_marked_epoch_closes_the_cluster_until_the_time_advances_also_across_a_snapshot() {
        let (loggers, logger_count) = voters().to_members();
        let restore = |reserved| EpochStart {
            parent_epoch: Epoch(3),
            sequencer: NodeId(1),
            logger_count,
            parent_seq: Seq(1),
            parent_chain: Chain(0),
            nonce: 1,
            cluster: 1,
            loggers,
            opening: CommitStart::AtOpen,
            adopted: AdoptedHistory::MayLack,
            reserved,
        };
        let (mut state, mut at) = (StreamState::default(), Position::GENESIS);
        let open = GatewayOpen { version: 2, reserved: [0; 4] };
        apply(&mut state, &mut at, (5, 1, 1), &open);
        // `apply` derives the timestamp from the position, so a copy of the position keeps the time standing.
        apply(&mut state, &mut { at }, (1, 0, 0), &restore([0; 6]));
        assert_eq!(state.closure(), None, "a restore by an earlier release closes nothing");
        apply(&mut state, &mut { at }, (1, 0, 0), &restore(ClosureReason::Restored.mark()));
        let closure =
            Closure { reason: ClosureReason::Restored, epoch: Epoch(3), after: Seq(1), since: Nanos(10) };
        let mut bytes = Vec::new();
        state.write(&mut bytes);
        let mut state = StreamState::read(&bytes).expect("just written");
        assert_eq!(
            (state.closure(), state.fenced_incarnation(NodeId(5))),
            (Some(closure), Some(Incarnation(1)))
        );
        apply(&mut state, &mut at, (5, 2, 1), &open);
        assert_eq!((state.closure(), state.fenced_incarnation(NodeId(5))), (Some(closure), None));
        apply(&mut state, &mut at, (1, 0, 0), &Tick {});
        assert_eq!(state.closure(), None);
    }

    fn voters() -> Electorate {
        let voter = |node| Voter { node: NodeId(node), incarnation: Incarnation(u32::from(node) * 7) };
        Electorate::new([2, 5].map(voter))
    }

    proptest! {
            #[test]
            fn every_state_can_be_read_back(
                gateways in prop::collection::btree_map(any::<u16>(), any::<(u32, u64)>(), 0..20),
                (timestamp, rules, founding) in (any::<u64>(), any::<u8>(), prop::option::of(0..100_000_usize)),
                (seq, chain, epoch) in any::<(u64, u64, u32)>(),
                positions in prop::collection::vec(any::<(u64, u64, u32)>(), 0..20),
                info in prop::option::of((any::<(u32, u64)>(), prop::option::of(1_u64..), 0..=MAX_LOGGERS)),
            ) {
                let position = |(seq, chain, epoch)| Position { epoch: Epoch(epoch), seq: Seq(seq), chain: Chain(chain) };
                let gateways = gateways.into_iter().map(|(gateway, (incarnation, last))| {
                    (NodeId(gateway), GatewayProgress { incarnation: Incarnation(incarnation), last })
                });
                let state = StreamState {
    level: 0,
                    gateways: gateways.collect(),
                    timestamp: Nanos(timestamp),
                    rules: Rules(rules.into()),
                    founding: founding.map_or(Founding::Complete, Founding::Partial),
                    last_snapshot: position((seq, chain, epoch)),
                    time_resets: Default::default(),
                    closure: None,
                    fenced: BTreeSet::new(),
                    quarantined: positions.into_iter().map(position).collect(),
                    epoch_info: info.map(|((epoch, seq), opens_at, voters)| EpochInfo {
                        epoch: Epoch(epoch),
                        seq: Seq(seq),
                        opens_at: opens_at.map(Seq),
                        electorate: Electorate::new((0..voters).map(|n| Voter {
                            node: NodeId(n as u16 * 9), // few
                            incarnation: Incarnation(epoch ^ n as u32),
                        })),
                    }),
                };
                let mut bytes = Vec::new();
                state.write(&mut bytes);
                prop_assert_eq!(StreamState::read(&bytes), Ok(state));
            }
        }
}

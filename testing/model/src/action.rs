//! The actions of the model: which are possible in a state, and what each does.

use crate::bounds::Bounds;
use crate::damage::can_repair;
use crate::log::{Log, StoredFrame};
use crate::logger::Received;
use crate::process::Process;
use crate::properties::{Coverage, CoveragePoint, Invariant, Violation};
use crate::state::State;
use cluster::acceptor::{LogView, PrepareOutcome};
use cluster::planted::{Fault, planted};
use cluster::{ChangeReason, ControlRecord, Grant, SurvivingLogger, Voter};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use wire::command::CommitStart;
use wire::{Ack, ClusterCommand, Epoch, NodeId, Position, Seq};

/// One action. Loggers and processes are named by their index in the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant says what its fields are for")]
pub enum Action {
    /// The supervisors grant the next epoch. `fresh`: to a process that holds no history.
    Grant { cold: bool, fresh: bool },
    /// The supervisors reserve the next epoch. Its holder starts it with its first [`Action::Promise`], whenever
    /// that is, so every false suspicion is covered.
    Reserve,
    /// The supervisors grant the reserved epoch to its holder.
    Activate,
    /// A candidate that has no promise yet turns out to hold the whole log of the previous leader.
    HoldTail { process: usize, stamp: Stamp },
    /// The supervisors record that a majority holds the epoch's first frame.
    Started { process: usize },
    /// A logger receives a candidate's request, promises, and the candidate receives its response.
    Promise { logger: usize, process: usize },
    /// A candidate's timeout passes: it chooses the best log, or gives up a holder that does not answer.
    Wait { process: usize },
    /// A candidate fetches the rest of the best log, or only its next frame.
    Fetch { process: usize, logger: usize, piece: bool },
    /// A logger receives a leader's heartbeat.
    Follow { logger: usize, process: usize },
    /// A logger receives frames of its session until one is appended. If it has received all, the leader
    /// stamps a new one.
    Receive { logger: usize, process: usize, stamp: Stamp, crashes: bool },
    /// A logger's process restarts.
    Crash { logger: usize },
    /// A logger loses its disk, and gets another incarnation.
    LoseDisk { logger: usize },
    /// A logger starts again, and cannot read a frame.
    Damage { logger: usize, seq: Seq },
    /// It repairs the frame from the other logs.
    Repair { logger: usize },
    /// It cannot: it cuts its log before the frame, and gets another incarnation.
    GiveUp { logger: usize },
    /// The supervisors let a learner vote from the next epoch on.
    Promote { logger: usize },
    /// The supervisors take a logger's vote from the next epoch on, whatever the others hold.
    Demote { logger: usize },
    /// The observer receives a leader's heartbeat.
    ObserveEpoch { process: usize },
    /// The observer receives the next frame of its session.
    ObserveFrame { process: usize, stamp: Stamp },
    /// The observer receives an acknowledgement.
    ObserveAck { ack: Ack },
    /// Planted fault: another process of the same host continues the epoch of the one before.
    ContinueEpoch { process: usize },
}

/// The frame that a leader stamps when a receiver has received all others. Nothing can happen between the
/// stamp of a frame and its first delivery that could not as well happen before the stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stamp {
    /// None: there are frames to receive.
    Nothing,
    /// A client's command.
    Command,
    /// The frame that opens the epoch.
    Open,
}

/// Collects the actions that are possible in this state.
pub fn possible_actions(bounds: &Bounds, state: &State, actions: &mut Vec<Action>) {
    if state.violation.is_some() {
        return;
    }
    supervisors(bounds, state, actions);
    for process in 0..state.processes.len() {
        candidates(bounds, state, process, actions);
        if state.processes[process].leader().is_some() {
            for logger in 0..state.loggers.len() {
                listeners(bounds, state, process, logger, actions);
            }
        }
    }
    for (logger, at) in state.loggers.iter().enumerate() {
        if state.used.crashes < bounds.crashes
            && (at.acceptor.session().is_some()
                || planted(Fault::ForgetPromise)
                || planted(Fault::PromiseWithFirstFrame))
        {
            actions.push(Action::Crash { logger });
        }
        if state.used.losses < bounds.losses && !at.log.frames().is_empty() {
            actions.push(Action::LoseDisk { logger });
        }
        if at.damaged.is_none() {
            let frames = at.log.frames().iter().filter(|_| state.used.damages < bounds.damages);
            actions.extend(frames.map(|frame| Action::Damage { logger, seq: frame.position.seq }));
        } else if planted(Fault::DamageAsAbsent) {
            actions.push(Action::GiveUp { logger });
        } else if can_repair(&state.loggers, logger) != Ok(false) {
            actions.push(Action::Repair { logger });
        } else if state.used.losses < bounds.losses {
            actions.push(Action::GiveUp { logger });
        }
    }
    observers(bounds, state, actions);
}

fn supervisors(bounds: &Bounds, state: &State, actions: &mut Vec<Action>) {
    let control = &state.control;
    if bounds.reserved && reservation(bounds, state).is_some_and(|record| control.clone().apply(&record)) {
        actions.push(Action::Reserve);
    }
    if control.reservation().is_some() {
        actions.push(Action::Activate);
    }
    if next_epoch(state).0 <= bounds.epochs {
        let no_votes = control.current_voters().is_empty();
        for cold in [false, true] {
            if cold != no_votes && !(cold && bounds.recold) {
                continue;
            }
            actions.push(Action::Grant { cold, fresh: false });
            if bounds.fresh && !state.released.log().frames().is_empty() {
                actions.push(Action::Grant { cold, fresh: true });
            }
        }
    }
    for (process, at) in state.processes.iter().enumerate() {
        let grant = control.highest_grant().filter(|grant| grant.epoch == at.epoch() && !grant.started);
        if grant.is_some() && at.commit().is_some_and(|commit| commit.start_is_held()) {
            actions.push(Action::Started { process });
        }
    }
    for (logger, at) in state.loggers.iter().enumerate() {
        if bounds.losses + bounds.removals > 0 && control.clone().apply(&promotion(state, at.voter)) {
            actions.push(Action::Promote { logger });
        }
        if state.used.removals < bounds.removals && control.clone().apply(&demotion(state, at.voter)) {
            actions.push(Action::Demote { logger });
        }
    }
}

fn candidates(bounds: &Bounds, state: &State, process: usize, actions: &mut Vec<Action>) {
    let at = &state.processes[process];
    if planted(Fault::ContinueEpoch)
        && at.leader().is_some()
        && state.processes.len() == bounds.epochs as usize
    {
        actions.push(Action::ContinueEpoch { process });
    }
    let Some(candidate) = at.candidate() else { return };
    let grant = &at.grant;
    if bounds.tails
        && candidate.tail.is_none()
        && candidate.responses.is_empty()
        && candidate.now == wire::Nanos(0)
        && let Some(previous) = previous_leader(state, process)
    {
        let stamps = stamps(bounds, state, &state.processes[previous]).chain([Stamp::Nothing]);
        actions.extend(stamps.map(|stamp| Action::HoldTail { process, stamp }));
    }
    for (logger, asked) in state.loggers.iter().enumerate() {
        let answered = candidate.responses.iter().any(|(member, _)| *member == asked.voter);
        let refused =
            asked.acceptor.clone().handle_prepare(grant.epoch, grant.nonce) == PrepareOutcome::Refused;
        if !answered && !refused && asked.damaged.is_none() && candidate.fetching.is_none() {
            actions.push(Action::Promise { logger, process });
        }
    }
    let Some((holder, upto)) = candidate.fetching else {
        let mut trial = at.clone();
        // A violation is a change, too.
        if catch(|| trial.wait(&state.released)).unwrap_or(true) {
            actions.push(Action::Wait { process });
        }
        return;
    };
    if state.used.silences < bounds.silences {
        actions.push(Action::Wait { process });
    }
    for (logger, asked) in state.loggers.iter().enumerate() {
        let named = asked.node() == holder;
        let equal = candidate.responses.contains(&(asked.voter, upto)) && !state.named;
        // A later incarnation of the holder is asked like the one that responded: it is the same node.
        let follows = asked
            .serve(grant.epoch, at.log.last().seq)
            .is_some_and(|frame| frame.frame().follows(at.log.last()));
        if (named || equal) && follows {
            actions.push(Action::Fetch { process, logger, piece: false });
            if bounds.piecemeal && upto.seq.0 > at.log.last().seq.0 + 1 {
                actions.push(Action::Fetch { process, logger, piece: true });
            }
        }
    }
}

fn listeners(bounds: &Bounds, state: &State, process: usize, logger: usize, actions: &mut Vec<Action>) {
    let (at, listener) = (&state.processes[process], &state.loggers[logger]);
    let Some(leader) = at.leader().filter(|_| listener.damaged.is_none()) else { return };
    if listener.clone().follow(at.epoch(), at.grant.nonce, leader.parent) {
        actions.push(Action::Follow { logger, process });
    }
    if listener.acceptor.session() != Some(at.epoch()) {
        return;
    }
    let mut trial = listener.clone();
    let received = catch(|| trial.receive(&at.log, &Coverage::default(), false));
    if received != Ok(Received::NothingNew) {
        actions.push(Action::Receive { logger, process, stamp: Stamp::Nothing, crashes: false });
        let truncates = catch(|| Ok(listener.would_truncate(&at.log))) == Ok(true);
        let crashes = truncates || planted(Fault::AcknowledgeBeforeWriting);
        if state.used.crashes < bounds.crashes && crashes {
            actions.push(Action::Receive { logger, process, stamp: Stamp::Nothing, crashes: true });
        }
        return;
    }
    for stamp in stamps(bounds, state, at) {
        actions.push(Action::Receive { logger, process, stamp, crashes: false });
    }
}

fn observers(bounds: &Bounds, state: &State, actions: &mut Vec<Action>) {
    let Some(observer) = &state.observer else { return };
    for (process, at) in state.processes.iter().enumerate() {
        if at.leader().is_none() {
            continue;
        }
        if at.epoch() > observer.core.epoch() {
            actions.push(Action::ObserveEpoch { process });
        }
        if at.epoch() != observer.core.epoch() {
            continue;
        }
        if at.log.get(observer.cursor).is_some() {
            actions.push(Action::ObserveFrame { process, stamp: Stamp::Nothing });
        } else {
            let stamps = stamps(bounds, state, at);
            actions.extend(stamps.map(|stamp| Action::ObserveFrame { process, stamp }));
        }
    }
    for ack in state.loggers.iter().flat_map(|logger| &logger.sent_acks) {
        if observer.core.epoch() > Epoch(0) && !observer.has_received(ack) {
            actions.push(Action::ObserveAck { ack: *ack });
        }
    }
}

/// The frames that this leader may stamp next.
fn stamps(bounds: &Bounds, state: &State, at: &Process) -> impl Iterator<Item = Stamp> + use<> {
    let command = (state.used.commands < bounds.commands).then_some(Stamp::Command);
    let unopened =
        at.leader().is_some_and(|leader| !leader.opened) && at.grant.opening == CommitStart::AtOpen;
    let open = (unopened && at.grant.started).then_some(Stamp::Open);
    command.into_iter().chain(open)
}

/// Runs something on trial, or an action. A core's failed assertion is a violation.
pub(crate) fn catch<T>(run: impl FnOnce() -> Result<T, Violation>) -> Result<T, Violation> {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().cloned();
        let message = message.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string));
        Err(Violation::new(Invariant::NoFailedAssertion, message.unwrap_or_default()))
    })
}

/// The latest earlier leader whose log continues what a candidate holds.
fn previous_leader(state: &State, process: usize) -> Option<usize> {
    let at = &state.processes[process];
    let is_previous = |other: &Process| {
        other.epoch() < at.epoch() && other.leader().is_some() && other.log.holds(at.log.last())
    };
    state.processes.iter().rposition(is_previous)
}

/// The epoch of the next ordinary grant. A planted fault lets it be lower than the reserved one.
fn next_epoch(state: &State) -> Epoch {
    let below = Epoch(state.control.epoch().0 + 1);
    let has_room = state.control.reservation().is_some_and(|reserved| reserved.epoch > below);
    if planted(Fault::ReserveHighEpoch) && has_room {
        below
    } else {
        Epoch(state.control.last_used_epoch().0 + 1)
    }
}

/// The sequencer and the nonce of an epoch's process.
fn process_of(bounds: &Bounds, epoch: Epoch) -> (NodeId, u64) {
    (NodeId(10 + ((epoch.0 - 1) % u32::from(bounds.sequencers)) as u16), u64::from(epoch.0))
}

fn reservation(bounds: &Bounds, state: &State) -> Option<ControlRecord> {
    let epoch = Epoch(state.control.last_used_epoch().0 + 1 + u32::from(planted(Fault::ReserveHighEpoch)));
    let (after, (sequencer, nonce)) = (state.control.epoch(), process_of(bounds, epoch));
    (epoch.0 <= bounds.epochs).then_some(ControlRecord::Reserve { after, epoch, sequencer, nonce })
}

fn reserve(bounds: &Bounds, state: &mut State) {
    if reservation(bounds, state).is_some_and(|record| state.control.apply(&record))
        && let Some(reserved) = state.control.reservation()
    {
        let holder = Process::new(reserved.clone(), state.released.log().clone());
        state.processes.push(Process { was_reserved: true, ..holder });
    }
}

fn activate(state: &mut State, coverage: &Coverage) {
    let Some(&Grant { epoch, sequencer, nonce, .. }) = state.control.reservation() else { return };
    if state.control.next_voters() != state.control.current_voters() {
        coverage.record(CoveragePoint::ActivatedBeforeChange);
    }
    let (after, cold_start_voters, why) = (state.control.epoch(), Vec::new(), ChangeReason::Silent);
    let is_valid =
        state.control.apply(&ControlRecord::Grant { after, epoch, sequencer, nonce, cold_start_voters, why });
    assert!(is_valid, "a reservation can always be activated");
}

fn promotion(state: &State, voter: Voter) -> ControlRecord {
    ControlRecord::Promote { voter, epoch: state.control.epoch() }
}

fn demotion(state: &State, voter: Voter) -> ControlRecord {
    ControlRecord::Demote { voter, epoch: state.control.epoch() }
}

impl Action {
    /// Applies the action to the state.
    ///
    /// # Errors
    /// The violated invariant.
    pub fn apply(self, bounds: &Bounds, state: &mut State, coverage: &Coverage) -> Result<(), Violation> {
        match self {
            Self::Grant { cold, fresh } => grant(bounds, state, cold, fresh),
            Self::Reserve => reserve(bounds, state),
            Self::Activate => activate(state, coverage),
            Self::HoldTail { process, stamp } => {
                if let Some(previous) = previous_leader(state, process) {
                    stamp_next(state, previous, stamp)?;
                    let tail = state.processes[previous].log.clone();
                    state.processes[process].set_tail(tail);
                }
            }
            Self::Started { process } => started(state, process, coverage),
            Self::Promise { logger, process } => {
                let at = &mut state.processes[process];
                if let Some(response) = state.loggers[logger].prepare(at.epoch(), at.grant.nonce) {
                    at.handle_response(&response);
                }
            }
            Self::Wait { process } => return wait(state, process, coverage),
            Self::Fetch { process, logger, piece } => return fetch(state, process, logger, piece, coverage),
            Self::Follow { logger, process } => {
                let at = &state.processes[process];
                if let Some(leader) = at.leader() {
                    let parent = leader.parent;
                    state.loggers[logger].follow(at.epoch(), at.grant.nonce, parent);
                }
                acknowledge(state, logger, process)?;
            }
            Self::Receive { logger, process, stamp, crashes } => {
                stamp_next(state, process, stamp)?;
                // With the fault planted, a crash loses the frame that was acknowledged.
                let written = state.loggers[logger].log.clone();
                let loses_write = crashes && planted(Fault::AcknowledgeBeforeWriting);
                receive(state, logger, process, crashes && !loses_write, coverage)?;
                acknowledge(state, logger, process)?;
                if loses_write {
                    state.used.crashes += 1;
                    state.loggers[logger].log = written;
                    state.loggers[logger].restart();
                }
            }
            Self::Crash { logger } => {
                state.used.crashes += 1;
                coverage.record(CoveragePoint::Restarted);
                state.loggers[logger].restart();
            }
            Self::LoseDisk { logger } => lose_disk(state, logger),
            Self::Damage { logger, seq } => {
                state.used.damages += 1;
                state.loggers[logger].restart();
                state.loggers[logger].damaged = Some(seq);
            }
            Self::Repair { logger } => {
                can_repair(&state.loggers, logger)?;
                state.loggers[logger].damaged = None;
                if state.loggers.iter().any(|other| other.damaged.is_some()) {
                    coverage.record(CoveragePoint::RepairedBesideDamage);
                }
            }
            Self::GiveUp { logger } => {
                coverage.record(CoveragePoint::DamageGivenUp);
                give_up(state, logger);
            }
            Self::Promote { logger } => {
                coverage.record(CoveragePoint::LearnerPromoted);
                let record = promotion(state, state.loggers[logger].voter);
                state.control.apply(&record);
            }
            Self::Demote { logger } => {
                state.used.removals += 1;
                let record = demotion(state, state.loggers[logger].voter);
                state.control.apply(&record);
            }
            Self::ObserveEpoch { process } => {
                let leader = &state.processes[process];
                let (epoch, parent) = (leader.epoch(), leader.leader().map(|leader| leader.parent));
                if let Some(observer) = &mut state.observer
                    && let Some(parent) = parent
                {
                    observer.follow(epoch, parent, coverage);
                }
            }
            Self::ObserveFrame { process, stamp } => {
                stamp_next(state, process, stamp)?;
                let log = &state.processes[process].log;
                if let Some(observer) = &mut state.observer
                    && let Some(frame) = log.get(observer.cursor)
                {
                    observer.receive(&frame.clone())?;
                }
            }
            Self::ObserveAck { ack } => {
                if let Some(observer) = &mut state.observer {
                    observer.handle_ack(&ack, coverage);
                }
            }
            Self::ContinueEpoch { process } => {
                let grant = state.processes[process].grant.clone();
                state.processes.push(Process::new(grant, state.released.log().clone()));
            }
        }
        release_committed(state, coverage)?;
        check_logs(state)
    }
}

fn lose_disk(state: &mut State, logger: usize) {
    state.used.losses += 1;
    let node = state.loggers[logger].node();
    let token = 1 + u64::from(state.used.losses);
    let above = state.loggers[logger].voter.incarnation;
    state.control.apply(&ControlRecord::IssueIncarnation { node, token, above, logger: true });
    if let Some(issued) = state.control.issued_incarnation(node) {
        state.loggers[logger].lose_disk(issued.incarnation);
    }
}

/// The new incarnation keeps the promise, and the frames before the damage.
fn give_up(state: &mut State, logger: usize) {
    let at = &mut state.loggers[logger];
    let (mut log, promise) = (at.log.clone(), at.promise);
    log.truncate_after(Seq(at.damaged.take().map_or(0, |seq| seq.0 - 1)));
    if !planted(Fault::DamageAsAbsent) {
        lose_disk(state, logger);
    }
    let at = &mut state.loggers[logger];
    (at.log, at.promise) = (log, promise);
    at.restart();
}

fn grant(bounds: &Bounds, state: &mut State, cold: bool, fresh: bool) {
    let after = state.control.epoch();
    let epoch = next_epoch(state);
    let (sequencer, nonce) = process_of(bounds, epoch);
    let cold_start_voters =
        if cold { state.loggers.iter().map(|logger| logger.voter).collect() } else { Vec::new() };
    // A cold start over others' votes needs an operator's order, which is there.
    let survivor = |voter: &Voter| SurvivingLogger { voter: *voter, last: Position::GENESIS };
    state
        .control
        .apply(&ControlRecord::Recover { after, loggers: cold_start_voters.iter().map(survivor).collect() });
    let record =
        ControlRecord::Grant { after, epoch, sequencer, nonce, cold_start_voters, why: ChangeReason::Silent };
    if state.control.apply(&record)
        && let Some(grant) = state.control.highest_grant()
    {
        let held = if fresh { Log::default() } else { state.released.log().clone() };
        state.processes.push(Process::new(grant.clone(), held));
    }
}

fn started(state: &mut State, process: usize, coverage: &Coverage) {
    let at = &mut state.processes[process];
    let record = ControlRecord::Started { epoch: at.epoch(), nonce: at.grant.nonce };
    if state.control.apply(&record) {
        // The process may learn of the record at any time from here on.
        at.grant.started = true;
        if at.grant.loggers.iter().any(|voter| voter.incarnation.0 > 1) {
            coverage.record(CoveragePoint::LearnerStarted);
        }
        if at.grant.loggers.len() < state.loggers.len() {
            coverage.record(CoveragePoint::StartedWithFewerVoters);
        }
    }
}

fn wait(state: &mut State, process: usize, coverage: &Coverage) -> Result<(), Violation> {
    let at = &mut state.processes[process];
    if let Some(candidate) = at.candidate()
        && candidate.fetching.is_some()
    {
        state.used.silences += 1;
        coverage.record(CoveragePoint::HolderSilent);
        if at.log.last() != candidate.base {
            coverage.record(CoveragePoint::HolderSilentHalfway);
        }
    }
    at.wait(&state.released)?;
    cover_epoch_start(state, process, coverage);
    check_logs(state)
}

fn fetch(
    state: &mut State,
    process: usize,
    logger: usize,
    piece: bool,
    coverage: &Coverage,
) -> Result<(), Violation> {
    let at = &mut state.processes[process];
    let Some((_, upto)) = at.candidate().and_then(|candidate| candidate.fetching) else { return Ok(()) };
    let holder = &state.loggers[logger];
    let answered = at.candidate().is_some_and(|at| at.responses.contains(&(holder.voter, upto)));
    if answered && !holder.log.holds(upto) {
        let how =
            format!("{} answered {upto} and shows a log that ends at {}", holder.voter, holder.log.last());
        return Err(Violation::new(Invariant::ServedWasSent, how));
    }
    while at.candidate().is_some() && at.log.last() != upto {
        let served = holder.serve(at.epoch(), at.log.last().seq);
        let Some(frame) = served.filter(|frame| frame.frame().follows(at.log.last())) else {
            if !answered {
                break;
            }
            let how = format!("{} does not show what follows {}", holder.voter, at.log.last());
            return Err(Violation::new(Invariant::ServedWasSent, how));
        };
        at.fetched(frame, &state.released)?;
        if piece {
            break;
        }
    }
    cover_epoch_start(state, process, coverage);
    check_logs(state)
}

/// Records which cases the beginning of an epoch covers.
fn cover_epoch_start(state: &State, process: usize, coverage: &Coverage) {
    let at = &state.processes[process];
    let Some(leader) = at.leader() else { return };
    if leader.parent.seq > state.released.log().last().seq {
        coverage.record(CoveragePoint::TailAdopted);
    }
    let mut tails = state.loggers.iter().map(|logger| logger.log.last());
    if tails.any(|tail| !at.log.holds(tail)) {
        coverage.record(CoveragePoint::TailDropped);
    }
    if state.processes.iter().any(|other| other.epoch().0 + 1 == at.epoch().0 && other.leader().is_none()) {
        coverage.record(CoveragePoint::SkippedEpoch);
    }
    if at.was_reserved && state.control.epoch() > at.epoch() {
        coverage.record(CoveragePoint::ReservedBegunLate);
    }
    if !state.loggers.iter().any(|logger| logger.log.holds(leader.parent)) {
        coverage.record(CoveragePoint::TailKept);
    }
    if at.holder_timed_out {
        coverage.record(CoveragePoint::BegunAfterSilence);
    }
}

fn stamp_next(state: &mut State, process: usize, stamp: Stamp) -> Result<(), Violation> {
    match stamp {
        Stamp::Nothing => Ok(()),
        Stamp::Command => {
            state.used.commands += 1;
            state.processes[process].stamp_command()
        }
        Stamp::Open => state.processes[process].stamp_open(),
    }
}

fn receive(
    state: &mut State,
    logger: usize,
    process: usize,
    crashes: bool,
    coverage: &Coverage,
) -> Result<(), Violation> {
    let epoch = state.processes[process].epoch();
    let later = state.processes.iter().any(|other| other.epoch() > epoch && other.leader().is_some());
    let received = state.loggers[logger].receive(&state.processes[process].log, coverage, crashes)?;
    if received == Received::Appended && later {
        coverage.record(CoveragePoint::DeposedLeaderAppended);
    }
    if crashes {
        state.used.crashes += 1;
        coverage.record(CoveragePoint::CrashedInTruncation);
    }
    Ok(())
}

/// The logger sends the acknowledgement that it may send. The epochs' instant followers receive it at once.
fn acknowledge(state: &mut State, logger: usize, process: usize) -> Result<(), Violation> {
    let at = &state.processes[process];
    let parent = at.leader().map_or(Position::GENESIS, |leader| leader.parent);
    if let Some(ack) = state.loggers[logger].acknowledge(&at.log, parent)? {
        for process in &mut state.processes {
            process.handle_ack(&ack);
        }
    }
    Ok(())
}

/// Releases what is committed now, and checks that every later epoch's history has it.
fn release_committed(state: &mut State, coverage: &Coverage) -> Result<(), Violation> {
    for process in &mut state.processes {
        let epoch = process.epoch();
        while let Some(frame) = process.poll_released() {
            if state.released.add(&frame, epoch)? {
                if epoch > state.control.epoch() {
                    coverage.record(CoveragePoint::ReleasedBeforeActivation);
                }
                match epoch.0 {
                    1 => coverage.record(CoveragePoint::ReleasedIn1),
                    2 => coverage.record(CoveragePoint::ReleasedIn2),
                    3 => coverage.record(CoveragePoint::ReleasedIn3),
                    _ => {}
                }
            }
        }
    }
    if let Some(observer) = &mut state.observer {
        let epoch = observer.core.epoch();
        while let Some((_, frame)) = observer.core.poll_committed() {
            state.released.add(&frame, epoch)?;
            coverage.record(CoveragePoint::ObserverReleased);
        }
    }
    for process in state.processes.iter().filter(|process| process.leader().is_some()) {
        if let Some(lost) = state.released.missing_in(process.epoch(), &process.log) {
            let how = format!("{lost} was released, and is missing in epoch {}", process.epoch());
            return Err(Violation::new(Invariant::ReleasedIsFinal, how));
        }
    }
    Ok(())
}

/// Checks what must hold of all logs together.
fn check_logs(state: &State) -> Result<(), Violation> {
    let leaders: Vec<_> = state.processes.iter().filter(|process| process.leader().is_some()).collect();
    let logs = state.loggers.iter().map(|logger| &logger.log);
    for log in logs.chain(leaders.iter().map(|leader| &leader.log)) {
        for frame in log.frames() {
            let authors = leaders.iter().filter(|leader| leader.epoch() == frame.position.epoch);
            let mut stamped = authors.filter_map(|leader| leader.log.get(frame.position.seq));
            let differs =
                |stamped: &&StoredFrame| stamped.position.epoch == frame.position.epoch && *stamped != frame;
            if let Some(other) = stamped.find(differs) {
                let how = format!("{} and {}", frame.position, other.position);
                return Err(Violation::new(Invariant::OneHistory, how));
            }
            if matches!(frame.frame().cluster_command(), Ok(ClusterCommand::EpochStart(_)))
                && leaders.iter().any(|leader| {
                    leader.epoch() == frame.position.epoch
                        && leader.leader().is_some_and(|at| at.parent.seq.next() != frame.position.seq)
                })
            {
                let how = format!("{} is a second start of its epoch", frame.position);
                return Err(Violation::new(Invariant::OneStart, how));
            }
        }
    }
    for logger in &state.loggers {
        let Some(epoch) = logger.acceptor.session() else { continue };
        let leader = leaders.iter().find(|leader| leader.epoch() == epoch);
        if logger.acceptor.may_serve_session(epoch, logger.log.last())
            && !leader.is_some_and(|leader| leader.log.holds(logger.log.last()))
        {
            let how = format!("{} serves {} in epoch {epoch}", logger.voter, logger.log.last());
            return Err(Violation::new(Invariant::ServedWasSent, how));
        }
    }
    Ok(())
}

/// An action as text, with the names of the state in which it happens.
pub struct DescribedAction<'a>(pub &'a Action, pub &'a State);

impl fmt::Display for DescribedAction<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(action, state) = self;
        let logger = |at: &usize| format!("logger {}", state.loggers[*at].voter);
        let epoch = |at: &usize| state.processes[*at].epoch();
        match action {
            Action::Grant { cold, fresh } => {
                let cold = if *cold { "cold, all loggers must answer" } else { "a majority must answer" };
                let fresh =
                    if *fresh { "a process without a history" } else { "a process with all released frames" };
                write!(f, "epoch {} is granted to {fresh}; {cold}", next_epoch(state))
            }
            Action::Reserve => write!(f, "the next epoch is reserved"),
            Action::Activate => {
                write!(f, "the reserved epoch {} is granted", state.control.last_used_epoch())
            }
            Action::HoldTail { process, stamp } => {
                let new = if *stamp == Stamp::Nothing { "" } else { ", with a new frame" };
                write!(f, "epoch {}'s candidate holds the previous leader's log{new}", epoch(process))
            }
            Action::Started { process } => write!(f, "epoch {} is recorded as started", epoch(process)),
            Action::Promise { logger: at, process } => {
                let last = state.loggers[*at].log.last();
                write!(f, "{} promises epoch {} and answers {last}", logger(at), epoch(process))
            }
            Action::Wait { process } => {
                match state.processes[*process].candidate().and_then(|at| at.fetching) {
                    Some((holder, _)) => {
                        write!(f, "epoch {}'s candidate gives up logger {holder}", epoch(process))
                    }
                    None => write!(f, "epoch {}'s candidate has a quorum and chooses a log", epoch(process)),
                }
            }
            Action::Fetch { process, logger: at, piece } => {
                let much = if *piece { "one frame" } else { "the rest" };
                write!(f, "epoch {}'s candidate fetches {much} from {}", epoch(process), logger(at))
            }
            Action::Follow { logger: at, process } => {
                write!(f, "{} follows epoch {}", logger(at), epoch(process))
            }
            Action::Receive { logger: at, process, stamp, crashes } => {
                let what = stamp.description();
                let crashes = if *crashes { ", truncates its log, and crashes" } else { "" };
                write!(f, "{} receives {what} of epoch {}{crashes}", logger(at), epoch(process))
            }
            Action::Crash { logger: at } => write!(f, "{} restarts", logger(at)),
            Action::LoseDisk { logger: at } => write!(f, "{} loses its disk", logger(at)),
            Action::Damage { logger: at, seq } => {
                write!(f, "{} restarts and cannot read frame {seq}", logger(at))
            }
            Action::Repair { logger: at } => write!(f, "{} repairs its log", logger(at)),
            Action::GiveUp { logger: at } => write!(f, "{} gives up its log from the damage on", logger(at)),
            Action::Promote { logger: at } => write!(f, "{} may vote from the next epoch on", logger(at)),
            Action::Demote { logger: at } => write!(f, "{} does not vote from the next epoch on", logger(at)),
            Action::ObserveEpoch { process } => write!(f, "the observer follows epoch {}", epoch(process)),
            Action::ObserveFrame { process, stamp } => {
                write!(f, "the observer receives {} of epoch {}", stamp.description(), epoch(process))
            }
            Action::ObserveAck { ack } => {
                write!(
                    f,
                    "the observer receives that logger {}.{} acknowledges {}",
                    ack.logger, ack.incarnation, ack.position
                )
            }
            Action::ContinueEpoch { process } => {
                write!(f, "another process continues epoch {}", epoch(process))
            }
        }
    }
}

impl Stamp {
    fn description(self) -> &'static str {
        match self {
            Self::Nothing => "the next frame",
            Self::Command => "a new command",
            Self::Open => "the frame that opens the epoch",
        }
    }
}

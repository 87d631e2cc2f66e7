//! The standby role: follows the leader's log, starting from a snapshot if this sequencer has no history.

use super::{CHAIN_WINDOW_LEN, SequencerNode, SequencerPorts};
use crate::committed_state::{CommittedState, FrameUpdate};
use crate::recent_frames::RecentFrames;
use anyhow::Context;
use archive::{Action, MAX_ACTIONS_PER_CYCLE, Progress, SnapshotMetadata};
use bus::{StreamKind, Subscription, Transport};
use cluster::{CommittedStream, LeaderHeartbeat};
use wire::{Epoch, Frame, Nanos, NodeId};

impl<T: Transport> SequencerNode<T> {
    /// Handles another sequencer's leader heartbeat, and starts following its epoch if that is new.
    pub(super) fn handle_leading(&mut self, now: Nanos, from: NodeId, leading: LeaderHeartbeat) {
        if leading.epoch < self.highest_epoch || leading.nonce == self.settings.token {
            return;
        }
        if leading.epoch > self.highest_epoch {
            self.step_down(leading.epoch);
        }
        (self.leader_heartbeat, self.leader_heartbeat_at) = (Some(leading), now);
        let news = self.following.handle_epoch(leading.epoch, leading.parent);
        // Adopt the leader's commit index. A lagging standby cannot count acknowledgements until it reaches
        // the epoch's first frame, which names the voters.
        self.following.handle_leader_commit(leading.epoch, leading.committed);
        if let Some(from_seq) = news {
            (self.live_leader, self.recent_frames) = (Some(from), RecentFrames::default());
            tracing::info!(epoch = %leading.epoch, sequencer = %from, from = %from_seq, "following another sequencer");
            let leader = self.settings.sequencers.get(&from);
            let sources = leader.into_iter().chain(self.settings.loggers.values()).copied();
            self.ports.subscription.set_repair_sources(sources.collect());
            self.ports.catch_up.follow(now, &progress(&self.following, &leading, None));
        }
    }

    /// Catches up from the live stream, the loggers' logs or a snapshot, as [`archive::CatchUp`] decides.
    pub(super) fn catch_up(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let Some(leading) = self.leader_heartbeat else { return Ok(0) };
        let Self {
            ports: SequencerPorts { catch_up, subscription, .. },
            following,
            committed_state,
            settings,
            ..
        } = self;
        let names = settings.names;
        let mut work = 0;
        while work < MAX_ACTIONS_PER_CYCLE
            && let Some(action) =
                catch_up.poll(now, &progress(following, &leading, subscription.missing_since()))
        {
            work += 1;
            match action {
                Action::Subscribe => {
                    let next = following.last().seq.next();
                    subscription.begin_session(names.of(StreamKind::Sequenced, leading.epoch), next.0);
                    subscription.expect_below(now, leading.last.seq.next().0);
                }
                Action::Unsubscribe => {
                    subscription.begin_session(names.of(StreamKind::Sequenced, Epoch(0)), 1);
                }
                Action::Restore(snapshot) => {
                    *following = restore(&snapshot, committed_state)?;
                    following.handle_epoch(leading.epoch, leading.parent);
                    following.handle_leader_commit(leading.epoch, leading.committed);
                }
                Action::Apply(bytes) => {
                    let frame = Frame::read(bytes)?;
                    following.handle_frame(&frame, FrameUpdate::from_frame(&frame))?;
                    catch_up.handle_applied(now);
                }
            }
        }
        Ok(work)
    }

    pub(super) fn receive_from_leader(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let Self { following, ports, recent_frames, .. } = self;
        let mut mismatch = None;
        let work = ports.subscription.poll_batches(now, &mut |batch| {
            if mismatch.is_some() {
                return 0;
            }
            let mut taken = 0;
            let frames = batch.sequenced().map_while(Result::ok).inspect(|frame| {
                taken += 1;
                recent_frames.push(frame);
            });
            mismatch = following.handle_frames(frames, FrameUpdate::from_frame).err();
            taken
        });
        let work = work.context("cannot receive the sequenced stream")?;
        match mismatch {
            Some(error) => Err(error.into()),
            None => Ok(work),
        }
    }
}

fn progress(
    following: &CommittedStream<FrameUpdate>,
    leading: &LeaderHeartbeat,
    requested_since: Option<Nanos>,
) -> Progress<'static> {
    Progress::behind(following.last(), leading.committed, requested_since)
}

/// Loads `state` from a snapshot, and returns a stream that resumes at the snapshot's position.
pub(super) fn restore(
    snapshot: &SnapshotMetadata,
    state: &mut CommittedState,
) -> anyhow::Result<CommittedStream<FrameUpdate>> {
    let at = snapshot.info().position;
    let stream_state =
        cluster::StreamState::read(snapshot.ledger()).with_context(|| format!("the snapshot after {at}"))?;
    state.restore(stream_state, snapshot.definitions());
    Ok(CommittedStream::resume(at, CHAIN_WINDOW_LEN, state.stream_state.epoch_info().cloned()))
}

/// Checks that a sequencer can start from this snapshot.
///
/// # Errors
/// The snapshot's definitions or stream state are malformed.
pub fn check_snapshot(snapshot: &SnapshotMetadata) -> Result<(), String> {
    let definitions = snapshot.definitions();
    if wire::prelude::messages(definitions).map(<[u8]>::len).sum::<usize>() < definitions.len() {
        return Err("the definitions end within an event".to_owned());
    }
    cluster::StreamState::read(snapshot.ledger()).map(drop).map_err(|error| error.to_string())
}

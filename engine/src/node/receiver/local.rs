//! The steps of the receiving thread's cycle that concern local events.

use super::ReceiverAgent;
use crate::node::local_outlet::Audience;
use anyhow::Context;
use app::Machine;
use bus::{Subscription, Transport};
use node::Waker;
use node::configuration::Standby;
use wire::{Frame, Nanos};

impl<T: Transport, M: Machine> ReceiverAgent<T, M> {
    /// Sets the waker with which readers in this process announce that their clients wait for events.
    pub(in crate::node) fn set_waker(&self, waker: &Waker) {
        self.local_events.iter().for_each(|events| events.set_engine_waker(waker));
    }

    /// Whether the engine has the ports with which it can serve its process.
    pub(in crate::node) fn is_local(&self) -> bool {
        self.local_events.is_some()
    }

    /// Whether readers have to request this engine's multicast.
    pub(super) fn multicasts_on_request(&self) -> bool {
        self.shared.audience() != Audience::Everyone
    }

    /// Whether the readers in this process may take the engine's events. An engine that is not hot serves them
    /// only where a successor would publish: with `standby = "echo"`, and while no peer's digest differs.
    ///
    /// An engine that falls behind goes on serving. Its events are still right, and without them a reader would
    /// have a gap that the network cannot repair under overload.
    pub(super) fn serves_process(&self) -> bool {
        let echoes = self.settings.standby == Standby::Echo && !self.divergence.comparison().is_disputed();
        self.is_local()
            && self.multicasts_on_request()
            && self.failover.has_been_ready()
            && (self.failover.is_hot() || echoes)
    }

    /// Whether a client of this process waits for the engine's events.
    pub(super) fn is_awaited(&self) -> bool {
        self.instructions.serves_process
            && self.local_events.as_ref().is_some_and(bus::LocalEvents::are_awaited)
    }

    /// Receives acknowledgements and frames, and moves the frames that may be executed into the ring.
    pub(super) fn receive_with_acks(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let Some(acks) = &mut self.acks else { return self.receive(now) };
        let mut work = acks.receive().context("cannot receive acknowledgements")?;
        self.gate.handle_acknowledged(acks.tracker.committed());
        let generation = self.generation;
        work += self.receive(now)?;
        // The stream can carry an acknowledgement too, or the frame that names the epoch's voters. If a rebuild
        // has just begun, its frames no longer fit until the next cycle has subscribed again.
        if self.count_with_stream() && generation == self.generation {
            work += self.receive(now)?;
        }
        Ok(work)
    }

    /// Applies what the sequenced stream has contributed to the commit rule. Returns whether more frames are
    /// committed now.
    fn count_with_stream(&mut self) -> bool {
        let Self { acks: Some(acks), sequenced, gate, .. } = self else { return false };
        sequenced.take_ack().iter().for_each(|ack| acks.handle_ack(ack));
        // After a failover, the new epoch's first frame waits after inherited frames, which commit only
        // together with it. Look ahead for it.
        if acks.tracker.electorate().is_empty()
            && let Some(Ok(start)) = sequenced.peek(gate.parent().seq.next().0).map(Frame::read_verified)
        {
            acks.tracker.handle_frame(&start);
        }
        gate.handle_acknowledged(acks.tracker.committed())
    }
}

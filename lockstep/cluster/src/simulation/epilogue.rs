//! Continues a simulated run's log until the service's pending timers have fired, and collects its panics.
//!
//! A run lasts a few seconds of virtual time, and simulating the heartbeats of an idle cluster for the length
//! of a lease would take far longer than the run. So one replica executes the run's log, followed by the
//! ticks that a sequencer would add.

use app::{EventSink, Replica};
use cluster::text::command_line;
use sessions::{Service, ServiceMachine, schema_of};
use std::rc::Rc;
use wire::command::Tick;
use wire::frame::{self, Origin};
use wire::{Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Position, SourceSeq};

/// Each round fires all timers that were pending when it began. The limit ends the run of a service whose
/// timers always schedule further ones.
const MAX_ROUNDS: usize = 64;
/// The most tick frames to add for one round of pending timers. With more due times than this, one tick fires
/// several timers. Ticks are limited because the determinism check takes snapshots after every frame.
const MAX_TICKS_PER_ROUND: usize = 16;
/// The due time of a timer whose delay is too long to represent. Such a timer never fires.
const NEVER: Nanos = Nanos(u64::MAX);

/// The result of executing a run's log and then the pending timers.
#[derive(Default)]
pub(super) struct Epilogue {
    /// The run's frames, followed by the added ticks.
    pub(super) log: Vec<Rc<[u8]>>,
    /// The events of the added ticks.
    pub(super) events: Vec<Vec<u8>>,
    /// A description of each command during which the service panicked.
    pub(super) panics: Vec<String>,
}

impl Epilogue {
    pub(super) fn of<S: Service>(frames: &[Rc<[u8]>]) -> Self {
        let mut epilogue = Self::default();
        // Ignore a failure here. If a frame stops the replica, it is the last frame in `log`, and the
        // determinism check, which replays `log`, fails at that frame and reports it.
        let _ = epilogue.run::<S>(frames);
        epilogue
    }

    fn run<S: Service>(&mut self, frames: &[Rc<[u8]>]) -> Option<()> {
        let mut replica = Replica::new(ServiceMachine::<S>::default(), EventSink::with_capacity(4));
        for bytes in frames {
            self.execute(&mut replica, bytes)?;
        }
        for _ in 0..MAX_ROUNDS {
            let due: Vec<_> = replica.machine().due_times().filter(|time| *time < NEVER).collect();
            for group in due.chunks(due.len().div_ceil(MAX_TICKS_PER_ROUND).max(1)) {
                let bytes = tick(replica.position(), *group.last()?);
                self.execute(&mut replica, &bytes)?;
                self.events.extend(replica.events().map(<[u8]>::to_vec));
            }
        }
        Some(())
    }

    /// Returns `None` if the replica cannot continue.
    fn execute<S: Service>(
        &mut self,
        replica: &mut Replica<ServiceMachine<S>>,
        bytes: &Rc<[u8]>,
    ) -> Option<()> {
        let mut commands = Frame::read(bytes).ok()?.commands().ok()?.after(replica.position());
        self.log.push(Rc::clone(bytes));
        while let Some(command) = commands.next_command() {
            let before = replica.machine().failures().panics;
            engine_state::catch_panic(|| replica.apply(&command)).ok()?.ok()?;
            let failures = replica.machine().failures();
            if failures.panics > before {
                self.panics.push(format!(
                    "the service has panicked: {}\nin this command, or in a timer that was due before it:\n  {}",
                    failures.last_panic,
                    command_line(schema_of::<S>(), &command)
                ));
            }
        }
        Some(())
    }
}

/// Creates a frame that only advances the time.
fn tick(previous: Position, time: Nanos) -> Rc<[u8]> {
    let origin =
        Origin { source: NodeId(1), incarnation: Incarnation(0), source_seq: SourceSeq(0), received: time };
    let mut bytes = [0; MAX_FRAME_LEN];
    let length = frame::write(&mut bytes, origin, &Tick {});
    frame::stamp(&mut bytes[..length], previous, previous.epoch, time);
    Rc::from(&bytes[..length])
}

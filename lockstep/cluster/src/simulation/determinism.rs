//! Finds the first command that shows a service to be nondeterministic, or its snapshot to be incomplete.

use app::{EventSink, Machine, Replica, RestoreError};
use cluster::Schema;
use cluster::text::{DIVERGENCE_HINT, FormatWith, command_line};
use sessions::{Service, ServiceMachine, schema_of};
use simulator::history::{Verdict, broken};
use std::rc::Rc;
use wire::{Event, Frame, Position};

/// A replica's events and snapshot after one command.
struct Outcome {
    events: Vec<Vec<u8>>,
    snapshot: Vec<u8>,
}

impl Outcome {
    fn of(replica: &mut Replica<impl Machine>, frame: &Frame<'_>) -> Result<Self, String> {
        engine_state::catch_panic(|| {
            replica.apply(frame).map_err(|error| error.to_string())?;
            let mut snapshot = Vec::new();
            replica
                .machine()
                .snapshot(&mut snapshot)
                .map_err(|error| format!("`snapshot` fails: {error}"))?;
            Ok(Self { events: replica.events().map(<[u8]>::to_vec).collect(), snapshot })
        })?
    }

    fn compare(&self, other: &Self, schema: &dyn Schema) -> Result<(), String> {
        let text = |outcome: &Self| {
            let events = outcome.events.iter().filter_map(|bytes| Event::read_verified(bytes).ok());
            events
                .map(|event| FormatWith(|f| schema.describe_event(f, &event)).to_string())
                .collect::<Vec<_>>()
                .join("; ")
        };
        if self.events != other.events {
            Err(format!("it gives [{}] instead of [{}]", text(other), text(self)))
        } else if self.snapshot != other.snapshot {
            Err("the snapshots after it differ".to_owned())
        } else {
            Ok(())
        }
    }
}

/// Replays the log on two replicas and compares them. Then repeats the comparison while restoring one replica
/// from a snapshot before each command. The snapshot check runs last because a nondeterministic service would
/// fail it too.
pub(super) fn check<S: Service>(log: &[Rc<[u8]>]) -> Verdict {
    compare::<S>(log, false).map_err(|text| {
        broken("determinism", format_args!("the service is not deterministic. {text}\n{DIVERGENCE_HINT}"))
    })?;
    compare::<S>(log, true)
        .map_err(|text| broken("snapshot", format_args!("the snapshot loses state. {text}")))
}

fn compare<S: Service>(log: &[Rc<[u8]>], restores: bool) -> Result<(), String> {
    let sink = || EventSink::with_capacity(4);
    let [mut one, mut other] = [(); 2].map(|()| Replica::new(ServiceMachine::<S>::default(), sink()));
    let schema = schema_of::<S>();
    let mut step = |command: &Frame<'_>| {
        let expected = Outcome::of(&mut one, command)?;
        expected.compare(&Outcome::of(&mut other, command)?, schema)?;
        if restores {
            let restored = ServiceMachine::default().restore(&mut &expected.snapshot[..]).map_err(
                |(RestoreError::Io(error)
                 | RestoreError::Invalid(error)
                 | RestoreError::OtherConfig(error))| {
                    format!("`restore` fails after it: {error}")
                },
            )?;
            other = Replica::restore(restored, sink(), one.checkpoint());
        }
        Ok(())
    };
    let mut last = Position::GENESIS;
    for commands in log.iter().map_while(|bytes| Frame::read(bytes).and_then(|frame| frame.commands()).ok()) {
        let mut commands = commands.after(last);
        while let Some(command) = commands.next_command() {
            step(&command).map_err(|how: String| {
                format!(
                    "The first command that shows it is\n  {}\nwhere {how}",
                    command_line(schema, &command)
                )
            })?;
            last = command.position();
        }
    }
    Ok(())
}

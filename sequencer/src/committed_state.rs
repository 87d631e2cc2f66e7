//! The state of the committed history, as far as a new leader needs it: how to continue the streams, and what is defined.

use anyhow::Context;
use archive::SnapshotMetadata;
use cluster::{StreamState, StreamUpdate};
use node::FoundingCommand;
use node::configuration::Definitions;
use wire::frame::{FRAME_HEADER_LEN, Origin};
use wire::{
    Command, CommandKind, Event, Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, SourceSeq, prelude,
};

/// The first kind of administrative commands.
const FIRST_ADMINISTRATIVE: u8 = 0x40;

/// What one frame changes in [`CommittedState`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FrameUpdate {
    entry: StreamUpdate,
    administration: Option<Administration>,
    begins: bool,
}

/// An administrative command.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Administration {
    kind: u8,
    body: Box<[u8]>,
    /// A sequencer stamped it by itself; no operator has ordered it.
    own: bool,
}

impl FrameUpdate {
    /// The update of this frame.
    pub(crate) fn from_frame(frame: &Frame<'_>) -> Self {
        let header = frame.header();
        let is_administrative = header.kind >= FIRST_ADMINISTRATIVE;
        let administration = is_administrative.then(|| Administration {
            kind: header.kind,
            body: frame.parts().0.into(),
            own: { header.source_seq } == SourceSeq(0),
        });
        let kind = CommandKind::of(header.kind);
        let begins = matches!(kind, Some(CommandKind::EpochStart | CommandKind::RulesVersion));
        Self { entry: StreamUpdate::from_frame(frame), administration, begins }
    }
}

/// A pure function of the frames up to some position, or of a snapshot and the frames behind it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CommittedState {
    pub(crate) ledger: StreamState,
    /// What the log defines.
    pub(crate) definitions: Definitions,
    /// The administrative commands of sequencers at the end of the log. A leader may have been lost before it stamped the
    /// rest of a group.
    last: Vec<Administration>,
}

impl CommittedState {
    /// The state in a snapshot.
    pub(crate) fn restore(snapshot: &SnapshotMetadata) -> anyhow::Result<Self> {
        let ledger = StreamState::read(snapshot.ledger())?;
        let mut definitions = Definitions::default();
        let mut rest = snapshot.definitions();
        while !rest.is_empty() {
            let bytes = prelude::peek(rest).ok().and_then(|first| rest.get(..first.length.into()));
            let bytes = bytes.context("the definitions end within an event")?;
            rest = &rest[bytes.len()..];
            // A later release may have events that this one cannot read.
            if let Ok(event) = Event::read(bytes)
                && let Ok(data) = event.data()
            {
                definitions.handle_attached(&data, event.attachments());
            }
        }
        Ok(Self { ledger, definitions, last: Vec::new() })
    }

    /// Applies the next frame.
    pub(crate) fn apply(&mut self, update: FrameUpdate) {
        self.ledger.apply(update.entry);
        match update.administration {
            Some(command) => {
                if let Ok(command) = Command::read(command.kind, &command.body) {
                    self.definitions.handle_command(&command);
                }
                if command.own {
                    self.last.push(command);
                } else {
                    self.last.clear();
                }
            }
            None if update.begins => {}
            None => self.last.clear(),
        }
    }

    /// The rest of a group of commands of which the last leader has stamped only the first ones. Empty if it has stamped
    /// none or all.
    pub(crate) fn missing_commands(&self, commands: &[FoundingCommand]) -> Vec<FoundingCommand> {
        let (there, missing): (Vec<FoundingCommand>, Vec<FoundingCommand>) =
            commands.iter().partition(|founding| self.last.contains(&Administration::of(founding)));
        if there.is_empty() { Vec::new() } else { missing }
    }
}

impl Administration {
    fn of(founding: &FoundingCommand) -> Self {
        let mut frame = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(0),
            incarnation: Incarnation(0),
            source_seq: SourceSeq(0),
            received: Nanos(0),
        };
        let length = founding.write(&mut frame, origin);
        let kind = wire::frame::kind_of(&frame).expect("it was just written");
        Self { kind: kind as u8, body: frame[FRAME_HEADER_LEN..length].into(), own: true }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node::Configuration;
    use wire::command::{CommitStart, EpochOpen, EpochStart, LoggerMember, MAX_LOGGERS, Tick};
    use wire::{CommandBody, Epoch, Position, frame};

    const MARKET: &str = "\n[[account]]\nid = 3\nparticipant = 1\nmoney = [{ currency = \"USD\", amount = \"5\" }]\nshares = [{ symbol = \"AMZN\", qty = 7 }]\n";

    fn described(more: &str) -> Configuration {
        let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster.toml");
        let text = std::fs::read_to_string(&path).expect("the default cluster");
        Configuration::parse(&path, &(text + more)).expect("a good cluster")
    }

    /// A log and its state.
    #[derive(Clone, Default)]
    struct History {
        state: CommittedState,
        at: Position,
    }

    impl History {
        fn stamp(&mut self, write: impl FnOnce(&mut [u8; MAX_FRAME_LEN], Origin) -> usize) {
            let origin = Origin {
                source: NodeId(1),
                incarnation: Incarnation(0),
                source_seq: SourceSeq(0),
                received: Nanos(1),
            };
            let mut bytes = [0; MAX_FRAME_LEN];
            let length = write(&mut bytes, origin);
            self.at = frame::stamp(&mut bytes[..length], self.at, Epoch(1), Nanos(1));
            self.state.apply(FrameUpdate::from_frame(&Frame::read(&bytes[..length]).expect("just stamped")));
        }

        fn append(&mut self, body: &impl CommandBody) {
            self.stamp(|to, origin| frame::write(to, origin, body));
        }

        fn begin_epoch(&mut self) {
            let Position { epoch, seq, chain } = self.at;
            self.append(&EpochStart {
                parent_epoch: epoch,
                sequencer: NodeId(1),
                logger_count: 1,
                parent_seq: seq,
                parent_chain: chain,
                nonce: 1,
                cluster: 1,
                loggers: [LoggerMember::default(); MAX_LOGGERS],
                opening: CommitStart::AtStart,
                adopted: Default::default(),
                reserved: [0; 6],
            });
        }

        fn found(&mut self, commands: &[FoundingCommand]) {
            commands.iter().for_each(|founding| self.stamp(|to, origin| founding.write(to, origin)));
        }
    }

    #[test]
    fn a_new_account_gets_its_initial_balances_once_though_a_leader_is_lost_before_the_last() {
        let mut founded = History::default();
        founded.found(&described("").founding());
        founded.append(&EpochOpen {});
        let added = described(MARKET).compare(&founded.state.definitions).additions;
        let [account] = &added[..] else { panic!("one account is new: {added:?}") };
        assert_eq!(account.commands.len(), 3);
        for stamped in 0..=account.commands.len() {
            let mut history = founded.clone();
            history.found(&account.commands[..stamped]);
            // The next leader begins its epoch.
            history.begin_epoch();
            let rest = history.state.missing_commands(&account.commands);
            let again = described(MARKET).compare(&history.state.definitions).additions;
            if stamped == 0 {
                assert_eq!((rest.len(), again.len()), (0, 1));
            } else {
                assert_eq!((rest.as_slice(), again.len()), (&account.commands[stamped..], 0));
            }
            // Once another command follows, the group was complete.
            history.append(&Tick {});
            assert_eq!(history.state.missing_commands(&account.commands), []);
        }
    }
}

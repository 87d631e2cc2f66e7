//! Tracks the definitions in the log, so that a new leader knows which configuration entries are missing.

use app::{Logged, OwnCommand};
use exchange_config::{Definitions, FoundingCommand};
use exchange_messages::{Command, ExchangeEvent};
use wire::frame::{FRAME_HEADER_LEN, Origin};
use wire::{AttachmentBuffer, Event, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, SourceSeq, prelude};

/// The reference data (instruments, accounts and so on) that the log has defined up to some position. It is
/// built only from the log's frames, or from a snapshot and the frames after it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Defined {
    pub(crate) definitions: Definitions,
    /// The limit on the age of orders. Snapshots' definitions lack it, so it may be unknown although it is
    /// set.
    pub(crate) max_order_age: Option<Nanos>,
    /// The unbroken series of administrative commands at the end of the log that sequencers issued
    /// themselves. They reveal whether a leader failed partway through the commands of one configuration
    /// entry.
    last: Vec<Logged>,
}

impl Defined {
    /// Rebuilds the state from the definition events in a snapshot.
    pub(crate) fn restore(events: &[u8]) -> Self {
        let mut definitions = Definitions::default();
        for bytes in prelude::messages(events) {
            // Skip events that cannot be decoded, since a newer release may have written them.
            if let Ok(event) = Event::read(bytes)
                && let Ok(data) = event.data()
            {
                definitions.handle_attached(&data, event.attachments());
            }
        }
        Self { definitions, max_order_age: None, last: Vec::new() }
    }

    /// Applies the next frame.
    pub(crate) fn apply(&mut self, frame: &Logged) {
        if let Logged::Administration { kind, body, .. } = frame
            && let Ok(command) = Command::read(*kind, body)
        {
            self.definitions.handle_command(&command);
            if let Command::SetMaxOrderAge(command) = command {
                self.max_order_age = Some(command.limit);
            }
        }
        match frame {
            Logged::Administration { is_own: true, .. } => self.last.push(frame.clone()),
            Logged::Beginning => {}
            _ => self.last.clear(),
        }
    }

    /// If the previous leader sequenced only part of `commands`, returns the rest. The result is empty if it
    /// sequenced none or all of them.
    pub(crate) fn missing_commands(&self, commands: &[FoundingCommand]) -> Vec<FoundingCommand> {
        let (there, missing): (Vec<FoundingCommand>, Vec<FoundingCommand>) =
            commands.iter().partition(|founding| {
                let OwnCommand { kind, body, .. } = encode(founding);
                self.last.contains(&Logged::Administration { kind, body: body.into(), is_own: true })
            });
        if there.is_empty() { Vec::new() } else { missing }
    }
}

/// Encodes a founding command (one that defines a configuration entry) for the sequencer, without
/// attachments.
#[must_use]
pub fn encode(founding: &FoundingCommand) -> OwnCommand {
    let mut frame = [0; MAX_FRAME_LEN];
    let origin = Origin {
        source: NodeId(0),
        incarnation: Incarnation(0),
        source_seq: SourceSeq(0),
        received: Nanos(0),
    };
    let length = founding.write(&mut frame, origin);
    let kind = wire::frame::header_of(&frame).expect("it was just written").kind;
    OwnCommand {
        kind,
        body: frame[FRAME_HEADER_LEN..length].into(),
        attachments: AttachmentBuffer::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_config::ExchangeConfiguration as _;
    use node::Configuration;
    use wire::command::{CommitStart, EpochOpen, EpochStart, LoggerMember, MAX_LOGGERS, Tick};
    use wire::{CommandBody, Epoch, Frame, Position, frame};

    const MARKET: &str = "\n[[account]]\nid = 3\nparticipant = 1\nmoney = [{ currency = \"USD\", amount = \"5\" }]\nshares = [{ symbol = \"AMZN\", qty = 7 }]\n";

    fn described(more: &str) -> Configuration {
        let path =
            std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/examples/one-machine.toml");
        let text = std::fs::read_to_string(&path).expect("the default cluster");
        Configuration::parse(&path, &(text + more)).expect("a good cluster")
    }

    /// A log and its state.
    #[derive(Clone, Default)]
    struct History {
        state: Defined,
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
            self.state.apply(&Logged::of(&Frame::read(&bytes[..length]).expect("just stamped")));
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
        founded.found(&described("").venue().founding());
        founded.append(&EpochOpen {});
        let added = described(MARKET).venue().compare(&founded.state.definitions).additions;
        let [account] = &added[..] else { panic!("one account is new: {added:?}") };
        assert_eq!(account.commands.len(), 3);
        for stamped in 0..=account.commands.len() {
            let mut history = founded.clone();
            history.found(&account.commands[..stamped]);
            // The next leader begins its epoch.
            history.begin_epoch();
            let rest = history.state.missing_commands(&account.commands);
            let again = described(MARKET).venue().compare(&history.state.definitions).additions;
            if stamped == 0 {
                assert_eq!((rest.len(), again.len()), (0, 1));
            } else {
                assert_eq!((rest.as_slice(), again.len()), (&account.commands[stamped..], 0));
            }
            // Once an unrelated command follows, the group is treated as complete.
            history.append(&Tick {});
            assert_eq!(history.state.missing_commands(&account.commands), []);
        }
    }
}

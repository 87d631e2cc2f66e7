//! Quarantine: engines skip a command that makes them panic, once an operator has requested it.

use serde::{Deserialize, Serialize};
use wire::{NodeId, OperatorName, Position, ReasonText};

/// The maximum number of quarantined commands: the list must fit in one datagram.
pub const MAX_QUARANTINED: usize = 16;
/// The maximum length of a reported panic message in bytes.
pub const MAX_PANIC_MESSAGE_BYTES: usize = 240;

/// A quarantined command: engines skip it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Quarantine {
    /// The command's full position. The sequence number alone could refer to a different command in another
    /// history.
    pub position: Position,
    /// The operator who requested it.
    pub by: OperatorName,
    /// The operator's reason.
    pub why: ReasonText,
}

/// An engine's report that it has stopped just before a command that previously made it panic.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StoppedEngine {
    /// Identifies the engine's process.
    pub token: u64,
    /// The position of the command.
    pub at: Position,
    /// The panic message, at most [`MAX_PANIC_MESSAGE_BYTES`] long.
    pub panic_message: String,
    /// The command's frame. Attachments are omitted if the frame is long.
    pub frame: Vec<u8>,
}

/// Why the supervisors reject a quarantine request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum QuarantineRefusal {
    /// An engine has already executed the command, so clients may have seen its result.
    #[error(
        "engine {engine} has executed it (it is at frame {}): clients may know its result, and engines that leave it out would \
         differ. Find out why the other engine cannot execute it: another build, another machine?",
        at.seq
    )]
    Executed {
        /// The engine.
        engine: NodeId,
        /// Its position.
        at: Position,
    },
    /// No live engine has stopped at the command.
    #[error(
        "no running engine stops before it: start the engine that panicked, and name the frame that it reports"
    )]
    NoEngineStopped,
    /// An engine has stopped before another command.
    #[error("engine {engine} stops before frame {}, not before this one", at.seq)]
    StoppedElsewhere {
        /// The engine.
        engine: NodeId,
        /// The position of that command.
        at: Position,
    },
    /// Too many commands are quarantined.
    #[error(
        "{MAX_QUARANTINED} commands are quarantined, and there is no capacity for more: run a build that can execute it"
    )]
    Full,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::{decode, encode};
    use crate::message::{Envelope, Message};
    use wire::{Chain, Epoch, MAX_FRAME_LEN, Seq};

    fn fits(message: Message) {
        let envelope = Envelope { cluster: u64::MAX, from: NodeId(u16::MAX), message };
        let bytes = encode(&envelope).expect("it fits a datagram");
        assert_eq!(decode::<Envelope>(&bytes), Ok(envelope));
    }

    #[test]
    fn the_longest_list_and_the_longest_report_fit_in_a_datagram() {
        let position = Position { epoch: Epoch(u32::MAX), seq: Seq(u64::MAX), chain: Chain(u64::MAX) };
        let quarantine = Quarantine {
            position,
            by: OperatorName::new(&[b'n'; OperatorName::MAX]).unwrap(),
            why: ReasonText::new(&[b'w'; ReasonText::MAX]).unwrap(),
        };
        fits(Message::Quarantined(vec![quarantine; MAX_QUARANTINED]));
        fits(Message::EngineStopped(StoppedEngine {
            token: u64::MAX,
            at: position,
            panic_message: "w".repeat(MAX_PANIC_MESSAGE_BYTES),
            frame: vec![255; MAX_FRAME_LEN],
        }));
    }
}

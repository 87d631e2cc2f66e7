//! An exchange is founded once: the next leader stamps the missing commands, and none twice.

use cluster::{StreamState, StreamUpdate};
use exchange_config::{ExchangeConfiguration as _, FoundingCommand};
use node::Configuration;
use sequencer::Stamper;
use std::path::Path;
use wire::command::{CommitStart, EpochOpen, EpochStart, LoggerMember, MAX_LOGGERS, RulesVersion, Tick};
use wire::*;

fn founding() -> Vec<FoundingCommand> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/examples/one-machine.toml");
    Configuration::load(&path).unwrap().venue().founding()
}

/// A log over several epochs.
#[derive(Default)]
struct History {
    log: Vec<Vec<u8>>,
}

impl History {
    fn ledger(&self) -> StreamState {
        let mut ledger = StreamState::default();
        self.log
            .iter()
            .for_each(|bytes| ledger.apply(StreamUpdate::from_frame(&Frame::read(bytes).unwrap())));
        ledger
    }

    fn last(&self) -> Position {
        self.log.last().map_or(Position::GENESIS, |bytes| Frame::read(bytes).unwrap().position())
    }

    /// An epoch whose leader stamps the founding commands and is lost after `at_most` frames.
    fn epoch(&mut self, founding: &[FoundingCommand], at_most: usize) {
        let (ledger, parent) = (self.ledger(), self.last());
        let epoch = Epoch(parent.epoch.0 + 1);
        let mut stamper = Stamper::new(NodeId(1), epoch, parent, ledger.timestamp());
        let mut new = Vec::new();
        let mut out = |bytes: &[u8]| new.push(bytes.to_vec());
        let start = EpochStart {
            parent_epoch: parent.epoch,
            sequencer: NodeId(1),
            logger_count: 1,
            parent_seq: parent.seq,
            parent_chain: parent.chain,
            nonce: 1,
            cluster: 1,
            loggers: [LoggerMember::default(); MAX_LOGGERS],
            opening: CommitStart::AtStart,
            adopted: Default::default(),
            reserved: [0; 6],
        };
        stamper.stamp_command(Nanos(1), &start, &mut out);
        if !ledger.has_rules() {
            stamper.stamp_command(Nanos(1), &RulesVersion { rules: Rules(1), reserved: [0; 4] }, &mut out);
        }
        for founding in founding.iter().skip(ledger.founding_commands()) {
            stamper.stamp_encoded(Nanos(1), &exchange_control::encode(founding), &mut out);
        }
        new.truncate(at_most);
        self.log.extend(new);
    }

    fn stamp_command<B: CommandBody>(&mut self, body: &B) {
        let last = self.last();
        let epoch = Epoch(last.epoch.0 + 1);
        let mut stamper = Stamper::new(NodeId(1), epoch, last, Nanos(1));
        let log = &mut self.log;
        stamper.stamp_command(Nanos(1), body, &mut |bytes| log.push(bytes.to_vec()));
    }

    /// The bodies of the administrative commands.
    fn founded(&self) -> Vec<Vec<u8>> {
        let bodies = self.log.iter().filter(|bytes| bytes[6] >= 0x40);
        bodies.map(|bytes| bytes[frame::FRAME_HEADER_LEN..].to_vec()).collect()
    }
}

#[test]
fn an_exchange_is_founded_once_and_in_order_though_its_first_leaders_are_lost() {
    let founding = founding();
    let mut whole = History::default();
    whole.epoch(&founding, usize::MAX);
    assert_eq!(whole.founded().len(), founding.len());
    for first in 0..founding.len() + 2 {
        for second in 0..founding.len() + 2 {
            let mut history = History::default();
            history.epoch(&founding, first);
            history.epoch(&founding, second);
            history.epoch(&founding, usize::MAX);
            assert_eq!(history.founded(), whole.founded(), "lost after {first} and {second} frames");
        }
    }
}

#[test]
fn a_leader_with_another_configuration_does_not_found_the_exchange_again() {
    let founding = founding();
    for begun in [
        |history: &mut History| history.stamp_command(&Tick {}),
        |history: &mut History| history.stamp_command(&EpochOpen {}),
    ] {
        let mut history = History::default();
        history.epoch(&founding[..3], usize::MAX);
        begun(&mut history);
        history.epoch(&founding, usize::MAX);
        assert_eq!(history.founded().len(), 3);
    }
}

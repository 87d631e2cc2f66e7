//! The first frames of a history.

use super::SEQUENCER;
use test_exchange::support::{ACME, ALICE, BOB, GATEWAY, INCARNATION, Log, define, logon};
use wire::command::{CommitStart, EpochStart, LoggerMember, MAX_LOGGERS, RulesVersion};
use wire::{Epoch, Incarnation, Position, Rules};

/// The first frame of an epoch whose parent is the log's last frame.
pub fn start_epoch(log: &mut Log, epoch: u32) -> Vec<u8> {
    let Position { epoch: parent_epoch, seq: parent_seq, chain: parent_chain } = log.last;
    log.epoch = Epoch(epoch);
    let body = EpochStart {
        parent_epoch,
        sequencer: SEQUENCER,
        logger_count: 0,
        parent_seq,
        parent_chain,
        nonce: u64::from(epoch),
        cluster: 5,
        loggers: [LoggerMember::default(); MAX_LOGGERS],
        opening: CommitStart::AtStart,
        adopted: Default::default(),
        reserved: [0; 6],
    };
    log.stamp(SEQUENCER, Incarnation(0), &body)
}

/// The start of epoch 1, the newest rules, an instrument, and two sessions.
pub fn opening(log: &mut Log) -> Vec<Vec<u8>> {
    opening_under(exchange::RULES, log)
}

/// The same for tests of earlier rules.
pub fn opening_under(rules: Rules, log: &mut Log) -> Vec<Vec<u8>> {
    vec![
        start_epoch(log, 1),
        log.stamp(SEQUENCER, Incarnation(0), &RulesVersion { rules, reserved: [0; 4] }),
        log.stamp(GATEWAY, INCARNATION, &define(ACME, b"ACME")),
        log.stamp(GATEWAY, INCARNATION, &logon(ALICE)),
        log.stamp(GATEWAY, INCARNATION, &logon(BOB)),
    ]
}

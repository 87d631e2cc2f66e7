//! The commands of a shared frame are checked one by one, and sequenced together or not at all.

use crate::command_order::{Bench, command, instance, nth};
use cluster::GatewayInstance;
use exchange_messages::command::CancelOrder;
use exchange_messages::terms::Side;
use exchange_messages::{ClOrdId, InstrumentId};
use sequencer::ViolationKind;
use std::ops::RangeInclusive;
use wire::frame::FRAME_HEADER_LEN;
use wire::shared_frame::{FrameBuilder, PLACEHOLDER};
use wire::{Frame, FrameError, Nanos, SessionId, prelude};

/// What a gateway sends for these commands: their placeholders, and then their frame.
fn shared(instance: GatewayInstance, numbers: RangeInclusive<u64>) -> Vec<Vec<u8>> {
    let id = ClOrdId::new(b"id").unwrap();
    let cancel = CancelOrder {
        session: SessionId(1),
        client_seq: 0,
        instrument: InstrumentId(1),
        side: Side::Buy,
        reserved: [0; 3],
        cl_ord_id: id,
        orig_cl_ord_id: id,
    };
    let mut builder = FrameBuilder::default();
    for number in numbers.clone() {
        assert!(builder.add(&Frame::read(&command(instance, number, &cancel)).unwrap()));
    }
    let placeholders = numbers.skip(1).map(|_| PLACEHOLDER.to_vec());
    placeholders.chain([builder.finish().unwrap().to_vec()]).collect()
}

fn opened(instances: &[GatewayInstance]) -> Bench {
    let mut bench = Bench::new(64);
    instances.iter().for_each(|instance| bench.send(0, *instance, 1, &[nth(*instance, 1)]).unwrap());
    bench
}

#[test]
fn a_resent_frame_is_sequenced_once_also_by_the_next_leader() {
    let one = instance(5, 1);
    let mut bench = opened(&[one]);
    let (first, second) = (shared(one, 2..=4), shared(one, 5..=6));
    bench.send(1, one, 2, &first).unwrap();
    bench.send(2, one, 2, &first).unwrap();
    // Only the placeholder of the second frame reaches the old leader.
    bench.send(3, one, 5, &second[..1]).unwrap();
    assert_eq!(bench.stamped_of(one), [1, 2, 3, 4]);
    bench.begin_next_epoch();
    bench.send(4, one, 2, &[first, second].concat()).unwrap();
    assert_eq!((bench.stamped_of(one), bench.core.position().seq.0), (vec![1, 2, 3, 4, 5, 6], 6));
}

#[test]
fn one_invalid_command_keeps_its_whole_frame_out_of_the_log() {
    let one = instance(5, 1);
    let (mut bench, mut messages) = (opened(&[one]), shared(one, 2..=4));
    let frame = messages.last_mut().unwrap();
    // The last command claims to be a new order, which has another length.
    let last_kind = frame.len() - (frame.len() - FRAME_HEADER_LEN) / 3 + 1;
    frame[last_kind] = exchange_messages::CommandKind::NewOrder as u8;
    prelude::seal(frame);
    let violation = bench.send(1, one, 2, &messages).unwrap_err();
    assert!(matches!(violation.kind, ViolationKind::Unreadable(FrameError::Body { .. })), "{violation}");
    assert_eq!(bench.stamped_of(one), [1]);
}

#[test]
fn a_frame_must_cover_exactly_the_numbers_of_its_placeholders() {
    let one = instance(5, 1);
    let repeating = [vec![nth(one, 2)], shared(one, 2..=4)[1..].to_vec()].concat();
    let skipping = [vec![PLACEHOLDER.to_vec()], shared(one, 3..=4)].concat();
    for (messages, stamped) in [(repeating, vec![1, 2]), (skipping, vec![1])] {
        let mut bench = opened(&[one]);
        assert_eq!(bench.send(1, one, 2, &messages).unwrap_err().kind, ViolationKind::OtherOrigin);
        assert_eq!(bench.stamped_of(one), stamped);
    }
}

#[test]
fn capacity_counts_commands_and_gateways_take_turns_at_it() {
    let (one, other) = (instance(5, 1), instance(6, 1));
    let mut bench = opened(&[one, other]);
    bench.room = 0;
    for instance in [one, other] {
        bench.send(1, instance, 2, &[shared(instance, 2..=6), shared(instance, 7..=11)].concat()).unwrap();
    }
    for expected in [(6, 1), (6, 6), (11, 6), (11, 11)] {
        let log = &mut bench.log;
        assert_eq!(bench.core.drain(Nanos(2), 2, &mut |frame| log.push(frame.to_vec())), Ok(5));
        assert_eq!((bench.stamped_of(one).len(), bench.stamped_of(other).len()), expected);
    }
}

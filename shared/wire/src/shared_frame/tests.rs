use super::*;
use crate::frame::{Origin, stamp, write_body};
use crate::{Epoch, Incarnation, MAX_FRAME_LEN, Nanos, NodeId};
use proptest::prelude::*;

const BEFORE: Position = Position { epoch: Epoch(2), seq: Seq(40), chain: Chain(77) };
const ORIGIN: Origin =
    Origin { source: NodeId(3), incarnation: Incarnation(4), source_seq: SourceSeq(10), received: Nanos(5) };

fn command(origin: Origin, kind: u8, body: &[u8]) -> Vec<u8> {
    let mut bytes = [0; MAX_FRAME_LEN];
    let length = write_body(&mut bytes, origin, kind, body);
    bytes[..length].to_vec()
}

/// The request that comes `nth` after the first.
fn request(nth: usize, body: &[u8]) -> Vec<u8> {
    command(Origin { source_seq: SourceSeq(10 + nth as u64), ..ORIGIN }, 0x20 + nth as u8 % 3, body)
}

fn add(builder: &mut FrameBuilder, command: &[u8]) -> bool {
    builder.add(&Frame::read(command).unwrap())
}

/// A frame of `count` requests that is sequenced after `BEFORE`.
fn sequenced(count: usize) -> Vec<u8> {
    let mut builder = FrameBuilder::default();
    assert!((0..count).all(|nth| add(&mut builder, &request(nth, &[nth as u8; 9]))));
    let mut bytes = builder.finish().unwrap().to_vec();
    stamp(&mut bytes, BEFORE, Epoch(2), Nanos(9));
    bytes
}

/// The sequence numbers of the commands after `previous`, as far as each follows the one before.
fn followed(frame: &[u8], mut previous: Position) -> Vec<u64> {
    let (mut commands, mut numbers) =
        (Frame::read(frame).unwrap().commands().unwrap().after(previous), vec![]);
    while let Some(command) = commands.next_command().filter(|command| command.follows(previous)) {
        previous = command.position();
        numbers.push(previous.seq.0);
    }
    numbers
}

#[test]
fn a_shared_frame_has_the_documented_format() {
    let mut builder = FrameBuilder::default();
    assert!(add(&mut builder, &request(0, b"ab")) && add(&mut builder, &request(1, b"c")));
    let bytes = builder.finish().unwrap();
    assert_eq!(bytes[4..8], [63, 0, 0x3E, 3], "length, kind and version");
    assert_eq!(
        bytes[32..48],
        [11, 0, 0, 0, 0, 0, 0, 0, 3, 0, 1, 0, 0, 0, 0, 0],
        "last number, gateway, count"
    );
    assert_eq!(bytes[56..], [2, 0x20, b'a', b'b', 1, 0x21, b'c']);
    assert!(Frame::read(bytes).is_ok());
    assert_eq!(builder.finish(), None);
}

#[test]
fn a_lone_command_keeps_its_own_frame() {
    let (mut builder, lone) = (FrameBuilder::default(), request(0, b"order"));
    assert!(add(&mut builder, &lone));
    assert_eq!(builder.finish(), Some(&lone[..]));
}

#[test]
fn a_command_that_the_header_would_not_describe_is_refused() {
    let next = Origin { source_seq: SourceSeq(11), ..ORIGIN };
    let others = [
        command(Origin { received: Nanos(6), ..next }, 0x20, b"later"),
        command(Origin { incarnation: Incarnation(5), ..next }, 0x20, b"restarted"),
        command(Origin { source_seq: SourceSeq(12), ..next }, 0x20, b"after a gap"),
        command(next, 0x11, b"no request"),
        command(next, SHARED_KIND, b"nested"),
    ];
    let mut builder = FrameBuilder::default();
    assert!(add(&mut builder, &request(0, b"first")));
    assert!(others.iter().all(|other| !add(&mut builder, other)));
    assert_eq!(builder.finish(), Some(&request(0, b"first")[..]));
}

#[test]
fn each_command_has_its_own_sequence_number() {
    let bytes = sequenced(3);
    let frame = Frame::read(&bytes).unwrap();
    assert_eq!((frame.header().first_seq(), frame.position().seq), (Seq(41), Seq(43)));
    assert!(frame.follows(BEFORE));
    assert_eq!(followed(&bytes, BEFORE), [41, 42, 43]);
    let covered = [40, 41, 43, 44].map(|seq| frame.position_of(Seq(seq)).is_some());
    assert_eq!(covered, [false, true, true, false]);
}

#[test]
fn execution_can_resume_within_a_frame_but_only_in_its_history() {
    let bytes = sequenced(3);
    let frame = Frame::read(&bytes).unwrap();
    let within = frame.position_of(Seq(41)).unwrap();
    assert_eq!(followed(&bytes, within), [42, 43]);
    for other in
        [Position { chain: Chain(1), ..within }, Position { chain: Chain(1), ..BEFORE }, frame.position()]
    {
        assert!(!frame.extends(other));
        assert_eq!(followed(&bytes, other), [0; 0], "after {other}");
    }
}

#[test]
fn a_shortened_frame_equals_one_that_never_had_the_later_commands() {
    let bytes = sequenced(3);
    let shortened = |last| Frame::read(&bytes).unwrap().shortened(BEFORE, Seq(last));
    assert_eq!([41, 42].map(shortened), [Some(sequenced(1)), Some(sequenced(2))]);
    assert_eq!([40, 43].map(shortened), [None, None]);
}

proptest! {
    #[test]
    fn the_commands_of_a_frame_are_those_that_were_added(
        bodies in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..=200), 1..80),
        longest in 0..=200_usize,
    ) {
        let requests = bodies.iter().enumerate().map(|(nth, body)| request(nth, &body[..body.len().min(longest)]));
        let mut builder = FrameBuilder::default();
        let added: Vec<_> = requests.take_while(|request| add(&mut builder, request)).collect();
        let frame = Frame::read(builder.finish().unwrap()).unwrap();
        prop_assert!(frame.bytes().len() + (added.len() - 1) * PLACEHOLDER_BLOCK_LEN <= MAX_BLOCKS_LEN);
        let (mut commands, mut found) = (frame.commands().unwrap(), Vec::new());
        while let Some(command) = commands.next_command() {
            found.push(command.to_checksummed());
        }
        prop_assert_eq!(found, added);
    }

    #[test]
    fn a_changed_frame_is_rejected_or_yields_as_many_commands_as_it_covers(
        changes in prop::collection::vec((8..FRAME_HEADER_LEN + 44, any::<u8>()), 1..4),
    ) {
        let mut bytes = sequenced(4);
        changes.iter().for_each(|(at, value)| bytes[*at] = *value);
        let frame = Frame::read_verified(&bytes).unwrap();
        if let Ok(commands) = frame.commands() {
            let (mut commands, mut count) = (commands.after(BEFORE), 0);
            while commands.next_command().is_some() {
                count += 1;
            }
            prop_assert_eq!(count, frame.header().command_count());
        }
    }
}

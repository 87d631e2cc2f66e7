//! Runs the fuzz target over damaged messages of every template, so that it cannot rot.

#[allow(unreachable_pub, reason = "the file belongs to the fuzz target")]
#[path = "../../fuzz/src/lib.rs"]
mod target;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use sbe::session::Heartbeat;
use sbe::{ClientMessage, GatewayMessage, Message};
use std::collections::BTreeSet;

/// A message of this template whose bytes are mostly 0, 1 and null, so that enums, counts and lengths are often valid.
fn message(template: u8, block_len: u8, random: &mut SmallRng) -> Vec<u8> {
    let mut bytes = Vec::new();
    Heartbeat { reply: true }.encode(&mut bytes);
    bytes.truncate(14);
    bytes.extend((0..block_len).map(|_| if random.random_ratio(1, 12) { u8::MAX } else { 1 }));
    let mut byte = || if random.random_ratio(1, 6) { random.random_range(0..60) } else { 0 };
    bytes.extend((0..120).map(|_| byte()));
    let len = u32::try_from(bytes.len()).unwrap();
    bytes[..4].copy_from_slice(&len.to_be_bytes());
    (bytes[6], bytes[8]) = (block_len, template);
    for _ in 0..random.random_range(0..3) {
        let at = random.random_range(0..bytes.len());
        bytes[at] = random.random();
    }
    bytes
}

#[test]
fn no_bytes_break_the_decoder_and_every_message_survives_a_round_trip() {
    let (mut random, mut decoded) = (SmallRng::seed_from_u64(45), BTreeSet::new());
    for round in 0..20_000_u32 {
        let (template, block_len) = ((round % 57) as u8, random.random());
        let bytes = [message(template, block_len, &mut random), message(4, 1, &mut random)].concat();
        target::run(&bytes);
        if let Ok(Some(frame)) = sbe::scan(&bytes)
            && (ClientMessage::decode(frame).is_ok() || GatewayMessage::decode(frame).is_ok())
        {
            decoded.insert(frame.header.template);
        }
    }
    assert_eq!(decoded.len(), sbe::schema().matches("<sbe:message ").count(), "{decoded:?}");
}

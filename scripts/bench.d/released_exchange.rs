//! `exchange/core/benches/flow/current.rs` for release `45bf03f1`.

use exchange::{Exchange, LOOKAHEAD, Replica};
use wire::Frame;
use wire::event::{self, PublishingEngine};

/// One cycle of its matching thread.
pub(crate) fn execute_cycle<'a>(
    replica: &mut Replica<Exchange>,
    frames: impl Iterator<Item = &'a [u8]> + Clone,
    publisher: PublishingEngine,
    mut publish: impl FnMut(&[u8]),
) {
    let mut ahead = frames.clone().skip(1);
    for (at, bytes) in frames.enumerate() {
        for next in ahead.by_ref().take(if at == 0 { LOOKAHEAD } else { 1 }) {
            replica.announce(&Frame::read_verified(next).expect("it was stamped"));
        }
        replica.apply(&Frame::read_verified(bytes).expect("it was stamped")).expect("it follows");
        let last_report = event::last_report(replica.events());
        for (index, bytes) in replica.events_mut().enumerate() {
            if last_report == Some(index) {
                event::mark_last_report(bytes);
            }
            event::set_publisher(bytes, publisher);
            publish(bytes);
        }
    }
}

pub(crate) fn set_up_all_features(_: &mut crate::flow::BenchExchange) -> bool {
    false
}

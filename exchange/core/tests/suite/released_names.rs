//! The released items that are defined in `app`. `cargo semver-checks` follows no export into another crate, and reports them as missing.

#![allow(deprecated, reason = "the former names stay usable")]

use exchange::{
    Behind, Divergence, EventSink, Mark, ReplicaCheckpoint, UnknownRules, machine, replica, sink,
};
use wire::event::TradingDayBegan;
use wire::{Nanos, Position, ReportSeq, SessionId};

// Each with all its paths, variants and fields.
const _: fn(Divergence) = |(replica::Divergence::DoesNotFollow { .. }
                           | Divergence::Unreadable { .. }
                           | Divergence::UnknownRules { .. })| ();
const _: fn(Mark) -> replica::Mark = |Mark { at, digest, outbound }| Mark { at, digest, outbound };
const _: fn(replica::Behind) -> replica::ReplicaCheckpoint =
    |Behind { position, digest, outbound, ledger }| ReplicaCheckpoint { position, digest, outbound, ledger };
const _: fn(UnknownRules) -> machine::UnknownRules =
    |UnknownRules { asked, known }| UnknownRules { asked, known };

#[test]
fn constants_functions_and_the_sink_work_under_their_released_names() {
    assert_eq!((exchange::MARK_EVERY, exchange::MARKS_KEPT), (replica::MARK_EVERY, replica::MARKS_KEPT));
    assert_eq!(exchange::to_announce(&[0; 1_000], 0).len(), exchange::LOOKAHEAD);

    let mut events: sink::EventSink = EventSink::with_capacity(2);
    events.begin(Position::default(), Nanos(1));
    assert!(events.is_empty());
    let (before, body) = (events.outbound(), TradingDayBegan { since: Nanos(1) });
    events.emit(SessionId(1), ReportSeq(1), &body);
    events.announce(&body);
    assert_eq!(events.iter_mut().len(), 2);
    assert_eq!((events.len(), events.iter().len(), events.outbound().0), (2, 2, before.0 + 2));
}

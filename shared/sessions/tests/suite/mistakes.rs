//! A service whose timer panics or is quarantined, or whose snapshot cannot be restored.

use crate::{DAY, Log, Sum, client};
use app::Machine;
use sessions::ServiceMachine;
use sessions::protocol::{COMMAND_KIND, Head, Kind};
use wire::frame::{self, Origin};
use wire::{ClusterCommandKind, Epoch, Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, SourceSeq};
use zerocopy::IntoBytes;

const TICK: u8 = ClusterCommandKind::Tick as u8;

fn pass_a_day(log: &mut Log) {
    log.now = log.now.saturating_add(Nanos(DAY.as_nanos() as u64));
}

/// Appends a quarantined tick or request.
fn skip(log: &mut Log, kind: u8) {
    let origin = Origin {
        source: NodeId(1),
        incarnation: Incarnation(0),
        source_seq: SourceSeq(0),
        received: log.now,
    };
    let (mut bytes, head) = ([0; MAX_FRAME_LEN], Head::new(Kind::Request, 1));
    let length =
        frame::write_body(&mut bytes, origin, kind, if kind == TICK { &[] } else { head.as_bytes() });
    frame::stamp(&mut bytes[..length], log.replica.position(), Epoch(1), log.now);
    log.replica.skip(&Frame::read(&bytes[..length]).unwrap()).unwrap();
}

#[test]
fn a_quarantine_drops_due_timers_unless_a_request_may_be_the_cause() {
    let cases: [(bool, &[u8], u64); 4] =
        [(true, &[TICK], 1), (true, &[COMMAND_KIND], 0), (true, &[COMMAND_KIND; 2], 1), (false, &[TICK], 0)];
    for (is_activated, skipped, lost) in cases {
        let (mut log, mut client) = (Log::new(), client(10));
        if is_activated {
            log.activate_revision();
        }
        log.request(&mut client, b"+\x01\x01");
        log.request(&mut client, b"+\x02\x02");
        pass_a_day(&mut log);
        skipped.iter().for_each(|kind| skip(&mut log, *kind));
        pass_a_day(&mut log);
        assert_eq!(log.request(&mut client, b""), (303 - 100 * lost).to_string(), "{skipped:?}");
        assert_eq!(log.replica.machine().lost_timers(), lost);
    }
}

#[test]
fn a_timer_that_panics_is_counted() {
    let (mut log, mut client) = (Log::new(), client(10));
    log.request(&mut client, b"+\x09\x01");
    pass_a_day(&mut log);
    log.request(&mut client, b"");
    assert_eq!((log.replica.machine().lost_timers(), log.replica.machine().panics()), (1, 1));
}

#[test]
fn a_snapshot_fails_its_check_if_the_service_cannot_restore_it() {
    let mut bytes = Vec::new();
    Log::new().replica.machine().snapshot(&mut bytes).unwrap();
    ServiceMachine::<Sum>::check_snapshot(&mut &bytes[..]).unwrap();
    bytes.push(b'x');
    ServiceMachine::<Sum>::check_snapshot(&mut &bytes[..]).unwrap_err();
}

//! The thread that verifies, once, an index of used ids whose files are not bound to each other yet.

use follower::{EventPosition, FollowError, Follower, View};
use identifiers::{Audit, DiskFile, IdEvent};
use node::Started;
use std::io;
use std::thread::JoinHandle;
use std::time::Duration;
use wire::{Event, FrameError, Outbound, Position};

const DISK_WAIT: Duration = Duration::from_micros(200);

struct AuditView(Audit<DiskFile>);

impl View for AuditView {
    type Error = FrameError;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), FrameError> {
        IdEvent::read(event, |read| self.0.handle_event(&read, || std::thread::park_timeout(DISK_WAIT)))
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}

/// Starts the audit. The thread returns whether the index has passed, or `None` if that is not known.
pub(super) fn start(started: Started, audit: Audit<DiskFile>) -> io::Result<JoinHandle<Option<bool>>> {
    std::thread::Builder::new().name("ids-audit".to_owned()).spawn(move || {
        node::process::lower_priority(node::process::BACKGROUND_NICE);
        run(&started, AuditView(audit))
    })
}

fn run(started: &Started, mut view: AuditView) -> Option<bool> {
    let after = |outbound, cause| Follower::of_node(started, EventPosition { outbound, cause });
    let mut follower = after(Outbound(0), Position::GENESIS);
    while follower.position().outbound < view.0.last_event() {
        match follower.receive(&mut view) {
            _ if started.shutdown.requested() => return None,
            Ok(_) => {}
            // The early events have been removed, so start at the oldest one left. A follower needs that event's
            // log position, which is unknown here. Pass a placeholder: the follower then fails with `Lost`, which
            // carries the real position, and the next arm restarts from there.
            Err(FollowError::Gone { first, .. }) => follower = after(first, Position::GENESIS),
            Err(FollowError::Lost { known, found, .. }) if known.cause == Position::GENESIS => {
                follower = after(known.outbound, found);
            }
            Err(error) => {
                tracing::warn!("the index of used client order ids is verified at the next start: {error}");
                return None;
            }
        }
    }
    Some(view.0.has_passed())
}

//! Asks the engine for the next slice of a large mass cancel or of a contract's settlement, once this gateway has
//! handled the previous one.

use crate::session::{ClientSessions, Out};
use exchange_messages::command::NextSlice;
use exchange_messages::{AttachmentKind, EventKind};
use frontend::Pressure;
use wire::{Event, Nanos, Seq};

/// The pause between slices. The fastest gateway sets the pace, and the one that reports to the orders' owner
/// needs this time to keep up.
const PAUSE: Nanos = Nanos::from_millis(2);

/// A request for the next slice that has not been sent yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct SliceRequest {
    pub(super) due: Nanos,
    /// The command that produced the previous slice.
    after: Seq,
    /// Whether that was a slice of a settlement, as opposed to a mass cancel.
    settles: bool,
}

impl ClientSessions {
    /// Schedules the request if `event` ends a slice.
    #[inline]
    pub(super) fn note_slice(&mut self, now: Nanos, event: &Event<'_>) {
        let kind = event.header().kind;
        if (kind == EventKind::Cancelled as u8 || kind == EventKind::ContractChanged as u8)
            && event.attachments().get(AttachmentKind::EndOfSlice).is_some()
        {
            self.work.next_slice = Some(SliceRequest {
                due: now.saturating_add(PAUSE),
                after: event.cause().seq,
                settles: kind == EventKind::ContractChanged as u8,
            });
        }
    }

    /// Sends the request if it is due. A request that cannot be sent yet is kept: the engine would continue after a
    /// timeout, but not while the log's time stands still in a closed cluster.
    pub(super) fn request_slice(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let Some(request) = self.work.next_slice.take_if(|request| request.due <= now) else { return 0 };
        // A settlement pays, so one that a closure has interrupted waits for the opening.
        let waits =
            request.settles && self.exchange.closure.is_some_and(|closure| request.after <= closure.after);
        if !self.exchange.is_open || matches!(self.commands.admission.pressure(), Pressure::Full(_)) {
            self.work.next_slice = Some(SliceRequest { due: now.saturating_add(PAUSE), ..request });
        } else if !waits {
            self.commands.send_extra(now, &NextSlice { after: request.after }, out);
        }
        1
    }
}

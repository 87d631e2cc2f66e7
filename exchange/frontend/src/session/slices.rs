//! Asks the engine for the next slice of a large mass cancel or of a contract's settlement, once this gateway has
//! handled the previous one.

use crate::session::{ClientSessions, Out};
use frontend::Pressure;
use wire::contracts::ContractEventKind;
use wire::extra::NextSlice;
use wire::{AttachmentKind, Event, EventKind, Nanos};

/// The pause between slices. The fastest gateway sets the pace, and the one that reports to the orders' owner
/// needs this time to keep up.
const PAUSE: Nanos = Nanos::from_millis(2);

impl ClientSessions {
    /// Schedules the request if `event` ends a slice.
    #[inline]
    pub(super) fn note_slice(&mut self, now: Nanos, event: &Event<'_>) {
        let kind = event.header().kind;
        if (kind == EventKind::Cancelled as u8 || kind == ContractEventKind::ContractChanged as u8)
            && event.attachments().get(AttachmentKind::EndOfSlice).is_some()
        {
            self.work.next_slice = Some((now.saturating_add(PAUSE), NextSlice { after: event.cause().seq }));
        }
    }

    /// Sends the request if it is due. If it cannot be sent, the engine continues after a timeout.
    pub(super) fn request_slice(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let Some((_, request)) = self.work.next_slice.take_if(|(due, _)| *due <= now) else { return 0 };
        if self.exchange.is_open && !matches!(self.commands.admission.pressure(), Pressure::Full(_)) {
            self.commands.send_extra(now, &request, out);
        }
        1
    }
}

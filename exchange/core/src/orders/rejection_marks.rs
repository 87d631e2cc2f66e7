//! Tells apart the causes that share a reason for a rejection. Binary clients know a fixed list of reasons, so the
//! finer cause travels as an attachment.

use super::checks::is_stop_reached;
use crate::Instrument;
use crate::exchange::CommandContext;
use exchange_messages::attachment::{StopReached, TooOld};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::Terms;
use exchange_messages::{ExchangeRules, Price};
use wire::{AttachmentBuffer, Attachments, Rules};

impl CommandContext<'_> {
    /// Notes why a stop with these terms is being rejected.
    #[cold]
    pub(crate) fn note_rejected_stop(&self, instrument: &Instrument, stop: &Terms, rules: Rules) {
        let is_reached = { stop.stop_price } > Price(0) && is_stop_reached(stop, instrument.last);
        self.has_reached_stop.set(is_reached && rules.marks_reached_stops());
    }

    /// The attachments of a rejection that has a mark: those that the request echoes, and the mark.
    #[cold]
    pub(crate) fn with_mark(
        &self,
        reason: RejectReason,
        echoed: Attachments<'_>,
    ) -> Option<AttachmentBuffer> {
        let mut all = AttachmentBuffer::default();
        all.set(echoed);
        match reason {
            TooOld::REASON if self.is_too_old => all.add(&TooOld(1)),
            RejectReason::StopPriceRefused if self.has_reached_stop.take() => all.add(&StopReached(1)),
            _ => return None,
        }
        Some(all)
    }
}

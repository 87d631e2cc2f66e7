//! Exchange-specific helpers for writing to the event sink.

use app::EventSink;
use exchange_messages::batch::Step;
use exchange_messages::event::{MoneyTransferred, OrderView, compact};
use wire::{EventBody, ReportSeq, SessionId, event};
use zerocopy::IntoBytes;

/// Emits an event about an order. The event's body must begin with an `OrderView`, so that `view` can be
/// copied straight from the stored order into the output buffer.
#[inline(always)]
pub(crate) fn emit_about<B: EventBody>(
    events: &mut EventSink,
    session: SessionId,
    report: ReportSeq,
    view: &OrderView,
    body: impl FnOnce(OrderView) -> B,
) {
    let (to, metadata) = events.add(session, report);
    let length = event::write_header::<B>(to, metadata);
    let (own, rest) = to[event::EVENT_HEADER_LEN..length].split_at_mut(size_of::<OrderView>());
    own.copy_from_slice(view.as_bytes());
    rest.copy_from_slice(&body(*view).as_bytes()[size_of::<OrderView>()..]);
}

/// Whether the last event is a compact transfer event for this session.
#[inline]
pub(crate) fn ends_with_compact(events: &EventSink, session: SessionId) -> bool {
    events.last_header().is_some_and(|last| last.kind == compact::KIND && { last.session } == session)
}

/// Begins a compact event, which packs several transfers into one event. The caller must add the first with
/// [`add_transfer`].
pub(crate) fn begin_compact(events: &mut EventSink, session: SessionId, report: ReportSeq, token: u64) {
    let (to, metadata) = events.add(session, report);
    compact::begin(to, metadata, token);
}

/// Appends a transfer to the last event, which must be a compact event (one that packs several transfers).
#[inline]
pub(crate) fn add_transfer(events: &mut EventSink, body: &MoneyTransferred, step: Step) {
    let length = compact::append(events.last_mut(compact::MAX_TRANSFER_LEN), body, step);
    events.end_last_at(length);
}

/// Addresses the last event to the agent session that sent the request on the owner's behalf.
#[inline]
pub(crate) fn mark_last_for(events: &mut EventSink, agent: SessionId) {
    events.mark_last(event::CopyOf::new(0, agent));
}

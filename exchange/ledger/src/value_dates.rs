//! Checks value dates, and says when dated money counts in the [books](exchange_messages::books).
//!
//! Closing must strand no money. A request whose money has already moved elsewhere, and the post of an older hold, are
//! therefore never rejected for their date. They count at the start of the open period instead.

use super::responses::{Rejection, Request};
use crate::Ledger;
use exchange_messages::batch::{ClosedBefore, CountsAt, LedgerRights, RefusalDetail, ValueDate};
use exchange_messages::event::RejectReason;
use exchange_messages::{AttachmentKind, ExchangeRules};
use wire::Nanos;

impl Ledger {
    /// Rejects a value date that would not count, that lies in a closed period, or that is absurdly late.
    #[inline]
    pub(super) fn check_value_date(&self, request: &Request<'_>) -> Result<(), Rejection> {
        let Some(ValueDate { at }) = request.operation.attachments.value() else { return Ok(()) };
        // A coordinator's step and a repair of the payment service book money that has moved elsewhere.
        let must_arrive = request.operation.attachments.get(AttachmentKind::Partner).is_some()
            || request.rebook.is_some()
            || request.operation.is_of_payments();
        if must_arrive || !self.rules.closes_books() {
            Ok(())
        } else if !self.settings.has_right(request.participant, LedgerRights::VALUE_DATES) {
            Err(RejectReason::NotPermitted.into())
        } else if at < { self.books.closed_before } {
            Err(RefusalDetail::BooksClosed.into())
        } else if at >= ValueDate::LIMIT {
            Err(RefusalDetail::DateTooLate.into())
        } else {
            Ok(())
        }
    }

    /// When the money of a request counts, if the request has a value date.
    #[inline]
    pub(super) fn counts_at(&self, request: &Request<'_>) -> Option<CountsAt> {
        let ValueDate { at } = request.operation.attachments.value().filter(|_| self.rules.closes_books())?;
        let counts = self.settings.has_right(request.participant, LedgerRights::VALUE_DATES);
        Some(CountsAt { at: if counts { at.max(self.books.closed_before) } else { CountsAt::LOG_TIME } })
    }

    /// The attachment for the post of a hold, whose value date the engine has not kept.
    #[inline]
    pub(super) fn closed_before(&self) -> Option<ClosedBefore> {
        let at = self.books.closed_before;
        (at != Nanos(0)).then_some(ClosedBefore { at })
    }
}

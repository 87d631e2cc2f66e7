//! Finds out which reports a FIX client has read, if its sequence numbers are reset on a schedule.
//!
//! A client that misses reports normally asks for a resend at its next logon. After a reset it cannot, so the
//! reports that were written to its socket but never read would be lost. The gateway therefore asks for a
//! receipt shortly after it has sent reports, and adds the last confirmed report to its delivery watermarks.
//! At the reset, the engine moves the watermark back to that report.
//!
//! A Logout is no receipt: at the end of its day, QuickFIX sends one and disconnects without reading on. So a
//! client that logs out with unconfirmed reports is asked once more, before its Logout is answered.

use super::FixSession;
use crate::session::client::ClientSession;
use calendar::ResetPolicy;
use exchange_messages::attachment::ConfirmedReport;
use wire::Nanos;

/// How long after an unconfirmed report the client is asked for a receipt. A busy session is asked this often.
const RECEIPT_DELAY: Nanos = Nanos::SECOND;

/// Whether a client is asked for receipts, and when it is asked next.
#[derive(Default)]
pub(in crate::session) struct Receipts {
    is_enabled: bool,
    pub(in crate::session) due: Option<Nanos>,
}

impl FixSession {
    /// Schedules a TestRequest, whose response (the receipt) proves that the client has read the reports sent so
    /// far. A TestRequest that is already scheduled keeps its time, so that steady trading cannot postpone it.
    #[inline]
    pub(super) fn schedule_receipt(&mut self, now: Nanos) {
        if self.receipts.is_enabled {
            self.receipts.due.get_or_insert(now.saturating_add(RECEIPT_DELAY));
            self.session.confirm_before_logout();
        }
    }
}

impl ClientSession {
    /// Decides at a logon whether to ask for receipts. The first request covers the reports that the client
    /// read on earlier connections.
    pub(in crate::session) fn begin_receipts(&mut self, now: Nanos) {
        let is_scheduled = self.core.schedule.reset == ResetPolicy::Period;
        let is_enabled = is_scheduled && !self.is_binary();
        self.fix.receipts = Receipts { is_enabled, due: None };
        self.fix.schedule_receipt(now);
    }

    pub(in crate::session) fn request_due_receipt(&mut self, now: Nanos) {
        if self.fix.receipts.due.take_if(|due| *due <= now).is_some() {
            self.fix.session.request_receipt(now);
        }
    }

    /// The last report that the client is known to have read; `None` if it is not asked for receipts.
    pub(in crate::session) fn confirmed_report(&self) -> Option<ConfirmedReport> {
        let session = &self.fix.session;
        let last = || session.outbox().reports.last_below(session.read_below()).report;
        self.fix.receipts.is_enabled.then(|| ConfirmedReport(last()))
    }
}

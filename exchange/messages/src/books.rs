//! The closing of the books, and the time zone of their days. Since rules version 11.
//!
//! Money counts in a period by its value date if it has one that counts, and otherwise by its log time. The log's time
//! only advances, so the figures of a past period can change only through value dates. Closing ends that.

use crate::event::RejectReason;
use crate::{Command, ZoneName};
use wire::Nanos;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The settings of the books. The engine and its followers derive them from the same commands.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Books {
    /// The start of the open period. No new money counts before it. It is 0 if nothing is closed.
    pub closed_before: Nanos,
    /// The IANA time zone in which days begin. Empty means UTC.
    pub zone: ZoneName,
}

impl Books {
    /// Executes a command about the books at the log time `now`, and ignores any other.
    ///
    /// # Errors
    /// `OutOfRange` for a closing of the future, and `TooLate` for a closing that would reopen a period or a reopening
    /// that would close one.
    pub fn apply(&mut self, command: &Command<'_>, now: Nanos) -> Result<(), RejectReason> {
        let closed_before = self.closed_before;
        match *command {
            Command::CloseBooks(body) if now < { body.before } => return Err(RejectReason::OutOfRange),
            Command::CloseBooks(body) if closed_before > { body.before } => {
                return Err(RejectReason::TooLate);
            }
            Command::CloseBooks(body) => self.closed_before = body.before,
            Command::ReopenBooks(body) if closed_before < { body.from } => return Err(RejectReason::TooLate),
            Command::ReopenBooks(body) => self.closed_before = body.from,
            Command::SetBooksZone(body) => self.zone = body.zone,
            _ => {}
        }
        Ok(())
    }

    /// The name of the time zone.
    #[must_use]
    pub fn zone_name(&self) -> String {
        if self.zone.is_empty() { "UTC".to_owned() } else { self.zone.to_string() }
    }

    /// Keeps the present in the open period after an operator has set the log's time back.
    pub fn handle_time(&mut self, now: Nanos) {
        self.closed_before = now.min(self.closed_before);
    }
}

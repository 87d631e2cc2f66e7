//! Snapshot sections for the state of rules version 9, added in snapshot version 13.

use super::{SnapshotError, read_section, write_section};
use crate::exchange::Exchange;
use std::io::{self, Read, Write};
use wire::{ReportSeq, SessionId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

records! {
    ConfirmedRecord { session: SessionId, report: ReportSeq, }
}

impl Exchange {
    pub(super) fn write_rules_9(&self, to: &mut dyn Write) -> io::Result<()> {
        write_section(to, self.mass_cancels.iter())?;
        let confirmed = self.sessions.confirmed.iter();
        write_section(to, confirmed.map(|(&session, &report)| ConfirmedRecord { session, report }))
    }

    pub(super) fn read_rules_9(&mut self, from: &mut dyn Read) -> Result<(), SnapshotError> {
        read_section(from, "mass cancels", |executed| {
            self.mass_cancels.insert(executed);
            Some(())
        })?;
        read_section(from, "confirmed reports", |ConfirmedRecord { session, report }| {
            self.sessions.get(session)?;
            self.sessions.confirmed.insert(session, report).is_none().then_some(())
        })
    }
}

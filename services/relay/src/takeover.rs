//! Prepares a failover to the secondary site: reports what would be lost, and selects the loggers that
//! receive the copy. The `restore` crate then installs it.

use crate::protocol::Stream;
use crate::receiver::SenderState;
use cluster::Role;
use exchange_messages::calendar::Date;
use journal::{Expected, ScannedRecord, scan};
use node::{Configuration, NodeEntry};
use std::fmt;
use std::ops::ControlFlow;
use std::path::Path;
use wire::{Frame, Nanos, Position};

/// The verified extent of the secondary's copy, and what is known to be missing from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyExtent {
    /// The last frame.
    pub last: Position,
    /// The time stamp of the last frame.
    pub stamp: Nanos,
    /// The last event.
    pub events: u64,
    /// The last known state of the sending site.
    pub sender: Option<SenderState>,
}

impl CopyExtent {
    /// Inspects a copy without changing it. The receiving process should be stopped first, or the copy
    /// continues to grow.
    ///
    /// # Errors
    /// The copy cannot be read, is damaged, or belongs to another cluster.
    pub fn of(data: &Path, cluster: u64) -> anyhow::Result<Self> {
        let mut stamp = Nanos(0);
        let mut look = |stream: Stream| {
            let expected = Expected { cluster: Some(cluster), stream: Some(stream.journal_stream()) };
            let dir = data.join(stream.directory());
            let mut visit = |seen: ScannedRecord<'_>| {
                if stream == Stream::Frames
                    && let Ok(frame) = Frame::read(seen.message)
                {
                    stamp = frame.header().timestamp;
                }
                ControlFlow::Continue(())
            };
            let scanned = scan(&dir, expected, 0, &mut visit)?;
            if let Some(stop) = &scanned.stop {
                tracing::warn!(
                    file = %stop.file.display(), number = stop.number, "the copy ends here: the rest was not synced ({})", stop.fault
                );
            }
            anyhow::Ok(scanned.last)
        };
        let (last, events) = (look(Stream::Frames)?, look(Stream::Events)?);
        anyhow::ensure!(last != Position::GENESIS, "{} holds no frame", data.display());
        // The primary's saved state is needed only for the loss report, so an unreadable file must not block
        // the takeover.
        let sender = SenderState::read(data).unwrap_or_else(|error| {
            tracing::warn!("{error:#}: the position of the first site is unknown");
            None
        });
        Ok(Self { last, stamp, events: events.seq.0, sender })
    }

    /// The number of frames that the sending site had committed and that are missing here.
    #[must_use]
    pub fn missing(&self) -> u64 {
        self.sender.map_or(0, |sender| sender.committed.saturating_sub(self.last.seq.0))
    }
}

impl fmt::Display for CopyExtent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { last, stamp, events, sender } = self;
        writeln!(f, "held here: frames up to {last}, stamped {}; events up to {events}", UtcTime(*stamp))?;
        let Some(sender) = sender else {
            return write!(
                f,
                "the position of the first site is unknown: everything after frame {} is lost",
                last.seq
            );
        };
        let (last_contact, first) = (UtcTime(sender.at), last.seq.next());
        match self.missing() {
            0 => write!(f, "home was heard last at {last_contact}, and had committed nothing more then")?,
            missing => write!(
                f,
                "home was heard last at {last_contact}, and had committed up to frame {} then\nLOST: frames {first} to {} ({missing})",
                sender.committed, sender.committed
            )?,
        }
        write!(f, "\nLOST: whatever was committed there later than that")
    }
}

/// A time stamp in UTC.
struct UtcTime(Nanos);

impl fmt::Display for UtcTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, millis) = (self.0.0 / 1_000_000_000 % 86_400, self.0.0 / 1_000_000 % 1_000);
        let (hours, minutes) = (seconds / 3600, seconds / 60 % 60);
        write!(f, "{} {hours:02}:{minutes:02}:{:02}.{millis:03} UTC", Date::of(self.0), seconds % 60)
    }
}

/// Selects the loggers that receive the copy: the one named by `only`, or all of them.
///
/// # Errors
/// The configuration has no such logger.
pub fn receiving_loggers<'a>(
    site: &'a Configuration,
    only: Option<&str>,
) -> anyhow::Result<Vec<&'a NodeEntry>> {
    let receiving_loggers: Vec<_> =
        site.nodes_of(Role::Logger).filter(|logger| only.is_none_or(|name| logger.name == name)).collect();
    anyhow::ensure!(
        !receiving_loggers.is_empty(),
        "{} describes no logger \"{}\"",
        site.path.display(),
        only.unwrap_or_default()
    );
    Ok(receiving_loggers)
}

//! The latest events of the sessions that are logged on at other gateways, or at none.
//!
//! When a gateway fails, its clients log on elsewhere and first need the reports that they have missed. Those are
//! usually recent, and the loggers may not have stored them yet or may be the very hosts that failed. This cache
//! only decides where events come from: any range that it does not hold completely is fetched from a logger.

use archive::ReportRange;
use cluster::Disputes;
use wire::{Event, ReportSeq, prelude};

/// The bytes of events that a gateway keeps: several seconds at ordinary rates, and some tens of milliseconds at the
/// peak. That is when a session's delivery watermark is most recent too.
pub(crate) const RECENT_EVENT_BYTES: usize = 4 << 20;

/// Locates a session's latest cached event. Each entry links to the session's previous one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LatestEntry {
    /// The number of bytes ever cached before the entry, plus one; 0 if there is no entry.
    offset: u64,
    report: ReportSeq,
}

impl LatestEntry {
    /// Handles an event of the session that is not cached. If the report numbers have restarted, the cached events
    /// would otherwise be taken for the new ones with the same numbers.
    #[inline]
    pub(super) fn skip(&mut self, report: ReportSeq) {
        if report <= self.report && report != ReportSeq(0) {
            *self = Self::default();
        }
    }
}

/// Two buffers of entries that take turns. When the newer one is full, the older one is discarded.
#[derive(Debug, Default)]
pub(super) struct RecentEvents {
    older: Vec<u8>,
    newer: Vec<u8>,
    /// The number of bytes ever cached before `newer`.
    newer_start: u64,
    /// The number of the last dispute between engines that is known to be settled.
    settled_dispute: u64,
    /// The capacity of both buffers together. With 0, nothing is cached.
    pub(super) capacity: usize,
}

impl RecentEvents {
    #[inline]
    pub(super) fn push(&mut self, latest: &mut LatestEntry, event: &Event<'_>) {
        let report = event.header().report;
        if report == ReportSeq(0) || self.capacity == 0 {
            return;
        }
        if self.newer.len() + size_of::<u64>() + event.bytes().len() > self.capacity / 2 {
            self.discard_older();
        }
        let offset = self.newer_start + self.newer.len() as u64 + 1;
        self.newer.extend_from_slice(&latest.offset.to_le_bytes());
        self.newer.extend_from_slice(event.bytes());
        *latest = LatestEntry { offset, report };
    }

    fn discard_older(&mut self) {
        self.newer_start += self.newer.len() as u64;
        std::mem::swap(&mut self.older, &mut self.newer);
        self.newer.clear();
    }

    /// Empties the cache while the engines' digests differ, and again when the dispute is settled, because the
    /// cached events may come from the engine that diverged.
    pub(super) fn handle_disputes(&mut self, disputes: &Disputes) {
        if disputes.number > self.settled_dispute {
            self.clear();
            self.settled_dispute = disputes.number - u64::from(disputes.open.is_some());
        }
    }

    pub(super) fn clear(&mut self) {
        self.discard_older();
        self.discard_older();
    }

    /// The offset of the previous entry and the event, if the entry at `offset` is still cached.
    fn entry(&self, offset: u64) -> Option<(u64, &[u8])> {
        let older_start = self.newer_start - self.older.len() as u64;
        let at = usize::try_from(offset.checked_sub(older_start + 1)?).ok()?;
        let bytes =
            at.checked_sub(self.older.len()).map_or(self.older.get(at..), |at| self.newer.get(at..))?;
        let (previous, rest) = bytes.split_first_chunk()?;
        Some((u64::from_le_bytes(*previous), prelude::messages(rest).next()?))
    }

    /// Returns the events of the range, back to back and in order, if all of them are cached.
    pub(super) fn find(&self, latest: LatestEntry, wanted: &ReportRange) -> Option<Vec<u8>> {
        if latest.report < wanted.upto {
            return None;
        }
        let (mut found, mut offset) = (Vec::new(), latest.offset);
        for report in (wanted.behind.0 + 1..=latest.report.0).rev().map(ReportSeq) {
            // Another number means that events are missing, or that the numbers have restarted.
            let (previous, event) =
                self.entry(offset).filter(|(_, it)| wire::event::addressee(it).1 == report)?;
            found.extend((report <= wanted.upto).then_some(event));
            offset = previous;
        }
        let mut events = Vec::new();
        for event in found.into_iter().rev() {
            let start = events.len();
            events.extend_from_slice(event);
            // Events from the engine of this process have no checksum yet.
            prelude::seal(&mut events[start..]);
        }
        Some(events)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::event::GatewayOpened;
    use wire::event::{EventMetadata, PublishingEngine};
    use wire::{Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Outbound, Position, SessionId, event};

    fn event(number: u64, report: u32) -> Vec<u8> {
        let (outbound, report) = (Outbound(number), ReportSeq(report));
        let address = EventMetadata {
            outbound,
            cause: Position::GENESIS,
            timestamp: Nanos(7),
            session: SessionId(1),
            report,
        };
        let body = GatewayOpened { gateway: NodeId(1), reserved: [0; 2], incarnation: Incarnation(2) };
        let mut to = [0; MAX_FRAME_LEN];
        let length = event::write(&mut to, address, &body);
        event::set_publisher(&mut to[..length], PublishingEngine::default());
        to[..length].to_vec()
    }

    fn range(behind: u32, upto: u32) -> ReportRange {
        ReportRange { session: SessionId(1), behind: ReportSeq(behind), upto: ReportSeq(upto) }
    }

    #[test]
    fn a_range_is_found_whole_or_not_at_all() {
        let mut recent = RecentEvents { capacity: 4 << 10, ..RecentEvents::default() };
        let [mut latest, mut other] = [LatestEntry::default(); 2];
        for report in 1..=100 {
            recent.push(&mut latest, &Event::read(&event(report.into(), report)).unwrap());
            recent.push(&mut other, &Event::read(&event(999, report)).unwrap());
        }
        assert_eq!(
            recent.find(latest, &range(95, 98)),
            Some([event(96, 96), event(97, 97), event(98, 98)].concat())
        );
        assert_eq!(recent.find(latest, &range(10, 98)), None, "the first ones were discarded");
        assert_eq!(recent.find(latest, &range(98, 101)), None, "the last one was not cached");
        recent.clear();
        assert_eq!(recent.find(latest, &range(99, 100)), None);
    }

    #[test]
    fn an_event_of_the_local_engine_is_returned_with_a_checksum() {
        let (mut recent, mut latest) =
            (RecentEvents { capacity: 4 << 10, ..RecentEvents::default() }, LatestEntry::default());
        let mut local = event(1, 1);
        local[..4].fill(0);
        recent.push(&mut latest, &Event::read_verified(&local).unwrap());
        assert_eq!(recent.find(latest, &range(0, 1)), Some(event(1, 1)));
    }

    #[test]
    fn events_from_before_a_restart_of_the_numbers_are_never_found() {
        let mut recent = RecentEvents { capacity: 4 << 10, ..RecentEvents::default() };
        let mut latest = LatestEntry::default();
        for (number, report) in (1..).zip([1, 2, 3, 1, 2]) {
            recent.push(&mut latest, &Event::read(&event(number, report)).unwrap());
        }
        assert_eq!(recent.find(latest, &range(0, 2)), Some([event(4, 1), event(5, 2)].concat()));
        assert_eq!(recent.find(latest, &range(0, 3)), None);
        latest.skip(ReportSeq(3));
        assert!(recent.find(latest, &range(0, 2)).is_some());
        latest.skip(ReportSeq(1));
        assert_eq!(recent.find(latest, &range(0, 2)), None);
    }
}

//! Serves publications to a gateway's subscribers. Recent publications come from memory, and older ones are
//! fetched from the loggers.

use crate::protocol::{self, Head, Kind, PUBLICATIONS_PER_SESSION};
use archive::{FetchedReports, ReportRange};
use std::collections::{BTreeMap, VecDeque};
use wire::{Event, FrameError, ReportSeq, prelude};

/// How many of the latest publications are kept in memory.
const RECENT: usize = 4_096;
/// The number of publications per fetch. Fetches are aligned to this size, so that subscribers can share
/// them.
const PAGE: u64 = 4_096;
/// The maximum number of fetches in flight, and also of cached pages.
const MAX_PAGES: usize = 8;
/// Limits the output to one subscriber per duty cycle, so that a full socket is noticed in time.
const MAX_BURST_BYTES: usize = 256 << 10;

const _: () = assert!(PUBLICATIONS_PER_SESSION.is_multiple_of(PAGE));

/// Publications with consecutive numbers.
#[derive(Debug, Default)]
struct Run {
    /// The number of the last publication in the run.
    last: u64,
    bodies: VecDeque<Box<[u8]>>,
}

impl Run {
    fn get(&self, number: u64) -> Option<&[u8]> {
        let back = usize::try_from(self.last.checked_sub(number)?).ok()?;
        self.bodies.iter().nth_back(back).map(|body| &**body)
    }
}

/// No logger has this publication any more.
#[derive(Debug)]
pub(crate) struct Gone;

#[derive(Debug, Default)]
pub(crate) struct Publications {
    recent: Run,
    /// Fetches in flight to the loggers, each with its first and last publication number.
    fetching: BTreeMap<ReportRange, (u64, u64)>,
    /// Cached pages from the loggers, oldest first, each with the first publication number requested.
    pages: VecDeque<(u64, Run)>,
}

impl Publications {
    /// Creates an empty cache for a gateway that starts after publication `last`.
    pub(crate) fn after(last: u64) -> Self {
        Self { recent: Run { last, ..Run::default() }, ..Self::default() }
    }

    pub(crate) fn next(&self) -> u64 {
        self.recent.last + 1
    }

    pub(crate) fn push(&mut self, number: u64, body: &[u8]) {
        // Numbers are consecutive unless an engine was faulty. Lookups rely on that, so drop the cache.
        if number != self.next() {
            self.recent.bodies.clear();
        }
        if self.recent.bodies.len() == RECENT {
            self.recent.bodies.pop_front();
        }
        self.recent.bodies.push_back(body.into());
        self.recent.last = number;
    }

    /// Appends the cached publications starting at `next` to `to`, and advances `next`. On a cache miss,
    /// returns the range to fetch from the loggers if a new fetch should start.
    pub(crate) fn write(&mut self, next: &mut u64, to: &mut Vec<u8>) -> Result<Option<ReportRange>, Gone> {
        while *next <= self.recent.last && to.len() < MAX_BURST_BYTES {
            let body = match self.recent.get(*next) {
                Some(body) => body,
                None => match self.pages.iter().position(|(first, run)| (*first..=run.last).contains(next)) {
                    Some(page) if self.pages[page].1.get(*next).is_none() => {
                        // Evict the incomplete page, because another logger may have the publication when the
                        // client retries.
                        self.pages.remove(page);
                        return Err(Gone);
                    }
                    Some(page) => self.pages[page].1.get(*next).ok_or(Gone)?,
                    None => return Ok(self.fetch(*next)),
                },
            };
            Head::new(Kind::Publication, *next).write(body, to);
            *next += 1;
        }
        Ok(None)
    }

    fn fetch(&mut self, number: u64) -> Option<ReportRange> {
        let first = (number - 1) / PAGE * PAGE + 1;
        if self.fetching.len() == MAX_PAGES || self.fetching.values().any(|(asked, _)| *asked == first) {
            return None;
        }
        let last = (first + PAGE - 1).min(self.recent.last);
        let (session, report) = protocol::address_of(first);
        let range =
            ReportRange { session, behind: ReportSeq(report.0 - 1), upto: protocol::address_of(last).1 };
        self.fetching.insert(range, (first, last));
        Some(range)
    }

    pub(crate) fn handle_fetched(&mut self, fetched: &FetchedReports) -> Result<(), FrameError> {
        let Some((first, last)) = self.fetching.remove(&fetched.wanted) else { return Ok(()) };
        let mut run = Run { last, ..Run::default() };
        // Build the run backwards from `last`, because the logger's journal may no longer hold the start of
        // the range.
        for bytes in prelude::messages(&fetched.events).collect::<Vec<_>>().into_iter().rev() {
            let (event, body) = protocol::read_event(&Event::read(bytes)?)?;
            if event.head.number + run.bodies.len() as u64 == last {
                run.bodies.push_front(body.into());
            }
        }
        if self.pages.len() == MAX_PAGES {
            self.pages.pop_front();
        }
        self.pages.push_back((first, run));
        Ok(())
    }
}

//! What a gateway sends to the clients that follow a service: recent publications from its memory, earlier ones from the loggers.

use crate::protocol::{self, Head, Kind, PUBLICATIONS_PER_SESSION};
use archive::{FetchedReports, ReportRange};
use std::collections::{BTreeMap, VecDeque};
use wire::{Event, FrameError, ReportSeq, prelude};

/// The publications that are kept.
const RECENT: usize = 4_096;
/// The publications of one fetch. Fetches begin at its multiples, so that followers share them.
const PAGE: u64 = 4_096;
/// The fetches that wait or are kept.
const MAX_PAGES: usize = 8;
/// A follower gets so much in one cycle, so that a full socket is noticed in time.
const MAX_BURST_BYTES: usize = 256 << 10;

const _: () = assert!(PUBLICATIONS_PER_SESSION.is_multiple_of(PAGE));

/// Publications with consecutive numbers.
#[derive(Debug, Default)]
struct Run {
    /// The number of the last one.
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
    /// The ranges that were asked of the loggers, each with its first and last number.
    fetching: BTreeMap<ReportRange, (u64, u64)>,
    /// What they have sent, oldest first, each with the first number that was asked for.
    pages: VecDeque<(u64, Run)>,
}

impl Publications {
    /// For a gateway that begins after this publication.
    pub(crate) fn after(last: u64) -> Self {
        Self { recent: Run { last, ..Run::default() }, ..Self::default() }
    }

    pub(crate) fn next(&self) -> u64 {
        self.recent.last + 1
    }

    pub(crate) fn push(&mut self, number: u64, body: &[u8]) {
        // Only an engine that was wrong numbers otherwise.
        if number != self.next() {
            self.recent.bodies.clear();
        }
        if self.recent.bodies.len() == RECENT {
            self.recent.bodies.pop_front();
        }
        self.recent.bodies.push_back(body.into());
        self.recent.last = number;
    }

    /// Appends the publications from `next` on that are at hand, and advances it. Returns what to fetch.
    pub(crate) fn write(&mut self, next: &mut u64, to: &mut Vec<u8>) -> Result<Option<ReportRange>, Gone> {
        while *next <= self.recent.last && to.len() < MAX_BURST_BYTES {
            let body = match self.recent.get(*next) {
                Some(body) => body,
                None => match self.pages.iter().position(|(first, run)| (*first..=run.last).contains(next)) {
                    Some(page) if self.pages[page].1.get(*next).is_none() => {
                        // Another logger may have it when the client asks again.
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
        // From the last one back, since a journal may lack its beginning.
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

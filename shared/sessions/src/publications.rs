//! Serves publications to a gateway's subscribers. Recent publications come from memory, and older ones are
//! fetched from the loggers.

use crate::protocol::{self, Head, Kind, PUBLICATIONS_PER_SESSION};
use archive::{FetchedReports, ReportRange};
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use wire::{Event, FrameError, ReportSeq, prelude};

/// How many of the latest publications are kept in memory.
const RECENT: usize = 4_096;
/// The number of publications per fetch. Fetches are aligned to this size, so that subscribers can share
/// them.
const PAGE: u64 = 4_096;
/// The maximum number of fetches in flight, and also of cached pages.
const MAX_PAGES: usize = 8;

const _: () = assert!(PUBLICATIONS_PER_SESSION.is_multiple_of(PAGE));

/// A publication, or a part of a long one, in a gateway's memory.
#[derive(Debug)]
pub(crate) struct Entry {
    /// The log's chain hash at the originating command. It identifies the whole log up to that command.
    pub(crate) history: u64,
    /// The only caller that may read the publication. It is empty if all may.
    recipient: Box<[u8]>,
    /// Whether this entry is a non-final part of a long publication, which is split over consecutive entries.
    is_part: bool,
    /// For the final entry of a long publication, how many of the preceding entries hold its earlier parts.
    /// It is 0 otherwise.
    parts: u64,
    body: Box<[u8]>,
}

impl Entry {
    pub(crate) fn new(event: &Event<'_>, head: Head, body: &[u8]) -> Self {
        let chain = event.header().cause_chain;
        let recipient = protocol::caller_in(event.attachments()).into();
        let is_part = head.kind == Kind::PublicationPart;
        Self { history: chain.0, recipient, is_part, parts: head.token, body: body.into() }
    }

    /// Whether this entry should be delivered to a subscriber that has logged on as `caller`. It must be
    /// addressed to that caller or to everyone, and must not be a non-final part of a long publication.
    pub(crate) fn is_for(&self, caller: &[u8]) -> bool {
        !self.is_part && (self.recipient.is_empty() || *self.recipient == *caller)
    }
}

/// Publications with consecutive numbers.
#[derive(Debug, Default)]
struct Run {
    /// The number of the last publication in the run.
    last: u64,
    entries: VecDeque<Entry>,
}

impl Run {
    fn get(&self, number: u64) -> Option<&Entry> {
        let back = usize::try_from(self.last.checked_sub(number)?).ok()?;
        self.entries.iter().nth_back(back)
    }
}

/// Why a publication is not in memory.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Missing {
    /// The publication has not been requested from the loggers, or their response is still outstanding.
    NotFetched,
    /// The loggers no longer have the publication.
    Removed,
}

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

    pub(crate) fn push(&mut self, number: u64, entry: Entry) {
        // Publication numbers are consecutive unless an engine has diverged. Lookups rely on that, so discard
        // the cached entries if the numbering jumps.
        if number != self.next() {
            self.recent.entries.clear();
        }
        if self.recent.entries.len() == RECENT {
            self.recent.entries.pop_front();
        }
        self.recent.entries.push_back(entry);
        self.recent.last = number;
    }

    pub(crate) fn get(&self, number: u64) -> Result<&Entry, Missing> {
        if let Some(entry) = self.recent.get(number) {
            return Ok(entry);
        }
        let page = self.pages.iter().find(|(first, run)| (*first..=run.last).contains(&number));
        page.ok_or(Missing::NotFetched)?.1.get(number).ok_or(Missing::Removed)
    }

    /// Returns the whole body of publication `number`, joining its parts if it was split. `last` is the entry
    /// stored under `number`. The error gives the number of a part that is not in memory.
    pub(crate) fn body<'a>(&self, number: u64, last: &'a Entry) -> Result<Cow<'a, [u8]>, (u64, Missing)> {
        if last.parts == 0 {
            return Ok(Cow::Borrowed(&last.body[..]));
        }
        let mut body = Vec::new();
        for part in number - last.parts..=number {
            body.extend_from_slice(&self.get(part).map_err(|why| (part, why))?.body);
        }
        Ok(Cow::Owned(body))
    }

    /// Evicts the pages that cover this publication, so that it is fetched again.
    pub(crate) fn evict(&mut self, number: u64) {
        self.pages.retain(|(first, run)| !(*first..=run.last).contains(&number));
    }

    /// Registers a fetch of the page that contains publication `number`, and returns the range to request.
    /// Returns `None` if that page is already being fetched, or if too many fetches are in flight.
    pub(crate) fn fetch(&mut self, number: u64) -> Option<ReportRange> {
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
            let event = Event::read(bytes)?;
            let (message, body) = protocol::read_event(&event)?;
            if message.head.number + run.entries.len() as u64 == last {
                run.entries.push_front(Entry::new(&event, message.head, body));
            }
        }
        if self.pages.len() == MAX_PAGES {
            self.pages.pop_front();
        }
        self.pages.push_back((first, run));
        Ok(())
    }
}

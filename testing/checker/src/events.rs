//! Reads the event journals of all loggers side by side as one stream.

use crate::bits::NumberSet;
use crate::check::{CheckError, Logger, ProgressReporter};
use crate::promise::{JournalSummary, Promise, Verdict};
use crate::reports::{Decimals, ExpectedReport};
use crate::segments::{JournalReader, Stream};
use exchange_messages::{EventData, ExchangeEvent, InstrumentId};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;
use wire::event::content;
use wire::{Event, Frame, Outbound, Position, ReportSeq, SessionId};

/// A logger's journal at its present event.
struct Cursor {
    name: String,
    segments: JournalReader,
    here: Option<u64>,
    summary: JournalSummary,
}

impl Cursor {
    fn advance(&mut self, verdict: &mut Verdict) -> Result<(), CheckError> {
        self.here = None;
        while self.segments.advance()? {
            let number = match Event::read(self.segments.message()) {
                Ok(event) => { event.header().outbound }.0,
                Err(error) => {
                    let (name, place) = (&self.name, self.segments.location());
                    verdict.add(Promise::EventsSound, || {
                        format!("{name}: {place} has an invalid event: {error}")
                    });
                    continue;
                }
            };
            let last = self.summary.last.0;
            // The beginning of a journal may have been removed, but the rest must have no gaps.
            if self.summary.events > 0 && number != last + 1 {
                let name = &self.name;
                verdict.add(Promise::EventsSound, || {
                    format!("{name}: event {} should follow event {last}, and {number} does", last + 1)
                });
            }
            self.summary.events += 1;
            self.summary.last = Outbound(number);
            self.here = Some(number);
            return Ok(());
        }
        let torn = self.segments.torn_bytes();
        if torn > 0 {
            let Self { name, summary, .. } = self;
            let note =
                format!("{name}'s event journal has a torn end of {torn} bytes after {}", summary.last);
            if !verdict.notes.contains(&note) {
                verdict.notes.push(note);
            }
        }
        Ok(())
    }
}

/// The loggers that keep a journal of events. If none does, all of them, so that reading fails.
fn with_journal(loggers: &[Logger]) -> impl Iterator<Item = &Logger> {
    let has_journal = |logger: &Logger| logger.directory.join("events").exists();
    let has_none = !loggers.iter().any(has_journal);
    loggers.iter().filter(move |logger| has_none || has_journal(logger))
}

/// All journals as one stream, with each number once.
pub(crate) struct MergedJournals {
    cursors: Vec<Cursor>,
    /// The journal that the present event is read from.
    source: Option<usize>,
}

impl MergedJournals {
    /// Opens all journals at the first event.
    pub(crate) fn open(loggers: &[Logger], verdict: &mut Verdict) -> Result<Self, CheckError> {
        let mut cursors = Vec::new();
        for logger in with_journal(loggers) {
            let mut cursor = Cursor {
                name: logger.name.clone(),
                segments: JournalReader::open(&logger.directory.join("events"), Stream::Events)?,
                here: None,
                summary: JournalSummary { name: logger.name.clone(), ..JournalSummary::default() },
            };
            cursor.advance(verdict)?;
            cursors.push(cursor);
        }
        let mut events = Self { cursors, source: None };
        events.compare(verdict);
        Ok(events)
    }

    /// The present event; `None` at the end of all journals.
    pub(crate) fn here(&self) -> Option<Event<'_>> {
        self.source.and_then(|at| Event::read(self.cursors[at].segments.message()).ok())
    }

    /// Advances to the next number.
    pub(crate) fn advance(
        &mut self,
        verdict: &mut Verdict,
        progress: &mut ProgressReporter<'_>,
    ) -> Result<(), CheckError> {
        let Some(number) = self.source.and_then(|at| self.cursors[at].here) else { return Ok(()) };
        verdict.counts.events += 1;
        progress.report("all", "events", verdict.counts.events);
        for cursor in self.cursors.iter_mut().filter(|cursor| cursor.here == Some(number)) {
            cursor.advance(verdict)?;
        }
        self.compare(verdict);
        Ok(())
    }

    /// Compares the journals' versions of the lowest remaining number.
    fn compare(&mut self, verdict: &mut Verdict) {
        let number = self.cursors.iter().filter_map(|cursor| cursor.here).min();
        self.source = self.cursors.iter().position(|cursor| number.is_some() && cursor.here == number);
        let Some(at) = self.source else { return };
        let (one, others) = (&self.cursors[at], &self.cursors[at + 1..]);
        for other in others.iter().filter(|other| other.here == number) {
            if content(one.segments.message()) != content(other.segments.message()) {
                verdict.add(Promise::EventsSound, || {
                    format!(
                        "event {} is not the same in {}'s journal and in {}'s",
                        number.unwrap_or(0),
                        one.name,
                        other.name
                    )
                });
            }
        }
    }

    /// The contents of each journal, after all were read.
    pub(crate) fn summaries(self) -> Vec<JournalSummary> {
        self.cursors.into_iter().map(|cursor| cursor.summary).collect()
    }
}

/// The reports that clients should have received, by event number. An event takes twelve bytes.
#[derive(Debug, Default)]
pub(crate) struct ExpectedReports {
    /// The first event number.
    first: Option<u64>,
    fingerprints: Vec<u64>,
    sessions: Vec<SessionId>,
    decimals: BTreeMap<InstrumentId, Decimals>,
    reports: HashMap<SessionId, ReportSeq, FxBuildHasher>,
    last_cause: Position,
    /// The last event number.
    last: u64,
    /// Events whose cause is not in the history.
    void: NumberSet,
    scratch: Vec<u8>,
}

/// Marks an event without an ExecutionReport. No report has this fingerprint.
const NO_REPORT: u64 = 0;

impl ExpectedReports {
    /// Checks the next event against the present frame of the history (`None` behind its end). Returns false
    /// if the event is void, because its cause is not in the history.
    pub(crate) fn check(
        &mut self,
        event: &Event<'_>,
        here: Option<&Frame<'_>>,
        verdict: &mut Verdict,
    ) -> bool {
        let (Outbound(number), cause) = (event.header().outbound, event.cause());
        let falls = cause.seq < self.last_cause.seq;
        if falls {
            let last = self.last_cause;
            verdict.add(Promise::EventsSound, || {
                format!("event {number} was caused by {cause}, one before it by {last}: causes fall")
            });
        }
        let position = here.map(Frame::position);
        let void = !falls && position != Some(cause);
        if void {
            self.void.insert(number);
            verdict.add(Promise::EventsSound, || {
                let instead = match position.filter(|position| position.seq == cause.seq) {
                    Some(position) => format!("the history has {position} there"),
                    None => "the history has no such frame".to_owned(),
                };
                format!("event {number} is void: it was caused by {cause}, and {instead}")
            });
        }
        if !falls && !void {
            self.last_cause = cause;
            let (event_time, frame_time) =
                (event.header().timestamp, here.map(|frame| frame.header().timestamp));
            if frame_time.is_some_and(|frame_time| frame_time != event_time) {
                verdict.add(Promise::EventsSound, || {
                    format!(
                        "event {number} is stamped {event_time}, which is not the stamp of {cause}, its cause"
                    )
                });
            }
        }
        self.expect_report(event, void, verdict);
        !void
    }

    fn expect_report(&mut self, event: &Event<'_>, void: bool, verdict: &mut Verdict) {
        let header = event.header();
        let (Outbound(number), session) = (header.outbound, header.session);
        self.last = number;
        if { header.report } == ReportSeq(1)
            && header.kind == exchange_messages::EventKind::SessionNumbers as u8
        {
            // A logon lets the numbers begin again.
            self.reports.remove(&session);
        }
        self.check_report_number(number, header.recipient(), header.report, verdict);
        let data = match event.known_data() {
            Ok(data) => data,
            Err(error) => {
                verdict.add(Promise::EventsSound, || format!("event {number} cannot be read: {error}"));
                return;
            }
        };
        if let Some(EventData::InstrumentDefined(defined)) = data {
            let terms = defined.terms;
            let decimals = Decimals { price: terms.price_decimals, qty: terms.quantity_decimals() };
            self.decimals.insert(terms.instrument, decimals);
        }
        let fingerprint = data
            .and_then(|data| ExpectedReport::of(&data, event.extension(), |id| self.decimals_of(id)))
            // The event of a drop copy carries the number of the original.
            .filter(|_| !void && header.copied().is_none())
            .map_or(NO_REPORT, |expected| expected.report().fingerprint(&mut self.scratch));
        let first = *self.first.get_or_insert(number);
        let Some(at) = number.checked_sub(first).and_then(|at| usize::try_from(at).ok()) else { return };
        // The gap was reported already. Numbers that jump too far are not stored.
        if at >= self.fingerprints.len() && at - self.fingerprints.len() < MAX_GAP {
            self.fingerprints.resize(at + 1, NO_REPORT);
            self.sessions.resize(at + 1, SessionId(0));
        }
        if let Some(place) = self.fingerprints.get_mut(at) {
            (*place, self.sessions[at]) = (fingerprint, session);
        }
    }

    /// Checks that the reports of a session are numbered from 1 without gaps.
    fn check_report_number(
        &mut self,
        number: u64,
        session: SessionId,
        report: ReportSeq,
        verdict: &mut Verdict,
    ) {
        if report == ReportSeq(0) {
            return;
        }
        let whole = self.first.is_none_or(|first| first == 1);
        let last = self.reports.insert(session, report);
        let expected = match last {
            None if whole => 1,
            None => return,
            Some(ReportSeq(last)) => last.saturating_add(1),
        };
        if report.0 != expected {
            verdict.add(Promise::EventsSound, || {
                format!("event {number} is report {report} of session {session}, {expected} is the next")
            });
        }
    }

    fn decimals_of(&self, instrument: InstrumentId) -> Decimals {
        self.decimals.get(&instrument).copied().unwrap_or_default()
    }

    /// The session and fingerprint of the report with this event number; `None` if there is no such report.
    pub(crate) fn get(&self, number: u64) -> Option<(SessionId, u64)> {
        let at = usize::try_from(number.checked_sub(self.first?)?).ok()?;
        let fingerprint = *self.fingerprints.get(at)?;
        (fingerprint != NO_REPORT).then(|| (self.sessions[at], fingerprint))
    }

    /// Whether the event with this number is void.
    pub(crate) fn is_void(&self, number: u64) -> bool {
        self.void.holds(number)
    }

    /// The number of the last event; 0 before the first.
    pub(crate) fn last(&self) -> Outbound {
        Outbound(self.last)
    }

    /// The position of the last event's cause.
    pub(crate) fn last_cause(&self) -> Position {
        self.last_cause
    }

    /// Describes the journals' events with these numbers.
    pub(crate) fn describe_events(
        &self,
        loggers: &[Logger],
        numbers: &[u64],
    ) -> Result<BTreeMap<u64, String>, CheckError> {
        let mut descriptions = BTreeMap::new();
        let mut missing: Vec<u64> = numbers.to_vec();
        for logger in with_journal(loggers) {
            if missing.is_empty() {
                break;
            }
            let mut segments = JournalReader::open(&logger.directory.join("events"), Stream::Events)?;
            while segments.advance()? {
                let Ok(event) = Event::read(segments.message()) else { continue };
                let Outbound(number) = event.header().outbound;
                if !missing.contains(&number) {
                    continue;
                }
                let session = event.header().session;
                let data = event.data().ok();
                let report =
                    data.and_then(|h| ExpectedReport::of(&h, event.extension(), |i| self.decimals_of(i)));
                let report = report.map_or("no report".to_owned(), |report| report.report().to_string());
                descriptions.insert(number, format!("the journal has for session {session}: {report}"));
            }
            missing.retain(|number| !descriptions.contains_key(number));
        }
        Ok(descriptions)
    }
}

/// The longest gap in event numbers that is stored.
const MAX_GAP: usize = 1 << 20;

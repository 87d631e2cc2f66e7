//! Makes the trial balance and the journal of a period from all of the loggers' events.
//!
//! `lockstep trial-balance` has no other source. A web node uses it where its [journal](crate::journal) does not reach.

use crate::journal::transaction_id;
use crate::ledger::Ledger;
use crate::period_journal::{JournalLine, PeriodJournal};
use anyhow::{bail, ensure};
use exchange_control::period_report::{Entry, PeriodSums, Question, Report, Subject};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::{AccountId, EventData, ExchangeEvent};
use follower::{EventPosition, FollowError, Follower, Received, View};
use node::{Clock, Configuration};
use orders::{Inconsistent, OrderManager, ValueDateTracker};
use std::collections::BTreeMap;
use std::ops::Range;
use wire::{Event, Nanos, Outbound, Seq};

/// How long the loggers may send nothing before the report is given up.
const PATIENCE: Nanos = Nanos(10 * Nanos::SECOND.0);

/// Makes a trial balance from the events of a running cluster. `is_wanted` is asked now and then, and ends the
/// work by returning false.
///
/// # Errors
/// The loggers do not answer, have removed early events, or do not have the position that is asked for.
pub fn trial_balance_from_events(
    configuration: &Configuration,
    question: &Question,
    is_wanted: &dyn Fn() -> bool,
) -> anyhow::Result<Report> {
    let Replay { ledger, orders, names, sums, last, .. } = replay(configuration, question, None, is_wanted)?;
    let subject = Subject {
        cluster: configuration.name.clone(),
        basis: question.basis,
        from: question.from,
        before: question.before.unwrap_or(last.time.saturating_add(Nanos(1))),
        seq: last.event,
    };
    Ok(sums.finish(
        subject,
        |account| names.get(&account).cloned(),
        |asset| ledger.describe(&orders, asset),
        String::clone,
    ))
}

/// Lists every change of a balance that counts in a period by value date, in that order. The lines are held in memory.
///
/// # Errors
/// As for [`trial_balance_from_events`].
pub fn journal_from_events(
    configuration: &Configuration,
    period: Range<Nanos>,
) -> anyhow::Result<impl Iterator<Item = JournalLine> + use<>> {
    let journal = PeriodJournal::new(period);
    let Replay { ledger, orders, names, journal, .. } =
        replay(configuration, &Question::default(), Some(&journal), &|| true)?;
    let name_of = move |account| names.get(&account).cloned();
    Ok(journal.expect("it was passed in").into_lines(name_of, ledger, orders))
}

fn replay(
    configuration: &Configuration,
    question: &Question,
    journal: Option<&PeriodJournal>,
    is_wanted: &dyn Fn() -> bool,
) -> anyhow::Result<Replay> {
    let run = |question, resets| {
        let mut replay = Replay { journal: journal.cloned(), ..Replay::new(configuration, question, resets) };
        replay.run(configuration, is_wanted).map(|()| replay)
    };
    let first = run(question.clone(), Vec::new())?;
    if first.resets_seen.is_empty() {
        return Ok(first);
    }
    // An operator has set the log's time back, which moves earlier postings that are already summed.
    run(Question { seq: Some(first.last.event), ..question.clone() }, first.resets_seen)
}

/// The last event that was summed.
#[derive(Clone, Copy, Default)]
struct LastEvent {
    event: Outbound,
    time: Nanos,
    command: Seq,
    is_continued: bool,
}

struct Replay {
    ledger: Ledger,
    orders: OrderManager,
    value_dates: ValueDateTracker,
    names: BTreeMap<AccountId, String>,
    sums: PeriodSums<String>,
    journal: Option<PeriodJournal>,
    until: Option<Outbound>,
    last: LastEvent,
    /// The events at which the log's time went back, with the new time. Earlier postings count no later than that.
    resets: Vec<(Outbound, Nanos)>,
    resets_seen: Vec<(Outbound, Nanos)>,
}

impl Replay {
    fn new(configuration: &Configuration, question: Question, resets: Vec<(Outbound, Nanos)>) -> Self {
        Self {
            ledger: Ledger::default(),
            orders: OrderManager::new(&crate::state::limits(configuration).books),
            value_dates: ValueDateTracker::default(),
            names: BTreeMap::new(),
            journal: None,
            until: question.seq,
            sums: PeriodSums::new(question),
            last: LastEvent::default(),
            resets,
            resets_seen: Vec::new(),
        }
    }

    fn run(&mut self, configuration: &Configuration, is_wanted: &dyn Fn() -> bool) -> anyhow::Result<()> {
        let (mut follower, clock) =
            (Follower::of_cluster(configuration, EventPosition::default()), Clock::start());
        let mut advanced_at = clock.now();
        loop {
            ensure!(is_wanted(), "nobody waits for the report any more");
            match follower.receive(self) {
                Ok(Received::Events(events @ 1..)) => {
                    progress::advance(events);
                    advanced_at = clock.now();
                }
                Ok(_) => {}
                Err(FollowError::Gone { first, .. }) => bail!(
                    "this report needs all events, and those before {first} were removed: bring the archive back \
                     (docs/internals/log.md), or ask the wallet for sums"
                ),
                Err(error) => return Err(error.into()),
            }
            let has_all = self.until.map_or(follower.is_complete(), |until| self.last.event >= until);
            if has_all && !self.last.is_continued {
                return Ok(());
            }
            if clock.now().since(advanced_at) > PATIENCE {
                ensure!(
                    !follower.is_complete(),
                    "the log ends at position {}: ask for no later seq",
                    self.last.event
                );
                bail!("the loggers send no events: see `lockstep status`");
            }
        }
    }

    fn add_movements(&mut self, event: &Event<'_>, value_date: Option<Nanos>) {
        let LastEvent { event: seq, time, .. } = self.last;
        let booked =
            self.resets.iter().filter(|(reset, _)| seq < *reset).fold(time, |time, (_, new)| time.min(*new));
        let entry = |&(holder, asset, amount)| Entry { holder, asset, amount, seq, booked, value_date };
        let entries = self.ledger.entries.iter().map(entry);
        let id = || event.attachments().string_of(transaction_id(event)).to_string();
        match &mut self.journal {
            Some(journal) => journal.add(event, entries),
            None => entries.for_each(|entry| self.sums.add(entry, id)),
        }
    }
}

impl View for Replay {
    type Error = Inconsistent;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Inconsistent> {
        let header = event.header();
        let (number, time, command) = (EventPosition::of(event).outbound, header.timestamp, header.cause_seq);
        // The books balance only between commands, so the command with the last wanted event is completed.
        if self.until.is_some_and(|until| self.last.event >= until) && command != self.last.command {
            self.last.is_continued = false;
            return Ok(());
        }
        self.resets_seen.extend((time < self.last.time).then_some((number, time)));
        self.last = LastEvent { event: number, time, command, is_continued: header.is_continued() };
        self.ledger.apply(event, &self.orders);
        let mut value_date = None;
        if let (None, None, Ok(data)) = (header.copied(), event.compact_transfers(), event.data()) {
            if let EventData::AccountOpened(body) = data {
                self.names.insert(body.account, event.attachments().string_of(body.name.to_id()).to_string());
            }
            value_date = self.value_dates.apply(event, &data, self.ledger.participant_of(header.session));
        }
        self.add_movements(event, value_date);
        self.orders.apply(event).map(drop)
    }

    /// The journal needs an event for each transfer, to tell their ids apart.
    fn reads_compact_events(&self) -> bool {
        self.journal.is_none()
    }
}

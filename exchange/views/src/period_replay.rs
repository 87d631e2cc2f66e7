//! Makes the trial balance for a period or by value date from all of the loggers' events.
//!
//! `lockstep trial-balance` has no other source. A web node uses it where its [journal](crate::journal) does not reach.

use crate::journal::transaction_id;
use crate::ledger::Ledger;
use anyhow::{bail, ensure};
use exchange_control::period_report::{Entry, PeriodSums, Question, Report, Subject};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::{AccountId, EventData, ExchangeEvent};
use follower::{EventPosition, FollowError, Follower, Received, View};
use node::{Clock, Configuration};
use orders::{Inconsistent, OrderManager, ValueDateTracker};
use std::collections::BTreeMap;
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
    let mut replay = Replay::new(configuration, question.clone(), Vec::new());
    replay.run(configuration, is_wanted)?;
    if !replay.resets_seen.is_empty() {
        // An operator has set the log's time back, which moves earlier postings that are already summed.
        let question = Question { seq: Some(replay.last.event), ..question.clone() };
        replay = Replay::new(configuration, question, replay.resets_seen);
        replay.run(configuration, is_wanted)?;
    }
    let Replay { ledger, orders, names, sums, last, .. } = replay;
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
        for &(holder, asset, amount) in &self.ledger.entries {
            let entry = Entry { holder, asset, amount, seq, booked, value_date };
            self.sums.add(entry, || event.attachments().string_of(transaction_id(event)).to_string());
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

    fn reads_compact_events(&self) -> bool {
        true
    }
}

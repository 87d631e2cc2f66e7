//! The commands that the leading sequencer issues on its own: trading calendar steps, definitions for
//! configuration entries that are not in the log yet, and the limit on the age of orders.
//!
//! A new leader works out what is outstanding from the log alone, so a failover does not repeat these
//! commands. Where the configuration contradicts a definition in the log, the log wins.
//!
//! Under rules below the floor, the agenda issues nothing. Definitions wait here, and calendar steps wait because the
//! leader [stops the log's time](cluster::closure).

use crate::calendar_steps::CalendarSteps;
use crate::defined::{Defined, encode};
use app::{Agenda, Logged, OwnCommand, Takeover};
use calendar::{CalendarStep, ScheduledStep, TradingCalendar};
use exchange_config::{ExchangeConfiguration as _, FoundingCommand};
use exchange_messages::attachment::KeepPhases;
use exchange_messages::command::{EndDay, NameSession, SetCustomerTerms, SetMaxOrderAge, SetPhase};
use exchange_messages::customers::CustomerTerms;
use exchange_messages::terms::{Phase, SelfTrade};
use exchange_messages::{ExchangeRules, InstrumentId, ParticipantId};
use node::Configuration;
use std::collections::VecDeque;
use wire::operators::OperatorAction;
use wire::{Nanos, OperatorName, ReasonText, Rules};

/// The maximum number of individual warnings for each kind of mismatch between the configuration and the log.
const MOST_NAMED: usize = 20;

/// Supplies the leading sequencer with calendar steps and with definitions from the configuration.
#[derive(Debug)]
pub struct ExchangeAgenda {
    configuration: Configuration,
    committed: Defined,
    /// The active rules version. This and the following fields are reset when the sequencer becomes leader.
    rules: Rules,
    calendar_steps: CalendarSteps,
    /// Configuration entries that the log does not define yet. Each entry's commands are sequenced together.
    additions: VecDeque<Vec<FoundingCommand>>,
    /// Pending commands that record the configured sessions' CompIDs in the log, for those that it does not
    /// have yet.
    names: VecDeque<NameSession>,
    /// The limit on the age of orders that this leader knows the log to have.
    max_order_age: Option<Nanos>,
}

impl Agenda for ExchangeAgenda {
    fn restore(&mut self, definitions: &[u8]) {
        self.committed = Defined::restore(definitions);
    }

    fn handle_committed(&mut self, frame: &Logged) {
        self.committed.apply(frame);
    }

    fn begin(&mut self, time: Nanos, log: Takeover<'_>) -> Vec<OwnCommand> {
        let mut present = self.committed.clone();
        log.adopted.iter().for_each(|frame| present.apply(frame));
        self.rules = log.rules;
        self.max_order_age = present.max_order_age;
        self.calendar_steps =
            CalendarSteps::new(self.configuration.venue().calendar.clone(), log.since, time);
        self.additions.clear();
        // Below the floor, whatever the log lacks of its initial configuration is added after the activation.
        let is_new = log.founded < usize::MAX && self.rules.serves_clients();
        self.compare(&present, is_new);
        if !is_new {
            return Vec::new();
        }
        let limits = self.configuration.venue().founding_limits();
        let entries =
            self.configuration.venue().founding().into_iter().map(|founding| self.definition(time, founding));
        let self_trade = Some(self.configuration.venue().customer_self_trade);
        let customers = self_trade.filter(|mode| *mode != SelfTrade::Allow).map(|self_trade| {
            let terms = CustomerTerms { self_trade, ..CustomerTerms::UNSET };
            OwnCommand::of(&SetCustomerTerms {
                participant: ParticipantId(0),
                terms,
                act: OperatorAction::default(),
            })
        });
        let zone = Some(self.configuration.venue().zone())
            .filter(|zone| zone.name() != "UTC" && self.rules.closes_books());
        let zone = zone.map(|zone| OwnCommand::of(&crate::books::set_zone(&zone, OperatorAction::default())));
        limits
            .iter()
            .map(OwnCommand::of)
            .chain(entries)
            .chain(customers)
            .chain(zone)
            .skip(log.founded)
            .collect()
    }

    fn barrier(&self) -> Nanos {
        self.calendar_steps.next()
    }

    fn poll_step(&mut self, time: Nanos) -> Option<(Nanos, OwnCommand)> {
        let ScheduledStep { at, step } = self.calendar_steps.poll(time)?;
        let act = OperatorAction {
            by: OperatorName::new(b"calendar").expect("eight printable characters"),
            why: ReasonText::new(b"trading calendar").expect("sixteen printable characters"),
        };
        let zone = self.configuration.venue().zone();
        let (scheduled, next) = (zone.show(at), zone.show(self.barrier()));
        let command = match step {
            CalendarStep::Phase(phase) => {
                tracing::info!(
                    ?phase,
                    scheduled,
                    next,
                    "the calendar has all instruments go into this phase"
                );
                OwnCommand::of(&SetPhase { instrument: InstrumentId::ALL, phase, reserved: [0; 3], act })
            }
            CalendarStep::EndDay => {
                tracing::info!(scheduled, next, "the calendar ends the trading day");
                self.end_day(act)
            }
        };
        Some((at, command))
    }

    fn poll_commands(&mut self, time: Nanos, uncommitted: usize, limit: usize) -> Option<Vec<OwnCommand>> {
        if !self.rules.serves_clients() {
            return None;
        }
        if self.additions.front().is_some_and(|commands| uncommitted + commands.len() <= limit) {
            let commands = self.additions.pop_front()?;
            return Some(commands.into_iter().map(|founding| self.definition(time, founding)).collect());
        }
        let max_order_age = self.configuration.timing.max_order_age;
        // Wait for the additions, so that a configuration entry's remaining commands directly follow its
        // first ones.
        let has_turn = self.additions.is_empty() && uncommitted < limit;
        if has_turn && self.max_order_age != Some(max_order_age) {
            self.max_order_age = Some(max_order_age);
            return Some(vec![OwnCommand::of(&SetMaxOrderAge { limit: max_order_age })]);
        }
        // `NameSession` commands can be numerous and no client waits for them, so issue them only while the
        // window of uncommitted commands is less than half full.
        if uncommitted >= limit / 2 {
            return None;
        }
        Some(vec![OwnCommand::of(&self.names.pop_front()?)])
    }

    fn handle_rules(&mut self, rules: Rules) {
        self.rules = rules;
    }

    fn handle_time_reset(&mut self, time: Nanos) {
        self.calendar_steps = CalendarSteps::new(self.configuration.venue().calendar.clone(), time, time);
    }
}

impl ExchangeAgenda {
    /// Creates the agenda for a configuration, starting from an empty log.
    #[must_use]
    pub fn new(configuration: &Configuration) -> Self {
        Self {
            configuration: configuration.clone(),
            committed: Defined::default(),
            rules: Rules(0),
            calendar_steps: CalendarSteps::new(None, Nanos(0), Nanos(0)),
            additions: VecDeque::new(),
            names: VecDeque::new(),
            max_order_age: None,
        }
    }

    /// Builds the command with which the calendar ends a trading day.
    fn end_day(&self, act: OperatorAction) -> OwnCommand {
        let mut command = OwnCommand::of(&EndDay { act });
        if self.configuration.venue().calendar.as_ref().is_some_and(TradingCalendar::never_closes) {
            command.attachments.add(&KeepPhases(1));
        }
        command
    }

    /// Builds the command for a configuration entry, adapted to the trading phase at `time`.
    fn definition(&self, time: Nanos, mut founding: FoundingCommand) -> OwnCommand {
        let attachments = self.configuration.venue().founding_attachments(&founding);
        // With trading hours, a new instrument starts in the currently scheduled phase.
        if let FoundingCommand::Instrument(body) = &mut founding
            && let Some(calendar) = &self.configuration.venue().calendar
            && !calendar.never_closes()
            && matches!(body.terms.phase, Phase::Closed | Phase::Continuous)
        {
            body.terms.phase = calendar.phase(time);
        }
        OwnCommand { attachments, ..encode(&founding) }
    }

    /// Warns where the configuration disagrees with the log, and queues its new entries. For a new exchange
    /// (`is_new`), only the sessions' CompIDs are queued, because `begin` issues the commands for all
    /// configuration entries anyway.
    fn compare(&mut self, present: &Defined, is_new: bool) {
        let configuration = &self.configuration;
        let found = configuration.venue().compare(&present.definitions);
        self.names = found.names.into();
        if is_new {
            return;
        }
        for contradiction in found.contradictions.iter().take(MOST_NAMED) {
            tracing::warn!("the configuration contradicts the log, which takes precedence: {contradiction}");
        }
        for difference in found.differences.iter().take(MOST_NAMED) {
            tracing::warn!("the configuration differs from the log: {difference}");
        }
        let more = [found.contradictions.len(), found.differences.len()]
            .map(|count| count.saturating_sub(MOST_NAMED));
        if more != [0, 0] {
            let more = more[0] + more[1];
            tracing::warn!(more, "further entries of the configuration differ from the log");
        }
        let may_define = configuration.operators.entries.is_empty();
        for (nth, addition) in found.additions.iter().enumerate() {
            let (name, define) = (&addition.name, &addition.define);
            if may_define {
                tracing::info!("new in the configuration: {name} is defined in the log");
                self.additions.push_back(addition.commands.clone());
            } else if nth < MOST_NAMED {
                tracing::warn!(
                    "new in the configuration, and not in the log: {name}. An operator adds it: lockstep define {define}"
                );
            }
        }
        // One configuration entry can take several commands, and the previous leader may have failed after
        // sequencing only some of them. Queue the missing ones first.
        for group in groups(&configuration.venue().founding()) {
            let rest = present.missing_commands(&group);
            if !rest.is_empty() {
                self.additions.push_front(rest);
            }
        }
    }
}

/// Groups the commands by the configuration entry that they define.
fn groups(founding: &[FoundingCommand]) -> Vec<Vec<FoundingCommand>> {
    let mut groups = std::collections::BTreeMap::new();
    for founding in founding {
        groups.entry(founding.entry()).or_insert_with(Vec::new).push(*founding);
    }
    groups.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets the agenda take over a log, and returns the commands that it issues to set the age of orders.
    fn limits_set(agenda: &mut ExchangeAgenda) -> Vec<OwnCommand> {
        agenda.begin(Nanos(1), Takeover { adopted: &[], rules: Rules::FLOOR, founded: 0, since: Nanos(1) });
        let commands = std::iter::from_fn(|| agenda.poll_commands(Nanos(1), 0, 100)).flatten();
        commands
            .filter(|command| command.kind == exchange_messages::CommandKind::SetMaxOrderAge as u8)
            .collect()
    }

    fn agenda() -> ExchangeAgenda {
        let path =
            std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/examples/one-machine.toml");
        ExchangeAgenda::new(&Configuration::load(&path).expect("the default cluster"))
    }

    #[test]
    fn below_the_floor_the_agenda_waits_for_the_activation() {
        let mut agenda = agenda();
        let log = Takeover { adopted: &[], rules: Rules(9), founded: 0, since: Nanos(1) };
        assert_eq!(agenda.begin(Nanos(1), log), []);
        assert_eq!(agenda.poll_commands(Nanos(1), 0, 100), None);
        agenda.handle_rules(Rules::FLOOR);
        assert!(agenda.poll_commands(Nanos(1), 0, 100).is_some());
    }

    #[test]
    fn only_a_new_cluster_gives_its_books_the_zone_of_the_calendar() {
        let path = agenda().configuration.path;
        let text =
            std::fs::read_to_string(&path).expect("it was loaded").replace("\"UTC\"", "\"Asia/Tokyo\"");
        let mut agenda = ExchangeAgenda::new(&Configuration::parse(&path, &text).expect("a known zone"));
        let zone = agenda.configuration.venue().zone();
        let command = OwnCommand::of(&crate::books::set_zone(&zone, OperatorAction::default()));
        let mut sets_zone = |rules, founded| {
            agenda
                .begin(Nanos(1), Takeover { adopted: &[], rules: Rules(rules), founded, since: Nanos(1) })
                .contains(&command)
        };
        assert_eq!([sets_zone(11, 0), sets_zone(10, 0), sets_zone(11, usize::MAX)], [true, false, false]);
    }

    #[test]
    fn a_leader_logs_its_limit_on_the_age_of_orders_unless_the_log_has_it() {
        let mut agenda = agenda();
        let own = OwnCommand::of(&SetMaxOrderAge { limit: agenda.configuration.timing.max_order_age });
        let other = OwnCommand::of(&SetMaxOrderAge { limit: Nanos(7) });
        for OwnCommand { kind, body, .. } in [other, own.clone()] {
            assert_eq!(limits_set(&mut agenda), std::slice::from_ref(&own));
            agenda.handle_committed(&Logged::Administration { kind, body: body.into(), is_own: true });
        }
        assert_eq!(limits_set(&mut agenda), []);
    }
}

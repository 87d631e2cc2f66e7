//! What a leader stamps by itself: the steps of the trading calendar, and entries of the configuration that the log does not
//! define yet.

use super::{SequencerNode, SequencerState};
use crate::calendar_steps::CalendarSteps;
use crate::committed_state::CommittedState;
use bus::Transport;
use calendar::{CalendarStep, ScheduledStep};
use cluster::OperatorCommand;
use node::FoundingCommand;
use node::configuration::Entry;
use wire::command::{EndDay, OperatorAction, Phase, SetPhase};
use wire::{AnyCommand, Command, CommandKind, InstrumentId, Nanos, OperatorName, ReasonText, Rules};

/// The first rules under which the log has the CompIDs of sessions.
const NAMING: Rules = CommandKind::NameSession.since();
/// The rules under which quantities can have decimals.
const FRACTIONS: Rules = Rules::QUANTITY_DECIMALS_SINCE;

/// The first rules under which engines do what a command says.
fn required_rules(command: &Command<'_>) -> Rules {
    match command {
        Command::DefineInstrument(body) if body.terms.quantity_decimals() > 0 => FRACTIONS,
        _ => command.kind().since(),
    }
}
/// The most entries of the configuration that are reported one by one.
const MOST_NAMED: usize = 20;

impl<T: Transport> SequencerNode<T> {
    /// Stamps the steps of the calendar that are due.
    pub(super) fn stamp_calendar_steps(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let (time, clock_step) = (self.time(now), self.clock_step);
        let mut work = 0;
        loop {
            let SequencerState::Leader(leader) = &mut self.state else { return Ok(work) };
            if !leader.calendar_steps.is_due(time) || !leader.is_open_stamped {
                return Ok(work);
            }
            if self.settings.max_uncommitted <= self.following.uncommitted() {
                return Ok(work);
            }
            let Some(ScheduledStep { at, step }) = leader.calendar_steps.poll(time) else { return Ok(work) };
            let next = leader.calendar_steps.next();
            leader.sequencer.set_time_limit(next);
            let act = OperatorAction {
                by: OperatorName::new(b"calendar").expect("eight printable characters"),
                why: ReasonText::new(b"trading calendar").expect("sixteen printable characters"),
            };
            let zone = self.settings.configuration.zone();
            let (scheduled, next) = (zone.show(at), zone.show(next));
            let at = clock_step.subtract_from(at);
            match step {
                CalendarStep::Phase(phase) => {
                    let body = SetPhase { instrument: InstrumentId::ALL, phase, reserved: [0; 3], act };
                    self.stamp_own(|sequencer, out| sequencer.stamp_command(at, &body, out))?;
                    tracing::info!(
                        ?phase,
                        scheduled,
                        next,
                        "the calendar has all instruments go into this phase"
                    );
                }
                CalendarStep::EndDay => {
                    self.stamp_own(|sequencer, out| sequencer.stamp_command(at, &EndDay { act }, out))?;
                    tracing::info!(scheduled, next, "the calendar ends the trading day");
                }
            }
            work += 1;
        }
    }

    /// An operator has taken the time back. The calendar continues with its first step after the present, and a snapshot records the
    /// reset for readers that search by time.
    pub(super) fn handle_time_reset(&mut self, now: Nanos) {
        let time = self.time(now);
        let SequencerState::Leader(leader) = &mut self.state else { return };
        leader.calendar_steps = CalendarSteps::new(self.settings.configuration.calendar.clone(), time, time);
        leader.sequencer.set_time_limit(leader.calendar_steps.next());
        leader.snapshots.request();
        tracing::warn!("an operator has taken the time of the log back to the present");
    }

    /// Stamps a command that defines an entry of the configuration.
    pub(super) fn stamp_founding(&mut self, now: Nanos, founding: FoundingCommand) -> anyhow::Result<()> {
        let founding = self.with_current_phase(now, founding);
        let mut attachments = self.settings.configuration.founding_attachments(&founding);
        let can_attach =
            matches!(&self.state, SequencerState::Leader(leader) if leader.rules.has_attachments());
        if let FoundingCommand::Instrument(body) = founding
            && !attachments.get().is_empty()
            && !can_attach
        {
            let (symbol, since) = (body.terms.symbol, Rules::ATTACHMENTS_SINCE);
            tracing::warn!(
                "{symbol} is defined without its corridors and extensions, which need rules version {since}. To set them: \
                 lockstep rules {since}; lockstep bands {symbol}"
            );
            attachments.clear();
        }
        self.stamp_own(|sequencer, out| sequencer.stamp_founding(now, (&founding, attachments.get()), out))?;
        Ok(())
    }

    /// With a calendar, a new instrument begins in the present phase.
    fn with_current_phase(&self, now: Nanos, founding: FoundingCommand) -> FoundingCommand {
        match (founding, &self.settings.configuration.calendar) {
            (FoundingCommand::Instrument(mut body), Some(calendar))
                if matches!(body.terms.phase, Phase::Closed | Phase::Continuous) =>
            {
                body.terms.phase = calendar.phase(self.time(now));
                FoundingCommand::Instrument(body)
            }
            _ => founding,
        }
    }

    /// Reports where the configuration contradicts the log, and queues its new entries. A new exchange gets all entries
    /// anyway.
    pub(super) fn compare(&mut self, present: &CommittedState, is_new: bool) {
        let configuration = self.settings.configuration.clone();
        let found = configuration.compare(&present.definitions);
        if let SequencerState::Leader(leader) = &mut self.state
            && leader.rules >= NAMING
        {
            leader.names = found.names.into();
        }
        if is_new {
            return;
        }
        for contradiction in found.contradictions.iter().take(MOST_NAMED) {
            tracing::warn!("the configuration contradicts the log, which counts: {contradiction}");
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
        let SequencerState::Leader(leader) = &mut self.state else { return };
        let may_define = configuration.operators.entries.is_empty();
        for (nth, addition) in found.additions.iter().enumerate() {
            let (name, define) = (&addition.name, &addition.define);
            let is_fractional = |command: &FoundingCommand| match command {
                FoundingCommand::Instrument(body) => {
                    required_rules(&Command::DefineInstrument(body)) > leader.rules
                }
                _ => false,
            };
            if addition.commands.iter().any(is_fractional) {
                tracing::warn!(
                    "new in the configuration: {name} has quantity_decimals, which need rules version {FRACTIONS}. It is not defined, and \
                     neither are the new entries after it. Activate the rules, then add it: lockstep rules {FRACTIONS}; lockstep define {define}"
                );
                break;
            }
            let is_fine = |command: &FoundingCommand| matches!(command, FoundingCommand::Currency(body) if body.decimals > 12);
            if !leader.rules.allows_fine_currencies() && addition.commands.iter().any(is_fine) {
                tracing::warn!(
                    "new in the configuration: {name} has more than 12 decimals, which need rules version 6. It is not defined, and \
                     neither are the new entries after it. Activate the rules, then add it: lockstep rules 6; lockstep define {define}"
                );
                break;
            }
            let has_market = matches!(addition.entry, Entry::Instrument(id) if configuration.extensions.markets.contains_key(&id));
            if has_market && !leader.rules.has_assets() {
                tracing::warn!(
                    "new in the configuration: {name} has a base asset, ticks, a rebate or fee_tiers, which need rules version 6. It is \
                     not defined, and neither are the new entries after it. Activate the rules, then add it: lockstep rules 6; lockstep \
                     define {define}"
                );
                break;
            }
            if may_define {
                tracing::info!("new in the configuration: {name} is defined in the log");
                leader.additions.push_back(addition.commands.clone());
            } else if nth < MOST_NAMED {
                tracing::warn!(
                    "new in the configuration, and not in the log: {name}. An operator adds it: lockstep define {define}"
                );
            }
        }
        // The last leader may have been lost among the commands of one entry.
        for group in groups(&configuration.founding()) {
            let rest = present.missing_commands(&group);
            if !rest.is_empty() {
                leader.additions.push_front(rest);
            }
        }
    }

    /// Stamps the CompIDs of sessions. There may be many, and no client waits for them, so half of the room stays free.
    pub(super) fn stamp_session_names(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = 0;
        while self.following.uncommitted() < self.settings.max_uncommitted / 2 {
            let SequencerState::Leader(leader) = &mut self.state else { break };
            let Some(name) = leader.is_open_stamped.then(|| leader.names.pop_front()).flatten() else {
                break;
            };
            self.stamp_own(|sequencer, out| sequencer.stamp_command(now, &name, out))?;
            work += 1;
        }
        Ok(work)
    }

    /// Whether all engines can execute an operator command: one of an earlier release stops at a command of later rules.
    /// Notes a change of the rules.
    pub(super) fn is_supported_by_engines(&mut self, order: &OperatorCommand) -> bool {
        let SequencerState::Leader(leader) = &mut self.state else { return false };
        let Ok(command) = order.command.any_command() else { return true };
        let since = match &command {
            AnyCommand::Base(command) => required_rules(command),
            AnyCommand::Extra(_) => command.since(),
        };
        let since = since.max(order.command.since().unwrap_or(since));
        if since > leader.rules {
            tracing::error!(
                number = order.number,
                kind = command.name(),
                "an operator has ordered what needs rules version {since}: it is left out. Activate them first: lockstep rules {since}"
            );
            return false;
        }
        if let AnyCommand::Base(Command::RulesVersion(body)) = command
            && { body.rules } > leader.rules
        {
            leader.rules = body.rules;
            if leader.rules >= NAMING {
                leader.names =
                    self.settings.configuration.compare(&self.committed_state.definitions).names.into();
            }
        }
        true
    }

    /// Stamps new entries of the configuration.
    pub(super) fn stamp_additions(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = 0;
        loop {
            let SequencerState::Leader(leader) = &mut self.state else { return Ok(work) };
            let room = self.settings.max_uncommitted.saturating_sub(self.following.uncommitted());
            let fits = leader.additions.front().is_some_and(|commands| commands.len() <= room);
            if !fits || !leader.is_open_stamped {
                return Ok(work);
            }
            let commands = leader.additions.pop_front().unwrap_or_default();
            for founding in commands {
                self.stamp_founding(now, founding)?;
                work += 1;
            }
        }
    }
}

/// Groups the commands by their entry of the configuration.
fn groups(founding: &[FoundingCommand]) -> Vec<Vec<FoundingCommand>> {
    let mut groups = std::collections::BTreeMap::new();
    for founding in founding {
        groups.entry(founding.entry()).or_insert_with(Vec::new).push(*founding);
    }
    groups.into_values().collect()
}

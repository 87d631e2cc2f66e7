//! The time from the kill of the leading sequencer to each step of the failover, from the timestamps in the nodes'
//! logs and in the clients' records.

use super::moving_client::Move;
use super::{median, micros};
use crate::chaos::Round;
use crate::chaos::decisions::times_of;
use crate::chaos::measure::Records;
use crate::load::Interruption;
use cluster::Role;
use node::Configuration;
use std::io::{self, Write};
use wire::Nanos;

/// The steps that nodes log: the name, the role and the message, and whether a majority must have logged it.
const LOGGED: [(&str, Role, &str, bool); 6] = [
    ("exit noticed by a supervisor", Role::Supervisor, "the process of this sequencer has ended", false),
    ("promises requested", Role::Sequencer, "asking the loggers for their promises", false),
    ("a majority has promised", Role::Logger, "promised: frames of earlier epochs", true),
    ("epoch begun", Role::Sequencer, "epoch begun", false),
    ("a majority acknowledges", Role::Logger, "the epoch's start is held", true),
    ("epoch recorded by the supervisors", Role::Supervisor, "epoch granted", false),
];

/// The times of each step over all kills, in the order of the steps.
#[derive(Clone, Debug, Default)]
pub(super) struct FailoverSteps(Vec<(&'static str, Vec<Nanos>)>);

impl FailoverSteps {
    /// Adds the kills of one cluster.
    pub(super) fn add(
        &mut self,
        configuration: &Configuration,
        rounds: &[&Round],
        records: &Records,
        (interruptions, moves): (&[Interruption], &[Move]),
    ) -> anyhow::Result<()> {
        let majority = configuration.loggers().len() / 2 + 1;
        for (name, role, message, needs_majority) in LOGGED {
            let (times, nth) =
                (times_of(configuration, role, message)?, if needs_majority { majority - 1 } else { 0 });
            self.push(name, rounds, |round| times.iter().copied().filter(|at| *at >= round.began).nth(nth));
        }
        self.push("a new request answered", rounds, |round| records.first_answer(round.injected));
        // Only some kills close a client's connection.
        let is_caused_by = |round: &Round, at| (round.began..round.undone).contains(&at);
        let lost = |round: &Round| interruptions.iter().find(|it| is_caused_by(round, it.lost_at));
        self.push("its FIX client: connection closed", rounds, |round| Some(lost(round)?.lost_at));
        self.push("its FIX client: logon answered", rounds, |round| lost(round)?.reconnected_at);
        self.push("its FIX client: first report", rounds, |round| records.first_report_after(lost(round)?));
        let moved = |round: &Round| moves.iter().find(|it| is_caused_by(round, it.lost_at));
        self.push("its library client: first report", rounds, |round| Some(moved(round)?.answered_at));
        Ok(())
    }

    fn push(&mut self, name: &'static str, rounds: &[&Round], time_of: impl Fn(&Round) -> Option<Nanos>) {
        let of_round =
            |round: &&Round| Some(time_of(round).filter(|at| *at <= round.healthy)?.since(round.began));
        let times = rounds.iter().filter_map(of_round);
        match self.0.iter_mut().find(|(known, _)| *known == name) {
            Some((_, known)) => known.extend(times),
            None => self.0.push((name, times.collect())),
        }
    }

    /// Writes a row for each step that has happened.
    pub(super) fn write(&self, timeouts: &str, out: &mut dyn Write) -> io::Result<()> {
        if !self.0.is_empty() {
            writeln!(out, "\nmilliseconds after the kill, with {timeouts}")?;
            writeln!(out, "{:<36}{:>6}{:>9}{:>9}", "step", "kills", "p50", "max")?;
        }
        for (name, times) in self.0.iter().filter(|(_, times)| !times.is_empty()) {
            let millis = || times.iter().map(|time| micros(time.0) / 1e3);
            writeln!(
                out,
                "{name:<36}{:>6}{:>9.1}{:>9.1}",
                times.len(),
                median(millis()),
                millis().fold(0.0, f64::max)
            )?;
        }
        Ok(())
    }
}

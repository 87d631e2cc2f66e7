//! The goals of a run, one line each: `GOAL name value target met|missed`.

use checker::{Promise, Verdict};
use std::fmt::Display;
use std::io::{self, Write};

/// Whether a missed goal fails the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weight {
    /// It does.
    Safety,
    /// It does not: speed depends on the machine.
    Speed,
}

/// The goals of a run.
#[derive(Clone, Debug, Default)]
pub struct Goals {
    lines: Vec<String>,
    broken: Vec<String>,
    has_missed: bool,
}

impl Goals {
    /// Adds a goal.
    pub fn add(&mut self, weight: Weight, name: &str, value: impl Display, target: impl Display, met: bool) {
        let verdict = if met { "met" } else { "missed" };
        self.lines.push(format!("GOAL {name} {value} {target} {verdict}"));
        self.has_missed |= !met;
        if !met && weight == Weight::Safety {
            self.broken.push(name.to_owned());
        }
    }

    /// Adds the promises that the checker judges, over all these verdicts.
    pub fn add_promises(&mut self, verdicts: &[&Verdict]) {
        for (name, promise) in [
            ("acknowledged_orders_lost", Promise::NothingLost),
            ("orders_executed_twice", Promise::NothingTwice),
            ("false_reports", Promise::NothingFalse),
            ("histories_that_differ", Promise::OneHistory),
            ("gateway_numbers_out_of_order", Promise::GatewayOrder),
            ("events_without_cause_or_not_alike", Promise::EventsSound),
        ] {
            let count = verdicts.iter().map(|verdict| verdict.count(promise)).sum::<u64>();
            self.add(Weight::Safety, name, count, 0, count == 0);
        }
        let verifies = verdicts.iter().all(|verdict| verdict.count(Promise::LogsSound) == 0);
        self.add(Weight::Safety, "log_verifies", if verifies { "yes" } else { "no" }, "yes", verifies);
    }

    /// The lines.
    #[must_use]
    pub fn lines(&self) -> &[String] {
        &self.lines
    }

    /// Writes the lines.
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        self.lines.iter().try_for_each(|line| writeln!(out, "{line}"))
    }

    /// Writes the lines if `always` is set or a goal was missed.
    pub fn write_if_missed_or(&self, always: bool, out: &mut dyn Write) -> io::Result<()> {
        if always || self.has_missed { self.write(out) } else { Ok(()) }
    }

    /// The names of the missed safety goals.
    #[must_use]
    pub fn broken(&self) -> &[String] {
        &self.broken
    }

    /// An error that names the missed safety goals, if there are any.
    pub fn check(&self) -> anyhow::Result<()> {
        anyhow::ensure!(self.broken.is_empty(), "guarantees broken: {}", self.broken.join(", "));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goals_that_nobody_asked_for_are_written_only_if_one_is_missed() {
        let lines = |goals: &Goals, always| {
            let mut out = Vec::new();
            goals.write_if_missed_or(always, &mut out).unwrap();
            String::from_utf8(out).unwrap().lines().count()
        };
        let mut goals = Goals::default();
        goals.add(Weight::Safety, "orders_lost", 0, 0, true);
        assert_eq!([lines(&goals, false), lines(&goals, true)], [0, 1]);
        goals.add(Weight::Speed, "p99_us", 900, "<500", false);
        assert_eq!(lines(&goals, false), 2);
    }

    #[test]
    fn a_missed_safety_goal_fails_the_run_and_a_missed_speed_goal_does_not() {
        let mut goals = Goals::default();
        goals.add(Weight::Speed, "p99_us", 900, "<500", false);
        assert!(goals.check().is_ok());
        goals.add(Weight::Safety, "orders_lost", 1, 0, false);
        assert_eq!(goals.check().unwrap_err().to_string(), "guarantees broken: orders_lost");
        assert_eq!(goals.lines(), ["GOAL p99_us 900 <500 missed", "GOAL orders_lost 1 0 missed"]);
    }
}

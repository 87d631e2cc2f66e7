//! `lockstep chaos all`: every scenario in turn, each in a process and on a cluster of its own, and the table of their outcomes.

use super::measure::ClientImpact;
use super::report::SortedTimes;
use super::rounds::Round;
use super::scenario::{Requirement, Scenario};
use crate::goals::Goals;
use anyhow::{Context, bail, ensure};
use clap::ValueEnum;
use node::Shutdown;
use rustix::process::{Pid, Signal, kill_process_group};
use std::fmt::Write as _;
use std::fs::File;
use std::io::Write;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;
use toml::{Table, Value};
use wire::Nanos;

/// The lines above the rows of the table.
const TABLE_HEAD: &str = "                            gap for clients       healthy after\n\
scenario            rounds      p50      max      p50      max  verdict";

/// What came of a scenario: a row of the table. The process of the scenario writes it into a file, from which the table is made.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScenarioResult {
    /// Rounds after which the cluster was healthy again.
    pub done: u64,
    /// How many there should have been.
    pub planned: u64,
    /// The median and the longest gap for clients, in ms.
    pub gap: [Option<f64>; 2],
    /// The same of the time until the cluster was healthy.
    pub well: [Option<f64>; 2],
    /// The missed safety goals.
    pub broken: Vec<String>,
    /// Why the run did not complete.
    pub failure: Option<String>,
}

impl ScenarioResult {
    /// The result of these rounds.
    #[must_use]
    pub fn new(rounds: &[(Round, ClientImpact)], planned: u64, goals: &Goals, failure: Option<&str>) -> Self {
        let times = |time: fn(&(Round, ClientImpact)) -> Option<Nanos>| {
            let times = SortedTimes::new(rounds.iter().map(time));
            [50, 100].map(|percent| times.percentile_ms(percent))
        };
        Self {
            done: rounds.len() as u64,
            planned,
            gap: times(|(_, impact)| impact.gap),
            well: times(|(round, _)| Some(round.healthy.since(round.began))),
            broken: goals.broken().to_vec(),
            failure: failure.map(str::to_owned),
        }
    }

    /// Whether every safety goal was met and the run was complete.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.broken.is_empty() && self.failure.is_none()
    }

    /// The row of a scenario.
    #[must_use]
    pub fn row(&self, scenario: &str) -> String {
        let mut row = format!("{scenario:<18}{:>8}", format!("{}/{}", self.done, self.planned));
        for ms in self.gap.iter().chain(&self.well) {
            let ms = ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms:.0}"));
            // Writing to a string does not fail.
            let _ = write!(row, " {ms:>8}");
        }
        row += "  ";
        row += &if self.is_clean() {
            "kept".to_owned()
        } else {
            let first = self.failure.as_deref().and_then(|failure| failure.lines().next());
            let first = first.map(str::to_owned);
            format!("BROKEN: {}", self.broken.iter().cloned().chain(first).collect::<Vec<_>>().join(", "))
        };
        row
    }

    /// Writes it into a file.
    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        let mut table = Table::new();
        let mut set = |name: &str, value: Value| table.insert(name.to_owned(), value);
        set("done", Value::Integer(i64::try_from(self.done)?));
        set("planned", Value::Integer(i64::try_from(self.planned)?));
        for (name, [p50, max]) in [("gap", self.gap), ("well", self.well)] {
            // Both times are known, or none.
            let times = [p50, max].into_iter().flatten().map(Value::Float).collect();
            set(name, Value::Array(times));
        }
        set("broken", Value::Array(self.broken.iter().cloned().map(Value::String).collect()));
        if let Some(failure) = &self.failure {
            set("failure", Value::String(failure.clone()));
        }
        std::fs::write(path, table.to_string()).with_context(|| format!("cannot write {}", path.display()))
    }

    /// Reads the file that [`ScenarioResult::write`] has written.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let text =
            std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        let table: Table = text.parse().with_context(|| format!("{} is no outcome", path.display()))?;
        let number = |name| table.get(name).and_then(Value::as_integer).and_then(|n| u64::try_from(n).ok());
        let list = |name| table.get(name).and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
        let times = |name| [0, 1].map(|at| list(name).get(at).and_then(Value::as_float));
        let words = |value: &Value| value.as_str().map(str::to_owned);
        Ok(Self {
            done: number("done").context("no number of rounds")?,
            planned: number("planned").context("no number of planned rounds")?,
            gap: times("gap"),
            well: times("well"),
            broken: list("broken").iter().filter_map(words).collect(),
            failure: table.get("failure").and_then(words),
        })
    }
}

/// Exit status of a scenario that this machine cannot run.
const SKIPPED: i32 = 77;
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// All scenarios, one after the other.
#[derive(Clone, Debug)]
pub struct Series {
    /// `scripts/chaos`; without it, this program runs the scenarios that need neither a lab nor a small disk.
    pub script: Option<PathBuf>,
    /// Whether every node is a host of its own.
    pub lab: bool,
    /// Options of every scenario.
    pub options: Vec<String>,
    /// Further options of [`Scenario::Mix`].
    pub mix_options: Vec<String>,
}

impl Series {
    /// Runs every scenario that the cluster permits. With `keep`, the files of successful ones stay too.
    ///
    /// # Errors
    /// A scenario has failed, or none could run.
    pub fn run(
        &self,
        directory: &Path,
        keep: bool,
        shutdown: &Shutdown,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        writeln!(out, "{TABLE_HEAD}")?;
        let mut failed = Vec::new();
        let mut skipped = Vec::new();
        let mut kept = 0;
        for scenario in Scenario::value_variants().iter().filter(|scenario| **scenario != Scenario::All) {
            let name = scenario.name();
            let unavailable = if self.lab { Requirement::Machine } else { Requirement::Lab };
            let has_release = !self.lab && self.options.iter().any(|option| option == "--other-binaries");
            let needs_release = scenario.requirement() == Some(Requirement::OtherRelease);
            if scenario.requirement() == Some(unavailable) || needs_release && !has_release {
                skipped.push(name);
                continue;
            }
            let (own, output) = (directory.join(&name), directory.join(format!("{name}.txt")));
            let result_file = directory.join(format!("{name}.toml"));
            let status = self.run_scenario(*scenario, &own, &output, &result_file, shutdown)?;
            if status.code() == Some(SKIPPED) {
                writeln!(
                    out,
                    "{name:<18}       -        -        -        -        -  {}",
                    last_line(&output)
                )?;
                continue;
            }
            match ScenarioResult::read(&result_file) {
                Ok(result) if result.is_clean() && status.success() => {
                    writeln!(out, "{}", result.row(&name))?;
                    kept += 1;
                    if !keep {
                        std::fs::remove_dir_all(&own)
                            .with_context(|| format!("cannot remove {}", own.display()))?;
                    }
                    continue;
                }
                Ok(result) if !result.is_clean() => writeln!(out, "{}", result.row(&name))?,
                // It ended before it had a result, or failed after it.
                _ => writeln!(
                    out,
                    "{name:<18}       -        -        -        -        -  FAILED: {}",
                    last_line(&output)
                )?,
            }
            writeln!(out, "{:<18} see {}", "", output.display())?;
            failed.push(name);
        }
        let why = if self.lab { "they do not run in a lab" } else { "they need a lab: add --lab" };
        writeln!(out, "\nleft out ({why}): {}", skipped.join(", "))?;
        if !failed.is_empty() {
            bail!("failed: {}", failed.join(", "));
        }
        ensure!(kept > 0, "no scenario can run on this machine, for the reasons above");
        writeln!(out, "every guarantee held in {kept} scenarios")?;
        Ok(())
    }

    fn run_scenario(
        &self,
        scenario: Scenario,
        directory: &Path,
        output: &Path,
        result_file: &Path,
        shutdown: &Shutdown,
    ) -> anyhow::Result<ExitStatus> {
        let to = File::create(output).with_context(|| format!("cannot write {}", output.display()))?;
        let mut command = match &self.script {
            Some(script) => Command::new(script),
            None => {
                let mut command = Command::new(std::env::current_exe()?);
                command.arg("chaos");
                command
            }
        };
        command.arg(scenario.name()).args(&self.options);
        if scenario == Scenario::Mix {
            command.args(&self.mix_options);
        }
        if self.lab {
            command.arg("--lab");
        }
        command.arg("--keep").arg(directory).arg("--outcome").arg(result_file);
        // A process group of its own: when this program is stopped, the scenario receives SIGTERM and cleans up.
        command.process_group(0).stdin(Stdio::null()).stderr(to.try_clone()?).stdout(to);
        let mut child = command.spawn().with_context(|| format!("cannot start {}", scenario.name()))?;
        let group = i32::try_from(child.id()).ok().and_then(Pid::from_raw).context("no process id")?;
        loop {
            if let Some(status) = child.try_wait()? {
                return Ok(status);
            }
            if shutdown.requested() {
                // It may just have ended.
                let _ = kill_process_group(group, Signal::TERM);
                child.wait()?;
                bail!("stopped during {}", scenario.name());
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }
}

/// The last line of a scenario's output: why it failed or was skipped.
fn last_line(output: &Path) -> String {
    let text = std::fs::read_to_string(output).unwrap_or_default();
    text.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("it printed nothing").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_is_read_as_it_was_written() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("outcome");
        let clean =
            ScenarioResult { done: 3, planned: 3, gap: [Some(1.25), Some(7.0)], ..ScenarioResult::default() };
        let broken = ScenarioResult {
            broken: vec!["false_reports".to_owned()],
            failure: Some("round 2: waited\nfor \"long\"".to_owned()),
            ..ScenarioResult::default()
        };
        for result in [clean, broken] {
            result.write(&path).unwrap();
            assert_eq!(ScenarioResult::read(&path).unwrap(), result);
        }
    }

    #[test]
    fn a_row_names_the_missed_goals() {
        let clean =
            ScenarioResult { done: 3, planned: 3, gap: [Some(1.25), Some(7.0)], ..ScenarioResult::default() };
        assert_eq!(
            clean.row("kill-logger"),
            "kill-logger            3/3        1        7        -        -  kept"
        );
        let broken = ScenarioResult { broken: vec!["false_reports".to_owned()], ..clean };
        assert!(broken.row("kill-logger").ends_with("BROKEN: false_reports"));
    }
}

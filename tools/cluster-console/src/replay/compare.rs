//! Replays the same log with two builds in child processes, finds the first position at which they diverge,
//! and shows each build's events there.

use anyhow::{Context, ensure};
use cluster::Schema;
use cluster::text::DIVERGENCE_HINT;
use node::Clock;
use std::ffi::OsStr;
use std::fmt;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::str::FromStr;
use wire::{Chain, Digest, Epoch, Nanos, Position, Seq};

/// A log position and the replica's running digest there, which two builds must agree on. Its text form is
/// the sequence number, epoch, chain hash and digest, the last two in hexadecimal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The position.
    pub at: Position,
    /// The digest.
    pub digest: Digest,
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Position { epoch, seq, chain } = self.at;
        write!(f, "{} {} {:016x} {:016x}", seq.0, epoch.0, chain.0, self.digest.0)
    }
}

/// The error for a line that does not parse as a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("\"{0}\" is not a position with a digest: is it a build of `lockstep` that knows `replay`?")]
pub struct InvalidCheckpoint(String);

impl FromStr for Checkpoint {
    type Err = InvalidCheckpoint;

    fn from_str(line: &str) -> Result<Self, InvalidCheckpoint> {
        let parts: Vec<&str> = line.split(' ').collect();
        let read = || {
            let [seq, epoch, chain, digest] = parts[..] else { return None };
            let hex = |text| u64::from_str_radix(text, 16).ok();
            let (seq, epoch) = (Seq(seq.parse().ok()?), Epoch(epoch.parse().ok()?));
            let at = Position { epoch, seq, chain: Chain(hex(chain)?) };
            Some(Self { at, digest: Digest(hex(digest)?) })
        };
        read().ok_or_else(|| InvalidCheckpoint(line.to_owned()))
    }
}

/// The result of a comparison of two streams of checkpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// All checkpoints are equal.
    Agree {
        /// The number of checkpoints compared.
        checkpoints: u64,
        /// The last checkpoint, if any.
        last: Option<Checkpoint>,
    },
    /// The streams diverge.
    Differ {
        /// The last checkpoint on which they agreed.
        same: Option<Checkpoint>,
        /// The old stream's first differing checkpoint, or `None` if that stream has ended.
        old: Option<Checkpoint>,
        /// The new stream's first differing checkpoint, or `None` if that stream has ended.
        new: Option<Checkpoint>,
    },
}

/// Compares two streams up to the first difference or the first error. Calls `on_match` for each equal pair.
pub fn compare<E>(
    old: impl IntoIterator<Item = Result<Checkpoint, E>>,
    new: impl IntoIterator<Item = Result<Checkpoint, E>>,
    mut on_match: impl FnMut(&Checkpoint),
) -> Result<Outcome, E> {
    let (mut old, mut new) = (old.into_iter(), new.into_iter());
    let (mut checkpoints, mut same) = (0, None);
    loop {
        match (old.next().transpose()?, new.next().transpose()?) {
            (None, None) => return Ok(Outcome::Agree { checkpoints, last: same }),
            (Some(old), Some(new)) if old == new => {
                on_match(&old);
                (checkpoints, same) = (checkpoints + 1, Some(old));
            }
            (old, new) => return Ok(Outcome::Differ { same, old, new }),
        }
    }
}

/// The number of frames between checkpoints in the coarse first pass. A second pass narrows a difference down
/// to one frame.
const INTERVAL: u64 = 1_024;

/// The log and settings with which two builds are compared.
#[derive(Clone, Debug)]
pub struct Comparison<'a> {
    /// The schema of the application that wrote the log.
    pub schema: &'static dyn Schema,
    /// The log's directory.
    pub log: &'a Path,
    /// The last frame to execute.
    pub until: Seq,
    /// The configuration with the engine's limits.
    pub config: Option<&'a Path>,
}

/// A running build, whose output is a stream of checkpoints.
struct BuildRun {
    name: String,
    child: Child,
    lines: std::io::Lines<BufReader<ChildStdout>>,
}

impl BuildRun {
    fn start(build: &Path, comparison: &Comparison<'_>, more: &[&OsStr]) -> anyhow::Result<Self> {
        let mut command = Command::new(build);
        command
            .arg("replay")
            .arg(comparison.log)
            .arg("--until")
            .arg(comparison.until.0.to_string())
            .args(more);
        if let Some(config) = comparison.config {
            command.arg("--config").arg(config);
        }
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot start {}", build.display()))?;
        let out = child.stdout.take().context("its output was asked for")?;
        Ok(Self { name: build.display().to_string(), child, lines: BufReader::new(out).lines() })
    }

    /// Starts a build that prints a checkpoint every `every` frames, beginning at frame `from`.
    fn checkpoints(build: &Path, comparison: &Comparison<'_>, from: Seq, every: u64) -> anyhow::Result<Self> {
        let (from, every) = (from.0.to_string(), every.to_string());
        Self::start(
            build,
            comparison,
            &["--marks".as_ref(), every.as_ref(), "--marks-from".as_ref(), from.as_ref()],
        )
    }
}

impl BuildRun {
    /// Waits for the process to exit, and fails if it did not succeed.
    fn finish(mut self) -> anyhow::Result<()> {
        let status = self.child.wait()?;
        ensure!(status.success(), "{} ended ({status})", self.name);
        Ok(())
    }
}

/// If a build fails, its stream simply ends early, which counts as a difference. The build prints its own
/// error to standard error.
impl Iterator for BuildRun {
    type Item = anyhow::Result<Checkpoint>;

    fn next(&mut self) -> Option<Self::Item> {
        let line = self.lines.next()?;
        let read = |line: std::io::Result<String>| -> anyhow::Result<Checkpoint> { Ok(line?.parse()?) };
        Some(read(line).with_context(|| self.name.clone()))
    }
}

impl Drop for BuildRun {
    fn drop(&mut self) {
        // An error means that the process has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs both builds over the log, and prints where they differ. Returns true if they agree.
pub fn compare_builds(
    [old, new]: [&PathBuf; 2],
    comparison: &Comparison<'_>,
    out: &mut dyn Write,
) -> anyhow::Result<bool> {
    let pass = |from: Seq, every: u64, comparison: &Comparison<'_>| {
        let clock = Clock::start();
        let mut last_report = clock.now();
        let progress = |checkpoint: &Checkpoint| {
            if clock.now().since(last_report) >= Nanos::SECOND {
                last_report = clock.now();
                // A progress line that cannot be written does not stop the comparison.
                let _ = writeln!(std::io::stderr(), "  alike up to {}", checkpoint.at);
            }
        };
        let mut runs = [
            BuildRun::checkpoints(old, comparison, from, every)?,
            BuildRun::checkpoints(new, comparison, from, every)?,
        ];
        let [first, second] = &mut runs;
        let outcome = compare(first, second, progress)?;
        if matches!(outcome, Outcome::Agree { .. }) {
            runs.into_iter().try_for_each(BuildRun::finish)?;
        }
        anyhow::Ok(outcome)
    };
    let (same, first_difference) = match pass(Seq(1), INTERVAL, comparison)? {
        Outcome::Agree { last: None, .. } => {
            writeln!(out, "nothing was compared: neither build executed a frame")?;
            return Ok(false);
        }
        Outcome::Agree { checkpoints, last: Some(last) } => {
            writeln!(
                out,
                "both builds agree over {} frames: {checkpoints} digests compared, the last at {}: {:016x}",
                last.at.seq, last.at, last.digest.0
            )?;
            return Ok(true);
        }
        Outcome::Differ { same, old, new } => (same, [old, new]),
    };
    let hint = comparison.schema.name().map_or_else(String::new, |_| format!("{DIVERGENCE_HINT}\n"));
    let from = same.map_or(Seq(1), |checkpoint| checkpoint.at.seq.next());
    let until = first_difference
        .into_iter()
        .flatten()
        .map(|checkpoint| checkpoint.at.seq)
        .min()
        .unwrap_or(comparison.until);
    let around = Comparison { until, ..comparison.clone() };
    let Outcome::Differ { same, old: of_old, new: of_new } = pass(from, 1, &around)? else {
        write!(out, "{hint}")?;
        anyhow::bail!(
            "they differed between {from} and {until}, but not when compared frame by frame: a build is not deterministic"
        );
    };
    let position = of_old.or(of_new).context("one of two that differ is there")?.at;
    let alike =
        same.map_or_else(|| format!("{} frames", from.0 - 1), |checkpoint| format!("{}", checkpoint.at));
    writeln!(out, "the builds differ first at {position}; alike up to {alike}")?;
    for (build, checkpoint) in [(old, of_old), (new, of_new)] {
        match checkpoint {
            Some(checkpoint) => {
                writeln!(out, "{}: running digest {:016x}", build.display(), checkpoint.digest.0)?;
            }
            None => writeln!(out, "{}: does not get there", build.display())?,
        }
    }
    logger::dump(comparison.schema, comparison.log, position.seq.0, position.seq.0, &mut &mut *out)?;
    for (build, checkpoint) in [(old, of_old), (new, of_new)] {
        writeln!(out, "{} says:", build.display())?;
        if checkpoint.is_some() {
            let number = position.seq.0.to_string();
            let run = BuildRun::start(build, comparison, &["--show".as_ref(), number.as_ref()])?;
            show_lines(run, out)?;
        }
    }
    write!(out, "{hint}")?;
    Ok(false)
}

fn show_lines(mut run: BuildRun, out: &mut dyn Write) -> anyhow::Result<()> {
    for line in run.lines.by_ref() {
        writeln!(out, "  {}", line?)?;
    }
    run.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checkpoint(seq: u64, digest: u64) -> Checkpoint {
        Checkpoint {
            at: Position { epoch: Epoch(1), seq: Seq(seq), chain: Chain(seq * 7) },
            digest: Digest(digest),
        }
    }

    fn stream(digests: &[u64]) -> Vec<Result<Checkpoint, InvalidCheckpoint>> {
        (1..).zip(digests).map(|(seq, digest)| Ok(checkpoint(seq, *digest))).collect()
    }

    #[test]
    fn a_checkpoint_is_parsed_from_its_text() {
        let written = checkpoint(12, u64::MAX).to_string();
        assert_eq!(written.parse(), Ok(checkpoint(12, u64::MAX)));
        for wrong in ["", "1 2 3", "1 2 x 4", "1 2 3 4 5", "error: unrecognized subcommand"] {
            assert_eq!(wrong.parse::<Checkpoint>(), Err(InvalidCheckpoint(wrong.to_owned())));
        }
    }

    #[test]
    fn equal_streams_agree_on_all_checkpoints() {
        let mut matches = 0;
        let outcome = compare(stream(&[4, 5, 6]), stream(&[4, 5, 6]), |_| matches += 1);
        assert_eq!(outcome, Ok(Outcome::Agree { checkpoints: 3, last: Some(checkpoint(3, 6)) }));
        assert_eq!(matches, 3);
        assert_eq!(
            compare(stream(&[]), stream(&[]), |_| {}),
            Ok(Outcome::Agree { checkpoints: 0, last: None })
        );
    }

    #[test]
    fn the_first_difference_comes_with_the_last_equal_checkpoint() {
        let outcome = compare(stream(&[4, 5, 6, 7]), stream(&[4, 5, 8, 7]), |_| {});
        let (same, old, new) = (Some(checkpoint(2, 5)), Some(checkpoint(3, 6)), Some(checkpoint(3, 8)));
        assert_eq!(outcome, Ok(Outcome::Differ { same, old, new }));
        let first = compare(stream(&[1]), stream(&[2]), |_| {});
        assert_eq!(
            first,
            Ok(Outcome::Differ { same: None, old: Some(checkpoint(1, 1)), new: Some(checkpoint(1, 2)) })
        );
    }

    #[test]
    fn a_stream_that_ends_earlier_differs_at_its_end() {
        let outcome = compare(stream(&[4, 5]), stream(&[4]), |_| {});
        assert_eq!(
            outcome,
            Ok(Outcome::Differ { same: Some(checkpoint(1, 4)), old: Some(checkpoint(2, 5)), new: None })
        );
    }

    #[test]
    fn an_invalid_line_is_an_error_and_no_difference() {
        let broken = vec![Ok(checkpoint(1, 4)), "what?".parse()];
        assert_eq!(compare(stream(&[4, 5]), broken, |_| {}), Err(InvalidCheckpoint("what?".to_owned())));
    }
}

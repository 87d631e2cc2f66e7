//! The command `lockstep replay`: executes a log again, or compares two builds over it.

use super::compare::{Checkpoint, Comparison, compare_builds};
use super::{Executed, Span, execute, fresh};
use anyhow::{Context, ensure};
use app::{Machine, Replica};
use engine_state::execute::last_frame;
use node::Configuration;
use std::io::{BufWriter, Write};
use std::ops::ControlFlow;
use std::path::PathBuf;
use wire::{Event, Seq};

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct ReplayArgs {
    /// The directory of a log, such as data/logger-1/log. It is only read.
    #[arg(value_name = "DIR")]
    log: PathBuf,
    /// The last frame to execute; by default the last one of the log.
    #[arg(long, value_name = "N")]
    until: Option<u64>,
    /// The cluster's configuration, for the engine's limits; by default these have their default values.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Also compute the digest of the whole state at the end.
    #[arg(long)]
    state_digest: bool,
    /// Print the result as one JSON object.
    #[arg(long)]
    json: bool,
    /// Run two builds of `lockstep` over the log, and find the first position at which they differ.
    #[arg(long, num_args = 2, value_names = ["OLD", "NEW"], conflicts_with_all = ["state_digest", "json"])]
    compare: Vec<PathBuf>,
    /// Print the running digest at each multiple of this number, and at the end.
    #[arg(long, hide = true, value_name = "EVERY")]
    marks: Option<u64>,
    /// The first number at which a digest is printed.
    #[arg(long, hide = true, value_name = "N", default_value_t = 1, requires = "marks")]
    marks_from: u64,
    /// Print the events of this frame.
    #[arg(long, hide = true, value_name = "N", conflicts_with = "marks")]
    show: Option<u64>,
}

/// The application-specific parts of `lockstep replay`.
pub struct Replayed<M: Machine> {
    /// The application's schema, and the reader of its configuration.
    pub dialect: node::Dialect,
    /// Builds the state machine's configuration, from the cluster's if one was given.
    pub config: fn(Option<&Configuration>) -> M::Config,
    /// Prints an event on which two builds differ.
    pub show_event: fn(&Event<'_>, &mut dyn Write) -> anyhow::Result<()>,
}

impl ReplayArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// The log cannot be executed, or two builds differ.
    pub fn run<M: Machine>(&self, replayed: &Replayed<M>, out: &mut dyn Write) -> anyhow::Result<()> {
        let until = Seq(self.until.unwrap_or(u64::MAX));
        if let [old, new] = &self.compare[..] {
            // Fix the last frame before starting the two builds. The log of a running cluster keeps growing,
            // so each build would otherwise stop at a different frame.
            let until = last_frame(&self.log, until).with_context(|| self.log.display().to_string())?;
            let comparison = Comparison {
                schema: replayed.dialect.schema,
                log: &self.log,
                until,
                config: self.config.as_deref(),
            };
            let agree = compare_builds([old, new], &comparison, out)?;
            ensure!(agree, "the builds do not agree");
            return Ok(());
        }
        let configuration =
            self.config.as_ref().map(|path| Configuration::load_for(replayed.dialect, path)).transpose()?;
        let mut replica = fresh::<M>(&(replayed.config)(configuration.as_ref()))?;
        if let Some(every) = self.marks {
            return self.write_checkpoints(&mut replica, until, every, out);
        }
        if let Some(number) = self.show {
            let span = Span { log: &self.log, until: Seq(number) };
            execute(&mut replica, span, |_| Ok(ControlFlow::Continue(())))?;
            return show(replayed, &replica, out);
        }
        let span = Span { log: &self.log, until };
        let replay = |_: &mut dyn Write| execute(&mut replica, span, |_| Ok(ControlFlow::Continue(())));
        let executed = progress::show("replaying the log", "commands", out, replay)?;
        self.write_summary(&replica, &executed, out)
    }

    fn write_summary(
        &self,
        replica: &Replica<impl Machine>,
        executed: &Executed,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let state =
            self.state_digest.then(|| app::digest_of(|to| replica.machine().snapshot(to))).transpose()?;
        let Executed { frames, took, torn_bytes } = *executed;
        let (at, digest) = (replica.position(), replica.digest());
        let (seconds, rate) = (took.0 as f64 / 1e9, executed.rate());
        if self.json {
            let state = state.map_or("null".to_owned(), |state| format!("\"{:016x}\"", state.0));
            writeln!(
                out,
                "{{\"frames\":{frames},\"seconds\":{seconds:.6},\"frames_per_second\":{rate:.0},\"epoch\":{},\"seq\":{},\
                 \"chain\":\"{:016x}\",\"digest\":\"{:016x}\",\"state_digest\":{state},\"torn_bytes\":{torn_bytes}}}",
                at.epoch.0, at.seq.0, at.chain.0, digest.0
            )?;
            return Ok(());
        }
        writeln!(out, "{frames} frames in {seconds:.3} s, {rate:.0} a second")?;
        writeln!(out, "position {at}, running digest {:016x}", digest.0)?;
        if let Some(state) = state {
            writeln!(out, "state digest {:016x}", state.0)?;
        }
        if torn_bytes > 0 {
            writeln!(out, "a torn end of {torn_bytes} bytes, which was not executed")?;
        }
        Ok(())
    }

    fn write_checkpoints(
        &self,
        replica: &mut Replica<impl Machine>,
        until: Seq,
        every: u64,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        ensure!(every > 0, "--marks must be above zero");
        let mut out = BufWriter::new(out);
        let mut last = None;
        execute(replica, Span { log: &self.log, until }, |replica| {
            let checkpoint = Checkpoint { at: replica.position(), digest: replica.digest() };
            if checkpoint.at.seq.0 >= self.marks_from && checkpoint.at.seq.0.is_multiple_of(every) {
                writeln!(out, "{checkpoint}").context("cannot write the digests")?;
                last = Some(checkpoint);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        let end = Checkpoint { at: replica.position(), digest: replica.digest() };
        if last != Some(end) && end.at.seq.0 >= self.marks_from {
            writeln!(out, "{end}")?;
        }
        out.flush().context("cannot write the digests")
    }
}

/// Prints the events of the last frame, one per line.
fn show<M: Machine>(replayed: &Replayed<M>, replica: &Replica<M>, out: &mut dyn Write) -> anyhow::Result<()> {
    if replica.events().len() == 0 {
        writeln!(out, "no event")?;
    }
    for bytes in replica.events().map(<[u8]>::to_vec) {
        let mut bytes = bytes;
        // Set a dummy publisher. That also writes the checksum, without which the event cannot be parsed.
        wire::event::set_publisher(&mut bytes, wire::event::PublishingEngine::default());
        let event = Event::read(&bytes).context("an event of this build")?;
        (replayed.show_event)(&event, out)?;
    }
    Ok(())
}

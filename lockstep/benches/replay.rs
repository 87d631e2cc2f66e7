//! `scripts/bench replay`: the speed at which a log is executed again from its directory, beside the same engine with the same frames in
//! memory.

#![allow(clippy::print_stdout, reason = "the measurement is its output")]

#[path = "../../exchange/core/benches/flow/mod.rs"]
mod flow;

use anyhow::{Context, ensure};
use archive::SnapshotStore;
use clap::Parser;
use cluster_console::replay::read_ahead::Batch;
use cluster_console::replay::{Span, execute, fresh};
use engine_state::snapshots;
use exchange::{Exchange, Limits};
use exchange_messages::terms::Checks;
use flow::{CommandReceiver, Flow, REALISTIC, set_up};
use journal::{Expected, Journal, Options, Stream, scan};
use node::Clock;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use wire::frame::{self, Origin};
use wire::{
    CommandBody, Digest, Epoch, Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Position, Seq, SourceSeq,
};

/// The goal: the replay reaches this share of the speed in memory. A missed one fails nothing.
const GOAL: f64 = 0.6;
/// Orders open at a time.
const OPEN: usize = 20_000;
/// Frames that are read into memory before the clock starts: few enough for a core's caches.
const PRELOADED: usize = 1 << 14;
/// Bytes of free disk space that must remain.
const SPARE: u64 = 4 << 30;
/// The approximate bytes of a frame on the disk.
const FRAME_BYTES: u64 = 136;
const CLUSTER: u64 = 1;

/// Measures the commands per second: from the directory, in memory, and their ratio.
#[derive(Parser)]
struct Arguments {
    /// Commands in the log.
    #[arg(long, default_value_t = 20_000_000)]
    commands: u64,
    /// Runs of each kind, in turn; the result is the median.
    #[arg(long, default_value_t = 3)]
    runs: usize,
    /// Instruments, with different shares of the orders.
    #[arg(long, default_value_t = 1)]
    instruments: u32,
    /// The directory for the temporary log; by default that for temporary files.
    #[arg(long, value_name = "DIRECTORY")]
    dir: Option<PathBuf>,
    /// Drop the log from the page cache before each run, so that it is read from the disk.
    #[arg(long)]
    cold: bool,
    /// The seed of the order flow.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Cargo passes this to every benchmark.
    #[arg(long, hide = true)]
    bench: bool,
}

/// A log that is being written.
struct Log {
    journal: Journal,
    last: Position,
    failed: Option<journal::JournalError>,
}

impl CommandReceiver for Log {
    fn receive<B: CommandBody>(&mut self, body: &B) {
        let mut to = [0; MAX_FRAME_LEN];
        let (source, incarnation, stamp) = (NodeId(1), Incarnation(1), Nanos(self.last.seq.0 + 1));
        let source_seq = SourceSeq(self.last.seq.0 + 1);
        let length = frame::write(&mut to, Origin { source, incarnation, source_seq, received: stamp }, body);
        self.last = frame::stamp(&mut to[..length], self.last, Epoch(1), stamp);
        if self.failed.is_none() {
            self.failed = self.journal.append(&to[..length]).err();
        }
    }
}

/// Writes the log. Returns its last position.
fn make(arguments: &Arguments, dir: &Path) -> anyhow::Result<Position> {
    let options = Options {
        cluster: CLUSTER,
        stream: Stream::Frames,
        segment_len: journal::DEFAULT_SEGMENT_LEN,
        create: true,
        power_cut: false,
    };
    let (journal, _) = Journal::open(dir, &options, &mut |_| {})?;
    let mut log = Log { journal, last: Position::GENESIS, failed: None };
    set_up(arguments.instruments, Checks::Funds, &mut log);
    let mut flow = Flow::new(arguments.seed, arguments.instruments);
    while log.last.seq.0 < arguments.commands && log.failed.is_none() {
        flow.mixed(&REALISTIC, OPEN).send_to(&mut log);
    }
    if let Some(error) = log.failed {
        return Err(error.into());
    }
    log.journal.sync_now()?;
    Ok(log.last)
}

/// Every command may use a ClOrdID, and none is free again before the end of the day.
fn limits(arguments: &Arguments) -> anyhow::Result<Limits> {
    Ok(Limits {
        instruments: arguments.instruments.max(16),
        sessions: 1 << 10,
        resting_orders: 1 << 21,
        names: u32::try_from(arguments.commands + (1 << 20))?,
        accounts: 128,
        holdings: arguments.instruments * flow::CLIENTS + 1,
        participants: 128,
        currencies: 4,
        trades: 1 << 20,
        levels: 1 << 17,
        events_reserved: 1 << 16,
    })
}

/// The last position of a run, and its digest.
type End = (Position, Digest);

/// Commands a second.
#[derive(Clone, Copy, Debug)]
struct Rates {
    all: f64,
    /// Commands per second of the last quarter alone, after the snapshot.
    last: f64,
}

/// Runs the engine with frames that are in memory when the clock starts, one batch after the other. The frames from `quarter` on are also
/// measured apart.
fn in_memory(dir: &Path, limits: Limits, quarter: Seq) -> anyhow::Result<(Rates, End)> {
    let mut replica = fresh::<Exchange>(&limits)?;
    replica.prefault();
    let clock = Clock::start();
    let mut batch = Batch::default();
    let (mut all, mut last) = ((0, Nanos(0)), (0, Nanos(0)));
    let mut apply = |batch: &mut Batch| -> anyhow::Result<()> {
        let parts = if replica.position().seq < quarter {
            &mut [&mut all][..]
        } else {
            &mut [&mut all, &mut last][..]
        };
        let began = clock.now();
        for bytes in batch.frames() {
            replica.apply(&Frame::read(bytes)?)?;
        }
        let took = clock.now().since(began);
        for (frames, sum) in parts {
            *frames += batch.len();
            *sum = sum.saturating_add(took);
        }
        batch.clear();
        Ok(())
    };
    let mut failed = None;
    scan(dir, Expected::default(), 0, &mut |seen| {
        batch.push(seen.message);
        if batch.len() == PRELOADED || seen.position.seq == quarter {
            failed = apply(&mut batch).err();
        }
        if failed.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    failed.map_or(Ok(()), Err)?;
    apply(&mut batch)?;
    let rate = |(frames, took): (usize, Nanos)| frames as f64 / (took.0.max(1) as f64 / 1e9);
    Ok((Rates { all: rate(all), last: rate(last) }, (replica.position(), replica.digest())))
}

/// Runs the engine with the log directory. Returns the commands per second.
fn from_log(dir: &Path, limits: Limits) -> anyhow::Result<(f64, End)> {
    let mut replica = fresh::<Exchange>(&limits)?;
    let whole = Span { log: dir, until: Seq(u64::MAX) };
    let executed = execute(&mut replica, whole, |_| Ok(ControlFlow::Continue(())))?;
    Ok((executed.rate(), (replica.position(), replica.digest())))
}

/// Writes a snapshot at a position. Returns its size.
fn take_snapshot(dir: &Path, limits: Limits, store: &SnapshotStore, at: Seq) -> anyhow::Result<u64> {
    let mut replica = fresh::<Exchange>(&limits)?;
    execute(&mut replica, Span { log: dir, until: at }, |_| Ok(ControlFlow::Continue(())))?;
    let (head, aside) = snapshots::write(replica.machine(), &replica.checkpoint(), CLUSTER, store)?;
    aside.publish()?;
    Ok(head.file_len())
}

/// Runs the engine from the snapshot on. Returns the time to restore it, and the commands per second of the rest.
fn from_snapshot(dir: &Path, limits: Limits, store: &SnapshotStore) -> anyhow::Result<(Nanos, f64, End)> {
    let clock = Clock::start();
    let began = clock.now();
    let replica = store
        .newest(&mut |_, _| {}, |seq| snapshots::read::<Exchange>(store.read(seq)?, &limits, CLUSTER))?;
    let took = clock.now().since(began);
    let mut replica = replica.context("the snapshot that was just taken")?;
    let rest = Span { log: dir, until: Seq(u64::MAX) };
    let executed = execute(&mut replica, rest, |_| Ok(ControlFlow::Continue(())))?;
    Ok((took, executed.rate(), (replica.position(), replica.digest())))
}

/// Drops these files from the page cache.
fn evict_from_page_cache(dir: &Path) -> anyhow::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let file = std::fs::File::open(entry?.path())?;
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed)?;
    }
    Ok(())
}

fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures.get(figures.len() / 2).copied().unwrap_or(f64::NAN)
}

fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    ensure!(
        arguments.commands > 0 && arguments.runs > 0 && arguments.instruments > 0,
        "every number must be above zero"
    );
    let parent = arguments.dir.clone().unwrap_or_else(std::env::temp_dir);
    let needed = arguments.commands * FRAME_BYTES;
    let free = rustix::fs::statvfs(&parent).with_context(|| parent.display().to_string())?;
    let free = free.f_bavail * free.f_frsize;
    ensure!(
        free > needed + SPARE,
        "{} has {} MiB free, the log needs {} and {} shall stay free: name another --dir, or fewer --commands",
        parent.display(),
        free >> 20,
        needed >> 20,
        SPARE >> 20
    );
    let directory = tempfile::Builder::new().prefix("lockstep-bench-").tempdir_in(&parent)?;
    let (dir, limits, clock) = (directory.path().join("log"), limits(&arguments)?, Clock::start());
    let began = clock.now();
    let last = make(&arguments, &dir)?;
    println!(
        "a log of {} commands (46 % new, 42 % cancel, 6 % replace, 6 % immediate; checks on; {} instruments), made in {:.0} s; {}",
        last.seq,
        arguments.instruments,
        clock.now().since(began).0 as f64 / 1e9,
        if arguments.cold { "from the disk each time" } else { "as the kernel's cache has it" }
    );
    let quarter = Seq(last.seq.0 / 4 * 3);
    let store = SnapshotStore::open(&directory.path().join("snapshots"))?;
    let bytes = take_snapshot(&dir, limits, &store, quarter)?;
    println!("a snapshot at {quarter}, {} MiB", bytes >> 20);
    let (mut memory, mut log, mut rest) = (Vec::new(), Vec::new(), Vec::new());
    let mut end = None;
    for number in 1..=arguments.runs {
        let mut same = |here: End| {
            ensure!(*end.get_or_insert(here) == here, "two runs over the same log ended differently");
            Ok(())
        };
        let again = || if arguments.cold { evict_from_page_cache(&dir) } else { Ok(()) };
        again()?;
        let (in_memory, here) = in_memory(&dir, limits, quarter)?;
        same(here)?;
        again()?;
        let (from_log, here) = from_log(&dir, limits)?;
        same(here)?;
        again()?;
        let (took, from_snapshot, here) = from_snapshot(&dir, limits, &store)?;
        same(here)?;
        println!(
            "run {number}: in memory {:.2} million commands a second (last quarter {:.2}), from the log {:.2}, snapshot taken in \
             {:.2} s, then {:.2}",
            in_memory.all / 1e6,
            in_memory.last / 1e6,
            from_log / 1e6,
            took.0 as f64 / 1e9,
            from_snapshot / 1e6
        );
        memory.push(in_memory);
        log.push(from_log);
        rest.push(from_snapshot);
    }
    let all = median(memory.iter().map(|rates| rates.all).collect());
    let last = median(memory.iter().map(|rates| rates.last).collect());
    let (log, rest) = (median(log), median(rest));
    println!("\nmedians, million commands a second");
    println!("{:<34}{:>10}{:>14}{:>8}", "", "in memory", "from the log", "ratio");
    println!("{:<34}{:>10.2}{:>14.2}{:>8.2}", "all", all / 1e6, log / 1e6, log / all);
    println!(
        "{:<34}{:>10.2}{:>14.2}{:>8.2}",
        "the last quarter, from a snapshot",
        last / 1e6,
        rest / 1e6,
        rest / last
    );
    for (name, ratio) in
        [("replay_of_speed_in_memory", log / all), ("replay_from_snapshot_of_speed_in_memory", rest / last)]
    {
        let word = if ratio >= GOAL { "met" } else { "missed" };
        println!("GOAL {name} {ratio:.2} >={GOAL} {word}");
    }
    Ok(())
}

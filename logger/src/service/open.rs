//! Opens the logger's journals, promise store and ports.

use super::copies::RepairSources;
use super::durability::DurabilityFile;
use super::event_rebuild::EventRebuild;
use super::page_cache::PageCache;
use crate::{
    IncarnationEnd, LoggerDisk, LoggerNode, LoggerPorts, LoggerSettings, PromiseFile, PromiseStore, Unsynced,
};
use anyhow::Context;
use archive::{EventFetcher, MetadataLoader, SnapshotStore};
use bus::Multicast;
use journal::{FileSystem, Journal, Options, Stream, Syncer, Tail, TailError};
use node::{Started, StatusPublisher};
use std::path::Path;
use wire::{Incarnation, Position, Seq};

/// A logger over UDP, on a real disk.
pub(super) type LoggerOnDisk = LoggerNode<Multicast, Journal, PromiseFile>;

/// The handles with which the disk threads sync the two journals.
pub(super) struct Syncers {
    pub(super) frames: Syncer,
    pub(super) events: Option<Syncer>,
}

/// Builds the journal options for `stream` from the cluster's configuration.
pub(super) fn options(started: &Started, stream: Stream) -> Options {
    let configuration = &started.description;
    Options {
        cluster: configuration.cluster_id(),
        stream,
        segment_len: configuration.log.segment,
        create: true,
        power_cut: false,
    }
}

/// Verifies and repairs the journals, catches up from peers if the logger has no incarnation (voting
/// identity), and opens the node.
pub(super) fn open(
    started: &Started,
    copies: &RepairSources,
    replayer: engine_state::Replayer,
) -> anyhow::Result<(LoggerOnDisk, Syncers)> {
    let Started { description: configuration, node, .. } = started;
    let data = configuration.data_of(node);
    let cache = PageCache::read(&data)?;
    let mut promise_store = PromiseFile::new(&data);
    if !promise_store.holds_own_log().context("cannot tell which logger wrote this log")? {
        crate::end_incarnation(&mut promise_store, IncarnationEnd::OtherLog)
            .context("cannot store the end of this logger's incarnation")?;
    }
    let options = |stream| Options { power_cut: cache.may_have_lost_unsynced(), ..options(started, stream) };
    let mut journal = |name: &str, stream| {
        open_journal(&data.join(name), name, &options(stream), copies, &started.shutdown, &mut promise_store)
    };
    let mut frames = journal("log", Stream::Frames)?;
    let mut events =
        configuration.keeps_events(node).then(|| journal("events", Stream::Events)).transpose()?;
    for journal in events.iter().chain([&frames]) {
        check_file_system(journal.dir())?;
    }
    let unsynced = if events.iter().chain([&frames]).any(Journal::has_failed_sync) {
        Unsynced::Failed
    } else if cache.may_have_lost_unsynced() {
        Unsynced::Dropped
    } else {
        Unsynced::Intact
    };
    let loggers = copies.peers.clone();
    if promise_store.load().context("cannot read the promise")?.incarnation == Incarnation(0) {
        let stop = || started.shutdown.requested();
        crate::catch_up(&mut frames, &loggers, &stop)?;
        let store = SnapshotStore::open_read_only(&data.join("snapshots"));
        if frames.next() == 1
            && let Some(position) = crate::fetch_log_base(&loggers, &store)
        {
            tracing::warn!(behind = %position, "no logger has the first frames any more: this log begins after a snapshot");
            let dir = frames.dir().to_owned();
            drop(frames);
            journal::begin_behind(&dir, &options(Stream::Frames), position)?;
            frames = open_journal(
                &dir,
                "log",
                &options(Stream::Frames),
                copies,
                &started.shutdown,
                &mut promise_store,
            )?;
            crate::catch_up(&mut frames, &loggers, &stop)?;
        }
    }
    let rebuild = EventRebuild::new(replayer, &data);
    if events.as_ref().is_some_and(|events| events.next() == 1)
        && frames.next() > 1
        && let Some(first) = crate::fetch_first_event(&copies.event_peers, rebuild.first_event())
    {
        let dir = data.join("events");
        drop(events);
        let before = Position { seq: Seq(first.0 - 1), ..Position::GENESIS };
        journal::begin_behind(&dir, &options(Stream::Events), before)?;
        events = Some(open_journal(
            &dir,
            "events",
            &options(Stream::Events),
            copies,
            &started.shutdown,
            &mut promise_store,
        )?);
    }
    if let Some(Err(TailError::Gone { first })) =
        events.as_ref().map(|events| Tail::open(events.dir(), Stream::Events, 1))
    {
        tracing::warn!(
            first,
            "this journal of events begins later than the history: followers and id indexes that need earlier events wait for another logger or the archive"
        );
    }
    let mut syncers = Syncers { frames: frames.syncer(), events: events.as_ref().map(Journal::syncer) };
    let event_stream = events.is_some().then(|| configuration.follow_events(node)).transpose()?;
    let stored_durability = DurabilityFile::read(&data)?;
    let durability = stored_durability.of_existing_log(configuration.log.durability);
    let disk = LoggerDisk { frames, events, promise_store, unsynced, durability };
    // The catch-up code, shared with other nodes, needs a snapshot loader. A logger never catches up from a
    // snapshot, so this loader's check can accept anything.
    let beginnings = MetadataLoader { cluster: configuration.cluster_id(), check: |_| Ok(()) };
    let ports = LoggerPorts {
        control: started.control_group()?,
        acks: configuration.publish_acks(node)?,
        sequenced: configuration.follow_sequenced(node)?,
        catch_up: beginnings.catch_up(loggers)?,
        events: event_stream.map(|stream| configuration.event_reader(node, stream, &started.local_events)),
        archived_events: Box::new(EventFetcher::new(copies.event_peers.clone()).or_computed_by(rebuild)),
        requests: configuration.receive_repair_requests(node)?,
        status_publisher: StatusPublisher::open(configuration, node)?,
    };
    let node = LoggerNode::open(LoggerSettings::of(configuration, node, started.token()), ports, disk)?;
    // Clear the journals' failed-sync markers. If one was set, `LoggerNode::open` has dealt with the possible
    // data loss by durably giving up the logger's incarnation (voting identity).
    for syncer in syncers.events.iter().chain([&syncers.frames]) {
        syncer.forget_failed_sync()?;
    }
    cache.note()?;
    stored_durability.store(configuration.log.durability, || {
        syncers.frames.sync_once()?;
        Ok(())
    })?;
    Ok((node, syncers))
}

/// Warns of a file system that is unsuitable for a journal.
fn check_file_system(dir: &Path) -> anyhow::Result<()> {
    let found =
        FileSystem::of(dir).with_context(|| format!("cannot read the file system of {}", dir.display()))?;
    if let Some(drawback) = found.drawback() {
        tracing::warn!("{} is on {found}, {drawback}. Put it on ext4 or XFS", dir.display());
    }
    Ok(())
}

fn open_journal(
    directory: &Path,
    name: &str,
    options: &Options,
    copies: &RepairSources,
    shutdown: &node::Shutdown,
    promise_store: &mut PromiseFile,
) -> anyhow::Result<Journal> {
    let repair = &mut |damage, found: &_| copies.repair(directory, options, damage, found, shutdown);
    let (journal, opened) = crate::open_journal(
        directory,
        options,
        copies.peers_with(options.stream).len(),
        repair,
        promise_store,
        &mut |progress| {
            tracing::info!(
                journal = name,
                segment = progress.segment + 1,
                of = progress.segments,
                records = progress.records,
                "verifying"
            );
        },
    )?;
    tracing::info!(
        journal = name,
        next = journal.next(),
        records = opened.records,
        segments = opened.segments,
        cut_bytes = opened.cut_bytes,
        "journal open"
    );
    if opened.seals_lost {
        tracing::warn!(
            journal = name,
            segments = opened.unsealed,
            "the file of seals is missing or damaged (a log of an older release has none): these segments are sealed again, as \
             they are now; compare with a chain that was written down (`lockstep log verify --expect`)"
        );
    }
    if opened.cut_records > 0 {
        tracing::warn!(
            journal = name,
            records = opened.cut_records,
            "the host has restarted and lost what the disk had not confirmed"
        );
    }
    Ok(journal)
}

//! The publisher node, which follows the committed events and publishes the resulting messages.
//!
//! A checkpoint holds its entire state: the feeds, the channels' retransmission buffers, and the write
//! positions of its files. After a restart the node replays events with its channels muted, so that no
//! message is multicast twice.

use crate::checksums::Checksums;
use crate::depth::DepthFeed;
use crate::fix_feed::{SessionSender, UpdateCollector, UpdateSender};
use crate::repair::Scrubber;
use crate::{Feed, FeedChannel, checkpoint};
use anyhow::Context;
use archive::HistoryClient;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::InstrumentId;
use follower::{Checkpoints, EventPosition, FollowerNode, Received, View};
use market::{Candle, Resolution};
use node::configuration::FeedFormat;
use node::{Configuration, Started};
use orders::Inconsistent;
use persist::{Persist, Reader};
use seal::Peer;
use std::path::PathBuf;
use std::time::Duration;
use wire::{Event, Nanos, Outbound};

/// How long a connection to a logger may take.
const CONNECT: Duration = Duration::from_millis(300);
/// The offset added to a wide feed's session numbers (`W00000` in a session name), so that consumers cannot
/// mistake it for an ITCH feed.
const WIDE_SESSIONS: u32 = 32 * 36_u32.pow(5);

/// The section of a checkpoint in which releases up to 0.6.0 kept the write positions of their candle files. Only web nodes
/// store candles now, so it is skipped when read, and written empty.
type CandleFiles = Vec<((InstrumentId, Resolution), (u64, u64, Vec<Candle>))>;

/// The name of the file with all messages of a feed.
pub(crate) fn feed_file(format: FeedFormat) -> &'static str {
    match format {
        FeedFormat::Itch => "feed.itch",
        FeedFormat::Wide => "feed.wide",
    }
}

/// The publisher's state, driven by the follower.
#[derive(Debug)]
pub struct PublisherNode {
    feed: Feed,
    channel: FeedChannel,
    depth: Option<(DepthFeed, FeedChannel)>,
    /// The collector of FIX market data updates and the channel to the FIX thread, if FIX is enabled.
    fix: Option<(UpdateCollector, UpdateSender)>,
    sessions: Option<SessionSender>,
    checksums: Checksums,
    loggers: Vec<Peer>,
    limits: market::Limits,
    /// Temporarily `None` while a checkpoint is being loaded.
    checkpoints: Option<Checkpoints>,
    /// The node's data directory.
    data: PathBuf,
    /// The last applied event, and its time.
    position: EventPosition,
    time: Nanos,
    state: PublishState,
}

/// Whether the publisher is multicasting yet. After a restart it stays muted while it catches up, so that it
/// does not repeat messages that it sent before the restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PublishState {
    /// Muted: the number of events that existed at startup is not known yet.
    Starting,
    /// Muted: an earlier process may have published the messages up to this event.
    CatchingUp(Outbound),
    /// Caught up and publishing.
    Live,
}

impl PublisherNode {
    /// Creates a publisher that has applied no event yet.
    #[must_use]
    pub fn new(started: &Started, channel: FeedChannel, depth: Option<(DepthFeed, FeedChannel)>) -> Self {
        let (configuration, limits) = (&started.description, limits(&started.description));
        let format = started.node.publisher.feed_format;
        Self {
            feed: Feed::with_format(&limits, format),
            fix: None,
            sessions: None,
            checksums: channel.checksums(),
            channel,
            depth,
            loggers: configuration.loggers(),
            limits,
            checkpoints: Some(Checkpoints::of(started, checkpoint::version(format))),
            data: configuration.data_of(&started.node),
            position: EventPosition::default(),
            time: Nanos(0),
            state: PublishState::Starting,
        }
    }

    /// Enables FIX market data by connecting this node to the FIX thread.
    pub(crate) fn serve_fix(&mut self, sender: UpdateSender, sessions: SessionSender) {
        self.sessions = Some(sessions);
        self.fix = Some((UpdateCollector::default(), sender));
    }

    /// Restores the node's state from a checkpoint, if there is one. Returns the position of the last event
    /// that the state includes.
    pub fn begin(&mut self) -> EventPosition {
        if let Some(mut checkpoints) = self.checkpoints.take() {
            self.position = checkpoints.restore(&mut |from| self.restore(from));
            self.checkpoints = Some(checkpoints);
        }
        self.position
    }

    fn save(&self) -> Vec<u8> {
        let mut to = Vec::new();
        self.feed.save(&mut to);
        self.time.save(&mut to);
        CandleFiles::new().save(&mut to);
        self.channel.progress().save(&mut to);
        self.depth.is_some().save(&mut to);
        if let Some((depth, channel)) = &self.depth {
            depth.save(&mut to);
            channel.progress().save(&mut to);
        }
        self.checksums.save(&self.data, &mut to);
        to
    }

    fn restore(&mut self, from: &mut Reader<'_>) -> anyhow::Result<()> {
        let mut feed = Feed::with_format(&self.limits, self.feed.format);
        feed.restore(from)?;
        let time = from.read()?;
        from.read::<CandleFiles>()?;
        let progress = from.read()?;
        let has_depth = from.read::<bool>()?;
        anyhow::ensure!(
            has_depth == self.depth.is_some(),
            "it is of a publisher {} a depth feed",
            if has_depth { "with" } else { "without" }
        );
        let depth = match &self.depth {
            Some((depth, _)) => {
                let mut restored = DepthFeed::new(depth.levels);
                restored.restore(from).context("the depth feed had another number of levels")?;
                Some((restored, from.read()?))
            }
            None => None,
        };
        let mut checksums = Checksums::load(&self.data, from)?;
        checksums.retain(|path, _| *path == self.data.join(feed_file(self.feed.format)));
        from.finish()?;
        self.channel.resume(progress).context("the file of the feed cannot be continued")?;
        if let Some(((depth, channel), (restored, progress))) = self.depth.as_mut().zip(depth) {
            channel.resume(progress)?;
            *depth = restored;
        }
        self.checksums.set(checksums);
        (self.feed, self.time) = (feed, time);
        Ok(())
    }

    /// Creates the scrubber that verifies and repairs this node's files.
    pub(crate) fn scrubber(&self, started: &Started) -> Scrubber {
        let (limits, format) = (self.limits, self.feed.format);
        Scrubber {
            started: started.clone(),
            checksums: self.checksums.clone(),
            feed_file: self.data.join(feed_file(format)),
            new_feed: Box::new(move || Feed::with_format(&limits, format)),
        }
    }

    /// Returns a function that syncs the feed's file, on which a checkpoint relies.
    fn sync_feed(&self) -> impl FnOnce() -> std::io::Result<()> + use<> {
        let path = self.data.join(feed_file(self.feed.format));
        move || std::fs::File::open(path)?.sync_data()
    }

    /// Writes a final checkpoint at shutdown.
    pub fn close(mut self) {
        if let Some(checkpoints) = self.checkpoints.take() {
            checkpoints.write_last(self.position, || self.save(), self.sync_feed());
        }
    }

    /// Unmutes the channels once every event that existed at startup has been applied. No earlier process can
    /// have published later events on these channels.
    fn go_live_when_caught_up(&mut self, received: Received) {
        match (self.state, received) {
            (PublishState::Live, _) | (_, Received::Nobody) => return,
            (PublishState::Starting, Received::Events(_)) => {
                self.state =
                    last_event(&self.loggers).map_or(PublishState::Starting, PublishState::CatchingUp);
                return;
            }
            (PublishState::CatchingUp(last), Received::Events(_)) if self.position.outbound < last => return,
            (_, Received::Quiet | Received::Events(_)) => {}
        }
        tracing::info!(behind = self.feed.last(), "the feed continues");
        self.channel.unmute();
        self.depth.iter().for_each(|(_, channel)| channel.unmute());
        self.state = PublishState::Live;
    }
}

impl View for PublisherNode {
    type Error = Inconsistent;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Inconsistent> {
        let change = self.feed.apply(event, &mut |_| {})?;
        if let Some((depths, _)) = &mut self.depth {
            depths.apply(event, &change, &self.feed);
        }
        if let Some((updates, _)) = &mut self.fix {
            updates.apply(event, &change, &self.feed);
        }
        self.sessions.iter().for_each(|sessions| sessions.handle(event));
        (self.position, self.time) = (EventPosition::of(event), event.header().timestamp);
        Ok(())
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}

impl FollowerNode for PublisherNode {
    fn rest(&mut self, now: Nanos, received: Received) -> anyhow::Result<()> {
        let Self { feed, channel, depth, fix, time, .. } = self;
        let session = feed.session();
        let first_session = if feed.format == FeedFormat::Wide { WIDE_SESSIONS } else { 0 };
        channel.publish(feed.pending_messages(), first_session + session, now)?;
        channel.mark(*time);
        feed.clear_pending();
        if let Some((depths, channel)) = depth {
            channel.publish(depths.pending_messages(), session, now)?;
            depths.clear_pending();
        }
        feed.take_limitations().iter().for_each(|limitation| tracing::warn!("{limitation}"));
        if self.state == PublishState::Live {
            channel.provide_snapshot(feed.last() + 1, now, || feed.snapshot());
            if let Some((depths, channel)) = depth {
                channel.provide_snapshot(depths.last() + 1, now, || depths.snapshot(feed));
            }
            // If the FIX thread is busy, keep accumulating updates here. The multicast feeds must never wait
            // for it.
            if let Some((updates, sender)) = fix
                && let Ok(slot) = sender.try_reserve()
                && let Some(batch) = updates.take(feed)
            {
                slot.send(batch);
            }
        }
        self.go_live_when_caught_up(received);
        if self.checkpoints.as_ref().is_some_and(|checkpoints| checkpoints.is_due(now, received)) {
            let (state, sync) = (self.save(), self.sync_feed());
            if let Some(checkpoints) = &mut self.checkpoints {
                checkpoints.write(now, self.position, state, sync);
            }
        }
        Ok(())
    }
}

/// The number of the cluster's last event, if the loggers can tell.
fn last_event(loggers: &[Peer]) -> Option<Outbound> {
    let logger = *::archive::current_loggers(loggers).ok()?.first()?;
    HistoryClient::connect(logger, CONNECT).and_then(HistoryClient::last_event).ok()
}

/// Capacities that match the engine's limits.
fn limits(configuration: &Configuration) -> market::Limits {
    let engine = &configuration.venue().engine;
    let books = orders::Limits {
        // Add one slot for the incoming order that is being matched.
        open_orders: engine.resting_orders + 1,
        levels: engine.levels,
        instruments: engine.instruments,
        sessions: engine.sessions,
        ..orders::Limits::default()
    };
    market::Limits { books, ..market::Limits::default() }
}

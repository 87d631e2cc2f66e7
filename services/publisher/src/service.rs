//! Starts the publisher's threads. One follows the events and publishes, one per channel serves
//! retransmissions, one serves snapshots, and one serves FIX sessions.

use crate::fix_feed::FixServer;
use crate::node::feed_file;
use crate::{ChannelConfig, DepthFeed, FeedChannel, PublisherNode, SnapshotServer};
use anyhow::Context;
use bus::StreamKind;
use follower::{Follower, Progress, StatusThread};
use node::Started;
use node::process::{StopOnDrop, spawn_essential};
use std::net::SocketAddrV4;
use std::path::Path;
use std::thread::JoinHandle;
use store::archived;

/// Runs a publisher until shutdown is requested.
///
/// # Errors
/// The publisher cannot start, or hits a fatal error.
pub fn run(started: &Started) -> anyhow::Result<()> {
    let Started { description: configuration, node, clock, shutdown, .. } = started;
    let (clock, data) = (*clock, configuration.data_of(node));
    let group = node.feed.expect("validated: every publisher has a feed");
    let file = data.join(feed_file(node.publisher.feed_format));
    let archive = Some(file.clone());
    let config = ChannelConfig { stream: StreamKind::Market, group, bind: node.address, archive };
    let channel = FeedChannel::open(configuration, node, &config)?;
    // The depth feed is retransmitted from memory only: each of its messages is complete in itself, so
    // consumers need few old ones.
    let bind = SocketAddrV4::new(*node.address.ip(), 0);
    let config = |group| ChannelConfig { stream: StreamKind::Depth, group, bind, archive: None };
    let depth_channel =
        node.depth.map(|group| FeedChannel::open(configuration, node, &config(group))).transpose()?;

    if let Some(kept) = configuration.archive.feed {
        let (channel, data, name) = (channel.clone(), data.clone(), node.name.clone());
        let root = configuration.archive.directory.clone();
        node::retention::start(started, kept, move |before| {
            if let Some(root) = &root {
                archived::link(&data, root, &Path::new(&name).join("feed"))?;
            }
            channel.offset_before(before).map_or(Ok(()), |offset| archived::remove_beginning(&file, offset))
        })?;
    }

    let channels: Vec<FeedChannel> = [&channel].into_iter().chain(&depth_channel).cloned().collect();
    let snapshot_sources: Vec<_> = channels.iter().map(FeedChannel::snapshot_source).collect();
    let snapshots =
        SnapshotServer::open(configuration.listen_address(node, node.address), &snapshot_sources, clock)
            .with_context(|| format!("cannot listen at {} for snapshot requests", node.address))?;
    let depth_channel = depth_channel.map(|channel| (DepthFeed::new(node.levels), channel));
    let mut publisher = PublisherNode::new(started, channel, depth_channel);
    let fix = FixServer::open(started)?;
    tracing::info!(%group, "publisher up: it publishes once it has applied all past events");

    let mut helpers = vec![spawn_essential("snapshots", shutdown, move |shutdown| {
        snapshots.run(shutdown).context("cannot serve snapshots")
    })?];
    let sessions = fix.as_ref().map(|(.., sessions)| sessions.clone());
    if let Some((server, sender, sessions)) = fix {
        publisher.serve_fix(sender, sessions);
        helpers.push(spawn_essential("fix", shutdown, move |shutdown| server.run(shutdown))?);
    }
    for (place, mut channel) in channels.into_iter().enumerate() {
        let thread = node.thread(1 + place);
        helpers.push(spawn_essential("retransmit", shutdown, move |shutdown| {
            node::run(&mut channel, clock, thread, shutdown)
        })?);
    }
    node.thread(0).apply();
    let published = {
        let _stop = StopOnDrop(shutdown.clone());
        // Start the status thread first, so that the node reports its status while it loads a checkpoint.
        let progress = Progress::default();
        StatusThread::start(started, &progress).and_then(|status| {
            let position = publisher.begin();
            let scrubber = publisher.scrubber(started);
            follower::start_scrubber(started, move |pace| scrubber.pass(pace))
                .context("cannot start the thread that checks the files")?;
            if let Some(sessions) = sessions.filter(|_| position.outbound.0 > 0) {
                let (loggers, shutdown) = (configuration.loggers(), shutdown.clone());
                let send = move || sessions.send_earlier(&loggers, position.outbound, &shutdown);
                let spawned = std::thread::Builder::new().name("sessions".to_owned()).spawn(send);
                spawned.context("cannot start the thread that reads the created sessions")?;
            }
            let mut follower = Follower::of_node(started, position);
            follower::follow(started, &mut follower, &mut publisher, &progress, status)
        })
    };
    if published.is_ok() {
        publisher.close();
    }
    let join = |helper: JoinHandle<_>| helper.join().map_err(|_| anyhow::anyhow!("a thread panicked"))?;
    helpers.into_iter().map(join).fold(published, Result::and)
}

//! Runs the sequencer in a real process: opens its sockets and handles graceful shutdown.

use crate::exit_signal::ExitSignal;
use crate::{SequencerNode, SequencerPorts, SequencerSettings, check_snapshot};
use ::node::{Duty, Service, Started, StatusPublisher, StreamPosition};
use anyhow::Context;
use archive::MetadataLoader;
use bus::{Multicast, Publication};
use std::os::fd::RawFd;
use wire::Nanos;

/// A leader that is shutting down serves retransmissions until no request has arrived for this long, or for
/// three times the followers' retry interval if that is longer.
const SHUTDOWN_QUIET_TIME: Nanos = Nanos::from_millis(100);
/// The maximum time for which a leader keeps serving retransmissions during shutdown.
const MAX_SHUTDOWN_TIME: Nanos = Nanos::from_millis(2_000);

/// Opens a sequencer.
///
/// # Errors
/// One of its sockets or threads cannot be opened.
pub fn open(started: &Started, agenda: Box<dyn app::Agenda>) -> anyhow::Result<Box<dyn Service>> {
    let Started { description: configuration, node, .. } = started;
    let settings = SequencerSettings::of(configuration, node, started.token());
    let is_watched = configuration.watched_sequencers().any(|watched| watched.id == node.id);
    Ok(Box::new(SequencerService {
        node: SequencerNode::new(settings, agenda, ports(started)?),
        quiet: SHUTDOWN_QUIET_TIME.max(Nanos(3 * configuration.timing.repair_retry.0)),
        farewell: None,
        _exit_signal: is_watched
            .then(|| ExitSignal::open(configuration.listen_address(node, node.address)))
            .flatten(),
    }))
}

fn ports(started: &Started) -> anyhow::Result<SequencerPorts<Multicast>> {
    let Started { description: configuration, node, .. } = started;
    let loggers = configuration.loggers();
    let beginnings = MetadataLoader { cluster: configuration.cluster_id(), check: check_snapshot };
    Ok(SequencerPorts {
        control: started.control_group()?,
        acks: configuration.follow_acks(node)?,
        commands: configuration.receive_commands(node)?,
        publication: configuration.publish_sequenced(node)?,
        subscription: configuration.follow_sequenced(node)?,
        catch_up: beginnings.catch_up(loggers)?,
        status_publisher: StatusPublisher::open(configuration, node)?,
    })
}

struct SequencerService {
    node: SequencerNode<Multicast>,
    /// During shutdown, followers are assumed to be caught up after this long without a retransmission
    /// request.
    quiet: Nanos,
    farewell: Option<FinalRetransmissions>,
    _exit_signal: Option<ExitSignal>,
}

/// The last phase of a leader's shutdown. The leader announces the end of its stream and keeps serving
/// retransmissions, because it may hold the only copy of the last frames.
#[derive(Clone, Copy, Debug)]
struct FinalRetransmissions {
    began: Nanos,
    requests: u64,
    quiet_since: Nanos,
}

impl SequencerService {
    fn repair_requests(&mut self) -> u64 {
        self.node.publication().stats().publisher.repair.requests
    }
}

impl Duty for SequencerService {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        if self.farewell.is_some() {
            // The stream has ended, so stop sequencing and only serve retransmissions.
            let sent = self.node.publication().do_work(now);
            return sent.context("cannot send the end of the sequenced stream");
        }
        self.node.do_work(now)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.node.next_deadline()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.node.descriptors(out);
    }

    fn position(&self) -> Option<StreamPosition> {
        Duty::position(&self.node)
    }
}

impl Service for SequencerService {
    fn finish(&mut self, now: Nanos) -> anyhow::Result<bool> {
        if self.farewell.is_none() && !self.node.hand_over(now) {
            return Ok(false);
        }
        if !self.node.leads() {
            return Ok(true);
        }
        let requests = self.repair_requests();
        let Some(farewell) = &mut self.farewell else {
            self.node.publication().end_session();
            self.farewell = Some(FinalRetransmissions { began: now, requests, quiet_since: now });
            return Ok(false);
        };
        if requests > farewell.requests {
            (farewell.requests, farewell.quiet_since) = (requests, now);
        }
        Ok(now.since(farewell.quiet_since) >= self.quiet || now.since(farewell.began) >= MAX_SHUTDOWN_TIME)
    }

    fn close(self: Box<Self>) -> anyhow::Result<()> {
        tracing::info!(position = %self.node.position(), committed = %self.node.committed(), "stopped");
        Ok(())
    }
}

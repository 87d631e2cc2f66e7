//! Publishes and receives the periodic status reports that nodes send to the status group.
//!
//! A report consists of two datagrams. [`Status`] is encoded with bincode, and its layout is frozen so that
//! nodes and consoles of different releases interoperate. A [`Supplement`] is encoded as JSON with named
//! fields, so a release can add more.

use crate::configuration::Concession;
use crate::disk::DiskUsage;
use crate::health::{self, Health};
use crate::{Configuration, MulticastSender, NodeEntry};
use bus::{BusError, DatagramSocket, Socket, SubscriptionStats};
use cluster::Closure;
use cluster::control::{self, ControlError};
use cluster::links::Link;
use cluster::status::{Detail, Status, Traffic};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::io;
use std::num::NonZeroU64;
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use wire::{Epoch, Nanos, NodeId, Position, Rules};

/// How often to resend the supplement (the JSON part of a status report) while it is unchanged. The interval
/// must be shorter than the time for which `lockstep status --once` listens.
const SUPPLEMENT_INTERVAL: Nanos = Nanos::from_millis(400);

/// Marks a datagram as a supplement, the JSON part of a status report. An ordinary status datagram has the
/// cluster id in this position, and no cluster has this id.
const SUPPLEMENT_MARK: u64 = 0;
/// The maximum length of a problem's description, in bytes.
const MAX_PROBLEM_BYTES: usize = 400;

/// Periodically sends a node's status to the cluster.
#[derive(Debug)]
pub struct StatusPublisher<S = DatagramSocket> {
    cluster: u64,
    node: NodeId,
    process: u32,
    interval: Nanos,
    /// The newest rules version that this build supports.
    known_rules: Rules,
    revision: Option<u8>,
    due: Nanos,
    sender: MulticastSender<S>,
    /// The node's health record. If `None`, no supplements are sent.
    health: Option<&'static Health>,
    attested: Option<Position>,
    active_rules: Option<Rules>,
    /// Whether a service's log has activated less than this release's features.
    awaits_activation: bool,
    concessions: Vec<Concession>,
    backup_failure: Option<String>,
    snapshot_failure: Option<String>,
    lost_timers: u64,
    limits: Vec<LimitUsage>,
    tables: Vec<LimitUsage>,
    voters: Option<Voters>,
    instance: Option<u64>,
    closure: Option<Closure>,
    disk_usage: Option<Arc<DiskUsage>>,
    last_supplement: Option<Supplement>,
    /// When the next supplement is due even if nothing has changed.
    supplement_due: Nanos,
}

/// The part of a status that the node's state machine supplies.
#[derive(Clone, Debug)]
pub struct StatusReport {
    /// The epoch that the node follows.
    pub epoch: Epoch,
    /// The last position that the node has sequenced, executed, written or seen, depending on its role.
    pub position: Position,
    /// The number of stream messages that the node knows to exist but has not received.
    pub lag: u64,
    /// Counters for the streams that the node receives.
    pub traffic: Traffic,
    /// The role-specific fields.
    pub detail: Detail,
}

impl StatusPublisher {
    /// Opens the status publisher for `node`.
    pub fn open(configuration: &Configuration, node: &NodeEntry) -> Result<Self, BusError> {
        let sender = configuration.multicast_sender(node, configuration.streams.status)?;
        let (cluster, process) = (configuration.cluster_id(), health::current().process());
        let publisher = Self::new(cluster, node.id, process, configuration.timing.status, sender);
        Ok(Self {
            health: Some(health::current()),
            known_rules: configuration.schema().newest_rules(),
            revision: configuration.schema().name().map(|_| cluster::schema::REVISION),
            concessions: configuration.concessions(node),
            ..publisher
        })
    }
}

impl<S: Socket> StatusPublisher<S> {
    /// Creates a publisher that sends through `sender` every `interval`.
    pub fn new(
        cluster: u64,
        node: NodeId,
        process: u32,
        interval: Nanos,
        sender: MulticastSender<S>,
    ) -> Self {
        Self {
            cluster,
            node,
            process,
            interval,
            due: Nanos(0),
            sender,
            health: None,
            known_rules: Rules(0),
            revision: None,
            attested: None,
            active_rules: None,
            awaits_activation: false,
            concessions: Vec::new(),
            backup_failure: None,
            snapshot_failure: None,
            lost_timers: 0,
            limits: Vec::new(),
            tables: Vec::new(),
            voters: None,
            instance: None,
            closure: None,
            disk_usage: None,
            last_supplement: None,
            supplement_due: Nanos(0),
        }
    }

    /// The time between two statuses.
    #[must_use]
    pub fn interval(&self) -> Nanos {
        self.interval
    }

    /// The command that would complete an upgrade. An engine that is replaying the log has old rules for a while,
    /// and so has that of an empty log.
    fn last_upgrade_step(&self, status: &Status) -> Option<String> {
        let is_current = matches!(status.detail, Detail::Engine { ready: true, .. })
            && status.position != Position::GENESIS;
        if self.active_rules.filter(|_| is_current)? < self.known_rules {
            return Some(format!("rules {}", self.known_rules));
        }
        self.awaits_activation.then(|| "activate".to_owned())
    }

    /// Whether the next status is due.
    #[must_use]
    pub fn is_due(&self, now: Nanos) -> bool {
        now >= self.due
    }

    /// Sends a status. A lost one is not sent again: the next one follows soon.
    pub fn publish(&mut self, now: Nanos, report: StatusReport) {
        self.due = now.next_period(self.interval);
        let StatusReport { epoch, position, lag, traffic, detail } = report;
        let (cluster, node, process) = (self.cluster, self.node, self.process);
        let status = Status { cluster, node, process, at: now, epoch, position, lag, traffic, detail };
        match control::encode(&status) {
            Ok(bytes) => {
                if let Err(error) = self.sender.send(&bytes) {
                    tracing::debug!(%error, "the status was not sent");
                }
            }
            Err(error) => tracing::warn!(%error, "the status could not be encoded"),
        }
        if let Some(health) = self.health {
            let last_upgrade_step = self.last_upgrade_step(&status);
            health
                .is_upgrade_incomplete
                .store(last_upgrade_step.is_some(), std::sync::atomic::Ordering::Relaxed);
            health.set_status(status);
            if let Some((problems, (udp, tcp))) = health.try_problems().zip(health.try_links()) {
                self.disk_usage = health.try_disk_usage().or(self.disk_usage.take());
                let (attested, votes) = (self.attested, health.votes());
                let disk_usage = self.disk_usage.as_deref().cloned();
                let supplement = Supplement::new(cluster, node, process, self.known_rules, &problems);
                let (limits, free_memory) = (self.limits.clone(), health.free_memory());
                let clock_offset_ms = health.clock_offset().map(|offset| offset.0 / 1_000_000);
                let log_ahead_s = health.log_ahead().0 / Nanos::SECOND.0;
                let known = Supplement {
                    revision: self.revision,
                    active_rules: self.active_rules,
                    last_upgrade_step,
                    concessions: self.concessions.clone(),
                    backup_failure: self.backup_failure.clone(),
                    snapshot_failure: self.snapshot_failure.clone(),
                    lost_timers: NonZeroU64::new(self.lost_timers),
                    attested,
                    votes,
                    limits,
                    tables: self.tables.clone(),
                    free_memory,
                    disk_usage,
                    clock_offset_ms,
                    log_ahead_s,
                    voters: self.voters.clone(),
                    instance: self.instance,
                    closure: self.closure,
                    udp,
                    tcp,
                    ..supplement
                };
                self.send_supplement(now, known);
            }
        }
    }

    /// Sets the last log position at which another engine had the same state digest as this one. It is
    /// included in the next status report.
    pub fn set_attested(&mut self, attested: Option<Position>) {
        self.attested = attested;
    }

    /// Sets the cluster's voting loggers and supervisors, as this supervisor knows them, for the next status
    /// report.
    pub fn set_voters(&mut self, voters: Voters) {
        self.voters = Some(voters);
    }

    /// Sets [`Supplement::instance`].
    pub fn set_instance(&mut self, instance: u64) {
        self.instance = Some(instance);
    }

    /// Sets [`Supplement::closure`] and its metric.
    pub fn set_closure(&mut self, closure: Option<Closure>) {
        self.closure = closure;
        if let Some(health) = self.health {
            health.is_cluster_closed.store(closure.is_some(), std::sync::atomic::Ordering::Relaxed);
        }
    }

    /// Sets the rules version under which this engine executes commands, for the next status report. `cluster_rules` is
    /// the version of the cluster's own behaviour, which differs from `rules` in a service.
    pub fn set_active_rules(&mut self, rules: Rules, cluster_rules: Rules) {
        self.active_rules = Some(rules);
        self.awaits_activation =
            self.revision.is_some() && cluster_rules < Rules(cluster::schema::LEVEL.into());
    }

    /// Sets [`Supplement::backup_failure`].
    pub fn set_backup_failure(&mut self, reason: Option<&str>) {
        self.backup_failure = reason.map(|reason| truncated(reason).to_owned());
    }

    /// Sets the utilization of this engine's limits, for the next supplement and the metrics.
    pub fn set_limits(&mut self, limits: impl IntoIterator<Item = LimitUsage>) {
        self.limits.clear();
        self.limits.extend(limits);
        if let Some(health) = self.health {
            health.set_limits(&self.limits);
        }
    }

    /// Sets how far the log's last timestamp is ahead of the current time.
    pub fn set_log_ahead(&self, ahead: Nanos) {
        if let Some(health) = self.health {
            health.set_log_ahead(ahead);
        }
    }

    /// Sets the metric for the number of client order ids that the engine remembers, which the setting
    /// `engine.names` limits.
    pub fn set_client_order_ids(&self, used: u64) {
        if let Some(health) = self.health {
            health.set_client_order_ids(used);
        }
    }

    /// Sets the number of balances that a bust or correction has left below zero, for the metrics.
    pub fn set_unpaid_debts(&self, count: u64) {
        if let Some(health) = self.health {
            health.unpaid_debts.store(count, std::sync::atomic::Ordering::Relaxed);
        }
    }

    /// Sets [`Supplement::snapshot_failure`] and its metric.
    pub fn set_snapshot_failure(&mut self, reason: Option<&str>) {
        self.snapshot_failure = reason.map(|reason| truncated(reason).to_owned());
        if let Some(health) = self.health {
            health.is_snapshot_failing.store(reason.is_some(), std::sync::atomic::Ordering::Relaxed);
        }
    }

    /// Sets the number of a service's requests and timers that have panicked, for the metrics.
    pub fn set_panics(&self, count: u64) {
        if let Some(health) = self.health {
            health.panics.store(count, std::sync::atomic::Ordering::Relaxed);
        }
    }

    /// Sets [`Supplement::lost_timers`] and its metric.
    pub fn set_lost_timers(&mut self, count: u64) {
        self.lost_timers = count;
        if let Some(health) = self.health {
            health.lost_timers.store(count, std::sync::atomic::Ordering::Relaxed);
        }
    }

    /// Sets [`Supplement::tables`].
    pub fn set_tables(&mut self, tables: impl IntoIterator<Item = LimitUsage>) {
        self.tables.clear();
        self.tables.extend(tables);
    }

    /// Reports why the node does not run. The node's process calls this instead of the node, which sends no
    /// status meanwhile.
    pub fn publish_failure(&mut self, now: Nanos, failure: &str) {
        let supplement = Supplement::new(self.cluster, self.node, self.process, self.known_rules, &[]);
        self.last_supplement = None;
        self.send_supplement(now, Supplement { failure: Some(truncated(failure).to_owned()), ..supplement });
    }

    /// Sends the supplement if it has changed or its resend interval has elapsed.
    fn send_supplement(&mut self, now: Nanos, supplement: Supplement) {
        if self.last_supplement.as_ref() == Some(&supplement) && now < self.supplement_due {
            return;
        }
        match supplement.encode() {
            Ok(bytes) => {
                if let Err(error) = self.sender.send(&bytes) {
                    tracing::debug!(%error, "the supplement of the status was not sent");
                }
            }
            Err(error) => tracing::warn!(%error, "the supplement of the status could not be encoded"),
        }
        self.last_supplement = Some(supplement);
        self.supplement_due = now.saturating_add(SUPPLEMENT_INTERVAL);
    }

    /// When the next status is due.
    #[must_use]
    pub fn next_deadline(&self) -> Nanos {
        self.due
    }
}

/// The counters of a subscription, as a status reports them.
#[must_use]
pub fn traffic_of(stats: &SubscriptionStats) -> Traffic {
    let receiver = stats.receiver;
    Traffic {
        datagrams: receiver.datagrams,
        delivered: receiver.gap.delivered,
        duplicates: receiver.gap.duplicates,
        repaired: receiver.gap.missed_frames,
        unusable: receiver.foreign + receiver.malformed,
    }
}

/// Receives the status of every node of the cluster.
#[derive(Debug)]
pub struct StatusSubscription {
    cluster: u64,
    socket: DatagramSocket,
}

impl StatusSubscription {
    /// Joins the group on the node's interface.
    ///
    /// # Errors
    /// [`BusError`]: the group cannot be joined there.
    pub fn open(configuration: &Configuration, node: &NodeEntry) -> Result<Self, BusError> {
        let socket = DatagramSocket::join(configuration.streams.status, &configuration.socket_options(node))?;
        Ok(Self { cluster: configuration.cluster_id(), socket })
    }

    /// Calls `on_status` for every status received. Returns the number of datagrams read.
    ///
    /// # Errors
    /// The socket has failed permanently.
    pub fn poll(&mut self, on_status: &mut dyn FnMut(&Status)) -> io::Result<usize> {
        let (cluster, mut work) = (self.cluster, 0);
        loop {
            let received = self.socket.recv(|_, bytes| {
                if let Ok(status) = control::decode::<Status>(bytes)
                    && status.cluster == cluster
                {
                    on_status(&status);
                }
            })?;
            work += received;
            if received == 0 {
                return Ok(work);
            }
        }
    }

    /// Appends the file descriptor to poll to `out`.
    pub fn descriptors(&self, out: &mut Vec<RawFd>) {
        out.push(self.socket.as_raw_fd());
    }
}

impl AsRawFd for StatusSubscription {
    fn as_raw_fd(&self) -> RawFd {
        self.socket.as_raw_fd()
    }
}

/// The utilization of one engine limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitUsage {
    /// The limit's name in the configuration.
    pub name: Cow<'static, str>,
    /// The amount in use. For a limit on ids, this is the highest id in use plus one.
    pub used: u32,
    /// The limit itself.
    pub value: u32,
}

/// The cluster's actual voting membership, which may differ from the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Voters {
    /// The voting loggers of the most recently started epoch.
    pub loggers: Vec<NodeId>,
    /// The voting members of the supervisors' Raft group.
    pub supervisors: Vec<NodeId>,
    /// The nodes that operators have removed. A node that is also in `loggers` or `supervisors` has not lost
    /// its vote yet.
    pub removed: Vec<NodeId>,
}

impl Voters {
    /// Whether this node votes.
    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.loggers.contains(&node) || self.supervisors.contains(&node)
    }
}

/// The last attempt to connect to another host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TcpLink {
    /// The probing node of the target host.
    pub to: NodeId,
    /// The round trip in microseconds; `None` if the attempt failed.
    pub micros: Option<u32>,
}

/// The extensible part of a status report, sent in addition to the [`Status`].
///
/// Readers ignore unknown fields and use defaults for missing ones. Releases that predate supplements discard
/// the whole datagram.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Supplement {
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The node.
    pub node: NodeId,
    /// Identifies this run of the node: its PID and in-process restart count.
    pub process: u32,
    /// The node's software version.
    pub version: String,
    /// The newest rules version that the node's software supports.
    pub rules: Rules,
    /// Only in clusters that run a user's service rather than the exchange: the newest
    /// [revision](cluster::schema::REVISION) of the library that runs services, as supported by the node's
    /// software.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<u8>,
    /// Engines only: the active rules version. Not reported by releases that support only rules up to
    /// version 5.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub active_rules: Option<Rules>,
    /// Engines only: the console command, such as `rules 10`, that would activate all that this build knows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_upgrade_step: Option<String>,
    /// The protections that the operator has given up for this node.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub concessions: Vec<Concession>,
    /// Supervisors only: why the last scheduled backup has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_failure: Option<String>,
    /// Operator-facing descriptions of the problems that prevent the node from working.
    pub problems: Vec<String>,
    /// Why the node has ended, while its process waits to start it again. No status accompanies such a
    /// supplement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Engines only: why the last snapshot could not be written or read back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_failure: Option<String>,
    /// Engines only: how many of the application's timers have been lost since the engine loaded its state,
    /// because they panicked or were quarantined (skipped on purpose).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_timers: Option<NonZeroU64>,
    /// Engines only: the last position at which another engine had the same digest.
    pub attested: Option<Position>,
    /// Loggers only: whether the logger, under its current incarnation (voting identity), is a voter, as far
    /// as it knows.
    pub votes: Option<bool>,
    /// Engines only: the utilization of each limit.
    pub limits: Vec<LimitUsage>,
    /// Engines only: the utilization of the tables that have no configurable limit of their own.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<LimitUsage>,
    /// The memory that the node could still use, in bytes, if that is known.
    pub free_memory: Option<u64>,
    /// The node's disk usage, once the first scan has finished.
    pub disk_usage: Option<DiskUsage>,
    /// How far the host's clock is ahead of the majority of the loggers' hosts, in milliseconds. `None` if no
    /// majority agrees on the time.
    pub clock_offset_ms: Option<i64>,
    /// Leading sequencer only: how far the log's last timestamp is ahead of the current time, in whole
    /// seconds.
    pub log_ahead_s: u64,
    /// Supervisors only: the voting membership. Not reported by releases that cannot remove a voter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voters: Option<Voters>,
    /// Supervisors only: the id that distinguishes this cluster from others with the same name. Releases that
    /// do not report it identify a cluster by name alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instance: Option<u64>,
    /// Leading sequencer and gateways only: the closure in the committed log, while the cluster is closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub closure: Option<Closure>,
    /// Probing nodes only: the hosts whose UDP probes arrive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub udp: Option<Vec<Link>>,
    /// Probing supervisors only: the results of connecting to the other hosts over TCP.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tcp: Vec<TcpLink>,
}

impl Supplement {
    /// Creates a supplement with this build's version, the given problems, and defaults for the optional
    /// fields.
    #[must_use]
    pub fn new(cluster: u64, node: NodeId, process: u32, rules: Rules, problems: &[String]) -> Self {
        let problems = problems.iter().map(|problem| truncated(problem).to_owned());
        Self {
            cluster,
            node,
            process,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            rules,
            problems: problems.collect(),
            ..Self::default()
        }
    }

    /// Describes faults that need an operator's attention but do not stop the node from working. Unlike
    /// `problems`, these do not make the node unready, so they cannot block the rolling upgrade that would
    /// fix them.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let snapshot = self.snapshot_failure.as_ref().map(|reason| {
            format!("its last snapshot has failed, and the log grows until one succeeds: {reason}")
        });
        let timers = self
            .lost_timers
            .map(|count| format!("timers lost to a panic or a quarantine: {count}. Its log has the cause"));
        let backup = self
            .backup_failure
            .as_ref()
            .map(|reason| format!("its last scheduled backup has failed: {reason}"));
        snapshot.into_iter().chain(timers).chain(backup).collect()
    }

    /// Encodes the supplement as one datagram. Until it fits, fields are dropped in this order: all problems
    /// but the first (last one first), links, tables, disk usage, limits, the failures of snapshots and backups, and finally
    /// the first problem.
    ///
    /// # Errors
    /// The supplement is too large even without those fields.
    pub fn encode(&self) -> Result<Vec<u8>, ControlError> {
        let mut supplement = self.clone();
        loop {
            let fields = serde_json::to_string(&supplement).map_err(|_| ControlError::Shape)?;
            match control::encode(&(SUPPLEMENT_MARK, fields)) {
                Err(_) if supplement.problems.len() > 1 => drop(supplement.problems.pop()),
                Err(_) if !supplement.tcp.is_empty() => supplement.tcp.clear(),
                Err(_) if supplement.udp.take().is_some() => {}
                Err(_) if !supplement.tables.is_empty() => supplement.tables.clear(),
                Err(_) if supplement.disk_usage.take().is_some() => {}
                Err(_) if !supplement.limits.is_empty() => supplement.limits.clear(),
                Err(_) if supplement.snapshot_failure.take().is_some() => {}
                Err(_) if supplement.backup_failure.take().is_some() => {}
                Err(_) if supplement.problems.pop().is_some() => {}
                encoded => return encoded,
            }
        }
    }

    /// The supplement in a datagram of the status group; `None` if the datagram holds something else.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (mark, fields) = control::decode::<(u64, String)>(bytes).ok()?;
        if mark != SUPPLEMENT_MARK {
            return None;
        }
        serde_json::from_str(&fields).ok()
    }
}

/// Truncates a string to at most [`MAX_PROBLEM_BYTES`], at a character boundary.
fn truncated(text: &str) -> &str {
    let end = (0..=MAX_PROBLEM_BYTES.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Disk, FileKind, FileUsage};
    use wire::{Chain, Outbound, Seq};

    #[test]
    fn a_supplement_is_read_as_it_was_sent_but_for_problems_beyond_a_datagram() {
        let problems = vec!["the disk is \"full\" \u{1f4be}".repeat(50); 9];
        let attested = Some(Position { epoch: Epoch(1), seq: Seq(u64::MAX), chain: Chain(u64::MAX) });
        let votes = Some(false);
        let sent = Supplement {
            attested,
            votes,
            ..Supplement::new(u64::MAX, NodeId(u16::MAX), u32::MAX, wire::Rules(7), &problems)
        };
        let read = Supplement::decode(&sent.encode().unwrap()).unwrap();
        assert!((1..9).contains(&read.problems.len()), "{read:?}");
        assert_eq!(read.problems, sent.problems[..read.problems.len()]);
        assert_eq!(read, Supplement { problems: read.problems.clone(), ..sent });
    }

    #[test]
    fn a_failed_snapshot_and_lost_timers_arrive_as_warnings() {
        let healthy = Supplement::new(1, NodeId(9), 1, wire::Rules(7), &[]);
        assert!(healthy.warnings().is_empty());
        let snapshot_failure = Some("no space".to_owned());
        let sent = Supplement { snapshot_failure, lost_timers: NonZeroU64::new(3), ..healthy };
        let warnings = Supplement::decode(&sent.encode().unwrap()).unwrap().warnings();
        assert!(warnings[0].ends_with("no space") && warnings[1].contains(": 3."), "{warnings:?}");
    }

    #[test]
    fn a_problem_is_reported_beside_all_kinds_of_files() {
        let usage = |kind| FileUsage { kind, disk: 66_304, bytes: 1 << 45, per_day: 1 << 40, most: None };
        let disk = Disk { id: 66_304, size: 1 << 45, free: 1 << 44 };
        let files = [
            FileKind::Log,
            FileKind::LogArchive,
            FileKind::Events,
            FileKind::EventsArchive,
            FileKind::Damaged,
            FileKind::Snapshots,
            FileKind::NodeLog,
            FileKind::Other,
        ];
        let disk_usage = Some(DiskUsage { disks: vec![disk; 2], files: files.map(usage).to_vec() });
        let problems = ["the disk is full".to_owned()];
        let sent = Supplement {
            disk_usage,
            ..Supplement::new(u64::MAX, NodeId(9), u32::MAX, wire::Rules(7), &problems)
        };
        assert_eq!(Supplement::decode(&sent.encode().unwrap()), Some(sent.clone()));
        let long = ["x".repeat(MAX_PROBLEM_BYTES), "x".repeat(MAX_PROBLEM_BYTES)];
        let long = Supplement {
            disk_usage: sent.disk_usage,
            ..Supplement::new(1, NodeId(9), 1, wire::Rules(7), &long)
        };
        assert_eq!(Supplement::decode(&long.encode().unwrap()).unwrap().problems.len(), 1);
    }

    #[test]
    fn a_field_that_a_later_release_adds_or_an_earlier_one_lacks_changes_nothing_else() {
        let fields = r#"{"cluster":7,"node":3,"process":9,"rules":5,"later":{"any":[1]}}"#;
        let bytes = control::encode(&(SUPPLEMENT_MARK, fields)).unwrap();
        let read = Supplement::decode(&bytes).unwrap();
        assert_eq!((read.cluster, read.node, read.rules), (7, NodeId(3), Rules(5)));
        assert_eq!(read.version, "");
    }

    #[test]
    fn a_supplement_and_a_status_are_never_mistaken_for_each_other() {
        let status = Status {
            cluster: 7,
            node: NodeId(1),
            process: 1,
            at: Nanos(1),
            epoch: Epoch(1),
            position: Position::GENESIS,
            lag: 0,
            traffic: Traffic::default(),
            detail: Detail::Follower { role: cluster::Role::Web, outbound: Outbound(1), current: true },
        };
        assert_eq!(Supplement::decode(&control::encode(&status).unwrap()), None);
        let supplement = Supplement::new(7, NodeId(1), 1, wire::Rules(7), &[]).encode().unwrap();
        // A release that predates supplements checks the cluster id first, and so discards this datagram.
        assert!(control::decode::<Status>(&supplement).map_or(true, |read| read.cluster == SUPPLEMENT_MARK));
    }
}

//! The configuration of a cluster, `cluster.toml`, parsed once into a validated type.
//!
//! ```text
//!   source      the text, and errors with file and line
//!   raw         the keys as they are written
//!   validate    the rules; those of nodes, network, operators, ... have files of their own
//! ```
//!
//! An application reads its own tables from the same file; see [`Dialect`].
//!
//! Every error names the file, the line, the reason and, where there is one, the remedy.

mod address;
mod archive;
mod dialect;
mod event_journals;
mod exceptions;
mod exposure;
mod host_names;
mod local_events;
mod network;
mod nodes;
mod operators;
mod processes;
mod publishers;
mod raw;
mod reachability;
mod reports;
mod rings;
mod section;
mod source;
mod validate;
mod web;

use crate::duty_cycle::IdleStrategy;
use crate::listener::Proxies;
use crate::process::ThreadConfig;
use bus::GroupTransport;
use cluster::{EngineMode, Role, Schema};
use seal::{Key, Peer};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use wire::{Nanos, NodeId};

pub use dialect::{ApplicationSettings, Dialect};
pub use exceptions::Exceptions;
pub use exposure::Concession;
pub use operators::{KEY_LEN, OperatorEntry, Operators};
pub use processes::ProcessEntry;
pub use publishers::{FeedFormat, PublisherSettings};
pub use reports::{Destination, Reports};
pub use rings::{Rings, UncommittedLimit};
pub use source::{SourceFile, ascii};
pub use validate::{COMP_ID_RULE, is_comp_id};
pub use web::{GatewayTls, Web};

/// Why a configuration was rejected.
#[derive(Debug, thiserror::Error)]
pub enum ConfigurationError {
    /// The file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file is not valid TOML, a key is missing or unknown, or a value has the wrong type.
    #[error("{}: {message}", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The parser's message with line, column and text.
        message: String,
    },
    /// A value fails validation.
    #[error("{}, line {line}: {reason}", path.display())]
    Refused {
        /// The file.
        path: PathBuf,
        /// The line number, starting at 1.
        line: usize,
        /// Why the value is invalid.
        reason: String,
    },
    /// The errors that were [deferred](SourceFile::defer), and the one that then ended the validation, if any.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
    Several(Vec<Self>),
    /// No node has that name.
    #[error("{}: no node is called \"{name}\"; the nodes are {known}", path.display())]
    UnknownNode {
        /// The file.
        path: PathBuf,
        /// The name that was asked for.
        name: String,
        /// The names of the configured nodes.
        known: String,
    },
    /// The node was started with the binary of a different role.
    #[error("{}: node \"{name}\" is a {role}, and this is the {binary} binary: start it with `{role}`", path.display())]
    OtherRole {
        /// The file.
        path: PathBuf,
        /// The node.
        name: String,
        /// The node's configured role.
        role: Role,
        /// The role of the binary.
        binary: Role,
    },
}

/// The configuration of a cluster.
#[derive(Clone, Debug)]
pub struct Configuration {
    /// The file that the configuration was read from.
    pub path: PathBuf,
    /// The cluster's name.
    pub name: String,
    /// The three-character prefix of every MoldUDP64 session name.
    pub tag: [u8; 3],
    /// The root data directory. Each node has a subdirectory in it.
    pub data: PathBuf,
    /// Whether an engine touches its memory at startup.
    pub prefault: bool,
    /// Whether gateways ask for compact events.
    pub compact_events: bool,
    /// Whether engines give their events to the gateways and loggers of their own process, and multicast them
    /// only on request.
    pub local_events: bool,
    /// Options of the sockets.
    pub network: Network,
    /// The multicast groups.
    pub streams: Streams,
    /// Intervals and timeouts.
    pub timing: Timing,
    /// Ring buffer capacities, in messages.
    pub rings: Rings,
    /// The write-ahead log.
    pub log: Log,
    /// When snapshots are taken, and how many are kept.
    pub snapshot: Snapshot,
    /// What nodes archive, and where.
    pub archive: Archive,
    /// The backups that the leading supervisor takes, if `[backup]` sets a destination.
    pub backup: Option<BackupSchedule>,
    /// How gateways accept their clients.
    pub fix: Fix,
    /// Where and how often reporters write reports.
    pub reports: Reports,
    /// How the connections of web nodes are protected.
    pub web: Web,
    /// Whether standby engines publish events.
    pub standby: Standby,
    /// What gateways do while two engines have diverged.
    pub divergence: Divergence,
    /// Faults that are injected for tests.
    pub faults: Faults,
    /// The other site that the log is shipped to.
    pub relay: Option<Relay>,
    /// Who may operate the running cluster.
    pub operators: Operators,
    /// `operators.open`: whether anyone may give commands although the cluster once had operators.
    pub admits_everyone: bool,
    /// The protections that the operator has given up.
    pub exceptions: Exceptions,
    /// The nodes, in the order of the file.
    pub nodes: Vec<NodeEntry>,
    /// The processes that host several nodes.
    pub processes: Vec<ProcessEntry>,
    /// The processes configured with `nodes` instead of `threads`, whose thread layout is chosen
    /// automatically.
    processes_with_any_threads: Vec<String>,
    loggers_without_events: BTreeSet<NodeId>,
    host_names: host_names::HostNames,
    reachability: reachability::Reachability,
    dialect: Dialect,
    application: Arc<dyn ApplicationSettings>,
}

/// The backups that the leading supervisor takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSchedule {
    /// A directory, or the URL of a bucket.
    pub to: String,
    /// The interval between backups.
    pub every: Nanos,
}

/// Options of every socket.
#[derive(Clone, Debug)]
pub struct Network {
    /// The transport of the sequenced stream and of the events.
    pub carrier: GroupTransport,
    /// The address of the interface for multicast. Without it, each node uses the interface of its own
    /// address.
    pub interface: Option<Ipv4Addr>,
    /// How many routers a multicast datagram may pass; 0 stays on the host.
    pub ttl: u32,
    /// Whether a host receives its own multicast.
    pub loopback: bool,
    /// The receive buffer of each socket, in bytes.
    pub receive_buffer: usize,
    /// The send buffer of each socket, in bytes.
    pub send_buffer: usize,
    /// The longest datagram, in bytes.
    pub max_datagram: usize,
    /// Whether the processes of a host exchange datagrams through shared memory.
    pub shared_memory: bool,
    /// The cluster key, with which all nodes authenticate their datagrams.
    pub key: Option<Key>,
}

/// The multicast groups.
#[derive(Clone, Copy, Debug)]
pub struct Streams {
    /// Sequenced commands, from the sequencer to all nodes.
    pub sequenced: SocketAddrV4,
    /// Events, from the hot engine.
    pub events: SocketAddrV4,
    /// Acknowledgements of the loggers.
    pub acks: SocketAddrV4,
    /// Control messages: grants, heartbeats and the prepare phase of a sequencer that takes over.
    pub control: SocketAddrV4,
    /// The hot engine's heartbeats, for the standby engines.
    pub engines: SocketAddrV4,
    /// The status of every node.
    pub status: SocketAddrV4,
}

/// Intervals and timeouts.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// Idle time after which a stream sends a heartbeat.
    pub heartbeat: Nanos,
    /// Idle time after which the sequencer appends a tick to the log.
    pub tick: Nanos,
    /// Time between two status reports of a node.
    pub status: Nanos,
    /// How long a receiver waits for a late datagram before it requests retransmission.
    pub repair_after: Nanos,
    /// How long a receiver waits for a retransmission before it asks another node.
    pub repair_retry: Nanos,
    /// Time between two heartbeats of the leading sequencer.
    pub lead: Nanos,
    /// Time between two heartbeats of the hot engine.
    pub beat: Nanos,
    /// How long the hot engine may be silent before its successor takes over by itself.
    pub takeover: Nanos,
    /// The maximum factor by which the successor extends `takeover` after spurious takeovers.
    pub takeover_backoff: u32,
    /// How long the leading sequencer may be silent before the supervisors replace it.
    pub failover: Nanos,
    /// The interval at which supervisors resend the leadership grant.
    pub grant: Nanos,
    /// The supervisors' minimum Raft election timeout.
    pub election: Nanos,
    /// How long a request may take from its arrival at a gateway until it is sequenced.
    pub max_order_age: Nanos,
}

impl Timing {
    /// The interval between a node's heartbeats in the control group. Several must be missed before the node
    /// is considered down.
    #[must_use]
    pub fn present(&self) -> Nanos {
        Nanos(self.failover.0 / 5)
    }
}

/// The write-ahead log.
#[derive(Clone, Copy, Debug)]
pub struct Log {
    /// How durable a frame must be before a logger acknowledges it.
    pub durability: Durability,
    /// The size of a segment file, in bytes.
    pub segment: u64,
    /// Time between two background syncs.
    pub sync_every: Nanos,
    /// Which segments a logger keeps in its log directory.
    pub retain: Retain,
    /// The bytes per second at which a node rereads its files to detect corruption. 0 disables scrubbing.
    pub scrub_rate: u64,
}

/// Which log segments a logger keeps in its log directory. The others are archived, never deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Retain {
    /// Keep all segments.
    All,
    /// Keep the segments needed to replay from the oldest retained snapshot, and archive earlier ones.
    SinceSnapshot,
}

/// When a snapshot is taken, and how many of them are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// Take a snapshot after this many commands. 0 disables this trigger.
    pub commands: u64,
    /// Take a snapshot after this much time, if there has been a command since the last one. 0 disables this
    /// trigger.
    pub every: Nanos,
    /// How many of the newest snapshots each node keeps, at least 1.
    pub keep: usize,
    /// The time between two checkpoints of a publisher, reporter or web node.
    pub followers: Nanos,
}

/// How long nodes keep files on their local disk, and where the files go afterwards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Archive {
    /// The archive root, usually on another disk, with a subdirectory for each node. If `None`, a logger
    /// archives next to its log, and other nodes delete their expired files.
    pub directory: Option<PathBuf>,
    /// How long a publisher keeps its feed on its local disk. `None` means forever.
    pub feed: Option<Nanos>,
    /// How long a web node keeps its history on its local disk. `None` means forever.
    pub history: Option<Nanos>,
    /// How long a web node keeps ledger postings. `None` means forever.
    pub postings: Option<Nanos>,
    /// How long a reporter keeps reports in its directory. `None` means forever.
    pub reports: Option<Nanos>,
}

/// When a logger acknowledges a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Durability {
    /// Acknowledge once the frame is written to the memory-mapped file. A committed frame survives a crash of
    /// all processes, and the loss of any minority of hosts.
    Written,
    /// Acknowledge once the frame is synced to disk. A committed frame also survives a power cut on all
    /// hosts.
    Synced,
}

/// How gateways accept their clients, in any protocol.
#[derive(Clone, Debug)]
pub struct Fix {
    /// The exchange's CompID: clients' TargetCompID (56).
    pub comp_id: String,
    /// The shortest HeartBtInt (108) that is accepted.
    pub heartbeat_min: Nanos,
    /// The longest HeartBtInt (108) that is accepted.
    pub heartbeat_max: Nanos,
    /// How long a connection may stay without a logon.
    pub logon_timeout: Nanos,
    /// The maximum number of messages per session that are kept in memory for resends.
    pub resend_messages: usize,
    /// The maximum total size of the messages kept for resends, in bytes.
    pub resend_bytes: usize,
    /// The maximum number of concurrent connections.
    pub max_connections: usize,
    /// The maximum number of concurrent connections from one address. `None` means no per-address limit.
    pub max_per_address: Option<usize>,
    /// The trusted load balancers in front of gateways.
    pub proxies: Proxies,
    /// The maximum number of concurrent unauthenticated connections.
    pub max_strangers: usize,
    /// The maximum size of a Logon, in bytes.
    pub max_logon: usize,
    /// Bytes that a connection may send before its Logon is accepted.
    pub max_before_logon: usize,
    /// The maximum number of bytes queued for a slow client.
    pub max_unsent: usize,
    /// The number of consecutive failed Logons for one CompID and address after which attempts are throttled.
    /// 0 means no limit.
    pub failed_logons: u32,
    /// How long a throttled client must wait for each further Logon attempt.
    pub failed_logon_wait: Nanos,
    /// The certificates of gateways that accept TLS.
    pub tls: Option<Tls>,
    /// The file with the hashes of the clients' passwords. Without it, clients need no password.
    pub credentials: Option<PathBuf>,
}

/// The PEM files for TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tls {
    /// The node's certificate chain.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The authorities that sign client certificates. Without it, no client certificate is requested.
    pub client_ca: Option<PathBuf>,
    /// Whether a client certificate is required.
    pub client_required: bool,
}

/// Whether standby engines publish events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Standby {
    /// Standby engines compute events but do not publish them.
    Muted,
    /// The hot engine's successor publishes too: the default. A failover then leaves no gap, but every event
    /// is sent twice.
    Echo,
}

/// What gateways do while two engines have diverged and it is not yet known which one is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Divergence {
    /// Reject new orders and replaces, but accept cancels. This is the default.
    Halt,
    /// Keep trading, using the hot engine's events.
    Follow,
}

/// Faults that are injected into receivers, in thousandths of the datagrams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Faults {
    /// Datagrams that are dropped.
    pub drop: u32,
    /// Datagrams that are delivered twice.
    pub duplicate: u32,
    /// Datagrams that are delivered after the next one.
    pub reorder: u32,
    /// The seed of the random choice. Each receiver derives its own from it.
    pub seed: u64,
}

/// The other site, which gets a copy of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relay {
    /// The other site's host and port.
    pub to: String,
    /// The name expected in the other site's certificate.
    pub name: String,
    /// This site's certificate.
    pub certificate: PathBuf,
    /// This site's private key.
    pub key: PathBuf,
    /// The authority that has signed the other site's certificate.
    pub authority: PathBuf,
}

/// The IPv4 or IPv6 addresses at which a node listens for clients. `[::]` is dual-stack.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Listeners {
    /// FIX, at a gateway.
    pub fix: Option<SocketAddr>,
    /// FIX over TLS.
    pub fix_tls: Option<SocketAddr>,
    /// The public market data of a web node.
    pub http: Option<SocketAddr>,
    /// A web node's listener for clients with an API key.
    pub api: Option<SocketAddr>,
    /// A web node's listener for operators.
    pub admin: Option<SocketAddr>,
    /// Metrics over HTTP.
    pub metrics: Option<SocketAddr>,
}

/// One node.
#[derive(Clone, Debug)]
pub struct NodeEntry {
    /// The node's unique name.
    pub name: String,
    /// The node's unique, nonzero id.
    pub id: NodeId,
    /// The node's role.
    pub role: Role,
    /// The UDP address at which the node receives retransmit requests. Over TCP at the same address, a logger
    /// serves the log, a publisher serves its current state to new subscribers, and a supervisor receives
    /// messages from its peers.
    pub address: SocketAddrV4,
    /// Where a sequencer receives commands.
    pub commands: Option<SocketAddrV4>,
    /// The mode in which an engine starts.
    pub mode: EngineMode,
    /// The addresses at which the node listens for clients, IPv4 or IPv6. Those that accept IPv4 clients are
    /// also available in this struct's fields `fix`, `fix_tls`, `http`, `api` and `metrics`.
    pub listeners: Listeners,
    /// Where a gateway listens for FIX.
    pub fix: Option<SocketAddrV4>,
    /// Where a gateway listens for FIX over TLS.
    pub fix_tls: Option<SocketAddrV4>,
    /// The multicast group of a publisher's order-by-order feed.
    pub feed: Option<SocketAddrV4>,
    /// The multicast group of a publisher's price-level feed.
    pub depth: Option<SocketAddrV4>,
    /// Levels of each side in the price-level feed.
    pub levels: usize,
    /// A publisher's other settings; the defaults for any other node.
    pub publisher: PublisherSettings,
    /// Where a web node serves the public market data.
    pub http: Option<SocketAddrV4>,
    /// Where a web node serves clients with an API key.
    pub api: Option<SocketAddrV4>,
    /// The file with the API keys.
    pub keys: Option<PathBuf>,
    /// Where the node serves its metrics over HTTP.
    pub metrics: Option<SocketAddrV4>,
    /// The CPU cores to pin the node's threads to, most important thread first.
    pub pin: Vec<usize>,
    /// How the node's threads wait when idle.
    pub idle: IdleStrategy,
    /// The scheduling priority of the node's threads; see [`ThreadConfig`].
    pub priority: u8,
}

impl NodeEntry {
    /// The address to connect to for one of this node's listeners. A wildcard address (`0.0.0.0`, `[::]`) is
    /// replaced with the node's IP address.
    #[must_use]
    pub fn reachable(&self, listener: SocketAddr) -> SocketAddr {
        if listener.ip().is_unspecified() {
            SocketAddr::new(IpAddr::V4(*self.address.ip()), listener.port())
        } else {
            listener
        }
    }

    /// The settings for the node's thread `index`, where 0 is the most important thread.
    #[must_use]
    pub fn thread(&self, index: usize) -> ThreadConfig {
        ThreadConfig { idle: self.idle, core: self.pin.get(index).copied(), priority: self.priority }
    }
}

impl Configuration {
    /// Reads and validates the configuration file of a cluster that runs the application with this dialect.
    pub fn load_for(dialect: Dialect, path: &Path) -> Result<Self, ConfigurationError> {
        Self::parse_for(dialect, path, &source::load(path)?)
    }

    /// Like `load_for`, but parses a string. `path` appears in errors, and relative paths are resolved
    /// against its directory.
    pub fn parse_for(dialect: Dialect, path: &Path, text: &str) -> Result<Self, ConfigurationError> {
        let text = source::normalize(text);
        let source = SourceFile::parse(path, &text)?;
        let result = validate::configuration(dialect, &source).and_then(|mut configuration| {
            (dialect.complete)(&source, &mut configuration)?;
            Ok(configuration)
        });
        source.finish(result)
    }

    /// The dialect in which the file was read.
    #[must_use]
    pub fn dialect(&self) -> Dialect {
        self.dialect
    }

    /// The schema of the cluster's application.
    #[must_use]
    pub fn schema(&self) -> &'static dyn Schema {
        self.dialect.schema
    }

    /// Looks up a node by name.
    pub fn node(&self, name: &str) -> Result<&NodeEntry, ConfigurationError> {
        self.nodes.iter().find(|node| node.name == name).ok_or_else(|| {
            let mut known = self.nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
            if self.process(name).is_some() {
                known.push_str(&format!(
                    "; \"{name}\" is a process of several nodes, which `lockstep node --node {name}` runs"
                ));
            }
            ConfigurationError::UnknownNode { path: self.path.clone(), name: name.to_owned(), known }
        })
    }

    /// Looks up a node by id.
    #[must_use]
    pub fn node_by_id(&self, id: NodeId) -> Option<&NodeEntry> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// The nodes of a role, in the order of the file.
    pub fn nodes_of(&self, role: Role) -> impl Iterator<Item = &NodeEntry> {
        self.nodes.iter().filter(move |node| node.role == role)
    }

    /// The first sequencer of the file.
    #[must_use]
    pub fn sequencer(&self) -> &NodeEntry {
        self.nodes_of(Role::Sequencer).next().expect("validated: there is at least one sequencer")
    }

    /// A node's TCP address, and the cluster key that secures connections to it.
    #[must_use]
    pub fn peer(&self, node: &NodeEntry) -> Peer {
        Peer { address: self.route(node, node.address), key: self.network.key }
    }

    /// The loggers, which serve the log over TCP, in the order of the file.
    #[must_use]
    pub fn loggers(&self) -> Vec<Peer> {
        self.nodes_of(Role::Logger).map(|logger| self.peer(logger)).collect()
    }

    /// The initial voters of a new cluster: all loggers, in file order. A commit needs a majority of them.
    #[must_use]
    pub fn voters(&self) -> Vec<NodeId> {
        self.nodes_of(Role::Logger).map(|logger| logger.id).collect()
    }

    /// A node's data directory.
    #[must_use]
    pub fn data_of(&self, node: &NodeEntry) -> PathBuf {
        self.data.join(&node.name)
    }

    /// Where a reporter keeps its reports.
    #[must_use]
    pub fn reports_of(&self, node: &NodeEntry) -> Destination {
        let store = &self.reports.store;
        if store.contains("://") {
            Destination::Url(store.clone())
        } else {
            Destination::Directory(self.data_of(node).join(store))
        }
    }

    /// The numeric id that identifies the cluster in its log files and messages.
    #[must_use]
    pub fn cluster_id(&self) -> u64 {
        match self.schema().name() {
            None => wire::cluster_id(&self.name),
            Some(application) => wire::cluster_id(&format!("{application}\0{}", self.name)),
        }
    }
}

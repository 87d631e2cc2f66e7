//! The configuration of a cluster, `cluster.toml`, parsed once into a validated type.
//!
//! ```text
//!   source      the text, and errors with file and line
//!   raw         the keys as they are written
//!   validate    the rules; those of nodes, network, parties, instruments, ... have files of their own
//!   comparison  whether the configuration agrees with what the log defines
//! ```
//!
//! Every error names the file, the line, the reason and, where there is one, the remedy.

mod address;
mod archive;
#[cfg(feature = "exchange")]
mod calendar;
#[cfg(feature = "exchange")]
mod comparison;
#[cfg(feature = "exchange")]
mod definitions;
mod event_journals;
mod host_names;
#[cfg(feature = "exchange")]
mod instruments;
#[cfg(feature = "exchange")]
mod market;
#[cfg(feature = "exchange")]
mod market_rules;
mod network;
mod nodes;
mod operators;
#[cfg(feature = "exchange")]
mod parties;
#[cfg(feature = "exchange")]
mod price_controls;
mod processes;
mod publishers;
#[cfg_attr(
    not(feature = "exchange"),
    allow(dead_code, reason = "the limits and hours of sessions are the exchange's")
)]
mod raw;
mod reachability;
mod reports;
mod source;
mod validate;
mod web;

use crate::duty_cycle::IdleStrategy;
use crate::process::ThreadConfig;
#[cfg(feature = "exchange")]
use ::calendar::{TradingCalendar, Zone};
use bus::GroupTransport;
use cluster::{EngineMode, Role, Schema};
use seal::{Key, Peer};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
#[cfg(feature = "exchange")]
use wire::terms::EngineLimit;
use wire::{Nanos, NodeId};

#[cfg(feature = "exchange")]
pub use comparison::{Addition, Comparison, Contradiction, Entry};
#[cfg(feature = "exchange")]
pub use definitions::Definitions;
#[cfg(feature = "exchange")]
pub use market::{
    AccountEntry, CurrencyEntry, DropCopyEntry, LimitsEntry, MoneyDeposit, ParticipantEntry, PermissionEntry,
    SessionEntry, SessionLimits, ShareDeposit,
};
pub use operators::{KEY_LEN, OperatorEntry, Operators};
pub use processes::ProcessEntry;
pub use publishers::{FeedFormat, PublisherSettings};
pub use reports::{Destination, Reports};
pub use validate::{COMP_ID_RULE, is_comp_id};
pub use web::{GatewayTls, PaymentService, Web};

/// Why a configuration was refused.
#[derive(Debug, thiserror::Error)]
pub enum ConfigurationError {
    /// The file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The error of the system.
        source: std::io::Error,
    },
    /// The file is no TOML, a key is missing or unknown, or a value is of the wrong type.
    #[error("{}: {message}", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The parser's message with line, column and text.
        message: String,
    },
    /// A value breaks a rule.
    #[error("{}, line {line}: {reason}", path.display())]
    Refused {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// The rule that it breaks.
        reason: String,
    },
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
    /// The node has another role than the binary that was started for it.
    #[error("{}: node \"{name}\" is a {role}, and this is the {binary} binary: start it with `{role}`", path.display())]
    OtherRole {
        /// The file.
        path: PathBuf,
        /// The node.
        name: String,
        /// Its role.
        role: Role,
        /// The role of the binary.
        binary: Role,
    },
}

/// The configuration of a cluster.
#[derive(Clone, Debug)]
pub struct Configuration {
    /// The file that it was read from.
    pub path: PathBuf,
    /// The cluster's name.
    pub name: String,
    /// Three characters at the head of every MoldUDP64 session.
    pub tag: [u8; 3],
    /// The directory under which each node has its own.
    pub data: PathBuf,
    /// Options of the sockets.
    pub network: Network,
    /// The multicast groups.
    pub streams: Streams,
    /// Intervals and timeouts.
    pub timing: Timing,
    /// Capacities, in messages.
    pub rings: Rings,
    /// The write-ahead log.
    pub log: Log,
    /// When snapshots are taken, and how many are kept.
    pub snapshot: Snapshot,
    /// What nodes archive, and where.
    pub archive: Archive,
    /// The FIX acceptor.
    pub fix: Fix,
    /// The gateways' index of used client order ids.
    pub ids: Ids,
    /// What reporters write.
    pub reports: Reports,
    /// The limits of web nodes.
    pub web: Web,
    /// Whether standby engines publish events.
    pub standby: Standby,
    /// What gateways do while two engines differ.
    pub divergence: Divergence,
    /// The engine's limits.
    pub engine: EngineLimits,
    /// Faults that are injected for tests.
    pub faults: Faults,
    /// The other site that the log is shipped to.
    pub relay: Option<Relay>,
    /// The trading calendar. Without one, operators open and close the exchange.
    #[cfg(feature = "exchange")]
    pub calendar: Option<TradingCalendar>,
    /// Who may operate the running cluster.
    pub operators: Operators,
    /// The nodes, in the order of the file.
    pub nodes: Vec<NodeEntry>,
    /// The processes that host several nodes.
    pub processes: Vec<ProcessEntry>,
    /// The currencies that a new exchange begins with.
    #[cfg(feature = "exchange")]
    pub currencies: Vec<CurrencyEntry>,
    /// The participants that a new exchange begins with.
    #[cfg(feature = "exchange")]
    pub participants: Vec<ParticipantEntry>,
    /// Their accounts.
    #[cfg(feature = "exchange")]
    pub accounts: Vec<AccountEntry>,
    /// The sessions that may log on.
    #[cfg(feature = "exchange")]
    pub sessions: Vec<SessionEntry>,
    /// The instruments that a new exchange begins with.
    #[cfg(feature = "exchange")]
    pub instruments: Vec<wire::terms::InstrumentTerms>,
    /// The settings of later releases.
    pub extensions: Extensions,
}

/// The backups that the leading supervisor takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSchedule {
    /// A directory, or the URL of a bucket.
    pub to: String,
    /// The time between two runs.
    pub every: Nanos,
}

/// The settings that were added after the other types were released. A new field here breaks no program.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Extensions {
    /// `log.scrub_rate`: the bytes a second with which a logger reads its files again to find damage; 0 for never.
    pub scrub_rate: u64,
    /// The processes that have `nodes` instead of `threads`.
    pub processes_with_any_threads: Vec<String>,
    /// `cluster.compact_events`: whether gateways ask for compact events.
    pub compact_events: bool,
    /// The corridors and auction settings of the instruments that have any.
    #[cfg(feature = "exchange")]
    pub price_controls: std::collections::BTreeMap<wire::InstrumentId, wire::auction::PriceControls>,
    /// The self-trade prevention of each participant's orders that name none.
    #[cfg(feature = "exchange")]
    pub self_trade: std::collections::BTreeMap<wire::ParticipantId, wire::terms::SelfTrade>,
    /// The terms of the instruments that have a base asset, a tick table, a rebate or tiers of fees.
    #[cfg(feature = "exchange")]
    pub markets: BTreeMap<wire::InstrumentId, wire::market::MarketTerms>,
    /// The limits and the schedule of the sessions that operators create: those of `[fix]`.
    #[cfg(feature = "exchange")]
    pub created_sessions: (SessionLimits, ::calendar::SessionSchedule),
    /// Where web nodes serve operators.
    pub admin: BTreeMap<NodeId, SocketAddr>,
    /// Where customers deposit and withdraw.
    pub payments: Option<PaymentService>,
    /// `web.webhooks`: the file with the receivers of postings and their secrets.
    pub webhooks: Option<PathBuf>,
    /// `[backup]`, if it names a place.
    pub backup: Option<BackupSchedule>,
    /// `fix.proxies`.
    pub fix_proxies: crate::listener::Proxies,
    /// `web.proxies`.
    pub web_proxies: crate::listener::Proxies,
    /// `web.max_customer_rate`: requests a second with all keys of a customer, which can create keys by itself.
    pub max_customer_rate: u32,
    /// `web.threads`.
    pub web_threads: Option<usize>,
    /// `archive.postings`: how long a web node keeps them; `None`: for ever.
    pub kept_postings: Option<Nanos>,
    schema: &'static dyn Schema,
    host_names: host_names::HostNames,
    loggers_without_events: std::collections::BTreeSet<NodeId>,
    publishers: BTreeMap<NodeId, PublisherSettings>,
    reachability: reachability::Reachability,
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
    /// The key with which all nodes seal their datagrams.
    pub key: Option<Key>,
}

/// The multicast groups.
#[derive(Clone, Copy, Debug)]
pub struct Streams {
    /// Stamped commands, from the sequencer to everyone.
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
    /// Idle time after which the sequencer stamps a tick.
    pub tick: Nanos,
    /// Time between two status reports of a node.
    pub status: Nanos,
    /// How long a receiver waits for a late datagram before it requests a repair.
    pub repair_after: Nanos,
    /// How long it waits for the repair before it requests it from another node.
    pub repair_retry: Nanos,
    /// Time between two heartbeats of the leading sequencer.
    pub lead: Nanos,
    /// Time between two heartbeats of the hot engine.
    pub beat: Nanos,
    /// Silence of the hot engine after which its successor takes over by itself.
    pub takeover: Nanos,
    /// After needless takeovers the successor waits up to this many times as long.
    pub takeover_backoff: u32,
    /// Silence of the leading sequencer after which the supervisors replace it.
    pub failover: Nanos,
    /// Time after which a grant is sent again.
    pub grant: Nanos,
    /// The shortest silence of their leader after which supervisors elect another one.
    pub election: Nanos,
}

impl Timing {
    /// Time between two heartbeats of a node in the control group. Several must be lost before the node
    /// counts as gone.
    #[must_use]
    pub fn present(&self) -> Nanos {
        Nanos(self.failover.0 / 5)
    }
}

/// Capacities, in messages; rings are powers of two.
#[derive(Clone, Copy, Debug)]
pub struct Rings {
    /// Stamped frames that the sequencer retains for repair.
    pub sequenced: usize,
    /// Events that an engine retains for repair.
    pub events: usize,
    /// Commands of a gateway that may be sent and not committed yet.
    pub commands: usize,
    /// Frames in the ring between an engine's receiving and its matching thread.
    pub engine: usize,
    /// Messages that a receiver holds behind a gap.
    pub reorder: usize,
    /// The most frames that are stamped and not committed yet. Every ring of frames or events is longer than
    /// this.
    pub uncommitted: usize,
}

/// The write-ahead log.
#[derive(Clone, Copy, Debug)]
pub struct Log {
    /// When a logger acknowledges.
    pub durability: Durability,
    /// Bytes of a segment.
    pub segment: u64,
    /// Time between two background syncs.
    pub sync_every: Nanos,
    /// Which segments a logger keeps in its log directory.
    pub retain: Retain,
}

/// Which segments of the log a logger keeps in its log directory. It deletes none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Retain {
    /// All of them.
    All,
    /// Those that the oldest snapshot it keeps needs. Earlier ones are moved into an archive.
    SinceSnapshot,
}

/// When a snapshot is taken, and how many of them are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// After this many commands; 0: their number does not matter.
    pub commands: u64,
    /// After this time, if there was any command since; 0: the time does not matter.
    pub every: Nanos,
    /// How many of the newest snapshots each node keeps, at least 1.
    pub keep: usize,
    /// The time between two checkpoints of a publisher, reporter or web node.
    pub followers: Nanos,
}

/// The files that nodes no longer keep on their own disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Archive {
    /// The directory, usually on another disk, in which each node has one for its archived files. `None`: a logger archives
    /// beside its log, and what others no longer keep is removed.
    pub directory: Option<PathBuf>,
    /// How long a publisher keeps its feed and its candles on its own disk; `None`: for ever.
    pub feed: Option<Nanos>,
    /// How long a web node keeps its history there; `None`: for ever.
    pub history: Option<Nanos>,
    /// How long a reporter keeps its reports in its directory; `None`: for ever.
    pub reports: Option<Nanos>,
}

/// When a logger acknowledges a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Durability {
    /// Once it is written to the mapped file. It survives the crash of every process and the loss of any
    /// minority of hosts.
    Written,
    /// Once it is synced to the disk. It survives a power cut of all hosts too.
    Synced,
}

/// The FIX acceptor.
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
    /// Whether both sequence numbers begin at 1 with every Logon. The schedule of a session can say otherwise
    /// for it.
    pub reset_on_logon: bool,
    /// Messages a session can have resent; older ones are gap-filled.
    pub resend_messages: usize,
    /// The most bytes of these messages.
    pub resend_bytes: usize,
    /// Connections at the same time.
    pub max_connections: usize,
    /// Connections from one address at the same time; `None`: no limit of their own.
    pub max_per_address: Option<usize>,
    /// Unauthenticated connections at the same time.
    pub max_strangers: usize,
    /// Bytes of the longest Logon.
    pub max_logon: usize,
    /// Bytes that a connection may send before its Logon is accepted.
    pub max_before_logon: usize,
    /// Bytes that may wait for a client that does not read.
    pub max_unsent: usize,
    /// Failed Logons in a row, with one CompID from one address, before the next must wait; 0: no limit.
    pub failed_logons: u32,
    /// Time after which one more Logon may fail.
    pub failed_logon_wait: Nanos,
    /// The certificates of gateways that accept TLS.
    pub tls: Option<Tls>,
    /// The file with the hashes of the clients' passwords. Without it, clients need no password.
    pub credentials: Option<PathBuf>,
}

/// The index of used client order ids that each gateway keeps on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ids {
    /// The most bytes of memory for the filters in front of its files.
    pub memory: usize,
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
    /// They compute events and publish none.
    Muted,
    /// The hot engine's successor publishes too: the default. A failover then leaves no gap, but every event is sent twice.
    Echo,
}

/// What gateways do while two engines differ and it is not decided which one is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Divergence {
    /// They refuse new orders and replaces; cancels pass: the default.
    Halt,
    /// They go on with the hot engine's events.
    Follow,
}

/// The limits with which the exchange is founded. They decide which commands are refused. From rules 4 on the log has
/// them, and operators raise them there.
#[derive(Clone, Copy, Debug)]
pub struct EngineLimits {
    /// Instrument numbers are below this.
    pub instruments: u32,
    /// Session numbers are below this.
    pub sessions: u32,
    /// Orders that can rest at the same time, over all books.
    pub resting_orders: u32,
    /// Price levels, over all books, for which memory is reserved at the start. This decides nothing.
    pub levels: u32,
    /// Client order ids that a trading day can use, over all sessions.
    pub names: u32,
    /// Participant numbers are below this.
    pub participants: u32,
    /// Account numbers are below this.
    pub accounts: u32,
    /// Currency numbers are below this.
    pub currencies: u32,
    /// Positions: pairs of account and instrument.
    pub holdings: u32,
    /// Trades that can still be busted or corrected.
    pub trades: u32,
}

#[cfg(feature = "exchange")]
impl EngineLimits {
    /// The value of a limit.
    #[must_use]
    pub fn get(&self, limit: EngineLimit) -> u32 {
        match limit {
            EngineLimit::Instruments => self.instruments,
            EngineLimit::Sessions => self.sessions,
            EngineLimit::RestingOrders => self.resting_orders,
            EngineLimit::Names => self.names,
            EngineLimit::Accounts => self.accounts,
            EngineLimit::Holdings => self.holdings,
            EngineLimit::Participants => self.participants,
            EngineLimit::Currencies => self.currencies,
            EngineLimit::Trades => self.trades,
        }
    }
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
    /// Its host and port.
    pub to: String,
    /// The name in its certificate.
    pub name: String,
    /// This site's certificate.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The authority that has signed the other site's certificate.
    pub authority: PathBuf,
}

/// Where a node listens for clients: IPv4 or IPv6. `[::]` takes clients of both families.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Listeners {
    /// FIX, at a gateway.
    pub fix: Option<SocketAddr>,
    /// FIX over TLS.
    pub fix_tls: Option<SocketAddr>,
    /// The public market data of a web node.
    pub http: Option<SocketAddr>,
    /// Its clients with an API key.
    pub api: Option<SocketAddr>,
    /// Metrics over HTTP.
    pub metrics: Option<SocketAddr>,
}

/// One node.
#[derive(Clone, Debug)]
pub struct NodeEntry {
    /// Its name, unique.
    pub name: String,
    /// Its number, unique, not 0.
    pub id: NodeId,
    /// Its role.
    pub role: Role,
    /// Where it receives repair requests (UDP). A logger also serves the log here, a publisher its present
    /// state for new subscribers, and a supervisor receives the messages of its peers (TCP).
    pub address: SocketAddrV4,
    /// Where a sequencer receives commands.
    pub commands: Option<SocketAddrV4>,
    /// The mode in which an engine starts.
    pub mode: EngineMode,
    /// Where it listens for clients, in either family. The fields below have the IPv4 addresses among them.
    pub listeners: Listeners,
    /// Where a gateway listens for FIX.
    pub fix: Option<SocketAddrV4>,
    /// Where it listens for FIX over TLS.
    pub fix_tls: Option<SocketAddrV4>,
    /// The multicast group of a publisher's order-by-order feed.
    pub feed: Option<SocketAddrV4>,
    /// The multicast group of its price-level feed.
    pub depth: Option<SocketAddrV4>,
    /// Levels of each side in the price-level feed.
    pub levels: usize,
    /// Where a web node serves the public market data.
    pub http: Option<SocketAddrV4>,
    /// Where it serves clients with an API key.
    pub api: Option<SocketAddrV4>,
    /// The file with the API keys.
    pub keys: Option<PathBuf>,
    /// Where it serves its metrics over HTTP.
    pub metrics: Option<SocketAddrV4>,
    /// Cores for its threads, in the order of their importance.
    pub pin: Vec<usize>,
    /// How its threads wait.
    pub idle: IdleStrategy,
    /// The priority of its threads; see [`ThreadConfig`].
    pub priority: u8,
}

impl NodeEntry {
    /// Where others reach one of its listeners: an unspecified address (`0.0.0.0`, `[::]`) means all of its host.
    #[must_use]
    pub fn reachable(&self, listener: SocketAddr) -> SocketAddr {
        if listener.ip().is_unspecified() {
            SocketAddr::new(IpAddr::V4(*self.address.ip()), listener.port())
        } else {
            listener
        }
    }

    /// The settings of one of its threads, by their order of importance from 0 on.
    #[must_use]
    pub fn thread(&self, index: usize) -> ThreadConfig {
        ThreadConfig { idle: self.idle, core: self.pin.get(index).copied(), priority: self.priority }
    }
}

impl Configuration {
    /// Reads and validates the file of an exchange.
    #[cfg(feature = "exchange")]
    pub fn load(path: &Path) -> Result<Self, ConfigurationError> {
        Self::load_for(&exchange_schema::ExchangeSchema, path)
    }

    /// Validates the text of an exchange. Errors name `path`, and relative paths begin in its folder.
    #[cfg(feature = "exchange")]
    pub fn parse(path: &Path, text: &str) -> Result<Self, ConfigurationError> {
        Self::parse_for(&exchange_schema::ExchangeSchema, path, text)
    }

    /// Reads and validates the file of a cluster that runs this application.
    pub fn load_for(schema: &'static dyn Schema, path: &Path) -> Result<Self, ConfigurationError> {
        Self::parse_for(schema, path, &source::load(path)?)
    }

    /// The same for a text. Errors name `path`, and relative paths begin in its folder.
    pub fn parse_for(
        schema: &'static dyn Schema,
        path: &Path,
        text: &str,
    ) -> Result<Self, ConfigurationError> {
        validate::configuration(schema, path, &source::normalize(text))
    }

    /// The schema of the cluster's application.
    #[must_use]
    pub fn schema(&self) -> &'static dyn Schema {
        self.extensions.schema
    }

    /// The node of this name.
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

    /// The node of this number.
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

    /// A node's TCP address, and the key with which its connections are sealed.
    #[must_use]
    pub fn peer(&self, node: &NodeEntry) -> Peer {
        Peer { address: self.route(node, node.address), key: self.network.key }
    }

    /// The loggers, which serve the log over TCP, in the order of the file.
    #[must_use]
    pub fn loggers(&self) -> Vec<Peer> {
        self.nodes_of(Role::Logger).map(|logger| self.peer(logger)).collect()
    }

    /// The loggers of a new cluster, whose majority commits, in the order of the file.
    #[must_use]
    pub fn voters(&self) -> Vec<NodeId> {
        self.nodes_of(Role::Logger).map(|logger| logger.id).collect()
    }

    /// The market's time zone: that of its calendar, or UTC.
    #[must_use]
    #[cfg(feature = "exchange")]
    pub fn zone(&self) -> Zone {
        self.calendar.as_ref().map_or(Zone::UTC, |calendar| calendar.zone().clone())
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

    /// The number that stands for the cluster in logs and messages.
    #[must_use]
    pub fn cluster_id(&self) -> u64 {
        match self.schema().name() {
            None => wire::cluster_id(&self.name),
            Some(application) => wire::cluster_id(&format!("{application}\0{}", self.name)),
        }
    }
}

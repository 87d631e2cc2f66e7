//! The keys of the configuration file and their defaults, before any rule is checked.
//!
//! `scripts/reference` turns the comments and defaults of each table into the manual's list of keys, so write
//! them for users. The comment and default of a key of type [`OfExchange`] are in `exchange/config/src/raw.rs`.

#![allow(
    clippy::doc_markdown,
    reason = "the comments are the manual's, which writes CompID and IPv6 as words"
)]

use super::address::HostPort;
use super::{Divergence, Durability, Retain, Standby};
use crate::duty_cycle::IdleStrategy;
use crate::listener::Proxies;
use crate::quantity::{Duration, Share, Size, parse_duration};
use crate::section;
use cluster::{EngineMode, OperatorPermission, Role};
use serde::de::{Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use toml::Spanned;
use wire::Nanos;

/// A key whose value the exchange reads. It is listed here so that one place detects unknown keys and suggests
/// the right spelling, and so that a service can say why it rejects a table.
type OfExchange = Option<IgnoredAny>;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct File {
    pub(crate) cluster: Cluster,
    #[serde(default)]
    pub(crate) network: Network,
    pub(crate) streams: Streams,
    #[serde(default)]
    pub(crate) timing: Timing,
    #[serde(default)]
    pub(crate) rings: Rings,
    #[serde(default)]
    pub(crate) log: Log,
    #[serde(default)]
    pub(crate) snapshot: Snapshot,
    #[serde(default)]
    pub(crate) archive: Archive,
    #[serde(default)]
    pub(crate) backup: Backup,
    #[serde(default)]
    pub(crate) threads: Threads,
    #[serde(default)]
    pub(crate) fix: Fix,
    #[serde(default)]
    pub(crate) web: Web,
    #[serde(default)]
    pub(crate) engine: Engine,
    #[serde(default)]
    #[allow(dead_code, reason = "only its keys are checked")]
    pub(crate) ids: Ids,
    #[serde(default)]
    pub(crate) reports: Reports,
    #[serde(default)]
    pub(crate) faults: Faults,
    pub(crate) relay: Option<Relay>,
    pub(crate) calendar: OfExchange,
    pub(crate) customers: OfExchange,
    #[serde(default)]
    pub(crate) operators: Operators,
    #[serde(default)]
    pub(crate) operator: Vec<Spanned<Operator>>,
    #[serde(default)]
    pub(crate) node: Vec<Spanned<Node>>,
    #[serde(default)]
    pub(crate) process: Vec<Spanned<Process>>,
    #[serde(default)]
    pub(crate) currency: Vec<IgnoredAny>,
    #[serde(default)]
    pub(crate) participant: Vec<IgnoredAny>,
    #[serde(default)]
    pub(crate) account: Vec<IgnoredAny>,
    #[serde(default)]
    pub(crate) session: Vec<IgnoredAny>,
    #[serde(default)]
    pub(crate) instrument: Vec<IgnoredAny>,
}

/// `[cluster]`
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Cluster {
    /// 1 to 64 characters. Nodes reject the logs of a cluster with another name, so it cannot change.
    pub(crate) name: Spanned<String>,
    /// The prefix of every MoldUDP64 session name: three upper-case letters or digits.
    pub(crate) tag: Spanned<String>,
    /// The data directory. Each node keeps its files in a subdirectory named after it.
    pub(crate) data: PathBuf,
    /// The name of the service that the cluster runs instead of the exchange.
    pub(crate) application: Option<String>,
    /// With `true`, consecutive transfers of a batch share [one event and its
    /// number](../wallet.md#compact-events). Off by default, but `lockstep init` turns it on.
    #[serde(default)]
    pub(crate) compact_events: bool,
    /// With `true`, gateways and loggers take events from their process's engine, which multicasts only on
    /// request. `lockstep init` turns it on.
    #[serde(default)]
    pub(crate) local_events: bool,
}

section! {
    /// `[network]`: see [Network](../network.md).
    #[serde(deny_unknown_fields)]
    Network {
        /// `"multicast"`, `"unicast"`, `"aeron"` or `"aeron-unicast"`.
        transport: Transport = "multicast",
        /// See `[network.aeron]`.
        aeron: Aeron,
        /// The address of the interface for multicast. Needed only if that is not the interface of the node's
        /// `address`; each host's file then differs in this line.
        interface: Option<Ipv4Addr>,
        /// The time to live of multicast packets: 0 keeps them on the host, 1 in the subnet. Add 1 for each
        /// router.
        ttl: u32 = 0,
        /// Whether nodes on the same host receive each other's multicast.
        loopback: bool = true,
        /// The size of each socket's receive buffer. A node warns if the kernel grants less.
        receive_buffer: Size = "4MiB",
        /// The size of each socket's send buffer.
        send_buffer: Size = "1MiB",
        /// The largest datagram that nodes send. By default 1472B, which fits one Ethernet packet; 16KiB if
        /// all nodes have loopback addresses.
        max_datagram: Option<Size>,
        /// Processes of one host exchange messages through `/dev/shm`.
        shared_memory: bool = false,
        /// The file with the cluster key, which authenticates the nodes and encrypts their traffic. Required
        /// beyond loopback.
        key: Option<PathBuf>,
        /// The IP address that nodes bind, if not the one in their `address`. Use `"0.0.0.0"` in containers
        /// and behind NAT.
        listen: Option<Ipv4Addr>,
        /// Without multicast, processes find each other at this UDP port plus the `id` of their first node.
        discovery_port: u16 = 31_500,
    }
}
section! {
    /// `[network.aeron]`
    #[serde(deny_unknown_fields)]
    Aeron {
        /// The media driver's directory (`AERON_DIR`), the same on every host.
        directory: PathBuf = "/dev/shm/aeron",
        /// The size of an Aeron term buffer: a power of two from 64KiB to 1GiB.
        term_length: Size = "1MiB",
        /// How often a sleeping thread polls for messages: 1us to 10ms.
        look_every: Duration = "200us",
    }
}
section! {
    /// `[timing]`
    #[serde(deny_unknown_fields)]
    Timing {
        /// Idle time after which a stream sends a heartbeat.
        heartbeat: Duration = "10ms",
        /// Idle time after which the sequencer logs a tick, a command that advances the engines' clock. At most 30 s count.
        tick: Duration = "1s",
        /// Interval of a node's status reports: 10ms or more.
        status: Duration = "100ms",
        /// How long a receiver waits for a missing datagram before it requests it.
        repair_after: Duration = "200us",
        /// How long a receiver waits for a retransmission before it asks another source.
        repair_retry: Duration = "5ms",
        /// Interval of the leading sequencer's heartbeats.
        lead: Duration = "5ms",
        /// Interval of the hot engine's heartbeats. By default a fifth of `takeover`, from 2ms to 20ms; 2ms
        /// with `standby = "muted"`.
        beat: Option<Duration>,
        /// How long the hot engine may be silent before its successor takes over: at least twice `beat`. By
        /// default two fifths of `failover`, from 10ms to 100ms. With `standby = "muted"`, clients get no
        /// reports meanwhile, so the default is 10ms. Dedicated cores allow 400us with a `beat` of 100us.
        takeover: Option<Duration>,
        /// If an engine was replaced although it was only slow, `takeover` grows by up to this factor (to at
        /// most 200ms with `standby = "muted"`). 1 disables the backoff.
        takeover_backoff: u32 = 20,
        /// How long the leading sequencer may be silent before the supervisors replace it: at least four
        /// times `lead` and `heartbeat`. They notice at once if its process exits. If a gateway is silent for
        /// eight times this long, its clients count as disconnected.
        failover: Duration = "250ms",
        /// Interval at which supervisors announce again which node may lead.
        grant: Duration = "50ms",
        /// The supervisors' minimum Raft election timeout.
        election: Duration = "500ms",
        /// An order that waits longer than this for its place in the log is rejected: 10ms or more. By
        /// default four times `failover`, plus 1s. The leading sequencer's value applies.
        max_order_age: Option<Duration>,
    }
}
section! {
    /// `[rings]`: queue lengths in slots, as powers of two from 64 to 16777216. A message uses one slot for each
    /// started KiB. When `engine` is 90 % full, gateways reject new orders until it is below 70 %. When `commands` is,
    /// they reject those of participants above their share. The defaults adapt to the lengths that are given.
    #[serde(deny_unknown_fields)]
    Rings {
        /// Frames that a sequencer keeps for retransmission. By default 65536.
        sequenced: Option<usize>,
        /// Events that an engine keeps for retransmission. By default 131072.
        events: Option<usize>,
        /// Commands that a gateway has in flight.
        commands: usize = 32_768,
        /// Frames between an engine's receiving and matching threads. By default 65536.
        engine: Option<usize>,
        /// Messages that a receiver holds while an earlier one is missing. By default 65536.
        reorder: Option<usize>,
        /// The most frames that may be sequenced but not yet committed: any number from 1 to 1048576, below
        /// every other ring except `commands`. By default 32768, and 4096 before rules 11. A new exchange starts
        /// with a command for each entry of this file, and all must fit.
        uncommitted: Option<usize>,
    }
}
section! {
    /// `[log]`
    #[serde(deny_unknown_fields)]
    Log {
        /// Loggers acknowledge a frame once it is `"synced"` to the disk. With `"written"`, they do so once it
        /// is in the page cache, which is faster, but a power cut can then lose acknowledged requests.
        durability: Durability = "synced",
        /// The size of a log file, a multiple of 4KiB. It is allocated in full.
        segment: Size = "64MiB",
        /// Interval of each logger's background syncs. Loggers take turns.
        sync_every: Duration = "50ms",
        /// With `"since-snapshot"`, the log and the events before the oldest kept snapshot move to the
        /// archive.
        retain: Retain = "all",
        /// How much of its log a logger rereads each second to detect corruption. With 0B it learns of
        /// corruption only from readers.
        scrub_rate: Size = "2MiB",
    }
}
section! {
    /// `[snapshot]`
    #[serde(deny_unknown_fields)]
    Snapshot {
        /// A snapshot is taken after this many commands (100 or more), counting each transfer of a batch. 0 turns that off.
        /// A restart takes about 4 seconds for each million since the last snapshot.
        commands: u64 = 4_000_000,
        /// A snapshot is also taken after this time (1s or more), if anything happened. 0s turns that off.
        every: Duration = "1h",
        /// How many snapshots are kept at each logger, and at the engine that writes them: 1 to 64.
        keep: usize = 3,
        /// How often publishers, reporters and web nodes write a checkpoint: 1s or more.
        followers: Duration = "10min",
    }
}
section! {
    /// `[archive]`: see [Disk space](../runbook.md#disk-space).
    #[serde(deny_unknown_fields)]
    Archive {
        /// An existing directory to which nodes move old files. If unset, a logger's archive stays beside its
        /// log, and other files are deleted when their retention (`feed`, `history`, `postings` or `reports`)
        /// ends.
        directory: Option<PathBuf>,
        /// How long publishers keep their feed, as in `"30d"` (2d or more).
        feed: Kept = "all",
        /// How long web nodes keep the history of trades, candles, orders and accounts.
        history: Kept = "all",
        /// How long web nodes keep the postings of the ledger. A request whose postings are gone is still
        /// executed only once.
        postings: Kept = "all",
        /// How long reporters keep reports in a directory.
        reports: Kept = "all",
    }
}
section! {
    /// `[backup]`: see [Backup and restore](../../guides/backup-and-restore.md).
    #[serde(deny_unknown_fields)]
    Backup {
        /// Where the leading supervisor keeps a backup: a directory that all supervisors' hosts have mounted,
        /// or `"s3://bucket/folder"`. Begin the backup there once, with `lockstep backup`.
        to: Option<String>,
        /// The interval between backups: 1s or more.
        every: Duration = "15min",
    }
}
section! {
    /// `[operators]`
    #[serde(deny_unknown_fields)]
    Operators {
        /// The permissions that need a second operator, as in `["recovery"]`.
        two: Vec<OperatorPermission>,
        /// Lets anyone give commands again in a cluster that once had operators. It works only on loopback, and
        /// cannot be combined with an `[[operator]]`.
        open: bool = false,
    }
}
section! {
    /// `[threads]`: see [Tuning](../hosts.md#tuning).
    #[serde(deny_unknown_fields)]
    Threads {
        /// What an idle thread does: `"block"`, `"backoff"`, `"yield"` or `"spin"`.
        idle: IdleStrategy = "block",
        /// Real-time priority (`SCHED_FIFO`) from 1 to 99, or 0 for none.
        priority: u8 = 0,
        /// Whether an engine touches the memory for its limits at startup, so that no order waits for a page fault.
        prefault: bool = true,
    }
}
section! {
    /// `[engine]`: the numbers, except `levels`, are the [limits](../configuration.md#limits-of-the-exchange)
    /// of a new exchange.
    #[serde(deny_unknown_fields)]
    #[allow(dead_code, reason = "the exchange reads some of these keys")]
    Engine {
        /// What the hot engine's successor publishes. With `"echo"`, every event: a failover leaves no gap,
        /// but events are sent twice, and clients can get the reports of a faulty successor. With `"muted"`,
        /// nothing.
        standby: Standby = "echo",
        /// What gateways do while two engines' results differ: `"halt"` rejects new orders and replaces;
        /// `"follow"` trusts the hot engine.
        divergence: Divergence = "halt",
        instruments: OfExchange,
        sessions: OfExchange,
        resting_orders: OfExchange,
        levels: OfExchange,
        names: OfExchange,
        participants: OfExchange,
        accounts: OfExchange,
        currencies: OfExchange,
        holdings: OfExchange,
        trades: OfExchange,
    }
}
section! {
    /// `[fix]`: sessions at gateways, in FIX and the binary protocol.
    #[serde(deny_unknown_fields)]
    #[allow(dead_code, reason = "the exchange reads some of these keys")]
    Fix {
        /// The exchange's CompID, which is the clients' TargetCompID (56).
        comp_id: String = "LOCKSTEP",
        /// The lowest HeartBtInt (108) that a client may request.
        heartbeat_min: Duration = "1s",
        /// The highest HeartBtInt (108) that a client may request.
        heartbeat_max: Duration = "300s",
        /// How long a connection may stay without an accepted Logon.
        logon_timeout: Duration = "10s",
        reset_on_logon: OfExchange,
        reset: OfExchange,
        start: OfExchange,
        end: OfExchange,
        zone: OfExchange,
        weekdays: OfExchange,
        start_day: OfExchange,
        end_day: OfExchange,
        /// Messages of a session that are kept in memory for resends. Older reports are resent from the log.
        resend_messages: usize = 65_536,
        /// The most bytes of a session's messages that are kept in memory for resends.
        resend_bytes: Size = "32MiB",
        /// The most connections to a gateway. By default the number of sessions plus 1,024. A gateway raises
        /// its limit of open files as far as it may.
        max_connections: Option<usize>,
        max_rate: OfExchange,
        hard_rate: OfExchange,
        max_in_flight: OfExchange,
        /// The most connections from one address, or one /64 network of IPv6. By default there is no limit.
        max_per_address: Option<usize>,
        /// Load balancers in front of the gateways, as in `["10.0.3.0/24"]`. Their connections must begin
        /// with a PROXY protocol header, version 1 or 2, which supplies the client's address.
        proxies: Proxies,
        /// The most connections that have not yet logged on.
        max_strangers: usize = 256,
        /// The longest Logon: 512B to 1MiB.
        max_logon: Size = "4KiB",
        /// How many bytes a connection may send before its Logon is accepted: at most 16MiB.
        max_before_logon: Size = "64KiB",
        /// How many bytes may queue up for a slow client before it is logged out: 64KiB or more.
        max_unsent: Size = "16MiB",
        /// Consecutive wrong passwords after which a CompID is locked out from that address. 0 is no limit.
        failed_logons: u32 = 5,
        /// How long a client locked out by `failed_logons` waits for each further attempt: 1s to 1h.
        failed_logon_wait: Duration = "30s",
        /// The file with the clients' passwords. Without it no client needs one, which is allowed only on
        /// loopback or with required client certificates.
        credentials: Option<PathBuf>,
        /// See `[fix.tls]`.
        tls: Option<Spanned<Tls>>,
    }
}
section! {
    /// `[ids]`: each gateway's index of used ids.
    #[serde(deny_unknown_fields)]
    #[allow(dead_code, reason = "the exchange reads some of these keys")]
    Ids {
        memory: OfExchange,
    }
}
section! {
    /// `[reports]`: see [Reports](../reports.md).
    #[serde(deny_unknown_fields)]
    Reports {
        /// Where reports are written: a directory (a relative path starts at the node's own), or a bucket, as
        /// in `"s3://bucket/folder"`.
        store: String = "reports",
        /// How many rows a reporter collects before it writes a set of files: 100 to 10000000.
        rows: usize = 200_000,
        /// The longest delay before a record is written: 100ms to 1h.
        every: Duration = "10s",
    }
}
section! {
    /// `[web]`: web nodes. For IPv6, an address is a /64 network.
    #[serde(deny_unknown_fields)]
    #[allow(dead_code, reason = "the exchange reads some of these keys")]
    Web {
        max_connections: OfExchange,
        max_per_address: OfExchange,
        max_rate: OfExchange,
        max_key_rate: OfExchange,
        max_customer_rate: OfExchange,
        threads: OfExchange,
        block: OfExchange,
        proxies: OfExchange,
        origins: OfExchange,
        /// A table with the same keys as `[fix.tls]`. With it, web nodes accept only TLS.
        tls: Option<Spanned<Tls>>,
        /// The authority of the gateways' certificates, for TLS between web nodes and gateways.
        gateway_ca: Option<PathBuf>,
        /// The name in the gateways' certificates, if it is not their address.
        gateway_name: Option<String>,
        webhooks: OfExchange,
        payments: OfExchange,
        /// Lets every visitor of the page kill nodes. On 127.0.0.1 only.
        demo: bool = false,
    }
}
section! {
    /// `[faults]`: injected into receivers, for tests.
    #[serde(deny_unknown_fields)]
    Faults {
        /// Datagrams that are dropped: at most 50%.
        drop: Share = "0%",
        /// Datagrams that arrive twice.
        duplicate: Share = "0%",
        /// Datagrams that are held back until the next one has arrived.
        reorder: Share = "0%",
        /// The random seed, from which each receiver derives its own.
        seed: u64 = 1,
    }
}

/// How long files stay on a node's disk: a duration, or "all" without a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Kept(pub(crate) Option<Nanos>);

impl<'de> Deserialize<'de> for Kept {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        if text == "all" {
            return Ok(Self(None));
        }
        let reject =
            |_| D::Error::custom(format!("\"{text}\" is neither \"all\" nor a duration, as in \"90d\""));
        parse_duration(&text).map(|time| Self(Some(time))).map_err(reject)
    }
}

/// The transport that carries the stream groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Transport {
    Multicast,
    Unicast,
    Aeron,
    AeronUnicast,
}

impl Transport {
    pub(crate) const fn is_aeron(self) -> bool {
        matches!(self, Self::Aeron | Self::AeronUnicast)
    }
}

/// `[streams]`: each stream needs a multicast group and port that nothing else in the network uses, as in
/// `"239.255.42.1:31001"`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Streams {
    /// Commands, in the order that the sequencer gave them.
    pub(crate) sequenced: Spanned<SocketAddrV4>,
    /// The events that engines produce by executing commands.
    pub(crate) events: Spanned<SocketAddrV4>,
    /// The loggers' acknowledgements.
    pub(crate) acks: Spanned<SocketAddrV4>,
    /// Heartbeats, elections and operators' instructions.
    pub(crate) control: Spanned<SocketAddrV4>,
    /// The hot engine's heartbeats.
    pub(crate) engines: Spanned<SocketAddrV4>,
    /// Status reports, for the console.
    pub(crate) status: Spanned<SocketAddrV4>,
}

/// `[fix.tls]`: files in PEM.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Tls {
    /// The server's certificate, followed by its intermediate certificates.
    pub(crate) certificate: PathBuf,
    /// The private key of `certificate`.
    pub(crate) key: PathBuf,
    /// The authorities of client certificates. Without it none is requested.
    pub(crate) client_ca: Option<PathBuf>,
    /// Whether clients must present a certificate: `"required"`, the default with `client_ca`, or
    /// `"optional"`.
    pub(crate) client_certificate: Option<ClientCertificate>,
}

impl Tls {
    pub(crate) fn wants_certificates(&self) -> bool {
        self.client_ca.is_some() && self.client_certificate != Some(ClientCertificate::Optional)
    }
}

/// Whether clients must bring a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ClientCertificate {
    Required,
    Optional,
}

/// `[relay]`: see [A second site](../../guides/second-site.md).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Relay {
    /// The other site's host and port. A host name is resolved again for each connection.
    pub(crate) to: HostPort,
    /// The name in the other site's certificate.
    pub(crate) name: String,
    /// This site's certificate.
    pub(crate) certificate: PathBuf,
    /// The private key of `certificate`.
    pub(crate) key: PathBuf,
    /// The authority of both sites' certificates.
    pub(crate) authority: PathBuf,
}

/// `[[node]]`: a cluster needs a sequencer, an engine, a gateway, 1, 3, 5 or 7 loggers, and 1, 3 or 5
/// supervisors.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Node {
    /// Up to 32 letters, digits, `-` and `_`.
    pub(crate) name: String,
    /// Unique, from 1 to 1295. Never give it to another node.
    pub(crate) id: u16,
    /// `sequencer`, `engine`, `logger`, `gateway`, `supervisor`, `publisher`, `reporter`, `relay` or `web`.
    pub(crate) role: Role,
    /// Where other nodes reach it.
    pub(crate) address: HostPort,
    /// Overrides `network.listen` for this node.
    pub(crate) listen: Option<Ipv4Addr>,
    /// Engines, required: `"hot"` for exactly one, `"warm"` for the others. Supervisors start with the
    /// `"hot"` engine, unless another engine shares a process with the leading sequencer.
    pub(crate) mode: Option<EngineMode>,
    /// Sequencers, required: where gateways send commands.
    pub(crate) commands: Option<HostPort>,
    /// Loggers: `false` disables the event journal. At least two loggers must keep one; a cluster's only
    /// logger must too.
    pub(crate) events: Option<bool>,
    /// Gateways: where clients connect without TLS. Beyond loopback, use `fix_tls`.
    /// For a service, write `clients`.
    #[serde(alias = "clients")]
    pub(crate) fix: Option<HostPort>,
    /// Gateways: where clients connect with TLS. A gateway needs `fix`, `fix_tls` or both.
    #[serde(alias = "clients_tls")]
    pub(crate) fix_tls: Option<HostPort>,
    /// Publishers, required: the multicast group of the order-by-order feed.
    pub(crate) feed: Option<SocketAddrV4>,
    /// Publishers: the multicast group for the best price levels of each book.
    pub(crate) depth: Option<SocketAddrV4>,
    /// Publishers without multicast: the IPv4 addresses that get `feed` and `depth`, at the ports of these
    /// groups.
    #[serde(default)]
    pub(crate) consumers: Vec<Ipv4Addr>,
    /// Publishers: the levels in `depth`, 1 to 100. By default 5.
    pub(crate) levels: Option<u8>,
    /// Publishers, required: `"itch"`, or `"wide"` for 64-bit prices and quantities.
    pub(crate) feed_format: Option<super::FeedFormat>,
    /// Publishers: where clients connect for market data over FIX.
    pub(crate) market_fix: Option<HostPort>,
    /// Publishers: where clients connect for market data over FIX with TLS.
    pub(crate) market_fix_tls: Option<HostPort>,
    /// Web nodes: the address that serves public market data and the web page.
    pub(crate) http: Option<HostPort>,
    /// Web nodes: the address that serves requests with an API key, and all that `http` serves. A web node
    /// needs `http`, `api` or both.
    pub(crate) api: Option<HostPort>,
    /// Web nodes: the operators' page and its API.
    pub(crate) admin: Option<HostPort>,
    /// Web nodes with `api`: the file of API keys.
    pub(crate) keys: Option<PathBuf>,
    /// Where it serves `/metrics`, `/healthz` and `/readyz`.
    pub(crate) metrics: Option<HostPort>,
    /// The CPU cores to pin the node's threads to, the most important thread first. For an engine: matching,
    /// then receiving.
    #[serde(default)]
    pub(crate) pin: Vec<usize>,
    /// Overrides `threads.idle` for this node.
    pub(crate) idle: Option<IdleStrategy>,
    /// Overrides `threads.priority` for this node.
    pub(crate) priority: Option<u8>,
}

/// `[[process]]`: nodes that [share a process](../configuration.md#processes).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Process {
    /// No node and no other process may have the same name.
    pub(crate) name: String,
    /// Its nodes. They share one thread, or three if the process has six cores or more.
    pub(crate) nodes: Option<Vec<Spanned<String>>>,
    /// In place of `nodes`: a list of nodes for each thread.
    pub(crate) threads: Option<Vec<Vec<Spanned<String>>>>,
}

/// `[[operator]]`: see [Security](../../guides/security.md#operators).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Operator {
    /// The operator's name in the log: up to 16 ASCII characters.
    pub(crate) name: String,
    /// The public key that `lockstep operator` prints.
    pub(crate) key: String,
    /// Permissions: `market`, `money`, `members`, `nodes`, `recovery`, `signup`: see
    /// [Permissions](permissions.md).
    pub(crate) may: Vec<OperatorPermission>,
}

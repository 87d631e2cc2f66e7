//! The keys of the configuration file and their defaults, before any rule is checked.

use super::address::HostPort;
use super::{Divergence, Durability, Retain, Standby};
use crate::duty_cycle::IdleStrategy;
use crate::quantity::{Duration, Share, Size, parse_duration};
use ::calendar::{Date, Time, Weekday, Zone};
use cluster::{EngineMode, OperatorPermission, Role};
use serde::{Deserialize, Deserializer, de::Error as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use toml::Spanned;
use wire::Nanos;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    pub(super) cluster: Cluster,
    #[serde(default)]
    pub(super) network: Network,
    pub(super) streams: Streams,
    #[serde(default)]
    pub(super) timing: Timing,
    #[serde(default)]
    pub(super) rings: Rings,
    #[serde(default)]
    pub(super) log: Log,
    #[serde(default)]
    pub(super) snapshot: Snapshot,
    #[serde(default)]
    pub(super) archive: Archive,
    #[serde(default)]
    pub(super) threads: Threads,
    #[serde(default)]
    pub(super) fix: Fix,
    #[serde(default)]
    pub(super) web: Web,
    #[serde(default)]
    pub(super) engine: Engine,
    #[serde(default)]
    pub(super) ids: Ids,
    #[serde(default)]
    pub(super) reports: Reports,
    #[serde(default)]
    pub(super) faults: Faults,
    pub(super) relay: Option<Relay>,
    pub(super) calendar: Option<Spanned<Calendar>>,
    #[serde(default)]
    pub(super) operators: Operators,
    #[serde(default)]
    pub(super) operator: Vec<Spanned<Operator>>,
    #[serde(default)]
    pub(super) node: Vec<Spanned<Node>>,
    #[serde(default)]
    pub(super) process: Vec<Spanned<Process>>,
    #[serde(default)]
    pub(super) currency: Vec<Spanned<Currency>>,
    #[serde(default)]
    pub(super) participant: Vec<Spanned<Participant>>,
    #[serde(default)]
    pub(super) account: Vec<Spanned<Account>>,
    #[serde(default)]
    pub(super) session: Vec<Spanned<Session>>,
    #[serde(default)]
    pub(super) instrument: Vec<Spanned<Instrument>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cluster {
    pub(super) name: Spanned<String>,
    pub(super) tag: Spanned<String>,
    pub(super) data: PathBuf,
}

macro_rules! section {
    ($name:ident { $($field:ident: $type:ty = $default:expr),* $(,)? }) => {
        #[derive(Debug, Deserialize)]
        #[serde(deny_unknown_fields, default)]
        pub(super) struct $name {
            $(pub(super) $field: $type,)*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $default,)* }
            }
        }
    };
}

section!(Network {
    transport: Transport = Transport::Multicast,
    aeron: Aeron = Aeron::default(),
    interface: Option<Ipv4Addr> = None,
    ttl: u32 = 0,
    loopback: bool = true,
    receive_buffer: Size = Size(4 << 20),
    send_buffer: Size = Size(1 << 20),
    max_datagram: Option<Size> = None,
    shared_memory: bool = false,
    key: Option<PathBuf> = None,
    listen: Option<Ipv4Addr> = None,
    discovery_port: u16 = 31_500,
});
section!(Aeron {
    directory: PathBuf = PathBuf::from("/dev/shm/aeron"),
    term_length: Size = Size(1 << 20),
    look_every: Duration = Duration(Nanos::from_micros(200)),
});
section!(Timing {
    heartbeat: Duration = Duration(Nanos::from_millis(10)),
    tick: Duration = Duration(Nanos::SECOND),
    status: Duration = Duration(Nanos::from_millis(100)),
    repair_after: Duration = Duration(Nanos::from_micros(200)),
    repair_retry: Duration = Duration(Nanos::from_millis(5)),
    lead: Duration = Duration(Nanos::from_millis(5)),
    beat: Option<Duration> = None,
    takeover: Option<Duration> = None,
    takeover_backoff: u32 = 20,
    failover: Duration = Duration(Nanos::from_millis(250)),
    grant: Duration = Duration(Nanos::from_millis(50)),
    election: Duration = Duration(Nanos::from_millis(500)),
});
section!(Rings {
    sequenced: usize = 1 << 16,
    events: usize = 1 << 17,
    commands: usize = 1 << 14,
    engine: usize = 1 << 15,
    reorder: usize = 1 << 13,
    uncommitted: usize = 1 << 12,
});
section!(Log {
    durability: Durability = Durability::Written,
    segment: Size = Size(64 << 20),
    sync_every: Duration = Duration(Nanos::from_millis(50)),
    retain: Retain = Retain::All,
    scrub_rate: Size = Size(2 << 20),
});
section!(Snapshot {
    commands: u64 = 1_000_000,
    every: Duration = Duration(Nanos(3_600 * Nanos::SECOND.0)),
    keep: usize = 3,
    followers: Duration = Duration(Nanos(600 * Nanos::SECOND.0)),
});
section!(Archive {
    directory: Option<PathBuf> = None,
    feed: Kept = Kept(None),
    history: Kept = Kept(None),
    reports: Kept = Kept(None),
});
section!(Operators { two: Vec<OperatorPermission> = Vec::new() });
section!(Threads { idle: IdleStrategy = IdleStrategy::Block, priority: u8 = 0 });
section!(Engine {
    standby: Standby = Standby::Echo,
    divergence: Divergence = Divergence::Halt,
    instruments: u32 = 4_096,
    sessions: u32 = 4_096,
    resting_orders: u32 = 1 << 18,
    levels: u32 = 1 << 17,
    names: u32 = 1 << 21,
    participants: u32 = 4_096,
    accounts: u32 = 4_096,
    currencies: u32 = 16,
    holdings: u32 = 1 << 16,
    trades: u32 = 1 << 18,
});
section!(Fix {
    comp_id: String = "LOCKSTEP".to_owned(),
    heartbeat_min: Duration = Duration(Nanos::SECOND),
    heartbeat_max: Duration = Duration(Nanos(300_000_000_000)),
    logon_timeout: Duration = Duration(Nanos(10_000_000_000)),
    reset_on_logon: bool = false,
    reset: Option<Reset> = None,
    start: Option<TimeOfDay> = None,
    end: Option<TimeOfDay> = None,
    zone: Option<ZoneName> = None,
    weekdays: Option<Vec<Day>> = None,
    start_day: Option<Day> = None,
    end_day: Option<Day> = None,
    resend_messages: usize = 1 << 16,
    resend_bytes: Size = Size(32 << 20),
    max_connections: Option<usize> = None,
    max_rate: u32 = 10_000,
    hard_rate: u32 = 50_000,
    max_in_flight: u32 = 4_096,
    max_per_address: Option<usize> = None,
    max_strangers: usize = 256,
    max_logon: Size = Size(4 << 10),
    max_before_logon: Size = Size(64 << 10),
    max_unsent: Size = Size(16 << 20),
    failed_logons: u32 = 5,
    failed_logon_wait: Duration = Duration(Nanos(30 * Nanos::SECOND.0)),
    credentials: Option<PathBuf> = None,
    tls: Option<Spanned<Tls>> = None,
});
section!(Ids { memory: Size = Size(2 << 30) });
section!(Reports {
    store: String = "reports".to_owned(),
    rows: usize = 200_000,
    every: Duration = Duration(Nanos(10 * Nanos::SECOND.0)),
});
section!(Web {
    max_connections: usize = 20_000,
    max_per_address: usize = 1_000,
    max_rate: u32 = 200,
    max_key_rate: u32 = 1_000,
    block: Vec<IpAddr> = Vec::new(),
    origins: Vec<String> = Vec::new(),
    tls: Option<Spanned<Tls>> = None,
    gateway_ca: Option<PathBuf> = None,
    gateway_name: Option<String> = None,
    webhooks: Option<PathBuf> = None,
    payments: Option<super::web::PaymentService> = None,
    demo: bool = false,
});
section!(Faults {
    drop: Share = Share(0),
    duplicate: Share = Share(0),
    reorder: Share = Share(0),
    seed: u64 = 1,
});

/// How long files stay on a node's disk: a duration, or "all" without a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Kept(pub(super) Option<Nanos>);

impl<'de> Deserialize<'de> for Kept {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        if text == "all" {
            return Ok(Self(None));
        }
        let refused =
            |_| D::Error::custom(format!("\"{text}\" is neither \"all\" nor a duration, as in \"90d\""));
        parse_duration(&text).map(|time| Self(Some(time))).map_err(refused)
    }
}

/// What carries the groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Transport {
    Multicast,
    Unicast,
    Aeron,
    AeronUnicast,
}

impl Transport {
    pub(super) const fn is_aeron(self) -> bool {
        matches!(self, Self::Aeron | Self::AeronUnicast)
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Streams {
    pub(super) sequenced: Spanned<SocketAddrV4>,
    pub(super) events: Spanned<SocketAddrV4>,
    pub(super) acks: Spanned<SocketAddrV4>,
    pub(super) control: Spanned<SocketAddrV4>,
    pub(super) engines: Spanned<SocketAddrV4>,
    pub(super) status: Spanned<SocketAddrV4>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Tls {
    pub(super) certificate: PathBuf,
    pub(super) key: PathBuf,
    pub(super) client_ca: Option<PathBuf>,
    pub(super) client_certificate: Option<ClientCertificate>,
}

impl Tls {
    pub(super) fn wants_certificates(&self) -> bool {
        self.client_ca.is_some() && self.client_certificate != Some(ClientCertificate::Optional)
    }
}

/// Whether clients must bring a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum ClientCertificate {
    Required,
    Optional,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Relay {
    pub(super) to: HostPort,
    pub(super) name: String,
    pub(super) certificate: PathBuf,
    pub(super) key: PathBuf,
    pub(super) authority: PathBuf,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) id: u16,
    pub(super) role: Role,
    pub(super) address: HostPort,
    pub(super) listen: Option<Ipv4Addr>,
    pub(super) mode: Option<EngineMode>,
    pub(super) commands: Option<HostPort>,
    pub(super) events: Option<bool>,
    pub(super) fix: Option<HostPort>,
    pub(super) fix_tls: Option<HostPort>,
    pub(super) feed: Option<SocketAddrV4>,
    pub(super) depth: Option<SocketAddrV4>,
    #[serde(default)]
    pub(super) consumers: Vec<Ipv4Addr>,
    pub(super) levels: Option<u8>,
    pub(super) feed_format: Option<super::FeedFormat>,
    pub(super) market_fix: Option<HostPort>,
    pub(super) market_fix_tls: Option<HostPort>,
    pub(super) http: Option<HostPort>,
    pub(super) api: Option<HostPort>,
    pub(super) admin: Option<HostPort>,
    pub(super) keys: Option<PathBuf>,
    pub(super) metrics: Option<HostPort>,
    #[serde(default)]
    pub(super) pin: Vec<usize>,
    pub(super) idle: Option<IdleStrategy>,
    pub(super) priority: Option<u8>,
}

/// Nodes that share a process.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Process {
    pub(super) name: String,
    /// The nodes of its only thread.
    pub(super) nodes: Option<Vec<Spanned<String>>>,
    /// The nodes of each thread.
    pub(super) threads: Option<Vec<Vec<Spanned<String>>>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Operator {
    pub(super) name: String,
    pub(super) key: String,
    pub(super) may: Vec<OperatorPermission>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Currency {
    pub(super) id: u16,
    pub(super) code: String,
    pub(super) decimals: u8,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Participant {
    pub(super) id: u32,
    pub(super) name: String,
    #[serde(default = "yes")]
    pub(super) verified: bool,
    #[serde(default)]
    pub(super) self_trade: SelfTrade,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Account {
    pub(super) id: u32,
    pub(super) participant: u32,
    #[serde(default)]
    pub(super) money: Vec<Spanned<MoneyDeposit>>,
    #[serde(default)]
    pub(super) shares: Vec<Spanned<ShareDeposit>>,
    #[serde(default)]
    pub(super) limits: Vec<Spanned<Limits>>,
    #[serde(default)]
    pub(super) permissions: Vec<Spanned<Permitted>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Permitted {
    pub(super) symbol: Option<String>,
    pub(super) may: Permission,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MoneyDeposit {
    pub(super) currency: String,
    pub(super) amount: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ShareDeposit {
    pub(super) symbol: String,
    pub(super) qty: Quantity,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Limits {
    pub(super) symbol: Option<String>,
    pub(super) currency: Option<String>,
    pub(super) order_qty: Option<Quantity>,
    pub(super) order_value: Option<String>,
    pub(super) position: Option<Quantity>,
    pub(super) day_volume: Option<Quantity>,
    #[serde(default)]
    pub(super) open_orders: u32,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Session {
    pub(super) id: u32,
    pub(super) comp_id: String,
    #[serde(default)]
    pub(super) version: Version,
    pub(super) participant: Option<u32>,
    /// The number of sessions that this entry defines, with consecutive ids.
    pub(super) count: Option<u32>,
    pub(super) max_rate: Option<u32>,
    pub(super) hard_rate: Option<u32>,
    pub(super) max_in_flight: Option<u32>,
    #[serde(default)]
    pub(super) cancel_when: CancelWhen,
    pub(super) cancel_after: Option<Duration>,
    pub(super) drop_copy: Option<DropCopy>,
    pub(super) reset: Option<Reset>,
    pub(super) start: Option<TimeOfDay>,
    pub(super) end: Option<TimeOfDay>,
    pub(super) zone: Option<ZoneName>,
    pub(super) weekdays: Option<Vec<Day>>,
    pub(super) start_day: Option<Day>,
    pub(super) end_day: Option<Day>,
}

/// When the sequence numbers of a session are reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Reset {
    Never,
    Daily,
    Weekly,
    Logon,
}

/// The keys of a schedule, which a session and `[fix]` can have.
#[derive(Clone, Copy, Debug)]
pub(super) struct Schedule<'a> {
    pub(super) reset: Option<Reset>,
    pub(super) start: Option<TimeOfDay>,
    pub(super) end: Option<TimeOfDay>,
    pub(super) zone: Option<&'a ZoneName>,
    pub(super) weekdays: Option<&'a [Day]>,
    pub(super) start_day: Option<Day>,
    pub(super) end_day: Option<Day>,
}

/// Serde's `flatten` would do this, but it turns off the check for unknown keys.
macro_rules! has_schedule {
    ($($type:ident),*) => {
        $(impl $type {
            pub(super) fn schedule(&self) -> Schedule<'_> {
                let Self { reset, start, end, start_day, end_day, .. } = *self;
                let (zone, weekdays) = (self.zone.as_ref(), self.weekdays.as_deref());
                Schedule { reset, start, end, zone, weekdays, start_day, end_day }
            }
        })*
    };
}
has_schedule!(Fix, Session);

/// When the exchange trades.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Calendar {
    pub(super) zone: ZoneName,
    pub(super) weekdays: Option<Vec<Day>>,
    pub(super) pre_open: Option<TimeOfDay>,
    pub(super) opening_auction: Option<TimeOfDay>,
    pub(super) open: TimeOfDay,
    pub(super) closing_auction: Option<TimeOfDay>,
    pub(super) close: TimeOfDay,
    pub(super) end_of_day: Option<TimeOfDay>,
    #[serde(default)]
    pub(super) holidays: Vec<CalendarDate>,
    #[serde(default)]
    pub(super) half_days: Vec<Spanned<HalfDay>>,
}

/// A day with other hours.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HalfDay {
    pub(super) date: CalendarDate,
    pub(super) pre_open: Option<TimeOfDay>,
    pub(super) opening_auction: Option<TimeOfDay>,
    pub(super) open: Option<TimeOfDay>,
    pub(super) closing_auction: Option<TimeOfDay>,
    pub(super) close: Option<TimeOfDay>,
    pub(super) end_of_day: Option<TimeOfDay>,
}

/// Values of a calendar, written as text or as TOML dates and times.
macro_rules! from_text {
    ($($(#[$doc:meta])* $type:ident($value:ty) = $parse:expr;)*) => {
        $($(#[$doc])*
        pub(super) struct $type(pub(super) $value);

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = match toml::Value::deserialize(from)? {
                    toml::Value::String(text) => text,
                    toml::Value::Datetime(value) => value.to_string(),
                    other => {
                        let (kind, wanted) = (other.type_str(), stringify!($type));
                        return Err(D::Error::custom(format!("{kind} found, where a text is wanted ({wanted})")));
                    }
                };
                $parse(text.trim()).map(Self).map_err(D::Error::custom)
            }
        })*
    };
}
from_text! {
    /// As in "17:30".
    #[derive(Clone, Copy, Debug)]
    TimeOfDay(Time) = ::calendar::parse_time;
    /// As in "monday".
    #[derive(Clone, Copy, Debug)]
    Day(Weekday) = ::calendar::parse_weekday;
    /// As in "Europe/Zurich".
    #[derive(Clone, Debug)]
    ZoneName(Zone) = Zone::named;
    /// As in "2026-12-24".
    #[derive(Clone, Copy, Debug)]
    CalendarDate(Date) = ::calendar::parse_date;
}

/// A quantity, as a number or a text. Its decimals are those of an instrument.
#[derive(Clone, Debug)]
pub(super) struct Quantity(pub(super) String);

impl<'de> Deserialize<'de> for Quantity {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match toml::Value::deserialize(from)? {
            toml::Value::String(text) => Ok(Self(text)),
            toml::Value::Integer(number) => Ok(Self(number.to_string())),
            // The shortest text of a float has the digits of the file.
            toml::Value::Float(number) => Ok(Self(number.to_string())),
            other => {
                let kind = other.type_str();
                Err(D::Error::custom(format!(
                    "{kind} found, where a quantity is wanted, as in 10 or \"0.5\""
                )))
            }
        }
    }
}

/// Whose execution reports are copied to a session.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DropCopy {
    #[serde(default)]
    pub(super) participants: Vec<u32>,
    #[serde(default)]
    pub(super) accounts: Vec<u32>,
    /// By their CompIDs.
    #[serde(default)]
    pub(super) sessions: Vec<String>,
}

/// A version of FIX, by its BeginString (8).
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub(super) enum Version {
    #[serde(rename = "FIX.4.2")]
    Fix42,
    #[default]
    #[serde(rename = "FIX.4.4")]
    Fix44,
}

impl From<Version> for fix::Version {
    fn from(version: Version) -> Self {
        match version {
            Version::Fix42 => Self::Fix42,
            Version::Fix44 => Self::Fix44,
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Instrument {
    pub(super) id: u32,
    pub(super) symbol: String,
    pub(super) price_decimals: u8,
    pub(super) tick: i64,
    #[serde(default)]
    pub(super) quantity_decimals: u8,
    pub(super) lot: Option<Quantity>,
    pub(super) currency: Option<String>,
    #[serde(default)]
    pub(super) checks: Checks,
    #[serde(default)]
    pub(super) algorithm: Algorithm,
    pub(super) lead: Option<u32>,
    #[serde(default)]
    pub(super) lead_share: u8,
    pub(super) phase: Option<Phase>,
    #[serde(default)]
    pub(super) test: bool,
    pub(super) band_low: Option<String>,
    pub(super) band_high: Option<String>,
    pub(super) collar: Option<String>,
    pub(super) reference: Option<String>,
    pub(super) static_corridor: Option<String>,
    pub(super) dynamic_corridor: Option<String>,
    pub(super) interruption: Option<Duration>,
    pub(super) auction_corridor: Option<String>,
    pub(super) extension: Option<Duration>,
    pub(super) extensions: Option<u8>,
    pub(super) random_end: Option<Duration>,
    #[serde(default)]
    pub(super) maker_fee_ppm: i32,
    #[serde(default)]
    pub(super) taker_fee_ppm: u32,
    pub(super) base: Option<String>,
    #[serde(default)]
    pub(super) ticks: Vec<TickBand>,
    #[serde(default)]
    pub(super) fee_tiers: Vec<FeeTier>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TickBand {
    pub(super) from: String,
    pub(super) tick: i64,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FeeTier {
    pub(super) maker_fee_ppm: i32,
    pub(super) taker_fee_ppm: i32,
}

/// Enums that are spelt in kebab case in the file and convert into those of [`wire::terms`].
macro_rules! words {
    ($name:ident { $($(#[$default:meta])? $variant:ident,)* }) => {
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub(super) enum $name {
            $($(#[$default])? $variant,)*
        }

        impl From<$name> for wire::terms::$name {
            fn from(word: $name) -> Self {
                match word {
                    $($name::$variant => Self::$variant,)*
                }
            }
        }
    };
}

words!(SelfTrade {
    #[default]
    Allow,
    CancelNewest,
    CancelOldest,
    CancelBoth,
    Decrement,
});

words!(Checks {
    #[default]
    None,
    Risk,
    Funds,
});
words!(Permission {
    #[default]
    Trade,
    CloseOnly,
    Nothing,
});
words!(CancelWhen {
    #[default]
    Never,
    Disconnected,
    LoggedOut,
    Gone,
});
words!(Algorithm {
    #[default]
    PriceTime,
    LeadMarketMaker,
    ProRata,
});
words!(Phase {
    Closed,
    PreOpen,
    OpeningAuction,
    #[default]
    Continuous,
    ClosingAuction,
    Halted,
});

const fn yes() -> bool {
    true
}

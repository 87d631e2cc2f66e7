//! The keys that only an exchange has, and their defaults, before any rule is checked.
//!
//! `scripts/reference` turns the comments into the manual's list of keys, so write them for users. The cluster
//! has already rejected unknown tables, and unknown keys in the tables that it shares with the exchange. A new
//! key of those needs a line in `shared/node/src/configuration/raw.rs` too.

#![allow(
    clippy::doc_markdown,
    reason = "the comments are the manual's, which writes CompID and IPv6 as words"
)]

use ::calendar::{Date, Time, Weekday, Zone};
use node::listener::Proxies;
use node::quantity::{Duration, Size};
use node::section;
use serde::{Deserialize, Deserializer, de::Error as _};
use std::net::IpAddr;
use std::path::PathBuf;
use toml::Spanned;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct File {
    pub(crate) engine: Engine,
    pub(crate) fix: Fix,
    pub(crate) ids: Ids,
    pub(crate) web: Web,
    pub(crate) calendar: Option<Spanned<Calendar>>,
    pub(crate) customers: Option<Customers>,
    pub(crate) currency: Vec<Spanned<Currency>>,
    pub(crate) participant: Vec<Spanned<Participant>>,
    pub(crate) account: Vec<Spanned<Account>>,
    pub(crate) session: Vec<Spanned<Session>>,
    pub(crate) instrument: Vec<Spanned<Instrument>>,
}

section! {
    /// `[engine]`
    Engine {
        /// Instrument numbers are below this. At most 65,536.
        instruments: u32 = 4_096,
        /// Session numbers are below this. At most 1,048,576.
        sessions: u32 = 4_096,
        /// Orders that can be open at the same time, in all books. At most 8,388,608.
        resting_orders: u32 = 262_144,
        /// Price levels for which memory is preallocated, in all books. Exceeding it rejects no order.
        levels: u32 = 131_072,
        /// How many client order ids engines remember to detect duplicates. They remember as many ids of
        /// ledger requests. At most 268,435,456.
        names: u32 = 2_097_152,
        /// Participant numbers are below this. At most 1,048,576.
        participants: u32 = 4_096,
        /// Account numbers are below this. At most 1,048,576.
        accounts: u32 = 4_096,
        /// Currency numbers are below this. At most 256.
        currencies: u32 = 16,
        /// How many positions the exchange can track, one for each pair of account and instrument in use. At
        /// most 16,777,216.
        holdings: u32 = 65_536,
        /// How many of the day's latest trades can still be busted or corrected. At most 67,108,864.
        trades: u32 = 262_144,
    }
}
section! {
    /// `[fix]`
    Fix {
        /// The same as `reset = "logon"`.
        reset_on_logon: bool = false,
        /// The default for `reset` in `[[session]]`.
        reset: Option<Reset>,
        /// The default for `start` in `[[session]]`.
        start: Option<TimeOfDay>,
        /// The default for `end` in `[[session]]`.
        end: Option<TimeOfDay>,
        /// The default for `zone` in `[[session]]`.
        zone: Option<ZoneName>,
        /// The default for `weekdays` in `[[session]]`.
        weekdays: Option<Vec<Day>>,
        /// The default for `start_day` in `[[session]]`.
        start_day: Option<Day>,
        /// The default for `end_day` in `[[session]]`.
        end_day: Option<Day>,
        /// The most messages per second from one session. Above it, all but cancels are rejected. 0 is no
        /// limit.
        max_rate: u32 = 10_000,
        /// A session that sends more messages per second is logged out. It is at least `max_rate`, and 0 if
        /// `max_rate` is 0.
        hard_rate: u32 = 50_000,
        /// Requests of one session whose answer is not yet written to its socket. Above it, all but cancels
        /// are rejected. 0 is no limit.
        max_in_flight: u32 = 4_096,
        /// The cluster reads this key. Its default depends on the number of sessions.
        max_connections: Option<usize>,
    }
}
section! {
    /// `[ids]`
    Ids {
        /// The memory limit of the filters that let duplicate checks skip a disk read: 1MiB or more. It
        /// applies separately to client order ids (1.5 bytes each) and ledger request ids (3 bytes each). The
        /// default suffices for a billion orders. A change applies to new index files.
        memory: Size = "2GiB",
    }
}
section! {
    /// `[web]`
    Web {
        /// The most connections at each listener of a node, including WebSockets.
        max_connections: usize = 20_000,
        /// The most connections from one address.
        max_per_address: usize = 1_000,
        /// The most requests per second from one address without an API key. Subscriptions have an equal
        /// limit. A second's allowance may arrive in one burst.
        max_rate: u32 = 200,
        /// The most requests per second with one API key. Subscriptions have an equal limit.
        max_key_rate: u32 = 1_000,
        /// The rate limit for all API keys of a customer together, since [rules
        /// version](../rules-versions.md) 7. By default twice `max_key_rate`.
        max_customer_rate: Option<u32>,
        /// Threads of a web node for orders and transfers, 1 to 64. By default half of the cores that it may
        /// use, and at most 4.
        threads: Option<usize>,
        /// Blocked addresses, as in `["10.1.2.3", "2001:db8::7"]`.
        block: Vec<IpAddr>,
        /// Load balancers, as in `["10.0.3.0/24"]`. For their requests, the client is the last address in
        /// `X-Forwarded-For` that is not in this list.
        proxies: Proxies,
        /// Origins whose pages may use the API, as in `["https://desk.example"]`.
        origins: Vec<String>,
        /// The file with the receivers of [webhooks](../wallet.md#webhooks).
        webhooks: Option<PathBuf>,
        /// The payment service, as in `{ url = "https://payments.example", token = "payments.token" }`.
        payments: Option<crate::PaymentService>,
    }
}

/// `[[currency]]`
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Currency {
    /// Unique, from 1.
    pub(crate) id: u16,
    /// Up to 8 characters, as in `"USD"`.
    pub(crate) code: String,
    /// Decimal places of amounts, 0 to 18. For each instrument in this currency, it must be 0 to 12 above the
    /// sum of `price_decimals` and `quantity_decimals`. The largest amount is 2^100 units.
    pub(crate) decimals: u8,
}

/// `[[participant]]`: a member or customer, who owns accounts and sessions.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Participant {
    /// Unique, from 1.
    pub(crate) id: u32,
    /// Unique, up to 16 characters.
    pub(crate) name: String,
    /// By default true. With false the participant can log on, but cannot trade until an operator verifies
    /// it.
    #[serde(default = "yes")]
    pub(crate) verified: bool,
    /// Self-trade prevention for orders that specify none: `cancel-newest`, `cancel-oldest`, `cancel-both`,
    /// `decrement` or `allow`. Required if the file has an instrument, and otherwise `cancel-oldest` by default.
    pub(crate) self_trade: Option<SelfTrade>,
}

/// `[customers]`: the participants that are created through the administration API.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Customers {
    /// Their self-trade prevention, as in `[[participant]]`. Without this table it is `cancel-oldest`. It is read
    /// when the exchange is founded. Afterwards `POST /customers/terms` changes it.
    pub(crate) self_trade: SelfTrade,
}

/// `[[account]]`
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Account {
    /// Unique, from 1.
    pub(crate) id: u32,
    /// The id of the participant that owns the account.
    pub(crate) participant: u32,
    /// Opening balances, as in `[{ currency = "USD", amount = "1000.00" }]`.
    #[serde(default)]
    pub(crate) money: Vec<Spanned<MoneyDeposit>>,
    /// Opening positions, as in `[{ symbol = "AMZN", qty = 100 }]`. Write fractions as strings.
    #[serde(default)]
    pub(crate) shares: Vec<Spanned<ShareDeposit>>,
    /// See `[[account.limits]]`.
    #[serde(default)]
    pub(crate) limits: Vec<Spanned<Limits>>,
    /// What the account may trade, as in `[{ symbol = "AMZN", may = "trade" }, { may = "close-only" }]`.
    /// `may` is `trade` (default), `close-only` or `nothing`. An entry without a symbol applies to all other
    /// instruments.
    #[serde(default)]
    pub(crate) permissions: Vec<Spanned<Permitted>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Permitted {
    pub(crate) symbol: Option<String>,
    pub(crate) may: Permission,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MoneyDeposit {
    pub(crate) currency: String,
    pub(crate) amount: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ShareDeposit {
    pub(crate) symbol: String,
    pub(crate) qty: Quantity,
}

/// `[[account.limits]]`: 0 is no limit. A missing key is none at first, and `lockstep limits` leaves it as it is.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    /// The instrument to limit. An entry without a symbol covers all instruments that have no entry, and its
    /// quantities are in each instrument's smallest unit.
    pub(crate) symbol: Option<String>,
    /// The currency of `order_value`, in an entry without a symbol.
    pub(crate) currency: Option<String>,
    /// The largest quantity of one order.
    pub(crate) order_qty: Option<Quantity>,
    /// The largest value of one order.
    pub(crate) order_value: Option<String>,
    /// The largest position, counting open orders.
    pub(crate) position: Option<Quantity>,
    /// The largest quantity that the account may trade in a day, counting open orders.
    pub(crate) day_volume: Option<Quantity>,
    /// The most open orders.
    pub(crate) open_orders: Option<u32>,
}

/// `[[session]]`: a client of FIX or the binary protocol.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Session {
    /// Unique, from 1.
    pub(crate) id: u32,
    /// The client's SenderCompID (49).
    pub(crate) comp_id: String,
    /// `"FIX.4.4"` (default) or `"FIX.4.2"`.
    #[serde(default)]
    pub(crate) version: Version,
    /// The id of the participant that owns the session. Without one, the session can trade only instruments
    /// with `checks = "none"`.
    pub(crate) participant: Option<u32>,
    /// Defines this many sessions with consecutive ids. `#` in `comp_id` stands for the id.
    pub(crate) count: Option<u32>,
    /// Overrides `fix.max_rate` for this session.
    pub(crate) max_rate: Option<u32>,
    /// Overrides `fix.hard_rate` for this session.
    pub(crate) hard_rate: Option<u32>,
    /// Overrides `fix.max_in_flight` for this session.
    pub(crate) max_in_flight: Option<u32>,
    /// When the session's orders are cancelled, unless its Logon says otherwise: `"disconnected"`,
    /// `"logged-out"`, `"gone"` (either) or `"never"` (default).
    #[serde(default)]
    pub(crate) cancel_when: CancelWhen,
    /// How long the client has to log on again before `cancel_when` cancels its orders: at most 60s.
    pub(crate) cancel_after: Option<Duration>,
    /// Makes it a drop copy session, as in `{ participants = [1], accounts = [1], sessions = ["CLIENT1"] }`.
    /// Each participant, account or session can be copied to 16 sessions.
    pub(crate) drop_copy: Option<DropCopy>,
    /// When sequence numbers restart at 1: `"never"` (default), `"daily"`, `"weekly"` or `"logon"`. See
    /// [Session days](../../guides/trading-day.md#session-days).
    pub(crate) reset: Option<Reset>,
    /// The client can log on from this time on, as in `"08:00"`.
    pub(crate) start: Option<TimeOfDay>,
    /// The time at which the client is logged out. By default, when the next session day begins.
    pub(crate) end: Option<TimeOfDay>,
    /// The time zone of `start` and `end`. By default the calendar's, or UTC.
    pub(crate) zone: Option<ZoneName>,
    /// The days on which a session day begins. By default all.
    pub(crate) weekdays: Option<Vec<Day>>,
    /// The first day of a weekly session, as in `"sunday"`.
    pub(crate) start_day: Option<Day>,
    /// The last day of a weekly session. Without it the session ends when the next one begins.
    pub(crate) end_day: Option<Day>,
}

/// When the sequence numbers of a session are reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Reset {
    Never,
    Daily,
    Weekly,
    Logon,
}

/// The keys of a schedule, which a session and `[fix]` can have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schedule<'a> {
    pub(crate) reset: Option<Reset>,
    pub(crate) start: Option<TimeOfDay>,
    pub(crate) end: Option<TimeOfDay>,
    pub(crate) zone: Option<&'a ZoneName>,
    pub(crate) weekdays: Option<&'a [Day]>,
    pub(crate) start_day: Option<Day>,
    pub(crate) end_day: Option<Day>,
}

/// Generates `schedule()`, which gathers a table's schedule keys. Serde's `flatten` would be simpler, but it
/// disables the check for unknown keys.
macro_rules! has_schedule {
    ($($type:ident),*) => {
        $(impl $type {
            pub(crate) fn schedule(&self) -> Schedule<'_> {
                let Self { reset, start, end, start_day, end_day, .. } = *self;
                let (zone, weekdays) = (self.zone.as_ref(), self.weekdays.as_deref());
                Schedule { reset, start, end, zone, weekdays, start_day, end_day }
            }
        })*
    };
}
has_schedule!(Fix, Session);

/// `[calendar]`: required for trading. See [The trading day](../../guides/trading-day.md).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Calendar {
    /// The IANA time zone of all its times. Required unless `by_hand` is true.
    pub(crate) zone: Option<ZoneName>,
    /// With true, the table has no other key. Day orders and daily limits then last until an operator runs
    /// `lockstep end-day`.
    #[serde(default)]
    pub(crate) by_hand: bool,
    /// The days with trading. By default Monday to Friday.
    pub(crate) weekdays: Option<Vec<Day>>,
    /// From this time, orders are accepted but not matched.
    pub(crate) pre_open: Option<TimeOfDay>,
    /// The opening auction begins.
    pub(crate) opening_auction: Option<TimeOfDay>,
    /// Continuous trading begins. Without `open` and `close`, the exchange never closes, and the calendar
    /// only ends each day at `end_of_day`.
    pub(crate) open: Option<TimeOfDay>,
    /// The closing auction begins.
    pub(crate) closing_auction: Option<TimeOfDay>,
    /// Trading ends, and day orders expire.
    pub(crate) close: Option<TimeOfDay>,
    /// The trading day ends. By default at the close, or after the longest closing auction. If the exchange
    /// never closes, the default is midnight.
    pub(crate) end_of_day: Option<TimeOfDay>,
    /// Dates without trading.
    #[serde(default)]
    pub(crate) holidays: Vec<CalendarDate>,
    /// Dates with other hours, as in `[{ date = "2026-12-24", close = "13:00" }]`. An entry can set any of
    /// the calendar's times. The closing auction and the end of the day move with the close.
    #[serde(default)]
    pub(crate) half_days: Vec<Spanned<HalfDay>>,
}

/// A day with other hours.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HalfDay {
    pub(crate) date: CalendarDate,
    pub(crate) pre_open: Option<TimeOfDay>,
    pub(crate) opening_auction: Option<TimeOfDay>,
    pub(crate) open: Option<TimeOfDay>,
    pub(crate) closing_auction: Option<TimeOfDay>,
    pub(crate) close: Option<TimeOfDay>,
    pub(crate) end_of_day: Option<TimeOfDay>,
}

/// Values of a calendar, written as text or as TOML dates and times.
macro_rules! from_text {
    ($($(#[$doc:meta])* $type:ident($value:ty) = $parse:expr;)*) => {
        $($(#[$doc])*
        pub(crate) struct $type(pub(crate) $value);

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = match toml::Value::deserialize(from)? {
                    toml::Value::String(text) => text,
                    toml::Value::Datetime(value) => value.to_string(),
                    other => {
                        let (kind, wanted) = (other.type_str(), stringify!($type));
                        return Err(D::Error::custom(format!("{kind} found, where a string is expected ({wanted})")));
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

/// A quantity written as a TOML number or string. It stays unparsed until the instrument's decimals are
/// known.
#[derive(Clone, Debug)]
pub(crate) struct Quantity(pub(crate) String);

impl<'de> Deserialize<'de> for Quantity {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match toml::Value::deserialize(from)? {
            toml::Value::String(text) => Ok(Self(text)),
            toml::Value::Integer(number) => Ok(Self(number.to_string())),
            // A float prints in its shortest round-trip form, which reproduces the digits written in the
            // file.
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
pub(crate) struct DropCopy {
    #[serde(default)]
    pub(crate) participants: Vec<u32>,
    #[serde(default)]
    pub(crate) accounts: Vec<u32>,
    /// By their CompIDs.
    #[serde(default)]
    pub(crate) sessions: Vec<String>,
}

/// A version of FIX, by its BeginString (8).
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub(crate) enum Version {
    #[serde(rename = "FIX.4.2")]
    Fix42,
    #[default]
    #[serde(rename = "FIX.4.4")]
    Fix44,
}

impl From<Version> for fix_dictionary::Version {
    fn from(version: Version) -> Self {
        match version {
            Version::Fix42 => Self::Fix42,
            Version::Fix44 => Self::Fix44,
        }
    }
}

/// `[[instrument]]`: the [rulebook](../rulebook.md) explains the values. Times are at most 1h. `lockstep bands` and
/// `lockstep market` apply only the keys that are present: `"0"` removes a band or a collar, and `"none"` a corridor.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Instrument {
    /// Unique, from 1.
    pub(crate) id: u32,
    /// Up to 16 characters.
    pub(crate) symbol: String,
    /// Decimal places of prices, at most 12. With 4, a price unit is 0.0001.
    pub(crate) price_decimals: u8,
    /// The tick size, in price units: 100 is 0.01 if `price_decimals` is 4.
    pub(crate) tick: i64,
    /// Decimal places of quantities: at most 12, by default 0. With 4, the smallest quantity is 0.0001.
    #[serde(default)]
    pub(crate) quantity_decimals: u8,
    /// Quantities are multiples of this. Write a fraction as a string. By default the smallest unit.
    pub(crate) lot: Option<Quantity>,
    /// The code of the currency in which trades are paid.
    pub(crate) currency: Option<String>,
    /// Required, and permanent. `funds` checks money, shares and account limits, settles trades, and needs a
    /// `currency`. `risk` checks only the limits, and `none` nothing: their trades settle elsewhere.
    pub(crate) checks: Option<Checks>,
    /// `price-time` (default), `lead-market-maker` or `pro-rata`.
    #[serde(default)]
    pub(crate) algorithm: Algorithm,
    /// The participant that is lead market maker.
    pub(crate) lead: Option<u32>,
    /// The lead market maker's allocation, in percent.
    #[serde(default)]
    pub(crate) lead_share: u8,
    /// `closed`, `pre-open`, `opening-auction`, `continuous`, `closing-auction` or `halted`. By default the
    /// calendar's present phase, or `continuous`.
    pub(crate) phase: Option<Phase>,
    /// Marks it as a test symbol in the security list. It trades like any other.
    #[serde(default)]
    pub(crate) test: bool,
    /// The lowest price of an order.
    pub(crate) band_low: Option<String>,
    /// The highest price of an order. Required if a publisher sends ITCH, whose prices end at 429,496.7295.
    pub(crate) band_high: Option<String>,
    /// How far from the reference price an order may be priced.
    pub(crate) collar: Option<String>,
    /// The reference price until the first trade.
    pub(crate) reference: Option<String>,
    /// How far from the last auction price a trade may be, as in `"10%"`. Beyond that, a volatility auction
    /// starts instead.
    pub(crate) static_corridor: Option<String>,
    /// How far from the reference price a trade may be. Beyond that, a volatility auction starts instead. An
    /// instrument with neither a collar nor a corridor gets `"10%"`, unless this is `"none"`.
    pub(crate) dynamic_corridor: Option<String>,
    /// How long a volatility auction collects orders. By default 2min.
    pub(crate) interruption: Option<Duration>,
    /// An auction is extended if its price is further than this from the reference price.
    pub(crate) auction_corridor: Option<String>,
    /// How long an auction is extended if its price is outside `auction_corridor`, or market orders would
    /// stay unfilled.
    pub(crate) extension: Option<Duration>,
    /// How many times an auction can be extended. By default 1.
    pub(crate) extensions: Option<u8>,
    /// An auction's call phase ends at a random moment within this time.
    pub(crate) random_end: Option<Duration>,
    /// The maker's fee, in millionths of a fill's value. Below zero it is a rebate.
    pub(crate) maker_fee_ppm: Option<i32>,
    /// The taker's fee, in millionths of a fill's value: 0 to 1000000.
    pub(crate) taker_fee_ppm: Option<u32>,
    /// The currency that a buyer receives in place of shares. It needs `checks = "funds"`.
    pub(crate) base: Option<String>,
    /// Tick sizes that replace `tick` from a given price upwards, as in `[{ from = "1000.00", tick = 500 }]`.
    pub(crate) ticks: Option<Vec<TickBand>>,
    /// Tiers 1 to 15 for `lockstep fee-tier`, as in `[{ maker_fee_ppm = -10, taker_fee_ppm = 30 }]`.
    pub(crate) fee_tiers: Option<Vec<FeeTier>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TickBand {
    pub(crate) from: String,
    pub(crate) tick: i64,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FeeTier {
    pub(crate) maker_fee_ppm: i32,
    pub(crate) taker_fee_ppm: i32,
}

/// Enums that are spelt in kebab case in the file and convert into those of [`exchange_messages::terms`].
macro_rules! words {
    ($name:ident { $($(#[$default:meta])? $variant:ident,)* }) => {
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub(crate) enum $name {
            $($(#[$default])? $variant,)*
        }

        impl From<$name> for exchange_messages::terms::$name {
            fn from(word: $name) -> Self {
                match word {
                    $($name::$variant => Self::$variant,)*
                }
            }
        }
    };
}

words!(SelfTrade {
    Allow,
    CancelNewest,
    #[default]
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

//! The keys that only an exchange has: its parties, instruments and calendar.

use crate::configuration::raw::Fix;
use crate::quantity::Duration;
use ::calendar::{Date, Time, Weekday, Zone};
use serde::{Deserialize, Deserializer, de::Error as _};
use toml::Spanned;

/// `[[currency]]`
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Currency {
    /// Unique, from 1.
    pub(crate) id: u16,
    /// Up to 8 characters, as in `"USD"`.
    pub(crate) code: String,
    /// 0 to 18: at least `price_decimals` plus `quantity_decimals` of its instruments, and at most 12 more.
    /// The largest amount is 2^100 units.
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
    /// By default true. With false it can log on, and trades once an operator has verified it.
    #[serde(default = "yes")]
    pub(crate) verified: bool,
    /// For orders that name none: `allow` (default), `cancel-newest`, `cancel-oldest`, `cancel-both` or
    /// `decrement`.
    #[serde(default)]
    pub(crate) self_trade: SelfTrade,
}

/// `[[account]]`
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Account {
    /// Unique, from 1.
    pub(crate) id: u32,
    /// Its owner.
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
    /// As in `[{ symbol = "AMZN", may = "trade" }, { may = "close-only"
    /// }]`. `may` is `trade` (default), `close-only` or `nothing`. An entry without a symbol applies to all
    /// other instruments.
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

/// `[[account.limits]]`: 0 or a missing key is no limit.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    /// Without it, the entry applies to all instruments without one of their own, with quantities in each
    /// one's smallest unit.
    pub(crate) symbol: Option<String>,
    /// Of `order_value`, in an entry without a symbol.
    pub(crate) currency: Option<String>,
    /// The largest order.
    pub(crate) order_qty: Option<Quantity>,
    /// Its largest value.
    pub(crate) order_value: Option<String>,
    /// The largest position, with open orders.
    pub(crate) position: Option<Quantity>,
    /// The most that it trades in a day, with open orders.
    pub(crate) day_volume: Option<Quantity>,
    /// The most open orders.
    #[serde(default)]
    pub(crate) open_orders: u32,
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
    /// Its owner. Without one it can trade only instruments without checks.
    pub(crate) participant: Option<u32>,
    /// Defines this many sessions with consecutive ids. `#` in `comp_id` stands for the id.
    pub(crate) count: Option<u32>,
    /// In place of `fix.max_rate`.
    pub(crate) max_rate: Option<u32>,
    /// In place of `fix.hard_rate`.
    pub(crate) hard_rate: Option<u32>,
    /// In place of `fix.max_in_flight`.
    pub(crate) max_in_flight: Option<u32>,
    /// Unless the Logon says otherwise, its orders are cancelled when it is `"disconnected"`, `"logged-out"`,
    /// `"gone"` (either) or `"never"` (default).
    #[serde(default)]
    pub(crate) cancel_when: CancelWhen,
    /// The time that it has to come back before that: at most 60s.
    pub(crate) cancel_after: Option<Duration>,
    /// Makes it a drop copy session, as in `{ participants = [1], accounts = [1], sessions = ["CLIENT1"] }`.
    /// Each source can have 16 readers.
    pub(crate) drop_copy: Option<DropCopy>,
    /// When sequence numbers restart at 1: `"never"` (default), `"daily"`, `"weekly"` or `"logon"`. See
    /// [Session days](../../guides/trading-day.md#session-days).
    pub(crate) reset: Option<Reset>,
    /// The client can log on from this time on, as in `"08:00"`.
    pub(crate) start: Option<TimeOfDay>,
    /// The client is logged out. By default the next day begins here.
    pub(crate) end: Option<TimeOfDay>,
    /// The time zone. By default the calendar's, or UTC.
    pub(crate) zone: Option<ZoneName>,
    /// The days on which a session day begins. By default all.
    pub(crate) weekdays: Option<Vec<Day>>,
    /// The first day of a weekly session, as in `"sunday"`.
    pub(crate) start_day: Option<Day>,
    /// Its last day. Without it the session ends when the next one begins.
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

/// `[calendar]`: see [The trading day](../../guides/trading-day.md).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Calendar {
    /// The IANA time zone of all its times.
    pub(crate) zone: ZoneName,
    /// By default Monday to Friday.
    pub(crate) weekdays: Option<Vec<Day>>,
    /// Orders are accepted, and not matched.
    pub(crate) pre_open: Option<TimeOfDay>,
    /// The opening auction begins.
    pub(crate) opening_auction: Option<TimeOfDay>,
    /// Continuous trading begins.
    pub(crate) open: TimeOfDay,
    /// The closing auction begins.
    pub(crate) closing_auction: Option<TimeOfDay>,
    /// Trading ends, and day orders expire.
    pub(crate) close: TimeOfDay,
    /// The trading day ends. By default at the close, or after the longest closing auction.
    pub(crate) end_of_day: Option<TimeOfDay>,
    /// Dates without trading.
    #[serde(default)]
    pub(crate) holidays: Vec<CalendarDate>,
    /// As in `[{ date = "2026-12-24", close = "13:00" }]`, with any of the times above. The closing auction
    /// and the end of the day move with the close.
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

/// `[[instrument]]`: the [rulebook](../rulebook.md) explains the values. Times are at most 1h.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Instrument {
    /// Unique, from 1.
    pub(crate) id: u32,
    /// Up to 16 characters.
    pub(crate) symbol: String,
    /// With 4, a price unit is 0.0001. At most 12.
    pub(crate) price_decimals: u8,
    /// In price units.
    pub(crate) tick: i64,
    /// With 4, the smallest quantity is 0.0001. At most 12, by default 0.
    #[serde(default)]
    pub(crate) quantity_decimals: u8,
    /// Quantities are multiples of this. Write a fraction as a string. By default the smallest unit.
    pub(crate) lot: Option<Quantity>,
    /// The code of the currency that pays.
    pub(crate) currency: Option<String>,
    /// `none` (default); `risk` for limits; `funds` for limits, money and shares, which needs a currency.
    #[serde(default)]
    pub(crate) checks: Checks,
    /// `price-time` (default), `lead-market-maker` or `pro-rata`.
    #[serde(default)]
    pub(crate) algorithm: Algorithm,
    /// The participant that is lead market maker.
    pub(crate) lead: Option<u32>,
    /// Its share, in percent.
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
    /// The highest one.
    pub(crate) band_high: Option<String>,
    /// How far from the reference price an order may be priced.
    pub(crate) collar: Option<String>,
    /// The reference price until the first trade.
    pub(crate) reference: Option<String>,
    /// A trade further from the last auction price, as in `"10%"`, starts an auction instead.
    pub(crate) static_corridor: Option<String>,
    /// The same around the reference price.
    pub(crate) dynamic_corridor: Option<String>,
    /// The call of that auction. By default 2min.
    pub(crate) interruption: Option<Duration>,
    /// A call is extended if its price is further from the reference price.
    pub(crate) auction_corridor: Option<String>,
    /// By how much, also if market orders would stay unfilled.
    pub(crate) extension: Option<Duration>,
    /// The most extensions. By default 1.
    pub(crate) extensions: Option<u8>,
    /// A call ends at a random moment within this time.
    pub(crate) random_end: Option<Duration>,
    /// In millionths of a fill's value. Below zero it is a rebate.
    #[serde(default)]
    pub(crate) maker_fee_ppm: i32,
    /// Likewise, from 0 to 1000000.
    #[serde(default)]
    pub(crate) taker_fee_ppm: u32,
    /// The currency that a buyer receives in place of shares. It needs `checks = "funds"`.
    pub(crate) base: Option<String>,
    /// Other ticks from these prices on, as in `[{ from = "1000.00", tick = 500 }]`.
    #[serde(default)]
    pub(crate) ticks: Vec<TickBand>,
    /// Tiers 1 to 15 for `lockstep fee-tier`, as in `[{ maker_fee_ppm = -10, taker_fee_ppm = 30 }]`.
    #[serde(default)]
    pub(crate) fee_tiers: Vec<FeeTier>,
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

/// Enums that are spelt in kebab case in the file and convert into those of [`wire::terms`].
macro_rules! words {
    ($name:ident { $($(#[$default:meta])? $variant:ident,)* }) => {
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub(crate) enum $name {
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

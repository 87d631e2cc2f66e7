//! Schedules in local time: FIX session hours and the exchange's trading days.
//!
//! ```text
//!   Zone, Weekdays (local_time)  instants and local dates
//!   SessionSchedule (session)    when a client may log on, and when its sequence numbers are reset
//!   TradingCalendar (trading)    phases of trading, trading days, holidays, half days
//! ```
//!
//! Invariants:
//!
//! - The crate does no I/O and reads no clock: the time is an input.
//! - The time zone database is compiled into the binary, so every host in a cluster gets the same results.
//! - No two steps of the trading calendar fall on the same instant.

#![forbid(unsafe_code)]

mod local_time;
mod session;
mod trading;

pub use jiff::civil::{Date, Time, Weekday};
pub use local_time::{UnknownZone, Weekdays, Zone, parse_date, parse_time, parse_weekday};
pub use session::{ResetPolicy, SessionHours, SessionPeriod, SessionSchedule, SessionState};
pub use trading::{
    CalendarStep, HoursError, ScheduledStep, TradingCalendar, TradingDay, TradingHours, good_till_expiry,
};

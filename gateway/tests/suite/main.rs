//! Gateways with a whole exchange behind them, in virtual time and in one thread. Only `started_twice` starts a process.

#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

mod any_order;
mod beginning;
mod binary;
mod broker_fields;
mod cancel_on_disconnect;
mod commit;
mod contracts;
#[path = "../../../exchange/fix/tests/suite/support/definitions.rs"]
mod definitions;
mod dialects;
#[allow(dead_code, reason = "these tests need a part of it")]
#[path = "../../../exchange/identifiers/tests/suite/disk/mod.rs"]
mod disk;
mod drop_copies;
mod exchange;
mod fractions;
mod gap_fills;
mod harness;
mod ledger;
mod ledger_ids;
mod log_source;
mod logons;
mod long_ids;
mod long_resends;
mod memory;
mod message;
mod network;
mod overload;
mod poss_dup;
mod queries;
mod quotas;
mod quotes;
mod refusals;
mod rulebook;
mod session_days;
mod sessions;
mod shares;
mod slow_readers;
mod started_twice;
#[path = "../../../exchange/fix/tests/suite/support/stock.rs"]
mod stock;
mod trading;
mod used_ids;

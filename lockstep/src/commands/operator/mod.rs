//! The commands of operators: each is an instruction with the operator's name and reason, and possibly a
//! signature.
//!
//! | module | what it holds |
//! |---|---|
//! | [`client`] | sends a command, and shows its result |
//! | [`commands`] | the commands of the log that only operators give |
//! | [`checks`] | whether the cluster can execute a command |
//! | [`parts`] | checks and orders the parts of one command |
//! | [`describe`] | commands and their results as text |
//! | [`deposit`] | deposits and withdrawals |
//! | [`account`] | what accounts and participants may do in the ledger, and in which cluster an account is |
//! | [`api_keys`] | API keys, and the sessions that act for them |
//! | [`books`] | closes and reopens periods |
//! | [`limits`] | the limits of the exchange, and those of an account |
//! | [`market`] | ticks, lots, fees and delisting |
//! | [`contract`] | lists, ends and settles contracts |
//! | [`listed`] | what was listed at run time, and is not in the configuration |
//! | [`open`] | opens a closed cluster |
//! | [`void_hold`] | releases a customer's hold |

mod account;
mod api_keys;
mod books;
mod checks;
mod client;
mod commands;
mod contract;
mod contract_listing;
mod deposit;
mod describe;
mod limits;
mod listed;
mod market;
mod open;
mod parts;
mod void_hold;

pub(crate) use commands::ExchangeCommand;

use client::ExchangeClient;
pub(crate) use client::approve;
pub(crate) use cluster_console::operator::*;

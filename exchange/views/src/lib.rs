//! The read side of the exchange: orders, balances, postings, positions and their history, derived from the committed
//! events. It knows no protocol. The web node serves it over HTTP, and the command line uses it for reports.
//!
//! [`ExchangeState::apply`] passes each event to the views, each of which owns its state:
//!
//! | module | view |
//! |---|---|
//! | [`ledger`] | turns events into changes of balances, and has the balances of configured accounts |
//! | [`wallet`] | client-opened accounts, and the postings of all accounts |
//! | `reservations` | what open orders reserve |
//! | `journal`, [`trial_balance`] | all changes of balances in one log, and sums over many accounts |
//! | [`contracts`] | bounded contracts, their pools and the accounts' positions |
//! | [`account_changes`] | the history of accounts' statuses, limits and metadata |
//! | [`corrections`] | the effect of trade busts and corrections on history |
//! | [`directory`], [`audit`], [`keyring`] | participants, sessions, operators' actions and API keys |
//! | [`documents`] | accounts and contracts as the command line prints them |
//! | [`idempotency`] | the requests that a retry may repeat |
//!
//! What grows with time is appended to the logs of [`history`]. [`Storage`] keeps those in a [`store::Store`], writes
//! checkpoints, and has damaged or missing history rebuilt.
//!
//! # Invariants
//!
//! - The state and its logs are a deterministic function of the events.
//! - A read that needs history which the node lacks returns an error, never a shorter answer.
//! - Logs are read and written without the state's lock.

#![forbid(unsafe_code)]

pub mod account_changes;
pub mod audit;
pub mod calls;
mod checkpoint;
pub mod commands;
pub mod contracts;
pub mod corrections;
pub mod directory;
pub mod documents;
pub mod history;
pub mod idempotency;
mod journal;
pub mod keyring;
pub mod ledger;
mod market_buys;
pub mod markets;
pub mod order_attributes;
pub mod order_ids;
mod period_journal;
mod period_replay;
mod rebuild;
mod reservations;
mod retention;
mod scrubber;
pub mod state;
mod storage;
pub mod trial_balance;
pub mod turnover;
pub mod wallet;
mod writes;

pub use period_journal::JournalLine;
pub use period_replay::{journal_from_events, trial_balance_from_events};
pub use state::ExchangeState;
pub use storage::Storage;

//! The exchange over HTTP and WebSocket, for clients that do not speak FIX, with a web page.
//!
//! The web node is a process of its own beside the gateways, so a flood of HTTP requests does not reach them.
//! To the exchange it is a FIX client that trades, and a follower of the committed events.
//!
//! ```text
//!   traders ──▶ api ──▶ OrderRouter: the node's sessions ──▶ gateways ──▶ the exchange
//!      ▲         │                                                                      │
//!      └─────────┴── ExchangeState ◀── EventHandler: every event, once ◀── loggers ◀────┘
//!                      └─────────────▶ FeedConflator ─▶ channels ─▶ WebSockets
//! ```
//!
//! - `node`: the threads, their shared state (`app`), and the handler of events
//! - `state`, `ledger`, `markets`, `market_buys`, `wallet`, `history`: the state from which requests are answered, and its past
//! - `corrections`: what busts and corrections change of that past
//! - `commands`, `rebuild`: whole commands for readers, and the history that a node lacks
//! - `router`: requests as FIX messages, and the recovery of a session after a gateway has died
//! - `pending`, `answered`: requests that wait for their outcome, and answers that the state does not show yet
//! - `idempotency`: requests that come again
//! - `deadlines`: dead man's switches
//! - `api`: routes, fields, responses, errors and the OpenAPI description
//! - `admin`, `directory`: the operators' API and page, and what they show of participants and sessions
//! - `feed`: channels and WebSocket connections
//! - `webhooks`: postings, sent to the URLs of participants
//! - `serve`, `keys`: connection limits, rate limits and API keys
//! - `json`, `intervals`, `ticker`, `auction`: the JSON representation of orders, trades, prices and auctions
//!
//! # Invariants
//! - What is acknowledged here was committed: gateways report nothing else, and the log's events have the outcome
//!   too.
//! - Reads after an answer from the same node include its effect (read your writes).
//! - Readers see all events of a command or none, and an answer that needs history which the node lacks is an error.
//! - Writing to a channel never waits for its subscribers.
//! - Everything that is kept in memory for a client is bounded: the requests of a day by the engine's limits.
//!
//! # Decisions
//!
//! - The requests of a batch go to the key's session in one piece. So a dying gateway loses only the last ones, and sending these again
//!   keeps the order.
//! - The administration API sends the same instructions as the console, signed with the operator's key. So a web node has no rights of
//!   its own to change the exchange. Each takes a round of Raft, and stays in the control log.
//! - HTTP has a process of its own, so a flood of it never reaches FIX. A key stands for a session that the web node logs on, in the
//!   binary protocol or before rules 6 in FIX, so its orders have the same admission and limits. Its answers are the reports of the
//!   gateway, marked where a request's last one is; the log's events have the same outcome a few milliseconds later, and survive the
//!   gateway. An idempotency key is a ClOrdID, so the log remembers it.
//! - A web node computes the past of its keys' owners from the events, into files that only it reads. So it needs no database, and any
//!   node gives the same answer.
//! - The page has no framework and is built by hand into `services/web/assets`: building the exchange needs no Node.js.

#![forbid(unsafe_code)]

mod admin;
mod answered;
mod api;
mod app;
mod auction;
mod checkpoint;
mod commands;
mod corrections;
mod deadlines;
mod directory;
mod feed;
mod history;
mod idempotency;
mod intervals;
mod json;
mod keyring;
mod keys;
mod ledger;
mod listing;
mod market_buys;
mod markets;
mod node;
mod order_ids;
mod pending;
mod rate_limit;
mod rebuild;
mod retention;
mod router;
mod scrubber;
mod state;
mod ticker;
mod wallet;
mod webhooks;

pub use crate::node::run;
pub use admin::admin_openapi;
pub use api::openapi;
pub use ledger::Ledger;
pub use state::ExchangeState;

//! The web node: the exchange's HTTP and WebSocket API and its web page, for clients that do not use FIX.
//!
//! The web node is a separate process from the gateways, so a flood of HTTP requests does not reach them. It
//! submits requests as a client of the gateways, and serves reads from a state that it builds from the
//! committed events.
//!
//! ```text
//!   traders ──▶ api ──▶ OrderRouter: the node's sessions ──▶ gateways ──▶ the exchange
//!      ▲         │                                                                      │
//!      └─────────┴── ExchangeState ◀── EventHandler: every event, once ◀── loggers ◀────┘
//!                      └─────────────▶ FeedConflator ─▶ channels ─▶ WebSockets
//! ```
//!
//! - `node`: the threads, their shared state (`app`), and the event handler
//! - the crate `views`: the state that serves reads, and its history
//! - `router`: sends requests to the gateways, and recovers a session after a gateway has died
//! - `pending`, `answered`: requests in flight, and responses whose events have not reached the state yet
//! - `idempotency`: recognises retried requests
//! - `deadlines`: dead man's switches
//! - `api`: routes, fields, responses, errors and the OpenAPI description
//! - `admin`: the operators' API and page
//! - `feed`: channels and WebSocket connections
//! - `webhooks`: delivers postings and changes of accounts to participants' URLs
//! - `rate_limit`, `keys`: rate limits and API keys
//! - `json`, `intervals`, `ticker`, `auction`, `contracts`, `account_changes`: the JSON representation of the views
//!
//! # Invariants
//! - Everything that this node acknowledges is committed. Gateways report only committed results, and the
//!   log's events contain the same outcome.
//! - Reads after a response from the same node include its effect (read your writes).
//! - Readers see all events of a command or none. A read that needs history which the node lacks returns an
//!   error.
//! - Publishing to a channel never waits for its subscribers.
//! - Memory per client is bounded. The record of a day's requests is bounded by the engine's limits.
//!
//! # Decisions
//!
//! - A batch of orders is handed to the API key's gateway session as a unit. A failing gateway can therefore
//!   lose only a suffix of the batch, and resending that suffix preserves the order.
//! - The admin API sends the same instructions as the console, signed with the operator's key, so a web node
//!   has no authority of its own to change the exchange. Each instruction takes a Raft round and stays in the
//!   control log.
//! - An API key maps to a session that the web node logs on, using the binary protocol. HTTP orders therefore
//!   pass the same admission control and limits as any others.
//! - Responses are built from the gateway's reports, which flag the last report of each request. The log's
//!   events deliver the same outcome a few milliseconds later, even if the gateway dies.
//! - An idempotency key becomes the ClOrdID, so it is stored in the log.
//! - A web node derives the history of its keys' owners from the events and writes it to private files. It
//!   therefore needs no database, and every node gives the same response.
//! - The page uses no framework and is prebuilt manually into `services/web/assets`, so building the exchange
//!   does not need Node.js.

#![forbid(unsafe_code)]

mod account_changes;
mod admin;
mod answered;
mod api;
mod app;
mod auction;
mod contracts;
mod deadlines;
mod feed;
mod idempotency;
mod intervals;
mod json;
mod keys;
mod listing;
mod node;
mod pending;
mod rate_limit;
mod router;
mod ticker;
mod webhooks;

pub use crate::node::run;
pub use admin::admin_openapi;
pub use api::{openapi, published_openapi};

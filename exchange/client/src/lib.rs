//! A client for the binary protocol (`docs/reference/binary-protocol.md`). It batches ledger operations,
//! fails over between gateways, and gives every request exactly one final result. Users get it as
//! `lockstep-client`, which lists the public names.
//!
//! ```no_run
//! use client::{Client, Config, Gateways, Operation, Outcome};
//! use exchange_messages::Money;
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let gateways = Gateways::new(["127.0.0.1:9878", "127.0.0.1:9879"]);
//! let client = Client::start(Config::new("CLIENT1"), gateways, |report| println!("{report:?}"));
//! let definitions = client.reference_data().await?;
//! let usd = definitions.currencies.iter().find(|found| *found.code == *b"USD").ok_or("no USD")?.currency;
//! let results = client.ledger([Operation::open("open-1", "alice"), Operation::transfer("pay-1", "1", "alice", Money(2_500), usd)]).await;
//! for result in results {
//!     assert_ne!(result?.first.outcome, Outcome::Rejected);
//! }
//! client.close().await;
//! # Ok(())
//! # }
//! ```
//!
//! | file | job |
//! |---|---|
//! | `driver`, `gateways` | [`Client`]: a [`Session`] on tokio, over TCP or TLS |
//! | `session` | connection state, without I/O: logon, heartbeats, detecting a failed gateway |
//! | `requests` | outstanding requests: batching, the in-flight window, resending |
//! | `operations`, `answer` | request and response types |
//!
//! Invariants:
//!
//! - Requests are sent in submission order. A chain of linked operations is never split across batches or
//!   merged with another chain.
//! - A request is resent only if the gateway has confirmed that it was not executed, or if it is idempotent.
//! - [`Error::Refused`] and [`Error::NotSent`] mean that the request was not executed and never will be.

#![forbid(unsafe_code)]

mod answer;
mod driver;
mod gateways;
mod operations;
mod requests;
mod session;

pub use answer::{Answer, Error, OperationResult, Report, Request};
pub use driver::Client;
pub use exchange_messages::attributes;
pub use gateways::{Connector, Gateways, Stream};
pub use operations::Operations;
pub use sbe;
pub use sbe::accounts::{AccountReport, AccountRequest};
pub use sbe::attributes::{AttributeValue, AttributedOrder, AttributedReplace};
pub use sbe::contracts::{
    ContractTerms, PositionUpdate, PositionsReport, PositionsRequest, ReduceOnlyNotice, Settlement,
    ValuedPosition,
};
pub use sbe::details::{DetailedOrder, DetailedReplace, OrderDetails, Party, ShortSale};
pub use sbe::ledger::{HoldEnded, LedgerResult, Leg, Operation, OperationKind, Outcome};
pub use sbe::markets::{Market, PhaseChange};
pub use sbe::orders::*;
pub use sbe::quotes::{
    MassQuote, ProtectedInstrument, ProtectionNotice, Quote, QuoteProtection, QuoteReport,
};
pub use sbe::session::{ReferenceData, RejectCode};
pub use sbe::stops::{ConditionalOrder, ConditionalReplace, OrderCondition};
pub use session::{Config, Output, Session};

//! The binary protocol between clients and gateways (`docs/reference/binary-protocol.md`): FIX Simple Binary Encoding 1.0, little endian, with the Simple
//! Open Framing Header. The crate `client` is a complete client.
//!
//! | file | job |
//! |---|---|
//! | `session`, `orders`, `details`, `quotes`, `markets`, `accounts`, `ledger` | the messages |
//! | `record`, `member` | how a table of fields becomes a struct, its codec and its part of the schema |
//! | `framing` | messages in a byte stream |
//! | `connection` | what both ends do alike: buffers, message numbers, heartbeats |
//! | `schema` | the XML schema, from the same tables |
//!
//! Invariants:
//!
//! - No I/O and no clock.
//! - A reader skips what a later version appends to a block or a message.
//! - Reading allocates in proportion to the bytes read, whatever their counts and lengths claim.
//!
//! # Decisions
//!
//! - Binary clients recover by the numbers of their reports, which are in the log, and have no sequence numbers of their own. The
//!   engine rejects commands of a session's former gateway, so a request without an answer after a logon was not executed.

#![forbid(unsafe_code)]

pub mod accounts;
mod connection;
pub mod details;
mod framing;
pub mod ledger;
pub mod markets;
mod member;
pub mod orders;
pub mod quotes;
mod record;
mod schema;
pub mod session;

pub use connection::Connection;
pub use framing::{Frame, FramingError, Header, MAX_MESSAGE_LEN, SCHEMA_VERSION, begins_message, scan};
pub use member::{Bytes, Text};
pub use record::{DecodeError, Message};
pub use schema::schema;

record::families! {
    /// A message of a client.
    ClientMessage {
        session::Logon,
        session::Heartbeat,
        session::Logout,
        session::ReferenceDataRequest,
        orders::NewOrder,
        orders::CancelOrder,
        orders::ReplaceOrder,
        orders::MassCancel,
        orders::DatedRequest,
        orders::OrderStatusRequest,
        orders::OpenOrdersRequest,
        details::DetailedOrder,
        details::DetailedReplace,
        quotes::MassQuote,
        quotes::QuoteProtection,
        markets::MarketsRequest,
        markets::PhaseSubscription,
        accounts::AccountRequest,
        ledger::LedgerBatch,
        ledger::EncodedLedgerBatch,
    }

    /// A message of a gateway.
    GatewayMessage {
        session::LogonAccepted,
        session::Synchronized,
        session::Heartbeat,
        session::Logout,
        session::Reject,
        session::ReferenceData,
        orders::ExecutionReport,
        orders::RequestRejected,
        orders::MassCancelReport,
        details::OrderDetails,
        quotes::QuoteReport,
        quotes::ProtectionNotice,
        markets::Markets,
        markets::PhaseChange,
        accounts::AccountReport,
        ledger::LedgerResults,
        ledger::HoldEnded,
    }
}

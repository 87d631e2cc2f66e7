//! The binary protocol between clients and gateways (`docs/reference/binary-protocol.md`): FIX Simple Binary
//! Encoding 1.0, little endian, with the Simple Open Framing Header. The crate `client` is a complete client.
//!
//! | file | job |
//! |---|---|
//! | `session`, `orders`, `attributes`, `details`, `stops`, `quotes`, `markets`, `accounts`, `contracts`, `ledger` | the messages |
//! | `record`, `member` | generate a struct, its codec and its schema entry from a field table |
//! | `framing` | splits a byte stream into messages |
//! | `connection` | state that both ends need: buffers, message numbers, heartbeat times |
//! | `schema` | the XML schema, generated from the same tables |
//!
//! Invariants:
//!
//! - The crate does no I/O and reads no clock.
//! - Decoders skip anything that a later schema version appends to a block or a message.
//! - Decoding allocates in proportion to the bytes received, whatever their count and length fields claim.
//!
//! # Decisions
//!
//! - Binary clients have no FIX-style sequence numbers. They recover by report number, which is stored in the
//!   log. The engine rejects commands from a session's previous gateway, so a request that is still
//!   unanswered when a logon completes was not executed.

#![forbid(unsafe_code)]

pub mod accounts;
pub mod attributes;
mod connection;
pub mod contracts;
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
pub mod stops;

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
        orders::IdempotentMassCancel,
        orders::DatedRequest,
        orders::OrderStatusRequest,
        orders::OpenOrdersRequest,
        details::DetailedOrder,
        details::DetailedReplace,
        stops::ConditionalOrder,
        stops::ConditionalReplace,
        attributes::AttributedOrder,
        attributes::AttributedReplace,
        quotes::MassQuote,
        quotes::QuoteProtection,
        markets::MarketsRequest,
        markets::PhaseSubscription,
        accounts::AccountRequest,
        ledger::LedgerBatch,
        ledger::EncodedLedgerBatch,
        contracts::ContractsRequest,
        contracts::QuestionsRequest,
        contracts::PositionsRequest,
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
        orders::OrderUpdate,
        orders::OrderFill,
        orders::RequestRejected,
        orders::MassCancelReport,
        details::OrderDetails,
        stops::OrderCondition,
        quotes::QuoteReport,
        quotes::ProtectionNotice,
        markets::Markets,
        markets::PhaseChange,
        accounts::AccountReport,
        ledger::LedgerResults,
        ledger::HoldEnded,
        contracts::Contracts,
        contracts::Questions,
        contracts::PositionsReport,
        contracts::PositionUpdate,
        contracts::ReduceOnlyNotice,
        contracts::Settlement,
    }
}

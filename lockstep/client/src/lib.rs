//! Trade and move money on a Lockstep exchange, over its binary protocol.
//!
//! A [`Client`] runs on tokio. It batches operations, moves to another gateway when one fails, and gives each
//! request one final result. [`Error::Unknown`] is the only error after which a request may have been
//! executed: repeat it with the same id. [`Session`] is the same client without I/O, for your own event loop.
//!
//! Prices, quantities and amounts are integers. [`Client::reference_data`] has their decimals.
//!
//! # Place an order
//!
//! ```no_run
#![doc = include_str!("../examples/order.rs")]
//! ```
//!
//! # Make a transfer
//!
//! ```no_run
#![doc = include_str!("../examples/transfer.rs")]
//! ```

#![forbid(unsafe_code)]

// The client.
pub use client::{
    Answer, Client, Config, Connector, Error, Gateways, OperationResult, Operations, Output, Report, Request,
    Session, Stream,
};

// The messages, and their parts.
pub use sbe::accounts::{AccountReport, AccountRequest, Balance, Position};
pub use sbe::attributes::{AttributeValue, AttributedOrder, AttributedReplace};
pub use sbe::contracts::{
    ContractTerms, Contracts, ContractsRequest, PositionUpdate, PositionsReport, PositionsRequest, Question,
    Questions, QuestionsRequest, ReduceOnlyNotice, Settlement, ValuedPosition,
};
pub use sbe::details::{DetailedOrder, DetailedReplace, OrderDetails, Party, ShortSale};
pub use sbe::ledger::{HoldEnded, LedgerResult, Leg, Operation, OperationKind, Outcome};
pub use sbe::markets::{Market, Markets, MarketsRequest, PhaseChange, Tick};
pub use sbe::orders::{
    CancelOrder, DatedRequest, ExecutionKind, ExecutionReport, IdempotentMassCancel, MassCancel,
    MassCancelReport, NewOrder, OpenOrdersRequest, OrderFill, OrderStatusRequest, OrderTerms, OrderUpdate,
    ReplaceOrder, RequestKind, RequestRejected,
};
pub use sbe::quotes::{
    MassQuote, ProtectedInstrument, ProtectionNotice, Quote, QuoteProtection, QuoteReport, RejectedQuote,
};
pub use sbe::session::{Currency, Instrument, ReferenceData, ReferenceDataRequest, RejectCode};
pub use sbe::stops::{ConditionalOrder, ConditionalReplace, OrderCondition};
pub use sbe::{Bytes, Text};

// The types of the messages' fields.
pub use exchange_messages::auction::{CallReason, Corridor};
pub use exchange_messages::batch::RefusalDetail;
pub use exchange_messages::contracts::ContractState;
pub use exchange_messages::event::{CancelReason, Liquidity, OrderStatus, RejectReason};
pub use exchange_messages::quotes::{PullReason, QuoteAction, QuoteStatus};
pub use exchange_messages::terms::{
    CancelWhen, HoldAction, MassScope, OrderType, Phase, SelfTrade, Side, TimeInForce, Trading,
};
pub use exchange_messages::{
    AccountId, CurrencyId, InstrumentId, Money, Notional, OrderId, Price, Qty, TradeId,
};
pub use wire::{Nanos, Outbound, Seq, SessionId};

// Other projects' types in `Gateways::with_tls` and `Config`.
pub use tokio_rustls::TlsConnector;
pub use tokio_rustls::rustls::pki_types::ServerName;
pub use zeroize::Zeroizing;

pub mod attributes {
    //! The optional attributes of an order, for [`AttributeValue::new`](crate::AttributeValue::new).

    pub use exchange_messages::attributes::{
        ALL, Attribute, OnReplace, REDUCE_ONLY, STOP_LOSS_LIMIT, STOP_LOSS_PRICE, STOP_LOSS_TRIGGERED,
        TRAILING_BASIS_POINTS, TRAILING_TICKS, ValueType,
    };
    pub use wire::Rules;
}

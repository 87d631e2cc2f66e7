//! The client's request, response, report and error types.

use sbe::accounts::{AccountReport, AccountRequest};
use sbe::attributes::{AttributedOrder, AttributedReplace};
use sbe::contracts::{
    Contracts, ContractsRequest, PositionUpdate, PositionsReport, PositionsRequest, Questions,
    QuestionsRequest, ReduceOnlyNotice, Settlement,
};
use sbe::details::{DetailedOrder, DetailedReplace, OrderDetails};
use sbe::ledger::{HoldEnded, LedgerResult};
use sbe::markets::{Markets, MarketsRequest, PhaseChange};
use sbe::orders::{
    CancelOrder, DatedRequest, ExecutionReport, IdempotentMassCancel, MassCancel, MassCancelReport, NewOrder,
    OpenOrdersRequest, OrderFill, OrderStatusRequest, OrderUpdate, ReplaceOrder, RequestRejected,
};
use sbe::quotes::{MassQuote, ProtectionNotice, QuoteProtection, QuoteReport};
use sbe::session::{ReferenceData, ReferenceDataRequest, RejectCode};
use sbe::stops::{ConditionalOrder, ConditionalReplace, OrderCondition};
use sbe::{Message, Text};
use std::sync::Arc;

macro_rules! requests {
    ($($name:ident,)*) => {
        /// Any request other than a ledger operation.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Request {
            $(#[doc = concat!("See [`", stringify!($name), "`].")] $name($name),)*
            /// See [`ReferenceDataRequest`].
            ReferenceData(ReferenceDataRequest),
            /// See [`MarketsRequest`].
            Markets(MarketsRequest),
            /// A request that may be a retry, with the time of its first attempt. See [`DatedRequest`].
            Dated {
                /// An exchange timestamp that the caller obtained before it first sent the request. Client
                /// order ids expire with the trading day, so the engine rejects the request if a day has
                /// ended since then.
                first_attempt: wire::Nanos,
                /// An order, a cancel, a replace or a mass cancel.
                request: Box<Request>,
            },
            /// See [`ContractsRequest`].
            Contracts(ContractsRequest),
            /// See [`QuestionsRequest`].
            Questions(QuestionsRequest),
        }

        $(impl From<$name> for Request {
            fn from(request: $name) -> Self {
                Self::$name(request)
            }
        })*

        impl Request {
            pub(crate) fn encode(&self, to: &mut Vec<u8>) {
                match self {
                    $(Self::$name(request) => request.encode(to),)*
                    Self::ReferenceData(request) => request.encode(to),
                    Self::Markets(request) => request.encode(to),
                    Self::Contracts(request) => request.encode(to),
                    Self::Questions(request) => request.encode(to),
                    Self::Dated { first_attempt, request } => {
                        let mut encoded = Vec::new();
                        request.encode(&mut encoded);
                        let encoded_request = encoded.as_slice().into();
                        DatedRequest { first_attempt: *first_attempt, encoded_request }.encode(to);
                    }
                }
            }

            /// The request id that the response will echo, if this kind of request has one.
            pub(crate) fn id(&self) -> Option<&Text> {
                match self {
                    $(Self::$name(request) => Some(&request.request_id),)*
                    Self::ReferenceData(_) | Self::Markets(_) | Self::Contracts(_) | Self::Questions(_) => None,
                    Self::Dated { request, .. } => request.id(),
                }
            }
        }
    };
}
requests!(
    NewOrder,
    CancelOrder,
    ReplaceOrder,
    MassCancel,
    IdempotentMassCancel,
    MassQuote,
    OrderStatusRequest,
    OpenOrdersRequest,
    DetailedOrder,
    DetailedReplace,
    ConditionalOrder,
    ConditionalReplace,
    AttributedOrder,
    AttributedReplace,
    QuoteProtection,
    AccountRequest,
    PositionsRequest,
);

impl Request {
    /// Whether the request is read-only, and therefore always safe to resend.
    pub(crate) fn is_query(&self) -> bool {
        matches!(
            self,
            Self::OrderStatusRequest(_)
                | Self::OpenOrdersRequest(_)
                | Self::ReferenceData(_)
                | Self::Markets(_)
                | Self::AccountRequest(_)
                | Self::Contracts(_)
                | Self::Questions(_)
                | Self::PositionsRequest(_)
        )
    }
}

/// The exchange's answer to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(clippy::large_enum_variant, reason = "the large variant is the usual one")]
pub enum Answer {
    /// The order's state after a new order, cancel, replace or status request. Fills arrive as [`Report`]s.
    Order(ExecutionReport),
    /// The engine has rejected the request.
    Rejected(RequestRejected),
    /// A mass cancel is done.
    MassCancelled(MassCancelReport),
    /// A mass quote is done, or rejected.
    Quotes(QuoteReport),
    /// The open orders that were asked for.
    OpenOrders(Vec<ExecutionReport>),
    /// The reference data that was asked for.
    ReferenceData(ReferenceData),
    /// The requested trading parameters of instruments, such as tick tables and price bands.
    Markets(Markets),
    /// The balances and positions that were asked for.
    Account(AccountReport),
    /// The terms of contracts that were asked for.
    Contracts(Contracts),
    /// One page of the contracts' prediction-market details.
    Questions(Questions),
    /// The positions in contracts that were asked for.
    Positions(PositionsReport),
    /// With [lean reports](crate::Config::lean_reports), the usual answer to a new order, cancel or replace.
    Update(OrderUpdate),
}

/// The ledger's answer to an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationResult {
    /// The operation's result, or the first leg's result if it has several legs.
    pub first: LedgerResult,
    /// The results of the other legs.
    pub further: Vec<LedgerResult>,
}

/// A report from the exchange to this session, delivered exactly once and in order. Responses to order
/// requests are also delivered as reports.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(clippy::large_enum_variant, reason = "the large variant is the usual one")]
pub enum Report {
    /// Something has happened to an order.
    Execution(ExecutionReport),
    /// A request about orders was rejected.
    Rejected(RequestRejected),
    /// A mass cancel is done.
    MassCancelled(MassCancelReport),
    /// The response to a mass quote, or a notice that quote protection has pulled the quotes.
    Quotes(QuoteReport),
    /// A hold has expired, or a cross-cluster transfer has arrived or been returned.
    HoldEnded(HoldEnded),
    /// Some earlier reports are missing because the exchange no longer has them. Request the open orders to
    /// resynchronize.
    Gap,
    /// The parties and short-sale marking of the order in the next report.
    Details(OrderDetails),
    /// The stop-loss or trailing distance of the order in the next report.
    Condition(OrderCondition),
    /// Explains why quote protection pulled or rejected quotes in the next quote report.
    Protection(ProtectionNotice),
    /// An instrument's trading phase, sent after each logon and on each change if
    /// [`Config::follows_phases`](crate::Config::follows_phases) is set.
    Phase(PhaseChange),
    /// The account's position in a contract after the fill in the next report.
    Position(PositionUpdate),
    /// The order in the next report is reduce-only.
    ReduceOnly(ReduceOnlyNotice),
    /// A position in a contract was closed at the final price.
    Settlement(Settlement),
    /// With [lean reports](crate::Config::lean_reports): an order was accepted, replaced or cancelled on request.
    Update(OrderUpdate),
    /// With [lean reports](crate::Config::lean_reports): an order has traded.
    Fill(OrderFill),
}

/// Why a request has no answer from the exchange.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A gateway or this client rejected the request. It was not executed.
    #[error("{text}")]
    Refused {
        /// With [`RejectCode::Busy`] the same request may be accepted later.
        code: RejectCode,
        /// The reason.
        text: Arc<str>,
    },
    /// The request could not be sent in time, for the given reason. It was not executed.
    #[error("the request was not sent: {0}")]
    NotSent(Arc<str>),
    /// The request was sent but got no response, so it may have been executed.
    #[error(
        "the exchange has not answered in time, and may have executed the request: send it again with the same id"
    )]
    Unknown,
}

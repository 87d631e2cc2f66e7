//! Requests, and what can become of them.

use sbe::accounts::{AccountReport, AccountRequest};
use sbe::details::{DetailedOrder, DetailedReplace, OrderDetails};
use sbe::ledger::{HoldEnded, LedgerResult};
use sbe::markets::{Markets, MarketsRequest, PhaseChange};
use sbe::orders::{
    CancelOrder, DatedRequest, ExecutionReport, MassCancel, MassCancelReport, NewOrder, OpenOrdersRequest,
    OrderStatusRequest, ReplaceOrder, RequestRejected,
};
use sbe::quotes::{MassQuote, ProtectionNotice, QuoteProtection, QuoteReport};
use sbe::session::{ReferenceData, ReferenceDataRequest, RejectCode};
use sbe::{Message, Text};
use std::sync::Arc;

macro_rules! requests {
    ($($name:ident,)*) => {
        /// A request that is not for the ledger.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Request {
            $(#[doc = concat!("See [`", stringify!($name), "`].")] $name($name),)*
            /// See [`ReferenceDataRequest`].
            ReferenceData(ReferenceDataRequest),
            /// See [`MarketsRequest`].
            Markets(MarketsRequest),
            /// See [`DatedRequest`].
            Dated {
                /// A time of the exchange that was known before the request was first sent.
                first_attempt: wire::Nanos,
                /// An order, a cancel, a replace or a mass cancel.
                request: Box<Request>,
            },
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
                    Self::Dated { first_attempt, request } => {
                        let mut encoded = Vec::new();
                        request.encode(&mut encoded);
                        let encoded_request = encoded.as_slice().into();
                        DatedRequest { first_attempt: *first_attempt, encoded_request }.encode(to);
                    }
                }
            }

            /// The id that its answer has.
            pub(crate) fn id(&self) -> Option<&Text> {
                match self {
                    $(Self::$name(request) => Some(&request.request_id),)*
                    Self::ReferenceData(_) | Self::Markets(_) => None,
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
    MassQuote,
    OrderStatusRequest,
    OpenOrdersRequest,
    DetailedOrder,
    DetailedReplace,
    QuoteProtection,
    AccountRequest,
);

impl Request {
    /// Whether it changes nothing.
    pub(crate) fn is_query(&self) -> bool {
        matches!(
            self,
            Self::OrderStatusRequest(_)
                | Self::OpenOrdersRequest(_)
                | Self::ReferenceData(_)
                | Self::Markets(_)
                | Self::AccountRequest(_)
        )
    }
}

/// The exchange's answer to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(clippy::large_enum_variant, reason = "the large variant is the usual one")]
pub enum Answer {
    /// The order was accepted, cancelled or replaced, or stands like this. Its fills are [`Report`]s.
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
    /// The terms of instruments that were asked for.
    Markets(Markets),
    /// The balances and positions that were asked for.
    Account(AccountReport),
}

/// The ledger's answer to an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationResult {
    /// The result, or that of the first leg.
    pub first: LedgerResult,
    /// The results of the other legs.
    pub further: Vec<LedgerResult>,
}

/// What the exchange reports to the session, each once and in order. Answers about orders are among them.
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
    /// A mass quote is answered, or the protection has pulled the quotes.
    Quotes(QuoteReport),
    /// A hold has expired, or money for another cluster has arrived or come back.
    HoldEnded(HoldEnded),
    /// The exchange no longer has some reports before this point. Ask for the open orders.
    Gap,
    /// The parties and the mark of the order in the next report.
    Details(OrderDetails),
    /// Why the next report about quotes has pulled or rejected some.
    Protection(ProtectionNotice),
    /// With [`Config::follows_phases`](crate::Config::follows_phases): the phase of an instrument, after each logon and each change.
    Phase(PhaseChange),
}

/// Why a request has no answer from the exchange.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A gateway, or this client, has refused it. Nothing was done.
    #[error("{text}")]
    Refused {
        /// With [`RejectCode::Busy`] the same request may be accepted later.
        code: RejectCode,
        /// The reason.
        text: Arc<str>,
    },
    /// No gateway could take it in time, for this reason. Nothing was done.
    #[error("the request was not sent: {0}")]
    NotSent(Arc<str>),
    /// It was sent, and may have been executed.
    #[error(
        "the exchange has not answered in time, and may have executed the request: send it again with the same id"
    )]
    Unknown,
}

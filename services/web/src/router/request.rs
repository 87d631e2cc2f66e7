//! Requests about orders, as the router sends them.

use exchange_messages::terms::{Side, Trading};
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Money, OrderId};
use views::order_attributes::AttributedTerms;
use views::order_ids::LongId;
use wire::Nanos;

/// A request with its ClOrdID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExchangeRequest {
    pub(crate) cl_ord_id: ClOrdId,
    /// The full id, if it does not fit in the 20-byte ClOrdID.
    pub(crate) string: Option<LongId>,
    pub(crate) instrument: InstrumentId,
    pub(crate) side: Side,
    /// The account for a new order; 0 lets the gateway choose.
    pub(crate) account: AccountId,
    pub(crate) kind: RequestKind,
    /// A log timestamp from the trading day in which the client first tried this request. The engine rejects
    /// the request if that day has ended, because it could no longer recognise a retry.
    pub(crate) first_attempt: Option<Nanos>,
}

/// The type of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// A new order. With an amount of money, the engine chooses the quantity.
    New(AttributedTerms, Option<Money>),
    /// Cancels the order with this ClOrdID.
    Cancel(ClOrdId),
    /// Gives the order with this ClOrdID new terms.
    Replace(ClOrdId, AttributedTerms),
    /// A mass cancel.
    CancelAll(CancelScope),
}

/// Which orders are cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CancelScope {
    /// The session's orders in the request's instrument.
    Instrument,
    Session,
    /// The orders in the request's instrument, or all if that is 0. The request's ClOrdID is an idempotency
    /// key.
    Idempotent,
    /// The orders of all the participant's sessions and keys, or just the order `only`. `trading` also sets
    /// the participant's own kill switch.
    Participant {
        only: Option<OrderId>,
        trading: Option<Trading>,
    },
    /// A dead man's switch: cancels the session's orders after `ms` milliseconds unless it is renewed, and 0
    /// disarms it. `is_of_node` selects this node's own switch instead of the key's, which all nodes share.
    SessionAfter {
        ms: u64,
        is_of_node: bool,
    },
}

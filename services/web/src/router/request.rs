//! Requests to the exchange, and their FIX messages.

use super::ledger::LedgerRequest;
use crate::json::{Decimals, amount};
use crate::order_attributes::AttributedTerms;
use fix::Fields;
use fix::tags::{self, msg_type};
use wire::attributes::ValueType;
use wire::terms::{OrderType, PostOnly, Side, TimeInForce, Trading};
use wire::{ClOrdId, InstrumentId, Money, Nanos, OrderId, Qty, Symbol};

/// A request with its ClOrdID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExchangeRequest {
    /// ClOrdID (11).
    pub(crate) cl_ord_id: ClOrdId,
    /// The full id, if it does not fit in the 20-byte ClOrdID. Only the binary protocol sends it.
    pub(crate) string: Option<crate::order_ids::LongId>,
    /// The instrument of the symbol.
    pub(crate) instrument: InstrumentId,
    /// Symbol (55).
    pub(crate) symbol: Symbol,
    /// Side (54).
    pub(crate) side: Side,
    /// The account for a new order; 0 lets the gateway choose. Only the binary protocol sends it.
    pub(crate) account: wire::AccountId,
    pub(crate) kind: RequestKind,
    /// A log timestamp from the trading day in which the client first tried this request. The engine rejects
    /// the request if that day has ended, because it could no longer recognise a retry. Only the binary
    /// protocol sends it.
    pub(crate) first_attempt: Option<Nanos>,
}

/// The type of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// NewOrderSingle (D).
    New(AttributedTerms, Decimals),
    /// NewOrderSingle (D) with CashOrderQty (152) instead of a quantity. The tuple is the amount and its
    /// decimals.
    NewForAmount(AttributedTerms, Decimals, (Money, u8)),
    /// OrderCancelRequest (F) for the order with this ClOrdID.
    Cancel(ClOrdId),
    /// OrderCancelReplaceRequest (G) for the order with this ClOrdID, with its new terms and the active rules.
    Replace(ClOrdId, AttributedTerms, Decimals, wire::Rules),
    /// OrderMassCancelRequest (q) for all open orders of the session, or for those of
    /// [`ExchangeRequest::symbol`].
    CancelAll(CancelScope),
    /// OrderStatusRequest (H) for the outcome of an earlier request with this ClOrdID.
    Status,
    /// A request to the ledger. It has no symbol and side.
    Ledger(LedgerRequest),
}

/// Which orders are cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CancelScope {
    Symbol,
    Session,
    /// The orders in the request's instrument, or all if that is 0. The request's ClOrdID is an idempotency
    /// key. FIX cannot say so, and sends an ordinary mass cancel.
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

impl ExchangeRequest {
    /// MsgType (35).
    #[must_use]
    pub(crate) const fn msg_type(&self) -> &'static str {
        match self.kind {
            RequestKind::New(..) | RequestKind::NewForAmount(..) => msg_type::NEW_ORDER_SINGLE,
            RequestKind::Cancel(_) => msg_type::ORDER_CANCEL_REQUEST,
            RequestKind::Replace(..) => msg_type::ORDER_CANCEL_REPLACE_REQUEST,
            RequestKind::CancelAll(_) => msg_type::ORDER_MASS_CANCEL_REQUEST,
            RequestKind::Status => msg_type::ORDER_STATUS_REQUEST,
            RequestKind::Ledger(request) => request.msg_type(),
        }
    }

    /// Writes the body of the message.
    pub(crate) fn write(&self, fields: &mut Fields<'_>, now: Nanos) {
        if let RequestKind::Ledger(request) = &self.kind {
            return request.write(self.cl_ord_id, fields);
        }
        fields.bytes(tags::CL_ORD_ID, self.cl_ord_id.text().as_bytes());
        if let RequestKind::Cancel(order) | RequestKind::Replace(order, ..) = &self.kind {
            fields.bytes(tags::ORIG_CL_ORD_ID, order.text().as_bytes());
        }
        if let RequestKind::CancelAll(scope) = self.kind {
            let has_symbol = scope == CancelScope::Symbol
                || scope == CancelScope::Idempotent && self.instrument != InstrumentId(0);
            fields.char(tags::MASS_CANCEL_REQUEST_TYPE, if has_symbol { '1' } else { '7' });
            if has_symbol {
                fields.bytes(tags::SYMBOL, self.symbol.as_bytes());
            }
            if let CancelScope::SessionAfter { ms: delay_ms, .. } = scope {
                fields.u64(tags::CANCEL_AFTER, delay_ms);
            }
            if let CancelScope::Participant { only, trading } = scope {
                fields.char(tags::WHOLE_PARTICIPANT, 'Y');
                if let Some(order) = only {
                    fields.u64(tags::ORDER_ID, order.0);
                }
                if let Some(trading) = trading {
                    fields.char(tags::KILL_SWITCH, if trading == Trading::Stopped { 'Y' } else { 'N' });
                }
            }
            return fields.timestamp(tags::TRANSACT_TIME, now);
        }
        fields.bytes(tags::SYMBOL, self.symbol.as_bytes());
        fields.char(tags::SIDE, if self.side == Side::Buy { '1' } else { '2' });
        if self.kind != RequestKind::Status {
            fields.timestamp(tags::TRANSACT_TIME, now);
        }
        match &self.kind {
            RequestKind::New(order, decimals) | RequestKind::Replace(_, order, decimals, _) => {
                fields.decimal(tags::ORDER_QTY, { order.terms.qty }.0, decimals.qty);
                // Only since rules version 10 does a replace need a zero to remove a limit, and may it have one.
                let has_zeros =
                    matches!(self.kind, RequestKind::Replace(.., rules) if rules.keeps_unnamed_terms());
                write_terms(fields, order, *decimals, has_zeros);
            }
            RequestKind::NewForAmount(terms, decimals, (money, digits)) => {
                fields.str(tags::CASH_ORDER_QTY, &amount(money.0, *digits));
                write_terms(fields, terms, *decimals, false);
            }
            _ => {}
        }
    }
}

/// Writes all terms but the quantity.
fn write_terms(fields: &mut Fields<'_>, order: &AttributedTerms, decimals: Decimals, has_zeros: bool) {
    let terms = order.terms;
    for (attribute, value) in order.attributes.restated().iter().filter(|(_, value)| has_zeros || *value != 0)
    {
        match (attribute.fix, attribute.value_type) {
            (Some((tag, _)), ValueType::Price) => fields.decimal(tag, value, decimals.price),
            (Some((tag, _)), ValueType::Count(_)) => fields.u64(tag, value.unsigned_abs()),
            (Some((tag, _)), ValueType::Flag) => fields.char(tag, if value == 0 { 'N' } else { 'Y' }),
            (None, _) => {}
        }
    }
    let (order_type, priced, stops) = match terms.order_type {
        OrderType::Market => ('1', false, false),
        OrderType::Limit => ('2', true, false),
        OrderType::Stop => ('3', false, true),
        OrderType::StopLimit => ('4', true, true),
    };
    fields.char(tags::ORD_TYPE, order_type);
    if priced {
        fields.decimal(tags::PRICE, { terms.price }.0, decimals.price);
    }
    if stops && order.attributes.trail().is_none() {
        fields.decimal(tags::STOP_PX, { terms.stop_price }.0, decimals.price);
    }
    let time_in_force = match terms.time_in_force {
        TimeInForce::Day => '0',
        TimeInForce::GoodTillCancel => '1',
        TimeInForce::AtTheOpen => '2',
        TimeInForce::ImmediateOrCancel => '3',
        TimeInForce::FillOrKill => '4',
        TimeInForce::GoodTillDate => '6',
        TimeInForce::AtTheClose => '7',
    };
    fields.char(tags::TIME_IN_FORCE, time_in_force);
    if { terms.expire } != Nanos(0) {
        fields.timestamp(tags::EXPIRE_TIME, terms.expire);
    }
    if terms.post_only == PostOnly::Yes {
        fields.char(tags::EXEC_INST, '6');
    }
    if { terms.min_qty } != Qty(0) {
        fields.decimal(tags::MIN_QTY, { terms.min_qty }.0, decimals.qty);
    }
    if { terms.display } != Qty(0) {
        fields.decimal(tags::MAX_FLOOR, { terms.display }.0, decimals.qty);
    }
    fields.u64(tags::SELF_MATCH_PREVENTION_INSTRUCTION, terms.self_trade as u64);
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::terms::Terms;
    use wire::{InstrumentId, Price};

    fn written(kind: RequestKind) -> String {
        let name = |text: &str| ClOrdId::new(text.as_bytes()).expect("short");
        let symbol = Symbol::new(b"AMZN").expect("short");
        let request = ExchangeRequest {
            account: wire::AccountId(0),
            cl_ord_id: name("mine"),
            string: None,
            first_attempt: None,
            instrument: InstrumentId(1),
            symbol,
            side: Side::Sell,
            kind,
        };
        let mut bytes = Vec::new();
        request.write(&mut Fields::new(&mut bytes), Nanos(0));
        String::from_utf8(bytes).expect("digits and letters").replace('\x01', "|")
    }

    #[test]
    fn each_request_has_exactly_the_fields_that_fix_requires() {
        let terms = Terms::limit(InstrumentId(1), Side::Sell, Price(2_239_500), Qty(30));
        let decimals = Decimals { price: 4, qty: 0 };
        assert_eq!(
            written(RequestKind::New(terms.into(), decimals)),
            "11=mine|55=AMZN|54=2|60=19700101-00:00:00.000|38=30|40=2|44=223.9500|59=0|2964=0|"
        );
        let order = ClOrdId::new(b"theirs").expect("short");
        assert_eq!(
            written(RequestKind::Cancel(order)),
            "11=mine|41=theirs|55=AMZN|54=2|60=19700101-00:00:00.000|"
        );
        assert_eq!(written(RequestKind::Status), "11=mine|55=AMZN|54=2|");
        assert_eq!(
            [CancelScope::Symbol, CancelScope::Session].map(|scope| written(RequestKind::CancelAll(scope))),
            ["11=mine|530=1|55=AMZN|60=19700101-00:00:00.000|", "11=mine|530=7|60=19700101-00:00:00.000|"]
        );
        let market =
            Terms { order_type: OrderType::Market, time_in_force: TimeInForce::ImmediateOrCancel, ..terms };
        assert!(written(RequestKind::New(market.into(), decimals)).ends_with("38=30|40=1|59=3|2964=0|"));
        let parts =
            RequestKind::New(Terms { display: Qty(5), ..market }.into(), Decimals { price: 4, qty: 2 });
        assert!(written(parts).ends_with("38=0.30|40=1|59=3|111=0.05|2964=0|"));
    }
}

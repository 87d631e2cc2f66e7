//! The messages of a run: what a client requests of the exchange, the ClOrdID that names the request, and what the exchange reports.

use exchange_messages::AccountId;
use exchange_messages::terms::{OrderType, Side, TimeInForce};
use fix::tags::{self, msg_type};
use fix::{Fields, Message, decimal};
use launcher::Instrument;
use wire::Nanos;

/// The number of a request, from 0 over all sessions. An order has the number of its first request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u32);

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// NewOrderSingle(D).
    New {
        /// The order type.
        order_type: OrderType,
        /// The time in force.
        time_in_force: TimeInForce,
    },
    /// OrderCancelRequest(F) of an order.
    Cancel(RequestId),
    /// OrderCancelReplaceRequest(G) of an order.
    Replace(RequestId),
}

/// A request of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// Index of the session.
    pub session: u16,
    /// Index of the instrument.
    pub instrument: u16,
    /// The kind of the request.
    pub action: Action,
    /// The order's side.
    pub side: Side,
    /// The limit in price units; 0 for a market order. A cancel has that of its order.
    pub price: i64,
    /// The whole quantity, including the filled part (FIX 38).
    pub qty: u64,
}

impl Action {
    /// MsgType(35).
    #[must_use]
    pub fn msg_type(self) -> &'static str {
        match self {
            Self::New { .. } => msg_type::NEW_ORDER_SINGLE,
            Self::Cancel(_) => msg_type::ORDER_CANCEL_REQUEST,
            Self::Replace(_) => msg_type::ORDER_CANCEL_REPLACE_REQUEST,
        }
    }

    /// Whether it is a new order that cannot rest.
    #[must_use]
    pub fn is_immediate(self) -> bool {
        match self {
            Self::New { order_type, time_in_force } => {
                order_type == OrderType::Market || time_in_force == TimeInForce::ImmediateOrCancel
            }
            Self::Cancel(_) | Self::Replace(_) => false,
        }
    }
}

impl Request {
    /// Writes the body of the message. `account` is Account(1) of a new order, `orig_cl_ord_id` the OrigClOrdID(41) of a cancel or
    /// replace.
    pub fn write(
        &self,
        fields: &mut Fields<'_>,
        now: Nanos,
        instrument: &Instrument,
        account: AccountId,
        cl_ord_id: &ClientOrderId,
        orig_cl_ord_id: Option<&ClientOrderId>,
    ) {
        if let Some(orig_cl_ord_id) = orig_cl_ord_id {
            fields.bytes(tags::ORIG_CL_ORD_ID, orig_cl_ord_id.as_bytes());
        }
        fields.bytes(tags::CL_ORD_ID, cl_ord_id.as_bytes());
        if matches!(self.action, Action::New { .. }) && account != AccountId(0) {
            fields.u64(tags::ACCOUNT, u64::from(account.0));
        }
        if !matches!(self.action, Action::Cancel(_)) {
            fields.bytes(tags::HANDL_INST, b"1");
        }
        fields.str(tags::SYMBOL, &instrument.symbol);
        fields.bytes(tags::SIDE, if self.side == Side::Buy { b"1" } else { b"2" });
        fields.timestamp(tags::TRANSACT_TIME, now);
        fields.decimal(tags::ORDER_QTY, self.qty, instrument.qty_decimals);
        let (order_type, time_in_force) = match self.action {
            Action::Cancel(_) => return,
            // Only resting orders are replaced, and they are all day limit orders.
            Action::Replace(_) => (OrderType::Limit, TimeInForce::Day),
            Action::New { order_type, time_in_force } => (order_type, time_in_force),
        };
        fields.char(tags::ORD_TYPE, code_of_type(order_type));
        if order_type == OrderType::Limit {
            fields.decimal(tags::PRICE, self.price, instrument.price_decimals);
        }
        fields.char(tags::TIME_IN_FORCE, code_of_time(time_in_force));
    }
}

/// OrdType(40). A run sends no stop orders, which need a stop price.
fn code_of_type(order_type: OrderType) -> char {
    match order_type {
        OrderType::Market => '1',
        OrderType::Limit => '2',
        OrderType::Stop | OrderType::StopLimit => unreachable!("a run sends no stop orders"),
    }
}

/// TimeInForce(59). A run sends no good-till-date orders, which need a date.
fn code_of_time(time_in_force: TimeInForce) -> char {
    match time_in_force {
        TimeInForce::Day => '0',
        TimeInForce::GoodTillCancel => '1',
        TimeInForce::AtTheOpen => '2',
        TimeInForce::ImmediateOrCancel => '3',
        TimeInForce::FillOrKill => '4',
        TimeInForce::AtTheClose => '7',
        TimeInForce::GoodTillDate => unreachable!("a run sends no good-till-date orders"),
    }
}

const DIGITS: &[u8; 36] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";
/// Digits of the run and of the request. 36^8 milliseconds are 89 years, 36^7 is above `u32::MAX`.
const RUN_LEN: usize = 8;
const REQUEST_LEN: usize = 7;

/// A ClOrdID(11): the run, then the request, both in base 36.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientOrderId([u8; RUN_LEN + REQUEST_LEN]);

impl ClientOrderId {
    /// The text.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// Makes the ClOrdIDs of a run, and finds the request of one without a table. Runs that begin in different milliseconds never use the same
/// ClOrdID, so that a trading day can have many runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientOrderIds([u8; RUN_LEN]);

fn base36(mut value: u64, to: &mut [u8]) {
    for digit in to.iter_mut().rev() {
        *digit = DIGITS[(value % 36) as usize];
        value /= 36;
    }
}

impl ClientOrderIds {
    /// The ClOrdIDs of a run that begins now.
    #[must_use]
    pub fn new(now: Nanos) -> Self {
        let mut run = [0; RUN_LEN];
        base36(now.0 / Nanos::MILLI.0, &mut run);
        Self(run)
    }

    /// The ClOrdID of a request.
    #[must_use]
    pub fn cl_ord_id(&self, id: RequestId) -> ClientOrderId {
        let mut cl_ord_id = [0; RUN_LEN + REQUEST_LEN];
        cl_ord_id[..RUN_LEN].copy_from_slice(&self.0);
        base36(u64::from(id.0), &mut cl_ord_id[RUN_LEN..]);
        ClientOrderId(cl_ord_id)
    }

    /// Whether the ClOrdID belongs to a run that began earlier.
    #[must_use]
    pub fn is_earlier(&self, cl_ord_id: &[u8]) -> bool {
        // The digits of base 36 have the order of their bytes.
        Self::is_of_a_run(cl_ord_id) && cl_ord_id[..RUN_LEN] < self.0[..]
    }

    /// Whether the ClOrdID has the form of any run's, and so is not another program's.
    #[must_use]
    pub fn is_of_a_run(cl_ord_id: &[u8]) -> bool {
        cl_ord_id.len() == RUN_LEN + REQUEST_LEN && cl_ord_id.iter().all(|digit| DIGITS.contains(digit))
    }

    /// The request of a ClOrdID; `None` if it is not of this run.
    #[must_use]
    pub fn find(&self, cl_ord_id: &[u8]) -> Option<RequestId> {
        let request = cl_ord_id.strip_prefix(&self.0)?;
        if request.len() != REQUEST_LEN {
            return None;
        }
        let value = request.iter().try_fold(0u64, |value, digit| {
            let digit = match digit {
                b'0'..=b'9' => digit - b'0',
                b'A'..=b'Z' => digit - b'A' + 10,
                _ => return None,
            };
            Some(value * 36 + u64::from(digit))
        })?;
        u32::try_from(value).ok().map(RequestId)
    }
}

/// The fields of an ExecutionReport(8), an OrderCancelReject(9) or a reject (j, 3) that are used here. A missing field is empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExchangeReport<'a> {
    /// ClOrdID(11), or BusinessRejectRefID(379) of a BusinessMessageReject.
    pub cl_ord_id: &'a [u8],
    /// ExecID(17).
    pub exec_id: &'a [u8],
    /// OrderID(37).
    pub order_id: &'a [u8],
    /// ExecType(150).
    pub exec_type: u8,
    /// OrdStatus(39).
    pub ord_status: u8,
    /// Digits behind the point of the quantities, which are in the smallest unit.
    pub qty_decimals: u8,
    /// LastQty(32).
    pub last_qty: Option<u64>,
    /// LastPx(31) as text, since its number of decimals depends on the instrument.
    pub last_px: &'a [u8],
    /// CumQty(14).
    pub cum_qty: Option<u64>,
    /// LeavesQty(151).
    pub leaves_qty: Option<u64>,
    /// Text(58).
    pub text: &'a [u8],
    /// RefSeqNum(45) of a reject.
    pub ref_seq: Option<u64>,
    /// PossResend(97)=Y: the exchange may have sent this report before.
    pub poss_resend: bool,
}

/// A quantity in units of ten to the minus `decimals`.
fn quantity(value: &[u8], decimals: u8) -> Option<u64> {
    decimal::parse_scaled(value, decimals).ok().and_then(|n| u64::try_from(n).ok())
}

fn first(value: &[u8]) -> u8 {
    value.first().copied().unwrap_or(0)
}

impl<'a> ExchangeReport<'a> {
    /// Reads the fields in one pass. Quantities of the instrument have this number of decimals.
    #[must_use]
    pub fn read(message: &Message<'a>, qty_decimals: u8) -> Self {
        let mut read = Self { qty_decimals, ..Self::default() };
        for (tag, value) in message.fields() {
            match tag {
                tags::CL_ORD_ID | tags::BUSINESS_REJECT_REF_ID => read.cl_ord_id = value,
                tags::EXEC_ID => read.exec_id = value,
                tags::ORDER_ID => read.order_id = value,
                tags::EXEC_TYPE => read.exec_type = first(value),
                tags::ORD_STATUS => read.ord_status = first(value),
                tags::LAST_QTY => read.last_qty = quantity(value, qty_decimals),
                tags::LAST_PX => read.last_px = value,
                tags::CUM_QTY => read.cum_qty = quantity(value, qty_decimals),
                tags::LEAVES_QTY => read.leaves_qty = quantity(value, qty_decimals),
                tags::TEXT => read.text = value,
                tags::REF_SEQ_NUM => read.ref_seq = quantity(value, 0),
                tags::POSS_RESEND => read.poss_resend = value == b"Y",
                _ => {}
            }
        }
        read
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_new_orders_contain_the_account_of_their_session() {
        let instrument = Instrument {
            symbol: "A".into(),
            price_decimals: 2,
            tick: 1,
            qty_decimals: 0,
            lot: 1,
            start_price: None,
        };
        let (order_type, time_in_force) = (OrderType::Limit, TimeInForce::Day);
        let cl_ord_id = ClientOrderIds::new(Nanos::SECOND).cl_ord_id(RequestId(7));
        let written = |action, account| {
            let request = Request { session: 0, instrument: 0, action, side: Side::Buy, price: 100, qty: 5 };
            let mut bytes = Vec::new();
            let mut fields = Fields::new(&mut bytes);
            request.write(
                &mut fields,
                Nanos(0),
                &instrument,
                AccountId(account),
                &cl_ord_id,
                Some(&cl_ord_id),
            );
            format!("|{}", String::from_utf8(bytes).unwrap().replace('\x01', "|"))
        };
        let new = Action::New { order_type, time_in_force };
        assert!(written(new, 12).contains("|1=12|"));
        for (action, account) in
            [(new, 0), (Action::Cancel(RequestId(1)), 12), (Action::Replace(RequestId(1)), 12)]
        {
            assert!(!written(action, account).contains("|1="), "{action:?}");
        }
    }

    proptest! {
        #[test]
        fn a_request_is_found_by_its_cl_ord_id_and_not_by_that_of_another_run(id in any::<u32>(), ms in 1u64..1 << 41) {
            let cl_ord_ids = ClientOrderIds::new(Nanos(ms * 1_000_000));
            let cl_ord_id = cl_ord_ids.cl_ord_id(RequestId(id));
            prop_assert!(cl_ord_id.as_bytes().len() <= exchange_messages::ClOrdId::MAX);
            prop_assert!(cl_ord_id.as_bytes().iter().all(u8::is_ascii_alphanumeric));
            prop_assert_eq!(cl_ord_ids.find(cl_ord_id.as_bytes()), Some(RequestId(id)));
            prop_assert_eq!(ClientOrderIds::new(Nanos((ms + 1) * 1_000_000)).find(cl_ord_id.as_bytes()), None);
        }

        #[test]
        fn any_text_is_looked_up_without_a_panic(text in proptest::collection::vec(any::<u8>(), 0..30)) {
            let _ = ClientOrderIds(*b"00000000").find(&text);
        }
    }

    #[test]
    fn the_fields_of_a_report_are_read() {
        let text =
            "8=FIX.4.4|9=0|35=8|97=Y|37=42|11=A1|17=E7|150=F|39=1|151=60|14=40.00|32=40|31=9.50|10=000|"
                .replace('|', "\x01");
        let mut table = fix::FieldTable::new();
        let read = ExchangeReport::read(&table.parse(text.as_bytes()), 0);
        let expected = ExchangeReport {
            cl_ord_id: b"A1",
            exec_id: b"E7",
            order_id: b"42",
            exec_type: b'F',
            ord_status: b'1',
            last_qty: Some(40),
            last_px: b"9.50",
            cum_qty: Some(40),
            leaves_qty: Some(60),
            poss_resend: true,
            ..ExchangeReport::default()
        };
        assert_eq!(read, expected);
        let units = ExchangeReport::read(&table.parse(text.as_bytes()), 4);
        assert_eq!((units.cum_qty, units.leaves_qty), (Some(400_000), Some(600_000)));
    }
}

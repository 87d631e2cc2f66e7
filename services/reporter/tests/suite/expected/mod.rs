//! Reads reports back, and derives the expected rows from the events by code that knows nothing of how
//! reports are made.
#![allow(dead_code, unreachable_pub, reason = "each test file uses its part")]

use bytes::Bytes;
use exchange_messages::event::OrderStatus;
use exchange_messages::terms::{Side, Transfer, TransferMode};
use exchange_messages::{EventData, ExchangeEvent, OrderId, TradeId};
use parquet::file::reader::{FileReader, SerializedFileReader};
use std::collections::BTreeMap;
use wire::Event;

/// A row by column names. Missing values are "null".
pub type Row = BTreeMap<String, String>;

/// The rows of a file.
pub fn rows(file: Bytes) -> Vec<Row> {
    let reader = SerializedFileReader::new(file).expect("a report is Parquet");
    let rows = reader.get_row_iter(None).expect("it can be read");
    let text = |value: String| value.trim_matches('"').to_owned();
    let read = |row: parquet::record::Row| {
        row.get_column_iter().map(|(name, value)| (name.clone(), text(value.to_string()))).collect()
    };
    rows.map(|row| read(row.expect("every row can be read"))).collect()
}

/// The essential content of a row.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RowSummary {
    /// The event that completed it.
    pub event: u64,
    pub table: &'static str,
    pub values: String,
}

impl RowSummary {
    /// The essential content of a row.
    pub fn of(table: &'static str, row: &Row) -> Self {
        let columns: &[&str] = match table {
            "trades" => &[
                "what",
                "trade",
                "quantity",
                "buyer_order",
                "seller_order",
                "buyer_client_order",
                "seller_session",
            ],
            "orders" => &["outcome", "order", "client_order", "session", "filled", "fills"],
            _ => &["account", "amount"],
        };
        let values = columns.iter().map(|column| row[*column].clone()).collect::<Vec<_>>().join(" ");
        Self { event: row["log_event"].parse().expect("a number"), table, values }
    }
}

/// Derives the expected rows from the events.
#[derive(Default)]
pub struct ExpectedRows {
    pub summaries: Vec<RowSummary>,
    /// The side of a trade that was reported first: buyer's order and name, seller's order and session.
    half: Option<Half>,
    /// The sides of trades: order ids, the buyer's ClOrdID, the seller's session.
    trades: BTreeMap<u64, (u64, String, u64, u32)>,
    fills: BTreeMap<u64, u32>,
}

type Half = (TradeId, Side, u64, String, u32);

impl ExpectedRows {
    pub fn apply(&mut self, event: &Event<'_>) {
        let Ok(()) = event.try_for_each_part(|part| {
            self.apply_part(part);
            Ok::<_, std::convert::Infallible>(())
        });
    }

    fn apply_part(&mut self, event: &Event<'_>) {
        let header = event.header();
        let (number, session) = ({ header.outbound }.0, { header.session }.0);
        if header.copied().is_some() {
            return;
        }
        let mut add_row = |table, values| self.summaries.push(RowSummary { event: number, table, values });
        match event.stored().expect("a whole event") {
            EventData::Filled(body) => {
                let view = body.order;
                let (order, name, trade, qty) =
                    ({ view.order }.0, view.cl_ord_id.to_string(), { body.trade }, body.last_qty);
                *self.fills.entry(order).or_default() += 1;
                let side = { view.terms }.side;
                match self.half.take() {
                    None => self.half = Some((trade, side, order, name.clone(), session)),
                    Some((first, was, other, called, of)) => {
                        assert_eq!(
                            (first, was),
                            (trade, side.opposite()),
                            "the two sides of a match stand side by side"
                        );
                        let sides = match side {
                            Side::Buy => (order, name.clone(), other, of),
                            Side::Sell => (other, called, order, session),
                        };
                        add_row(
                            "trades",
                            format!("trade {trade} {qty} {} {} {} {}", sides.0, sides.2, sides.1, sides.3),
                        );
                        self.trades.insert(trade.0, sides);
                    }
                }
                if { view.leaves }.0 == 0 {
                    add_row(
                        "orders",
                        format!("filled {order} {name} {session} {} {}", { view.cum }, self.fills[&order]),
                    );
                }
            }
            // A replace down to the filled quantity ends the order.
            EventData::Replaced(body) if { body.order.leaves }.0 == 0 => {
                let view = body.order;
                let order = { view.order }.0;
                let fills = self.fills.get(&order).copied().unwrap_or_default();
                add_row(
                    "orders",
                    format!("filled {order} {} {session} {} {fills}", { view.cl_ord_id }, { view.cum }),
                );
            }
            EventData::Cancelled(body) => {
                let view = body.order;
                let how = if view.status == OrderStatus::Expired { "expired" } else { "cancelled" };
                let fills = self.fills.get(&{ view.order }.0).copied().unwrap_or_default();
                let order: OrderId = view.order;
                add_row(
                    "orders",
                    format!("{how} {order} {} {session} {} {fills}", { view.cl_ord_id }, { view.cum }),
                );
            }
            EventData::Rejected(body) => {
                add_row("orders", format!("refused null {} {session} 0 0", { body.order.cl_ord_id }));
            }
            EventData::TradeBusted(body) if body.trade.side == Side::Sell => {
                let (trade, qty) = ({ body.trade.trade }, { body.trade.qty });
                let sides = &self.trades[&trade.0];
                add_row(
                    "trades",
                    format!("bust {trade} {qty} {} {} {} {}", sides.0, sides.2, sides.1, sides.3),
                );
            }
            EventData::TradeCorrected(body) if body.trade.side == Side::Sell => {
                let (trade, qty) = ({ body.trade.trade }, { body.trade.qty });
                let sides = &self.trades[&trade.0];
                add_row(
                    "trades",
                    format!("correction {trade} {qty} {} {} {} {}", sides.0, sides.2, sides.1, sides.3),
                );
            }
            EventData::MoneyMoved(body) => {
                // Every currency of these tests has fewer decimals than the file.
                let sign = if body.direction == Transfer::Deposit { "" } else { "-" };
                add_row("transfers", format!("{} {sign}money {}", { body.account }, { body.amount }));
            }
            EventData::MoneyTransferred(body) if body.mode != TransferMode::Hold => {
                add_row("transfers", format!("{} money {}", { body.debit }, { body.amount }));
                add_row("transfers", format!("{} money {}", { body.credit }, { body.amount }));
            }
            EventData::HoldResolved(body) if { body.posted }.0 != 0 => {
                add_row("transfers", format!("{} money {}", { body.debit }, { body.posted }));
                add_row("transfers", format!("{} money {}", { body.credit }, { body.posted }));
            }
            EventData::LegPosted(body) => {
                add_row("transfers", format!("{} money {}", { body.account }, { body.amount }));
            }
            EventData::SharesMoved(body) => {
                let sign = if body.direction == Transfer::Deposit { "" } else { "-" };
                add_row("transfers", format!("{} {sign}{}.000000000000", { body.account }, { body.qty }));
            }
            _ => {}
        }
    }
}

/// Removes amounts from transfers. Their decimals are covered by another test.
pub fn comparable(mut summaries: Vec<RowSummary>) -> Vec<RowSummary> {
    for fact in &mut summaries {
        if fact.table == "transfers" {
            let account = fact.values.split(' ').next().unwrap_or_default().to_owned();
            fact.values = account;
        }
    }
    summaries.sort();
    summaries
}

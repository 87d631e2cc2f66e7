//! The files of a run, for an independent checker: each request and each ExecutionReport as a row of a CSV file. The latencies are read from there.
//!
//! Requests: `client,cl_ord_id,kind,orig_cl_ord_id,symbol,side,price,qty,sent_ns,first_report_ns,outcome,order_id,cum_qty`.
//! `outcome` is one of the words of [`Outcome::word`](super::orders::Outcome::word); that of a new order is the state of the order,
//! also after replaces gave it other ClOrdIDs. `cum_qty` stands only in the row of the new order. `orig_cl_ord_id` names the
//! order by its *first* ClOrdID. `price` is in price units, empty for a market order. Times are nanoseconds since the Unix
//! epoch; an unknown value is empty.
//!
//! Executions:
//! `client,received_ns,cl_ord_id,order_id,exec_id,exec_type,ord_status,last_qty,last_px,cum_qty,leaves_qty,poss_resend`,
//! with the values as the exchange wrote them. They are written on arrival, so that memory does not grow.

use super::messages::{Action, ExchangeReport, RequestId};
use super::orders::{Orders, RequestRecord};
use anyhow::Context;
use exchange_messages::terms::{OrderType, Side};
use hdrhistogram::Histogram;
use std::fs::File;
use std::path::{Path, PathBuf};
use wire::Nanos;

/// Bytes of the write buffer: large enough for few writes, small enough for short ones.
const BUFFER: usize = 64 << 10;

fn create(path: &Path, header: &[&str]) -> anyhow::Result<csv::Writer<File>> {
    let file = File::create(path).with_context(|| format!("cannot write to {}", path.display()))?;
    let mut writer = csv::WriterBuilder::new().buffer_capacity(BUFFER).from_writer(file);
    writer.write_record(header).with_context(|| format!("cannot write to {}", path.display()))?;
    Ok(writer)
}

/// Writes numbers without an allocation for each.
#[derive(Debug, Default)]
struct Digits(Vec<u8>);

impl Digits {
    fn of(&mut self, value: u64) -> &[u8] {
        self.0.clear();
        fix::decimal::write_u64(&mut self.0, value);
        &self.0
    }

    fn scaled(&mut self, value: u64, decimals: u8) -> &[u8] {
        self.0.clear();
        fix::decimal::write_scaled(&mut self.0, value, decimals);
        &self.0
    }

    fn unless_zero(&mut self, value: u64) -> &[u8] {
        if value == 0 { b"" } else { self.of(value) }
    }
}

/// Writes one row for each request.
pub fn write_requests(path: &Path, orders: &Orders, clients: &[String]) -> anyhow::Result<()> {
    let header = [
        "client",
        "cl_ord_id",
        "kind",
        "orig_cl_ord_id",
        "symbol",
        "side",
        "price",
        "qty",
        "sent_ns",
        "first_report_ns",
        "outcome",
        "order_id",
        "cum_qty",
    ];
    let mut writer = create(path, &header)?;
    let mut digits = Digits::default();
    for (id, row) in orders.records().iter().enumerate() {
        // There are no more rows than RequestIds.
        write_request(&mut writer, &mut digits, orders, clients, RequestId(id as u32), row)
            .with_context(|| format!("cannot write to {}", path.display()))?;
    }
    writer.flush().with_context(|| format!("cannot write to {}", path.display()))
}

fn write_request(
    writer: &mut csv::Writer<File>,
    digits: &mut Digits,
    orders: &Orders,
    clients: &[String],
    id: RequestId,
    row: &RequestRecord,
) -> csv::Result<()> {
    let request = &row.request;
    let (kind, order) = match request.action {
        Action::New { order_type: OrderType::Market, .. } => ("new_market", None),
        Action::New { .. } if request.action.is_immediate() => ("new_ioc", None),
        Action::New { .. } => ("new", None),
        Action::Cancel(order) => ("cancel", Some(order)),
        Action::Replace(order) => ("replace", Some(order)),
    };
    writer.write_field(&clients[usize::from(request.session)])?;
    writer.write_field(orders.cl_ord_id(id).as_bytes())?;
    writer.write_field(kind)?;
    writer.write_field(order.map(|o| orders.cl_ord_id(o)).as_ref().map_or(&b""[..], |n| n.as_bytes()))?;
    writer.write_field(&orders.instruments()[usize::from(request.instrument)].symbol)?;
    writer.write_field(if request.side == Side::Buy { "buy" } else { "sell" })?;
    writer.write_field(digits.unless_zero(request.price.unsigned_abs()))?;
    writer.write_field(digits.of(request.qty))?;
    writer.write_field(digits.of(row.sent.0))?;
    writer.write_field(digits.unless_zero(row.first_report.0))?;
    writer.write_field(row.outcome.word())?;
    writer.write_field(digits.unless_zero(row.order_id))?;
    writer.write_field(if order.is_none() { digits.of(row.cum_qty) } else { b"" })?;
    writer.write_record(None::<&[u8]>)
}

/// Writes one row for each ExecutionReport. An error is reported at the end, so that the run continues.
#[derive(Debug)]
pub struct ExecutionLog {
    path: PathBuf,
    writer: csv::Writer<File>,
    digits: Digits,
    failed: Option<csv::Error>,
}

impl ExecutionLog {
    /// Creates the file, or empties an existing one.
    pub fn create(path: &Path) -> anyhow::Result<Self> {
        let header = [
            "client",
            "received_ns",
            "cl_ord_id",
            "order_id",
            "exec_id",
            "exec_type",
            "ord_status",
            "last_qty",
            "last_px",
            "cum_qty",
            "leaves_qty",
            "poss_resend",
        ];
        let writer = create(path, &header)?;
        Ok(Self { path: path.to_owned(), writer, digits: Digits::default(), failed: None })
    }

    /// Writes a report.
    pub fn write(&mut self, received: Nanos, client: &str, report: &ExchangeReport<'_>) {
        if self.failed.is_none() {
            self.failed = self.try_write(received, client, report).err();
        }
    }

    fn try_write(&mut self, received: Nanos, client: &str, report: &ExchangeReport<'_>) -> csv::Result<()> {
        let (writer, digits) = (&mut self.writer, &mut self.digits);
        writer.write_field(client)?;
        writer.write_field(digits.of(received.0))?;
        for text in [report.cl_ord_id, report.order_id, report.exec_id] {
            writer.write_field(text)?;
        }
        for letter in [[report.exec_type], [report.ord_status]] {
            writer.write_field(if letter == [0] { &b""[..] } else { &letter[..] })?;
        }
        writer.write_field(report.last_qty.map_or(&b""[..], |n| digits.scaled(n, report.qty_decimals)))?;
        writer.write_field(report.last_px)?;
        for number in [report.cum_qty, report.leaves_qty] {
            writer.write_field(number.map_or(&b""[..], |n| digits.scaled(n, report.qty_decimals)))?;
        }
        writer.write_field(if report.poss_resend { &b"Y"[..] } else { b"" })?;
        writer.write_record(None::<&[u8]>)
    }

    /// Flushes the buffer.
    ///
    /// # Errors
    /// A write has failed since the start.
    pub fn finish(mut self) -> anyhow::Result<()> {
        let failed = match self.failed.take() {
            Some(error) => Err(error),
            None => self.writer.flush().map_err(csv::Error::from),
        };
        failed.with_context(|| format!("the record of executions {} is incomplete", self.path.display()))
    }
}

/// Nanoseconds from sending a request to its first report, by outcome.
#[derive(Clone, Debug)]
pub struct AnswerTimes {
    /// Accepted new orders.
    pub accepted: Histogram<u64>,
    /// Rejected new orders, by an engine or a gateway.
    pub refused: Histogram<u64>,
    /// Cancels that an engine has answered, also with a reject.
    pub cancels: Histogram<u64>,
    /// Cancels that a gateway rejected as messages.
    pub cancels_refused: u64,
    /// Requests without an answer.
    pub unanswered: u64,
}

impl AnswerTimes {
    /// Reads them from a run's `requests.csv`.
    pub fn read(requests: &Path) -> anyhow::Result<Self> {
        let histogram = || Histogram::new(3).context("three digits are allowed");
        let mut times = Self {
            accepted: histogram()?,
            refused: histogram()?,
            cancels: histogram()?,
            cancels_refused: 0,
            unanswered: 0,
        };
        let context = || format!("cannot read {}", requests.display());
        let mut reader = csv::Reader::from_path(requests).with_context(context)?;
        let headers = reader.headers().with_context(context)?;
        let column = |name: &str| {
            let at = headers.iter().position(|header| header == name);
            at.with_context(|| format!("{} has no column {name}", requests.display()))
        };
        let (kind, outcome) = (column("kind")?, column("outcome")?);
        let (sent, answered) = (column("sent_ns")?, column("first_report_ns")?);
        for row in reader.records() {
            let row = row.with_context(context)?;
            let time = |at: usize| row[at].parse::<u64>().with_context(context);
            if row[answered].is_empty() {
                times.unanswered += 1;
                continue;
            }
            let took = time(answered)?.saturating_sub(time(sent)?);
            match (&row[kind], &row[outcome]) {
                ("cancel", "rejected") => times.cancels_refused += 1,
                ("cancel", _) => times.cancels.record(took)?,
                ("replace", _) => {}
                (_, "rejected") => times.refused.record(took)?,
                _ => times.accepted.record(took)?,
            }
        }
        Ok(times)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latency_of_requests_is_recorded_by_outcome() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("requests.csv");
        let rows = "client,kind,sent_ns,first_report_ns,outcome\n\
                    A,new,1000,3000,filled\n\
                    A,new_ioc,1000,1500,rejected\n\
                    A,cancel,2000,2900,cancelled\n\
                    A,cancel,2000,2700,cancel_rejected\n\
                    A,cancel,2000,2100,rejected\n\
                    A,replace,2000,2100,replaced\n\
                    A,new,2000,,unanswered\n";
        std::fs::write(&path, rows).unwrap();
        let times = AnswerTimes::read(&path).unwrap();
        assert_eq!((times.accepted.max(), times.refused.max()), (2_000, 500));
        assert_eq!((times.cancels.len(), times.cancels.min(), times.cancels.max()), (2, 700, 900));
        assert_eq!((times.cancels_refused, times.unanswered), (1, 1));
    }
}

//! LOBSTER message files, read row by row in every form that [`super::table`] reads.
//!
//! A row is `time,type,order id,size,price,direction`: seconds after midnight with decimals to the nanosecond, a type of 1 to 7, dollars times
//! 10,000, 1 for a buy order and -1 for a sell order (LOBSTER, "Sample Files Readme"). Newer files have further columns, which are ignored.
//! A header row may change the order of the columns.

use super::table::{Table, TableError, values};
use exchange_messages::terms::Side;
use std::io::Read;
use std::path::Path;
use wire::Nanos;

/// The number of columns that are used.
const COLUMNS: usize = 6;
/// Decimals of a price.
const DECIMALS: u8 = 4;
/// A file with more columns is an orderbook file.
const MAX_COLUMNS: usize = 10;
const MAX_TEXT_CHARS: usize = 80;

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventKind {
    /// 1: a new limit order.
    New,
    /// 2: a limit order loses a part of its size and keeps its priority.
    Reduce,
    /// 3: a limit order is deleted.
    Delete,
    /// 4: a visible order is executed, in part or in whole.
    Execution,
    /// 5: a hidden order is executed.
    HiddenExecution,
    /// 6: an auction.
    Cross,
    /// 7: trading halts, quotes, or resumes.
    Halt,
}

impl EventKind {
    /// Whether it changes a visible order in the book.
    const fn changes_book(self) -> bool {
        matches!(self, Self::New | Self::Reduce | Self::Delete | Self::Execution)
    }
}

/// One row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RecordedEvent {
    /// Time since midnight.
    pub time: Nanos,
    /// The kind of the event.
    pub kind: EventKind,
    /// The order's number; 0 for events that do not change the book.
    pub order: u64,
    /// Shares; 0 if the row has none.
    pub size: u64,
    /// Dollars times 10,000, or in another unit ([`Reader::with_price_decimals`]). For a halt, its phase.
    pub price: i64,
    /// The side of the limit order. For an execution, that of the resting order.
    pub side: Side,
}

/// The error of a row.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LineError {
    /// Too few values.
    #[error("has {0} values, and a message has {COLUMNS}: time, type, order id, size, price, direction")]
    TooFewValues(usize),
    /// Too many values.
    #[error("has {0} values: that is an orderbook file, and the message file is needed")]
    TooManyValues(usize),
    /// An invalid value.
    #[error("has the {column} {value:?}, which is not {expected}")]
    BadValue {
        /// The column.
        column: &'static str,
        /// The value in the file.
        value: String,
        /// The valid values.
        expected: &'static str,
    },
}

/// Why a recording cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum LobsterError {
    /// The file cannot be opened.
    #[error("cannot read the recording {path}: {error}")]
    Open {
        /// As it was given.
        path: String,
        /// Why.
        error: TableError,
    },
    /// The file is truncated, or its compression is damaged.
    #[error("cannot read the recording after line {line}: {error}")]
    Read {
        /// The last line that was read.
        line: u64,
        /// Why.
        error: TableError,
    },
    /// A line is no message.
    #[error("line {line} of the recording {error}. It is: {text}")]
    Line {
        /// The line number, from 1.
        line: u64,
        /// The error.
        error: LineError,
        /// The line, truncated if it is long.
        text: String,
    },
    /// The file has no message.
    #[error("there is no message in the recording {path}")]
    Empty {
        /// As it was given.
        path: String,
    },
}

/// The position of each used column.
type Columns = [usize; COLUMNS];

const LOBSTER_COLUMNS: Columns = [0, 1, 2, 3, 4, 5];

/// The names of the columns in header rows: lower-case letters, without any other character.
const NAMES: [&[&str]; COLUMNS] = [
    &["time", "timestamp", "seconds", "secondsaftermidnight"],
    &["type", "eventtype", "event", "messagetype"],
    &["orderid", "id", "order", "orderreference", "ordernumber"],
    &["size", "volume", "shares", "quantity", "qty"],
    &["price"],
    &["direction", "side", "buysell", "tradedirection"],
];

/// The positions of the columns, if the row has all names.
fn columns_of(header: &[String]) -> Option<Columns> {
    let mut columns = LOBSTER_COLUMNS;
    for (column, names) in columns.iter_mut().zip(NAMES) {
        *column = header.iter().position(|name| names.contains(&name.as_str()))?;
    }
    Some(columns)
}

/// A whole number: digits, possibly with zeros after a point, or in the notation of spreadsheets for large numbers (`1.1885113E7`).
fn parse_whole(text: &[u8]) -> Option<i64> {
    decimal(text, 0)
}

/// A number in units of 10^-`decimals`. Further digits must be zero.
fn decimal(text: &[u8], decimals: u8) -> Option<i64> {
    let Some(at) = text.iter().position(|byte| matches!(byte, b'e' | b'E')) else {
        return fix::decimal::parse_scaled(text, decimals).ok();
    };
    let exponent = std::str::from_utf8(&text[at + 1..]).ok()?.parse::<i8>().ok()?;
    // The exponent moves the point.
    let (whole, fraction) =
        text[..at].split_at(text[..at].iter().position(|byte| *byte == b'.').unwrap_or(at));
    let (sign, whole) = whole.strip_prefix(b"-").map_or((&b""[..], whole), |whole| (&b"-"[..], whole));
    let mut digits = [whole, fraction.get(1..).unwrap_or_default()].concat();
    let mut point = isize::try_from(whole.len()).ok()? + isize::from(exponent);
    while point < 1 {
        digits.insert(0, b'0');
        point += 1;
    }
    let point = usize::try_from(point).ok()?;
    if digits.len() < point {
        digits.resize(point, b'0');
    }
    digits.insert(point, b'.');
    fix::decimal::parse_scaled(&[sign, &digits].concat(), decimals).ok()
}

/// The samples have digits after the nanoseconds, which are rounding errors of floats (`43002.632812672004`). They are cut off.
fn without_excess_decimals(text: &[u8]) -> &[u8] {
    let Some(point) = text.iter().position(|b| *b == b'.') else { return text };
    match text.get(point + 10..) {
        Some(noise) if noise.iter().all(u8::is_ascii_digit) => &text[..point + 10],
        _ => text,
    }
}

/// Parses one row as LOBSTER writes it.
///
/// # Errors
/// The row is no message.
pub fn parse(line: &[u8]) -> Result<RecordedEvent, LineError> {
    read(values(line, b','), &LOBSTER_COLUMNS)
}

fn read<'a>(row: impl Iterator<Item = &'a [u8]>, columns: &Columns) -> Result<RecordedEvent, LineError> {
    let (mut needed, mut count) = ([&b""[..]; COLUMNS], 0);
    for (at, value) in row.enumerate() {
        if let Some(column) = columns.iter().position(|column| *column == at) {
            needed[column] = value;
        }
        count = if value.is_empty() { count } else { at + 1 };
    }
    if count > MAX_COLUMNS {
        return Err(LineError::TooManyValues(count));
    }
    if needed.iter().any(|value| value.is_empty()) {
        return Err(LineError::TooFewValues(count.min(COLUMNS - 1)));
    }
    let wrong = |at: usize, column, expected| LineError::BadValue {
        column,
        value: String::from_utf8_lossy(needed[at]).into_owned(),
        expected,
    };
    let time = decimal(without_excess_decimals(needed[0]), 9).and_then(|time| u64::try_from(time).ok());
    let time =
        time.ok_or_else(|| wrong(0, "time", "seconds after midnight, with a point before decimals"))?;
    let kind = match parse_whole(needed[1]) {
        Some(1) => EventKind::New,
        Some(2) => EventKind::Reduce,
        Some(3) => EventKind::Delete,
        Some(4) => EventKind::Execution,
        Some(5) => EventKind::HiddenExecution,
        Some(6) => EventKind::Cross,
        Some(7) => EventKind::Halt,
        _ => return Err(wrong(1, "type", "one of 1 to 7")),
    };
    // Auctions and halts have no order, and -1 instead of its number.
    let least = if kind.changes_book() { 1 } else { i64::MIN };
    let number = |at: usize, column, expected| {
        parse_whole(needed[at]).filter(|number| *number >= least).ok_or_else(|| wrong(at, column, expected))
    };
    let order = number(2, "order id", "a whole number above zero")?;
    let size = number(3, "size", "a whole number above zero")?;
    let price = number(4, "price", "a whole number above zero (dollars times 10,000)")?;
    let side = match parse_whole(needed[5]) {
        Some(1) => Side::Buy,
        Some(-1) => Side::Sell,
        Some(0) if !kind.changes_book() => Side::Sell,
        _ => return Err(wrong(5, "direction", "1 (buy) or -1 (sell)")),
    };
    let positive = |number: i64| u64::try_from(number).unwrap_or(0);
    Ok(RecordedEvent { time: Nanos(time), kind, order: positive(order), size: positive(size), price, side })
}

/// Converts the price to units of 10^-`decimals`.
fn scale(event: RecordedEvent, decimals: u8) -> Result<RecordedEvent, LineError> {
    if decimals == DECIMALS || !event.kind.changes_book() {
        return Ok(event);
    }
    let factor = 10_i64.checked_pow(decimals.abs_diff(DECIMALS).into());
    let price = factor.and_then(|factor| {
        if decimals > DECIMALS {
            event.price.checked_mul(factor)
        } else {
            (event.price % factor == 0).then_some(event.price / factor)
        }
    });
    let refused = || LineError::BadValue {
        column: "price",
        value: event.price.to_string(),
        expected: "a price that the first instrument of the cluster can have: it has another number of decimals",
    };
    Ok(RecordedEvent { price: price.ok_or_else(refused)?, ..event })
}

/// The events of a recording in order, read with a small buffer. The iterator ends after the first error.
#[derive(Debug)]
pub struct Reader {
    table: Table,
    columns: Columns,
    /// Decimals of the returned prices.
    decimals: u8,
    /// Whether a row with numbers was read. Titles and a header come before it.
    has_data: bool,
    ended: bool,
}

impl Reader {
    /// Opens a file, compressed or not.
    ///
    /// # Errors
    /// The file cannot be read, or is no table.
    pub fn open(path: &Path) -> Result<Self, LobsterError> {
        let table = Table::open(path);
        table.map(Self::of).map_err(|error| LobsterError::Open { path: path.display().to_string(), error })
    }

    /// Reads from any input.
    ///
    /// # Errors
    /// The input cannot be read, or is no table.
    pub fn new(input: impl Read + 'static) -> Result<Self, TableError> {
        Table::new(input).map(Self::of)
    }

    fn of(table: Table) -> Self {
        Self { table, columns: LOBSTER_COLUMNS, decimals: DECIMALS, has_data: false, ended: false }
    }

    /// Sets the decimals of the returned prices to those of an instrument. A price that the instrument cannot have is an error of its
    /// line.
    #[must_use]
    pub fn with_price_decimals(self, decimals: u8) -> Self {
        Self { decimals, ..self }
    }

    fn read(&mut self) -> Result<Option<RecordedEvent>, LobsterError> {
        loop {
            let row = self.table.next_row();
            let line = self.table.line();
            if !row.map_err(|error| LobsterError::Read { line, error })? {
                return Ok(None);
            }
            let event =
                read(self.table.values(), &self.columns).and_then(|event| scale(event, self.decimals));
            if event.is_err() && !self.has_data && self.is_header() {
                continue;
            }
            self.has_data = true;
            return event.map(Some).map_err(|error| {
                let text = self.table.text();
                let text = String::from_utf8_lossy(&text[..text.len().min(MAX_TEXT_CHARS)]).into_owned();
                LobsterError::Line { line, error, text }
            });
        }
    }

    /// Whether the row is a title or a header: none of its values is a number. Takes the order of the columns from it if it has all names.
    fn is_header(&mut self) -> bool {
        let name = |value: &[u8]| {
            let letters = value.iter().filter(|byte| byte.is_ascii_alphabetic());
            letters.map(|letter| char::from(letter.to_ascii_lowercase())).collect::<String>()
        };
        let is_number = |value: &[u8]| decimal(without_excess_decimals(value), 9).is_some();
        if self.table.values().any(is_number) {
            return false;
        }
        let names: Vec<String> = self.table.values().map(name).collect();
        self.columns = columns_of(&names).unwrap_or(self.columns);
        true
    }
}

impl Iterator for Reader {
    type Item = Result<RecordedEvent, LobsterError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let event = self.read().transpose();
        self.ended = !matches!(event, Some(Ok(_)));
        event
    }
}

/// Reads a whole recording for an instrument with this number of decimals, and counts its messages. So errors in it are reported before
/// anything is started.
///
/// # Errors
/// The file cannot be read to its end, or has no message.
pub fn check(path: &Path, decimals: u8) -> Result<u64, LobsterError> {
    let mut messages = 0;
    for event in Reader::open(path)?.with_price_decimals(decimals) {
        event?;
        messages += 1;
    }
    if messages == 0 {
        return Err(LobsterError::Empty { path: path.display().to_string() });
    }
    Ok(messages)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::io::{Cursor, Write as _};

    const SAMPLE: &str =
        "34200.18960767,1,11885113,21,2238100,1\n34200.2,4,5,100,2236500,-1\r\n36023,7,0,0,-1,-1";

    fn events(file: &str) -> Vec<RecordedEvent> {
        Reader::new(Cursor::new(file.to_owned())).unwrap().map(Result::unwrap).collect()
    }

    #[test]
    fn each_line_is_read_as_an_event() {
        let events = events(SAMPLE);
        let first = RecordedEvent {
            time: Nanos(34_200_189_607_670),
            kind: EventKind::New,
            order: 11_885_113,
            size: 21,
            price: 2_238_100,
            side: Side::Buy,
        };
        assert_eq!(events.len(), 3);
        assert_eq!(events[0], first);
        assert_eq!((events[1].kind, events[1].side), (EventKind::Execution, Side::Sell));
        assert_eq!(events[2].kind, EventKind::Halt);
        let noisy = parse(b"43002.632812672004,3,1,1,100,1").unwrap();
        assert_eq!(noisy.time, Nanos(43_002_632_812_672));
    }

    #[test]
    fn a_recording_is_read_in_every_form_in_which_programs_save_it() {
        let rows = [
            ["34200.5", "1", "11885113", "21", "2238100", "1"],
            ["34201", "3", "11885113", "21", "2238100", "1"],
        ];
        let joined = |separator: &str, end: &str| rows.map(|row| row.join(separator) + end).concat();
        let expected = events(&joined(",", "\n"));
        assert_eq!(expected.len(), 2);
        for file in [
            joined(",", ",null\n"),
            joined(",", ",\r\n") + "\r\n,,,,,,\r\n",
            joined(";", "\r\n"),
            format!("\u{feff}Time,Type,OrderID,Size,Price,Direction\n{}", joined(",", "\n\n")),
            // With a title above the header.
            format!("AMZN, 2012-06-21\n\nTime,Type,Order ID,Size,Price,Direction\n{}", joined(",", "\n")),
            format!(
                "\"Time (s)\";\"Event Type\";\"Order ID\";\"Size\";\"Price\";\"Direction\"\n{}",
                joined(";", "\n")
            ),
            // With the row numbers that pandas writes.
            format!(
                ",Time,Type,Order ID,Size,Price,Direction\n0,{}\n1,{}\n",
                rows[0].join(","),
                rows[1].join(",")
            ),
            "34200.5,1.0,1.1885113E7,21.0,2.2381e+06,1\n3.4201E4,3,11885113.0,2.1e1,2238100,1.0\n".to_owned(),
        ] {
            assert_eq!(events(&file), expected, "{file:?}");
        }
    }

    #[test]
    fn auctions_and_halts_are_read_without_an_order() {
        for (line, kind) in [
            ("34200.1,6,-1,1200,2238100,-1", EventKind::Cross),
            ("36023,7,-1,0,-1,-1,null", EventKind::Halt),
            ("36023,7,0,0,1,0", EventKind::Halt),
        ] {
            let event = parse(line.as_bytes()).unwrap();
            assert_eq!((event.kind, event.order), (kind, 0), "{line}");
        }
    }

    #[test]
    fn a_compressed_file_reads_like_a_plain_one() {
        let dir = tempfile::tempdir().unwrap();
        // The names do not show the compression, since files get renamed.
        let [plain, packed, zipped] = ["m.csv", "m.txt", "m.csv (1)"].map(|name| dir.path().join(name));
        std::fs::write(&plain, SAMPLE).unwrap();
        std::fs::write(&packed, zstd::encode_all(SAMPLE.as_bytes(), 3).unwrap()).unwrap();
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        gzip.write_all(SAMPLE.as_bytes()).unwrap();
        std::fs::write(&zipped, gzip.finish().unwrap()).unwrap();
        let read = |path: &Path| Reader::open(path).unwrap().map(Result::unwrap).collect::<Vec<_>>();
        assert_eq!([read(&packed), read(&zipped)], [read(&plain), read(&plain)]);
        assert_eq!((read(&plain).len(), check(&packed, DECIMALS).unwrap()), (3, 3));
    }

    #[test]
    fn prices_are_converted_to_the_decimals_of_the_traded_instrument() {
        let price = |price: i64, decimals| {
            let row = format!("34200,1,1,1,{price},1");
            let mut reader = Reader::new(Cursor::new(row)).unwrap().with_price_decimals(decimals);
            reader.next().unwrap().map(|event| event.price)
        };
        assert_eq!(price(2_238_100, 2).unwrap(), 22_381);
        assert_eq!(price(2_238_100, 6).unwrap(), 223_810_000);
        let error = price(2_238_150, 2).unwrap_err().to_string();
        assert!(error.contains("line 1") && error.contains("2238150"), "{error}");
    }

    #[test]
    fn the_error_of_an_invalid_line_contains_its_number_its_value_and_the_valid_values() {
        for (bad, words) in [
            ("34200,1,1,1,100", "has 5 values"),
            ("34200,1,1,1,100,1,2,3,4,5,6,7", "orderbook file"),
            ("-1,1,1,1,100,1", "the time \"-1\""),
            ("34200.123456789x,1,1,1,100,1", "the time \"34200.123456789x\""),
            ("34200,8,1,1,100,1", "the type \"8\", which is not one of 1 to 7"),
            ("34200,1,x,1,100,1", "the order id \"x\""),
            ("34200,1,-5,1,100,1", "the order id \"-5\""),
            ("34200,1,1,-1,100,1", "the size \"-1\""),
            ("34200,3,1,0,100,1", "the size \"0\""),
            ("34200,1,1,1,0,1", "the price \"0\""),
            ("34200,1,1,1,1.5,1", "dollars times 10,000"),
            ("34200,1,1,1,\"2,238,100\",1", "the price \"2,238,100\""),
            ("34200,1,1,1,100,0", "1 (buy) or -1 (sell)"),
            ("34200,1,1,1,100,−1", "the direction \"−1\""),
            ("Time,Type,OrderID,Size,Price,Direction", "the time \"Time\""),
        ] {
            let file = format!("34200,1,1,1,100,1\n{bad}\n34201,3,1,1,100,1\n");
            let mut reader = Reader::new(Cursor::new(file)).unwrap();
            assert!(reader.next().unwrap().is_ok());
            let error = reader.next().unwrap().unwrap_err().to_string();
            assert!(error.starts_with("line 2 ") && error.contains(words), "{bad}: {error}");
            assert!(reader.next().is_none());
        }
    }

    #[test]
    fn an_invalid_recording_is_detected_before_anything_is_started() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("m.csv.zst");
        let refused = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            check(&path, DECIMALS).unwrap_err().to_string()
        };
        let mut packed = zstd::encode_all(SAMPLE.repeat(100).as_bytes(), 3).unwrap();
        packed.truncate(packed.len() - 8);
        assert!(refused(&packed).contains("cannot read the recording"));
        assert!(refused(b"\n\n").contains("no message"));
        assert!(refused(b"Time,Type,OrderID,Size,Price,Direction\n").contains("no message"));
        let missing = check(&dir.path().join("none"), DECIMALS).unwrap_err().to_string();
        assert!(missing.contains("none"), "{missing}");
    }

    proptest! {
        #[test]
        fn any_line_is_read_without_a_panic(line in "[-0-9.,xeE\"]{0,60}") {
            let _ = parse(line.as_bytes());
        }
    }
}

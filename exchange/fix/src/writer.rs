//! Writes messages: header, body and trailer, with the right BodyLength(9) and CheckSum(10).

use crate::{SOH, decimal, frame, tags, timestamp, word};
use std::fmt;
use std::io::Write as _;
use std::ops::Range;
use wire::Nanos;

/// The fields of the standard header. They are written in ascending order of tags after the first three.
#[derive(Clone, Copy, Debug)]
pub struct Header<'a> {
    /// BeginString(8).
    pub begin_string: &'a str,
    /// MsgType(35).
    pub msg_type: &'a [u8],
    /// SenderCompID(49).
    pub sender: &'a [u8],
    /// TargetCompID(56).
    pub target: &'a [u8],
    /// MsgSeqNum(34).
    pub seq: u64,
    /// SendingTime(52).
    pub sending_time: Nanos,
    /// For a resent message: its first SendingTime, written as OrigSendingTime(122) with PossDupFlag(43)=Y.
    pub original_sending_time: Option<Nanos>,
    /// PossResend(97)=Y: its content may have been sent under another number.
    pub possible_resend: bool,
}

/// Writes messages into the caller's buffer. After the first messages it allocates nothing.
#[derive(Clone, Debug, Default)]
pub struct Writer {
    /// The body of the message last written.
    body: Vec<u8>,
}

impl Writer {
    /// A writer without allocated memory.
    pub fn new() -> Writer {
        Writer::default()
    }

    /// Appends one message to `out` and returns the bytes that `body` has written.
    pub fn write(
        &mut self,
        out: &mut Vec<u8>,
        header: &Header<'_>,
        body: impl FnOnce(&mut Fields<'_>),
    ) -> &[u8] {
        let written = write_message(out, header, body);
        self.body.clear();
        self.body.extend_from_slice(&out[written]);
        &self.body
    }
}

/// A placeholder for BodyLength(9), filled in once the body is written. It has three digits, which fits a
/// typical report. If the actual length has more or fewer digits, the body has to be shifted.
const LENGTH_PLACEHOLDER: &[u8; 6] = b"9=000\x01";

/// Appends one message to `out`. Returns the range of `out` that holds the fields written by `body`.
pub(crate) fn write_message(
    out: &mut Vec<u8>,
    header: &Header<'_>,
    body: impl FnOnce(&mut Fields<'_>),
) -> Range<usize> {
    let start = out.len();
    let mut fields = Fields { buf: out };
    fields.bytes(tags::BEGIN_STRING, header.begin_string.as_bytes());
    fields.part(LENGTH_PLACEHOLDER);
    let counted_from = fields.buf.len();
    fields.bytes(tags::MSG_TYPE, header.msg_type);
    fields.u64(tags::MSG_SEQ_NUM, header.seq);
    if header.original_sending_time.is_some() {
        fields.bool(tags::POSS_DUP_FLAG, true);
    }
    fields.bytes(tags::SENDER_COMP_ID, header.sender);
    fields.timestamp(tags::SENDING_TIME, header.sending_time);
    fields.bytes(tags::TARGET_COMP_ID, header.target);
    if header.possible_resend {
        fields.bool(tags::POSS_RESEND, true);
    }
    if let Some(at) = header.original_sending_time {
        fields.timestamp(tags::ORIG_SENDING_TIME, at);
    }
    let body_at = fields.buf.len();
    body(&mut fields);
    let body_len = out.len() - body_at;
    close_message(out, start, counted_from);
    let end = out.len() - frame::TRAILER_LEN;
    end - body_len..end
}

/// Fills in BodyLength(9), which counts from `counted_from` on, and appends CheckSum(10).
fn close_message(out: &mut Vec<u8>, start: usize, counted_from: usize) {
    let mut text = itoa::Buffer::new();
    let (digits, placeholder) =
        (text.format(out.len() - counted_from).as_bytes(), counted_from - 4..counted_from - 1);
    if digits.len() == placeholder.len() {
        out[placeholder].copy_from_slice(digits);
    } else {
        out.splice(placeholder, digits.iter().copied());
    }
    let sum = frame::check_sum(&out[start..]);
    out.extend_from_slice(&[b'1', b'0', b'=', b'0' + sum / 100, b'0' + sum / 10 % 10, b'0' + sum % 10, SOH]);
}

/// Appends fields. A separator within a value becomes `?`, so a value never ends its field early. An empty
/// value writes no field, since FIX has no empty fields.
#[derive(Debug)]
pub struct Fields<'a> {
    buf: &'a mut Vec<u8>,
}

impl<'a> Fields<'a> {
    /// Appends to `buf`.
    pub fn new(buf: &'a mut Vec<u8>) -> Fields<'a> {
        Fields { buf }
    }

    /// Writes `tag=`. Callers pass constant tags, so after inlining the digits are computed at compile time.
    #[inline(always)]
    fn tag(&mut self, tag: u32) {
        let (digits, zeros) = word::digits(u64::from(tag) % word::NUMBER_LIMIT);
        if (1..word::LEN).contains(&zeros) && u64::from(tag) < word::NUMBER_LIMIT {
            let len = word::LEN - zeros;
            self.word(digits >> (8 * zeros) | u64::from(b'=') << (8 * len), len + 1);
        } else {
            decimal::write_u64(self.buf, tag.into());
            self.buf.push(b'=');
        }
    }

    #[inline]
    fn word(&mut self, text: u64, len: usize) {
        word::append(self.buf, text, len);
    }

    /// Writes a field from bytes, or nothing if `value` is empty.
    #[inline(always)]
    pub fn bytes(&mut self, tag: u32, value: &[u8]) {
        if !value.is_empty() {
            self.tag(tag);
            // Many values are one constant character, for which the compiler reduces this to a single store.
            match *value {
                [byte] if byte != SOH => self.part(&[byte, SOH]),
                _ => self.value(value),
            }
        }
    }

    /// Writes a value and its terminating SOH, replacing any embedded SOH with `?`.
    fn value(&mut self, value: &[u8]) {
        let clean = |byte: u8| if byte == SOH { b'?' } else { byte };
        if value.len() < word::LEN {
            let text = value.iter().rfold(u64::from(SOH), |text, byte| text << 8 | u64::from(clean(*byte)));
            return self.word(text, value.len() + 1);
        }
        let at = self.buf.len();
        self.buf.extend_from_slice(value);
        self.close(at + word::find(value, 0, SOH));
    }

    /// Writes a string field, or nothing if `value` is empty.
    #[inline(always)]
    pub fn str(&mut self, tag: u32, value: &str) {
        self.bytes(tag, value.as_bytes());
    }

    /// Formatted text: `fields.text(tags::TEXT, format_args!("{a} of {b}"))`.
    pub fn text(&mut self, tag: u32, value: fmt::Arguments<'_>) {
        let start = self.buf.len();
        self.tag(tag);
        let at = self.buf.len();
        // Writing into a Vec cannot fail; a Display that fails leaves its text short.
        let _ = self.buf.write_fmt(value);
        if self.buf.len() == at {
            return self.buf.truncate(start);
        }
        self.close(at);
    }

    /// Terminates a field, after replacing any SOH from offset `at` onwards with `?`.
    fn close(&mut self, at: usize) {
        for b in &mut self.buf[at..] {
            if *b == SOH {
                *b = b'?';
            }
        }
        self.buf.push(SOH);
    }

    /// Writes an unsigned integer field.
    #[inline(always)]
    pub fn u64(&mut self, tag: u32, value: u64) {
        self.tag(tag);
        decimal::write_u64(self.buf, value);
        self.buf.push(SOH);
    }

    /// Writes a signed integer field.
    #[inline(always)]
    pub fn i64(&mut self, tag: u32, value: i64) {
        self.decimal(tag, value, 0);
    }

    /// Writes a field of one ASCII character.
    #[inline(always)]
    pub fn char(&mut self, tag: u32, value: char) {
        let mut utf8 = [0; 4];
        self.bytes(tag, value.encode_utf8(&mut utf8).as_bytes());
    }

    /// Writes a boolean field as `Y` or `N`.
    #[inline(always)]
    pub fn bool(&mut self, tag: u32, value: bool) {
        self.bytes(tag, if value { b"Y" } else { b"N" });
    }

    /// Writes `value` / 10^`decimals` with exactly `decimals` decimal places.
    #[inline(always)]
    pub fn decimal(&mut self, tag: u32, value: impl Into<i128>, decimals: u8) {
        self.tag(tag);
        decimal::write_scaled(self.buf, value, decimals);
        self.buf.push(SOH);
    }

    /// Writes the average price `notional / quantity`; see [`decimal::write_average`].
    pub fn average(&mut self, tag: u32, notional: u128, quantity: u64, price_decimals: u8, decimals: u8) {
        self.tag(tag);
        decimal::write_average(self.buf, notional, quantity, price_decimals, decimals);
        self.buf.push(SOH);
    }

    /// Writes a UTCTimestamp field with millisecond precision.
    #[inline(always)]
    pub fn timestamp(&mut self, tag: u32, value: Nanos) {
        self.tag(tag);
        timestamp::write(self.buf, value);
        self.buf.push(SOH);
    }

    /// Appends already encoded bytes, which need not end on a field boundary.
    #[inline]
    pub(crate) fn part(&mut self, bytes: &[u8]) {
        self.buf.extend_from_slice(bytes);
    }

    /// Appends already encoded fields, each terminated by SOH.
    pub fn raw(&mut self, fields: &[u8]) {
        debug_assert!(fields.is_empty() || fields.last() == Some(&SOH), "raw fields end with SOH");
        self.buf.extend_from_slice(fields);
    }
}

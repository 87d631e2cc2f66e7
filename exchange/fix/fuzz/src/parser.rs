//! Parses any bytes, as a stream and as the body of a message. Nothing panics, and a naive parser reads the
//! same.

use fix::{FieldTable, SOH, Scan, Version, frame, scan, tags};

/// The longest message, in bytes.
const MAX_MESSAGE_BYTES: usize = 600;

/// Parses the bytes as they are, and then as a body in a correct frame. `|` stands for the separator too,
/// since fuzzers find it more easily.
pub fn run(bytes: &[u8]) {
    let bytes: Vec<u8> = bytes.iter().map(|b| if *b == b'|' { SOH } else { *b }).collect();
    stream(&bytes);
    fields(&bytes);
    let mut framed = format!("8=FIX.4.4\x019={}\x01", bytes.len() + 6).into_bytes();
    framed.extend_from_slice(b"35=D\x01");
    framed.extend_from_slice(&bytes);
    framed.push(SOH);
    let sum = frame::check_sum(&framed);
    framed.extend_from_slice(format!("10={sum:03}\x01").as_bytes());
    assert_eq!(scan(&framed, framed.len()), Scan::Message { len: framed.len() });
    fields(&framed);
}

/// Scans to the end, as a session does.
fn stream(mut rest: &[u8]) {
    while !rest.is_empty() {
        let found = scan(rest, MAX_MESSAGE_BYTES);
        let naive = naive_message_len(rest);
        let skip = match found {
            Scan::Incomplete => {
                assert_eq!(naive, None, "there is a complete message");
                return;
            }
            Scan::Message { len } => {
                assert_eq!(naive, Some(len));
                len
            }
            Scan::Garbled { skip, .. } => {
                assert_eq!(naive, None, "there is a complete message");
                skip
            }
        };
        assert!((1..=rest.len()).contains(&skip), "{found:?} of {}", rest.len());
        rest = &rest[skip..];
    }
}

/// The length of the message at the start, if there is one.
fn naive_message_len(bytes: &[u8]) -> Option<usize> {
    let mut fields = bytes.split(|b| *b == SOH);
    let (first, second) = (fields.next()?, fields.next()?);
    let length = second.strip_prefix(b"9=")?;
    let good = first.starts_with(b"8=FIX") && first.len() < 20 && (1..=9).contains(&length.len());
    let length: usize =
        std::str::from_utf8(length).ok().filter(|text| good && !text.starts_with('+'))?.parse().ok()?;
    let body_at = first.len() + second.len() + 2;
    let (body, trailer) =
        (bytes.get(body_at..body_at + length)?, bytes.get(body_at + length..body_at + length + 7)?);
    let sum = bytes[..body_at + length].iter().map(|b| u32::from(*b)).sum::<u32>() % 256;
    let whole = body.starts_with(b"35=")
        && body.len() >= 5
        && body.ends_with(&[SOH])
        && body_at + length + 7 <= MAX_MESSAGE_BYTES;
    (whole && trailer == format!("10={sum:03}\x01").as_bytes()).then_some(body_at + length + 7)
}

/// Parses, looks at every field in every way, and lets every version judge.
fn fields(bytes: &[u8]) {
    let mut table = FieldTable::new();
    let message = table.parse(bytes);
    let read: Vec<_> = message.fields().collect();
    assert_eq!(read, naive_fields(bytes));
    for (tag, _) in read {
        let _ = (message.u64(tag), message.char(tag), message.str(tag), message.bool(tag));
        let _ = (message.decimal(tag, 2), message.timestamp(tag), message.date(tag), message.get(tag));
    }
    let _ = (message.check_structure(), message.seq());
    for version in Version::ALL {
        if let Err(error) = version.dictionary().check(&message) {
            assert!(!error.to_string().is_empty());
        }
    }
}

/// Fields `tag=value` up to the next separator. A data field has the length of the field before it, if a
/// separator follows there.
fn naive_fields(bytes: &[u8]) -> Vec<(u32, &[u8])> {
    let mut fields = Vec::new();
    let mut rest = bytes;
    let mut data: Option<(u32, usize)> = None;
    while !rest.is_empty() {
        let end = rest.iter().position(|b| *b == SOH).unwrap_or(rest.len());
        let (tag, value_at) = match rest[..end].iter().position(|b| *b == b'=') {
            None => (0, end),
            Some(at) => {
                let name = &rest[..at];
                let digits = name.len() <= 9 && name.iter().all(u8::is_ascii_digit);
                let number =
                    std::str::from_utf8(name).ok().filter(|_| digits).and_then(|name| name.parse().ok());
                (number.unwrap_or(0), at + 1)
            }
        };
        let counted = data.take().filter(|(data_tag, _)| *data_tag == tag).and_then(|(_, len)| {
            let end = value_at.checked_add(len)?;
            (rest.get(end) == Some(&SOH)).then_some(end)
        });
        let end = counted.unwrap_or(end);
        let value = &rest[value_at..end];
        let number = std::str::from_utf8(value).ok().filter(|text| text.bytes().all(|b| b.is_ascii_digit()));
        data = tags::data_field_of(tag).zip(number.and_then(|text| text.parse().ok()));
        fields.push((tag, value));
        rest = rest.get(end + 1..).unwrap_or_default();
    }
    fields
}

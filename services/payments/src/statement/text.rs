//! From the bytes of a file to its text: encodings, byte order marks and line ends as programs write them.

use super::{MAX_FILE_LEN, StatementError};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// Beginnings of files that are no text, and what to do with them.
const NO_TEXT: [(&[u8], &str); 5] = [
    (b"\x1f\x8b", "this is a compressed file (gzip): unpack it first"),
    (b"%PDF", "this is a PDF: download the statement as camt.053, MT940, BAI2 or CSV"),
    (b"\xd0\xcf\x11\xe0", "this is a spreadsheet (XLS): save it as CSV"),
    (b"7z\xbc\xaf", "this is a compressed file (7z): unpack it first"),
    (b"Rar!", "this is a compressed file (RAR): unpack it first"),
];
/// How much of a file is looked at to find its kind.
const HEAD: usize = 4096;

/// The text of a file, with `\n` at the end of each line.
///
/// # Errors
/// The file is empty, too long, or no text.
pub fn decode(bytes: &[u8]) -> Result<String, StatementError> {
    if bytes.len() > MAX_FILE_LEN {
        let most = MAX_FILE_LEN >> 20;
        return Err(StatementError::new(format!("the file is longer than {most} MiB: split it")));
    }
    if let Some((_, remedy)) = NO_TEXT.iter().find(|(magic, _)| bytes.starts_with(magic)) {
        return Err(StatementError::new(*remedy));
    }
    if bytes.starts_with(b"PK\x03\x04") {
        let is_sheet = bytes.windows(3).any(|window| window == b"xl/");
        let remedy = if is_sheet {
            "this is a spreadsheet (XLSX): save it as CSV"
        } else {
            "this is a compressed file (ZIP): unpack it first"
        };
        return Err(StatementError::new(remedy));
    }
    let (text, _) = encoding(bytes).decode_with_bom_removal(bytes);
    let text = text.trim_start_matches('\u{feff}');
    if text.trim().is_empty() {
        return Err(StatementError::new("the file is empty"));
    }
    let head = text.trim_start().get(..16).unwrap_or_default().to_ascii_lowercase();
    if head.starts_with("<!doctype html") || head.starts_with("<html") {
        return Err(StatementError::new(
            "this is a web page and no statement: log in again and repeat the download",
        ));
    }
    if let Some(line) = text.lines().position(|line| line.contains('\0')) {
        return Err(StatementError::at(line + 1, "this is no text, or the file is damaged"));
    }
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.to_owned() })
}

/// The encoding by the byte order mark, by the zeros of UTF-16, by the XML declaration; else UTF-8 if it is
/// valid, and the encoding of Western Windows if it is not.
fn encoding(bytes: &[u8]) -> &'static Encoding {
    if let Some((encoding, _)) = Encoding::for_bom(bytes) {
        return encoding;
    }
    let head = &bytes[..bytes.len().min(HEAD)];
    let zeros = |from: usize| head.iter().skip(from).step_by(2).filter(|byte| **byte == 0).count();
    let half = head.len() / 2;
    if half > 0 && zeros(1) * 10 > half * 9 {
        return UTF_16LE;
    }
    if half > 0 && zeros(0) * 10 > half * 9 {
        return UTF_16BE;
    }
    if std::str::from_utf8(bytes).is_ok() {
        return UTF_8;
    }
    declared(head).filter(|encoding| *encoding != UTF_8).unwrap_or(WINDOWS_1252)
}

/// The encoding that an XML declaration names.
fn declared(head: &[u8]) -> Option<&'static Encoding> {
    let head = String::from_utf8_lossy(head);
    let declaration = head.trim_start().strip_prefix("<?xml")?.split("?>").next()?;
    let (_, value) = declaration.split_once("encoding")?;
    Encoding::for_label(value.split(['"', '\'']).nth(1)?.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_in_every_encoding() {
        let text = "Müller;1\nZoë;2\n";
        let utf16 = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
        let latin: Vec<u8> = text.chars().map(|c| u8::try_from(u32::from(c)).expect("Latin-1")).collect();
        let with = |mark: &[u8], rest: &[u8]| [mark, rest].concat();
        for bytes in [
            text.as_bytes().to_vec(),
            with(b"\xef\xbb\xbf", text.as_bytes()),
            with(b"\xff\xfe", &utf16(u16::to_le_bytes)),
            with(b"\xfe\xff", &utf16(u16::to_be_bytes)),
            utf16(u16::to_le_bytes),
            latin,
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok(text), "{bytes:?}");
        }
    }

    #[test]
    fn a_file_that_is_no_text_is_refused_with_the_remedy() {
        for (bytes, remedy) in [
            (&b"PK\x03\x04....xl/workbook.xml"[..], "save it as CSV"),
            (b"PK\x03\x04....statement.xml", "unpack"),
            (b"%PDF-1.7", "PDF"),
            (b"<!DOCTYPE html><html>", "log in again"),
            (b" \r\n", "empty"),
            (b"a\nb\0c\n\xc3\x28 more text than zeros", "line 2"),
        ] {
            let error = decode(bytes).expect_err(remedy).to_string();
            assert!(error.contains(remedy), "{remedy:?} is not in {error:?}");
        }
    }
}

//! Decodes a file to UTF-8 text: detects its encoding, strips byte order marks, and normalises line endings.

use super::{MAX_FILE_LEN, StatementError};
use encoding_rs::{Decoder, Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use std::io::{self, BufRead, Read, Seek, SeekFrom};

/// The magic bytes of common binary formats, each with advice for the user.
const NO_TEXT: [(&[u8], &str); 5] = [
    (b"\x1f\x8b", "this is a compressed file (gzip): unpack it first"),
    (b"%PDF", "this is a PDF: download the statement as camt.053, MT940, BAI2 or CSV"),
    (b"\xd0\xcf\x11\xe0", "this is a spreadsheet (XLS): save it as CSV"),
    (b"7z\xbc\xaf", "this is a compressed file (7z): unpack it first"),
    (b"Rar!", "this is a compressed file (RAR): unpack it first"),
];
/// How many leading bytes are examined for UTF-16 or an XML encoding declaration.
const SAMPLE_LEN: usize = 4096;
/// How many bytes are read at a time.
const BLOCK_LEN: u64 = 64 << 10;
/// How many leading bytes of text are used to detect the statement format.
const HEAD_LEN: usize = 256 << 10;

/// A seekable input. Detecting the encoding and the number format each takes an extra pass over the whole
/// file.
pub trait Source: Read + Seek {}

impl<T: Read + Seek> Source for T {}

/// A file whose encoding is known. It is read as a stream, and never held in memory.
pub struct Text<'a> {
    source: &'a mut dyn Source,
    encoding: &'static Encoding,
    head: String,
}

impl<'a> Text<'a> {
    /// Finds the encoding of a file.
    ///
    /// # Errors
    /// The file is empty, too long, not text, or cannot be read.
    pub fn open(source: &'a mut dyn Source) -> Result<Self, StatementError> {
        if source.seek(SeekFrom::End(0))? > MAX_FILE_LEN {
            let most = MAX_FILE_LEN >> 30;
            return Err(StatementError::new(format!("the file is longer than {most} GiB: split it")));
        }
        source.rewind()?;
        let mut sample = Vec::new();
        read_block(source, &mut sample)?;
        reject_binary(&sample)?;
        let encoding = encoding(&sample, source)?;
        let mut text = Self { source, encoding, head: String::new() };
        let mut head = String::new();
        let mut reader = text.reader()?;
        while head.len() < HEAD_LEN && reader.refill()? {
            head.push_str(if head.is_empty() { reader.text.trim_start() } else { &reader.text });
        }
        if head.is_empty() {
            return Err(StatementError::new("the file is empty"));
        }
        let start = head.get(..14).unwrap_or_default().to_ascii_lowercase();
        if start.starts_with("<!doctype html") || start.starts_with("<html") {
            return Err(StatementError::new(
                "this is a web page and no statement: log in again and repeat the download",
            ));
        }
        text.head = head;
        Ok(text)
    }

    /// The beginning of the text, without leading blanks.
    #[must_use]
    pub fn head(&self) -> &str {
        &self.head
    }

    /// Reads the text from its start.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn reader(&mut self) -> Result<TextReader<'_>, StatementError> {
        self.source.rewind()?;
        Ok(TextReader {
            source: self.source,
            decoder: Some(self.encoding.new_decoder_with_bom_removal()),
            bytes: Vec::new(),
            text: String::new(),
            consumed: 0,
            line: 1,
            last: None,
        })
    }

    /// Calls `visit` with each line and its number.
    pub(super) fn for_each_line(
        &mut self,
        mut visit: impl FnMut(usize, &str) -> Result<(), StatementError>,
    ) -> Result<(), StatementError> {
        let mut reader = self.reader()?;
        let (mut line, mut number) = (String::new(), 0);
        while reader.read_line(&mut line)? > 0 {
            number += 1;
            visit(number, line.strip_suffix('\n').unwrap_or(&line))?;
            line.clear();
        }
        Ok(())
    }
}

/// The text of a file in UTF-8, with `\n` at the end of each line.
pub struct TextReader<'a> {
    source: &'a mut dyn Source,
    /// `None` after the end of the file.
    decoder: Option<Decoder>,
    bytes: Vec<u8>,
    text: String,
    consumed: usize,
    /// The line in which the next block begins.
    line: usize,
    /// The last character of the previous block, before line endings were normalised. It detects a CRLF split
    /// across blocks.
    last: Option<char>,
}

impl TextReader<'_> {
    /// Whether what was read so far ends with a line break.
    pub(super) fn is_at_line_start(&self) -> bool {
        matches!(self.last, Some('\n' | '\r'))
    }

    /// Decodes the next block, which may yield no text. `false` at the end of the file.
    fn refill(&mut self) -> Result<bool, StatementError> {
        let Some(decoder) = &mut self.decoder else { return Ok(false) };
        self.bytes.clear();
        let is_end = read_block(self.source, &mut self.bytes)? == 0;
        self.text.clear();
        self.consumed = 0;
        self.text.reserve(decoder.max_utf8_buffer_length(self.bytes.len()).unwrap_or_default());
        // The result can be ignored: the reserved capacity fits the whole block, and malformed bytes become
        // U+FFFD.
        let _ = decoder.decode_to_string(&self.bytes, &mut self.text, is_end);
        if is_end {
            self.decoder = None;
        }
        let skipped = match self.last {
            None => self.text.len() - self.text.trim_start_matches('\u{feff}').len(),
            Some('\r') => usize::from(self.text.starts_with('\n')),
            Some(_) => 0,
        };
        self.last = self.text.chars().next_back().or(self.last);
        self.text.drain(..skipped);
        if memchr::memchr(b'\r', self.text.as_bytes()).is_some() {
            self.text = self.text.replace("\r\n", "\n").replace('\r', "\n");
        }
        let bytes = self.text.as_bytes();
        if let Some(at) = memchr::memchr(0, bytes) {
            let line = self.line + count_line_breaks(&bytes[..at]);
            return Err(StatementError::at(line, "this is not text, or the file is damaged"));
        }
        self.line += count_line_breaks(bytes);
        Ok(true)
    }
}

impl BufRead for TextReader<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.consumed == self.text.len() && self.refill().map_err(io::Error::other)? {}
        Ok(&self.text.as_bytes()[self.consumed..])
    }

    fn consume(&mut self, count: usize) {
        self.consumed += count;
    }
}

impl Read for TextReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

pub(super) fn count_line_breaks(bytes: &[u8]) -> usize {
    memchr::memchr_iter(b'\n', bytes).count()
}

fn read_block(source: &mut dyn Source, bytes: &mut Vec<u8>) -> io::Result<usize> {
    source.take(BLOCK_LEN).read_to_end(bytes)
}

fn reject_binary(sample: &[u8]) -> Result<(), StatementError> {
    if let Some((_, remedy)) = NO_TEXT.iter().find(|(magic, _)| sample.starts_with(magic)) {
        return Err(StatementError::new(*remedy));
    }
    if sample.starts_with(b"PK\x03\x04") {
        let is_sheet = sample.windows(3).any(|window| window == b"xl/");
        return Err(StatementError::new(if is_sheet {
            "this is a spreadsheet (XLSX): save it as CSV"
        } else {
            "this is a compressed file (ZIP): unpack it first"
        }));
    }
    Ok(())
}

/// Detects the encoding. It tries, in order: a byte order mark, UTF-16's pattern of zero bytes, valid UTF-8,
/// and the XML declaration. The fallback is Windows-1252.
fn encoding(sample: &[u8], source: &mut dyn Source) -> io::Result<&'static Encoding> {
    if let Some((encoding, _)) = Encoding::for_bom(sample) {
        return Ok(encoding);
    }
    let head = &sample[..sample.len().min(SAMPLE_LEN)];
    let zeros = |from: usize| head.iter().skip(from).step_by(2).filter(|byte| **byte == 0).count();
    let half = head.len() / 2;
    Ok(if half > 0 && zeros(1) * 10 > half * 9 {
        UTF_16LE
    } else if half > 0 && zeros(0) * 10 > half * 9 {
        UTF_16BE
    } else if is_utf8(source)? {
        UTF_8
    } else {
        declared(head).filter(|encoding| *encoding != UTF_8).unwrap_or(WINDOWS_1252)
    })
}

fn is_utf8(source: &mut dyn Source) -> io::Result<bool> {
    source.rewind()?;
    let mut bytes = Vec::new();
    while read_block(source, &mut bytes)? > 0 {
        let valid = match std::str::from_utf8(&bytes) {
            Ok(text) => text.len(),
            // The block ends in the middle of a character, so keep those bytes for the next block.
            Err(error) if error.error_len().is_none() => error.valid_up_to(),
            Err(_) => return Ok(false),
        };
        bytes.drain(..valid);
    }
    Ok(bytes.is_empty())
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

    fn decode(bytes: &[u8]) -> Result<String, StatementError> {
        let mut decoded = String::new();
        Text::open(&mut io::Cursor::new(bytes))?.reader()?.read_to_string(&mut decoded)?;
        Ok(decoded)
    }

    #[test]
    fn characters_and_line_ends_may_span_two_blocks() {
        let block = usize::try_from(BLOCK_LEN).expect("it is small");
        for filler in block - 6..=block {
            let text = format!("{}€\r\nZoë\r\n", "a".repeat(filler));
            assert_eq!(decode(text.as_bytes()), Ok(text.replace('\r', "")));
        }
        let late_latin = [&b"a\n".repeat(HEAD_LEN)[..], b"Zo\xeb"].concat();
        assert!(decode(&late_latin).is_ok_and(|text| text.ends_with("Zoë")));
        let late_zero = [&b"a\n".repeat(HEAD_LEN)[..], b"\0"].concat();
        assert_eq!(decode(&late_zero).map_err(|error| error.line), Err(Some(HEAD_LEN + 1)));
    }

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

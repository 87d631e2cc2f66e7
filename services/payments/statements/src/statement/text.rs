//! Decodes a file to UTF-8 text, and normalises line endings. The encoding is that of a byte order mark, the user's
//! option or an XML declaration, and otherwise UTF-8.

use super::{MAX_FILE_LEN, Spelling, StatementError};
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, WINDOWS_1252};
use std::fs::File;
use std::io::{self, BufRead, Read, Seek, SeekFrom};
use std::path::Path;

/// The magic bytes of common binary formats, each with advice for the user.
const NO_TEXT: [(&[u8], &str); 5] = [
    (b"\x1f\x8b", "this is a compressed file (gzip): unpack it first"),
    (b"%PDF", "this is a PDF: download the statement as camt.053, MT940, BAI2 or CSV"),
    (b"\xd0\xcf\x11\xe0", "this is a spreadsheet (XLS): save it as CSV"),
    (b"7z\xbc\xaf", "this is a compressed file (7z): unpack it first"),
    (b"Rar!", "this is a compressed file (RAR): unpack it first"),
];
/// The longest row of CSV, and the longest line of MT940 and BAI2.
pub(super) const MAX_LINE_LEN: u64 = 1 << 20;
/// How many bytes are read at a time.
const BLOCK_LEN: u64 = 64 << 10;
/// How many leading bytes of text are used to detect the statement format.
const HEAD_LEN: u64 = 256 << 10;

/// An input whose beginning can be read again, once that has shown its format.
pub trait Source: Read + Seek {}

impl<T: Read + Seek> Source for T {}

/// Opens a file. A pipe cannot be read twice, so it is held in memory.
///
/// # Errors
/// The file cannot be read.
pub fn open_file(path: &Path) -> Result<Box<dyn Source>, StatementError> {
    let (file, mut bytes) = (File::open(path)?, Vec::new());
    if file.metadata()?.is_file() {
        return Ok(Box::new(file));
    }
    file.take(MAX_FILE_LEN + 1).read_to_end(&mut bytes)?;
    Ok(Box::new(io::Cursor::new(bytes)))
}

/// A file whose encoding is known. It is read as a stream, and never held in memory.
pub struct Text<'a> {
    source: &'a mut dyn Source,
    /// `None` if nothing names the encoding.
    encoding: Option<&'static Encoding>,
    pub(super) spelling: Spelling,
    head: String,
}

impl<'a> Text<'a> {
    /// Reads the beginning of a file.
    ///
    /// # Errors
    /// The file is empty, too long, not text, or cannot be read.
    pub fn open(source: &'a mut dyn Source, spelling: Spelling) -> Result<Self, StatementError> {
        if source.seek(SeekFrom::End(0))? > MAX_FILE_LEN {
            let most = MAX_FILE_LEN >> 30;
            return Err(StatementError::new(format!("the file is longer than {most} GiB: split it")));
        }
        source.rewind()?;
        let mut sample = Vec::new();
        source.take(HEAD_LEN).read_to_end(&mut sample)?;
        reject_binary(&sample)?;
        let encoding = Encoding::for_bom(&sample)
            .map(|(marked, _)| marked)
            .or(spelling.encoding)
            .or_else(|| declared(&sample));
        let head = encoding
            .unwrap_or(UTF_8)
            .decode(&sample)
            .0
            .trim_start_matches('\u{feff}')
            .trim_start()
            .replace('\r', "\n");
        if head.contains('\0') {
            return Err(not_text(
                1 + count_line_breaks(sample.split(|byte| *byte == 0).next().unwrap_or(&[])),
            ));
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
        Ok(Self { source, encoding, spelling, head })
    }

    /// For MT940 and BAI2, which declare no encoding and are read unattended. A statistical detector could choose
    /// another code page for a file that was read before, and its stored hash would no longer show the duplicate.
    pub(super) fn allow_windows_1252(&mut self) -> Result<&mut Self, StatementError> {
        if self.encoding.is_none() && io::copy(&mut self.reader()?, &mut io::sink()).is_err() {
            self.encoding = Some(WINDOWS_1252);
        }
        Ok(self)
    }

    pub(super) fn encoding_name(&self) -> &'static str {
        self.encoding.unwrap_or(UTF_8).name()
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
            decoder: Some(self.encoding.unwrap_or(UTF_8).new_decoder_with_bom_removal()),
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
        while reader.by_ref().take(MAX_LINE_LEN).read_line(&mut line)? > 0 {
            number += 1;
            if line.len() as u64 == MAX_LINE_LEN {
                return Err(StatementError::at(
                    number,
                    "this line is longer than a megabyte: get the file again",
                ));
            }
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
    /// Decodes the next block, which may yield no text. `false` at the end of the file.
    fn refill(&mut self) -> Result<bool, StatementError> {
        let Some(decoder) = &mut self.decoder else { return Ok(false) };
        self.bytes.clear();
        let is_end = self.source.take(BLOCK_LEN).read_to_end(&mut self.bytes)? == 0;
        self.text.clear();
        self.consumed = 0;
        self.text.reserve(decoder.max_utf8_buffer_length(self.bytes.len()).unwrap_or_default());
        let (result, _) = decoder.decode_to_string_without_replacement(&self.bytes, &mut self.text, is_end);
        let encoding = decoder.encoding().name();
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
            return Err(not_text(self.line + count_line_breaks(&bytes[..at])));
        }
        self.line += count_line_breaks(bytes);
        if result != DecoderResult::InputEmpty {
            let cause = format!(
                "this line is not in {encoding}: save the whole file as UTF-8, or name its encoding, as in --encoding FILE=windows-1252"
            );
            return Err(StatementError::at(self.line, cause));
        }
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

fn not_text(line: usize) -> StatementError {
    StatementError::at(
        line,
        "this is not text, or the file is damaged. UTF-16 needs a byte order mark, or --encoding FILE=utf-16le",
    )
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

/// The encoding that an XML declaration names.
fn declared(head: &[u8]) -> Option<&'static Encoding> {
    let head = String::from_utf8_lossy(head);
    let declaration = head.trim_start().strip_prefix("<?xml")?.split("?>").next()?;
    let (_, value) = declaration.split_once("encoding")?;
    // The declaration was readable as ASCII, so one that says UTF-16 is left over from an earlier form of the file.
    Encoding::for_label(value.split(['"', '\'']).nth(1)?.as_bytes()).map(Encoding::output_encoding)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(bytes: &[u8]) -> Result<String, StatementError> {
        let mut decoded = String::new();
        Text::open(&mut io::Cursor::new(bytes), Spelling::default())?
            .reader()?
            .read_to_string(&mut decoded)?;
        Ok(decoded)
    }

    #[test]
    fn characters_and_line_ends_may_span_two_blocks() {
        let block = usize::try_from(BLOCK_LEN).expect("it is small");
        for filler in block - 6..=block {
            let text = format!("{}€\r\nZoë\r\n", "a".repeat(filler));
            assert_eq!(decode(text.as_bytes()), Ok(text.replace('\r', "")));
        }
        for late in [&b"Zo\xeb"[..], b"Zo\xeb\n", b"\0"] {
            let bytes = [&"ë\n".repeat(300_000).into_bytes(), late].concat();
            assert_eq!(decode(&bytes).map_err(|error| error.line), Err(Some(300_001)));
        }
    }

    #[test]
    fn a_text_is_the_same_in_every_encoding() {
        let text = "Müller;1\nZoë;2\n";
        let utf16 = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
        let with = |mark: &[u8], rest: &[u8]| [mark, rest].concat();
        for bytes in [
            text.as_bytes().to_vec(),
            with(b"\xef\xbb\xbf", text.as_bytes()),
            with(b"\xff\xfe", &utf16(u16::to_le_bytes)),
            with(b"\xfe\xff", &utf16(u16::to_be_bytes)),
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
            (b"M\xfcller", "--encoding"),
            (b"a\nb\0c\n\xc3\x28 more text than zeros", "line 2"),
        ] {
            let error = decode(bytes).expect_err(remedy).to_string();
            assert!(error.contains(remedy), "{remedy:?} is not in {error:?}");
        }
    }
}

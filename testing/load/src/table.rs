//! A table of numbers in the forms in which programs save it: compressed or not, with commas or semicolons, quotes, blank lines.

use flate2::read::MultiGzDecoder;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

/// Bytes at the beginning of a file that determine its format.
const HEAD: u64 = 8 << 10;
/// The longest accepted line, so that a file of another kind cannot fill the memory. Lines of orderbook files with many levels have some
/// thousand characters.
const LONGEST_LINE: usize = 64 << 10;
/// The possible separators, the most common one first.
const SEPARATORS: [u8; 3] = *b",;\t";
const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

/// Why a file cannot be read as a table.
#[derive(Debug, thiserror::Error)]
pub enum TableError {
    /// The file cannot be read, or its compression is damaged.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The format is not supported.
    #[error("it is {form}: {remedy}")]
    Form {
        /// The format.
        form: &'static str,
        /// What the user can do.
        remedy: &'static str,
    },
    /// A line is longer than any line of a table.
    #[error("a line has more than {LONGEST_LINE} characters: this is not a table")]
    LineTooLong,
}

/// A file that is read row by row, with a small buffer.
pub struct Table {
    input: BufReader<Box<dyn Read>>,
    separator: u8,
    /// The number of the last line, from 1, and its text.
    line: u64,
    text: Vec<u8>,
    /// The last line ended with a carriage return: a line feed directly after it belongs to the same line end.
    ended_with_cr: bool,
}

impl std::fmt::Debug for Table {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Table").field("line", &self.line).finish_non_exhaustive()
    }
}

/// The first bytes of an input, and the whole input.
fn peek(mut input: Box<dyn Read>) -> io::Result<(Vec<u8>, Box<dyn Read>)> {
    let mut head = Vec::new();
    input.by_ref().take(HEAD).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(input))))
}

impl Table {
    /// Opens a file. Its first bytes determine the compression, not its name.
    ///
    /// # Errors
    /// The file cannot be read, or is no text.
    pub fn open(path: &Path) -> Result<Self, TableError> {
        let (head, input) = peek(Box::new(File::open(path)?))?;
        if head.starts_with(b"\x28\xB5\x2F\xFD") {
            return Self::new(zstd::Decoder::new(input)?);
        }
        if head.starts_with(b"\x1F\x8B") {
            return Self::new(MultiGzDecoder::new(input));
        }
        Self::new(input)
    }

    /// Reads an uncompressed input.
    ///
    /// # Errors
    /// The input cannot be read, or is no text.
    pub fn new(input: impl Read + 'static) -> Result<Self, TableError> {
        let (head, input) = peek(Box::new(input))?;
        refuse_other_forms(&head)?;
        let text = head.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&head);
        let first =
            text.split(|byte| matches!(byte, b'\n' | b'\r')).find(|line| !line.trim_ascii().is_empty());
        let first = first.unwrap_or_default();
        let separator = match first.strip_prefix(b"sep=") {
            Some([separator, ..]) => *separator,
            _ => separator_of(first),
        };
        Ok(Self { input: BufReader::new(input), separator, line: 0, text: Vec::new(), ended_with_cr: false })
    }

    /// Reads the next line that has a value. Returns false after the last one.
    ///
    /// # Errors
    /// The input cannot be read.
    pub fn next_row(&mut self) -> Result<bool, TableError> {
        while self.next_line()? {
            if self.line == 1 && self.text.starts_with(BYTE_ORDER_MARK) {
                self.text.drain(..BYTE_ORDER_MARK.len());
            }
            // A line that sets the separator for Excel.
            if !self.text.starts_with(b"sep=") && self.values().any(|value| !value.is_empty()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn next_line(&mut self) -> Result<bool, TableError> {
        self.text.clear();
        loop {
            let bytes = self.input.fill_buf()?;
            if std::mem::take(&mut self.ended_with_cr) && bytes.first() == Some(&b'\n') {
                self.input.consume(1);
                continue;
            }
            if bytes.is_empty() {
                self.line += u64::from(!self.text.is_empty());
                return Ok(!self.text.is_empty());
            }
            let end = bytes.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
            self.text.extend_from_slice(&bytes[..end.unwrap_or(bytes.len())]);
            self.ended_with_cr = end.is_some_and(|end| bytes[end] == b'\r');
            let read = end.map_or(bytes.len(), |end| end + 1);
            self.input.consume(read);
            if self.text.len() > LONGEST_LINE {
                return Err(TableError::LineTooLong);
            }
            if end.is_some() {
                self.line += 1;
                return Ok(true);
            }
        }
    }

    /// The number of the last line, from 1.
    #[must_use]
    pub fn line(&self) -> u64 {
        self.line
    }

    /// The last line without its line end.
    #[must_use]
    pub fn text(&self) -> &[u8] {
        &self.text
    }

    /// The values of the last line, without quotes and blanks around them.
    pub fn values(&self) -> impl Iterator<Item = &[u8]> {
        values(&self.text, self.separator)
    }
}

/// The values of a line. Separators in quotes belong to the value.
pub fn values(line: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    let mut quoted = false;
    let values = line.split(move |byte| {
        quoted ^= *byte == b'"';
        *byte == separator && !quoted
    });
    values.map(|value| {
        let value = value.trim_ascii();
        let inner = value.strip_prefix(b"\"").and_then(|value| value.strip_suffix(b"\""));
        inner.map_or(value, <[u8]>::trim_ascii)
    })
}

/// The most frequent separator of a line.
fn separator_of(line: &[u8]) -> u8 {
    let count = |separator: &u8| line.iter().filter(|byte| *byte == separator).count();
    // `max_by_key` takes the last one of equal counts, which is the most common separator.
    SEPARATORS.into_iter().rev().max_by_key(count).unwrap_or(b',')
}

fn refuse_other_forms(head: &[u8]) -> Result<(), TableError> {
    const UNPACK: &str = "unpack it first";
    let forms: [(&[u8], &str, &str); 6] = [
        (b"\x1F\x8B", "compressed twice", UNPACK),
        (b"PK\x03\x04", "a ZIP archive or a workbook", "unpack it first, or save the table as CSV"),
        (b"7z\xBC\xAF\x27\x1C", "a 7z archive", UNPACK),
        (b"BZh", "compressed by bzip2", UNPACK),
        (b"\xFD7zXZ", "compressed by xz", UNPACK),
        (b"\xD0\xCF\x11\xE0", "an old workbook", "save the table as CSV"),
    ];
    if let Some((_, form, remedy)) = forms.into_iter().find(|(mark, ..)| head.starts_with(mark)) {
        return Err(TableError::Form { form, remedy });
    }
    if head.contains(&0) {
        // Such as UTF-16, which Excel calls "Unicode text".
        return Err(TableError::Form { form: "not UTF-8 text", remedy: "save it as CSV in UTF-8" });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(text: &[u8]) -> Vec<(u64, Vec<String>)> {
        let mut table = Table::new(Cursor::new(text.to_vec())).unwrap();
        let mut rows = Vec::new();
        while table.next_row().unwrap() {
            let values = table.values().map(|value| String::from_utf8_lossy(value).into_owned());
            rows.push((table.line(), values.collect()));
        }
        rows
    }

    #[test]
    fn a_table_is_read_in_every_form_in_which_programs_save_it() {
        let expected = [["1", "2.5", "-3"], ["4", "5", "6"]].map(|row| row.map(str::to_owned).to_vec());
        for text in [
            "1,2.5,-3\n4,5,6\n",
            "1,2.5,-3\r\n4,5,6\r\n",
            "1,2.5,-3\r4,5,6",
            "\u{feff}1,2.5,-3\n4,5,6\n\n\n",
            "\n  \n1, 2.5, -3\n,,\n4, 5, 6\n",
            "\"1\",\"2.5\",\"-3\"\n\"4\",\"5\",\"6\"\n",
            "1;2.5;-3\n4;5;6\n",
            "1\t2.5\t-3\n4\t5\t6\n",
            "sep=;\r\n1;2.5;-3\r\n4;5;6\r\n",
            "\u{feff}sep=,\n1,2.5,-3\n4,5,6\n",
        ] {
            let found: Vec<_> = rows(text.as_bytes()).into_iter().map(|(_, row)| row).collect();
            assert_eq!(found, expected, "{text:?}");
        }
        for text in ["1,2\r\n\r\n3,4\r\n", "1,2\n\n3,4", "1,2\r\r3,4\r"] {
            let lines: Vec<_> = rows(text.as_bytes()).into_iter().map(|(line, _)| line).collect();
            assert_eq!(lines, [1, 3], "{text:?}");
        }
        assert_eq!(rows(b"1,\"2,238,100\",3\n")[0].1, ["1", "2,238,100", "3"]);
        assert!(rows(b"").is_empty());
    }

    #[test]
    fn another_kind_of_file_is_refused_with_a_remedy() {
        let utf16: Vec<u8> = "1,2\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for (bytes, words) in [
            (&b"7z\xBC\xAF\x27\x1C"[..], "unpack it"),
            (b"PK\x03\x04\x14", "save the table as CSV"),
            (&utf16, "in UTF-8"),
        ] {
            let error = Table::new(Cursor::new(bytes.to_vec())).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
        let mut endless = Table::new(io::repeat(b'9')).unwrap();
        assert!(matches!(endless.next_row(), Err(TableError::LineTooLong)));
    }
}

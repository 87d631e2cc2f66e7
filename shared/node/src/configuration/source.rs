//! Reads and parses the configuration file. Errors give the line number and suggest a correction for a
//! misspelt key.

use super::ConfigurationError;
use serde::de::DeserializeOwned;
use std::borrow::Cow;
use std::cell::RefCell;
use std::path::{Path, PathBuf};
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};
use wire::TextError;

/// Some editors put this character at the start of a file.
const BYTE_ORDER_MARK: char = '\u{feff}';
const NO_BREAK_SPACE: char = '\u{a0}';
/// For a misspelt key, a valid key is suggested only if their similarity is at least this, where 1 means
/// identical.
const MIN_SIMILARITY: f64 = 0.75;

/// Reads the file, with a helpful error if it is not UTF-8.
pub(super) fn load(path: &Path) -> Result<String, ConfigurationError> {
    let unreadable = |source| ConfigurationError::Unreadable { path: path.to_owned(), source };
    let bytes = std::fs::read(path).map_err(unreadable)?;
    String::from_utf8(bytes).map_err(|error| {
        let bytes = error.as_bytes();
        let saved = match bytes {
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => "it is saved as UTF-16".to_owned(),
            _ => {
                let line = bytes[..error.utf8_error().valid_up_to()].split(|byte| *byte == b'\n').count();
                format!("line {line} holds a character of another encoding")
            }
        };
        ConfigurationError::Malformed {
            path: path.to_owned(),
            message: format!("{saved}; save the file as UTF-8"),
        }
    })
}

/// Describes an error of the parser, with a hint at its likely cause.
fn malformed(path: &Path, text: &str, mut error: toml::de::Error) -> ConfigurationError {
    error.set_input(Some(text));
    let mut message = crate::redaction::describe_toml_error(&error, text);
    let line = error.span().and_then(|span| line_at(text, span.start));
    let hint = match error.message() {
        _ if text.trim().is_empty() => Some("the file is empty".to_owned()),
        message if message.starts_with("invalid type: string") && message.contains("expected u") => {
            Some("write the number without quotation marks".to_owned())
        }
        message => suggestion(message).or_else(|| line.and_then(typography)),
    };
    if let Some(hint) = hint {
        message.push('\n');
        message.push_str(&hint);
    }
    ConfigurationError::Malformed { path: path.to_owned(), message }
}

/// Reads a file's keys without validating their values.
pub(super) fn read<T: DeserializeOwned>(path: &Path) -> Result<T, ConfigurationError> {
    SourceFile::parse(path, &normalize(&load(path)?))?.keys()
}

/// Removes the byte order mark and converts CR-only line endings. Line numbers are preserved.
pub(super) fn normalize(text: &str) -> Cow<'_, str> {
    let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text);
    // Some old programs end lines with a carriage return alone.
    if text.contains('\r') && !text.contains('\n') {
        Cow::Owned(text.replace('\r', "\n"))
    } else {
        Cow::Borrowed(text)
    }
}

/// Trims whitespace, including no-break spaces, from every string value.
fn trim(value: &mut DeValue<'_>) {
    match value {
        DeValue::String(text) if text.contains(NO_BREAK_SPACE) || text.trim().len() < text.len() => {
            *text = Cow::Owned(text.replace(NO_BREAK_SPACE, " ").trim().to_owned());
        }
        DeValue::Array(values) => values.iter_mut().for_each(|value| trim(value.get_mut())),
        DeValue::Table(table) => table.iter_mut().for_each(|(_, value)| trim(value.get_mut())),
        _ => {}
    }
}

/// Builds a "did you mean" hint for a misspelt key or value, by picking the most similar of the words that
/// the parser expected. The parser's `message` has this form: unknown field `dta`, expected one of `name`,
/// `data`.
fn suggestion(message: &str) -> Option<String> {
    let (found, expected) = message.strip_prefix("unknown ")?.split_once(", expected ")?;
    let quoted =
        |text: &str| -> Vec<String> { text.split('`').skip(1).step_by(2).map(str::to_owned).collect() };
    let (found, expected) = (quoted(found).pop()?, quoted(expected));
    let rate = |word: &String| strsim::jaro_winkler(&found.to_lowercase(), word);
    let nearest = expected.iter().max_by(|one, other| rate(one).total_cmp(&rate(other)))?;
    (rate(nearest) >= MIN_SIMILARITY).then(|| format!("did you mean `{nearest}`?"))
}

fn line_at(text: &str, offset: usize) -> Option<&str> {
    let begin = text.get(..offset)?.rfind('\n').map_or(0, |at| at + 1);
    text[begin..].lines().next()
}

/// Returns a hint if the line has copy-and-paste artefacts: a code fence, curly quotes or a no-break space.
fn typography(line: &str) -> Option<String> {
    let line = line.split('#').next()?;
    if line.starts_with("```") {
        return Some("take this line out: it was copied from a web page".to_owned());
    }
    let found =
        line.chars().find(|letter| "\u{201c}\u{201d}\u{201e}\u{2018}\u{2019}\u{a0}".contains(*letter))?;
    Some(match found {
        '\u{a0}' => "the line holds a no-break space: type it again as an ordinary one".to_owned(),
        quote => format!("write \" instead of {quote}"),
    })
}

/// Converts a string to one of the log's ASCII field types, or explains why it is invalid.
pub fn ascii<T>(text: &str, new: impl Fn(&[u8]) -> Result<T, TextError>) -> Result<T, String> {
    match text.chars().find(|letter| !letter.is_ascii()) {
        Some(letter) => Err(format!("holds \"{letter}\": only ASCII is allowed")),
        None => new(text.as_bytes()).map_err(|error| error.to_string()),
    }
}

/// Replaces a leading `~` with the home directory.
pub(super) fn expand_home(path: &Path) -> PathBuf {
    match (path.strip_prefix("~"), std::env::var_os("HOME")) {
        (Ok(behind), Some(home)) => Path::new(&home).join(behind),
        _ => path.to_owned(),
    }
}

/// The file being validated. Used to build errors with a file name and line number, and to resolve relative
/// paths.
#[derive(Debug)]
pub struct SourceFile<'a> {
    pub(super) path: &'a Path,
    pub(super) text: &'a str,
    table: Spanned<DeTable<'a>>,
    deferred: RefCell<Vec<ConfigurationError>>,
}

impl<'a> SourceFile<'a> {
    pub(super) fn parse(path: &'a Path, text: &'a str) -> Result<Self, ConfigurationError> {
        let mut table = DeTable::parse(text).map_err(|error| malformed(path, text, error))?;
        table.get_mut().iter_mut().for_each(|(_, value)| trim(value.get_mut()));
        Ok(Self { path, text, table, deferred: RefCell::default() })
    }

    /// Rejects the file, but lets the validation continue, so that one run names all the keys that a file lacks.
    pub fn defer(&self, error: ConfigurationError) {
        self.deferred.borrow_mut().push(error);
    }

    /// Returns the validation's `result`, unless an error was deferred.
    pub(super) fn finish<T>(self, result: Result<T, ConfigurationError>) -> Result<T, ConfigurationError> {
        let mut errors = self.deferred.into_inner();
        if errors.is_empty() {
            return result;
        }
        errors.extend(result.err());
        Err(ConfigurationError::Several(errors))
    }

    /// Deserializes the file. The cluster and the application each do so with a type for their own keys.
    pub fn keys<T: DeserializeOwned>(&self) -> Result<T, ConfigurationError> {
        T::deserialize(Deserializer::from(self.table.clone()))
            .map_err(|error| malformed(self.path, self.text, error))
    }

    /// Expands `~` and resolves a relative path against the configuration file's directory.
    pub fn resolve(&self, path: &Path) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(expand_home(path))
    }

    /// Builds an error for the line that contains the byte `offset`.
    fn error_at_offset(&self, offset: usize, reason: impl Into<String>) -> ConfigurationError {
        let line = self.text[..offset.min(self.text.len())].matches('\n').count() + 1;
        ConfigurationError::Refused { path: self.path.to_owned(), line, reason: reason.into() }
    }

    /// An error at the line of this value.
    pub fn error_at<T>(&self, value: &Spanned<T>, reason: impl Into<String>) -> ConfigurationError {
        self.error_at_offset(value.span().start, reason)
    }

    /// Builds an error for the first line that contains `key`. Used for values that have no parser span.
    pub fn error_near(&self, key: &str, reason: impl Into<String>) -> ConfigurationError {
        self.error_at_offset(self.text.find(key).unwrap_or(0), reason)
    }

    /// An error at the line of this key in this section, or at the head of the section if the key is not
    /// there.
    pub fn error_in(&self, section: &str, key: &str, reason: impl Into<String>) -> ConfigurationError {
        let mut begin = None;
        let mut offset = 0;
        for line in self.text.split_inclusive('\n') {
            let text = line.trim_start();
            if text.starts_with('[') {
                if begin.is_some() {
                    break;
                }
                begin = text.starts_with(&format!("[{section}]")).then_some(offset);
            } else if begin.is_some()
                && text.strip_prefix(key).is_some_and(|rest| rest.trim_start().starts_with('='))
            {
                return self.error_at_offset(offset, reason);
            }
            offset += line.len();
        }
        self.error_at_offset(begin.unwrap_or(0), reason)
    }
}

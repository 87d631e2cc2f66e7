//! A FIX message as tests read it: fields by tag, compared with a line of `tag=value|tag=value`.

use crate::stock;
use fix::{FieldTable, Scan, Version, scan};
use std::fmt;

/// A FIX message.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct FixMessage(Vec<(u32, String)>);

impl FixMessage {
    pub(crate) fn of(message: &fix::Message<'_>) -> Self {
        Self(
            message.fields().map(|(tag, value)| (tag, String::from_utf8_lossy(value).into_owned())).collect(),
        )
    }

    /// Splits a stream of whole messages.
    pub(crate) fn all_of(mut bytes: &[u8]) -> Vec<Self> {
        let mut found = Vec::new();
        let mut fields = FieldTable::new();
        while !bytes.is_empty() {
            let Scan::Message { len } = scan(bytes, 1 << 20) else { panic!("not a message: {bytes:?}") };
            found.push(Self::of(&fields.parse(&bytes[..len])));
            bytes = &bytes[len..];
        }
        found
    }

    /// Checks that a stock data dictionary accepts the message.
    pub(crate) fn check(&self) {
        // A Logon of another version is refused in that one.
        if self.get(35) == "5" && Version::of(self.get(8).as_bytes()).is_none() {
            return;
        }
        let version =
            Version::of(self.get(8).as_bytes()).unwrap_or_else(|| panic!("of which version is {self}"));
        // Only a session that has sent these tags itself gets them.
        let fields = self.0.iter().filter(|(tag, _)| !(5054..=5059).contains(tag));
        let fields: Vec<_> = fields.map(|(tag, value)| (*tag, value.as_str())).collect();
        stock::judge(version, &fields).unwrap_or_else(|why| panic!("{why}: {self}"));
    }

    /// The value of a field; empty without it.
    pub(crate) fn get(&self, tag: u32) -> &str {
        self.0.iter().find(|(have, _)| *have == tag).map_or("", |(_, value)| value)
    }

    /// The fields without those of these tags.
    pub(crate) fn without(&self, tags: &[u32]) -> Vec<(u32, String)> {
        self.0.iter().filter(|(tag, _)| !tags.contains(tag)).cloned().collect()
    }

    pub(crate) fn number(&self, tag: u32) -> u64 {
        self.get(tag).parse().unwrap_or_else(|_| panic!("{tag} is no number in {self}"))
    }

    /// Whether the message has every field of the line. `tag=` alone means that the field is absent.
    pub(crate) fn has(&self, line: &str) -> bool {
        line.split('|').all(|field| {
            let (tag, value) = field.split_once('=').unwrap();
            self.get(tag.parse().unwrap()) == value
        })
    }
}

impl fmt::Display for FixMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(tag, value)| write!(f, "{tag}={value}|"))
    }
}

impl fmt::Debug for FixMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

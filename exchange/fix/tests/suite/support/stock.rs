//! Checks messages by stock QuickFIX data dictionaries, as another project ships and parses them.
#![allow(dead_code, unreachable_pub, reason = "each test file uses its part")]

use fix::Version;
use hotfix_dictionary::{Dictionary, FixDatatype, LayoutItem, LayoutItemKind};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Fields of a message or of an entry of a group.
#[derive(Debug, Default)]
pub struct Layout {
    /// By tag: whether the field is required. The count fields of groups are among them.
    pub fields: BTreeMap<u32, bool>,
    /// By the tag of the count field.
    pub groups: BTreeMap<u32, Layout>,
    /// The first field.
    pub first: u32,
}

impl Layout {
    fn add(&mut self, item: &LayoutItem<'_>, required: bool) {
        let required = required && item.required();
        let tag = match item.kind() {
            LayoutItemKind::Component(component) => {
                return component.items().for_each(|item| self.add(&item, required));
            }
            LayoutItemKind::Field(field) => field.tag().get(),
            LayoutItemKind::Group(count, items) => {
                let mut group = Layout::default();
                items.iter().for_each(|item| group.add(item, true));
                self.groups.insert(count.tag().get(), group);
                count.tag().get()
            }
        };
        self.fields.insert(tag, required);
        if self.first == 0 {
            self.first = tag;
        }
    }

    /// Whether it has a field, itself or in one of its groups.
    pub fn holds(&self, tag: u32) -> bool {
        self.fields.contains_key(&tag) || self.groups.values().any(|group| group.holds(tag))
    }
}

/// One version's dictionary.
pub struct Stock {
    dictionary: Dictionary,
    pub header: Layout,
    pub trailer: Layout,
    /// By MsgType(35).
    pub messages: BTreeMap<String, Layout>,
}

/// The dictionary of a version from our broker kit.
pub fn kit(version: Version) -> &'static Stock {
    fn read(text: &str) -> Stock {
        Stock::new(Dictionary::from_quickfix_spec(text).unwrap())
    }
    static FIX42: LazyLock<Stock> =
        LazyLock::new(|| read(include_str!("../../../../../docs/broker-kit/FIX.4.2.xml")));
    static FIX44: LazyLock<Stock> =
        LazyLock::new(|| read(include_str!("../../../../../docs/broker-kit/FIX.4.4.xml")));
    match version {
        Version::Fix42 => &FIX42,
        Version::Fix44 => &FIX44,
    }
}

/// Fields beyond the standard's, which are sent only to a client that asks for them with FullTerms(5048).
pub const FULL_TERMS: [u32; 13] =
    [1148, 1149, 1205, 1206, 1208, 5049, 5050, 5051, 5052, 5053, 5060, 5061, 5062];

/// Checks a message by the stock dictionary and by that of our broker kit. Only the latter has the
/// user-defined types, which begin with U, and the full terms.
pub fn judge(version: Version, fields: Fields<'_>) -> Result<(), String> {
    if !fields.iter().any(|(tag, value)| *tag == 35 && value.starts_with('U')) {
        let standard: Vec<_> = fields.iter().copied().filter(|(tag, _)| !FULL_TERMS.contains(tag)).collect();
        of(version).check(&standard)?;
    }
    kit(version).check(fields).map_err(|why| format!("by the broker kit: {why}"))
}

/// The stock dictionary of a version.
pub fn of(version: Version) -> &'static Stock {
    static FIX42: LazyLock<Stock> = LazyLock::new(|| Stock::new(Dictionary::fix42()));
    static FIX44: LazyLock<Stock> = LazyLock::new(|| Stock::new(Dictionary::fix44()));
    match version {
        Version::Fix42 => &FIX42,
        Version::Fix44 => &FIX44,
    }
}

/// A message's fields in their order, by tag.
pub type Fields<'a> = &'a [(u32, &'a str)];

impl Stock {
    pub fn new(dictionary: Dictionary) -> Stock {
        let component = |name| {
            let mut layout = Layout::default();
            let component = dictionary.component_by_name(name).unwrap();
            component.items().for_each(|item| layout.add(&item, true));
            layout
        };
        let (header, trailer) = (component("StandardHeader"), component("StandardTrailer"));
        let mut messages = BTreeMap::new();
        for message in dictionary.messages() {
            let mut layout = Layout::default();
            message.layout().for_each(|item| layout.add(&item, true));
            messages.insert(message.msg_type().to_owned(), layout);
        }
        Stock { dictionary, header, trailer, messages }
    }

    /// The values that a field may have, if there is a list of them.
    pub fn values(&self, tag: u32) -> Option<Vec<String>> {
        let field = self.dictionary.field_by_tag(tag)?;
        let values = field.enums()?.map(|value| value.value().to_owned()).collect();
        Some(values)
    }

    /// The type of a field; `None` if there is no such field.
    pub fn datatype(&self, tag: u32) -> Option<FixDatatype> {
        self.dictionary.field_by_tag(tag).map(|field| field.data_type().basetype())
    }

    /// Checks a message as a program would that validates by this dictionary.
    pub fn check(&self, fields: Fields<'_>) -> Result<(), String> {
        let msg_type = fields.iter().find(|(tag, _)| *tag == 35).map_or("", |(_, value)| *value);
        let body = self.messages.get(msg_type).ok_or_else(|| format!("there is no MsgType {msg_type}"))?;
        let mut rest = fields;
        for layout in [&self.header, body, &self.trailer] {
            rest = self.take(layout, rest, None)?;
        }
        match rest.first() {
            Some((tag, value)) => {
                Err(format!("{tag}={value} does not belong to MsgType {msg_type}, or not at this position"))
            }
            None => Ok(()),
        }
    }

    /// Checks the fields of a layout at the beginning, up to one that does not belong to it or begins the
    /// next entry of a group. Returns the rest.
    fn take<'a>(
        &self,
        layout: &Layout,
        mut rest: Fields<'a>,
        next: Option<u32>,
    ) -> Result<Fields<'a>, String> {
        let mut seen = Vec::new();
        while let Some((tag, value)) = rest.first()
            && layout.fields.contains_key(tag)
        {
            if seen.contains(tag) {
                if next == Some(*tag) {
                    break;
                }
                return Err(format!("{tag}={value} comes twice"));
            }
            seen.push(*tag);
            self.check_value(*tag, value)?;
            rest = &rest[1..];
            if let Some(group) = layout.groups.get(tag) {
                let mut entries = 0;
                while rest.first().is_some_and(|(tag, _)| *tag == group.first) {
                    rest = self.take(group, rest, Some(group.first))?;
                    entries += 1;
                }
                if value.parse() != Ok(entries) {
                    return Err(format!("{tag}={value}, but {entries} entries follow"));
                }
            }
        }
        match layout.fields.iter().find(|(tag, required)| **required && !seen.contains(tag)) {
            Some((tag, _)) => Err(format!("{tag} is missing")),
            None => Ok(rest),
        }
    }

    fn check_value(&self, tag: u32, value: &str) -> Result<(), String> {
        let wrong = |why: &str| Err(format!("{tag}={value} {why}"));
        let Some(datatype) = self.datatype(tag) else { return wrong("is no field of this version") };
        let number = |text: &str, points: usize| {
            let digits = text.strip_prefix('-').unwrap_or(text);
            let is_number = digits.chars().all(|c| c.is_ascii_digit() || c == '.');
            is_number && digits.matches('.').count() <= points && digits.len() > digits.matches('.').count()
        };
        let shape = |shape: &str| {
            let same =
                |(have, want): (char, char)| if want == '0' { have.is_ascii_digit() } else { have == want };
            value.len() == shape.len() && value.chars().zip(shape.chars()).all(same)
        };
        let good = match datatype {
            FixDatatype::Char => value.len() == 1,
            FixDatatype::Boolean => matches!(value, "Y" | "N"),
            FixDatatype::Float
            | FixDatatype::Amt
            | FixDatatype::Price
            | FixDatatype::PriceOffset
            | FixDatatype::Qty
            | FixDatatype::Percentage => number(value, 1),
            FixDatatype::Int
            | FixDatatype::DayOfMonth
            | FixDatatype::Length
            | FixDatatype::NumInGroup
            | FixDatatype::SeqNum => number(value, 0),
            FixDatatype::UtcTimestamp => shape("00000000-00:00:00") || shape("00000000-00:00:00.000"),
            FixDatatype::LocalMktDate | FixDatatype::UtcDateOnly => shape("00000000"),
            _ => !value.is_empty(),
        };
        if !good {
            return wrong("is not of the field's type");
        }
        let words: Vec<_> = match datatype {
            FixDatatype::MultipleCharValue | FixDatatype::MultipleStringValue => value.split(' ').collect(),
            _ => vec![value],
        };
        match self.values(tag) {
            Some(values) if !words.iter().all(|word| values.iter().any(|value| value == word)) => {
                wrong("is not one of the field's values")
            }
            _ => Ok(()),
        }
    }
}

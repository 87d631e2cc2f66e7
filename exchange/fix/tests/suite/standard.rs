//! Our dictionaries agree with those of a stock QuickFIX.

use crate::support::stock;
use crate::support::stock::Layout;
use fix::Version;
use fix::dictionary::{Format, Group, MessageRule};
use hotfix_dictionary::FixDatatype;
use std::collections::BTreeSet;

/// Fields that we support and the standard does not have in these messages: (MsgType, tag).
const EXTENSIONS: [(&str, u32); 33] = [
    ("i", 2964),
    ("i", 5037),
    ("i", 5038),
    ("i", 5039),
    ("i", 5040),
    ("i", 5043),
    ("i", 5044),
    ("i", 5045),
    ("i", 5046),
    ("i", 5047),
    ("x", 5048),
    ("c", 5048),
    ("D", 2964),
    ("G", 2964),
    ("D", 5054),
    ("D", 5055),
    ("D", 5056),
    ("D", 5057),
    ("G", 5054),
    ("G", 5055),
    ("G", 5056),
    ("G", 5057),
    ("D", 5058),
    ("G", 5058),
    ("AN", 5059),
    ("q", 1),
    ("q", 37),
    ("q", 5029),
    ("q", 5041),
    ("q", 5042),
    ("AF", 5041),
    ("A", 35002),
    ("A", 35003),
];

/// The types of the standard. Types that begin with U are user-defined, so stock dictionaries lack them.
fn of_standard(rules: &'static [MessageRule]) -> impl Iterator<Item = &'static MessageRule> {
    rules.iter().filter(|rule| !rule.msg_type.starts_with('U'))
}

fn tags_of(rule: &MessageRule) -> BTreeSet<u32> {
    let blocks = [rule.required, rule.optional].into_iter().chain(rule.ignored.iter().copied());
    blocks.flatten().copied().chain(rule.groups.iter().map(|group| group.count)).collect()
}

fn same_groups(ours: &[Group], theirs: &Layout, whose: &str) {
    let counts: BTreeSet<_> = ours.iter().map(|group| group.count).collect();
    assert_eq!(counts, theirs.groups.keys().copied().collect(), "groups of {whose}");
    for group in ours {
        let entry = &theirs.groups[&group.count];
        let whose = format!("{whose}, group {}", group.count);
        assert_eq!(group.first, entry.first, "{whose}");
        let counts = group.groups.iter().map(|group| group.count);
        let fields: BTreeSet<_> = group.others.iter().copied().chain([group.first]).chain(counts).collect();
        assert_eq!(fields, entry.fields.keys().copied().collect(), "{whose}");
        same_groups(group.groups, entry, &whose);
    }
}

#[test]
fn received_messages_have_the_required_and_optional_fields_of_the_standard() {
    for version in Version::ALL {
        let stock = stock::of(version);
        for rule in of_standard(version.dictionary().heard).chain(version.market_data_dictionary().heard) {
            let whose = format!("{version:?} 35={}", rule.msg_type);
            let theirs = &stock.messages[rule.msg_type];
            let required = theirs.fields.iter().filter(|(_, required)| **required).map(|(tag, _)| *tag);
            assert_eq!(rule.required.iter().copied().collect::<BTreeSet<_>>(), required.collect(), "{whose}");
            let mut ours = tags_of(rule);
            ours.retain(|tag| !EXTENSIONS.contains(&(rule.msg_type, *tag)));
            if (version, rule.msg_type) == (Version::Fix42, "i") {
                // Account (1) came with FIX 4.3.
                ours.remove(&1);
            }
            assert_eq!(ours, theirs.fields.keys().copied().collect(), "{whose}");
            same_groups(rule.groups, theirs, &whose);
        }
    }
}

#[test]
fn sent_messages_have_all_required_fields_of_the_standard_and_no_others_than_its_own() {
    for version in Version::ALL {
        for rule in of_standard(version.dictionary().said) {
            let theirs = &stock::of(version).messages[rule.msg_type];
            let whose = format!("{version:?} 35={}", rule.msg_type);
            for (tag, required) in &theirs.fields {
                assert!(!required || rule.required.contains(tag), "{whose} lacks {tag}");
            }
            for tag in tags_of(rule).into_iter().filter(|tag| !stock::FULL_TERMS.contains(tag)) {
                // Only a client that has sent these itself gets them.
                let is_condition = matches!((rule.msg_type, tag), ("8", 5054..=5058) | ("AO", 5059));
                assert!(theirs.fields.contains_key(&tag) || is_condition, "{whose} has {tag}");
            }
        }
    }
}

/// The values that a format lists.
fn words(format: Format) -> Option<Vec<String>> {
    match format {
        Format::OneOf(choice) | Format::SomeOf(choice) => Some(choice.chars().map(String::from).collect()),
        Format::WordOf(words) => Some(words.split(' ').map(str::to_owned).collect()),
        _ => None,
    }
}

#[test]
fn every_field_in_use_has_the_type_and_the_values_of_the_standard() {
    let mut wrong = Vec::new();
    for version in Version::ALL {
        let (dictionary, stock) = (version.dictionary(), stock::of(version));
        let is_used = |tag: u32| {
            let mut received = of_standard(dictionary.heard).map(|rule| &stock.messages[rule.msg_type]);
            let sent = of_standard(dictionary.said).any(|rule| tags_of(rule).contains(&tag));
            sent || stock.header.holds(tag)
                || stock.trailer.holds(tag)
                || received.any(|layout| layout.holds(tag))
        };
        for tag in 1..5_000 {
            let (Some(ours), Some(theirs)) = (dictionary.format(tag), stock.datatype(tag)) else {
                let later = dictionary.later.iter().any(|(later, _)| *later == tag);
                if !later && dictionary.format(tag).is_some() != stock.datatype(tag).is_some() {
                    wrong.push(format!("{version:?} {tag}: only one has it"));
                }
                continue;
            };
            if !is_used(tag) {
                continue;
            }
            let values = stock.values(tag).filter(|_| ours != Format::Bool);
            let set = |values: Option<Vec<String>>| {
                values.map(|values| values.into_iter().collect::<BTreeSet<_>>())
            };
            // MsgType(35) is checked by the rules of messages. One encoding of MessageEncoding(347) is spelt
            // in capitals here and not there.
            let same = matches!(tag, 35 | 347) || set(words(ours)) == set(values.clone());
            let fits = match theirs {
                _ if values.is_some() => true,
                FixDatatype::Boolean => ours == Format::Bool,
                FixDatatype::Char => ours == Format::Char,
                FixDatatype::Int | FixDatatype::Length | FixDatatype::NumInGroup | FixDatatype::SeqNum => {
                    matches!(ours, Format::Int | Format::Count)
                }
                FixDatatype::Float
                | FixDatatype::Amt
                | FixDatatype::Price
                | FixDatatype::PriceOffset
                | FixDatatype::Qty
                | FixDatatype::Percentage => ours == Format::Decimal,
                FixDatatype::UtcTimestamp => ours == Format::Timestamp,
                FixDatatype::LocalMktDate | FixDatatype::UtcDateOnly => ours == Format::Date,
                _ => ours == Format::Text,
            };
            if !same || !fits {
                wrong.push(format!("{version:?} {tag}: {ours:?}, {theirs:?} {values:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

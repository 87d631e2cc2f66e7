//! The QuickFIX data dictionaries for brokers. They are generated from the tables by which sessions check
//! messages, so they agree with them. `scripts/generate` writes them
//! again.

use crate::support::stock;
use fix::dictionary::{Format, Group, MessageRule};
use fix::{Version, tags};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;

/// The header and trailer fields in use, and whether they are required.
const HEADER: [(u32, bool); 21] = [
    (8, true),
    (9, true),
    (35, true),
    (49, true),
    (56, true),
    (34, true),
    (52, true),
    (43, false),
    (97, false),
    (122, false),
    (50, false),
    (57, false),
    (115, false),
    (116, false),
    (128, false),
    (129, false),
    (142, false),
    (143, false),
    (144, false),
    (145, false),
    (347, false),
];
const TRAILER: [(u32, bool); 3] = [(93, false), (89, false), (10, true)];

/// The meaning of the values that the exchange sends or uses.
const VALUES: &[(u32, &str)] = &[
    (13, "3 ABSOLUTE"),
    (18, "6 PARTICIPATE_DONT_INITIATE"),
    (20, "0 NEW|1 CANCEL|2 CORRECT|3 STATUS"),
    (39, "0 NEW|1 PARTIALLY_FILLED|2 FILLED|4 CANCELED|8 REJECTED|C EXPIRED"),
    (40, "1 MARKET|2 LIMIT|3 STOP|4 STOP_LIMIT|5 MARKET_ON_CLOSE|B LIMIT_ON_CLOSE"),
    (54, "1 BUY|2 SELL|5 SELL_SHORT|6 SELL_SHORT_EXEMPT|7 UNDISCLOSED"),
    (
        59,
        "0 DAY|1 GOOD_TILL_CANCEL|2 AT_THE_OPENING|3 IMMEDIATE_OR_CANCEL|4 FILL_OR_KILL|6 GOOD_TILL_DATE|7 AT_THE_CLOSE",
    ),
    (98, "0 NONE"),
    (102, "0 TOO_LATE_TO_CANCEL|1 UNKNOWN_ORDER|2 BROKER_OPTION|6 DUPLICATE_CLORDID|99 OTHER"),
    (
        103,
        "0 BROKER_OPTION|1 UNKNOWN_SYMBOL|2 EXCHANGE_CLOSED|3 ORDER_EXCEEDS_LIMIT|4 TOO_LATE_TO_ENTER|5 UNKNOWN_ORDER|6 DUPLICATE_ORDER|\
         11 UNSUPPORTED_ORDER_CHARACTERISTIC|13 INCORRECT_QUANTITY|15 UNKNOWN_ACCOUNT|99 OTHER",
    ),
    (
        150,
        "0 NEW|1 PARTIAL_FILL|2 FILL|4 CANCELED|5 REPLACED|8 REJECTED|C EXPIRED|D RESTATED|F TRADE|G TRADE_CORRECT|\
         H TRADE_CANCEL|I ORDER_STATUS",
    ),
    (263, "0 SNAPSHOT|1 SNAPSHOT_AND_UPDATES|2 DISABLE_PREVIOUS_SNAPSHOT"),
    (297, "0 ACCEPTED|1 CANCELED_FOR_SYMBOL|4 CANCELED_ALL|5 REJECTED"),
    (298, "1 CANCEL_FOR_SYMBOL|4 CANCEL_ALL_QUOTES"),
    (321, "0 REQUEST_SECURITY_IDENTITY_AND_SPECIFICATIONS|3 REQUEST_LIST_SECURITIES"),
    (
        323,
        "1 ACCEPT_SECURITY_PROPOSAL_AS_IS|4 LIST_OF_SECURITIES_RETURNED_PER_REQUEST|5 REJECT_SECURITY_PROPOSAL|\
         6 CAN_NOT_MATCH_SELECTION_CRITERIA",
    ),
    (340, "1 HALTED|2 OPEN|3 CLOSED|4 PRE_OPEN|5 PRE_CLOSE"),
    (378, "4 BROKER_OPTION|5 PARTIAL_DECLINE_OF_ORDERQTY|8 MARKET_OPTION"),
    (
        380,
        "0 OTHER|1 UNKNOWN_ID|2 UNKNOWN_SECURITY|3 UNSUPPORTED_MESSAGE_TYPE|4 APPLICATION_NOT_AVAILABLE|5 CONDITIONALLY_REQUIRED_FIELD_MISSING",
    ),
    (434, "1 ORDER_CANCEL_REQUEST|2 ORDER_CANCEL_REPLACE_REQUEST"),
    // The refusal of an unsupported value repeats it.
    (
        530,
        "1 CANCEL_ORDERS_FOR_A_SECURITY|2 CANCEL_ORDERS_FOR_AN_UNDERLYING|3 CANCEL_ORDERS_FOR_A_PRODUCT|\
         4 CANCEL_ORDERS_FOR_A_CFICODE|5 CANCEL_ORDERS_FOR_A_SECURITYTYPE|6 CANCEL_ORDERS_FOR_A_TRADING_SESSION|\
         7 CANCEL_ALL_ORDERS",
    ),
    (531, "0 CANCEL_REQUEST_REJECTED|1 CANCEL_ORDERS_FOR_A_SECURITY|7 CANCEL_ALL_ORDERS"),
    (532, "0 MASS_CANCEL_NOT_SUPPORTED|1 INVALID_OR_UNKNOWN_SECURITY|99 OTHER"),
    (559, "0 SYMBOL|4 ALL_SECURITIES"),
    (560, "0 VALID_REQUEST|1 INVALID_OR_UNSUPPORTED_REQUEST|2 NO_INSTRUMENTS_FOUND"),
    (585, "1 STATUS_FOR_ORDERS_FOR_A_SECURITY|7 STATUS_FOR_ALL_ORDERS"),
    (703, "TOT TOTAL_TRANSACTION_QTY|DLV DELIVERY_QTY"),
    (707, "IMTM INCREMENTAL_MARK_TO_MARKET_AMOUNT|TVAR TRADE_VARIATION_AMOUNT|CASH CASH_AMOUNT"),
    (724, "0 POSITIONS"),
    (728, "0 VALID_REQUEST|1 INVALID_OR_UNSUPPORTED_REQUEST|2 NO_POSITIONS_FOUND|3 NOT_AUTHORIZED|99 OTHER"),
    (729, "0 COMPLETED|1 COMPLETED_WITH_WARNINGS|2 REJECTED"),
    (731, "1 FINAL|2 THEORETICAL"),
    (851, "1 ADDED_LIQUIDITY|2 REMOVED_LIQUIDITY"),
    (2964, "0 NONE|1 CANCEL_AGGRESSIVE|2 CANCEL_PASSIVE|3 CANCEL_BOTH|4 DECREMENT"),
    (5006, "1 IMMEDIATE|2 HOLD"),
    (5008, "1 EXACT|2 UP_TO_AVAILABLE"),
    (5012, "1 POST|2 VOID|3 EXPIRE"),
    (5015, "0 DONE|1 REPEATED|8 REJECTED"),
    (35002, "0 NEVER|1 DISCONNECT|2 LOGOUT|3 DISCONNECT_OR_LOGOUT"),
];

/// The field's name in the version.
fn name(version: Version, tag: u32) -> &'static str {
    match (version, tag) {
        (Version::Fix42, tags::LAST_QTY) => "LastShares",
        _ => tags::name(tag).unwrap_or_else(|| panic!("field {tag} has no name: add it to fix::tags")),
    }
}

fn field(version: Version, tag: u32, required: bool) -> String {
    format!("<field name='{}' required='{}'/>\n", name(version, tag), if required { 'Y' } else { 'N' })
}

/// The fields of a group's entry after the first one, but for those that are ignored: they have no names here.
fn others(of: &Group) -> impl Iterator<Item = u32> {
    of.others.iter().copied().filter(|tag| *tag != of.first && tags::name(*tag).is_some())
}

/// The groups that are read, and not only checked.
fn used(groups: &[Group], all: bool) -> impl Iterator<Item = &Group> {
    groups.iter().filter(move |group| {
        all || [tags::NO_LEDGER_LEGS, tags::NO_QUOTE_SETS, tags::NO_QUOTE_ENTRIES].contains(&group.count)
    })
}

fn group(out: &mut String, version: Version, of: &Group, (depth, all): (usize, bool), required: bool) {
    let indent = " ".repeat(depth);
    writeln!(
        out,
        "{indent}<group name='{}' required='{}'>",
        name(version, of.count),
        if required { 'Y' } else { 'N' }
    )
    .unwrap();
    *out += &format!("{indent} {}", field(version, of.first, true));
    others(of).for_each(|tag| *out += &format!("{indent} {}", field(version, tag, false)));
    used(of.groups, all).for_each(|nested| group(out, version, nested, (depth + 1, all), false));
    writeln!(out, "{indent}</group>").unwrap();
}

/// Writes a message type: its required fields, then the optional ones, then the groups that are used, or `all`.
fn message(out: &mut String, version: Version, rule: &MessageRule, all: bool) {
    let category = if tags::msg_type::is_admin(rule.msg_type.as_bytes()) { "admin" } else { "app" };
    let name_of = tags::msg_type::name(rule.msg_type);
    let name_of = name_of.unwrap_or_else(|| panic!("35={} has no name: add it to fix::tags", rule.msg_type));
    writeln!(out, "  <message name='{name_of}' msgtype='{}' msgcat='{category}'>", rule.msg_type).unwrap();
    let fields =
        rule.required.iter().map(|tag| (*tag, true)).chain(rule.optional.iter().map(|tag| (*tag, false)));
    let fields = fields.filter(|(tag, _)| used(rule.groups, all).all(|group| group.count != *tag));
    fields.for_each(|(tag, required)| *out += &format!("   {}", field(version, tag, required)));
    used(rule.groups, all)
        .for_each(|of| group(out, version, of, (3, all), rule.required.contains(&of.count)));
    *out += "  </message>\n";
}

/// The fields whose values here have one digit, but which FIX defines as integers. Some engines encode a
/// field by its type.
const INTEGER_CHOICES: &[u32] = &[
    98, 102, 103, 297, 298, 300, 301, 321, 323, 340, 368, 378, 380, 537, 559, 560, 581, 582, 585, 724, 725,
    729, 731, 851, 2964,
];

/// The type of a field in QuickFIX, and the values that it may have here.
fn type_and_values(version: Version, tag: u32) -> (&'static str, Vec<(&'static str, &'static str)>) {
    let format = version.dictionary().format(tag).unwrap_or_else(|| panic!("{version:?} has no field {tag}"));
    let known = VALUES.iter().find(|(of, _)| *of == tag).map_or("", |(_, values)| *values);
    let known = known.split('|').filter_map(|value| value.split_once(' '));
    let known = |has: &dyn Fn(&str) -> bool| known.clone().filter(|(value, _)| has(value)).collect();
    match format {
        Format::Undefined => panic!("{version:?} has no field {tag}"),
        Format::Text if tags::data_field_of(tag - 1) == Some(tag) || tag == 89 => ("DATA", Vec::new()),
        Format::Text => ("STRING", Vec::new()),
        Format::Char => ("CHAR", Vec::new()),
        Format::Bool => ("BOOLEAN", Vec::new()),
        Format::Int | Format::Count => ("INT", Vec::new()),
        Format::Decimal => ("FLOAT", Vec::new()),
        Format::Timestamp => ("UTCTIMESTAMP", Vec::new()),
        Format::Date => ("LOCALMKTDATE", Vec::new()),
        Format::OneOf(choice) => (
            if INTEGER_CHOICES.contains(&tag) { "INT" } else { "CHAR" },
            known(&|value| value.len() == 1 && choice.contains(value)),
        ),
        Format::SomeOf(choice) => ("MULTIPLEVALUESTRING", known(&|value| choice.contains(value))),
        Format::WordOf(words) => {
            let number = words.bytes().all(|b| b.is_ascii_digit() || b == b' ');
            (
                if number { "INT" } else { "STRING" },
                known(&|value| words.split(' ').any(|word| word == value)),
            )
        }
    }
}

/// The dictionary of a version as XML.
fn xml(version: Version) -> String {
    let dictionary = version.dictionary();
    let (major, minor) = version.begin_string().trim_start_matches("FIX.").split_once('.').unwrap();
    let mut out = format!("<fix type='FIX' major='{major}' minor='{minor}' servicepack='0'>\n <header>\n");
    HEADER.iter().for_each(|(tag, required)| out += &format!("  {}", field(version, *tag, *required)));
    out += " </header>\n <messages>\n";
    dictionary.heard.iter().for_each(|rule| message(&mut out, version, rule, false));
    dictionary.said.iter().for_each(|rule| message(&mut out, version, rule, true));
    out += " </messages>\n <trailer>\n";
    TRAILER.iter().for_each(|(tag, required)| out += &format!("  {}", field(version, *tag, *required)));
    out += " </trailer>\n <components/>\n <fields>\n";
    let mut fields: BTreeSet<u32> = HEADER.iter().chain(&TRAILER).map(|(tag, _)| *tag).collect();
    for rule in dictionary.heard.iter().chain(dictionary.said) {
        fields.extend(rule.required.iter().chain(rule.optional));
    }
    for (rules, all) in [(dictionary.heard, false), (dictionary.said, true)] {
        for group in rules.iter().flat_map(|rule| used(rule.groups, all)) {
            for group in [group].into_iter().chain(used(group.groups, all)) {
                fields.extend([group.count, group.first].into_iter().chain(others(group)));
            }
        }
    }
    for tag in fields {
        let (kind, values) = type_and_values(version, tag);
        write!(out, "  <field number='{tag}' name='{}' type='{kind}'", name(version, tag)).unwrap();
        if values.is_empty() {
            out += "/>\n";
            continue;
        }
        out += ">\n";
        for (value, words) in values {
            writeln!(out, "   <value enum='{value}' description='{words}'/>").unwrap();
        }
        out += "  </field>\n";
    }
    out + " </fields>\n</fix>\n"
}

#[test]
fn the_data_dictionaries_for_brokers_agree_with_the_tables() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/broker-kit");
    for version in Version::ALL {
        let path = folder.join(format!("{}.xml", version.begin_string()));
        let written = xml(version);
        if std::env::var_os("LOCKSTEP_WRITE").is_some() {
            std::fs::write(&path, &written).unwrap();
        }
        let kept = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(kept == written, "{} does not agree with the tables: run scripts/generate", path.display());
    }
}

#[test]
fn another_projects_parser_reads_them() {
    for version in Version::ALL {
        let kit = stock::kit(version);
        for rule in version.dictionary().heard.iter().chain(version.dictionary().said) {
            let required = kit.messages[rule.msg_type].fields.iter().filter(|(_, required)| **required);
            let required: BTreeSet<_> = required.map(|(tag, _)| *tag).collect();
            assert_eq!(required, rule.required.iter().copied().collect(), "{version:?} 35={}", rule.msg_type);
        }
    }
}

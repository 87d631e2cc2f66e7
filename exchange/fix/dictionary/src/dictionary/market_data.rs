//! Dictionaries for market data requests in both FIX versions. A session checks only the structure of these
//! messages, so the application must validate them against these dictionaries.
//!
//! The application must also check the values of MarketDepth(264), MDUpdateType(265), AggregatedBook(266) and
//! MDEntryType(269). For those, the standard requires a MarketDataRequestReject(Y) instead of a session
//! Reject(3).

use super::fix44::{ATTRIBUTES, EVENTS, LEGS, SECURITY_IDS, TRADING_SESSIONS, UNDERLYINGS};
use super::{Dictionary, FIX42, FIX44, Group, MessageRule, fix42, fix44};

const REQUIRED: &[u32] = &[262, 263, 264, 267, 146];
const ENTRY_TYPES: Group = Group { count: 267, first: 269, others: &[], groups: &[] };

/// Market data in FIX 4.2.
pub static FIX42_MARKET_DATA: Dictionary = Dictionary {
    heard: &[
        MessageRule {
            groups: &[ENTRY_TYPES, Group { count: 146, first: 55, others: &RELATED_SYMBOL, groups: &[] }],
            ..MessageRule::new("V", REQUIRED, &[265, 266])
        },
        MessageRule {
            ignored: &[&[15, 336], fix42::INSTRUMENT],
            ..MessageRule::new("e", &[324, 55, 263], &[])
        },
    ],
    said: &[],
    ..FIX42
};

/// The fields after Symbol(55) in an entry of NoRelatedSym(146): those of the instrument, and
/// TradingSessionID(336).
const RELATED_SYMBOL: [u32; fix42::INSTRUMENT.len() + 1] = {
    let mut tags = [336; fix42::INSTRUMENT.len() + 1];
    tags.split_at_mut(fix42::INSTRUMENT.len()).0.copy_from_slice(fix42::INSTRUMENT);
    tags
};

/// Market data in FIX 4.4.
pub static FIX44_MARKET_DATA: Dictionary = Dictionary {
    heard: &[
        MessageRule {
            msg_type: "V",
            required: REQUIRED,
            optional: &[265, 266],
            ignored: &[&[286, 546, 547, 812, 815]],
            groups: &[
                ENTRY_TYPES,
                Group {
                    count: 146,
                    first: 55,
                    others: fix44::INSTRUMENT,
                    groups: &[SECURITY_IDS, EVENTS, UNDERLYINGS, LEGS],
                },
                TRADING_SESSIONS,
            ],
        },
        MessageRule {
            msg_type: "e",
            required: &[324, 263],
            optional: &[55],
            ignored: &[&[15, 336, 625, 668, 869], fix44::INSTRUMENT],
            groups: &[SECURITY_IDS, EVENTS, ATTRIBUTES, UNDERLYINGS, LEGS],
        },
    ],
    said: &[],
    ..FIX44
};

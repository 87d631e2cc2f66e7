//! Dictionary rules for quote messages. They extend the standard with Account (1) in FIX 4.2, and with the
//! tags from 2964 upwards in both versions.

use super::fix44::{
    EVENTS, FINANCING, LEGS, PARTIES, SECURITY_IDS, UNDERLYING, UNDERLYING_IDS, UNDERLYING_STIPULATIONS,
    UNDERLYINGS,
};
use super::{Group, MessageRule, fix42, fix44};

/// Concatenates two tag lists at compile time.
macro_rules! joined {
    ($first:expr, $second:expr) => {{
        const FIRST: &[u32] = $first;
        const SECOND: &[u32] = $second;
        &const {
            let mut tags = [0; FIRST.len() + SECOND.len()];
            let (head, tail) = tags.split_at_mut(FIRST.len());
            head.copy_from_slice(FIRST);
            tail.copy_from_slice(SECOND);
            tags
        }
    }};
}

const QUOTE_OPTIONS: &[u32] = &[301, 1, 293, 294, 2964, 5037, 5038, 5039, 5040, 5043, 5044, 5045, 5046, 5047];

pub(super) const MASS_QUOTE_42: MessageRule = MessageRule {
    ignored: &[&[131]],
    groups: &[Group {
        count: 296,
        first: 302,
        others: &[
            311, 312, 309, 305, 310, 313, 314, 315, 316, 317, 436, 435, 308, 306, 362, 363, 307, 364, 365,
            367, 304,
        ],
        groups: &[Group {
            count: 295,
            first: 299,
            others: joined!(
                fix42::INSTRUMENT,
                &[55, 132, 133, 134, 135, 62, 188, 190, 189, 191, 60, 336, 64, 40, 193, 192, 15]
            ),
            groups: &[],
        }],
    }],
    ..MessageRule::new("i", &[117, 296], QUOTE_OPTIONS)
};

pub(super) const QUOTE_CANCEL_42: MessageRule = MessageRule {
    ignored: &[&[131, 336]],
    groups: &[Group { count: 295, first: 55, others: joined!(fix42::INSTRUMENT, &[311]), groups: &[] }],
    ..MessageRule::new("Z", &[117, 298, 295], &[301])
};

pub(super) const MASS_QUOTE_44: MessageRule = MessageRule {
    ignored: &[&[131, 660, 581]],
    groups: &[
        PARTIES,
        Group {
            count: 296,
            first: 302,
            others: joined!(UNDERLYING, &[367, 304, 893]),
            groups: &[
                UNDERLYING_IDS,
                UNDERLYING_STIPULATIONS,
                Group {
                    count: 295,
                    first: 299,
                    others: joined!(
                        fix44::INSTRUMENT,
                        &[
                            132, 133, 134, 135, 62, 188, 190, 189, 191, 631, 632, 633, 634, 60, 336, 625, 64,
                            40, 193, 192, 642, 643, 15
                        ]
                    ),
                    groups: &[SECURITY_IDS, EVENTS, LEGS],
                },
            ],
        },
    ],
    ..MessageRule::new("i", &[117, 296], joined!(&[537], QUOTE_OPTIONS))
};

pub(super) const QUOTE_CANCEL_44: MessageRule = MessageRule {
    ignored: &[&[131, 1, 660, 581, 336, 625]],
    groups: &[
        PARTIES,
        Group {
            count: 295,
            first: 55,
            others: joined!(fix44::INSTRUMENT, FINANCING),
            groups: &[SECURITY_IDS, EVENTS, UNDERLYINGS, LEGS],
        },
    ],
    ..MessageRule::new("Z", &[117, 298], &[301])
};

pub(super) const ACKNOWLEDGEMENT: MessageRule = MessageRule {
    groups: &[Group {
        count: 296,
        first: 302,
        others: &[],
        groups: &[Group { count: 295, first: 299, others: &[55, 368], groups: &[] }],
    }],
    ..MessageRule::new("b", &[297], &[117, 300, 58])
};

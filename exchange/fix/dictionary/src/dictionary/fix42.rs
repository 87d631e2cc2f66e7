//! The FIX 4.2 dictionary: session messages, client requests and the exchange's responses.

use super::format::by_tag;
use super::{Dictionary, Format, Group, MessageRule, ledger, quotes};

/// FIX 4.2.
pub static FIX42: Dictionary = Dictionary {
    formats: &FORMATS,
    // Price limits, tick rules and self-match prevention are borrowed from FIX 5.0. The cancel-on-disconnect
    // tags (35002, 35003) are a convention among exchanges. The 5000 range is Lockstep's own.
    later: &[
        (1148, Format::Decimal),
        (1149, Format::Decimal),
        (1205, Format::Count),
        (1206, Format::Decimal),
        (1208, Format::Decimal),
        (2964, Format::OneOf("01234")),
        (5037, Format::Count),
        (5038, Format::Count),
        (5039, Format::Bool),
        (5040, Format::Bool),
        (5043, Format::Decimal),
        (5044, Format::Decimal),
        (5045, Format::Count),
        (5046, Format::Bool),
        (5047, Format::Bool),
        (5048, Format::Bool),
        (5049, Format::Decimal),
        (5050, Format::Decimal),
        (5051, Format::Decimal),
        (5052, Format::Decimal),
        (5053, Format::Decimal),
        (5060, Format::Decimal),
        (5061, Format::Timestamp),
        (5062, Format::Decimal),
        (35002, Format::WordOf("0 1 2 3")),
        (35003, Format::Count),
    ],
    last_reject_reason: 11,
    heard: &[
        MessageRule::new("0", &[], &[112]),
        MessageRule::new("1", &[112], &[]),
        MessageRule::new("2", &[7, 16], &[]),
        MessageRule { ignored: &[ENCODED_TEXT], ..MessageRule::new("3", &[45], &[371, 372, 373, 58]) },
        MessageRule::new("4", &[36], &[123]),
        MessageRule { ignored: &[ENCODED_TEXT], ..MessageRule::new("5", &[], &[58]) },
        MessageRule {
            ignored: &[&[383]],
            groups: &[Group { count: 384, first: 372, others: &[385], groups: &[] }],
            ..MessageRule::new("A", &[98, 108], &[141, 95, 96, 35002, 35003])
        },
        MessageRule {
            msg_type: "D",
            required: &[11, 21, 55, 54, 60, 40],
            optional: with_attributes![38, 44, 99, 59, 126, 432, 18, 110, 111, 1, 152, 2964],
            ignored: &[ORDER, &[23, 81, 117, 140], INSTRUMENT],
            groups: ORDER_GROUPS,
        },
        MessageRule {
            msg_type: "F",
            required: &[41, 11, 55, 54, 60],
            optional: &[37],
            ignored: &[&[1, 37, 38, 58, 66, 76, 109, 152, 376, 377], ENCODED_TEXT, INSTRUMENT],
            groups: &[],
        },
        MessageRule {
            msg_type: "G",
            required: &[41, 11, 21, 55, 54, 60, 40],
            optional: with_attributes![38, 44, 99, 59, 126, 432, 18, 110, 111, 37, 2964],
            ignored: &[ORDER, &[1, 37, 66], INSTRUMENT],
            groups: ORDER_GROUPS,
        },
        MessageRule {
            msg_type: "H",
            required: &[11, 55, 54],
            optional: &[37],
            ignored: &[&[1, 76, 109], INSTRUMENT],
            groups: &[],
        },
        MessageRule {
            msg_type: "c",
            required: &[320, 321],
            optional: &[55, 5048],
            ignored: &[&[15, 58, 336], ENCODED_TEXT, INSTRUMENT],
            groups: &[Group {
                count: 146,
                first: 311,
                others: &[
                    312, 309, 305, 310, 313, 314, 315, 316, 317, 436, 435, 308, 306, 362, 363, 307, 364, 365,
                    319, 54, 318,
                ],
                groups: &[],
            }],
        },
        MessageRule { ignored: &[&[338, 339]], ..MessageRule::new("g", &[335, 263], &[336]) },
        quotes::MASS_QUOTE_42,
        quotes::QUOTE_CANCEL_42,
        ledger::OPEN_ACCOUNT,
        ledger::TRANSFER,
        ledger::RESOLVE_HOLD,
        ledger::TRANSFER_LEGS,
        ledger::LEDGER_BATCH,
    ],
    said: &[
        MessageRule::new(
            "8",
            &[37, 17, 20, 150, 39, 55, 54, 151, 14, 6],
            with_attributes![
                11, 41, 19, 378, 1, 38, 40, 44, 99, 59, 126, 18, 110, 111, 32, 31, 60, 12, 13, 103, 58, 152,
                47, 76, 109, 377, 439, 440
            ],
        ),
        MessageRule::new("9", &[37, 11, 41, 39, 434], &[60, 102, 58]),
        super::fix44::NEWS,
        MessageRule::new("j", &[372, 380], &[45, 379, 58]),
        MessageRule {
            groups: &[super::fix44::TICK_RULES],
            ..MessageRule::new(
                "d",
                &[320, 322, 393],
                &[323, 55, 107, 350, 351, 15, 58, 1148, 1149, 5049, 5050, 5051, 5052, 5053, 5060, 5061, 5062],
            )
        },
        MessageRule::new("h", &[336, 340], &[335, 325, 58]),
        quotes::ACKNOWLEDGEMENT,
        ledger::LEDGER_REPORT,
    ],
};

const ENCODED_TEXT: &[u32] = &[354, 355];
/// Ignored fields of new orders and replaces.
const ORDER: &[u32] = &[
    109, 76, 63, 64, 100, 114, 152, 15, 376, 377, 168, 427, 12, 13, 47, 121, 120, 58, 354, 355, 193, 192, 77,
    203, 204, 210, 211, 388, 389, 439, 440,
];
pub(super) const INSTRUMENT: &[u32] =
    &[65, 48, 22, 167, 200, 205, 201, 202, 206, 231, 223, 207, 106, 348, 349, 107, 350, 351];
const ORDER_GROUPS: &[Group] = &[
    Group { count: 78, first: 79, others: &[80], groups: &[] },
    Group { count: 386, first: 336, others: &[], groups: &[] },
];

/// Field formats, indexed by tag. Tags beyond the table or listed as `Undefined` do not exist in FIX 4.2.
static FORMATS: [Format; 447] = by_tag(&[
    (
        Format::Undefined,
        &[
            101, 220, 221, 222, 224, 225, 226, 227, 228, 229, 230, 232, 233, 234, 235, 236, 237, 238, 239,
            240, 241, 242, 243, 244, 245, 246, 247, 248, 249, 250, 251, 252, 253, 254, 255, 256, 257, 258,
            259, 260, 261,
        ],
    ),
    (Format::Bool, &[43, 97, 113, 114, 121, 123, 141, 325, 377]),
    (Format::Char, &[156, 206, 317]),
    (
        Format::Count,
        &[
            7, 9, 16, 33, 34, 36, 45, 78, 90, 93, 95, 146, 212, 295, 296, 348, 350, 354, 362, 364, 369, 382,
            383, 384, 386,
        ],
    ),
    (Format::Int, &[108, 304, 315, 371, 393]),
    (
        Format::Decimal,
        &[
            6, 12, 14, 31, 32, 38, 44, 80, 99, 110, 111, 119, 132, 133, 134, 135, 140, 151, 152, 155, 188,
            189, 190, 191, 192, 194, 195, 202, 210, 211, 223, 231, 293, 294, 316, 319, 381, 387, 389, 424,
            425, 426, 435, 436, 437,
        ],
    ),
    (Format::Timestamp, &[52, 60, 62, 122, 126, 168, 341, 342, 343, 344, 345, 367, 370, 438]),
    (Format::Date, &[64, 75, 193, 432]),
    (Format::OneOf("01"), &[201, 203, 204]),
    (Format::OneOf("012"), &[263, 301, 427]),
    (Format::OneOf("0123"), &[20, 102, 321]),
    (Format::OneOf("012345"), &[297, 378, 380, 388]),
    (Format::OneOf("0123456"), &[59, 81, 98]),
    (Format::OneOf("012345678"), &[103]),
    (Format::OneOf("0123456789"), &[63]),
    (Format::OneOf("0123456789ABCDE"), &[39, 150]),
    (Format::OneOf("12"), &[434]),
    (Format::OneOf("123"), &[13, 21, 338, 339, 442]),
    (Format::OneOf("1234"), &[29, 298]),
    (Format::OneOf("12345"), &[340]),
    (Format::OneOf("123456"), &[323]),
    (Format::OneOf("123456789"), &[22, 54, 300, 368]),
    (Format::OneOf("123456789ABCDEFGHIP"), &[40]),
    (Format::OneOf("ABCDEFHIJKLMNOPRSTUWXYZ"), &[47]),
    (Format::OneOf("CO"), &[77]),
    (Format::OneOf("RS"), &[385]),
    (Format::SomeOf("0123456789ABCDEFGILMNOPRSTUVW"), &[18]),
    (Format::WordOf("0 1 2 3 4 5 6 7 8 9 10 11"), &[373]),
    (Format::WordOf("UTF-8 EUC-JP Shift_JIS ISO-2022-JP"), &[347]),
    (
        Format::WordOf(
            "? BA CB CD CMO CORP CP CPP CS FHA FHL FN FOR FUT GN GOVT IET MF MIO MPO MPP MPT MUNI NONE OPT PS RP RVRP SL TD USTB WAR \
             ZOO",
        ),
        &[167],
    ),
]);

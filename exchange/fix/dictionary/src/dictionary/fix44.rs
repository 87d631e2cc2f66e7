//! The FIX 4.4 dictionary: session messages, client requests and the exchange's responses.

use super::format::by_tag;
use super::{Dictionary, Format, Group, MessageRule, ledger, positions, quotes};

/// FIX 4.4.
pub static FIX44: Dictionary = Dictionary {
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
        (5029, Format::Count),
        (5037, Format::Count),
        (5038, Format::Count),
        (5039, Format::Bool),
        (5040, Format::Bool),
        (5041, Format::Bool),
        (5042, Format::Bool),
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
        (5059, Format::Count),
        (5060, Format::Decimal),
        (5061, Format::Timestamp),
        (5062, Format::Decimal),
        (35002, Format::WordOf("0 1 2 3")),
        (35003, Format::Count),
    ],
    last_reject_reason: 99,
    heard: &[
        MessageRule::new("0", &[], &[112]),
        MessageRule::new("1", &[112], &[]),
        MessageRule::new("2", &[7, 16], &[]),
        MessageRule { ignored: &[ENCODED_TEXT], ..MessageRule::new("3", &[45], &[371, 372, 373, 58]) },
        MessageRule::new("4", &[36], &[123]),
        MessageRule { ignored: &[ENCODED_TEXT], ..MessageRule::new("5", &[], &[58]) },
        MessageRule {
            ignored: &[&[95, 96, 383, 464]],
            groups: &[Group { count: 384, first: 372, others: &[385], groups: &[] }],
            ..MessageRule::new("A", &[98, 108], &[141, 789, 553, 554, 35002, 35003])
        },
        MessageRule {
            msg_type: "D",
            required: &[11, 54, 60, 40],
            optional: with_attributes![55, 38, 44, 99, 59, 126, 432, 18, 110, 111, 1, 152, 2964],
            ignored: &[
                ORDER,
                &[23, 81, 117, 121, 120, 140, 377, 528, 529, 582, 589, 590, 591],
                INSTRUMENT,
                FINANCING,
                QUANTITY,
            ],
            groups: &[
                PARTIES,
                ALLOCATIONS,
                TRADING_SESSIONS,
                SECURITY_IDS,
                EVENTS,
                UNDERLYINGS,
                STIPULATIONS,
            ],
        },
        MessageRule {
            msg_type: "F",
            required: &[41, 11, 54, 60],
            optional: &[55, 37],
            ignored: &[
                &[1, 37, 58, 66, 376, 526, 581, 583, 586, 660],
                ENCODED_TEXT,
                INSTRUMENT,
                FINANCING,
                QUANTITY,
            ],
            groups: &[PARTIES, SECURITY_IDS, EVENTS, UNDERLYINGS],
        },
        MessageRule {
            msg_type: "G",
            required: &[41, 11, 54, 60, 40],
            optional: with_attributes![55, 38, 44, 99, 59, 126, 432, 18, 110, 111, 37, 2964],
            ignored: &[
                ORDER,
                &[1, 37, 66, 121, 120, 377, 528, 529, 582, 586, 589, 590, 591],
                INSTRUMENT,
                FINANCING,
                QUANTITY,
            ],
            groups: &[PARTIES, ALLOCATIONS, TRADING_SESSIONS, SECURITY_IDS, EVENTS, UNDERLYINGS],
        },
        MessageRule {
            msg_type: "H",
            required: &[11, 54],
            optional: &[55, 37, 790],
            ignored: &[&[1, 526, 583, 660], INSTRUMENT, FINANCING],
            groups: &[PARTIES, SECURITY_IDS, EVENTS, UNDERLYINGS],
        },
        MessageRule {
            msg_type: "q",
            required: &[11, 530, 60],
            // As extensions to the standard, Account(1) restricts a mass cancel to one account, and
            // OrderID(37) restricts it to one order.
            optional: &[55, 54, 1, 37, 5029, 5041, 5042],
            ignored: &[&[58, 336, 526, 625], ENCODED_TEXT, INSTRUMENT, UNDERLYING],
            groups: &[SECURITY_IDS, EVENTS, UNDERLYING_IDS, UNDERLYING_STIPULATIONS],
        },
        MessageRule {
            msg_type: "AF",
            required: &[584, 585],
            optional: &[55, 54, 1, 5041],
            ignored: &[&[336, 625, 660], INSTRUMENT, UNDERLYING],
            groups: &[PARTIES, SECURITY_IDS, EVENTS, UNDERLYING_IDS, UNDERLYING_STIPULATIONS],
        },
        MessageRule {
            msg_type: "x",
            required: &[320, 559],
            optional: &[55, 263, 5048],
            ignored: &[&[15, 58, 336, 625, 668, 869], ENCODED_TEXT, INSTRUMENT, FINANCING],
            groups: &[SECURITY_IDS, EVENTS, ATTRIBUTES, UNDERLYINGS, LEGS],
        },
        MessageRule {
            msg_type: "c",
            required: &[320, 321],
            optional: &[55, 5048],
            ignored: &[&[15, 58, 263, 336, 625, 668, 827, 869], ENCODED_TEXT, INSTRUMENT],
            groups: &[SECURITY_IDS, EVENTS, ATTRIBUTES, UNDERLYINGS, LEGS],
        },
        MessageRule { ignored: &[&[338, 339, 625]], ..MessageRule::new("g", &[335, 263], &[336]) },
        positions::REQUEST,
        quotes::MASS_QUOTE_44,
        quotes::QUOTE_CANCEL_44,
        ledger::OPEN_ACCOUNT,
        ledger::TRANSFER,
        ledger::RESOLVE_HOLD,
        ledger::TRANSFER_LEGS,
        ledger::LEDGER_BATCH,
    ],
    said: &[
        MessageRule {
            groups: &[PARTIES],
            ..MessageRule::new(
                "8",
                &[37, 17, 150, 39, 54, 151, 14, 6],
                with_attributes![
                    11, 41, 19, 378, 1, 55, 38, 40, 44, 99, 59, 126, 18, 110, 111, 32, 31, 60, 12, 13, 527,
                    851, 103, 58, 790, 584, 911, 912, 797, 152, 377, 526, 528, 529, 581, 582, 583
                ],
            )
        },
        MessageRule::new("9", &[37, 11, 41, 39, 434], &[60, 102, 58]),
        NEWS,
        MessageRule::new("j", &[372, 380], &[45, 379, 58]),
        MessageRule::new("r", &[37, 530, 531], &[11, 60, 532, 533, 58]),
        MessageRule {
            groups: &[Group {
                count: 146,
                first: 55,
                others: &[
                    107, 350, 351, 15, 561, 58, 1148, 1149, 5049, 5050, 5051, 5052, 5053, 5060, 5061, 5062,
                ],
                groups: &[TICK_RULES],
            }],
            ..MessageRule::new("y", &[320, 322, 560], &[393, 893])
        },
        MessageRule {
            groups: &[TICK_RULES],
            ..MessageRule::new(
                "d",
                &[320, 322, 323],
                &[55, 107, 350, 351, 15, 561, 58, 1148, 1149, 5049, 5050, 5051, 5052, 5053, 5060, 5061, 5062],
            )
        },
        MessageRule::new("h", &[336, 340], &[335, 325, 58]),
        positions::ACKNOWLEDGEMENT,
        positions::REPORT,
        quotes::ACKNOWLEDGEMENT,
        ledger::LEDGER_REPORT,
    ],
};

const ENCODED_TEXT: &[u32] = &[354, 355];
/// Ignored fields of new orders and replaces.
const ORDER: &[u32] = &[
    526, 583, 229, 75, 660, 581, 70, 63, 64, 544, 635, 21, 100, 114, 854, 423, 218, 220, 221, 222, 662, 663,
    699, 761, 235, 236, 701, 696, 697, 698, 15, 376, 168, 427, 12, 13, 479, 497, 775, 58, 354, 355, 193, 192,
    640, 77, 203, 210, 211, 835, 836, 837, 838, 840, 388, 389, 841, 842, 843, 844, 846, 847, 848, 849, 480,
    481, 513, 494,
];
pub(super) const INSTRUMENT: &[u32] = &[
    55, 65, 48, 22, 460, 461, 167, 762, 200, 541, 201, 224, 225, 239, 226, 227, 228, 255, 543, 470, 471, 472,
    240, 202, 947, 206, 231, 223, 207, 106, 348, 349, 107, 350, 351, 691, 667, 875, 876, 873, 874,
];
pub(super) const FINANCING: &[u32] = &[913, 914, 915, 918, 788, 916, 917, 919, 898];
const QUANTITY: &[u32] = &[38, 152, 516, 468, 469];
pub(super) const UNDERLYING: &[u32] = &[
    311, 312, 309, 305, 462, 463, 310, 763, 313, 542, 315, 241, 242, 243, 244, 245, 246, 256, 595, 592, 593,
    594, 247, 316, 941, 317, 436, 435, 308, 306, 362, 363, 307, 364, 365, 877, 878, 318, 879, 810, 882, 883,
    884, 885, 886,
];

const fn flat(count: u32, first: u32, others: &'static [u32]) -> Group {
    Group { count, first, others, groups: &[] }
}

pub(super) const PARTIES: Group =
    Group { count: 453, first: 448, others: &[447, 452], groups: &[flat(802, 523, &[803])] };
pub(super) const TICK_RULES: Group = flat(1205, 1206, &[1208]);
const NESTED_PARTIES: Group =
    Group { count: 539, first: 524, others: &[525, 538], groups: &[flat(804, 545, &[805])] };
const ALLOCATIONS: Group =
    Group { count: 78, first: 79, others: &[661, 736, 467, 80], groups: &[NESTED_PARTIES] };
pub(super) const SECURITY_IDS: Group = flat(454, 455, &[456]);
pub(super) const EVENTS: Group = flat(864, 865, &[866, 867, 868]);
pub(super) const UNDERLYING_IDS: Group = flat(457, 458, &[459]);
pub(super) const UNDERLYING_STIPULATIONS: Group = flat(887, 888, &[889]);
pub(super) const UNDERLYINGS: Group =
    Group { count: 711, first: 311, others: UNDERLYING, groups: &[UNDERLYING_IDS, UNDERLYING_STIPULATIONS] };
pub(super) const ATTRIBUTES: Group = flat(870, 871, &[872]);
pub(super) const LEGS: Group = Group {
    count: 555,
    first: 600,
    others: &[
        601, 602, 603, 607, 608, 609, 764, 610, 611, 248, 249, 250, 251, 252, 253, 257, 599, 596, 597, 598,
        254, 612, 942, 613, 614, 615, 616, 617, 618, 619, 620, 621, 622, 623, 624, 556, 740, 739, 955, 956,
    ],
    groups: &[flat(604, 605, &[606])],
};
pub(super) const TRADING_SESSIONS: Group = flat(386, 336, &[625]);
const STIPULATIONS: Group = flat(232, 233, &[234]);

/// Field formats, indexed by tag. Tags beyond the table or listed as `Undefined` do not exist in FIX 4.4.
static FORMATS: [Format; 957] = by_tag(&[
    (
        Format::Undefined,
        &[
            20, 24, 46, 47, 51, 76, 86, 92, 101, 105, 109, 125, 166, 173, 174, 175, 176, 177, 178, 179, 180,
            181, 182, 183, 184, 185, 186, 187, 204, 205, 219, 261, 314, 319, 370, 439, 440, 449, 450, 465,
            653, 685, 809, 831,
        ],
    ),
    (Format::Bool, &[43, 97, 113, 114, 121, 123, 141, 258, 325, 377, 464, 636, 797, 893, 912]),
    (Format::Char, &[206, 317, 525, 613, 624]),
    (
        Format::Count,
        &[
            7, 9, 16, 33, 34, 36, 45, 78, 90, 93, 95, 136, 146, 212, 232, 295, 296, 348, 350, 354, 362, 364,
            369, 382, 383, 384, 386, 453, 454, 457, 518, 534, 539, 555, 604, 618, 621, 627, 630, 683, 702,
            711, 753, 789, 802, 804, 864, 870, 887,
        ],
    ),
    (
        Format::Int,
        &[108, 157, 226, 244, 251, 304, 315, 368, 371, 393, 462, 533, 538, 607, 661, 663, 698, 727, 805, 911],
    ),
    (
        Format::Decimal,
        &[
            6, 12, 14, 31, 32, 38, 44, 80, 99, 110, 111, 118, 119, 132, 133, 134, 135, 137, 140, 151, 152,
            155, 158, 159, 188, 189, 190, 191, 192, 194, 195, 202, 210, 211, 218, 223, 227, 228, 231, 236,
            237, 238, 245, 246, 252, 253, 260, 293, 294, 316, 381, 387, 389, 424, 425, 426, 435, 436, 437,
            469, 485, 516, 520, 561, 562, 612, 614, 615, 623, 631, 632, 633, 634, 639, 640, 641, 642, 643,
            651, 652, 662, 669, 697, 704, 705, 708, 730, 734, 738, 810, 839, 845, 849, 850, 867, 869, 879,
            882, 883, 884, 885, 886, 898, 920, 921, 922,
        ],
    ),
    (Format::Timestamp, &[52, 60, 62, 122, 126, 168, 341, 342, 343, 344, 345, 367, 438, 483, 515, 586, 629]),
    (
        Format::Date,
        &[
            64, 75, 193, 224, 225, 229, 230, 240, 241, 242, 247, 248, 249, 254, 259, 432, 541, 542, 611, 696,
            701, 715, 739, 866, 873, 874, 915, 916, 917, 956,
        ],
    ),
    (Format::OneOf("01"), &[201, 203, 591, 638, 725, 827, 835, 841, 854]),
    (Format::OneOf("012"), &[263, 301, 427, 468, 573, 589, 590, 729, 775, 837, 843, 891]),
    (Format::OneOf("0123"), &[321, 537, 724, 836, 842, 919]),
    (Format::OneOf("01234"), &[559]),
    (Format::OneOf("012345"), &[560]),
    (Format::OneOf("0123456"), &[81, 98, 340, 388]),
    (Format::OneOf("01234567"), &[59, 380, 531]),
    (Format::OneOf("0123456789"), &[63]),
    (Format::OneOf("012346789ABCDE"), &[39]),
    (Format::OneOf("03456789ABCDEFGHI"), &[150]),
    (Format::OneOf("12"), &[434, 668, 731, 838, 844]),
    (Format::OneOf("123"), &[21, 338, 339, 442, 544, 847, 851]),
    (Format::OneOf("1234"), &[29, 298, 549, 582, 788, 840, 846]),
    (Format::OneOf("123456"), &[13]),
    (Format::OneOf("1234567"), &[530]),
    (Format::OneOf("1256"), &[323]),
    (Format::OneOf("12345678"), &[585]),
    (Format::OneOf("1234678"), &[581]),
    (Format::OneOf("12346789DEGIJKLMP"), &[40]),
    (Format::OneOf("123456789ABCDEFG"), &[54]),
    (Format::OneOf("123456789ABCDEFGHI"), &[447]),
    (Format::OneOf("123456789ABCDEFGHIJ"), &[22]),
    (Format::OneOf("123459BCEFHILM"), &[635]),
    (Format::OneOf("123NY"), &[481]),
    (Format::OneOf("AGIPRW"), &[528]),
    (Format::OneOf("BCDEOPQS"), &[484]),
    (Format::OneOf("CFOR"), &[77]),
    (Format::OneOf("DM"), &[156]),
    (Format::OneOf("MNOY"), &[480]),
    (Format::OneOf("NY"), &[497]),
    (Format::WordOf("0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15"), &[297]),
    (Format::WordOf("1 2 3 4 5 6 7 8 9 99"), &[300]),
    (Format::OneOf("RS"), &[385]),
    (Format::SomeOf("0123456789ABCDEFGHIJKLMNOPQRSUVWXYZabcde"), &[18]),
    (Format::SomeOf("123456789A"), &[529]),
    (Format::WordOf("0 1 2 3 4 5 6 99"), &[102, 532]),
    (Format::WordOf("0 1 2 3 4 5 6 7 8 9 10 11 13 14 15 99"), &[103]),
    (Format::WordOf("0 1 2 3 4 5 6 7 8 9 10 99"), &[378]),
    (Format::WordOf("0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 99"), &[373]),
    (Format::WordOf("1 2 3 4 5 6 7 8 9 10 11"), &[423]),
    (Format::WordOf("1 2 3 4 5 6 7 8 9 10 11 12 13"), &[460]),
    (Format::WordOf("1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26"), &[803]),
    (
        Format::WordOf(
            "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 24 25 26 27 28 29 30 31 32 33 34 35 36 37 38",
        ),
        &[452],
    ),
    (Format::WordOf("1 2 3 4 5 99"), &[660]),
    (Format::WordOf("1 2 3 4 99"), &[865]),
    (Format::WordOf("1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 99"), &[871]),
    (Format::WordOf("0 1 2 3 4 99"), &[728]),
    (Format::WordOf("ITD RTH ETH"), &[716]),
    (Format::WordOf("TQ IAS IES FIN SOD EX AS TX TA PIT TRF ETR ALC PA ASF DLV TOT XM SPL"), &[703]),
    (Format::WordOf("FMTM IMTM TVAR SMTM PREM CRES CASH VADJ"), &[707]),
    (Format::WordOf("1 2 99"), &[875]),
    (Format::WordOf("1 99"), &[567]),
    (Format::WordOf("UTF-8 EUC-JP Shift_JIS ISO-2022-JP"), &[347]),
    (
        Format::WordOf(
            "AMT AUTOREINV BANKQUAL BGNCON COUPON CURRENCY CUSTOMDATE GEOG HAIRCUT INSURED ISSUE ISSUER ISSUESIZE LOOKBACK LOT \
             LOTVAR MAT MATURITY MAXSUBS MINDNOM MININCR MINQTY PAYFREQ PIECES PMAX PPL PPM PPT PRICE PRICEFREQ PROD PROTECT \
             PURPOSE PXSOURCE RATING REDEMPTION RESTRICTED SECTOR SECTYPE STRUCT SUBSFREQ SUBSLEFT TEXT TRDVAR WAC WAL WALA WAM \
             WHOLE YIELD",
        ),
        &[233],
    ),
    (
        Format::WordOf(
            "AFTERTAX ANNUAL ATISSUE AVGMATURITY BOOK CALL CHANGE CLOSE COMPOUND CURRENT GOVTEQUIV GROSS INFLATION \
             INVERSEFLOATER LASTCLOSE LASTMONTH LASTQUARTER LASTYEAR LONGAVGLIFE MARK MATURITY NEXTREFUND OPENAVG PREVCLOSE \
             PROCEEDS PUT SEMIANNUAL SHORTAVGLIFE SIMPLE TAXEQUIV TENDER TRUE VALUE1/32 WORST",
        ),
        &[235],
    ),
    (
        Format::WordOf(
            "ABS AMENDED AN BA BN BOX BRADY BRIDGE BUYSELL CB CD CL CMBS CMO COFO COFP CORP CP CPP CS DEFLTED DINP DN DUAL EUCD \
             EUCORP EUCP EUSOV EUSUPRA FAC FADN FOR FORWARD FUT GO IET LOFC LQN MATURED MBS MF MIO MLEG MPO MPP MPT MT MTN NONE \
             ONITE OPT PEF PFAND PN PS PZFJ RAN REPLACD REPO RETIRED REV RVLV RVLVTRM SECLOAN SECPLEDGE SPCLA SPCLO SPCLT STN \
             STRUCT SUPRA SWING TAN TAXA TBA TBILL TBOND TCAL TD TECP TERM TINT TIPS TNOTE TPRN TRAN UST USTB VRDN WAR WITHDRN \
             XCN XLINKD YANK YCD",
        ),
        &[167],
    ),
]);

/// News(B), which tells a client that reports are no longer available. FIX 4.2 has the same layout.
pub(super) const NEWS: MessageRule = MessageRule {
    groups: &[Group { count: 33, first: 58, others: &[], groups: &[] }],
    ..MessageRule::new("B", &[148, 33], &[])
};

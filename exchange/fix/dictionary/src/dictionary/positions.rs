//! The messages about positions in contracts. FIX has them since version 4.4.

use super::fix44::{EVENTS, INSTRUMENT, LEGS, PARTIES, SECURITY_IDS, TRADING_SESSIONS, UNDERLYINGS};
use super::{Group, MessageRule};

/// RequestForPositions(AN).
pub(super) const REQUEST: MessageRule = MessageRule {
    msg_type: "AN",
    required: &[710, 724, 1, 581, 715, 60],
    optional: &[263, 725, 5059],
    ignored: &[&[15, 58, 354, 355, 573, 660, 716, 717, 726], INSTRUMENT],
    groups: &[PARTIES, SECURITY_IDS, EVENTS, LEGS, UNDERLYINGS, TRADING_SESSIONS],
};

/// RequestForPositionsAck(AO).
pub(super) const ACKNOWLEDGEMENT: MessageRule = MessageRule {
    groups: &[PARTIES],
    ..MessageRule::new("AO", &[721, 728, 729, 1, 581], &[710, 727, 58, 5059])
};

/// PositionReport(AP).
pub(super) const REPORT: MessageRule = MessageRule {
    groups: &[
        PARTIES,
        Group { count: 702, first: 703, others: &[704, 705], groups: &[] },
        Group { count: 753, first: 707, others: &[708], groups: &[] },
    ],
    ..MessageRule::new("AP", &[721, 728, 715, 1, 581, 730, 731, 734], &[710, 724, 727, 325, 55, 15])
};

//! The differences between the versions of FIX in reports. Code that writes reports names no version itself:
//! it asks the [`Dialect`] for every such field.

use super::codes;
use crate::exchange::reference_data::Instrument;
use crate::fix::requests::repeated_fields_of;
use exchange_messages::TradeId;
use exchange_messages::event::{Liquidity, RejectReason};
use exchange_messages::extension::{ExecutionChange, LastReport};
use exchange_messages::terms::{OrderType, Side, Terms, TimeInForce};
use fix::{Fields, Outbox, Session, Version, tags};
use wire::{Attachments, Outbound};

/// Writes the report fields that depend on the session's FIX version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Dialect(Version);

/// What an ExecutionReport (8) reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReportKind {
    Accepted,
    Rejected,
    Filled,
    Cancelled,
    Expired,
    Replaced,
    /// A stop order became active.
    Triggered,
    /// The exchange reduced the order's quantity.
    Reduced,
    /// A trade was corrected.
    Corrected,
    /// A trade was undone.
    Busted,
    /// The answer to a status request.
    Status,
}

impl Dialect {
    pub(crate) fn of<O: Outbox>(fix: &Session<O>) -> Self {
        Self(fix.config().version)
    }

    /// Whether the session's FIX version lets the exchange send application messages of type `msg_type`.
    pub(super) fn has_message(self, msg_type: &str) -> bool {
        self.0.dictionary().said.iter().any(|rule| rule.msg_type == msg_type)
    }

    /// ExecType (150), OrdStatus (39) and the fields that the version requires with them.
    pub(super) fn write_kind(self, f: &mut Fields<'_>, kind: ReportKind, status: char) {
        let exec_type = match (self.0, kind) {
            (_, ReportKind::Accepted) => '0',
            (_, ReportKind::Rejected) => '8',
            (_, ReportKind::Cancelled) => '4',
            (_, ReportKind::Expired) => 'C',
            (_, ReportKind::Replaced) => '5',
            // FIX 4.4 has no ExecType for a stop that was triggered.
            (_, ReportKind::Triggered | ReportKind::Reduced) => 'D',
            (
                Version::Fix42,
                ReportKind::Filled | ReportKind::Corrected | ReportKind::Busted | ReportKind::Status,
            ) => status,
            (Version::Fix44, ReportKind::Filled) => 'F',
            (Version::Fix44, ReportKind::Corrected) => 'G',
            (Version::Fix44, ReportKind::Busted) => 'H',
            (Version::Fix44, ReportKind::Status) => 'I',
        };
        if self.0 == Version::Fix42 {
            let trans_type = match kind {
                ReportKind::Busted => '1',
                ReportKind::Corrected => '2',
                ReportKind::Status => '3',
                _ => '0',
            };
            f.char(tags::EXEC_TRANS_TYPE, trans_type);
        }
        f.char(tags::EXEC_TYPE, exec_type);
        f.char(tags::ORD_STATUS, status);
        let restated = match (kind, self.0) {
            // ExecRestatementReason (378) 5 means "partial decline of OrderQty".
            (ReportKind::Reduced, _) => Some(5),
            // ExecRestatementReason: "market (exchange) option" in FIX 4.4, "broker option" in FIX 4.2.
            (ReportKind::Triggered, Version::Fix42) => Some(4),
            (ReportKind::Triggered, Version::Fix44) => Some(8),
            _ => None,
        };
        if let Some(reason) = restated {
            f.u64(tags::EXEC_RESTATEMENT_REASON, reason);
        }
    }

    /// Writes a fill's ExecID (17) and trade id. FIX 4.2 has no field for the trade id, so it is embedded in
    /// the ExecID, which a later bust or correction refers to.
    pub(super) fn write_fill(self, f: &mut Fields<'_>, event: Outbound, trade: TradeId, side: Side) {
        match self.0 {
            Version::Fix42 => f.text(tags::EXEC_ID, format_args!("T{trade}-{}", codes::side(side))),
            Version::Fix44 => {
                f.u64(tags::EXEC_ID, event.0);
                f.u64(tags::SECONDARY_EXEC_ID, trade.0);
            }
        }
    }

    /// Writes the order fields that execution reports echo, such as the parties.
    #[inline]
    pub(super) fn write_repeated(self, f: &mut Fields<'_>, attached: Attachments<'_>) {
        super::write_fields(f, attached.get(repeated_fields_of(self.0)));
    }

    /// Writes LastRptRequested (912) to mark the last report that a request produces. FIX 4.2 has no such
    /// field.
    pub(super) fn write_last_report(self, f: &mut Fields<'_>) {
        if self.0 == Version::Fix44 {
            f.bool(tags::LAST_RPT_REQUESTED, true);
        }
    }

    /// Marks a report as a drop copy. FIX 4.2 has no such field, so there only OnBehalfOfCompID (115)
    /// identifies a copy.
    pub(super) fn write_copy(self, f: &mut Fields<'_>) {
        if self.0 == Version::Fix44 {
            f.bool(tags::COPY_MSG_INDICATOR, true);
        }
    }

    /// Writes the ExecRefID (19) of a bust or correction: the ExecID (17) of the fill or of its latest
    /// correction. Falls back to the trade id if the event does not identify that report.
    pub(super) fn write_execution(
        self,
        f: &mut Fields<'_>,
        trade: TradeId,
        side: Side,
        change: Option<&ExecutionChange>,
    ) {
        let told_by = change.map_or(LastReport::Unknown, |change| change.told_by);
        let number = change.map_or(Outbound(0), |change| change.execution);
        match (self.0, told_by) {
            (Version::Fix42, LastReport::Unknown | LastReport::Fill) => {
                f.text(tags::EXEC_REF_ID, format_args!("T{trade}-{}", codes::side(side)));
            }
            (Version::Fix44, LastReport::Unknown) => {
                f.text(tags::EXEC_REF_ID, format_args!("T{trade}"));
            }
            (_, LastReport::Correction) | (Version::Fix44, LastReport::Fill) => {
                f.u64(tags::EXEC_REF_ID, number.0);
            }
        }
        if self.0 == Version::Fix44 {
            f.u64(tags::SECONDARY_EXEC_ID, trade.0);
        }
    }

    /// LastLiquidityInd (851). The standard has no value for an auction.
    pub(super) fn write_liquidity(self, f: &mut Fields<'_>, liquidity: Liquidity) {
        let code = match (self.0, liquidity) {
            (Version::Fix42, _) | (_, Liquidity::Auction) => return,
            (Version::Fix44, Liquidity::Maker) => '1',
            (Version::Fix44, Liquidity::Taker) => '2',
        };
        f.char(tags::LAST_LIQUIDITY_IND, code);
    }

    /// Writes OrdType (40) and TimeInForce (59). FIX 4.2 expresses on-close orders through OrdType instead of
    /// TimeInForce.
    pub(super) fn write_order_type(self, f: &mut Fields<'_>, terms: &Terms) {
        let (order_type, time_in_force) = match (self.0, terms.time_in_force, terms.order_type) {
            (Version::Fix42, TimeInForce::AtTheClose, OrderType::Market) => ('5', '0'),
            (Version::Fix42, TimeInForce::AtTheClose, OrderType::Limit) => ('B', '0'),
            (Version::Fix42, TimeInForce::AtTheClose, order_type) => (codes::order_type(order_type), '0'),
            (_, time_in_force, order_type) => {
                (codes::order_type(order_type), codes::time_in_force(time_in_force))
            }
        };
        f.char(tags::ORD_TYPE, order_type);
        f.char(tags::TIME_IN_FORCE, time_in_force);
    }

    /// Whether a list of securities is sent as one SecurityDefinition (d) per security, as in FIX 4.2. Later
    /// versions use SecurityList (y).
    pub(super) fn lists_by_definitions(self) -> bool {
        self.0 == Version::Fix42
    }

    /// Writes SecurityResponseType (323) and the version-specific fields of a SecurityDefinition (d). `total`
    /// is the number of definitions in the whole response.
    pub(super) fn write_definition(
        self,
        f: &mut Fields<'_>,
        is_list: bool,
        total: u64,
        instrument: &Instrument,
    ) {
        f.u64(tags::SECURITY_RESPONSE_TYPE, if is_list { 4 } else { 1 });
        match self.0 {
            Version::Fix42 => f.u64(tags::TOT_NO_RELATED_SYM, total),
            Version::Fix44 => f.decimal(tags::ROUND_LOT, instrument.market.lot.0, instrument.decimals.qty),
        }
    }

    /// Writes SecurityResponseType (323) for a SecurityDefinitionRequest that has no result, because the
    /// instrument is unknown or the type of request is not supported.
    pub(super) fn write_no_definition(self, f: &mut Fields<'_>, is_unknown: bool) {
        f.u64(tags::SECURITY_RESPONSE_TYPE, if is_unknown { 6 } else { 5 });
        if self.0 == Version::Fix42 {
            f.u64(tags::TOT_NO_RELATED_SYM, 0);
        }
    }

    /// Returns the OrdRejReason (103). Codes that FIX 4.2 lacks become 0 (broker option), and Text (58) gives
    /// the details.
    pub(super) fn ord_rej_reason(self, reason: RejectReason) -> u64 {
        match (self.0, codes::ord_rej_reason(reason)) {
            (Version::Fix42, 9..) => 0,
            (_, code) => code,
        }
    }

    /// Returns the CxlRejReason (102). Codes that FIX 4.2 lacks become 2 (broker option), and Text (58) gives
    /// the details.
    pub(super) fn cxl_rej_reason(self, reason: RejectReason) -> u64 {
        match (self.0, codes::cxl_rej_reason(reason)) {
            (Version::Fix42, 4..) => 2,
            (_, code) => code,
        }
    }
}

//! Encodes positions in contracts: the response to a RequestForPositions (AN), and the report of a settlement.

use super::{Dialect, Report, ReportContext, codes, write_route};
use crate::exchange::reference_data::Notation;
use calendar::Zone;
use exchange_messages::contracts::{ContractHolding, ContractState};
use exchange_messages::event::{MassStatusRejected, PositionSettled, RejectReason};
use exchange_messages::holdings::NextHolding;
use exchange_messages::strings::AttachedStrings;
use exchange_messages::{AttachmentKind, InstrumentId, Money, Price};
use fix::tags::{self, msg_type};
use fix::{Fields, Outbox, SOH, Session, amount};
use wire::{Event, Nanos};

/// PosReqResult (728).
#[derive(Clone, Copy)]
enum RequestResult {
    Valid = 0,
    Invalid = 1,
    NoPositions = 2,
    NotAuthorized = 3,
    Other = 99,
}

/// PosReqStatus (729).
#[derive(Clone, Copy)]
enum RequestStatus {
    Completed = 0,
    /// "Completed with warnings": the account has more positions than one response holds.
    Partial = 1,
    Rejected = 2,
}

/// AccountType (581) of a settlement, which answers no request: a customer's account.
const CUSTOMER_ACCOUNT: u64 = 1;

/// The figures of a PositionReport (AP).
struct Figures<'a> {
    /// SettlPrice (730).
    price: Price,
    is_final: bool,
    /// PriorSettlPrice (734).
    entry_price: Price,
    /// Each PosType (703) with its size.
    sizes: &'a [(&'a str, i64)],
    /// Each PosAmtType (707) with its amount.
    amounts: [(&'a str, Money); 2],
}

/// Sends a RequestForPositionsAck (AO) and the PositionReports (AP) for an event that answers a query for holdings. Sends
/// nothing if the query came over the binary protocol, and therefore echoes no FIX fields.
pub(crate) fn report_positions<O: Outbox>(
    fix: &mut Session<O>,
    now: Nanos,
    event: &Event<'_>,
    context: ReportContext<'_>,
) {
    let report = Report::of(event, context, Dialect::of(fix));
    if let (Some(body), Some(echoed)) = (event.body(), report.attached.get(AttachmentKind::Fix44Fields))
        && report.dialect.has_message(msg_type::POSITION_REPORT)
    {
        report.positions(fix, now, body, echoed);
    }
}

/// Splits the request's PositionCursor (5059) off its echoed fields, and returns whether it had one.
fn without_cursor(echoed: &[u8]) -> (bool, &[u8]) {
    match echoed.iter().position(|byte| *byte == SOH) {
        Some(end) if echoed.starts_with(b"5059=") => (true, &echoed[end + 1..]),
        _ => (false, echoed),
    }
}

impl Report<'_> {
    fn positions<O: Outbox>(
        &self,
        fix: &mut Session<O>,
        now: Nanos,
        body: &MassStatusRejected,
        echoed: &[u8],
    ) {
        let (has_cursor, echoed) = without_cursor(echoed);
        let holdings = self.attached.list::<ContractHolding>(AttachmentKind::ContractHoldings).iter();
        let found: Option<Vec<_>> = holdings
            .filter(|holding| { holding.position.size } != 0)
            .map(|holding| Some((holding, self.context.instruments.notation(holding.instrument)?)))
            .collect();
        let next = self.attached.value().map(|NextHolding(next)| next);
        let (result, status, text) = match (next, &found) {
            (None, _) => {
                let result = match body.reason {
                    RejectReason::UnknownAccount => RequestResult::Invalid,
                    RejectReason::AccountNotPermitted => RequestResult::NotAuthorized,
                    _ => RequestResult::Other,
                };
                (result, RequestStatus::Rejected, codes::reject_text(body.reason))
            }
            (_, None) => {
                (RequestResult::Other, RequestStatus::Rejected, "the response is out of date: ask again")
            }
            (Some(0), Some(found)) if found.is_empty() => {
                (RequestResult::NoPositions, RequestStatus::Completed, "")
            }
            (Some(0), _) => (RequestResult::Valid, RequestStatus::Completed, ""),
            _ if has_cursor => (
                RequestResult::Valid,
                RequestStatus::Partial,
                "ask for the rest with this PositionCursor(5059)",
            ),
            _ => (
                RequestResult::Valid,
                RequestStatus::Partial,
                "there may be more: ask in pages, from PositionCursor(5059)=0",
            ),
        };
        let found = found.unwrap_or_default();
        let common = |f: &mut Fields<'_>, nth: usize| {
            write_route(f, self.attached);
            f.text(tags::POS_MAINT_RPT_ID, format_args!("{}-{nth}", self.number()));
            f.bytes(tags::POS_REQ_ID, self.attached.string_of(body.request).as_bytes());
            f.u64(tags::TOTAL_NUM_POS_REPORTS, found.len() as u64);
            f.u64(tags::POS_REQ_RESULT, result as u64);
            super::write_fields(f, Some(echoed));
        };
        fix.send(now, msg_type::REQUEST_FOR_POSITIONS_ACK, |f| {
            common(f, 0);
            f.u64(tags::POS_REQ_STATUS, status as u64);
            f.str(tags::TEXT, text);
            // A client that sent no cursor may have a dictionary without that field.
            if let Some(next @ 1..) = next.filter(|_| has_cursor) {
                f.u64(tags::POSITION_CURSOR, next.into());
            }
        });
        for (nth, &(holding, notation)) in (1..).zip(&found) {
            let ContractHolding { instrument, position, price, unrealized } = *holding;
            let figures = Figures {
                price,
                is_final: self.is_final(instrument, price),
                entry_price: position.entry_price(),
                sizes: &[("TOT", position.size)],
                amounts: [("IMTM", unrealized), ("TVAR", position.realized)],
            };
            fix.send(now, msg_type::POSITION_REPORT, |f| {
                common(f, nth);
                f.bool(tags::UNSOLICITED_INDICATOR, false);
                self.position(f, notation, &figures);
            });
        }
    }

    fn is_final(&self, instrument: InstrumentId, price: Price) -> bool {
        let contract = self.context.instruments.contract(instrument).map(|listed| listed.contract);
        contract.is_some_and(|it| it.state >= ContractState::Settling && { it.final_price } == price)
    }

    /// Reports a settlement as an unsolicited PositionReport (AP), or as News (B) in FIX 4.2, which has no such message.
    pub(super) fn settlement<O: Outbox>(&self, fix: &mut Session<O>, now: Nanos, settled: &PositionSettled) {
        let PositionSettled { account, instrument, size, price, paid, realized, .. } = *settled;
        let Some(notation) = self.notation(instrument) else {
            return self.removed_contract(fix, now, instrument);
        };
        if !self.dialect.has_message(msg_type::POSITION_REPORT) {
            let Notation { symbol, decimals, .. } = notation;
            let (size, price) = (amount::format(size, decimals.qty), amount::format(price.0, decimals.price));
            let [paid, realized] =
                [paid, realized].map(|money| amount::format(money.0, amount_decimals(notation)));
            let text = format_args!(
                "account {account}, symbol {symbol}, size {size}, price {price}, paid {paid}, result {realized}"
            );
            return self.news(fix, now, "Position settled", text);
        }
        let figures = Figures {
            price,
            is_final: true,
            // The event has no entry price, but the standard requires the field.
            entry_price: Price(0),
            sizes: &[("TOT", 0), ("DLV", size)],
            amounts: [("CASH", paid), ("TVAR", realized)],
        };
        fix.send(now, msg_type::POSITION_REPORT, |f| {
            self.copied_session(f);
            f.u64(tags::POS_MAINT_RPT_ID, self.number().0);
            f.u64(tags::POS_REQ_RESULT, RequestResult::Valid as u64);
            f.u64(tags::ACCOUNT, account.0.into());
            f.u64(tags::ACCOUNT_TYPE, CUSTOMER_ACCOUNT);
            f.bool(tags::UNSOLICITED_INDICATOR, true);
            self.position(f, notation, &figures);
        });
    }

    /// Sends a News (B) instead of a report about a removed contract, if neither this gateway nor the event has the
    /// contract's symbol and decimals. Only events from rules version 10 lack them.
    #[cold]
    pub(super) fn removed_contract<O: Outbox>(
        &self,
        fix: &mut Session<O>,
        now: Nanos,
        contract: InstrumentId,
    ) {
        let event = self.number();
        let text = format_args!(
            "no longer available: the report of event {event} about the removed contract {contract}; reconcile your \
             fills and settlements with the exchange"
        );
        self.news(fix, now, "Reports are missing", text);
    }

    fn news<O: Outbox>(
        &self,
        fix: &mut Session<O>,
        now: Nanos,
        headline: &str,
        text: std::fmt::Arguments<'_>,
    ) {
        fix.send(now, msg_type::NEWS, |f| {
            self.copied_session(f);
            f.str(tags::HEADLINE, headline);
            f.u64(tags::NO_LINES_OF_TEXT, 1);
            f.text(tags::TEXT, text);
        });
    }

    fn position(&self, f: &mut Fields<'_>, notation: Notation, figures: &Figures<'_>) {
        let Notation { symbol, decimals, currency } = notation;
        let date = self.context.zone.cloned().unwrap_or(Zone::UTC).date(self.header.timestamp);
        f.text(tags::CLEARING_BUSINESS_DATE, format_args!("{}", date.strftime("%Y%m%d")));
        f.bytes(tags::SYMBOL, symbol.as_bytes());
        if let Some(currency) = currency {
            f.bytes(tags::CURRENCY, currency.code.as_bytes());
        }
        f.decimal(tags::SETTL_PRICE, figures.price.0, decimals.price);
        f.char(tags::SETTL_PRICE_TYPE, if figures.is_final { '1' } else { '2' });
        f.decimal(tags::PRIOR_SETTL_PRICE, figures.entry_price.0, decimals.price);
        f.u64(tags::NO_POSITIONS, figures.sizes.len() as u64);
        for &(kind, size) in figures.sizes {
            f.str(tags::POS_TYPE, kind);
            f.decimal(tags::LONG_QTY, size.max(0), decimals.qty);
            f.decimal(tags::SHORT_QTY, size.min(0).unsigned_abs(), decimals.qty);
        }
        f.u64(tags::NO_POS_AMT, figures.amounts.len() as u64);
        for (kind, amount) in figures.amounts {
            f.str(tags::POS_AMT_TYPE, kind);
            f.decimal(tags::POS_AMT, amount.0, amount_decimals(notation));
        }
    }
}

/// The decimals of a contract's amounts. Every contract has a currency.
fn amount_decimals(notation: Notation) -> u8 {
    notation.currency.map_or(0, |currency| currency.decimals)
}

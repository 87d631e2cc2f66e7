//! Encodes ledger events as LedgerResults and HoldEnded messages. A client sees only the balances of its own
//! accounts.

use super::text;
use crate::binary::connection::BinaryConnection;
use exchange_messages::batch::{HistoryId, Step};
use exchange_messages::event::RejectReason;
use exchange_messages::event::compact::CompactTransfers;
use exchange_messages::terms::{HoldAction, TransferMode};
use exchange_messages::{AccountId, CurrencyId, EventData, Money};
use sbe::ledger::{HoldEnded, LedgerResult, Outcome};
use wire::event::EventHeader;
use wire::{Event, Nanos, Outbound, Seq};

/// Sends the report for a ledger event. Returns false if the event is neither a batch result nor a resolved
/// hold.
#[inline]
pub(super) fn report(
    connection: &mut BinaryConnection,
    now: Nanos,
    event: &Event<'_>,
    data: &EventData<'_>,
) -> bool {
    let (header, attached) = (event.header(), event.attachments());
    match (attached.value::<Step>().filter(|step| { step.token } != 0), data) {
        (Some(step), _) => {
            let history = attached.value::<HistoryId>().map_or(0, |history| history.chain);
            if let Some(result) = result(data, header.outbound, step) {
                connection.send_result(
                    now,
                    header.report,
                    step.token,
                    header.timestamp,
                    LedgerResult { history, ..result },
                );
            }
        }
        (None, EventData::HoldResolved(ended)) => {
            let message = HoldEnded {
                report: { header.report }.0.into(),
                event: header.outbound,
                transact_time: header.timestamp,
                action: ended.action,
                reason: ended.refusal(),
                currency: ended.currency,
                posted: ended.posted,
                released: ended.released,
                operation_id: text(ended.hold, attached),
            };
            connection.send(now, &message);
        }
        (None, _) => return false,
    }
    true
}

/// Sends a result for each transfer in a compact event, which packs several transfers of one batch.
pub(super) fn report_transfers(
    connection: &mut BinaryConnection,
    now: Nanos,
    header: &EventHeader,
    transfers: CompactTransfers<'_>,
) {
    for (body, step) in transfers.iter() {
        if let Some(result) = result(&EventData::MoneyTransferred(&body), header.outbound, step) {
            connection.send_result(now, header.report, step.token, header.timestamp, result);
        }
    }
}

#[inline(always)]
fn result(data: &EventData<'_>, event: Outbound, step: Step) -> Option<LedgerResult> {
    let done = LedgerResult {
        number: step.number,
        outcome: Outcome::Done,
        reason: None,
        detail: None,
        leg: 0,
        remaining: 0,
        has_balance: false,
        has_to_balance: false,
        currency: CurrencyId(0),
        account: AccountId(0),
        to_account: AccountId(0),
        event,
        position: step.position(event),
        first_request: Seq(0),
        request_hash: step.fingerprint,
        history: 0,
        amount: Money(0),
        available: Money(0),
        withheld: Money(0),
        to_available: Money(0),
    };
    let is_own = step.has(Step::OWN_CREDIT);
    let paid = |(account, currency, amount),
                (available, withheld),
                to_account,
                to_available: Option<Money>| LedgerResult {
        account,
        currency,
        amount,
        has_balance: true,
        available,
        withheld,
        to_account,
        has_to_balance: is_own && to_available.is_some(),
        to_available: to_available.filter(|_| is_own).unwrap_or_default(),
        ..done
    };
    Some(match *data {
        EventData::MoneyTransferred(body) => {
            let received = (body.mode == TransferMode::Immediate).then_some(body.credit_available);
            paid(
                (body.debit, body.currency, body.amount),
                (body.debit_available, body.debit_withheld),
                body.credit,
                received,
            )
        }
        EventData::HoldResolved(body) => {
            let received = (body.action == HoldAction::Post).then_some(body.credit_available);
            paid(
                (body.debit, body.currency, body.posted),
                (body.debit_available, body.debit_withheld),
                body.credit,
                received,
            )
        }
        EventData::MoneySent(body) => paid(
            (body.debit, body.currency, body.amount),
            (body.debit_available, body.debit_withheld),
            body.via,
            None,
        ),
        EventData::LegPosted(body) => {
            let has_balance = is_own || { body.amount } < Money(0);
            let balance = if has_balance { (body.available, body.withheld) } else { Default::default() };
            let result = paid((body.account, body.currency, body.amount), balance, AccountId(0), None);
            LedgerResult { leg: body.nth, remaining: body.total - body.nth, has_balance, ..result }
        }
        EventData::SentResolved(body) => {
            LedgerResult { currency: body.currency, amount: body.amount, ..done }
        }
        EventData::AccountOpened(body) => LedgerResult { account: body.account, ..done },
        EventData::AccountStatusChanged(body) => LedgerResult { account: body.account, ..done },
        EventData::TransferRepeated(body) => LedgerResult {
            outcome: Outcome::Repeated,
            first_request: body.first,
            amount: body.amount,
            ..done
        },
        EventData::TransferRejected(body) if body.reason != RejectReason::NotLoggedOn => LedgerResult {
            outcome: Outcome::Rejected,
            reason: Some(body.reason),
            detail: body.detail(),
            leg: body.leg,
            first_request: body.first,
            ..done
        },
        _ => return None,
    })
}

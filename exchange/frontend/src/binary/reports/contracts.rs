//! Encodes the messages about contracts: their terms, positions and settlements.

use super::orders::origin;
use super::text;
use crate::binary::connection::BinaryConnection;
use crate::exchange::contracts::ListedContract;
use crate::exchange::reference_data::Instruments;
use exchange_messages::contracts::{
    Contract, ContractHolding, ContractState, PositionChange, PositionShrank, ReduceOnly,
};
use exchange_messages::event::{MassStatusRejected, PositionSettled};
use exchange_messages::holdings::NextHolding;
use exchange_messages::{AttachmentKind, InstrumentId, Price};
use sbe::contracts::{
    ContractTerms, Contracts, PositionUpdate, PositionsReport, Question, Questions, ReduceOnlyNotice,
    Settlement, ValuedPosition,
};
use wire::event::EventHeader;
use wire::{Attachments, Event, Nanos};

/// The maximum number of contracts per Contracts message. They fit even with the longest descriptions.
const MAX_CONTRACTS: usize = 50;

/// The maximum number of contracts per Questions message.
const MAX_QUESTIONS: usize = 500;

/// One page of contracts, from the id `first` on.
pub(super) fn terms(message_number: u64, first: InstrumentId, known: &Instruments) -> Contracts {
    let entry = |(&instrument, listed): (&InstrumentId, &ListedContract)| {
        let Contract { cap, expiry, final_price, state } = listed.contract;
        ContractTerms {
            instrument,
            cap,
            expiry,
            final_price,
            state,
            description: listed.description.as_bytes().into(),
        }
    };
    let mut rest = known.contracts_from(first);
    let contract_list = rest.by_ref().take(MAX_CONTRACTS).map(entry).collect();
    Contracts {
        message_number,
        next_instrument: rest.next().map_or(InstrumentId(0), |(id, _)| *id),
        contract_list,
    }
}

/// One page of questions, from the id `first` on.
pub(super) fn questions(message_number: u64, first: InstrumentId, known: &Instruments) -> Questions {
    let entry = |(&instrument, listed): (&InstrumentId, &ListedContract)| {
        // Contracts listed before rules 11 lack these terms. Zeros describe them correctly: standalone, and paid at once.
        let terms = listed.question.unwrap_or_default();
        let waiting = listed.result.filter(|_| listed.contract.state == ContractState::Ended);
        Question {
            instrument,
            start: terms.start,
            waiting_time: terms.wait,
            is_announced: waiting.is_some(),
            is_void: listed.result.is_some_and(|result| result.is_void != 0),
            announced_price: waiting.map_or(Price(0), |result| result.price),
            payment_time: waiting.and_then(|result| result.payment_time()).unwrap_or(Nanos(0)),
            event_symbol: terms.event.as_bytes().into(),
        }
    };
    let mut rest = known.contracts_from(first);
    let question_list = rest.by_ref().take(MAX_QUESTIONS).map(entry).collect();
    Questions {
        message_number,
        next_instrument: rest.next().map_or(InstrumentId(0), |(id, _)| *id),
        question_list,
    }
}

/// The response to a PositionsRequest. It is the same event as for an AccountRequest, but names all instruments.
pub(super) fn positions(event: &Event<'_>) -> Option<PositionsReport> {
    let body = event.body::<MassStatusRejected>().filter(|body| { body.instrument } == InstrumentId::ALL)?;
    let (header, attached) = (event.header(), event.attachments());
    let NextHolding(next_entry) = attached.value()?;
    let entry = |&ContractHolding { instrument, position, price, unrealized }| ValuedPosition {
        instrument,
        quantity: position.size,
        entry_price: position.entry_price(),
        mark_price: price,
        unrealized,
        realized: position.realized,
    };
    let entries = attached.list(AttachmentKind::ContractHoldings).iter().map(entry);
    Some(PositionsReport {
        report: { header.report }.0.into(),
        event: header.outbound,
        transact_time: header.timestamp,
        next_entry,
        positions: entries.filter(|entry| entry.quantity != 0).collect(),
        request_id: text(body.request, attached),
    })
}

/// Sends the messages that precede the ExecutionReport of an order in a contract.
pub(super) fn precede_report(
    connection: &mut BinaryConnection,
    now: Nanos,
    report: u64,
    attached: Attachments<'_>,
) {
    let has_shrunk = attached.value::<PositionShrank>().is_some();
    if has_shrunk || ReduceOnly::is_in(attached) {
        let text = if has_shrunk { PositionShrank::TEXT } else { "" };
        connection.send(now, &ReduceOnlyNotice { report, text: text.into() });
    }
    if let Some(PositionChange { paid, realized, position, .. }) = attached.value() {
        let (quantity, entry_price) = (position.size, position.entry_price());
        connection.send(now, &PositionUpdate { report, quantity, entry_price, paid, realized });
    }
}

pub(super) fn settlement(header: &EventHeader, settled: &PositionSettled) -> Settlement {
    let PositionSettled { account, instrument, size, price, paid, realized, .. } = *settled;
    let (event, copy_of) = origin(header);
    Settlement {
        report: { header.report }.0.into(),
        event,
        transact_time: header.timestamp,
        copy_of,
        account,
        instrument,
        quantity: size,
        final_price: price,
        paid,
        realized,
    }
}

//! Formats the commands, events and attachments of contracts.

use super::{Utc, shared};
use exchange_messages::AttachmentKind;
use exchange_messages::command::{EndContract, ListContract, SettleContract};
use exchange_messages::contracts::{
    Announcement, Contract, ContractHolding, ContractPosition, ContractState, FinalPrice, PositionChange,
    PositionShrank, QuestionTerms, Text, WholeEvent,
};
use exchange_messages::event::{ContractChanged, PositionSettled};
use std::fmt;
use wire::{Attachments, Nanos};

pub(super) fn list(f: &mut fmt::Formatter<'_>, body: &ListContract) -> fmt::Result {
    let ListContract { symbol, currency, price_decimals, quantity_decimals, tick, lot, cap, expiry, act } =
        *body;
    write!(
        f,
        "list contract: {symbol:?} in currency {currency}, {price_decimals} price decimals, {quantity_decimals} quantity \
         decimals, tick {tick}, lot {lot}, cap {cap}, expiry {}{}",
        Utc(expiry),
        shared::operator(act)
    )
}

pub(super) fn end(
    f: &mut fmt::Formatter<'_>,
    &EndContract { instrument, at, act }: &EndContract,
) -> fmt::Result {
    let when = if at == Nanos(0) { "now".to_owned() } else { format!("at {}", Utc(at)) };
    write!(f, "end contract: instrument {instrument} {when}{}", shared::operator(act))
}

pub(super) fn settle(f: &mut fmt::Formatter<'_>, body: &SettleContract) -> fmt::Result {
    let SettleContract { instrument, price, act } = *body;
    write!(f, "settle contract: instrument {instrument} at {price}{}", shared::operator(act))
}

pub(super) fn changed(f: &mut fmt::Formatter<'_>, body: &ContractChanged) -> fmt::Result {
    let ContractChanged { instrument, contract, pool, act } = *body;
    write!(f, "contract changed: instrument {instrument} ")?;
    state(f, contract)?;
    write!(f, ", pool {pool}{}", shared::operator(act))
}

pub(super) fn settled(f: &mut fmt::Formatter<'_>, body: &PositionSettled) -> fmt::Result {
    let PositionSettled { account, instrument, size, price, paid, realized, pool } = *body;
    write!(
        f,
        "position settled: account {account}, {size} of instrument {instrument} at {price}, paid {paid}, result \
         {realized}, pool {pool}"
    )
}

/// Writes the attachments about contracts, each preceded by a semicolon.
pub(super) fn attachments(f: &mut fmt::Formatter<'_>, attached: Attachments<'_>) -> fmt::Result {
    if let Some(contract) = attached.value() {
        f.write_str("; contract ")?;
        state(f, contract)?;
    }
    for (label, kind) in [
        ("description", Text::Description),
        ("title", Text::EventTitle),
        ("rules", Text::Rules),
        ("source", Text::Source),
        ("category", Text::Category),
        ("clarification", Text::Clarification),
    ] {
        if !kind.of(attached).is_empty() {
            write!(f, "; {label} {:?}", kind.of(attached))?;
        }
    }
    if let Some(QuestionTerms { event, start, wait, position_limit }) = attached.value() {
        write!(
            f,
            "; event {event:?}, start {}, wait {} ns, position limit {position_limit}",
            Utc(start),
            wait.0
        )?;
    }
    if let Some(result @ Announcement { price, .. }) = attached.value() {
        let when =
            result.payment_time().map_or_else(|| "after the halt".to_owned(), |at| Utc(at).to_string());
        write!(f, "; announced price {price}, paid {when}")?;
    }
    if let Some(WholeEvent(event)) = attached.value() {
        write!(f, "; all outcomes of {event:?}")?;
    }
    for &FinalPrice { symbol, price } in attached.list(AttachmentKind::FinalPrices) {
        write!(f, "; {symbol:?} at {price}")?;
    }
    for (kind, words) in [
        (AttachmentKind::Void, "void"),
        (AttachmentKind::NoneOfThese, "none of these"),
        (AttachmentKind::ResultStopped, "result stopped"),
    ] {
        attached.get(kind).map_or(Ok(()), |_| write!(f, "; {words}"))?;
    }
    if let Some(PositionChange { paid, realized, position: after, pool }) = attached.value() {
        write!(f, "; paid {paid}, result {realized}, pool {pool}, ")?;
        position(f, after)?;
    }
    if attached.value::<PositionShrank>().is_some() {
        write!(f, "; {}", PositionShrank::TEXT)?;
    }
    for holding in attached.list::<ContractHolding>(AttachmentKind::ContractHoldings) {
        write!(f, "; in instrument {} ", { holding.instrument })?;
        position(f, holding.position)?;
    }
    Ok(())
}

fn state(f: &mut fmt::Formatter<'_>, Contract { cap, expiry, final_price, state }: Contract) -> fmt::Result {
    write!(f, "{}, cap {cap}, expiry {}", state.name(), Utc(expiry))?;
    if state >= ContractState::Settling { write!(f, ", final price {final_price}") } else { Ok(()) }
}

fn position(f: &mut fmt::Formatter<'_>, position: ContractPosition) -> fmt::Result {
    let ContractPosition { size, loan, cost, realized } = position;
    write!(f, "position {size} with loan {loan}, cost {cost} and result {realized}")
}

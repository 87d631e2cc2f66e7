//! Events as short lines of text.

use super::{OwnedEvent, SentEvent};

/// One line for each event, without the fields that all reports have.
pub fn lines(events: &[SentEvent]) -> Vec<String> {
    events.iter().map(|t| line(&t.body)).collect()
}

fn line(event: &OwnedEvent) -> String {
    match event {
        OwnedEvent::Accepted(b) => format!("{} accepted", b.order.cl_ord_id),
        OwnedEvent::Rejected(b) => format!("{} refused: {:?}", b.order.cl_ord_id, b.reason),
        OwnedEvent::Filled(b) => {
            let (qty, price, fee) = ({ b.last_qty }.0, { b.last_price }.0, { b.fee }.0);
            let fee = if fee == 0 { String::new() } else { format!(", fee {fee}") };
            format!("{} filled {qty} at {price} ({:?}{fee})", b.order.cl_ord_id, b.liquidity)
        }
        OwnedEvent::Cancelled(b) => format!("{} {:?}: {:?}", b.order.cl_ord_id, b.order.status, b.reason),
        OwnedEvent::Replaced(b) if b.precedes_trigger() => format!("{} leaves the book", b.orig_cl_ord_id),
        OwnedEvent::Replaced(b) if b.is_trigger() => {
            format!("{} triggered at {}", b.order.cl_ord_id, { b.order.terms.price }.0)
        }
        OwnedEvent::Replaced(b) => format!("{} replaces {}", b.order.cl_ord_id, b.orig_cl_ord_id),
        OwnedEvent::CancelRejected(b) => format!("{} refused: {:?}", b.request, b.reason),
        OwnedEvent::Triggered(b) => format!("{} triggered", b.order.cl_ord_id),
        OwnedEvent::Restated(b) => format!("{} restated to {}", b.order.cl_ord_id, { b.order.terms.qty }.0),
        OwnedEvent::TradeBusted(b) => format!("{} busted, fee {}", b.trade.cl_ord_id, { b.trade.fee }.0),
        OwnedEvent::TradeCorrected(b) => {
            let (qty, price, fee) = ({ b.trade.qty }.0, { b.trade.price }.0, { b.trade.fee }.0);
            format!("{} corrected to {qty} at {price}, fee {fee}", b.trade.cl_ord_id)
        }
        OwnedEvent::MassCancelled(b) => format!("{}: {} cancelled", b.request, { b.count }),
        OwnedEvent::MassCancelledFor(b) => format!("{} cancelled for others", { b.count }),
        OwnedEvent::MassCancelRejected(b) => format!("{} refused: {:?}", b.request, b.reason),
        OwnedEvent::StatusReported(b) => format!("{} is {:?}", b.order.cl_ord_id, b.order.status),
        OwnedEvent::DoneReported(b) => format!("{} was {:?}", b.cl_ord_id, b.status),
        OwnedEvent::StatusRejected(b) => format!("{}: {:?}", b.asked, b.reason),
        OwnedEvent::MassStatusReported(b) => {
            format!("{} of {}: {} is {:?}", { b.nth }, { b.total }, b.order.cl_ord_id, b.order.status)
        }
        OwnedEvent::MassStatusRejected(b) => format!("{}: {:?}", b.request, b.reason),
        OwnedEvent::AdministrationRefused(b) => format!("refused: {:?}", b.reason),
        OwnedEvent::AuctionUncrossed(b) => format!("uncrossed: {} at {}", { b.qty }.0, { b.price }.0),
        OwnedEvent::PhaseChanged(b) => format!("{} is {:?} after {:?}", { b.instrument }, b.phase, b.before),
        OwnedEvent::AccountOpened(b) => format!("{} opened as {}", b.name, { b.account }),
        OwnedEvent::MoneyTransferred(b) => {
            let (amount, left) = ({ b.amount }.0, { b.debit_available }.0);
            format!("{} {:?}: {amount}, {left} left", b.id, b.mode)
        }
        OwnedEvent::HoldResolved(b) => {
            format!("{} {:?}: {} moved, {} released", b.hold, b.action, { b.posted }.0, { b.released }.0)
        }
        OwnedEvent::MoneySent(b) => {
            let (amount, left) = ({ b.amount }.0, { b.debit_available }.0);
            format!("{} sent to {}: {amount}, {left} left", b.id, b.credit)
        }
        OwnedEvent::SentResolved(b) => format!("{}: {:?} of {}", b.id, b.action, b.sent),
        OwnedEvent::LegPosted(b) => format!("{} {}/{}: {:+}", b.id, b.nth, b.total, { b.amount }.0),
        OwnedEvent::TransferRejected(b) => {
            let leg = if b.leg == 0 { String::new() } else { format!(" (leg {})", b.leg) };
            let again = if { b.first }.0 == 0 { "" } else { " as before" };
            format!("{} refused{again}: {:?}{leg}", b.id, b.reason)
        }
        OwnedEvent::TransferRepeated(b) => format!("{} repeated: {}", b.id, { b.amount }.0),
        OwnedEvent::ContractChanged(b) => format!("{}, pool {}", b.contract.state.name(), { b.pool }.0),
        OwnedEvent::PositionSettled(b) => {
            format!("account {} is paid {} for {}", { b.account }, { b.paid }.0, { b.size })
        }
        other => other.name().to_owned(),
    }
}

//! Formats mass quotes and their attachments.

use super::tables::reject;
use exchange_messages::attachment::UnfundedBuys;
use exchange_messages::command::MassQuote;
use exchange_messages::quotes::{
    Protection, PullAtHalt, PullCause, PullOnDisconnect, QuantityProtection, QuoteAction, QuoteAnswer,
    QuoteEntry, QuoteId, QuoteSide, QuoteStatus, RejectedEntry,
};
use std::fmt;
use wire::Attachments;

pub(super) fn command(f: &mut fmt::Formatter<'_>, quote: &MassQuote) -> fmt::Result {
    let MassQuote { session, client_seq, id, account, protection: Protection { fills, window_ms }, .. } =
        *quote;
    let action = match quote.action {
        QuoteAction::Cancel => "cancel quotes",
        QuoteAction::CancelAll => "cancel all quotes",
        QuoteAction::Protect => "protect quotes",
        _ => "mass quote",
    };
    write!(f, "{action} {id:?}: session {session} message {client_seq}, account {account}")?;
    if window_ms != 0 {
        write!(f, ", protection at {fills} fills in {window_ms} ms")?;
    }
    f.write_str(if quote.resets_protection { ", resets the protection" } else { "" })
}

/// Writes the attachments about quotes, each preceded by a semicolon.
pub(super) fn attachments(f: &mut fmt::Formatter<'_>, attached: Attachments<'_>) -> fmt::Result {
    if let Some(QuoteId(entry)) = attached.value() {
        write!(f, "; quote {entry:?}")?;
    }
    for entry in QuoteEntry::all_of(attached).unwrap_or_default() {
        write!(f, "; {:?} in instrument {}", entry.name.id, { entry.name.instrument })?;
        for (side, QuoteSide { price, qty }) in [("bid", entry.bid), ("offer", entry.offer)] {
            write!(f, ", {side} {qty} at {price}")?;
        }
    }
    if let Some(QuantityProtection { group, window_ms, decimals, qty, net_qty }) = attached.value() {
        write!(
            f,
            "; protection of group {group} at {qty}, net {net_qty}, with {decimals} decimals, in {window_ms} ms"
        )?;
    }
    if let Some(PullAtHalt(pulls)) = attached.value() {
        write!(f, "; a halt pulls the quotes: {}", pulls != 0)?;
    }
    if let Some(PullOnDisconnect(pulls)) = attached.value() {
        write!(f, "; a disconnect pulls the quotes: {}", pulls != 0)?;
    }
    if let Some(PullCause { reason, group, instrument }) = attached.value() {
        write!(f, "; pulled for {reason:?} in instrument {instrument}, group {group}")?;
    }
    if let Some(UnfundedBuys(qty)) = attached.value() {
        write!(f, "; the auction would leave out market buys of {qty}")?;
    }
    let Some(answer) = attached.value::<QuoteAnswer>() else { return Ok(()) };
    match (answer.status, answer.reason()) {
        (_, Some(reason)) => write!(f, "; the mass quote is rejected, {}", reject(reason)),
        (QuoteStatus::Suspended, _) => {
            f.write_str("; the mass quote is rejected, the protection is not reset")
        }
        (QuoteStatus::Pulled, _) => f.write_str("; the protection has pulled these quotes"),
        _ => f.write_str("; answers a mass quote"),
    }?;
    for entry in RejectedEntry::all_of(attached) {
        for (side, reason) in ["bid", "offer"].into_iter().zip(entry.reasons()) {
            reason.map_or(Ok(()), |reason| {
                write!(f, "; the {side} of {:?} is rejected, {}", entry.name.id, reject(reason))
            })?;
        }
    }
    Ok(())
}

//! Encodes MassQuoteAcknowledgement (b) messages.

use super::{Report, codes};
use exchange_messages::event::{MassCancelled, RejectReason};
use exchange_messages::quotes::{PullCause, PullReason, QuoteAnswer, QuoteStatus, RejectedEntry};
use fix::tags::{self, msg_type};
use fix::{Fields, Outbox, Session};
use std::fmt::Write;
use wire::Nanos;

/// The maximum number of rejected quote sides listed in Text (58).
const SIDES_IN_TEXT: usize = 4;
const RESET: &str = "send ProtectionReset(5039)=Y to quote again";

impl Report<'_> {
    /// Sends a MassQuoteAcknowledgement (b). Returns false if the client asked not to receive one.
    pub(super) fn send_quote_answer<O: Outbox>(
        &self,
        fix: &mut Session<O>,
        now: Nanos,
        done: &MassCancelled,
    ) -> bool {
        let Some(answer) = QuoteAnswer::for_client(self.attached).filter(|answer| !answer.is_unwanted) else {
            return false;
        };
        let rejected = RejectedEntry::all_of(self.attached);
        self.write(fix, now, msg_type::MASS_QUOTE_ACKNOWLEDGEMENT, |f| {
            if !{ done.request }.is_empty() {
                f.bytes(tags::QUOTE_ID, { done.request }.text().as_bytes());
            }
            let cause = self.attached.value::<PullCause>();
            let is_partial = cause.is_some_and(|cause| cause.reason != PullReason::Fills);
            f.u64(
                tags::QUOTE_STATUS,
                status(if is_partial { QuoteStatus::Cancelled } else { answer.status }),
            );
            if matches!(answer.status, QuoteStatus::Rejected | QuoteStatus::Suspended) {
                f.u64(tags::QUOTE_REJECT_REASON, answer.reason().map_or(EXCEEDS_LIMIT, reject_reason));
            }
            match (answer.status, answer.reason()) {
                (_, Some(_)) if !rejected.is_empty() => {
                    f.str(
                        tags::TEXT,
                        "a Symbol(55) is not traded here: only the quotes in the other ones are cancelled",
                    );
                }
                (_, Some(reason)) => f.str(tags::TEXT, codes::reject_text(reason)),
                (QuoteStatus::Pulled, _) => f.str(tags::TEXT, &self.pulled_text(cause)),
                (QuoteStatus::Suspended, _) => {
                    f.text(tags::TEXT, format_args!("market-maker protection is in force: {RESET}"));
                }
                _ if !rejected.is_empty() => f.str(tags::TEXT, &rejections(rejected)),
                _ => {}
            }
            self.rejected_entries(f, rejected);
        });
        true
    }

    fn pulled_text(&self, cause: Option<PullCause>) -> String {
        let Some(PullCause { reason, group, instrument }) =
            cause.filter(|cause| cause.reason != PullReason::Fills)
        else {
            return format!("market-maker protection has pulled all quotes: {RESET}");
        };
        let symbol = self.context.instruments.get(instrument).map(|found| found.symbol).unwrap_or_default();
        let place = if group == 0 { symbol.to_string() } else { format!("group {group}") };
        match reason {
            PullReason::Halt => format!("{symbol} is halted: its quotes are pulled"),
            PullReason::NetQuantity => format!(
                "market-maker protection has pulled the quotes in {place} at their net quantity: {RESET}"
            ),
            _ => {
                format!("market-maker protection has pulled the quotes in {place} at their quantity: {RESET}")
            }
        }
    }

    fn rejected_entries(&self, f: &mut Fields<'_>, rejected: &[RejectedEntry]) {
        // Omit the group for a QuoteCancel (Z), whose entries have no set or entry ids to report.
        if rejected.iter().all(|entry| entry.name.set.is_empty()) {
            return;
        }
        let sets = || rejected.chunk_by(|one, next| one.name.set == next.name.set);
        f.u64(tags::NO_QUOTE_SETS, sets().count() as u64);
        for set in sets() {
            f.bytes(tags::QUOTE_SET_ID, set[0].name.set.text().as_bytes());
            f.u64(tags::NO_QUOTE_ENTRIES, set.len() as u64);
            for entry in set {
                f.bytes(tags::QUOTE_ENTRY_ID, entry.name.id.text().as_bytes());
                self.symbol(f, entry.name.instrument);
                let [bid, offer] = entry.reasons();
                let reason = bid.or(offer).filter(|_| !entry.reasons.contains(&RejectedEntry::PROTECTED));
                f.u64(tags::QUOTE_ENTRY_REJECT_REASON, reason.map_or(EXCEEDS_LIMIT, reject_reason));
            }
        }
    }
}

/// Builds a Text (58) that explains each rejected side. The standard field has only one coarse reason for
/// both sides of an entry.
fn rejections(rejected: &[RejectedEntry]) -> String {
    let sides = rejected.iter().flat_map(|entry| {
        let [bid, offer] =
            [0, 1].map(|at| entry.reasons()[at].map(|reason| side_text(entry.reasons[at], reason)));
        let sides = if bid == offer { [("", bid), ("", None)] } else { [(" bid", bid), (" offer", offer)] };
        sides.into_iter().filter_map(|(side, why)| Some((entry.name.id, side, why?)))
    });
    let mut text = String::from("rejected");
    for (id, side, why) in sides.take(SIDES_IN_TEXT) {
        // Writing to a string cannot fail.
        let _ = write!(text, "; {id}{side}: {why}");
    }
    text
}

fn side_text(code: u8, reason: RejectReason) -> &'static str {
    match reason {
        _ if code == RejectedEntry::PROTECTED => "market-maker protection is in force",
        RejectReason::UnsupportedOrder => "the bid is not below the offer",
        RejectReason::UnknownCurrency => "Currency(15) is not the one in which the instrument is paid",
        _ => codes::reject_text(reason),
    }
}

/// QuoteStatus (297).
const fn status(status: QuoteStatus) -> u64 {
    match status {
        QuoteStatus::Accepted => 0,
        QuoteStatus::Cancelled => 1,
        QuoteStatus::CancelledAll | QuoteStatus::Pulled => 4,
        _ => 5,
    }
}

const EXCEEDS_LIMIT: u64 = 3;
const NOT_AUTHORIZED: u64 = 9;

/// Maps a reason to QuoteRejectReason (300) or QuoteEntryRejectReason (368), using only values that FIX 4.2
/// defines.
const fn reject_reason(reason: RejectReason) -> u64 {
    use RejectReason as R;
    match reason {
        R::UnknownInstrument | R::UnknownCurrency => 1,
        R::NotInThisPhase => 2,
        R::NotLoggedOn | R::Quarantined => 4,
        R::DuplicateClOrdId => 6,
        R::UnsupportedOrder => 7,
        R::PriceNotPositive
        | R::OffTick
        | R::PriceTooLarge
        | R::OutsideBands
        | R::OutsideCollar
        | R::WouldTake => 8,
        R::UnknownAccount
        | R::AccountNotPermitted
        | R::ParticipantStopped
        | R::NotVerified
        | R::NotPermitted
        | R::DropCopyOnly => NOT_AUTHORIZED,
        _ => EXCEEDS_LIMIT,
    }
}

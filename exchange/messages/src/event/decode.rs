//! Decodes what rules 6 to 10 store under the kind or the reason of something else.
//!
//! Readers of earlier releases stopped at a kind or a reason that they did not know, so these rules emit a known one
//! and put the difference into an attachment. Logs keep those bytes for ever. This module is the only place that knows
//! the encoding. A new event or reason gets a value of its own instead.

use super::{CancelReason, EventData, RejectReason, Triggered};
use crate::attachment::{StopReached, TooOld, UnfundedBuys};
use crate::contracts::PositionShrank;
use crate::market::FeeTier;
use crate::operators::Debt;
use crate::{AttachmentKind, Command};
use wire::Attachments;
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes};

/// Why an order or a replace was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The reason in the event's body.
    Stated(RejectReason),
    /// It waited too long before it was sequenced.
    TooOld,
    /// The last trade has already reached its stop price.
    StopReached,
}

impl Rejection {
    /// Decodes the `reason` of an event with these attachments.
    #[inline]
    #[must_use]
    pub fn of(reason: RejectReason, attached: Attachments<'_>) -> Self {
        match (attached.value(), attached.value()) {
            (Some(TooOld(_)), _) => Self::TooOld,
            (_, Some(StopReached(_))) => Self::StopReached,
            _ => Self::Stated(reason),
        }
    }

    /// The explanation of a rejection whose stated reason would mislead.
    #[must_use]
    pub const fn own_text(self) -> Option<&'static str> {
        match self {
            Self::Stated(_) => None,
            Self::TooOld => Some(TooOld::TEXT),
            Self::StopReached => Some(
                "stop reached: the last trade is at or beyond the stop price, so it would trigger at once",
            ),
        }
    }
}

/// Why an order was cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cancellation {
    /// The reason in the event's body.
    Stated(CancelReason),
    /// It was reduce-only, and its position has become too small for it.
    PositionShrank,
}

impl Cancellation {
    /// Decodes the `reason` of an event with these attachments.
    #[inline]
    #[must_use]
    pub fn of(reason: CancelReason, attached: Attachments<'_>) -> Self {
        if attached.value::<PositionShrank>().is_some() { Self::PositionShrank } else { Self::Stated(reason) }
    }
}

/// What a stored body means, given the event's attachments.
#[inline]
pub(super) fn decode<'a>(stored: EventData<'a>, attached: Attachments<'a>) -> EventData<'a> {
    match stored {
        EventData::Replaced(body) if body.precedes_trigger() => EventData::TriggerFollows(body),
        EventData::Replaced(body) if body.is_trigger() => {
            let triggered = Triggered::try_ref_from_prefix(body.as_bytes());
            EventData::Triggered(triggered.expect("both bodies begin with the order").0)
        }
        // Fills and acceptances are by far the most frequent, and never mean anything else.
        _ if attached.is_empty() => stored,
        _ => decode_attached(stored, attached).unwrap_or(stored),
    }
}

#[inline]
fn decode_attached<'a>(stored: EventData<'a>, attached: Attachments<'a>) -> Option<EventData<'a>> {
    use AttachmentKind as Kind;
    match stored {
        EventData::SessionAssigned(body) => (view(attached, Kind::ApiKey)
            .map(|key| EventData::KeyChanged(body, key)))
        .or_else(|| view(attached, Kind::Trusted).map(|token| EventData::TrustChanged(body, token)))
        .or_else(|| view(attached, Kind::LogonToken).map(|token| EventData::LogonTokenChanged(body, token))),
        EventData::SessionNamed(body) => {
            view(attached, Kind::SessionLogin).map(|login| EventData::LoginChanged(body, login))
        }
        EventData::VerificationChanged(body) => match attached.value() {
            Some(FeeTier(tier)) => Some(EventData::FeeTierChanged(body, tier)),
            None => attached.value().map(|rights| EventData::LedgerRightsChanged(body, rights)),
        },
        EventData::BandsChanged(body) => match attached.value() {
            Some(UnfundedBuys(qty)) => Some(EventData::UnfundedBuysChanged(body, qty)),
            None => attached.get(Kind::Lot).map(|_| EventData::MarketChanged(body)),
        },
        EventData::LimitRaised(body) => match (attached.get(Kind::Executed), Debt::all_of(attached)) {
            (Some([kind, command @ ..]), _) => {
                Some(EventData::Executed(body, Command::read(*kind, command).ok()?))
            }
            (_, []) => None,
            (_, debts) => Some(EventData::DebtsReported(body, debts)),
        },
        _ => None,
    }
}

fn view<T: TryFromBytes + KnownLayout + Immutable>(
    attached: Attachments<'_>,
    kind: AttachmentKind,
) -> Option<&T> {
    T::try_ref_from_bytes(attached.get(kind)?).ok()
}

//! Applies the gateway's [fair window](frontend::FairWindow) to the exchange: says whose share a request uses,
//! and makes cancels wait that exceed their budget.
//!
//! A waiting cancel is [held](super::held) without a command number. The session's later messages stay in its
//! receive buffer and its socket, so they keep their order, are bounded, and delay no other session.

use crate::exchange::reference_data::DefaultAccounts;
use crate::fix::requests::{PossResendRequest, Request};
use crate::session::ClientSessions;
use frontend::{MIN_WINDOW, Member, Pressure, RequestClass};
use wire::{Nanos, SessionId};

/// The member whose share the requests of a session or API key use. All sessions and keys of a participant have
/// one share, so that opening more of them gains nothing.
#[inline]
pub(super) fn member_of(accounts: &DefaultAccounts, owner: SessionId) -> Member {
    let without_participant = (1 << u32::BITS) | u64::from(owner.0);
    Member(accounts.participant(owner).map_or(without_participant, |participant| participant.0.into()))
}

/// The budget to which a request is charged. A replace counts as an order, because only the engine knows
/// whether it adds risk.
#[inline]
pub(super) fn class_of(request: &Request) -> RequestClass {
    match request {
        // An invalid cancel or replace changes nothing, and its rejection must come from the engine.
        Request::Cancel(_) | Request::PossResend(PossResendRequest::Cancel(_)) | Request::Invalid(_) => {
            RequestClass::Cancel
        }
        Request::Ledger(ledger) if ledger.ends_hold() => RequestClass::Cancel,
        Request::MassCancel(_) => RequestClass::MassCancel,
        Request::Quote(quote) if quote.is_cancel() => RequestClass::MassCancel,
        _ if request.is_query() => RequestClass::Query,
        _ => RequestClass::Order,
    }
}

impl ClientSessions {
    /// The member on whose behalf the session's most recent request was sent.
    #[inline]
    pub(super) fn member(&self, index: usize) -> Member {
        let client = &self.clients[index];
        let owner = if self.is_trusted(index) { client.binary.request_owner } else { client.core.id };
        member_of(&self.exchange.accounts, owner)
    }

    /// Records that the last command carries a request of this session.
    #[inline]
    pub(super) fn count_sent(&mut self, now: Nanos, index: usize, class: RequestClass) {
        let member = self.member(index);
        self.commands.admission.add_request(now, member, class);
    }

    /// Whether the request is a cancel that must wait until some of the member's earlier cancels are answered.
    #[inline]
    pub(super) fn is_beyond_cancel_budget(&self, index: usize, request: &Request) -> bool {
        let (class, admission) = (class_of(request), &self.commands.admission);
        // A trusted session never waits, because all its customers would. Its excess cancels are rejected.
        if matches!(class, RequestClass::Order | RequestClass::Query)
            || matches!(admission.pressure(), Pressure::Full(_))
            || self.is_trusted(index)
        {
            return false;
        }
        let (member, budget) = (self.member(index), self.quotas.limits(index).in_flight.max(MIN_WINDOW));
        admission.window.unanswered(member, class) >= budget || !admission.has_room(member, class)
    }
}

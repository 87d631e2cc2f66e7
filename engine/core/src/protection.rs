//! Market-maker protection: it counts the fills of a participant's quotes, and pulls all of them when there are too many in a window.

use crate::exchange::{CommandContext, Exchange};
use std::collections::BTreeMap;
use wire::event::CancelReason;
use wire::quotes::{Protection, QuoteAnswer, QuoteStatus};
use wire::{AttachmentBuffer, ClOrdId, Nanos, ParticipantId, SessionId};

/// A participant, or a session that has none. The other one is 0.
pub(crate) type MarketMaker = (ParticipantId, SessionId);

/// The protection of one market maker.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ProtectionState {
    pub(crate) limit: Protection,
    pub(crate) window_began: Nanos,
    pub(crate) fills: u32,
    /// Its quotes were pulled, and it has not reset the protection.
    pub(crate) is_suspended: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Protections {
    pub(crate) makers: BTreeMap<MarketMaker, ProtectionState>,
    /// The sessions whose fills have reached a limit, while the incoming order is still matched. Empty between commands.
    due: Vec<SessionId>,
}

impl Protections {
    #[inline]
    pub(crate) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }
}

impl Exchange {
    fn market_maker(&self, session: SessionId) -> MarketMaker {
        match self.sessions.participant(session) {
            ParticipantId(0) => (ParticipantId(0), session),
            participant => (participant, SessionId(0)),
        }
    }

    pub(crate) fn is_suspended(&self, session: SessionId) -> bool {
        self.protections.makers.get(&self.market_maker(session)).is_some_and(|state| state.is_suspended)
    }

    /// Stating the limit again leaves the count as it is, so that a client can do so in every mass quote.
    pub(crate) fn set_protection(&mut self, session: SessionId, limit: Protection, resets: bool) {
        let state = self.protections.makers.entry(self.market_maker(session)).or_default();
        if limit.window_ms != 0 {
            state.limit = limit;
        }
        if resets {
            *state = ProtectionState { limit: state.limit, ..ProtectionState::default() };
        }
    }

    #[inline(never)]
    pub(crate) fn count_quote_fill(&mut self, session: SessionId, now: Nanos) {
        let maker = self.market_maker(session);
        let Some(state) = self.protections.makers.get_mut(&maker).filter(|state| state.limit.fills != 0)
        else {
            return;
        };
        let ends = state.window_began.saturating_add(Nanos::from_millis(state.limit.window_ms.into()));
        // The time of the log can be reset to before the window.
        if state.fills == 0 || !(state.window_began..ends).contains(&now) {
            (state.window_began, state.fills) = (now, 0);
        }
        state.fills = state.fills.saturating_add(1);
        if state.fills >= state.limit.fills && !std::mem::replace(&mut state.is_suspended, true) {
            self.protections.due.push(session);
        }
    }

    /// Cancels the quotes of those who have reached their limits. Each session that had quotes, or the last fill, gets a notice.
    #[cold]
    pub(crate) fn pull_quotes(&mut self, context: &mut CommandContext<'_>) {
        for filled in std::mem::take(&mut self.protections.due) {
            let next = |after: &SessionId| self.session_orders.next_quoting_session(*after);
            let quoting = std::iter::successors(next(&SessionId(0)), next);
            let others = quoting.filter(|session| {
                *session != filled && self.market_maker(*session) == self.market_maker(filled)
            });
            for session in std::iter::once(filled).chain(others).collect::<Vec<_>>() {
                let mut count = 0;
                while let Some(slot) = self.session_orders.first_quote(session) {
                    self.cancel_resting(slot, CancelReason::MassCancel, ClOrdId::default(), context);
                    count += 1;
                }
                let notice = AttachmentBuffer::of(&QuoteAnswer {
                    status: QuoteStatus::Pulled,
                    reason: 0,
                    is_unwanted: false,
                });
                self.report_quotes(context, (session, ClOrdId::default()), count, notice.get());
            }
        }
    }
}

//! Cancels (pulls) a market maker's quotes automatically: when its protection trips, at a halt, or when its
//! connection ends.

use crate::exchange::{CommandContext, Exchange};
use book::Slot;
use exchange_messages::event::CancelReason;
use exchange_messages::quotes::{PullCause, PullReason, QuoteAnswer, QuoteStatus};
use exchange_messages::terms::Side;
use exchange_messages::{ClOrdId, ExchangeRules, InstrumentId};
use wire::{AttachmentBuffer, SessionId};

impl Exchange {
    /// Cancels the quotes of market makers whose protection has tripped. Notifies each session that loses
    /// quotes, and the session whose fill tripped the protection.
    #[cold]
    pub(crate) fn pull_quotes(&mut self, context: &mut CommandContext<'_>) {
        for (filled, cause) in std::mem::take(&mut self.protections.due) {
            let maker = self.market_maker(filled);
            let next = |after: &SessionId| self.session_orders.next_quoting_session(*after);
            let quoting = std::iter::successors(next(&SessionId(0)), next);
            let others = quoting.filter(|session| *session != filled && self.market_maker(*session) == maker);
            for session in std::iter::once(filled).chain(others).collect::<Vec<_>>() {
                let group = |instrument| self.protections.group_of(maker, instrument);
                let is_pulled = |instrument| {
                    cause.reason == PullReason::Fills || group(instrument) == group(cause.instrument)
                };
                let quotes = self.session_orders.quotes_of(session).filter(|(key, _)| is_pulled(key.1));
                let quotes: Vec<_> = quotes.map(|(_, slot)| slot).collect();
                if session == filled || !quotes.is_empty() {
                    self.pull(session, &quotes, cause, context);
                }
            }
        }
    }

    pub(crate) fn pull_at_halt(&mut self, instrument: InstrumentId, context: &mut CommandContext<'_>) {
        for session in self.protections.at_halt.clone() {
            let quote = |side| self.session_orders.quote((session, instrument, side));
            let quotes: Vec<_> = [Side::Buy, Side::Sell].into_iter().filter_map(quote).collect();
            if !quotes.is_empty() {
                self.pull(
                    session,
                    &quotes,
                    PullCause { reason: PullReason::Halt, group: 0, instrument },
                    context,
                );
            }
        }
    }

    pub(crate) fn pull_on_disconnect(&mut self, session: SessionId, context: &mut CommandContext<'_>) {
        while self.protections.on_disconnect.contains(&session)
            && let Some(slot) = self.session_orders.first_quote(session)
        {
            self.cancel_resting(slot, CancelReason::ClientGone, ClOrdId::default(), context);
        }
    }

    fn pull(
        &mut self,
        session: SessionId,
        quotes: &[Slot],
        cause: PullCause,
        context: &mut CommandContext<'_>,
    ) {
        let cause = self.rules.protects_quantities().then_some(cause);
        for &slot in quotes {
            if let Some(cause) = &cause {
                self.attach_to_order(slot, cause);
            }
            self.cancel_resting(slot, CancelReason::MassCancel, ClOrdId::default(), context);
        }
        let mut notice =
            AttachmentBuffer::of(&QuoteAnswer { status: QuoteStatus::Pulled, reason: 0, is_unwanted: false });
        cause.iter().for_each(|cause| notice.add(cause));
        let count = quotes.len() as u32; // open orders are counted in 32 bits
        self.report_quotes(context, session, ClOrdId::default(), count, notice.get());
    }
}

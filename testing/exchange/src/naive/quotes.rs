//! §9, "Quotes": mass quotes and market-maker protection.

use super::Model;
use super::order::{Ask, Order};
use std::collections::BTreeSet;
use wire::command::{MassScope, NewOrder, Side, Terms};
use wire::event::{CancelReason, MassCancelled, Restated};
use wire::extra::MassQuote;
use wire::quotes::{QuoteAction, QuoteEntry};
use wire::{ClOrdId, OrderId, Outbound, SessionId};

/// The protection of a participant, or of a session without one.
#[derive(Clone, Debug, Default)]
pub(super) struct Protection {
    fills: usize,
    window: u64,
    /// The times of the fills in the present window.
    times: Vec<u64>,
    is_suspended: bool,
}

impl Model {
    fn market_maker(&self, session: SessionId) -> (u32, u32) {
        let participant = self.participant_of(session);
        (participant, if participant == 0 { session.0 } else { 0 })
    }

    fn protection(&mut self, session: SessionId) -> &mut Protection {
        self.protections.entry(self.market_maker(session)).or_default()
    }

    /// The session's quotes, by instrument and side.
    fn quotes_of(&self, session: SessionId) -> Vec<Order> {
        let mut quotes: Vec<Order> = self
            .orders
            .iter()
            .filter(|o| o.session == session && OrderId(o.id).is_quote())
            .copied()
            .collect();
        quotes.sort_by_key(|quote| (quote.ask.instrument, quote.ask.side));
        quotes
    }

    fn cancel_quotes(&mut self, quotes: &[Order]) -> u32 {
        for quote in quotes {
            self.cancel_resting(quote.id, CancelReason::MassCancel, ClOrdId::default());
        }
        quotes.len() as u32
    }

    fn answer_quotes(&mut self, session: SessionId, request: ClOrdId, count: u32) {
        self.report(session, MassCancelled { request, count, scope: MassScope::Session, reserved: [0; 7] });
    }

    pub(super) fn mass_quote(&mut self, c: &MassQuote) {
        let (session, mut count) = (c.session, 0);
        self.note(session, c.client_seq);
        if self.is_logged_on(session) && !self.receives_copies(session) {
            let protection = self.protection(session);
            if c.protection.window_ms != 0 {
                (protection.fills, protection.window) =
                    (c.protection.fills as usize, u64::from(c.protection.window_ms) * 1_000_000);
            }
            if c.resets_protection {
                (protection.times, protection.is_suspended) = (Vec::new(), false);
            }
            if c.action == QuoteAction::CancelAll {
                count = self.cancel_quotes(&self.quotes_of(session));
            } else if c.action == QuoteAction::Cancel || !protection.is_suspended {
                for entry in
                    QuoteEntry::all_of(self.attached.clone().get()).expect("the tests write valid commands")
                {
                    count += self.quote(c, entry);
                }
            }
        }
        self.answer_quotes(session, c.id, count);
    }

    /// Steps 1 to 3. Returns how many quotes it cancels.
    fn quote(&mut self, c: &MassQuote, entry: &QuoteEntry) -> u32 {
        let (instrument, wanted) =
            (entry.name.instrument, |side| ({ entry.side(side).price }.0, { entry.side(side).qty }.0));
        let ((bid, bid_qty), (offer, offer_qty)) = (wanted(Side::Buy), wanted(Side::Sell));
        let is_valid = c.action == QuoteAction::Quote && (bid_qty == 0 || offer_qty == 0 || bid < offer);
        let (mut cancelled, mut staying) = (0, Vec::new());
        for old in self.quotes_of(c.session).into_iter().filter(|old| old.ask.instrument == instrument) {
            let ((price, qty), lot) = (wanted(old.ask.side), { self.instruments[&instrument.0].terms.lot }.0);
            if !is_valid
                || (price, { c.account }.0) != (old.ask.price, old.account)
                || !(1..=old.leaves()).contains(&qty)
                || qty % lot != 0
            {
                cancelled += self.cancel_quotes(&[old]);
                continue;
            }
            staying.push(old.ask.side);
            if qty < old.leaves() {
                let at = self.find(old.id);
                (self.orders[at].ask.qty, self.orders[at].shown) = (old.cum + qty, qty);
                self.report(c.session, Restated { order: self.orders[at].view() });
            }
        }
        for side in [Side::Buy, Side::Sell]
            .into_iter()
            .filter(|side| is_valid && wanted(*side).1 > 0 && !staying.contains(side))
        {
            let terms = Terms::limit(instrument, side, entry.side(side).price, entry.side(side).qty);
            if self.instruments.contains_key(&instrument.0) && !self.protection(c.session).is_suspended {
                self.enter_quote(c, Terms { self_trade: c.self_trade, post_only: c.post_only, ..terms });
            }
        }
        cancelled
    }

    fn enter_quote(&mut self, c: &MassQuote, terms: Terms) {
        self.forget_ids();
        let event = Outbound(self.next_event());
        let request = NewOrder {
            session: c.session,
            client_seq: 0,
            terms,
            cl_ord_id: ClOrdId::of_quote(event),
            account: c.account,
        };
        let Ok(order) = self.check_order(&request, Ask::of(&terms)) else { return };
        self.accept(Order { id: OrderId::of_quote(event).0, ..order });
    }

    /// An order has a fill in continuous trading.
    pub(super) fn count_fill(&mut self, order: &Order) {
        let (now, protection) = (self.now, self.protection(order.session));
        if !OrderId(order.id).is_quote() || protection.fills == 0 {
            return;
        }
        if protection.times.first().is_some_and(|first| now < *first || now >= first + protection.window) {
            protection.times.clear();
        }
        protection.times.push(now);
        if protection.times.len() >= protection.fills && !protection.is_suspended {
            protection.is_suspended = true;
            self.to_pull.push(order.session);
        }
    }

    pub(super) fn pull_quotes(&mut self) {
        for filled in std::mem::take(&mut self.to_pull) {
            let quoting: BTreeSet<_> =
                self.orders.iter().filter(|o| OrderId(o.id).is_quote()).map(|o| o.session).collect();
            let others: Vec<_> = quoting
                .into_iter()
                .filter(|other| *other != filled && self.market_maker(*other) == self.market_maker(filled))
                .collect();
            for session in [filled].into_iter().chain(others) {
                let count = self.cancel_quotes(&self.quotes_of(session));
                self.answer_quotes(session, ClOrdId::default(), count);
            }
        }
    }
}

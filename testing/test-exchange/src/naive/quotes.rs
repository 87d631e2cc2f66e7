//! §9, "Quotes": mass quotes and market-maker protection.

use super::Model;
use super::order::{Ask, Order};
use exchange_messages::command::{MassQuote, NewOrder};
use exchange_messages::event::{CancelReason, MassCancelled, Restated};
use exchange_messages::quotes::{PullAtHalt, PullOnDisconnect, QuantityProtection, QuoteAction, QuoteEntry};
use exchange_messages::terms::{MassScope, Side, Terms};
use exchange_messages::{ClOrdId, InstrumentId, OrderId};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Outbound, SessionId};

/// The protection of a participant, or of a session without one.
#[derive(Clone, Debug, Default)]
pub(super) struct Protection {
    fills: usize,
    window: u64,
    /// The times of the fills in the present window.
    times: Vec<u64>,
    is_suspended: bool,
}

/// Instruments of a market maker whose quantities count together.
#[derive(Clone, Debug, Default)]
struct Group {
    maker: (u32, u32),
    limit: QuantityProtection,
    instruments: BTreeSet<InstrumentId>,
    /// The time and the quantity of the fills in the present window, in trillionths. Sells are below zero.
    fills: Vec<(u64, i128)>,
    is_suspended: bool,
}

/// What rules 7 add.
#[derive(Clone, Debug, Default)]
pub(super) struct Quoting {
    groups: Vec<Group>,
    at_halt: BTreeMap<SessionId, bool>,
    on_disconnect: BTreeMap<SessionId, bool>,
    /// Sessions whose connection has ended with this command.
    pub(super) disconnected: Vec<SessionId>,
    /// The id of each quote's last entry.
    entry_ids: BTreeMap<u64, ClOrdId>,
    /// The centres of the corridors that this mass quote has found.
    centres: BTreeMap<InstrumentId, (i64, i64)>,
}

fn trillionths(qty: u64, decimals: u8) -> i128 {
    i128::from(qty) * 10_i128.pow(12 - u32::from(decimals))
}

impl Model {
    fn group(&mut self, session: SessionId, instrument: InstrumentId) -> Option<&mut Group> {
        let maker = self.market_maker(session);
        self.quoting
            .groups
            .iter_mut()
            .find(|group| group.maker == maker && group.instruments.contains(&instrument))
    }

    fn is_protected(&mut self, session: SessionId, instrument: InstrumentId) -> bool {
        self.protection(session).is_suspended
            || self.group(session, instrument).is_some_and(|group| group.is_suspended)
    }

    fn set_rules_7(&mut self, c: &MassQuote, named: &[InstrumentId]) {
        let (maker, attached) = (self.market_maker(c.session), self.attached.get());
        let Quoting { groups, at_halt, on_disconnect, .. } = &mut self.quoting;
        at_halt.extend(attached.value().map(|PullAtHalt(pulls)| (c.session, pulls != 0)));
        on_disconnect.extend(attached.value().map(|PullOnDisconnect(pulls)| (c.session, pulls != 0)));
        for id in named
            .iter()
            .filter(|id| self.instruments.contains_key(&id.0) && (self.rules >= 11 || !id.is_contract()))
        {
            let Some(limit) = attached.value::<QuantityProtection>() else { break };
            let has_limit = { limit.qty }.0 + { limit.net_qty }.0 > 0;
            let is_wanted = |group: &Group| {
                has_limit
                    && (group.maker, { group.limit.group }) == (maker, { limit.group })
                    && (limit.group != 0 || group.instruments.contains(id))
            };
            let wanted = groups.iter().position(is_wanted);
            groups
                .iter_mut()
                .filter(|group| group.maker == maker)
                .for_each(|group| _ = group.instruments.remove(id));
            let at = wanted.unwrap_or(groups.len());
            groups.push(Group { maker, ..Group::default() });
            groups[at].limit = limit;
            groups[at].instruments.extend(has_limit.then_some(*id));
            groups.retain(|group| !group.instruments.is_empty());
        }
        for group in groups.iter_mut().filter(|group| group.maker == maker && c.resets_protection) {
            if named.is_empty() || named.iter().any(|id| group.instruments.contains(id)) {
                (group.fills, group.is_suspended) = (Vec::new(), false);
            }
        }
    }

    /// A contract was removed.
    pub(super) fn forget_protection_in(&mut self, id: InstrumentId) {
        self.quoting.groups.iter_mut().for_each(|group| _ = group.instruments.remove(&id));
        self.quoting.groups.retain(|group| !group.instruments.is_empty());
    }

    /// The open quote that its reports show under this id.
    pub(super) fn quote_named(
        &self,
        session: SessionId,
        id: ClOrdId,
        (instrument, side): (InstrumentId, Side),
    ) -> Option<Order> {
        let mut quotes = self.quotes_of(session);
        quotes.retain(|quote| self.rules >= 7 && self.quoting.entry_ids.get(&quote.id) == Some(&id));
        quotes.retain(|quote| instrument == InstrumentId::ALL || quote.ask.instrument == instrument);
        quotes.iter().find(|quote| quote.ask.side == side).or(quotes.first()).copied()
    }

    pub(super) fn pull_halted(&mut self, instrument: InstrumentId) {
        for (session, _) in self.quoting.at_halt.clone().into_iter().filter(|(_, pulls)| *pulls) {
            let mut quotes = self.quotes_of(session);
            quotes.retain(|quote| quote.ask.instrument == instrument);
            if self.cancel_quotes(&quotes) > 0 {
                self.answer_quotes(session, ClOrdId::default(), quotes.len() as u32);
            }
        }
    }

    pub(super) fn pull_disconnected(&mut self) {
        for session in std::mem::take(&mut self.quoting.disconnected) {
            if self.quoting.on_disconnect.get(&session) == Some(&true) {
                for quote in self.quotes_of(session) {
                    self.cancel_resting(quote.id, CancelReason::ClientGone, ClOrdId::default());
                }
            }
        }
    }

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
            .filter(|o| o.session == session && OrderId(o.id).is_quote() && o.ask.has_limit())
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
            let attached = self.attached.clone();
            let entries = QuoteEntry::all_of(attached.get()).expect("the tests write valid commands");
            if self.rules >= 7 {
                self.set_rules_7(c, &entries.iter().map(|entry| entry.name.instrument).collect::<Vec<_>>());
            }
            let is_protected = entries.iter().all(|entry| self.is_protected(session, entry.name.instrument));
            self.quoting.centres.clear();
            match c.action {
                QuoteAction::CancelAll => count = self.cancel_quotes(&self.quotes_of(session)),
                QuoteAction::Protect if self.rules >= 7 => {}
                QuoteAction::Quote if is_protected => {}
                _ => entries.iter().for_each(|entry| count += self.quote(c, entry)),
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
            self.quoting.entry_ids.insert(old.id, entry.name.id);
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
            let is_quotable = self.instruments.contains_key(&instrument.0)
                && (self.rules >= 11 || !self.is_contract(instrument));
            if is_quotable && !self.is_protected(c.session, instrument) {
                self.enter_quote(
                    c,
                    entry.name.id,
                    Terms { self_trade: c.self_trade, post_only: c.post_only, ..terms },
                );
            }
        }
        cancelled
    }

    fn enter_quote(&mut self, c: &MassQuote, entry: ClOrdId, terms: Terms) {
        self.forget_ids();
        self.report_crossed(&Ask::of(&terms), self.participant_of(c.session));
        let event = Outbound(self.next_event());
        let request = NewOrder {
            session: c.session,
            client_seq: 0,
            terms,
            cl_ord_id: ClOrdId::of_quote(event),
            account: c.account,
        };
        let checked = self.check_contract_terms(&Ask::of(&terms)).and_then(|()| {
            self.check_order(&request, Ask::of(&terms), super::stop_conditions::Condition::None)
        });
        let Ok(order) = checked else {
            return;
        };
        self.quoting.entry_ids.insert(OrderId::of_quote(event).0, entry);
        if self.rules >= 7 && self.instruments[&{ terms.instrument }.0].reference != 0 {
            let present = self.centres(&order);
            self.fixed_centres = Some(*self.quoting.centres.entry(terms.instrument).or_insert(present));
        }
        self.accept(Order { id: OrderId::of_quote(event).0, ..order });
        self.fixed_centres = None;
    }

    /// An order has a fill in continuous trading.
    pub(super) fn count_fill(&mut self, order: &Order, qty: u64) {
        if OrderId(order.id).is_quote() {
            self.count_number(order);
            self.count_quantity(order, qty);
        }
    }

    fn count_quantity(&mut self, order: &Order, qty: u64) {
        let (now, instrument) = (self.now, order.ask.instrument);
        let qty = trillionths(qty, self.instruments[&instrument.0].terms.quantity_decimals());
        let Some(Group { limit, fills, is_suspended, .. }) = self.group(order.session, instrument) else {
            return;
        };
        let window = u64::from(limit.window_ms) * 1_000_000;
        if fills.first().is_some_and(|(first, _)| now < *first || now >= first + window) {
            fills.clear();
        }
        fills.push((now, if order.ask.side == Side::Buy { qty } else { -qty }));
        let (all, net) = fills.iter().fold((0, 0), |(all, net), (_, qty)| (all + qty.abs(), net + qty));
        let reaches = |sum: i128, most: u64| most > 0 && sum.abs() >= trillionths(most, limit.decimals);
        if (reaches(all, { limit.qty }.0) || reaches(net, { limit.net_qty }.0)) && !*is_suspended {
            *is_suspended = true;
            self.to_pull.push((order.session, Some(instrument)));
        }
    }

    fn count_number(&mut self, order: &Order) {
        let (now, protection) = (self.now, self.protection(order.session));
        if protection.fills == 0 {
            return;
        }
        if protection.times.first().is_some_and(|first| now < *first || now >= first + protection.window) {
            protection.times.clear();
        }
        protection.times.push(now);
        if protection.times.len() >= protection.fills && !protection.is_suspended {
            protection.is_suspended = true;
            self.to_pull.push((order.session, None));
        }
    }

    pub(super) fn pull_quotes(&mut self) {
        for (filled, instrument) in std::mem::take(&mut self.to_pull) {
            let group =
                instrument.and_then(|id| self.group(filled, id)).map(|group| group.instruments.clone());
            let quoting: BTreeSet<_> = self
                .orders
                .iter()
                .filter(|o| OrderId(o.id).is_quote() && o.ask.has_limit())
                .map(|o| o.session)
                .collect();
            let others: Vec<_> = quoting
                .into_iter()
                .filter(|other| *other != filled && self.market_maker(*other) == self.market_maker(filled))
                .collect();
            for session in [filled].into_iter().chain(others) {
                let mut quotes = self.quotes_of(session);
                quotes
                    .retain(|quote| group.as_ref().is_none_or(|group| group.contains(&quote.ask.instrument)));
                if self.cancel_quotes(&quotes) > 0 || session == filled {
                    self.answer_quotes(session, ClOrdId::default(), quotes.len() as u32);
                }
            }
        }
    }
}

//! Under rules 9: mass cancels that are reported in slices.

use super::Model;
use super::order::Ask;
use crate::support::OwnedEvent;
use exchange_messages::event::CancelReason;
use exchange_messages::terms::Phase;
use exchange_messages::{ClOrdId, OrderId};
use wire::{Seq, SessionId};

/// Something that a mass cancel has yet to report.
#[derive(Clone, Copy, Debug)]
pub(super) enum Unreported {
    Order(u64, CancelReason),
    /// The end of a mass cancel: the session and agent that get its result, and that result.
    End(SessionId, Option<SessionId>, Option<OwnedEvent>),
}

impl Model {
    pub(super) fn slice_len(&self) -> usize {
        (self.most_open_orders() / 256).clamp(4, 2_048)
    }

    /// Why the order is cancelled, if that is not reported yet.
    pub(super) fn pending_reason(&self, id: u64) -> Option<CancelReason> {
        self.unreported.iter().find_map(|item| match item {
            Unreported::Order(order, reason) if *order == id => Some(*reason),
            _ => None,
        })
    }

    /// The command that produced the last slice, while more follow.
    pub fn last_slice(&self) -> Option<Seq> {
        (!self.unreported.is_empty()).then_some(Seq(self.last_slice.0))
    }

    /// Cancels the selected orders, now or in slices, and then reports the result for their count. With `waits`,
    /// the result follows everything that is unreported. Returns whether it was put off.
    pub(super) fn cancel_many(
        &mut self,
        selected: &[u64],
        reason: CancelReason,
        (session, waits): (SessionId, bool),
        result: impl FnOnce(u32) -> Option<OwnedEvent>,
    ) -> bool {
        let own: Vec<u64> =
            selected.iter().copied().filter(|id| self.pending_reason(*id).is_none()).collect();
        let (quotes, orders): (Vec<u64>, Vec<u64>) = own.iter().partition(|id| OrderId(**id).is_quote());
        let is_sliced = self.rules >= 9 && (orders.len() > self.slice_len() || own.len() < selected.len());
        let result = result(u32::try_from(own.len()).expect("orders are few"));
        for id in if is_sliced { &quotes } else { &own } {
            self.cancel_resting(*id, reason, ClOrdId::default());
        }
        if !is_sliced && !waits {
            match result {
                Some(OwnedEvent::DayEnded(ended)) => self.end_open_day(ended.act),
                _ => result.into_iter().for_each(|result| self.report(session, result)),
            }
            return false;
        }
        let is_first = self.unreported.is_empty();
        self.unreported.extend(orders.iter().filter(|_| is_sliced).map(|id| Unreported::Order(*id, reason)));
        self.unreported.push(Unreported::End(session, self.agent_of(session), result));
        if is_first {
            self.report_slice(self.slice_len());
        }
        true
    }

    /// Cancels orders for a command without a result that waits: at once before rules 10, and then in slices.
    pub(super) fn cancel_without_result(&mut self, selected: &[u64], reason: CancelReason) {
        if self.rules >= 10 {
            self.cancel_many(selected, reason, (SessionId(0), false), |_| None);
        } else {
            selected.iter().for_each(|id| self.cancel_resting(*id, reason, ClOrdId::default()));
        }
    }

    /// Whether the end of the day waits for its orders to expire.
    pub(super) fn is_day_ending(&self) -> bool {
        self.unreported
            .iter()
            .any(|item| matches!(item, Unreported::End(_, _, Some(OwnedEvent::DayEnded(_)))))
    }

    pub(super) fn report_slice(&mut self, mut len: usize) {
        while len > 0 && !self.unreported.is_empty() {
            match self.unreported[0] {
                Unreported::Order(id, reason) => {
                    self.cancel_resting(id, reason, ClOrdId::default());
                    len -= 1;
                }
                Unreported::End(_, _, Some(OwnedEvent::DayEnded(ended))) => {
                    self.unreported.remove(0);
                    self.end_open_day(ended.act);
                }
                Unreported::End(session, agent, result) => {
                    self.unreported.remove(0);
                    let acting = std::mem::replace(&mut self.acting, agent.map(|agent| (session, agent)));
                    result.into_iter().for_each(|result| self.report(session, result));
                    self.acting = acting;
                }
            }
        }
        self.last_slice = (self.seq, self.now);
    }

    /// Runs a slice if a gateway asks for it, or if none has for 100 ms.
    pub(super) fn report_due_slice(&mut self, asked: Option<Seq>) {
        let (seq, at) = self.last_slice;
        let is_due = asked.map_or(self.now < at || self.now - at >= 100_000_000, |after| after.0 == seq);
        if is_due && !self.unreported.is_empty() {
            self.report_slice(self.slice_len());
        }
    }

    /// Reports those of the orders that are pending. Returns whether there were any.
    pub(super) fn report_pending(&mut self, ids: &[u64]) -> bool {
        let pending: Vec<_> = ids.iter().filter_map(|id| Some((*id, self.pending_reason(*id)?))).collect();
        pending.iter().for_each(|(id, reason)| self.cancel_resting(*id, *reason, ClOrdId::default()));
        !pending.is_empty()
    }

    /// Reports the pending orders at each price that the order accepts, unless other participants' orders at better
    /// prices would fill it.
    pub(super) fn report_crossed(&mut self, ask: &Ask, participant: u32) {
        if self.instruments.get(&ask.instrument.0).is_none_or(|known| known.terms.phase != Phase::Continuous)
        {
            return;
        }
        let book = self.book(ask.instrument, ask.side.opposite());
        let is_better = |one: i64, other: i64| {
            if ask.side == exchange_messages::terms::Side::Buy { one < other } else { one > other }
        };
        let offered_before = |price: i64| -> u128 {
            let others =
                book.iter().filter(|o| o.participant != participant && self.pending_reason(o.id).is_none());
            others.filter(|o| is_better(o.limit, price)).map(|o| u128::from(o.leaves())).sum()
        };
        let is_met = |price: i64| {
            !(ask.has_limit() && is_better(ask.price, price))
                && (ask.qty == 0 || offered_before(price) < ask.qty.into())
        };
        let pending = book.iter().filter(|o| self.pending_reason(o.id).is_some());
        let met: Vec<u64> = pending.filter(|o| is_met(o.limit)).map(|o| o.id).collect();
        self.report_pending(&met);
    }
}

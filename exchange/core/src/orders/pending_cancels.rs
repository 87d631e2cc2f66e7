//! Large mass cancels, which are reported in slices so that other members' reports do not queue behind them.
//! Since rules version 9.
//!
//! The command only marks its orders as *pending*. A pending order stays in the book and keeps its funds until
//! its cancellation is reported, but it never trades: whatever would meet it reports that cancellation first.
//! Readers of the events therefore see only ordinary cancellations, and never a crossed book.
//!
//! A gateway that has handled a slice asks for the next with `NextSlice`, so slices cannot pile up in front of
//! other events. If no gateway asks, a later command runs the next slice. The mass cancel's result follows its
//! last order.

use crate::exchange::{CommandContext, Exchange};
use crate::orders::mass_cancel::OrderScope;
use crate::orders::{Order, accepts, checks};
use book::Slot;
use exchange_messages::attachment::EndOfSlice;
use exchange_messages::event::{CancelReason, MassCancelled, MassCancelledFor};
use exchange_messages::terms::{Phase, Terms};
use exchange_messages::{ClOrdId, ExchangeRules, OrderId, ParticipantId};
use std::collections::VecDeque;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Nanos, Seq, SessionId};

/// A slice has this fraction of the most orders that can be open, within `SLICE_LENGTHS`.
const SLICES_PER_BOOK: u32 = 256;
const SLICE_LENGTHS: [u32; 2] = [4, 2_048];
/// If no gateway has asked for the next slice within this time, the next command runs it.
pub(crate) const SLICE_TIMEOUT: Nanos = Nanos::from_millis(100);

/// The mass cancels that are not reported completely.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingCancels {
    /// Oldest first, which is the order in which they are reported.
    pub(crate) queue: VecDeque<PendingCancel>,
    /// The reason of each pending order's cancellation, by slot.
    reasons: Vec<Option<CancelReason>>,
    /// The command that produced the last slice, and its timestamp.
    pub(crate) last_slice: (Seq, Nanos),
}

/// A mass cancel that is not reported completely.
#[derive(Clone, Debug)]
pub(crate) struct PendingCancel {
    /// Its orders, by ascending id. Those that were reported out of turn are still listed.
    pub(crate) orders: VecDeque<(OrderId, Slot)>,
    pub(crate) reason: CancelReason,
    pub(crate) result: CancelResult,
    /// The attachments of the result.
    pub(crate) attached: AttachmentBuffer,
}

/// The event that ends a mass cancel.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CancelResult {
    /// Cancel on disconnect and dead man's switches have no such event.
    None,
    Client {
        session: SessionId,
        /// The session that sent the request on behalf of `session`.
        agent: Option<SessionId>,
        body: MassCancelled,
    },
    Operator(MassCancelledFor),
    /// The day ends only after its orders have expired. Their ClOrdIDs would otherwise stay in use for another day.
    DayEnd(OperatorAction),
}

/// A mass cancel whose orders are cancelled or marked, and which still needs its result.
#[must_use]
pub(crate) struct BegunCancel {
    /// How many orders it cancels.
    pub(crate) count: u32,
    /// The marked orders and their reason, or `None` if the result need not wait.
    pub(crate) pending: Option<(VecDeque<(OrderId, Slot)>, CancelReason)>,
}

impl BegunCancel {
    /// A mass cancel that has no orders left to report.
    pub(crate) const fn done(count: u32) -> Self {
        Self { count, pending: None }
    }

    /// If `waits`, the result follows those of the pending mass cancels.
    pub(crate) fn after_others(self, waits: bool) -> Self {
        let no_orders = waits.then(|| (VecDeque::new(), CancelReason::MassCancel));
        Self { pending: self.pending.or(no_orders), ..self }
    }
}

impl PendingCancels {
    #[inline(always)]
    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether the order in this slot is pending.
    #[inline]
    pub(crate) fn has(&self, slot: Slot) -> bool {
        self.reasons.get(slot.index()).is_some_and(Option::is_some)
    }

    pub(crate) fn mark(&mut self, slot: Slot, reason: CancelReason) {
        if slot.index() >= self.reasons.len() {
            self.reasons.resize(slot.index() + 1, None);
        }
        self.reasons[slot.index()] = Some(reason);
    }

    /// Unmarks an order that is being cancelled. Returns the reason of its mass cancel, if it was pending.
    #[inline]
    pub(crate) fn take_reason(&mut self, slot: Slot) -> Option<CancelReason> {
        self.reasons.get_mut(slot.index())?.take()
    }

    pub(crate) fn has_day_end(&self) -> bool {
        self.queue.iter().any(|pending| matches!(pending.result, CancelResult::DayEnd(_)))
    }

    /// Whether the result of this client's request is still to come.
    pub(crate) fn has_request(&self, owner: SessionId, request: ClOrdId) -> bool {
        self.queue.iter().any(|pending| {
            matches!(pending.result, CancelResult::Client { session, body, .. } if (session, body.request) == (owner, request))
        })
    }
}

impl Exchange {
    pub(crate) fn slice_len(&self) -> usize {
        let [shortest, longest] = SLICE_LENGTHS;
        (self.limits.most_open_orders() / SLICES_PER_BOOK).clamp(shortest, longest) as usize
    }

    /// Whether a listed order is still pending. Its slot may hold another order by now.
    pub(crate) fn is_pending(&self, &(order, slot): &(OrderId, Slot)) -> bool {
        self.pending_cancels.has(slot) && self.orders.record(slot).id() == order
    }

    /// Cancels the matching orders, or marks them if they are more than a slice. They are also marked if an
    /// earlier mass cancel has some of them, because the result must follow those. It does not count them.
    pub(crate) fn begin_cancel(
        &mut self,
        scope: OrderScope<'_>,
        reason: CancelReason,
        context: &mut CommandContext<'_>,
        matches: impl Fn(&Order) -> bool,
    ) -> BegunCancel {
        let mut selected = self.select_orders(scope, matches);
        let found = selected.len();
        selected.retain(|(_, slot)| !self.pending_cancels.has(*slot));
        let count = u32::try_from(selected.len()).expect("the limit of open orders is a u32");
        // Quotes are never marked, because a mass quote changes them in place. Their ids are the highest.
        let orders = selected.partition_point(|(order, _)| !order.is_quote());
        let is_sliced =
            self.rules.cancels_in_slices() && (orders > self.slice_len() || selected.len() < found);
        for (_, slot) in selected.drain(if is_sliced { orders } else { 0 }..) {
            self.cancel_resting(slot, reason, ClOrdId::default(), context);
        }
        if !is_sliced {
            self.scratch.selected = selected;
            return BegunCancel::done(count);
        }
        selected.iter().for_each(|(_, slot)| self.pending_cancels.mark(*slot, reason));
        BegunCancel { count, pending: Some((selected.into(), reason)) }
    }

    /// Cancels the matching orders for a command that has no result to wait for them.
    pub(crate) fn cancel_without_result(
        &mut self,
        scope: OrderScope<'_>,
        reason: CancelReason,
        context: &mut CommandContext<'_>,
        matches: impl Fn(&Order) -> bool,
    ) {
        if self.rules.slices_all_cancels() {
            let begun = self.begin_cancel(scope, reason, context, matches);
            self.finish_cancel(begun, CancelResult::None, wire::Attachments::NONE, context);
        } else {
            self.cancel_all(scope, reason, context, matches);
        }
    }

    /// Emits the result of a mass cancel, or queues it after its marked orders.
    pub(crate) fn finish_cancel(
        &mut self,
        begun: BegunCancel,
        result: CancelResult,
        attached: wire::Attachments<'_>,
        context: &mut CommandContext<'_>,
    ) {
        let Some((orders, reason)) = begun.pending else {
            return self.emit_result(result, attached, context);
        };
        let mut pending = PendingCancel { orders, reason, result, attached: AttachmentBuffer::default() };
        pending.attached.set(attached);
        self.pending_cancels.queue.push_back(pending);
        if self.pending_cancels.queue.len() == 1 {
            self.report_slice(self.slice_len(), context);
        }
    }

    fn emit_result(
        &mut self,
        result: CancelResult,
        attached: wire::Attachments<'_>,
        context: &mut CommandContext<'_>,
    ) {
        match result {
            CancelResult::None => {}
            CancelResult::Client { session, agent, body } => {
                let acting = self.sessions.act_for(agent.map(|agent| (session, agent)));
                self.sessions.report_with(context.events, session, &body, attached);
                self.sessions.act_for(acting);
            }
            CancelResult::Operator(body) => {
                context.events.announce(&body);
                context.events.attach(attached);
            }
            CancelResult::DayEnd(act) => {
                self.centre_corridors();
                self.begin_day(act, attached, context);
            }
        }
    }

    /// Reports up to `len` pending orders, and the results of the mass cancels that this completes.
    fn report_slice(&mut self, mut len: usize, context: &mut CommandContext<'_>) {
        while let Some(oldest) = self.pending_cancels.queue.front_mut() {
            if len == 0 {
                self.pending_cancels.last_slice = (context.seq, context.timestamp);
                return context.events.add_to_last(&EndOfSlice(1));
            }
            match oldest.orders.pop_front() {
                Some(order) if self.is_pending(&order) => {
                    self.report_pending(order.1, context);
                    len -= 1;
                }
                Some(_) => {}
                None => {
                    let done = self.pending_cancels.queue.pop_front().expect("it is the oldest");
                    self.emit_result(done.result, done.attached.get(), context);
                }
            }
        }
        self.pending_cancels = PendingCancels::default();
    }

    /// Executes a gateway's `NextSlice`.
    pub(crate) fn report_next_slice(&mut self, after: Seq, context: &mut CommandContext<'_>) {
        if self.pending_cancels.last_slice.0 == after {
            self.report_slice(self.slice_len(), context);
        }
    }

    /// Runs the next slice if no gateway has asked for it in time, or if the log's time was set back.
    #[cold]
    pub(crate) fn report_overdue_slice(&mut self, context: &mut CommandContext<'_>) {
        let (_, since) = self.pending_cancels.last_slice;
        if !(since..since.saturating_add(SLICE_TIMEOUT)).contains(&context.timestamp) {
            self.report_slice(self.slice_len(), context);
        }
    }

    /// Reports all pending orders and results.
    pub(crate) fn report_all_slices(&mut self, context: &mut CommandContext<'_>) {
        self.report_slice(usize::MAX, context);
    }

    /// Reports a pending order out of turn.
    pub(crate) fn report_pending(&mut self, slot: Slot, context: &mut CommandContext<'_>) {
        // The order's own reason replaces the one that is given here.
        self.cancel_resting(slot, CancelReason::MassCancel, ClOrdId::default(), context);
    }

    /// Reports the pending orders within a scope, by ascending order id.
    pub(crate) fn report_pending_in(&mut self, scope: OrderScope<'_>, context: &mut CommandContext<'_>) {
        if !self.pending_cancels.is_empty() {
            for (_, slot) in self.select_orders(scope, |_| true) {
                if self.pending_cancels.has(slot) {
                    self.report_pending(slot, context);
                }
            }
        }
    }

    /// Reports the pending orders that an order with these terms could meet when it enters the book.
    #[inline(always)]
    pub(crate) fn report_crossed(
        &mut self,
        terms: &Terms,
        participant: impl FnOnce(&Self) -> ParticipantId,
        context: &mut CommandContext<'_>,
    ) {
        if !self.pending_cancels.is_empty() {
            for slot in self.find_crossed(terms, participant(self)) {
                self.report_pending(slot, context);
            }
        }
    }

    /// Goes through the price levels within the order's limit, until other participants' orders that can trade
    /// would fill it. Before rules version 10, an order by amount has no quantity yet, and could meet any level.
    #[cold]
    fn find_crossed(&self, terms: &Terms, participant: ParticipantId) -> Vec<Slot> {
        let mut crossed = Vec::new();
        let market = self.instruments.get(terms.instrument).map(|instrument| &instrument.market);
        let Some(market) = market.filter(|market| market.phase == Phase::Continuous) else { return crossed };
        let mut unfilled = Some({ terms.qty }.0).filter(|qty| *qty > 0).unwrap_or(u64::MAX);
        for level in self.orders.levels(market.book(terms.side.opposite())) {
            let is_in_limit =
                checks::is_unpriced(terms) || accepts(terms.side, terms.price, market.price(level.key()));
            if unfilled == 0 || !is_in_limit {
                break;
            }
            for slot in self.orders.queue(level) {
                if self.pending_cancels.has(slot) {
                    crossed.push(slot);
                } else if self.orders.tag(slot) != participant.0 {
                    unfilled = unfilled.saturating_sub(self.orders.leaves(slot).0);
                }
            }
        }
        crossed
    }
}

//! §9: cancel, replace, mass cancel.

use super::forgetting::Found;
use super::order::{Ask, LadderKind, Order};
use super::slices::Unreported;
use super::stop_conditions::Condition;
use super::{ClOrdIdUse, Fault, Model};
use crate::support::{OwnedEvent, OwnedExtension};
use exchange_messages::attachment::{CancelAfter, KillSwitch, NamedOrder, OwnSwitch};
use exchange_messages::command::{CancelOrder, MassCancel, ReplaceOrder};
use exchange_messages::event::{
    CancelReason, CancelRejected, MassCancelRejected, MassCancelled, OrderStatus, RejectReason, Replaced,
    ResponseTo,
};
use exchange_messages::stops::{StopLoss, Trail};
use exchange_messages::terms::{MassScope, Phase, Side, TimeInForce};
use exchange_messages::{AccountId, ClOrdId, InstrumentId, OrderId, RefusalText};
use wire::SessionId;

/// Number and status of the order that a request names, as in the rejection; and its present ClOrdID under rules 2.
type Named = (u64, OrderStatus, Option<ClOrdId>);

const UNKNOWN: Named = (0, OrderStatus::Rejected, None);

/// The reason and text of a gateway that has found the request invalid.
type Refused = Option<(RejectReason, RefusalText)>;

impl Model {
    pub(super) fn named(&self, session: SessionId, name: ClOrdId) -> Result<Order, (RejectReason, Named)> {
        if self.rules >= 2 {
            // By whichever name it was called.
            let is_former = matches!(self.cl_ord_ids.get(&(session, name)), Some(ClOrdIdUse::Redirect(_)));
            let known = self.ids.map_or(0, |ids| { ids.original }.0);
            let order = match self.look_up(session, name, known) {
                _ if is_former && self.fault == Some(Fault::RequestByEarlierIdFails) => {
                    return Err((RejectReason::UnknownOrder, UNKNOWN));
                }
                Found::Order(order) => order,
                Found::Ended(id) => {
                    return Err((RejectReason::TooLate, (id, OrderStatus::Rejected, None)));
                }
                Found::Unused => return Err((RejectReason::UnknownOrder, UNKNOWN)),
                Found::Unchecked => return Err((RejectReason::IdUnchecked, UNKNOWN)),
            };
            let id = { order.order }.0;
            return match self.orders.iter().find(|open| open.id == id) {
                Some(open) => Ok(*open),
                None => Err((RejectReason::TooLate, (id, order.status, Some(order.cl_ord_id)))),
            };
        }
        match self.cl_ord_ids.get(&(session, name)) {
            Some(ClOrdIdUse::Open(id)) => Ok(self.orders[self.find(*id)]),
            Some(ClOrdIdUse::Closed(id, order)) => Err((RejectReason::TooLate, (*id, order.status, None))),
            Some(ClOrdIdUse::Redirect(_)) | None => Err((RejectReason::UnknownOrder, UNKNOWN)),
        }
    }

    fn named_state(&self, order: &Order) -> Named {
        (
            order.id,
            order.view().status,
            (self.rules >= 2 && !self.names_entry.get()).then_some(order.cl_ord_id),
        )
    }

    /// The checks that cancel and replace have in common.
    fn check_request(
        &mut self,
        session: SessionId,
        request: ClOrdId,
        (orig, instrument, side): (ClOrdId, InstrumentId, Side),
        refused: Refused,
        cancels: bool,
    ) -> Result<Order, (RejectReason, Named)> {
        let state = |found: &Result<Order, (RejectReason, Named)>| match found {
            Ok(order) => self.named_state(order),
            Err((_, named)) => *named,
        };
        let mut found = self.named(session, orig);
        let number = self.attached.get().value().map(|NamedOrder(number)| number);
        let is_described =
            |o: &&Order| (o.session, o.ask.instrument, o.ask.side) == (session, instrument, side);
        let quote = match number {
            Some(number) if number.is_quote() && self.rules >= 7 => {
                self.orders.iter().filter(is_described).find(|o| o.id == number.0).copied()
            }
            None if state(&found).0 == 0 => self.quote_named(session, orig, (instrument, side)),
            _ => None,
        };
        self.names_entry.set(quote.is_some());
        if let Some(quote) = quote {
            found = Ok(quote);
        } else if let Some(OrderId(number)) = number {
            let (named, numbered) =
                (state(&found), self.orders.iter().find(|o| (o.session, o.id) == (session, number)));
            match numbered {
                Some(order) if named.0 == 0 && orig.as_bytes() == b"NONE" => found = Ok(*order),
                _ if named.0 != 0 && named.0 != number => found = Err((RejectReason::OrderMismatch, named)),
                _ => {}
            }
        }
        let mut named = state(&found);
        if let Ok(order) = found
            && self.is_logged_on(session)
            && self.report_pending(&[order.id])
        {
            named.1 = OrderStatus::Cancelled;
            found = Err((RejectReason::TooLate, named));
        }
        if let Some((reason, _)) = refused {
            return Err((reason, named));
        }
        if !self.is_logged_on(session) {
            return Err((RejectReason::NotLoggedOn, if self.rules >= 2 { named } else { UNKNOWN }));
        }
        match self.look_up_own(session, request) {
            Found::Unused => found,
            Found::Unchecked if cancels => found,
            Found::Unchecked => Err((RejectReason::IdUnchecked, named)),
            Found::Order(_) | Found::Ended(_) => Err((RejectReason::DuplicateClOrdId, named)),
        }
    }

    /// Rejects a request, with the gateway's text if there is one.
    fn refuse_request(
        &mut self,
        session: SessionId,
        mut body: CancelRejected,
        named: Named,
        refused: Refused,
    ) {
        let (order, status, name) = named;
        (body.order, body.status) = (OrderId(order), status);
        body.orig_cl_ord_id = name.unwrap_or(body.orig_cl_ord_id);
        self.report_extended(session, body, refused.map(|(_, text)| OwnedExtension::Text(text)));
    }

    pub(super) fn cancel(&mut self, c: &CancelOrder, refused: Refused) {
        let session = c.session;
        let found =
            self.check_request(session, c.cl_ord_id, (c.orig_cl_ord_id, c.instrument, c.side), refused, true);
        let verdict = found.and_then(|order| {
            if (order.ask.instrument, order.ask.side) == (c.instrument, c.side) {
                Ok(order)
            } else {
                Err((RejectReason::OrderMismatch, self.named_state(&order)))
            }
        });
        match verdict {
            Ok(order) => {
                self.use_id(session, c.cl_ord_id, ClOrdIdUse::Redirect(order.id));
                self.cancel_resting(order.id, CancelReason::Requested, c.cl_ord_id);
            }
            Err((reason, named)) => {
                let body = CancelRejected {
                    order: OrderId(0),
                    instrument: c.instrument,
                    status: OrderStatus::Rejected,
                    response_to: ResponseTo::Cancel,
                    reason,
                    reserved: 0,
                    request: c.cl_ord_id,
                    orig_cl_ord_id: c.orig_cl_ord_id,
                };
                self.refuse_request(session, body, named, refused);
            }
        }
    }

    /// The changed order, and whether it keeps its priority.
    fn replaced(&self, old: &Order, c: &ReplaceOrder) -> Result<(Order, bool), RejectReason> {
        let unnamed =
            if self.rules >= 10 && old.condition != Condition::None { c.terms.reserved[0] } else { 0 };
        let mut asked = Ask::of(&c.terms);
        if unnamed & 1 != 0 {
            (asked.tif, asked.expire) =
                (old.ask.tif, if asked.expire == 0 { old.ask.expire } else { asked.expire });
        }
        asked.post_only = if unnamed & 2 == 0 { asked.post_only } else { old.ask.post_only };
        asked.self_trade = if unnamed & 4 == 0 { asked.self_trade } else { old.ask.self_trade };
        let until_it_ends =
            |tif| matches!(tif, TimeInForce::Day | TimeInForce::GoodTillCancel | TimeInForce::GoodTillDate);
        let same_life = asked.tif == old.ask.tif || (until_it_ends(asked.tif) && until_it_ends(old.ask.tif));
        if (asked.instrument, asked.side, asked.kind) != (old.ask.instrument, old.ask.side, old.ask.kind)
            || !same_life
            || exchange_messages::OrderId(old.id).is_quote()
            || self.requested_reduce_only().is_some_and(|flag| flag != old.is_reduce_only)
        {
            return Err(RejectReason::OrderMismatch);
        }
        asked.min = 0;
        self.check_contract_terms(&asked)?;
        let (mut asked, condition) = self.requested_condition(asked, Some(old), unnamed)?;
        self.check_terms(&asked)?;
        self.check_tick_table(&asked, Some(&old.ask))?;
        let is_filled = asked.qty <= old.cum;
        if is_filled && self.rules < 2 {
            return Err(RejectReason::QuantityBelowFilled);
        }
        let phase = self.phase(asked.instrument);
        if matches!(phase, Phase::Closed | Phase::Halted) {
            return Err(RejectReason::NotInThisPhase);
        }
        if old.triggered {
            asked.stop = old.ask.stop;
        }
        if is_filled {
            let ask = Ask { min: old.ask.min, qty: old.cum, ..asked.normalized() };
            return Ok((Order { ask, cl_ord_id: c.cl_ord_id, ..*old }, false));
        }
        self.check_price(&asked)?;
        if !old.triggered {
            self.check_stop_waits(&asked)?;
        }
        self.check_stop_loss(
            &Order { ask: asked.normalized(), limit: asked.price, condition, ..*old },
            Some(old),
        )?;
        if self.rules < 3 && self.cl_ord_ids_left() < self.orders.len() + 1 {
            return Err(RejectReason::BookFull);
        }
        self.check_participant(self.participant_of(old.session))?;

        let ask = Ask { min: old.ask.min, ..asked.normalized() };
        let falls = ask.qty < old.ask.qty;
        let keeps = falls
            && match old.ladder {
                LadderKind::Stop => ask.stop == old.ask.stop,
                LadderKind::Book | LadderKind::AtClose => {
                    (ask.price, ask.display) == (old.ask.price, old.ask.display)
                }
            };
        let keeps = keeps || self.fault == Some(Fault::ReplaceKeepsPriority);
        let keeps_limit = keeps && !ask.has_limit();
        let limit = if keeps_limit { old.limit } else { self.worst_price(&ask) };
        let mut order = Order { ask, limit, cl_ord_id: c.cl_ord_id, condition, ..*old };
        if !keeps_limit {
            order.funded_at = self.funding_price(&order, false);
        }
        if keeps {
            order.shown = order.shown.min(order.leaves());
        } else {
            order.show();
        }
        self.check_minimum_cost(&order, Some(old))?;
        self.check_permission(&order, Some(old))?;
        self.check_risk_limits(&order, Some(old), false)?;
        if old.ladder == LadderKind::Book && !keeps {
            self.check_post_only(&order)?;
        }
        let is_riskier = ask.qty > old.ask.qty
            || if ask.side == Side::Buy { ask.price > old.ask.price } else { ask.price < old.ask.price }
            || (ask.stop, ask.tif, ask.expire) != (old.ask.stop, old.ask.tif, old.ask.expire)
            || self.attached.get().value::<StopLoss>().is_some()
            || self.attached.get().value::<Trail>().is_some();
        if self.is_too_old && is_riskier {
            return Err(RejectReason::BookFull);
        }
        Ok((order, keeps))
    }

    pub(super) fn replace(&mut self, c: &ReplaceOrder, refused: Refused) {
        let session = c.session;
        let verdict = self
            .check_request(
                session,
                c.cl_ord_id,
                (c.orig_cl_ord_id, c.terms.instrument, c.terms.side),
                refused,
                false,
            )
            .and_then(|old| {
                let asked = Ask::of(&c.terms);
                // The age is judged last, and so does not count here.
                let is_too_old = std::mem::take(&mut self.is_too_old);
                let is_valid = matches!(self.replaced(&old, c), Ok(_) | Err(RejectReason::WouldTake));
                self.is_too_old = is_too_old;
                if old.ladder == LadderKind::Book
                    && (is_valid || self.rules < 10)
                    && (asked.instrument, asked.side) == (old.ask.instrument, old.ask.side)
                {
                    self.report_crossed(&asked, old.participant);
                }
                self.replaced(&old, c).map_err(|reason| (reason, self.named_state(&old)))
            });
        match verdict {
            Ok((order, keeps)) => {
                let at = self.find(order.id);
                let orig_cl_ord_id = self.orders[at].cl_ord_id;
                self.cl_ord_ids.insert((session, orig_cl_ord_id), ClOrdIdUse::Redirect(order.id));
                self.use_id(session, c.cl_ord_id, ClOrdIdUse::Open(order.id));
                self.report(session, Replaced { order: order.view(), orig_cl_ord_id, reserved: [0; 4] });
                if order.leaves() == 0 {
                    self.orders.remove(at);
                    self.cl_ord_ids
                        .insert((session, c.cl_ord_id), ClOrdIdUse::Closed(order.id, order.view()));
                } else if keeps {
                    self.orders[at] = order;
                } else {
                    self.orders.remove(at);
                    self.route(order, false);
                }
            }
            Err((reason, named)) => {
                let body = CancelRejected {
                    order: OrderId(0),
                    instrument: c.terms.instrument,
                    status: OrderStatus::Rejected,
                    response_to: ResponseTo::Replace,
                    reason,
                    reserved: 0,
                    request: c.cl_ord_id,
                    orig_cl_ord_id: c.orig_cl_ord_id,
                };
                self.refuse_request(session, body, named, refused);
            }
        }
    }

    /// The open orders in a scope, among those of the sessions that `is_among` selects.
    pub(super) fn in_scope(
        &self,
        scope: MassScope,
        subject: u32,
        is_among: impl Fn(SessionId) -> bool,
    ) -> Vec<u64> {
        let mut ids = self.open_where(|o| {
            is_among(o.session)
                && match scope {
                    MassScope::Session => o.session == SessionId(subject),
                    MassScope::Instrument => o.ask.instrument == InstrumentId(subject),
                    MassScope::Account => o.account == subject,
                    MassScope::Participant => o.participant == subject,
                    MassScope::Everything => true,
                }
        });
        if self.fault == Some(Fault::MassCancelBackwards) {
            ids.reverse();
        }
        ids
    }

    /// The client's own open orders that a mass request selects, in the order of their numbers.
    pub(super) fn selected(
        &self,
        session: SessionId,
        scope: MassScope,
        instrument: InstrumentId,
        account: AccountId,
        is_own: impl Fn(SessionId) -> bool,
    ) -> Result<Vec<u64>, RejectReason> {
        if !self.is_logged_on(session) {
            return Err(RejectReason::NotLoggedOn);
        }
        let subject = match scope {
            MassScope::Instrument if !self.instruments.contains_key(&instrument.0) => {
                return Err(RejectReason::UnknownInstrument);
            }
            MassScope::Participant if self.rules >= 6 => {
                return match self.participant_of(session) {
                    _ if self.receives_copies(session) => Err(RejectReason::DropCopyOnly),
                    0 => Err(RejectReason::UnknownParticipant),
                    participant => Ok(self.in_scope(scope, participant, |_| true)),
                };
            }
            MassScope::Participant | MassScope::Everything => return Err(RejectReason::UnsupportedOrder),
            MassScope::Instrument => instrument.0,
            MassScope::Account => account.0,
            MassScope::Session => return Ok(self.in_scope(MassScope::Everything, 0, is_own)),
        };
        Ok(self.in_scope(scope, subject, is_own))
    }

    pub(super) fn mass_cancel(&mut self, c: &MassCancel) {
        let (session, scope) = (c.session, c.scope);
        let delay = self.attached.get().value().map(|CancelAfter(ms)| u64::from(ms) * 1_000_000);
        let is_of_participant = scope == MassScope::Participant;
        let switch = self.attached.get().value::<KillSwitch>().filter(|_| is_of_participant);
        let named = self.attached.get().value().map(|NamedOrder(id)| id.0).filter(|_| is_of_participant);
        let selected =
            self.selected(session, scope, c.instrument, c.account, |of| self.shares_with(session, of));
        let selected = selected.and_then(|ids| match (delay, switch, named) {
            (Some(_), ..) if scope == MassScope::Session => Ok(Vec::new()),
            (Some(_), ..) | (_, Some(_), Some(_)) => Err(RejectReason::UnsupportedOrder),
            (_, Some(KillSwitch(0)), _) => Ok(Vec::new()),
            (_, _, Some(id)) if ids.contains(&id) && !self.report_pending(&[id]) => Ok(vec![id]),
            (_, _, Some(_)) => Err(RejectReason::UnknownOrder),
            _ => Ok(ids),
        });
        let has_key = self.rules >= 9
            && !is_of_participant
            && delay.is_none()
            && self.attached.get().value::<exchange_messages::attachment::IdempotentCancel>().is_some();
        let recent =
            self.mass_cancels.iter().rev().filter(|(first, _)| has_key && { first.session } == session);
        let first = recent.take(64).find(|(first, _)| { first.cl_ord_id } == { c.cl_ord_id }).copied();
        let selected = selected.and_then(|ids| match first {
            None => Ok(ids),
            Some((first, _)) if (first.scope, first.instrument) == (scope, c.instrument) => Ok(Vec::new()),
            Some(_) => Err(RejectReason::DuplicateClOrdId),
        });
        let ids = match selected {
            Ok(ids) => ids,
            Err(reason) => {
                let request = c.cl_ord_id;
                return self.report(session, MassCancelRejected { request, scope, reason, reserved: [0; 2] });
            }
        };
        let sender = self.agent_of(session).unwrap_or(session);
        let holder = self.attached.get().value::<OwnSwitch>().map_or(0, |_| sender.0);
        match delay {
            None => None,
            Some(0) => self.deadlines.remove(&(session.0, holder)),
            Some(delay) => self.deadlines.insert((session.0, holder), (self.now + delay, delay)),
        };
        match switch {
            None => false,
            Some(KillSwitch(0)) => self.self_stopped.remove(&self.participant_of(session)),
            Some(_) => self.self_stopped.insert(self.participant_of(session)),
        };
        let is_first_unanswered = first.is_some()
            && self.unreported.iter().any(|item| {
                matches!(item, Unreported::End(to, _, Some(OwnedEvent::MassCancelled(done))) if (*to, done.request) == (session, c.cl_ord_id))
            });
        let waits = is_first_unanswered || switch.is_some() && !self.unreported.is_empty();
        let mut counted = 0;
        self.cancel_many(&ids, CancelReason::MassCancel, (session, waits), |count| {
            counted = first.map_or(count, |(_, count)| count);
            Some(MassCancelled { request: c.cl_ord_id, count: counted, scope, reserved: [0; 7] }.into())
        });
        if has_key && first.is_none() {
            self.mass_cancels.push((*c, counted));
        }
    }
}

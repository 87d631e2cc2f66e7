//! Mass quotes. Each entry replaces the session's bid and offer in one instrument. A quote is a limit order,
//! so it is checked, funded and matched like any other. The session gets one response for the whole mass
//! quote instead of an acknowledgement per order.

pub(crate) mod protection;
pub(crate) mod pulled_quotes;

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::orders::echoes::EchoId;
use crate::orders::new_order::{Arrival, new_view};
use crate::orders::stop_conditions::StopCondition;
use crate::orders::{Addressee, QuoteKey};
use book::Slot;
use exchange_messages::command::MassQuote;
use exchange_messages::event::{Accepted, CancelReason, MassCancelled, RejectReason};
use exchange_messages::quotes::{
    QuoteAction, QuoteAnswer, QuoteEntry, QuoteId, QuoteSide, QuoteStatus, RejectedEntry, Requoted,
};
use exchange_messages::terms::{MassScope, Side, Terms};
use exchange_messages::{AttachmentKind, ClOrdId, ExchangeRules, InstrumentId, OrderId, Price, Qty};
use wire::attachment::Attachment;
use wire::{Attachments, SessionId};
use zerocopy::IntoBytes;

const SIDES: [Side; 2] = [Side::Buy, Side::Sell];

/// What a mass quote has done.
#[derive(Default)]
struct Outcome {
    cancelled: u32,
    rejected: Vec<RejectedEntry>,
}

impl Exchange {
    /// Executes a mass quote and sends its response. If `rejection` is set, rejects the mass quote instead.
    pub(crate) fn mass_quote(
        &mut self,
        command: &MassQuote,
        rejection: Option<RejectReason>,
        context: &mut CommandContext<'_>,
    ) {
        let (session, mut outcome) = (command.session, Outcome::default());
        let (status, reason) = match self.check_mass_quote(command, rejection, context) {
            Ok(entries) => (self.execute_entries(command, entries, &mut outcome, context), 0),
            Err(reason) => (QuoteStatus::Rejected, reason as u8),
        };
        let is_done =
            outcome.rejected.is_empty() && !matches!(status, QuoteStatus::Rejected | QuoteStatus::Suspended);
        let mut attached = std::mem::take(&mut self.scratch.attached);
        attached.set(context.attachments.returned());
        attached.add(&QuoteAnswer { status, reason, is_unwanted: command.is_quiet && is_done });
        attached.add_bytes(AttachmentKind::RejectedEntries, outcome.rejected.as_bytes());
        self.report_quotes(context, session, command.id, outcome.cancelled, attached.get());
        self.scratch.attached = attached;
    }

    /// Sends a quote response, which is encoded as a `MassCancelled` event. `attached` must include a
    /// [`QuoteAnswer`].
    pub(crate) fn report_quotes(
        &mut self,
        context: &mut CommandContext<'_>,
        session: SessionId,
        request: ClOrdId,
        count: u32,
        attached: Attachments<'_>,
    ) {
        let body = MassCancelled { request, count, scope: MassScope::Session, reserved: [0; 7] };
        self.sessions.report_with(context.events, session, &body, attached);
    }

    fn check_mass_quote<'e>(
        &mut self,
        command: &MassQuote,
        rejection: Option<RejectReason>,
        context: &CommandContext<'e>,
    ) -> Result<&'e [QuoteEntry], RejectReason> {
        if !self.sessions.accept_message(command.session, context.sender, command.client_seq) {
            return Err(RejectReason::NotLoggedOn);
        }
        if self.sessions.copies.has_any(command.session) {
            return Err(RejectReason::DropCopyOnly);
        }
        rejection.map_or(Ok(()), Err)?;
        QuoteEntry::all_of(context.attachments).ok_or(RejectReason::OutOfRange)
    }

    fn execute_entries(
        &mut self,
        command: &MassQuote,
        entries: &[QuoteEntry],
        outcome: &mut Outcome,
        context: &mut CommandContext<'_>,
    ) -> QuoteStatus {
        let session = command.session;
        self.set_protection(command, entries, context.attachments);
        if command.action == QuoteAction::CancelAll {
            while let Some(slot) = self.session_orders.first_quote(session) {
                self.withdraw_quote(slot, outcome, context);
            }
            return QuoteStatus::CancelledAll;
        }
        if command.action == QuoteAction::Protect && self.rules.protects_quantities() {
            let unknown =
                entries.iter().filter(|entry| self.instruments.get(entry.name.instrument).is_none());
            let reasons = [RejectReason::UnknownInstrument as u8; 2];
            outcome.rejected.extend(unknown.map(|entry| RejectedEntry { name: entry.name, reasons }));
            return QuoteStatus::Accepted;
        }
        let quotes = command.action == QuoteAction::Quote;
        let is_protected = |entry: &QuoteEntry| self.is_suspended_in(session, entry.name.instrument);
        if quotes && (self.is_suspended(session) || !entries.is_empty() && entries.iter().all(is_protected)) {
            return QuoteStatus::Suspended;
        }
        for entry in entries {
            let entry =
                if quotes { *entry } else { QuoteEntry { name: entry.name, ..QuoteEntry::default() } };
            let reasons = self.execute_entry(command, &entry, outcome, context);
            if reasons != [0; 2] {
                outcome.rejected.push(RejectedEntry { name: entry.name, reasons });
            }
        }
        self.scratch.corridors.clear();
        if quotes { QuoteStatus::Accepted } else { QuoteStatus::Cancelled }
    }

    /// Executes one quote entry. Returns the [`RejectedEntry::reasons`] for its bid and offer, where 0 means
    /// not rejected.
    fn execute_entry(
        &mut self,
        command: &MassQuote,
        entry: &QuoteEntry,
        outcome: &mut Outcome,
        context: &mut CommandContext<'_>,
    ) -> [u8; 2] {
        let is_known = self.instruments.get(entry.name.instrument).is_some();
        let problem = if is_known { entry.problem() } else { Some(RejectReason::UnknownInstrument) };
        // Cancel the old quotes on both sides first, because a new quote could trade against them or need
        // their funds. They stay cancelled even if the new ones are rejected.
        let stays = SIDES.map(|side| {
            let Some(slot) = self.session_orders.quote((command.session, entry.name.instrument, side)) else {
                return false;
            };
            let stays = problem.is_none() && self.keep_quote(slot, command, entry, context);
            if !stays {
                self.withdraw_quote(slot, outcome, context);
            }
            stays
        });
        std::array::from_fn(|at| {
            match problem {
                Some(reason) => reason as u8,
                None if stays[at] || { entry.side(SIDES[at]).qty } == Qty(0) => 0,
                // Fills from earlier in this mass quote may have tripped the market-maker protection.
                None if self.is_suspended_in(command.session, entry.name.instrument) => {
                    let is_named = self.rules.protects_quantities();
                    if is_named { RejectedEntry::PROTECTED } else { RejectReason::ParticipantStopped as u8 }
                }
                None => {
                    self.enter_quote(command, entry, SIDES[at], context).map_or_else(|why| why as u8, |()| 0)
                }
            }
        })
    }

    /// Updates a quote in place, keeping its time priority, if the entry leaves it unchanged or only reduces
    /// its quantity. Returns whether the quote was kept.
    fn keep_quote(
        &mut self,
        slot: Slot,
        command: &MassQuote,
        entry: &QuoteEntry,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let order = self.orders.order(slot);
        let (QuoteSide { price, qty }, terms, leaves) =
            (entry.side(order.side()), *order.terms(), order.leaves());
        let market = self.instruments.existing(terms.instrument).market;
        let is_same = (terms.price, order.view.account) == (price, command.account);
        if !is_same || qty == Qty(0) || qty > leaves || !qty.0.is_multiple_of(market.lot) {
            return false;
        }
        let echo = self.keep_attachments(entry, context);
        self.echoes.release(std::mem::replace(&mut self.orders.record_mut(slot).echo, echo));
        if qty < leaves {
            let unreported = self.unreported(echo);
            self.orders.record_mut(slot).echo = unreported;
            self.reduce_resting(slot, Qty(leaves.0 - qty.0), &market, context);
            self.orders.record_mut(slot).echo = echo;
            self.echoes.release(unreported);
        }
        true
    }

    fn withdraw_quote(&mut self, slot: Slot, outcome: &mut Outcome, context: &mut CommandContext<'_>) {
        self.attach_to_order(slot, &Requoted(1));
        self.cancel_resting(slot, CancelReason::MassCancel, ClOrdId::default(), context);
        outcome.cancelled += 1;
    }

    fn enter_quote(
        &mut self,
        command: &MassQuote,
        entry: &QuoteEntry,
        side: Side,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        let MassQuote { session, account, self_trade, post_only, .. } = *command;
        if entry.name.instrument.is_contract() && !self.rules.quotes_contracts() {
            return Err(RejectReason::UnsupportedOrder);
        }
        // Each quote consumes a ClOrdID slot, so run eviction per quote and not only per command.
        self.evict_cl_ord_ids();
        let QuoteSide { price, qty } = entry.side(side);
        let terms = Terms { self_trade, post_only, ..Terms::limit(entry.name.instrument, side, price, qty) };
        self.report_crossed(&terms, |exchange| exchange.sessions.participant(session), context);
        let accepted = context.events.outbound();
        let cl_ord_id = ClOrdId::of_quote(accepted);
        let key = self.cl_ord_ids.key(session, cl_ord_id);
        if self.cl_ord_ids.find(&key).is_some() {
            return Err(RejectReason::DuplicateClOrdId);
        }
        let admission = self.check_terms(session, account, &terms, StopCondition::NONE, context)?;
        let (view, echo) = (
            new_view(OrderId::of_quote(accepted), terms, cl_ord_id, account),
            self.keep_attachments(entry, context),
        );
        let mut order = self.open_order(&key, view, echo, &admission, context.seq);
        let unreported = self.unreported(echo);
        self.report_change(
            context,
            Addressee { session, echo: unreported },
            order.subject(),
            &Accepted { order: view },
        );
        self.echoes.release(unreported);
        if self.rules.quotes_share_corridors() {
            context.corridor = self.first_corridor(&admission.market, side, context);
        }
        self.route_order(&mut order, &admission.market, Arrival::New, context);
        Ok(())
    }

    /// The range of prices at which quotes in this instrument may trade (its volatility corridor). It is
    /// computed for the instrument's first quote and reused for the rest of the mass quote. Returns `None` if
    /// the instrument has no corridor or no reference price yet.
    fn first_corridor(
        &mut self,
        market: &MatchingTerms,
        side: Side,
        context: &mut CommandContext<'_>,
    ) -> Option<(Price, Price)> {
        if !market.has_corridor || self.instruments.existing(market.id).reference == Price(0) {
            return None;
        }
        if let Some((_, corridor)) = self.scratch.corridors.iter().find(|(id, _)| *id == market.id) {
            return Some(*corridor);
        }
        context.corridor = None;
        let corridor = self.corridor(market, side, context);
        self.scratch.corridors.push((market.id, corridor));
        Some(corridor)
    }

    /// Finds an open quote by the entry id shown in its reports. If several share that id, prefers the given
    /// side, then the lowest instrument id.
    #[cold]
    pub(crate) fn find_quote(&self, (session, instrument, side): QuoteKey, id: ClOrdId) -> Option<Slot> {
        let has_id = |slot| self.echoes.get(self.orders.record(slot).echo).value() == Some(QuoteId(id));
        let quotes = self.session_orders.quotes_of(session).filter(|_| self.rules.finds_quotes_by_entry());
        quotes
            .filter(|(key, slot)| [key.1, InstrumentId::ALL].contains(&instrument) && has_id(*slot))
            .min_by_key(|(key, _)| key.2 != side)
            .map(|(_, slot)| slot)
    }

    /// Adds an attachment that all later events about the order will carry.
    pub(crate) fn attach_to_order(&mut self, slot: Slot, value: &impl Attachment) {
        let all = self.echoes.with_value(self.orders.record(slot).echo, value);
        self.echoes.release(std::mem::replace(&mut self.orders.record_mut(slot).echo, all));
    }

    /// Stores the attachments that a quote's events will echo: those of the mass quote, plus the entry's id.
    fn keep_attachments(&mut self, entry: &QuoteEntry, context: &CommandContext<'_>) -> EchoId {
        self.scratch.attached.set(context.attachments.returned());
        self.scratch.attached.add(&QuoteId(entry.name.id));
        self.echoes.keep(self.scratch.attached.get())
    }

    /// A copy of a quote's attachments, marked `Requoted` so that the event is not reported to the quoting
    /// client. The caller must release it.
    fn unreported(&mut self, echo: EchoId) -> EchoId {
        self.echoes.with_value(echo, &Requoted(1))
    }
}

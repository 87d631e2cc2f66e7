//! Mass quotes. Each side of an entry replaces the session's quote there: an order that is checked and matched like any other.

use crate::echoes::EchoId;
use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::new_order::{Arrival, new_view};
use crate::orders::QuoteKey;
use book::Slot;
use wire::attachment::Attachment;
use wire::command::{MassScope, Side, Terms};
use wire::event::{Accepted, CancelReason, MassCancelled, RejectReason};
use wire::extra::MassQuote;
use wire::quotes::{
    QuoteAction, QuoteAnswer, QuoteEntry, QuoteId, QuoteSide, QuoteStatus, RejectedEntry, Requoted,
};
use wire::{AttachmentKind, Attachments, ClOrdId, InstrumentId, OrderId, Price, Qty, SessionId};
use zerocopy::IntoBytes;

const SIDES: [Side; 2] = [Side::Buy, Side::Sell];

/// What a mass quote has done.
#[derive(Default)]
struct Outcome {
    cancelled: u32,
    rejected: Vec<RejectedEntry>,
}

impl Exchange {
    /// Executes a mass quote and answers it. With `refusal` it is only answered.
    pub(crate) fn mass_quote(
        &mut self,
        command: &MassQuote,
        refusal: Option<RejectReason>,
        context: &mut CommandContext<'_>,
    ) {
        let (session, mut outcome) = (command.session, Outcome::default());
        let (status, reason) = match self.check_mass_quote(command, refusal, context) {
            Ok(entries) => (self.execute_entries(command, entries, &mut outcome, context), 0),
            Err(reason) => (QuoteStatus::Rejected, reason as u8),
        };
        let is_done =
            outcome.rejected.is_empty() && !matches!(status, QuoteStatus::Rejected | QuoteStatus::Suspended);
        let mut attached = std::mem::take(&mut self.scratch.attached);
        attached.set(context.attachments.returned());
        attached.add(&QuoteAnswer { status, reason, is_unwanted: command.is_quiet && is_done });
        attached.add_bytes(AttachmentKind::RejectedEntries, outcome.rejected.as_bytes());
        self.report_quotes(context, (session, command.id), outcome.cancelled, attached.get());
        self.scratch.attached = attached;
    }

    /// Sends the event that has a [`QuoteAnswer`] among its attachments.
    pub(crate) fn report_quotes(
        &mut self,
        context: &mut CommandContext<'_>,
        (session, request): (SessionId, ClOrdId),
        count: u32,
        attached: Attachments<'_>,
    ) {
        let body = MassCancelled { request, count, scope: MassScope::Session, reserved: [0; 7] };
        self.sessions.report_with(context.events, session, &body, attached);
    }

    fn check_mass_quote<'e>(
        &mut self,
        command: &MassQuote,
        refusal: Option<RejectReason>,
        context: &CommandContext<'e>,
    ) -> Result<&'e [QuoteEntry], RejectReason> {
        if !self.sessions.accept_message(command.session, context.sender, command.client_seq) {
            return Err(RejectReason::NotLoggedOn);
        }
        if self.sessions.copies.has_any(command.session) {
            return Err(RejectReason::DropCopyOnly);
        }
        refusal.map_or(Ok(()), Err)?;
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

    /// Returns the [`RejectedEntry::reasons`].
    fn execute_entry(
        &mut self,
        command: &MassQuote,
        entry: &QuoteEntry,
        outcome: &mut Outcome,
        context: &mut CommandContext<'_>,
    ) -> [u8; 2] {
        let is_known = self.instruments.get(entry.name.instrument).is_some();
        let problem = if is_known { entry.problem() } else { Some(RejectReason::UnknownInstrument) };
        // Both old quotes go first: a new one could trade with them, or need their money. They go even if the new ones are rejected.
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
                // The trades of an earlier entry may have reached the limit.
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

    /// Lets a quote keep its place, if the entry leaves it as it is or only takes from its quantity.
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
        // Each quote uses a ClOrdID, as a command does.
        self.forget_cl_ord_ids();
        let accepted = context.events.outbound();
        let cl_ord_id = ClOrdId::of_quote(accepted);
        let key = self.cl_ord_ids.key(session, cl_ord_id);
        if self.cl_ord_ids.find(&key).is_some() {
            return Err(RejectReason::DuplicateClOrdId);
        }
        let QuoteSide { price, qty } = entry.side(side);
        let terms = Terms { self_trade, post_only, ..Terms::limit(entry.name.instrument, side, price, qty) };
        let admission = self.check_terms(session, account, &terms, context)?;
        let (view, echo) = (
            new_view(OrderId::of_quote(accepted), terms, cl_ord_id, account),
            self.keep_attachments(entry, context),
        );
        let mut order = self.open_order(&key, view, echo, &admission, context.seq);
        let unreported = self.unreported(echo);
        self.report_change(context, (session, unreported), order.subject(), &Accepted { order: view });
        self.echoes.release(unreported);
        if self.rules.quotes_share_corridors() {
            context.corridor = self.first_corridor(&admission.market, side, context);
        }
        self.route_order(&mut order, &admission.market, Arrival::New, context);
        Ok(())
    }

    /// The corridor that the instrument had at its first quote of this command. `None` while it has no price to go by.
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

    /// The open quote that its reports show under this id. Several can have the same one: then that on this side comes first, and that
    /// of the lowest instrument.
    #[cold]
    pub(crate) fn find_quote(&self, (session, instrument, side): QuoteKey, id: ClOrdId) -> Option<Slot> {
        let has_id = |slot| self.echoes.get(self.orders.record(slot).echo).value() == Some(QuoteId(id));
        let quotes = self.session_orders.quotes_of(session).filter(|_| self.rules.finds_quotes_by_entry());
        quotes
            .filter(|(key, slot)| [key.1, InstrumentId::ALL].contains(&instrument) && has_id(*slot))
            .min_by_key(|(key, _)| key.2 != side)
            .map(|(_, slot)| slot)
    }

    /// Adds a value to the next events of an order.
    pub(crate) fn attach_to_order(&mut self, slot: Slot, value: &impl Attachment) {
        let all = self.echoes.with_value(self.orders.record(slot).echo, value);
        self.echoes.release(std::mem::replace(&mut self.orders.record_mut(slot).echo, all));
    }

    /// Keeps what the events of an entry's quote repeat.
    fn keep_attachments(&mut self, entry: &QuoteEntry, context: &CommandContext<'_>) -> EchoId {
        self.scratch.attached.set(context.attachments.returned());
        self.scratch.attached.add(&QuoteId(entry.name.id));
        self.echoes.keep(self.scratch.attached.get())
    }

    /// The attachments of a quote, for one event that its session gets no report of.
    fn unreported(&mut self, echo: EchoId) -> EchoId {
        self.echoes.with_value(echo, &Requoted(1))
    }
}

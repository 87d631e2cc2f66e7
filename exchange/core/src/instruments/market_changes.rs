//! Changes to ticks, lots and fees while orders are resting, and delisting (docs/reference/matching.md,
//! section 8). Since rules version 6.
//!
//! Open orders keep their prices, quantities, time priority and fees. Ladder keys are therefore in units of
//! the *grid*, a price step that divides both the new ticks and the prices of all open orders.

use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::orders::checks;
use crate::orders::mass_cancel::OrderScope;
use book::Slot;
use exchange_messages::command::{SetFeeTier, SetMarket};
use exchange_messages::event::{CancelReason, RejectReason, VerificationChanged};
use exchange_messages::market::{FeeTier, Fees, MAX_FEE_TIERS, MarketTerms, common_step};
use exchange_messages::stops::StopLoss;
use exchange_messages::terms::{Phase, Terms};
use exchange_messages::{CommandKind, ExchangeRules, InstrumentId, ParticipantId};
use wire::AttachmentBuffer;

impl Exchange {
    pub(crate) fn set_market(&mut self, command: &SetMarket, context: &mut CommandContext<'_>) {
        let SetMarket { instrument: id, act } = *command;
        let changed = match self.instruments.market_terms(id) {
            _ if !self.rules.has_changing_markets() => Err(RejectReason::OutOfRange),
            None => Err(RejectReason::UnknownInstrument),
            Some(terms) => self.changed_terms(&terms, context).ok_or(RejectReason::OutOfRange),
        };
        let mut terms = match changed {
            Ok(terms) if terms.is_delisted && id.is_contract() => {
                return reject_command(CommandKind::SetMarket, RejectReason::UnsupportedOrder, context);
            }
            Ok(terms) if let Err(reason) = self.check_contract_market(id, &terms) => {
                return reject_command(CommandKind::SetMarket, reason, context);
            }
            Ok(terms) => terms,
            Err(reason) => return reject_command(CommandKind::SetMarket, reason, context),
        };
        if terms.is_delisted {
            self.cancel_without_result(OrderScope::Instrument(id), CancelReason::Operator, context, |_| true);
            // Every order is cancelled or pending, so the close has nothing to match or to expire.
            if self.instruments.existing(id).market.phase != Phase::Closed {
                if self.rules.slices_all_cancels() {
                    self.announce_phase(id, Phase::Closed, act, context);
                } else {
                    self.change_phase(id, Phase::Closed, act, context);
                }
            }
        }
        self.replace_terms(id, &mut terms);
        if terms.is_delisted && self.rules.frees_holdings_at_once() {
            self.free_unused_holdings();
        }
        self.instruments.existing(id).announce_bands(act, context);
        let mut attached = AttachmentBuffer::default();
        terms.write(&mut attached);
        context.events.attach(attached.get());
    }

    /// Returns `terms` with the command's changes applied; `None` if any change is invalid.
    pub(crate) fn changed_terms(
        &self,
        terms: &MarketTerms,
        context: &CommandContext<'_>,
    ) -> Option<MarketTerms> {
        let mut changed = terms.changed_by(context.attachments).ok()?;
        if !self.rules.has_minimum_values() {
            changed.minimum_value = terms.minimum_value;
        }
        Some(changed)
    }

    /// Installs new terms. If the price grid changes, refines it to divide every open order's price and
    /// re-keys the orders, preserving their priority.
    fn replace_terms(&mut self, id: InstrumentId, terms: &mut MarketTerms) {
        let before = self.instruments.existing(id).market;
        let mut slots: Vec<Slot> = Vec::new();
        if terms.grid != before.price(1) {
            let levels = before.ladders().flat_map(|ladder| self.orders.levels(ladder));
            slots.extend(levels.flat_map(|level| self.orders.queue(level)));
        }
        for slot in &slots {
            let Terms { price, stop_price, .. } = *self.orders.order(*slot).terms();
            let stop_loss =
                StopLoss::waiting(self.echoes.get(self.orders.record(*slot).echo)).unwrap_or_default();
            terms.grid = [price, stop_price, stop_loss.stop_price, stop_loss.limit]
                .into_iter()
                .fold(terms.grid, common_step);
            self.orders.leave(*slot);
        }
        self.instruments.set_market_terms(id, terms, before.base_digits);
        let market = self.instruments.existing(id).market;
        for slot in slots {
            let (ladder, key) = self.place(&self.orders.order(slot), &market);
            self.orders.join(slot, ladder, key);
        }
    }

    pub(crate) fn set_fee_tier(&mut self, command: &SetFeeTier, context: &mut CommandContext<'_>) {
        let SetFeeTier { participant, tier, act } = *command;
        let is_valid = self.rules.has_changing_markets() && usize::from(tier) < MAX_FEE_TIERS;
        let found = if is_valid {
            self.ledger.accounts.participant_mut(participant)
        } else {
            Err(RejectReason::OutOfRange)
        };
        match found {
            Ok(found) => {
                found.fee_tier = tier;
                let verification = found.verification;
                context.events.announce(&VerificationChanged {
                    participant,
                    verification,
                    reserved: [0; 3],
                    act,
                });
                context.events.attach(AttachmentBuffer::of(&FeeTier(tier)).get());
            }
            Err(reason) => reject_command(CommandKind::SetFeeTier, reason, context),
        }
    }

    /// The fees of a participant's new order.
    #[inline(always)]
    pub(crate) fn fees_for(&self, market: &MatchingTerms, participant: ParticipantId) -> Fees {
        if market.has_fee_tiers { self.fees_by_tier(market.id, participant) } else { market.fees }
    }

    #[inline(never)]
    fn fees_by_tier(&self, id: InstrumentId, participant: ParticipantId) -> Fees {
        let tier = self.ledger.accounts.participant(participant).map_or(0, |found| found.fee_tier);
        self.instruments.markets[&id].fees(tier)
    }

    /// Looks up the order's instrument and runs [`checks::check_further_terms`], which few instruments need.
    #[inline(never)]
    pub(crate) fn check_further_terms(
        &self,
        terms: &Terms,
        before: Option<&Terms>,
    ) -> Result<(), RejectReason> {
        let table = &self.instruments.markets[&{ terms.instrument }];
        let instrument = self.instruments.get(terms.instrument).expect("it has terms");
        match checks::check_further_terms(instrument, table, terms, before) {
            // The minimum is checked later, once the account's position is known.
            Err(RejectReason::OrderValueLimit)
                if terms.instrument.is_contract() && self.rules.values_contract_orders_by_cost() =>
            {
                Ok(())
            }
            checked => checked,
        }
    }
}

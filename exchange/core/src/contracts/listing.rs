//! Lists contracts, alone or as the outcomes of an event, and keeps changes of their terms within the cap.

use super::Refusal;
use crate::exchange::{CommandContext, Exchange};
use exchange_messages::command::{ListContract, SetCustomerLimits};
use exchange_messages::contracts::{Contract, ContractState, QuestionTerms, Text};
use exchange_messages::event::{InstrumentDefined, RejectReason};
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::{Bands, InstrumentTerms, Phase, RiskLimits, Side};
use exchange_messages::{ExchangeRules, InstrumentId, Price, Qty, Symbol};
use wire::{AttachmentBuffer, Attachments};

/// A listing that has passed its checks.
struct Listing<'a> {
    command: &'a ListContract,
    attached: Attachments<'a>,
    terms: InstrumentTerms,
    market: MarketTerms,
    question: Option<QuestionTerms>,
}

/// What all outcomes of an event have in common, so that their final prices can be added and are paid together.
fn common_terms(terms: &InstrumentTerms, cap: Price, question: QuestionTerms) -> impl PartialEq + use<> {
    (terms.currency, terms.price_decimals, cap, question.wait)
}

/// Whether each band of a tick table has prices below the cap, whose distance from the cap is whole ticks too.
fn ticks_fit(market: &MarketTerms, cap: Price) -> bool {
    market.ticks().iter().all(|band| band.from.max(band.tick) < cap && cap.0 % band.tick.0 == 0)
}

impl Exchange {
    /// Lists all of these contracts, or none.
    pub(crate) fn list_contracts(
        &mut self,
        commands: &[(&ListContract, Attachments<'_>)],
        context: &mut CommandContext<'_>,
    ) -> Result<(), Refusal> {
        let mut listings = Vec::new();
        {
            let mut ids = self.instruments.free_contract_ids(self.limits.instruments);
            for &(command, attached) in commands {
                let listing = self.check_listing(command, attached, ids.next(), &listings, context);
                listings.push(listing.map_err(|reason| Refusal { reason, symbol: command.symbol })?);
            }
        }
        listings.iter().for_each(|listing| self.list(listing, context));
        Ok(())
    }

    /// `earlier` are the listings that will precede this one.
    fn check_listing<'a>(
        &self,
        command: &'a ListContract,
        attached: Attachments<'a>,
        id: Option<InstrumentId>,
        earlier: &[Listing<'_>],
        context: &CommandContext<'_>,
    ) -> Result<Listing<'a>, RejectReason> {
        let (now, has_questions) = (context.timestamp, self.rules.has_questions());
        command.check(Text::Description.of(attached), now).map_err(|_| RejectReason::OutOfRange)?;
        if has_questions {
            command.check_question(attached).map_err(|_| RejectReason::OutOfRange)?;
        }
        self.ledger.accounts.currency(command.currency).ok_or(RejectReason::UnknownCurrency)?;
        if self.instruments.is_symbol_taken(command.symbol, now)
            || earlier.iter().any(|other| other.command.symbol == command.symbol)
        {
            return Err(RejectReason::AlreadyDefined);
        }
        let terms = command.terms(id.ok_or(RejectReason::BookFull)?);
        let market = MarketTerms::of(&terms).changed_by(attached).ok().filter(|market| {
            !market.is_delisted
                && (!has_questions || ticks_fit(market, command.cap))
                && self.instruments.can_define(&terms, self.rules, &self.ledger.accounts)
        });
        let market = market.ok_or(RejectReason::InstrumentRefused)?;
        let question: Option<QuestionTerms> = attached.value().filter(|_| has_questions);
        let listing = Listing { command, attached, terms, market, question };
        if let Some(question) = question.filter(|question| !question.event.is_empty()) {
            self.check_outcome(&listing, question, earlier)?;
        }
        Ok(listing)
    }

    /// A listing with a title founds its event, and any other joins one that still trades.
    fn check_outcome(
        &self,
        listing: &Listing<'_>,
        question: QuestionTerms,
        earlier: &[Listing<'_>],
    ) -> Result<(), RejectReason> {
        let listed = self.questions.outcomes(question.event).filter_map(|id| {
            let (terms, contract) =
                (&self.instruments.get(id)?.terms, self.ledger.accounts.contracts().get(id)?);
            Some((contract.state, common_terms(terms, contract.cap, self.questions.terms(id))))
        });
        let drafted = earlier.iter().filter_map(|other| {
            let of_other = other.question.filter(|other| other.event == question.event)?;
            Some((ContractState::Trading, common_terms(&other.terms, other.command.cap, of_other)))
        });
        let founds = !Text::EventTitle.of(listing.attached).is_empty();
        match listed.chain(drafted).min_by_key(|(state, _)| *state) {
            None if founds => Ok(()),
            None => Err(RejectReason::UnknownInstrument),
            Some(_) if founds => Err(RejectReason::DuplicateClOrdId),
            Some((state, _)) if state != ContractState::Trading => Err(RejectReason::TooLate),
            Some((_, theirs)) if theirs == common_terms(&listing.terms, listing.command.cap, question) => {
                Ok(())
            }
            Some(_) => Err(RejectReason::OrderMismatch),
        }
    }

    fn list(&mut self, listing: &Listing<'_>, context: &mut CommandContext<'_>) {
        let Listing { command, attached, mut terms, market, question } = *listing;
        let (id, act) = (terms.instrument, command.act);
        if let Some(question) = question {
            let is_pending = { question.start } > context.timestamp;
            if self.is_event_halted(question.event) {
                terms.phase = Phase::Halted;
            } else if is_pending {
                terms.phase = Phase::Closed;
            }
            self.questions.add(id, question, is_pending);
        }
        self.add_instrument(&terms).expect("the listing was checked");
        self.instruments.set_market_terms(id, &market, 0);

        let state = ContractState::Trading;
        let contract = Contract { cap: command.cap, expiry: command.expiry, final_price: Price(0), state };
        self.ledger.accounts.list_contract(id, contract, Text::Description.of(attached));
        if self.rules.reports_name_contracts() {
            self.sessions.notations.insert(id, (&terms).into());
        }
        let attached = if self.rules.has_questions() { attached } else { Attachments::NONE };
        let mut definition = AttachmentBuffer::default();
        self.instruments.markets.get(&id).into_iter().for_each(|market| market.write(&mut definition));
        self.describe_contract(id, &mut definition);
        for text in [Text::EventTitle, Text::Source, Text::Category] {
            text.copy(attached, &mut definition);
        }
        context.events.announce(&InstrumentDefined { terms: self.instruments.existing(id).terms });
        context.events.attach(definition.get());
        self.change_contract(id, contract, act, context);
        context.events.change_last(|to| Text::Rules.copy(attached, to));

        if let Some(position) =
            question.map(|question| question.position_limit).filter(|limit| *limit != Qty(0))
        {
            // A listing needs less permission than the customers' general limits, so it can only tighten them.
            let general = self.ledger.general_customer_limits();
            let position =
                if { general.position } == Qty(0) { position } else { position.min(general.position) };
            let limits =
                SetCustomerLimits { instrument: id, limits: RiskLimits { position, ..general }, act };
            self.set_customer_limits(&limits).expect("the general limits are valid");
            self.announce_executed(&limits, act, context);
        }
    }

    /// Whether the event has outcomes that have not ended, and an operator has halted all of them by name.
    fn is_event_halted(&self, event: Symbol) -> bool {
        let mut trading = self
            .questions
            .outcomes(event)
            .filter(|id| self.contract_state(*id) == ContractState::Trading)
            .peekable();
        trading.peek().is_some()
            && trading.all(|id| self.is_halted(id) && !self.general_halt.instruments.contains(&id))
    }

    /// The cap that a change of this instrument's terms must respect, if any.
    fn cap_for_changes(&self, id: InstrumentId) -> Option<Price> {
        self.ledger
            .accounts
            .contracts()
            .get(id)
            .filter(|_| self.rules.has_questions())
            .map(|contract| contract.cap)
    }

    /// Checks new price bands, or a new reference price.
    pub(crate) fn bands_fit_cap(
        &self,
        id: InstrumentId,
        Bands { low, high, collar, reference }: Bands,
    ) -> bool {
        self.cap_for_changes(id).is_none_or(|cap| low.max(reference) < cap && high.max(collar) <= cap)
    }

    /// Checks a new tick table and lot.
    pub(crate) fn check_contract_market(
        &self,
        id: InstrumentId,
        changed: &MarketTerms,
    ) -> Result<(), RejectReason> {
        let Some(((cap, before), found)) =
            self.cap_for_changes(id).zip(self.instruments.market_terms(id)).zip(self.instruments.get(id))
        else {
            return Ok(());
        };
        let is_in_use = self.ledger.accounts.contracts().first_holder(id).is_some()
            || [Side::Buy, Side::Sell].into_iter().any(|side| self.has_tradable_order(&found.market, side));
        if changed.ticks() != before.ticks() && !ticks_fit(changed, cap) {
            Err(RejectReason::PriceTooLarge)
        } else if is_in_use && !before.lot.0.is_multiple_of(changed.lot.0) {
            // Positions and open quantities are whole old lots, and could be left with a part of a new one.
            Err(RejectReason::OffLot)
        } else {
            Ok(())
        }
    }
}

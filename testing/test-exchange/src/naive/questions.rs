//! §17 under rules 11: events, start times, results that wait, and drafts.

use super::Model;
use super::prices::by_the_exchange;
use exchange_messages::command::{AddToDraft, Clarify, ExecuteDraft, SettleContract, StopResult};
use exchange_messages::contracts::{
    Announcement, ContractState, FinalPrice, NoneOfThese, QuestionTerms, Void, WholeEvent,
};
use exchange_messages::drafts::{self, DraftId};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::Phase;
use exchange_messages::{AttachmentKind, Command, InstrumentId, Price, Symbol};
use std::collections::BTreeMap;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Nanos};

const SECOND: u64 = 1_000_000_000;
/// The time of payment during a halt.
const NEVER: u64 = u64::MAX;

#[derive(Clone, Debug, Default)]
pub(super) struct Questions {
    /// The epoch of the present command.
    pub(super) epoch: u64,
    /// The epoch and the time at which the log was last seen running, if it was.
    seen: (Option<u64>, u64),
    pub(super) closed_at: Option<u64>,
    /// The bytes of each draft, and its expiry. Generated drafts stay far below the limits.
    drafts: BTreeMap<DraftId, (Vec<u8>, u64)>,
}

impl Model {
    /// Whether a text is absent, or valid.
    pub(super) fn is_valid_text(&self, kind: AttachmentKind, max_len: usize, has_lines: bool) -> bool {
        self.attached.get().get(kind).is_none_or(|bytes| {
            let is_allowed = |letter: char| !letter.is_control() || has_lines && "\n\t".contains(letter);
            str::from_utf8(bytes).is_ok_and(|text| {
                text.len() <= max_len && !text.trim().is_empty() && text.chars().all(is_allowed)
            })
        })
    }

    /// The outcomes of an event, by id.
    pub fn outcomes(&self, event: Symbol) -> Vec<InstrumentId> {
        self.contracts()
            .map(|(id, _)| id)
            .filter(|id| !event.is_empty() && self.listed(*id).question.event == event)
            .collect()
    }

    fn family(&self, id: InstrumentId) -> Vec<InstrumentId> {
        Some(self.outcomes(self.listed(id).question.event))
            .filter(|all| !all.is_empty())
            .unwrap_or_else(|| vec![id])
    }

    pub(super) fn state(&self, id: InstrumentId) -> ContractState {
        self.listed(id).contract.state
    }

    /// A contract's further terms, and its result if that waits or is void.
    pub fn question(&self, id: InstrumentId) -> (QuestionTerms, Option<Announcement>) {
        (self.listed(id).question, self.listed(id).result)
    }

    /// The instruments that the present command is about.
    pub(super) fn named_instruments(&self, id: InstrumentId) -> Result<Vec<InstrumentId>, RejectReason> {
        let Some(WholeEvent(event)) = self.attached.get().value().filter(|_| self.rules >= 11) else {
            return Ok(vec![id]);
        };
        Some(self.outcomes(event)).filter(|all| all.contains(&id)).ok_or(RejectReason::UnknownInstrument)
    }

    /// The results that wait, by contract.
    fn waiting_results(&self) -> Vec<(InstrumentId, Announcement)> {
        let ended = self.contracts().filter(|(_, contract)| contract.state == ContractState::Ended);
        ended.filter_map(|(id, _)| Some((id, self.listed(id).result?))).collect()
    }

    fn pays_at(&self, id: InstrumentId) -> u64 {
        let holds = |other: &InstrumentId| {
            self.state(*other) == ContractState::Ended && self.phase(*other) == Phase::Halted
        };
        match { self.listed(id).question.wait }.0 {
            _ if self.is_all_halted || self.family(id).iter().any(holds) => NEVER,
            0 if self.questions.closed_at == Some(self.now) => self.now + 1,
            wait => self.now + wait,
        }
    }

    fn see_log(&mut self) {
        let is_running = self.questions.closed_at != Some(self.now);
        self.questions.seen = (is_running.then_some(self.questions.epoch), self.now);
    }

    fn set_result(&mut self, id: InstrumentId, result: Option<Announcement>, act: OperatorAction) {
        if self.waiting_results().iter().all(|(_, result)| { result.pays_at }.0 == NEVER) {
            self.see_log();
        }
        self.listed_mut(id).result = result;
        self.announce_contract(id, act, None);
    }

    fn begin_payments(&mut self, id: InstrumentId, result: Announcement, act: OperatorAction) {
        self.report_pending(&self.open_where(|o| o.ask.instrument == id));
        self.listed_mut(id).contract.final_price = result.price;
        self.listed_mut(id).result = Some(result).filter(|result| result.is_void == 1);
        self.enter_state(id, ContractState::Settling, act);
    }

    /// Runs `work`, and then the first slice if that has begun the first payments.
    pub(super) fn then_first_slice(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<(), RejectReason>,
    ) -> Result<(), RejectReason> {
        let was_idle = self.last_settlement_slice().is_none();
        work(self)?;
        if was_idle {
            self.settle_slice();
        }
        Ok(())
    }

    /// Announces a result, without the first slice.
    pub(super) fn settle_contract(&mut self, c: &SettleContract) -> Result<(), RejectReason> {
        let (id, attached) = (
            c.instrument,
            if self.rules >= 11 { self.attached.clone() } else { AttachmentBuffer::default() },
        );
        let cap = self.cap(id).ok_or(RejectReason::UnknownInstrument)?;
        let (named, is_whole) = (self.named_instruments(id)?, attached.get().value::<WholeEvent>().is_some());
        if named.iter().any(|id| self.state(*id) == ContractState::Trading) {
            return Err(RejectReason::MarketNotClosed);
        }
        let mut stated = vec![(id, { c.price }.0)];
        for further in
            attached.get().list::<FinalPrice>(AttachmentKind::FinalPrices).iter().filter(|_| is_whole)
        {
            let has_symbol = |id: &&InstrumentId| self.instruments[&id.0].terms.symbol == further.symbol;
            let outcome = *named.iter().find(has_symbol).ok_or(RejectReason::UnknownInstrument)?;
            if stated.iter().any(|(other, _)| *other == outcome) {
                return Err(RejectReason::OutOfRange);
            }
            stated.push((outcome, { further.price }.0));
        }
        if stated.iter().any(|(_, price)| *price < 0 || *price > cap) {
            return Err(RejectReason::OutOfRange);
        }
        let price_of = |id: InstrumentId| {
            Price(stated.iter().find(|(other, _)| *other == id).map_or(0, |(_, price)| *price))
        };
        let (open, paid): (Vec<_>, Vec<_>) =
            named.into_iter().partition(|id| self.state(*id) == ContractState::Ended);
        if paid.iter().any(|id| { self.listed(*id).contract.final_price } != price_of(*id)) {
            return Err(RejectReason::AlreadyDefined);
        }
        let is_void = u8::from(attached.get().value::<Void>().is_some());
        let is_known = |id: &InstrumentId| {
            self.listed(*id).result.is_some_and(|it| (it.price, it.is_void) == (price_of(*id), is_void))
        };
        if open.iter().all(is_known) {
            return Ok(());
        }
        let sum: i64 = stated.iter().map(|(_, price)| price).sum();
        let is_undecided = |other: &InstrumentId| {
            self.state(*other) <= ContractState::Ended && self.listed(*other).result.is_none()
        };
        let is_allowed = match (is_whole, self.listed(id).question.event.is_empty()) {
            (true, _) if attached.get().value::<NoneOfThese>().is_some() => sum <= cap,
            (true, _) => sum == cap,
            (false, true) => true,
            (false, false) => {
                sum == 0 && self.family(id).iter().filter(|other| **other != id).any(is_undecided)
            }
        };
        if !is_allowed {
            return Err(RejectReason::Unbalanced);
        }
        for id in open {
            let result = Announcement { price: price_of(id), pays_at: Nanos(self.pays_at(id)), is_void };
            if { result.pays_at }.0 == self.now {
                self.begin_payments(id, result, c.act);
            } else {
                self.set_result(id, Some(result), c.act);
            }
        }
        Ok(())
    }

    pub(super) fn stop_result(&mut self, c: &StopResult) -> Result<(), RejectReason> {
        self.cap(c.instrument).ok_or(RejectReason::UnknownInstrument)?;
        let (family, mut waiting) = (self.family(c.instrument), self.waiting_results());
        waiting.retain(|(id, _)| family.contains(id));
        if waiting.is_empty() && self.state(c.instrument) > ContractState::Ended {
            return Err(RejectReason::TooLate);
        }
        for (id, _) in waiting {
            self.set_result(id, None, c.act);
        }
        Ok(())
    }

    pub(super) fn clarify(&mut self, c: &Clarify) -> Result<(), RejectReason> {
        self.cap(c.instrument).ok_or(RejectReason::UnknownInstrument)?;
        self.named_instruments(c.instrument)?;
        let kind = AttachmentKind::Clarification;
        if self.attached.get().get(kind).is_none() || !self.is_valid_text(kind, 2_000, true) {
            return Err(RejectReason::OutOfRange);
        } else if self.state(c.instrument) > ContractState::Ended {
            return Err(RejectReason::TooLate);
        }
        self.announce_contract(c.instrument, c.act, None);
        Ok(())
    }

    /// After a change of phases.
    pub(super) fn hold_or_release_results(&mut self, act: OperatorAction) {
        for (id, result) in self.waiting_results() {
            let pays_at = self.pays_at(id);
            if (pays_at == NEVER) != ({ result.pays_at }.0 == NEVER) {
                self.set_result(id, Some(Announcement { pays_at: Nanos(pays_at), ..result }), act);
            }
        }
    }

    pub(super) fn start_contracts(&mut self) {
        let pending = self.contracts().map(|(id, _)| id).filter(|id| self.listed(*id).is_pending);
        let mut due: Vec<_> = pending
            .map(|id| ({ self.listed(id).question.start }.0, id))
            .filter(|(at, _)| *at <= self.now)
            .collect();
        due.sort_unstable();
        for (_, id) in due {
            self.listed_mut(id).is_pending = false;
            if self.phase(id) == Phase::Closed {
                let phase = if self.is_all_halted { Phase::Halted } else { Phase::Continuous };
                self.announce_phase(id, phase, by_the_exchange("start of the contract"));
                self.halted_with_all.extend(self.is_all_halted.then_some(id));
            }
        }
    }

    /// The results are looked at once a second, and when one is due.
    pub(super) fn pay_results(&mut self) {
        let running = |model: &Self| {
            let mut all = model.waiting_results();
            all.retain(|(_, result)| { result.pays_at }.0 != NEVER);
            all
        };
        let (epoch, at) = self.questions.seen;
        if !running(self).iter().any(|(_, result)| { result.pays_at }.0.min(at + SECOND) <= self.now) {
            return;
        }
        self.see_log();
        if epoch != Some(self.questions.epoch) || self.now > at + 60 * SECOND {
            for (id, result) in running(self) {
                let result = Announcement { pays_at: Nanos(self.pays_at(id)), ..result };
                self.set_result(id, Some(result), by_the_exchange("the log was interrupted"));
            }
        }
        let mut due = running(self);
        due.retain(|(_, result)| { result.pays_at }.0 <= self.now);
        due.sort_by_key(|(_, result)| result.pays_at);
        _ = self.then_first_slice(|model| {
            due.into_iter()
                .for_each(|(id, result)| model.begin_payments(id, result, by_the_exchange("settlement")));
            Ok(())
        });
    }

    /// The time has gone back.
    pub(super) fn forget_running_log(&mut self) {
        self.questions.seen = (None, 0);
        self.questions.closed_at = self.questions.closed_at.map(|at| at.min(self.now));
    }

    pub(super) fn add_to_draft(&mut self, c: &AddToDraft) -> Result<(), RejectReason> {
        let part = self.attached.get().get(AttachmentKind::DraftPart).ok_or(RejectReason::OutOfRange)?;
        let mut all = self.questions.drafts.clone();
        all.retain(|_, (_, until)| *until >= self.now);
        let (bytes, until) = all.entry(c.draft).or_default();
        let rest = bytes.get(c.offset as usize..).ok_or(RejectReason::UnknownOrder)?;
        if !rest.starts_with(part) {
            *bytes = [&bytes[..c.offset as usize], part].concat();
        }
        *until = self.now + 25 * 3_600 * SECOND;
        self.questions.drafts = all;
        Ok(())
    }

    /// Executes the commands one after the other on a copy of the whole model, which is kept if all succeed. A rejection
    /// has a kind and a reason.
    pub(super) fn execute_draft(&mut self, c: &ExecuteDraft) -> Result<(), (u8, RejectReason)> {
        let of_draft = |reason| (0x6D, reason);
        let found = self.questions.drafts.get(&c.draft).filter(|(bytes, _)| DraftId::of(bytes) == c.draft);
        let (bytes, _) = found.cloned().ok_or(of_draft(RejectReason::UnknownOrder))?;
        let commands = drafts::commands(&bytes).ok_or(of_draft(RejectReason::OutOfRange))?;
        for (command, attached) in &commands {
            let has_fees = attached
                .get(AttachmentKind::FeeSchedule)
                .is_some_and(|rates| rates.iter().any(|byte| *byte != 0));
            let is_allowed = matches!(command, Command::ListContract(_) | Command::SettleContract(_))
                || matches!(command, Command::Clarify(_)) && commands.len() == 1;
            if !is_allowed
                || command.kind() as u8 != c.purpose
                || command.act() != Some(c.act)
                || has_fees && c.has_fees == 0
            {
                return Err(of_draft(RejectReason::OutOfRange));
            }
        }
        let (mut copy, mut families, mut is_named) = (self.clone(), Vec::new(), true);
        let done = copy.then_first_slice(|copy| {
            commands.iter().try_for_each(|(command, attached)| {
                copy.attached.set(*attached);
                match command {
                    Command::ListContract(c) => {
                        is_named = !c.symbol.is_empty();
                        copy.list_contract(c)
                    }
                    Command::SettleContract(c) => {
                        is_named = self.instruments.contains_key(&{ c.instrument }.0);
                        // Each result must be valid in the state before the draft.
                        Self { attached: copy.attached.clone(), ..self.clone() }.settle_contract(c)?;
                        if families.contains(&self.family(c.instrument)) {
                            return Err(RejectReason::DuplicateClOrdId);
                        }
                        families.push(self.family(c.instrument));
                        copy.settle_contract(c)
                    }
                    Command::Clarify(c) => {
                        is_named = self.instruments.contains_key(&{ c.instrument }.0);
                        copy.clarify(c)
                    }
                    _ => unreachable!("it was checked"),
                }
            })
        });
        done.map_err(|reason| if is_named { (c.purpose, reason) } else { of_draft(reason) })?;
        copy.questions.drafts.remove(&c.draft);
        *self = Self { attached: self.attached.clone(), ..copy };
        self.announce_nothing(c.act);
        Ok(())
    }
}

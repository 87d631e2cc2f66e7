//! Commands about events, announced results and drafts, and the interruptions of the log that restart a result's wait.

use super::generator::act;
use super::{Draw, Generator, OwnedCommand};
use crate::naive::Model;
use crate::support::Log;
use exchange_messages::command::{
    AddToDraft, Clarify, EndContract, ExecuteDraft, SetPhase, SettleContract, StopResult,
};
use exchange_messages::contracts::{ContractState, FinalPrice, NoneOfThese, QuestionTerms, Void, WholeEvent};
use exchange_messages::drafts::{self, DraftId};
use exchange_messages::terms::Phase;
use exchange_messages::{AttachmentKind, InstrumentId, Price, Qty, Symbol};
use wire::command::EpochStart;
use wire::{Epoch, Nanos};
use zerocopy::IntoBytes;

const SECOND: u64 = Nanos::SECOND.0;

#[derive(Clone, Debug, Default)]
pub(super) struct QuestionPlan {
    /// The commands that come next, the last first.
    queued: Vec<OwnedCommand>,
    /// For so many commands the cluster stays closed.
    closed_for: u64,
}

impl QuestionPlan {
    /// Changes the log's time, which was `before` at the last command.
    pub(super) fn move_clock(&mut self, log: &mut Log, before: Nanos, d: &mut Draw) {
        if self.closed_for > 0 {
            self.closed_for -= 1;
            // Each frame advances the clock by one.
            log.now.0 = before.0 - 1;
        } else if d.one_in(150) {
            log.now.0 += d.of(&[1, 1, 2, 2, 2, 59, 61]) * SECOND;
        }
    }

    /// Makes an `EpochStart` begin a new epoch, and now and then close the cluster.
    pub(super) fn begin_epoch(&mut self, start: &mut EpochStart, log: &mut Log, d: &mut Draw) {
        if d.one_in(3) {
            log.epoch = Epoch(log.epoch.0 + 1);
            (start.reserved[0], self.closed_for) = d.of(&[(0, 0), (1, 40)]);
        }
    }
}

fn event_symbol(d: &mut Draw) -> Symbol {
    Symbol::new(format!("E{}", d.below(3)).as_bytes()).expect("short")
}

/// Mostly extends a command to the event of its contract.
fn for_event(command: OwnedCommand, event: Symbol, d: &mut Draw) -> OwnedCommand {
    match d.below(40) {
        0 => command.with(&WholeEvent(event_symbol(d))),
        1..28 if !event.is_empty() => command.with(&WholeEvent(event)),
        _ => command,
    }
}

fn settlement(model: &Model, id: InstrumentId, d: &mut Draw) -> OwnedCommand {
    let (cap, event) =
        (model.contract(id).map_or(0, |(contract, ..)| contract.cap.0), model.question(id).0.event);
    let price = d.of(&[0, 0, cap, cap, 333]);
    let mut command = for_event(
        OwnedCommand::extra(&SettleContract { instrument: id, price: Price(price), act: act() }),
        event,
        d,
    );
    let others =
        model.outcomes(event).into_iter().filter(|other| *other != id || d.one_in(20)).collect::<Vec<_>>();
    if !others.is_empty() && price != cap && !d.one_in(6) {
        let symbol = model
            .instrument(d.of(&others))
            .filter(|_| !d.one_in(30))
            .map_or_else(Symbol::default, |(terms, ..)| terms.symbol);
        let price = Price(cap - price + d.weighed(&[(10, 0), (1, 1), (1, -1)]));
        command = command.with_bytes(AttachmentKind::FinalPrices, FinalPrice { symbol, price }.as_bytes());
    }
    let command = if d.one_in(6) { command.with(&NoneOfThese(1)) } else { command };
    if d.one_in(6) { command.with(&Void(1)) } else { command }
}

impl Generator {
    /// Now and then a command about a question. Drafts take several.
    pub(super) fn about_questions(&mut self, model: &Model, d: &mut Draw) -> Option<OwnedCommand> {
        if let Some(queued) = self.questions.as_mut()?.queued.pop() {
            return Some(queued);
        }
        let all: Vec<_> = model.contracts().collect();
        let in_state =
            |state| all.iter().filter(|(_, it)| it.state == state).map(|(id, _)| *id).collect::<Vec<_>>();
        let (trading, ended) = (in_state(ContractState::Trading), in_state(ContractState::Ended));
        let choice = d.weighed(&[
            (1_500, 0),
            (if trading.len() < 5 { 90 } else { 4 }, 1),
            (6, 2),
            (6, 3),
            (5, 4),
            (14, 5),
            (2, 6),
            (2, 7),
        ]);
        if choice == 1 {
            let event = if d.one_in(4) { Symbol::default() } else { event_symbol(d) };
            let listings =
                (0..d.of(&[1, 1, 2, 3])).map(|nth| self.question(model, event, nth, &mut d.fork())).collect();
            return self.in_draft(listings, d);
        }
        let from = if ended.is_empty() || d.one_in(3) {
            all.iter().map(|(id, _)| *id).collect()
        } else {
            ended.clone()
        };
        let id = (choice != 0 && !from.is_empty()).then(|| d.of(&from))?;
        let event = model.question(id).0.event;
        Some(match choice {
            2 => for_event(
                OwnedCommand::extra(&EndContract {
                    instrument: id,
                    at: Nanos(d.of(&[0, 0, 0, self.now + 900])),
                    act: act(),
                }),
                event,
                d,
            ),
            3 => {
                let settlements =
                    (0..d.of(&[1, 1, 2])).map(|_| settlement(model, d.of(&from), &mut d.fork())).collect();
                return self.in_draft(settlements, d);
            }
            4 => settlement(model, id, d),
            5 => {
                let phase = d.of(&[Phase::Halted, Phase::Continuous, Phase::Continuous, Phase::Continuous]);
                for_event(SetPhase { instrument: id, phase, reserved: [0; 3], act: act() }.into(), event, d)
            }
            6 => OwnedCommand::extra(&StopResult { instrument: id, act: act() }),
            _ => {
                let text = d.weighed(&[(6, &b"Hail counts.\nSnow does not."[..]), (1, b" "), (1, b"\x07")]);
                let command = OwnedCommand::extra(&Clarify { instrument: id, act: act() });
                return self.in_draft(
                    vec![for_event(command.with_bytes(AttachmentKind::Clarification, text), event, d)],
                    d,
                );
            }
        })
    }

    /// Mostly a valid listing, as the `nth` of a draft.
    fn question(&mut self, model: &Model, event: Symbol, nth: usize, d: &mut Draw) -> OwnedCommand {
        let is_new = !event.is_empty() && nth == 0 && model.outcomes(event).is_empty();
        let wait = match event.as_bytes().last() {
            _ if d.one_in(30) => d.of(&[7, 31 * 86_400 * SECOND]),
            Some(digit) => [0, 2_000, 3 * SECOND][usize::from(digit - b'0')],
            None => d.of(&[0, 300, 3 * SECOND, 70 * SECOND]),
        };
        let start = Nanos(d.weighed(&[(8, 0), (1, self.now), (3, self.now + 400), (1, self.now + SECOND)]));
        let terms = QuestionTerms {
            event,
            start,
            wait: Nanos(wait),
            position_limit: Qty(d.weighed(&[(5, 0), (1, 50)])),
        };
        let is_usual = !event.is_empty() && !d.one_in(15);
        let mut command = self.listing(is_usual, &mut d.fork()).with(&terms);
        if is_new != d.one_in(25) {
            command = command.with_bytes(AttachmentKind::EventTitle, b"Who wins?");
        }
        match d.below(40) {
            0 => command.with_bytes(AttachmentKind::QuestionRules, &[b'\n'; 9]),
            1 => command.with_bytes(AttachmentKind::Category, &[b'c'; 101]),
            2..12 => command.with_bytes(AttachmentKind::QuestionRules, &b"A rule.\n".repeat(40)),
            _ => command,
        }
    }

    /// Queues the parts of a draft and its execution, with a rare slip, and returns the first. A single command often goes as it is.
    fn in_draft(&mut self, mut commands: Vec<OwnedCommand>, d: &mut Draw) -> Option<OwnedCommand> {
        if commands.len() == 1 && d.one_in(2) {
            return commands.pop();
        }
        let mut bytes = Vec::new();
        for command in &commands {
            let encoded = command.encoded();
            drafts::append(&mut bytes, encoded.kind(), encoded.body(), encoded.attached());
        }
        let (draft, purpose) =
            (DraftId::of(&bytes), if d.one_in(40) { 0x7C } else { commands[0].encoded().kind() });
        let part = |(nth, part): (usize, &[u8])| {
            let command = AddToDraft { draft, offset: nth as u32 * 300, purpose, act: act() };
            OwnedCommand::extra(&command).with_bytes(AttachmentKind::DraftPart, part)
        };
        let mut steps: Vec<_> = bytes.chunks(300).enumerate().map(part).collect();
        steps.push(OwnedCommand::extra(&ExecuteDraft {
            draft,
            purpose,
            has_fees: (!d.one_in(30)).into(),
            act: act(),
        }));
        let at = d.below(steps.len() as u64) as usize;
        match d.below(20) {
            0 => _ = steps.remove(at),
            1 | 2 => steps.push(steps[at]),
            _ => {}
        }
        let queued = &mut self.questions.as_mut()?.queued;
        queued.extend(steps.into_iter().rev());
        queued.pop()
    }
}

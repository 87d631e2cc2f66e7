//! The operator of a plan with contracts, who lists, ends and settles them.
//!
//! It chooses each instruction from the committed history, and gives it anew at every look until the history shows its
//! effect. So most instructions are executed several times, as the retries of an impatient operator are.

use super::{HistoryChecker, Simulation};
use cluster::{AdminCommand, OperatorRequest};
use exchange_messages::ExchangeEvent;
use exchange_messages::attachment::EndOfSlice;
use exchange_messages::command::{AddToDraft, EndContract, ExecuteDraft, ListContract, SettleContract};
use exchange_messages::contracts::{
    Announcement, ContractState, PositionChange, PositionShrank, QuestionTerms, ReduceOnly, WholeEvent,
};
use exchange_messages::drafts::{self, DraftId};
use exchange_messages::market::Fees;
use exchange_messages::{
    AttachmentKind, CommandKind, CurrencyId, EventData, InstrumentId, Price, Qty, Symbol,
};
use simulator::clock::START;
use simulator::history::{Verdict, broken};
use simulator::operator::operator;
use simulator::trace;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Event, Nanos, ReasonText, SessionId};
use zerocopy::IntoBytes;

/// The contracts' symbols and final prices. All have a cap of 1.00. The first two are the outcomes of one event.
pub(crate) const CONTRACTS: [(&str, Price); 3] = [("YES", Price(100)), ("NO", Price(0)), ("VOID", Price(37))];
/// This one is left to expire. The operator ends it only if it is overdue, because the log's time can stand still.
const EXPIRING: usize = 1;
const OUTCOMES: usize = 2;
/// How long the event's result waits. Every change of leader starts that again.
const WAIT: Nanos = Nanos::from_millis(150);
const OVERDUE: Nanos = Nanos::from_millis(300);

/// What the committed history says of contracts.
pub(crate) trait ContractHistory {
    /// The id and state of a contract in the committed history. Its description is its symbol.
    fn contract(&self, symbol: &str) -> Option<(InstrumentId, ContractState)>;

    /// A contract that is not settled yet, as text.
    fn unsettled_contract(&self) -> Option<String>;

    /// Checks a payment that a client has learnt of.
    fn check_settlement(&self, session: SessionId, number: u64, paid: i128) -> Verdict;
}

impl ContractHistory for HistoryChecker {
    fn contract(&self, symbol: &str) -> Option<(InstrumentId, ContractState)> {
        let view = self.machine().contracts().find(|view| view.description == symbol)?;
        Some((view.id, view.contract.state))
    }

    fn unsettled_contract(&self) -> Option<String> {
        CONTRACTS.iter().find_map(|(symbol, _)| {
            let state = self.contract(symbol).map(|(_, state)| state);
            (state != Some(ContractState::Settled)).then(|| format!("the contract {symbol} is {state:?}"))
        })
    }

    fn check_settlement(&self, session: SessionId, number: u64, paid: i128) -> Verdict {
        let bytes =
            usize::try_from(number).ok().and_then(|number| self.all_events().get(number.checked_sub(1)?));
        let event = bytes.and_then(|bytes| Event::read(bytes).ok());
        let is_in_history = event.is_some_and(|event| {
            event.header().recipient() == session
                && matches!(event.data(), Ok(EventData::PositionSettled(body)) if { body.paid }.0 == paid)
        });
        if is_in_history || self.is_excused(number) {
            trace::count("client learnt of a settlement");
            return Ok(());
        }
        Err(broken("report", format_args!("session {session} was paid {paid}, the history has {event:?}")))
    }
}

/// Counts what a committed event shows of contracts.
pub(super) fn count(event: &Event<'_>) {
    let attached = event.attachments();
    match event.data() {
        Ok(EventData::ContractChanged(_) | EventData::PositionSettled(_))
            if attached.value::<EndOfSlice>().is_some() =>
        {
            trace::count("settlement sliced");
        }
        Ok(EventData::ContractChanged(body)) if attached.value::<Announcement>().is_some() => {
            trace::count(if body.act.by == operator() {
                "result announced"
            } else {
                "result's wait started again"
            });
        }
        Ok(EventData::ContractChanged(body)) if body.contract.state == ContractState::Ended => {
            trace::count(if body.act.by == operator() {
                "contract ended by the operator"
            } else {
                "contract expired"
            });
        }
        _ if attached.value::<PositionChange>().is_some() && ReduceOnly::is_in(attached) => {
            trace::count("reduce-only order filled");
        }
        _ if attached.value::<PositionShrank>().is_some() => trace::count("reduce-only order cancelled"),
        _ => {}
    }
}

/// The operator's instructions about contracts.
pub(crate) trait ContractOperator {
    /// Gives the next instruction for each contract.
    fn operate_contracts(&mut self);

    fn next_step_of(&self, nth: usize) -> Option<AdminCommand>;
}

impl ContractOperator for Simulation {
    fn operate_contracts(&mut self) {
        for nth in 0..CONTRACTS.len() {
            if let Some(command) = self.next_step_of(nth) {
                // The time makes the id unique, and chooses another host now and then, because some are cut off.
                let id = self.now().0 + nth as u64;
                let at = (id / Nanos::MILLI.0 * 7 / 40) as usize % self.host_count();
                self.send_instruction(at, id, OperatorRequest::Command(command));
            }
        }
    }

    fn next_step_of(&self, nth: usize) -> Option<AdminCommand> {
        let (symbol, price) = CONTRACTS[nth];
        let whole = WholeEvent(Symbol::new(b"EVENT").expect("short"));
        let act = OperatorAction { by: operator(), why: ReasonText::new(b"a contract").expect("short") };
        // The first two end while faults still strike.
        let due = Nanos(self.plan.fault_period.0 / 4 * (nth as u64 + 2));
        let ends = if nth == EXPIRING { due.saturating_add(OVERDUE) } else { due };
        match self.checker.contract(symbol) {
            None if nth < OUTCOMES => {
                let due = Nanos(self.plan.fault_period.0 / 4 * (EXPIRING as u64 + 2));
                let expiry = if self.now() < due { START.saturating_add(due) } else { Nanos(u64::MAX) };
                // One of the two slots uploads the draft, and the other executes it.
                Some(event_listing(whole.0, expiry, act)[nth].clone())
            }
            None => Some(listing(symbol, Nanos(u64::MAX), act)),
            Some((instrument, ContractState::Trading)) if self.now() >= ends => {
                Some(AdminCommand::of(&EndContract { instrument, at: Nanos(0), act }))
            }
            Some((instrument, ContractState::Ended | ContractState::Settling)) if nth < OUTCOMES => (price
                != Price(0))
            .then(|| AdminCommand::of_with(&SettleContract { instrument, price, act }, &whole)),
            Some((instrument, ContractState::Ended | ContractState::Settling)) => {
                Some(AdminCommand::of(&SettleContract { instrument, price, act }))
            }
            Some(_) => None,
        }
    }
}

/// The upload and the execution of the draft that lists the event. Only the outcome that is left to expire gets `expiry`.
fn event_listing(event: Symbol, expiry: Nanos, act: OperatorAction) -> [AdminCommand; OUTCOMES] {
    let (mut bytes, purpose) = (Vec::new(), CommandKind::ListContract as u8);
    for (nth, (symbol, _)) in CONTRACTS[..OUTCOMES].iter().enumerate() {
        let plain = listing(symbol, if nth == EXPIRING { expiry } else { Nanos(u64::MAX) }, act);
        let ((body, own), mut attached) =
            (plain.parts(&exchange_schema::ExchangeSchema), AttachmentBuffer::default());
        attached.set(own);
        attached.add(&QuestionTerms { event, wait: WAIT, ..QuestionTerms::default() });
        attached.add_bytes(AttachmentKind::EventTitle, if nth == 0 { b"Which?" } else { b"" });
        drafts::append(&mut bytes, purpose, body, attached.get());
    }
    let (draft, mut part) = (DraftId::of(&bytes), AttachmentBuffer::default());
    part.add_bytes(AttachmentKind::DraftPart, &bytes);
    [
        AdminCommand::of(&AddToDraft { draft, offset: 0, purpose, act }).with(part.get()),
        AdminCommand::of(&ExecuteDraft { draft, purpose, has_fees: 1, act }),
    ]
}

pub(crate) fn listing(symbol: &str, expiry: Nanos, act: OperatorAction) -> AdminCommand {
    let mut attached = AttachmentBuffer::default();
    attached.add_bytes(AttachmentKind::Description, symbol.as_bytes());
    attached.add_bytes(AttachmentKind::FeeSchedule, Fees { maker: -300, taker: 700 }.as_bytes());
    let listing = ListContract {
        symbol: Symbol::new(symbol.as_bytes()).expect("short"),
        currency: CurrencyId(1),
        price_decimals: 2,
        quantity_decimals: 0,
        tick: Price(1),
        lot: Qty(1),
        cap: Price(100),
        expiry,
        act,
    };
    AdminCommand::of(&listing).with(attached.get())
}

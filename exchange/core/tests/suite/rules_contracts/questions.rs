//! Results that wait, events, drafts, start times, and what orders in contracts cost.

use super::*;
use exchange_messages::attachment::Amount;
use exchange_messages::command::{AddToDraft, ExecuteDraft, SetPhase, StopResult};
use exchange_messages::contracts::{NoneOfThese, QuestionTerms, WholeEvent};
use exchange_messages::drafts::{self, DraftId};
use exchange_messages::market::MinimumValue;
use exchange_messages::terms::Phase;
use wire::Epoch;
use wire::command::EpochStart;
use zerocopy::TryFromBytes as _;

const WAIT: u64 = 3_600;

fn seconds(count: u64) -> Nanos {
    Nanos(count * Nanos::SECOND.0)
}

fn event() -> Symbol {
    Symbol::new(b"VOTE").unwrap()
}

fn question(symbol: &str, terms: QuestionTerms) -> OwnedCommand {
    OwnedCommand::extra(&listing(symbol)).with_bytes(AttachmentKind::Description, b"Who?").with(&terms)
}

fn outcome(symbol: &str, founds: bool) -> OwnedCommand {
    let command =
        question(symbol, QuestionTerms { event: event(), wait: seconds(WAIT), ..QuestionTerms::default() });
    if founds { command.with_bytes(AttachmentKind::EventTitle, b"Who wins?") } else { command }
}

fn refusal(events: &[SentEvent]) -> Option<RejectReason> {
    events.iter().find_map(|event| match event.body {
        OwnedEvent::AdministrationRefused(body) => Some(body.reason),
        _ => None,
    })
}

impl Market {
    /// Anna holds 10 Yes and Ben 10 No in a question that has ended, and whose result Yes is announced.
    fn with_announced_yes() -> Self {
        let mut market = Self::unlisted(exchange::RULES, LIMITS);
        market.send(question("RAIN", QuestionTerms { wait: seconds(WAIT), ..QuestionTerms::default() }));
        market.trade(ANNA, BEN, 10, 60);
        market.end();
        market.settle(100);
        market
    }

    /// Time passes in a cluster that runs, and logs its ticks.
    fn run_for(&mut self, count: u64) {
        for _ in 0..count / 10 {
            self.venue.log.now = self.venue.log.now.saturating_add(seconds(10));
            self.send(Tick {}.into());
        }
    }

    fn state(&self, id: InstrumentId) -> ContractState {
        self.exchange().contract(id).unwrap().contract.state
    }

    /// Checks that the result pays exactly when a whole waiting time has passed from now.
    #[track_caller]
    fn assert_waits_again(&mut self) {
        self.run_for(WAIT - 10);
        assert_eq!(self.state(self.id), ContractState::Ended);
        self.run_for(30);
        assert_eq!(self.state(self.id), ContractState::Settled);
    }

    fn set_phase(&mut self, instrument: InstrumentId, phase: Phase) {
        assert_eq!(
            refusal(&self.send(SetPhase { instrument, phase, reserved: [0; 3], act: act() }.into())),
            None
        );
    }

    fn begin_epoch(&mut self, closes: bool) {
        self.venue.log.epoch = Epoch(self.venue.log.epoch.0 + 1);
        let start = EpochStart::try_read_from_bytes(&[0; size_of::<EpochStart>()]).unwrap();
        self.send(EpochStart { reserved: [closes.into(), 0, 0, 0, 0, 0], ..start }.into());
    }

    fn execute_draft(&mut self, commands: &[OwnedCommand]) -> Option<RejectReason> {
        let mut bytes = Vec::new();
        for encoded in commands.iter().map(OwnedCommand::encoded) {
            drafts::append(&mut bytes, encoded.kind(), encoded.body(), encoded.attached());
        }
        let (draft, purpose) = (DraftId::of(&bytes), commands[0].encoded().kind());
        for (nth, part) in (0..).zip(bytes.chunks(640)) {
            let add = AddToDraft { draft, offset: nth * 640, purpose, act: act() };
            self.send(OwnedCommand::extra(&add).with_bytes(AttachmentKind::DraftPart, part));
        }
        refusal(&self.send(OwnedCommand::extra(&ExecuteDraft { draft, purpose, has_fees: 0, act: act() })))
    }

    fn id_of(&self, symbol: &str) -> InstrumentId {
        let is_it = |id: &InstrumentId| {
            self.exchange().instrument(*id).unwrap().terms.symbol.as_bytes() == symbol.as_bytes()
        };
        self.exchange().contracts().map(|view| view.id).find(is_it).unwrap()
    }
}

#[test]
fn a_result_pays_after_its_wait_and_a_corrected_one_waits_again() {
    let mut market = Market::with_announced_yes();
    market.run_for(WAIT / 2);
    market.settle(100);
    market.run_for(WAIT / 2 - 10);
    assert_eq!((market.gain(ANNA), market.gain(BEN)), (-600 * CENT, -400 * CENT));
    market.settle(0);
    market.assert_waits_again();
    assert_eq!((market.gain(ANNA), market.gain(BEN)), (-600 * CENT, 600 * CENT));
    let stop = OwnedCommand::extra(&StopResult { instrument: market.id, act: act() });
    assert_eq!(refusal(&market.send(stop)), Some(RejectReason::TooLate));
}

#[test]
fn a_stopped_result_never_pays() {
    let mut market = Market::with_announced_yes();
    market.send(OwnedCommand::extra(&StopResult { instrument: market.id, act: act() }));
    market.run_for(3 * WAIT);
    assert_eq!((market.state(market.id), market.pool()), (ContractState::Ended, 1_000 * CENT));
}

#[test]
fn nothing_pays_during_a_halt_of_the_contract_or_of_all() {
    for is_general in [false, true] {
        let mut market = Market::with_announced_yes();
        let halted = if is_general { InstrumentId::ALL } else { market.id };
        market.set_phase(halted, Phase::Halted);
        market.run_for(2 * WAIT);
        market.set_phase(halted, Phase::Continuous);
        market.assert_waits_again();
    }
}

#[test]
fn the_wait_starts_again_after_an_outage_and_after_a_change_of_leader() {
    let mut market = Market::with_announced_yes();
    market.venue.log.now = market.venue.log.now.saturating_add(DAY);
    market.send(Tick {}.into());
    market.run_for(WAIT - 10);
    market.venue.log.now = market.venue.log.now.saturating_add(seconds(20));
    market.begin_epoch(false);
    market.assert_waits_again();
}

#[test]
fn a_restore_that_has_lost_a_stop_pays_nothing_until_a_whole_wait_after_the_opening() {
    // The backup ends ten seconds before the payment. The stop came after that.
    let mut market = Market::with_announced_yes();
    market.run_for(WAIT - 10);
    let stopped = Nanos(market.venue.log.now.0 - 1);
    market.venue.log.now = stopped;
    market.begin_epoch(true);
    market.venue.log.now = stopped.saturating_add(seconds(30));
    market.send(Tick {}.into());
    market.assert_waits_again();
}

#[test]
fn an_event_opens_whole_or_not_at_all_and_its_final_prices_sum_to_the_cap() {
    let mut market = Market::unlisted(exchange::RULES, Limits { instruments: 300, ..LIMITS });
    let mut outcomes: Vec<_> = (0..200).map(|nth| outcome(&format!("V{nth}"), nth == 0)).collect();
    outcomes.push(outcome("V7", false));
    assert_eq!(market.execute_draft(&outcomes), Some(RejectReason::AlreadyDefined));
    assert_eq!(market.exchange().contracts().count(), 0);
    assert_eq!(market.execute_draft(&outcomes[..200]), None);
    assert_eq!(refusal(&market.send(outcome("LATE", false))), None);

    let [early, winner] = ["V0", "LATE"].map(|symbol| market.id_of(symbol));
    let settle = |instrument, price| {
        OwnedCommand::extra(&SettleContract { instrument, price: Price(price), act: act() })
    };
    market.id = early;
    market.end();
    assert_eq!(refusal(&market.send(settle(early, 100))), Some(RejectReason::Unbalanced));
    market.settle(0);
    market.assert_waits_again();
    market.end_day();

    let whole = WholeEvent(event());
    market.id = winner;
    market.trade(ANNA, BEN, 10, 60);
    assert_eq!(refusal(&market.send(settle(winner, 100).with(&whole))), Some(RejectReason::MarketNotClosed));
    market.send(
        OwnedCommand::extra(&EndContract { instrument: winner, at: Nanos(0), act: act() }).with(&whole),
    );
    assert_eq!(refusal(&market.send(outcome("LATER", false))), Some(RejectReason::TooLate));
    assert_eq!(refusal(&market.send(settle(winner, 0).with(&whole))), Some(RejectReason::Unbalanced));
    assert_eq!(refusal(&market.send(settle(winner, 0).with(&whole).with(&NoneOfThese(1)))), None);
    market.send(OwnedCommand::extra(&StopResult { instrument: market.id_of("V9"), act: act() }));
    assert!(market.exchange().contracts().all(|view| view.result.is_none()));
    market.send(settle(winner, 100).with(&whole));
    market.assert_waits_again();
    assert!(market.exchange().contracts().all(|view| view.contract.state == ContractState::Settled));
    assert_eq!(market.gain(ANNA), 400 * CENT);
}

#[test]
fn a_draft_cannot_smuggle_fees_or_another_kind_of_command_past_the_permissions() {
    let mut market = Market::new();
    let fees = Fees { maker: 0, taker: 1_000 };
    let costly = outcome("A", true).with_bytes(AttachmentKind::FeeSchedule, fees.as_bytes());
    assert_eq!(market.execute_draft(&[costly]), Some(RejectReason::OutOfRange));
    market.end();
    let settle = OwnedCommand::extra(&SettleContract { instrument: market.id, price: Price(0), act: act() });
    assert_eq!(market.execute_draft(&[outcome("A", true), settle]), Some(RejectReason::OutOfRange));
}

#[test]
fn no_order_is_taken_before_the_start_even_after_a_resumption() {
    let mut market = Market::unlisted(exchange::RULES, LIMITS);
    market.send(question("RAIN", QuestionTerms { start: seconds(100), ..QuestionTerms::default() }));
    market.set_phase(market.id, Phase::Halted);
    market.set_phase(market.id, Phase::Continuous);
    assert_eq!(reason(&market.place(ANNA, Buy, 1, 50)), RejectReason::NotInThisPhase);
    market.run_for(100);
    market.trade(ANNA, BEN, 1, 50);
}

#[test]
fn an_amount_buys_yes_or_no_for_what_each_costs() {
    let mut market = Market::new();
    let spend = |market: &mut Market, trader, side, price| {
        let order = market.limit(trader, side, 0, price);
        let order = with_terms(order, |terms| {
            terms.order_type = if price == 0 { OrderType::Market } else { OrderType::Limit }
        });
        market.venue.send_with(&order, &Amount(Money(1_000 * CENT)));
    };
    spend(&mut market, BEN, Sell, 80);
    spend(&mut market, ANNA, Buy, 0);
    assert_eq!(
        (market.position(ANNA).size, market.gain(ANNA), market.gain(BEN)),
        (12, -960 * CENT, -1_000 * CENT)
    );
    market.place(ANNA, Buy, 100, 75);
    let carol = market.add_trader(9);
    spend(&mut market, carol, Sell, 0);
    assert_eq!((market.position(carol).size, market.gain(carol)), (-40, -1_000 * CENT));
}

#[test]
fn the_minimum_value_counts_the_cost_and_lets_a_position_close() {
    let mut market = Market::new();
    market.send(
        OwnedCommand::extra(&SetMarket { instrument: market.id, act: act() })
            .with(&MinimumValue(Money(500 * CENT))),
    );
    assert_eq!(reason(&market.place(ANNA, Sell, 100, 96)), RejectReason::OrderValueLimit);
    market.trade(ANNA, BEN, 10, 50);
    market.trade(BEN, ANNA, 1, 50);
    assert_eq!({ market.position(ANNA).size }, 9);
    assert!(matches!(market.place(ANNA, Sell, 9, 96)[0].body, OwnedEvent::Accepted(_)));
}

//! Contracts over FIX: their terms, reduce-only orders, positions and settlements. Also events of later releases.

use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig, START};
use crate::poss_dup::end_day;
use cluster::AdminCommand;
use exchange_messages::ExchangeEvent;
use exchange_messages::command::{
    DefineAccount, EndContract, ListContract, MoveMoney, SetDropCopy, SettleContract, StopResult,
};
use exchange_messages::contracts::{MAX_DESCRIPTION_LEN, PositionShrank, QuestionTerms};
use exchange_messages::event::{FIRST_SKIPPABLE_KIND, InstrumentDefined};
use exchange_messages::terms::{DropCopy, MassScope, Transfer};
use exchange_messages::{
    AccountId, AttachmentKind, CurrencyId, EventKind, InstrumentId, Money, ParticipantId, Price, Qty, Symbol,
};
use fix::Version;
use wire::{AttachmentBuffer, Nanos};

pub(crate) const QUESTION: &str = "Will it rain in Zürich? 58=no";
pub(crate) const EXPIRY: Nanos = Nanos(START.0 + 3_600 * Nanos::SECOND.0);
pub(crate) const WAIT: Nanos = Nanos(60 * Nanos::SECOND.0);
/// The clients that trade for the accounts 11 and 21, and the one that gets copies of the first one's reports.
const LONG: usize = 0;
const SHORT: usize = 2;
const READER: usize = 3;

/// Lists a contract in USD with a cap of 1.00.
pub(crate) fn list(harness: &mut Harness, symbol: &str, description: &str) -> InstrumentId {
    list_with(harness, symbol, description, AttachmentBuffer::default())
}

/// Lists the mutually exclusive contracts `SUN` and `RAIN`, which pay a minute after their result is announced. Returns `RAIN`.
/// `SUN` is needed because the last open outcome of an event cannot be settled at 0 by itself.
pub(crate) fn list_outcome(harness: &mut Harness) -> InstrumentId {
    let [_, rain] = [("SUN", "The weather"), ("RAIN", "")].map(|(symbol, title)| {
        let (event, mut attached) = (Symbol::new(b"WEATHER").unwrap(), AttachmentBuffer::default());
        attached.add(&QuestionTerms { event, wait: WAIT, ..QuestionTerms::default() });
        attached.add_bytes(AttachmentKind::EventTitle, title.as_bytes());
        list_with(harness, symbol, symbol, attached)
    });
    rain
}

fn list_with(
    harness: &mut Harness,
    symbol: &str,
    description: &str,
    mut attached: AttachmentBuffer,
) -> InstrumentId {
    let listing = ListContract {
        symbol: Symbol::new(symbol.as_bytes()).unwrap(),
        currency: CurrencyId(1),
        price_decimals: 2,
        quantity_decimals: 0,
        tick: Price(1),
        lot: Qty(1),
        cap: Price(100),
        expiry: EXPIRY,
        act: act(),
    };
    attached.add_bytes(AttachmentKind::Description, description.as_bytes());
    harness.core.stamp_operator_command(harness.now, AdminCommand::of(&listing).with(attached.get()));
    harness.settle();
    harness.events().filter_map(|event| event.body::<InstrumentDefined>()).last().unwrap().terms.instrument
}

pub(crate) fn settle(harness: &mut Harness, instrument: InstrumentId, price: i64) {
    harness.core.submit_extra(harness.now, &EndContract { instrument, at: Nanos(0), act: act() });
    harness.core.submit_extra(harness.now, &SettleContract { instrument, price: Price(price), act: act() });
    harness.settle();
}

fn start(version: Version) -> (Harness, InstrumentId) {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, version, ..HarnessConfig::default() });
    let (session, scope, copies) = (wire::SessionId(READER as u32 + 1), MassScope::Session, DropCopy::Given);
    let copy = SetDropCopy { session, scope, copies, reserved: [0; 2], subject: 1, act: act() };
    harness.core.submit(harness.now, &copy);
    let contract = list(&mut harness, "RAIN", QUESTION);
    harness.log_on([LONG, SHORT, READER]);
    (harness, contract)
}

fn ask(harness: &mut Harness, client: usize, msg_type: &str, line: &str) {
    harness.send(client, msg_type, line);
    harness.settle();
}

/// Trades with these terms, and drops the reports.
fn trade(harness: &mut Harness, id: &str, (buyer, seller): (usize, usize), terms: &str) {
    ask(harness, buyer, "D", &format!("11={id}|54=1|40=2|{terms}"));
    ask(harness, seller, "D", &format!("11={id}|54=2|40=2|{terms}"));
    harness.expect_later(buyer, "39=2");
    [LONG, SHORT, READER].into_iter().for_each(|client| _ = harness.take_messages(client));
}

fn ask_for_positions(harness: &mut Harness, client: usize, fields: &str) {
    ask(harness, client, "AN", &format!("710=p|724=0|581=3|715=20270115|60=20270115-08:00:00|{fields}"));
}

#[test]
fn a_definition_shows_an_announced_result_until_it_is_stopped_also_after_a_snapshot() {
    let mut harness = Harness::with(HarnessConfig::default());
    let instrument = list_outcome(&mut harness);
    settle(&mut harness, instrument, 0);
    harness.take_snapshot();
    harness.core.forget_published();
    harness.restart(0, false);
    harness.settle();
    harness.log_on([LONG]);
    let define = |harness: &mut Harness| {
        ask(harness, LONG, "c", "320=r|321=0|55=RAIN");
        harness.take_messages(LONG).pop().unwrap().get(58).to_owned()
    };
    let text = define(&mut harness);
    assert!(text.contains("; event WEATHER; announced price 0.00; payment 20270115-08:01:"), "{text}");
    harness.core.submit_extra(harness.now, &StopResult { instrument, act: act() });
    harness.settle();
    assert!(define(&mut harness).ends_with("; event WEATHER"));
}

#[test]
fn definitions_and_lists_show_a_contract_until_it_is_removed_also_after_a_snapshot() {
    for (version, request) in
        [(Version::Fix44, ("x", "559=0")), (Version::Fix44, ("c", "321=0")), (Version::Fix42, ("c", "321=0"))]
    {
        let mut harness = Harness::with(HarnessConfig { version, ..HarnessConfig::default() });
        let contract = list(&mut harness, "RAIN", QUESTION);
        harness.take_snapshot();
        harness.core.forget_published();
        harness.restart(0, false);
        harness.settle();
        harness.log_on([LONG]);
        let define = |harness: &mut Harness, full: &str| {
            ask(harness, LONG, request.0, &format!("320=r|{}|55=RAIN|5048={full}", request.1));
            harness.take_messages(LONG).pop().unwrap()
        };
        let plain = define(&mut harness, "N");
        assert!(
            plain.has("55=RAIN|15=USD|58=tick 0.01; cap 1.00; expiry 20270115-09:00:00.000|5060="),
            "{plain}"
        );
        assert_eq!((plain.get(107), plain.get(351)), (&*QUESTION.replace('ü', "?"), QUESTION));
        assert!(define(&mut harness, "Y").has("5060=1.00|5061=20270115-09:00:00.000|5062="));
        settle(&mut harness, contract, 25);
        let settled = define(&mut harness, "Y");
        assert!(settled.has("5062=0.25") && settled.get(58).ends_with("; final price 0.25"), "{settled}");
        end_day(&mut harness);
        let removed = define(&mut harness, "N");
        assert!(removed.has("560=2") || removed.has("323=6"), "{removed}");
    }
}

#[test]
fn a_list_of_contracts_with_the_longest_descriptions_comes_in_messages_that_engines_accept() {
    let (mut harness, _) = start(Version::Fix44);
    (0..20).for_each(|nth| _ = list(&mut harness, &format!("C{nth}"), &"x".repeat(MAX_DESCRIPTION_LEN)));
    ask(&mut harness, LONG, "x", "320=all|559=4|5048=Y");
    let parts = harness.take_messages(LONG);
    assert_eq!(parts.iter().map(|part| part.number(146)).sum::<u64>(), 24);
    assert!(parts.iter().all(|part| part.number(9) < 16_000));
}

#[test]
fn a_reduce_only_order_is_explained_when_it_is_rejected_or_its_position_shrinks() {
    let (mut harness, _) = start(Version::Fix44);
    trade(&mut harness, "open", (LONG, SHORT), "55=RAIN|38=10|44=0.40");
    for (nth, (fields, text)) in [
        ("55=RAIN|38=11|44=0.90|5058=Y", "the quantity exceeds the position"),
        ("55=RAIN|38=1|44=1.00", "below the contract's cap"),
        ("55=RAIN|38=1|44=0.90|59=4", "a contract supports"),
        ("55=RAIN|38=1|44=0.90|18=E", "send ReduceOnly(5058)=Y"),
        ("55=ABC|38=1|44=0.90|5058=Y", "only an order in a contract"),
    ]
    .into_iter()
    .enumerate()
    {
        ask(&mut harness, LONG, "D", &format!("11=bad{nth}|54=2|40=2|{fields}"));
        let rejection = harness.expect_message(LONG, "150=8");
        assert!(rejection.get(58).contains(text), "{rejection}");
    }
    ask(&mut harness, LONG, "D", "11=close|55=RAIN|54=2|40=2|38=10|44=0.90|5058=Y");
    harness.expect_message(LONG, "150=0|5058=Y");
    harness.expect_later(READER, "150=0|11=close|5058=|58=reduce-only");
    ask(&mut harness, LONG, "G", "11=higher|41=close|55=RAIN|54=2|40=2|38=10|44=1.00");
    harness.expect_message(LONG, "35=9|58=the price must be below the contract's cap");
    ask(&mut harness, SHORT, "D", "11=bid|55=RAIN|54=1|40=2|38=1|44=0.50");
    ask(&mut harness, LONG, "D", "11=sale|55=RAIN|54=2|40=2|38=1|44=0.50");
    assert_eq!(harness.expect_later(LONG, "150=4|11=close").get(58), PositionShrank::TEXT);
}

#[test]
fn a_position_report_has_the_size_the_entry_price_and_the_results() {
    let (mut harness, _) = start(Version::Fix44);
    ask_for_positions(&mut harness, LONG, "1=11");
    harness.expect_message(LONG, "35=AO|710=p|727=0|728=2|729=0|1=11|581=3");
    trade(&mut harness, "open", (LONG, SHORT), "55=RAIN|38=10|44=0.40");
    trade(&mut harness, "part", (SHORT, LONG), "55=RAIN|38=4|44=0.50");
    for (client, account, sizes, sign) in [(LONG, 11, "704=6|705=0", ""), (SHORT, 21, "704=0|705=6", "-")] {
        ask_for_positions(&mut harness, client, &format!("1={account}|453=1|448=desk|452=3"));
        harness.expect_message(client, "35=AO|727=1|728=0|729=0|448=desk");
        let report = harness
            .expect_message(client, &format!("35=AP|710=p|325=N|1={account}|55=RAIN|15=USD|715=20270115"));
        let figures = format!(
            "730=0.50|731=2|734=0.40|702=1|703=TOT|{sizes}|753=2|707=IMTM|708={sign}0.6000|707=TVAR|708={sign}0.4000|"
        );
        assert!(report.to_string().contains(&figures), "{report}");
        harness.expect_nothing(client);
    }
    harness.expect_nothing(READER);
}

#[test]
fn a_request_for_positions_that_cannot_be_served_says_why() {
    let (mut harness, _) = start(Version::Fix44);
    for (fields, answer) in [
        ("1=21", "35=AO|728=3|729=2|1=21"),
        ("1=99", "35=AO|728=1|729=2"),
        ("1=desk", "35=j|379=p|372=AN"),
        ("1=11|55=RAIN", "35=j|379=p"),
        ("1=11|263=1", "35=j|379=p"),
        ("1=11|5059=4294967296", "35=3|371=5059"),
    ] {
        ask_for_positions(&mut harness, LONG, fields);
        assert!(!harness.expect_message(LONG, answer).get(58).is_empty());
    }
    let mut harness = Harness::with(HarnessConfig { version: Version::Fix42, ..HarnessConfig::default() });
    harness.log_on([LONG]);
    ask_for_positions(&mut harness, LONG, "1=11");
    harness.expect_message(LONG, "35=j|380=3");
}

#[test]
fn many_positions_come_in_pages() {
    let (mut harness, _) = start(Version::Fix44);
    for nth in 0..35 {
        let symbol = format!("C{nth}");
        list(&mut harness, &symbol, QUESTION);
        trade(&mut harness, &symbol, (LONG, SHORT), &format!("55={symbol}|38=1|44=0.40"));
    }
    ask_for_positions(&mut harness, LONG, "1=11");
    assert!(harness.take_messages(LONG)[0].has("35=AO|729=1|5059="));
    let (mut symbols, mut cursor) = (std::collections::BTreeSet::new(), "0".to_owned());
    for acknowledgement in ["729=1", "729=0|5059="] {
        ask_for_positions(&mut harness, LONG, &format!("1=11|5059={cursor}"));
        let answer = harness.expect_message(LONG, acknowledgement);
        let count = answer.number(727);
        cursor = answer.get(5059).to_owned();
        let reports = harness.take_messages(LONG);
        assert_eq!(reports.len() as u64, count);
        assert!(reports.iter().all(|report| symbols.insert(report.get(55).to_owned())));
        // A position that was reported closes before the next page.
        let closed = reports[0].get(55);
        trade(&mut harness, &format!("close-{closed}"), (SHORT, LONG), &format!("55={closed}|38=1|44=0.40"));
    }
    assert_eq!(symbols.len(), 35);
}

#[test]
fn a_settlement_is_a_position_report_or_in_fix_42_news_and_is_copied() {
    for version in Version::ALL {
        let (mut harness, contract) = start(version);
        trade(&mut harness, "open", (LONG, SHORT), "55=RAIN|38=10|44=0.40");
        settle(&mut harness, contract, 100);
        let [long, short, copy] = [LONG, SHORT, READER].map(|client| harness.expect_message(client, "97="));
        let (paid, lost) = match version {
            Version::Fix44 => (
                "730=1.00|731=1|734=0.00|702=2|703=TOT|704=0|705=0|703=DLV|704=10|705=0|753=2|707=CASH|708=10.0000|707=TVAR|708=6.0000|",
                "703=DLV|704=0|705=10|753=2|707=CASH|708=0.0000|707=TVAR|708=-6.0000|",
            ),
            Version::Fix42 => (
                "58=account 11, symbol RAIN, size 10, price 1.00, paid 10.0000, result 6.0000|",
                "size -10, price 1.00, paid 0.0000, result -6.0000|",
            ),
        };
        assert!(long.to_string().contains(paid) && short.to_string().contains(lost), "{long} {short}");
        let header = [9, 10, 34, 52, 56, 115];
        assert_eq!((copy.get(115), copy.without(&header)), ("CLIENT1", long.without(&header)));
    }
}

#[test]
fn gateways_ask_for_each_slice_of_a_long_settlement() {
    let (mut harness, contract) = start(Version::Fix44);
    ask(&mut harness, SHORT, "D", "11=s|55=RAIN|54=2|40=2|38=50|44=0.40");
    for account in (100..150).map(AccountId) {
        harness.core.submit(harness.now, &DefineAccount { account, participant: ParticipantId(1) });
        let (currency, direction, amount) = (CurrencyId(1), Transfer::Deposit, Money(10_000));
        harness.core.submit(
            harness.now,
            &MoveMoney { account, currency, direction, reserved: 0, amount, act: act() },
        );
        ask(&mut harness, LONG, "D", &format!("11={account}|1={account}|55=RAIN|54=1|40=2|38=1|44=0.40"));
    }
    let paid = |harness: &Harness| harness.received(LONG).iter().filter(|report| report.has("35=AP")).count();
    settle(&mut harness, contract, 100);
    assert!(paid(&harness) < 50);
    // 40 ms of virtual time, in which the engine would not continue by itself.
    harness.run_steps(200);
    assert_eq!(paid(&harness), 50);
}

#[test]
fn lost_reports_about_a_removed_contract_are_resent_by_another_gateway_but_positions_are_not() {
    let (mut harness, contract) = start(Version::Fix44);
    harness.stop_reading(LONG);
    ask(&mut harness, SHORT, "D", "11=s|55=RAIN|54=2|40=2|38=10|44=0.40");
    ask(&mut harness, LONG, "D", "11=b|55=RAIN|54=1|40=2|38=10|44=0.40");
    ask_for_positions(&mut harness, LONG, "1=11");
    settle(&mut harness, contract, 100);
    end_day(&mut harness);
    harness.disconnect(LONG);
    harness.settle();
    harness.connect(LONG, 1);
    harness.settle();
    let [accepted, filled, settled] = harness.received(LONG) else { panic!("{:?}", harness.received(LONG)) };
    assert!(accepted.has("150=0|55=RAIN|44=0.40") && filled.has("150=F|55=RAIN|31=0.40"), "{filled}");
    assert!(settled.has("35=AP|325=Y|55=RAIN|730=1.00"), "{settled}");
}

#[test]
fn a_gateway_that_never_knew_a_removed_contract_still_reports_its_fills_and_its_settlement() {
    let (mut harness, contract) = start(Version::Fix44);
    ask(&mut harness, LONG, "D", "11=b|55=RAIN|54=1|40=2|38=10|44=0.40");
    harness.disconnect(LONG);
    harness.settle();
    ask(&mut harness, SHORT, "D", "11=s|55=RAIN|54=2|40=2|38=10|44=0.40");
    settle(&mut harness, contract, 100);
    end_day(&mut harness);
    harness.take_snapshot();
    harness.core.forget_published();
    harness.restart(1, false);
    harness.settle();
    harness.connect(LONG, 1);
    harness.settle();
    harness.expect_later(LONG, "35=8|150=F|55=RAIN|31=0.40|32=10");
    harness.expect_later(LONG, "35=AP|325=Y|55=RAIN|15=USD|730=1.00");
}

#[test]
fn a_skippable_event_of_a_later_release_is_passed_over_live_when_missed_and_in_a_resend() {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() });
    harness.core.disguise = Some((EventKind::StatusRejected, FIRST_SKIPPABLE_KIND));
    harness.log_on([LONG]);
    harness.order(LONG, "live", 1, 1, "1.00");
    ask(&mut harness, LONG, "H", "11=unknown|54=1");
    harness.stop_reading(LONG);
    harness.order(LONG, "lost", 1, 1, "1.00");
    ask(&mut harness, LONG, "H", "11=unknown|54=1");
    harness.order(LONG, "last", 1, 1, "1.00");
    harness.settle();
    harness.restart(0, false);
    harness.settle();
    harness.connect(LONG, 1);
    harness.settle();
    assert_eq!(harness.events().filter(wire::Event::is_skippable).count(), 2);
    let ids: Vec<_> = harness.received(LONG).iter().map(|report| report.get(11)).collect();
    assert_eq!(ids, ["live", "lost", "last"]);
}

#[test]
#[should_panic(expected = "0xef")]
fn an_unknown_event_that_is_not_skippable_stops_the_gateway() {
    let mut harness = Harness::new();
    harness.core.disguise = Some((EventKind::StatusRejected, FIRST_SKIPPABLE_KIND - 1));
    harness.log_on([LONG]);
    ask(&mut harness, LONG, "H", "11=unknown|54=1");
}

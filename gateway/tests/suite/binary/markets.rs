//! The terms and phases of instruments, in both protocols, and the balances of an account.

use super::{ABC, Peer, order, start, start_with};
use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use cluster::AdminCommand;
use exchange_messages::auction::{CallReason, Corridor, PriceControls};
use exchange_messages::command::{SetBands, SetMarket};
use exchange_messages::event::RejectReason;
use exchange_messages::market::TickBand;
use exchange_messages::terms::{Bands, Phase, Side};
use exchange_messages::{AccountId, AttachmentKind, CurrencyId, InstrumentId, Money, Price, Qty};
use fix::Version;
use sbe::GatewayMessage::{AccountReport, Markets, PhaseChange, RequestRejected};
use sbe::accounts::AccountRequest;
use sbe::markets::{MarketsRequest, PhaseSubscription};
use wire::AttachmentBuffer;
use zerocopy::IntoBytes;

const FND: InstrumentId = InstrumentId(3);

/// Ticks of 0.05, and of 0.25 from 10.00; prices from 0.50 to 90.00; a dynamic corridor of 2 % around 1.00.
fn set_terms(harness: &mut Harness, instrument: InstrumentId) {
    let ticks = [(0, 5), (1_000, 25)].map(|(from, tick)| TickBand { from: Price(from), tick: Price(tick) });
    let mut attached = AttachmentBuffer::default();
    attached.add_bytes(AttachmentKind::TickTable, ticks.as_bytes());
    let market = AdminCommand::of(&SetMarket { instrument, act: act() }).with(attached.get());
    let bands = Bands { low: Price(50), high: Price(9_000), reference: Price(100), ..Bands::default() };
    let controls = PriceControls {
        dynamic_corridor: Corridor(200),
        interruption_ms: 60_000,
        ..PriceControls::default()
    };
    let bands =
        AdminCommand::of_with(&SetBands { instrument, reserved: [0; 4], bands, act: act() }, &controls);
    [market, bands].into_iter().for_each(|command| harness.core.stamp_operator_command(harness.now, command));
    harness.settle();
}

#[test]
fn both_protocols_have_tick_tables_bands_corridors_and_currencies_also_after_a_snapshot() {
    for (version, request) in
        [(Version::Fix44, ("x", "559=0")), (Version::Fix44, ("c", "321=0")), (Version::Fix42, ("c", "321=0"))]
    {
        let mut harness = start_with(HarnessConfig { version, ..HarnessConfig::default() });
        set_terms(&mut harness, FND);
        harness.take_snapshot();
        harness.restart(0, false);
        harness.settle();
        harness.log_on([2]);
        for (full, fields) in
            [("N", "1148=|1205="), ("Y", "1148=0.50|1149=90.00|5049=|5051=2.00|1205=2|1206=0.00|1208=0.05")]
        {
            harness.send(2, request.0, &format!("320=r|{}|55=FND|5048={full}", request.1));
            harness.settle();
            harness.expect_message(2, &format!("55=FND|15=USD|58=tick 0.05, 0.25 from 10.00|{fields}"));
        }
        let (peer, _) = Peer::log_on(&mut harness, 1, "CLIENT1");
        let [Markets(answer)] = &peer.ask(&mut harness, &MarketsRequest { first_instrument: FND })[..] else {
            panic!()
        };
        let [market] = &answer.markets[..] else { panic!("{answer:?}") };
        let ticks: Vec<_> = market.ticks.iter().map(|band| (band.from_price.0, band.tick.0)).collect();
        assert_eq!(
            (market.currency, market.highest_price, market.dynamic_corridor, ticks),
            (CurrencyId(1), Price(9_000), Corridor(200), vec![(0, 5), (1_000, 25)])
        );
    }
}

#[test]
fn a_subscriber_gets_each_phase_and_then_each_change() {
    let mut harness = start();
    set_terms(&mut harness, ABC);
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    assert_eq!(peer.ask(&mut harness, &PhaseSubscription { subscribe: true }).len(), 3);
    harness.log_on([2]);
    harness.order(2, "far", 2, 1, "2.00");
    harness.settle();
    let answers = peer.ask(&mut harness, &order("a", Side::Buy, 1, 200));
    let [_, PhaseChange(change)] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!(
        (change.instrument, change.phase, change.call_reason),
        (ABC, Phase::OpeningAuction, Some(CallReason::VolatilityInterruption))
    );
    peer.ask(&mut harness, &PhaseSubscription { subscribe: false });
    crate::poss_dup::end_day(&mut harness);
    assert!(!peer.receive(&mut harness).iter().any(|message| matches!(message, PhaseChange(_))));
}

#[test]
fn a_client_gets_the_balances_and_positions_of_its_own_accounts() {
    let mut harness = start();
    let (peer, _) = Peer::log_on(&mut harness, 0, "CLIENT1");
    let mut buy = order("a", Side::Buy, 10, 100);
    buy.terms.instrument = FND;
    peer.ask(&mut harness, &buy);
    let request = AccountRequest { request_id: "r".into(), ..AccountRequest::default() };
    let [AccountReport(report)] = &peer.ask(&mut harness, &request)[..] else { panic!() };
    let ([cash], [shares]) = (&report.balances[..], &report.positions[..]) else { panic!("{report:?}") };
    // Ten shares at 1.00, and the taker's fee of 0.2 %.
    assert_eq!((cash.available, cash.withheld), (Money(100_000_000 - 100_200), Money(100_200)));
    assert_eq!(
        (shares.instrument, shares.quantity, shares.open_buys, report.next_entry),
        (FND, 1_000, Qty(10), 0)
    );
    let rest = peer.ask(&mut harness, &AccountRequest { first_entry: 1, ..request.clone() });
    assert!(
        matches!(&rest[..], [AccountReport(rest)] if rest.balances.is_empty() && rest.positions == report.positions)
    );
    let other = peer.ask(&mut harness, &AccountRequest { account: AccountId(21), ..request });
    assert!(
        matches!(&other[..], [RequestRejected(other)] if other.reason == RejectReason::AccountNotPermitted),
        "{other:?}"
    );
}

//! Every kind of order and instruction through FIX, and its reports.

mod order_states;

use crate::exchange::act;
use crate::harness::Harness;
use exchange_messages::command::*;
use exchange_messages::terms::*;
use exchange_messages::*;
use wire::*;

/// The instrument of these tests.
const ABC: InstrumentId = InstrumentId(1);

fn set_phase(harness: &mut Harness, phase: Phase) {
    let now = harness.now;
    harness.core.submit(now, &SetPhase { instrument: ABC, phase, reserved: [0; 3], act: act() });
    harness.settle();
}

/// Client 0 sends an order for ABC.
fn order(harness: &mut Harness, name: &str, terms: &str) {
    harness.send(0, "D", &format!("11={name}|55=ABC|{terms}"));
    harness.settle();
}

#[test]
fn every_kind_of_order_reaches_the_engine_with_its_terms_and_is_reported_with_them() {
    // The fields of the order, the terms of the command, the fields of the report.
    type Case = (&'static str, fn(&mut Terms), &'static str);
    let cases: [Case; 15] = [
        ("40=2|44=1", |_| {}, "40=2|44=1.00|59=0|99=|110=|111=|126=|18="),
        ("40=2|44=1|59=0", |_| {}, "59=0"),
        ("40=2|44=1|59=1", |t| t.time_in_force = TimeInForce::GoodTillCancel, "59=1"),
        ("40=2|44=1|59=7", |t| t.time_in_force = TimeInForce::AtTheClose, "59=7"),
        (
            "40=2|44=1|59=6|126=20300102-03:04:05.006",
            |t| {
                t.time_in_force = TimeInForce::GoodTillDate;
                t.expire = Nanos(1_893_553_445_006_000_000);
            },
            "59=6|126=20300102-03:04:05.006",
        ),
        (
            "40=2|44=1|59=6|432=20300101",
            |t| {
                t.time_in_force = TimeInForce::GoodTillDate;
                t.expire = Nanos(1_893_542_400_000_000_000);
            },
            "59=6|126=20300102-00:00:00.000",
        ),
        (
            "40=3|99=2.50",
            |t| {
                t.order_type = OrderType::Stop;
                (t.price, t.stop_price) = (Price(0), Price(250));
            },
            "40=3|99=2.50|44=",
        ),
        (
            "40=4|44=1|99=2.5",
            |t| {
                t.order_type = OrderType::StopLimit;
                t.stop_price = Price(250);
            },
            "40=4|99=2.50|44=1.00",
        ),
        ("40=2|44=1|18=6", |t| t.post_only = PostOnly::Yes, "18=6"),
        ("40=2|44=1|18=1 6 5", |t| t.post_only = PostOnly::Yes, "18=6"),
        ("40=2|44=1|18=1", |_| {}, "18="),
        ("40=2|44=1|111=3", |t| t.display = Qty(3), "111=3"),
        ("40=2|44=1|2964=1", |t| t.self_trade = SelfTrade::CancelNewest, "150=0"),
        ("40=2|44=1|2964=4", |t| t.self_trade = SelfTrade::Decrement, "150=0"),
        ("40=2|44=1|2964=0", |_| {}, "150=0"),
    ];
    for (fields, change, report_fields) in cases {
        let mut harness = Harness::new();
        harness.log_on([0]);
        order(&mut harness, "x", &format!("54=1|38=10|{fields}"));
        let report = harness.expect_message(0, report_fields);
        assert!(report.has("35=8|150=0|39=0|11=x|38=10|1=11"), "{report}");
        let mut expected = Terms::limit(ABC, Side::Buy, Price(100), Qty(10));
        change(&mut expected);
        assert_eq!(harness.core.orders(), [(expected, AccountId(11))], "{fields}");
    }
}

#[test]
fn terms_that_count_only_on_entry_reach_the_engine_too() {
    type Case = (&'static str, fn(&mut Terms), &'static str);
    let cases: [Case; 5] = [
        (
            "40=2|44=1|59=3",
            |t| t.time_in_force = TimeInForce::ImmediateOrCancel,
            "59=3|58=immediate or cancel: nothing more to match",
        ),
        (
            "40=2|44=1|59=4",
            |t| t.time_in_force = TimeInForce::FillOrKill,
            "59=4|58=fill or kill: it could not be filled in whole",
        ),
        ("40=2|44=1|110=4", |t| t.min_qty = Qty(4), "110=4|58=MinQty(110) could not be filled on entry"),
        ("40=1", |t| (t.order_type, t.price) = (OrderType::Market, Price(0)), "40=1|44="),
        (
            "40=1|44=7|99=8",
            |t| (t.order_type, t.price) = (OrderType::Market, Price(0)),
            "40=1|44=|99=|58=market order: no more counterparties",
        ),
    ];
    for (fields, change, report_fields) in cases {
        let mut harness = Harness::new();
        harness.log_on([0]);
        order(&mut harness, "x", &format!("54=2|38=10|{fields}"));
        harness.expect_message(0, "150=0|39=0|11=x");
        let report = harness.expect_message(0, report_fields);
        assert!(report.has("35=8|150=4|39=4|11=x|41=|14=0|151=0"), "{report}");
        let mut expected = Terms::limit(ABC, Side::Sell, Price(100), Qty(10));
        change(&mut expected);
        assert_eq!(harness.core.orders(), [(expected, AccountId(11))], "{fields}");
    }
}

#[test]
fn an_order_is_for_its_own_account_or_the_participants_first_one_or_none() {
    let mut harness = Harness::new();
    harness.log_on([0, 2, 3]);
    for (client, named, account) in [(0, "", "11"), (0, "|1=12", "12"), (2, "", "21"), (3, "", "")] {
        let name = format!("a{client}{account}");
        harness.send(client, "D", &format!("11={name}|55=ABC|54=1|38=1|40=2|44=1{named}"));
        harness.settle();
        harness.expect_message(client, &format!("150=0|11={name}|1={account}"));
    }
    harness.send(3, "D", "11=b|55=FND|54=1|38=1|40=2|44=1");
    harness.settle();
    harness.expect_message(
        3,
        "150=8|103=15|58=Account(1) names no account, and the session has none of its own",
    );
}

#[test]
fn a_replace_carries_all_terms_of_an_order() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    order(&mut harness, "a", "54=1|38=10|40=4|44=1|99=2|59=6|432=20300101");
    harness.expect_message(0, "150=0|11=a|40=4");
    harness.send(0, "G", "11=b|41=a|55=ABC|54=1|38=8|40=4|44=1.5|99=3|111=2|59=1");
    harness.settle();
    harness.expect_message(0, "150=5|39=0|11=b|41=a|38=8|40=4|44=1.50|99=3.00|111=2|59=1|126=|1=11");
}

#[test]
fn a_triggered_stop_is_reported() {
    let mut harness = Harness::new();
    harness.log_on([0, 2]);
    order(&mut harness, "stop", "54=1|38=5|40=4|44=10.50|99=10.00");
    harness.expect_message(0, "150=0|39=0|11=stop|99=10.00");
    harness.order(2, "s", 2, 2, "10.00");
    harness.settle();
    harness.expect_message(2, "150=0");
    order(&mut harness, "buy", "54=1|38=1|40=2|44=10.00");
    harness.expect_message(0, "150=0|11=buy");
    harness.expect_message(0, "150=F|11=buy");
    harness.expect_message(0, "35=8|150=D|378=8|39=0|11=stop|40=4|99=10.00|44=10.50|14=0|151=5");
    harness.expect_message(0, "150=F|39=1|11=stop|32=1|31=10.00|14=1|151=4");
    harness.expect_nothing(0);
}

#[test]
fn each_kind_of_self_trade_prevention_has_its_reports() {
    // The instruction, the report for the resting order, the report for the incoming one.
    const TEXT: &str = "58=self-trade prevention: it would have met an order of its own participant";
    for (instruction, resting, incoming) in [
        (1, None, Some("150=4|39=4|14=0|151=0")),
        (2, Some("150=4|39=4|14=0|151=0"), None),
        (3, Some("150=4|39=4|14=0|151=0"), Some("150=4|39=4|14=0|151=0")),
    ] {
        let mut harness = Harness::new();
        harness.log_on([0, 1]);
        harness.order(1, "rests", 2, 5, "10.00");
        harness.settle();
        harness.expect_message(1, "150=0");
        order(&mut harness, "comes", &format!("54=1|38=5|40=2|44=10.00|2964={instruction}"));
        harness.expect_message(0, "150=0|11=comes");
        for (client, name, reason) in [(1, "rests", resting), (0, "comes", incoming)] {
            if let Some(reason) = reason {
                harness.expect_message(client, &format!("35=8|11={name}|41=|{reason}|{TEXT}"));
            }
            harness.expect_nothing(client);
        }
    }
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    harness.order(1, "rests", 2, 5, "10.00");
    harness.settle();
    harness.expect_message(1, "150=0");
    order(&mut harness, "comes", "54=1|38=3|40=2|44=10.00|2964=4");
    harness.expect_message(0, "150=0|11=comes");
    harness.expect_message(
        1,
        "35=8|150=D|378=5|39=0|11=rests|38=2|14=0|151=2|58=self-trade prevention took from the quantity",
    );
    harness.expect_message(0, &format!("150=4|11=comes|38=3|{TEXT}"));
}

#[test]
fn orders_that_expire_are_reported_as_expired() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    order(&mut harness, "day", "54=1|38=1|40=2|44=1");
    order(&mut harness, "close", "54=1|38=1|40=2|44=1|59=7");
    order(&mut harness, "gtc", "54=1|38=1|40=2|44=1|59=1");
    for name in ["day", "close", "gtc"] {
        harness.expect_message(0, &format!("150=0|11={name}"));
    }
    set_phase(&mut harness, Phase::Closed);
    harness.expect_message(
        0,
        "35=8|150=C|39=C|11=close|41=|14=0|151=0|58=the auction that it was for left it unfilled",
    );
    harness.expect_message(0, "35=8|150=C|39=C|11=day|41=|14=0|151=0|58=expired");
    harness.expect_nothing(0);
    order(&mut harness, "late", "54=1|38=1|40=2|44=1");
    harness.expect_message(0, "150=8|103=2|58=the instrument's trading phase does not allow it");
    harness.send(0, "F", "11=c|41=gtc|55=ABC|54=1");
    harness.settle();
    harness.expect_message(0, "150=4|11=c|41=gtc");
}

#[test]
fn an_order_that_is_good_till_a_date_expires_by_itself() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    let soon = String::from_utf8(
        fix::timestamp::to_text(harness.now.saturating_add(Nanos(3 * Nanos::SECOND.0))).to_vec(),
    );
    order(&mut harness, "gtd", &format!("54=1|38=1|40=2|44=1|59=6|126={}", soon.unwrap()));
    harness.expect_message(0, "150=0|11=gtd");
    harness.run_seconds(2);
    harness.expect_nothing(0);
    harness.run_seconds(3);
    harness.expect_message(0, "150=C|39=C|11=gtd|151=0|58=expired");
}

#[test]
fn an_auction_fills_both_sides_as_such() {
    let mut harness = Harness::new();
    harness.log_on([0, 2]);
    set_phase(&mut harness, Phase::Closed);
    set_phase(&mut harness, Phase::OpeningAuction);
    harness.order(2, "s", 2, 5, "10.00");
    order(&mut harness, "b", "54=1|38=7|40=2|44=10.00|59=2");
    harness.expect_message(0, "150=0|11=b|59=2");
    harness.expect_message(2, "150=0|11=s");
    set_phase(&mut harness, Phase::Continuous);
    harness.expect_message(0, "150=F|39=1|11=b|31=10.00|32=5|851=");
    harness.expect_message(2, "150=F|39=2|11=s|31=10.00|32=5|851=");
    harness.expect_message(0, "150=C|39=C|11=b|14=5|151=0|58=the auction that it was for left it unfilled");
}

#[test]
fn a_mass_cancel_is_reported_for_each_order_and_then_summed_up() {
    let mut harness = Harness::new();
    harness.log_on([0, 1]);
    for (name, terms) in [
        ("a", "55=ABC|38=1|1=11"),
        ("b", "55=ABC|38=1|1=12"),
        ("c", "55=LOT|38=100|1=11"),
        ("d", "55=LOT|38=100|1=12"),
    ] {
        harness.send(0, "D", &format!("11={name}|54=1|40=2|44=1|{terms}"));
        harness.settle();
        harness.expect_message(0, &format!("150=0|11={name}"));
    }
    harness.order(1, "other", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(1, "150=0");
    for (request, cancelled, response) in
        [("530=1|55=LOT", vec!["c", "d"], 1), ("530=7|1=12", vec!["b"], 7), ("530=7", vec!["a"], 7)]
    {
        let name = format!("m{}", cancelled[0]);
        harness.send(0, "q", &format!("11={name}|{request}"));
        harness.settle();
        for order in &cancelled {
            harness.expect_message(0, &format!("35=8|150=4|39=4|11={order}|41=|151=0|58=mass cancel"));
        }
        let count = cancelled.len();
        let report = harness
            .expect_message(0, &format!("35=r|11={name}|530={response}|531={response}|532=|533={count}|58="));
        assert_eq!(report.number(37), harness.core.frames.len() as u64, "named by its sequence number");
    }
    harness.expect_nothing(0);
    harness.expect_nothing(1);
}

#[test]
fn cancels_by_the_exchange_are_reported_with_the_reason() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    order(&mut harness, "a", "54=1|38=1|40=2|44=1");
    harness.expect_message(0, "150=0");
    let (session, cl_ord_id) = (SessionId(1), ClOrdId::new(b"a").unwrap());
    harness.core.submit(harness.now, &CancelFor { session, cl_ord_id, act: act() });
    harness.settle();
    harness.expect_message(0, "150=4|39=4|11=a|41=|58=cancelled by the exchange");
    order(&mut harness, "b", "54=1|38=1|40=2|44=1");
    harness.expect_message(0, "150=0");
    let (participant, trading) = (ParticipantId(1), Trading::Stopped);
    harness.core.submit(harness.now, &SetTrading { participant, trading, reserved: [0; 3], act: act() });
    harness.settle();
    harness.expect_message(0, "150=4|39=4|11=b|58=trading of this participant was stopped by the exchange");
    order(&mut harness, "c", "54=1|38=1|40=2|44=1");
    harness.expect_message(0, "150=8|103=0|11=c|58=trading of this participant was stopped by the exchange");
}

#[test]
fn the_fee_of_a_fill_is_reported_in_the_instruments_currency() {
    let mut harness = Harness::new();
    harness.log_on([0, 2]);
    harness.send(2, "D", "11=s|55=FND|54=2|38=10|40=2|44=12.34");
    harness.settle();
    harness.send(0, "D", "11=b|55=FND|54=1|38=10|40=2|44=12.34");
    harness.settle();
    harness.expect_message(2, "150=0|11=s|1=21");
    harness.expect_message(0, "150=0|11=b|1=11");
    // 123.40 at 0.1 % and at 0.2 %, with the four decimals of the currency.
    harness.expect_message(2, "150=F|11=s|12=0.1234|13=3|851=1");
    harness.expect_message(0, "150=F|11=b|12=0.2468|13=3|851=2");
    harness.order(2, "s2", 2, 1, "10.00");
    harness.settle();
    harness.order(0, "b2", 1, 1, "10.00");
    harness.settle();
    harness.expect_message(2, "150=0");
    harness.expect_message(2, "150=F|11=s2|12=|13=");
}

#[test]
fn an_order_is_rejected_without_funds_shares_or_permission() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    let send = |harness: &mut Harness, name: &str, terms: &str| {
        harness.send(0, "D", &format!("11={name}|55=FND|40=2|{terms}"));
        harness.settle();
    };
    send(&mut harness, "a", "54=1|38=1000|44=10.00");
    harness.expect_message(0, "150=8|103=3|58=the account has insufficient funds");
    send(&mut harness, "b", "54=2|38=1001|44=10.00");
    harness.expect_message(0, "150=8|103=3|58=the account has insufficient shares");
    let limits = RiskLimits {
        order_qty: Qty(50),
        order_value: Money(2_000_000),
        position: Qty(1_010),
        day_volume: Qty(25),
        open_orders: 2,
        reserved: [0; 4],
    };
    let (account, instrument) = (AccountId(11), InstrumentId(3));
    harness.core.submit(harness.now, &SetLimits { account, instrument, limits, act: act() });
    harness.settle();
    for (name, terms, text) in [
        ("c", "54=1|38=51|44=1.00", "OrderQty(38) is above the account's limit"),
        (
            "d",
            "54=1|38=50|44=5.00",
            "the order's value is above the account's limit, or below the instrument's minimum",
        ),
        ("e", "54=1|38=11|44=1.00", "the position could go above the account's limit"),
        ("f", "54=2|38=26|44=1.00", "the day's volume could go above the account's limit"),
    ] {
        send(&mut harness, name, terms);
        harness.expect_message(0, &format!("150=8|103=3|11={name}|58={text}"));
    }
    for name in ["g", "h"] {
        send(&mut harness, name, "54=1|38=1|44=1.00");
        harness.expect_message(0, &format!("150=0|11={name}"));
    }
    send(&mut harness, "i", "54=1|38=1|44=1.00");
    harness.expect_message(0, "150=8|103=3|58=the account has as many open orders as it may have");
}

#[test]
fn bands_collars_and_post_only_reject_with_a_text() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    let bands = Bands { low: Price(500), high: Price(2_000), collar: Price(100), reference: Price(1_000) };
    harness.core.submit(harness.now, &SetBands { instrument: ABC, reserved: [0; 4], bands, act: act() });
    harness.settle();
    order(&mut harness, "a", "54=1|38=1|40=2|44=20.05");
    harness.expect_message(0, "150=8|103=99|58=Price(44) is outside of the instrument's price bands");
    order(&mut harness, "b", "54=1|38=1|40=2|44=11.05");
    harness.expect_message(0, "150=8|103=99|58=Price(44) is too far from the reference price");
    order(&mut harness, "c", "54=2|38=1|40=2|44=10.00");
    harness.expect_message(0, "150=0");
    order(&mut harness, "d", "54=1|38=1|40=2|44=10.00|18=6");
    harness.expect_message(0, "150=8|103=99|58=post only: it would match on entry");
}

#[test]
fn a_corrected_or_busted_trade_is_reported_to_both_sides() {
    let mut harness = Harness::new();
    harness.log_on([0, 2]);
    harness.send(2, "D", "11=s|55=FND|54=2|38=10|40=2|44=12.34");
    harness.settle();
    harness.send(0, "D", "11=b|55=FND|54=1|38=10|40=2|44=12.34");
    harness.settle();
    let sold = harness.expect_message(2, "150=0").number(37);
    let bought = harness.expect_message(0, "150=0").number(37);
    let (sale, purchase) = (harness.expect_message(2, "150=F"), harness.expect_message(0, "150=F"));
    let (trade, mut executions) = (sale.number(527), Vec::new());
    let (price, qty) = (Price(1_000), Qty(5));
    harness.core.submit(harness.now, &CorrectTrade { trade: TradeId(trade), price, qty, act: act() });
    harness.settle();
    for (client, order, fill, rest) in [
        (0, bought, purchase.get(17), "11=b|54=1|1=11|12=0.1000"),
        (2, sold, sale.get(17), "11=s|54=2|1=21|12=0.0500"),
    ] {
        let correction = harness.expect_message(client, &format!("35=8|150=G|39=4|37={order}|19={fill}|527={trade}|55=FND|32=5|31=10.00|14=5|151=0|6=10.0000|13=3|58=desk: because|{rest}"));
        executions.push(correction.number(17));
    }
    harness.core.submit(harness.now, &BustTrade { trade: TradeId(trade), act: act() });
    harness.settle();
    // A bust refers to the last report about the trade.
    for (client, order, last, rest) in
        [(0, bought, executions[0], "11=b|54=1"), (2, sold, executions[1], "11=s|54=2")]
    {
        harness.expect_message(client, &format!("35=8|150=H|39=4|37={order}|19={last}|527={trade}|32=5|31=10.00|14=0|151=0|6=0.0000|58=desk: because|{rest}"));
    }
}

#[test]
fn a_replace_or_mass_cancel_that_the_engine_rejects_is_reported_with_the_reason() {
    let mut harness = Harness::new();
    harness.log_on([0]);
    order(&mut harness, "a", "54=1|38=1|40=2|44=1|59=1");
    harness.expect_message(0, "150=0");
    harness.send(0, "G", "11=b|41=a|55=ABC|54=1|38=1|40=2|44=1|59=3");
    harness.settle();
    harness.expect_message(
        0,
        "35=9|434=2|102=99|58=Symbol(55), Side(54), OrdType(40) or TimeInForce(59) differ from the order's",
    );
    set_phase(&mut harness, Phase::Halted);
    harness.send(0, "G", "11=c|41=a|55=ABC|54=1|38=2|40=2|44=1|59=1");
    harness.settle();
    harness.expect_message(0, "35=9|434=2|102=2|58=the instrument's trading phase does not allow it");
}

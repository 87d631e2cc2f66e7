//! Accounts, transfers and holds over FIX.

use crate::harness::{Harness, HarnessConfig};
use exchange_messages::batch::{Action, Describe, MAX_OPERATIONS, Operation, Transfer};
use exchange_messages::command::{MoveAccount, SetAccountStatus};
use exchange_messages::extension::LedgerIdCheck;
use exchange_messages::terms::{AccountStatus, AmountRule, Overdraft, TransferMode};
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money};
use wire::{Attachments, Seq};

/// Clients 0 and 1 belong to the participant with account 11, client 2 to the one with account 21.
fn logged_on() -> Harness {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() });
    harness.log_on([0, 1, 2]);
    harness
}

/// Sends a request and returns its reports, which must be these.
#[track_caller]
fn expect(harness: &mut Harness, client: usize, msg_type: &str, line: &str, reports: &[&str]) {
    harness.send(client, msg_type, line);
    harness.settle();
    reports.iter().for_each(|report| _ = harness.expect_message(client, report));
    harness.expect_nothing(client);
}

/// Alice belongs to clients 0 and 1 and has 100 USD, Bob belongs to client 2.
fn with_accounts() -> Harness {
    let mut harness = logged_on();
    expect(&mut harness, 0, "UA", "5001=a|5002=alice", &["35=UX|5001=a|372=UA|5015=0|5002=alice"]);
    expect(&mut harness, 2, "UA", "5001=a|5002=bob", &["35=UX|5001=a|372=UA|5015=0|5002=bob"]);
    let funded = "5015=0|372=UT|5017=11|5005=100.0000|15=USD|5006=1";
    expect(&mut harness, 0, "UT", "5001=fund|5003=11|5004=alice|5005=100|15=USD", &[funded]);
    harness
}

#[test]
fn a_transfer_is_executed_once_through_any_session_of_its_participant() {
    let mut harness = with_accounts();
    let transfer =
        "5001=t1|5003=alice|5004=bob|5005=12.5|15=USD|5009=7|5010=01589980-2664-11ec-9621-0242ac130002";
    let done = "35=UX|5001=t1|5015=0|5005=12.5000|5019=87.5000|5020=0.0000|5009=7|5010=01589980266411ec96210242ac130002";
    expect(&mut harness, 0, "UT", transfer, &[done]);
    harness.expect_nothing(2);
    expect(&mut harness, 1, "UT", transfer, &["35=UX|5001=t1|372=UT|5015=1|5026=125000"]);
    let other = transfer.replace("12.5", "13");
    expect(&mut harness, 0, "UT", &other, &["35=UX|5001=t1|372=UT|5015=8|5024=47"]);
    expect(&mut harness, 2, "UT", "5001=t1|5003=bob|5004=alice|5005=0.5|15=USD", &["5015=0|5019=12.0000"]);
}

#[test]
fn a_refusal_names_the_reason_or_the_field() {
    let mut harness = with_accounts();
    let transfer = |from: &str, to: &str, amount: &str| format!("5003={from}|5004={to}|5005={amount}|15=USD");
    for (at, line, answer) in [
        (
            0,
            transfer("alice", "bob", "1000"),
            "35=UX|5015=8|5024=33|58=the debit account has insufficient funds",
        ),
        (1, transfer("bob", "alice", "1"), "35=UX|5015=8|5024=26"),
        (2, transfer("alice", "nobody", "1"), "35=UX|5015=8|5024=25"),
        (
            3,
            transfer("alice", "bob", "1.00001"),
            "35=j|380=0|58=TransferAmount(5005)=1.00001 has more than the 4 decimals of USD",
        ),
        (4, transfer("alice", "bob", "0"), "35=j|380=0|58=TransferAmount(5005) must be above zero"),
        (
            5,
            transfer("alice", "bob", "1").replace("USD", "XYZ"),
            "35=j|380=0|58=Currency(15)=XYZ is not known here",
        ),
        (
            6,
            transfer("alice", "bob", "1") + "|5007=9",
            "35=j|58=HoldTimeout(5007) is allowed with TransferMode(5006)=2 only",
        ),
        (
            7,
            transfer("alice", "bob", "1") + "|5010=x",
            "35=j|58=TransferReference(5010) must be a UUID, or 32 hexadecimal digits",
        ),
        (8, transfer("alice", "bob", "one"), "35=3|371=5005|373=6"),
        (9, transfer("alice", &"x".repeat(300), "1"), "35=3|371=5004|373=5"),
    ] {
        expect(&mut harness, 0, "UT", &format!("5001=r{at}|{line}"), &[answer]);
    }
    // A refusal by the rules is final, one by the gateway leaves the id free.
    expect(
        &mut harness,
        0,
        "UT",
        &format!("5001=r0|{}", transfer("alice", "bob", "1000")),
        &["5015=8|5024=33"],
    );
    expect(&mut harness, 0, "UT", &format!("5001=r3|{}", transfer("alice", "bob", "1")), &["5015=0"]);
}

#[test]
fn a_hold_is_posted_in_part_or_voided_and_only_once() {
    let mut harness = with_accounts();
    let hold = |id: &str| format!("5001={id}|5003=alice|5004=bob|5005=40|15=USD|5006=2|5007=60");
    expect(&mut harness, 0, "UT", &hold("h1"), &["5015=0|5006=2|5005=40.0000|5019=60.0000|5020=40.0000"]);
    let posted = "372=UR|5015=0|5011=h1|5012=1|5005=25.0000|5021=15.0000|5019=75.0000|5020=0.0000";
    expect(&mut harness, 0, "UR", "5001=p1|5011=h1|5012=1|5005=25|15=USD", &[posted]);
    expect(&mut harness, 0, "UR", "5001=p2|5011=h1|5012=2", &["5015=8|5024=49"]);
    expect(&mut harness, 0, "UT", &hold("h2"), &["5015=0|5019=35.0000|5020=40.0000"]);
    expect(&mut harness, 0, "UR", "5001=v2|5011=h2|5012=2", &["5015=0|5012=2|5021=40.0000|5019=75.0000"]);
    expect(&mut harness, 0, "UT", &hold("h3"), &["5015=0"]);
    harness.run_seconds(61);
    harness.settle();
    harness.expect_later(0, "35=UX|5001=|372=|5011=h3|5012=3|5021=40.0000");
}

#[test]
fn several_legs_are_reported_one_by_one_and_balances_of_others_are_not_shown() {
    let mut harness = with_accounts();
    let legs = "5001=l|15=USD|5013=3|5002=alice|5014=-10|5002=bob|5014=9|5002=12|5014=1";
    let reports = [
        "372=UL|5015=0|5005=-10.0000|5019=90.0000|5022=1|5023=3",
        "5005=9.0000|5019=|5020=|5022=2|5023=3",
        "5016=12|5005=1.0000|5019=1.0000|5022=3|5023=3",
    ];
    expect(&mut harness, 0, "UL", legs, &reports);
    let text = "35=j|58=LegAmount(5014): the amounts of all legs must add up to zero";
    expect(&mut harness, 0, "UL", "5001=m|15=USD|5013=2|5002=alice|5014=-10|5002=bob|5014=9", &[text]);
    let text = "35=j|58=NoLedgerLegs(5013) must be 2 to 32";
    expect(&mut harness, 0, "UL", "5001=n|15=USD|5013=1|5002=alice|5014=-10", &[text]);
    expect(&mut harness, 0, "UL", "5001=n|15=USD", &["35=3|371=5013|373=1"]);
}

#[test]
fn reports_that_were_missed_come_after_the_next_logon_through_another_gateway() {
    let mut harness = with_accounts();
    harness.stop_reading(0);
    harness.send(0, "UT", "5001=t1|5003=alice|5004=bob|5005=1|15=USD");
    harness.settle();
    harness.restart(0, false);
    harness.settle();
    harness.connect(0, 1);
    harness.settle();
    let count = harness.received(0).iter().filter(|message| message.has("35=UX|5001=t1|5015=0")).count();
    assert_eq!(count, 1);
    harness.take_messages(0);
    expect(&mut harness, 0, "UT", "5001=t1|5003=alice|5004=bob|5005=1|15=USD", &["5001=t1|5015=1"]);
}

#[test]
fn an_overloaded_exchange_refuses_transfers_but_lets_holds_end() {
    let mut harness = Harness::with(HarnessConfig { in_flight_limit: 20, ..HarnessConfig::default() });
    harness.log_on([0]);
    expect(&mut harness, 0, "UA", "5001=a|5002=alice", &["5015=0"]);
    let hold = "5001=h|5003=11|5004=alice|5005=1|15=USD|5006=2";
    expect(&mut harness, 0, "UT", hold, &["5015=0"]);
    harness.core.loggers_write = false;
    for at in 0..18 {
        harness.send(0, "UT", &format!("5001=t{at}|5003=11|5004=alice|5005=1|15=USD"));
    }
    harness.run_steps(50);
    harness.send(0, "UT", "5001=late|5003=11|5004=alice|5005=1|15=USD");
    harness.send(0, "UR", "5001=end|5011=h|5012=2");
    harness.run_steps(50);
    let text = "35=j|379=late|380=4|58=the exchange is too busy for transfers: nothing was done, send it again later";
    harness.expect_later(0, text);
    harness.core.loggers_write = true;
    harness.settle();
    harness.expect_later(0, "35=UX|5001=end|5015=0");
}

#[test]
fn money_for_another_cluster_is_withheld_until_its_coordinator_posts_or_voids_it() {
    let mut harness = logged_on();
    expect(&mut harness, 0, "UA", "5001=a|5002=alice", &["5015=0"]);
    expect(&mut harness, 2, "UA", "5001=a|5002=to-paris", &["5015=0|5016=1048577"]);
    let (account, status, overdraft) = (AccountId(1_048_577), AccountStatus::Open, Overdraft::Allowed);
    let act = Default::default();
    harness.core.submit(harness.now, &SetAccountStatus { account, status, overdraft, reserved: [0; 2], act });
    expect(&mut harness, 0, "UT", "5001=fund|5003=11|5004=alice|5005=100|15=USD", &["5015=0"]);
    let send = |id: &str| format!("5001={id}|5003=alice|5004=pierre|5005=40|15=USD|5027=paris");
    let withheld = "35=UX|372=UT|5015=0|5018=1048577|5005=40.0000|5006=2|5019=60.0000|5020=40.0000";
    expect(&mut harness, 0, "UT", &send("s1"), &[withheld]);
    expect(&mut harness, 0, "UR", "5001=v|5011=s1|5012=2", &["5015=8|5024=49"]);
    let posted = "35=UX|5001=p|372=UR|5015=0|5011=s1|5012=1|5028=1|15=USD|5005=40.0000";
    expect(&mut harness, 2, "UR", "5001=p|5011=s1|5012=1|5028=1", &[posted]);
    harness.expect_message(0, "35=UX|5001=|372=|5011=s1|5012=1|5005=40.0000|5020=0.0000|5024=");
    expect(&mut harness, 0, "UT", &send("s2"), &["5015=0|5019=20.0000"]);
    expect(&mut harness, 2, "UR", "5001=q|5011=s2|5012=2|5028=1|5024=25", &["5015=0|5012=2"]);
    let voided =
        "5011=s2|5012=2|5021=40.0000|5019=60.0000|5024=25|58=there is no such account: open it first";
    harness.expect_message(0, voided);
    for (line, answer) in [
        (
            send("r1").replace("paris", "rome"),
            "35=UX|5015=8|5022=2|5024=25|58=no money can be sent to ToCluster(5027) from here: check its spelling, or ask the exchange",
        ),
        (send("r2") + "|5006=2", "35=j|58=TransferMode(5006) is not allowed with ToCluster(5027)"),
    ] {
        expect(&mut harness, 0, "UT", &line, &[answer]);
    }
    let line = "5001=r3|5011=s2|5012=1|5028=1|5005=1|15=USD";
    let text =
        "35=j|58=TransferAmount(5005) is not allowed with SentBy(5028): all of the money is posted, or none";
    expect(&mut harness, 2, "UR", line, &[text]);
}

#[test]
fn a_moved_account_refuses_to_pay_and_names_its_cluster() {
    let mut harness = logged_on();
    expect(&mut harness, 0, "UA", "5001=a|5002=alice", &["5015=0|5016=1048576"]);
    expect(&mut harness, 2, "UA", "5001=a|5002=to-paris", &["5015=0|5016=1048577"]);
    let (account, status, overdraft) = (AccountId(1_048_577), AccountStatus::Open, Overdraft::Allowed);
    let act = Default::default();
    harness.core.submit(harness.now, &SetAccountStatus { account, status, overdraft, reserved: [0; 2], act });
    let via = exchange_messages::AccountName::of_cluster("paris").unwrap();
    harness.core.submit(harness.now, &MoveAccount { account: AccountId(1_048_576), via, act });
    let refused =
        "35=UX|5015=8|5022=1|5024=52|58=the account is in the cluster paris now: send the request there";
    expect(&mut harness, 0, "UT", "5001=t|5003=alice|5004=11|5005=1|15=USD", &[refused]);
    expect(&mut harness, 0, "UT", "5001=t|5003=alice|5004=11|5005=1|15=USD", &[refused]);
}

/// Appends a transfer whose sender claims that its id is unused.
pub(crate) fn push_transfer(
    to: &mut Vec<u8>,
    id: &str,
    (debit, credit): (&str, &str),
    amount: i128,
    is_linked: bool,
) {
    let [debit, credit] = [debit, credit].map(|name| AccountName::new(name.as_bytes()).unwrap());
    let (id, amount, currency) = (ClOrdId::new(id.as_bytes()).unwrap(), Money(amount), CurrencyId(1));
    let (mode, rule) = (TransferMode::Immediate, AmountRule::Exact);
    let body = Transfer {
        id,
        debit,
        credit,
        amount,
        currency,
        code: 0,
        mode,
        rule,
        reserved: [0; 2],
        timeout: 0,
        reference: [0; 16],
    };
    let check = LedgerIdCheck::unused_up_to(Seq(1 << 40));
    Operation { is_linked, check, ..Operation::new(Action::Transfer(&body), Attachments::NONE) }.write(to);
}

#[test]
fn a_batch_is_answered_operation_by_operation_and_shows_only_own_balances() {
    let mut harness = with_accounts();
    let mut batch = Vec::new();
    push_transfer(&mut batch, "b1", ("11", "alice"), 10_000, false);
    push_transfer(&mut batch, "b2", ("alice", "bob"), 10_000, false);
    push_transfer(&mut batch, "b3", ("alice", "bob"), 1, true);
    push_transfer(&mut batch, "b4", ("alice", "carl"), 1, false);
    harness.send_batch(0, 9, &batch);
    harness.settle();
    harness.expect_message(0, "35=UX|5030=9|5031=1|5001=b1|372=UT|5015=0|5035=101.0000");
    let to_bob = harness.expect_message(0, "5030=9|5031=2|5015=0|5019=100.0000");
    assert!(!to_bob.to_string().contains("5035="), "{to_bob}");
    let linked = harness.expect_message(0, "5031=3|5015=8|5024=25|5034=1");
    assert_eq!(harness.expect_message(0, "5031=4|5015=8|5024=25|5022=2").number(5032), linked.number(17));

    harness.send_batch(0, 10, &batch[..batch.len() - 1]);
    harness.settle();
    harness.expect_message(0, "35=j|379=10|380=3|58=RawData(96): operation 4 is cut off");
}

#[test]
fn the_largest_batch_passes() {
    let mut harness = logged_on();
    expect(&mut harness, 0, "UA", "5001=a|5002=alice", &["5015=0"]);
    let mut batch = Vec::new();
    for number in 0..MAX_OPERATIONS {
        let (id, account) =
            (ClOrdId::new(format!("d{number}").as_bytes()).unwrap(), AccountName::new(b"alice").unwrap());
        Operation::new(Action::Describe(&Describe { id, account }), Attachments::NONE).write(&mut batch);
    }
    harness.send_batch(0, u64::MAX, &batch);
    harness.settle();
    for number in 1..=MAX_OPERATIONS {
        harness.expect_message(0, &format!("35=UX|372=UB|5015=0|5030={}|5031={number}", u64::MAX));
    }
}

#[test]
fn legs_and_posts_keep_code_and_reference_and_there_may_be_32_legs() {
    let mut harness = logged_on();
    let label = "5009=7|5010=000102030405060708090a0b0c0d0e0f";
    let mut legs = String::new();
    for number in 1..32 {
        expect(&mut harness, 0, "UA", &format!("5001=a{number}|5002=w{number}"), &["5015=0"]);
        legs += &["|5002=w", &number.to_string(), "|5014=1"].concat();
    }
    let report = format!("35=UX|372=UL|5001=l|5015=0|5023=32|{label}");
    expect(
        &mut harness,
        0,
        "UL",
        &format!("5001=l|15=USD|{label}|5013=32|5002=11|5014=-31{legs}"),
        &[report.as_str(); 32],
    );
    expect(
        &mut harness,
        0,
        "UT",
        &format!("5001=h|5003=w1|5004=w2|5005=1|15=USD|5006=2|{label}"),
        &["5015=0"],
    );
    harness.send(0, "UR", "5001=p|5011=h|5012=1");
    harness.settle();
    let posted = harness.expect_message(0, &format!("5015=0|{label}")).to_string();
    assert!(!posted.contains("|503"), "a client's earlier dictionary knows no tag from 5030 on: {posted}");
}

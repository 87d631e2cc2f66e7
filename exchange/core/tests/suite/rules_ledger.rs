//! The rules of the ledger (docs/reference/ledger.md) by example.

use exchange_messages::command::*;
use exchange_messages::extension::{Extended, LedgerIdCheck};
use exchange_messages::terms::*;
use exchange_messages::{AccountId, CurrencyId, Money};
use test_exchange::support;
use test_exchange::support::venue_under;
use test_exchange::support::{
    ALICE, BANK, BOB, CAROL, EUR, HOUSE, LIMITS, SAVINGS, TestVenue, VAULT, account_name, act, cl_ord_id,
    funds, hold, lines, open_account, resolve, transfer,
};
use wire::command::*;
use wire::{Nanos, Rules, Seq, SessionId};

/// Alice and Carol belong to one participant, Bob to another. Wallets `alice` (with 1000) and `bob` are open.
fn ledger() -> TestVenue {
    ledger_with(LIMITS)
}

fn ledger_with(limits: exchange::Limits) -> TestVenue {
    ledger_under(exchange::RULES, limits)
}

fn ledger_under(rules: Rules, limits: exchange::Limits) -> TestVenue {
    let mut venue = venue_under(rules, limits, funds);
    assert_eq!(venue.run(&open_account(ALICE, "alice", "open-1")), ["alice opened as 1048576"]);
    assert_eq!(venue.run(&open_account(BOB, "bob", "open-1")), ["bob opened as 1048577"]);
    venue.money(account(&venue, "alice"), Transfer::Deposit, 1_000);
    venue
}

fn account(venue: &TestVenue, name: &str) -> AccountId {
    venue.replica.machine().account(&account_name(name)).expect("it is open")
}

/// Available and withheld.
fn cash(venue: &TestVenue, name: &str) -> (i128, i128) {
    venue.audit();
    venue.cash(account(venue, name))
}

fn set_status(venue: &mut TestVenue, account: AccountId, status: AccountStatus) -> Vec<String> {
    let overdraft = Overdraft::Refused;
    venue.run(&SetAccountStatus { account, status, overdraft, reserved: [0; 2], act: act() })
}

#[test]
fn money_moves_between_wallets_and_trading_accounts() {
    let mut venue = ledger();
    assert_eq!(venue.run(&transfer(ALICE, "a", "alice", "bob", 300)), ["a Immediate: 300, 700 left"]);
    assert_eq!(venue.run(&transfer(ALICE, "b", "alice", "2", 200)), ["b Immediate: 200, 500 left"]);
    assert_eq!(venue.run(&transfer(BOB, "c", "002", "alice", 50)), ["c Immediate: 50, 150 left"]);
    assert_eq!((cash(&venue, "alice"), cash(&venue, "bob")), ((550, 0), (300, 0)));
    assert_eq!(venue.cash(VAULT), (150, 0));
    let exchange = venue.replica.machine();
    assert_eq!(exchange.deposited(EUR).0, 1_000);
    assert_eq!(exchange.cash_balances().map(|(_, _, cash)| cash.available.0).sum::<i128>(), 1_000);
}

#[test]
fn a_refused_transfer_names_the_reason_and_the_leg() {
    let mut venue = ledger();
    for (at, (debit, credit, amount, expected)) in [
        ("bob", "alice", 5, "AccountNotPermitted (leg 1)"),
        ("alice", "carl", 5, "UnknownAccount (leg 2)"),
        ("alice", "99999999999999999999", 5, "UnknownAccount (leg 2)"),
        ("alice", "alice", 5, "Unbalanced (leg 2)"),
        ("alice", "bob", 1_001, "InsufficientFunds (leg 1)"),
        ("alice", "bob", 0, "OutOfRange"),
        ("alice", "bob", -5, "OutOfRange"),
        ("alice", "bob", i128::MAX, "OutOfRange"),
    ]
    .into_iter()
    .enumerate()
    {
        let id = format!("t{at}");
        assert_eq!(
            venue.run(&transfer(ALICE, &id, debit, credit, amount)),
            [format!("{id} refused: {expected}")]
        );
    }
    let other = TransferMoney { currency: CurrencyId(3), ..transfer(ALICE, "x", "alice", "bob", 5) };
    assert_eq!(venue.run(&other), ["x refused: UnknownCurrency"]);
    assert_eq!(cash(&venue, "alice"), (1_000, 0));
}

#[test]
fn a_request_is_executed_once_whoever_sends_it_again() {
    let mut venue = ledger();
    let pay = transfer(ALICE, "pay", "alice", "bob", 300);
    venue.run(&pay);
    assert_eq!(venue.run(&pay), ["pay repeated: 300"]);
    let from_colleague = TransferMoney { session: CAROL, client_seq: 77, ..pay };
    assert_eq!(venue.run(&from_colleague), ["pay repeated: 300"]);
    let changed = transfer(ALICE, "pay", "alice", "bob", 301);
    assert_eq!(venue.run(&changed), ["pay refused as before: IdReused"]);
    assert_eq!(venue.run(&open_account(ALICE, "more", "pay")), ["pay refused as before: IdReused"]);
    // Another participant has ids of its own.
    assert_eq!(venue.run(&transfer(BOB, "pay", "bob", "alice", 1)), ["pay Immediate: 1, 299 left"]);
    assert_eq!(cash(&venue, "alice"), (701, 0));
}

#[test]
fn a_refusal_is_final_under_its_id_unless_the_condition_passes() {
    let mut venue = ledger();
    let much = transfer(ALICE, "much", "alice", "bob", 2_000);
    assert_eq!(venue.run(&much), ["much refused: InsufficientFunds (leg 1)"]);
    venue.money(account(&venue, "alice"), Transfer::Deposit, 5_000);
    assert_eq!(venue.run(&much), ["much refused as before: InsufficientFunds (leg 1)"]);
    let pay = transfer(ALICE, "pay", "alice", "bob", 300);
    venue.kill_switch(HOUSE, Trading::Stopped);
    assert_eq!(venue.run(&pay), ["pay refused: ParticipantStopped"]);
    venue.kill_switch(HOUSE, Trading::Allowed);
    venue.verify(HOUSE, Verification::Pending);
    assert_eq!(venue.run(&pay), ["pay refused: NotVerified"]);
    venue.verify(HOUSE, Verification::Verified);
    assert_eq!(venue.run(&pay), ["pay Immediate: 300, 5700 left"]);
}

#[test]
fn a_hold_is_posted_in_part_or_voided_once() {
    let mut venue = ledger();
    assert_eq!(venue.run(&hold(transfer(ALICE, "h", "alice", "bob", 400), 0)), ["h Hold: 400, 600 left"]);
    assert_eq!(cash(&venue, "alice"), (600, 400));
    assert_eq!(
        venue.run(&resolve(ALICE, "p0", "h", HoldAction::Post, 401)),
        ["p0 refused: OutOfRange"],
        "more than is withheld"
    );
    assert_eq!(venue.run(&resolve(BOB, "p1", "h", HoldAction::Post, 0)), ["p1 refused: UnknownHold"]);
    let post = resolve(CAROL, "p2", "h", HoldAction::Post, 150);
    assert_eq!(venue.run(&post), ["h Post: 150 moved, 250 released"]);
    assert_eq!(venue.run(&post), ["p2 repeated: 150"]);
    assert_eq!((cash(&venue, "alice"), cash(&venue, "bob")), ((850, 0), (150, 0)));
    assert_eq!(venue.run(&resolve(ALICE, "p3", "h", HoldAction::Void, 0)), ["p3 refused: UnknownHold"]);
    // A participant that is stopped can still release money.
    venue.run(&hold(transfer(ALICE, "i", "alice", "bob", 400), 0));
    venue.kill_switch(HOUSE, Trading::Stopped);
    assert_eq!(
        venue.run(&resolve(ALICE, "p4", "i", HoldAction::Post, 0)),
        ["p4 refused: ParticipantStopped"]
    );
    assert_eq!(venue.run(&resolve(ALICE, "p4", "i", HoldAction::Void, 0)), ["i Void: 0 moved, 400 released"]);
}

#[test]
fn a_hold_expires_by_the_clock_of_the_log() {
    for (rules, at_once) in [(exchange::RULES, 10_000), (Rules(5), 100)] {
        let (mut venue, holds) =
            (ledger_under(rules, exchange::Limits { names: 32_768, ..LIMITS }), at_once + 50);
        venue.money(account(&venue, "alice"), Transfer::Deposit, holds as i128);
        for number in 0..holds {
            venue.send(&hold(transfer(ALICE, &format!("h{number}"), "alice", "bob", 1), 60));
        }
        assert_eq!(cash(&venue, "alice"), (1_000, holds as i128));
        venue.log.now = Nanos(venue.log.now.0 + 60_000_000_000);
        // Not all at once, so that no command waits long. But none can be posted any more.
        let events = venue.run(&resolve(ALICE, "p", &format!("h{}", holds - 1), HoldAction::Post, 0));
        assert_eq!(events.len(), at_once + 1);
        assert_eq!(events[0], "h0 Expire: 0 moved, 1 released");
        assert_eq!(events[at_once], "p refused: UnknownHold");
        assert_eq!(venue.run(&Tick {}).len(), 50);
        assert_eq!(cash(&venue, "alice"), (1_000 + holds as i128, 0));
    }
}

#[test]
fn the_legs_of_a_transfer_are_posted_together_or_not_at_all() {
    let mut venue = ledger();
    venue.run(&open_account(ALICE, "fee", "open-2"));
    let legs = |legs: &[(&str, i64)], id: &str| {
        let legs: Vec<TransferLeg> = legs
            .iter()
            .map(|(name, amount)| TransferLeg { account: account_name(name), amount: *amount })
            .collect();
        TransferLegs::new(ALICE, 9, cl_ord_id(id), EUR, &legs).expect("balanced")
    };
    let split = legs(&[("alice", -500), ("bob", 450), ("fee", 50)], "s");
    assert_eq!(venue.run(&split), ["s 1/3: -500", "s 2/3: +450", "s 3/3: +50"]);
    assert_eq!(venue.run(&split), ["s repeated: 500"]);
    assert_eq!(
        venue.run(&legs(&[("alice", -500), ("bob", -1), ("2", 501)], "t")),
        ["t refused: AccountNotPermitted (leg 2)"]
    );
    assert_eq!(
        venue.run(&legs(&[("alice", -400), ("fee", -51), ("2", 451)], "u")),
        ["u refused: InsufficientFunds (leg 2)"]
    );
    assert_eq!(
        venue.run(&legs(&[("alice", -400), ("2", 300), ("002", 100)], "v")),
        ["v refused: Unbalanced (leg 3)"]
    );
    assert_eq!((cash(&venue, "alice"), cash(&venue, "fee")), ((500, 0), (50, 0)));
}

#[test]
fn the_status_of_an_account_binds_transfers_and_orders() {
    let mut venue = ledger();
    let alice = account(&venue, "alice");
    set_status(&mut venue, alice, AccountStatus::ReceiveOnly);
    assert_eq!(venue.run(&transfer(ALICE, "a", "alice", "bob", 1)), ["a refused: AccountStatus (leg 1)"]);
    set_status(&mut venue, alice, AccountStatus::Frozen);
    venue.money(VAULT, Transfer::Deposit, 1_000_000);
    assert_eq!(venue.run(&transfer(BOB, "a", "2", "alice", 1)), ["a refused: AccountStatus (leg 2)"]);
    assert_eq!(set_status(&mut venue, alice, AccountStatus::Closed), ["refused: AccountInUse"]);
    venue.money(alice, Transfer::Withdrawal, 1_000);
    assert_eq!(set_status(&mut venue, alice, AccountStatus::Closed), ["AccountStatusChanged"]);
    assert_eq!(set_status(&mut venue, alice, AccountStatus::Open), ["refused: AccountStatus"]);
    // A hold for the account keeps it open.
    let bob = account(&venue, "bob");
    venue.run(&hold(transfer(BOB, "h", "2", "bob", 1), 0));
    assert_eq!(set_status(&mut venue, bob, AccountStatus::Closed), ["refused: AccountInUse"]);
    // Trading accounts have a status too.
    set_status(&mut venue, VAULT, AccountStatus::Frozen);
    let order = support::for_account(VAULT, support::order(BOB, "o", Side::Buy, 10, 100));
    assert_eq!(venue.run(&order), ["o refused: NotPermitted"]);
    set_status(&mut venue, VAULT, AccountStatus::Open);
    assert_eq!(venue.run(&order), ["o accepted"]);
}

#[test]
fn an_account_goes_below_zero_only_if_an_operator_allows_it() {
    let mut venue = ledger();
    let (account, status, overdraft) = (SAVINGS, AccountStatus::Open, Overdraft::Allowed);
    venue.run(&SetAccountStatus { account, status, overdraft, reserved: [0; 2], act: act() });
    assert_eq!(venue.run(&transfer(ALICE, "a", "1", "bob", 700)), ["a Immediate: 700, -700 left"]);
    let rule = AmountRule::UpToAvailable;
    let most = TransferMoney { rule, ..transfer(ALICE, "b", "1", "bob", 700) };
    assert_eq!(venue.run(&most), ["b refused: InsufficientFunds (leg 1)"]);
    let most = TransferMoney { rule, ..transfer(ALICE, "c", "alice", "bob", 5_000) };
    assert_eq!(venue.run(&most), ["c Immediate: 1000, 0 left"]);
    assert_eq!(cash(&venue, "bob"), (1_700, 0));
}

#[test]
fn forgotten_ids_need_the_word_of_the_gateways_index() {
    let mut venue = ledger_with(exchange::Limits { names: 8, resting_orders: 4, ..LIMITS });
    let first = transfer(ALICE, "first", "alice", "bob", 1);
    venue.run(&first);
    let number = venue.replica.position().seq;
    let held = hold(transfer(ALICE, "held", "alice", "bob", 5), 0);
    venue.run(&held);
    for at in 0..5 {
        venue.run(&transfer(ALICE, &format!("t{at}"), "alice", "bob", 1));
    }
    // The ids of both openings are forgotten with the next one.
    let next = transfer(ALICE, "next", "alice", "bob", 1);
    assert_eq!(venue.run(&next), ["next refused: IdUnchecked"]);
    let send = |venue: &mut TestVenue, body: TransferMoney, extension: LedgerIdCheck| {
        lines(&venue.send(&Extended { body, extension }))
    };
    let complete = LedgerIdCheck::unused_up_to(Seq(1 << 40));
    for at in 5..15 {
        let body = transfer(ALICE, &format!("t{at}"), "alice", "bob", 1);
        assert!(send(&mut venue, body, complete)[0].contains("Immediate"));
    }
    let found = LedgerIdCheck::first_used_by(number);
    assert_eq!(send(&mut venue, first, found), ["first refused as before: DuplicateClOrdId"]);
    let behind = LedgerIdCheck::unused_up_to(number);
    assert_eq!(send(&mut venue, next, behind), ["next refused: IdUnchecked"]);
    assert_eq!(venue.run(&held), ["held repeated: 5"], "the id of an open hold stays");
    assert_eq!(venue.replica.machine().holds().count(), 1);
}

#[test]
fn one_participant_cannot_take_all_places() {
    let limits = exchange::Limits { names: 8, resting_orders: 4, ..LIMITS };
    let mut venue = ledger_with(limits);
    let open = |venue: &mut TestVenue, session, prefix: &str| {
        let check = LedgerIdCheck::unused_up_to(Seq(u64::MAX >> 1));
        (0..200)
            .take_while(|number| {
                let name = format!("{prefix}{number}");
                let body = open_account(session, &name, &name);
                lines(&venue.send(&Extended { body, extension: check }))[0].contains("opened")
            })
            .count()
    };
    // 8 × 16 places, of which two are taken.
    assert_eq!(open(&mut venue, ALICE, "a"), 63);
    assert_eq!(open(&mut venue, BOB, "b"), 31);
}

/// Money of Alice's participant for an account of the cluster `paris`.
fn send(id: &str, debit: &str, amount: i128) -> SendMoney {
    SendMoney {
        session: ALICE,
        client_seq: 9,
        id: cl_ord_id(id),
        debit: account_name(debit),
        via: account_name("to-paris"),
        credit: account_name("pierre"),
        amount: Money(amount),
        currency: EUR,
        code: 0,
        reserved: [0; 4],
        reference: [0; 16],
    }
}

fn end_of_sent(session: SessionId, id: &str, sent: &str, action: HoldAction) -> ResolveSent {
    let (id, sent, participant) = (cl_ord_id(id), cl_ord_id(sent), HOUSE);
    ResolveSent { session, client_seq: 9, id, participant, sent, action, reason: 0, reserved: [0; 2] }
}

/// Bob's participant carries money to the cluster `paris`.
fn with_paris() -> TestVenue {
    let mut venue = ledger();
    venue.run(&open_account(BOB, "to-paris", "open-2"));
    let refused = ["s0 refused: AccountNotPermitted (leg 2)"];
    assert_eq!(venue.run(&send("s0", "alice", 1)), refused, "any client can open an account of this name");
    let account = account(&venue, "to-paris");
    let (status, overdraft) = (AccountStatus::Open, Overdraft::Allowed);
    venue.run(&SetAccountStatus { account, status, overdraft, reserved: [0; 2], act: act() });
    venue
}

#[test]
fn money_for_another_cluster_stays_withheld_until_its_coordinator_ends_it() {
    let mut venue = with_paris();
    assert_eq!(venue.run(&send("s1", "alice", 300)), ["s1 sent to pierre: 300, 700 left"]);
    assert_eq!(venue.run(&send("s1", "alice", 300)), ["s1 repeated: 300"]);
    assert_eq!(venue.run(&resolve(ALICE, "v", "s1", HoldAction::Void, 0)), ["v refused: UnknownHold"]);
    let by_sender = end_of_sent(ALICE, "w", "s1", HoldAction::Void);
    assert_eq!(venue.run(&by_sender), ["w refused: AccountNotPermitted"]);
    venue.log.now = Nanos(venue.log.now.0 + 1_000_000 * Nanos::SECOND.0);
    venue.run(&Tick {});
    assert_eq!(cash(&venue, "alice"), (700, 300));
    let post = end_of_sent(BOB, "p", "s1", HoldAction::Post);
    assert_eq!(venue.run(&post), ["s1 Post: 300 moved, 0 released", "p: Post of s1"]);
    assert_eq!(venue.run(&post), ["p repeated: 300"]);
    assert_eq!(venue.run(&end_of_sent(BOB, "q", "s1", HoldAction::Void)), ["q refused: UnknownHold"]);
    assert_eq!((cash(&venue, "alice"), cash(&venue, "to-paris")), ((700, 0), (300, 0)));
    venue.run(&send("s2", "alice", 100));
    let void = end_of_sent(BOB, "r", "s2", HoldAction::Void);
    assert_eq!(venue.run(&void), ["s2 Void: 0 moved, 100 released", "r: Void of s2"]);
    assert_eq!(cash(&venue, "alice"), (700, 0));
}

#[test]
fn a_post_is_never_refused_for_the_status_of_accounts_or_participants() {
    let mut venue = with_paris();
    venue.run(&send("s1", "alice", 300));
    for name in ["alice", "to-paris"] {
        let account = account(&venue, name);
        set_status(&mut venue, account, AccountStatus::Frozen);
    }
    for participant in [HOUSE, BANK] {
        venue.kill_switch(participant, Trading::Stopped);
        venue.verify(participant, Verification::Pending);
    }
    let post = end_of_sent(BOB, "p", "s1", HoldAction::Post);
    assert_eq!(venue.run(&post), ["s1 Post: 300 moved, 0 released", "p: Post of s1"]);
}

/// Moves an account to `paris`.
fn move_away(venue: &mut TestVenue, name: &str) -> Vec<String> {
    let (account, via) = (account(venue, name), account_name("to-paris"));
    venue.run(&MoveAccount { account, via, act: act() })
}

/// The id in this line about money that follows an account.
fn forwarded(line: &str) -> String {
    let (id, _) = line.split_once(' ').expect("the id comes first");
    assert!(id.starts_with("~>F"), "{line}");
    id.to_owned()
}

#[test]
fn the_money_of_a_moved_account_follows_it_and_so_does_each_later_credit() {
    let mut venue = with_paris();
    assert_eq!(move_away(&mut venue, "to-paris"), ["refused: NotPermitted"]);
    let moved = move_away(&mut venue, "alice");
    let first = forwarded(&moved[0]);
    assert_eq!(moved, [format!("{first} sent to alice: 1000, 0 left"), "AccountMoved".to_owned()]);
    let bob = account(&venue, "bob");
    venue.money(bob, Transfer::Deposit, 100);
    let credited = venue.run(&transfer(BOB, "a", "bob", "alice", 40));
    let second = forwarded(&credited[1]);
    assert_ne!(first, second);
    assert_eq!(
        credited,
        ["a Immediate: 40, 60 left".to_owned(), format!("{second} sent to alice: 40, 0 left")]
    );
    assert_eq!(cash(&venue, "alice"), (0, 1_040));
    // What the other cluster refuses comes back, and is sent when the account is moved again.
    let void = venue.run(&end_of_sent(BOB, "v", &first, HoldAction::Void));
    assert_eq!(void, [format!("{first} Void: 0 moved, 1000 released"), format!("v: Void of {first}")]);
    assert_eq!(cash(&venue, "alice"), (1_000, 40));
    venue.run(&end_of_sent(BOB, "p", &second, HoldAction::Post));
    assert_eq!(move_away(&mut venue, "alice").len(), 2);
    assert_eq!((cash(&venue, "alice"), cash(&venue, "to-paris")), ((0, 1_000), (40, 0)));
}

#[test]
fn a_moved_account_refuses_to_pay_and_names_its_cluster_each_time() {
    let mut venue = with_paris();
    move_away(&mut venue, "alice");
    let pay = transfer(ALICE, "pay", "alice", "bob", 1);
    for expected in ["pay refused: AccountMoved (leg 1)", "pay refused as before: AccountMoved (leg 1)"] {
        let events = venue.send(&pay);
        assert_eq!(lines(&events), [expected]);
        assert_eq!(events[0].more, Some(support::OwnedExtension::MovedTo(account_name("to-paris"))));
    }
    let own = transfer(ALICE, "~>1", "alice", "bob", 1);
    assert_eq!(venue.run(&own), ["~>1 refused: OutOfRange"], "such ids are the exchange's");
    let alice = account(&venue, "alice");
    set_status(&mut venue, alice, AccountStatus::Open);
    venue.money(alice, Transfer::Deposit, 5);
    assert_eq!(venue.run(&transfer(ALICE, "home", "alice", "bob", 5)), ["home Immediate: 5, 0 left"]);
}

#[test]
fn money_does_not_go_round_between_two_clusters_that_both_send_an_account_away() {
    let mut venue = with_paris();
    move_away(&mut venue, "alice");
    let followed = TransferMoney { code: 1, ..transfer(BOB, "f", "to-paris", "alice", 5) };
    assert_eq!(venue.run(&followed), ["f refused: AccountStatus (leg 2)"]);
    let ordinary = TransferMoney { code: 0, ..transfer(BOB, "o", "to-paris", "alice", 5) };
    assert_eq!(venue.run(&ordinary).len(), 2, "it is sent back to where the account is");
    // While no money can be sent there, the account receives none.
    let paris = account(&venue, "to-paris");
    set_status(&mut venue, paris, AccountStatus::Frozen);
    assert_eq!(venue.run(&transfer(CAROL, "c", "1", "alice", 5)), ["c refused: AccountStatus (leg 2)"]);
}

#[test]
fn rules_3_have_the_ledger_rules_4_other_clusters_and_rules_5_accounts_that_move() {
    const REFUSED: [&str; 1] = ["refused: OutOfRange"];
    assert_eq!(venue_under(Rules(2), LIMITS, funds).run(&open_account(ALICE, "early", "e")), REFUSED);
    assert_eq!(ledger_under(Rules(3), LIMITS).run(&send("s", "alice", 1)), REFUSED);
    let mut venue = ledger_under(Rules(4), LIMITS);
    assert_eq!(venue.run(&send("s", "alice", 1)), ["s refused: UnknownAccount (leg 2)"]);
    assert_eq!(move_away(&mut venue, "alice"), REFUSED);
    assert_eq!(move_away(&mut ledger_under(Rules(5), LIMITS), "alice"), ["refused: AccountNotPermitted"]);
}

#[test]
fn a_currency_has_up_to_18_decimals_from_rules_6_on() {
    let mut venue = ledger_under(Rules(5), LIMITS);
    let (currency, code) = (CurrencyId(2), exchange_messages::CurrencyCode::new(b"ETH").unwrap());
    let define = |decimals| DefineCurrency { currency, decimals, reserved: [0; 5], code };
    assert_eq!(venue.run(&define(13)), ["refused: OutOfRange"]);
    venue.run(&RulesVersion { rules: Rules(6), reserved: [0; 4] });
    assert_eq!(venue.run(&define(19)), ["refused: OutOfRange"]);
    assert_eq!(venue.run(&define(18)), ["CurrencyDefined"]);
    // The value of the largest order must fit 128 bits.
    for (price_decimals, expected) in [(5, "refused: InstrumentRefused"), (6, "InstrumentDefined")] {
        let mut terms = support::define(exchange_messages::InstrumentId(2), b"FINE").terms;
        funds(&mut terms);
        (terms.currency, terms.price_decimals) = (currency, price_decimals);
        assert_eq!(venue.run(&DefineInstrument { terms }), [expected]);
    }
}

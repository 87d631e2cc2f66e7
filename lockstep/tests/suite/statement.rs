//! `lockstep statement` as a process: the postings of an account add up, and name their frames.

use crate::log::Log;
use cluster::AdminCommand;
use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::batch::{Action, BatchWriter, Leg, Operation, Reverses, ValueDate};
use exchange_messages::command::LedgerBatch;
use exchange_messages::command::*;
use exchange_messages::strings::AddString;
use exchange_messages::terms::*;
use exchange_messages::{
    AccountId, AccountName, AttachmentKind, ClOrdId, CurrencyCode, CurrencyId, InstrumentId, Money,
    ParticipantId, ParticipantName, Price, Qty, Symbol, batch,
};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use wire::command::*;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Nanos, OperatorName, ReasonText, Rules, SessionId};

const USD: CurrencyId = CurrencyId(1);
const AMZN: InstrumentId = InstrumentId(1);

fn name(text: &str) -> AccountName {
    AccountName::new(text.as_bytes()).unwrap()
}

fn id(text: &str) -> ClOrdId {
    ClOrdId::new(text.as_bytes()).unwrap()
}

fn transfer(
    at: SessionId,
    text: &str,
    [debit, credit]: [&str; 2],
    cents: i128,
    mode: TransferMode,
) -> TransferMoney {
    TransferMoney {
        session: at,
        client_seq: 9,
        id: id(text),
        debit: name(debit),
        credit: name(credit),
        amount: Money(cents),
        currency: USD,
        code: 0,
        mode,
        rule: AmountRule::Exact,
        reserved: [0; 2],
        timeout: 0,
        reference: [0; 16],
    }
}

/// Two participants, each with a trading account, deposit, trade, and send each other money.
fn bank(directory: &Path) -> PathBuf {
    let (mut bank, log) = open_bank(directory);
    bank.journal.sync_now().unwrap();
    log
}

/// The same log, which can be continued.
fn open_bank(directory: &Path) -> (Log, PathBuf) {
    let (mut bank, log) = Log::create(directory);
    let act =
        OperatorAction { by: OperatorName::new(b"anna").unwrap(), why: ReasonText::new(b"wire 17").unwrap() };
    bank.push(&RulesVersion { rules: Rules(4), reserved: [0; 4] });
    bank.push(&DefineCurrency {
        currency: USD,
        decimals: 2,
        reserved: [0; 5],
        code: CurrencyCode::new(b"USD").unwrap(),
    });
    let mut terms = InstrumentTerms::plain(AMZN, Symbol::new(b"AMZN").unwrap(), 2, Price(1), Qty(1));
    (terms.checks, terms.currency, terms.taker_fee) = (Checks::Funds, USD, 10_000);
    bank.push(&DefineInstrument { terms });
    for number in [1, 2] {
        let (participant, account, session) = (ParticipantId(number), AccountId(number), SessionId(number));
        let name = ParticipantName::new(format!("P{number}").as_bytes()).unwrap();
        bank.push(&DefineParticipant { participant, reserved: [0; 4], name });
        bank.push(&DefineAccount { account, participant });
        bank.push(&AssignSession { session, participant });
        bank.push(&SessionLogon {
            session,
            client_seq: 1,
            reset: ResetSeqNums::No,
            numbers: SequenceNumberRequest::Unasked,
            cancel: Default::default(),
        });
        let (direction, amount) = (Transfer::Deposit, Money(100_000));
        bank.push(&MoveMoney { account, currency: USD, direction, reserved: 0, amount, act });
    }
    let (first, second) = (SessionId(1), SessionId(2));
    bank.push(&MoveShares {
        account: AccountId(2),
        instrument: AMZN,
        direction: Transfer::Deposit,
        reserved: [0; 7],
        qty: Qty(10),
        act,
    });
    bank.push(&OpenAccount { session: first, client_seq: 2, name: name("alice"), request: id("open") });
    bank.push(&transfer(first, "t1", ["1", "alice"], 30_000, TransferMode::Immediate));
    bank.push(&transfer(first, "h1", ["alice", "2"], 5_000, TransferMode::Hold));
    bank.push(&ResolveHold {
        session: first,
        client_seq: 9,
        id: id("p1"),
        hold: id("h1"),
        amount: Money(2_000),
        action: HoldAction::Post,
        reserved: [0; 7],
    });
    let order = |session: SessionId, text: &str, side| NewOrder {
        session,
        client_seq: 9,
        terms: Terms::limit(AMZN, side, Price(5_000), Qty(3)),
        cl_ord_id: id(text),
        account: AccountId(session.0),
    };
    bank.push(&order(second, "s", Side::Sell));
    bank.push(&order(first, "b", Side::Buy));
    bank.push(&BustTrade { trade: exchange_messages::TradeId(1), act });
    (bank, log)
}

fn statement(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_lockstep")).arg("statement").args(arguments).output().unwrap()
}

fn document(arguments: &[&str]) -> Value {
    let output = statement(&[arguments, &["--json"]].concat());
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Amount, balance and causes of each posting.
fn postings(document: &Value) -> Vec<[String; 3]> {
    let postings = document["postings"].as_array().unwrap().iter();
    let causes = |posting: &Value| {
        let causes = posting["causes"].as_array().unwrap().iter().map(|cause| cause.as_str().unwrap());
        causes.collect::<Vec<_>>().join("; ")
    };
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    postings.map(|posting| [text(&posting["amount"]), text(&posting["balance"]), causes(posting)]).collect()
}

#[test]
fn every_change_of_a_balance_has_its_cause_and_its_frame() {
    let directory = tempfile::tempdir().unwrap();
    let log = bank(directory.path());
    let log = log.to_str().unwrap();
    let alice = document(&["alice", "usd", log]);
    assert_eq!(
        postings(&alice),
        [["300.00", "300.00", "transfer t1 from 1"], ["-20.00", "280.00", "held transfer h1 to 2"]]
    );
    assert_eq!([&alice["opening"]["balance"], &alice["closing"]["balance"]], ["0.00", "280.00"]);
    let first = document(&["1", "USD", log]);
    assert_eq!(
        postings(&first),
        [
            ["1000.00", "1000.00", "deposit by anna: wire 17"],
            ["-300.00", "700.00", "transfer t1 to alice"],
            ["-151.50", "548.50", "trade 1: bought 3 AMZN at 50.00"],
            ["151.50", "700.00", "trade 1 was busted by anna: wire 17"],
        ]
    );
    assert_eq!(first["log"], alice["log"], "both have executed the same frames");

    // A part of the past begins with the balance before it.
    let since = first["postings"][1]["time"].as_str().unwrap();
    let next = first["postings"][2]["time"].as_str().unwrap();
    let part = document(&["1", "USD", log, "--from", since, "--before", next]);
    assert_eq!(postings(&part), postings(&first)[1..2]);
    assert_eq!([&part["opening"]["balance"], &part["closing"]["balance"]], ["1000.00", "700.00"]);
    let later = document(&["1", "USD", log, "--from", next]);
    assert_eq!((&later["opening"], postings(&later)), (&part["closing"], postings(&first)[2..].to_vec()));

    let text = statement(&["1", "USD", log]);
    let text = String::from_utf8(text.stdout).unwrap();
    assert!(text.contains("trade 1 was busted") && text.contains("closing balance 700.00"), "{text}");
}

#[test]
fn an_unknown_account_is_refused_by_name() {
    let directory = tempfile::tempdir().unwrap();
    let log = bank(directory.path());
    for account in ["carol", "7"] {
        let output = statement(&[account, "USD", log.to_str().unwrap()]);
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && error.contains(&format!("no account \"{account}\"")), "{error}");
    }
}

/// A transfer of a batch.
fn operation(text: &str, [debit, credit]: [&str; 2], cents: i128) -> batch::Transfer {
    batch::Transfer {
        id: id(text),
        debit: name(debit),
        credit: name(credit),
        amount: Money(cents),
        currency: USD,
        code: 0,
        mode: TransferMode::Immediate,
        rule: AmountRule::Exact,
        reserved: [0; 2],
        timeout: 0,
        reference: [0; 16],
    }
}

fn push_batch(log: &mut Log, operations: &[(Action<'_>, &AttachmentBuffer)]) {
    let (mut writer, mut attached) = (BatchWriter::default(), AttachmentBuffer::default());
    operations.iter().for_each(|(action, details)| writer.push(&Operation::new(*action, details.get())));
    writer.attach_to(&mut attached);
    let body = LedgerBatch { session: SessionId(1), client_seq: 9, token: 1 };
    log.push_command(&AdminCommand::of(&body).with(attached.get()));
}

#[test]
fn each_transfer_of_a_batch_is_a_posting_with_its_details() {
    let directory = tempfile::tempdir().unwrap();
    let (mut bank, log) = open_bank(directory.path());
    bank.push(&RulesVersion { rules: Rules(6), reserved: [0; 4] });
    let none = AttachmentBuffer::default();
    let mut described = AttachmentBuffer::of(&ValueDate { at: Nanos(86_400 * Nanos::SECOND.0) });
    described.add_bytes(AttachmentKind::Metadata, r#"{"for":"café"}"#.as_bytes());
    // They cancel out, so the frame does not change the balance.
    let there = operation(r#"it's "\"#, ["1", "alice"], 500);
    let back = batch::Transfer { id: ClOrdId::of_reversal(there.id), ..operation("-", ["alice", "1"], 500) };
    let reverses = AttachmentBuffer::of(&Reverses { original: there.id });
    push_batch(&mut bank, &[(Action::Transfer(&there), &none), (Action::Transfer(&back), &reverses)]);
    let reference = 0xabc_u128.to_be_bytes();
    let hold = batch::Transfer {
        mode: TransferMode::Hold,
        code: 7,
        reference,
        ..operation("h2", ["alice", "2"], 300)
    };
    push_batch(&mut bank, &[(Action::Transfer(&hold), &described)]);
    let post = batch::Resolve {
        id: id("p2"),
        hold: hold.id,
        amount: Money(0),
        action: HoldAction::Post,
        reserved: [0; 7],
    };
    let mut with_legs = described.clone();
    let legs = [("1", -100), ("alice", 100)]
        .map(|(account, cents)| Leg { account: name(account), amount: Money(cents) });
    with_legs.add_bytes(AttachmentKind::Legs, zerocopy::IntoBytes::as_bytes(&legs));
    let legs = batch::Legs { id: id("l"), currency: USD, code: 7, reference };
    push_batch(&mut bank, &[(Action::Resolve(&post), &none), (Action::Legs(&legs), &with_legs)]);
    bank.journal.sync_now().unwrap();

    let alice = document(&["alice", "USD", log.to_str().unwrap()]);
    assert_eq!(
        postings(&alice)[2..],
        [
            ["5.00", "285.00", r#"transfer it's "\ from 1"#],
            ["-5.00", "280.00", &format!("transfer {} to 1", back.id)],
            ["-3.00", "277.00", "held transfer h2 to 2"],
            ["1.00", "278.00", "leg 2 of 2 of transfer l"],
        ]
    );
    assert_eq!(alice["postings"][3]["reverses"], alice["postings"][2]["transaction_id"]);
    for posting in &alice["postings"].as_array().unwrap()[4..] {
        assert_eq!(
            json!(["code", "reference", "value_date", "metadata"].map(|field| &posting[field])),
            json!([7, format!("{:032x}", 0xabc), "1970-01-02T00:00:00.000000000Z", { "for": "café" }])
        );
    }
    assert_eq!(alice["closing"]["balance"], "278.00");
}

#[test]
fn postings_are_written_before_the_log_is_read_to_its_end() {
    const TRANSFERS: usize = 2_000;
    let directory = tempfile::tempdir().unwrap();
    let (mut bank, log) = open_bank(directory.path());
    for nth in 0..TRANSFERS {
        bank.push(&transfer(SessionId(1), &format!("n{nth}"), ["1", "alice"], 1, TransferMode::Immediate));
    }
    // No engine executes this frame, so a statement that is written at the end has no line at all.
    bank.push(&RulesVersion { rules: Rules(u32::MAX), reserved: [0; 4] });
    bank.journal.sync_now().unwrap();
    let output = statement(&["alice", "USD", log.to_str().unwrap()]);
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(text.matches("transfer n").count(), TRANSFERS);
    assert!(!output.status.success() && !text.contains("closing balance"));
}

#[test]
fn a_deposit_has_its_whole_id_with_invisible_characters_escaped() {
    const ID: &str = "wire \u{202e}4711\u{e0041}";
    let directory = tempfile::tempdir().unwrap();
    let (mut bank, log) = open_bank(directory.path());
    bank.push(&RulesVersion { rules: Rules(6), reserved: [0; 4] });
    let mut attached =
        AttachmentBuffer::of(&batch::MovementId { id: ClOrdId::key_of(ID.as_bytes()).unwrap() });
    attached.add_string(ID.as_bytes());
    let (direction, amount, act) = (Transfer::Deposit, Money(1), OperatorAction::default());
    let deposit = MoveMoney { account: AccountId(1), currency: USD, direction, reserved: 0, amount, act };
    bank.push_command(&AdminCommand::of(&deposit).with(attached.get()));
    bank.journal.sync_now().unwrap();
    let arguments = ["1", "USD", log.to_str().unwrap(), "--json"];
    let [table, json] = [3, 4].map(|count| String::from_utf8(statement(&arguments[..count]).stdout).unwrap());
    for text in [&table, &json] {
        assert!(text.is_ascii() && text.contains("wire \\u202e4711\\udb40\\udc41"), "{text}");
    }
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!([&json["postings"][4]["movement_id"], &json["postings"][4]["transaction_id"]], [ID; 2]);
}

#[test]
fn the_trade_of_an_auction_comes_before_the_transfer_that_spends_its_proceeds_in_the_same_frame() {
    let directory = tempfile::tempdir().unwrap();
    let (mut bank, log) = open_bank(directory.path());
    bank.push(&RulesVersion { rules: Rules(6), reserved: [0; 4] });
    let bands = Bands { reference: Price(5_000), ..Bands::default() };
    let set = SetBands { instrument: AMZN, reserved: [0; 4], bands, act: OperatorAction::default() };
    let controls =
        PriceControls { dynamic_corridor: Corridor(100), interruption_ms: 1, ..PriceControls::default() };
    bank.push_command(&AdminCommand::of_with(&set, &controls));
    for (number, side) in [(2, Side::Sell), (1, Side::Buy)] {
        let (session, account) = (SessionId(number), AccountId(number));
        let terms = Terms::limit(AMZN, side, Price(6_000), Qty(3));
        bank.push(&NewOrder { session, client_seq: 9, terms, cl_ord_id: id("far"), account });
    }
    let spend = transfer(SessionId(2), "spend", ["2", "alice"], 110_000, TransferMode::Immediate);
    bank.push_at(Nanos::SECOND, &AdminCommand::of(&spend));
    bank.journal.sync_now().unwrap();
    let all = postings(&document(&["2", "USD", log.to_str().unwrap()]));
    assert_eq!(all.last().unwrap()[2], "transfer spend to alice");
    assert!(all.iter().all(|[_, balance, _]| !balance.starts_with('-')), "{all:?}");
}

//! The details of transfers in the reports, and money with 18 decimals.

use crate::history::ExchangeHistory;
use crate::queries::{ask, columns, python, query, write};
use exchange_messages::batch::{
    Action, BatchWriter, CompactEvents, Leg, MovementId, Operation, Reverses, ValueDate,
};
use exchange_messages::command::{
    DefineCurrency, DefineInstrument, LedgerBatch, MoveMoney, MoveShares, NewOrder, TransferMoney,
};
use exchange_messages::strings::AddString;
use exchange_messages::terms::{Checks, HoldAction, InstrumentTerms, Side, Transfer};
use exchange_messages::{
    AccountId, AttachmentKind, ClOrdId, Command, CommandKind, CurrencyCode, CurrencyId, InstrumentId, Money,
    Price, Qty, Symbol, batch,
};
use follower::View as _;
use persist::Reader;
use reporter::parts::StoreProgress;
use reporter::{Reporter, Settings};
use serde_json::json;
use test_exchange::support::{
    ALICE, BOB, account_name, cl_ord_id, hold, order, resolve, transfer, with_terms,
};
use wire::command::RulesVersion;
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Event, Nanos, Rules};
use zerocopy::IntoBytes;

const METADATA: &str = r#"{"for":"café"}"#;
const REFERENCE: &str = "00000000000000000000000000000abc";
const ETH: CurrencyId = CurrencyId(3);

fn activate(history: &mut ExchangeHistory, rules: u32) {
    history.execute_with(
        CommandKind::RulesVersion as u8,
        RulesVersion { rules: Rules(rules), reserved: [0; 4] }.as_bytes(),
        wire::Attachments::NONE,
    );
}

fn send(history: &mut ExchangeHistory, action: Action<'_>, details: &AttachmentBuffer) {
    let (mut writer, mut attached) = (BatchWriter::default(), AttachmentBuffer::default());
    writer.push(&Operation::new(action, details.get()));
    writer.attach_to(&mut attached);
    let body = LedgerBatch { session: ALICE, client_seq: 9, token: 1 };
    history.execute_with(CommandKind::LedgerBatch as u8, body.as_bytes(), attached.get());
}

fn send_as_operation(history: &mut ExchangeHistory, command: Command<'_>, details: &AttachmentBuffer) {
    send(history, Action::of_command(&command).unwrap(), details);
}

fn state_after(reporter: &mut Reporter, events: &[Vec<u8>]) -> Vec<u8> {
    events.iter().for_each(|bytes| reporter.handle(&Event::read(bytes).unwrap()).unwrap());
    let mut state = Vec::new();
    reporter.save(&mut state);
    state
}

/// Two holds are open at its end: one from before rules 6, whose post has no label, and one with a value date and metadata.
fn history_with_open_holds() -> (ExchangeHistory, AttachmentBuffer) {
    let mut history = ExchangeHistory::under(Rules(5));
    let labelled = |id| TransferMoney {
        code: 7,
        reference: 0xabc_u128.to_be_bytes(),
        ..hold(transfer(ALICE, id, "1", "3", 100), 0)
    };
    history.execute([labelled("old").into()]);
    activate(&mut history, 6);
    let mut described = AttachmentBuffer::of(&ValueDate { at: Nanos(86_400 * Nanos::SECOND.0) });
    described.add_bytes(AttachmentKind::Metadata, METADATA.as_bytes());
    send_as_operation(&mut history, Command::TransferMoney(&labelled("new")), &described);
    (history, described)
}

#[test]
fn the_details_of_a_request_are_in_the_rows_of_its_legs_and_of_its_post() {
    let Some(python) = python() else { return };
    let (mut history, mut described) = history_with_open_holds();
    let none = AttachmentBuffer::default();
    for (id, hold) in [("p1", "old"), ("p2", "new")] {
        send_as_operation(
            &mut history,
            Command::ResolveHold(&resolve(ALICE, id, hold, HoldAction::Post, 0)),
            &none,
        );
    }
    let legs = [("1", -5), ("3", 5)]
        .map(|(account, amount)| Leg { account: account_name(account), amount: Money(amount) });
    described.add_bytes(AttachmentKind::Legs, legs.as_bytes());
    let (id, reference) = (cl_ord_id(r#"o'legs""#), 0xabc_u128.to_be_bytes());
    send(
        &mut history,
        Action::Legs(&batch::Legs { id, currency: CurrencyId(1), code: 7, reference }),
        &described,
    );
    let mut reverses = AttachmentBuffer::of(&Reverses { original: id });
    reverses.add_bytes(AttachmentKind::Metadata, b"\xff!");
    let reversal = TransferMoney { id: ClOrdId::of_reversal(id), ..transfer(ALICE, "-", "2", "3", 5) };
    send_as_operation(&mut history, Command::TransferMoney(&reversal), &reverses);
    (0..3).for_each(|_| history.pause());
    activate(&mut history, 6);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());

    let select = "SELECT client_transfer, code, reference, epoch(value_date)::INT, metadata, reverses, exact \
                  FROM 'reports/transfers/*/*.parquet' WHERE client_transfer IS NOT NULL AND account = 3 ORDER BY log_event";
    assert_eq!(
        ask(&python, directory.path(), &[select.to_owned()])[0],
        json!([
            ["old", 7, REFERENCE, null, null, null, null],
            ["new", 7, REFERENCE, 86_400, METADATA, null, null],
            [id.to_string(), 7, REFERENCE, 86_400, METADATA, null, null],
            [
                reversal.id.to_string(),
                null,
                null,
                null,
                "\u{fffd}!",
                id.to_string(),
                r#"{"metadata":"ff21"}"#
            ],
        ])
    );
}

#[test]
fn each_transfer_of_a_compact_event_has_its_rows_also_if_a_file_is_full_after_the_first() {
    let Some(python) = python() else { return };
    let (mut history, _) = history_with_open_holds();
    for batch in 0..20 {
        let (mut writer, mut attached) =
            (BatchWriter::default(), AttachmentBuffer::of(&CompactEvents { is_wanted: 1 }));
        for at in 0..60 {
            let transfer = transfer(ALICE, &format!("c{batch}-{at}"), "1", "3", 1);
            let action = Action::of_command(&Command::TransferMoney(&transfer)).unwrap();
            writer.push(&Operation::new(action, wire::Attachments::NONE));
        }
        writer.attach_to(&mut attached);
        let body = LedgerBatch { session: ALICE, client_seq: 9, token: 1 };
        history.execute_with(CommandKind::LedgerBatch as u8, body.as_bytes(), attached.get());
    }
    (0..3).for_each(|_| history.pause());
    activate(&mut history, 6);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());
    let select = "SELECT count(*)::INT, count(DISTINCT client_transfer)::INT, count(DISTINCT log_event)::INT, \
                  count(DISTINCT (log_event, filename))::INT, count(DISTINCT filename) > 1 \
                  FROM read_parquet('reports/transfers/*/*.parquet', filename = true) WHERE client_transfer LIKE 'c%-%'";
    assert_eq!(
        ask(&python, directory.path(), &[select.to_owned()])[0],
        json!([[2_400, 1_200, 20, 20, true]])
    );
}

#[test]
fn a_checkpoint_has_the_details_of_open_holds() {
    let (mut history, _) = history_with_open_holds();
    let saved_at = history.events.len();
    let post = resolve(ALICE, "post", "new", HoldAction::Post, 0);
    send_as_operation(&mut history, Command::ResolveHold(&post), &AttachmentBuffer::default());
    let new = || {
        Reporter::new(
            &Settings { cluster: 7, open_orders: 64, trades: 64, rows: 400 },
            StoreProgress::default(),
        )
    };
    let (mut running, mut restored) = (new(), new());
    restored.restore(&mut Reader::new(&state_after(&mut running, &history.events[..saved_at]))).unwrap();
    let state = state_after(&mut restored, &history.events[saved_at..]);
    assert_eq!(state, state_after(&mut running, &history.events[saved_at..]));
    assert_eq!(
        state.windows(METADATA.len()).filter(|bytes| *bytes == METADATA.as_bytes()).count(),
        2,
        "in both rows of the post"
    );
}

#[test]
fn money_with_18_decimals_is_reconciled_to_the_last_digit() {
    let Some(python) = python() else { return };
    let mut history = ExchangeHistory::new();
    let mut run = |kind: CommandKind, body: &[u8], attached: &AttachmentBuffer| {
        history.execute_with(kind as u8, body, attached.get());
    };
    let (none, act, direction) = (AttachmentBuffer::default(), OperatorAction::default(), Transfer::Deposit);
    let (instrument, code) = (InstrumentId(5), CurrencyCode::new(b"ETH").unwrap());
    run(
        CommandKind::DefineCurrency,
        DefineCurrency { currency: ETH, decimals: 18, reserved: [0; 5], code }.as_bytes(),
        &none,
    );
    let plain = InstrumentTerms::plain(instrument, Symbol::new(b"GAS").unwrap(), 9, Price(1), Qty(1));
    let terms = InstrumentTerms { checks: Checks::Funds, currency: ETH, taker_fee: 2_507, ..plain };
    run(CommandKind::DefineInstrument, DefineInstrument { terms }.as_bytes(), &none);
    let deposit = MoveMoney {
        account: AccountId(3),
        currency: ETH,
        direction,
        reserved: 0,
        amount: Money(10_i128.pow(24) + 1),
        act,
    };
    run(
        CommandKind::MoveMoney,
        deposit.as_bytes(),
        &AttachmentBuffer::of(&MovementId { id: cl_ord_id("wire-17") }),
    );
    let shares =
        MoveShares { account: AccountId(1), instrument, direction, reserved: [0; 7], qty: Qty(10), act };
    run(CommandKind::MoveShares, shares.as_bytes(), &none);
    for (account, session, side, qty) in [(1, ALICE, Side::Sell, 9), (3, BOB, Side::Buy, 7)] {
        let order = with_terms(order(session, &format!("o{account}"), side, qty, 1_001), |terms| {
            terms.instrument = instrument;
        });
        run(CommandKind::NewOrder, NewOrder { account: AccountId(account), ..order }.as_bytes(), &none);
    }
    (0..3).for_each(|_| history.pause());
    activate(&mut history, 6);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());

    let queries = [
        query("tables"),
        query("settings"),
        query("reconcile money"),
        "SELECT movement_id, precise(amount, exact, 'amount') FROM transfers WHERE currency = 'ETH'",
        "SELECT precise(fees, exact, 'fees') FROM orders WHERE side = 'buy'",
    ];
    let answers = ask(&python, directory.path(), &queries.map(str::to_owned));
    assert_eq!(answers[2], json!([]));
    assert_eq!(columns(&answers[3], &[0, 1]), [["wire-17", "1000000.000000000000000001"]]);
    assert_eq!(columns(&answers[4], &[0]), [["0.000000017566549"]]);
}

#[test]
fn ids_of_any_length_and_script_are_in_the_tables_after_a_checkpoint_and_thousands_of_others() {
    let Some(python) = python() else { return };
    let with_string = |string: &str| {
        let mut attached = AttachmentBuffer::default();
        attached.add_string(string.as_bytes());
        (ClOrdId::key_of(string.as_bytes()).unwrap(), attached)
    };
    let place = |history: &mut ExchangeHistory, id: &str, (account, session, side)| {
        let (cl_ord_id, attached) = with_string(id);
        let new = with_terms(order(session, "-", side, 1, 1_000), |terms| terms.instrument = InstrumentId(5));
        let new = NewOrder { cl_ord_id, account: AccountId(account), ..new };
        history.execute_with(CommandKind::NewOrder as u8, new.as_bytes(), attached.get());
    };
    let mut history = ExchangeHistory::new();
    let terms = InstrumentTerms::plain(InstrumentId(5), Symbol::new(b"LONG").unwrap(), 2, Price(1), Qty(1));
    history.execute_with(
        CommandKind::DefineInstrument as u8,
        DefineInstrument { terms }.as_bytes(),
        wire::Attachments::NONE,
    );
    place(&mut history, "Müller kauft", (1, ALICE, Side::Buy));
    for number in 0..2_100 {
        let (id, attached) = with_string(&format!("Überweisung {number}"));
        send_as_operation(
            &mut history,
            Command::TransferMoney(&TransferMoney { id, ..transfer(ALICE, "-", "1", "3", 1) }),
            &attached,
        );
    }
    let saved_at = history.events.len();
    place(&mut history, "Möller verkauft", (3, BOB, Side::Sell));
    (0..3).for_each(|_| history.pause());
    activate(&mut history, 6);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());
    let queries = [
        "SELECT buyer_client_order, seller_client_order FROM 'reports/trades/*/*/*.parquet' WHERE symbol = 'LONG'",
        "SELECT count(DISTINCT client_transfer) FROM 'reports/transfers/*/*.parquet' WHERE client_transfer LIKE 'Überweisung %'",
    ];
    let answers = ask(&python, directory.path(), &queries.map(str::to_owned));
    assert_eq!(answers, [json!([["Müller kauft", "Möller verkauft"]]), json!([[2_100]])]);

    let settings = Settings { cluster: 7, open_orders: 64, trades: 64, rows: 1 << 20 };
    let [mut running, mut restored] = [(); 2].map(|()| Reporter::new(&settings, StoreProgress::default()));
    restored.restore(&mut Reader::new(&state_after(&mut running, &history.events[..saved_at]))).unwrap();
    let rest = &history.events[saved_at..saved_at + 3];
    assert_eq!(state_after(&mut restored, rest), state_after(&mut running, rest));
}

#[test]
fn the_journal_says_which_date_counts_and_names_accounts_without_money() {
    use exchange_messages::command::{CloseBooks, SetLedgerRights};
    const NAME: &str = "an account whose name is long";
    let Some(python) = python() else { return };
    let (mut history, _) = history_with_open_holds();
    let (act, day) = (OperatorAction::default(), |day: u64| Nanos(day * 86_400 * Nanos::SECOND.0));
    activate(&mut history, 11);
    let rights = batch::LedgerRights { bits: batch::LedgerRights::VALUE_DATES };
    let grant =
        SetLedgerRights { participant: exchange_messages::ParticipantId(1), rights, reserved: [0; 3], act };
    history.execute_with(CommandKind::SetLedgerRights as u8, grant.as_bytes(), wire::Attachments::NONE);
    let (name, mut string) =
        (exchange_messages::AccountName::key_of(NAME.as_bytes()).unwrap(), AttachmentBuffer::default());
    assert!(string.add_string(NAME.as_bytes()));
    send(&mut history, Action::Open(&batch::Open { name, id: cl_ord_id("o") }), &string);
    let into = TransferMoney { credit: name, ..transfer(ALICE, "in", "1", "3", 100) };
    send_as_operation(
        &mut history,
        Command::TransferMoney(&into),
        &AttachmentBuffer::of(&ValueDate { at: day(2) }),
    );
    let (out, none) =
        (TransferMoney { debit: name, ..transfer(ALICE, "out", "3", "1", 100) }, AttachmentBuffer::default());
    send_as_operation(&mut history, Command::TransferMoney(&out), &none);
    history.execute_with(
        CommandKind::CloseBooks as u8,
        CloseBooks { before: day(3), act }.as_bytes(),
        wire::Attachments::NONE,
    );
    send_as_operation(
        &mut history,
        Command::ResolveHold(&resolve(ALICE, "p", "new", HoldAction::Post, 0)),
        &none,
    );
    (0..3).for_each(|_| history.pause());
    // The first event of the next day makes the reporter write the names.
    send_as_operation(&mut history, Command::TransferMoney(&out), &none);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());

    let journal = query("journal").trim_end().trim_end_matches(';');
    let queries = [
        query("tables").split("CREATE VIEW").next().unwrap().to_owned(),
        "CREATE VIEW transfers AS FROM files('transfers/*/*.parquet')".to_owned(),
        "SET VARIABLE start = to_timestamp(0); SET VARIABLE before = to_timestamp(4000000000)".to_owned(),
        format!(
            "SELECT transaction_id, account, counts_by, least(epoch(counts_at) // 86400, 9)::INTEGER FROM ({journal}) WHERE transaction_id NOT NULL"
        ),
    ];
    let rows = columns(&ask(&python, directory.path(), &queries)[3], &[0, 1, 2, 3]);
    assert_eq!(
        rows.iter().map(|row| row.join(", ")).collect::<Vec<_>>(),
        [
            "in, 1, value_date, 2".to_owned(),
            format!("in, {NAME}, value_date, 2"),
            "new, 1, start of open period, 3".to_owned(),
            "new, 3, start of open period, 3".to_owned(),
            format!("out, {NAME}, log_time, 9"),
            "out, 1, log_time, 9".to_owned(),
        ]
    );
}

//! Reconciliations with the service's database: what one leaves to the next.

use crate::support::books::{
    Books, CLEARING, NOW, Transaction, adyen, bai2, bank_line, files, mt940, open_classes, settings,
    statements, stripe, stripe_pay_outs, transaction, with_each_database,
};
use payments::database::migrations::migrate_to;
use payments::database::reconciliations::{self, Record, Run, expected};
use payments::database::statements::{close_mismatch, confirm_posting, open_postings};
use payments::database::{Connection, DatabaseError};
use payments::reconciliation::{Class, Disposition, Reading};
use payments::time::Time;
use payments::{reconciler, reconciliation};

const NO_FILES: &[&str] = &[];

fn close_all(books: &mut Books) {
    for id in books.open_mismatches() {
        assert!(close_mismatch(&mut books.connection, &id, "it is known", NOW).unwrap());
    }
}

/// A report that shows that the provider's files reach this day.
fn later_report(day: u32) -> String {
    stripe(&[transaction(day, "fee", &format!("day{day}"), -1, 0)])
}

#[test]
fn a_charge_id_alone_settles_its_payment_and_the_fee_is_booked_once() {
    with_each_database(|address| {
        let mut books = Books::open(address);
        books.sell(1, 2, 10_000, "EUR");
        assert_eq!(reconciliations::last_time(&mut books.connection).unwrap(), None);
        let report = [stripe(&[transaction(2, "charge", "ch_1", 10_000, 175)])];
        assert_eq!(books.read(&report).explained, 1);
        assert_eq!(books.read(&report).statements[0].reading, Reading::Repeated);
        assert_eq!(reconciliations::last_time(&mut books.connection).unwrap(), Some(NOW));
        let [posting] = &open_postings(&mut books.connection, true).unwrap()[..] else {
            panic!("there is one")
        };
        let posting = &posting.transfer;
        assert_eq!((&*posting.from, &*posting.to, books.fees()), ("payments-fees", CLEARING, 175));
        confirm_posting(&mut books.connection, &posting.transaction_id, NOW).unwrap();
        assert_eq!(open_postings(&mut books.connection, true).unwrap().len(), 0);
    });
}

#[test]
fn a_line_settles_the_page_that_was_paid() {
    let mut books = Books::in_memory();
    books.sell(1, 2, 10_000, "EUR");
    books.run(
        "UPDATE hosted_session SET session_number = 2;
         INSERT INTO hosted_session (checkout_id, session_number, session_state, is_unknown, provider_token, requested_at, polls)
         VALUES ('c-1', 1, 'EXPIRED', FALSE, 'cs_0', '2026-03-02T08:00:00.000Z', 0)",
    );
    let outcome = books.read(&[stripe(&[transaction(2, "charge", "c-1", 10_000, 0)]), later_report(20)]);
    assert_eq!(outcome.mismatches, []);
    assert_eq!(books.column("SELECT entry_id FROM settled_entry", &[]), ["c-1/2"]);
}

#[test]
fn a_request_that_has_waited_is_overdue_only_after_it_was_sent() {
    with_each_database(|address| {
        let mut books = Books::open(address);
        books.sell(1, 2, 10_000, "EUR");
        books.refund(1, 1, 2, 1000, "re_1");
        let (asked, sent) = ("2026-03-02T09:00:00.000Z", "2026-03-20T09:00:00.000Z");
        books.run(&format!(
            "UPDATE refund SET sent_at = '{sent}';
             INSERT INTO pay_out (pay_out_id, account, amount, currency, destination, pay_out_status, is_returned, is_refused, refused_returns,
              provider_state, is_unknown, provider_token, sends, sent_at, asked_since, polls, created_at, failures, leased_until)
              VALUES ('p-1', 'alice', '40.00', 'EUR', 'acct_1', 'PAID', FALSE, FALSE, 0,
              'PAID', FALSE, 'tr_1', 1, '{sent}', '{asked}', 0, '{asked}', 0, '{asked}')"
        ));
        let charge = stripe(&[transaction(2, "charge", "ch_1", 10_000, 0)]);
        assert_eq!(books.read(&[charge, later_report(19)]).mismatches, []);
        assert_eq!(books.read(&[later_report(24)]).mismatches, []);
        assert_eq!(open_classes(&books.read(&[later_report(25)])), [Class::MissingInFile; 2]);
    });
}

#[test]
fn later_files_close_what_they_explain() {
    with_each_database(|address| {
        let mut books = Books::open(address);
        books.sell(1, 2, 10_000, "EUR");
        let arrival = mt940("1", [4, 4], 0, &[bank_line(4, 9825, "STRIPE po_1")]);
        let late = mt940("3", [20, 20], 9325, &[]);
        let outcome = books.read(&[arrival, late, later_report(1), later_report(20)]);
        assert_eq!(open_classes(&outcome), [Class::Gap, Class::MissingInLedger, Class::MissingInFile]);
        let charge = Transaction {
            pay_out: Some(("po_1".to_owned(), 4)),
            ..transaction(2, "charge", "ch_1", 10_000, 175)
        };
        assert_eq!(open_classes(&books.read(&[stripe(&[charge])])), [Class::Gap]);
        // The same pay-out in another report is not a second one.
        books.read(&[stripe_pay_outs(&[transaction(4, "payout", "po_1", -9825, 0)])]);
        let outcome = books.read(&[mt940("2", [5, 5], 9825, &[bank_line(5, -500, "fee")])]);
        assert_eq!((open_classes(&outcome), outcome.resolved, books.at_bank()), (vec![], 1, 9325));
    });
}

#[test]
fn an_open_mismatch_is_reported_until_it_is_closed_and_then_never_again() {
    with_each_database(|address| {
        let mut books = Books::open(address);
        books.sell(1, 2, 10_000, "EUR");
        books.sell(2, 2, 10_000, "EUR");
        let unknown = bank_line(4, 500, "who is this");
        let texts = [
            stripe(&[transaction(2, "charge", "ch_2", 9000, 0), transaction(2, "payout", "po_1", -9000, 0)]),
            later_report(20),
            mt940("1", [4, 4], 0, &[unknown.clone(), unknown]),
            mt940("3", [20, 20], 7, &[]),
        ];
        assert_eq!(open_classes(&books.read(&texts)).len(), 6);
        assert_eq!(open_classes(&books.read(&texts)).len(), 6);
        close_all(&mut books);
        for texts in [&texts[..], &[], &[later_report(25)]] {
            assert_eq!(books.read(texts).mismatches, []);
        }
        let reasons = books.column("SELECT closed_because FROM mismatch", &[]);
        assert_eq!(reasons, ["it is known"; 6]);
    });
}

#[test]
fn money_that_was_booked_by_hand_and_then_by_a_file_is_reported_until_the_booking_is_reversed() {
    with_each_database(|address| {
        let mut books = Books::open(address);
        books.read(&[mt940("1", [4, 4], 0, &[bank_line(4, 9825, "STRIPE po_1")])]);
        let book = |books: &mut Books, number: u32, reverses: &str| {
            books.run(&format!(
                "INSERT INTO booking (booking_id, mismatch_id, booking_number, reverses, debit_account, credit_account, amount, currency,
                 booked_by, reason, booked_at, booking_status) SELECT 'b-{number}', mismatch_id, {number}, {reverses}, 'a', 'b', '98.25', 'EUR',
                 'finance', 'why', found_at, 'DONE' FROM mismatch WHERE class = 'missing_in_ledger'"
            ));
        };
        book(&mut books, 1, "NULL");
        close_all(&mut books);
        assert!(books.read(NO_FILES).is_explained());
        books.read(&[stripe(&[transaction(2, "payout", "po_1", -9825, 0)])]);
        let [doubled] = &books.read(NO_FILES).mismatches[..] else { panic!("there is one") };
        assert!(doubled.explanation.contains("reverse-booking b-1"), "{doubled:?}");
        book(&mut books, 2, "'b-1'");
        books.run("UPDATE mismatch SET closed_at = NULL WHERE class = 'missing_in_ledger'");
        assert!(books.read(NO_FILES).is_explained());
    });
}

#[test]
fn a_payment_that_the_provider_never_confirms_becomes_a_mismatch() {
    let mut books = Books::in_memory();
    books.sell(1, 2, 10_000, "EUR");
    books.run("UPDATE hosted_session SET session_state = 'OPEN'");
    let outcome = books.read(&[stripe(&[transaction(2, "charge", "ch_1", 10_000, 0)])]);
    assert_eq!(outcome.mismatches[0].disposition, Disposition::AskProvider);
    assert_eq!(books.column("SELECT next_poll FROM hosted_session", &[]), [NOW.to_string()]);
    assert_eq!(open_classes(&books.read(&[later_report(20)])), [Class::MissingInLedger]);
    books.run("UPDATE hosted_session SET session_state = 'PAID'");
    assert_eq!(books.read(NO_FILES).mismatches, []);
}

#[test]
fn a_report_with_more_columns_explains_a_line_that_was_read_before() {
    let mut books = Books::in_memory();
    books.sell(1, 2, 10_000, "USD");
    let charge = transaction(2, "charge", "ch_1", 9000, 300);
    assert_eq!(open_classes(&books.read(&[stripe(std::slice::from_ref(&charge))])), [Class::Currency]);
    assert!(books.read(&[stripe(&[Transaction { dollars: Some(10_000), ..charge }])]).is_explained());
    assert_eq!(
        [books.posted(CLEARING, "USD"), books.posted(CLEARING, "EUR"), books.fees()],
        [10_000, -8700, 300]
    );
}

#[test]
fn a_failed_refund_is_explained_whenever_its_lines_are_read() {
    let report = [
        transaction(2, "charge", "ch_1", 10_000, 0),
        transaction(3, "refund", "re_1", -2000, 0),
        transaction(4, "refund_failure", "re_1", 2000, 0),
    ];
    for read_before_the_failure in 1..=3 {
        let mut books = Books::in_memory();
        books.sell(1, 2, 10_000, "EUR");
        books.refund(1, 1, 3, 2000, "re_1");
        assert!(books.read(&[stripe(&report[..read_before_the_failure])]).is_explained());
        books.run("UPDATE refund SET refund_state = 'FAILED'");
        assert_eq!(books.read(&[stripe(&report), later_report(20)]).mismatches, []);
    }
}

#[test]
fn a_charge_of_another_program_does_not_settle_a_checkout_with_the_same_id() {
    for column in ["pi_9,", ",ch_9"] {
        let mut books = Books::in_memory();
        books.sell(1, 2, 10_000, "EUR");
        let report = format!(
            "id,created,currency,gross,fee,net,type,checkout_id (metadata),payment_intent_id,source\n\
             txn_1,2026-03-02,eur,100.00,0,100.00,charge,c-1,{column}\n"
        );
        assert_eq!(open_classes(&books.read(&[report])), [Class::MissingInLedger]);
    }
}

#[test]
fn a_refund_of_several_orders_is_one_line() {
    with_each_database(|address| {
        let mut books = Books::open(address);
        books.sell(1, 2, 10_000, "EUR");
        books.refund(1, 1, 3, 2000, "re_1");
        books.refund(1, 2, 3, 500, "re_1");
        let report = stripe(&[
            transaction(2, "charge", "ch_1", 10_000, 0),
            transaction(3, "refund", "re_1", -2500, 0),
        ]);
        assert_eq!(books.read(&[report, later_report(20)]).mismatches, []);
    });
}

#[test]
fn a_correction_or_deletion_replaces_a_day_in_any_order() {
    let (fee, arrival) = (bank_line(4, -500, "fee"), bank_line(4, 9825, "STRIPE po_1"));
    let original =
        bai2(1, 4, 1, 0, &[fee.clone(), fee.clone(), arrival.clone(), bank_line(4, 7, "a mistake")]);
    let correction = bai2(3, 4, 2, 0, &[fee.clone(), arrival.clone()]);
    let deletion = bai2(2, 4, 3, 0, &[]);
    let again = bai2(1, 4, 4, 0, &[fee, arrival]);
    let report = stripe(&[transaction(2, "payout", "po_1", -9825, 0)]);
    let check = |mut books: Books, texts: &[&String], expected: [i64; 2]| {
        books.read(&[&report]);
        let outcomes: Vec<_> = texts.iter().map(|text| books.read(&[text])).collect();
        assert_eq!([books.fees(), books.at_bank()], expected, "{texts:#?}");
        assert_eq!(books.open_mismatches(), [""; 0], "{outcomes:#?}");
    };
    for (texts, expected) in [
        (&[&original, &correction][..], [500, 9325]),
        (&[&correction, &original], [500, 9325]),
        (&[&original, &correction, &original, &correction], [500, 9325]),
        (&[&original, &deletion], [0, 0]),
        (&[&deletion, &correction, &original], [0, 0]),
        (&[&original, &again, &deletion], [500, 9325]),
    ] {
        check(Books::in_memory(), texts, expected);
    }
    with_each_database(|address| {
        check(Books::open(address), &[&original, &correction, &deletion, &again], [500, 9325]);
    });
}

#[test]
fn a_line_may_be_longer_than_a_row_of_an_index() {
    with_each_database(|address| {
        let text: String = (0..300).map(|n| payments::ids::uuid_of(&[&n.to_string()])).collect();
        let pay_out =
            adyen("Shop", 1, &[("Fee", "back".to_owned(), 5, 0), ("MerchantPayout", text.clone(), -5, 0)]);
        let outcome =
            Books::open(address).read(&[mt940("1", [4, 4], 0, &[bank_line(4, 500, &text)]), pay_out]);
        assert_eq!((outcome.lines, open_classes(&outcome)), (3, vec![Class::PayOutDiffers]));
    });
}

/// A report with more lines than one step holds, half of them unexplained. Its fees are 1,200 cents.
fn long_report() -> String {
    let line = |n: usize| transaction(2, ["fee", "charge"][n % 2], &format!("x_{n}"), [-1, 100][n % 2], 0);
    stripe(&(0..2400).map(line).collect::<Vec<_>>())
}

#[test]
fn reconciliations_at_the_same_time_book_each_line_once() {
    with_each_database(|address| {
        let mut books = Books::open(address);
        let start = std::sync::Barrier::new(3);
        let read = |n: usize| {
            // Each has a line of its own, so that no two files are the same statement.
            let own = format!("txn_{n},2026-03-02,eur,-10.00,0,-10.00,fee,,,,,\n");
            let (files, mut connection) =
                (files(&[long_report() + &own]), Connection::open(address).unwrap());
            start.wait();
            reconciler::reconcile(&mut connection, &files, None, &settings(), NOW).unwrap().repeated
        };
        let repeated: usize = std::thread::scope(|scope| {
            let threads = [0, 1, 2].map(|n| scope.spawn(move || read(n)));
            threads.map(|thread| thread.join().unwrap()).iter().sum()
        });
        assert_eq!((repeated, books.fees(), books.open_mismatches().len()), (4800, 4200, 1200));
    });
}

#[test]
fn a_reconciliation_that_stops_after_any_transaction_loses_and_doubles_nothing() {
    let report = long_report();
    let prepared = files(&[&report]);
    let ask = &mut |_: &mut Connection, _: &str| Ok::<_, DatabaseError>(());
    for stop_after in 0.. {
        let mut books = Books::in_memory();
        let connection = &mut books.connection;
        let mut run = Run::begin(connection, "killed".to_owned(), ask).unwrap();
        let history = reconciliations::history(connection, &prepared).unwrap();
        let entries = expected::entries(connection, Time(0)).unwrap();
        let (outcome, changes) = reconciliation::reconcile(&entries, &prepared, history, &settings());
        let mut transactions = 0;
        let mut is_alive = || {
            transactions += 1;
            transactions <= stop_after
        };
        let number = run.number();
        let add = &mut |step| if is_alive() { run.add(connection, step) } else { Ok(()) };
        reconciliations::steps(&outcome, changes, number, add).unwrap();
        if is_alive() {
            assert!(
                run.commit(connection, &Record { at: NOW, has_provider_data: true, fetched: None }).unwrap()
            );
        }
        while is_alive() && reconciliations::advance(connection, ask).unwrap() {}

        books.read(&[&report]);
        assert_eq!((books.fees(), books.open_mismatches().len()), (1200, 1200), "{stop_after}");
        assert_eq!(books.column("SELECT step_kind FROM reconciliation_step", &[]), [""; 0]);
        if transactions <= stop_after {
            assert!(stop_after > 15, "each of the steps takes two transactions");
            break;
        }
    }
}

#[test]
fn what_was_read_before_schema_5_stays_read() {
    with_each_database(|address| {
        let mut connection = Connection::open(address).unwrap();
        migrate_to(&mut connection, 4).unwrap();
        // The digest that the last release has computed for it.
        let (bank, digest) = (
            include_str!("../../statements/tests/files/bank.xml"),
            "ed8e99f2ffd1483163ca424b06e977b77e510a668537fa3a1e6a449588b6113d",
        );
        assert_eq!(statements(bank)[0].digest(), digest);
        connection
            .batch(&format!(
                "INSERT INTO statement VALUES ('{digest}', 'camt.053', 'DE89', 'EUR', 'x', 248, NULL, '2026-12-24', '2026-12-24', '1.00', '{NOW}'),
                  ('a', 'Adyen', 'Shop', 'EUR', 'batch 1', 1, NULL, '2026-03-01', '2026-03-01', NULL, '{NOW}'),
                  ('b', 'MT940', '1', 'EUR', '1', 1, NULL, '2026-03-03', '2026-03-03', '-5.00', '{NOW}');
                 INSERT INTO statement_line VALUES ('Stripe txn_fee_1', '{NOW}'), ('Adyen Fee  March', '{NOW}'),
                  ('MT940 1 000000 2026-03-03 -5.00 000000 fee', '{NOW}');
                 INSERT INTO pay_out_in_transit VALUES ('po_1', 'po_1\nStripe', '98.25', 'EUR', '2026-03-02')"
            ))
            .unwrap();
        let mut books = Books::open(address);
        assert_eq!(reconciliations::last_time(&mut books.connection).unwrap(), Some(NOW));
        let fee = |cents| ("Fee", "March".to_owned(), cents, 0);
        let outcome = books.read(&[
            bank.to_owned(),
            stripe(&[transaction(2, "fee", "1", -100, 0), transaction(2, "fee", "2", -1, 0)]),
            adyen("Shop", 1, &[fee(-200)]),
            adyen("Shop", 2, &[fee(-20)]),
            mt940("2", [3, 4], 0, &[bank_line(3, -500, "fee"), bank_line(4, 9825, "STRIPE")]),
        ]);
        assert_eq!((outcome.repeated, open_classes(&outcome)), (3, vec![]), "{outcome:#?}");
        assert_eq!((books.fees(), books.at_bank()), (21, 9825));
        assert_eq!(books.connection.query("SELECT line_identity FROM statement_line", &[]).unwrap().len(), 3);
    });
}

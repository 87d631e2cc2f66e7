//! Manual bookings, by command and on the page Mismatches.

use super::{World, with_databases};
use payments::database::Value;
use test_support::wait;

/// Another program's sale of 500.00, and a refund of 30.00 that the bank paid.
const REPORT: &str = "balance_transaction_id,created_utc,currency,gross,fee,net,reporting_category,source_id\n\
    txn_1,2026-12-13 10:15:00,eur,500.00,0.00,500.00,charge,ch_foreign\n";
const BANK: &str = ":20:S\n:25:37040044/0532013000\n:28C:1\n:60F:C261213EUR100,00\n\
    :61:2612141214D30,00NTRFREFUND-7//B-1\n:62F:C261214EUR70,00\n-\n";

/// Reconciles a file with one unexplained line, and returns the id of its mismatch.
fn mismatch_of(world: &World, file: &str) -> String {
    std::fs::write(world.path("file"), file).unwrap();
    let (_, output) = world.run(&["reconcile", "--config", "payments.toml", "file"], "");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let [(id, _)] = &open_mismatches(world)[..] else { panic!("{:?}", open_mismatches(world)) };
    id.clone()
}

/// The id and the explanation of each.
fn open_mismatches(world: &World) -> Vec<(String, String)> {
    let text = world.output(&["mismatches"]);
    let columns =
        "class,disposition,date,reference,known,currency,in_ledger,in_file,statement,line,id,explanation\n";
    assert!(text.starts_with(columns), "{text}");
    let rows = csv::Reader::from_reader(text.as_bytes()).into_records().map(Result::unwrap);
    rows.map(|row| (row[10].to_owned(), row[11].to_owned())).collect()
}

fn error_of(world: &World, arguments: &[&str]) -> String {
    let (_, output) = world.run(arguments, "");
    assert_eq!(output.status.code(), Some(2), "{arguments:?}: {output:?}");
    String::from_utf8(output.stderr).unwrap()
}

fn start(database: &str) -> World {
    let world = World::start_on(database, "", "");
    for account in ["alice", "other-sales", "clearing-sandbox", "payments-bank", "payments-fees"] {
        world.open_account(account);
    }
    world
}

#[test]
fn a_booking_closes_its_mismatch_once_and_can_be_reversed() {
    with_databases(|database| {
        let world = start(database);
        let id = mismatch_of(&world, REPORT);
        let book = |to, by| ["book", &id, "--to", to, "--by", by, "--why", "a sale of the ticket shop"];

        let error = error_of(&world, &book("no-such-account", "anna"));
        assert!(error.contains("unknownAccount") && error.contains("stays open"), "{error}");
        assert!(
            open_mismatches(&world)[0]
                .1
                .contains("the booking by anna from clearing-sandbox to no-such-account was rejected")
        );

        // Six people at once: one of them books it.
        let outputs = std::thread::scope(|scope| {
            let names = ["a", "b", "c", "d", "e", "f"];
            let threads =
                names.map(|by| scope.spawn(|| (by.to_owned(), world.run(&book("other-sales", by), ""))));
            threads.map(|thread| thread.join().unwrap())
        });
        let (won, lost): (Vec<_>, Vec<_>) =
            outputs.iter().partition(|(_, (_, output))| output.status.success());
        let [(winner, (text, _))] = won[..] else { panic!("{outputs:?}") };
        assert!(text.contains("500.00 EUR from clearing-sandbox to other-sales is booked"), "{text}");
        for (_, (_, output)) in lost {
            assert!(
                String::from_utf8_lossy(&output.stderr).contains(&format!("closed already ({winner} booked")),
                "{output:?}"
            );
        }
        assert_eq!(&world.output(&book("other-sales", winner)), text);
        assert!(error_of(&world, &book("alice", winner)).contains("closed already"));
        assert_eq!((&*world.balance("other-sales"), open_mismatches(&world).len()), ("500.00", 0));

        let booking = text.split([' ', ':']).nth(1).unwrap();
        let reverse = ["reverse-booking", booking, "--by", "anna", "--why", "it was alice's"];
        assert_eq!(world.output(&reverse), world.output(&reverse));
        assert_eq!((&*world.balance("other-sales"), open_mismatches(&world).len()), ("0.00", 1));
        world.output(&book("alice", "anna"));
        assert_eq!((&*world.balance("alice"), open_mismatches(&world).len()), ("500.00", 0));

        assert!(world.output(&["reconcile", "--config", "payments.toml", "file"]).contains("0 to look at"));

        let listed = world.output(&["bookings"]);
        assert_eq!(
            [",DONE,", ",REJECTED,anna,"].map(|state| listed.matches(state).count()),
            [3, 1],
            "{listed}"
        );
        let statement = world.output(&["statement", "alice", "--from", "2020-01-01"]);
        assert!(
            statement.contains("a sale of the ticket shop") && statement.contains("closing balance 500.00"),
            "{statement}"
        );
        assert!(world.output(&["compare"]).contains("3 postings compared, 0 differences"));
        assert!(error_of(&world, &["close", "m-0", "--by", "anna", "--why", "no"]).contains("no mismatch"));
    });
}

#[test]
fn the_page_books_for_finance_and_shows_a_rejection() {
    with_databases(|database| {
        let world = start(database);
        let id = mismatch_of(&world, BANK);
        let finance = world.session("fred");
        let page = world.page(&finance, "/mismatches").body;
        assert!(
            page.contains("name=\"to\" value=\"payments-bank\"")
                && page.contains("name=\"amount\" value=\"30.00\""),
            "{page}"
        );
        let book = |session: &str, fields: &str| {
            world.form(session, "/", "/mismatches/book", &format!("id={id}&to=payments-bank&{fields}"))
        };
        let good = "from=payments-fees&amount=30%2C00&reason=%3Cscript%3Ewrite-off";
        for name in ["sue", "rita"] {
            let session = world.session(name);
            assert_eq!(
                [book(&session, good).status, world.page(&session, "/bookings").status],
                [403; 2],
                "{name}"
            );
        }
        for wrong in [
            "from=alice&reason=+",
            "from=alice&amount=3000&reason=r",
            "from=alice&amount=-3&reason=r",
            "reason=r",
        ] {
            assert_eq!(book(&finance, wrong).status, 400, "{wrong}");
        }

        let rejected = book(&finance, "from=alice&reason=a+refund");
        let page = world.page(&finance, rejected.header("location").unwrap()).body;
        assert!(page.contains("The wallet rejected 30.00 EUR") && page.contains("1 to look at"), "{page}");

        // A double click.
        let (first, second) = (book(&finance, good), book(&finance, good));
        assert_eq!((first.status, first.header("location")), (303, second.header("location")));
        let page = world.page(&finance, first.header("location").unwrap()).body;
        assert!(page.contains("is booked") && page.contains("Everything is explained"), "{page}");
        assert_eq!(world.balance("payments-bank"), "30.00");
        assert_eq!(world.form(&finance, "/", "/mismatches/close", &format!("id={id}&reason=r")).status, 409);

        let page = world.page(&finance, "/bookings").body;
        assert!(page.contains("&lt;script&gt;write-off") && page.contains("fred"), "{page}");
        assert!(
            world
                .page(&finance, "/bookings.csv")
                .body
                .contains(",payments-fees,payments-bank,30.00,EUR,DONE,fred,")
        );
        let booking = first.header("location").unwrap().rsplit('=').next().unwrap();
        assert_eq!(
            world.form(&finance, "/", "/bookings/reverse", &format!("id={booking}&reason=wrong")).status,
            303
        );
        assert!(world.page(&finance, "/mismatches.csv").body.contains(&id));
    });
}

#[test]
fn the_service_sends_what_the_wallet_did_not_answer_and_a_rejection_holds_up_nothing() {
    let world = start("payments.db");
    let id = mismatch_of(&world, REPORT);
    world
        .connect("payments.db")
        .execute(
            "INSERT INTO ledger_entry (entry_id, debit_account, credit_account, amount, currency, reason, booked_at, transaction_id)
             VALUES ('a/1', 'alice', 'clearing-sandbox', '1.00', 'EUR', 'a fee', '2020-01-01T00:00:00.000Z', $1),
             ('a/2', 'clearing-sandbox', 'payments-fees', '2.00', 'EUR', 'a fee', '2020-01-02T00:00:00.000Z', 't-2')",
            &[Value::from(payments::ids::uuid_of(&["a correction"]))],
        )
        .unwrap();
    // For this command the wallet's address answers 404, which says nothing about a transfer.
    let settings = std::fs::read_to_string(world.path("payments.toml")).unwrap();
    let wallet = format!("[wallet]\nurl = \"http://{}", world.sandbox);
    std::fs::write(world.path("away.toml"), settings.replace(&wallet, &format!("{wallet}/away"))).unwrap();
    let book =
        |to| world.output(&["book", &id, "--config", "away.toml", "--to", to, "--by", "anna", "--why", "w"]);

    assert!(book("no-such-account").contains("the wallet has not answered"));
    wait::found("both rejections are mismatches", || {
        let open = open_mismatches(&world);
        let has = |words| open.iter().any(|(_, explanation)| explanation.contains(words));
        (has("no-such-account was rejected") && has("from alice to clearing-sandbox for \"a fee\""))
            .then_some(())
    });
    book("other-sales");
    wait::found("the service has sent it", || (world.balance("other-sales") == "500.00").then_some(()));
    assert_eq!((open_mismatches(&world).len(), &*world.balance("payments-fees")), (1, "2.00"));
    let mut connection = world.connect("payments.db");
    wait::found("all entries are confirmed", || {
        connection
            .query("SELECT 1 FROM ledger_entry WHERE confirmed_at IS NULL", &[])
            .unwrap()
            .is_empty()
            .then_some(())
    });
}

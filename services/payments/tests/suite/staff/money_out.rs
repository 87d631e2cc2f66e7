//! Pay-outs, refunds, disputes and statements on the pages.

use super::{World, send, with_databases};
use serde_json::{Value as Json, json};
use test_support::wait;

const SETTINGS: &str = "[pay_out]\nafter = \"0d\"\n[commission]\naccount = \"market\"\nshare = \"10%\"";

/// Alice and Bob sell in one checkout, refund a part, are paid out, and lose the rest in a dispute. Returns the dispute's id.
fn trade(world: &World) -> String {
    for account in ["alice", "bob", "market"] {
        world.open_account(account);
    }
    let order = |seller: &str, amount: &str| json!({"payment_order_id": format!("o-{seller}"), "seller_account": seller, "amount": amount, "currency": "EUR"});
    world.buy_orders("c-1", &[order("alice", "100.00"), order("bob", "777.00")]);
    let wait = |path: &str, words: &str| {
        wait::found(path, || world.shop("GET", path, "", "").body.contains(words).then_some(()));
    };
    for seller in ["alice", "bob"] {
        let path = format!("/v1/payments/o-{seller}");
        wait(&path, "SUCCESS");
        let refund = json!({"refund_id": format!("r-{seller}"), "amount": "10.00"}).to_string();
        assert_eq!(world.shop("POST", &format!("{path}/refunds"), "", &refund).status, 201);
        wait(&path, "\"DONE\"");
        let pay_out = json!({"pay_out_id": format!("p-{seller}"), "account": seller, "amount": "50.00", "currency": "EUR", "destination": "ba_1"});
        assert_eq!(world.shop("POST", "/v1/pay-outs", "", &pay_out.to_string()).status, 201);
        wait(&format!("/v1/pay-outs/p-{seller}"), "PAID");
    }
    let shown = world.output(&["show", "c-1"]);
    let payment = shown.split_whitespace().find(|word| word.starts_with("pi_")).unwrap();
    assert_eq!(
        send(&world.sandbox, "POST", &format!("/disputes/{payment}"), "", "result=open").unwrap().status,
        303
    );
    wait::found("both owe money", || (world.output(&["debtors"]).lines().count() >= 2).then_some(()));
    let disputes = world.output(&["disputes"]);
    disputes
        .split([' ', ':'])
        .find(|word| word.starts_with("dp_") || word.starts_with("du_"))
        .unwrap()
        .to_owned()
}

#[test]
fn pay_outs_refunds_and_disputes_are_found_told_exported_and_on_the_statement() {
    with_databases(|database| {
        let world = World::start_on(database, SETTINGS, "");
        let dispute = trade(&world);
        let [support, finance, restricted] = ["sue", "fred", "rita"].map(|name| world.session(name));
        let check = |session: &str, path: &str, has: &[&str], lacks: &[&str]| {
            let page = world.page(session, path);
            assert_eq!(page.status, 200, "{path}: {page:?}");
            for words in has {
                assert!(page.body.contains(words), "{path} lacks {words}: {}", page.body);
            }
            for words in lacks {
                assert!(!page.body.contains(words), "{path} has {words}: {}", page.body);
            }
        };
        let dispute_page = format!("/disputes/{dispute}");
        check(&support, "/pay-outs", &["/pay-outs/p-alice", "/pay-outs/p-bob"], &[".csv"]);
        check(&support, "/pay-outs?q=alice&amount=50&state=PAID", &["p-alice"], &["p-bob"]);
        for query in ["state=FAILED", "amount=49", "until=2020-01-01", "q=%25"] {
            check(&support, &format!("/pay-outs?{query}"), &["No pay-out was found"], &[]);
        }
        check(&support, "/refunds?q=o-bob", &["/refunds/c-1/2"], &["r-alice"]);
        check(&support, "/disputes?q=bob&state=EVIDENCE_DUE", &[&dispute_page, "/payments/c-1"], &[]);
        check(&support, "/?q=p-bob", &["/pay-outs/p-bob"], &[]);
        check(&support, "/payments/c-1", &["/refunds/c-1/1", &dispute_page], &[]);
        check(
            &support,
            "/pay-outs/p-alice",
            &["ba_1", "Booked: 50.00 EUR from alice"],
            &["with an error", "We asked: ", "bob"],
        );
        check(&support, "/refunds/c-1/1", &["Refund r-alice", "Booked: 9.00 EUR from alice"], &["bob"]);
        check(&support, &dispute_page, &["Who pays", "evidence due", "from bob", "15.00 EUR"], &[]);

        // A member for one seller sees nothing of the other one.
        for path in
            ["/pay-outs", "/refunds", "/disputes", &dispute_page, "/payments/c-1", "/statement?account=alice"]
        {
            check(&restricted, path, &["alice"], &["bob", "777.00", "877.00", "857.00", "767.00"]);
        }
        for path in ["/pay-outs/p-alice", "/refunds/c-1/1"] {
            check(&restricted, path, &["What happened"], &["bob", "Original"]);
        }
        check(&restricted, "/?q=p-bob", &[], &["/pay-outs/p-bob"]);
        for (path, status) in [
            ("/pay-outs/p-bob", 404),
            ("/refunds/c-1/2", 404),
            ("/statement?account=bob", 403),
            ("/statement.csv?account=bob", 403),
            ("/statement.csv?account=alice", 200),
        ] {
            assert_eq!(world.page(&restricted, path).status, status, "{path}");
        }
        for (path, row) in [
            ("/pay-outs.csv", ",p-bob,bob,50.00,EUR,PAID,ba_1,"),
            ("/refunds.csv", ",r-alice,alice,10.00,EUR,DONE,c-1,o-alice,re_"),
            ("/disputes.csv", ",EUR,EVIDENCE_DUE,c-1,pi_"),
        ] {
            check(&finance, path, &[row], &[]);
            assert_eq!([&support, &restricted].map(|session| world.page(session, path).status), [403; 2]);
        }

        // The statement ends with what the wallet and the list of debtors say.
        let file = world.page(&finance, "/statement.csv?account=alice&from=2020-01-01").body;
        let printed = world.output(&["statement", "alice", "--from", "2020-01-01", "--output", "csv"]);
        assert_eq!(file.strip_prefix('\u{feff}'), Some(&*printed));
        let rows: Vec<_> =
            csv::Reader::from_reader(printed.as_bytes()).into_records().map(Result::unwrap).collect();
        let lines: Vec<String> = rows.iter().map(|row| format!("{} {}", &row[1], &row[5])).collect();
        let start = [
            "opening_balance ",
            "sale 100.00",
            "commission -10.00",
            "refund -10.00",
            "commission 1.00",
            "pay_out -50.00",
        ];
        assert_eq!(lines[..6], start, "{printed}");
        for kind in ["dispute -", "fee -", "debt "] {
            assert!(lines[6..].iter().any(|line| line.starts_with(kind)), "{kind}: {printed}");
        }
        let closing = rows.last().unwrap();
        assert_eq!(closing[6], world.balance("alice"));
        assert!(world.output(&["debtors"]).contains(&format!("alice owes {} EUR", &closing[8])), "{printed}");
        check(
            &support,
            "/statement?account=alice&from=2020-01-01",
            &["/pay-outs/p-alice", &closing[8], "Owed at the end"],
            &[".csv"],
        );
        check(&support, "/statement?account=alice&from=soon", &["from: write a day"], &[]);
        assert_eq!(world.page(&support, "/statement.csv?account=alice").status, 403);

        // What is stopped: support resends, and finance gives up.
        let mut connection = world.connect(database);
        for table in ["pay_out", "dispute", "debtor"] {
            connection
                .batch(&format!("UPDATE {table} SET stopped = 'no answer <script>', due_at = NULL"))
                .unwrap();
        }
        check(&support, "/stopped", &["/pay-outs/p-bob/resend", &dispute_page, "debt of bob"], &[]);
        check(&restricted, "/stopped", &["/pay-outs/p-alice/resend", "debt of alice"], &["bob"]);
        check(&support, "/pay-outs/p-bob", &["Resend"], &["Give up"]);
        for (session, path, fields, status) in [
            (&restricted, "/pay-outs/p-bob/resend", "", 404),
            (&restricted, "/debts/resend", "debt=EUR/bob", 404),
            (&restricted, "/pay-outs/p-alice/give-up", "reason=r", 403),
            (&support, "/pay-outs/p-bob/give-up", "reason=r", 403),
            (&finance, "/pay-outs/p-bob/give-up", "reason=", 400),
            (&finance, "/pay-outs/p-bob/give-up", "reason=the+seller+left", 303),
            (&restricted, "/pay-outs/p-alice/resend", "", 303),
            (&finance, "/pay-outs/p-alice/give-up", "reason=an+old+page", 409),
            (&support, &format!("{dispute_page}/resend"), "", 303),
            (&support, "/debts/resend", "debt=EUR/bob", 303),
        ] {
            assert_eq!(world.form(session, "/", path, fields).status, status, "{path} {fields}");
        }
        check(&support, "/pay-outs/p-bob", &["fred", "the seller left"], &["Resend"]);
        check(&support, "/stopped", &["debt of alice"], &["/pay-outs/", &dispute_page, "debt of bob"]);
    });
}

#[test]
fn a_long_list_is_exported_whole_even_if_many_rows_share_a_millisecond() {
    with_databases(|database| {
        let world = World::start_on(database, "", "");
        let numbers = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3300)";
        let time = "CASE WHEN i < 2500 THEN '2026-01-01T00:00:00.001Z' ELSE '2026-01-01T00:00:00.000Z' END";
        let rows = format!(
            "{numbers} INSERT INTO payment_event (checkout_id, buyer_info, seller_info, credit_card_info, provider, is_payment_done, currency,
             created_at, pay_until, wants_page, failures, leased_until, request_digest)
             SELECT 'c-' || i, '', '', '', 'sandbox', false, 'EUR', {time}, {time}, false, 0, {time}, '' FROM n;
             INSERT INTO payment_order (payment_order_id, checkout_id, position, buyer_account, seller_account, amount, currency,
             payment_order_status, ledger_updated, wallet_updated, refused_credits)
             SELECT checkout_id, checkout_id, 0, '', 'alice', '1.00', 'EUR', 'SUCCESS', true, true, 0 FROM payment_event;
             INSERT INTO refund (checkout_id, refund_number, refund_name, payment_order_id, is_debited, session_number, amount, refund_state,
             is_unknown, failed_attempts, next_poll, created_at, reason)
             SELECT checkout_id, 1, checkout_id, checkout_id, true, 1, '1.00', 'DONE', false, 0, created_at, created_at, '' FROM payment_event;
             INSERT INTO mismatch (mismatch_id, class, disposition, found_at, happened_on, reference, currency, statement_name, explanation)
             SELECT checkout_id, 'gap', 'finance', created_at, '2026-01-01', checkout_id, 'EUR', '', '' FROM payment_event; ANALYZE"
        );
        world.connect(database).batch(&rows).unwrap();
        let finance = world.session("fred");
        for path in ["/payments.csv", "/refunds.csv", "/mismatches.csv"] {
            let file = world.page(&finance, path).body;
            let distinct: std::collections::BTreeSet<&str> = file.lines().collect();
            assert_eq!((file.lines().count(), distinct.len()), (3301, 3301), "{path}");
        }
        let page = world.page(&finance, "/mismatches").body;
        let more = page.split('"').find(|part| part.starts_with("/mismatches?after=")).unwrap();
        let first_id = |page: &str| page.split("name=\"id\" value=").nth(1).unwrap()[..8].to_owned();
        assert_ne!(first_id(&world.page(&finance, more).body), first_id(&page));
    });
}

#[test]
fn a_failed_refund_and_a_reversed_transfer_are_on_the_pages_and_the_statement() {
    with_databases(|database| {
        let world = World::start_on(database, SETTINGS, "");
        for account in ["alice", "market"] {
            world.open_account(account);
        }
        let post = |path: &str, body: Json| {
            let answer = world.shop("POST", path, "", &body.to_string());
            assert_eq!(answer.status, 201, "{answer:?}");
            answer.json()
        };
        let at_provider = |path: &str, form: &str| {
            assert_eq!(send(&world.sandbox, "POST", path, "", form).unwrap().status, 303);
        };
        let wait_for_balance = |amount: &str| {
            let closing = format!("closing balance {amount},");
            wait::found(amount, || world.run(&["statement", "alice"], "").0.contains(&closing).then_some(()));
            assert_eq!(world.balance("alice"), amount);
        };
        world.buy("c-1", "alice", "100.00");
        wait_for_balance("90.00");
        at_provider("/dashboard/next-refund", "result=refuse");
        post("/v1/payments/c-1-o/refunds", json!({"refund_id": "r-1", "amount": "10.00"}));
        let statement = || world.output(&["statement", "alice", "--from", "2020-01-01", "--output", "csv"]);
        wait::found("the refund is returned", || {
            statement().contains(",returned_refund,r-1,c-1,a refund has failed,10.00,").then_some(())
        });
        let urls =
            json!({"return_url": "https://shop.example/done", "refresh_url": "https://shop.example/again"});
        let link = post("/v1/accounts/alice/onboarding", urls);
        at_provider(link["url"].as_str().unwrap().split_once(&world.sandbox).unwrap().1, "");
        post(
            "/v1/pay-outs",
            json!({"pay_out_id": "p-1", "account": "alice", "amount": "50.00", "currency": "EUR"}),
        );
        wait_for_balance("40.00");
        post("/v1/pay-outs/p-1/reversals", json!({"reversal_id": "v-1", "amount": "20.00"}));
        wait_for_balance("60.00");
        assert!(statement().contains(",reversed_pay_out,p-1,"), "{}", statement());

        let finance = world.session("fred");
        let page = |path: &str| world.page(&finance, path).body;
        let pay_out = page("/pay-outs/p-1");
        assert!(
            ["Reversals", "v-1", "acct_", "Booked: 20.00 EUR"].iter().all(|words| pay_out.contains(words)),
            "{pay_out}"
        );
        let reversal = pay_out.split(['<', '>']).find(|part| part.starts_with("trr_")).unwrap();
        assert!(page(&format!("/pay-outs?q={reversal}")).contains("20.00 EUR</span> reversed"));
        assert!(page("/pay-outs.csv").contains(",20.00,"));
        let refund = page("/refunds/c-1/1");
        assert!(
            refund.contains("Why it failed") && refund.contains("to alice (a refund has failed)"),
            "{refund}"
        );
        assert!(world.output(&["compare"]).contains(" 0 differences"));
    });
}

#[test]
fn only_finance_assigns_a_dispute_and_writes_off_a_debt() {
    let world = World::start(SETTINGS, "");
    let dispute = format!("/disputes/{}", trade(&world));
    let [support, finance, restricted] = ["sue", "fred", "rita"].map(|name| world.session(name));
    let assign = |session: &str| {
        world.form(session, "/", &format!("{dispute}/decide"), "order=o-alice&reason=her+parcel")
    };
    let write_off = |session: &str| {
        world.form(
            session,
            "/",
            "/debts/write-off",
            "account=bob&currency=EUR&seen=0&amount=1.00&reason=%3Cb%3Esmall",
        )
    };
    for session in [&support, &restricted] {
        assert!(!world.page(session, &dispute).body.contains("Assign to"));
        assert_eq!(
            [assign(session).status, write_off(session).status, world.page(session, "/debts").status],
            [403; 3]
        );
    }
    assert!(world.page(&finance, &dispute).body.contains(">o-alice</option>"));
    assert!(world.page(&finance, "/debts").body.contains("Write off"));
    assert_eq!(write_off(&finance).status, 303);
    let page = world.wait_for_words(&finance, &dispute, "1.00 EUR</span> written off");
    assert!(page.contains("EUR</span> owed"), "{page}");
    let again = write_off(&finance);
    assert!(again.status == 409 && again.body.contains("The amounts have changed"), "{again:?}");
    assert_eq!(assign(&finance).status, 303);
    assert!(world.page(&finance, &dispute).body.contains("fred assigns it to the order o-alice: her parcel"));
    wait::until("the statement has the write-off", || {
        world.page(&finance, "/statement?account=bob").body.contains("written off by fred: &lt;b&gt;small")
    });
}

#[test]
fn a_disputed_payment_says_where_its_money_is_and_offers_no_refund() {
    let world = World::start(SETTINGS, "");
    let (dispute, finance) = (trade(&world), world.session("fred"));
    let shows = |words| {
        let page = world.wait_for_words(&finance, "/payments/c-1", words);
        assert!(!page.contains("have their money") && !page.contains(">Refund</button>"), "{page}");
    };
    shows("in an open dispute");
    send(&world.sandbox, "POST", &format!("/disputes/{dispute}"), "", "result=lost").unwrap();
    shows("A dispute was lost");
}

#[test]
fn finance_gives_up_a_pay_out_that_waits_for_funds() {
    let world = World::start("[pay_out]\nafter = \"0d\"", "");
    world.open_account("alice");
    world.buy("c-1", "alice", "100.00");
    world.wait_for_balance("alice", "100.00");
    // The provider's fee leaves its balance below the seller's.
    let pay_out = json!({"pay_out_id": "p-1", "account": "alice", "amount": "100.00", "currency": "EUR", "destination": "ba_1"});
    assert_eq!(world.shop("POST", "/v1/pay-outs", "", &pay_out.to_string()).status, 201);
    let finance = world.session("fred");
    assert!(world.wait_for_words(&finance, "/pay-outs/p-1", "give it up").contains("Give up"));
    assert!(!world.page(&world.session("sue"), "/pay-outs/p-1").body.contains("Give up"));
    world.open_form(&finance, "/pay-outs/p-1", "Give up").with(&[("reason", "in parts")]).carry_out();
    world.wait_for_balance("alice", "100.00");
    wait::until("it has failed", || world.shop("GET", "/v1/pay-outs/p-1", "", "").body.contains("FAILED"));
    assert!(!world.page(&finance, "/pay-outs/p-1").body.contains("Give up"));
}

#[test]
fn finance_releases_held_money_once() {
    let world = World::start("", "");
    world.open_account("alice");
    let order = json!({"payment_order_id": "o-1", "seller_account": "alice", "amount": "100.00", "currency": "EUR", "hold": true});
    world.buy_orders("c-1", &[order]);
    let [support, finance] = ["sue", "fred"].map(|name| world.session(name));
    let shows = |session: &str, words: &str| world.page(session, "/payments/c-1").body.contains(words);
    wait::until("the money is held", || shows(&finance, "Release to the seller"));
    assert!(shows(&support, "still held") && !shows(&support, "Release to the seller"));
    assert_eq!(world.form(&support, "/", "/payments/c-1/release", "order=o-1&reason=r").status, 403);
    let release = world.open_form(&finance, "/payments/c-1", "Release to the seller");
    let release = release.with(&[("amount", "40"), ("reason", "half has arrived")]);
    release.carry_out();
    release.carry_out();
    wait::until("the release is booked", || shows(&finance, "40.00 EUR from payments-held to alice"));
    assert!(shows(&finance, "half has arrived"));
    assert_eq!(world.shop("GET", "/v1/payments/o-1", "", "").json()["held_amount"], "60.00");
    assert!(world.page(&finance, "/held").body.contains("60.00"));
    assert!(world.page(&finance, "/held.csv").body.contains("alice,o-1,c-1,60.00,0.00,EUR"));
    assert_eq!(["/held", "/held.csv"].map(|path| world.page(&support, path).status), [403; 2]);
}

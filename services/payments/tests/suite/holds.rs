//! Orders whose proceeds are held until the shop releases them.

use crate::support::backups::with_restorable_databases;
use crate::support::embedded::{DAY, Embedded, with_databases};
use crate::support::world::amount;
use payments::time::Time;
use serde_json::{Value, json};

/// Sells for 100 for each seller, with these further fields in each order. Returns the provider's payment.
async fn sell(world: &Embedded, id: &str, sellers: &[&str], fields: Value) -> String {
    let mut checkout =
        Embedded::checkout(id, "EUR", &sellers.iter().map(|seller| (*seller, "100.00")).collect::<Vec<_>>());
    for order in checkout["payment_orders"].as_array_mut().unwrap() {
        order.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    }
    world.buy(&checkout, "pay").await
}

async fn release(world: &Embedded, order: &str, id: &str, amount: Option<&str>) -> (u16, Value) {
    world
        .request(&format!("/v1/payments/{order}/releases"), json!({"release_id": id, "amount": amount}))
        .await
}

async fn refund(world: &Embedded, order: &str, id: &str, amount: &str) {
    let body = json!({"refund_id": id, "amount": amount, "allow_debt": true});
    assert_eq!(world.request(&format!("/v1/payments/{order}/refunds"), body).await.0, 201);
}

/// Waits until Alice has this much in her wallet, less her debts, and this much is held for all sellers.
async fn comes_to(world: &Embedded, own: &str, held: &str) {
    let has_come = async || {
        [world.net("alice", "EUR").await, world.money("payments-held", "EUR").await]
            == [own, held].map(amount)
    };
    world.hurry_until(&format!("alice has {own}, and {held} are held"), has_come).await;
    world.settle().await;
}

#[test]
fn held_money_is_released_in_parts_and_pays_refunds_first() {
    with_databases(async |database: &str| {
        let world =
            Embedded::start(database, 0, "", "[commission]\naccount = \"market\"\nshare = \"10%\"").await;
        sell(&world, "c", &["alice"], json!({"hold": true})).await;
        comes_to(&world, "0", "90").await;
        assert_eq!(
            world.get("/v1/accounts/alice").await["pending"],
            json!([{"amount": "90.00", "currency": "EUR"}])
        );
        for status in [201, 200] {
            assert_eq!(release(&world, "c-alice", "first", Some("30")).await.0, status);
        }
        refund(&world, "c-alice", "r", "50.00").await;
        comes_to(&world, "30", "15").await;

        sell(&world, "plain", &["bob"], json!({})).await;
        for (order, id, amount, code, field) in [
            ("c-alice", "first", Some("31"), "releaseExists", "release_id"),
            ("c-alice", "first", None, "releaseExists", "release_id"),
            ("c-alice", "more", Some("15.01"), "releaseTooLarge", "amount"),
            ("c-alice", "more", Some(""), "invalidField", "amount"),
            ("plain-bob", "more", None, "notHeld", "payment_order_id"),
        ] {
            let (_, problem) = release(&world, order, id, amount).await;
            assert_eq!([&problem["code"], &problem["field"]], [code, field], "{problem}");
        }
        assert_eq!(release(&world, "c-alice", "rest", None).await.1["held_amount"], "0.00");
        comes_to(&world, "45", "0").await;
        let statement = world.output(&["statement", "alice"]);
        assert_eq!(statement.lines().filter(|line| line.contains(" released ")).count(), 3, "{statement}");
        let events = "SELECT COUNT(*) FROM shop_event WHERE kind = 'payment_order.released'";
        assert_eq!(world.in_database(|database| database.count(events, &[]).unwrap()), 2);
        world.reconcile();
        assert!(world.output(&["compare"]).contains(" 0 differences"));
    });
}

#[test]
fn a_deadline_releases_the_rest_and_the_waiting_period_counts_from_the_sale() {
    with_databases(async |database: &str| {
        let world = Embedded::start(database, 0, "", "[pay_out]\nafter = \"7d\"\nheld_above = \"10\"").await;
        world.dashboard("balance", "amount=100000&currency=eur").await;
        world.connect("alice", json!({})).await;
        let until = Time(world.clock.now().0 + 5 * DAY * 1000).to_string();
        sell(&world, "c", &["alice"], json!({"hold": true, "hold_until": until})).await;
        assert_eq!(world.get("/v1/payments/c-alice").await["held_until"], until);
        for (days, own, held, outcome) in
            [(4, "0", "100", "REFUSED"), (2, "100", "0", "REFUSED"), (2, "100", "0", "PAID")]
        {
            world.advance(days * DAY);
            comes_to(&world, own, held).await;
            let id = format!("p-{own}-{outcome}");
            let body = json!({"pay_out_id": id, "account": "alice", "amount": "100.00", "currency": "EUR"});
            world.request("/v1/pay-outs", body).await;
            world
                .hurry_until(&id, async || {
                    world.get(&format!("/v1/pay-outs/{id}")).await["pay_out_status"] == outcome
                })
                .await;
        }
        for (fields, text) in [
            (json!({"hold_until": until}), "needs"),
            (json!({"hold": true, "hold_until": "2030-01-01"}), "zone"),
        ] {
            let mut checkout = Embedded::checkout("d", "EUR", &[("alice", "1.00")]);
            checkout["payment_orders"][0]
                .as_object_mut()
                .unwrap()
                .extend(fields.as_object().unwrap().clone());
            let (_, problem) = world.request("/v1/payments", checkout).await;
            assert!(
                problem["field"] == "hold_until" && problem["detail"].to_string().contains(text),
                "{problem}"
            );
        }
    });
}

#[test]
fn a_dispute_takes_held_money_first_and_returns_it_to_the_hold() {
    with_databases(async |database: &str| {
        let world = Embedded::start(database, 0, "", "").await;
        sell(&world, "earlier", &["alice"], json!({})).await;
        let payment = sell(&world, "c", &["alice", "bob"], json!({"hold": true})).await;
        // The fee is 15.
        let dispute = world.bank(&payment, "result=open&amount=10000").await;
        comes_to(&world, "100", "85").await;
        world.output(&["dispute", &dispute, "--order", "c-alice", "--by", "anna", "--why", "a test"]);
        comes_to(&world, "85", "100").await;
        world.bank(&dispute, "result=won").await;
        comes_to(&world, "100", "185").await;
        assert_eq!(world.get("/v1/payments/c-bob").await["held_amount"], "100.00");

        // What comes back after the shop has released the rest is released too.
        let payment = sell(&world, "d", &["alice"], json!({"hold": true})).await;
        let dispute = world.bank(&payment, "result=open&amount=5000").await;
        comes_to(&world, "100", "220").await;
        release(&world, "d-alice", "delivered", None).await;
        comes_to(&world, "135", "185").await;
        world.bank(&dispute, "result=won").await;
        comes_to(&world, "185", "185").await;
        assert!(world.output(&["compare"]).contains(" 0 differences"));
    });
}

#[test]
fn a_restored_database_never_spends_the_money_of_other_orders() {
    with_restorable_databases(async |database: &str| {
        let mut world = Embedded::start(database, 0, "", "").await;
        sell(&world, "c", &["alice", "bob"], json!({"hold": true})).await;
        world.back_up_database().await;
        release(&world, "c-alice", "first", Some("70")).await;
        comes_to(&world, "70", "130").await;
        refund(&world, "c-alice", "r", "20.00").await;
        comes_to(&world, "70", "110").await;

        world.restore_database().await;
        // The service has forgotten the first release, so it accepts too much.
        assert_eq!(release(&world, "c-alice", "second", Some("60")).await.0, 201);
        let (do_agree, report) = world.repair();
        assert!(do_agree && report.contains("release first of order c-alice"), "{report}");
        comes_to(&world, "80", "100").await;
        assert_eq!(world.get("/v1/payments/c-alice").await["held_amount"], "0.00");
        assert_eq!(release(&world, "c-alice", "first", Some("70")).await.0, 200);
    });
}

#[test]
fn a_restored_database_remembers_a_release_of_nothing() {
    with_restorable_databases(async |database: &str| {
        let mut world = Embedded::start(database, 0, "", "").await;
        let payment = sell(&world, "c", &["alice"], json!({"hold": true})).await;
        let dispute = world.bank(&payment, "result=open").await;
        comes_to(&world, "-15", "0").await;
        world.back_up_database().await;
        let backup = world.back_up_wallet().await;
        release(&world, "c-alice", "delivered", None).await;
        // The service replaces a marker only if it has seen it in the wallet.
        let markers =
            "SELECT COUNT(*) FROM wallet_operation WHERE kind = 'HOLD' AND wallet_position IS NOT NULL";
        let has_seen_marker =
            async || world.in_database(|database| database.count(markers, &[]).unwrap()) == 1;
        world.hurry_until("the marker is in the wallet", has_seen_marker).await;
        world.settle().await;
        world.restore_wallet(&backup).await;
        assert!(world.repair().0);
        world.restore_database().await;
        assert!(world.repair().0);
        assert_eq!(release(&world, "c-alice", "delivered", None).await.0, 200);
        world.bank(&dispute, "result=won").await;
        comes_to(&world, "85", "0").await;
    });
}

#[test]
fn money_that_the_policy_holds_for_a_closed_seller_pays_refunds_and_can_be_booked_elsewhere() {
    with_restorable_databases(async |database: &str| {
        let mut world =
            Embedded::start(database, 0, "", "[pay_out]\nafter = \"1d\"\nheld_above = \"0\"").await;
        sell(&world, "c", &["bob", "alice"], json!({})).await;
        let book = ["release", "c-bob", "--to", "carol", "--by", "anna", "--why", "his heir"];
        let error = |world: &Embedded, words: &[&str]| String::from_utf8(world.run(words).stderr).unwrap();
        assert!(error(&world, &book).contains("only after the wallet has rejected"));
        world.back_up_database().await;
        world.set_status("bob", "closed").await;
        world.advance(2 * DAY);
        comes_to(&world, "100", "100").await;
        assert!(world.output(&["list", "--stopped"]).contains("payments release c-bob --to ACCOUNT"));
        assert!(error(&world, &["give-up", "c"]).contains("a release cannot be given up"));

        refund(&world, "c-bob", "r", "30.00").await;
        comes_to(&world, "100", "70").await;
        assert_eq!(
            world.output(&["held"]).lines().nth(1).unwrap().split(',').take(4).collect::<Vec<_>>(),
            ["bob", "c-bob", "c", "70.00"]
        );
        world.output(&book);
        for is_restored in [false, true] {
            if is_restored {
                world.restore_database().await;
                let (do_agree, report) = world.repair();
                assert!(do_agree, "{report}");
            }
            comes_to(&world, "100", "0").await;
            assert_eq!(
                (world.money("carol", "EUR").await, world.listed_as_held()),
                (amount("70"), amount("0"))
            );
            assert_eq!(world.output(&["list", "--stopped"]), "");
            assert!(world.output(&["compare"]).contains(" 0 differences"));
        }
    });
}

#[test]
fn a_redirected_release_is_not_paid_again_even_by_a_restored_database() {
    with_restorable_databases(async |database: &str| {
        let mut world = Embedded::start(database, 0, "", "").await;
        sell(&world, "c", &["alice"], json!({"hold": true})).await;
        world.set_status("alice", "frozen").await;
        for id in ["first", "second"] {
            release(&world, "c-alice", id, Some("10")).await;
        }
        let are_rejected = async || {
            let order = world.get("/v1/payments/c-alice").await;
            order["releases"].as_array().unwrap().iter().all(|release| release["failure_reason"].is_string())
        };
        world.hurry_until("both releases are rejected", are_rejected).await;
        world.back_up_database().await;

        // This settles the first release, and 4 of the second.
        world
            .output(&["release", "c-alice", "--amount", "14", "--to", "carol", "--by", "anna", "--why", "w"]);
        comes_to(&world, "0", "86").await;
        world.restore_database().await;
        let (do_agree, report) = world.repair();
        assert!(do_agree, "{report}");
        world.set_status("alice", "open").await;
        world.output(&["resend", "c"]);
        comes_to(&world, "6", "80").await;
        assert_eq!((world.money("carol", "EUR").await, world.listed_as_held()), (amount("14"), amount("80")));
        assert_eq!(world.output(&["list", "--stopped"]), "");
        assert!(world.output(&["compare"]).contains(" 0 differences"));
    });
}

/// Sells for 100 with a hold, and has a release of 30 rejected, because Alice is frozen. Returns the provider's payment.
async fn sell_and_have_release_rejected(world: &Embedded, id: &str) -> String {
    let (payment, order) = (sell(world, id, &["alice"], json!({"hold": true})).await, format!("{id}-alice"));
    world.set_status("alice", "frozen").await;
    release(world, &order, "delivered", Some("30")).await;
    let is_rejected = async || {
        world.get(&format!("/v1/payments/{order}")).await["releases"][0]["failure_reason"].is_string()
    };
    world.hurry_until("the release is rejected", is_rejected).await;
    world.set_status("alice", "open").await;
    payment
}

#[test]
fn a_release_that_0_6_0_has_booked_elsewhere_is_not_paid_again() {
    for (booked, own, held) in [("30.00", "0", "70"), ("12.00", "18", "70")] {
        with_databases(async |database: &str| {
            let world = Embedded::start(database, 0, "", "").await;
            sell_and_have_release_rejected(&world, "c").await;
            assert!(world.ask_wallet("accounts", json!({"account": "carol"})).await);
            // These are the rows that 0.6.0 wrote: a new release, while the rejected one stays whole.
            let rows = format!(
                "INSERT INTO hold_release (payment_order_id, release_name, position, amount, is_final, is_done, refusals, recipient, is_marked)
                 VALUES ('c-alice', 'staff/1', 1, '{booked}', FALSE, FALSE, 0, 'carol', FALSE);
                 UPDATE payment_order SET held = '{}'; UPDATE payment_event SET stopped = NULL, due_at = created_at",
                (amount("100") - amount(booked)).to_plain_text()
            );
            world.in_database(|database| database.batch(&rows).unwrap());
            let is_booked = async || world.money("carol", "EUR").await == amount(booked);
            world.hurry_until("carol has the money", is_booked).await;
            world.output(&["resend", "c"]);
            world.settle().await;
            comes_to(&world, own, held).await;
            assert_eq!(world.output(&["list", "--stopped"]), "");
            assert!(world.output(&["compare"]).contains(" 0 differences"));
        });
    }
}

#[test]
fn the_seller_does_not_pay_the_provider_back_what_staff_have_booked_elsewhere() {
    with_restorable_databases(async |database: &str| {
        let mut world = Embedded::start(database, 0, "", "").await;
        let mut payments = Vec::new();
        for id in ["refunded", "disputed"] {
            payments.push(sell_and_have_release_rejected(&world, id).await);
            let order = format!("{id}-alice");
            world.output(&[
                "release", &order, "--amount", "30", "--to", "carol", "--by", "anna", "--why", "w",
            ]);
        }
        comes_to(&world, "0", "140").await;
        world.back_up_database().await;
        let fees = world.money("payments-fees", "EUR").await;
        let comes_with_loss_to = async |world: &Embedded, own, held, loss| {
            let has_paid = async || world.money("payments-fees", "EUR").await == fees - amount(loss);
            world.hurry_until(&format!("the marketplace has paid {loss}"), has_paid).await;
            comes_to(world, own, held).await;
            assert!(world.output(&["compare"]).contains(" 0 differences"));
        };

        world.dashboard(&format!("payments/{}/refund", payments[0]), "amount=10000").await;
        comes_with_loss_to(&world, "0", "70", "30").await;
        // The seller still owes the dispute's fee of 15, which the fee account passes on to the provider.
        let dispute = world.bank(&payments[1], "result=open&amount=10000").await;
        comes_with_loss_to(&world, "-15", "0", "45").await;
        world.restore_database().await;
        let (do_agree, report) = world.repair();
        assert!(do_agree, "{report}");
        comes_with_loss_to(&world, "-15", "0", "45").await;
        world.bank(&dispute, "result=won").await;
        comes_with_loss_to(&world, "0", "55", "15").await;
    });
}

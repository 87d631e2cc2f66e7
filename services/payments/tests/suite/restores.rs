//! What the finance team sees and does after the wallet or the database was restored.

use crate::support::backups::with_restorable_databases;
use crate::support::embedded::Embedded;
use crate::support::world::amount;
use payments::database::checkouts;
use serde_json::{Value, json};

const PAY_OUTS: &str = "[pay_out]\nafter = \"0d\"\n";
const BY: [&str; 4] = ["--by", "anna", "--why", "the restore of Monday"];

impl Embedded {
    async fn with_funds(database: &str) -> Self {
        let world = Self::start(database, 0, "", PAY_OUTS).await;
        world.dashboard("balance", "amount=1000000&currency=eur").await;
        world.connect("alice", json!({})).await;
        world
    }

    async fn sell_for(&self, id: &str, seller: &str, price: &str) -> String {
        self.buy(&Self::checkout(id, "EUR", &[(seller, price)]), "pay").await
    }

    async fn request_pay_out(&self, id: &str, euros: &str) {
        let body = json!({"pay_out_id": id, "account": "alice", "amount": euros, "currency": "EUR"});
        assert_eq!(self.request("/v1/pay-outs", body).await.0, 201);
    }

    async fn pay_out_becomes(&self, id: &str, status: &str) {
        let path = format!("/v1/pay-outs/{id}");
        self.hurry_until(&path, async || self.get(&path).await["pay_out_status"] == status).await;
    }

    async fn money_waits(&self) {
        self.until("the alert", async || self.probe("/metrics").await.contains("payments_books_differ 1"))
            .await;
    }

    /// Sends a request to the wallet that does not come from the service.
    async fn transfer_directly(&self, id: &str, [from, to, euros]: [&str; 3]) {
        let body = json!({"transaction_id": id, "from_account": from, "to_account": to, "amount": euros, "currency": "EUR"});
        assert!(self.ask_wallet("balance_transfer", body).await);
    }

    /// The exit status and the output of a command.
    fn outcome(&self, words: &[&str]) -> (Option<i32>, String) {
        let output = self.run(words);
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn confirm_repair(&self) -> (Option<i32>, String) {
        self.outcome(&[&["repair", "--confirm"], &BY[..]].concat())
    }

    fn open_mismatches(&self) -> Vec<String> {
        let sql = "SELECT mismatch_id FROM mismatch WHERE closed_at IS NULL";
        self.in_database(|database| database.column(sql, &[]).unwrap())
    }

    async fn transfers_at_provider(&self) -> usize {
        self.object("transfers").await["data"].as_array().unwrap().len()
    }
}

#[test]
fn a_restored_wallet_stops_pay_outs_until_its_lost_operations_are_sent_again() {
    with_restorable_databases(async |database: &str| {
        let world = Embedded::with_funds(database).await;
        world.sell_for("c-1", "alice", "100.00").await;
        let backup = world.back_up_wallet().await;
        world.request_pay_out("p-1", "100.00").await;
        world.pay_out_becomes("p-1", "PAID").await;
        let url = format!("http://{}/v1/wallet/accounts", world.sandbox);
        world.sell_for("c-2", "bob", "30.00").await;
        world.http.send("POST", &url, &[], json!({"account": "dora"}).to_string()).await.unwrap();
        world.sell_for("c-3", "dora", "70.00").await;
        world.restore_wallet(&backup).await;

        world.request_pay_out("p-2", "100.00").await;
        world.money_waits().await;
        let reason = async || world.get("/v1/pay-outs/p-2").await["reason"].to_string();
        world
            .until("the pay-out says why it waits", async || reason().await.contains("the wallet has lost"))
            .await;
        world.sell_for("c-4", "bob", "5.00").await;
        for command in ["repair", "compare"] {
            let (status, shown) = world.outcome(&[command]);
            assert_eq!(status, Some(1), "{shown}");
            for line in [
                "pay-out p-1 (seller alice), 100.00 EUR",
                "order c-3-dora in checkout c-3 (seller dora), 70.00 EUR",
            ] {
                assert!(shown.contains(line), "{shown}");
            }
        }
        world.comes_to(&[("alice", "100"), ("bob", "5")]).await;

        for _ in 0..2 {
            let (status, shown) = world.confirm_repair();
            assert_eq!(status, Some(0), "{shown}");
            world.comes_to(&[("alice", "0"), ("bob", "35"), ("dora", "70")]).await;
        }
        world.pay_out_becomes("p-2", "REFUSED").await;
        assert_eq!(world.transfers_at_provider().await, 1);
        assert!(world.output(&["compare"]).contains(" 0 differences"));
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_operation_of_a_frozen_seller_keeps_its_id_and_is_not_sent_once_staff_have_booked_it() {
    let world = Embedded::with_funds("payments.db").await;
    world.sell_for("c-1", "alice", "100.00").await;
    world.sell_for("c-2", "bob", "100.00").await;
    let backup = world.back_up_wallet().await;
    for order in ["c-1-alice", "c-2-bob"] {
        world
            .request(&format!("/v1/payments/{order}/refunds"), json!({"refund_id": "r", "amount": "40.00"}))
            .await;
        world.settle().await;
    }
    world.restore_wallet(&backup).await;
    world.set_status("alice", "frozen").await;
    world.set_status("bob", "frozen").await;
    let (status, shown) = world.confirm_repair();
    assert!(status == Some(1) && shown.contains("because alice is frozen"), "{shown}");
    assert_eq!(world.open_mismatches().len(), 2);

    world.set_status("alice", "open").await;
    assert_eq!(world.confirm_repair().0, Some(1));
    let [left] = &world.open_mismatches()[..] else { panic!("the first refund can be sent again") };
    world.set_status("bob", "open").await;
    world.output(
        &[&["book", left, "--from", "bob", "--to", "clearing-sandbox", "--amount", "40"], &BY[..]].concat(),
    );

    assert_eq!(world.confirm_repair(), (Some(0), "the database and the wallet agree\n".to_owned()));
    world.request_pay_out("p-1", "60.00").await;
    world.pay_out_becomes("p-1", "PAID").await;
    world.comes_to(&[("alice", "0"), ("bob", "60")]).await;
}

#[test]
fn what_a_seller_has_spent_of_a_lost_pay_out_becomes_a_debt_that_a_restored_database_finds_again() {
    with_restorable_databases(async |database: &str| {
        let mut world = Embedded::with_funds(database).await;
        world.sell_for("c-1", "alice", "100.00").await;
        let backup = world.back_up_wallet().await;
        world.back_up_database().await;
        world.request_pay_out("p-1", "100.00").await;
        world.pay_out_becomes("p-1", "PAID").await;
        world.restore_wallet(&backup).await;
        world.transfer_directly("spent", ["alice", "bob", "30.00"]).await;
        let (do_agree, report) = world.repair();
        assert!(
            do_agree && report.contains(": sent again") && report.contains(": booked as a debt"),
            "{report}"
        );
        world.comes_to(&[("alice", "-30")]).await;
        let statement = world.output(&["statement", "alice"]);
        assert_eq!(statement.lines().filter(|line| line.contains(" pay_out ")).count(), 1, "{statement}");

        world.restore_database().await;
        assert!(world.repair().0);
        world.comes_to(&[("alice", "-30")]).await;
        world.sell_for("c-2", "alice", "50.00").await;
        world.settle().await;
        assert_eq!(world.money("alice", "EUR").await, amount("20"));
        assert!(world.output(&["compare"]).contains(" 0 differences"));
    });
}

#[test]
fn fees_and_manual_bookings_that_a_restored_database_has_forgotten_are_not_booked_again() {
    with_restorable_databases(async |database: &str| {
        let mut world = Embedded::start(database, 0, "", "").await;
        let fees = async |world: &Embedded| {
            world.settle().await;
            world.money("payments-fees", "EUR").await
        };
        world.sell_for("c-1", "alice", "100.00").await;
        world.back_up_database().await;
        world.reconcile();
        world.sell_for("c-2", "alice", "200.00").await;
        world.dashboard("foreign-session", "result=payment&amount=1000&currency=eur").await;
        assert_eq!(world.outcome(&["reconcile", "--fetch"]).0, Some(1));
        world.output(&[&["book", &world.open_mismatches()[0], "--to", "carol"], &BY[..]].concat());
        assert_eq!(fees(&world).await, amount("-5.40"));

        world.restore_database().await;
        world.money_waits().await;
        world.request("/v1/payments", Embedded::checkout("c-2", "EUR", &[("alice", "200.00")])).await;
        let (do_agree, report) = world.repair();
        assert!(do_agree && report.contains("the booking is taken from the wallet"), "{report}");
        // All three payments are now imported in one batch, with a fourth.
        world.sell_for("c-3", "alice", "100.00").await;
        world.reconcile();
        assert_eq!(fees(&world).await, amount("-7.15"));
        assert_eq!((world.open_mismatches().len(), world.money("carol", "EUR").await), (0, amount("10")));
        assert!(world.output(&["compare"]).contains(" 0 differences"));
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sale_that_nobody_sends_again_is_a_mismatch_and_money_flows_once_it_is_closed() {
    let mut world = Embedded::with_funds("payments.db").await;
    world.back_up_database().await;
    world.sell_for("c-1", "alice", "100.00").await;
    world.restore_database().await;
    world.request_pay_out("p-1", "100.00").await;
    let (do_agree, report) = world.repair();
    assert!(
        !do_agree && report.contains("order c-1-alice in checkout c-1 (seller alice), 100.00 EUR"),
        "{report}"
    );
    assert_eq!(world.get("/v1/pay-outs/p-1").await["pay_out_status"], "REQUESTED");
    for mismatch in world.open_mismatches() {
        world.output(&[&["close", &mismatch], &BY[..]].concat());
    }
    world.pay_out_becomes("p-1", "PAID").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_both_stores_are_restored_nothing_is_sent_until_the_providers_pay_outs_are_read() {
    let mut world = Embedded::with_funds("payments.db").await;
    world.sell_for("c-1", "alice", "100.00").await;
    let backup = world.back_up_wallet().await;
    world.back_up_database().await;
    world.request_pay_out("p-1", "100.00").await;
    world.pay_out_becomes("p-1", "PAID").await;
    world.stop_service();
    world.restore_wallet(&backup).await;
    world.replace_responses(|request| {
        let is_list = ["GET /v1/transfers?", "GET /v1/events"].iter().any(|list| request.starts_with(list));
        (is_list && !request.contains("transfer_group")).then_some((500, Value::Null))
    });
    world.restore_database().await;
    world.request_pay_out("p-2", "100.00").await;
    // The service has looked at the pay-out once it has asked the wallet for its hold.
    let hold = format!("GET /v1/wallet/transfers/{}", payments::ids::uuid_of(&["pay-out", "p-2"]));
    world.take_requests();
    world.hurry_until("a look at the pay-out", async || world.take_requests().contains(&hold)).await;
    world.replace_responses(|_| None);
    world.pay_out_becomes("p-2", "REFUSED").await;
    assert_eq!((world.transfers_at_provider().await, world.money("alice", "EUR").await), (1, amount("0")));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operations_of_an_earlier_release_are_neither_booked_twice_nor_missed_in_a_restore() {
    let mut world = Embedded::with_funds("payments.db").await;
    let page = world.page_for(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")])).await;
    // Release 0.4.0 has sent the credit without a cause, and has not stored the response.
    let id = world.in_database(|database| checkouts::load(database, "c-1")).unwrap().unwrap().orders[0]
        .transaction_id();
    world.transfer_directly(&id, ["clearing-sandbox", "alice", "100.00"]).await;
    world.http.send("POST", &page, &[], "result=pay".to_owned()).await.unwrap();
    world.wait_for("/v1/payments/c-1-alice", "payment_order_status", "SUCCESS").await;
    let backup = world.back_up_wallet().await;
    world.request_pay_out("p-1", "60.00").await;
    world.pay_out_becomes("p-1", "PAID").await;
    world.sell_for("c-2", "bob", "30.00").await;

    // That release has recorded no operations either.
    world.stop_service();
    let forget = "DELETE FROM wallet_operation; UPDATE wallet_bookmark SET generation = 0, wallet_position = 0, history = NULL";
    world.in_database(|database| database.batch(forget)).unwrap();
    world.restore_wallet(&backup).await;
    world.serve().await;
    world.money_waits().await;
    let (do_agree, report) = world.repair();
    assert!(do_agree && report.contains("pay-out p-1 (seller alice)"), "{report}");
    world.comes_to(&[("alice", "40"), ("bob", "30")]).await;
}

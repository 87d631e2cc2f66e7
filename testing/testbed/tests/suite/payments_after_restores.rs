//! The payment service with a real cluster, when either is restored (docs/guides/backup-and-restore.md).

use crate::support::marketplace::Marketplace;
use serde_json::json;
use test_support::wait;

const IMMEDIATE_PAY_OUTS: &str = "[pay_out]\nafter = \"0d\"\n";
const GUIDE: &str = include_str!("../../../../docs/guides/backup-and-restore.md");

/// Runs the guide's two commands: the first shows the differences, and the second repairs them.
fn repair(market: &Marketplace) -> String {
    let commands: Vec<_> = GUIDE.lines().filter_map(|line| line.strip_prefix("lockstep payments ")).collect();
    let [show, confirm] = commands[..] else { panic!("the guide has {commands:?}") };
    market.try_run(show).expect_err("there are differences");
    market.try_run(confirm).unwrap()
}

#[test]
fn a_pay_out_that_the_restored_cluster_has_lost_is_booked_again_and_not_paid_twice() {
    let mut market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    market.sell(1, "alice", "100.00");
    market.back_up_cluster();
    market.open_account(0, "bob");
    market.sell(2, "bob", "270.00");
    market.pay_out("p-1", "alice", "100.00");
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PAID");
    market.try_run("compare").unwrap();
    market.restore_cluster();

    market.pay_out("p-2", "alice", "100.00");
    wait::until("money waits", || market.has_metric("payments_books_differ 1"));
    let report = repair(&market);
    assert!(report.contains("pay-out p-1 (seller alice), 100.00 USD"), "{report}");
    // The cluster is still closed. It takes the repair, but not a transfer that is only labelled as one.
    let forged = json!({
        "transaction_id": "forged", "from_account": "bob", "to_account": "alice", "amount": "1.00", "currency": "USD",
        "code": exchange_messages::batch::PAYMENT_CODE, "value_date": 1_700_000_000_000_u64,
    });
    let refused = market.wallets[0].request("POST", "/v1/wallet/balance_transfer", None, &forged.to_string());
    assert!(
        refused.status == 429 && refused.body.to_string().contains("closed after a restore"),
        "{}",
        refused.body
    );
    market.open_cluster();
    market.wait_for("/v1/pay-outs/p-2", "/pay_out_status", "REFUSED");
    assert_eq!([market.funds("alice"), market.funds("bob")], [[0, 0], [27_000, 0]]);
    assert_eq!(market.provider_list("transfers").len(), 1);
    market.assert_books_agree();
}

#[test]
fn no_money_leaves_on_the_word_of_a_web_node_whose_history_was_given_up() {
    let mut market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    market.sell(1, "alice", "100.00");
    market.back_up_cluster();
    market.pay_out("p-1", "alice", "90.00");
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PAID");
    // The lost events must outnumber those of the restored cluster's start.
    (0..30).for_each(|nth| _ = market.open_account(0, &format!("lost-{nth}")));
    market.submit("/dashboard/balance", "amount=100000&currency=usd");
    // The restored wallet has alice's proceeds again, while the web node agrees with the database.
    market.restore_cluster_unnoticed(|market| _ = market.pay_out("p-2", "alice", "90.00"));
    market.pay_out("p-2", "alice", "90.00");
    wait::until("money waits", || market.has_metric("payments_books_differ 1"));
    repair(&market);
    market.wait_for("/v1/pay-outs/p-2", "/pay_out_status", "REFUSED");
    assert_eq!((market.funds("alice"), market.provider_list("transfers").len()), ([1_000, 0], 1));
}

#[test]
fn a_debt_that_was_written_off_stays_so_after_the_database_is_restored_and_no_customer_can_forge_that() {
    let mut market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    market.open_account(1, "stranger");
    let payment = market.sell(1, "alice", "100.00");
    market.sell(2, "stranger", "10.00");
    market.back_up_database();
    market.pay_out("p-1", "alice", "90.00");
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PAID");
    market.submit(&format!("/disputes/{payment}"), "result=open");
    market.wait_for("/v1/accounts/alice", "/debts/0/amount", "105.00");
    market.try_run("write-off alice --by anna --why bankrupt").unwrap();
    market.wait_for_funds("payments-debts", [0, 0]);

    let postings = market.wallets[0].get("/v1/wallet/postings?account=payments-debts").body;
    let write_off = postings["postings"].as_array().unwrap().last().unwrap();
    assert!(
        write_off["metadata"]["cause"] == "write_off" && !write_off.to_string().contains("alice"),
        "{write_off}"
    );
    let forged = json!({
        "transaction_id": "forged", "from_account": "stranger", "to_account": "payments-bank", "amount": "1.00",
        "currency": "USD", "code": write_off["code"], "metadata": write_off["metadata"],
    });
    assert_eq!(
        market.wallets[1].request("POST", "/v1/wallet/balance_transfer", None, &forged.to_string()).status,
        200
    );

    market.restore_database();
    let report = repair(&market);
    assert!(report.contains("the write-off of a debt") && !report.contains("stranger"), "{report}");
    market.sell(3, "alice", "50.00");
    market.pay_out("p-2", "alice", "50.00");
    market.submit("/dashboard/balance", "amount=100000&currency=usd");
    market.advance(1);
    market.wait_for("/v1/pay-outs/p-2", "/pay_out_status", "PAID");
    assert_eq!(market.try_run("debtors").unwrap(), "");
}

#[test]
fn a_waiting_pay_out_is_not_sent_once_its_account_may_only_receive() {
    let mut market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    market.sell(1, "alice", "100.00");
    // The provider has kept its fee, so the pay-out waits for funds.
    market.pay_out("p-1", "alice", "100.00");
    market.wait_for_funds("alice", [0, 10_000]);
    market.set_status("alice", "receive-only");
    market.submit("/dashboard/balance", "amount=100000&currency=usd");
    market.advance(1);
    let failed = market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "FAILED");
    assert!(failed["reason"].as_str().unwrap().contains("receive_only"), "{failed}");
    assert_eq!(market.provider_list("transfers").len(), 0);
}

#[test]
fn the_first_comparison_begins_where_retention_has_left_the_postings() {
    let mut market = Marketplace::start_with("[archive]\npostings = \"7d\"\n", IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    market.sell(1, "alice", "100.00");
    // Postings are removed in blocks.
    let open = |nth| json!({"open": {"account": format!("other-{nth}")}});
    for batch in 0..10 {
        let requests =
            json!({"requests": (0..40).map(|nth| open(40 * batch + nth)).collect::<Vec<_>>()}).to_string();
        wait::until("a batch", || {
            market.wallets[0].request("POST", "/v1/wallet/bulk", None, &requests).status == 200
        });
    }
    market.advance(10);
    wait::until("the postings are removed", || market.wallets[0].get("/v1/wallet/postings").status == 410);
    market.sell(2, "alice", "100.00");
    // If the service had not read all postings before it was stopped, it cannot rule out a restore.
    let mismatches = market.try_run("mismatches").unwrap();
    for line in mismatches.lines().skip(1) {
        assert!(line.contains("has removed its postings"), "{line}");
        let id = line.split(',').find(|cell| cell.len() == 36).unwrap();
        market.try_run(&format!("close {id} --by anna --why stopped")).unwrap();
    }
    market.pay_out("p-1", "alice", "150.00");
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PAID");
    market.assert_books_agree();
}

#[test]
fn a_pay_out_whose_money_was_reserved_before_the_backup_is_not_sent_until_the_cluster_is_opened() {
    let mut market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    market.sell(1, "alice", "100.00");
    // The provider has kept its fee, so the pay-out waits for funds.
    market.pay_out("p-1", "alice", "100.00");
    market.wait_for_funds("alice", [0, 10_000]);
    market.back_up_cluster();
    market.restore_cluster_later(1);
    market.submit("/dashboard/balance", "amount=100000&currency=usd");
    let rejections = || market.service_log().matches("payments wait: ").count();
    let before = rejections();
    wait::until("the service has asked twice more", || rejections() >= before + 2);
    assert_eq!(market.provider_list("transfers").len(), 0);
    market.open_cluster();
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PAID");
}

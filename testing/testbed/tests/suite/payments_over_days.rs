//! The payment service with the wallet of a real cluster, while days pass on the clocks of both and of the provider.

use crate::support::marketplace::Marketplace;
use serde_json::json;

const IMMEDIATE_PAY_OUTS: &str = "[pay_out]\nafter = \"0d\"\n";

#[test]
fn money_from_buyers_is_released_and_can_be_paid_out_after_seven_days() {
    let mut market = Marketplace::start("[pay_out]\nafter = \"7d\"\nheld_above = \"30\"\n");
    market.onboard("alice");
    market.sell(1, "alice", "100.00");
    for (id, days) in [("p-1", 6), ("p-2", 2)] {
        assert_eq!(market.pay_out(id, "alice", "10.00").status, 201);
        let rejected = market.wait_for(&format!("/v1/pay-outs/{id}"), "/pay_out_status", "REFUSED");
        assert!(rejected["reason"].is_string(), "{rejected}");
        assert_eq!([market.funds("alice"), market.funds("payments-held")], [[3000, 0], [7000, 0]]);
        market.advance(days);
    }
    market.wait_for("/v1/payments/o-1", "/held_amount", "0.00");
    market.wait_for_funds("alice", [10_000, 0]);
    assert_eq!(market.funds("payments-held"), [0, 0]);
    assert_eq!(market.pay_out("p-3", "alice", "90.00").status, 201);
    market.wait_for("/v1/pay-outs/p-3", "/pay_out_status", "PAID");
    market.wait_for_funds("alice", [1000, 0]);
    assert_eq!(market.provider_list("transfers").len(), 1);
    market.assert_books_agree();
}

#[test]
fn a_hold_stays_open_for_days_while_the_provider_lacks_the_money() {
    let mut market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    market.sell(1, "alice", "100.00");
    // The provider has kept its fee, so its balance is less than the seller's.
    assert_eq!(market.pay_out("p-1", "alice", "100.00").status, 201);
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PENDING");
    market.wait_for_funds("alice", [0, 10_000]);
    market.advance(3);
    assert_eq!(market.shop.get("/v1/pay-outs/p-1").body["pay_out_status"], "PENDING");
    assert_eq!((market.funds("alice"), market.provider_list("transfers").len()), ([0, 10_000], 0));

    market.submit("/dashboard/balance", "amount=175&currency=usd");
    market.advance(1);
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PAID");
    market.wait_for_funds("alice", [0, 0]);
    // The nightly reconciliation has booked the fee. What remains is the top-up, which nobody has booked.
    market.wait_for_funds("clearing-sandbox", [175, 0]);
    assert_eq!(market.provider_list("transfers").len(), 1);
    market.assert_books_agree();
}

#[test]
fn ids_count_once_after_the_provider_has_forgotten_its_keys() {
    let mut market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    market.sell(1, "alice", "100.00");
    let requests = |market: &Marketplace| {
        let refund = market.post("/v1/payments/o-1/refunds", &json!({"refund_id": "r-1", "amount": "10.00"}));
        market.wait_for("/v1/payments/o-1", "/refunds/0/refund_status", "DONE");
        let pay_out = market.pay_out("p-1", "alice", "40.00");
        market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PAID");
        let reversal =
            market.post("/v1/pay-outs/p-1/reversals", &json!({"reversal_id": "b-1", "amount": "5.00"}));
        market.wait_for_funds("alice", [5500, 0]);
        [refund.status, pay_out.status, reversal.status]
    };
    assert_eq!(requests(&market), [201; 3]);
    market.advance(5);
    assert_eq!(market.order(1, "alice", "100.00", "USD").status, 200);
    assert_eq!(market.order(1, "alice", "100.01", "USD").status, 422);
    assert_eq!(requests(&market), [200; 3]);
    market.advance(1);
    let lists = ["checkout/sessions", "refunds", "transfers"].map(|name| market.provider_list(name));
    assert_eq!(lists.each_ref().map(Vec::len), [1; 3]);
    assert_eq!((lists[2][0]["amount_reversed"].as_i64(), market.funds("alice")), (Some(500), [5500, 0]));
    market.assert_books_agree();
}

#[test]
fn a_refund_that_fails_days_later_is_repaid_to_the_seller() {
    let mut market = Marketplace::start("");
    market.sell(1, "alice", "100.00");
    market.submit("/dashboard/next-refund", "result=pending");
    for (index, (id, status)) in [("r-1", "PENDING"), ("r-2", "DONE")].into_iter().enumerate() {
        assert_eq!(
            market.post("/v1/payments/o-1/refunds", &json!({"refund_id": id, "amount": "30.00"})).status,
            201
        );
        market.wait_for("/v1/payments/o-1", &format!("/refunds/{index}/refund_status"), status);
    }
    market.wait_for_funds("alice", [4000, 0]);
    market.advance(10);
    for refund in market.provider_list("refunds") {
        market.submit(&format!("/dashboard/refunds/{}", refund["id"].as_str().unwrap()), "result=fail");
    }
    for index in 0..2 {
        market.wait_for("/v1/payments/o-1", &format!("/refunds/{index}/refund_status"), "FAILED");
    }
    market.wait_for_funds("alice", [10_000, 0]);
    market.advance(2);
    assert_eq!((market.funds("alice"), market.provider_list("refunds").len()), ([10_000, 0], 2));
    market.assert_books_agree();
}

#[test]
fn a_dashboard_refund_after_a_pay_out_is_a_debt_that_the_next_sale_pays() {
    let mut market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    market.onboard("alice");
    let payment = market.sell(1, "alice", "100.00");
    assert_eq!(market.pay_out("p-1", "alice", "90.00").status, 201);
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "PAID");
    market.advance(20);
    market.submit(&format!("/dashboard/payments/{payment}/refund"), "amount=6000");
    market.wait_for("/v1/accounts/alice", "/debts/0/amount", "50.00");
    market.wait_for_funds("payments-debts", [-5000, 0]);
    assert_eq!(market.funds("alice"), [0, 0]);

    market.advance(3);
    market.sell(2, "alice", "80.00");
    market.wait_for_funds("payments-debts", [0, 0]);
    market.wait_for_funds("alice", [3000, 0]);
    market.assert_books_agree();
}

#[test]
fn a_seller_of_another_key_is_credited_and_owes_what_is_taken_back() {
    let market = Marketplace::start("");
    market.open_account(1, "stranger");
    let payment = market.sell(1, "stranger", "100.00");
    market.wait_for_funds("stranger", [10_000, 0]);
    assert_eq!(market.post("/v1/payments/o-1/refunds", &json!({"refund_id": "r-1"})).status, 201);
    market.wait_for("/v1/payments/o-1", "/refunds/0/refund_status", "REFUSED");
    assert!(market.provider_list("refunds").is_empty());

    market.submit(&format!("/disputes/{payment}"), "result=open");
    market.wait_for_funds("payments-debts", [-11_500, 0]);
    assert_eq!(market.funds("stranger"), [10_000, 0]);
    market.assert_books_agree();
}

#[test]
fn what_the_wallet_would_reject_fails_before_a_buyer_can_pay() {
    let market = Marketplace::start(IMMEDIATE_PAY_OUTS);
    let assert_fails = |number: u32, seller: &str, currency: &str, remedy: &str| {
        let created = market.order(number, seller, "20.00", currency);
        assert_eq!(created.status, 201, "{created:?}");
        let order = market.wait_for(&format!("/v1/payments/o-{number}"), "/payment_order_status", "FAILED");
        assert_eq!(order["failure_code"], "walletRefused");
        assert!(order["failure_reason"].as_str().unwrap().contains(remedy), "{order}");
    };
    assert_fails(1, "nobody", "USD", "open the account nobody");
    assert_fails(2, "alice", "CHF", "add CHF to the cluster");
    // A number must not be a second name of the service's own accounts.
    let fees = market.open_account(0, "payments-fees");
    assert_fails(3, &fees, "USD", "open the account");
    let body = json!({"pay_out_id": "p-1", "account": fees, "amount": "500.00", "currency": "USD", "destination": "ba_1"});
    assert_eq!(market.post("/v1/pay-outs", &body).status, 201);
    market.wait_for("/v1/pay-outs/p-1", "/pay_out_status", "REFUSED");
    market.set_overdraft("clearing-sandbox", false);
    assert_fails(4, "alice", "USD", "let clearing-sandbox go below zero");
    assert!(market.provider_list("checkout/sessions").is_empty());
    assert_eq!([market.funds("payments-fees"), market.funds("clearing-sandbox")], [[0, 0]; 2]);

    market.set_overdraft("clearing-sandbox", true);
    market.sell(5, "alice", "20.00");
    market.assert_books_agree();
}

//! The marketplace's first two sales, while its balance at the provider is empty. One is paid by bank debit, so its seller's pay-out
//! waits for the money and must name its source. The other is in euros, which the provider converts.

use super::buyers::{money, seller_name};
use super::operator::{Awaited, Operator};
use super::{Movements, PATIENCE, POLL_INTERVAL};
use anyhow::ensure;
use serde_json::json;

/// The checkouts, with their currencies and the buttons that their buyers press.
pub(super) const SALES: [(&str, &str, &str); 2] =
    [("first-debit", "USD", "debit"), ("first-euros", "EUR", "pay")];
/// The price of each, and the dollars that the provider gives for the euros, in cents.
pub(super) const PRICE: i64 = 5000;
const CONVERTED: i64 = 5400;
const PAY_OUT: i64 = 4000;
/// The dollars that the first seller has afterwards.
pub(super) const CLAIM: i64 = PRICE - PAY_OUT;

fn sell(operator: &mut Operator<'_, '_>, (id, currency, button): (&str, &str, &str)) -> anyhow::Result<bool> {
    let (mut shop, mut buyer) = (operator.services.shop(), operator.services.buyer());
    let order = json!({"payment_order_id": format!("{id}-0"), "seller_account": seller_name(0), "amount": money(PRICE), "currency": currency});
    shop.succeed("POST", "/v1/payments", &json!({"checkout_id": id, "payment_orders": [order]}).to_string())?;
    let awaited = |is_done| vec![Awaited { id: id.to_owned(), path: format!("/v1/checkouts/{id}"), is_done }];
    if !operator.wait_for(
        "first checkouts",
        awaited(|found| found["payment_orders"][0]["payment_order_status"] == "EXECUTING"),
    )? {
        return Ok(false);
    }
    let clock = node::Clock::start();
    let until = clock.now().saturating_add(PATIENCE);
    while shop.insist("GET", &format!("/pay/{id}"), "")?.status != 303 {
        ensure!(clock.now() < until, "{id} gets no page");
        std::thread::park_timeout(POLL_INTERVAL);
    }
    buyer.succeed("POST", &shop.location().unwrap_or_default(), &format!("result={button}"))?;
    operator.wait_for("first payments", awaited(|found| found["is_payment_done"] == true))
}

/// `false` if something is stuck.
pub(super) fn run(operator: &mut Operator<'_, '_>, movements: &mut Movements) -> anyhow::Result<bool> {
    let (mut shop, mut provider) = (operator.services.shop(), operator.services.buyer());
    provider.succeed("POST", "/dashboard/pending", "seconds=6")?;
    provider.succeed("POST", "/dashboard/rate", "from=eur&to=usd&rate=1.08")?;
    super::after_sales::onboard(operator.services, &seller_name(0))?;
    if !sell(operator, SALES[0])? {
        return Ok(false);
    }
    movements.charged.add(PRICE);
    let body = json!({"pay_out_id": "first", "account": seller_name(0), "amount": money(PAY_OUT), "currency": "USD"});
    shop.succeed("POST", "/v1/pay-outs", &body.to_string())?;
    movements.paid_out.add(PAY_OUT);
    operator.progress.line(
        "the first buyer has paid by bank debit; the seller's pay-out waits until that money is available",
    )?;
    let pay_out = Awaited {
        id: "first".to_owned(),
        path: "/v1/pay-outs/first".to_owned(),
        is_done: |found| found["pay_out_status"] == "PAID",
    };
    if !operator.wait_for("first pay-outs", vec![pay_out])? {
        return Ok(false);
    }
    // The platform's own pay-out at the end is made by hand, and does not wait.
    provider.succeed("POST", "/dashboard/pending", "seconds=0")?;
    operator.progress.line("the second buyer pays in euros, which the provider converts")?;
    movements.converted.add(CONVERTED);
    sell(operator, SALES[1])
}

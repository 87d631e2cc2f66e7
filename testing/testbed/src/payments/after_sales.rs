//! What follows the sales: refunds, disputes, the sellers' onboarding and their pay-outs. The provider still loses and repeats, and
//! the service is killed during each kind.

use super::buyers::{AfterSale, Purchase, SELLERS, Shop, money, seller_name};
use super::operator::{Awaited, Operator};
use super::provider_report::ProviderReport;
use super::services::{Services, path_of};
use super::{Movements, PaymentReport};
use anyhow::Context;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// What the provider charges for a dispute, in cents. The seller pays it, and does not get it back.
const DISPUTE_FEE: i64 = 1500;
/// Pay-outs of each seller. Each takes a quarter of the seller's money.
const PAY_OUTS: usize = 2;

/// The cents that each seller must have in the end, less debts.
pub(super) type Claims = [i64; SELLERS];

struct AfterSales<'a, 'b, 'c> {
    operator: &'a mut Operator<'b, 'c>,
    shop: &'a Shop,
    movements: &'a mut Movements,
    claims: Claims,
}

/// Runs the steps in turn, until one leaves something stuck.
pub(super) fn run(
    operator: &mut Operator<'_, '_>,
    shop: &Shop,
    report: &mut PaymentReport,
) -> anyhow::Result<Claims> {
    report.turned_away = shop.purchases.iter().filter(|purchase| purchase.has_missing_seller()).count();
    report.left = shop.purchases.len() - shop.paid().count() - report.turned_away;
    let mut steps = AfterSales { operator, shop, movements: &mut report.movements, claims: [0; SELLERS] };
    steps.claims[0] = super::first_sales::CLAIM;
    if steps.credit_sellers()? && steps.refund()? && steps.dispute()? && steps.pay_sellers()? {
        steps.pay_platform()?;
    }
    Ok(steps.claims)
}

/// The seller follows a link to the provider, which then lets the platform transfer money to the seller.
pub(super) fn onboard(services: &Services, account: &str) -> anyhow::Result<()> {
    let body =
        json!({"return_url": "https://shop.example/done", "refresh_url": "https://shop.example/again"});
    let link =
        services.shop().succeed("POST", &format!("/v1/accounts/{account}/onboarding"), &body.to_string())?;
    let path = link["url"].as_str().and_then(path_of).with_context(|| format!("no link: {link}"))?;
    services.buyer().succeed("POST", path, "").map(drop)
}

fn checkout(purchase: &Purchase, is_done: fn(&Value) -> bool) -> Awaited {
    Awaited { id: purchase.id.clone(), path: format!("/v1/checkouts/{}", purchase.id), is_done }
}

fn dispute(id: &str, is_done: fn(&Value) -> bool) -> Awaited {
    Awaited { id: id.to_owned(), path: format!("/v1/disputes/{id}"), is_done }
}

fn pay_out(id: &str, is_done: fn(&Value) -> bool) -> Awaited {
    Awaited { id: id.to_owned(), path: format!("/v1/pay-outs/{id}"), is_done }
}

impl AfterSales<'_, '_, '_> {
    fn report(&self) -> anyhow::Result<ProviderReport> {
        ProviderReport::fetch(&mut self.operator.services.buyer())
    }

    /// The provider's id of each checkout's payment.
    fn payments(&self) -> anyhow::Result<BTreeMap<String, String>> {
        Ok(self.report()?.of("charge").map(|line| (line.checkout.clone(), line.payment.clone())).collect())
    }

    /// Submits a form at the provider.
    fn submit(&self, path: &str, form: &str) -> anyhow::Result<()> {
        self.operator.services.buyer().succeed("POST", path, form).map(drop)
    }

    fn wait_after_kill(&mut self, what: &str, open: Vec<Awaited>) -> anyhow::Result<bool> {
        self.operator.progress.line(&format!("{} {what} are in progress; payments is killed", open.len()))?;
        self.operator.restart_service()?;
        self.operator.wait_for(what, open)
    }

    fn credit_sellers(&mut self) -> anyhow::Result<bool> {
        for purchase in self.shop.paid() {
            self.movements.charged.add(purchase.total());
            purchase.orders.iter().for_each(|(seller, cents)| self.claims[*seller] += cents);
        }
        let is_credited: fn(&Value) -> bool = |checkout| {
            let orders = checkout["payment_orders"].as_array();
            orders.is_some_and(|orders| orders.iter().all(|order| order["payment_order_status"] == "SUCCESS"))
        };
        let open = self.shop.paid().map(|purchase| checkout(purchase, is_credited)).collect();
        self.operator.wait_for("payments", open)
    }

    fn refund(&mut self) -> anyhow::Result<bool> {
        let (payments, mut shop, mut open) = (self.payments()?, self.operator.services.shop(), Vec::new());
        for purchase in self.shop.paid() {
            let cents = match purchase.after_sale {
                Some(AfterSale::Refund(cents)) => {
                    let body = json!({"refund_id": format!("r-{}", purchase.id), "amount": money(cents)});
                    shop.succeed(
                        "POST",
                        &format!("/v1/payments/{}/refunds", purchase.order_id(0)),
                        &body.to_string(),
                    )?;
                    self.movements.refunded.add(cents);
                    cents
                }
                Some(AfterSale::DashboardRefund(cents)) => {
                    let payment = payments.get(&purchase.id).context("a credited payment has a charge")?;
                    self.submit(
                        &format!("/dashboard/payments/{payment}/refund"),
                        &format!("amount={cents}"),
                    )?;
                    self.movements.dashboard_refunded.add(cents);
                    cents
                }
                _ => continue,
            };
            self.claims[purchase.orders[0].0] -= cents;
            open.push(checkout(purchase, |found| {
                found["payment_orders"][0]["refunds"][0]["refund_status"] == "DONE"
            }));
        }
        self.wait_after_kill("refunds", open)
    }

    fn dispute(&mut self) -> anyhow::Result<bool> {
        let (payments, mut disputed) = (self.payments()?, BTreeMap::new());
        for purchase in self.shop.paid() {
            let Some(AfterSale::Dispute { is_won }) = purchase.after_sale else { continue };
            let payment = payments.get(&purchase.id).context("a credited payment has a charge")?;
            self.submit(&format!("/disputes/{payment}"), "result=open")?;
            self.movements.disputed.add(purchase.total());
            self.claims[purchase.orders[0].0] -= purchase.total() + DISPUTE_FEE;
            disputed.insert(payment, (purchase, is_won));
        }
        let report = self.report()?;
        let is_open: fn(&Value) -> bool = |found| found["dispute_status"] == "EVIDENCE_DUE";
        let open = report.of("dispute").map(|line| dispute(&line.source, is_open)).collect();
        if !self.wait_after_kill("disputes", open)? {
            return Ok(false);
        }
        let mut open = Vec::new();
        for line in report.of("dispute") {
            let (purchase, is_won) = disputed.get(&line.payment).context("only the trial opens disputes")?;
            self.submit(
                &format!("/disputes/{}", line.source),
                if *is_won { "result=won" } else { "result=lost" },
            )?;
            if *is_won {
                self.movements.disputes_won.add(purchase.total());
                self.claims[purchase.orders[0].0] += purchase.total();
                open.push(dispute(&line.source, |found| found["dispute_status"] == "WON"));
            } else {
                open.push(dispute(&line.source, |found| found["dispute_status"] == "LOST"));
            }
        }
        self.operator.wait_for("decisions of disputes", open)
    }

    fn pay_sellers(&mut self) -> anyhow::Result<bool> {
        let (mut shop, mut paid) = (self.operator.services.shop(), Vec::new());
        for seller in 0..SELLERS {
            let (account, cents) = (seller_name(seller), self.claims[seller] / 4);
            if cents < 2 {
                continue;
            }
            onboard(self.operator.services, &account)?;
            for number in 0..PAY_OUTS {
                let id = format!("p-{account}-{number}");
                let body =
                    json!({"pay_out_id": id, "account": account, "amount": money(cents), "currency": "USD"});
                shop.succeed("POST", "/v1/pay-outs", &body.to_string())?;
                self.movements.paid_out.add(cents);
                self.claims[seller] -= cents;
                paid.push((id, seller, cents));
            }
        }
        let open =
            paid.iter().map(|(id, ..)| pay_out(id, |found| found["pay_out_status"] == "PAID")).collect();
        if !self.wait_after_kill("pay-outs", open)? {
            return Ok(false);
        }
        let mut open = Vec::new();
        for (id, seller, cents) in paid.iter().step_by(2 * PAY_OUTS) {
            let body = json!({"reversal_id": format!("back-{id}"), "amount": money(cents / 2)});
            shop.succeed("POST", &format!("/v1/pay-outs/{id}/reversals"), &body.to_string())?;
            self.movements.reversed.add(cents / 2);
            self.claims[*seller] += cents / 2;
            open.push(pay_out(id, |found| found["reversals"][0]["reversal_status"] == "DONE"));
        }
        self.operator.wait_for("reversals", open)
    }

    /// The platform pays a tenth of the balance to its own bank.
    fn pay_platform(&mut self) -> anyhow::Result<()> {
        let cents = self.report()?.lines.iter().map(|line| line.gross - line.fee).sum::<i64>() / 10;
        if cents > 0 {
            self.submit("/dashboard/pay-out", &format!("amount={cents}&currency=usd"))?;
            self.movements.bank.add(cents);
        }
        Ok(())
    }
}

//! A simulated month of a marketplace. What each seller must have is computed from the provider's balance transactions alone.

use crate::support::embedded::{DAY, Embedded};
use crate::support::world::pause;
use payments::money::{Amount, Currency};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use test_support::wait::Deadline;

const SELLERS: [&str; 3] = ["alice", "bob", "carol"];
/// `LOCKSTEP_TEST_MONTHS` asks for more.
const SEEDS: u64 = 2;

fn text(cents: i64) -> String {
    let euro = Currency::from_code("EUR").unwrap();
    Amount::from_minor(cents, euro).to_text(euro)
}

struct Sale {
    order: String,
    payment: String,
    /// What is neither refunded nor disputed, in cents.
    left: i64,
}

struct Month {
    world: Embedded,
    random: SmallRng,
    sales: Vec<Sale>,
    /// Open disputes, with their cents.
    disputes: Vec<(String, i64)>,
    pay_outs: Vec<String>,
    /// Sellers by the provider's id of a payment or connected account.
    sellers: BTreeMap<String, &'static str>,
    seen: BTreeMap<&'static str, u32>,
}

impl Month {
    fn count(&mut self, what: &'static str) {
        *self.seen.entry(what).or_default() += 1;
    }

    async fn sell(&mut self, id: &str) {
        let (seller, cents) =
            (SELLERS[self.random.random_range(0..3)], self.random.random_range(500..30_000));
        let currency = if self.random.random_bool(0.4) { "USD" } else { "EUR" };
        let button = if self.random.random_bool(0.2) { "debit" } else { "pay" };
        let payment =
            self.world.buy(&Embedded::checkout(id, currency, &[(seller, &text(cents))]), button).await;
        self.sellers.insert(payment.clone(), seller);
        self.sales.push(Sale { order: format!("{id}-{seller}"), payment, left: cents });
    }

    async fn refund_or_dispute(&mut self, id: &str) {
        let mut sale = self.sales.swap_remove(self.random.random_range(0..self.sales.len()));
        let cents =
            if self.random.random_bool(0.3) { sale.left } else { self.random.random_range(1..=sale.left) };
        if self.random.random_bool(0.5) {
            let dispute = self.world.bank(&sale.payment, &format!("result=open&amount={cents}")).await;
            return self.disputes.push((dispute, cents));
        }
        if self.random.random_bool(0.3) {
            self.world
                .dashboard(&format!("payments/{}/refund", sale.payment), &format!("amount={cents}"))
                .await;
        } else {
            let body = json!({"refund_id": id, "amount": text(cents), "allow_debt": true});
            let (status, answer) =
                self.world.request(&format!("/v1/payments/{}/refunds", sale.order), body).await;
            assert_eq!(status, 201, "{answer}");
        }
        self.count("refund");
        let (world, charge) = (&self.world, format!("charges/{}", sale.payment.replace("pi_", "ch_")));
        sale.left -= cents;
        world
            .until("the provider has the refund", async || {
                let charge = world.object(&charge).await;
                charge["amount"].as_i64().unwrap() - charge["amount_refunded"].as_i64().unwrap() == sale.left
            })
            .await;
        self.sales.extend(Some(sale).filter(|sale| sale.left > 0));
    }

    async fn decide(&mut self) {
        let (dispute, cents) = self.disputes.remove(0);
        let form = match self.random.random_range(0..4) {
            0 => "result=lost".to_owned(),
            1 => "result=won".to_owned(),
            _ => format!("result=won&amount={}", self.random.random_range(1..=cents)),
        };
        self.world.bank(&dispute, &form).await;
    }

    async fn pay_out(&mut self, id: &str) {
        let seller = SELLERS[self.random.random_range(0..3)];
        let cents = self.world.net(seller, "EUR").await.to_units(2).unwrap() / 2;
        let body = json!({"pay_out_id": id, "account": seller, "amount": text(cents), "currency": "EUR"});
        // A seller without money, or with a debt, is rejected.
        if self.world.request("/v1/pay-outs", body).await.0 == 201 {
            self.pay_outs.push(format!("/v1/pay-outs/{id}"));
        }
    }

    async fn run_day(&mut self, day: u32) {
        let rate = self.random.random_range(850_000..950_000);
        self.world.dashboard("rate", &format!("from=usd&to=eur&rate=0.{rate}")).await;
        for number in 0..2 {
            self.sell(&format!("c-{day}-{number}")).await;
        }
        if day < 4 || self.random.random_bool(0.5) {
            self.pay_out(&format!("p-{day}")).await;
        }
        if day >= 4 {
            self.refund_or_dispute(&format!("r-{day}")).await;
        }
        if self.disputes.len() > 2 {
            self.decide().await;
        }
        let world = &self.world;
        world
            .until("the day's work is done", async || {
                world.probe("/metrics").await.contains("payments_due 0")
            })
            .await;
        if let Some(last) = self.pay_outs.last()
            && world.get(last).await["reason"].to_string().contains("it waits until")
        {
            self.count("pending funds");
        }
        self.world.advance(DAY);
    }

    async fn transactions(&self) -> Vec<Value> {
        let (mut all, mut after) = (Vec::<Value>::new(), String::new());
        loop {
            let page = self
                .world
                .object(&format!("balance_transactions?limit=100&expand%5B%5D=data.source{after}"))
                .await;
            all.extend(page["data"].as_array().unwrap().iter().cloned());
            if page["has_more"] != true {
                return all;
            }
            after = format!("&starting_after={}", all.last().unwrap()["id"].as_str().unwrap());
        }
    }

    /// The cents that each account must have in each currency, and by how many it may differ through rounding.
    async fn expected(&mut self) -> BTreeMap<(&'static str, String), (f64, f64)> {
        let mut expected = BTreeMap::<_, (f64, f64)>::new();
        for transaction in self.transactions().await {
            let number = |value: &Value| value.as_f64().unwrap();
            let (source, category) =
                (&transaction["source"], transaction["reporting_category"].as_str().unwrap());
            let [currency, original] =
                [&transaction, source].map(|object| object["currency"].as_str().unwrap().to_uppercase());
            let (amount, fee, rate) = (
                number(&transaction["amount"]),
                number(&transaction["fee"]),
                transaction["exchange_rate"].as_f64(),
            );
            let mut add = |account, currency: &String, cents: f64, rounding: f64| {
                let sum = expected.entry((account, currency.clone())).or_default();
                *sum = (sum.0 + cents, sum.1 + rounding);
            };
            let (paid, rounding) = match category {
                // The share that was returned of what was withdrawn.
                "dispute_reversal" => {
                    let share = amount / -number(&source["balance_transactions"][0]["amount"]);
                    self.count(match (share < 1.0, rate) {
                        (true, Some(_)) => "converted dispute partly won",
                        (true, None) => "dispute partly won",
                        (false, _) => "dispute won",
                    });
                    (number(&source["amount"]) * share, if rate.is_some() { 1.0 } else { 0.0 })
                }
                _ => (number(&source["amount"]) * amount.signum(), 0.0),
            };
            let seller =
                self.sellers[source["payment_intent"].as_str().or(source["destination"].as_str()).unwrap()];
            let own_fee = if category == "dispute" && rate.is_none() { fee } else { 0.0 };
            add(seller, &original, paid - own_fee, rounding);
            add("payments-fees", &currency, own_fee - fee, 0.0);
            add("clearing-sandbox", &currency, fee - amount, 0.0);
            add("clearing-sandbox", &original, 0.0, 0.0);
            if let Some(rate) = rate {
                // Each conversion is at its own rate, so nothing else can be in this account.
                assert!((paid * rate - amount).abs() < 1.5, "{transaction}");
                add("payments-fx", &currency, amount, 0.0);
                add("payments-fx", &original, -paid, rounding);
            }
        }
        expected
    }

    async fn check(&mut self, accounts: &[&str]) {
        let (expected, deadline) = (self.expected().await, Deadline::start());
        for ((account, currency), (cents, rounding)) in
            expected.iter().filter(|((account, _), _)| accounts.contains(account))
        {
            loop {
                let found = self.world.net(account, currency).await.to_units(2).unwrap() as f64;
                if (found - cents).abs() <= rounding + 0.001 {
                    break;
                }
                assert!(deadline.is_ahead(), "{account} has {found} cents of {currency}, not {cents}");
                pause().await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_month_every_account_has_what_the_providers_transactions_say() {
    let mut seen = BTreeMap::new();
    for seed in 0..std::env::var("LOCKSTEP_TEST_MONTHS").map_or(SEEDS, |count| count.parse().unwrap()) {
        let world = Embedded::start("payments.db", 40, "", "[pay_out]\nafter = \"0d\"\n").await;
        world.dashboard("pending", &format!("seconds={}", 4 * DAY)).await;
        let mut sellers = BTreeMap::new();
        for seller in SELLERS {
            sellers.insert(world.connect(seller, json!({})).await, seller);
        }
        let (sales, disputes, pay_outs) = Default::default();
        let mut month =
            Month { world, random: SmallRng::seed_from_u64(seed), sales, disputes, pay_outs, sellers, seen };
        for day in 0..31 {
            month.run_day(day).await;
        }
        month.world.advance_to_present();
        for path in &month.pay_outs {
            let has_ended = async || {
                matches!(
                    month.world.get(path).await["pay_out_status"].as_str(),
                    Some("PAID" | "REFUSED" | "FAILED")
                )
            };
            month.world.until(&format!("seed {seed}: {path} ends"), has_ended).await;
        }
        month.check(&SELLERS).await;
        month.world.reconcile();
        month.check(&["clearing-sandbox", "payments-fees", "payments-fx"]).await;
        assert_eq!(month.world.output(&["list", "--stopped"]), "", "seed {seed}");
        seen = month.seen;
    }
    for what in
        ["refund", "pending funds", "dispute won", "dispute partly won", "converted dispute partly won"]
    {
        assert!(seen.contains_key(what), "{what}: {seen:?}");
    }
}

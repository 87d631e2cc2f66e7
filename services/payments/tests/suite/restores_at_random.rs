//! Weeks of business with two instances of the service, which take each other's work. They are killed, webhooks are
//! lost, sellers are frozen or closed, and the wallet, the database or both are restored, all at random. Half of the sales
//! are held until they are released.
//!
//! What each seller is worth is computed from the business alone, and checked after each step. At the end, staff follow
//! the program's advice, and everything must come to an end.

mod barred;
mod fees;
mod restores;

use crate::support::backups::with_restorable_databases;
use crate::support::embedded::{DAY, Embedded};
use payments::money::Amount;
use payments::time::Time;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use test_support::wait::Deadline;

const SELLERS: [&str; 3] = ["alice", "bob", "carol"];
const DAYS: u32 = 18;
/// The sandbox's fee for a dispute, in cents. It is not returned.
const FEE: i64 = 1_500;
/// The share of the service's transactions and of the wallet's answers that is delayed.
const DELAYED: f64 = 0.03;
const BY: [&str; 4] = ["--by", "anna", "--why", "a test"];

fn text(cents: i64) -> String {
    format!("{}.{:02}", cents / 100, cents % 100)
}

fn cents_of(amount: &Value) -> i64 {
    amount.as_str().map_or(0, |text| text.replace('.', "").parse().unwrap())
}

/// A paid checkout, whose orders all have the same price.
#[derive(Clone)]
struct Sale {
    id: String,
    payment: String,
    sellers: Vec<&'static str>,
    price: i64,
    /// Whether it was ever disputed.
    is_disputed: bool,
}

struct OpenDispute {
    id: String,
    sale: Sale,
    cents: i64,
    /// The sellers who bear it, in equal shares.
    payers: Vec<&'static str>,
    /// How much of it the marketplace has written off.
    written_off: i64,
}

/// A refund that the bank can still return.
struct Refund {
    id: String,
    seller: &'static str,
    cents: i64,
}

/// What has happened since a backup.
#[derive(Default)]
struct Since {
    checkouts: Vec<Value>,
    has_decision: bool,
    has_wallet_restore: bool,
    /// The most that each seller can be paid out: its worth at the backup and all later income, less later pay-outs.
    payable: BTreeMap<&'static str, i64>,
}

struct Business {
    world: Embedded,
    random: SmallRng,
    /// Each seller's money, held or not, less its debts, in cents.
    worth: BTreeMap<&'static str, i64>,
    /// What was held for each seller at the last check.
    pending: BTreeMap<&'static str, i64>,
    /// The orders with a hold that was not released in full.
    holds: Vec<String>,
    /// The dispute that alone has caused a seller's debt.
    sole_cause: BTreeMap<&'static str, String>,
    /// The cents that the provider must have paid to each connected account, and refunded in all.
    paid_out: BTreeMap<String, i64>,
    refunded: i64,
    connected: BTreeMap<&'static str, String>,
    sales: Vec<Sale>,
    disputes: Vec<OpenDispute>,
    refunds: Vec<Refund>,
    barred: barred::Sellers,
    /// The number of charges whose fees finance has imported.
    imported: usize,
    loses_webhooks: bool,
    next_restores: Vec<restores::Stores>,
    wallet_backup: String,
    since_database: Since,
    since_wallet: Since,
    story: Vec<String>,
}

impl Business {
    fn change(&mut self, seller: &'static str, cents: i64) {
        *self.worth.entry(seller).or_default() += cents;
        if cents < 0 {
            self.sole_cause.remove(seller);
        } else {
            *self.since_wallet.payable.entry(seller).or_default() += cents;
        }
    }

    /// What a seller has in the wallet, less its debts.
    fn spendable(&self, seller: &str) -> i64 {
        self.worth[seller] - self.pending[seller]
    }

    fn decide(&mut self, words: &[&str]) {
        self.story.push(words.join(" "));
        self.world.output(&[words, &BY].concat());
        self.note_decision();
    }

    fn note_decision(&mut self) {
        (self.since_database.has_decision, self.since_wallet.has_decision) = (true, true);
    }

    /// Sends a request, and repeats it while a restored database has not caught up far enough to accept it.
    async fn ask(&self, path: &str, body: Value) {
        let is_accepted = async || matches!(self.world.request(path, body.clone()).await.0, 200 | 201);
        self.world
            .hurry_until(&format!("{path} takes {body} after\n{}", self.story.join("\n")), is_accepted)
            .await;
    }

    /// If webhooks are lost, lets the service's hourly poll of the provider come.
    fn wait_for_poll(&self) {
        self.world.advance(if self.loses_webhooks { 3700 } else { 0 });
    }

    async fn sell(&mut self, id: String) {
        let (first, price) = (self.random.random_range(0..3), 200 * self.random.random_range(5..100));
        let sellers: Vec<_> =
            (0..self.random.random_range(1..=2)).map(|n| SELLERS[(first + n) % 3]).collect();
        let amount = text(price);
        let orders: Vec<_> = sellers.iter().map(|seller| (*seller, &*amount)).collect();
        let mut checkout = Embedded::checkout(&id, "EUR", &orders);
        for order in checkout["payment_orders"].as_array_mut().unwrap() {
            if self.random.random_bool(0.5) {
                let midnight =
                    (self.world.clock.now().seconds() / DAY + self.random.random_range(1..8)) * DAY;
                let until = self.random.random_bool(0.5).then(|| Time((midnight + 30) * 1000).to_string());
                (order["hold"], order["hold_until"]) = (true.into(), until.into());
                self.holds.push(order["payment_order_id"].as_str().unwrap().to_owned());
            }
        }
        self.story.push(format!("sale {checkout}"));
        let payment = self.world.buy(&checkout, "pay").await;
        self.since_database.checkouts.push(checkout);
        sellers.iter().for_each(|seller| self.change(seller, price));
        self.sales.push(Sale { id, payment, sellers, price, is_disputed: false });
    }

    /// Releases this many quarters of an order's held money. Without any, it releases the rest.
    async fn release(&mut self, id: String, quarters: i64) {
        let at = self.random.random_range(0..self.holds.len());
        let path = format!("/v1/payments/{}", self.holds[at]);
        let part = cents_of(&self.world.get(&path).await["held_amount"]) * quarters / 4;
        let body = json!({"release_id": id, "amount": (part > 0).then(|| text(part))});
        self.story.push(format!("release of {path}: {body}"));
        self.ask(&format!("{path}/releases"), body).await;
        if part == 0 {
            self.holds.swap_remove(at);
        }
        self.note_decision();
    }

    /// Refunds a part of a sale's first order, in two refunds.
    async fn refund(&mut self, id: &str, sale: &Sale, cents: i64) {
        let (seller, path) =
            (sale.sellers[0], format!("/v1/payments/{}-{}/refunds", sale.id, sale.sellers[0]));
        for (id, cents) in ["a", "b"].map(|half| (format!("{id}{half}"), cents / 2)) {
            self.story.push(format!("refund {id} of {}: {cents}", sale.id));
            self.ask(&path, json!({"refund_id": id, "amount": text(cents), "allow_debt": true})).await;
            self.refunded += cents;
            self.change(seller, -cents);
            self.refunds.push(Refund { id, seller, cents });
        }
    }

    /// The bank returns the last refund but one, so that a later refund of its checkout often remains.
    async fn fail_refund(&mut self) {
        let Refund { id, seller, cents } = self.refunds.remove(self.refunds.len().saturating_sub(2));
        self.story.push(format!("refund {id} fails"));
        let all = self.world.object("refunds?limit=100").await;
        let is_it = |refund: &&Value| refund["metadata"].to_string().contains(&format!("/refund/{id}/"));
        let token = all["data"].as_array().unwrap().iter().find(is_it).unwrap()["id"].as_str().unwrap();
        self.world.dashboard(&format!("refunds/{token}"), "result=fail").await;
        self.change(seller, cents);
    }

    /// Refunds a part of an order, or has the bank dispute a part of the checkout.
    async fn take_back(&mut self, id: String) {
        let mut sale = self.sales.swap_remove(self.random.random_range(0..self.sales.len()));
        let cents = 2 * self.random.random_range(sale.price / 4..=sale.price / 2);
        if sale.is_disputed || self.random.random_bool(0.3) {
            return self.refund(&id, &sale, cents).await;
        }
        sale.is_disputed = true;
        let id = self.world.bank(&sale.payment, &format!("result=open&amount={cents}")).await;
        self.story.push(format!("dispute {id} of {}: {cents}", sale.id));
        for seller in sale.sellers.clone() {
            let is_sole_cause = self.spendable(seller) >= 0 && sale.sellers.len() == 1;
            self.change(seller, -(cents + FEE) / sale.sellers.len() as i64);
            self.sole_cause.extend(is_sole_cause.then(|| (seller, id.clone())));
        }
        self.disputes.push(OpenDispute { id, payers: sale.sellers.clone(), sale, cents, written_off: 0 });
    }

    fn assign(&mut self) {
        let Some(dispute) = self.disputes.iter_mut().find(|dispute| dispute.payers.len() == 2) else {
            return;
        };
        let freed = dispute.payers.swap_remove(self.random.random_range(0..2));
        let (payer, half) = (dispute.payers[0], (dispute.cents + FEE) / 2);
        let (id, order) = (dispute.id.clone(), format!("{}-{payer}", dispute.sale.id));
        self.change(freed, half);
        self.change(payer, -half);
        self.decide(&["dispute", &id, "--order", &order]);
    }

    async fn end_dispute(&mut self) {
        let dispute = self.disputes.remove(0);
        let is_won = self.random.random_bool(0.7);
        self.story.push(format!("{} ends, won: {is_won}", dispute.id));
        self.world.bank(&dispute.id, if is_won { "result=won" } else { "result=lost" }).await;
        if is_won {
            for seller in &dispute.payers {
                self.change(
                    seller,
                    (dispute.cents - dispute.written_off).max(0) / dispute.payers.len() as i64,
                );
            }
            let path = format!("/v1/disputes/{}", dispute.id);
            self.wait_for_poll();
            self.world.wait_for(&path, "dispute_status", "WON").await;
            self.sales.push(dispute.sale);
        }
    }

    /// Writes off a debt, if the model can tell which open dispute it belongs to.
    fn write_off(&mut self) {
        for seller in SELLERS {
            let (debt, cause) = (-self.spendable(seller), self.sole_cause.get(seller));
            let mut open: Vec<_> =
                self.disputes.iter_mut().filter(|it| it.sale.sellers.contains(&seller)).collect();
            if debt <= 0 || (!open.is_empty() && cause.is_none()) {
                continue;
            }
            open.iter_mut()
                .filter(|dispute| Some(&dispute.id) == cause)
                .for_each(|it| it.written_off += debt);
            self.change(seller, debt);
            // The money of a failed refund would partly reverse the write-off, which the model does not follow.
            self.refunds.retain(|refund| refund.seller != seller);
            return self.decide(&["write-off", seller]);
        }
    }

    async fn pay_out(&mut self, id: String, seller: &'static str) {
        let cents = self.spendable(seller) * self.random.random_range(8..=10) / 10;
        if cents <= 0 {
            return;
        }
        self.story.push(format!("pay-out {id} to {seller}: {cents}"));
        let body = json!({"pay_out_id": id, "account": seller, "amount": text(cents), "currency": "EUR"});
        self.ask("/v1/pay-outs", body).await;
        self.change(seller, -cents);
        *self.since_wallet.payable.entry(seller).or_default() -= cents;
        *self.paid_out.entry(self.connected[seller].clone()).or_default() += cents;
    }

    /// Waits until the sellers are worth what the model says, and checks that they stay so once all work is done.
    async fn check(&mut self) {
        let expected = self.worth.values().map(|cents| Amount::from_units(*cents, 2)).collect::<Vec<_>>();
        let deadline = Deadline::start();
        loop {
            let found = self.read_worth().await;
            if found == expected {
                self.world.settle().await;
                break;
            }
            assert!(deadline.is_ahead(), "{found:?}, not {expected:?}, after\n{}", self.story.join("\n"));
            self.world.advance(2);
            crate::support::world::pause().await;
        }
        let found = (self.read_worth().await, self.world.money("payments-held", "EUR").await);
        let held = Amount::from_units(self.pending.values().sum::<i64>() + self.check_barred().await, 2);
        assert_eq!(found, (expected, held), "after\n{}", self.story.join("\n"));
    }

    /// What the service and the wallet say that each seller is worth.
    async fn read_worth(&mut self) -> Vec<Amount> {
        let mut found = Vec::new();
        for seller in SELLERS {
            let pending = self.read_pending(seller).await;
            self.pending.insert(seller, pending);
            found.push(self.world.net(seller, "EUR").await + Amount::from_units(pending, 2));
        }
        found
    }

    async fn read_pending(&self, seller: &str) -> i64 {
        cents_of(&self.world.get(&format!("/v1/accounts/{seller}")).await["pending"][0]["amount"])
    }

    async fn check_provider(&self) {
        let list = async |name: &str| self.world.object(&format!("{name}?limit=100")).await["data"].clone();
        let mut paid_out = BTreeMap::<String, i64>::new();
        for transfer in list("transfers").await.as_array().unwrap() {
            let destination = transfer["destination"].as_str().unwrap().to_owned();
            *paid_out.entry(destination).or_default() += transfer["amount"].as_i64().unwrap();
        }
        let refunds = list("refunds").await;
        let refunded: i64 = refunds.as_array().unwrap().iter().map(|it| it["amount"].as_i64().unwrap()).sum();
        assert_eq!((&paid_out, refunded), (&self.paid_out, self.refunded), "{}", self.story.join("\n"));
    }

    async fn take_step(&mut self, name: String) {
        let is_killed = self.random.random_bool(0.15);
        if is_killed {
            self.world.lose_answers();
        }
        self.loses_webhooks = self.random.random_bool(0.1);
        self.world.lose_webhooks(self.loses_webhooks);
        self.story.extend(self.loses_webhooks.then(|| "webhooks are lost".to_owned()));
        let (quarters, seller) = (self.random.random_range(0..4), SELLERS[self.random.random_range(0..3)]);
        match self.random.random_range(0..15) {
            12.. if !self.holds.is_empty() => self.release(format!("l-{name}"), quarters).await,
            0..3 if !self.sales.is_empty() => self.take_back(format!("r-{name}")).await,
            3..6 => self.pay_out(format!("p-{name}"), seller).await,
            6 => self.assign(),
            7 if !self.disputes.is_empty() => self.end_dispute().await,
            8 if !self.refunds.is_empty() => self.fail_refund().await,
            9 => self.help_barred_seller().await,
            _ => self.write_off(),
        }
        if is_killed {
            self.story.push("the service is killed".to_owned());
            self.world.kill_service().await;
        }
        self.wait_for_poll();
        self.check().await;
        self.loses_webhooks = false;
        self.world.lose_webhooks(false);
    }

    async fn run_day(&mut self, day: u32) {
        // Begin each day just after midnight, so that no transfer is confirmed on the day after its execution.
        self.world.advance(DAY - self.world.clock.now().seconds() % DAY + 60);
        self.sell(format!("c-{day}")).await;
        if day % 4 == 1 {
            self.bar_seller(day).await;
        }
        self.check().await;
        for step in 0..4 {
            self.take_step(format!("{day}-{step}")).await;
        }
        if day % 3 == 2 {
            self.import_fees().await;
        }
        assert_eq!(self.world.listed_as_held(), self.world.money("payments-held", "EUR").await);
        match (day % 3, self.random.random_range(0..3)) {
            (2, _) => self.restore_at_random(day).await,
            (0, 0) => self.back_up_database().await,
            (0, 1) => self.back_up_wallet().await,
            _ => {}
        }
    }

    /// Once the faults have stopped and staff have followed the advice, nothing is left open, and money flows.
    async fn check_liveness(&mut self) {
        for _ in 0..DAYS {
            self.help_barred_seller().await;
        }
        for number in 0..self.holds.len() {
            self.release(format!("last-{number}"), 0).await;
        }
        while !self.disputes.is_empty() {
            self.end_dispute().await;
            self.check().await;
        }
        self.story.push("the last sale".to_owned());
        let last = Embedded::checkout("last", "EUR", &[("alice", "5000.00")]);
        self.world.buy(&last, "pay").await;
        self.change("alice", 500_000);
        self.check().await;
        self.pay_out("last".to_owned(), "alice").await;
        self.world.advance(2 * DAY);
        self.check().await;
        self.check_provider().await;
        let sql = "SELECT payment_order_id FROM payment_order WHERE payment_order_status <> 'SUCCESS' OR NOT is_released
                   UNION ALL SELECT refund_name FROM refund WHERE refund_state IN ('REQUESTED', 'PENDING')
                   UNION ALL SELECT pay_out_id FROM pay_out WHERE pay_out_status IN ('REQUESTED', 'PENDING')
                   UNION ALL SELECT dispute_id FROM dispute WHERE dispute_status NOT IN ('WON', 'LOST')";
        let open = self.world.in_database(|database| database.column::<String>(sql, &[]).unwrap());
        let left =
            (open, self.world.output(&["list", "--stopped"]), self.world.money("payments-held", "EUR").await);
        assert_eq!(left, Default::default(), "{}", self.story.join("\n"));
    }
}

async fn run(database: &str, seed: u64) {
    let mut world = Embedded::start(database, 0, "", "[pay_out]\nafter = \"0d\"\n").await;
    world.dashboard("balance", "amount=100000000&currency=eur").await;
    let mut connected = BTreeMap::new();
    for seller in SELLERS {
        connected.insert(seller, world.connect(seller, json!({})).await);
    }
    world.add_instance().await;
    world.interleave(seed, DELAYED);
    let (sole_cause, paid_out, sales, disputes, refunds, barred, since_database, since_wallet, wallet_backup) =
        Default::default();
    let mut business = Business {
        world,
        random: SmallRng::seed_from_u64(seed),
        worth: SELLERS.map(|seller| (seller, 0)).into(),
        pending: BTreeMap::new(),
        holds: Vec::new(),
        sole_cause,
        paid_out,
        refunded: 0,
        connected,
        sales,
        disputes,
        refunds,
        barred,
        imported: 0,
        loses_webhooks: false,
        next_restores: Vec::new(),
        wallet_backup,
        since_database,
        since_wallet,
        story: vec![format!("seed {seed}")],
    };
    business.back_up_database().await;
    business.back_up_wallet().await;
    for day in 0..DAYS {
        business.run_day(day).await;
    }
    business.check_liveness().await;
    let story = business.story.join("\n");
    assert!(story.contains("the wallet has lost") || story.contains("the database lacks"), "{story}");
}

/// `LOCKSTEP_TEST_SEED` selects other weeks.
#[test]
fn after_each_repair_every_seller_has_what_the_model_says_and_nobody_was_paid_twice() {
    let seed = std::env::var("LOCKSTEP_TEST_SEED").map_or(0, |seed| seed.parse().unwrap());
    with_restorable_databases(async |database: &str| {
        run(database, 2 * seed + u64::from(database != "payments.db")).await;
    });
}

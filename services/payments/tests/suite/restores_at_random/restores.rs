//! Backups and restores, and the business that goes on until the repair.

use super::{Business, SELLERS, Since, text};
use crate::support::embedded::MAX_WALLET_PAUSE;
use rand::RngExt;
use rand::seq::SliceRandom;
use serde_json::{Value, json};

/// The stores that a restore takes back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stores {
    Wallet,
    Database,
    Both,
}

impl Business {
    pub(super) async fn back_up_database(&mut self) {
        self.story.push("backup of the database".to_owned());
        self.world.back_up_database().await;
        self.since_database = Since::default();
    }

    pub(super) async fn back_up_wallet(&mut self) {
        self.story.push("backup of the wallet".to_owned());
        let payable = self.worth.iter().map(|(seller, cents)| (*seller, *cents.max(&0))).collect();
        self.wallet_backup = self.world.back_up_wallet().await;
        self.since_wallet = Since { payable, ..Since::default() };
    }

    pub(super) async fn restore_at_random(&mut self, day: u32) {
        // Every run has each kind of restore, in any order.
        if self.next_restores.is_empty() {
            self.next_restores = vec![Stores::Wallet, Stores::Database, Stores::Both];
            self.next_restores.shuffle(&mut self.random);
        }
        let stores = self.next_restores.remove(0);
        // A decision that both stores have lost leaves no trace, so staff would have to repeat it.
        let has_lost_decision = self.since_database.has_decision && self.since_wallet.has_decision;
        if stores == Stores::Both && has_lost_decision {
            self.back_up_database().await;
            self.back_up_wallet().await;
        }
        if let Some(sale) = self.sales.pop() {
            self.refund(&format!("r-{day}"), &sale, sale.price / 2).await;
            self.check().await;
        }
        let richest = SELLERS.into_iter().max_by_key(|seller| self.spendable(seller)).unwrap();
        self.pay_out(format!("p-{day}"), richest).await;
        self.check().await;
        self.restore(stores, day).await;
    }

    /// The ledger entries with their days, which statements are made of. Fees are left out, since they are booked in sums.
    fn entries(&self) -> Vec<String> {
        let sql = "SELECT substr(confirmed_at, 1, 10) || ' ' || entry_id || ' ' || debit_account || ' ' || credit_account || ' ' || amount
                   FROM ledger_entry WHERE entry_id LIKE '%/%' AND entry_id NOT LIKE 'recovered/%'";
        self.world.in_database(|database| database.column::<String>(sql, &[]).unwrap())
    }

    async fn go_back(&mut self, stores: Stores) {
        let is_stopped = stores != Stores::Wallet && self.random.random_bool(0.25);
        self.story.push(format!("restore of {stores:?}, with the service stopped: {is_stopped}"));
        if is_stopped {
            self.world.stop_service();
        }
        if stores != Stores::Database {
            // A cluster is stopped for its restore, so no request that was decided before it arrives after it.
            self.world.replace_responses(|line| line.contains(" /v1/wallet/").then_some((503, Value::Null)));
            let has_noticed = async || {
                self.world.probe_all("/metrics").await.iter().all(|text| text.contains("books_differ 1"))
            };
            self.world
                .until("the wallet's outage is noticed", async || is_stopped || has_noticed().await)
                .await;
            tokio::time::sleep(2 * MAX_WALLET_PAUSE).await;
            self.world.restore_wallet(&self.wallet_backup).await;
            self.world.replace_responses(|_| None);
            self.repeat_statuses().await;
        }
        match stores {
            Stores::Wallet => {}
            _ if is_stopped => self.world.restore_database().await,
            _ => self.world.restore_database_beside_the_service().await,
        }
    }

    async fn available(&self, seller: &str) -> i64 {
        self.world.balance(seller).await.to_units(2).unwrap()
    }

    /// Sellers ask for money that the restored wallet shows, although they have already been paid it. Returns the requests.
    async fn ask_for_paid_money(&mut self, day: u32) -> Vec<String> {
        let mut ids = Vec::new();
        for seller in SELLERS {
            let (cents, id) = (self.available(seller).await, format!("again-{day}-{seller}"));
            if cents <= self.since_wallet.payable[seller].max(0) {
                continue;
            }
            self.story.push(format!("pay-out {id}: {cents}"));
            let body = json!({"pay_out_id": id, "account": seller, "amount": text(cents), "currency": "EUR"});
            // A debt that the service already knows of rejects the request at once.
            ids.extend((self.world.request("/v1/pay-outs", body).await.0 == 201).then_some(id));
        }
        ids
    }

    /// Sellers spend some of what the restored wallet shows.
    async fn spend(&mut self, day: u32) {
        for seller in SELLERS {
            let cents = self.available(seller).await * self.random.random_range(0..3) / 2;
            let body = json!({"transaction_id": format!("spent-{day}-{seller}"), "from_account": seller, "to_account": "market",
                "amount": text(cents), "currency": "EUR"});
            if cents > 0 && self.world.ask_wallet("balance_transfer", body).await {
                self.story.push(format!("{seller} spends {cents}"));
                self.change(seller, -cents);
            }
        }
    }

    /// The shop sends each checkout again once the service has reported its payment as a mismatch.
    async fn resend_checkouts(&self) {
        for checkout in &self.since_database.checkouts {
            let id = checkout["checkout_id"].as_str().unwrap();
            let sql = "SELECT COUNT(*) FROM mismatch WHERE reference = $1 AND closed_at IS NULL";
            let is_missed =
                async || self.world.in_database(|database| database.count(sql, &[id.into()]).unwrap()) > 0;
            self.world.hurry_until(&format!("the service misses {id}"), is_missed).await;
            self.ask("/v1/payments", checkout.clone()).await;
        }
    }

    /// Restores, and follows the guide: the shop sends its checkouts again, an operator runs the repair, and finance
    /// imports its statements again.
    async fn restore(&mut self, stores: Stores, day: u32) {
        let entries = self.entries();
        // The bank returns a refund during the outage. A database that is about to be restored does not hear of it.
        self.world.lose_webhooks(stores != Stores::Wallet);
        if !self.refunds.is_empty() && self.random.random_bool(0.8) {
            self.fail_refund().await;
        }
        self.go_back(stores).await;
        self.world.lose_webhooks(false);
        let mut repeated = Vec::new();
        if stores != Stores::Database {
            repeated = self.ask_for_paid_money(day).await;
        }
        if stores == Stores::Wallet {
            self.spend(day).await;
        } else {
            self.resend_checkouts().await;
        }
        if !self.sales.is_empty() && self.random.random_bool(0.5) {
            self.take_back(format!("during-{day}")).await;
        }
        let (do_agree, report) = self.world.repair();
        self.story.push(report);
        assert!(do_agree, "{}", self.story.join("\n"));
        for id in repeated {
            let status =
                async || self.world.get(&format!("/v1/pay-outs/{id}")).await["pay_out_status"].clone();
            let has_ended = async || !matches!(status().await.as_str(), Some("REQUESTED" | "PENDING"));
            self.world.hurry_until(&id, has_ended).await;
            assert_ne!(status().await, "PAID", "{id} after\n{}", self.story.join("\n"));
        }
        // Debts arose in another order than the model assumes.
        self.sole_cause.clear();
        self.check().await;
        self.check_provider().await;
        self.import_fees_again().await;
        if stores == Stores::Both {
            // What both stores have lost is booked again in another order, and as of today.
            self.back_up_database().await;
        } else if stores == Stores::Wallet || !self.since_database.has_wallet_restore {
            let after = self.entries();
            let missing: Vec<_> = entries.iter().filter(|entry| !after.contains(entry)).collect();
            assert!(
                missing.is_empty(),
                "{missing:#?} are not in {after:#?} after\n{}",
                self.story.join("\n")
            );
        }
        if stores != Stores::Database {
            self.since_database.has_wallet_restore = true;
            self.back_up_wallet().await;
        }
    }
}

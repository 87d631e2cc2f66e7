//! Sellers who are frozen or closed while their money is held.

use super::{Business, SELLERS, text};
use crate::support::embedded::Embedded;
use payments::money::Amount;
use payments::time::Time;
use rand::RngExt;
use serde_json::json;
use std::collections::BTreeMap;

/// The account to which staff send the money of closed sellers.
const ESTATE: &str = "estate";
const PRICE: i64 = 10_000;

#[derive(Default)]
pub(super) struct Sellers {
    statuses: BTreeMap<String, &'static str>,
    /// The checkouts and sellers that staff have not dealt with yet, oldest first.
    waiting: Vec<(String, String)>,
    /// What they are worth together, with the estate, in cents.
    worth: i64,
}

impl Business {
    /// A new seller and a regular one sell in one checkout. The new one is barred before its release, and its buyer is
    /// refunded a part. The other's order is released like any other.
    pub(super) async fn bar_seller(&mut self, day: u32) {
        let (id, seller, other) =
            (format!("b-{day}"), format!("dora{day}"), SELLERS[self.random.random_range(0..3)]);
        let (status, has_deadline) =
            (["frozen", "closed"][self.random.random_range(0..2)], self.random.random_bool(0.5));
        self.story.push(format!(
            "checkout {id} of {other} and {seller}, who is then {status}; deadline: {has_deadline}"
        ));
        self.world.open_accounts(&[&seller, ESTATE]).await;
        let mut checkout = Embedded::checkout(&id, "EUR", &[(&seller, &text(PRICE)), (other, &text(PRICE))]);
        checkout["payment_orders"]
            .as_array_mut()
            .unwrap()
            .iter_mut()
            .for_each(|order| order["hold"] = true.into());
        let deadline = Time(self.world.clock.now().0 + 600_000).to_string();
        checkout["payment_orders"][0]["hold_until"] = has_deadline.then_some(deadline).into();
        self.world.buy(&checkout, "pay").await;
        self.since_database.checkouts.push(checkout);
        self.change(other, PRICE);
        self.holds.push(format!("{id}-{other}"));

        self.world.set_status(&seller, status).await;
        self.note_decision();
        let path = format!("/v1/payments/{id}-{seller}");
        if has_deadline {
            self.world.advance(700);
        } else {
            self.ask(&format!("{path}/releases"), json!({"release_id": "delivered"})).await;
        }
        self.wait_for_advice(&id).await;
        let cents = 100 * self.random.random_range(1..90);
        self.ask(&format!("{path}/refunds"), json!({"refund_id": "fraud", "amount": text(cents)})).await;
        let is_refunded = async || self.world.get(&path).await["refunds"][0]["refund_status"] == "DONE";
        self.world.hurry_until("the buyer of a barred seller is refunded", is_refunded).await;
        self.refunded += cents;
        self.barred.worth += PRICE - cents;
        self.barred.statuses.insert(seller.clone(), status);
        self.barred.waiting.push((id, seller));
    }

    async fn wait_for_advice(&self, checkout: &str) {
        let is_listed =
            async || self.world.output(&["list", "--stopped"]).contains(&format!(" {checkout} stopped"));
        self.world
            .hurry_until(&format!("staff hear of {checkout} after\n{}", self.story.join("\n")), is_listed)
            .await;
    }

    /// Staff follow the advice for the oldest rejected release.
    pub(super) async fn help_barred_seller(&mut self) {
        if self.barred.waiting.is_empty() {
            return;
        }
        let (checkout, seller) = self.barred.waiting.remove(0);
        self.wait_for_advice(&checkout).await;
        if self.barred.statuses[&seller] == "closed" {
            return self.decide(&["release", &format!("{checkout}-{seller}"), "--to", ESTATE]);
        }
        self.world.set_status(&seller, "open").await;
        self.barred.statuses.insert(seller, "open");
        self.decide(&["resend", &checkout]);
    }

    /// Operators repeat their decisions after a restore of the wallet.
    pub(super) async fn repeat_statuses(&self) {
        for (seller, status) in &self.barred.statuses {
            self.world.open_accounts(&[seller, ESTATE]).await;
            self.world.set_status(seller, status).await;
        }
    }

    /// Checks what the barred sellers are worth, and returns how much of it is held.
    pub(super) async fn check_barred(&self) -> i64 {
        let (mut own, mut held) = (self.world.money(ESTATE, "EUR").await, 0);
        for seller in self.barred.statuses.keys() {
            own += self.world.net(seller, "EUR").await;
            held += self.read_pending(seller).await;
        }
        let expected = Amount::from_units(self.barred.worth - held, 2);
        assert_eq!(own, expected, "the barred sellers' money after\n{}", self.story.join("\n"));
        held
    }
}

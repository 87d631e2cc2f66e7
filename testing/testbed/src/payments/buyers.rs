//! Buyers: each opens a checkout at the shop, goes to the provider's page, and pays there or leaves.

use super::services::{Client, Services, json_of};
use anyhow::ensure;
use node::Clock;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use wire::Nanos;

/// Accounts that sell.
pub(super) const SELLERS: usize = 5;
/// A seller whose account does not exist: the checkout fails before the buyer can pay.
pub(super) const MISSING_SELLER: usize = SELLERS;
/// Purchases that one thread works at.
const IN_PROGRESS: usize = 64;
/// The time between two attempts of a buyer, who may be one of hundreds that wait for the end of an outage.
const POLL_INTERVAL: Nanos = Nanos(500 * Nanos::MILLI.0);
/// Buyers who may still be on their way when nothing is killed any more: one in twenty, and no more than this.
const LAST_BUYERS: usize = 100;
const PAUSE: Duration = Duration::from_millis(5);
/// A buyer who has no page after this time reports an outage that does not end.
const PATIENCE: Nanos = Nanos(1200 * Nanos::SECOND.0);

/// What a buyer does at the provider's page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    Card,
    DeclinedThenCard,
    BankTransfer,
    /// The card is declined, and the buyer goes away.
    DeclinedThenLeaves,
}

impl Choice {
    /// The buttons that the buyer presses.
    fn buttons(self) -> &'static [&'static str] {
        match self {
            Self::Card => &["pay"],
            Self::DeclinedThenCard => &["decline", "pay"],
            Self::BankTransfer => &["bank"],
            Self::DeclinedThenLeaves => &["decline"],
        }
    }
}

/// What happens to a payment afterwards. Amounts are in cents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AfterSale {
    /// The shop refunds this much of the first order.
    Refund(i64),
    /// Staff refund this much in the provider's dashboard, without the service.
    DashboardRefund(i64),
    /// The buyer's bank takes the payment back.
    Dispute { is_won: bool },
}

/// What one buyer buys.
#[derive(Clone, Debug)]
pub(super) struct Purchase {
    /// The id of the checkout.
    pub(super) id: String,
    /// The seller and the amount in cents of each order.
    pub(super) orders: Vec<(usize, i64)>,
    pub(super) choice: Choice,
    pub(super) after_sale: Option<AfterSale>,
    /// Another program uses the same account at the provider, and opens sessions with this checkout's id as their reference.
    has_foreign_sessions: bool,
}

impl Purchase {
    /// The purchase with this number: the same in each run with this seed.
    fn new(number: usize, seed: u64) -> Self {
        let mut random = SmallRng::seed_from_u64(seed ^ ((number as u64) << 20));
        let count = if random.random_ratio(1, 4) { 2 } else { 1 };
        let mut orders: Vec<(usize, i64)> =
            (0..count).map(|_| (random.random_range(0..SELLERS), random.random_range(100..20_000))).collect();
        // Some of every kind, also in a short run.
        let choice = match number % 12 {
            3 => Choice::DeclinedThenCard,
            5 | 10 => Choice::BankTransfer,
            8 => Choice::DeclinedThenLeaves,
            _ => Choice::Card,
        };
        if number % 40 == 14 {
            orders[0].0 = MISSING_SELLER;
        }
        let part = orders[0].1 / random.random_range(1..4);
        let after_sale = match (number % 12, number % 48) {
            (1, _) => Some(AfterSale::Refund(part)),
            (_, 4 | 28) => Some(AfterSale::DashboardRefund(part)),
            (_, 7) => Some(AfterSale::Dispute { is_won: false }),
            (_, 19) => Some(AfterSale::Dispute { is_won: true }),
            _ => None,
        };
        // With one seller, the audit needs no copy of the service's rule for sharing a loss.
        if matches!(after_sale, Some(AfterSale::DashboardRefund(_) | AfterSale::Dispute { .. })) {
            orders.truncate(1);
        }
        // Among them are buyers who leave, whose sellers must not get the other program's money.
        let has_foreign_sessions = matches!(number % 36, 8 | 9);
        Self { id: format!("c-{number}"), orders, choice, after_sale, has_foreign_sessions }
    }

    pub(super) fn total(&self) -> i64 {
        self.orders.iter().map(|(_, cents)| cents).sum()
    }

    /// Whether the buyer pays in the end.
    pub(super) fn is_paid(&self) -> bool {
        self.choice != Choice::DeclinedThenLeaves && !self.has_missing_seller()
    }

    pub(super) fn has_missing_seller(&self) -> bool {
        self.orders[0].0 == MISSING_SELLER
    }

    pub(super) fn order_id(&self, at: usize) -> String {
        format!("{}-{at}", self.id)
    }

    fn body(&self) -> String {
        let order = |(at, (seller, cents)): (usize, &(usize, i64))| {
            json!({
                "payment_order_id": self.order_id(at), "seller_account": seller_name(*seller),
                "amount": money(*cents), "currency": "USD", "name": format!("Article {}", at + 1),
            })
        };
        let orders: Vec<_> = self.orders.iter().enumerate().map(order).collect();
        json!({
            "checkout_id": self.id, "buyer_info": {"name": format!("buyer of {}", self.id)},
            "credit_card_info": null, "payment_orders": orders,
        })
        .to_string()
    }
}

pub(crate) fn seller_name(seller: usize) -> String {
    if seller == MISSING_SELLER { "no-such-seller".to_owned() } else { format!("seller-{}", seller + 1) }
}

/// An amount in cents as a text.
pub(super) fn money(cents: i64) -> String {
    let sign = if cents < 0 { "-" } else { "" };
    format!("{sign}{}.{:02}", cents.abs() / 100, cents.abs() % 100)
}

/// What all buyers share.
pub(super) struct Shop {
    pub(super) purchases: Vec<Purchase>,
    next: AtomicUsize,
    done: AtomicUsize,
}

impl Shop {
    pub(super) fn new(count: usize, seed: u64) -> Self {
        let purchases = (0..count).map(|number| Purchase::new(number, seed)).collect();
        Self { purchases, next: AtomicUsize::new(0), done: AtomicUsize::new(0) }
    }

    /// The purchases whose buyers pay.
    pub(super) fn paid(&self) -> impl Iterator<Item = &Purchase> {
        self.purchases.iter().filter(|purchase| purchase.is_paid())
    }

    /// Buyers who have paid or gone away.
    pub(super) fn done(&self) -> usize {
        self.done.load(Ordering::Acquire)
    }

    pub(super) fn is_done(&self) -> bool {
        self.done() == self.purchases.len()
    }

    /// Whether only the last few buyers are not done.
    pub(super) fn is_nearly_done(&self) -> bool {
        self.purchases.len() - self.done() <= LAST_BUYERS.min(self.purchases.len() / 20)
    }

    /// How far the buyers are, for people.
    pub(super) fn words(&self) -> String {
        format!("{} of {} buyers are done", self.done(), self.purchases.len())
    }
}

/// Where a buyer is.
enum Stage {
    /// The shop creates the checkout.
    Order,
    /// The shop waits for the checkout to fail.
    Failure,
    /// The buyer waits for the provider's page.
    Page,
    /// The buyer is at the page, and presses the button with this number.
    Paying {
        path: String,
        button: usize,
    },
    Done,
}

struct Buyer<'a> {
    purchase: &'a Purchase,
    stage: Stage,
    began: Nanos,
    /// When the next step is due.
    at: Nanos,
    /// The last button was pressed, perhaps without an answer.
    has_paid: bool,
    /// The modes of the sessions that the other program has yet to complete.
    foreign_sessions: &'static [&'static str],
}

/// The clients of one thread.
pub(super) struct Browser {
    shop: Client,
    provider: Client,
}

impl Browser {
    pub(super) fn of(services: &Services) -> Self {
        Self { shop: services.shop(), provider: services.buyer() }
    }

    /// Serves buyers until none is left.
    pub(super) fn serve(mut self, shop: &Shop, clock: Clock, is_stopped: &AtomicBool) -> anyhow::Result<()> {
        let mut buyers: Vec<Buyer<'_>> = Vec::new();
        while !is_stopped.load(Ordering::Acquire) {
            while buyers.len() < IN_PROGRESS {
                let next = shop.next.fetch_add(1, Ordering::AcqRel);
                let Some(purchase) = shop.purchases.get(next) else { break };
                let now = clock.now();
                let foreign_sessions: &[_] =
                    if purchase.has_foreign_sessions { &["setup", "payment"] } else { &[] };
                buyers.push(Buyer {
                    purchase,
                    stage: Stage::Order,
                    began: now,
                    at: now,
                    has_paid: false,
                    foreign_sessions,
                });
            }
            if buyers.is_empty() {
                break;
            }
            for buyer in &mut buyers {
                let now = clock.now();
                if buyer.at <= now {
                    buyer.at = now.saturating_add(POLL_INTERVAL);
                    self.step(buyer)?;
                    let waited = now.since(buyer.began);
                    ensure!(waited < PATIENCE, "{} cannot be paid for {waited:?}", buyer.purchase.id);
                }
            }
            let before = buyers.len();
            buyers.retain(|buyer| !matches!(buyer.stage, Stage::Done));
            shop.done.fetch_add(before - buyers.len(), Ordering::AcqRel);
            std::thread::park_timeout(PAUSE);
        }
        Ok(())
    }

    fn step(&mut self, buyer: &mut Buyer<'_>) -> anyhow::Result<()> {
        let purchase = buyer.purchase;
        match &mut buyer.stage {
            Stage::Order => {
                let answer = self.shop.ask("POST", "/v1/payments", &purchase.body());
                match answer.as_ref().map(|answer| answer.status) {
                    Some(200 | 201) if purchase.has_missing_seller() => buyer.stage = Stage::Failure,
                    Some(200 | 201) => buyer.stage = Stage::Page,
                    None | Some(429 | 503) => {}
                    Some(_) => anyhow::bail!("{} is refused: {answer:?}", purchase.id),
                }
            }
            Stage::Failure => {
                let answer = self.shop.ask("GET", &format!("/v1/payments/{}", purchase.order_id(0)), "");
                if answer.is_some_and(|answer| json_of(&answer)["payment_order_status"] == "FAILED") {
                    buyer.stage = Stage::Done;
                }
            }
            Stage::Page => {
                let answer = self.shop.ask("GET", &format!("/pay/{}", purchase.id), "");
                if answer.is_some_and(|answer| answer.status == 303)
                    && let Some(path) = self.shop.location()
                {
                    buyer.stage = Stage::Paying { path, button: 0 };
                }
            }
            Stage::Paying { .. } if !buyer.foreign_sessions.is_empty() => {
                // With the same reference and amount, only its origin tells it from the buyer's session.
                let (mode, id, amount) = (buyer.foreign_sessions[0], &purchase.id, purchase.total());
                let form = format!("result={mode}&client_reference_id={id}&amount={amount}&currency=usd");
                if let Some(answer) = self.provider.ask("POST", "/dashboard/foreign-session", &form) {
                    ensure!(answer.status == 303, "the provider rejects the other program: {answer:?}");
                    buyer.foreign_sessions = &buyer.foreign_sessions[1..];
                }
            }
            Stage::Paying { path, button } => {
                let buttons = purchase.choice.buttons();
                let is_last = *button + 1 == buttons.len();
                let answer = self.provider.ask("POST", path, &format!("result={}", buttons[*button]));
                buyer.has_paid |= is_last && purchase.is_paid();
                match answer {
                    // Its answer may be lost although the provider has the money: then the page is closed.
                    None => {}
                    Some(answer) if answer.status == 303 => buyer.stage = Stage::Done,
                    Some(answer) if answer.body.contains("declined") && is_last => buyer.stage = Stage::Done,
                    Some(answer) if answer.body.contains("declined") => *button += 1,
                    Some(_) if buyer.has_paid => buyer.stage = Stage::Done,
                    // It has expired: the shop has another one.
                    Some(_) => buyer.stage = Stage::Page,
                }
            }
            Stage::Done => {}
        }
        Ok(())
    }
}

//! Money that comes back goes to whoever bore its loss, in any order of refunds, failed refunds, disputes,
//! pay-outs, write-offs and returns. The service's own ledger entries stand in for the wallet.

use crate::support::books::{Books, CLEARING, NOW};
use payments::database::checkouts::{self, Details};
use payments::database::{debtors, disputes};
use payments::dispute::{self, Dispute, DisputeReport, DisputeStatus, Transaction, debt};
use payments::money::{Amount, Currency};
use payments::pay_in::{
    Action, Checkout, Input, Order, RefundReport, RefundState, SessionReport, SessionState,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::time::Duration;

/// Each seller has one order, which has the seller's name and this price in cents.
const SALES: [(&str, i64); 2] = [("alice", 6000), ("bob", 4000)];
const TOTAL: i64 = 10_000;

fn eur() -> Currency {
    Currency::from_code("EUR").unwrap()
}

fn cents(count: i64) -> Amount {
    Amount::from_minor(count, eur())
}

#[derive(Clone, Copy)]
struct Refund {
    seller: usize,
    amount: i64,
    state: RefundState,
    /// Whether a debt of the seller was written off after this refund.
    precedes_write_off: bool,
}

/// What has happened, recorded independently of the service.
#[derive(Default)]
struct History {
    refunds: Vec<Refund>,
    paid_out: [i64; 2],
    disputed: i64,
    /// What the provider had returned in all after each of the dispute's transactions.
    returned: Vec<i64>,
    dispute_precedes_write_off: [bool; 2],
    has_refund_failed_in_dispute: bool,
}

impl History {
    fn refunds_of(&self, seller: usize) -> impl Iterator<Item = &Refund> {
        self.refunds.iter().filter(move |refund| refund.seller == seller && refund.state == RefundState::Done)
    }

    fn left(&self, seller: usize) -> i64 {
        SALES[seller].1 - self.refunds_of(seller).map(|refund| refund.amount).sum::<i64>()
    }

    fn lost(&self) -> i64 {
        self.returned.last().map_or(0, |returned| self.disputed - returned)
    }
}

struct World {
    books: Books,
    history: History,
}

impl World {
    fn after_sale() -> Self {
        let mut world = Self { books: Books::in_memory(), history: History::default() };
        let orders = SALES.map(|(seller, price)| Order::new(seller.into(), seller.into(), cents(price)));
        let checkout =
            Checkout::new("c".into(), eur(), orders.into(), NOW, NOW.after(Duration::from_secs(3600)));
        let details = Details {
            buyer_info: "{}".into(),
            seller_info: "{}".into(),
            credit_card_info: "{}".into(),
            buyer_account: String::new(),
            provider: "stripe".into(),
            request_digest: String::new(),
        };
        checkouts::create(&mut world.books.connection, &checkout, &details).unwrap();
        world.drive_checkout(Input::PageWanted);
        world
    }

    fn balance(&mut self, account: &str) -> Amount {
        let seller = SALES.iter().position(|(name, _)| *name == account).unwrap();
        cents(self.books.posted(account, "EUR") - self.history.paid_out[seller])
    }

    /// The cents of a seller's losses that the marketplace currently bears.
    fn written_off(&mut self, seller: usize) -> i64 {
        let sql = "SELECT CASE WHEN debit_account = 'payments-fees' THEN amount ELSE '-' || amount END
                   FROM ledger_entry WHERE entry_id LIKE 'write-off/%' AND on_behalf_of = $1";
        let amounts = self.books.column(sql, &[SALES[seller].0.into()]);
        amounts.iter().map(|text| Amount::parse(text).unwrap().to_units(2).unwrap()).sum()
    }

    fn drive_checkout(&mut self, mut input: Input) {
        loop {
            let before = checkouts::load(&mut self.books.connection, "c").unwrap().unwrap();
            let mut after = before.clone();
            after.handle(NOW, input);
            let action = after.plan(NOW);
            checkouts::store(&mut self.books.connection, &before, &after, CLEARING, NOW).unwrap();
            input = match action {
                Some(Action::OpenSession { number, .. }) => Input::Session(SessionReport {
                    token: "cs".into(),
                    number: Some(number),
                    state: SessionState::Paid,
                    url: None,
                    payment: Some("pi".into()),
                    is_own: true,
                    amount: Some((cents(TOTAL), eur())),
                }),
                Some(Action::Credit { order, .. }) => Input::Credited { order, held_before: None },
                Some(Action::Debit { number, seller, amount, .. }) if self.balance(&seller) >= amount => {
                    Input::Debited(number)
                }
                Some(Action::Debit { number, .. }) => Input::DebitRefused(number, "insufficientFunds".into()),
                Some(Action::Repay { number, .. }) => Input::Repaid(number),
                Some(other) => panic!("{other:?}"),
                None => return,
            };
        }
    }

    fn report_refund(&mut self, index: usize) {
        let Refund { seller, amount, state, .. } = self.history.refunds[index];
        self.drive_checkout(Input::Refund(RefundReport {
            token: format!("re_{index}"),
            payment: "pi".into(),
            reference: Some(format!("c/refund/r-{index}/0")),
            order: Some(SALES[seller].0.into()),
            amount: Some(cents(amount)),
            state,
            failure: None,
            created_at: NOW,
        }));
    }

    fn report_dispute(&mut self, returned: i64) {
        self.history.returned.push(returned);
        let transaction = |returned: &i64| Transaction {
            in_balance: None,
            returned: Some(cents(*returned)),
            returned_fee: Amount::ZERO,
        };
        let report = DisputeReport {
            has_unreadable_fee: false,
            id: "dp".into(),
            payment: "pi".into(),
            amount: cents(self.history.disputed),
            currency: eur(),
            fee: Some(Amount::ZERO),
            transactions: self.history.returned.iter().map(transaction).collect(),
            status: DisputeStatus::Lost,
            reason: String::new(),
            evidence_due: None,
            created_at: NOW,
        };
        disputes::create(&mut self.books.connection, &Dispute::new(report.clone(), NOW)).unwrap();
        self.drive_dispute(dispute::Input::Report(report));
    }

    fn drive_dispute(&mut self, mut input: dispute::Input) {
        use payments::dispute::{Action, Input};
        loop {
            let connection = &mut self.books.connection;
            let before = disputes::load(connection, "dp").unwrap().unwrap();
            let mut after = before.clone();
            after.handle(NOW, input);
            let action = after.plan(NOW);
            disputes::store(connection, &before, &after, CLEARING, NOW).unwrap();
            input = match action {
                Some(Action::Locate) => {
                    let (id, parts) =
                        disputes::locate(connection, &after, None, false, NOW).unwrap().unwrap();
                    Input::Located(id, parts)
                }
                Some(Action::Take(index)) => {
                    let part = &after.parts[index];
                    Input::Taken(index, self.balance(&part.account).min(part.total()))
                }
                Some(Action::Settle(index)) => Input::Settled(index),
                Some(Action::FindRefunded) => Input::Refunded(
                    disputes::refunded(connection, &after, NOW).unwrap(),
                    vec![BTreeMap::new(); after.parts.len()],
                ),
                Some(Action::Adjust(index)) => Input::Adjusted(index, after.parts[index].applied),
                Some(Action::Ask) | None => return,
            };
        }
    }

    /// Collects a seller's debt and writes off up to `write_off` cents of the rest. Returns what remains.
    fn collect(&mut self, seller: usize, write_off: i64) -> i64 {
        let balance = self.balance(SALES[seller].0);
        let connection = &mut self.books.connection;
        let Some(mut before) = debtors::load(connection, SALES[seller].0, eur()).unwrap() else { return 0 };
        before.request_write_off(cents(write_off), "hopeless".into(), NOW);
        let mut after = before.clone();
        after.handle(NOW, debt::Input::Collected(before.collections, balance.min(before.owed)));
        debtors::store(connection, &before, &after, NOW).unwrap();
        after.owed.to_units(2).unwrap()
    }

    /// Makes one random thing happen. Returns for each seller whether it may reverse a write-off.
    fn step(&mut self, random: &mut SmallRng) -> [bool; 2] {
        let (kind, seller): (u8, usize) = (random.random_range(0..9), random.random_range(0..2));
        let mut up_to = |most: i64| random.random_range(1..=2 * most).min(most);
        let history = &mut self.history;
        let is_live = |refund: &Refund| refund.seller == seller && refund.state == RefundState::Done;
        match (kind, history.refunds.iter().rposition(is_live)) {
            (0 | 1, _) if history.disputed == 0 && history.left(seller) > 0 => {
                let (index, amount) = (history.refunds.len(), up_to(history.left(seller)));
                history.refunds.push(Refund {
                    seller,
                    amount,
                    state: RefundState::Done,
                    precedes_write_off: false,
                });
                self.report_refund(index);
            }
            (2, Some(index)) => {
                history.refunds[index].state = RefundState::Failed;
                history.has_refund_failed_in_dispute = history.disputed > 0;
                self.report_refund(index);
                return [0, 1].map(|other| other == seller && self.history.refunds[index].precedes_write_off);
            }
            (3, _) if history.disputed == 0 => {
                history.disputed = up_to(TOTAL);
                self.report_dispute(0);
            }
            (3 | 4, _) if history.lost() > 0 => {
                let returned = history.disputed - history.lost() + up_to(history.lost());
                self.report_dispute(returned);
                return self.history.dispute_precedes_write_off;
            }
            (5 | 6, _) => {
                history.dispute_precedes_write_off[seller] = history.disputed > 0;
                for refund in &mut history.refunds {
                    refund.precedes_write_off |= refund.seller == seller;
                }
                self.collect(seller, up_to(TOTAL));
            }
            _ => history.paid_out[seller] = self.books.posted(SALES[seller].0, "EUR"),
        }
        [false; 2]
    }

    /// Checks one seller, and returns the cents of the dispute that fall on its order.
    fn check(&mut self, seller: usize, seed: u64) -> i64 {
        let (owed, written_off) = (self.collect(seller, 0), self.written_off(seller));
        let (received, history) = (self.books.posted(SALES[seller].0, "EUR"), &self.history);
        let cost = history.left(seller) - (received - owed - written_off);
        assert!((0..=SALES[seller].1).contains(&cost), "seed {seed}: the dispute costs {cost}");
        let left = history.left(0) + history.left(1);
        if !history.has_refund_failed_in_dispute && (1..=left).contains(&history.lost()) {
            let share = history.lost() * history.left(seller) / left;
            assert!((cost - share).abs() <= 2, "seed {seed}: the dispute costs {cost}, not {share}");
        }
        let refunds = history.refunds_of(seller).filter(|refund| refund.precedes_write_off);
        let still_lost = refunds.map(|refund| refund.amount).sum::<i64>()
            + if history.dispute_precedes_write_off[seller] { cost } else { 0 };
        assert!((0..=still_lost).contains(&written_off), "seed {seed}: a seller is paid twice");
        cost
    }
}

#[test]
fn money_that_comes_back_goes_to_whoever_bore_its_loss() {
    let (mut world, mut reversals) = (World::after_sale(), 0);
    for seed in 0..150 {
        let mut random = SmallRng::seed_from_u64(seed);
        world.books.run("BEGIN");
        for _ in 0..20 {
            let before = [0, 1].map(|seller| world.written_off(seller));
            for (seller, may_reverse) in world.step(&mut random).into_iter().enumerate() {
                let is_reversed = world.written_off(seller) < before[seller];
                assert!(may_reverse || !is_reversed, "seed {seed}: an unrelated write-off is reversed");
                reversals += u32::from(is_reversed);
            }
            let costs = world.check(0, seed) + world.check(1, seed);
            assert_eq!(costs, world.history.lost(), "seed {seed}");
        }
        world.books.run("ROLLBACK");
        world.history = History::default();
    }
    assert!(reversals > 0);
}

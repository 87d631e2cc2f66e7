//! Disputes under simulated faults. Requests are lost and repeated, and an older backup is restored: each seller still pays what
//! the buyers' banks have taken back, once; and what a seller lacks is its debt until it is paid.

use payments::dispute::debt::{self, Debtor};
use payments::dispute::{
    Action, Dispute, DisputeReport, DisputeStatus, Input, Part, PartState, Transaction, divide,
};
use payments::money::{Amount, Currency};
use payments::time::Time;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::time::Duration;

const START: Time = Time(1_798_000_000_000);
const SEEDS: u64 = 400;
/// Steps with faults, and steps in which nothing fails any more.
const STEPS: [usize; 2] = [300, 600];
const SELLERS: [&str; 3] = ["alice", "bob", "carol"];

fn usd() -> Currency {
    Currency::from_code("USD").unwrap()
}

fn cents(cents: i64) -> Amount {
    Amount::from_minor(cents, usd())
}

/// What the database holds.
#[derive(Clone, Default)]
struct Database {
    disputes: BTreeMap<String, Dispute>,
    debtors: BTreeMap<String, Debtor>,
}

struct World {
    now: Time,
    random: SmallRng,
    fails: bool,
    database: Database,
    backup: Database,
    /// The provider's disputes.
    reports: Vec<DisputeReport>,
    /// Transfers of the wallet by id: what each account has received. Empty if it was refused.
    transfers: BTreeMap<String, Vec<(String, Amount)>>,
    balances: BTreeMap<String, Amount>,
    /// What each seller has received from buyers.
    income: BTreeMap<String, Amount>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let report = |number: i64| DisputeReport {
            has_unreadable_fee: false,
            id: format!("dp_{number}"),
            payment: format!("pi_{number}"),
            amount: cents(random.random_range(1..10_000)),
            currency: usd(),
            fee: None,
            transactions: Vec::new(),
            status: DisputeStatus::Inquiry,
            reason: "fraudulent".to_owned(),
            evidence_due: None,
            created_at: START,
        };
        let reports = (0..3).map(report).collect();
        Self {
            now: START,
            random,
            fails: true,
            database: Database::default(),
            backup: Database::default(),
            reports,
            transfers: BTreeMap::new(),
            balances: BTreeMap::new(),
            income: BTreeMap::new(),
        }
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.random.random_bool(probability)
    }

    fn transfer(&mut self, id: &str, legs: Vec<(String, Amount)>) {
        if !self.transfers.contains_key(id) {
            assert_eq!(legs.iter().map(|(_, amount)| *amount).sum::<Amount>(), Amount::ZERO);
            for (account, amount) in &legs {
                *self.balances.entry(account.clone()).or_default() += *amount;
            }
            self.transfers.insert(id.to_owned(), legs);
        }
    }

    /// Takes what an account has, and says how much it was under this id.
    fn take(&mut self, id: &str, from: &str, to: &str, amount: Amount) -> Amount {
        let available = self.balances.get(from).copied().unwrap_or_default();
        let taken = available.min(amount);
        let legs = vec![(from.to_owned(), -taken), (to.to_owned(), taken)];
        self.transfer(id, if taken.is_zero() { Vec::new() } else { legs });
        self.transfers[id].first().map_or(Amount::ZERO, |(_, amount)| -*amount)
    }

    /// The parts of a payment: always the same sellers.
    fn locate(report: &Dispute) -> Vec<Part> {
        let Some(fee) = report.fee else { return Vec::new() };
        let orders = SELLERS.map(|seller| (format!("o-{seller}"), seller.to_owned(), cents(700)));
        divide(&orders, report.amount, fee, usd())
    }

    fn carry_out(&mut self, dispute: &Dispute, action: &Action) -> Input {
        let part = |index: &usize| dispute.parts[*index].clone();
        match action {
            Action::Locate => Input::Located(dispute.payment.clone(), Self::locate(dispute)),
            Action::FindRefunded => Input::Refunded(
                vec![Amount::ZERO; dispute.parts.len()],
                vec![BTreeMap::new(); dispute.parts.len()],
            ),
            Action::Ask => {
                let report = self.reports.iter().find(|report| report.id == dispute.id).unwrap();
                Input::Current(report.clone(), dispute.next_poll)
            }
            Action::Take(index) => {
                let part = part(index);
                let id = part.transaction_id(&dispute.id, "take");
                Input::Taken(*index, self.take(&id, &part.account, "clearing", part.total()))
            }
            Action::Settle(index) => {
                let part = part(index);
                let legs = vec![
                    ("debts".to_owned(), -part.debt()),
                    ("clearing".to_owned(), part.amount - part.taken),
                    ("fees".to_owned(), part.fee),
                ];
                self.transfer(&part.transaction_id(&dispute.id, "settle"), legs);
                Input::Settled(*index)
            }
            Action::Adjust(index) => {
                let (part, change) = (part(index), dispute.next_change(*index));
                let legs = vec![
                    ("clearing".to_owned(), -change.amount),
                    ("fees".to_owned(), -change.fee),
                    (part.account.clone(), change.total()),
                ];
                self.transfer(&part.transaction_id(&dispute.id, &part.next_step()), legs);
                Input::Adjusted(*index, part.applied)
            }
        }
    }

    /// Stores a dispute. What becomes a debt does so in the same transaction.
    #[expect(clippy::needless_pass_by_value, reason = "it is over for the caller")]
    fn store(&mut self, after: Dispute) {
        let before = self.database.disputes.insert(after.id.clone(), after.clone());
        for (index, part) in after.parts.iter().enumerate() {
            let state = before.as_ref().and_then(|before| before.parts.get(index)).map(|part| part.state);
            let is_new = state.is_none_or(|state| state < PartState::Settled);
            if is_new && part.state >= PartState::Settled && !part.debt().is_zero() {
                let new = || Debtor::new(part.account.clone(), usd(), self.now);
                self.database.debtors.entry(part.account.clone()).or_insert_with(new).add(
                    &after.id,
                    part.debt(),
                    self.now,
                );
            }
        }
    }

    fn report(&mut self, report: DisputeReport) {
        let new = match self.database.disputes.get(&report.id).cloned() {
            Some(mut dispute) => {
                dispute.handle(self.now, Input::Report(report));
                dispute
            }
            None => Dispute::new(report, self.now),
        };
        self.store(new);
    }

    fn step(&mut self) {
        self.now = self.now.after(Duration::from_secs(self.random.random_range(60..7200)));
        let seller = SELLERS[self.random.random_range(0..3)];
        match self.random.random_range(0..20) {
            0 => {
                let amount = cents(self.random.random_range(1..4000));
                *self.balances.entry(seller.to_owned()).or_default() += amount;
                *self.income.entry(seller.to_owned()).or_default() += amount;
            }
            1 => {
                let index = self.random.random_range(0..3);
                let report = &mut self.reports[index];
                let (amount, count) = (report.amount, report.transactions.len());
                report.status = match report.status {
                    DisputeStatus::Inquiry => DisputeStatus::EvidenceDue,
                    DisputeStatus::EvidenceDue => DisputeStatus::UnderReview,
                    DisputeStatus::UnderReview if self.random.random_bool(0.5) => DisputeStatus::Lost,
                    DisputeStatus::UnderReview => DisputeStatus::Won,
                    decided => decided,
                };
                report.fee = (report.status > DisputeStatus::InquiryClosed).then(|| cents(1500));
                // The provider keeps the fee of the first dispute, and returns the last one in two parts.
                let mut add = |returned, returned_fee| {
                    report.transactions.push(Transaction {
                        in_balance: None,
                        returned: Some(returned),
                        returned_fee,
                    });
                };
                match (report.status, count) {
                    (DisputeStatus::EvidenceDue, 0) => add(Amount::ZERO, Amount::ZERO),
                    (DisputeStatus::Won, 1) if index == 2 => {
                        add(amount.portion(cents(1), cents(3), usd()), Amount::ZERO);
                    }
                    (DisputeStatus::Won, 1) => add(amount, cents(if index == 0 { 0 } else { 1500 })),
                    (DisputeStatus::Won, 2) if index == 2 => add(amount, cents(1500)),
                    _ => {}
                }
            }
            2 if self.fails && self.chance(0.1) => {
                self.database = self.backup.clone();
                // A process that starts reads what the provider has done since.
                for report in self.reports.clone() {
                    self.report(report);
                }
            }
            3 if self.chance(0.2) => self.backup = self.database.clone(),
            // Webhooks come late and in any order.
            4 | 5 => {
                let report = self.reports[self.random.random_range(0..3)].clone();
                self.report(report);
            }
            _ => {}
        }
        self.settle();
    }

    /// What the executor does with disputes and debts that are due.
    fn settle(&mut self) {
        for id in self.database.disputes.keys().cloned().collect::<Vec<_>>() {
            let mut dispute = self.database.disputes[&id].clone();
            let Some(action) =
                dispute.progress.due.filter(|due| *due <= self.now).and_then(|_| dispute.plan(self.now))
            else {
                self.store(dispute);
                continue;
            };
            self.store(dispute.clone());
            match self.random.random_range(0..10) {
                // It is not done, or its answer is lost.
                0 if self.fails => {
                    dispute.handle(self.now, Input::Unanswered { reason: "timeout".to_owned(), wait: None });
                }
                1 if self.fails => {
                    self.carry_out(&dispute, &action);
                    dispute.handle(self.now, Input::Unanswered { reason: "timeout".to_owned(), wait: None });
                }
                // The process is killed.
                2 if self.fails => continue,
                _ => {
                    let input = self.carry_out(&dispute, &action);
                    dispute.handle(self.now, input);
                }
            }
            self.store(dispute);
        }
        for account in self.database.debtors.keys().cloned().collect::<Vec<_>>() {
            let mut debtor = self.database.debtors[&account].clone();
            if let Some(collect) = debtor.plan(self.now) {
                let taken = self.take(&collect.transaction_id, &account, "debts", debtor.owed);
                if self.fails && self.chance(0.2) {
                    continue;
                }
                let collected = debt::Input::Collected(debtor.collections, taken);
                // After a lease has ended, two processes report the same transfer.
                for _ in 0..if self.fails && self.chance(0.1) { 2 } else { 1 } {
                    debtor.handle(self.now, collected.clone());
                }
                self.database.debtors.insert(account, debtor);
            }
        }
    }

    fn check(&self) {
        let balance = |account: &str| self.balances.get(account).copied().unwrap_or_default();
        let [mut owed, mut lost, mut fees, mut all_paid] = [Amount::ZERO; 4];
        for report in &self.reports {
            let dispute = &self.database.disputes[&report.id];
            assert!(dispute.progress.stopped.is_none(), "{dispute:#?}");
            if let Some(last) = report.transactions.last() {
                lost += report.amount - last.returned.unwrap();
                fees += report.fee.unwrap() - last.returned_fee;
            }
        }
        for seller in SELLERS {
            let debt = self.database.debtors.get(seller).map_or(Amount::ZERO, |debtor| debtor.owed);
            // A third of each dispute's cost, and at most a cent more or less for each amount that is divided.
            let paid = self.income.get(seller).copied().unwrap_or_default() - (balance(seller) - debt);
            assert!((paid + paid + paid - lost - fees).abs() <= cents(3 * 12), "{seller}");
            all_paid += paid;
            assert!(!balance(seller).is_negative() && !debt.is_negative(), "{seller}");
            assert!(balance(seller).is_zero() || debt.is_zero(), "{seller} has money and owes some");
            owed += debt;
        }
        assert_eq!(all_paid, lost + fees);
        assert_eq!((balance("debts"), balance("clearing"), balance("fees")), (-owed, lost, fees));
    }
}

#[test]
fn each_seller_pays_for_its_disputes_once_whatever_fails() {
    let (mut debts, mut won) = (0, 0);
    for seed in 0..SEEDS {
        let mut world = World::new(seed);
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            (0..STEPS[0]).for_each(|_| world.step());
            world.fails = false;
            for report in world.reports.clone() {
                world.report(report);
            }
            (0..STEPS[1]).for_each(|_| world.step());
            for report in world.reports.clone() {
                world.report(report);
            }
            // No more money arrives, and all work comes to its end.
            for _ in 0..100 {
                world.now = world.now.after(Duration::from_secs(7200));
                world.settle();
            }
            world.check();
        }));
        assert!(result.is_ok(), "seed {seed}");
        debts += world.database.debtors.values().filter(|debtor| debtor.collections > 0).count();
        won += world.reports.iter().filter(|report| report.status == DisputeStatus::Won).count();
    }
    assert!(debts > 0 && won > 0, "{debts} {won}");
}

#[test]
fn a_dispute_is_divided_without_losing_a_cent() {
    let orders = |parts: &[i64]| -> Vec<_> {
        let order = |(index, part): (usize, &i64)| (format!("o-{index}"), "alice".to_owned(), cents(*part));
        parts.iter().enumerate().map(order).collect()
    };
    for parts in [&[1, 1, 1][..], &[100], &[33, 33, 34], &[1, 9999], &[7; 11]] {
        for (amount, fee) in [(100, 1500), (1, 1), (99, 0), (10_007, 1501)] {
            let divided = divide(&orders(parts), cents(amount), cents(fee), usd());
            assert_eq!(divided.iter().map(|part| part.amount).sum::<Amount>(), cents(amount), "{parts:?}");
            assert_eq!(divided.iter().map(|part| part.fee).sum::<Amount>(), cents(fee), "{parts:?}");
            assert!(divided.iter().all(|part| !part.amount.is_negative() && !part.fee.is_negative()));
        }
    }
}

#[test]
fn a_dispute_whose_payment_is_unknown_waits_for_an_operator() {
    let report = DisputeReport {
        has_unreadable_fee: false,
        id: "dp".to_owned(),
        payment: "pi".to_owned(),
        amount: cents(100),
        currency: usd(),
        fee: Some(cents(1500)),
        transactions: Vec::new(),
        status: DisputeStatus::EvidenceDue,
        reason: "general".to_owned(),
        evidence_due: None,
        created_at: START,
    };
    let mut dispute = Dispute::new(report, START);
    let mut searches = 0;
    while let Some(due) = dispute.progress.due {
        if dispute.plan(due) == Some(Action::Locate) {
            searches += 1;
            dispute.handle(due, Input::NotLocated);
        }
    }
    assert_eq!(searches, 24);
    assert!(dispute.progress.stopped.as_ref().unwrap().contains("pi"));
    assert!(dispute.give_up(START));
    assert_eq!((dispute.plan(START), dispute.progress.due), (None, None));
}

#[test]
fn a_refund_that_fails_before_a_restore_does_not_change_what_was_repaid() {
    let mut report = World::new(0).reports.remove(0);
    (report.amount, report.fee) = (cents(2100), Some(Amount::ZERO));
    let transaction = |returned| Transaction {
        in_balance: None,
        returned: Some(cents(returned)),
        returned_fee: Amount::ZERO,
    };
    report.transactions = [0, 500, 1200, 2100].map(transaction).into();
    // Runs the dispute from its start, and stops once the wallet has `most` repayments.
    let run = |wallet: &mut Vec<BTreeMap<u32, Amount>>, refunded: [i64; 3], most: usize| {
        let (mut world, mut dispute) = (World::new(0), Dispute::new(report.clone(), START));
        while wallet.iter().map(BTreeMap::len).sum::<usize>() < most {
            let input = match dispute.plan(START) {
                None => break,
                Some(Action::FindRefunded) => Input::Refunded(refunded.map(cents).into(), wallet.clone()),
                Some(Action::Adjust(index)) => {
                    let (position, amount) =
                        (dispute.parts[index].applied, dispute.next_change(index).amount);
                    assert_eq!(*wallet[index].entry(position).or_insert(amount), amount);
                    wallet[index].retain(|_, paid| !paid.is_zero());
                    Input::Adjusted(index, position)
                }
                Some(action) => world.carry_out(&dispute, &action),
            };
            dispute.handle(START, input);
        }
    };
    for refunded in [[700, 0, 0], [0, 700, 0], [0, 300, 600]] {
        for most in 0..10 {
            let mut wallet = vec![BTreeMap::new(); 3];
            run(&mut wallet, refunded, most);
            run(&mut wallet, [0; 3], usize::MAX);
            assert_eq!(wallet.iter().filter_map(|paid| paid.get(&1).copied()).sum::<Amount>(), cents(500));
            for paid in &wallet {
                assert_eq!(paid.values().copied().sum::<Amount>(), cents(700), "{refunded:?} after {most}");
            }
        }
    }
}

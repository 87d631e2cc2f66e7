//! "All explained" is true: the books then change by what the files show, however the files are cut and ordered.
//!
//! The expected sums come from a model of the provider and the bank that knows none of the matching rules.

use crate::support::books::{
    BankLine, Books, CLEARING, Transaction, adyen, bai2, mt940, stripe, stripe_pay_outs, transaction,
};
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::mem::take;

const DAYS: u32 = 6;

/// A week of business. Amounts repeat often, so that lines are equal.
struct Model {
    random: SmallRng,
    books: Books,
    sales: usize,
    /// What the ledger's own entries say that the provider owes, in euros and in dollars.
    owed: [i64; 2],
    /// The provider's balance, and all fees.
    balance: i64,
    fees: i64,
    bank: Vec<BankLine>,
    files: Vec<String>,
}

impl Model {
    fn pick(&mut self, amounts: &[i64]) -> i64 {
        *amounts.choose(&mut self.random).unwrap()
    }

    fn sell(&mut self, day: u32, in_dollars: bool) -> (usize, i64) {
        let cents = self.pick(&[1000, 2000]);
        self.sales += 1;
        self.books.sell(self.sales, day, cents, if in_dollars { "USD" } else { "EUR" });
        self.owed[usize::from(in_dollars)] += cents;
        (self.sales, cents)
    }

    fn pay_out(&mut self, day: u32, provider: &str, id: &str) -> i64 {
        let amount = take(&mut self.balance);
        let text = if self.random.random() { format!("{provider} {id}") } else { provider.to_owned() };
        self.bank.push((day + self.random.random_range(0..2), amount, text));
        amount
    }

    fn stripe_event(&mut self, day: u32, id: &str) -> Vec<Transaction> {
        let fee = self.pick(&[0, 30]);
        match self.random.random_range(0..5) {
            0 => vec![transaction(day, "fee", id, -100, fee)],
            1 => {
                let (n, cents) = self.sell(day, true);
                vec![Transaction {
                    dollars: Some(cents),
                    ..transaction(day, "charge", &format!("ch_{n}"), cents / 10 * 9, fee)
                }]
            }
            // Another program's refund, which has failed.
            2 => [("refund", -500), ("refund_failure", 500)]
                .map(|(kind, cents)| transaction(day, kind, &format!("re_other_{id}"), cents, 0))
                .into(),
            kind => {
                let (n, cents) = self.sell(day, false);
                let mut lines = vec![transaction(day, "charge", &format!("ch_{n}"), cents, fee)];
                for number in 1..=(kind - 3) * 2 {
                    let token = format!("re_{n}_{number}");
                    self.books.refund(n, number, day, 300, &token);
                    self.owed[0] -= 300;
                    lines.push(transaction(day, "refund", &token, -300, 0));
                }
                lines
            }
        }
    }

    /// Reports in every layout, some of which repeat lines of others.
    fn stripe(&mut self) {
        let (mut lines, mut paid_out) = (Vec::<Transaction>::new(), 0);
        for day in 1..=DAYS {
            for event in 0..self.random.random_range(1..4) {
                for line in self.stripe_event(day, &format!("{day}_{event}")) {
                    self.balance += line.gross - line.fee;
                    self.fees += line.fee - if line.category == "fee" { line.gross } else { 0 };
                    lines.push(line);
                }
            }
            if self.balance > 0 && self.random.random() {
                let id = format!("po_{day}");
                let own = [transaction(day, "payout", &id, -self.pay_out(day, "STRIPE", &id), 0)];
                // One bit for each report that has this pay-out.
                let layouts = self.random.random_range(1..8);
                if layouts & 1 != 0 {
                    lines[paid_out..].iter_mut().for_each(|line| line.pay_out = Some((id.clone(), day)));
                }
                self.files.extend((layouts & 2 != 0).then(|| stripe_pay_outs(&own)));
                self.files.extend((layouts & 4 != 0).then(|| stripe(&own)));
                paid_out = lines.len();
            }
        }
        let mut start = 0;
        while start < lines.len() {
            let end = self.random.random_range(start + 1..=lines.len().min(start + 6));
            let from = start.saturating_sub(self.random.random_range(0..3));
            self.files.push(stripe(&lines[from..end]));
            start = end;
        }
        let plain: Vec<_> = lines.iter().map(|line| Transaction { pay_out: None, ..line.clone() }).collect();
        self.files.push(stripe(&plain[self.random.random_range(0..plain.len())..]));
    }

    /// A batch each day, which pays out its balance or carries it on.
    fn adyen(&mut self) {
        for batch in 1..=DAYS {
            let mut rows = Vec::new();
            if self.balance != 0 {
                rows.push(("Balancetransfer", "from previous batch".to_owned(), self.balance, 0));
            }
            for _ in 0..self.random.random_range(0..3) {
                let (n, cents) = self.sell(batch, false);
                rows.push(("Settled", format!("c-{n}"), cents - 30, 30));
                (self.balance, self.fees) = (self.balance + cents - 30, self.fees + 30);
            }
            for _ in 0..self.random.random_range(1..3) {
                rows.push(("Fee", "Transaction Fees March".to_owned(), -100, 0));
                (self.balance, self.fees) = (self.balance - 100, self.fees + 100);
            }
            if self.balance > 0 && self.random.random() {
                let id = format!("TX{batch} batch {batch}");
                rows.push(("MerchantPayout", id.clone(), -self.pay_out(batch, "ADYEN", &id), 0));
            } else {
                rows.push(("Balancetransfer", "to next batch".to_owned(), -self.balance, 0));
            }
            self.files.push(adyen("Shop", batch, &rows));
        }
    }

    /// Daily statements: in pages, with a longer download beside them, or corrected.
    fn bank(&mut self) {
        for _ in 0..self.random.random_range(0..12) {
            self.bank.push((self.random.random_range(1..=DAYS), -500, "charge".to_owned()));
            self.fees += 500;
        }
        self.bank.shuffle(&mut self.random);
        self.bank.sort_by_key(|(day, ..)| *day);
        let sum = |lines: &[BankLine]| lines.iter().map(|(_, cents, _)| cents).sum::<i64>();
        let (layout, mut number) = (self.random.random_range(0..4), 0);
        for day in 1..=DAYS + 1 {
            let [start, end] = [day, day + 1].map(|day| self.bank.partition_point(|line| line.0 < day));
            let (opening, lines) = (sum(&self.bank[..start]), &self.bank[start..end]);
            let (first, second) = lines.split_at(self.random.random_range(0..=lines.len()));
            let names = match layout {
                0 => [format!("{day}/1"), format!("{day}/2")],
                _ => [1, 2].map(|step| (number + step).to_string()),
            };
            number += 2;
            if layout == 3 {
                let wrong =
                    [first, &[(day, -500, "charge".to_owned()), (day, 700, "STRIPE ADYEN".to_owned())]]
                        .concat();
                self.files.extend([bai2(1, day, 1, opening, &wrong), bai2(3, day, 2, opening, lines)]);
                continue;
            }
            self.files.push(mt940(&names[0], [day; 2], opening, first));
            self.files.push(mt940(&names[1], [day; 2], opening + sum(first), second));
        }
        if layout == 2 {
            self.files.push(mt940("99", [1, DAYS + 1], 0, &self.bank));
        }
    }
}

/// Reads the files in a random order and grouping. Returns what is not explained, and whether the books agree.
fn reconcile(seed: u64, damage: fn(&mut Model)) -> (Vec<String>, bool) {
    let mut model = Model {
        random: SmallRng::seed_from_u64(seed),
        books: Books::in_memory(),
        sales: 0,
        owed: [0; 2],
        balance: 0,
        fees: 0,
        bank: Vec::new(),
        files: Vec::new(),
    };
    if seed.is_multiple_of(3) {
        model.adyen();
    } else {
        model.stripe();
    }
    model.bank();
    damage(&mut model);
    // Files of a later day make overdue what is missing.
    model.files.extend([1, 28].map(|day| stripe(&[transaction(day, "fee", &format!("day{day}"), 0, 0)])));
    model.files.shuffle(&mut model.random);
    let Model { mut random, mut books, mut files, owed, balance, fees, bank, .. } = model;
    while !files.is_empty() {
        let count = random.random_range(1..=files.len().min(4));
        books.read(&files.split_off(files.len() - count));
    }
    let clearing = [owed[0] - books.posted(CLEARING, "EUR"), owed[1] - books.posted(CLEARING, "USD")];
    let at_bank: i64 = bank.iter().map(|(_, cents, _)| cents).sum();
    let agrees = (clearing, books.at_bank(), books.fees()) == ([balance, 0], at_bank, fees);
    (books.column("SELECT explanation FROM mismatch WHERE closed_at IS NULL", &[]), agrees)
}

#[test]
fn complete_files_are_explained_and_booked_in_any_order_and_split() {
    let cases = std::env::var("PROPTEST_CASES").map_or(40, |cases| cases.parse().unwrap());
    let results = (0..cases).map(|seed| (seed, reconcile(seed, |_| {})));
    let failed: Vec<_> = results.filter(|(_, (open, agrees))| !open.is_empty() || !agrees).collect();
    assert!(failed.is_empty(), "{failed:#?}");
}

#[test]
fn books_that_differ_from_the_files_are_never_all_explained() {
    let damages: [fn(&mut Model); 3] = [
        |model| {
            model.sell(2, false);
        },
        |model| {
            model.sell(2, false);
            let charge = transaction(2, "charge", &format!("ch_{}", model.sales), 999, 0);
            model.files.push(stripe(&[charge]));
            model.balance += 999;
        },
        // A lost statement, with known ones before and after it.
        |model| {
            let closing: i64 = model.bank.iter().map(|(_, cents, _)| cents).sum();
            model.bank.push((9, -500, "charge".to_owned()));
            model.files.push(mt940("100", [10, 10], closing - 500, &[]));
        },
    ];
    for seed in 0..12 {
        let damage = damages[usize::try_from(seed / 4).unwrap()];
        let (open, agrees) = reconcile(seed, damage);
        assert!(!agrees && !open.is_empty(), "seed {seed}");
    }
}

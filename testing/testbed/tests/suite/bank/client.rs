//! A client of the bank. It sends each request to either web node, and records what it has asked and what was answered.

use super::checker::{Balance, Change, Demand, History, Read, Write};
use crate::support::wallet::{WalletKey, dollars, position, terms};
use crate::support::web::Response;
use rand::rngs::SmallRng;
use rand::seq::index::sample;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use test_support::wait;

/// The accounts are named `a0`, `a1` and so on.
pub(super) const ACCOUNTS: usize = 6;
/// What each has at first, in dollars.
pub(super) const STARTING_BALANCE: i64 = 100;

pub(super) fn name(account: usize) -> String {
    format!("a{account}")
}

pub(super) fn index(name: &Value) -> usize {
    name.as_str().unwrap()[1..].parse().unwrap()
}

/// What the clients share.
pub(super) struct Bank {
    pub(super) keys: [WalletKey; 2],
    /// Orders invocations and answers as real time does.
    pub(super) ticks: AtomicU64,
    /// The position of the last write that was answered.
    pub(super) last_write: AtomicU64,
    pub(super) stop: AtomicBool,
}

impl Bank {
    pub(super) fn tick(&self) -> u64 {
        self.ticks.fetch_add(1, Ordering::SeqCst)
    }
}

pub(super) struct Client<'a> {
    bank: &'a Bank,
    number: u64,
    random: SmallRng,
    requests: u64,
    history: History,
}

impl<'a> Client<'a> {
    pub(super) fn new(bank: &'a Bank, number: u64) -> Self {
        Self {
            bank,
            number,
            random: SmallRng::seed_from_u64(number),
            requests: 0,
            history: History::default(),
        }
    }

    /// Writes and reads in turns until the bank stops.
    pub(super) fn run(mut self) -> History {
        while !self.bank.stop.load(Ordering::SeqCst) {
            let accounts = sample(&mut self.random, ACCOUNTS, 3).into_vec();
            let accounts = [accounts[0], accounts[1], accounts[2]];
            let amount = self.random.random_range(2..STARTING_BALANCE);
            match self.random.random_range(0..4) {
                0 => self.transfer(accounts, amount),
                1 => self.legs(accounts, amount),
                2 => self.group(accounts, amount),
                _ => self.hold(accounts, amount),
            }
            self.read();
        }
        self.history
    }

    /// Sends a request to one web node after the other until it has an outcome.
    fn request(&mut self, method: &str, path: &str, body: &Value) -> Response {
        let mut response = None;
        wait::until(&format!("{method} {path} {body} has an outcome"), || {
            response = self.bank.keys[self.random.random_range(0..2)].attempt(method, path, body);
            response.is_some()
        });
        response.unwrap()
    }

    fn id(&mut self) -> String {
        self.requests += 1;
        format!("c{}-{}", self.number, self.requests)
    }

    /// Returns whether it was executed. `id` is that of the request, or of the hold that it ends.
    fn write(&mut self, path: &str, body: &Value, id: &str, changes: Vec<Change>) -> bool {
        let start = self.bank.tick();
        let response = self.request("POST", path, body);
        let time = start..self.bank.tick();
        let position = match response.status {
            // The `seq` of a repetition may be later than that of its execution.
            200 if response.body["repeated"] == true => Some(self.position_of(id)),
            200 => Some(response.body["seq"].as_u64().unwrap()),
            422 if response.body["code"] == "insufficientFunds" => None,
            _ => panic!("{path} {body}: {response:?}"),
        };
        self.bank.last_write.fetch_max(position.unwrap_or(0), Ordering::SeqCst);
        self.history.writes.push(Write { time, changes, position });
        position.is_some()
    }

    fn position_of(&mut self, id: &str) -> u64 {
        let id: Vec<_> = id.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let found = self.request("GET", &format!("/transfers/{}?consistent=true", id.concat()), &Value::Null);
        match found.body["resolved_by"].as_str() {
            Some(end) => self.position_of(end),
            None => found.body["seq"]
                .as_u64()
                .unwrap_or_else(|| panic!("an executed request is denied: {found:?}")),
        }
    }

    fn transfer(&mut self, [from, to, _]: [usize; 3], amount: i64) {
        let id = self.id();
        let body = terms(&id, &name(from), &name(to), amount);
        self.write("/balance_transfer", &body, &id, vec![(from, -amount, 0), (to, amount, 0)]);
    }

    fn legs(&mut self, [from, to, fee]: [usize; 3], amount: i64) {
        let (id, changes) = (self.id(), vec![(from, -amount, 0), (to, amount - 1, 0), (fee, 1, 0)]);
        let leg = |(account, amount, _): &Change| json!({ "account": name(*account), "amount": amount.to_string() });
        let legs: Vec<_> = changes.iter().map(leg).collect();
        self.write(
            "/transfers",
            &json!({ "transaction_id": id, "currency": "USD", "legs": legs }),
            &id,
            changes,
        );
    }

    /// The second transfer may need the money of the first, and may undo the first by its failure.
    fn group(&mut self, [from, through, to]: [usize; 3], amount: i64) {
        let (first, second, onward) = (self.id(), self.id(), amount + amount / 2);
        let operations = [
            json!({ "transfer": terms(&first, &name(from), &name(through), amount) }),
            json!({ "transfer": terms(&second, &name(through), &name(to), onward) }),
        ];
        let changes = vec![(from, -amount, 0), (through, amount, 0), (through, -onward, 0), (to, onward, 0)];
        self.write("/groups", &json!({ "operations": operations }), &first, changes);
    }

    /// A hold, and then a post of a part of it or a void, at whichever node.
    fn hold(&mut self, [from, to, _]: [usize; 3], amount: i64) {
        let id = self.id();
        if !self.write(
            "/holds",
            &terms(&id, &name(from), &name(to), amount),
            &id,
            vec![(from, -amount, amount)],
        ) {
            return;
        }
        let posted = if self.random.random() { self.random.random_range(1..=amount) } else { 0 };
        let (action, body) = if posted > 0 {
            ("post", json!({ "amount": posted.to_string() }))
        } else {
            ("void", Value::Null)
        };
        let changes = vec![(from, amount - posted, -amount), (to, posted, 0)];
        self.write(&format!("/holds/{id}/{action}"), &body, &id, changes);
    }

    fn read(&mut self) {
        let last = self.bank.last_write.load(Ordering::SeqCst);
        // A position that has passed, or one that the next writes reach.
        let near = last + self.random.random_range(0..3);
        let (demand, query) = match self.random.random_range(0..6) {
            0 => (Demand::Any, String::new()),
            1 => (Demand::AtLeast(last), format!("min_seq={last}")),
            2 => (Demand::Exactly(near), format!("seq={near}")),
            _ => (Demand::Consistent, "consistent=true".to_owned()),
        };
        let (path, start) = (format!("/accounts?{query}"), self.bank.tick());
        let key = &self.bank.keys[self.random.random_range(0..2)];
        let Some(response) = key.attempt("GET", &path, &Value::Null) else { return };
        let time = start..self.bank.tick();
        assert_eq!(response.status, 200, "{path}: {response:?}");
        self.history.reads.push(Read {
            time,
            demand,
            position: position(&response),
            balances: balances(&response),
        });
    }
}

/// The balances in a list of accounts.
pub(super) fn balances(response: &Response) -> Vec<Balance> {
    let mut all = vec![Balance::default(); ACCOUNTS];
    for account in response.body["accounts"].as_array().unwrap() {
        let [available, withheld, debits, credits] = ["available", "withheld", "debits", "credits"]
            .map(|field| dollars(&account["balances"][0][field]));
        all[index(&account["account"])] = Balance { available, withheld, debits, credits };
    }
    all
}

//! Random ledger operations get their first outcome again over every protocol, while the engine remembers their ids and after it has
//! forgotten them. No expectation comes from a model of the rules.

use crate::support::Cluster;
use crate::support::client::{Client as FixClient, value};
use crate::support::wallet::{TREASURY, WalletKey, start};
use client::{Client, Config, Gateways, LedgerResult, Leg, Operation, OperationKind, Outcome};
use exchange_messages::event::RejectReason;
use exchange_messages::{CurrencyId, Money};
use launcher::{LocalPlan, Shape};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use test_support::wait;

const REMEMBERED_IDS: usize = 1_024;
const DOLLAR: i128 = 1_000_000;
const USD: CurrencyId = CurrencyId(1);
const ACCOUNTS: [&str; 5] = [TREASURY, "ann", "ben", "cleo", "dan"];

#[derive(Clone, Debug)]
enum Action {
    Open(&'static str),
    Transfer { from: &'static str, to: &'static str, dollars: i128, is_hold: bool, up_to_available: bool },
    Legs([(&'static str, i128); 3]),
    End { hold: String, is_post: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protocol {
    Http,
    Fix,
    Binary,
    Console,
}

impl Protocol {
    fn all_for(action: &Action) -> &'static [Self] {
        match action {
            Action::Transfer { is_hold: false, up_to_available: false, .. } => {
                &[Self::Http, Self::Fix, Self::Binary, Self::Console]
            }
            _ => &[Self::Http, Self::Fix, Self::Binary],
        }
    }
}

/// Whether it is a repetition and what it has moved, or why it was rejected.
type Answer = Result<(bool, Option<i128>), RejectReason>;

fn units(amount: &str) -> i128 {
    let (whole, fraction) = amount.split_once('.').unwrap_or((amount, ""));
    format!("{whole}{fraction:0<6}").parse().unwrap()
}

fn units_of(amount: &Value) -> i128 {
    units(amount.as_str().unwrap_or_else(|| panic!("{amount} is no amount")))
}

/// The rejections that the operations can meet.
const REASONS: [RejectReason; 4] = [
    RejectReason::InsufficientFunds,
    RejectReason::UnknownAccount,
    RejectReason::UnknownHold,
    RejectReason::IdUnchecked,
];

/// The reason behind a code of HTTP, or the words of the console.
fn reason_of(text: &str) -> RejectReason {
    let words = if ["holdFinished", "unknownTransfer"].contains(&text) {
        "unknownhold".to_owned()
    } else {
        text.replace('-', "").to_lowercase()
    };
    REASONS.into_iter().find(|reason| words.contains(&format!("{reason:?}").to_lowercase())).expect(text)
}

/// One participant with a session for each protocol.
struct Participant {
    cluster: Cluster,
    keys: [WalletKey; 2],
    fix: FixClient,
    binary: Client,
    runtime: tokio::runtime::Handle,
}

impl Participant {
    fn start() -> Self {
        let mut more = format!("[engine]\nnames = {REMEMBERED_IDS}\n");
        for (id, name) in [(11, "BYFIX"), (12, "BINARY"), (13, "CONSOLE")] {
            more += &format!(
                "[[session]]\nid = {id}\ncomp_id = \"{name}\"\nparticipant = {TREASURY}\nmax_rate = 0\nhard_rate = 0\n"
            );
        }
        let (cluster, keys) = start(LocalPlan { more, ..LocalPlan::of(Shape::Development) });
        let gateway = cluster.fix_addresses()[0];
        let fix = FixClient::log_on_as("BYFIX", Box::new(FixClient::connect(gateway)));
        let driver = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let runtime = driver.handle().clone();
        std::thread::spawn(move || driver.block_on(std::future::pending::<()>()));
        let mut config = Config::new("BINARY");
        config.timeout = wait::PATIENCE;
        let binary = runtime.block_on(async { Client::start(config, Gateways::new([gateway]), |_| {}) });
        Self { cluster, keys, fix, binary, runtime }
    }

    /// Repeats a request while the answer asks for that.
    fn send(&mut self, protocol: Protocol, id: &str, action: &Action) -> Answer {
        // The FIX session must not fall silent while others are used.
        self.fix.send("0", "");
        let mut answer = Err(RejectReason::IdUnchecked);
        wait::until("the request has an outcome", || {
            answer = match protocol {
                Protocol::Http => self.over_http(id, action).0,
                Protocol::Fix => self.over_fix(id, action),
                Protocol::Binary => {
                    let LedgerResult { outcome, reason, amount, .. } = self.over_binary(id, action);
                    reason.map_or(Ok((outcome == Outcome::Repeated, Some(amount.0))), Err)
                }
                Protocol::Console => self.at_console(id, action),
            };
            answer != Err(RejectReason::IdUnchecked)
        });
        answer.map(|(is_repeated, amount)| {
            (is_repeated, amount.filter(|_| matches!(action, Action::Transfer { .. })))
        })
    }

    /// Also returns the code of a rejection.
    fn over_http(&self, id: &str, action: &Action) -> (Answer, Value) {
        let (path, mut body) = match action {
            Action::Open(account) => ("/accounts".to_owned(), json!({ "account": account })),
            Action::Transfer { from, to, dollars, is_hold, up_to_available } => (
                if *is_hold { "/holds" } else { "/balance_transfer" }.to_owned(),
                json!({ "from_account": from, "to_account": to, "amount": dollars.to_string(), "currency": "USD", "up_to_available": up_to_available }),
            ),
            Action::Legs(legs) => {
                let legs = legs
                    .map(|(account, dollars)| json!({ "account": account, "amount": dollars.to_string() }));
                ("/transfers".to_owned(), json!({ "legs": legs, "currency": "USD" }))
            }
            Action::End { hold, is_post } => {
                (format!("/holds/{hold}/{}", if *is_post { "post" } else { "void" }), json!({}))
            }
        };
        body["transaction_id"] = id.into();
        let body = self.keys[0].request("POST", &path, &body).body;
        let executed = || Ok((body["repeated"] == true, body["amount"].as_str().map(units)));
        (body["code"].as_str().map_or_else(executed, |code| Err(reason_of(code))), body["code"].clone())
    }

    fn over_fix(&mut self, id: &str, action: &Action) -> Answer {
        let (kind, fields) = match action {
            Action::Open(account) => ("UA", format!("5002={account}|")),
            Action::Transfer { from, to, dollars, is_hold, up_to_available } => {
                let (mode, rule) = (1 + u8::from(*is_hold), 1 + u8::from(*up_to_available));
                ("UT", format!("5003={from}|5004={to}|5005={dollars}|15=USD|5006={mode}|5008={rule}|"))
            }
            Action::Legs(legs) => (
                "UL",
                format!(
                    "15=USD|5013=3|{}",
                    legs.map(|(account, dollars)| format!("5002={account}|5014={dollars}|")).concat()
                ),
            ),
            Action::End { hold, is_post } => ("UR", format!("5011={hold}|5012={}|", 2 - u8::from(*is_post))),
        };
        self.fix.send(kind, &format!("5001={id}|{fields}"));
        let report = self
            .fix
            .take_message(|message| message.contains(&format!("|5001={id}|")) || message.contains("|35=j|"));
        match value(&report, 5015) {
            "8" => Err(REASONS
                .into_iter()
                .find(|reason| value(&report, 5024).parse() == Ok(*reason as u8))
                .expect(&report)),
            "1" => Ok((true, value(&report, fix::tags::TRANSFER_UNITS).parse().ok())),
            _ => Ok((false, report.contains("|5005=").then(|| units(value(&report, 5005))))),
        }
    }

    fn over_binary(&self, id: &str, action: &Action) -> LedgerResult {
        let operation = match *action {
            Action::Open(account) => Operation::open(id, account),
            Action::Transfer { from, to, dollars, is_hold, up_to_available } => Operation {
                kind: if is_hold { OperationKind::Hold } else { OperationKind::Transfer },
                up_to_available,
                ..Operation::transfer(id, from, to, Money(dollars * DOLLAR), USD)
            },
            Action::Legs(legs) => Operation {
                legs: legs
                    .map(|(account, dollars)| Leg {
                        leg_amount: Money(dollars * DOLLAR),
                        leg_account: account.into(),
                    })
                    .into(),
                currency: USD,
                ..Operation::new(OperationKind::Legs, id)
            },
            Action::End { ref hold, is_post } => Operation {
                target: hold.as_str().into(),
                ..Operation::new(if is_post { OperationKind::Post } else { OperationKind::Void }, id)
            },
        };
        self.runtime.block_on(self.binary.ledger([operation])).swap_remove(0).unwrap().first
    }

    fn at_console(&self, id: &str, action: &Action) -> Answer {
        let Action::Transfer { from, to, dollars, .. } = action else {
            panic!("the console has no {action:?}")
        };
        let line =
            format!("transfer {from} {to} {dollars} USD --session CONSOLE --id {id} --json --patience 120");
        let printed = self.cluster.cluster.console(&line.split(' ').collect::<Vec<_>>());
        let printed: Value =
            serde_json::from_str(&printed.map_err(|error| reason_of(&error.to_string()))?).unwrap();
        Ok((printed["status"] == "repeated", Some(units_of(&printed["amount"]))))
    }

    fn repeat(&mut self, protocol: Protocol, (id, action, first): &(String, Action, Answer)) {
        let expected = first.map(|(_, amount)| (true, amount));
        assert_eq!(self.send(protocol, id, action), expected, "{id}, {action:?}, {protocol:?}");
    }

    /// Repeats a request over every protocol, and looks it up at the other web node.
    fn check(&mut self, request @ (id, action, first): &(String, Action, Answer)) {
        for protocol in Protocol::all_for(action) {
            self.repeat(*protocol, request);
        }
        let found = self.keys[1].read(&format!("/transfers/{id}?consistent=true"));
        assert_eq!(
            (found["status"] == "refused", &found["refusal"]),
            (first.is_err(), &self.over_http(id, action).1),
            "{found}"
        );
        if let Ok((_, Some(amount))) = first {
            assert_eq!(units_of(&found["legs"][1]["amount"]), *amount, "{found}");
        }
    }

    fn check_balances(&self, round: &str) {
        let key = &self.keys[1];
        // The engine's own figures are those after a transfer that it executes now.
        for account in ACCOUNTS {
            let transfer =
                |from, to| Action::Transfer { from, to, dollars: 1, is_hold: false, up_to_available: false };
            self.over_binary(&format!("in-{round}-{account}"), &transfer("spare", account));
            let engine = self.over_binary(&format!("out-{round}-{account}"), &transfer(account, "spare"));
            assert!(engine.has_balance, "{engine:?}");
            let engine = (engine.available.0, engine.withheld.0);
            let figures = |of: &Value| (units_of(&of["available"]), units_of(&of["withheld"]));
            assert_eq!(
                figures(&key.read(&format!("/accounts/{account}?consistent=true"))["balances"][0]),
                engine,
                "{account}"
            );
            assert_eq!(
                figures(
                    key.all_pages(&format!("/postings?account={account}"), "postings", "after")
                        .last()
                        .unwrap()
                ),
                engine
            );
            let holds = key.all_pages("/holds?limit=1000", "holds", "before");
            let held = holds
                .iter()
                .filter(|hold| hold["legs"][0]["account"] == account)
                .map(|hold| units_of(&hold["legs"][1]["amount"]));
            assert_eq!(held.sum::<i128>(), engine.1, "{account}");
            if account == TREASURY {
                assert_eq!(
                    figures(&key.client.get("/v1/account").body["accounts"][0]["balances"][0]),
                    engine
                );
            }
        }
        let (mut sums, mut cursor) = (BTreeMap::<String, i128>::new(), Some("0".to_owned()));
        while let Some(after) = cursor {
            let page = key.client.get(&format!("/v1/movement?include=all&limit=333&after={after}")).body;
            for movement in
                page["movements"].as_array().unwrap().iter().filter(|movement| movement["asset"] == "USD")
            {
                let sum = sums.entry(movement["account"].as_str().unwrap().to_owned()).or_default();
                *sum += units_of(&movement["amount"]);
                assert_eq!(*sum, units_of(&movement["balance"]), "{movement}");
            }
            cursor = page["next"].as_str().map(str::to_owned);
        }
        for account in ACCOUNTS {
            let balance = &key.read(&format!("/accounts/{account}"))["balances"][0];
            assert_eq!(
                sums[account],
                units_of(&balance["available"]) + units_of(&balance["withheld"]),
                "{account}"
            );
        }
    }
}

/// The operation with this number. Accounts are opened in between, and some posts come before their holds.
fn draw(random: &mut SmallRng, number: usize, holds: &mut Vec<usize>) -> Action {
    if number % 4 == 1 && number / 4 + 1 < ACCOUNTS.len() {
        return Action::Open(ACCOUNTS[number / 4 + 1]);
    }
    let mut accounts: [_; 3] = ACCOUNTS.sample_array(random).unwrap();
    if random.random() && !accounts.contains(&TREASURY) {
        accounts[0] = TREASURY;
    }
    let ([from, to, third], dollars) = (accounts, random.random_range(1..100));
    match random.random_range(0..8) {
        kind @ 0..5 => {
            holds.extend((kind < 2).then_some(number));
            Action::Transfer {
                from,
                to,
                dollars,
                is_hold: kind < 2,
                up_to_available: random.random_ratio(1, 4),
            }
        }
        5 => Action::Legs([(from, -dollars - 1), (to, dollars), (third, 1)]),
        _ => {
            let earlier = holds.choose(random).copied().filter(|_| random.random_ratio(3, 4));
            Action::End { hold: format!("op-{}", earlier.unwrap_or(number + 1)), is_post: random.random() }
        }
    }
}

#[test]
fn every_protocol_repeats_the_first_outcome_and_every_view_has_the_balances_of_the_engine() {
    let (mut participant, mut random) = (Participant::start(), SmallRng::seed_from_u64(64));
    let spare = Action::Transfer {
        from: TREASURY,
        to: "spare",
        dollars: 100,
        is_hold: false,
        up_to_available: false,
    };
    participant.send(Protocol::Http, "open", &Action::Open("spare")).unwrap();
    participant.send(Protocol::Http, "fund", &spare).unwrap();
    let mut holds = Vec::new();
    let mut send = |number| {
        let (id, action) = (format!("op-{number}"), draw(&mut random, number, &mut holds));
        let first = participant.send(*Protocol::all_for(&action).choose(&mut random).unwrap(), &id, &action);
        (id, action, first)
    };
    let sent: Vec<_> = (0..80).map(&mut send).collect();
    let kind = |(_, action, first): &(_, Action, Answer)| {
        (format!("{action:?}")[..3].to_owned(), first.err().map(|reason| reason as u8))
    };
    assert!(sent.iter().map(kind).collect::<BTreeSet<_>>().len() >= 8, "{sent:?}");
    sent.iter().for_each(|request| participant.check(request));
    participant.check_balances("remembered");

    // A repetition makes the engine remember an id again, so each protocol meets forgotten ones of its own.
    for protocol in [Protocol::Binary, Protocol::Fix, Protocol::Console, Protocol::Http] {
        let filler = |number| {
            Operation::transfer(format!("{protocol:?}-{number}").as_str(), TREASURY, "spare", Money(1), USD)
        };
        let mut left: Vec<_> = (0..REMEMBERED_IDS + 100).map(filler).collect();
        wait::until("the engine has forgotten the ids", || {
            let mut results =
                participant.runtime.block_on(participant.binary.ledger(left.clone())).into_iter();
            left.retain(|_| !results.next().unwrap().is_ok_and(|result| result.first.reason.is_none()));
            left.is_empty()
        });
        for request in sent.iter().filter(|(_, action, _)| Protocol::all_for(action).contains(&protocol)) {
            participant.repeat(protocol, request);
        }
    }
    sent.iter().for_each(|request| participant.check(request));
    participant.check_balances("forgotten");
    participant.cluster.stop();
}

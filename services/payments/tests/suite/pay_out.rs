//! Pay-outs under simulated faults: requests and answers are lost, repeated and late, processes are killed, and an older
//! backup of the database is restored. At the end nothing was paid twice, and no money is lost or left withheld.

use payments::money::{Amount, Currency};
use payments::pay_out::{Action, Input, PayOut, PayOutReport, PayOutStatus, ProviderState};
use payments::time::Time;
use payments::wallet::HoldState;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::time::Duration;

const SECOND: i64 = 1000;
const HOUR: i64 = 3600 * SECOND;
const DAY: i64 = 24 * HOUR;
const START: i64 = 1_798_000_000_000;
/// From here on nothing fails any more.
const HEALED: i64 = START + 4 * DAY;
const END: i64 = START + 60 * DAY;
const LEASE: i64 = 60 * SECOND;
const TIMEOUT: i64 = 20 * SECOND;
/// Clocks of the provider and the service may differ by so much.
const CLOCK_DIFFERENCE: i64 = 300 * SECOND;
/// Each is a world of its own, with six pay-outs. `PAY_OUT_SEEDS` asks for more of them.
const SEEDS: u64 = 400;
const BALANCE: i64 = 10_000;

fn usd() -> Currency {
    Currency::from_code("USD").unwrap()
}

/// How the bank of a pay-out behaves.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Bank {
    Takes,
    Refuses,
    Fails,
    Returns,
}

/// A pay-out at the provider.
struct Sent {
    id: String,
    state: ProviderState,
    cents: i64,
    created_at: Time,
}

#[derive(Clone)]
enum Event {
    Tick,
    /// The caller asks for the pay-out, and repeats it since it may have been lost.
    Wanted(String),
    Request {
        id: String,
        action: Action,
        answers: Option<u32>,
    },
    Input {
        id: String,
        input: Input,
        process: Option<u32>,
    },
    /// The provider has news of a pay-out.
    Provider(usize, ProviderState),
    Restore,
    Operator,
}

struct World {
    now: Time,
    random: SmallRng,
    events: BTreeMap<(i64, u64), Event>,
    next_event: u64,
    next_tick: Option<i64>,
    wanted: BTreeMap<String, (i64, Bank)>,
    database: BTreeMap<String, PayOut>,
    backup: BTreeMap<String, PayOut>,
    leases: BTreeMap<String, i64>,
    process: u32,
    /// Holds of the wallet by pay-out: `None` if it was refused.
    holds: BTreeMap<String, (Option<HoldState>, Time)>,
    returned: BTreeMap<String, String>,
    available: i64,
    sent: Vec<Sent>,
    /// The first result under each idempotency key, errors too.
    keys: BTreeMap<(String, u32), (i64, Result<usize, Input>)>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            now: Time(START),
            random: SmallRng::seed_from_u64(seed),
            events: BTreeMap::new(),
            next_event: 0,
            next_tick: None,
            wanted: BTreeMap::new(),
            database: BTreeMap::new(),
            backup: BTreeMap::new(),
            leases: BTreeMap::new(),
            process: 0,
            holds: BTreeMap::new(),
            returned: BTreeMap::new(),
            available: BALANCE,
            sent: Vec::new(),
            keys: BTreeMap::new(),
        };
        for number in 0..6 {
            let id = format!("p{number}");
            let bank = match world.random.random_range(0..10) {
                0..6 => Bank::Takes,
                6 => Bank::Refuses,
                7 => Bank::Fails,
                _ => Bank::Returns,
            };
            let cents = world.random.random_range(1..4_000);
            world.wanted.insert(id.clone(), (cents, bank));
            let at = world.random.random_range(0..2 * DAY);
            world.schedule(at, Event::Wanted(id));
        }
        world.schedule(HEALED - START, Event::Operator);
        if world.random.random_bool(0.4) {
            let at = world.random.random_range(0..3 * DAY);
            world.schedule(at, Event::Restore);
        }
        world
    }

    fn fails(&mut self, probability: f64) -> bool {
        self.random.random_bool(probability) && self.now.0 < HEALED
    }

    fn schedule(&mut self, after: i64, event: Event) {
        self.next_event += 1;
        self.events.insert((self.now.0 + after, self.next_event), event);
    }

    fn run(&mut self) {
        while let Some(((at, _), event)) = self.events.pop_first().filter(|((at, _), _)| *at < END) {
            self.now = Time(at);
            self.handle(event);
        }
    }

    fn schedule_tick(&mut self) {
        let due = |(id, pay_out): (&String, &PayOut)| {
            pay_out.progress.due.map(|due| due.0.max(self.leases.get(id).copied().unwrap_or_default()))
        };
        let Some(due) = self.database.iter().filter_map(due).min() else { return };
        let after = (due - self.now.0).max(SECOND);
        if self.next_tick.is_none_or(|tick| tick > self.now.0 + after) {
            self.next_tick = Some(self.now.0 + after);
            self.schedule(after, Event::Tick);
        }
    }

    fn handle(&mut self, event: Event) {
        let now = self.now;
        match event {
            Event::Tick => {
                self.next_tick = None;
                let is_due = |id: &&String| {
                    self.database[*id].progress.due.is_some_and(|due| due <= now)
                        && self.leases.get(*id).is_none_or(|lease| *lease <= now.0)
                };
                for id in self.database.keys().filter(is_due).cloned().collect::<Vec<_>>() {
                    self.go_on(&id);
                }
            }
            Event::Wanted(id) => {
                let (cents, _) = self.wanted[&id];
                let new = PayOut::new(
                    id.clone(),
                    "alice".to_owned(),
                    Amount::from_minor(cents, usd()),
                    usd(),
                    "ba_1".to_owned(),
                    now,
                );
                self.database.entry(id.clone()).or_insert(new);
                if now.0 < HEALED + DAY {
                    self.schedule(DAY, Event::Wanted(id));
                }
            }
            Event::Request { id, action, answers } => {
                let input = self.answer(&id, &action);
                if let Some(process) = answers {
                    self.schedule(50, Event::Input { id, input, process: Some(process) });
                }
            }
            Event::Input { process: Some(process), .. } if process != self.process => {}
            Event::Input { id, input, process } => {
                if let Some(pay_out) = self.database.get_mut(&id) {
                    pay_out.handle(now, input);
                    if process.is_some() {
                        self.go_on(&id);
                    }
                } else if let Input::Report(report) = input {
                    self.database.insert(id, PayOut::of_report(report, now));
                }
            }
            Event::Provider(index, state) => {
                self.sent[index].state = state;
                self.webhook(index);
                if state == ProviderState::Paid && self.wanted[&self.sent[index].id].1 == Bank::Returns {
                    let after = self.random.random_range(0..5 * DAY);
                    self.schedule(after, Event::Provider(index, ProviderState::Failed));
                }
            }
            Event::Restore => {
                self.process += 1;
                self.database = self.backup.clone();
                self.leases.clear();
                // A process that starts reads what the provider has done since.
                for index in 0..self.sent.len() {
                    let report = self.report(index);
                    let id = report.id.clone();
                    match self.database.get_mut(&id) {
                        Some(pay_out) => pay_out.handle(now, Input::Report(report)),
                        None => drop(self.database.insert(id, PayOut::of_report(report, now))),
                    }
                }
            }
            Event::Operator => {
                for pay_out in self.database.values_mut().filter(|pay_out| pay_out.progress.stopped.is_some())
                {
                    pay_out.resume(now);
                }
                self.schedule(6 * HOUR, Event::Operator);
            }
        }
        if now.0 < HEALED && self.random.random_bool(0.02) {
            self.backup = self.database.clone();
        }
        self.schedule_tick();
    }

    /// What the executor does with a pay-out: plan, store, send.
    fn go_on(&mut self, id: &str) {
        let now = self.now;
        let pay_out = self.database.get_mut(id).unwrap();
        let Some(action) = pay_out.plan(now) else {
            assert!(pay_out.progress.due.is_none_or(|due| due > now), "it turns in circles: {pay_out:#?}");
            self.leases.remove(id);
            return;
        };
        self.leases.insert(id.to_owned(), now.0 + LEASE);
        let request = |answers| Event::Request { id: id.to_owned(), action: action.clone(), answers };
        let process = Some(self.process);
        let input = Input::Unanswered { reason: "timeout".to_owned(), wait: None };
        let unanswered = Event::Input { id: id.to_owned(), input, process };
        match self.random.random_range(0..100) {
            _ if now.0 >= HEALED => self.schedule(50, request(process)),
            // The request is lost, or comes much later.
            0..6 => self.schedule(TIMEOUT, unanswered),
            6..12 => {
                let delay = self.random.random_range(0..HOUR / 2);
                self.schedule(delay, request(None));
                self.schedule(TIMEOUT, unanswered);
            }
            // The answer is lost.
            12..20 => {
                self.schedule(50, request(None));
                self.schedule(TIMEOUT, unanswered);
            }
            // The process is killed: before it sends, or before it has the answer.
            20..23 => {}
            23..26 => self.schedule(50, request(None)),
            // The network repeats it.
            26..30 => {
                self.schedule(50, request(process));
                let delay = self.random.random_range(0..HOUR / 2);
                self.schedule(delay, request(None));
            }
            _ => self.schedule(50, request(process)),
        }
    }

    fn hold_of(&self, id: &str) -> Input {
        match self.holds[id] {
            (Some(state), at) => Input::Hold(state, at),
            (None, _) => Input::NotHeld("no funds".to_owned()),
        }
    }

    fn end_hold(&mut self, id: &str, end: HoldState) -> Input {
        let hold = self.holds.get_mut(id).unwrap();
        if hold.0 == Some(HoldState::Held) {
            hold.0 = Some(end);
            if end == HoldState::Released {
                self.available += self.wanted[id].0;
            }
        }
        self.hold_of(id)
    }

    fn answer(&mut self, id: &str, action: &Action) -> Input {
        if self.fails(0.03) {
            return Input::Unanswered { reason: "503".to_owned(), wait: Some(Duration::from_secs(1)) };
        }
        let (now, (cents, bank)) = (self.now, self.wanted[id]);
        match action {
            Action::Hold => {
                if !self.holds.contains_key(id) {
                    let state = (cents <= self.available).then_some(HoldState::Held);
                    self.available -= if state.is_some() { cents } else { 0 };
                    self.holds.insert(id.to_owned(), (state, now));
                }
                self.hold_of(id)
            }
            Action::Post => self.end_hold(id, HoldState::Posted),
            Action::Release => self.end_hold(id, HoldState::Released),
            Action::Return { transaction_id } => {
                let known = self.returned.entry(transaction_id.clone()).or_insert_with(|| {
                    self.available += cents;
                    id.to_owned()
                });
                assert_eq!(known, id);
                Input::Returned
            }
            Action::Find => {
                // The list begins with the time that is asked for.
                let since = self.database.get(id).map_or(now, |pay_out| pay_out.since);
                let is_it = |sent: &Sent| sent.id == id && sent.created_at.0 >= since.0 - CLOCK_DIFFERENCE;
                self.sent
                    .iter()
                    .position(is_it)
                    .map_or(Input::Unknown, |index| Input::Report(self.report(index)))
            }
            Action::AskBalance => {
                let (enough, is_pending) = (Amount::from_minor(cents, usd()), self.fails(0.5));
                let (available, pending) =
                    if is_pending { (Amount::ZERO, enough) } else { (enough, Amount::ZERO) };
                Input::Balance(Some(vec![payments::pay_out::Funds { source: None, available, pending }]))
            }
            Action::Ask { token } => {
                Input::Report(self.report(token.strip_prefix("po_").unwrap().parse().unwrap()))
            }
            Action::Send { key } => {
                if bank == Bank::Refuses {
                    return Input::SendRefused("no such account".to_owned());
                }
                let key = (id.to_owned(), *key);
                if let Some((_, first)) = self.keys.get(&key).filter(|(at, _)| now.0 - at < DAY) {
                    return first
                        .clone()
                        .map_or_else(|error| error, |index| Input::Report(self.report(index)));
                }
                let error = |lacks_funds| {
                    if lacks_funds {
                        Input::LacksFunds("too low".to_owned())
                    } else {
                        Input::KeySpent("an error".to_owned())
                    }
                };
                if self.fails(0.25) {
                    // The balance is too low, or the provider fails before it has done anything.
                    let error = error(self.random.random_bool(0.5));
                    self.keys.insert(key, (now.0, Err(error.clone())));
                    return error;
                }
                assert_eq!(self.holds[id].0, Some(HoldState::Held), "it pays what is not withheld");
                assert!(self.sent.iter().all(|sent| sent.id != id), "{id} is paid twice");
                let (id, state) = (id.to_owned(), ProviderState::Pending);
                self.sent.push(Sent { id, state, cents, created_at: now });
                let index = self.sent.len() - 1;
                // It may also fail after it has done the work.
                let first = if self.fails(0.15) { Err(error(false)) } else { Ok(index) };
                self.keys.insert(key, (now.0, first.clone()));
                let end = if bank == Bank::Fails { ProviderState::Failed } else { ProviderState::Paid };
                let after = self.random.random_range(0..4 * DAY);
                self.schedule(after, Event::Provider(index, end));
                first.map_or_else(|error| error, |index| Input::Report(self.report(index)))
            }
            Action::ListReversals | Action::SendReversal { .. } | Action::CreditReversal { .. } => {
                unreachable!("nothing is reversed here")
            }
        }
    }

    fn report(&self, index: usize) -> PayOutReport {
        let Sent { id, state, cents, created_at, .. } = &self.sent[index];
        PayOutReport {
            id: id.clone(),
            account: "alice".to_owned(),
            token: format!("po_{index}"),
            state: *state,
            reason: None,
            amount: Amount::from_minor(*cents, usd()),
            currency: usd(),
            reversed: Amount::ZERO,
            destination: "ba_1".to_owned(),
            created_at: *created_at,
        }
    }

    /// Webhooks are lost, repeated and late, so they come in any order.
    fn webhook(&mut self, index: usize) {
        let report = self.report(index);
        while !self.fails(0.25) {
            let delay = if self.fails(0.3) { self.random.random_range(0..DAY) } else { 100 };
            let input = Input::Report(report.clone());
            self.schedule(delay, Event::Input { id: report.id.clone(), input, process: None });
            if !self.fails(0.3) {
                break;
            }
        }
    }

    fn check(&self) {
        let mut left = BALANCE;
        for (id, (cents, bank)) in &self.wanted {
            let pay_out = &self.database[id];
            assert!(pay_out.progress.stopped.is_none(), "{pay_out:#?}");
            assert!(pay_out.progress.due.is_none(), "{id} is not finished: {pay_out:#?}");
            let sent: Vec<&Sent> = self.sent.iter().filter(|sent| sent.id == *id).collect();
            let expected = match (sent.first(), bank) {
                (None, Bank::Refuses) if self.holds[id].0.is_some() => PayOutStatus::Failed,
                (None, _) => PayOutStatus::Refused,
                (Some(_), Bank::Takes) => PayOutStatus::Paid,
                // It may have failed before the wallet learned that it was paid.
                (Some(_), Bank::Returns) if pay_out.status() == PayOutStatus::Failed => PayOutStatus::Failed,
                (Some(_), Bank::Returns) => PayOutStatus::Returned,
                (Some(_), _) => PayOutStatus::Failed,
            };
            assert_eq!(pay_out.status(), expected, "{pay_out:#?}");
            left -= if expected == PayOutStatus::Paid { *cents } else { 0 };
        }
        assert_eq!(self.available, left, "money is lost: {:#?}", self.database);
    }
}

#[test]
fn nothing_is_paid_twice_and_no_money_is_lost_whatever_fails() {
    let mut statuses = BTreeMap::<&str, u32>::new();
    let seeds = std::env::var("PAY_OUT_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    for seed in 0..seeds {
        let mut world = World::new(seed);
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            world.run();
            world.check();
        }));
        assert!(result.is_ok(), "seed {seed}");
        for pay_out in world.database.values() {
            let names = PayOutStatus::NAMES;
            let name = names.iter().find(|(status, _)| *status == pay_out.status()).unwrap().1;
            *statuses.entry(name).or_default() += 1;
        }
    }
    for name in ["PAID", "FAILED", "RETURNED", "REFUSED"] {
        assert!(statuses.get(name).is_some_and(|count| *count > 0), "{statuses:?}");
    }
    assert!(statuses["PAID"] > statuses["FAILED"], "{statuses:?}");
}

#[test]
fn a_pay_out_that_is_given_up_releases_its_money_once_the_provider_does_not_know_it() {
    let now = Time(START);
    let amount = Amount::from_minor(100, usd());
    let mut pay_out = PayOut::new("p".into(), "alice".into(), amount, usd(), "ba_1".into(), now);
    pay_out.handle(now, Input::Hold(HoldState::Held, now));
    pay_out.handle(now, Input::Refused("no permission".to_owned()));
    assert!(pay_out.plan(now).is_none() && pay_out.progress.stopped.is_some());
    pay_out.give_up(now);
    assert_eq!(pay_out.plan(now), Some(Action::Find));
    pay_out.handle(now, Input::Unknown);
    assert_eq!(pay_out.plan(now), Some(Action::Release));
    pay_out.handle(now, Input::Hold(HoldState::Released, now));
    assert_eq!((pay_out.plan(now), pay_out.status()), (None, PayOutStatus::Failed));
}

#[test]
fn money_is_released_only_when_no_earlier_request_can_arrive_any_more() {
    let now = Time(START);
    let amount = Amount::from_minor(100, usd());
    let mut pay_out = PayOut::new("p".into(), "alice".into(), amount, usd(), "ba_1".into(), now);
    assert_eq!(pay_out.plan(now), Some(Action::Hold));
    pay_out.handle(now, Input::Hold(HoldState::Held, now));
    let unanswered = || Input::Unanswered { reason: "timeout".to_owned(), wait: None };
    let mut later = now;
    for is_answered in [false, true] {
        assert_eq!(pay_out.plan(later), Some(Action::Find));
        pay_out.handle(later, Input::Unknown);
        assert!(matches!(pay_out.plan(later), Some(Action::Send { .. })));
        pay_out.handle(later, if is_answered { Input::SendRefused("no".to_owned()) } else { unanswered() });
        later = pay_out.progress.due.unwrap();
    }
    assert_eq!(pay_out.plan(later), Some(Action::Find));
    pay_out.handle(later, Input::Unknown);
    assert_eq!(pay_out.plan(later), None);
    let certain = pay_out.progress.due.unwrap();
    assert!(certain.since(later) >= Duration::from_secs(3500), "{certain}");
    assert_eq!(pay_out.plan(certain), Some(Action::Find));
    pay_out.handle(certain, Input::Unknown);
    assert_eq!(pay_out.plan(certain), Some(Action::Release));
}

#[test]
fn the_pauses_grow_although_the_question_before_each_attempt_is_answered() {
    let (mut now, amount) = (Time(START), Amount::from_minor(100, usd()));
    let mut pay_out = PayOut::new("p".into(), "alice".into(), amount, usd(), "acct_1".into(), now);
    pay_out.handle(now, Input::Hold(HoldState::Held, now));
    let mut keys = Vec::new();
    // The balance seems sufficient, and every transfer is rejected all the same.
    let funds = payments::pay_out::Funds { source: None, available: amount, pending: Amount::ZERO };
    while let Some(due) = pay_out.progress.due {
        now = due;
        let input = match pay_out.plan(now) {
            Some(Action::Find) => Input::Unknown,
            Some(Action::AskBalance) => Input::Balance(Some(vec![funds.clone()])),
            Some(Action::Send { key }) => {
                keys.push(key);
                Input::LacksFunds("the balance is too low".to_owned())
            }
            other => panic!("{other:?}"),
        };
        pay_out.handle(now, input);
    }
    assert_eq!(keys, (0..11).collect::<Vec<_>>());
    assert!((15 * HOUR..21 * HOUR).contains(&(now.0 - START)), "{now}");
    assert!(pay_out.progress.stopped.unwrap().contains("balance"));
}

#[test]
fn a_send_that_was_not_made_leaves_an_earlier_attempt_unknown() {
    let (now, euro) = (Time(0), Currency::from_code("EUR").unwrap());
    let amount = Amount::from_minor(100, euro);
    let mut pay_out = PayOut::new("p-1".into(), "alice".into(), amount, euro, "acct_1".into(), now);
    pay_out.handle(now, Input::Hold(HoldState::Held, now));
    for _ in 0..2 {
        pay_out.handle(now, Input::Unknown);
        assert_eq!(pay_out.plan(now), Some(Action::Send { key: 0 }));
    }
    let not_sent = Input::NotSent { planned: pay_out.sending.clone(), reason: "busy".into(), wait: None };
    // The executor stores an input again if the database does not confirm the commit.
    for _ in 0..2 {
        pay_out.handle(now, not_sent.clone());
        assert_eq!(pay_out.sending.open_requests, 1);
    }
}

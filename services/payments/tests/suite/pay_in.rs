//! Pay-in under simulated faults. Everything that can be lost, repeated, delayed or killed is; at the end no buyer has
//! paid twice, no money is lost, and nothing is stuck without an alert.

use payments::money::{Amount, Currency};
use payments::pay_in::{
    Action, Checkout, Commission, Input, Order, OrderStatus, RefundReport, RefundState, SessionReport,
    SessionState,
};
use payments::time::Time;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const SECOND: i64 = 1000;
const HOUR: i64 = 3600 * SECOND;
const DAY: i64 = 24 * HOUR;
const START: i64 = 1_798_000_000_000;
/// From here on nothing fails any more.
const HEALED: i64 = START + 4 * DAY;
const END: i64 = START + 30 * DAY;
const LEASE: i64 = 60 * SECOND;
/// Each is a world of its own, with six checkouts. `PAY_IN_SEEDS` asks for more of them.
const SEEDS: u64 = 300;
const TIMEOUT: i64 = 20 * SECOND;

fn usd() -> Currency {
    Currency::from_code("USD").unwrap()
}

fn new_checkout(id: &str, amounts: &[i64], now: Time) -> Checkout {
    let order = |(index, cents): (usize, &i64)| {
        Order::new(format!("{id}-{index}"), format!("seller-{id}-{index}"), Amount::from_minor(*cents, usd()))
    };
    let orders = amounts.iter().enumerate().map(order).collect();
    Checkout::new(id.to_owned(), usd(), orders, now, now.after(Duration::from_secs(36 * 3600)))
}

/// A page at the provider.
struct Page {
    checkout: String,
    number: u32,
    state: SessionState,
    amount: Amount,
    expires_at: Time,
    /// The service has known its address, so that a buyer may have it.
    is_shown: bool,
}

impl Page {
    fn report(&self, index: usize) -> SessionReport {
        SessionReport {
            token: format!("cs_{index}"),
            number: Some(self.number),
            state: self.state,
            url: Some(format!("https://provider/{index}")),
            payment: (self.state == SessionState::Paid).then(|| format!("pi_{index}")),
            is_own: true,
            amount: Some((self.amount, usd())),
        }
    }
}

struct ProviderRefund {
    reference: Option<String>,
    order: Option<String>,
    created_at: Time,
    page: usize,
    amount: Amount,
    state: RefundState,
}

#[derive(Clone)]
enum Event {
    /// The executor looks for what is due.
    Tick,
    /// A request arrives. `answers` is the process that waits for it.
    Request { checkout: String, action: Action, answers: Option<u32> },
    /// An answer or a webhook arrives.
    Input { checkout: String, input: Input, process: Option<u32> },
    /// A buyer does something at a page.
    Buyer { page: usize, choice: SessionState },
    /// The bank decides a refund.
    Refund(usize),
    /// Support refunds a part of a page's payment in the provider's dashboard.
    Dashboard(usize),
    /// The shop returns money. It repeats the request, since it may have been lost.
    RefundWanted { checkout: String, cents: i64 },
    /// An older backup of the database is restored.
    Restore,
    /// An operator looks at what is stopped.
    Operator,
}

struct World {
    now: Time,
    random: SmallRng,
    events: BTreeMap<(i64, u64), Event>,
    next_event: u64,
    next_tick: Option<i64>,
    database: BTreeMap<String, Checkout>,
    backup: BTreeMap<String, Checkout>,
    leases: BTreeMap<String, i64>,
    process: u32,
    pages: Vec<Page>,
    /// The provider's idempotency keys.
    keys: BTreeMap<String, (i64, usize)>,
    refund_keys: BTreeMap<(String, u32), (i64, Input)>,
    refunds: Vec<ProviderRefund>,
    /// Reports of refunds that wait in the database until their checkout is decided.
    waiting: Vec<(String, RefundReport)>,
    /// The wallet: transfers by their id.
    transfers: BTreeMap<String, (String, Amount)>,
    refused: BTreeSet<String>,
    /// Money that sellers have returned, by order; below zero if they got it back.
    debits: BTreeMap<String, (String, Amount)>,
    closed_sellers: BTreeSet<String>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            now: Time(START),
            random: SmallRng::seed_from_u64(seed),
            events: BTreeMap::new(),
            next_event: 0,
            next_tick: None,
            database: BTreeMap::new(),
            backup: BTreeMap::new(),
            leases: BTreeMap::new(),
            process: 0,
            pages: Vec::new(),
            keys: BTreeMap::new(),
            refund_keys: BTreeMap::new(),
            refunds: Vec::new(),
            waiting: Vec::new(),
            transfers: BTreeMap::new(),
            refused: BTreeSet::new(),
            debits: BTreeMap::new(),
            closed_sellers: BTreeSet::new(),
        };
        for number in 0..6 {
            let id = format!("c{number}");
            let amounts: Vec<i64> =
                (0..world.random.random_range(1..=3)).map(|_| world.random.random_range(1..10_000)).collect();
            let checkout = new_checkout(&id, &amounts, world.now);
            if world.chance(0.15) {
                world.closed_sellers.insert(checkout.orders[0].seller.clone());
            }
            if world.chance(0.3) {
                let cents = world.random.random_range(1..5_000);
                let at = world.random.random_range(0..3 * DAY);
                world.schedule(at, Event::RefundWanted { checkout: id.clone(), cents });
            }
            world.database.insert(id, checkout);
        }
        world.backup = world.database.clone();
        world.schedule(0, Event::Tick);
        world.schedule(HEALED - START, Event::Operator);
        if world.chance(0.3) {
            let at = world.random.random_range(0..2 * DAY);
            world.schedule(at, Event::Restore);
        }
        world
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.random.random_bool(probability)
    }

    /// Whether a fault happens.
    fn fails(&mut self, probability: f64) -> bool {
        self.chance(probability) && self.now.0 < HEALED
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

    /// The executor comes when the next checkout is due and no other process works at it.
    fn schedule_tick(&mut self) {
        let due = |(id, checkout): (&String, &Checkout)| {
            checkout.due.map(|due| due.0.max(self.leases.get(id).copied().unwrap_or_default()))
        };
        let Some(due) = self.database.iter().filter_map(due).min() else { return };
        let after = (due - self.now.0).max(SECOND);
        if self.next_tick.is_none_or(|tick| tick > self.now.0 + after) {
            self.next_tick = Some(self.now.0 + after);
            self.schedule(after, Event::Tick);
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Tick => {
                let now = self.now.0;
                let is_due = |id: &&String| {
                    let due = self.database[*id].due.is_some_and(|due| due.0 <= now);
                    due && self.leases.get(*id).is_none_or(|lease| *lease <= now)
                };
                for id in self.database.keys().filter(is_due).cloned().collect::<Vec<_>>() {
                    self.go_on(&id);
                }
                self.next_tick = None;
            }
            Event::Request { checkout, action, answers } => {
                let input = self.answer(&checkout, &action);
                if let Some(process) = answers {
                    self.schedule(50, Event::Input { checkout, input, process: Some(process) });
                }
            }
            Event::Input { process: Some(process), .. } if process != self.process => {}
            Event::Input { checkout, input, process } => {
                self.deliver(&checkout, input);
                if process.is_some() {
                    self.go_on(&checkout);
                }
            }
            Event::Buyer { page, choice } => self.buyer(page, choice),
            Event::Refund(index) => {
                let has_failed = self.chance(0.3);
                self.refunds[index].state = if has_failed { RefundState::Failed } else { RefundState::Done };
                self.announce_refund(index);
            }
            Event::Dashboard(page) => {
                let amount =
                    Amount::from_minor(self.random.random_range(1..8_000), usd()).min(self.left_of(page));
                if !amount.is_zero() {
                    let index = self.add_refund(page, amount, None, None);
                    self.announce_refund(index);
                }
            }
            Event::RefundWanted { checkout: id, cents } => {
                let now = self.now;
                let checkout = self.database.get_mut(&id).unwrap();
                let order = checkout.orders[0].id.clone();
                let _ = checkout.request_refund("r-1", &order, Some(Amount::from_minor(cents, usd())), now);
                if now.0 < END - 18 * DAY {
                    self.schedule(DAY, Event::RefundWanted { checkout: id, cents });
                }
            }
            Event::Restore => {
                self.process += 1;
                self.database = self.backup.clone();
                self.leases.clear();
                // A process that starts reads what the provider has done since.
                for index in 0..self.pages.len() {
                    let (id, report) = (self.pages[index].checkout.clone(), self.pages[index].report(index));
                    self.deliver(&id, Input::Session(report));
                }
                self.waiting.clear();
                self.list_refunds();
            }
            Event::Operator => {
                self.list_refunds();
                for id in self.database.keys().cloned().collect::<Vec<_>>() {
                    let now = self.now;
                    let gives_up = self.chance(0.5);
                    let reopens = self.chance(0.5);
                    let checkout = self.database.get_mut(&id).unwrap();
                    if checkout.stopped.is_none() {
                        continue;
                    }
                    assert!(checkout.alert(now).is_some());
                    if reopens {
                        self.closed_sellers.remove(&checkout.orders[0].seller);
                    }
                    if !(gives_up && checkout.give_up(now).is_ok()) {
                        checkout.resume(now);
                    }
                }
                self.schedule(6 * HOUR, Event::Operator);
            }
        }
        if self.now.0 < HEALED && self.chance(0.02) {
            self.backup = self.database.clone();
        }
        self.schedule_tick();
    }

    fn deliver(&mut self, id: &str, input: Input) {
        let checkout = self.database.get_mut(id).unwrap();
        match input {
            Input::Refund(report) if !checkout.knows_refund(&report) => {
                self.waiting.push((id.to_owned(), report));
                checkout.wake(self.now);
            }
            input => checkout.handle(self.now, input),
        }
        if let Some(page) = checkout.page().and_then(|url| url.rsplit('/').next()) {
            self.pages[page.parse::<usize>().unwrap()].is_shown = true;
        }
    }

    /// What the service reads at its start and every hour.
    fn list_refunds(&mut self) {
        for index in 0..self.refunds.len() {
            let id = self.pages[self.refunds[index].page].checkout.clone();
            self.deliver(&id, self.refund_report(index));
        }
    }

    /// What the executor does with a checkout: plan, store, send.
    fn go_on(&mut self, id: &str) {
        let now = self.now;
        let checkout = self.database.get_mut(id).unwrap();
        let is_known = |report: &RefundReport| {
            checkout.sessions.iter().any(|page| page.payment.as_ref() == Some(&report.payment))
        };
        let is_ready = |(of, report): &mut (String, RefundReport)| {
            of == id && checkout.takes_new_refunds() && is_known(report)
        };
        let mut ready: Vec<_> = self.waiting.extract_if(.., is_ready).collect();
        ready.sort_by_key(|(_, report)| report.created_at);
        for (_, report) in ready {
            checkout.handle(now, Input::Refund(report));
        }
        let Some(action) = checkout.plan(now) else {
            let is_stuck = !checkout.is_decided() && checkout.due.is_none() && checkout.stopped.is_none();
            assert!(!is_stuck, "nothing would go on: {checkout:#?}");
            assert!(checkout.due.is_none_or(|due| due > now), "it turns in circles: {checkout:#?}");
            self.leases.remove(id);
            return;
        };
        self.leases.insert(id.to_owned(), now.0 + LEASE);
        let checkout = id.to_owned();
        let request =
            |answers| Event::Request { checkout: checkout.clone(), action: action.clone(), answers };
        let reason = "timeout".to_owned();
        let process = Some(self.process);
        let unanswered = Event::Input {
            checkout: checkout.clone(),
            input: Input::Unanswered { reason, wait: None },
            process,
        };
        match self.random.random_range(0..100) {
            _ if now.0 >= HEALED => self.schedule(50, request(process)),
            // The request is lost, or comes much later.
            0..5 => self.schedule(TIMEOUT, unanswered),
            5..10 => {
                let delay = self.random.random_range(0..HOUR / 2);
                self.schedule(delay, request(None));
                self.schedule(TIMEOUT, unanswered);
            }
            // The answer is lost.
            10..16 => {
                self.schedule(50, request(None));
                self.schedule(TIMEOUT, unanswered);
            }
            // The process is killed: before it sends, or before it has the answer.
            16..18 => {}
            18..21 => self.schedule(50, request(None)),
            // The network repeats it.
            21..24 => {
                self.schedule(50, request(process));
                let delay = self.random.random_range(0..HOUR / 2);
                self.schedule(delay, request(None));
            }
            _ => self.schedule(50, request(process)),
        }
    }

    fn answer(&mut self, id: &str, action: &Action) -> Input {
        if self.fails(0.03) {
            return Input::Unanswered { reason: "503".to_owned(), wait: Some(Duration::from_secs(1)) };
        }
        let now = self.now;
        let page_of = |token: &str| token.strip_prefix("cs_").unwrap().parse::<usize>().unwrap();
        match action {
            Action::OpenSession { number, key, expires_at } => {
                let known = self.keys.get(key).filter(|(at, _)| now.0 - at < DAY).map(|(_, page)| *page);
                let page = known.unwrap_or_else(|| self.open_page(id, *number, key, *expires_at));
                Input::Session(self.pages[page].report(page))
            }
            Action::AskSession { token, .. } => {
                let page = page_of(token);
                Input::Session(self.pages[page].report(page))
            }
            Action::ExpireSession { token, .. } => {
                let page = page_of(token);
                if self.pages[page].state == SessionState::Open {
                    self.change_page(page, SessionState::Expired);
                }
                Input::Session(self.pages[page].report(page))
            }
            Action::Credit { order, seller, amount, transaction_id } => {
                if let Some(transfer) = self.transfers.get(transaction_id) {
                    assert_eq!(transfer, &(order.clone(), *amount), "an id is used for another transfer");
                } else if self.refused.contains(transaction_id) || self.closed_sellers.contains(seller) {
                    self.refused.insert(transaction_id.clone());
                    let (order, transaction_id) = (order.clone(), transaction_id.clone());
                    return Input::CreditRefused { order, transaction_id, reason: "closed".to_owned() };
                }
                self.transfers.insert(transaction_id.clone(), (order.clone(), *amount));
                Input::Credited { order: order.clone(), held_before: None }
            }
            Action::Release { .. } | Action::ReleaseHold { .. } | Action::MarkRelease { .. } => {
                unreachable!("nothing is held back here")
            }
            Action::Debit { number, seller, amount, transaction_id } => {
                let order =
                    self.database[id].orders.iter().find(|order| order.seller == *seller).unwrap().id.clone();
                if !self.debits.contains_key(transaction_id) {
                    if self.refused.contains(transaction_id) || self.chance(0.2) {
                        self.refused.insert(transaction_id.clone());
                        return Input::DebitRefused(*number, "no funds".to_owned());
                    }
                    self.debits.insert(transaction_id.clone(), (order.clone(), *amount));
                }
                assert_eq!(self.debits[transaction_id].0, order);
                Input::Debited(*number)
            }
            Action::Repay { number, seller, amount, transaction_id } => {
                let order = seller.strip_prefix("seller-").unwrap().to_owned();
                self.debits.entry(transaction_id.clone()).or_insert((order, -*amount));
                Input::Repaid(*number)
            }
            Action::FindRefund { number, reference, token, .. } => {
                let is_it = |index: &usize| match token {
                    Some(token) => *token == format!("re_{index}"),
                    None => self.refunds[*index].reference.as_ref() == Some(reference),
                };
                (0..self.refunds.len())
                    .find(is_it)
                    .map_or(Input::NoRefund(*number), |index| self.refund_report(index))
            }
            Action::SendRefund { number, payment, amount, reference, key } => {
                let Some(refund) = self.database[id]
                    .refunds
                    .iter()
                    .find(|refund| refund.reference(id) == *reference)
                    .cloned()
                else {
                    return Input::Unanswered { reason: "its process has ended".to_owned(), wait: None };
                };
                if self.debits.contains_key(&refund.repayment_id(id)) {
                    return Input::RefundRefused(*number, "it has failed before".to_owned());
                }
                let key = (reference.clone(), *key);
                if let Some((_, first)) = self.refund_keys.get(&key).filter(|(at, _)| now.0 - at < DAY) {
                    return first.clone();
                }
                let page: usize = payment.strip_prefix("pi_").unwrap().parse().unwrap();
                let amount = amount.unwrap_or(self.pages[page].amount);
                let error = |had_no_effect| Input::RefundKeySpent {
                    number: *number,
                    reason: "an error".to_owned(),
                    had_no_effect,
                };
                let first = if amount > self.left_of(page) || self.chance(0.1) {
                    Input::RefundRefused(*number, "not refundable".to_owned())
                } else if self.fails(0.2) {
                    error(self.chance(0.5))
                } else {
                    assert!(
                        self.refunds.iter().all(|made| made.reference.as_ref() != Some(reference)),
                        "{reference} is made twice"
                    );
                    let index = self.add_refund(page, amount, Some(reference.clone()), refund.order);
                    // The provider may fail after it has done the work.
                    if self.fails(0.15) { error(false) } else { self.refund_report(index) }
                };
                self.refund_keys.insert(key, (now.0, first.clone()));
                first
            }
        }
    }

    /// What the provider can still refund of a page.
    fn left_of(&self, page: usize) -> Amount {
        let made =
            self.refunds.iter().filter(|refund| refund.page == page && refund.state != RefundState::Failed);
        self.pages[page].amount - made.map(|refund| refund.amount).sum()
    }

    fn add_refund(
        &mut self,
        page: usize,
        amount: Amount,
        reference: Option<String>,
        order: Option<String>,
    ) -> usize {
        let state = if self.chance(0.5) { RefundState::Done } else { RefundState::Pending };
        self.refunds.push(ProviderRefund { reference, order, created_at: self.now, page, amount, state });
        // A bank may also return a refund that was done.
        let (index, delay) = (self.refunds.len() - 1, self.random.random_range(0..3 * DAY));
        self.schedule(delay, Event::Refund(index));
        index
    }

    fn announce_refund(&mut self, index: usize) {
        let checkout = self.pages[self.refunds[index].page].checkout.clone();
        self.webhook(&checkout, &self.refund_report(index));
    }

    fn refund_report(&self, index: usize) -> Input {
        let ProviderRefund { reference, order, created_at, page, amount, state } = &self.refunds[index];
        Input::Refund(RefundReport {
            token: format!("re_{index}"),
            payment: format!("pi_{page}"),
            reference: reference.clone(),
            order: order.clone(),
            amount: Some(*amount),
            state: *state,
            failure: None,
            created_at: *created_at,
        })
    }

    fn open_page(&mut self, checkout: &str, number: u32, key: &str, expires_at: Time) -> usize {
        let amount = self.database[checkout].total();
        let page = self.pages.len();
        self.pages.push(Page {
            checkout: checkout.to_owned(),
            number,
            state: SessionState::Open,
            amount,
            expires_at,
            is_shown: false,
        });
        self.keys.insert(key.to_owned(), (self.now.0, page));
        let left = expires_at.0 - self.now.0;
        self.schedule(left.max(0), Event::Buyer { page, choice: SessionState::Expired });
        // Some buyers come at the last moment, some never.
        let delay =
            if self.chance(0.3) { left.max(1) - 1 } else { self.random.random_range(1..10 * 60 * SECOND) };
        match self.random.random_range(0..10) {
            0..6 => self.schedule(delay, Event::Buyer { page, choice: SessionState::Paid }),
            6..8 => self.schedule(delay, Event::Buyer { page, choice: SessionState::Processing }),
            8 => {
                let later = left.max(0) + self.random.random_range(0..2 * DAY);
                self.schedule(later, Event::Buyer { page, choice: SessionState::Paid });
            }
            _ => {
                let later = self.random.random_range(0..2 * DAY);
                let input = Input::PageWanted;
                self.schedule(later, Event::Input { checkout: checkout.to_owned(), input, process: None });
            }
        }
        page
    }

    fn buyer(&mut self, page: usize, choice: SessionState) {
        match (self.pages[page].state, choice) {
            (_, SessionState::Paid | SessionState::Processing) if !self.pages[page].is_shown => return,
            (SessionState::Open, SessionState::Processing) => {
                let result = if self.chance(0.7) { SessionState::Paid } else { SessionState::Expired };
                let delay = self.random.random_range(0..5 * DAY);
                self.schedule(delay, Event::Buyer { page, choice: result });
            }
            (SessionState::Open, SessionState::Expired) if self.now < self.pages[page].expires_at => return,
            (SessionState::Open, _) => {}
            // A bank confirms a payment after the provider has closed the page.
            (SessionState::Expired, SessionState::Paid) => {}
            // The end of the page does not end a payment in progress.
            (SessionState::Processing, SessionState::Expired) if self.now == self.pages[page].expires_at => {
                return;
            }
            (SessionState::Processing, SessionState::Paid | SessionState::Expired) => {}
            _ => return,
        }
        self.change_page(page, choice);
        if choice == SessionState::Paid && self.chance(0.2) {
            let delay = self.random.random_range(0..2 * DAY);
            self.schedule(delay, Event::Dashboard(page));
        }
    }

    fn change_page(&mut self, page: usize, state: SessionState) {
        self.pages[page].state = state;
        let (checkout, report) = (self.pages[page].checkout.clone(), self.pages[page].report(page));
        self.webhook(&checkout, &Input::Session(report));
    }

    /// Webhooks are lost, repeated and late, so they come in any order.
    fn webhook(&mut self, checkout: &str, input: &Input) {
        while !self.fails(0.2) {
            let delay = if self.fails(0.3) { self.random.random_range(0..DAY) } else { 100 };
            self.schedule(
                delay,
                Event::Input { checkout: checkout.to_owned(), input: input.clone(), process: None },
            );
            if !self.fails(0.3) {
                break;
            }
        }
    }

    fn check(&self) {
        for (id, checkout) in &self.database {
            assert!(checkout.is_finished(), "{id} is not finished: {checkout:#?}");
            let pages = || self.pages.iter().enumerate().filter(|(_, page)| page.checkout == *id);
            let paid: Amount = pages()
                .filter(|(_, page)| page.state == SessionState::Paid)
                .map(|(_, page)| page.amount)
                .sum();
            let is_returned = |refund: &&ProviderRefund| {
                refund.state == RefundState::Done && self.pages[refund.page].checkout == *id
            };
            let returned: Amount = self.refunds.iter().filter(is_returned).map(|refund| refund.amount).sum();
            let mut credited = Amount::ZERO;
            for order in &checkout.orders {
                let transfers: Vec<_> = self.transfers.values().filter(|(to, _)| *to == order.id).collect();
                let expected = usize::from(order.status == OrderStatus::Success);
                assert_eq!(transfers.len(), expected, "{}: {checkout:#?}", order.id);
                credited += transfers.iter().map(|(_, amount)| *amount).sum();
                let debits = self.debits.values().filter(|(from, _)| *from == order.id);
                credited += -debits.map(|(_, amount)| *amount).sum::<Amount>();
            }
            let owed = checkout
                .refunds
                .iter()
                .filter(|refund| refund.is_owed)
                .map(|refund| checkout.amount_of(refund));
            assert_eq!(paid - returned, credited - owed.sum() + checkout.unclaimed(), "{id}: {checkout:#?}");
            assert!(
                pages().all(|(_, page)| page.state != SessionState::Open),
                "somebody could still pay {id}"
            );
        }
    }
}

#[test]
fn no_buyer_pays_twice_and_no_money_is_lost_whatever_fails() {
    let (mut paid, mut failed, mut refunds) = (0, 0, BTreeSet::new());
    let seeds = std::env::var("PAY_IN_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    // Seed 1917 has a dashboard refund that arrives after another refund has ended with failed attempts.
    for seed in (0..seeds).chain([1917]) {
        let mut world = World::new(seed);
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            world.run();
            world.check();
        }));
        assert!(result.is_ok(), "seed {seed}");
        for order in world.database.values().flat_map(|checkout| &checkout.orders) {
            *if order.status == OrderStatus::Success { &mut paid } else { &mut failed } += 1;
        }
        for refund in world.database.values().flat_map(|checkout| &checkout.refunds) {
            refunds.insert((
                refund.state == RefundState::Failed,
                refund.order.is_some(),
                refund.name.starts_with("re_"),
            ));
        }
    }
    // The faults leave most payments whole, and the rare ways are taken too.
    assert!(
        paid > failed && failed > 0 && refunds.len() == 8,
        "{paid} paid, {failed} failed, refunds: {refunds:?}"
    );
}

#[test]
fn a_payment_that_the_wallet_refuses_goes_back_to_the_buyer_if_it_is_given_up() {
    let now = Time(START);
    let mut checkout = new_checkout("c", &[100, 200], now);
    let Some(Action::OpenSession { number, .. }) = checkout.plan(now) else { panic!("a page is opened") };
    let report = SessionReport {
        token: "cs".to_owned(),
        number: Some(number),
        state: SessionState::Paid,
        url: None,
        payment: Some("pi".to_owned()),
        is_own: true,
        amount: Some((checkout.total(), usd())),
    };
    checkout.handle(now, Input::Session(report));
    let Some(Action::Credit { order, .. }) = checkout.plan(now) else { panic!("the sellers get the money") };
    checkout.handle(now, Input::Credited { order, held_before: None });
    let Some(Action::Credit { order, transaction_id, .. }) = checkout.plan(now) else {
        panic!("so does the next")
    };
    assert!(checkout.clone().give_up(now).is_err(), "the transfer may have been done");
    checkout.handle(now, Input::CreditRefused { order, transaction_id, reason: "closed".to_owned() });
    assert!(checkout.alert(now).unwrap().contains("closed"));
    assert_eq!(checkout.plan(now), None);

    checkout.give_up(now).unwrap();
    let Some(Action::FindRefund { number, .. }) = checkout.plan(now) else {
        panic!("the provider is asked first")
    };
    checkout.handle(now, Input::NoRefund(number));
    let Some(Action::SendRefund { amount, .. }) = checkout.plan(now) else { panic!("the money goes back") };
    assert_eq!(amount, Some(Amount::from_minor(200, usd())));
    assert_eq!(
        checkout.orders.iter().map(|order| order.status).collect::<Vec<_>>(),
        [OrderStatus::Success, OrderStatus::Failed]
    );
}

#[test]
fn a_refused_seller_does_not_keep_others_from_their_money() {
    let now = Time(START);
    let mut checkout = new_checkout("c", &[100, 200, 300], now);
    let report = SessionReport {
        token: "cs".to_owned(),
        number: Some(1),
        state: SessionState::Paid,
        url: None,
        payment: Some("pi".to_owned()),
        is_own: true,
        amount: Some((checkout.total(), usd())),
    };
    checkout.handle(now, Input::Session(report));
    for is_refused in [true, false, true] {
        assert_eq!(checkout.stopped, None);
        let Some(Action::Credit { order, transaction_id, .. }) = checkout.plan(now) else {
            panic!("each seller is tried")
        };
        checkout.handle(
            now,
            if is_refused {
                Input::CreditRefused { order, transaction_id, reason: "closed".to_owned() }
            } else {
                Input::Credited { order, held_before: None }
            },
        );
    }
    assert!(checkout.stopped.is_some() && checkout.plan(now).is_none());
    // An operator has corrected the third account, and gives the first one up.
    checkout.resume(now);
    let Some(Action::Credit { order, transaction_id, .. }) = checkout.plan(now) else { panic!("again") };
    checkout.handle(now, Input::CreditRefused { order, transaction_id, reason: "closed".to_owned() });
    let Some(Action::Credit { order, .. }) = checkout.plan(now) else { panic!("the third one too") };
    checkout.handle(now, Input::Credited { order, held_before: None });
    assert!(checkout.plan(now).is_none() && checkout.stopped.is_some());
    checkout.give_up(now).unwrap();
    assert_eq!(checkout.refunds.last().unwrap().amount, Some(Amount::from_minor(100, usd())));
}

#[test]
fn refunds_return_the_commission_in_proportion_and_to_the_last_cent() {
    let now = Time(START);
    for parts in [&[1, 1, 1][..], &[50, 25, 24, 1], &[33, 33, 33, 1], &[100], &[7; 14]] {
        let mut checkout = new_checkout("c", &[100], now);
        let cents = |cents| Amount::from_minor(cents, usd());
        let commission = Commission { account: "market".to_owned(), amount: cents(3) };
        checkout.orders[0].commission = Some(commission);
        checkout.orders[0].status = OrderStatus::Success;
        checkout.accepted = Some(1);
        let mut returned = Amount::ZERO;
        for (index, part) in parts.iter().enumerate() {
            let name = format!("r-{index}");
            let refund = checkout.request_refund(&name, "c-0", Some(cents(*part)), now).unwrap();
            returned += refund.commission;
            let whole: i64 = parts[..=index].iter().sum();
            // Half a cent at the most beside the exact share.
            let difference = returned.to_minor(usd()).unwrap() * 100 - 3 * whole;
            assert!(difference.abs() <= 50, "{parts:?}: {difference}");
        }
        if parts.iter().sum::<i64>() == 100 {
            assert_eq!(returned, cents(3), "{parts:?}");
        }
    }
}

#[test]
fn a_provider_without_answers_is_asked_for_hours_and_then_an_operator_decides() {
    let mut now = Time(START);
    let mut checkout = new_checkout("c", &[100], now);
    let mut attempts = 0;
    while checkout.stopped.is_none() {
        now = checkout.due.unwrap();
        assert!(checkout.plan(now).is_some());
        checkout.handle(now, Input::Unanswered { reason: "timeout".to_owned(), wait: None });
        attempts += 1;
    }
    assert_eq!(attempts, 10);
    assert!(checkout.stopped.as_ref().unwrap().contains("timeout"));
    assert!((15 * HOUR..21 * HOUR).contains(&(now.0 - START)), "{now}");
    // The provider's webhook shows that it is back.
    let report = SessionReport {
        token: "cs".to_owned(),
        number: Some(1),
        state: SessionState::Open,
        url: None,
        payment: None,
        is_own: true,
        amount: None,
    };
    checkout.handle(now, Input::Session(report));
    assert!(checkout.stopped.is_none() && checkout.due.is_some());
}

#[test]
fn each_request_for_a_page_has_a_new_key_and_room_for_the_providers_clock() {
    for minutes in [31, 1440, 43_200] {
        let mut checkout = new_checkout("c", &[100], Time(START));
        checkout.pay_until = Time(START + minutes * 60 * SECOND);
        let mut keys = BTreeSet::new();
        for _ in 0..4 {
            let now = checkout.due.unwrap();
            let Some(Action::OpenSession { key, expires_at, .. }) = checkout.plan(now) else {
                panic!("a page")
            };
            assert!(keys.insert(key));
            for provider_ahead in [-300 * SECOND, 300 * SECOND] {
                assert!((HOUR / 2..=DAY).contains(&(expires_at.0 - now.0 - provider_ahead)), "{minutes}");
            }
            checkout.handle(now, Input::Unanswered { reason: "500".to_owned(), wait: None });
        }
    }
}

/// A checkout of two orders of 1.00, of which the first has reached its seller and the second was given up.
fn half_given_up(now: Time) -> Checkout {
    let mut checkout = new_checkout("c", &[100, 100], now);
    let page = Page {
        checkout: "c".to_owned(),
        number: 1,
        state: SessionState::Paid,
        amount: checkout.total(),
        expires_at: now,
        is_shown: true,
    };
    checkout.handle(now, Input::Session(page.report(0)));
    let Some(Action::Credit { order, .. }) = checkout.plan(now) else { panic!("the first seller") };
    checkout.handle(now, Input::Credited { order, held_before: None });
    let Some(Action::Credit { order, transaction_id, .. }) = checkout.plan(now) else {
        panic!("the second one")
    };
    checkout.handle(now, Input::CreditRefused { order, transaction_id, reason: "closed".to_owned() });
    checkout.give_up(now).unwrap();
    checkout
}

fn refund_of_100(reference: Option<&str>, state: RefundState) -> Input {
    Input::Refund(RefundReport {
        token: "re_1".to_owned(),
        payment: "pi_0".to_owned(),
        reference: reference.map(str::to_owned),
        order: None,
        amount: Some(Amount::from_minor(100, usd())),
        state,
        failure: None,
        created_at: Time(START),
    })
}

#[test]
fn a_seller_who_got_nothing_pays_nothing_in_a_dispute() {
    let (now, cents) = (Time(START), |cents| Amount::from_minor(cents, usd()));
    let mut checkout = half_given_up(now);
    checkout.handle(now, refund_of_100(Some("c/refund/given-up-1/0"), RefundState::Done));
    for (disputed, unowned) in [(100, 0), (200, 100)] {
        let shares = checkout.dispute_shares("pi_0", cents(disputed), now);
        let shares: Vec<_> =
            shares.iter().map(|(order, left)| (order.as_ref().map(|order| &*order.id), *left)).collect();
        assert_eq!(shares, [(Some("c-0"), cents(100)), (None, cents(unowned))]);
    }
}

#[test]
fn what_support_has_refunded_in_the_dashboard_is_not_refunded_again() {
    let now = Time(START);
    let mut checkout = half_given_up(now);
    checkout.handle(now, refund_of_100(None, RefundState::Done));
    assert!(matches!(checkout.plan(now), Some(Action::FindRefund { number: 1, .. })));
    checkout.handle(now, Input::NoRefund(1));
    assert_eq!(checkout.plan(now), None);
    assert!(checkout.is_finished() && checkout.unclaimed().is_zero() && checkout.refunded("c-0").is_zero());
}

#[test]
fn no_old_event_changes_a_failed_refund() {
    let (now, reference) = (Time(START), Some("c/refund/given-up-1/0"));
    let mut checkout = half_given_up(now);
    for state in [RefundState::Done, RefundState::Failed, RefundState::Done, RefundState::Pending] {
        checkout.handle(now, refund_of_100(reference, state));
    }
    checkout.give_up(now).unwrap();
    assert_eq!(
        (checkout.plan(now), checkout.refunds.len(), checkout.refunds[0].state),
        (None, 1, RefundState::Failed)
    );
    assert_eq!(checkout.unclaimed(), Amount::from_minor(100, usd()));
}

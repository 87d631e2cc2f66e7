//! Money between two simulated clusters, whose nodes crash, freeze and are cut off while three coordinators carry it. No transfer is
//! lost, and none is credited twice. The clusters are not linked; `services/coordinator` simulates the fence.

use coordinator::{Action, Answer, ClusterId, Coordinator, Event, Request};
use exchange_messages::event::{EventData, RejectReason};
use exchange_messages::{AccountName, ClOrdId, CurrencyCode, ExchangeEvent};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use sim::clients::LedgerAnswer;
use sim::{ExchangeRun as _, LedgerRequests as _, Simulation, plans};
use simulator::plan::Plan;
use std::collections::BTreeMap;
use transit::{Amount, Entry, Listed, Listing, PartnerListing, Remittance, Step, StepResult};
use wire::{Attachments, Nanos};
use zerocopy::TryFromBytes;

const NAMES: [&str; 2] = ["london", "paris"];
/// The client that sends money, and the session of the coordinators.
const SENDER: usize = 0;
const CARRIER: usize = 1;
const STEP: Nanos = Nanos::from_millis(1);
/// The time limit of a coordinator for each answer.
const TIMEOUT: Nanos = Nanos::from_millis(300);
/// Everything must have arrived so long after the repair.
const PATIENCE: Nanos = Nanos(20 * Nanos::SECOND.0);
const TRANSFERS: usize = 60;
const DECIMALS: u8 = 4;

/// What became of a request of the coordinators.
#[derive(Clone, Debug)]
enum Outcome {
    Executed(Box<Entry>),
    Refused(RejectReason),
}

/// A coordinator, its incarnation, and the number of its request.
type Asker = (usize, u64, u64);

/// A cluster, and what a web node knows of its events.
struct Cluster {
    name: &'static str,
    simulation: Simulation,
    events: usize,
    accounts: BTreeMap<u32, String>,
    outcomes: BTreeMap<String, Outcome>,
    /// Money on its way, by event, with the sender's id.
    open: BTreeMap<u64, (Listed, String)>,
    /// How money of this cluster has ended: whether it was posted.
    ended: BTreeMap<String, bool>,
    may_go_below_zero: bool,
    /// Requests without an answer, by their id: what was asked, and by which coordinators.
    waiting: BTreeMap<String, (Action, Vec<Asker>)>,
}

fn other(at: usize) -> AccountName {
    AccountName::of_cluster(NAMES[1 - at]).expect("short")
}

#[expect(clippy::needless_pass_by_value, reason = "callers have a text or something that is made for it")]
fn field(tag: u32, value: impl ToString) -> (u32, String) {
    (tag, value.to_string())
}

impl Cluster {
    fn new(at: usize, seed: u64) -> Self {
        let plan = Plan { requests: 60, ..plans::of(2 * seed + at as u64) };
        let mut simulation = Simulation::new(plan);
        simulation.request_ledger(SENDER, "UA", "open", vec![field(5002, format!("alice-{at}"))]);
        simulation.request_ledger(CARRIER, "UA", "open", vec![field(5002, other(at))]);
        Self {
            name: NAMES[at],
            simulation,
            events: 0,
            accounts: BTreeMap::new(),
            outcomes: BTreeMap::new(),
            open: BTreeMap::new(),
            ended: BTreeMap::new(),
            may_go_below_zero: false,
            waiting: BTreeMap::new(),
        }
    }

    /// Applies the committed events, as a web node does.
    fn follow(&mut self, at: usize) {
        let events = self.simulation.committed_events();
        for bytes in &events[self.events.min(events.len())..] {
            let event = wire::Event::read(bytes).expect("the history is readable");
            match event.data().expect("the history is readable") {
                EventData::AccountOpened(body) => {
                    self.accounts.insert({ body.account }.0, { body.name }.to_string());
                }
                EventData::AccountStatusChanged(_) => self.may_go_below_zero = true,
                EventData::MoneyTransferred(body) => {
                    let name = self.accounts.get(&{ body.credit }.0).map_or("?", String::as_str);
                    let name = AccountName::encode(name.as_bytes()).expect("short");
                    let amount = Amount::new(body.amount, DECIMALS);
                    let credit = Entry::paid(body.id, name, amount, "USD".to_owned(), Attachments::NONE);
                    self.outcomes.insert({ body.id }.to_string(), Outcome::Executed(Box::new(credit)));
                }
                EventData::TransferRejected(body) if { body.first }.0 == 0 => {
                    let refused = Outcome::Refused(body.reason);
                    self.outcomes.entry({ body.id }.to_string()).or_insert(refused);
                }
                EventData::MoneySent(body) => {
                    let (number, id) = ({ event.header().outbound }.0, { body.id }.to_string());
                    let credit_id = ClOrdId::new(format!("{}.{id}", NAMES[at]).as_bytes()).expect("short");
                    let amount = Amount::new(body.amount, DECIMALS);
                    let currency = CurrencyCode::new(b"USD").expect("short");
                    let request = Remittance {
                        id: body.id,
                        to_account: body.credit,
                        amount,
                        currency,
                        ..Remittance::default()
                    };
                    let transfer = Listed { credit_id, seq: number, amount, request, is_repair: false };
                    self.open.insert(number, (transfer, id));
                }
                EventData::SentResolved(body) => {
                    let id = { body.sent }.to_string();
                    self.open.retain(|_, (_, open)| *open != id);
                    let is_posted = body.action == exchange_messages::terms::HoldAction::Post;
                    assert_eq!(self.ended.insert(id, is_posted), None, "it ends once");
                }
                _ => {}
            }
        }
        self.events = events.len();
    }

    /// Sends the request behind an action, unless the web node answers it by itself. `None`: the exchange answers later.
    fn begin(&mut self, action: &Action, from: Asker) -> Option<Answer> {
        let unanswered = Some(Answer::none("busy"));
        let instruction = match action {
            Action::Unfenced(instruction) => instruction,
            Action::Poll(poll) => {
                let partners = poll.partners.iter().map(|partner| {
                    let mut listing = PartnerListing::default();
                    if let Some(after) = partner.after.filter(|_| partner.cluster != self.name) {
                        listing.listed = after;
                        let open = self.open.range(after + 1..).map(|(seq, (transfer, _))| (*seq, transfer));
                        listing.fill(open, |transfer| Some(transfer.clone()));
                    }
                    listing
                });
                let (cluster, partners) = (self.name.to_owned(), partners.collect());
                return Some(Answer::Listing(Listing { cluster, partners, ..Listing::default() }));
            }
            other => panic!("{other:?} needs a link"),
        };
        let (msg_type, id, fields) = match &instruction.step {
            Step::Credit { id, amount, request } => {
                let accounts =
                    [field(5003, instruction.via().expect("short")), field(5004, request.to_account)];
                ("UT", id, [&accounts[..], &[field(5005, amount), field(15, "USD")]].concat())
            }
            Step::Cancel { id } => ("UR", id, vec![field(5011, id), field(5012, 2)]),
            step @ (Step::Post { id } | Step::Void { id, .. }) => {
                let found = self.open.values().find(|(transfer, _)| transfer.credit_id == *id);
                let Some((_, sent)) = found else { return Some(answer(transit::Outcome::Finished)) };
                let choice = if matches!(step, Step::Post { .. }) { 1 } else { 2 };
                ("UR", id, vec![field(5011, sent), field(5012, choice), field(5028, 1)])
            }
            other => panic!("{other:?} needs a link"),
        };
        let id = id.to_string();
        if let Some((asked, waiting)) = self.waiting.get_mut(&id) {
            if asked != action {
                return unanswered;
            }
            waiting.push(from);
            return None;
        }
        if !self.simulation.request_ledger(CARRIER, msg_type, &id, fields) {
            return unanswered;
        }
        self.waiting.insert(id, (action.clone(), vec![from]));
        None
    }

    /// What a web node says once the exchange has answered.
    fn read(&self, action: &Action, report: &LedgerAnswer) -> Answer {
        use transit::Outcome::{Cancelled, Done, Executed, Finished, Later};
        let Action::Unfenced(instruction) = action else { panic!("{action:?} is not sent to the exchange") };
        let reason = u8::try_from(report.reason)
            .ok()
            .and_then(|reason| RejectReason::try_read_from_bytes(&[reason]).ok());
        answer(match (&instruction.step, report.result, reason) {
            (Step::Cancel { .. }, ..) => match self.outcomes.get(&report.id) {
                Some(Outcome::Executed(credit)) => Executed(credit.clone()),
                Some(Outcome::Refused(RejectReason::UnknownHold)) => Cancelled(None),
                Some(Outcome::Refused(reason)) => Cancelled(Some(format!("{reason:?}"))),
                None => Later(String::new()),
            },
            (_, '0' | '1', _) => Done,
            (_, _, Some(RejectReason::IdUnchecked | RejectReason::NotLoggedOn) | None) => {
                Later(String::new())
            }
            (Step::Credit { .. }, _, Some(reason)) => transit::Outcome::refused(reason),
            (_, _, Some(_)) => Finished,
        })
    }
}

fn answer(outcome: transit::Outcome) -> Answer {
    Answer::Step(StepResult { outcome, position: None })
}

struct World {
    random: SmallRng,
    clusters: [Cluster; 2],
    /// Each with the number of its process.
    coordinators: Vec<(u64, Coordinator)>,
    timeouts: Vec<(Nanos, usize, u64, u64)>,
    now: Nanos,
    is_repaired: bool,
}

impl World {
    fn new(seed: u64) -> Self {
        Self {
            random: SmallRng::seed_from_u64(seed),
            clusters: [0, 1].map(|at| Cluster::new(at, seed)),
            coordinators: (0..3).map(|id| (0, Coordinator::new(2, id))).collect(),
            timeouts: Vec::new(),
            now: Nanos(0),
            is_repaired: false,
        }
    }

    /// One in so many times, before the repair.
    fn fails(&mut self, one_in: u32) -> bool {
        !self.is_repaired && self.random.random_range(0..one_in) == 0
    }

    /// A cluster that may lose history after a power cut loses transfers with it.
    fn has_lost_history(&self) -> bool {
        self.clusters.iter().any(|cluster| cluster.simulation.has_lost_history())
    }

    fn step(&mut self) {
        self.now = self.now.saturating_add(STEP);
        for (at, name) in NAMES.into_iter().enumerate() {
            let verdict = self.clusters[at].simulation.run_until(self.now);
            verdict.unwrap_or_else(|violation| panic!("{name}: {violation}"));
            if self.has_lost_history() {
                return;
            }
            self.clusters[at].follow(at);
            if !self.clusters[at].may_go_below_zero && self.now.0.is_multiple_of(20 * STEP.0) {
                let cluster = &mut self.clusters[at];
                let account = cluster.accounts.iter().find(|(_, name)| **name == other(at).to_string());
                if let Some(account) = account.map(|(account, _)| exchange_messages::AccountId(*account)) {
                    cluster.simulation.allow_overdraft(account);
                }
            }
            for answer in self.clusters[at].simulation.take_ledger_answers(CARRIER) {
                let Some((action, waiting)) = self.clusters[at].waiting.remove(&answer.id) else { continue };
                let meaning = self.clusters[at].read(&action, &answer);
                for (coordinator, life, number) in waiting {
                    if !self.fails(10) {
                        self.answer(coordinator, life, number, meaning.clone());
                    }
                }
            }
        }
        let due: Vec<_> = self.timeouts.extract_if(.., |(at, ..)| *at <= self.now).collect();
        for (_, coordinator, life, number) in due {
            self.answer(coordinator, life, number, Answer::none("timeout"));
        }
        for at in 0..self.coordinators.len() {
            if self.fails(400) {
                let (life, core) = &mut self.coordinators[at];
                (*life, *core) = (*life + 1, Coordinator::new(2, at as u64));
            }
            while let Some(request) = self.coordinators[at].1.poll_request(self.now) {
                self.send(at, &request);
            }
            while let Some(event) = self.coordinators[at].1.poll_event() {
                assert!(matches!(event, Event::Posted { .. } | Event::Voided { .. }), "{event:?}");
            }
        }
    }

    fn answer(&mut self, coordinator: usize, life: u64, number: u64, answer: Answer) {
        let (present, core) = &mut self.coordinators[coordinator];
        if *present == life {
            core.handle_answer(self.now, number, answer);
        }
    }

    fn send(&mut self, coordinator: usize, request: &Request) {
        let Request { number, cluster: ClusterId(at), action } = request;
        let life = self.coordinators[coordinator].0;
        self.timeouts.push((self.now.saturating_add(TIMEOUT), coordinator, life, *number));
        if self.fails(10) {
            return;
        }
        if let Some(answer) = self.clusters[*at].begin(action, (coordinator, life, *number)) {
            self.answer(coordinator, life, *number, answer);
        }
    }

    /// A client of each cluster sends money, some of it to accounts that the other cluster does not have.
    fn send_money(&mut self, number: usize) {
        for at in 0..2 {
            let known = self.random.random_range(0..5) > 0;
            let to = if known { format!("alice-{}", 1 - at) } else { "nobody".to_owned() };
            let amount = format!("0.{:04}", self.random.random_range(1..500));
            let fields = vec![
                field(5003, 1),
                field(5004, to),
                field(5005, amount),
                field(15, "USD"),
                field(5027, NAMES[1 - at]),
            ];
            self.clusters[at].simulation.request_ledger(SENDER, "UT", &format!("s{number}"), fields);
        }
    }

    /// Returns false if a cluster has lost history.
    fn run(&mut self) -> bool {
        let mut sent = 0;
        while sent < TRANSFERS {
            self.step();
            if self.clusters.iter().all(|cluster| cluster.may_go_below_zero)
                && self.now.0.is_multiple_of(10 * STEP.0)
            {
                self.send_money(sent);
                sent += 1;
            }
            if self.has_lost_history() {
                return false;
            }
            assert!(self.now < PATIENCE, "the accounts are not opened");
        }
        self.clusters.iter_mut().for_each(|cluster| cluster.simulation.repair_all());
        self.is_repaired = true;
        let until = self.now.saturating_add(PATIENCE);
        while !self.clusters.iter().all(|cluster| cluster.open.is_empty() && cluster.simulation.is_quiet()) {
            self.step();
            let open = self.clusters.each_ref().map(|cluster| cluster.open.len());
            if self.has_lost_history() {
                return false;
            }
            assert!(self.now < until, "{open:?} transfers do not arrive");
        }
        true
    }

    /// What was posted is credited once, and what was voided never. Returns the numbers of both.
    fn compare(&mut self) -> (usize, usize) {
        let (mut posted, mut voided) = (0, 0);
        for at in 0..2 {
            self.clusters[at]
                .simulation
                .check_final_state()
                .unwrap_or_else(|violation| panic!("{violation}"));
            for (id, is_posted) in &self.clusters[at].ended {
                let credit = self.clusters[1 - at].outcomes.get(&format!("{}.{id}", NAMES[at]));
                assert_eq!(matches!(credit, Some(Outcome::Executed(_))), *is_posted, "{id}: {credit:?}");
                if *is_posted { posted += 1 } else { voided += 1 }
            }
            let from_other = |id: &&String| id.starts_with(NAMES[1 - at]);
            let credits = self.clusters[at].outcomes.iter().filter(|(id, _)| from_other(id));
            let credits = credits.filter(|(_, outcome)| matches!(outcome, Outcome::Executed(_))).count();
            assert_eq!(credits, self.clusters[1 - at].ended.values().filter(|posted| **posted).count());
        }
        (posted, voided)
    }
}

#[test]
fn money_between_two_clusters_is_neither_made_nor_lost() {
    let (mut posted, mut voided, mut runs) = (0, 0, 0);
    for seed in 0..6 {
        let mut world = World::new(seed);
        if !world.run() {
            continue;
        }
        let (arrived, returned) = world.compare();
        (posted, voided, runs) = (posted + arrived, voided + returned, runs + 1);
    }
    assert!(runs >= 3 && posted > 100 && voided > 20, "{runs} runs, {posted} posted, {voided} voided");
}

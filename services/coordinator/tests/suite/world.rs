//! Time, the network between clusters, coordinators and operators, and the checks at the end of a run.

use crate::clients::{Payment, reference};
use crate::cluster::{Cluster, NAMES, Report, transit_account};
use crate::operator::{Exit, Process, Wait};
use crate::web_node::WebNode;
use coordinator::book::Comparison;
use coordinator::fence::Stop;
use coordinator::{Action, Answer, ClusterId, Coordinator, Event};
use exchange_messages::AccountName;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use transit::{Outcome, Shares, Step, StepResult};
use wire::Nanos;

pub(crate) const PAIRS: [[usize; 2]; 3] = [[0, 1], [0, 2], [1, 2]];
/// The time limit for each answer.
const TIMEOUT: Nanos = Nanos::from_millis(200);
/// The longest delay of a message.
const MAX_DELAY: Nanos = Nanos::from_millis(2_500);
/// Without faults, everything ends within this time.
const PATIENCE: Nanos = Nanos::from_millis(120_000);

/// A process, and the number of its request.
type Asker = (u64, u64);

enum Arrival {
    Request(Asker, usize, Box<Action>),
    Answer(Asker, Answer),
}

/// A way to break the protocol, which the checks must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Planted {
    /// Every cluster claims to have every position.
    NoFence,
    /// A cancel does not use up the id.
    NoCancel,
}

pub(crate) struct World {
    pub(crate) random: SmallRng,
    pub(crate) now: Nanos,
    pub(crate) clusters: [Cluster; 3],
    pub(crate) is_down: [bool; 3],
    /// A web node that is behind or belongs to a lost history, and answers some requests.
    pub(crate) stale: [Option<WebNode>; 3],
    shares: [Shares; 3],
    /// By the number of their process.
    pub(crate) coordinators: BTreeMap<u64, Coordinator>,
    pub(crate) operators: BTreeMap<u64, Process>,
    exits: BTreeMap<u64, Exit>,
    queue: BTreeMap<(Nanos, u64), Arrival>,
    /// Counts processes and messages.
    next_number: u64,
    /// When the last delayed request arrives.
    delayed_until: Nanos,
    pub(crate) payments: Vec<Payment>,
    /// Messages are lost, repeated and late.
    pub(crate) has_faults: bool,
    /// Steps without the fence still arrive.
    pub(crate) accepts_unfenced: bool,
    pub(crate) planted: Option<Planted>,
    /// What comparisons and repairs have printed, and what coordinators have logged about pairs.
    pub(crate) lines: Vec<String>,
    /// Every fenced step that has arrived, with its process and cluster.
    pub(crate) steps: Vec<(u64, usize, transit::Instruction)>,
    pub(crate) counts: BTreeMap<&'static str, u32>,
}

impl World {
    pub(crate) fn new(seed: u64, clusters: [Cluster; 3]) -> Self {
        Self {
            random: SmallRng::seed_from_u64(seed),
            now: Nanos(0),
            clusters,
            is_down: [false; 3],
            stale: Default::default(),
            shares: Default::default(),
            coordinators: BTreeMap::new(),
            operators: BTreeMap::new(),
            exits: BTreeMap::new(),
            queue: BTreeMap::new(),
            next_number: 0,
            delayed_until: Nanos(0),
            payments: Vec::new(),
            has_faults: false,
            accepts_unfenced: true,
            planted: None,
            lines: Vec::new(),
            steps: Vec::new(),
            counts: BTreeMap::new(),
        }
    }

    pub(crate) fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    /// One in so many times, while there are faults.
    fn fails(&mut self, one_in: u32) -> bool {
        self.has_faults && self.random.random_ratio(1, one_in)
    }

    fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    pub(crate) fn start_coordinator(&mut self) -> u64 {
        let process = self.number();
        self.coordinators.insert(process, Coordinator::new(NAMES.len(), self.random.random()));
        process
    }

    pub(crate) fn start_operator(&mut self, pair: [usize; 2], is_repair: bool) -> u64 {
        let process = self.number();
        self.operators.insert(process, Process::start(pair, is_repair, self.random.random()));
        self.run_operator(process);
        process
    }

    /// Sends a new payment, and returns its number.
    pub(crate) fn pay(&mut self, payment: Payment) -> usize {
        self.payments.push(payment);
        self.repeat(self.payments.len() - 1);
        self.payments.len() - 1
    }

    /// Sends a payment again, and returns the last answer.
    pub(crate) fn repeat(&mut self, number: usize) -> Report {
        let payment = &self.payments[number];
        let send = |request: Vec<u8>| self.clusters[payment.cluster].request(payment.client, &request);
        let reports: Vec<_> = payment.requests(number).into_iter().map(send).collect();
        *reports.last().expect("a payment has requests")
    }

    /// A cluster continues with so many frames of its log.
    pub(crate) fn lose_history(&mut self, at: usize, kept: usize) {
        let frames = self.clusters[at].frames[..kept].to_vec();
        self.clusters[at].restore(&frames, self.random.random());
    }

    fn schedule(&mut self, after: Nanos, arrival: Arrival) {
        let (at, number) = (self.now.saturating_add(after), self.number());
        self.queue.insert((at, number), arrival);
    }

    fn send(&mut self, asker: Asker, ClusterId(at): ClusterId, action: &Action) {
        self.schedule(TIMEOUT, Arrival::Answer(asker, Answer::none("timeout")));
        let is_step = matches!(action, Action::Step(_) | Action::Unfenced(_));
        if is_step && self.fails(4) {
            self.count("a request comes again, late");
            let delay = Nanos(self.random.random_range(0..MAX_DELAY.0));
            self.delayed_until = self.delayed_until.max(self.now.saturating_add(delay));
            self.schedule(delay, Arrival::Request(asker, at, Box::new(action.clone())));
        }
        if self.fails(25) {
            return self.count("a request is lost");
        }
        let delay = Nanos(self.random.random_range(1..=8) * Nanos::MILLI.0);
        self.schedule(delay, Arrival::Request(asker, at, Box::new(action.clone())));
    }

    fn deliver(&mut self, asker: Asker, at: usize, action: Action) {
        if self.is_down[at] || matches!(action, Action::Unfenced(_)) && !self.accepts_unfenced {
            return;
        }
        let (is_stale, is_refused) = (self.fails(4), self.fails(25));
        let stale = self.stale[at].as_ref().filter(|_| is_stale);
        let by_itself = |outcome| Answer::Step(StepResult { outcome, position: None });
        let answer = match &action {
            Action::Poll(poll) => {
                let mut listing =
                    stale.unwrap_or(&self.clusters[at].node).poll(self.now, &mut self.shares[at], poll);
                listing
                    .partners
                    .iter_mut()
                    .for_each(|it| it.has_position |= self.planted == Some(Planted::NoFence));
                Answer::Listing(listing)
            }
            Action::Entries { cluster, after } => {
                Answer::Entries(stale.unwrap_or(&self.clusters[at].node).entries(cluster, *after))
            }
            Action::Step(it) | Action::Unfenced(it) => match it.step {
                Step::Credit { .. } if is_refused => {
                    by_itself(Outcome::Refused("UnknownCurrency".to_owned()))
                }
                Step::Cancel { .. } if self.planted == Some(Planted::NoCancel) => {
                    let position = self.clusters[at]
                        .node
                        .poll(self.now, &mut Shares::default(), &Default::default())
                        .position;
                    Answer::Step(StepResult { outcome: Outcome::Cancelled(None), position: Some(position) })
                }
                _ => Answer::Step(self.clusters[at].step(it, matches!(action, Action::Step(_)), stale)),
            },
        };
        if matches!(answer, Answer::Step(StepResult { outcome: Outcome::LinkChanged, .. })) {
            self.count("the fence rejects a step");
        }
        match action {
            Action::Step(instruction) => self.steps.push((asker.0, at, instruction)),
            Action::Unfenced(_) => self.count("a step without the fence"),
            _ => {}
        }
        let most = if self.fails(15) { 300 } else { 8 };
        let delay = Nanos(self.random.random_range(1..=most) * Nanos::MILLI.0);
        self.schedule(delay, Arrival::Answer(asker, answer));
    }

    fn run_coordinator(&mut self, process: u64) -> Result<(), String> {
        let now = self.now;
        while let Some(request) = self.coordinators.get_mut(&process).and_then(|core| core.poll_request(now))
        {
            self.send((process, request.number), request.cluster, &request.action);
        }
        while let Some(event) = self.coordinators.get_mut(&process).and_then(Coordinator::poll_event) {
            match event {
                Event::Posted { .. } => self.count("posted"),
                Event::Voided { .. } => self.count("voided"),
                Event::Stopped { clusters, stop } => self.lines.push(stop.describe(&clusters)),
                Event::Resumed { clusters } => self.lines.push(format!("{clusters:?} continue")),
                other => return Err(format!("{other:?}")),
            }
        }
        Ok(())
    }

    fn run_operator(&mut self, process: u64) {
        let Some((waits, lines, exit)) = self.operators.get_mut(&process).map(Process::run) else { return };
        self.lines.extend(lines);
        for (number, wait) in waits {
            match wait {
                Wait::Answer(cluster, action) => self.send((process, number), cluster, &action),
                Wait::Time(time) => self.schedule(time, Arrival::Answer((process, number), Answer::none(""))),
            }
        }
        if let Some(exit) = exit {
            self.operators.remove(&process);
            self.exits.insert(process, exit);
        }
    }

    /// Executes the next thing that happens until `end`. Returns false if there is none.
    fn advance(&mut self, end: Nanos) -> Result<bool, String> {
        let due = self
            .coordinators
            .iter()
            .filter_map(|(process, core)| Some((core.next_deadline()?, *process)))
            .min();
        let arrives = self.queue.first_key_value().map_or(Nanos(u64::MAX), |((at, _), _)| *at);
        if let Some((at, process)) = due.filter(|(at, _)| *at < arrives && *at <= end) {
            self.now = self.now.max(at);
            return self.run_coordinator(process).map(|()| true);
        }
        self.now = self.now.max(arrives.min(end));
        if arrives > end {
            return Ok(false);
        }
        match self.queue.pop_first().expect("just seen").1 {
            Arrival::Request(asker, at, action) => self.deliver(asker, at, *action),
            Arrival::Answer((process, number), answer) => {
                if let Some(core) = self.coordinators.get_mut(&process) {
                    core.handle_answer(self.now, number, answer);
                } else if self.operators.get_mut(&process).is_some_and(|it| it.answer(number, answer)) {
                    self.run_operator(process);
                }
            }
        }
        Ok(true)
    }

    pub(crate) fn run_for(&mut self, time: Nanos) -> Result<(), String> {
        let end = self.now.saturating_add(time);
        while self.advance(end)? {}
        Ok(())
    }

    pub(crate) fn run_until(&mut self, what: &str, condition: impl Fn(&Self) -> bool) -> Result<(), String> {
        let end = self.now.saturating_add(PATIENCE);
        while !condition(self) {
            if !self.advance(end)? {
                return Err(format!("timed out waiting until {what}"));
            }
        }
        Ok(())
    }

    pub(crate) fn open_transfers(&self) -> usize {
        self.clusters.iter().map(|cluster| cluster.node.open.len()).sum()
    }

    fn wait_for_exit(&mut self, process: u64) -> Result<Exit, String> {
        self.run_until("a command ends", |world| world.exits.contains_key(&process))?;
        Ok(self.exits.remove(&process).expect("just seen"))
    }

    pub(crate) fn compare(&mut self, pair: [usize; 2]) -> Result<(Comparison, Option<Stop>), String> {
        let process = self.start_operator(pair, false);
        match self.wait_for_exit(process)? {
            Exit::Compared(Ok(found)) => Ok(found),
            other => Err(format!("{other:?}")),
        }
    }

    /// As an operator would: repairs the pairs that are stopped, and no others, until all transfers have ended. Then checks the money.
    pub(crate) fn settle(&mut self) -> Result<(), String> {
        let end = self.now.saturating_add(PATIENCE);
        loop {
            let is_quiet =
                self.now > self.delayed_until && self.open_transfers() == 0 && self.operators.is_empty();
            let (mut is_stopped, mut differences) = (false, Vec::new());
            for pair in PAIRS {
                let (found, stop) = self.compare(pair)?;
                differences.extend(found.differences.iter().map(ToString::to_string));
                if stop.is_some() {
                    is_stopped = true;
                    self.count("a stopped pair is repaired");
                    let process = self.start_operator(pair, true);
                    match self.wait_for_exit(process)? {
                        Exit::Repaired(Ok(repaired)) if repaired.remaining.is_empty() => {}
                        // A late request of an earlier repair.
                        Exit::Repaired(Err(coordinator::comparison::Error::TakenOver)) => {}
                        other => return Err(format!("{other:?}")),
                    }
                }
            }
            if is_quiet && !is_stopped {
                self.check_money()?;
                return if differences.is_empty() { Ok(()) } else { Err(format!("{differences:?}")) };
            }
            if self.now > end {
                let open: Vec<_> =
                    self.clusters.iter().map(|cluster| cluster.node.open.values().next()).collect();
                return Err(format!("transfers do not end: {open:?}"));
            }
            self.run_for(self.delayed_until.since(self.now).max(Nanos::from_millis(200)))?;
        }
    }

    /// Judges the logs alone, with nothing of the comparison.
    fn check_money(&self) -> Result<(), String> {
        for [first, second] in PAIRS {
            let owed = self.clusters[first].balance(transit_account(second))
                + self.clusters[second].balance(transit_account(first));
            if owed != 0 {
                return Err(format!("{owed} are lost between {} and {}", NAMES[first], NAMES[second]));
            }
        }
        // An account has the same name in all clusters, so forwarded money changes nothing here.
        let mut changes = BTreeMap::<[u8; 16], BTreeMap<AccountName, i128>>::new();
        for cluster in &self.clusters {
            cluster.venue.audit();
            let money: i128 = cluster
                .venue
                .replica
                .machine()
                .cash_balances()
                .map(|(.., it)| it.available.0 + it.withheld.0)
                .sum();
            if money != cluster.node.deposited {
                return Err(format!("{money} are left of {}", cluster.node.deposited));
            }
            for (reference, account, amount) in
                cluster.node.changes.iter().filter(|(_, it, _)| it.cluster().is_none())
            {
                *changes.entry(*reference).or_default().entry(*account).or_default() += amount;
            }
        }
        for (number, payment) in self.payments.iter().enumerate() {
            let changes = changes.remove(&reference(number)).unwrap_or_default();
            let received: i128 = changes.values().filter(|amount| **amount > 0).sum();
            if changes.values().sum::<i128>() != 0 {
                return Err(format!("money is made or lost: {changes:?} by {payment:?}"));
            }
            if received > payment.amount {
                return Err(format!("executed twice: {changes:?} by {payment:?}"));
            }
        }
        let of_operators = changes.remove(&[0; 16]).unwrap_or_default();
        if of_operators.values().sum::<i128>() == 0 {
            Ok(())
        } else {
            Err(format!("moves and deposits: {of_operators:?}"))
        }
    }
}

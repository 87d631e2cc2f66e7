//! Runs a service in a simulated cluster from an ordinary test. The real nodes and clients run in virtual
//! time, with injected process, network, disk and clock faults. The same seed always reproduces the same run.
//!
//! Every run checks that all replies and publications match a single committed log, that the service is
//! deterministic, and that its snapshot captures all of its state.

mod clients;
mod determinism;
mod epilogue;
mod readers;

pub use simulator::random::Random;

use crate::{Error, Service};
use clients::Clients;
use simulator::plan::{Plan, Subject};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::ops::Range;
use std::time::Duration;

/// The environment variable that overrides a test's seeds, for example with `7` or `0..1000`.
const SEEDS_VARIABLE: &str = "LOCKSTEP_SEEDS";
/// If this environment variable is set, a run prints its injected faults and the nodes' log output.
const TRACE_VARIABLE: &str = "LOCKSTEP_TRACE";

/// A request and its outcome, as observed by the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The zero-based index of the client. Each client sends one request at a time.
    pub client: usize,
    /// The request.
    pub request: Vec<u8>,
    /// The reply or error that the client received.
    pub reply: Result<Vec<u8>, Error>,
    /// When the request was sent, measured from the start of the run.
    pub began: Duration,
    /// When the client learned the outcome, or [`Duration::MAX`] if `reply` is [`Error::Unknown`].
    pub ended: Duration,
}

/// Everything that the clients observed in a run. The history ends early if all hosts lose power under
/// `durability = "written"`, because acknowledged requests may then be lost.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct History {
    /// The requests, in the order in which they were sent.
    pub calls: Vec<Call>,
    /// The publications that were addressed to all subscribers, rather than to one caller.
    pub publications: Vec<Vec<u8>>,
    /// What each [named caller](Simulator::with_callers) has received as a follower: its own publications and
    /// those to all. A caller that has received nothing has no entry.
    pub received: BTreeMap<String, Vec<Vec<u8>>>,
    /// The commands during which the service panicked, each with the panic's message.
    pub panics: Vec<String>,
}

/// Why a run has failed.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "seed {seed}: {reason}\nRepeat it with {SEEDS_VARIABLE}={seed}; {TRACE_VARIABLE}=1 prints what happens."
)]
pub struct Failure {
    /// The seed that reproduces the failure.
    pub seed: u64,
    /// What was wrong.
    pub reason: String,
}

/// Delegates to `Display`, because the test harness prints a returned error with `Debug`.
impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Generates a request from its index in the run and the index of its client.
type Requests = dyn Fn(&mut Random, usize, usize) -> Vec<u8>;

/// Runs the service `S` in a simulated cluster with generated requests.
pub struct Simulator<S> {
    requests: Box<Requests>,
    /// The names under which clients log on. The list is empty if the clients are anonymous.
    callers: Vec<String>,
    allows_panics: bool,
    service: PhantomData<S>,
}

impl<S: Service> Simulator<S> {
    /// Creates a simulator that calls `request` to generate the nth request of a run. A run sends about a
    /// thousand requests from two to four clients.
    pub fn new<B: Into<Vec<u8>>>(request: impl Fn(&mut Random, usize) -> B + 'static) -> Self {
        Self::of(Vec::new(), Box::new(move |random, nth, _| request(random, nth).into()))
    }

    /// Like [`Simulator::new`], but clients log on, and `request` is also given the sender's name. The two to
    /// four sending clients take the names in turn. Every caller also subscribes to the publications, and a
    /// run fails if a caller receives one that is addressed to another caller.
    ///
    /// # Panics
    /// If there are no callers.
    pub fn with_callers<B: Into<Vec<u8>>>(
        callers: &[&str],
        request: impl Fn(&mut Random, usize, &str) -> B + 'static,
    ) -> Self {
        assert!(!callers.is_empty(), "name at least one caller, or use `Simulator::new`");
        let names: Vec<String> = callers.iter().map(|name| (*name).to_owned()).collect();
        Self::of(
            names.clone(),
            Box::new(move |random, nth, client| request(random, nth, &names[client % names.len()]).into()),
        )
    }

    fn of(callers: Vec<String>, requests: Box<Requests>) -> Self {
        Self { requests, callers, allows_panics: false, service: PhantomData }
    }

    /// Lets runs pass in which a request or a timer panics. [`History::panics`] lists the panics.
    #[must_use]
    pub fn allow_panics(self) -> Self {
        Self { allows_panics: true, ..self }
    }

    /// Runs these seeds, or those in the environment variable `LOCKSTEP_SEEDS`, and checks the history of
    /// each.
    ///
    /// # Panics
    /// If that variable is neither a number nor a range.
    pub fn check(
        &self,
        seeds: Range<u64>,
        check: impl Fn(&History) -> Result<(), String>,
    ) -> Result<(), Failure> {
        let mut seeds = std::env::var(SEEDS_VARIABLE).map_or(seeds, |text| {
            parse_seeds(&text)
                .unwrap_or_else(|| panic!("cannot read {SEEDS_VARIABLE}={text}: write 7, or 0..1000"))
        });
        seeds.try_for_each(|seed| check(&self.run(seed)?).map_err(|reason| Failure { seed, reason }))
    }

    /// Runs one seed.
    pub fn run(&self, seed: u64) -> Result<History, Failure> {
        let subject = Subject {
            dialect: node::Dialect::plain(sessions::schema_of::<S>()),
            sections: |_, _| String::new(),
        };
        let plan = match seed % 8 {
            1 | 5 => Plan::shared_processes(subject, seed),
            2 => Plan { has_host_faults: true, ..Plan::ordinary(subject, seed) },
            3 => Plan::network_faults(subject, seed),
            6 => Plan::removals(subject, seed),
            _ => Plan::ordinary(subject, seed),
        };
        let history = RefCell::default();
        let outcome =
            simulator::run_workload(plan, std::env::var_os(TRACE_VARIABLE).is_some(), |plan, _, random| {
                Clients::<S>::new(plan, random.fork(), &*self.requests, &self.callers, &history)
            });
        let history: History = history.into_inner();
        let panic = history.panics.first().filter(|_| !self.allows_panics);
        let panic =
            panic.map(|panic| format!("{panic}\nIf that is intended, call `Simulator::allow_panics`."));
        let reason = outcome.violation.map(|violation| violation.to_string()).or(panic);
        reason.map_or(Ok(history), |reason| Err(Failure { seed, reason }))
    }
}

fn parse_seeds(text: &str) -> Option<Range<u64>> {
    let number = |text: &str| text.trim().parse::<u64>().ok();
    match text.split_once("..") {
        Some((first, end)) => Some(number(first)?..number(end)?),
        None => number(text).and_then(|seed| Some(seed..seed.checked_add(1)?)),
    }
}

//! Carries money from cluster to cluster. A state machine without I/O: it says what to request, and reads the answers.
//!
//! ```text
//!   listed ──▶ credit ──done──▶ post
//!                │ refused
//!                ▼
//!              cancel ──executed after all──▶ post
//!                │ it will never be executed
//!                ▼
//!              void
//! ```
//!
//! # Invariants
//! - Money is posted only after the other cluster has answered that it is credited, and voided only after it has answered that
//!   the id of the credit is used up by a refusal. Each step names the position of the answer on which it depends.
//! - A transfer is carried only in the state of its pair in which it was listed. Any change of that state drops it.
//! - Nothing is kept. Each step can be repeated, by any coordinator and in any order: the clusters execute it once.

use crate::fence::{PairState, Stop, View};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use transit::{
    Entries, Instruction, Link, Listed, Listing, Outcome, PartnerListing, PartnerPoll, Poll, Position, Share,
    Step, StepResult, Token, derived_id,
};
use wire::{ClOrdId, Nanos};

/// Steps that may be in flight to one cluster. They fit into one bulk, and into half of a key's default rate.
const MAX_IN_FLIGHT: usize = 500;
/// The most transfers in memory from one cluster to another. More are read when some of these are done.
const MAX_TRANSFERS: usize = 10_000;
/// Time between two polls of a cluster.
const POLL_INTERVAL: Nanos = Nanos::from_millis(100);
/// Time after which all transfers are listed again: another coordinator may have given up on some.
const RESCAN_INTERVAL: Nanos = Nanos(10 * Nanos::SECOND.0);
/// The pause after the first request without an answer. It doubles each time.
const FIRST_RETRY: Nanos = Nanos::from_millis(50);
/// The longest pause of a step.
const LAST_RETRY: Nanos = Nanos(10 * Nanos::SECOND.0);
/// The longest pause of a poll.
const LAST_POLL_RETRY: Nanos = Nanos(2 * Nanos::SECOND.0);
/// After so many polls without an answer, the transfers of a cluster are dropped until it answers again.
const POLLS_UNTIL_DOWN: u32 = 3;
/// A coordinator whose steps fail for so long leaves its share to the others.
const FAILING_AFTER: Nanos = Nanos(5 * Nanos::SECOND.0);
/// A stop is reported once it has lasted so long: a web node that is behind lacks positions too.
const REPORT_AFTER: Nanos = Nanos(2 * Nanos::SECOND.0);
/// What needs an operator is reported again after this time.
const REPORT_INTERVAL: Nanos = Nanos(60 * Nanos::SECOND.0);

/// A cluster, by its place in the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub usize);

/// What a cluster is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// For its position, its links and its open transfers.
    Poll(Poll),
    /// To execute a step behind the fence.
    Step(Instruction),
    /// To credit, cancel, post or void for a cluster with which it is not linked. `relies_on` is zero.
    Unfenced(Instruction),
    /// For the entries of a transit account.
    Entries {
        /// The other cluster.
        cluster: String,
        /// The last position that was read.
        after: u64,
    },
}

/// A request to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// Its number, which the answer repeats.
    pub number: u64,
    /// The cluster.
    pub cluster: ClusterId,
    /// What it is asked.
    pub action: Action,
}

/// What a cluster has answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// To [`Action::Poll`].
    Listing(Listing),
    /// To [`Action::Step`] and [`Action::Unfenced`].
    Step(StepResult),
    /// To [`Action::Entries`].
    Entries(Entries),
    /// Nothing is known, or it may be done later.
    Unanswered {
        /// How long to wait at least.
        wait: Nanos,
        /// What went wrong, for people.
        problem: String,
    },
}

impl Answer {
    /// No answer, for this reason.
    pub fn none(problem: impl Into<String>) -> Self {
        Self::Unanswered { wait: Nanos(0), problem: problem.into() }
    }
}

/// What has happened, for logs and metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Money has arrived, and the sender's is posted.
    Posted {
        /// The id of the credit.
        id: ClOrdId,
    },
    /// Money was refused, and the sender has it back.
    Voided {
        /// The id of the credit.
        id: ClOrdId,
        /// Why it was refused.
        refusal: Option<String>,
    },
    /// Money is for a cluster that the configuration does not have.
    UnknownCluster {
        /// Its name.
        name: String,
    },
    /// Two clusters of the configuration have this name. No money is carried to them.
    SameName {
        /// The name.
        name: String,
    },
    /// The other cluster has used the id for something else, or a request is refused that must not be. An operator must look at it.
    Blocked {
        /// The id of the request.
        id: ClOrdId,
        /// What was answered.
        reason: String,
    },
    /// Transfers between two clusters are stopped in both directions.
    Stopped {
        /// Their names.
        clusters: [String; 2],
        /// Why.
        stop: Stop,
    },
    /// Transfers that were reported as stopped run again.
    Resumed {
        /// The names of the two clusters.
        clusters: [String; 2],
    },
}

/// The next step of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    Credit,
    Cancel { refusal: String },
    Post,
    Void { refusal: Option<String> },
}

#[derive(Clone, Debug)]
struct Progress {
    transfer: Listed,
    phase: Phase,
    /// The receiving cluster's answer, on which a post or void depends.
    answered_at: Position,
    /// Requests without an answer, one after the other.
    failures: u32,
    /// When it was first listed.
    since: Nanos,
}

/// The sending and the receiving cluster.
type RouteId = [ClusterId; 2];
/// A transfer: its route, and the id of its credit.
type TransferKey = (RouteId, ClOrdId);

/// The transfers from one cluster to another.
#[derive(Clone, Debug, Default)]
struct Route {
    /// What the sending cluster has reported about the other one.
    view: Option<View>,
    /// The last listed position.
    listed: u64,
    rescan_at: Nanos,
    share: Share,
    transfers: BTreeMap<ClOrdId, Progress>,
}

/// Two clusters, the lower id first.
#[derive(Clone, Debug, Default)]
struct Pair {
    state: PairState,
    /// Rises with each change of the state, so that answers to earlier requests are recognised.
    generation: u64,
    /// When the link may be replaced; `None` while that request is in flight.
    link_at: Option<Nanos>,
    report_at: Nanos,
    is_reported: bool,
}

fn pair_of([from, to]: RouteId) -> RouteId {
    [from.min(to), from.max(to)]
}

#[derive(Clone, Debug, Default)]
struct Cluster {
    /// Known from its first answer.
    name: Option<String>,
    poll_at: Nanos,
    is_polling: bool,
    failed_polls: u32,
    /// Since when no step has been answered although some were sent.
    failing_since: Option<Nanos>,
    report_at: Nanos,
    in_flight: usize,
    /// The transfers whose next step is a request to this cluster, by its time.
    due: BTreeSet<(Nanos, TransferKey)>,
}

/// One partner of a poll, and the generation of the pair at that time.
type Polled = (ClusterId, u64, PartnerPoll);

/// What a request in flight is for.
#[derive(Clone, Debug)]
enum Purpose {
    Poll(Vec<Polled>),
    Link { pair: RouteId, id: ClOrdId, generation: u64 },
    Transfer { key: TransferKey, generation: u64 },
}

/// A coordinator. Any number of them can carry money between the same clusters.
#[derive(Clone, Debug)]
pub struct Coordinator {
    id: Token,
    clusters: Vec<Cluster>,
    routes: BTreeMap<RouteId, Route>,
    pairs: BTreeMap<RouteId, Pair>,
    requests: BTreeMap<u64, (ClusterId, Purpose)>,
    next_number: u64,
    events: VecDeque<Event>,
}

impl Coordinator {
    /// A coordinator for so many clusters. `id` is random: no other coordinator has it.
    #[must_use]
    pub fn new(clusters: usize, id: u64) -> Self {
        Self {
            id: Token(id),
            clusters: vec![Cluster::default(); clusters],
            routes: BTreeMap::new(),
            pairs: BTreeMap::new(),
            requests: BTreeMap::new(),
            next_number: 1,
            events: VecDeque::new(),
        }
    }

    /// The transfers that it knows and has not ended.
    #[must_use]
    pub fn open(&self) -> usize {
        self.routes.values().map(|route| route.transfers.len()).sum()
    }

    /// Since when it has known the oldest of them.
    #[must_use]
    pub fn oldest(&self) -> Option<Nanos> {
        self.routes.values().flat_map(|route| route.transfers.values()).map(|progress| progress.since).min()
    }

    /// What has happened since the last call.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// The next request that is due. Its answer must follow, or [`Answer::Unanswered`].
    pub fn poll_request(&mut self, now: Nanos) -> Option<Request> {
        let (cluster, purpose, action) = self.next_link(now).or_else(|| {
            (0..self.clusters.len()).map(ClusterId).find_map(|id| {
                let (purpose, action) = self.next_poll(now, id).or_else(|| self.next_step(now, id))?;
                Some((id, purpose, action))
            })
        })?;
        let number = self.next_number;
        self.next_number += 1;
        self.requests.insert(number, (cluster, purpose));
        Some(Request { number, cluster, action })
    }

    /// When the next request is due, unless an answer comes earlier.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        let of = |cluster: &Cluster| {
            let poll = (!cluster.is_polling).then_some(cluster.poll_at);
            let has_room = cluster.in_flight < MAX_IN_FLIGHT;
            let due = cluster.due.first().filter(|_| has_room).map(|(at, _)| *at);
            poll.into_iter().chain(due).min()
        };
        let linking = self.pairs.values().filter(|pair| matches!(pair.state, PairState::Linking { .. }));
        self.clusters.iter().filter_map(of).chain(linking.filter_map(|pair| pair.link_at)).min()
    }

    fn name(&self, id: ClusterId) -> String {
        self.clusters[id.0].name.clone().unwrap_or_default()
    }

    /// Whether a cluster's name is known, and no other one has it.
    fn has_own_name(&self, id: ClusterId) -> bool {
        let name = &self.clusters[id.0].name;
        name.is_some() && self.clusters.iter().filter(|cluster| cluster.name == *name).count() == 1
    }

    fn next_link(&mut self, now: Nanos) -> Option<(ClusterId, Purpose, Action)> {
        let (pair, generation, side, relies_on, next) = self.pairs.iter_mut().find_map(|(ids, pair)| {
            let PairState::Linking { side, expected, next } = pair.state else { return None };
            pair.link_at.take_if(|at| *at <= now)?;
            Some((*ids, pair.generation, side, expected, next))
        })?;
        let id = derived_id(&[b"link", &self.id.0.to_le_bytes(), &self.next_number.to_le_bytes()]);
        let link =
            Instruction { cluster: self.name(pair[1 - side]), relies_on, step: Step::Link { id, next } };
        Some((pair[side], Purpose::Link { pair, id, generation }, Action::Step(link)))
    }

    fn next_poll(&mut self, now: Nanos, id: ClusterId) -> Option<(Purpose, Action)> {
        let cluster = &mut self.clusters[id.0];
        if cluster.is_polling || cluster.poll_at > now {
            return None;
        }
        cluster.is_polling = true;
        let partners: Vec<_> =
            (0..self.clusters.len()).map(ClusterId).filter(|it| self.has_own_name(*it)).collect();
        let polled: Vec<_> =
            partners.into_iter().map(|partner| self.poll_partner(now, [id, partner])).collect();
        let partners = polled.iter().map(|(.., poll)| poll.clone()).collect();
        Some((Purpose::Poll(polled), Action::Poll(Poll { partners })))
    }

    fn poll_partner(&mut self, now: Nanos, ids @ [from, to]: RouteId) -> Polled {
        let is_failing = |id: &ClusterId| {
            self.clusters[id.0].failing_since.is_some_and(|since| now.since(since) >= FAILING_AFTER)
        };
        let (cluster, can_carry) = (self.name(to), !ids.iter().any(is_failing));
        let back = self.routes.get(&[to, from]).and_then(|route| route.view?.link);
        let (pair, route) =
            (self.pairs.entry(pair_of(ids)).or_default(), self.routes.entry(ids).or_default());
        let is_running = pair.state.is_running();
        let has_room = is_running && route.transfers.len() < MAX_TRANSFERS;
        if has_room && route.rescan_at <= now {
            (route.listed, route.rescan_at) = (0, now.saturating_add(RESCAN_INTERVAL));
        }
        let poll = PartnerPoll {
            cluster,
            after: has_room.then_some(route.listed),
            coordinator: (is_running && can_carry).then_some(self.id),
            relies_on: back.map(|link| link.position),
        };
        (to, pair.generation, poll)
    }

    fn next_step(&mut self, now: Nanos, id: ClusterId) -> Option<(Purpose, Action)> {
        let cluster = &mut self.clusters[id.0];
        if cluster.in_flight >= MAX_IN_FLIGHT || cluster.due.first().is_none_or(|(at, _)| *at > now) {
            return None;
        }
        let (_, key @ (ids @ [from, to], id)) = cluster.due.pop_first()?;
        let (pair, progress) = (self.pairs.get(&pair_of(ids))?, self.routes.get(&ids)?.transfers.get(&id)?);
        cluster.in_flight += 1;
        let Listed { seq, amount, request, .. } = &progress.transfer;
        let (step, is_for_sender) = match &progress.phase {
            Phase::Credit => (Step::Credit { id, amount: *amount, request: request.clone() }, false),
            Phase::Cancel { .. } => (Step::Cancel { id }, false),
            Phase::Post => (Step::Post { id }, true),
            Phase::Void { refusal } => (Step::Void { id, refusal: refusal.clone() }, true),
        };
        let cluster = self.name(if is_for_sender { to } else { from });
        let action = if let PairState::Fenced { histories, repair } = pair.state {
            let sent_at = Position { history: histories[usize::from(from > to)], seq: *seq };
            let position = if is_for_sender { progress.answered_at } else { sent_at };
            Action::Step(Instruction { cluster, relies_on: Link { position, repair }, step })
        } else {
            Action::Unfenced(Instruction { cluster, relies_on: Link::default(), step })
        };
        Some((Purpose::Transfer { key, generation: pair.generation }, action))
    }

    /// Puts a transfer into the queue of the cluster that is asked next.
    fn schedule(&mut self, key @ ([from, to], _): TransferKey, phase: &Phase, at: Nanos) {
        let cluster = if matches!(phase, Phase::Credit | Phase::Cancel { .. }) { to } else { from };
        self.clusters[cluster.0].due.insert((at, key));
    }

    fn is_current(&self, ids: RouteId, generation: u64) -> bool {
        self.pairs.get(&pair_of(ids)).is_some_and(|pair| pair.generation == generation)
    }

    /// Takes the answer to a request.
    pub fn handle_answer(&mut self, now: Nanos, number: u64, answer: Answer) {
        let Some((cluster, purpose)) = self.requests.remove(&number) else { return };
        match purpose {
            Purpose::Poll(polled) => self.handle_poll(now, cluster, polled, answer),
            Purpose::Link { pair, id, generation } if self.is_current(pair, generation) => {
                let mut pause = POLL_INTERVAL;
                if let Answer::Step(StepResult { outcome: Outcome::Refused(reason), .. }) = answer {
                    self.events
                        .push_back(Event::Blocked { id, reason: format!("the link is refused: {reason}") });
                    pause = LAST_RETRY;
                }
                self.pairs.entry(pair).or_default().link_at = Some(now.saturating_add(pause));
                self.clusters[cluster.0].poll_at = now;
            }
            Purpose::Link { .. } => {}
            Purpose::Transfer { key, generation } => {
                let cluster = &mut self.clusters[cluster.0];
                cluster.in_flight -= 1;
                let is_answered =
                    matches!(&answer, Answer::Step(it) if !matches!(it.outcome, Outcome::Later(_)));
                cluster.failing_since = (!is_answered).then(|| cluster.failing_since.unwrap_or(now));
                if self.is_current(key.0, generation) {
                    self.handle_step(now, key, answer);
                }
            }
        }
    }

    fn handle_poll(&mut self, now: Nanos, id: ClusterId, polled: Vec<Polled>, answer: Answer) {
        let cluster = &mut self.clusters[id.0];
        cluster.is_polling = false;
        let Answer::Listing(Listing { cluster: name, position, partners, other_clusters }) = answer else {
            let wait = if let Answer::Unanswered { wait, .. } = answer { wait } else { Nanos(0) };
            cluster.poll_at =
                now.saturating_add(wait.max(retry_pause(cluster.failed_polls).min(LAST_POLL_RETRY)));
            cluster.failed_polls += 1;
            if cluster.failed_polls == POLLS_UNTIL_DOWN {
                self.forget_views(now, id);
            }
            return;
        };
        (cluster.failed_polls, cluster.poll_at) = (0, now.saturating_add(POLL_INTERVAL));
        if cluster.name.as_ref() != Some(&name) {
            cluster.name = Some(name.clone());
            if !self.has_own_name(id) {
                self.events.push_back(Event::SameName { name });
            }
            // What others have said about the former name no longer holds.
            for other in (0..self.clusters.len()).map(ClusterId) {
                self.forget_views(now, other);
                self.clusters[other.0].poll_at = now;
            }
            return;
        }
        for ((partner, generation, asked), listing) in polled.into_iter().zip(partners) {
            let ids = [id, partner];
            if !self.has_own_name(id) || !self.has_own_name(partner) || asked.cluster != self.name(partner) {
                continue;
            }
            let checked = asked.relies_on.map(|position| (position, listing.has_position));
            self.routes.entry(ids).or_default().view = Some(View { position, link: listing.link, checked });
            self.update_pair(now, pair_of(ids));
            if asked.after.is_some() && self.is_current(ids, generation) {
                self.add_transfers(now, ids, listing);
            }
        }
        self.report_unknown(now, id, other_clusters);
    }

    fn report_unknown(&mut self, now: Nanos, id: ClusterId, mut names: Vec<String>) {
        // A cluster that has not answered yet may have any name.
        let is_possible =
            |name: &String| self.clusters.iter().any(|it| it.name.as_ref().is_none_or(|it| it == name));
        names.retain(|name| !is_possible(name));
        let cluster = &mut self.clusters[id.0];
        if !names.is_empty() && cluster.report_at <= now {
            cluster.report_at = now.saturating_add(REPORT_INTERVAL);
            self.events.extend(names.into_iter().map(|name| Event::UnknownCluster { name }));
        }
    }

    fn forget_views(&mut self, now: Nanos, id: ClusterId) {
        for partner in (0..self.clusters.len()).map(ClusterId) {
            self.routes.entry([id, partner]).or_default().view = None;
            self.update_pair(now, pair_of([id, partner]));
        }
    }

    fn update_pair(&mut self, now: Nanos, ids @ [first, second]: RouteId) {
        let view = |ids| self.routes.get(&ids).and_then(|route: &Route| route.view);
        let state = match view(ids).zip(view([second, first])) {
            None => PairState::Unknown,
            // A cluster that sends money to itself loses both sides together.
            Some(_) if first == second => PairState::Unfenced,
            Some(views) => PairState::of(views.into()),
        };
        let pair = self.pairs.entry(ids).or_default();
        if pair.state != state {
            let (report_at, is_reported) = (now.saturating_add(REPORT_AFTER), pair.is_reported);
            *pair =
                Pair { state, generation: pair.generation + 1, link_at: Some(now), report_at, is_reported };
            for ids @ [from, _] in [ids, [second, first]] {
                let route = self.routes.entry(ids).or_default();
                *route = Route { view: route.view, ..Route::default() };
                let cluster = &mut self.clusters[from.0];
                cluster.due.retain(|(_, (route, _))| pair_of(*route) != pair_of(ids));
                if state.is_running() {
                    cluster.poll_at = now;
                }
            }
        }
        let names = |clusters: &[Cluster]| ids.map(|id| clusters[id.0].name.clone().unwrap_or_default());
        if let PairState::Stopped(stop) = state
            && pair.report_at <= now
        {
            (pair.report_at, pair.is_reported) = (now.saturating_add(REPORT_INTERVAL), true);
            self.events.push_back(Event::Stopped { clusters: names(&self.clusters), stop });
        } else if state.is_running() && std::mem::take(&mut pair.is_reported) {
            self.events.push_back(Event::Resumed { clusters: names(&self.clusters) });
        }
    }

    fn add_transfers(&mut self, now: Nanos, ids @ [from, to]: RouteId, listing: PartnerListing) {
        let route = self.routes.entry(ids).or_default();
        let has_new_share = std::mem::replace(&mut route.share, listing.share) != listing.share;
        route.listed = if has_new_share { 0 } else { listing.listed };
        if has_new_share || listing.has_more {
            self.clusters[from.0].poll_at = now;
        }
        // A repair ends its own debits.
        for transfer in listing.sent.into_iter().filter(|transfer| !transfer.is_repair) {
            let id = transfer.credit_id;
            route.transfers.entry(id).or_insert_with(|| {
                self.clusters[to.0].due.insert((now, (ids, id)));
                Progress {
                    transfer,
                    phase: Phase::Credit,
                    answered_at: Position::default(),
                    failures: 0,
                    since: now,
                }
            });
        }
    }

    fn handle_step(&mut self, now: Nanos, key @ (ids, id): TransferKey, answer: Answer) {
        let transfers = &mut self.routes.entry(ids).or_default().transfers;
        let Some(progress) = transfers.get_mut(&id) else { return };
        let (StepResult { outcome, position }, mut wait) = match answer {
            Answer::Step(result) => (result, Nanos(0)),
            Answer::Unanswered { wait, problem } => {
                (StepResult { outcome: Outcome::Later(problem), position: None }, wait)
            }
            Answer::Listing(_) | Answer::Entries(_) => {
                (StepResult { outcome: Outcome::Later(String::new()), position: None }, Nanos(0))
            }
        };
        let Listed { request, amount, .. } = &progress.transfer;
        let next = match (progress.phase.clone(), outcome) {
            (phase, Outcome::Later(_)) => Err(phase),
            // The answer on which a post depends may be lost.
            (_, Outcome::LinkChanged) => Err(Phase::Credit),
            (Phase::Credit, Outcome::Done) => Ok(Phase::Post),
            (Phase::Credit, Outcome::Refused(refusal)) => Ok(Phase::Cancel { refusal }),
            // The exchange's own refusal is the reason. Without one, that of the web node is.
            (Phase::Cancel { refusal }, Outcome::Cancelled(known)) => {
                Ok(Phase::Void { refusal: known.or(Some(refusal)) })
            }
            (Phase::Cancel { .. }, Outcome::Executed(entry)) if entry.is_credit_of(request, *amount) => {
                Ok(Phase::Post)
            }
            (phase @ (Phase::Post | Phase::Void { .. }), outcome @ (Outcome::Done | Outcome::Finished)) => {
                transfers.remove(&id);
                let ended = if let Phase::Void { refusal } = phase {
                    Event::Voided { id, refusal }
                } else {
                    Event::Posted { id }
                };
                return self.events.extend((outcome == Outcome::Done).then_some(ended));
            }
            (phase, outcome) => {
                let answer = match outcome {
                    Outcome::Executed(_) | Outcome::IdTaken => {
                        "the id of its credit was used for something else".to_owned()
                    }
                    other => format!("{other:?}"),
                };
                let reason = format!("{amount} {} {request}: {answer}", request.currency);
                self.events.push_back(Event::Blocked { id, reason });
                wait = LAST_RETRY;
                Err(phase)
            }
        };
        match next {
            Ok(phase) => {
                (progress.phase, progress.failures) = (phase, 0);
                progress.answered_at = position.unwrap_or_default();
            }
            Err(phase) => {
                wait = wait.max(retry_pause(progress.failures));
                (progress.phase, progress.failures) = (phase, progress.failures + 1);
            }
        }
        let phase = progress.phase.clone();
        self.schedule(key, &phase, now.saturating_add(wait));
    }
}

fn retry_pause(failures: u32) -> Nanos {
    Nanos(FIRST_RETRY.0 << failures.min(16)).min(LAST_RETRY)
}

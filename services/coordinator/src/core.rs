//! The state machine that drives cross-cluster transfers. It does no I/O: the caller sends the requests that
//! it emits and feeds back the responses.
//!
//! The coordinator polls each cluster for open transfers, credits each in the receiving cluster, and then
//! posts it in the sending one. A rejected credit is cancelled before the transfer is voided, because a
//! delayed copy or another coordinator's attempt could otherwise still succeed.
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
//!
//! - A transfer is posted only after the receiver confirms the credit, and voided only after the receiver
//!   confirms that a rejection has consumed the credit's id. Each step names the log position of the response
//!   that it depends on.
//! - A transfer is processed only while its pair of clusters stays in the fencing state in which it was
//!   listed. Any state change drops it from memory until it is listed again.
//! - Nothing is persisted. Steps are idempotent, so any coordinator may repeat them in any order.

use crate::fence::{PairState, Stop, View};
use backon::{BackoffBuilder, ExponentialBuilder};
use exchange_messages::ClOrdId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use transit::{
    Entries, Instruction, Link, Listed, Listing, Outcome, PartnerListing, PartnerPoll, Poll, Position, Share,
    Step, StepResult, Token, derived_id,
};
use wire::Nanos;

/// The maximum number of transfer steps (credits, cancels, posts and voids) in flight to one cluster. This
/// fits within the limit of a bulk request, and within half of an API key's default rate limit.
const MAX_IN_FLIGHT: usize = 500;
/// Once this many transfers from one cluster to another are held in memory, the coordinator stops fetching
/// more until some complete.
const MAX_TRANSFERS: usize = 10_000;
/// Time between two polls of a cluster.
const POLL_INTERVAL: Nanos = Nanos::from_millis(100);
/// How often the coordinator rereads a cluster's list of open transfers from the beginning, to pick up
/// transfers that another coordinator abandoned.
const RESCAN_INTERVAL: Nanos = Nanos(10 * Nanos::SECOND.0);
/// The initial retry delay. It doubles after each consecutive failure.
const FIRST_RETRY: Nanos = Nanos::from_millis(50);
/// The maximum retry delay for a step.
const LAST_RETRY: Nanos = Nanos(10 * Nanos::SECOND.0);
/// More doublings than it takes from `FIRST_RETRY` to `LAST_RETRY`. It bounds the work of computing a delay.
const MAX_DOUBLINGS: usize = 16;
/// The maximum retry delay for a poll.
const LAST_POLL_RETRY: Nanos = Nanos(2 * Nanos::SECOND.0);
/// After this many consecutive failed polls, a cluster counts as down and its transfers are dropped from
/// memory until it responds again.
const POLLS_UNTIL_DOWN: u32 = 3;
/// Coordinators divide the open transfers among themselves. If a coordinator's requests to a cluster keep
/// failing for this long, it stops claiming its share, so that the other coordinators take those transfers
/// over.
const FAILING_AFTER: Nanos = Nanos(5 * Nanos::SECOND.0);
/// How long transfers between two clusters must have been stopped before the coordinator reports it. The
/// delay avoids false alarms, because a briefly lagging web node looks the same as a cluster that has lost
/// part of its log.
const REPORT_AFTER: Nanos = Nanos(2 * Nanos::SECOND.0);
/// How often a problem that needs an operator is reported again.
const REPORT_INTERVAL: Nanos = Nanos(60 * Nanos::SECOND.0);

/// A cluster's index in the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub usize);

/// The operation that a request asks a cluster to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Read the cluster's position, links and open transfers.
    Poll(Poll),
    /// Execute a step of a transfer or repair, with fencing. The step names the link (this cluster's record
    /// of the other cluster's log history) that it expects, and the engine rejects the step if the link has
    /// changed.
    Step(Instruction),
    /// Credit, cancel, post or void without fencing, because the two clusters keep no links (records of each
    /// other's log position). The instruction's `relies_on` field is zero.
    Unfenced(Instruction),
    /// Read a page of a transit account's entries.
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
    /// The correlation id to pass back with the response.
    pub number: u64,
    /// The cluster.
    pub cluster: ClusterId,
    /// The operation to perform.
    pub action: Action,
}

/// A cluster's response to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The response to [`Action::Poll`].
    Listing(Listing),
    /// The response to [`Action::Step`] or [`Action::Unfenced`].
    Step(StepResult),
    /// The response to [`Action::Entries`].
    Entries(Entries),
    /// The outcome is unknown or the failure is temporary, so the request should be retried.
    Unanswered {
        /// The minimum delay before retrying.
        wait: Nanos,
        /// A human-readable description of the failure.
        problem: String,
    },
}

impl Answer {
    /// An `Unanswered` response with no minimum retry delay.
    pub fn none(problem: impl Into<String>) -> Self {
        Self::Unanswered { wait: Nanos(0), problem: problem.into() }
    }
}

/// A notification from the coordinator, for logs and metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A transfer completed: the receiver credited it and the sender posted it.
    Posted {
        /// The id of the credit.
        id: ClOrdId,
    },
    /// The credit was rejected, and the sender released the reserved money to the payer.
    Voided {
        /// The id of the credit.
        id: ClOrdId,
        /// Why it was refused.
        refusal: Option<String>,
    },
    /// Open transfers are addressed to a cluster that is not in the configuration.
    UnknownCluster {
        /// Its name.
        name: String,
    },
    /// Two configured clusters report the same name. No transfers are delivered to either.
    SameName {
        /// The name.
        name: String,
    },
    /// An operator must intervene: the receiver used a credit id for something else, or a request that should
    /// always succeed was rejected.
    Blocked {
        /// The id of the request.
        id: ClOrdId,
        /// A description of the response.
        reason: String,
    },
    /// Transfers between two clusters are stopped in both directions.
    Stopped {
        /// The names of the two clusters.
        clusters: [String; 2],
        /// The reason for the stop.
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
    /// The receiving cluster's log position when it answered the credit or cancel. The post or void passes it
    /// to the sending cluster, which records that its own log depends on that position.
    answered_at: Position,
    /// The number of consecutive failed attempts, which drives the backoff.
    failures: u32,
    /// When this coordinator first saw the transfer.
    since: Nanos,
}

/// The sending and the receiving cluster.
type RouteId = [ClusterId; 2];
/// A transfer: its route, and the id of its credit.
type TransferKey = (RouteId, ClOrdId);

/// The transfers from one cluster to another.
#[derive(Clone, Debug, Default)]
struct Route {
    /// The sending cluster's last poll response about the receiving cluster, used to decide whether transfers
    /// may run.
    view: Option<View>,
    /// The pagination cursor into the sender's open transfers.
    listed: u64,
    rescan_at: Nanos,
    share: Share,
    transfers: BTreeMap<ClOrdId, Progress>,
}

/// The fencing state shared by both directions between two clusters.
#[derive(Clone, Debug, Default)]
struct Pair {
    state: PairState,
    /// Incremented on every state change, so that responses to requests from an earlier state can be ignored.
    generation: u64,
    /// When the next request to update a link (one cluster's record of the other's log position) may be sent,
    /// or `None` while such a request is in flight.
    link_at: Option<Nanos>,
    report_at: Nanos,
    is_reported: bool,
}

fn pair_of([from, to]: RouteId) -> RouteId {
    [from.min(to), from.max(to)]
}

#[derive(Clone, Debug, Default)]
struct Cluster {
    /// The name that the cluster reports, or `None` until it first responds.
    name: Option<String>,
    poll_at: Nanos,
    is_polling: bool,
    failed_polls: u32,
    /// When the current run of failed steps began, or `None` if the last step got a definite outcome.
    failing_since: Option<Nanos>,
    report_at: Nanos,
    in_flight: usize,
    /// The transfers whose next step goes to this cluster, ordered by due time.
    due: BTreeSet<(Nanos, TransferKey)>,
}

/// One partner cluster named in a poll: its id, the pair's generation when the poll was sent, and the query.
type Polled = (ClusterId, u64, PartnerPoll);

/// What a request in flight is for.
#[derive(Clone, Debug)]
enum Purpose {
    Poll(Vec<Polled>),
    Link { pair: RouteId, id: ClOrdId, generation: u64 },
    Transfer { key: TransferKey, generation: u64 },
}

/// The coordinator's state machine. Any number of coordinators can serve the same clusters concurrently.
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
    /// Creates a coordinator for the given number of clusters. `id` must be unique among coordinators, so
    /// choose it at random.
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

    /// The number of unfinished transfers that this coordinator is tracking.
    #[must_use]
    pub fn open(&self) -> usize {
        self.routes.values().map(|route| route.transfers.len()).sum()
    }

    /// When this coordinator first saw its oldest unfinished transfer.
    #[must_use]
    pub fn oldest(&self) -> Option<Nanos> {
        self.routes.values().flat_map(|route| route.transfers.values()).map(|progress| progress.since).min()
    }

    /// Removes and returns the oldest pending event.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// Returns the next request that is due. The caller must report a response for every request, using
    /// [`Answer::Unanswered`] if none arrives.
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
            let has_capacity = cluster.in_flight < MAX_IN_FLIGHT;
            let due = cluster.due.first().filter(|_| has_capacity).map(|(at, _)| *at);
            poll.into_iter().chain(due).min()
        };
        let linking = self.pairs.values().filter(|pair| matches!(pair.state, PairState::Linking { .. }));
        self.clusters.iter().filter_map(of).chain(linking.filter_map(|pair| pair.link_at)).min()
    }

    fn name(&self, id: ClusterId) -> String {
        self.clusters[id.0].name.clone().unwrap_or_default()
    }

    /// Whether the cluster has reported its name, and no other cluster has reported the same name.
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
        let has_capacity = is_running && route.transfers.len() < MAX_TRANSFERS;
        if has_capacity && route.rescan_at <= now {
            (route.listed, route.rescan_at) = (0, now.saturating_add(RESCAN_INTERVAL));
        }
        let poll = PartnerPoll {
            cluster,
            after: has_capacity.then_some(route.listed),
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

    /// Queues a transfer's next step: at the receiver for a credit or cancel, and at the sender for a post or
    /// void.
    fn schedule(&mut self, key @ ([from, to], _): TransferKey, phase: &Phase, at: Nanos) {
        let cluster = if matches!(phase, Phase::Credit | Phase::Cancel { .. }) { to } else { from };
        self.clusters[cluster.0].due.insert((at, key));
    }

    fn is_current(&self, ids: RouteId, generation: u64) -> bool {
        self.pairs.get(&pair_of(ids)).is_some_and(|pair| pair.generation == generation)
    }

    /// Processes the response to request `number`.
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
                self.clear_views(now, id);
            }
            return;
        };
        (cluster.failed_polls, cluster.poll_at) = (0, now.saturating_add(POLL_INTERVAL));
        if cluster.name.as_ref() != Some(&name) {
            cluster.name = Some(name.clone());
            if !self.has_own_name(id) {
                self.events.push_back(Event::SameName { name });
            }
            // The cluster has reported its name for the first time, or a different name. Polls identify
            // partner clusters by name, so discard the earlier poll results and poll all clusters again.
            for other in (0..self.clusters.len()).map(ClusterId) {
                self.clear_views(now, other);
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
        // `names` are destination clusters of open transfers. Report one as missing from the configuration
        // only once every configured cluster has responded, since a silent cluster could have that name.
        let is_possible =
            |name: &String| self.clusters.iter().any(|it| it.name.as_ref().is_none_or(|it| it == name));
        names.retain(|name| !is_possible(name));
        let cluster = &mut self.clusters[id.0];
        if !names.is_empty() && cluster.report_at <= now {
            cluster.report_at = now.saturating_add(REPORT_INTERVAL);
            self.events.extend(names.into_iter().map(|name| Event::UnknownCluster { name }));
        }
    }

    fn clear_views(&mut self, now: Nanos, id: ClusterId) {
        for partner in (0..self.clusters.len()).map(ClusterId) {
            self.routes.entry([id, partner]).or_default().view = None;
            self.update_pair(now, pair_of([id, partner]));
        }
    }

    fn update_pair(&mut self, now: Nanos, ids @ [first, second]: RouteId) {
        let view = |ids| self.routes.get(&ids).and_then(|route: &Route| route.view);
        let state = match view(ids).zip(view([second, first])) {
            None => PairState::Unknown,
            // A cluster that sends money to itself needs no fence: debit and credit are in the same log and
            // are lost together.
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
        // Skip open transfers that `lockstep coordinate --repair` created. The repair posts or voids those
        // itself.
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
            // The step was fenced off, as happens after a failover, restore or repair. The receiving cluster
            // may have lost the credit, so start the transfer again from the credit step.
            (_, Outcome::LinkChanged) => Err(Phase::Credit),
            (Phase::Credit, Outcome::Done) => Ok(Phase::Post),
            (Phase::Credit, Outcome::Refused(refusal)) => Ok(Phase::Cancel { refusal }),
            // Prefer the rejection reason that the engine recorded, and fall back to the web node's.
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
    let pauses = ExponentialBuilder::new()
        .with_min_delay(Duration::from_nanos(FIRST_RETRY.0))
        .with_max_delay(Duration::from_nanos(LAST_RETRY.0))
        .with_max_times(MAX_DOUBLINGS);
    pauses
        .build()
        .nth(failures as usize)
        .map_or(LAST_RETRY, |pause| Nanos::from_millis(pause.as_millis() as u64))
}

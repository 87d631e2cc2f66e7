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
//!   the id of the credit is used up by a refusal.
//! - Nothing is kept. Each step can be repeated, by any coordinator and in any order: the clusters execute it once.

use fix::amount::shortest;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use wire::{AccountName, Nanos};

/// Requests to one cluster that may be on their way at the same time. They fit into one bulk, and into half of a key's default rate.
const MAX_IN_FLIGHT: usize = 500;
/// The most transfers in memory. More are read when some of these are done.
const MAX_TRANSFERS: usize = 10_000;
/// Transfers in one answer to [`Action::List`].
pub const PAGE_LEN: usize = 1_000;
/// Time between two questions for new transfers.
const LIST_INTERVAL: Nanos = Nanos::from_millis(100);
/// Time after which all transfers are listed again: another coordinator may have given up on some.
const RESCAN_INTERVAL: Nanos = Nanos(10 * Nanos::SECOND.0);
/// The pause after the first request without an answer. It doubles each time.
const FIRST_RETRY: Nanos = Nanos::from_millis(50);
/// The longest pause.
const LAST_RETRY: Nanos = Nanos(10 * Nanos::SECOND.0);

/// A cluster, by its place in the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub usize);

/// Money that is on its way to another cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentTransfer {
    /// The id under which the other cluster credits it.
    pub credit_id: String,
    /// The name of the cluster that is to receive it.
    pub to_cluster: String,
    /// The account there.
    pub to_account: String,
    /// The amount, as a decimal text.
    pub amount: String,
    /// The currency's code.
    pub currency: String,
    /// The position in the log of the cluster that has sent it.
    pub seq: u64,
    /// The cluster itself has sent it, since the account that had it is in another one now.
    pub is_forwarded: bool,
}

/// A credit in the receiving cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credit {
    /// The account that stands for the sending cluster.
    pub from_account: String,
    /// The account that receives the money.
    pub to_account: String,
    /// The amount.
    pub amount: String,
    /// The currency.
    pub currency: String,
    /// It is money of an account that has moved. So a cluster that would send it back refuses it.
    pub is_forwarded: bool,
}

impl Credit {
    /// Whether this is the same credit. Clusters can have other numbers of decimals, and do not tell who has sent the money.
    fn is_same(&self, other: &Self) -> bool {
        (&self.from_account, &self.to_account, &self.currency)
            == (&other.from_account, &other.to_account, &other.currency)
            && shortest(&self.amount) == shortest(&other.amount)
    }
}

/// What a cluster is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// For the money that is on its way from there, behind this position of its log.
    List {
        /// The position.
        after: u64,
    },
    /// To credit money, once.
    Credit {
        /// The id of the credit.
        id: String,
        /// Accounts and amount.
        credit: Credit,
    },
    /// Never to execute the credit with this id from now on, and to say what became of it.
    Cancel {
        /// The id of the credit.
        id: String,
    },
    /// To post the money that it has sent.
    Post {
        /// The id of the credit.
        id: String,
    },
    /// To release the money.
    Void {
        /// The id of the credit.
        id: String,
        /// Why the other cluster has refused it.
        refusal: Option<String>,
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
    /// To [`Action::List`].
    Sent {
        /// The name of this cluster.
        cluster: String,
        /// The transfers, the oldest first, and at most [`PAGE_LEN`].
        transfers: Vec<SentTransfer>,
    },
    /// It is done, now or before.
    Done,
    /// It is not done, for this reason, and will not be soon.
    Refused(String),
    /// To [`Action::Cancel`]: the credit was not executed, and never will be.
    Cancelled {
        /// Why, if the exchange has refused it before.
        refusal: Option<String>,
    },
    /// To [`Action::Cancel`]: this was executed under the id before.
    Executed(Credit),
    /// To [`Action::Post`] and [`Action::Void`]: the money is no longer on its way.
    Finished,
    /// Nothing is known, or it may be done later.
    Unanswered {
        /// How long to wait at least.
        wait: Nanos,
    },
}

/// What has happened, for logs and metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Money has arrived, and the sender's is posted.
    Posted {
        /// The id of the credit.
        id: String,
    },
    /// Money was refused, and the sender has it back.
    Voided {
        /// The id of the credit.
        id: String,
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
        /// The id of the credit.
        id: String,
        /// What was answered.
        reason: String,
    },
}

/// The next step of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Credit,
    Cancel { refusal: String },
    Post,
    Void { refusal: Option<String> },
}

#[derive(Clone, Debug)]
struct Progress {
    transfer: SentTransfer,
    step: Step,
    /// Requests without an answer, one after the other.
    failures: u32,
    /// When it was first listed.
    since: Nanos,
}

/// The cluster that has sent the money, and the id of its credit.
type TransferKey = (ClusterId, String);

#[derive(Clone, Debug, Default)]
struct Cluster {
    /// Known from its first answer.
    name: Option<String>,
    /// The last listed position.
    listed: u64,
    list_at: Nanos,
    rescan_at: Nanos,
    is_listing: bool,
    in_flight: usize,
    failures: u32,
    /// The transfers whose next step is a request to this cluster, by its time.
    due: BTreeSet<(Nanos, TransferKey)>,
}

/// What a request on its way is for: a list, or a transfer.
type Purpose = (ClusterId, Option<TransferKey>);

/// A coordinator. Any number of them can carry money between the same clusters.
#[derive(Clone, Debug)]
pub struct Coordinator {
    clusters: Vec<Cluster>,
    transfers: BTreeMap<TransferKey, Progress>,
    requests: BTreeMap<u64, Purpose>,
    next_number: u64,
    events: VecDeque<Event>,
}

impl Coordinator {
    /// A coordinator for so many clusters.
    #[must_use]
    pub fn new(clusters: usize) -> Self {
        Self {
            clusters: vec![Cluster::default(); clusters],
            transfers: BTreeMap::new(),
            requests: BTreeMap::new(),
            next_number: 1,
            events: VecDeque::new(),
        }
    }

    /// The transfers that it knows and has not ended.
    #[must_use]
    pub fn open(&self) -> usize {
        self.transfers.len()
    }

    /// Since when it has known the oldest of them.
    #[must_use]
    pub fn oldest(&self) -> Option<Nanos> {
        self.transfers.values().map(|progress| progress.since).min()
    }

    /// What has happened since the last call.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// The next request that is due. Its answer must follow, or [`Answer::Unanswered`].
    pub fn poll_request(&mut self, now: Nanos) -> Option<Request> {
        (0..self.clusters.len()).find_map(|at| self.poll_cluster(now, ClusterId(at)))
    }

    /// When the next request is due, unless an answer comes earlier.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        let of = |cluster: &Cluster| {
            let list = (!cluster.is_listing).then_some(cluster.list_at);
            let has_room = cluster.in_flight < MAX_IN_FLIGHT;
            let due = cluster.due.first().filter(|_| has_room).map(|(at, _)| *at);
            list.into_iter().chain(due).min()
        };
        self.clusters.iter().filter_map(of).min()
    }

    fn poll_cluster(&mut self, now: Nanos, id: ClusterId) -> Option<Request> {
        let is_full = self.transfers.len() >= MAX_TRANSFERS;
        let cluster = &mut self.clusters[id.0];
        if !cluster.is_listing && cluster.list_at <= now {
            if is_full {
                cluster.list_at = now.saturating_add(LIST_INTERVAL);
            } else {
                if cluster.rescan_at <= now {
                    (cluster.listed, cluster.rescan_at) = (0, now.saturating_add(RESCAN_INTERVAL));
                }
                cluster.is_listing = true;
                let action = Action::List { after: cluster.listed };
                return Some(self.request(id, None, action));
            }
        }
        while self.clusters[id.0].in_flight < MAX_IN_FLIGHT {
            let due = &mut self.clusters[id.0].due;
            if due.first().is_none_or(|(at, _)| *at > now) {
                return None;
            }
            let (_, key) = due.pop_first()?;
            if let Some(action) = self.next_action(now, id, &key) {
                self.clusters[id.0].in_flight += 1;
                return Some(self.request(id, Some(key), action));
            }
        }
        None
    }

    /// What this cluster is asked for a transfer. `None` if it is another one's turn.
    fn next_action(&mut self, now: Nanos, cluster: ClusterId, key: &TransferKey) -> Option<Action> {
        let Progress { transfer, step, .. } = self.transfers.get(key)?;
        let id = key.1.clone();
        let action = match step {
            Step::Post => Action::Post { id },
            Step::Void { refusal } => Action::Void { id, refusal: refusal.clone() },
            Step::Credit | Step::Cancel { .. } => match self.find(&transfer.to_cluster) {
                Some(found) if found == cluster => {
                    if let Step::Cancel { .. } = step {
                        Action::Cancel { id }
                    } else {
                        Action::Credit { id, credit: self.credit(key.0, transfer)? }
                    }
                }
                Some(_) => {
                    self.schedule(key, now);
                    return None;
                }
                None => {
                    let name = transfer.to_cluster.clone();
                    // It may only not have answered yet.
                    if self.clusters.iter().all(|cluster| cluster.name.is_some()) {
                        self.events.push_back(Event::UnknownCluster { name });
                    }
                    self.schedule(key, now.saturating_add(LAST_RETRY));
                    return None;
                }
            },
        };
        Some(action)
    }

    fn credit(&self, source: ClusterId, transfer: &SentTransfer) -> Option<Credit> {
        let name = self.clusters[source.0].name.as_ref()?;
        Some(Credit {
            from_account: AccountName::of_cluster(name).ok()?.to_string(),
            to_account: transfer.to_account.clone(),
            amount: transfer.amount.clone(),
            currency: transfer.currency.clone(),
            is_forwarded: transfer.is_forwarded,
        })
    }

    fn request(&mut self, cluster: ClusterId, key: Option<TransferKey>, action: Action) -> Request {
        let number = self.next_number;
        self.next_number += 1;
        self.requests.insert(number, (cluster, key));
        Request { number, cluster, action }
    }

    /// The only cluster with this name.
    fn find(&self, name: &str) -> Option<ClusterId> {
        let mut named = (0..)
            .map(ClusterId)
            .zip(&self.clusters)
            .filter(|(_, cluster)| cluster.name.as_deref() == Some(name));
        let found = named.next().map(|(id, _)| id);
        found.filter(|_| named.next().is_none())
    }

    /// Puts a transfer into the queue of the cluster that is asked next.
    fn schedule(&mut self, key: &TransferKey, at: Nanos) {
        let Some(progress) = self.transfers.get(key) else { return };
        let cluster = match progress.step {
            Step::Credit | Step::Cancel { .. } => self.find(&progress.transfer.to_cluster).unwrap_or(key.0),
            Step::Post | Step::Void { .. } => key.0,
        };
        self.clusters[cluster.0].due.insert((at, key.clone()));
    }

    /// Takes the answer to a request.
    pub fn handle_answer(&mut self, now: Nanos, number: u64, answer: Answer) {
        let Some((cluster, key)) = self.requests.remove(&number) else { return };
        match key {
            None => self.handle_list(now, cluster, answer),
            Some(key) => {
                self.clusters[cluster.0].in_flight -= 1;
                self.handle_step(now, &key, answer);
            }
        }
    }

    fn handle_list(&mut self, now: Nanos, id: ClusterId, answer: Answer) {
        let cluster = &mut self.clusters[id.0];
        cluster.is_listing = false;
        let Answer::Sent { cluster: name, transfers } = answer else {
            let wait = if let Answer::Unanswered { wait } = answer { wait } else { Nanos(0) };
            cluster.list_at = now.saturating_add(wait.max(retry_pause(cluster.failures)));
            cluster.failures += 1;
            return;
        };
        cluster.failures = 0;
        // A full page is followed by the next one.
        let pause = if transfers.len() < PAGE_LEN { LIST_INTERVAL } else { Nanos(0) };
        cluster.list_at = now.saturating_add(pause);
        cluster.listed = transfers.iter().map(|transfer| transfer.seq).max().unwrap_or(0).max(cluster.listed);
        if cluster.name.as_ref() != Some(&name) {
            cluster.name = Some(name.clone());
            if self.find(&name).is_none() {
                self.events.push_back(Event::SameName { name });
            }
        }
        for transfer in transfers {
            let key = (id, transfer.credit_id.clone());
            if !self.transfers.contains_key(&key) {
                self.transfers
                    .insert(key.clone(), Progress { transfer, step: Step::Credit, failures: 0, since: now });
                self.schedule(&key, now);
            }
        }
    }

    fn handle_step(&mut self, now: Nanos, key: &TransferKey, answer: Answer) {
        let Some(progress) = self.transfers.get(key) else { return };
        let id = key.1.clone();
        let expected = self.credit(key.0, &progress.transfer);
        let next = match (progress.step.clone(), answer) {
            (_, Answer::Unanswered { wait }) => return self.retry(now, key, wait),
            (Step::Credit, Answer::Done) => Step::Post,
            (Step::Credit, Answer::Refused(refusal)) => Step::Cancel { refusal },
            // The exchange's own refusal is the reason. Without one, that of the web node is.
            (Step::Cancel { refusal }, Answer::Cancelled { refusal: known }) => {
                Step::Void { refusal: Some(known.unwrap_or(refusal)) }
            }
            (Step::Cancel { .. }, Answer::Executed(credit))
                if expected.as_ref().is_some_and(|expected| credit.is_same(expected)) =>
            {
                Step::Post
            }
            (Step::Post, Answer::Done) => {
                self.transfers.remove(key);
                return self.events.push_back(Event::Posted { id });
            }
            (Step::Void { refusal }, Answer::Done) => {
                self.transfers.remove(key);
                return self.events.push_back(Event::Voided { id, refusal });
            }
            (Step::Post | Step::Void { .. }, Answer::Finished) => {
                self.transfers.remove(key);
                return;
            }
            (_, answer) => {
                self.events.push_back(Event::Blocked { id, reason: format!("{answer:?}") });
                return self.retry(now, key, LAST_RETRY);
            }
        };
        if let Some(progress) = self.transfers.get_mut(key) {
            (progress.step, progress.failures) = (next, 0);
        }
        self.schedule(key, now);
    }

    fn retry(&mut self, now: Nanos, key: &TransferKey, wait: Nanos) {
        let Some(progress) = self.transfers.get_mut(key) else { return };
        let pause = retry_pause(progress.failures);
        progress.failures += 1;
        self.schedule(key, now.saturating_add(wait.max(pause)));
    }
}

fn retry_pause(failures: u32) -> Nanos {
    Nanos(FIRST_RETRY.0 << failures.min(16)).min(LAST_RETRY)
}

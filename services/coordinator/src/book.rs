//! What two clusters have booked of the transfers from one to the other, and where they differ.
//!
//! Every post, credit and return names the request that it belongs to, also one that a repair has booked under an id of its own. The
//! books agree if, for each request, as much was posted as was credited or returned.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use transit::{Amount, Entry, EntryKind, Listed, Remittance, credit_id};
use wire::ClOrdId;

/// A request: the id of its credit, and its digest. A cluster that has lost a request can use its id for another one.
pub(crate) type Key = (ClOrdId, [u8; 16]);

/// A request whose posts and credits are not equal.
#[derive(Clone, Debug)]
struct Tally {
    request: Remittance,
    /// Posted, less credited and returned.
    balance: Amount,
}

/// The transfers from one cluster to another.
#[derive(Clone, Debug, Default)]
pub(crate) struct Book {
    from: String,
    to: String,
    tallies: BTreeMap<Key, Tally>,
    /// Credits that carry no request, until a transfer with their id and terms is found.
    anonymous: BTreeMap<ClOrdId, Entry>,
    /// The ids of all credits.
    credited: BTreeSet<ClOrdId>,
    /// The open transfers, as last read.
    open: BTreeMap<Key, Vec<Listed>>,
    /// The number of posts.
    posted: usize,
}

/// What is wrong with a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DifferenceKind {
    /// It was posted, and the other cluster has not credited it.
    Lost,
    /// It was credited, and is neither posted nor open.
    Made,
    /// It is open, and the other cluster has credited another request under its id.
    IdTaken,
}

/// A contradiction between two clusters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The id of the credit.
    pub id: ClOrdId,
    /// The cluster that has sent the money.
    pub from: String,
    /// The cluster that was to receive it.
    pub to: String,
    /// Amount, currency, payer, receiver and the client's id.
    pub transfer: String,
    /// What is wrong.
    pub kind: DifferenceKind,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, from, to, transfer, kind } = self;
        let kind = match kind {
            DifferenceKind::Lost => "is posted, but not credited there",
            DifferenceKind::Made => "is credited there, but neither posted nor in flight here",
            DifferenceKind::IdTaken => "is open, but another transfer was credited there under its id",
        };
        write!(f, "{from} to {to}: {transfer} {kind} (id {id})")
    }
}

/// The result of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Transfers that both sides have.
    pub agreed: usize,
    /// Transfers that are credited, and not posted yet.
    pub in_flight: usize,
    /// Transfers that are not credited yet.
    pub waiting: usize,
    /// The contradictions.
    pub differences: Vec<Difference>,
}

/// The next thing that a repair does for a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fix {
    /// An open transfer is credited already.
    Post(Listed),
    /// An earlier repair's debit has no credit any more.
    Void(Listed),
    /// An open transfer needs a credit under another id.
    Carry(Listed),
    /// So much was posted and not credited. `is_id_free`: no credit has the request's own id.
    Credit { request: Remittance, amount: Amount, is_id_free: bool },
    /// So much was credited and not debited.
    Debit { request: Remittance, amount: Amount },
}

pub(crate) fn describe(amount: Amount, request: &Remittance) -> String {
    format!("{amount} {} {request}", request.currency)
}

impl Book {
    pub(crate) fn new(from: &str, to: &str) -> Self {
        Self { from: from.to_owned(), to: to.to_owned(), ..Self::default() }
    }

    fn key(&self, request: &Remittance) -> Key {
        (credit_id(&self.from, request.participant, request.id), request.digest())
    }

    fn book(&mut self, key: Key, request: Remittance, amount: Amount) {
        let tally = self.tallies.entry(key).or_insert(Tally { request, balance: Amount::default() });
        tally.balance = tally.balance + amount;
        if tally.balance.signum() == 0 {
            self.tallies.remove(&key);
        }
    }

    /// Books the anonymous credit of a transfer, if there is one.
    fn claim(&mut self, key: Key, request: &Remittance) {
        if self.anonymous.get(&key.0).is_some_and(|credit| credit.is_credit_of(request, request.amount)) {
            self.anonymous.remove(&key.0);
            self.book(key, request.clone(), -request.amount);
        }
    }

    /// Adds a post or return of the sending cluster, or a credit of the receiving one.
    pub(crate) fn add(&mut self, entry: Entry) {
        if entry.kind == EntryKind::Credited {
            self.credited.insert(entry.credit_id);
        }
        let Some(request) = entry.request else {
            let id = entry.credit_id;
            self.anonymous.insert(id, entry);
            let posted = self.tallies.range((id, [0; 16])..=(id, [u8::MAX; 16]));
            for (key, request) in posted.map(|(key, it)| (*key, it.request.clone())).collect::<Vec<_>>() {
                self.claim(key, &request);
            }
            return;
        };
        let (key, is_post) = (self.key(&request), entry.kind == EntryKind::Posted);
        if is_post {
            self.posted += 1;
            // A late post can arrive between the two reads. As both open and posted, the transfer would be credited again.
            let posted_id = entry.credit_id;
            if let Some(open) = self.open.get_mut(&key) {
                open.retain(|transfer| transfer.credit_id != posted_id);
            }
            self.claim(key, &request);
        }
        self.book(key, request, if is_post { entry.amount } else { -entry.amount });
    }

    /// Replaces the open transfers.
    pub(crate) fn set_open(&mut self, open: Vec<Listed>) {
        self.open.clear();
        for transfer in open {
            let key = self.key(&transfer.request);
            self.claim(key, &transfer.request);
            self.open.entry(key).or_default().push(transfer);
        }
    }

    /// The ids of all that is not settled in the entries read so far.
    pub(crate) fn unsettled(&self) -> BTreeSet<ClOrdId> {
        self.tallies.keys().map(|(id, _)| *id).chain(self.anonymous.keys().copied()).collect()
    }

    fn balance(&self, key: &Key) -> Amount {
        self.tallies.get(key).map(|tally| tally.balance).unwrap_or_default()
    }

    /// Adds the result for this book. While money moves, only requests that were `unsettled` before the last reads can be judged.
    pub(crate) fn compare(&self, unsettled: &BTreeSet<ClOrdId>, result: &mut Comparison) {
        let mut differ = |id: ClOrdId, transfer, kind| {
            if unsettled.contains(&id) {
                result.differences.push(Difference {
                    id,
                    from: self.from.clone(),
                    to: self.to.clone(),
                    transfer,
                    kind,
                });
            }
        };
        let mut lost = 0;
        for (key, Tally { request, balance }) in &self.tallies {
            let open = self.open.get(key).into_iter().flatten();
            let uncovered = open.fold(*balance, |sum, transfer| sum + transfer.amount);
            if balance.signum() > 0 {
                lost += 1;
                differ(key.0, describe(*balance, request), DifferenceKind::Lost);
            } else if uncovered.signum() < 0 {
                differ(key.0, describe(-uncovered, request), DifferenceKind::Made);
            }
        }
        for (id, Entry { amount, currency, to_account, .. }) in &self.anonymous {
            differ(
                *id,
                format!("{amount} {currency} to {to_account} (the credit names no payer)"),
                DifferenceKind::Made,
            );
        }
        for (key, transfer) in self.open.iter().flat_map(|(key, all)| all.iter().map(move |it| (key, it))) {
            if self.balance(key).signum() < 0 {
                result.in_flight += 1;
                continue;
            }
            result.waiting += 1;
            if self.credited.contains(&transfer.credit_id) {
                differ(key.0, describe(transfer.amount, &transfer.request), DifferenceKind::IdTaken);
            }
        }
        result.agreed += self.posted.saturating_sub(lost);
    }

    /// One fix for each request that needs any. Nothing but the repair may have posted or credited since the books were read.
    pub(crate) fn fixes(&self) -> BTreeMap<Key, Fix> {
        let mut fixes = BTreeMap::new();
        for (key, Tally { request, balance }) in &self.tallies {
            let (request, is_id_free) = (request.clone(), !self.credited.contains(&key.0));
            let fix = match self.open.get(key).and_then(|open| open.first()) {
                _ if balance.signum() > 0 => Fix::Credit { request, amount: *balance, is_id_free },
                Some(transfer) => Fix::Post(transfer.clone()),
                None => Fix::Debit { request, amount: -*balance },
            };
            fixes.insert(*key, fix);
        }
        for (key, transfer) in self.open.iter().flat_map(|(key, all)| all.iter().map(move |it| (key, it))) {
            if transfer.is_repair {
                fixes.entry(*key).or_insert_with(|| Fix::Void(transfer.clone()));
            } else if self.credited.contains(&transfer.credit_id) {
                fixes.entry(*key).or_insert_with(|| Fix::Carry(transfer.clone()));
            }
        }
        fixes
    }
}

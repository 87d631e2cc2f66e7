//! Reconciles the sender's and the receiver's records of the transfers from one cluster to another.
//!
//! Every post, credit and return identifies its original request, even if a repair booked it under another
//! id. The clusters agree if, for each request, the amount posted equals the amount credited or returned.

use exchange_messages::ClOrdId;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use transit::{Amount, Entry, EntryKind, Listed, Remittance, credit_id};

/// Identifies a cross-cluster transfer request by the id of its credit in the receiving cluster and by a hash
/// of the request. The id alone is not enough, because a cluster that has lost a request may accept a
/// different one under the same id.
pub(crate) type Key = (ClOrdId, [u8; 16]);

/// A cross-cluster transfer request for which the amount that the sender posted differs from the amount
/// credited or returned.
#[derive(Clone, Debug)]
struct Tally {
    request: Remittance,
    /// The amount posted minus the amounts credited and returned.
    balance: Amount,
}

/// The reconciliation state of the transfers in one direction between two clusters.
#[derive(Clone, Debug, Default)]
pub(crate) struct Book {
    from: String,
    to: String,
    tallies: BTreeMap<Key, Tally>,
    /// Credits in the receiving cluster that do not record which transfer request they belong to. Each stays
    /// here until the sending cluster shows a transfer with the same id and terms.
    anonymous: BTreeMap<ClOrdId, Entry>,
    /// The ids of all credits.
    credited: BTreeSet<ClOrdId>,
    /// The transfers that the sending cluster has neither posted nor voided yet, as of the last read.
    open: BTreeMap<Key, Vec<Listed>>,
    /// How many posted transfers have been read from the sending cluster.
    posted: usize,
}

/// What is wrong with a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DifferenceKind {
    /// Money was destroyed: the sender posted the transfer, but the receiver has not credited it.
    Lost,
    /// Money was created: the receiver credited the transfer, but it is neither posted nor open at the
    /// sender.
    Made,
    /// The transfer is still open at the sender, but the receiver has already used the transfer's credit id
    /// to credit a different request.
    IdTaken,
}

/// A discrepancy between two clusters' records of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The id of the credit.
    pub id: ClOrdId,
    /// The cluster that has sent the money.
    pub from: String,
    /// The cluster that was to receive it.
    pub to: String,
    /// A description for operators: amount, currency, payer, payee and the client's id.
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
    /// The number of transfers that are recorded in both clusters' ledgers.
    pub agreed: usize,
    /// The number of transfers that the receiver has credited but the sender has not posted yet.
    pub in_flight: usize,
    /// The number of open transfers that the receiver has not credited yet.
    pub waiting: usize,
    /// The discrepancies found.
    pub differences: Vec<Difference>,
}

/// The next action that `lockstep coordinate --repair` takes to make two clusters agree on one transfer
/// request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fix {
    /// Post this open transfer, which has already been credited.
    Post(Listed),
    /// Void this open transfer. An earlier repair created it as the debit for a credit that the receiving
    /// cluster has since lost.
    Void(Listed),
    /// Credit this open transfer under a new id, because a different credit has already used the transfer's
    /// regular credit id.
    Carry(Listed),
    /// Credit `amount`, which was posted but not credited. `is_id_free` is true if no credit has used the
    /// request's regular credit id.
    Credit { request: Remittance, amount: Amount, is_id_free: bool },
    /// Debit `amount`, which was credited without a matching debit.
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

    /// Attributes a matching credit in `anonymous` to `request`, if there is one.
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
            // The transfer may have been posted after the open transfers were read, and so still be listed in
            // `open`. Remove it from there, or a repair would credit it a second time.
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

    /// The credit ids of all requests that do not balance in the entries read so far.
    pub(crate) fn unsettled(&self) -> BTreeSet<ClOrdId> {
        self.tallies.keys().map(|(id, _)| *id).chain(self.anonymous.keys().copied()).collect()
    }

    fn balance(&self, key: &Key) -> Amount {
        self.tallies.get(key).map(|tally| tally.balance).unwrap_or_default()
    }

    /// Adds the counts and discrepancies for this direction of transfers to `result`. A discrepancy is
    /// reported only if its credit id is in `unsettled`, the ids that were already out of balance before the
    /// clusters were last read. A newer imbalance may just be a transfer in progress.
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

    /// Returns the next fix for each request that needs one. This is valid only if nothing but the repair
    /// itself has posted or credited since the books were read.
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

//! The accounts and transfers of the sandbox's wallet. Transfers are idempotent on `transaction_id`.

use payments_values::money::Amount;
use payments_values::time::Time;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Whether an account may be overdrawn. This mirrors how an operator would set up the service's accounts.
pub(super) fn has_overdraft(account: &str) -> bool {
    account.starts_with("clearing-") || (account.starts_with("payments-") && account != "payments-held")
}

/// What an account may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Status {
    Open,
    ReceiveOnly,
    Frozen,
    Closed,
}

/// The state of a hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Hold {
    Held,
    Posted,
    Voided,
    Expired,
}

/// What a client has attached to a transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Labels {
    pub(super) code: Option<u16>,
    pub(super) metadata: Option<BTreeMap<String, String>>,
    pub(super) value_date: Option<i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub(super) transaction_id: String,
    pub(super) from: String,
    pub(super) to: String,
    pub(super) amount: String,
    pub(super) currency: String,
    /// The error code, if the transfer was rejected. A rejection also consumes the id.
    pub(super) refusal: Option<String>,
    /// The amount actually moved by an `up_to_available` transfer.
    #[serde(default)]
    pub(super) moved: Option<String>,
    /// Accounts and amounts of a transfer with several legs; `from`, `to` and `amount` are empty.
    #[serde(default)]
    pub(super) legs: Vec<(String, String)>,
    #[serde(default)]
    pub(super) hold: Option<Hold>,
    #[serde(default)]
    pub(super) at: i64,
    /// Seconds after which a hold expires.
    pub(super) timeout: Option<u32>,
    /// When a hold was posted, voided or expired.
    pub(super) ended_at: Option<i64>,
    #[serde(default)]
    pub(super) labels: Labels,
}

pub(super) fn amount_of(text: &str) -> Amount {
    Amount::parse(text).unwrap_or_default()
}

impl Transfer {
    /// What each account has received or paid, or will if the hold is posted.
    pub(super) fn parts(&self) -> Vec<(String, Amount)> {
        if !self.legs.is_empty() {
            return self.legs.iter().map(|(account, amount)| (account.clone(), amount_of(amount))).collect();
        }
        let amount = amount_of(self.moved.as_ref().unwrap_or(&self.amount));
        vec![(self.from.clone(), -amount), (self.to.clone(), amount)]
    }

    /// The postings for the transfer's latest state change. As in the real wallet, placing or voiding a hold
    /// affects only the payer.
    fn postings(&self) -> Vec<Posting> {
        let parts = self.parts();
        let posting = |index: usize, kind, amount, available, withheld| Posting {
            account: parts[index].0.clone(),
            other_account: self.legs.is_empty().then(|| parts[1 - index].0.clone()),
            kind,
            amount,
            change: Funds { available, withheld },
        };
        let (amount, zero) = (parts[1].1, Amount::ZERO);
        match self.hold {
            _ if self.refusal.is_some() => Vec::new(),
            None => (0..parts.len())
                .map(|leg| posting(leg, "transfer", parts[leg].1, parts[leg].1, zero))
                .collect(),
            Some(Hold::Held) => vec![posting(0, "hold", -amount, -amount, amount)],
            Some(Hold::Posted) => {
                vec![posting(0, "post", -amount, zero, -amount), posting(1, "post", amount, amount, zero)]
            }
            Some(Hold::Voided) => vec![posting(0, "void", amount, amount, -amount)],
            Some(Hold::Expired) => vec![posting(0, "expire", amount, amount, -amount)],
        }
    }

    /// Whether `other` has the same parameters, and so is a retry rather than a reuse of the id.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        (&self.from, &self.to, &self.amount, &self.currency, &self.legs, self.hold.is_some())
            == (&other.from, &other.to, &other.amount, &other.currency, &other.legs, other.hold.is_some())
            && (self.timeout, &self.labels) == (other.timeout, &other.labels)
    }

    pub(super) fn status(&self) -> &'static str {
        match self.hold {
            _ if self.refusal.is_some() => "refused",
            None => "done",
            Some(Hold::Held) => "held",
            Some(Hold::Posted) => "posted",
            Some(Hold::Voided) => "voided",
            Some(Hold::Expired) => "expired",
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Funds {
    pub(super) available: Amount,
    pub(super) withheld: Amount,
}

impl Funds {
    fn add(&mut self, change: Self) {
        self.available += change.available;
        self.withheld += change.withheld;
    }
}

#[derive(Debug)]
pub(super) struct Posting {
    pub(super) account: String,
    pub(super) other_account: Option<String>,
    pub(super) kind: &'static str,
    pub(super) amount: Amount,
    change: Funds,
}

/// An entry in the wallet's log: a transfer, or a hold being placed, posted, voided or expired.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) transaction_id: Option<String>,
    pub(super) hold_id: Option<String>,
    pub(super) currency: String,
    pub(super) at: i64,
    pub(super) labels: Labels,
    /// Each posting with the account's funds after it.
    pub(super) postings: Vec<(Posting, Funds)>,
}

/// A change of the ledger, from which a restore rebuilds it.
#[derive(Debug)]
enum Change {
    Account(String),
    Status(String, Status),
    Transfer(Box<Transfer>),
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub(super) accounts: BTreeSet<String>,
    /// The accounts whose status was ever changed.
    statuses: BTreeMap<String, Status>,
    pub(super) transfers: BTreeMap<String, Transfer>,
    /// The balances, keyed by account and currency.
    balances: BTreeMap<(String, String), Funds>,
    /// When holds expire, and their ids.
    timeouts: BTreeSet<(i64, String)>,
    /// Every transfer and every change to a hold, in order. An entry's log position (`seq` in the API) is its
    /// index plus 1.
    pub(super) log: Vec<Step>,
    /// The log position of each request. A rejected one has the position of the step before it.
    pub(super) positions: BTreeMap<String, usize>,
    /// All changes, each with the length of the log after it.
    changes: Vec<(usize, Change)>,
    /// For each restore so far, the last position that it has kept.
    restores: Vec<usize>,
}

impl Ledger {
    pub(crate) fn open(&mut self, account: String) {
        if self.accounts.insert(account.clone()) {
            self.changes.push((self.log.len(), Change::Account(account)));
        }
    }

    pub(crate) fn set_status(&mut self, account: String, status: Status) {
        self.statuses.insert(account.clone(), status);
        self.changes.push((self.log.len(), Change::Status(account, status)));
    }

    pub(super) fn status(&self, account: &str) -> Status {
        self.statuses.get(account).copied().unwrap_or(Status::Open)
    }

    /// Loses everything after a log position, as a cluster does that is restored from a backup.
    pub(crate) fn restore(&mut self, position: usize) {
        let Self { changes, mut restores, .. } = std::mem::take(self);
        for (_, change) in changes.into_iter().take_while(|(length, _)| *length <= position) {
            match change {
                Change::Account(account) => self.open(account),
                Change::Status(account, status) => self.set_status(account, status),
                Change::Transfer(transfer) => self.apply(*transfer),
            }
        }
        restores.push(self.log.len());
        self.restores = restores;
    }

    /// The number of the current history. Each restore begins a new one.
    pub(super) fn history(&self) -> usize {
        self.restores.len() + 1
    }

    /// Whether the log still has a position that a client has read in `history`.
    pub(super) fn has(&self, position: usize, history: usize) -> bool {
        let later = history.checked_sub(1).and_then(|earlier| self.restores.get(earlier..));
        position <= self.log.len()
            && later.is_some_and(|restores| restores.iter().all(|kept| position <= *kept))
    }

    /// Applies a transfer, a new hold, or a hold's post, void or expiry.
    pub(crate) fn apply(&mut self, transfer: Transfer) {
        let id = transfer.transaction_id.clone();
        let mut postings = Vec::new();
        for posting in transfer.postings() {
            let funds =
                self.balances.entry((posting.account.clone(), transfer.currency.clone())).or_default();
            funds.add(posting.change);
            postings.push((posting, *funds));
        }
        if let Some(timeout) = transfer.timeout.filter(|_| transfer.status() == "held") {
            self.timeouts.insert((transfer.at + i64::from(timeout) * 1000, id.clone()));
        }
        let (transaction_id, hold_id) = match transfer.hold {
            None | Some(Hold::Held) => (Some(id.clone()), None),
            Some(Hold::Expired) => (None, Some(id.clone())),
            // Like a real web node, generate an id for the request that posts or voids a hold.
            Some(_) => (Some(format!("end-{}", self.log.len())), Some(id.clone())),
        };
        if !postings.is_empty() {
            let (currency, at) = (transfer.currency.clone(), transfer.ended_at.unwrap_or(transfer.at));
            self.log.push(Step {
                transaction_id,
                hold_id,
                currency,
                at,
                labels: transfer.labels.clone(),
                postings,
            });
        }
        self.positions.entry(id.clone()).or_insert(self.log.len());
        self.changes.push((self.log.len(), Change::Transfer(Box::new(transfer.clone()))));
        self.transfers.insert(id, transfer);
    }

    /// Returns the next open hold whose timeout has passed, marked as expired, for the caller to record.
    pub(crate) fn next_expiry(&mut self, now: Time) -> Option<Transfer> {
        while self.timeouts.first()?.0 <= now.0 {
            let (_, id) = self.timeouts.pop_first()?;
            if let Some(open) = self.transfers.get(&id).filter(|hold| hold.status() == "held") {
                return Some(Transfer { hold: Some(Hold::Expired), ended_at: Some(now.0), ..open.clone() });
            }
        }
        None
    }

    /// An account's funds per currency, either current or as of a log position.
    pub(super) fn funds(&self, account: &str, position: Option<usize>) -> BTreeMap<&str, Funds> {
        let Some(position) = position else {
            let own = self.balances.iter().filter(|((name, _), _)| name == account);
            return own.map(|((_, code), funds)| (code.as_str(), *funds)).collect();
        };
        let mut found = BTreeMap::new();
        for step in self.log.iter().take(position) {
            let own = step.postings.iter().filter(|(posting, _)| posting.account == account);
            found.extend(own.map(|(_, funds)| (step.currency.as_str(), *funds)));
        }
        found
    }

    pub(super) fn balance(&self, account: &str, currency: &str) -> Amount {
        self.balances.get(&(account.to_owned(), currency.to_owned())).copied().unwrap_or_default().available
    }

    pub(super) fn rejection(&self, transfer: &Transfer) -> Option<&'static str> {
        let parts = transfer.parts();
        if parts.iter().any(|(account, _)| !self.accounts.contains(account)) {
            return Some("unknownAccount");
        }
        let barred = |(account, amount): &(String, Amount)| match self.status(account) {
            Status::Closed => Some("accountClosed"),
            Status::Frozen => Some("accountFrozen"),
            Status::ReceiveOnly if amount.is_negative() => Some("accountFrozen"),
            Status::Open | Status::ReceiveOnly => None,
        };
        if let Some(code) = parts.iter().find_map(barred) {
            return Some(code);
        }
        let lacks = |(account, amount): &(String, Amount)| {
            amount.is_negative()
                && !has_overdraft(account)
                && self.balance(account, &transfer.currency) + *amount < Amount::ZERO
        };
        parts.iter().any(lacks).then_some("insufficientFunds")
    }
}

//! Debts: what an account owes after disputes. Money that it receives later pays them first.

use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::progress::Progress;
use crate::time::Time;
use std::time::Duration;

/// How often an account without money is looked at. Payments that arrive for it are noticed at once.
const PAUSE: Duration = Duration::from_secs(3600);

/// An account that owes money in one currency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Debtor {
    /// The account.
    pub account: String,
    /// The currency.
    pub currency: Currency,
    /// How much; not above zero if everything is paid. It is below zero for a while after an older backup was restored,
    /// until the provider has reported the later disputes again.
    pub owed: Amount,
    /// Since when.
    pub since: Time,
    /// Transfers that were tried. Each has an id of its own.
    pub collections: u32,
    /// When it goes on.
    pub progress: Progress,
}

/// Take what the account has, up to its debt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collect {
    /// The id of the transfer.
    pub transaction_id: String,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The account has paid so much; zero if it has nothing.
    Collected(Amount),
    /// It has nothing, and no transfer was tried.
    Empty,
    /// There is no answer, or one that says to try again.
    Unanswered {
        /// What is known of it.
        reason: String,
        /// How long to wait at least.
        wait: Option<Duration>,
    },
}

impl Debtor {
    /// An account that owes nothing yet.
    #[must_use]
    pub fn new(account: String, currency: Currency, now: Time) -> Self {
        Self {
            account,
            currency,
            owed: Amount::ZERO,
            since: now,
            collections: 0,
            progress: Progress::default(),
        }
    }

    /// Whether it owes money.
    #[must_use]
    pub fn is_in_debt(&self) -> bool {
        self.owed > Amount::ZERO
    }

    /// Adds to the debt.
    pub fn add(&mut self, amount: Amount, now: Time) {
        if !self.is_in_debt() {
            self.since = now;
        }
        self.owed += amount;
        self.progress.resume(now);
    }

    /// Says what to do next. Store the state before you do it.
    pub fn plan(&mut self, now: Time) -> Option<Collect> {
        if self.progress.is_waiting(now) || !self.is_in_debt() {
            return None;
        }
        let is_due = self.progress.due.is_some_and(|due| due <= now);
        is_due.then(|| Collect { transaction_id: self.collection_id() })
    }

    /// The id of the next transfer.
    #[must_use]
    pub fn collection_id(&self) -> String {
        uuid_of(&["collect-debt", &self.account, self.currency.code(), &self.collections.to_string()])
    }

    /// Takes an answer.
    pub fn handle(&mut self, now: Time, input: Input) {
        match input {
            Input::Unanswered { reason, wait } => {
                self.progress.retry_later(&self.account, now, &reason, wait);
            }
            Input::Collected(amount) => {
                self.progress.go_on(now);
                self.collections += 1;
                self.owed = self.owed - amount;
                if !self.is_in_debt() {
                    self.progress = Progress::default();
                } else if amount.is_zero() {
                    self.progress.due = Some(now.after(PAUSE));
                }
            }
            Input::Empty => {
                self.progress.go_on(now);
                self.progress.due = Some(now.after(PAUSE));
            }
        }
    }
}

//! Debts: what an account owes after disputes and refunds. Money that it receives later pays them first, unless finance writes
//! them off.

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
    /// The sum of all write-offs.
    pub written_off: Amount,
    /// An amount to write off, and who wants it why. It waits for the next collection, since one may be in flight.
    pub write_off: Option<(Amount, String)>,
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
    /// In the collection with this number, the account has paid so much; zero if it has nothing.
    Collected(u32, Amount),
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
            written_off: Amount::ZERO,
            write_off: None,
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

    /// Writes off up to this amount of what the account cannot pay now.
    pub fn request_write_off(&mut self, amount: Amount, reason: String, now: Time) {
        self.write_off = Some((amount, reason));
        self.progress.resume(now);
    }

    /// The id of the transfer of the last write-off.
    #[must_use]
    pub fn write_off_id(&self) -> String {
        uuid_of(&["write-off", &self.account, self.currency.code(), &self.written_off.to_plain_text()])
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
        let collected = match input {
            Input::Unanswered { reason, wait } => {
                return self.progress.retry_later(&self.account, now, &reason, wait);
            }
            // A process whose lease had ended reports what another one has stored.
            Input::Collected(number, _) if number != self.collections => return,
            Input::Collected(_, amount) => {
                self.collections += 1;
                amount
            }
            Input::Empty => Amount::ZERO,
        };
        self.progress.go_on(now);
        self.owed = self.owed - collected;
        if let Some((wanted, _)) = self.write_off.take() {
            let amount = wanted.min(self.owed).max(Amount::ZERO);
            self.written_off += amount;
            self.owed = self.owed - amount;
        }
        if !self.is_in_debt() {
            self.progress = Progress::default();
        } else if collected.is_zero() {
            self.progress.due = Some(now.after(PAUSE));
        }
    }
}

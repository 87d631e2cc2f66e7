//! Debts: what an account owes after disputes and refunds. A debt is collected from the account's later
//! income, unless the finance team writes it off.

use super::shortfalls::{Returned, Shortfalls};
use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::progress::Progress;
use crate::time::Time;
use std::time::Duration;

/// The interval between collection attempts on an empty account. An incoming payment triggers an attempt
/// immediately.
const PAUSE: Duration = Duration::from_secs(3600);

/// An account that owes money in one currency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Debtor {
    /// The account.
    pub account: String,
    /// The currency.
    pub currency: Currency,
    /// The outstanding debt; zero or less when fully paid. It can be negative after a database restore, if
    /// the wallet has collected money for disputes that the database lost. It stays so until the provider
    /// reports those disputes again.
    pub owed: Amount,
    /// When the account went into debt.
    pub since: Time,
    /// The number of collection transfers attempted. The next transfer's id is derived from this count.
    pub collections: u32,
    /// The sum of all write-offs, including reversed ones. It never decreases, because the transfer id of
    /// each write-off is derived from it and must be unique.
    pub written_off: Amount,
    /// The disputes and refunds behind the debt and the write-offs.
    pub shortfalls: Shortfalls,
    /// A requested write-off: the amount, and a note with its author and reason. It is applied only after the
    /// next collection attempt, because a collection that is already in flight may still reduce the debt.
    pub write_off: Option<(Amount, String)>,
    /// The due time, backoff and dead-letter state.
    pub progress: Progress,
}

/// The action of collecting the account's available balance, up to the amount owed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collect {
    /// The id of the transfer.
    pub transaction_id: String,
}

/// The result of a collection attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The collection with this number took this amount, which is zero if the account was empty.
    Collected(u32, Amount),
    /// The account is empty, so no transfer was attempted.
    Empty,
    /// The request got no response, or a retryable error.
    Unanswered {
        /// A description of the failure.
        reason: String,
        /// The minimum delay before a retry.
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
            shortfalls: Shortfalls::default(),
            write_off: None,
            progress: Progress::default(),
        }
    }

    /// Whether it owes money.
    #[must_use]
    pub fn is_in_debt(&self) -> bool {
        self.owed > Amount::ZERO
    }

    /// Adds what the account could not pay of the dispute or refund that `cause` identifies.
    pub fn add(&mut self, cause: &str, amount: Amount, now: Time) {
        self.shortfalls.add(cause, amount);
        self.increase(amount, now);
    }

    /// Handles money that came back to the account from a won dispute or failed refund. If the debt from that
    /// dispute or refund was written off, it is owed again, so that the next collection takes the money.
    /// Returns the amount that is owed again.
    pub(crate) fn recover(&mut self, returned: Returned<'_>, now: Time) -> Amount {
        let recovered = self.shortfalls.recover(returned);
        if !recovered.is_zero() {
            self.increase(recovered, now);
        }
        // A requested write-off is applied after the next collection, which may already be in flight and miss
        // the returned money. Reduce the write-off, so that it does not forgive debt that this money can pay.
        if let Some((wanted, _)) = &mut self.write_off {
            *wanted = (self.owed - returned.amount).min(*wanted).max(Amount::ZERO);
        }
        recovered
    }

    fn increase(&mut self, amount: Amount, now: Time) {
        if !self.is_in_debt() {
            self.since = now;
        }
        self.owed += amount;
        self.progress.resume(now);
    }

    /// Requests a write-off of up to `amount`. It applies to the debt that remains after one more collection
    /// attempt.
    pub fn request_write_off(&mut self, amount: Amount, reason: String, now: Time) {
        self.write_off = Some((amount, reason));
        self.progress.resume(now);
    }

    /// The id of the transfer of the last write-off.
    #[must_use]
    pub fn write_off_id(&self) -> String {
        uuid_of(&["write-off", &self.account, self.currency.code(), &self.written_off.to_plain_text()])
    }

    /// Returns a collection if one is due. The caller must persist the debtor before performing it.
    pub fn plan(&mut self, now: Time) -> Option<Collect> {
        if self.progress.is_waiting(now) || !self.is_in_debt() {
            return None;
        }
        let is_due = self.progress.due.is_some_and(|due| due <= now);
        is_due.then(|| Collect { transaction_id: self.collection_id() })
    }

    /// The id of the transfer for the next collection attempt.
    #[must_use]
    pub fn collection_id(&self) -> String {
        uuid_of(&["collect-debt", &self.account, self.currency.code(), &self.collections.to_string()])
    }

    /// Applies the result of a collection attempt, and then any requested write-off.
    pub fn handle(&mut self, now: Time, input: Input) {
        let collected = match input {
            Input::Unanswered { reason, wait } => {
                return self.progress.retry_later(&self.account, now, &reason, wait);
            }
            // Ignore a stale result from a process whose lease expired. Another process has already recorded
            // this collection.
            Input::Collected(number, _) if number != self.collections => return,
            Input::Collected(_, amount) => {
                self.collections += 1;
                amount
            }
            Input::Empty => Amount::ZERO,
        };
        self.progress.go_on(now);
        self.owed = self.owed - collected;
        self.apply_write_off();
        if self.is_in_debt() && collected.is_zero() {
            self.progress.due = Some(now.after(PAUSE));
        }
    }

    /// Applies the result of a collection attempt that was planned when the due time was `planned_due`. Every
    /// credit to the account changes the due time. If it has changed, the attempt may have read the balance
    /// before that credit, so the next attempt is due at once instead of in an hour.
    pub fn finish_attempt(&mut self, now: Time, planned_due: Option<Time>, input: Input) {
        let may_have_missed_money =
            self.progress.due != planned_due && !matches!(input, Input::Unanswered { .. });
        self.handle(now, input);
        if may_have_missed_money {
            self.progress.due = self.progress.due.map(|due| due.min(now));
        }
    }

    /// Applies the requested write-off, if there is one, to what is still owed.
    pub(crate) fn apply_write_off(&mut self) {
        self.shortfalls.reduce_to(self.owed);
        if let Some((wanted, _)) = self.write_off.take() {
            let amount = wanted.min(self.owed).max(Amount::ZERO);
            self.written_off += amount;
            self.shortfalls.write_off(amount);
            self.owed = self.owed - amount;
        }
        if !self.is_in_debt() {
            self.progress = Progress::default();
        }
    }
}

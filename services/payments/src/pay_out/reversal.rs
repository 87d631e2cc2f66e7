//! Reversals: money that is taken back from a seller's connected account, and returns to the seller's wallet.

use super::{Action, PayOut, PayOutStatus};
use crate::books::Waiting;
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::sending::{Sending, Step};
use crate::time::Time;

/// The maximum number of reversals that callers can request per pay-out. They all fit on one page of the
/// provider's list.
const MOST_REVERSALS: usize = 50;

/// The state of a reversal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReversalState {
    /// The request has not been sent yet, or its outcome is unknown.
    Requested,
    /// The provider has executed the reversal, but the wallet has not been credited yet.
    Pending,
    /// The money is in the wallet.
    Done,
    /// The provider rejected the reversal, or an operator gave it up.
    Failed,
}

impl ReversalState {
    /// All states with their names in the database and the API.
    pub const NAMES: [(Self, &'static str); 4] = [
        (Self::Requested, "REQUESTED"),
        (Self::Pending, "PENDING"),
        (Self::Done, "DONE"),
        (Self::Failed, "FAILED"),
    ];
}

/// A full or partial reversal of a pay-out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reversal {
    /// The reversal id chosen by the caller, or the provider's id for a reversal made in its dashboard.
    pub name: String,
    /// The amount.
    pub amount: Amount,
    /// The reversal's state.
    pub state: ReversalState,
    /// The provider's id of the reversal.
    pub token: Option<String>,
    /// The retry and idempotency state of the request to the provider.
    pub sending: Sending,
    /// Why the reversal failed. If this is set in the `Requested` state, the reversal fails as soon as it is
    /// certain that the provider has not executed it.
    pub failure: Option<String>,
    /// The number of credits that the wallet rejected permanently. Each consumed its transfer id, so the next
    /// id is derived from this count.
    pub refused_credits: u32,
    /// When it was requested or first reported.
    pub created_at: Time,
}

/// A reversal as reported by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReversalReport {
    /// The provider's id of the reversal.
    pub token: String,
    /// The reversal id chosen by the caller, read from the provider's metadata.
    pub name: Option<String>,
    /// The amount.
    pub amount: Amount,
}

/// Why a pay-out cannot be reversed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReversalError {
    /// The pay-out is not paid, or did not go to a connected account.
    #[error("only a pay-out that was paid to a connected account can be reversed")]
    NotReversible,
    /// The amount is above what is left.
    #[error("the amount is above what is left of the pay-out")]
    TooMuch,
    /// The name is already used by a different reversal.
    #[error("this id was used for another reversal")]
    NameUsed,
    /// The limit of reversals is reached.
    #[error("a pay-out has at most {MOST_REVERSALS} reversals")]
    TooMany,
}

impl Reversal {
    fn new(name: String, amount: Amount, now: Time) -> Self {
        Self {
            name,
            amount,
            state: ReversalState::Requested,
            token: None,
            sending: Sending::default(),
            failure: None,
            refused_credits: 0,
            created_at: now,
        }
    }

    /// The id of the transfer into the wallet.
    #[must_use]
    pub fn transaction_id(&self) -> String {
        uuid_of(&["reversal", self.token.as_deref().unwrap_or_default(), &self.refused_credits.to_string()])
    }
}

impl PayOut {
    /// Requests a reversal from the connected account. Without an `amount`, the whole remainder is reversed.
    /// The request is idempotent on `name`.
    ///
    /// # Errors
    /// The pay-out cannot be reversed by this amount, or `name` belongs to a different reversal.
    pub fn request_reversal(
        &mut self,
        name: &str,
        amount: Option<Amount>,
        now: Time,
    ) -> Result<(), ReversalError> {
        if let Some(known) = self.reversals.iter().find(|known| known.name == name) {
            let is_same = amount.is_none_or(|amount| amount == known.amount);
            return if is_same { Ok(()) } else { Err(ReversalError::NameUsed) };
        }
        if self.status() != PayOutStatus::Paid || !self.is_transfer() {
            return Err(ReversalError::NotReversible);
        }
        if self.reversals.len() >= MOST_REVERSALS {
            return Err(ReversalError::TooMany);
        }
        let left = self.amount - self.sum_of_reversals(|known| known.state != ReversalState::Failed);
        let amount = amount.unwrap_or(left);
        if amount > left || amount <= Amount::ZERO {
            return Err(ReversalError::TooMuch);
        }
        self.reversals.push(Reversal::new(name.to_owned(), amount, now));
        self.progress.proceed(now);
        Ok(())
    }

    pub(super) fn sum_of_reversals(&self, counts: impl Fn(&Reversal) -> bool) -> Amount {
        self.reversals.iter().filter(|reversal| counts(reversal)).map(|reversal| reversal.amount).sum()
    }

    pub(super) fn reversal_mut(&mut self, name: &str, state: ReversalState) -> Option<&mut Reversal> {
        self.reversals.iter_mut().find(|reversal| reversal.name == name && reversal.state == state)
    }

    fn lacks_reversals(&self) -> bool {
        self.reversed > self.sum_of_reversals(|reversal| reversal.token.is_some())
    }

    pub(super) fn next_reversal(&mut self, now: Time, waiting: &Waiting) -> Option<Action> {
        let must_wait = |reversal: &&Reversal| waiting.has_id(&reversal.transaction_id());
        let made = self.reversals.iter().filter(|reversal| reversal.state == ReversalState::Pending);
        if let Some(made) =
            made.min_by_key(must_wait).filter(|made| !(must_wait(made) && self.lacks_reversals()))
        {
            let (name, amount) = (made.name.clone(), made.amount);
            return Some(Action::CreditReversal { name, amount, transaction_id: made.transaction_id() });
        }
        if self.lacks_reversals() {
            return Some(Action::ListReversals);
        }
        for reversal in
            self.reversals.iter_mut().filter(|reversal| reversal.state == ReversalState::Requested)
        {
            match reversal.sending.next(now, reversal.failure.is_some()) {
                Step::Wait(until) => self.next_poll = Some(self.next_poll.map_or(until, |at| at.min(until))),
                Step::Find => return Some(Action::ListReversals),
                Step::Send(key) => {
                    return Some(Action::SendReversal {
                        name: reversal.name.clone(),
                        amount: reversal.amount,
                        key,
                    });
                }
                Step::End => reversal.state = ReversalState::Failed,
            }
        }
        None
    }

    pub(super) fn handle_reversals(&mut self, now: Time, reports: Vec<ReversalReport>) {
        for report in reports {
            self.handle_reversal(now, report);
        }
        for reversal in &mut self.reversals {
            reversal.sending.is_absent = reversal.state == ReversalState::Requested;
        }
        if self.lacks_reversals() {
            self.progress.retry_later(&self.id, now, "the provider does not list all reversals", None);
        }
    }

    pub(super) fn handle_reversal(&mut self, now: Time, report: ReversalReport) {
        if self.reversals.iter().any(|known| known.token.as_ref() == Some(&report.token)) {
            return;
        }
        let is_requested = |name: &&String| {
            let namesake = self.reversals.iter().find(|known| known.name == **name);
            namesake
                .is_none_or(|known| known.state == ReversalState::Requested && known.amount == report.amount)
        };
        let name = report.name.as_ref().filter(is_requested).unwrap_or(&report.token).clone();
        if self.reversal_mut(&name, ReversalState::Requested).is_none() {
            self.reversals.push(Reversal::new(name.clone(), report.amount, now));
        }
        if let Some(reversal) = self.reversal_mut(&name, ReversalState::Requested) {
            (reversal.state, reversal.token, reversal.failure) =
                (ReversalState::Pending, Some(report.token), None);
        }
    }
}

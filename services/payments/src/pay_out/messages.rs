//! The states of a pay-out, what it asks for, and what it is told.

use super::{Funds, ReversalReport};
use crate::money::{Amount, Currency};
use crate::time::Time;
use crate::wallet::HoldState;
use std::time::Duration;

/// The state of a pay-out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayOutStatus {
    /// The money is to be withheld.
    Requested,
    /// Nothing was paid: the wallet or the rules refuse.
    Refused,
    /// The money is withheld, and the provider pays it.
    Pending,
    /// The connected account, or the bank, has it.
    Paid,
    /// The provider could not pay it. The money is available again.
    Failed,
    /// The bank has returned it, or all of it was reversed. The money is in the wallet again.
    Returned,
}

impl PayOutStatus {
    /// All states with their names in the database and the API.
    pub const NAMES: [(Self, &'static str); 6] = [
        (Self::Requested, "REQUESTED"),
        (Self::Refused, "REFUSED"),
        (Self::Pending, "PENDING"),
        (Self::Paid, "PAID"),
        (Self::Failed, "FAILED"),
        (Self::Returned, "RETURNED"),
    ];
}

/// How far the provider is. States are in the order in which they can follow each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProviderState {
    /// As far as is known, it has no such pay-out.
    Unsent,
    /// It has refused the request.
    Refused,
    /// It pays.
    Pending,
    /// The bank has the money.
    Paid,
    /// It could not pay, or the bank has returned the money.
    Failed,
}

impl ProviderState {
    /// All states with their names in the database.
    pub const NAMES: [(Self, &'static str); 5] = [
        (Self::Unsent, "UNSENT"),
        (Self::Refused, "REFUSED"),
        (Self::Pending, "PENDING"),
        (Self::Paid, "PAID"),
        (Self::Failed, "FAILED"),
    ];
}

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Withhold the money.
    Hold,
    /// Transfer the withheld money to the clearing account.
    Post,
    /// Release the withheld money.
    Release,
    /// Transfer the money back into the wallet.
    Return {
        /// The id of the transfer.
        transaction_id: String,
    },
    /// Look for the pay-out at the provider by our reference.
    Find,
    /// Ask the provider which of its source balances has the money.
    AskBalance,
    /// Send it to the provider.
    Send {
        /// The number of the idempotency key.
        key: u32,
    },
    /// List the transfer's reversals.
    ListReversals,
    /// Take money back from the connected account.
    SendReversal {
        /// The reversal's name.
        name: String,
        /// The amount.
        amount: Amount,
        /// The number of the idempotency key.
        key: u32,
    },
    /// Transfer the money of a reversal back into the wallet.
    CreditReversal {
        /// The reversal's name.
        name: String,
        /// The amount.
        amount: Amount,
        /// The id of the transfer.
        transaction_id: String,
    },
    /// Ask for its state.
    Ask {
        /// The provider's id.
        token: String,
    },
}

/// What a provider says of a pay-out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOutReport {
    /// Our id, as the provider keeps it.
    pub id: String,
    /// The account, as the provider keeps it.
    pub account: String,
    /// The provider's id.
    pub token: String,
    /// Its state.
    pub state: ProviderState,
    /// Why it failed.
    pub reason: Option<String>,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// How much of it was reversed.
    pub reversed: Amount,
    /// Where the money goes.
    pub destination: String,
    /// When the provider has taken it.
    pub created_at: Time,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The wallet has the hold: in this state, and since this time.
    Hold(HoldState, Time),
    /// The wallet or the rules refuse to withhold the money, for good.
    NotHeld(String),
    /// The money is in the wallet again.
    Returned,
    /// The wallet refuses something that it should do.
    WalletRefused(String),
    /// The provider reports it: as an answer, or by a webhook in any order.
    Report(PayOutReport),
    /// The provider does not know it.
    Unknown,
    /// The provider refuses to pay.
    SendRefused(String),
    /// The provider has stored an error under the idempotency key, which leaves open what was done.
    KeySpent(String),
    /// The provider's balance is too low. That error is stored under the key too.
    LacksFunds(String),
    /// The provider's balances in the pay-out's currency. `None` if it does not show them.
    Balance(Option<Vec<Funds>>),
    /// All reversals that the provider has.
    Reversals(Vec<ReversalReport>),
    /// The provider has made a reversal.
    Reversed(ReversalReport),
    /// The provider refuses the reversal with this name.
    ReversalRefused(String, String),
    /// The provider has stored an error under the idempotency key of the reversal with this name.
    ReversalKeySpent(String, String),
    /// The money of the reversal with this name is in the wallet.
    ReversalCredited(String),
    /// The wallet refuses to take it.
    ReversalCreditRefused(String, String),
    /// The provider refuses another request.
    Refused(String),
    /// There is no answer, or one that says to try again.
    Unanswered {
        /// What is known of it.
        reason: String,
        /// How long to wait at least.
        wait: Option<Duration>,
    },
}

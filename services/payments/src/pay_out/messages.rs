//! The states, actions and inputs of the pay-out state machine.

use super::{Funds, ReversalReport};
use crate::money::{Amount, Currency};
use crate::sending::Sending;
use crate::time::Time;
use crate::wallet::HoldState;
use std::time::Duration;

/// The state of a pay-out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayOutStatus {
    /// The money has not been reserved in the wallet yet.
    Requested,
    /// The wallet or the pay-out policy rejected the request. Nothing was paid.
    Refused,
    /// The money is reserved in the wallet while the provider pays it out.
    Pending,
    /// The connected account or the bank has received the money.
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

/// The state of a pay-out at the provider. It only advances, in declaration order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProviderState {
    /// As far as we know, the provider has no such pay-out.
    Unsent,
    /// The provider or the pay-out policy rejected the request, or an operator gave it up.
    Refused,
    /// The provider is processing the pay-out.
    Pending,
    /// The bank has the money.
    Paid,
    /// The provider could not pay, or the bank returned the money.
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

/// The next request that the executor must make for a pay-out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Reserve the money with a hold in the wallet.
    Hold,
    /// Post the hold, which moves the money to the clearing account.
    Post,
    /// Void the hold, which makes the money available again.
    Release,
    /// Credit the money back to the seller's account, because the pay-out failed after its hold was posted.
    Return {
        /// The id of the transfer.
        transaction_id: String,
    },
    /// Look for the pay-out at the provider by our reference.
    Find,
    /// Fetch our balances at the provider, which keeps one per type of payment method, to find one that
    /// covers the pay-out.
    AskBalance,
    /// Send the pay-out to the provider.
    Send {
        /// The counter from which the idempotency key is derived.
        key: u32,
    },
    /// List the reversals that the provider has recorded for this pay-out.
    ListReversals,
    /// Take money back from the connected account.
    SendReversal {
        /// The reversal's name.
        name: String,
        /// The amount.
        amount: Amount,
        /// The counter from which the idempotency key is derived.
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
    /// Poll the pay-out's state at the provider.
    Ask {
        /// The provider's id of the pay-out.
        token: String,
    },
}

/// A pay-out as reported by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOutReport {
    /// Our pay-out id, read from the provider's metadata.
    pub id: String,
    /// The wallet account, read from the provider's metadata.
    pub account: String,
    /// The provider's id of the pay-out.
    pub token: String,
    /// The pay-out's state at the provider.
    pub state: ProviderState,
    /// Why it failed.
    pub reason: Option<String>,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// How much of the pay-out was reversed.
    pub reversed: Amount,
    /// Where the money goes.
    pub destination: String,
    /// When the provider created the pay-out.
    pub created_at: Time,
}

/// A response or event that drives the pay-out state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The wallet reported the hold's state and timestamp.
    Hold(HoldState, Time),
    /// The wallet or the pay-out policy permanently rejected the hold.
    NotHeld(String),
    /// The money is in the wallet again.
    Returned,
    /// The wallet rejected a request to post or void the hold, or to return the money.
    WalletRefused(String),
    /// The provider reported the pay-out, in a response or a webhook. Webhooks can arrive out of order.
    Report(PayOutReport),
    /// A lookup at the provider did not find the pay-out.
    Unknown,
    /// The provider refuses to pay, or the pay-out policy no longer allows the send.
    SendRefused(String),
    /// The pay-out was due to be sent to the provider, but was not, because the checks that precede the
    /// request could not be completed. This attempt cannot have moved money.
    NotSent {
        /// The retry state just after the send was planned, which identifies the attempt.
        planned: Sending,
        /// A description of the failure.
        reason: String,
        /// The minimum delay before a retry.
        wait: Option<Duration>,
    },
    /// The provider cached an error under the idempotency key. The pay-out may or may not have been created.
    KeySpent(String),
    /// The balance at the provider is too low. This error is also cached under the idempotency key.
    LacksFunds(String),
    /// The provider's balances in the pay-out's currency. `None` if it does not show them.
    Balance(Option<Vec<Funds>>),
    /// All reversals that the provider has.
    Reversals(Vec<ReversalReport>),
    /// The provider has made a reversal.
    Reversed(ReversalReport),
    /// The provider permanently rejected a reversal. Carries the reversal's name and the reason.
    ReversalRefused(String, String),
    /// The provider cached an error under a reversal's idempotency key, so a retry needs a new key. Carries
    /// the reversal's name and the error.
    ReversalKeySpent(String, String),
    /// The money of the reversal with this name is in the wallet.
    ReversalCredited(String),
    /// The wallet rejected the credit for the named reversal, with this reason.
    ReversalCreditRefused(String, String),
    /// The provider rejected a request other than creating a pay-out or reversal.
    Refused(String),
    /// The request got no response, or a retryable error.
    Unanswered {
        /// A description of the failure.
        reason: String,
        /// The minimum delay before a retry.
        wait: Option<Duration>,
    },
}

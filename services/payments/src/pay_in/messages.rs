//! The actions and inputs of the checkout state machine.

use super::{Failure, RefundState, Release, SessionState};
use crate::money::{Amount, Currency};
use crate::time::Time;
use std::time::Duration;

/// The next request that the executor must make for a checkout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Open a checkout session at the provider.
    OpenSession {
        /// The session's number within the checkout.
        number: u32,
        /// The idempotency key.
        key: String,
        /// When the session expires.
        expires_at: Time,
    },
    /// Poll the state of a checkout session.
    AskSession {
        /// The session's number within the checkout.
        number: u32,
        /// The provider's id of the session.
        token: String,
    },
    /// Expire a checkout session, so that the buyer can no longer pay through it.
    ExpireSession {
        /// The session's number within the checkout.
        number: u32,
        /// The provider's id of the session.
        token: String,
    },
    /// Transfer the money to a seller.
    Credit {
        /// The order.
        order: String,
        /// The seller's account.
        seller: String,
        /// The amount.
        amount: Amount,
        /// The id of the transfer.
        transaction_id: String,
    },
    /// Transfer what was held back to a seller.
    Release {
        /// The order.
        order: String,
        /// The seller's account.
        seller: String,
        /// The amount.
        amount: Amount,
        /// The id of the transfer.
        transaction_id: String,
    },
    /// Transfer money that the shop had asked to hold to the seller.
    ReleaseHold {
        /// The order.
        order: String,
        /// The seller's account.
        seller: String,
        /// The release.
        release: Release,
    },
    /// Send the [marker](Release::marker_id) of a release that has moved no money.
    MarkRelease {
        /// The order.
        order: String,
        /// The release.
        release: Release,
    },
    /// Take the money for a refund from the seller.
    Debit {
        /// The refund's number.
        number: u32,
        /// The seller's account.
        seller: String,
        /// The amount.
        amount: Amount,
        /// The id of the transfer.
        transaction_id: String,
    },
    /// Return the money of a failed refund to the accounts that funded it.
    Repay {
        /// The refund's number.
        number: u32,
        /// The seller's account.
        seller: String,
        /// The amount.
        amount: Amount,
        /// The id of the transfer.
        transaction_id: String,
    },
    /// Look up a refund at the provider by our reference.
    FindRefund {
        /// The refund's number within the checkout.
        number: u32,
        /// The provider's id of the payment.
        payment: String,
        /// Our reference, which the provider stores with the refund.
        reference: String,
        /// The provider's id of the refund, if known.
        token: Option<String>,
    },
    /// Return money to the buyer.
    SendRefund {
        /// The refund's number within the checkout.
        number: u32,
        /// The provider's id of the payment.
        payment: String,
        /// The amount, or `None` to refund the whole payment.
        amount: Option<Amount>,
        /// Our reference, which the provider stores with the refund.
        reference: String,
        /// The counter from which the idempotency key is derived.
        key: u32,
    },
}

/// A checkout session as reported by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionReport {
    /// The provider's id of the session.
    pub token: String,
    /// The session's number within the checkout, read from the provider's metadata.
    pub number: Option<u32>,
    /// The session's state.
    pub state: SessionState,
    /// Where the buyer pays.
    pub url: Option<String>,
    /// The provider's id of the payment.
    pub payment: Option<String>,
    /// Whether the session's metadata has the id that identifies this installation of the service. Other
    /// programs may share the provider account and use the same checkout ids.
    pub is_own: bool,
    /// The session's total.
    pub amount: Option<(Amount, Currency)>,
}

/// A refund as reported by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefundReport {
    /// The provider's id of the refund.
    pub token: String,
    /// The provider's id of the payment.
    pub payment: String,
    /// Our reference. A refund that was made in the provider's dashboard has none.
    pub reference: Option<String>,
    /// The order id that we sent with the refund request.
    pub order: Option<String>,
    /// The amount.
    pub amount: Option<Amount>,
    /// The refund's state.
    pub state: RefundState,
    /// Why it failed.
    pub failure: Option<String>,
    /// When the provider made it.
    pub created_at: Time,
}

/// A response or event that drives the checkout state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The provider reported a checkout session, in a response or a webhook. Webhooks can arrive out of
    /// order.
    Session(SessionReport),
    /// The provider reports a refund.
    Refund(RefundReport),
    /// A lookup at the provider did not find the refund with this number.
    NoRefund(u32),
    /// The seller's wallet has the money.
    Credited {
        /// The order.
        order: String,
        /// If the wallet had already executed this credit, as can happen after a database restore, the amount
        /// that it held back from the seller at the time. Otherwise `None`.
        held_before: Option<Amount>,
    },
    /// The held amount was transferred to the seller.
    Released {
        /// The order.
        order: String,
    },
    /// The wallet permanently rejected the release of the held amount.
    ReleaseRefused {
        /// The order.
        order: String,
        /// The wallet's reason.
        reason: String,
    },
    /// The seller has the money of a release.
    HoldReleased {
        /// The order.
        order: String,
        /// The release, as the wallet has executed it.
        release: Release,
    },
    /// The wallet permanently rejected a release.
    HoldReleaseRefused {
        /// The order.
        order: String,
        /// The release's name.
        name: String,
        /// The wallet's reason.
        reason: String,
    },
    /// The wallet has answered the request for a release's marker.
    ReleaseMarked {
        /// The order.
        order: String,
        /// The release's name.
        name: String,
    },
    /// The wallet already had a refund's debit. After a restore of the database, its parts may differ from those
    /// that were planned.
    DebitRecorded {
        /// The refund's number.
        number: u32,
        /// The amount that the held account has paid.
        held: Amount,
        /// The amount that the marketplace has paid, if the wallet's record shows it.
        commission: Option<Amount>,
        /// The wallet's answer to the debit.
        answer: Box<Input>,
    },
    /// The wallet permanently rejected the credit to the seller.
    CreditRefused {
        /// The order.
        order: String,
        /// The id of the rejected transfer.
        transaction_id: String,
        /// The wallet's reason.
        reason: String,
    },
    /// The seller was debited for the refund with this number.
    Debited(u32),
    /// The wallet permanently rejected the seller's debit for the refund with this number.
    DebitRefused(u32, String),
    /// The accounts that funded this failed refund were repaid.
    Repaid(u32),
    /// The wallet permanently rejected the repayment of this failed refund.
    RepaymentRefused(u32),
    /// The provider permanently rejected the refund with this number.
    RefundRefused(u32, String),
    /// The provider cached an error under a refund's idempotency key, so a retry needs a new key.
    RefundKeySpent {
        /// The refund's number.
        number: u32,
        /// The error.
        reason: String,
        /// Whether the error proves that no refund was created.
        had_no_effect: bool,
    },
    /// The checkout session with this number was not opened, because the payment cannot succeed.
    PageRefused(u32, Failure),
    /// The provider permanently rejected the request.
    Refused {
        /// The provider's reason.
        reason: String,
    },
    /// The request got no response, or a retryable error.
    Unanswered {
        /// A description of the failure.
        reason: String,
        /// The minimum delay before a retry.
        wait: Option<Duration>,
    },
    /// The buyer wants to pay.
    PageWanted,
    /// The buyer came back from the provider's page.
    BuyerReturned,
    /// A settlement file shows a payment that the ledger lacks.
    FoundInFile,
}

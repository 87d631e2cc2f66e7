//! What a checkout asks for, and what it is told.

use super::{RefundState, SessionState};
use crate::money::{Amount, Currency};
use crate::time::Time;
use std::time::Duration;

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Open a hosted page.
    OpenSession {
        /// Its number.
        number: u32,
        /// The idempotency key.
        key: String,
        /// When it closes.
        expires_at: Time,
    },
    /// Look for a page by our reference.
    FindSession {
        /// Its number.
        number: u32,
        /// When it was first asked for.
        since: Time,
    },
    /// Ask for the state of a page.
    AskSession {
        /// Its number.
        number: u32,
        /// The provider's token.
        token: String,
    },
    /// Close a page, so that the buyer cannot pay there.
    ExpireSession {
        /// Its number.
        number: u32,
        /// The provider's token.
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
    /// Look for a refund by our reference.
    FindRefund {
        /// Its number.
        number: u32,
        /// The provider's id of the payment.
        payment: String,
        /// The idempotency key with which it was or will be sent.
        key: String,
    },
    /// Return money to the buyer.
    SendRefund {
        /// Its number.
        number: u32,
        /// The provider's id of the payment.
        payment: String,
        /// The amount; all of it without one.
        amount: Option<Amount>,
        /// The idempotency key.
        key: String,
    },
}

/// What a provider says of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionReport {
    /// Its token.
    pub token: String,
    /// Our number of the page, as the provider keeps it.
    pub number: Option<u32>,
    /// Its state.
    pub state: SessionState,
    /// Where the buyer pays.
    pub url: Option<String>,
    /// The provider's id of the payment.
    pub payment: Option<String>,
    /// The amount of the page.
    pub amount: Option<(Amount, Currency)>,
}

/// What a provider says of a refund.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefundReport {
    /// Its token.
    pub token: String,
    /// Our key of it, as the provider keeps it.
    pub key: String,
    /// Its state.
    pub state: RefundState,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The provider reports a page: as an answer, or by a webhook in any order.
    Session(SessionReport),
    /// The provider knows no page with this number.
    NoSession(u32),
    /// The provider reports a refund.
    Refund(RefundReport),
    /// The provider knows no refund with this number.
    NoRefund(u32),
    /// The seller's wallet has the money.
    Credited {
        /// The order.
        order: String,
        /// What is held back, if the wallet has done the transfer before an older backup was restored.
        held_before: Option<Amount>,
    },
    /// The seller has what was held back.
    Released {
        /// The order.
        order: String,
    },
    /// The wallet refuses to transfer it, for good.
    ReleaseRefused {
        /// The order.
        order: String,
        /// Why.
        reason: String,
    },
    /// The wallet refuses the transfer for good.
    CreditRefused {
        /// The order.
        order: String,
        /// The refused transfer.
        transaction_id: String,
        /// Why.
        reason: String,
    },
    /// The seller has returned the money for a refund.
    Debited(u32),
    /// The wallet refuses to take it, for good.
    DebitRefused(u32, String),
    /// The provider refuses what was asked, for good.
    Refused {
        /// What was asked.
        action: Action,
        /// Why.
        reason: String,
    },
    /// There is no answer, or one that says to try again.
    Unanswered {
        /// What is known of it.
        reason: String,
        /// How long to wait at least.
        wait: Option<Duration>,
    },
    /// The buyer wants to pay.
    PageWanted,
    /// The buyer came back from the provider's page.
    BuyerReturned,
    /// A settlement file shows a payment that the ledger lacks.
    FoundInFile,
}

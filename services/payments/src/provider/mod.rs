//! Payment providers behind one trait. A provider here is a protocol without a network: it makes requests and reads
//! answers, and the executor sends them.

pub mod signature;
pub mod stripe;

pub use http_common::client::Response;

use crate::dispute::{self, DisputeReport};
use crate::money::{Amount, Currency};
use crate::pay_in::{Action, Checkout, Input, RefundReport};
use crate::pay_out::{self, PayOut, PayOutReport};
use crate::time::Time;
use std::fmt::Debug;
use std::time::Duration;

/// An HTTP request to a provider. The key is added when it is sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// `GET` or `POST`.
    pub method: &'static str,
    /// The path and query behind the provider's address.
    pub path: String,
    /// Further headers.
    pub headers: Vec<(&'static str, String)>,
    /// The body of a form; empty without one.
    pub form: String,
    /// It moves no money, so it can be repeated at once whatever became of the first attempt.
    pub is_harmless: bool,
}

/// A provider's response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// The time to wait before another attempt.
    pub retry_after: Option<Duration>,
    /// Whether the same request may succeed, if the provider says so.
    pub should_retry: Option<bool>,
    /// The body.
    pub body: Vec<u8>,
}

/// A seller's account at the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectedAccount {
    /// The provider's id.
    pub token: String,
    /// The seller's account in the wallet, if this installation created it.
    pub account: Option<String>,
    /// How many of the seller's connected accounts it has replaced.
    pub generation: u32,
    /// Its country, which never changes.
    pub country: Option<String>,
    /// The seller has finished the provider's form.
    pub has_details: bool,
    /// It can receive pay-outs.
    pub can_receive: bool,
    /// The provider sends its money on to the seller's bank.
    pub reaches_bank: bool,
    /// What the provider still needs from the seller, in its own words.
    pub requirements: Vec<String>,
    /// Why the provider has disabled it.
    pub disabled_reason: Option<String>,
}

/// A request about sellers' accounts at the provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountAction<'a> {
    /// Create a connected account.
    Create {
        /// The seller's account in the wallet.
        account: &'a str,
        /// How many of the seller's connected accounts it replaces.
        generation: u32,
        /// The seller's country; the operator's without one.
        country: Option<&'a str>,
        /// The seller's e-mail address.
        email: Option<&'a str>,
        /// The seller is outside the operator's region, and can only receive money.
        is_recipient: bool,
    },
    /// Ask for the state of the connected account with this id.
    Ask(&'a str),
    /// Make a link to the form where the seller enters identity and bank account.
    Link {
        /// The connected account.
        token: &'a str,
        /// Where the seller goes afterwards.
        return_url: &'a str,
        /// Where the seller goes if the link has expired.
        refresh_url: &'a str,
    },
    /// Ask whether the provider pays the whole balance to the operator's bank by itself.
    AskSchedule,
}

/// The answer to an [`AccountAction`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccountAnswer {
    /// A connected account.
    Account(ConnectedAccount),
    /// A link, and when it expires.
    Link(String, Time),
    /// Whether the provider pays the balance out by itself.
    Schedule(bool),
    /// The connected account was deleted, or does not belong to this platform any more.
    Gone,
    /// The provider refuses, for this reason.
    Refused(String),
    /// There is no answer, for this reason.
    Unanswered(String),
}

/// What follows from a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer<I = Input> {
    /// The answer to the action.
    Input(I),
    /// Another request is needed first.
    Next(Request),
}

/// An event that a provider reports by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The provider's id, which repetitions share.
    pub id: String,
    /// The checkout that it is about.
    pub checkout: Option<String>,
    /// What it means for the checkout.
    pub input: Option<Input>,
    /// What it says of something that has no checkout of its own.
    pub report: Option<Report>,
}

/// What a provider reports without naming a checkout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// A pay-out.
    PayOut(PayOutReport),
    /// A dispute.
    Dispute(DisputeReport),
    /// A refund.
    Refund(RefundReport),
    /// A connected account.
    Account(ConnectedAccount),
}

/// What a provider can list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listing {
    /// Hosted pages.
    Pages,
    /// Pay-outs.
    PayOuts,
    /// Disputes.
    Disputes,
    /// Refunds.
    Refunds,
    /// Transfers to connected accounts.
    Transfers,
    /// Connected accounts.
    Accounts,
    /// Events that change older objects, which the other lists leave out.
    Events,
}

impl Listing {
    /// All of them, in the order in which they are read: what depends on payments comes after these.
    pub const ALL: [Self; 7] = [
        Self::Pages,
        Self::Refunds,
        Self::PayOuts,
        Self::Transfers,
        Self::Accounts,
        Self::Events,
        Self::Disputes,
    ];

    /// Its name in the database and for people.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Pages => "checkout sessions",
            Self::PayOuts => "payouts",
            Self::Disputes => "disputes",
            Self::Refunds => "refunds",
            Self::Transfers => "transfers",
            Self::Accounts => "accounts",
            Self::Events => "events",
        }
    }
}

/// A part of what a provider has done since some time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sweep {
    /// Each page as an event, with its text.
    pub events: Vec<(Event, String)>,
    /// Where the next part begins.
    pub next: Option<String>,
}

/// Why a webhook is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WebhookError {
    /// The signature is missing or wrong.
    #[error("the signature is missing or wrong: is it the secret of this address?")]
    Signature,
    /// The signature is too old. Somebody may repeat an event.
    #[error("the signature is older than 5 minutes: do the clocks agree?")]
    Age,
    /// The body is no event.
    #[error("the body is not an event")]
    Malformed,
    /// It is a test event and the key is a live one, or the reverse.
    #[error("its livemode is not that of provider_key")]
    OtherMode,
}

/// A protocol of a payment provider.
pub trait Provider: Send + Sync + Debug {
    /// Why an amount cannot be paid there.
    fn refusal(&self, amount: Amount, currency: Currency) -> Option<String>;

    /// The smallest total that a buyer can be charged, if the provider publishes one.
    fn minimum_charge(&self, currency: Currency) -> Option<Amount>;

    /// The request for an action.
    fn request(&self, checkout: &Checkout, action: &Action) -> Request;

    /// What a response to an action for this checkout means.
    fn answer(&self, checkout: &str, action: &Action, response: &Reply) -> Answer;

    /// Verifies and reads a webhook.
    ///
    /// # Errors
    /// It does not come from the provider, or is too old.
    fn event(&self, signature: &str, body: &[u8], now: Time) -> Result<Event, WebhookError>;

    /// Reads an event that was verified before.
    ///
    /// # Errors
    /// The body is no event.
    fn read_event(&self, body: &[u8]) -> Result<Event, WebhookError>;

    /// The request for all of these since some time.
    fn sweep(&self, listing: Listing, since: Time, after: Option<&str>) -> Request;

    /// Reads the answer to it. `None` if it is none.
    fn read_sweep(&self, listing: Listing, response: &Reply) -> Option<Sweep>;

    /// The request for a step of a pay-out.
    fn pay_out_request(&self, pay_out: &PayOut, action: &pay_out::Action) -> Request;

    /// What the response to it means.
    fn pay_out_answer(
        &self,
        pay_out: &PayOut,
        action: &pay_out::Action,
        response: &Reply,
    ) -> Answer<pay_out::Input>;

    /// The request for the state of a dispute.
    fn dispute_request(&self, id: &str) -> Request;

    /// What the response to it means.
    fn dispute_answer(&self, response: &Reply) -> dispute::Input;

    /// The request for an action about sellers' accounts.
    fn account_request(&self, action: AccountAction<'_>) -> Request;

    /// What the response to it means.
    fn account_answer(&self, action: AccountAction<'_>, response: &Reply) -> AccountAnswer;
}

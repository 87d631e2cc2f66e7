//! The [`Provider`] trait, which abstracts a payment provider's API. An implementation only builds requests
//! and parses responses. The executor does the I/O, so the protocol can be tested without a network.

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

/// An HTTP request to a provider. The executor adds the API key when sending it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// `GET` or `POST`.
    pub method: &'static str,
    /// The path and query, relative to the provider's base URL.
    pub path: String,
    /// Further headers.
    pub headers: Vec<(&'static str, String)>,
    /// The form-encoded body, or empty if there is none.
    pub form: String,
    /// Whether the request moves no money, and so can be retried immediately even if its outcome is unknown.
    pub is_harmless: bool,
}

/// A provider's response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// The time to wait before another attempt.
    pub retry_after: Option<Duration>,
    /// The provider's hint on whether a retry may succeed (`Stripe-Should-Retry`).
    pub should_retry: Option<bool>,
    /// The body.
    pub body: Vec<u8>,
}

/// A seller's account at the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectedAccount {
    /// The provider's id of the connected account.
    pub token: String,
    /// The seller's wallet account. Set only if this installation created the connected account.
    pub account: Option<String>,
    /// Zero for a seller's first connected account, and one more for each replacement.
    pub generation: u32,
    /// Its country, which never changes.
    pub country: Option<String>,
    /// Whether the seller has completed the provider's onboarding form.
    pub has_details: bool,
    /// Whether the account can receive pay-outs.
    pub can_receive: bool,
    /// Whether the provider forwards the account's balance to the seller's bank.
    pub reaches_bank: bool,
    /// The provider's codes for the information that the seller must still supply.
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
        /// Zero for a seller's first connected account, and one more for each replacement.
        generation: u32,
        /// The seller's country. Defaults to the operator's.
        country: Option<&'a str>,
        /// The seller's e-mail address.
        email: Option<&'a str>,
        /// The seller is outside the operator's region, and can only receive money.
        is_recipient: bool,
    },
    /// Ask for the state of the connected account with this id.
    Ask(&'a str),
    /// Create a link to the onboarding form, where the seller enters identity and bank details.
    Link {
        /// The connected account.
        token: &'a str,
        /// Where the seller goes afterwards.
        return_url: &'a str,
        /// Where the seller goes if the link has expired.
        refresh_url: &'a str,
    },
    /// Ask whether the provider automatically sweeps the whole balance to the operator's bank.
    AskSchedule,
}

/// The answer to an [`AccountAction`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccountAnswer {
    /// A connected account.
    Account(ConnectedAccount),
    /// A link, and when it expires.
    Link(String, Time),
    /// Whether the provider sweeps the balance to the operator's bank automatically.
    Schedule(bool),
    /// The connected account was deleted, or does not belong to this platform any more.
    Gone,
    /// The provider refuses, for this reason.
    Refused(String),
    /// There is no answer, for this reason.
    Unanswered(String),
}

/// The result of interpreting a provider's response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer<I = Input> {
    /// The action is complete, with this input for the state machine.
    Input(I),
    /// Another request is needed first.
    Next(Request),
}

/// A provider event, received by webhook or read from one of the provider's lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The provider's event id, used to deduplicate redeliveries.
    pub id: String,
    /// The id of the checkout that the event concerns.
    pub checkout: Option<String>,
    /// The input for that checkout's state machine.
    pub input: Option<Input>,
    /// The pay-out, dispute, refund or connected account that the event reports. `None` for events about
    /// checkout sessions, which use `checkout` and `input` instead.
    pub report: Option<Report>,
}

/// The object that a provider event reports, for events other than those about checkout sessions.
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

/// The provider's lists that the service reads to catch up on missed events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listing {
    /// Checkout sessions.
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
    /// Events that change older objects. The other lists filter by creation time, so they miss these changes.
    Events,
}

impl Listing {
    /// All lists, in reading order. Checkout sessions come first, because refunds and disputes refer to their
    /// payments.
    pub const ALL: [Self; 7] = [
        Self::Pages,
        Self::Refunds,
        Self::PayOuts,
        Self::Transfers,
        Self::Accounts,
        Self::Events,
        Self::Disputes,
    ];

    /// The list's name in the database and in messages.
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

/// One page of a provider's list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sweep {
    /// Each listed object as an event, with the event's JSON.
    pub events: Vec<(Event, String)>,
    /// The cursor for the next page, or `None` on the last page.
    pub next: Option<String>,
}

/// Why a webhook is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WebhookError {
    /// The signature is missing or wrong.
    #[error("the signature is missing or wrong: is it the secret of this address?")]
    Signature,
    /// The signature's timestamp is outside the tolerance, so the webhook may be a replay.
    #[error("the signature is older than 5 minutes: do the clocks agree?")]
    Age,
    /// The body is not a valid event.
    #[error("the body is not an event")]
    Malformed,
    /// The event is from test mode and the API key from live mode, or vice versa.
    #[error("its livemode is not that of provider_key")]
    OtherMode,
}

/// A payment provider's API, as request builders and response parsers.
pub trait Provider: Send + Sync + Debug {
    /// The reason why the provider cannot process this amount, if any.
    fn rejection(&self, amount: Amount, currency: Currency) -> Option<String>;

    /// The smallest total that a buyer can be charged, if the provider publishes one.
    fn minimum_charge(&self, currency: Currency) -> Option<Amount>;

    /// Builds the request for a checkout's action.
    fn request(&self, checkout: &Checkout, action: &Action) -> Request;

    /// Interprets the response to a checkout's action.
    fn answer(&self, checkout: &str, action: &Action, response: &Reply) -> Answer;

    /// Verifies a webhook's signature and parses it.
    ///
    /// # Errors
    /// The webhook is not authentic, is too old, or is not a valid event for this API key.
    fn event(&self, signature: &str, body: &[u8], now: Time) -> Result<Event, WebhookError>;

    /// Parses an event whose signature was verified earlier.
    ///
    /// # Errors
    /// The body is not a valid event for this API key.
    fn read_event(&self, body: &[u8]) -> Result<Event, WebhookError>;

    /// Builds the request for one page of the objects created since `since`, continuing from the cursor
    /// `after`.
    fn sweep(&self, listing: Listing, since: Time, after: Option<&str>) -> Request;

    /// Parses one page of a list. Returns `None` if the response is an error or malformed.
    fn read_sweep(&self, listing: Listing, response: &Reply) -> Option<Sweep>;

    /// The request for a step of a pay-out.
    fn pay_out_request(&self, pay_out: &PayOut, action: &pay_out::Action) -> Request;

    /// Interprets the response to a pay-out's action.
    fn pay_out_answer(
        &self,
        pay_out: &PayOut,
        action: &pay_out::Action,
        response: &Reply,
    ) -> Answer<pay_out::Input>;

    /// The request for the state of a dispute.
    fn dispute_request(&self, id: &str) -> Request;

    /// Interprets the response to a request for a dispute's state.
    fn dispute_answer(&self, response: &Reply) -> dispute::Input;

    /// The request for an action about sellers' accounts.
    fn account_request(&self, action: AccountAction<'_>) -> Request;

    /// Interprets the response to an [`AccountAction`].
    fn account_answer(&self, action: AccountAction<'_>, response: &Reply) -> AccountAnswer;
}

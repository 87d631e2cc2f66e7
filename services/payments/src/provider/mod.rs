//! Payment providers behind one trait. A provider here is a protocol without a network: it makes requests and reads
//! answers, and the executor sends them.

pub mod signature;
pub mod stripe;

pub use http_common::client::Response;

use crate::dispute::{self, DisputeReport};
use crate::money::{Amount, Currency};
use crate::pay_in::{Action, Checkout, Input};
use crate::pay_out::{self, PayOut, PayOutReport};
use crate::time::Time;
use std::fmt::Debug;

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
    /// What it says of a pay-out or a dispute.
    pub report: Option<Report>,
}

/// What a provider reports of money that leaves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// A pay-out.
    PayOut(PayOutReport),
    /// A dispute.
    Dispute(DisputeReport),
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
    #[error("the body is no event")]
    Malformed,
}

/// A protocol of a payment provider.
pub trait Provider: Send + Sync + Debug {
    /// Why an amount cannot be paid there.
    fn refusal(&self, amount: Amount, currency: Currency) -> Option<String>;

    /// The request for an action. `return_url` is where the buyer goes after the hosted page.
    fn request(&self, checkout: &Checkout, action: &Action, return_url: &str) -> Request;

    /// What a response to an action for this checkout means.
    fn answer(&self, checkout: &str, action: &Action, response: &Response) -> Answer;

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
    fn read_sweep(&self, listing: Listing, response: &Response) -> Option<Sweep>;

    /// The request for a step of a pay-out.
    fn pay_out_request(&self, pay_out: &PayOut, action: &pay_out::Action) -> Request;

    /// What the response to it means.
    fn pay_out_answer(
        &self,
        pay_out: &PayOut,
        action: &pay_out::Action,
        response: &Response,
    ) -> Answer<pay_out::Input>;

    /// The request for the state of a dispute.
    fn dispute_request(&self, id: &str) -> Request;

    /// What the response to it means.
    fn dispute_answer(&self, response: &Response) -> dispute::Input;
}

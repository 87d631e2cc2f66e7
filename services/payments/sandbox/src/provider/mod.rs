//! The simulated provider: Stripe's objects and rules. It does no I/O. The caller supplies the time and
//! collects the changes to journal.

mod accounts;
mod balance;
mod currencies;
mod disputes;
mod error;
mod events;
mod idempotency;
mod params;
mod pay_outs;
mod refunds;
mod sessions;
mod terms;
#[cfg(test)]
mod tests;
mod transfers;

pub(super) use accounts::Onboarding;
pub(super) use currencies::amount_text;
pub(super) use error::ApiError;
pub(super) use idempotency::{Answer, PlannedError, Request};
pub(super) use params::Params;
pub use pay_outs::PayOutSchedule;
pub(super) use refunds::PlannedRefund;
pub(super) use sessions::{PaymentMethod, Session};

use payments_values::time::Time;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const DAY_SECONDS: i64 = 86_400;
/// The maximum depth of an `expand[]` path.
const MAX_EXPANSION_DEPTH: usize = 4;

type ApiResult<T = Value> = Result<T, ApiError>;

/// A journaled change: the complete new version of one object.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Change {
    Session(Session),
    Refund(refunds::Refund),
    PayOut(pay_outs::PayOut),
    Dispute(disputes::Dispute),
    ConnectedAccount(accounts::Account),
    AccountLink(accounts::AccountLink),
    ConnectTransfer(transfers::Transfer),
    Adjustment(balance::Transaction),
    Terms(terms::Terms),
    Event(events::Event),
    Answer(idempotency::StoredAnswer),
}

impl Change {
    pub(super) fn webhook_body(&self) -> Option<String> {
        match self {
            Self::Event(event) => Some(event.json().to_string()),
            _ => None,
        }
    }
}

/// The state of one simulated Stripe account. Ids contain the creation time, so the maps of objects iterate
/// in creation order.
#[derive(Debug, Default)]
pub(super) struct Provider {
    url: String,
    now: Time,
    pub(super) sessions: BTreeMap<String, Session>,
    pub(super) refunds: BTreeMap<String, refunds::Refund>,
    pub(super) disputes: BTreeMap<String, disputes::Dispute>,
    pub(super) accounts: BTreeMap<String, accounts::Account>,
    pub(super) transfers: BTreeMap<String, transfers::Transfer>,
    pub(super) book: balance::Book,
    pay_outs: BTreeMap<String, pay_outs::PayOut>,
    links: BTreeMap<String, accounts::AccountLink>,
    events: events::Events,
    answers: BTreeMap<String, idempotency::StoredAnswer>,
    /// Pending timers, as (due time in Unix seconds, object id).
    timers: BTreeSet<(i64, String)>,
    schedule: PayOutSchedule,
    terms: terms::Terms,
    /// Faults that a tester has scheduled. They are not journaled, so a restart clears them.
    pub(super) planned_refund: Option<PlannedRefund>,
    pub(super) planned_errors: Vec<PlannedError>,
    /// Changes not yet written to the journal.
    changes: Vec<Change>,
}

impl Provider {
    pub(super) fn new(url: String, schedule: PayOutSchedule) -> Self {
        Self { url, schedule, ..Self::default() }
    }

    /// Applies a change. Balance transactions and timers are derived from the objects here, so they need not
    /// be journaled.
    pub(super) fn apply(&mut self, change: Change) {
        match change {
            Change::Session(session) => self.apply_session(session),
            Change::Refund(refund) => self.apply_refund(refund),
            Change::PayOut(pay_out) => self.apply_pay_out(pay_out),
            Change::Dispute(dispute) => self.apply_dispute(dispute),
            Change::ConnectedAccount(account) if account.is_deleted => {
                drop(self.accounts.remove(&account.id));
            }
            Change::Terms(terms) => self.terms = terms,
            Change::ConnectedAccount(account) => drop(self.accounts.insert(account.id.clone(), account)),
            Change::AccountLink(link) => drop(self.links.insert(link.id.clone(), link)),
            Change::ConnectTransfer(transfer) => self.apply_transfer(transfer),
            Change::Adjustment(transaction) => self.book.add(transaction),
            Change::Event(event) => self.events.add(event),
            Change::Answer(answer) => drop(self.answers.insert(answer.key.clone(), answer)),
        }
    }

    /// Replays a change from a version 0.2 journal. That format has no stored responses, but each object
    /// carries the idempotency key of the request that created it. This rebuilds the response for that key
    /// from the object.
    pub(super) fn apply_old(&mut self, change: &Change) {
        let origin = match change {
            Change::Session(it) => Some(("/v1/checkout/sessions", &it.key, &it.form, &it.id, it.created)),
            Change::Refund(it) => Some(("/v1/refunds", &it.key, &it.form, &it.id, it.created)),
            Change::PayOut(it) => Some(("/v1/payouts", &it.key, &it.form, &it.id, it.created)),
            _ => None,
        };
        self.apply(change.clone());
        if let Some((path, key, params, id, created)) = origin
            && let Some(object) = self.object(id)
        {
            let answer = idempotency::StoredAnswer::new(key, path, params, created, &Ok(object).into());
            self.answers.entry(key.clone()).or_insert(answer);
        }
    }

    fn record(&mut self, change: Change) {
        self.changes.push(change.clone());
        self.apply(change);
    }

    pub(super) fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    /// Advances the clock, and fires the timers and scheduled payouts that are due.
    pub(super) fn advance(&mut self, now: Time) {
        let before = std::mem::replace(&mut self.now, now);
        while self.timers.first().is_some_and(|(due, _)| *due <= now.seconds())
            && let Some((_, id)) = self.timers.pop_first()
        {
            match id.split_once('_') {
                Some(("cs", _)) => self.advance_session(&id),
                Some(("re", _)) => self.advance_refund(&id),
                _ => self.advance_pay_out(&id),
            }
        }
        self.pay_out_on_schedule(before);
    }

    pub(super) fn seconds(&self) -> i64 {
        self.now.seconds()
    }

    /// A new id. `count` is the number of objects of its kind.
    fn new_id(&self, prefix: &str, count: usize) -> String {
        format!("{prefix}_{}{count:06}", self.now.0)
    }

    /// The API's JSON for the object with this id, whose prefix gives its type.
    pub(super) fn object(&self, id: &str) -> Option<Value> {
        match id.split_once('_')?.0 {
            "cs" => Some(self.sessions.get(id)?.json(&self.url)),
            "pi" => Some(self.payment(id)?.payment_intent_json()),
            "ch" => Some(self.charge_json(self.payment(id).filter(|session| session.is_paid())?)),
            "re" => Some(self.refund_json(self.refunds.get(id)?)),
            "dp" => Some(self.disputes.get(id)?.json()),
            "po" => Some(self.pay_outs.get(id)?.json()),
            "acct" => Some(self.accounts.get(id)?.json()),
            "tr" => Some(self.transfers.get(id)?.json()),
            "trr" => self.transfers.values().find_map(|transfer| transfer.reversal_json(id)),
            "txn" => Some(self.book.get(id)?.json(self.seconds())),
            "evt" => Some(self.events.get(id)?.json()),
            _ => None,
        }
    }

    fn retrieve(&self, prefix: &str, name: &str, id: &str) -> ApiResult {
        let object = self.object(id).filter(|_| id.starts_with(prefix));
        object.ok_or_else(|| ApiError::not_found(name, id))
    }

    /// Implements `expand[]`: replaces the ids along `path` with their objects.
    fn expand(&self, value: &mut Value, path: &[&str]) {
        if let Some(items) = value.as_array_mut() {
            return items.iter_mut().for_each(|item| self.expand(item, path));
        }
        let Some((field, rest)) = path.split_first() else { return };
        let Some(value) = value.get_mut(field) else { return };
        if let Some(object) = value.as_str().and_then(|id| self.object(id)) {
            *value = object;
        }
        self.expand(value, rest);
    }

    fn execute(&mut self, request: &Request<'_>) -> ApiResult {
        let params = &request.params;
        let expansions: Vec<Vec<&str>> =
            params.array("expand").map(|path| path.split('.').collect()).collect();
        if expansions.iter().any(|path| path.len() > MAX_EXPANSION_DEPTH) {
            return Err(ApiError::invalid("expand", "You cannot expand more than 4 levels of a property."));
        }
        let segments: Vec<&str> = request.path.split('/').skip(2).collect();
        let mut result = match (request.method, segments.as_slice()) {
            ("POST", ["checkout", "sessions"]) => self.create_session(params),
            ("GET", ["checkout", "sessions"]) => self.list_sessions(params),
            ("GET", ["checkout", "sessions", id]) => self.retrieve("cs_", "checkout.session", id),
            ("POST", ["checkout", "sessions", id, "expire"]) => self.expire_session(id),
            ("GET", ["payment_intents", id]) => self.retrieve("pi_", "payment_intent", id),
            ("GET", ["charges", id]) => self.retrieve("ch_", "charge", id),
            ("POST", ["refunds"]) => self.create_refund(params),
            ("GET", ["refunds"]) => self.list_refunds(params),
            ("GET", ["refunds", id]) => self.retrieve("re_", "refund", id),
            ("GET", ["disputes"]) => self.list_disputes(params),
            ("GET", ["disputes", id]) => self.retrieve("dp_", "dispute", id),
            ("POST", ["payouts"]) => self.create_pay_out(params),
            ("GET", ["payouts"]) => self.list_pay_outs(params),
            ("GET", ["payouts", id]) => self.retrieve("po_", "payout", id),
            ("GET", ["account"]) => Ok(self.platform_json()),
            ("POST", ["accounts"]) => self.create_account(params),
            ("GET", ["accounts"]) => self.list_accounts(params),
            ("GET", ["accounts", id]) => self.object(id).ok_or_else(|| ApiError::no_access(id)),
            ("POST", ["account_links"]) => self.create_account_link(params),
            ("POST", ["transfers"]) => self.create_transfer(params),
            ("GET", ["transfers"]) => self.list_transfers(params),
            ("GET", ["transfers", id]) => self.retrieve("tr_", "transfer", id),
            ("POST", ["transfers", id, "reversals"]) => self.reverse_transfer(id, params),
            ("GET", ["transfers", id, "reversals"]) => self.list_reversals(id, params),
            ("GET", ["transfers", _, "reversals", id]) => self.retrieve("trr_", "transfer_reversal", id),
            ("GET", ["balance"]) => Ok(self.book.balance_json(self.seconds())),
            ("GET", ["balance_transactions"]) => self.book.list(params, self.seconds()),
            ("GET", ["balance_transactions", id]) => self.retrieve("txn_", "balance transaction", id),
            ("GET", ["events"]) => self.list_events(params),
            ("GET", ["events", id]) => self.retrieve("evt_", "event", id),
            _ => Err(ApiError::unknown_url(request.method, request.path)),
        }?;
        for path in expansions {
            self.expand(&mut result, &path);
        }
        Ok(result)
    }
}

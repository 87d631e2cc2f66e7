//! Simulated refunds. A refund can fail while pending, or even after it has succeeded.

use super::balance::{Category, Transaction};
use super::params::listed;
use super::sessions::BANK_SECONDS;
use super::terms::Rate;
use super::{ApiError, ApiResult, Change, Params, Provider, Session, currencies};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const PARAMETERS: &str = "amount charge instructions_email metadata payment_intent reason";

/// What a tester wants to happen to the next refund.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PlannedRefund {
    Rejected,
    /// The refund stays pending until the tester resolves it.
    Pending,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Refund {
    pub(crate) id: String,
    /// The idempotency key of the creating request. Present only in old journals.
    #[serde(default, skip_serializing)]
    pub(super) key: String,
    pub(super) form: Params,
    pub(crate) amount: i64,
    pub(super) created: i64,
    #[serde(default)]
    is_pending: bool,
    succeeds_at: Option<i64>,
    /// When it failed, and why.
    failure: Option<(i64, String)>,
    rate: Option<Rate>,
}
listed!(Refund);

impl Refund {
    pub(crate) fn payment_id(&self) -> String {
        let named = self.form.get("payment_intent").or(self.form.get("charge"));
        named.unwrap_or_default().replace("ch_", "pi_")
    }

    pub(crate) fn status(&self) -> &'static str {
        match self.failure {
            Some(_) => "failed",
            None if self.is_pending => "pending",
            None => "succeeded",
        }
    }
}

impl Provider {
    pub(super) fn apply_refund(&mut self, refund: Refund) {
        let payment = refund.payment_id();
        let code = self.payment(&payment).map(Session::currency).unwrap_or_default();
        let source_type = self.payment(&payment).and_then(Session::source_type);
        let transaction = |category, amount, at| {
            Transaction::new(category, &refund.id, amount, &code, at)
                .converted(refund.rate.as_ref())
                .of_payment(&payment)
                .of_source_type(source_type)
        };
        self.book.add(transaction(Category::Refund, -refund.amount, refund.created));
        if let Some((at, _)) = refund.failure {
            self.book.add(transaction(Category::RefundFailure, refund.amount, at));
        }
        if let Some(due) = refund.succeeds_at.filter(|_| refund.is_pending) {
            self.timers.insert((due, refund.id.clone()));
        }
        self.refunds.insert(refund.id.clone(), refund);
    }

    pub(super) fn refund_json(&self, refund: &Refund) -> Value {
        let payment = self.payment(&refund.payment_id());
        let mut object = json!({
            "id": refund.id, "object": "refund", "status": refund.status(), "amount": refund.amount,
            "currency": payment.map(Session::currency), "created": refund.created,
            "charge": payment.map(Session::charge_id), "payment_intent": refund.payment_id(),
            "balance_transaction": format!("txn_{}", refund.id), "reason": refund.form.get("reason"),
            "metadata": refund.form.object("metadata"),
        });
        if let Some((_, reason)) = &refund.failure {
            object["failure_reason"] = reason.as_str().into();
            object["failure_balance_transaction"] = format!("txn_{}_reversal", refund.id).into();
        }
        object
    }

    fn refunds_of<'a>(&'a self, payment: &'a str) -> impl Iterator<Item = &'a Refund> {
        self.book.sources_of(payment, Category::Refund).filter_map(|id| self.refunds.get(id))
    }

    /// The sum of a payment's refunds that have not failed.
    pub(crate) fn refunded(&self, payment: &str) -> i64 {
        self.refunds_of(payment).filter(|refund| refund.failure.is_none()).map(|refund| refund.amount).sum()
    }

    pub(crate) fn create_refund(&mut self, params: &Params) -> ApiResult {
        params.check(PARAMETERS)?;
        params.one_of("reason", &["duplicate", "fraudulent", "requested_by_customer"])?;
        let wanted = params.positive("amount")?;
        let param = if params.get("charge").is_some() { "charge" } else { "payment_intent" };
        let id = params.required(param)?;
        let session = self.payment(id).ok_or_else(|| ApiError::no_such(param, param, id))?.clone();
        let (payment, charge, code) = (session.payment_id(), session.charge_id(), session.currency());
        currencies::check_step("amount", wanted.unwrap_or_default(), currencies::step(&code))?;
        if !session.is_paid() {
            return Err(ApiError::rejected(format!(
                "{payment} does not have a successful charge to refund."
            )));
        }
        if self.dispute_of(&payment).is_some_and(|dispute| !dispute.is_won()) {
            let message = format!("Charge {charge} has been charged back; cannot issue a refund.");
            return Err(ApiError::rejected(message).with_code("charge_disputed"));
        }
        let left = session.amount - self.refunded(&payment);
        if left == 0 {
            let message = format!("Charge {charge} has already been refunded.");
            return Err(ApiError::rejected(message).with_code("charge_already_refunded"));
        }
        let amount = wanted.unwrap_or(left);
        if amount > left {
            let [amount, left] = [amount, left].map(|units| currencies::amount_text(units, &code));
            let message =
                format!("Refund amount ({amount}) is greater than unrefunded amount on charge ({left})");
            return Err(ApiError::rejected(message).with_param("amount"));
        }
        let planned = self.planned_refund.take();
        if planned == Some(PlannedRefund::Rejected) {
            let message = format!("Charge {charge} cannot be refunded.");
            return Err(ApiError::rejected(message).with_code("charge_not_refundable"));
        }
        let is_by_bank = session.bank_pays_at.is_some();
        let refund = Refund {
            id: self.new_id("re", self.refunds.len()),
            key: String::new(),
            form: params.clone(),
            amount,
            created: self.seconds(),
            is_pending: is_by_bank || planned.is_some(),
            succeeds_at: (is_by_bank && planned.is_none()).then_some(self.seconds() + BANK_SECONDS),
            failure: None,
            rate: self.rate_for(&payment),
        };
        let object = self.change_refund(refund, &["refund.created"]);
        self.emit("charge.refunded", self.charge_json(&session));
        Ok(object)
    }

    fn change_refund(&mut self, refund: Refund, events: &[&str]) -> Value {
        let object = self.refund_json(&refund);
        self.record(Change::Refund(refund));
        for event in events {
            self.emit(event, object.clone());
        }
        object
    }

    pub(super) fn list_refunds(&self, params: &Params) -> ApiResult {
        let named = params.get("payment_intent").or(params.get("charge")).map(|id| id.replace("ch_", "pi_"));
        let is_wanted = |refund: &Refund| named.as_ref().is_none_or(|id| *id == refund.payment_id());
        params.page("charge payment_intent", self.refunds.values(), is_wanted, |refund| {
            self.refund_json(refund)
        })
    }

    /// Fails a refund with `failure_reason`, or completes it if that is `None`.
    pub(crate) fn end_refund(&mut self, id: &str, failure_reason: Option<&str>) -> ApiResult {
        let refund = self.refunds.get(id).ok_or_else(|| ApiError::not_found("refund", id))?.clone();
        if refund.failure.is_some() || (!refund.is_pending && failure_reason.is_none()) {
            return Err(ApiError::rejected(format!("Refund {id} has already {}.", refund.status())));
        }
        let failure = failure_reason.map(|reason| (self.seconds(), reason.to_owned()));
        let mut events = vec!["refund.updated", "charge.refund.updated"];
        events.extend(failure.is_some().then_some("refund.failed"));
        Ok(self.change_refund(Refund { is_pending: false, failure, ..refund }, &events))
    }

    pub(super) fn fail_pending_refunds(&mut self, payment: &str) {
        let pending = self.refunds_of(payment).filter(|refund| refund.is_pending);
        for id in pending.map(|refund| refund.id.clone()).collect::<Vec<_>>() {
            self.end_refund(&id, Some("charge_for_pending_refund_disputed")).expect("it is pending");
        }
    }

    pub(super) fn advance_refund(&mut self, id: &str) {
        // Ignore the error: the refund may have been resolved before its timer fired.
        let _ = self.end_refund(id, None);
    }
}

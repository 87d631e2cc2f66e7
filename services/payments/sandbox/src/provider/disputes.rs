//! Disputes. The amount and a fee are withdrawn at once; winning returns the amount or a part of it, but not
//! the fee.

use super::balance::{Category, Transaction};
use super::params::listed;
use super::terms::Rate;
use super::{ApiError, ApiResult, Change, DAY_SECONDS, Params, Provider};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const EVIDENCE_DAYS: i64 = 7;
/// The dispute fee, in minor units.
const FEE: i64 = 1500;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Dispute {
    pub(crate) id: String,
    payment: String,
    amount: i64,
    currency: String,
    created: i64,
    status: String,
    /// When the dispute was closed. Old journals lack this field, and were written by a sandbox that returned
    /// the dispute fee on a win. A won dispute without this field therefore still gets its fee back on
    /// replay, because the payment service has already booked that money.
    closed_at: Option<i64>,
    /// The amount returned when the dispute was won. `None` means the full amount.
    returned: Option<i64>,
    rate: Option<Rate>,
    source_type: Option<String>,
}
listed!(Dispute);

impl Dispute {
    pub(crate) fn is_open(&self) -> bool {
        self.status == "needs_response"
    }

    pub(crate) fn is_won(&self) -> bool {
        self.status == "won"
    }

    fn transactions(&self) -> Vec<Transaction> {
        let transaction = |category, amount, at| {
            Transaction::new(category, &self.id, amount, &self.currency, at)
                .converted(self.rate.as_ref())
                .of_payment(&self.payment)
                .of_source_type(self.source_type.as_deref())
        };
        let mut all = vec![transaction(Category::Dispute, -self.amount, self.created).with_fee(FEE)];
        if self.is_won() {
            let (at, fee) = self.closed_at.map_or((self.created, -FEE), |at| (at, 0));
            all.push(
                transaction(Category::DisputeReversal, self.returned.unwrap_or(self.amount), at)
                    .with_fee(fee),
            );
        }
        all
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "id": self.id, "object": "dispute", "status": self.status, "amount": self.amount, "currency": self.currency,
            "payment_intent": self.payment, "charge": self.payment.replace("pi_", "ch_"), "reason": "fraudulent",
            "created": self.created, "is_charge_refundable": self.is_won(), "metadata": {},
            "evidence_details": {"due_by": self.created + EVIDENCE_DAYS * DAY_SECONDS},
            "balance_transactions": self.transactions().iter().map(|transaction| transaction.json(i64::MAX)).collect::<Value>(),
        })
    }
}

impl Provider {
    pub(super) fn apply_dispute(&mut self, dispute: Dispute) {
        dispute.transactions().into_iter().for_each(|transaction| self.book.add(transaction));
        self.disputes.insert(dispute.id.clone(), dispute);
    }

    pub(crate) fn dispute_of(&self, payment: &str) -> Option<&Dispute> {
        self.book.sources_of(payment, Category::Dispute).find_map(|id| self.disputes.get(id))
    }

    pub(super) fn list_disputes(&self, params: &Params) -> ApiResult {
        let named = params.get("payment_intent").or(params.get("charge")).map(|id| id.replace("ch_", "pi_"));
        let is_wanted = |dispute: &Dispute| named.as_ref().is_none_or(|id| *id == dispute.payment);
        params.page("charge payment_intent", self.disputes.values(), is_wanted, Dispute::json)
    }

    fn change_dispute(&mut self, dispute: Dispute, events: &[&str]) -> Value {
        let object = dispute.json();
        self.record(Change::Dispute(dispute));
        for event in events {
            self.emit(event, object.clone());
        }
        object
    }

    /// Opens a dispute for `amount`. The default is the whole charge, even if part of it was refunded.
    pub(crate) fn open_dispute(&mut self, id: &str, amount: Option<i64>) -> ApiResult {
        let session = self.payment(id).filter(|session| session.is_paid());
        let session = session.ok_or_else(|| ApiError::not_found("payment", id))?;
        let payment = session.payment_id();
        if self.dispute_of(&payment).is_some() {
            return Err(ApiError::rejected(format!("{payment} is already disputed.")));
        }
        let dispute = Dispute {
            id: self.new_id("dp", self.disputes.len()),
            payment: payment.clone(),
            amount: amount.unwrap_or(session.amount).min(session.amount),
            currency: session.currency(),
            created: self.seconds(),
            status: "needs_response".to_owned(),
            closed_at: None,
            returned: None,
            rate: self.rate_for(&payment),
            source_type: session.source_type().map(str::to_owned),
        };
        self.fail_pending_refunds(&payment);
        Ok(self.change_dispute(dispute, &["charge.dispute.created", "charge.dispute.funds_withdrawn"]))
    }

    pub(crate) fn close_dispute(&mut self, id: &str, is_won: bool, returned: Option<i64>) -> ApiResult {
        let dispute = self.disputes.get(id).ok_or_else(|| ApiError::not_found("dispute", id))?.clone();
        if !dispute.is_open() {
            return Err(ApiError::rejected(format!("{id} is already {}.", dispute.status)));
        }
        let status = if is_won { "won" } else { "lost" }.to_owned();
        let mut events = vec!["charge.dispute.closed"];
        events.extend(is_won.then_some("charge.dispute.funds_reinstated"));
        let returned = returned.map(|amount| amount.min(dispute.amount));
        Ok(self.change_dispute(
            Dispute { status, returned, closed_at: Some(self.seconds()), ..dispute },
            &events,
        ))
    }
}

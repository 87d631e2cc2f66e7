//! Pay-outs and their reversals.

use crate::api::values::{AccountName, Amount, Currency, Id, Time};
use crate::pay_out::{self, PayOutStatus, ReversalState};
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Serialize, ToSchema)]
pub(crate) struct PayOut {
    pay_out_id: Id,
    account: AccountName,
    amount: Amount,
    currency: Currency,
    /// The provider's id of the receiver.
    destination: String,
    /// `REFUSED`: the wallet or the pay-out rules rejected it. `FAILED`: the provider could not pay it. `RETURNED`: the bank
    /// returned it, or all of it was reversed. In these three the money is in the wallet.
    pay_out_status: PayOutStatus,
    /// Why the pay-out is waiting or was not paid.
    #[schema(required)]
    reason: Option<String>,
    created_at: Time,
    /// The pay-out's reversals, including those made in the provider's dashboard.
    reversals: Vec<Reversal>,
}

impl PayOut {
    pub(crate) fn new(pay_out: &pay_out::PayOut) -> Self {
        Self {
            pay_out_id: Id(pay_out.id.clone()),
            account: AccountName(pay_out.account.clone()),
            amount: Amount::new(pay_out.amount, pay_out.currency),
            currency: pay_out.currency.into(),
            destination: pay_out.destination.clone(),
            pay_out_status: pay_out.status(),
            reason: pay_out.explanation().cloned(),
            created_at: pay_out.created_at.into(),
            reversals: pay_out.reversals.iter().map(|reversal| Reversal::new(pay_out, reversal)).collect(),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Reversal {
    reversal_id: String,
    pay_out_id: Id,
    amount: Amount,
    currency: Currency,
    reversal_status: ReversalState,
    #[schema(required)]
    failure_reason: Option<String>,
}

impl Reversal {
    pub(crate) fn new(pay_out: &pay_out::PayOut, reversal: &pay_out::Reversal) -> Self {
        Self {
            reversal_id: reversal.name.clone(),
            pay_out_id: Id(pay_out.id.clone()),
            amount: Amount::new(reversal.amount, pay_out.currency),
            currency: pay_out.currency.into(),
            reversal_status: reversal.state,
            failure_reason: reversal.failure.clone().filter(|_| reversal.state == ReversalState::Failed),
        }
    }
}

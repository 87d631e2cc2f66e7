//! The platform's terms, which a tester sets: how long new money is pending, and which currencies are
//! converted.

use super::{ApiError, ApiResult, Change, DAY_SECONDS, Params, Provider, currencies};
use payments_values::money::Amount;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

const MAX_PENDING_DAYS: i64 = 30;
const MILLION: i64 = 1_000_000;

/// How an amount is converted into the currency of a balance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Rate {
    pub(super) to: String,
    /// Minor units of the target currency per million minor units of the payment's currency.
    millionths: i64,
}

impl Rate {
    /// Converts an amount, rounding half away from zero to the target currency's granularity.
    pub(super) fn convert(&self, amount: i64) -> i64 {
        let step = currencies::step(&self.to);
        let (exact, unit) =
            (i128::from(amount.abs()) * i128::from(self.millionths), i128::from(MILLION * step));
        let steps = i64::try_from((exact + unit / 2) / unit)
            .expect("amounts have 12 digits, and rates are at most 1000");
        amount.signum() * steps * step
    }

    pub(super) fn as_number(&self) -> f64 {
        self.millionths as f64 / MILLION as f64
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Terms {
    pub(super) pending_seconds: i64,
    /// Conversion rates by payment currency. A currency without a rate is kept in its own balance.
    pub(super) rates: BTreeMap<String, Rate>,
}

impl Provider {
    fn change_terms(&mut self, terms: Terms) -> ApiResult {
        let object = json!(terms);
        self.record(Change::Terms(terms));
        Ok(object)
    }

    /// Sets how many `seconds` the money of future payments stays pending.
    pub(crate) fn set_pending(&mut self, params: &Params) -> ApiResult {
        let seconds = params
            .integer("seconds")?
            .filter(|seconds| (0..=MAX_PENDING_DAYS * DAY_SECONDS).contains(seconds));
        let pending_seconds = seconds
            .ok_or_else(|| ApiError::invalid("seconds", "Money is pending for 0 seconds to 30 days."))?;
        self.change_terms(Terms { pending_seconds, ..self.terms.clone() })
    }

    /// Sets an exchange rate, so that later payments, refunds and disputes in the currency `from` are
    /// converted into the currency `to`. `rate` is in minor units of `to` per minor unit of `from`.
    pub(crate) fn set_rate(&mut self, params: &Params) -> ApiResult {
        let (from, to) = (currencies::currency(params, "from")?, currencies::currency(params, "to")?);
        let millionths = Amount::parse(params.required("rate")?).ok().and_then(|rate| rate.to_units(6));
        let millionths = millionths.filter(|rate| from != to && (1..=1000 * MILLION).contains(rate));
        let millionths = millionths.ok_or_else(|| {
            ApiError::invalid("rate", "A rate between two currencies is above 0 and at most 1000.")
        })?;
        let mut terms = self.terms.clone();
        terms.rates.insert(from, Rate { to, millionths });
        self.change_terms(terms)
    }

    /// The current exchange rate for a refund or dispute of `payment`. Returns `None` if the payment itself
    /// was not converted to another currency.
    pub(super) fn rate_for(&self, payment: &str) -> Option<Rate> {
        let session = self.payment(payment)?;
        let first = session.rate.as_ref()?;
        Some(
            self.terms
                .rates
                .get(&session.currency())
                .filter(|rate| rate.to == first.to)
                .unwrap_or(first)
                .clone(),
        )
    }
}

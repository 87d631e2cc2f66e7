//! Pay-outs that wait for funds. New money is pending at the provider for days, and it keeps the money of some payment methods in
//! source balances of their own, from which it takes only on request.

use super::PayOut;
use crate::money::Amount;
use crate::time::Time;
use std::time::Duration;

/// The first and the longest pause while money is pending.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(3600);

/// One of the provider's balances in a currency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Funds {
    /// The provider's name of it. `None` if it has only one.
    pub source: Option<String>,
    /// What can be paid out now.
    pub available: Amount,
    /// What is going to be available.
    pub pending: Amount,
}

impl PayOut {
    pub(super) fn lack_funds(&mut self, now: Time, reason: String) {
        self.sending.spend_key(true);
        // A balance that seems sufficient and is not must not cause a loop.
        if self.sending.key == 0 {
            self.progress.proceed(now);
        } else {
            self.progress.retry_later(&self.id, now, &reason, None);
        }
        (self.awaits_funds, self.next_poll, self.reason) = (true, None, Some(reason));
    }

    pub(super) fn handle_balance(&mut self, now: Time, funds: Option<&[Funds]>) {
        let Some(funds) = funds else {
            self.awaits_funds = false;
            return self.progress.proceed(now);
        };
        if let Some(enough) = funds.iter().find(|funds| funds.available >= self.amount) {
            (self.awaits_funds, self.source) = (false, enough.source.clone());
            return self.progress.proceed(now);
        }
        self.sending.is_absent = false;
        let describe = |funds: &Funds| {
            let [available, pending] =
                [funds.available, funds.pending].map(|amount| amount.to_text(self.currency));
            format!(
                "{} has {available} {} available and {pending} pending",
                funds.source.as_deref().unwrap_or("it"),
                self.currency
            )
        };
        let balances = funds.iter().map(describe).collect::<Vec<_>>().join(", ");
        if funds.iter().any(|funds| funds.available + funds.pending >= self.amount) {
            self.progress.go_on(now);
            self.next_poll =
                Some(now.after(FIRST_PAUSE.saturating_mul(1 << self.polls.min(10)).min(LONGEST_PAUSE)));
            self.polls += 1;
            self.reason = Some(format!("it waits until the money is available at the provider: {balances}"));
        } else {
            let reason = format!(
                "no balance at the provider is high enough ({balances}): top one up, or give it up and pay out in parts"
            );
            self.progress.retry_later(&self.id, now, &reason, None);
            self.reason = Some(reason);
        }
    }
}

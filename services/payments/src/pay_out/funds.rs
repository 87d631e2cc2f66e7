//! Handles pay-outs that wait for funds at the provider.
//!
//! Money from new payments stays pending at the provider for days. The provider also keeps separate balances
//! for some payment methods (source balances), and pays from one of those only if the request names it.

use super::PayOut;
use crate::money::Amount;
use crate::progress::doubling;
use crate::time::Time;
use std::time::Duration;

/// The initial and maximum interval for polling the balance while funds are pending.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(3600);

/// One of the provider's balances in a currency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Funds {
    /// The provider's name for this source balance. `None` if the provider has only one balance.
    pub source: Option<String>,
    /// What can be paid out now.
    pub available: Amount,
    /// Money that the provider has received but not yet made available for pay-outs.
    pub pending: Amount,
}

impl PayOut {
    pub(super) fn lack_funds(&mut self, now: Time, reason: String) {
        self.sending.spend_key(true);
        // The provider rejected the pay-out for lack of funds. The first time, check its balances and retry
        // immediately. Back off after that, so that a balance that looks sufficient but is not cannot cause a
        // busy loop.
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
            self.next_poll = Some(now.after(doubling(FIRST_PAUSE, LONGEST_PAUSE, self.polls)));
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

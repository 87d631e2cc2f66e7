//! Retry logic that lets a money-moving request take effect at the provider at most once.
//!
//! The provider caches the first result under an idempotency key for a day, including errors. A request that
//! failed there can therefore succeed only under a new key. Switching keys is safe only once no request under
//! the old key can still take effect.

use crate::time::Time;
use std::time::Duration;

/// A request that has not taken effect this long after it was sent is assumed never to take effect.
const LATEST_EFFECT: Duration = Duration::from_secs(3600);

/// The retry and idempotency state of one refund, pay-out or reversal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sending {
    /// The counter from which the current idempotency key is derived.
    pub key: u32,
    /// Whether the provider has cached an error under the current key.
    pub is_key_spent: bool,
    /// The number of requests under the current key whose outcome is unknown.
    pub open_requests: u32,
    /// When the latest request was sent.
    pub sent_at: Option<Time>,
    /// Whether a lookup at the provider has just confirmed that it has not executed the request. The next
    /// step clears this flag, so that every send is preceded by a new lookup.
    pub is_absent: bool,
}

/// The next step in sending a money-moving request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Wait until this time, because an earlier request may still take effect.
    Wait(Time),
    /// Ask the provider whether it has carried the request out.
    Find,
    /// Send the request under the idempotency key with this number.
    Send(u32),
    /// The request is abandoned, and it is certain that the provider has not executed it and never will.
    End,
}

impl Sending {
    /// Decides the next step. If `is_abandoned` is set, the request is not resent, and only its outcome is
    /// established.
    pub(crate) fn next(&mut self, now: Time, is_abandoned: bool) -> Step {
        // Look the request up even before the first attempt. A database restore may have erased the record of
        // an earlier send.
        if !std::mem::take(&mut self.is_absent) {
            return Step::Find;
        }
        let needs_certainty = (is_abandoned || self.is_key_spent) && self.open_requests > 0;
        let certain_at = self.sent_at.map(|at| at.after(LATEST_EFFECT));
        if let Some(at) = certain_at.filter(|at| needs_certainty && *at > now) {
            return Step::Wait(at);
        }
        if is_abandoned {
            return Step::End;
        }
        if std::mem::take(&mut self.is_key_spent) {
            self.key += 1;
            self.open_requests = 0;
        }
        self.open_requests += 1;
        self.sent_at = Some(now);
        Step::Send(self.key)
    }

    /// Whether the request that was just planned repeats one whose outcome is unknown.
    pub(crate) fn is_repeat(&self) -> bool {
        self.open_requests > 1
    }

    /// Records that the latest request was rejected or never sent, and therefore had no effect.
    pub(crate) fn rejected(&mut self) {
        self.open_requests = self.open_requests.saturating_sub(1);
    }

    /// Records that the provider cached an error under the current key. `had_no_effect` says whether the
    /// error proves that nothing was executed.
    pub(crate) fn spend_key(&mut self, had_no_effect: bool) {
        if !std::mem::replace(&mut self.is_key_spent, true) && had_no_effect {
            self.rejected();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn send(sending: &mut Sending, now: Time) -> Step {
        assert_eq!(sending.next(now, false), Step::Find);
        sending.is_absent = true;
        sending.next(now, false)
    }

    #[test]
    fn a_new_key_is_taken_only_when_no_request_under_the_old_one_can_take_effect() {
        let (mut sending, now) = (Sending::default(), Time(1000));
        assert_eq!(send(&mut sending, now), Step::Send(0));
        sending.spend_key(true);
        assert_eq!(send(&mut sending, now), Step::Send(1));
        // After a lost response, an immediate retry under the same key is safe.
        assert_eq!(send(&mut sending, now), Step::Send(1));
        sending.spend_key(true);
        sending.spend_key(true);
        sending.is_absent = true;
        let certain = now.after(LATEST_EFFECT);
        assert_eq!(sending.next(now, false), Step::Wait(certain));
        assert_eq!(send(&mut sending, certain), Step::Send(2));
        sending.spend_key(false);
        sending.is_absent = true;
        assert_eq!(sending.next(certain, true), Step::Wait(certain.after(LATEST_EFFECT)));
    }
}

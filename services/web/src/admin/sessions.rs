//! Sign-ins that can be ended.
//!
//! A plain signed challenge is valid at every web node until it expires, so no single node can withdraw it. A
//! session's challenge also names the process that issued it, and only that process accepts it. That process
//! can therefore end the session by remembering it, and a restart ends all sessions instead of reviving them.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use wire::{Nanos, OperatorName};

/// How long a signed challenge lets an operator read and prepare instructions.
pub(super) const SIGN_IN_VALIDITY: Nanos = Nanos(12 * 3_600 * Nanos::SECOND.0);

/// One sign-in of one operator at this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Session {
    pub(super) issued: Nanos,
    pub(super) operator: OperatorName,
}

#[derive(Debug)]
pub(super) struct Sessions {
    /// A random number that identifies this process in its challenges.
    pub(super) issuer: u64,
    /// The sessions that have ended but not yet expired.
    ended: Mutex<BTreeSet<Session>>,
}

impl Sessions {
    pub(super) fn new() -> Self {
        Self { issuer: rand::random(), ended: Mutex::default() }
    }

    fn ended(&self) -> MutexGuard<'_, BTreeSet<Session>> {
        self.ended.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether this process has issued the session, and has not ended it.
    pub(super) fn is_open(&self, issuer: u64, session: Session) -> bool {
        issuer == self.issuer && !self.ended().contains(&session)
    }

    /// Ends a session, and evicts the ended ones that have expired.
    pub(super) fn end(&self, now: Nanos, session: Session) {
        let mut ended = self.ended();
        ended.retain(|earlier| now.since(earlier.issued) <= SIGN_IN_VALIDITY);
        ended.insert(session);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_alone_and_is_valid_at_no_other_process() {
        let sessions = Sessions::new();
        let [first, second] =
            [1, 2].map(|at| Session { issued: Nanos(at), operator: OperatorName::default() });
        sessions.end(Nanos(3), first);
        assert_eq!([first, second].map(|session| sessions.is_open(sessions.issuer, session)), [false, true]);
        assert!(!sessions.is_open(!sessions.issuer, second));
    }
}

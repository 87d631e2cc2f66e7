//! The simulated followers of a service, and the logon of its simulated callers.

use super::History;
use authentication::{PasswordCheck, PasswordVerdict, PasswordVerifier};
use frontend::ConnectionId;
use sessions::client::{Error, Follower};
use simulator::history::{Verdict, broken};

/// A publication in the committed log.
#[derive(Debug)]
pub(super) struct Committed {
    /// The only caller that may read it. It is empty if all may.
    pub(super) recipient: Vec<u8>,
    pub(super) body: Vec<u8>,
}

/// A follower, which must receive exactly the publications that are for its caller.
pub(super) struct Reader<'a> {
    pub(super) core: Follower,
    pub(super) caller: Option<&'a str>,
    /// Only one reader fills [`History::publications`].
    is_first: bool,
    /// This reader's position in the list of committed publications: the index just after the last one that
    /// it received.
    passed: usize,
}

impl<'a> Reader<'a> {
    /// One reader for each caller, or a single anonymous one.
    pub(super) fn all(callers: &'a [String]) -> Vec<Self> {
        let reader = |nth: usize| Self {
            core: Follower::new(1),
            caller: callers.get(nth).map(String::as_str),
            is_first: nth == 0,
            passed: 0,
        };
        (0..callers.len().max(1)).map(reader).collect()
    }

    pub(super) fn may_read(&self, publication: &Committed) -> bool {
        publication.recipient.is_empty() || self.caller.map(str::as_bytes) == Some(&publication.recipient[..])
    }

    /// The index of the next publication that this reader should receive.
    pub(super) fn expected(&self, committed: &[Committed]) -> Option<usize> {
        (self.passed..committed.len()).find(|at| self.may_read(&committed[*at]))
    }

    /// Compares the newly received publications with the committed ones, and adds them to the history.
    pub(super) fn check(&mut self, committed: &[Committed], history: &mut History) -> Verdict {
        while let Some(received) = self.core.poll() {
            match (received, self.expected(committed)) {
                (Ok(publication), Some(at)) if publication.body == committed[at].body => {
                    self.record(&committed[at], history);
                    self.passed = at + 1;
                }
                (received, at) => {
                    let (name, committed) =
                        (self.caller.unwrap_or("the follower"), at.map(|at| &committed[at].body));
                    return Err(broken(
                        "publication",
                        format_args!(
                            "{name} has received {received:?}, and the committed log has {committed:?}"
                        ),
                    ));
                }
            }
        }
        Ok(())
    }

    pub(super) fn record(&self, publication: &Committed, history: &mut History) {
        if self.is_first && publication.recipient.is_empty() {
            history.publications.push(publication.body.clone());
        }
        if let Some(caller) = self.caller {
            history.received.entry(caller.to_owned()).or_default().push(publication.body.clone());
        }
    }

    /// Discards the received publications without checking them. Used after a fault that may have lost
    /// committed requests, when they can differ from the log.
    pub(super) fn discard(&mut self) {
        while let Some(received) = self.core.poll() {
            // The follower's position was lost from the log, so resuming there would fail on every reconnect.
            // Subscribe afresh to new publications, as a real program would.
            if matches!(received, Err(Error::HistoryLost(_))) {
                self.core = Follower::new(0);
            }
        }
    }
}

/// Replaces a gateway's password thread, which cannot run in virtual time. Every password passes.
#[derive(Default)]
pub(super) struct AnyPassword(Vec<ConnectionId>);

impl PasswordVerifier for AnyPassword {
    fn has_room(&self) -> bool {
        true
    }

    fn submit(&mut self, check: PasswordCheck) {
        self.0.push(check.connection);
    }

    fn poll(&mut self) -> Option<(ConnectionId, PasswordVerdict)> {
        self.0.pop().map(|connection| (connection, PasswordVerdict::Passed))
    }
}

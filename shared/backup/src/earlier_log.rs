//! Looks for the backup of an earlier log at `backup.to`, before the cluster begins a new log.
//!
//! The search has its own thread, because a dead network file system can block a call for ever. It repeats
//! until it is dropped, so the cluster begins without a restart once an operator has moved the backup away.

use crate::place;
use anyhow::Context;
use node::health;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;
use wire::Nanos;

/// How long an unreachable destination delays a new log. The wait is bounded so that a broken destination
/// cannot keep a cluster that really is new from starting.
const UNREACHABLE_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);
/// A destination that has not answered after this long is reported.
const SLOW_AFTER: Nanos = Nanos(3 * Nanos::SECOND.0);
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);

/// The result of the latest attempt to read the destination.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Finding {
    /// The first attempt has not ended yet.
    Pending,
    /// Holds the error's text.
    Unreachable(String),
    Empty,
    Backup,
}

/// A running search for the backup of an earlier log.
#[derive(Debug)]
pub(super) struct EarlierLogSearch {
    destination: String,
    began_at: Nanos,
    findings: Receiver<Finding>,
    finding: Finding,
    /// Whether the search has lasted longer than an attempt normally takes.
    is_slow: bool,
}

impl EarlierLogSearch {
    pub(super) fn start(destination: &str, now: Nanos) -> anyhow::Result<Self> {
        let (sender, findings) = mpsc::channel();
        let place = destination.to_owned();
        let search = move || {
            while sender.send(find(&place)).is_ok() {
                std::thread::park_timeout(SEARCH_INTERVAL);
            }
        };
        let spawned =
            std::thread::Builder::new().name("backup-search".to_owned()).spawn(health::inherit(search));
        spawned.context("cannot start the thread that looks for an earlier backup")?;
        Ok(Self {
            destination: destination.to_owned(),
            began_at: now,
            findings,
            finding: Finding::Pending,
            is_slow: false,
        })
    }

    /// Applies the thread's new findings.
    pub(super) fn poll(&mut self, now: Nanos) {
        self.is_slow = now.since(self.began_at) >= SLOW_AFTER;
        for finding in self.findings.try_iter() {
            // A backup that was seen still exists when its destination becomes unreachable.
            if matches!((&self.finding, &finding), (Finding::Backup, Finding::Unreachable(_))) {
                continue;
            }
            if let Finding::Unreachable(error) = &finding
                && !matches!(self.finding, Finding::Unreachable(_))
            {
                tracing::warn!(
                    "cannot see whether backup.to holds an earlier log, so a new log begins only after a minute: {error}"
                );
            }
            self.finding = finding;
        }
    }

    pub(super) fn has_found_backup(&self) -> bool {
        self.finding == Finding::Backup
    }

    pub(super) fn allows_new_log(&self, now: Nanos) -> bool {
        match self.finding {
            Finding::Empty => true,
            Finding::Backup => false,
            Finding::Pending | Finding::Unreachable(_) => now.since(self.began_at) >= UNREACHABLE_TIMEOUT,
        }
    }

    /// Tells the operator why no log begins, and what to do. The destination comes last, because
    /// `lockstep status` truncates a long text.
    pub(super) fn problem(&self) -> Option<String> {
        let waits = "the loggers are empty, and backup.to may hold an earlier log, so a new log begins only after a minute";
        match &self.finding {
            Finding::Empty => None,
            Finding::Pending => {
                self.is_slow.then(|| format!("{waits}: {} does not answer", self.destination))
            }
            Finding::Unreachable(error) => Some(format!("{waits}: {error}")),
            Finding::Backup => Some(format!(
                "the loggers are empty, but backup.to holds an earlier log, so no new log is begun. To get the data back, stop all \
                 nodes, and run `lockstep restore --from PLACE --accept-loss` on every host. To start afresh on purpose, move that \
                 backup out of its directory, or point backup.to at an empty place and restart. The place is {}",
                self.destination
            )),
        }
    }
}

fn find(destination: &str) -> Finding {
    match place::holds_log(destination) {
        Ok(true) => Finding::Backup,
        Ok(false) => Finding::Empty,
        Err(error) => Finding::Unreachable(format!("{error:#}")),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;

    /// Whether a new log may begin, this many seconds after a search that had these findings began.
    fn allows(found: &[Finding], seconds: u64) -> bool {
        let (sender, findings) = mpsc::channel();
        let began_at = Nanos::SECOND;
        let mut search = EarlierLogSearch {
            destination: "copy".to_owned(),
            began_at,
            findings,
            finding: Finding::Pending,
            is_slow: false,
        };
        found.iter().for_each(|finding| sender.send(finding.clone()).unwrap());
        search.poll(began_at);
        search.allows_new_log(began_at.saturating_add(Nanos::from_millis(1_000 * seconds)))
    }

    #[test]
    fn a_destination_that_fails_or_hangs_delays_a_new_log_by_a_minute() {
        for found in [&[][..], &[Finding::Unreachable("refused".to_owned())]] {
            assert!(!allows(found, 59) && allows(found, 60), "{found:?}");
        }
    }

    #[test]
    fn a_backup_that_was_seen_prevents_a_new_log_until_it_is_seen_to_be_gone() {
        const WEEK: u64 = 7 * 86_400;
        assert!(!allows(&[Finding::Backup, Finding::Unreachable("refused".to_owned())], WEEK));
        assert!(allows(&[Finding::Backup, Finding::Empty], 0));
    }

    #[test]
    fn a_directory_that_is_missing_or_cannot_be_listed_is_unreachable() {
        let directory = tempfile::tempdir().unwrap();
        let copy = directory.path().join("copy");
        let found = || find(copy.to_str().unwrap());
        assert!(matches!(found(), Finding::Unreachable(_)));
        std::fs::write(&copy, "").unwrap();
        assert!(matches!(found(), Finding::Unreachable(_)));
        std::fs::remove_file(&copy).unwrap();
        std::fs::create_dir_all(copy.join("log")).unwrap();
        std::fs::write(copy.join("log/upload1.partial"), "").unwrap();
        assert_eq!(found(), Finding::Empty);
        std::fs::write(copy.join("log/00000000000000000001.seg"), "").unwrap();
        assert_eq!(found(), Finding::Backup);
    }
}

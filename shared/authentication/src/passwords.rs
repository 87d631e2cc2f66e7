//! The threads that check passwords. The first one also reads their file again when it changes, and reports
//! the passwords that were removed. It passes slow checks on to the second, so that clients with random
//! passwords never wait for those with chosen ones.

use crate::credentials::{CredentialStore, CredentialsError};
use crate::{PasswordCheck, PasswordVerdict, PasswordVerifier};
use frontend::ConnectionId;
use node::process::spawn_essential;
use node::{Shutdown, Started};
use secrets::{CHECK_INTERVAL, WatchedFiles};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, channel, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};

/// The maximum number of quick checks that are submitted at once, and of slow ones. Further checks wait in the node's queue.
const MAX_SUBMITTED: usize = 4;

/// A node's handle to the thread that checks passwords.
#[derive(Debug)]
pub struct PasswordThread {
    checks: SyncSender<PasswordCheck>,
    verdicts: Receiver<(ConnectionId, PasswordVerdict)>,
    /// The CompIDs whose passwords were removed from the file.
    revoked: Receiver<String>,
    /// The number of submitted checks whose result has not been collected.
    submitted: usize,
    /// Those of them that are slow.
    slow: BTreeSet<ConnectionId>,
    credentials: SharedCredentials,
}

/// The credentials in force.
#[derive(Clone, Debug)]
struct SharedCredentials(Arc<Mutex<Arc<CredentialStore>>>);

impl SharedCredentials {
    fn get(&self) -> Arc<CredentialStore> {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn set(&self, credentials: CredentialStore) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(credentials);
    }
}

impl PasswordThread {
    /// Reads the credentials, and starts the thread. It calls `wake` after each check. `sessions` lists the
    /// names that the file may contain, and `None` allows any.
    ///
    /// # Errors
    /// The file is rejected, or the system cannot start a thread.
    pub fn open(
        file: &Path,
        sessions: Option<Vec<String>>,
        started: &Started,
        wake: impl Fn() + Send + Sync + 'static,
    ) -> anyhow::Result<Self> {
        let mut watched = WatchedCredentials::open(file.to_owned(), sessions)?;
        watched.changes = watched.changes.reload_on_sighup()?;
        let without: Vec<_> = watched
            .sessions
            .iter()
            .flatten()
            .filter(|comp_id| !watched.credentials.get().knows(comp_id))
            .map(String::as_str)
            .collect();
        if !without.is_empty() {
            let (count, some) = (without.len(), without[..without.len().min(8)].join(", "));
            tracing::warn!(count, some, "sessions without a credential cannot log on");
        }
        tracing::info!(file = %file.display(), sessions = watched.credentials.get().count(), "a Logon needs its password");
        Self::start(watched, wake, &started.shutdown)
    }

    fn start(
        file: WatchedCredentials,
        wake: impl Fn() + Send + Sync + 'static,
        shutdown: &Shutdown,
    ) -> anyhow::Result<Self> {
        let (checks, receiver) = sync_channel(2 * MAX_SUBMITTED);
        let (sender, verdicts) = channel();
        let (pass_on, slow_checks) = channel();
        let (revocations, revoked) = channel();
        let credentials = file.credentials.clone();
        let store = credentials.clone();
        let verify = Arc::new(move |PasswordCheck { connection, credentials }| {
            // The send fails only if the node has ended.
            _ = sender.send((connection, store.get().verify(&credentials)));
            wake();
        });
        let verify_slow = Arc::clone(&verify);
        // Spawn the threads as essential, so that the process exits if one dies. No client could log on without
        // them.
        spawn_essential("slow-passwords", shutdown, move |_| slow_checks.iter().for_each(&*verify_slow))?;
        spawn_essential("passwords", shutdown, move |_| {
            check_passwords(file, &receiver, &pass_on, &revocations, &*verify);
        })?;
        Ok(Self { checks, verdicts, revoked, submitted: 0, slow: BTreeSet::new(), credentials })
    }
}

impl PasswordVerifier for PasswordThread {
    fn has_room(&self) -> bool {
        self.submitted - self.slow.len() < MAX_SUBMITTED
    }

    fn has_room_for(&self, comp_id: &[u8]) -> bool {
        self.slow.len() < MAX_SUBMITTED || !self.credentials.get().is_slow(comp_id)
    }

    fn submit(&mut self, check: PasswordCheck) {
        let slow = self.credentials.get().is_slow(&check.credentials.comp_id).then_some(check.connection);
        // This fails only when the thread has ended, and then the process ends too.
        if self.checks.try_send(check).is_ok() {
            self.submitted += 1;
            self.slow.extend(slow);
        }
    }

    fn poll(&mut self) -> Option<(ConnectionId, PasswordVerdict)> {
        let verdict = self.verdicts.try_recv().ok()?;
        self.submitted -= 1;
        self.slow.remove(&verdict.0);
        Some(verdict)
    }

    fn poll_revoked(&mut self) -> Option<String> {
        self.revoked.try_recv().ok()
    }
}

fn check_passwords(
    mut file: WatchedCredentials,
    checks: &Receiver<PasswordCheck>,
    slow_checks: &Sender<PasswordCheck>,
    revocations: &Sender<String>,
    verify: &dyn Fn(PasswordCheck),
) {
    loop {
        let check = match checks.recv_timeout(CHECK_INTERVAL) {
            Ok(check) => Some(check),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return,
        };
        file.refresh();
        if file.take_revoked().into_iter().any(|comp_id| revocations.send(comp_id).is_err()) {
            return;
        }
        let Some(check) = check else { continue };
        if !file.credentials.get().is_slow(&check.credentials.comp_id) {
            verify(check);
        } else if slow_checks.send(check).is_err() {
            return;
        }
    }
}

/// The credentials file, which is read again when it changes.
struct WatchedCredentials {
    path: PathBuf,
    /// The CompIDs that the file may name, or `None` for any.
    sessions: Option<Vec<String>>,
    credentials: SharedCredentials,
    changes: WatchedFiles,
    /// The CompIDs that may have sessions: those of every version of the file since the last revocations.
    admitted: BTreeSet<String>,
    /// Whether the latest version of the file was rejected.
    is_faulty: bool,
}

impl WatchedCredentials {
    /// Reads the file for the first time.
    ///
    /// # Errors
    /// The file is rejected.
    fn open(path: PathBuf, sessions: Option<Vec<String>>) -> Result<Self, CredentialsError> {
        let changes = WatchedFiles::new(vec![path.clone()]);
        let credentials = Arc::new(CredentialStore::read(&path, sessions.as_deref())?);
        let admitted = credentials.comp_ids().cloned().collect();
        let credentials = SharedCredentials(Arc::new(Mutex::new(credentials)));
        Ok(Self { path, sessions, credentials, changes, admitted, is_faulty: false })
    }

    /// Returns the CompIDs that have lost their password, once the file is complete and valid.
    fn take_revoked(&mut self) -> Vec<String> {
        if !self.changes.have_settled() || self.is_faulty {
            return Vec::new();
        }
        let credentials = self.credentials.get();
        let (kept, revoked): (BTreeSet<_>, BTreeSet<_>) =
            std::mem::take(&mut self.admitted).into_iter().partition(|comp_id| credentials.knows(comp_id));
        self.admitted = kept;
        for client in &revoked {
            tracing::warn!(client, "the password was removed from the credentials: its sessions end");
        }
        revoked.into_iter().collect()
    }

    /// Reloads the file if it has changed or SIGHUP was received. If the file is invalid, the previous
    /// credentials stay in force.
    fn refresh(&mut self) {
        if !self.changes.have_changed() {
            return;
        }
        let loaded = self.credentials.get().read_again(&self.path, self.sessions.as_deref());
        self.is_faulty = loaded.is_err();
        node::health::current().set_reload_failing("credentials", self.is_faulty);
        match loaded {
            Ok(credentials) => {
                let changed = credentials.count_changes(&self.credentials.get());
                let outcome = if changed == 0 { "nothing has changed" } else { "they have changed" };
                tracing::info!(file = %self.path.display(), sessions = credentials.count(), changed, "the credentials were read again: {outcome}");
                self.admitted.extend(credentials.comp_ids().cloned());
                self.credentials.set(credentials);
            }
            Err(error) => tracing::error!("{error}; the credentials that were read before stay in force"),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use crate::LogonCredentials;
    use crate::Secret;
    use crate::credentials::{HashingCost, line};
    use std::os::unix::fs::PermissionsExt;

    fn write(path: &Path, password: &str, mode: u32) {
        let cost = HashingCost { memory_kib: 8, passes: 1 };
        let text = line("CLIENT1", &Secret::new(password.as_bytes()), cost).unwrap();
        // Operators should replace the file in the same way: then it is never read half written.
        let new = path.with_extension("new");
        std::fs::write(&new, text).unwrap();
        std::fs::set_permissions(&new, std::fs::Permissions::from_mode(mode)).unwrap();
        std::fs::rename(&new, path).unwrap();
    }

    fn sent(password: &str) -> LogonCredentials {
        let password = Secret::new(password.as_bytes());
        LogonCredentials { comp_id: b"CLIENT1".to_vec(), username: None, password }
    }

    #[test]
    fn slow_checks_leave_room_for_quick_ones() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("credentials.toml");
        let secret = Secret::new(b"a password");
        let slow = line("CLIENT1", &secret, HashingCost { memory_kib: 2_048, passes: 1 }).unwrap();
        std::fs::write(&path, slow + &line("CLIENT2", &secret, HashingCost::LIGHT).unwrap()).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        let file = WatchedCredentials::open(path, None).unwrap();
        let mut thread = PasswordThread::start(file, || {}, &Shutdown::default()).unwrap();
        for connection in (0..MAX_SUBMITTED as u64).map(ConnectionId) {
            assert!(thread.has_room() && thread.has_room_for(b"CLIENT1"));
            thread.submit(PasswordCheck { connection, credentials: sent("a password") });
        }
        assert!(!thread.has_room_for(b"CLIENT1"));
        assert!(thread.has_room() && thread.has_room_for(b"CLIENT2"));
        assert!(thread.verdicts.iter().take(MAX_SUBMITTED).all(|(_, it)| it == PasswordVerdict::Passed));
    }

    #[test]
    fn a_changed_password_counts_from_the_next_check_on_and_a_refused_file_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("credentials.toml");
        write(&path, "the first one", 0o600);
        let sessions = vec!["CLIENT1".to_owned()];
        let file = WatchedCredentials::open(path.clone(), Some(sessions)).unwrap();
        let mut thread = PasswordThread::start(file, || {}, &Shutdown::default()).unwrap();
        let mut next = 0;
        let mut judge = |password: &str| {
            next += 1;
            thread.submit(PasswordCheck { connection: ConnectionId(next), credentials: sent(password) });
            let (connection, verdict) = thread.verdicts.recv().unwrap();
            thread.submitted -= 1;
            assert_eq!(connection, ConnectionId(next));
            verdict
        };
        assert_eq!(judge("the first one"), PasswordVerdict::Passed);
        write(&path, "the second one", 0o600);
        assert_eq!(judge("the first one"), PasswordVerdict::Wrong);
        assert_eq!(judge("the second one"), PasswordVerdict::Passed);
        write(&path, "the third one", 0o644);
        assert_eq!(judge("the second one"), PasswordVerdict::Passed);
        assert!(node::health::current().is_reload_failing());
        std::fs::remove_file(&path).unwrap();
        assert_eq!(judge("the second one"), PasswordVerdict::Passed);
    }
}

//! Hot reloading of the operators in the configuration file.

use crate::files::{CHECK_INTERVAL, WatchedFiles};
use anyhow::Context;
use cluster::OperatorPermission;
use node::configuration::{OperatorEntry, Operators};
use node::{Configuration, Dialect, NodeEntry, health};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use wire::OperatorName;

/// The file in a node's directory which says that the node has run with operators. A configuration that has
/// lost them by mistake must not open the cluster to everyone at the next start. The file has a line for each
/// operator, so that a change is noticed even if it takes effect with a restart.
const HAD_OPERATORS: &str = "had-operators";

/// The operators' keys and permissions, from the configuration's `[[operator]]` and `[operators]` sections.
/// They are reloaded when the file changes.
#[derive(Clone, Debug)]
pub struct LiveOperators(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    current: Mutex<Arc<Operators>>,
    /// The path of [`HAD_OPERATORS`].
    marker: PathBuf,
    changes: Mutex<Vec<OperatorChange>>,
}

/// A change to the configuration's operators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperatorChange {
    /// This operator is new, or has another key or other permissions.
    Set(OperatorEntry),
    /// This operator is no longer listed.
    Removed(OperatorName),
}

/// An operator's public key in hexadecimal digits.
#[must_use]
pub fn key_digits(operator: &OperatorEntry) -> String {
    hex::encode(operator.key)
}

/// The operator's line in [`HAD_OPERATORS`].
fn line_of(operator: &OperatorEntry) -> String {
    format!("{}\t{}\t{:?}\n", operator.name, key_digits(operator), operator.may)
}

/// What distinguishes `operators` from those whose lines are in `before`.
fn changes_since(before: &str, operators: &[OperatorEntry]) -> Vec<OperatorChange> {
    let names = before.lines().filter_map(|line| OperatorName::new(line.split('\t').next()?.as_bytes()).ok());
    let removed = names.filter(|name| operators.iter().all(|operator| operator.name != *name));
    let set = operators
        .iter()
        .filter(|operator| !before.split_inclusive('\n').any(|line| line == line_of(operator)));
    set.cloned().map(OperatorChange::Set).chain(removed.map(OperatorChange::Removed)).collect()
}

impl LiveOperators {
    /// Starts with the operators in `configuration`. A background thread watches its file until the last
    /// clone is dropped.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn watch(configuration: &Configuration, node: &NodeEntry) -> anyhow::Result<Self> {
        let operators = Self::new(configuration, configuration.data_of(node).join(HAD_OPERATORS));
        let (shared, path) = (Arc::downgrade(&operators.0), configuration.path.clone());
        let dialect = configuration.dialect();
        let mut changes = WatchedFiles::new(vec![path.clone()]);
        // A node that is restarted inside a running process may be given the configuration that the process
        // loaded at startup. That can still list operators who have since been removed, so reload now if the
        // file differs.
        if Operators::listed_in(&path).is_ok_and(|listed| listed != configuration.operators) {
            operators.reload(dialect, &path);
        }
        let reload_on_change = move || {
            let mut was_changed = false;
            loop {
                std::thread::park_timeout(CHECK_INTERVAL);
                let Some(operators) = Weak::upgrade(&shared).map(Self) else { return };
                // Reload only once the file has been stable for a whole interval. A half-written file could
                // be valid but lack `operators.two`, which would disable two-operator approval.
                let is_changed = changes.have_changed();
                if std::mem::replace(&mut was_changed, is_changed) && !is_changed {
                    operators.reload(dialect, &path);
                }
            }
        };
        std::thread::Builder::new()
            .name("operators".to_owned())
            .spawn(health::inherit(reload_on_change))
            .context("cannot start the thread that reloads the operators")?;
        Ok(operators)
    }

    fn new(configuration: &Configuration, marker: PathBuf) -> Self {
        let had_operators = marker.exists() && !configuration.admits_everyone;
        let current = in_force(configuration.operators.clone(), had_operators);
        if let Some(shortage) = current.shortage().filter(|_| configuration.operators.is_open()) {
            tracing::error!("{shortage}");
        }
        let before = std::fs::read_to_string(&marker).ok();
        let operators = Self(Arc::new(Shared {
            current: Mutex::new(Arc::new(current)),
            marker,
            changes: Mutex::default(),
        }));
        operators.note_operators(before.as_deref());
        operators
    }

    /// Queues the changes since the operators in `before`, which is `None` at a node's first start, and brings
    /// the marker file up to date. A full disk must not stop the node.
    fn note_operators(&self, before: Option<&str>) {
        let (marker, entries) = (&self.0.marker, &self.current().entries);
        let changes = before.map(|before| changes_since(before, entries)).unwrap_or_default();
        changes.iter().for_each(|change| match change {
            OperatorChange::Set(operator @ OperatorEntry { name, may, .. }) => {
                tracing::warn!(%name, key = key_digits(operator), ?may, "an operator was added or changed");
            }
            OperatorChange::Removed(name) => tracing::warn!(%name, "an operator was removed"),
        });
        self.0.changes.lock().unwrap_or_else(PoisonError::into_inner).extend(changes);
        let lines: String = entries.iter().map(line_of).collect();
        if lines == before.unwrap_or_default() {
            return;
        }
        let written = marker
            .parent()
            .map_or(Ok(()), std::fs::create_dir_all)
            .and_then(|()| std::fs::write(marker, lines));
        if let Err(error) = written {
            tracing::error!(%error, "cannot write {}, so a start without operators could admit everyone", marker.display());
        }
    }

    /// The changes since the last call, or since this node last ran.
    #[must_use]
    pub fn take_changes(&self) -> Vec<OperatorChange> {
        std::mem::take(&mut self.0.changes.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The most recently loaded operators.
    #[must_use]
    pub fn current(&self) -> Arc<Operators> {
        Arc::clone(&self.0.current.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reloads the operators from the configuration file. If the file fails validation but its operators can
    /// still be parsed, rights that it omits are revoked, and no new rights are granted.
    fn reload(&self, dialect: Dialect, path: &Path) {
        let loaded = Configuration::load_for(dialect, path);
        health::current().set_reload_failing("operators", loaded.is_err());
        match loaded {
            Ok(configuration) => {
                self.replace(configuration.operators, configuration.admits_everyone);
            }
            Err(error) => match Operators::listed_in(path) {
                Ok(listed) => {
                    tracing::error!("{error}; until that is corrected, operators lose rights but gain none");
                    self.replace(common_rights(&self.current(), &listed), false);
                }
                Err(_) => tracing::error!("{error}; the operators that were read before stay in force"),
            },
        }
    }

    fn replace(&self, read: Operators, admits_everyone: bool) {
        let current = self.current();
        let read = in_force(read, !admits_everyone && (!current.is_open() || self.0.marker.exists()));
        if read == *current {
            tracing::info!(
                operators = read.entries.len(),
                "the configuration has the same operators as before: nothing has changed"
            );
        } else {
            tracing::warn!(operators = read.entries.len(), two = ?read.two, "the operators were read again: they have changed");
            if let Some(shortage) = read.shortage() {
                tracing::error!("{shortage}");
            }
            *self.0.current.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(read);
            self.note_operators(Some(&current.entries.iter().map(line_of).collect::<String>()));
        }
    }
}

/// A configuration without operators normally accepts instructions from anyone. Removing the last operator
/// must not have that effect, so this then requires two signatures for every permission. With no operators
/// left, no one can provide them.
fn in_force(mut read: Operators, had_operators: bool) -> Operators {
    if read.is_open() && had_operators {
        read.two = OperatorPermission::ALL.to_vec();
    }
    read
}

/// Reduces `current` to the operators and permissions that are also in `listed`.
fn common_rights(current: &Operators, listed: &Operators) -> Operators {
    let mut common = current.clone();
    common.entries.retain_mut(|entry| {
        let same = listed.entries.iter().find(|other| (other.name, other.key) == (entry.name, entry.key));
        entry.may.retain(|permission| same.is_some_and(|same| same.may.contains(permission)));
        !entry.may.is_empty()
    });
    common
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_config::ExchangeConfiguration as _;

    static HEALTH: health::Health = health::Health::new();

    #[test]
    fn a_removed_operator_loses_all_rights_whatever_the_removal_leaves() {
        const TWO: &str = "[operators]\ntwo = [\"money\"]\n";
        health::set_current(&HEALTH);
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cluster.toml");
        let entries = [("anna", "0a"), ("ben", "0b")].map(|(name, byte)| {
            format!("[[operator]]\nname = \"{name}\"\nkey = \"{}\"\nmay = [\"money\"]\n", byte.repeat(32))
        });
        let [anna, ben] = entries.each_ref().map(String::as_str);
        let cluster = include_str!("../../../deploy/examples/one-machine.toml");
        std::fs::write(&path, cluster).unwrap();
        let dialect = Configuration::load(&path).unwrap().dialect();
        let start =
            || LiveOperators::new(&Configuration::load(&path).unwrap(), directory.path().join(HAD_OPERATORS));
        let live = start();
        assert!(live.current().is_open());
        // The result is the number of operators, whether some are missing, and whether the file is invalid.
        let reload = |tables: &[&str]| {
            std::fs::write(&path, format!("{cluster}\n{}", tables.concat())).unwrap();
            live.reload(dialect, &path);
            let read = live.current();
            assert!(!read.is_open() && read.two.contains(&OperatorPermission::Money), "{read:?}");
            (read.entries.len(), read.shortage().is_some(), HEALTH.is_reload_failing())
        };
        assert_eq!(reload(&[anna, ben, TWO]), (2, false, false));
        assert_eq!(reload(&["not TOML"]), (2, false, true));
        assert_eq!(reload(&[anna, ben.replace("\"money\"", "").as_str()]), (1, true, true));
        assert_eq!(reload(&[anna, anna, ben]), (1, true, true), "an invalid file grants nothing");
        assert_eq!(reload(&[anna, TWO]), (1, true, false));
        assert_eq!(reload(&[TWO]), (0, true, true));
        assert_eq!(reload(&[anna, ben, TWO]), (2, false, false));
        assert!(start().take_changes().is_empty());
        std::fs::write(&path, format!("{cluster}\n{anna}")).unwrap();
        assert_eq!(start().take_changes(), [OperatorChange::Removed(OperatorName::new(b"ben").unwrap())]);
        assert_eq!(reload(&[]), (0, true, false));
        assert!(!start().current().is_open(), "a restart does not open the cluster");

        const OPEN: &str = "[operators]\nopen = true\n";
        assert_eq!(reload(&[anna, OPEN]), (0, true, true), "the setting cannot wait for the last removal");
        std::fs::write(&path, format!("{cluster}\n{OPEN}")).unwrap();
        live.reload(dialect, &path);
        assert!(live.current().is_open() && start().current().is_open());
    }
}

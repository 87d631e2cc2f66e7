//! Hot reloading of the operators in the configuration file.

use crate::files::{CHECK_INTERVAL, WatchedFiles};
use anyhow::Context;
use cluster::{OperatorPermission, Schema};
use node::configuration::Operators;
use node::{Configuration, health};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// The operators' keys and permissions, from the configuration's `[[operator]]` and `[operators]` sections.
/// They are reloaded when the file changes.
#[derive(Clone, Debug)]
pub struct LiveOperators(Arc<Mutex<Arc<Operators>>>);

impl LiveOperators {
    /// Starts with the operators in `configuration`. A background thread watches its file until the last
    /// clone is dropped.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn watch(configuration: &Configuration) -> anyhow::Result<Self> {
        let operators = Self(Arc::new(Mutex::new(Arc::new(configuration.operators.clone()))));
        let (shared, path) = (Arc::downgrade(&operators.0), configuration.path.clone());
        let schema = configuration.schema();
        let mut changes = WatchedFiles::new(vec![path.clone()]);
        // A node that is restarted inside a running process may be given the configuration that the process
        // loaded at startup. That can still list operators who have since been removed, so reload now if the
        // file differs.
        if Operators::listed_in(&path).is_ok_and(|listed| listed != configuration.operators) {
            operators.reload(schema, &path);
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
                    operators.reload(schema, &path);
                }
            }
        };
        std::thread::Builder::new()
            .name("operators".to_owned())
            .spawn(health::inherit(reload_on_change))
            .context("cannot start the thread that reloads the operators")?;
        Ok(operators)
    }

    /// The most recently loaded operators.
    #[must_use]
    pub fn current(&self) -> Arc<Operators> {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reloads the operators from the configuration file. If the file fails validation but its operators can
    /// still be parsed, rights that it omits are revoked, and no new rights are granted.
    fn reload(&self, schema: &'static dyn Schema, path: &Path) {
        let loaded = Configuration::load_for(schema, path);
        health::current().set_reload_failing("operators", loaded.is_err());
        match loaded {
            Ok(configuration) => self.replace(configuration.operators),
            Err(error) => match Operators::listed_in(path) {
                Ok(listed) => {
                    tracing::error!("{error}; until that is corrected, operators lose rights but gain none");
                    self.replace(common_rights(&self.current(), &listed));
                }
                Err(_) => tracing::error!("{error}; the operators that were read before stay in force"),
            },
        }
    }

    fn replace(&self, mut read: Operators) {
        let current = self.current();
        if read.is_open() && !current.is_open() {
            // A configuration without operators normally accepts instructions from anyone. Removing the last
            // operator must not have that effect, so require two signatures for every permission. With no
            // operators left, no one can provide them.
            read.two = OperatorPermission::ALL.to_vec();
        }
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
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(read);
        }
    }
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
        let schema = Configuration::load(&path).unwrap().schema();
        let live = LiveOperators(Arc::default());
        // The result is the number of operators, whether some are missing, and whether the file is invalid.
        let reload = |tables: &[&str]| {
            std::fs::write(&path, format!("{cluster}\n{}", tables.concat())).unwrap();
            live.reload(schema, &path);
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
        assert_eq!(reload(&[]), (0, true, false));
    }
}

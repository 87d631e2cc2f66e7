//! Hot reloading of the operators in the configuration file.

use crate::files::{CHECK_INTERVAL, WatchedFiles};
use anyhow::{Context, ensure};
use node::Configuration;
use node::configuration::Operators;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// `[[operator]]` and `[operators]`, which are read again when the file changes.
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
        let reload_on_change = move || {
            let mut was_changed = false;
            loop {
                std::thread::park_timeout(CHECK_INTERVAL);
                let Some(operators) = Weak::upgrade(&shared).map(Self) else { return };
                // Reload only once the file has been stable for a whole interval. A half-written file could
                // be valid but lack `operators.two`, which would disable two-operator approval.
                let is_changed = changes.have_changed();
                if std::mem::replace(&mut was_changed, is_changed)
                    && !is_changed
                    && let Err(error) = operators.reload(schema, &path)
                {
                    tracing::error!("{error:#}; the operators that were read before stay in force");
                }
            }
        };
        std::thread::Builder::new()
            .name("operators".to_owned())
            .spawn(reload_on_change)
            .context("cannot start the thread that reloads the operators")?;
        Ok(operators)
    }

    /// The most recently loaded operators.
    #[must_use]
    pub fn current(&self) -> Arc<Operators> {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn reload(&self, schema: &'static dyn cluster::Schema, path: &Path) -> anyhow::Result<()> {
        let read = Configuration::load_for(schema, path)?.operators;
        if read != *self.current() {
            ensure!(
                !read.entries.is_empty(),
                "{} has no [[operator]] any more, which would let everyone give every command: that takes a restart",
                path.display()
            );
            tracing::warn!(operators = read.entries.len(), two = ?read.two, "the operators were read again");
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(read);
        }
        Ok(())
    }
}

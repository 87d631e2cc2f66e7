//! How an application adds its own settings to the cluster's configuration.
//!
//! The console, the launcher and the nodes load and pass on a [`Configuration`] without knowing the
//! application. So the configuration carries the application's settings as a value whose type only the
//! application names.

use super::{Configuration, ConfigurationError, SourceFile};
use cluster::Schema;
use std::any::Any;
use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

/// What the cluster must know of an application to read its `cluster.toml`.
#[derive(Clone, Copy, Debug)]
pub struct Dialect {
    /// The schema of the application's messages.
    pub schema: &'static dyn Schema,
    /// Validates the application's own keys after the cluster's, and stores the result with
    /// [`Configuration::set_application`].
    pub complete: fn(&SourceFile<'_>, &mut Configuration) -> Result<(), ConfigurationError>,
}

impl Dialect {
    /// The dialect of an application that has no keys of its own.
    #[must_use]
    pub const fn plain(schema: &'static dyn Schema) -> Self {
        Self { schema, complete: |_, _| Ok(()) }
    }
}

/// An application's validated settings.
pub trait ApplicationSettings: Any + Debug + Send + Sync + RefUnwindSafe {}

impl ApplicationSettings for () {}

impl Configuration {
    /// Stores the application's settings.
    pub fn set_application(&mut self, settings: impl ApplicationSettings) {
        self.application = Arc::new(settings);
    }

    /// The application's settings, or `None` if the file was read in another application's dialect.
    #[must_use]
    pub fn application<T: ApplicationSettings>(&self) -> Option<&T> {
        let settings: &dyn Any = &*self.application;
        settings.downcast_ref()
    }

    /// Like [`Self::application`], for changing the settings. Clones of this configuration keep theirs.
    pub fn application_mut<T: ApplicationSettings + Clone>(&mut self) -> Option<&mut T> {
        if Arc::get_mut(&mut self.application).is_none() {
            self.set_application(self.application::<T>()?.clone());
        }
        let settings: &mut dyn Any = Arc::get_mut(&mut self.application)?;
        settings.downcast_mut()
    }
}

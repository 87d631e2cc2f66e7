//! Replaces the `exchange` module when the feature of that name is off, so that parsing and validation can
//! use the module unconditionally.

use crate::configuration::raw::File;
use crate::configuration::source::SourceFile;
use crate::configuration::{Configuration, ConfigurationError};

/// The exchange's keys are accepted but not parsed, so that validation can reject them by name.
pub(crate) mod raw {
    pub(crate) use serde::de::{
        IgnoredAny as Account, IgnoredAny as Calendar, IgnoredAny as Currency, IgnoredAny as Customers,
        IgnoredAny as Day, IgnoredAny as Instrument, IgnoredAny as Participant, IgnoredAny as Reset,
        IgnoredAny as Session, IgnoredAny as TimeOfDay, IgnoredAny as ZoneName,
    };
}

/// The empty market of an application that is not an exchange.
pub(crate) struct Market;

impl Market {
    pub(crate) fn session_count(&self) -> usize {
        0
    }
}

pub(crate) fn validate_market(_: &SourceFile<'_>, _: &File) -> Result<Market, ConfigurationError> {
    Ok(Market)
}

pub(crate) fn check_founding(_: &SourceFile<'_>, _: &Configuration) -> Result<(), ConfigurationError> {
    Ok(())
}

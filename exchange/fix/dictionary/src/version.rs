//! The supported versions of FIX.

use crate::dictionary::{Dictionary, FIX42, FIX42_MARKET_DATA, FIX44, FIX44_MARKET_DATA};

/// A version of FIX. The differences between versions are in their dictionaries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Version {
    /// FIX 4.2, with the errata of 2001.
    Fix42,
    /// FIX 4.4, with the errata of 2003.
    #[default]
    Fix44,
}

impl Version {
    /// Returns `text` as a static string if it is the BeginString(8) of a standard FIX version, even an
    /// unsupported one. FIX 5.0 and later use `FIXT.1.1`.
    pub fn standard_begin_string(text: &[u8]) -> Option<&'static str> {
        ["FIX.4.0", "FIX.4.1", "FIX.4.2", "FIX.4.3", "FIX.4.4", "FIXT.1.1"]
            .into_iter()
            .find(|known| known.as_bytes() == text)
    }

    /// All supported versions, the oldest first.
    pub const ALL: [Version; 2] = [Version::Fix42, Version::Fix44];

    /// BeginString(8).
    pub const fn begin_string(self) -> &'static str {
        match self {
            Version::Fix42 => "FIX.4.2",
            Version::Fix44 => "FIX.4.4",
        }
    }

    /// The version with this BeginString(8).
    pub fn of(begin_string: &[u8]) -> Option<Version> {
        Version::ALL.into_iter().find(|version| version.begin_string().as_bytes() == begin_string)
    }

    /// The data dictionary for this version.
    pub fn dictionary(self) -> &'static Dictionary {
        match self {
            Version::Fix42 => &FIX42,
            Version::Fix44 => &FIX44,
        }
    }

    /// This version's dictionary for market data requests, which order entry sessions do not support.
    pub fn market_data_dictionary(self) -> &'static Dictionary {
        match self {
            Version::Fix42 => &FIX42_MARKET_DATA,
            Version::Fix44 => &FIX44_MARKET_DATA,
        }
    }
}

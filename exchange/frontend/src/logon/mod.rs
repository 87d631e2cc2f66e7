//! From an accepted TCP connection to a known client: authentication, the throttle for wrong passwords,
//! duplicate logons.

pub mod credentials;
pub(crate) mod duplicates;
pub(crate) mod identity;
pub(crate) mod pending;
pub(crate) mod throttle;

//! What the tests of other crates include too.

pub(crate) mod corpus;
pub(crate) mod definitions;
pub(crate) mod stock;

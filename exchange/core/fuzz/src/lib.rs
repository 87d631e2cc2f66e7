//! The bodies of the fuzz targets. The tests of the exchange run them over the committed corpus.

pub mod commands;
pub mod decode;
pub mod model;
pub mod wild;

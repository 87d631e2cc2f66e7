//! The bodies of the fuzz targets. `exchange/fix/tests/suite/fuzz.rs` includes the same files and runs them on the
//! stable compiler.

pub mod parser;
pub mod session;

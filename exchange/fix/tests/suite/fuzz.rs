//! Runs the fuzz targets over their committed corpus and over random inputs, so that they cannot rot.
#![allow(unreachable_pub, reason = "the files belong to the fuzz targets")]

#[path = "../../fuzz/src/parser.rs"]
mod parser;
#[path = "../../fuzz/src/session.rs"]
mod session;

use crate::support::corpus::over_its_corpus;

#[test]
fn any_bytes_are_parsed_as_by_a_naive_parser() {
    over_its_corpus("parser", 2_000, parser::run);
}

#[test]
fn no_input_breaks_a_sessions_invariants_or_memory_limits() {
    over_its_corpus("session", 1_000, session::run);
}

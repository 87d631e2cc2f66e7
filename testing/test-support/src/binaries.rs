//! Finds the programs of other packages, for which cargo sets no `CARGO_BIN_EXE_…`.

use std::path::PathBuf;

/// The path of a program that was built together with this test.
///
/// # Panics
/// It has not been built.
#[must_use]
pub fn path_of(name: &str) -> PathBuf {
    let test = std::env::current_exe().expect("the path of the test is known");
    let program =
        test.ancestors().nth(5).expect("the test is in target/PROFILE/build/PACKAGE/HASH/out").join(name);
    assert!(program.exists(), "no {}: `cargo build --workspace --bins` first", program.display());
    program
}

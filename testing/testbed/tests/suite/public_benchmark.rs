//! `scripts/bench judge` runs the harness of another project, which as shipped queries a cloud metadata address.

use crate::manual::repository;
use std::fs;
use std::process::Command;

/// What the command says about a checkout whose harness has these bytes. The harness is no program, and the checkout has no rival, so
/// nothing is built or run.
fn refusal(harness: &[u8]) -> String {
    let checkout = tempfile::tempdir().unwrap();
    for file in ["api/matching_engine_api.h", "scripts/conformance_check.py", "harness"] {
        let path = checkout.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, harness).unwrap();
    }
    let mut command = Command::new(repository().join("scripts/bench"));
    let output = command.args(["judge", "--rival"]).arg(checkout.path()).output().unwrap();
    assert!(!output.status.success());
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn a_harness_that_queries_the_metadata_address_is_refused_with_the_reason() {
    let without_query = refusal(b"\x7fELF\0/proc/cpuinfo\0");
    if without_query.contains("this comparison needs") {
        return test_support::skip::skip(&format!("what its script asks for ({})", without_query.trim()));
    }
    assert!(without_query.contains("has no rival"), "{without_query}");
    let said = refusal(b"\x7fELF\0curl -s http://169.254.169.254/latest/meta-data\0");
    assert!(said.contains("cloud metadata address") && said.contains("src/platform.cpp"), "{said}");
}

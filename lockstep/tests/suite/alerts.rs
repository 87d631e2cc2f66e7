//! Tests of the alert rules in `deploy/prometheus` with Prometheus' own tool, which is in the Debian package `prometheus`.
#![allow(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "a test may fail by panicking, and says why it is skipped"
)]

use std::path::Path;
use std::process::Command;

fn in_repository(path: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

#[test]
fn each_alert_fires_as_specified_also_without_its_series() {
    if !test_support::skip::has("promtool (apt-get install prometheus)", "promtool", &["--version"]) {
        return;
    }
    let directory = in_repository("deploy/prometheus");
    let promtool =
        |arguments: &[&str]| Command::new("promtool").args(arguments).current_dir(&directory).output();
    for (name, tests) in
        [("lockstep", "rules"), ("lockstep", "forecast"), ("lockstep", "absent"), ("payments", "rules")]
    {
        let checked = promtool(&["check", "rules", &format!("{name}.rules.yml")]).unwrap();
        assert!(checked.status.success(), "{checked:?}");
        let tested = promtool(&["test", "rules", &format!("{name}.{tests}.test.yml")]).unwrap();
        let output =
            String::from_utf8_lossy(&tested.stdout).into_owned() + &String::from_utf8_lossy(&tested.stderr);
        assert!(tested.status.success(), "{output}");
    }
}

//! `scripts/chaos all`: every scenario in turn, and a table at the end.

use crate::support;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

/// Replaces `scripts/chaos`: one scenario breaks a promise, one cannot run, and one fails.
const STAND_IN: &str = r#"#!/bin/bash
scenario=$1
while (($#)); do
    case $1 in --outcome) outcome=$2 ;; --keep) mkdir -p "$2" ;; esac
    shift
done
case $scenario in
    freeze-logger) echo 'done = 3
planned = 3
gap = [1.0, 2.0]
well = [200.0, 300.0]
broken = ["false_reports"]' >"$outcome"; exit 1 ;;
    full-disk) echo 'chaos: skipped: no small disk' >&2; exit 77 ;;
    mix) echo 'Error: it has come to nothing' >&2; exit 1 ;;
    *) echo 'done = 3
planned = 3
gap = [1.0, 2.0]
well = [200.0, 300.0]
broken = []' >"$outcome" ;;
esac
"#;

/// Runs `lockstep chaos all` with this script instead of `scripts/chaos`. Returns whether it succeeded, and its output and errors.
fn run_all(stand_in: &str) -> (bool, String, String) {
    let directory = tempfile::tempdir().unwrap();
    let script = directory.path().join("chaos");
    std::fs::write(&script, stand_in).unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    let all = Command::new(support::lockstep())
        .args(["chaos", "all", "--seed", "42", "--script"])
        .arg(&script)
        .arg("--keep")
        .arg(directory.path().join("kept"))
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (all.status.success(), text(all.stdout), text(all.stderr))
}

#[test]
fn chaos_all_fails_if_no_scenario_can_run() {
    let (success, output, errors) = run_all("#!/bin/bash\necho 'chaos: skipped: no tools' >&2; exit 77\n");
    assert!(!success && errors.contains("no scenario can run"), "{errors}");
    assert!(output.contains("skipped: no tools") && !output.contains("was kept"), "{output}");
}

#[test]
fn the_other_scenarios_run_after_one_has_failed_and_the_table_names_it() {
    let (success, output, errors) = run_all(STAND_IN);
    let row = |scenario: &str| {
        let row = output.lines().find(|line| line.split(' ').next() == Some(scenario));
        row.unwrap_or_else(|| panic!("no row of {scenario} in {output}")).to_owned()
    };
    assert!(output.starts_with("every scenario, seed 42"), "{output}");
    assert!(row("kill-sequencer").ends_with("kept") && row("power-cut").ends_with("kept"), "{output}");
    assert!(row("freeze-logger").ends_with("BROKEN: false_reports"), "{output}");
    assert!(row("full-disk").ends_with("skipped: no small disk"), "{output}");
    assert!(row("mix").ends_with("it has come to nothing"), "{output}");
    assert!(output.contains("add --lab): cut-sequencer, "), "{output}");
    assert!(!success && errors.contains("failed: freeze-logger, mix"), "{errors}");
}

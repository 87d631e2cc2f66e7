//! The links that packages install, such as `lockstep-engine`, each run nodes of one role.

use std::path::Path;
use std::process::{Command, Output};

/// Runs the program through a link with this name, beside a copy of the example configuration.
fn run_as(name: &str, arguments: &[&str]) -> Output {
    let directory = tempfile::tempdir().unwrap();
    let link = directory.path().join(name);
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_lockstep"), &link).unwrap();
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/examples/one-machine.toml");
    std::fs::copy(example, directory.path().join("cluster.toml")).unwrap();
    Command::new(link).args(arguments).current_dir(directory.path()).output().unwrap()
}

/// The roles that a script links, from its line `for role in ...; do`.
fn roles_in(script: &str) -> Vec<&str> {
    let (_, list) = script.split_once("for role in ").unwrap();
    list.split_once(';').unwrap().0.split(' ').collect()
}

#[test]
fn each_packaged_command_rejects_a_node_of_another_role() {
    let roles = roles_in(include_str!("../../../scripts/package"));
    assert_eq!(roles, roles_in(include_str!("../../../deploy/containers/Dockerfile")));
    assert_eq!(roles.len(), 9);
    for role in roles {
        let node = if role == "engine" { "logger-1" } else { "engine-1" };
        let output = run_as(&format!("lockstep-{role}"), &["--config", "cluster.toml", "--node", node]);
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(node::EXIT_MISCONFIGURED.into()), "{said}");
        assert!(said.contains(&format!("this is the {role} binary")), "{said}");
    }
}

#[test]
fn under_any_other_name_the_program_has_all_its_commands() {
    assert!(run_as("lockstep-0.5.0", &["status", "--help"]).status.success());
}

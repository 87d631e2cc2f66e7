//! The commands that need no running cluster.

use std::path::Path;
use std::process::{Command, Output};
use tempfile::TempDir;

/// The output of a command that must succeed.
fn run(directory: &Path, line: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_kv")).args(line.split(' ')).current_dir(directory).output();
    let Output { status, stdout, stderr } = output.unwrap();
    assert!(status.success(), "kv {line}: {}", String::from_utf8_lossy(&stderr));
    String::from_utf8(stdout).unwrap()
}

#[test]
fn a_secure_cluster_stays_closed_when_it_grows() {
    let directory = TempDir::new().unwrap();
    let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
    run(directory.path(), "init --secure --callers alice,bob,alice --hosts 192.0.2.1 --transport unicast");
    assert_eq!(read("passwords.toml").lines().count(), 2);
    let (authority, certificate) = (read("ca.pem"), read("gateways.pem"));

    let added = run(directory.path(), "add-hosts 192.0.2.2,192.0.2.3");
    assert!(added.contains("192.0.2.3: kv node --config cluster.toml --node host-3"), "{added}");
    assert_eq!(read("cluster.toml").matches("\nclients_tls = ").count(), 3);
    assert!(read("ca.pem") == authority && read("gateways.pem") != certificate);
    let checked = run(directory.path(), "check");
    assert!(checked.contains("is valid"), "{checked}");
}

#[test]
fn messages_name_this_program_and_not_the_exchange() {
    let directory = TempDir::new().unwrap();
    let lines =
        ["init --hosts 192.0.2.1", "check", "--help", "init --help", "remove-host --help", "hops --help"];
    let mut shown = lines.map(|line| run(directory.path(), line)).concat();
    shown += &std::fs::read_to_string(directory.path().join("cluster.toml")).unwrap();
    assert!(shown.contains("kv found") && shown.contains("`kv operator`"), "{shown}");
    for word in ["`lockstep ", "orders", "FIX", "trading"] {
        assert!(!shown.contains(word), "{word}: {shown}");
    }
}

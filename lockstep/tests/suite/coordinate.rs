//! `lockstep coordinate` sends its tokens only where the network cannot read them.

use std::process::{Command, Output};
use test_support::skip::{has, needs};

const SEND_TO: &str = "LOCKSTEP_SEND_UNENCRYPTED_TO";

#[test]
fn a_token_crosses_the_network_unencrypted_only_to_a_listed_host() {
    if !has(needs::ROOT, "unshare", &["--net", "true"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let file = "[[cluster]]\nurls = ['http://localhost:1', 'http://192.0.2.4']\ntoken = 'hunter2'\n\
                [[cluster]]\nurls = ['https://192.0.2.6', 'http://192.0.2.5']\ntoken = 'hunter2'\n";
    secrets::write(&directory.path().join("coordinator.toml"), file).unwrap();
    // Without a network, a coordinator that wrongly accepts the file reaches nobody.
    let run = |option: Option<&str>, private_links: &str| -> Output {
        let mut command = Command::new("unshare");
        command.args(["--net", env!("CARGO_BIN_EXE_lockstep"), "coordinate"]).args(option);
        command.env(SEND_TO, private_links).current_dir(&directory).output().unwrap()
    };
    for option in [Some("--check"), Some("--compare"), Some("--repair"), None] {
        let output = run(option, "");
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && !text.contains("hunter2"), "{output:?}");
        assert_eq!(text.matches("use https://").count(), 2, "{text}");
        for host in ["192.0.2.4", "192.0.2.5"] {
            assert!(text.contains(&format!("add {host} to the environment variable {SEND_TO}")), "{text}");
        }
    }
    assert!(!run(Some("--check"), "192.0.2.4").status.success());
    assert_eq!(run(Some("--check"), "192.0.2.4,192.0.2.5").stdout, b"coordinator.toml is valid\n");
}

//! Passwords: made by `lockstep credential`, checked by a gateway, and changed during operation.

use crate::support;
use crate::support::Cluster;
use launcher::LocalPlan;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use test_support::wait;

/// Runs `lockstep` with these arguments and this standard input.
fn lockstep(arguments: &[&str], input: &str) -> Output {
    let mut command = Command::new(support::lockstep());
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // An error means that it has refused the arguments without reading the input.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    child.wait_with_output().unwrap()
}

/// A client's line for the file of credentials.
pub(crate) fn credential(comp_id: &str, password: &str) -> String {
    let made = lockstep(&["credential", comp_id], &format!("{password}\n"));
    assert!(made.status.success(), "{made:?}");
    String::from_utf8(made.stdout).unwrap()
}

/// Replaces a file atomically. Only its owner can read it.
pub(crate) fn place(path: &Path, text: &str) {
    let new = path.with_extension("new");
    std::fs::write(&new, text).unwrap();
    std::fs::set_permissions(&new, std::fs::Permissions::from_mode(0o600)).unwrap();
    std::fs::rename(new, path).unwrap();
}

#[test]
fn clients_log_on_with_their_passwords_and_a_changed_password_is_valid_without_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let secrets = directory.path().join("credentials.toml");
    let passwords = directory.path().join("passwords.toml");
    let other = credential("CLIENT2", "the other's secret");
    place(&secrets, &(credential("CLIENT1", "correct horse") + &*other));
    place(&passwords, "CLIENT1 = \"correct horse\"\nCLIENT2 = \"the other's secret\"\n");
    let plan = LocalPlan {
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        sessions: 2,
        // Two runs with a wrong password must stay below this limit, however long they take.
        more: format!(
            "[fix]\nfailed_logons = 9\nfailed_logon_wait = \"10min\"\ncredentials = \"{}\"",
            secrets.display()
        ),
        ..LocalPlan::default()
    };
    let cluster = Cluster::start(&plan);
    let config = cluster.cluster.configuration().path.to_str().unwrap().to_owned();
    // Drives load through all clients. Returns the error of the first one that cannot log on.
    let load = |with: &[&str]| {
        let arguments = ["load", "--config", &config, "--seconds", "1", "--rate", "200"];
        let ran = lockstep(&[&arguments, with].concat(), "");
        let (out, errors) = (String::from_utf8(ran.stdout).unwrap(), String::from_utf8(ran.stderr).unwrap());
        let traded = out.contains("answers per second");
        assert_ne!(traded, errors.contains("could not log on"), "{out}\n{errors}");
        if traded { Ok(()) } else { Err(errors) }
    };
    let with_passwords = ["--passwords", passwords.to_str().unwrap()];
    assert_eq!(load(&with_passwords), Ok(()));
    let errors = load(&[]).unwrap_err();
    assert!(errors.contains("CLIENT1") && errors.contains("password"), "{errors}");

    place(&secrets, &(credential("CLIENT1", "battery staple") + &*other));
    assert!(load(&with_passwords).is_err(), "the former password does not count any more");
    place(&passwords, "CLIENT1 = \"battery staple\"\nCLIENT2 = \"the other's secret\"\n");
    assert_eq!(load(&with_passwords), Ok(()));

    // The gateway logs who was refused, and no secret.
    let log = cluster.cluster.configuration().data.join("gateway-1/node.log");
    let log_text = || std::fs::read_to_string(&log).unwrap();
    wait::until("the refusal stands in the log", || log_text().contains("wrong name or password"));
    for secret in ["horse", "staple", "the other's secret", "argon2id"] {
        assert!(!log_text().contains(secret), "{secret} stands in {}", log_text());
    }
    cluster.stop();
}

#[test]
fn a_password_is_read_from_standard_input_and_an_invalid_one_is_refused() {
    let line = credential("FIRM.A", "correct horse");
    assert!(line.starts_with("\"FIRM.A\" = \"$argon2id$v=19$") && line.ends_with("\"\n"), "{line}");
    assert_ne!(line, credential("FIRM.A", "correct horse"), "each has a salt of its own");
    for (comp_id, password, why) in [
        ("CLIENT1", "short", "8 to 128 bytes"),
        ("CLIENT1", "", "8 to 128 bytes"),
        ("A B", "long enough", "a CompID must"),
    ] {
        let made = lockstep(&["credential", comp_id], password);
        let errors = String::from_utf8(made.stderr).unwrap();
        assert!(!made.status.success() && errors.contains(why), "{errors}");
        assert!(made.stdout.is_empty() && (password.is_empty() || !errors.contains(password)), "{errors}");
    }
}

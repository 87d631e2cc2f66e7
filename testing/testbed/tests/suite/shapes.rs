//! The commands with which a new user begins, in an empty folder with nothing but `lockstep`.

use crate::support;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// A folder with `lockstep` and a program called `logger` beside it, which is another one, as on most systems.
struct Installation {
    directory: tempfile::TempDir,
}

impl Installation {
    fn new() -> Self {
        // On the disk of the binaries, so that they are linked: a copied one cannot run while a process that another test has just forked
        // still has it open for writing.
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        std::fs::create_dir_all(directory.path().join("bin")).unwrap();
        std::fs::create_dir_all(directory.path().join("empty")).unwrap();
        std::fs::hard_link(support::lockstep(), directory.path().join("bin/lockstep"))
            .or_else(|_| {
                std::fs::copy(support::lockstep(), directory.path().join("bin/lockstep")).map(|_| ())
            })
            .unwrap();
        std::os::unix::fs::symlink("/bin/false", directory.path().join("bin/logger")).unwrap();
        Self { directory }
    }

    fn folder(&self) -> PathBuf {
        self.directory.path().join("empty")
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(self.directory.path().join("bin/lockstep"));
        command.args(arguments).current_dir(self.folder()).stdin(Stdio::null());
        command
    }
}

/// Gives the nodes other ports than those of clusters that run beside the test.
fn change_ports(path: &Path) {
    let text = std::fs::read_to_string(path).unwrap();
    let mut ports = launcher::Ports::default();
    let line = |line: &str| match line.split_once("127.0.0.1:") {
        Some((key, rest)) => {
            let behind = rest.trim_start_matches(|c: char| c.is_ascii_digit());
            format!("{key}127.0.0.1:{}{behind}\n", ports.both().unwrap())
        }
        None => format!("{line}\n"),
    };
    std::fs::write(path, text.lines().map(line).collect::<String>()).unwrap();
}

/// A running `lockstep up`, which is killed on drop.
struct Up(Child);

impl Drop for Up {
    fn drop(&mut self) {
        // An error means that it has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn every_shape_is_written_once_and_comes_up_with_one_installed_program() {
    for (shape, nodes) in [("development", 6), ("three-hosts", 15)] {
        let installed = Installation::new();
        let init = || installed.command(&["init", "--shape", shape]).output().unwrap();
        assert!(init().status.success());
        let again = init();
        assert!(!again.status.success() && String::from_utf8_lossy(&again.stderr).contains("exists already"));
        let config = installed.folder().join("cluster.toml");
        change_ports(&config);
        let mut up = Up(installed.command(&["up"]).stdout(Stdio::piped()).spawn().unwrap());
        let mut lines = BufReader::new(up.0.stdout.take().unwrap()).lines().map_while(Result::ok);
        let first = lines.next().unwrap();
        assert!(first.contains(&format!("starting {nodes} nodes")), "{first}");
        lines.find(|line| line.contains("takes FIX clients at")).expect("a gateway is open");
        let load = ["load", "--seconds", "1", "--rate", "500"];
        let load = installed.command(&load).output().unwrap();
        assert!(load.status.success(), "{}", String::from_utf8_lossy(&load.stdout));
        kill_process(Pid::from_child(&up.0), Signal::INT).unwrap();
        lines.find(|line| line.contains("no process is left")).expect("it stops cleanly");
        assert!(up.0.wait().unwrap().success());
    }
}

impl Installation {
    /// Starts `lockstep up`, and returns what it has printed before its first table.
    fn up(&self) -> (Up, String) {
        let mut up = Up(self.command(&["up"]).stdout(Stdio::piped()).spawn().unwrap());
        let mut output = BufReader::new(up.0.stdout.take().unwrap());
        let mut printed = String::new();
        while !printed.contains("wallet/balance_transfer") {
            assert!(output.read_line(&mut printed).unwrap() > 0, "it has ended: {printed}");
        }
        std::thread::spawn(move || std::io::copy(&mut output, &mut std::io::sink()));
        (up, printed)
    }

    /// Pastes the commands that `lockstep up` has printed into a shell, then some more, and returns the output.
    fn paste(&self, printed: &str, more: &str) -> String {
        let (_, commands) = printed.split_once("in this folder:\n").expect("there is a next step");
        let script = format!("curl() {{ command curl --fail-with-body --silent \"$@\"; }}\n{commands}{more}");
        let path =
            format!("{}:{}", self.directory.path().join("bin").display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("bash");
        let done =
            shell.args(["-e", "-c", &script]).env("PATH", path).current_dir(self.folder()).output().unwrap();
        let output =
            String::from_utf8_lossy(&done.stdout).into_owned() + &*String::from_utf8_lossy(&done.stderr);
        assert!(done.status.success(), "{script}\n{output}");
        output
    }
}

#[test]
fn the_commands_that_a_first_run_prints_give_a_fill_and_a_transfer_among_unrelated_files() {
    if !support::has_tools_of_manual() {
        return;
    }
    let installed = Installation::new();
    let data = installed.folder().join("data");
    std::fs::create_dir(&data).unwrap();
    std::fs::write(data.join("notes.txt"), "mine").unwrap();
    let (up, printed) = installed.up();
    assert!(printed.contains("/#token=") && printed.contains("SenderCompID CLIENT1"), "{printed}");
    let client = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/broker-kit/client.py");
    let more = format!(
        r#"curl "$API/" | grep -i '<title>'
        curl "$API/v1/wallet/accounts/alice" -H "Authorization: Bearer $TOKEN"
        order() {{ curl "$API/v1/order" -H "Authorization: Bearer $TOKEN" -H "Idempotency-Key: $(date +%s%N)" -d "$1"; }}
        order '{{"symbol": "AMZN", "side": "buy", "orderType": "limit", "price": "400", "quantity": "1"}}' || true
        order '{{"symbol": "AMZN", "side": "buy", "orderType": "limit", "price": "200", "quantity": "1000"}}' || true
        order '{{"symbol": "AMZN", "side": "sell", "orderType": "limit", "price": "230", "quantity": "1"}}'
        python3 '{}' --port "$FIX_PORT" --sender CLIENT1 --reset --seconds 5 buy 1 AMZN 230"#,
        client.display()
    );
    let output = installed.paste(&printed, &more);
    for expected in [
        r#""status":"filled""#,
        r#""Status":"success""#,
        r#""available":"100.000000""#,
        "outsideCollar",
        "insufficientFunds",
        "1 done, 0 open",
    ] {
        assert!(output.contains(expected), "no {expected} in {output}");
    }
    assert!(
        output.lines().any(|line| line.split_whitespace().eq(["rejected", "0"])),
        "the generated flow fits the balances and collars: {output}"
    );
    assert_eq!(std::fs::read_dir(&data).unwrap().count(), 1, "the user's own folder is left alone");

    // Without its configuration, the cluster's log is not taken for unrelated files.
    drop(up);
    std::fs::remove_file(installed.folder().join("cluster.toml")).unwrap();
    let again = installed.command(&["up"]).output().unwrap();
    let error = String::from_utf8_lossy(&again.stderr);
    assert!(
        !again.status.success() && error.contains("lockstep-data/ holds the log of a cluster"),
        "{error}"
    );
}

#[test]
fn up_starts_after_a_crash_of_the_machine_or_names_the_command_and_refuses_to_run_twice() {
    for durability in ["synced", "written"] {
        let installed = Installation::new();
        let run = |line: &str| {
            let words: Vec<_> = line.split(' ').collect();
            support::hosts::text_of(&installed.command(&words).output().unwrap())
        };
        run("init").unwrap();
        let config = installed.folder().join("cluster.toml");
        change_ports(&config);
        let text = std::fs::read_to_string(&config).unwrap();
        std::fs::write(&config, text.replace("[log]\n", &format!("[log]\ndurability = \"{durability}\"\n")))
            .unwrap();
        let (up, _) = installed.up();
        assert!(run("up").unwrap_err().contains("another `lockstep up` runs"));
        let status = run("status --until up").unwrap();
        assert_eq!(
            status.contains("note: log.durability is \"written\""),
            durability == "written",
            "{status}"
        );
        assert!(status.contains("note: no backup is scheduled") && !status.contains("upgrade"), "{status}");
        run("order --session CLIENT1 --id before buy AMZN 1 223").unwrap();
        let last_line = |line: &str| run(line).unwrap_err().lines().last().unwrap().to_owned();
        assert!(last_line("halt AMZN --by anna --why test").contains("add --yes"));
        let rejected = last_line("deposit nobody 5 USD --by anna --why test --yes --patience 60");
        assert_eq!(rejected, "error: the exchange rejects it: unknown account; nothing was changed");

        let children = std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", up.0.id())).unwrap();
        let children: Vec<_> =
            children.split_whitespace().map(|pid| Pid::from_raw(pid.parse().unwrap()).unwrap()).collect();
        kill_process(Pid::from_child(&up.0), Signal::STOP).unwrap();
        children.iter().for_each(|child| kill_process(*child, Signal::KILL).unwrap());
        let has_ended = |pid: &Pid| {
            let tasks =
                std::fs::read_dir(format!("/proc/{}/task", pid.as_raw_nonzero())).map_or(0, Iterator::count);
            tasks <= 1
        };
        test_support::wait::until("the nodes have ended", || children.iter().all(has_ended));
        drop(up);
        let mut command = installed.command(&["up"]);
        let mut up =
            Up(command.env("LOCKSTEP_PRETENDED_BOOT", "later").stdout(Stdio::piped()).spawn().unwrap());
        let mut lines = BufReader::new(up.0.stdout.take().unwrap()).lines().map_while(Result::ok);
        if durability == "written" {
            lines
                .find(|line| line.contains("acknowledged in its last moments may be lost"))
                .expect("it names the loss");
            lines
                .find(|line| line.contains("lockstep recover --config cluster.toml --accept-loss"))
                .expect("and the command");
            let accept = || run("recover --accept-loss --by anna --why test --patience 60");
            assert!(accept().unwrap_err().contains("this loss had not been shown before"));
            accept().unwrap();
        }
        lines.find(|line| line.contains("takes FIX clients at")).expect("it comes up");
        assert!(run("order list --session CLIENT1").unwrap().contains("before"));
    }
}

#[test]
fn a_new_wallet_transfers_money_without_an_instrument() {
    if !support::has_tools_of_manual() {
        return;
    }
    let installed = Installation::new();
    assert!(installed.command(&["init", "--wallet"]).output().unwrap().status.success());
    change_ports(&installed.folder().join("cluster.toml"));
    let (_up, printed) = installed.up();
    let output =
        installed.paste(&printed, r#"curl "$API/v1/wallet/accounts/1" -H "Authorization: Bearer $TOKEN""#);
    assert!(output.contains(r#""available":"999900.00""#), "{output}");
}

#[test]
fn the_one_program_and_the_separate_binaries_give_the_same_answers() {
    let installed = Installation::new();
    let journal = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/journal/tests/data/wire-2/frames");
    let statement =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../services/payments/statements/tests/files/bank.sta");
    let (journal, statement) = (journal.to_str().unwrap(), statement.to_str().unwrap());
    for (command, binary, arguments, status) in [
        ("log", "logger", &["verify", journal][..], 0),
        ("log", "logger", &["dump", journal, "--to", "3"], 0),
        ("payments", "payments", &["reconcile", statement], 0),
        ("payments", "payments", &["reconcile", "absent.csv"], 2),
        ("relay", "relay", &["takeover", "--data", "copy", "--config", "absent.toml"], 78),
        ("checker", "checker", &["--logger", "absent"], 2),
    ] {
        let one = installed.command(&[&[command], arguments].concat()).output().unwrap();
        let mut separate = Command::new(support::binaries().join(binary));
        let separate = separate.args(arguments).current_dir(installed.folder()).output().unwrap();
        assert_eq!((one.status.code(), separate.status.code()), (Some(status), Some(status)), "{one:?}");
        assert_eq!(one.stdout, separate.stdout, "{command} {arguments:?}");
        assert!(status != 0 || !one.stdout.is_empty(), "{one:?}");
    }
}

#[test]
fn every_program_says_its_version() {
    for name in [
        "checker",
        "engine",
        "gateway",
        "lockstep",
        "logger",
        "model",
        "publisher",
        "relay",
        "reporter",
        "sequencer",
        "sim",
        "supervisor",
        "web",
    ] {
        let output = Command::new(support::binaries().join(name)).arg("--version").output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
        assert_eq!(text.split_whitespace().take(2).collect::<Vec<_>>(), [name, env!("CARGO_PKG_VERSION")]);
        if !["checker", "model", "sim"].contains(&name) {
            assert!(text.trim().ends_with(&format!("rules {})", exchange_schema::KNOWN_RULES)), "{text}");
        }
        assert_eq!(text.contains("(commit "), name == "lockstep", "{text}");
    }
}

#[test]
fn a_secure_cluster_on_this_machine_needs_its_password_and_its_operators_key() {
    let run = |installed: &Installation, line: &str| {
        let done = installed.command(&line.split(' ').collect::<Vec<_>>()).output().unwrap();
        (done.status.success(), String::from_utf8([done.stdout, done.stderr].concat()).unwrap())
    };
    let installed = Installation::new();
    assert!(!run(&installed, "init --shape three-hosts --hosts 10.0.0.1").0);
    assert_eq!(std::fs::read_dir(installed.folder()).unwrap().count(), 0, "a refusal leaves no key");
    assert!(run(&installed, "init --secure --operator anna").0);
    change_ports(&installed.folder().join("cluster.toml"));
    let _up = Up(installed.command(&["up"]).stdout(Stdio::null()).spawn().unwrap());
    for (needed, line) in [
        ("", "status --until settled --patience 120"),
        (
            "--password-file cluster.passwords/CLIENT1 ",
            "order --session CLIENT1 --patience 2 --id a buy AMZN 1 220",
        ),
        ("--key cluster.operator.key ", "halt --patience 120 --by anna --why test --yes AMZN"),
    ] {
        let with = line.replacen(' ', &format!(" {needed}"), 1).replace("--patience 2 ", "--patience 120 ");
        let (is_done, printed) = run(&installed, &with);
        assert!(is_done && (needed.is_empty() || !run(&installed, line).0), "{line}: {printed}");
    }
}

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
    for (shape, nodes) in [("development", 5), ("three-hosts", 15)] {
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

#[test]
fn a_folder_with_other_files_gets_no_configuration_by_itself() {
    let installed = Installation::new();
    std::fs::write(installed.folder().join("notes.txt"), "").unwrap();
    let up = installed.command(&["up"]).output().unwrap();
    let error = String::from_utf8_lossy(&up.stderr).into_owned();
    assert!(!up.status.success() && error.contains("`lockstep init` writes one"), "{error}");
    assert!(!installed.folder().join("cluster.toml").exists());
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
        assert_eq!(text.trim(), format!("{name} {}", env!("CARGO_PKG_VERSION")));
    }
}

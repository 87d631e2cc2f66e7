//! A child process that runs one or more nodes.

use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};

/// A running child process. It is killed on drop, and also exits when the thread that spawned it does.
#[derive(Debug)]
pub struct NodeProcess {
    child: Child,
    log: PathBuf,
}

impl NodeProcess {
    /// Starts a configured node. `binary` is either the role's binary or `lockstep`. Log output is appended
    /// to `log`, whose directory is created if needed.
    ///
    /// # Errors
    /// The process cannot be spawned, or the log file cannot be opened.
    pub fn start(
        binary: &Path,
        config: &Path,
        node: &str,
        log: &Path,
        environment: &[(&'static str, &'static str)],
    ) -> anyhow::Result<Self> {
        let mut command = command(binary, config, node, environment);
        command.stdin(Stdio::null()).stdout(Stdio::null());
        Self::spawn(command, log)
    }

    /// Starts a configured `[[process]]`. Also returns its stdin, which takes commands to start, stop or kill
    /// single nodes, and its stdout, which reports their exits.
    pub(crate) fn start_shared(
        binary: &Path,
        config: &Path,
        process: &str,
        log: &Path,
        environment: &[(&'static str, &'static str)],
    ) -> anyhow::Result<(Self, ChildStdin, ChildStdout)> {
        let mut command = command(binary, config, process, environment);
        command.arg("--commands").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut started = Self::spawn(command, log)?;
        let pipes = started.child.stdin.take().zip(started.child.stdout.take());
        let (commands, reports) = pipes.context("both ends of the pipes were asked for")?;
        Ok((started, commands, reports))
    }

    fn spawn(mut command: Command, log: &Path) -> anyhow::Result<Self> {
        let directory = log.parent().context("a log lies in a directory")?;
        std::fs::create_dir_all(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        let lines = File::options().create(true).append(true).open(log);
        let lines = lines.with_context(|| format!("cannot write {}", log.display()))?;
        let child = command
            .stderr(lines)
            .spawn()
            .with_context(|| format!("cannot start {}", command.get_program().display()))?;
        Ok(Self { child, log: log.to_owned() })
    }

    /// Its process id.
    #[must_use]
    pub fn id(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// Sends a signal. Does nothing if the process has ended.
    pub fn signal(&self, signal: Signal) {
        let _ = kill_process(self.id(), signal);
    }

    /// Sends SIGKILL. The process does no more work once this returns, but the kernel may take some time to
    /// release its ports and locks.
    pub fn kill(&mut self) {
        // An error only means that the process has already exited.
        let _ = self.child.kill();
    }

    /// The exit status, or `None` if the process is still running.
    ///
    /// # Errors
    /// The status cannot be queried.
    pub fn exit_status(&mut self) -> std::io::Result<Option<ExitStatus>> {
        self.child.try_wait()
    }

    /// Waits until the process has exited and the kernel has released its ports and locks.
    ///
    /// # Errors
    /// The wait fails.
    pub fn wait(&mut self) -> std::io::Result<ExitStatus> {
        self.child.wait()
    }

    /// The contents of the log file, including the output of earlier runs.
    #[must_use]
    pub fn log_text(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// The path of the process's log file.
    #[must_use]
    pub fn log(&self) -> &Path {
        &self.log
    }

    /// The CPU time used by all threads of the process, in milliseconds, or 0 if the process is gone.
    pub(crate) fn processor_time_ms(&self) -> u64 {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.child.id())).unwrap_or_default();
        // The second field is the program's name in brackets, which may contain spaces and brackets.
        let fields = stat.rsplit_once(')').map_or("", |(_, behind)| behind).split_whitespace();
        let ticks: u64 = fields.skip(11).take(2).filter_map(|field| field.parse::<u64>().ok()).sum();
        ticks * 1_000 / rustix::param::clock_ticks_per_second().max(1)
    }
}

fn command(
    binary: &Path,
    config: &Path,
    name: &str,
    environment: &[(&'static str, &'static str)],
) -> Command {
    let mut command = Command::new(binary);
    // Only the all-in-one program needs the `node` subcommand. Role binaries have none.
    if !crate::local_cluster::STOP_ORDER.iter().any(|role| binary.ends_with(role)) {
        command.arg("node");
    }
    command
        .arg("--config")
        .arg(config)
        .args(["--node", name, "--with-parent"])
        .envs(environment.iter().copied())
        // Use a separate process group, so that Ctrl-C reaches only the launcher, which then stops the nodes
        // in order.
        .process_group(0);
    command
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.kill();
        let _ = self.wait();
    }
}

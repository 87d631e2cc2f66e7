//! A PostgreSQL server for one run, where it is installed. It listens on a Unix socket only.

use anyhow::{Context, ensure};
use rustix::process::{Pid, Signal, geteuid, kill_process};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// PostgreSQL refuses to run as root, so it gets this user.
const UNPRIVILEGED: u32 = 65_534;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Polls until the server must answer: a minute.
const PATIENCE: u32 = 1200;
const SOCKET: &str = ".s.PGSQL.5432";

/// The server. It ends with this value.
pub(super) struct DatabaseServer {
    programs: PathBuf,
    home: tempfile::TempDir,
    process: Child,
}

fn command(program: &Path, home: &Path) -> Command {
    let mut command = Command::new(program);
    if geteuid().is_root() {
        command.uid(UNPRIVILEGED).gid(UNPRIVILEGED);
    }
    command.current_dir(home).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.process_group(0);
    command
}

fn installed() -> Option<PathBuf> {
    // Debian keeps them out of the PATH.
    let debian = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let debian = debian.map(|version| version.path().join("bin"));
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .chain(debian)
        .find(|place| ["initdb", "postgres"].iter().all(|program| place.join(program).exists()))
}

impl DatabaseServer {
    /// Starts a server with an empty database; `None` if PostgreSQL is not installed.
    pub(super) fn start() -> anyhow::Result<Option<Self>> {
        let Some(programs) = installed() else { return Ok(None) };
        // Not in the directory of the run, which other users cannot enter.
        let home = tempfile::Builder::new().prefix("lockstep-db-").tempdir()?;
        if geteuid().is_root() {
            std::os::unix::fs::chown(home.path(), Some(UNPRIVILEGED), Some(UNPRIVILEGED))?;
        }
        let created = command(&programs.join("initdb"), home.path())
            .args(["--username=postgres", "--auth=trust", "--no-sync", "-D", "data"])
            .status()
            .context("cannot run initdb")?;
        ensure!(created.success(), "initdb exited with {created}");
        let process = Self::spawn(&programs, home.path())?;
        let server = Self { programs, home, process };
        server.wait_until_open()?;
        Ok(Some(server))
    }

    fn spawn(programs: &Path, home: &Path) -> anyhow::Result<Child> {
        command(&programs.join("postgres"), home)
            .args(["-c", "listen_addresses=", "-D", "data", "-k"])
            .arg(home)
            .spawn()
            .context("cannot start postgres")
    }

    fn wait_until_open(&self) -> anyhow::Result<()> {
        for _ in 0..PATIENCE {
            if UnixStream::connect(self.home.path().join(SOCKET)).is_ok() {
                return Ok(());
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        anyhow::bail!("PostgreSQL does not start in {}", self.home.path().display())
    }

    /// Its address for the payment service.
    pub(super) fn address(&self) -> String {
        format!("postgres:///postgres?user=postgres&host={}", self.home.path().display())
    }

    /// Ends the server and all connections at once. The next start recovers from its log.
    pub(super) fn kill(&mut self) -> anyhow::Result<()> {
        // SIGQUIT: its processes end without finishing anything. After SIGKILL they would live on for a while.
        kill_process(Pid::from_child(&self.process), Signal::QUIT)?;
        self.process.wait()?;
        Ok(())
    }

    pub(super) fn start_again(&mut self) -> anyhow::Result<()> {
        self.process = Self::spawn(&self.programs, self.home.path())?;
        self.wait_until_open()
    }
}

impl Drop for DatabaseServer {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}

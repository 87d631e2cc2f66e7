//! A PostgreSQL server for one test, where it is installed.

#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

pub(crate) mod backups;
pub(crate) mod books;
pub(crate) mod embedded;
pub(crate) mod network;
pub(crate) mod world;

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// PostgreSQL does not run as root, so it gets this user.
const NOBODY: u32 = 65_534;

/// The server. It listens on a Unix socket only, and ends with this value.
pub(crate) struct Server {
    home: tempfile::TempDir,
    port: u16,
    process: Child,
}

fn is_root() -> bool {
    std::fs::metadata("/proc/self").unwrap().uid() == 0
}

fn unprivileged(program: &Path) -> Command {
    let mut command = Command::new(program);
    if is_root() {
        command.uid(NOBODY).gid(NOBODY);
    }
    command.stdout(Stdio::null()).stderr(Stdio::null());
    command
}

impl Server {
    /// Starts the server. Skips the test if PostgreSQL is not installed.
    #[allow(dead_code, reason = "not every test file needs it")]
    pub(crate) fn start() -> Option<Self> {
        Self::start_with(5432, &[], &[])
    }

    /// Starts a server with further settings, and with these files, given by name and content, in its directory.
    pub(crate) fn start_with(port: u16, settings: &[&str], files: &[(&str, &str)]) -> Option<Self> {
        let programs = test_support::postgresql::programs()?;
        let home = tempfile::tempdir().unwrap();
        if is_root() {
            std::os::unix::fs::chown(home.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let data = home.path().join("data");
        let mut initdb = unprivileged(&programs.join("initdb"));
        initdb
            .args(["--username=postgres", "--auth=trust", "--no-sync", "-D"])
            .arg(&data)
            .current_dir(home.path());
        assert!(initdb.status().unwrap().success(), "initdb fails");
        for (name, content) in files {
            let path = home.path().join(name);
            std::fs::write(&path, content).unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
            if is_root() {
                std::os::unix::fs::chown(&path, Some(NOBODY), Some(NOBODY)).unwrap();
            }
        }
        let mut postgres = unprivileged(&programs.join("postgres"));
        postgres
            // A killed server would leave its files in /dev/shm.
            .args(["-c", "dynamic_shared_memory_type=mmap"])
            .args(["-c", "listen_addresses=", "-p", &port.to_string()])
            .args(settings.iter().flat_map(|setting| ["-c", setting]))
            .arg("-k")
            .arg(home.path())
            .arg("-D")
            .arg(&data)
            .current_dir(home.path());
        let server = Self { home, port, process: postgres.spawn().unwrap() };
        test_support::wait::until("PostgreSQL starts", || {
            payments::database::Connection::open(&server.address()).is_ok()
        });
        Some(server)
    }

    /// Its address.
    pub(crate) fn address(&self) -> String {
        format!("postgres:///postgres?user=postgres&port={}&host={}", self.port, self.home.path().display())
    }

    /// A file in its directory.
    #[allow(dead_code, reason = "not every test file needs it")]
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

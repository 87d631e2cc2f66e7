//! Runs an Aeron media driver as a child process for tests, demos and benchmarks, tuned for many nodes on one
//! host. In production, an operator runs the driver.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// Environment variable with the path of the driver.
const VARIABLE: &str = "LOCKSTEP_MEDIA_DRIVER";
/// The driver's program if the variable is not set.
const PROGRAM: &str = "aeronmd";
/// Directory for the driver's files, in memory.
const MEMORY_DIR: &str = "/dev/shm";

/// Settings in the driver's environment.
const SETTINGS: &str = include_str!("../../../../../deploy/aeron/driver.env");

/// How many times to poll for the driver to become ready before giving up.
const START_CHECKS: usize = 1_000;
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// A running media driver. Dropping it kills the process and removes its files.
#[derive(Debug)]
pub struct MediaDriver {
    process: Child,
    directory: PathBuf,
}

impl MediaDriver {
    /// Locates the driver executable: `LOCKSTEP_MEDIA_DRIVER` if set, otherwise `aeronmd` on the `PATH`. The
    /// error explains how to install it.
    pub fn find() -> Result<PathBuf, String> {
        if let Some(named) = std::env::var_os(VARIABLE).map(PathBuf::from) {
            return if named.is_file() {
                Ok(named)
            } else {
                Err(format!("{VARIABLE} names {}, which is not a program", named.display()))
            };
        }
        let path = std::env::var_os("PATH").unwrap_or_default();
        let found =
            std::env::split_paths(&path).map(|directory| directory.join(PROGRAM)).find(|file| file.is_file());
        found.ok_or_else(|| {
            format!(
                "there is no media driver on this machine: put Aeron's `{PROGRAM}` on the PATH, or name a program in \
                 {VARIABLE} that starts one with the settings of its environment (docs/reference/network.md)"
            )
        })
    }

    /// Starts the driver in a directory of its own, and waits until it is ready.
    pub fn start(program: &Path) -> io::Result<Self> {
        static STARTED: AtomicU32 = AtomicU32::new(0);
        let name = format!("lockstep-{}-{}", std::process::id(), STARTED.fetch_add(1, Ordering::Relaxed));
        let parent = Some(Path::new(MEMORY_DIR)).filter(|memory| memory.is_dir());
        let directory = parent.map_or_else(std::env::temp_dir, Path::to_owned).join(name);
        let process = Command::new(program)
            .envs(
                SETTINGS
                    .lines()
                    .filter(|line| !line.starts_with('#'))
                    .filter_map(|line| line.split_once('=')),
            )
            .env("AERON_DIR", &directory)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()?;
        let mut driver = Self { process, directory };
        for _ in 0..START_CHECKS {
            if driver.directory.join("cnc.dat").metadata().is_ok_and(|file| file.len() > 0) {
                return Ok(driver);
            }
            if let Some(status) = driver.process.try_wait()? {
                return Err(io::Error::other(format!("{} ended at once ({status})", program.display())));
            }
            std::thread::park_timeout(CHECK_INTERVAL);
        }
        Err(io::Error::other(format!("{} does not come up", program.display())))
    }

    /// The directory that clients connect to.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.process.id()
    }
}

impl Drop for MediaDriver {
    fn drop(&mut self) {
        // Ignore errors: the process may already have exited.
        let _ = self.process.kill();
        let _ = self.process.wait();
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

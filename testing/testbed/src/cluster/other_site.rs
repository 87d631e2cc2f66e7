//! The other site of a cluster's relay (`lockstep relay keep`) as a process of this machine, and the comparison of its copy with the log.

use anyhow::Context;
use cluster::Role;
use journal::{Expected, ScannedRecord};
use node::Configuration;
use node::configuration::Relay;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use std::ffi::OsString;
use std::fs::File;
use std::ops::{ControlFlow, RangeInclusive};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;
use twox_hash::XxHash3_64;

/// How long an unsteady site runs, and how long it is down.
const UPTIME_MS: RangeInclusive<u64> = 500..=3_000;
const DOWNTIME_MS: RangeInclusive<u64> = 50..=700;

/// Writes the certificates that the section `[relay]` names: one for both sites, signed by an authority of their own.
fn write_certificates(relay: &Relay) -> anyhow::Result<()> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate()?;
    let authority = params.self_signed(&key)?;
    let issuer = Issuer::new(params, key);
    let key = KeyPair::generate()?;
    let site = CertificateParams::new(vec![relay.name.clone()])?.signed_by(&key, &issuer)?;
    for (path, text) in [
        (&relay.authority, authority.pem()),
        (&relay.certificate, site.pem()),
        (&relay.key, key.serialize_pem()),
    ] {
        secrets::write(path, &text).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// The other site. It ends with the thread that started it, or when this is dropped; its copy stays.
#[derive(Debug)]
pub struct OtherSite {
    binary: PathBuf,
    arguments: Vec<OsString>,
    log: PathBuf,
    copy: PathBuf,
    process: Option<Child>,
}

impl OtherSite {
    /// The site that the relay of this cluster ships to. Writes the certificates for both ends; nothing runs yet.
    ///
    /// # Errors
    /// The configuration has no relay, or the certificates cannot be written.
    pub fn of(configuration: &Configuration, binaries: &Path) -> anyhow::Result<Self> {
        let relay = configuration.relay.as_ref().context("the cluster has no relay")?;
        write_certificates(relay)?;
        let directory = configuration.data.parent().unwrap_or(&configuration.data);
        let copy = directory.join("copy");
        let segment = configuration.log.segment.to_string();
        let arguments: [(&str, OsString); 7] = [
            ("--listen", relay.to.clone().into()),
            ("--cluster", configuration.name.clone().into()),
            ("--segment", segment.into()),
            ("--data", copy.clone().into()),
            ("--certificate", relay.certificate.clone().into()),
            ("--key", relay.key.clone().into()),
            ("--authority", relay.authority.clone().into()),
        ];
        let arguments = arguments.into_iter().flat_map(|(name, value)| [name.into(), value]);
        Ok(Self {
            binary: binaries.join("lockstep"),
            arguments: ["relay".into(), "keep".into(), "--with-parent".into()]
                .into_iter()
                .chain(arguments)
                .collect(),
            log: directory.join("copy.log"),
            copy,
            process: None,
        })
    }

    /// Keeps the copy in another directory.
    #[must_use]
    pub fn with_copy_in(mut self, directory: &Path) -> Self {
        let copy = directory.join("copy");
        for argument in self.arguments.iter_mut().filter(|argument| **argument == self.copy) {
            *argument = copy.clone().into();
        }
        self.copy = copy;
        self
    }

    /// The directory of the copy.
    #[must_use]
    pub fn copy(&self) -> &Path {
        &self.copy
    }

    /// Starts the site.
    pub fn start(&mut self) -> anyhow::Result<()> {
        let log = File::options().create(true).append(true).open(&self.log);
        let log = log.with_context(|| format!("cannot write {}", self.log.display()))?;
        let mut command = Command::new(&self.binary);
        command.args(&self.arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        let started = command.spawn().with_context(|| format!("cannot start {}", self.binary.display()))?;
        self.process = Some(started);
        Ok(())
    }

    /// Kills the site if it runs, and waits for its end.
    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            // It may have ended by itself.
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// Compares the copy with the journals of a logger that has everything.
    pub fn compare(&self, configuration: &Configuration) -> anyhow::Result<Copied> {
        let logger = configuration.nodes_of(Role::Logger).next().context("the cluster has no logger")?;
        let logger = configuration.data_of(logger);
        let mut copied = Copied { frames: 0, events: 0, different: 0 };
        for (stream, count) in [("log", &mut copied.frames), ("events", &mut copied.events)] {
            let (copy, original) = (digests(&self.copy.join(stream))?, digests(&logger.join(stream))?);
            *count = copy.len();
            let same = copy.iter().zip(&original).filter(|(copy, original)| copy == original).count();
            copied.different += copy.len() - same;
        }
        Ok(copied)
    }
}

impl Drop for OtherSite {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The result of that comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copied {
    /// Frames of the log.
    pub frames: usize,
    /// Events.
    pub events: usize,
    /// Frames and events that differ from those of the logger with the same number.
    pub different: usize,
}

/// The hash of every message of a journal, in their order.
fn digests(dir: &Path) -> anyhow::Result<Vec<u64>> {
    let mut all = Vec::new();
    let mut visit = |seen: ScannedRecord<'_>| {
        all.push(XxHash3_64::oneshot(seen.message));
        ControlFlow::Continue(())
    };
    journal::scan(dir, Expected { cluster: None, stream: None }, 0, &mut visit)
        .with_context(|| format!("cannot read {}", dir.display()))?;
    Ok(all)
}

/// A site that is killed and restarted at random, by a thread of its own.
#[derive(Debug)]
pub struct UnsteadySite {
    /// The thread ends when this is dropped.
    stop: Sender<()>,
    thread: JoinHandle<anyhow::Result<(OtherSite, u32)>>,
}

impl UnsteadySite {
    /// Starts the site and the thread. The seed decides the times.
    pub fn start(mut site: OtherSite, seed: u64) -> anyhow::Result<Self> {
        let (stop, stopped) = channel();
        let run = move || {
            let (mut rng, mut kills) = (SmallRng::seed_from_u64(seed), 0);
            let mut is_over = |times: RangeInclusive<u64>| {
                let time = Duration::from_millis(rng.random_range(times));
                stopped.recv_timeout(time) != Err(RecvTimeoutError::Timeout)
            };
            loop {
                site.start()?;
                let over = is_over(UPTIME_MS);
                site.kill();
                if over {
                    return Ok((site, kills));
                }
                kills += 1;
                if is_over(DOWNTIME_MS) {
                    return Ok((site, kills));
                }
            }
        };
        let thread = std::thread::Builder::new().name("other site".to_owned()).spawn(run)?;
        Ok(Self { stop, thread })
    }

    /// Stops the thread, and returns the site with the number of its kills.
    pub fn stop(self) -> anyhow::Result<(OtherSite, u32)> {
        drop(self.stop);
        self.thread.join().map_err(|_| anyhow::anyhow!("the thread of the other site has panicked"))?
    }
}

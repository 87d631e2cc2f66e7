//! `lockstep bench outages`: how long transfers get no answer when a process is killed, by the role of the active node in it, and the
//! availability over a year that follows.

use super::temporary_directory;
use crate::chaos::health::{self, EndedProcesses, kill_process_of};
use crate::clients::web::HttpConnection;
use crate::wallet::NO_RATE_LIMITS;
use anyhow::{Context, ensure};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one};
use node::{Clock, Configuration, NodeEntry, Shutdown};
use serde_json::Value;
use std::fs::File;
use std::io::Write;
use std::net::SocketAddrV4;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use wire::Nanos;

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct OutagesArgs {
    /// Kills of each kind; the result is the median.
    #[arg(long, default_value_t = 7)]
    kills: usize,
    /// How often each process fails in a year, for the availability.
    #[arg(long, default_value_t = 12)]
    failures_a_year: u32,
    /// Which nodes share a process. By default every topology is measured.
    #[arg(long, value_enum)]
    shape: Option<Shape>,
}

/// Clients that send one transfer after the other.
const CLIENTS: usize = 4;
/// Web nodes. A client continues with the next one when it loses its connection.
const WEBS: usize = 2;
/// The clients' key at all web nodes. It is no secret: only this machine reaches the cluster.
const TOKEN: &str = "000000000local-clients-of-wallets";
/// The pause before a request is sent again.
const RETRY_PAUSE: Duration = Duration::from_millis(1);
/// The time of load before a kill.
const PAUSE: Nanos = Nanos::SECOND;
/// The time after a kill in which a gap counts, and longer until all clients are answered again. Only then the killed process starts again: in
/// reality, other hosts work meanwhile.
const WINDOW: Nanos = Nanos(3 * Nanos::SECOND.0);
/// The limit for each wait.
const PATIENCE: Nanos = Nanos(120 * Nanos::SECOND.0);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const SECONDS_A_YEAR: f64 = 365.25 * 86_400.0;

/// The roles whose active node is killed where each node has a process.
const ROLES: [Role; 6] =
    [Role::Web, Role::Gateway, Role::Sequencer, Role::Engine, Role::Logger, Role::Supervisor];

/// What the clients share.
struct Shared {
    clock: Clock,
    webs: Vec<SocketAddrV4>,
    /// The web node that the clients use.
    used: AtomicUsize,
    stop: AtomicBool,
    next: AtomicUsize,
    /// When each client got its answers.
    answers: [Mutex<Vec<Nanos>>; CLIENTS],
}

impl Shared {
    fn answers_of(&self, client: usize) -> std::sync::MutexGuard<'_, Vec<Nanos>> {
        self.answers[client].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends transfers until it is stopped, each until it is executed.
    fn transfer(&self, client: usize) -> anyhow::Result<()> {
        let mut connection = None;
        while !self.stop.load(Ordering::Acquire) {
            let id = self.next.fetch_add(1, Ordering::AcqRel);
            let body = format!(
                r#"{{"from_account":"1","to_account":"alice","amount":"0.01","currency":"USD","transaction_id":"t-{id}"}}"#
            );
            self.request(&mut connection, "/v1/wallet/balance_transfer", &body)?;
            self.answers_of(client).push(self.clock.now());
        }
        Ok(())
    }

    /// Sends a request to one web node after the other until it is done.
    fn request(
        &self,
        connection: &mut Option<(usize, HttpConnection)>,
        path: &str,
        body: &str,
    ) -> anyhow::Result<()> {
        let until = self.clock.now().saturating_add(PATIENCE);
        loop {
            let used = self.used.load(Ordering::Acquire);
            let answer = match connection {
                Some((at, open)) if *at == used => open.request("POST", path, body),
                _ => HttpConnection::open(self.webs[used], Some(TOKEN)).and_then(|open| {
                    let (_, open) = connection.insert((used, open));
                    open.request("POST", path, body)
                }),
            };
            match answer {
                Ok(answer) if matches!(answer.status, 200 | 201) => return Ok(()),
                Ok(answer) => {
                    let code = serde_json::from_str::<Value>(&answer.body).unwrap_or_default();
                    ensure!(
                        matches!(answer.status, 429 | 503 | 504) || code["code"] == "requestInProgress",
                        "{body} is answered with {}: {}",
                        answer.status,
                        answer.body
                    );
                }
                Err(_) => {
                    *connection = None;
                    let next = (used + 1) % self.webs.len();
                    // If another client has noticed it before, this one follows.
                    let _ = self.used.compare_exchange(used, next, Ordering::AcqRel, Ordering::Acquire);
                }
            }
            ensure!(self.clock.now() < until, "{path} {body} gets no answer");
            std::thread::park_timeout(RETRY_PAUSE);
        }
    }

    /// Whether every client got an answer behind this time.
    fn all_are_answered(&self, since: Nanos) -> bool {
        (0..CLIENTS).all(|client| self.answers_of(client).last().is_some_and(|last| *last > since))
    }

    /// The longest time that a client waited between two answers, from the last one before `since` on.
    fn longest_gap(&self, since: Nanos) -> Nanos {
        let gap_of = |client| {
            let answers = self.answers_of(client);
            let first = answers.partition_point(|at| *at < since).saturating_sub(1);
            answers[first..].windows(2).map(|pair| pair[1].since(pair[0])).max()
        };
        (0..CLIENTS).filter_map(gap_of).max().unwrap_or_default()
    }
}

/// A cluster whose clients transfer money.
struct Measured<'a> {
    cluster: LocalCluster,
    ended: EndedProcesses,
    shared: &'a Shared,
    shutdown: &'a Shutdown,
}

impl Measured<'_> {
    /// Waits, and receives the nodes' status meanwhile.
    fn wait(&mut self, time: Nanos) -> anyhow::Result<()> {
        let until = self.shared.clock.now().saturating_add(time);
        while self.shared.clock.now() < until {
            ensure!(!self.shutdown.requested(), "stopped");
            self.cluster.poll()?;
            std::thread::park_timeout(POLL_INTERVAL);
        }
        Ok(())
    }

    fn wait_until_healthy(&mut self) -> anyhow::Result<()> {
        let until = self.shared.clock.now().saturating_add(PATIENCE);
        loop {
            self.wait(Nanos(POLL_INTERVAL.as_nanos() as u64))?;
            let now = self.cluster.clock().now();
            let (configuration, board) = (self.cluster.configuration(), self.cluster.board());
            let missing = health::missing(configuration, board, &self.ended, 0, now);
            if missing.is_empty() {
                return Ok(());
            }
            ensure!(self.shared.clock.now() < until, "the cluster does not recover: {}", missing.join(", "));
        }
    }

    /// The active node of a role: of the web nodes the one that clients use.
    fn active(&self, role: Role) -> anyhow::Result<NodeEntry> {
        let (configuration, now) = (self.cluster.configuration(), self.cluster.clock().now());
        let nodes = match role {
            Role::Web => {
                configuration.nodes_of(role).skip(self.shared.used.load(Ordering::Acquire)).collect()
            }
            _ => health::by_activity(configuration, self.cluster.board(), role, &self.ended, now),
        };
        nodes.first().map(|node| (*node).clone()).with_context(|| format!("no {role} runs"))
    }

    /// Kills the process with the active node of a role, or none, and returns how long a client got no answer.
    fn outage(&mut self, role: Option<Role>) -> anyhow::Result<Nanos> {
        self.wait_until_healthy()?;
        self.wait(PAUSE)?;
        let victim = role.map(|role| self.active(role)).transpose()?;
        let since = self.shared.clock.now();
        let process =
            victim.map(|node| kill_process_of(&mut self.cluster, &node, &mut self.ended)).transpose()?;
        self.wait(WINDOW)?;
        let end = self.shared.clock.now();
        while !self.shared.all_are_answered(end) {
            ensure!(self.shared.clock.now().since(end) < PATIENCE, "clients get no answers any more");
            self.wait(Nanos::MILLI)?;
        }
        let gap = self.shared.longest_gap(since);
        if let Some(process) = process {
            self.cluster.start_process(&process, None)?;
        }
        Ok(gap)
    }
}

/// A row of the table.
struct Outages {
    killed: String,
    /// Processes of this kind in the cluster.
    processes: usize,
    /// In order.
    gaps: Vec<Nanos>,
}

impl Outages {
    fn median(&self) -> f64 {
        self.gaps[self.gaps.len() / 2].0 as f64 / 1e9
    }

    /// Seconds without answers in a year, if each of these processes fails so often and always has the active node.
    fn seconds_a_year(&self, failures: u32) -> f64 {
        self.median() * self.processes as f64 * f64::from(failures)
    }
}

pub(super) fn run(args: OutagesArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(args.kills > 0, "--kills must be above zero");
    writeln!(
        out,
        "{} kills of each kind while {CLIENTS} clients transfer money over HTTP, one transfer after the other; frames are synced",
        args.kills
    )?;
    let shapes = args.shape.map_or(vec![Shape::OneRoleAHost, Shape::ThreeHosts], |shape| vec![shape]);
    for shape in shapes {
        let rows = measure(shape, args.kills, shutdown)
            .with_context(|| format!("a cluster of the shape {}", shape.name()))?;
        write_table(shape, &rows, args.failures_a_year, out)?;
    }
    Ok(())
}

fn write_table(shape: Shape, rows: &[Outages], failures: u32, out: &mut dyn Write) -> std::io::Result<()> {
    writeln!(
        out,
        "\n{:<40}{:>14}{:>14}{:>16}",
        format!("{}: killed is", shape.name()),
        "median, ms",
        "longest, ms",
        "seconds a year"
    )?;
    for row in rows {
        let (longest, year) = (row.gaps[row.gaps.len() - 1].0 as f64 / 1e6, row.seconds_a_year(failures));
        writeln!(out, "{:<40}{:>14.0}{longest:>14.0}{year:>16.1}", row.killed, row.median() * 1e3)?;
    }
    let (processes, seconds) = rows.iter().fold((0, 0.0), |(processes, seconds), row| {
        (processes + row.processes, seconds + row.seconds_a_year(failures))
    });
    writeln!(
        out,
        "If each of the {processes} processes fails {failures} times a year, and always with the active node: {seconds:.0} s without answers, \
         available for {:.5} %",
        100.0 * (1.0 - seconds / SECONDS_A_YEAR)
    )
}

/// A further session of the first participant for each web node: two nodes with the same session would take it from each other.
fn sessions() -> String {
    let session = |web| {
        format!(
            "[[session]]\nid = {}\ncomp_id = \"WALLET{web}\"\nparticipant = 1\nmax_rate = 0\nhard_rate = 0\n",
            100 + web
        )
    };
    (1..=WEBS).map(session).collect()
}

/// Gives the clients the same token at all web nodes.
fn add_keys(directory: &Path) -> anyhow::Result<()> {
    for web in 1..=WEBS {
        let path = directory.join(format!("web-{web}.keys"));
        let keys = File::options().append(true).open(&path);
        let text = format!("\n[clients]\ncomp_id = \"WALLET{web}\"\ntoken = \"{TOKEN}\"\n");
        keys.and_then(|mut keys| keys.write_all(text.as_bytes()))
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// Kills what there is to kill in a cluster of this shape, one after the other.
fn kill_all(measured: &mut Measured<'_>, shape: Shape, kills: usize) -> anyhow::Result<Vec<Outages>> {
    let configuration = measured.cluster.configuration();
    let webs = ("a web node".to_owned(), WEBS, vec![Role::Web]);
    let mut kinds = vec![("nothing".to_owned(), 0, Vec::new())];
    if shape.hosts() > 0 {
        let roles = vec![Role::Engine, Role::Sequencer];
        kinds.extend([("a host: hot engine or sequencer".to_owned(), shape.hosts(), roles), webs]);
    } else {
        let count = |role| configuration.nodes_of(role).count();
        kinds.extend(ROLES.map(|role| (format!("the active {role}"), count(role), vec![role])));
    }
    let mut rows = Vec::new();
    for (killed, processes, roles) in kinds {
        let nth_role = |nth: usize| roles.get(nth % roles.len().max(1)).copied();
        let gaps: Result<Vec<_>, _> = (0..kills).map(|nth| measured.outage(nth_role(nth))).collect();
        let mut gaps = gaps.with_context(|| format!("after {killed} was killed"))?;
        gaps.sort();
        rows.push(Outages { killed, processes, gaps });
    }
    Ok(rows)
}

fn measure(shape: Shape, kills: usize, shutdown: &Shutdown) -> anyhow::Result<Vec<Outages>> {
    let directory = temporary_directory()?;
    let plan = LocalPlan {
        webs: WEBS,
        sessions: 1,
        gateways: 2,
        more: format!("[log]\n{NO_RATE_LIMITS}{}", sessions()),
        ..LocalPlan::of(shape)
    };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    add_keys(directory.path())?;
    let webs: Vec<_> = configuration.nodes_of(Role::Web).filter_map(|node| node.api).collect();
    let mut cluster = LocalCluster::start(configuration, &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    let shared = Shared {
        clock: cluster.clock(),
        webs,
        used: AtomicUsize::new(0),
        stop: AtomicBool::new(false),
        next: AtomicUsize::new(0),
        answers: Default::default(),
    };
    shared.request(&mut None, "/v1/wallet/accounts", r#"{"account":"alice"}"#)?;
    let mut measured = Measured { cluster, ended: EndedProcesses::new(), shared: &shared, shutdown };
    let rows = std::thread::scope(|scope| {
        let shared = &shared;
        let clients: Vec<_> =
            (0..CLIENTS).map(|client| scope.spawn(move || shared.transfer(client))).collect();
        let rows = kill_all(&mut measured, shape, kills);
        shared.stop.store(true, Ordering::Release);
        for client in clients {
            client.join().map_err(|_| anyhow::anyhow!("a client has panicked"))??;
        }
        rows
    })?;
    measured.wait_until_healthy()?;
    measured.cluster.stop().context("the cluster did not shut down cleanly")?;
    Ok(rows)
}

//! What a seed decides before the run begins: the cluster, its network, its disks, its load.

use crate::faults::{InjectedFault, PlannedFault};
use crate::net::Quality;
use crate::raft::RaftTiming;
use crate::random::Random;
use crate::recovery::Scenario;
use crate::zones::{self, HOSTS};
use node::Configuration;
use node::configuration::{Durability, ProcessEntry, Standby};
use std::fmt::Write;
use std::path::Path;
use wire::Nanos;

/// Seeds the generator for everything about snapshots.
const SNAPSHOT_SEED: u64 = 0x736E_6170_7368_6F74;

/// Seeds the choice whether logs are archived.
const ARCHIVE_SEED: u64 = 0x6172_6368_6976_6573;

/// Seeds the number of engines, and whether the successor publishes.
const ENGINE_SEED: u64 = 0x0065_6E67_696E_6573;

/// Seeds the cluster and the fault of a plan with network faults.
const NETWORK_SEED: u64 = 0x7A6F_6E65_7300_0000;

/// Seeds the cluster and the scenario of a plan with a recovery.
const RECOVERY_SEED: u64 = 0x7265_636F_7665_7279;

/// How long syncs take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskTiming {
    /// Time between two syncs.
    pub every: Nanos,
    /// The shortest duration of a sync.
    pub sync: Nanos,
    /// Added to each sync, with a long tail.
    pub jitter: Nanos,
}

/// How an operator's command refers to an object that it has looked up in a logger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lookups {
    /// By its id and its name.
    Named,
    /// By its id alone. The checks must find the consequences.
    ById,
}

/// The plan of a run.
#[derive(Debug)]
pub struct Plan {
    /// The seed.
    pub seed: u64,
    /// The cluster's configuration.
    pub configuration: Configuration,
    /// The network while no fault changes it.
    pub quality: Quality,
    /// The supervisors' Raft.
    pub raft: RaftTiming,
    /// The loggers' disks.
    pub disks: DiskTiming,
    /// The number of clients.
    pub clients: usize,
    /// Requests of each client.
    pub requests: u32,
    /// Mean time between two requests of one client.
    pub think_time: Nanos,
    /// Faults begin within this time.
    pub fault_period: Nanos,
    /// The number of faults.
    pub fault_count: usize,
    /// New orders that make engines panic. Needs a build with planted faults.
    pub poison: u32,
    /// Instructions that the operator gives.
    pub instructions: u64,
    /// How many of its instructions the operator gives without waiting for the first to be accepted.
    pub instructions_at_once: u64,
    /// Faults that the seed does not choose.
    pub extra_faults: Vec<PlannedFault>,
    /// Loggers do not learn what their disks have lost. The checks must find the consequences.
    pub hide_losses: bool,
    /// Followers ask the loggers for their state. Without it, they trust any logger,
    /// and the checks must find the consequences.
    pub followers_ask_loggers: bool,
    /// Clocks are wrong and bits rot, besides the other faults.
    pub has_host_faults: bool,
    /// Three hosts have one fault of [`crate::zones`], and no other.
    pub has_network_faults: bool,
    /// Three hosts go through the scenario of [`crate::recovery`], and have no other faults.
    pub recovery: Option<Scenario>,
    /// Market makers trade beside the other clients.
    pub has_makers: bool,
    /// The FIX market makers overload the gateways with bursts of orders and cancels. To make that possible with few
    /// requests, each gateway's limit on unanswered requests is lowered to `rings.uncommitted`.
    pub has_floods: bool,
    /// Most of the binary client's transfers come in full batches, which fill rings by their bytes.
    pub has_long_batches: bool,
    /// The first client sends more than the log can take, and the second has one request at a time.
    pub has_greedy_member: bool,
    /// The operator lists, ends and settles contracts, and the clients trade them.
    pub has_contracts: bool,
    /// An operator composes commands from what any logger tells it.
    pub lookups: Option<Lookups>,
    /// The operator's instructions about nodes remove two loggers and return them, again and again.
    pub removes_loggers: bool,
    /// Loggers archive the log before their snapshots.
    pub archives: bool,
    /// Decides everything else.
    pub random: Random,
    /// Decides everything about snapshots, so that they do not shift other choices.
    pub snapshot_random: Random,
}

/// The application that a plan's configuration is for.
#[derive(Clone, Copy, Debug)]
pub struct Subject {
    /// Its schema, and the reader of its sections.
    pub dialect: node::Dialect,
    /// Its sections of the configuration, for so many clients.
    pub sections: fn(usize, &mut Random) -> String,
}

impl Plan {
    /// Crashes, freezes, power cuts, and faults of the network and the disks.
    #[must_use]
    pub fn ordinary(subject: Subject, seed: u64) -> Self {
        Self::with_text(subject, seed, |text| text)
    }

    /// The plan of a seed in the shape of `lockstep init`: the nth node of each role is in the nth process, and two loggers keep a
    /// journal of events. Beside the other faults, one process dies as a whole.
    ///
    /// # Panics
    /// If the cluster's configuration is refused, which is a bug of the simulator.
    #[must_use]
    pub fn shared_processes(subject: Subject, seed: u64) -> Self {
        let without_events = |text: String, n| {
            let name = format!("name = \"logger-{n}\"\n");
            text.replace(&name, &format!("{name}events = false\n"))
        };
        let mut plan = Self::with_text(subject, seed, |text| (3..=5).fold(text, without_events));
        let nodes = &plan.configuration.nodes;
        let members = |n: u64| (0..nodes.len()).filter(move |at| nodes[*at].name.ends_with(&format!("-{n}")));
        let process = |n| ProcessEntry {
            name: format!("host-{n}"),
            threads: vec![members(n).map(|at| nodes[at].name.clone()).collect()],
        };
        let (at, lasts) = (Nanos(plan.fault_period.0 / 2), Nanos::from_millis(20 + seed % 200));
        let crashes =
            members(1 + seed % 3).map(|node| PlannedFault { at, lasts, fault: InjectedFault::Crash(node) });
        plan.extra_faults = crashes.collect();
        plan.configuration.processes = (1..=3).map(process).collect();
        plan
    }

    /// Three hosts as `lockstep init` writes them, with the default timeouts, a client at each, and a fault between them.
    ///
    /// # Panics
    /// If the cluster's configuration is refused, which is a bug of the simulator.
    #[must_use]
    pub fn network_faults(subject: Subject, seed: u64) -> Self {
        let mut random = Random::new(seed ^ NETWORK_SEED);
        let text = three_hosts_text(subject, &mut random);
        let (timing, rings) = text.find("[timing]").zip(text.find("[rings]")).expect("it has both sections");
        let text = [&text[..timing], &text[rings..]].concat().replace("\"512B\"", "\"1472B\"");
        let (mut plan, fault) = (Self::with_text(subject, seed, |_| text), zones::plan_fault(&mut random));
        plan.configuration.standby = Standby::Echo;
        // What the supervisors' real log takes with the default timeouts is at most twice this.
        plan.raft.election = Nanos::SECOND;
        plan.raft.loss = 0;
        Self {
            clients: HOSTS,
            // They trade until the fault is over.
            requests: u32::MAX,
            think_time: Nanos::from_millis(30),
            fault_period: fault.at.saturating_add(fault.lasts),
            extra_faults: vec![fault],
            has_network_faults: true,
            ..plan
        }
    }

    /// Three hosts, of which an operator gives one up. That one returns at any time.
    ///
    /// # Panics
    /// If the cluster's configuration is refused, which is a bug of the simulator.
    #[must_use]
    pub fn recovery(subject: Subject, seed: u64) -> Self {
        let mut random = Random::new(seed ^ RECOVERY_SEED);
        let text = three_hosts_text(subject, &mut random);
        let mut plan = Self::with_text(subject, seed, |_| text);
        // The engines' heartbeats would otherwise take most of a run's time.
        let timing = &mut plan.configuration.timing;
        (timing.beat, timing.takeover) = (Nanos::from_millis(8), Nanos::from_millis(20));
        (timing.lead, timing.heartbeat) = (Nanos::from_millis(8), Nanos::from_millis(10));
        let (scenario, extra_faults, fault_period) =
            Scenario::plan(plan.configuration.timing.failover, &mut random);
        let requests = 50;
        Self {
            clients: HOSTS,
            requests,
            think_time: Nanos(fault_period.0 / u64::from(requests)),
            fault_period,
            extra_faults,
            recovery: Some(scenario),
            ..plan
        }
    }

    /// The plan of a seed in which the operator removes voters and returns them, if there are several.
    ///
    /// # Panics
    /// If the cluster's configuration is refused, which is a bug of the simulator.
    #[must_use]
    pub fn removals(subject: Subject, seed: u64) -> Self {
        let plan = Self::ordinary(subject, seed);
        let removes_loggers = plan.configuration.loggers().len() > 1;
        Self { removes_loggers, instructions: 6 * (1 + seed % 4), ..plan }
    }

    /// The plan of a seed, with a change to its configuration file.
    pub fn with_text(subject: Subject, seed: u64, change: impl FnOnce(String) -> String) -> Self {
        let mut random = Random::new(seed);
        let loggers = *random.pick(&[1, 3, 3, 3, 3, 3, 3, 3, 5, 5]);
        let supervisors = *random.pick(&[1, 3, 3, 3]);
        let gateways = *random.pick(&[1, 2, 2]);
        let durability = *random.pick(&[Durability::Written, Durability::Written, Durability::Synced]);
        let clients = random.between(2, 4) as usize; // at most 4
        let requests = 1_000 / clients as u32 + random.between(20, 120) as u32; // both far below 2^32
        let fault_period = random.time(Nanos::from_millis(700), Nanos::from_millis(2_000));
        let think_time = Nanos(fault_period.0 / u64::from(requests));
        let bad = *random.pick(&[0, 1, 5, 30]);
        let quality = Quality {
            delay: random.time(Nanos::from_micros(5), Nanos::from_micros(60)),
            jitter: random.time(Nanos::from_micros(2), Nanos::from_micros(60)),
            loss: bad,
            heartbeat_loss: 0,
            duplicate: bad / 2,
            late: bad / 2,
            max_lateness: Nanos::from_millis(random.between(1, 20)),
            refuse: bad / 5,
            queue: *random.pick(&[64, 512, 4_096]),
        };
        let mut text =
            configuration_text(subject, loggers, supervisors, gateways, clients, durability, &mut random);
        let mut engine_random = Random::new(seed ^ ENGINE_SEED);
        if engine_random.per_mille(300) {
            text += "[[node]]\nname = \"engine-3\"\nid = 30\nrole = \"engine\"\naddress = \"10.0.0.30:2000\"\nmode = \"warm\"\n";
        }
        let mut configuration =
            Configuration::parse_for(subject.dialect, Path::new("simulated.toml"), &change(text))
                .unwrap_or_else(|error| panic!("the simulator's configuration is refused: {error}"));
        if engine_random.per_mille(300) {
            configuration.standby = Standby::Muted;
        }
        // The setting has an effect only in plans whose nodes share processes.
        configuration.local_events = engine_random.per_mille(850);
        let mut snapshot_random = Random::new(seed ^ SNAPSHOT_SEED);
        // More often than a configuration file may ask for: runs are short.
        let never = snapshot_random.per_mille(100);
        configuration.snapshot.commands = if never { 0 } else { snapshot_random.between(50, 400) };
        configuration.snapshot.keep = snapshot_random.between(1, 3) as usize; // at most 3
        Self {
            seed,
            configuration,
            quality,
            raft: RaftTiming {
                hop: Nanos::from_micros(random.between(100, 1_500)),
                jitter: Nanos::from_micros(random.between(50, 1_500)),
                election: Nanos::from_millis(random.between(50, 150)),
                loss: *random.pick(&[0, 20, 100]),
            },
            disks: DiskTiming {
                every: Nanos::from_millis(*random.pick(&[1, 10])),
                sync: Nanos::from_micros(random.between(50, 500)),
                jitter: Nanos::from_micros(random.between(10, 1_000)),
            },
            clients,
            requests,
            think_time,
            fault_period,
            fault_count: random.between(3, 8) as usize, // at most 8
            poison: 0,
            instructions: 0,
            instructions_at_once: 1,
            archives: Random::new(seed ^ ARCHIVE_SEED).per_mille(600),
            extra_faults: Vec::new(),
            hide_losses: false,
            followers_ask_loggers: true,
            has_host_faults: false,
            has_network_faults: false,
            recovery: None,
            has_makers: false,
            has_floods: false,
            has_long_batches: false,
            has_greedy_member: false,
            has_contracts: false,
            lookups: None,
            removes_loggers: false,
            random: random.fork(),
            snapshot_random,
        }
    }
}

/// The configuration file of three hosts, each with one process that has a node of every role.
fn three_hosts_text(subject: Subject, random: &mut Random) -> String {
    let mut text = configuration_text(subject, HOSTS, HOSTS, HOSTS, HOSTS, Durability::Synced, random);
    text = text.replace("name = \"logger-3\"\n", "name = \"logger-3\"\nevents = false\n");
    text += "[[node]]\nname = \"engine-3\"\nid = 30\nrole = \"engine\"\naddress = \"10.0.0.30:2000\"\nmode = \"warm\"\n";
    text += "[[node]]\nname = \"sequencer-3\"\nid = 31\nrole = \"sequencer\"\naddress = \"10.0.0.31:2000\"\ncommands = \"10.0.0.31:2001\"\n";
    for host in 1..=HOSTS {
        let nodes =
            ["sequencer", "engine", "logger", "gateway", "supervisor"].map(|role| format!("{role}-{host}"));
        // Writing to a string does not fail.
        let _ = writeln!(text, "[[process]]\nname = \"host-{host}\"\nnodes = {nodes:?}");
    }
    text
}

/// The configuration file of the cluster. Every node has a host of its own.
pub fn configuration_text(
    subject: Subject,
    loggers: usize,
    supervisors: usize,
    gateways: usize,
    clients: usize,
    durability: Durability,
    random: &mut Random,
) -> String {
    let durability = match durability {
        Durability::Written => "written",
        Durability::Synced => "synced",
    };
    let uncommitted = random.pick(&[48, 200, 500]);
    let reorder = random.pick(&[512, 1_024]);
    let failover = random.between(40, 120);
    let beat = random.between(200, 2_000);
    let takeover = beat * random.between(2, 6);
    let application =
        subject.dialect.schema.name().map_or_else(String::new, |name| format!("application = {name:?}"));
    let compact_events = !beat.is_multiple_of(4);
    let mut text = format!(
        r#"
[cluster]
name = "simulated"
tag = "SIM"
data = "nowhere"
compact_events = {compact_events}
{application}

[network]
max_datagram = "{datagram}B"

[streams]
sequenced = "239.255.0.1:1001"
events = "239.255.0.2:1002"
status = "239.255.0.3:1003"
acks = "239.255.0.4:1004"
control = "239.255.0.5:1005"
engines = "239.255.0.6:1006"

[timing]
heartbeat = "{heartbeat}ms"
tick = "100ms"
status = "500ms"
repair_after = "200us"
repair_retry = "2ms"
lead = "{lead}ms"
beat = "{beat}us"
takeover = "{takeover}us"
failover = "{failover}ms"
grant = "{grant}ms"
election = "100ms"

[rings]
sequenced = 1024
events = 2048
commands = {commands}
engine = {engine}
reorder = {reorder}
uncommitted = {uncommitted}

[log]
durability = "{durability}"

"#,
        datagram = if beat.is_multiple_of(4) { 512 } else { 1_472 },
        heartbeat = random.between(4, 10),
        lead = random.between(3, 8),
        grant = random.between(10, 30),
        commands = random.pick(&[64, 256]),
        engine = random.pick(&[512, 1_024]),
    );
    let roles = [
        ("sequencer", 2),
        ("engine", 2),
        ("logger", loggers),
        ("gateway", gateways),
        ("supervisor", supervisors),
    ];
    let mut id = 0;
    for (role, count) in roles {
        for n in 1..=count {
            id += 1;
            // Writing to a string does not fail.
            let _ = writeln!(
                text,
                "[[node]]\nname = \"{role}-{n}\"\nid = {id}\nrole = \"{role}\"\naddress = \"10.0.0.{id}:2000\""
            );
            let _ = match role {
                "sequencer" => writeln!(text, "commands = \"10.0.0.{id}:2001\""),
                "engine" => writeln!(text, "mode = \"{}\"", if n == 1 { "hot" } else { "warm" }),
                "gateway" => writeln!(text, "fix = \"10.0.0.{id}:2002\""),
                _ => Ok(()),
            };
        }
    }
    text += &(subject.sections)(clients, random);
    text
}

//! Validates the raw configuration. Nodes, the network and some other tables have modules of their own.

use super::Standby;
use super::archive::archive;
use super::network::network;
use super::nodes::nodes;
use super::operators::operators;
use super::processes::processes;
use super::raw;
use super::reports::reports;
use super::source::SourceFile;
use super::web::web;
use super::{
    Configuration, ConfigurationError, Dialect, Faults, Fix, Log, Relay, Snapshot, Streams, Timing, Tls,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use toml::Spanned;
use wire::Nanos;

/// The minimum `failover` timeout, in sequencer heartbeat intervals.
const HEARTBEATS_BEFORE_FAILOVER: u64 = 4;
/// The minimum `takeover` timeout, in hot engine heartbeat intervals.
const HEARTBEATS_BEFORE_TAKEOVER: u64 = 2;
/// The defaults for the hot engine's heartbeat interval (`timing.beat`) and for how long it may be silent
/// before its successor takes over (`timing.takeover`). They depend on whether `engine.standby` is "muted" or
/// "echo".
const MUTED_BEAT: Nanos = Nanos::from_millis(2);
const MUTED_TAKEOVER: Nanos = Nanos::from_millis(10);
const ECHO_BEAT: Nanos = Nanos::from_millis(20);
const ECHO_TAKEOVER: Nanos = Nanos::from_millis(100);

/// The minimum number of commands between snapshots. A floor is needed because each snapshot is itself
/// triggered by a command.
const MIN_SNAPSHOT_COMMANDS: u64 = 100;
/// The maximum number of snapshots that a node keeps, so that their list fits in one message.
const MAX_SNAPSHOTS: usize = 64;

/// The default `max_connections`. The exchange adds the number of its sessions.
const DEFAULT_CONNECTIONS: usize = 1_024;
/// Limits of `max_logon`, in bytes.
const LOGON_BYTES: std::ops::RangeInclusive<u64> = 512..=1 << 20;
/// The highest `max_before_logon`, in bytes.
const MAX_BEFORE_LOGON_BYTES: u64 = 16 << 20;
/// The minimum `max_unsent`, in bytes. A burst of reports can queue this much even for a fast client.
const MIN_UNSENT_BYTES: u64 = 64 << 10;
/// Limits of `failed_logon_wait`, in nanoseconds. A client that mistyped its password waits this long.
const FAILED_LOGON_WAIT_NS: std::ops::RangeInclusive<u64> = Nanos::SECOND.0..=3_600 * Nanos::SECOND.0;

pub(super) fn configuration(
    dialect: Dialect,
    source: &SourceFile<'_>,
) -> Result<Configuration, ConfigurationError> {
    let file: raw::File = source.keys()?;
    check_application(source, &file, dialect.schema.name())?;
    let tag = tag(source, &file.cluster.tag)?;
    let name = name(source, &file.cluster.name)?;
    let streams = streams(source, &file.streams)?;
    let rings = super::rings::validate(source, &file.rings)?;
    let timing = timing(source, &file.timing, file.engine.standby)?;
    let (nodes, host_names) = nodes(source, &file)?;
    let loggers_without_events = super::event_journals::loggers_without(source, &file)?;
    let processes = processes(source, &file, &nodes)?;
    let network = network(source, &file, &nodes)?;
    let reachability = super::reachability::reachability(source, &file, &nodes)?;
    if file.log.segment.0 < 1 << 16 || !file.log.segment.0.is_multiple_of(4_096) {
        return Err(
            source.error_near("segment", "a log segment must be a multiple of 4 KiB and at least 64KiB")
        );
    }
    let data = source.resolve(&file.cluster.data);
    let faults = Faults {
        drop: file.faults.drop.0,
        duplicate: file.faults.duplicate.0,
        reorder: file.faults.reorder.0,
        seed: file.faults.seed,
    };
    if faults.drop > 500 {
        return Err(
            source.error_near("drop", "more than 50% of dropped datagrams leaves no network to repair")
        );
    }
    let mut configuration = Configuration {
        path: source.path.to_owned(),
        name,
        tag,
        data,
        compact_events: file.cluster.compact_events,
        prefault: file.threads.prefault,
        local_events: file.cluster.local_events,
        network,
        streams,
        timing,
        rings,
        log: Log {
            durability: file.log.durability,
            segment: file.log.segment.0,
            sync_every: file.log.sync_every.0,
            retain: file.log.retain,
            scrub_rate: file.log.scrub_rate.0,
        },
        snapshot: snapshot(source, &file.snapshot)?,
        archive: archive(source, &file)?,
        backup: super::archive::backup(source, &file)?,
        standby: file.engine.standby,
        divergence: file.engine.divergence,
        fix: fix(source, &file.fix)?,
        reports: reports(source, &file)?,
        web: web(source, &file)?,
        faults,
        relay: file.relay.as_ref().map(|relay| Relay {
            to: relay.to.to_string(),
            name: relay.name.clone(),
            certificate: source.resolve(&relay.certificate),
            key: source.resolve(&relay.key),
            authority: source.resolve(&relay.authority),
        }),
        operators: operators(source, &file)?,
        admits_everyone: file.operators.open,
        exceptions: super::Exceptions::load(source.path)?,
        nodes,
        processes,
        processes_with_any_threads: (file.process.iter().map(|entry| entry.get_ref()))
            .filter(|process| process.nodes.is_some())
            .map(|process| process.name.clone())
            .collect(),
        loggers_without_events,
        host_names,
        reachability,
        dialect,
        application: Arc::new(()),
    };
    // Running supervisors reload this setting, so their refusal to start without operators does not cover it.
    configuration.admits_everyone &= configuration.is_on_loopback();
    Ok(configuration)
}

/// Checks that the configuration is for this program's application. Otherwise the program would treat the
/// data files as another cluster's, without pointing to the real cause.
fn check_application(
    source: &SourceFile<'_>,
    file: &raw::File,
    own: Option<&str>,
) -> Result<(), ConfigurationError> {
    let named = file.cluster.application.as_deref();
    if named != own {
        let text = |name: Option<&str>| name.map_or("the exchange".to_owned(), |name| format!("\"{name}\""));
        let reason = format!(
            "this cluster runs {}, and this program is {}: use the other program, or correct cluster.application",
            text(named),
            text(own)
        );
        return Err(source.error_in("cluster", "application", reason));
    }
    let of_exchange = [
        ("[calendar]", file.calendar.is_some()),
        ("[customers]", file.customers.is_some()),
        ("[[currency]]", !file.currency.is_empty()),
        ("[[participant]]", !file.participant.is_empty()),
        ("[[account]]", !file.account.is_empty()),
        ("[[session]]", !file.session.is_empty()),
        ("[[instrument]]", !file.instrument.is_empty()),
    ];
    match of_exchange.into_iter().find(|(_, is_there)| *is_there && own.is_some()) {
        Some((key, _)) => Err(source.error_near(key, format!("only an exchange has {key}: remove it"))),
        None => Ok(()),
    }
}

pub(super) fn bytes(size: u64) -> usize {
    usize::try_from(size).unwrap_or(usize::MAX)
}

fn tag(source: &SourceFile<'_>, tag: &Spanned<String>) -> Result<[u8; 3], ConfigurationError> {
    let text = tag.get_ref().as_bytes();
    match <[u8; 3]>::try_from(text) {
        Ok(tag) if tag.iter().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit()) => Ok(tag),
        _ => Err(source.error_at(tag, "the tag must be three upper-case letters or digits, as in \"DEM\"")),
    }
}

fn name(source: &SourceFile<'_>, name: &Spanned<String>) -> Result<String, ConfigurationError> {
    if name.get_ref().is_empty() || name.get_ref().len() > 64 {
        return Err(source
            .error_at(name, "the cluster's name must have 1 to 64 characters (bytes, if it is not ASCII)"));
    }
    Ok(name.get_ref().clone())
}

fn streams(source: &SourceFile<'_>, streams: &raw::Streams) -> Result<Streams, ConfigurationError> {
    let mut taken = BTreeSet::new();
    let raw::Streams { sequenced, events, acks, control, engines, status } = streams;
    for group in [sequenced, events, acks, control, engines, status] {
        let address = *group.get_ref();
        if !address.ip().is_multicast() || address.port() == 0 {
            let reason =
                format!("{address} is not a multicast group: use 224.0.0.0 to 239.255.255.255 and a port");
            return Err(source.error_at(group, reason));
        }
        if !taken.insert(address) {
            return Err(source
                .error_at(group, format!("{address} carries another stream already: each needs its own")));
        }
    }
    Ok(Streams {
        sequenced: *sequenced.get_ref(),
        events: *events.get_ref(),
        acks: *acks.get_ref(),
        control: *control.get_ref(),
        engines: *engines.get_ref(),
        status: *status.get_ref(),
    })
}

/// Returns the hot engine's heartbeat interval (`beat`) and the silence after which its successor takes over
/// (`takeover`), with defaults applied. In echo mode the successor already publishes every event, so clients
/// never wait for a takeover. The default timeout can then be long enough to tolerate a busy host.
fn engine_timing(timing: &raw::Timing, standby: Standby) -> (Nanos, Nanos) {
    let takeover = match standby {
        Standby::Muted => MUTED_TAKEOVER,
        // Stay below the failover timeout, so that the successor takes over before the supervisors intervene.
        Standby::Echo => Nanos(timing.failover.0.0 / 5 * 2).clamp(MUTED_TAKEOVER, ECHO_TAKEOVER),
    };
    let takeover = timing.takeover.map_or(takeover, |given| given.0);
    let beat = match standby {
        Standby::Muted => MUTED_BEAT,
        Standby::Echo => Nanos(takeover.0 / 5).clamp(MUTED_BEAT, ECHO_BEAT),
    };
    (timing.beat.map_or(beat, |given| given.0), takeover)
}

fn timing(
    source: &SourceFile<'_>,
    timing: &raw::Timing,
    standby: Standby,
) -> Result<Timing, ConfigurationError> {
    let (beat, takeover) = engine_timing(timing, standby);
    let named = [
        ("heartbeat", timing.heartbeat.0, Nanos::from_micros(50)),
        ("tick", timing.tick.0, Nanos::MILLI),
        ("status", timing.status.0, Nanos::from_millis(10)),
        ("repair_after", timing.repair_after.0, Nanos(0)),
        ("repair_retry", timing.repair_retry.0, Nanos::from_micros(50)),
        ("lead", timing.lead.0, Nanos::from_micros(50)),
        ("beat", beat, Nanos::from_micros(20)),
        ("takeover", takeover, Nanos::from_micros(50)),
        ("failover", timing.failover.0, Nanos::MILLI),
        ("grant", timing.grant.0, Nanos::MILLI),
        ("election", timing.election.0, Nanos::from_millis(10)),
    ];
    for (name, value, least) in named {
        if value < least || value > Nanos(60_000_000_000) {
            let reason = format!("timing \"{name}\" must be between {}us and 60s", least.0 / 1_000);
            return Err(source.error_in("timing", name, reason));
        }
    }
    for (name, value) in [("lead", timing.lead.0), ("heartbeat", timing.heartbeat.0)] {
        if timing.failover.0.0 < value.0.saturating_mul(HEARTBEATS_BEFORE_FAILOVER) {
            let reason = format!(
                "failover must be at least {HEARTBEATS_BEFORE_FAILOVER} times {name}, or a few lost datagrams depose \
                 a healthy sequencer"
            );
            return Err(source.error_in("timing", "failover", reason));
        }
    }
    if takeover.0 < beat.0.saturating_mul(HEARTBEATS_BEFORE_TAKEOVER) {
        let reason = format!(
            "takeover must be at least {HEARTBEATS_BEFORE_TAKEOVER} times beat, or the standby engine takes over between two \
             heartbeats of a healthy one"
        );
        return Err(source.error_in("timing", "takeover", reason));
    }
    if timing.takeover_backoff == 0 {
        let reason =
            "takeover_backoff must be 1 or more: with 1 the successor never waits longer than takeover";
        return Err(source.error_in("timing", "takeover_backoff", reason.to_owned()));
    }
    Ok(Timing {
        heartbeat: timing.heartbeat.0,
        tick: timing.tick.0,
        status: timing.status.0,
        repair_after: timing.repair_after.0,
        repair_retry: timing.repair_retry.0,
        lead: timing.lead.0,
        beat,
        takeover,
        takeover_backoff: timing.takeover_backoff,
        failover: timing.failover.0,
        grant: timing.grant.0,
        election: timing.election.0,
        max_order_age: max_order_age(source, timing)?,
    })
}

fn max_order_age(source: &SourceFile<'_>, timing: &raw::Timing) -> Result<Nanos, ConfigurationError> {
    // By default, an order survives a change of leader even if several attempts are needed.
    let default = Nanos(timing.failover.0.0.saturating_mul(4)).saturating_add(Nanos::SECOND);
    let limit = timing.max_order_age.map_or(default, |given| given.0);
    if limit < Nanos::from_millis(10) {
        let reason = "max_order_age must be at least 10ms, because ages are measured in milliseconds";
        return Err(source.error_in("timing", "max_order_age", reason));
    }
    Ok(limit)
}

fn snapshot(source: &SourceFile<'_>, snapshot: &raw::Snapshot) -> Result<Snapshot, ConfigurationError> {
    let raw::Snapshot { commands, every, keep, followers } = *snapshot;
    if commands != 0 && commands < MIN_SNAPSHOT_COMMANDS {
        let reason =
            format!("commands must be 0 (never for their number) or at least {MIN_SNAPSHOT_COMMANDS}");
        return Err(source.error_in("snapshot", "commands", reason));
    }
    if every.0 != Nanos(0) && every.0 < Nanos::SECOND {
        return Err(source.error_in(
            "snapshot",
            "every",
            "every must be 0s (never for the time) or at least 1s",
        ));
    }
    if !(1..=MAX_SNAPSHOTS).contains(&keep) {
        let reason = format!("keep must be between 1 and {MAX_SNAPSHOTS}, not {keep}");
        return Err(source.error_in("snapshot", "keep", reason));
    }
    if followers.0 < Nanos::SECOND {
        return Err(source.error_in("snapshot", "followers", "followers must be at least 1s"));
    }
    Ok(Snapshot { commands, every: every.0, keep, followers: followers.0 })
}

fn fix(source: &SourceFile<'_>, fix: &raw::Fix) -> Result<Fix, ConfigurationError> {
    if !is_comp_id(&fix.comp_id) {
        return Err(source.error_near("comp_id", COMP_ID_RULE));
    }
    if fix.heartbeat_min.0 < Nanos::SECOND || fix.heartbeat_max.0 < fix.heartbeat_min.0 {
        return Err(
            source.error_near("heartbeat_m", "heartbeat_min must be at least 1s and not above heartbeat_max")
        );
    }
    if !LOGON_BYTES.contains(&fix.max_logon.0) || fix.max_before_logon.0 < fix.max_logon.0 {
        let reason = "max_logon must lie between 512B and 1MiB, and not above max_before_logon";
        return Err(source.error_in("fix", "max_logon", reason));
    }
    if fix.max_before_logon.0 > MAX_BEFORE_LOGON_BYTES {
        let reason = "max_before_logon must not be above 16MiB: every unauthenticated connection may take as much memory";
        return Err(source.error_in("fix", "max_before_logon", reason));
    }
    if fix.max_unsent.0 < MIN_UNSENT_BYTES {
        let reason = "max_unsent must be at least 64KiB, or a burst of reports logs out clients that read as fast as they can";
        return Err(source.error_in("fix", "max_unsent", reason));
    }
    if fix.max_strangers == 0 || fix.max_per_address == Some(0) {
        let reason = "max_strangers and max_per_address must be at least 1, or no client can log on";
        return Err(source.error_in("fix", "max_", reason));
    }
    if !FAILED_LOGON_WAIT_NS.contains(&fix.failed_logon_wait.0.0) {
        let reason = "failed_logon_wait must lie between 1s and 1h";
        return Err(source.error_in("fix", "failed_logon_wait", reason));
    }
    Ok(Fix {
        comp_id: fix.comp_id.clone(),
        heartbeat_min: fix.heartbeat_min.0,
        heartbeat_max: fix.heartbeat_max.0,
        logon_timeout: fix.logon_timeout.0,
        resend_messages: fix.resend_messages.max(1),
        resend_bytes: bytes(fix.resend_bytes.0).max(4_096),
        max_connections: fix.max_connections.unwrap_or(DEFAULT_CONNECTIONS).max(1),
        max_per_address: fix.max_per_address,
        proxies: fix.proxies.clone(),
        max_strangers: fix.max_strangers,
        max_logon: bytes(fix.max_logon.0),
        max_before_logon: bytes(fix.max_before_logon.0),
        max_unsent: bytes(fix.max_unsent.0),
        failed_logons: fix.failed_logons,
        failed_logon_wait: fix.failed_logon_wait.0,
        tls: fix.tls.as_ref().map(|entry| tls(source, entry)).transpose()?,
        credentials: fix.credentials.as_ref().map(|file| source.resolve(file)),
    })
}

pub(super) fn tls(source: &SourceFile<'_>, entry: &Spanned<raw::Tls>) -> Result<Tls, ConfigurationError> {
    let raw = entry.get_ref();
    if raw.client_certificate.is_some() && raw.client_ca.is_none() {
        let reason = "client_certificate needs client_ca: the authorities whose certificates count";
        return Err(source.error_at(entry, reason));
    }
    Ok(Tls {
        certificate: source.resolve(&raw.certificate),
        key: source.resolve(&raw.key),
        client_ca: raw.client_ca.as_ref().map(|file| source.resolve(file)),
        client_required: raw.wants_certificates(),
    })
}

/// The rule that [`is_comp_id`] checks, for error messages.
pub const COMP_ID_RULE: &str =
    "a CompID must have 1 to 32 printable ASCII characters and no blank, \"=\" or \"|\"";

/// Whether `text` is a valid CompID.
#[must_use]
pub fn is_comp_id(text: &str) -> bool {
    (1..=32).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_graphic() && b != b'=' && b != b'|')
}

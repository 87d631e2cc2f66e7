//! The node's last status as metrics.

use super::probe::Probe;
use cluster::EngineMode;
use cluster::status::{Detail, Status, Traffic};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The metrics of the node's last status and of its health.
#[derive(Debug)]
pub(super) struct StatusCollector {
    pub(super) probe: Arc<Probe>,
    pub(super) is_engine: bool,
}

/// Encodes single metrics.
struct MetricEncoder<'a>(DescriptorEncoder<'a>);

impl MetricEncoder<'_> {
    fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let metric = ConstCounter::new(value);
        metric.encode(self.0.encode_descriptor(name, help, None, metric.metric_type())?)
    }

    fn gauge(&mut self, name: &str, help: &str, value: impl Into<u64>) -> fmt::Result {
        let metric = ConstGauge::new(value.into());
        metric.encode(self.0.encode_descriptor(name, help, None, metric.metric_type())?)
    }

    /// Encodes a gauge family with one value per limit, labelled with the limit's name.
    fn limits<'a>(
        &mut self,
        name: &str,
        help: &str,
        values: impl Iterator<Item = (&'a str, u32)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for (limit, value) in values {
            ConstGauge::new(u64::from(value)).encode(family.encode_family(&[("limit", limit)])?)?;
        }
        Ok(())
    }

    fn seconds(&mut self, name: &str, help: &str, value: f64) -> fmt::Result {
        let metric = ConstGauge::new(value);
        metric.encode(self.0.encode_descriptor(name, help, None, metric.metric_type())?)
    }
}

impl Collector for StatusCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut metrics = MetricEncoder(encoder);
        metrics.gauge(
            "lockstep_ready",
            "1 while the node can do its work, as /readyz says; 0 otherwise.",
            self.probe.readiness().is_ok(),
        )?;
        if let Some(slowest) = self.probe.slowest_thread() {
            metrics.seconds(
                "lockstep_duty_cycle_age_seconds",
                "Time since the slowest of the node's working threads began its last cycle: far below a second while it is healthy.",
                slowest.age.0 as f64 / 1e9,
            )?;
        }
        metrics.counter(
            "lockstep_takeovers",
            "How often this process became the leader (sequencer, supervisor) or the hot engine.",
            self.probe.health.takeovers(),
        )?;
        metrics.gauge(
            "lockstep_problems",
            "What keeps the node from its work though it runs: /readyz and `lockstep status` name it.",
            self.probe.health.problems().len() as u64,
        )?;
        if let Some(votes) = self.probe.health.votes() {
            metrics.gauge(
                "lockstep_logger_votes",
                "1 if this logger votes in its present incarnation; 0 while it catches up, or if another incarnation of it does.",
                votes,
            )?;
        }
        self.clocks(&mut metrics)?;

        metrics.gauge(
            "lockstep_archive_failing",
            "1 while old files cannot be moved to the archive: the log says why.",
            self.probe.health.is_archive_failing(),
        )?;
        metrics.gauge(
            "lockstep_reload_failing",
            "1 while changed operators, passwords or certificates cannot be reloaded: the log says why.",
            self.probe.health.is_reload_failing(),
        )?;
        if self.is_engine {
            self.engine_faults(&mut metrics)?;
            self.engine_limits(&mut metrics)?;
        }
        match self.probe.status() {
            Some(status) => common(&mut metrics, &status).and_then(|()| of_role(&mut metrics, &status)),
            None => Ok(()),
        }
    }
}

impl StatusCollector {
    fn clocks(&self, metrics: &mut MetricEncoder<'_>) -> fmt::Result {
        let health = self.probe.health;
        if let Some(offset) = health.clock_offset() {
            let help = "By how much this host's clock is ahead of a majority of the loggers' hosts. Absent while they agree on no time.";
            metrics.seconds("lockstep_clock_offset_seconds", help, offset.seconds())?;
        }
        if let Some(step) = health.clock_step() {
            let help = "A step of this host's clock that no majority has confirmed, and that the process has not adopted.";
            metrics.seconds("lockstep_clock_step_seconds", help, step.seconds())?;
        }
        if self.probe.status().is_some_and(|status| matches!(status.detail, Detail::Sequencer { .. })) {
            let help = "By how much the log's last time stamp is ahead of the present, at the leader: see `lockstep reset-time`.";
            metrics.seconds(
                "lockstep_sequencer_log_ahead_seconds",
                help,
                health.log_ahead().0 as f64 / 1e9,
            )?;
            let help = "1 at the leader while the cluster is closed after a restore or an accepted loss: see `lockstep open`.";
            metrics.gauge(
                "lockstep_sequencer_cluster_closed",
                help,
                health.is_cluster_closed.load(Ordering::Relaxed),
            )?;
        }
        Ok(())
    }

    /// Encodes the metrics for faults that do not stop an engine: an incomplete upgrade, a failed snapshot,
    /// panics and lost timers.
    fn engine_faults(&self, metrics: &mut MetricEncoder<'_>) -> fmt::Result {
        metrics.gauge(
            "lockstep_engine_upgrade_incomplete",
            "1 while this engine knows newer rules than the active ones. `lockstep status` names the command that activates them.",
            self.probe.health.is_upgrade_incomplete.load(Ordering::Relaxed),
        )?;
        metrics.gauge(
            "lockstep_engine_snapshot_failing",
            "1 if this engine could not write its last snapshot, or could not read it back: `lockstep status` says why.",
            self.probe.health.is_snapshot_failing.load(Ordering::Relaxed),
        )?;
        metrics.counter(
            "lockstep_engine_panics",
            "A service's requests and timers that panicked, since this engine loaded its state. Each pauses the engine for a rollback.",
            self.probe.health.panics.load(Ordering::Relaxed),
        )?;
        metrics.counter(
            "lockstep_engine_lost_timers",
            "A service's timers that panicked or were quarantined, since this engine loaded its state.",
            self.probe.health.lost_timers.load(Ordering::Relaxed),
        )
    }

    /// Encodes an engine's limits and their utilization.
    fn engine_limits(&self, metrics: &mut MetricEncoder<'_>) -> fmt::Result {
        let limits = self.probe.health.limits();
        let value_of = |name: &str| limits.iter().find(|limit| limit.name == name).map(|limit| limit.value);
        metrics.limits(
            "lockstep_engine_limit_used",
            "How much of each limit is used. Where it is for numbers: one more than the highest number in use. Trades are kept up to their limit.",
            limits.iter().map(|limit| (&*limit.name, limit.used)),
        )?;
        metrics.limits(
            "lockstep_engine_limit",
            "The limits of the exchange, by their names in the section [engine]. `lockstep raise-limit` raises them.",
            limits.iter().map(|limit| (&*limit.name, limit.value)),
        )?;
        metrics.gauge(
            "lockstep_engine_unpaid_debts",
            "Balances that a bust or correction has left below zero, and that still are.",
            self.probe.health.unpaid_debts.load(Ordering::Relaxed),
        )?;
        metrics.gauge(
            "lockstep_engine_client_order_ids",
            "Client order ids that need capacity: under rules 3 those of open orders, before all of the trading day.",
            self.probe.health.client_order_ids(),
        )?;
        if let Some(limit) = value_of("names") {
            metrics.gauge(
                "lockstep_engine_client_order_ids_limit",
                "How many there may be (`engine.names`): above it, requests are rejected.",
                limit,
            )?;
        }
        if let Some(limit) = value_of("resting_orders") {
            metrics.gauge(
                "lockstep_engine_resting_orders_limit",
                "How many orders may rest (`engine.resting_orders`): above it, new ones are rejected.",
                limit,
            )?;
        }
        Ok(())
    }
}

fn common(metrics: &mut MetricEncoder<'_>, status: &Status) -> fmt::Result {
    let Traffic { datagrams, delivered, duplicates, repaired, unusable } = status.traffic;
    metrics.gauge(
        "lockstep_epoch",
        "The epoch that the node follows: one more with every change of sequencers.",
        status.epoch.0,
    )?;
    metrics.gauge(
        "lockstep_position",
        "The last number of the sequenced stream that the node has stamped, executed, written or seen.",
        status.position.seq.0,
    )?;
    metrics.gauge(
        "lockstep_lag_messages",
        "Messages of its streams that are known to exist and have not come, or wait to be executed.",
        status.lag,
    )?;
    metrics.counter(
        "lockstep_datagrams_received",
        "Datagrams received by the streams that the node follows.",
        datagrams,
    )?;
    metrics.counter(
        "lockstep_datagrams_unusable",
        "Datagrams that were damaged, or of a session that the node does not follow.",
        unusable,
    )?;
    metrics.counter(
        "lockstep_messages_delivered",
        "Messages taken from the streams, in order.",
        delivered,
    )?;
    metrics.counter(
        "lockstep_messages_duplicate",
        "Messages that came again and were dropped.",
        duplicates,
    )?;
    metrics.counter(
        "lockstep_messages_missed",
        "Messages that were lost or late, and were requested again: lost in the network or in a full socket buffer.",
        repaired,
    )
}

fn of_role(metrics: &mut MetricEncoder<'_>, status: &Status) -> fmt::Result {
    match &status.detail {
        Detail::Sequencer { leads, hears_leader: _, committed, lanes, refused, closed_lanes, waits } => {
            metrics.gauge(
                "lockstep_sequencer_leading",
                "1 if this sequencer stamps; 0 if it stands by.",
                *leads,
            )?;
            metrics.gauge(
                "lockstep_sequencer_committed_position",
                "The last number that a majority of the loggers holds, as far as this sequencer knows.",
                committed.0,
            )?;
            metrics.gauge(
                "lockstep_sequencer_gateways",
                "Gateways whose commands this sequencer takes.",
                *lanes,
            )?;
            metrics.counter(
                "lockstep_sequencer_packets_refused",
                "Packets of gateways that are not configured, or of an incarnation that has ended.",
                *refused,
            )?;
            metrics.counter(
                "lockstep_sequencer_lanes_closed",
                "Gateways that were closed because they broke the protocol: a defect, see the log.",
                u64::from(*closed_lanes),
            )?;
            metrics.counter(
                "lockstep_sequencer_waits",
                "How often commands had to wait before they were stamped, since the loggers were behind.",
                *waits,
            )
        }
        Detail::Supervisor { leads, knows_leader, waits, disputes, .. } => {
            metrics.gauge(
                "lockstep_supervisor_knows_leader",
                "1 if this supervisor leads or knows one that does; 0: nothing can be decided.",
                *leads || *knows_leader,
            )?;
            metrics.gauge(
                "lockstep_supervisor_leading",
                "1 if this supervisor decides; 0 if it follows another one.",
                *leads,
            )?;
            metrics.gauge(
                "lockstep_supervisor_votes_missing",
                "1 while too few loggers that vote are left, and the cluster waits for them or for an operator.",
                *waits,
            )?;
            metrics.gauge(
                "lockstep_supervisor_dispute_open",
                "1 while two engines differ and it is not decided which one is wrong.",
                disputes.open.is_some(),
            )?;
            metrics.counter(
                "lockstep_supervisor_disputes",
                "Disputes between engines since the cluster was created.",
                disputes.number,
            )
        }
        Detail::Engine {
            mode,
            ready: _,
            stopped,
            term,
            outbound,
            ring_used,
            ring_len,
            resting,
            marks: _,
        } => {
            metrics.gauge(
                "lockstep_engine_hot",
                "1 if the clients get this engine's events; 0 if it stands by.",
                *mode == EngineMode::Hot,
            )?;
            metrics.gauge("lockstep_engine_term", "One more with every change of the hot engine.", term.0)?;
            metrics.gauge(
                "lockstep_engine_stopped",
                "1 if the engine has stopped, since the next command made it panic: see `lockstep quarantine`.",
                stopped.is_some(),
            )?;
            metrics.gauge(
                "lockstep_engine_event_position",
                "The number of the last event that it has computed.",
                outbound.0,
            )?;
            metrics.gauge("lockstep_engine_ring_frames", "Frames that wait to be executed.", *ring_used)?;
            metrics.gauge(
                "lockstep_engine_ring_capacity_frames",
                "The most frames that may wait.",
                *ring_len,
            )?;
            metrics.gauge("lockstep_engine_resting_orders", "Orders that rest in all books.", *resting)
        }
        Detail::Logger { incarnation: _, promised: _, acknowledged, synced, events, segments, bytes } => {
            metrics.gauge(
                "lockstep_logger_acknowledged_position",
                "The last number that this logger has acknowledged; 0 if none in the epoch that it follows.",
                acknowledged.seq.0,
            )?;
            metrics.gauge(
                "lockstep_logger_synced_position",
                "The last number that is known to be on the disk, and survives a power cut.",
                synced.0,
            )?;
            metrics.gauge(
                "lockstep_logger_event_position",
                "The number of the last event in its journal.",
                events.0,
            )?;
            metrics.gauge("lockstep_logger_segments", "Files of the log on the local disk.", *segments)?;
            metrics.gauge(
                "lockstep_logger_log_bytes",
                "Bytes of the log's records on the local disk.",
                *bytes,
            )
        }
        Detail::Gateway { .. } => gateway(metrics, &status.detail),
        Detail::Relay { connected, held, outbound, delay } => {
            metrics.gauge("lockstep_relay_connected", "1 while the other site answers.", *connected)?;
            metrics.gauge(
                "lockstep_relay_held_position",
                "The last number that the other site has on its disk.",
                held.0,
            )?;
            metrics.gauge(
                "lockstep_relay_event_position",
                "The last event that the other site has on its disk.",
                outbound.0,
            )?;
            metrics.gauge(
                "lockstep_relay_delay_microseconds",
                "Recent time from a frame's stamp until the other site had it on its disk.",
                delay.0 / 1_000,
            )
        }
        Detail::Follower { role: _, outbound, current } => {
            metrics.gauge(
                "lockstep_follower_event_position",
                "The number of the last event that it has processed.",
                outbound.0,
            )?;
            metrics.gauge(
                "lockstep_follower_current",
                "1 if it had caught up when it checked last; 0 while it catches up.",
                *current,
            )
        }
    }
}

fn gateway(metrics: &mut MetricEncoder<'_>, detail: &Detail) -> fmt::Result {
    let Detail::Gateway {
        incarnation: _,
        open,
        connections,
        sessions,
        in_flight,
        in_flight_limit,
        unanswered,
        halted,
        overload,
        shed: _,
        outbound,
        committed,
        void,
    } = detail
    else {
        return Ok(());
    };
    metrics.gauge("lockstep_gateway_open", "1 while the gateway takes clients.", *open)?;
    metrics.gauge(
        "lockstep_gateway_connections",
        "Connections of clients, logged on or not.",
        *connections,
    )?;
    metrics.gauge("lockstep_gateway_sessions", "Clients that are logged on.", *sessions)?;
    metrics.gauge(
        "lockstep_gateway_commands_in_flight",
        "Commands sent and not committed yet.",
        *in_flight,
    )?;
    metrics.gauge(
        "lockstep_gateway_commands_in_flight_limit",
        "The most commands that may be sent and not committed yet.",
        *in_flight_limit,
    )?;
    metrics.gauge(
        "lockstep_gateway_requests_unanswered",
        "Requests of clients without an answer yet.",
        *unanswered,
    )?;
    metrics.gauge(
        "lockstep_gateway_halted",
        "1 while new requests are rejected because engines differ.",
        *halted,
    )?;
    metrics.gauge(
        "lockstep_gateway_overloaded",
        "1 while new requests are rejected because the cluster is too busy or has no leader.",
        overload.is_some(),
    )?;
    metrics.gauge(
        "lockstep_gateway_event_position",
        "The number of the last event that it has passed on.",
        outbound.0,
    )?;
    metrics.gauge(
        "lockstep_gateway_committed_position",
        "The last number that a majority of the loggers holds, as far as this gateway knows.",
        committed.0,
    )?;
    metrics.counter(
        "lockstep_gateway_events_void",
        "Events that no client was sent, since the command that caused them was discarded with a change of sequencers.",
        *void,
    )
}

//! Renders the status of a cluster as a human-readable table.

use super::{NodeState, SILENCE_TIMEOUT, StatusBoard};
use crate::columns::align;
use cluster::status::{Detail, Status};
use cluster::{Dispute, Disputes, FencedEngine};
use std::fmt::Write as _;
use wire::{Nanos, NodeId};

impl StatusBoard {
    /// The table of `lockstep status`: a line for each node, then the disputes between engines.
    #[must_use]
    pub fn table(&self, now: Nanos) -> String {
        let header = "NODE\tROLE\tEPOCH\tPOSITION\tLAG\tPER S\tDETAIL".to_owned();
        let rows = self
            .configuration
            .nodes
            .iter()
            .map(|node| format!("{}\t{}\t{}", node.name, node.role, self.cells(node.id, now)));
        let mut table = align([header].into_iter().chain(rows));
        // Writing to a string does not fail, here and below.
        for node in &self.configuration.nodes {
            for warning in self.warnings(node.id) {
                let _ = writeln!(table, "WARNING: {}: {warning}", node.name);
            }
        }
        for notice in self.notices() {
            let _ = writeln!(table, "note: {notice}");
        }
        if let Some(voters) = self.voters() {
            let names =
                |nodes: &[NodeId]| nodes.iter().map(|node| self.name(*node)).collect::<Vec<_>>().join(", ");
            let _ = writeln!(table, "voters: {}; {}", names(&voters.loggers), names(&voters.supervisors));
        }
        if let Some(disputes) = self.disputes() {
            table.push_str(&dispute_lines(disputes, |id| self.name(id)));
        }
        match (self.mismatch, self.agreed()) {
            (Some(found), _) => {
                let _ = writeln!(table, "ENGINES DIFFER: {found}");
            }
            (None, Some(agreed)) => {
                let _ = writeln!(
                    table,
                    "engines agree up to position {} ({} comparisons)",
                    agreed.seq,
                    self.compared()
                );
            }
            (None, None) => table.push_str("engines not compared yet\n"),
        }
        if let Some(closure) = self.closure() {
            let _ = writeln!(table, "CLOSED: the cluster is {closure}. {}", cluster::closure::NEXT_STEP);
        }
        let has_dispute = self.disputes().is_some_and(|it| it.open.is_some() || !it.fenced.is_empty());
        if (has_dispute || self.mismatch.is_some()) && self.configuration.schema().name().is_some() {
            let _ = writeln!(table, "{}", cluster::text::DIVERGENCE_HINT);
        }
        let offsets = self
            .configuration
            .nodes
            .iter()
            .filter_map(|node| Some((node, self.supplement(node.id)?.clock_offset_ms?)));
        if let Some((node, offset)) = offsets.max_by_key(|(_, offset)| offset.unsigned_abs()) {
            let _ = writeln!(table, "largest clock offset: {offset:+} ms at {}", node.name);
        }
        for (peer, error) in &self.incompatible_peers {
            let _ = writeln!(table, "{peer} IS NOT UNDERSTOOD: {error}");
        }
        table
    }

    /// The cells of a node's row, from its epoch on.
    fn cells(&self, node: NodeId, now: Nanos) -> String {
        match (self.failure(node), self.nodes.get(&node)) {
            (Some(failure), _) => format!("\t\t\t\tPROBLEM: {failure}"),
            (None, None) => "\t\t\t\tno report yet".to_owned(),
            (None, Some(known)) if now.since(known.heard_at) > SILENCE_TIMEOUT => {
                let silent = now.since(known.heard_at).0 / Nanos::SECOND.0;
                format!("\t\t\t\tSILENT for {silent} s, last at {}", known.status.position.seq)
            }
            (None, Some(NodeState { status, rate, .. })) => {
                let lag = status.lag.max(self.behind(node).unwrap_or(0));
                let problems: String =
                    self.problems(node).iter().map(|problem| format!("PROBLEM: {problem}; ")).collect();
                let detail = detail(status, |id| self.name(id));
                format!("{}\t{}\t{lag}\t{rate}\t{problems}{detail}", status.epoch, status.position.seq)
            }
        }
    }

    /// The warnings that a node reports: faults that do not stop it from working.
    #[must_use]
    pub fn warnings(&self, node: NodeId) -> Vec<String> {
        self.supplement(node).map_or_else(Vec::new, node::Supplement::warnings)
    }
}

/// The last column: what a node reports for its role.
fn detail(status: &Status, name: impl Fn(NodeId) -> String) -> String {
    let repaired = match status.traffic.repaired {
        0 => String::new(),
        repaired => format!(", {repaired} retransmit requests"),
    };
    match &status.detail {
        Detail::Sequencer { leads: true, committed, lanes, refused, closed_lanes, waits, .. } => format!(
            "leads, committed {committed}, {lanes} gateways, {refused} packets rejected, {closed_lanes} connections closed, had to wait {waits} times{repaired}"
        ),
        Detail::Sequencer { committed, .. } => format!("stands by, committed {committed}{repaired}"),
        Detail::Supervisor { leads, sequencer, hot, successor, waits, disputes, .. } => {
            let name = |node: &Option<NodeId>| node.map_or("no node".to_owned(), &name);
            let leads = if *leads { "leads" } else { "follows" };
            let waits = if *waits { "TOO FEW VOTES ARE LEFT, see `lockstep recover`; " } else { "" };
            let differ = if disputes.open.is_some() { "ENGINES DIFFER, see below; " } else { "" };
            format!(
                "{waits}{differ}{leads}, epoch granted to {}, hot engine is {}, successor is {}",
                name(sequencer),
                name(hot),
                name(successor)
            )
        }
        Detail::Engine { stopped: Some(seq), .. } => {
            format!("STOPPED BEFORE FRAME {seq}, which made it panic; see `lockstep quarantine`{repaired}")
        }
        Detail::Engine { mode, ready, ring_used, ring_len, resting, marks, .. } => {
            let ready = if *ready { "ready" } else { "NOT READY" };
            let digest = marks.first().map_or(0, |mark| mark.digest.0);
            let used = 100 * u64::from(*ring_used) / u64::from((*ring_len).max(1));
            format!("{mode}, {ready}, ring {used}%, {resting} resting, digest {digest:016x}{repaired}")
        }
        Detail::Logger { synced, events, segments, bytes, .. } => {
            format!("synced {synced}, {events} events, {segments} segments, {} MiB{repaired}", bytes >> 20)
        }
        Detail::Gateway {
            open,
            connections,
            sessions,
            in_flight,
            in_flight_limit,
            unanswered,
            halted,
            overload,
            shed,
            ..
        } => {
            let open = if *open { "open" } else { "not open yet" };
            let halted = if *halted { "HALTED: engines differ; " } else { "" };
            let sheds = overload.map_or_else(String::new, |why| format!("SHEDS: {why}; "));
            format!(
                "{halted}{sheds}{open}, {sessions} of {connections} logged on, {in_flight}/{in_flight_limit} in flight, {unanswered} unanswered, {shed} shed{repaired}"
            )
        }
        Detail::Relay { connected, held, outbound, delay } => {
            let connected = if *connected { "connected" } else { "NO ANSWER from the other site" };
            let millis = delay.0 / 1_000_000;
            format!("{connected}, which holds frame {held} and event {outbound}, {millis} ms later")
        }
        Detail::Follower { outbound, current, .. } => {
            let current = if *current { "current" } else { "catching up" };
            format!("{current}, event {outbound}")
        }
    }
}

/// Formats one line for the open dispute (a digest mismatch between two engines), if there is one, and one
/// line for each engine that was fenced for having diverged.
fn dispute_lines(disputes: &Disputes, name: impl Fn(NodeId) -> String) -> String {
    let Disputes { number, open, fenced } = disputes;
    let mut lines = String::new();
    if let Some(Dispute { at, between: [one, other] }) = open {
        let _ = writeln!(
            lines,
            "DISPUTE {number} IS OPEN: {} and {} differ at position {at}: digests {:016x} and {:016x}; both execute the log again",
            name(one.engine),
            name(other.engine),
            one.digest.0,
            other.digest.0
        );
    }
    for FencedEngine { engine, number, differs, .. } in fenced {
        let _ = writeln!(
            lines,
            "{} WAS FOUND WRONG in dispute {number}: it differed {differs} from what the log says. That process never publishes events again",
            name(*engine)
        );
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::{DisputedDigest, DivergencePoint};
    use wire::{Chain, Digest, Epoch, Position, Seq};

    #[test]
    fn the_open_dispute_and_the_engines_found_wrong_have_a_line_each() {
        let position = |seq| Position { epoch: Epoch(3), seq: Seq(seq), chain: Chain(0xC) };
        let holds =
            |engine, digest| DisputedDigest { engine: NodeId(engine), token: 1, digest: Digest(digest) };
        let name = |node: NodeId| format!("engine-{node}");
        assert_eq!(dispute_lines(&Disputes::default(), name), "");
        let open = Dispute { at: position(70), between: [holds(1, 0xA), holds(2, 0xB)] };
        let differs = DivergencePoint::From(position(64));
        let fenced = vec![FencedEngine { engine: NodeId(2), token: 9, number: 4, differs }];
        let text = dispute_lines(&Disputes { number: 5, open: Some(open), fenced }, name);
        let lines: Vec<_> = text.lines().collect();
        assert!(
            lines[0].starts_with("DISPUTE 5 IS OPEN: engine-1 and engine-2 differ at position 3:70:"),
            "{text}"
        );
        assert!(lines[0].contains("000000000000000a and 000000000000000b"), "{text}");
        assert!(
            lines[1].starts_with("engine-2 WAS FOUND WRONG in dispute 4: it differed from 3:64:"),
            "{text}"
        );
        assert_eq!(lines.len(), 2, "{text}");
    }
}

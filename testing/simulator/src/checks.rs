//! What the simulation checks: after every cycle of a process, and at the end, when every fault is repaired
//! and the cluster must have converged.

use crate::clock::START;
use crate::history::{Verdict, Violation, broken};
use crate::host_network::Simulated;
use crate::process::Process;
use crate::simulation::Simulation;
use crate::trace;
use crate::workload::Workload;
use cluster::ControlState;
use cluster::clocks::CLOCK_TOLERANCE;
use engine::EngineNode;
use gateway::Frontend;
use wire::{Ack, Epoch, Incarnation, Nanos};

/// The most by which right clocks are off, with their drift.
const CLOCK_ERRORS: Nanos = Nanos::from_millis(40);

impl<W: Workload> Simulation<W> {
    /// Checks what a node claims after a cycle.
    pub(crate) fn check_host(&mut self, at: usize) -> Verdict {
        if self.is_exempt_from_checks(at) {
            return Ok(());
        }
        let slack = CLOCK_TOLERANCE.0 + CLOCK_ERRORS.0 + self.jumped.0;
        self.checker.latest_time = START.saturating_add(Nanos(self.now.0 + slack));
        let Self { hosts, checker, disks, control, diverged_engines, .. } = self;
        let host = &mut hosts[at];
        let who = host.name.as_str();
        let (mut leads, mut gateway_incarnation) = (None, None);
        match &host.process {
            Some(Process::Sequencer(node)) => {
                if node.leads() {
                    leads = Some((node.epoch(), node.position()));
                }
                checker.claim(at, who, node.committed(), disks)?;
            }
            Some(Process::Engine(node)) => {
                let gate = node.receiver.gate();
                checker.claim(at, who, gate.last_committed(), disks)?;
                if gate.last_committed().epoch == gate.epoch()
                    && gate.last_committed().seq > gate.known_committed()
                {
                    trace::count("engine counted a commit itself");
                }
                host.diverged_at =
                    host.diverged_at.filter(|_| W::is_diverged(node.matcher.replica().machine()));
                match host.diverged_at {
                    None => {
                        checker.check_digest(who, node.matcher.position(), node.matcher.digest())?;
                        if let Some(mark) = node.matcher.replica().marks().last() {
                            checker.check_digest(who, mark.at, mark.digest)?;
                        }
                    }
                    Some(first) if node.matcher.is_publishing() => {
                        let is_hot = node.receiver.failover().is_hot();
                        checker.excuse(first, node.matcher.replica().outbound(), is_hot);
                    }
                    Some(_) => {}
                }
                check_disputes(who, node, control, *diverged_engines)?;
            }
            Some(Process::Gateway(node)) => {
                checker.claim(at, who, node.committed(), disks)?;
                gateway_incarnation = Some(node.frontend().commands().instance.incarnation.0);
            }
            Some(Process::Logger(_)) => {
                if let Some(disk) = &disks[at] {
                    checker.check_journal(at, who, &disk.events.borrow())?;
                }
            }
            Some(Process::Supervisor(_)) | None => {}
        }
        if let Some(incarnation) = gateway_incarnation.filter(|present| *present != host.gateway_incarnation)
        {
            host.gateway_incarnation = incarnation;
            if incarnation > 1 {
                trace::count("gateway incarnation changed");
            }
        }
        if let Some((epoch, last)) = leads {
            if host.leads != Some(epoch) {
                host.leads = Some(epoch);
                self.count_tail_changes(epoch);
            }
            self.stamped.insert(epoch, last);
        }
        Ok(())
    }

    /// Checks the acknowledgements of the last cycle against the loggers' disks.
    pub(crate) fn check_acks(&mut self) -> Verdict {
        let recorded = self.network.borrow_mut().take_recorded();
        for (host, bytes) in recorded {
            let (Ok(ack), Some(disk)) = (Ack::read(&bytes), &self.disks[host]) else { continue };
            self.checker.check_ack(&self.hosts[host].name, &ack, disk)?;
        }
        Ok(())
    }

    /// Counts what becomes of the uncommitted end of the log when a sequencer begins an epoch.
    fn count_tail_changes(&self, epoch: Epoch) {
        let committed = self.checker.last();
        let Some((_, tail)) =
            self.stamped.range(..epoch).next_back().filter(|(_, last)| last.seq > committed.seq)
        else {
            return;
        };
        let leader = self.hosts.iter().find(|host| host.leads == Some(epoch));
        let Some(Process::Sequencer(node)) = leader.and_then(|host| host.process.as_ref()) else { return };
        let Some(parent) = node.parent() else { return };
        if parent.seq > committed.seq {
            trace::count("epoch change that adopted a tail");
        }
        if parent.seq < tail.seq || parent.chain != tail.chain {
            trace::count("epoch change that voided a tail");
        }
    }

    /// Whether every request is answered, and every node has the whole history.
    #[must_use]
    pub fn is_quiet(&self) -> bool {
        self.clients.all_answered()
            && self.node_behind().is_none()
            && self.clients.missing_report(&self.checker).is_none()
            && self.missing_instruction().is_none()
            && self.follower_behind().is_none()
    }

    /// A node that has not converged yet, as text.
    #[must_use]
    pub fn node_behind(&self) -> Option<String> {
        let last = self.checker.last();
        let mut leader = None;
        for (at, host) in self.hosts.iter().enumerate() {
            let Some(process) = &host.process else { return Some(format!("{} is down", host.name)) };
            let behind = match process {
                Process::Sequencer(node) => {
                    if node.leads() {
                        leader = Some(node.position());
                    }
                    node.committed() != last
                }
                Process::Engine(node) => {
                    let (position, digest) = (node.matcher.position(), node.matcher.digest());
                    position != last || self.checker.check_digest(&host.name, position, digest).is_err()
                }
                Process::Gateway(node) => {
                    node.committed() != last || !self.checker.has_all(node.frontend().status().last_event.0)
                }
                Process::Logger(_) => self.disks[at].as_ref().is_some_and(|disk| {
                    disk.frames.borrow().last() != last
                        || disk.frames.borrow().first_damaged().is_some()
                        || self.configuration.keeps_events(&self.configuration.nodes[at])
                            && !self.checker.has_all(disk.events.borrow().written().len() as u64)
                        || disk.durable_state().incarnation == Incarnation(0)
                }),
                Process::Supervisor(_) => false,
            };
            if behind {
                return Some(format!("{} is not at {last}, event {}", host.name, self.checker.events()));
            }
        }
        if leader != Some(last) {
            return Some(format!("the leader stands at {leader:?}, committed is {last}"));
        }
        if self.control.disputes().open.is_some() {
            return Some("engines differ, and it is not decided which one is wrong".to_owned());
        }
        (self.control.next_voters() != self.control.current_voters())
            .then(|| format!("{} vote, {} should", self.control.current_voters(), self.control.next_voters()))
    }

    /// The final checks, once the cluster has converged.
    pub fn check_final_state(&mut self) -> Verdict {
        self.check_digests()?;
        if trace::counts().contains_key("committed frames set aside, and reported")
            && !self.checker.is_after_loss()
        {
            return Err(broken(
                "false loss",
                format_args!("a logger reports lost frames, and none were lost"),
            ));
        }
        if self.plan.has_host_faults {
            let happened = |what| trace::counts().contains_key(what);
            if happened("trading day ended by the calendar") {
                return Err(broken(
                    "early expiry",
                    format_args!("the trading day has ended hours too early"),
                ));
            }
            // A disk that returns with an earlier incarnation can cost a second vote.
            let has_other_cause = self.checker.is_after_loss() || happened("earlier incarnation returned");
            if happened("operator accepted a loss") && !has_other_cause {
                return Err(broken(
                    "operator",
                    format_args!("an operator was needed, and every frame had a good copy"),
                ));
            }
        }
        let Self { checker, disks, hosts, clients, .. } = self;
        for (at, disk) in disks.iter().enumerate() {
            if let Some(disk) = disk {
                checker.check_final_logs(at, &hosts[at].name, disk)?;
            }
        }
        clients.check_outcomes(checker)
    }

    /// The violation if the cluster has not converged in time.
    #[must_use]
    pub fn liveness_violation(&self) -> Violation {
        let pending = self
            .node_behind()
            .or_else(|| self.clients.missing_report(&self.checker))
            .or_else(|| self.missing_instruction())
            .or_else(|| self.follower_behind())
            .unwrap_or_default();
        broken("liveness", format_args!("after the repair: {pending}; {}", self.clients.describe_pending()))
    }

    /// Checks every digest that an engine remembers, and its whole state.
    fn check_digests(&self) -> Verdict {
        for host in &self.hosts {
            let Some(Process::Engine(node)) = &host.process else { continue };
            for mark in node.matcher.replica().marks() {
                self.checker.check_digest(&host.name, mark.at, mark.digest)?;
            }
            if node.matcher.position() == self.checker.last() {
                self.checker.check_restored(&host.name, node.matcher.replica())?;
            } else {
                return Err(broken("digest", format_args!("{} is not where the history ends", host.name)));
            }
        }
        Ok(())
    }
}

/// Engines may differ only if one of them was made to.
fn check_disputes(
    who: &str,
    node: &EngineNode<Simulated, impl app::Machine>,
    control: &ControlState,
    diverged: u32,
) -> Verdict {
    let number = control.disputes().number;
    if diverged == 0 && (number > 0 || node.receiver.comparison().is_disputed()) {
        return Err(broken(
            "false dispute",
            format_args!(
                "{who} differs from another engine (dispute {number}), and none was made to diverge"
            ),
        ));
    }
    Ok(())
}

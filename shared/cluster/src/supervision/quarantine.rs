//! Quarantines a command that makes engines panic, if an operator requests it and no engine has executed it.

use super::Supervisor;
use crate::control_log::ControlRecord;
use crate::message::Message;
use crate::quarantine::{MAX_QUARANTINED, Quarantine, QuarantineRefusal, StoppedEngine};
use std::collections::BTreeMap;
use wire::{Nanos, NodeId, Position};

/// A quarantine request expires this many failover timeouts after it last arrived. The operator's console
/// keeps resending it while it waits.
const REQUEST_VALIDITY: u64 = 4;

/// Tracks the engines that have stopped at a command that makes them panic, and an operator's request to
/// quarantine (skip) that command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct QuarantineRequests {
    /// For each engine that has reported stopping: its process token and the position of the offending
    /// command.
    stopped: BTreeMap<NodeId, (u64, Position)>,
    /// The last request and its time.
    request: Option<(Quarantine, Nanos)>,
}

impl Supervisor {
    /// Handles an engine's report that it has stopped.
    pub(super) fn handle_stopped_engine(&mut self, from: NodeId, stopped: &StoppedEngine) {
        self.quarantine_requests.stopped.insert(from, (stopped.token, stopped.at));
    }

    /// Handles an operator's request.
    pub(super) fn handle_quarantine_request(&mut self, now: Nanos, request: Quarantine) {
        self.quarantine_requests.request = Some((request, now));
    }

    /// The announcement of all quarantined commands. Nothing is announced before the first epoch is granted,
    /// because engines would take an empty list as proof that nothing is quarantined.
    pub(super) fn quarantine_announcement(&self) -> Option<Message> {
        self.control.highest_grant()?;
        Some(Message::Quarantined(self.control.quarantined().to_vec()))
    }

    /// Quarantines the requested command if nothing prevents it.
    pub(super) fn quarantine_command(&self, now: Nanos) -> Option<ControlRecord> {
        let request = self.current_request(now)?;
        self.rejection_reason(now, request.position).is_none().then_some(ControlRecord::Quarantine(request))
    }

    /// The rejection to announce if the requested quarantine is not allowed.
    pub(super) fn quarantine_rejection(&self, now: Nanos) -> Option<Message> {
        let Quarantine { position, .. } = self.current_request(now)?;
        Some(Message::QuarantineRefused { position, why: self.rejection_reason(now, position)? })
    }

    /// The operator's quarantine request, unless it has expired or was already applied.
    fn current_request(&self, now: Nanos) -> Option<Quarantine> {
        let (request, at) = self.quarantine_requests.request?;
        let fresh = now.since(at) < Nanos(self.timeouts.failover.0 * REQUEST_VALIDITY);
        let done = self.control.quarantined().iter().any(|known| known.position == request.position);
        (fresh && !done).then_some(request)
    }

    /// The reason to reject quarantining the command at `position`, if any. No engine may have executed the
    /// command, or the engines would diverge permanently. Some engine must also have stopped at exactly this
    /// command, which guards against an operator's typo.
    fn rejection_reason(&self, now: Nanos, position: Position) -> Option<QuarantineRefusal> {
        let engines = self.roster.engines.iter();
        let present: Vec<_> =
            engines.filter_map(|node| Some((*node, self.heartbeat_of(now, *node)?))).collect();
        let ahead = present.iter().find(|(_, heartbeat)| heartbeat.position.seq >= position.seq);
        if let Some((engine, heartbeat)) = ahead {
            return Some(QuarantineRefusal::Executed { engine: *engine, at: heartbeat.position });
        }
        let stops = present.iter().filter_map(|(node, heartbeat)| {
            let (token, at) = self.quarantine_requests.stopped.get(node)?;
            (*token == heartbeat.token).then_some((*node, *at))
        });
        let stops: Vec<_> = stops.collect();
        if !stops.iter().any(|(_, at)| *at == position) {
            let elsewhere = stops
                .first()
                .map(|(engine, at)| QuarantineRefusal::StoppedElsewhere { engine: *engine, at: *at });
            return elsewhere.or(Some(QuarantineRefusal::NoEngineStopped));
        }
        (self.control.quarantined().len() >= MAX_QUARANTINED).then_some(QuarantineRefusal::Full)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::NodeHeartbeat;
    use crate::role::Role;
    use crate::supervision::{Roster, SupervisorTimeouts};
    use wire::{Chain, Epoch, Incarnation, OperatorName, ReasonText, Seq, Term};

    const FAILOVER: Nanos = Nanos(100);

    fn position(seq: u64) -> Position {
        Position { epoch: Epoch(1), seq: Seq(seq), chain: Chain(seq) }
    }

    fn request(seq: u64) -> Quarantine {
        let by = OperatorName::new(b"desk").expect("short");
        Quarantine { position: position(seq), by, why: ReasonText::new(b"it panics").expect("short") }
    }

    /// Delivers one heartbeat per engine. Each tuple is the node id, its sequence number, and the command at
    /// which it has stopped, if any.
    fn send_heartbeats(now: Nanos, supervisor: &mut Supervisor, engines: &[(u16, u64, Option<u64>)]) {
        for (node, seq, stops) in engines {
            let token = u64::from(*node) * 10;
            let heartbeat = NodeHeartbeat {
                role: Role::Engine,
                token,
                incarnation: Incarnation(7),
                epoch: Epoch(1),
                position: position(*seq),
                ready: stops.is_none(),
                term: Term(0),
                digest: None,
            };
            supervisor.handle_message(now, NodeId(*node), &Message::Heartbeat(heartbeat));
            if let Some(at) = stops {
                let (words, frame) = ("no such level".to_owned(), vec![1]);
                let stopped = Message::EngineStopped(StoppedEngine {
                    token,
                    at: position(*at),
                    panic_message: words,
                    frame,
                });
                supervisor.handle_message(now, NodeId(*node), &stopped);
            }
        }
    }

    fn supervisor() -> Supervisor {
        let roster = Roster { engines: vec![NodeId(2), NodeId(3)], ..Roster::default() };
        let timeouts =
            SupervisorTimeouts { failover: FAILOVER, announce: Nanos(20), propose_again: Nanos(50) };
        Supervisor::new(roster, timeouts)
    }

    /// The result of a request to quarantine frame 9.
    fn result_of(engines: &[(u16, u64, Option<u64>)]) -> Result<ControlRecord, QuarantineRefusal> {
        let (mut supervisor, now) = (supervisor(), Nanos(1_000));
        send_heartbeats(now, &mut supervisor, engines);
        supervisor.handle_quarantine_request(now, request(9));
        let mut proposed = None;
        while let Some(record) = supervisor.poll_proposal(now) {
            assert!(supervisor.handle_applied(now, &record));
            proposed = Some(record);
        }
        let announcements = std::iter::from_fn(|| supervisor.poll_announcement(now)).collect::<Vec<_>>();
        let objection = announcements.iter().find_map(|message| match message {
            Message::QuarantineRefused { position, why } if *position == self::position(9) => Some(*why),
            _ => None,
        });
        match (proposed, objection) {
            (Some(record @ ControlRecord::Quarantine(_)), None) => Ok(record),
            (_, Some(why)) => Err(why),
            other => panic!("neither accepted nor refused: {other:?}"),
        }
    }

    #[test]
    fn a_command_is_quarantined_if_an_engine_stopped_before_it_and_none_has_executed_it() {
        assert_eq!(result_of(&[(2, 8, Some(9)), (3, 8, Some(9))]), Ok(ControlRecord::Quarantine(request(9))));
        assert_eq!(result_of(&[(2, 8, Some(9)), (3, 5, None)]), Ok(ControlRecord::Quarantine(request(9))));
        assert_eq!(
            result_of(&[(3, 8, Some(9))]),
            Ok(ControlRecord::Quarantine(request(9))),
            "the other one is down"
        );
    }

    #[test]
    fn an_executed_command_is_not_quarantined() {
        let executed = QuarantineRefusal::Executed { engine: NodeId(3), at: position(9) };
        assert_eq!(result_of(&[(2, 8, Some(9)), (3, 9, None)]), Err(executed));
    }

    #[test]
    fn a_wrong_position_is_not_quarantined() {
        assert_eq!(result_of(&[(2, 8, None)]), Err(QuarantineRefusal::NoEngineStopped));
        let elsewhere = QuarantineRefusal::StoppedElsewhere { engine: NodeId(2), at: position(8) };
        assert_eq!(result_of(&[(2, 7, Some(8))]), Err(elsewhere));
        // The same sequence number with a different chain hash is a different command.
        let (mut supervisor, now) = (supervisor(), Nanos(1_000));
        send_heartbeats(now, &mut supervisor, &[(2, 8, Some(9))]);
        let other = Position { chain: Chain(1), ..position(9) };
        supervisor.handle_quarantine_request(now, Quarantine { position: other, ..request(9) });
        let elsewhere = QuarantineRefusal::StoppedElsewhere { engine: NodeId(2), at: position(9) };
        assert_eq!(
            supervisor.quarantine_rejection(now),
            Some(Message::QuarantineRefused { position: other, why: elsewhere })
        );
    }

    #[test]
    fn reports_of_ended_processes_and_old_requests_do_not_count() {
        let (mut supervisor, now) = (supervisor(), Nanos(1_000));
        send_heartbeats(now, &mut supervisor, &[(2, 8, Some(9))]);
        supervisor.quarantine_requests.stopped.insert(NodeId(2), (19, position(9)));
        supervisor.handle_quarantine_request(now, request(9));
        assert_eq!(supervisor.quarantine_command(now), None);
        let later = Nanos(now.0 + REQUEST_VALIDITY * FAILOVER.0);
        send_heartbeats(later, &mut supervisor, &[(2, 8, Some(9))]);
        assert_eq!(
            (supervisor.quarantine_command(later), supervisor.quarantine_rejection(later)),
            (None, None)
        );
        supervisor.handle_quarantine_request(later, request(9));
        assert!(supervisor.quarantine_command(later).is_some());
    }

    #[test]
    fn a_command_is_quarantined_once_and_the_list_is_limited() {
        let (mut supervisor, now) = (supervisor(), Nanos(1_000));
        assert!(supervisor.handle_applied(now, &ControlRecord::Quarantine(request(9))));
        let twice = Quarantine { by: OperatorName::new(b"another").expect("short"), ..request(9) };
        assert!(!supervisor.handle_applied(now, &ControlRecord::Quarantine(twice)));
        assert_eq!(supervisor.control().quarantined(), [request(9)]);
        send_heartbeats(now, &mut supervisor, &[(2, 8, Some(9))]);
        supervisor.handle_quarantine_request(now, request(9));
        assert_eq!(
            (supervisor.quarantine_command(now), supervisor.quarantine_rejection(now)),
            (None, None),
            "it is done"
        );
        for seq in 10..9 + MAX_QUARANTINED as u64 {
            assert!(supervisor.handle_applied(now, &ControlRecord::Quarantine(request(seq))));
        }
        assert!(!supervisor.handle_applied(now, &ControlRecord::Quarantine(request(99))));
        send_heartbeats(now, &mut supervisor, &[(2, 98, Some(99))]);
        supervisor.handle_quarantine_request(now, request(99));
        assert_eq!(supervisor.quarantine_command(now), None);
        assert!(matches!(
            supervisor.quarantine_rejection(now),
            Some(Message::QuarantineRefused { why: QuarantineRefusal::Full, .. })
        ));
    }

    #[test]
    fn a_supervisor_without_a_grant_announces_no_empty_quarantine() {
        let (mut supervisor, now) = (supervisor(), Nanos(1_000));
        assert_eq!(supervisor.quarantine_announcement(), None);
        let cold_start_voters = vec![crate::Voter { node: NodeId(4), incarnation: Incarnation(1) }];
        let grant = ControlRecord::Grant {
            after: Epoch(0),
            epoch: Epoch(1),
            sequencer: NodeId(1),
            nonce: 1,
            cold_start_voters,
            why: crate::ChangeReason::First,
        };
        assert!(supervisor.handle_applied(now, &grant));
        assert_eq!(supervisor.quarantine_announcement(), Some(Message::Quarantined(Vec::new())));
    }
}

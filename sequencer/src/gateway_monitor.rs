//! Produces the `GatewayPresence` commands that record in the replicated log when a gateway goes silent or
//! comes back.

use cluster::StreamState;
use std::collections::BTreeMap;
use wire::command::{GatewayPresence, Presence};
use wire::{Incarnation, Nanos, NodeId};

/// Watches the gateways' heartbeats during one epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct GatewayMonitor {
    /// A gateway is reported silent after this long without a heartbeat.
    silence: Nanos,
    gateways: BTreeMap<NodeId, MonitoredGateway>,
}

/// The latest incarnation of a gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct MonitoredGateway {
    incarnation: Incarnation,
    /// Time of the last heartbeat, or the beginning of the epoch.
    heartbeat_at: Nanos,
    /// Whether there was a heartbeat in this epoch.
    is_alive: bool,
    /// Whether this leader last recorded the gateway in the log as reachable or as silent. `None` if it has
    /// recorded neither, in which case the log may hold either value from an earlier epoch.
    reported: Option<Presence>,
}

impl GatewayMonitor {
    /// Starts monitoring the gateway incarnations in `stream_state`. Their timeouts run from `now`, the start
    /// of the epoch.
    #[must_use]
    pub fn new(silence: Nanos, stream_state: &StreamState, now: Nanos) -> Self {
        let gateways = stream_state.gateways().map(|(gateway, progress)| {
            let incarnation = progress.incarnation;
            (gateway, MonitoredGateway { incarnation, heartbeat_at: now, is_alive: false, reported: None })
        });
        Self { silence, gateways: gateways.collect() }
    }

    /// Records a gateway's heartbeat.
    pub fn handle_heartbeat(&mut self, now: Nanos, gateway: NodeId, incarnation: Incarnation) {
        if incarnation == Incarnation(0) {
            return;
        }
        // A newly started gateway (a new incarnation) needs no `GatewayPresence` command, because its
        // `GatewayOpen` already shows in the log that it is alive.
        let reported = Some(Presence::Heard);
        let new = MonitoredGateway { incarnation, heartbeat_at: now, is_alive: true, reported };
        let known = self.gateways.entry(gateway).or_insert(new);
        if known.incarnation < incarnation {
            *known = new;
        } else if known.incarnation == incarnation {
            (known.heartbeat_at, known.is_alive) = (now, true);
        }
    }

    /// The next presence change to sequence, if any.
    pub fn poll(&mut self, now: Nanos) -> Option<GatewayPresence> {
        self.gateways.iter_mut().find_map(|(gateway, known)| {
            let presence = known.presence_change(now, self.silence)?;
            known.reported = Some(presence);
            let incarnation = known.incarnation;
            Some(GatewayPresence { gateway: *gateway, presence, reserved: 0, incarnation })
        })
    }

    /// The earliest time at which a gateway would time out.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        let present = self.gateways.values().filter(|known| known.reported != Some(Presence::Silent));
        present.map(|known| known.heartbeat_at.saturating_add(self.silence)).min()
    }
}

impl MonitoredGateway {
    /// The gateway's current presence, if it is known and differs from the last one reported.
    fn presence_change(&self, now: Nanos, silence: Nanos) -> Option<Presence> {
        let presence = match now.since(self.heartbeat_at) >= silence {
            true => Presence::Silent,
            false if self.is_alive => Presence::Heard,
            false => return None,
        };
        (self.reported != Some(presence)).then_some(presence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::StreamUpdate;
    use wire::command::GatewayOpen;
    use wire::frame::{self, Origin};
    use wire::{Epoch, Frame, MAX_FRAME_LEN, Position, SourceSeq};

    const SILENCE: Nanos = Nanos(100);
    const GATEWAY: NodeId = NodeId(7);

    fn reported(monitor: &mut GatewayMonitor, now: u64) -> Option<(Presence, u32)> {
        monitor.poll(Nanos(now)).map(|report| (report.presence, { report.incarnation }.0))
    }

    #[test]
    fn a_gateway_that_falls_silent_is_reported_once_and_again_when_it_is_alive() {
        let mut monitor = GatewayMonitor::new(SILENCE, &StreamState::default(), Nanos(0));
        monitor.handle_heartbeat(Nanos(10), GATEWAY, Incarnation(3));
        assert_eq!(reported(&mut monitor, 109), None);
        assert_eq!(monitor.next_deadline(), Some(Nanos(110)));
        assert_eq!(reported(&mut monitor, 110), Some((Presence::Silent, 3)));
        assert_eq!(reported(&mut monitor, 500), None);
        monitor.handle_heartbeat(Nanos(510), GATEWAY, Incarnation(2));
        assert_eq!(reported(&mut monitor, 510), None, "a former incarnation does not count for this one");
        monitor.handle_heartbeat(Nanos(520), GATEWAY, Incarnation(3));
        assert_eq!(reported(&mut monitor, 521), Some((Presence::Heard, 3)));
        assert_eq!(reported(&mut monitor, 522), None);
    }

    #[test]
    fn the_presence_of_an_incarnation_from_an_earlier_epoch_is_reported_either_way() {
        let open = GatewayOpen { version: 1, reserved: [0; 4] };
        let (source, incarnation, source_seq) = (GATEWAY, Incarnation(3), SourceSeq(1));
        let mut bytes = [0; MAX_FRAME_LEN];
        let length =
            frame::write(&mut bytes, Origin { source, incarnation, source_seq, received: Nanos(1) }, &open);
        frame::stamp(&mut bytes[..length], Position::GENESIS, Epoch(1), Nanos(1));
        let mut stream_state = StreamState::default();
        stream_state.apply(StreamUpdate::from_frame(&Frame::read(&bytes[..length]).expect("just stamped")));

        let mut monitor = GatewayMonitor::new(SILENCE, &stream_state, Nanos(1_000));
        assert_eq!(reported(&mut monitor, 1_050), None, "there was no heartbeat yet");
        let mut silent = monitor.clone();
        assert_eq!(reported(&mut silent, 1_100), Some((Presence::Silent, 3)));
        monitor.handle_heartbeat(Nanos(1_060), GATEWAY, Incarnation(3));
        assert_eq!(
            reported(&mut monitor, 1_060),
            Some((Presence::Heard, 3)),
            "the last epoch may have reported it as silent"
        );
        assert_eq!(reported(&mut monitor, 1_061), None);
    }

    #[test]
    fn a_new_incarnation_is_monitored_anew() {
        let mut monitor = GatewayMonitor::new(SILENCE, &StreamState::default(), Nanos(0));
        monitor.handle_heartbeat(Nanos(10), GATEWAY, Incarnation(3));
        monitor.handle_heartbeat(Nanos(90), GATEWAY, Incarnation(0));
        monitor.handle_heartbeat(Nanos(100), GATEWAY, Incarnation(4));
        assert_eq!(reported(&mut monitor, 199), None);
        assert_eq!(reported(&mut monitor, 200), Some((Presence::Silent, 4)));
    }
}

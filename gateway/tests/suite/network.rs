//! The network between gateways and sequencer, which loses, repeats and delays packets.

use cluster::GatewayInstance;
use wire::NodeId;

/// What happens to the gateways' packets.
#[derive(Clone, Debug, Default)]
pub(crate) struct Network {
    /// All packets are lost.
    pub(crate) cut: bool,
    /// Packets wait, and arrive together when this ends.
    pub(crate) hold: bool,
    /// All packets of this gateway are lost.
    pub(crate) lose_all_of: Option<NodeId>,
    /// Per cent of the packets that are lost.
    pub(crate) lose: u64,
    /// Per cent of the packets that arrive twice.
    pub(crate) repeat: u64,
    /// Per cent of the packets that arrive some steps late.
    pub(crate) delay: u64,
    pub(crate) seed: u64,
    late: Vec<(u64, GatewayInstance, Vec<u8>)>,
    turn: u64,
}

impl Network {
    fn dice(&mut self) -> u64 {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) % 100
    }

    /// Returns the packets that arrive in this step. `sent` are those of this step.
    pub(crate) fn carry(&mut self, sent: Vec<(GatewayInstance, Vec<u8>)>) -> Vec<(GatewayInstance, Vec<u8>)> {
        self.turn += 1;
        let mut arriving = Vec::new();
        for (lane, packet) in sent {
            if self.cut || self.lose_all_of == Some(lane.gateway) || self.dice() < self.lose {
                continue;
            }
            if self.hold {
                self.late.push((u64::MAX, lane, packet));
                continue;
            }
            if self.dice() < self.repeat {
                arriving.push((lane, packet.clone()));
            }
            if self.dice() < self.delay {
                let turns = 1 + self.dice() % 8;
                self.late.push((self.turn + turns, lane, packet));
            } else {
                arriving.push((lane, packet));
            }
        }
        let (turn, hold) = (self.turn, self.hold);
        let (due, late) = std::mem::take(&mut self.late)
            .into_iter()
            .partition(|(at, ..)| *at <= turn || *at == u64::MAX && !hold);
        self.late = late;
        let due: Vec<(u64, GatewayInstance, Vec<u8>)> = due;
        arriving.extend(due.into_iter().map(|(_, lane, packet)| (lane, packet)));
        arriving
    }

    /// Whether no packet is on its way.
    pub(crate) fn is_idle(&self) -> bool {
        self.late.is_empty()
    }

    pub(crate) fn new(lose: u64, repeat: u64, delay: u64, seed: u64) -> Self {
        Self { lose, repeat, delay, seed, ..Self::default() }
    }
}

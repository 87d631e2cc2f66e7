//! Measures packet loss and the largest deliverable datagram from each other host, using probes of several
//! sizes. This module does no I/O.
//!
//! A tunnel that drops large datagrams still passes heartbeats. Without probes, every host would look healthy
//! until a burst of orders filled a datagram.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use wire::{Nanos, NodeId};

/// The time between two rounds of probes.
pub const PROBE_INTERVAL: Nanos = Nanos::from_millis(250);
/// The datagram sizes that common tunnels can carry. Each round probes one of them, in addition to the
/// minimum and maximum sizes.
const TUNNEL_DATAGRAM_SIZES: [usize; 4] = [1_422, 1_372, 1_232, 512];
/// The number of recent probe rounds over which packet loss is measured.
const ROUNDS: usize = 40;
/// A full-size probe is expected to arrive at least once in this many rounds.
const RECENT_ROUNDS: usize = 8;
/// Full-size datagrams count as blocked only after this many rounds have delivered nothing but smaller
/// probes. With fewer, the cause could be ordinary packet loss.
const MIN_HEARD_ROUNDS: usize = 6;
/// A host counts as silent once its last probe is this old.
const SILENT_AFTER: Nanos = Nanos(RECENT_ROUNDS as u64 * PROBE_INTERVAL.0);
/// The first bytes of a probe. Releases that predate probes discard it as a corrupt control message.
const MAGIC: [u8; 8] = *b"LSprobe1";
/// The size in bytes of a probe's fields and their checksum, without padding.
const HEADER_LEN: usize = 32;

/// A datagram that is sent to the cluster's control multicast group only to test the network. It is padded
/// with zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Probe {
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The sender. One node on each host sends the probes for that host.
    pub from: NodeId,
    round: u64,
    /// The length of the sender's longest datagrams.
    longest: u16,
    length: usize,
}

impl Probe {
    /// Encodes the probe as a datagram, padded to the probe's length.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let (cluster, round) = (self.cluster.to_le_bytes(), self.round.to_le_bytes());
        let mut bytes =
            [&MAGIC[..], &cluster, &round, &self.from.0.to_le_bytes(), &self.longest.to_le_bytes()].concat();
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes.resize(self.length, 0);
        bytes
    }

    /// The probe in a datagram; `None` if the datagram is something else.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let (fields, checksum) = bytes.get(..HEADER_LEN)?.split_last_chunk()?;
        let (cluster, rest) = fields.strip_prefix(&MAGIC)?.split_first_chunk()?;
        if crc32fast::hash(fields) != u32::from_le_bytes(*checksum) {
            return None;
        }
        let (round, rest) = rest.split_first_chunk()?;
        let (from, rest) = rest.split_first_chunk()?;
        Some(Self {
            cluster: u64::from_le_bytes(*cluster),
            from: NodeId(u16::from_le_bytes(*from)),
            round: u64::from_le_bytes(*round),
            longest: u16::from_le_bytes(*rest.first_chunk()?),
            length: bytes.len(),
        })
    }
}

/// The measured quality of the link from one host. Like `network.max_datagram`, the sizes include the
/// authentication overhead added when a cluster key is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The node that sends the probes for the remote host.
    pub from: NodeId,
    /// The share of short datagrams that were lost in the last ten seconds, in percent.
    pub loss: u8,
    /// The longest datagram that has arrived lately, in bytes.
    pub longest: usize,
    /// The sender's maximum datagram size, if datagrams of that size are being dropped while smaller ones
    /// arrive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked: Option<usize>,
}

/// Which probes of one round have arrived.
#[derive(Clone, Copy, Debug, Default)]
struct Round {
    has_shortest: bool,
    longest: usize,
}

/// The most recent probe rounds received from one sender.
#[derive(Clone, Debug, Default)]
struct ProbeRounds {
    rounds: BTreeMap<u64, Round>,
    /// The first round received from the sender's current process.
    first: u64,
    longest: usize,
    at: Nanos,
}

/// Sends the probes of one host, and evaluates those of the others.
#[derive(Clone, Debug)]
pub struct Links {
    next: Probe,
    due: Nanos,
    /// The bytes that are added to each datagram on its way out.
    overhead: usize,
    peers: BTreeMap<NodeId, ProbeRounds>,
}

/// The size of a node's datagrams, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct DatagramSize {
    /// The maximum size before `overhead` is added.
    pub longest: usize,
    /// The bytes that authentication adds to each datagram.
    pub overhead: usize,
}

impl Links {
    /// Creates the prober for `node`. `peers` are the probing nodes of the other hosts.
    #[must_use]
    pub fn new(
        cluster: u64,
        node: NodeId,
        peers: impl IntoIterator<Item = NodeId>,
        DatagramSize { longest, overhead }: DatagramSize,
    ) -> Self {
        let longest = u16::try_from(longest).unwrap_or(u16::MAX);
        Self {
            next: Probe { cluster, from: node, round: 0, longest, length: HEADER_LEN },
            due: Nanos(0),
            overhead,
            peers: peers.into_iter().map(|peer| (peer, ProbeRounds::default())).collect(),
        }
    }

    /// The probes of the next round, if it is due.
    pub fn poll_probes(&mut self, now: Nanos) -> Option<[Probe; 3]> {
        if now < self.due {
            return None;
        }
        self.due = now.next_period(PROBE_INTERVAL);
        self.next.round += 1;
        let longest = usize::from(self.next.longest);
        let usual =
            TUNNEL_DATAGRAM_SIZES[self.next.round as usize % TUNNEL_DATAGRAM_SIZES.len()] - self.overhead;
        Some([HEADER_LEN, usual.min(longest), longest].map(|length| Probe { length, ..self.next }))
    }

    /// Handles a probe of this cluster.
    pub fn handle_probe(&mut self, now: Nanos, probe: &Probe) {
        let Some(arrivals) = self.peers.get_mut(&probe.from) else { return };
        let newest = arrivals.rounds.last_key_value().map(|(round, _)| *round);
        // A restarted sender counts from 1 again.
        let is_restarted = |newest: u64| probe.round < newest && now.since(arrivals.at) >= SILENT_AFTER;
        if newest.is_none_or(|newest| {
            newest.saturating_sub(probe.round) > RECENT_ROUNDS as u64 || is_restarted(newest)
        }) {
            *arrivals = ProbeRounds { first: probe.round, ..ProbeRounds::default() };
        }
        let round = arrivals.rounds.entry(probe.round).or_default();
        round.has_shortest |= probe.length == HEADER_LEN;
        round.longest = round.longest.max(probe.length);
        (arrivals.longest, arrivals.at) = (probe.longest.into(), now);
        if arrivals.rounds.len() > ROUNDS {
            arrivals.rounds.pop_first();
        }
    }

    /// The measured link quality for each host whose probes have arrived recently.
    pub fn heard(&self, now: Nanos) -> impl Iterator<Item = Link> + '_ {
        self.peers.iter().filter_map(move |(from, arrivals)| {
            let (&newest, _) =
                arrivals.rounds.last_key_value().filter(|_| now.since(arrivals.at) < SILENT_AFTER)?;
            let since =
                |count: usize| newest.saturating_sub(count as u64 - 1).max(arrivals.first.min(newest));
            let sent = newest - since(ROUNDS) + 1;
            let arrived =
                arrivals.rounds.range(since(ROUNDS)..).filter(|(_, round)| round.has_shortest).count();
            let recent = arrivals.rounds.range(since(RECENT_ROUNDS)..);
            let longest = recent.map(|(_, round)| round.longest).max().unwrap_or(0);
            let without = arrivals.rounds.values().rev().take_while(|round| round.longest < arrivals.longest);
            let is_blocked = longest < arrivals.longest && without.count() >= MIN_HEARD_ROUNDS;
            Some(Link {
                from: *from,
                loss: (100 - 100 * arrived as u64 / sent) as u8, // at most 100
                longest: longest + self.overhead,
                blocked: is_blocked.then_some(arrivals.longest + self.overhead),
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const SEAL: usize = 32;

    struct Pair {
        sender: Links,
        receiver: Links,
        now: Nanos,
    }

    fn links(node: u16) -> Links {
        Links::new(
            7,
            NodeId(node),
            [NodeId(3 - node)],
            DatagramSize { longest: 1_472 - SEAL, overhead: SEAL },
        )
    }

    impl Pair {
        fn new() -> Self {
            Self { sender: links(1), receiver: links(2), now: Nanos::SECOND }
        }

        /// Runs `rounds` probe rounds. `passes` takes the round and the size on the wire, and decides whether
        /// a probe is delivered.
        fn run(&mut self, rounds: usize, passes: impl Fn(usize, usize) -> bool) -> Option<Link> {
            for round in 0..rounds {
                self.now = self.now.saturating_add(PROBE_INTERVAL);
                for bytes in self.sender.poll_probes(self.now).unwrap().map(|probe| probe.to_bytes()) {
                    if passes(round, bytes.len() + SEAL) {
                        self.receiver.handle_probe(self.now, &Probe::read(&bytes).unwrap());
                    }
                }
            }
            self.receiver.heard(self.now).next()
        }
    }

    #[test]
    fn a_limit_on_the_length_is_found_within_two_seconds_and_forgotten_when_it_ends() {
        let (mut pair, well) =
            (Pair::new(), Link { from: NodeId(1), loss: 0, longest: 1_472, blocked: None });
        assert_eq!(pair.run(20, |_, _| true), Some(well));
        assert_eq!(
            pair.run(8, |_, length| length <= 1_252),
            Some(Link { longest: 1_232, blocked: Some(1_472), ..well })
        );
        let lossy = pair.run(10, |round, length| round == 5 && length <= 1_252).unwrap();
        assert_eq!(lossy.blocked, Some(1_472), "loss does not end the report");
        assert_eq!(pair.run(1, |_, _| true), Some(Link { loss: 24, ..well }), "9 of 39 rounds");
    }

    #[test]
    fn loss_and_silence_are_not_taken_for_a_limit() {
        let mut pair = Pair::new();
        let lossy = pair.run(81, |round, _| round % 4 == 0).unwrap();
        assert_eq!((lossy.loss, lossy.blocked), (75, None));
        assert_eq!(pair.run(20, |_, _| false), None);
        assert_eq!(pair.run(1, |_, length| length < 100).unwrap().blocked, None);
    }

    #[test]
    fn a_damaged_probe_is_none() {
        let [shortest, ..] = links(1).poll_probes(Nanos::SECOND).unwrap();
        for at in 0..HEADER_LEN {
            let mut bytes = shortest.to_bytes();
            bytes[at] ^= 1;
            assert_eq!(Probe::read(&bytes), None, "byte {at}");
        }
    }

    #[test]
    fn a_restarted_sender_is_measured_from_its_start() {
        let mut pair = Pair::new();
        pair.run(100, |round, _| round % 2 == 0);
        pair.sender = links(1);
        assert_eq!(pair.run(3, |_, _| true).unwrap().loss, 0);
    }

    proptest! {
        #[test]
        fn no_datagram_causes_a_panic(probes in prop::collection::vec((any::<u64>(), 0..50_u64, any::<bool>(), any::<u16>(), 0..60_usize), 0..100)) {
            let mut receiver = links(2);
            for (large, small, is_large, longest, length) in probes {
                let round = if is_large { large } else { small };
                let bytes = Probe { cluster: 7, from: NodeId(1), round, longest, length }.to_bytes();
                prop_assert_eq!(Probe::read(&bytes).is_some(), length >= HEADER_LEN);
                Probe::read(&bytes).iter().for_each(|probe| receiver.handle_probe(Nanos::SECOND, probe));
                prop_assert!(receiver.heard(Nanos::SECOND).all(|link| link.loss <= 100));
            }
        }
    }
}

//! Engines compare digests only at positions that both have reached, and find every difference there.

use cluster::{DisputedDigest, Disputes, DivergencePoint, FencedEngine, NodeHeartbeat, Role};
use engine::DigestComparison;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use wire::{Chain, Digest, Epoch, Incarnation, Nanos, NodeId, Position, Seq, Term};

const THIS_ENGINE: NodeId = NodeId(20);
const TOKEN: u64 = 9;
const INTERVAL: Nanos = Nanos::from_millis(50);
const END: u64 = 400;

/// The position of a frame. An epoch has 90 frames.
fn position_of(seq: u64) -> Position {
    match seq {
        0 => Position::GENESIS,
        _ => Position { epoch: Epoch(1 + (seq / 90) as u32), seq: Seq(seq), chain: Chain(seq * 7) },
    }
}

/// The digest of an engine that is wrong from a frame on.
fn digest(engine: NodeId, wrong_from: Option<u64>, seq: u64) -> Digest {
    let wrong = wrong_from.is_some_and(|from| seq >= from);
    Digest(seq * 1_000 + if wrong { u64::from(engine.0) } else { 0 })
}

fn heartbeat(token: u64, seq: u64, digest: Digest, ready: bool) -> NodeHeartbeat {
    NodeHeartbeat {
        role: Role::Engine,
        token,
        incarnation: Incarnation(0),
        epoch: position_of(seq).epoch,
        position: position_of(seq),
        ready,
        term: Term(1),
        digest: (seq > 0).then_some(digest),
    }
}

/// Another engine.
struct Other {
    node: NodeId,
    token: u64,
    wrong_from: Option<u64>,
    at: u64,
    /// The reported position that is not compared yet.
    pending: Option<u64>,
    heartbeat_at: Nanos,
}

#[test]
fn differences_are_found_at_common_positions_and_no_others_are_reported() {
    let (mut found, mut equals) = (0, 0);
    for seed in 0..400 {
        let mut random = SmallRng::seed_from_u64(seed);
        let wrong_from = |random: &mut SmallRng| random.random_bool(0.3).then(|| random.random_range(1..END));
        let own_wrong = wrong_from(&mut random);
        let mut others: Vec<_> = [3, 30, 31]
            .into_iter()
            .take(random.random_range(1..=3))
            .map(|node| Other {
                node: NodeId(node),
                token: 1,
                wrong_from: wrong_from(&mut random),
                at: 0,
                pending: None,
                heartbeat_at: Nanos(0),
            })
            .collect();
        let mut comparison = DigestComparison::new(THIS_ENGINE, TOKEN, INTERVAL);
        let (mut now, mut here, mut first) = (Nanos::SECOND, 0, 1);
        let mut equal_upto = 0;
        let mut known: BTreeMap<NodeId, u64> = BTreeMap::new();
        for _ in 0..600 {
            now = Nanos(now.0 + random.random_range(0..INTERVAL.0 / 4));
            let other = random.random_range(0..others.len());
            match random.random_range(0..20) {
                0..8 => {
                    let other = &mut others[other];
                    other.at = (other.at + random.random_range(0..6)).min(END);
                    let digest = digest(other.node, other.wrong_from, other.at);
                    comparison.handle_heartbeat(
                        now,
                        other.node,
                        &heartbeat(other.token, other.at, digest, true),
                    );
                    other.heartbeat_at = now;
                    if other.at > 0 {
                        other.pending = other.pending.or(Some(other.at));
                    }
                }
                8..17 => here = (here + random.random_range(0..6)).min(END),
                17 => {
                    // It restarts and computes correctly.
                    let other = &mut others[other];
                    other.token += 1;
                    (other.wrong_from, other.pending, other.heartbeat_at) = (None, None, now);
                    known.remove(&other.node);
                    let digest = digest(other.node, None, other.at);
                    comparison.handle_heartbeat(
                        now,
                        other.node,
                        &heartbeat(other.token, other.at, digest, true),
                    );
                    other.pending = (other.at > 0).then_some(other.at);
                }
                18 if random.random_bool(0.2) => {
                    comparison.reset();
                    (here, equal_upto) = (0, 0);
                    first = random.random_range(1..20);
                    others.iter_mut().for_each(|other| other.pending = None);
                    known.clear();
                }
                _ => {}
            }
            // Only one difference is returned at a time; all are remembered.
            let held = |seq: Seq| {
                assert!(seq.0 <= here, "seed {seed}: asked for {seq}, this engine is at {here}");
                (seq.0 >= first).then(|| digest(THIS_ENGINE, own_wrong, seq.0))
            };
            let difference = comparison.compare(now, position_of(here), &held);
            let mut fresh = Vec::new();
            for other in &mut others {
                let key = |seq: u64| (position_of(seq).epoch, seq);
                let Some(seq) = other.pending.filter(|seq| key(*seq) <= key(here)) else { continue };
                other.pending = None;
                if position_of(seq).epoch != position_of(here).epoch || seq < first {
                    continue;
                }
                if digest(THIS_ENGINE, own_wrong, seq) == digest(other.node, other.wrong_from, seq) {
                    equal_upto = equal_upto.max(seq);
                    equals += 1;
                    known.remove(&other.node);
                } else if let Entry::Vacant(entry) = known.entry(other.node) {
                    entry.insert(seq);
                    fresh.push((other.node, seq));
                }
            }
            assert_eq!(difference.is_some(), !fresh.is_empty(), "seed {seed}");
            if let Some(difference) = difference {
                let theirs = difference
                    .between
                    .iter()
                    .find(|digest| digest.engine != THIS_ENGINE)
                    .expect("two engines");
                assert!(fresh.contains(&(theirs.engine, difference.at.seq.0)), "seed {seed}: {difference:?}");
                found += 1;
            }
            assert_eq!(comparison.attested(), position_of(equal_upto), "seed {seed}");
            let gone = |other: &Other| now.since(other.heartbeat_at) >= Nanos(8 * INTERVAL.0);
            others.iter().filter(|other| gone(other)).for_each(|other| {
                known.remove(&other.node);
            });
            let reported: Vec<_> = comparison.unanswered_differences(now).collect();
            assert_eq!(reported.len(), known.len(), "seed {seed}: {reported:?}, expected {known:?}");
            for dispute in reported {
                assert!(dispute.is_sound());
                let own = dispute.digest_of(THIS_ENGINE, TOKEN).expect("about itself");
                let theirs =
                    dispute.between.into_iter().find(|digest| digest.engine != THIS_ENGINE).expect("two");
                let other = others.iter().find(|other| other.node == theirs.engine).expect("one of them");
                let at = dispute.at.seq.0;
                assert_eq!((known[&other.node], dispute.at), (at, position_of(at)));
                let expected = DisputedDigest { token: other.token, ..theirs };
                assert_eq!((own.digest, theirs), (digest(THIS_ENGINE, own_wrong, at), expected));
                let wrong = own_wrong.is_some_and(|from| at >= from)
                    || other.wrong_from.is_some_and(|from| at >= from);
                assert!(wrong, "seed {seed}: two right engines differ");
            }
        }
    }
    assert!(found > 200 && equals > 1_000, "{found} differences, {equals} equals");
}

fn receive_digest(comparison: &mut DigestComparison, now: Nanos, digest: Digest, ready: bool) {
    comparison.handle_heartbeat(now, NodeId(30), &heartbeat(1, 10, digest, ready));
    comparison.compare(now, position_of(20), &|seq| Some(self::digest(THIS_ENGINE, None, seq.0)));
}

#[test]
fn an_engine_is_alone_after_no_ready_engine_has_sent_heartbeats_for_some_time() {
    let mut comparison = DigestComparison::new(THIS_ENGINE, TOKEN, INTERVAL);
    let at = |intervals: u64| Nanos(Nanos::SECOND.0 + intervals * INTERVAL.0);
    comparison.compare(at(0), position_of(0), &|_| None);
    assert!(!comparison.is_alone(at(7)), "it has not waited long enough");
    assert!(comparison.is_alone(at(8)));
    receive_digest(&mut comparison, at(8), digest(THIS_ENGINE, None, 10), false);
    assert!(comparison.is_alone(at(8)), "the other engine cannot confirm anything yet");
    receive_digest(&mut comparison, at(9), digest(THIS_ENGINE, None, 10), true);
    assert!(!comparison.is_alone(at(16)));
    assert!(comparison.is_alone(at(17)));
    let other = heartbeat(1, 10, Digest(0), true);
    comparison.handle_heartbeat(at(17), NodeId(30), &NodeHeartbeat { role: Role::Logger, ..other });
    comparison.handle_heartbeat(at(17), THIS_ENGINE, &other);
    assert!(comparison.is_alone(at(17)), "neither a logger nor itself is another engine");
}

#[test]
fn digests_of_a_fenced_process_are_ignored() {
    let mut comparison = DigestComparison::new(THIS_ENGINE, TOKEN, INTERVAL);
    let now = Nanos::SECOND;
    comparison.compare(now, position_of(0), &|_| None);
    let wrong = FencedEngine { engine: NodeId(30), token: 1, number: 1, differs: DivergencePoint::Nowhere };
    assert!(comparison.handle_disputes(&Disputes { number: 1, open: None, fenced: vec![wrong] }));
    let later = Nanos(now.0 + 8 * INTERVAL.0);
    for reported in [Digest(5), digest(THIS_ENGINE, None, 10)] {
        receive_digest(&mut comparison, later, reported, true);
        assert_eq!(
            (comparison.unanswered_differences(later).count(), comparison.attested()),
            (0, Position::GENESIS)
        );
        assert!(comparison.is_alone(later));
    }
}

#[test]
fn engines_that_are_equal_again_report_no_difference() {
    let mut comparison = DigestComparison::new(THIS_ENGINE, TOKEN, INTERVAL);
    receive_digest(&mut comparison, Nanos(1), Digest(5), true);
    assert_eq!((comparison.unanswered_differences(Nanos(1)).count(), comparison.is_disputed()), (1, true));
    receive_digest(&mut comparison, Nanos(2), digest(THIS_ENGINE, None, 10), true);
    assert_eq!((comparison.unanswered_differences(Nanos(2)).count(), comparison.is_disputed()), (0, false));
}

//! The work of an engine's matching thread, without its sockets: it decodes frames, executes them, computes the digest, seals the events
//! and copies them into a ring.

use crate::flow::{CommandReceiver, FlowCommand};
use app::to_announce;
use exchange::{EventSink, Exchange, Limits, Replica};
use exchange_messages::OrderId;
use exchange_messages::extension::{ChangeIdCheck, Extended, IdCheck};
use smallvec::SmallVec;
use wire::event::PublishingEngine;
use wire::frame::{self, Origin};
use wire::{CommandBody, Epoch, Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Position, SourceSeq, Term};

/// Frames of one cycle, as in an engine.
const CYCLE: usize = 128;
/// Events that the publication keeps.
const KEPT_EVENTS: usize = 1 << 12;

pub(crate) struct MatchingThread {
    pub(crate) replica: Replica<Exchange>,
    stamped: Position,
    /// The frames that wait, with their lengths.
    ring: Vec<([u8; MAX_FRAME_LEN], usize)>,
    published: Vec<[u8; MAX_FRAME_LEN]>,
    events: usize,
}

impl MatchingThread {
    pub(crate) fn new(limits: Limits) -> Self {
        let exchange = Exchange::new(limits).expect("the bench's limits can be granted");
        Self {
            replica: Replica::new(exchange, EventSink::with_capacity(limits.events_reserved as usize)),
            stamped: Position::GENESIS,
            ring: Vec::new(),
            published: vec![[0; MAX_FRAME_LEN]; KEPT_EVENTS],
            events: 0,
        }
    }

    fn stamp<B: CommandBody>(&mut self, body: &B) {
        let (mut bytes, next) = ([0; MAX_FRAME_LEN], self.stamped.seq.0 + 1);
        let origin = Origin {
            source: NodeId(1),
            incarnation: Incarnation(1),
            source_seq: SourceSeq(next),
            received: Nanos(0),
        };
        let len = frame::write(&mut bytes, origin, body);
        self.stamped = frame::stamp(&mut bytes[..len], self.stamped, Epoch(1), Nanos(next));
        self.ring.push((bytes, len));
    }

    /// The work of gateway, sequencer and receiving thread.
    pub(crate) fn fill_ring(&mut self, commands: &[FlowCommand]) {
        for command in commands {
            let own = IdCheck { checked: self.stamped.seq, known: OrderId(0) };
            let extension = ChangeIdCheck { own, original: OrderId(0) };
            match *command {
                FlowCommand::New(body) => self.stamp(&Extended { body, extension: own }),
                FlowCommand::Cancel(body) => self.stamp(&Extended { body, extension }),
                FlowCommand::Replace(body) => self.stamp(&Extended { body, extension }),
            }
        }
    }

    /// Executes the frames that wait.
    #[inline(never)]
    pub(crate) fn drain_ring(&mut self) {
        let Self { replica, ring, published, events, .. } = self;
        let publisher = PublishingEngine { epoch: Epoch(1), term: Term(1), node: NodeId(2) };
        for cycle in ring.chunks(CYCLE) {
            execute_cycle(replica, cycle.iter().map(|(bytes, len)| &bytes[..*len]), publisher, |event| {
                published[*events % KEPT_EVENTS][..event.len()].copy_from_slice(event);
                *events += 1;
            });
        }
        ring.clear();
    }
}

impl CommandReceiver for MatchingThread {
    fn receive<B: CommandBody>(&mut self, body: &B) {
        self.stamp(body);
        let (bytes, len) = self.ring.pop().expect("it was added");
        self.replica
            .apply(&Frame::read_verified(&bytes[..len]).expect("it was stamped"))
            .expect("it follows");
    }
}

/// One cycle of the matching thread (`engine/src/node/matcher.rs`), whose receiving thread has checked the frames.
fn execute_cycle<'a>(
    replica: &mut Replica<Exchange>,
    frames: impl Iterator<Item = &'a [u8]>,
    publisher: PublishingEngine,
    mut publish: impl FnMut(&[u8]),
) {
    let mut decoded = SmallVec::<_, 128>::new();
    decoded.extend(
        frames.map(|bytes| Replica::<Exchange>::decode(Frame::of_bytes(bytes).expect("it was stamped"))),
    );
    for (at, frame) in decoded.iter().enumerate() {
        to_announce(&decoded, at).iter().for_each(|next| replica.announce_decoded(next));
        replica.apply_decoded(Some(replica.position()), frame).expect("it follows");
        replica.finish_events(publisher, &mut publish);
    }
}

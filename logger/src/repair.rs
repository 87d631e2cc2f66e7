//! Retransmits frames and events of the current epoch to nodes that missed them. During a failover, also
//! serves the log to the candidate sequencer that this logger has given its promise (vote).

use crate::event_journal::EventJournal;
use crate::frame_log::FrameLog;
use crate::log::Log;
use anyhow::Context;
use bus::mold::RequestPacket;
use bus::{RepairResponder, SendOutcome, Session, Socket, StreamKind, Subscription};
use journal::Stream;
use node::SessionNames;
use std::cell::Cell;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use wire::Epoch;

/// Serves retransmit requests from the logger's journals.
#[derive(Debug)]
pub(crate) struct RepairServer<S> {
    socket: S,
    names: SessionNames,
    max_datagram: usize,
    frames: RepairResponder,
    events: RepairResponder,
    /// The number of requests ignored because they were malformed, named another stream session, or asked for
    /// archived records.
    rejected_requests: u64,
    /// The last record that failed its checksum when it was about to be retransmitted.
    pub(crate) damaged: Option<(Stream, u64)>,
}

impl<S: Socket> RepairServer<S> {
    pub(crate) fn new(socket: S, names: SessionNames, max_datagram: usize) -> Self {
        let responder = || RepairResponder::new(max_datagram);
        Self {
            socket,
            names,
            max_datagram,
            frames: responder(),
            events: responder(),
            rejected_requests: 0,
            damaged: None,
        }
    }

    /// Drops pending requests after an epoch change, because the log may no longer match the history that
    /// they refer to.
    pub(crate) fn reset(&mut self) {
        self.frames = RepairResponder::new(self.max_datagram);
        self.events = RepairResponder::new(self.max_datagram);
    }

    /// Receives retransmit requests, and sends responses until the socket would block.
    pub(crate) fn poll<R: Subscription, L: Log>(
        &mut self,
        frames: &FrameLog<R, L>,
        events: Option<&EventJournal<R, L>>,
    ) -> anyhow::Result<usize> {
        let work = self.receive_requests(frames, events)?;
        let Self { socket, damaged, .. } = self;
        let damaged = Cell::from_mut(damaged);
        let work = work
            + retransmit(socket, &mut self.frames, frames.log(), |number| {
                damaged.set(Some((Stream::Frames, number)));
            })?;
        let Some(events) = events else { return Ok(work) };
        Ok(work
            + retransmit(socket, &mut self.events, events.journal(), |number| {
                damaged.set(Some((Stream::Events, number)));
            })?)
    }

    fn receive_requests<R: Subscription, L: Log>(
        &mut self,
        log: &FrameLog<R, L>,
        journal: Option<&EventJournal<R, L>>,
    ) -> anyhow::Result<usize> {
        let verified = journal.filter(|journal| journal.verified_epoch().is_some());
        let Self { socket, names, frames, events, rejected_requests, .. } = self;
        socket
            .recv(&mut |from, bytes| {
                let request = RequestPacket::parse(bytes).ok();
                let session = request.as_ref().and_then(|request| Session::parse(&request.session).ok());
                let (Some(request), Some(session)) = (request, session) else {
                    *rejected_requests += 1;
                    return;
                };
                let epoch = Epoch(session.number());
                // Ignore requests for archived records. Those are served over TCP by a thread that may block
                // on the disk.
                let is_in_log = request.first >= log.log().first();
                let is_in_journal = verified.is_some_and(|events| request.first >= events.journal().first());
                let responder = match session.stream() {
                    _ if session.tag() != names.tag => None,
                    StreamKind::Sequenced if is_in_log && log.may_serve(epoch) => Some(&mut *frames),
                    StreamKind::History if is_in_log && log.may_serve_candidate(epoch) => Some(&mut *frames),
                    StreamKind::Events if is_in_journal && log.may_serve(epoch) => Some(&mut *events),
                    _ => None,
                };
                match responder {
                    Some(responder) => responder.handle_request(from, &request),
                    None => *rejected_requests += 1,
                }
            })
            .context("cannot receive requests for repair")
    }

    /// The number of retransmit requests that were ignored.
    pub(crate) fn rejected_requests(&self) -> u64 {
        self.rejected_requests
    }

    pub(crate) fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.socket.descriptors(out);
    }
}

/// Sends pending retransmissions. If the socket would block, the rest is retried in the next cycle. Corrupt
/// records are reported to `on_damage` instead of being sent.
fn retransmit(
    socket: &mut impl Socket,
    responder: &mut RepairResponder,
    log: &impl Log,
    on_damage: impl Fn(u64),
) -> anyhow::Result<usize> {
    responder.begin_cycle();
    let mut work = 0;
    let intact = |number| {
        let message = log.get(number)?;
        let block = block_at(number, message);
        if block.is_none() {
            on_damage(number);
        }
        block
    };
    while let Some(transmit) = responder.poll_transmit(intact) {
        work += 1;
        // Retransmissions are unicast, so the multicast address is only a placeholder.
        let no_group = SocketAddr::from(([0, 0, 0, 0], 0));
        if socket.send(&transmit, no_group).context("cannot answer a request for repair")?
            == SendOutcome::WouldBlock
        {
            responder.requeue();
            break;
        }
    }
    Ok(work)
}

/// What the stream carries under `number`: the stored message, or a placeholder if it is a shared frame that
/// ends with a later number. Returns `None` if the message is damaged, or does not cover that number.
fn block_at(number: u64, message: &[u8]) -> Option<&[u8]> {
    if { wire::prelude::check(message).ok()?.number } == number {
        return Some(message);
    }
    wire::Frame::read_verified(message).ok()?.position_of(wire::Seq(number))?;
    Some(wire::shared_frame::PLACEHOLDER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::frame::{self, Origin};
    use wire::shared_frame::{FrameBuilder, PLACEHOLDER};
    use wire::{Epoch, Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Position, SourceSeq};

    /// A placeholder in the place of a damaged frame would make the receiver skip that frame for good.
    #[test]
    fn only_an_intact_frame_gets_placeholders() {
        let (mut builder, mut bytes) = (FrameBuilder::default(), [0; MAX_FRAME_LEN]);
        for source_seq in (1..=3).map(SourceSeq) {
            let origin =
                Origin { source: NodeId(1), incarnation: Incarnation(1), source_seq, received: Nanos(0) };
            let length = frame::write_body(&mut bytes, origin, 0x20, b"request");
            assert!(builder.add(&Frame::read(&bytes[..length]).unwrap()));
        }
        let mut shared = builder.finish().unwrap().to_vec();
        frame::stamp(&mut shared, Position::GENESIS, Epoch(1), Nanos(0));
        let expected = [None, Some(PLACEHOLDER), Some(PLACEHOLDER), Some(&shared[..]), None];
        assert_eq!([0, 1, 2, 3, 4].map(|number| block_at(number, &shared)), expected);
        // The frame now claims to end with command 7.
        shared[8] ^= 4;
        assert!((0..9).all(|number| block_at(number, &shared).is_none()));
    }
}

//! Applies the commit rule for an engine that serves its process. Such an engine executes only committed
//! frames, and its clients cannot wait for the leader's next heartbeat to report the commit.

use bus::Socket;
use cluster::CommitTracker;
use std::io;
use wire::{Ack, Epoch, Seq};

/// The maximum number of acknowledgement batches read per cycle.
const MAX_BATCHES_PER_CYCLE: usize = 4;

/// Receives the loggers' acknowledgements and counts them.
#[derive(Debug)]
pub(super) struct AckCounter<S> {
    pub(super) socket: S,
    /// The caller must show it the frames that begin the followed epoch, because they name the voters.
    pub(super) tracker: CommitTracker,
    cluster: u64,
}

impl<S: Socket> AckCounter<S> {
    pub(super) fn new(socket: S, cluster: u64) -> Self {
        Self { socket, tracker: CommitTracker::default(), cluster }
    }

    /// Starts counting in a new epoch. The earlier commit index is not kept, because the epoch reuses
    /// committed sequence numbers if an operator has accepted a loss.
    pub(super) fn follow_epoch(&mut self, epoch: Epoch) {
        self.tracker = CommitTracker::new(Seq(0));
        self.tracker.follow_epoch(epoch);
    }

    /// Counts an acknowledgement that came with the sequenced stream.
    pub(super) fn handle_ack(&mut self, ack: &Ack) {
        if ack.cluster == self.cluster {
            self.tracker.handle_ack(ack);
        }
    }

    /// Counts the acknowledgements that have arrived, and returns the number of datagrams.
    pub(super) fn receive(&mut self) -> io::Result<usize> {
        let Self { socket, tracker, cluster } = self;
        let mut work = 0;
        for _ in 0..MAX_BATCHES_PER_CYCLE {
            let received = socket.recv(&mut |_, bytes| {
                if let Some(ack) = Ack::read(bytes).ok().filter(|ack| ack.cluster == *cluster) {
                    tracker.handle_ack(&ack);
                }
            })?;
            work += received;
            if received == 0 {
                break;
            }
        }
        Ok(work)
    }
}

//! The thread of a logger that acknowledges frames after it has synced them. Promises, truncations and new
//! incarnations can fall between the start of its sync and the acknowledgement.

use crate::host_network::{HostNetwork, SimSocket};
use crate::trace;
use logger::{PendingAck, UnsyncedAck};
use node::MulticastSender;
use wire::Seq;

#[derive(Debug)]
pub(crate) struct CommitThread {
    pending: PendingAck,
    acks: MulticastSender<SimSocket>,
    unsynced: Option<UnsyncedAck>,
}

impl CommitThread {
    pub(crate) fn new(pending: PendingAck, network: HostNetwork<'_>) -> Self {
        Self { pending, acks: network.speaker(network.configuration.streams.acks), unsynced: None }
    }

    pub(crate) fn begin_sync(&mut self) {
        self.unsynced = self.pending.take();
    }

    pub(crate) fn finish_sync(&mut self, synced: Seq) {
        let Some(unsynced) = self.unsynced.take() else { return };
        match self.pending.confirm(unsynced, synced) {
            Some(ack) => _ = self.acks.send(&ack.to_bytes()).expect("an acknowledgement fits a datagram"),
            None => trace::count("acknowledgement withdrawn during its sync"),
        }
    }
}

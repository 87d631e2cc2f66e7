//! A shared memory limit for the buffered updates of all channels. Each instrument has a dozen channels that
//! each buffer a few hundred updates, so thousands of instruments would otherwise take gigabytes.

use super::channel::Channel;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};

/// The most bytes of buffered updates. Beyond this the oldest are evicted, and clients that missed them get a
/// snapshot.
const MAX_LEN: usize = 64 << 20;
/// The bytes counted for each update in addition to its text.
const OVERHEAD: usize = 160;

/// Tracks the buffered updates of all channels, oldest first. A channel may already have evicted some of
/// them.
#[derive(Default)]
pub(super) struct UpdateBudget {
    updates: VecDeque<(Weak<Channel>, u64, usize)>,
    len: usize,
}

impl UpdateBudget {
    /// Accounts for a newly published update, and evicts the oldest ones if the budget is exceeded.
    pub(super) fn add(&mut self, channel: &Arc<Channel>, seq: u64, bytes: usize) {
        self.add_within(MAX_LEN, channel, seq, bytes);
    }

    fn add_within(&mut self, most: usize, channel: &Arc<Channel>, seq: u64, bytes: usize) {
        self.updates.push_back((Arc::downgrade(channel), seq, bytes + OVERHEAD));
        self.len += bytes + OVERHEAD;
        while self.len > most
            && let Some((channel, seq, len)) = self.updates.pop_front()
        {
            self.len -= len;
            if let Some(channel) = channel.upgrade() {
                channel.evict_upto(seq);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_updates_of_all_channels_are_dropped_and_clients_get_a_snapshot_instead() {
        let (mut budget, channels) = (UpdateBudget::default(), [(); 2].map(|()| Arc::<Channel>::default()));
        for seq in 1..=100 {
            let channel = &channels[seq as usize % 2];
            channel.publish(seq, &"x".repeat(840), Arc::new(|| "snapshot".to_owned()));
            budget.add_within(10_000, channel, seq, 840);
        }
        assert!(budget.len <= 10_000 && budget.updates.len() == 10);
        let texts = |seen| channels[0].updates_since(Some(seen)).texts;
        assert_eq!(texts(90).len(), 5);
        assert_eq!(texts(50).iter().map(|text| text.to_string()).collect::<Vec<_>>(), ["snapshot"]);
    }
}

//! How much of a limited store one participant may use.

use collections::Registry;
use exchange_messages::ParticipantId;

/// Shares a store's slots among participants by a dynamic threshold: a participant may take another slot only
/// while it has fewer than remain free. A single participant can thus take at most half, leaving capacity for
/// others.
#[derive(Clone, Debug)]
pub(crate) struct Shares {
    taken: Registry<u32>,
    total: u32,
    limit: u32,
}

impl Shares {
    pub(crate) fn new(participants: u32, limit: u32) -> Self {
        Self { taken: Registry::new(participants, 0), total: 0, limit }
    }

    /// Raises the limits on participants and slots.
    pub(crate) fn raise(&mut self, participants: u32, limit: u32) {
        self.taken.raise(participants);
        self.limit = limit;
    }

    /// The number of slots in use by all participants.
    pub(crate) fn total(&self) -> u32 {
        self.total
    }

    /// Whether the participant may take another slot.
    #[inline]
    pub(crate) fn has_capacity(&self, participant: ParticipantId) -> bool {
        self.taken(participant) < self.limit.saturating_sub(self.total)
    }

    #[inline]
    pub(crate) fn taken(&self, participant: ParticipantId) -> u32 {
        self.taken[participant.0 as usize]
    }

    #[inline]
    pub(crate) fn take(&mut self, participant: ParticipantId) {
        self.taken[participant.0 as usize] += 1;
        self.total += 1;
    }

    #[inline]
    pub(crate) fn release(&mut self, participant: ParticipantId) {
        self.taken[participant.0 as usize] -= 1;
        self.total -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_participant_gets_half_and_leaves_room_for_others() {
        let mut shares = Shares::new(4, 16);
        let fill = |shares: &mut Shares, participant| {
            while shares.has_capacity(participant) {
                shares.take(participant);
            }
            shares.taken(participant)
        };
        assert_eq!([1, 2, 3].map(|number| fill(&mut shares, ParticipantId(number))), [8, 4, 2]);
        (0..6).for_each(|_| shares.release(ParticipantId(1)));
        assert!(shares.has_capacity(ParticipantId(3)));
    }
}

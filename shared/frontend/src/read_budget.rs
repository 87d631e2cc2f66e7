//! Limits how many client bytes a gateway reads per duty cycle.
//!
//! Normally the budget is small, which keeps cycles short and lets socket buffers absorb bursts. Under
//! sustained overload that backlog would keep growing, and orders would execute seconds late. The gateway
//! then switches to *flood* mode: it reads far more than the cluster can accept, and rejects the excess
//! promptly. The caller supplies the time.

use wire::Nanos;

/// The size of one socket read. `FLOOD_READ_BYTES` applies instead under sustained overload.
pub(crate) const READ_BYTES: usize = 8 << 10;
pub(crate) const FLOOD_READ_BYTES: usize = 64 << 10;
/// How much client input one duty cycle may read, counted in full-size socket reads. Once that is reached, no
/// further connection is read in the cycle. Without this limit, an overloaded gateway could spend all its
/// time rejecting orders and none serving the accepted ones.
pub(crate) const READS_PER_CYCLE: usize = 8;
/// Flood mode, in which the gateway reads much more per duty cycle, starts once every cycle for this long has
/// used up the normal read budget. It ends once no cycle has done so for this long.
const FLOOD_TIME: Nanos = Nanos::from_millis(250);

#[derive(Debug, Default)]
pub(crate) struct ReadBudget {
    /// Bytes that this cycle has read.
    pub(crate) spent: usize,
    is_flooded: bool,
    /// The last time that a duty cycle's load matched the current mode: heavy if `is_flooded`, light
    /// otherwise. The mode switches after `FLOOD_TIME` without a match.
    confirmed_at: Nanos,
}

impl ReadBudget {
    pub(crate) fn begin_cycle(&mut self, now: Nanos) {
        let was_busy = std::mem::take(&mut self.spent) >= READS_PER_CYCLE * READ_BYTES;
        if was_busy == self.is_flooded || now.since(self.confirmed_at) >= FLOOD_TIME {
            (self.is_flooded, self.confirmed_at) = (was_busy, now);
        }
    }

    pub(crate) fn read_len(&self) -> usize {
        if self.is_flooded { FLOOD_READ_BYTES } else { READ_BYTES }
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.spent >= READS_PER_CYCLE * self.read_len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates one cycle per millisecond with the given bytes arriving, and returns the backlog after each.
    fn backlog(arrivals: impl Iterator<Item = usize>, budget: &mut ReadBudget) -> Vec<usize> {
        let mut waiting = 0;
        let cycle = |(millis, arrived)| {
            budget.begin_cycle(Nanos::from_millis(millis));
            waiting += arrived;
            while waiting > 0 && !budget.is_spent() {
                let read = budget.read_len().min(waiting);
                (waiting, budget.spent) = (waiting - read, budget.spent + read);
            }
            waiting
        };
        (0..).zip(arrivals).map(cycle).collect()
    }

    #[test]
    fn bursts_wait_in_their_sockets() {
        let bursts = (0..3_000).map(|millis| if millis % 200 == 0 { 10 << 20 } else { 0 });
        let waiting = backlog(bursts, &mut ReadBudget::default());
        assert!(waiting.windows(2).all(|pair| pair[0] <= pair[1] + (64 << 10)));
    }

    #[test]
    fn an_overload_that_lasts_is_read_as_it_arrives_until_it_ends() {
        let mut budget = ReadBudget::default();
        let arrivals = (0..3_000).map(|millis| if millis < 2_500 { 200_000 } else { 1_000 });
        let waiting = backlog(arrivals, &mut budget);
        assert!(waiting[200] > 0 && waiting[500..].iter().all(|bytes| *bytes == 0));
        assert!(!budget.is_flooded);
    }
}

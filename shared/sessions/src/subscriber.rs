//! Tracks one subscription at a gateway, and checks that the follower's position exists in the log.
//!
//! A cluster that is restored from a backup reuses the numbers of the publications that it has lost. A
//! follower therefore also sends its *history*: the log's chain hash at the last publication that it
//! received. The gateway sends no publication until it has compared that hash with the log.
//!
//! If a follower is ahead of the gateway's last publication, the gateway may simply be lagging. To find out,
//! the gateway sends a *probe*: a no-op command that acts as a read barrier. The probe's response is ordered
//! after every publication that any gateway has already delivered. If the follower is still ahead when the
//! response arrives, its position is not in the log.

use crate::protocol::{Head, Kind};
use crate::publications::{Missing, Publications};

/// The gateway stops queueing publications for a follower at this many bytes per duty cycle, so that it
/// notices backpressure from the socket before it queues more.
const MAX_BURST_BYTES: usize = 256 << 10;

/// Why a follower cannot be sent its next publication.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Obstacle {
    /// The publication with this number is needed, but is not in memory.
    Missing(u64, Missing),
    /// The follower is ahead of this gateway.
    Ahead,
    /// The log does not have the follower's position.
    Lost,
}

#[derive(Debug)]
pub(crate) struct Subscriber {
    /// The number of the next publication to send; at least 1.
    pub(crate) next: u64,
    /// The chain hash at the publication before `next`, or 0 if it is unknown. `None` if the client's Follow
    /// message had no hash, in which case only the publication number is checked.
    history: Option<u64>,
    is_checked: bool,
    /// Whether the gateway has been in contact with the cluster at some time since the subscription began.
    pub(crate) has_begun: bool,
    /// Whether publication numbers have been skipped since the last publication sent to this subscriber, for
    /// example because they were addressed to another caller. The gap must be announced before the next
    /// publication.
    has_skipped: bool,
    /// The command number of the no-op that the gateway sent as a read barrier, to check whether this
    /// subscriber's position exists. `None` if none was sent.
    pub(crate) probe: Option<u64>,
}

impl Subscriber {
    /// Starts a subscription from a Follow message. `number` is the first publication wanted, or 0 for new
    /// publications only. `payload` optionally holds the follower's chain hash.
    pub(crate) fn new(number: u64, payload: &[u8], publications: &Publications) -> Self {
        let next = if number == 0 { publications.next() } else { number };
        let mut history = <[u8; 8]>::try_from(payload).ok().map(u64::from_le_bytes);
        if let (Some(0), Ok(previous)) = (history, publications.get(next - 1)) {
            history = Some(previous.history);
        }
        Self { next, history, is_checked: next == 1, has_begun: false, has_skipped: false, probe: None }
    }

    /// The head of a message that tells the follower its position.
    pub(crate) fn head(&self, kind: Kind) -> Head {
        Head::new(kind, self.next).in_session(0, self.history.unwrap_or(0))
    }

    /// Appends the next publications for `caller` to `to`, once the follower's position has been checked.
    /// `answered` is the number of the gateway's last answered command, which shows whether the probe has
    /// completed.
    pub(crate) fn write(
        &mut self,
        publications: &Publications,
        caller: &[u8],
        answered: u64,
        to: &mut Vec<u8>,
    ) -> Result<(), Obstacle> {
        if !self.is_checked {
            self.check(publications, answered)?;
            self.is_checked = true;
        }
        while self.next < publications.next() && to.len() < MAX_BURST_BYTES {
            let entry = publications.get(self.next).map_err(|why| Obstacle::Missing(self.next, why))?;
            let (history, is_wanted) = (self.history.and(Some(entry.history)), entry.is_for(caller));
            if is_wanted {
                let body = publications
                    .body(self.next, entry)
                    .map_err(|(part, why)| Obstacle::Missing(part, why))?;
                // A follower treats a gap as an error unless the gateway has announced it.
                if self.has_skipped {
                    self.head(Kind::Following).write(&[], to);
                }
                self.history = history;
                self.head(Kind::Publication).write(&body, to);
            }
            (self.next, self.history, self.has_skipped) = (self.next + 1, history, !is_wanted);
        }
        Ok(())
    }

    /// Checks the follower's position against the log. If the follower does not know its chain hash yet,
    /// takes the hash from the log.
    fn check(&mut self, publications: &Publications, answered: u64) -> Result<(), Obstacle> {
        if self.next > publications.next() {
            let is_current = self.probe.is_some_and(|probe| probe <= answered);
            return Err(if is_current { Obstacle::Lost } else { Obstacle::Ahead });
        }
        let Some(claimed) = self.history else { return Ok(()) };
        match publications.get(self.next - 1) {
            Ok(previous) if claimed != 0 && claimed != previous.history => return Err(Obstacle::Lost),
            Ok(previous) => self.history = Some(previous.history),
            // The follower has no hash to check, and will get one with the next publication, so there is no
            // need to fetch the previous one.
            Err(Missing::NotFetched) if claimed == 0 && self.next < publications.next() => {}
            Err(Missing::NotFetched) => return Err(Obstacle::Missing(self.next - 1, Missing::NotFetched)),
            // The loggers no longer have the publication whose hash the subscriber sent. If a service
            // publishes rarely, retention can remove even its latest publication although the subscriber has
            // missed nothing. So accept the position unchecked. The subscriber still gets an error if the
            // next publication that it needs has been removed too.
            Err(Missing::Removed) => {}
        }
        Ok(())
    }
}

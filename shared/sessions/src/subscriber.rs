//! A gateway's side of one follower.
//!
//! A restored cluster reuses the numbers of the publications that it has lost. So a follower also names the history
//! of its last publication, and gets nothing until the gateway has compared that with the log.
//!
//! A position beyond the gateway's last publication may only mean that this gateway lags. The gateway then sends a
//! probe, a command without effect. Its answer follows everything that any gateway had delivered before, so a
//! position that is still beyond the end is not in the log.

use crate::protocol::{Head, Kind};
use crate::publications::{Missing, Publications};

/// A follower gets this much in one cycle, so that a full socket is noticed in time.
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
    /// The history of the publication before `next`, or 0 if it is unknown. `None` if the client keeps only numbers.
    history: Option<u64>,
    is_checked: bool,
    /// The command number of the probe, once one has been sent.
    pub(crate) probe: Option<u64>,
}

impl Subscriber {
    /// Takes the number and the payload of a Follow message.
    pub(crate) fn new(number: u64, payload: &[u8], publications: &Publications) -> Self {
        let next = if number == 0 { publications.next() } else { number };
        let mut history = <[u8; 8]>::try_from(payload).ok().map(u64::from_le_bytes);
        if let (Some(0), Ok(previous)) = (history, publications.get(next - 1)) {
            history = Some(previous.history);
        }
        Self { next, history, is_checked: next == 1, probe: None }
    }

    /// The head of a message that tells the follower its position.
    pub(crate) fn head(&self, kind: Kind) -> Head {
        Head::new(kind, self.next).in_session(0, self.history.unwrap_or(0))
    }

    /// Appends the next publications. `answered` is the number of the gateway's last answered command.
    pub(crate) fn write(
        &mut self,
        publications: &Publications,
        answered: u64,
        to: &mut Vec<u8>,
    ) -> Result<(), Obstacle> {
        if !self.is_checked {
            self.check(publications, answered)?;
            self.is_checked = true;
        }
        while self.next < publications.next() && to.len() < MAX_BURST_BYTES {
            let entry = publications.get(self.next).map_err(|why| Obstacle::Missing(self.next, why))?;
            self.history = self.history.and(Some(entry.history));
            self.head(Kind::Publication).write(&entry.body, to);
            self.next += 1;
        }
        Ok(())
    }

    /// Compares the follower's position with the log, and fills in a history that the follower does not know yet.
    fn check(&mut self, publications: &Publications, answered: u64) -> Result<(), Obstacle> {
        if self.next > publications.next() {
            let is_current = self.probe.is_some_and(|probe| probe <= answered);
            return Err(if is_current { Obstacle::Lost } else { Obstacle::Ahead });
        }
        let Some(claimed) = self.history else { return Ok(()) };
        match publications.get(self.next - 1) {
            Ok(previous) if claimed != 0 && claimed != previous.history => return Err(Obstacle::Lost),
            Ok(previous) => self.history = Some(previous.history),
            // There is nothing to compare, and the next publication will tell the follower its history.
            Err(Missing::NotFetched) if claimed == 0 && self.next < publications.next() => {}
            Err(Missing::NotFetched) => return Err(Obstacle::Missing(self.next - 1, Missing::NotFetched)),
            // Retention may remove the last publication of a quiet service, whose followers have missed nothing.
            // A follower still gets an error if its next publication is removed too.
            Err(Missing::Removed) => {}
        }
        Ok(())
    }
}

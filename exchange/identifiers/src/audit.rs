//! Verifies an index that has no binding, by looking up the ids of the events that it claims to hold.

use crate::event::{Effect, IdEvent};
use crate::ledger::Participants;
use crate::{IdFile, IdLookup, IdOwner, IdReader};
use std::collections::BTreeSet;
use wire::{Outbound, SessionId};

/// After the first `EVENTS_WITHOUT_SAMPLING` events, only one in this many is looked up. A file from another index
/// lacks many ids, so a sample finds it.
const SAMPLE_INTERVAL: u64 = 17;
const EVENTS_WITHOUT_SAMPLING: u64 = 1 << 20;

/// An audit in progress. Its events may begin anywhere, since loggers remove old ones.
pub struct Audit<F> {
    /// Never refreshed, so that it shows the index as of `last`, even if a day ends.
    reader: IdReader<F>,
    last: Outbound,
    participants: Participants,
    events: u64,
    /// Whether a client order id was not found. A later end of day clears this, because the id may have expired
    /// then.
    lacks_order_id: bool,
    /// The sessions with a ledger id that was not found. Ids are looked up under the session's current participant,
    /// so a later reassignment of the session explains the miss and clears it. Requests that name their own
    /// participant are recorded under session 0, which is never cleared.
    lacking_sessions: BTreeSet<SessionId>,
}

impl<F: IdFile> Audit<F> {
    pub(crate) fn new(mut reader: IdReader<F>, last: Outbound, participants: Participants) -> Self {
        reader.refresh();
        Self {
            reader,
            last,
            participants,
            events: 0,
            lacks_order_id: false,
            lacking_sessions: BTreeSet::new(),
        }
    }

    /// The audit needs the events up to this one, and ignores later ones.
    #[must_use]
    pub fn last_event(&self) -> Outbound {
        self.last
    }

    /// Checks the next event. `wait` is called while the disk reads a block.
    pub fn handle_event(&mut self, &IdEvent { position, session, effect, .. }: &IdEvent, wait: impl Fn()) {
        if position.last > self.last {
            return;
        }
        self.events += 1;
        let is_sampled =
            self.events <= EVENTS_WITHOUT_SAMPLING || self.events.is_multiple_of(SAMPLE_INTERVAL);
        let lacks = |owner, id| {
            let mut lookups =
                std::iter::repeat_with(|| self.reader.find(owner, id)).take_while(|_| is_sampled);
            let found = lookups.find(|found| {
                *found != IdLookup::Loading || {
                    wait();
                    false
                }
            });
            found.is_some_and(|found| !matches!(found, IdLookup::Used(_)))
        };
        match effect {
            Effect::Accepted(_, id) | Effect::Replaced(_, id) | Effect::EndedBy(_, id) => {
                self.lacks_order_id |= lacks(IdOwner::Session(session), id);
            }
            Effect::Ledger(request) => {
                let owner = self.participants.owner_of(&request, session);
                if owner.is_some_and(|owner| lacks(IdOwner::Participant(owner), request.id)) {
                    self.lacking_sessions.insert(if request.booked_for.0 == 0 {
                        session
                    } else {
                        SessionId(0)
                    });
                }
            }
            Effect::DayEnded => self.lacks_order_id = false,
            Effect::SessionAssigned(session, _) => _ = self.lacking_sessions.remove(&session),
            Effect::None | Effect::Ended(_) => {}
        }
    }

    /// Whether the index has every id that it should have. Ask after the last event.
    #[must_use]
    pub fn has_passed(&self) -> bool {
        !self.lacks_order_id && self.lacking_sessions.is_empty()
    }
}

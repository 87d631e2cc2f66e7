//! The index as it follows from the events: it adds the ids that they use, and knows which orders are open when a day ends.

use crate::answer::StoredAnswer;
use crate::event::{Effect, IdEvent};
use crate::hash::UsedId;
use crate::index::{IdIndex, IdIndexError, IndexLimits, IndexSize};
use crate::ledger::{Participants, UsedRequest};
use crate::state::AppliedEvents;
use crate::{IdOwner, IdStorage, PublishedIds};
use hashbrown::HashSet;
use rustc_hash::FxBuildHasher;
use std::io;
use wire::{ClOrdId, Event, FrameError, OrderId, Seq};

/// Events after which the state is written even if they used few ids, so that a restart applies no more than these.
const EVENTS_PER_STATE: u64 = 4 << 20;

/// Ids whose places in the table are loaded together. Each lies elsewhere in memory.
const QUEUED_IDS: usize = 16;

/// The index of the client order ids of a trading day and of the ids of all requests to the ledger, as it follows from
/// the committed events.
pub struct OrderIds<S: IdStorage> {
    index: IdIndex<S>,
    applied: AppliedEvents,
    open_orders: HashSet<OrderId, FxBuildHasher>,
    participants: Participants,
    /// Ids and events since the state was written last.
    new_ids: usize,
    new_events: u64,
    /// The state is to be written as soon as the disk takes it.
    is_state_due: bool,
    /// Ids of an [`EventBatch`] that are not in the index yet, and the command up to which it is complete with them.
    queued: Vec<UsedId>,
    queued_to: Option<Seq>,
}

/// Applies several events faster than [`OrderIds::handle_event`] does. Readers see all their ids once it is dropped.
pub struct EventBatch<'a, S: IdStorage>(&'a mut OrderIds<S>);

impl<S: IdStorage> EventBatch<'_, S> {
    /// Applies the next event. It does not use the disk.
    ///
    /// # Errors
    /// The event cannot be read.
    pub fn handle_event(&mut self, event: &Event<'_>) -> Result<(), FrameError> {
        IdEvent::read(event, |read| self.apply(&read))
    }

    /// The same for an event that was read before.
    pub fn apply(&mut self, event: &IdEvent) {
        self.0.queue_event(event);
    }
}

impl<S: IdStorage> Drop for EventBatch<'_, S> {
    fn drop(&mut self) {
        self.0.insert_queued();
    }
}

impl<S: IdStorage> OrderIds<S> {
    /// Opens the index of a cluster. It is empty if there is none, or if a file is damaged: then all events must be
    /// applied again. `seeds` must be random, so that clients cannot choose ids with the same hash.
    ///
    /// # Errors
    /// The directory cannot be used, or holds the index of another cluster.
    pub fn open(
        storage: S,
        cluster: u64,
        seeds: [u64; 2],
        limits: IndexLimits,
        published: PublishedIds<S::File>,
    ) -> io::Result<Self> {
        let (index, state) = IdIndex::open(storage, cluster, seeds, limits, published)?;
        Ok(Self {
            index,
            applied: state.applied,
            open_orders: state.open_orders.iter().map(|order| OrderId(order.0)).collect(),
            participants: state.participants.into_iter().collect(),
            new_ids: 0,
            new_events: 0,
            is_state_due: false,
            queued: Vec::with_capacity(QUEUED_IDS),
            queued_to: None,
        })
    }

    /// The events that were applied. The next one must be the one behind them.
    #[must_use]
    pub fn applied(&self) -> AppliedEvents {
        self.applied
    }

    /// The command up to which the index is complete.
    #[must_use]
    pub fn complete_to(&self) -> Seq {
        self.index.complete_to()
    }

    /// Its size.
    #[must_use]
    pub fn size(&self) -> IndexSize {
        self.index.size()
    }

    /// Whether the disk has not taken ids for so long that no more events may be applied.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.index.is_full()
    }

    /// Forgets everything. The events must be applied again from the first one on.
    pub fn clear(&mut self) {
        self.index.clear();
        self.open_orders.clear();
        self.participants = Participants::default();
        self.applied = AppliedEvents::default();
        (self.new_ids, self.new_events, self.is_state_due) = (0, 0, false);
    }

    /// Applies the next event. It does not use the disk.
    ///
    /// # Errors
    /// The event cannot be read.
    pub fn handle_event(&mut self, event: &Event<'_>) -> Result<(), FrameError> {
        self.batch().handle_event(event)
    }

    /// Begins to apply the next events.
    pub fn batch(&mut self) -> EventBatch<'_, S> {
        EventBatch(self)
    }

    fn queue_event(&mut self, &IdEvent { position, is_continued, session, effect }: &IdEvent) {
        let cause = position.cause.seq;
        if cause > self.applied.cause.seq {
            // The events of the commands before it are complete.
            self.queued_to = Some(Seq(cause.0 - 1));
        }
        if !is_continued {
            self.applied = position;
        }
        self.new_events += 1;
        let owner = IdOwner::Session(session);
        match effect {
            Effect::None => {}
            Effect::Accepted(order, id) => {
                self.add(owner, id, Seq(order.0), StoredAnswer::default());
                self.open_orders.insert(order);
            }
            Effect::Replaced(order, id) => self.add(owner, id, Seq(order.0), StoredAnswer::default()),
            Effect::EndedBy(order, id) => {
                self.add(owner, id, Seq(order.0), StoredAnswer::default());
                self.open_orders.remove(&order);
            }
            Effect::Ended(order) => _ = self.open_orders.remove(&order),
            Effect::DayEnded => {
                self.insert_queued();
                self.index.end_day(self.open_orders());
                self.is_state_due = true;
            }
            Effect::SessionAssigned(session, participant) => self.participants.assign(session, participant),
            Effect::Ledger(UsedRequest { id, booked_for, answer }) => {
                let booked_for = Some(booked_for).filter(|participant| participant.0 != 0);
                // The exchange executes no request of a session without a participant.
                if let Some(participant) = booked_for.or_else(|| self.participants.get(session)) {
                    self.add(IdOwner::Participant(participant), id, cause, answer);
                }
            }
        }
    }

    /// The id stands for this command.
    fn add(&mut self, owner: IdOwner, id: ClOrdId, command: Seq, answer: StoredAnswer) {
        if self.queued.len() == QUEUED_IDS {
            self.insert_queued();
        }
        let id = UsedId { hash: self.index.hasher.hash(owner, id), command, answer };
        self.index.prefetch(&id);
        self.queued.push(id);
        self.new_ids += 1;
    }

    /// Readers take the position before they look an id up, so it follows the ids.
    fn insert_queued(&mut self) {
        self.queued.drain(..).for_each(|id| self.index.insert(id));
        if let Some(command) = self.queued_to.take() {
            self.index.set_complete_to(command);
        }
    }

    fn open_orders(&self) -> Vec<Seq> {
        self.open_orders.iter().map(|order| Seq(order.0)).collect()
    }

    /// Writes what is due to the disk, and merges files, at most so many ids in one call. Returns whether there is more
    /// to merge. Call it often.
    ///
    /// # Errors
    /// The disk takes nothing, or a file is damaged.
    pub fn write(&mut self, merged_ids: usize) -> Result<bool, IdIndexError> {
        self.index.write_waiting()?;
        let is_full = self.index.is_table_full();
        // The state names all open orders. It is not written more often than as many ids were added.
        let is_state_due =
            is_full && self.new_ids >= self.open_orders.len() || self.new_events >= EVENTS_PER_STATE;
        if self.is_state_due || is_state_due {
            self.write_state()?;
        } else if is_full {
            self.index.write_all()?;
        }
        self.index.merge(merged_ids)
    }

    /// Writes everything to the disk, so that the index continues from here after a restart.
    ///
    /// # Errors
    /// The disk takes nothing.
    pub fn write_state(&mut self) -> Result<(), IdIndexError> {
        self.is_state_due = true;
        self.index.write_all()?;
        self.index.write_state(self.applied, self.open_orders(), self.participants.to_list())?;
        (self.new_ids, self.new_events, self.is_state_due) = (0, 0, false);
        Ok(())
    }
}

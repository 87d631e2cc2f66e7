//! Drop copies: which sessions receive copies of the execution reports of others.

use exchange_messages::event::RejectReason;
use exchange_messages::terms::{MOST_DROP_COPIES, MassScope};
use exchange_messages::{AccountId, ParticipantId};
use hashbrown::{HashMap, HashSet};
use rustc_hash::FxBuildHasher;
use std::ops::Range;
use wire::SessionId;

/// Whose execution reports are copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum DropCopySource {
    Session(SessionId),
    Account(AccountId),
    Participant(ParticipantId),
}

impl DropCopySource {
    /// The scope and subject id that represent this source in commands and events.
    pub(crate) fn scope(self) -> (MassScope, u32) {
        match self {
            Self::Session(SessionId(of)) => (MassScope::Session, of),
            Self::Account(AccountId(of)) => (MassScope::Account, of),
            Self::Participant(ParticipantId(of)) => (MassScope::Participant, of),
        }
    }
}

/// The number of subscriptions to preallocate.
const INITIAL_CAPACITY: usize = 1_024;

/// All drop copy subscriptions.
#[derive(Clone, Debug)]
pub(crate) struct DropCopies {
    /// Sorted `(source, recipient)` pairs.
    subscriptions: Vec<(DropCopySource, SessionId)>,
    /// Each source's range within `subscriptions`.
    ranges: HashMap<DropCopySource, Range<usize>, FxBuildHasher>,
    /// The sessions that receive any copies.
    recipients: HashSet<SessionId, FxBuildHasher>,
    /// Reused for the recipients of one report.
    buffer: Vec<SessionId>,
}

impl DropCopies {
    pub(crate) fn new() -> Self {
        Self {
            subscriptions: Vec::with_capacity(INITIAL_CAPACITY),
            ranges: HashMap::with_capacity_and_hasher(INITIAL_CAPACITY, FxBuildHasher),
            recipients: HashSet::with_capacity_and_hasher(INITIAL_CAPACITY, FxBuildHasher),
            buffer: Vec::with_capacity(3 * MOST_DROP_COPIES),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.subscriptions.is_empty()
    }

    /// Whether the session receives any copies.
    pub(crate) fn has_any(&self, recipient: SessionId) -> bool {
        self.recipients.contains(&recipient)
    }

    /// All subscriptions as sorted `(source, recipient)` pairs.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (DropCopySource, SessionId)> + Clone {
        self.subscriptions.iter().copied()
    }

    pub(crate) fn subscribe(&mut self, of: DropCopySource, to: SessionId) -> Result<(), RejectReason> {
        match self.subscriptions.binary_search(&(of, to)) {
            Ok(_) => Err(RejectReason::AlreadyDefined),
            Err(_) if self.subscriptions_to(of).len() >= MOST_DROP_COPIES => Err(RejectReason::OutOfRange),
            Err(at) => {
                self.subscriptions.insert(at, (of, to));
                self.update_maps();
                Ok(())
            }
        }
    }

    pub(crate) fn unsubscribe(&mut self, of: DropCopySource, to: SessionId) -> Result<(), RejectReason> {
        let at = self.subscriptions.binary_search(&(of, to)).map_err(|_| RejectReason::OutOfRange)?;
        self.subscriptions.remove(at);
        self.update_maps();
        Ok(())
    }

    fn update_maps(&mut self) {
        self.recipients.clear();
        self.recipients.extend(self.subscriptions.iter().map(|(_, recipient)| *recipient));
        self.ranges.clear();
        for (at, (source, _)) in self.subscriptions.iter().enumerate() {
            self.ranges.entry(*source).or_insert(at..at).end = at + 1;
        }
    }

    #[inline]
    fn subscriptions_to(&self, of: DropCopySource) -> &[(DropCopySource, SessionId)] {
        self.ranges.get(&of).map_or(&[], |range| &self.subscriptions[range.clone()])
    }

    /// The recipients of a report that belongs to all these sources, sorted and without duplicates. The
    /// caller returns the buffer with [`DropCopies::return_buffer`].
    pub(crate) fn recipients_of(&mut self, sources: [Option<DropCopySource>; 3]) -> Vec<SessionId> {
        let mut buffer = std::mem::take(&mut self.buffer);
        for source in sources.into_iter().flatten() {
            buffer.extend(self.subscriptions_to(source).iter().map(|(_, recipient)| *recipient));
        }
        buffer.sort_unstable();
        buffer.dedup();
        buffer
    }

    /// Takes back the buffer that [`DropCopies::recipients_of`] returned, so that its allocation is reused.
    pub(crate) fn return_buffer(&mut self, mut buffer: Vec<SessionId>) {
        buffer.clear();
        self.buffer = buffer;
    }
}

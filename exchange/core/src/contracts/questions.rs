//! What the engine keeps of [questions](exchange_messages::contracts::QuestionTerms): their events, start times and
//! announced results.

use exchange_messages::contracts::{Announcement, QuestionTerms};
use exchange_messages::{InstrumentId, Symbol};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Epoch, Nanos};

/// How often the engine checks that the log has kept running, while a result waits.
const WATCH_INTERVAL: Nanos = Nanos::SECOND;

/// The last moment at which the log was seen to run.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Watch {
    /// Epoch 0 stands for a moment at which the log did not run.
    pub(crate) epoch: Epoch,
    pub(crate) at: Nanos,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Questions {
    /// Only of the contracts that were listed with them.
    pub(crate) terms: BTreeMap<InstrumentId, QuestionTerms>,
    /// The results that wait for their payment, and the void ones until their contracts are removed.
    pub(crate) results: BTreeMap<InstrumentId, Announcement>,
    /// The contracts that have not started, by their start time.
    pub(crate) starts: BTreeSet<(Nanos, InstrumentId)>,
    pub(crate) watch: Watch,
    /// The time at which a restore or an accepted loss has last stopped the log's clock.
    pub(crate) closed_at: Option<Nanos>,
    /// The results that wait, by their time of payment. Derived, as is `by_event`.
    pub(super) waiting: BTreeSet<(Nanos, InstrumentId)>,
    by_event: BTreeSet<(Symbol, InstrumentId)>,
}

impl Questions {
    pub(crate) fn add(&mut self, id: InstrumentId, terms: QuestionTerms, is_pending: bool) {
        self.terms.insert(id, terms);
        self.by_event.extend((!terms.event.is_empty()).then_some((terms.event, id)));
        self.starts.extend(is_pending.then_some((terms.start, id)));
    }

    pub(super) fn remove(&mut self, id: InstrumentId) {
        self.by_event.remove(&(self.terms(id).event, id));
        self.terms.remove(&id);
        self.results.remove(&id);
    }

    pub(crate) fn terms(&self, id: InstrumentId) -> QuestionTerms {
        self.terms.get(&id).copied().unwrap_or_default()
    }

    pub(crate) fn is_pending(&self, id: InstrumentId) -> bool {
        self.starts.contains(&(self.terms(id).start, id))
    }

    /// The outcomes of an event, by id.
    pub(super) fn outcomes(&self, event: Symbol) -> impl Iterator<Item = InstrumentId> {
        self.by_event.range((event, InstrumentId(0))..=(event, InstrumentId::ALL)).map(|(_, id)| *id)
    }

    /// The outcomes of a contract's event, or the contract alone if it has no event.
    pub(super) fn with_siblings(&self, id: InstrumentId) -> Vec<InstrumentId> {
        let event = self.terms(id).event;
        if event.is_empty() { vec![id] } else { self.outcomes(event).collect() }
    }

    /// Replaces a contract's result. `waits` is false once its payments have begun.
    pub(crate) fn set_result(&mut self, id: InstrumentId, result: Option<Announcement>, waits: bool) {
        if let Some(former) = self.results.remove(&id) {
            self.waiting.remove(&(former.pays_at, id));
        }
        if let Some(result) = result.filter(|result| waits || result.is_void != 0) {
            self.results.insert(id, result);
            self.waiting.extend(waits.then_some((result.pays_at, id)));
        }
    }

    /// The first time of payment, unless no result waits or halts hold them all.
    pub(super) fn next_payment(&self) -> Option<Nanos> {
        self.waiting.first().map(|(at, _)| *at).filter(|at| *at != Announcement::HELD)
    }

    /// When the results must be looked at next.
    pub(super) fn next_watch(&self) -> Option<Nanos> {
        self.next_payment().map(|at| at.min(self.watch.at.saturating_add(WATCH_INTERVAL)))
    }

    pub(super) fn next_timer(&self) -> Option<Nanos> {
        self.starts.first().map(|(at, _)| *at).into_iter().chain(self.next_watch()).min()
    }
}

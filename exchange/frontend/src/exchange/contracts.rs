//! What a gateway knows about contracts, beyond the terms that every instrument has.

use super::reference_data::Notation;
use exchange_messages::contracts::{Announcement, Contract, QuestionTerms};
use exchange_messages::{InstrumentId, contracts};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::VecDeque;
use wire::Attachments;

/// How many removed contracts a gateway remembers. They take about 6 MB.
const MAX_REMOVED: usize = 1 << 16;

/// A contract that exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListedContract {
    pub(crate) contract: Contract,
    pub(crate) description: Box<str>,
    /// `None` for a contract listed before rules 11, which has no group of outcomes, start time or payment delay.
    pub(crate) question: Option<QuestionTerms>,
    /// The announced final price, until it is paid. A void result is kept after that, so that it still shows as void.
    pub(crate) result: Option<Announcement>,
}

impl ListedContract {
    /// Reads the attachments of an `InstrumentDefined`. Returns `None` if the instrument is not a contract.
    pub(super) fn attached(attached: Attachments<'_>) -> Option<Self> {
        Some(Self {
            contract: attached.value()?,
            description: contracts::Text::Description.of(attached).into(),
            question: attached.value(),
            result: attached.value(),
        })
    }
}

/// The notation of the most recently removed contracts. A FIX client that was away when a contract was removed
/// still has reports about it to receive, and events of rules 10 carry neither the symbol nor the decimals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RemovedContracts {
    by_id: HashMap<InstrumentId, Notation, FxBuildHasher>,
    oldest_first: VecDeque<InstrumentId>,
}

impl RemovedContracts {
    pub(super) fn add(&mut self, id: InstrumentId, notation: Notation) {
        if self.oldest_first.len() == MAX_REMOVED
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.by_id.remove(&oldest);
        }
        self.oldest_first.push_back(id);
        self.by_id.insert(id, notation);
    }

    #[cold]
    pub(super) fn get(&self, id: InstrumentId) -> Option<Notation> {
        self.by_id.get(&id).copied()
    }
}

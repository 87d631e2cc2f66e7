//! An operator's halt of all instruments. Since rules version 11.
//!
//! An instrument can also be halted on its own, for news for example. That decision must outlast the end of a general
//! halt, so the engine records which instruments only the general halt has stopped.

use exchange_messages::InstrumentId;
use exchange_messages::terms::{InstrumentTerms, Phase};
use std::collections::BTreeSet;

/// The state of the general halt.
#[derive(Clone, Debug, Default)]
pub(crate) struct GeneralHalt {
    /// Whether new instruments begin halted.
    pub(crate) is_active: bool,
    /// The instruments that it has halted. A contract can stay here after the general halt has ended, because only
    /// continuous trading lifts its halt.
    pub(crate) instruments: BTreeSet<InstrumentId>,
}

impl GeneralHalt {
    /// Halts a new instrument if the general halt is active.
    pub(crate) fn cover(&mut self, terms: &mut InstrumentTerms) {
        if self.is_active && terms.phase != Phase::Halted {
            terms.phase = Phase::Halted;
            self.instruments.insert(terms.instrument);
        }
    }
}

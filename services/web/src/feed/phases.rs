//! The channel `phases`: the trading phase of every instrument, so that one subscription shows each halt and
//! auction.

use super::channel::SnapshotFn;
use super::{Channels, Topic};
use crate::auction::CallReason;
use crate::contracts::{ContractResult, ContractState};
use crate::json::{Phase, millis};
use exchange_messages::{InstrumentId, Symbol};
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use views::ExchangeState;

/// The phase of an instrument.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
struct InstrumentPhase {
    #[serde(serialize_with = "symbol_text")]
    symbol: Symbol,
    phase: Phase,
    /// The reason for an auction call that ends automatically, no sooner than `earliest_end`.
    reason: Option<CallReason>,
    earliest_end: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    contract_state: Option<ContractState>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expiry_time: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<ContractResult>,
}

fn symbol_text<S: serde::Serializer>(symbol: &Symbol, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(symbol)
}

/// The phases that were last published.
#[derive(Debug, Default)]
pub(super) struct PublishedPhases(BTreeMap<InstrumentId, InstrumentPhase>);

impl PublishedPhases {
    /// Restarts the channel from the current state.
    pub(super) fn begin(&mut self, state: &ExchangeState, channels: &Channels) {
        self.0.clear();
        self.record(state.existing_instruments().map(|instrument| instrument.terms.instrument), state);
        let seq = state.place.outbound.0;
        channels.restart(Topic::Phases, seq, self.snapshot(seq));
    }

    /// Publishes any phase changes among these instruments.
    pub(super) fn publish(
        &mut self,
        instruments: impl Iterator<Item = InstrumentId>,
        state: &ExchangeState,
        channels: &Channels,
    ) {
        let changed = self.record(instruments, state);
        if !changed.is_empty() {
            let seq = state.place.outbound.0;
            channels.publish(&channels.channel(Topic::Phases), seq, &text(seq, &changed), self.snapshot(seq));
        }
    }

    /// Records the current phases of these instruments, and returns those that have changed.
    fn record(
        &mut self,
        instruments: impl Iterator<Item = InstrumentId>,
        state: &ExchangeState,
    ) -> Vec<InstrumentPhase> {
        let changed = |id| {
            let instrument = state.orders.instrument(id)?;
            let (reason, earliest_end) = CallReason::of(id, state);
            let (symbol, phase) = (instrument.terms.symbol, instrument.phase().into());
            let listed = state.ledger.contracts.get(id);
            let (contract_state, result) =
                (listed.map(ContractState::of), listed.and_then(ContractResult::of));
            let expiry_time = listed.map(|listed| millis(listed.contract.expiry));
            let now =
                InstrumentPhase { symbol, phase, reason, earliest_end, contract_state, expiry_time, result };
            if contract_state == Some(ContractState::Removed) {
                return self.0.remove(&id).map(|_| now);
            }
            (self.0.insert(id, now.clone()).as_ref() != Some(&now)).then_some(now)
        };
        instruments.filter_map(changed).collect()
    }

    fn snapshot(&self, seq: u64) -> SnapshotFn {
        let all: Vec<_> = self.0.values().cloned().collect();
        Arc::new(move || text(seq, &all))
    }
}

fn text(seq: u64, phases: &[InstrumentPhase]) -> String {
    json!({ "channel": "phases", "seq": seq, "phases": phases }).to_string()
}

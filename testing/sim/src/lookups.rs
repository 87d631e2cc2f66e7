//! An operator who looks contracts up in whichever logger comes next, even one with a history that was given up.
//!
//! It keeps listing contracts with new symbols, so after a loss their ids belong to others. Each command's reason is
//! the symbol that the operator means, which lets the history show whether it has acted on that contract.

use crate::Simulation;
use crate::contracts::listing;
use cluster::{AdminCommand, OperatorRequest};
use exchange_messages::command::EndContract;
use exchange_messages::operators::NamedInstrument;
use exchange_messages::{EventData, ExchangeEvent, InstrumentId, Symbol};
use exchange_schema::ExchangeSchema;
use simulator::history::{Verdict, broken};
use simulator::operator::operator;
use simulator::plan::Lookups;
use simulator::trace;
use std::collections::BTreeMap;
use wire::operators::OperatorAction;
use wire::{Event, Nanos, ReasonText};

/// Begins the symbols of this operator's contracts.
const PREFIX: &str = "L";
/// The operator lists a contract in each such period, and ends one that a logger has listed.
const PERIOD: Nanos = Nanos::from_millis(80);
/// The ids of its instructions begin here, beyond those of the other operators.
const FIRST_ID: u64 = 1 << 62;

/// Gives the instructions of the present period. The supervisors drop their repetitions.
pub(crate) fn operate(simulation: &mut Simulation) {
    let turn = simulation.now().0 / PERIOD.0;
    let act = |symbol: &[u8]| OperatorAction { by: operator(), why: ReasonText::new(symbol).expect("short") };
    let symbol = format!("{PREFIX}{turn}");
    let list = listing(&symbol, Nanos(u64::MAX), act(symbol.as_bytes()));
    let end = simulation.find_last_in_journal(turn as usize, listed).map(|(instrument, symbol)| {
        let end = AdminCommand::of(&EndContract { instrument, at: Nanos(0), act: act(symbol.as_bytes()) });
        match simulation.plan.lookups {
            Some(Lookups::Named) => end.with_value(&ExchangeSchema, &NamedInstrument { instrument, symbol }),
            _ => end,
        }
    });
    // Some hosts are cut off, so each look comes from another.
    let host = (simulation.now().0 / Nanos::MILLI.0 * 7 / 40) as usize % simulation.host_count();
    for (nth, command) in (0..).zip([Some(list), end].into_iter().flatten()) {
        simulation.send_instruction(host, FIRST_ID + 2 * turn + nth, OperatorRequest::Command(command));
    }
}

fn listed(event: &Event<'_>) -> Option<(InstrumentId, Symbol)> {
    let Ok(EventData::InstrumentDefined(body)) = event.data() else { return None };
    let (instrument, symbol) = (body.terms.instrument, body.terms.symbol);
    (instrument.is_contract() && symbol.as_bytes().starts_with(PREFIX.as_bytes()))
        .then_some((instrument, symbol))
}

/// The symbols of this operator's contracts in the committed history.
#[derive(Clone, Debug, Default)]
pub(crate) struct ListedSymbols(BTreeMap<InstrumentId, Symbol>);

impl ListedSymbols {
    /// Checks that a committed event changes no other contract than the one that the operator has meant.
    pub(crate) fn handle_event(&mut self, event: &Event<'_>) -> Verdict {
        self.0.extend(listed(event));
        let Ok(EventData::ContractChanged(body)) = event.data() else { return Ok(()) };
        let (Some(symbol), meant) = (self.0.get(&{ body.instrument }), body.act.why) else { return Ok(()) };
        if body.act.by == operator() && meant.as_bytes() != symbol.as_bytes() {
            return Err(broken("named object", format_args!("a command for {meant} has changed {symbol}")));
        }
        trace::count("looked-up contract changed");
        Ok(())
    }
}

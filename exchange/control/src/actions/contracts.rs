//! The phrases for the commands and events of contracts.

use super::phrases::{Phrases, visible};
use cluster::text::Utc;
use decimals::amount::format as decimal;
use exchange_messages::contracts::{ContractState, description};
use exchange_messages::event::ContractChanged;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{InstrumentId, Price};
use wire::Nanos;

impl Phrases<'_> {
    pub(super) fn list_contract(&self, terms: &InstrumentTerms, cap: Price, expiry: Nanos) -> String {
        let fees = self.fee_tiers().map(|tier| format!(", {tier}")).collect::<Vec<_>>().concat();
        format!(
            "list the contract {}, which pays up to {} {} and trades until {}: tick {}, lot {}{fees}, \"{}\"",
            terms.symbol,
            decimal(cap.0, terms.price_decimals),
            self.code(terms.currency),
            Utc(expiry),
            decimal({ terms.tick }.0, terms.price_decimals),
            decimal({ terms.lot }.0, terms.quantity_decimals()),
            visible(description(self.attached))
        )
    }

    pub(super) fn end_contract(&self, id: InstrumentId, at: Nanos) -> String {
        match at {
            Nanos(0) => format!("end trading in {} for good", self.symbol(id)),
            at => format!("let {} trade until {}", self.symbol(id), Utc(at)),
        }
    }

    pub(super) fn settle_contract(&self, id: InstrumentId, price: Price) -> String {
        // Without the instrument's decimals, an approver could take 100 hundredths for a price of 100.
        let unit = if self.names.instrument(id).is_none() { " of the smallest price unit" } else { "" };
        format!("settle {} at {}{unit}", self.symbol(id), self.price(price, id))
    }

    /// Describes the two changes that the engine can make by itself: an expiry, and the last slice of a settlement. The
    /// event that confirms an operator's command describes the others.
    pub(super) fn contract_changed(&self, changed: &ContractChanged) -> Option<String> {
        let ContractChanged { instrument: id, contract, .. } = *changed;
        match contract.state {
            ContractState::Ended => Some(self.end_contract(id, Nanos(0))),
            ContractState::Settled => Some(self.settle_contract(id, contract.final_price)),
            _ => None,
        }
    }
}

//! What operators have listed at run time, which is in the log but not in the configuration file.

use anyhow::Context;
use exchange_config::{Definitions, ExchangeConfiguration as _};
use exchange_messages::contracts::Contract;
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{Command, EventData, InstrumentId, Price, Symbol, contracts};
use fix::amount::format as decimal;
use lockstep::statement::escape;
use node::Configuration;
use std::collections::BTreeMap;
use wire::Attachments;

/// The terms of a contract.
pub(super) struct ListedContract {
    pub(super) terms: InstrumentTerms,
    pub(super) cap: Price,
    description: String,
}

/// The definitions in the log, with the contracts.
#[derive(Default)]
pub(super) struct Listed {
    definitions: Definitions,
    /// The newest contract of each symbol. Some may have been removed since the logger's last snapshot.
    contracts: BTreeMap<Symbol, ListedContract>,
    markets: BTreeMap<InstrumentId, MarketTerms>,
}

impl Listed {
    /// Reads the definitions from a logger, and adds the currencies, instruments and contracts that `configuration` lacks.
    pub(super) fn add_to(configuration: &mut Configuration) -> anyhow::Result<Self> {
        let (listed, _) = follower::read_definitions(&configuration.loggers(), Self::apply)?;
        configuration.venue_mut().add_listed(&listed.definitions);
        // Symbols are looked up from the front, so an instrument that has taken a removed contract's symbol wins.
        configuration
            .venue_mut()
            .instruments
            .extend(listed.contracts.values().map(|contract| contract.terms));
        configuration.venue_mut().markets.extend(&listed.markets);
        Ok(listed)
    }

    fn apply(&mut self, data: &EventData<'_>, attached: Attachments<'_>) {
        self.definitions.handle_attached(data, attached);
        self.markets.extend(MarketTerms::of_event(data, attached).filter(|(id, _)| id.is_contract()));
        if let (EventData::InstrumentDefined(body), Some(Contract { cap, .. })) = (data, attached.value()) {
            let description = contracts::description(attached).to_owned();
            self.contracts.insert(body.terms.symbol, ListedContract { terms: body.terms, cap, description });
        }
    }

    pub(super) fn contract(&self, symbol: Symbol) -> anyhow::Result<&ListedContract> {
        let missing =
            || format!("SYMBOL: there is no contract {symbol}: `lockstep contract show` shows them");
        self.contracts.get(&symbol).with_context(missing)
    }

    /// The lines that an operator should read before ending or settling a contract: its question, and who gets what. Empty
    /// for other commands.
    pub(super) fn explain(&self, command: &Command<'_>) -> String {
        let (id, price) = match command {
            Command::EndContract(body) => (body.instrument, None),
            Command::SettleContract(body) => (body.instrument, Some(body.price)),
            _ => return String::new(),
        };
        let found = self.contracts.values().find(|contract| { contract.terms.instrument } == id);
        let Some(ListedContract { terms, cap, description }) = found else { return String::new() };
        let payments = price.map_or_else(String::new, |Price(price)| {
            let [long, short] =
                [price, cap.0.saturating_sub(price)].map(|units| decimal(units, terms.price_decimals));
            format!("Each unit pays {long} to a long position (Yes), and {short} to a short one (No).\n")
        });
        format!("{}: {}\n{payments}", terms.symbol, escape(description))
    }
}

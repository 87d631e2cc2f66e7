//! What operators have listed at run time, which is in the log but not in the configuration file.

use super::contract::of_option;
use anyhow::{Context, bail};
use cluster::AdminCommand;
use exchange_config::{Definitions, ExchangeConfiguration as _};
use exchange_control::contracts::{KnownContract, Subject};
use exchange_messages::contracts::{FinalPrice, Text, WholeEvent};
use exchange_messages::market::MarketTerms;
use exchange_messages::{AttachmentKind, Command, EventData, InstrumentId, Price, Symbol};
use exchange_schema::ExchangeAdminCommand;
use fix::amount::format as decimal;
use lockstep::statement::escape;
use node::Configuration;
use std::collections::BTreeMap;
use wire::{Attachments, Nanos};

/// The definitions in the log, with the contracts.
#[derive(Default)]
pub(super) struct Listed {
    definitions: Definitions,
    /// The newest contract of each symbol, and its description. Some may have been removed since the logger's last snapshot.
    contracts: BTreeMap<Symbol, (KnownContract, String)>,
    symbols: BTreeMap<InstrumentId, Symbol>,
    markets: BTreeMap<InstrumentId, MarketTerms>,
}

impl Listed {
    /// Reads the definitions from a logger, and adds the currencies, instruments and contracts that `configuration` lacks.
    pub(super) fn add_to(configuration: &mut Configuration) -> anyhow::Result<Self> {
        let (listed, _) = follower::read_definitions(&configuration.loggers(), Self::apply)?;
        configuration.venue_mut().add_listed(&listed.definitions);
        // Symbols are looked up from the front, so an instrument that has taken a removed contract's symbol wins.
        configuration.venue_mut().instruments.extend(listed.contracts.values().map(|(known, _)| known.terms));
        configuration.venue_mut().markets.extend(&listed.markets);
        Ok(listed)
    }

    fn apply(&mut self, data: &EventData<'_>, attached: Attachments<'_>) {
        self.definitions.handle_attached(data, attached);
        self.markets.extend(MarketTerms::of_event(data, attached).filter(|(id, _)| id.is_contract()));
        match (data, attached.value()) {
            (EventData::InstrumentDefined(body), Some(contract)) => {
                let (terms, question, result) =
                    (body.terms, attached.value().unwrap_or_default(), attached.value());
                let description = Text::Description.of(attached).to_owned();
                self.contracts
                    .insert(terms.symbol, (KnownContract { terms, contract, question, result }, description));
                self.symbols.insert(terms.instrument, terms.symbol);
            }
            (EventData::ContractChanged(body), _) => {
                if let Some((known, _)) =
                    self.symbols.get(&{ body.instrument }).and_then(|symbol| self.contracts.get_mut(symbol))
                {
                    (known.contract, known.result) = (body.contract, attached.value());
                }
            }
            _ => {}
        }
    }

    pub(super) fn subject(&self, symbol: Option<&str>, event: Option<&str>) -> anyhow::Result<Subject> {
        match (symbol, event) {
            (Some(symbol), _) => {
                let found =
                    Symbol::new(symbol.as_bytes()).ok().and_then(|symbol| self.contracts.get(&symbol));
                let missing = || {
                    format!(
                        "SYMBOL: there is no contract {}: `lockstep contract show` shows them",
                        escape(symbol)
                    )
                };
                Ok(Subject::contract(found.with_context(missing)?.0))
            }
            (None, Some(event)) => {
                Subject::event(event, self.contracts.values().map(|(known, _)| *known)).map_err(of_option)
            }
            (None, None) => bail!("give SYMBOL, or --event"),
        }
    }

    /// The lines that an operator should read before ending or settling a contract: its question, who gets what, and when.
    /// Empty for other commands.
    pub(super) fn explain(&self, order: &AdminCommand) -> anyhow::Result<String> {
        let (id, price) = match order.command()? {
            Command::EndContract(body) => (body.instrument, None),
            Command::SettleContract(body) => (body.instrument, Some(body.price)),
            _ => return Ok(String::new()),
        };
        let Some((named, _)) = self.symbols.get(&id).and_then(|symbol| self.contracts.get(symbol)) else {
            return Ok(String::new());
        };
        let mut prices = vec![(named.terms.symbol, price)];
        if order.attachments().value::<WholeEvent>().is_some() {
            prices.retain(|(_, price)| price.is_some_and(|price| price != Price(0)));
            let further = order.attachments().list::<FinalPrice>(AttachmentKind::FinalPrices);
            prices.extend(further.iter().map(|it| (it.symbol, Some(it.price))));
        }
        let lines = |(symbol, price): (Symbol, Option<Price>)| {
            let payments = price.map_or_else(String::new, |Price(price)| {
                let [long, short] = [price, named.contract.cap.0.saturating_sub(price)]
                    .map(|units| decimal(units, named.terms.price_decimals));
                format!("Each unit pays {long} to a long position (Yes), and {short} to a short one (No).\n")
            });
            Some(format!("{symbol}: {}\n{payments}", escape(&self.contracts.get(&symbol)?.1)))
        };
        let when = match (price, named.question.wait) {
            (None, _) => String::new(),
            (_, Nanos(0)) => "It pays at once, which cannot be undone.\n".to_owned(),
            (_, wait) => format!(
                "It pays after {} s. Until then, `lockstep contract stop` withdraws it.\n",
                wait.0.div_ceil(Nanos::SECOND.0)
            ),
        };
        Ok(prices.into_iter().filter_map(lines).chain([when]).collect())
    }
}

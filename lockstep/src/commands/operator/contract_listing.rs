//! `lockstep contract list` and `list-event`.

use super::contract::{commands_of_file, of_option, pair, time_or_duration};
use super::listed::Listed;
use super::{ExchangeClient as _, Identity, InstructionClient};
use anyhow::{Context, anyhow, ensure};
use cluster::AdminCommand;
use exchange_config::ExchangeConfiguration as _;
use exchange_control::commands;
use exchange_control::contracts::Question;
use exchange_messages::command::ListContract;
use exchange_messages::market::{Fees, WHOLE_VALUE};
use exchange_messages::{AttachmentKind, InstrumentId, Price, Qty, Symbol};
use std::path::PathBuf;
use wire::{AttachmentBuffer, Nanos};
use zerocopy::IntoBytes as _;

/// The engine allows an instrument's prices this many decimals, and its quantities as many.
const MAX_DECIMALS: u8 = 12;

/// The options that every listing has.
#[derive(Clone, Debug, clap::Args)]
struct TermsArgs {
    /// The currency in which it is paid, such as USD.
    #[arg(long, value_name = "CODE")]
    currency: String,
    /// When trading stops: a time with its offset, as in 2027-06-30T12:00:00Z, or a duration from now, as in 30d.
    #[arg(long, value_name = "TIME", value_parser = time_or_duration)]
    expiry: Option<Nanos>,
    /// When trading starts, in the same form. By default it starts at once.
    #[arg(long, value_name = "TIME", value_parser = time_or_duration)]
    start: Option<Nanos>,
    /// The time from the announcement of the result to its payment, in which the result can be stopped. By default it is
    /// 1h, or that of the event.
    #[arg(long, value_name = "DURATION", value_parser = node::quantity::parse_duration)]
    wait: Option<Nanos>,
    /// What decides the result, in up to 7,000 bytes.
    #[arg(long, value_name = "TEXT")]
    rules: Option<String>,
    /// Where the result is published.
    #[arg(long, value_name = "TEXT")]
    source: Option<String>,
    /// The category in the catalogue.
    #[arg(long, value_name = "TEXT")]
    category: Option<String>,
    /// The largest position of a customer, long or short. It can only tighten the customers' general limit.
    #[arg(long, value_name = "QUANTITY")]
    position_limit: Option<String>,
    /// The highest final price. With 1, the contract is a question whose answer Yes pays 1.
    #[arg(long, value_name = "PRICE", default_value = "1", allow_negative_numbers = true)]
    cap: String,
    /// The smallest price step. Prices, including the final one, have as many decimals as this or the cap is written with.
    #[arg(long, value_name = "PRICE", default_value = "0.01", allow_negative_numbers = true)]
    tick: String,
    /// Quantities are multiples of this, and have as many decimals as it is written with.
    #[arg(long, value_name = "QUANTITY", default_value = "1", allow_negative_numbers = true)]
    lot: String,
    /// The resting order's fee, in millionths of the lesser of the price and the cap less the price. Negative for a rebate.
    #[arg(long, value_name = "PPM", default_value_t = 0, allow_negative_numbers = true)]
    #[arg(value_parser = clap::value_parser!(i32).range(-i64::from(WHOLE_VALUE)..=i64::from(WHOLE_VALUE)))]
    maker_fee_ppm: i32,
    /// The incoming order's fee, in the same unit.
    #[arg(long, value_name = "PPM", default_value_t = 0, allow_negative_numbers = true)]
    #[arg(value_parser = clap::value_parser!(i32).range(0..=i64::from(WHOLE_VALUE)))]
    taker_fee_ppm: i32,
}

impl TermsArgs {
    fn question<'a>(&'a self, description: &'a str) -> Question<'a> {
        let [rules, source, category] = [&self.rules, &self.source, &self.category].map(Option::as_deref);
        Question {
            description,
            rules,
            source,
            category,
            start: self.start,
            wait: self.wait,
            ..Question::default()
        }
    }

    /// `expiry` overrides the option.
    fn listing(
        &self,
        (symbol, expiry): (Symbol, Option<Nanos>),
        question: Question<'_>,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<AdminCommand> {
        // Reading the log is slow, and the engine itself rejects a symbol that is in use.
        let currencies = &client.configuration().venue().currencies;
        if currencies.iter().all(|entry| entry.code.to_string() != self.currency) {
            Listed::add_to(&mut client.monitor.configuration)?;
        }
        // The default waiting time depends on them.
        let rules = client.wait_for_rules()?;
        let (configuration, venue) = (client.configuration(), client.configuration().venue());
        ensure!(
            !venue
                .instruments
                .iter()
                .any(|terms| { terms.symbol } == symbol && !{ terms.instrument }.is_contract()),
            "SYMBOL: the instrument {symbol} has it: choose another"
        );
        let currency = venue.currencies.iter().find(|entry| entry.code.to_string() == self.currency);
        let currency = currency
            .with_context(|| format!("--currency: the exchange has no currency {:?}", self.currency))?;
        let price_decimals = decimals_of("--tick", &self.tick)?.max(decimals_of("--cap", &self.cap)?);
        let quantity_decimals = decimals_of("--lot", &self.lot)?;
        ensure!(
            price_decimals + quantity_decimals <= currency.decimals,
            "--tick or --cap has {price_decimals} decimals and --lot {quantity_decimals}, but {} has only {} for both: use fewer",
            currency.code,
            currency.decimals
        );
        let quantity = |flag, text| commands::units(flag, text, quantity_decimals).map(Qty);
        let listing = ListContract {
            symbol,
            currency: currency.id,
            price_decimals,
            quantity_decimals,
            tick: Price(commands::units("--tick", &self.tick, price_decimals)?),
            lot: quantity("--lot", &self.lot)?,
            cap: Price(commands::units("--cap", &self.cap, price_decimals)?),
            expiry: expiry.or(self.expiry).context("--expiry is required")?,
            act: identity.act(),
        };
        let (fees, mut attached) =
            (Fees { maker: self.maker_fee_ppm, taker: self.taker_fee_ppm }, AttachmentBuffer::default());
        if fees != Fees::default() {
            attached.add_bytes(AttachmentKind::FeeSchedule, fees.as_bytes());
        }
        let position_limit =
            self.position_limit.as_ref().map(|limit| quantity("--position-limit", limit)).transpose()?;
        let command = Question { position_limit, ..question }
            .listing(&listing, attached, client.monitor.now(), rules)
            .map_err(of_option)?;
        exchange_config::check_listing(
            configuration,
            &listing.terms(InstrumentId(0)),
            ("--cap", listing.cap),
        )
        .map_err(anyhow::Error::msg)?;
        Ok(command)
    }
}

/// The arguments of `lockstep contract list`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// The symbol. That of an earlier contract is free 30 days after the day on which it was settled.
    #[arg(value_parser = symbol, required_unless_present = "file", requires = "description")]
    symbol: Option<Symbol>,
    /// The question, or the name of the outcome: one line of at most 500 bytes.
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Add it as an outcome to this event, which must still trade.
    #[arg(long, value_name = "SYMBOL")]
    event: Option<String>,
    /// List the contracts in this CSV file, all or none. Its columns are `symbol` and `description`. Further columns `expiry`,
    /// `start`, `rules`, `source` and `category` override the options.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["symbol", "description"])]
    file: Option<PathBuf>,
    #[command(flatten)]
    terms: TermsArgs,
}

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct QuestionRow {
    symbol: String,
    description: String,
    expiry: Option<String>,
    start: Option<String>,
    rules: Option<String>,
    source: Option<String>,
    category: Option<String>,
}

impl ListArgs {
    pub(super) fn commands(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let mut common = self.terms.question(self.description.as_deref().unwrap_or(""));
        if let Some(event) = &self.event {
            let theirs =
                Listed::add_to(&mut client.monitor.configuration)?.subject(None, Some(event))?.named.question;
            (common.event, common.wait) = (Some(theirs.event), common.wait.or(Some(theirs.wait)));
        }
        let Some(file) = &self.file else {
            let symbol = self.symbol.context("SYMBOL is required")?;
            return Ok(vec![self.terms.listing((symbol, None), common, client, identity)?]);
        };
        commands_of_file(file, |row: QuestionRow| {
            let time = |column, text: &Option<String>| {
                text.as_deref()
                    .map(time_or_duration)
                    .transpose()
                    .map_err(|problem| anyhow!("{column}: {problem}"))
            };
            let question = Question {
                description: &row.description,
                rules: row.rules.as_deref().or(common.rules),
                source: row.source.as_deref().or(common.source),
                category: row.category.as_deref().or(common.category),
                start: time("start", &row.start)?.or(common.start),
                ..common
            };
            let symbol = symbol(&row.symbol).map_err(|problem| anyhow!("symbol: {problem}"))?;
            self.terms.listing((symbol, time("expiry", &row.expiry)?), question, client, identity)
        })
    }
}

/// The arguments of `lockstep contract list-event`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct EventArgs {
    /// The event's symbol.
    #[arg(value_parser = symbol)]
    event: Symbol,
    /// The question: one line of at most 500 bytes.
    #[arg(long, value_name = "TEXT")]
    title: String,
    /// A possible answer: the symbol of its contract, and its name. Give it once for each.
    #[arg(long, value_name = "SYMBOL=NAME", required = true, value_parser = pair)]
    outcome: Vec<(String, String)>,
    #[command(flatten)]
    terms: TermsArgs,
}

impl EventArgs {
    pub(super) fn commands(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let one = |(index, (text, name)): (usize, &(String, String))| {
            let question = Question { event: Some(self.event), ..self.terms.question(name) };
            // The first outcome founds the event, and carries the texts of all.
            let question = match index {
                0 => Question { title: Some(&self.title), ..question },
                _ => Question { rules: None, source: None, category: None, ..question },
            };
            let symbol = symbol(text).map_err(|problem| anyhow!("--outcome {text:?}: {problem}"))?;
            self.terms
                .listing((symbol, None), question, client, identity)
                .with_context(|| format!("the outcome {symbol}"))
        };
        self.outcome.iter().enumerate().map(one).collect()
    }
}

fn symbol(text: &str) -> Result<Symbol, String> {
    if text.is_empty() {
        return Err("it must not be empty".to_owned());
    }
    Symbol::new(text.as_bytes()).map_err(|error| error.to_string())
}

/// The number of decimals that a number is written with.
fn decimals_of(flag: &str, number: &str) -> anyhow::Result<u8> {
    let decimals = Some(fix::decimal::decimals_of(number)).filter(|decimals| *decimals <= MAX_DECIMALS);
    decimals.with_context(|| format!("{flag} must have at most {MAX_DECIMALS} decimals"))
}

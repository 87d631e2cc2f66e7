//! `lockstep contract`: lists, ends and settles contracts.

use super::commands::WithIdentity;
use super::listed::Listed;
use super::{Identity, InstructionClient};
use anyhow::{Context, bail, ensure};
use cluster::AdminCommand;
use cluster_console::Time;
use exchange_config::ExchangeConfiguration as _;
use exchange_control::commands;
use exchange_messages::command::{EndContract, ListContract, SettleContract};
use exchange_messages::event::RejectReason;
use exchange_messages::market::{Fees, WHOLE_VALUE};
use exchange_messages::{AttachmentKind, Command, Price, Qty, Symbol};
use exchange_schema::ExchangeAdminCommand;
use fix::amount::format as decimal;
use launcher::stdout;
use std::io::Write;
use wire::{AttachmentBuffer, Nanos};
use zerocopy::IntoBytes as _;

/// The engine allows an instrument's prices this many decimals, and its quantities as many.
const MAX_DECIMALS: u8 = 12;

/// The subcommands of `lockstep contract`.
#[derive(clap::Subcommand)]
pub(crate) enum ContractCommand {
    /// Lists a new contract, which trades at once. Its currency, cap and description can never change.
    List(WithIdentity<ListArgs>),
    /// Stops trading in a contract for good and cancels its orders, or changes its expiry.
    End(WithIdentity<EndArgs>),
    /// Names the final price of a contract that has ended, and pays its positions. This cannot be undone, and is safe to
    /// repeat.
    Settle(WithIdentity<SettleArgs>),
    /// Shows all contracts, or one contract with its positions. Each run loads the exchange's whole state from the
    /// loggers, so use the HTTP API for frequent queries.
    Show(lockstep::at::contracts::ShowArgs),
}

impl ContractCommand {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        match self {
            Self::List(args) => args.submit(ListArgs::commands),
            Self::End(args) => args.submit(EndArgs::commands),
            Self::Settle(args) => args.submit(SettleArgs::commands),
            Self::Show(args) => args.run(&mut stdout()),
        }
    }
}

/// The arguments of `lockstep contract list`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// The symbol. That of an earlier contract is free 30 days after the day on which it was settled.
    #[arg(value_parser = symbol)]
    symbol: Symbol,
    /// The question, and what decides it: one line of at most 500 bytes.
    #[arg(long, value_name = "TEXT")]
    description: String,
    /// The currency in which it is paid, such as USD.
    #[arg(long, value_name = "CODE")]
    currency: String,
    /// When trading stops: a time with its offset, as in 2027-06-30T12:00:00Z, or a duration from now, as in 30d.
    #[arg(long, value_name = "TIME", value_parser = time_or_duration)]
    expiry: Nanos,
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

impl ListArgs {
    fn commands(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        // Reading the log is slow, and the engine itself rejects a symbol that is in use.
        let currencies = &client.configuration().venue().currencies;
        if currencies.iter().all(|entry| entry.code.to_string() != self.currency) {
            Listed::add_to(&mut client.monitor.configuration)?;
        }
        let (configuration, symbol) = (client.configuration(), self.symbol);
        ensure!(
            !configuration
                .venue()
                .instruments
                .iter()
                .any(|terms| { terms.symbol } == symbol && !{ terms.instrument }.is_contract()),
            "SYMBOL: the instrument {symbol} has it: choose another"
        );
        let currency =
            configuration.venue().currencies.iter().find(|entry| entry.code.to_string() == self.currency);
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
        let listing = ListContract {
            symbol,
            currency: currency.id,
            price_decimals,
            quantity_decimals,
            tick: Price(commands::units("--tick", &self.tick, price_decimals)?),
            lot: Qty(commands::units("--lot", &self.lot, quantity_decimals)?),
            cap: Price(commands::units("--cap", &self.cap, price_decimals)?),
            expiry: self.expiry,
            act: identity.act(),
        };
        if let Err(error) = listing.check(&self.description, client.monitor.now()) {
            bail!("--{error}");
        }
        let terms = listing.terms(exchange_messages::InstrumentId(0));
        exchange_config::check_listing(configuration, &terms, ("--cap", listing.cap))
            .map_err(anyhow::Error::msg)?;
        let mut attached = AttachmentBuffer::default();
        attached.add_bytes(AttachmentKind::Description, self.description.as_bytes());
        let fees = Fees { maker: self.maker_fee_ppm, taker: self.taker_fee_ppm };
        if fees != Fees::default() {
            attached.add_bytes(AttachmentKind::FeeSchedule, fees.as_bytes());
        }
        Ok(vec![AdminCommand::of(&listing).with(attached.get())])
    }
}

/// The arguments of `lockstep contract end`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct EndArgs {
    /// The contract's symbol.
    #[arg(value_parser = symbol)]
    symbol: Symbol,
    /// Stop at this later time instead of now: a time with its offset, or a duration from now. It may be after the present expiry.
    #[arg(long, value_name = "TIME", value_parser = time_or_duration)]
    at: Option<Nanos>,
}

impl EndArgs {
    fn commands(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        // The engine would stop trading at once, which cannot be undone if the operator only mistyped the year.
        ensure!(
            self.at.is_none_or(|at| at > client.monitor.now()),
            "--at must be in the future: leave it out to stop trading now"
        );
        let listed = Listed::add_to(&mut client.monitor.configuration)?;
        let instrument = listed.contract(self.symbol)?.terms.instrument;
        let command = EndContract { instrument, at: self.at.unwrap_or(Nanos(0)), act: identity.act() };
        let command = AdminCommand::of(&command);
        write!(stdout(), "{}", listed.explain(&command.command()?))?;
        Ok(vec![command])
    }
}

/// The arguments of `lockstep contract settle`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SettleArgs {
    /// The contract's symbol.
    #[arg(value_parser = symbol)]
    symbol: Symbol,
    /// The final price: the cap for Yes, 0 for No, or any price between them.
    #[arg(long, allow_negative_numbers = true)]
    price: String,
}

impl SettleArgs {
    fn commands(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let listed = Listed::add_to(&mut client.monitor.configuration)?;
        let contract = listed.contract(self.symbol)?;
        let (instrument, decimals) = (contract.terms.instrument, contract.terms.price_decimals);
        let price = Price(commands::units("--price", &self.price, decimals)?);
        ensure!(
            (Price(0)..=contract.cap).contains(&price),
            "--price must be from 0 to the cap, {}",
            decimal(contract.cap.0, decimals)
        );
        let command = AdminCommand::of(&SettleContract { instrument, price, act: identity.act() });
        write!(stdout(), "{}", listed.explain(&command.command()?))?;
        Ok(vec![command])
    }
}

/// Explains why the engine has rejected a command about a contract, if the reason has a narrower meaning for it.
pub(super) fn rejection(command: &Command<'_>, reason: RejectReason) -> Option<&'static str> {
    use Command::{EndContract as End, ListContract as List, SettleContract as Settle};
    // No other instrument gives an operator this reason.
    if reason == RejectReason::UnsupportedOrder {
        return Some(
            "a contract has no corridors, shares, busts or corrections, and is ended instead of delisted",
        );
    }
    Some(match (command, reason) {
        (List(_), RejectReason::AlreadyDefined) => {
            "SYMBOL is in use, or a contract had it within the last 30 days: choose another"
        }
        (List(_), RejectReason::OutOfRange) => "--expiry has passed",
        (List(_), RejectReason::BookFull) => {
            "there is no capacity for another instrument: see `lockstep limits`. Settled contracts free theirs when the day ends"
        }
        (End(_) | Settle(_), RejectReason::UnknownInstrument) => {
            "the contract was settled on an earlier day, or lost with a history that was given up"
        }
        (End(_), RejectReason::TooLate) => "the contract has ended, and cannot trade again",
        (Settle(_), RejectReason::MarketNotClosed) => {
            "the contract still trades: wait for its expiry, or run `lockstep contract end` first"
        }
        (Settle(_), RejectReason::AlreadyDefined) => {
            "the contract has another final price: see `lockstep contract show`"
        }
        _ => return None,
    })
}

fn symbol(text: &str) -> Result<Symbol, String> {
    if text.is_empty() {
        return Err("it must not be empty".to_owned());
    }
    Symbol::new(text.as_bytes()).map_err(|error| error.to_string())
}

fn time_or_duration(text: &str) -> Result<Nanos, String> {
    match (node::quantity::parse_duration(text), text.parse()) {
        (Ok(duration), _) => {
            // Customers read the expiry, so round it to a whole second.
            let Nanos(time) = node::Clock::start().now().saturating_add(duration);
            Ok(Nanos(time.div_ceil(Nanos::SECOND.0).saturating_mul(Nanos::SECOND.0)))
        }
        // `Time` reads "now" as the latest possible time, which would mean "never" here.
        (_, Ok(Time(time))) if text != "now" => Ok(time),
        _ => {
            Err("write a time with its offset, as in 2027-06-30T12:00:00Z, or a duration, as in 90min or 30d"
                .to_owned())
        }
    }
}

/// The number of decimals that a number is written with.
fn decimals_of(flag: &str, number: &str) -> anyhow::Result<u8> {
    let decimals = Some(fix::decimal::decimals_of(number)).filter(|decimals| *decimals <= MAX_DECIMALS);
    decimals.with_context(|| format!("{flag} must have at most {MAX_DECIMALS} decimals"))
}

//! `lockstep contract`: the life of a contract or an event after its listing.

use super::commands::WithIdentity;
use super::contract_listing::{EventArgs, ListArgs};
use super::listed::Listed;
use super::{Identity, InstructionClient};
use anyhow::{Context, ensure};
use cluster::AdminCommand;
use cluster_console::Time;
use exchange_control::contracts::{Invalid, Subject, Verdict};
use exchange_messages::command::{Clarify, EndContract, SetPhase, StopResult};
use exchange_messages::contracts::Text;
use exchange_messages::terms::Phase;
use launcher::stdout;
use serde::de::DeserializeOwned;
use std::io::Write;
use std::path::{Path, PathBuf};
use wire::{AttachmentBuffer, Nanos};

/// The subcommands of `lockstep contract`.
#[derive(clap::Subcommand)]
pub(crate) enum ContractCommand {
    /// Lists a new contract, or all of a file with one approval. Its currency, cap, texts and waiting time can never change.
    List(Box<WithIdentity<ListArgs>>),
    /// Lists an event: contracts of which at most one wins.
    ListEvent(Box<WithIdentity<EventArgs>>),
    /// Adds a dated clarification to the rules. It cannot be changed.
    Clarify(WithIdentity<ClarifyArgs>),
    /// Halts trading, and holds the payment of an announced result.
    Halt(WithIdentity<SubjectArgs>),
    /// Ends a halt. An announced result starts its wait again.
    Resume(WithIdentity<SubjectArgs>),
    /// Stops trading for good and cancels the orders, or changes the expiry.
    End(WithIdentity<EndArgs>),
    /// Announces the result after trading has ended. The positions are paid once the waiting time has passed, which cannot
    /// be undone. Until then, another result replaces this one. It is safe to repeat.
    Settle(Box<WithIdentity<SettleArgs>>),
    /// Withdraws an announced result before it pays, with those of the other outcomes of its event. One operator is enough.
    Stop(WithIdentity<SubjectArgs>),
    /// Shows all contracts, or one contract with its positions. Each run loads the exchange's whole state from the
    /// loggers, so use the HTTP API for frequent queries.
    Show(lockstep::at::contracts::ShowArgs),
}

impl ContractCommand {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        match self {
            Self::List(args) => args.submit_as_one(ListArgs::commands),
            Self::ListEvent(args) => args.submit_as_one(EventArgs::commands),
            Self::Clarify(args) => args.submit_as_one(ClarifyArgs::commands),
            Self::Halt(args) => {
                args.submit(|what, client, identity| what.set_phase(Phase::Halted, client, identity))
            }
            Self::Resume(args) => {
                args.submit(|what, client, identity| what.set_phase(Phase::Continuous, client, identity))
            }
            Self::End(args) => args.submit(EndArgs::commands),
            Self::Settle(args) => args.submit_as_one(SettleArgs::commands),
            Self::Stop(args) => args.submit(|what, client, identity| {
                let body = |instrument| StopResult { instrument, act: identity.act() };
                Ok(vec![what.find(client)?.1.command(body, AttachmentBuffer::default())])
            }),
            Self::Show(args) => args.run(&mut stdout()),
        }
    }
}

/// Words invalid input with the name of its option.
pub(super) fn of_option(Invalid { field, problem }: Invalid) -> anyhow::Error {
    match field {
        "symbol" => anyhow::anyhow!("SYMBOL {problem}"),
        "noneOfThese" => anyhow::anyhow!("--none-of-these {problem}"),
        _ => anyhow::anyhow!("--{field} {problem}"),
    }
}

/// Reads a CSV file with a header, and passes each row to `command`. An error names its line.
pub(super) fn commands_of_file<R: DeserializeOwned>(
    path: &Path,
    mut command: impl FnMut(R) -> anyhow::Result<AdminCommand>,
) -> anyhow::Result<Vec<AdminCommand>> {
    let shown = path.display();
    let mut reader = csv::ReaderBuilder::new()
        .trim(csv::Trim::All)
        .from_path(path)
        .with_context(|| format!("cannot read {shown}"))?;
    let remedy = || format!("{shown} must be CSV in UTF-8, with commas and the columns that --help names");
    let header = reader.headers().with_context(remedy)?.iter().map(str::to_lowercase).collect();
    let mut commands = Vec::new();
    for record in reader.records() {
        let record = record.with_context(remedy)?;
        if record.iter().any(|cell| !cell.is_empty()) {
            let line = record.position().map_or(0, csv::Position::line);
            let row = record.deserialize(Some(&header)).with_context(remedy)?;
            commands.push(command(row).with_context(|| format!("{shown}, line {line}"))?);
        }
    }
    Ok(commands)
}

/// A contract, or a whole event.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SubjectArgs {
    /// The contract's symbol, unless `--event` is given.
    symbol: Option<String>,
    /// All outcomes of this event.
    #[arg(long, value_name = "SYMBOL", conflicts_with = "symbol")]
    event: Option<String>,
}

impl SubjectArgs {
    fn find(&self, client: &mut InstructionClient) -> anyhow::Result<(Listed, Subject)> {
        let listed = Listed::add_to(&mut client.monitor.configuration)?;
        let subject = listed.subject(self.symbol.as_deref(), self.event.as_deref())?;
        Ok((listed, subject))
    }

    fn set_phase(
        &self,
        phase: Phase,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let body = |instrument| SetPhase { instrument, phase, reserved: [0; 3], act: identity.act() };
        Ok(vec![self.find(client)?.1.command(body, AttachmentBuffer::default())])
    }
}

/// The arguments of `lockstep contract clarify`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ClarifyArgs {
    #[command(flatten)]
    subject: SubjectArgs,
    /// The clarification, in up to 2,000 bytes.
    #[arg(long)]
    text: String,
}

impl ClarifyArgs {
    fn commands(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let mut attached = AttachmentBuffer::default();
        Text::Clarification.attach(&self.text, &mut attached).map_err(|error| of_option(error.into()))?;
        Ok(vec![
            self.subject
                .find(client)?
                .1
                .command(|instrument| Clarify { instrument, act: identity.act() }, attached),
        ])
    }
}

/// The arguments of `lockstep contract end`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct EndArgs {
    #[command(flatten)]
    subject: SubjectArgs,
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
        let (listed, subject) = self.subject.find(client)?;
        let body =
            |instrument| EndContract { instrument, at: self.at.unwrap_or(Nanos(0)), act: identity.act() };
        let command = subject.command(body, AttachmentBuffer::default());
        write!(stdout(), "{}", listed.explain(&command)?)?;
        Ok(vec![command])
    }
}

/// The arguments of `lockstep contract settle`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SettleArgs {
    #[command(flatten)]
    subject: SubjectArgs,
    /// The final price of a contract: the cap for Yes, 0 for No, or any price between them. One outcome of an event can settle
    /// alone only at 0.
    #[arg(long, allow_negative_numbers = true)]
    price: Option<String>,
    /// The outcome of the event that gets the cap. All others get 0.
    #[arg(long, value_name = "SYMBOL")]
    winner: Option<String>,
    /// In place of `--winner`: final prices that sum to the cap, as in A=0.50,B=0.50. Other outcomes get 0.
    #[arg(long, value_name = "SYMBOL=PRICE", value_delimiter = ',', value_parser = pair)]
    prices: Vec<(String, String)>,
    /// Let the final prices of the event sum to less than the cap, as when no outcome has won.
    #[arg(long)]
    none_of_these: bool,
    /// Show the result as void. It is paid at the stated prices all the same.
    #[arg(long)]
    void: bool,
    /// Settle the contracts in this CSV file, all or none. Its columns are `symbol` and `price`.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["symbol", "event", "price", "winner", "prices", "none_of_these"])]
    file: Option<PathBuf>,
}

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct ResultRow {
    symbol: String,
    price: String,
}

impl SettleArgs {
    fn commands(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let listed = Listed::add_to(&mut client.monitor.configuration)?;
        let verdict = Verdict {
            price: self.price.as_deref(),
            winner: self.winner.as_deref(),
            prices: self.prices.iter().map(|(symbol, price)| (&symbol[..], &price[..])).collect(),
            none_of_these: self.none_of_these,
            is_void: self.void,
        };
        let commands = if let Some(file) = &self.file {
            commands_of_file(file, |ResultRow { symbol, price }| {
                let verdict = Verdict { price: Some(&price), ..verdict.clone() };
                Ok(listed.subject(Some(&symbol), None)?.settlement(&verdict, identity.act())?)
            })?
        } else {
            let subject = listed.subject(self.subject.symbol.as_deref(), self.subject.event.as_deref())?;
            vec![subject.settlement(&verdict, identity.act()).map_err(of_option)?]
        };
        for command in &commands {
            write!(stdout(), "{}", listed.explain(command)?)?;
        }
        Ok(commands)
    }
}

/// Parses `SYMBOL=VALUE`.
pub(super) fn pair(text: &str) -> Result<(String, String), &'static str> {
    let (symbol, value) = text.split_once('=').ok_or("write the symbol, then =, then its value")?;
    Ok((symbol.trim().to_owned(), value.trim().to_owned()))
}

pub(super) fn time_or_duration(text: &str) -> Result<Nanos, String> {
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

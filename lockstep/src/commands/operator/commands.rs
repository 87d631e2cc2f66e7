//! The console subcommands that submit operator-only commands to the log.

use super::ExchangeClient as _;
use super::account::{AccountArgs, LedgerRightsArgs, MoveAccountArgs};
use super::api_keys::{CreateKeyArgs, RevokeKeyArgs, TrustArgs};
use super::contract::ContractCommand;
use super::deposit::TransferArgs;
use super::limits::{LimitsArgs, RaiseLimitArgs};
use super::market::{FeeTierArgs, MarketArgs};
use super::open::OpenArgs;
use super::void_hold::VoidHoldArgs;
use super::{ClusterArgs, Identity, InstructionClient, checks, describe, parts, send_parts};
use crate::commands::configuration::definitions;
use anyhow::{Context, bail, ensure};
use clap::ValueEnum;
use cluster::{AdminCommand, OperatorRequest};
use exchange_config::{DropCopyEntry, ExchangeConfiguration as _, FoundingCommand, PriceProtection};
use exchange_control::commands;
use exchange_control::contracts::{self, Package};
use exchange_messages::auction::PriceControls;
use exchange_messages::command::{CancelFor, EndDay, ResetSession, SetBands, SetDropCopy, SetLead};
use exchange_messages::terms::{
    DropCopy, InstrumentTerms, MassScope, Phase, Trading, Transfer, Verification,
};
use exchange_messages::{ClOrdId, InstrumentId, ParticipantId, TradeId};
use node::Configuration;
use std::io::Write;
use wire::command::RulesVersion;
use wire::frame::{FRAME_HEADER_LEN, Origin};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, MAX_FRAME_LEN, Rules, SessionId};

/// The arguments of a command, with the operator's identity.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct WithIdentity<T: clap::Args> {
    #[command(flatten)]
    what: T,
    #[command(flatten)]
    identity: Identity,
    #[command(flatten)]
    target: ClusterArgs,
}

/// The commands to the exchange. The log records each with the operator's name and reason.
#[derive(clap::Subcommand)]
pub(crate) enum ExchangeCommand {
    /// Halts trading until `lockstep phase` lifts the halt: no order is entered or matched, but cancels are
    /// accepted.
    Halt(WithIdentity<HaltArgs>),
    /// Sets the trading phase of an instrument, or of all.
    Phase(WithIdentity<PhaseArgs>),
    /// Deposits money or shares into an account. `--id` makes a deposit idempotent.
    Deposit(WithIdentity<TransferArgs>),
    /// Withdraws money or shares from an account. `--id` makes a withdrawal idempotent.
    Withdraw(WithIdentity<TransferArgs>),
    /// Busts a trade.
    Bust(WithIdentity<BustArgs>),
    /// Corrects the price and the quantity of a trade.
    Correct(WithIdentity<CorrectArgs>),
    /// Cancels open orders on behalf of their owners.
    Cancel(WithIdentity<CancelArgs>),
    /// Stops a participant (kill switch), allows it to trade again, or sets the state of its verification.
    Participant(WithIdentity<ParticipantArgs>),
    /// Sets the status of an account. Its orders are cancelled if it may no longer pay.
    Account(WithIdentity<AccountArgs>),
    /// Moves a ledger account to another cluster, and shows what remains in this one. Safe to repeat.
    MoveAccount(WithIdentity<MoveAccountArgs>),
    /// Releases a hold that a customer placed. Holds of services and money in transit cannot be
    /// voided.
    VoidHold(WithIdentity<VoidHoldArgs>),
    /// Gives a participant rights in the ledger, or takes them away.
    LedgerRights(WithIdentity<LedgerRightsArgs>),
    /// Closes or reopens periods of the books, or sets their time zone (rules 11).
    #[command(subcommand)]
    Books(super::books::BooksCommand),
    /// Creates an API key and shows its token. It works at once at every web node with a trusted session.
    CreateKey(WithIdentity<CreateKeyArgs>),
    /// Revokes an API key permanently, with the keys that it has made. Open orders stay.
    RevokeKey(WithIdentity<RevokeKeyArgs>),
    /// Lets a web node's session act for all API keys.
    Trust(WithIdentity<TrustArgs>),
    /// Shows the usage of the exchange's capacity limits. Given an account, applies the limits and
    /// permissions that the configuration names instead.
    Limits(LimitsArgs),
    /// Raises a limit of the exchange while it runs. It cannot be lowered again.
    RaiseLimit(WithIdentity<RaiseLimitArgs>),
    /// Sets an instrument's bands, collar, corridors, auction settings and lead market maker, as far as
    /// the configuration names them. The reference price stays.
    Bands(WithIdentity<BandsArgs>),
    /// Sets the reference price of an instrument, from which its collar and corridors are measured until the
    /// next trade.
    Reference(WithIdentity<ReferenceArgs>),
    /// Sets an instrument's ticks, lot and fees, as far as the configuration names them, or delists it. Open
    /// orders keep their prices and fees.
    Market(WithIdentity<MarketArgs>),
    /// Lists, ends, settles or shows contracts, such as the questions of a prediction market (rules 10).
    #[command(subcommand)]
    Contract(ContractCommand),
    /// Sets the tier of a participant's new orders in every fee schedule.
    FeeTier(WithIdentity<FeeTierArgs>),
    /// Pays money from the house account `fees` into an account. `--id` makes the payment idempotent.
    PayFees(WithIdentity<TransferArgs>),
    /// Adds an entry of the configuration to the exchange: an instrument, a participant, an account, a
    /// session or a currency.
    Define(WithIdentity<DefineArgs>),
    /// Resets both sequence numbers of a session to 1, and logs its client out.
    ResetSession(WithIdentity<SessionArgs>),
    /// Ends the trading day: day volumes restart at zero, and the ClOrdIDs of finished orders can be used
    /// again.
    EndDay(WithIdentity<NoArgs>),
    /// Switches the exchange to later rules. This is rejected unless all running nodes know them, and cannot
    /// be undone.
    Rules(WithIdentity<RulesArgs>),
    /// Resets the time of the log to the present, after wrong clocks have moved it ahead. Correct the clocks
    /// first.
    ResetTime(WithIdentity<NoArgs>),
    /// Opens a cluster that is closed after a restore, a takeover or an accepted loss, and offers to cancel all
    /// resting orders first. Repeat the lost decisions before that.
    Open(WithIdentity<OpenArgs>),
}

impl ExchangeCommand {
    /// Shows the commands, asks for a confirmation, and sends them.
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        match self {
            Self::Halt(args) => args.run(),
            Self::Phase(args) => args.run(),
            Self::Deposit(args) => {
                args.submit(|what, client, identity| what.commands(Transfer::Deposit, client, identity))
            }
            Self::Withdraw(args) => {
                args.submit(|what, client, identity| what.commands(Transfer::Withdrawal, client, identity))
            }
            Self::Bust(args) => args.run(),
            Self::Correct(args) => args.run(),
            Self::Cancel(args) => args.run(),
            Self::Participant(args) => args.run(),
            Self::Account(args) => args.run(),
            Self::MoveAccount(args) => args.run(),
            Self::VoidHold(args) => args.run(),
            Self::LedgerRights(args) => args.run(),
            Self::Books(command) => command.run(),
            Self::CreateKey(args) => args.run(),
            Self::RevokeKey(args) => args.run(),
            Self::Trust(args) => args.run(),
            Self::Limits(args) => args.run(),
            Self::RaiseLimit(args) => args.run(),
            Self::Bands(args) => args.run(),
            Self::Reference(args) => args.run(),
            Self::Market(args) => args.run(),
            Self::Contract(command) => command.run(),
            Self::FeeTier(args) => args.run(),
            Self::PayFees(args) => args.submit(|what, client, identity| what.fee_payment(client, identity)),
            Self::Define(args) => args.run(),
            Self::ResetSession(args) => args.run(),
            Self::EndDay(args) => args.run(),
            Self::Rules(args) => args.run(),
            Self::Open(args) => args.submit(OpenArgs::commands),
            Self::ResetTime(args) => args.submit(|_, _, identity| {
                Ok(vec![AdminCommand::of(&wire::command::ResetTime { act: identity.act() })])
            }),
        }
    }
}

/// Command-line arguments that translate into commands for the log.
pub(crate) trait ToCommands: clap::Args {
    /// Builds the commands in the order in which they must be sent. Names are resolved through
    /// `configuration`.
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>>;
}

impl<T: ToCommands> WithIdentity<T> {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        self.submit(|what, client, identity| what.commands(client.configuration(), identity.act()))
    }
}

impl<T: clap::Args> WithIdentity<T> {
    pub(super) fn new(what: T, identity: Identity, target: ClusterArgs) -> Self {
        Self { what, identity, target }
    }

    pub(super) fn submit(
        &self,
        commands: impl Fn(&T, &mut InstructionClient, &Identity) -> anyhow::Result<Vec<AdminCommand>>,
    ) -> anyhow::Result<()> {
        let Self { what, identity, target } = self;
        let mut client = InstructionClient::open(exchange_config::DIALECT, target)?;
        let commands = commands(what, &mut client, identity).or_else(|error| {
            // An instrument or currency that the configuration file lacks may have been defined while the
            // exchange was running. Fetching the definitions from the log is slow, so do it only after the
            // lookup has failed, and then retry.
            let is_unlisted = format!("{error:#}").contains(" lists no instrument ");
            if is_unlisted && client.add_listed() {
                commands(what, &mut client, identity)
            } else {
                Err(error)
            }
        })?;
        let mut out = launcher::stdout();
        let commands = parts::prepare(commands, &client, &mut out)?;
        if commands.is_empty() {
            return Ok(());
        }
        for order in &commands {
            writeln!(out, "{}", describe::command(order, client.configuration())?)?;
        }
        checks::check(&commands, &mut client, &mut out)?;
        identity.confirm("Send this?")?;
        let mut requests = Vec::new();
        for order in commands {
            let order = describe::with_names(order, client.configuration());
            requests.push(OperatorRequest::Command(super::client::with_operator(order, identity)?));
        }
        let signed = identity.sign_parts(&mut client.monitor, requests)?;
        send_parts(&mut client, &signed, |client, signed| client.send_command(signed, &mut out))
    }

    /// Like [`Self::submit`], for commands about contracts that must all execute or none, and that may be long.
    pub(super) fn submit_as_one(
        &self,
        commands: impl Fn(&T, &mut InstructionClient, &Identity) -> anyhow::Result<Vec<AdminCommand>>,
    ) -> anyhow::Result<()> {
        let Self { what, identity, target } = self;
        let (mut client, mut out) =
            (InstructionClient::open(exchange_config::DIALECT, target)?, launcher::stdout());
        let mut commands = commands(what, &mut client, identity)?;
        for order in &mut commands {
            writeln!(out, "{}", describe::command(order, client.configuration())?)?;
            *order = describe::with_names(order.clone(), client.configuration());
        }
        let Package { parts, last } = Package::of("file", &commands, contracts::ROOM, identity.act())
            .map_err(super::contract::of_option)?;
        checks::check(std::slice::from_ref(&last), &mut client, &mut out)?;
        identity.confirm("Send this?")?;
        // The parts have no effect, so they need no second operator. Their results show in that of the last command.
        let alone = identity.without_hand_over();
        progress::show("uploading", "parts", &mut std::io::sink(), |_| {
            parts.into_iter().try_for_each(|part| {
                client.restart_timers();
                let signed = alone.sign(&mut client.monitor, OperatorRequest::Command(part))?;
                progress::advance(1);
                signed.map_or(Ok(()), |signed| client.send(&signed).map(drop))
            })
        })?;
        let request = OperatorRequest::Command(super::client::with_operator(last, identity)?);
        let signed = identity.sign_parts(&mut client.monitor, vec![request])?;
        send_parts(&mut client, &signed, |client, signed| client.send_command(signed, &mut out))
    }
}

/// An instrument, or all.
// This is deliberately not a required clap group. Clap would show such a group before the other positional
// arguments in the usage line, but parse it after them.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Instruments {
    /// The instrument's symbol, unless `--all` is given.
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    symbol: Option<String>,
    /// All instruments.
    #[arg(long)]
    all: bool,
}

impl Instruments {
    fn id(&self, configuration: &Configuration) -> anyhow::Result<InstrumentId> {
        match &self.symbol {
            Some(symbol) => Ok(instrument(configuration, symbol)?.instrument),
            None => Ok(InstrumentId::ALL),
        }
    }
}

pub(super) fn instrument<'a>(
    configuration: &'a Configuration,
    symbol: &str,
) -> anyhow::Result<&'a InstrumentTerms> {
    let found = configuration
        .venue()
        .instruments
        .iter()
        .find(|terms| { terms.symbol }.as_bytes() == symbol.as_bytes());
    found.with_context(|| format!("{} lists no instrument \"{symbol}\"", configuration.path.display()))
}

/// The arguments of `lockstep halt`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct HaltArgs {
    #[command(flatten)]
    instruments: Instruments,
}

impl ToCommands for HaltArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let instrument = self.instruments.id(configuration)?;
        Ok(vec![commands::set_phase(instrument, Phase::Halted, act)])
    }
}

/// The phases on the command line.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum PhaseName {
    Closed,
    PreOpen,
    OpeningAuction,
    Continuous,
    ClosingAuction,
    Halted,
}

impl From<PhaseName> for Phase {
    fn from(name: PhaseName) -> Self {
        match name {
            PhaseName::Closed => Self::Closed,
            PhaseName::PreOpen => Self::PreOpen,
            PhaseName::OpeningAuction => Self::OpeningAuction,
            PhaseName::Continuous => Self::Continuous,
            PhaseName::ClosingAuction => Self::ClosingAuction,
            PhaseName::Halted => Self::Halted,
        }
    }
}

/// The arguments of `lockstep phase`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct PhaseArgs {
    /// The phase.
    #[arg(value_enum)]
    phase: PhaseName,
    /// Lift no halt. Without it, `--all` ends a halt of all instruments, but not those that were halted by name.
    #[arg(long)]
    keep_halts: bool,
    #[command(flatten)]
    instruments: Instruments,
}

impl ToCommands for PhaseArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let (instrument, phase) = (self.instruments.id(configuration)?, self.phase.into());
        let command = commands::set_phase(instrument, phase, act);
        Ok(vec![if self.keep_halts {
            command.with_value(&exchange_schema::ExchangeSchema, &exchange_messages::operators::KeepHalts(1))
        } else {
            command
        }])
    }
}

/// Whether a change of a trade may overdraw an account.
#[derive(Clone, Debug, clap::Args)]
struct DebtArgs {
    /// Make the change even if it overdraws an account.
    #[arg(long)]
    allow_debt: bool,
    /// Reject the change if it would overdraw an account, and name that account. This is the default.
    #[arg(long, conflicts_with = "allow_debt")]
    unless_debt: bool,
}

/// The arguments of `lockstep bust`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct BustArgs {
    /// The number of the trade, as `lockstep log dump` shows it in the events.
    trade: u64,
    #[command(flatten)]
    debt: DebtArgs,
}

impl ToCommands for BustArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        Ok(vec![commands::change_trade(TradeId(self.trade), None, self.debt.allow_debt, act)])
    }
}

/// The arguments of `lockstep correct`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct CorrectArgs {
    /// The number of the trade.
    trade: u64,
    /// The symbol of its instrument, which determines the decimals of price and quantity.
    symbol: String,
    /// The correct price.
    #[arg(long)]
    price: String,
    /// The correct quantity, which cannot be higher.
    #[arg(long)]
    qty: String,
    #[command(flatten)]
    debt: DebtArgs,
}

impl ToCommands for CorrectArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let terms = instrument(configuration, &self.symbol)?;
        let correction =
            (commands::price("price", &self.price, terms)?, commands::quantity("qty", &self.qty, terms)?);
        Ok(vec![commands::change_trade(TradeId(self.trade), Some(correction), self.debt.allow_debt, act)])
    }
}

pub(super) fn session(configuration: &Configuration, comp_id: &str) -> anyhow::Result<SessionId> {
    let found = configuration.venue().sessions.iter().find(|entry| entry.comp_id == *comp_id);
    let shown = configuration.path.display();
    Ok(found.with_context(|| format!("{shown} lists no session \"{comp_id}\""))?.id)
}

/// The arguments of `lockstep reset-session`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SessionArgs {
    /// The session, by its CompID.
    #[arg(value_name = "COMPID")]
    comp_id: String,
}

impl ToCommands for SessionArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let session = session(configuration, &self.comp_id)?;
        Ok(vec![AdminCommand::of(&ResetSession { session, act })])
    }
}

/// The arguments of `lockstep cancel`.
#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub(crate) struct CancelArgs {
    /// Cancel the orders of a session, by its CompID.
    #[arg(long, value_name = "COMPID", conflicts_with_all = ["account", "participant", "symbol", "all"])]
    session: Option<String>,
    /// Cancel only this order of the session, by its ClOrdID.
    #[arg(long, value_name = "CLORDID", requires = "session")]
    order: Option<String>,
    /// Cancel the orders of an account.
    #[arg(long, conflicts_with_all = ["participant", "symbol", "all"])]
    account: Option<u32>,
    /// Cancel the orders of a participant.
    #[arg(long, conflicts_with_all = ["symbol", "all"])]
    participant: Option<u32>,
    /// Cancel the orders for an instrument.
    #[arg(long, conflicts_with = "all")]
    symbol: Option<String>,
    /// Cancel all orders.
    #[arg(long)]
    all: bool,
}

impl ToCommands for CancelArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let session = |comp_id: &String| session(configuration, comp_id);
        if let (Some(comp_id), Some(order)) = (&self.session, &self.order) {
            let cl_ord_id = ClOrdId::key_of(order.as_bytes()).context("--order")?;
            return Ok(vec![AdminCommand::of(&CancelFor { session: session(comp_id)?, cl_ord_id, act })]);
        }
        let (scope, subject) = match self {
            Self { session: Some(comp_id), .. } => (MassScope::Session, session(comp_id)?.0),
            Self { account: Some(account), .. } => (MassScope::Account, *account),
            Self { participant: Some(participant), .. } => (MassScope::Participant, *participant),
            Self { symbol: Some(symbol), .. } => {
                (MassScope::Instrument, instrument(configuration, symbol)?.instrument.0)
            }
            _ => (MassScope::Everything, 0),
        };
        Ok(vec![commands::cancel_orders(scope, subject, act)])
    }
}

/// The states of a participant.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum ParticipantState {
    /// Its orders are cancelled, and new ones rejected.
    Stopped,
    /// It may trade again after it was stopped.
    Allowed,
    /// Its identity is verified.
    Verified,
    /// Its identity is not verified, or not any more: its orders stay, new ones are rejected.
    Pending,
    /// It is excluded: its orders are cancelled, and new ones rejected.
    Suspended,
}

/// The arguments of `lockstep participant`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ParticipantArgs {
    /// The number of the participant.
    participant: u32,
    /// The new state.
    #[arg(value_enum)]
    standing: ParticipantState,
}

impl ToCommands for ParticipantArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        let participant = ParticipantId(self.participant);
        let trading = |trading| commands::set_trading(participant, trading, act);
        let known = |verification| commands::set_verification(participant, verification, act);
        Ok(vec![match self.standing {
            ParticipantState::Stopped => trading(Trading::Stopped),
            ParticipantState::Allowed => trading(Trading::Allowed),
            ParticipantState::Verified => known(Verification::Verified),
            ParticipantState::Pending => known(Verification::Pending),
            ParticipantState::Suspended => known(Verification::Suspended),
        }])
    }
}

/// The arguments of `lockstep bands`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct BandsArgs {
    /// The instrument's symbol.
    symbol: String,
    /// Turn off the instrument's corridors, auction extensions and random ends. Removing them from the
    /// configuration is not enough.
    #[arg(long)]
    no_corridors: bool,
}

impl ToCommands for BandsArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let terms = instrument(configuration, &self.symbol)?;
        let PriceProtection { bands, controls, lead } =
            configuration.venue().protection_over(terms, &definitions(configuration)?.0);
        let instrument = terms.instrument;
        let bands = SetBands { instrument, reserved: [0; 4], bands, act };
        let controls =
            AttachmentBuffer::of(&if self.no_corridors { PriceControls::default() } else { controls });
        Ok(vec![
            AdminCommand::of(&bands).with(controls.get()),
            AdminCommand::of(&SetLead { instrument, lead, act }),
        ])
    }
}

/// The arguments of `lockstep reference`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ReferenceArgs {
    /// The instrument's symbol.
    symbol: String,
    /// The price, a multiple of the tick.
    price: String,
}

impl ToCommands for ReferenceArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let terms = instrument(configuration, &self.symbol)?;
        let (price, tick) = (commands::price("price", &self.price, terms)?, terms.tick.0);
        ensure!(
            price.0 > 0 && price.0 % tick == 0,
            "price: it must be above 0 and a multiple of the tick, {}",
            fix::amount::format(tick, terms.price_decimals)
        );
        Ok(vec![commands::set_reference(terms.instrument, price, act)])
    }
}

/// The arguments of `lockstep define`.
#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct DefineArgs {
    /// An instrument, by its symbol.
    #[arg(long)]
    instrument: Option<String>,
    /// A participant, by its number.
    #[arg(long)]
    participant: Option<u32>,
    /// An account, by its number, with its limits and permissions. Its initial balances need a `deposit`.
    #[arg(long)]
    account: Option<u32>,
    /// A session, by its CompID, with its owner and its drop copies, of which those end that the file no longer has.
    /// Gateways accept a new session after a restart.
    #[arg(long, value_name = "COMPID")]
    session: Option<String>,
    /// A currency, by its code.
    #[arg(long)]
    currency: Option<String>,
}

impl ToCommands for DefineArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let session = self.session.as_ref().map(|comp_id| {
            configuration
                .venue()
                .sessions
                .iter()
                .find(|entry| entry.comp_id == *comp_id)
                .map(|entry| entry.id)
        });
        let wanted = |founding: &FoundingCommand| match founding {
            FoundingCommand::Instrument(body) => self
                .instrument
                .as_ref()
                .is_some_and(|symbol| { body.terms.symbol }.as_bytes() == symbol.as_bytes()),
            FoundingCommand::Currency(body) => {
                self.currency.as_ref().is_some_and(|code| { body.code }.as_bytes() == code.as_bytes())
            }
            FoundingCommand::Participant(body) => Some(body.participant.0) == self.participant,
            FoundingCommand::Verification(body) => Some(body.participant.0) == self.participant,
            FoundingCommand::Account(body) => Some(body.account.0) == self.account,
            FoundingCommand::Limits(body) => Some(body.account.0) == self.account,
            FoundingCommand::Permission(body) => Some(body.account.0) == self.account,
            FoundingCommand::Session(body) => session == Some(Some(body.session)),
            FoundingCommand::DropCopy(body) => session == Some(Some(body.session)),
            FoundingCommand::Money(_) | FoundingCommand::Shares(_) => false,
        };
        let mut commands = configured_commands(configuration, act, wanted)?;
        if let Some(entry) =
            configuration.venue().sessions.iter().find(|entry| Some(Some(entry.id)) == session)
        {
            let (log, _) = definitions(configuration)?;
            let removed = log.copies_to(entry.id).filter(|source| !entry.copies.contains(source));
            commands.extend(removed.map(|DropCopyEntry { scope, subject }| {
                let copies = DropCopy::Ended;
                AdminCommand::of(&SetDropCopy {
                    session: entry.id,
                    scope,
                    copies,
                    reserved: [0; 2],
                    subject,
                    act,
                })
            }));
        }
        Ok(commands)
    }
}

/// Builds the operator commands that apply entries of the configuration file, such as an instrument or a
/// session, to a running exchange. `wanted` selects among the founding commands, which would set up a new
/// exchange from that file.
fn configured_commands(
    configuration: &Configuration,
    act: OperatorAction,
    wanted: impl Fn(&FoundingCommand) -> bool,
) -> anyhow::Result<Vec<AdminCommand>> {
    let founding = configuration.venue().founding_by(act);
    let commands: Vec<_> = founding
        .iter()
        .filter(|founding| wanted(founding))
        .map(|founding| {
            administration_of(founding).with(configuration.venue().founding_attachments(founding).get())
        })
        .collect();
    if commands.is_empty() {
        bail!("{} lists no such entry: write it there first, for all nodes", configuration.path.display());
    }
    Ok(commands)
}

fn administration_of(founding: &FoundingCommand) -> AdminCommand {
    let mut frame = [0; MAX_FRAME_LEN];
    let origin = Origin {
        source: wire::OPERATORS,
        incarnation: wire::Incarnation(0),
        source_seq: wire::SourceSeq(0),
        received: wire::Nanos(0),
    };
    let length = founding.write(&mut frame, origin);
    let kind = wire::frame::header_of(&frame).expect("it was just written").kind;
    AdminCommand { kind, body: frame[FRAME_HEADER_LEN..length].to_vec() }
}

/// The arguments of `lockstep end-day` and `reset-time`: none.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct NoArgs {}

impl ToCommands for NoArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        Ok(vec![AdminCommand::of(&EndDay { act })])
    }
}

/// The arguments of `lockstep rules`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct RulesArgs {
    /// The number of the rules.
    rules: u32,
}

impl ToCommands for RulesArgs {
    fn commands(&self, _: &Configuration, _: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        Ok(vec![AdminCommand::of(&RulesVersion { rules: Rules(self.rules), reserved: [0; 4] })])
    }
}

//! `lockstep books`, which closes and reopens periods of the ledger, and sets the time zone of its days.

use super::commands::{ToCommands, WithIdentity};
use cluster::AdminCommand;
use exchange_control::books::{self, When, Zone};
use exchange_messages::command::{CloseBooks, ReopenBooks};
use lockstep::at::books::{ShowArgs, days_at_loggers};
use node::Configuration;
use wire::operators::OperatorAction;

/// The subcommands of `lockstep books`.
#[derive(clap::Subcommand)]
pub(crate) enum BooksCommand {
    /// Closes the books up to a past instant. New transfers with an earlier value date are rejected, so the period's figures
    /// no longer change.
    Close(WithIdentity<CloseArgs>),
    /// Opens a closed period again, with all that follow it.
    Reopen(WithIdentity<ReopenArgs>),
    /// Sets the time zone in which commands, the API and the import read a bare date. No stored instant changes.
    Zone(WithIdentity<ZoneArgs>),
    /// Shows what is closed, and the time zone.
    Show(ShowArgs),
}

impl BooksCommand {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        match self {
            Self::Close(args) => args.run(),
            Self::Reopen(args) => args.run(),
            Self::Zone(args) => args.run(),
            Self::Show(args) => args.run(&mut launcher::stdout()),
        }
    }
}

/// The arguments of `lockstep books close`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct CloseArgs {
    /// The first day that stays open, such as 2026-04-01 to close March, or a time with its offset.
    #[arg(long, value_name = "TIME")]
    before: When,
}

impl ToCommands for CloseArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let before = days_at_loggers(&configuration.path).instant(self.before)?;
        Ok(vec![AdminCommand::of(&CloseBooks { before, act })])
    }
}

/// The arguments of `lockstep books reopen`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ReopenArgs {
    /// The first day that is open afterwards, or a time with its offset.
    #[arg(long, value_name = "TIME")]
    from: When,
}

impl ToCommands for ReopenArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let from = days_at_loggers(&configuration.path).instant(self.from)?;
        Ok(vec![AdminCommand::of(&ReopenBooks { from, act })])
    }
}

/// The arguments of `lockstep books zone`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ZoneArgs {
    /// An IANA name, such as Europe/Zurich.
    #[arg(value_parser = Zone::named)]
    zone: Zone,
}

impl ToCommands for ZoneArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        Ok(vec![AdminCommand::of(&books::set_zone(&self.zone, act))])
    }
}

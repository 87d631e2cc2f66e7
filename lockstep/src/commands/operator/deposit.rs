//! `lockstep deposit` and `lockstep withdraw`.

use super::ExchangeClient as _;
use super::account::Account;
use super::commands::instrument;
use super::{Identity, InstructionClient};
use anyhow::{Context, ensure};
use cluster::AdminCommand;
use exchange_control::commands;
use std::io::Write;
use wire::market::HouseFees;
use wire::terms::Transfer;
use wire::{ClOrdId, CommandKind, Nanos, Rules};

/// How long to wait for the cluster to report its rules version when `--hand-over` is given. That option
/// writes the command to a file for a second operator to approve, which must also work while the cluster is
/// down.
const HAND_OVER_WAIT: Nanos = Nanos::from_millis(2_500);

/// The arguments of both commands.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct TransferArgs {
    /// The account's number, or its name (rules 6).
    account: Account,
    /// The amount: money such as 1250.50, or a number of shares.
    amount: String,
    /// The currency's code, or the instrument's symbol.
    of: String,
    /// An idempotency key, such as the bank's reference (rules 6 for money, 9 for shares). If the outcome is
    /// unknown, retry with the same id. By default an id is generated and printed.
    #[arg(long, value_name = "ID", value_parser = id)]
    id: Option<String>,
}

fn id(text: &str) -> Result<String, String> {
    ClOrdId::key_of(text.as_bytes()).map(|_| text.to_owned()).map_err(|error| format!("the id {error}"))
}

impl TransferArgs {
    /// Builds a deposit that is funded from the house account `fees`.
    pub(super) fn fee_payment(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let deposit = self.commands(Transfer::Deposit, client, identity)?.remove(0);
        ensure!(deposit.kind == CommandKind::MoveMoney as u8, "fees are money: give the code of a currency");
        Ok(vec![deposit.with_value(&HouseFees(1))])
    }

    pub(super) fn commands(
        &self,
        direction: Transfer,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let (configuration, act) = (client.configuration(), identity.act());
        let code = self.of.as_bytes();
        let (account, mut attached) = self.account.in_command();
        let currency = configuration.currencies.iter().find(|entry| entry.code.as_bytes() == code);
        let (command, id_since) = if let Some(currency) = currency {
            (
                commands::move_money(account, direction, &self.amount, currency.id, currency.decimals, act)?,
                Rules(6),
            )
        } else {
            let shown = configuration.path.display();
            let terms = instrument(configuration, &self.of)
                .with_context(|| format!("{shown} lists no currency \"{}\" either", self.of))?;
            (commands::move_shares(account, direction, &self.amount, terms, act)?, Rules(9))
        };
        if let Some(id) =
            self.id.clone().map_or_else(|| generate_id(client, identity, id_since), |id| Ok(Some(id)))?
        {
            commands::attach_id(&id, &mut attached)?;
        }
        Ok(vec![command.with(attached.get())])
    }
}

/// Generates an idempotency key, or returns `None` if the active rules version is unknown or does not support
/// one. The key is printed before anything is sent, so that the operator can retry safely if the console
/// dies.
fn generate_id(
    client: &mut InstructionClient,
    identity: &Identity,
    since: Rules,
) -> anyhow::Result<Option<String>> {
    let until = identity.hand_over.as_ref().map(|_| client.monitor.now().saturating_add(HAND_OVER_WAIT));
    while client.hot_supplement().is_none() && until.is_none_or(|until| client.monitor.now() < until) {
        client.receive("an engine that is hot", &mut |_| {})?;
    }
    let mut out = launcher::stdout();
    if client.active_rules().is_none_or(|active| active < since) {
        writeln!(
            out,
            "This command has no id, which needs a running cluster and `lockstep rules {since}`: a repetition is executed again."
        )?;
        return Ok(None);
    }
    let id = format!("{:020x}", rand::random::<u128>() >> 48);
    writeln!(out, "If the outcome is unknown, repeat this command with --id {id}")?;
    Ok(Some(id))
}

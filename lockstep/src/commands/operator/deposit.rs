//! `lockstep deposit` and `lockstep withdraw`.

use super::account::Account;
use super::commands::instrument;
use super::{Identity, InstructionClient};
use anyhow::{Context, ensure};
use cluster::AdminCommand;
use exchange_config::ExchangeConfiguration as _;
use exchange_control::commands;
use exchange_messages::market::HouseFees;
use exchange_messages::terms::Transfer;
use exchange_messages::{ClOrdId, CommandKind};
use std::io::Write;

/// The arguments of both commands.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct TransferArgs {
    /// The account's number, or its name.
    account: Account,
    /// The amount: money such as 1250.50, or a number of shares.
    amount: String,
    /// The currency's code, or the instrument's symbol.
    of: String,
    /// An idempotency key, such as the bank's reference. If the outcome is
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
        client: &InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let deposit = self.commands(Transfer::Deposit, client, identity)?.remove(0);
        ensure!(deposit.kind == CommandKind::MoveMoney as u8, "fees are money: give the code of a currency");
        Ok(vec![deposit.with_value(&exchange_schema::ExchangeSchema, &HouseFees(1))])
    }

    pub(super) fn commands(
        &self,
        direction: Transfer,
        client: &InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let (configuration, act) = (client.configuration(), identity.act());
        let code = self.of.as_bytes();
        let (account, mut attached) = self.account.in_command();
        let currency = configuration.venue().currencies.iter().find(|entry| entry.code.as_bytes() == code);
        let command = if let Some(currency) = currency {
            commands::move_money(account, direction, &self.amount, currency.id, currency.decimals, act)?
        } else {
            let shown = configuration.path.display();
            let terms = instrument(configuration, &self.of)
                .with_context(|| format!("{shown} lists no currency \"{}\" either", self.of))?;
            commands::move_shares(account, direction, &self.amount, terms, act)?
        };
        commands::attach_id(&self.id.clone().map_or_else(generate_id, Ok)?, &mut attached)?;
        Ok(vec![command.with(attached.get())])
    }
}

/// Generates an idempotency key. The key is printed before anything is sent, so that the operator can retry safely if
/// the console dies.
fn generate_id() -> std::io::Result<String> {
    let id = format!("{:020x}", rand::random::<u128>() >> 48);
    writeln!(launcher::stdout(), "If the outcome is unknown, repeat this command with --id {id}")?;
    Ok(id)
}

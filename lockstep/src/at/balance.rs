//! `lockstep balance`: the money and shares of one account.

use super::web_node::WebNodeArgs;
use super::{document, state_at_loggers};
use anyhow::Context;
use exchange_messages::AccountName;
use serde_json::Value;
use std::io::Write;
use std::path::PathBuf;
use views::documents::Account;
use wire::Nanos;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct BalanceArgs {
    /// The account: its name, or the number of a trading account.
    account: String,
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    #[command(flatten)]
    web_node: WebNodeArgs,
    /// Print one JSON document.
    #[arg(long)]
    json: bool,
}

impl BalanceArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// No logger responds, or there is no such account.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let name = &self.account;
        let found = match self.web_node.ask(&self.config, "balance", &[("account", name)])? {
            Some(found) => found,
            None => self.replay()?,
        };
        match document::balances_text(&found) {
            _ if self.json => writeln!(out, "{found:#}")?,
            text if text.is_empty() => writeln!(out, "account {name} is empty")?,
            text => write!(out, "account {name}\n{text}")?,
        }
        Ok(())
    }

    fn replay(&self) -> anyhow::Result<Value> {
        let replica = state_at_loggers(&self.config, Nanos(u64::MAX))?;
        let (exchange, name) = (replica.machine(), &self.account);
        let account = AccountName::key_of(name.as_bytes()).ok().and_then(|key| exchange.account(&key));
        let account = account.with_context(|| format!("there is no account {name:?}: check its name"))?;
        let found = document::accounts(exchange, Some(account)).pop();
        Ok(found.unwrap_or_else(|| Account::default().finish(account)))
    }
}

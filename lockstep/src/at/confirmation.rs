//! `lockstep confirm-account`: the destination's consent to a move. Anybody may open an account of any free name,
//! so the name alone does not say who would get the money.

use super::state_at_loggers;
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::{AccountName, ParticipantId};
use node::Configuration;
use std::io::Write;
use std::path::PathBuf;
use wire::Nanos;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct ConfirmAccountArgs {
    /// The account's name.
    account: String,
    /// The number, in this cluster, of the participant whose money is to move.
    #[arg(long, value_name = "PARTICIPANT")]
    owner: u32,
    /// The configuration of the cluster to which the account moves.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

impl ConfirmAccountArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// No logger responds, or the participant has no such account.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let (name, cluster) = (&self.account, Configuration::load(&self.config)?.name);
        let key = AccountName::key_of(name.as_bytes()).with_context(|| format!("ACCOUNT {name:?}"))?;
        let replica = state_at_loggers(&self.config, Nanos(u64::MAX))?;
        let exchange = replica.machine();
        let owner = exchange.account(&key).and_then(|account| exchange.owner_of(account));
        let owner = owner
            .with_context(|| format!("{cluster} has no account {name:?}: its owner must open it first"))?;
        ensure!(
            owner == ParticipantId(self.owner),
            "in {cluster}, {name:?} belongs to participant {owner} and not to {}: do not move the account there",
            self.owner
        );
        Ok(writeln!(out, "{}", code(&cluster, key))?)
    }
}

/// The code that confirms an account in the cluster `destination`. It guards against mistakes, and is no secret: the
/// operator who moves the account may move money anyway. It stays valid, because an account never changes hands.
#[must_use]
pub fn code(destination: &str, account: AccountName) -> String {
    format!("{:08x}", crc32fast::hash(&[destination.as_bytes(), b"\n", account.as_bytes()].concat()))
}

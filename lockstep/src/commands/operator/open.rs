//! `lockstep open`: ends the closed state in which a restore or an accepted loss leaves the exchange.

use super::{Identity, InstructionClient, ask};
use anyhow::bail;
use cluster::status::Detail;
use cluster::{AdminCommand, Role};
use exchange_control::commands;
use exchange_messages::terms::MassScope;

/// The arguments of `lockstep open`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct OpenArgs {
    /// Cancel all resting orders first. Their owners may have cancelled them in the history that was lost.
    #[arg(long, conflicts_with = "keep_orders")]
    cancel_orders: bool,
    /// Let the resting orders trade. Without either option, the command asks.
    #[arg(long)]
    keep_orders: bool,
}

impl OpenArgs {
    /// The commands that open the cluster, or none if it is open.
    pub(super) fn commands(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let Some(closure) = client.show_closure(&mut launcher::stdout())? else { return Ok(Vec::new()) };
        let cancel = self.cancels(client, identity, closure.after)?;
        let cancel = cancel.then(|| commands::cancel_orders(MassScope::Everything, 0, identity.act()));
        Ok(cancel.into_iter().chain([closure.opening(identity.act())]).collect())
    }

    /// Whether to cancel the resting orders. `restored` is the last frame before the closure.
    fn cancels(
        &self,
        client: &mut InstructionClient,
        identity: &Identity,
        restored: wire::Seq,
    ) -> anyhow::Result<bool> {
        if self.cancel_orders || self.keep_orders {
            return Ok(self.cancel_orders);
        }
        let resting = loop {
            let engines = client.configuration().nodes_of(Role::Engine);
            let statuses = engines.filter_map(|engine| client.monitor.board.status(engine.id));
            let counts = statuses.filter_map(|status| match status.detail {
                Detail::Engine { resting, .. } if status.position.seq > restored => Some(resting),
                _ => None,
            });
            match counts.max() {
                Some(0) => return Ok(false),
                Some(resting) => break resting,
                None => client.receive("an engine to execute the log", &mut |_| {})?,
            }
        };
        let risk = format!(
            "{resting} orders rest, and their owners may have cancelled some in the history that was lost"
        );
        let answer = if identity.yes {
            None
        } else {
            ask(&format!("{risk}. Type \"cancel\" to cancel all, or \"keep\": "))?
        };
        client.restart_timers();
        match answer.as_deref() {
            Some("cancel") => Ok(true),
            Some("keep") => Ok(false),
            _ => bail!("{risk}: add --cancel-orders, or --keep-orders. Nothing was changed"),
        }
    }
}

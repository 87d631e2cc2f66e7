//! `lockstep void-hold`, which releases a hold that a customer placed.

use super::commands::ToCommands;
use cluster::AdminCommand;
use exchange_control::commands;
use node::Configuration;
use wire::operators::OperatorAction;

/// The arguments of `lockstep void-hold`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct VoidHoldArgs {
    /// The customer's account in which the money is reserved.
    account: String,
    /// The hold's `transaction_id`. `GET /admin/v1/holds?account=NAME` lists the holds towards an account.
    hold: String,
}

impl ToCommands for VoidHoldArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        Ok(vec![commands::void_hold(&self.account, &self.hold, act)?])
    }
}

//! Requests that move money or shares into or out of an account without a transfer.

use super::actions::{Action, Context, requests};
use crate::api::Problem;
use cluster::AdminCommand;
use exchange_control::commands;
use exchange_messages::market::HouseFees;
use exchange_messages::terms::Transfer;
use wire::AttachmentBuffer;

/// Where the money comes from or goes.
#[derive(Clone, Copy, PartialEq, Eq, serde::Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Direction {
    /// From outside the exchange into the account.
    Deposit,
    /// Out of the account and the exchange.
    Withdrawal,
    /// From the house account `fees` into the account.
    FeePayout,
}

requests! {
    /// Deposits or withdraws money or shares, or pays collected fees into an account.
    pub(super) struct NewMovement {
        /// The kind of movement.
        #[serde(rename = "type")]
        direction: Direction,
        /// The account's name or number.
        account: String,
        /// The code of an asset, or the symbol of an instrument without a base asset.
        asset: String,
        /// The amount, as a decimal string in units of `asset`.
        amount: String,
        /// The movement's idempotency key, such as the bank's reference. Required for an asset.
        id: Option<String>,
    }
}

impl Action for NewMovement {
    const PATH: &str = "/admin/v1/movements";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (account, attribution) = (context.account(&self.account)?, context.attribution);
        let direction =
            if self.direction == Direction::Withdrawal { Transfer::Withdrawal } else { Transfer::Deposit };
        let asset = context.asset("asset", &self.asset);
        let shares = context
            .instrument(&self.asset)
            .ok()
            .filter(|terms| context.state.ledger.markets.base(terms.instrument).is_none());
        if let Some(terms) = shares.filter(|_| asset.is_err() && self.direction != Direction::FeePayout) {
            let command = commands::move_shares(account, direction, &self.amount, &terms, attribution)?;
            let Some(id) = self.id else { return Ok(command) };
            return Ok(command.with(attached_id(&id)?.get()));
        }
        let (currency, decimals) = asset?;
        let command =
            commands::move_money(account, direction, &self.amount, currency, decimals, attribution)?;
        let id = self.id.ok_or_else(|| {
            Problem::field("id", "id is missing: with it the request can be repeated safely")
        })?;
        let mut attached = attached_id(&id)?;
        if self.direction == Direction::FeePayout {
            attached.add(&HouseFees(1));
        }
        Ok(command.with(attached.get()))
    }
}

fn attached_id(id: &str) -> Result<AttachmentBuffer, Problem> {
    let mut attached = AttachmentBuffer::default();
    commands::attach_id(id, &mut attached).map_err(|error| Problem::field("id", error.to_string()))?;
    Ok(attached)
}

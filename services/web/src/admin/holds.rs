//! Finds and voids the holds that keep an account from being closed.

use super::Admin;
use super::actions::{Action, Context, requests};
use crate::api::query::{Paging, Query, query};
use crate::api::wallet::holds::HoldsPage;
use crate::api::{Code, Problem};
use axum::extract::State;
use axum::response::Response;
use cluster::AdminCommand;
use exchange_control::commands;
use exchange_messages::event::RejectReason;
use exchange_messages::{AccountName, Command};
use exchange_schema::ExchangeAdminCommand;
use std::sync::Arc;
use views::ExchangeState;
use wire::Outbound;

requests! {
    /// Releases a hold that a customer placed. Holds of services and money in transit cannot be voided.
    pub(super) struct VoidCustomerHold {
        /// The customer's account in which the money is reserved.
        account: String,
        /// The hold's `transaction_id`.
        hold: String,
    }
}

impl Action for VoidCustomerHold {
    const PATH: &str = "/admin/v1/holds/void";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        Ok(commands::void_hold(&self.account, &self.hold, context.attribution)?)
    }
}

query! {
    HoldsQuery {
        /// the account that the holds would pay
        account: String,
        paging: Paging,
    }
}

pub(super) async fn list(
    State(admin): State<Arc<Admin>>,
    Query(HoldsQuery { account: name, paging }): Query<HoldsQuery>,
) -> Result<Response, Problem> {
    let key = AccountName::key_of(name.as_bytes()).map_err(|_| Problem::of_id("account", &name))?;
    let page = {
        let state = admin.app.state();
        let unknown = || Problem::not_found(Code::UnknownAccount, "there is no such account");
        HoldsPage::towards(&state, state.wallet.find(&state.ledger, key).ok_or_else(unknown)?, paging)?
    };
    page.respond(Arc::clone(&admin.app), None).await
}

/// If the engine refused to close an account that is still in use, extends the error with the newest open
/// hold that would pay into the account. An incoming hold appears in none of the payee's balances, so the
/// operator would otherwise see an account that looks empty.
pub(super) fn name_blocking_holds(
    problem: Problem,
    reason: RejectReason,
    command: Option<&AdminCommand>,
    state: &ExchangeState,
) -> Problem {
    let rejected = command.filter(|_| reason == RejectReason::AccountInUse).map(AdminCommand::command);
    let Some(Ok(Command::SetAccountStatus(body))) = rejected else { return problem };
    let (holds, _) = state.wallet.holds.towards(body.account, Outbound(u64::MAX), 1);
    let Some(hold) = holds.first() else { return problem };
    let (id, payer) = ({ hold.id }.to_string(), state.wallet.name(hold.account));
    let detail = format!(
        "{}. The hold {id:?} on account {payer:?} would pay it: GET /admin/v1/holds lists all such holds, and POST /admin/v1/holds/void ends a customer's",
        problem.detail
    );
    problem.saying(detail)
}

//! Admin requests for customers' quotas and default risk limits.

use super::Admin;
use super::actions::{Action, Context, choice, requests};
use super::customers::ChangeLimits;
use super::reads::{AccountLimits, limits_of};
use crate::api::{Problem, json};
use axum::extract::State;
use axum::response::Response;
use cluster::AdminCommand;
use exchange_messages::command::{SetCustomerLimits, SetCustomerTerms};
use exchange_messages::customers::CustomerTerms;
use exchange_messages::{ParticipantId, terms};
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use views::directory::CUSTOMERS;

choice!(
    /// The self-trade prevention mode for a customer's orders that request none.
    CustomerSelfTrade for terms::SelfTrade { Allow, CancelNewest, CancelOldest, CancelBoth, Decrement }
);

requests! {
    /// Changes one customer's terms, or the defaults for all customers. What is omitted stays, and a quota of 0
    /// reverts to its default.
    pub(super) struct ChangeTerms {
        /// The customer's participant number. Omit it to set the defaults.
        participant: Option<u32>,
        /// The maximum number of accounts. Each additional currency in an account counts as another account.
        accounts: Option<u32>,
        /// The maximum number of account and instrument pairs traded.
        holdings: Option<u32>,
        /// The maximum number of open orders.
        open_orders: Option<u32>,
        /// The maximum number of open holds.
        holds: Option<u32>,
        /// The maximum number of valid API keys, checked when the customer creates one.
        keys: Option<u32>,
        /// The default self-trade prevention mode.
        self_trade: Option<CustomerSelfTrade>,
    }

    /// Sets the risk limits of customers' accounts that have none of their own. An omitted limit stays, and 0 removes
    /// one. With `position`, `dayVolume` or `openOrders`, only a
    /// customer's first account trades without limits of its own.
    pub(super) struct ChangeCustomerLimits {
        /// The instrument. Without it only `openOrders` can be set, for each instrument without such limits.
        symbol: Option<String>,
        /// The largest quantity of an order.
        order_quantity: Option<String>,
        /// The largest value of an order.
        order_value: Option<String>,
        /// The maximum position, counting open orders.
        position: Option<String>,
        /// The maximum daily volume, counting open orders.
        day_volume: Option<String>,
        /// The maximum number of open orders.
        open_orders: Option<u32>,
    }
}

/// A customer's quotas and self-trade prevention.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct TermsOfCustomer {
    /// The maximum number of accounts.
    accounts: u32,
    /// The maximum number of account and instrument pairs traded.
    holdings: u32,
    /// The maximum number of open orders.
    open_orders: u32,
    /// The maximum number of open holds.
    holds: u32,
    /// The maximum number of valid API keys.
    keys: u32,
    /// The default self-trade prevention mode.
    self_trade: CustomerSelfTrade,
}

impl From<CustomerTerms> for TermsOfCustomer {
    fn from(
        CustomerTerms { accounts, holdings, open_orders, holds, keys, self_trade }: CustomerTerms,
    ) -> Self {
        Self { accounts, holdings, open_orders, holds, keys, self_trade: self_trade.into() }
    }
}

/// The terms and limits that apply to a customer unless an operator overrides them.
#[derive(Serialize, ToSchema)]
pub(super) struct CustomerDefaults {
    /// The default terms.
    terms: TermsOfCustomer,
    /// The default risk limits of customers' accounts.
    limits: Vec<AccountLimits>,
}

pub(super) async fn defaults(State(admin): State<Arc<Admin>>) -> Response {
    let state = admin.app.state();
    let terms = state.directory.rules_7.terms_of(ParticipantId(0)).into();
    json(&CustomerDefaults { terms, limits: limits_of(&state, CUSTOMERS) })
}

impl Action for ChangeTerms {
    const PATH: &str = "/admin/v1/customers/terms";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let participant =
            self.participant.map(|number| context.participant(number)).transpose()?.unwrap_or_default();
        let before = context.state.directory.rules_7.terms_set_for(participant);
        let terms = CustomerTerms {
            accounts: self.accounts.unwrap_or(before.accounts),
            holdings: self.holdings.unwrap_or(before.holdings),
            open_orders: self.open_orders.unwrap_or(before.open_orders),
            holds: self.holds.unwrap_or(before.holds),
            keys: self.keys.unwrap_or(before.keys),
            self_trade: self.self_trade.map_or(before.self_trade, Into::into),
        };
        Ok(AdminCommand::of(&SetCustomerTerms { participant, terms, act: context.attribution }))
    }
}

impl Action for ChangeCustomerLimits {
    const PATH: &str = "/admin/v1/customers/limits";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let Self { symbol, order_quantity, order_value, position, day_volume, open_orders } = self;
        let account = String::new();
        let given =
            ChangeLimits { account, symbol, order_quantity, order_value, position, day_volume, open_orders };
        let (instrument, limits) = given.limits(&[CUSTOMERS], context)?;
        Ok(AdminCommand::of(&SetCustomerLimits { instrument, limits, act: context.attribution }))
    }
}

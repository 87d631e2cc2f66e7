//! Lists the negative balances left by trade busts and corrections.

use super::Admin;
use crate::api::json;
use crate::json::{amount, names};
use axum::extract::State;
use axum::response::Response;
use exchange_messages::{AccountId, CurrencyId, InstrumentId, Qty};
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;

/// The balances that are still negative after a bust or correction.
#[derive(Serialize, ToSchema)]
pub(super) struct Debts {
    /// The debts, sorted by account number.
    debts: Vec<Debt>,
}

/// An account's shortfall. Funds reserved for open orders and holds do not count as available.
#[derive(Serialize, ToSchema)]
pub(super) struct Debt {
    /// The participant that owns the account.
    participant: u32,
    /// The account's name or number.
    pub(super) account: String,
    /// The code of an asset, or the symbol of an instrument without a base asset.
    pub(super) asset: String,
    /// The shortfall, in units of `asset`.
    pub(super) amount: String,
}

pub(super) fn unpaid(state: &ExchangeState) -> impl Iterator<Item = Debt> {
    let debt = |&(account, currency, instrument): &(AccountId, CurrencyId, InstrumentId)| {
        let (asset, amount) = if let Some(known) = state.ledger.currency(currency) {
            let (_, available, _) = state.balances(account).into_iter().find(|(of, ..)| *of == currency)?;
            (available.0 < 0).then(|| (known.code.to_string(), amount(-available.0, known.decimals)))?
        } else {
            let (_, position) = state.ledger.shares_of(account).find(|(of, _)| *of == instrument)?;
            let lacking = u64::try_from(state.withheld_shares(account, instrument) - position)
                .ok()
                .filter(|qty| *qty > 0)?;
            let (symbol, decimals) = names(state, instrument);
            (symbol, decimals.qty_text(Qty(lacking)))
        };
        let participant = state.wallet.owner_of(&state.ledger, account)?.0;
        Some(Debt { participant, account: state.wallet.name(account), asset, amount })
    };
    state.directory.rules_7.debts.iter().filter_map(debt)
}

pub(super) async fn list(State(admin): State<Arc<Admin>>) -> Response {
    json(&Debts { debts: unpaid(&admin.app.state()).collect() })
}

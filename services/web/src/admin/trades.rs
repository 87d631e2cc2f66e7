//! The trades of the day, for operators.

use super::Admin;
use super::reads::answers;
use super::search::NameSearch;
use crate::api::query::{Limit, Query, query};
use crate::api::{Problem, instrument_if_given, json};
use crate::json::{TradeState, millis, names};
use axum::extract::State;
use axum::response::Response;
use exchange_control::actions::Names;
use exchange_messages::{AccountId, InstrumentId};
use orders::{Execution, ExecutionState, Party};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;

query! {
    TradesQuery {
        /// only those of this instrument
        symbol: Option<String>,
        /// a trade's id, a symbol, a part of a participant's name, or an account's name or number. Case is ignored
        search: Option<String>,
        /// the maximum number of results
        limit: Limit,
        /// the id of a trade
        before: Option<u64>,
    }
}

answers! {
    /// The last trades of the day, which can be busted and corrected.
    pub(super) struct Trades {
        /// The newest first.
        trades: Vec<Trade>,
    }

    /// A trade with both sides.
    pub(super) struct Trade {
        /// The trade id.
        id: String,
        /// The trade time, in Unix milliseconds.
        time: u64,
        /// The instrument.
        symbol: String,
        /// Whether the instrument is a contract, whose trades cannot be busted or corrected.
        in_contract: bool,
        /// The price.
        price: String,
        /// The quantity.
        quantity: String,
        /// The participant that has bought.
        buyer: Option<String>,
        /// The account that has bought.
        buyer_account: Option<String>,
        /// The participant that has sold.
        seller: Option<String>,
        /// The account that has sold.
        seller_account: Option<String>,
        /// Whether the trade stands, was corrected or was busted.
        state: TradeState,
    }
}

impl Trade {
    pub(super) fn of(found: &Execution, state: &ExchangeState) -> Self {
        let (symbol, decimals) = names(state, found.instrument);
        let name =
            |party: Option<Party>| Names::participant(state, state.ledger.participant_of(party?.session)?);
        let account = |party: Option<Party>| {
            party.filter(|party| party.account != AccountId(0)).map(|party| state.wallet.name(party.account))
        };
        Self {
            id: found.trade.to_string(),
            time: millis(found.at),
            symbol,
            in_contract: found.instrument.is_contract(),
            price: decimals.price_text(found.price),
            quantity: decimals.qty_text(found.qty),
            buyer: name(found.buyer),
            buyer_account: account(found.buyer),
            seller: name(found.seller),
            seller_account: account(found.seller),
            state: match found.standing {
                ExecutionState::Done => TradeState::Done,
                ExecutionState::Corrected => TradeState::Corrected,
                ExecutionState::Busted => TradeState::Busted,
            },
        }
    }
}

/// Matches trades against a typed text. Comparing a name allocates, so each instrument and account is compared
/// only once.
struct TradeSearch<'a> {
    state: &'a ExchangeState,
    names: NameSearch<'a>,
    trade: Option<u64>,
    instruments: BTreeMap<InstrumentId, bool>,
    parties: BTreeMap<(wire::SessionId, AccountId), bool>,
}

impl<'a> TradeSearch<'a> {
    fn new(state: &'a ExchangeState, text: &'a str) -> Self {
        let (names, trade) = (NameSearch::new(state, text), text.parse().ok());
        Self { state, names, trade, instruments: BTreeMap::new(), parties: BTreeMap::new() }
    }

    fn finds(&mut self, found: &Execution) -> bool {
        let is_symbol = || self.names.is_whole(&names(self.state, found.instrument).0);
        self.trade == Some(found.trade.0)
            || *self.instruments.entry(found.instrument).or_insert_with(is_symbol)
            || [found.buyer, found.seller].into_iter().flatten().any(|party| self.finds_party(&party))
    }

    fn finds_party(&mut self, party: &Party) -> bool {
        let (state, names) = (self.state, &self.names);
        *self.parties.entry((party.session, party.account)).or_insert_with(|| {
            names.account == Some(party.account)
                || names.is_whole(&state.wallet.name(party.account))
                || state.ledger.participant_of(party.session).is_some_and(|owner| names.finds(state, owner))
        })
    }
}

pub(super) async fn list(
    State(admin): State<Arc<Admin>>,
    Query(TradesQuery { symbol, search: text, limit, before }): Query<TradesQuery>,
) -> Result<Response, Problem> {
    let (limit, before) = (limit.get(), before.unwrap_or(u64::MAX));
    let state = admin.app.state();
    let instrument = instrument_if_given(&state, symbol.as_deref())?;
    let mut search = text.as_deref().map(|text| TradeSearch::new(&state, text.trim()));
    let is_asked = |found: &&Execution| {
        found.trade.0 < before
            && instrument.is_none_or(|id| id == found.instrument)
            && search.as_mut().is_none_or(|search| search.finds(found))
    };
    let asked = state.orders.executions().rev().filter(is_asked).take(limit);
    Ok(json(&Trades { trades: asked.map(|found| Trade::of(found, &state)).collect() }))
}

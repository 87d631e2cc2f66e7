//! What a settlement, a bust or a correction would do to money. The operator who asks for it and the one who
//! approves it see the same figures, because both are derived from the command itself.

use super::Admin;
use super::actions::Context;
use super::contract_results::SettleContract;
use super::reads::answers;
use super::trades::Trade;
use crate::api::query::{Query, query};
use crate::api::{Problem, json};
use crate::contracts::{ContractInfo, ContractPosition};
use crate::json::{Decimals, amount};
use axum::extract::State;
use axum::response::Response;
use cluster::AdminCommand;
use exchange_messages::contracts::{ContractState, FinalPrice, Void, WholeEvent};
use exchange_messages::{AttachmentKind, Command, InstrumentId, Price, Qty, drafts};
use exchange_schema::ExchangeAdminCommand;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;
use views::contracts::{ListedContract, PositionRecord};
use wire::Attachments;
use wire::operators::OperatorAction;

pub(super) const PREVIEW: &str = "/admin/v1/settlementPreview";
/// The most positions that are named for one contract.
const MAX_NAMED: usize = 5;

answers! {
    /// What an instruction would do to money, as things stand now.
    pub(super) struct Effects {
        /// The contracts that it would settle.
        settlements: Vec<SettlementEffect>,
        /// The trade that it would bust or correct.
        #[serde(skip_serializing_if = "Option::is_none")]
        trade: Option<Trade>,
    }

    /// What the settlement of one contract would pay.
    pub(super) struct SettlementEffect {
        /// The contract's symbol.
        symbol: String,
        /// The contract's question, terms and state.
        contract: ContractInfo,
        /// The currency of the payments.
        currency: String,
        /// The final price.
        price: String,
        /// Whether the result would be shown as void.
        void: bool,
        /// The price of the last trade. Null if there was none.
        last_price: Option<String>,
        /// The long positions, which hold Yes in a question.
        long: SidePayment,
        /// The short positions, which hold No in a question.
        short: SidePayment,
        /// The five largest positions, valued at the final price: each would be paid its `value`.
        largest: Vec<ContractPosition>,
    }

    /// The positions on one side of a contract, added up.
    pub(super) struct SidePayment {
        /// The number of accounts.
        accounts: usize,
        /// Their quantity.
        quantity: String,
        /// What they would be paid.
        payment: String,
    }
}

/// The result that a command gives to one contract.
struct Verdict<'a> {
    listed: &'a ListedContract,
    price: Price,
    is_void: bool,
}

/// The results in one command. It names only those outcomes of an event that get more than 0.
fn verdicts_of<'a>(
    state: &'a ExchangeState,
    command: &Command<'_>,
    attached: Attachments<'_>,
) -> Vec<Verdict<'a>> {
    let Command::SettleContract(body) = command else { return Vec::new() };
    let (contracts, named) = (&state.ledger.contracts, body.instrument);
    let mut subjects: Vec<_> = match attached.value() {
        Some(WholeEvent(event)) => {
            let all = contracts.existing(0).map(|(_, listed)| listed);
            all.filter(|listed| event == { listed.question.event }).collect()
        }
        None => contracts.get(named).into_iter().collect(),
    };
    subjects.retain(|listed| { listed.contract.state } < ContractState::Settling);
    let further = attached.list::<FinalPrice>(AttachmentKind::FinalPrices);
    let verdict = |listed: &'a ListedContract| {
        let price = if named == { listed.terms.instrument } {
            body.price
        } else {
            further.iter().find(|it| { it.symbol } == { listed.terms.symbol }).map_or(Price(0), |it| it.price)
        };
        Verdict { listed, price, is_void: attached.value::<Void>().is_some() }
    };
    subjects.into_iter().map(verdict).collect()
}

/// The results in an operator's command, or in the draft that it executes.
fn verdicts<'a>(state: &'a ExchangeState, encoded: &AdminCommand) -> Vec<Verdict<'a>> {
    match encoded.command() {
        Ok(Command::ExecuteDraft(body)) => {
            let commands = state.drafts.get(body.draft).and_then(drafts::commands).into_iter().flatten();
            commands.flat_map(|(command, attached)| verdicts_of(state, &command, attached)).collect()
        }
        Ok(command) => verdicts_of(state, &command, encoded.attachments()),
        Err(_) => Vec::new(),
    }
}

/// The symbols of the contracts that a command would settle.
pub(super) fn settled_symbols(state: &ExchangeState, encoded: &AdminCommand) -> Vec<String> {
    verdicts(state, encoded).iter().map(|verdict| { verdict.listed.terms.symbol }.to_string()).collect()
}

impl SettlementEffect {
    /// Returns `None` only if the contract's currency was never defined.
    fn of(state: &ExchangeState, verdict: &Verdict<'_>, mut held: Vec<PositionRecord>) -> Option<Self> {
        let &Verdict { listed, price, is_void } = verdict;
        let terms = &listed.terms;
        let (currency, decimals) = (state.ledger.currency(terms.currency)?, Decimals::of(terms));
        let scale = state.ledger.scale(terms);
        held.sort_by_key(|record| Reverse({ record.position.size }.unsigned_abs()));
        let side = |is_long: bool| {
            let positions =
                held.iter().map(|record| record.position).filter(|position| (position.size > 0) == is_long);
            let quantity = positions.clone().map(|position| { position.size }.unsigned_abs()).sum();
            let payment: i128 = positions.clone().map(|position| position.equity(price, scale).0).sum();
            SidePayment {
                accounts: positions.count(),
                quantity: decimals.qty_text(Qty(quantity)),
                payment: amount(payment, currency.decimals),
            }
        };
        let valued = |record: &PositionRecord| {
            let mut settled = *record;
            settled.price = price;
            ContractPosition::of(&settled, state)
        };
        let last = state.orders.instrument(terms.instrument).map(|found| found.last);
        Some(Self {
            symbol: { terms.symbol }.to_string(),
            contract: ContractInfo::of(listed, state),
            currency: currency.code.to_string(),
            price: decimals.price_text(price),
            void: is_void,
            last_price: last.filter(|last| *last != Price(0)).map(|last| decimals.price_text(last)),
            long: side(true),
            short: side(false),
            largest: held.iter().take(MAX_NAMED).filter_map(valued).collect(),
        })
    }
}

impl Effects {
    /// `encoded` is `None` for an instruction that is no command, such as one about a node.
    pub(super) fn of(state: &ExchangeState, encoded: Option<&AdminCommand>) -> Self {
        let verdicts = encoded.map_or_else(Vec::new, |encoded| verdicts(state, encoded));
        let mut held: BTreeMap<InstrumentId, Vec<PositionRecord>> =
            verdicts.iter().map(|verdict| (verdict.listed.terms.instrument, Vec::new())).collect();
        if !held.is_empty() {
            // Positions are indexed by owner, so one pass over all of them serves every contract.
            for (&(_, (_, instrument)), record) in state.positions.range(..) {
                if let Some(records) = held.get_mut(&instrument) {
                    records.push(*record);
                }
            }
        }
        let settlement = |verdict: &Verdict<'_>| {
            SettlementEffect::of(state, verdict, held.remove(&{ verdict.listed.terms.instrument })?)
        };
        let trade = match encoded.map(ExchangeAdminCommand::command) {
            Some(Ok(Command::BustTrade(body))) => state.orders.execution(body.trade),
            Some(Ok(Command::CorrectTrade(body))) => state.orders.execution(body.trade),
            _ => None,
        };
        Self {
            settlements: verdicts.iter().filter_map(settlement).collect(),
            trade: trade.map(|found| Trade::of(found, state)),
        }
    }
}

query! {
    PreviewQuery {
        /// the contract, unless `event` is given
        symbol: Option<String>,
        /// the event, for all of its outcomes
        event: Option<String>,
        /// the final price of the contract
        price: Option<String>,
        /// the outcome of the event that gets the cap
        winner: Option<String>,
        /// `true` if no outcome of the event has won
        none_of_these as "noneOfThese": Option<bool>,
        /// `true` shows the result as void
        void: Option<bool>,
    }
}

pub(super) async fn preview(
    State(admin): State<Arc<Admin>>,
    Query(query): Query<PreviewQuery>,
) -> Result<Response, Problem> {
    let request = SettleContract::from(query);
    let state = admin.app.state();
    let command = request.single(&Context::new(&admin, &state, OperatorAction::default()))?;
    Ok(json(&Effects::of(&state, Some(&command))))
}

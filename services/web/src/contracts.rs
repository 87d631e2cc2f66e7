//! The JSON representation of contracts and positions.

use crate::json::{Decimals, amount, average_price, millis};
use exchange_messages::{Notional, Qty, contracts};
use serde::Serialize;
use utoipa::ToSchema;
use views::ExchangeState;
use views::contracts::{self as history, ListedContract, PositionRecord};
use wire::Nanos;

/// Where a contract is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum ContractState {
    /// Orders are accepted, unless it is halted.
    Trading,
    /// Trading has stopped for good, and it waits for its final price.
    Ended,
    /// Its result is announced, and can still be stopped or replaced.
    Announced,
    /// The final price is known, and positions are being paid.
    Settling,
    /// All positions are paid.
    Settled,
    /// A day has ended since it was settled. Only its history remains.
    Removed,
}

impl ContractState {
    pub(crate) const NAMES: [(&str, Self); 6] = [
        ("trading", Self::Trading),
        ("ended", Self::Ended),
        ("announced", Self::Announced),
        ("settling", Self::Settling),
        ("settled", Self::Settled),
        ("removed", Self::Removed),
    ];

    pub(crate) fn of(listed: &ListedContract) -> Self {
        match listed.contract.state {
            contracts::ContractState::Trading => Self::Trading,
            contracts::ContractState::Ended if listed.result.is_some() => Self::Announced,
            contracts::ContractState::Ended => Self::Ended,
            contracts::ContractState::Settling => Self::Settling,
            contracts::ContractState::Settled => Self::Settled,
            _ => Self::Removed,
        }
    }
}

/// The terms and state of a contract, which anyone may sell first and which ends in a payment between 0 and its cap.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ContractInfo {
    /// The question, or the name of an event's outcome, as plain text.
    description: String,
    /// The event of which it is an outcome. At most one outcome of an event wins.
    #[serde(skip_serializing_if = "Option::is_none")]
    event: Option<String>,
    /// The question of that event.
    #[serde(skip_serializing_if = "Option::is_none")]
    event_title: Option<String>,
    /// Its category in the catalogue.
    #[serde(skip_serializing_if = "Option::is_none")]
    category: Option<String>,
    /// Where the result is published.
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<String>,
    /// What decides the result, as plain text. Only if the instrument was asked for by its symbol.
    #[serde(skip_serializing_if = "Option::is_none")]
    rules: Option<String>,
    /// The additions to the rules, the oldest first. Only if the instrument was asked for by its symbol.
    #[serde(skip_serializing_if = "Option::is_none")]
    clarifications: Option<Vec<Clarification>>,
    /// When trading starts, in Unix milliseconds, if that was later than the listing.
    #[serde(skip_serializing_if = "Option::is_none")]
    start_time: Option<u64>,
    /// The time from the announcement of the result to its payment.
    wait_seconds: u64,
    /// The result, from its announcement on.
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<ContractResult>,
    /// The quantity of all long positions, which equals that of all short ones. It is 0 once the payments begin.
    #[schema(format = "decimal")]
    open_interest: String,
    /// The quantity that has traded.
    #[schema(format = "decimal")]
    volume: String,
    /// The highest final price. Orders have prices below it.
    #[schema(format = "decimal")]
    cap: String,
    /// When trading stops or has stopped, in Unix milliseconds.
    expiry_time: u64,
    /// Where the contract is in its life.
    state: ContractState,
    /// The price at which positions are paid. Null until the payments begin.
    #[schema(format = "decimal")]
    final_price: Option<String>,
    /// The money that the open positions have paid in.
    #[schema(format = "decimal")]
    pool: String,
}

/// An addition to the rules of a contract.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct Clarification {
    /// When it was added, in Unix milliseconds.
    time: u64,
    /// Its text.
    text: String,
}

/// The result of a contract.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ContractResult {
    /// The final price.
    #[schema(format = "decimal")]
    price: String,
    /// Whether the question is void.
    void: bool,
    /// When the payments begin, in Unix milliseconds. Null while a halt holds them, and once they have begun.
    payment_time: Option<u64>,
}

impl ContractResult {
    pub(crate) fn of(listed: &ListedContract) -> Option<Self> {
        let price = listed.final_price().or_else(|| Some(listed.result?.price))?;
        let waiting = listed.result.filter(|_| listed.final_price().is_none());
        Some(Self {
            price: Decimals::of(&listed.terms).price_text(price),
            void: listed.result.is_some_and(|result| result.is_void != 0),
            payment_time: waiting.and_then(contracts::Announcement::payment_time).map(millis),
        })
    }
}

/// Each open unit has paid the whole cap into the pool, the two sides together.
pub(crate) fn open_interest(listed: &ListedContract, state: &ExchangeState) -> String {
    let unit = state.ledger.value(&listed.terms, listed.contract.cap, Qty(1));
    let units = listed.pool.0.checked_div(unit).filter(|_| listed.final_price().is_none());
    amount(units.unwrap_or(0), listed.terms.quantity_decimals())
}

fn if_given(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

impl ContractInfo {
    pub(crate) fn add_rules(&mut self, listed: &ListedContract, state: &ExchangeState) {
        let table = &state.ledger.contracts;
        let clarification =
            |(at, text): &(Nanos, String)| Clarification { time: millis(*at), text: text.clone() };
        self.rules = if_given(table.text(listed, |texts| &texts.rules));
        self.clarifications = Some(table.clarifications(listed).into_iter().map(clarification).collect());
    }

    pub(crate) fn of(listed: &ListedContract, state: &ExchangeState) -> Self {
        let terms = &listed.terms;
        let price = |price| Decimals::of(terms).price_text(price);
        let (table, question) = (&state.ledger.contracts, listed.question);
        Self {
            description: listed.description.clone(),
            event: if_given(&question.event.to_string()),
            event_title: if_given(table.text(listed, |texts| &texts.title)),
            category: if_given(table.text(listed, |texts| &texts.category)),
            source: if_given(table.text(listed, |texts| &texts.source)),
            rules: None,
            clarifications: None,
            start_time: Some(millis(question.start)).filter(|start| *start != 0),
            wait_seconds: { question.wait }.0.div_ceil(Nanos::SECOND.0),
            result: ContractResult::of(listed),
            open_interest: open_interest(listed, state),
            volume: Decimals::of(terms).qty_text(listed.volume),
            cap: price(listed.contract.cap),
            expiry_time: millis(listed.contract.expiry),
            state: ContractState::of(listed),
            final_price: listed.final_price().map(price),
            pool: amount(listed.pool.0, state.ledger.money_decimals(terms)),
        }
    }
}

/// An account's position in a contract. The amounts of money exclude fees.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ContractPosition {
    /// The account's name or number.
    account: String,
    /// The contract's symbol.
    symbol: String,
    /// The currency of the amounts.
    currency: String,
    /// The quantity, which is negative for a short position. The channel gives "0" when a position has closed.
    #[schema(format = "decimal")]
    quantity: String,
    /// The average price at which the open quantity was entered. Null if the position has closed.
    #[schema(format = "decimal")]
    entry_price: Option<String>,
    /// The final price if it is known, and otherwise the price of the last trade.
    #[schema(format = "decimal")]
    mark_price: String,
    /// What was paid for the open quantity.
    #[schema(format = "decimal")]
    cost: String,
    /// What closing the position at `markPrice` would pay.
    #[schema(format = "decimal")]
    value: String,
    /// The most that the position can pay: its quantity times the cap.
    #[schema(format = "decimal")]
    max_payout: String,
    /// The result of the quantity that was closed since the position was opened.
    #[schema(format = "decimal")]
    realized: String,
    /// The result of closing the position at `markPrice`: `value` less `cost`.
    #[schema(format = "decimal")]
    unrealized: String,
    /// Only in the channel, if the contract's settlement has closed the position.
    #[serde(skip_serializing_if = "Option::is_none")]
    settlement: Option<PositionSettlement>,
}

/// The payment that ended a position.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct PositionSettlement {
    /// The final price.
    #[schema(format = "decimal")]
    price: String,
    /// The quantity that the position had.
    #[schema(format = "decimal")]
    quantity: String,
    /// What the account received.
    #[schema(format = "decimal")]
    paid: String,
}

impl ContractPosition {
    /// Returns `None` only if the record's contract or its currency was never defined.
    pub(crate) fn of(record: &PositionRecord, state: &ExchangeState) -> Option<Self> {
        let PositionRecord { account, instrument, position, price, settled, paid, .. } = *record;
        let listed = state.ledger.contracts.get(instrument)?;
        let terms = &listed.terms;
        let (currency, scale) = (state.ledger.currency(terms.currency)?, state.ledger.scale(terms));
        let (decimals, money) = (Decimals::of(terms), |units: i128| amount(units, currency.decimals));
        let (value, unrealized) = (position.equity(price, scale).0, position.unrealized(price, scale).0);
        let qty = Qty(position.size.unsigned_abs());
        Some(Self {
            account: state.wallet.name(account),
            symbol: { terms.symbol }.to_string(),
            currency: currency.code.to_string(),
            quantity: decimals.shares_text(position.size),
            entry_price: (qty > Qty(0))
                .then(|| average_price(Notional(position.cost.unsigned_abs()), qty, decimals.price)),
            mark_price: decimals.price_text(price),
            cost: money(value - unrealized),
            value: money(value),
            max_payout: money(state.ledger.value(terms, listed.contract.cap, qty)),
            realized: money(position.realized.0),
            unrealized: money(unrealized),
            settlement: (settled != 0).then(|| PositionSettlement {
                price: decimals.price_text(price),
                quantity: decimals.shares_text(settled),
                paid: money(paid.0),
            }),
        })
    }
}

/// The side of a position in a question.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum PositionSide {
    /// A long position.
    Yes,
    /// A short position.
    No,
}

/// What has closed a position.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum ClosedBy {
    /// A fill of the account's own order.
    Trade,
    /// The contract's result.
    Settlement,
    /// A result that was declared void.
    Void,
}

/// A position, or a part of one, that a fill or a settlement has closed. The amounts of money exclude fees.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClosedPosition {
    /// Its number in this list.
    id: String,
    /// When it was closed, in Unix milliseconds.
    time: u64,
    /// The account's name or number.
    account: String,
    /// The contract's symbol.
    symbol: String,
    /// The question: the title of the event, or else the contract's description.
    question: String,
    /// The name of the outcome, if the contract belongs to an event.
    outcome: Option<String>,
    /// The side that was held.
    side: PositionSide,
    /// What has closed it.
    closed_by: ClosedBy,
    /// The closed quantity.
    #[schema(format = "decimal")]
    quantity: String,
    /// The price of the fill, or the final price. It is the price of Yes.
    #[schema(format = "decimal")]
    price: String,
    /// The currency of the amounts.
    currency: String,
    /// What was paid for this quantity.
    #[schema(format = "decimal")]
    cost: String,
    /// What was received for it.
    #[schema(format = "decimal")]
    payment: String,
    /// `payment` less `cost`, which is negative for a loss.
    #[schema(format = "decimal")]
    result: String,
}

impl ClosedPosition {
    pub(crate) const COLUMNS: [&str; 14] = [
        "id", "time", "account", "symbol", "question", "outcome", "side", "closedBy", "quantity", "price",
        "currency", "cost", "payment", "result",
    ];

    /// Returns `None` only if the record's contract or its currency was never defined.
    pub(crate) fn of(
        &(index, record): &(u64, history::ClosedPosition),
        state: &ExchangeState,
    ) -> Option<Self> {
        let history::ClosedPosition { at, account, instrument, size, price, payment, result, is_settlement } =
            record;
        let listed = state.ledger.contracts.get(instrument)?;
        let (currency, decimals) =
            (state.ledger.currency(listed.terms.currency)?, Decimals::of(&listed.terms));
        let title = if_given(state.ledger.contracts.text(listed, |texts| &texts.title));
        let [cost, payment, result] =
            [payment.0 - result.0, payment.0, result.0].map(|units| amount(units, currency.decimals));
        Some(Self {
            id: (index + 1).to_string(),
            time: millis(at),
            account: state.wallet.name(account),
            symbol: { listed.terms.symbol }.to_string(),
            outcome: title.is_some().then(|| listed.description.clone()),
            question: title.unwrap_or_else(|| listed.description.clone()),
            side: if size > 0 { PositionSide::Yes } else { PositionSide::No },
            closed_by: match listed.result {
                _ if !is_settlement => ClosedBy::Trade,
                Some(result) if result.is_void != 0 => ClosedBy::Void,
                _ => ClosedBy::Settlement,
            },
            quantity: decimals.qty_text(Qty(size.unsigned_abs())),
            price: decimals.price_text(price),
            currency: currency.code.to_string(),
            cost,
            payment,
            result,
        })
    }
}

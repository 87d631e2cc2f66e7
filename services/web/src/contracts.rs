//! The JSON representation of contracts and positions.

use crate::json::{Decimals, amount, average_price, millis};
use exchange_messages::{Notional, Qty, contracts};
use serde::Serialize;
use utoipa::ToSchema;
use views::ExchangeState;
use views::contracts::{ListedContract, PositionRecord};

/// Where a contract is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum ContractState {
    /// Orders are accepted, unless it is halted.
    Trading,
    /// Trading has stopped for good, and it waits for its final price.
    Ended,
    /// The final price is known, and positions are being paid.
    Settling,
    /// All positions are paid.
    Settled,
    /// A day has ended since it was settled. Only its history remains.
    Removed,
}

impl ContractState {
    pub(crate) const NAMES: [(&str, Self); 5] = [
        ("trading", Self::Trading),
        ("ended", Self::Ended),
        ("settling", Self::Settling),
        ("settled", Self::Settled),
        ("removed", Self::Removed),
    ];

    pub(crate) fn of(listed: &ListedContract) -> Self {
        match listed.contract.state {
            contracts::ContractState::Trading => Self::Trading,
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
    /// What the contract pays for, as plain text.
    description: String,
    /// The highest final price. Orders have prices below it.
    #[schema(format = "decimal")]
    cap: String,
    /// When trading stops or has stopped, in Unix milliseconds.
    expiry_time: u64,
    /// Where the contract is in its life.
    state: ContractState,
    /// The price at which positions are paid. Null until an operator has named it.
    #[schema(format = "decimal")]
    final_price: Option<String>,
    /// The money that the open positions have paid in.
    #[schema(format = "decimal")]
    pool: String,
}

impl ContractInfo {
    pub(crate) fn of(listed: &ListedContract, state: &ExchangeState) -> Self {
        let terms = &listed.terms;
        let price = |price| Decimals::of(terms).price_text(price);
        Self {
            description: listed.description.clone(),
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

//! The rows of all tables. `docs/reference/reports.md` explains the columns to readers. Column names are
//! derived from fields, and some cell values from variant names, so both are part of the released format.

use crate::cells::{Amount, Metadata};
use crate::contracts::{ContractChange, Settlement, TradePayments};
use crate::table::{Cell, Column, ColumnSchema, ColumnType, Row, rows};
use exchange_messages::attributes::ValueType;
use exchange_messages::batch::CountsAt;
use exchange_messages::event::{CancelReason, Liquidity, RejectReason};
use exchange_messages::terms::{Checks, OrderType, SelfTrade, Side, TimeInForce};
use exchange_messages::{
    AccountId, AccountName, ClOrdId, CurrencyCode, InstrumentId, OrderId, ParticipantId, ParticipantName,
    Qty, Symbol, TradeId, attributes,
};
use orders::TransferDetails;
use std::slice::IterMut;
use wire::{Epoch, Nanos, OperatorName, Outbound, ReasonText, Seq, SessionId};

/// What a row of `trades` reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TradeAction {
    /// A trade.
    Trade,
    /// A corrected trade; the row has its new values.
    Correction,
    /// A busted trade; the row has its last values.
    Bust,
}

/// How an order ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrderOutcome {
    /// Completely filled.
    Filled,
    /// Cancelled, for any reason.
    Cancelled,
    /// Expired.
    Expired,
    /// Rejected on entry.
    Refused,
}

/// The queue of an open order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Queue {
    /// It rests in the book.
    Book,
    /// It waits for its stop price.
    Stops,
    /// It waits for the closing auction.
    Close,
}

/// An account of the exchange itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HouseAccount {
    /// It is debited for deposits, and credited for withdrawals.
    Bank,
    /// It collects the trading fees.
    Fees,
    /// The sum of all contracts' pools, which hold what the open positions will be paid.
    Pools,
}

/// Why an order ended without being filled completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// The reason for its cancellation.
    Cancelled(CancelReason),
    /// The reason for its rejection.
    Refused(RejectReason),
    /// It was reduce-only, and the position became too small for it.
    PositionShrank,
}

impl Cell for EndReason {
    const KIND: ColumnType = ColumnType::Text;

    fn append_to(&self, column: &mut Column) {
        match self {
            Self::Cancelled(reason) => reason.append_to(column),
            Self::Refused(reason) => reason.append_to(column),
            Self::PositionShrank => "position shrank".append_to(column),
        }
    }
}

rows! {
    /// The event from which a row was made, and the frame that caused it.
    LogReference {
        /// The number of the event.
        event: Outbound,
        /// The sequence number of the frame.
        sequence: Seq,
        /// The epoch of the frame.
        epoch: Epoch,
    }

    /// One side of a trade, with its order as it was after the trade.
    Party {
        /// The order id.
        order: OrderId,
        /// The ClOrdID.
        client_order: ClOrdId,
        /// The session that owns the order.
        session: SessionId,
        /// The session's participant.
        participant: Option<ParticipantId>,
        /// The participant's name.
        name: Option<ParticipantName>,
        /// The account.
        account: Option<AccountId>,
        /// The fee that the account paid.
        fee: Amount,
        /// Maker, taker, or matched in an auction.
        liquidity: Liquidity,
        /// The order type.
        order_type: OrderType,
        /// The time in force.
        time_in_force: TimeInForce,
        /// Whether the order may only add liquidity.
        post_only: bool,
        /// The order's limit price.
        limit: Option<Amount>,
        /// Its stop price.
        stop: Option<Amount>,
        /// The total quantity.
        quantity: Qty,
        /// The display quantity, if not everything is displayed.
        shown: Option<Qty>,
        /// The filled quantity.
        filled: Qty,
        /// The open quantity.
        open: Qty,
    }

    /// A row of `trades`.
    Trade {
        /// What the row reports.
        what: TradeAction,
        /// The trade id. Corrections and busts repeat it, and the last row with a given id is authoritative.
        trade: TradeId,
        /// The time of the trade.
        time: Nanos,
        /// The instrument's symbol.
        symbol: Symbol,
        /// The instrument's id.
        instrument: InstrumentId,
        /// The price.
        price: Amount,
        /// The quantity.
        quantity: Qty,
        /// Price times quantity.
        value: Amount,
        /// The instrument's mode of pre-trade checks and settlement.
        checks: Checks,
        /// The currency in which it was settled.
        currency: Option<CurrencyCode>,
        /// The buying side.
        buyer: Party,
        /// The selling side.
        seller: Party,
        /// The time of the last correction or bust.
        changed: Option<Nanos>,
        /// The operator who corrected or busted the trade.
        changed_by: Option<OperatorName>,
        /// The operator's reason.
        changed_why: Option<ReasonText>,
        /// The position in the log.
        log: LogReference,
        /// The number of implied decimal places in this row's quantities, or null if there are none.
        quantity_decimals: Option<u32>,
    }

    /// A row of `orders`: an order from its entry to its end.
    Order {
        /// The order id, which is the sequence number of its frame; none if the order was rejected.
        order: Option<OrderId>,
        /// The last ClOrdID.
        client_order: ClOrdId,
        /// The first ClOrdID, if the order was replaced.
        first_client_order: Option<ClOrdId>,
        /// The session that owns the order.
        session: SessionId,
        /// The session's participant.
        participant: Option<ParticipantId>,
        /// The participant's name.
        name: Option<ParticipantName>,
        /// The account.
        account: Option<AccountId>,
        /// The instrument's symbol; none if the instrument does not exist.
        symbol: Option<Symbol>,
        /// The instrument's id.
        instrument: InstrumentId,
        /// Buy or sell.
        side: Side,
        /// The order type.
        order_type: OrderType,
        /// The time in force.
        time_in_force: TimeInForce,
        /// The self-trade prevention mode.
        self_trade: SelfTrade,
        /// Whether the order may only add liquidity.
        post_only: bool,
        /// The order's limit price.
        limit: Option<Amount>,
        /// Its stop price.
        stop: Option<Amount>,
        /// The total quantity.
        quantity: Qty,
        /// The display quantity, if not everything is displayed.
        shown: Option<Qty>,
        /// The minimum quantity on entry.
        minimum: Option<Qty>,
        /// The expiry time of a good-till-date order.
        expires: Option<Nanos>,
        /// The time of entry or rejection.
        entered: Nanos,
        /// When the order was filled, cancelled, expired or rejected.
        ended: Nanos,
        /// How it ended.
        outcome: OrderOutcome,
        /// The reason, if it was not filled completely.
        reason: Option<EndReason>,
        /// The ClOrdID of the cancel request.
        request: Option<ClOrdId>,
        /// The number of replacements.
        replaced: u32,
        /// Whether it was a stop order and has been triggered.
        triggered: bool,
        /// The number of fills.
        fills: u32,
        /// The filled quantity.
        filled: Qty,
        /// The sum of price times quantity over its fills.
        value: Amount,
        /// The average price of its fills.
        average_price: Option<Amount>,
        /// The fees of its fills.
        fees: Amount,
        /// The log position of the event that ended the order.
        log: LogReference,
        /// The number of implied decimal places in this row's quantities, or null if there are none.
        quantity_decimals: Option<u32>,
    }

    /// A credit or debit of money or shares that does not result from a trade.
    Movement {
        /// The time of the transfer.
        time: Nanos,
        /// The account.
        account: AccountId,
        /// The account's participant.
        participant: Option<ParticipantId>,
        /// The participant's name.
        name: Option<ParticipantName>,
        /// The currency, if it is money.
        currency: Option<CurrencyCode>,
        /// The instrument, if it is shares.
        symbol: Option<Symbol>,
        /// The amount: positive for a credit, negative for a debit.
        amount: Amount,
        /// The operator who made the deposit or withdrawal.
        done_by: Option<OperatorName>,
        /// The operator's reason.
        done_why: Option<ReasonText>,
        /// The position in the log.
        log: LogReference,
        /// The account on the other side; none for a deposit, a withdrawal, and a transfer with several legs.
        other_account: Option<AccountId>,
        /// The client's id of the transfer.
        client_transfer: Option<ClOrdId>,
    }

    /// The log position of the engine state from which an end-of-day row was taken: the last frame executed.
    StatePosition {
        /// The sequence number of the frame.
        sequence: Seq,
        /// The epoch of the frame.
        epoch: Epoch,
    }

    /// A row of `balances`: the money of an account at the end of a day, from the engine's state.
    Balance {
        /// The end of the day.
        time: Nanos,
        /// The account.
        account: AccountId,
        /// The account's participant.
        participant: Option<ParticipantId>,
        /// The participant's name.
        name: Option<ParticipantName>,
        /// The currency.
        currency: CurrencyCode,
        /// The amount that can be spent or withdrawn.
        available: Amount,
        /// The amount reserved for open orders and holds.
        withheld: Amount,
        /// The last frame that the balance includes.
        log: StatePosition,
        /// The account's name, if a client has opened it.
        account_name: Option<AccountName>,
    }

    /// A row of `accounts`: an account that a client has opened. `balances` lacks those without money.
    NamedAccount {
        /// The account.
        account: AccountId,
        /// Its name.
        account_name: AccountName,
        /// Its participant.
        participant: ParticipantId,
    }

    /// A row of `house_balances`: a house account at the end of a day. With `balances`, each currency sums to zero.
    HouseBalance {
        /// The end of the day.
        time: Nanos,
        /// The account.
        account: HouseAccount,
        /// The currency.
        currency: CurrencyCode,
        /// The balance.
        balance: Amount,
        /// The last frame that the balance includes.
        log: StatePosition,
    }

    /// A row of `instruments`: how an instrument's trades are settled, from the engine's state at the end of
    /// a day.
    Listing {
        /// The end of the day.
        time: Nanos,
        /// The instrument's symbol.
        symbol: Symbol,
        /// The instrument's id.
        instrument: InstrumentId,
        /// The currency of its prices.
        currency: Option<CurrencyCode>,
        /// For a currency pair, the base currency in which quantities are expressed. Trades then deliver that
        /// currency instead of shares.
        base_currency: Option<CurrencyCode>,
        /// The last executed frame.
        log: StatePosition,
    }

    /// A row of `positions`: an account's position in an instrument at the end of a day, from the engine's
    /// state.
    Position {
        /// The end of the day.
        time: Nanos,
        /// The account.
        account: AccountId,
        /// The account's participant.
        participant: Option<ParticipantId>,
        /// The participant's name.
        name: Option<ParticipantName>,
        /// The instrument's symbol.
        symbol: Symbol,
        /// The number of shares; negative for a short position.
        position: i128,
        /// The open quantity of its buy orders.
        open_buys: Qty,
        /// The open quantity of its sell orders.
        open_sells: Qty,
        /// The last frame that the position includes.
        log: StatePosition,
        /// The number of implied decimal places in this row's quantities, or null if there are none.
        quantity_decimals: Option<u32>,
        /// The average price at which a position in a contract was entered.
        entry_price: Option<Amount>,
    }

    /// A row of `books`: an order that is open at the end of a day, from the engine's state.
    OpenOrder {
        /// The end of the day.
        time: Nanos,
        /// The instrument's symbol.
        symbol: Symbol,
        /// The queue of the order.
        queue: Queue,
        /// Buy or sell.
        side: Side,
        /// The number of orders ahead of this one in its queue.
        before: u32,
        /// The order id.
        order: OrderId,
        /// The ClOrdID.
        client_order: ClOrdId,
        /// The account.
        account: Option<AccountId>,
        /// The order type.
        order_type: OrderType,
        /// The time in force.
        time_in_force: TimeInForce,
        /// The order's limit price.
        limit: Option<Amount>,
        /// Its stop price.
        stop: Option<Amount>,
        /// The total quantity.
        quantity: Qty,
        /// The display quantity, if not everything is displayed.
        shown: Option<Qty>,
        /// The filled quantity.
        filled: Qty,
        /// The open quantity.
        open: Qty,
        /// The last frame that the book includes.
        log: StatePosition,
        /// The number of implied decimal places in this row's quantities, or null if there are none.
        quantity_decimals: Option<u32>,
    }
}

/// A row of `transfers`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The credit or debit.
    pub movement: Movement,
    /// The optional parts of the request. Boxed, since most rows have none.
    pub details: Option<Box<TransferDetails>>,
    /// The settlement of a position, if the row is part of one.
    pub settlement: Option<Box<Settlement>>,
}

impl Row for Transfer {
    fn schema(name: &str, to: &mut Vec<ColumnSchema>) {
        Movement::schema(name, to);
        <Option<u32>>::schema("code", to);
        <Option<&str>>::schema("reference", to);
        <Option<Nanos>>::schema("value_date", to);
        <Option<ClOrdId>>::schema("reverses", to);
        <Option<Metadata<'_>>>::schema("metadata", to);
        <Option<ParticipantId>>::schema("rebooked_for", to);
        <Option<ClOrdId>>::schema("movement_id", to);
        Settlement::schema(name, to);
        <Option<Nanos>>::schema("counts_at", to);
    }

    fn append_to_columns(&self, to: &mut IterMut<'_, Column>) {
        let none = TransferDetails::default();
        let details = self.details.as_deref().unwrap_or(&none);
        self.movement.append_to_columns(to);
        details.code.map(u32::from).append_to_columns(to);
        details.reference_text().as_deref().append_to_columns(to);
        details.value_date.append_to_columns(to);
        details.reverses.append_to_columns(to);
        details.metadata.as_ref().map(|bytes| Metadata(&bytes.0)).append_to_columns(to);
        details.rebooked_for.append_to_columns(to);
        details.movement_id.append_to_columns(to);
        self.settlement.as_deref().unwrap_or(&Settlement::NONE).append_to_columns(to);
        let counts_at = match (details.value_date, details.counts_at) {
            (None, _) | (_, Some(CountsAt::LOG_TIME)) => Some(self.movement.time),
            (Some(_), counts_at) => counts_at,
        };
        counts_at.append_to_columns(to);
    }
}

/// A row of `orders`, followed by a column for each [optional attribute](exchange_messages::attributes).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttributedOrder {
    /// The columns that every order has.
    pub order: Order,
    /// The id and value of each attribute that the order had at its end, with the decimals of the instrument's prices.
    pub attributes: Vec<(u16, i64, u8)>,
}

impl Row for AttributedOrder {
    fn schema(name: &str, to: &mut Vec<ColumnSchema>) {
        Order::schema(name, to);
        for attribute in attributes::ALL {
            let words = attribute.name.chars().flat_map(|letter| {
                letter.is_ascii_uppercase().then_some('_').into_iter().chain([letter.to_ascii_lowercase()])
            });
            let kind = match attribute.value_type {
                ValueType::Price => ColumnType::Amount,
                ValueType::Count(_) => ColumnType::Number,
                ValueType::Flag => ColumnType::Flag,
            };
            to.push(ColumnSchema { name: words.collect(), kind, optional: true });
        }
    }

    fn append_to_columns(&self, to: &mut IterMut<'_, Column>) {
        self.order.append_to_columns(to);
        for attribute in attributes::ALL {
            let found = self.attributes.iter().find(|(id, ..)| *id == attribute.id);
            match attribute.value_type {
                ValueType::Price => {
                    found
                        .map(|&(_, units, decimals)| Amount::price(exchange_messages::Price(units), decimals))
                        .append_to_columns(to);
                }
                ValueType::Count(_) => {
                    found.and_then(|(_, count, _)| u32::try_from(*count).ok()).append_to_columns(to);
                }
                ValueType::Flag => found.map(|(_, flag, _)| *flag != 0).append_to_columns(to),
            }
        }
    }
}

/// A row for one of the tables that are built incrementally from events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Record<'a> {
    /// For `trades`, with the payments of a trade in a contract.
    Trade(&'a Trade, Option<&'a TradePayments>),
    /// For `orders`.
    Order(&'a AttributedOrder),
    /// For `transfers`.
    Transfer(&'a Transfer),
    /// For `contracts`.
    Contract(&'a ContractChange),
}

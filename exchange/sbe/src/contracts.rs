//! Messages for contracts: their terms, positions and settlements. Since rules version 10.

use crate::Text;
use crate::record::records;
use exchange_messages::contracts::ContractState;
use exchange_messages::{AccountId, InstrumentId, Money, Price};
use wire::{Nanos, Outbound, SessionId};

records! {
    /// Asks for the terms of contracts.
    #[derive(Copy, Default)]
    ContractsRequest = 52 {
        /// The contracts from this number on; 0 for the first ones.
        first_instrument: InstrumentId,
    }

    /// The terms of up to 50 contracts. ReferenceData and Markets have those that every instrument has.
    #[derive(Default)]
    Contracts = 42 {
        /// The number of the request on this connection.
        message_number: u64,
        /// The `first_instrument` of a request for the rest; 0 if there are no more.
        next_instrument: InstrumentId,
        /// By number.
        contract_list: Vec<ContractTerms>,
    }

    /// The terms and the state of a contract.
    ContractTerms {
        /// Its number.
        instrument: InstrumentId,
        /// The highest final price. Orders have prices below it.
        cap: Price,
        /// When trading stops, or when it stopped, in nanoseconds since 1970.
        expiry: Nanos,
        /// 0 before the state Settling.
        final_price: Price,
        /// Its state now.
        state: ContractState,
        /// What decides its final price.
        description: Text,
    }

    /// Asks for the prediction-market details of contracts: their groups of outcomes, start times and announced results.
    #[derive(Copy, Default)]
    QuestionsRequest = 54 {
        /// The lowest instrument number to return. Use 0 for the first page.
        first_instrument: InstrumentId,
    }

    /// One page of the response to a QuestionsRequest, with up to 500 contracts.
    #[derive(Default)]
    Questions = 55 {
        /// The number of the request on this connection.
        message_number: u64,
        /// Pass this as `first_instrument` to get the next page. It is 0 on the last page.
        next_instrument: InstrumentId,
        /// Ordered by instrument number.
        question_list: Vec<Question>,
    }

    /// The prediction-market details of one contract.
    Question {
        /// The contract's instrument number.
        instrument: InstrumentId,
        /// When trading starts, in nanoseconds since 1970; 0 if it started with the listing.
        start: Nanos,
        /// The delay between announcing a result and paying it, in nanoseconds.
        waiting_time: Nanos,
        /// Whether a final price has been announced but not yet paid. An operator can still withdraw it.
        is_announced: bool,
        /// Whether the result is void.
        is_void: bool,
        /// The announced final price. It is 0 unless `is_announced` is set.
        announced_price: Price,
        /// When positions will be paid, in nanoseconds since 1970. It is 0 unless `is_announced` is set, and while the contract is halted.
        payment_time: Nanos,
        /// The symbol of the contract's event, which is a group of mutually exclusive outcomes. Empty for a standalone contract.
        event_symbol: Text,
    }

    /// Asks for the positions in contracts of one of the participant's accounts. A RequestRejected for it has the kind
    /// OpenOrders.
    #[derive(Default)]
    PositionsRequest = 53 {
        /// The number of the account; 0 for the participant's first one.
        account: AccountId,
        /// 0, or the `next_entry` of the previous answer.
        first_entry: u32,
        /// Comes back in the answer.
        request_id: Text,
    }

    /// Up to 30 positions in contracts, after all earlier reports of the session.
    PositionsReport = 43 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// The `first_entry` of a request for the rest; 0 if there are no more. More can follow an empty list.
        next_entry: u32,
        /// By contract.
        positions: Vec<ValuedPosition>,
        /// The id of the request.
        request_id: Text,
    }

    /// A position in a contract. Its results are without fees.
    #[derive(Copy)]
    ValuedPosition {
        /// The number of the contract.
        instrument: InstrumentId,
        /// Below zero if it is short.
        quantity: i64,
        /// The average price at which it was entered, rounded down.
        entry_price: Price,
        /// The final price if it is known, and otherwise that of the last trade.
        mark_price: Price,
        /// The result of closing it at `mark_price`.
        unrealized: Money,
        /// Realized profit or loss since the position was last flat.
        realized: Money,
    }

    /// Comes right before the ExecutionReport of each fill in a contract.
    #[derive(Copy)]
    PositionUpdate = 44 {
        /// The number of that report.
        report: u64,
        /// The account's position after the fill; below zero if it is short.
        quantity: i64,
        /// The average price at which that position was entered, rounded down; 0 if it is empty.
        entry_price: Price,
        /// What the account received for the fill, without the fee; below zero if it paid.
        paid: Money,
        /// The result of the quantity that the fill closed, without the fee.
        realized: Money,
    }

    /// Comes right before each ExecutionReport of a reduce-only order.
    ReduceOnlyNotice = 45 {
        /// The number of that report.
        report: u64,
        /// Empty, unless the order was cancelled because its position has become too small. The cancelReason is then
        /// NoLiquidity.
        text: Text,
    }

    /// A position was closed at its contract's final price. It goes to the session that last traded the position.
    #[derive(Copy)]
    Settlement = 46 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log. A drop copy has that of its original.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// In a drop copy, the session that got the original. Otherwise 0.
        copy_of: SessionId,
        /// The number of the account.
        account: AccountId,
        /// The number of the contract.
        instrument: InstrumentId,
        /// The position that was closed; below zero if it was short.
        quantity: i64,
        /// The contract's final price.
        final_price: Price,
        /// What the account received.
        paid: Money,
        /// The result of the settled quantity.
        realized: Money,
    }
}

//! The balances and positions of an account.

use crate::Text;
use crate::record::records;
use exchange_messages::{AccountId, CurrencyId, InstrumentId, Money, Qty};
use wire::{Nanos, Outbound};

records! {
    /// Asks for the balances and positions of one of the participant's accounts. A RequestRejected for it has
    /// the kind OpenOrders.
    #[derive(Default)]
    AccountRequest = 24 {
        /// The number of the account; 0 for the participant's first one.
        account: AccountId,
        /// How many balances and positions are skipped.
        first_entry: u32,
        /// Comes back in the answer.
        request_id: Text,
    }

    /// Up to 100 balances and positions, after all earlier reports of the session. Those that are all zero
    /// are left out.
    AccountReport = 38 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// The `first_entry` of a request for the rest; 0 if there are no more.
        next_entry: u32,
        /// By currency.
        balances: Vec<Balance>,
        /// By instrument.
        positions: Vec<Position>,
        /// The id of the request.
        request_id: Text,
    }

    /// The money in one currency.
    #[derive(Copy)]
    Balance {
        /// The number of the currency.
        currency: CurrencyId,
        /// What can be spent.
        available: Money,
        /// What is reserved for orders and holds.
        withheld: Money,
    }

    /// The shares and open orders in one instrument.
    #[derive(Copy)]
    Position {
        /// The number of the instrument.
        instrument: InstrumentId,
        /// Below zero if it is short.
        quantity: i128,
        /// The open quantity of its buys.
        open_buys: Qty,
        /// The open quantity of its sells.
        open_sells: Qty,
    }
}

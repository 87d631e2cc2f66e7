//! Messages for each instrument's trading parameters (ticks, lots, price bands) and trading phase.

use crate::record::records;
use exchange_messages::auction::{CallReason, Corridor};
use exchange_messages::terms::Phase;
use exchange_messages::{CurrencyId, InstrumentId, Money, Price, Qty};
use wire::Nanos;

records! {
    /// Asks for the tick tables, bands, corridors and currencies of instruments.
    #[derive(Copy, Default)]
    MarketsRequest = 22 {
        /// The instruments from this number on; 0 for the first ones.
        first_instrument: InstrumentId,
    }

    /// The terms of up to 100 instruments. ReferenceData has their symbols and decimals.
    #[derive(Default)]
    Markets = 36 {
        /// The number of the request on this connection.
        message_number: u64,
        /// The `first_instrument` of a request for the rest; 0 if there are no more.
        next_instrument: InstrumentId,
        /// By number.
        markets: Vec<Market>,
    }

    /// The terms of an instrument.
    Market {
        /// Its number.
        instrument: InstrumentId,
        /// The currency in which it is paid; 0 if it is not settled here.
        currency: CurrencyId,
        /// It has no orders and stays closed.
        delisted: bool,
        /// Quantities are multiples of it.
        lot: Qty,
        /// The lowest value of an order; 0 for none.
        minimum_value: Money,
        /// The lowest price of an order; 0 for none.
        lowest_price: Price,
        /// The highest price of an order; 0 for none.
        highest_price: Price,
        /// The largest distance of an order's price from the reference price; 0 for any.
        collar: Price,
        /// Around the price of the last auction, in hundredths of a percent; 0 for none. A trade outside
        /// interrupts trading.
        static_corridor: Corridor,
        /// The same around the reference price.
        dynamic_corridor: Corridor,
        /// The same for the price of an auction, which is extended outside.
        auction_corridor: Corridor,
        /// The tick table, by price.
        ticks: Vec<Tick>,
    }

    /// A band of a tick table.
    #[derive(Copy)]
    Tick {
        /// Its lowest price. It ends where the next one begins.
        from_price: Price,
        /// Its prices are multiples of this.
        tick: Price,
    }

    /// Begins or ends the PhaseChange messages on this connection. They begin with one for each instrument.
    #[derive(Copy)]
    PhaseSubscription = 23 {
        /// False ends them.
        subscribe: bool,
    }

    /// The trading phase of an instrument. It has no report number, and is not sent again after a lost
    /// connection.
    #[derive(Copy)]
    PhaseChange = 37 {
        /// The number of the instrument.
        instrument: InstrumentId,
        /// Its phase now.
        phase: Phase,
        /// Why a call has just begun or got a new end, if it ends by itself.
        call_reason: Option<CallReason>,
        /// With `call_reason`: it ends no sooner, in nanoseconds since 1970.
        earliest_end: Nanos,
    }
}

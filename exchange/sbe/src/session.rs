//! Session-level messages (logon, heartbeat, logout, reject) and reference data.

use crate::Text;
use crate::record::{enums, records};
use exchange_messages::terms::{CancelWhen, Phase};
use exchange_messages::{CurrencyId, InstrumentId, Price, Qty};

enums! {
    /// Why a gateway rejects a message.
    RejectCode {
        /// It does not agree with the schema.
        Malformed = 1,
        /// It is above the limit of its size.
        TooLong = 2,
        /// A value in it is not allowed.
        Invalid = 3,
        /// The exchange is overloaded or halted, or the session has exceeded its quota. The same message may
        /// be accepted later.
        Busy = 4,
    }
}

impl Logon {
    /// The bit of `last_report` that marks a client that only looks.
    pub const ONLY_LOOKS: u64 = 1 << 63;
    /// The bit of `last_report` that asks for lean reports.
    pub const LEAN_REPORTS: u64 = 1 << 62;
}

records! {
    /// The first message of a client.
    #[derive(Default)]
    Logon = 1 {
        /// The last report that the client has. Later ones are sent again. With 0 the gateway continues where
        /// it, or another one, has stopped. With the highest bit set, the client only looks: missed reports are kept
        /// for the next logon, 0 continues from this Logon, and no report of this connection counts as delivered.
        /// With the second highest bit set, OrderUpdate and OrderFill take the place of the usual ExecutionReports.
        last_report: u64,
        /// Seconds after which each side sends a Heartbeat if it has sent nothing else.
        heartbeat_seconds: u16,
        /// When the session's orders are cancelled. With null, or Never, as the exchange has configured it.
        cancel_when: Option<CancelWhen>,
        /// With a `cancel_when` other than Never: the milliseconds that the client has to come back.
        cancel_after_ms: u32,
        /// Shows that the client has a token, for acting for others: BLAKE3 in its mode derive_key over the
        /// token, with the context "lockstep token proof". Zeros for none.
        token_proof: [u8; 32],
        /// The CompID of the session.
        comp_id: Text,
        /// Empty if the exchange requires none.
        password: Text,
    }

    /// The answer to a Logon. The reports that the client has missed follow, then Synchronized.
    #[derive(Copy)]
    LogonAccepted = 2 {
        /// The reports continue after this one.
        last_report: u64,
    }

    /// The client has every report up to its Logon. A request of an earlier connection that has no answer by
    /// now was not executed, and never will be.
    #[derive(Copy)]
    Synchronized = 3 {
        /// The position for the next Logon, until another report arrives.
        last_report: u64,
        /// False if the exchange no longer has some of the reports, or the Logon had 0 and earlier
        /// connections have had reports. Then a request without an answer may have been executed.
        complete: bool,
    }

    /// A heartbeat, from either side.
    #[derive(Copy)]
    Heartbeat = 4 {
        /// The other side answers with a Heartbeat at once.
        reply: bool,
    }

    /// Ends the session or rejects a Logon, from either side. The other side answers the end of a session
    /// with a Logout.
    #[derive(Default)]
    Logout = 5 {
        /// The reason.
        text: Text,
    }

    /// The gateway has rejected a message, and nothing was done. This can overtake the answers to earlier
    /// messages.
    Reject = 6 {
        /// The number of the message on this connection. The Logon is number 1.
        message_number: u64,
        /// Its templateId.
        rejected_template: u16,
        /// The kind of the reason.
        code: RejectCode,
        /// The reason, and what to do.
        text: Text,
    }

    /// Asks for the numbers and decimals of currencies and instruments.
    #[derive(Copy, Default)]
    ReferenceDataRequest = 7 {
        /// The instruments from this number on; 0 for the first ones.
        first_instrument: InstrumentId,
    }

    /// All currencies, and up to 500 instruments.
    #[derive(Default)]
    ReferenceData = 8 {
        /// The number of the request on this connection.
        message_number: u64,
        /// The `first_instrument` of a request for the rest; 0 if there are no more.
        next_instrument: InstrumentId,
        /// By number.
        currencies: Vec<Currency>,
        /// By number.
        instruments: Vec<Instrument>,
    }

    /// A currency.
    Currency {
        /// Its number.
        currency: CurrencyId,
        /// Amounts are integers in units of 10^-decimals.
        decimals: u8,
        /// Such as USD.
        code: Text,
    }

    /// An instrument.
    Instrument {
        /// Its number.
        instrument: InstrumentId,
        /// Prices are integers in units of 10^-decimals.
        price_decimals: u8,
        /// The same for quantities.
        quantity_decimals: u8,
        /// The same for fees, and for the amount of an order.
        amount_decimals: u8,
        /// The tick of its lowest prices. Markets has the whole table.
        tick: Price,
        /// Quantities are multiples of it.
        lot: Qty,
        /// Its trading phase now.
        phase: Phase,
        /// Such as ACME.
        symbol: Text,
    }
}

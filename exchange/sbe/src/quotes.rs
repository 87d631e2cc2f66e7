//! Mass quotes, and market-maker protection.

use crate::Text;
use crate::record::records;
use exchange_messages::event::RejectReason;
use exchange_messages::quotes::{PullReason, QuoteAction, QuoteStatus};
use exchange_messages::terms::SelfTrade;
use exchange_messages::{AccountId, InstrumentId, Price, Qty};
use wire::{Nanos, Outbound};

records! {
    /// Enters, changes or cancels quotes. A session has at most one bid and one offer in an instrument. Their
    /// fills, and cancels that the session has not asked for, are ExecutionReports with the id of the entry.
    MassQuote = 16 {
        /// What it does.
        action: QuoteAction,
        /// The number of the account; 0 for the participant's first one.
        account: AccountId,
        /// Self-trade prevention; null for the participant's default.
        self_trade: Option<SelfTrade>,
        /// A quote that would trade at once is rejected.
        post_only: bool,
        /// All quotes of the participant are pulled at so many fills in a window; 0 for never.
        protection_fills: u32,
        /// The window in milliseconds. With 0, and 0 fills, the protection stays as it is.
        protection_window_ms: u32,
        /// The participant may quote again after its quotes were pulled.
        reset_protection: bool,
        /// Up to 80. They are executed in their order.
        quotes: Vec<Quote>,
        /// Comes back in the answer.
        request_id: Text,
    }

    /// The bid and the offer in one instrument. They replace the session's earlier ones.
    #[derive(Default)]
    Quote {
        /// The number of the instrument.
        instrument: InstrumentId,
        /// The limit of the bid.
        bid_price: Price,
        /// Its open quantity; 0 for no bid.
        bid_quantity: Qty,
        /// The limit of the offer.
        offer_price: Price,
        /// Its open quantity; 0 for no offer.
        offer_quantity: Qty,
        /// The client order id in the reports of both sides. It need not be new.
        entry_id: Text,
    }

    /// Sets how quotes are protected, and changes no quote. A QuoteReport answers it.
    #[derive(Default)]
    QuoteProtection = 17 {
        /// The instruments join this group, whose fills count together. With 0 each counts by itself.
        group_number: u16,
        /// The window of both limits in milliseconds. With 0 the instruments' limits stay as they are.
        window_ms: u32,
        /// Both limits are in units of 10^-decimals, at most 12.
        quantity_decimals: u8,
        /// The participant's quotes in the group are pulled when they have bought plus sold so much in a
        /// window; 0 for never.
        quantity: Qty,
        /// The same for the difference between bought and sold.
        net_quantity: Qty,
        /// Whether a halt cancels the session's quotes in its instrument; null leaves it as it is.
        pull_at_halt: Option<bool>,
        /// Whether the end of its connection cancels all its quotes at once; null leaves it as it is.
        pull_on_disconnect: Option<bool>,
        /// The participant may quote again in these instruments, or in all if there are none.
        reset_protection: bool,
        /// Up to 80.
        instruments: Vec<ProtectedInstrument>,
        /// Comes back in the answer.
        request_id: Text,
    }

    /// An instrument that a QuoteProtection is for.
    #[derive(Copy)]
    ProtectedInstrument {
        /// Its number.
        instrument: InstrumentId,
    }

    /// Comes right before a QuoteReport. It says why quotes were pulled, or that an entry was rejected
    /// because of the protection.
    #[derive(Copy)]
    ProtectionNotice = 34 {
        /// The number of that report.
        report: u64,
        /// Null for a rejected entry, whose reason is ParticipantStopped.
        reason: Option<PullReason>,
        /// The group that has reached its limit; 0 for none.
        group_number: u16,
        /// The instrument of the last fill, of the halt, or of the entry.
        instrument: InstrumentId,
    }

    /// The answer to a MassQuote, or the notice that the protection has pulled the quotes. Reports of fills
    /// and of pulled quotes come before it.
    QuoteReport = 33 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// The outcome.
        status: QuoteStatus,
        /// Why the whole request was rejected.
        reason: Option<RejectReason>,
        /// How many quotes were cancelled, also for new ones.
        cancelled: u32,
        /// The entries of which a side was rejected.
        rejected: Vec<RejectedQuote>,
        /// The id of the request; empty in a notice.
        request_id: Text,
    }

    /// An entry that was not executed as a whole. The session has no quote on a rejected side.
    RejectedQuote {
        /// The number of the instrument.
        instrument: InstrumentId,
        /// Why the bid was rejected. UnsupportedOrder: it is not below the offer.
        bid_reason: Option<RejectReason>,
        /// Why the offer was rejected.
        offer_reason: Option<RejectReason>,
        /// The id of the entry.
        entry_id: Text,
    }
}

impl MassQuote {
    /// Creates a mass quote for the participant's first account.
    pub fn new(id: impl Into<Text>, quotes: Vec<Quote>) -> Self {
        Self {
            action: QuoteAction::Quote,
            account: AccountId(0),
            self_trade: None,
            post_only: false,
            protection_fills: 0,
            protection_window_ms: 0,
            reset_protection: false,
            quotes,
            request_id: id.into(),
        }
    }
}

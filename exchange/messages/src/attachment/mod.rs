//! The kinds of the exchange's [attachments](wire::attachment), and those that hold a single value about an order or
//! an auction.

mod kind;

pub use kind::AttachmentKind;

use crate::auction::{Call, PriceControls};
use crate::event::RejectReason;
use crate::{InstrumentId, Money, OrderId, Price, Qty};
use wire::attachment::Attachment;
use wire::{Nanos, ReportSeq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

macro_rules! attachments {
    ($($(#[$doc:meta])* $name:ident($value:ty);)*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
            #[repr(C, packed)]
            pub struct $name(pub $value);

            impl Attachment for $name {
                const KIND: u8 = AttachmentKind::$name as u8;
            }
        )*
    };
}

pub(crate) use attachments;

attachments! {
    /// Sizes a new order by cash amount, excluding fees (CashOrderQty, FIX 152). The engine computes the
    /// quantity.
    Amount(Money);
    /// Marks a sell order as a short sale. Holds the FIX Side (54): `5` or `6`.
    ShortSale(u8);
    /// Identifies the target of a cancel or replace by OrderID (FIX 37).
    NamedOrder(OrderId);
    /// Turns a mass cancel into a dead man's switch that fires after this many milliseconds, unless another
    /// such request arrives first. 0 disarms it.
    CancelAfter(u32);
    /// The instrument's last price after a bust or correction; 0 if no unbusted trade remains.
    LastPrice(Price);
    /// Accompanies [`CancelAfter`] when a session acts on behalf of another session or an API key. It selects
    /// a dead man's switch that belongs to the sending session, and is independent of the switch of the
    /// orders' owner. The value is always 1.
    OwnSwitch(u8);
    /// Attached to a logon that resets the FIX sequence numbers. Asks the engine to restart the session's
    /// report numbers (its count of events for that session) at 1 too, provided that all reports have been
    /// delivered. The value is always 1.
    Renumber(u8);
    /// Attached to a mass cancel of all of a participant's orders, to operate the participant's self-service
    /// kill switch. 1 cancels the orders and engages the switch; 0 releases the switch and cancels nothing.
    /// Echoed in the response.
    KillSwitch(u8);
    /// The quantity of market buys that an instrument's auction would exclude for lack of funds. Attached to
    /// an otherwise unchanged `BandsChanged`. Since rules version 7.
    UnfundedBuys(Qty);
    /// Tells the engine how old a retried request can be: holds a log timestamp that the client had seen
    /// before it first sent the request. If a trading day has ended since then, the engine cannot tell
    /// whether it already executed the request, and rejects it. Since rules version 8.
    FirstAttempt(Nanos);
    /// Makes a mass cancel's ClOrdID an idempotency key. Holds the instrument whose orders are cancelled, or
    /// 0 for all instruments. It is echoed in the response, so that readers of the events can tell a retry
    /// from another request with the same key. Since rules version 9.
    IdempotentCancel(InstrumentId);
    /// Makes `EndDay` leave every instrument in its phase, and keep the day's trades so that they can still
    /// be busted or corrected. Echoed in `DayEnded`. The value is always 1. Since rules version 9.
    KeepPhases(u8);
    /// Attached to a delivery watermark: the last report that the client is known to have read. Since rules
    /// version 9.
    ConfirmedReport(ReportSeq);
    /// Marks the last event of a slice of a large mass cancel, or of a contract's settlement. Gateways respond with
    /// [`NextSlice`](crate::command::NextSlice). The value is always 1. Since rules version 9.
    EndOfSlice(u8);
    /// Marks the rejection of a new order or a replace that was older than the
    /// [limit](crate::command::SetMaxOrderAge) when it was sequenced. The value is always 1. Since rules
    /// version 10.
    TooOld(u8);
    /// Marks the rejection of a stop that the last trade has already reached, which shares its reason with an invalid
    /// stop price. The value is always 1. Since rules version 11.
    StopReached(u8);
}

impl TooOld {
    /// The reason in such a rejection. Programs of earlier releases can read no new reason, and know this one
    /// as temporary: the request had no effect, and may be sent again.
    pub const REASON: RejectReason = RejectReason::BookFull;
    /// The explanation that clients get in every protocol.
    pub const TEXT: &str =
        "too old: it waited too long in the exchange and did not execute; you may send it again";
}

impl Attachment for PriceControls {
    const KIND: u8 = AttachmentKind::PriceControls as u8;
}

impl Attachment for Call {
    const KIND: u8 = AttachmentKind::Call as u8;
}

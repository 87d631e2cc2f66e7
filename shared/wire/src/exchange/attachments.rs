//! Single-value attachments for orders and auctions.

use crate::attachment::{Attachment, AttachmentKind};
use crate::auction::{Call, PriceControls};
use crate::{Money, Nanos, OrderId, Price, Qty};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

macro_rules! attachments {
    ($($(#[$doc:meta])* $name:ident($value:ty);)*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
            #[repr(C, packed)]
            pub struct $name(pub $value);

            impl Attachment for $name {
                const KIND: AttachmentKind = AttachmentKind::$name;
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
    /// The instrument's last price after a bust or correction; 0 if no trade stands.
    LastPrice(Price);
    /// With [`CancelAfter`], selects the sending session's own dead man's switch, which is independent of the
    /// order owner's. The value is always 1.
    OwnSwitch(u8);
    /// On a logon that resets sequence numbers, also restarts report numbers at 1, provided that all reports
    /// have been delivered. The value is always 1.
    Renumber(u8);
    /// Controls a participant's self-service kill switch in a participant-wide mass cancel: 1 cancels and
    /// engages the switch, 0 only releases it. Echoed in the response.
    KillSwitch(u8);
    /// The quantity of market buys that an instrument's auction would exclude for lack of funds. Attached to
    /// an otherwise unchanged `BandsChanged`. Since rules version 7.
    UnfundedBuys(Qty);
    /// A timestamp of the log that the client had seen before it first sent this request. If a trading day has
    /// ended since, the engine no longer knows whether it executed the request, and rejects it. Since rules
    /// version 8.
    FirstAttempt(Nanos);
}

impl Attachment for PriceControls {
    const KIND: AttachmentKind = AttachmentKind::PriceControls;
}

impl Attachment for Call {
    const KIND: AttachmentKind = AttachmentKind::Call;
}

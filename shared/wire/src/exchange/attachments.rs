//! Attachments of orders and auctions that have one value.

use crate::attachment::{Attachment, AttachmentKind};
use crate::auction::{Call, PriceControls};
use crate::{Money, OrderId, Price, Qty};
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
    /// A new order is for so much money, without fees (FIX 152). The engine computes its quantity.
    Amount(Money);
    /// A sell order is a short sale: its Side (54) in FIX, `5` or `6`.
    ShortSale(u8);
    /// The order that a cancel or replace names by its number (FIX 37).
    NamedOrder(OrderId);
    /// A mass cancel takes effect after so many milliseconds, unless another such request comes before. 0 calls it off.
    CancelAfter(u32);
    /// The instrument's last price after a bust or correction; 0 if no trade stands.
    LastPrice(Price);
    /// With [`CancelAfter`]: the switch is that of the session that sends the request, beside the one of the orders' owner. Always 1.
    OwnSwitch(u8);
    /// A logon that resets the message numbers also lets the report numbers begin at 1, if all reports are delivered. Always 1.
    Renumber(u8);
    /// A mass cancel of a whole participant also turns the participant's own kill switch on (1), or only turns it off (0). Comes back in
    /// the answer.
    KillSwitch(u8);
    /// In a `BandsChanged` that changes nothing else: the quantity of the instrument's market buys that its auction would leave out, since
    /// they cannot pay. Rules 7.
    UnfundedBuys(Qty);
}

impl Attachment for PriceControls {
    const KIND: AttachmentKind = AttachmentKind::PriceControls;
}

impl Attachment for Call {
    const KIND: AttachmentKind = AttachmentKind::Call;
}

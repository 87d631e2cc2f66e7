//! The paginated query for an account's balances and positions. Since rules version 7.
//!
//! It reuses existing message kinds. The request is a `MassStatusRequest` for the account with a
//! [`FirstHolding`] attached. The response is a `MassStatusRejected` with reason `UnknownOrder`, carrying a
//! [`NextHolding`] and the result lists.

use crate::attachment::{AttachmentKind, attachments};
use crate::{CurrencyId, InstrumentId, Money, Qty};
use wire::attachment::Attachment;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The maximum number of balances and positions in one response.
pub const MAX_HOLDINGS: usize = 100;

attachments! {
    /// The pagination offset: the number of balances and positions to skip. Since rules version 11, a request that names
    /// all instruments lists only positions in contracts, and this is the id of the first.
    FirstHolding(u32);
    /// The [`FirstHolding`] offset of the next page; 0 if this is the last page.
    NextHolding(u32);
}

/// An account's money in one currency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct CashHolding {
    /// The currency.
    pub currency: CurrencyId,
    /// The balance available to spend.
    pub available: Money,
    /// What is reserved for orders and holds.
    pub withheld: Money,
}

/// An account's position and open orders in one instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct ShareHolding {
    /// The instrument.
    pub instrument: InstrumentId,
    /// The account's position, negative if short.
    pub position: i128,
    /// The total open quantity of the account's buy orders.
    pub open_buys: Qty,
    /// The total open quantity of the account's sell orders.
    pub open_sells: Qty,
}

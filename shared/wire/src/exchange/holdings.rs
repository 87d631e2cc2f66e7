//! A client's question for the balances and positions of an account. Rules 7.
//!
//! It is a `MassStatusRequest` for the account with a [`FirstHolding`]. The answer is a `MassStatusRejected` with the reason
//! `UnknownOrder`, a [`NextHolding`], and the lists.

use crate::attachment::{Attachment, AttachmentKind, attachments};
use crate::{CurrencyId, InstrumentId, Money, Qty};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The most balances and positions of one answer.
pub const MAX_HOLDINGS: usize = 100;

attachments! {
    /// How many balances and positions the answer skips.
    FirstHolding(u32);
    /// The [`FirstHolding`] of a request for the rest; 0 if there are no more.
    NextHolding(u32);
}

/// An account's money in one currency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct CashHolding {
    /// The currency.
    pub currency: CurrencyId,
    /// What it can spend.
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
    /// Below zero if it is short.
    pub position: i128,
    /// The open quantity of its buys.
    pub open_buys: Qty,
    /// That of its sells.
    pub open_sells: Qty,
}

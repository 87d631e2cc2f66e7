//! Attachments for operator commands and their events. Since rules version 7.

use crate::attachment::{Attachment, attachments};
use crate::{AccountId, AttachmentKind, Attachments, CurrencyId, InstrumentId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

attachments! {
    /// Asks the engine to give a new currency or instrument the first free id at or above the one in the
    /// command. The value is always 1.
    FirstFree(u8);
    /// Asks the engine to reject a bust or correction that would create a [`Debt`]. The value is always 1.
    UnlessDebt(u8);
    /// Makes an operator's phase change leave halted instruments halted, as a scheduled change does. The
    /// value is always 1.
    KeepHalts(u8);
}

/// Identifies one of an account's cash or share balances.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    FromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[repr(C, packed)]
pub struct Balance {
    /// The account.
    pub account: AccountId,
    /// The currency of a cash balance; 0 for a share balance.
    pub currency: CurrencyId,
    /// The instrument of the shares; 0 for money.
    pub instrument: InstrumentId,
}

/// A balance that a bust or correction has taken below zero, or further below.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Debt {
    /// The balance.
    pub of: Balance,
    /// The shortfall, in the smallest unit. Amounts reserved for open orders and holds do not count as
    /// available.
    pub amount: i128,
}

impl Debt {
    /// Returns the debts (negative balances caused by a trade bust or correction) attached to an event. If
    /// the command was executed, they are on its last event, a `LimitRaised` that changes no limit and only
    /// serves as a carrier. If it was rejected because of [`UnlessDebt`], they are on the rejection.
    #[must_use]
    pub fn all_of(attached: Attachments<'_>) -> &[Self] {
        attached
            .get(AttachmentKind::Debts)
            .and_then(|bytes| <[Self]>::ref_from_bytes(bytes).ok())
            .unwrap_or_default()
    }
}

//! What is attached to operators' commands and their events from rules 7 on.

use crate::attachment::{Attachment, attachments};
use crate::{AccountId, AttachmentKind, Attachments, CurrencyId, InstrumentId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

attachments! {
    /// A new currency or instrument gets the first free number from that of its command on. Always 1.
    FirstFree(u8);
    /// A bust or correction is rejected if it would leave a [`Debt`]. Always 1.
    UnlessDebt(u8);
    /// A change of phase leaves halted instruments halted, as a step of the calendar does. Always 1.
    KeepHalts(u8);
}

/// The money or the shares of an account.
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
    /// 0 for shares.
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
    /// How much is missing, in the smallest unit. What open orders and holds reserve does not count as available.
    pub amount: i128,
}

impl Debt {
    /// Those of an event: a `LimitRaised` that ends a bust or correction and changes no limit, or its rejection under [`UnlessDebt`].
    #[must_use]
    pub fn all_of(attached: Attachments<'_>) -> &[Self] {
        attached
            .get(AttachmentKind::Debts)
            .and_then(|bytes| <[Self]>::ref_from_bytes(bytes).ok())
            .unwrap_or_default()
    }
}

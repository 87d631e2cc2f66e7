//! What is attached to operators' commands and their events from rules 7 on.

use crate::attachment::{Attachment, attachments};
use crate::{
    AccountId, AttachmentKind, Attachments, CurrencyId, Event, ExtraCommand, InstrumentId, OperatorName,
};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

attachments! {
    /// A new currency or instrument gets the first free number from that of its command on. Always 1.
    FirstFree(u8);
    /// A bust or correction is rejected if it would leave a [`Debt`]. Always 1.
    UnlessDebt(u8);
    /// A change of phase leaves halted instruments halted, as a step of the calendar does. Always 1.
    KeepHalts(u8);
}

/// The second operator of a command. Supervisors attach it once they have verified both signatures, and it comes back in the last event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Approval {
    /// The id of the instruction, and so of its proposal if it has one.
    pub id: u64,
    /// Who has approved it.
    pub by: OperatorName,
}

impl Attachment for Approval {
    const KIND: AttachmentKind = AttachmentKind::Approval;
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

impl<'a> Event<'a> {
    /// The command, if this event only says that it was executed. Released readers stop at a kind of event that they do not know, so
    /// such an event is a `LimitRaised` that repeats a present limit.
    #[must_use]
    pub fn executed(&self) -> Option<ExtraCommand<'a>> {
        let (kind, body) = self.attachments().get(AttachmentKind::Executed)?.split_first()?;
        ExtraCommand::read(*kind, body).ok()
    }
}

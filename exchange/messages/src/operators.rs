//! Attachments for operator commands and their events. Since rules version 7.

use crate::attachment::attachments;
use crate::{AccountId, AttachmentKind, Command, CurrencyCode, CurrencyId, InstrumentId, Symbol};
use wire::attachment::{Attachment, HEAD_LEN, TRAILER_LEN};
use wire::{AttachmentBuffer, Attachments};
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
    /// Extends an operator's revocation of an API key to all keys of its participant. The value is always 1.
    AllKeys(u8);
    /// Marks what an operator has not named, which keeps its value: bits of a participant's ledger rights, or with 1
    /// an account's overdraft.
    Unchanged(u8);
}

/// The rules version that [`AllKeys`] and [`Unchanged`] need. Earlier ones ignore them.
pub const SCOPED_SINCE: wire::Rules = wire::Rules(11);

/// The symbol under which an operator has looked up the instrument of a command. Since rules version 11, the engine
/// rejects the command if that instrument has another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct NamedInstrument {
    /// The id in the command.
    pub instrument: InstrumentId,
    /// The symbol that the operator means.
    pub symbol: Symbol,
}

impl Attachment for NamedInstrument {
    const KIND: u8 = AttachmentKind::NamedInstrument as u8;
}

/// Like [`NamedInstrument`], for the currency of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct NamedCurrency {
    /// The id in the command.
    pub currency: CurrencyId,
    /// The code that the operator means.
    pub code: CurrencyCode,
}

impl Attachment for NamedCurrency {
    const KIND: u8 = AttachmentKind::NamedCurrency as u8;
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

/// A copy of an operator's command, attached to the last event that the command produces. It tells programs
/// that read only events what the operator requested, even if the command was rejected. Since rules version
/// 8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Echo<'a> {
    /// The command.
    pub command: Command<'a>,
    /// The command's own attachments.
    pub attached: Attachments<'a>,
}

impl<'a> Echo<'a> {
    /// Reads the copy of the operator's command from an event's attachments, if there is one.
    #[must_use]
    pub fn of(event: Attachments<'a>) -> Option<Self> {
        let (&[kind, low, high], rest) = event.get(AttachmentKind::Echo)?.split_first_chunk::<3>()?;
        let (body, attached) = rest.split_at_checked(u16::from_le_bytes([low, high]).into())?;
        Some(Self { command: Command::read(kind, body).ok()?, attached: Attachments::read(attached)? })
    }

    /// Attaches this copy of an operator's command to an event. It is encoded as the command's kind, body
    /// length, body and attachments.
    ///
    /// The copy is omitted if it could push the event over the size limit, which would stop every engine.
    /// This is only a safeguard: supervisors accept only commands that fit in a datagram, and such a command
    /// fits even in an event that already has the [maximum](wire::attachment::MAX_RETURNED_LEN) of
    /// attachments echoed from an order.
    pub fn add_to(&self, event: &mut AttachmentBuffer) {
        let (kind, body) = (self.command.kind() as u8, self.command.body_bytes());
        let [low, high] = (body.len() as u16).to_le_bytes();
        let echo = [[kind, low, high].as_slice(), body, self.attached.bytes()].concat();
        let attached_len = event.get().bytes().len() + HEAD_LEN + echo.len() + TRAILER_LEN;
        if wire::MAX_FRAME_LEN + attached_len <= wire::MAX_MESSAGE_LEN {
            event.add_bytes(AttachmentKind::Echo, &echo);
        }
    }
}

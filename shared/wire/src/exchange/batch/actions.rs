//! The bodies of operations. One that is also a command of its own has that command's kind and bytes, without session and message
//! number. So a request is recognised when it comes again in the other form.

use super::LinkState;
use crate::bodies::bodies;
use crate::keys::{Scopes, TokenHash};
use crate::terms::{AccountStatus, AmountRule, HoldAction, TransferMode};
use crate::{AccountName, ClOrdId, Command, CurrencyId, FrameError, Money, Nanos, ParticipantId, SessionId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The body of an operation.
pub trait ActionBody: IntoBytes + Immutable {
    /// Its kind byte.
    const KIND: ActionKind;
}

bodies! {
    /// The kind byte of an operation. Rejections and repetitions name it.
    #[non_exhaustive]
    kinds ActionKind;
    /// The body of an operation, read in place.
    #[non_exhaustive]
    views Action;
    carried by ActionBody;

    /// As [`OpenAccount`](crate::command::OpenAccount).
    0x30 Open {
        /// The account.
        name: AccountName,
        /// The id of the request.
        id: ClOrdId,
    }

    /// As [`TransferMoney`](crate::command::TransferMoney).
    0x31 Transfer {
        /// The id of the request.
        id: ClOrdId,
        /// The account that pays.
        debit: AccountName,
        /// The account that receives.
        credit: AccountName,
        /// The amount.
        amount: Money,
        /// The currency.
        currency: CurrencyId,
        /// A number of the caller's own.
        code: u16,
        /// At once, or as a hold.
        mode: TransferMode,
        /// Exactly the amount, or at most what is available.
        rule: AmountRule,
        /// Zero.
        reserved: [u8; 2],
        /// Seconds after which a hold expires; 0 for never.
        timeout: u32,
        /// Bytes of the caller's own.
        reference: [u8; 16],
    }

    /// As [`ResolveHold`](crate::command::ResolveHold).
    0x32 Resolve {
        /// The id of the request.
        id: ClOrdId,
        /// The id of the hold.
        hold: ClOrdId,
        /// How much is posted; 0 for all, and for a void.
        amount: Money,
        /// Post or void.
        action: HoldAction,
        /// Zero.
        reserved: [u8; 7],
    }

    /// A transfer between several accounts. Its [`Leg`]s are attached.
    0x33 Legs {
        /// The id of the request.
        id: ClOrdId,
        /// The currency.
        currency: CurrencyId,
        /// A number of the caller's own.
        code: u16,
        /// Bytes of the caller's own.
        reference: [u8; 16],
    }

    /// As [`SendMoney`](crate::command::SendMoney).
    0x34 Remit {
        /// The id of the request.
        id: ClOrdId,
        /// The account that pays.
        debit: AccountName,
        /// The transit account of the other cluster.
        via: AccountName,
        /// The account that receives there.
        credit: AccountName,
        /// The amount.
        amount: Money,
        /// The currency.
        currency: CurrencyId,
        /// A number of the caller's own.
        code: u16,
        /// Zero.
        reserved: [u8; 4],
        /// Bytes of the caller's own.
        reference: [u8; 16],
    }

    /// As [`ResolveSent`](crate::command::ResolveSent).
    0x35 ResolveSent {
        /// The id of the request.
        id: ClOrdId,
        /// The participant that has sent the money.
        participant: ParticipantId,
        /// Its id for the transfer.
        sent: ClOrdId,
        /// Post or void.
        action: HoldAction,
        /// Why the other cluster has refused the money; 0 if it has not said.
        reason: u8,
        /// Zero.
        reserved: [u8; 2],
    }

    /// Freezes, reopens or closes an account of the sender.
    0x37 SetStatus {
        /// The id of the request.
        id: ClOrdId,
        /// The account.
        account: AccountName,
        /// Its new status.
        status: AccountStatus,
    }

    /// Sets the bounds of a balance of the sender.
    0x38 SetBounds {
        /// The id of the request.
        id: ClOrdId,
        /// The account.
        account: AccountName,
        /// The currency.
        currency: CurrencyId,
        /// No payment takes the available balance below this; a credit limit is below zero. [`NO_LOWEST`] for the default.
        lowest: Money,
        /// No transfer takes the whole balance above this. [`NO_HIGHEST`] for no limit.
        highest: Money,
    }

    /// Replaces the metadata of an account of the sender by what is attached.
    0x39 Describe {
        /// The id of the request.
        id: ClOrdId,
        /// The account.
        account: AccountName,
    }

    /// Replaces what this cluster relies on in the log of another one.
    0x3A Link {
        /// The id of the request.
        id: ClOrdId,
        /// The transit account of the other cluster, which the sender owns.
        via: AccountName,
        /// The state that the sender has seen. With any other one nothing changes. Only `repair` is compared if a repair begins.
        expected: LinkState,
        /// The new state.
        next: LinkState,
    }

    /// An API key creates another one for its participant. A `SessionAssigned` follows the answer.
    0x3B AddKey {
        /// The id of the request.
        id: ClOrdId,
        /// What the new key may do.
        scopes: Scopes,
        /// It is valid before this time; 0 for ever.
        expires: Nanos,
        /// Its token.
        token: TokenHash,
    }

    /// An API key revokes one of its participant.
    0x3C RemoveKey {
        /// The id of the request.
        id: ClOrdId,
        /// The key.
        key: SessionId,
    }
}

/// The lower bound of a balance that has none: zero, or what an operator's overdraft allows.
pub const NO_LOWEST: Money = Money(i128::MIN);
/// The upper bound of a balance that has none.
pub const NO_HIGHEST: Money = Money(i128::MAX);

/// One leg of [`Legs`].
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Leg {
    /// The account.
    pub account: AccountName,
    /// What it receives; below zero: what it pays.
    pub amount: Money,
}

/// Bytes of session and message number, with which a command to the ledger begins.
pub(super) const SENDER_LEN: usize = 8;

impl<'a> Action<'a> {
    /// The operation that a command is. `None` for other commands, and for `TransferLegs`, whose legs have another layout.
    #[must_use]
    pub fn of_command(command: &Command<'a>) -> Option<Self> {
        let bytes = match *command {
            Command::OpenAccount(body) => body.as_bytes(),
            Command::TransferMoney(body) => body.as_bytes(),
            Command::ResolveHold(body) => body.as_bytes(),
            Command::SendMoney(body) => body.as_bytes(),
            Command::ResolveSent(body) => body.as_bytes(),
            _ => return None,
        };
        Self::read(command.kind() as u8, &bytes[SENDER_LEN..]).ok()
    }

    /// The id of the request.
    #[inline]
    #[must_use]
    pub const fn id(&self) -> ClOrdId {
        match *self {
            Self::Open(&Open { id, .. })
            | Self::Transfer(&Transfer { id, .. })
            | Self::Resolve(&Resolve { id, .. })
            | Self::Legs(&Legs { id, .. })
            | Self::Remit(&Remit { id, .. })
            | Self::ResolveSent(&ResolveSent { id, .. })
            | Self::SetStatus(&SetStatus { id, .. })
            | Self::SetBounds(&SetBounds { id, .. })
            | Self::Describe(&Describe { id, .. })
            | Self::AddKey(&AddKey { id, .. })
            | Self::RemoveKey(&RemoveKey { id, .. })
            | Self::Link(&Link { id, .. }) => id,
        }
    }

    /// The bytes of the body.
    #[inline]
    #[must_use]
    pub fn bytes(&self) -> &'a [u8] {
        match *self {
            Self::Open(body) => body.as_bytes(),
            Self::Transfer(body) => body.as_bytes(),
            Self::Resolve(body) => body.as_bytes(),
            Self::Legs(body) => body.as_bytes(),
            Self::Remit(body) => body.as_bytes(),
            Self::ResolveSent(body) => body.as_bytes(),
            Self::SetStatus(body) => body.as_bytes(),
            Self::SetBounds(body) => body.as_bytes(),
            Self::Describe(body) => body.as_bytes(),
            Self::Link(body) => body.as_bytes(),
            Self::AddKey(body) => body.as_bytes(),
            Self::RemoveKey(body) => body.as_bytes(),
        }
    }

    /// The operation that has caused an `AccountStatusChanged`, if no operator has; or that was refused with `UnknownHold`.
    #[must_use]
    pub fn of_event(attachments: crate::Attachments<'a>) -> Option<Self> {
        let (kind, body) = attachments.get(crate::AttachmentKind::Change)?.split_first()?;
        Self::read(*kind, body).ok()
    }
}

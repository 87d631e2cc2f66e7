//! The bodies of ledger operations.
//!
//! An operation that also exists as a standalone command has the same kind and layout, minus the session and
//! client sequence number. The engine therefore recognises a retry even if it arrives in the other form.

use super::LinkState;
use crate::keys::{Scopes, TokenHash};
use crate::terms::{AccountStatus, AmountRule, HoldAction, TransferMode};
use crate::{AccountName, ClOrdId, Command, CurrencyId, Money, ParticipantId};
use wire::{Nanos, SessionId, bodies};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The body of an operation.
pub trait ActionBody: IntoBytes + Immutable {
    /// The kind byte that identifies this body type on the wire.
    const KIND: u8;
    /// The kind, as a value of its table.
    const ACTION: ActionKind = ActionKind::of(Self::KIND).expect("only the table implements this trait");
}

bodies! {
    /// The kind byte of an operation. `TransferRejected` and `TransferRepeated` events include it.
    kinds ActionKind;
    /// The body of an operation, read in place.
    views Action;
    carried by ActionBody;
    trimmed by |_, body| body;
    including {}

    /// The batch equivalent of [`OpenAccount`](crate::command::OpenAccount).
    0x30 Open {
        /// The account.
        name: AccountName,
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
    }

    /// The batch equivalent of [`TransferMoney`](crate::command::TransferMoney).
    0x31 Transfer {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The account to debit (the payer).
        debit: AccountName,
        /// The account to credit (the payee).
        credit: AccountName,
        /// The amount.
        amount: Money,
        /// The currency.
        currency: CurrencyId,
        /// A client-defined code, echoed in events.
        code: u16,
        /// Whether to transfer immediately or place a hold.
        mode: TransferMode,
        /// Whether a partial amount may be transferred if funds are insufficient.
        rule: AmountRule,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// Seconds after which a hold expires; 0 for never.
        timeout: u32,
        /// An opaque client reference, echoed in events.
        reference: [u8; 16],
    }

    /// The batch equivalent of [`ResolveHold`](crate::command::ResolveHold).
    0x32 Resolve {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The id of the hold.
        hold: ClOrdId,
        /// The amount to post, or 0 for the full hold. Must be 0 when voiding.
        amount: Money,
        /// Post or void.
        action: HoldAction,
        /// Zero in the log. On the way to a gateway, it may be [`POSTS_PAY_OUT`].
        reserved: [u8; 7],
    }

    /// A transfer between several accounts. Its [`Leg`]s are attached.
    0x33 Legs {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The currency.
        currency: CurrencyId,
        /// A client-defined code, echoed in events.
        code: u16,
        /// An opaque client reference, echoed in events.
        reference: [u8; 16],
    }

    /// The batch equivalent of [`SendMoney`](crate::command::SendMoney).
    0x34 Remit {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The account to debit (the payer).
        debit: AccountName,
        /// The transit account of the other cluster.
        via: AccountName,
        /// The account to credit in the destination cluster.
        credit: AccountName,
        /// The amount.
        amount: Money,
        /// The currency.
        currency: CurrencyId,
        /// A client-defined code, echoed in events.
        code: u16,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// An opaque client reference, echoed in events.
        reference: [u8; 16],
    }

    /// The batch equivalent of [`ResolveSent`](crate::command::ResolveSent).
    0x35 ResolveSent {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The participant that has sent the money.
        participant: ParticipantId,
        /// The id that `participant` gave the cross-cluster transfer.
        sent: ClOrdId,
        /// Post or void.
        action: HoldAction,
        /// The destination cluster's reject reason; 0 if it gave none.
        reason: u8,
        /// Reserved; written as zero.
        reserved: [u8; 2],
    }

    /// Freezes, reopens or closes an account of the sender.
    0x37 SetStatus {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The account.
        account: AccountName,
        /// Its new status.
        status: AccountStatus,
    }

    /// Sets the lower and upper bounds on one of the sender's balances.
    0x38 SetBounds {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The account.
        account: AccountName,
        /// The currency.
        currency: CurrencyId,
        /// Debits may not take the available balance below this. The limit does not apply when a
        /// cross-cluster repair books a lost transfer again. A negative value is a credit limit;
        /// [`NO_LOWEST`] selects the default.
        lowest: Money,
        /// Transfers may not take the total balance (available plus reserved) above this. [`NO_HIGHEST`] for
        /// no limit.
        highest: Money,
    }

    /// Replaces the metadata of one of the sender's accounts with the attached metadata.
    0x39 Describe {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The account.
        account: AccountName,
    }

    /// Updates this cluster's [`LinkState`] for another cluster, by compare-and-swap. That state records the
    /// latest event of the other cluster on which this cluster's ledger depends.
    0x3A Link {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The transit account of the other cluster, which the sender owns.
        via: AccountName,
        /// The expected current state. On a mismatch, nothing changes. If the operation starts a
        /// cross-cluster repair, only the `repair` field has to match.
        expected: LinkState,
        /// The new state.
        next: LinkState,
    }

    /// Lets an API key create another key for the same participant. A `SessionAssigned` follows the response.
    0x3B AddKey {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// What the new key may do.
        scopes: Scopes,
        /// When the key expires; 0 if it never does.
        expires: Nanos,
        /// The hash of the new key's token.
        token: TokenHash,
    }

    /// Lets an API key revoke one of its participant's keys.
    0x3C RemoveKey {
        /// The request's id, which is its idempotency key.
        id: ClOrdId,
        /// The key.
        key: SessionId,
    }
}

/// The `code` of the payment service's operations.
pub const PAYMENT_CODE: u16 = 20_545;
/// The reserved bytes with which a web node tells a gateway that a [`Resolve`] posts a hold of the payment service.
/// That books money which the provider has already paid, so a closed cluster accepts it.
pub const POSTS_PAY_OUT: [u8; 7] = [1, 0, 0, 0, 0, 0, 0];

/// Whether the name is one that the payment service gives to its own accounts.
#[must_use]
pub fn is_of_payments(account: AccountName) -> bool {
    [b"payments-", b"clearing-"].iter().any(|prefix| account.text().as_bytes().starts_with(*prefix))
}

/// Sentinel for the default lower bound on a balance: zero, unless an operator has allowed an overdraft.
pub const NO_LOWEST: Money = Money(i128::MIN);
/// Sentinel for a balance without an upper bound.
pub const NO_HIGHEST: Money = Money(i128::MAX);

/// One leg of [`Legs`].
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Leg {
    /// The account.
    pub account: AccountName,
    /// The leg's amount: positive for a credit, negative for a debit.
    pub amount: Money,
}

/// The size of the `session` and `client_seq` fields that start every ledger command.
pub(super) const SENDER_LEN: usize = 8;

impl<'a> Action<'a> {
    /// Views a standalone ledger command as the equivalent operation. Returns `None` for non-ledger commands
    /// and for `TransferLegs`, whose layout differs.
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

    /// The request's id, which is its idempotency key.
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

    /// Returns the ledger operation that caused an event, if it is attached. Only two events have it: an
    /// `AccountStatusChanged` that a client (not an operator) caused, and an `UnknownHold` rejection.
    #[must_use]
    pub fn of_event(attachments: wire::Attachments<'a>) -> Option<Self> {
        let (kind, body) = attachments.get(crate::AttachmentKind::Change)?.split_first()?;
        Self::read(*kind, body).ok()
    }
}

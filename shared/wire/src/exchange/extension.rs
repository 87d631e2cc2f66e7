//! Optional extensions behind the body of a command or event, since rules 2. A program that knows only the
//! body reads it as before.
//!
//! | body | extension |
//! |---|---|
//! | a new order, a cancel, a replace | [`PossibleResend`] |
//! | a cancel, a replace | [`GatewayRefusal`] |
//! | a new order, since rules 3 | [`IdCheck`], or [`Resent`] with it |
//! | a cancel, a replace, since rules 3 | [`ChangeIdCheck`], or [`Resent`] with it |
//! | a status request, since rules 3 | [`IdCheck`] |
//! | a request to the ledger, since rules 3 | [`LedgerIdCheck`] |
//! | the rejection of an order | [`OrderState`], of the earlier order with that client order id |
//! | the rejection of a cancel or replace | [`RefusalText`] |
//! | the state of an order | [`PossibleResend`] |
//! | the rejection of a status request | [`EndedOrder`] |
//! | a busted or corrected trade | [`ExecutionChange`] |
//! | the refusal of a request to the ledger, since rules 5 | the account that stands for the cluster where the account is now |

use crate::command::{
    CancelOrder, Command, CommandKind, NewOrder, OpenAccount, ReplaceOrder, ResolveHold, ResolveSent,
    SendMoney, StatusRequest, TransferLegs, TransferMoney,
};
use crate::event::{
    CancelRejected, DoneReported, EventBody, EventKind, OrderStatus, RejectReason, Rejected, StatusRejected,
    StatusReported, TradeBusted, TradeCorrected, TransferRejected,
};
pub use crate::exchange::ledger::LedgerIdCheck;
use crate::{AccountName, CommandBody, Notional, OrderId, Outbound, Qty, RefusalText, Seq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The client may have sent this request before, with another sequence number (FIX 97=Y). In an order's
/// status: the answer to such a request.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum PossibleResend {
    /// The request may be a repetition.
    Yes = 1,
}

/// The gateway has refused a cancel or replace. The engine reports the refusal together with the order's
/// present state.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct GatewayRefusal {
    /// The reason.
    pub reason: RejectReason,
    /// Zero.
    pub reserved: [u8; 3],
    /// The reason as a text for the client.
    pub text: RefusalText,
}

/// What the gateway's index of client order ids says about that of a request. The engine needs it for those that it
/// has forgotten.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct IdCheck {
    /// The index was complete up to this command.
    pub checked: Seq,
    /// The order that the id named up to there, or that its request was for; 0 if the id was unused.
    pub known: OrderId,
}

/// An [`IdCheck`] of both ids of a cancel or replace.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct ChangeIdCheck {
    /// Of the request's own id (FIX 11).
    pub own: IdCheck,
    /// The order that OrigClOrdID (FIX 41) named up to the same command; 0 if it named none.
    pub original: OrderId,
}

/// An [`IdCheck`] or [`ChangeIdCheck`] of a request that the client may have sent before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoBytes, Immutable)]
#[repr(C, packed)]
pub struct Resent<C: Copy> {
    /// The check.
    pub check: C,
    /// See there.
    pub possible_resend: PossibleResend,
}

/// The order that a status request has named. It has ended, and the engine has forgotten how.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct EndedOrder {
    /// Its number.
    pub order: OrderId,
}

/// Progress of an order.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct OrderState {
    /// Filled so far (FIX 14).
    pub cum: Qty,
    /// Still open (FIX 151); 0 if the order is over.
    pub leaves: Qty,
    /// Sum of price times quantity over its fills; divided by `cum` it is FIX 6.
    pub notional: Notional,
    /// Its status.
    pub status: OrderStatus,
    /// Zero.
    pub reserved: [u8; 7],
}

/// The last report of an execution.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum LastReport {
    /// Unknown: the fill was reported under rules 1.
    Unknown = 0,
    /// The fill.
    Fill = 1,
    /// A correction of it.
    Correction = 2,
}

/// One side of a busted or corrected trade: which report that changes, and the present state of the order.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct ExecutionChange {
    /// Number of the last event that reported this side of the trade (FIX 19); 0 if unknown.
    pub execution: Outbound,
    /// The kind of that event.
    pub told_by: LastReport,
    /// Zero.
    pub reserved: [u8; 7],
    /// The order.
    pub order: OrderState,
}

/// A body with an extension.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoBytes, Immutable)]
#[repr(C, packed)]
pub struct Extended<B: Copy, E: Copy> {
    /// The body.
    pub body: B,
    /// The extension.
    pub extension: E,
}

impl<B: CommandBody + Copy, E: IntoBytes + Immutable + Copy> CommandBody for Extended<B, E> {
    const KIND: CommandKind = B::KIND;
}

impl<B: EventBody + Copy, E: IntoBytes + Immutable + Copy> EventBody for Extended<B, E> {
    const KIND: EventKind = B::KIND;
}

/// The extension of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandExtension<'a> {
    /// The client may have sent the command before.
    PossibleResend,
    /// The gateway has refused the request.
    Refused(&'a GatewayRefusal),
    /// The gateway has looked the ids up.
    Checked {
        /// What it has found. `original` is 0 for a request that names no other.
        ids: ChangeIdCheck,
        /// The client may have sent the command before.
        possible_resend: bool,
    },
    /// The gateway has looked up the id of a request to the ledger.
    LedgerId(LedgerIdCheck),
}

/// The extension of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventExtension<'a> {
    /// It answers a request that may have been sent before.
    PossibleResend,
    /// State of the earlier order with the same client order id.
    Order(&'a OrderState),
    /// The gateway's text on why it refused a request.
    Text(&'a RefusalText),
    /// The changed report, and the state of its order.
    Execution(&'a ExecutionChange),
    /// The order that was asked for.
    Ended(&'a EndedOrder),
    /// The account that stands for another cluster: the one where the account that pays is now.
    MovedTo(&'a AccountName),
}

impl<'a> CommandExtension<'a> {
    /// Whether the client may have sent the command before.
    #[must_use]
    pub fn is_possible_resend(&self) -> bool {
        matches!(self, Self::PossibleResend | Self::Checked { possible_resend: true, .. })
    }

    /// What the gateway has found about the client order ids, if it has looked them up.
    #[must_use]
    pub fn ids(&self) -> Option<ChangeIdCheck> {
        match self {
            Self::Checked { ids, .. } => Some(*ids),
            Self::PossibleResend | Self::Refused(_) | Self::LedgerId(_) => None,
        }
    }

    /// Reads the extension of a message of this kind, if it has one. Its length tells which one it is.
    #[inline]
    pub(crate) fn read(kind: u8, bytes: &'a [u8]) -> Option<Self> {
        let (_, extension) = split(kind, bytes)?;
        if !is_id_check(kind, extension) {
            return Self::read_other(kind, extension);
        }
        let (own, _) = IdCheck::read_from_prefix(extension).ok()?;
        let (_, last) = OrderId::read_from_suffix(extension).ok()?;
        let is_change = extension.len() == size_of::<ChangeIdCheck>();
        let original = std::hint::select_unpredictable(is_change, last, OrderId(0));
        Some(Self::Checked { ids: ChangeIdCheck { own, original }, possible_resend: false })
    }

    #[inline(never)]
    fn read_other(kind: u8, extension: &'a [u8]) -> Option<Self> {
        match CommandKind::of(kind)? {
            CommandKind::NewOrder if is_resend(extension) => Some(Self::PossibleResend),
            CommandKind::NewOrder => checked(extension, true, with_own_id),
            CommandKind::CancelOrder | CommandKind::ReplaceOrder => match extension.len() {
                1 => is_resend(extension).then_some(Self::PossibleResend),
                REFUSAL_LEN => GatewayRefusal::try_ref_from_bytes(extension).ok().map(Self::Refused),
                _ => checked(extension, true, |ids: ChangeIdCheck| ids),
            },
            CommandKind::OpenAccount
            | CommandKind::TransferMoney
            | CommandKind::ResolveHold
            | CommandKind::TransferLegs
            | CommandKind::SendMoney
            | CommandKind::ResolveSent => LedgerIdCheck::read_from_bytes(extension).ok().map(Self::LedgerId),
            _ => checked(extension, false, with_own_id),
        }
    }
}

const REFUSAL_LEN: usize = size_of::<GatewayRefusal>();

// Lengths tell the extensions of a cancel or replace apart.
const _: () = assert!(size_of::<ChangeIdCheck>() == 24 && REFUSAL_LEN == 92);

fn with_own_id(own: IdCheck) -> ChangeIdCheck {
    ChangeIdCheck { own, original: OrderId(0) }
}

/// Reads the result of a look-up, alone or as [`Resent`] where that is allowed.
fn checked<'a, C: FromBytes>(
    extension: &[u8],
    may_be_resent: bool,
    ids: impl Fn(C) -> ChangeIdCheck,
) -> Option<CommandExtension<'a>> {
    let (check, rest) = C::read_from_prefix(extension).ok()?;
    let possible_resend = !rest.is_empty();
    let valid = !possible_resend || may_be_resent && is_resend(rest);
    valid.then(|| CommandExtension::Checked { ids: ids(check), possible_resend })
}

impl<'a> EventExtension<'a> {
    /// Reads the extension of a message of this kind, if it has one.
    #[must_use]
    pub fn read(kind: u8, bytes: &'a [u8]) -> Option<Self> {
        let (_, extension) = split(kind, bytes)?;
        match EventKind::of(kind)? {
            EventKind::Rejected => OrderState::try_ref_from_bytes(extension).ok().map(Self::Order),
            EventKind::CancelRejected => RefusalText::try_ref_from_bytes(extension).ok().map(Self::Text),
            EventKind::StatusReported | EventKind::DoneReported => {
                is_resend(extension).then_some(Self::PossibleResend)
            }
            EventKind::StatusRejected => EndedOrder::ref_from_bytes(extension).ok().map(Self::Ended),
            EventKind::TransferRejected => AccountName::ref_from_bytes(extension).ok().map(Self::MovedTo),
            _ => ExecutionChange::try_ref_from_bytes(extension).ok().map(Self::Execution),
        }
    }
}

fn is_resend(extension: &[u8]) -> bool {
    PossibleResend::try_ref_from_bytes(extension).is_ok()
}

/// The length of the body of each kind that may have an extension, else 0. Kinds come in any order, so a branch for each would often be
/// mispredicted.
const BODY_LENS: [u16; 256] = {
    let mut lens = [0; 256];
    lens[CommandKind::NewOrder as usize] = size_of::<NewOrder>() as u16;
    lens[CommandKind::CancelOrder as usize] = size_of::<CancelOrder>() as u16;
    lens[CommandKind::ReplaceOrder as usize] = size_of::<ReplaceOrder>() as u16;
    lens[CommandKind::StatusRequest as usize] = size_of::<StatusRequest>() as u16;
    lens[CommandKind::OpenAccount as usize] = size_of::<OpenAccount>() as u16;
    lens[CommandKind::TransferMoney as usize] = size_of::<TransferMoney>() as u16;
    lens[CommandKind::ResolveHold as usize] = size_of::<ResolveHold>() as u16;
    lens[CommandKind::TransferLegs as usize] = size_of::<TransferLegs>() as u16;
    lens[CommandKind::SendMoney as usize] = size_of::<SendMoney>() as u16;
    lens[CommandKind::ResolveSent as usize] = size_of::<ResolveSent>() as u16;
    lens[EventKind::Rejected as usize] = size_of::<Rejected>() as u16;
    lens[EventKind::CancelRejected as usize] = size_of::<CancelRejected>() as u16;
    lens[EventKind::StatusReported as usize] = size_of::<StatusReported>() as u16;
    lens[EventKind::DoneReported as usize] = size_of::<DoneReported>() as u16;
    lens[EventKind::StatusRejected as usize] = size_of::<StatusRejected>() as u16;
    lens[EventKind::TransferRejected as usize] = size_of::<TransferRejected>() as u16;
    lens[EventKind::TradeBusted as usize] = size_of::<TradeBusted>() as u16;
    lens[EventKind::TradeCorrected as usize] = size_of::<TradeCorrected>() as u16;
    lens
};

/// The length of the extension that nearly all orders, cancels and replaces have, else 0. Any bytes of this length are valid.
const ID_CHECK_LENS: [u8; 256] = {
    let mut lens = [0; 256];
    lens[CommandKind::NewOrder as usize] = size_of::<IdCheck>() as u8;
    lens[CommandKind::CancelOrder as usize] = size_of::<ChangeIdCheck>() as u8;
    lens[CommandKind::ReplaceOrder as usize] = size_of::<ChangeIdCheck>() as u8;
    lens
};

/// Splits a message of this kind into body and extension; `None` if it has no extension or may not have one.
#[inline]
fn split(kind: u8, bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let length = usize::from(BODY_LENS[usize::from(kind)]);
    bytes.split_at_checked(length).filter(|(body, extension)| !body.is_empty() & !extension.is_empty())
}

/// Whether the extension, which is not empty, is the result of a look-up and nothing else.
#[inline]
fn is_id_check(kind: u8, extension: &[u8]) -> bool {
    extension.len() == usize::from(ID_CHECK_LENS[usize::from(kind)])
}

/// An order or a cancel with the result of a look-up, as most commands are: the short way to [`Command::read`].
#[inline(always)]
pub(crate) fn usual_request(kind: u8, bytes: &[u8]) -> Option<Command<'_>> {
    fn body<B: TryFromBytes + KnownLayout + Immutable, E>(bytes: &[u8]) -> Option<&B> {
        B::try_ref_from_bytes(bytes.get(..size_of::<B>())?)
            .ok()
            .filter(|_| bytes.len() == size_of::<B>() + size_of::<E>())
    }
    if kind == CommandKind::NewOrder as u8 {
        body::<_, IdCheck>(bytes).map(Command::NewOrder)
    } else if kind == CommandKind::CancelOrder as u8 {
        body::<_, ChangeIdCheck>(bytes).map(Command::CancelOrder)
    } else {
        None
    }
}

/// The body without a valid extension. With an invalid one all bytes are returned, and these are no valid
/// body.
#[inline]
pub(crate) fn body_of(kind: u8, bytes: &[u8]) -> &[u8] {
    match split(kind, bytes) {
        Some((body, extension)) if is_id_check(kind, extension) || has_valid_extension(kind, bytes) => body,
        _ => bytes,
    }
}

#[inline(never)]
fn has_valid_extension(kind: u8, bytes: &[u8]) -> bool {
    if kind < crate::prelude::FIRST_EVENT_KIND {
        CommandExtension::read(kind, bytes).is_some()
    } else {
        EventExtension::read(kind, bytes).is_some()
    }
}

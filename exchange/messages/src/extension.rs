//! Extensions: optional fixed-size data after the body of a command or event. Since rules version 2.
//!
//! They add fields without changing released layouts, so code that reads only the body keeps working. An
//! extension has no tag; the message's kind and length identify it.
//!
//! | body | extension |
//! |---|---|
//! | new order, cancel, replace | [`PossibleResend`] |
//! | cancel, replace | [`GatewayRefusal`] |
//! | new order (since version 3) | [`IdCheck`], optionally wrapped in [`Resent`] |
//! | cancel, replace (since version 3) | [`ChangeIdCheck`], optionally wrapped in [`Resent`] |
//! | status request (since version 3) | [`IdCheck`] |
//! | ledger request (since version 3) | [`LedgerIdCheck`] |
//! | order rejection | [`OrderState`] of the earlier order with the same client order id |
//! | cancel or replace rejection | [`RefusalText`] |
//! | order status | [`PossibleResend`] |
//! | status request rejection | [`EndedOrder`] |
//! | trade bust or correction | [`ExecutionChange`] |
//! | ledger rejection (since version 5) | the transit account of the cluster that the account moved to |

use crate::command::{
    CancelOrder, Command, CommandKind, NewOrder, OpenAccount, ReplaceOrder, ResolveHold, ResolveSent,
    SendMoney, StatusRequest, TransferLegs, TransferMoney,
};
use crate::event::{
    CancelRejected, DoneReported, EventKind, OrderStatus, RejectReason, Rejected, StatusRejected,
    StatusReported, TradeBusted, TradeCorrected, TransferRejected,
};
pub use crate::ledger::LedgerIdCheck;
use crate::{AccountName, Notional, OrderId, Qty, RefusalText};
use wire::event::EventBody;
use wire::{CommandBody, Outbound, Seq};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Marks a request that the client may already have sent under another sequence number (PossResend, FIX
/// 97=Y). On an order status event, marks the response to such a request.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum PossibleResend {
    /// The request may be a duplicate.
    Yes = 1,
}

/// Marks a cancel or replace that failed gateway validation. The engine reports the rejection, adding the
/// order's current state.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct GatewayRefusal {
    /// The reason.
    pub reason: RejectReason,
    /// Reserved; written as zero.
    pub reserved: [u8; 3],
    /// The reason as a text for the client.
    pub text: RefusalText,
}

/// The result of looking up a request's ClOrdID in the gateway's index. The engine relies on it to detect
/// duplicates of ids that it has evicted.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct IdCheck {
    /// The sequence number up to which the gateway's index was complete.
    pub checked: Seq,
    /// The order that the ClOrdID refers to, according to the log up to `checked`: either an order with that
    /// ClOrdID, or the target of a cancel or replace request with that ClOrdID. 0 if the id was unused.
    pub known: OrderId,
}

/// The gateway's lookup results (see [`IdCheck`]) for both the ClOrdID and the OrigClOrdID of a cancel or
/// replace.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct ChangeIdCheck {
    /// The lookup result for the request's own ClOrdID (FIX 11).
    pub own: IdCheck,
    /// The order that OrigClOrdID (FIX 41) referred to as of `own.checked`; 0 if none.
    pub original: OrderId,
}

/// An [`IdCheck`] or [`ChangeIdCheck`] of a request that the client may have sent before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoBytes, Immutable)]
#[repr(C, packed)]
pub struct Resent<C: Copy> {
    /// The result of the gateway's id lookup.
    pub check: C,
    /// The PossResend marker.
    pub possible_resend: PossibleResend,
}

/// Added to the rejection of a status request if the queried order has finished and the engine has evicted
/// its final state. The order id is all that can still be reported.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct EndedOrder {
    /// The order's numeric id.
    pub order: OrderId,
}

/// An order's fill progress and status.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct OrderState {
    /// Filled so far (FIX 14).
    pub cum: Qty,
    /// Still open (FIX 151); 0 if the order is over.
    pub leaves: Qty,
    /// The sum of price times quantity over the order's fills. Dividing by `cum` gives AvgPx (FIX 6).
    pub notional: Notional,
    /// The current status.
    pub status: OrderStatus,
    /// Reserved; written as zero.
    pub reserved: [u8; 7],
}

/// The kind of event that most recently reported an execution.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum LastReport {
    /// Unknown: the fill was reported under rules 1.
    Unknown = 0,
    /// The fill.
    Fill = 1,
    /// A trade correction.
    Correction = 2,
}

/// For one side of a busted or corrected trade, identifies the execution report being amended and gives the
/// order's current state.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct ExecutionChange {
    /// Number of the last event that reported this side of the trade (FIX 19); 0 if unknown.
    pub execution: Outbound,
    /// Whether the event `execution` was a fill or a correction.
    pub told_by: LastReport,
    /// Reserved; written as zero.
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
    const KIND: u8 = B::KIND;
}

impl<B: EventBody + Copy, E: IntoBytes + Immutable + Copy> EventBody for Extended<B, E> {
    const KIND: u8 = B::KIND;
}

/// The extension of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandExtension<'a> {
    /// The client may have sent the command before.
    PossibleResend,
    /// The request failed gateway validation.
    Refused(&'a GatewayRefusal),
    /// The gateway looked up the request's client order ids in its index.
    Checked {
        /// The lookup results. `original` is 0 if the request has no OrigClOrdID.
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
    /// The event responds to a PossResend request.
    PossibleResend,
    /// State of the earlier order with the same client order id.
    Order(&'a OrderState),
    /// The gateway's explanation of why it rejected the request.
    Text(&'a RefusalText),
    /// The execution report that a bust or correction amends, and the order's current state.
    Execution(&'a ExecutionChange),
    /// The queried order, which has finished and whose final state was evicted.
    Ended(&'a EndedOrder),
    /// The transit account of the cluster to which the debit account has moved.
    MovedTo(&'a AccountName),
}

impl<'a> CommandExtension<'a> {
    /// Whether the client may have sent the command before.
    #[must_use]
    pub fn is_possible_resend(&self) -> bool {
        matches!(self, Self::PossibleResend | Self::Checked { possible_resend: true, .. })
    }

    /// The results of the gateway's ClOrdID lookup, if it made one.
    #[must_use]
    pub fn ids(&self) -> Option<ChangeIdCheck> {
        match self {
            Self::Checked { ids, .. } => Some(*ids),
            Self::PossibleResend | Self::Refused(_) | Self::LedgerId(_) => None,
        }
    }

    /// Reads the command's extension, if any. The extension's length determines its type.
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
                REJECTION_LEN => GatewayRefusal::try_ref_from_bytes(extension).ok().map(Self::Refused),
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

const REJECTION_LEN: usize = size_of::<GatewayRefusal>();

// An extension has no type tag and is recognised by its length, so the extensions that a cancel or replace
// can carry must all differ in length.
const _: () = assert!(size_of::<ChangeIdCheck>() == 24 && REJECTION_LEN == 92);

fn with_own_id(own: IdCheck) -> ChangeIdCheck {
    ChangeIdCheck { own, original: OrderId(0) }
}

/// Decodes an id lookup result. If `may_be_resent` is set, also accepts the [`Resent`] form.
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

/// Body length by kind byte, or 0 if the kind cannot have an extension. Kinds arrive in arbitrary order, so a
/// table avoids the branch mispredictions of a `match`.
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

/// The length of the id-check extension that nearly all orders, cancels and replaces carry, by kind byte; 0
/// for other kinds. Every bit pattern is valid, so checking the length is enough.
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

/// Whether `extension` holds only the result of the gateway's ClOrdID lookup, without the PossResend marker.
/// `extension` must not be empty.
#[inline]
fn is_id_check(kind: u8, extension: &[u8]) -> bool {
    extension.len() == usize::from(ID_CHECK_LENS[usize::from(kind)])
}

/// The fast path for [`Command::read`]. Decodes the most common commands: a new order or cancel whose body is
/// followed only by the result of the gateway's ClOrdID lookup. Returns `None` for anything else.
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

/// Strips a valid extension and returns the body. An invalid extension is left in place, so that the body
/// fails its length check.
#[inline]
pub(crate) fn body_of(kind: u8, bytes: &[u8]) -> &[u8] {
    match split(kind, bytes) {
        Some((body, extension)) if is_id_check(kind, extension) || has_valid_extension(kind, bytes) => body,
        _ => bytes,
    }
}

#[inline(never)]
fn has_valid_extension(kind: u8, bytes: &[u8]) -> bool {
    if kind < wire::prelude::FIRST_EVENT_KIND {
        CommandExtension::read(kind, bytes).is_some()
    } else {
        EventExtension::read(kind, bytes).is_some()
    }
}

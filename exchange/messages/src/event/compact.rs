//! Compact events, which pack consecutive transfers of a batch under one header, event number and checksum.
//! Since rules version 6.
//!
//! A batch opts in with [`CompactEvents`](crate::batch::CompactEvents). [`data`](super::ExchangeEvent::data) deliberately rejects
//! their kind, so an unprepared reader fails instead of silently missing transfers.
//! [`try_for_each_part`](super::ExchangeEvent::try_for_each_part) expands a compact event into ordinary `MoneyTransferred` events.

use super::MoneyTransferred;
use crate::batch::{self, MAX_OPERATIONS, MAX_OPERATIONS_LEN, Step};
use crate::terms::TransferMode;
use crate::{AccountId, AttachmentKind, ClOrdId, CurrencyId, EventKind, Money};
use wire::attachment::{HEAD_LEN, TRAILER_LEN};
use wire::event::{EVENT_HEADER_LEN, EventHeader, EventMetadata};
use wire::prelude::ATTACHED_VERSION;
use wire::{Attachments, Event, MAX_FRAME_LEN, MAX_MESSAGE_LEN, Nanos, prelude};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The kind of a compact event.
pub const KIND: u8 = 0xE0;
/// The maximum number of bytes that one transfer adds to a compact event.
pub const MAX_TRANSFER_LEN: usize = size_of::<Head>() + size_of::<[i128; 4]>() + REFERENCE_LEN;

const REFERENCE_LEN: usize = 16;
/// The offset of the first transfer, after the event header, the batch token and the attachment header.
const TRANSFERS_AT: usize = EVENT_HEADER_LEN + size_of::<u64>() + HEAD_LEN;
const _: () = {
    let transfers = MAX_OPERATIONS_LEN / (batch::OPERATION_HEAD_LEN + size_of::<batch::Transfer>());
    assert!(TRANSFERS_AT + transfers * MAX_TRANSFER_LEN + TRAILER_LEN <= MAX_MESSAGE_LEN);
};

/// Flags in the first byte of each transfer record in a compact event. That byte also holds
/// [`Step::OWN_CREDIT`]. `WIDE` means that amounts have 128 bits instead of 64; `HAS_REFERENCE` means that a
/// reference follows the amounts.
const WIDE: u8 = 0x40;
const HAS_REFERENCE: u8 = 0x80;

/// The fixed-size prefix of each transfer record.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Head {
    flags: u8,
    number: u8,
    currency: CurrencyId,
    code: u16,
    debit: AccountId,
    credit: AccountId,
    fingerprint: u64,
    id: ClOrdId,
}

#[inline]
fn transfer_len(flags: u8) -> usize {
    let amounts = if flags & WIDE == 0 { size_of::<[i64; 4]>() } else { size_of::<[i128; 4]>() };
    size_of::<Head>() + amounts + if flags & HAS_REFERENCE == 0 { 0 } else { REFERENCE_LEN }
}

/// The transfers of a compact event, checked and read in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactTransfers<'a> {
    token: u64,
    count: u8,
    bytes: &'a [u8],
}

impl<'a> CompactTransfers<'a> {
    pub(super) fn read(body: &[u8], attachments: Attachments<'a>) -> Option<Self> {
        let (token, bytes) = (u64::read_from_bytes(body).ok()?, attachments.get(AttachmentKind::Transfers)?);
        let (mut rest, mut count) = (bytes, 0);
        while let Some(&flags) = rest.first() {
            if flags & !(Step::OWN_CREDIT | WIDE | HAS_REFERENCE) != 0 {
                return None;
            }
            (rest, count) = (rest.get(transfer_len(flags)..)?, count + 1);
        }
        (1..=MAX_OPERATIONS).contains(&count).then_some(Self { token, count: count as u8, bytes })
    }

    /// The number of transfers, which is at least one.
    #[must_use]
    pub const fn count(self) -> u8 {
        self.count
    }

    #[inline]
    fn records(self) -> impl Iterator<Item = (&'a Head, &'a [u8])> {
        let mut rest = self.bytes;
        std::iter::from_fn(move || {
            let (record, after) = rest.split_at_checked(transfer_len(*rest.first()?))?;
            rest = after;
            Head::ref_from_prefix(record).ok()
        })
    }

    /// Iterates over the transfers' ids.
    #[inline]
    pub fn ids(self) -> impl Iterator<Item = ClOrdId> {
        self.records().map(|(head, _)| head.id)
    }

    /// Decodes each transfer into the body and `Step` attachment that it would have as a standalone event.
    #[inline]
    pub fn iter(self) -> impl Iterator<Item = (MoneyTransferred, Step)> {
        self.records().map(move |(head, rest)| {
            const CHECKED: &str = "the flags give the length of the record";
            let Head { flags, number, currency, code, debit, credit, fingerprint, id } = *head;
            let (amounts, reference) = if flags & WIDE == 0 {
                let (amounts, rest) = <[i64; 4]>::read_from_prefix(rest).expect(CHECKED);
                (amounts.map(i128::from), rest)
            } else {
                <[i128; 4]>::read_from_prefix(rest).expect(CHECKED)
            };
            let [amount, debit_available, debit_withheld, credit_available] = amounts.map(Money);
            let body = MoneyTransferred {
                id,
                debit,
                credit,
                currency,
                code,
                mode: TransferMode::Immediate,
                reserved: [0; 3],
                amount,
                debit_available,
                debit_withheld,
                credit_available,
                expires: Nanos(0),
                reference: reference.try_into().unwrap_or_default(),
            };
            let flags = Step::USES_ID | flags & Step::OWN_CREDIT;
            (body, Step { fingerprint, token: self.token, number, flags, back: 0 })
        })
    }

    /// Calls `handle` with one `MoneyTransferred` event per transfer, each with the compact event's `header`.
    #[inline]
    pub(super) fn try_for_each_event<E>(
        self,
        header: &EventHeader,
        mut handle: impl FnMut(&Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut buffer = [0; MAX_FRAME_LEN];
        self.iter().zip((0..self.count).rev()).try_for_each(|((body, step), remaining)| {
            handle(&write_part(&mut buffer, *header, &body, step, remaining))
        })
    }
}

fn write_part<'b>(
    to: &'b mut [u8; MAX_FRAME_LEN],
    mut header: EventHeader,
    body: &MoneyTransferred,
    step: Step,
    remaining: u8,
) -> Event<'b> {
    const BODY_END: usize = EVENT_HEADER_LEN + size_of::<MoneyTransferred>();
    header.kind = EventKind::MoneyTransferred as u8;
    header.set_remaining_parts(remaining);
    to[..EVENT_HEADER_LEN].copy_from_slice(header.as_bytes());
    to[EVENT_HEADER_LEN..BODY_END].copy_from_slice(body.as_bytes());
    let length = wire::SingleAttachment::new(step).attachments().append_to(to, BODY_END);
    prelude::seal(&mut to[..length]);
    Event::read_verified(&to[..length]).expect("it was just written")
}

/// Starts an empty compact event for the batch identified by `token`. The event is not valid until the first
/// [`append`].
#[inline]
pub fn begin(to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata, token: u64) {
    wire::event::write_header::<MoneyTransferred>(to, metadata);
    let (header, rest) = EventHeader::mut_from_prefix(to).expect("a frame is longer than a header");
    (header.kind, header.version) = (KIND, ATTACHED_VERSION);
    header.length = (TRANSFERS_AT + TRAILER_LEN) as u16;
    rest[..size_of::<u64>()].copy_from_slice(&token.to_le_bytes());
    rest[size_of::<u64>()] = AttachmentKind::Transfers as u8;
}

/// Appends a transfer to the compact event at the start of `event` and returns the new length. The transfer
/// must belong to the batch that the event was started for, and be neither a hold nor one of several
/// atomically linked operations.
///
/// # Panics
/// If `event` has no space for [`MAX_TRANSFER_LEN`] more bytes.
#[inline]
pub fn append(event: &mut [u8], body: &MoneyTransferred, step: Step) -> usize {
    debug_assert!(body.mode == TransferMode::Immediate && step.has(Step::USES_ID) && { step.back } == 0);
    let MoneyTransferred { id, debit, credit, currency, code, reference, .. } = *body;
    let amounts =
        [body.amount, body.debit_available, body.debit_withheld, body.credit_available].map(|it| it.0);
    let narrow = amounts.map(|amount| amount as i64);
    let is_wide = amounts.iter().any(|amount| i64::try_from(*amount).is_err());
    let has_reference = u128::from_le_bytes(reference) != 0;
    let flags = step.flags & Step::OWN_CREDIT
        | if is_wide { WIDE } else { 0 }
        | if has_reference { HAS_REFERENCE } else { 0 };
    let head =
        Head { flags, number: step.number, currency, code, debit, credit, fingerprint: step.fingerprint, id };

    let (header, _) = EventHeader::mut_from_prefix(event).expect("it has begun");
    let at = usize::from(header.length) - TRAILER_LEN;
    let end = at + transfer_len(flags);
    header.length = (end + TRAILER_LEN) as u16; // asserted above for a whole batch
    let (head_bytes, rest) = event[at..end].split_at_mut(size_of::<Head>());
    head_bytes.copy_from_slice(head.as_bytes());
    if is_wide {
        rest[..size_of_val(&amounts)].copy_from_slice(amounts.as_bytes());
    } else {
        rest[..size_of_val(&narrow)].copy_from_slice(narrow.as_bytes());
    }
    if has_reference {
        event[end - REFERENCE_LEN..end].copy_from_slice(&reference);
    }
    let transfers_len = (end - TRANSFERS_AT) as u16;
    event[TRANSFERS_AT - size_of::<u16>()..TRANSFERS_AT].copy_from_slice(&transfers_len.to_le_bytes());
    event[end..end + TRAILER_LEN].copy_from_slice(&(transfers_len + HEAD_LEN as u16).to_le_bytes());
    end + TRAILER_LEN
}

//! The events that only contracts have. [`EventData`](crate::EventData) cannot grow, so they have a table of their own.
//!
//! A program that ignored these events would compute wrong balances, so their kinds are not marked as [safe to
//! skip](Event::is_skippable). Followers of release 0.5.0 and earlier do not know these kinds, and therefore stop
//! with an error when the first contract is listed.

use super::Contract;
use crate::bodies::bodies;
use crate::event::{EventMetadata, write_header_of};
use crate::operators::OperatorAction;
use crate::{AccountId, Event, FrameError, InstrumentId, MAX_FRAME_LEN, Money, Price, event};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The fixed-layout body of a [`ContractEvent`].
pub trait ContractEventBody: IntoBytes + Immutable {
    /// The kind byte that identifies this body type on the wire.
    const KIND: ContractEventKind;
}

bodies! {
    /// The kind byte of a [`ContractEvent`].
    #[non_exhaustive]
    kinds ContractEventKind;
    /// The body of an event about a contract, read in place.
    #[non_exhaustive]
    views ContractEvent;
    carried by ContractEventBody;

    /// A contract was listed, its expiry or state has changed, or a slice of its settlement has ended.
    0xE1 ContractChanged {
        /// The contract's id.
        instrument: InstrumentId,
        /// Its terms and state now.
        contract: Contract,
        /// The money in its pool.
        pool: Money,
        /// The operator who issued the command, or `exchange` for a step that the engine takes by itself.
        act: OperatorAction,
    }

    /// One account's position was closed at the contract's final price, and paid from the contract's pool. The event
    /// is addressed to the session that last traded the position, unless that session has since been reassigned to
    /// another participant. Drop-copy sessions get it in either case. For a ledger account, the event also carries
    /// the account's new [balances](crate::market::Balances).
    0xE2 PositionSettled {
        /// The account.
        account: AccountId,
        /// The contract.
        instrument: InstrumentId,
        /// The size that the position had.
        size: i64,
        /// The final price.
        price: Price,
        /// What the pool paid to the account.
        paid: Money,
        /// The result of the settled quantity.
        realized: Money,
        /// The contract's pool after the payment.
        pool: Money,
    }
}

impl<'a> Event<'a> {
    /// The body, if this is a valid event about a contract.
    #[inline]
    #[must_use]
    pub fn contract(&self) -> Option<ContractEvent<'a>> {
        let kind = ContractEventKind::of(self.header().kind)?;
        ContractEvent::read(kind as u8, self.parts().0).ok()
    }
}

/// Writes an event into `to` and returns its length, like [`event::write`].
pub fn write_event<B: ContractEventBody>(
    to: &mut [u8; MAX_FRAME_LEN],
    metadata: EventMetadata,
    body: &B,
) -> usize {
    let length = write_header_of::<B>(B::KIND as u8, to, metadata);
    to[event::EVENT_HEADER_LEN..length].copy_from_slice(body.as_bytes());
    length
}

//! The events that only contracts have. [`EventData`](crate::EventData) cannot grow, so they have a table of their own.
//!
//! They move money, so they are not [safe to skip](Event::is_skippable): a released follower stops at the first of them,
//! instead of computing wrong balances.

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

    /// A position was closed at the final price. The event goes to the session that last traded the position, if that
    /// still belongs to the account's owner, and to the drop copies. An account that was opened by name has its
    /// [balances](crate::market::Balances) attached.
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

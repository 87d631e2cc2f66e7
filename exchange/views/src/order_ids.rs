//! Client order ids that do not fit in a 20-byte ClOrdID. An order stores only the hash of such an id, so the
//! full strings are kept in a separate history log.

use crate::history::{LogKey, Record};
use crate::idempotency::text_of;
use crate::state::ExchangeState;
use exchange_messages::event::OrderView;
use exchange_messages::strings::{AttachedStrings, MAX_ID_LEN};
use exchange_messages::{ClOrdId, OrderId};
use wire::{Event, Nanos};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// An id, padded with zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(transparent)]
pub struct LongId([u8; MAX_ID_LEN]);

impl LongId {
    /// Pads an id, or truncates one that is too long.
    pub fn new(id: &str) -> Self {
        Self(std::array::from_fn(|at| id.as_bytes().get(at).copied().unwrap_or(0)))
    }

    /// The id without its padding.
    pub fn bytes(&self) -> &[u8] {
        self.0.split(|byte| *byte == 0).next().unwrap_or_default()
    }
}

/// The long client order id with which an order was entered. These records are sorted by order id.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct EnteredId {
    pub(crate) at: Nanos,
    order: OrderId,
    string: LongId,
}

impl Record for EnteredId {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl ExchangeState {
    /// Stores the long client order id attached to an order's acceptance event, if there is one.
    pub(crate) fn record_client_order_id(&mut self, event: &Event<'_>, order: &OrderView) {
        let string = event.attachments().attached_string(order.cl_ord_id);
        let Some(string) = string.filter(|_| !self.traders.is_empty()) else { return };
        self.hashed_keys.remember(order.cl_ord_id, string);
        let record =
            EnteredId { at: event.header().timestamp, order: order.order, string: LongId::new(string) };
        self.history.push(LogKey::OrderIds, &record);
    }

    /// The client order id with which an order was entered. If the full string is unavailable, returns the
    /// ClOrdID `key`, which also identifies the order.
    pub fn client_order_id(&self, order: OrderId, key: ClOrdId) -> String {
        let stored = || {
            let log = key.is_hashed().then(|| self.history.log::<EnteredId>(LogKey::OrderIds))?;
            let found = log
                .get(log.skip_removed(log.partition_point(&|entered| { entered.order } >= order).ok()?))
                .ok()??;
            let string = found.string.bytes();
            (ClOrdId::key_of(string) == Ok(key)).then(|| String::from_utf8_lossy(string).into_owned())
        };
        self.hashed_keys.get(key).or_else(stored).unwrap_or_else(|| text_of(key))
    }
}

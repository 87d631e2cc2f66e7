//! Id expiry at the end of a trading day. Client order ids expire unless their order is still open. Ledger
//! ids never expire.

use crate::hash::IdKind;
use std::sync::Arc;
use wire::Seq;

/// The orders that were open when the last trading day ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OpenOrders(Vec<Seq>);

impl OpenOrders {
    pub(crate) fn new(mut orders: Vec<Seq>) -> Self {
        orders.sort_unstable();
        Self(orders)
    }

    pub(crate) fn contains(&self, order: Seq) -> bool {
        self.0.binary_search(&order).is_ok()
    }

    pub(crate) fn numbers(&self) -> &[Seq] {
        &self.0
    }
}

/// Determines when the ids in an in-memory table or a file expire. All ids in one table or file have the same
/// age.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Age {
    /// Client order ids from the current trading day. All are live.
    Present,
    /// Client order ids from earlier days. Only those that belong to [`OpenOrders`] are live.
    Former,
    /// Client order ids from earlier days, after a merge has dropped the expired ones. All are live.
    Reduced,
    /// Ledger ids, which never expire.
    Lasting,
}

impl Age {
    /// The age of a new id.
    pub(crate) fn of_new(kind: IdKind) -> Self {
        match kind {
            IdKind::Order => Self::Present,
            IdKind::Ledger => Self::Lasting,
        }
    }

    #[inline]
    pub(crate) fn kind(self) -> IdKind {
        if self == Self::Lasting { IdKind::Ledger } else { IdKind::Order }
    }

    /// The age after the end of a trading day.
    pub(crate) fn after_day(self) -> Self {
        if self == Self::Lasting { self } else { Self::Former }
    }

    /// Whether an id of this age that belongs to `order` is still live.
    pub(crate) fn counts(self, order: Seq, open: &OpenOrders) -> bool {
        self != Self::Former || open.contains(order)
    }
}

/// An in-memory table or a file of ids, tagged with the `Age` that determines when those ids expire.
pub(crate) struct Aged<T> {
    pub(crate) ids: Arc<T>,
    pub(crate) age: Age,
}

impl<T> Clone for Aged<T> {
    fn clone(&self) -> Self {
        Self { ids: Arc::clone(&self.ids), age: self.age }
    }
}

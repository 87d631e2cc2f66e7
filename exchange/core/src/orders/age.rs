//! Rejects orders that have waited too long on their way to the log. Since rules version 10.
//!
//! A request's [age](wire::FrameHeader::age) and the limit are both in the log, so all replicas agree. A
//! request above the limit takes the general path, where the session and the ClOrdID are checked first: the
//! retry of an order that did execute must still get that order's state. Whatever lowers risk executes at any
//! age.

use exchange_messages::terms::{Side, Terms};
use wire::Nanos;

/// The limit on an order's age until the log sets one.
pub(crate) const UNLIMITED: Nanos = Nanos(u64::MAX);

/// Whether a replace could make an order trade more than before: it raises the quantity, moves the limit
/// towards the other side, or changes when the order starts or ends.
pub(crate) fn adds_risk(old: &Terms, new: &Terms) -> bool {
    let is_more_aggressive = match old.side {
        Side::Buy => ({ new.price }) > { old.price },
        Side::Sell => ({ new.price }) < { old.price },
    };
    let lifetime = |terms: &Terms| (terms.stop_price, terms.time_in_force, terms.expire);
    is_more_aggressive || { new.qty } > { old.qty } || lifetime(new) != lifetime(old)
}

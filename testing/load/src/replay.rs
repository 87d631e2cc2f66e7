//! Maps the messages of a recording to requests, so that our own orders repeat what happened to the recorded ones.
//!
//! | recorded | sent |
//! |---|---|
//! | 1 new order | a day limit order over the session that owns the order |
//! | 2 partial cancel | a replace to the smaller whole quantity, which keeps priority |
//! | 3 deletion | a cancel |
//! | 4 execution | an immediate limit order for that size at that price on the other side, over another session |
//! | 5, 6, 7 | nothing |
//!
//! The book differs more and more from the recorded one, which did not begin empty. So an order can be filled or rejected here
//! that was cancelled there. Messages about orders that have ended here are skipped and counted.

use super::lobster::{EventKind, RecordedEvent};
use super::messages::{Action, Request, RequestId};
use super::orders::{Orders, Outcome};
use exchange_messages::terms::{OrderType, Side, TimeInForce};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::fmt;

/// Messages of the recording that were not sent, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SkippedMessages {
    /// Messages read.
    pub read: u64,
    /// Executions of hidden orders, auctions and halts.
    pub not_for_the_book: u64,
    /// Cancels of orders that rested before the sample began.
    pub unknown_before_sample: u64,
    /// Cancels of orders that have already ended here.
    pub ended_before: u64,
    /// Partial cancels to no more than the quantity that is already filled here.
    pub filled_beyond: u64,
    /// New orders whose number is in use.
    pub number_in_use: u64,
    /// Messages of a session whose connection was lost.
    pub session_lost: u64,
}

impl SkippedMessages {
    /// The number of all skipped messages.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.not_for_the_book
            + self.unknown_before_sample
            + self.ended_before
            + self.filled_beyond
            + self.number_in_use
            + self.session_lost
    }
}

impl fmt::Display for SkippedMessages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} messages read, {} sent; skipped: {} hidden executions, auctions and halts, {} cancels of orders from \
             before the sample, {} of orders that had ended, {} below what was filled, {} numbers in use, {} of lost \
             sessions",
            self.read,
            self.read - self.total(),
            self.not_for_the_book,
            self.unknown_before_sample,
            self.ended_before,
            self.filled_beyond,
            self.number_in_use,
            self.session_lost
        )
    }
}

/// A recorded order that was sent.
#[derive(Clone, Copy, Debug)]
struct ReplayedOrder {
    request: RequestId,
    side: Side,
    price: i64,
    /// The whole quantity (FIX 38) after the partial cancels so far.
    qty: u64,
}

/// The mapping, and the state of each recorded order.
#[derive(Clone, Debug)]
pub struct RequestMapper {
    sessions: u16,
    sent: HashMap<u64, ReplayedOrder, FxBuildHasher>,
    skipped: SkippedMessages,
}

impl RequestMapper {
    /// A mapping to this number of sessions.
    ///
    /// # Panics
    /// If there are fewer than two: an execution needs another session than the order's owner.
    #[must_use]
    pub fn new(sessions: u16) -> Self {
        assert!(sessions >= 2, "executions come from another session than the one that owns the order");
        Self { sessions, sent: HashMap::default(), skipped: SkippedMessages::default() }
    }

    /// The skipped messages so far.
    #[must_use]
    pub fn skipped(&self) -> &SkippedMessages {
        &self.skipped
    }

    /// The session that sends all requests about a recorded order except executions.
    #[must_use]
    pub fn owner(&self, order: u64) -> u16 {
        // Fibonacci hashing, since recorded numbers have a regular stride. The upper half is well mixed.
        let mixed = order.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
        (mixed % u64::from(self.sessions)) as u16
    }

    /// The session that sends the request of an event.
    #[must_use]
    pub fn session_of(&self, event: &RecordedEvent) -> u16 {
        let owner = self.owner(event.order);
        if event.kind == EventKind::Execution { (owner + 1) % self.sessions } else { owner }
    }

    /// Counts an event whose session has lost its connection.
    pub fn skip_lost_session(&mut self) {
        self.skipped.read += 1;
        self.skipped.session_lost += 1;
    }

    /// The request for an event, or `None` if the event is skipped. The request must be sent next, and reported by
    /// [`RequestMapper::was_sent`].
    pub fn map(&mut self, event: &RecordedEvent, orders: &Orders) -> Option<Request> {
        self.skipped.read += 1;
        match event.kind {
            EventKind::New => self.new_order(event),
            EventKind::Reduce => self.reduce(event, orders),
            EventKind::Delete => self.delete(event, orders),
            EventKind::Execution => Some(Request {
                session: self.session_of(event),
                instrument: 0,
                action: Action::New {
                    order_type: OrderType::Limit,
                    time_in_force: TimeInForce::ImmediateOrCancel,
                },
                side: event.side.opposite(),
                price: event.price,
                qty: event.size,
            }),
            EventKind::HiddenExecution | EventKind::Cross | EventKind::Halt => {
                self.skipped.not_for_the_book += 1;
                None
            }
        }
    }

    /// The request of this event was sent under this number.
    pub fn was_sent(&mut self, event: &RecordedEvent, request: RequestId) {
        if event.kind == EventKind::New {
            let sent = ReplayedOrder { request, side: event.side, price: event.price, qty: event.size };
            self.sent.insert(event.order, sent);
        }
    }

    fn new_order(&mut self, event: &RecordedEvent) -> Option<Request> {
        if self.sent.contains_key(&event.order) {
            self.skipped.number_in_use += 1;
            return None;
        }
        Some(Request {
            session: self.owner(event.order),
            instrument: 0,
            action: Action::New { order_type: OrderType::Limit, time_in_force: TimeInForce::Day },
            side: event.side,
            price: event.price,
            qty: event.size,
        })
    }

    /// Whether the order has ended, by our own reports.
    fn has_ended(sent: &ReplayedOrder, orders: &Orders) -> bool {
        !matches!(
            orders.status(sent.request).0,
            Outcome::Unanswered | Outcome::Accepted | Outcome::PartiallyFilled
        )
    }

    fn change(&self, event: &RecordedEvent, sent: &ReplayedOrder, action: Action) -> Request {
        Request {
            session: self.owner(event.order),
            instrument: 0,
            action,
            side: sent.side,
            price: sent.price,
            qty: sent.qty,
        }
    }

    fn reduce(&mut self, event: &RecordedEvent, orders: &Orders) -> Option<Request> {
        let Some(sent) = self.sent.get_mut(&event.order) else {
            self.skipped.unknown_before_sample += 1;
            return None;
        };
        // The recorded order was reduced, also if ours has ended.
        sent.qty = sent.qty.saturating_sub(event.size);
        let sent = *sent;
        if Self::has_ended(&sent, orders) {
            self.skipped.ended_before += 1;
            return None;
        }
        if sent.qty <= orders.status(sent.request).1 {
            self.skipped.filled_beyond += 1;
            return None;
        }
        Some(self.change(event, &sent, Action::Replace(sent.request)))
    }

    fn delete(&mut self, event: &RecordedEvent, orders: &Orders) -> Option<Request> {
        let Some(sent) = self.sent.remove(&event.order) else {
            self.skipped.unknown_before_sample += 1;
            return None;
        };
        if Self::has_ended(&sent, orders) {
            self.skipped.ended_before += 1;
            return None;
        }
        Some(self.change(event, &sent, Action::Cancel(sent.request)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lobster;
    use crate::messages::{ClientOrderIds, ExchangeReport};
    use launcher::Instrument;
    use wire::Nanos;

    struct Fixture {
        replay: RequestMapper,
        orders: Orders,
        now: u64,
    }

    impl Fixture {
        fn new() -> Self {
            let amazon = Instrument {
                symbol: "AMZN".into(),
                price_decimals: 4,
                tick: 100,
                qty_decimals: 0,
                lot: 1,
                start_price: None,
            };
            Self {
                replay: RequestMapper::new(3),
                orders: Orders::new(ClientOrderIds::new(Nanos(0)), vec![amazon], 3),
                now: 0,
            }
        }

        fn replay_line(&mut self, line: &str) -> Option<(Request, RequestId)> {
            let event = lobster::parse(line.as_bytes()).unwrap();
            let request = self.replay.map(&event, &self.orders)?;
            self.now += 1;
            let (id, _) = self.orders.send(Nanos(self.now), request);
            self.replay.was_sent(&event, id);
            Some((request, id))
        }

        fn report(&mut self, session: u16, id: RequestId, exec_type: u8, last: u64, cum: u64, leaves: u64) {
            self.now += 1;
            let (cl_ord_id, exec_id) = (self.orders.cl_ord_id(id), self.now.to_string());
            let report = ExchangeReport {
                cl_ord_id: cl_ord_id.as_bytes(),
                exec_id: exec_id.as_bytes(),
                exec_type,
                last_qty: Some(last),
                last_px: b"100",
                cum_qty: Some(cum),
                leaves_qty: Some(leaves),
                ..ExchangeReport::default()
            };
            self.orders.handle_execution(Nanos(self.now), session, &report);
        }
    }

    const NEW: &str = "1,1,77,100,1000000,1";

    #[test]
    fn an_order_its_reduction_and_its_deletion_use_the_same_session() {
        let mut fixture = Fixture::new();
        let (new, id) = fixture.replay_line(NEW).unwrap();
        assert_eq!((new.side, new.price, new.qty), (Side::Buy, 1_000_000, 100));
        fixture.report(new.session, id, b'0', 0, 0, 100);
        let (reduced, _) = fixture.replay_line("2,2,77,30,1000000,1").unwrap();
        assert_eq!((reduced.action, reduced.qty, reduced.session), (Action::Replace(id), 70, new.session));
        let (again, _) = fixture.replay_line("2,2,77,20,1000000,1").unwrap();
        assert_eq!((again.action, again.qty), (Action::Replace(id), 50));
        let (cancel, _) = fixture.replay_line("3,3,77,50,1000000,1").unwrap();
        assert_eq!((cancel.action, cancel.session), (Action::Cancel(id), new.session));
        assert_eq!(fixture.replay.skipped().total(), 0);
    }

    #[test]
    fn an_execution_becomes_an_immediate_order_on_the_other_side_over_another_session() {
        let mut fixture = Fixture::new();
        let (new, _) = fixture.replay_line(NEW).unwrap();
        for order in [77, 5] {
            let (taker, _) = fixture.replay_line(&format!("2,4,{order},40,1000000,1")).unwrap();
            assert_eq!((taker.side, taker.price, taker.qty), (Side::Sell, 1_000_000, 40));
            assert!(taker.action.is_immediate());
            assert_ne!(taker.session, fixture.replay.owner(order));
        }
        assert_eq!(new.session, fixture.replay.owner(77));
    }

    #[test]
    fn messages_about_orders_that_have_ended_or_are_filled_are_skipped_and_counted() {
        let mut fixture = Fixture::new();
        let (new, id) = fixture.replay_line(NEW).unwrap();
        fixture.report(new.session, id, b'0', 0, 0, 100);
        fixture.report(new.session, id, b'F', 60, 60, 40);
        assert!(fixture.replay_line("2,2,77,40,1000000,1").is_none());
        assert_eq!(fixture.replay.skipped().filled_beyond, 1);
        fixture.report(new.session, id, b'F', 40, 100, 0);
        assert!(fixture.replay_line("2,2,77,1,1000000,1").is_none());
        assert!(fixture.replay_line("3,3,77,59,1000000,1").is_none());
        assert_eq!(fixture.replay.skipped().ended_before, 2);
        assert_eq!(fixture.orders.counters().sent.total(), 1);
    }

    #[test]
    fn cancels_from_before_the_sample_hidden_executions_and_halts_are_skipped_and_counted() {
        let mut fixture = Fixture::new();
        for line in ["1,3,9,10,1000000,1", "1,2,9,10,1000000,1", "1,5,0,1,1000050,1", "1,7,0,0,-1,-1"] {
            assert!(fixture.replay_line(line).is_none());
        }
        fixture.replay_line(NEW).unwrap();
        assert!(fixture.replay_line(NEW).is_none());
        let expected = SkippedMessages {
            read: 6,
            not_for_the_book: 2,
            unknown_before_sample: 2,
            number_in_use: 1,
            ..SkippedMessages::default()
        };
        assert_eq!(*fixture.replay.skipped(), expected);
    }

    #[test]
    fn recorded_orders_are_spread_over_all_sessions() {
        let replay = RequestMapper::new(4);
        let mut counts = [0; 4];
        for order in (0..4_000).map(|n| n * 8 + 3) {
            counts[usize::from(replay.owner(order))] += 1;
        }
        assert!(counts.iter().all(|n| *n > 700), "{counts:?}");
    }
}

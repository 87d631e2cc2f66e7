//! An engine with some clients, and both views of its events.

#![allow(dead_code, unreachable_pub)]

use exchange_messages::command::NewOrder;
use exchange_messages::terms::Side;
use orders::{Books, Fault, Inconsistent, Limits, OrderManager, Outcome, Touched};
use test_exchange::support::{self, ACME, ALICE, BOB, TestVenue, order};
use wire::Event;
use wire::command::CommandBody;
use wire::event::{self, PublishingEngine};

pub const LIMITS: Limits =
    Limits { open_orders: 8, done_orders: 8, executions: 8, levels: 8, instruments: 2, sessions: 4 };

/// An engine, and both views of its events.
pub struct Views {
    pub venue: TestVenue,
    pub applied: u64,
    pub orders: OrderManager,
    pub books: Books,
}

impl Views {
    pub fn new(limits: &Limits) -> Self {
        let mut views = Self {
            venue: TestVenue::blank(support::LIMITS),
            applied: 0,
            orders: OrderManager::new(limits),
            books: Books::new(limits),
        };
        views.execute(&wire::command::RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
        views.execute(&support::define(ACME, b"ACME"));
        views.execute(&support::logon(ALICE));
        views.execute(&support::logon(BOB));
        views
    }

    /// Executes a command and returns its events. The views have not applied them yet.
    pub fn events_of<B: CommandBody>(&mut self, command: &B) -> Vec<Vec<u8>> {
        self.venue.send(command);
        let spoken = |bytes: &[u8]| {
            let mut bytes = bytes.to_vec();
            event::set_publisher(&mut bytes, PublishingEngine::default());
            bytes
        };
        self.venue.replica.events().map(spoken).collect()
    }

    pub fn take(&mut self, bytes: &[u8]) -> Outcome {
        let event = Event::read(bytes).expect("whole");
        let outcome = self.orders.apply(&event).expect("consistent with earlier events");
        self.books.apply(&event).expect("consistent with earlier events");
        self.applied += 1;
        outcome
    }

    pub fn execute<B: CommandBody>(&mut self, command: &B) -> Vec<Outcome> {
        self.events_of(command).iter().map(|bytes| self.take(bytes)).collect()
    }

    /// Executes a command, and returns what each of its events changed in the books.
    pub fn execute_observed<B: CommandBody>(&mut self, command: &B) -> Vec<Touched> {
        let events = self.events_of(command);
        let applied = events.iter().map(|bytes| {
            let event = Event::read(bytes).expect("whole");
            self.orders.apply(&event).expect("consistent with earlier events");
            self.applied += 1;
            self.books.apply(&event).expect("consistent with earlier events")
        });
        applied.collect()
    }

    /// Asserts that both views reject the event with this fault.
    pub fn expect_fault(&mut self, bytes: &[u8], fault: Fault) {
        self.expect_orders_fault(bytes, fault);
        let event = Event::read(bytes).expect("whole");
        let outbound = event.header().outbound;
        assert_eq!(self.books.apply(&event), Err(Inconsistent { outbound, fault }));
    }

    /// Asserts that the order manager rejects the event with this fault.
    pub fn expect_orders_fault(&mut self, bytes: &[u8], fault: Fault) {
        let event = Event::read(bytes).expect("whole");
        let outbound = event.header().outbound;
        assert_eq!(self.orders.apply(&event), Err(Inconsistent { outbound, fault }));
    }

    /// Asserts that the books reject the event with this fault.
    pub fn expect_books_fault(&mut self, bytes: &[u8], fault: Fault) {
        let event = Event::read(bytes).expect("whole");
        let outbound = event.header().outbound;
        assert_eq!(self.books.apply(&event), Err(Inconsistent { outbound, fault }));
    }
}

pub fn sell(text: &str, qty: u64, price: i64) -> NewOrder {
    order(ALICE, text, Side::Sell, qty, price)
}

pub fn buy(text: &str, qty: u64, price: i64) -> NewOrder {
    order(BOB, text, Side::Buy, qty, price)
}

//! Memory of a session: an idle one needs little, since a gateway has thousands, and a busy one allocates
//! nothing for a message.

use crate::common::{SECOND, START, framed, timestamp_of};
use fix::*;
use test_support::allocations::{self, CountingAllocator};
use wire::Nanos;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// The most memory of an idle session, in bytes, without its messages for resends.
const MAX_IDLE_BYTES: usize = 2_500;

fn poll(session: &mut Session<MemoryOutbox>, now: Nanos) {
    loop {
        match session.poll_output() {
            None => return,
            Some(Output::LogonRequested(_)) => session.accept_logon(now).unwrap(),
            Some(Output::Disconnect(why)) => panic!("{why}"),
            Some(_) => {}
        }
    }
}

#[test]
fn an_idle_session_needs_little_memory_and_a_busy_one_frees_it_once_it_is_idle() {
    let mut now = START;
    let message = |now: u64, fields: &str| {
        let (kind, rest) = fields.split_once('|').unwrap();
        framed("FIX.4.4", &format!("{kind}|49=CLIENT|56=EX|52={}|{rest}|", timestamp_of(now)))
    };
    let before = allocations::live_bytes();
    let mut session = Session::new(Config::acceptor("EX", "CLIENT"), MemoryOutbox::new(32 << 20, 1 << 16));
    let used = || allocations::live_bytes() - before + size_of::<Session<MemoryOutbox>>();
    assert!(used() < MAX_IDLE_BYTES / 2, "{} bytes before it has a connection", used());
    session.connected(Nanos(now));
    session.handle_bytes(Nanos(now), &message(now, "35=A|34=1|98=0|108=30"));
    poll(&mut session, Nanos(now));
    assert!(session.is_logged_on());
    assert!(used() < MAX_IDLE_BYTES, "{} bytes after its Logon", used());

    let orders: Vec<u8> =
        (2..1_000).flat_map(|n| message(now, &format!("35=1|34={n}|112={}", "x".repeat(500)))).collect();
    session.handle_bytes(Nanos(now), &orders);
    drop(orders);
    poll(&mut session, Nanos(now));
    assert_eq!(session.next_in(), 1_000);
    assert!(used() > 100_000, "{} bytes while it is busy", used());
    for _ in 0..3 {
        now += 30 * SECOND;
        session.handle_timeout(Nanos(now));
        poll(&mut session, Nanos(now));
        let beat = message(now, &format!("35=0|34={}", session.next_in()));
        session.handle_bytes(Nanos(now), &beat);
        drop(beat);
        poll(&mut session, Nanos(now));
    }
    assert!(used() < MAX_IDLE_BYTES, "{} bytes once it is idle again", used());
}

/// Delivers all bytes to the other side, and answers each order if `answer`. Returns the number of orders.
fn deliver(
    now: Nanos,
    from: &mut Session<MemoryOutbox>,
    to: &mut Session<MemoryOutbox>,
    answer: bool,
) -> u64 {
    let mut orders = 0;
    while let Some(output) = from.poll_output() {
        match output {
            Output::Transmit(bytes) => to.handle_bytes(now, bytes),
            Output::LogonRequested(_) => from.accept_logon(now).unwrap(),
            Output::Application(message) => {
                orders += 1;
                let price = message.decimal(tags::PRICE, 2).unwrap();
                if answer {
                    from.send(now, "8", |b| b.decimal(tags::PRICE, price, 2));
                }
            }
            _ => {}
        }
    }
    orders
}

#[test]
fn orders_and_their_answers_allocate_nothing_after_the_first_ones() {
    let mut now = Nanos(1_800_000_000_000_000_000);
    let outbox = || MemoryOutbox::new(1 << 14, 64);
    let mut client = Session::new(Config::initiator("C", "X"), outbox());
    let mut exchange = Session::new(Config::acceptor("X", "C"), outbox());
    // All sequence numbers have the same width, so that messages do not grow during the test.
    client.resume(10_000, 10_000);
    exchange.resume(10_000, 10_000);
    client.connected(now);
    exchange.connected(now);
    let mut allocated = [0u64; 2];
    let mut answered = 0;
    for (phase, count) in allocated.iter_mut().enumerate() {
        let before = allocations::count();
        for i in 0..500 {
            now.0 += 1_000_000;
            client.send(now, "D", |b| {
                b.text(tags::CL_ORD_ID, format_args!("{phase}-{:04}", i));
                b.str(tags::SYMBOL, "ACME");
                b.char(tags::SIDE, '1');
                b.timestamp(tags::TRANSACT_TIME, now);
                b.u64(tags::ORDER_QTY, 100);
                b.char(tags::ORD_TYPE, '2');
                b.decimal(tags::PRICE, 12_345, 2);
            });
            for _ in 0..3 {
                deliver(now, &mut client, &mut exchange, false);
                answered += deliver(now, &mut exchange, &mut client, true);
            }
        }
        *count = allocations::count() - before;
    }
    assert_eq!(answered, 1000);
    assert_eq!(allocated[1], 0, "while warming up: {}", allocated[0]);
}

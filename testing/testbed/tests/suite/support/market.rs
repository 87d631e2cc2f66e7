//! A consumer of a publisher's feeds: it receives the multicast group, requests retransmissions, and fetches the state for late joiners.

use crate::support::PATIENCE;
use bus::session::SESSION_LEN;
use bus::{Delivery, Faults, GroupTransport, MulticastSubscription, Session, SocketOptions, Subscription};
use node::{Clock, Configuration, NodeEntry};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

/// A feed of a publisher.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FeedKind {
    Orders,
    Depth,
}

impl FeedKind {
    fn session(self, configuration: &Configuration) -> Session {
        let stream = if self == Self::Orders { bus::StreamKind::Market } else { bus::StreamKind::Depth };
        Session::new(configuration.tag, stream, 1).unwrap()
    }
}

/// Messages, each after its length.
#[derive(Debug, Default)]
pub(crate) struct ReceivedMessages {
    pub(crate) blocks: Vec<u8>,
    pub(crate) count: u64,
}

/// Receives a publisher's group with a loss of one datagram in twenty.
pub(crate) struct FeedListener {
    received: Arc<Mutex<ReceivedMessages>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl FeedListener {
    /// Receives all messages from a number on.
    pub(crate) fn open(
        configuration: &Configuration,
        publisher: &NodeEntry,
        feed: FeedKind,
        from: u64,
    ) -> Self {
        let group = if feed == FeedKind::Orders { publisher.feed } else { publisher.depth }.unwrap();
        let options = SocketOptions { key: None, ..configuration.console_options(None) };
        let (session, repair) = (feed.session(configuration), vec![publisher.address.into()]);
        let mut stream = MulticastSubscription::open(
            &GroupTransport::Multicast,
            group,
            &options,
            session,
            configuration.gap(),
            from,
            repair,
        )
        .unwrap();
        stream.set_faults(Faults { drop_per_mille: 50, seed: from, ..Faults::default() });
        let (received, stop) = (Arc::<Mutex<ReceivedMessages>>::default(), Arc::<AtomicBool>::default());
        let thread = std::thread::spawn({
            let (received, stop) = (Arc::clone(&received), Arc::clone(&stop));
            move || {
                let clock = Clock::start();
                while !stop.load(Ordering::Acquire) {
                    let mut deliver = |_: u64, message: &[u8]| {
                        let mut received = received.lock().unwrap();
                        received
                            .blocks
                            .extend_from_slice(&u16::try_from(message.len()).unwrap().to_be_bytes());
                        received.blocks.extend_from_slice(message);
                        received.count += 1;
                        Delivery::Accepted
                    };
                    if stream.poll(clock.now(), &mut deliver).unwrap() == 0 {
                        std::thread::park_timeout(Duration::from_micros(500));
                    }
                }
            }
        });
        Self { received, stop, thread: Some(thread) }
    }

    /// The number of messages so far.
    pub(crate) fn count(&self) -> u64 {
        self.received.lock().unwrap().count
    }

    /// Waits for this number of messages, and returns them.
    pub(crate) fn receive(mut self, count: u64) -> Vec<u8> {
        let clock = Clock::start();
        let until = clock.now().saturating_add(PATIENCE);
        loop {
            let have = self.count();
            if have >= count {
                break;
            }
            assert!(clock.now() < until, "{have} of {count} messages have arrived");
            std::thread::park_timeout(Duration::from_millis(5));
        }
        self.stop.store(true, Ordering::Release);
        self.thread.take().unwrap().join().unwrap();
        let received = std::mem::take(&mut *self.received.lock().unwrap());
        assert_eq!(received.count, count, "there are no more messages than the events cause");
        received.blocks
    }
}

impl Drop for FeedListener {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
    }
}

/// Fetches the state that a publisher offers to late joiners: its messages, and the number of the next one.
pub(crate) fn fetch_state(
    configuration: &Configuration,
    publisher: &NodeEntry,
    feed: FeedKind,
) -> (Vec<u8>, u64) {
    let session: [u8; SESSION_LEN] = feed.session(configuration).to_bytes();
    let mut stream = TcpStream::connect(publisher.address).unwrap();
    stream.set_read_timeout(Some(test_support::wait::PATIENCE)).unwrap();
    let login = [b"\x00\x2fL" as &[u8], b"anyone", b"no secrets", &session, b"                   1"].concat();
    stream.write_all(&login).unwrap();
    let mut blocks = Vec::new();
    let mut next = 0;
    loop {
        let mut length = [0; 2];
        stream.read_exact(&mut length).unwrap();
        let mut packet = vec![0; u16::from_be_bytes(length).into()];
        stream.read_exact(&mut packet).unwrap();
        match packet.split_first().unwrap() {
            (b'A', accepted) => assert_eq!(accepted[..SESSION_LEN], session),
            (b'S', end) if end[0] == b'G' => {
                next = std::str::from_utf8(&end[1..]).unwrap().trim().parse().unwrap();
            }
            (b'S', message) => {
                blocks.extend_from_slice(&u16::try_from(message.len()).unwrap().to_be_bytes());
                blocks.extend_from_slice(message);
            }
            (b'Z', []) => return (blocks, next),
            (letter, rest) => panic!("{} {}", char::from(*letter), rest.escape_ascii()),
        }
    }
}

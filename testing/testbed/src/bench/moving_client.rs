//! A client with our library that measures how long it goes without an answer when its gateway is killed. It
//! returns to that gateway afterwards, so that the next kill there affects it again.

use anyhow::{Context, anyhow};
use client::{CancelOrder, Client, Config, Connector, Gateways, Stream};
use exchange_messages::terms::Side;
use exchange_messages::{InstrumentId, OrderId};
use node::{Clock, Shutdown};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;
use wire::{Nanos, SessionId};

/// The time between an answer and the next request.
const PAUSE: Duration = Duration::from_millis(1);
/// How long the client stays at another gateway before it tries its own again.
const STAY: Nanos = Nanos::from_millis(300);

/// A lost connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Move {
    pub(super) lost_at: Nanos,
    /// When the first answer came from another gateway.
    pub(super) answered_at: Nanos,
}

/// Notes when the client first turns to another gateway than its own.
struct WatchedGateways {
    gateways: Gateways,
    clock: Clock,
    left_at: Arc<AtomicU64>,
}

impl Connector for WatchedGateways {
    async fn connect(&self, attempt: usize) -> std::io::Result<Box<dyn Stream>> {
        if attempt == 1 {
            self.left_at.store(self.clock.now().0, Ordering::Relaxed);
        }
        self.gateways.connect(attempt).await
    }
}

/// The client in a thread of its own, until it is finished or dropped.
pub(super) struct MovingClient {
    stop: Shutdown,
    thread: Option<JoinHandle<Vec<Move>>>,
}

impl MovingClient {
    /// Logs on at the first of the gateways.
    pub(super) fn start(comp_id: String, gateways: Vec<SocketAddr>) -> anyhow::Result<Self> {
        let (stop, runtime) =
            (Shutdown::default(), tokio::runtime::Builder::new_current_thread().enable_all().build()?);
        let stopped = stop.clone();
        let work = move || runtime.block_on(run(&comp_id, &gateways, &stopped));
        Ok(Self {
            stop,
            thread: Some(std::thread::Builder::new().name("moving-client".to_owned()).spawn(work)?),
        })
    }

    pub(super) fn finish(mut self) -> anyhow::Result<Vec<Move>> {
        self.stop.request();
        let thread = self.thread.take().context("it has ended before")?;
        thread.join().map_err(|_| anyhow!("the thread of a client has panicked"))
    }
}

impl Drop for MovingClient {
    fn drop(&mut self) {
        self.stop.request();
    }
}

async fn run(comp_id: &str, gateways: &[SocketAddr], stop: &Shutdown) -> Vec<Move> {
    let (clock, mut moves) = (Clock::start(), Vec::new());
    while !stop.requested() {
        let left_at = Arc::new(AtomicU64::new(0));
        let watched =
            WatchedGateways { gateways: Gateways::new(gateways), clock, left_at: Arc::clone(&left_at) };
        let mut config = Config::new(comp_id);
        config.timeout = Duration::from_secs(1);
        let client = Client::start(config, watched, |_| {});
        let left_at = || Some(Nanos(left_at.load(Ordering::Relaxed))).filter(|at| *at != Nanos(0));
        let mut was_at_home = false;
        while !stop.requested() && left_at().is_none_or(|at| was_at_home || clock.now().since(at) < STAY) {
            // The engine rejects this cancel of an unknown order, so it takes the whole path and changes nothing.
            let cancel = CancelOrder {
                on_behalf_of: SessionId(0),
                instrument: InstrumentId(1),
                side: Side::Buy,
                order_id: OrderId(0),
                request_id: format!("c-{}", clock.now().0).into(),
                original_id: "none".to_owned().into(),
            };
            if client.request(cancel).await.is_ok() {
                let lost_at = left_at();
                moves.extend(
                    lost_at.filter(|_| was_at_home).map(|lost_at| Move { lost_at, answered_at: clock.now() }),
                );
                was_at_home = lost_at.is_none();
            }
            tokio::time::sleep(PAUSE).await;
        }
        client.close().await;
    }
    moves
}

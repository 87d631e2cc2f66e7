//! `lockstep bench stream`: the sequenced stream alone, over each transport, beside plain `sendmmsg` and `recvmmsg`.
//!
//! One thread publishes, and five receive, as two engines and three loggers do. Each has a socket of its own, and sleeps when nothing has
//! arrived. The publisher is at most as far ahead of the slowest receiver as an epoch's uncommitted frames allow.

use crate::goals::{Goals, Weight};
use anyhow::Context;
use bus::{
    DatagramSocket, Delivery, GapConfig, GroupTransport, MulticastPublication, MulticastSubscription,
    Publication as _, PublicationConfig, PublisherConfig, Session, SocketOptions, StreamKind,
    Subscription as _, mold,
};
use exchange_config::ExchangeConfiguration as _;
use launcher::Ports;
use launcher::Transport;
use node::process::StopOnDrop;
use node::{Clock, Configuration, Duty, Shutdown, ThreadConfig};
use rustix::net::{MMsgHdr, SendAncillaryBuffer, SendFlags, sendmmsg};
use std::io::{IoSlice, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use wire::Nanos;

/// Two engines and three loggers.
const RECEIVERS: usize = 5;
/// A stamped new order.
const FRAME: [u8; 112] = [7; 112];
/// The most frames that are published and not yet received by all.
const MAX_AHEAD: u64 = 4_096;
/// The publisher wakes up after this time, or earlier if a receiver wakes it.
const WAKE_INTERVAL: Duration = Duration::from_millis(1);
/// The goal for the rate, as a share of that of plain datagrams. A missed one fails nothing.
const DATAGRAM_GOAL: f64 = 0.8;
/// Datagrams per `sendmmsg` of the baseline.
const DATAGRAM_BATCH: usize = 32;
const ANY_PORT: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct StreamArgs {
    /// Rounds, each with one run of every transport; the result is the median.
    #[arg(long, default_value_t = 7)]
    rounds: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
}

pub(super) fn run(args: StreamArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    anyhow::ensure!(args.rounds > 0 && args.seconds > 0, "every number must be above zero");
    let duration = Nanos(args.seconds.saturating_mul(Nanos::SECOND.0));
    writeln!(
        out,
        "{} rounds of {} s a run; {RECEIVERS} receivers, frames of {} bytes",
        args.rounds,
        args.seconds,
        FRAME.len()
    )?;
    let mut carriers = vec![("multicast", GroupTransport::Multicast)];
    // The media driver runs until this is dropped.
    let _driver = match Transport::Aeron.start() {
        Ok(transport) => {
            let network = format!(
                "[network]\ntransport = \"aeron\"\naeron.directory = {:?}\n",
                transport.driver_directory().context("it has a driver")?
            );
            carriers.push(("aeron", carrier_of(&network)?));
            Some(transport)
        }
        Err(reason) => {
            writeln!(out, "without Aeron: {reason:#}")?;
            None
        }
    };
    let mut rates = vec![Vec::new(); 1 + carriers.len()];
    for round in 1..=args.rounds {
        anyhow::ensure!(!shutdown.requested(), "stopped");
        rates[0].push(datagram_rate(duration).context("plain datagrams")?);
        for ((name, carrier), rates) in carriers.iter().zip(&mut rates[1..]) {
            rates.push(stream_rate(carrier, duration).with_context(|| (*name).to_owned())?);
        }
        let last: Vec<_> =
            rates.iter().filter_map(|rates| rates.last()).map(|rate| format!("{:.2}", rate / 1e6)).collect();
        writeln!(out, "round {round}: {} million frames a second", last.join(", "))?;
    }
    let medians: Vec<f64> = rates.iter_mut().map(|rates| median(rates)).collect();
    writeln!(out, "\n{:<26}{:>16}{:>12}", "medians", "frames a second", "to plain")?;
    let names = std::iter::once("plain datagrams").chain(carriers.iter().map(|(name, _)| *name));
    for (name, rate) in names.zip(&medians) {
        writeln!(out, "{name:<26}{rate:>16.0}{:>12.2}", rate / medians[0])?;
    }
    let mut goals = Goals::default();
    for ((name, _), rate) in carriers.iter().zip(&medians[1..]) {
        let (goal, ratio) = (format!("stream_over_bare_datagrams({name})"), rate / medians[0]);
        goals.add(
            Weight::Speed,
            &goal,
            format!("{ratio:.2}"),
            format!(">={DATAGRAM_GOAL}"),
            ratio >= DATAGRAM_GOAL,
        );
    }
    writeln!(out)?;
    goals.write(out)?;
    goals.check()
}

fn median(rates: &mut [f64]) -> f64 {
    rates.sort_by(f64::total_cmp);
    rates[rates.len() / 2]
}

/// The carrier of a configuration with this section.
fn carrier_of(network: &str) -> anyhow::Result<GroupTransport> {
    let text = launcher::LocalPlan { more: network.to_owned(), ..Default::default() }.text()?;
    Ok(Configuration::parse(Path::new("cluster.toml"), &text)?.network.carrier)
}

/// A multicast group for this run alone. Aeron requires an odd address.
fn group() -> anyhow::Result<SocketAddrV4> {
    let port = Ports::default().udp()?;
    let [high, low] = port.to_be_bytes();
    Ok(SocketAddrV4::new(Ipv4Addr::new(239, 253, high, low | 1), port))
}

/// A receiver of the stream.
trait Receiver: Send {
    /// Reads what has arrived. Returns the work done, and the number of all frames so far.
    fn read(&mut self, now: Nanos) -> anyhow::Result<(usize, u64)>;
    fn next_deadline(&self) -> Option<Nanos>;
    fn descriptors(&self, out: &mut Vec<RawFd>);
}

/// A receiver with a thread of its own, which wakes the publisher after each read.
struct ReceiverThread<R> {
    receiver: R,
    received: Arc<AtomicU64>,
    publisher: std::thread::Thread,
}

impl<R: Receiver> Duty for ReceiverThread<R> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let (work, received) = self.receiver.read(now)?;
        if received > self.received.load(Ordering::Relaxed) {
            self.received.store(received, Ordering::Relaxed);
            self.publisher.unpark();
        }
        Ok(work)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.receiver.next_deadline()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.receiver.descriptors(out);
    }
}

/// Runs the receivers in threads of their own, and calls `publish` with the time and the number up to which it may publish. Returns the
/// frames per second that all receivers have got.
fn measure<R: Receiver>(
    receivers: Vec<R>,
    duration: Nanos,
    mut publish: impl FnMut(Nanos, u64) -> anyhow::Result<()>,
) -> anyhow::Result<f64> {
    let (clock, done) = (Clock::start(), Shutdown::default());
    let thread = ThreadConfig::ORDINARY;
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(done.clone());
        let mut all = Vec::new();
        for receiver in receivers {
            let received = Arc::new(AtomicU64::new(0));
            all.push(Arc::clone(&received));
            let (done, publisher) = (done.clone(), std::thread::current());
            scope.spawn(move || {
                let _stop = StopOnDrop(done.clone());
                if let Err(error) =
                    node::run(&mut ReceiverThread { receiver, received, publisher }, clock, thread, &done)
                {
                    tracing::error!("a receiver ended: {error:#}");
                }
            });
        }
        let slowest = || all.iter().map(|received| received.load(Ordering::Relaxed)).min().unwrap_or(0);
        let (opened, mut began) = (clock.now(), None);
        loop {
            let (now, received_by_all) = (clock.now(), slowest());
            // The measurement begins when every receiver has got something.
            let (since, from) = *began.get_or_insert((now, received_by_all));
            if received_by_all == 0 {
                began = None;
                anyhow::ensure!(now.since(opened) < Nanos(10 * Nanos::SECOND.0), "a receiver gets nothing");
            } else if now.since(since) >= duration {
                return Ok((received_by_all - from) as f64 * 1e9 / now.since(since).0 as f64);
            }
            anyhow::ensure!(!done.requested(), "a receiver ended");
            publish(now, received_by_all + MAX_AHEAD)?;
            std::thread::park_timeout(WAKE_INTERVAL);
        }
    })
}

struct StreamReceiver {
    subscription: MulticastSubscription,
}

impl Receiver for StreamReceiver {
    fn read(&mut self, now: Nanos) -> anyhow::Result<(usize, u64)> {
        let work = self.subscription.poll(now, &mut |_, _| Delivery::Accepted)?;
        Ok((work, self.subscription.expected() - 1))
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.subscription.next_deadline()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.subscription.descriptors(out);
    }
}

/// The rate of the stream over a transport of the nodes.
fn stream_rate(carrier: &GroupTransport, duration: Nanos) -> anyhow::Result<f64> {
    let (group, options) = (group()?, SocketOptions::LOOPBACK);
    let session = Session::new(*b"RUN", StreamKind::Sequenced, 1)?;
    let mut publication = MulticastPublication::open(&PublicationConfig {
        transport: carrier.clone(),
        destination: group,
        bind: ANY_PORT,
        options,
        publisher: PublisherConfig::new(session),
    })?;
    let repair = vec![SocketAddr::V4(publication.local_addr())];
    let subscribe = |_| {
        let gap = GapConfig::default();
        MulticastSubscription::open(carrier, group, &options, session, gap, 1, repair.clone())
            .map(|subscription| StreamReceiver { subscription })
    };
    let receivers = (0..RECEIVERS).map(subscribe).collect::<Result<Vec<_>, _>>()?;
    measure(receivers, duration, |now, until| {
        while publication.next_number() <= until {
            publication.publish(&FRAME);
        }
        publication.do_work(now)?;
        Ok(())
    })
}

struct DatagramReceiver {
    socket: DatagramSocket,
    frames: u64,
    frames_a_datagram: u64,
}

impl Receiver for DatagramReceiver {
    fn read(&mut self, _: Nanos) -> anyhow::Result<(usize, u64)> {
        let received = self.socket.recv(|_, _| {})?;
        self.frames += received as u64 * self.frames_a_datagram;
        Ok((received, self.frames))
    }

    fn next_deadline(&self) -> Option<Nanos> {
        None
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        out.push(self.socket.as_raw_fd());
    }
}

/// The rate of datagrams that are as full as the stream's, but are not numbered, checked or kept.
fn datagram_rate(duration: Nanos) -> anyhow::Result<f64> {
    let (group, options) = (group()?, SocketOptions::LOOPBACK);
    let block = mold::BLOCK_HEADER_LEN + FRAME.len();
    let frames = (bus::DEFAULT_MAX_DATAGRAM - mold::HEADER_LEN) / block;
    let datagram = vec![7; mold::HEADER_LEN + frames * block];
    let socket = socket2::Socket::from(UdpSocket::bind(ANY_PORT)?);
    socket.set_multicast_if_v4(&options.interface)?;
    socket.set_multicast_ttl_v4(0)?;
    socket.connect(&SocketAddr::V4(group).into())?;
    let join = |_| -> anyhow::Result<DatagramReceiver> {
        Ok(DatagramReceiver {
            socket: DatagramSocket::join(group, &options)?,
            frames: 0,
            frames_a_datagram: frames as u64,
        })
    };
    let receivers = (0..RECEIVERS).map(join).collect::<Result<Vec<_>, _>>()?;
    let slices = [IoSlice::new(&datagram)];
    let mut sent = 0;
    measure(receivers, duration, |_, until| {
        while sent + frames as u64 <= until {
            let room = usize::try_from(until - sent)? / frames;
            let mut controls: [SendAncillaryBuffer<'_, '_, '_>; DATAGRAM_BATCH] =
                std::array::from_fn(|_| SendAncillaryBuffer::default());
            let mut messages: Vec<_> =
                controls.iter_mut().take(room).map(|control| MMsgHdr::new(&slices, control)).collect();
            sent += (sendmmsg(&socket, &mut messages, SendFlags::empty())? * frames) as u64;
        }
        Ok(())
    })
}

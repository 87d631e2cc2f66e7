//! The processes beside which a cluster is measured: the [baseline](super::order_path), and echoes that show what the sockets alone cost.

use super::order_path::{self, HostArgs};
use anyhow::Context;
use hdrhistogram::Histogram;
use launcher::Ports;
use node::{Clock, ThreadConfig, quantity};
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpListener, TcpStream, UdpSocket};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use wire::Nanos;

/// The usual sizes in bytes of a FIX order, a stamped command in its packet, and a FIX report.
const ORDER: usize = 180;
const COMMAND: usize = 134;
const REPORT: usize = 270;
/// Length of the message number, with which each message begins.
const NUMBER: usize = 8;
/// Bytes of the receive buffers, large enough for a burst.
const BUFFER: usize = 4 << 20;
/// How long a lost message is waited for.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The role of one process of the baseline.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum BaselineProcess {
    /// One of three hosts that do the work of an order.
    Host(HostArgs),
    /// An echo, TCP in and out: the baseline of a gateway that answers by itself.
    Echo {
        /// The address for clients.
        listen: SocketAddrV4,
        /// Priority of its thread; 0 is the ordinary priority.
        priority: u8,
    },
    /// The same, with a UDP round trip to another process before each answer.
    EchoOver {
        /// The address for clients.
        listen: SocketAddrV4,
        /// The other process.
        peer: SocketAddrV4,
    },
    /// Returns each datagram to its sender.
    Reflect {
        /// Its own address.
        at: SocketAddrV4,
    },
}

pub(super) fn member(group: SocketAddrV4) -> anyhow::Result<UdpSocket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_reuse_address(true)?;
    socket.set_recv_buffer_size(BUFFER)?;
    socket.bind(&SocketAddr::V4(group).into())?;
    socket.join_multicast_v4(group.ip(), &Ipv4Addr::LOCALHOST)?;
    Ok(socket.into())
}

pub(super) fn sender(at: SocketAddrV4) -> anyhow::Result<UdpSocket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_recv_buffer_size(BUFFER)?;
    socket.bind(&SocketAddr::V4(at).into())?;
    socket.set_multicast_if_v4(&Ipv4Addr::LOCALHOST)?;
    socket.set_multicast_ttl_v4(0)?;
    Ok(socket.into())
}

const ANY_PORT: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);

impl BaselineProcess {
    /// Forwards bytes until the process is killed.
    pub fn run(&self) -> anyhow::Result<()> {
        match self {
            Self::Host(args) => order_path::run(args),
            Self::Echo { listen, priority } => {
                thread_with_priority(*priority).apply();
                echo(*listen, |_| Ok(()))
            }
            Self::EchoOver { listen, peer } => {
                let socket = UdpSocket::bind(ANY_PORT)?;
                socket.connect(peer)?;
                echo(*listen, |message| {
                    socket.send(&message[..COMMAND])?;
                    socket.recv(message).map(|_| ())
                })
            }
            Self::Reflect { at } => {
                let socket = UdpSocket::bind(at)?;
                let mut buffer = [0; 2_048];
                loop {
                    let (len, from) = socket.recv_from(&mut buffer)?;
                    socket.send_to(&buffer[..len], from)?;
                }
            }
        }
    }

    fn arguments(&self) -> Vec<String> {
        let (name, addresses) = match self {
            Self::Host(HostArgs { host, listen, stamp, group, directory }) => {
                let values: [&dyn ToString; 6] = [&"host", host, listen, stamp, group, &directory.display()];
                return values.map(ToString::to_string).into();
            }
            Self::Echo { listen, priority } => {
                return vec!["echo".to_owned(), listen.to_string(), priority.to_string()];
            }
            Self::EchoOver { listen, peer } => ("echo-over", vec![listen, peer]),
            Self::Reflect { at } => ("reflect", vec![at]),
        };
        std::iter::once(name.to_owned()).chain(addresses.into_iter().map(ToString::to_string)).collect()
    }
}

/// An ordinary thread with this priority.
pub fn thread_with_priority(priority: u8) -> ThreadConfig {
    ThreadConfig { priority, ..ThreadConfig::ORDINARY }
}

/// Answers each order with a report, for one client after the other. `before` is called before each answer.
fn echo(
    listen: SocketAddrV4,
    mut before: impl FnMut(&mut [u8]) -> std::io::Result<()>,
) -> anyhow::Result<()> {
    let listener = TcpListener::bind(listen)?;
    loop {
        let (mut client, _) = listener.accept()?;
        client.set_nodelay(true)?;
        let mut message = [0; REPORT];
        while client.read_exact(&mut message[..ORDER]).is_ok()
            && before(&mut message).is_ok()
            && client.write_all(&message).is_ok()
        {}
    }
}

/// Running processes of a baseline. They are killed on drop.
pub struct Baseline {
    processes: Vec<Child>,
    front: SocketAddrV4,
}

impl Baseline {
    /// Starts three hosts that do the work of an order, with their files in this directory. Returns their addresses for FIX.
    pub fn order_path(this_program: &Path, directory: &Path) -> anyhow::Result<(Self, Vec<SocketAddrV4>)> {
        let mut ports = launcher::Ports::default();
        let local = |port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        let [_, _, a, b] = std::process::id().to_be_bytes();
        let (stamp, group) =
            (local(ports.udp()?), SocketAddrV4::new(Ipv4Addr::new(239, 254, a, b), ports.udp()?));
        let fronts =
            (0..order_path::HOSTS).map(|_| Ok(local(ports.tcp()?))).collect::<anyhow::Result<Vec<_>>>()?;
        let host = |(host, listen): (u8, &SocketAddrV4)| {
            BaselineProcess::Host(HostArgs {
                host,
                listen: *listen,
                stamp,
                group,
                directory: directory.to_owned(),
            })
        };
        let mut baseline = Self::of(this_program, stamp, &(0..).zip(&fronts).map(host).collect::<Vec<_>>())?;
        for front in &fronts {
            baseline.front = *front;
            baseline.connect(Clock::start())?;
        }
        Ok((baseline, fronts))
    }

    /// Its processes.
    #[must_use]
    pub fn processes(&self) -> Vec<rustix::process::Pid> {
        self.processes.iter().map(rustix::process::Pid::from_child).collect()
    }

    /// Starts a single process that answers at once: sockets and nothing else.
    pub fn echo(this_program: &Path, priority: u8) -> anyhow::Result<Self> {
        let free = Ports::default().tcp()?;
        let listen = SocketAddrV4::new(Ipv4Addr::LOCALHOST, free);
        Self::of(this_program, listen, &[BaselineProcess::Echo { listen, priority }])
    }

    /// The same, with a UDP round trip to a second process before each answer.
    pub fn echo_over_udp(this_program: &Path) -> anyhow::Result<Self> {
        let listen = Ports::default().tcp()?;
        let peer = Ports::default().udp()?;
        let [listen, at] = [listen, peer].map(|port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port));
        let roles = [BaselineProcess::Reflect { at }, BaselineProcess::EchoOver { listen, peer: at }];
        Self::of(this_program, listen, &roles)
    }

    fn of(this_program: &Path, front: SocketAddrV4, roles: &[BaselineProcess]) -> anyhow::Result<Self> {
        let mut baseline = Self { processes: Vec::new(), front };
        for role in roles {
            let child = Command::new(this_program)
                .arg("baseline")
                .args(role.arguments())
                .stdin(Stdio::null())
                .spawn()
                .context("cannot start a process of the baseline")?;
            baseline.processes.push(child);
        }
        Ok(baseline)
    }

    fn connect(&self, clock: Clock) -> anyhow::Result<TcpStream> {
        let until = clock.now().saturating_add(quantity::parse_duration("5s").map_err(anyhow::Error::msg)?);
        loop {
            match TcpStream::connect(self.front) {
                Ok(stream) => {
                    stream.set_nodelay(true)?;
                    stream.set_read_timeout(Some(READ_TIMEOUT))?;
                    return Ok(stream);
                }
                Err(error) if clock.now() > until => {
                    return Err(error).context("the processes of the baseline do not accept connections");
                }
                Err(_) => std::thread::park_timeout(Duration::from_millis(10)),
            }
        }
    }

    /// Sends messages at this rate, one after the other. Returns the nanoseconds from sending to receiving.
    pub fn latency(&self, rate: u64, duration: Nanos) -> anyhow::Result<Histogram<u64>> {
        let clock = Clock::start();
        let mut stream = self.connect(clock)?;
        let (mut order, mut report) = ([0; ORDER], [0; REPORT]);
        paced(clock, rate, duration, |nth| {
            order[..NUMBER].copy_from_slice(&nth.to_le_bytes());
            stream.write_all(&order)?;
            loop {
                stream.read_exact(&mut report).context("the baseline lost a message")?;
                if report[..NUMBER] == nth.to_le_bytes() {
                    return Ok(());
                }
            }
        })
    }
}

/// Calls `each` at this rate, one call after the other. Returns the nanoseconds that each call took.
pub fn paced(
    clock: Clock,
    rate: u64,
    duration: Nanos,
    mut each: impl FnMut(u64) -> anyhow::Result<()>,
) -> anyhow::Result<Histogram<u64>> {
    let mut histogram = Histogram::new_with_bounds(1, 60 * Nanos::SECOND.0, 3)?;
    let interval = Nanos::SECOND.0 / rate.max(1);
    let began = clock.now();
    for nth in 0..duration.0 / interval {
        let early = Nanos(began.0 + nth * interval).since(clock.now());
        if early > Nanos(0) {
            std::thread::park_timeout(Duration::from_nanos(early.0));
        }
        let sent = clock.now();
        each(nth)?;
        histogram.saturating_record(clock.now().since(sent).0);
    }
    Ok(histogram)
}

impl Drop for Baseline {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // An error means that the process has ended already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

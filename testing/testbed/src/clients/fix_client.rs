//! A FIX client that does not trade: it logs on, answers session messages, and sends what its owner gives it. For tests and benchmarks
//! that fill a gateway with sessions, or disturb it.

use fix::{Config, Fields, MemoryOutbox, Output, Session};
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream};
use wire::Nanos;

/// TargetCompID(56) of a cluster whose configuration sets none.
pub const EXCHANGE: &str = "LOCKSTEP";
/// Limits of the messages that are kept for resends. They are small: none of these messages is needed again.
const OUTBOX_BYTES: usize = 4 << 10;
const OUTBOX_MESSAGES: usize = 16;

/// Connects from one of this host's addresses, each of which has ports of its own. `receive_buffer` limits the unread bytes in the socket;
/// without it the system decides.
pub fn connect(
    gateway: SocketAddrV4,
    from: Ipv4Addr,
    receive_buffer: Option<usize>,
) -> io::Result<TcpStream> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, Some(Protocol::TCP))?;
    if let Some(bytes) = receive_buffer {
        socket.set_recv_buffer_size(bytes)?;
    }
    socket.bind(&SocketAddr::from((from, 0)).into())?;
    socket.connect(&SocketAddr::V4(gateway).into())?;
    socket.set_tcp_nodelay(true)?;
    Ok(socket.into())
}

/// A session and its connection. An error of any call ends the connection.
#[derive(Debug)]
pub struct FixClient {
    stream: TcpStream,
    session: Session<MemoryOutbox>,
}

impl FixClient {
    /// Sends a Logon over a connection.
    pub fn new(now: Nanos, stream: TcpStream, config: Config) -> io::Result<Self> {
        let session = Session::new(config, MemoryOutbox::new(OUTBOX_BYTES, OUTBOX_MESSAGES));
        let mut client = Self { stream, session };
        client.session.connected(now);
        client.process_outputs()?;
        Ok(client)
    }

    /// Continues the session over another connection.
    pub fn reconnect(&mut self, now: Nanos, stream: TcpStream) -> io::Result<()> {
        self.session.disconnected(now);
        self.stream = stream;
        self.session.connected(now);
        self.process_outputs()
    }

    /// The connection, to poll it, or to send bytes that are not FIX.
    pub fn stream(&mut self) -> &mut TcpStream {
        &mut self.stream
    }

    /// Whether the gateway has accepted the Logon.
    #[must_use]
    pub fn is_logged_on(&self) -> bool {
        self.session.is_logged_on()
    }

    /// The number of received messages of any type.
    #[must_use]
    pub fn received(&self) -> u64 {
        self.session.counters().received
    }

    /// Sends a message.
    pub fn send(&mut self, now: Nanos, msg_type: &str, body: impl FnOnce(&mut Fields<'_>)) -> io::Result<()> {
        self.session.send(now, msg_type, body);
        self.process_outputs()
    }

    /// Reads once, and answers session messages. Returns the number of bytes read, 0 if there are none yet.
    pub fn receive(&mut self, now: Nanos, buffer: &mut [u8]) -> io::Result<usize> {
        match self.stream.read(buffer) {
            Ok(0) => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the gateway closed the connection")),
            Ok(count) => {
                self.session.handle_bytes(now, &buffer[..count]);
                self.process_outputs()?;
                Ok(count)
            }
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {
                Ok(0)
            }
            Err(error) => Err(error),
        }
    }

    /// Sends heartbeats and the like when they are due.
    pub fn handle_timeouts(&mut self, now: Nanos) -> io::Result<()> {
        if self.session.next_deadline().is_some_and(|deadline| deadline <= now) {
            self.session.handle_timeout(now);
            self.process_outputs()?;
        }
        Ok(())
    }

    fn process_outputs(&mut self) -> io::Result<()> {
        while let Some(output) = self.session.poll_output() {
            match output {
                Output::Transmit(bytes) => self.stream.write_all(bytes)?,
                Output::Disconnect(why) => return Err(io::Error::other(why)),
                // Application messages are ignored.
                _ => {}
            }
        }
        Ok(())
    }
}

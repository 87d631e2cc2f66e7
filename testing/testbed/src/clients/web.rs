//! Clients of the web node, for measurements: HTTP requests one after the other over one connection, and thousands of WebSockets in one thread.

use anyhow::{Context, ensure};
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use node::Clock;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream};
use std::os::fd::AsRawFd;
use std::time::Duration;
use wire::Nanos;

const HTTP_TIMEOUT: Duration = Duration::from_secs(10);

/// An HTTP response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpResponse {
    /// The status code.
    pub status: u16,
    /// The body.
    pub body: String,
}

/// An HTTP connection that is kept alive.
#[derive(Debug)]
pub struct HttpConnection {
    stream: BufReader<TcpStream>,
    host: SocketAddrV4,
    /// The header with the token, or nothing.
    authorization: String,
    location: Option<String>,
}

impl HttpConnection {
    /// Connects. With a token, each request is authorised by it.
    ///
    /// # Errors
    /// Nothing listens at the address.
    pub fn open(address: SocketAddrV4, token: Option<&str>) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(address).with_context(|| format!("cannot connect to {address}"))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(HTTP_TIMEOUT))?;
        let mut connection = Self {
            stream: BufReader::new(stream),
            host: address,
            authorization: String::new(),
            location: None,
        };
        if let Some(token) = token {
            connection.use_token(token);
        }
        Ok(connection)
    }

    /// Authorises the following requests by this token.
    pub fn use_token(&mut self, token: &str) {
        self.authorization = format!("Authorization: Bearer {token}\r\n");
    }

    /// Where the last response redirects to.
    #[must_use]
    pub fn location(&self) -> Option<&str> {
        self.location.as_deref()
    }

    /// Sends a request and waits for the response.
    ///
    /// # Errors
    /// The connection is lost, or the response has no length.
    pub fn request(&mut self, method: &str, path: &str, body: &str) -> anyhow::Result<HttpResponse> {
        let body = with_unique_ids(body);
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: {}\r\n{}Content-Length: {}\r\n\r\n{body}",
            self.host,
            self.authorization,
            body.len()
        );
        self.stream.get_mut().write_all(request.as_bytes())?;
        let (mut status, mut length, mut line) = (None, 0, String::new());
        self.location = None;
        loop {
            line.clear();
            ensure!(self.stream.read_line(&mut line)? > 0, "the server hung up");
            let text = line.trim_end();
            if text.is_empty() {
                break;
            }
            match text.split_once(':') {
                Some((name, value)) if name.eq_ignore_ascii_case("content-length") => {
                    length = value.trim().parse()?;
                }
                Some((name, value)) if name.eq_ignore_ascii_case("location") => {
                    self.location = Some(value.trim().to_owned());
                }
                _ => status = status.or_else(|| text.split(' ').nth(1)?.parse().ok()),
            }
        }
        let mut body = vec![0; length];
        self.stream.read_exact(&mut body)?;
        Ok(HttpResponse {
            status: status.context("no status")?,
            body: String::from_utf8(body)
                .unwrap_or_else(|text| String::from_utf8_lossy(text.as_bytes()).into()),
        })
    }
}

/// The more ports of an address are in use, the longer the kernel searches for a free one.
const MAX_PER_ADDRESS: usize = 5_000;
const RECEIVE_TIMEOUT: Nanos = Nanos(20 * Nanos::SECOND.0);
/// A constant key is enough here: it only proves that the server speaks RFC 6455.
const KEY: &str = "dGhlIHNhbXBsZSBub25jZQ==";

/// Replaces each `$unique` in a request with another id, so that a benchmark can send one text many times.
fn with_unique_ids(text: &str) -> String {
    let mut parts = text.split("$unique");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| format!("{text}{:016x}{part}", rand::random::<u64>()))
}

/// One unfragmented frame with a mask of zeros.
fn text_frame(text: &str) -> anyhow::Result<Vec<u8>> {
    let text = with_unique_ids(text);
    let length = match u16::try_from(text.len())?.to_be_bytes() {
        [0, short @ ..126] => vec![0x80 | short],
        [high, low] => vec![0x80 | 126, high, low],
    };
    Ok([&[0x81], &length[..], &[0; 4], text.as_bytes()].concat())
}

/// WebSocket clients that subscribe to one channel.
#[derive(Debug)]
pub struct WebSocketListeners {
    poll: Poll,
    streams: Vec<TcpStream>,
    buffer: Vec<u8>,
    has_error: bool,
}

impl WebSocketListeners {
    /// Connects this number of clients and sends the subscription for each.
    ///
    /// # Errors
    /// A connection is refused.
    pub fn connect(address: SocketAddrV4, count: usize, subscription: &str) -> anyhow::Result<Self> {
        Self::connect_each(
            address,
            Ipv4Addr::new(127, 0, 1, 1),
            std::iter::repeat_n(subscription.to_owned(), count),
        )
    }

    /// Connects a client for each subscription, from `first` and as many further addresses as they need.
    ///
    /// # Errors
    /// A connection is refused.
    pub fn connect_each(
        address: SocketAddrV4,
        first: Ipv4Addr,
        subscriptions: impl Iterator<Item = String>,
    ) -> anyhow::Result<Self> {
        let poll = Poll::new()?;
        let mut streams = Vec::new();
        let mut buffer = vec![0; 64 << 10];
        for (index, subscription) in subscriptions.enumerate() {
            let from = Ipv4Addr::from(u32::from(first) + u32::try_from(index / MAX_PER_ADDRESS)?);
            let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None)?;
            socket.bind(&SocketAddr::from((from, 0)).into())?;
            socket.connect(&SocketAddr::V4(address).into())?;
            let mut stream: TcpStream = socket.into();
            write!(
                stream,
                "GET /v1/stream HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
                 Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {KEY}\r\n\r\n"
            )?;
            let read = stream.read(&mut buffer)?;
            ensure!(buffer[..read].starts_with(b"HTTP/1.1 101"), "listener {index} was refused");
            stream.write_all(&text_frame(&subscription)?)?;
            stream.set_nonblocking(true)?;
            poll.registry().register(&mut SourceFd(&stream.as_raw_fd()), Token(index), Interest::READABLE)?;
            streams.push(stream);
        }
        Ok(Self { poll, streams, buffer, has_error: false })
    }

    /// Sends a message of the client with this number.
    ///
    /// # Errors
    /// Its connection is lost, or the server does not read.
    pub fn send(&mut self, index: usize, text: &str) -> anyhow::Result<()> {
        self.streams[index]
            .write_all(&text_frame(text)?)
            .with_context(|| format!("listener {index} cannot send"))
    }

    /// Reads what the clients have received, without waiting.
    ///
    /// # Errors
    /// A client has lost its connection.
    pub fn discard_received(&mut self) -> anyhow::Result<()> {
        self.receive(Duration::ZERO, &mut |_| {})
    }

    /// Whether a client has received an error.
    #[must_use]
    pub const fn has_error(&self) -> bool {
        self.has_error
    }

    /// Waits until each client has received something, and calls `on_receive` with the time of each.
    ///
    /// # Errors
    /// A client has lost its connection, or received nothing in time.
    pub fn wait_for_all(&mut self, clock: Clock, on_receive: &mut dyn FnMut(Nanos)) -> anyhow::Result<()> {
        let mut received = vec![false; self.streams.len()];
        let (mut missing, until) = (received.len(), clock.now().saturating_add(RECEIVE_TIMEOUT));
        while missing > 0 {
            ensure!(clock.now() < until, "{missing} listeners have received nothing");
            self.receive(Duration::from_millis(100), &mut |index| {
                if !std::mem::replace(&mut received[index], true) {
                    missing -= 1;
                    on_receive(clock.now());
                }
            })?;
        }
        Ok(())
    }

    /// Waits at most so long, and calls `on_receive` with the number of each client that has received something.
    fn receive(&mut self, timeout: Duration, on_receive: &mut dyn FnMut(usize)) -> anyhow::Result<()> {
        let mut events = Events::with_capacity(1_024);
        self.poll.poll(&mut events, Some(timeout))?;
        let mut result = Ok(());
        for event in &events {
            let Token(index) = event.token();
            let mut has_data = false;
            loop {
                match self.streams[index].read(&mut self.buffer) {
                    Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                    Ok(0) | Err(_) => {
                        result = Err(anyhow::anyhow!("listener {index} has lost its connection"));
                        break;
                    }
                    Ok(read) => {
                        has_data = true;
                        self.has_error |=
                            self.buffer[..read.min(64)].windows(7).any(|part| part == b"\"error\"");
                    }
                }
            }
            if has_data {
                on_receive(index);
            }
        }
        result
    }
}

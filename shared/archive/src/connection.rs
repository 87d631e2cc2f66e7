//! A TCP connection between a logger and another node, encrypted and authenticated if the cluster has a key.

use crate::message::{MAX_LEN, MessageError, Reply, write_message};
use seal::{
    ChannelError, ChannelPurpose, HANDSHAKE_MAGIC, HANDSHAKE_REPLY_LEN, HANDSHAKE_REQUEST_LEN, Key, Peer,
    PendingHandshake, RECORD_HEADER_LEN, SecureChannel,
};
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// The read and write timeout of an established connection.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for each of the two handshake messages.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of bytes encrypted and sent per write.
const BLOCK_LEN: usize = 1 << 18;
/// The size of the read buffer in bytes.
const READ_LEN: usize = 1 << 17;

/// One end of the connection. After an error it cannot be used any more.
#[derive(Debug)]
pub(crate) enum Connection {
    Clear(TcpStream),
    Sealed(Box<Sealed>),
}

/// The state of an encrypted connection.
#[derive(Debug)]
pub(crate) struct Sealed {
    stream: BufReader<TcpStream>,
    channel: SecureChannel,
    /// The buffer for outgoing encrypted records.
    out: Vec<u8>,
    record: Vec<u8>,
    /// The plaintext of the current record. The first `at` bytes have been consumed.
    opened: Vec<u8>,
    at: usize,
}

impl Connection {
    /// Connects to `peer` within `timeout`, then performs the handshake if the cluster has a key.
    pub(crate) fn connect(peer: &Peer, timeout: Duration) -> io::Result<Self> {
        let mut stream =
            TcpStream::connect_timeout(&seal::names::resolve_to_connect(peer.address)?, timeout)?;
        stream.set_nodelay(true)?;
        let Some(key) = &peer.key else { return Self::with_timeouts(Self::Clear(stream)) };
        set_timeouts(&stream, HANDSHAKE_TIMEOUT)?;
        let (greeting, hello) = PendingHandshake::new(key, ChannelPurpose::History);
        stream.write_all(&hello)?;
        let mut answer = [0; HANDSHAKE_REPLY_LEN];
        stream.read_exact(&mut answer).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => io::Error::new(
                error.kind(),
                "it closed the connection during the handshake, and its log says why: another network.key, or none, or too many connections",
            ),
            _ => error,
        })?;
        Self::with_timeouts(Self::sealed(stream, greeting.finish(&answer)?))
    }

    /// Accepts a connection.
    pub(crate) fn accept(stream: &TcpStream, key: Option<&Key>) -> io::Result<Self> {
        let mut stream = stream.try_clone()?;
        stream.set_nodelay(true)?;
        let Some(key) = key else { return Self::with_timeouts(Self::Clear(stream)) };
        set_timeouts(&stream, HANDSHAKE_TIMEOUT)?;
        let mut hello = [0; HANDSHAKE_REQUEST_LEN];
        // Read only the magic bytes first. An unencrypted request may be shorter than a handshake, so reading
        // more could block.
        let (mark, rest) =
            hello.split_first_chunk_mut::<{ HANDSHAKE_MAGIC.len() }>().expect("it begins with the mark");
        stream.read_exact(mark)?;
        if *mark != HANDSHAKE_MAGIC {
            return Err(reject_unsealed(&mut stream, *mark));
        }
        stream.read_exact(rest)?;
        let (channel, answer) = SecureChannel::accept(key, ChannelPurpose::History, &hello)?;
        stream.write_all(&answer)?;
        Self::with_timeouts(Self::sealed(stream, channel))
    }

    fn sealed(stream: TcpStream, channel: SecureChannel) -> Self {
        let stream = BufReader::with_capacity(READ_LEN, stream);
        let (out, record, opened) = (Vec::new(), Vec::new(), Vec::new());
        Self::Sealed(Box::new(Sealed { stream, channel, out, record, opened, at: 0 }))
    }

    /// Applies `IDLE_TIMEOUT` to reads and writes.
    fn with_timeouts(self) -> io::Result<Self> {
        set_timeouts(self.stream(), IDLE_TIMEOUT)?;
        Ok(self)
    }

    /// The TCP stream, to change its options.
    pub(crate) fn stream(&self) -> &TcpStream {
        match self {
            Self::Clear(stream) => stream,
            Self::Sealed(sealed) => sealed.stream.get_ref(),
        }
    }

    /// Sends up to `length` bytes of a file, and returns the number of sent bytes.
    pub(crate) fn send_file(&mut self, file: File, length: u64) -> io::Result<u64> {
        let mut file = file.take(length);
        match self {
            // Without encryption, the kernel can copy from the file to the socket directly.
            Self::Clear(stream) => io::copy(&mut file, stream),
            Self::Sealed(_) => io::copy(&mut BufReader::with_capacity(BLOCK_LEN, file), self),
        }
    }
}

fn set_timeouts(stream: &TcpStream, limit: Duration) -> io::Result<()> {
    stream.set_read_timeout(Some(limit))?;
    stream.set_write_timeout(Some(limit))
}

/// Tells an unencrypted peer, in clear text, why it is rejected, and returns that reason as an error.
fn reject_unsealed(stream: &mut TcpStream, length: [u8; 4]) -> io::Error {
    let rejection = ChannelError::Unencrypted;
    // Drain the request first: closing a socket with unread bytes would discard our response.
    let length = u64::from(u32::from_le_bytes(length)).min(MAX_LEN as u64);
    let sent = io::copy(&mut Read::take(&mut *stream, length), &mut io::sink())
        .map_err(MessageError::Io)
        .and_then(|_| write_message(stream, &Reply::Refused(rejection.to_string())));
    // Ignore send errors, since the peer may already have disconnected.
    drop(sent);
    rejection.into()
}

impl Read for Connection {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = match self {
                Self::Clear(stream) => stream.read(bytes),
                Self::Sealed(sealed) => sealed.read(bytes),
            };
            // Linux interrupts a read that has a timeout whenever the process is stopped and continued.
            if !read.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::Interrupted) {
                return read;
            }
        }
    }
}

impl Write for Connection {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Clear(stream) => stream.write(bytes),
            Self::Sealed(sealed) => sealed.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Sealed {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        while self.at == self.opened.len() {
            let mut head = [0; RECORD_HEADER_LEN];
            match self.stream.read(&mut head)? {
                0 => return Ok(0),
                had => self.stream.read_exact(&mut head[had..])?,
            }
            self.record.resize(usize::from(u16::from_le_bytes(head)), 0);
            self.stream.read_exact(&mut self.record)?;
            self.at = 0;
            self.opened.clear();
            self.channel.decrypt(&self.record, &mut self.opened)?;
        }
        let read = (&self.opened[self.at..]).read(bytes)?;
        self.at += read;
        Ok(read)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let bytes = &bytes[..bytes.len().min(BLOCK_LEN)];
        self.out.clear();
        self.channel.encrypt(bytes, &mut self.out);
        self.stream.get_mut().write_all(&self.out)?;
        Ok(bytes.len())
    }
}

//! Connections between supervisors, encrypted if the cluster has a key, and the messages on them.
//!
//! A message is sent as a frame: its length (u32, little endian), then the encoded message.

use super::agreement::Digest;
use super::lineage::{Lineage, PeerLog};
use super::rejoin::RaftState;
use super::state_machine::MAX_SNAPSHOT_LEN;
use super::types::Types;
use cluster::control::{MAX_RECORD_LEN, decode_within, encode_within};
use openraft::error::{InstallSnapshotError, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use seal::{
    ChannelError, ChannelPurpose, HANDSHAKE_MAGIC, HANDSHAKE_REPLY_LEN, HANDSHAKE_REQUEST_LEN, Key,
    PendingHandshake, RECORD_HEADER_LEN, SecureChannel,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The longest frame, in bytes.
pub(super) const MAX_FRAME_LEN: usize = 4 << 20;
/// The maximum number of entries in one request.
pub(super) const MAX_ENTRIES: u64 = 300;
/// The maximum size of a snapshot chunk in one request, in bytes.
pub(super) const CHUNK_LEN: usize = 1 << 20;
/// The version of the protocol. Supervisors with another version are refused.
pub(super) const PROTOCOL: u16 = 1;

// The largest request fits in a frame: each record has at most `MAX_RECORD_LEN` bytes and 64 bytes of
// overhead.
const _: () = assert!(MAX_ENTRIES as usize * (MAX_RECORD_LEN + 64) + 4_096 < MAX_FRAME_LEN);
const _: () = assert!(CHUNK_LEN * 2 < MAX_FRAME_LEN);
const _: () = assert!(CHUNK_LEN < MAX_SNAPSHOT_LEN);

/// The first message on a connection, which identifies the sender. The receiver responds only if it rejects
/// the connection, with [`Reply::Refused`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hello {
    pub(super) protocol: u16,
    pub(super) cluster: u64,
    pub(super) from: u64,
    pub(super) to: u64,
}

/// Why a connection is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(super) enum Refusal {
    #[error("it uses version {theirs} of the supervisors' protocol, this supervisor uses {ours}")]
    Protocol { theirs: u16, ours: u16 },
    #[error("it is of cluster {theirs:016x}, this supervisor is of {ours:016x}")]
    Cluster { theirs: u64, ours: u64 },
    #[error("it wants supervisor {wanted}, and this is supervisor {this}")]
    Target { wanted: u64, this: u64 },
    #[error("supervisor {0} is not among the peers of this one")]
    Stranger(u64),
    #[error("a restore or a recovery lies between the two control logs")]
    Lineage,
}

/// A request that follows the `Hello`. The sender normally waits for each reply before it sends the next
/// request.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    Install(InstallSnapshotRequest<Types>),
    /// Asks whether the receiver has no log yet. Older releases do not know this request and close the
    /// connection.
    IsEmpty,
    /// Declares the sender's lineage (which restore of the cluster its control log stems from) for the rest
    /// of this connection. A sender that omits this is treated as having no lineage.
    Lineage(Option<Lineage>),
    /// Sent by a leader that is cut off from a majority of the loggers. The receiver starts an election if it
    /// can reach a majority itself.
    TakeLead,
    /// Asks for the receiver's Raft vote and the end of its log. A supervisor with a newly created store
    /// sends this, to learn what it may have lost before it votes. Releases up to 0.3 do not know this
    /// request, and close the connection.
    RaftState,
    /// Asks the peer for a hash of its first N applied records, to detect logs that have diverged. Releases up
    /// to 0.3 do not know this request, and close the connection.
    Digest(usize),
    /// Sent to the survivors of a recovery: the receiver adopts this lineage, and so refuses the abandoned
    /// supervisors from then on. Releases up to 0.4 do not know this request, and close the connection.
    Fence(Lineage),
    /// Sent by a leader on the leading sequencer's host, with its last log index. The receiver starts an
    /// election if it is healthy, has that entry and is on another host. Releases up to 0.4 do not know this
    /// request, and close the connection.
    TakeLeadIfApart(Option<u64>),
}

/// The response to a request. `Refused` closes the connection.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    Append(Result<AppendEntriesResponse<u64>, RaftError<u64>>),
    Vote(Result<VoteResponse<u64>, RaftError<u64>>),
    Install(Result<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>>),
    Refused(Refusal),
    IsEmpty(bool),
    Lineage(PeerLog),
    TakeLead(bool),
    RaftState(RaftState),
    Digest(Digest),
    Fenced(bool),
}

/// One end of a connection. It must be dropped after an error and after an interrupted read or write.
pub(super) struct Connection {
    stream: TcpStream,
    channel: Option<Box<SecureChannel>>,
}

impl Connection {
    /// Connects to another supervisor.
    pub(super) async fn connect(address: SocketAddr, key: Option<&Key>) -> io::Result<Self> {
        let mut stream = TcpStream::connect(seal::names::resolve_to_connect(address)?).await?;
        stream.set_nodelay(true)?;
        let Some(key) = key else { return Ok(Self { stream, channel: None }) };
        let (greeting, hello) = PendingHandshake::new(key, ChannelPurpose::ControlLog);
        stream.write_all(&hello).await?;
        let mut response = [0; HANDSHAKE_REPLY_LEN];
        stream.read_exact(&mut response).await?;
        let channel = greeting.finish(&response)?;
        Ok(Self { stream, channel: Some(Box::new(channel)) })
    }

    /// Accepts a connection of another supervisor.
    pub(super) async fn accept(mut stream: TcpStream, key: Option<&Key>) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        let Some(key) = key else { return Ok(Self { stream, channel: None }) };
        let mut hello = [0; HANDSHAKE_REQUEST_LEN];
        let (mark, rest) = hello.split_at_mut(HANDSHAKE_MAGIC.len());
        stream.read_exact(mark).await?;
        if mark != HANDSHAKE_MAGIC {
            return Err(ChannelError::Unencrypted.into());
        }
        stream.read_exact(rest).await?;
        let (channel, response) = SecureChannel::accept(key, ChannelPurpose::ControlLog, &hello)?;
        stream.write_all(&response).await?;
        Ok(Self { stream, channel: Some(Box::new(channel)) })
    }

    /// Sends a message.
    pub(super) async fn send_message<T: Serialize>(&mut self, message: &T) -> io::Result<()> {
        self.send_frame(&encode_frame(message)?).await
    }

    /// Sends an encoded frame.
    pub(super) async fn send_frame(&mut self, frame: &[u8]) -> io::Result<()> {
        let Some(channel) = &mut self.channel else { return self.stream.write_all(frame).await };
        let mut sealed = Vec::with_capacity(frame.len() + 64);
        channel.encrypt(frame, &mut sealed);
        self.stream.write_all(&sealed).await
    }

    /// Receives the next message.
    pub(super) async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut bytes = Vec::new();
        self.read(size_of::<u32>(), &mut bytes).await?;
        let head = *bytes.first_chunk().expect("four bytes were read");
        if self.channel.is_none() && head == HANDSHAKE_MAGIC {
            return Err(ChannelError::NoLocalKey.into());
        }
        let end = head.len() + frame_len(head)?;
        self.read(end, &mut bytes).await?;
        if bytes.len() > end {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "unexpected bytes after the end of a frame",
            ));
        }
        decode_message(&bytes[head.len()..])
    }

    /// Reads until `bytes` has the wanted length. An encrypted connection can return more, since it reads
    /// whole records.
    async fn read(&mut self, wanted: usize, bytes: &mut Vec<u8>) -> io::Result<()> {
        let Some(channel) = &mut self.channel else {
            let had = bytes.len();
            bytes.resize(wanted, 0);
            return self.stream.read_exact(&mut bytes[had..]).await.map(|_| ());
        };
        let mut record = Vec::new();
        while bytes.len() < wanted {
            let mut head = [0; RECORD_HEADER_LEN];
            self.stream.read_exact(&mut head).await?;
            record.resize(usize::from(u16::from_le_bytes(head)), 0);
            self.stream.read_exact(&mut record).await?;
            channel.decrypt(&record, bytes)?;
        }
        Ok(())
    }
}

/// Encodes a message with its length prefix.
pub(super) fn encode_frame<T: Serialize>(message: &T) -> io::Result<Vec<u8>> {
    let message = encode_within::<MAX_FRAME_LEN, T>(message)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
    let length = u32::try_from(message.len()).expect("a frame is shorter than 4 GiB");
    let mut bytes = Vec::with_capacity(4 + message.len());
    bytes.extend_from_slice(&length.to_le_bytes());
    bytes.extend_from_slice(&message);
    Ok(bytes)
}

/// Parses a frame's length prefix, and rejects an oversized one before any memory is allocated.
fn frame_len(head: [u8; 4]) -> io::Result<usize> {
    let length = u32::from_le_bytes(head) as usize;
    if length > MAX_FRAME_LEN {
        let text = format!("a frame of {length} bytes is above the limit of {MAX_FRAME_LEN}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    Ok(length)
}

/// Decodes the part of a frame after its length.
fn decode_message<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    decode_within::<MAX_FRAME_LEN, T>(bytes)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

//! The replication protocol between the two sites. The sender opens with a hello, and the receiver replies
//! with the position where its copy ends. The sender then streams batches, which the receiver acknowledges.

use anyhow::Context;
use cluster::control::{decode_within, encode_within};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::fmt;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use wire::{Nanos, Position};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The protocol version.
pub(crate) const VERSION: u16 = 1;
/// The longest message in bytes, except for batches.
const MAX_LEN: usize = 4_096;
/// The longest batch in bytes.
pub(crate) const MAX_BATCH_LEN: usize = 1 << 20;
/// A peer that is silent for this long is treated as disconnected.
pub(crate) const PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// A replicated stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stream {
    /// The sequenced commands.
    Frames,
    /// The committed events.
    Events,
}

impl Stream {
    /// The corresponding stream type of the `journal` crate.
    pub(crate) const fn journal_stream(self) -> journal::Stream {
        match self {
            Self::Frames => journal::Stream::Frames,
            Self::Events => journal::Stream::Events,
        }
    }

    /// The name of the directory that stores this stream. It is the same as in a logger's data directory.
    pub(crate) const fn directory(self) -> &'static str {
        match self {
            Self::Frames => "log",
            Self::Events => "events",
        }
    }
}

impl fmt::Display for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.journal_stream().fmt(f)
    }
}

/// The sender's first message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    pub(crate) version: u16,
    /// The cluster's id, from [`wire::cluster_id`].
    pub(crate) cluster: u64,
    pub(crate) stream: Stream,
}

/// The receiver's reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum HelloReply {
    /// Accepted: resume sending after this message.
    Continue(CopyPosition),
    /// Refused, with the reason.
    Refused(String),
}

/// Identifies the last frame or event that the secondary site has on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CopyPosition {
    /// The frame or event number, or 0 if the copy is empty.
    pub(crate) number: u64,
    /// The frame's position, or for an event, the position of its originating command.
    pub(crate) position: Position,
}

/// The header of a batch. A batch without messages shows that the sender is alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct BatchHeader {
    /// The total length in bytes of the messages that follow.
    pub(crate) length: u32,
    /// The number of the last message committed at the sending site.
    pub(crate) known: u64,
    /// The sending site's clock.
    pub(crate) at: Nanos,
}

/// Sends a message.
pub(crate) async fn send_message<T: Serialize>(
    to: &mut (impl AsyncWrite + Unpin),
    message: &T,
) -> anyhow::Result<()> {
    let body = encode_within::<MAX_LEN, T>(message)?;
    to.write_u32_le(u32::try_from(body.len()).context("a message of 4 KiB at most")?).await?;
    to.write_all(&body).await?;
    Ok(to.flush().await?)
}

/// Receives a message.
pub(crate) async fn receive_message<T: DeserializeOwned>(
    from: &mut (impl AsyncRead + Unpin),
) -> anyhow::Result<T> {
    let length = from.read_u32_le().await? as usize;
    anyhow::ensure!(length <= MAX_LEN, "a message of {length} bytes came: is a relay at the other end?");
    let mut body = vec![0; length];
    from.read_exact(&mut body).await?;
    Ok(decode_within::<MAX_LEN, T>(&body)?)
}

//! Validates `[network]`: socket options, the stream transport and the cluster key.

use super::raw::{self, File};
use super::source::SourceFile;
use super::validate::bytes;
use super::{ConfigurationError, Network, NodeEntry};
use bus::{AeronOptions, GroupTransport};
use seal::Key;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use wire::Nanos;

/// Limits of `max_datagram`, in bytes. The upper one is that of UDP.
const DATAGRAM_BYTES: std::ops::RangeInclusive<u64> = 512..=65_507;
/// Limits of an Aeron term, in bytes.
const TERM_BYTES: std::ops::RangeInclusive<u64> = 64 << 10..=1 << 30;
/// Limits of the time after which a sleeping thread polls an Aeron subscription again.
const POLL_INTERVALS: std::ops::RangeInclusive<Nanos> = Nanos::from_micros(1)..=Nanos::from_millis(10);

/// The default `max_datagram`: the longest datagram that Ethernet carries in one packet.
const DEFAULT_DATAGRAM_BYTES: u64 = bus::DEFAULT_MAX_DATAGRAM as u64;
/// The default `max_datagram` on the loopback interface. It is larger so that a burst needs fewer datagrams.
const DEFAULT_LOOPBACK_DATAGRAM_BYTES: u64 = 16 << 10;

pub(super) fn network(
    source: &SourceFile<'_>,
    file: &File,
    nodes: &[NodeEntry],
) -> Result<Network, ConfigurationError> {
    let raw = &file.network;
    let is_loopback = match raw.interface {
        Some(interface) => interface.is_loopback(),
        None => nodes.iter().filter_map(NodeEntry::known_host).all(|host| host.is_loopback()),
    };
    let by_default = if is_loopback && !raw.transport.is_aeron() {
        DEFAULT_LOOPBACK_DATAGRAM_BYTES
    } else {
        DEFAULT_DATAGRAM_BYTES
    };
    let max_datagram = raw.max_datagram.map_or(by_default, |given| given.0);
    if !DATAGRAM_BYTES.contains(&max_datagram) {
        let reason =
            format!("max_datagram must be between {} and {}", DATAGRAM_BYTES.start(), DATAGRAM_BYTES.end());
        return Err(source.error_near("max_datagram", reason));
    }
    let (carrier, key) = (carrier(source, file)?, key(source, file)?);
    if key.is_some() && carrier != GroupTransport::Multicast {
        let reason = "streams over Aeron are not sealed: leave out the key, or use transport = \"multicast\" or \"unicast\"";
        return Err(source.error_in("network", "key", reason));
    }
    // Leave space for the authentication trailer, which counts towards the configured size.
    let max_datagram = bytes(max_datagram) - key.map_or(0, |_| seal::SEAL_LEN);
    if carrier.longest_packet(max_datagram) > bus::MAX_BATCH_BYTES {
        let reason =
            format!("max_datagram is too large for the streams: use {}B or less", bus::MAX_BATCH_BYTES);
        return Err(source.error_near("max_datagram", reason));
    }
    Ok(Network {
        carrier,
        interface: raw.interface,
        ttl: raw.ttl,
        loopback: raw.loopback,
        receive_buffer: bytes(raw.receive_buffer.0),
        send_buffer: bytes(raw.send_buffer.0),
        max_datagram,
        shared_memory: raw.shared_memory,
        key,
    })
}

/// The transport of the sequenced stream and of the events.
fn carrier(source: &SourceFile<'_>, file: &File) -> Result<GroupTransport, ConfigurationError> {
    if !file.network.transport.is_aeron() {
        return Ok(GroupTransport::Multicast);
    }
    for group in [&file.streams.sequenced, &file.streams.events] {
        let address = *group.get_ref();
        if file.network.transport == raw::Transport::Aeron && address.ip().octets()[3].is_multiple_of(2) {
            let reason = format!(
                "{address} cannot be carried by Aeron, which wants groups with an odd last number and keeps the even one after it for itself"
            );
            return Err(source.error_at(group, reason));
        }
    }
    let raw::Aeron { directory, term_length, look_every } = &file.network.aeron;
    if !term_length.0.is_power_of_two() || !TERM_BYTES.contains(&term_length.0) {
        return Err(source.error_in(
            "network.aeron",
            "term_length",
            "term_length must be a power of two between 64KiB and 1GiB",
        ));
    }
    if !POLL_INTERVALS.contains(&look_every.0) {
        return Err(source.error_in(
            "network.aeron",
            "look_every",
            "look_every must be between 1us and 10ms",
        ));
    }
    let options = AeronOptions {
        directory: source.resolve(directory),
        term_length: bytes(term_length.0),
        poll_interval: look_every.0,
    };
    Ok(GroupTransport::Aeron(options))
}

/// The file mode bits for "other" users.
const OTHER_USERS: u32 = 0o007;

/// Reads the cluster's key. It has a file of its own, since the configuration is not secret.
fn key(source: &SourceFile<'_>, file: &File) -> Result<Option<Key>, ConfigurationError> {
    let Some(path) = &file.network.key else { return Ok(None) };
    let path = source.resolve(path);
    let shown = path.display();
    let reject = |reason: String| source.error_in("network", "key", reason);
    let metadata = fs::metadata(&path).map_err(|error| reject(format!("cannot read {shown}: {error}")))?;
    if metadata.permissions().mode() & OTHER_USERS != 0 {
        return Err(reject(format!(
            "every user of this host may read {shown}: `chmod o= {shown}`, and make a new key if one may have read it"
        )));
    }
    let text = fs::read_to_string(&path).map_err(|error| reject(format!("cannot read {shown}: {error}")))?;
    let key = Key::parse(text.trim()).ok_or_else(|| {
        reject(format!(
            "{shown} must hold 64 hexadecimal digits, as `openssl rand -hex 32` prints them, and while the key is replaced a second such line"
        ))
    })?;
    Ok(Some(key))
}

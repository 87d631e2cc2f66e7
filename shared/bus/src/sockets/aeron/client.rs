//! A wrapper around `aeron-rs` that runs the client conductor on the caller's thread, detects when the media
//! driver exits, and lets a broken client be replaced.
//!
//! It works around these defects in version 0.1.8 of the library:
//!
//! - The conductor thread panics on any error, and can deadlock while a subscription is dropped. We never
//!   start it; the owner calls [`Client::run_conductor`] instead.
//! - The conductor must not run again after an error in the driver's messages, so we drop the client.
//! - A clean driver shutdown is not reported, and publications keep accepting messages after the driver is
//!   killed. We check the driver's heartbeat on every conductor run.
//! - The library panics on unknown driver messages, and the driver broadcasts every message to all clients.
//!   We give the conductor a private buffer and copy only known messages into it. A conductor set up this way
//!   has no exclusive publications.
//! - The idle strategies do not idle, and the default directory depends on the user name. We use neither.
//! - The library's buffers can outlive the slices that they wrap. We create no such buffers: messages are
//!   written into claimed buffers and read in place.
#![allow(unsafe_code)] // `Send`, at the end

use super::AeronOptions;
use aeron_rs::aeron::Aeron;
use aeron_rs::client_conductor::ClientConductor;
use aeron_rs::cnc_file_descriptor;
use aeron_rs::concurrent::agent_runner::Agent;
use aeron_rs::concurrent::atomic_buffer::{AlignedBuffer, AtomicBuffer};
use aeron_rs::concurrent::broadcast::broadcast_buffer_descriptor::TRAILER_LENGTH;
use aeron_rs::concurrent::broadcast::broadcast_receiver::BroadcastReceiver;
use aeron_rs::concurrent::broadcast::broadcast_transmitter::BroadcastTransmitter;
use aeron_rs::concurrent::broadcast::copy_broadcast_receiver::CopyBroadcastReceiver;
use aeron_rs::concurrent::ring_buffer::ManyToOneRingBuffer;
use aeron_rs::context::Context;
use aeron_rs::driver_proxy::DriverProxy;
use aeron_rs::subscription::Subscription;
use aeron_rs::utils::errors::{AeronError, DriverInteractionError};
use aeron_rs::utils::memory_mapped_file::MemoryMappedFile;
use aeron_rs::utils::misc::unix_time_ms;
use std::ffi::CString;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The media driver is considered dead if its heartbeat is older than this, in ms. By default it heartbeats
/// once a second.
const DRIVER_SILENCE_MS: u64 = 4_000;
/// Interval between two checks for the driver's answer.
const CHECK_INTERVAL: Duration = Duration::from_micros(200);
/// The Aeron stream id. It is constant because each Lockstep stream has its own channel.
const STREAM: i32 = 1;
/// The types of the driver's messages that the library knows.
const KNOWN_MESSAGES: RangeInclusive<i32> = 0x0F01..=0x0F0A;
/// The longest driver message that the library accepts, in bytes. No message meant for this client is longer.
const MAX_MESSAGE_LEN: i32 = 4_096;

/// State of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClientState {
    /// The client can be used.
    Connected,
    /// The client lost its connection to the driver, for example after a long process pause. Creating a new
    /// client recovers.
    Lost,
    /// The media driver has exited.
    DriverGone,
}

/// Set by the library's error handler, and checked at each run of the conductor.
#[derive(Clone, Debug, Default)]
struct ErrorFlags {
    any: Arc<AtomicBool>,
    driver_silent: Arc<AtomicBool>,
}

impl ErrorFlags {
    fn record(&self, error: &AeronError) {
        if matches!(error, AeronError::DriverTimeout(DriverInteractionError::WasInactive(_))) {
            self.driver_silent.store(true, Ordering::Relaxed);
        }
        self.any.store(true, Ordering::Relaxed);
        tracing::warn!(%error, "Aeron reported an error");
    }
}

/// Copies the driver's known messages into the buffer that the conductor reads.
struct MessageFilter {
    from: BroadcastReceiver,
    to: BroadcastTransmitter,
    buffer: AlignedBuffer,
}

impl MessageFilter {
    fn new(from_driver: AtomicBuffer) -> Result<Self, AeronError> {
        // Aeron limits a broadcast message to one eighth of the buffer's capacity.
        let buffer = AlignedBuffer::with_capacity(8 * MAX_MESSAGE_LEN + TRAILER_LENGTH);
        let to = BroadcastTransmitter::new(AtomicBuffer::from_aligned(&buffer))?;
        Ok(Self { from: BroadcastReceiver::new(from_driver)?, to, buffer })
    }

    fn receiver(&self) -> Result<CopyBroadcastReceiver, AeronError> {
        let receiver = BroadcastReceiver::new(AtomicBuffer::from_aligned(&self.buffer))?;
        Ok(CopyBroadcastReceiver::new(Arc::new(Mutex::new(receiver))))
    }

    /// Passes on the next known message, if there is one. Returns false if the driver has overwritten
    /// messages that were not read.
    fn pass_next(&mut self) -> bool {
        let Self { from, to, .. } = self;
        while from.receive_next() {
            let (kind, length) = (from.type_id(), from.length());
            if from.lapped_count() > 0 || !from.validate() {
                return false;
            }
            if KNOWN_MESSAGES.contains(&kind) && length <= MAX_MESSAGE_LEN {
                return to.transmit(kind, from.buffer(), from.offset(), length).is_ok() && from.validate();
            }
        }
        true
    }
}

/// A connection to a media driver, for one thread.
pub(super) struct Client {
    conductor: Arc<Mutex<ClientConductor>>,
    messages: MessageFilter,
    context: Context,
    /// The client-to-driver command ring, which also holds the driver's heartbeat. It points into the `_file`
    /// mapping.
    driver: Arc<ManyToOneRingBuffer>,
    _file: MemoryMappedFile,
    errors: ErrorFlags,
}

impl Client {
    /// Connects to the driver of this directory.
    pub(super) fn connect(options: &AeronOptions) -> Result<Self, String> {
        let directory = options.directory.display().to_string();
        Self::open(directory.clone()).map_err(|error| {
            format!(
                "no media driver answers in {directory} ({error}): start one there (AERON_DIR), or name another \
                 one's directory in network.aeron.directory"
            )
        })
    }

    #[expect(clippy::arc_with_non_send_sync, reason = "the library asks for these types")]
    fn open(directory: String) -> Result<Self, AeronError> {
        let errors = ErrorFlags::default();
        let mut context = Context::new();
        context.set_aeron_dir(directory);
        context.set_media_driver_timeout(DRIVER_SILENCE_MS);
        context.set_error_handler({
            let errors = errors.clone();
            move |error: AeronError| errors.record(&error)
        });
        let file = Aeron::map_cnc_file(&context)?;
        let driver = Arc::new(ManyToOneRingBuffer::new(cnc_file_descriptor::create_to_driver_buffer(&file))?);
        let messages = MessageFilter::new(cnc_file_descriptor::create_to_clients_buffer(&file))?;
        let conductor = ClientConductor::new(
            unix_time_ms,
            Arc::new(DriverProxy::new(Arc::clone(&driver))),
            Arc::new(Mutex::new(messages.receiver()?)),
            cnc_file_descriptor::create_counter_metadata_buffer(&file),
            cnc_file_descriptor::create_counter_values_buffer(&file),
            context.new_publication_handler(),
            context.new_exclusive_publication_handler(),
            context.new_subscription_handler(),
            context.error_handler(),
            context.available_counter_handler(),
            context.unavailable_counter_handler(),
            context.close_client_handler(),
            context.media_driver_timeout(),
            context.resource_linger_timeout(),
            cnc_file_descriptor::client_liveness_timeout(&file).unsigned_abs(),
            context.pre_touch_mapped_memory(),
        );
        Ok(Self { conductor, messages, context, driver, _file: file, errors })
    }

    /// Runs the conductor, which handles the driver's messages and sends the client's heartbeat. Call it many
    /// times a second, and before every subscription read so that buffers reclaimed by the driver are never
    /// read.
    pub(super) fn run_conductor(&mut self) -> ClientState {
        // Each iteration handles one driver message.
        while !self.errors.any.load(Ordering::Relaxed) {
            if !self.messages.pass_next() {
                tracing::warn!("messages of the media driver were lost");
                self.errors.any.store(true, Ordering::Relaxed);
                break;
            }
            match lock(&self.conductor).do_work() {
                Ok(0) => break,
                Ok(_) => {}
                Err(error) => self.errors.record(&error),
            }
        }
        // On a clean shutdown, the driver writes a negative heartbeat time.
        if self.errors.driver_silent.load(Ordering::Relaxed) || self.driver.consumer_heartbeat_time() < 0 {
            ClientState::DriverGone
        } else if self.errors.any.load(Ordering::Relaxed) {
            ClientState::Lost
        } else {
            ClientState::Connected
        }
    }

    /// Opens a publication, using `interface` for multicast. The channel is made unique, so that the media
    /// driver never shares the publication with another node, or reuses one left behind by a killed node.
    pub(super) fn publish(
        &mut self,
        channel: &str,
        interface: Option<Ipv4Addr>,
    ) -> Result<Publication, String> {
        // The driver shares one publication per endpoint. A random port on the interface makes this endpoint
        // distinct; nothing binds to that port.
        let endpoint = interface.map_or_else(String::new, |address| {
            let any = if address.is_unspecified() { "/0" } else { "" };
            format!("|interface={address}:{}{any}", rand::random_range(1..=u16::MAX))
        });
        // Avoid low session ids, which the driver reserves.
        let channel = &format!("{channel}{endpoint}|session-id={}", rand::random_range(1 << 16..i32::MAX));
        let id = lock(&self.conductor).add_publication(channel_name(channel)?, STREAM);
        let id = id.map_err(|error| rejected(channel, &error))?;
        self.wait_for_answer(channel, |conductor| conductor.find_publication(id)).map(Publication)
    }

    /// Opens a subscription.
    pub(super) fn subscribe(&mut self, channel: &str) -> Result<Arc<Mutex<Subscription>>, String> {
        let (on_new, on_gone) =
            (self.context.available_image_handler(), self.context.unavailable_image_handler());
        let id = lock(&self.conductor).add_subscription(channel_name(channel)?, STREAM, on_new, on_gone);
        let id = id.map_err(|error| rejected(channel, &error))?;
        self.wait_for_answer(channel, |conductor| conductor.find_subscription(id))
    }

    /// Waits for the driver's answer: usually less than a millisecond, at most [`DRIVER_SILENCE_MS`].
    fn wait_for_answer<T>(
        &mut self,
        channel: &str,
        mut find: impl FnMut(&mut ClientConductor) -> Result<T, AeronError>,
    ) -> Result<T, String> {
        loop {
            if self.run_conductor() != ClientState::Connected {
                return Err(format!(
                    "the media driver has exited, or has dropped this client, while {channel} is opened"
                ));
            }
            let found = find(&mut lock(&self.conductor));
            match found {
                Ok(found) => return Ok(found),
                Err(AeronError::SubscriptionNotReady(_) | AeronError::PublicationNotReady(_)) => {
                    std::thread::park_timeout(CHECK_INTERVAL);
                }
                Err(error) => return Err(rejected(channel, &error)),
            }
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // `on_close` never returns an error.
        let _ = lock(&self.conductor).on_close();
    }
}

fn channel_name(channel: &str) -> Result<CString, String> {
    CString::new(channel).map_err(|_| format!("{channel:?} has a zero byte in it"))
}

fn rejected(channel: &str, error: &AeronError) -> String {
    format!("the media driver refuses {channel}: {error}")
}

/// Locks a mutex that only one thread uses.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An Aeron publication, used by one thread at a time.
pub(super) struct Publication(pub(super) Arc<Mutex<aeron_rs::publication::Publication>>);

impl Publication {
    /// Changes the destinations of a multi-destination-cast publication from the list `from` to the list
    /// `to`. Does not wait for the media driver to confirm the changes.
    pub(super) fn redirect(&self, from: &[SocketAddrV4], to: &[SocketAddrV4]) -> Result<(), String> {
        let mut publication = lock(&self.0);
        let gone = from.iter().filter(|address| !to.contains(address)).map(|address| (address, false));
        let new = to.iter().filter(|address| !from.contains(address)).map(|address| (address, true));
        for (address, is_new) in gone.chain(new) {
            let channel = format!("aeron:udp?endpoint={address}");
            let name = channel_name(&channel)?;
            let asked =
                if is_new { publication.add_destination(name) } else { publication.remove_destination(name) };
            asked.map_err(|error| rejected(&channel, &error))?;
        }
        Ok(())
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("errors", &self.errors).finish_non_exhaustive()
    }
}

impl fmt::Debug for Publication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Publication")
    }
}

// SAFETY: `Client` and `Publication` are `!Send` only because they hold boxed callbacks, and raw pointers
// into mapped files and the filter's buffer. The values own those mappings, which are valid on every thread.
// The callbacks are the library's plain functions and our error handler, which captures only atomics. There
// is no conductor thread, every mutating method takes `&mut self` or a lock, and neither type is `Sync` or
// `Clone`, so only one thread uses them at a time.
unsafe impl Send for Client {}
// SAFETY: the argument for `Client` applies. In addition, the inner `Arc` is shared only with the client's
// conductor, which holds a weak reference and runs on the owner's thread.
unsafe impl Send for Publication {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::aeron::MediaDriver;

    /// The driver broadcasts message types 0x0F0B to 0x0F0D when Aeron Archive clients use it.
    #[test]
    fn messages_of_the_driver_that_the_library_does_not_know_are_skipped() {
        let Ok(program) = MediaDriver::find() else {
            return test_support::skip::skip(test_support::skip::needs::AERON);
        };
        let driver = MediaDriver::start(&program).unwrap();
        let mut client = Client::open(driver.directory().display().to_string()).unwrap();
        // The driver sends nothing before the first command, so this is the only writer.
        let file = Aeron::map_cnc_file(&client.context).unwrap();
        let mut to_clients =
            BroadcastTransmitter::new(cnc_file_descriptor::create_to_clients_buffer(&file)).unwrap();
        let zeros = AlignedBuffer::with_capacity(2 * MAX_MESSAGE_LEN);
        for (kind, length) in [(0x0F0B, 16), (0x0F0C, 64), (0x0F0D, 12), (0x0FFF, 8), (0x0F01, zeros.len())] {
            to_clients.transmit(kind, &AtomicBuffer::from_aligned(&zeros), 0, length).unwrap();
        }
        assert_eq!(client.run_conductor(), ClientState::Connected);
        assert!(client.subscribe("aeron:ipc").is_ok());
    }
}

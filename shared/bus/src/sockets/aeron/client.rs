//! A wrapper around `aeron-rs`: its conductor runs in the caller's thread, the end of the driver is detected,
//! and a broken client can be replaced.
//!
//! Defects of the library (0.1.8) that this module contains:
//!
//! - Its own thread would panic at every error, and can deadlock while a subscription is dropped. It is not
//!   started: the owner calls [`Client::run_conductor`].
//! - After an error in the driver's messages its conductor must not run again. The client is dropped instead.
//! - It does not report an orderly end of the driver, and publications accept messages after the driver was
//!   killed. So each run of the conductor checks the driver's heartbeat.
//! - It panics at a message of the driver that it does not know, and the driver sends each message to all clients. So its conductor
//!   reads a buffer of its own, into which only known messages are copied. Such a conductor has no exclusive publications.
//! - Its idle strategies do not idle, and its default directory depends on the user's name. Neither is used.
//! - Its buffers can outlive the slices that they refer to. None is made: messages are written into claimed
//!   buffers and read in place.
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

/// Age of the last heartbeat at which the driver counts as gone, in ms. By default it beats once a second.
const DRIVER_SILENCE_MS: u64 = 4_000;
/// Interval between two checks for the driver's answer.
const CHECK_INTERVAL: Duration = Duration::from_micros(200);
/// Stream number within a channel. Each stream has a channel of its own.
const STREAM: i32 = 1;
/// The types of the driver's messages that the library knows.
const KNOWN_MESSAGES: RangeInclusive<i32> = 0x0F01..=0x0F0A;
/// The longest message that the library takes, in bytes. None that concerns this client is longer.
const MAX_MESSAGE_LEN: i32 = 4_096;

/// State of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClientState {
    /// The client can be used.
    Connected,
    /// Driver and client have lost each other, for example after a long pause of this process. A new client
    /// works again.
    Lost,
    /// The driver has ended.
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
        // A message may fill an eighth of a buffer.
        let buffer = AlignedBuffer::with_capacity(8 * MAX_MESSAGE_LEN + TRAILER_LENGTH);
        let to = BroadcastTransmitter::new(AtomicBuffer::from_aligned(&buffer))?;
        Ok(Self { from: BroadcastReceiver::new(from_driver)?, to, buffer })
    }

    fn receiver(&self) -> Result<CopyBroadcastReceiver, AeronError> {
        let receiver = BroadcastReceiver::new(AtomicBuffer::from_aligned(&self.buffer))?;
        Ok(CopyBroadcastReceiver::new(Arc::new(Mutex::new(receiver))))
    }

    /// Passes on the next known message, if there is one. Returns false if the driver has overwritten messages that were not read.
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
    /// The client's command buffer, which also holds the driver's heartbeat. It lies in `_file`.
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

    /// Runs the conductor: handles the driver's messages and sends the client's heartbeat. Call it many times
    /// a second, and before each read of a subscription, since buffers that the driver has taken back must
    /// not be read.
    pub(super) fn run_conductor(&mut self) -> ClientState {
        // Each turn handles one message.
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
        // On an orderly end the driver writes a negative heartbeat.
        if self.errors.driver_silent.load(Ordering::Relaxed) || self.driver.consumer_heartbeat_time() < 0 {
            ClientState::DriverGone
        } else if self.errors.any.load(Ordering::Relaxed) {
            ClientState::Lost
        } else {
            ClientState::Connected
        }
    }

    /// Opens a publication, for multicast at this interface. It is shared with no other node at the same driver, nor with a killed one.
    pub(super) fn publish(
        &mut self,
        channel: &str,
        interface: Option<Ipv4Addr>,
    ) -> Result<Publication, String> {
        // A driver has one publication for each endpoint. The interface's port makes a new endpoint, though nothing is bound to it.
        let endpoint = interface.map_or_else(String::new, |address| {
            let any = if address.is_unspecified() { "/0" } else { "" };
            format!("|interface={address}:{}{any}", rand::random_range(1..=u16::MAX))
        });
        // The driver keeps the lowest numbers for itself.
        let channel = &format!("{channel}{endpoint}|session-id={}", rand::random_range(1 << 16..i32::MAX));
        let id = lock(&self.conductor).add_publication(channel_name(channel)?, STREAM);
        let id = id.map_err(|error| refused(channel, &error))?;
        self.wait_for_answer(channel, |conductor| conductor.find_publication(id)).map(Publication)
    }

    /// Opens a subscription.
    pub(super) fn subscribe(&mut self, channel: &str) -> Result<Arc<Mutex<Subscription>>, String> {
        let (on_new, on_gone) =
            (self.context.available_image_handler(), self.context.unavailable_image_handler());
        let id = lock(&self.conductor).add_subscription(channel_name(channel)?, STREAM, on_new, on_gone);
        let id = id.map_err(|error| refused(channel, &error))?;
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
                Err(error) => return Err(refused(channel, &error)),
            }
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // It reports no error.
        let _ = lock(&self.conductor).on_close();
    }
}

fn channel_name(channel: &str) -> Result<CString, String> {
    CString::new(channel).map_err(|_| format!("{channel:?} has a zero byte in it"))
}

fn refused(channel: &str, error: &AeronError) -> String {
    format!("the media driver refuses {channel}: {error}")
}

/// Locks a mutex that only one thread uses.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A publication of one thread.
pub(super) struct Publication(pub(super) Arc<Mutex<aeron_rs::publication::Publication>>);

impl Publication {
    /// Changes the destinations of a multi-destination cast. The driver's answers are not awaited.
    pub(super) fn redirect(&self, from: &[SocketAddrV4], to: &[SocketAddrV4]) -> Result<(), String> {
        let mut publication = lock(&self.0);
        let gone = from.iter().filter(|address| !to.contains(address)).map(|address| (address, false));
        let new = to.iter().filter(|address| !from.contains(address)).map(|address| (address, true));
        for (address, is_new) in gone.chain(new) {
            let channel = format!("aeron:udp?endpoint={address}");
            let name = channel_name(&channel)?;
            let asked =
                if is_new { publication.add_destination(name) } else { publication.remove_destination(name) };
            asked.map_err(|error| refused(&channel, &error))?;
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

// SAFETY: what keeps these two from being `Send` are raw pointers into mapped files and into the filter's buffer, and boxed callbacks. The
// maps belong to the values themselves and hold for every thread of the process. The callbacks are the library's own plain
// functions and the error handler above, which has nothing but atomics. There is no conductor's thread, all methods that change
// something take `&mut self` or a lock, and neither type is `Sync` or can be cloned: one thread at a time uses them.
unsafe impl Send for Client {}
// SAFETY: as above; the `Arc` inside is shared with nobody but the client's conductor, which holds it weakly and runs in the
// owner's thread.
unsafe impl Send for Publication {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::aeron::MediaDriver;

    /// Clients of Aeron Archive cause 0x0F0B to 0x0F0D.
    #[test]
    fn messages_of_the_driver_that_the_library_does_not_know_are_skipped() {
        let Ok(program) = MediaDriver::find() else {
            return testing::skip::skip(testing::skip::needs::AERON);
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

//! A process's shared-memory segment, which its peers map read-only. It holds a ring of outgoing datagrams,
//! the addresses of the process's sockets, and its threads' sleep states.
//!
//! Only the owner writes. Readers treat the contents as untrusted: they validate every value and, as with a
//! seqlock, discard data that was overwritten while they copied it. A process that crashes or writes garbage
//! therefore loses only its own datagrams.

use memory::shared::{ObservedWords, SharedWords, WORD_LEN};
use std::fs::File;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::atomic::{AtomicU64, Ordering, fence};
use std::sync::{Mutex, PoisonError};

/// The magic number in a segment's first word. Its last character is the version of the segment's layout.
const MAGIC: u64 = u64::from_le_bytes(*b"LOCKSHM1");
/// The maximum number of receiving threads per process.
pub(super) const MAX_READERS: usize = 16;
/// The maximum number of peers whose rings one process reads.
pub(super) const MAX_PEERS: usize = 64;
/// The maximum number of receiving sockets of a process. Further ones receive through the network.
const MAX_SOCKETS: usize = 256;
/// The number of words in a cache line.
const LINE: usize = 8;

/// Where the segment stores its owning process's random id (token). This and the following offsets are in
/// 64-bit words.
const TOKEN: usize = 1;
/// The offset of a counter that increases whenever the socket or peer table changes.
const CHANGES: usize = 2;
/// The offsets of the ring's two write positions, which count words since creation. `TAIL` is the end of the
/// last complete batch; `RESERVED` is the end of the batch being written.
const TAIL: usize = LINE;
const RESERVED: usize = LINE + 1;
const PEERS: usize = 2 * LINE;
/// The offset of the sleep counters, one cache line per thread. A counter is odd while its thread sleeps.
const SLEEPS: usize = PEERS + MAX_PEERS;
/// The offset of the socket table. Each entry has two words: the address, and the reader's slot combined with
/// [`WAKES`].
const SOCKETS: usize = SLEEPS + MAX_READERS * LINE;
const RING: usize = (SOCKETS + 2 * MAX_SOCKETS).next_multiple_of(512);
/// Length of the ring in words: 4 MiB. A reader that is further behind has lost datagrams, and requests them
/// again.
const RING_WORDS: usize = (4 << 20) / WORD_LEN;
/// Length of the file in bytes.
pub(super) const SEGMENT_LEN: u64 = ((RING + RING_WORDS) * WORD_LEN) as u64;

/// A flag in a socket entry's second word: datagrams for this socket wake its thread.
const WAKES: u64 = 1 << 32;
/// A flag in a socket entry's first word: the entry is in use.
const IS_OPEN: u64 = 1 << 63;

/// The number of header words per batch: the batch and datagram lengths, the destination, and the sender.
const BATCH_HEADER: usize = 3;
/// The maximum number of bytes of a batch.
const MAX_BATCH_LEN: usize = crate::mold::MAX_UDP_PAYLOAD;

fn pack(address: SocketAddrV4) -> u64 {
    IS_OPEN | (u64::from(u32::from(*address.ip())) << 16) | u64::from(address.port())
}

fn unpack(word: u64) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from((word >> 16) as u32), word as u16)
}

/// The segment of this process.
#[derive(Debug)]
pub(super) struct OwnSegment {
    words: SharedWords,
    /// Held while a thread writes to the ring, or adds a socket.
    writing: Mutex<()>,
}

impl OwnSegment {
    /// Maps a new file of [`SEGMENT_LEN`] zero bytes.
    pub(super) fn create(file: &File, token: u64) -> io::Result<Self> {
        let segment = Self { words: SharedWords::map(file)?, writing: Mutex::new(()) };
        segment.word(TOKEN).store(token, Ordering::Relaxed);
        segment.word(0).store(MAGIC, Ordering::Release);
        Ok(segment)
    }

    fn word(&self, at: usize) -> &AtomicU64 {
        &self.words.words()[at]
    }

    fn count_change(&self) {
        self.word(CHANGES).fetch_add(1, Ordering::Release);
    }

    /// Appends a batch of `segment_len`-byte datagrams; the last may be shorter. Drops a batch that exceeds
    /// the maximum UDP payload.
    pub(super) fn write(&self, from: SocketAddrV4, to: SocketAddrV4, bytes: &[u8], segment_len: usize) {
        if bytes.len() > MAX_BATCH_LEN {
            return;
        }
        let _writing = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        let words = self.words.words();
        let ring = &words[RING..];
        let begin = words[TAIL].load(Ordering::Relaxed);
        let end = begin + (BATCH_HEADER + bytes.len().div_ceil(WORD_LEN)) as u64;
        // Publish the reservation before writing, so that a reader copying the old contents can detect the
        // overwrite.
        words[RESERVED].store(end, Ordering::Relaxed);
        fence(Ordering::Release);
        let header = [bytes.len() as u64 | (segment_len.max(1) as u64) << 32, pack(to), pack(from)];
        let mut at = place(begin);
        for word in header {
            ring[at].store(word, Ordering::Relaxed);
            at = (at + 1) % RING_WORDS;
        }
        // The payload may wrap around the end of the ring.
        let (first, rest) = bytes.split_at(bytes.len().min((RING_WORDS - at) * WORD_LEN));
        for (part, at) in [(first, at), (rest, 0)] {
            for (word, chunk) in ring[at..].iter().zip(part.chunks(WORD_LEN)) {
                let mut padded = [0; WORD_LEN];
                padded[..chunk.len()].copy_from_slice(chunk);
                word.store(u64::from_ne_bytes(padded), Ordering::Relaxed);
            }
        }
        words[TAIL].store(end, Ordering::Release);
    }

    /// Advertises a socket that thread `reader` reads. Returns its slot, or `None` if the table is full.
    pub(super) fn add_socket(&self, address: SocketAddrV4, reader: usize, wakes: bool) -> Option<usize> {
        let _writing = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        let is_free = |at: &usize| self.word(SOCKETS + 2 * at).load(Ordering::Relaxed) == 0;
        let at = (0..MAX_SOCKETS).find(is_free)?;
        self.word(SOCKETS + 2 * at + 1).store(reader as u64 | (u64::from(wakes) * WAKES), Ordering::Relaxed);
        self.word(SOCKETS + 2 * at).store(pack(address), Ordering::Release);
        self.count_change();
        Some(at)
    }

    pub(super) fn remove_socket(&self, at: usize) {
        self.word(SOCKETS + 2 * at).store(0, Ordering::Relaxed);
        self.count_change();
    }

    /// Sets whether a datagram for the socket wakes its thread.
    pub(super) fn set_wakes(&self, at: usize, wakes: bool) {
        let word = self.word(SOCKETS + 2 * at + 1);
        let reader = word.load(Ordering::Relaxed) % WAKES;
        word.store(reader | (u64::from(wakes) * WAKES), Ordering::Relaxed);
    }

    /// Publishes which other processes this one reads.
    pub(super) fn set_peers(&self, tokens: impl Iterator<Item = u64>) {
        let all = tokens.chain(std::iter::repeat(0));
        for (at, token) in (0..MAX_PEERS).zip(all) {
            self.word(PEERS + at).store(token, Ordering::Release);
        }
        self.count_change();
    }

    /// Marks a thread as asleep. The thread must then check for datagrams once more. This prevents a lost
    /// wake-up: either the thread sees a new datagram, or the sender sees the mark.
    pub(super) fn begin_sleep(&self, reader: usize) {
        self.word(SLEEPS + reader * LINE).fetch_add(1, Ordering::SeqCst);
        fence(Ordering::SeqCst);
    }

    /// Marks a thread as awake again.
    pub(super) fn end_sleep(&self, reader: usize) {
        self.word(SLEEPS + reader * LINE).fetch_add(1, Ordering::Relaxed);
    }
}

/// Converts a monotonic position to an index into the ring.
const fn place(position: u64) -> usize {
    (position % RING_WORDS as u64) as usize
}

/// A batch in the ring of another process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BatchHeader {
    pub(super) to: SocketAddrV4,
    pub(super) from: SocketAddrV4,
    pub(super) segment_len: usize,
}

/// The result of reading the ring of another process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// There is nothing new.
    Empty,
    /// A batch, whose bytes are in the buffer.
    Batch(BatchHeader),
    /// The writer lapped the reader and overwrote unread data. The cursor skips to the current tail.
    Overrun,
    /// The ring's contents are malformed.
    Invalid,
}

/// A receiving socket of another process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PeerSocket {
    at: usize,
    address: u64,
}

/// The segment of another process.
#[derive(Debug)]
pub(super) struct PeerSegment(ObservedWords);

impl PeerSegment {
    /// Maps another process's segment read-only, and checks its size, its magic number and that it carries
    /// `token`, the owner's random id.
    pub(super) fn open(file: &File, token: u64) -> io::Result<Self> {
        let words = ObservedWords::map(file)?;
        if words.count() != RING + RING_WORDS || words.load(0) != MAGIC || words.load(TOKEN) != token {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "it is no shared memory of this release of Lockstep",
            ));
        }
        fence(Ordering::Acquire);
        Ok(Self(words))
    }

    /// A counter that increases whenever the peer's socket table or peer list changes.
    pub(super) fn changes(&self) -> u64 {
        let changes = self.0.load(CHANGES);
        fence(Ordering::Acquire);
        changes
    }

    /// Whether this peer reads the ring of the process identified by `token`.
    pub(super) fn reads(&self, token: u64) -> bool {
        (0..MAX_PEERS).any(|at| self.0.load(PEERS + at) == token)
    }

    /// The peer's sockets that receive `address`.
    pub(super) fn sockets(&self, address: SocketAddrV4) -> impl Iterator<Item = PeerSocket> {
        let address = pack(address);
        let found = (0..MAX_SOCKETS).filter(move |at| self.0.load(SOCKETS + 2 * at) == address);
        found.map(move |at| PeerSocket { at, address })
    }

    /// Returns the slot and sleep counter of the thread to wake after writing a datagram for `socket`.
    /// Returns `None` if the thread is awake, or the socket is closed or has wake-ups disabled.
    pub(super) fn sleeper(&self, socket: PeerSocket) -> Option<(usize, u64)> {
        let (address, reader) =
            (self.0.load(SOCKETS + 2 * socket.at), self.0.load(SOCKETS + 2 * socket.at + 1));
        let reader_at = (reader % WAKES) as usize;
        if address != socket.address || reader & WAKES == 0 || reader_at >= MAX_READERS {
            return None;
        }
        let sleep = self.0.load(SLEEPS + reader_at * LINE);
        (sleep % 2 == 1).then_some((reader_at, sleep))
    }

    /// The ring position just past the last complete batch.
    pub(super) fn tail(&self) -> u64 {
        let tail = self.0.load(TAIL);
        fence(Ordering::Acquire);
        tail
    }

    /// Copies the batch at `cursor` into `buffer` and advances the cursor.
    pub(super) fn read(&self, cursor: &mut u64, buffer: &mut Vec<u8>) -> Next {
        let tail = self.tail();
        if tail == *cursor {
            return Next::Empty;
        }
        let begin = std::mem::replace(cursor, tail);
        if begin > tail {
            return Next::Invalid;
        }
        if tail - begin > RING_WORDS as u64 {
            return Next::Overrun;
        }
        let at = |offset: usize| RING + place(begin.wrapping_add(offset as u64));
        let (lengths, to, from) = (self.0.load(at(0)), self.0.load(at(1)), self.0.load(at(2)));
        let (len, segment_len) = ((lengths % (1 << 32)) as usize, (lengths >> 32) as usize);
        let words = len.div_ceil(WORD_LEN);
        let end = begin.saturating_add((BATCH_HEADER + words) as u64);
        let is_valid = len <= MAX_BATCH_LEN && end <= tail && segment_len > 0;
        if is_valid {
            buffer.clear();
            let (first_at, in_ring) = (at(BATCH_HEADER), RING + RING_WORDS - at(BATCH_HEADER));
            self.0.copy(first_at, words.min(in_ring), buffer);
            self.0.copy(RING, words.saturating_sub(in_ring), buffer);
            buffer.truncate(len);
        }
        // Seqlock-style validation: discard the copy if the writer has started to overwrite this part of the
        // ring.
        fence(Ordering::Acquire);
        if self.0.load(RESERVED).wrapping_sub(begin) > RING_WORDS as u64 {
            return Next::Overrun;
        }
        if !is_valid {
            return Next::Invalid;
        }
        *cursor = end;
        Next::Batch(BatchHeader { to: unpack(to), from: unpack(from), segment_len })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const fn address(last: u8) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::new(127, 0, 0, last), 9_000 + last as u16)
    }

    fn segments() -> (OwnSegment, PeerSegment) {
        let file = tempfile::tempfile().unwrap();
        file.set_len(SEGMENT_LEN).unwrap();
        let own = OwnSegment::create(&file, 7).unwrap();
        assert!(PeerSegment::open(&file, 8).is_err(), "it is the segment of another process");
        (own, PeerSegment::open(&file, 7).unwrap())
    }

    #[test]
    fn a_reader_that_is_too_far_behind_goes_on_behind_what_is_lost() {
        let (own, other) = segments();
        let (mut cursor, mut buffer) = (0, Vec::new());
        assert_eq!(other.read(&mut cursor, &mut buffer), Next::Empty);
        for _ in 0..100 {
            own.write(address(1), address(2), &[3; 60_000], 1_000);
        }
        assert_eq!(other.read(&mut cursor, &mut buffer), Next::Overrun);
        assert_eq!(other.read(&mut cursor, &mut buffer), Next::Empty);
        own.write(address(1), address(2), b"next", 4);
        let header = BatchHeader { to: address(2), from: address(1), segment_len: 4 };
        assert_eq!(other.read(&mut cursor, &mut buffer), Next::Batch(header));
        assert_eq!(buffer, b"next");
    }

    #[test]
    fn a_thread_is_to_be_woken_if_it_sleeps_and_its_socket_wakes_it() {
        let (own, other) = segments();
        let at = own.add_socket(address(1), 3, true).unwrap();
        let socket = other.sockets(address(1)).next().unwrap();
        assert_eq!(other.sockets(address(2)).count(), 0);
        assert_eq!(other.sleeper(socket), None, "it is awake");
        own.begin_sleep(3);
        assert_eq!(other.sleeper(socket), Some((3, 1)));
        own.set_wakes(at, false);
        assert_eq!(other.sleeper(socket), None, "the socket can wait");
        own.set_wakes(at, true);
        assert_eq!(other.sleeper(socket), Some((3, 1)));
        own.remove_socket(at);
        assert_eq!(other.sleeper(socket), None, "the socket is closed");
        assert_eq!(own.add_socket(address(4), 3, true), Some(at));
        assert_eq!(other.sleeper(socket), None, "another socket took its place");
        assert_eq!(other.changes(), 3);
    }

    #[test]
    fn a_process_says_which_others_it_reads() {
        let (own, other) = segments();
        own.set_peers([5, 6].into_iter());
        assert!(other.reads(5) && other.reads(6) && !other.reads(7));
        own.set_peers([6].into_iter());
        assert!(!other.reads(5) && other.reads(6));
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 16, ..ProptestConfig::default() })]

        /// Batches of any length arrive intact, including those that wrap around the ring.
        #[test]
        fn batches_arrive_whole_and_in_order(lengths in prop::collection::vec(0..MAX_BATCH_LEN, 80..150)) {
            let (own, other) = segments();
            let (mut cursor, mut buffer) = (0, Vec::new());
            for (number, length) in lengths.into_iter().enumerate() {
                let bytes: Vec<u8> = (0..length).map(|at| (at * 31 + number) as u8).collect();
                own.write(address(1), address(2), &bytes, 7);
                let header = BatchHeader { to: address(2), from: address(1), segment_len: 7 };
                prop_assert_eq!(other.read(&mut cursor, &mut buffer), Next::Batch(header));
                prop_assert!(buffer == bytes);
            }
            prop_assert_eq!(other.read(&mut cursor, &mut buffer), Next::Empty);
        }

        /// Whatever garbage a peer's segment contains, reading terminates and never yields more than
        /// `MAX_BATCH_LEN` bytes.
        #[test]
        fn nonsense_in_the_ring_does_no_harm(
            words in prop::collection::vec(any::<u64>(), 64),
            short in prop::collection::vec(0..200_u64, 64),
            tail in prop_oneof![0..100_u64, any::<u64>()],
            reserved in any::<u64>(),
        ) {
            let (own, other) = segments();
            for (at, (word, short)) in words.iter().zip(short).enumerate() {
                own.word(RING + at).store(if at % 2 == 0 { short | 1 << 32 } else { *word }, Ordering::Relaxed);
                own.word(SOCKETS + at).store(*word, Ordering::Relaxed);
            }
            own.word(TAIL).store(tail, Ordering::Relaxed);
            own.word(RESERVED).store(reserved, Ordering::Relaxed);
            let (mut cursor, mut buffer) = (0, Vec::new());
            for _ in 0..100 {
                let before = cursor;
                let next = other.read(&mut cursor, &mut buffer);
                prop_assert!(buffer.len() <= MAX_BATCH_LEN);
                prop_assert!(next == Next::Empty || cursor != before);
            }
            prop_assert_eq!(other.read(&mut cursor, &mut buffer), Next::Empty);
            for at in 0..MAX_SOCKETS {
                let socket = PeerSocket { at, address: other.0.load(SOCKETS + 2 * at) };
                prop_assert!(other.sleeper(socket).is_none_or(|(reader, _)| reader < MAX_READERS));
            }
        }
    }
}

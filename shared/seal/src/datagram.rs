//! Authenticates the datagrams between nodes. Each datagram gets a trailer, called its *seal*, with the
//! sender id, the destination port, a timestamp, and an authentication tag over those fields and the payload.
//!
//! A receiver accepts a datagram only if it comes from a holder of the cluster key, and at most once. There
//! is no handshake, so a node that joins a multicast group can verify the very next datagram. Replays, such
//! as a dead node's heartbeat, are detected by the timestamp and by a per-sender window of recent datagrams.

use crate::Key;
use crate::cipher::SenderCipher;
use std::collections::{BTreeMap, VecDeque};
use wire::Nanos;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The length of the authentication trailer (the seal), in bytes.
pub const SEAL_LEN: usize = FIELDS_LEN + TAG_LEN;
pub(crate) const FIELDS_LEN: usize = size_of::<SealFields>();
/// The length of the authentication tag in bytes. The tag is either a truncated keyed BLAKE3 hash or the
/// AES-GCM tag.
pub(crate) const TAG_LEN: usize = 16;
/// The bit in a seal's timestamp that marks the datagram as encrypted.
const ENCRYPTED: u64 = 1 << 63;
/// The maximum difference between a datagram's timestamp and the receiver's clock. This is both the tolerated
/// clock skew between hosts and the time for which replay state is kept.
pub const MAX_CLOCK_DIFFERENCE: Nanos = Nanos(10 * Nanos::SECOND.0);
/// The number of timestamps remembered per sender. A datagram that is reordered beyond this window is
/// rejected.
const REPLAY_WINDOW_LEN: usize = 64;
/// If the clock steps back by more than this, the sealer switches to a new sender id, because receivers have
/// already seen later timestamps from the old one.
const CLOCK_RESET_THRESHOLD: Nanos = Nanos::SECOND;

/// The fields of a datagram's authentication trailer (its seal), apart from the tag. The tag authenticates
/// these fields as well as the payload.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct SealFields {
    sender: SenderId,
    /// The destination port. Groups and nodes use different ports, so this prevents replaying the datagram to
    /// another destination.
    port: u16,
    /// The sender's clock, strictly increasing for each sender id.
    sent_at: Nanos,
}

/// A random number that identifies one socket of one process.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    FromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[repr(C)]
pub struct SenderId([u8; 6]);

impl SenderId {
    /// Makes an id from a random number.
    #[must_use]
    pub fn new(random: u64) -> Self {
        let [bytes @ .., _, _] = random.to_le_bytes();
        Self(bytes)
    }

    /// The next id, for a sender whose clock was set back.
    fn next(self) -> Self {
        let [a, b, c, d, e, f] = self.0;
        Self::new(u64::from_le_bytes([a, b, c, d, e, f, 0, 0]).wrapping_add(1))
    }
}

/// The authentication tag over these bytes.
fn authentication_tag(key: &Key, bytes: &[u8]) -> [u8; TAG_LEN] {
    let whole = blake3::keyed_hash(key.bytes(), bytes);
    std::array::from_fn(|at| whole.as_bytes()[at])
}

/// Appends an authentication trailer (a seal) to each outgoing datagram. All memory is allocated up front.
#[derive(Debug)]
pub struct DatagramSealer {
    key: Key,
    sender: SenderId,
    last: Nanos,
    sealed: Vec<u8>,
    /// The cipher for the current sender id, or `None` if datagrams are only authenticated.
    cipher: Option<SenderCipher>,
}

impl DatagramSealer {
    /// Creates a sealer that only authenticates, for datagrams that hold nothing secret. Its output buffer has
    /// `capacity` bytes.
    #[must_use]
    pub fn new(key: Key, sender: SenderId, capacity: usize) -> Self {
        Self { key, sender, last: Nanos(0), sealed: Vec::with_capacity(capacity), cipher: None }
    }

    /// Creates a sealer that also encrypts, with AES-GCM. Receivers must use [`DatagramVerifier::open`].
    #[must_use]
    pub fn encrypting(key: Key, sender: SenderId, capacity: usize) -> Self {
        Self { cipher: Some(SenderCipher::new(&key, sender)), ..Self::new(key, sender, capacity) }
    }

    /// Returns the datagrams, end to end, each followed by its seal. The length of each grows by
    /// [`SEAL_LEN`].
    pub fn seal<'d>(&mut self, now: Nanos, port: u16, datagrams: impl Iterator<Item = &'d [u8]>) -> &[u8] {
        if self.last > now.saturating_add(CLOCK_RESET_THRESHOLD) {
            (self.sender, self.last) = (self.sender.next(), Nanos(0));
            if let Some(cipher) = &mut self.cipher {
                *cipher = SenderCipher::new(&self.key, self.sender);
            }
        }
        self.sealed.clear();
        for datagram in datagrams {
            self.last = now.max(Nanos(self.last.0 + 1));
            let begin = self.sealed.len();
            self.sealed.extend_from_slice(datagram);
            let sent_at = Nanos(self.last.0 | if self.cipher.is_some() { ENCRYPTED } else { 0 });
            let fields: [u8; FIELDS_LEN] =
                zerocopy::transmute!(SealFields { sender: self.sender, port, sent_at });
            self.sealed.extend_from_slice(&fields);
            if let Some(cipher) = &self.cipher {
                let tag = cipher.encrypt(&mut self.sealed[begin..][..datagram.len()], &fields);
                self.sealed.extend_from_slice(tag.as_ref());
            } else {
                let tag = authentication_tag(&self.key, &self.sealed[begin..]);
                self.sealed.extend_from_slice(&tag);
            }
        }
        &self.sealed
    }
}

/// Why a datagram was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DatagramError {
    /// The authentication tag is missing or does not verify with the cluster key.
    #[error(
        "it has no seal of this cluster's key: the sender has another network.key, or is not a node of this cluster"
    )]
    NotAuthentic,
    /// The datagram was sealed for another port.
    #[error("it was sent to port {0}, and replayed here")]
    WrongPort(u16),
    /// The datagram's timestamp is too far from this host's clock.
    #[error(
        "it was sent {} s {} by this host's clock: the hosts' clocks differ, this process was suspended, or the datagram is replayed",
        .difference.0 / Nanos::SECOND.0, if *.is_ahead { "from now" } else { "ago" }
    )]
    OutsideTimeLimit {
        /// The difference.
        difference: Nanos,
        /// Whether the timestamp is in the future.
        is_ahead: bool,
    },
    /// The datagram was received before, or that cannot be ruled out because it is older than the replay
    /// window or was sent before this receiver started.
    #[error("it was received before")]
    Replayed,
}

/// The timestamps of one sender's most recent datagrams, in ascending order.
#[derive(Debug)]
struct ReplayWindow(VecDeque<Nanos>);

impl ReplayWindow {
    /// An empty window with memory for all of its entries.
    fn new() -> Self {
        Self(VecDeque::with_capacity(REPLAY_WINDOW_LEN + 1))
    }

    /// Records a datagram, and returns whether it is new.
    fn is_new(&mut self, sent_at: Nanos) -> bool {
        let Err(place) = self.0.binary_search(&sent_at) else { return false };
        if place == 0 && self.0.len() == REPLAY_WINDOW_LEN {
            // The datagram is older than the whole window, so it could be a replay.
            return false;
        }
        self.0.insert(place, sent_at);
        if self.0.len() > REPLAY_WINDOW_LEN {
            self.0.pop_front();
        }
        true
    }
}

/// Verifies and strips the authentication trailers (seals) of the datagrams that arrive at one port.
#[derive(Debug)]
pub struct DatagramVerifier {
    key: Key,
    port: u16,
    /// When this receiver started. Earlier datagrams are rejected, because a previous process may already
    /// have received them.
    started_at: Nanos,
    /// The replay window of each sender seen within [`MAX_CLOCK_DIFFERENCE`]. Other senders can be evicted,
    /// since their old datagrams fail the timestamp check.
    senders: BTreeMap<SenderId, ReplayWindow>,
    /// The cached cipher of each sender that encrypts.
    ciphers: BTreeMap<SenderId, SenderCipher>,
    /// A scratch copy of a new sender's ciphertext, kept while each accepted key is tried.
    undecrypted: Vec<u8>,
}

impl DatagramVerifier {
    /// Creates a verifier for this key and port. It rejects datagrams sent before `now`.
    #[must_use]
    pub fn new(key: Key, port: u16, now: Nanos) -> Self {
        Self {
            key,
            port,
            started_at: now,
            senders: BTreeMap::new(),
            ciphers: BTreeMap::new(),
            undecrypted: Vec::new(),
        }
    }

    /// Verifies a datagram, decrypts it in place if it is encrypted, and returns its payload.
    ///
    /// # Errors
    /// The datagram is rejected.
    pub fn open<'a>(&mut self, now: Nanos, sealed: &'a mut [u8]) -> Result<&'a [u8], DatagramError> {
        let seal = sealed.last_chunk::<SEAL_LEN>().ok_or(DatagramError::NotAuthentic)?;
        let [field_bytes, tag]: [[u8; FIELDS_LEN]; 2] = zerocopy::transmute!(*seal);
        let fields: SealFields = zerocopy::transmute!(field_bytes);
        let SealFields { sender, sent_at, .. } = fields;
        if sent_at.0 & ENCRYPTED == 0 {
            return self.verify(now, sealed);
        }
        let length = sealed.len() - SEAL_LEN;
        let datagram = &mut sealed[..length];
        let new = match self.ciphers.get(&sender) {
            Some(cipher) if cipher.decrypt(datagram, &field_bytes, tag) => None,
            Some(_) => return Err(DatagramError::NotAuthentic),
            None => {
                // A failed decryption destroys the buffer, so keep a copy for trying the next key.
                self.undecrypted.clear();
                self.undecrypted.extend_from_slice(datagram);
                let mut ciphers = self.key.accepted().map(|key| SenderCipher::new(&key, sender));
                let found = ciphers.find(|cipher| {
                    datagram.copy_from_slice(&self.undecrypted);
                    cipher.decrypt(datagram, &field_bytes, tag)
                });
                Some(found.ok_or(DatagramError::NotAuthentic)?)
            }
        };
        self.admit(now, SealFields { sent_at: Nanos(sent_at.0 & !ENCRYPTED), ..fields })?;
        // Cache the cipher only after all checks have passed, so that forged sender ids cannot consume
        // memory.
        if let Some(cipher) = new {
            self.ciphers.insert(sender, cipher);
        }
        Ok(datagram)
    }

    /// Verifies an unencrypted datagram and returns its payload.
    ///
    /// # Errors
    /// The datagram is rejected.
    pub fn verify<'a>(&mut self, now: Nanos, sealed: &'a [u8]) -> Result<&'a [u8], DatagramError> {
        let (authenticated, tag) = sealed.split_last_chunk::<TAG_LEN>().ok_or(DatagramError::NotAuthentic)?;
        // Compare the tags in constant time, to avoid a timing side channel.
        let is_authentic = self.key.accepted().any(|key| {
            authentication_tag(&key, authenticated)
                .iter()
                .zip(tag)
                .fold(0, |bits, (own, other)| bits | (own ^ other))
                == 0
        });
        let (datagram, fields) = SealFields::read_from_suffix(authenticated)
            .map_or((authenticated, None), |(datagram, fields)| (datagram, Some(fields)));
        let Some(fields) = fields.filter(|_| is_authentic) else {
            return Err(DatagramError::NotAuthentic);
        };
        self.admit(now, fields).map(|()| datagram)
    }

    /// Checks an authenticated datagram's port and timestamp, and that it is not a replay.
    fn admit(
        &mut self,
        now: Nanos,
        SealFields { sender, port, sent_at }: SealFields,
    ) -> Result<(), DatagramError> {
        if port != self.port {
            return Err(DatagramError::WrongPort(port));
        }
        let difference = Nanos(now.0.abs_diff(sent_at.0));
        if difference > MAX_CLOCK_DIFFERENCE {
            return Err(DatagramError::OutsideTimeLimit { difference, is_ahead: sent_at > now });
        }
        // If the clock was ahead at startup and has since been corrected, move the start time back. Otherwise
        // current datagrams would be rejected as predating this receiver.
        self.started_at = self.started_at.min(now);
        if sent_at < self.started_at {
            return Err(DatagramError::Replayed);
        }
        if !self.senders.contains_key(&sender) {
            let is_recent = |window: &ReplayWindow| {
                window.0.back().is_some_and(|last| last.saturating_add(MAX_CLOCK_DIFFERENCE) >= now)
            };
            self.senders.retain(|_, window| is_recent(window));
            self.ciphers.retain(|sender, _| self.senders.contains_key(sender));
        }
        let is_new = self.senders.entry(sender).or_insert_with(ReplayWindow::new).is_new(sent_at);
        if is_new { Ok(()) } else { Err(DatagramError::Replayed) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const KEY: Key = Key::new([7; 32]);
    const PORT: u16 = 31_001;
    const NOW: Nanos = Nanos(1_000 * Nanos::SECOND.0);

    fn sealer(random: u64) -> DatagramSealer {
        DatagramSealer::new(KEY, SenderId::new(random), 0)
    }

    fn sealed(sealer: &mut DatagramSealer, now: Nanos, datagram: &[u8]) -> Vec<u8> {
        sealer.seal(now, PORT, std::iter::once(datagram)).to_vec()
    }

    fn encrypting(random: u64) -> DatagramSealer {
        DatagramSealer::encrypting(KEY, SenderId::new(random), 0)
    }

    /// Computed from `docs/internals/wire.md` with Python's `cryptography` and `blake3`.
    #[test]
    fn an_encrypted_datagram_has_the_documented_bytes() {
        assert_eq!(
            hex::encode(sealed(&mut encrypting(5), NOW, b"order")),
            "03aabee5cd05000000000019790010a5d4e800008046157dd70d8a7bace55a96b7e998050d"
        );
    }

    #[test]
    fn nodes_in_neighbouring_steps_of_a_rotation_hear_each_other_and_the_old_key_ends() {
        let (old, new) = ("07".repeat(32), "08".repeat(32));
        let steps = [old.clone(), format!("{old}\n{new}"), format!("{new}\r\n{old}\n"), new];
        let steps = steps.map(|text| Key::parse(&text).unwrap());
        for (from, to, encrypts) in (0..32_usize).map(|case| (case % 4, case / 4 % 4, case >= 16)) {
            let new = if encrypts { DatagramSealer::encrypting } else { DatagramSealer::new };
            let mut sealer = new(steps[from], SenderId::new(5), 0);
            let mut bytes = sealed(&mut sealer, NOW, b"order");
            let opened = DatagramVerifier::new(steps[to], PORT, NOW).open(NOW, &mut bytes).ok();
            let is_accepted = if from < 2 { to < 3 } else { to > 0 };
            assert_eq!(opened, is_accepted.then_some(&b"order"[..]), "{from} to {to}, {encrypts}");
        }
    }

    #[test]
    fn a_sender_may_begin_to_encrypt_and_have_its_clock_set_back() {
        let (mut sealer, mut verifier) = (sealer(5), DatagramVerifier::new(KEY, PORT, NOW));
        let mut pass = |sealer: &mut DatagramSealer, now| {
            let mut bytes = sealed(sealer, now, b"order");
            let (mut again, is_plain) = (bytes.clone(), bytes.starts_with(b"order"));
            assert_eq!(verifier.open(now, &mut bytes), Ok(&b"order"[..]));
            assert_eq!(verifier.open(now, &mut again), Err(DatagramError::Replayed));
            (is_plain, verifier.ciphers.len())
        };
        let later = |seconds: u64| Nanos(NOW.0 + seconds * Nanos::SECOND.0);
        assert_eq!(pass(&mut sealer, NOW), (true, 0));
        sealer = encrypting(5);
        assert_eq!(pass(&mut sealer, later(5)), (false, 1));
        assert_eq!(pass(&mut sealer, NOW), (false, 2), "the same time needs another key");
        assert_eq!(pass(&mut encrypting(9), later(60)), (false, 1), "silent senders are forgotten");
    }

    proptest! {
        #[test]
        fn an_encrypted_datagram_is_refused_with_another_key_at_another_port_or_with_any_bit_changed(
            datagram in prop::collection::vec(any::<u8>(), 0..1_500),
            flip in any::<prop::sample::Index>(),
            bit in 0..8_u8,
        ) {
            let mut bytes = sealed(&mut encrypting(5), NOW, &datagram);
            let open = |key, port, bytes: &[u8]| {
                let mut verifier = DatagramVerifier::new(key, port, NOW);
                let opened = verifier.open(NOW, &mut bytes.to_vec()).map(<[u8]>::to_vec);
                assert_eq!(verifier.ciphers.is_empty(), opened.is_err());
                opened
            };
            prop_assert_eq!(open(KEY, PORT, &bytes), Ok(datagram));
            prop_assert_eq!(open(KEY, 7, &bytes), Err(DatagramError::WrongPort(PORT)));
            prop_assert_eq!(open(Key::new([8; 32]), PORT, &bytes), Err(DatagramError::NotAuthentic));
            let at = flip.index(bytes.len());
            prop_assert_eq!(open(KEY, PORT, &bytes[..at]), Err(DatagramError::NotAuthentic));
            bytes[at] ^= 1 << bit;
            prop_assert_eq!(open(KEY, PORT, &bytes), Err(DatagramError::NotAuthentic));
        }

        #[test]
        fn a_sealed_datagram_is_accepted_with_its_key_and_with_no_other(
            datagram in prop::collection::vec(any::<u8>(), 0..1_500),
            bytes in any::<[u8; 32]>(),
            flip in any::<prop::sample::Index>(),
            bit in 0..8_u8,
        ) {
            let key = Key::new(bytes);
            let mut sealer = DatagramSealer::new(key, SenderId::new(5), 0);
            let mut first = sealer.seal(NOW, PORT, [&datagram[..], &datagram].into_iter()).to_vec();
            let second = first.split_off(datagram.len() + SEAL_LEN);
            prop_assert_eq!(second.len(), first.len());
            let mut verifier = DatagramVerifier::new(key, PORT, NOW);
            prop_assert_eq!(verifier.verify(NOW, &second), Ok(&datagram[..]));
            prop_assert_eq!(verifier.verify(NOW, &first), Ok(&datagram[..]), "overtaken, and still accepted");
            let mut other = bytes;
            other[0] ^= 1;
            let fresh = |key| DatagramVerifier::new(key, PORT, NOW);
            prop_assert_eq!(fresh(Key::new(other)).verify(NOW, &first), Err(DatagramError::NotAuthentic));
            let at = flip.index(first.len());
            first[at] ^= 1 << bit;
            prop_assert_eq!(fresh(key).verify(NOW, &first), Err(DatagramError::NotAuthentic));
            prop_assert_eq!(fresh(key).verify(NOW, &first[1..]), Err(DatagramError::NotAuthentic));
        }

        /// Datagrams of two senders, reordered within the window, with replays at any time.
        #[test]
        fn each_datagram_is_accepted_once_in_any_order_within_the_window(
            delays in prop::collection::vec((0..REPLAY_WINDOW_LEN as u64 - 1, any::<prop::sample::Index>()), 1..300),
        ) {
            let mut senders = [sealer(1), sealer(2)];
            let mut coming: Vec<(u64, u64, Vec<u8>)> = Vec::new();
            for (number, (delay, _)) in (0_u64..).zip(&delays) {
                for sender in &mut senders {
                    // Several datagrams at the same clock reading.
                    let now = Nanos(NOW.0 + number / 5);
                    coming.push((number + delay, number, sealed(sender, now, &number.to_le_bytes())));
                }
            }
            coming.sort();
            let mut verifier = DatagramVerifier::new(KEY, PORT, NOW);
            for (place, (_, number, datagram)) in coming.iter().enumerate() {
                prop_assert_eq!(verifier.verify(NOW, datagram), Ok(&number.to_le_bytes()[..]));
                let (_, again) = delays[place / 2];
                let (_, _, again) = &coming[again.index(place + 1)];
                prop_assert_eq!(verifier.verify(NOW, again), Err(DatagramError::Replayed));
            }
        }
    }

    #[test]
    fn datagrams_for_another_port_or_outside_of_the_time_limit_are_refused() {
        let mut sealer = sealer(1);
        let elsewhere = sealer.seal(NOW, PORT + 1, std::iter::once(&b"x"[..])).to_vec();
        let mut verifier = DatagramVerifier::new(KEY, PORT, NOW);
        assert_eq!(verifier.verify(NOW, &elsewhere), Err(DatagramError::WrongPort(PORT + 1)));
        let said = sealed(&mut sealer, NOW, b"x");
        let difference = Nanos(MAX_CLOCK_DIFFERENCE.0 + 1);
        for (now, is_ahead) in
            [(Nanos(NOW.0 + difference.0 + 1), false), (Nanos(NOW.0 + 1 - difference.0), true)]
        {
            // The second datagram of the same clock reading is one nanosecond later.
            assert_eq!(
                verifier.verify(now, &said),
                Err(DatagramError::OutsideTimeLimit { difference, is_ahead })
            );
        }
        assert_eq!(verifier.verify(Nanos(NOW.0 + MAX_CLOCK_DIFFERENCE.0), &said), Ok(&b"x"[..]));
    }

    #[test]
    fn a_sender_is_forgotten_only_when_all_of_its_datagrams_have_expired() {
        let mut verifier = DatagramVerifier::new(KEY, PORT, NOW);
        let old = sealed(&mut sealer(1), NOW, b"I am here");
        verifier.verify(NOW, &old).unwrap();
        for (random, later) in [(2, MAX_CLOCK_DIFFERENCE.0), (3, MAX_CLOCK_DIFFERENCE.0 + 1)] {
            let now = Nanos(NOW.0 + later);
            verifier.verify(now, &sealed(&mut sealer(random), now, b"I too")).unwrap();
            assert!(verifier.verify(now, &old).is_err());
        }
        assert_eq!(verifier.senders.len(), 2, "the first one is gone");
    }

    #[test]
    fn a_restarted_receiver_refuses_datagrams_sent_before_its_start() {
        let mut sealer = sealer(1);
        let [before, after] = [NOW, Nanos(NOW.0 + 10)].map(|now| sealed(&mut sealer, now, b"I am alive"));
        let mut restarted = DatagramVerifier::new(KEY, PORT, Nanos(NOW.0 + 5));
        let now = Nanos(NOW.0 + 20);
        assert_eq!(restarted.verify(now, &before), Err(DatagramError::Replayed));
        assert_eq!(restarted.verify(now, &after), Ok(&b"I am alive"[..]));
        let mut clock_ahead = DatagramVerifier::new(KEY, PORT, Nanos(NOW.0 + 3_600 * Nanos::SECOND.0));
        assert_eq!(
            clock_ahead.verify(now, &after),
            Err(DatagramError::Replayed),
            "its clock was ahead until now"
        );
        let later = sealed(&mut sealer, Nanos(NOW.0 + 30), b"and well");
        assert_eq!(clock_ahead.verify(Nanos(NOW.0 + 40), &later), Ok(&b"and well"[..]));
    }

    #[test]
    fn datagrams_of_a_sender_whose_clock_was_set_back_are_accepted() {
        let mut sealer = sealer(1);
        let mut verifier = DatagramVerifier::new(KEY, PORT, NOW);
        let hour = 3_600 * Nanos::SECOND.0;
        sealed(&mut sealer, Nanos(NOW.0 + hour), b"wrong");
        let right = sealed(&mut sealer, NOW, b"right");
        assert_eq!(verifier.verify(NOW, &right), Ok(&b"right"[..]));
        // A small correction does not change the sender id.
        let next = sealed(&mut sealer, Nanos(NOW.0 - Nanos::MILLI.0), b"next");
        assert_eq!(verifier.verify(NOW, &next), Ok(&b"next"[..]));
        assert_eq!(verifier.senders.len(), 1);
    }
}

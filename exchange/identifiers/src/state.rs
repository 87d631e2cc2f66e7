//! The state file, which is the index's manifest and restart point.
//!
//! The [`Header`] records the last applied event. Five lists of 64-bit words follow:
//!
//! 1. Each run's number and age ([`FileEntry`]).
//! 2. The orders that were open when the last trading day ended.
//! 3. The orders that are open now.
//! 4. Each session (high half) with its participant (low half).
//! 5. Two words for each file of appended ids ([`AppendedEntry`]).
//!
//! The file is written in version 3. Version 2 has the same layout, with an empty fifth list.

use crate::days::Age;
use crate::storage::damaged;
use exchange_messages::ParticipantId;
use std::io;
use wire::{Chain, Epoch, Outbound, Position, Seq, SessionId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

const MAGIC: [u8; 8] = *b"LSIDSTA\n";
const OLDEST_VERSION: u32 = 2;
const VERSION: u32 = 3;

/// How far the index has applied the event stream. The event number alone could not reveal that the log's
/// history has diverged, so the position of the originating command is kept too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AppliedEvents {
    /// The last applied event; 0 before the first.
    pub last: Outbound,
    /// The position of the command that produced the last applied event.
    pub cause: Position,
}

#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct Header {
    magic: [u8; 8],
    version: u32,
    /// CRC-32 of the rest of the file after this field.
    crc: u32,
    cluster: u64,
    seeds: [u64; 2],
    last_event: Outbound,
    cause: Seq,
    chain: Chain,
    epoch: Epoch,
    appended: u32,
    complete_to: Seq,
    runs: u64,
    day_orders: u64,
    open_orders: u64,
    participants: u64,
}

/// The offset of the first byte that the checksum covers.
const CHECKED_FROM: usize = 16;

/// The checksum of a whole state file. It starts from another value in each version, so that a damaged
/// version number is noticed too.
fn checksum(bytes: &[u8], version: u32) -> u32 {
    let mut crc = crc32fast::Hasher::new_with_initial(version - OLDEST_VERSION);
    crc.update(&bytes[CHECKED_FROM..]);
    crc.finalize()
}

/// The state file's entry for one of the index's files: its number, and the expiry class of its ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileEntry {
    pub(crate) number: u32,
    pub(crate) age: Age,
}

impl FileEntry {
    /// Packs the file number into the low 32 bits and the age into the high 32 bits.
    fn to_word(self) -> u64 {
        let age = match self.age {
            Age::Present => 0,
            Age::Former => 1,
            Age::Reduced => 2,
            Age::Lasting => 3,
        };
        age << 32 | u64::from(self.number)
    }

    fn from_word(word: u64) -> Option<Self> {
        let age = match word >> 32 {
            0 => Age::Present,
            1 => Age::Former,
            2 => Age::Reduced,
            3 => Age::Lasting,
            _ => return None,
        };
        Some(Self { number: word as u32, age })
    }
}

/// The state file's entry for a file of appended ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AppendedEntry {
    pub(crate) file: FileEntry,
    /// How many bytes of the file belong to this state. The file may have grown since.
    pub(crate) length: u64,
}

/// The decoded contents of the state file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SavedState {
    pub(crate) cluster: u64,
    pub(crate) seeds: [u64; 2],
    pub(crate) applied: AppliedEvents,
    pub(crate) complete_to: Seq,
    pub(crate) runs: Vec<FileEntry>,
    /// The orders that were open when the last trading day ended.
    pub(crate) day_orders: Vec<Seq>,
    pub(crate) open_orders: Vec<Seq>,
    /// Each session's participant, which owns the ledger ids that the session uses.
    pub(crate) participants: Vec<(SessionId, ParticipantId)>,
    pub(crate) appended: Vec<AppendedEntry>,
}

impl SavedState {
    /// The numbers of all files that belong to this state.
    pub(crate) fn file_numbers(&self) -> impl Iterator<Item = u32> {
        self.runs.iter().chain(self.appended.iter().map(|entry| &entry.file)).map(|file| file.number)
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let AppliedEvents { last, cause } = self.applied;
        let mut header = Header {
            magic: MAGIC,
            version: VERSION,
            crc: 0,
            cluster: self.cluster,
            seeds: self.seeds,
            last_event: last,
            cause: cause.seq,
            chain: cause.chain,
            epoch: cause.epoch,
            appended: self.appended.len() as u32,
            complete_to: self.complete_to,
            runs: self.runs.len() as u64,
            day_orders: self.day_orders.len() as u64,
            open_orders: self.open_orders.len() as u64,
            participants: self.participants.len() as u64,
        };
        let runs: Vec<u64> = self.runs.iter().map(|run| run.to_word()).collect();
        let participants = self.participants.iter();
        let participants: Vec<u64> = participants
            .map(|(session, participant)| u64::from(session.0) << 32 | u64::from(participant.0))
            .collect();
        let appended: Vec<u64> =
            self.appended.iter().flat_map(|entry| [entry.file.to_word(), entry.length]).collect();
        let body = [
            runs.as_bytes(),
            self.day_orders.as_bytes(),
            self.open_orders.as_bytes(),
            participants.as_bytes(),
            appended.as_bytes(),
        ];
        let mut bytes = header.as_bytes().to_vec();
        body.iter().for_each(|part| bytes.extend_from_slice(part));
        header.crc = checksum(&bytes, header.version);
        bytes[..size_of::<Header>()].copy_from_slice(header.as_bytes());
        bytes
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> io::Result<Self> {
        let (header, rest) = Header::read_from_prefix(bytes).map_err(|_| damaged("it is too short"))?;
        if header.magic != MAGIC || !(OLDEST_VERSION..=VERSION).contains(&header.version) {
            return Err(damaged("it is of another version, or no such file"));
        }
        if checksum(bytes, header.version) != header.crc {
            return Err(damaged("its checksum is wrong"));
        }
        let words: Option<Vec<u64>> =
            rest.chunks(size_of::<u64>()).map(|word| u64::read_from_bytes(word).ok()).collect();
        let mut words = words.ok_or_else(|| damaged("it is cut off"))?.into_iter();
        let appended_words = 2 * u64::from(header.appended);
        let counts =
            [header.runs, header.day_orders, header.open_orders, header.participants, appended_words];
        if counts.into_iter().try_fold(0, u64::checked_add) != Some(words.len() as u64) {
            return Err(damaged("its length does not match its header"));
        }
        let mut take = |count: u64| -> Vec<u64> {
            words.by_ref().take(usize::try_from(count).unwrap_or(usize::MAX)).collect()
        };
        let runs: Option<Vec<_>> = take(header.runs).into_iter().map(FileEntry::from_word).collect();
        let runs = runs.ok_or_else(|| damaged("it has a file of an unknown age"))?;
        let day_orders = take(header.day_orders).into_iter().map(Seq).collect();
        let open_orders = take(header.open_orders).into_iter().map(Seq).collect();
        let participants = take(header.participants).into_iter();
        let participants =
            participants.map(|word| (SessionId((word >> 32) as u32), ParticipantId(word as u32))).collect();
        let appended = take(appended_words);
        let entry =
            |&[file, length]: &[u64; 2]| Some(AppendedEntry { file: FileEntry::from_word(file)?, length });
        let appended: Option<Vec<_>> = appended.as_chunks().0.iter().map(entry).collect();
        let appended = appended.ok_or_else(|| damaged("it has a file of an unknown age"))?;
        Ok(Self {
            cluster: header.cluster,
            seeds: header.seeds,
            applied: AppliedEvents {
                last: header.last_event,
                cause: Position { epoch: header.epoch, seq: header.cause, chain: header.chain },
            },
            complete_to: header.complete_to,
            runs,
            day_orders,
            open_orders,
            participants,
            appended,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_is_read_as_it_was_written_and_any_damage_is_noticed() {
        let run = |number, age| FileEntry { number, age };
        let hashed = SavedState {
            cluster: 9,
            seeds: [1, 2],
            applied: AppliedEvents {
                last: Outbound(77),
                cause: Position { epoch: Epoch(2), seq: Seq(50), chain: Chain(4) },
            },
            complete_to: Seq(49),
            runs: vec![run(3, Age::Present), run(1, Age::Former), run(2, Age::Reduced), run(4, Age::Lasting)],
            day_orders: vec![Seq(5), Seq(6)],
            open_orders: vec![Seq(6)],
            participants: vec![(SessionId(1), ParticipantId(u32::MAX)), (SessionId(8), ParticipantId(2))],
            ..SavedState::default()
        };
        let appended = vec![AppendedEntry { file: run(5, Age::Lasting), length: 8_192 }];
        check(&hashed);
        check(&SavedState { appended, ..hashed });
    }

    fn check(state: &SavedState) {
        let bytes = state.to_bytes();
        assert_eq!(SavedState::from_bytes(&bytes).unwrap(), *state);
        for at in 0..bytes.len() {
            let mut other = bytes.clone();
            other[at] ^= 1;
            assert!(SavedState::from_bytes(&other).is_err(), "byte {at}");
            assert!(SavedState::from_bytes(&bytes[..at]).is_err(), "cut off at {at}");
        }
    }
}

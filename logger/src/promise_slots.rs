//! The form of the file `promise` that is overwritten in place. That takes one sync, where replacing the file
//! takes two and a commit of the file system's journal. Every failover waits for it.
//!
//! The file has two slots, each with a checksum and the number of the save (its *generation*). Saves write and
//! sync the slots in turn, so a write that a power cut tears leaves the previous state intact. That is safe,
//! because the logger has not acted on the new state yet. After the sync, the state is copied to the other slot.
//! Without that copy, later damage to the newer slot would look like a torn write, and undo a promise.

use crate::promise_store::DurableState;
use cluster::control::{self, ControlError};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Each slot fills a page, so that writing one cannot damage the other.
const SLOT_LEN: usize = 4_096;
pub(crate) const FILE_LEN: usize = 2 * SLOT_LEN;

/// A slot holds the length of a control message in one byte, then that message, then zeros.
fn slot(generation: u64, state: &DurableState) -> Vec<u8> {
    let message = control::encode(&(generation, state)).expect("it has a fixed and small number of fields");
    let mut slot = vec![u8::try_from(message.len()).expect("it has a few dozen bytes")];
    slot.extend(message);
    slot.resize(SLOT_LEN, 0);
    slot
}

/// The content of a file whose generation is 0.
pub(crate) fn new_file(state: &DurableState) -> Vec<u8> {
    slot(0, state).repeat(2)
}

/// Returns the newest intact slot of a file of [`FILE_LEN`] bytes.
pub(crate) fn read(file: &[u8]) -> Result<(u64, DurableState), ControlError> {
    let decode = |slot: &[u8]| control::decode::<(u64, DurableState)>(&slot[1..=usize::from(slot[0])]);
    match (decode(&file[..SLOT_LEN]), decode(&file[SLOT_LEN..])) {
        (Ok(first), Ok(second)) => Ok(std::cmp::max_by_key(first, second, |(generation, _)| *generation)),
        (first, second) => first.or(second),
    }
}

/// Durably stores the state of the next generation.
pub(crate) fn overwrite(path: &Path, generation: u64, state: &DurableState) -> io::Result<()> {
    let (file, slot) = (std::fs::File::options().write(true).open(path)?, slot(generation, state));
    let offset = |generation: u64| generation % 2 * SLOT_LEN as u64;
    file.write_all_at(&slot, offset(generation))?;
    file.sync_data()?;
    file.write_all_at(&slot, offset(generation + 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::Promise;
    use wire::Epoch;

    fn state(epoch: u32) -> DurableState {
        DurableState { promise: Promise { epoch: Epoch(epoch), nonce: u64::MAX }, ..DurableState::default() }
    }

    #[test]
    fn a_torn_write_leaves_the_previous_state_or_the_new_one() {
        let (old, new) = (slot(4, &state(4)), slot(5, &state(5)));
        for written in 0..64 {
            let torn = [&old, &new[..written], &old[written..]].concat();
            let (_, found) = read(&torn).unwrap();
            assert!(found == state(4) || found == state(5), "{written} bytes: {found:?}");
        }
        assert_eq!(read(&[old, new].concat()).unwrap(), (5, state(5)));
    }

    #[test]
    fn damage_to_one_slot_undoes_no_promise_and_damage_to_both_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("promise");
        std::fs::write(&path, new_file(&state(1))).unwrap();
        overwrite(&path, 1, &state(2)).unwrap();
        let intact = std::fs::read(&path).unwrap();
        for at in 0..=usize::from(intact[0]) {
            let mut file = intact.clone();
            for damaged in [at, SLOT_LEN + at] {
                let mut once = intact.clone();
                once[damaged] ^= 0x10;
                file[damaged] ^= 0x10;
                assert_eq!(read(&once).unwrap(), (1, state(2)), "byte {damaged}");
            }
            assert!(read(&file).is_err(), "byte {at}");
        }
    }
}

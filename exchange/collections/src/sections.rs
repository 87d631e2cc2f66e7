//! The encoding of snapshots: *sections* of records with a fixed layout.
//!
//! Readers and writers are passed as trait objects. As generic code, the large modules that use them would be
//! compiled again in every crate that takes a snapshot, for each kind of stream.

use std::io::{self, Read, Write};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Why a section cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SectionError {
    /// The bytes cannot be read, or end too early.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A record is invalid.
    #[error("a record of the section `{section}` is invalid")]
    Record {
        /// The section that contains the invalid record.
        section: &'static str,
    },
}

/// Declares records: packed structs that are stored as their bytes. The calling crate must depend on `zerocopy`.
#[macro_export]
macro_rules! records {
    ($($(#[$doc:meta])* $name:ident { $($field:ident: $type:ty,)* })*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Copy)]
            #[derive(zerocopy::TryFromBytes, zerocopy::IntoBytes)]
            #[derive(zerocopy::KnownLayout, zerocopy::Immutable, zerocopy::Unaligned)]
            #[repr(C, packed)]
            struct $name { $($field: $type,)* }
        )*
    };
}

/// A one-byte boolean. Any value other than 0 or 1 fails to decode.
#[derive(Clone, Copy, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
pub enum Flag {
    /// False.
    No = 0,
    /// True.
    Yes = 1,
}

impl From<bool> for Flag {
    fn from(yes: bool) -> Self {
        if yes { Self::Yes } else { Self::No }
    }
}

/// Writes a section: the number of records, then the records.
pub fn write_section<T: IntoBytes + Immutable>(
    to: &mut dyn Write,
    records: impl Iterator<Item = T> + Clone,
) -> io::Result<()> {
    let count = records.clone().count() as u64;
    to.write_all(&count.to_le_bytes())?;
    records.into_iter().try_for_each(|record| to.write_all(record.as_bytes()))
}

/// Reads one record of at most 512 bytes.
pub fn read_record<T: TryFromBytes + IntoBytes + KnownLayout + Immutable + Copy>(
    from: &mut dyn Read,
    section: &'static str,
) -> Result<T, SectionError> {
    let mut bytes = [0; 512];
    let bytes = &mut bytes[..size_of::<T>()];
    from.read_exact(bytes)?;
    T::try_read_from_bytes(bytes).map_err(|_| SectionError::Record { section })
}

/// Reads a section. `each` returns `None` if the record is invalid.
pub fn read_section<T: TryFromBytes + IntoBytes + KnownLayout + Immutable + Copy>(
    from: &mut dyn Read,
    section: &'static str,
    mut each: impl FnMut(T) -> Option<()>,
) -> Result<(), SectionError> {
    let mut count = [0; 8];
    from.read_exact(&mut count)?;
    for _ in 0..u64::from_le_bytes(count) {
        let record = read_record(from, section)?;
        each(record).ok_or(SectionError::Record { section })?;
    }
    Ok(())
}

/// Rejects duplicate records: takes the result of a map insertion, and returns `None` if the key already
/// existed.
pub fn once<T>(before: Option<T>) -> Option<()> {
    before.map_or(Some(()), |_| None)
}

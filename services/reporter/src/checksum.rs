//! Checksums of report files in a directory. Each is stored as an extended attribute, so the file stays plain
//! Parquet and one atomic rename replaces both.

use crate::file::EventRange;
use follower::EventPosition;
use persist::{Persist, Reader};
use rustix::fs::{XattrFlags, fgetxattr, fsetxattr};
use std::fs::File;
use std::io;

/// The extended attribute's name. Its final digit is the format version.
const ATTRIBUTE: &str = "user.lockstep.checksum1";

/// A report file's CRC-32 and the range of events that it covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Checksum {
    crc: u32,
    /// Duplicated from the Parquet metadata, so that the file can be regenerated even if that metadata is
    /// corrupt.
    pub(crate) range: EventRange,
}

impl Checksum {
    /// Computes the checksum of a report, or returns `None` if `bytes` is not one.
    pub(crate) fn of(bytes: &bytes::Bytes) -> Option<Self> {
        Some(Self { crc: crc32fast::hash(bytes), range: EventRange::of(bytes).ok()? })
    }

    pub(crate) fn matches(self, bytes: &[u8]) -> bool {
        crc32fast::hash(bytes) == self.crc
    }

    /// Reads the file's checksum attribute. Returns `None` if it is missing or corrupt.
    pub(crate) fn read(file: &File) -> Option<Self> {
        let mut value = [0; 64];
        let length = fgetxattr(file, ATTRIBUTE, &mut value[..]).ok()?;
        let (fields, own_crc) = value[..length].split_last_chunk()?;
        let mut from =
            Reader::new(Some(fields).filter(|fields| crc32fast::hash(fields).to_le_bytes() == *own_crc)?);
        let ((crc, cluster, from), (outbound, cause)) = from.read().ok()?;
        Some(Self { crc, range: EventRange { cluster, from, upto: EventPosition { outbound, cause } } })
    }

    /// Stores the checksum as an extended attribute of `file`.
    ///
    /// # Errors
    /// The file system does not support extended attributes, or is full.
    pub(crate) fn write(self, file: &File) -> io::Result<()> {
        let (EventRange { cluster, from, upto }, mut value) = (self.range, Vec::new());
        ((self.crc, cluster, from), (upto.outbound, upto.cause)).save(&mut value);
        value.extend(crc32fast::hash(&value).to_le_bytes());
        Ok(fsetxattr(file, ATTRIBUTE, &value, XattrFlags::empty())?)
    }
}

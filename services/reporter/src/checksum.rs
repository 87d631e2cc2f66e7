//! The checksum of a report in a directory. It is an extended attribute: the file stays plain Parquet, and one rename replaces both.

use crate::file::EventRange;
use follower::EventPosition;
use persist::{Persist, Reader};
use rustix::fs::{XattrFlags, fgetxattr, fsetxattr};
use std::fs::File;
use std::io;

/// The name ends in the version of the value.
const ATTRIBUTE: &str = "user.lockstep.checksum1";

/// What a file must contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Checksum {
    crc: u32,
    /// A copy of the file's metadata, which may be what is damaged.
    pub(crate) range: EventRange,
}

impl Checksum {
    /// `None` if the bytes are no report.
    pub(crate) fn of(bytes: &bytes::Bytes) -> Option<Self> {
        Some(Self { crc: crc32fast::hash(bytes), range: EventRange::of(bytes).ok()? })
    }

    pub(crate) fn matches(self, bytes: &[u8]) -> bool {
        crc32fast::hash(bytes) == self.crc
    }

    /// `None` if the file has no intact one.
    pub(crate) fn read(file: &File) -> Option<Self> {
        let mut value = [0; 64];
        let length = fgetxattr(file, ATTRIBUTE, &mut value[..]).ok()?;
        let (fields, own_crc) = value[..length].split_last_chunk()?;
        let mut from =
            Reader::new(Some(fields).filter(|fields| crc32fast::hash(fields).to_le_bytes() == *own_crc)?);
        let ((crc, cluster, from), (outbound, cause)) = from.read().ok()?;
        Some(Self { crc, range: EventRange { cluster, from, upto: EventPosition { outbound, cause } } })
    }

    /// # Errors
    /// The file system has no extended attributes, or no room.
    pub(crate) fn write(self, file: &File) -> io::Result<()> {
        let (EventRange { cluster, from, upto }, mut value) = (self.range, Vec::new());
        ((self.crc, cluster, from), (upto.outbound, upto.cause)).save(&mut value);
        value.extend(crc32fast::hash(&value).to_le_bytes());
        Ok(fsetxattr(file, ATTRIBUTE, &value, XattrFlags::empty())?)
    }
}

//! Binary serialization for the checkpoints of nodes that follow the event stream.
//!
//! [`Persist`] covers self-contained values: `wire` types, numbers, and collections of them. The macros
//! [`persist!`] and [`persist_enum!`] implement it for structs and enums, and [`persist_bytes!`] for plain
//! data that is stored as raw bytes. State with configured capacities has `save` and `restore` methods
//! instead, which load into an existing value and so preserve its capacities.
//!
//! # Invariants
//!
//! - The format is not self-describing: a reader must expect the same fields in the same order. Callers check
//!   a file's version and checksum first.
//! - No input can make a reader panic, or allocate more than a small multiple of the input's length.

#![forbid(unsafe_code)]

mod values;

/// Re-exported for the code that [`persist_bytes!`] generates.
#[doc(hidden)]
pub use zerocopy;

/// The input is truncated or holds an invalid value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("byte {at}, counted from the end, is not what this release writes there")]
pub struct Malformed {
    /// Where decoding failed, counted in bytes from the end of the input.
    pub at: usize,
}

/// A cursor over serialized bytes.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    /// Reads from the beginning of these bytes.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Consumes the next `len` bytes.
    ///
    /// # Errors
    /// Fewer than `len` bytes remain.
    pub fn take(&mut self, len: usize) -> Result<&'a [u8], Malformed> {
        let (taken, rest) = self.rest.split_at_checked(len).ok_or_else(|| self.malformed())?;
        self.rest = rest;
        Ok(taken)
    }

    /// Decodes the next value.
    ///
    /// # Errors
    /// The bytes are not a valid `T`.
    pub fn read<T: Persist>(&mut self) -> Result<T, Malformed> {
        T::load(self)
    }

    /// Reads a collection's element count.
    ///
    /// # Errors
    /// The count exceeds the number of remaining bytes. That cannot happen in valid input, where each element
    /// takes at least one byte.
    pub fn count(&mut self) -> Result<usize, Malformed> {
        let count = usize::try_from(self.read::<u64>()?).unwrap_or(usize::MAX);
        if count <= self.rest.len() { Ok(count) } else { Err(self.malformed()) }
    }

    /// Reads the elements written by [`write_all`] into an existing collection, which keeps its capacity.
    ///
    /// # Errors
    /// The count or an element is malformed.
    pub fn extend<T: Persist>(&mut self, to: &mut impl Extend<T>) -> Result<(), Malformed> {
        for _ in 0..self.count()? {
            to.extend([self.read::<T>()?]);
        }
        Ok(())
    }

    /// Returns an error that points at the current read position.
    #[must_use]
    pub fn malformed(&self) -> Malformed {
        Malformed { at: self.rest.len() }
    }

    /// Whether everything was read.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Checks that everything was read.
    ///
    /// # Errors
    /// Bytes are left.
    pub fn finish(self) -> Result<(), Malformed> {
        if self.rest.is_empty() { Ok(()) } else { Err(self.malformed()) }
    }
}

/// A value that can be written as bytes and read again.
pub trait Persist: Sized {
    /// Appends the value.
    fn save(&self, to: &mut Vec<u8>);

    /// Decodes a value.
    ///
    /// # Errors
    /// The bytes are not a valid encoding of this type.
    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed>;
}

/// A byte string that is serialized with a single copy. A plain `Vec<u8>` would be written element by
/// element.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bytes(pub Vec<u8>);

impl Persist for Bytes {
    fn save(&self, to: &mut Vec<u8>) {
        (self.0.len() as u64).save(to);
        to.extend_from_slice(&self.0);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let len = from.count()?;
        from.take(len).map(|bytes| Self(bytes.to_vec()))
    }
}

/// Writes the number of elements, then each of them.
pub fn write_all<'a, T: Persist + 'a>(to: &mut Vec<u8>, all: impl ExactSizeIterator<Item = &'a T>) {
    (all.len() as u64).save(to);
    all.for_each(|element| element.save(to));
}

/// Writes the number of pairs, then each of them.
pub fn write_map<'a, K: Persist + 'a, V: Persist + 'a>(
    to: &mut Vec<u8>,
    all: impl ExactSizeIterator<Item = (&'a K, &'a V)>,
) {
    (all.len() as u64).save(to);
    all.for_each(|(key, value)| {
        key.save(to);
        value.save(to);
    });
}

/// Implements [`Persist`] for a struct, field by field.
#[macro_export]
macro_rules! persist {
    ($name:ty { $($field:ident),* $(,)? }) => {
        impl $crate::Persist for $name {
            fn save(&self, to: &mut Vec<u8>) {
                $($crate::Persist::save(&self.$field, to);)*
            }

            fn load(from: &mut $crate::Reader<'_>) -> Result<Self, $crate::Malformed> {
                Ok(Self { $($field: $crate::Persist::load(from)?),* })
            }
        }
    };
}

/// Implements [`Persist`] for an enum without fields. The numbers are stored on disk, so they must not
/// change.
#[macro_export]
macro_rules! persist_enum {
    ($name:ty { $($variant:ident = $number:literal),* $(,)? }) => {
        impl $crate::Persist for $name {
            fn save(&self, to: &mut Vec<u8>) {
                to.push(match self { $(Self::$variant => $number,)* });
            }

            fn load(from: &mut $crate::Reader<'_>) -> Result<Self, $crate::Malformed> {
                let wrong = from.malformed();
                match from.take(1)? {
                    $([$number] => Ok(Self::$variant),)*
                    _ => Err(wrong),
                }
            }
        }
    };
}

/// Implements [`Persist`] for types whose layout is fixed and without padding.
#[macro_export]
macro_rules! persist_bytes {
    ($($name:ty),* $(,)?) => {$(
        impl $crate::Persist for $name {
            fn save(&self, to: &mut Vec<u8>) {
                to.extend_from_slice($crate::zerocopy::IntoBytes::as_bytes(self));
            }

            fn load(from: &mut $crate::Reader<'_>) -> Result<Self, $crate::Malformed> {
                let wrong = from.malformed();
                let bytes = from.take(size_of::<$name>())?;
                <$name as $crate::zerocopy::TryFromBytes>::try_read_from_bytes(bytes).map_err(|_| wrong)
            }
        }
    )*};
}

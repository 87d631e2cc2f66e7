//! SoupBinTCP packets, version 3.00, as published by Nasdaq.
//!
//! ```text
//!   0  u16, big endian: the number of bytes that follow
//!   2  the packet type, a letter
//!   3  its fields
//! ```

use std::io::{self, Read};

/// The length of a session name.
pub const SESSION_LEN: usize = 10;
/// The width of a sequence number field, in ASCII digits.
pub const NUMBER_LEN: usize = 20;
/// The length of a login request: user (6), password (10), session, next message number.
const LOGIN_LEN: usize = 6 + 10 + SESSION_LEN + NUMBER_LEN;

/// A login request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Login {
    /// The requested session, or blanks for the current one.
    pub session: [u8; SESSION_LEN],
}

/// Why a login is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum LoginReject {
    /// The requested session does not exist, or has no snapshot yet.
    NoSession = b'S',
}

impl Login {
    /// Reads a client's first packet, which must be a login request.
    ///
    /// # Errors
    /// The read fails, or the packet is of another type ([`io::ErrorKind::InvalidData`]).
    pub fn read(from: &mut impl Read) -> io::Result<Self> {
        let mut bytes = [0; 2 + 1 + LOGIN_LEN];
        from.read_exact(&mut bytes)?;
        let (head, body) = bytes.split_at(3);
        if head != [0, LOGIN_LEN as u8 + 1, b'L'] {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the first packet is not a login request",
            ));
        }
        let session = body[16..].first_chunk().expect("a login is longer than that");
        Ok(Self { session: *session })
    }

    /// Whether the login names `session` or leaves the session blank.
    #[must_use]
    pub fn wants(&self, session: &[u8; SESSION_LEN]) -> bool {
        self.session.trim_ascii().is_empty() || self.session.trim_ascii() == session.trim_ascii()
    }
}

/// Appends a packet.
///
/// # Panics
/// The packet would be too long.
pub fn write(to: &mut Vec<u8>, letter: u8, parts: &[&[u8]]) {
    let length = 1 + parts.iter().map(|part| part.len()).sum::<usize>();
    let length = u16::try_from(length).expect("messages are short");
    to.extend_from_slice(&length.to_be_bytes());
    to.push(letter);
    parts.iter().for_each(|part| to.extend_from_slice(part));
}

/// A number as right-aligned digits.
#[must_use]
pub fn digits(number: u64) -> [u8; NUMBER_LEN] {
    let mut field = [b' '; NUMBER_LEN];
    let text = number.to_string();
    // A u64 has 20 digits at the most.
    field[NUMBER_LEN - text.len()..].copy_from_slice(text.as_bytes());
    field
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_is_read_and_other_packets_are_rejected() {
        let mut bytes = Vec::new();
        write(&mut bytes, b'L', &[b"user  ", b"password  ", b" DEMM00001", &digits(1)]);
        let login = Login::read(&mut &bytes[..]).expect("it is one");
        assert!(login.wants(b"DEMM00001 ") && !login.wants(b"DEMM000002"));
        bytes[2] = b'R';
        assert_eq!(
            Login::read(&mut &bytes[..]).map_err(|error| error.kind()),
            Err(io::ErrorKind::InvalidData)
        );
    }

    #[test]
    fn numbers_are_right_aligned() {
        assert_eq!(&digits(u64::MAX), b"18446744073709551615");
        assert_eq!(&digits(7), b"                   7");
    }
}

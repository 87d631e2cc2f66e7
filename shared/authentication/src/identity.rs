//! The interfaces for reading a client's credentials and for checking its password.

use crate::Secret;
use frontend::ConnectionId;

/// What a client is told when it is logged out because its password was removed.
pub const REVOKED_TEXT: &str = "the exchange has revoked the password of this session";

/// The application-specific part of a logon.
pub trait LogonProtocol: Default {
    /// Whether a verified certificate replaces the password. If not, the client needs both.
    const CERTIFICATE_SUFFICES: bool;

    /// The hash of a password that the application stores in the replicated log.
    type LoggedPassword: Copy;

    /// Parses a connection's first message, of at most `longest` bytes, and overwrites its password.
    fn read_first_message(&mut self, unread: &mut [u8], longest: usize) -> FirstMessage;

    /// Whether `logged` is the hash of `password`.
    fn is_hash_of(logged: Self::LoggedPassword, password: &Secret) -> bool;
}

/// The result of parsing a connection's first bytes.
pub enum FirstMessage {
    /// Less than a whole message.
    Incomplete,
    /// Anything other than a Logon.
    NotLogon,
    /// More bytes than a Logon may have.
    TooLong,
    /// A Logon.
    Logon(LogonCredentials),
}

/// The CompID and the password of a Logon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogonCredentials {
    /// SenderCompID (49).
    pub comp_id: Vec<u8>,
    /// Username (553), if there is one. Some clients put a password there, so it is kept secret.
    pub username: Option<Secret>,
    /// Password (554), falling back to RawData (96) as used in FIX 4.2. Empty if both are absent.
    pub password: Secret,
}

/// A password that is to be checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PasswordCheck {
    /// The connection that sent it.
    pub connection: ConnectionId,
    /// The CompID and the password.
    pub credentials: LogonCredentials,
}

/// The result of a check. A client learns only whether it passed; the rest is for the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PasswordVerdict {
    /// The password is right.
    Passed,
    /// The password, or the Username (553), is wrong.
    Wrong,
    /// There is no password for this CompID.
    Unknown,
}

/// Checks passwords on another thread: one check takes tens of milliseconds.
pub trait PasswordVerifier {
    /// Whether another check can be submitted now.
    fn has_room(&self) -> bool;
    /// Whether that holds for this CompID too. Slow checks have a limit of their own, so that they do not hold up
    /// quick ones.
    fn has_room_for(&self, _comp_id: &[u8]) -> bool {
        true
    }
    /// Submits a check. Results come later, in any order.
    fn submit(&mut self, check: PasswordCheck);
    /// Returns the next result.
    fn poll(&mut self) -> Option<(ConnectionId, PasswordVerdict)>;
    /// Returns the next CompID whose password was removed. The caller must end its sessions, and pass it to
    /// [`PendingLogons::handle_revoked`](crate::PendingLogons::handle_revoked).
    fn poll_revoked(&mut self) -> Option<String> {
        None
    }
}

//! The configuration of a session.

use crate::Version;
use crate::dictionary::Dictionary;
use crate::secret::Secret;
use wire::Nanos;

/// Which side opens the connection and sends the first Logon.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// Waits for the peer's Logon, and lets the application accept or reject it.
    Acceptor,
    /// Sends the first Logon.
    Initiator,
}

const SECOND: u64 = 1_000_000_000;

/// The configuration of one session. Begin with [`Config::acceptor`] or [`Config::initiator`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Config {
    /// Our side of the session.
    pub role: Role,
    /// The version of FIX: BeginString(8), and the rules for fields.
    pub version: Version,
    /// Our CompID: SenderCompID(49) of what we send.
    pub sender: String,
    /// The peer's CompID. An acceptor may leave it empty: then each connection takes it from the Logon.
    pub target: String,
    /// An initiator's Password(554), if its peer wants one.
    pub password: Option<Secret>,
    /// HeartBtInt(108) that an initiator asks for, in seconds; 0 means none.
    pub heartbeat_secs: u64,
    /// The smallest and largest HeartBtInt(108) that an acceptor agrees to, in seconds.
    pub heartbeat_limits_secs: (u64, u64),
    /// How far SendingTime(52) may be from our clock, either way; `None` does not check.
    pub sending_time_tolerance: Option<Nanos>,
    /// How long to wait for a Logon, or for the answer to ours.
    pub logon_timeout: Nanos,
    /// How long to wait for the answer to our Logout.
    pub logout_timeout: Nanos,
    /// Time after which missing messages are requested again.
    pub gap_timeout: Nanos,
    /// The longest message, in bytes. A longer one is rejected.
    pub max_message: usize,
    /// The maximum bytes of unprocessed input, which accumulates for example while a Logon awaits the
    /// application's decision. A peer that exceeds it is disconnected.
    pub max_inbox: usize,
    /// The maximum number of out-of-order messages to queue during a sequence gap. Further ones are dropped
    /// and requested again.
    pub max_queued_messages: usize,
    /// The maximum bytes of out-of-order messages to queue during a sequence gap.
    pub max_queued_bytes: usize,
    /// Whether every Logon resets both sequence numbers to 1. An initiator sends ResetSeqNumFlag(141)=Y; an
    /// acceptor resets them even if the Logon has no such flag.
    pub reset_on_logon: bool,
    /// Whether a resend is sent in chunks, with each further chunk triggered by a call to
    /// [`crate::Session::go_on_resending`]. Otherwise the whole range is resent at once.
    pub resends_in_pieces: bool,
}

impl Config {
    /// The configuration of a FIX 4.4 acceptor with default limits. If `target` is empty, the session does
    /// not check the peer's CompID at logon, and leaves that to the application.
    pub fn acceptor(sender: &str, target: &str) -> Config {
        Config {
            role: Role::Acceptor,
            version: Version::Fix44,
            sender: sender.into(),
            target: target.into(),
            password: None,
            heartbeat_secs: 30,
            heartbeat_limits_secs: (1, 3600),
            sending_time_tolerance: Some(Nanos(120 * SECOND)),
            logon_timeout: Nanos(10 * SECOND),
            logout_timeout: Nanos(5 * SECOND),
            gap_timeout: Nanos(10 * SECOND),
            max_message: 16 << 10,
            max_inbox: 1 << 20,
            max_queued_messages: 4096,
            max_queued_bytes: 4 << 20,
            reset_on_logon: false,
            resends_in_pieces: false,
        }
    }

    /// The configuration of a FIX 4.4 initiator with default limits.
    pub fn initiator(sender: &str, target: &str) -> Config {
        Config { role: Role::Initiator, ..Config::acceptor(sender, target) }
    }

    pub(super) fn begin_string(&self) -> &'static str {
        self.version.begin_string()
    }

    pub(super) fn dictionary(&self) -> &'static Dictionary {
        self.version.dictionary()
    }
}

//! Authenticates a service's callers, with the same limits, throttle and password thread as the exchange.

use crate::protocol::{self, Head, Kind, MAX_CALLER_BYTES, Malformed};
use authentication::{
    FirstMessage, LogonCredentials, LogonDecision, LogonProtocol, PasswordThread, PasswordVerifier,
    PendingLogonLimits, PendingLogons, Secret,
};
use frontend::ConnectionId;
use node::{Started, Waker};
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use wire::Nanos;

/// Reads the Logon of a service's client.
#[derive(Debug, Default)]
pub(crate) struct ServiceLogon;

impl LogonProtocol for ServiceLogon {
    const CERTIFICATE_SUFFICES: bool = true;

    /// The exchange can store sessions' passwords in its log. A service cannot, so this type has no values.
    type LoggedPassword = Infallible;

    fn read_first_message(&mut self, unread: &mut [u8], longest: usize) -> FirstMessage {
        let length = match protocol::first_message(unread, longest) {
            Ok(None) => return FirstMessage::Incomplete,
            Ok(Some((head, payload))) if head.kind == Kind::Logon => payload.len(),
            Err(Malformed::TooLarge(_)) => return FirstMessage::TooLong,
            _ => return FirstMessage::NotLogon,
        };
        let mut fields = unread[size_of::<Head>()..][..length].splitn_mut(2, |byte| *byte == 0);
        let (Some(name), Some(password)) = (fields.next(), fields.next()) else {
            return FirstMessage::NotLogon;
        };
        if !(1..=MAX_CALLER_BYTES).contains(&name.len()) || str::from_utf8(name).is_err() {
            return FirstMessage::NotLogon;
        }
        let credentials =
            LogonCredentials { comp_id: name.to_vec(), username: None, password: Secret::new(password) };
        password.fill(b'*');
        FirstMessage::Logon(credentials)
    }

    fn is_hash_of(logged: Infallible, _: &Secret) -> bool {
        match logged {}
    }
}

/// The connections that have yet to log on, at a gateway that requires it.
pub(crate) struct Logons {
    pub(crate) pending: PendingLogons<ServiceLogon>,
    /// `None` if only certificates are accepted.
    verifier: Option<Box<dyn PasswordVerifier + Send>>,
    /// Wakes the gateway's thread when a password was checked.
    pub(crate) waker: Arc<OnceLock<Waker>>,
}

impl Logons {
    pub(crate) fn new(
        limits: PendingLogonLimits,
        verifier: Option<Box<dyn PasswordVerifier + Send>>,
    ) -> Self {
        let mut pending = PendingLogons::new(limits);
        if verifier.is_some() {
            pending.require_passwords();
        }
        Self { pending, verifier, waker: Arc::default() }
    }

    /// Sets up client authentication for a gateway. Returns `None` if the configuration has neither passwords
    /// nor a CA for client certificates, in which case clients are anonymous.
    pub(crate) fn open(started: &Started) -> anyhow::Result<Option<Self>> {
        let fix = &started.description.fix;
        let limits = PendingLogonLimits::of(fix);
        let Some(file) = &fix.credentials else {
            let has_authority = fix.tls.as_ref().is_some_and(|tls| tls.client_ca.is_some());
            return Ok(has_authority.then(|| Self::new(limits, None)));
        };
        let waker = Arc::<OnceLock<Waker>>::default();
        let shared = Arc::clone(&waker);
        let thread = PasswordThread::open(file, None, started, move || {
            shared.get().into_iter().for_each(Waker::wake);
        })?;
        Ok(Some(Self { waker, ..Self::new(limits, Some(Box::new(thread))) }))
    }

    /// Returns the next caller whose password was removed.
    pub(crate) fn poll_revoked(&mut self, now: Nanos) -> Option<String> {
        let caller = self.verifier.as_mut()?.poll_revoked()?;
        self.pending.handle_revoked(now, caller.as_bytes());
        Some(caller)
    }

    /// Submits queued passwords to the verifier. If a check has finished, returns the connection and the
    /// decision on its logon.
    pub(crate) fn poll(&mut self, now: Nanos) -> Option<(ConnectionId, LogonDecision)> {
        let verifier = self.verifier.as_mut()?;
        while verifier.has_room()
            && let Some(check) = self.pending.poll_password_check_if(now, |name| verifier.has_room_for(name))
        {
            verifier.submit(check);
        }
        let (connection, verdict) = verifier.poll()?;
        Some((connection, self.pending.handle_verdict(now, connection, verdict)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_logon_is_read_once_it_is_complete_and_its_password_is_erased(
            name in "[a-zé]{0,70}",
            password in prop::collection::vec(any::<u8>(), 0..40),
        ) {
            let mut bytes = Vec::new();
            protocol::write_logon(&name, &password, &mut bytes);
            let length = bytes.len();
            for end in 0..length {
                assert!(matches!(ServiceLogon.read_first_message(&mut bytes[..end], 512), FirstMessage::Incomplete));
            }
            bytes.push(b'L');
            let read = ServiceLogon.read_first_message(&mut bytes, 512);
            assert_eq!(matches!(read, FirstMessage::Logon(_)), (1..=MAX_CALLER_BYTES).contains(&name.len()));
            if let FirstMessage::Logon(logon) = read {
                assert_eq!((&logon.comp_id[..], logon.password.expose()), (name.as_bytes(), &password[..]));
                assert!(bytes.ends_with(("*".repeat(password.len()) + "L").as_bytes()));
            }
        }

        #[test]
        fn a_damaged_logon_never_yields_an_invalid_name(
            payload in prop::collection::vec(prop::sample::select(vec![0_u8, b'a', b'b', 0xFF]), 0..12),
            damaged in 0..44_usize,
            value in any::<u8>(),
            longest in 0..24_usize,
        ) {
            let mut bytes = Vec::new();
            Head::new(Kind::Logon, 0).write(&payload, &mut bytes);
            if let Some(byte) = bytes.get_mut(damaged) {
                *byte = value;
            }
            if let FirstMessage::Logon(logon) = ServiceLogon.read_first_message(&mut bytes, longest) {
                assert!(bytes.starts_with(b"LS1\x05") && (1..longest).contains(&logon.comp_id.len()));
                assert!(str::from_utf8(&logon.comp_id).is_ok_and(|name| !name.contains('\0')));
            }
        }
    }
}

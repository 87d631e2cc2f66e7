//! Extracts the client's credentials from a connection's first message, in FIX or the binary protocol.

use authentication::{FirstMessage, LogonCredentials, LogonProtocol};
use exchange_messages::keys::TokenHash;
use fix::frame::check_sum;
use fix::tags::{self, msg_type};
use fix::{FieldTable, Garbled, Scan, Secret, Version, scan};
use sbe::{ClientMessage, FramingError};
use wire::Nanos;
use zeroize::Zeroize;

/// The length of the FIX trailer: `10=`, three digits and SOH.
const TRAILER: usize = 7;
const DAY: Nanos = Nanos(86_400 * Nanos::SECOND.0);

/// All connections of a gateway or publisher that have not logged on.
pub type PendingLogons = authentication::PendingLogons<ExchangeLogon>;

/// Reads the Logons of FIX and of the binary protocol.
#[derive(Debug, Default)]
pub struct ExchangeLogon(FieldTable);

impl LogonProtocol for ExchangeLogon {
    const CERTIFICATE_SUFFICES: bool = false;

    type LoggedPassword = TokenHash;

    fn read_first_message(&mut self, unread: &mut [u8], longest: usize) -> FirstMessage {
        read_first_message(unread, longest, &mut self.0)
    }

    fn is_hash_of(logged: TokenHash, password: &Secret) -> bool {
        logged == TokenHash::of_token(password.expose())
    }
}

/// Parses a connection's first message, of at most `longest` bytes. Overwrites the password in place, so that
/// the session layer never sees it.
fn read_first_message(unread: &mut [u8], longest: usize, fields: &mut FieldTable) -> FirstMessage {
    if sbe::begins_message(unread) {
        return read_binary_logon(unread, longest);
    }
    let len = match scan(unread, longest) {
        Scan::Incomplete if unread.len() < longest => return FirstMessage::Incomplete,
        Scan::Incomplete | Scan::Garbled { reason: Garbled::TooLong, .. } => return FirstMessage::TooLong,
        Scan::Garbled { .. } => return FirstMessage::NotLogon,
        Scan::Message { len } => len,
    };
    let message = fields.parse(&unread[..len]);
    let Some(comp_id) = message.get(tags::SENDER_COMP_ID) else { return FirstMessage::NotLogon };
    if message.msg_type() != msg_type::LOGON.as_bytes() {
        return FirstMessage::NotLogon;
    }
    let password = message.get(tags::PASSWORD).or_else(|| message.get(tags::RAW_DATA));
    let credentials = LogonCredentials {
        comp_id: comp_id.to_vec(),
        username: message.get(tags::USERNAME).map(Secret::new),
        password: Secret::new(password.unwrap_or_default()),
    };
    let start = unread.as_ptr() as usize;
    let secrets = message.fields().filter(|(tag, _)| matches!(*tag, tags::PASSWORD | tags::RAW_DATA));
    let ranges: Vec<_> = secrets.map(|(_, value)| (value.as_ptr() as usize - start, value.len())).collect();
    mask(&mut unread[..len], &ranges);
    FirstMessage::Logon(credentials)
}

fn read_binary_logon(unread: &mut [u8], longest: usize) -> FirstMessage {
    let frame = match sbe::scan(unread) {
        Ok(None) if unread.len() < longest => return FirstMessage::Incomplete,
        Ok(Some(frame)) if frame.header.len <= longest => frame,
        Ok(_) | Err(FramingError::TooLong(_)) => return FirstMessage::TooLong,
        Err(_) => return FirstMessage::NotLogon,
    };
    let Ok(ClientMessage::Logon(mut logon)) = ClientMessage::decode(frame) else {
        return FirstMessage::NotLogon;
    };
    let credentials = LogonCredentials {
        comp_id: logon.comp_id.to_vec(),
        username: None,
        password: Secret::new(&logon.password),
    };
    // The fixed block is followed by the CompID and the password, each with a length prefix.
    let body_at = frame.header.len - frame.body.len();
    let password_at =
        body_at + usize::from(frame.header.block_len) + 2 * size_of::<u16>() + logon.comp_id.len();
    unread[password_at..][..logon.password.len()].fill(b'*');
    logon.password.zeroize();
    FirstMessage::Logon(credentials)
}

/// Whether a Logon is addressed to this exchange and its SendingTime is within a day of `now`. If so, even an
/// unauthenticated sender is told why it is rejected. Other connections are closed silently, as the FIX
/// acceptance tests require.
pub(crate) fn is_addressed_to(comp_id: &str, logon: &[u8], now: Nanos) -> bool {
    let Scan::Message { len } = scan(logon, logon.len()) else { return false };
    let mut fields = FieldTable::new();
    let message = fields.parse(&logon[..len]);
    let is_of_today = message.timestamp(tags::SENDING_TIME).is_ok_and(|at| at.0.abs_diff(now.0) < DAY.0);
    is_of_today
        && message.get(tags::TARGET_COMP_ID) == Some(comp_id.as_bytes())
        && (Version::of(message.begin_string()).is_some() || message.begin_string() == b"FIXT.1.1")
}

/// Overwrites these ranges (start and length) of a whole message, and corrects its CheckSum (10).
fn mask(message: &mut [u8], ranges: &[(usize, usize)]) {
    for (start, length) in ranges {
        message[*start..start + length].fill(b'*');
    }
    let (body, trailer) = message.split_at_mut(message.len() - TRAILER);
    let sum = check_sum(body);
    trailer[3..6].copy_from_slice(&[b'0' + sum / 100, b'0' + sum / 10 % 10, b'0' + sum % 10]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn framed(body: &str) -> Vec<u8> {
        let body = body.replace('|', "\x01");
        let mut out = format!("8=FIX.4.4\x019={}\x01{body}", body.len()).into_bytes();
        out.extend_from_slice(format!("10={:03}\x01", check_sum(&out)).as_bytes());
        out
    }

    #[test]
    fn a_password_may_stand_in_raw_data_and_each_is_overwritten() {
        let body = "35=A|49=ME|56=YOU|34=1|95=7|96=sec|ret|554=other|554=third|98=0|108=30|";
        let mut fields = FieldTable::new();
        let mut both = framed(body);
        let FirstMessage::Logon(credentials) = read_first_message(&mut both, 1_000, &mut fields) else {
            panic!("it is a Logon")
        };
        assert_eq!(credentials.password, Secret::new(b"other"));
        let text = String::from_utf8_lossy(&both).replace('\x01', "|");
        assert!(text.contains("|96=*******|554=*****|554=*****|98=0|"), "{text}");
        let mut raw = framed(&body.replace("554=other|554=third|", ""));
        let FirstMessage::Logon(credentials) = read_first_message(&mut raw, 1_000, &mut fields) else {
            panic!("it is a Logon")
        };
        assert_eq!(credentials.password, Secret::new(b"sec\x01ret"));
    }

    #[test]
    fn the_password_of_a_binary_logon_is_overwritten() {
        let encoded = |password: &str| {
            let mut bytes = Vec::new();
            let logon =
                sbe::session::Logon { comp_id: "ME".into(), password: password.into(), ..Default::default() };
            sbe::Message::encode(&logon, &mut bytes);
            bytes
        };
        let mut bytes = encoded("secret");
        let FirstMessage::Logon(credentials) = read_first_message(&mut bytes, 1_000, &mut FieldTable::new())
        else {
            panic!("it is a Logon")
        };
        assert_eq!((credentials.password, bytes), (Secret::new(b"secret"), encoded("******")));
    }

    #[test]
    fn a_logon_stays_well_formed_when_its_password_is_overwritten() {
        for password in ["", "a", "correct horse battery staple", "554=554="] {
            let mut bytes = framed(&format!("35=A|49=ME|56=YOU|34=1|553=me|554={password}|98=0|108=30|"));
            let length = bytes.len();
            bytes.extend_from_slice(b"8=FIX");
            let mut fields = FieldTable::new();
            let FirstMessage::Logon(credentials) = read_first_message(&mut bytes, 1_000, &mut fields) else {
                panic!("it is a Logon")
            };
            assert_eq!(
                (credentials.comp_id, credentials.username),
                (b"ME".to_vec(), Some(Secret::new(b"me")))
            );
            assert_eq!(credentials.password.expose(), password.as_bytes());
            assert_eq!(scan(&bytes, 1_000), Scan::Message { len: length }, "its checksum is right");
            let left = fields.parse(&bytes[..length]).get(tags::PASSWORD).unwrap_or_default();
            assert!(left.iter().all(|byte| *byte == b'*') && left.len() == password.len());
            assert!(bytes.ends_with(b"8=FIX"), "the next message is unchanged");
        }
    }
}

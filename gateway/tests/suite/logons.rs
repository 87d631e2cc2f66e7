//! From a connection to a session: Logons, passwords, and second connections of a session.

use crate::harness::{Harness, HarnessConfig};
use exchange_frontend::{
    PasswordCheck, PasswordVerdict, PasswordVerifier, PendingLogonLimits, ThrottleSettings,
};
use fix::{Config, MemoryOutbox, Output, Secret, Session, Version};
use gateway::ConnectionId;

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use wire::Nanos;

/// The Logon of a client, as its first message.
pub(crate) fn logon(harness: &Harness, comp_id: &str, change: impl FnOnce(&mut Config)) -> Vec<u8> {
    let mut config = Config::initiator(comp_id, "EXCHANGE");
    change(&mut config);
    let mut fix = Session::new(config, MemoryOutbox::new(1_000, 10));
    fix.connected(harness.now);
    match fix.poll_output() {
        Some(Output::Transmit(bytes)) => bytes.to_vec(),
        other => panic!("{other:?}"),
    }
}

/// A Logon of client 1 with additional fields.
pub(crate) fn logon_with_fields(harness: &Harness, version: Version, fields: &str) -> Vec<u8> {
    let begin = version.begin_string();
    let logon = format!("35=A|34=1|49=CLIENT1|56=EXCHANGE|52={}|98=0|108=30|{fields}", sending_time(harness));
    framed_in(begin, &logon)
}

fn framed(body: &str) -> Vec<u8> {
    framed_in("FIX.4.4", body)
}

pub(crate) fn framed_in(begin: &str, body: &str) -> Vec<u8> {
    let body = body.replace('|', "\x01");
    let mut out = format!("8={begin}\x019={}\x01{body}", body.len()).into_bytes();
    let sum = fix::frame::check_sum(&out);
    out.extend_from_slice(format!("10={sum:03}\x01").as_bytes());
    out
}

fn sending_time(harness: &Harness) -> String {
    String::from_utf8(fix::timestamp::to_text(harness.now).to_vec()).unwrap()
}

/// These bytes end a connection without an answer, and client 1 trades on.
#[track_caller]
fn expect_closed(mut harness: Harness, bytes: &[u8]) -> Harness {
    let unauthenticated = harness.open_connection(0);
    harness.send_bytes(unauthenticated, bytes);
    harness.settle();
    assert!(harness.is_closed(unauthenticated));
    assert_eq!(harness.messages_on(unauthenticated), []);
    harness.order(1, "on", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(1, "150=0|11=on");
    harness
}

fn with_client() -> Harness {
    let mut harness = Harness::new();
    harness.log_on([1]);
    harness
}

#[test]
fn bytes_that_are_not_fix_end_the_connection() {
    expect_closed(with_client(), b"GET / HTTP/1.1\r\nHost: exchange\r\n\r\n");
    expect_closed(with_client(), &[0; 64]);
    expect_closed(with_client(), &[b'8'; 5_000]);
    let harness = with_client();
    let mut damaged = logon(&harness, "CLIENT1", |_| {});
    let last = damaged.len() - 2;
    damaged[last] = if damaged[last] == b'0' { b'1' } else { b'0' };
    expect_closed(harness, &damaged);
}

#[test]
fn a_first_message_that_grows_without_end_ends_the_connection() {
    let harness = with_client();
    let mut endless = b"8=FIX.4.4\x019=100000\x0135=A\x0158=".to_vec();
    endless.extend_from_slice(&[b'x'; 5_000]);
    expect_closed(harness, &endless);
}

#[test]
fn a_comp_id_without_a_session_is_refused() {
    let harness = with_client();
    let bytes = logon(&harness, "NOBODY", |_| {});
    expect_closed(harness, &bytes);
    let harness = with_client();
    let bytes = logon(&harness, "CLIENT1", |config| config.target = "ELSEWHERE".to_owned());
    expect_closed(harness, &bytes);
    let harness = with_client();
    let body = format!("35=A|34=1|49=CLIENT1|56=EXCHANGE|52={}|98=0|108=30|", sending_time(&harness));
    expect_closed(harness, &framed_in("FIX.3.9", &body));
}

#[test]
fn an_order_before_the_logon_ends_the_connection_and_is_not_executed() {
    let harness = with_client();
    let before = harness.core.frames.len();
    let time = sending_time(&harness);
    let order = framed(&format!(
        "35=D|49=CLIENT1|56=EXCHANGE|34=1|52={time}|11=x|55=ABC|54=1|38=1|40=2|44=1|60={time}|"
    ));
    let harness = expect_closed(harness, &order);
    assert_eq!(harness.core.frames.len(), before + 1, "only the order of client 1 was sequenced");
}

#[test]
fn a_connection_without_a_logon_is_closed_in_time() {
    let mut harness = Harness::new();
    let silent = harness.open_connection(0);
    let halting = harness.open_connection(0);
    harness.send_bytes(halting, b"8=FIX.4.4\x019=");
    harness.run_seconds(9);
    assert!(!harness.is_closed(silent) && !harness.is_closed(halting));
    harness.run_seconds(2);
    assert!(harness.is_closed(silent) && harness.is_closed(halting));
}

#[test]
fn a_heartbeat_interval_out_of_bounds_is_refused_with_the_reason() {
    let mut harness = with_client();
    let unauthenticated = harness.open_connection(0);
    let bytes = logon(&harness, "CLIENT1", |config| config.heartbeat_secs = 1);
    harness.send_bytes(unauthenticated, &bytes);
    harness.settle();
    let messages = harness.messages_on(unauthenticated);
    assert!(messages.len() == 1 && messages[0].has("35=5"), "{messages:?}");
    assert!(messages[0].get(58).contains("HeartBtInt(108)=1"), "{messages:?}");
    assert!(harness.is_closed(unauthenticated));
}

#[test]
fn a_second_connection_of_an_active_session_is_closed_without_an_answer() {
    let harness = with_client();
    let bytes = logon(&harness, "CLIENT2", |_| {});
    expect_closed(harness, &bytes);
}

/// Where Logons need no password, a client is told what is wrong with its Logon if that is addressed to this
/// exchange.
#[test]
fn a_client_with_a_wrong_clock_or_version_is_told_so() {
    for (change, text) in [
        ((3_600, Version::Fix44), "SendingTime(52)="),
        ((0, Version::Fix42), "BeginString(8)=FIX.4.2 is not the version of this session: it uses FIX.4.4"),
    ] {
        let mut harness = with_client();
        let (late, version) = change;
        let stamp = fix::timestamp::to_text(wire::Nanos(harness.now.0 - late * 1_000_000_000));
        let stamp = String::from_utf8(stamp.to_vec()).unwrap();
        let body = format!("35=A|34=1|49=CLIENT1|56=EXCHANGE|52={stamp}|98=0|108=30|");
        let bytes = framed_in(version.begin_string(), &body);
        let client = harness.open_connection(0);
        harness.send_bytes(client, &bytes);
        harness.settle();
        let messages = harness.messages_on(client);
        assert!(
            messages.len() == 1 && messages[0].has("35=5") && messages[0].get(58).contains(text),
            "{messages:?}"
        );
        assert!(harness.is_closed(client));
    }
}

#[test]
fn a_logon_may_come_byte_by_byte_and_with_an_order_behind_it() {
    let mut harness = Harness::new();
    let time = sending_time(&harness);
    let mut bytes = logon(&harness, "CLIENT1", |_| {});
    bytes.extend_from_slice(&framed(&format!(
        "35=D|49=CLIENT1|56=EXCHANGE|34=2|52={time}|11=x|55=ABC|54=1|38=1|40=2|44=1|60={time}|"
    )));
    let client = harness.open_connection(0);
    for byte in bytes {
        harness.send_bytes(client, &[byte]);
        harness.run_steps(1);
    }
    harness.settle();
    let messages = harness.messages_on(client);
    assert!(messages.len() == 2 && messages[0].has("35=A") && messages[1].has("150=0|11=x"), "{messages:?}");
}

#[test]
fn the_address_with_the_most_connections_loses_one_first() {
    let mut harness = with_client();
    let quiet = harness.open_connection_from(7);
    let many: Vec<_> = (0..40).map(|_| harness.open_connection_from(66)).collect();
    let open = |harness: &Harness| many.iter().filter(|one| !harness.is_closed(**one)).count();
    assert_eq!(open(&harness), 15, "there is room for 16 that have not logged on");
    assert!(!harness.is_closed(many[39]) && harness.is_closed(many[0]), "the oldest goes");
    assert!(!harness.is_closed(quiet));

    // Above the limit of all connections too, clients keep theirs.
    harness.exceed_connection_limit();
    assert_eq!(open(&harness), 14);
    for _ in 0..20 {
        harness.exceed_connection_limit();
    }
    assert!(open(&harness) == 0 && harness.is_closed(quiet));
    harness.order(1, "on", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(1, "150=0|11=on");
}

/// The password of a client.
fn password_of(comp_id: &str) -> String {
    format!("secret of {comp_id}")
}

/// Checks passwords at once, unless it is paused. Clients 1 to 3 have one.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestVerifier(Arc<Mutex<VerifierState>>);

#[derive(Debug, Default)]
struct VerifierState {
    checks: Vec<PasswordCheck>,
    verdicts: VecDeque<(ConnectionId, PasswordVerdict)>,
    is_paused: bool,
}

impl PasswordVerifier for TestVerifier {
    fn has_room(&self) -> bool {
        self.0.lock().unwrap().verdicts.is_empty()
    }

    fn submit(&mut self, check: PasswordCheck) {
        let comp_id = String::from_utf8(check.credentials.comp_id.clone()).unwrap();
        let verdict = match comp_id.as_str() {
            "CLIENT1" | "CLIENT2" | "CLIENT3" => {
                let fits = check.credentials.password.expose() == password_of(&comp_id).as_bytes();
                if fits { PasswordVerdict::Passed } else { PasswordVerdict::Wrong }
            }
            _ => PasswordVerdict::Unknown,
        };
        let mut state = self.0.lock().unwrap();
        state.verdicts.push_back((check.connection, verdict));
        state.checks.push(check);
    }

    fn poll(&mut self) -> Option<(ConnectionId, PasswordVerdict)> {
        let mut state = self.0.lock().unwrap();
        if state.is_paused { None } else { state.verdicts.pop_front() }
    }
}

impl TestVerifier {
    fn set_paused(&self, is_paused: bool) {
        self.0.lock().unwrap().is_paused = is_paused;
    }

    fn checked(&self) -> usize {
        self.0.lock().unwrap().checks.len()
    }
}

/// A gateway that requires passwords.
fn with_passwords() -> (Harness, TestVerifier) {
    let verifier = TestVerifier::default();
    (Harness::with(HarnessConfig { verifier: Some(verifier.clone()), ..HarnessConfig::default() }), verifier)
}

fn logon_with_password(harness: &Harness, comp_id: &str, password: Option<&str>) -> Vec<u8> {
    let password = password.map(|password| Secret::new(password.as_bytes()));
    logon(harness, comp_id, |config| config.password = password)
}

#[test]
fn a_client_with_its_password_logs_on_and_trades() {
    let (mut harness, verifier) = with_passwords();
    let bytes = logon_with_password(&harness, "CLIENT1", Some(&password_of("CLIENT1")));
    let client = harness.open_connection(0);
    harness.send_bytes(client, &bytes);
    harness.settle();
    let messages = harness.messages_on(client);
    assert!(messages.len() == 1 && messages[0].has("35=A"), "{messages:?}");
    assert_eq!(verifier.checked(), 1);
}

#[test]
fn a_connection_with_a_wrong_password_is_closed_without_an_answer_for_every_comp_id() {
    let (mut harness, verifier) = with_passwords();
    let right = logon_with_password(&harness, "CLIENT2", Some(&password_of("CLIENT2")));
    let client = harness.open_connection(0);
    harness.send_bytes(client, &right);
    harness.settle();
    assert!(harness.messages_on(client)[0].has("35=A"));
    let sequenced = harness.core.frames.len();
    // An offline client, a connected one, one without a password, and an unknown CompID.
    for comp_id in ["CLIENT1", "CLIENT2", "CLIENT4", "NOBODY"] {
        for password in [None, Some(""), Some("guess"), Some(password_of("CLIENT3").as_str())] {
            let asked = verifier.checked();
            let bytes = logon_with_password(&harness, comp_id, password);
            let unauthenticated = harness.open_connection(0);
            harness.send_bytes(unauthenticated, &bytes);
            harness.settle();
            assert!(harness.is_closed(unauthenticated), "{comp_id} {password:?}");
            assert_eq!(harness.messages_on(unauthenticated), [], "{comp_id} {password:?}");
            assert_eq!(verifier.checked(), asked + 1, "{comp_id} {password:?}: every one costs a check");
        }
    }
    assert!(!harness.is_closed(client), "connected clients stay");
    assert_eq!(harness.core.frames.len(), sequenced, "none of them reached the exchange");
}

#[test]
fn bytes_wait_during_a_password_check_and_a_check_that_takes_too_long_ends_the_connection() {
    let (mut harness, verifier) = with_passwords();
    verifier.set_paused(true);
    let (one, other) = (harness.open_connection(0), harness.open_connection(0));
    for (connection, comp_id) in [(one, "CLIENT1"), (other, "CLIENT2")] {
        let bytes = logon_with_password(&harness, comp_id, Some(&password_of(comp_id)));
        harness.send_bytes(connection, &bytes);
        harness.run_steps(2);
        // This is half of a message.
        harness.send_bytes(connection, b"8=FIX.4.4\x019=");
    }
    harness.run_seconds(9);
    assert_eq!(verifier.checked(), 1, "the others wait until there is room");
    assert_eq!(harness.messages_on(one), []);
    verifier.set_paused(false);
    harness.settle();
    assert!(harness.messages_on(one)[0].has("35=A") && harness.messages_on(other)[0].has("35=A"));

    verifier.set_paused(true);
    let late = harness.open_connection(0);
    let bytes = logon_with_password(&harness, "CLIENT3", Some(&password_of("CLIENT3")));
    harness.send_bytes(late, &bytes);
    harness.run_seconds(11);
    assert!(harness.is_closed(late));
    verifier.set_paused(false);
    harness.settle();
    assert_eq!(harness.messages_on(late), [], "an answer that comes too late changes nothing");
}

#[test]
fn a_flood_behind_a_logon_that_is_not_answered_yet_ends_the_connection() {
    let (mut harness, verifier) = with_passwords();
    verifier.set_paused(true);
    let bytes = logon_with_password(&harness, "CLIENT1", Some(&password_of("CLIENT1")));
    let client = harness.open_connection(0);
    harness.send_bytes(client, &bytes);
    harness.run_steps(2);
    harness.send_bytes(client, &[b'x'; 60 << 10]);
    harness.run_steps(2);
    assert!(!harness.is_closed(client));
    harness.send_bytes(client, &[b'x'; 10 << 10]);
    harness.run_steps(2);
    assert!(harness.is_closed(client));
}

fn with_throttle(failures: u32) -> (Harness, TestVerifier) {
    let (verifier, config) = (TestVerifier::default(), HarnessConfig::default());
    let throttle = ThrottleSettings { max_failures: failures, retry_interval: Nanos(30 * Nanos::SECOND.0) };
    let pending_logons = PendingLogonLimits { throttle, ..config.pending_logons };
    (Harness::with(HarnessConfig { verifier: Some(verifier.clone()), pending_logons, ..config }), verifier)
}

/// Sends a Logon from an address. Returns whether the client was logged on.
fn try_from(harness: &mut Harness, from: u8, comp_id: &str, password: &str) -> bool {
    let bytes = logon_with_password(harness, comp_id, Some(password));
    let connection = harness.open_connection_from(from);
    harness.send_bytes(connection, &bytes);
    harness.settle();
    let messages = harness.messages_on(connection);
    assert_eq!(harness.is_closed(connection), messages.is_empty());
    messages.first().is_some_and(|message| message.has("35=A"))
}

#[test]
fn an_address_that_guesses_is_throttled_and_the_client_logs_on_from_another_one() {
    let (mut harness, verifier) = with_throttle(3);
    for comp_id in ["CLIENT1", "NOBODY"] {
        let asked = verifier.checked();
        for nth in 0..10 {
            assert!(!try_from(&mut harness, 66, comp_id, &format!("guess {nth}")));
        }
        assert_eq!(
            verifier.checked(),
            asked + 3,
            "{comp_id}: whether there is such a client makes no difference"
        );
    }
    assert!(!try_from(&mut harness, 66, "CLIENT1", &password_of("CLIENT1")), "not even with the right one");
    assert!(try_from(&mut harness, 7, "CLIENT1", &password_of("CLIENT1")));
    harness.run_seconds(31);
    assert!(try_from(&mut harness, 66, "CLIENT2", &password_of("CLIENT2")));
}

#[test]
fn queued_passwords_are_not_checked_once_too_many_have_failed() {
    let (mut harness, verifier) = with_throttle(3);
    let guesses: Vec<_> = (0..10).map(|_| harness.open_connection_from(66)).collect();
    for guess in &guesses {
        let bytes = logon_with_password(&harness, "CLIENT1", Some("guess"));
        harness.send_bytes(*guess, &bytes);
    }
    harness.settle();
    assert_eq!(verifier.checked(), 3);
    assert!(guesses.iter().all(|guess| harness.is_closed(*guess)));
}

/// Client 0 is logged on and has sent nothing for some seconds.
fn with_quiet_client() -> Harness {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, ..HarnessConfig::default() });
    harness.log_on([0]);
    harness.run_seconds(3);
    harness
}

#[test]
fn a_client_that_comes_back_replaces_its_half_open_connection() {
    let mut harness = with_quiet_client();
    let former = harness.connection_of(0);
    // The client's process is gone, and TCP has not noticed.
    harness.freeze(0);
    let bytes = logon(&harness, "CLIENT1", |_| {});
    let back = harness.open_connection(0);
    harness.send_bytes(back, &bytes);
    harness.run_steps(20);
    assert_eq!(harness.messages_on(back), [], "the former one is asked first");
    harness.run_seconds(2);
    assert!(harness.is_closed(former));
    // The client's MsgSeqNum is too low, but the connection has the session.
    let messages = harness.messages_on(back);
    assert!(messages[0].get(58).contains("MsgSeqNum too low"), "{messages:?}");
}

#[test]
fn a_client_that_comes_back_as_its_former_connection_breaks_is_accepted_at_once() {
    let mut harness = with_quiet_client();
    let former = harness.connection_of(0);
    harness.freeze(0);
    harness.connect(0, 0);
    harness.run_steps(5);
    harness.break_connection(former);
    harness.run_steps(50);
    assert!(harness.is_logged_on(0));
}

#[test]
fn a_client_that_answers_keeps_its_session_and_the_second_one_is_told_why() {
    let mut harness = with_quiet_client();
    for _ in 0..3 {
        let bytes = logon(&harness, "CLIENT1", |_| {});
        let other = harness.open_connection(0);
        harness.send_bytes(other, &bytes);
        harness.run_seconds(3);
        let messages = harness.messages_on(other);
        assert!(messages.len() == 1 && messages[0].has("35=5"), "{messages:?}");
        assert!(messages[0].get(58).contains("one client at a time"), "{messages:?}");
        assert!(harness.is_closed(other) && harness.is_logged_on(0));
    }
    harness.order(0, "on", 1, 1, "1.00");
    harness.settle();
    harness.expect_later(0, "150=0|11=on");
}

/// Two processes with one configuration use different gateways: the one that logged on last keeps the
/// session.
#[test]
fn two_clients_of_one_session_do_not_log_each_other_out_in_turns() {
    let mut harness = with_quiet_client();
    let reset = |config: &mut fix::Config| config.reset_on_logon = true;
    let bytes = logon(&harness, "CLIENT1", reset);
    let other = harness.open_connection(1);
    harness.send_bytes(other, &bytes);
    harness.settle();
    assert!(harness.messages_on(other)[0].has("35=A"));
    harness.expect_message(0, "35=5|58=logged on through another gateway");
    for _ in 0..3 {
        harness.connect(0, 0);
        harness.run_seconds(1);
        harness.expect_silent_close(0);
    }
    assert!(!harness.is_closed(other));
    // Once the other client is gone, the first is accepted.
    harness.break_connection(other);
    harness.settle();
    harness.connect_with_reset(0, 0);
    harness.settle();
    harness.expect_message(0, "35=A");
}

#[test]
fn below_the_floor_a_logon_is_refused_with_the_remedy_until_the_rules_are_activated() {
    for rules in [1, 5, 9] {
        let mut harness = Harness::under(wire::Rules(rules));
        assert!(harness.node(0).cut_off().is_some_and(|problem| problem.contains("`lockstep rules 10`")));
        let events = harness.events().count();
        harness.connect(0, 0);
        harness.settle();
        assert!(harness.expect_later(0, "35=5").get(58).contains("`lockstep rules 10`"));
        assert_eq!((harness.is_logged_on(0), harness.events().count()), (false, events));

        harness.activate(wire::Rules::FLOOR);
        assert_eq!(harness.node(0).cut_off(), None);
        harness.log_on([0]);
        harness.order(0, "first", 1, 1, "1.00");
        harness.settle();
        harness.expect_later(0, "35=8|11=first|150=0");
    }
}

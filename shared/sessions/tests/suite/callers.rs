//! Callers prove their names at a gateway, and are kept apart.

use crate::{Log, NEVER, client};
use authentication::credentials::{CredentialStore, HashingCost, line};
use authentication::{
    PasswordCheck, PasswordVerdict, PasswordVerifier, PendingLogonLimits, Secret, ThrottleSettings,
};
use frontend::{ClientEvent, ConnectionId, Frontend, Out, SessionOutput};
use sessions::client::{ClientCore, Error, Follower, Requester};
use sessions::protocol::{self, Head, Kind};
use sessions::{MAX_SESSIONS, ServiceFrontend};
use std::path::Path;
use wire::{Event, Incarnation, Nanos, NodeId};

pub(crate) const NOW: Nanos = Nanos(1);
const LIMITS: PendingLogonLimits = PendingLogonLimits {
    logon_timeout: Nanos::SECOND,
    max_logon_bytes: 512,
    max_received_bytes: 4_096,
    max_connections: 8,
    throttle: ThrottleSettings { max_failures: 3, retry_interval: Nanos::SECOND },
};

/// Checks passwords without a thread.
struct Passwords(CredentialStore, Vec<PasswordCheck>);

impl PasswordVerifier for Passwords {
    fn has_room(&self) -> bool {
        true
    }

    fn submit(&mut self, check: PasswordCheck) {
        self.1.push(check);
    }

    fn poll(&mut self) -> Option<(ConnectionId, PasswordVerdict)> {
        self.1.pop().map(|check| (check.connection, self.0.verify(&check.credentials)))
    }
}

fn password_of(name: &str) -> Secret {
    format!("password of {name}").into()
}

/// A log and a gateway that requires a logon. Tests use one connection at a time.
pub(crate) struct Secured {
    pub(crate) log: Log,
    gateway: ServiceFrontend,
    pub(crate) connection: ConnectionId,
}

impl Secured {
    fn unactivated(verifier: Option<Box<dyn PasswordVerifier + Send>>) -> Self {
        let gateway = ServiceFrontend::new(NodeId(5), 4_096).with_logons(LIMITS, verifier);
        let mut cluster = Self { log: Log::new(), gateway, connection: ConnectionId(0) };
        cluster.step(|gateway, out| gateway.commands_mut().begin(NOW, Incarnation(1), out).unwrap());
        cluster
    }

    /// An activated cluster with passwords for ann and bob.
    pub(crate) fn new() -> Self {
        let file = ["ann", "bob"].map(|name| line(name, &password_of(name), HashingCost::LIGHT).unwrap());
        let store = CredentialStore::parse(Path::new("credentials"), &file.concat(), None).unwrap();
        let mut cluster = Self::unactivated(Some(Box::new(Passwords(store, Vec::new()))));
        cluster.log.activate_revision();
        cluster.deliver();
        cluster
    }

    fn deliver(&mut self) {
        for event in self.log.replica.events() {
            self.gateway.handle_event(NOW, &Event::read_verified(event).unwrap()).unwrap();
        }
    }

    /// Executes the commands that `act` causes, and returns the bytes that it sends to clients.
    fn step(&mut self, act: impl FnOnce(&mut ServiceFrontend, Out<'_>)) -> Vec<u8> {
        let (mut commands, mut sent) = (Vec::new(), Vec::new());
        act(&mut self.gateway, &mut |output| match output {
            SessionOutput::Command(frame) => commands.push(frame.to_vec()),
            SessionOutput::Transmit(_, bytes) => sent.extend_from_slice(bytes),
            _ => {}
        });
        for command in commands {
            self.log.stamp(command).unwrap();
            self.deliver();
        }
        sent
    }

    /// Returns all that the gateway sends after an event on the current connection.
    pub(crate) fn handle(&mut self, event: ClientEvent<'_>) -> Vec<u8> {
        let (connection, mut work) = (self.connection, 1);
        let mut sent = self.step(|gateway, out| gateway.handle_client(NOW, connection, event, out));
        while work > 0 {
            sent.extend(self.step(|gateway, out| work = gateway.do_work(NOW, 0, out)));
        }
        sent
    }

    fn connect(&mut self) {
        self.handle(ClientEvent::Disconnected);
        self.connection.0 += 1;
        self.handle(ClientEvent::Connected([127, 0, 0, 1].into()));
    }

    /// Returns the kind of the first response to `bytes`.
    pub(crate) fn send(&mut self, bytes: &[u8]) -> Kind {
        let response = self.handle(ClientEvent::Received(bytes));
        protocol::first_message(&response, usize::MAX).unwrap().unwrap().0.kind
    }

    fn try_logon(&mut self, name: &str, password: &[u8], certified: Option<&str>) -> Kind {
        self.connect();
        if let Some(certified) = certified {
            self.handle(ClientEvent::Certified(vec![certified.to_owned()]));
        }
        let mut logon = Vec::new();
        protocol::write_logon(name, password, &mut logon);
        self.send(&logon)
    }

    pub(crate) fn log_on(&mut self, name: &str) {
        assert_eq!(self.try_logon(name, password_of(name).expose(), None), Kind::LoggedOn);
    }

    pub(crate) fn serve(&mut self, core: &mut dyn ClientCore) {
        while !core.unsent().is_empty() {
            let response = self.handle(ClientEvent::Received(&std::mem::take(core.unsent())));
            core.handle_bytes(NOW, &response);
        }
    }

    pub(crate) fn request(&mut self, client: &mut Requester, body: &str) -> Result<String, Error> {
        client.submit(NOW, body.as_bytes(), NEVER);
        self.serve(client);
        self.log.finish(client)
    }

    /// The numbers and bodies of the publications that a caller gets.
    pub(crate) fn follow(&mut self, name: &str, from: u64) -> Vec<(u64, String)> {
        let mut follower = Follower::new(from);
        self.log_on(name);
        follower.handle_connected(NOW);
        self.serve(&mut follower);
        let all = std::iter::from_fn(|| follower.poll()).map(Result::unwrap);
        all.map(|one| (one.number, String::from_utf8(one.body).unwrap())).collect()
    }
}

#[test]
fn only_its_own_password_or_certificate_identifies_a_caller() {
    let mut cluster = Secured::new();
    cluster.connect();
    assert!(matches!(cluster.request(&mut client(10), "?"), Err(Error::Refused(_))));
    let mut follow = Vec::new();
    Head::new(Kind::Follow, 1).write(&[], &mut follow);
    cluster.connect();
    assert_eq!(cluster.send(&follow), Kind::Error);
    for (name, certified) in [("ann", None), ("eve", None), ("", Some("")), ("ann", Some("bob"))] {
        assert_eq!(cluster.try_logon(name, password_of("bob").expose(), certified), Kind::Error, "{name}");
    }
    assert_eq!(cluster.try_logon("eve", b"", Some("eve")), Kind::LoggedOn);
    assert_eq!(cluster.request(&mut client(20), "?").unwrap(), "Some(\"eve\")");
}

#[test]
fn a_client_needs_the_activation_and_a_name_alone_proves_nothing() {
    let mut cluster = Secured::unactivated(None);
    cluster.connect();
    assert!(cluster.handle(ClientEvent::Received(b"anything")).ends_with(b"an operator runs `activate`"));
    assert_eq!(cluster.try_logon("ann", b"", Some("ann")), Kind::Error);
    cluster.log.activate_revision();
    cluster.deliver();
    assert_eq!(cluster.try_logon("ann", b"", Some("ann")), Kind::LoggedOn);
    assert_eq!(cluster.try_logon("ann", b"anything", None), Kind::Error);
}

#[test]
fn nobody_reads_or_closes_the_session_of_another_caller() {
    let (mut cluster, mut ann) = (Secured::new(), client(10));
    cluster.log_on("ann");
    cluster.request(&mut ann, "").unwrap();
    ann.submit(NOW, b"?", NEVER);
    let (request, mut close) = (ann.unsent().clone(), ann.unsent().clone());
    close[3] = Kind::Close as u8;
    assert_eq!(cluster.send(&request), Kind::Reply);
    cluster.log.restart();
    cluster.log_on("bob");
    assert_eq!([cluster.send(&request), cluster.send(&close)], [Kind::Expired, Kind::Done]);
    assert_eq!(cluster.log.serve(&request)[3], Kind::Expired as u8, "nor does an anonymous client");
    cluster.log_on("ann");
    assert_eq!(cluster.send(&request), Kind::Reply);
}

#[test]
fn a_follower_gets_its_own_publications_and_those_to_all() {
    let (mut cluster, mut ann) = (Secured::new(), client(10));
    cluster.log_on("ann");
    for body in ["@ann", "@", "!all", "@anna", "@bob"] {
        cluster.request(&mut ann, body).unwrap();
    }
    assert_eq!(cluster.follow("ann", 1), [(1, "@ann".to_owned()), (2, "all".to_owned())]);
    assert_eq!(cluster.follow("bob", 1), [(2, "all".to_owned()), (4, "@bob".to_owned())]);
}

#[test]
fn a_flood_of_sessions_does_not_evict_those_of_another_caller() {
    let (mut cluster, [mut ann, mut anonymous]) = (Secured::new(), [10, 20].map(client));
    cluster.log_on("ann");
    cluster.request(&mut ann, "").unwrap();
    cluster.log.request(&mut anonymous, b"");
    cluster.log.lose_reply(&mut anonymous);
    cluster.log.restart();
    cluster.log.open_sessions(MAX_SESSIONS - 1);
    assert_eq!(cluster.log.finish(&mut anonymous), Err(Error::Unknown));
    ann.submit(NOW, b"", NEVER);
    assert_eq!(cluster.send(ann.unsent()), Kind::Reply);
}

#[test]
fn a_full_window_rejects_every_connection_of_the_greedy_caller_and_no_other_caller() {
    let mut cluster = Secured::new();
    // Only a gateway node removes requests from the window, so they stay in it here.
    cluster.gateway.commands_mut().admission.window.set_max_len(4);
    let mut is_busy = |name: &str| {
        cluster.log_on(name);
        let mut close = Vec::new();
        Head::new(Kind::Close, 0).write(&[], &mut close);
        cluster.send(&close) == Kind::Busy
    };
    assert_eq!(["ann"; 5].map(&mut is_busy), [false, false, false, false, true]);
    assert_eq!(["bob"; 3].map(&mut is_busy), [false, false, true]);
}

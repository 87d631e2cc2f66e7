//! Clients with and without certificates at a TLS address.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use crate::connections::{ClientConnections, ConnectionLimits};
use crate::{ClientEvent, ConnectionId};
use node::configuration::Tls;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use secrets::TlsIdentity;
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream};
use std::sync::Arc;
use wire::Nanos;

const LIMITS: ConnectionLimits = ConnectionLimits { connections: 9, per_address: 9, unsent_bytes: 64 << 20 };

/// A certificate authority.
struct Authority {
    certificate: rcgen::Certificate,
    issuer: Issuer<'static, KeyPair>,
}

/// A certificate and its key.
struct CertifiedKey {
    certificate: rcgen::Certificate,
    key: KeyPair,
}

impl Authority {
    fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap();
        Self { certificate, issuer: Issuer::new(params, key) }
    }

    fn sign(&self, names: &[&str], change: impl FnOnce(&mut CertificateParams)) -> CertifiedKey {
        let mut params =
            CertificateParams::new(names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>()).unwrap();
        change(&mut params);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        CertifiedKey { certificate, key }
    }
}

/// The gateway's connections with a TLS address, and the authority for clients' certificates.
struct TlsGateway {
    connections: ClientConnections,
    address: SocketAddr,
    own: Authority,
    clients: Authority,
    files: Tls,
    papers: TlsIdentity,
    _directory: tempfile::TempDir,
    /// What the connections reported.
    events: Vec<String>,
    connection: Option<ConnectionId>,
}

impl TlsGateway {
    fn new(client_required: bool) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let (own, clients) = (Authority::new("exchange"), Authority::new("clients"));
        let certified_key = own.sign(&["127.0.0.1"], |_| {});
        let [certificate, key, client_ca] =
            ["gateway.pem", "gateway.key", "clients.pem"].map(|name| directory.path().join(name));
        secrets::write(&certificate, &certified_key.certificate.pem()).unwrap();
        secrets::write(&key, &certified_key.key.serialize_pem()).unwrap();
        secrets::write(&client_ca, &clients.certificate.pem()).unwrap();
        let files = Tls { certificate, key, client_ca: Some(client_ca), client_required };
        let papers = TlsIdentity::read(&files).unwrap();
        let mut connections = ClientConnections::open(LIMITS).unwrap();
        connections.listen(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0), Some(papers.clone())).unwrap();
        let address = connections.address(0);
        Self {
            connections,
            address,
            own,
            clients,
            files,
            papers,
            _directory: directory,
            events: Vec::new(),
            connection: None,
        }
    }

    /// Runs one poll cycle, echoing all received bytes.
    fn work(&mut self) {
        let Self { connections, events, connection, .. } = self;
        connections
            .poll(Nanos(0), |connections, id, event| match event {
                ClientEvent::Connected(_) => *connection = Some(id),
                ClientEvent::Certified(comp_ids) => events.push(format!("certified {}", comp_ids.join(" "))),
                ClientEvent::ConnectionLimitExceeded => events.push("full".to_owned()),
                ClientEvent::Received(bytes) => {
                    if events.last().is_none_or(|last| last != "received") {
                        events.push("received".to_owned());
                    }
                    let bytes = bytes.to_vec();
                    connections.transmit(id, &bytes);
                }
                ClientEvent::Disconnected => events.push("disconnected".to_owned()),
                ClientEvent::SendBlocked(_) | ClientEvent::SendBufferExceeded => {}
            })
            .unwrap();
    }
}

/// A nonblocking client under TLS.
struct Client {
    socket: TcpStream,
    tls: ClientConnection,
    received: Vec<u8>,
    /// How the connection ended, if it did.
    end: Option<String>,
}

impl Client {
    fn connect(gateway: &TlsGateway, certified_key: Option<&CertifiedKey>) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add(gateway.own.certificate.der().clone()).unwrap();
        let provider = secrets::crypto_provider();
        let config =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let config = config.with_root_certificates(roots);
        let config = match certified_key {
            None => config.with_no_client_auth(),
            Some(certified_key) => {
                let key =
                    PrivateKeyDer::from_pem_slice(certified_key.key.serialize_pem().as_bytes()).unwrap();
                config.with_client_auth_cert(vec![certified_key.certificate.der().clone()], key).unwrap()
            }
        };
        let name = ServerName::try_from("127.0.0.1").unwrap();
        let socket = TcpStream::connect(gateway.address).unwrap();
        socket.set_nonblocking(true).unwrap();
        let tls = ClientConnection::new(Arc::new(config), name).unwrap();
        Self { socket, tls, received: Vec::new(), end: None }
    }

    fn work(&mut self) {
        while self.tls.wants_write() && self.tls.write_tls(&mut self.socket).is_ok() {}
        match self.tls.read_tls(&mut self.socket) {
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => return,
            Err(error) => self.end = Some(error.to_string()),
        }
        if let Err(error) = self.tls.process_new_packets() {
            self.end = Some(error.to_string());
        }
        let mut bytes = [0; 4_096];
        loop {
            match self.tls.reader().read(&mut bytes) {
                Ok(0) => self.end = Some("closed".to_owned()),
                Ok(count) => {
                    self.received.extend_from_slice(&bytes[..count]);
                    continue;
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => self.end = self.end.take().or(Some(error.to_string())),
            }
            return;
        }
    }
}

/// Sends bytes to the gateway and works until they are echoed, or the connection has ended on both sides.
fn exchange_bytes(gateway: &mut TlsGateway, client: &mut Client) {
    client.tls.writer().write_all(b"hello").unwrap();
    while client.received != b"hello" && !(client.end.is_some() && gateway.connections.count() == 0) {
        client.work();
        gateway.work();
    }
    gateway.work();
}

/// Connects a client and sends some bytes. Returns the events seen by the gateway, and how the connection
/// ended, if it did.
fn connect(
    client_required: bool,
    certified_key: impl FnOnce(&TlsGateway) -> Option<CertifiedKey>,
) -> (String, Option<String>) {
    let mut gateway = TlsGateway::new(client_required);
    let certified_key = certified_key(&gateway);
    let mut client = Client::connect(&gateway, certified_key.as_ref());
    exchange_bytes(&mut gateway, &mut client);
    (gateway.events.join(", "), client.end)
}

#[test]
fn a_client_with_a_certificate_is_certified_for_its_comp_ids() {
    let events_of = |names: &'static [&'static str], change: fn(&mut CertificateParams)| {
        connect(true, |gateway| Some(gateway.clients.sign(names, change))).0
    };
    assert_eq!(events_of(&["CLIENT1"], |_| {}), "certified CLIENT1, received");
    assert_eq!(events_of(&["CLIENT1", "FIRM.A"], |_| {}), "certified CLIENT1 FIRM.A, received");
    let named =
        |params: &mut CertificateParams| params.distinguished_name.push(DnType::CommonName, "CLIENT7");
    assert_eq!(events_of(&[], named), "certified CLIENT7, received");
    assert_eq!(
        events_of(&["CLIENT1"], named),
        "certified CLIENT1, received",
        "a common name counts only where it is all"
    );
}

#[test]
fn a_client_without_a_valid_certificate_is_disconnected() {
    type Of = fn(&TlsGateway) -> Option<CertifiedKey>;
    let cases: [(Of, &str); 3] = [
        (|_| None, "CertificateRequired"),
        (|_| Some(Authority::new("clients").sign(&["CLIENT1"], |_| {})), "DecryptError"),
        (
            |gateway| {
                Some(gateway.clients.sign(&["CLIENT1"], |params| {
                    params.not_before = date_time_ymd(2020, 1, 1);
                    params.not_after = date_time_ymd(2021, 1, 1);
                }))
            },
            "CertificateExpired",
        ),
    ];
    for (certified_key, why) in cases {
        let (events, end) = connect(true, certified_key);
        assert_eq!(events, "disconnected");
        assert!(end.as_ref().is_some_and(|end| end.contains(why)), "{end:?} does not say {why}");
    }
}

#[test]
fn where_certificates_are_optional_a_client_without_one_is_not_certified() {
    assert_eq!(connect(false, |_| None), ("received".to_owned(), None));
    assert_eq!(
        connect(false, |gateway| Some(gateway.clients.sign(&["A"], |_| {}))).0,
        "certified A, received"
    );
    assert_eq!(connect(false, |_| Some(Authority::new("x").sign(&["A"], |_| {}))).0, "disconnected");
}

#[test]
fn a_client_without_tls_is_disconnected() {
    let mut gateway = TlsGateway::new(false);
    let mut client = TcpStream::connect(gateway.address).unwrap();
    client.write_all(b"8=FIX.4.4\x019=5\x0135=A\x0110=000\x01").unwrap();
    while gateway.events.is_empty() {
        gateway.work();
    }
    assert_eq!(gateway.events, ["disconnected"]);
}

#[test]
fn a_handshake_may_arrive_byte_by_byte() {
    let mut gateway = TlsGateway::new(false);
    let mut client = Client::connect(&gateway, None);
    let mut first = Vec::new();
    client.tls.write_tls(&mut first).unwrap();
    for byte in first {
        client.socket.write_all(&[byte]).unwrap();
        gateway.work();
        assert_eq!(gateway.events, [""; 0]);
    }
    exchange_bytes(&mut gateway, &mut client);
    assert_eq!(gateway.events, ["received"]);
}

#[test]
fn many_bytes_pass_in_both_directions_and_the_connection_is_closed_in_order() {
    let mut gateway = TlsGateway::new(false);
    let mut client = Client::connect(&gateway, None);
    client.tls.set_buffer_limit(None);
    let much: Vec<u8> = (0..3_000_000_u32).map(|n| (n % 251) as u8).collect();
    client.tls.writer().write_all(&much).unwrap();
    while client.received.len() < much.len() {
        client.work();
        gateway.work();
    }
    assert!(client.received == much);
    gateway.connections.close(gateway.connection.unwrap());
    while client.end.is_none() {
        client.work();
    }
    assert_eq!(client.end.as_deref(), Some("closed"));
    assert_eq!(gateway.connections.count(), 0);
}

#[test]
fn a_new_certificate_is_used_for_new_connections_once_its_key_is_there() {
    let mut gateway = TlsGateway::new(false);
    let mut early = Client::connect(&gateway, None);
    exchange_bytes(&mut gateway, &mut early);
    let next = Authority::new("next");
    let certified_key = next.sign(&["127.0.0.1"], |_| {});
    secrets::write(&gateway.files.certificate, &certified_key.certificate.pem()).unwrap();
    gateway.papers.reload(&gateway.files);
    let mut between = Client::connect(&gateway, None);
    exchange_bytes(&mut gateway, &mut between);
    assert_eq!(between.end, None, "the former certificate is in force until the files go together");
    secrets::write(&gateway.files.key, &certified_key.key.serialize_pem()).unwrap();
    gateway.papers.reload(&gateway.files);
    let mut late = Client::connect(&gateway, None);
    while late.end.is_none() {
        late.work();
        gateway.work();
    }
    assert!(late.end.is_some_and(|end| end.contains("UnknownIssuer") || end.contains("BadSignature")));
    gateway.own = next;
    let mut later = Client::connect(&gateway, None);
    exchange_bytes(&mut gateway, &mut later);
    assert_eq!(later.end, None);
    early.received.clear();
    exchange_bytes(&mut gateway, &mut early);
    assert_eq!(early.end, None, "existing connections stay");
}

//! A gateway that only accepts TLS, and clients that their certificates identify.

use crate::support::binaries;
use crate::support::client::{Client, value};
use crate::support::web::HttpClient;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, token_of};
use node::{Clock, Configuration, Shutdown};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::json;
use std::io::{Read, Write};
use std::net::SocketAddrV4;
use std::sync::Arc;
use test_support::wait;

/// A certificate authority for all nodes and clients, as in a small venue.
pub(crate) struct Authority {
    pub(crate) certificate: rcgen::Certificate,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    pub(crate) fn new() -> Self {
        let mut params = CertificateParams::default();
        // OpenSSL takes a certificate for self-signed if it has the same name as its issuer.
        params.distinguished_name.push(rcgen::DnType::CommonName, "test authority");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        Self { certificate: params.self_signed(&key).unwrap(), issuer: Issuer::new(params, key) }
    }

    pub(crate) fn sign(&self, name: &str) -> (rcgen::Certificate, KeyPair) {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        (params.signed_by(&key, &self.issuer).unwrap(), key)
    }

    /// Connects over TLS with a certificate of this name.
    pub(crate) fn connect(
        &self,
        address: SocketAddrV4,
        name: &str,
    ) -> StreamOwned<ClientConnection, std::net::TcpStream> {
        let mut roots = RootCertStore::empty();
        roots.add(self.certificate.der().clone()).unwrap();
        let (certificate, key) = self.sign(name);
        let key = PrivateKeyDer::from_pem_slice(key.serialize_pem().as_bytes()).unwrap();
        let provider = secrets::crypto_provider();
        let config =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let config = config.with_root_certificates(roots);
        let config = config.with_client_auth_cert(vec![certificate.der().clone()], key).unwrap();
        let server = ServerName::try_from("127.0.0.1").unwrap();
        StreamOwned::new(ClientConnection::new(Arc::new(config), server).unwrap(), Client::connect(address))
    }
}

#[test]
fn a_client_can_only_log_on_under_the_comp_id_of_its_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let authority = Authority::new();
    let (certificate, key) = authority.sign("127.0.0.1");
    secrets::write(&directory.path().join("gateway.pem"), &certificate.pem()).unwrap();
    secrets::write(&directory.path().join("gateway.key"), &key.serialize_pem()).unwrap();
    secrets::write(&directory.path().join("clients.pem"), &authority.certificate.pem()).unwrap();
    let more = "[fix.tls]\ncertificate = \"gateway.pem\"\nkey = \"gateway.key\"\nclient_ca = \"clients.pem\"";
    let plan = LocalPlan {
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        more: more.to_owned(),
        ..LocalPlan::default()
    };
    let path = plan.write(directory.path()).unwrap();
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, text.replace("\nfix = ", "\nfix_tls = ")).unwrap();
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    let gateway = cluster.configuration().node("gateway-1").unwrap();
    assert_eq!(gateway.fix, None);
    crate::support::monitoring::has_metrics(gateway, "lockstep_certificate_");
    let address = gateway.fix_tls.unwrap();

    let mut client = Client::log_on_over(Box::new(authority.connect(address, "CLIENT1")));
    client.order("one");
    let report = client.wait_for_report("one", '0');
    assert_eq!(value(&report, 39), "0");
    client.cancel("away", "one");
    client.wait_for_report("away", '4');

    // With another client's certificate, the same Logon is refused.
    let mut other = authority.connect(address, "CLIENT2");
    let time = String::from_utf8(fix::timestamp::to_text(Clock::start().now()).to_vec()).unwrap();
    let body = format!("35=A|49=CLIENT1|56=LOCKSTEP|34=1|52={time}|98=0|108=60|141=Y|").replace('|', "\x01");
    let mut logon = format!("8=FIX.4.4\x019={}\x01{body}", body.len());
    let sum = logon.bytes().fold(0_u8, u8::wrapping_add);
    logon += &format!("10={sum:03}\x01");
    other.write_all(logon.as_bytes()).unwrap();
    wait::until("the gateway says goodbye and nothing else", || match other.read(&mut [0; 100]) {
        Ok(0) => true,
        Ok(_) => panic!("it was told something"),
        Err(_) => false,
    });

    client.order("two");
    client.wait_for_report("two", '0');
    cluster.poll().unwrap();
    cluster.stop().unwrap();
}

#[test]
fn a_web_node_logs_on_only_at_gateways_with_a_certificate_of_its_authority() {
    let directory = tempfile::tempdir().unwrap();
    let (authority, other) = (Authority::new(), Authority::new());
    let (certificate, key) = authority.sign("fix.exchange.example");
    let write = |name: &str, text: &str| secrets::write(&directory.path().join(name), text).unwrap();
    write("gateway.pem", &certificate.pem());
    write("gateway.key", &key.serialize_pem());
    write("exchange.pem", &authority.certificate.pem());
    write("other.pem", &other.certificate.pem());
    let tls = "[fix.tls]\ncertificate = \"gateway.pem\"\nkey = \"gateway.key\"";
    let web = "[web]\ngateway_ca = \"exchange.pem\"\ngateway_name = \"fix.exchange.example\"";
    let plan = LocalPlan {
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        webs: 1,
        more: format!("{tls}\n{web}"),
        ..LocalPlan::default()
    };
    let path = plan.write(directory.path()).unwrap();
    let text = std::fs::read_to_string(&path).unwrap().replace("\nfix = ", "\nfix_tls = ");
    let wants_certificates = text.replace("[fix.tls]", "[fix.tls]\nclient_ca = \"exchange.pem\"");
    let refused = Configuration::parse(&path, &wants_certificates).unwrap_err().to_string();
    assert!(refused.contains("web nodes have no certificates of their own"), "{refused}");
    let order = json!({ "symbol": "AMZN", "side": "buy", "price": "1.00", "quantity": "1" }).to_string();
    for (authority, status) in [("other.pem", 503), ("exchange.pem", 201)] {
        std::fs::write(&path, text.replace("exchange.pem", authority)).unwrap();
        let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
        cluster.wait_until_ready(&Shutdown::default()).unwrap();
        let address = cluster.configuration().node("web-1").unwrap().api.unwrap();
        let browser = HttpClient { address, token: Some(token_of(1)) };
        wait::until("the web node knows what is traded", || browser.has_instruments());
        let answer = browser.request("POST", "/v1/order", Some("one"), &order);
        assert_eq!(answer.status, status, "{authority}: {answer:?}");
        cluster.stop().unwrap();
    }
}

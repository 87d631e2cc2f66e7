//! The command-line clients use TLS where a cluster needs it, and send no secret unencrypted beyond loopback.
//!
//! 0.0.0.0 stands for an address on a network: it is no loopback address, but leads to the test's own listener.

use crate::support::{self, Cluster, binaries};
use crate::tls::Authority;
use client::{Client, Config, Error, Gateways};
use exchange_config::ExchangeConfiguration as _;
use exchange_frontend::credentials::{HashingCost, line};
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, Shutdown};
use std::io::{ErrorKind, Read};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use test_support::wait;

const PASSWORD: &str = "correct horse";
const TOKEN: &str = "a-token-that-no-web-node-knows";
const SESSION: &str = "--session CLIENT1 --password-file password";

fn command(directory: &Path, line: &str) -> Command {
    let mut command = match line.strip_prefix("client.py ") {
        Some(_) => {
            Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/broker-kit/client.py"))
        }
        None => Command::new(support::lockstep()),
    };
    command.args(line.trim_start_matches("client.py ").split(' ')).current_dir(directory).env("TOKEN", TOKEN);
    command
}

/// Returns the output of a command, or its errors if it fails.
fn run(directory: &Path, line: &str) -> Result<String, String> {
    let output = command(directory, line).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[track_caller]
fn assert_fails(directory: &Path, line: &str, cause: &str) {
    let errors = run(directory, line).unwrap_err();
    assert!(errors.contains(cause), "{line}: {errors}");
}

/// A cluster whose gateways and web node have only TLS, under a certificate for the name `localhost` alone.
fn start() -> Cluster {
    let (directory, authority) = (tempfile::tempdir().unwrap(), Authority::new());
    let write = |name: &str, text: &str| secrets::write(&directory.path().join(name), text).unwrap();
    let (certificate, key) = authority.sign("localhost");
    write("nodes.pem", &certificate.pem());
    write("nodes.key", &key.serialize_pem());
    write("ca.pem", &authority.certificate.pem());
    write("other.pem", &Authority::new().certificate.pem());
    let names = ["CLIENT1", "CLIENT2"];
    let secret = PASSWORD.to_owned().into();
    write("credentials", &names.map(|name| line(name, &secret, HashingCost::LIGHT).unwrap()).concat());
    write("passwords", &names.map(|name| format!("{name} = \"{PASSWORD}\"\n")).concat());
    write("password", PASSWORD);
    let files = "certificate = \"nodes.pem\"\nkey = \"nodes.key\"";
    let web = "[web]\ngateway_ca = \"ca.pem\"\ngateway_name = \"localhost\"";
    let plan = LocalPlan {
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        webs: 1,
        sessions: 2,
        more: format!("[fix]\ncredentials = \"credentials\"\n[fix.tls]\n{files}\n{web}\n[web.tls]\n{files}"),
        ..LocalPlan::default()
    };
    let path = plan.write(directory.path()).unwrap();
    let text = std::fs::read_to_string(&path).unwrap().replace("\nfix = ", "\nfix_tls = ");
    std::fs::write(&path, text.replace("\naddress = \"127.0.0.1:", "\naddress = \"localhost:")).unwrap();
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    Cluster { cluster, directory }
}

#[test]
fn the_commands_find_tls_and_its_authority_in_the_folder_of_the_cluster() {
    let cluster = start();
    let folder = cluster.directory.path();
    let order = format!("order {SESSION} --patience 120 buy AMZN 1 100.00");
    assert!(run(folder, &order).unwrap().contains("AMZN"));
    let transfer = format!("transfer 1 alice 1.00 USD --open {SESSION} --patience 120");
    assert!(run(folder, &transfer).unwrap().contains("status=done"));
    run(folder, &format!("order {SESSION} --patience 1 --ca other.pem list")).unwrap_err();

    let mut named = Err(String::new());
    wait::until("a gateway is named", || {
        named = run(folder, "gateway");
        named.is_ok()
    });
    let address = named.unwrap().trim().to_owned();
    let port = address.strip_prefix("localhost:").unwrap();
    assert!(run(folder, &format!("{order} --gateway {address} --ca ca.pem")).unwrap().contains("AMZN"));
    run(folder, &format!("order {SESSION} --patience 1 --gateway {address} --allow-unencrypted list"))
        .unwrap_err();

    let load = "load --passwords passwords --seconds 1 --window 500";
    assert!(run(folder, load).unwrap().contains("answers per second"));
    assert_fails(folder, &format!("{load} --ca other.pem"), "invalid peer certificate");

    // The web node's rejection of the token shows that the handshake has succeeded.
    let api = cluster.cluster.configuration().node("web-1").unwrap().api.unwrap().port();
    std::fs::write(folder.join("accounts.csv"), "account\nbob\n").unwrap();
    let import = format!("import --accounts accounts.csv --url https://localhost:{api}");
    assert_fails(folder, &import, "no key has this token");
    assert_fails(folder, &format!("{import} --config none.toml --ca ca.pem"), "no key has this token");
    assert_fails(folder, &format!("{import} --ca other.pem"), "invalid peer certificate");

    if test_support::skip::has_python() {
        let sample = format!(
            "client.py --host localhost --port {port} --ca ca.pem --sender CLIENT2 --reset --seconds 0"
        );
        assert!(run(folder, &format!("{sample} --password-file password")).unwrap().contains("logged on"));
    }

    let mut config = Config::new("CLIENT1");
    config.password.extend(PASSWORD.bytes());
    config.timeout = wait::PATIENCE;
    let gateways = Gateways::new([address]).with_authority(folder.join("ca.pem")).unwrap();
    let definitions = block_on(async { Client::start(config, gateways, |_| {}).reference_data().await });
    assert!(!definitions.unwrap().instruments.is_empty());
    cluster.stop();
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(future)
}

#[test]
fn beyond_loopback_a_secret_is_sent_unencrypted_only_on_request() {
    let directory = tempfile::tempdir().unwrap();
    let folder = directory.path();
    secrets::write(&folder.join("password"), PASSWORD).unwrap();
    let mut cases = vec![
        (format!("order {SESSION} --patience 120 --gateway 0.0.0.0:PORT list"), PASSWORD.to_owned()),
        ("import --accounts accounts.csv --url http://0.0.0.0:PORT".to_owned(), TOKEN.to_owned()),
    ];
    if test_support::skip::has_python() {
        let sample = "client.py --host 0.0.0.0 --port PORT --sender CLIENT1 --password-file password";
        cases.push((sample.to_owned(), PASSWORD.to_owned()));
    }
    for (line, secret) in cases {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let line = line.replace("PORT", &listener.local_addr().unwrap().port().to_string());
        assert_fails(folder, &line, "On a private link, --allow-unencrypted");
        assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock, "{line}");

        let mut allowed =
            command(folder, &format!("{line} --allow-unencrypted")).stderr(Stdio::null()).spawn().unwrap();
        let (mut streams, mut received) = (Vec::new(), Vec::new());
        wait::until("the secret arrives", || {
            streams.extend(listener.accept().map(|(stream, _)| stream));
            for mut stream in &streams {
                stream.set_nonblocking(true).unwrap();
                // This ends with `WouldBlock`, and keeps what it has read.
                let _ = stream.read_to_end(&mut received);
            }
            String::from_utf8_lossy(&received).contains(&secret)
        });
        allowed.kill().unwrap();
        allowed.wait().unwrap();
    }
}

#[test]
fn the_rust_client_does_not_connect_if_that_would_expose_its_password() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let gateways = Gateways::new([format!("0.0.0.0:{}", listener.local_addr().unwrap().port())]);
    let mut config = Config::new("CLIENT1");
    config.password.extend(PASSWORD.bytes());
    let error =
        block_on(async { Client::start(config, gateways, |_| {}).reference_data().await }).unwrap_err();
    assert!(matches!(&error, Error::NotSent(why) if why.contains("Gateways::with_authority")), "{error}");
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn on_a_network_load_needs_named_sessions_and_tls_for_their_passwords() {
    let directory = tempfile::tempdir().unwrap();
    let (folder, plan) = (directory.path(), LocalPlan::default());
    let path = plan.write(folder).unwrap();
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, text.replace("\nfix = \"127.0.0.1:", "\nfix = \"0.0.0.0:")).unwrap();
    assert_fails(folder, "load", "--clients");

    // Choosing a route uses no network.
    let remote =
        Configuration::parse(&path, &text.replace("\nfix = \"127.0.0.1:", "\nfix = \"192.0.2.1:")).unwrap();
    let refusal = secrets::GatewayRoute::choose(&remote, None, true).unwrap_err().to_string();
    assert!(
        refusal.contains("give the gateways fix_tls. On a private link, --allow-unencrypted"),
        "{refusal}"
    );
    assert_eq!(secrets::GatewayRoute::choose(&remote, None, false).unwrap().trust, None);
}

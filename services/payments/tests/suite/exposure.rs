//! What the service rejects because it would expose a secret, and how each remedy and exception works. Tests that use an
//! address beyond loopback run in a network of their own.

use crate::support::network::{OTHER_HOST, is_in_own_network};
use crate::support::world::{TOKEN, World, free_address, pause};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use test_support::skip::{has, needs};
use test_support::wait::Deadline;

const SEND_TO: &str = "LOCKSTEP_SEND_UNENCRYPTED_TO";
const ACCEPT_FROM: &str = "LOCKSTEP_ACCEPT_UNENCRYPTED_FROM";

/// The files of a service on loopback. Nothing runs yet.
fn prepare(database: &str) -> World {
    let sandbox = free_address();
    World::prepare([free_address(), sandbox.clone(), format!("http://{sandbox}")], database, &[], "")
}

fn beyond_loopback(address: &str) -> String {
    address.replace("127.0.0.1", OTHER_HOST)
}

fn set_mode(path: &Path, mode: u32) {
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
}

/// What a command prints on both outputs. It must end with this status.
#[track_caller]
fn ends_with(world: &World, arguments: &[&str], status: i32) -> String {
    let output = world.run(arguments);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(status), "{arguments:?}: {text}");
    text
}

fn add_staff(world: &World, address: &str) {
    let member = world.output(&["credential", "sue"]);
    world.edit("secrets.toml", |text| format!("{text}[staff]\n{member}"));
    world.edit("payments.toml", |text| format!("staff = \"{address}\"\n{text}"));
}

/// The status of a request with the shop's token, once the address answers.
async fn status_at(world: &World, address: &str, path: &str) -> u16 {
    let (url, token, deadline) =
        (format!("http://{address}{path}"), format!("Bearer {TOKEN}"), Deadline::start());
    loop {
        if let Ok(response) = world.http.send("GET", &url, &[("authorization", &token)], String::new()).await
        {
            return response.status;
        }
        assert!(deadline.is_ahead(), "{url} does not answer: {}", world.log());
        pause().await;
    }
}

#[test]
fn every_unencrypted_address_is_named_with_its_remedy_before_the_database_is_touched() {
    if !is_in_own_network(module_path!()) {
        return;
    }
    let mut world = prepare("payments.db");
    add_staff(&world, &free_address());
    world.edit("secrets.toml", |text| text.replace("sandbox-key", "own-key").replace(TOKEN, &"a".repeat(32)));
    let local = ends_with(&world, &["check"], 0);
    assert!(
        local.contains("comparison: 02:30 UTC") && local.contains("reconciliation: 02:00 UTC"),
        "{local}"
    );

    world.edit("payments.toml", beyond_loopback);
    for (command, status) in [("check", 1), ("serve", 2)] {
        let text = ends_with(&world, &[command], status);
        for (field, remedy, exception) in [
            ("listen", "[tls]", ACCEPT_FROM),
            ("staff", "[tls]", ACCEPT_FROM),
            ("url", "https://", SEND_TO),
            ("provider.url", "https://", SEND_TO),
            ("wallet.url", "https://", SEND_TO),
        ] {
            let line = text.lines().find(|line| line.starts_with(&format!("payments.toml: {field}:")));
            let after_remedy = line.and_then(|line| line.split_once(remedy)).map(|(_, rest)| rest);
            assert!(after_remedy.is_some_and(|rest| rest.contains(exception)), "{command}, {field}: {text}");
        }
    }
    for command in [&["compare"][..], &["reconcile", "--fetch"], &["repair"], &["list"]] {
        assert!(ends_with(&world, command, 2).contains("wallet.url"), "{command:?}");
    }
    let sandbox = ends_with(&world, &["sandbox", "--listen", &beyond_loopback(&world.sandbox)], 2);
    assert!(sandbox.contains("--listen") && sandbox.contains(ACCEPT_FROM), "{sandbox}");

    world.environment = vec![(SEND_TO, OTHER_HOST.into()), (ACCEPT_FROM, "the proxy".into())];
    assert!(ends_with(&world, &["check"], 1).contains("neither an address nor a network"));
    world.environment[1].1 = OTHER_HOST.into();
    assert!(ends_with(&world, &["check"], 0).contains(&format!("exception: {SEND_TO}={OTHER_HOST}")));
    assert!(!world.directory.path().join("payments.db").exists());
}

#[tokio::test]
async fn without_tls_only_the_listed_proxy_is_served() {
    if !is_in_own_network(module_path!()) {
        return;
    }
    let mut world = prepare("payments.db");
    let [listen, staff] = [&world.service, &free_address()].map(|address| beyond_loopback(address));
    world.edit("payments.toml", |text| text.replacen(&world.service, &listen, 1));
    add_staff(&world, &staff);
    for (proxies, expected) in [("192.0.2.99", [403, 403]), ("192.0.2.99, 192.0.2.0/28", [404, 200])] {
        world.environment = vec![(ACCEPT_FROM, proxies.into())];
        world.restart(1);
        let found = [
            status_at(&world, &listen, "/v1/payments/none").await,
            status_at(&world, &staff, "/login").await,
        ];
        assert_eq!(found, expected, "{proxies}");
        world.stop(1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_tls_the_service_listens_and_reaches_its_wallet_beyond_loopback() {
    if !is_in_own_network(module_path!()) || !has(needs::CURL, "curl", &["--version"]) {
        return;
    }
    let mut world = prepare("payments.db");
    let own = rcgen::generate_simple_self_signed([OTHER_HOST.to_owned()]).unwrap();
    let [certificate, key] = ["own.pem", "own.key"].map(|name| world.directory.path().join(name));
    std::fs::write(&certificate, own.cert.pem()).unwrap();
    secrets::write(&key, &own.signing_key.serialize_pem()).unwrap();

    // A wallet that only reports the tokens that it gets.
    let (sender, mut tokens) = tokio::sync::mpsc::unbounded_channel();
    let report = async move |headers: axum::http::HeaderMap| {
        let _ = sender.send(headers["authorization"].clone());
        axum::http::StatusCode::SERVICE_UNAVAILABLE
    };
    let listener = tokio::net::TcpListener::bind((OTHER_HOST, 0)).await.unwrap();
    let wallet = listener.local_addr().unwrap();
    let files = node::configuration::Tls {
        certificate: certificate.clone(),
        key: key.clone(),
        client_ca: None,
        client_required: false,
    };
    let limits = http_common::server::ServerLimits {
        max_connections: 64,
        max_per_address: 64,
        blocked: Vec::new(),
        proxies: node::listener::Proxies::default(),
        stall_timeout: test_support::wait::PATIENCE,
        head_timeout: test_support::wait::PATIENCE,
        max_head_bytes: 16 << 10,
        max_headers: 64,
    };
    let identity = secrets::TlsIdentity::read(&files).unwrap();
    tokio::spawn(http_common::server::serve(
        listener,
        axum::Router::new().fallback(report),
        limits,
        Some(identity),
    ));

    let listen = beyond_loopback(&world.service);
    world.edit("payments.toml", |text| {
        let (before, _) = text.split_once("[wallet]").unwrap();
        let before = before.replace(&format!("http://{}", world.service), &format!("https://{listen}"));
        let tls = "[tls]\ncertificate = \"own.pem\"\nkey = \"own.key\"\n";
        format!("{}[wallet]\nurl = \"https://{wallet}\"\n{tls}", before.replace(&world.service, &listen))
    });
    set_mode(&key, 0o644);
    assert!(ends_with(&world, &["check"], 1).contains("chmod o= own.key"));
    set_mode(&key, 0o640);
    world.environment = vec![("SSL_CERT_FILE", certificate.display().to_string())];
    world.restart(1);
    let token = tokio::time::timeout(test_support::wait::PATIENCE, tokens.recv()).await;
    assert_eq!(token.unwrap_or_else(|_| panic!("{}", world.log())).unwrap(), "Bearer wallet");
    let mut curl = Command::new("curl");
    curl.args(["-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "--cacert"])
        .arg(&certificate);
    curl.args([
        "-H",
        &format!("Authorization: Bearer {TOKEN}"),
        &format!("https://{listen}/v1/payments/none"),
    ]);
    assert_eq!(curl.output().unwrap().stdout, b"404");
}

#[test]
fn a_configuration_with_a_password_must_be_private_and_the_check_migrates_nothing() {
    let Some(server) = crate::support::Server::start() else { return };
    let world = prepare(&server.address());
    let path = world.directory.path().join("payments.toml");
    set_mode(&path, 0o644);
    ends_with(&world, &["check"], 0);

    world.edit("payments.toml", |text| text.replace("user=postgres", "user=postgres&password=hunter2"));
    for (command, status) in [("check", 1), ("serve", 2), ("list", 2)] {
        let text = ends_with(&world, &[command], status);
        assert!(text.contains("chmod o= payments.toml") && !text.contains("hunter2"), "{text}");
    }
    set_mode(&path, 0o640);
    ends_with(&world, &["check"], 0);
    let mut database = payments::database::Connection::open(&server.address()).unwrap();
    assert_eq!(database.count("SELECT COUNT(*) FROM pg_tables WHERE schemaname = 'public'", &[]).unwrap(), 0);
    ends_with(&world, &["list"], 0);
}

#[test]
fn the_secrets_of_the_manual_are_accepted_only_beside_a_simulated_provider() {
    if !is_in_own_network(module_path!()) {
        return;
    }
    let manual = include_str!("../../../../docs/reference/payments.md");
    let example = manual.split("```toml\n").find(|block| block.starts_with("provider_key")).unwrap();
    let example =
        example.split("```").next().unwrap().replace("# [shop_", "[shop_").replace("# shop =", "shop =");
    let world = prepare("payments.db");
    world.edit("secrets.toml", |_| example.clone());
    world.edit("payments.toml", |text| text.replace("\"sandbox\"", "\"stripe\""));
    ends_with(&world, &["check"], 0);

    world.edit("secrets.toml", |text| text.replace("sandbox-key", "sk_live_1"));
    assert!(ends_with(&world, &["check"], 1).contains("callers.shop"));

    world.edit("secrets.toml", |_| example.clone());
    let local = format!("http://{}", world.sandbox);
    world.edit("payments.toml", |text| text.replacen(&local, &format!("https://{OTHER_HOST}"), 1));
    let text = ends_with(&world, &["serve"], 2);
    for field in
        ["provider_key", "webhook_secrets", "wallet_token", "callers.shop", "shop_webhook_secrets.shop"]
    {
        assert!(text.contains(&format!("secrets.toml: {field} is the manual's example")), "{field}: {text}");
    }
}

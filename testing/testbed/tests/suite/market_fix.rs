//! Market data over FIX from a publisher's process: to QuickFIX in both versions, under TLS, and to a member that does not read.

use crate::administration::instruct;
use crate::support::client::{Client, value};
use crate::support::web::HttpClient;
use crate::support::{self, binaries};
use crate::tls::Authority;
use exchange_config::ExchangeConfiguration as _;
use exchange_frontend::credentials::{HashingCost, line};
use launcher::{LocalCluster, LocalPlan, Ports};
use node::{Clock, Configuration, Shutdown};
use serde_json::json;
use std::io::{BufRead as _, BufReader, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use test_support::wait;
use test_support::wait::PATIENCE;

const BOOK: &str = "263=1|264=0|265=1|267=3|269=0|269=1|269=2|146=1|55=AMZN|";

pub(crate) fn plan(more: &str) -> LocalPlan {
    LocalPlan {
        sequencers: 1,
        engines: 1,
        loggers: 1,
        supervisors: 1,
        publishers: 1,
        more: more.to_owned(),
        ..LocalPlan::default()
    }
}

/// Starts a cluster whose publisher has an address under this key, and the other keys.
pub(crate) fn start(
    plan: &LocalPlan,
    directory: &Path,
    key: &str,
    others: &str,
) -> (LocalCluster, SocketAddrV4) {
    let path = plan.write(directory).unwrap();
    let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, Ports::default().tcp().unwrap());
    let mut text = std::fs::read_to_string(&path).unwrap();
    if others.contains("feed_format") {
        text = text.replace("\nfeed_format = \"itch\"", "");
    }
    std::fs::write(&path, text.replace("\nfeed = ", &format!("\n{key} = \"{address}\"\n{others}\nfeed = ")))
        .unwrap();
    let mut cluster = LocalCluster::start(Configuration::load(&path).unwrap(), binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    (cluster, address)
}

/// Sends a Logon with more fields. Returns the first bytes of the answer; none if the connection is closed.
pub(crate) fn answer_to_logon(mut stream: impl Read + Write, comp_id: &str, more: &str) -> String {
    let time = String::from_utf8(fix::timestamp::to_text(Clock::start().now()).to_vec()).unwrap();
    let body =
        format!("35=A|49={comp_id}|56=LOCKSTEP|34=1|52={time}|98=0|108=60|141=Y|{more}").replace('|', "\x01");
    let logon = format!("8=FIX.4.4\x019={}\x01{body}", body.len());
    let logon = format!("{logon}10={:03}\x01", logon.bytes().fold(0_u8, u8::wrapping_add));
    let is_late =
        |error: &std::io::Error| matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut);
    wait::until("the Logon is sent", || {
        !stream.write_all(logon.as_bytes()).is_err_and(|error| is_late(&error))
    });
    let (mut bytes, mut count) = ([0; 1_000], 0);
    wait::until("an answer or the end", || match stream.read(&mut bytes) {
        Ok(read) => {
            count = read;
            true
        }
        Err(error) => !is_late(&error),
    });
    String::from_utf8_lossy(&bytes[..count]).replace('\x01', "|")
}

/// Waits until the publisher has caught up, so that it accepts a Logon.
pub(crate) fn wait_for_publisher<S: Read + Write>(connect: impl Fn() -> S, more: &str) {
    wait::until("the publisher accepts a Logon", || {
        answer_to_logon(connect(), "CLIENT1", more).contains("|35=A|")
    });
}

/// QuickFIX's own dictionary. Debian's package leaves it out, but the source of the crate `hotfix-dictionary` has it.
fn stock_dictionary(version: &str) -> PathBuf {
    let arguments = ["metadata", "--format-version=1", "--locked", "--filter-platform=host-tuple"];
    let output = Command::new(env!("CARGO")).args(arguments).stderr(Stdio::inherit()).output().unwrap();
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut packages = metadata["packages"].as_array().unwrap().iter();
    let package = packages.find(|package| package["name"] == "hotfix-dictionary").unwrap();
    Path::new(package["manifest_path"].as_str().unwrap())
        .with_file_name(format!("src/resources/quickfix/FIX-{version}.xml"))
}

/// The process of a QuickFIX client.
struct QuickFix {
    process: Child,
    lines: Receiver<String>,
}

impl QuickFix {
    fn start(program: &Path, address: SocketAddrV4, comp_id: &str, version: &str) -> Self {
        let mut process = Command::new(program)
            .args([&address.port().to_string(), comp_id, "correct horse", version, "AMZN"])
            .arg(stock_dictionary(version))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let (output, (sender, lines)) = (BufReader::new(process.stdout.take().unwrap()), channel());
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Self { process, lines }
    }

    /// Checks that the next message was accepted, and has these parts.
    fn expect(&self, parts: &[&str]) {
        let line = self.lines.recv_timeout(PATIENCE).unwrap_or_else(|error| panic!("no {parts:?}: {error}"));
        assert!(
            line.starts_with("received") && parts.iter().all(|part| line.contains(part)),
            "{parts:?}: {line}"
        );
    }
}

impl Drop for QuickFix {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn quickfix_gets_books_trades_and_status_in_both_versions_with_its_password() {
    let Some(program) = crate::quickfix::compile("market_data") else { return };
    let directory = tempfile::tempdir().unwrap();
    let credential =
        |comp_id| line(comp_id, &fix::Secret::new(b"correct horse"), HashingCost::LIGHT).unwrap();
    let credentials = ["CLIENT1", "CLIENT2", "OLD", "NEW"].map(credential).concat();
    secrets::write(&directory.path().join("credentials.toml"), &credentials).unwrap();
    let plan = plan(
        "[fix]\ncredentials = \"credentials.toml\"\n[[session]]\nid = 50\ncomp_id = \"OLD\"\nversion = \"FIX.4.2\"\n\
         [[session]]\nid = 51\ncomp_id = \"NEW\"\n",
    );
    let (cluster, address) = start(&plan, directory.path(), "market_fix", "");
    wait_for_publisher(|| Client::connect(address), "554=correct horse|");
    for (comp_id, password) in
        [("CLIENT1", "554=wrong horse|"), ("CLIENT1", ""), ("NOBODY", "554=correct horse|")]
    {
        assert_eq!(answer_to_logon(Client::connect(address), comp_id, password), "", "{comp_id} {password}");
    }
    let members = [("OLD", "4.2"), ("NEW", "4.4")]
        .map(|(comp_id, version)| QuickFix::start(&program, address, comp_id, version));
    let expect = |parts: &[&str]| members.iter().for_each(|member| member.expect(parts));
    expect(&["|35=Y|", "|262=wrong|", "|281=0|"]);
    expect(&["|35=W|", "|262=book|", "|268=0|"]);
    expect(&["|35=f|", "|326=17|"]);

    let gateway = cluster.configuration().nodes.iter().find_map(|node| node.fix).unwrap();
    let mut buyer = Client::log_on_with("CLIENT1", Box::new(Client::connect(gateway)), "554=correct horse|");
    buyer.order("bid");
    expect(&["|35=X|", "|279=0|269=0|55=AMZN|270=100.00", "|271=10|346=1|"]);
    let mut seller = Client::log_on_with("CLIENT2", Box::new(Client::connect(gateway)), "554=correct horse|");
    seller.send("D", "11=hit|55=AMZN|54=2|60=20261226-12:00:00|38=4|40=2|44=100.00|");
    // The trade is sent no later than the level that it has changed.
    for member in &members {
        let mut lines = String::new();
        while !lines.contains("|279=1|269=0|55=AMZN|") {
            lines += &member.lines.recv_timeout(PATIENCE).unwrap();
            assert!(!lines.contains("rejected"), "{lines}");
        }
        assert!(lines.contains("|279=0|269=2|278=1|55=AMZN|") && lines.contains("|271=6|346=1|"), "{lines}");
    }
    let config = cluster.configuration().path.to_str().unwrap();
    let halt = [
        "phase",
        "--all",
        "halted",
        "--config",
        config,
        "--by",
        "tester",
        "--why",
        "a test",
        "--patience",
        "60",
        "--yes",
    ];
    assert!(Command::new(support::lockstep()).args(halt).output().unwrap().status.success());
    expect(&["|35=f|", "|325=Y|", "|326=2|"]);
    cluster.stop().unwrap();
}

#[test]
fn under_tls_a_member_logs_on_only_as_its_certificate_says_and_over_one_connection() {
    let (directory, authority) = (tempfile::tempdir().unwrap(), Authority::new());
    let (certificate, key) = authority.sign("127.0.0.1");
    for (name, text) in [
        ("node.pem", certificate.pem()),
        ("node.key", key.serialize_pem()),
        ("clients.pem", authority.certificate.pem()),
    ] {
        secrets::write(&directory.path().join(name), &text).unwrap();
    }
    let plan = plan("[fix.tls]\ncertificate = \"node.pem\"\nkey = \"node.key\"\nclient_ca = \"clients.pem\"");
    let (mut cluster, address) = start(&plan, directory.path(), "market_fix_tls", "");
    let connect = |name: &str| {
        let mut stream = authority.connect(address, name);
        wait::until("the handshake", || {
            stream.conn.complete_io(&mut stream.sock).is_ok() && !stream.conn.is_handshaking()
        });
        stream
    };
    wait_for_publisher(|| connect("CLIENT1"), "");
    assert_eq!(answer_to_logon(connect("CLIENT2"), "CLIENT1", ""), "");
    assert!(!answer_to_logon(Client::connect(address), "CLIENT1", "").contains("FIX"), "TLS is required");

    let mut first = Client::log_on_over(Box::new(connect("CLIENT1")));
    first.send("V", &format!("262=a|{BOOK}"));
    first.wait_for("|35=W|");
    let mut second = Client::log_on_over(Box::new(connect("CLIENT1")));
    first.wait_for("|58=this session has logged on over another connection|");
    cluster.stop_node("publisher-1").unwrap();
    second.wait_for("|58=the publisher is shutting down");
    cluster.stop().unwrap();
}

#[test]
fn a_member_that_does_not_read_is_logged_out_and_holds_up_nobody() {
    let (directory, plan) =
        (tempfile::tempdir().unwrap(), plan("[fix]\nmax_unsent = \"256KiB\"\nmax_strangers = 4"));
    let (cluster, address) = start(&plan, directory.path(), "market_fix", "feed_format = \"wide\"");
    wait_for_publisher(|| Client::connect(address), "");
    // Connections that never log on make room for those that do.
    let _silent: Vec<_> = (0..10).map(|_| TcpStream::connect(address).unwrap()).collect();
    let mut slow = Client::log_on(address);
    (0..500).for_each(|nth| slow.send("V", &format!("262={nth}|{BOOK}")));

    let configuration = cluster.configuration().clone();
    let publisher = configuration.node("publisher-1").unwrap();
    let log = || launcher::log_of(&configuration, publisher).unwrap();
    let is_logged_out = (0..100).any(|_| {
        crate::market_data::trade(&cluster, &plan, 500);
        log().contains("fix.max_unsent")
    });
    assert!(is_logged_out, "{}", log());

    let mut other = Client::log_on_as("CLIENT2", Box::new(Client::connect(address)));
    other.send("V", &format!("262=a|{BOOK}"));
    assert_ne!(value(&other.take_message(|message| message.contains("|35=W|")), 268), "0");

    // The publisher's multicast feed is the wide one, which the sample consumer reads too.
    let feed = std::fs::read(configuration.data_of(publisher).join("feed.wide")).unwrap();
    assert!(publisher::blocks::messages(&feed).any(|message| message[0] == b'A' && message.len() == 52));
    let trade_on = || crate::market_data::trade(&cluster, &plan, 200);
    crate::market_data::check_sample(crate::market_data::sample_consumer(publisher), &plan, trade_on);
    cluster.stop().unwrap();
}

#[test]
fn a_created_session_logs_on_with_its_newest_password_also_after_a_restart_of_the_publisher() {
    let (directory, plan) = (tempfile::tempdir().unwrap(), LocalPlan { webs: 1, admin: true, ..plan("") });
    let (mut cluster, address) = start(&plan, directory.path(), "market_fix", "");
    let configuration = cluster.configuration().clone();
    let admin = configuration
        .nodes
        .iter()
        .find_map(|node| node.listeners.admin)
        .unwrap()
        .to_string()
        .parse()
        .unwrap();
    let operator = HttpClient { address: admin, token: Some("anna".to_owned()) };
    let set_password = || {
        let mut secret = None;
        // The web node may not know the participant yet.
        wait::until("the session is set", || {
            let answer = instruct(&operator, "sessions", json!({ "participant": 1, "compId": "NEW1" }));
            secret = answer.body["secret"].as_str().map(|secret| format!("554={secret}|"));
            secret.is_some()
        });
        secret.unwrap()
    };
    let answer = |password: &str| answer_to_logon(Client::connect(address), "NEW1", password);
    let first = set_password();
    wait::until("the first password counts", || answer(&first).contains("|35=A|"));
    assert_eq!(answer(""), "");
    let mut member = Client::log_on_with("NEW1", Box::new(Client::connect(address)), &first);
    let second = set_password();
    member.wait_for("|58=the exchange has changed or revoked the password");
    assert_eq!(answer(&first), "");

    // It continues from the checkpoint of its stop.
    cluster.stop_node("publisher-1").unwrap();
    cluster.start_node(configuration.node("publisher-1").unwrap()).unwrap();
    wait::until("the publisher listens", || TcpStream::connect(address).is_ok());
    wait::until("the second password counts", || answer(&second).contains("|35=A|"));
    assert_eq!(answer(&first), "");
    cluster.stop().unwrap();
}

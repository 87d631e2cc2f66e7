//! Mistakes of operators and clients are refused with a clear reason, and disturb no one else.

use crate::support;
use crate::support::PATIENCE;
use crate::support::{Cluster, binaries};
use fix::tags::{self, msg_type};
use fix::{Config, MemoryOutbox, Output, Session};
use launcher::LocalPlan;
use node::Clock;
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddrV4, TcpListener, TcpStream, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use wire::Nanos;

/// The limit for each wait, also on a slow machine.
const READ_TIMEOUT: Duration = Duration::from_millis(10);

/// The configuration of a cluster that is not running.
struct ClusterFile {
    directory: tempfile::TempDir,
    path: PathBuf,
}

impl ClusterFile {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let path = LocalPlan::default().write(directory.path()).unwrap();
        Self { directory, path }
    }

    fn text(&self) -> String {
        std::fs::read_to_string(&self.path).unwrap()
    }

    fn rewrite(&self, from: &str, to: &str) {
        let text = self.text();
        assert!(text.contains(from), "{from} is not in {text}");
        std::fs::write(&self.path, text.replacen(from, to, 1)).unwrap();
    }

    fn data_of(&self, node: &str) -> PathBuf {
        self.directory.path().join("data").join(node)
    }

    /// The address of this key, in the section of this node.
    fn address(&self, node: &str, key: &str) -> SocketAddrV4 {
        let text = self.text();
        let section =
            text.split("[[node]]").find(|section| section.contains(&format!("\"{node}\""))).unwrap();
        let line = section.lines().find(|line| line.starts_with(key)).unwrap();
        line.split('"').nth(1).unwrap().parse().unwrap()
    }
}

fn start(binary: &str, config: &Path, node: &str, stderr: Stdio) -> Child {
    let path = binaries().join(binary);
    assert!(
        path.exists(),
        "build all binaries first, with `cargo build --workspace --bins`: {}",
        path.display()
    );
    let mut command = Command::new(path);
    command.arg("--config").arg(config).args(["--node", node, "--with-parent"]);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(stderr).spawn().unwrap()
}

/// Starts a node that must refuse to run. Returns its output.
#[track_caller]
fn output_of_refusal(binary: &str, config: &Path, node: &str) -> String {
    output_and_status_of_refusal(binary, config, node).0
}

/// Starts a node that must refuse to run. Returns its output and its exit status.
#[track_caller]
fn output_and_status_of_refusal(binary: &str, config: &Path, node: &str) -> (String, Option<i32>) {
    let mut child = start(binary, config, node, Stdio::piped());
    let clock = Clock::start();
    let until = clock.now().saturating_add(PATIENCE);
    let status = loop {
        match child.try_wait().unwrap() {
            Some(status) => break status,
            None if clock.now() > until => {
                child.kill().unwrap();
                panic!("{binary} --node {node} runs though it must not");
            }
            None => std::thread::park_timeout(READ_TIMEOUT),
        }
    };
    let mut output = String::new();
    child.stderr.take().unwrap().read_to_string(&mut output).unwrap();
    assert!(!status.success(), "{binary} --node {node} ended well: {output}");
    assert!(!output.contains("panicked"), "{output}");
    (output, status.code())
}

/// Checks that the output contains all of these texts.
#[track_caller]
fn assert_contains(output: &str, words: &[&str]) {
    for word in words {
        assert!(output.contains(word), "\"{word}\" is missing in: {output}");
    }
}

#[test]
fn an_invalid_configuration_is_refused_with_file_line_and_reason() {
    let file = ClusterFile::new();
    assert_contains(
        &output_of_refusal("gateway", Path::new("nowhere/cluster.toml"), "gateway-1"),
        &["nowhere/cluster.toml"],
    );

    file.rewrite("tag = \"LOC\"", "tag = \"LOC\"\ncolour = \"blue\"");
    assert_contains(&output_of_refusal("engine", &file.path, "engine-1"), &["cluster.toml", "colour"]);

    let file = ClusterFile::new();
    file.rewrite("mode = \"warm\"", "mode = \"hot\"");
    let output = output_of_refusal("logger", &file.path, "logger-1");
    assert_contains(&output, &["cluster.toml", "line", "exactly one engine must have mode = \"hot\""]);
}

#[test]
fn an_unknown_node_is_refused_with_the_names_of_the_configuration() {
    let file = ClusterFile::new();
    let output = output_of_refusal("gateway", &file.path, "gateway-7");
    assert_contains(&output, &["no node is called \"gateway-7\"", "gateway-1", "sequencer-1"]);
}

#[test]
fn the_binary_of_another_role_is_refused_with_the_name_of_the_right_one() {
    let file = ClusterFile::new();
    let output = output_of_refusal("engine", &file.path, "gateway-1");
    assert_contains(
        &output,
        &["node \"gateway-1\" is a gateway, and this is the engine binary", "start it with `gateway`"],
    );
}

#[test]
fn only_a_configuration_error_has_the_exit_status_that_prevents_a_restart() {
    let file = ClusterFile::new();
    let refused = Some(i32::from(node::args::EXIT_MISCONFIGURED));
    let status = |binary, node| output_and_status_of_refusal(binary, &file.path, node).1;
    assert_eq!([status("engine", "engine-9"), status("engine", "gateway-1")], [refused; 2]);
    let _taken = TcpListener::bind(file.address("gateway-1", "fix")).unwrap();
    assert_eq!(status("gateway", "gateway-1"), Some(1));
}

#[test]
fn a_port_in_use_is_refused_with_the_address() {
    let file = ClusterFile::new();
    let fix = file.address("gateway-1", "fix");
    let _taken = TcpListener::bind(fix).unwrap();
    assert_contains(
        &output_of_refusal("gateway", &file.path, "gateway-1"),
        &["port in use", &fix.to_string()],
    );

    let file = ClusterFile::new();
    let metrics = file.address("engine-1", "metrics");
    let _taken = TcpListener::bind(metrics).unwrap();
    assert_contains(
        &output_of_refusal("engine", &file.path, "engine-1"),
        &["in use", "`metrics`", &metrics.to_string()],
    );

    let file = ClusterFile::new();
    let commands = file.address("sequencer-1", "commands");
    let _taken = UdpSocket::bind(commands).unwrap();
    assert_contains(
        &output_of_refusal("sequencer", &file.path, "sequencer-1"),
        &["in use", &commands.to_string()],
    );

    let file = ClusterFile::new();
    let peers = file.address("supervisor-1", "address");
    let _taken = TcpListener::bind(peers).unwrap();
    assert_contains(
        &output_of_refusal("supervisor", &file.path, "supervisor-1"),
        &["in use", &peers.to_string()],
    );
}

#[test]
fn a_data_directory_that_cannot_be_written_is_refused_with_its_path() {
    for (binary, node) in [
        ("sequencer", "sequencer-1"),
        ("engine", "engine-1"),
        ("logger", "logger-1"),
        ("gateway", "gateway-1"),
        ("supervisor", "supervisor-1"),
    ] {
        let file = ClusterFile::new();
        let data = file.data_of(node);
        std::fs::create_dir_all(data.parent().unwrap()).unwrap();
        std::fs::write(&data, "a file stands where the directory should be").unwrap();
        assert_contains(
            &output_of_refusal(binary, &file.path, node),
            &["cannot create the directory", &data.display().to_string()],
        );
    }
}

/// A FIX client over a blocking socket.
struct Client {
    fix: Session<MemoryOutbox>,
    stream: TcpStream,
    clock: Clock,
}

impl Client {
    fn connect(address: SocketAddrV4, comp_id: &str) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(READ_TIMEOUT)).unwrap();
        let clock = Clock::start();
        let mut fix = Session::new(Config::initiator(comp_id, "LOCKSTEP"), MemoryOutbox::new(1 << 16, 100));
        fix.connected(clock.now());
        let mut client = Self { fix, stream, clock };
        client.wait_until("logged on", |client| client.fix.is_logged_on());
        client
    }

    fn order(&mut self, name: &str, side: char) {
        let now = self.clock.now();
        self.fix.send(now, msg_type::NEW_ORDER_SINGLE, |f| {
            f.str(tags::CL_ORD_ID, name);
            f.str(tags::SYMBOL, "AMZN");
            f.char(tags::SIDE, side);
            f.u64(tags::ORDER_QTY, 5);
            f.char(tags::ORD_TYPE, '2');
            f.str(tags::PRICE, "200.00");
            f.timestamp(tags::TRANSACT_TIME, now);
        });
    }

    /// Waits for a report with this ExecType (150) for this order.
    fn wait_for(&mut self, name: &str, exec_type: &str) {
        let mut received = Vec::new();
        let wanted = format!("\u{1}11={name}\u{1}");
        let kind = format!("\u{1}150={exec_type}\u{1}");
        let clock = self.clock;
        let until = clock.now().saturating_add(PATIENCE);
        while !received.iter().any(|text: &String| text.contains(&wanted) && text.contains(&kind)) {
            assert!(clock.now() < until, "no {exec_type} for {name}, but {received:?}");
            self.poll(&mut received);
        }
    }

    fn wait_until(&mut self, what: &str, done: impl Fn(&Self) -> bool) {
        let until = self.clock.now().saturating_add(PATIENCE);
        while !done(self) {
            assert!(self.clock.now() < until, "not {what} in time");
            self.poll(&mut Vec::new());
        }
    }

    fn poll(&mut self, received: &mut Vec<String>) {
        while let Some(output) = self.fix.poll_output() {
            match output {
                Output::Transmit(bytes) => self.stream.write_all(bytes).unwrap(),
                Output::Application(message) => {
                    received.push(String::from_utf8_lossy(message.bytes()).into_owned());
                }
                Output::Disconnect(why) => panic!("{why}"),
                _ => {}
            }
        }
        let mut buffer = [0; 4_096];
        match self.stream.read(&mut buffer) {
            Ok(0) => panic!("the gateway closed the connection"),
            Ok(count) => self.fix.handle_bytes(self.clock.now(), &buffer[..count]),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                self.fix.handle_timeout(self.clock.now());
            }
            Err(error) => panic!("{error}"),
        }
    }
}

/// Sends bytes over an unauthenticated connection. The gateway must close it without a message.
fn assert_connection_closed(address: SocketAddrV4, bytes: &[u8]) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(test_support::wait::PATIENCE)).unwrap();
    stream.write_all(bytes).unwrap();
    let mut output = Vec::new();
    match stream.read_to_end(&mut output) {
        Ok(_) => {}
        Err(error) if error.kind() == ErrorKind::ConnectionReset => {}
        Err(error) => panic!("the connection stays open: {error}"),
    }
    assert_eq!(output, b"", "an unauthenticated connection receives no message");
}

#[test]
fn clients_trade_beside_unauthenticated_connections_that_send_garbage() {
    let cluster = Cluster::start(&LocalPlan { gateways: 2, ..LocalPlan::default() });
    let addresses = cluster.fix_addresses();
    let mut one = Client::connect(addresses[0], "CLIENT1");
    let mut other = Client::connect(addresses[1], "CLIENT2");
    one.order("before", '2');
    one.wait_for("before", "0");

    assert_connection_closed(addresses[0], b"GET / HTTP/1.1\r\nHost: here\r\n\r\n");
    assert_connection_closed(addresses[0], &[0xff; 9_000]);
    assert_connection_closed(addresses[0], b"8=FIX.4.4\x019=5\x0135=A\x0110=000\x01");
    assert_connection_closed(addresses[0], b"8=FIX.4.4\x019=99999999999999999999\x0135=A\x01");
    // A connection that ends in the middle of a message.
    let mut cut = TcpStream::connect(addresses[0]).unwrap();
    cut.write_all(b"8=FIX.4.4\x019=100\x0135=A").unwrap();
    drop(cut);

    other.order("after", '1');
    other.wait_for("after", "F");
    one.wait_for("before", "F");
    // In a session, a damaged message is ignored, and the next one is accepted.
    other.stream.write_all(b"8=FIX.4.4\x019=12\x0135=D\x01garbage\x0110=000\x01").unwrap();
    other.order("again", '1');
    other.wait_for("again", "0");
    // The client disconnects in the middle of a message. Its session can log on again at once.
    other.stream.write_all(b"8=FIX.4.4\x019=100\x0135=D").unwrap();
    drop(other);
    let mut back = Client::connect_with_reset(addresses[1], "CLIENT2");
    back.order("back", '1');
    back.wait_for("back", "0");
    cluster.stop();
}

impl Client {
    /// Connects until the gateway accepts the session, that is, until it has noticed the end of the last connection. That must happen
    /// before the heartbeat timeout (30 s).
    fn connect_with_reset(address: SocketAddrV4, comp_id: &str) -> Self {
        let clock = Clock::start();
        let until = clock.now().saturating_add(Nanos(25 * Nanos::SECOND.0));
        loop {
            let mut stream = TcpStream::connect(address).unwrap();
            stream.set_read_timeout(Some(READ_TIMEOUT)).unwrap();
            let mut fix =
                Session::new(Config::initiator(comp_id, "LOCKSTEP"), MemoryOutbox::new(1 << 16, 100));
            fix.connected_with_reset(clock.now());
            if let Some(Output::Transmit(logon)) = fix.poll_output() {
                stream.write_all(logon).unwrap();
            }
            loop {
                assert!(clock.now() < until, "the session cannot log on again");
                let mut buffer = [0; 4_096];
                match stream.read(&mut buffer) {
                    Ok(0) => break,
                    Ok(count) => {
                        fix.handle_bytes(clock.now(), &buffer[..count]);
                        assert!(matches!(fix.poll_output(), Some(Output::LoggedOn { .. })));
                        return Self { fix, stream, clock };
                    }
                    Err(error) if error.kind() == ErrorKind::ConnectionReset => break,
                    Err(_) => {}
                }
            }
        }
    }
}

#[test]
fn a_program_whose_output_is_closed_ends_without_an_error_message() {
    let file = ClusterFile::new();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut status = Command::new(support::lockstep());
    let ended = status
        .args(["status", "--once", "--config"])
        .arg(&file.path)
        .stdout(writer)
        .stderr(Stdio::piped())
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&ended.stderr);
    assert_eq!((ended.status.code(), output.as_ref()), (Some(141), ""));
}

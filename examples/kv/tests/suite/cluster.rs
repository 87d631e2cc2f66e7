//! Three processes of the store, with the configuration that `init` writes.

use lockstep_cluster::{Client, Credentials};
use std::fs::File;
use std::net::TcpListener;
use std::process::{Child, Command, Output};
use std::time::Duration;
use tempfile::TempDir;

pub(crate) struct Cluster {
    hosts: [Option<Child>; 3],
    pub(crate) directory: TempDir,
    /// `init` takes the first free ports, so only one cluster runs at a time.
    _turn: File,
    /// Reserves the ports after its own.
    guard: TcpListener,
}

/// Claims a block of ports as Lockstep's other tests do, by keeping its first port bound. The blocks lie below
/// the ephemeral range, so the ports stay free while a killed host is down.
fn claim_ports() -> TcpListener {
    let bind = |port: u16| TcpListener::bind(("127.0.0.1", port)).ok();
    let claim = |first: u16| bind(first).filter(|_| (1..=3).all(|nth| bind(first + nth).is_some()));
    (10_240..30_720).step_by(128).find_map(claim).expect("a block of ports is free")
}

impl Cluster {
    /// `transport` may be followed by further options of `init`.
    pub(crate) fn start(transport: &str) -> Self {
        let turn = File::create(concat!(env!("CARGO_TARGET_TMPDIR"), "/kv.lock")).unwrap();
        turn.lock().unwrap();
        let mut cluster = Self {
            hosts: [None, None, None],
            directory: TempDir::new().unwrap(),
            _turn: turn,
            guard: claim_ports(),
        };
        cluster.run(&format!("init --shape three-hosts --transport {transport}"));
        // Other tests of this machine may want the same ports.
        let mut text = cluster.configuration().replace("127.0.0.1:", "127.0.68.1:");
        // The gateways' certificate names the original address, so TLS gets claimed ports there instead.
        let first_port = cluster.guard.local_addr().unwrap().port() + 1;
        for (address, port) in cluster.addresses("clients_tls").iter().zip(first_port..) {
            text = text.replace(&address.replace("127.0.0.1:", "127.0.68.1:"), &format!("127.0.0.1:{port}"));
        }
        std::fs::write(cluster.directory.path().join("cluster.toml"), text).unwrap();
        cluster.run("found");
        cluster.start_missing();
        cluster
    }

    fn configuration(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("cluster.toml")).unwrap()
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kv"));
        command.args(line.split(' ')).current_dir(self.directory.path());
        command
    }

    /// The output of a command that must succeed.
    pub(crate) fn run(&self, line: &str) -> String {
        let Output { status, stdout, stderr } = self.command(line).output().unwrap();
        assert!(status.success(), "kv {line}: {}", String::from_utf8_lossy(&stderr));
        String::from_utf8(stdout).unwrap()
    }

    /// The error of one that must fail.
    pub(crate) fn fail(&self, line: &str) -> String {
        let Output { status, stderr, .. } = self.command(line).output().unwrap();
        assert!(!status.success(), "kv {line} has succeeded");
        String::from_utf8(stderr).unwrap()
    }

    /// Starts the processes that do not run, and waits until all nodes are ready.
    pub(crate) fn start_missing(&mut self) {
        for host in 0..3 {
            if self.hosts[host].is_none() {
                self.hosts[host] = Some(
                    self.command(&format!("node --with-parent --node host-{}", host + 1)).spawn().unwrap(),
                );
            }
        }
        self.run("status --until up --patience 120");
    }

    pub(crate) fn kill(&mut self, host: usize) {
        if let Some(mut process) = self.hosts[host].take() {
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }

    /// The values of the nodes' keys that begin with `key`.
    pub(crate) fn addresses(&self, key: &str) -> Vec<String> {
        let value = |line: &str| Some(line.strip_prefix(key)?.split('"').nth(1)?.to_owned());
        self.configuration().lines().filter_map(value).collect()
    }

    /// A client that begins with the nth gateway.
    pub(crate) fn client(&self, nth: usize) -> Client {
        let (mut gateways, folder) = (self.addresses("clients"), self.directory.path());
        gateways.rotate_left(nth % 3);
        let mut client = if self.addresses("clients_tls").is_empty() {
            Client::new(gateways)
        } else {
            let line = std::fs::read_to_string(folder.join("passwords.toml")).unwrap();
            let password = line.split('"').nth(1).unwrap();
            Client::secure(
                gateways,
                Credentials::password(folder.join("ca.pem"), "client", password).unwrap(),
            )
        };
        client.set_timeout(Duration::from_secs(120));
        client
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..3).for_each(|host| self.kill(host));
    }
}

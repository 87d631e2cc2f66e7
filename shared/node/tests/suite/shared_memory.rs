//! Processes of one host exchange datagrams through shared memory, while others are reached through the network, killed ones
//! leave nothing behind, and what comes twice or not at all is noticed.

use bus::shared_memory::{self, SharedMemoryConfig};
use bus::{DatagramSocket, SocketOptions, in_process};
use node::{Clock, Idle, IdleStrategy};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::fd::AsRawFd;
use std::process::{Child, Command, Stdio};
use test_support::own_process;
use wire::Nanos;

const ANY_PORT: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);
/// How a child process learns what it is: its name, the name of the shared memory, and the port of both groups.
const CHILD: &str = "SHARED_MEMORY_TEST_CHILD";
/// The processes that share memory are this test and two children. This group has no other members.
const COMPLETE: Ipv4Addr = Ipv4Addr::new(239, 255, 78, 3);
/// One member of this group does not take part, like a node of an earlier release.
const MIXED: Ipv4Addr = Ipv4Addr::new(239, 255, 78, 4);
/// More than anything here takes on a busy machine.
const PATIENCE: Nanos = Nanos(60 * Nanos::SECOND.0);

fn share_memory(name: &str, port: u16) {
    in_process::enable(&[]);
    let groups = vec![(SocketAddrV4::new(COMPLETE, port), 3), (SocketAddrV4::new(MIXED, port), 4)];
    shared_memory::enable(SharedMemoryConfig { name: name.to_owned(), groups }).unwrap();
}

/// A process with a socket in each group and one of its own.
struct Member {
    groups: [DatagramSocket; 2],
    own: DatagramSocket,
    idle: Idle,
    clock: Clock,
}

impl Member {
    fn open(port: u16) -> Self {
        let join =
            |group| DatagramSocket::join(SocketAddrV4::new(group, port), &SocketOptions::LOOPBACK).unwrap();
        let (groups, own) = ([COMPLETE, MIXED].map(join), socket());
        let descriptors = [groups[0].as_raw_fd(), groups[1].as_raw_fd(), own.as_raw_fd()];
        let idle = Idle::new(IdleStrategy::Block, &descriptors).unwrap();
        Self { groups, own, idle, clock: Clock::start() }
    }
}

fn socket() -> DatagramSocket {
    DatagramSocket::bind(ANY_PORT, &SocketOptions::LOOPBACK).unwrap()
}

/// Not a test by itself: a child process answers what it receives, until its parent ends.
#[test]
fn a_child_answers() {
    let Ok(argument) = std::env::var(CHILD) else { return };
    node::args::end_with_parent().unwrap();
    let [name, memory, port, parent] = argument.split(' ').collect::<Vec<_>>()[..] else { unreachable!() };
    let port = port.parse().unwrap();
    if name != "outsider" {
        share_memory(memory, port);
    }
    let mut member = Member::open(port);
    let mut synced: Vec<SocketAddr> = vec![parent.parse().unwrap()];
    loop {
        let Member { groups, own, idle, clock } = &mut member;
        let now = clock.now();
        let mut answers = Vec::new();
        for group in groups {
            while group.recv(|from, bytes| answers.push((from, bytes.to_vec()))).unwrap() > 0 {}
        }
        // What was sent to the groups before a request to the own socket has been read in the cycle after it.
        answers.extend(synced.drain(..).map(|from| (from, b"synced".to_vec())));
        while own.recv(|from, _| synced.push(from)).unwrap() > 0 {}
        for (to, bytes) in &answers {
            own.send_to(&[name.as_bytes(), b" ", bytes].concat(), *to).unwrap();
        }
        idle.idle(answers.len() + synced.len(), now, None).unwrap();
    }
}

struct RunningChild {
    process: Child,
    address: SocketAddr,
}

impl Drop for RunningChild {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

struct Test {
    member: Member,
    memory: String,
    port: u16,
    children: BTreeMap<&'static str, RunningChild>,
}

impl Test {
    fn start(&mut self, name: &'static str) {
        let argument = format!("{name} {} {} {}", self.memory, self.port, self.member.own.local_addr());
        let mut command = Command::new(std::env::current_exe().unwrap());
        let test = own_process::test_name(module_path!(), "a_child_answers");
        command.args(["--exact", &test, "--nocapture"]).env(CHILD, argument);
        let process = command.stdout(Stdio::null()).spawn().unwrap();
        let mut address = None;
        self.receive(&mut |from, text| {
            if text == format!("{name} synced") {
                address = Some(from);
            }
            address.is_some()
        });
        self.children.insert(name, RunningChild { process, address: address.unwrap() });
    }

    /// Shows all answers to `is_done`, until that is true.
    fn receive(&mut self, is_done: &mut dyn FnMut(SocketAddr, &str) -> bool) {
        let Member { groups, own, idle, clock } = &mut self.member;
        let begin = clock.now();
        let mut done = false;
        while !done {
            let now = clock.now();
            assert!(now.since(begin) < PATIENCE, "an answer is missing");
            let mut work = 0;
            for group in &mut *groups {
                work += group.recv(|_, _| {}).unwrap();
            }
            work +=
                own.recv(|from, bytes| done |= is_done(from, std::str::from_utf8(bytes).unwrap())).unwrap();
            idle.idle(work, now, Some(now.saturating_add(Nanos::from_millis(10)))).unwrap();
        }
    }

    /// Sends to a group. Returns which children have received it, and checks that none did twice.
    fn ask(&mut self, group: Ipv4Addr, awaited: &[&str]) -> Vec<String> {
        // An answer can come after its child's "synced", and must not count for the next question.
        let question = self.member.clock.now().0.to_string();
        self.member.own.send_to(question.as_bytes(), (group, self.port).into()).unwrap();
        let addresses: Vec<_> = self.children.values().map(|child| child.address).collect();
        for address in &addresses {
            self.member.own.send_to(b"sync", *address).unwrap();
        }
        let (mut left, mut answers) = (addresses.len(), Vec::new());
        self.receive(&mut |_, text| {
            match text.split_once(' ').unwrap() {
                (_, "synced") => left -= 1,
                (name, text) if text == question => answers.push(name.to_owned()),
                _ => {}
            }
            left == 0 && awaited.iter().all(|name| answers.iter().any(|answer| answer == name))
        });
        answers.sort();
        let all = answers.len();
        answers.dedup();
        assert_eq!(all, answers.len(), "a datagram came twice: {answers:?}");
        answers
    }

    /// Asks until exactly these children receive a group: each process sees after some milliseconds who takes part.
    fn expect_soon(&mut self, group: Ipv4Addr, expected: &[&str]) {
        let begin = self.member.clock.now();
        loop {
            let answers = self.ask(group, &[]);
            if answers == expected {
                return;
            }
            let waited = self.member.clock.now().since(begin);
            assert!(waited < PATIENCE, "{expected:?} are to receive the group, and not {answers:?}");
        }
    }
}

#[test]
fn processes_share_memory_and_reach_others_through_the_network() {
    if !own_process::is_this() {
        let test = "processes_share_memory_and_reach_others_through_the_network";
        return own_process::run(&[], module_path!(), test);
    }
    let port = test_support::ports::free_port();
    let memory = format!("test-{}", std::process::id());
    share_memory(&memory, port);
    let mut test = Test { member: Member::open(port), memory, port, children: BTreeMap::new() };
    let everyone = ["one", "other", "outsider"];
    everyone.into_iter().for_each(|name| test.start(name));

    // The kernel carries nothing once all members share memory: the outsider receives nothing any more.
    test.expect_soon(COMPLETE, &["one", "other"]);
    for _ in 0..200 {
        assert_eq!(test.ask(COMPLETE, &["one", "other"]), ["one", "other"]);
        assert_eq!(test.ask(MIXED, &everyone), everyone, "the outsider needs the network");
    }

    // A killed member is missed, so that its successor could be one that does not take part.
    drop(test.children.remove("one"));
    test.expect_soon(COMPLETE, &["other", "outsider"]);
    test.start("one");
    test.expect_soon(COMPLETE, &["one", "other"]);

    // Killed processes leave nothing behind once the last one has ended.
    test.children.clear();
    let directory = std::fs::read_dir("/dev/shm").unwrap().flatten().find(|entry| {
        entry.file_name().to_str().is_some_and(|name| name.ends_with(&format!("-{}", test.memory)))
    });
    let directory = directory.unwrap().path();
    let begin = test.member.clock.now();
    let segments = || {
        std::fs::read_dir(&directory).unwrap().flatten().filter(|entry| entry.path().extension().is_none())
    };
    while segments().count() > 1 {
        assert!(test.member.clock.now().since(begin) < PATIENCE, "files of killed processes are left");
        std::thread::park_timeout(std::time::Duration::from_millis(5));
    }
    shared_memory::close();
    assert!(!directory.exists());
}

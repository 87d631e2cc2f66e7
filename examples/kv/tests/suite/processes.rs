//! The store's program, as its users and operators run it.

#![allow(clippy::disallowed_methods, reason = "a history has the real times of its calls")]

use crate::cluster::Cluster;
use crate::linearizable;
use lockstep_cluster::simulation::{Call, Random};
use lockstep_cluster::{Error, MAX_BODY_BYTES};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

const OPERATOR: &str = "--by test --why test --yes --patience 60";
const PATIENCE: Duration = Duration::from_secs(120);

#[test]
fn a_history_under_kills_of_the_leader_is_linearizable_and_each_change_is_published_once() {
    let mut cluster = Cluster::start("multicast --secure --operator test");
    let mut subscription = cluster.client(0).follow().unwrap();
    let (start, count, running) = (Instant::now(), Arc::new(AtomicUsize::new(0)), Arc::new(()));
    let (record, recorded) = mpsc::channel();
    for nth in 0..4 {
        let (mut client, mut random) = (cluster.client(nth), Random::new(nth as u64));
        let (count, running, record) = (Arc::clone(&count), Arc::downgrade(&running), record.clone());
        std::thread::spawn(move || {
            while running.strong_count() > 0 {
                let request =
                    linearizable::request(&mut random, count.fetch_add(1, Ordering::Relaxed)).into_bytes();
                let (began, reply) = (start.elapsed(), client.request(&request));
                record.send(Call { client: nth, request, reply, began, ended: start.elapsed() }).unwrap();
            }
        });
    }
    let mut calls = Vec::new();
    for host in [0, 1, 2, 0] {
        cluster.run(&format!("promote sequencer-{} {OPERATOR} --key cluster.operator.key", host + 1));
        cluster.run("snapshot --patience 60");
        cluster.kill(host);
        calls.extend(recorded.try_iter());
        // These are answered without that host.
        calls.extend(recorded.iter().take(200).inspect(|call| assert!(call.reply.is_ok(), "{call:?}")));
        cluster.start_missing();
    }
    drop((running, record));
    calls.extend(recorded);
    assert_eq!(calls.iter().find(|call| call.reply.is_err()), None);
    linearizable::check(&calls).unwrap();

    // The gateways have begun with snapshots, so the first publications come from the loggers.
    cluster.client(0).request("set the end").unwrap();
    let changes = calls.iter().filter(|call| call.reply.as_deref() == Ok(b"ok")).count();
    for subscription in [&mut subscription, &mut cluster.client(1).follow_from(1)] {
        let bodies = std::iter::repeat_with(|| subscription.next_within(PATIENCE).unwrap().unwrap().body);
        assert_eq!(bodies.take_while(|body| body != b"set the end").count(), changes);
    }
    assert_eq!(cluster.run("request --patience 120 get the"), "value end\n");
    crate::python::check(cluster.directory.path());
    assert!(cluster.run("hops").contains("requests"));
}

#[test]
fn removing_a_password_ends_its_caller_and_its_subscriptions() {
    let cluster = Cluster::start("unicast --secure --operator test");
    let mut client = cluster.client(0);
    let mut subscription = client.follow().unwrap();
    client.request("set colour red").unwrap();
    subscription.next_within(PATIENCE).unwrap().unwrap();

    std::fs::write(cluster.directory.path().join("cluster.credentials"), "# nobody\n").unwrap();
    let is_refused = |error| matches!(error, lockstep_cluster::Error::Refused(_));
    assert!(subscription.next_within(PATIENCE).unwrap().is_err_and(is_refused));
    // The client retries a rejected logon until its timeout, which would be two minutes here.
    client.set_timeout(std::time::Duration::from_secs(5));
    assert!(client.request("get colour").is_err());
}

#[test]
fn operators_drain_back_up_restore_and_read_the_log() {
    let mut cluster = Cluster::start("unicast");
    let request = |cluster: &Cluster, words| cluster.run(&format!("request --patience 120 {words}"));
    assert_eq!(request(&cluster, "set colour grün"), "ok\n");
    cluster.run(&format!("drain gateway-1 {OPERATOR}"));
    assert_eq!(request(&cluster, "get colour"), "value grün\n");
    cluster.run(&format!("return gateway-1 {OPERATOR}"));

    assert!(cluster.fail(&format!("rules 2 {OPERATOR}")).contains("do not know rules 2"));
    assert!(cluster.run(&format!("rules 1 {OPERATOR}")).contains("rules version: 1"));
    assert!(cluster.run(&format!("activate {OPERATOR}")).contains("with revision 4"));

    cluster.run("snapshot --patience 60");
    cluster.run("backup --to backup");
    assert_eq!(request(&cluster, "set colour red"), "ok\n");
    let mut subscription = cluster.client(0).follow_from(1);
    let [kept, lost] = ["set colour grün", "set colour red"].map(|change| {
        assert_eq!(subscription.next_within(PATIENCE).unwrap().unwrap().body, change.as_bytes());
        subscription.cursor()
    });
    (0..3).for_each(|host| cluster.kill(host));
    cluster.run("restore --from backup --accept-loss");
    assert!(cluster.run("log dump data/logger-1/log").contains(r#""set colour gr\xc3\xbcn""#));
    assert!(cluster.run("log dump data/logger-1/events").contains("publication 1: \"set colour"));
    assert!(cluster.run("replay data/logger-1/log --state-digest").contains("state digest"));
    cluster.start_missing();
    assert_eq!(request(&cluster, "get colour"), "value grün\n");
    assert_eq!(cluster.run("follow --from 1 --count 1"), "1 set colour grün\n");

    assert_eq!(subscription.next_within(PATIENCE), Some(Err(Error::HistoryLost(2))));
    let refused = cluster.client(0).request("set colour black").unwrap_err().to_string();
    assert!(refused.contains("not executed: the cluster is closed after a restore"), "{refused}");
    assert!(cluster.run("status --until settled").contains("`kv open`"));
    assert!(cluster.run(&format!("open {OPERATOR}")).contains("The cluster is open."));
    assert_eq!(request(&cluster, "set colour blue"), "ok\n");
    let next = |cursor| cluster.client(1).resume(cursor).next_within(PATIENCE).unwrap();
    assert_eq!(next(lost), Err(Error::HistoryLost(2)));
    assert_eq!(next(kept).unwrap().body, b"set colour blue");
}

#[test]
fn requests_that_cannot_be_served_get_an_error_and_stop_nothing() {
    let cluster = Cluster::start("multicast");
    let mut client = cluster.client(0);
    let largest = "x".repeat(MAX_BODY_BYTES - "set k ".len());
    assert_eq!(client.request(format!("set k {largest}")).unwrap(), b"ok");
    assert_eq!(client.request(format!("set k {largest}x")), Err(Error::TooLarge(MAX_BODY_BYTES + 1)));
    assert_eq!(client.request(b"get \xff").unwrap(), b"error: the request is not UTF-8");

    let http = |address: &str| {
        let (mut stream, mut answer) = (TcpStream::connect(address).unwrap(), Vec::new());
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        stream.read_to_end(&mut answer).unwrap();
        String::from_utf8_lossy(&answer).into_owned()
    };
    assert!(http(&cluster.addresses("clients")[0]).contains("not in the protocol"));
    assert!(http(&cluster.addresses("metrics")[0]).contains("lockstep_build"));

    // More than a connection may have in flight, each with the largest reply.
    (0..1_500).for_each(|_| _ = client.submit("get k"));
    let replies = std::iter::from_fn(|| client.receive()).map(|(_, reply)| reply.unwrap());
    assert_eq!(replies.filter(|reply| reply.ends_with(largest.as_bytes())).count(), 1_500);
}

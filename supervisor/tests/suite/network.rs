//! Supervisors that are far apart, or that hear no majority of the loggers.

use crate::support::{Cluster, Member};
use cluster::Hearing;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, sleep_until};

const ONE_WAY: Duration = Duration::from_millis(40);

async fn carry_late(mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
    let (sender, mut queue) = tokio::sync::mpsc::unbounded_channel::<(Instant, Vec<u8>)>();
    tokio::spawn(async move {
        while let Some((due, bytes)) = queue.recv().await {
            sleep_until(due).await;
            let _ = to.write_all(&bytes).await;
        }
    });
    let mut bytes = [0; 1 << 14];
    while let Ok(length @ 1..) = from.read(&mut bytes).await {
        let _ = sender.send((Instant::now() + ONE_WAY, bytes[..length].to_vec()));
    }
}

/// Passes connections on as a distant host sees them: each begins after one round trip.
async fn distant(listener: std::net::TcpListener, target: SocketAddr) {
    let listener = TcpListener::from_std(listener).unwrap();
    while let Ok((near, _)) = listener.accept().await {
        tokio::spawn(async move {
            sleep(2 * ONE_WAY).await;
            let Ok(far) = TcpStream::connect(target).await else { return };
            let _ = near.set_nodelay(true).and(far.set_nodelay(true));
            let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
            tokio::join!(carry_late(from_near, to_far), carry_late(from_far, to_near));
        });
    }
}

#[test]
fn with_the_default_timeouts_and_a_round_trip_of_80_ms_leaders_are_elected_and_replaced() {
    let mut cluster = Cluster::new(3);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    for (node, address) in cluster.members[0].config.peers.clone() {
        let listener = std::net::TcpListener::bind((address.ip(), 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        for member in cluster.members.iter_mut().filter(|member| member.config.node != node) {
            member.config.peers.insert(node, listener.local_addr().unwrap());
        }
        runtime.spawn(distant(listener, address));
    }
    let (_stop, stopped) = tokio::sync::oneshot::channel::<()>();
    std::thread::spawn(move || runtime.block_on(stopped));
    cluster.start_all();
    cluster.commit("far apart");
    let leader = cluster.leader();
    cluster.members[leader].stop();
    cluster.commit("after a failover");
    cluster.stop_all();
}

fn leads(member: &Member) -> bool {
    member.log().is_leader()
}

#[test]
fn a_deaf_leader_hands_over_to_the_one_supervisor_that_hears_and_leads_if_none_does() {
    for count in [3, 5] {
        let mut cluster = Cluster::started(count);
        cluster.commit("first");
        cluster.members.iter().for_each(|member| member.log().set_hearing(Hearing::Minority));
        cluster.commit("all are deaf");
        let hears = (cluster.leader() + 1) % usize::from(count);
        cluster.members[hears].log().set_hearing(Hearing::Majority);
        cluster.until("the one that hears leads", |members| leads(&members[hears]));
        cluster.commit("handed over");
        cluster.stop_all();
    }
}

#[test]
fn a_leader_beside_the_sequencer_hands_over_to_a_healthy_supervisor_of_another_host() {
    for count in [3, 5] {
        let mut cluster = Cluster::started(count);
        cluster.commit("first");
        let leader = cluster.leader();
        let [apart, deaf] = [1, 2].map(|nth| (leader + nth) % usize::from(count));
        for (at, member) in cluster.members.iter().enumerate() {
            member.log().set_hearing(if at == deaf { Hearing::Minority } else { Hearing::Majority });
            member.log().set_beside_sequencer(at != apart && at != deaf);
        }
        cluster.until("the healthy one leads", |members| leads(&members[apart]));
        cluster.commit("handed over");
        cluster.stop_all();
    }
}

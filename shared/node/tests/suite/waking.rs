//! A sleeping thread is woken by its sockets, reads those that are readable, and misses none of them.

use bus::{DatagramSocket, Socket, SocketOptions, in_process, readiness};
use node::{Idle, IdleStrategy, Waker};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::AsRawFd;
use test_support::own_process;
use wire::Nanos;

const NOW: Nanos = Nanos(1);

fn socket() -> DatagramSocket {
    DatagramSocket::bind(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0), &SocketOptions::LOOPBACK).unwrap()
}

fn read(socket: &mut DatagramSocket) -> usize {
    socket.recv(|_, _| {}).unwrap()
}

/// Two sockets without data, and the thread's way to wait for them.
fn idle_on_two_sockets() -> (DatagramSocket, DatagramSocket, Idle) {
    let (mut one, mut other) = (socket(), socket());
    let idle = Idle::new(IdleStrategy::Block, &[one.as_raw_fd(), other.as_raw_fd()]).unwrap();
    assert_eq!((read(&mut one), read(&mut other)), (0, 0));
    (one, other, idle)
}

fn send_to(socket: &DatagramSocket) {
    let sender = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    sender.send_to(b"data", SocketAddr::V4(socket.local_addr())).unwrap();
}

#[test]
fn a_socket_that_was_read_empty_is_read_again_once_the_kernel_reports_data() {
    let (mut one, mut other, mut idle) = idle_on_two_sockets();
    send_to(&one);
    assert_eq!(read(&mut one), 0, "the poll has not reported it yet, so it is not read");
    idle.idle(0, NOW, None).unwrap();
    assert_eq!((read(&mut one), read(&mut other)), (1, 0));
}

#[test]
fn a_thread_that_one_socket_keeps_busy_reads_the_others_too() {
    let (_busy, mut other, mut idle) = idle_on_two_sockets();
    send_to(&other);
    idle.idle(1, NOW, None).unwrap();
    idle.idle(1, NOW.saturating_add(Nanos(100_000)), None).unwrap();
    assert_eq!(read(&mut other), 1);
}

#[test]
fn sockets_that_no_thread_waits_for_are_always_read() {
    let (mut one, _other, idle) = idle_on_two_sockets();
    drop(idle);
    send_to(&one);
    assert_eq!(read(&mut one), 1);
}

#[test]
fn a_forced_read_finds_data_that_the_kernel_has_not_reported_yet() {
    let (mut one, _other, _idle) = idle_on_two_sockets();
    send_to(&one);
    one.schedule_read();
    assert_eq!(read(&mut one), 0, "a scheduled read relies on the poll");
    one.force_read();
    assert_eq!(read(&mut one), 1);
}

#[test]
fn a_socket_that_is_not_urgent_wakes_no_thread_and_is_read_on_a_forced_read_or_once_it_is_urgent() {
    let (mut one, mut other, mut idle) = idle_on_two_sockets();
    one.set_wakeups(false);
    send_to(&one);
    send_to(&other);
    idle.idle(0, NOW, None).unwrap();
    assert_eq!((read(&mut one), read(&mut other)), (0, 1));
    one.schedule_read();
    assert_eq!(read(&mut one), 1);
    send_to(&one);
    one.set_wakeups(true);
    idle.idle(0, NOW, None).unwrap();
    assert_eq!(read(&mut one), 1);
}

/// Two members of a group in a process whose nodes share sockets, and a sender that stands for another process.
fn members_of_a_group() -> ([DatagramSocket; 2], impl Fn()) {
    in_process::enable(&[]);
    let sender = socket2::Socket::from(UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap());
    sender.set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
    sender.set_multicast_ttl_v4(0).unwrap();
    let sender = UdpSocket::from(sender);
    let group = SocketAddrV4::new(Ipv4Addr::new(239, 255, 77, 9), sender.local_addr().unwrap().port());
    let members = [(); 2].map(|()| DatagramSocket::join(group, &SocketOptions::LOOPBACK).unwrap());
    (members, move || _ = sender.send_to(b"far", group).unwrap())
}

#[test]
fn a_thread_reads_a_group_from_the_kernel_once_in_a_cycle() {
    if !own_process::is_this() {
        return own_process::run(
            &[],
            module_path!(),
            "a_thread_reads_a_group_from_the_kernel_once_in_a_cycle",
        );
    }
    let ([mut one, mut other], send) = members_of_a_group();
    let mut idle = Idle::new(IdleStrategy::Block, &[one.as_raw_fd(), other.as_raw_fd()]).unwrap();
    idle.idle(1, NOW, None).unwrap();
    assert_eq!(read(&mut one), 0);
    send();
    other.force_read();
    assert_eq!(read(&mut other), 0, "the first member has read for it");
    idle.idle(0, NOW, None).unwrap();
    assert_eq!((read(&mut other), read(&mut one)), (1, 1));
}

#[test]
fn other_processes_wake_no_reader_whose_thread_publishes_the_same_stream() {
    if !own_process::is_this() {
        return own_process::run(
            &[],
            module_path!(),
            "other_processes_wake_no_reader_whose_thread_publishes_the_same_stream",
        );
    }
    let ([mut member, _], send) = members_of_a_group();
    let (group, mut publisher) = (SocketAddr::V4(member.local_addr()), socket());
    let is_woken = |member: &mut DatagramSocket| {
        member.prefer_own_thread();
        readiness::wakes_reader(member.as_raw_fd())
    };
    let mut idle = Idle::new(IdleStrategy::Block, &[member.as_raw_fd()]).unwrap();
    publisher.set_published_group(Some(group));
    assert!(is_woken(&mut member), "another thread may stall");
    idle.watch(&[publisher.as_raw_fd()]);
    assert!(!is_woken(&mut member));

    assert_eq!(read(&mut member), 0);
    send();
    publisher.send_to(b"near", group).unwrap();
    idle.idle(0, NOW, None).unwrap();
    assert_eq!((read(&mut member), read(&mut member)), (1, 0), "its own comes at once");

    idle.waker().take();
    publisher.set_published_group(None);
    assert!(idle.waker().take(), "the reader gets a cycle in which it notices");
    assert!(is_woken(&mut member), "it is muted");
    idle.idle(0, NOW, None).unwrap();
    assert_eq!(read(&mut member), 1, "the other copy has waited");

    publisher.set_published_group(Some(group));
    assert!(!is_woken(&mut member));
    idle.unwatch(&[publisher.as_raw_fd()]);
    assert!(is_woken(&mut member), "its node has ended");
}

#[test]
fn only_the_node_with_input_is_woken_and_no_periodic_read_hides_a_missed_wakeup() {
    let mut idle = Idle::new(IdleStrategy::Block, &[]).unwrap();
    let mut sockets = [socket(), socket(), socket()];
    let wakers = sockets.each_ref().map(|socket| idle.watch(&[socket.as_raw_fd()]));
    assert_eq!(wakers.each_ref().map(Waker::take), [true; 3], "each node has a first cycle");
    assert_eq!(sockets.each_mut().map(read), [0; 3]);
    sockets[2].set_wakeups(false);
    for hour in 1..4 {
        send_to(&sockets[2]);
        send_to(&sockets[0]);
        idle.idle(0, Nanos(hour * 3_600 * Nanos::SECOND.0), None).unwrap();
        assert_eq!(wakers.each_ref().map(Waker::take), [true, false, false]);
        assert_eq!(sockets.each_mut().map(read), [1, 0, 0]);
    }
}

/// Tries every order of five steps, from whatever state the previous order has left.
#[test]
fn no_member_of_a_shared_socket_misses_a_wakeup() {
    if !own_process::is_this() {
        return own_process::run(&[], module_path!(), "no_member_of_a_shared_socket_misses_a_wakeup");
    }
    const KINDS: u32 = 6;
    const MAX_POLLS: u32 = 20_000_000;
    let (mut members, send) = members_of_a_group();
    let mut idle = Idle::new(IdleStrategy::Spin, &[]).unwrap();
    let wakers = members.each_ref().map(|member| idle.watch(&[member.as_raw_fd()]));
    let (mut wakes, mut unread) = ([true; 2], [0; 2]);
    for order in 0..KINDS.pow(5) {
        for step in (0..5).map(|at| (order / KINDS.pow(at) % KINDS) as usize) {
            let at = step % 2;
            match step {
                0 | 1 => {
                    wakes[at] = !wakes[at];
                    members[at].set_wakeups(wakes[at]);
                }
                2 | 3 if wakers[at].take() => while members[at].recv(|_, _| unread[at] -= 1).unwrap() > 0 {},
                4 => {
                    send();
                    unread = unread.map(|count| count + 1);
                }
                _ => {}
            }
            if step > 1 {
                let is_missed = |at: usize| wakes[at] && unread[at] > 0 && !wakers[at].is_woken();
                // A busy kernel can deliver a datagram after the send has returned, so poll repeatedly.
                let is_announced = (0..MAX_POLLS).any(|_| {
                    idle.idle(0, NOW, None).unwrap();
                    !is_missed(0) && !is_missed(1)
                });
                assert!(is_announced, "order {order}: {unread:?} unread");
            }
        }
    }
}

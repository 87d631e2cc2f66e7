//! Two of three loggers keep a journal of events, as `lockstep init` configures them. Hosts and journals are lost.

use crate::support::client::Client;
use crate::support::hosts::Hosts;
use follower::{EventPosition, FollowError, Follower, Received, View};
use node::Clock;
use std::convert::Infallible;
use test_support::wait;
use wire::{Event, Outbound, event};

/// An engine keeps only the latest events, so it cannot fill a journal.
const SMALL: &str = "[log]\nsegment = \"64KiB\"\n[rings]\nevents = 256\nreorder = 256\nuncommitted = 128\n";

/// Events without what depends on the engine that has published them.
#[derive(Default)]
struct Contents(Vec<(Vec<u8>, [u8; 6])>);

impl View for Contents {
    type Error = Infallible;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Infallible> {
        let (head, body) = event::content(event.bytes());
        self.0.push(([head, body].concat(), event.header().reserved));
        Ok(())
    }
}

/// Follows from the first event on, beginning with the logger that has no journal.
fn follow(hosts: &Hosts, at_least: usize) -> Result<Contents, FollowError<Infallible>> {
    let mut follower =
        Follower::new(hosts.configuration.loggers(), EventPosition::default()).beginning_with(2);
    let (mut events, mut result) = (Contents::default(), Ok(Received::Nobody));
    wait::until("the follower has all events", || {
        result = follower.receive(&mut events);
        result.is_err() || matches!(result, Ok(Received::Quiet)) && events.0.len() >= at_least
    });
    result.map(|_| events)
}

fn remove(hosts: &Hosts, directory: &str) {
    std::fs::remove_dir_all(hosts.path(directory)).unwrap();
}

#[test]
fn followers_and_missed_reports_survive_the_loss_of_any_host() {
    let mut hosts = Hosts::new(3, SMALL);
    hosts.start_all();
    assert!(!hosts.path("data/logger-3/events").exists());
    for lost in 1..=3 {
        let other = lost % 3 + 1;
        hosts.place(other, &format!("host{lost}-"), 300);
        hosts.settle();
        // One of them is filled while its client is away.
        let address = hosts.configuration.node(&format!("gateway-{other}")).unwrap().fix.unwrap();
        let mut seller = Client::log_on_as("CLIENT2", Box::new(Client::connect(address)));
        let time = String::from_utf8_lossy(&fix::timestamp::to_text(Clock::start().now())).into_owned();
        seller.send("D", &format!("11=sale{lost}|55=AMZN|54=2|60={time}|38=10|40=2|44=100.00|"));
        seller.wait_for_report(&format!("sale{lost}"), 'F');
        drop(seller);
        hosts.settle();
        let before = follow(&hosts, 300 * lost).unwrap().0;
        hosts.kill(lost);
        remove(&hosts, &format!("data/logger-{lost}"));
        assert!(follow(&hosts, before.len()).unwrap().0.starts_with(&before));
        hosts.client(other % 3 + 1).wait_for("|150=F|");
        hosts.start_all();
    }
}

#[test]
fn lost_journals_are_computed_from_the_log() {
    let mut hosts = Hosts::new(3, SMALL);
    hosts.start_all();
    let orders = hosts.place(1, "order", 1_000);
    hosts.console("snapshot");
    hosts.settle();
    let before = follow(&hosts, orders.len()).unwrap().0;
    hosts.stop(1);
    remove(&hosts, "data/logger-1/events");
    hosts.stop(2);
    remove(&hosts, "data/logger-2/events");
    hosts.start_all();
    assert!(follow(&hosts, before.len()).unwrap().0.starts_with(&before));
    assert!([hosts.log(1), hosts.log(2)].concat().contains("computing them from the log"));
    assert_eq!(hosts.count_open(3, &orders[..3]), 3);
}

#[test]
fn a_journal_that_begins_later_says_so_and_completes_no_index_of_ids() {
    let settings = SMALL.replace("[rings]", "retain = \"since-snapshot\"\n[snapshot]\nkeep = 1\n[rings]");
    let mut hosts = Hosts::new(1, &settings);
    hosts.start_all();
    hosts.place(1, "order", 2_000);
    wait::until("segments are archived", || {
        hosts.console("snapshot");
        !hosts.files("data/logger-1/log/archive", ".seg").is_empty()
    });
    hosts.stop_all();
    hosts
        .files("data/logger-1/log/archive", ".seg")
        .iter()
        .for_each(|file| std::fs::remove_file(file).unwrap());
    remove(&hosts, "data/logger-1/events");
    remove(&hosts, "data/gateway-1/ids");
    hosts.start(1);
    hosts.wait_for_log(1, "this journal of events begins later");
    let Err(FollowError::Gone { first, .. }) = follow(&hosts, 1) else { panic!("the first event was sent") };
    assert!(first > Outbound(2_000) && first < Outbound(10_000), "{first}");
    hosts.wait_for_log(1, "the index of used client order ids does not work");
    assert_eq!(hosts.metric("gateway-1", "lockstep_gateway_client_order_id_position"), Some(0.0));
    assert!(!hosts.is_ready("gateway-1"));
}

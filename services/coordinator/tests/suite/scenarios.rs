//! Particular faults, on a network without others.

use crate::clients::{Kind, Payment};
use crate::cluster::{Cluster, OTHER_SHOP, SHOP, STARTING_MONEY};
use crate::world::World;
use exchange_messages::terms::{AccountStatus, Overdraft};
use std::collections::BTreeSet;
use test_exchange::support::{LIMITS, account_name, cl_ord_id};
use transit::{Outcome, Step};
use wire::Nanos;

const LONDON: usize = 0;
const PARIS: usize = 1;
const ROME: usize = 2;

fn seconds(count: u64) -> Nanos {
    Nanos(count * Nanos::SECOND.0)
}

fn payment(id: &str, kind: Kind, to: &'static str, amount: i128) -> Payment {
    Payment { cluster: LONDON, client: SHOP, id: id.to_owned(), kind, from: "alice", to, amount }
}

impl World {
    /// Linked clusters with one coordinator.
    fn linked() -> Self {
        let mut world = Self::new(1, [0, 1, 2].map(|at| Cluster::new(at, exchange::RULES, LIMITS)));
        world.start_coordinator();
        world.wait(1);
        world.clusters.iter_mut().for_each(Cluster::back_up);
        world
    }

    /// The same after bob has moved from london to paris.
    fn with_moved_bob() -> Self {
        let mut world = Self::linked();
        world.clusters[LONDON].move_account(account_name("bob"), PARIS);
        world.drain();
        world.clusters.iter_mut().for_each(Cluster::back_up);
        world
    }

    fn wait(&mut self, count: u64) {
        self.run_for(seconds(count)).expect("nothing is blocked");
    }

    fn drain(&mut self) {
        self.run_until("all transfers end", |world| world.open_transfers() == 0).expect("nothing stops them");
    }

    fn repair(&mut self) {
        self.settle().unwrap_or_else(|why| panic!("{why}\n{:#?}", self.lines));
    }

    /// The change of a balance since the start.
    fn gain(&self, at: usize, account: &str) -> i128 {
        self.clusters[at].balance(account_name(account)) - STARTING_MONEY
    }

    fn assert_printed(&self, text: &str) {
        assert!(self.lines.iter().any(|line| line.contains(text)), "{text:?} is not in {:#?}", self.lines);
    }
}

#[test]
fn a_lost_credit_stops_both_directions_of_its_pair_until_the_repair() {
    let mut world = World::linked();
    world.pay(payment("lost", Kind::Remit(PARIS), "bob", 100));
    world.drain();
    world.lose_history(PARIS, 0);
    world.wait(1);
    world.pay(payment("next", Kind::Remit(PARIS), "bob", 1));
    world.pay(Payment { cluster: PARIS, ..payment("back", Kind::Remit(LONDON), "dana", 2) });
    world.pay(payment("other", Kind::Remit(ROME), "bob", 3));
    world.wait(30);
    assert_eq!([world.gain(PARIS, "bob"), world.gain(LONDON, "dana"), world.gain(ROME, "bob")], [0, 0, 3]);
    world.assert_printed("london and paris are stopped: paris has lost history on which london relies");
    world.assert_printed("run `lockstep coordinate --repair`");
    world.repair();
    world.assert_printed(
        "london to paris: 1 EUR from alice to bob (id lost of participant 1) is posted, but not",
    );
    assert_eq!([world.gain(PARIS, "bob"), world.gain(LONDON, "dana")], [101, 2]);
    world.assert_printed("continue");
}

#[test]
fn a_lost_credit_that_is_rejected_now_returns_to_the_payer() {
    let mut world = World::linked();
    world.pay(payment("lost", Kind::Remit(PARIS), "bob", 100));
    world.drain();
    world.lose_history(PARIS, 0);
    for (at, account) in [(PARIS, "bob"), (LONDON, "alice")] {
        world.clusters[at].set_status(account_name(account), AccountStatus::Frozen, Overdraft::Refused);
    }
    world.repair();
    assert_eq!([world.gain(LONDON, "alice"), world.gain(PARIS, "bob")], [0, 0]);
}

#[test]
fn a_lost_payment_arrives_once_whether_it_is_repeated_before_or_after_the_repair() {
    let kinds =
        [Kind::Remit(PARIS), Kind::Transfer, Kind::UpToAvailable, Kind::Legs, Kind::Hold, Kind::Chain];
    for (kind, is_repeated_before) in kinds.into_iter().flat_map(|kind| [(kind, false), (kind, true)]) {
        let mut world = World::with_moved_bob();
        let invoice = world.pay(payment("invoice-7", kind, "bob", 100));
        world.drain();
        let balances = |world: &World| {
            [(LONDON, "alice"), (LONDON, "bob"), (PARIS, "bob")].map(|(at, it)| world.gain(at, it))
        };
        let before = balances(&world);
        world.lose_history(LONDON, 0);
        if is_repeated_before {
            world.repeat(invoice);
        }
        world.repair();
        let is_repeated = world.repeat(invoice).is_repeated;
        assert!(
            is_repeated || matches!(kind, Kind::Hold | Kind::Chain),
            "{kind:?} is booked under the client's id"
        );
        world.repair();
        assert_eq!(balances(&world), before, "{kind:?}, {is_repeated_before}");
    }
}

#[test]
fn new_payments_are_not_taken_for_lost_ones() {
    for (kind, prefix) in [(Kind::Transfer, "new"), (Kind::Transfer, "old"), (Kind::Remit(PARIS), "old")] {
        let mut world = World::with_moved_bob();
        let before = world.gain(PARIS, "bob");
        (0..200).for_each(|number| _ = world.pay(payment(&format!("old-{number}"), kind, "bob", 1)));
        world.drain();
        world.lose_history(LONDON, 0);
        for number in 0..200 {
            world.pay(Payment { from: "dana", ..payment(&format!("{prefix}-{number}"), kind, "bob", 1) });
        }
        world.wait(5);
        assert_eq!((world.gain(PARIS, "bob") - before, world.open_transfers()), (200, 200));
        world.repair();
        let gains =
            [world.gain(LONDON, "alice"), world.gain(LONDON, "dana"), world.gain(PARIS, "bob") - before];
        assert_eq!(gains, [-200, -200, 400], "{kind:?}, {prefix}");
    }
}

#[test]
fn a_repeated_move_or_deposit_doubles_nothing() {
    let bob = account_name("bob");
    for (is_repeated_before, received) in [(false, 0), (true, 0), (true, 50), (false, 50)] {
        let mut world = World::linked();
        let operate = |world: &mut World| {
            world.clusters[LONDON].move_account(bob, PARIS);
            world.clusters[LONDON].deposit(bob, 7, Some(cl_ord_id("d-1")));
        };
        operate(&mut world);
        world.drain();
        world.lose_history(LONDON, 0);
        world.pay(payment("meanwhile", Kind::Transfer, "bob", received));
        if is_repeated_before {
            operate(&mut world);
        }
        world.repair();
        // The deposit comes first, since an account below zero cannot move.
        world.clusters[LONDON].deposit(bob, 7, Some(cl_ord_id("d-1")));
        operate(&mut world);
        world.repair();
        let balances = [world.clusters[LONDON].balance(bob), world.gain(PARIS, "bob")];
        assert_eq!(balances, [0, STARTING_MONEY + 7 + received], "{is_repeated_before}, {received}");
    }
}

#[test]
fn a_payer_whose_opening_was_lost_is_opened_again_or_gets_another_account() {
    for is_name_taken in [false, true] {
        let (mut world, erin) = (World::linked(), account_name("erin"));
        world.clusters[LONDON].open(SHOP, erin);
        world.clusters[LONDON].deposit(erin, 100, None);
        let sent = world.pay(Payment { from: "erin", ..payment("t-1", Kind::Remit(PARIS), "bob", 100) });
        world.drain();
        world.lose_history(LONDON, 0);
        if is_name_taken {
            world.clusters[LONDON].open(OTHER_SHOP, erin);
        }
        world.repair();
        assert_eq!(world.clusters[LONDON].balance(erin), if is_name_taken { 0 } else { -100 });
        world.assert_printed(if is_name_taken { "debited from repair-" } else { "debited from erin" });
        assert_eq!(world.repeat(sent).is_repeated, !is_name_taken);
    }
}

#[test]
fn a_credit_from_before_a_repair_is_rejected_after_it() {
    let mut world = World::linked();
    world.clusters[PARIS].set_status(account_name("bob"), AccountStatus::Frozen, Overdraft::Refused);
    world.pay(payment("voided", Kind::Remit(PARIS), "bob", 100));
    world.drain();
    world.lose_history(PARIS, 0);
    world.repair();
    let (.., credit) =
        world.steps.iter().find(|(.., it)| matches!(it.step, Step::Credit { .. })).expect("it was sent");
    assert_eq!(world.clusters[PARIS].step(credit, true, None).outcome, Outcome::LinkChanged);
}

#[test]
fn a_cluster_that_is_down_or_stopped_delays_only_its_own_transfers() {
    for is_down in [true, false] {
        let mut world = World::linked();
        world.clusters[LONDON].deposit(account_name("alice"), 20_000, None);
        world.pay(payment("first", Kind::Remit(ROME), "bob", 1));
        world.drain();
        if is_down {
            world.is_down[ROME] = true;
        } else {
            world.lose_history(ROME, 0);
        }
        (0..11_000)
            .for_each(|number| _ = world.pay(payment(&format!("r-{number}"), Kind::Remit(ROME), "bob", 1)));
        world.wait(2);
        world.pay(payment("p-1", Kind::Remit(PARIS), "bob", 1));
        world.wait(1);
        assert_eq!((world.gain(PARIS, "bob"), world.open_transfers()), (1, 11_000));
    }
}

#[test]
fn coordinators_share_the_work_and_take_over_from_a_dead_one() {
    let mut world = World::linked();
    let [dead, _] = [world.start_coordinator(), world.start_coordinator()];
    world.wait(1);
    let pay = |world: &mut World, prefix| {
        world.steps.clear();
        (0..300).for_each(|number| {
            _ = world.pay(payment(&format!("{prefix}-{number}"), Kind::Remit(PARIS), "bob", 1));
        });
        world.drain();
        assert_eq!(world.steps.len(), 2 * 300, "each transfer is credited and posted by one coordinator");
        world.steps.iter().map(|(process, ..)| *process).collect::<BTreeSet<_>>().len()
    };
    assert_eq!(pay(&mut world, "shared"), 3);
    world.coordinators.remove(&dead);
    let killed_at = world.now;
    assert_eq!(pay(&mut world, "taken-over"), 2);
    assert!(world.now.since(killed_at) < seconds(4));
}

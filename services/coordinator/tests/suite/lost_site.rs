//! A cluster is lost with its site. Another site goes on with its copy, which lacks the last moments. Then the books are compared, and what
//! differs is mended as docs/SITES.md describes.

use super::{Cluster, NAMES, Outcome, Sent, World, name, set_status};
use coordinator::comparison::{Book, DifferenceKind, compare};
use coordinator::{Action, Coordinator};
use rand::Rng;
use std::collections::BTreeMap;
use wire::command::{AccountStatus, Overdraft, Trading};
use wire::event::RejectReason;
use wire::{ClOrdId, Nanos};

/// How often a request is sent until it is answered.
const ATTEMPTS: usize = 100;

/// The site that takes over one of the clusters.
pub(super) struct OtherSite {
    cluster: usize,
    /// What happens in the cluster later than this does not reach the other site.
    cut_at: Nanos,
    lost_at: Nanos,
    copy: Option<Copy>,
}

/// A cluster as it was, and what was sent and credited there until then.
struct Copy {
    cluster: Cluster,
    sent: BTreeMap<String, (Sent, i128)>,
    credited: BTreeMap<String, i128>,
}

impl World {
    fn with_lost_site(seed: u64) -> Self {
        let mut world = Self::new(seed);
        let cut_at = Nanos::from_millis(world.random.random_range(5_000..50_000));
        let lost_at = cut_at.saturating_add(Nanos::from_millis(world.random.random_range(100..3_000)));
        world.moves_accounts = false;
        world.other_site = Some(OtherSite { cluster: seed as usize % 2, cut_at, lost_at, copy: None });
        world
    }

    pub(super) fn run_other_site(&mut self) -> Result<(), String> {
        // A client repeats a request that got no answer, as long as there is no room for it.
        if let Some(id) = self.unanswered.last().cloned() {
            match self.request_transfer(usize::from(id.starts_with(NAMES[1])), self.requests[&id]) {
                Ok(()) => {
                    self.unanswered.pop();
                    self.count("a transfer is repeated after a takeover");
                }
                Err(RejectReason::BookFull) => {}
                Err(reason) => return Err(format!("{id} is refused when it is repeated: {reason:?}")),
            }
            self.check_balances()?;
        }
        let Some(site) = &mut self.other_site else { return Ok(()) };
        if site.copy.is_none() && self.now >= site.cut_at {
            let cluster = self.clusters[site.cluster].clone();
            site.copy = Some(Copy { cluster, sent: self.sent.clone(), credited: self.credited.clone() });
        }
        if self.now < site.lost_at {
            return Ok(());
        }
        let site = self.other_site.take().expect("just seen");
        self.take_over(site.cluster, site.copy.expect("it was cut off before"))
    }

    /// The other site goes on with its copy of this cluster.
    fn take_over(&mut self, at: usize, copy: Copy) -> Result<(), String> {
        // Coordinators are stopped first, so none of their requests is on its way.
        self.queue.clear();
        self.arrivals.clear();
        for (life, core) in &mut self.coordinators {
            (*life, *core) = (*life + 1, Coordinator::new(2));
        }
        let is_from_here = |id: &String| id.starts_with(NAMES[at]);
        self.sent.retain(|id, _| !is_from_here(id));
        self.sent.extend(copy.sent.into_iter().filter(|(id, _)| is_from_here(id)));
        self.credited.retain(|id, _| is_from_here(id));
        self.credited.extend(copy.credited.into_iter().filter(|(id, _)| !is_from_here(id)));
        let lost = std::mem::replace(&mut self.clusters[at], copy.cluster);
        for cluster in &mut self.clusters {
            cluster.is_up = true;
            // They stay stopped for longer than a web node may be behind. A list from before a void would have them credit money whose
            // refusal was lost with the site.
            cluster.stale.clear();
            cluster.venue.kill_switch(super::BANK, Trading::Allowed);
            for wallet in (0..super::WALLETS).map(|wallet| name(&format!("w{wallet}"))) {
                set_status(&mut cluster.venue, &wallet, AccountStatus::Open, Overdraft::Refused);
            }
        }
        self.is_mending = true;
        for _ in 0..ATTEMPTS {
            let books = [self.book(0), self.book(1)];
            let (lost_credits, others): (Vec<_>, Vec<_>) = compare(&books, &books, &books)
                .differences
                .into_iter()
                .partition(|difference| difference.kind == DifferenceKind::Lost);
            if lost_credits.is_empty() {
                if others.iter().any(|difference| difference.kind != DifferenceKind::Made) {
                    return Err(format!("{others:?}"));
                }
                self.unanswered = others.into_iter().map(|difference| difference.id).collect();
                self.is_mending = false;
                return self.check_balances();
            }
            // The money is credited under the same id again.
            for id in lost_credits.into_iter().map(|difference| difference.id) {
                let key = ClOrdId::encode(id.as_bytes()).expect("short");
                let Some(Outcome::Executed(credit)) = lost.outcomes.get(&key).cloned() else {
                    return Err(format!("{id} is posted, and was never credited"));
                };
                self.count("a credit is repeated after a takeover");
                self.ask(at, &Action::Credit { id, credit })?;
            }
        }
        Err("the books still differ".to_owned())
    }

    /// What a cluster's accounts say about the other one.
    fn book(&self, at: usize) -> Book {
        let other = NAMES[1 - at].to_owned();
        let money = |amount: &i128| (amount.to_string(), "EUR".to_owned());
        let mut book = Book::default();
        NAMES[at].clone_into(&mut book.cluster);
        for (id, (sent, amount)) in self.sent.iter().filter(|(id, _)| id.starts_with(NAMES[at])) {
            match sent {
                Sent::Open => _ = book.open.insert(id.clone()),
                Sent::Posted => {
                    book.posted.entry(other.clone()).or_default().insert(id.clone(), money(amount));
                }
                Sent::Voided => {}
            }
        }
        let credits = self.credited.iter().filter(|(id, _)| id.starts_with(&other));
        let credits = credits.map(|(id, amount)| (id.clone(), money(amount))).collect();
        book.credited.insert(other, credits);
        book
    }
}

#[test]
fn a_site_takes_over_with_losses_and_the_books_agree_again() {
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for seed in 0..30 {
        let mut world = World::with_lost_site(seed);
        world.run().unwrap_or_else(|why| panic!("seed {seed}, at {} ms: {why}", world.now.0 / 1_000_000));
        world.counts.iter().for_each(|(what, count)| *counts.entry(what).or_default() += count);
    }
    for what in ["a credit is repeated after a takeover", "a transfer is repeated after a takeover"] {
        assert!(counts.get(what).is_some_and(|count| *count > 10), "{what}: {counts:?}");
    }
}

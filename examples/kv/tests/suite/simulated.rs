//! The store under the simulator's faults. `LOCKSTEP_SEEDS=0..1000` runs more seeds.

use crate::linearizable;
use kv::Store;
use lockstep_cluster::simulation::{Failure, Simulator};
use lockstep_cluster::{Context, Service};
use std::io::{self, Read, Write};

#[test]
fn histories_are_linearizable() -> Result<(), Failure> {
    Simulator::<Store>::new(linearizable::request).check(0..24, |history| linearizable::check(&history.calls))
}

#[test]
fn a_lock_is_taken_only_after_the_lease_of_its_holder_has_ended() -> Result<(), Failure> {
    let simulator = Simulator::<Store>::new(|random, nth| match (nth % 4, random.below(4), nth / 4 + 1) {
        (0, ..) => format!("lease {}", random.between(5, 80)),
        (_, 0, lease) => format!("renew {lease}"),
        (.., lease) => format!("cas lock - {nth} {lease}"),
    });
    simulator.check(0..8, |history| {
        let changes = &history.publications;
        let alternate =
            changes.iter().enumerate().all(|(nth, change)| change.starts_with(b"set") == (nth % 2 == 0));
        let has_expired = changes.len() > 2 || history.calls.len() < 1_000;
        if alternate && has_expired { Ok(()) } else { Err(format!("the lock's changes are {changes:?}")) }
    })
}

/// Its reads miss the last `set`, as those of a lagging replica would.
#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Stale {
    store: Store,
    delayed: Vec<Vec<u8>>,
}

impl Service for Stale {
    const NAME: &'static str = "stale";

    fn request(&mut self, context: &mut Context, body: &[u8]) {
        if !body.starts_with(b"get") {
            self.delayed.drain(..).for_each(|set| self.store.request(context, &set));
        }
        if body.starts_with(b"set") {
            self.delayed.push(body.to_vec());
            context.reply("ok");
        } else {
            self.store.request(context, body);
        }
    }

    fn snapshot(&self, to: &mut impl Write) -> io::Result<()> {
        Ok(serde_json::to_writer(to, self)?)
    }

    fn restore(from: &mut impl Read) -> io::Result<Self> {
        Ok(serde_json::from_reader(from)?)
    }
}

#[test]
fn a_stale_read_is_found() -> Result<(), Failure> {
    let history = Simulator::<Stale>::new(linearizable::request).run(0)?;
    assert!(linearizable::check(&history.calls).unwrap_err().starts_with("not linearizable"));
    Ok(())
}

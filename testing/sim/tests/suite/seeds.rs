//! Seeds for every build: some that are new, and every one that ever failed.

use sim::run;
use std::collections::BTreeSet;

/// They take about a minute.
const NEW_SEEDS: u64 = 100;

/// Returns the names of the situations that occurred in any run.
fn check(seeds: impl Iterator<Item = u64>) -> BTreeSet<&'static str> {
    let mut occurred = BTreeSet::new();
    let failed: Vec<_> = seeds
        .map(|seed| run(seed, false))
        .inspect(|outcome| occurred.extend(outcome.counts.keys().copied()))
        .filter_map(|outcome| {
            outcome.violation.map(|violation| format!("seed {}: {violation}", outcome.seed))
        })
        .collect();
    assert!(
        failed.is_empty(),
        "again with `cargo run --release -p sim -- --seed N --trace`:\n{}",
        failed.join("\n")
    );
    occurred
}

#[test]
fn the_same_seed_makes_the_same_run() {
    for seed in [1, 2, 3] {
        let (one, other) = (run(seed, false), run(seed, false));
        assert_eq!(one, other);
        assert!(one.requests >= 1_000 && one.reports > one.requests, "{one:?}");
    }
    assert_ne!(run(4, false).fingerprint, run(5, false).fingerprint);
}

#[test]
fn new_seeds_violate_no_guarantee() {
    let occurred = check(10_000..10_000 + NEW_SEEDS);
    for situation in
        ["acknowledgement withdrawn during its sync", "shared frame committed", "shared frame truncated"]
    {
        assert!(occurred.contains(situation), "{situation}: {occurred:?}");
    }
}

#[test]
fn seeds_that_once_failed_violate_no_guarantee() {
    let known = include_str!("../../seeds.txt").lines().filter(|line| !line.starts_with('#'));
    check(known.map(|line| {
        let seed = line.split(' ').next().unwrap();
        seed.parse().unwrap_or_else(|_| panic!("{line:?} does not begin with a seed"))
    }));
}

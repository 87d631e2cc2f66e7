//! Seeds for every build: some that are new, and every one that ever failed.

use sim::run;

/// They take about a minute.
const NEW_SEEDS: u64 = 100;

fn check(seeds: impl Iterator<Item = u64>) {
    let failed: Vec<_> = seeds
        .map(|seed| run(seed, false))
        .filter_map(|outcome| {
            outcome.violation.map(|violation| format!("seed {}: {violation}", outcome.seed))
        })
        .collect();
    assert!(
        failed.is_empty(),
        "again with `cargo run --release -p sim -- --seed N --trace`:\n{}",
        failed.join("\n")
    );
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
    check(10_000..10_000 + NEW_SEEDS);
}

#[test]
fn seeds_that_once_failed_violate_no_guarantee() {
    let known = include_str!("../../seeds.txt").lines().filter(|line| !line.starts_with('#'));
    check(known.map(|line| {
        let seed = line.split(' ').next().unwrap();
        seed.parse().unwrap_or_else(|_| panic!("{line:?} does not begin with a seed"))
    }));
}

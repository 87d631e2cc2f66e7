//! Wrong clocks and bit rot in every log, beside the faults that a seed plans by itself.

use sim::{plans, run_plan};
use simulator::trace::{Counts, OF_HOST_FAULTS};

#[test]
fn wrong_clocks_and_bit_rot_lose_nothing_expire_nothing_and_need_no_operator() {
    let mut counts = Counts::new();
    // In 3,557 a client got a report from void events that a logger still held after a power cut.
    // In 4,291 the simulator took a second logger's disk before the first one had its log again.
    // In 2,701 a logger whose disk was too full for the first frame gave up its vote at its next start.
    for seed in (0..80).chain([2_701, 3_557, 4_291]) {
        let outcome = run_plan(plans::with_host_faults(seed), false);
        assert_eq!(outcome.violation, None, "again with `--seed {seed} --host-faults --trace`");
        counts.extend(outcome.counts);
    }
    let missing: Vec<_> = OF_HOST_FAULTS.iter().filter(|(what, _)| !counts.contains_key(what)).collect();
    assert!(missing.is_empty(), "these runs test less than they seem to: {missing:?}");
}

//! The simulator fails if a rule against wrong clocks or bit rot is taken out.

use cluster::planted::{Fault, plant};
use sim::plan::Plan;
use sim::run_plan;

#[test]
fn each_rule_against_wrong_clocks_and_bit_rot_is_needed() {
    // A planted fault holds for the whole process.
    if !testing::own_process::is_this() {
        return testing::own_process::run(
            &[],
            module_path!(),
            "each_rule_against_wrong_clocks_and_bit_rot_is_needed",
        );
    }
    for fault in Fault::OF_HOSTS {
        plant(Some(fault));
        let found = (0..300).find_map(|seed| run_plan(Plan::with_host_faults(seed), false).violation);
        plant(None);
        assert!(found.is_some(), "{fault:?} violates nothing");
    }
}

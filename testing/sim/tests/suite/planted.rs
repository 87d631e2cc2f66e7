//! The simulator fails if a rule against wrong clocks, bit rot, a bad network or an abandoned host is taken out.

use cluster::planted::{Fault, plant};
use sim::{plans, run_plan};

#[test]
fn each_rule_against_faults_of_hosts_and_networks_is_needed() {
    // A planted fault holds for the whole process.
    if !test_support::own_process::is_this() {
        return test_support::own_process::run(
            &[],
            module_path!(),
            "each_rule_against_faults_of_hosts_and_networks_is_needed",
        );
    }
    for fault in Fault::OF_HOSTS.into_iter().chain(Fault::OF_NETWORKS).chain([Fault::SkipFence]) {
        plant(Some(fault));
        let plan = match fault {
            Fault::SkipFence => plans::with_recovery,
            _ if Fault::OF_HOSTS.contains(&fault) => plans::with_host_faults,
            _ => plans::with_network_faults,
        };
        let found = (0..300).find_map(|seed| run_plan(plan(seed), false).violation);
        plant(None);
        assert!(found.is_some(), "{fault:?} violates nothing");
    }
}

//! A cluster begins a log only on an operator's order, and only once.

use crate::support::hosts::Hosts;
use launcher::metrics;
use node::FoundingOrder;
use test_support::wait;

#[test]
fn empty_hosts_stay_alive_until_they_are_founded_and_do_not_begin_again_without_their_disks() {
    let mut hosts = Hosts::new(3, "");
    let order = FoundingOrder::of(&hosts.configuration);
    order.remove().unwrap();
    hosts.start_unfounded();
    // Kubernetes restarts a container that fails this check.
    for node in &hosts.configuration.nodes {
        let is_alive =
            || metrics::get(node.metrics.unwrap(), "/healthz").is_ok_and(|(status, _)| status == 200);
        wait::until(&format!("{} is alive", node.name), is_alive);
    }
    hosts.console("found");
    hosts.settle();
    let orders = hosts.place(1, "kept", 2);
    wait::until("the order is used up", || !order.is_given());
    assert!(hosts.try_console("found").unwrap_err().contains("has been founded already"));

    // The operator of a replaced host tries it with an empty directory.
    let text = std::fs::read_to_string(hosts.path("cluster.toml")).unwrap();
    std::fs::write(hosts.path("replaced.toml"), text.replace("data = \"data\"", "data = \"replaced\""))
        .unwrap();
    wait::until("the living cluster is heard", || {
        let refused = hosts.try_console("found --config replaced.toml");
        refused.is_err_and(|refused| refused.contains("An empty host joins it by itself"))
    });

    hosts.stop_all();
    assert!(hosts.try_console("found").unwrap_err().contains("has been founded already"));
    std::fs::rename(hosts.path("data"), hosts.path("not-mounted")).unwrap();
    hosts.start_unfounded();
    hosts.stop_all();
    std::fs::remove_dir_all(hosts.path("data")).unwrap();
    std::fs::rename(hosts.path("not-mounted"), hosts.path("data")).unwrap();
    hosts.start_all();
    assert_eq!(hosts.count_open(2, &orders), 2);
}

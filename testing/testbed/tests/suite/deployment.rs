//! Deployments on hosts in namespaces, and clusters over each transport. The scenarios are scripts, as an operator would write them.
//!
//! They need root, or Aeron's media driver. Without, they are skipped.

use crate::manual::repository;
use crate::support;
use std::process::{Command, Stdio};
use test_support::skip::{needs, script_skipped, skip};

/// A node that waits for a core on a busy machine must not count as failed.
const CHAOS_OPTIONS: &str = "--times 1 --rate 200 --failover 800ms --patience 60";

/// Runs a command line in the repository. Its output must contain `expected`.
fn run(line: &str, expected: &str) {
    let mut words = line.split(' ');
    let output = Command::new(repository().join(words.next().unwrap()))
        .args(words)
        .env("LOCKSTEP_BINARIES", support::binaries())
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    if text.contains("there is no media driver") {
        return skip(needs::AERON);
    }
    if script_skipped(&output) {
        return;
    }
    assert!(output.status.success() && text.contains(expected), "{line}: {}\n{text}", output.status);
}

fn deploy(scenario: &str) {
    run(&format!("testing/deployment/{scenario}"), "acknowledged orders are open, each once");
}

fn chaos(arguments: &str) {
    run(&format!("scripts/chaos {arguments} {CHAOS_OPTIONS}"), "GOAL acknowledged_orders_lost 0 0 met");
}

#[test]
fn the_guides_lead_from_the_package_to_three_hosts_and_through_a_kill_a_backup_and_a_restore() {
    deploy("package");
}

#[test]
fn the_guide_grows_one_host_to_five_replaces_one_and_removes_two_while_a_client_trades() {
    deploy("membership");
}

#[test]
fn the_refusals_lead_from_the_smallest_file_to_a_cluster_that_a_stranger_can_neither_change_nor_read() {
    deploy("refusals");
}

#[test]
fn a_healthy_majority_trades_on_a_network_that_fails_in_part_and_the_operator_is_told() {
    deploy("network");
}

#[test]
fn the_guide_to_compose_works_under_docker_with_a_failover_a_revoked_operator_and_a_changed_password() {
    deploy("compose");
}

#[test]
fn a_compose_installation_of_the_last_release_is_upgraded_to_the_image_of_the_tarball() {
    deploy("compose upgrade");
}

#[test]
fn a_kubernetes_api_server_accepts_the_manifests_and_their_upgrade() {
    run("testing/deployment/manifests", "the API server accepts the manifests");
}

#[test]
fn hosts_listen_at_other_addresses_than_those_at_which_they_are_reached() {
    deploy("translated");
}

#[test]
fn a_partition_heals_in_a_lab_that_drops_multicast() {
    chaos("split --lab --transport unicast");
}

#[test]
fn hosts_are_killed_over_unicast() {
    chaos("kill-host --transport unicast");
}

#[test]
fn aeron_carries_a_cluster_whose_hosts_are_killed() {
    chaos("kill-host --transport aeron");
}

#[test]
fn aeron_without_multicast_carries_a_cluster_whose_hosts_are_killed() {
    chaos("kill-host --transport aeron-unicast");
}

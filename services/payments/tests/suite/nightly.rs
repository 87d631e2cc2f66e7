//! The nightly comparison and reconciliation.

use crate::support::embedded::{DAY, Embedded};
use crate::support::world::amount;

#[tokio::test(flavor = "multi_thread")]
async fn both_jobs_run_unless_they_are_turned_off() {
    let mut world = Embedded::start("payments.db", 2, "", "").await;
    world.buy(&Embedded::checkout("c-1", "EUR", &[("alice", "100.00")]), "pay").await;
    let settings = world.output(&["check"]);
    assert!(settings.contains("comparison: off") && settings.contains("reconciliation: off"), "{settings}");
    assert!(world.probe("/metrics").await.contains("payments_reconciled 0"));

    world.stop_service();
    world.edit("payments.toml", |text| {
        text.split_inclusive('\n').filter(|line| !line.contains("\"off\"")).collect()
    });
    // To 03:00 of the next day, when both jobs are due.
    world.advance(DAY - world.clock.now().seconds() % DAY + 3 * 3600);
    world.serve().await;
    let is_fee_booked = async || world.money("payments-fees", "EUR").await == amount("-1.75");
    world.until("the reconciliation books the provider's fee", is_fee_booked).await;
    let is_compared = async || world.probe("/metrics").await.contains("payments_comparison_age_seconds");
    world.until("payments and wallet are compared", is_compared).await;
    assert!(world.probe("/metrics").await.contains("\npayments_mismatches 0"));
}

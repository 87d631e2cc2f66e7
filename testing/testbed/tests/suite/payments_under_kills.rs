//! Buyers pay while the payment service, its database, the provider and nodes of the cluster are killed.

use crate::support;
use crate::support::Cluster;
use launcher::LocalPlan;
use node::Shutdown;
use testbed::payments::{self, PaymentTrial};

#[test]
fn every_cent_is_explained_although_all_parts_are_killed() {
    let plan = LocalPlan { webs: 1, gateways: 2, sessions: 1, has_euros: true, ..LocalPlan::default() };
    let mut cluster = Cluster::start(&plan);
    let directory = tempfile::tempdir().unwrap();
    let trial = PaymentTrial { payments: 30, seed: 20_261_224 };
    let mut out = Vec::new();
    let binaries = support::binaries();
    let report = payments::run(
        &mut cluster.cluster,
        binaries,
        directory.path(),
        &trial,
        &Shutdown::default(),
        &mut out,
    );
    let report = report.unwrap_or_else(|error| panic!("{error:#}\n{}", String::from_utf8_lossy(&out)));
    for found in [&report.charged_twice, &report.lost, &report.stuck, &report.wrong, &report.mismatches] {
        assert_eq!(*found, [""; 0], "{report:?}");
    }
    assert!(report.movements.rows().iter().all(|(_, share)| share.count > 0), "{report:?}");
    assert!(report.balance > 0 && report.left > 0 && report.turned_away > 0, "{report:?}");
    assert_eq!(report.unexplained(), [0; 3], "{report:?}");
    cluster.stop();
}

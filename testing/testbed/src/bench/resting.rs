//! Fills the books with resting orders before a measurement.

use crate::load::{self, Files, FlowShape, Pace, Plan, RunLength, fix_addresses};
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use launcher::LocalPlan;
use node::{Configuration, Shutdown};
use std::io::Write;
use std::path::{Path, PathBuf};

/// Sessions that fill the books, and the unanswered requests of each.
pub(super) const FILLERS: usize = 4;
const WINDOW: u32 = 256;
/// ClOrdIDs for the load itself: half an hour of it.
const CL_ORD_IDS: u64 = 1 << 22;

/// The configuration section for this number of resting orders, beside the open orders of the load itself.
pub(super) fn limits(resting: u64) -> String {
    let orders = (resting + (1 << 18)).next_power_of_two();
    // One ClOrdID for each resting order, and one for its cancel.
    format!("\n[engine]\nresting_orders = {orders}\nnames = {}\n", 2 * resting + CL_ORD_IDS)
}

/// Fills the books of a running cluster. It uses the sessions of the configuration after the first `sessions`, which log out at the end.
/// Returns the directory of their records.
pub(super) fn fill(
    configuration: &Configuration,
    (resting, sessions, seed): (u64, usize, u64),
    directory: &Path,
    out: &mut dyn Write,
    shutdown: &Shutdown,
) -> anyhow::Result<PathBuf> {
    let records = directory.join("resting");
    std::fs::create_dir_all(&records).with_context(|| format!("cannot create {}", records.display()))?;
    let gateways = fix_addresses(configuration);
    let fillers = configuration.venue().sessions.iter().skip(sessions);
    let clients = fillers.map(|session| session.comp_id.clone()).collect();
    let plan = Plan {
        pace: Pace::Window(WINDOW),
        amount: RunLength::Requests(resting),
        shape: FlowShape::Resting,
        seed,
        files: Files::in_directory(&records),
        ..Plan::new(gateways, clients, LocalPlan::default().instruments).with_accounts(configuration)
    };
    let report = load::run(&plan, shutdown, &mut |_| {})?;
    ensure!(report.is_clean(), "filling the books had errors:\n{report}");
    writeln!(out, "{resting} orders rest")?;
    Ok(records)
}

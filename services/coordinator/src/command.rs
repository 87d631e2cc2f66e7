//! `lockstep coordinate`.

use crate::book::Comparison;
use crate::comparison::{Clusters, Error, Named, compare};
use crate::core::{Action, Answer, ClusterId};
use crate::http::WebNodes;
use crate::repair::{Repaired, repair};
use crate::{Configuration, service, web_node};
use anyhow::ensure;
use futures_util::future::join_all;
use std::cell::RefCell;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;
use wire::Nanos;

/// The arguments of `lockstep coordinate`.
#[derive(Clone, Debug, clap::Args)]
pub struct CoordinateArgs {
    /// The file that lists the clusters, with their web nodes' addresses and tokens.
    #[arg(long, value_name = "FILE", default_value = "coordinator.toml")]
    config: PathBuf,
    /// Compare the ledgers of all clusters once, transfer by transfer, instead of moving money. Safe to run
    /// at any time.
    #[arg(long)]
    compare: bool,
    /// Settle transfers that a cluster has lost, and resume stopped ones. Safe to repeat, even while
    /// coordinators and clients run.
    #[arg(long, conflicts_with = "compare")]
    repair: bool,
    /// Only check the file, without contacting a cluster.
    #[arg(long, conflicts_with_all = ["compare", "repair"])]
    check: bool,
    /// End when the process that has started this one ends.
    #[arg(long, hide = true)]
    with_parent: bool,
}

impl CoordinateArgs {
    /// Runs a coordinator until the process is stopped, or performs a one-off check, comparison or repair.
    ///
    /// # Errors
    /// The configuration is invalid, the clusters' books differ, or a cluster does not respond.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        if self.with_parent {
            node::args::end_with_parent()?;
        }
        let configuration = Configuration::read(&self.config)?;
        if self.check {
            return Ok(writeln!(out, "{} is valid", self.config.display())?);
        }
        if !self.compare && !self.repair {
            let shutdown = node::args::become_service()?;
            return service::run(configuration, &shutdown);
        }
        let console = Console { clusters: WebNodes::of(configuration.clusters)?, out: RefCell::new(out) };
        service::runtime()?.block_on(async {
            let (named, mut failures) = console.names().await?;
            // A cluster that is down does not keep the others from being compared and repaired.
            let pairs = named
                .iter()
                .enumerate()
                .flat_map(|(at, first)| named[at + 1..].iter().map(move |it| [first, it]));
            let differences = match self.repair {
                true => console.repair(pairs, &mut failures).await,
                false => console.compare(pairs, &mut failures).await,
            };
            ensure!(failures.is_empty(), "{}", failures.join("\n"));
            ensure!(differences == 0, "the books of the clusters differ");
            Ok(())
        })
    }
}

struct Console<'a> {
    clusters: Vec<WebNodes>,
    out: RefCell<&'a mut dyn Write>,
}

impl Clusters for Console<'_> {
    async fn ask(&self, cluster: ClusterId, action: &Action) -> Answer {
        web_node::ask(&self.clusters[cluster.0], action).await
    }

    async fn pause(&self, time: Nanos) {
        tokio::time::sleep(Duration::from_nanos(time.0)).await;
    }

    fn random(&self) -> u64 {
        rand::random()
    }

    fn report(&self, line: String) {
        // Ignore write errors, so that a closed pipe does not abort a repair halfway.
        let _ = writeln!(self.out.borrow_mut(), "{line}");
    }
}

impl Console<'_> {
    /// Asks each cluster for its name. Returns those that respond, and an error message for each of the rest.
    async fn names(&self) -> anyhow::Result<(Vec<Named>, Vec<String>)> {
        let (mut named, mut failures) = (Vec::<Named>::new(), Vec::new());
        for answer in join_all((0..self.clusters.len()).map(|at| Named::ask(self, ClusterId(at)))).await {
            match answer {
                Ok(cluster) => {
                    ensure!(
                        named.iter().all(|it| it.name != cluster.name),
                        "two clusters have the name {}",
                        cluster.name
                    );
                    named.push(cluster);
                }
                Err(error) => failures.push(error.to_string()),
            }
        }
        Ok((named, failures))
    }

    /// Compares each pair of clusters, prints the findings, and returns the number of discrepancies.
    async fn compare(&self, pairs: impl Iterator<Item = [&Named; 2]>, failures: &mut Vec<String>) -> usize {
        let mut found = Comparison::default();
        for sides in pairs {
            match compare(self, sides, &mut found).await {
                Ok(None) => {}
                Ok(Some(stop)) => self.report(stop.describe(&sides.map(|side| side.name.clone()))),
                Err(error) => failures.push(error.to_string()),
            }
        }
        let Comparison { agreed, in_flight, waiting, differences } = found;
        differences.iter().for_each(|difference| self.report(difference.to_string()));
        self.report(format!(
            "{agreed} transfers are in the books of both sides, {in_flight} have arrived and are not posted yet, {waiting} wait for a coordinator, {} differ",
            differences.len()
        ));
        differences.len()
    }

    /// Repairs each pair of clusters and returns the number of discrepancies that remain.
    async fn repair(&self, pairs: impl Iterator<Item = [&Named; 2]>, failures: &mut Vec<String>) -> usize {
        let mut differences = 0;
        for sides @ [first, second] in pairs {
            let pair = format!("{} and {}", first.name, second.name);
            match repair(self, sides).await {
                Ok(Repaired { found, remaining }) => {
                    remaining
                        .iter()
                        .for_each(|difference| self.report(format!("not repaired: {difference}")));
                    differences += remaining.len();
                    self.report(format!(
                        "{pair}: {found} differed, {} still differ; transfers continue",
                        remaining.len()
                    ));
                }
                // The two clusters are not set up for fenced transfers: one lacks a transit account or has
                // too old a rules version. That is not a failure if their ledgers agree, since they may never
                // exchange money.
                Err(error @ (Error::NoTransitAccount { .. } | Error::OldRules(_)))
                    if self.is_in_order(sides).await =>
                {
                    self.report(format!("{pair}: not linked, and nothing differs ({error})"));
                }
                Err(error) => failures
                    .push(format!("{pair} are not repaired, and their transfers may be stopped: {error}")),
            }
        }
        differences
    }

    async fn is_in_order(&self, sides: [&Named; 2]) -> bool {
        let mut found = Comparison::default();
        compare(self, sides, &mut found).await == Ok(None) && found.differences.is_empty()
    }
}

//! An engine of a cluster executes an order with a certain ClOrdID wrongly: new orders are refused until it is known which engine is wrong.
//! That engine is rebuilt, and trading continues.
//!
//! `RUSTFLAGS="--cfg lockstep_planted" CARGO_TARGET_DIR=target/planted cargo build --bins`, then the same with
//! `cargo test -p testbed --test suite wrong_engine::`.

use crate::support::PATIENCE;
use crate::support::binaries;
use crate::support::client::{Client, value};
use cluster::EngineMode::{self, Hot};
use cluster::status::Detail;
use cluster::{Disputes, DivergencePoint, Role};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, Shutdown};
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use test_support::wait;
use testbed::chaos::cluster_plan;
use testbed::cluster::checker_inputs;
use testbed::load::{self, Files, Pace, Plan, RunLength, fix_addresses};
use wire::Nanos;

const FAILOVER: &str = "600ms";
const HOT: &str = "engine-1";
const WARM: &str = "engine-2";
/// The logger that is asked first for its log.
const ASKED: &str = "logger-1";

/// A cluster with one engine that can diverge.
struct DivergenceTest {
    cluster: LocalCluster,
    configuration: Configuration,
    shutdown: Shutdown,
    client: Client,
}

impl DivergenceTest {
    /// Starts the cluster. The first engine is hot; `astray` is the one that can diverge.
    fn start(directory: &Path, astray: &'static str) -> Self {
        let mut plan = cluster_plan(FAILOVER);
        // A long timeout, so that a busy machine does not change the hot engine.
        plan.more += "\ntakeover = \"500ms\"";
        let configuration = Configuration::load(&plan.write(directory).unwrap()).unwrap();
        let shutdown = Shutdown::default();
        let environment = |name: &str| {
            if name == astray { vec![("LOCKSTEP_ASTRAY", "once")] } else { Vec::new() }
        };
        let mut cluster = LocalCluster::start_with(configuration.clone(), binaries(), environment).unwrap();
        cluster.wait_until_ready(&shutdown).unwrap();
        let address = configuration.nodes_of(Role::Gateway).find_map(|node| node.fix).unwrap();
        let mut test = Self { cluster, client: Client::log_on(address), configuration, shutdown };
        let clock = test.cluster.clock();
        wait::until("an engine is hot", || [HOT, WARM].into_iter().any(|name| test.mode(name) == Some(Hot)));
        if test.mode(WARM) == Some(Hot) {
            // It was up first, so the supervisors have chosen it.
            let other = test.configuration.node(WARM).unwrap().clone();
            test.cluster.kill(WARM).unwrap();
            wait::until("the other one takes over", || test.mode(HOT) == Some(Hot));
            test.cluster.start_node(&other).unwrap();
        }
        test.wait_until_hot(HOT);
        test.wait_until_ready(WARM);
        test
    }

    /// Sends some orders of the other clients, each of which is answered. Returns the directory of their records.
    fn trade(&self, directory: &Path, name: &str) -> PathBuf {
        let gateways = fix_addresses(&self.configuration);
        let sessions = self.configuration.venue().sessions.iter().map(|session| session.comp_id.clone());
        let directory = directory.join(name);
        std::fs::create_dir(&directory).unwrap();
        let files = Files::in_directory(&directory);
        let plan = Plan {
            exchange: self.configuration.fix.comp_id.clone(),
            pace: Pace::Window(8),
            amount: RunLength::Requests(600),
            answer_timeout: PATIENCE,
            files,
            ..Plan::new(gateways, sessions.skip(1).collect(), LocalPlan::default().instruments)
                .with_accounts(&self.configuration)
        };
        let report = load::run(&plan, &self.shutdown, &mut |_| {}).unwrap();
        assert_eq!(report.unanswered, 0, "{report}");
        directory
    }

    fn disputes(&mut self) -> Disputes {
        self.cluster.poll().unwrap();
        self.cluster.board().disputes().cloned().unwrap_or_default()
    }

    /// Makes the engine diverge at an order. While the logger that is asked for its log is frozen, the wrong engine is unknown, and new
    /// orders are refused. Then the dispute is decided. Returns the sequence number of that order.
    fn diverge(&mut self) -> u64 {
        let clock = self.cluster.clock();
        self.client.order("rests");
        self.client.wait_for_report("rests", '0');
        self.cluster.signal(ASKED, Signal::STOP).unwrap();
        self.client.order("DOUBLE_QTY");
        let order = value(&self.client.wait_for_report("DOUBLE_QTY", '0'), 37).parse().unwrap();
        wait::until("a dispute is opened", || self.disputes().open.is_some());
        let refused = self.client.order_until("refused", |answer| answer.contains("|150=8|"));
        assert!(refused.contains("trading is halted: the engines disagree"), "{refused}");
        self.client.cancel("cancel", "rests");
        self.client.wait_for_report("cancel", '4');
        assert!(self.disputes().open.is_some(), "it is undecided still");
        self.cluster.signal(ASKED, Signal::CONT).unwrap();
        wait::until("the dispute is decided", || self.disputes().open.is_none());
        let taken = self.client.order_until("taken", |answer| answer.contains("|150=0|"));
        assert_eq!(value(&taken, 38), "10");
        order
    }

    /// Checks that this engine was found wrong from this order on, has logged it, and is back.
    fn wait_until_back(&mut self, name: &str, order: u64) {
        let engine = self.configuration.node(name).unwrap().clone();
        let disputes = self.disputes();
        let [fenced] = disputes.fenced[..] else { panic!("{disputes:?}") };
        assert_eq!((disputes.number, fenced.number, fenced.engine), (1, 1, engine.id));
        let DivergencePoint::From(first) = fenced.differs else { panic!("{fenced:?}") };
        assert_eq!(first.seq.0, order, "the order at which it diverged");
        self.wait_until_ready(name);
        let log = std::fs::read_to_string(self.configuration.data_of(&engine).join("node.log")).unwrap();
        let line = log.lines().find(|line| line.contains("found wrong: this engine")).unwrap();
        assert!(line.contains("ERROR") && line.contains(&first.to_string()), "{line}");
    }

    /// Waits until this engine is ready, warm or hot.
    fn wait_until_ready(&mut self, name: &str) {
        let (clock, id) = (self.cluster.clock(), self.configuration.node(name).unwrap().id);
        wait::until("it is ready", || {
            self.cluster.poll().unwrap();
            let status = self.cluster.board().status(id).map(|status| &status.detail);
            matches!(status, Some(Detail::Engine { ready: true, .. }))
        });
    }

    /// Waits until this engine is the only hot one.
    fn wait_until_hot(&mut self, name: &str) {
        let clock = self.cluster.clock();
        wait::until("it is the hot one", || {
            [HOT, WARM].into_iter().all(|other| (self.mode(other) == Some(Hot)) == (other == name))
        });
    }

    /// The last reported mode of an engine.
    fn mode(&mut self, name: &str) -> Option<EngineMode> {
        self.cluster.poll().unwrap();
        let id = self.configuration.node(name).unwrap().id;
        match self.cluster.board().status(id)?.detail {
            Detail::Engine { mode, .. } => Some(mode),
            _ => None,
        }
    }
}

#[test]
fn a_warm_engine_that_diverges_is_rebuilt_and_the_reports_to_clients_match_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let mut test = DivergenceTest::start(directory.path(), WARM);
    let before = test.trade(directory.path(), "before");
    let order = test.diverge();
    test.wait_until_back(WARM, order);
    test.wait_until_hot(HOT);
    let after = test.trade(directory.path(), "after");
    let DivergenceTest { mut cluster, configuration, shutdown, .. } = test;
    cluster.wait_until_settled(PATIENCE, &shutdown).unwrap();
    cluster.stop().unwrap();
    let verdict = checker::check(&checker_inputs(&configuration, vec![before, after]), &mut |_| {}).unwrap();
    assert!(verdict.is_clean(), "{verdict}");
    assert!(verdict.counts.acknowledged > 0 && verdict.counts.reports > 0, "nothing was compared: {verdict}");
}

#[test]
fn a_hot_engine_that_diverges_is_replaced_and_trading_continues() {
    let directory = tempfile::tempdir().unwrap();
    let mut test = DivergenceTest::start(directory.path(), HOT);
    test.trade(directory.path(), "before");
    test.wait_until_hot(HOT);
    let order = test.diverge();
    test.wait_until_back(HOT, order);
    test.wait_until_hot(WARM);
    test.trade(directory.path(), "after");
    let DivergenceTest { mut cluster, shutdown, .. } = test;
    cluster.wait_until_settled(PATIENCE, &shutdown).unwrap();
    cluster.stop().unwrap();
}

//! Commands of operators to a cluster: their permissions, their effect, and their record in the log; and the address for a new client.

use crate::support;
use crate::support::Cluster;
use crate::support::client::Client;
use cluster::Role;
use launcher::LocalPlan;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use test_support::wait;

/// Long enough that a slow node on a busy test machine does not count as failed.
const TIMING: &str = "[timing]\nfailover = \"600ms\"\ntakeover = \"400ms\"\nstatus = \"20ms\"\n";

fn lockstep(arguments: &[&str]) -> Output {
    Command::new(support::lockstep()).args(arguments).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// An operator with a key.
pub(crate) struct Operator {
    name: &'static str,
    pub(crate) key: PathBuf,
    /// The operator's entry in the configuration.
    pub(crate) entry: String,
}

impl Operator {
    pub(crate) fn new(name: &'static str, may: &str, directory: &Path) -> Self {
        let key = directory.join(format!("{name}.key"));
        let made = lockstep(&["operator", name, "--key", key.to_str().unwrap()]);
        assert!(made.status.success(), "{made:?}");
        let entry = text(&made.stdout).replace("[\"market\"]", may);
        Self { name, key, entry }
    }

    /// What it sends to the administration API.
    pub(crate) fn token(&self) -> String {
        std::fs::read_to_string(&self.key).unwrap().lines().last().unwrap().to_owned()
    }

    /// Runs a console command for the cluster of this configuration.
    fn run(&self, config: &Path, words: &[&str]) -> Output {
        let (config, key) = (config.to_str().unwrap(), self.key.to_str().unwrap());
        let own = ["--by", self.name, "--why", "a test", "--config", config, "--key", key];
        let patience = ["--patience", "40"];
        let yes = if words[0] == "approve" { &own[..2] } else { &own[..4] };
        lockstep(&[words, yes, &own[4..], &patience, &["--yes"]].concat())
    }

    /// Runs a command that must succeed. Returns its output.
    pub(crate) fn succeeds(&self, config: &Path, words: &[&str]) -> String {
        let done = self.run(config, words);
        assert!(done.status.success(), "{words:?}: {}{}", text(&done.stdout), text(&done.stderr));
        text(&done.stdout)
    }

    /// Runs a command that must fail. Returns its error.
    pub(crate) fn fails(&self, config: &Path, words: &[&str]) -> String {
        let refused = self.run(config, words);
        assert!(!refused.status.success(), "{words:?}: {}", text(&refused.stdout));
        text(&refused.stderr)
    }
}

#[test]
fn operators_with_permission_move_money_halt_trading_and_drain_nodes_and_the_log_names_them() {
    let directory = tempfile::tempdir().unwrap();
    let anna = Operator::new("anna", "[\"market\", \"money\", \"members\", \"nodes\"]", directory.path());
    let cleo = Operator::new("cleo", "[\"money\", \"members\"]", directory.path());
    let ben = Operator::new("ben", "[\"members\", \"nodes\"]", directory.path());
    // All messages of nodes and consoles are also sealed with a key.
    let cluster_key = directory.path().join("cluster.key");
    std::fs::write(&cluster_key, format!("{}\n", "5a".repeat(32))).unwrap();
    std::fs::set_permissions(&cluster_key, std::fs::Permissions::from_mode(0o600)).unwrap();
    // A console is another program: it must work also where the nodes use shared memory.
    let network = format!("[network]\nshared_memory = true\nkey = \"{}\"\n", cluster_key.display());
    let more = format!(
        "{TIMING}\n{network}\n{}\n{}\n{}\n[operators]\ntwo = [\"nodes\"]\n",
        anna.entry, ben.entry, cleo.entry
    );
    let running = Cluster::start(&LocalPlan { gateways: 2, more, ..LocalPlan::default() });
    let config = running.cluster.configuration().path.clone();
    let mut client = Client::log_on(running.fix_addresses()[0]);
    client.order("before");
    client.wait_for_report("before", '0');

    // Money.
    let output = anna.succeeds(&config, &["deposit", "1", "1250.50", "USD"]);
    assert!(output.contains("by \"anna\": \"a test\"") && output.contains("money moved"), "{output}");
    let refused = anna.fails(&config, &["deposit", "99", "1", "USD"]);
    assert!(refused.contains("the exchange rejects it"), "{refused}");
    let refused = ben.fails(&config, &["deposit", "1", "1", "USD"]);
    assert!(refused.contains("\"ben\" may not do that") && refused.contains("\"money\""), "{refused}");
    let refused = ben.fails(&config, &["ledger-rights", "1", "--credit"]);
    assert!(refused.contains("\"ben\" may not do that") && refused.contains("\"money\""), "{refused}");
    anna.succeeds(&config, &["ledger-rights", "1", "--credit"]);
    let path = config.to_str().unwrap();
    let unsigned =
        lockstep(&["deposit", "1", "1", "USD", "--by", "anna", "--why", "a test", "--config", path, "--yes"]);
    assert!(text(&unsigned.stderr).contains("it is not signed"), "{unsigned:?}");

    // A console without the cluster's key is ignored, and cannot read any message.
    let stranger = directory.path().join("stranger.toml");
    std::fs::write(
        &stranger,
        std::fs::read_to_string(&config).unwrap().replace("\nkey = \"/", "\n# key = \"/"),
    )
    .unwrap();
    let status = lockstep(&["status", "--once", "--config", stranger.to_str().unwrap()]);
    assert_eq!(
        text(&status.stdout).matches("no report yet").count(),
        running.cluster.configuration().nodes.len(),
        "{status:?}"
    );

    // An account and its limits take one approval, and an operator who may not set limits opens no account.
    let (extended, file) = (config.with_file_name("extended.toml"), directory.path().join("account"));
    let account =
        "\n[[account]]\nid = 77\nparticipant = 1\nlimits = [{ symbol = \"AMZN\", order_qty = 10 }]\n";
    std::fs::write(&extended, std::fs::read_to_string(&config).unwrap() + account).unwrap();
    let refused = ben.fails(&extended, &["define", "--account", "77"]);
    assert!(refused.contains("is not permitted"), "{refused}");
    anna.succeeds(&extended, &["define", "--account", "77", "--hand-over", file.to_str().unwrap()]);
    for is_repeated in [false, true] {
        let output = cleo.succeeds(&config, &["approve", file.to_str().unwrap()]);
        assert!(output.contains("Done: set the limits"), "{output}");
        assert_eq!(output.contains("was sent before"), is_repeated, "{output}");
    }

    // A limit for an instrument that is not listed opens no account, and a repetition finishes a definition.
    let unlisted = "[[instrument]]\nid = 77\nsymbol = \"NEW\"\nprice_decimals = 2\ntick = 1\nlot = 1\ncurrency = \"USD\"\nchecks = \"risk\"\n\
        [[account]]\nid = 78\nparticipant = 1\nlimits = [{ symbol = \"NEW\", order_qty = 10 }]\n";
    std::fs::write(&extended, std::fs::read_to_string(&config).unwrap() + account + unlisted).unwrap();
    let define = |number| ["define", "--account", number, "--hand-over", file.to_str().unwrap()];
    std::fs::remove_file(&file).unwrap();
    let refused = anna.fails(&extended, &define("78"));
    assert!(refused.contains("define --instrument NEW") && !file.exists(), "{refused}");
    assert!(anna.succeeds(&extended, &define("77")).contains("already done"));
    assert!(cleo.succeeds(&config, &["approve", file.to_str().unwrap()]).contains("Done: set the limits"));

    // A halt, and its end.
    anna.succeeds(&config, &["halt", "AMZN"]);
    client.order("halted");
    client.wait_for_report("halted", '8');
    anna.succeeds(&config, &["phase", "continuous", "AMZN"]);
    client.order("after");
    client.wait_for_report("after", '0');
    anna.succeeds(&config, &["cancel", "--session", "CLIENT1", "--order", "after"]);
    client.wait_for_report("after", '4');

    // Commands about nodes require two operators.
    let refused = anna.fails(&config, &["promote", "engine-2"]);
    assert!(refused.contains("need a second operator"), "{refused}");
    let paper = directory.path().join("promote-engine-2");
    let paper = paper.to_str().unwrap();
    anna.succeeds(&config, &["promote", "engine-2", "--hand-over", paper]);
    let output = ben.succeeds(&config, &["approve", paper]);
    assert!(output.contains("anna wants this") && output.contains("engine-2 has taken over"), "{output}");
    client.order("promoted");
    client.wait_for_report("promoted", '0');

    // A drained sequencer hands over its leadership, a drained gateway its clients.
    let paper = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
    for node in ["sequencer-1", "gateway-1"] {
        let paper = paper(node);
        anna.succeeds(&config, &["drain", node, "--hand-over", &paper]);
        let output = ben.succeeds(&config, &["approve", &paper]);
        assert!(output.contains("can be stopped"), "{output}");
    }
    client.wait_for("|35=5|");
    let mut client = Client::log_on(running.fix_addresses()[1]);
    client.order("elsewhere");
    client.wait_for_report("elsewhere", '0');
    let leads = running.cluster.configuration().nodes_of(Role::Sequencer).nth(1).unwrap().id;
    let mut running = running;
    running.cluster.poll().unwrap();
    assert_eq!(running.cluster.board().leader().unwrap().node, leads);
    running.stop();
}

#[test]
fn the_address_of_the_least_busy_gateway_is_printed() {
    let cluster = Cluster::start(&LocalPlan { gateways: 2, ..LocalPlan::default() });
    let gateways = cluster.fix_addresses();
    let config = cluster.cluster.configuration().path.to_str().unwrap();
    let named = || text(&lockstep(&["gateway", "--config", config]).stdout);
    for busy in [0, 1] {
        let client = Client::log_on(gateways[busy]);
        let other = format!("{}\n", gateways[1 - busy]);
        wait::until("the other gateway to be named", || named() == other);
        drop(client);
    }
    cluster.stop();
}

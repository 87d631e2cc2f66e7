//! The life of a contract on the operators' command line, in a cluster where money needs two operators.

use crate::operators::Operator;
use crate::support::Cluster;
use launcher::LocalPlan;
use serde_json::{Value, json};
use test_support::wait;

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

/// The words that list a contract. `changes` replace the usual options.
fn listing<'a>(symbol: &'a str, changes: &[&'a str]) -> Vec<&'a str> {
    let usual = [
        ["--wait", "0s"],
        ["--currency", "USD"],
        ["--expiry", "7d"],
        ["--description", "Will it rain in Zürich?"],
    ];
    let kept = usual.into_iter().filter(|[flag, _]| !changes.contains(flag)).flatten();
    ["contract", "list", symbol].into_iter().chain(kept).chain(changes.iter().copied()).collect()
}

#[test]
fn one_operator_lists_and_ends_a_contract_and_two_settle_it_after_a_failover() {
    let directory = tempfile::tempdir().unwrap();
    let anna = Operator::new("anna", "[\"market\", \"money\"]", directory.path());
    let ben = Operator::new("ben", "[\"market\"]", directory.path());
    let cleo = Operator::new("cleo", "[\"market\", \"money\"]", directory.path());
    let more = format!(
        "[timing]\nfailover = \"600ms\"\ntakeover = \"400ms\"\n{}\n{}\n{}\n[operators]\ntwo = [\"money\"]\n",
        anna.entry, ben.entry, cleo.entry
    );
    let mut running = Cluster::start(&LocalPlan { sessions: 2, more, ..LocalPlan::default() });
    let config = running.cluster.configuration().path.clone();
    let run = |running: &Cluster, line: &str| {
        running.cluster.console(&line.split(' ').collect::<Vec<_>>()).map_err(|error| format!("{error:#}"))
    };
    let shown = |running: &Cluster, line: &str| {
        run(running, &format!("{line} --json"))
            .map_or(Value::Null, |text| serde_json::from_str(&text).unwrap())
    };

    for bad in [
        ["--currency", "XYZ"],
        ["--expiry", "2020-01-01T00:00:00Z"],
        ["--expiry", "now"],
        ["--cap", "0.015"],
        ["--tick", "0"],
        ["--tick", "0.0000001"],
        ["--lot", "-1"],
        ["--description", " "],
        ["--wait", "31d"],
        ["--start", "8d"],
        ["--category", "two\nlines"],
        ["--taker-fee-ppm", "-1"],
    ] {
        assert_has(&ben.fails(&config, &listing("RAIN", &bad)), bad[0]);
    }
    assert_has(&ben.fails(&config, &listing("AMZN", &[])), "the instrument AMZN has it");
    let listed = ben.succeeds(&config, &listing("RAIN", &[]));
    assert_has(&listed, "Done: list the contract RAIN, which pays up to 1.00 USD");
    assert_has(&ben.fails(&config, &listing("RAIN", &[])), "the symbol is in use");

    // Fees need two operators. The longest description must fit into one instruction with both signatures.
    let (file, long) = (directory.path().join("listing"), "é".repeat(250));
    let (file, costly) = (file.to_str().unwrap(), ["--taker-fee-ppm", "100", "--description", &long]);
    assert_has(&ben.fails(&config, &listing("SNOW", &costly)), "\"money\"");
    anna.succeeds(&config, &listing("SNOW", &[&costly[..], &["--hand-over", file]].concat()));
    assert_has(&cleo.succeeds(&config, &["approve", file]), "Done: list the contract SNOW");

    run(&running, "order buy RAIN 10 0.60 --session CLIENT1").unwrap();
    assert_has(&run(&running, "order sell RAIN 10 --session CLIENT2").unwrap(), "status=filled");
    let too_much = run(&running, "order sell RAIN 11 0.70 --reduce-only --session CLIENT1").unwrap_err();
    assert_has(&too_much, "the quantity exceeds the position");
    run(&running, "order sell RAIN 10 0.70 --reduce-only --session CLIENT1").unwrap();
    ben.succeeds(&config, &["halt", "RAIN"]);
    assert_has(
        &run(&running, "order buy RAIN 1 0.50 --session CLIENT1").unwrap_err(),
        "the contract is halted",
    );
    ben.succeeds(&config, &["phase", "continuous", "RAIN"]);
    assert_has(&ben.succeeds(&config, &["cancel", "--symbol", "RAIN"]), "orders of RAIN: 1 cancelled");
    wait::until("the loggers have the trade", || {
        shown(&running, "contract show RAIN")["contracts"][0]["pool"] == "10.000000"
    });
    assert_has(&run(&running, "trial-balance --csv").unwrap(), "USD,contract pools,1,0.000000,10.000000,");
    assert_has(&run(&running, "balance 2").unwrap(), "-10 at 0.60");

    let settle = |price| vec!["contract", "settle", "RAIN", "--price", price];
    let settle_by_two = |price, name: &str| {
        let file = directory.path().join(name).to_str().unwrap().to_owned();
        anna.succeeds(&config, &[&settle(price)[..], &["--hand-over", &file]].concat());
        file
    };
    assert_has(&cleo.fails(&config, &["approve", &settle_by_two("1", "early")]), "the contract still trades");
    assert_has(&ben.succeeds(&config, &["contract", "end", "RAIN"]), "end trading in RAIN for good");
    assert_has(&ben.fails(&config, &["contract", "end", "RAIN", "--at", "1h"]), "cannot trade again");
    assert_has(&anna.fails(&config, &settle("1.01")), "--price must be from 0 to the cap, 1.00");
    assert_has(&ben.fails(&config, &settle("0.75")), "\"money\"");
    assert_has(&anna.fails(&config, &settle("0.75")), "second operator");

    let proposal = settle_by_two("0.75", "settlement");
    let is_hot = |line: &&str| line.starts_with("engine-") && line.contains(" hot,");
    let mut hot = None;
    wait::until("an engine is hot", || {
        let status = run(&running, "status --once").unwrap_or_default();
        hot = status.lines().find(is_hot).and_then(|line| line.split(' ').next()).map(str::to_owned);
        hot.is_some()
    });
    running.cluster.kill(&hot.unwrap()).unwrap();
    let approved = cleo.succeeds(&config, &["approve", &proposal]);
    for part in ["RAIN: Will it rain in Zürich?", "0.75 to a long position", "Done: settle RAIN at 0.75"] {
        assert_has(&approved, part);
    }
    cleo.succeeds(&config, &["approve", &settle_by_two("0.75", "repetition")]);
    assert_has(&cleo.fails(&config, &["approve", &settle_by_two("1", "other")]), "another final price");

    let settled = || shown(&running, "contract show --state settled")["contracts"].clone();
    wait::until("the loggers have the settlement", || !settled()[0].is_null());
    let found = settled();
    assert_eq!(
        json!([found[0]["final_price"], found[0]["pool"], found[1]]),
        json!(["0.75", "0.000000", null])
    );
    assert!(!run(&running, "trial-balance").unwrap().contains("pools"));
    let configuration = running.cluster.configuration();
    let log =
        configuration.data_of(configuration.nodes_of(cluster::Role::Logger).next().unwrap()).join("log");
    for (account, expected) in [
        (
            1,
            json!([
                ["-6.000000", ["trade 1: bought 10 RAIN at 0.60"]],
                ["7.500000", ["settlement of 10 RAIN at 0.75"]]
            ]),
        ),
        (
            2,
            json!([
                ["-4.000000", ["trade 1: sold 10 RAIN at 0.60"]],
                ["2.500000", ["settlement of -10 RAIN at 0.75"]]
            ]),
        ),
    ] {
        let statement = shown(&running, &format!("statement {account} USD {}", log.display()));
        let postings = statement["postings"].as_array().unwrap().iter().skip(1);
        assert_eq!(
            postings.map(|posting| json!([posting["amount"], posting["causes"]])).collect::<Value>(),
            expected
        );
    }
    running.stop();
}

#[test]
fn files_of_questions_and_results_take_one_approval_and_execute_whole_or_not_at_all() {
    let directory = tempfile::tempdir().unwrap();
    let [anna, ben] =
        ["anna", "ben"].map(|name| Operator::new(name, "[\"market\", \"money\"]", directory.path()));
    let more = format!("{}\n{}\n[operators]\ntwo = [\"money\"]\n", anna.entry, ben.entry);
    let running = Cluster::start(&LocalPlan { more, ..LocalPlan::of(launcher::Shape::Development) });
    let config = running.cluster.configuration().path.clone();
    let file = |name: &str, text: &str| {
        let path = directory.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let states = || {
        let shown: Value =
            serde_json::from_str(&running.cluster.console(&["contract", "show", "--json"]).unwrap()).unwrap();
        shown["contracts"].as_array().unwrap().iter().map(|it| it["state"].clone()).collect::<Value>()
    };
    let list = |file| ["contract", "list", "--currency", "USD", "--expiry", "7d", "--file", file];
    let wrong = file("wrong.csv", "symbol,description,expiry\nA,Rain?,\nB,Snow?,soon\n");
    assert_has(&anna.fails(&config, &list(&wrong)), "line 3: expiry");
    let twice = file("twice.csv", "symbol,description\nA,Rain?\nA,Snow?\n");
    assert_has(&anna.fails(&config, &list(&twice)), "A: the symbol is in use");
    // As a spreadsheet saves it.
    let questions = file(
        "good.csv",
        "\u{feff}Symbol,Description,Rules\r\nA,\"Rain, or hail?\",\"Two\r\nlines\"\r\nB,Snow?,\r\n,,\r\n",
    );
    anna.succeeds(&config, &list(&questions));

    anna.succeeds(&config, &["contract", "end", "A"]);
    let results = file("results.csv", "symbol,price\nA,1\nB,0\n");
    let proposed = |name: &str| {
        let proposal = directory.path().join(name).to_str().unwrap().to_owned();
        anna.succeeds(&config, &["contract", "settle", "--file", &results, "--hand-over", &proposal]);
        proposal
    };
    assert_has(&anna.fails(&config, &["contract", "settle", "--file", &results]), "second operator");
    assert_has(&ben.fails(&config, &["approve", &proposed("early")]), "B: the contract still trades");
    anna.succeeds(&config, &["contract", "end", "B"]);
    wait::until("both have ended", || states() == json!(["ended", "ended"]));
    let approved = ben.succeeds(&config, &["approve", &proposed("in time")]);
    for part in ["A: Rain, or hail?", "settle B at 0.00", "It pays after 3600 s"] {
        assert_has(&approved, part);
    }
    ben.succeeds(&config, &["contract", "stop", "B"]);
    wait::until("one result waits", || states() == json!(["announced", "ended"]));
    running.stop();
}

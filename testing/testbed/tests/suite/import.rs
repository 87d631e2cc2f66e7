//! `lockstep import`, and what balances, histories, statements and the trial balance say by value date afterwards.

use crate::support::wallet::{self, WalletKey, dollars, position, terms};
use crate::support::{Cluster, lockstep};
use launcher::LocalPlan;
use serde_json::{Value, json};
use std::process::Command;
use test_support::wait;

const ACCOUNTS: &str =
    "account,currency,min_balance\nequity,USD,-1000\nusers:ann,,\nusers:a-name-longer-than-its-key,,\n";
const HEADER: &str =
    "transaction_id,value_date,from_account,to_account,amount,currency,code,reference,metadata\n";
/// Ann can pay in March only because of the row after it.
const HISTORY: &str = "an-id-that-is-longer-than-its-key,2025-03-15,users:ann,users:a-name-longer-than-its-key,30,USD,7,inv 1,\"{\"\"a\"\":\"\"b\"\"}\"
february,2025-02-10,equity,users:ann,100,USD,,,
april,2025-03-31T23:30:00-05:00,users:ann,equity,5,USD,,,
";
const END_OF_MARCH: &str = "basis=value_date&at=2025-03-31T23:59:59.999Z";
const MARCH: &str = "--by-value-date --from 2025-03-01 --before 2025-04-01";

struct Books {
    cluster: Cluster,
    keys: [WalletKey; 2],
}

impl Books {
    fn console(&self, line: &str) -> String {
        self.cluster.cluster.console(&line.split(' ').collect::<Vec<_>>()).unwrap()
    }

    fn grant(&self, rights: &str) {
        self.console(&format!("ledger-rights 2 {rights} --by anna --why test --yes"));
    }

    /// Imports the accounts and these transfers. Returns whether that succeeded, and all that it printed.
    fn import(&self, rows: &str) -> (bool, String) {
        self.import_file(&format!("{HEADER}{rows}"))
    }

    fn import_file(&self, transfers: &str) -> (bool, String) {
        let (directory, client) = (self.cluster.directory.path(), &self.keys[0].client);
        std::fs::write(directory.join("accounts.csv"), ACCOUNTS).unwrap();
        std::fs::write(directory.join("transfers.csv"), transfers).unwrap();
        let output = Command::new(lockstep())
            .current_dir(directory)
            .args(["import", "--accounts", "accounts.csv", "--transfers", "transfers.csv"])
            .envs([("API", format!("http://{}", client.address)), ("TOKEN", client.token.clone().unwrap())])
            .output()
            .unwrap();
        (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn assert_rejects(&self, rows: &str, causes: &[&str]) {
        let (is_done, said) = self.import(rows);
        assert!(
            !is_done && said.contains("nothing was sent") && causes.iter().all(|cause| said.contains(cause)),
            "{said}"
        );
    }

    /// Ann's total balance, at the second web node.
    fn ann(&self, query: &str) -> i64 {
        let account = self.keys[1].read(&format!("/accounts/users:ann?consistent=true&{query}"));
        account["balances"]
            .get(0)
            .map_or(0, |balance| dollars(&balance["available"]) + dollars(&balance["withheld"]))
    }

    fn pay_in_march(&self, path: &str, id: &str, amount: i64) {
        let mut body = terms(id, "users:ann", "equity", amount);
        body["value_date"] = "2025-03-20".into();
        self.keys[0].write(path, &body);
    }
}

fn nothing_is_sent_if_a_row_would_be_rejected(books: &Books) {
    books.assert_rejects(HISTORY, &["lockstep ledger-rights 2 --value-dates"]);
    books.grant("--value-dates");
    books.assert_rejects(HISTORY, &["accounts, line 2: a negative min_balance"]);
    books.grant("--value-dates --credit");
    books.keys[0].write("/accounts", &json!({ "account": "other", "transaction_id": "used" }));
    let wrong = "typo,2025-05-01,equity,users:anne,1,USD,,,\nearly,2025-01-01,users:ann,equity,1,USD,,,\n\
        april,2025-06-01,equity,other,1,USD,,,\nused,2025-06-01,equity,other,1,USD,,,\nforeign,2025-06-01,equity,1,1,USD,,,\n";
    books.assert_rejects(
        &format!("{HISTORY}{wrong}"),
        &[
            "line 5: there is no account \"users:anne\"",
            "line 6: on 2025-01-01T00:00:00Z, \"users:ann\" would have -1.000000 USD",
            "line 7: line 4 has the id \"april\" too",
            "line 8: the id \"used\" was used by a different request",
            "line 9: the account \"1\" belongs to another participant",
        ],
    );
    assert_eq!(["/accounts/equity", "/transfers/typo"].map(|path| books.keys[0].get(path).status), [404; 2]);
}

fn an_interrupted_import_continues(books: &Books) {
    let first_two: Vec<_> = HISTORY.split_inclusive('\n').take(2).collect();
    for (rows, summary) in [
        (first_two.concat().as_str(), "3 accounts, 1 limits, 2 transfers; 0 transfers"),
        (HISTORY, "0 accounts, 0 limits, 1 transfers; 2 transfers"),
    ] {
        let (is_done, said) = books.import(rows);
        assert!(is_done && said.contains(summary) && said.contains("all 3 balances agree"), "{said}");
    }
    let respelt = "FEBRUARY,2025-02-10,equity,users:ann,100,USD,,,\n";
    books.assert_rejects(
        respelt,
        &["\"equity\", with -195.000000 USD where the files sum to -100.000000", "--add-to-balances"],
    );
    books.assert_rejects(&HISTORY.replace("2025-02-10", "2025-02-11"), &["line 3: the id \"february\""]);
    assert_eq!(
        [END_OF_MARCH, "at=2025-03-31", "basis=value_date&at=2025-02-09", ""].map(|query| books.ann(query)),
        [70, 0, 0, 65]
    );
    let sums = books.keys[1].read(&format!("/sums?prefix=users:&{END_OF_MARCH}"));
    assert_eq!(sums["sums"], json!([{ "currency": "USD", "balance": "100.000000", "accounts": 2 }]));
}

fn only_a_named_sender_changes_a_closed_month(books: &Books) {
    let signed = position(&books.keys[1].get("/accounts/users:ann?consistent=true"));
    let report = books.console(&format!("trial-balance {MARCH} --csv --seq {signed}"));
    assert!(report.contains("\r\nUSD,users:*,100.000000,30.000000,30.000000,100.000000,2,"), "{report}");
    assert!(
        report.contains(&format!(",value_date,2025-03-01T00:00:00Z,2025-04-01T00:00:00Z,{signed}\r\n")),
        "{report}"
    );

    books.pay_in_march("/holds", "held", 4);
    let legs = json!([{ "account": "equity", "amount": "2" }, { "account": "users:ann", "amount": "-2" }]);
    books.keys[0].write(
        "/transfers",
        &json!({ "transaction_id": "legs", "currency": "USD", "legs": legs, "value_date": "2025-03-01" }),
    );
    books.grant("--revoke value-dates");
    books.keys[0].write("/balance_transfer", &terms("unnamed", "users:ann", "equity", 10));
    assert_eq!(books.ann(END_OF_MARCH), 68);
    books.keys[0].write("/holds/held/post", &json!({ "amount": "3" }));
    books.grant("--value-dates");
    assert_eq!(
        [books.ann(END_OF_MARCH), books.ann(&format!("{END_OF_MARCH}&seq={signed}")), books.ann("")],
        [65, 70, 50]
    );

    assert_eq!(books.console(&format!("trial-balance {MARCH} --csv --seq {signed}")), report);
    let now = position(&books.keys[1].get("/accounts/users:ann?consistent=true"));
    let report: Value =
        serde_json::from_str(&books.console(&format!("trial-balance {MARCH} --json --seq {now}"))).unwrap();
    let late =
        report["late_postings"].as_array().unwrap().iter().filter(|late| late["account"] == "users:ann");
    assert_eq!(
        late.map(|late| late["transaction_id"].clone()).collect::<Value>(),
        json!(["held", "legs", "an-id-that-is-longer-than-its-key"])
    );
    assert!(
        report["period"]
            .as_array()
            .unwrap()
            .iter()
            .any(|row| row["group"] == "users:*" && row["closing"] == "95.000000"),
        "{report}"
    );
}

fn the_history_and_the_statement_agree(books: &Books) {
    let amounts = |postings: &[Value]| -> Vec<_> {
        postings.iter().map(|it| [dollars(&it["amount"]), dollars(&it["balance"])]).collect()
    };
    let (path, march) =
        ("/accounts/users:ann/history?basis=value_date&limit=2", [[-2, 98], [-30, 68], [-3, 65]]);
    let mut history = books.keys[1].all_pages(
        &format!("{path}&startTime=2025-03-01&endTime=2025-04-01"),
        "postings",
        "before",
    );
    history.reverse();
    assert_eq!(amounts(&history), march);
    assert_eq!(amounts(&books.keys[1].all_pages(path, "postings", "before")[..1]), [[-10, 50]]);

    let configuration = books.cluster.cluster.configuration();
    let log = configuration.data_of(configuration.node("logger-1").unwrap()).join("log");
    let period = "--by-value-date --from 2025-03-01T00:00:00Z --before 2025-04-01T00:00:00Z --json";
    let statement: Value =
        serde_json::from_str(&books.console(&format!("statement users:ann USD {} {period}", log.display())))
            .unwrap();
    assert_eq!(amounts(statement["postings"].as_array().unwrap()), march);
    assert_eq!(["opening", "closing"].map(|end| dollars(&statement[end]["balance"])), [100, 65]);
    assert_eq!(statement["postings"][0]["late"], true);
}

fn the_dates_outlast_a_restart_and_lost_files(books: &mut Books) {
    let cluster = &mut books.cluster.cluster;
    let node = cluster.configuration().node("web-2").unwrap().clone();
    let data = cluster.configuration().data_of(&node);
    for loses_files in [false, true] {
        books.cluster.cluster.stop_node("web-2").unwrap();
        if loses_files {
            std::fs::remove_dir_all(data.join("history")).unwrap();
        }
        books.cluster.cluster.start_node(&node).unwrap();
        wait::until("the node has the account", || books.keys[1].get("/accounts/users:ann").status == 200);
        assert_eq!(books.ann(END_OF_MARCH), 65);
    }
    books.pay_in_march("/balance_transfer", "after-restart", 1);
    assert_eq!(books.ann(END_OF_MARCH), 64);
}

fn legs_reversals_and_the_closing_are_checked_before_anything_is_sent(books: &Books) {
    books.console("books close --before 2025-05-01 --by anna --why april --yes");
    let header = "transaction_id,value_date,from_account,to_account,amount,currency,hold,reverses\n";
    let rows = "closed,2025-04-30,equity,users:ann,1,USD,,\nhalf,2025-05-01,users:ann,equity,50,USD,,february\n\
        early,2025-05-02,users:ann,equity,1,USD,,later\nlater,2025-05-03,equity,users:ann,1,USD,,\n\
        held,2025-05-04,users:ann,equity,999,USD,yes,\nlost,2025-05-05,users:ann,equity,1,USD,,nothing\n";
    let (is_done, said) = books.import_file(&format!("{header}{rows}"));
    for cause in [
        "line 2: the books are closed",
        "line 3: it does not move back exactly what \"february\"",
        "line 4: it comes before \"later\"",
        "line 6: the id \"held\" was used by a different request",
        "line 7: it reverses \"nothing\", which is no completed transfer",
    ] {
        assert!(!is_done && said.contains(cause), "{cause}: {said}");
    }
}

#[test]
fn imported_history_has_its_dates_in_every_answer() {
    let plan = LocalPlan { sequencers: 1, engines: 1, loggers: 1, supervisors: 1, ..LocalPlan::default() };
    let (cluster, keys) = wallet::start(plan);
    let mut books = Books { cluster, keys };
    nothing_is_sent_if_a_row_would_be_rejected(&books);
    an_interrupted_import_continues(&books);
    only_a_named_sender_changes_a_closed_month(&books);
    the_history_and_the_statement_agree(&books);
    the_dates_outlast_a_restart_and_lost_files(&mut books);
    legs_reversals_and_the_closing_are_checked_before_anything_is_sent(&books);
    books.cluster.stop();
}

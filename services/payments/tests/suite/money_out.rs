//! Money that leaves, with real processes: pay-outs, disputes, debts, commissions and identity checks.

use crate::support;
use crate::support::world::{World, amount, json_of, pause};
use payments::money::Amount;
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt;
use test_support::wait::Deadline;

fn pay_out(id: &str, cents: &str, destination: &str) -> String {
    json!({"pay_out_id": id, "account": "alice", "amount": cents, "currency": "EUR", "destination": destination})
        .to_string()
}

/// The wallet has the money a moment before the database has the debt.
async fn wait_for_debt(world: &World, line: &str) {
    let deadline = Deadline::start();
    while deadline.is_ahead() {
        if world.output(&["debtors"]).contains(line) {
            return;
        }
        pause().await;
    }
    panic!("{line:?} is not listed: {}", world.log());
}

#[tokio::test]
async fn a_pay_out_ends_as_the_bank_decides_and_the_wallet_follows() {
    let world = World::start(&[], "[pay_out]\nafter = \"0d\"\n").await;
    world.open_accounts(&["alice"]).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;

    let ask = async |body: &str| {
        let answer = world.ask("POST", "/v1/pay-outs", body).await;
        (answer.status, json_of(&answer))
    };
    let body = pay_out("p-1", "30.00", "ba_1");
    assert_eq!(ask(&body).await.0, 201);
    assert_eq!(ask(&body).await.0, 200);
    assert_eq!(ask(&body.replace("30.00", "30.01")).await.1["code"], "payOutExists");
    for (destination, field) in
        [("DE89 3704 0044 0532 0130 00", "destination"), ("12345678", "destination"), ("ba 1", "destination")]
    {
        let (status, problem) = ask(&pay_out("p-x", "1.00", destination)).await;
        assert_eq!((status, &problem["field"]), (400, &json!(field)), "{problem}");
    }
    let card = ask(&pay_out("p-x", "1.00", "4242424242424242")).await;
    assert_eq!((card.0, &card.1["code"]), (422, &json!("cardNumber")));
    assert_eq!(world.ask("GET", "/v1/pay-outs/p-x", "").await.status, 404);
    // Four digits alone also occur in times, ports and ids.
    assert!(!world.log().replace(' ', "").contains("DE8937040044"), "{}", world.log());

    for (id, destination, status) in
        [("p-2", "ba_refused", "FAILED"), ("p-3", "ba_failed", "FAILED"), ("p-4", "ba_returned", "RETURNED")]
    {
        assert_eq!(ask(&pay_out(id, "10.00", destination)).await.0, 201);
        let ended = world.wait_for(&format!("/v1/pay-outs/{id}"), "pay_out_status", status).await;
        assert!(ended["reason"].is_string(), "{ended}");
    }
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "PAID").await;
    world.wait_for_balance("alice", "70").await;
    assert_eq!(ask(&pay_out("p-5", "70.01", "ba_1")).await.0, 201);
    let refused = world.wait_for("/v1/pay-outs/p-5", "pay_out_status", "REFUSED").await;
    assert!(refused["reason"].as_str().unwrap().contains("insufficientFunds"), "{refused}");
    let story = world.output(&["show", "p-1"]);
    assert!(story.contains("PAID") && story.contains("pay out to ba_1"), "{story}");

    // The provider's file names each movement that the ledger has.
    let url = format!("http://{}/settlement.csv", world.sandbox);
    let file = world.http.send("GET", &url, &[], String::new()).await.unwrap().body;
    std::fs::write(world.directory.path().join("settlement.csv"), &file).unwrap();
    let found = world.output(&["reconcile", "--config", "payments.toml", "settlement.csv"]);
    assert!(found.contains("0 to look at"), "{found}\n{}", String::from_utf8_lossy(&file));
}

#[tokio::test]
async fn money_from_buyers_leaves_only_after_some_time() {
    let world = World::start(&[], "[pay_out]\nafter = \"7d\"\nheld_above = \"1000\"\n").await;
    world.open_accounts(&["alice", "bob"]).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    // Money of other origin can leave at once.
    let transfer = json!({"from_account": "payments-bank", "to_account": "alice", "amount": "20.00", "currency": "EUR", "transaction_id": "t-1"});
    let url = format!("http://{}/v1/wallet/balance_transfer", world.sandbox);
    assert_eq!(world.http.send("POST", &url, &[], transfer.to_string()).await.unwrap().status, 200);
    for (id, cents, status) in
        [("p-1", "20.01", "REFUSED"), ("p-2", "20.00", "PAID"), ("p-3", "0.01", "REFUSED")]
    {
        assert_eq!(world.ask("POST", "/v1/pay-outs", &pay_out(id, cents, "ba_1")).await.status, 201);
        let ended = world.wait_for(&format!("/v1/pay-outs/{id}"), "pay_out_status", status).await;
        let reason = ended["reason"].as_str().unwrap_or_default();
        assert!(status == "PAID" || reason.contains("less than 7 days ago"), "{ended}");
    }
}

#[tokio::test]
async fn by_default_card_money_cannot_be_passed_on_during_its_waiting_time() {
    let world = World::start(&[], "[pay_out]\nafter = \"7d\"\n").await;
    world.open_accounts(&["alice"]).await;
    world.sell("c-1", "alice", "100.00", Value::Null).await;
    assert_eq!(
        [world.balance("alice").await, world.balance("payments-held").await],
        ["0", "100"].map(amount)
    );
}

#[tokio::test]
async fn money_above_a_limit_is_held_back_for_some_time() {
    let world = World::start(&[], "[pay_out]\nafter = \"25s\"\nheld_above = \"30\"\n").await;
    world.open_accounts(&["alice"]).await;
    world.sell("c-1", "alice", "20.00", Value::Null).await;
    world.sell("c-2", "alice", "100.00", Value::Null).await;
    assert_eq!(
        [world.balance("alice").await, world.balance("payments-held").await],
        ["30", "90"].map(amount)
    );
    let order = world.get("/v1/payments/c-2-0").await;
    assert!(order["held_amount"] == "90.00" && order["held_until"].is_string(), "{order}");
    assert_eq!(world.get("/v1/payments/c-1-0").await["held_until"], Value::Null);

    // Refunds take from it first.
    let refund = json!({"refund_id": "r-1", "amount": "15.00"}).to_string();
    assert_eq!(world.ask("POST", "/v1/payments/c-2-0/refunds", &refund).await.status, 201);
    world.wait_for_balance("payments-held", "75").await;
    assert_eq!(world.balance("alice").await, amount("30"));

    world.wait_for_balance("payments-held", "0").await;
    assert_eq!(world.balance("alice").await, amount("105"));
    assert_eq!(world.get("/v1/payments/c-2-0").await["held_amount"], "0.00");
    // The provider has kept its fees.
    world.dashboard("balance", "amount=1000&currency=eur").await;
    assert_eq!(world.ask("POST", "/v1/pay-outs", &pay_out("p-1", "105.00", "ba_1")).await.status, 201);
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "PAID").await;
    let compared = world.output(&["compare"]);
    assert!(compared.contains("0 differences"), "{compared}");
}

#[tokio::test]
async fn a_seller_pays_for_a_dispute_and_has_the_money_back_if_it_is_won() {
    let world = World::start(&[], "[pay_out]\nafter = \"0d\"\n").await;
    world.open_accounts(&["alice"]).await;
    world.sell("c-1", "alice", "10.00", Value::Null).await;
    world.sell("c-2", "alice", "8.00", Value::Null).await;

    // 10.00 and a fee of 15.00: the seller lacks 7.00.
    world.decide(&world.payment_of("c-1"), "open").await;
    world.wait_for_balance("payments-debts", "-7").await;
    assert_eq!(world.balance("alice").await, Amount::ZERO);
    let open = world.output(&["disputes"]);
    assert!(open.contains("EVIDENCE_DUE, evidence until") && open.contains("10.00 EUR of c-1"), "{open}");
    let id = open
        .split_whitespace()
        .find(|word| word.starts_with("dp_"))
        .unwrap()
        .trim_end_matches(':')
        .to_owned();
    wait_for_debt(&world, "alice owes 7.00 EUR for 0 days").await;
    let account = world.get("/v1/accounts/alice").await;
    assert_eq!(
        (&account["may_be_paid_out"], &account["debts"][0]["amount"]),
        (&json!(false), &json!("7.00"))
    );
    let refused = json_of(&world.ask("POST", "/v1/pay-outs", &pay_out("p-1", "1.00", "ba_1")).await);
    assert_eq!(refused["code"], "notPayable");
    let refund = json!({"refund_id": "r-1"}).to_string();
    assert_eq!(json_of(&world.ask("POST", "/v1/payments/c-1-0/refunds", &refund).await)["code"], "disputed");

    // What the seller receives pays the debt first.
    world.sell("c-3", "alice", "9.50", Value::Null).await;
    world.wait_for_balance("payments-debts", "0").await;
    world.wait_for_balance("alice", "2.50").await;
    assert_eq!(world.output(&["debtors"]), "");

    world.decide(&id, "won").await;
    // The provider keeps its fee.
    world.wait_for_balance("alice", "12.50").await;
    world.wait_for(&format!("/v1/disputes/{id}"), "dispute_status", "WON").await;
    assert_eq!(world.balance("payments-fees").await, amount("15"));
    assert_eq!(world.balance("clearing-sandbox").await, amount("-27.50"));
    world.sell("c-4", "alice", "15.00", Value::Null).await;

    // A lost one stays with the seller.
    world.decide(&world.payment_of("c-3"), "open").await;
    world.wait_for_balance("alice", "3").await;
    let open = world.output(&["disputes"]);
    let id = open.split_whitespace().find(|word| word.starts_with("dp_")).unwrap().trim_end_matches(':');
    world.decide(id, "lost").await;
    world.wait_for(&format!("/v1/disputes/{id}"), "dispute_status", "LOST").await;
    assert_eq!(world.balance("alice").await, amount("3"));

    let url = format!("http://{}/settlement.csv", world.sandbox);
    let file = world.http.send("GET", &url, &[], String::new()).await.unwrap().body;
    std::fs::write(world.directory.path().join("settlement.csv"), &file).unwrap();
    let found = world.output(&["reconcile", "--config", "payments.toml", "settlement.csv"]);
    assert!(found.contains("0 to look at"), "{found}\n{}", String::from_utf8_lossy(&file));
}

#[test]
fn a_postgresql_server_takes_the_same_steps() {
    // Outside of the runtime, since the client of PostgreSQL has one of its own.
    let Some(server) = support::Server::start() else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let settings = "[pay_out]\nafter = \"1h\"\nheld_above = \"1000\"\n[verification]\nunverified = \"0\"\nbasic = \"0\"\n";
        let world = World::start_on(&server.address(), &[], settings).await;
        world.open_accounts(&["alice"]).await;
        let verified =
            world.output(&["verify", "alice", "--level", "full", "--by", "anna", "--why", "passport seen"]);
        assert!(verified.contains("lockstep account 0 open --by \"anna\""), "{verified}");
        world.sell("c-1", "alice", "10.00", Value::Null).await;
        assert_eq!(world.ask("POST", "/v1/pay-outs", &pay_out("p-1", "10.00", "ba_1")).await.status, 201);
        world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "REFUSED").await;
        world.decide(&world.payment_of("c-1"), "open").await;
        world.wait_for_balance("payments-debts", "-15").await;
        wait_for_debt(&world, "alice owes 15.00 EUR").await;
        world.sell("c-2", "alice", "20.00", Value::Null).await;
        world.wait_for_balance("alice", "5").await;
        assert_eq!(world.output(&["list", "--stopped"]), "");
        assert!(world.output(&["disputes"]).contains("EVIDENCE_DUE"));
        assert!(world.output(&["show", "p-1"]).contains("less than an hour ago"));
    });
}

#[tokio::test]
async fn a_marketplace_gets_its_share_and_returns_it_with_refunds() {
    let world = World::start(&[], "[commission]\naccount = \"market\"\nshare = \"2.5%\"\n").await;
    world.open_accounts(&["alice", "market"]).await;
    world.sell("c-1", "alice", "10.10", Value::Null).await;
    assert_eq!(
        (world.balance("alice").await, world.balance("market").await),
        (amount("9.85"), amount("0.25"))
    );
    world.sell("c-2", "alice", "10.00", json!({"commission": "10%"})).await;
    assert_eq!(
        (world.balance("alice").await, world.balance("market").await),
        (amount("18.85"), amount("1.25"))
    );
    for (id, part) in [("r-1", json!("5.05")), ("r-2", Value::Null)] {
        let refund = json!({"refund_id": id, "amount": part}).to_string();
        assert_eq!(world.ask("POST", "/v1/payments/c-1-0/refunds", &refund).await.status, 201);
    }
    world.wait_for_balance("market", "1").await;
    world.wait_for_balance("alice", "9").await;
    assert_eq!(world.balance("clearing-sandbox").await, amount("-10"));
}

#[tokio::test]
async fn an_account_may_do_what_its_level_allows() {
    let settings = "[pay_out]\nafter = \"0d\"\n[verification]\nunverified = \"50\"\nbasic = \"100\"\n\
                    [operator]\ncommand = \"./lockstep\"\nconfig = \"cluster.toml\"\n";
    let world = World::start(&[], settings).await;
    world.open_accounts(&["alice"]).await;
    let payment = |id: &str, price: &str| {
        let order = json!({"payment_order_id": format!("{id}-0"), "seller_account": "alice", "amount": price, "currency": "EUR"});
        json!({"checkout_id": id, "payment_orders": [order]}).to_string()
    };
    world.sell("c-1", "alice", "50.00", Value::Null).await;
    let refused = json_of(&world.ask("POST", "/v1/payments", &payment("c-2", "0.01")).await);
    assert_eq!(
        (&refused["code"], &refused["field"]),
        (&json!("notVerified"), &json!("seller_account")),
        "{refused}"
    );
    let refused = json_of(&world.ask("POST", "/v1/pay-outs", &pay_out("p-1", "1.00", "ba_1")).await);
    assert_eq!(refused["code"], "notPayable", "{refused}");

    // The exchange's console records what it is asked for, or refuses.
    let console = world.directory.path().join("lockstep");
    let script = "#!/bin/sh\nif [ -e refuse ]; then echo 'operator anna is not known' >&2; exit 1; fi\necho \"$*\" >> commands\n";
    std::fs::write(&console, script).unwrap();
    std::fs::set_permissions(&console, std::fs::Permissions::from_mode(0o755)).unwrap();
    let verify = |level: &str, why: &str| {
        world.run(&["verify", "alice", "--level", level, "--by", "anna", "--why", why, "--participant", "7"])
    };
    std::fs::write(world.directory.path().join("refuse"), "").unwrap();
    let refused = verify("full", "passport seen");
    assert!(
        !refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("anna is not known")
    );
    assert_eq!(world.get("/v1/accounts/alice").await["level"], "unverified");
    std::fs::remove_file(world.directory.path().join("refuse")).unwrap();
    assert!(!verify("full", "a reason that is too long for the log").status.success());
    assert!(verify("full", "passport seen").status.success());
    let commands = std::fs::read_to_string(world.directory.path().join("commands")).unwrap();
    let commands: Vec<&str> = commands.lines().collect();
    assert!(commands[0].starts_with("account 0 open --config "), "{commands:?}");
    assert!(commands[0].ends_with("--yes --by anna --why passport seen"), "{commands:?}");
    assert!(commands[1].starts_with("participant 7 verified --config "), "{commands:?}");

    assert_eq!(world.ask("POST", "/v1/payments", &payment("c-3", "900.00")).await.status, 201);
    assert_eq!(world.ask("POST", "/v1/pay-outs", &pay_out("p-1", "1.00", "ba_1")).await.status, 201);
    world.wait_for("/v1/pay-outs/p-1", "pay_out_status", "PAID").await;
    assert!(verify("rejected", "forged passport").status.success());
    let refused = json_of(&world.ask("POST", "/v1/payments", &payment("c-4", "0.01")).await);
    assert!(refused["detail"].as_str().unwrap().contains("forged passport"), "{refused}");
}

#[tokio::test]
async fn every_cent_is_paid_out_once_after_kills_losses_and_a_restored_backup() {
    const PAY_OUTS: usize = 20;
    let settings = "[pay_out]\nafter = \"0d\"\n";
    let mut world = World::start(&["--lose", "4", "--repeat", "4", "--delay", "5"], settings).await;
    world.open_accounts(&["alice"]).await;
    world.sell("c-1", "alice", "1000.00", Value::Null).await;
    let ask = async |world: &World| {
        for index in 0..PAY_OUTS {
            let destination = if index % 7 == 6 { "ba_failed" } else { "ba_1" };
            let body = pay_out(&format!("p-{index}"), &format!("{}.10", index + 1), destination);
            let answer = world.ask("POST", "/v1/pay-outs", &body).await;
            assert!(matches!(answer.status, 200 | 201), "{}", json_of(&answer));
        }
    };
    let backup = world.directory.path().join("backup.db");
    let copy = |from: &std::path::Path, to: &std::path::Path| {
        let source = payments::database::Connection::open(from.to_str().unwrap());
        source.unwrap().batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
        std::fs::copy(from, to).unwrap();
    };
    let database = world.directory.path().join("payments.db");
    world.stop(1);
    copy(&database, &backup);
    world.restart(1);
    ask(&world).await;
    for round in 0..3 {
        for _ in 0..20 {
            pause().await;
        }
        world.stop(round % 2);
        world.restart(round % 2);
    }
    // All pay-outs are gone from the database, and the callers ask again.
    world.stop(1);
    for file in ["payments.db-wal", "payments.db-shm"] {
        let _ = std::fs::remove_file(world.directory.path().join(file));
    }
    std::fs::copy(&backup, &database).unwrap();
    world.restart(1);
    ask(&world).await;
    let mut expected = amount("1000");
    for index in 0..PAY_OUTS {
        let path = format!("/v1/pay-outs/p-{index}");
        let mut steps = 0;
        loop {
            let status = world.get(&path).await["pay_out_status"].clone();
            if status == "PAID" || status == "FAILED" {
                assert_eq!(status == "FAILED", index % 7 == 6);
                break;
            }
            // An operator does not wait for the next attempt.
            if steps % 40 == 39 {
                assert!(world.run(&["resend", &format!("p-{index}")]).status.success());
            }
            steps += 1;
            assert!(steps < 2000, "{}", world.output(&["show", &format!("p-{index}")]));
            pause().await;
        }
        if index % 7 != 6 {
            expected = expected - amount(&format!("{}.10", index + 1));
        }
    }
    assert_eq!(world.balance("alice").await, expected);
    // The provider has paid each of them once.
    let url = format!("http://{}/settlement.csv", world.sandbox);
    let file = world.http.send("GET", &url, &[], String::new()).await.unwrap().body;
    let file = String::from_utf8(file).unwrap();
    let mut amounts: Vec<&str> = file
        .lines()
        .filter(|line| line.contains(",payout,"))
        .map(|line| line.split(',').nth(3).unwrap())
        .collect();
    let all = amounts.len();
    amounts.sort_unstable();
    amounts.dedup();
    assert_eq!(amounts.len(), all, "{file}");
}

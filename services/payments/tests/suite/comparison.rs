//! The comparison with a wallet that answers as a cluster's web node does (docs/reference/wallet.md), which differs from the sandbox.

use axum::extract::Request;
use axum::http::StatusCode;
use http_common::client::HttpClient;
use payments::comparison;
use payments::database::{Connection, Database, DatabaseError, statements};
use payments::ids::uuid_of;
use payments::time::Time;
use payments::wallet::HttpWallet;
use serde_json::{Value, json};

const NOW: Time = Time(1_798_104_600_000);
/// The id that the wallet gives the request that posts a hold.
const POST: &str = "QNFKYF5836N79YTP37QJ";

fn id(name: &str) -> String {
    uuid_of(&[name])
}

fn postings() -> Vec<Value> {
    let posting = |seq: i64, kind: &str, account: &str, amount: &str, id: &str, hold: Option<String>| {
        json!({"seq": seq, "time": 0, "account": account, "type": kind, "currency": if amount == "0.00000001" { "BTC" } else { "EUR" },
            "amount": amount, "other_account": null, "transaction_id": Some(id).filter(|id| !id.is_empty()), "hold_id": hold})
    };
    vec![
        // A sale with a commission, in legs.
        posting(11, "transfer", "clearing-x", "-100.0000", &id("sale"), None),
        posting(12, "transfer", "alice", "90.0000", &id("sale"), None),
        posting(13, "transfer", "market", "10.0000", &id("sale"), None),
        // A pay-out.
        posting(14, "hold", "alice", "-30.0000", &id("pay-out"), None),
        posting(15, "post", "alice", "-30.0000", POST, Some(id("pay-out"))),
        posting(15, "post", "clearing-x", "30.0000", POST, Some(id("pay-out"))),
        // Holds of a house account: voided, expired, and still open.
        posting(16, "hold", "clearing-x", "-1.0000", "trial-1", None),
        posting(17, "void", "clearing-x", "1.0000", "void-1", Some("trial-1".to_owned())),
        posting(18, "hold", "clearing-x", "-2.0000", "trial-2", None),
        posting(19, "expire", "clearing-x", "2.0000", "", Some("trial-2".to_owned())),
        posting(20, "hold", "clearing-x", "-4.0000", "trial-3", None),
        // A debt is collected: its only house account is the one for debts.
        posting(21, "transfer", "alice", "-5.0000", &id("debt"), None),
        posting(21, "transfer", "payments-debts", "5.0000", &id("debt"), None),
        posting(22, "transfer", "clearing-x", "0.00000001", "gift", None),
    ]
}

fn answer(path: &str, query: &str) -> Option<Value> {
    let number = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<i64>().ok());
    let balance = |available: &str, withheld: &str| json!({"currency": "EUR", "available": available, "withheld": withheld});
    let legs =
        json!([{"account": "alice", "amount": "-30.0000"}, {"account": "clearing-x", "amount": "30.0000"}]);
    let transfer = |status: &str, hold: Option<String>| json!({"status": status, "time": 0, "currency": "EUR", "legs": legs, "hold_id": hold});
    Some(match path.strip_prefix("/v1/wallet/")? {
        // The first page has only rejected requests, which are not shown.
        "postings" if number("after=")? < 10 => json!({"postings": [], "next": "10"}),
        "postings" => {
            let later = postings().into_iter().filter(|posting| posting["seq"].as_i64() > number("after="));
            json!({"postings": later.collect::<Vec<_>>(), "next": null})
        }
        "accounts/clearing-x" => {
            json!({"balances": [balance("-74.0000", "4.0000"), {"currency": "BTC", "available": "0.00000001", "withheld": "0"}]})
        }
        "accounts/payments-debts" => json!({"balances": [balance("5.0000", "0.0000")]}),
        "accounts/payments-fees" | "accounts/payments-bank" => json!({"balances": []}),
        other if other == format!("transfers/{POST}") => transfer("done", Some(id("pay-out"))),
        other if other == format!("transfers/{}", id("pay-out")) => transfer("posted", None),
        _ => return None,
    })
}

/// The wallet, and a database with all of its transfers.
async fn start() -> (Database, HttpWallet) {
    let handler = async |request: Request| match answer(
        request.uri().path(),
        request.uri().query().unwrap_or_default(),
    ) {
        Some(body) => (StatusCode::OK, body.to_string()),
        None => {
            let code =
                if request.uri().path().contains("transfers") { "unknownTransfer" } else { "unknownAccount" };
            (StatusCode::NOT_FOUND, json!({"code": code}).to_string())
        }
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(handler)).await });
    let database = Database::open(":memory:").unwrap();
    for (name, debit, credit, amount) in [
        ("sale", "clearing-x", "alice", "90.00"),
        ("sale", "clearing-x", "market", "10.00"),
        ("pay-out", "alice", "clearing-x", "30.00"),
        ("debt", "alice", "payments-debts", "5.00"),
    ] {
        add_entry(&database, name, [debit, credit, amount]).await;
    }
    (database, HttpWallet::new(HttpClient::new().unwrap(), url, "token".to_owned()))
}

async fn execute(database: &Database, sql: String) {
    database
        .run::<_, DatabaseError>(move |connection: &mut Connection| connection.batch(&sql))
        .await
        .unwrap();
}

async fn add_entry(database: &Database, name: &str, [debit, credit, amount]: [&str; 3]) {
    let (id, at) = (id(name), Time(0));
    let sql = format!(
        "INSERT INTO ledger_entry (entry_id, debit_account, credit_account, amount, currency, reason, booked_at, transaction_id, confirmed_at)
         VALUES ('{name}/{credit}', '{debit}', '{credit}', '{amount}', 'EUR', '', '{at}', '{id}', '{at}')"
    );
    execute(database, sql).await;
}

#[tokio::test]
async fn holds_legs_debts_and_other_assets_are_no_differences_and_a_lost_transfer_is_one() {
    let (database, wallet) = start().await;
    let summary = comparison::run(&database, &wallet, "clearing-x", NOW).await.unwrap();
    assert_eq!((summary.postings, summary.differences), (3, Vec::new()));

    add_entry(&database, "lost", ["clearing-x", "alice", "1.00"]).await;
    let summary = comparison::run(&database, &wallet, "clearing-x", Time(NOW.0 + 1)).await.unwrap();
    assert!(matches!(&summary.differences[..], [only] if only.starts_with(&id("lost"))), "{summary:?}");
    comparison::run(&database, &wallet, "clearing-x", Time(NOW.0 + 2)).await.unwrap();
    assert_eq!(database.run(statements::count_open).await.unwrap(), 1);
}

#[tokio::test]
async fn what_an_earlier_release_took_for_differences_is_closed() {
    let (database, wallet) = start().await;
    // It has reported the pay-out under two ids, and has not summed the account for debts.
    let mismatch = |reference: &str| {
        format!(
            "INSERT INTO mismatch (mismatch_id, class, disposition, found_at, happened_on, reference, currency, statement_name, explanation)
             VALUES ('{reference}', 'wallet_differs', 'finance', '{NOW}', '2026-12-24', '{reference}', 'EUR', 'wallet', '');"
        )
    };
    let state = format!(
        "INSERT INTO comparison VALUES ('{}', 22, '{{\"clearing-x EUR\": \"-70.00\"}}', 2, 2);
         UPDATE ledger_entry SET compared_at = '{NOW}' WHERE entry_id NOT LIKE 'pay-out/%'",
        Time(1)
    );
    execute(&database, mismatch(POST) + &mismatch(&id("pay-out")) + &state).await;
    let summary = comparison::run(&database, &wallet, "clearing-x", NOW).await.unwrap();
    assert_eq!(summary.differences, Vec::<String>::new());
    assert_eq!(database.run(statements::count_open).await.unwrap(), 0);
}

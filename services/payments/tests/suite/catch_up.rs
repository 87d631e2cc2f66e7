//! Reading the provider's lists after a start does not hold up payments.

use crate::support::embedded::{Embedded, with_databases};
use payments::database::Connection;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn buyers_pay_while_any_one_list_fails_and_health_names_it() {
    let mut world = Embedded::start("payments.db", 1, "", "").await;
    for list in ["events", "refunds", "checkout/sessions", "disputes"] {
        world.stop_service();
        world.replace_responses(move |line| {
            line.starts_with(&format!("GET /v1/{list}?created")).then(|| (500, json!({})))
        });
        world.serve().await;
        world.buy(&Embedded::checkout(&list.replace('/', "-"), "EUR", &[("alice", "10.00")]), "pay").await;
        world.advance(1000);
        let failure = format!("the list of {}: the provider answers 500", list.replace('/', " "));
        world.until(&failure, async || world.probe("/healthz").await.contains(&failure)).await;
        assert!(world.probe("/metrics").await.contains("\npayments_catch_up_seconds 1"));
        world.replace_responses(|_| None);
        world.until("it catches up", async || world.probe("/healthz").await == "ok\n").await;
        assert!(world.probe("/metrics").await.contains("\npayments_catch_up_seconds 0\n"));
        let created = r#"payments_http_requests_total{listener="listen",method="POST",route="/v1/payments",status="201"} 1"#;
        assert!(world.probe("/metrics").await.contains(created));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_checkout_gets_no_second_page_until_the_list_of_pages_is_read() {
    let mut world = Embedded::start("payments.db", 0, "", "").await;
    let (checkout, folder) =
        (Embedded::checkout("c-1", "EUR", &[("alice", "10.00")]), world.directory.path().to_owned());
    let pages_fail = |line: &str| line.starts_with("GET /v1/checkout/sessions?").then(|| (500, json!({})));
    // The backup has the checkout, and no page of it.
    world.replace_responses(|line| (line == "POST /v1/checkout/sessions").then(|| (503, json!({}))));
    world.request("/v1/payments", checkout.clone()).await;
    world.stop_service();
    let mut database = Connection::open(folder.join("payments.db").to_str().unwrap()).unwrap();
    database.batch(&format!("VACUUM INTO '{}'", folder.join("backup.db").display())).unwrap();
    world.replace_responses(|_| None);
    world.advance(60);
    world.serve().await;
    world.buy(&checkout, "pay").await;
    world.stop_service();
    let settings = folder.join("payments.toml");
    std::fs::write(
        &settings,
        std::fs::read_to_string(&settings).unwrap().replace("payments.db", "backup.db"),
    )
    .unwrap();
    world.replace_responses(pages_fail);
    world.serve().await;
    world.take_requests();
    world.visit(&format!("http://{}/pay/c-1", world.service)).await;
    world.buy(&Embedded::checkout("c-2", "EUR", &[("bob", "10.00")]), "pay").await;
    assert_eq!(world.take_requests().iter().filter(|line| *line == "POST /v1/checkout/sessions").count(), 1);
    world.replace_responses(|_| None);
    world.wait_for("/v1/checkouts/c-1", "checkout_status", "PAID").await;
    world.comes_to(&[("alice", "10"), ("bob", "10")]).await;
}

#[test]
fn a_list_is_resumed_where_the_last_process_was() {
    with_databases(async |database| {
        let mut world = Embedded::start(database, 0, "", "").await;
        world.until("it catches up", async || world.probe("/healthz").await == "ok\n").await;
        world.stop_service();
        world.replace_responses(|line| match line.starts_with("GET /v1/payouts?") {
            true if line.contains("starting_after") => Some((500, json!({}))),
            true => Some((200, json!({"object": "list", "has_more": true, "data": [{"id": "po_100"}]}))),
            false => None,
        });
        world.serve().await;
        world
            .until("it fails", async || {
                world.probe("/healthz").await.contains("payouts: the provider answers 500")
            })
            .await;
        world.stop_service();
        world.replace_responses(|line| {
            line.starts_with("GET /v1/payouts?").then(|| (200, json!({"object": "list", "data": []})))
        });
        world.take_requests();
        world.serve().await;
        world.until("it catches up", async || world.probe("/healthz").await == "ok\n").await;
        let requests = world.take_requests();
        let resumes: Vec<_> = requests
            .iter()
            .filter(|line| line.starts_with("GET /v1/payouts?"))
            .map(|line| line.contains("starting_after=po_100"))
            .collect();
        assert_eq!(resumes[..2], [true, false], "the rest, and then what is newer: {requests:?}");
    });
}

//! What happens when the buyers are done: payments come to their end, refunds are made, and the provider's file, the
//! service's database and the balances of the cluster are compared with what the buyers did.

use super::buyers::{MISSING_SELLER, Purchase, SELLERS, Shop, money, seller_name};
use super::progress::Progress;
use super::services::{Client, Service, Services};
use super::{HOUSE_ACCOUNTS, PaymentReport, Share, paid_orders, wait_until};
use anyhow::{Context, ensure};
use launcher::LocalCluster;
use node::Shutdown;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use wire::Nanos;

/// Decimals of the cluster's currency, as [`launcher::LocalPlan`] defines it, and its units in a cent.
const DECIMALS: u8 = 6;
const UNITS_PER_CENT: i128 = 10_000;
/// How long payments go on by themselves before the operator looks at them, and between two looks.
const OPERATOR_INTERVAL: Nanos = Nanos(8 * Nanos::SECOND.0);
/// Looks of the operator at which no payment has ended, until the rest counts as stuck.
const MOST_LOOKS: usize = 15;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Payments in one command of the operator.
const BATCH: usize = 500;

fn cents(text: &str) -> anyhow::Result<i64> {
    let units = fix::amount::parse(text.as_bytes(), DECIMALS).with_context(|| format!("{text:?}"))?;
    ensure!(units % UNITS_PER_CENT == 0, "{text} is no whole number of cents");
    Ok(i64::try_from(units / UNITS_PER_CENT)?)
}

/// Asks until there is an answer that is not "later".
fn ask(client: &mut Client, method: &str, path: &str, body: &str) -> anyhow::Result<(u16, Value)> {
    for _ in 0..600 {
        if let Some(answer) = client.ask(method, path, body)
            && !matches!(answer.status, 429 | 503)
        {
            return Ok((answer.status, serde_json::from_str(&answer.body).unwrap_or_default()));
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
    anyhow::bail!("{method} {path} gets no answer")
}

/// Whether all orders have their final state, and all refunds of the shop are made.
fn has_ended(shop: &mut Client, purchase: &Purchase) -> anyhow::Result<bool> {
    let (status, answer) = ask(shop, "GET", &format!("/v1/payments/{}", purchase.id), "")?;
    ensure!(status == 200, "{} is not known: {answer}", purchase.id);
    let orders = answer["payment_orders"].as_array().context("a checkout has orders")?;
    let is_final = |(order, (seller, _)): (&Value, &(usize, i64))| {
        order["payment_order_status"] == if *seller == MISSING_SELLER { "FAILED" } else { "SUCCESS" }
    };
    let refunds = orders[0]["refunds"].as_array().context("an order has refunds")?;
    let is_returned =
        purchase.refund.is_none() || purchase.orders[0].0 == MISSING_SELLER || !refunds.is_empty();
    Ok(orders.iter().zip(&purchase.orders).all(is_final)
        && is_returned
        && refunds.iter().all(|refund| refund["refund_status"] == "DONE"))
}

/// Waits until all payments have ended. An operator resends what waits for its next attempt, and decides what is stopped.
pub(super) fn settle(
    cluster: &mut LocalCluster,
    services: &mut Services,
    buyers: &Shop,
    report: &mut PaymentReport,
    shutdown: &Shutdown,
    progress: &mut Progress<'_>,
) -> anyhow::Result<()> {
    let mut shop = services.shop();
    let clock = cluster.clock();
    let mut open: Vec<&Purchase> = buyers.purchases.iter().filter(|purchase| purchase.is_paid()).collect();
    let mut wants_refund: Vec<&Purchase> =
        open.iter().copied().filter(|purchase| purchase.refund.is_some()).collect();
    report.left = buyers.purchases.len() - open.len();
    let (mut next_look, mut looks, mut last_open) =
        (clock.now().saturating_add(OPERATOR_INTERVAL), 0, open.len());
    let (mut alerted, mut hurried) = (BTreeSet::new(), BTreeSet::new());
    while !open.is_empty() && looks < MOST_LOOKS {
        ensure!(!shutdown.requested(), "stopped");
        cluster.poll()?;
        services.check()?;
        let had_refunds = !wants_refund.is_empty();
        let mut waiting = Vec::new();
        for purchase in wants_refund {
            if !request_refund(&mut shop, purchase)? {
                waiting.push(purchase);
            }
        }
        wants_refund = waiting;
        if had_refunds && wants_refund.is_empty() {
            // In the middle of the last refunds.
            services.kill(Service::Payments)?;
            services.start(Service::Payments)?;
        }
        let mut still = Vec::new();
        for purchase in open {
            if !has_ended(&mut shop, purchase)? {
                still.push(purchase);
            }
        }
        open = still;
        if clock.now() >= next_look && !open.is_empty() {
            looks = if open.len() < last_open { 0 } else { looks + 1 };
            last_open = open.len();
            progress.line(&format!("{last_open} payments are not done yet: an operator looks at them"))?;
            look(services, &open, &mut alerted, &mut hurried)?;
            next_look = clock.now().saturating_add(OPERATOR_INTERVAL);
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
    (report.alerts, report.hurried) = (alerted.len(), hurried.difference(&alerted).count());
    report.stuck = open.iter().map(|purchase| purchase.id.clone()).collect();
    Ok(())
}

/// Asks for the refund of a purchase, once its seller has the money.
fn request_refund(shop: &mut Client, purchase: &Purchase) -> anyhow::Result<bool> {
    let ((seller, _), Some(amount)) = (purchase.orders[0], purchase.refund) else { return Ok(true) };
    if seller == MISSING_SELLER {
        return Ok(true);
    }
    let path = format!("/v1/payments/{}/refunds", purchase.order_id(0));
    let body = json!({ "refund_id": format!("r-{}", purchase.id), "amount": money(amount) }).to_string();
    let (status, answer) = ask(shop, "POST", &path, &body)?;
    let is_early = answer["code"] == "notPaid";
    ensure!(is_early || matches!(status, 200 | 201), "{path} is answered with {answer}");
    Ok(!is_early)
}

/// What an operator does: gives up what no seller can get, and resends the rest.
fn look(
    services: &Services,
    open: &[&Purchase],
    alerted: &mut BTreeSet<String>,
    hurried: &mut BTreeSet<String>,
) -> anyhow::Result<()> {
    let stopped = services.run_well(&["list", "--stopped", "--limit", "100000"])?;
    let stopped: BTreeMap<&str, &str> =
        stopped.lines().filter_map(|line| line.split_once(' ')?.1.split_once(' ')).collect();
    let mut given_up = BTreeSet::new();
    for purchase in open {
        let Some(reason) = stopped.get(purchase.id.as_str()) else { continue };
        alerted.insert(purchase.id.clone());
        if reason.contains("refuses the seller") {
            given_up.insert(purchase.id.as_str());
        }
    }
    let ids = open.iter().map(|purchase| purchase.id.as_str());
    let (given_up, resent): (Vec<&str>, Vec<&str>) = ids.partition(|id| given_up.contains(id));
    for (command, ids) in [("give-up", given_up), ("resend", resent)] {
        for ids in ids.chunks(BATCH) {
            let output = services.run(&[&[command, "--by", "demo"], ids].concat())?;
            if command == "resend" {
                let text = String::from_utf8_lossy(&output.stdout).into_owned();
                hurried
                    .extend(text.lines().filter_map(|line| line.strip_suffix(" goes on")).map(str::to_owned));
            }
        }
    }
    Ok(())
}

/// Compares everything, and books what the files say.
pub(super) fn reconcile(
    cluster: &mut LocalCluster,
    services: &Services,
    buyers: &Shop,
    wallet: &mut Client,
    report: &mut PaymentReport,
) -> anyhow::Result<()> {
    let mut provider = services.buyer();
    let file = wait_for_refunds(cluster, &mut provider, buyers)?;
    services.write("settlement.csv", &file)?;
    // The charges of each checkout, in cents.
    let mut checkouts: BTreeMap<String, Vec<i64>> = BTreeMap::new();
    let mut pay_out = None;
    let mut reader = csv::Reader::from_reader(file.as_bytes());
    for row in reader.records() {
        let row = row.context("the provider's file")?;
        let (gross, fee) = (cents(&row[3])?, cents(&row[4])?);
        match &row[6] {
            "charge" => {
                report.charged.add(gross);
                report.fees += fee;
                checkouts.entry(row[9].to_owned()).or_default().push(gross);
            }
            "refund" => report.returned.add(-gross),
            _ => pay_out = Some((row[1].to_owned(), -gross)),
        }
    }
    for purchase in &buyers.purchases {
        let charges = checkouts.remove(&purchase.id).unwrap_or_default();
        match (purchase.is_paid(), &charges[..]) {
            (true, []) => report.lost.push(format!("{}: the provider has no charge", purchase.id)),
            (true, [charge]) if *charge == purchase.total() => {}
            (false, []) => {}
            _ => report.charged_twice.push(format!("{}: {charges:?} cents", purchase.id)),
        }
    }
    report.lost.extend(checkouts.into_keys().map(|id| format!("{id}: a charge without a buyer")));

    report.mismatches.extend(compare(services, "settlement.csv")?);
    if let Some((time, amount)) = pay_out {
        report.bank = amount;
        services.write("bank.sta", &bank_statement(&time, amount))?;
        report.mismatches.extend(compare(services, "bank.sta")?);
    }
    compare_balances(cluster, buyers, wallet, report)
}

/// The provider's file, once it has all refunds.
fn wait_for_refunds(
    cluster: &mut LocalCluster,
    provider: &mut Client,
    buyers: &Shop,
) -> anyhow::Result<String> {
    let expected: usize = buyers.purchases.iter().map(|purchase| refunds_of(purchase).count()).sum();
    let mut file = String::new();
    // Those of given-up payments come after the end of their orders. What is missing shows in the result.
    let complete = wait_until(cluster, "the provider has all refunds", |_| {
        file = provider.ask("GET", "/settlement.csv", "").map(|answer| answer.body).unwrap_or_default();
        file.matches(",refund,").count() >= expected
    });
    ensure!(!file.is_empty(), "the provider has no file: {complete:?}");
    Ok(file)
}

/// The cents of each refund of a purchase.
fn refunds_of(purchase: &Purchase) -> impl Iterator<Item = i64> {
    let is_missing = purchase.orders[0].0 == MISSING_SELLER;
    let wanted = if is_missing { Some(purchase.orders[0].1) } else { purchase.refund };
    wanted.into_iter().filter(|_| purchase.is_paid())
}

/// Reconciles a file, and returns what is left to people.
fn compare(services: &Services, file: &str) -> anyhow::Result<Vec<String>> {
    let output = services.run(&["reconcile", "--config", "payments.toml", "--output", "json", file])?;
    let error = String::from_utf8_lossy(&output.stderr);
    let result: Value =
        serde_json::from_slice(&output.stdout).with_context(|| format!("reconcile {file}: {error}"))?;
    let open = result["mismatches"].as_array().into_iter().flatten();
    let open = open.filter(|mismatch| mismatch["disposition"] != "corrected");
    Ok(open.map(|mismatch| format!("{file}: {mismatch}")).collect())
}

/// The bank's statement in MT940, with the provider's pay-out.
fn bank_statement(time: &str, amount: i64) -> String {
    let (day, amount) = (time[2..10].replace('-', ""), money(amount).replace('.', ","));
    format!(
        ":20:X\n:25:1\n:28C:1\n:60F:C{day}USD0,00\n:61:{day}C{amount}NTRFNONREF\n:86:STRIPE PAYOUT\n:62F:C{day}USD{amount}\n-\n"
    )
}

/// Compares the sellers' balances with what the buyers have paid them.
fn compare_balances(
    cluster: &mut LocalCluster,
    buyers: &Shop,
    wallet: &mut Client,
    report: &mut PaymentReport,
) -> anyhow::Result<()> {
    let mut expected = [0; SELLERS];
    for purchase in &buyers.purchases {
        for (seller, amount) in paid_orders(purchase) {
            expected[seller] += amount;
        }
        if purchase.orders[0].0 != MISSING_SELLER {
            expected[purchase.orders[0].0] -= refunds_of(purchase).sum::<i64>();
        }
    }
    let mut balance = |account: &str| {
        let (status, answer) = ask(wallet, "GET", &format!("/v1/wallet/accounts/{account}"), "")?;
        ensure!(status == 200, "{account}: {answer}");
        answer["balances"][0]["available"].as_str().map_or(Ok(0), cents)
    };
    report.sellers = Share::default();
    for (seller, expected) in expected.into_iter().enumerate() {
        let name = seller_name(seller);
        let found = balance(&name)?;
        report.sellers.add(found);
        if found != expected {
            report.wrong.push(format!("{name} has {}, not {}", money(found), money(expected)));
        }
    }
    // The service books fees and pay-outs a moment after the reconciliation.
    let booked = wait_until(cluster, "fees and pay-out are booked", |_| {
        report.clearing = balance(HOUSE_ACCOUNTS[0]).unwrap_or(i64::MAX);
        report.clearing == 0
    });
    // It shows in the report.
    drop(booked);
    Ok(())
}

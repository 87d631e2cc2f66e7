//! The end of the trial: the provider's report and balance, the service's database and the cluster's accounts are compared with
//! what buyers, banks and sellers did.

use super::after_sales::Claims;
use super::buyers::{Shop, money, seller_name};
use super::provider_report::{ProviderReport, cents};
use super::services::{Client, Services};
use super::{
    BANK, CLEARING, CONVERSIONS, DEBTS, FEES, OTHER_PROGRAM, PaymentReport, first_sales, wait_until,
};
use anyhow::Context;
use launcher::LocalCluster;
use std::collections::BTreeMap;

pub(super) fn run(
    cluster: &mut LocalCluster,
    services: &Services,
    buyers: &Shop,
    claims: &Claims,
    wallet: &mut Client,
    report: &mut PaymentReport,
) -> anyhow::Result<()> {
    let file = ProviderReport::fetch(&mut services.buyer())?;
    let balance = services.platform().succeed("GET", "/v1/balance", "")?;
    report.balance = balance["available"][0]["amount"].as_i64().unwrap_or_default();
    compare_charges(&file, buyers, report);
    reconcile(services, &file, report)?;
    // The service books fees and pay-outs a moment after the reconciliation. What is still missing then shows in the report.
    let _ = wait_until(cluster, "everything is booked", |_| {
        let is_read = read_accounts(services, claims, wallet, report).is_ok();
        is_read && report.wrong.is_empty() && report.clearing == -report.balance
    });
    read_accounts(services, claims, wallet, report)?;
    let compared = services.run(&["compare"])?;
    if !compared.status.success() {
        let text = [compared.stdout, compared.stderr].concat();
        report
            .mismatches
            .extend(String::from_utf8_lossy(&text).lines().map(|line| format!("compare: {line}")));
    }
    Ok(())
}

/// Each buyer who paid has exactly one charge, and no other buyer has one.
fn compare_charges(file: &ProviderReport, buyers: &Shop, report: &mut PaymentReport) {
    file.lines.iter().filter(|line| line.fee != 0).for_each(|line| report.movements.fees.add(line.fee));
    let mut checkouts: BTreeMap<&str, Vec<i64>> = BTreeMap::new();
    for line in file.of("charge") {
        if line.checkout.is_empty() {
            report.movements.foreign.add(line.gross);
        } else {
            checkouts.entry(&line.checkout).or_default().push(line.gross);
        }
    }
    for (id, ..) in first_sales::SALES {
        match checkouts.remove(id).unwrap_or_default()[..] {
            [_] => {}
            ref charges => report.charged_twice.push(format!("{id}: {charges:?} cents")),
        }
    }
    for purchase in &buyers.purchases {
        let charges = checkouts.remove(purchase.id.as_str()).unwrap_or_default();
        match (purchase.is_paid(), &charges[..]) {
            (true, []) => report.lost.push(format!("{}: the provider has no charge", purchase.id)),
            (true, [charge]) if *charge == purchase.total() => {}
            (false, []) => {}
            _ => report.charged_twice.push(format!("{}: {charges:?} cents", purchase.id)),
        }
    }
    report.lost.extend(checkouts.into_keys().map(|id| format!("{id}: a charge without a buyer")));
}

/// Reconciles the files of the provider and the bank. The other program's sales must be the only mismatches: finance books them.
fn reconcile(services: &Services, file: &ProviderReport, report: &mut PaymentReport) -> anyhow::Result<()> {
    let mut files = vec![("settlement.csv", file.text.clone())];
    files.extend(file.of("payout").next().map(|line| ("bank.sta", bank_statement(&line.time, -line.gross))));
    for (name, text) in files {
        services.write(name, &text)?;
        let output = services.run(&["reconcile", "--config", "payments.toml", name])?;
        // 1 means that there are mismatches.
        let error = String::from_utf8_lossy(&output.stderr);
        anyhow::ensure!(matches!(output.status.code(), Some(0 | 1)), "reconcile {name}: {error}");
    }
    let mut foreign: Vec<_> = file.of("charge").filter(|line| line.checkout.is_empty()).collect();
    let mismatches = services.run_well(&["mismatches"])?;
    let mut reader = csv::Reader::from_reader(mismatches.as_bytes());
    let id = reader.headers()?.iter().position(|name| name == "id");
    let id = id.context("mismatches have ids")?;
    for row in reader.records() {
        let row = row?;
        let is_named = |id: &str| row.iter().any(|field| field == id);
        match foreign.iter().position(|line| is_named(&line.source) || is_named(&line.payment)) {
            Some(at) => {
                foreign.swap_remove(at);
                let why = "a sale of the other program";
                services.run_well(&[
                    "book",
                    &row[id],
                    "--to",
                    OTHER_PROGRAM,
                    "--by",
                    "demo",
                    "--why",
                    why,
                ])?;
            }
            None => report.mismatches.push(row.iter().collect::<Vec<_>>().join(",")),
        }
    }
    let unnoticed =
        foreign.iter().map(|line| format!("{}: another program's sale counts as explained", line.source));
    report.mismatches.extend(unnoticed);
    Ok(())
}

/// The bank's statement in MT940, with the provider's pay-out.
fn bank_statement(time: &str, amount: i64) -> String {
    let (day, amount) = (time[2..10].replace('-', ""), money(amount).replace('.', ","));
    format!(
        ":20:X\n:25:1\n:28C:1\n:60F:C{day}USD0,00\n:61:{day}C{amount}NTRFNONREF\n:86:STRIPE PAYOUT\n:62F:C{day}USD{amount}\n-\n"
    )
}

/// Reads the cluster's accounts, and compares each seller's with the seller's claim.
fn read_accounts(
    services: &Services,
    claims: &Claims,
    wallet: &mut Client,
    report: &mut PaymentReport,
) -> anyhow::Result<()> {
    let mut balance_in = |account: &str, currency: &str| {
        let found = wallet.succeed("GET", &format!("/v1/wallet/accounts/{account}"), "")?;
        // A kill can leave the hold open with which the service tries a seller. It expires by itself.
        let found = found["balances"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|balance| balance["currency"] == currency);
        let part = |name: &str| found.unwrap_or(&serde_json::Value::Null)[name].as_str().map_or(Ok(0), cents);
        anyhow::Ok(part("available")? + part("withheld")?)
    };
    let (mut shop, mut sellers) = (services.shop(), 0);
    report.wrong.clear();
    for (name, euros) in
        [(&*seller_name(0), first_sales::PRICE), (CONVERSIONS, -first_sales::PRICE), (CLEARING, 0)]
    {
        let found = balance_in(name, "EUR")?;
        report.wrong.extend(
            (found != euros).then(|| format!("{name} has {} EUR, not {}", money(found), money(euros))),
        );
    }
    let mut balance = |account: &str| balance_in(account, "USD");
    for (seller, claim) in claims.iter().enumerate() {
        let name = seller_name(seller);
        let found = balance(&name)?;
        let account = shop.succeed("GET", &format!("/v1/accounts/{name}"), "")?;
        let debt = account["debts"][0]["amount"].as_str().map_or(Ok(0), cents)?;
        sellers += found;
        if found - debt != *claim {
            report.wrong.push(format!("{name} has {}, not {}", money(found - debt), money(*claim)));
        }
    }
    report.owners = vec![
        ("the sellers", sellers),
        ("the sellers' debts", balance(DEBTS)?),
        ("the other program, booked by finance", balance(OTHER_PROGRAM)?),
        ("the platform: for the euros that a seller has", balance(CONVERSIONS)?),
        ("the platform: fees", balance(FEES)?),
        ("the platform: paid to its bank", balance(BANK)?),
    ];
    report.clearing = balance(CLEARING)?;
    Ok(())
}

//! The rows of what runs beside the web node: payments, a receiver of webhooks, and the reporter.

use super::Filled;
use super::table::Table;
use super::writes::{any_customer, contract_order, in_batches, in_bulk, transfer};
use crate::bench::venue::{PATIENCE, Venue};
use crate::payments::services::{Client, Service, Services, Setup};
use anyhow::Context;
use serde_json::json;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;
use wire::Rules;

pub(super) struct Payments(Services);

impl Payments {
    pub(super) fn start(binaries: &Path, directory: &Path, venue: &mut Venue) -> anyhow::Result<Self> {
        crate::payments::open_accounts(&mut venue.cluster, &mut Client::of_wallet(venue.api))?;
        let mut services =
            Services::prepare(binaries, directory, Setup { wallet: Some(venue.api), has_faults: false })?;
        services.start(Service::Provider)?;
        services.start(Service::Payments)?;
        services.shop().succeed("GET", "/v1/checkouts", "")?;
        Ok(Self(services))
    }

    pub(super) fn measure(&self, table: &mut Table<'_>) -> anyhow::Result<()> {
        let (mut shop, seller) = (self.0.shop(), crate::payments::seller_name(0));
        let order = json!({ "payment_order_id": "$unique", "seller_account": seller, "amount": "10.00", "currency": "USD" });
        let checkout = json!({ "checkout_id": "$unique", "payment_orders": [order] }).to_string();
        table.repeat("payments: POST /v1/payments", |_| {
            shop.succeed("POST", "/v1/payments", &checkout).map(drop)
        })?;
        for path in ["/v1/checkouts".to_owned(), format!("/v1/accounts/{seller}/statement?currency=USD")] {
            table.repeat(&format!("payments: GET {path}"), |_| shop.succeed("GET", &path, "").map(drop))?;
        }
        table.time("lockstep payments compare", || self.0.run_well(&["compare"]).map(|_| 1))
    }
}

/// A receiver of the first participant's postings, which takes [`Self::DELAY`] for each request.
pub(super) struct WebhookReceiver {
    file: PathBuf,
    /// The number of postings in each request that it has answered.
    received: mpsc::Receiver<usize>,
}

impl WebhookReceiver {
    const DELAY: Duration = Duration::from_millis(20);
    /// Marks the postings that are counted.
    const REFERENCE: &str = "for-the-webhook";

    pub(super) fn start(directory: &Path, rules: Rules) -> anyhow::Result<Self> {
        let (listener, file) =
            (TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?, directory.join("webhooks.toml"));
        let text = format!(
            "[bench]\nparticipant = 1\nurl = \"http://{}/\"\nsecrets = [\"whsec_{}=\"]\nloopback = true\n{}",
            listener.local_addr()?,
            "A".repeat(43),
            if rules >= Rules(11) { "batches = true\n" } else { "" }
        );
        secrets::write(&file, &text)?;
        let (sender, received) = mpsc::channel();
        // It ends with the program. A connection that fails is the web node's to open again.
        std::thread::spawn(move || {
            listener.incoming().flatten().for_each(|stream| drop(Self::serve(stream, &sender)));
        });
        Ok(Self { file, received })
    }

    fn serve(stream: TcpStream, sender: &mpsc::Sender<usize>) -> anyhow::Result<()> {
        let (mut stream, mut line, mut length) = (BufReader::new(stream), String::new(), 0);
        while stream.read_line(&mut line)? > 0 {
            if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse()?;
            } else if line == "\r\n" {
                let body = std::io::read_to_string(stream.by_ref().take(length))?;
                std::thread::park_timeout(Self::DELAY);
                stream.get_mut().write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")?;
                sender.send(body.matches(Self::REFERENCE).count())?;
            }
            line.clear();
        }
        Ok(())
    }

    /// The line of the section `[web]` that names this receiver.
    pub(super) fn setting(&self) -> String {
        format!("webhooks = {}\n", toml::Value::from(self.file.to_string_lossy().as_ref()))
    }

    pub(super) fn measure(&self, filled: &Filled, table: &mut Table<'_>) -> anyhow::Result<()> {
        const POSTINGS: usize = 500;
        table.time("webhook: a posting to a receiver that takes 20 ms", || {
            in_bulk(filled.venue.api, POSTINGS, |_| {
                let mut transfer = transfer("1");
                transfer["reference"] = json!(Self::REFERENCE);
                json!({ "transfer": transfer })
            })?;
            let mut received = 0;
            while received < POSTINGS {
                received += self
                    .received
                    .recv_timeout(Duration::from_nanos(PATIENCE.0))
                    .context("no webhook arrives")?;
            }
            Ok(received)
        })
    }
}

/// Only the reporter's CPU time means something in these rows, because they wait for its next flush.
pub(super) fn reporter(filled: &Filled, table: &mut Table<'_>) -> anyhow::Result<()> {
    /// Longer than the default of `reports.flush`, and than a flush takes.
    const UNTIL_WRITTEN: Duration = Duration::from_secs(13);
    let wait = || std::thread::park_timeout(UNTIL_WRITTEN);
    wait();
    for (name, contracts) in [("one contract", 1), ("any contract", filled.contracts())] {
        table.time(&format!("reporter: an order in {name}, until it is written"), || {
            in_batches(filled, 2_000, || any_customer(filled), || contract_order(contracts))
                .inspect(|_| wait())
        })?;
    }
    Ok(())
}

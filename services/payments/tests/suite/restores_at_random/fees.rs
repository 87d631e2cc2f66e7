//! Finance imports the provider's charges, whose fees must be booked exactly once.

use super::{Business, DELAYED, cents_of};
use crate::support::books::files;
use payments::reconciler;
use rand::RngExt;
use serde_json::Value;

/// The header of the provider's report, and its rows of charges, oldest first.
struct Charges(String, Vec<String>);

impl Business {
    async fn charges(&self) -> Charges {
        let url = format!("http://{}/settlement.csv", self.world.sandbox);
        let report = self.world.http.send("GET", &url, &[], String::new()).await.unwrap().body;
        let mut lines = std::str::from_utf8(&report).unwrap().lines().map(str::to_owned);
        Charges(lines.next().unwrap(), lines.filter(|line| line.contains(",charge,")).collect())
    }

    fn import(&self, header: &str, rows: &[String]) {
        let files = files(&[format!("{header}\n{}\n", rows.join("\n"))]);
        let (settings, now) =
            (reconciler::settings("clearing-sandbox".to_owned(), 5), self.world.clock.now());
        self.world
            .in_database(|database| reconciler::reconcile(database, &files, None, &settings, now).unwrap());
    }

    /// Imports the new charges as one statement.
    pub(super) async fn import_fees(&mut self) {
        let Charges(header, rows) = self.charges().await;
        self.story.push(format!("import of the charges {} to {}", self.imported, rows.len()));
        self.import(&header, &rows[self.imported..]);
        self.imported = rows.len();
        self.check_fees().await;
    }

    /// Imports the same charges one by one, so that their fees get other transfers than at first.
    pub(super) async fn import_fees_again(&mut self) {
        let Charges(header, rows) = self.charges().await;
        rows[..self.imported].chunks(1).for_each(|row| self.import(&header, row));
        // Both instances are about to send the same list of entries.
        self.world.interleave(self.random.random(), 0.5);
        self.check_fees().await;
        self.world.interleave(self.random.random(), DELAYED);
    }

    async fn check_fees(&self) {
        self.world.settle().await;
        let Charges(header, rows) = self.charges().await;
        let column = header.split(',').position(|name| name == "fee").unwrap();
        let fee = |row: &String| cents_of(&row.split(',').nth(column).unwrap().into());
        let charged: i64 = rows[..self.imported].iter().map(fee).sum();
        let all = self.world.object("wallet/postings?limit=100000").await;
        let is_fee = |posting: &&Value| {
            posting["account"] == "payments-fees" && posting["metadata"]["cause"] == "reconciliation"
        };
        let booked: i64 = all["postings"]
            .as_array()
            .unwrap()
            .iter()
            .filter(is_fee)
            .map(|posting| cents_of(&posting["amount"]))
            .sum();
        assert_eq!(booked, -charged, "the fees after\n{}", self.story.join("\n"));
    }
}

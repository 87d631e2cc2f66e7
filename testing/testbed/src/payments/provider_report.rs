//! The provider's itemized report.

use super::services::Client;
use anyhow::{Context, ensure};

/// Decimals of the cluster's currency, as [`launcher::LocalPlan`] defines it, and its units in a cent.
const DECIMALS: u8 = 6;
const UNITS_PER_CENT: i128 = 10_000;

pub(super) fn cents(text: &str) -> anyhow::Result<i64> {
    let units = fix::amount::parse(text.as_bytes(), DECIMALS).with_context(|| format!("{text:?}"))?;
    ensure!(units % UNITS_PER_CENT == 0, "{text} is not a whole number of cents");
    Ok(i64::try_from(units / UNITS_PER_CENT)?)
}

/// A balance transaction. Amounts are in cents.
pub(super) struct Line {
    pub(super) time: String,
    pub(super) gross: i64,
    pub(super) fee: i64,
    pub(super) category: String,
    pub(super) source: String,
    pub(super) payment: String,
    /// Empty unless it is a charge of the service.
    pub(super) checkout: String,
}

pub(super) struct ProviderReport {
    pub(super) text: String,
    pub(super) lines: Vec<Line>,
}

impl ProviderReport {
    pub(super) fn fetch(provider: &mut Client) -> anyhow::Result<Self> {
        let text = provider.insist("GET", "/settlement.csv", "")?.body;
        let mut lines = Vec::new();
        for row in csv::Reader::from_reader(text.as_bytes()).records() {
            let row = row.context("the provider's report")?;
            let [time, category, source, payment, checkout] = [1, 6, 7, 8, 9].map(|at| row[at].to_owned());
            lines.push(Line {
                time,
                gross: cents(&row[3])?,
                fee: cents(&row[4])?,
                category,
                source,
                payment,
                checkout,
            });
        }
        Ok(Self { text, lines })
    }

    pub(super) fn of<'a>(&'a self, category: &'a str) -> impl Iterator<Item = &'a Line> {
        self.lines.iter().filter(move |line| line.category == category)
    }
}

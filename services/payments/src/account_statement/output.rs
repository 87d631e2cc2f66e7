//! A statement as text, CSV and JSON. Text and CSV are written in parts, so that a long statement is never in
//! memory.

use super::{Balances, Line, Request, Totals};
use crate::api::responses;
use crate::money::Currency;
use crate::spreadsheet::{self, Cell};
use crate::time::Time;

const COLUMNS: [&str; 11] = [
    "time",
    "kind",
    "reference",
    "checkout_id",
    "description",
    "amount",
    "balance",
    "held",
    "debt",
    "currency",
    "transaction_id",
];

/// How a statement is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// For people.
    Text,
    /// For spreadsheets. The first and the last row have the opening and the closing balance.
    Csv,
}

impl Format {
    /// Renders the header and the opening balances.
    #[must_use]
    pub fn opening(self, request: &Request, balances: Balances) -> Vec<u8> {
        let [first, last] = request.days();
        let head = match self {
            Self::Text => {
                format!("{} in {}, {first} to {last} (UTC)\n", request.account, request.currency).into()
            }
            Self::Csv => spreadsheet::header(&COLUMNS),
        };
        [head, self.balances("opening", request.start, balances, request.currency)].concat()
    }

    /// Renders the closing balances.
    #[must_use]
    pub fn closing(self, request: &Request, balances: Balances) -> Vec<u8> {
        self.balances("closing", Time(request.end.0 - 1), balances, request.currency)
    }

    fn balances(self, name: &str, at: Time, balances: Balances, currency: Currency) -> Vec<u8> {
        let amounts = [balances.balance, balances.held, balances.debt];
        if self == Self::Text {
            let [balance, held, debt] = amounts.map(|amount| amount.to_text(currency));
            return format!("{name} balance {balance}, held back {held}, debt {debt}\n").into();
        }
        let mut row = vec![Cell::text(at.to_string()), Cell::text(format!("{name}_balance"))];
        row.resize(6, Cell::default());
        row.extend(amounts.map(|amount| Cell::amount(amount, currency)));
        row.extend([Cell::text(currency.code()), Cell::default()]);
        spreadsheet::rows([row])
    }

    /// Renders a batch of statement lines.
    #[must_use]
    pub fn lines(self, lines: &[Line], currency: Currency) -> Vec<u8> {
        match self {
            Self::Text => lines.iter().map(|line| text_line(line, currency)).collect::<String>().into(),
            Self::Csv => spreadsheet::rows(lines.iter().map(|line| csv_line(line, currency))),
        }
    }
}

fn text_line(line: &Line, currency: Currency) -> String {
    let Line { at, kind, reference, description, .. } = line;
    let [amount, balance] = [line.amount, line.after.balance].map(|amount| amount.to_text(currency));
    let description = description.replace(char::is_control, " ");
    let text = format!("{at} {kind:<16} {amount:>12} {balance:>12}  {reference}  {description}");
    format!("{}\n", text.trim_end())
}

fn csv_line(line: &Line, currency: Currency) -> Vec<Cell> {
    let mut row = vec![
        Cell::text(line.at.to_string()),
        Cell::text(&line.kind),
        Cell::id(&line.reference),
        Cell::id(line.checkout.as_deref().unwrap_or_default()),
        Cell::text(&line.description),
    ];
    let amounts = [line.amount, line.after.balance, line.after.held, line.after.debt];
    row.extend(amounts.map(|amount| Cell::amount(amount, currency)));
    row.extend([Cell::text(currency.code()), Cell::id(&line.transaction_id)]);
    row
}

/// One page of a statement, with the sums of the whole period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// The statement's account, currency and period.
    pub request: Request,
    /// The balances at the start of the period.
    pub opening: Balances,
    /// The balances at the end of the period, and the totals of all its lines.
    pub closing: Totals,
    /// The lines of this page.
    pub lines: Vec<Line>,
    /// Where the next page starts.
    pub next: Option<Time>,
}

impl Page {
    /// The page as the API's JSON response.
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        responses::json(responses::Statement::new(self.clone()))
    }
}

//! Balance transactions of Stripe as CSV: the export of the dashboard, and the itemized reports "Balance change from
//! activity" and "Payout reconciliation". They have no balances; each row says what it changes.

use super::spelling::Spelling;
use super::table::{Column, Conventions, Names, Row, Table};
use super::{Amount, Currency, Format, Line, LineKind, References, Statement, StatementError};
use std::collections::BTreeMap;

const ID: Names = &["balancetransactionid", "id"];
const KIND: Names = &["reportingcategory", "type"];
const GROSS: Names = &["gross", "amount"];
const FEE: Names = &["fee", "fees"];
const NET: Names = &["net"];
const CURRENCY: Names = &["currency"];
const CREATED: Names = &["createdutc", "created"];
const ACCOUNT: Names = &["connectedaccount", "account"];
const DESCRIPTION: Names = &["description"];
/// Columns with ids of Stripe that may name a payment, a refund or a pay-out.
const IDS: [Names; 9] = [
    &["sourceid", "source"],
    &["paymentintentid"],
    &["chargeid"],
    &["refundid"],
    &["disputeid"],
    &["automaticpayoutid", "payoutid"],
    &["transfer"],
    &["clientreferenceid"],
    &["orderid"],
];

/// The table, if the file is one of these reports.
pub(super) fn table(text: &str) -> Result<Option<Table>, StatementError> {
    Table::find(text, &[ID, KIND, GROSS, FEE, NET, CURRENCY, CREATED])
}

fn kind(name: &str, description: &str) -> LineKind {
    match name.to_ascii_lowercase().replace(' ', "_").as_str() {
        "charge" | "payment" => LineKind::Payment,
        "refund"
        | "payment_refund"
        | "partial_capture_reversal"
        | "charge_failure"
        | "payment_failure_refund" => LineKind::Refund,
        "refund_failure" | "payment_refund_failure" => LineKind::ReturnedRefund,
        "dispute" => LineKind::Chargeback,
        "dispute_reversal" => LineKind::ReversedChargeback,
        "payout" => LineKind::PayOut,
        "payout_reversal" | "payout_failure" | "payout_cancel" => LineKind::ReturnedPayOut,
        "fee" | "stripe_fee" | "application_fee" | "network_cost" | "tax" | "tax_fee" => LineKind::Fee,
        // The dashboard's export calls disputes adjustments.
        "adjustment" => match description.to_ascii_lowercase() {
            text if text.contains("reversal") => LineKind::ReversedChargeback,
            text if text.contains("chargeback") || text.contains("dispute") => LineKind::Chargeback,
            _ => LineKind::Other,
        },
        _ => LineKind::Other,
    }
}

/// The columns of a report.
struct Columns {
    id: Option<Column>,
    kind: Option<Column>,
    gross: Option<Column>,
    fee: Option<Column>,
    net: Option<Column>,
    currency: Option<Column>,
    created: Option<Column>,
    description: Option<Column>,
    references: Vec<Column>,
}

/// Reads the rows: a statement for each account and currency.
pub(super) fn read(table: &Table, spelling: Spelling) -> Result<Vec<Statement>, StatementError> {
    let mut references: Vec<Column> = IDS.iter().filter_map(|names| table.column(names)).collect();
    references.extend(table.columns_with("metadata"));
    let columns = Columns {
        id: table.column(ID),
        kind: table.column(KIND),
        gross: table.column(GROSS),
        fee: table.column(FEE),
        net: table.column(NET),
        currency: table.column(CURRENCY),
        created: table.column(CREATED),
        description: table.column(DESCRIPTION),
        references,
    };
    let account = table.column(ACCOUNT);
    let is_movement =
        |row: &&Row| !(row.text(columns.id).is_empty() && row.text(columns.currency).is_empty());
    let conventions = table.conventions(
        spelling,
        &[columns.gross, columns.fee, columns.net],
        |row| Currency::from_code(row.text(columns.currency)),
        &[columns.created],
    )?;
    let mut lines: BTreeMap<(String, Currency), Vec<Line>> = BTreeMap::new();
    for row in table.rows().iter().filter(is_movement) {
        let currency = row.currency(columns.currency)?;
        let account = if row.text(account).is_empty() { "Stripe" } else { row.text(account) };
        lines.entry((account.to_owned(), currency)).or_default().push(line(
            row,
            currency,
            &columns,
            conventions,
        )?);
    }
    if lines.is_empty() {
        return Err(StatementError::new("the file has a header and no movements"));
    }
    let statement = |((account, currency), lines): ((String, Currency), Vec<Line>)| {
        let days = lines.iter().map(|line| line.date);
        let name =
            format!("{} to {}", days.clone().min().unwrap_or_default(), days.max().unwrap_or_default());
        let format = Format::Stripe;
        Statement { format, account, currency, name, number: None, opening: None, closing: None, lines }
    };
    Ok(lines.into_iter().map(statement).collect())
}

fn line(
    row: &Row,
    currency: Currency,
    columns: &Columns,
    conventions: Conventions,
) -> Result<Line, StatementError> {
    let amount = |column| row.amount(column, currency, conventions);
    let (gross, fee, net): (Amount, Amount, Amount) =
        (amount(columns.gross)?, amount(columns.fee)?, amount(columns.net)?);
    if gross - fee != net {
        let [gross, fee, net] = [gross, fee, net].map(|amount| amount.to_text(currency));
        return Err(StatementError::at(
            row.line,
            format!("amount {gross} less fee {fee} is not net {net}: the file was changed or damaged"),
        ));
    }
    let mut references = References::default();
    for column in &columns.references {
        references.add(row.reference(Some(*column))?);
    }
    let description = row.text(columns.description).to_owned();
    let id = Some(row.reference(columns.id)?).filter(|id| !id.is_empty()).map(str::to_owned);
    Ok(Line {
        position: row.line,
        date: row.date(columns.created, conventions)?,
        kind: kind(row.text(columns.kind), &description),
        net,
        fee,
        original: None,
        id,
        references: references.finish(),
        description,
    })
}

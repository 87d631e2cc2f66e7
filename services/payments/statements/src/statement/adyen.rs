//! Parses Adyen's settlement details report (CSV). A batch ends by paying out its balance, so the lines of a
//! complete batch sum to zero.

use super::table::{Column, Names, Row, Table};
use super::text::Text;
use super::{
    Amount, Balance, Currency, Format, Line, LineKind, References, Statement, StatementError, StatementNumber,
};
use std::collections::BTreeMap;

const PSP_REFERENCE: Names = &["pspreference"];
const KIND: Names = &["type"];
const CREATED: Names = &["creationdate"];
const GROSS_CURRENCY: Names = &["grosscurrency"];
const GROSS_DEBIT: Names = &["grossdebitgc"];
const GROSS_CREDIT: Names = &["grosscreditgc"];
const NET_CURRENCY: Names = &["netcurrency"];
const NET_DEBIT: Names = &["netdebitnc"];
const NET_CREDIT: Names = &["netcreditnc"];
const ACCOUNT: Names = &["merchantaccount"];
const BATCH: Names = &["batchnumber"];
const MERCHANT_REFERENCE: Names = &["merchantreference"];
const MODIFICATION: Names = &["modificationreference"];
const MODIFICATION_MERCHANT: Names = &["modificationmerchantreference"];
const METHOD: Names = &["paymentmethod"];
/// The columns that add up to the fee. A row has either a commission, or the other three components.
const FEES: [Names; 4] = [&["commissionnc"], &["markupnc"], &["schemefeesnc"], &["interchangenc"]];

/// Returns the table if the file has the header of Adyen's settlement details report.
pub(super) fn table(text: &Text<'_>) -> Option<Table> {
    Table::find(text, &[PSP_REFERENCE, KIND, CREATED, NET_CURRENCY, NET_DEBIT, NET_CREDIT])
}

fn kind(name: &str) -> LineKind {
    match name.to_ascii_lowercase().as_str() {
        "settled" | "settledbulk" | "settledininstallments" | "settledexternally" => LineKind::Payment,
        "refunded" | "refundedbulk" | "refundedininstallments" | "refundedexternally" => LineKind::Refund,
        "refundedreversed" => LineKind::ReturnedRefund,
        "chargeback" | "secondchargeback" | "chargebackexternally" => LineKind::Chargeback,
        "chargebackreversed" | "chargebackreversedexternally" => LineKind::ReversedChargeback,
        "merchantpayout" => LineKind::PayOut,
        "merchantpayin" => LineKind::ReturnedPayOut,
        "fee" | "misccosts" | "paymentcost" | "invoicededuction" | "depositcorrectionfee" => LineKind::Fee,
        "balancetransfer" => LineKind::CarriedBalance,
        "reserveadjustment" => LineKind::Reserve,
        _ => LineKind::Other,
    }
}

/// The columns of the report.
struct Columns {
    psp_reference: Option<Column>,
    modification: Option<Column>,
    references: [Option<Column>; 4],
    kind: Option<Column>,
    created: Option<Column>,
    method: Option<Column>,
    gross_currency: Option<Column>,
    gross: [Option<Column>; 2],
    net: [Option<Column>; 2],
    fees: [Option<Column>; 4],
}

/// Reads the rows: a statement for each account, batch and currency.
pub(super) fn read(text: &mut Text<'_>, table: &Table) -> Result<Vec<Statement>, StatementError> {
    let [psp_reference, modification] = [PSP_REFERENCE, MODIFICATION].map(|names| table.column(names));
    let columns = Columns {
        psp_reference,
        modification,
        references: [
            table.column(MERCHANT_REFERENCE),
            psp_reference,
            modification,
            table.column(MODIFICATION_MERCHANT),
        ],
        kind: table.column(KIND),
        created: table.column(CREATED),
        method: table.column(METHOD),
        gross_currency: table.column(GROSS_CURRENCY),
        gross: [table.column(GROSS_CREDIT), table.column(GROSS_DEBIT)],
        net: [table.column(NET_CREDIT), table.column(NET_DEBIT)],
        fees: FEES.map(|names| table.column(names)),
    };
    let net_currency = table.column(NET_CURRENCY);
    let [account, batch] = [ACCOUNT, BATCH].map(|names| table.column(names));
    let mut batches: BTreeMap<(String, String, Currency), Vec<Line>> = BTreeMap::new();
    table.for_each_row(text, |row| {
        let currency = row.currency(net_currency)?;
        let key = (row.text(account).to_owned(), row.text(batch).to_owned(), currency);
        batches.entry(key).or_default().push(line(row, currency, &columns)?);
        Ok(())
    })?;
    if batches.is_empty() {
        return Err(StatementError::new("the file has a header and no movements"));
    }
    Ok(batches
        .into_iter()
        .map(|((account, batch, currency), lines)| statement(account, &batch, currency, lines))
        .collect())
}

fn statement(account: String, batch: &str, currency: Currency, lines: Vec<Line>) -> Statement {
    let date = lines.iter().map(|line| line.date).max().unwrap_or_default();
    // A closed batch pays out its balance or carries it forward, so it runs from zero to zero. Without such a
    // line there are no balances to verify.
    let zero = Balance { amount: Amount::ZERO, date };
    let is_closed = lines.iter().any(|line| matches!(line.kind, LineKind::PayOut | LineKind::CarriedBalance));
    let balance = is_closed.then_some(zero);
    let number = batch.parse().ok().map(|number| StatementNumber { number, page: None });
    Statement {
        format: Format::Adyen,
        account,
        currency,
        name: format!("batch {batch}"),
        number,
        opening: balance,
        closing: balance,
        revision: None,
        lines,
    }
}

fn line(row: &Row, currency: Currency, columns: &Columns) -> Result<Line, StatementError> {
    let difference = |[credit, debit]: [Option<Column>; 2], currency| {
        Ok::<_, StatementError>(row.amount(credit, currency)? - row.amount(debit, currency)?)
    };
    let net = difference(columns.net, currency)?;
    let mut fee = Amount::ZERO;
    for column in columns.fees {
        fee += row.amount(column, currency)?;
    }
    let kind = kind(row.text(columns.kind));
    let mut original = None;
    if !row.text(columns.gross_currency).is_empty() {
        let gross_currency = row.currency(columns.gross_currency)?;
        let gross = difference(columns.gross, gross_currency)?;
        if gross_currency != currency {
            original = Some((gross, gross_currency));
        } else if !gross.is_zero() {
            // Derive the fee from gross and net, because some accounts' reports have extra deduction columns.
            fee = gross - net;
        }
    }
    let mut references = References::default();
    for column in columns.references {
        references.add(row.reference(column)?);
    }
    // A payment and its refunds share the PSP reference; a refund has a modification reference too.
    let text = row.text(columns.kind);
    let ids = [row.reference(columns.psp_reference)?, row.reference(columns.modification)?];
    let id = ids
        .iter()
        .any(|id| !id.is_empty())
        .then(|| format!("{text} {} {}", ids[0], ids[1]).trim().to_owned());
    let method = row.text(columns.method);
    Ok(Line {
        position: row.line,
        date: row.date(columns.created)?,
        kind,
        net,
        fee,
        original,
        id,
        references: references.finish(),
        description: if method.is_empty() { text.to_owned() } else { format!("{text}, {method}") },
        pay_out: None,
    })
}

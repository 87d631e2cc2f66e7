//! Parses Stripe's balance transactions from CSV: the dashboard's export, and the itemized reports "Balance
//! change from activity", "Payout reconciliation" and "Payouts". These files list only changes, with no
//! opening or closing balance.

use super::table::{Column, Names, Row, Table};
use super::text::Text;
use super::{Amount, Currency, Format, Line, LineKind, PayOutName, References, Statement, StatementError};
use std::collections::BTreeMap;

const ID: Names = &["balancetransactionid", "id"];
const KIND: Names = &["reportingcategory", "type"];
const GROSS: Names = &["gross", "amount"];
const FEE: Names = &["fee", "fees"];
const NET: Names = &["net"];
const CURRENCY: Names = &["currency"];
const CREATED: Names = &["createdutc", "created", "effectiveatutc", "effectiveat"];
/// The effective date column. Only Stripe's "Payouts" report has it, so its presence identifies that report.
const EFFECTIVE: Names = &["effectiveatutc", "effectiveat"];
const CUSTOMER_AMOUNT: Names = &["customerfacingamount"];
const CUSTOMER_CURRENCY: Names = &["customerfacingcurrency"];
const PAY_OUT: Names = &["automaticpayoutid"];
const PAY_OUT_DATE: Names = &["automaticpayouteffectiveatutc", "automaticpayouteffectiveat"];
/// The account name used for rows that have no connected account.
pub(super) const OWN_ACCOUNT: &str = "Stripe";
const ACCOUNT: Names = &["connectedaccount", "account"];
const DESCRIPTION: Names = &["description"];
/// The columns whose ids may identify a payment, a refund or a pay-out.
const IDS: [Names; 9] = [
    &["sourceid", "source"],
    &["paymentintentid"],
    &["chargeid"],
    &["refundid"],
    &["disputeid"],
    &["automaticpayoutid", "payoutid"],
    &["transfer", "transferid"],
    &["clientreferenceid"],
    &["orderid"],
];

/// The id prefixes of the source objects that cause balance transactions, such as charges and refunds.
const SOURCE_PREFIXES: [&str; 7] = ["ch_", "py_", "re_", "pyr_", "tr_", "trr_", "po_"];

/// Returns the table if the file has the header of a supported Stripe report.
pub(super) fn table(text: &Text<'_>) -> Option<Table> {
    Table::find(text, &[ID, KIND, GROSS, FEE, NET, CURRENCY, CREATED])
}

/// Maps Stripe's reporting category or balance transaction type to a line kind.
pub(super) fn kind(name: &str, description: &str) -> LineKind {
    match name.to_ascii_lowercase().replace(' ', "_").as_str() {
        "charge" | "payment" => LineKind::Payment,
        "refund" | "payment_refund" | "partial_capture_reversal" => LineKind::Refund,
        "charge_failure" | "payment_failure_refund" => LineKind::FailedPayment,
        "transfer" => LineKind::SellerTransfer,
        "transfer_reversal" | "transfer_refund" | "transfer_cancel" | "transfer_failure" => {
            LineKind::ReversedSellerTransfer
        }
        "refund_failure" | "payment_refund_failure" => LineKind::ReturnedRefund,
        "dispute" => LineKind::Chargeback,
        "dispute_reversal" => LineKind::ReversedChargeback,
        "payout" => LineKind::PayOut,
        "payout_reversal" | "payout_failure" | "payout_cancel" => LineKind::ReturnedPayOut,
        "fee" | "stripe_fee" | "application_fee" | "network_cost" | "tax" | "tax_fee" | "stripe_fx_fee" => {
            LineKind::Fee
        }
        "connect_reserved_funds"
        | "risk_reserved_funds"
        | "reserve_transaction"
        | "reserved_funds"
        | "reserve_hold"
        | "reserve_release"
        | "payout_minimum_balance_hold"
        | "payout_minimum_balance_release" => LineKind::Reserve,
        // The dashboard's export labels disputes as adjustments, so classify them by their description.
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
    customer_amount: Option<Column>,
    customer_currency: Option<Column>,
    pay_out: Option<Column>,
    pay_out_date: Option<Column>,
    lists_pay_outs: bool,
}

/// Reads the rows: a statement for each account and currency.
pub(super) fn read(text: &mut Text<'_>, table: &Table) -> Result<Vec<Statement>, StatementError> {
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
        customer_amount: table.column(CUSTOMER_AMOUNT),
        customer_currency: table.column(CUSTOMER_CURRENCY),
        pay_out: table.column(PAY_OUT),
        pay_out_date: table.column(PAY_OUT_DATE),
        lists_pay_outs: table.column(EFFECTIVE).is_some(),
    };
    let account = table.column(ACCOUNT);
    let mut lines: BTreeMap<(String, Currency), Vec<Line>> = BTreeMap::new();
    table.for_each_row(text, |row| {
        if SOURCE_PREFIXES.iter().any(|prefix| row.text(columns.id).starts_with(prefix)) {
            return Err(StatementError::at(
                row.line,
                "this export of a pay-out names no balance transactions (txn_...), so its rows cannot be told from those that were read: \
                 download the report \"Payout reconciliation\" as itemized CSV, or use --fetch",
            ));
        }
        let currency = row.currency(columns.currency)?;
        let account = if row.text(account).is_empty() { OWN_ACCOUNT } else { row.text(account) };
        let line = line(row, currency, &columns)?;
        lines.entry((account.to_owned(), currency)).or_default().push(line);
        Ok(())
    })?;
    if lines.is_empty() {
        return Err(StatementError::new("the file has a header and no movements"));
    }
    Ok(lines.into_iter().map(|((account, currency), lines)| statement(account, currency, lines)).collect())
}

/// Builds a statement from `lines`, named after their date range.
pub(super) fn statement(account: String, currency: Currency, lines: Vec<Line>) -> Statement {
    let days = lines.iter().map(|line| line.date);
    let name = format!("{} to {}", days.clone().min().unwrap_or_default(), days.max().unwrap_or_default());
    let format = Format::Stripe;
    Statement {
        format,
        account,
        currency,
        name,
        number: None,
        opening: None,
        closing: None,
        revision: None,
        lines,
    }
}

/// If Stripe converted the payment, returns the amount in the customer's currency with the same sign as
/// `gross`.
pub(super) fn original(
    amount: Amount,
    currency: Currency,
    gross: Amount,
    settled_in: Currency,
) -> Option<(Amount, Currency)> {
    let amount = if gross.is_negative() { -amount.abs() } else { amount.abs() };
    (currency != settled_in).then_some((amount, currency))
}

fn line(row: &Row, currency: Currency, columns: &Columns) -> Result<Line, StatementError> {
    let description = row.text(columns.description).to_owned();
    let kind = kind(row.text(columns.kind), &description);
    let (gross, fee) = amounts(row, kind, currency, columns)?;
    let mut references = References::default();
    for column in &columns.references {
        references.add(row.reference(Some(*column))?);
    }
    let mut converted = None;
    if !row.text(columns.customer_currency).is_empty() && !row.text(columns.customer_amount).is_empty() {
        let paid_in = row.currency(columns.customer_currency)?;
        let paid = row.amount(columns.customer_amount, paid_in)?;
        converted = original(paid, paid_in, gross, currency);
    }
    let mut pay_out = None;
    // Record which automatic pay-out includes this row, so that the pay-out's rows can be summed. Skip the
    // row of the pay-out itself, which has the same pay-out id but must not count towards that sum.
    if kind != LineKind::PayOut && !row.text(columns.pay_out).is_empty() {
        let has_date = !row.text(columns.pay_out_date).is_empty();
        let date = has_date.then(|| row.date(columns.pay_out_date)).transpose()?;
        pay_out = Some(Box::new(PayOutName { id: row.text(columns.pay_out).to_owned(), date }));
    }
    Ok(Line {
        position: row.line,
        date: row.date(columns.created)?,
        kind,
        net: gross - fee,
        fee,
        original: converted,
        id: Some(row.reference(columns.id)?).filter(|id| !id.is_empty()).map(str::to_owned),
        references: references.finish(),
        description,
        pay_out,
    })
}

/// Reads a row's gross amount and fee, checks them against its net amount, and normalises their signs so that
/// `gross - fee` is the change in the balance.
fn amounts(
    row: &Row,
    kind: LineKind,
    currency: Currency,
    columns: &Columns,
) -> Result<(Amount, Amount), StatementError> {
    let amount = |column| row.amount(column, currency);
    let (gross, fee, net) = (amount(columns.gross)?, amount(columns.fee)?, amount(columns.net)?);
    if gross - fee != net && !(columns.lists_pay_outs && gross + fee == net) {
        let [gross, fee, net] = [gross, fee, net].map(|amount| amount.to_text(currency));
        return Err(StatementError::at(
            row.line,
            format!("amount {gross} less fee {fee} is not net {net}: the file was changed or damaged"),
        ));
    }
    // Stripe's "Payouts" report shows money that leaves the balance as a positive amount, so correct the
    // signs for that report.
    Ok(match kind {
        LineKind::PayOut if columns.lists_pay_outs => (-gross.abs(), fee.abs()),
        LineKind::ReturnedPayOut if columns.lists_pay_outs => (gross.abs(), -fee.abs()),
        _ => (gross, fee),
    })
}

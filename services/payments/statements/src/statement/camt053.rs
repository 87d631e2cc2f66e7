//! Parses ISO 20022 camt.053 bank statements. One parser handles all versions, since they differ in only a
//! few elements.

use super::text::Text;
use super::xml::{self, Element};
use super::{
    Amount, Balance, Currency, Format, Line, LineKind, References, Statement, StatementError, StatementNumber,
};
use jiff::civil::Date;
use std::collections::BTreeMap;
use std::mem::take;

/// ISO 20022 messages that are easily mistaken for camt.053, each with the error to show.
const OTHER_MESSAGES: [(&str, &str); 3] = [
    (
        "BkToCstmrAcctRpt",
        "this is a report within the day (camt.052): ask the bank for the statement, camt.053",
    ),
    ("BkToCstmrDbtCdtNtfctn", "this is a notification (camt.054): ask the bank for the statement, camt.053"),
    ("CstmrCdtTrfInitn", "this is a payment order (pain.001) and no statement"),
];

/// Reads the statements of a file. Some banks put several documents into one.
pub(super) fn read(text: &mut Text<'_>) -> Result<Vec<Statement>, StatementError> {
    let mut reader = Reader::default();
    xml::read(text.reader()?, |element, parents| reader.handle(element, parents))?;
    if reader.statements.is_empty() {
        return Err(StatementError::new("the file has no statement (Stmt)"));
    }
    Ok(reader.statements)
}

/// The parser state carried from one XML element to the next.
#[derive(Default)]
struct Reader {
    statements: Vec<Statement>,
    /// Whether the current document contains a camt.053 message.
    has_message: bool,
    /// The lines of the current statement.
    lines: Vec<Line>,
    /// The currencies of the current statement's entries, each with the line number of its first use.
    currencies: BTreeMap<Currency, usize>,
    /// The transactions of the current entry.
    transactions: Vec<Transaction>,
}

/// The relevant fields of one transaction (`TxDtls`) within an entry.
struct Transaction {
    line: usize,
    /// The transaction's amount. A parse error is stored instead of raised, because it matters only if the
    /// enclosing entry has the status `BOOK`. Other entries are skipped.
    amount: Result<Option<PartAmount>, StatementError>,
    references: Vec<String>,
    texts: Vec<String>,
    is_returned: bool,
}

struct PartAmount {
    amount: Amount,
    currency: Currency,
    /// `None` if the transaction inherits its entry's credit or debit indicator.
    is_credit: Option<bool>,
    /// The charges included in `amount`, or `None` if they are unreadable.
    fee: Option<Amount>,
}

impl Reader {
    /// Processes a completed element. Returns true to keep it in the tree because its parent will need it.
    fn handle(&mut self, element: &Element, parents: &[Element]) -> Result<bool, StatementError> {
        let is_in = |name: &str| parents.last().is_some_and(|parent| parent.name == name);
        let other_message = |name: &str| OTHER_MESSAGES.iter().find(|(other, _)| *other == name);
        let mut is_needed = false;
        match element.name.as_str() {
            "TxDtls" if is_in("NtryDtls") => self.transactions.push(transaction(element)),
            "Ntry" if is_in("Stmt") => self.entry(element)?,
            "Ntry" => self.transactions.clear(),
            "Stmt" if is_in("BkToCstmrStmt") => self.statement(element)?,
            "BkToCstmrStmt" => self.has_message = true,
            name if parents.len() <= 2 && other_message(name).is_some() => {
                return Err(StatementError::new(other_message(name).map_or("", |(_, cause)| cause)));
            }
            _ => is_needed = true,
        }
        if parents.is_empty() && !take(&mut self.has_message) {
            return Err(StatementError::new("this XML is not a statement in camt.053"));
        }
        Ok(is_needed)
    }

    fn statement(&mut self, node: &Element) -> Result<(), StatementError> {
        let id = node.at(&["Acct", "Id"]);
        let account = id.and_then(|id| id.text_at(&["IBAN"]).or(id.text_at(&["Othr", "Id"])));
        let balances = node.all("Bal").map(balance).collect::<Result<Vec<_>, _>>()?;
        let currency = match balances.first() {
            Some(balance) => balance.currency,
            None => currency(node, node.text_at(&["Acct", "Ccy"]).unwrap_or_default())?,
        };
        if let Some(other) = balances.iter().find(|balance| balance.currency != currency) {
            return Err(node.error(format!("it has balances in {currency} and {}", other.currency)));
        }
        if let Some((other, line)) =
            take(&mut self.currencies).into_iter().find(|(other, _)| *other != currency)
        {
            return Err(StatementError::at(line, format!("an entry in {other} on an account in {currency}")));
        }
        let of = |code: &'static str| {
            balances.iter().filter(move |balance| balance.code == code).map(|balance| balance.balance)
        };
        // Pages of a long statement begin and end with interim balances.
        let interim: Vec<Balance> = of("ITBD").collect();
        let opening = of("OPBD").next().or(of("PRCD").next());
        let closing = of("CLBD").next();
        let opening = opening.or(interim.first().copied().filter(|_| interim.len() > 1 || closing.is_some()));
        let closing = closing.or(interim.last().copied());
        let number = ["ElctrncSeqNb", "LglSeqNb"].iter().find_map(|name| node.text_at(&[name])?.parse().ok());
        let page = node.text_at(&["StmtPgntn", "PgNb"]).and_then(|page| page.parse().ok());
        self.lines.shrink_to_fit();
        self.statements.push(Statement {
            format: Format::Camt053,
            account: account.unwrap_or_default().split_whitespace().collect(),
            currency,
            name: node.text_at(&["Id"]).unwrap_or_default().to_owned(),
            number: number.map(|number| StatementNumber { number, page }),
            opening,
            closing,
            revision: None,
            lines: take(&mut self.lines),
        });
        Ok(())
    }

    /// Converts a booked entry into lines. A batch is split into one line per transaction if their amounts
    /// sum to the entry's.
    fn entry(&mut self, node: &Element) -> Result<(), StatementError> {
        let transactions = take(&mut self.transactions);
        let status = node.text_at(&["Sts", "Cd"]).or(node.text_at(&["Sts"]));
        if status.is_some_and(|status| status != "BOOK") {
            return Ok(());
        }
        let (amount, currency) =
            amount(node.at(&["Amt"]).ok_or_else(|| node.error("this entry has no amount"))?)?;
        self.currencies.entry(currency).or_insert(node.line);
        let net = if is_credit(node)? { amount } else { -amount };
        let date = match date(node, "BookgDt")? {
            Some(date) => date,
            None => date(node, "ValDt")?.ok_or_else(|| node.error("this entry has no date"))?,
        };
        let entry = Line {
            position: node.line,
            date,
            kind: LineKind::Transfer,
            net,
            fee: deducted_fee(node, currency)?,
            original: None,
            id: node.text_at(&["AcctSvcrRef"]).map(str::to_owned),
            references: Vec::new(),
            description: node.text_at(&["AddtlNtryInf"]).unwrap_or_default().to_owned(),
            pay_out: None,
        };
        let references = ["NtryRef", "AcctSvcrRef"].map(|name| node.text_at(&[name]).unwrap_or_default());
        let mut parts = Vec::new();
        for transaction in &transactions {
            let part = transaction.amount.as_ref().map_err(Clone::clone)?.as_ref();
            parts.push(part.filter(|part| part.currency == currency).map(|part| {
                if part.is_credit.unwrap_or(!net.is_negative()) { part.amount } else { -part.amount }
            }));
        }
        let parts: Option<Vec<Amount>> = parts.into_iter().collect();
        // Some banks repeat the batch total in every transaction. The parts then do not add up, so keep the
        // entry as one line.
        match parts.filter(|parts| parts.len() > 1 && parts.iter().copied().sum::<Amount>() == net) {
            Some(parts) => {
                let fees = split_fee(entry.fee, &transactions, &parts, currency);
                for (index, (transaction, part)) in transactions.into_iter().zip(parts).enumerate() {
                    let id = entry.id.as_ref().map(|id| format!("{id}/{}", index + 1));
                    let (fee, position) = (fees[index], transaction.line);
                    let line = Line { net: part, fee, position, id, ..entry.clone() };
                    self.lines.push(describe(line, references, &[transaction]));
                }
            }
            None => self.lines.push(describe(entry, references, &transactions)),
        }
        Ok(())
    }
}

fn currency(node: &Element, code: &str) -> Result<Currency, StatementError> {
    Currency::from_code(code).ok_or_else(|| node.error(format!("{code:?} is not a currency")))
}

/// The amount and currency of an element such as `<Amt Ccy="EUR">12.50</Amt>`.
fn amount(node: &Element) -> Result<(Amount, Currency), StatementError> {
    let text = node.text.trim();
    let amount = Amount::parse(text).map_err(|error| node.error(format!("{text:?}: {error}")))?;
    Ok((amount, currency(node, &node.currency)?))
}

/// Whether money came in.
fn is_credit(node: &Element) -> Result<bool, StatementError> {
    match node.text_at(&["CdtDbtInd"]) {
        Some("CRDT") => Ok(true),
        Some("DBIT") => Ok(false),
        _ => Err(node.error("it does not say whether it is a credit or a debit (CdtDbtInd)")),
    }
}

fn date(node: &Element, name: &str) -> Result<Option<Date>, StatementError> {
    let Some(date) = node.at(&[name]) else { return Ok(None) };
    // Older files put the date directly in the element, without a `Dt` or `DtTm` child.
    let text = date.text_at(&["Dt"]).or_else(|| date.text_at(&["DtTm"])).unwrap_or(date.text.trim());
    let day = text.get(..10).and_then(|day| day.parse().ok());
    day.map(Some).ok_or_else(|| date.error(format!("{text:?} is not a date such as 2026-12-24")))
}

struct NamedBalance<'a> {
    code: &'a str,
    currency: Currency,
    balance: Balance,
}

fn balance(node: &Element) -> Result<NamedBalance<'_>, StatementError> {
    let (amount, currency) =
        amount(node.at(&["Amt"]).ok_or_else(|| node.error("this balance has no amount"))?)?;
    let amount = if is_credit(node)? { amount } else { -amount };
    let date = date(node, "Dt")?.ok_or_else(|| node.error("this balance has no date"))?;
    let code = node.text_at(&["Tp", "CdOrPrtry", "Cd"]).unwrap_or_default();
    Ok(NamedBalance { code, currency, balance: Balance { amount, date } })
}

/// Sums the charges included in the amount of an entry or transaction. Charges in another currency are
/// ignored, because their value in the account's currency is unknown.
fn deducted_fee(node: &Element, currency: Currency) -> Result<Amount, StatementError> {
    let mut fee = Amount::ZERO;
    let records = node.all("Chrgs").flat_map(|charges| charges.all("Rcrd"));
    for record in records.filter(|record| record.text_at(&["ChrgInclInd"]) == Some("true")) {
        if let Some((amount, _)) =
            record.at(&["Amt"]).map(amount).transpose()?.filter(|(_, charged_in)| *charged_in == currency)
        {
            fee += if record.text_at(&["CdtDbtInd"]) == Some("CRDT") { -amount } else { amount };
        }
    }
    Ok(fee)
}

/// Allocates the charges included in a batch entry to its transactions, whose signed amounts are `parts`.
/// Uses the bank's itemization if that adds up to `fee`, and otherwise divides `fee` pro rata.
fn split_fee(fee: Amount, transactions: &[Transaction], parts: &[Amount], currency: Currency) -> Vec<Amount> {
    let itemized: Option<Vec<Amount>> =
        transactions.iter().map(|transaction| transaction.amount.as_ref().ok()?.as_ref()?.fee).collect();
    if let Some(fees) = itemized.filter(|fees| fees.iter().copied().sum::<Amount>() == fee) {
        return fees;
    }
    // If one of the batch's transactions is the bank's charge itself, that charge already gets its own line.
    // Allocate no fee, so that it is not counted twice.
    if parts.contains(&-fee) {
        return vec![Amount::ZERO; parts.len()];
    }
    let weights: Vec<Amount> = parts.iter().map(|part| part.abs()).collect();
    let shares = fee.abs().divide(&weights, currency);
    shares.into_iter().map(|share| if fee.is_negative() { -share } else { share }).collect()
}

fn transaction(node: &Element) -> Transaction {
    let mut references: Vec<&str> =
        node.all("Refs").flat_map(|refs| &refs.children).map(|reference| reference.text.as_str()).collect();
    let mut texts: Vec<&str> = Vec::new();
    for party in ["Dbtr", "Cdtr"].iter().filter_map(|party| node.at(&["RltdPties", party])) {
        texts.extend(party.text_at(&["Nm"]).or_else(|| party.text_at(&["Pty", "Nm"])));
    }
    for remittance in node.all("RmtInf") {
        let unstructured = remittance.all("Ustrd").filter(|node| !node.text.is_empty());
        texts.extend(unstructured.map(|node| node.text.trim()));
        references.extend(remittance.all("Strd").filter_map(|node| node.text_at(&["CdtrRefInf", "Ref"])));
    }
    texts.extend(node.text_at(&["AddtlTxInf"]));
    let part = |element| {
        let (amount, currency) = amount(element)?;
        let is_credit = node.at(&["CdtDbtInd"]).map(|_| is_credit(node)).transpose()?;
        Ok(PartAmount { amount, currency, is_credit, fee: deducted_fee(node, currency).ok() })
    };
    Transaction {
        line: node.line,
        amount: node.at(&["Amt"]).or_else(|| node.at(&["AmtDtls", "TxAmt", "Amt"])).map(part).transpose(),
        references: references.into_iter().map(str::to_owned).collect(),
        texts: texts.into_iter().map(str::to_owned).collect(),
        is_returned: node.at(&["RtrInf"]).is_some(),
    }
}

/// Adds the references and descriptions of an entry's transactions, and the entry's own references.
fn describe(mut line: Line, entry_references: [&str; 2], transactions: &[Transaction]) -> Line {
    let mut references = References::default();
    let mut texts: Vec<&str> = Vec::new();
    for transaction in transactions {
        transaction.references.iter().for_each(|reference| references.add(reference));
        texts.extend(transaction.texts.iter().map(String::as_str));
        if transaction.is_returned {
            line.kind = LineKind::ReturnedPayOut;
        }
    }
    entry_references.into_iter().for_each(|reference| references.add(reference));
    line.references = references.finish();
    if !texts.is_empty() {
        line.description = texts.join(" ");
    }
    line
}

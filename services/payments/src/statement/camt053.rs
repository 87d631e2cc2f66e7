//! camt.053 of ISO 20022, in all versions: they differ in few elements.

use super::{
    Amount, Balance, Currency, Format, Line, LineKind, References, Statement, StatementError, StatementNumber,
};
use jiff::civil::Date;
use roxmltree::{Document, Node};

/// Messages that look alike, and what is wrong with them.
const OTHER_MESSAGES: [(&str, &str); 3] = [
    (
        "BkToCstmrAcctRpt",
        "this is a report within the day (camt.052): ask the bank for the statement, camt.053",
    ),
    ("BkToCstmrDbtCdtNtfctn", "this is a notification (camt.054): ask the bank for the statement, camt.053"),
    ("CstmrCdtTrfInitn", "this is a payment order (pain.001) and no statement"),
];

/// Reads the statements of a file. Some banks put several documents into one.
pub(super) fn read(text: &str) -> Result<Vec<Statement>, StatementError> {
    let mut starts: Vec<usize> = text.match_indices("<?xml").map(|(at, _)| at).collect();
    if starts.first() != Some(&0) {
        // Blanks before the declaration are no XML, and harmless.
        let from = text.len() - text.trim_start().len();
        if starts.first() != Some(&from) {
            starts.insert(0, from);
        }
    }
    let ends = starts.iter().skip(1).copied().chain([text.len()]);
    let mut statements = Vec::new();
    for (start, end) in starts.iter().copied().zip(ends) {
        let lines_before = text[..start].matches('\n').count();
        read_document(text[start..end].trim_end(), lines_before, &mut statements)?;
    }
    if statements.is_empty() {
        return Err(StatementError::new("the file has no statement (Stmt)"));
    }
    Ok(statements)
}

fn read_document(
    text: &str,
    lines_before: usize,
    statements: &mut Vec<Statement>,
) -> Result<(), StatementError> {
    let document = Document::parse(text).map_err(|error| {
        let line = lines_before + usize::try_from(error.pos().row).unwrap_or(1);
        StatementError::at(line, format!("the file was cut off or changed, get it again ({error})"))
    })?;
    let named = |name: &str| document.descendants().find(|node| node.tag_name().name() == name);
    let Some(message) = named("BkToCstmrStmt") else {
        let other = OTHER_MESSAGES.iter().find(|(name, _)| named(name).is_some());
        let cause = other.map_or("this XML is no statement in camt.053", |(_, cause)| cause);
        return Err(StatementError::new(cause));
    };
    for node in children(message, "Stmt") {
        statements.push(Reader { document: &document, lines_before }.statement(node)?);
    }
    Ok(())
}

fn children<'a, 'i: 'a>(node: Node<'a, 'i>, name: &'a str) -> impl Iterator<Item = Node<'a, 'i>> + 'a {
    node.children().filter(move |child| child.tag_name().name() == name)
}

/// The element at this path. Where an element is repeated, the first one counts.
fn at<'a, 'i: 'a>(node: Node<'a, 'i>, path: &[&'a str]) -> Option<Node<'a, 'i>> {
    path.iter().try_fold(node, |node, name| children(node, name).next())
}

fn text_at<'a, 'i: 'a>(node: Node<'a, 'i>, path: &[&'a str]) -> Option<&'a str> {
    at(node, path)?.text().map(str::trim).filter(|text| !text.is_empty())
}

struct Reader<'a, 'i> {
    document: &'a Document<'i>,
    lines_before: usize,
}

impl<'a, 'i: 'a> Reader<'a, 'i> {
    fn line_of(&self, node: Node<'a, 'i>) -> usize {
        let row = self.document.text_pos_at(node.range().start).row;
        self.lines_before + usize::try_from(row).unwrap_or(usize::MAX)
    }

    fn error(&self, node: Node<'a, 'i>, cause: impl Into<String>) -> StatementError {
        StatementError::at(self.line_of(node), cause)
    }

    fn statement(&self, node: Node<'a, 'i>) -> Result<Statement, StatementError> {
        let id = at(node, &["Acct", "Id"]);
        let account = id.and_then(|id| text_at(id, &["IBAN"]).or(text_at(id, &["Othr", "Id"])));
        let balances = children(node, "Bal").map(|node| self.balance(node)).collect::<Result<Vec<_>, _>>()?;
        let currency = match balances.first() {
            Some(balance) => balance.currency,
            None => self.currency(node, text_at(node, &["Acct", "Ccy"]).unwrap_or_default())?,
        };
        if let Some(other) = balances.iter().find(|balance| balance.currency != currency) {
            return Err(self.error(node, format!("it has balances in {currency} and {}", other.currency)));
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
        let mut lines = Vec::new();
        for entry in children(node, "Ntry") {
            self.entry(entry, currency, &mut lines)?;
        }
        let number =
            ["ElctrncSeqNb", "LglSeqNb"].iter().find_map(|name| text_at(node, &[name])?.parse().ok());
        let page = text_at(node, &["StmtPgntn", "PgNb"]).and_then(|page| page.parse().ok());
        Ok(Statement {
            format: Format::Camt053,
            account: account.unwrap_or_default().split_whitespace().collect(),
            currency,
            name: text_at(node, &["Id"]).unwrap_or_default().to_owned(),
            number: number.map(|number| StatementNumber { number, page }),
            opening,
            closing,
            lines,
        })
    }

    fn currency(&self, node: Node<'a, 'i>, code: &str) -> Result<Currency, StatementError> {
        Currency::from_code(code).ok_or_else(|| self.error(node, format!("{code:?} is no currency")))
    }

    /// The amount and currency of an element such as `<Amt Ccy="EUR">12.50</Amt>`.
    fn amount(&self, node: Node<'a, 'i>) -> Result<(Amount, Currency), StatementError> {
        let text = node.text().unwrap_or_default().trim();
        let amount = Amount::parse(text).map_err(|error| self.error(node, format!("{text:?}: {error}")))?;
        Ok((amount, self.currency(node, node.attribute("Ccy").unwrap_or_default())?))
    }

    /// Whether money came in.
    fn is_credit(&self, node: Node<'a, 'i>) -> Result<bool, StatementError> {
        match text_at(node, &["CdtDbtInd"]) {
            Some("CRDT") => Ok(true),
            Some("DBIT") => Ok(false),
            _ => Err(self.error(node, "it does not say whether it is a credit or a debit (CdtDbtInd)")),
        }
    }

    fn date(&self, node: Node<'a, 'i>, name: &'a str) -> Result<Option<Date>, StatementError> {
        let Some(date) = at(node, &[name]) else { return Ok(None) };
        // Old files have the day without an element of its own.
        let text = text_at(date, &["Dt"]).or(text_at(date, &["DtTm"])).or(date.text().map(str::trim));
        let text = text.unwrap_or_default();
        let day = text.get(..10).and_then(|day| day.parse().ok());
        day.map(Some).ok_or_else(|| self.error(date, format!("{text:?} is no date such as 2026-12-24")))
    }

    fn balance(&self, node: Node<'a, 'i>) -> Result<NamedBalance<'a>, StatementError> {
        let amount = at(node, &["Amt"]).ok_or_else(|| self.error(node, "this balance has no amount"))?;
        let (amount, currency) = self.amount(amount)?;
        let amount = if self.is_credit(node)? { amount } else { -amount };
        let date = self.date(node, "Dt")?.ok_or_else(|| self.error(node, "this balance has no date"))?;
        let code = text_at(node, &["Tp", "CdOrPrtry", "Cd"]).unwrap_or_default();
        Ok(NamedBalance { code, currency, balance: Balance { amount, date } })
    }

    /// Adds the movements of an entry: one for each of its transactions, if their amounts make the entry's.
    fn entry(
        &self,
        node: Node<'a, 'i>,
        currency: Currency,
        lines: &mut Vec<Line>,
    ) -> Result<(), StatementError> {
        let status = text_at(node, &["Sts", "Cd"]).or(text_at(node, &["Sts"]));
        if status.is_some_and(|status| status != "BOOK") {
            return Ok(());
        }
        let amount = at(node, &["Amt"]).ok_or_else(|| self.error(node, "this entry has no amount"))?;
        let (amount, entry_currency) = self.amount(amount)?;
        if entry_currency != currency {
            return Err(self.error(node, format!("an entry in {entry_currency} on an account in {currency}")));
        }
        let net = if self.is_credit(node)? { amount } else { -amount };
        let date = match self.date(node, "BookgDt")? {
            Some(date) => date,
            None => self.date(node, "ValDt")?.ok_or_else(|| self.error(node, "this entry has no date"))?,
        };
        let entry = Line {
            position: self.line_of(node),
            date,
            kind: LineKind::Transfer,
            net,
            fee: self.deducted_fee(node)?,
            original: None,
            id: text_at(node, &["AcctSvcrRef"]).map(str::to_owned),
            references: Vec::new(),
            description: text_at(node, &["AddtlNtryInf"]).unwrap_or_default().to_owned(),
        };
        let details: Vec<Node<'a, 'i>> =
            children(node, "NtryDtls").flat_map(|details| children(details, "TxDtls")).collect();
        let parts = details
            .iter()
            .map(|details| self.part(*details, net, currency))
            .collect::<Result<Vec<_>, _>>()?;
        let parts: Option<Vec<Amount>> = parts.into_iter().collect();
        // Some banks repeat the batch's total in each part. Then only the total is known.
        match parts.filter(|parts| parts.len() > 1 && parts.iter().copied().sum::<Amount>() == net) {
            Some(parts) => {
                for (index, (details, part)) in details.iter().zip(parts).enumerate() {
                    let id = entry.id.as_ref().map(|id| format!("{id}/{}", index + 1));
                    let (fee, position) = (Amount::ZERO, self.line_of(*details));
                    let line = Line { net: part, fee, position, id, ..entry.clone() };
                    lines.push(describe(line, node, &[*details]));
                }
            }
            None => lines.push(describe(entry, node, &details)),
        }
        Ok(())
    }

    /// The amount of one transaction of a batch, if it is in the account's currency.
    fn part(
        &self,
        node: Node<'a, 'i>,
        total: Amount,
        currency: Currency,
    ) -> Result<Option<Amount>, StatementError> {
        let amount = at(node, &["Amt"]).or(at(node, &["AmtDtls", "TxAmt", "Amt"]));
        let Some(amount) = amount else { return Ok(None) };
        let (amount, part_currency) = self.amount(amount)?;
        let is_credit =
            if at(node, &["CdtDbtInd"]).is_some() { self.is_credit(node)? } else { !total.is_negative() };
        Ok((part_currency == currency).then_some(if is_credit { amount } else { -amount }))
    }

    /// Fees that the bank has deducted from the amount.
    fn deducted_fee(&self, node: Node<'a, 'i>) -> Result<Amount, StatementError> {
        let mut fee = Amount::ZERO;
        let records = children(node, "Chrgs").flat_map(|charges| children(charges, "Rcrd"));
        for record in records.filter(|record| text_at(*record, &["ChrgInclInd"]) == Some("true")) {
            if let Some(amount) = at(record, &["Amt"]) {
                let (amount, _) = self.amount(amount)?;
                fee += if text_at(record, &["CdtDbtInd"]) == Some("CRDT") { -amount } else { amount };
            }
        }
        Ok(fee)
    }
}

struct NamedBalance<'a> {
    code: &'a str,
    currency: Currency,
    balance: Balance,
}

/// Adds references and texts of an entry and of its transactions.
fn describe<'a, 'i: 'a>(mut line: Line, entry: Node<'a, 'i>, details: &[Node<'a, 'i>]) -> Line {
    let mut references = References::default();
    let mut texts: Vec<&str> = Vec::new();
    for details in details {
        for reference in children(*details, "Refs").flat_map(|node| node.children()) {
            references.add(reference.text().unwrap_or_default());
        }
        for (party, name) in [("Dbtr", "Nm"), ("Cdtr", "Nm")] {
            let party = at(*details, &["RltdPties", party]);
            texts.extend(party.and_then(|party| text_at(party, &[name]).or(text_at(party, &["Pty", name]))));
        }
        for remittance in children(*details, "RmtInf") {
            texts.extend(children(remittance, "Ustrd").filter_map(|node| node.text().map(str::trim)));
            for structured in children(remittance, "Strd") {
                references.add(text_at(structured, &["CdtrRefInf", "Ref"]).unwrap_or_default());
            }
        }
        texts.extend(text_at(*details, &["AddtlTxInf"]));
        if at(*details, &["RtrInf"]).is_some() {
            line.kind = LineKind::ReturnedPayOut;
        }
    }
    references.add(text_at(entry, &["NtryRef"]).unwrap_or_default());
    references.add(text_at(entry, &["AcctSvcrRef"]).unwrap_or_default());
    line.references = references.finish();
    if !texts.is_empty() {
        line.description = texts.join(" ");
    }
    line
}

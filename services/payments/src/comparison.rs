//! Compares this service's database with the wallet: each transfer of the house accounts must be in both, and the balance of
//! each house account must be the sum of its postings. It goes on where the last comparison ended.
//!
//! [`Comparison`] is a core without I/O; [`run`] reads the wallet and stores what was found.

use crate::database::{Connection, Database, DatabaseError, Row, Value, statements};
use crate::executor::{BANK, FEES, HELD};
use crate::money::{Amount, Currency};
use crate::reconciliation::{Class, Disposition, Mismatch};
use crate::time::Time;
use crate::wallet::HttpWallet;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::time::Duration;

/// Postings of one request.
const PAGE: usize = 1000;
/// The wallet has a transfer before the database knows it, and its answer may be lost a few times.
const GRACE: Duration = Duration::from_secs(20 * 60);
/// Differences that are stored at once. More of them have one cause.
const MOST_DIFFERENCES: u32 = 1000;

/// What a comparison has found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Postings that were compared.
    pub postings: usize,
    /// What differs. Finance teams find it among the mismatches.
    pub differences: Vec<String>,
}

/// The sums of the postings so far, by account and currency.
type Sums = BTreeMap<String, Amount>;

/// A change of a house account's balance, as the wallet reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Posting {
    position: i64,
    account: String,
    other: String,
    amount: Amount,
    currency: Currency,
    transaction_id: Option<String>,
    at: Time,
}

impl Posting {
    /// Reads a posting of the wallet's answer. `Ok(None)` if it belongs to no house account.
    fn read(value: &Json, house: &[String]) -> Result<Option<Self>, String> {
        let text = |name: &str| value.get(name).and_then(Json::as_str);
        let unknown = |name: &str| format!("a posting of the wallet has no valid {name}: {value}");
        let account = text("account").ok_or_else(|| unknown("account"))?;
        if !house.iter().any(|own| own == account) {
            return Ok(None);
        }
        let position = value.get("seq").and_then(Json::as_i64).ok_or_else(|| unknown("seq"))?;
        let amount = text("amount").and_then(|text| Amount::parse(text).ok());
        Ok(Some(Self {
            position,
            account: account.to_owned(),
            other: text("other_account").unwrap_or_default().to_owned(),
            amount: amount.ok_or_else(|| unknown("amount"))?,
            currency: text("currency").and_then(Currency::from_code).ok_or_else(|| unknown("currency"))?,
            transaction_id: text("transaction_id").map(str::to_owned),
            at: Time(value.get("time").and_then(Json::as_i64).unwrap_or_default()),
        }))
    }
}

/// A transfer as this service's database has it.
struct Entry {
    debit: String,
    credit: String,
    amount: Amount,
    currency: Currency,
    checkout: Option<String>,
}

/// What differs between a posting and the entries of its transfer; `None` if nothing does. A transfer with several legs has an entry for
/// each of them.
fn difference(posting: &Posting, entries: &[Entry]) -> Option<(Option<Amount>, &'static str)> {
    if entries.is_empty() {
        return Some((
            None,
            "the wallet has a transfer that the payment database lacks: was an older backup restored?",
        ));
    }
    let is_part = |entry: &&Entry| entry.debit == posting.account || entry.credit == posting.account;
    if !entries.iter().any(|entry| is_part(&entry)) {
        let all = entries.iter().map(|entry| entry.amount).sum();
        return Some((Some(all), "the transfer has other accounts in the payment database"));
    }
    let change = |entry: &Entry| if entry.debit == posting.account { -entry.amount } else { entry.amount };
    let expected: Amount = entries.iter().filter(is_part).map(change).sum();
    let is_same =
        expected == posting.amount && entries.iter().all(|entry| entry.currency == posting.currency);
    (!is_same).then_some((Some(expected), "the transfer has another amount in the payment database"))
}

fn mismatch(
    reference: &str,
    known: Option<String>,
    currency: Currency,
    (in_database, in_wallet): (Option<Amount>, Option<Amount>),
    date: jiff::civil::Date,
    explanation: String,
) -> Mismatch {
    Mismatch {
        class: Class::WalletDiffers,
        disposition: Disposition::Finance,
        statement: "wallet".to_owned(),
        line: None,
        date,
        reference: reference.to_owned(),
        known,
        currency,
        in_ledger: in_database,
        in_file: in_wallet,
        explanation,
    }
}

/// The position behind which the next comparison goes on, and the sums up to it.
fn last_state(connection: &mut Connection) -> Result<(i64, Sums), DatabaseError> {
    let row = connection.query_one(
        "SELECT wallet_position, sums FROM comparison ORDER BY wallet_position DESC, compared_at DESC LIMIT 1",
        &[],
    )?;
    let Some(row) = row else { return Ok((0, Sums::new())) };
    let sums: BTreeMap<String, String> = serde_json::from_str(&row.get::<String>(1)?)
        .map_err(|error| DatabaseError::Content(error.to_string()))?;
    let amount = |(name, text): (String, String)| {
        let amount = Amount::parse(&text).map_err(|error| DatabaseError::Content(error.to_string()));
        Ok::<_, DatabaseError>((name, amount?))
    };
    Ok((row.get(0)?, sums.into_iter().map(amount).collect::<Result<_, _>>()?))
}

/// Compares a page of postings with the database, and marks what is in both. It ends before a transfer that the database may
/// still learn of, and returns its position.
fn compare_page(
    connection: &mut Connection,
    postings: &[Posting],
    now: Time,
) -> Result<(Vec<Mismatch>, Option<i64>), DatabaseError> {
    let mut found = Vec::new();
    for posting in postings {
        // Operators' own deposits have no id.
        let Some(id) = &posting.transaction_id else { continue };
        let rows = connection.query(
            "SELECT debit_account, credit_account, amount, currency, checkout_id FROM ledger_entry WHERE transaction_id = $1",
            &[id.into()],
        )?;
        let entries = rows.iter().map(read_entry).collect::<Result<Vec<_>, _>>()?;
        if entries.is_empty() && now.since(posting.at) < GRACE {
            return Ok((found, Some(posting.position)));
        }
        if let Some((expected, explanation)) = difference(posting, &entries) {
            let explanation = format!("{explanation} ({} and {})", posting.account, posting.other);
            let known = entries.into_iter().find_map(|entry| entry.checkout);
            let amounts = (expected, Some(posting.amount));
            found.push(mismatch(id, known, posting.currency, amounts, posting.at.date(), explanation));
        } else {
            connection.execute(
                "UPDATE ledger_entry SET compared_at = $2 WHERE transaction_id = $1",
                &[id.into(), now.into()],
            )?;
        }
    }
    Ok((found, None))
}

fn read_entry(row: &Row) -> Result<Entry, DatabaseError> {
    let (amount, code): (String, String) = (row.get(2)?, row.get(3)?);
    let both = Amount::parse(&amount).ok().zip(Currency::from_code(&code));
    let (amount, currency) =
        both.ok_or_else(|| DatabaseError::Content(format!("{amount} {code} is no amount")))?;
    Ok(Entry { debit: row.get(0)?, credit: row.get(1)?, amount, currency, checkout: row.get(4)? })
}

/// Transfers that the wallet has confirmed, and that are not among its postings.
fn missing_in_wallet(connection: &mut Connection, now: Time) -> Result<Vec<Mismatch>, DatabaseError> {
    let before = Time(now.0 - i64::try_from(GRACE.as_millis()).unwrap_or_default());
    let rows = connection.query(
        "SELECT debit_account, credit_account, amount, currency, checkout_id, transaction_id, confirmed_at FROM ledger_entry
         WHERE compared_at IS NULL AND confirmed_at < $1 AND transaction_id IS NOT NULL ORDER BY confirmed_at LIMIT $2",
        &[before.into(), MOST_DIFFERENCES.into()],
    )?;
    let mismatch_of = |row: &Row| {
        let (entry, id, at) = (read_entry(row)?, row.get::<String>(5)?, row.get::<Time>(6)?);
        let explanation = format!(
            "the wallet has confirmed this transfer from {} to {} and does not have it: was its cluster restored?",
            entry.debit, entry.credit
        );
        let amounts = (Some(entry.amount), None);
        Ok(mismatch(&id, entry.checkout, entry.currency, amounts, at.date(), explanation))
    };
    rows.iter().map(mismatch_of).collect()
}

/// Stores the end of a comparison.
fn finish(
    connection: &mut Connection,
    position: i64,
    sums: &Sums,
    postings: usize,
    found: &[Mismatch],
    now: Time,
) -> Result<(), DatabaseError> {
    for mismatch in found {
        statements::store_mismatch(connection, mismatch, now)?;
        // It is reported once.
        connection.execute(
            "UPDATE ledger_entry SET compared_at = $2 WHERE transaction_id = $1",
            &[(&mismatch.reference).into(), now.into()],
        )?;
    }
    let sums: BTreeMap<&String, String> = sums.iter().map(|(name, sum)| (name, plain_text(*sum))).collect();
    let sums = serde_json::to_string(&sums).map_err(|error| DatabaseError::Content(error.to_string()))?;
    let count = |count: usize| Value::Integer(i64::try_from(count).unwrap_or(i64::MAX));
    connection.execute(
        "INSERT INTO comparison (compared_at, wallet_position, sums, postings, differences) VALUES ($1, $2, $3, $4, $5)
         ON CONFLICT DO NOTHING",
        &[now.into(), position.into(), sums.into(), count(postings), count(found.len())],
    )?;
    Ok(())
}

/// An amount with all its digits. A currency decides only how many there are at least.
fn plain_text(amount: Amount) -> String {
    Currency::from_code("USD").map_or(String::new(), |currency| amount.to_text(currency))
}

/// When the last comparison ended, if there was one.
///
/// # Errors
/// The database refuses it.
pub fn last_time(connection: &mut Connection) -> Result<Option<Time>, DatabaseError> {
    let row = connection.query_one("SELECT MAX(compared_at) FROM comparison", &[])?;
    row.map(|row| row.get(0)).transpose().map(Option::flatten)
}

/// Compares what has happened since the last time. `clearing` is the provider's account.
///
/// # Errors
/// The wallet or the database does not answer. Nothing is lost: the next comparison begins at the same place.
pub async fn run(
    database: &Database,
    wallet: &HttpWallet,
    clearing: &str,
    now: Time,
) -> Result<Summary, String> {
    let house = [clearing, FEES, BANK, HELD].map(str::to_owned);
    let text = |error: DatabaseError| error.to_string();
    let (mut position, mut sums) = database.run(last_state).await.map_err(text)?;
    let (mut count, mut found) = (0, Vec::new());
    loop {
        let answer = wallet.get(&format!("/v1/wallet/postings?after={position}&limit={PAGE}")).await?;
        let page = answer
            .get("postings")
            .and_then(Json::as_array)
            .ok_or("the wallet has answered without postings")?;
        let last = page.last().and_then(|posting| posting.get("seq")?.as_i64());
        let own = page.iter().map(|posting| Posting::read(posting, &house)).collect::<Result<Vec<_>, _>>()?;
        let own: Vec<Posting> = own.into_iter().flatten().collect();
        let postings = own.clone();
        let compare = move |connection: &mut Connection| compare_page(connection, &postings, now);
        let (differences, end) = database.run(compare).await.map_err(text)?;
        found.extend(differences);
        for posting in own.iter().filter(|posting| end.is_none_or(|end| posting.position < end)) {
            count += 1;
            *sums.entry(format!("{} {}", posting.account, posting.currency)).or_default() += posting.amount;
        }
        position = end.map(|end| end - 1).or(last).unwrap_or(position).max(position);
        if end.is_some() || last.is_none() || answer.get("next").is_none_or(Json::is_null) {
            break;
        }
    }
    found.extend(database.run(move |connection| missing_in_wallet(connection, now)).await.map_err(text)?);
    if position > 0 {
        // The service opens the account for held money at its next start.
        let is_used = |account: &&String| *account != HELD || sums.keys().any(|name| name.starts_with(HELD));
        for account in house.iter().filter(is_used) {
            let answer = wallet.get(&format!("/v1/wallet/accounts/{account}?seq={position}")).await?;
            found.extend(compare_balances(account, &answer, &sums, now)?);
        }
    }
    let summary = Summary {
        postings: count,
        differences: found
            .iter()
            .map(|mismatch| format!("{}: {}", mismatch.reference, mismatch.explanation))
            .collect(),
    };
    let store = move |connection: &mut Connection| finish(connection, position, &sums, count, &found, now);
    database.run(store).await.map_err(text)?;
    Ok(summary)
}

/// Compares the balances of an account with the sums of its postings.
fn compare_balances(account: &str, answer: &Json, sums: &Sums, now: Time) -> Result<Vec<Mismatch>, String> {
    let balances =
        answer.get("balances").and_then(Json::as_array).ok_or("the wallet has answered without balances")?;
    let mut found = Vec::new();
    for balance in balances {
        let text = |name: &str| balance.get(name).and_then(Json::as_str);
        let currency = text("currency").and_then(Currency::from_code);
        let amount = |name: &str| text(name).map_or(Some(Amount::ZERO), |text| Amount::parse(text).ok());
        let Some(((currency, available), withheld)) =
            currency.zip(amount("available")).zip(amount("withheld"))
        else {
            return Err(format!("the wallet shows no valid balance of {account}: {balance}"));
        };
        let (present, sum) =
            (available + withheld, sums.get(&format!("{account} {currency}")).copied().unwrap_or_default());
        if present != sum {
            let explanation = format!("the balance of {account} is not the sum of its postings");
            let amounts = (Some(sum), Some(present));
            found.push(mismatch(account, None, currency, amounts, now.date(), explanation));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn amount(text: &str) -> Amount {
        Amount::parse(text).expect("an amount")
    }

    #[test]
    fn a_posting_is_compared_from_the_side_of_its_account() {
        let house = ["clearing-x".to_owned()];
        let value = json!({"seq": 7, "time": 0, "account": "clearing-x", "other_account": "alice", "amount": "-12.50",
            "currency": "EUR", "transaction_id": "t-1"});
        let posting = Posting::read(&value, &house).expect("valid").expect("a house account");
        let euro = Currency::from_code("EUR").expect("a currency");
        let entry = |debit: &str, credit: &str, text| Entry {
            debit: debit.to_owned(),
            credit: credit.to_owned(),
            amount: amount(text),
            currency: euro,
            checkout: None,
        };
        assert_eq!(difference(&posting, &[entry("clearing-x", "alice", "12.50")]), None);
        let legs = [entry("clearing-x", "alice", "12.00"), entry("clearing-x", "market", "0.50")];
        assert_eq!(difference(&posting, &legs), None);
        for wrong in [
            entry("clearing-x", "alice", "12.51"),
            entry("alice", "clearing-x", "12.50"),
            entry("a", "b", "12.50"),
        ] {
            assert!(difference(&posting, &[wrong]).is_some());
        }
        assert!(difference(&posting, &[]).is_some());
        assert_eq!(Posting::read(&json!({"account": "alice"}), &house), Ok(None));
        assert!(Posting::read(&json!({"account": "clearing-x", "seq": 1}), &house).is_err());
    }

    #[test]
    fn a_balance_must_be_the_sum_of_the_postings() {
        let sums = Sums::from([("x EUR".to_owned(), amount("-12.5"))]);
        let answer = |available: &str| json!({"balances": [{"currency": "EUR", "available": available, "withheld": "0"}]});
        assert_eq!(compare_balances("x", &answer("-12.50"), &sums, Time(0)).map(|found| found.len()), Ok(0));
        assert_eq!(compare_balances("x", &answer("-12.49"), &sums, Time(0)).map(|found| found.len()), Ok(1));
    }
}

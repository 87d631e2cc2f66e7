//! Compares this service's database with the wallet. Every transfer that involves a house account (one of the
//! service's own) must be in both, and each house account's balance must equal the sum of its postings. Each
//! run continues where the last one ended.
//!
//! `posting` holds the rules and does no I/O; [`run`] reads the wallet and stores the differences.

mod posting;

use crate::database::{Connection, Database, DatabaseError, Row, Value, statements};
use crate::executor::{BANK, CONVERSIONS, DEBTS, FEES, HELD};
use crate::money::{Amount, Currency};
use crate::reconciliation::{Class, Disposition, Mismatch};
use crate::time::Time;
use crate::wallet::postings::earliest_available;
use crate::wallet::{HttpWallet, Lookup, NoAnswer};
use posting::{Entry, Posting, difference};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::time::Duration;

/// The number of postings fetched per request.
const PAGE: usize = 1000;
/// How long a transfer may be missing on one side before it is reported. The wallet executes a transfer
/// before the database records it, and the response may be lost several times.
const GRACE: Duration = Duration::from_secs(20 * 60);
/// The maximum number of differences loaded per query. If there are more than this, they almost certainly
/// have one common cause, so listing them all would not help.
const MOST_DIFFERENCES: u32 = 1000;

/// What a comparison has found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The number of postings compared.
    pub postings: usize,
    /// A description of each difference. They are also stored as mismatches for the finance team.
    pub differences: Vec<String>,
}

/// The sums of the postings so far, by account and currency.
type Sums = BTreeMap<String, Amount>;

/// The amount that each side has recorded, or `None` where a side has no record.
#[derive(Clone, Copy)]
pub(crate) struct Amounts {
    pub(crate) in_database: Option<Amount>,
    pub(crate) in_wallet: Option<Amount>,
}

/// A difference between the database and the wallet.
pub(crate) fn mismatch(
    reference: &str,
    known: Option<String>,
    currency: Currency,
    amounts: Amounts,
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
        in_ledger: amounts.in_database,
        in_file: amounts.in_wallet,
        explanation,
    }
}

/// The position in the wallet's log at which the last comparison ended, and the sums of the postings up to
/// it.
fn last_state(connection: &mut Connection) -> Result<(i64, Sums), DatabaseError> {
    let row = connection.query_one(
        "SELECT wallet_position, sums FROM comparison ORDER BY wallet_position DESC, compared_at DESC LIMIT 1",
        &[],
    )?;
    let Some(row) = row else { return Ok((0, Sums::new())) };
    let sums: BTreeMap<String, String> = serde_json::from_str(&row.get::<String>("sums")?)
        .map_err(|error| DatabaseError::Content(error.to_string()))?;
    let amount = |(name, text): (String, String)| {
        let amount = Amount::parse(&text).map_err(|error| DatabaseError::Content(error.to_string()));
        Ok::<_, DatabaseError>((name, amount?))
    };
    Ok((row.get("wallet_position")?, sums.into_iter().map(amount).collect::<Result<_, _>>()?))
}

/// Compares a page of the wallet's postings with the database, marks the ledger entries that match, and
/// returns the differences. If the database lacks a transfer that is younger than `GRACE`, it may still
/// record it, so this stops there and also returns that transfer's log position.
fn compare_page(
    connection: &mut Connection,
    postings: &[Posting],
    now: Time,
) -> Result<(Vec<Mismatch>, Option<i64>), DatabaseError> {
    let mut found = Vec::new();
    for posting in postings {
        // Skip operators' deposits, which have no transaction id.
        let Some(id) = &posting.transaction_id else { continue };
        let entries = entries_of(connection, id)?;
        if entries.is_empty() && now.since(posting.at) < GRACE {
            return Ok((found, Some(posting.position)));
        }
        if let Some((expected, explanation)) = difference(posting, &entries) {
            let other = posting.other.as_deref().unwrap_or("several accounts");
            let explanation = format!("{explanation} ({} and {other})", posting.account);
            let known = entries.into_iter().find_map(|entry| entry.checkout);
            let amounts = Amounts { in_database: expected, in_wallet: Some(posting.amount) };
            found.push(mismatch(id, known, posting.currency, amounts, posting.at.date(), explanation));
        } else {
            mark_compared(connection, id, now)?;
        }
    }
    Ok((found, None))
}

fn entries_of(connection: &mut Connection, id: &str) -> Result<Vec<Entry>, DatabaseError> {
    let rows = connection.query(
        "SELECT debit_account, credit_account, amount, currency, checkout_id FROM ledger_entry WHERE transaction_id = $1",
        &[id.into()],
    )?;
    rows.iter().map(read_entry).collect()
}

fn mark_compared(connection: &mut Connection, id: &str, now: Time) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE ledger_entry SET compared_at = $2 WHERE transaction_id = $1",
        &[id.into(), now.into()],
    )?;
    Ok(())
}

fn read_entry(row: &Row) -> Result<Entry, DatabaseError> {
    let (amount, currency) = (row.get("amount")?, row.get("currency")?);
    Ok(Entry {
        debit: row.get("debit_account")?,
        credit: row.get("credit_account")?,
        amount,
        currency,
        checkout: row.get("checkout_id")?,
    })
}

/// Finds entries that the database records as confirmed but that no wallet posting has matched.
fn missing_in_wallet(connection: &mut Connection, now: Time) -> Result<Vec<Mismatch>, DatabaseError> {
    let before = Time(now.0 - i64::try_from(GRACE.as_millis()).unwrap_or_default());
    let rows = connection.query(
        "SELECT debit_account, credit_account, amount, currency, checkout_id, transaction_id, confirmed_at FROM ledger_entry
         WHERE compared_at IS NULL AND confirmed_at < $1 AND transaction_id IS NOT NULL ORDER BY confirmed_at LIMIT $2",
        &[before.into(), MOST_DIFFERENCES.into()],
    )?;
    let mismatch_of = |row: &Row| {
        let (entry, id, at) =
            (read_entry(row)?, row.get::<String>("transaction_id")?, row.get::<Time>("confirmed_at")?);
        let explanation = format!(
            "the wallet has confirmed this transfer from {} to {} and does not have it: was its cluster restored?",
            entry.debit, entry.credit
        );
        let amounts = Amounts { in_database: Some(entry.amount), in_wallet: None };
        Ok(mismatch(&id, entry.checkout, entry.currency, amounts, at.date(), explanation))
    };
    rows.iter().map(mismatch_of).collect()
}

/// Stores a comparison's mismatches, and the checkpoint from which the next one continues.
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
        // Mark the transfer as compared, so that later runs do not report it again.
        mark_compared(connection, &mismatch.reference, now)?;
    }
    let sums: BTreeMap<&String, String> =
        sums.iter().map(|(name, sum)| (name, sum.to_plain_text())).collect();
    let sums = serde_json::to_string(&sums).map_err(|error| DatabaseError::Content(error.to_string()))?;
    let count = |count: usize| Value::Integer(i64::try_from(count).unwrap_or(i64::MAX));
    connection.execute(
        "INSERT INTO comparison (compared_at, wallet_position, sums, postings, differences) VALUES ($1, $2, $3, $4, $5)
         ON CONFLICT DO NOTHING",
        &[now.into(), position.into(), sums.into(), count(postings), count(found.len())],
    )?;
    Ok(())
}

/// The time of the last completed comparison, if any.
///
/// # Errors
/// A database operation failed.
pub fn last_time(connection: &mut Connection) -> Result<Option<Time>, DatabaseError> {
    connection.value("SELECT MAX(compared_at) FROM comparison", &[])
}

/// Compares everything since the last comparison. `clearing` is the provider's clearing account.
///
/// # Errors
/// The wallet or the database failed. Nothing is skipped: the next comparison starts from the same position.
pub async fn run(
    database: &Database,
    wallet: &HttpWallet,
    clearing: &str,
    now: Time,
) -> Result<Summary, String> {
    let mut house = Vec::new();
    for account in [clearing, FEES, BANK, HELD, DEBTS, CONVERSIONS] {
        // An upgraded installation may lack some of these accounts.
        if wallet.account(account).await.map_err(|answer| no_answer(&answer))?.is_some() {
            house.push(account.to_owned());
        }
    }
    let text = |error: DatabaseError| error.to_string();
    let (mut position, mut sums) = database.run(last_state).await.map_err(text)?;
    if let Some(first) = skip_removed(database, wallet, position, now).await? {
        (position, sums) = (first, Sums::new());
    }
    if position > 0 {
        start_new_sums(wallet, &house, position, &mut sums).await?;
    }
    close_settled(database, wallet, now).await?;
    let (mut count, mut found) = (0, Vec::new());
    // The key's owner may have millions of postings that are not the service's, so let the wallet skip them.
    let accounts = house.join(",");
    let mut has_more = !house.is_empty();
    while has_more {
        let answer = wallet
            .get(&format!("/v1/wallet/postings?after={position}&limit={PAGE}&accounts={accounts}"))
            .await?;
        let page = answer
            .get("postings")
            .and_then(Json::as_array)
            .ok_or("the wallet has answered without postings")?;
        // Rejected requests count towards the page limit without being listed, so even an empty page can have
        // a successor.
        let next = answer.get("next").and_then(|next| next.as_str()?.parse::<i64>().ok());
        let next = next.filter(|next| *next > position);
        let last = next.or_else(|| page.last().and_then(|posting| posting.get("seq")?.as_i64()));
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
        has_more = end.is_none() && next.is_some();
        ::progress::advance(page.len() as u64);
    }
    for missing in database.run(move |connection| missing_in_wallet(connection, now)).await.map_err(text)? {
        // Before reporting the transfer as missing, look it up in the wallet by its id. An earlier comparison
        // may have scanned past its postings before the database recorded it.
        if !is_in_both(database, wallet, &missing.reference, now).await? {
            found.push(missing);
        }
    }
    for account in house.iter().filter(|_| position > 0) {
        let balances = balances_at(wallet, account, position).await?;
        found.extend(compare_balances(account, &balances, &mut sums, now));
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

/// If the wallet has removed postings after `position`, returns the position from which it has them all. The
/// entries of the time before cannot be compared any more, and are marked as if they had been.
async fn skip_removed(
    database: &Database,
    wallet: &HttpWallet,
    position: i64,
    now: Time,
) -> Result<Option<i64>, String> {
    let Err(reason) = wallet.get(&format!("/v1/wallet/postings?after={position}&limit=1")).await else {
        return Ok(None);
    };
    let Some(earliest) = earliest_available(&reason) else { return Err(reason) };
    let page = wallet.get(&format!("/v1/wallet/postings?startTime={}&limit=1", earliest.0)).await?;
    let first = page["postings"][0]["seq"].as_i64().or_else(|| page["next"].as_str()?.parse().ok());
    let first = first
        .ok_or(format!("the wallet has no postings since {earliest}, and has removed the earlier ones"))?;
    let began = page["postings"][0]["time"].as_i64().map_or(earliest, Time);
    tracing::warn!("the wallet has removed its postings before {earliest}, so only later ones are compared");
    let mark = move |connection: &mut Connection| {
        let sql = "UPDATE ledger_entry SET compared_at = $2 WHERE compared_at IS NULL AND confirmed_at < $1";
        connection.execute(sql, &[began.after(GRACE).into(), now.into()])
    };
    database.run(mark).await.map_err(|error| error.to_string())?;
    Ok(Some(first))
}

fn no_answer(answer: &NoAnswer) -> String {
    format!("the wallet does not answer: {}", answer.reason)
}

async fn balances_at(
    wallet: &HttpWallet,
    account: &str,
    position: i64,
) -> Result<Vec<(Currency, Amount)>, String> {
    posting::balances(account, &wallet.get(&format!("/v1/wallet/accounts/{account}?seq={position}")).await?)
}

/// Initializes the running sums of accounts that earlier comparisons did not cover, from their balances at
/// `position`.
async fn start_new_sums(
    wallet: &HttpWallet,
    house: &[String],
    position: i64,
    sums: &mut Sums,
) -> Result<(), String> {
    for account in house {
        if !sums.keys().any(|name| name.starts_with(&format!("{account} "))) {
            let balances = balances_at(wallet, account, position).await?;
            sums.extend(
                balances.into_iter().map(|(currency, amount)| (format!("{account} {currency}"), amount)),
            );
        }
    }
    Ok(())
}

/// Whether the wallet and the database agree on one transfer. If so, its entries are marked as compared.
async fn is_in_both(database: &Database, wallet: &HttpWallet, id: &str, now: Time) -> Result<bool, String> {
    // Look up only ids that can be ours: UUIDs, or the 20 alphanumeric characters that the wallet assigns
    // when a hold is posted. Other programs' ids are arbitrary strings.
    let is_ours = match id.len() {
        20 => id.bytes().all(|b| b.is_ascii_alphanumeric()),
        36 => {
            id.split('-').map(str::len).eq([8, 4, 4, 4, 12])
                && id.bytes().all(|b| b.is_ascii_hexdigit() || b == b'-')
        }
        _ => false,
    };
    if !is_ours
        || !matches!(
            wallet.look_up_transfer(id).await.map_err(|answer| no_answer(&answer))?,
            Lookup::Known(_)
        )
    {
        return Ok(false);
    }
    let transfer = wallet.get(&format!("/v1/wallet/transfers/{id}")).await?;
    let id = transfer["hold_id"].as_str().unwrap_or(id).to_owned();
    let compare = move |connection: &mut Connection| {
        let agrees = posting::agrees(&transfer, &entries_of(connection, &id)?);
        if agrees {
            mark_compared(connection, &id, now)?;
        }
        Ok(agrees)
    };
    database.run(compare).await.map_err(|error: DatabaseError| error.to_string())
}

/// Closes earlier mismatches on which the wallet and the database now agree, for example after a restored
/// database has caught up.
async fn close_settled(database: &Database, wallet: &HttpWallet, now: Time) -> Result<(), String> {
    let open = |connection: &mut Connection| {
        let rows = connection.query(
            "SELECT mismatch_id, reference FROM mismatch WHERE closed_at IS NULL AND class = $1 ORDER BY found_at DESC LIMIT $2",
            &[Class::WalletDiffers.name().into(), MOST_DIFFERENCES.into()],
        )?;
        rows.iter()
            .map(|row| Ok((row.get("mismatch_id")?, row.get("reference")?)))
            .collect::<Result<Vec<(String, String)>, DatabaseError>>()
    };
    for (id, reference) in database.run(open).await.map_err(|error| error.to_string())? {
        if is_in_both(database, wallet, &reference, now).await? {
            let close = move |connection: &mut Connection| {
                statements::close_mismatch(
                    connection,
                    &id,
                    "the wallet and the payment database agree now",
                    now,
                )
            };
            database.run(close).await.map_err(|error| error.to_string())?;
        }
    }
    Ok(())
}

/// Compares an account's balances with the running sums of its postings. The sums are then reset to the
/// balances, so that a difference is reported only once.
fn compare_balances(
    account: &str,
    balances: &[(Currency, Amount)],
    sums: &mut Sums,
    now: Time,
) -> Vec<Mismatch> {
    let mut found = Vec::new();
    for &(currency, balance) in balances {
        let sum = sums.insert(format!("{account} {currency}"), balance).unwrap_or_default();
        if balance != sum {
            let explanation = format!("the balance of {account} is not the sum of its postings");
            found.push(mismatch(
                account,
                None,
                currency,
                Amounts { in_database: Some(sum), in_wallet: Some(balance) },
                now.date(),
                explanation,
            ));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_balance_must_be_the_sum_of_the_postings() {
        let (euro, amount) = (Currency::from_code("EUR").unwrap(), |text| Amount::parse(text).unwrap());
        let mut sums = Sums::from([("x EUR".to_owned(), amount("-12.5"))]);
        let differences = ["-12.50", "-12.49", "-12.49"]
            .map(|balance| compare_balances("x", &[(euro, amount(balance))], &mut sums, Time(0)).len());
        assert_eq!(differences, [0, 1, 0]);
    }
}

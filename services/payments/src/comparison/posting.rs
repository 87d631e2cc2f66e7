//! The wallet's postings and transfers, and how they differ from the ledger's entries. No I/O.

use crate::money::{Amount, Currency};
use crate::time::Time;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// A change to the balance of one of the service's own accounts, as reported by the wallet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Posting {
    pub(super) position: i64,
    pub(super) account: String,
    /// The counterparty account. `None` for a multi-leg transfer.
    pub(super) other: Option<String>,
    pub(super) amount: Amount,
    pub(super) currency: Currency,
    /// The id under which our database records the transfer. `None` for an operator's deposit or withdrawal.
    pub(super) transaction_id: Option<String>,
    pub(super) at: Time,
}

impl Posting {
    /// Parses a posting from the wallet's response. Returns `Ok(None)` if it affects nothing that our
    /// database records.
    pub(super) fn read(value: &Json, house: &[String]) -> Result<Option<Self>, String> {
        let text = |name: &str| value.get(name).and_then(Json::as_str);
        let invalid = |name: &str| format!("a posting of the wallet has no valid {name}: {value}");
        let account = text("account").ok_or_else(|| invalid("account"))?;
        // Skip postings that only move money between the available and reserved parts of one balance.
        let is_reservation = matches!(text("type"), Some("hold" | "void" | "expire" | "send"));
        if is_reservation || !house.iter().any(|own| own == account) {
            return Ok(None);
        }
        let position = value.get("seq").and_then(Json::as_i64).ok_or_else(|| invalid("seq"))?;
        let code = text("currency").ok_or_else(|| invalid("currency"))?;
        // Skip assets outside ISO 4217. A cluster may have them, and anyone can send them to our accounts.
        let Some(currency) = Currency::from_code(code) else { return Ok(None) };
        let amount = text("amount").and_then(|text| Amount::parse_truncated(text).ok());
        Ok(Some(Self {
            position,
            account: account.to_owned(),
            other: text("other_account").map(str::to_owned),
            amount: amount.ok_or_else(|| invalid("amount"))?,
            currency,
            // For a posted hold, use the hold's id, because our database records the transfer under that id.
            // The posting's `transaction_id` is then the id of the request that posted the hold.
            transaction_id: text("hold_id").or(text("transaction_id")).map(str::to_owned),
            at: Time(value.get("time").and_then(Json::as_i64).unwrap_or_default()),
        }))
    }
}

/// A transfer as this service's database has it.
pub(super) struct Entry {
    pub(super) debit: String,
    pub(super) credit: String,
    pub(super) amount: Amount,
    pub(super) currency: Currency,
    pub(super) checkout: Option<String>,
}

/// Compares a posting with its transfer's ledger entries, one per leg. Returns the expected amount and an
/// explanation if they differ.
pub(super) fn difference(posting: &Posting, entries: &[Entry]) -> Option<(Option<Amount>, &'static str)> {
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

/// Whether a transfer, as `GET /v1/wallet/transfers/{id}` shows it, has moved exactly what these entries say.
pub(super) fn agrees(transfer: &Json, entries: &[Entry]) -> bool {
    let mut rest = BTreeMap::<&str, Amount>::new();
    for leg in transfer["legs"].as_array().into_iter().flatten() {
        let amount = leg["amount"].as_str().and_then(|text| Amount::parse(text).ok());
        let Some((account, amount)) = leg["account"].as_str().zip(amount) else { return false };
        *rest.entry(account).or_default() += amount;
    }
    for entry in entries {
        *rest.entry(&entry.debit).or_default() += entry.amount;
        *rest.entry(&entry.credit).or_default() += -entry.amount;
    }
    let has_currency =
        |entry: &Entry| transfer["currency"].as_str().is_none_or(|code| code == entry.currency.code());
    matches!(transfer["status"].as_str(), Some("done" | "posted"))
        && !entries.is_empty()
        && entries.iter().all(has_currency)
        && rest.values().all(|amount| amount.is_zero())
}

/// Parses an account's balance in each ISO 4217 currency, including reserved money.
pub(super) fn balances(account: &str, answer: &Json) -> Result<Vec<(Currency, Amount)>, String> {
    let balances =
        answer.get("balances").and_then(Json::as_array).ok_or("the wallet has answered without balances")?;
    let mut found = Vec::new();
    for balance in balances {
        let text = |name: &str| balance.get(name).and_then(Json::as_str);
        let Some(currency) = text("currency").and_then(Currency::from_code) else { continue };
        let amount = |name: &str| text(name).and_then(|text| Amount::parse_truncated(text).ok());
        let Some((available, withheld)) = amount("available").zip(amount("withheld")) else {
            return Err(format!("the wallet shows no valid balance of {account}: {balance}"));
        };
        found.push((currency, available + withheld));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn entry(debit: &str, credit: &str, amount: &str) -> Entry {
        Entry {
            debit: debit.to_owned(),
            credit: credit.to_owned(),
            amount: Amount::parse(amount).unwrap(),
            currency: Currency::from_code("EUR").unwrap(),
            checkout: None,
        }
    }

    #[test]
    fn amounts_with_18_decimals_do_not_stop_the_comparison() {
        let (euro, dust) = (Currency::from_code("EUR").unwrap(), "12.500000000000000001");
        let answer = serde_json::json!({"balances": [
            {"currency": "ETH", "available": "1000000.000000000000000001", "withheld": "0.000000000000000000"},
            {"currency": "EUR", "available": dust, "withheld": "0.250000000000000000"},
        ]});
        assert_eq!(balances("fees", &answer), Ok(vec![(euro, Amount::parse("12.75").unwrap())]));
        let incomplete = serde_json::json!({"balances": [{"currency": "EUR", "withheld": "0"}]});
        assert!(balances("fees", &incomplete).is_err());
        let posting = serde_json::json!({"account": "fees", "seq": 7, "currency": "EUR", "amount": dust});
        let read = Posting::read(&posting, &["fees".to_owned()]).unwrap().unwrap();
        assert_eq!(read.amount, Amount::parse("12.5").unwrap());
        assert!(Amount::parse_truncated("12.5000000x").is_err());
    }

    #[test]
    fn a_posting_is_compared_from_the_side_of_its_account() {
        let house = ["clearing-x".to_owned()];
        let value = json!({"seq": 7, "time": 0, "account": "clearing-x", "other_account": "alice", "amount": "-12.50",
            "currency": "EUR", "transaction_id": "t-1"});
        let posting = Posting::read(&value, &house).expect("valid").expect("a house account");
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
    fn a_transfer_agrees_only_if_it_was_executed_with_the_same_legs() {
        let transfer = |status: &str, currency: &str| {
            let legs = [("a", "-3"), ("b", "2.00"), ("c", "1")]
                .map(|(account, amount)| json!({"account": account, "amount": amount}));
            json!({"status": status, "currency": currency, "legs": legs})
        };
        let entries = [entry("a", "b", "2"), entry("a", "c", "1")];
        assert!(agrees(&transfer("done", "EUR"), &entries) && agrees(&transfer("posted", "EUR"), &entries));
        assert!(!agrees(&transfer("held", "EUR"), &entries) && !agrees(&transfer("done", "USD"), &entries));
        assert!(!agrees(&transfer("done", "EUR"), &entries[..1]) && !agrees(&json!({"status": "done"}), &[]));
    }
}

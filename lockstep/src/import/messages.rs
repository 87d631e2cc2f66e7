//! The JSON that an import exchanges with a web node.

use super::files::Metadata;
use super::plan::LimitsChange;
use super::rows::{AccountRow, TransferRow};
use fix::amount::format;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The answer of `POST /v1/wallet/import_check`. A web node of the previous release lacks some fields.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Check {
    pub(super) transfers: Vec<KnownTransfer>,
    pub(super) accounts: Vec<KnownAccount>,
    pub(super) taken_names: Vec<String>,
    /// For a custodian, the owner of each of `taken_names`.
    pub(super) owners: Vec<u32>,
    pub(super) is_custodian: bool,
    pub(super) closed_before: i64,
    pub(super) time_zone: Option<String>,
    pub(super) currencies: Vec<Currency>,
    pub(super) participant: u32,
    pub(super) counts_value_dates: bool,
    pub(super) may_import_credit: bool,
    pub(super) may_manage: bool,
    pub(super) rate_limit: usize,
}

#[derive(Debug, Deserialize)]
pub(super) struct Currency {
    pub(super) code: String,
    pub(super) decimals: u8,
}

/// The request that has used an id.
#[derive(Debug, Default, Deserialize)]
pub(super) struct KnownTransfer {
    pub(super) transaction_id: String,
    pub(super) status: String,
    pub(super) currency: Option<String>,
    pub(super) legs: Vec<Leg>,
    pub(super) code: Option<u16>,
    pub(super) reference: Option<String>,
    pub(super) value_date: Option<i64>,
    pub(super) time: i64,
    #[serde(default)]
    pub(super) metadata: Metadata,
}

#[derive(Debug, Deserialize)]
pub(super) struct Leg {
    pub(super) account: String,
    pub(super) amount: String,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct KnownAccount {
    pub(super) account: String,
    pub(super) status: String,
    pub(super) overdraft: bool,
    pub(super) moved_to: Option<String>,
    pub(super) balances: Vec<KnownBalance>,
    #[serde(default)]
    pub(super) limits: Vec<KnownLimits>,
    #[serde(default)]
    pub(super) metadata: Metadata,
}

#[derive(Debug, Deserialize)]
pub(super) struct KnownBalance {
    pub(super) currency: String,
    pub(super) available: String,
    pub(super) withheld: String,
}

#[derive(Debug, Deserialize)]
pub(super) struct KnownLimits {
    pub(super) currency: String,
    pub(super) min_balance: Option<String>,
    pub(super) max_balance: Option<String>,
}

/// The answer of `POST /v1/wallet/bulk`.
#[derive(Debug, Deserialize)]
pub(super) struct BulkResults {
    pub(super) results: Vec<BulkResult>,
}

#[derive(Debug, Deserialize)]
pub(super) struct BulkResult {
    pub(super) status: u16,
    #[serde(default)]
    pub(super) error: Problem,
}

/// The body of an error.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Problem {
    pub(super) code: String,
    pub(super) detail: String,
}

/// The item of a batch that opens an account.
pub(super) fn open(row: &AccountRow) -> String {
    json!({ "open": { "account": row.name, "metadata": row.metadata } }).to_string()
}

/// The item of a batch that sets both limits of a balance.
pub(super) fn limits(change: &LimitsChange<'_>) -> String {
    let [min_balance, max_balance] =
        change.limits.map(|limit| limit.map(|units| format(units, change.decimals)));
    let AccountRow { name, currency, .. } = change.row;
    json!({ "limits": { "account": name, "currency": currency, "min_balance": min_balance, "max_balance": max_balance } }).to_string()
}

/// The item of a batch that sets a status. `run` tells this import from others, which may set another status.
pub(super) fn status(row: &AccountRow, run: jiff::Timestamp) -> String {
    let id = format!("import-{}-{}", run.as_microsecond(), row.line);
    json!({ "status": { "account": row.name, "status": row.status, "transaction_id": id } }).to_string()
}

/// The item of a batch that makes a transfer, a hold or a reversal.
pub(super) fn transfer(row: &TransferRow) -> String {
    #[derive(Serialize)]
    #[serde(untagged)]
    enum Money<'a> {
        Between { from_account: &'a str, to_account: &'a str, amount: String, currency: &'a str },
        Legs { legs: Vec<serde_json::Value>, currency: &'a str },
    }
    #[derive(Serialize)]
    struct Transfer<'a> {
        transaction_id: &'a str,
        value_date: String,
        #[serde(flatten)]
        money: Option<Money<'a>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        code: Option<u16>,
        #[serde(skip_serializing_if = "Option::is_none")]
        reference: Option<&'a str>,
        #[serde(skip_serializing_if = "Metadata::is_empty")]
        metadata: Metadata,
    }
    let currency = &*row.currency;
    let (kind, money) = if row.reverses().is_some() {
        ("reverse", None)
    } else if row.has_own_legs() {
        let leg = |(account, amount)| json!({ "account": account, "amount": format(amount, row.decimals) });
        ("legs", Some(Money::Legs { legs: row.legs().map(leg).collect(), currency }))
    } else {
        let (from_account, to_account, amount) = (&*row.from, &*row.to, format(row.amount, row.decimals));
        (
            if row.is_hold { "hold" } else { "transfer" },
            Some(Money::Between { from_account, to_account, amount, currency }),
        )
    };
    let transfer = Transfer {
        transaction_id: row.reverses().unwrap_or_else(|| row.id()),
        value_date: row.value_date.to_string(),
        money,
        code: row.code,
        reference: row.reference(),
        metadata: row.metadata(),
    };
    format!("{{\"{kind}\":{}}}", serde_json::to_string(&transfer).expect("it has only strings and numbers"))
}

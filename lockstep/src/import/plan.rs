//! Decides what an import must send, and predicts which rows the engine would reject. It follows the checks in
//! docs/reference/ledger.md, sections 1 to 3, and does no I/O.

use super::files::{AccountRow, Currencies, Files, Problems, TransferRow};
use super::messages::{Check, KnownAccount, KnownTransfer};
use anyhow::Context;
use exchange_messages::customers::owner_in_name;
use exchange_messages::strings::is_hidden;
use fix::amount::format;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// Whether these names can be opened depends on more than an import can find out.
const RESERVED_PREFIXES: [&str; 3] = ["to-", "payments-", "clearing-"];

/// Whether the character is one of those that Unicode's decomposed form, which some programs save, splits off a letter.
fn is_combining(character: char) -> bool {
    matches!(character, '\u{300}'..='\u{36f}' | '\u{1160}'..='\u{11ff}' | '\u{3099}'..='\u{309a}')
}

/// An account's money in one currency, in its smallest unit.
#[derive(Clone, Copy, Debug, Default)]
struct Balance {
    available: i128,
    withheld: i128,
    /// The minimum and the maximum.
    limits: [Option<i128>; 2],
}

/// An account as it will be when the next row is executed.
#[derive(Debug)]
struct Account {
    /// The status, or `moved`.
    status: String,
    has_overdraft: bool,
    balances: BTreeMap<String, Balance>,
}

impl Account {
    fn of(known: &KnownAccount, currencies: &Currencies) -> anyhow::Result<Self> {
        let units = |currency: &str, amount: &str| {
            let units = currencies
                .get(currency)
                .and_then(|decimals| fix::amount::parse(amount.as_bytes(), *decimals).ok());
            units.with_context(|| {
                format!("the web node's amount {amount:?} {currency} cannot be read: repeat the command")
            })
        };
        let mut balances = BTreeMap::<String, Balance>::new();
        for it in &known.balances {
            let (available, withheld) =
                (units(&it.currency, &it.available)?, units(&it.currency, &it.withheld)?);
            balances.insert(it.currency.clone(), Balance { available, withheld, limits: [None; 2] });
        }
        for it in &known.limits {
            let limit = |amount: &Option<String>| {
                amount.as_deref().map(|amount| units(&it.currency, amount)).transpose()
            };
            balances.entry(it.currency.clone()).or_default().limits =
                [limit(&it.min_balance)?, limit(&it.max_balance)?];
        }
        let status = if known.moved_to.is_some() { "moved".to_owned() } else { known.status.clone() };
        Ok(Self { status, has_overdraft: known.overdraft, balances })
    }

    fn balance(&self, currency: &str) -> Balance {
        self.balances.get(currency).copied().unwrap_or_default()
    }
}

/// The new limits of a balance. A limit that the row leaves empty stays as it is.
#[derive(Debug)]
pub(super) struct LimitsChange<'a> {
    pub(super) row: &'a AccountRow,
    pub(super) limits: [Option<i128>; 2],
    pub(super) decimals: u8,
}

/// What must be sent, in this order, and the accounts as they will be afterwards.
#[derive(Debug, Default)]
pub(super) struct Requests<'a> {
    pub(super) opens: Vec<&'a AccountRow>,
    pub(super) limits: Vec<LimitsChange<'a>>,
    pub(super) transfers: Vec<&'a TransferRow>,
    accounts: BTreeMap<String, Account>,
}

/// Collects what the ledger already has of the files.
pub(super) struct Plan<'a> {
    files: &'a Files,
    currencies: &'a Currencies,
    terms: &'a Check,
    /// The rows, ordered by id and then by line.
    by_id: Vec<&'a TransferRow>,
    /// The lines of the transfers whose ids the ledger has.
    known_lines: BTreeSet<usize>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(files: &'a Files, currencies: &'a Currencies, terms: &'a Check) -> Self {
        let mut by_id: Vec<_> = files.transfers.iter().collect();
        by_id.sort_unstable_by_key(|row| (row.id(), row.line));
        Self { files, currencies, terms, by_id, known_lines: BTreeSet::new() }
    }

    /// Notes that the ledger has a row's id. That is fine only if an earlier run has sent the same row.
    pub(super) fn handle_transfer(&mut self, known: &KnownTransfer, problems: &mut Problems) {
        let found =
            self.by_id.binary_search_by_key(&&*known.transaction_id, |row| row.id()).map(|at| self.by_id[at]);
        let Some(row) = found.ok().filter(|row| self.known_lines.insert(row.line)) else { return };
        let has_same_legs = matches!(&known.legs[..], [debit, credit]
            if *debit.account == *row.from && *credit.account == *row.to && credit.amount == format(row.amount, row.decimals));
        let is_same = has_same_legs
            && known.status == "done"
            && known.currency.as_deref() == Some(&*row.currency)
            && known.value_date == Some(row.value_date.as_millisecond())
            && (known.code, known.reference.as_deref(), &known.metadata)
                == (row.code, row.reference(), &row.metadata());
        if !is_same {
            let user =
                if known.status == "refused" { "a request that was rejected" } else { "a different request" };
            problems.add(
                "transfers",
                row.line,
                &format!("the id {:?} was used by {user}: give the row another id", row.id()),
            );
        }
    }

    /// Executes the remaining rows on a copy of the accounts that the ledger has `found`.
    pub(super) fn finish(self, found: &Check, problems: &mut Problems) -> anyhow::Result<Requests<'a>> {
        let (mut requests, taken) =
            (Requests::default(), found.taken_names.iter().map(String::as_str).collect());
        for known in &found.accounts {
            requests.accounts.insert(known.account.clone(), Account::of(known, self.currencies)?);
        }
        let mut metadata: BTreeMap<_, _> =
            found.accounts.iter().map(|known| (&known.account, &known.metadata)).collect();
        let mut limited = BTreeSet::new();
        for row in &self.files.accounts {
            let first_metadata = *metadata.entry(&row.name).or_insert(&row.metadata);
            let planned = if !row.metadata.is_empty() && *first_metadata != row.metadata {
                Err(format!(
                    "{:?} has other metadata in the ledger or in its first row: make them agree",
                    row.name
                ))
            } else if !row.currency.is_empty() && !limited.insert((&row.name, &row.currency)) {
                Err(format!(
                    "an earlier row has the limits of {:?} in {}: remove one",
                    row.name, row.currency
                ))
            } else {
                self.open(row, &taken, &mut requests).and_then(|()| self.set_limits(row, &mut requests))
            };
            planned.unwrap_or_else(|cause| problems.add("accounts", row.line, &cause));
        }
        for [other, row] in self.by_id.array_windows().filter(|[other, row]| other.id() == row.id()) {
            problems.add(
                "transfers",
                row.line,
                &format!("line {} has the id {:?} too: every row needs its own", other.line, row.id()),
            );
        }
        for row in self.files.transfers.iter().filter(|row| !self.known_lines.contains(&row.line)) {
            requests
                .transfer(row, &taken)
                .unwrap_or_else(|cause| problems.add("transfers", row.line, &cause));
        }
        Ok(requests)
    }

    fn open(
        &self,
        row: &'a AccountRow,
        taken: &BTreeSet<&str>,
        requests: &mut Requests<'a>,
    ) -> Result<(), String> {
        let name = row.name.as_str();
        let why_not = match name {
            _ if requests.accounts.contains_key(name) => return Ok(()),
            _ if taken.contains(name) => "belongs to another participant",
            _ if name.contains(is_combining) => {
                return Err(format!(
                    "{name:?} has an accent apart from its letter, so it differs from the name that people type: save the file in Unicode's form NFC"
                ));
            }
            _ if name.bytes().all(|byte| byte.is_ascii_digit()) => {
                "has only digits, like the accounts of the configuration"
            }
            _ if name.contains(is_hidden) => "has an invisible character",
            "bank" | "fees" => "is the name of a house account",
            _ if RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) => "has a reserved prefix",
            _ if owner_in_name(name).is_some_and(|owner| owner != self.terms.participant.to_string()) => {
                "has another participant's prefix"
            }
            _ => {
                let account =
                    Account { status: "open".to_owned(), has_overdraft: false, balances: BTreeMap::new() };
                requests.accounts.insert(name.to_owned(), account);
                requests.opens.push(row);
                return Ok(());
            }
        };
        Err(format!("{name:?} {why_not}: choose another name, such as \"users:{name}\""))
    }

    fn set_limits(&self, row: &'a AccountRow, requests: &mut Requests<'a>) -> Result<(), String> {
        let Some(account) = requests.accounts.get_mut(&row.name).filter(|_| !row.currency.is_empty()) else {
            return Ok(());
        };
        let balance = account.balances.entry(row.currency.clone()).or_default();
        let limits = [0, 1].map(|side| row.limits[side].or(balance.limits[side]));
        let before = std::mem::replace(&mut balance.limits, limits);
        match limits {
            _ if limits == before => Ok(()),
            [Some(lowest), Some(highest)] if lowest > highest => {
                Err("min_balance is above max_balance".to_owned())
            }
            _ if !self.terms.may_manage => Err("limits need an API key with the scope manage".to_owned()),
            _ if matches!(account.status.as_str(), "closed" | "moved") => {
                Err(format!("{:?} is {}", row.name, account.status))
            }
            [Some(..0), _] if !self.terms.may_import_credit => Err(format!(
                "a negative min_balance needs `lockstep ledger-rights {} --value-dates --credit`",
                self.terms.participant
            )),
            _ => {
                requests.limits.push(LimitsChange { row, limits, decimals: self.currencies[&row.currency] });
                Ok(())
            }
        }
    }
}

impl<'a> Requests<'a> {
    fn transfer(&mut self, row: &'a TransferRow, taken: &BTreeSet<&str>) -> Result<(), String> {
        let find = |name: &str, statuses: &[&str]| match self.accounts.get(name) {
            Some(account) if statuses.contains(&account.status.as_str()) => Ok(account),
            Some(account) => Err(format!("the account {name:?} is {}", account.status)),
            None if taken.contains(name) => {
                Err(format!("the account {name:?} belongs to another participant"))
            }
            None => Err(format!(
                "there is no account {name:?}: correct the name, or add it to the file of accounts"
            )),
        };
        let (payer, payee) = (find(&row.from, &["open"])?, find(&row.to, &["open", "receive_only"])?);
        if row.from == row.to {
            return Err("from_account and to_account are the same: remove the row".to_owned());
        }
        let (mut debit, mut credit) = (payer.balance(&row.currency), payee.balance(&row.currency));
        (debit.available, credit.available) = (debit.available - row.amount, credit.available + row.amount);
        let lowest = debit.limits[0].or((!payer.has_overdraft).then_some(0));
        let total = credit.available + credit.withheld;
        let (name, reached, limit) = match (lowest, credit.limits[1]) {
            (Some(lowest), _) if debit.available < lowest => (&row.from, debit.available, "min_balance"),
            (_, Some(highest)) if total > highest => (&row.to, total, "max_balance"),
            _ => {
                for (name, balance) in [(&row.from, debit), (&row.to, credit)] {
                    let account = self.accounts.get_mut(&**name).expect("it was found above");
                    account.balances.insert(row.currency.to_string(), balance);
                }
                self.transfers.push(row);
                return Ok(());
            }
        };
        Err(format!(
            "on {}, {name:?} would have {} {}, which is beyond its {limit}: change that limit, or the order of that day's rows",
            row.value_date,
            format(reached, row.decimals),
            row.currency
        ))
    }

    /// Describes each balance that the files' transfers change, and that will not be their sum.
    pub(super) fn beyond_files(&self, files: &Files) -> Vec<String> {
        let mut sums = BTreeMap::<_, i128>::new();
        for row in &files.transfers {
            for (name, amount) in [(&row.from, -row.amount), (&row.to, row.amount)] {
                *sums.entry((name, &row.currency, row.decimals)).or_default() += amount;
            }
        }
        let differs = |((name, currency, decimals), sum): ((&Rc<str>, &Rc<str>, u8), i128)| {
            let balance = self.accounts.get(&**name)?.balance(currency);
            let [planned, sum] =
                [balance.available + balance.withheld, sum].map(|units| format(units, decimals));
            (planned != sum)
                .then(|| format!("{name:?}, with {planned} {currency} where the files sum to {sum}"))
        };
        sums.into_iter().filter_map(differs).collect()
    }

    pub(super) fn balance_count(&self) -> usize {
        self.accounts.values().map(|account| account.balances.len()).sum()
    }

    /// Describes each balance that the ledger has `found` to be other than planned.
    pub(super) fn differences(&self, found: &Check, currencies: &Currencies) -> anyhow::Result<Vec<String>> {
        let found: BTreeMap<_, _> = found.accounts.iter().map(|known| (&known.account, known)).collect();
        let mut differences = Vec::new();
        for (name, planned) in &self.accounts {
            let known = found
                .get(name)
                .with_context(|| format!("the ledger has no account {name:?}: repeat the command"))?;
            let actual = Account::of(known, currencies)?;
            for currency in planned.balances.keys() {
                let [expected, has] = [planned, &actual]
                    .map(|account| account.balance(currency))
                    .map(|it| it.available + it.withheld);
                if has != expected {
                    let [has, expected] = [has, expected].map(|units| format(units, currencies[currency]));
                    differences.push(format!("{name:?}, with {has} {currency} in place of {expected}"));
                }
            }
        }
        Ok(differences)
    }
}

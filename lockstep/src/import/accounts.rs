//! A copy of the ledger's accounts, on which an import executes its transfers before it sends any.

use super::files::Currencies;
use super::messages::{Check, KnownAccount};
use super::rows::{BalanceRow, TransferRow};
use anyhow::Context;
use fix::amount::format;
use std::collections::{BTreeMap, BTreeSet};

/// An account's money in one currency, in its smallest unit.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Balance {
    available: i128,
    withheld: i128,
    /// What the files' holds would pay in. It counts towards the maximum.
    incoming: i128,
    /// The minimum and the maximum.
    pub(super) limits: [Option<i128>; 2],
}

/// An account as it will be when the next row is executed.
#[derive(Debug)]
pub(super) struct Account {
    /// The status, or `moved`.
    pub(super) status: String,
    has_overdraft: bool,
    /// The owner, unless it is that of the import's key.
    pub(super) other_owner: Option<u32>,
    pub(super) balances: BTreeMap<String, Balance>,
}

impl Balance {
    const fn total(self) -> i128 {
        self.available + self.withheld
    }
}

impl Account {
    pub(super) fn new(other_owner: Option<u32>) -> Self {
        Self { status: "open".to_owned(), has_overdraft: false, other_owner, balances: BTreeMap::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.balances.values().all(|it| (it.available, it.withheld, it.incoming) == (0, 0, 0))
    }

    pub(super) fn of(known: &KnownAccount, currencies: &Currencies) -> anyhow::Result<Self> {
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
            balances.insert(it.currency.clone(), Balance { available, withheld, ..Balance::default() });
        }
        for it in &known.limits {
            let limit = |amount: &Option<String>| {
                amount.as_deref().map(|amount| units(&it.currency, amount)).transpose()
            };
            balances.entry(it.currency.clone()).or_default().limits =
                [limit(&it.min_balance)?, limit(&it.max_balance)?];
        }
        let status = if known.moved_to.is_some() { "moved".to_owned() } else { known.status.clone() };
        Ok(Self { status, has_overdraft: known.overdraft, other_owner: None, balances })
    }

    pub(super) fn balance(&self, currency: &str) -> Balance {
        self.balances.get(currency).copied().unwrap_or_default()
    }
}

/// The accounts that the files name, as far as the import's key may use them.
#[derive(Debug, Default)]
pub(super) struct Accounts {
    pub(super) by_name: BTreeMap<String, Account>,
    /// The names that other participants have.
    pub(super) taken: BTreeSet<String>,
}

impl Accounts {
    pub(super) fn of(found: &Check, currencies: &Currencies) -> anyhow::Result<Self> {
        let owners: BTreeMap<_, _> = found.taken_names.iter().zip(&found.owners).collect();
        let mut accounts =
            Self { by_name: BTreeMap::new(), taken: found.taken_names.iter().cloned().collect() };
        for known in &found.accounts {
            let other_owner = owners.get(&known.account).map(|owner| **owner);
            accounts
                .by_name
                .insert(known.account.clone(), Account { other_owner, ..Account::of(known, currencies)? });
        }
        Ok(accounts)
    }

    fn find(&self, name: &str) -> Result<&Account, String> {
        self.by_name.get(name).ok_or_else(|| {
            if self.taken.contains(name) {
                format!("the account {name:?} belongs to another participant: to use it, the key needs the scope withdraw, and its owner the right --custody")
            } else {
                format!("there is no account {name:?}: correct the name, or add it to the file of accounts")
            }
        })
    }

    /// Executes a transfer, or says why the engine would reject it.
    pub(super) fn transfer(&mut self, row: &TransferRow) -> Result<(), String> {
        let mut changed = Vec::new();
        for (name, amount) in row.legs() {
            if changed.iter().any(|(earlier, _)| *earlier == name) {
                return Err(format!(
                    "this transfer has the account {name:?} twice: remove the row, or net its legs"
                ));
            }
            changed.push((name, self.after_leg(row, name, amount)?));
        }
        for (name, balance) in changed {
            let account = self.by_name.get_mut(name).expect("its leg was checked");
            account.balances.insert(row.currency.to_string(), balance);
        }
        Ok(())
    }

    fn after_leg(&self, row: &TransferRow, name: &str, amount: i128) -> Result<Balance, String> {
        let account = self.find(name)?;
        if account.status != "open" && (amount < 0 || account.status != "receive_only") {
            return Err(format!("the account {name:?} is {}", account.status));
        }
        let mut balance = account.balance(&row.currency);
        match (row.is_hold, amount < 0) {
            (true, true) => {
                (balance.available, balance.withheld) =
                    (balance.available + amount, balance.withheld - amount);
            }
            (true, false) => balance.incoming += amount,
            (false, _) => balance.available += amount,
        }
        let [lowest, highest] = balance.limits;
        let (reached, remedy) = match (amount < 0, account.other_owner) {
            (true, Some(_)) if account.has_overdraft => {
                return Err(format!("only its owner may pay from {name:?}, because it has an overdraft"));
            }
            (true, Some(_)) if balance.available < lowest.unwrap_or(0).max(0) => (
                balance.available,
                "what a custodian may take: import the account with its owner's key, or change",
            ),
            (true, None)
                if lowest
                    .or((!account.has_overdraft).then_some(0))
                    .is_some_and(|it| balance.available < it) =>
            {
                (balance.available, "its min_balance: change that limit, or")
            }
            (false, _) if highest.is_some_and(|it| balance.total() + balance.incoming > it) => {
                (balance.total() + balance.incoming, "its max_balance: change that limit, or")
            }
            _ => return Ok(balance),
        };
        let (date, reached) = (row.value_date, format(reached, row.decimals));
        Err(format!(
            "on {date}, {name:?} would have {reached} {}, which is beyond {remedy} the order of that day's rows",
            row.currency
        ))
    }

    /// Compares a balance with the one that the old system has.
    pub(super) fn check_balance(&self, row: &BalanceRow, decimals: u8) -> Result<(), String> {
        let total = self.find(&row.name)?.balance(&row.currency).total();
        let [planned, expected] = [total, row.balance].map(|units| format(units, decimals));
        let differs =
            || format!("{:?} would end with {planned} {}, not with {expected}", row.name, row.currency);
        if total == row.balance { Ok(()) } else { Err(differs()) }
    }

    /// Describes each balance that the files' transfers change, and that will not be their sum.
    pub(super) fn beyond_files(&self, transfers: &[TransferRow]) -> Vec<String> {
        let mut sums = BTreeMap::<_, i128>::new();
        for row in transfers {
            for (name, amount) in row.legs() {
                *sums.entry((name, &*row.currency, row.decimals)).or_default() +=
                    if row.is_hold { 0 } else { amount };
            }
        }
        let differs = |((name, currency, decimals), sum): ((&str, &str, u8), i128)| {
            let [planned, sum] =
                [self.by_name.get(name)?.balance(currency).total(), sum].map(|units| format(units, decimals));
            (planned != sum)
                .then(|| format!("{name:?}, with {planned} {currency} where the files sum to {sum}"))
        };
        sums.into_iter().filter_map(differs).collect()
    }

    pub(super) fn balance_count(&self) -> usize {
        self.by_name.values().map(|account| account.balances.len()).sum()
    }

    /// Describes each balance that is other than planned in `actual`.
    pub(super) fn differences(&self, actual: &Self, currencies: &Currencies) -> anyhow::Result<Vec<String>> {
        let mut differences = Vec::new();
        for (name, planned) in &self.by_name {
            let actual = actual
                .by_name
                .get(name)
                .with_context(|| format!("the ledger has no account {name:?}: repeat the command"))?;
            for currency in planned.balances.keys() {
                let [expected, has] = [planned, actual].map(|account| account.balance(currency).total());
                if has != expected {
                    let [has, expected] = [has, expected].map(|units| format(units, currencies[currency]));
                    differences.push(format!("{name:?}, with {has} {currency} in place of {expected}"));
                }
            }
        }
        Ok(differences)
    }
}

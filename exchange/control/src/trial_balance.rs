//! A trial balance: the balances of every currency and asset by group of accounts.
//!
//! The caller adds each account, and the house accounts as it has recorded them from deposits and fees. Nothing is
//! derived from the other side, so a total is zero only if the entries balance.

use exchange_messages::{CurrencyId, InstrumentId};
use std::collections::{BTreeMap, BTreeSet};

/// Customers choose names, and so could make any number of groups. Further ones share [`Group::LeftOut`].
const MAX_GROUPS: usize = 1_000;
/// The prefixes of the payment service's accounts and of transit accounts, through which money enters and leaves.
const OPERATOR_PREFIXES: [&str; 3] = ["clearing-", "payments-", "to-"];

/// What is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Asset {
    /// A currency, or an asset that is kept like one.
    Currency(CurrencyId),
    /// The shares of an instrument.
    Shares(InstrumentId),
}

/// A group of accounts. Rows are listed in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Group {
    /// The accounts whose names have this prefix.
    Prefix(String),
    /// The accounts of the configuration.
    Numbered,
    /// The accounts that fit no other group.
    Other,
    /// The accounts of all groups beyond the limit.
    LeftOut,
    /// One account of the payment service, or one transit account.
    Operator(String),
    /// The pools of all contracts, which hold what the open positions will be paid.
    Pools,
    /// The house account that collects trading fees.
    Fees,
    /// The house account that is debited for deposits.
    Bank,
}

impl Group {
    /// Whether the balances in this group are those of customers.
    #[must_use]
    pub const fn is_customers(&self) -> bool {
        matches!(self, Self::Prefix(_) | Self::Numbered | Self::Other | Self::LeftOut)
    }

    /// The group's name in a report.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Prefix(prefix) => format!("{prefix}*"),
            Self::Numbered => "numbered accounts".to_owned(),
            Self::Other => "other accounts".to_owned(),
            Self::LeftOut => "groups left out".to_owned(),
            Self::Operator(name) => name.clone(),
            Self::Pools => "contract pools".to_owned(),
            Self::Fees => "fees".to_owned(),
            Self::Bank => "bank".to_owned(),
        }
    }
}

/// The sums of some balances, in the asset's smallest unit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sums {
    /// The number of balances that are not zero.
    pub accounts: i64,
    /// The negative balances, as a positive number.
    pub debit: i128,
    /// The positive balances.
    pub credit: i128,
}

impl Sums {
    /// Replaces the balance `before` by `after`. A balance that is not counted yet was zero before.
    pub fn change(&mut self, before: i128, after: i128) {
        self.accounts += i64::from(after != 0) - i64::from(before != 0);
        self.debit += before.min(0) - after.min(0);
        self.credit += after.max(0) - before.max(0);
    }

    /// Credit less debit.
    #[must_use]
    pub const fn balance(self) -> i128 {
        self.credit - self.debit
    }
}

/// A row of the report, with its amounts as decimals.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The currency's code or the instrument's symbol.
    pub asset: String,
    /// The group's name, or `total`.
    pub group: String,
    /// The number of balances that are not zero.
    pub accounts: i64,
    /// The debit, the credit and the balance.
    pub amounts: [String; 3],
}

/// The names of a row's columns.
pub const COLUMNS: [&str; 6] = ["asset", "group", "accounts", "debit", "credit", "balance"];

/// The sums so far.
#[derive(Clone, Debug, Default)]
pub struct TrialBalance {
    /// The prefixes that the reader has asked for.
    chosen: Vec<String>,
    /// The prefixes and names that have a group of their own so far.
    known: BTreeSet<String>,
    sums: BTreeMap<(Asset, Group), Sums>,
}

impl TrialBalance {
    /// Begins a report in which each of these prefixes has a group.
    #[must_use]
    pub fn with_groups(chosen: Vec<String>) -> Self {
        Self { chosen, ..Self::default() }
    }

    /// The group of the account with this name: the longest chosen prefix, or else the name up to its first colon.
    pub fn group_of(&mut self, name: &str) -> Group {
        if let Some(prefix) =
            self.chosen.iter().filter(|prefix| name.starts_with(*prefix)).max_by_key(|prefix| prefix.len())
        {
            return Group::Prefix(prefix.clone());
        }
        let (key, group): (_, fn(String) -> Group) = match name.find(':') {
            _ if OPERATOR_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) => (name, Group::Operator),
            Some(colon) => (&name[..=colon], Group::Prefix),
            None => return Group::Other,
        };
        let has_group =
            self.known.contains(key) || (self.known.len() < MAX_GROUPS && self.known.insert(key.to_owned()));
        if has_group { group(key.to_owned()) } else { Group::LeftOut }
    }

    /// The sums of one group in one asset.
    pub fn sums_mut(&mut self, asset: Asset, group: Group) -> &mut Sums {
        self.sums.entry((asset, group)).or_default()
    }

    /// Adds a balance.
    pub fn add(&mut self, asset: Asset, group: Group, balance: i128) {
        self.sums_mut(asset, group).change(0, balance);
    }

    /// The sums of the groups that `counts` selects, by asset.
    pub fn totals(&self, counts: impl Fn(&Group) -> bool) -> BTreeMap<Asset, Sums> {
        let mut totals = BTreeMap::<Asset, Sums>::new();
        for ((asset, _), sums) in
            self.sums.iter().filter(|((_, group), sums)| sums.accounts > 0 && counts(group))
        {
            let total = totals.entry(*asset).or_default();
            *total = Sums {
                accounts: total.accounts + sums.accounts,
                debit: total.debit + sums.debit,
                credit: total.credit + sums.credit,
            };
        }
        totals
    }

    /// Whether the debits equal the credits in every asset.
    #[must_use]
    pub fn is_balanced(&self) -> bool {
        self.totals(|_| true).values().all(|total| total.balance() == 0)
    }

    /// For each asset, its groups that have a balance, and then their total. `describe` gives an asset's name and
    /// decimals.
    pub fn rows(&self, describe: impl Fn(Asset) -> (String, u8)) -> Vec<Row> {
        let mut rows = Vec::new();
        for (asset, total) in self.totals(|_| true) {
            let groups = self.sums.range((asset, Group::Prefix(String::new()))..=(asset, Group::Bank));
            let groups =
                groups.filter(|(_, sums)| sums.accounts > 0).map(|((_, group), sums)| (group.name(), *sums));
            let (name, decimals) = describe(asset);
            rows.extend(groups.chain([("total".to_owned(), total)]).map(|(group, sums)| {
                Row {
                    asset: name.clone(),
                    group,
                    accounts: sums.accounts,
                    amounts: [sums.debit, sums.credit, sums.balance()]
                        .map(|units| decimals::amount::format(units, decimals)),
                }
            }));
        }
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accounts_are_grouped_by_name_and_a_one_sided_entry_shows_in_the_total() {
        let (mut report, euro) =
            (TrialBalance::with_groups(vec!["users:vip".to_owned()]), Asset::Currency(CurrencyId(1)));
        for (name, balance) in
            [("users:a", 700), ("users:b", -100), ("users:vip:c", 5), ("ann", 1), ("clearing-x", -600)]
        {
            let group = report.group_of(name);
            report.add(euro, group, balance);
        }
        report.add(euro, Group::Bank, -6);
        assert!(report.is_balanced());
        report.add(euro, Group::Fees, 1);
        assert!(!report.is_balanced());
        let text = |row: Row| format!("{} {} {}", row.group, row.accounts, row.amounts.join(" "));
        assert_eq!(
            report.rows(|_| ("EUR".to_owned(), 2)).into_iter().map(text).collect::<Vec<_>>(),
            [
                "users:* 2 1.00 7.00 6.00",
                "users:vip* 1 0.00 0.05 0.05",
                "other accounts 1 0.00 0.01 0.01",
                "clearing-x 1 6.00 0.00 -6.00",
                "fees 1 0.00 0.01 0.01",
                "bank 1 0.06 0.00 -0.06",
                "total 7 7.06 7.07 0.01",
            ]
        );
        let groups: BTreeSet<_> = (0..5_000).map(|number| report.group_of(&format!("{number}:x"))).collect();
        assert!(groups.len() <= MAX_GROUPS && groups.contains(&Group::LeftOut));
    }
}

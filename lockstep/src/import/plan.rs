//! Decides what an import must send, and predicts which rows the engine would reject. It follows the checks in
//! docs/reference/ledger.md, sections 1 to 3, and does no I/O.

use super::accounts::{Account, Accounts};
use super::files::{Currencies, Files, Problems};
use super::messages::{Check, KnownTransfer};
use super::rows::{AccountRow, TransferRow};
use exchange_messages::customers::owner_in_name;
use exchange_messages::strings::is_hidden;
use fix::amount::format;
use std::collections::{BTreeMap, BTreeSet};

/// Whether these names can be opened depends on more than an import can find out.
const RESERVED_PREFIXES: [&str; 3] = ["to-", "payments-", "clearing-"];

/// Whether the character is one of those that Unicode's decomposed form, which some programs save, splits off a letter.
fn is_combining(character: char) -> bool {
    matches!(character, '\u{300}'..='\u{36f}' | '\u{1160}'..='\u{11ff}' | '\u{3099}'..='\u{309a}')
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
    /// The accounts of other participants, which an operator opens.
    pub(super) foreign_opens: Vec<&'a AccountRow>,
    pub(super) opens: Vec<&'a AccountRow>,
    pub(super) limits: Vec<LimitsChange<'a>>,
    pub(super) transfers: Vec<&'a TransferRow>,
    pub(super) statuses: Vec<&'a AccountRow>,
    pub(super) foreign_statuses: Vec<&'a AccountRow>,
    pub(super) accounts: Accounts,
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
    /// The transfers in the ledger that a row reverses, and that the files lack.
    originals: BTreeMap<String, KnownTransfer>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(files: &'a Files, currencies: &'a Currencies, terms: &'a Check) -> Self {
        let mut by_id: Vec<_> = files.transfers.iter().collect();
        by_id.sort_unstable_by_key(|row| (row.id(), row.line));
        Self { files, currencies, terms, by_id, known_lines: BTreeSet::new(), originals: BTreeMap::new() }
    }

    fn row(&self, id: &str) -> Option<&'a TransferRow> {
        self.by_id.binary_search_by_key(&id, |row| row.id()).ok().map(|at| self.by_id[at])
    }

    /// The ids to look up in the ledger.
    pub(super) fn ids(&self) -> Vec<&'a str> {
        let rows = self.files.transfers.iter();
        let earlier = rows.clone().filter_map(TransferRow::reverses).filter(|id| self.row(id).is_none());
        rows.map(TransferRow::id).chain(earlier).collect()
    }

    /// Notes that the ledger has a row's id. That is fine only if an earlier run has sent the same row.
    pub(super) fn handle_transfer(&mut self, known: KnownTransfer, problems: &mut Problems) {
        let Some(row) = self.row(&known.transaction_id) else {
            return drop(self.originals.insert(known.transaction_id.clone(), known));
        };
        // A reversal inherits the code and the reference that its row lacks, and a hold may have ended since.
        let inherits = row.reverses().is_some();
        let statuses: &[_] = if row.is_hold { &["held", "posted", "voided", "expired"] } else { &["done"] };
        let is_same = known_legs(&known) == legs(row, 1)
            && statuses.contains(&known.status.as_str())
            && known.currency.as_deref() == Some(&*row.currency)
            && known.value_date == Some(row.value_date.as_millisecond())
            && (known.code == row.code || inherits && row.code.is_none())
            && (known.reference.as_deref() == row.reference() || inherits && row.reference().is_none())
            && known.metadata == row.metadata();
        if self.known_lines.insert(row.line) && !is_same {
            let user =
                if known.status == "refused" { "a request that was rejected" } else { "a different request" };
            let cause = match row.reverses() {
                Some(original) => format!("{original:?} was reversed by {user}: remove the row"),
                None => format!("the id {:?} was used by {user}: give the row another id", row.id()),
            };
            problems.add("transfers", row.line, &cause);
        }
    }

    /// Checks that a reversal mirrors its original, and follows it. The ledger takes the accounts and amounts from there.
    fn check_reversal(&self, row: &TransferRow) -> Result<(), String> {
        let Some(id) = row.reverses() else { return Ok(()) };
        let (mirrors, precedes) = match (self.row(id), self.originals.get(id)) {
            (Some(original), _) if !original.is_hold => (
                legs(original, 1) == legs(row, -1) && original.currency == row.currency,
                (original.value_date, original.line) < (row.value_date, row.line),
            ),
            (None, Some(known)) if known.status == "done" => (
                known_legs(known) == legs(row, -1) && known.currency.as_deref() == Some(&*row.currency),
                known.value_date.unwrap_or(known.time) <= row.value_date.as_millisecond(),
            ),
            _ => {
                return Err(format!(
                    "it reverses {id:?}, which is no completed transfer in the files or in the ledger"
                ));
            }
        };
        if !mirrors {
            Err(format!(
                "it does not move back exactly what {id:?} has moved: correct it, or leave reverses empty"
            ))
        } else if precedes {
            Ok(())
        } else {
            Err(format!(
                "it comes before {id:?}, which it reverses: correct the date, or the order of that day's rows"
            ))
        }
    }

    fn transfer(&self, row: &'a TransferRow, requests: &mut Requests<'a>) -> Result<(), String> {
        if row.value_date.as_millisecond() < self.terms.closed_before {
            return Err(format!(
                "the books are closed at {}: choose a later date, or run `lockstep books reopen`",
                row.value_date
            ));
        }
        self.check_reversal(row)?;
        requests.accounts.transfer(row)?;
        requests.transfers.push(row);
        Ok(())
    }

    fn set_status(&self, row: &'a AccountRow, requests: &mut Requests<'a>) -> Result<(), String> {
        let Some((status, account)) = row.status.zip(requests.accounts.by_name.get_mut(&row.name)) else {
            return Ok(());
        };
        match std::mem::replace(&mut account.status, status.to_owned()).as_str() {
            before if before == status => return Ok(()),
            "open" => {}
            before => {
                return Err(format!(
                    "{:?} is {before} in the ledger or in an earlier row: make them agree",
                    row.name
                ));
            }
        }
        if status == "closed" && !account.is_empty() {
            return Err(format!("{:?} would still have money or holds, so it cannot be closed", row.name));
        }
        match account.other_owner {
            Some(_) => requests.foreign_statuses.push(row),
            None if self.terms.may_manage => requests.statuses.push(row),
            None => return Err("a status needs an API key with the scope manage".to_owned()),
        }
        Ok(())
    }

    /// Executes the remaining rows on a copy of the accounts that the ledger has `found`.
    pub(super) fn finish(self, found: &Check, problems: &mut Problems) -> anyhow::Result<Requests<'a>> {
        let mut requests =
            Requests { accounts: Accounts::of(found, self.currencies)?, ..Requests::default() };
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
                self.open(row, &mut requests).and_then(|()| self.set_limits(row, &mut requests))
            };
            planned.unwrap_or_else(|cause| problems.add("accounts", row.line, &cause));
        }
        for [other, row] in self.by_id.array_windows().filter(|[other, row]| other.id() == row.id()) {
            let cause = match row.reverses() {
                Some(original) => {
                    format!("line {} reverses {original:?} too, which can be done only once", other.line)
                }
                None => {
                    format!("line {} has the id {:?} too: every transfer needs its own", other.line, row.id())
                }
            };
            problems.add("transfers", row.line, &cause);
        }
        for row in self.files.transfers.iter().filter(|row| !self.known_lines.contains(&row.line)) {
            self.transfer(row, &mut requests)
                .unwrap_or_else(|cause| problems.add("transfers", row.line, &cause));
        }
        for row in &self.files.accounts {
            self.set_status(row, &mut requests)
                .unwrap_or_else(|cause| problems.add("accounts", row.line, &cause));
        }
        for row in &self.files.balances {
            let checked = requests.accounts.check_balance(row, self.currencies[&row.currency]);
            checked.unwrap_or_else(|cause| problems.add("balances", row.line, &cause));
        }
        Ok(requests)
    }

    fn open(&self, row: &'a AccountRow, requests: &mut Requests<'a>) -> Result<(), String> {
        let (name, owner) = (row.name.as_str(), row.participant.unwrap_or(self.terms.participant));
        let other_owner = Some(owner).filter(|owner| *owner != self.terms.participant);
        if other_owner.is_some() && !self.terms.is_custodian {
            return Err(format!(
                "the accounts of others need a key with the scope withdraw, and `lockstep ledger-rights {} --custody`",
                self.terms.participant
            ));
        }
        if other_owner.is_some() && !(row.metadata.is_empty() && row.currency.is_empty()) {
            return Err(
                "only an account's owner sets its metadata and limits: leave them out here".to_owned()
            );
        }
        let why_not = match name {
            _ if requests
                .accounts
                .by_name
                .get(name)
                .is_some_and(|known| known.other_owner == other_owner) =>
            {
                return Ok(());
            }
            _ if requests.accounts.taken.contains(name) || requests.accounts.by_name.contains_key(name) => {
                "belongs to another participant"
            }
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
            _ if owner_in_name(name).is_some_and(|named| named != owner.to_string()) => {
                "has another participant's prefix"
            }
            _ => {
                requests.accounts.by_name.insert(name.to_owned(), Account::new(other_owner));
                if other_owner.is_some() { &mut requests.foreign_opens } else { &mut requests.opens }
                    .push(row);
                return Ok(());
            }
        };
        Err(format!("{name:?} {why_not}: choose another name, such as \"users:{name}\""))
    }

    fn set_limits(&self, row: &'a AccountRow, requests: &mut Requests<'a>) -> Result<(), String> {
        let Some(account) = requests.accounts.by_name.get_mut(&row.name).filter(|_| !row.currency.is_empty())
        else {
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

/// A row's legs in the API's spelling, multiplied by `sign`. Their order does not matter.
fn legs(row: &TransferRow, sign: i128) -> BTreeSet<(&str, String)> {
    row.legs().map(|(name, amount)| (name, format(sign * amount, row.decimals))).collect()
}

fn known_legs(known: &KnownTransfer) -> BTreeSet<(&str, String)> {
    known.legs.iter().map(|leg| (leg.account.as_str(), leg.amount.clone())).collect()
}

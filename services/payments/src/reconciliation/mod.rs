//! Reconciliation: the movements in the files of providers and banks against the ledger.
//!
//! Every line is explained or becomes a [`Mismatch`]. Corrections are new postings; nothing that was booked is ever
//! changed. This module does no I/O: the ledger's entries and the statements are inputs.
//!
//! ```text
//!   the customer pays 100          clearing −100   seller +100
//!   the provider's fee is 3        clearing   +3   fees     −3
//!   the bank receives 97           clearing  +97   bank    −97     clearing is zero: every cent is explained
//! ```

pub mod ledger_file;
pub mod report;

use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::statement::continuity::{Gap, Sorted};
use crate::statement::{Line, LineKind, Statement};
use jiff::ToSpan;
use jiff::civil::Date;
use std::collections::{BTreeMap, BTreeSet};

/// Shorter words of a description are no references: they would match by chance.
const SHORTEST_WORD: usize = 6;
/// A bank may book a pay-out under the day before, if it is in another time zone.
const EARLY_DAYS: i32 = 1;

/// A movement of money at a provider or bank that the ledger knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its id in the ledger.
    pub id: String,
    /// What it is.
    pub kind: LineKind,
    /// The amount before fees: above zero if money came in.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The fee, if it is known.
    pub fee: Option<Amount>,
    /// The day.
    pub date: Date,
    /// Ids that a file may name it by, besides its own.
    pub references: Vec<String>,
    /// Where it stands.
    pub state: EntryState,
}

/// Where an entry stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryState {
    /// The outcome is not known yet, or nothing was paid as far as the ledger knows.
    Pending,
    /// It is booked, and a file should contain it.
    Booked,
    /// An earlier file contained it.
    Settled,
}

/// What is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// The file has money that the ledger lacks.
    MissingInLedger,
    /// The ledger has money that no file contains.
    MissingInFile,
    /// The amounts differ.
    Amount,
    /// The fees differ.
    Fee,
    /// The currencies differ.
    Currency,
    /// One is a credit and the other a debit.
    Direction,
    /// The file contains a movement twice.
    DuplicateLine,
    /// A refund that the ledger does not know.
    UnknownRefund,
    /// A chargeback that the ledger does not know.
    UnknownChargeback,
    /// The bank received another amount than the provider paid out, or nothing.
    PayOutDiffers,
    /// Statements are missing between two files.
    Gap,
    /// The wallet and the payment database differ.
    WalletDiffers,
}

impl Class {
    /// All classes with their names for programs.
    pub const NAMES: [(Self, &'static str); 12] = [
        (Self::MissingInLedger, "missing_in_ledger"),
        (Self::MissingInFile, "missing_in_file"),
        (Self::Amount, "amount"),
        (Self::Fee, "fee"),
        (Self::Currency, "currency"),
        (Self::Direction, "direction"),
        (Self::DuplicateLine, "duplicate_line"),
        (Self::UnknownRefund, "unknown_refund"),
        (Self::UnknownChargeback, "unknown_chargeback"),
        (Self::PayOutDiffers, "pay_out_differs"),
        (Self::Gap, "gap"),
        (Self::WalletDiffers, "wallet_differs"),
    ];

    /// Its name for programs.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(class, _)| *class == self).map_or("", |(_, name)| name)
    }
}

/// A transaction of the ledger: amounts by account, which sum to zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Posting {
    /// The id, computed from the cause: a repeated posting is the same transaction.
    pub transaction_id: String,
    /// The accounts and their changes.
    pub legs: Vec<(String, Amount)>,
    /// The currency.
    pub currency: Currency,
    /// Why.
    pub reason: String,
}

/// What happens to a mismatch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disposition {
    /// It is corrected without people.
    Corrected,
    /// The provider must be asked for the outcome of the payment `known`. That corrects it.
    AskProvider,
    /// The finance team decides, with what is known.
    Finance,
    /// Nothing is known about it.
    Unexplained,
}

impl Disposition {
    /// All of them with their names for programs.
    pub const NAMES: [(Self, &'static str); 4] = [
        (Self::Corrected, "corrected"),
        (Self::AskProvider, "ask_provider"),
        (Self::Finance, "finance"),
        (Self::Unexplained, "unexplained"),
    ];

    /// Its name for programs.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(disposition, _)| *disposition == self).map_or("", |(_, name)| name)
    }

    /// Whether people must do something.
    #[must_use]
    pub fn is_open(self) -> bool {
        matches!(self, Self::Finance | Self::Unexplained)
    }
}

/// A difference between files and ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// What is wrong.
    pub class: Class,
    /// What happens to it.
    pub disposition: Disposition,
    /// The account and the statement.
    pub statement: String,
    /// The line of the file.
    pub line: Option<usize>,
    /// The day.
    pub date: Date,
    /// What the file calls it.
    pub reference: String,
    /// The entry of the ledger that it belongs to.
    pub known: Option<String>,
    /// The currency of the amounts.
    pub currency: Currency,
    /// The amount in the ledger.
    pub in_ledger: Option<Amount>,
    /// The amount in the file.
    pub in_file: Option<Amount>,
    /// What is known, and what to do.
    pub explanation: String,
}

impl Mismatch {
    /// An id that is the same whenever this mismatch is found.
    #[must_use]
    pub fn id(&self) -> String {
        let date = self.date.to_string();
        let amount = self.in_file.or(self.in_ledger).unwrap_or_default().to_text(self.currency);
        let known = self.known.as_deref().unwrap_or_default();
        uuid_of(&[
            "mismatch",
            self.class.name(),
            &self.reference,
            known,
            &date,
            self.currency.code(),
            &amount,
        ])
    }
}

/// Settings of a reconciliation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Days after which an entry should be in a file, and a pay-out at the bank.
    pub grace_days: i32,
    /// The first day of all files that were ever read. Older entries are not expected in one.
    pub since: Option<Date>,
    /// The account for the provider's money, of the provider that wrote a statement.
    pub clearing: String,
    /// The account for fees.
    pub fees: String,
    /// The account for money at the bank.
    pub bank: String,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            grace_days: 5,
            since: None,
            clearing: "clearing".to_owned(),
            fees: "fees".to_owned(),
            bank: "bank".to_owned(),
        }
    }
}

/// Movements that were read before.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Identities of lines ([`identity`]).
    pub lines: BTreeSet<String>,
    /// Pay-outs of providers that no bank statement has confirmed.
    pub pay_outs: Vec<PayOut>,
}

/// Money on its way from a provider to the bank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOut {
    /// The provider's id.
    pub id: String,
    /// Words that the bank's line may contain: the provider and the ids.
    pub references: Vec<String>,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The day on which it left.
    pub date: Date,
}

/// What a reconciliation found.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Lines of the files.
    pub lines: usize,
    /// Lines that agree with the ledger.
    pub explained: usize,
    /// Lines that earlier files contained too.
    pub repeated: usize,
    /// Entries of the ledger that were found in a file.
    pub settled: BTreeSet<String>,
    /// Differences, by the order of the files.
    pub mismatches: Vec<Mismatch>,
    /// Fees and pay-outs to book.
    pub postings: Vec<Posting>,
    /// Identities of the lines that were read for the first time.
    pub identities: BTreeSet<String>,
    /// Pay-outs that are still on their way.
    pub pay_outs: Vec<PayOut>,
}

impl Outcome {
    /// Whether people have nothing to do.
    #[must_use]
    pub fn is_explained(&self) -> bool {
        !self.mismatches.iter().any(|mismatch| mismatch.disposition.is_open())
    }
}

/// What identifies a line, if the file has an id for it. Banks give the parts of a batch the same id.
#[must_use]
pub fn identity(statement: &Statement, line: &Line) -> Option<String> {
    let id = line.id.as_ref()?;
    let format = statement.format.name();
    Some(if statement.format.is_of_provider() {
        format!("{format} {id}")
    } else {
        let (net, references) = (line.net.to_text(statement.currency), line.references.join(" "));
        format!("{format} {} {id} {} {net} {references} {}", statement.account, line.date, line.description)
    })
}

/// Compares statements with the ledger.
#[must_use]
pub fn reconcile(entries: &[Entry], sorted: &Sorted, history: History, settings: &Settings) -> Outcome {
    let mut reconciler = Reconciler::new(entries, history, settings);
    reconciler.gaps(&sorted.gaps);
    // Providers first: banks confirm their pay-outs.
    let (providers, banks): (Vec<&Statement>, Vec<&Statement>) =
        sorted.fresh.iter().partition(|statement| statement.format.is_of_provider());
    for statement in providers.iter().chain(&banks) {
        reconciler.statement(statement);
    }
    reconciler.missing_in_file(&providers);
    reconciler.late_pay_outs(&banks);
    reconciler.outcome
}

/// Finds what the files alone show: statements that are missing, and lines that are there twice.
#[must_use]
pub fn check_files(sorted: &Sorted) -> Outcome {
    let settings = Settings::default();
    let mut reconciler = Reconciler::new(&[], History::default(), &settings);
    reconciler.gaps(&sorted.gaps);
    for statement in &sorted.fresh {
        reconciler.statement(statement);
    }
    let outcome = &mut reconciler.outcome;
    outcome.mismatches.retain(|mismatch| matches!(mismatch.class, Class::Gap | Class::DuplicateLine));
    outcome.explained =
        outcome.lines - outcome.repeated - outcome.mismatches.iter().filter(|m| m.line.is_some()).count();
    outcome.postings.clear();
    reconciler.outcome
}

struct Reconciler<'a> {
    entries: &'a [Entry],
    by_reference: BTreeMap<String, Vec<usize>>,
    /// Entries that a line of these files has explained, with that line's identity.
    claimed: BTreeMap<usize, Option<String>>,
    history: BTreeSet<String>,
    settings: &'a Settings,
    outcome: Outcome,
}

/// References are compared without case, since some formats have upper case only.
fn key(reference: &str) -> String {
    reference.trim().to_uppercase()
}

impl<'a> Reconciler<'a> {
    fn new(entries: &'a [Entry], history: History, settings: &'a Settings) -> Self {
        let mut by_reference: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (index, entry) in entries.iter().enumerate() {
            let references: BTreeSet<String> =
                entry.references.iter().chain([&entry.id]).map(|reference| key(reference)).collect();
            for reference in references.into_iter().filter(|reference| !reference.is_empty()) {
                by_reference.entry(reference).or_default().push(index);
            }
        }
        let outcome = Outcome { pay_outs: history.pay_outs, ..Outcome::default() };
        Self { entries, by_reference, claimed: BTreeMap::new(), history: history.lines, settings, outcome }
    }

    fn gaps(&mut self, gaps: &[Gap]) {
        for gap in gaps {
            let difference = match gap.difference {
                Some(difference) if !difference.is_zero() => {
                    format!(
                        "the balance changes by {} {} in between",
                        difference.to_text(gap.currency),
                        gap.currency
                    )
                }
                _ => "the balances agree, but numbers are missing".to_owned(),
            };
            self.outcome.mismatches.push(Mismatch {
                class: Class::Gap,
                disposition: Disposition::Finance,
                statement: format!("{} {}", gap.account, gap.next),
                line: None,
                date: gap.next_day,
                reference: format!("{} to {}", gap.before.name, gap.next),
                known: None,
                currency: gap.currency,
                in_ledger: None,
                in_file: gap.difference,
                explanation: format!(
                    "statements are missing between {} ({}) and {} ({}): {difference}. Get the files of these days and read them too",
                    gap.before.name, gap.before.date, gap.next, gap.next_day
                ),
            });
        }
    }

    fn statement(&mut self, statement: &Statement) {
        let mut fees = Amount::ZERO;
        let mut seen = BTreeSet::new();
        for line in &statement.lines {
            self.outcome.lines += 1;
            let identity = identity(statement, line);
            if let Some(identity) = &identity {
                if self.history.contains(identity) || self.outcome.identities.contains(identity) {
                    if seen.contains(identity) {
                        let explanation = "the file contains this line twice; it is counted once".to_owned();
                        let corrected = Disposition::Corrected;
                        self.mismatch(statement, line, Class::DuplicateLine, corrected, None, explanation);
                    } else {
                        self.outcome.repeated += 1;
                    }
                    continue;
                }
                seen.insert(identity.clone());
                self.outcome.identities.insert(identity.clone());
            }
            fees += line.fee;
            match line.kind {
                LineKind::Fee => {
                    fees += -line.net;
                    self.outcome.explained += 1;
                }
                // Pay-outs of accounts are in the ledger. Others go to the service's own bank account.
                LineKind::PayOut if statement.format.is_of_provider() && !self.is_in_ledger(line) => {
                    self.pay_out(statement, line);
                }
                LineKind::ReturnedPayOut if statement.format.is_of_provider() && !self.is_in_ledger(line) => {
                    self.returned_pay_out(statement, line);
                }
                _ if !statement.format.is_of_provider() && self.is_pay_out_at_bank(statement, line) => {}
                _ => self.movement(statement, line, identity),
            }
        }
        if !fees.is_zero() {
            let payer =
                if statement.format.is_of_provider() { &self.settings.clearing } else { &self.settings.bank };
            self.outcome.postings.push(Posting {
                transaction_id: uuid_of(&["fees", &statement.digest()]),
                legs: vec![(payer.clone(), fees), (self.settings.fees.clone(), -fees)],
                currency: statement.currency,
                reason: format!("fees of {} {}", statement.account, statement.name),
            });
        }
    }

    fn mismatch(
        &mut self,
        statement: &Statement,
        line: &Line,
        class: Class,
        disposition: Disposition,
        entry: Option<&Entry>,
        explanation: String,
    ) {
        let reference = line.references.first().or(line.id.as_ref()).unwrap_or(&line.description).clone();
        let is_fee = class == Class::Fee;
        self.outcome.mismatches.push(Mismatch {
            class,
            disposition,
            statement: format!("{} {}", statement.account, statement.name),
            line: Some(line.position),
            date: line.date,
            reference,
            known: entry.map(|entry| entry.id.clone()),
            currency: statement.currency,
            in_ledger: entry.and_then(|entry| if is_fee { entry.fee } else { Some(entry.amount) }),
            in_file: Some(if is_fee { line.fee } else { line.gross() }),
            explanation,
        });
    }

    /// The entries that a line names: by its references, else by words of its text.
    fn candidates(&self, line: &Line) -> Vec<usize> {
        let find = |reference: &str| self.by_reference.get(&key(reference)).into_iter().flatten().copied();
        let mut found: Vec<usize> =
            line.references.iter().chain(&line.id).flat_map(|reference| find(reference)).collect();
        if found.is_empty() {
            let words = line
                .description
                .split(|c: char| c.is_whitespace() || matches!(c, ',' | ';' | '/' | '+' | ':'));
            found = words.filter(|word| word.len() >= SHORTEST_WORD).flat_map(find).collect();
        }
        found.sort_unstable();
        found.dedup();
        found
    }

    /// Whether the ledger has a movement of this kind that the line names.
    fn is_in_ledger(&self, line: &Line) -> bool {
        self.candidates(line).iter().any(|index| self.entries[*index].kind == line.kind)
    }

    fn movement(&mut self, statement: &Statement, line: &Line, identity: Option<String>) {
        let entries = self.entries;
        let candidates = self.candidates(line);
        let gross = line.gross();
        // The amount in the ledger's currency, if the file has it.
        let amount_in = |currency: Currency| {
            if currency == statement.currency {
                Some(gross)
            } else {
                line.original.filter(|(_, original)| *original == currency).map(|(amount, _)| amount)
            }
        };
        let same_kind = candidates.iter().copied().filter(|index| entries[*index].kind == line.kind);
        let best = same_kind.min_by_key(|index| {
            let entry = &entries[*index];
            let is_free = !self.claimed.contains_key(index) && entry.state != EntryState::Settled;
            (!is_free, amount_in(entry.currency) != Some(entry.amount), *index)
        });
        let Some(index) = best else {
            let known = candidates.first().map(|index| &entries[*index]);
            let (class, what) = match line.kind {
                LineKind::Refund => (Class::UnknownRefund, "the ledger has no such refund"),
                LineKind::Chargeback => (Class::UnknownChargeback, "the ledger has no such chargeback"),
                _ => (Class::MissingInLedger, "the ledger has no such movement"),
            };
            let (disposition, explanation) = match known {
                Some(entry) => {
                    let explanation =
                        format!("{what}, but it belongs to {}: book it there, or dispute it", entry.id);
                    (Disposition::Finance, explanation)
                }
                None => (Disposition::Unexplained, format!("{what}, and none of its references is known")),
            };
            return self.mismatch(statement, line, class, disposition, known, explanation);
        };
        let entry = &entries[index];
        let id = &entry.id;
        if self.claimed.contains_key(&index) || entry.state == EntryState::Settled {
            let explanation =
                format!("{id} was settled by another line already: if money moved twice, return it");
            return self.mismatch(
                statement,
                line,
                Class::DuplicateLine,
                Disposition::Finance,
                Some(entry),
                explanation,
            );
        }
        self.claimed.insert(index, identity);
        let finance = Disposition::Finance;
        let Some(amount) = amount_in(entry.currency) else {
            let explanation = format!("{id} is in {}, the file has {}", entry.currency, statement.currency);
            return self.mismatch(statement, line, Class::Currency, finance, Some(entry), explanation);
        };
        if amount == -entry.amount {
            let explanation = format!("{id} has the other direction in the ledger");
            return self.mismatch(statement, line, Class::Direction, finance, Some(entry), explanation);
        }
        if amount != entry.amount {
            let difference = (amount - entry.amount).to_text(entry.currency);
            let explanation =
                format!("the file has {difference} {} more than {id}: ask the provider", entry.currency);
            return self.mismatch(statement, line, Class::Amount, finance, Some(entry), explanation);
        }
        self.outcome.settled.insert(id.clone());
        if entry.state == EntryState::Pending {
            let explanation =
                format!("the ledger does not know yet that {id} was paid: the provider is asked again");
            let ask = Disposition::AskProvider;
            return self.mismatch(statement, line, Class::MissingInLedger, ask, Some(entry), explanation);
        }
        if entry.fee.is_some_and(|fee| fee != line.fee) {
            let explanation =
                format!("the fee of {id} is not the expected one; the fee in the file is booked");
            return self.mismatch(
                statement,
                line,
                Class::Fee,
                Disposition::Corrected,
                Some(entry),
                explanation,
            );
        }
        self.outcome.explained += 1;
    }

    fn pay_out(&mut self, statement: &Statement, line: &Line) {
        self.outcome.explained += 1;
        let mut references = line.references.clone();
        references.push(statement.format.name().to_owned());
        let id = line.references.first().or(line.id.as_ref()).unwrap_or(&statement.name).clone();
        let (amount, currency, date) = (-line.net, statement.currency, line.date);
        self.outcome.pay_outs.push(PayOut { id, references, amount, currency, date });
    }

    fn returned_pay_out(&mut self, statement: &Statement, line: &Line) {
        let is_same = |pay_out: &PayOut| pay_out.amount == line.net && pay_out.currency == statement.currency;
        let explanation = if let Some(at) = self.outcome.pay_outs.iter().position(is_same) {
            let PayOut { id, date, .. } = self.outcome.pay_outs.remove(at);
            format!("pay-out {id} of {date} came back: check the bank account that the provider pays to")
        } else {
            "a pay-out came back: check the bank account that the provider pays to".to_owned()
        };
        self.mismatch(statement, line, Class::PayOutDiffers, Disposition::Finance, None, explanation);
    }

    /// Whether a line of a bank is a pay-out of a provider. Then it is booked.
    fn is_pay_out_at_bank(&mut self, statement: &Statement, line: &Line) -> bool {
        if line.net.is_negative() || line.kind == LineKind::Fee {
            return false;
        }
        let text = key(&format!("{} {}", line.references.join(" "), line.description));
        let grace = self.settings.grace_days;
        let could_be = |pay_out: &PayOut| {
            let days = pay_out.date.until(line.date).map_or(i32::MAX, |span| span.get_days());
            pay_out.currency == statement.currency && (-EARLY_DAYS..=grace).contains(&days)
        };
        let is_named =
            |pay_out: &PayOut| pay_out.references.iter().any(|reference| text.contains(&key(reference)));
        let pay_outs = self.outcome.pay_outs.iter().enumerate().filter(|(_, pay_out)| could_be(pay_out));
        // The same amount may have come from a customer: the name counts first.
        let best = pay_outs
            .map(|(index, pay_out)| (!is_named(pay_out), pay_out.amount != line.gross(), index))
            .filter(|(is_unnamed, differs, _)| !(*is_unnamed && *differs))
            .min();
        let Some((_, differs, index)) = best else { return false };
        let pay_out = self.outcome.pay_outs.remove(index);
        self.outcome.postings.push(Posting {
            transaction_id: uuid_of(&[
                "pay-out",
                &pay_out.id,
                pay_out.currency.code(),
                &pay_out.date.to_string(),
            ]),
            legs: vec![
                (self.settings.clearing.clone(), line.gross()),
                (self.settings.bank.clone(), -line.gross()),
            ],
            currency: pay_out.currency,
            reason: format!("pay-out {} arrived", pay_out.id),
        });
        if differs {
            let expected = pay_out.amount.to_text(pay_out.currency);
            let explanation = format!(
                "the provider paid out {expected} {} ({}): ask the bank for its fee, or the provider",
                pay_out.currency, pay_out.id
            );
            self.mismatch(statement, line, Class::PayOutDiffers, Disposition::Finance, None, explanation);
            if let Some(mismatch) = self.outcome.mismatches.last_mut() {
                mismatch.in_ledger = Some(pay_out.amount);
            }
        } else {
            self.outcome.explained += 1;
        }
        true
    }

    /// Entries that the files should contain by now.
    fn missing_in_file(&mut self, providers: &[&Statement]) {
        for (index, entry) in self.entries.iter().enumerate() {
            let is_expected = entry.state == EntryState::Booked && !self.claimed.contains_key(&index);
            let of_currency = || providers.iter().filter(|statement| statement.currency == entry.currency);
            let first = of_currency().filter_map(|statement| statement.first_day()).min();
            let last = of_currency().filter_map(|statement| statement.last_day()).max();
            let Some(((first, last), statement)) = first.zip(last).zip(of_currency().next_back()) else {
                continue;
            };
            let first = self.settings.since.map_or(first, |since| since.min(first));
            let due = entry.date.saturating_add(self.settings.grace_days.days());
            if !is_expected || entry.date < first || due > last {
                continue;
            }
            self.outcome.mismatches.push(Mismatch {
                class: Class::MissingInFile,
                disposition: Disposition::Finance,
                statement: format!("{} {}", statement.account, statement.name),
                line: None,
                date: entry.date,
                reference: entry.id.clone(),
                known: Some(entry.id.clone()),
                currency: entry.currency,
                in_ledger: Some(entry.amount),
                in_file: None,
                explanation: format!(
                    "the ledger has {} since {}, and the files up to {last} do not: ask the provider",
                    entry.id, entry.date
                ),
            });
        }
    }

    /// Pay-outs that the bank should have received by now.
    fn late_pay_outs(&mut self, banks: &[&Statement]) {
        let grace = self.settings.grace_days.days();
        let last_day = |currency: Currency| {
            banks.iter().filter(|bank| bank.currency == currency).filter_map(|bank| bank.last_day()).max()
        };
        let is_late = |pay_out: &PayOut| {
            last_day(pay_out.currency).is_some_and(|last| pay_out.date.saturating_add(grace) < last)
        };
        let pay_outs = std::mem::take(&mut self.outcome.pay_outs);
        let (late, on_their_way) = pay_outs.into_iter().partition(is_late);
        self.outcome.pay_outs = on_their_way;
        for PayOut { id, amount, currency, date, .. } in late {
            self.outcome.mismatches.push(Mismatch {
                class: Class::PayOutDiffers,
                disposition: Disposition::Finance,
                statement: String::new(),
                line: None,
                date,
                reference: id.clone(),
                known: None,
                currency,
                in_ledger: Some(amount),
                in_file: None,
                explanation: format!("the bank did not receive pay-out {id} of {date}: ask the provider"),
            });
        }
    }
}

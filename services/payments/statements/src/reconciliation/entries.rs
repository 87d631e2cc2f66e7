//! Matches statement lines to ledger entries by their references, and classifies the mismatch when no entry
//! agrees.

use super::history::OpenLine;
use super::{Class, Disposition, Entry, EntryState, Map, Mismatch};
use crate::statement::{Line, LineKind};
use payments_values::money::Amount;
use std::cmp::Reverse;

/// The minimum length for a word of a description to be tried as a reference. Shorter words would match by
/// chance.
const SHORTEST_WORD: usize = 6;
/// The maximum number of entries examined per reference. Without a limit, a very common reference would make
/// matching quadratic.
const MAX_CANDIDATES: usize = 32;
/// Prefixes of Stripe's ids for payments, charges, refunds, transfers and reversals. A transaction has at
/// most one id with each prefix, so a line and a ledger entry with different ids of the same prefix cannot
/// match.
const EXCLUSIVE_PREFIXES: [&str; 7] = ["pi_", "ch_", "py_", "re_", "pyr_", "tr_", "trr_"];

/// An index of ledger entries by reference, which also tracks the entries already matched to a line.
pub(super) struct Ledger<'a> {
    entries: &'a [Entry],
    /// The indexes of the entries with each reference. Lists longer than `MAX_CANDIDATES` are sorted by
    /// amount.
    by_reference: Map<String, Vec<usize>>,
    /// Speeds up searches for a reference that very many entries share. For each such reference and amount,
    /// this counts the already matched entries at the front of its sorted list, so that later searches can
    /// skip them.
    skipped: Map<(String, Amount), usize>,
    is_claimed: Vec<bool>,
}

/// A ledger entry that may match a line. `hits` counts the references that they share.
#[derive(Clone, Copy)]
struct Candidate {
    index: usize,
    hits: usize,
}

/// Normalises a reference for comparison. Case is ignored because some formats are upper case only.
pub(super) fn key(reference: &str) -> String {
    reference.trim().to_uppercase()
}

/// Whether a statement line of kind `line` can match a ledger entry of kind `entry`.
fn fits(line: LineKind, entry: LineKind) -> bool {
    use LineKind as K;
    match line {
        K::SellerTransfer => matches!(entry, K::PayOut | K::Transfer | K::Other),
        K::ReversedSellerTransfer => matches!(entry, K::ReturnedPayOut | K::Transfer | K::Other),
        K::FailedPayment => entry == K::Refund,
        K::CarriedBalance | K::Reserve => entry == K::Other,
        _ => line == entry,
    }
}

/// Whether the line and the entry carry different Stripe ids of the same kind, which rules out a match even
/// if other references agree.
fn contradicts(line: &Line, entry: &Entry) -> bool {
    // Skip the check for a bank's batch line, which may reference thousands of payments.
    line.references.len() <= MAX_CANDIDATES
        && EXCLUSIVE_PREFIXES.iter().any(|prefix| {
            let mut in_line = line.references.iter().filter(|id| id.starts_with(prefix)).peekable();
            in_line.peek().is_some()
                && entry.references.iter().any(|id| id.starts_with(prefix))
                && !in_line.any(|id| entry.references.contains(id))
        })
}

/// A line's amount in the currency of an entry, if it is known.
fn amount_for(open: &OpenLine<'_>, entry: &Entry) -> Option<Amount> {
    let in_file = (open.line.gross(), open.origin.currency);
    if entry.currency == in_file.1 {
        return Some(in_file.0);
    }
    match entry.in_balance {
        // The entry (a dispute's transaction) also records its amount in the currency of our balance at the
        // provider, so compare that with the line. The line's amount before conversion is unusable, because
        // reports repeat the full disputed amount on every transaction of a dispute.
        Some(reported) => (reported == in_file).then_some(entry.amount),
        None => {
            open.line.original.filter(|(_, original)| *original == entry.currency).map(|(amount, _)| amount)
        }
    }
}

impl<'a> Ledger<'a> {
    pub(super) fn new(entries: &'a [Entry]) -> Self {
        let mut by_reference = Map::<String, Vec<usize>>::default();
        by_reference.reserve(entries.iter().map(|entry| entry.references.len() + 1).sum());
        for (index, entry) in entries.iter().enumerate() {
            let references = entry.references.iter().chain([&entry.id]).map(|reference| key(reference));
            for reference in references.filter(|reference| !reference.is_empty()) {
                let list = by_reference.entry(reference).or_insert_with(|| vec![index]);
                if list.last() != Some(&index) {
                    list.push(index);
                }
            }
        }
        for list in by_reference.values_mut().filter(|list| list.len() > MAX_CANDIDATES) {
            list.sort_by_key(|index| entries[*index].amount);
        }
        Self { entries, by_reference, skipped: Map::default(), is_claimed: vec![false; entries.len()] }
    }

    fn is_free(&self, index: usize) -> bool {
        !self.is_claimed[index] && self.entries[index].state != EntryState::Settled
    }

    /// Appends the entries with `reference` to `found`. For a very common reference, takes only
    /// `MAX_CANDIDATES` of them, starting at the first unmatched entry with `amount`.
    fn find(&mut self, reference: &str, amount: Amount, found: &mut Vec<usize>) {
        let reference = key(reference);
        let Some(list) = self.by_reference.get(&reference) else { return };
        if list.len() <= MAX_CANDIDATES {
            return found.extend(list);
        }
        let first = list.partition_point(|index| self.entries[*index].amount < amount);
        let mut at = first + self.skipped.get(&(reference.clone(), amount)).unwrap_or(&0);
        while list.get(at).is_some_and(|index| !self.is_free(*index)) {
            at += 1;
        }
        found.extend(list[at.min(list.len() - 1)..].iter().take(MAX_CANDIDATES));
        self.skipped.insert((reference, amount), at - first);
    }

    /// Finds the entries that share a reference with `line`. If there are none, tries the words of its
    /// description.
    fn candidates(&mut self, line: &Line) -> Vec<Candidate> {
        let mut found = Vec::new();
        if self.entries.is_empty() {
            return Vec::new();
        }
        let amount = line.original.map_or(line.gross(), |(amount, _)| amount);
        line.references.iter().chain(&line.id).for_each(|reference| self.find(reference, amount, &mut found));
        if found.is_empty() {
            let words = line
                .description
                .split(|c: char| c.is_whitespace() || matches!(c, ',' | ';' | '/' | '+' | ':'));
            words
                .filter(|word| word.len() >= SHORTEST_WORD)
                .for_each(|word| self.find(word, amount, &mut found));
        }
        found.sort_unstable();
        found.chunk_by(PartialEq::eq).map(|equal| Candidate { index: equal[0], hits: equal.len() }).collect()
    }

    fn can_be(&self, line: &Line, candidate: Candidate) -> bool {
        let entry = &self.entries[candidate.index];
        // Only a dispute's entries have `in_balance`. The provider may report a dispute's transaction under
        // any of these three kinds, so accept each of them.
        let is_adjustment = entry.in_balance.is_some()
            && matches!(line.kind, LineKind::Chargeback | LineKind::ReversedChargeback | LineKind::Other);
        (is_adjustment || fits(line.kind, entry.kind)) && !contradicts(line, entry)
    }

    /// Whether the line references a ledger entry of a compatible kind.
    pub(super) fn knows(&mut self, line: &Line) -> bool {
        self.candidates(line).into_iter().any(|candidate| self.can_be(line, candidate))
    }

    /// Whether the ledger has a pay-out with the provider's id `id`.
    pub(super) fn knows_pay_out(&self, id: &str) -> bool {
        let found = self.by_reference.get(&key(id)).into_iter().flatten();
        found.into_iter().any(|index| self.entries[*index].kind == LineKind::PayOut)
    }

    /// Finds the best unmatched, booked entry that agrees with the line in kind and amount, and marks it as
    /// matched.
    pub(super) fn claim_equal(&mut self, open: &OpenLine<'_>) -> Option<&'a Entry> {
        let candidates = self.candidates(&open.line).into_iter().filter(|candidate| {
            let entry = &self.entries[candidate.index];
            !self.is_claimed[candidate.index]
                && entry.state == EntryState::Booked
                && amount_for(open, entry) == Some(entry.amount)
                && self.can_be(&open.line, *candidate)
        });
        let index = candidates.min_by_key(|candidate| Reverse(candidate.hits))?.index;
        self.is_claimed[index] = true;
        Some(&self.entries[index])
    }

    /// Classifies the mismatch for a line that has no exact match. If an unmatched entry comes close, also
    /// claims and returns that entry.
    pub(super) fn compare(&mut self, open: &OpenLine<'_>, may_claim: bool) -> (Mismatch, Option<&'a Entry>) {
        let (entries, line) = (self.entries, &*open.line);
        let candidates = self.candidates(line);
        let possible = candidates.iter().filter(|candidate| may_claim && self.can_be(line, **candidate));
        let best = possible.min_by_key(|Candidate { index, hits }| {
            let entry = &entries[*index];
            let differs = amount_for(open, entry) != Some(entry.amount);
            (Reverse(*hits), !self.is_free(*index), differs, entry.state == EntryState::Pending)
        });
        let Some(&Candidate { index, .. }) = best else {
            let related = candidates.iter().min_by_key(|candidate| Reverse(candidate.hits));
            return (unknown(open, related.map(|candidate| &entries[candidate.index])), None);
        };
        let (entry, finance) = (&entries[index], Disposition::Finance);
        let id = &entry.id;
        if !self.is_free(index) {
            let explanation =
                format!("{id} was settled by another line already: if money moved twice, return it");
            return (about(open, entry, Class::DuplicateLine, finance, explanation), None);
        }
        self.is_claimed[index] = true;
        let (class, disposition, explanation) = match amount_for(open, entry) {
            _ if entry.state == EntryState::Pending && entry.amount.is_zero() => (
                Class::MissingInLedger,
                Disposition::AskProvider,
                format!("the ledger does not know the amount of {id} yet: the provider is asked again"),
            ),
            None => (
                Class::Currency,
                finance,
                format!(
                    "{id} is in {}, the file has {}: if the provider has converted it, read a report that has the customer's amount and currency",
                    entry.currency, open.origin.currency
                ),
            ),
            Some(amount) if amount == entry.amount => (
                Class::MissingInLedger,
                Disposition::AskProvider,
                format!("the ledger does not know yet that {id} was paid: the provider is asked again"),
            ),
            Some(amount) if amount == -entry.amount => {
                (Class::Direction, finance, format!("{id} has the other direction in the ledger"))
            }
            Some(amount) => {
                let difference = (amount - entry.amount).to_text(entry.currency);
                let explanation =
                    format!("the file has {difference} {} more than {id}: ask the provider", entry.currency);
                (Class::Amount, finance, explanation)
            }
        };
        (about(open, entry, class, disposition, explanation), Some(entry))
    }

    /// The booked entries that no line has matched.
    pub(super) fn unclaimed(&self) -> impl Iterator<Item = &'a Entry> {
        let free = self.entries.iter().zip(&self.is_claimed).filter(|(_, is_claimed)| !**is_claimed);
        free.map(|(entry, _)| entry).filter(|entry| entry.state == EntryState::Booked)
    }
}

/// A mismatch about a line and an entry.
pub(super) fn about(
    open: &OpenLine<'_>,
    entry: &Entry,
    class: Class,
    disposition: Disposition,
    explanation: String,
) -> Mismatch {
    let mismatch = Mismatch::of_line(&open.origin, &open.line, class, disposition, explanation);
    Mismatch { known: Some(entry.id.clone()), in_ledger: Some(entry.amount), ..mismatch }
}

fn unknown(open: &OpenLine<'_>, related: Option<&Entry>) -> Mismatch {
    let (class, what) = match open.line.kind {
        LineKind::Refund | LineKind::FailedPayment => (Class::UnknownRefund, "the ledger has no such refund"),
        LineKind::Chargeback => (Class::UnknownChargeback, "the ledger has no such chargeback"),
        _ => (Class::MissingInLedger, "the ledger has no such movement"),
    };
    match related {
        Some(entry) => {
            let explanation = format!("{what}, but it belongs to {}: book it there, or dispute it", entry.id);
            about(open, entry, class, Disposition::Finance, explanation)
        }
        None => {
            let explanation = format!("{what}, and none of its references is known");
            Mismatch::of_line(&open.origin, &open.line, class, Disposition::Unexplained, explanation)
        }
    }
}

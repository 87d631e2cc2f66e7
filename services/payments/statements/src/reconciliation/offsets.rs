//! Finds pairs of provider lines that cancel each other out and so need no ledger entry, such as a refund and
//! its failure.

use super::counting::Coverage;
use super::history::OpenLine;
use crate::statement::{Format, LineKind};
use payments_values::money::{Amount, Currency};
use std::collections::BTreeMap;

/// What two lines that cancel each other have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Subject<'a> {
    /// A refund that failed, by Stripe's id.
    Refund(&'a str),
    /// A delayed payment that failed, by Stripe's id.
    Payment(&'a str),
    /// A balance that is carried between two batches of this account.
    Balance(&'a str),
}

fn subject<'a>(open: &'a OpenLine<'_>) -> Option<Subject<'a>> {
    let source = open.line.references.first().filter(|_| open.origin.format == Format::Stripe);
    match open.line.kind {
        LineKind::CarriedBalance => Some(Subject::Balance(&open.origin.account)),
        LineKind::Refund | LineKind::ReturnedRefund => source.map(|id| Subject::Refund(id)),
        LineKind::Payment | LineKind::FailedPayment => source.map(|id| Subject::Payment(id)),
        _ => None,
    }
}

/// Returns the indexes of all lines that cancel out in pairs.
pub(super) fn find<'a>(lines: impl Iterator<Item = (usize, &'a OpenLine<'a>)>) -> Vec<usize> {
    let mut lines: Vec<_> = lines.filter_map(|(index, open)| Some((index, open, subject(open)?))).collect();
    // Sort by batch number, because a balance is carried from one batch to the next.
    lines.sort_by_key(|(_, open, _)| open.origin.number);
    let mut waiting = BTreeMap::<(Subject<'_>, Currency, Amount), Vec<(usize, &OpenLine<'_>)>>::new();
    let mut paired = Vec::new();
    for (index, open, subject) in lines {
        let gross = open.line.gross();
        let others = waiting.entry((subject, open.origin.currency, gross.abs())).or_default();
        let cancels = |(_, other): &(usize, &OpenLine<'_>)| {
            other.line.gross() == -gross
                && (open.line.kind != LineKind::CarriedBalance || are_neighbours(other, open))
        };
        // Search only the last four unpaired lines with this subject and amount. That is enough even for
        // carried balances: this batch and the previous one each have at most two, one brought forward and
        // one carried forward.
        match others.iter().rev().take(4).position(cancels) {
            Some(from_end) => paired.extend([others.remove(others.len() - 1 - from_end).0, index]),
            None => others.push((index, open)),
        }
    }
    paired
}

/// Infers a carried balance's direction from the words "to" and "from" in its references. Returns
/// `(to_next, from_previous)`; both are true if it is unclear.
fn directions(open: &OpenLine<'_>) -> (bool, bool) {
    let text = open.line.references.join(" ").to_lowercase();
    let has = |word| text.split_whitespace().any(|other| other == word);
    if has("to") == has("from") { (true, true) } else { (has("to"), has("from")) }
}

fn are_neighbours(earlier: &OpenLine<'_>, later: &OpenLine<'_>) -> bool {
    let numbers = earlier.origin.number.zip(later.origin.number);
    numbers.is_none_or(|(earlier_number, later_number)| {
        later_number.checked_sub(1) == Some(earlier_number) && directions(earlier).0 && directions(later).1
    })
}

/// A balance that is carried between two settlement batches has a line in each. Returns whether the line that
/// offsets `open` may be in a neighbouring batch that has not been imported yet.
pub(super) fn may_follow(open: &OpenLine<'_>, coverage: &Coverage) -> bool {
    let Some(number) = open.origin.number else { return true };
    let lacks =
        |number: Option<u32>| number.is_none_or(|number| !coverage.has_batch(&open.origin.account, number));
    let (to_next, from_previous) = directions(open);
    (to_next && lacks(number.checked_add(1))) || (from_previous && lacks(number.checked_sub(1)))
}

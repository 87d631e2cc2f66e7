//! Matches new and previously unmatched statement lines to ledger entries, pay-outs or each other.
//!
//! The rules run from most to least certain, and each one processes all lines before the next begins. A weak
//! match on an early line therefore cannot take the entry or pay-out that a later line matches with more
//! certainty.

use super::counting::{Counted, Coverage};
use super::entries::{self, Ledger};
use super::findings::Findings;
use super::history::{Changes, LineKey, OpenLine, Resolution};
use super::pay_outs::{Evidence, PayOuts};
use super::{Class, Disposition, Entry, EntryState, Map, Mismatch, Outcome, Posting, Settings, offsets};
use crate::statement::LineKind;
use jiff::ToSpan;
use payments_values::ids::uuid_of;
use payments_values::money::{Amount, Currency};
use std::collections::BTreeMap;
use std::mem::take;

pub(super) struct Matcher<'a, 'r> {
    pub(super) ledger: Ledger<'a>,
    pub(super) pay_outs: PayOuts,
    pub(super) coverage: Coverage,
    pub(super) settings: &'r Settings,
    pub(super) findings: &'r mut Findings,
    pub(super) outcome: &'r mut Outcome,
    pub(super) changes: &'r mut Changes<'a>,
}

/// A statement line that no rule has matched yet.
struct Item<'a> {
    open: OpenLine<'a>,
    /// Whether an earlier reconciliation stored this line as open.
    is_stored: bool,
    /// Whether the line must be saved if it stays open, because it is new or has changed.
    is_changed: bool,
}

/// The totals that the provider converted from one currency to another within one statement.
#[derive(Default)]
struct Conversion {
    from: Amount,
    to: Amount,
    /// An order-independent hash of the converted lines' keys, from which the posting ids are derived.
    lines: u128,
}

type Conversions = BTreeMap<(String, Currency, Currency), Conversion>;

impl<'a> Matcher<'a, '_> {
    pub(super) fn run(mut self, counted: &mut Counted<'a>, stored: Vec<OpenLine<'static>>) {
        let mut items = self.reopen(stored, counted);
        self.outcome.postings.extend(self.pay_outs.withdraw(&counted.withdrawn, self.settings));
        items.reserve(counted.fresh.len());
        for open in take(&mut counted.fresh) {
            self.admit(open, &mut items);
        }
        for (currency, line) in &counted.itemized {
            if line.pay_out.as_ref().is_some_and(|name| !self.ledger.knows_pay_out(&name.id)) {
                self.pay_outs.add_item(*currency, line);
            }
        }
        self.pay_outs.index();
        let mut conversions = Conversions::new();
        self.apply(&mut items, Self::find_returned_pay_out);
        for evidence in [Evidence::Id, Evidence::ProviderAndAmount] {
            self.apply(&mut items, |matcher, item| matcher.find_pay_out(item, evidence));
        }
        self.apply(&mut items, |matcher, item| matcher.find_entry(item, &mut conversions));
        for evidence in [Evidence::Amount, Evidence::Provider] {
            self.apply(&mut items, |matcher, item| matcher.find_pay_out(item, evidence));
        }
        let undecided =
            items.iter().enumerate().filter_map(|(index, item)| Some((index, &item.as_ref()?.open)));
        for index in offsets::find(undecided) {
            if let Some(item) = items[index].take() {
                self.explain(&item);
            }
        }
        items.into_iter().flatten().for_each(|item| self.leave_open(item));
        self.book(conversions);
        self.check_entries();
        self.check_pay_outs();
        self.changes.pay_outs = self.pay_outs.into_changed();
    }

    /// Applies `rule` to each remaining line. The rule returns `None` if it has handled the line, and
    /// otherwise hands it back.
    fn apply(
        &mut self,
        items: &mut [Option<Item<'a>>],
        mut rule: impl FnMut(&mut Self, Item<'a>) -> Option<Item<'a>>,
    ) {
        for slot in items {
            *slot = slot.take().and_then(|item| rule(self, item));
        }
    }

    /// Prepares the lines that earlier reconciliations left unmatched for another attempt. A line that the
    /// bank has since retracted is undone. If a new file contains a copy of a line, the line gains any extra
    /// references or pre-conversion amount from that copy.
    fn reopen(&mut self, stored: Vec<OpenLine<'static>>, counted: &Counted<'a>) -> Vec<Option<Item<'a>>> {
        let mut items = Vec::with_capacity(stored.len());
        for mut open in stored {
            let is_closed =
                open.mismatch.as_ref().is_some_and(|name| self.findings.is_closed_by_person(&name.id));
            let is_changed = std::mem::replace(&mut open.is_closed, is_closed) != is_closed;
            let item = Item { open, is_stored: true, is_changed };
            if counted.withdrawn.contains(&item.open.key) {
                self.undo(&item, counted);
            } else {
                items.push(item);
            }
        }
        if !counted.repeated.is_empty() {
            let places: Map<LineKey, usize> = items.iter().map(|item| item.open.key).zip(0..).collect();
            for (key, copy) in &counted.repeated {
                let Some(item) = places.get(key).map(|index| &mut items[*index]) else { continue };
                let line = item.open.line.to_mut();
                let added: Vec<String> =
                    copy.references.iter().filter(|id| !line.references.contains(id)).cloned().collect();
                item.is_changed |= !added.is_empty() || (line.original.is_none() && copy.original.is_some());
                line.references.extend(added);
                line.original = line.original.or(copy.original);
            }
        }
        items.into_iter().map(Some).collect()
    }

    fn undo(&mut self, item: &Item<'a>, counted: &Counted<'a>) {
        let OpenLine { key, origin, line, is_booked, .. } = &item.open;
        if *is_booked {
            let correction = counted.statements.last().map_or("", |summary| &summary.key);
            self.outcome.postings.push(Posting::new(
                uuid_of(&["withdrawn line", &key.to_string(), correction]),
                [&self.settings.bank, &self.settings.clearing],
                line.gross(),
                origin.currency,
                format!("the bank has withdrawn a line of {} {}", origin.account, origin.name),
            ));
        }
        self.explain(item);
    }

    /// Queues a new line for matching, or counts it as explained if it needs no counterpart, as with a fee.
    fn admit(&mut self, open: OpenLine<'a>, items: &mut Vec<Option<Item<'a>>>) {
        let line = &*open.line;
        let needs_entry = match line.kind {
            LineKind::Fee => false,
            // Money that the provider moves into or out of a reserve is still owed to us, so the line needs
            // no booking. Match it only if the ledger has an entry for it.
            LineKind::Reserve => self.ledger.knows(line),
            LineKind::PayOut => {
                let is_in_ledger = self.ledger.knows(line);
                // Track the pay-out, so that its arrival can be found in the bank's statements. That is
                // unnecessary if the ledger has the pay-out and also records bank transactions, because the
                // arrival then has a ledger entry of its own.
                if !(is_in_ledger && self.settings.has_bank_entries) {
                    self.pay_outs.add_stated(&open, is_in_ledger);
                }
                is_in_ledger
            }
            _ => !line.gross().is_zero() || self.ledger.knows(line),
        };
        if needs_entry {
            return items.push(Some(Item { open, is_stored: false, is_changed: true }));
        }
        self.outcome.explained += 1;
    }

    /// Removes a line from the stored open lines, without resolving its mismatch.
    fn finish(&mut self, item: &Item<'a>) {
        if item.is_stored {
            self.changes.finished_lines.push(item.open.key);
        }
    }

    fn explain(&mut self, item: &Item<'a>) {
        self.outcome.explained += usize::from(!item.is_stored);
        if let Some(name) = &item.open.mismatch {
            self.findings.resolve(&name.id, Resolution::Explained);
        }
        self.finish(item);
    }

    /// Raises or updates the line's mismatch, unless a person has closed it.
    fn report(&mut self, item: &mut Item<'a>, mismatch: Mismatch) {
        let name = match &item.open.mismatch {
            _ if item.open.is_closed => return,
            Some(before) => self.findings.update(before, mismatch),
            None => self.findings.raise(mismatch),
        };
        item.is_changed |= item.open.mismatch.as_ref() != Some(&name);
        item.open.mismatch = Some(name);
    }

    fn report_pay_out(&mut self, item: &mut Item<'a>, expected: Option<Amount>, explanation: String) {
        let OpenLine { origin, line, .. } = &item.open;
        let mismatch =
            Mismatch::of_line(origin, line, Class::PayOutDiffers, Disposition::Finance, explanation);
        self.report(item, Mismatch { in_ledger: expected, ..mismatch });
    }

    /// Keeps a line for the next reconciliation.
    fn keep(&mut self, item: Item<'a>) {
        if item.is_changed {
            self.changes.open_lines.push(item.open);
        }
    }

    fn find_returned_pay_out(&mut self, mut item: Item<'a>) -> Option<Item<'a>> {
        const REMEDY: &str = "check the bank account that the provider pays to";
        let OpenLine { origin, line, .. } = &item.open;
        if line.kind != LineKind::ReturnedPayOut || !origin.format.is_of_provider() || self.ledger.knows(line)
        {
            return Some(item);
        }
        if let Some(pay_out) = self.pay_outs.take_returned(&item.open) {
            let explanation = format!("pay-out {} of {} came back: {REMEDY}", pay_out.id, pay_out.date);
            self.report_pay_out(&mut item, None, explanation);
            self.finish(&item);
        } else {
            self.report_pay_out(&mut item, None, format!("a pay-out came back: {REMEDY}"));
            self.keep(item);
        }
        None
    }

    fn find_pay_out(&mut self, mut item: Item<'a>, evidence: Evidence) -> Option<Item<'a>> {
        let open = &mut item.open;
        // A match on only the amount or only the provider's name is a guess. Do not guess for a line whose
        // mismatch a person has closed, unless it is already booked as a pay-out's arrival.
        let is_guess = matches!(evidence, Evidence::Amount | Evidence::Provider);
        if open.origin.format.is_of_provider() || (is_guess && open.is_closed && !open.is_booked) {
            return Some(item);
        }
        let Some(pay_out) = self.pay_outs.take_arrival(open, evidence, self.settings.grace_days) else {
            return Some(item);
        };
        let (received, expected, was_booked) = (open.line.gross(), pay_out.amount(), open.is_booked);
        if !was_booked && !pay_out.is_in_ledger {
            self.outcome.postings.push(pay_out.posting(open, self.settings));
            (open.is_booked, item.is_changed) = (true, true);
        }
        if received == expected || open.is_closed {
            (pay_out.is_finished, pay_out.is_accepted) = (true, received != expected);
            pay_out.arrival = Some((open.key, received));
            if received == expected || !was_booked {
                self.explain(&item);
            } else {
                self.finish(&item);
            }
        } else {
            // The amounts differ, so leave the pay-out in transit. A later file may complete its total, or
            // contain the pay-out that this line really belongs to.
            let explanation = format!(
                "the provider paid out {} {} ({}): ask the bank for its fee, or the provider",
                expected.to_text(pay_out.currency),
                pay_out.currency,
                pay_out.id
            );
            self.report_pay_out(&mut item, Some(expected), explanation);
            self.keep(item);
        }
        None
    }

    fn may_claim(&self, open: &OpenLine<'_>) -> bool {
        !open.is_booked && (self.settings.has_bank_entries || open.origin.format.is_of_provider())
    }

    fn find_entry(&mut self, item: Item<'a>, conversions: &mut Conversions) -> Option<Item<'a>> {
        let open = &item.open;
        let Some(entry) = self.may_claim(open).then(|| self.ledger.claim_equal(open)).flatten() else {
            return Some(item);
        };
        self.changes.settled.push(entry);
        self.explain(&item);
        if entry.currency != open.origin.currency {
            let title = format!("{} {}", open.origin.account, open.origin.name);
            let conversion = conversions.entry((title, entry.currency, open.origin.currency)).or_default();
            conversion.from += entry.amount;
            conversion.to += open.line.gross();
            conversion.lines = conversion.lines.wrapping_add(open.key.id.0 ^ u128::from(open.key.occurrence));
        } else if entry.fee.is_some_and(|fee| fee != open.line.fee) {
            let explanation =
                format!("the fee of {} is not the expected one; the fee in the file is booked", entry.id);
            let mismatch = entries::about(open, entry, Class::Fee, Disposition::Corrected, explanation);
            self.findings.raise(Mismatch { in_ledger: entry.fee, in_file: Some(open.line.fee), ..mismatch });
            self.outcome.explained -= usize::from(!item.is_stored);
        }
        None
    }

    /// Handles a statement line that no rule has matched. Normally this raises or updates its mismatch, and
    /// keeps the line for the next reconciliation.
    fn leave_open(&mut self, mut item: Item<'a>) {
        if item.open.is_booked {
            let explanation = "it is booked as a pay-out, but no report of the provider has it: read the report with its pay-outs";
            self.report_pay_out(&mut item, None, explanation.to_owned());
        } else if item.open.line.kind != LineKind::CarriedBalance {
            let (mut mismatch, entry) = self.ledger.compare(&item.open, self.may_claim(&item.open));
            if let Some(entry) =
                entry.filter(|entry| item.open.is_closed && entry.state == EntryState::Booked)
            {
                self.changes.settled.push(entry);
                return self.finish(&item);
            }
            if let Some(entry) = entry
                && mismatch.disposition == Disposition::AskProvider
                && item.is_stored
                && self.last_day_after_grace(entry, item.open.line.date).is_some()
            {
                mismatch.disposition = Disposition::Finance;
                mismatch.explanation = format!(
                    "the provider was asked, and the ledger still lacks {}: look at its history",
                    entry.id
                );
            }
            self.report(&mut item, mismatch);
        } else if offsets::may_follow(&item.open, &self.coverage) {
            self.outcome.explained += usize::from(!item.is_stored);
        } else {
            let OpenLine { origin, line, .. } = &item.open;
            let explanation =
                "the neighbouring batch does not have this carried balance: ask the provider".to_owned();
            let mismatch = Mismatch::of_line(origin, line, Class::Amount, Disposition::Finance, explanation);
            self.report(&mut item, mismatch);
        }
        self.keep(item);
    }

    /// If the provider's statements cover both `date` and the end of its grace period, returns the last day
    /// that they cover.
    fn last_day_after_grace(&self, entry: &Entry, date: jiff::civil::Date) -> Option<jiff::civil::Date> {
        let (days, _) = self.coverage.of_provider(entry.currency)?;
        let due = date.saturating_add(self.settings.grace_days.days());
        (days.contains(&date) && days.contains(&due)).then_some(*days.end())
    }

    /// Creates the postings that move the clearing account's balance between currencies, mirroring the
    /// provider's conversions.
    fn book(&mut self, conversions: Conversions) {
        let Settings { clearing, conversions: account, .. } = self.settings;
        for ((title, from, to), conversion) in conversions {
            let reason = format!("conversion from {from} to {to} in {title}");
            for (amount, currency) in [(conversion.from, from), (-conversion.to, to)] {
                let id = uuid_of(&["conversion", &conversion.lines.to_string(), currency.code()]);
                let posting = Posting::new(id, [clearing, account], amount, currency, reason.clone());
                self.outcome.postings.extend((!amount.is_zero()).then_some(posting));
            }
        }
    }

    /// Reports booked ledger entries that are still missing from the statements after the grace period.
    fn check_entries(&mut self) {
        for entry in self.ledger.unclaimed() {
            let since = entry.sent_on.unwrap_or(entry.date);
            let overdue = self.last_day_after_grace(entry, since).map(|last| Mismatch {
                class: Class::MissingInFile,
                disposition: Disposition::Finance,
                statement: self
                    .coverage
                    .of_provider(entry.currency)
                    .map_or("", |(_, title)| title)
                    .to_owned(),
                line: None,
                date: entry.date,
                reference: entry.id.clone(),
                known: Some(entry.id.clone()),
                currency: entry.currency,
                in_ledger: Some(entry.amount),
                in_file: None,
                explanation: format!(
                    "the ledger has {} since {since}, and the files up to {last} do not: ask the provider",
                    entry.id
                ),
            });
            self.findings.of_unreported_entry(&entry.id, overdue);
        }
    }

    /// Reports pay-outs that are overdue at the bank, and those whose amount changed after they arrived.
    fn check_pay_outs(&mut self) {
        for index in 0..self.pay_outs.count() {
            let is_awaited = self.pay_outs.is_awaited(index);
            let pay_out = self.pay_outs.get_mut(index);
            let (id, date, amount) = (&pay_out.id, pay_out.date, pay_out.amount());
            let received = pay_out.arrival.map(|(_, received)| received);
            let differs = received.is_some_and(|received| received != amount) && !pay_out.is_accepted;
            let reported = pay_out.mismatch.as_deref().filter(|id| self.findings.was_reported(id));
            if !differs && (!is_awaited || amount.is_zero()) {
                reported.into_iter().for_each(|id| self.findings.resolve(id, Resolution::Explained));
                continue;
            }
            let due = date.saturating_add(self.settings.grace_days.days());
            // A pay-out that the ledger itself has booked is never reported as overdue, because it may go to
            // a bank whose statements we do not import.
            let is_late = !pay_out.is_in_ledger
                && self.coverage.last_bank_day(pay_out.currency).is_some_and(|last| due < last);
            if reported.is_some() || !(differs || is_late) {
                continue;
            }
            let explanation = if differs {
                format!(
                    "a later report changes the amount of pay-out {id}, which has arrived: ask the provider"
                )
            } else {
                format!("the bank did not receive pay-out {id} of {date}: ask the provider")
            };
            let name = self.findings.raise(Mismatch {
                class: Class::PayOutDiffers,
                disposition: Disposition::Finance,
                statement: String::new(),
                line: None,
                date,
                reference: id.clone(),
                known: None,
                currency: pay_out.currency,
                in_ledger: Some(amount),
                in_file: received,
                explanation,
            });
            pay_out.mismatch = Some(name.id);
        }
    }
}

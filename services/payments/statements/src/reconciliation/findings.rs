//! Tracks mismatches across reconciliations: raises new ones, updates open ones, and closes those that are
//! explained. A reconciliation never reopens a mismatch that a person has closed.

use super::counting::Counted;
use super::history::{Booking, MismatchName, Origin, Resolution, StoredMismatches};
use super::{Class, Disposition, Map, Mismatch, Outcome};
use crate::statement::Line;
use crate::statement::continuity::{self, Gap, Summary};
use payments_values::money::Amount;
use std::collections::BTreeSet;

/// The placeholder statement name for mismatches about manual bookings.
const BOOKINGS: &str = "bookings by hand";

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Still open from an earlier reconciliation, at this index in [`Findings::earlier`].
    Open(usize),
    ClosedByPerson,
    Automatic,
    /// This reconciliation has raised or closed it.
    Handled,
}

pub(super) struct Findings {
    states: Map<String, State>,
    /// The earlier mismatches that are still open.
    earlier: Vec<Option<(String, Mismatch)>>,
    raised: Vec<Mismatch>,
    /// The last ordinal used to tell identical mismatches apart, keyed by the id of the first one.
    ordinals: Map<String, u32>,
    explained: BTreeSet<String>,
    /// The [stand-ins](StoredMismatches::stand_ins) that no mismatch has taken the place of yet.
    stand_ins: BTreeSet<String>,
    /// The mismatch ids of the gaps between statements that still exist. Any other gap is closed
    /// automatically, unless it was reported at one of `old_statements`. Those were stored before version 5
    /// of the database schema, so their gaps cannot be recomputed.
    gaps: BTreeSet<String>,
    old_statements: BTreeSet<String>,
    /// The ids of booked ledger entries that no statement contains.
    unreported: BTreeSet<String>,
    resolutions: Vec<(String, Resolution)>,
    resolved: usize,
}

impl Mismatch {
    /// A mismatch about a line, without an entry of the ledger.
    pub(super) fn of_line(
        origin: &Origin,
        line: &Line,
        class: Class,
        disposition: Disposition,
        explanation: String,
    ) -> Self {
        Self {
            class,
            disposition,
            statement: format!("{} {}", origin.account, origin.name),
            line: Some(line.position),
            date: line.date,
            reference: line.references.first().or(line.id.as_ref()).unwrap_or(&line.description).clone(),
            known: None,
            currency: origin.currency,
            in_ledger: None,
            in_file: Some(line.gross()),
            explanation,
        }
    }

    fn of_statement(
        summary: &Summary,
        reference: String,
        in_file: Option<Amount>,
        explanation: String,
    ) -> Self {
        Self {
            class: Class::Gap,
            disposition: Disposition::Finance,
            statement: summary.title(),
            line: None,
            date: summary.first,
            reference,
            known: None,
            currency: summary.currency,
            in_ledger: None,
            in_file,
            explanation,
        }
    }

    /// Appends the ordinal to the reference, because identical mismatches would otherwise share one id and
    /// one database row.
    fn with_ordinal(mut self, ordinal: u32) -> Self {
        if ordinal > 1 {
            self.reference = format!("{} ({ordinal})", self.reference);
        }
        self
    }
}

impl Findings {
    pub(super) fn new(stored: StoredMismatches) -> Self {
        let StoredMismatches { open, closed_by_people, automatic, explained, stand_ins } = stored;
        let mut states = Map::default();
        states.extend(open.iter().enumerate().map(|(index, (id, _))| (id.clone(), State::Open(index))));
        states.extend(closed_by_people.into_iter().map(|id| (id, State::ClosedByPerson)));
        states.extend(automatic.into_iter().map(|id| (id, State::Automatic)));
        let mut findings = Self {
            states,
            earlier: open.into_iter().map(Some).collect(),
            raised: Vec::new(),
            ordinals: Map::default(),
            explained: explained.into_iter().collect(),
            stand_ins: stand_ins.into_iter().collect(),
            gaps: BTreeSet::new(),
            old_statements: BTreeSet::new(),
            unreported: BTreeSet::new(),
            resolutions: Vec::new(),
            resolved: 0,
        };
        // Reversing a manual booking reopens its mismatch. Close it again if a statement has explained it in
        // the meantime.
        for id in findings.explained.clone() {
            findings.resolve(&id, Resolution::Explained);
        }
        findings
    }

    pub(super) fn is_closed_by_person(&self, id: &str) -> bool {
        self.states.get(id) == Some(&State::ClosedByPerson)
    }

    /// Whether the mismatch is open from an earlier reconciliation or was closed by a person.
    pub(super) fn was_reported(&self, id: &str) -> bool {
        matches!(self.states.get(id), Some(State::Open(_) | State::ClosedByPerson))
    }

    /// Raises a new mismatch. If an identical one exists, the new one gets the next free ordinal.
    pub(super) fn raise(&mut self, mut mismatch: Mismatch) -> MismatchName {
        let mut name = MismatchName { id: mismatch.id(), ordinal: 1 };
        if self.stand_ins.remove(&name.id) {
            return name;
        }
        if self.states.contains_key(&name.id) {
            let last = self.ordinals.entry(name.id.clone()).or_insert(1);
            while self.states.contains_key(&name.id) {
                *last += 1;
                name = MismatchName { id: mismatch.clone().with_ordinal(*last).id(), ordinal: *last };
                if self.stand_ins.remove(&name.id) {
                    return name;
                }
            }
            mismatch = mismatch.with_ordinal(name.ordinal);
        }
        self.states.insert(name.id.clone(), State::Handled);
        self.raised.push(mismatch);
        name
    }

    /// Updates the existing mismatch of a statement line with the latest diagnosis. If the new diagnosis
    /// gives the mismatch a different id, or changes whether it needs manual review, the old mismatch is
    /// closed and a new one is raised.
    pub(super) fn update(&mut self, before: &MismatchName, mismatch: Mismatch) -> MismatchName {
        let now = mismatch.clone().with_ordinal(before.ordinal);
        let is_same = now.id() == before.id;
        match self.states.get(&before.id) {
            Some(&State::Open(index)) if is_same && now.disposition.is_open() => {
                let stored =
                    self.earlier[index].take().map(|(_, stored)| Mismatch { line: now.line, ..stored });
                if stored.as_ref() == Some(&now) {
                    self.earlier[index] = Some((before.id.clone(), now));
                } else {
                    self.raised.push(now);
                }
            }
            Some(State::Automatic) if is_same && !now.disposition.is_open() => self.raised.push(now),
            _ => {
                self.resolve(&before.id, Resolution::Superseded);
                return self.raise(mismatch);
            }
        }
        before.clone()
    }

    /// Closes a mismatch if it is open. If a person has already closed it, this still records that a
    /// statement has explained it. Any manual booking that they made for it is then redundant, and can be
    /// reported.
    pub(super) fn resolve(&mut self, id: &str, resolution: Resolution) {
        let Some(state) = self.states.get_mut(id) else { return };
        let is_news = resolution == Resolution::Explained && self.explained.insert(id.to_owned());
        if let State::Open(index) = *state {
            (self.earlier[index], *state) = (None, State::Handled);
            self.resolved += 1;
        } else if !(is_news && *state == State::ClosedByPerson) {
            return;
        }
        self.resolutions.push((id.to_owned(), resolution));
    }

    /// Raises a mismatch unless it was already reported, and returns its id. Used for conditions that every
    /// reconciliation rediscovers.
    fn report(&mut self, mismatch: Mismatch) -> String {
        let id = mismatch.id();
        if self.was_reported(&id) { id } else { self.raise(mismatch).id }
    }

    /// Notes that no file contains this entry, and reports it if it is overdue.
    pub(super) fn of_unreported_entry(&mut self, id: &str, overdue: Option<Mismatch>) {
        self.unreported.insert(id.to_owned());
        if let Some(mismatch) = overdue {
            self.report(mismatch);
        }
    }

    /// Reports the problems that are visible without the ledger: gaps, duplicate lines, and corrections that
    /// cannot be applied.
    pub(super) fn of_files(&mut self, counted: &Counted<'_>) {
        for gap in continuity::gaps(&counted.statements) {
            let id = self.report(describe(&gap));
            self.gaps.insert(id);
        }
        let old = counted.statements.iter().filter(|summary| summary.counted.is_none());
        self.old_statements = old.map(Summary::title).collect();
        for summary in &counted.unapplied_corrections {
            let explanation = "the bank has corrected or deleted a day that an earlier release has read: compare both \
                               files, and undo by hand what was booked for withdrawn lines";
            let reference = format!("correction of {}", summary.name);
            self.raise(Mismatch::of_statement(summary, reference, None, explanation.to_owned()));
        }
        for (origin, line) in &counted.duplicates {
            let explanation = "the file contains this line twice; it is counted once".to_owned();
            self.raise(Mismatch::of_line(
                origin,
                line,
                Class::DuplicateLine,
                Disposition::Corrected,
                explanation,
            ));
        }
    }

    /// Whether the cause of a mismatch has disappeared: the gap between statements has been filled, or the
    /// ledger entry is not missing from the statements any more.
    fn is_gone(&self, id: &str, mismatch: &Mismatch) -> bool {
        match (mismatch.class, &mismatch.known) {
            (Class::Gap, _) => !self.gaps.contains(id) && !self.old_statements.contains(&mismatch.statement),
            (Class::MissingInFile, Some(entry)) => !self.unreported.contains(entry),
            _ => false,
        }
    }

    /// Reports manual bookings that a later statement has made redundant, and closes mismatches whose cause
    /// has disappeared. Call this after all other checks.
    pub(super) fn of_bookings(&mut self, bookings: &[Booking]) {
        let mut doubled = BTreeSet::new();
        for Booking { id, mismatch_id, mismatch, amount, currency } in bookings {
            // Skip manual bookings that themselves close a mismatch about another manual booking.
            if mismatch.statement != BOOKINGS
                && (self.explained.contains(mismatch_id) || self.is_gone(mismatch_id, mismatch))
            {
                doubled.insert(self.report(Mismatch {
                    class: Class::DuplicateLine,
                    disposition: Disposition::Finance,
                    statement: BOOKINGS.to_owned(),
                    line: None,
                    date: mismatch.date,
                    reference: id.clone(),
                    known: None,
                    currency: *currency,
                    in_ledger: Some(*amount),
                    in_file: None,
                    explanation: format!(
                        "{} was booked by hand, and a later file explains or withdraws it: undo the booking with `payments reverse-booking {id}`",
                        mismatch.reference
                    ),
                }));
            }
        }
        let is_gone = |(id, mismatch): &&(String, Mismatch)| {
            self.is_gone(id, mismatch) || (mismatch.statement == BOOKINGS && !doubled.contains(id))
        };
        let gone: Vec<String> =
            self.earlier.iter().flatten().filter(is_gone).map(|(id, _)| id.clone()).collect();
        gone.iter().for_each(|id| self.resolve(id, Resolution::Explained));
    }

    /// Adds the open and new mismatches to `outcome`, and returns those that were resolved.
    pub(super) fn finish(mut self, outcome: &mut Outcome) -> Vec<(String, Resolution)> {
        let earlier: Vec<Mismatch> =
            self.earlier.into_iter().flatten().map(|(_, mismatch)| mismatch).collect();
        (outcome.earlier_mismatches, outcome.resolved) = (earlier.len(), self.resolved);
        self.raised.splice(..0, earlier);
        outcome.mismatches = self.raised;
        self.resolutions
    }
}

fn describe(gap: &Gap<'_>) -> Mismatch {
    match *gap {
        Gap::Missing { before, next, difference } => {
            let change = match difference.filter(|difference| !difference.is_zero()) {
                Some(amount) => {
                    format!(
                        "the balance changes by {} {} in between",
                        amount.to_text(next.currency),
                        next.currency
                    )
                }
                None => "the balances agree, but numbers are missing".to_owned(),
            };
            let explanation = format!(
                "statements are missing between {} ({}) and {} ({}): {change}. Get the files of these days and read them too",
                before.name, before.last, next.name, next.first
            );
            Mismatch::of_statement(next, format!("{} to {}", before.name, next.name), difference, explanation)
        }
        Gap::Miscounted { last, difference } => {
            let explanation = format!(
                "statements up to {} overlap, and their lines, each counted once, miss its closing balance by {} {}: compare the files",
                last.name,
                difference.to_text(last.currency),
                last.currency
            );
            Mismatch::of_statement(last, format!("overlap at {}", last.name), Some(difference), explanation)
        }
    }
}

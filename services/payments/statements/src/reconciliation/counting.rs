//! Deduplicates statement lines so that each movement of money is counted once, even if files overlap or are
//! imported again. Also finds the lines that a bank retracts (withdraws) by sending a corrected statement,
//! and creates the postings for fees.

use super::history::{LineId, LineKey, LineRecord, OpenLine, Origin, Revisable};
use super::{Map, Outcome, Posting, ReadStatement, Reading, Settings};
use crate::statement::continuity::{Corrections, Summary};
use crate::statement::{Format, Line, LineKind, Statement};
use jiff::civil::Date;
use payments_values::ids::uuid_of;
use payments_values::money::{Amount, Currency};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The statements of one reconciliation, the oldest first.
#[derive(Debug)]
pub struct Files(Vec<Prepared>);

#[derive(Debug)]
struct Prepared {
    statement: Statement,
    digest: String,
    summary: Summary,
    /// The id of each line.
    ids: Vec<LineId>,
}

impl Files {
    /// Sorts the statements, and computes the ids of their lines.
    #[must_use]
    pub fn new(statements: Vec<Statement>) -> Self {
        let prepare = |statement: Statement| {
            let digest = statement.digest();
            let ids = statement.lines.iter().map(|line| LineId::of(&identity(&statement, line))).collect();
            Prepared { summary: Summary::of(&statement, &digest), digest, ids, statement }
        };
        let mut prepared: Vec<Prepared> = statements.into_iter().map(prepare).collect();
        prepared.sort_by_cached_key(|Prepared { summary, .. }| {
            let number = summary.number.map(|number| (number.number, number.page));
            (summary.first, summary.last, number, summary.created.clone())
        });
        Self(prepared)
    }

    /// The first day of any line.
    #[must_use]
    pub fn first_day(&self) -> Option<Date> {
        self.0.iter().filter_map(|prepared| prepared.statement.first_day()).min()
    }

    /// The sorted ids of the stored line records that the caller must load to reconcile these files.
    /// `earlier` lists the statements imported before.
    #[must_use]
    pub fn line_ids(&self, earlier: &[Summary]) -> Vec<LineId> {
        let old_batches = OldBatches::of(earlier);
        let mut ids = Vec::new();
        for Prepared { statement, ids: own, .. } in &self.0 {
            ids.extend(own);
            if old_batches.contain(statement) {
                ids.extend(statement.lines.iter().filter_map(old_adyen_id));
            }
        }
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// The days for which these statements correct or delete a bank's earlier data. Each is returned as a
    /// hash of the account and the day, as stored in [`Revisable::day`].
    pub fn corrected_days(&self) -> impl Iterator<Item = LineId> {
        let corrections = self.0.iter().filter(|prepared| prepared.summary.replaces);
        corrections.map(|prepared| day_id(&prepared.summary))
    }
}

/// The deduplication key of a line, shared by its copies in other files. Hashes of these strings are stored,
/// so their format must not change.
fn identity(statement: &Statement, line: &Line) -> String {
    let Statement { format, account, currency, name, .. } = statement;
    let (id, net) = (line.id.as_deref().unwrap_or_default(), line.net.to_text(*currency));
    match format {
        Format::Stripe if line.id.is_some() => format!("Stripe {id}"),
        // Include the batch, because Adyen repeats its fee labels in every batch and a payment's references
        // in every instalment. Omit the date, which depends on the time zone of the download.
        Format::Adyen if statement.number.is_some() => {
            format!("Adyen {account} {name} {currency} {id} {net} {}", line.description)
        }
        _ => {
            let (format, references) = (format.name(), line.references.join(" "));
            format!("{format} {account} {id} {} {net} {references} {}", line.date, line.description)
        }
    }
}

/// Whether this line can legitimately occur only once in its statement, making a second one a duplicate. If a
/// statement has balances or control totals that its lines must add up to, identical lines are separate
/// transactions.
fn is_unique(statement: &Statement, line: &Line) -> bool {
    line.id.is_some()
        && match statement.format {
            Format::Stripe => true,
            Format::Adyen => {
                statement.closing.is_none() && matches!(line.kind, LineKind::Payment | LineKind::Refund)
            }
            _ => false,
        }
}

fn day_id(summary: &Summary) -> LineId {
    LineId::of(&format!("{} {} {}", summary.account, summary.currency, summary.last))
}

/// The id under which an Adyen line was stored before version 5 of the database schema. Unlike the current
/// id, it does not include the batch.
fn old_adyen_id(line: &Line) -> Option<LineId> {
    line.id.as_ref().map(|id| LineId::of(&format!("Adyen {id}")))
}

/// The Adyen batches imported before database schema 5, by account and name. Their lines are stored under
/// `old_adyen_id`.
struct OldBatches(BTreeSet<(String, String)>);

impl OldBatches {
    fn of(statements: &[Summary]) -> Self {
        let old = statements.iter().filter(|known| known.format == Format::Adyen && known.counted.is_none());
        Self(old.map(|known| (known.account.clone(), known.name.clone())).collect())
    }

    fn contain(&self, statement: &Statement) -> bool {
        !self.0.is_empty() && self.0.contains(&(statement.account.clone(), statement.name.clone()))
    }
}

/// The result of deduplication: the imported lines, classified as new, repeated, duplicated or withdrawn.
#[derive(Default)]
pub(super) struct Counted<'a> {
    /// The partial outcome so far: statements read, line counts and fee postings.
    pub(super) outcome: Outcome,
    /// The earlier statements, then the new ones.
    pub(super) statements: Vec<Summary>,
    pub(super) earlier_statements: usize,
    pub(super) fresh: Vec<OpenLine<'a>>,
    /// Lines of a provider's report that an earlier file already contained. They are not counted again, but
    /// the new copy may have extra columns that help to match the stored line.
    pub(super) repeated: Vec<(LineKey, &'a Line)>,
    /// Lines that occur more than once in a file although they should be unique.
    pub(super) duplicates: Vec<(Arc<Origin>, &'a Line)>,
    /// Lines for which a report says, for the first time, which of the provider's pay-outs to our bank
    /// includes them.
    pub(super) itemized: Vec<(Currency, &'a Line)>,
    pub(super) withdrawn: BTreeSet<LineKey>,
    /// Bank corrections that cannot be applied automatically. The statements that they correct were stored
    /// before version 5 of the database schema, without the data needed to undo their lines.
    pub(super) unapplied_corrections: Vec<Summary>,
    pub(super) records: Vec<(LineId, LineRecord)>,
}

struct Counter<'a, 's> {
    counted: Counted<'a>,
    settings: &'s Settings,
    records: Map<LineId, LineRecord>,
    changed: Vec<LineId>,
    /// The ids of the stored lines that a bank could retract by sending a corrected statement, grouped by
    /// account and day.
    days: BTreeMap<LineId, Vec<LineId>>,
    corrections: Corrections,
    old_batches: OldBatches,
}

pub(super) fn count<'a>(
    files: &'a Files,
    earlier: Vec<Summary>,
    records: Vec<(LineId, LineRecord)>,
    settings: &Settings,
) -> Counted<'a> {
    let mut keys: BTreeSet<String> = earlier.iter().map(|summary| summary.key.clone()).collect();
    let is_new = |Prepared { summary, digest, .. }: &Prepared| {
        // A statement is new if its key is unknown. Before version 5 of the database schema, a BAI2 statement
        // was stored under its content digest alone, so look that up too.
        (summary.replaces || !keys.contains(digest)) && keys.insert(summary.key.clone())
    };
    let are_new: Vec<bool> = files.0.iter().map(is_new).collect();
    let new = files.0.iter().zip(&are_new).filter(|(_, is_new)| **is_new);
    let mut days = BTreeMap::<LineId, Vec<LineId>>::new();
    for (id, record) in &records {
        if let Some(revisable) = &record.revisable {
            days.entry(revisable.day).or_default().push(*id);
        }
    }
    let mut counter = Counter {
        corrections: Corrections::of(earlier.iter().chain(new.map(|(prepared, _)| &prepared.summary))),
        old_batches: OldBatches::of(&earlier),
        counted: Counted { earlier_statements: earlier.len(), statements: earlier, ..Counted::default() },
        settings,
        records: records.into_iter().collect(),
        changed: Vec::new(),
        days,
    };
    counter.records.reserve(files.0.iter().map(|prepared| prepared.ids.len()).sum());
    for (prepared, is_new) in files.0.iter().zip(are_new) {
        let reading = if counter.corrections.replace(&prepared.summary) {
            Reading::Replaced
        } else if is_new {
            counter.count_statement(prepared);
            Reading::Fresh
        } else {
            Reading::Repeated
        };
        let (summary, lines) = (prepared.summary.clone(), prepared.ids.len());
        counter.counted.outcome.statements.push(ReadStatement { summary, lines, reading });
    }
    let Counter { mut counted, mut records, changed, .. } = counter;
    counted.records = changed.into_iter().filter_map(|id| records.remove_entry(&id)).collect();
    counted
}

/// The fee to book for a line. A standalone fee line uses its net amount, which includes the tax on the fee.
fn fee_of(line: &Line) -> Amount {
    if line.kind == LineKind::Fee { -line.net } else { line.fee }
}

impl<'a> Counter<'a, '_> {
    fn count_statement(&mut self, prepared: &'a Prepared) {
        let Prepared { statement, summary, ids, .. } = prepared;
        let is_corrected = self.corrections.of_day(summary).is_some();
        let may_repeat = statement.format.is_of_provider() || is_corrected || self.overlaps(prepared);
        let is_old_batch = self.old_batches.contain(statement);
        let origin = Arc::new(Origin {
            format: statement.format,
            account: statement.account.clone(),
            currency: statement.currency,
            name: statement.name.clone(),
            number: statement.number.map(|number| number.number),
        });
        let mut fees = if summary.replaces { -self.withdraw(prepared) } else { Amount::ZERO };
        let (mut sum, repeated_before) = (Amount::ZERO, self.counted.outcome.repeated);
        let mut occurrences = Map::<LineId, u32>::with_capacity_and_hasher(ids.len(), Default::default());
        self.counted.outcome.lines += ids.len();
        for (line, &id) in statement.lines.iter().zip(ids) {
            let occurrence = *occurrences.entry(id).and_modify(|count| *count += 1).or_insert(1);
            if occurrence > 1 && is_unique(statement, line) {
                self.counted.duplicates.push((Arc::clone(&origin), line));
                continue;
            }
            let has_old_record = is_old_batch
                && occurrence == 1
                && old_adyen_id(line).is_some_and(|old| self.records.contains_key(&old));
            let record = self.records.entry(id).or_default();
            let before = (record.count, record.is_itemized);
            record.count = record.count.max(u32::from(has_old_record));
            if may_repeat && occurrence <= record.count {
                self.counted.outcome.repeated += 1;
                if statement.format.is_of_provider() {
                    self.counted.repeated.push((LineKey { id, occurrence }, line));
                }
            } else {
                record.count += 1;
                fees += fee_of(line);
                sum += line.net;
                self.counted.fresh.push(OpenLine {
                    key: LineKey { id, occurrence: record.count },
                    origin: Arc::clone(&origin),
                    line: Cow::Borrowed(line),
                    mismatch: None,
                    is_booked: false,
                    is_closed: false,
                });
            }
            if line.pay_out.is_some() && (!record.is_itemized || record.count > before.0) {
                record.is_itemized = true;
                self.counted.itemized.push((statement.currency, line));
            }
            if let Some(created) = &summary.created {
                let new =
                    || Box::new(Revisable { day: day_id(summary), created: Vec::new(), fee: fee_of(line) });
                let known = &mut record.revisable.get_or_insert_with(new).created;
                let number = if may_repeat { occurrence } else { record.count };
                known.resize(record.count as usize, String::new());
                if let Some(latest) = known.get_mut(number as usize - 1).filter(|latest| **latest < *created)
                {
                    latest.clone_from(created);
                    self.changed.push(id);
                }
            }
            if (record.count, record.is_itemized) != before {
                self.changed.push(id);
            }
        }
        self.counted.statements.push(Summary { counted: Some(sum), ..summary.clone() });
        let is_whole = !is_corrected && self.counted.outcome.repeated == repeated_before;
        self.book_fees(prepared, fees, is_whole);
    }

    /// Whether this bank statement overlaps an earlier one, in which case identical lines are the same
    /// movements instead of new ones.
    fn overlaps(&self, Prepared { statement, summary, ids, .. }: &Prepared) -> bool {
        let lines = statement.lines.iter().zip(ids);
        let mut equal = lines.filter(|(_, id)| self.records.contains_key(*id)).peekable();
        if equal.peek().is_none() {
            return false;
        }
        // Overlap is normally detected from the opening and closing balances. But if the lines that both
        // statements contain sum to zero, the balances make them look consecutive, so rely on their dates
        // instead.
        let makes_zero = equal.map(|(line, _)| line.net).sum::<Amount>().is_zero();
        self.counted.statements.iter().rev().any(|known| {
            (known.currency, &known.account) == (summary.currency, &summary.account)
                && (known.overlaps(summary)
                    || (makes_zero && known.shares_a_day(summary) && !known.is_other_page(summary)))
        })
    }

    /// Applies a bank's corrected statement for a day. Stored lines of that day that the correction lacks are
    /// marked as withdrawn. Returns the total of the fees that were booked for them.
    fn withdraw(&mut self, Prepared { summary, ids, .. }: &Prepared) -> Amount {
        let is_old =
            |known: &Summary| known.counted.is_none() && known.account_day() == summary.account_day();
        if self.counted.statements[..self.counted.earlier_statements].iter().any(is_old) {
            self.counted.unapplied_corrections.push(summary.clone());
        }
        let mut kept = Map::<LineId, u32>::default();
        ids.iter().for_each(|id| *kept.entry(*id).or_default() += 1);
        let mut fees = Amount::ZERO;
        for id in self.days.remove(&day_id(summary)).unwrap_or_default() {
            let Some(LineRecord { count, revisable: Some(line), .. }) = self.records.get_mut(&id) else {
                continue;
            };
            let kept = kept.get(&id).copied().unwrap_or_default();
            while *count > kept
                && line.created.pop_if(|created| Some(&*created) <= summary.created.as_ref()).is_some()
            {
                self.counted.withdrawn.insert(LineKey { id, occurrence: *count });
                self.changed.push(id);
                fees += line.fee;
                *count -= 1;
            }
        }
        fees
    }

    fn book_fees(&mut self, Prepared { summary, digest, .. }: &Prepared, fees: Amount, is_whole: bool) {
        if fees.is_zero() {
            return;
        }
        // The posting id is an idempotency key, so it must never be reused with another amount. Include the
        // amount if only part of the statement's fees is booked, or the day was corrected.
        let id = if is_whole {
            uuid_of(&["fees", digest])
        } else {
            uuid_of(&["fees", &summary.key, &fees.to_plain_text()])
        };
        let Settings { clearing, bank, fees: account, .. } = self.settings;
        let payer = if summary.format.is_of_provider() { clearing } else { bank };
        let reason = format!("fees of {}", summary.title());
        self.counted.outcome.postings.push(Posting::new(
            id,
            [payer, account],
            fees,
            summary.currency,
            reason,
        ));
    }
}

/// The days for which statements were read.
pub(super) struct Coverage {
    /// For each currency: the range of days that provider statements cover, and the title of the latest one.
    /// Includes currencies that payments were converted from.
    providers: BTreeMap<Currency, (RangeInclusive<Date>, String)>,
    fetched: Option<RangeInclusive<Date>>,
    last_bank_days: BTreeMap<Currency, Date>,
    batches: BTreeSet<(String, u32)>,
}

impl Coverage {
    pub(super) fn of(statements: &[Summary], fetched: Option<RangeInclusive<Date>>) -> Self {
        let mut coverage = Self {
            providers: BTreeMap::new(),
            fetched,
            last_bank_days: BTreeMap::new(),
            batches: BTreeSet::new(),
        };
        for summary in statements {
            if !summary.format.is_of_provider() {
                let last = coverage.last_bank_days.entry(summary.currency).or_insert(summary.last);
                *last = summary.last.max(*last);
                continue;
            }
            coverage.batches.extend(summary.number.map(|number| (summary.account.clone(), number.number)));
            for currency in summary.converted_from.iter().chain([&summary.currency]) {
                let own = summary.first..=summary.last;
                let (days, title) =
                    coverage.providers.entry(*currency).or_insert((own.clone(), String::new()));
                if summary.last >= *days.end() {
                    *title = summary.title();
                }
                *days = span(days, &own);
            }
        }
        coverage
    }

    /// The days that the provider's data covers in `currency`, and a statement title to cite in mismatches.
    pub(super) fn of_provider(&self, currency: Currency) -> Option<(RangeInclusive<Date>, &str)> {
        match (self.providers.get(&currency), &self.fetched) {
            (Some((days, title)), fetched) => Some((span(days, fetched.as_ref().unwrap_or(days)), title)),
            (None, fetched) => fetched.clone().map(|days| (days, Format::Stripe.name())),
        }
    }

    pub(super) fn last_bank_day(&self, currency: Currency) -> Option<Date> {
        self.last_bank_days.get(&currency).copied()
    }

    pub(super) fn has_batch(&self, account: &str, number: u32) -> bool {
        self.batches.contains(&(account.to_owned(), number))
    }
}

fn span(one: &RangeInclusive<Date>, other: &RangeInclusive<Date>) -> RangeInclusive<Date> {
    *one.start().min(other.start())..=*one.end().max(other.end())
}

//! Tracks the provider's pay-outs to the platform's bank account, and matches each to the bank statement line
//! for its arrival.

use super::entries::key;
use super::history::{LineKey, OpenLine, PayOut};
use super::{Map, Posting, Settings};
use crate::statement::{Format, Line};
use jiff::ToSpan;
use jiff::civil::Date;
use payments_values::ids::uuid_of;
use payments_values::money::{Amount, Currency};
use std::collections::{BTreeMap, BTreeSet};

/// How many days a bank line may precede its pay-out, since the bank may be in another time zone.
const EARLY_DAYS: i32 = 1;
/// The maximum number of days between a pay-out and its arrival, for a bank line that names the provider and
/// has the pay-out's exact amount.
pub(super) const LATE_DAYS: i32 = 45;
/// The maximum number of pay-outs examined per lookup. Without a limit, matching would be quadratic.
const MAX_CANDIDATES: usize = 32;
/// Pay-out ids are truncated to this length, because the database limits the size of index keys.
const MAX_ID_CHARS: usize = 200;
/// The prefix of Stripe's pay-out ids.
const STRIPE_PREFIX: &str = "po_";

/// The evidence that matches a bank line to a pay-out, from strongest to weakest.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Evidence {
    Id,
    ProviderAndAmount,
    /// Only the amount matches. This is weak, because a customer could have paid the same amount.
    Amount,
    Provider,
}

pub(super) struct PayOuts {
    all: Vec<PayOut>,
    stored: Vec<PayOut>,
    by_id: BTreeMap<(String, Currency), usize>,
    /// The pay-outs in transit, indexed by the first word of each id. `by_amount` and `by_day` index those
    /// that are still unmatched.
    by_word: Map<String, Vec<usize>>,
    by_amount: BTreeSet<(Currency, Amount, Date, usize)>,
    by_day: BTreeSet<(Currency, Date, usize)>,
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

fn is_stripe_id(word: &str) -> bool {
    word.get(..STRIPE_PREFIX.len()).is_some_and(|start| start.eq_ignore_ascii_case(STRIPE_PREFIX))
}

/// Whether `text` contains `id` other than as the prefix of a longer id.
fn contains_id(text: &str, id: &str) -> bool {
    text.match_indices(id).any(|(at, _)| !text[at + id.len()..].starts_with(char::is_alphanumeric))
}

impl PayOut {
    fn new(id: String, mut references: Vec<String>, format: Format, currency: Currency, date: Date) -> Self {
        references.push(format.name().to_owned());
        Self {
            id,
            currency,
            references,
            date,
            stated: None,
            itemized: Amount::ZERO,
            is_finished: false,
            arrival: None,
            is_accepted: false,
            is_in_ledger: false,
            withdrawals: 0,
            mismatch: None,
        }
    }

    fn ids(&self) -> &[String] {
        self.references.split_last().map_or(&[], |(_, ids)| ids)
    }

    /// Builds the posting between the clearing and bank accounts for the bank line `open`, matched as this
    /// pay-out's arrival.
    pub(super) fn posting(&self, open: &OpenLine<'_>, settings: &Settings) -> Posting {
        let (amount, date) = (open.line.gross(), self.date.to_string());
        let (line, withdrawals) = (open.key.to_string(), self.withdrawals.to_string());
        let mut cause = vec!["pay-out", &self.id, self.currency.code(), &date];
        // If the bank line's amount differs from the pay-out's, or the bank has retracted an earlier arrival,
        // more than one line may be booked for this pay-out over time. Include the line in the id, so that
        // each posting is distinct.
        if amount != self.amount() || self.withdrawals > 0 {
            cause.extend([&*line, &withdrawals]);
        }
        let reason = format!("pay-out {} arrived", self.id);
        Posting::new(uuid_of(&cause), [&settings.clearing, &settings.bank], amount, self.currency, reason)
    }
}

impl PayOuts {
    pub(super) fn new(stored: Vec<PayOut>) -> Self {
        let ids = stored.iter().enumerate().map(|(index, known)| ((known.id.clone(), known.currency), index));
        Self {
            by_id: ids.collect(),
            all: stored.clone(),
            stored,
            by_word: Map::default(),
            by_amount: BTreeSet::new(),
            by_day: BTreeSet::new(),
        }
    }

    fn find_or_add(&mut self, new: PayOut) -> &mut PayOut {
        let index = *self.by_id.entry((new.id.clone(), new.currency)).or_insert(self.all.len());
        if index == self.all.len() {
            self.all.push(new);
        }
        &mut self.all[index]
    }

    /// Registers a pay-out from its own line in the provider's report.
    pub(super) fn add_stated(
        &mut self,
        OpenLine { key, origin, line, .. }: &OpenLine<'_>,
        is_in_ledger: bool,
    ) {
        let own_id = line.references.first().filter(|id| origin.format == Format::Stripe && is_stripe_id(id));
        let name = line.references.first().or(line.id.as_ref()).unwrap_or(&origin.name);
        let mut id: String = name.chars().take(MAX_ID_CHARS).collect();
        // Lines are already deduplicated, so a second pay-out line with a known id is a different pay-out
        // with the same text. Make its id unique.
        let known = self.by_id.get(&(id.clone(), origin.currency)).map(|index| &self.all[*index]);
        if known.is_some_and(|known| own_id.is_none() || known.stated.is_some()) {
            id = format!("{id} ({key})");
        }
        let new = PayOut::new(id, line.references.clone(), origin.format, origin.currency, line.date);
        let pay_out = self.find_or_add(PayOut { is_in_ledger, ..new });
        (pay_out.stated, pay_out.date) = (Some(-line.gross()), line.date);
    }

    /// Adds a line's net amount to the total of the pay-out that the report attributes it to.
    pub(super) fn add_item(&mut self, currency: Currency, line: &Line) {
        let Some(name) = &line.pay_out else { return };
        let (id, date): (String, _) =
            (name.id.chars().take(MAX_ID_CHARS).collect(), name.date.unwrap_or(line.date));
        let pay_out = self.find_or_add(PayOut::new(id.clone(), vec![id], Format::Stripe, currency, date));
        pay_out.itemized += line.net;
        if pay_out.stated.is_none() {
            pay_out.date = pay_out.date.max(date);
        }
    }

    /// Handles the `lines` that a bank has retracted in a correction. A pay-out whose arrival was one of them
    /// is marked as in transit again. Returns the postings that reverse those arrivals.
    pub(super) fn withdraw(&mut self, lines: &BTreeSet<LineKey>, settings: &Settings) -> Vec<Posting> {
        let mut postings = Vec::new();
        for pay_out in &mut self.all {
            let Some((line, amount)) = pay_out.arrival.take_if(|(line, _)| lines.contains(line)) else {
                continue;
            };
            (pay_out.is_finished, pay_out.is_accepted, pay_out.mismatch) = (false, false, None);
            pay_out.withdrawals += 1;
            if pay_out.is_in_ledger {
                continue;
            }
            let id = uuid_of(&["withdrawn pay-out", &line.to_string(), &pay_out.withdrawals.to_string()]);
            let reason = format!("the bank has withdrawn the arrival of pay-out {}", pay_out.id);
            postings.push(Posting::new(
                id,
                [&settings.bank, &settings.clearing],
                amount,
                pay_out.currency,
                reason,
            ));
        }
        postings
    }

    /// Makes the pay-outs in transit available to [`Self::take_arrival`] and [`Self::take_returned`].
    pub(super) fn index(&mut self) {
        for (index, pay_out) in self.all.iter().enumerate().filter(|(_, pay_out)| !pay_out.is_finished) {
            self.by_amount.insert((pay_out.currency, pay_out.amount(), pay_out.date, index));
            self.by_day.insert((pay_out.currency, pay_out.date, index));
            for id in pay_out.ids().iter().map(|id| key(id)) {
                if let Some(word) = words(&id).next() {
                    self.by_word.entry(word.to_owned()).or_default().push(index);
                }
            }
        }
    }

    /// Whether the pay-out is in transit, and no line was found for it.
    pub(super) fn is_awaited(&self, index: usize) -> bool {
        self.by_day.contains(&(self.all[index].currency, self.all[index].date, index))
    }

    fn take(&mut self, index: usize) -> &mut PayOut {
        let pay_out = &mut self.all[index];
        self.by_amount.remove(&(pay_out.currency, pay_out.amount(), pay_out.date, index));
        self.by_day.remove(&(pay_out.currency, pay_out.date, index));
        pay_out
    }

    fn with_amount(
        &self,
        currency: Currency,
        amount: Amount,
        [from, to]: [Date; 2],
    ) -> impl Iterator<Item = usize> {
        let range = (currency, amount, from, 0)..=(currency, amount, to, usize::MAX);
        self.by_amount.range(range).map(|(.., index)| *index).take(MAX_CANDIDATES)
    }

    /// Finds the pay-out that this provider line reports as returned, and marks it finished.
    pub(super) fn take_returned(&mut self, open: &OpenLine<'_>) -> Option<&PayOut> {
        let (line, currency) = (&open.line, open.origin.currency);
        let index = match line.references.first().filter(|id| is_stripe_id(id)) {
            Some(id) => *self.by_id.get(&(id.clone(), currency))?,
            None => self.with_amount(currency, line.gross(), [Date::MIN, line.date]).next()?,
        };
        let pay_out = self.take(index);
        pay_out.is_finished = true;
        Some(pay_out)
    }

    /// Finds the awaited pay-out that matches a bank line on the given `evidence`, and excludes it from
    /// further matching.
    pub(super) fn take_arrival(
        &mut self,
        open: &OpenLine<'_>,
        evidence: Evidence,
        grace_days: i32,
    ) -> Option<&mut PayOut> {
        if self.by_day.is_empty() {
            return None;
        }
        let (line, currency, amount) = (&open.line, open.origin.currency, open.line.gross());
        let text = key(&format!("{} {}", line.references.join(" "), line.description));
        let within =
            |days: i32| [line.date.saturating_sub(days.days()), line.date.saturating_add(EARLY_DAYS.days())];
        let has_provider =
            |index: &usize| self.all[*index].references.last().is_some_and(|name| text.contains(&key(name)));
        // Rule out a pay-out if the line names a different Stripe pay-out. A prefix counts as the same id,
        // because banks truncate long descriptions.
        let names_no_other = |index: &usize| {
            let own = key(&self.all[*index].id);
            !is_stripe_id(&own)
                || words(&text).filter(|word| is_stripe_id(word)).all(|word| own.starts_with(word))
        };
        let index = match evidence {
            Evidence::Id => {
                let lists = words(&text).filter_map(|word| self.by_word.get(word));
                let named =
                    lists.flat_map(|list| list.iter().rev().take(MAX_CANDIDATES)).copied().filter(|index| {
                        let pay_out = &self.all[*index];
                        pay_out.currency == currency
                            && self.is_awaited(*index)
                            && pay_out.ids().iter().any(|id| contains_id(&text, &key(id)))
                    });
                named.min_by_key(|index| (self.all[*index].amount() != amount, *index))
            }
            Evidence::ProviderAndAmount => {
                [grace_days, grace_days.max(LATE_DAYS)].into_iter().find_map(|days| {
                    self.with_amount(currency, amount, within(days)).filter(has_provider).find(names_no_other)
                })
            }
            Evidence::Amount => self.with_amount(currency, amount, within(grace_days)).find(names_no_other),
            Evidence::Provider => {
                let [from, to] = within(grace_days);
                let days = self.by_day.range((currency, from, 0)..=(currency, to, usize::MAX));
                let has_direction =
                    |index: &usize| self.all[*index].amount().is_negative() == amount.is_negative();
                let recent = days.map(|(.., index)| *index).take(MAX_CANDIDATES);
                recent.filter(has_provider).filter(has_direction).find(names_no_other)
            }
        }?;
        Some(self.take(index))
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    pub(super) fn get_mut(&mut self, index: usize) -> &mut PayOut {
        &mut self.all[index]
    }

    /// The pay-outs that are new or have changed.
    pub(super) fn into_changed(self) -> Vec<PayOut> {
        let all = self.all.into_iter().enumerate();
        all.filter(|(index, now)| self.stored.get(*index) != Some(now)).map(|(_, now)| now).collect()
    }
}

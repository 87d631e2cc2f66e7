//! Balances and histories by value date agree with a plain list of all postings.

use super::*;
use crate::history::RemovedHistory;
use persist::Persist;

const OWNER: ParticipantId = ParticipantId(1);
const ALWAYS: std::ops::Range<Nanos> = Nanos(0)..Nanos(u64::MAX);

/// A story with every posting, its record number, and the time at which it counts.
struct DatedStory {
    story: Story,
    postings: Vec<(Nanos, u64, Posting)>,
}

impl DatedStory {
    fn new(directory: &Path) -> Self {
        Self { story: story(0, directory), postings: Vec::new() }
    }

    fn transfer(&mut self, accounts: (u32, u32), currency: u16, mode: TransferMode, date: Option<u64>) {
        let (story, key) = (&mut self.story, LogKey::Postings(OWNER));
        let first = story.history.end(key);
        story.transfer(accounts, currency, (story.events % 97 + 1).into(), mode);
        for (number, posting) in (first..).zip(story.history.log::<Posting>(key).range(first, 2).unwrap()) {
            let date = date.map(Nanos).filter(|_| mode == TransferMode::Immediate);
            if let Some(date) = date {
                story.wallet.value_dates.add(&mut story.history, number, &posting, date);
            }
            self.postings.push((date.unwrap_or(posting.at), number, posting));
        }
    }

    /// Stretches of ordered dates, of dates in the past and the future, and of few dates.
    fn mixed(directory: &Path) -> Self {
        let (mut dated, mut random) = (Self::new(directory), SmallRng::seed_from_u64(9));
        for step in 0..1_200_u64 {
            let date = match step / 200 % 3 {
                0 => Some(step / 20 * 100),
                1 => random.random_ratio(2, 3).then(|| random.random_range(0..15_000)),
                _ => random.random_ratio(1, 20).then_some(5_000),
            };
            let mode = if random.random_ratio(1, 30) { TransferMode::Hold } else { TransferMode::Immediate };
            let (other, currency) =
                (FIRST + random.random_range(1..ACCOUNTS), 1 + u16::from(random.random_ratio(1, 9)));
            dated.transfer(
                if random.random() { (FIRST, other) } else { (other, FIRST) },
                currency,
                mode,
                date,
            );
        }
        dated
    }

    fn past(&self, account: u32) -> DatedPast {
        let mut past = DatedPast::new(&self.story.history, OWNER);
        past.add(&self.story.wallet, AccountId(account), Basis::ValueDate);
        past
    }

    /// The postings of an account that count, in the order of their dates.
    fn counted(&self, account: u32, end: Nanos, position: Outbound) -> Vec<(Nanos, u64, Posting)> {
        let counts = |(time, _, posting): &(Nanos, u64, Posting)| {
            posting.account.0 == account && *time < end && position >= { posting.event }
        };
        let mut counted: Vec<_> = self.postings.iter().copied().filter(counts).collect();
        counted.sort_by_key(|(time, number, _)| (*time, *number));
        counted
    }

    fn assert_balances(&self, account: u32, end: Nanos, position: Outbound) {
        let mut expected = BTreeMap::<_, (i128, u128)>::new();
        for (_, _, posting) in self.counted(account, end, position) {
            let sums = expected.entry(posting.currency).or_default();
            *sums = (sums.0 + posting.change(), sums.1 + posting.credit());
        }
        let past = self.past(account);
        let found = past.balances(past.all(), end, position).unwrap();
        let mut found: BTreeMap<_, _> =
            found.iter().map(|last| (last.currency, (last.total(), last.credits))).collect();
        found.retain(|currency, sums| *sums != (0, 0) || expected.contains_key(currency));
        assert_eq!(found, expected, "account {account} before {end:?} at {position}");
    }
}

#[test]
fn balances_and_pages_by_value_date_are_those_of_the_sorted_postings_also_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (mut dated, mut random) = (DatedStory::mixed(directory.path()), SmallRng::seed_from_u64(10));
    let mut saved = Vec::new();
    dated.story.wallet.value_dates.save(&mut saved);
    dated.story.wallet.value_dates = persist::Reader::new(&saved).read().unwrap();
    for round in 0..120 {
        let account = FIRST + random.random_range(0..ACCOUNTS);
        let (end, position) =
            (Nanos(random.random_range(0..160) * 100), Outbound(random.random_range(0..1_500)));
        dated.assert_balances(account, end, position);
        if round % 10 != 0 {
            continue;
        }
        let (period, mut totals) =
            (Nanos(random.random_range(0..=end.0 / 2))..end, BTreeMap::<_, i128>::new());
        let mut expected = Vec::new();
        for (time, number, posting) in dated.counted(account, end, position) {
            let total = totals.entry(posting.currency).or_default();
            *total += posting.change();
            expected.extend(period.contains(&time).then_some((time, number, *total)));
        }
        let (past, mut next, mut found) = (dated.past(account), Some(u64::MAX), Vec::new());
        while let Some(cursor) = next {
            let page = past.newest(cursor, &period, position, 37).unwrap();
            let show = |(number, entry): &(u64, DatedEntry)| {
                (entry.value_date.unwrap_or(entry.posting.at), *number, entry.balance.0)
            };
            found.extend(page.records.iter().map(show));
            next = page.next;
        }
        found.reverse();
        assert_eq!(found, expected, "account {account} in {period:?} at {position}");
    }
}

#[test]
fn the_cost_of_a_balance_does_not_grow_with_the_history_of_other_accounts() {
    let cost = |others: u64| {
        let directory = tempfile::tempdir().unwrap();
        let mut dated = DatedStory::new(directory.path());
        for day in 0..300 {
            dated.transfer((FIRST, FIRST + 1), 1, TransferMode::Immediate, Some(day / 10));
            (0..others).for_each(|_| {
                dated.transfer((FIRST + 2, FIRST + 3), 1, TransferMode::Immediate, Some(day / 10));
            });
        }
        let past = dated.past(FIRST);
        past.balances(past.all(), Nanos(15), Outbound(u64::MAX)).unwrap();
        past.records_read()
    };
    // At worst each of the account's 300 postings lies in a block of its own, which counts as 16 records.
    let records = cost(100);
    assert!(records <= 300 * 17, "{records} records, of 60,600");
}

#[test]
fn after_retention_an_answer_by_value_date_is_the_same_or_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let dated = DatedStory::mixed(directory.path());
    let (since, latest) = (Nanos(6_000), Outbound(u64::MAX));
    remove_postings(&dated.story.history.log(LogKey::Postings(OWNER)), OWNER, since, &|_| false).unwrap();
    for end in (since.0..16_000).step_by(700) {
        dated.assert_balances(FIRST, Nanos(end), latest);
    }
    let past = dated.past(FIRST);
    assert!(RemovedHistory::is_cause_of(&past.balances(past.all(), Nanos(3_000), latest).unwrap_err()));
    let (mut cursor, mut expected) = (u64::MAX, dated.counted(FIRST, ALWAYS.end, latest));
    let error = loop {
        match past.newest(cursor, &ALWAYS, latest, 3) {
            Ok(page) => {
                page.records.iter().for_each(|(number, _)| assert_eq!(*number, expected.pop().unwrap().1));
                cursor = page.next.expect("the history is not complete");
            }
            Err(error) => break error,
        }
    };
    assert!(RemovedHistory::is_cause_of(&error), "{error}");
}

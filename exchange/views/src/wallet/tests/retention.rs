//! After retention, every question gets the answer that the whole log gives, or an error.

use super::*;
use crate::history::{Damaged, KeptRecords, LogView, RemovedHistory};

const OWNER: ParticipantId = ParticipantId(1);
/// This account stands for a transit account.
const TRANSIT: AccountId = AccountId(FIRST + 2);

fn log(story: &Story) -> LogView<Posting> {
    story.history.log(LogKey::Postings(OWNER))
}

/// A story of which two passes have removed the first half; all its postings; and the time from which they are retained.
fn trimmed(directory: &Path) -> (Story, Vec<Posting>, Nanos) {
    let story = story(3_000, directory);
    let all = log(&story).range(0, u64::MAX).unwrap();
    let since = all[all.len() / 2].at;
    for before in [all[all.len() / 4].at, since] {
        remove_postings(&log(&story), OWNER, before, &|account| account == TRANSIT).unwrap();
    }
    assert!(log(&story).begin() > all.len() as u64 / 3);
    (story, all, since)
}

fn is_removed<T>(result: std::io::Result<T>) -> bool {
    result.is_err_and(|error| RemovedHistory::is_cause_of(&error))
}

#[test]
fn a_cursor_gets_all_later_postings_or_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let (story, all, since) = trimmed(directory.path());
    let log = log(&story);
    let begin = log.begin() as usize;
    for seen in all.iter().step_by(199).chain(&all[begin - 4..begin + 4]) {
        let later: Vec<_> =
            all.iter().filter(|posting| { posting.event } > { seen.event }).copied().collect();
        match postings_after(&log, seen.event, usize::MAX) {
            Ok(page) => assert!(page.postings == later),
            error => assert!({ seen.at } < since && is_removed(error)),
        }
    }
    let backwards = |below, start| log.page(below, usize::MAX, start, &|_| true, &|_, _| false);
    assert_eq!(backwards(u64::MAX, since).unwrap().next, None);
    assert!(is_removed(backwards(backwards(u64::MAX, Nanos(0)).unwrap().next.unwrap(), Nanos(0))));

    let statement = Statement::of(&story.history, OWNER, true);
    let movements =
        |before, start| statement.movements(Cursor::Before(before), &(start..Nanos(u64::MAX)), 100_000, None);
    assert_eq!(movements(u64::MAX, since).unwrap().next, None);
    assert!(is_removed(movements(movements(u64::MAX, Nanos(0)).unwrap().next.unwrap(), Nanos(0))));
}

#[test]
fn balances_and_histories_of_the_retained_period_are_complete() {
    let directory = tempfile::tempdir().unwrap();
    let (story, all, since) = trimmed(directory.path());
    let earliest = log(&story).oldest_after_removal().unwrap().unwrap().at;
    for account in (FIRST..FIRST + ACCOUNTS).map(AccountId) {
        let past = AccountPast { log: log(&story), chains: story.wallet.accounts.chains(account) };
        let own = || all.iter().filter(|posting| { posting.account } == account).copied();
        let last: BTreeMap<_, _> = own()
            .filter(|posting| { posting.at } <= earliest)
            .map(|posting| (posting.currency, posting))
            .collect();
        let found = story.balances_by_log_time(account, Nanos(earliest.0 + 1), Outbound(u64::MAX));
        assert_eq!(
            found.into_iter().map(|posting| (posting.currency, posting)).collect::<BTreeMap<_, _>>(),
            last
        );

        let history = |before, start| past.newest(&|number, _| number >= before, start, usize::MAX);
        let page = history(u64::MAX, since).unwrap();
        assert!(
            page.records
                .iter()
                .rev()
                .map(|(_, posting)| *posting)
                .eq(own().filter(|posting| { posting.at } >= since))
        );
        assert_eq!(page.next, None);
        assert!(is_removed(history(history(u64::MAX, Nanos(0)).unwrap().next.unwrap(), Nanos(0))));
    }
}

#[test]
fn open_holds_and_the_postings_of_transit_accounts_stay_and_little_else() {
    let directory = tempfile::tempdir().unwrap();
    let (story, all, _) = trimmed(directory.path());
    let log = log(&story);
    for (number, hold) in story.wallet.holds.before(OWNER, u64::MAX) {
        assert_eq!(log.require(number).unwrap(), *hold);
    }
    let (mut listed, mut after) = (Vec::new(), Some(Outbound(0)));
    while let Some(position) = after {
        let page = transit_postings_after(&log, position, 51).unwrap();
        listed.extend(page.postings);
        after = page.has_more.then_some(page.last);
    }
    let is_transit = |posting: &&Posting| { posting.account } == TRANSIT;
    assert!(listed.iter().filter(is_transit).eq(all.iter().filter(is_transit)));
    let needed = all[..log.begin() as usize]
        .iter()
        .filter(|posting| is_transit(posting) || posting.kind == PostingKind::Hold);
    let balances = u64::from(ACCOUNTS * u32::from(CURRENCIES));
    assert!(KeptRecords::of(&log).unwrap().unwrap().count <= needed.count() as u64 + balances);
}

#[test]
fn damaged_or_lost_kept_postings_are_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let (story, ..) = trimmed(directory.path());
    let (store, name) = (story.history.store().unwrap(), "kept1-ledger-1");
    let mut bytes = vec![0; store.stream(name).written().end as usize];
    store.stream(name).read(&mut bytes, 0).unwrap();
    let list = || transit_postings_after(&log(&story), Outbound(0), usize::MAX);
    let mut flipped = bytes.clone();
    flipped[1_000] ^= 1;
    for damaged in [&flipped[..], &bytes[..bytes.len() / 2], &[]] {
        let draft = store.draft();
        draft.stream(name).write(damaged, 0).unwrap();
        store.adopt(&draft, name);
        assert!(list().is_err_and(|error| Damaged::is_cause_of(&error)) && story.history.is_damaged());
    }
}

#[test]
fn retention_does_not_pretend_to_have_kept_what_an_earlier_release_has_removed() {
    let directory = tempfile::tempdir().unwrap();
    let (story, key) = (story(3_000, directory.path()), LogKey::Postings(OWNER));
    let all = log(&story).range(0, u64::MAX).unwrap();
    let (middle, last) = (all[all.len() / 2].at, all[all.len() - 1].at);
    key.remove_before(&story.history.stream(key).unwrap(), middle, last).unwrap();
    remove_postings(&log(&story), OWNER, last, &|_| true).unwrap();
    assert!(KeptRecords::of(&log(&story)).unwrap().is_some());
    assert!(is_removed(transit_postings_after(&log(&story), Outbound(0), usize::MAX)));
}

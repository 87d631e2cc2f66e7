//! The past of accounts agrees with a plain list of everything that has happened.

#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

mod damage;
mod metadata;
mod released;
mod restarts;
mod retention;
mod sums;
mod value_dates;

use super::postings::postings_after;
use super::*;
use exchange_control::period_report::Basis;
use exchange_messages::event::{AccountOpened, HoldResolved, MoneyTransferred};
use exchange_messages::terms::{HoldAction, TransferMode};
use exchange_messages::{CurrencyId, Money};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::path::Path;
use wire::event::{EventMetadata, PublishingEngine, set_publisher, write};
use wire::{Chain, Epoch, EventBody, MAX_FRAME_LEN, Nanos, Outbound, Position, ReportSeq, Seq, SessionId};

const FIRST: u32 = 1_000;
const ACCOUNTS: u32 = 4;
const CURRENCIES: u16 = 2;

/// A balance after an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Entry {
    event: u64,
    account: u32,
    currency: u16,
    available: i128,
    withheld: i128,
}

#[derive(Default)]
struct Story {
    wallet: Wallet,
    history: History,
    events: u64,
    balances: BTreeMap<(u32, u16), (i128, i128)>,
    entries: Vec<Entry>,
    /// The bytes of all events.
    log: Vec<Vec<u8>>,
    /// The next event has the same command as the last one.
    is_same_command: bool,
    commands: u64,
    /// The attachments of the next event.
    attached: wire::AttachmentBuffer,
}

impl Story {
    fn apply<B: EventBody>(&mut self, body: &B) {
        self.events += 1;
        self.commands += u64::from(!std::mem::take(&mut self.is_same_command));
        let metadata = EventMetadata {
            outbound: Outbound(self.events),
            cause: Position { epoch: Epoch(1), seq: Seq(self.commands), chain: Chain(0) },
            timestamp: Nanos(10 * self.commands),
            session: SessionId(1),
            report: ReportSeq(self.events.try_into().unwrap()),
        };
        let mut buffer = [0; MAX_FRAME_LEN];
        let length = write(&mut buffer, metadata, body);
        let mut bytes = buffer[..length].to_vec();
        wire::frame::attach(&mut bytes, std::mem::take(&mut self.attached).get());
        set_publisher(&mut bytes, PublishingEngine::default());
        let event = Event::read(&bytes).unwrap();
        self.log.push(event.bytes().to_vec());
        self.wallet.apply(&event, &Ledger::default(), &mut self.history);
        if self.history.is_due() && self.events.is_multiple_of(3) {
            for mut pending in self.history.pending_writes() {
                pending.write().unwrap();
                self.history.handle_written(&pending);
            }
        }
    }

    fn balances_by_log_time(&self, account: AccountId, end: Nanos, position: Outbound) -> Vec<Posting> {
        let mut past = DatedPast::new(&self.history, ParticipantId(1));
        let indices = past.add(&self.wallet, account, Basis::LogTime);
        past.balances(indices, end, position).unwrap()
    }

    /// Changes a balance, and returns it.
    fn change(&mut self, account: u32, currency: u16, available: i128, withheld: i128) -> (Money, Money) {
        let balance = self.balances.entry((account, currency)).or_default();
        *balance = (balance.0 + available, balance.1 + withheld);
        let (available, withheld) = *balance;
        // This is for the next event.
        self.entries.push(Entry { event: self.events + 1, account, currency, available, withheld });
        (Money(available), Money(withheld))
    }

    fn transfer(&mut self, (from, to): (u32, u32), currency: u16, amount: i128, mode: TransferMode) {
        let held = if mode == TransferMode::Hold { amount } else { 0 };
        let (debit_available, debit_withheld) = self.change(from, currency, -amount, held);
        let (credit_available, _) =
            if held == 0 { self.change(to, currency, amount, 0) } else { (Money(0), Money(0)) };
        self.apply(&MoneyTransferred {
            id: id(self.events),
            debit: AccountId(from),
            credit: AccountId(to),
            currency: CurrencyId(currency),
            code: if held == 0 { 0 } else { 7 },
            mode,
            reserved: [0; 3],
            amount: Money(amount),
            debit_available,
            debit_withheld,
            credit_available,
            expires: Nanos(0),
            reference: [0; 16],
        });
    }
}

fn id(number: u64) -> ClOrdId {
    ClOrdId::new(format!("t{number}").as_bytes()).unwrap()
}

fn story(events: usize, directory: &std::path::Path) -> Story {
    let mut random = SmallRng::seed_from_u64(7);
    let mut story = Story { history: History::in_store(Store::open(directory).unwrap()), ..Story::default() };
    for account in 0..ACCOUNTS {
        let name = AccountName::new(format!("a{account}").as_bytes()).unwrap();
        let (number, participant) = (AccountId(FIRST + account), ParticipantId(1));
        story.apply(&AccountOpened { account: number, participant, name, request: ClOrdId::default() });
    }
    for _ in 0..events {
        // Most are between two accounts, so that these have many postings.
        let from = FIRST + if random.random_ratio(9, 10) { 0 } else { random.random_range(0..ACCOUNTS) };
        let to = FIRST + (from - FIRST + 1) % ACCOUNTS;
        let mode = if random.random_ratio(1, 8) { TransferMode::Hold } else { TransferMode::Immediate };
        let currency = if random.random_ratio(1, 50) { CURRENCIES } else { 1 };
        story.transfer((from, to), currency, random.random_range(1..100), mode);
    }
    story
}

#[test]
fn balances_at_any_position_are_those_of_that_time() {
    let directory = tempfile::tempdir().unwrap();
    let story = story(3_000, directory.path());
    let mut random = SmallRng::seed_from_u64(8);
    for _ in 0..500 {
        let (account, upto) =
            (FIRST + random.random_range(0..ACCOUNTS), random.random_range(0..=story.events));
        let found = story.balances_by_log_time(AccountId(account), Nanos(u64::MAX), Outbound(upto));
        let mut found: Vec<_> =
            found.iter().map(|posting| (posting.currency, posting.available, posting.withheld)).collect();
        found.sort_by_key(|(currency, ..)| *currency);
        let last = |currency| {
            let of = |entry: &&Entry| {
                (entry.account, entry.currency) == (account, currency) && entry.event <= upto
            };
            story.entries.iter().rfind(of)
        };
        let expected = (1..=CURRENCIES).filter_map(last);
        let expected: Vec<_> = expected
            .map(|entry| (CurrencyId(entry.currency), Money(entry.available), Money(entry.withheld)))
            .collect();
        assert_eq!(found, expected, "account {account} after event {upto}");
    }
}

#[test]
fn the_history_is_read_page_by_page_and_in_the_order_of_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let story = story(800, directory.path());
    let log = story.history.log::<Posting>(LogKey::Postings(ParticipantId(1)));
    let chains = story.wallet.accounts.chains(AccountId(FIRST + 1));
    let past = AccountPast { log, chains };
    let (mut before, mut events) = (u64::MAX, Vec::new());
    loop {
        let page = past.newest(&|number, _| number >= before, Nanos(0), 7).unwrap().records;
        let Some((last, _)) = page.last() else { break };
        before = *last;
        events.extend(page.iter().map(|(_, posting)| { posting.event }.0));
    }
    events.reverse();
    let expected = story.entries.iter().filter(|entry| entry.account == FIRST + 1).map(|entry| entry.event);
    assert_eq!(events, expected.collect::<Vec<_>>());

    let (mut after, mut events) = (Outbound(0), Vec::new());
    loop {
        let page = postings_after(&past.log, after, 5).unwrap();
        let Some(last) = page.postings.last() else { break };
        after = last.event;
        events.extend(page.postings.iter().map(|posting| { posting.event }.0));
    }
    assert_eq!(events, story.entries.iter().map(|entry| entry.event).collect::<Vec<_>>());
}

#[test]
fn a_search_of_postings_continues_after_a_full_page_and_after_its_bound() {
    let (directory, bound) = (tempfile::tempdir().unwrap(), crate::history::MAX_SEARCHED as u64);
    let (mut history, owner) = (History::in_store(Store::open(directory.path()).unwrap()), ParticipantId(1));
    for event in 1..=bound + 10 {
        history.push(LogKey::Postings(owner), &Posting::blank(Nanos(event), Outbound(event)));
    }
    let (statement, always) = (Statement::of(&history, owner, false), Nanos(0)..Nanos(u64::MAX));
    let expected: Vec<_> = (1..10).chain(bound - 10..=bound + 10).collect();
    let matches = |posting: &Posting| !(10..bound - 10).contains(&{ posting.event }.0);
    for limit in [7, 1_000] {
        let (mut next, mut found) = (Some(Outbound(0)), Vec::new());
        while let Some(after) = next {
            let page = statement.search(after, &always, limit, &matches, &|_| true).unwrap();
            assert!(page.postings.len() < expected.len(), "no bound has ended the page");
            found.extend(page.postings.iter().map(|posting| { posting.event }.0));
            next = page.has_more.then_some(page.last);
        }
        assert_eq!(found, expected, "limit {limit}");
    }
}

#[test]
fn a_request_is_found_by_its_id_with_the_end_of_its_hold() {
    let directory = tempfile::tempdir().unwrap();
    let mut story = story(300, directory.path());
    let event = story.events;
    story.transfer((FIRST, FIRST + 1), 1, 30, TransferMode::Hold);
    let (debit_available, debit_withheld) = story.change(FIRST, 1, 10, -30);
    let (credit_available, _) = story.change(FIRST + 1, 1, 20, 0);
    story.apply(&HoldResolved {
        id: id(9_999),
        hold: id(event),
        debit: AccountId(FIRST),
        credit: AccountId(FIRST + 1),
        currency: CurrencyId(1),
        action: HoldAction::Post,
        reserved: [0; 5],
        posted: Money(20),
        released: Money(10),
        debit_available,
        debit_withheld,
        credit_available,
    });
    let log = story.history.log::<Posting>(LogKey::Postings(ParticipantId(1)));
    let find = |kind, id| {
        let search = story.wallet.transfers.search(ParticipantId(1), kind, id);
        search.find(&log).unwrap().map(|(_, posting)| (posting.kind, posting.amount))
    };
    assert_eq!(find(IdKind::Request, id(event)), Some((PostingKind::Hold, Money(-30))));
    assert_eq!(find(IdKind::Resolution, id(event)), Some((PostingKind::Post, Money(-20))));
    assert_eq!(find(IdKind::Request, id(9_999)), Some((PostingKind::Post, Money(-20))));
    assert_eq!(find(IdKind::Resolution, id(event - 1)), None);
    assert_eq!(find(IdKind::Request, id(8_888)), None);
}

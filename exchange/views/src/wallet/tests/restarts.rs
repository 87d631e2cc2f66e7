//! A node that begins with a checkpoint ends up with the same ledger as one that has applied all events.

use super::*;
use crate::commands::CommandBuffer;
use crate::history::{MissingHistory, RecordLog};
use crate::state::ExchangeState;
use exchange_messages::ExchangeEvent;
use exchange_messages::batch::Step;
use exchange_messages::event::{LegPosted, SessionAssigned, compact};
use std::path::Path;
use tempfile::{TempDir, tempdir};
use zerocopy::IntoBytes;

pub(super) const OWNERS: [ParticipantId; 2] = [ParticipantId(1), ParticipantId(2)];
/// The account of the second owner.
const FOREIGN: u32 = FIRST + ACCOUNTS;

impl Story {
    fn legs(&mut self, legs: [(u32, i128); 3]) {
        let id = id(self.events);
        for (nth, (account, amount)) in (1..).zip(legs) {
            let (available, withheld) = self.change(account, 1, amount, 0);
            let (account, currency, amount) = (AccountId(account), CurrencyId(1), Money(amount));
            self.is_same_command = nth > 1;
            self.apply(&LegPosted { id, account, currency, nth, total: 3, amount, available, withheld });
        }
    }

    /// Posts 20 of a hold of 30 for the second owner.
    fn post(&mut self, hold: ClOrdId) {
        let (debit_available, debit_withheld) = self.change(FIRST, 1, 10, -30);
        let (credit_available, _) = self.change(FOREIGN, 1, 20, 0);
        self.apply(&HoldResolved {
            id: id(self.events),
            hold,
            debit: AccountId(FIRST),
            credit: AccountId(FOREIGN),
            currency: CurrencyId(1),
            action: HoldAction::Post,
            reserved: [0; 5],
            posted: Money(20),
            released: Money(10),
            debit_available,
            debit_withheld,
            credit_available,
        });
    }
}

/// Events of rules 5: transfers, legs, and holds that are posted a round later, with two owners.
pub(super) fn events() -> Vec<Vec<u8>> {
    let directory = tempdir().unwrap();
    let mut story = story(50, directory.path());
    let name = AccountName::new(b"foreign").unwrap();
    story.apply(&AccountOpened { account: AccountId(FOREIGN), participant: OWNERS[1], name, request: id(0) });
    story.apply(&SessionAssigned { session: SessionId(1), participant: OWNERS[0] });
    let mut open = None;
    for _ in 0..100 {
        let hold = id(story.events);
        story.transfer((FIRST, FOREIGN), 1, 30, TransferMode::Hold);
        story.legs([(FOREIGN, 2), (FIRST + 1, -5), (FIRST + 2, 3)]);
        story.transfer((FIRST + 2, FOREIGN), 1, 1, TransferMode::Immediate);
        open.replace(hold).into_iter().for_each(|hold| story.post(hold));
    }
    story.log
}

/// Opens a store, and imports any files of earlier releases.
pub(super) fn migrated(directory: &Path) -> Store {
    let store = Store::open(directory).unwrap();
    store::migration::import(&store, "", |name| LogKey::records_of(name).is_some()).unwrap();
    store
}

/// A checkpoint, with the store synced as before every checkpoint.
pub(super) fn checkpoint_of(state: &ExchangeState) -> Vec<u8> {
    let mut checkpoint = Vec::new();
    state.save(&mut checkpoint);
    state.history.store().unwrap().sync().unwrap();
    checkpoint
}

fn blank(directory: &Path) -> ExchangeState {
    let state = ExchangeState::new(&market::Limits::default());
    state.with_traders([(SessionId(1), Some(OWNERS[0]))]).with_history(migrated(directory))
}

pub(super) fn apply(state: &mut ExchangeState, events: &[Vec<u8>]) {
    for event in events {
        state.apply(&Event::read(event).unwrap()).unwrap();
        for mut pending in state.history.pending_writes() {
            pending.write().unwrap();
            state.history.handle_written(&pending);
        }
    }
}

pub(super) fn replayed(events: &[Vec<u8>]) -> (ExchangeState, TempDir) {
    let directory = tempdir().unwrap();
    let mut state = blank(directory.path());
    apply(&mut state, events);
    (state, directory)
}

pub(super) fn postings(state: &ExchangeState, owner: ParticipantId) -> std::io::Result<Vec<Posting>> {
    postings_after(&state.history.log(LogKey::Postings(owner)), Outbound(0), usize::MAX)
        .map(|page| page.postings)
}

/// Whether it lacks a part of what releases keep of the ledger.
pub(super) fn lacks_ledger(state: &ExchangeState) -> bool {
    state.wallet.is_partial || state.wallet.transfers.is_incomplete()
}

/// What a reader can learn of the ledger.
pub(super) fn contents(state: &ExchangeState) -> impl PartialEq + std::fmt::Debug {
    let funds: Vec<_> =
        (FIRST..=FOREIGN).map(|account| state.wallet.accounts.funds(AccountId(account))).collect();
    let holds: Vec<_> = state.wallet.holds.before(OWNERS[0], u64::MAX).map(|(_, hold)| *hold).collect();
    (OWNERS.map(|owner| postings(state, owner).unwrap()), funds, holds, lacks_ledger(state))
}

/// A checkpoint in the layout of release 0.1 after these events, for positions that the files in `released.rs` do not have. Its history
/// goes into the directory.
fn checkpoint_with_short_postings(events: &[Vec<u8>], directory: &Path) -> Vec<u8> {
    let (mut state, _files) = replayed(events);
    for owner in OWNERS {
        let mut bytes = Vec::new();
        for mut posting in postings(&state, owner).unwrap() {
            posting.event = Outbound({ posting.event }.0 + u64::from(posting.leg.saturating_sub(1)));
            if posting.kind == PostingKind::Post {
                posting.code = 0;
            }
            bytes.extend_from_slice(&posting.as_bytes()[..size_of::<ShortPosting>()]);
        }
        let written = bytes.len() / size_of::<ShortPosting>() - 3;
        let recent = bytes.split_off(written * size_of::<ShortPosting>());
        std::fs::write(directory.join(format!("postings-{owner}")), bytes).unwrap();
        state.history.logs.remove(&LogKey::Postings(owner));
        state.history.logs.insert(
            LogKey::ShortPostings(owner),
            RecordLog { written: written as u64, recent, ..RecordLog::default() },
        );
    }
    state
        .history
        .logs
        .retain(|key, _| !matches!(key, LogKey::AccountChanges(_) | LogKey::AccountMetadata(_)));
    let mut checkpoint = Vec::new();
    state.save_without_additions(&mut checkpoint);
    checkpoint
}

pub(super) fn restored(checkpoint: &[u8], directory: &Path) -> ExchangeState {
    let mut state = blank(directory);
    state.restore(&mut persist::Reader::new(checkpoint)).unwrap();
    state
}

#[test]
fn totals_are_the_sums_of_what_was_paid_and_received() {
    let (state, _files) = replayed(&events());
    let [(_, funds)] = state.wallet.accounts.funds(AccountId(FOREIGN))[..] else { panic!("one currency") };
    assert_eq!((funds.debits(), funds.credits), (0, 100 * 3 + 99 * 20));
    let posts =
        postings(&state, OWNERS[1]).unwrap().into_iter().filter(|posting| posting.kind == PostingKind::Post);
    assert_eq!(
        posts.map(|post| post.code).collect::<Vec<_>>(),
        [7; 99],
        "the receiver sees the code of the hold"
    );
}

#[test]
fn short_postings_are_converted_wherever_the_checkpoint_was_written() {
    let events = events();
    let (expected, _files) = replayed(&events);
    // One of these is in the middle of a transfer with legs.
    for at in 400..406 {
        let directory = tempdir().unwrap();
        let mut state =
            restored(&checkpoint_with_short_postings(&events[..at], directory.path()), directory.path());
        apply(&mut state, &events[at..]);
        assert_eq!(contents(&state), contents(&expected), "after {at} events");
        assert_eq!(contents(&restored(&checkpoint_of(&state), directory.path())), contents(&expected));
    }
}

#[test]
fn a_node_without_the_files_denies_nothing_and_is_complete_after_a_rebuild() {
    let (events, at) = (events(), 398);
    let (expected, _files) = replayed(&events);
    let mut present = Vec::new();
    replayed(&events[..at]).0.save(&mut present);
    let released = checkpoint_with_short_postings(&events[..at], tempdir().unwrap().path());
    for (checkpoint, is_partial) in [(present, false), (released, true)] {
        let directory = tempdir().unwrap();
        let mut state = restored(&checkpoint, directory.path());
        apply(&mut state, &events[at..]);
        assert_eq!((state.lacks_history(), state.wallet.is_partial), (true, is_partial));
        let log = state.history.log(LogKey::Postings(OWNERS[0]));
        let find = |id| state.wallet.transfers.search(OWNERS[0], IdKind::Request, id).find(&log);
        assert!(MissingHistory::is_cause_of(&find(id(10)).unwrap_err()));
        assert_eq!(find(id(99_999)).unwrap(), None, "the index says that it was never used");
        assert!(MissingHistory::is_cause_of(&postings(&state, OWNERS[0]).unwrap_err()));
        assert!(postings_after(&log, Outbound(at as u64), 10).is_ok());

        let mut rebuilt =
            state.for_rebuild(&market::Limits::default(), state.history.store().unwrap().draft());
        apply(&mut rebuilt, &events);
        state.take_history(rebuilt).unwrap();
        assert_eq!(contents(&state), contents(&expected));
    }
}

#[test]
fn readers_never_see_a_part_of_a_command() {
    let mut events = events();
    // New engines mark all events of a command but the last. Here two transfers become one command.
    let mut story = Story::default();
    story.transfer((FIRST, FIRST + 1), 1, 1, TransferMode::Immediate);
    story.is_same_command = true;
    story.transfer((FIRST, FIRST + 1), 1, 1, TransferMode::Immediate);
    wire::event::mark_continued(&mut story.log[0]);
    set_publisher(&mut story.log[0], PublishingEngine::default());
    events.extend(story.log);
    let events: Vec<_> = events.iter().map(|bytes| Event::read(bytes).unwrap()).collect();
    let (mut buffer, mut steps) = (CommandBuffer::default(), Vec::new());
    for event in &events {
        let applied = buffer.push(event, &mut |step| {
            steps.push(step.len());
            Ok::<_, ()>(())
        });
        applied.unwrap();
    }
    let commands = events.chunk_by(|one, next| one.cause() == next.cause());
    assert_eq!(steps, commands.map(<[_]>::len).collect::<Vec<_>>());
    assert_eq!(steps.last(), Some(&2));
}

#[test]
fn a_compact_event_has_the_postings_of_its_parts() {
    let before = events();
    let number = before.len() as u64 + 1;
    let metadata = EventMetadata {
        outbound: Outbound(number),
        cause: Position { epoch: Epoch(1), seq: Seq(number), chain: Chain(0) },
        timestamp: Nanos(10 * number),
        session: SessionId(1),
        report: ReportSeq(number.try_into().unwrap()),
    };
    let (mut bytes, mut length) = (vec![0; wire::MAX_MESSAGE_LEN], 0);
    compact::begin(bytes.first_chunk_mut().unwrap(), metadata, 1);
    let moved = before.iter().filter_map(|bytes| Event::read(bytes).unwrap().body::<MoneyTransferred>());
    for (at, body) in (1..=60).zip(moved.filter(|body| body.mode == TransferMode::Immediate)) {
        let step = Step { fingerprint: at.into(), token: 1, number: at, flags: Step::USES_ID, back: 0 };
        length =
            compact::append(&mut bytes, &MoneyTransferred { id: id(number + u64::from(at)), ..*body }, step);
    }
    set_publisher(&mut bytes[..length], PublishingEngine::default());
    let event = Event::read(&bytes[..length]).unwrap();

    let [(mut whole, _files), (mut by_parts, _other_files)] = [(); 2].map(|()| replayed(&before));
    whole.apply(&event).unwrap();
    event.try_for_each_part(|part| by_parts.apply(part).map(|_| ())).unwrap();
    assert_eq!(contents(&whole), contents(&by_parts));
    assert_eq!((whole.place, whole.orders.last()), (by_parts.place, by_parts.orders.last()));
    assert!(OWNERS.iter().all(|owner| whole.wallet.changed().contains(owner)));
    let log = whole.history.log(LogKey::Postings(OWNERS[0]));
    let search = whole.wallet.transfers.search(OWNERS[0], IdKind::Request, id(number + 30));
    assert_eq!(search.find(&log).unwrap().map(|(_, posting)| posting.fingerprint), Some(30));
}

//! Sums over many accounts, now or in the past. They block for up to a second, but hold the state's lock only briefly.

use crate::journal::JournalView;
use crate::state::ExchangeState;
use crate::wallet::{Change, scan};
use exchange_control::period_report::{Basis, Holder, PeriodSums, Question, Report, Subject};
use exchange_control::trial_balance::{Asset, Sums, TrialBalance};
use exchange_messages::{AccountId, CurrencyId, ParticipantId};
use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};
use wire::{Nanos, Outbound};

/// Finding one balance's past among its postings takes about as long as reading this many entries of the journal.
const ENTRIES_PER_SEARCH: u64 = 2_000;

/// Sums all balances at one position, which it also returns. All but the money of client-opened accounts is read at the
/// end in one piece.
pub fn trial_balance_of(
    state: &RwLock<ExchangeState>,
    groups: &[String],
    has_shares: bool,
) -> (TrialBalance, Outbound) {
    let visit = |report: &mut TrialBalance, state: &ExchangeState, change: Change| {
        let group = report.group_of(&state.wallet.short_name(change.account));
        report.sums_mut(Asset::Currency(change.currency), group).change(change.before, change.after);
    };
    scan(
        state,
        None,
        || TrialBalance::with_groups(groups.to_vec()),
        visit,
        |mut report, state, _| {
            for (holder, asset, balance) in state.ledger.balances() {
                if has_shares || matches!(asset, Asset::Currency(_)) {
                    let group = holder.group(&mut report, |account| state.name_unless_numbered(account));
                    report.add(asset, group, balance);
                }
            }
            (report, state.place.outbound)
        },
    )
}

impl ExchangeState {
    fn name_unless_numbered(&self, account: AccountId) -> Option<String> {
        self.ledger.owner_of(account).is_none().then(|| self.wallet.name(account))
    }
}

fn add_change(sums: &mut PeriodSums<u64>, change: Change) {
    sums.add_opening(
        Holder::Account(change.account),
        Asset::Currency(change.currency),
        change.after - change.before,
    );
}

/// Makes a trial balance of the past from the journal. Returns `None` if the journal cannot answer the question, which
/// [`trial_balance_from_events`](crate::trial_balance_from_events) then must.
pub fn trial_balance_from_journal(
    state: &RwLock<ExchangeState>,
    cluster: &str,
    question: &Question,
) -> Option<Report> {
    let begin = || PeriodSums::new(question.clone());
    let (mut sums, journal, subject) = scan(
        state,
        None,
        begin,
        |sums, _, change| add_change(sums, change),
        |mut sums, state, _| {
            state
                .ledger
                .balances()
                .for_each(|(holder, asset, balance)| sums.add_opening(holder, asset, balance));
            let before = question.before.unwrap_or(state.history.time.saturating_add(Nanos(1)));
            let subject = Subject {
                cluster: cluster.to_owned(),
                basis: question.basis,
                from: question.from,
                before,
                seq: state.place.outbound,
            };
            (sums, JournalView::of(state.journal, &state.history), subject)
        },
    );
    journal.rewind(journal.later_entries(question)?, &mut sums).ok()?;
    let id_of = |number: &u64| Some((*number, journal.transaction_id(*number).ok()?));
    let ids = sums.late_ids().map(id_of).collect::<Option<BTreeMap<_, _>>>()?;
    // Names never change, so the lock is taken for each, and not for the whole report.
    let read = || state.read().unwrap_or_else(PoisonError::into_inner);
    let describe = |asset| {
        let state = read();
        state.ledger.describe(&state.orders, asset)
    };
    Some(sums.finish(
        subject,
        |account| read().name_unless_numbered(account),
        describe,
        |number| ids[number].clone(),
    ))
}

/// Sums of past balances.
#[derive(Debug)]
pub struct PastSums {
    /// The sums by currency.
    pub sums: BTreeMap<CurrencyId, Sums>,
    /// The position of the log that they reflect.
    pub position: Outbound,
    /// The number of entries of the journal that were read.
    pub entries: u64,
}

/// Sums the balances before a time of those client-opened accounts of `owner`, or of everybody, whose names have a prefix.
/// Returns `None` if the journal does not reach that time, or if searching the postings of so few accounts is faster.
pub fn sums_from_journal(
    state: &RwLock<ExchangeState>,
    owner: Option<ParticipantId>,
    prefix: &str,
    basis: Basis,
    before: Nanos,
) -> Option<PastSums> {
    let question = Question { basis, before: Some(before), ..Question::default() };
    let visit = |sums: &mut PeriodSums<u64>, state: &ExchangeState, change: Change| {
        if state.wallet.short_name(change.account).starts_with(prefix) {
            add_change(sums, change);
        }
    };
    let (mut balances, journal, position) = scan(
        state,
        owner,
        || PeriodSums::new(question.clone()),
        visit,
        |sums, state, _| (sums, JournalView::of(state.journal, &state.history), state.place.outbound),
    );
    let later = journal.later_entries(&question)?;
    let entries = Some(later.count())
        .filter(|entries| entries / ENTRIES_PER_SEARCH <= balances.limit_to_known() as u64)?;
    journal.rewind(later, &mut balances).ok()?;
    let mut sums = BTreeMap::<_, Sums>::new();
    for (asset, balance) in balances.closing_balances() {
        if let Asset::Currency(currency) = asset {
            sums.entry(currency).or_default().change(0, balance);
        }
    }
    Some(PastSums { sums, position, entries })
}

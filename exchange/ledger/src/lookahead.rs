//! Prefetching for ledger requests. An upcoming request passes through two stages:
//! the first prefetches the index buckets for its id and account names, and the second prefetches the
//! accounts. Execution then finds the accounts without an index lookup.
//!
//! A ledger is larger than the TLB covers, and a prefetch that misses the TLB stalls the CPU until the
//! address is translated. Requests therefore advance in groups, so that these stalls overlap.

use super::Ledger;
use super::balances::account_number;
use super::fast_path::Found;
use super::opened_accounts::NO_ACCOUNT;
use app::LOOKAHEAD;
use exchange_messages::batch::{Action, MAX_OPERATIONS, Operation, Transfer};
use exchange_messages::terms::MAX_LEGS;
use exchange_messages::{AccountId, AccountName, ClOrdId, Command, ParticipantId};
use smallvec::SmallVec;
use wire::Seq;

/// The size of the ring that holds prefetch results by sequence number.
const REMEMBERED: usize = (LOOKAHEAD + 1).next_power_of_two();

/// Upcoming requests are prefetched in groups of this size. It is small enough for a request to pass both
/// prefetch stages (index buckets, then accounts) within the `LOOKAHEAD` commands before it executes.
const GROUP: u64 = LOOKAHEAD as u64 / 3;

/// The prefetch state of a request that will execute soon.
#[derive(Clone, Copy, Debug)]
struct Upcoming {
    seq: u64,
    id_hash: u64,
    /// The number of opened accounts that the request refers to.
    count: usize,
    /// The hashes of the account names.
    hashes: [u64; MAX_LEGS],
    /// The probable indexes of the accounts, not yet confirmed by name.
    accounts: [u32; MAX_LEGS],
}

impl Upcoming {
    const NONE: Self =
        Self { seq: 0, id_hash: 0, count: 0, hashes: [0; MAX_LEGS], accounts: [NO_ACCOUNT; MAX_LEGS] };
}

/// The prefetch state of the ledger requests that will execute soon, in a ring indexed by sequence number.
#[derive(Clone, Debug)]
pub(super) struct Lookahead {
    upcoming: [Upcoming; REMEMBERED],
    /// The pipeline's cursors, as sequence numbers: the last request `announced`, the last whose index
    /// buckets were prefetched (`indexed`), and the last whose accounts were (`found`).
    announced: u64,
    indexed: u64,
    found: u64,
    /// The sequence number of the request now executing.
    now: u64,
}

impl Default for Lookahead {
    fn default() -> Self {
        Self { upcoming: [Upcoming::NONE; REMEMBERED], announced: 0, indexed: 0, found: 0, now: 0 }
    }
}

impl Ledger {
    /// Queues an upcoming request for prefetching. `participant` is the participant of the request's session.
    #[inline(never)]
    pub fn announce(&mut self, seq: u64, command: &Command<'_>, participant: ParticipantId) {
        let seed = self.seed;
        let upcoming = &mut self.lookahead.upcoming[seq as usize % REMEMBERED];
        upcoming.count = 0;
        let mut names = |name: &AccountName| {
            if account_number(name).is_none() {
                upcoming.hashes[upcoming.count] = super::hash_name(seed, name);
                upcoming.accounts[upcoming.count] = NO_ACCOUNT;
                upcoming.count += 1;
            }
        };
        let id: ClOrdId = match *command {
            Command::TransferMoney(request) => {
                names(&request.debit);
                names(&request.credit);
                request.id
            }
            Command::TransferLegs(request) => {
                request.legs().for_each(|(name, _)| names(&name));
                request.id
            }
            Command::OpenAccount(request) => {
                names(&request.name);
                request.request
            }
            Command::SendMoney(request) => {
                names(&request.debit);
                names(&request.via);
                request.id
            }
            Command::ResolveHold(request) => request.id,
            Command::ResolveSent(request) => request.id,
            _ => return,
        };
        upcoming.seq = seq;
        upcoming.id_hash = super::hash_id(seed, participant, &id);
        self.lookahead.announced = seq;
        if seq.wrapping_sub(self.lookahead.indexed) >= GROUP {
            self.prefetch_group();
        }
    }

    /// Advances each upcoming request by one prefetch stage: first its index buckets are prefetched, then its
    /// accounts.
    fn prefetch_group(&mut self) {
        let (lookahead, ids, accounts) = (&mut self.lookahead, &self.ids, &self.accounts.opened);
        let Lookahead { upcoming, announced, indexed, found, .. } = lookahead;
        // Clamp the range to the lookahead window. Other commands may have left a gap, and sequence numbers
        // can repeat after an epoch change.
        let first = |after: u64, last: u64| after.clamp(last.saturating_sub(LOOKAHEAD as u64), last) + 1;
        for seq in first(*found, *indexed)..=*indexed {
            let upcoming = &mut upcoming[seq as usize % REMEMBERED];
            if upcoming.seq != seq {
                continue;
            }
            for (at, hash) in upcoming.accounts.iter_mut().zip(&upcoming.hashes).take(upcoming.count) {
                *at = accounts.find_probable(*hash);
            }
        }
        for seq in first(*found, *indexed)..=*indexed {
            let upcoming = &upcoming[seq as usize % REMEMBERED];
            upcoming.accounts.iter().take(upcoming.count).for_each(|at| accounts.prefetch(*at));
        }
        *found = *indexed;
        for seq in first(*indexed, *announced)..=*announced {
            let upcoming = &upcoming[seq as usize % REMEMBERED];
            if upcoming.seq != seq {
                continue;
            }
            ids.prefetch(upcoming.id_hash);
            upcoming.hashes.iter().take(upcoming.count).for_each(|hash| accounts.prefetch_index(*hash));
        }
        *indexed = *announced;
    }

    /// Runs both prefetch stages for all operations of a batch, and records the results in `found`.
    /// `participant_of` returns the participant to which an operation's id belongs.
    pub(super) fn prefetch_batch(
        &self,
        participant_of: impl Fn(&Operation<'_>) -> ParticipantId,
        operations: &[Operation<'_>],
        found: &mut SmallVec<Found, MAX_OPERATIONS>,
    ) {
        let accounts = &self.accounts.opened;
        let mut names = SmallVec::<[u64; 2], MAX_OPERATIONS>::new();
        let hash = |operation: &Operation<'_>| {
            let participant = participant_of(operation);
            let (id_hash, hashes) = match operation.action {
                Action::Transfer(transfer) => (
                    self.hash_id(participant, &transfer.id),
                    [self.hash_name(&transfer.debit), self.hash_name(&transfer.credit)],
                ),
                _ => (self.hash_id(participant, &operation.id()), [0; 2]),
            };
            self.ids.prefetch(id_hash);
            hashes.into_iter().for_each(|hash| accounts.prefetch_index(hash));
            names.push(hashes);
            Found { id_hash, accounts: [NO_ACCOUNT; 2] }
        };
        found.extend(operations.iter().map(hash));
        for (found, &[debit, credit]) in found.iter_mut().zip(&names) {
            found.accounts = [accounts.find_probable(debit), accounts.find_probable(credit)];
            found.accounts.into_iter().for_each(|at| accounts.prefetch(at));
        }
    }

    /// Computes the id hash and probable account indexes for a single transfer command, reusing the
    /// prefetched indexes if they match.
    #[inline]
    pub(super) fn find_transfer(&self, participant: ParticipantId, transfer: &Transfer) -> Found {
        let accounts = &self.accounts.opened;
        let upcoming = &self.lookahead.upcoming[self.lookahead.now as usize % REMEMBERED];
        let position = |nth: usize, name| match upcoming.accounts[nth] {
            at if accounts.confirm(at, name).is_some() => at,
            _ => accounts.find_probable(self.hash_name(name)),
        };
        let accounts = [position(0, &transfer.debit), position(1, &transfer.credit)];
        Found { id_hash: self.hash_id(participant, &transfer.id), accounts }
    }

    /// Records which request is about to execute, so that its account lookups can use the results that were
    /// prefetched for it.
    #[inline]
    pub(super) fn begin_request(&mut self, Seq(seq): Seq) {
        self.lookahead.now = seq;
    }

    /// Looks for the named account among those prefetched for the current request. Names are unique, so a
    /// match is correct even if a different request was announced under this sequence number.
    #[inline]
    pub(super) fn find_announced(&self, name: &AccountName) -> Option<AccountId> {
        let Lookahead { upcoming, now, .. } = &self.lookahead;
        let upcoming = &upcoming[*now as usize % REMEMBERED];
        if upcoming.seq != *now {
            return None;
        }
        upcoming.accounts.iter().take(upcoming.count).find_map(|at| self.accounts.opened.confirm(*at, name))
    }
}

//! Prefetching for requests to the ledger; see [`crate::lookahead`]. An announced request loads the index entries of its id and its accounts,
//! then the accounts. When it is executed, it finds them there without the index.
//!
//! A prefetch outside of the TLB keeps the processor busy until the address is translated, and ledgers are larger than that. Several at a time
//! wait together, so requests take these steps in groups.

use super::Ledger;
use super::accounts::{LedgerAccounts, NO_ACCOUNT};
use super::balances::account_number;
use super::plain::Found;
use crate::LOOKAHEAD;
use crate::lookahead::REMEMBERED;
use smallvec::SmallVec;
use wire::batch::{Action, MAX_OPERATIONS, Operation, Transfer};
use wire::command::MAX_LEGS;
use wire::{AccountId, AccountName, ClOrdId, Command, ParticipantId, Seq};

/// How many requests take a step together. A request takes two steps between its announcement and its turn.
const GROUP: u64 = LOOKAHEAD as u64 / 3;

/// An announced request.
#[derive(Clone, Copy, Debug)]
struct Upcoming {
    seq: u64,
    id_hash: u64,
    /// How many accounts it names.
    count: usize,
    /// The hashes of their names.
    hashes: [u64; MAX_LEGS],
    /// Their probable positions.
    accounts: [u32; MAX_LEGS],
}

impl Upcoming {
    const NONE: Self =
        Self { seq: 0, id_hash: 0, count: 0, hashes: [0; MAX_LEGS], accounts: [NO_ACCOUNT; MAX_LEGS] };
}

/// The last announced requests, by number.
#[derive(Clone, Debug)]
pub(super) struct Lookahead {
    upcoming: [Upcoming; REMEMBERED],
    /// The last request that was announced, the last one whose index entries are loaded, and the last one whose accounts are.
    announced: u64,
    indexed: u64,
    found: u64,
    /// The number of the request that is executed.
    now: u64,
}

impl Default for Lookahead {
    fn default() -> Self {
        Self { upcoming: [Upcoming::NONE; REMEMBERED], announced: 0, indexed: 0, found: 0, now: 0 }
    }
}

impl Ledger {
    /// Notes a request whose turn comes soon. `participant`: that of its session.
    #[inline(never)]
    pub(crate) fn announce(
        &mut self,
        accounts: &LedgerAccounts,
        seq: u64,
        command: &Command<'_>,
        participant: ParticipantId,
    ) {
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
            self.prefetch_group(accounts);
        }
    }

    /// Lets the announced requests take their next steps.
    fn prefetch_group(&mut self, accounts: &LedgerAccounts) {
        let Self { lookahead, ids, .. } = self;
        let Lookahead { upcoming, announced, indexed, found, .. } = lookahead;
        // Other commands may have come in between, and after a new epoch the same numbers again.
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

    /// Lets the operations of a batch take both steps, all at once.
    pub(super) fn prefetch_batch(
        &self,
        accounts: &LedgerAccounts,
        participant: ParticipantId,
        operations: &[Operation<'_>],
        found: &mut SmallVec<[Found; MAX_OPERATIONS]>,
    ) {
        let mut names = SmallVec::<[[u64; 2]; MAX_OPERATIONS]>::new();
        let hash = |operation: &Operation<'_>| {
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

    /// The same for a transfer that is a command of its own.
    #[inline]
    pub(super) fn find_transfer(
        &self,
        accounts: &LedgerAccounts,
        participant: ParticipantId,
        transfer: &Transfer,
    ) -> Found {
        let upcoming = &self.lookahead.upcoming[self.lookahead.now as usize % REMEMBERED];
        let position = |nth: usize, name| match upcoming.accounts[nth] {
            at if accounts.confirm(at, name).is_some() => at,
            _ => accounts.find_probable(self.hash_name(name)),
        };
        let accounts = [position(0, &transfer.debit), position(1, &transfer.credit)];
        Found { id_hash: self.hash_id(participant, &transfer.id), accounts }
    }

    /// The next accounts are those of this request.
    #[inline]
    pub(super) fn begin_request(&mut self, Seq(seq): Seq) {
        self.lookahead.now = seq;
    }

    /// The account with this name, if the request that is executed has found it in advance. Names are unique, so it is the right one even if
    /// another request was announced under this number.
    #[inline]
    pub(super) fn find_announced(&self, accounts: &LedgerAccounts, name: &AccountName) -> Option<AccountId> {
        let Lookahead { upcoming, now, .. } = &self.lookahead;
        let upcoming = &upcoming[*now as usize % REMEMBERED];
        if upcoming.seq != *now {
            return None;
        }
        upcoming.accounts.iter().take(upcoming.count).find_map(|at| accounts.confirm(*at, name))
    }
}

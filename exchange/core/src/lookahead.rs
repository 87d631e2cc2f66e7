//! Prefetching. While the exchange executes one command, it loads the memory that upcoming (*announced*)
//! commands will need.
//!
//! A cancel reaches its order through dependent loads: the index bucket, the ClOrdID record, the order, and
//! its neighbours. Each cache miss can cost as much as a whole command. Announced cancels therefore enter a
//! pipeline, which advances whenever another is announced. Commands that need no such loads pay nothing for
//! it.
//!
//! Prefetching never changes the replicated state. Its results may be stale by the time the command executes,
//! so execution verifies them.

use crate::exchange::Exchange;
use crate::orders::cl_ord_ids::ClOrdIdRef;
use app::LOOKAHEAD;
use book::Slot;
use exchange_messages::command::{
    OpenAccount, ResolveHold, ResolveSent, SendMoney, TransferLegs, TransferMoney,
};
use exchange_messages::terms::{Side, Terms};
use exchange_messages::{AccountId, ClOrdId, Command, InstrumentId, Price};
use ledger::HoldingId;
use wire::{Seq, SessionId};

/// Below this many stored ClOrdIDs, order data is mostly cached already, and prefetching costs more than it
/// saves.
const CACHED_CL_ORD_IDS: usize = 1 << 17;
/// Up to these counts, holdings and instruments are assumed to be cached and are not prefetched.
const CACHED_HOLDINGS: usize = 2_048;
const CACHED_INSTRUMENTS: usize = 256;

/// The size of the rings that hold prefetch results by sequence number. Must be a power of two.
const REMEMBERED: usize = 32;
const _: () = assert!(REMEMBERED.is_power_of_two() && REMEMBERED > LOOKAHEAD);

/// A command moves on to its next prefetch stage after this many more commands have entered the same
/// pipeline.
const STEP: usize = 2;
const QUEUE_LEN: usize = 8;
const _: () = assert!(3 * STEP < QUEUE_LEN);

/// A prefetch pipeline: a ring of the most recently announced commands of one kind.
#[derive(Clone, Debug)]
struct Queue<T> {
    items: [T; QUEUE_LEN],
    newest: usize,
}

impl<T> Queue<T> {
    /// Advances the ring and returns the slot for the new command. The slot still contains the oldest entry.
    #[inline(always)]
    fn advance(&mut self) -> &mut T {
        self.newest = self.newest.wrapping_add(1);
        self.due_for(0)
    }

    /// The entry that has now reached pipeline stage `step`.
    #[inline(always)]
    fn due_for(&mut self, step: usize) -> &mut T {
        &mut self.items[self.newest.wrapping_sub(step * STEP) % QUEUE_LEN]
    }
}

/// An upcoming cancel or replace whose data is being prefetched.
#[derive(Clone, Copy, Debug)]
struct Change {
    seq: u64,
    /// The hash of the request's OrigClOrdID. Later stages fill in the matching record (`cl_ord_id`) and its
    /// order (`slot`).
    hash: u64,
    cl_ord_id: ClOrdIdRef,
    slot: Slot,
}

/// An upcoming new order or replace whose data is being prefetched.
#[derive(Clone, Copy, Debug)]
struct Entry {
    instrument: InstrumentId,
    side: Side,
    price: Price,
    /// 0 for a replace, which carries no account.
    account: AccountId,
}

/// The prefetch state of upcoming orders, cancels and replaces.
#[derive(Clone, Debug)]
pub(crate) struct Lookahead {
    changes: Queue<Change>,
    /// The sequence number of the last announced cancel or replace. `unfinished` is how many more times the
    /// pipeline must advance to take it through all stages.
    last_change: u64,
    unfinished: usize,
    entries: Queue<Entry>,
    /// The probable OrigClOrdID record of each upcoming command, indexed by sequence number.
    named: [ClOrdIdRef; REMEMBERED],
}

impl Default for Lookahead {
    fn default() -> Self {
        let change = Change { seq: 0, hash: 0, cl_ord_id: ClOrdIdRef::NONE, slot: Slot::NONE };
        let entry =
            Entry { instrument: InstrumentId::ALL, side: Side::Buy, price: Price(0), account: AccountId(0) };
        Self {
            changes: Queue { items: [change; QUEUE_LEN], newest: 0 },
            last_change: 0,
            unfinished: 0,
            entries: Queue { items: [entry; QUEUE_LEN], newest: 0 },
            named: [ClOrdIdRef::NONE; REMEMBERED],
        }
    }
}

impl Exchange {
    /// A hint for the slot of this command's OrigClOrdID. It is arbitrary if the command was not prefetched,
    /// so the caller must verify it.
    #[inline(always)]
    pub(crate) fn probably_named(&self, Seq(seq): Seq) -> ClOrdIdRef {
        self.lookahead.named[seq as usize % REMEMBERED]
    }

    /// Prefetches for a command that will be executed soon; see [`app::Executor::announce`].
    #[inline(always)]
    pub fn announce_command(&mut self, Seq(seq): Seq, command: &Command<'_>) {
        let is_cached = self.cl_ord_ids.len() < CACHED_CL_ORD_IDS;
        match *command {
            Command::NewOrder(order) if !is_cached => {
                self.cl_ord_ids.prefetch(self.cl_ord_ids.key(order.session, order.cl_ord_id).hash());
                if self.is_wide() {
                    self.announce_entry(order.session, &order.terms, order.account);
                }
            }
            Command::CancelOrder(cancel) if !is_cached => {
                self.announce_change(seq, cancel.session, &cancel.cl_ord_id, &cancel.orig_cl_ord_id);
            }
            Command::ReplaceOrder(replace) if !is_cached => {
                self.announce_change(seq, replace.session, &replace.cl_ord_id, &replace.orig_cl_ord_id);
                if self.is_wide() {
                    self.announce_entry(replace.session, &replace.terms, AccountId(0));
                }
            }
            Command::OpenAccount(&OpenAccount { session, .. })
            | Command::TransferMoney(&TransferMoney { session, .. })
            | Command::ResolveHold(&ResolveHold { session, .. })
            | Command::SendMoney(&SendMoney { session, .. })
            | Command::ResolveSent(&ResolveSent { session, .. })
            | Command::TransferLegs(&TransferLegs { session, .. }) => {
                self.ledger.announce(seq, command, self.sessions.participant(session));
            }
            _ => {}
        }
    }

    /// Whether there are too many holdings or instruments to fit in the CPU caches, so that prefetching them
    /// pays off.
    #[inline(always)]
    fn is_wide(&self) -> bool {
        self.ledger.accounts.holdings_len() > CACHED_HOLDINGS || self.instruments.used() > CACHED_INSTRUMENTS
    }

    #[inline(always)]
    fn announce_change(&mut self, seq: u64, session: SessionId, own: &ClOrdId, named: &ClOrdId) {
        let ids = &self.cl_ord_ids;
        let hash = ids.key(session, *named).hash();
        ids.prefetch(hash);
        ids.prefetch(ids.key(session, *own).hash());
        (self.lookahead.last_change, self.lookahead.unfinished) = (seq, 3 * STEP);
        self.advance_changes(seq, hash);
    }

    /// Called before a cancel or replace executes. The prefetch pipeline normally advances when another
    /// upcoming cancel or replace enters it. If none has arrived lately, this advances it instead, so that
    /// the last ones still get prefetched.
    #[inline(always)]
    pub(crate) fn finish_changes(&mut self, Seq(now): Seq) {
        if self.lookahead.last_change.wrapping_sub(now) < LOOKAHEAD as u64 / 2
            && self.lookahead.unfinished > 0
        {
            self.repeat_last_change();
        }
    }

    #[inline(never)]
    fn repeat_last_change(&mut self) {
        self.lookahead.unfinished -= 1;
        let Change { seq, hash, .. } = *self.lookahead.changes.due_for(0);
        self.advance_changes(seq, hash);
    }

    /// Advances the cancel and replace pipeline. After the index bucket, its stages prefetch the ClOrdID
    /// record, then the order, then whatever changes when the order leaves the book.
    #[inline(always)]
    fn advance_changes(&mut self, seq: u64, hash: u64) {
        let Self { cl_ord_ids: ids, orders, lookahead, .. } = self;
        let change = lookahead.changes.advance();
        (change.seq, change.hash) = (seq, hash);

        let change = lookahead.changes.due_for(1);
        change.cl_ord_id = ids.prefetch_probable(change.hash);
        lookahead.named[change.seq as usize % REMEMBERED] = change.cl_ord_id;

        let change = lookahead.changes.due_for(2);
        change.slot = ids.open_slot(change.cl_ord_id).unwrap_or(Slot::NONE);
        orders.prefetch(change.slot);

        let slot = lookahead.changes.due_for(3).slot;
        let orders = &self.orders;
        let Some(order) = orders.get(slot) else { return };
        orders.prefetch_neighbours(slot);
        order.session_links.prefetch_neighbours(orders);
        if self.is_wide() {
            self.instruments.prefetch(order.instrument());
            if order.holding != HoldingId::NONE {
                self.ledger.accounts.prefetch_holding(order.holding);
            }
        }
    }

    /// Adds an order to the order-entry pipeline. Its stages prefetch the instrument and the holdings index,
    /// then the ladders, holding and balance, then the page with the price level.
    #[inline(never)]
    fn announce_entry(&mut self, session: SessionId, terms: &Terms, account: AccountId) {
        let Terms { instrument, side, price, .. } = *terms;
        self.sessions.prefetch(session);
        self.instruments.prefetch(instrument);
        self.ledger.accounts.prefetch_index(account, instrument);
        *self.lookahead.entries.advance() = Entry { instrument, side, price, account };

        let Entry { instrument, account, .. } = *self.lookahead.entries.due_for(1);
        if let Some(found) = self.instruments.get(instrument) {
            self.orders.prefetch_ladder(found.market.book(Side::Buy));
            self.orders.prefetch_ladder(found.market.book(Side::Sell));
            if account != AccountId(0) {
                self.ledger.accounts.prefetch_probable_holding(account, instrument);
                self.ledger.accounts.prefetch_cash(account, found.market.currency);
            }
        }

        let Entry { instrument, side, price, .. } = *self.lookahead.entries.due_for(2);
        if let Some(found) = self.instruments.get(instrument) {
            self.orders.prefetch_page(found.market.book(side), found.market.key(price));
        }
    }
}

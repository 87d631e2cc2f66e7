//! Prefetching. While the exchange executes one command, it loads the memory that the next ones will need.
//!
//! A cancel finds its order in dependent loads: the index, the ClOrdID, the order, its neighbours. Each can take as long as executing a
//! command. So an announced command takes one of these steps at a time, while those before it are executed.
//!
//! All this reads the state and changes nothing in it. What it finds may be outdated when the command is executed, so that looks whether it
//! is still there.

use crate::accounts::HoldingId;
use crate::cl_ord_ids::{ClOrdIdKey, ClOrdIdRef};
use crate::exchange::Exchange;
use book::Slot;
use wire::command::{
    CancelOrder, NewOrder, OpenAccount, ReplaceOrder, ResolveHold, ResolveSent, SendMoney, Side, Terms,
    TransferLegs, TransferMoney,
};
use wire::{AccountId, Command, InstrumentId, Price, Seq, SessionId};

/// How many commands ahead a driver announces them.
pub const LOOKAHEAD: usize = 8;

/// How many commands before its turn a command takes each step.
const INDEX_STEP: u64 = 6;
const CL_ORD_ID_STEP: u64 = 4;
const ORDER_STEP: u64 = 2;

/// While fewer ClOrdIDs are in use, what orders need is mostly in the caches, and looking for it takes longer than it saves.
const CACHED_CL_ORD_IDS: usize = 1 << 17;

/// Announced commands that are remembered: a power of two.
const REMEMBERED: usize = 16;
const _: () =
    assert!(REMEMBERED.is_power_of_two() && REMEMBERED > LOOKAHEAD && LOOKAHEAD as u64 > INDEX_STEP);

/// An announced command.
#[derive(Clone, Copy, Debug)]
struct Upcoming {
    seq: u64,
    /// The hash of the ClOrdID whose order it changes or cancels.
    orig_hash: Option<u64>,
    /// That ClOrdID and its order, as far as they are found.
    cl_ord_id: ClOrdIdRef,
    slot: Slot,
    /// The holding of the account that orders.
    holding: HoldingId,
    /// Whether it brings an order into the book. The next fields are those of this order.
    enters: bool,
    side: Side,
    instrument: InstrumentId,
    account: AccountId,
    price: Price,
}

impl Upcoming {
    const NONE: Self = Self {
        seq: 0,
        orig_hash: None,
        cl_ord_id: ClOrdIdRef::NONE,
        slot: Slot::NONE,
        holding: HoldingId::NONE,
        enters: false,
        side: Side::Buy,
        instrument: InstrumentId::ALL,
        account: AccountId(0),
        price: Price(0),
    };
}

/// The last announced commands, by number.
#[derive(Clone, Debug)]
pub(crate) struct Lookahead {
    upcoming: [Upcoming; REMEMBERED],
    /// The number of the last one.
    announced: u64,
}

impl Default for Lookahead {
    fn default() -> Self {
        Self { upcoming: [Upcoming::NONE; REMEMBERED], announced: 0 }
    }
}

impl Lookahead {
    #[inline]
    fn get(&mut self, seq: u64) -> Option<&mut Upcoming> {
        Some(&mut self.upcoming[seq as usize % REMEMBERED]).filter(|upcoming| upcoming.seq == seq)
    }
}

impl Exchange {
    /// Whether the command with this number was announced, so that its memory is loaded.
    #[inline]
    pub(crate) fn is_announced(&self, Seq(seq): Seq) -> bool {
        self.lookahead.upcoming[seq as usize % REMEMBERED].seq == seq
    }

    /// The ClOrdID that an announced command probably names, and the holding of its account.
    #[inline]
    pub(crate) fn probably_named(&self, Seq(seq): Seq) -> (ClOrdIdRef, HoldingId) {
        let upcoming = &self.lookahead.upcoming[seq as usize % REMEMBERED];
        if upcoming.seq == seq {
            (upcoming.cl_ord_id, upcoming.holding)
        } else {
            (ClOrdIdRef::NONE, HoldingId::NONE)
        }
    }

    /// See [`crate::StateMachine::announce`].
    pub(crate) fn announce_command(&mut self, Seq(seq): Seq, command: &Command<'_>) {
        if let Command::OpenAccount(&OpenAccount { session, .. })
        | Command::TransferMoney(&TransferMoney { session, .. })
        | Command::ResolveHold(&ResolveHold { session, .. })
        | Command::SendMoney(&SendMoney { session, .. })
        | Command::ResolveSent(&ResolveSent { session, .. })
        | Command::TransferLegs(&TransferLegs { session, .. }) = *command
        {
            self.lookahead.announced = seq;
            return self.ledger.announce(seq, command, self.sessions.participant(session));
        }
        if self.cl_ord_ids.len() < CACHED_CL_ORD_IDS {
            return;
        }
        let upcoming = &mut self.lookahead.upcoming[seq as usize % REMEMBERED];
        *upcoming = Upcoming { seq, ..Upcoming::NONE };
        self.lookahead.announced = seq;
        let prefetch = |session: SessionId, key: ClOrdIdKey, instrument: InstrumentId| {
            self.cl_ord_ids.prefetch(key.hash());
            self.sessions.prefetch(session);
            self.instruments.prefetch(instrument);
        };
        match *command {
            Command::NewOrder(&NewOrder { session, cl_ord_id, terms, account, .. }) => {
                let Terms { instrument, side, price, .. } = terms;
                prefetch(session, self.cl_ord_ids.key(session, cl_ord_id), instrument);
                self.accounts.prefetch_index(account, instrument);
                *upcoming = Upcoming { enters: true, side, instrument, account, price, ..*upcoming };
            }
            Command::CancelOrder(&CancelOrder { session, cl_ord_id, orig_cl_ord_id, instrument, .. }) => {
                let orig_hash = self.cl_ord_ids.key(session, orig_cl_ord_id).hash();
                self.cl_ord_ids.prefetch(orig_hash);
                prefetch(session, self.cl_ord_ids.key(session, cl_ord_id), instrument);
                upcoming.orig_hash = Some(orig_hash);
            }
            Command::ReplaceOrder(&ReplaceOrder { session, cl_ord_id, orig_cl_ord_id, terms, .. }) => {
                let Terms { instrument, side, price, .. } = terms;
                let orig_hash = self.cl_ord_ids.key(session, orig_cl_ord_id).hash();
                self.cl_ord_ids.prefetch(orig_hash);
                prefetch(session, self.cl_ord_ids.key(session, cl_ord_id), instrument);
                let orig_hash = Some(orig_hash);
                *upcoming = Upcoming { orig_hash, enters: true, side, instrument, price, ..*upcoming };
            }
            _ => {}
        }
    }

    /// Takes the steps of the next commands that are due before the command `now` is executed.
    #[inline]
    pub(crate) fn look_ahead(&mut self, Seq(now): Seq) {
        if self.lookahead.announced > now {
            self.read_index(now + INDEX_STEP);
            self.ledger.look_ahead(&self.accounts.opened, now);
            self.read_cl_ord_id(now + CL_ORD_ID_STEP);
            self.read_order(now + ORDER_STEP);
        }
    }

    /// Finds the probable ClOrdID of the order to change, and the ladders and the holding of the order to enter.
    #[inline]
    fn read_index(&mut self, seq: u64) {
        let Some(upcoming) = self.lookahead.get(seq) else { return };
        if let Some(hash) = upcoming.orig_hash {
            upcoming.cl_ord_id = self.cl_ord_ids.prefetch_probable(hash);
        }
        if upcoming.enters
            && let Some(instrument) = self.instruments.get(upcoming.instrument)
        {
            let market = &instrument.market;
            self.orders.prefetch_ladder(market.book(upcoming.side));
            self.orders.prefetch_ladder(market.book(upcoming.side.opposite()));
            if upcoming.account != AccountId(0) {
                upcoming.holding =
                    self.accounts.prefetch_probable_holding(upcoming.account, upcoming.instrument);
                self.accounts.prefetch_cash(upcoming.account, market.currency);
            }
        }
    }

    /// Finds the order to change, and the page of the level to enter.
    #[inline]
    fn read_cl_ord_id(&mut self, seq: u64) {
        let Some(upcoming) = self.lookahead.get(seq) else { return };
        if let Some(slot) = self.cl_ord_ids.open_slot(upcoming.cl_ord_id) {
            upcoming.slot = slot;
            self.orders.prefetch(slot);
        }
        if upcoming.enters
            && let Some(instrument) = self.instruments.get(upcoming.instrument)
        {
            let market = &instrument.market;
            self.orders.prefetch_page(market.book(upcoming.side), market.key(upcoming.price));
        }
    }

    /// Finds what changes with an order that leaves the book: its level, its neighbours there and in its session's list, its holding.
    #[inline]
    fn read_order(&mut self, seq: u64) {
        let Some(&mut Upcoming { slot, .. }) = self.lookahead.get(seq) else { return };
        let Some(order) = self.orders.get(slot) else { return };
        self.orders.prefetch_neighbours(slot);
        order.session_links.prefetch_neighbours(&self.orders);
        if order.holding != HoldingId::NONE {
            self.accounts.prefetch_holding(order.holding);
        }
    }
}

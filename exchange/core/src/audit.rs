//! Checks of the invariants: on the whole state, or after each command in debug builds.

use crate::accounts::{Accounts, Holding, HoldingId};
use crate::exchange::Exchange;
use crate::expiry::Timer;
use crate::instruments::MatchingTerms;
use crate::ledger::audit_ledger;
use crate::machine::Sequenced;
use crate::orders::Order;
use book::{Disorder, LadderId, Slot};
use std::collections::{BTreeMap, BTreeSet};
use wire::command::{Phase, Side};
use wire::{AccountId, CurrencyId, InstrumentId, Money, OrderId, Qty, Seq, SessionId};

/// Up to this many open orders, a debug build checks the whole state after every command.
const SMALL_STATE_ORDERS: usize = 48;
/// The same for accounts of the ledger, and for holds.
const SMALL_LEDGER: usize = 64;
/// Up to this many instruments and holdings. With more of them, the whole state is checked after every second command, every third and so
/// on, so that a command costs no more in a large market than in a small one.
const SMALL_MARKET: u64 = 256;

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// The ladders of the order store are inconsistent.
    #[error("the order store is inconsistent: {0}")]
    Shelf(#[from] Disorder),
    /// The best bid is not below the best offer in continuous trading.
    #[error("the book of instrument {instrument} is crossed")]
    Crossed {
        /// Its number.
        instrument: InstrumentId,
    },
    /// An order is on another ladder than it should be, or shows another quantity.
    #[error("order {order} is on the wrong ladder, or shows a wrong quantity")]
    Order {
        /// Its number.
        order: OrderId,
    },
    /// An open order is on no ladder, or on two.
    #[error("{open} orders are open, {standing} are on ladders")]
    Standing {
        /// In the order store.
        open: usize,
        /// On ladders; the count stops at one more than are open.
        standing: usize,
    },
    /// The list of a session's open orders is wrong.
    #[error("session {session} has {found} open orders, its list has {listed}, or others")]
    Listed {
        /// The owner.
        session: SessionId,
        /// Orders in its list.
        listed: usize,
        /// In the order store.
        found: usize,
    },
    /// Open orders and their ClOrdIDs do not match.
    #[error("{open} orders are open, {named} are found by their ClOrdID")]
    Lost {
        /// In the order store.
        open: usize,
        /// With a ClOrdID that refers to them.
        named: usize,
    },
    /// Too few ClOrdIDs are left to cancel all open orders.
    #[error("{open} orders are open, but only {room} ClOrdIDs are left to cancel them")]
    NamesShort {
        /// ClOrdIDs that are left.
        room: usize,
        /// Open orders.
        open: usize,
    },
    /// ClOrdIDs are not found, forgotten ones are, or the orders of participants are miscounted.
    #[error("the indexes of ClOrdIDs and open orders are inconsistent")]
    Indexes,
    /// An order with an expiry is not in the heap, or one without is.
    #[error("order {order} has no expiry timer, or a wrong one")]
    Timer {
        /// Its number.
        order: OrderId,
    },
    /// The sums of an account's open orders are wrong.
    #[error("account {account} keeps {kept:?} in instrument {instrument}, its open orders give {found:?}")]
    Holding {
        /// The owner.
        account: AccountId,
        /// The instrument.
        instrument: InstrumentId,
        /// The kept sums.
        kept: Holding,
        /// The sums of its orders.
        found: Holding,
    },
    /// An account withholds another amount than its open orders and holds need.
    #[error(
        "account {account} has {withheld} reserved in currency {currency}, its open orders and holds need {needed}"
    )]
    Withheld {
        /// The owner.
        account: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// The withheld amount.
        withheld: Money,
        /// The amount that its orders and holds need.
        needed: Money,
    },
    /// An open hold is not found by its id, or has no amount.
    #[error("the hold of command {request} is not found by its id, or reserves nothing")]
    Hold {
        /// Its command.
        request: Seq,
    },
    /// An account of the ledger is not found by its name, or counts its holds wrongly.
    #[error("account {account} is not found by its name, or counts other holds than there are")]
    Account {
        /// Its number.
        account: AccountId,
    },
    /// A count that the ledger keeps is wrong.
    #[error("the ledger keeps a wrong count: {what}")]
    Ledger {
        /// The count.
        what: &'static str,
    },
    /// Money was created or lost.
    #[error("{found} of currency {currency} are in the exchange, {moved} were deposited")]
    Money {
        /// The currency.
        currency: CurrencyId,
        /// The sum of all balances and fees.
        found: Money,
        /// Deposits less withdrawals.
        moved: Money,
    },
    /// Shares were created or lost.
    #[error("{found} shares of instrument {instrument} are in the exchange, {moved} were deposited")]
    Shares {
        /// The instrument.
        instrument: InstrumentId,
        /// The sum of all positions.
        found: i128,
        /// Deposits less withdrawals.
        moved: i128,
    },
}

/// What a debug build checks after every command: the whole state if it is small, otherwise that the book of the command's
/// instrument is not crossed. (Every build checks that no order comes to rest where it would cross.)
pub(crate) fn after_command(exchange: &Exchange, input: &Sequenced<'_>) {
    if !cfg!(debug_assertions) {
        return;
    }
    let touched = match input.command {
        wire::Command::NewOrder(asked) => { asked.terms }.instrument,
        wire::Command::ReplaceOrder(asked) => { asked.terms }.instrument,
        _ => InstrumentId::ALL,
    };
    if let Some(instrument) = exchange.instruments.get(touched) {
        assert!(
            instrument.market.phase != Phase::Continuous || is_uncrossed(exchange, touched),
            "the book of instrument {touched} is crossed after command {}",
            input.at.seq
        );
    }
    if exchange.orders.len() <= SMALL_STATE_ORDERS
        && exchange.accounts.opened.len() <= SMALL_LEDGER
        && exchange.ledger.holds.len() <= SMALL_LEDGER
        && input.at.seq.0.is_multiple_of(1 + market_size(exchange) / SMALL_MARKET)
        && let Err(violation) = audit_orders(exchange)
    {
        panic!("after command {}: {violation}", input.at.seq);
    }
}

/// What [`audit_orders`] looks at although no order is open.
fn market_size(exchange: &Exchange) -> u64 {
    (exchange.instruments.used() + exchange.accounts.holdings_len()) as u64
}

fn is_uncrossed(exchange: &Exchange, id: InstrumentId) -> bool {
    let Some(instrument) = exchange.instruments.get(id) else { return true };
    let best = |side| exchange.orders.best_key(instrument.market.book(side));
    match (best(Side::Buy), best(Side::Sell)) {
        (Some(bid), Some(offer)) => bid < offer,
        _ => true,
    }
}

/// Checks everything, in time proportional to state and capacity.
pub(crate) fn audit_state(exchange: &Exchange) -> Result<(), Violation> {
    exchange.orders.audit()?;
    audit_cl_ord_ids(exchange)?;
    audit_session_orders(exchange)?;
    let parties = exchange.trades.iter().flat_map(|trade| [trade.buyer.echo, trade.seller.echo]);
    if !exchange.echoes.has_users(exchange.orders.slots().map(|(_, order)| order.echo).chain(parties))
        || !exchange.orders.has_consistent_rare_terms()
    {
        return Err(Violation::Indexes);
    }
    audit_orders(exchange)
}

/// Each session's list holds exactly its open orders.
fn audit_session_orders(exchange: &Exchange) -> Result<(), Violation> {
    let mut open: BTreeMap<SessionId, BTreeSet<Slot>> = BTreeMap::new();
    exchange.orders.slots().for_each(|(slot, order)| {
        open.entry(order.session).or_default().insert(slot);
    });
    let keys = exchange.sessions.keys.iter().map(|(key, _)| key);
    for session in (0..exchange.limits.sessions).map(SessionId).chain(keys) {
        let found = open.remove(&session).unwrap_or_default();
        let count = exchange.session_orders.count(session) as usize;
        // The list may be circular.
        let listed: Vec<Slot> =
            exchange.session_orders.of(session, &exchange.orders).take(count + 1).collect();
        if listed.len() != count || count != found.len() || !listed.iter().all(|slot| found.contains(slot)) {
            return Err(Violation::Listed { session, listed: listed.len(), found: found.len() });
        }
    }
    Ok(())
}

/// Checks everything that takes time in proportion to open orders and holdings only.
fn audit_orders(exchange: &Exchange) -> Result<(), Violation> {
    for instrument in exchange.instruments.iter() {
        let id = instrument.market.id;
        if instrument.market.phase == Phase::Continuous && !is_uncrossed(exchange, id) {
            return Err(Violation::Crossed { instrument: id });
        }
    }
    audit_ladders(exchange)?;
    audit_expiries(exchange)?;
    audit_holdings(exchange)?;
    audit_ledger(exchange)?;
    audit_totals(exchange)
}

/// Every open order is on its ladder, once. The check goes queue by queue, so that long queues cost no more than many short ones.
fn audit_ladders(exchange: &Exchange) -> Result<(), Violation> {
    let (orders, open) = (&exchange.orders, exchange.orders.len());
    let mut standing = 0;
    for instrument in exchange.instruments.iter() {
        for ladder in instrument.market.ladders() {
            for level in orders.levels(ladder) {
                for slot in orders.queue(level) {
                    standing += 1;
                    if standing > open {
                        return Err(Violation::Standing { open, standing });
                    }
                    audit_order(exchange, slot, &instrument.market, ladder, level.key())?;
                }
            }
        }
    }
    // An order has one successor and one ladder, so none was counted twice.
    if standing == open { Ok(()) } else { Err(Violation::Standing { open, standing }) }
}

/// The order belongs on this ladder and level, and the store agrees with it on the quantities.
fn audit_order(
    exchange: &Exchange,
    slot: Slot,
    market: &MatchingTerms,
    ladder: LadderId,
    key: i64,
) -> Result<(), Violation> {
    let (orders, order) = (&exchange.orders, &exchange.orders.order(slot));
    let terms = order.terms();
    let in_place = order.instrument() == market.id
        && exchange.place(order, market) == (ladder, key)
        && orders.is_on_ladder(slot)
        && orders.key(slot) == key;
    let consistent = orders.leaves(slot) == order.leaves()
        && order.leaves().0 + order.view.cum.0 == { terms.qty }.0
        && order.leaves() > Qty(0)
        && orders.shown(slot) <= order.display_qty()
        && orders.shown(slot) > Qty(0)
        && orders.tag(slot) == order.participant.0;
    if in_place && consistent { Ok(()) } else { Err(Violation::Order { order: order.id() }) }
}

fn audit_cl_ord_ids(exchange: &Exchange) -> Result<(), Violation> {
    let (names, orders, open) = (&exchange.cl_ord_ids, &exchange.orders, exchange.orders.len());
    let named = names.iter_open().filter(|(name, slot)| orders.record(*slot).cl_ord_id_ref == *name).count();
    if named != open || names.iter_open().count() != open {
        return Err(Violation::Lost { open, named });
    }
    if !names.is_consistent() || !exchange.session_orders.is_consistent(orders) {
        return Err(Violation::Indexes);
    }
    if exchange.rules.forgets_old_ids() {
        // The oldest are forgotten, except those of open orders.
        let room = exchange.limits.names as usize / 2;
        return if room < open { Err(Violation::NamesShort { room, open }) } else { Ok(()) };
    }
    let room = names.remaining();
    if room < open { Err(Violation::NamesShort { room, open }) } else { Ok(()) }
}

fn audit_expiries(exchange: &Exchange) -> Result<(), Violation> {
    let mut timed = 0;
    for (timer, expiry) in exchange.expiries.iter() {
        let order = exchange.orders.order(expiry.slot);
        let agrees = (order.timer, order.id(), order.terms().expire) == (timer, expiry.order, expiry.at);
        if !agrees {
            return Err(Violation::Timer { order: expiry.order });
        }
        timed += 1;
    }
    let expires = |order: &Order| { order.terms().expire } != wire::Nanos(0);
    let without = |order: &Order| expires(order) && order.timer == Timer::NONE;
    match exchange.orders.slots().find(|(_, order)| without(order)) {
        Some((_, order)) => Err(Violation::Timer { order: order.id() }),
        None => {
            let expiring = exchange.orders.slots().filter(|(_, order)| expires(order)).count();
            assert!(expiring == timed, "every timer has been found at its own order");
            Ok(())
        }
    }
}

/// The sums that accounts keep of their open orders are right, and they withhold what these need.
fn audit_holdings(exchange: &Exchange) -> Result<(), Violation> {
    let accounts = &exchange.accounts;
    let mut open: BTreeMap<u32, Holding> = BTreeMap::new();
    let mut needs: BTreeMap<(AccountId, CurrencyId), i128> = BTreeMap::new();
    for (_, order) in exchange.orders.slots() {
        let market = exchange.instruments.get(order.instrument()).expect("seen above").market;
        if order.holding == HoldingId::NONE {
            continue;
        }
        let kept = open.entry(order.holding.number()).or_default();
        kept.open_orders += 1;
        match order.side() {
            Side::Buy => kept.open_buys.0 += order.leaves().0,
            Side::Sell => kept.open_sells.0 += order.leaves().0,
        }
        if let Some((currency, amount)) = order.exposure().withheld(&market, order.leaves()) {
            *needs.entry((order.view.account, currency)).or_default() += amount;
        }
    }
    for (id, account, instrument, kept) in accounts.holdings() {
        let found = open.get(&id.number()).copied().unwrap_or_default();
        let found = Holding { position: kept.position, day_volume: kept.day_volume, ..found };
        if found != *kept {
            return Err(Violation::Holding { account, instrument, kept: *kept, found });
        }
    }
    for hold in exchange.ledger.holds.iter() {
        *needs.entry((hold.debit, hold.currency)).or_default() += hold.amount.0;
    }
    for (account, currency, cash) in exchange.all_balances() {
        let needed = Money(needs.get(&(account, currency)).copied().unwrap_or_default());
        if cash.withheld != needed {
            return Err(Violation::Withheld { account, currency, withheld: cash.withheld, needed });
        }
    }
    Ok(())
}

/// Money and shares were neither created nor lost: every currency sums to zero, with the house accounts `bank` and `fees`.
fn audit_totals(exchange: &Exchange) -> Result<(), Violation> {
    let accounts: &Accounts = &exchange.accounts;
    let mut found: BTreeMap<CurrencyId, i128> = BTreeMap::new();
    for (_, currency, cash) in exchange.all_balances() {
        *found.entry(currency).or_default() += cash.available.0 + cash.withheld.0;
    }
    for (currency, defined) in accounts.currencies() {
        let found = Money(found.get(&currency).copied().unwrap_or_default() + defined.collected.0);
        if found != defined.moved {
            return Err(Violation::Money { currency, found, moved: defined.moved });
        }
    }
    let mut held: BTreeMap<InstrumentId, i128> = BTreeMap::new();
    for (_, _, instrument, holding) in accounts.holdings() {
        *held.entry(instrument).or_default() += holding.position;
    }
    for instrument in exchange.instruments.iter() {
        let id = instrument.market.id;
        let (found, moved) = (held.get(&id).copied().unwrap_or_default(), accounts.shares(id));
        if found != moved {
            return Err(Violation::Shares { instrument: id, found, moved });
        }
    }
    Ok(())
}

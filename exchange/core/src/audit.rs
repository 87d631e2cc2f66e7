//! Checks of the invariants: on the whole state, or after each command in debug builds.

use crate::contracts::audit::audit_contracts;
use crate::exchange::Exchange;
use crate::instruments::MatchingTerms;
use crate::orders::Order;
use crate::sequenced::Sequenced;
use book::{Disorder, LadderId, Slot};
use collections::Timer;
use exchange_messages::contracts::ContractState;
use exchange_messages::terms::{Phase, Side};
use exchange_messages::{AccountId, CurrencyId, ExchangeRules, InstrumentId, OrderId, Qty};
use ledger::{Accounts, Holding, HoldingId};
use std::collections::{BTreeMap, BTreeSet};
use wire::SessionId;

/// Up to this many open orders, a debug build checks the whole state after every command.
const SMALL_STATE_ORDERS: usize = 48;
/// A debug build audits after each command only up to this many holds, and twice as many account slots.
const SMALL_LEDGER: u32 = 64;
/// Below this many instruments plus holdings, a debug build audits after every command. Larger markets are
/// audited after every second command, every third and so on, which keeps the average cost per command
/// bounded.
const SMALL_MARKET: u64 = 256;

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// The order store's ladders (its sorted collections of price levels) are inconsistent.
    #[error("the order store is inconsistent: {0}")]
    Shelf(#[from] Disorder),
    /// The best bid is not below the best offer in continuous trading.
    #[error("the book of instrument {instrument} is crossed")]
    Crossed {
        /// The instrument whose book is crossed.
        instrument: InstrumentId,
    },
    /// An order is on the wrong ladder or displays the wrong quantity.
    #[error("order {order} is on the wrong ladder, or shows a wrong quantity")]
    Order {
        /// The id of the order.
        order: OrderId,
    },
    /// An open order is on no ladder, or on two.
    #[error("{open} orders are open, {standing} are on ladders")]
    Standing {
        /// The number of orders in the order store.
        open: usize,
        /// The number of orders on ladders. Counting stops at `open + 1`.
        standing: usize,
    },
    /// The list of a session's open orders is wrong.
    #[error("session {session} has {found} open orders, its list has {listed}, or others")]
    Listed {
        /// The session that owns the list.
        session: SessionId,
        /// The number of orders in the session's list.
        listed: usize,
        /// The number of the session's orders in the order store.
        found: usize,
    },
    /// Open orders and their ClOrdIDs do not match.
    #[error("{open} orders are open, {named} are found by their ClOrdID")]
    Lost {
        /// The number of orders in the order store.
        open: usize,
        /// The number of open orders that a ClOrdID refers to.
        named: usize,
    },
    /// Too few ClOrdID slots are left to cancel all open orders.
    #[error("{open} orders are open, but only {room} ClOrdIDs are left to cancel them")]
    NamesShort {
        /// The number of ClOrdID slots left.
        room: usize,
        /// Open orders.
        open: usize,
    },
    /// An index is inconsistent: a stored ClOrdID cannot be found, an evicted one can, or a participant's
    /// order count is wrong.
    #[error("the indexes of ClOrdIDs and open orders are inconsistent")]
    Indexes,
    /// The heap of expiry timers disagrees with an order: the order expires but has no timer, or its timer
    /// does not match it.
    #[error("order {order} has no expiry timer, or a wrong one")]
    Timer {
        /// The id of the order.
        order: OrderId,
    },
    /// A holding's open-order totals do not match the account's open orders.
    #[error("account {account} keeps {kept:?} in instrument {instrument}, its open orders give {found:?}")]
    Holding {
        /// The account that has the holding.
        account: AccountId,
        /// The instrument.
        instrument: InstrumentId,
        /// The stored totals.
        kept: Holding,
        /// The totals recomputed from the open orders.
        found: Holding,
    },
    /// The ledger is inconsistent, in itself or with the open orders.
    #[error(transparent)]
    Ledger(#[from] ledger::Violation),
    /// A figure about contracts is wrong.
    #[error("the exchange keeps a wrong figure: {what}")]
    Contracts {
        /// Which figure is wrong.
        what: &'static str,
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

/// Runs after every command in debug builds. Checks that the book of the command's instrument is not crossed,
/// and audits the whole state if it is small. All builds also assert that no order rests at a crossing price.
pub(crate) fn after_command(exchange: &Exchange, input: &Sequenced<'_>) {
    if !cfg!(debug_assertions) {
        return;
    }
    let touched = match input.command {
        exchange_messages::Command::NewOrder(asked) => { asked.terms }.instrument,
        exchange_messages::Command::ReplaceOrder(asked) => { asked.terms }.instrument,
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
        && exchange.ledger.used_account_slots() <= 2 * SMALL_LEDGER
        && exchange.ledger.open_holds() <= SMALL_LEDGER
        && input.at.seq.0.is_multiple_of(1 + market_size(exchange) / SMALL_MARKET)
        && let Err(violation) = audit_orders(exchange)
    {
        panic!("after command {}: {violation}", input.at.seq);
    }
}

/// The number of instruments and holdings, which [`audit_orders`] scans even if no order is open.
fn market_size(exchange: &Exchange) -> u64 {
    (exchange.instruments.used() + exchange.ledger.accounts.holdings_len()) as u64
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
        || !exchange.is_stop_index_consistent()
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
        // Bound the traversal, because a corrupt list could contain a cycle.
        let listed: Vec<Slot> =
            exchange.session_orders.of(session, &exchange.orders).take(count + 1).collect();
        if listed.len() != count || count != found.len() || !listed.iter().all(|slot| found.contains(slot)) {
            return Err(Violation::Listed { session, listed: listed.len(), found: found.len() });
        }
    }
    Ok(())
}

/// Runs the checks whose cost depends on the number of open orders and holdings, not on capacity.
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

    audit_contracts(exchange)?;
    audit_shares(exchange)
}

/// Checks that every open order is on the right ladder exactly once. Each queue is walked only once, so long
/// queues cost no more than many short ones.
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
    // Equal counts prove that the walk visited every open order. It cannot have counted one twice, because
    // each order belongs to one ladder and links to one next order in its queue.
    if standing == open { Ok(()) } else { Err(Violation::Standing { open, standing }) }
}

/// Checks that the order belongs on this ladder and level, and that its quantities match those in the order
/// store.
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
        // Eviction can free every ClOrdID except the current ones of open orders, which may fill at most half
        // the table.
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

/// Checks each holding's open-order totals, and that each account reserves exactly what its orders and holds
/// need.
fn audit_holdings(exchange: &Exchange) -> Result<(), Violation> {
    let accounts = &exchange.ledger.accounts;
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
        } else if market.id.is_contract() {
            let amount = accounts.contracts().reservation(&market, order.exposure(), order.leaves());
            *needs.entry((order.view.account, market.currency)).or_default() += amount;
        }
    }
    for (id, account, instrument, kept) in accounts.holdings() {
        let found = open.get(&id.number()).copied().unwrap_or_default();
        let found = Holding { position: kept.position, day_volume: kept.day_volume, ..found };
        if found != *kept {
            return Err(Violation::Holding { account, instrument, kept: *kept, found });
        }
    }
    let currency = |id| exchange.instruments.get(id).map(|found| found.market.currency).unwrap_or_default();
    exchange.ledger.audit(needs, currency)?;
    Ok(())
}

/// Checks that shares were neither created nor lost.
fn audit_shares(exchange: &Exchange) -> Result<(), Violation> {
    let accounts: &Accounts = &exchange.ledger.accounts;
    let mut held: BTreeMap<InstrumentId, i128> = BTreeMap::new();
    for (_, _, instrument, holding) in accounts.holdings() {
        *held.entry(instrument).or_default() += holding.position;
    }
    for instrument in exchange.instruments.iter() {
        let id = instrument.market.id;
        let (found, moved) = (held.get(&id).copied().unwrap_or_default(), accounts.shares(id));
        // A settlement closes long and short positions one by one.
        let is_settling = accounts.contracts().get(id).is_some_and(|it| it.state == ContractState::Settling);
        if found != moved && !is_settling {
            return Err(Violation::Shares { instrument: id, found, moved });
        }
    }
    Ok(())
}

//! Restores the state.

use super::{
    ClOrdIdRecord, ClOrdIdStateRecord, ClosedOrderRecord, DayRecord, DeliveryRecord, DisconnectRecord,
    DropCopyRecord, EvictedRecord, ExecutionRecord, Head, InstrumentRecord, LadderRecord, LostIdRecord,
    MAGIC, MovedSessionRecord, OLDEST_SNAPSHOT_VERSION, OrderRecord, SNAPSHOT_VERSION, SessionNumbersRecord,
    SessionRecord, SnapshotError, TradeRecord, UseRecord,
};
use crate::exchange::{Exchange, Scratch};
use crate::limits::Limits;
use crate::orders::cl_ord_ids::{ClOrdIdRef, ClOrdIdState, ClosedOrder, Evicted, FilledAmount};
use crate::orders::echoes::EchoId;
use crate::orders::trades::Trade;
use crate::orders::{LadderKind, Order, SessionLinks};
use crate::sessions::disconnects::CancelOnDisconnectState;
use crate::sessions::{DeliveryState, MovedSession, Owner, Session};
use book::Slot;
use collections::Timer;
use collections::sections::{Flag, SectionError, read_record, read_section};
use exchange_messages::event::OrderStatus;
use exchange_messages::{ExchangeRules, OrderId, Qty};
use hashbrown::HashMap;
use ledger::{HoldingId, Section};
use rustc_hash::FxBuildHasher;
use std::io::Read;
use wire::{Nanos, Seq};

impl Exchange {
    /// Restores the state from a snapshot. `self` must be a new exchange, and supplies the preallocated memory.
    /// Fails if the snapshot is invalid, or predates rules version 4 and was taken with other limits.
    pub fn restore(self, from: &mut dyn Read) -> Result<Self, SnapshotError> {
        let head: Head = read_record(from, "head")?;
        if head.magic != MAGIC {
            return Err(SnapshotError::Foreign);
        }
        if !(OLDEST_SNAPSHOT_VERSION..=SNAPSHOT_VERSION).contains(&{ head.version }) {
            return Err(SnapshotError::Version { found: head.version });
        }
        let mut exchange = self;
        if let Some((name, taken, granted)) = { head.limits }.first_difference(&exchange.limits.deciding()) {
            if !{ head.rules }.limits_are_in_the_log() {
                return Err(SnapshotError::OtherLimits { name, taken, granted });
            }
            // The snapshot's limits came from the log, so they override the configuration. Keep only this
            // engine's preallocation sizes.
            let Limits { levels, events_reserved, .. } = exchange.limits;
            drop(exchange);
            let limits = Limits { levels, events_reserved, ..head.limits };
            exchange = Self::new(limits).map_err(|_| SnapshotError::Record { section: "head" })?;
        }
        assert!(
            exchange.orders.is_empty() && exchange.cl_ord_ids.len() == 0,
            "only a new exchange can restore a snapshot"
        );
        exchange.epoch = head.epoch;
        exchange.set_rules(head.rules);
        exchange.cl_ord_ids.seed(head.seed);
        exchange.ledger.set_seed(head.seed);
        exchange.trades.last = head.last_trade;
        exchange.trades.before_today = head.before_today;
        exchange.ledger.read(Section::Accounts, from)?;
        exchange.restore_instruments(from)?;
        exchange.restore_sessions(from)?;
        if head.version >= 11 {
            exchange.read_keys(from)?;
        }
        exchange.restore_orders(from)?;
        exchange.restore_trades(from)?;
        if head.version >= 2 {
            read_section(from, "told", |record: DeliveryRecord| {
                let DeliveryRecord { session, report, marked, numbered, doubtful, orphaned_below } = record;
                let delivery = DeliveryState { report, marked, numbered, doubtful, orphaned_below };
                exchange.sessions.restore_delivery(session, delivery)
            })?;
        }
        if head.version >= 3 {
            exchange.ledger.read(Section::Permissions, from)?;
        }
        if head.version >= 4 {
            read_section(from, "departures", |DisconnectRecord { session, rule, due }| {
                let due = (due != Nanos(0)).then_some(due);
                exchange.disconnects.restore(session, CancelOnDisconnectState { rule, due })
            })?;
        }
        if head.version >= 5 {
            read_section(from, "copies", |DropCopyRecord { session, scope, subject }| {
                let of = exchange.drop_copy_source(scope, subject).ok()?;
                exchange.sessions.get(session)?;
                exchange.sessions.copies.subscribe(of, session).ok()
            })?;
        }
        if head.version >= 6 {
            read_section(
                from,
                "done",
                |ClosedOrderRecord { cl_ord_id, instrument, side, cum, notional }| {
                    exchange.cl_ord_ids.restore_closed(
                        cl_ord_id,
                        instrument,
                        side,
                        FilledAmount { cum, notional },
                    )
                },
            )?;
        }
        if head.version >= 7 {
            exchange.restore_rules_2(from)?;
        }
        if head.version >= 8 {
            exchange.read_evicted(from)?;
            exchange.ledger.read(Section::Transfers, from)?;
        }
        if head.version >= 9 {
            read_section(from, "moved sessions", |MovedSessionRecord { session, by, at }| {
                exchange.sessions.get(session)?;
                exchange.sessions.moved.insert(session, MovedSession { by, at });
                Some(())
            })?;
            exchange.ledger.read(Section::SentMoney, from)?;
        }
        if head.version >= 10 {
            exchange.ledger.read(Section::MovedAccounts, from)?;
        }
        if head.version >= 11 {
            exchange.read_rules_6(from)?;
            exchange.ledger.read(Section::Settings, from)?;
            exchange.read_markets(from)?;
        }
        if head.version >= 12 {
            exchange.read_rules_7(from)?;
        }
        if head.version >= 13 {
            exchange.read_rules_9(from)?;
        }
        if head.version >= 14 {
            exchange.read_rules_10(from)?;
            exchange.read_contracts(from)?;
        }
        if head.version >= 15 {
            exchange.read_rules_11(from)?;
        }
        exchange.ledger.finish_restoring();
        exchange.scratch = Scratch::default();
        exchange.audit()?;
        Ok(exchange)
    }

    fn restore_rules_2(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "day", |DayRecord { began }| {
            self.day_began = began;
            Some(())
        })?;
        read_section(from, "named sessions", |SessionNumbersRecord { session, numbers_began, comp_id }| {
            let known = *self.sessions.get(session)?;
            self.sessions.restore(session, Session { numbers_began, comp_id, ..known })
        })?;
        read_section(from, "executions", |ExecutionRecord { trade, buyer, seller, told_by }| {
            self.trades.restore_executions(trade, [buyer, seller], told_by)
        })
    }

    fn read_evicted(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "forgotten names", |EvictedRecord { up_to, any }| {
            self.cl_ord_ids.evicted = Evicted { up_to, any: any == Flag::Yes };
            Some(())
        })?;
        let mut number = 0;
        read_section(from, "uses of names", |UseRecord { used_at }| {
            number += 1;
            self.cl_ord_ids.restore_use(number - 1, used_at)
        })?;
        if number != self.cl_ord_ids.len() {
            return Err(SectionError::Record { section: "uses of names" });
        }
        let mut lost: Vec<OrderId> = Vec::new();
        read_section(from, "orders that have lost names", |LostIdRecord { order }| {
            lost.push(order);
            Some(())
        })?;
        lost.sort_unstable();
        let slots = self.orders.slots().filter(|(_, order)| lost.binary_search(&order.id()).is_ok());
        let slots: Vec<Slot> = slots.map(|(slot, _)| slot).collect();
        if slots.len() != lost.len() {
            return Err(SectionError::Record { section: "orders that have lost names" });
        }
        for slot in slots {
            self.session_orders.lose_cl_ord_id(slot, &mut self.orders);
        }
        Ok(())
    }

    fn restore_instruments(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "instruments", |InstrumentRecord { terms, last, reference, shares }| {
            self.add_instrument(&terms)?;
            let found = self.instruments.get_mut(terms.instrument)?;
            (found.last, found.reference) = (last, reference);
            if !found.market.id.is_contract() {
                self.ledger.accounts.restore_shares(found.market.id, shares);
            }
            Some(())
        })?;
        self.ledger.read(Section::Holdings, from)
    }

    fn restore_sessions(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "sessions", |record: SessionRecord| {
            let owner = Owner { gateway: record.gateway, incarnation: record.incarnation };
            self.sessions.restore(
                record.session,
                Session {
                    owner: (record.owned == Flag::Yes).then_some(owner),
                    next_client_seq: record.next_client_seq,
                    last_report: record.last_report,
                    participant: record.participant,
                    ..Session::default()
                },
            )
        })
    }

    /// Restores the orders in the order written, which preserves their time priority. The ClOrdIDs are
    /// restored afterwards, because they refer to the orders.
    fn restore_orders(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        let mut slots: HashMap<OrderId, Slot, FxBuildHasher> = HashMap::default();
        read_section(from, "orders", |record: OrderRecord| {
            let OrderRecord { view, limit, session, participant, holding, shown, .. } = record;
            let known =
                self.instruments.get(view.terms.instrument).is_some() && self.sessions.can_own(session);
            let open = Qty(1) <= shown && shown <= { view.leaves } && !self.orders.is_full();
            if !known || !open || slots.contains_key(&{ view.order }) {
                return None;
            }
            let ladder = match record.ladder {
                LadderRecord::Book => LadderKind::Book,
                LadderRecord::Stop => LadderKind::Stop,
                LadderRecord::AtClose => LadderKind::AtClose,
            };
            let holding = HoldingId::from_number(holding);
            let (cl_ord_id_ref, timer, session_links) = (ClOrdIdRef::NONE, Timer::NONE, SessionLinks::NONE);
            let order = Order {
                view,
                limit,
                funded_at: limit,
                fees: self.instruments.existing(view.terms.instrument).market.fees,
                echo: EchoId::NONE,
                session,
                participant,
                cl_ord_id_ref,
                holding,
                timer,
                session_links,
                ladder,
                lost_cl_ord_id: false,
            };
            let market = self.instruments.existing(order.instrument()).market;
            let slot = self.insert_order(&order, &market);
            self.orders.show(slot, shown);
            slots.insert(view.order, slot);
            Some(())
        })?;
        let closed = |status| ClOrdIdState::Closed(ClosedOrder::with_status(status));
        read_section(from, "names", |ClOrdIdRecord { order, session, cl_ord_id, state }| {
            if self.cl_ord_ids.remaining() == 0 {
                return None;
            }
            let key = self.cl_ord_ids.key(session, cl_ord_id);
            let state = match state {
                ClOrdIdStateRecord::Redirect => ClOrdIdState::Redirect(ClOrdIdRef::NONE),
                ClOrdIdStateRecord::Open => ClOrdIdState::Open(*slots.get(&order)?),
                ClOrdIdStateRecord::Filled => closed(OrderStatus::Filled),
                ClOrdIdStateRecord::Cancelled => closed(OrderStatus::Cancelled),
                ClOrdIdStateRecord::Expired => closed(OrderStatus::Expired),
            };
            let id = self.cl_ord_ids.insert(&key, order, state, Seq(0));
            if let ClOrdIdState::Open(slot) = state {
                self.orders.record_mut(slot).cl_ord_id_ref = id;
            }
            Some(())
        })?;
        // Link each superseded or cancel-request ClOrdID to its order's last ClOrdID. A missing target is an
        // error only before rules version 3. Since then, a closed order's last ClOrdID may have been evicted
        // before the others.
        if self.cl_ord_ids.link_redirects() || self.rules.forgets_old_ids() {
            Ok(())
        } else {
            Err(SectionError::Record { section: "names" })
        }
    }

    fn restore_trades(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "trades", |record: TradeRecord| {
            let TradeRecord { trade, instrument, price, qty, .. } = record;
            let (buyer, seller) = (record.buyer.into(), record.seller.into());
            let busted = record.busted == Flag::Yes;
            self.trades.restore(Trade { trade, instrument, busted, price, qty, buyer, seller })
        })?;
        if self.trades.is_complete() { Ok(()) } else { Err(SectionError::Record { section: "trades" }) }
    }
}

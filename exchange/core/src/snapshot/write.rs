//! Encodes the state.

use super::{
    ClOrdIdRecord, ClOrdIdStateRecord, ClosedOrderRecord, DayRecord, DeliveryRecord, DisconnectRecord,
    DropCopyRecord, EvictedRecord, ExecutionRecord, Head, InstrumentRecord, LadderRecord, LostIdRecord,
    MAGIC, MovedSessionRecord, OrderRecord, SNAPSHOT_VERSION, SessionNumbersRecord, SessionRecord,
    TradeRecord, UseRecord,
};
use crate::exchange::Exchange;
use crate::orders::LadderKind;
use crate::orders::cl_ord_ids::{ClOrdIdState, ClosedOrder, Evicted, FilledAmount, UsedClOrdId};
use crate::sessions::disconnects::CancelOnDisconnectState;
use crate::sessions::{DeliveryState, MovedSession, Owner, Session};
use book::Slot;
use collections::sections::write_section;
use exchange_messages::event::OrderStatus;
use exchange_messages::extension::LastReport;
use exchange_messages::{ExchangeRules, InstrumentId};
use ledger::Section;
use std::io::{self, Write};
use wire::{Digest, Incarnation, Nanos, NodeId, SessionId};
use zerocopy::IntoBytes;

/// The details of a closed order. Returns `None` for other ClOrdIDs, and for orders restored from snapshot
/// version 5 or older, which lacks the details.
fn closed_order(used: &UsedClOrdId) -> Option<(ClosedOrder, FilledAmount)> {
    match used.state {
        ClOrdIdState::Closed(order) if order.instrument != InstrumentId(0) => Some((order, used.filled())),
        _ => None,
    }
}

impl Exchange {
    /// The version in which this state is written: the oldest that can hold all of it.
    #[must_use]
    pub fn snapshot_version(&self) -> u32 {
        if self.rules.has_general_halts() {
            SNAPSHOT_VERSION
        } else if self.rules.rejects_old_orders() {
            14
        } else if self.rules.remembers_mass_cancels() {
            13
        } else if self.rules.has_proposals() {
            12
        } else if self.rules.has_attachments() {
            11
        } else if self.rules.reserves_forwarded_ids() {
            10
        } else if self.rules.limits_are_in_the_log() {
            9
        } else if self.rules.has_ledger() {
            8
        } else if self.rules.corrections_change_the_orders() {
            7
        } else if self.cl_ord_ids.iter().any(|(used, ..)| closed_order(used).is_some()) {
            6
        } else if !self.sessions.copies.is_empty() {
            5
        } else if self.disconnects.iter().any(|state| *state != CancelOnDisconnectState::default()) {
            4
        } else if !self.ledger.accounts.is_unrestricted() {
            3
        } else if self.sessions.iter().any(|session| session.told.is_some()) {
            2
        } else {
            1
        }
    }

    fn write_delivery_states(&self, to: &mut dyn Write) -> io::Result<()> {
        let sessions = (0..).map(SessionId).zip(self.sessions.iter());
        write_section(
            to,
            sessions.filter_map(|(session, found)| {
                found.told.map(|DeliveryState { report, marked, numbered, doubtful, orphaned_below }| {
                    DeliveryRecord { session, report, marked, numbered, doubtful, orphaned_below }
                })
            }),
        )
    }

    fn write_closed_orders(&self, to: &mut dyn Write) -> io::Result<()> {
        let cl_ord_ids = (0..).zip(self.cl_ord_ids.iter());
        write_section(
            to,
            cl_ord_ids.filter_map(|(cl_ord_id, (used, ..))| {
                let (ClosedOrder { side, instrument, .. }, FilledAmount { cum, notional }) =
                    closed_order(used)?;
                Some(ClosedOrderRecord { cl_ord_id, instrument, side, cum, notional })
            }),
        )
    }

    fn write_drop_copies(&self, to: &mut dyn Write) -> io::Result<()> {
        write_section(
            to,
            self.sessions.copies.iter().map(|(of, session)| {
                let (scope, subject) = of.scope();
                DropCopyRecord { session, scope, subject }
            }),
        )
    }

    fn write_disconnects(&self, to: &mut dyn Write) -> io::Result<()> {
        let sessions = (0..).map(SessionId).zip(self.disconnects.iter());
        let changed = sessions.filter(|(_, state)| **state != CancelOnDisconnectState::default());
        write_section(
            to,
            changed.map(|(session, CancelOnDisconnectState { rule, due })| DisconnectRecord {
                session,
                rule: *rule,
                due: due.unwrap_or_default(),
            }),
        )
    }

    /// XXH3-64 of the snapshot: equal states have equal digests.
    #[must_use]
    pub fn digest(&self) -> Digest {
        app::digest_of(|to| self.snapshot(to)).expect("hashing does not fail")
    }

    /// Writes the whole state, in an order that depends on the state alone.
    pub fn snapshot(&self, to: &mut dyn Write) -> io::Result<()> {
        let version = self.snapshot_version();
        let head = Head {
            magic: MAGIC,
            version,
            epoch: self.epoch,
            rules: self.rules,
            limits: self.limits.deciding(),
            seed: self.cl_ord_ids.seed,
            last_trade: self.trades.last,
            before_today: self.trades.before_today,
        };
        to.write_all(head.as_bytes())?;
        self.ledger.write(Section::Accounts, to)?;
        self.write_instruments(to)?;
        self.write_sessions(to)?;
        if version >= 11 {
            self.write_keys(to)?;
        }
        self.write_orders(to)?;
        self.write_trades(to)?;
        if version >= 2 {
            self.write_delivery_states(to)?;
        }
        if version >= 3 {
            self.ledger.write(Section::Permissions, to)?;
        }
        if version >= 4 {
            self.write_disconnects(to)?;
        }
        if version >= 5 {
            self.write_drop_copies(to)?;
        }
        if version >= 6 {
            self.write_closed_orders(to)?;
        }
        if version >= 7 {
            self.write_rules_2(to)?;
        }
        if version >= 8 {
            self.write_evicted(to)?;
            self.ledger.write(Section::Transfers, to)?;
        }
        if version >= 9 {
            self.write_moved_sessions(to)?;
            self.ledger.write(Section::SentMoney, to)?;
        }
        if version >= 10 {
            self.ledger.write(Section::MovedAccounts, to)?;
        }
        if version >= 11 {
            self.write_rules_6(to)?;
            self.ledger.write(Section::Settings, to)?;
            self.write_markets(to)?;
        }
        if version >= 12 {
            self.write_rules_7(to)?;
        }
        if version >= 13 {
            self.write_rules_9(to)?;
        }
        if version >= 14 {
            self.write_rules_10(to)?;
            self.write_contracts(to)?;
        }
        if version >= 15 {
            self.write_rules_11(to)?;
        }
        Ok(())
    }

    fn write_moved_sessions(&self, to: &mut dyn Write) -> io::Result<()> {
        let moved = self.sessions.moved.iter();
        write_section(
            to,
            moved.map(|(session, MovedSession { by, at })| MovedSessionRecord {
                session: *session,
                by: *by,
                at: *at,
            }),
        )
    }

    /// Writes the ClOrdID eviction state: the watermark, when each stored ClOrdID was used, and the open
    /// orders of which an earlier ClOrdID has been evicted.
    fn write_evicted(&self, to: &mut dyn Write) -> io::Result<()> {
        let Evicted { up_to, any } = self.cl_ord_ids.evicted;
        write_section(to, std::iter::once(EvictedRecord { up_to, any: any.into() }))?;
        write_section(to, self.cl_ord_ids.uses().map(|used_at| UseRecord { used_at }))?;
        let orders = self.slots_in_queue_order().map(|slot| self.orders.order(slot));
        let lost = orders.filter(|order| order.lost_cl_ord_id);
        write_section(to, lost.map(|order| LostIdRecord { order: order.id() }))
    }

    fn write_instruments(&self, to: &mut dyn Write) -> io::Result<()> {
        let accounts = &self.ledger.accounts;
        write_section(
            to,
            self.instruments.iter().map(|found| InstrumentRecord {
                terms: found.terms,
                last: found.last,
                reference: found.reference,
                shares: accounts.shares(found.market.id),
            }),
        )?;
        self.ledger.write(Section::Holdings, to)
    }

    fn write_sessions(&self, to: &mut dyn Write) -> io::Result<()> {
        let sessions = (0..).map(SessionId).zip(self.sessions.iter());
        write_section(
            to,
            sessions.filter(|(_, found)| **found != Session::default()).map(|(session, found)| {
                let owner = found.owner.unwrap_or(Owner { gateway: NodeId(0), incarnation: Incarnation(0) });
                SessionRecord {
                    session,
                    owned: found.owner.is_some().into(),
                    gateway: owner.gateway,
                    incarnation: owner.incarnation,
                    next_client_seq: found.next_client_seq,
                    last_report: found.last_report,
                    participant: found.participant,
                }
            }),
        )
    }

    fn write_orders(&self, to: &mut dyn Write) -> io::Result<()> {
        write_section(to, self.slots_in_queue_order().map(|slot| self.order_record(slot)))?;
        write_section(
            to,
            self.cl_ord_ids.iter().map(|(used, session, cl_ord_id)| {
                let state = match used.state {
                    ClOrdIdState::Redirect(_) => ClOrdIdStateRecord::Redirect,
                    ClOrdIdState::Open(_) => ClOrdIdStateRecord::Open,
                    ClOrdIdState::Closed(ClosedOrder { status: OrderStatus::Filled, .. }) => {
                        ClOrdIdStateRecord::Filled
                    }
                    ClOrdIdState::Closed(ClosedOrder { status: OrderStatus::Expired, .. }) => {
                        ClOrdIdStateRecord::Expired
                    }
                    ClOrdIdState::Closed(_) => ClOrdIdStateRecord::Cancelled,
                };
                ClOrdIdRecord { order: used.order, session, cl_ord_id, state }
            }),
        )
    }

    fn write_trades(&self, to: &mut dyn Write) -> io::Result<()> {
        write_section(
            to,
            self.trades.iter().map(|kept| TradeRecord {
                trade: kept.trade,
                instrument: kept.instrument,
                busted: kept.busted.into(),
                price: kept.price,
                qty: kept.qty,
                buyer: (&kept.buyer).into(),
                seller: (&kept.seller).into(),
            }),
        )
    }

    fn write_rules_2(&self, to: &mut dyn Write) -> io::Result<()> {
        write_section(to, std::iter::once(DayRecord { began: self.day_began }))?;
        let sessions = (0..).map(SessionId).zip(self.sessions.iter());
        let named =
            sessions.filter(|(_, found)| !found.comp_id.is_empty() || found.numbers_began != Nanos(0));
        write_section(
            to,
            named.map(|(session, found)| SessionNumbersRecord {
                session,
                numbers_began: found.numbers_began,
                comp_id: found.comp_id,
            }),
        )?;
        let reported = self.trades.iter().filter(|kept| kept.buyer.told_by != LastReport::Unknown);
        write_section(
            to,
            reported.map(|kept| ExecutionRecord {
                trade: kept.trade,
                buyer: kept.buyer.execution,
                seller: kept.seller.execution,
                told_by: kept.buyer.told_by,
            }),
        )
    }

    /// All open orders: by instrument and ladder, in the order of their queues.
    pub(super) fn slots_in_queue_order(&self) -> impl Iterator<Item = Slot> + Clone {
        let ladders = self.instruments.iter().flat_map(|instrument| instrument.market.ladders());
        let levels = ladders.flat_map(|ladder| self.orders.levels(ladder));
        levels.flat_map(|level| self.orders.queue(level)).collect::<Vec<_>>().into_iter()
    }

    fn order_record(&self, slot: Slot) -> OrderRecord {
        let order = self.orders.order(slot);
        OrderRecord {
            view: order.view,
            limit: order.limit,
            session: order.session,
            participant: order.participant,
            holding: order.holding.number(),
            ladder: match order.ladder {
                LadderKind::Book => LadderRecord::Book,
                LadderKind::Stop => LadderRecord::Stop,
                LadderKind::AtClose => LadderRecord::AtClose,
            },
            shown: self.orders.shown(slot),
        }
    }
}

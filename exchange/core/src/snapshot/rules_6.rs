//! Snapshot sections for the state of rules version 6, added in snapshot version 11.

use crate::auctions::calls::RunningCall;
use crate::exchange::Exchange;
use crate::instruments::prices::{DatedPrice, PriceState};
use crate::orders::echoes::{EchoId, Echoes};
use crate::quotes::protection::ProtectionState;
use crate::sessions::keys::Key;
use book::Slot;
use collections::records;
use collections::sections::{Flag, SectionError, read_record, read_section, write_section};
use exchange_messages::auction::PriceControls;
use exchange_messages::keys::{ApiKey, TokenHash};
use exchange_messages::quotes::Protection;
use exchange_messages::terms::{MAX_PRICE, Side};
use exchange_messages::{InstrumentId, OrderId, ParticipantId, Price, TradeId};
use ledger::Section;
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use wire::attachment::MAX_RETURNED_LEN;
use wire::{Attachments, Nanos, SessionId};
use zerocopy::IntoBytes;

records! {
    PricesRecord {
        instrument: InstrumentId,
        controls: PriceControls,
        static_reference: Price,
        set: Price,
        set_after: TradeId,
        settled: Price,
        settled_by: TradeId,
        has_call: Flag,
        call_ends: Nanos,
        extensions: u8,
    }

    FundingRecord {
        order: OrderId,
        funded_at: Price,
    }

    DeadlineRecord {
        session: SessionId,
        holder: SessionId,
        due: Nanos,
        delay: Nanos,
    }

    /// An API key. Keys are written in id order, so the id is implicit.
    KeyRecord {
        participant: ParticipantId,
        state: ApiKey,
    }

    TokenRecord {
        session: SessionId,
        token: TokenHash,
    }

    ProtectionRecord {
        participant: ParticipantId,
        session: SessionId,
        limit: Protection,
        window_began: Nanos,
        fills: u32,
        is_suspended: Flag,
    }

    /// A header, followed by `length` bytes of attachments.
    EchoRecord {
        // The order id or the trade id, depending on the section.
        number: u64,
        side: Side,
        length: u16,
    }
}

fn write_echoes(
    to: &mut dyn Write,
    echoes: &Echoes,
    users: impl Iterator<Item = (u64, Side, EchoId)> + Clone,
) -> io::Result<()> {
    let users = users.filter(|(.., echo)| *echo != EchoId::NONE);
    to.write_all(&(users.clone().count() as u64).to_le_bytes())?;
    for (number, side, echo) in users {
        let bytes = echoes.get(echo).bytes();
        let length = u16::try_from(bytes.len()).expect("at most MAX_RETURNED_LEN");
        to.write_all(EchoRecord { number, side, length }.as_bytes())?;
        to.write_all(bytes)?;
    }
    Ok(())
}

/// Reads a section of attachments. `each` assigns them to their order or trade, and returns `None` if that
/// does not exist.
fn read_echoes(
    from: &mut dyn Read,
    echoes: &mut Echoes,
    mut each: impl FnMut(u64, Side, EchoId) -> Option<()>,
) -> Result<(), SectionError> {
    let section = "attachments";
    let mut buffer = [0; MAX_RETURNED_LEN];
    for _ in 0..read_record::<u64>(from, section)? {
        let EchoRecord { number, side, length } = read_record(from, section)?;
        let bytes = buffer.get_mut(..length.into()).ok_or(SectionError::Record { section })?;
        from.read_exact(bytes)?;
        let kept = Attachments::read(bytes).and_then(|found| each(number, side, echoes.insert(found)));
        kept.ok_or(SectionError::Record { section })?;
    }
    Ok(())
}

impl Exchange {
    /// Writes the API keys and session tokens. These sections precede the orders, because an API key can own
    /// orders.
    pub(super) fn write_keys(&self, to: &mut dyn Write) -> io::Result<()> {
        let keys = &self.sessions.keys;
        write_section(
            to,
            keys.iter().map(|(_, &Key { participant, state, .. })| KeyRecord { participant, state }),
        )?;
        write_section(to, keys.trusted.iter().map(|(&session, &token)| TokenRecord { session, token }))?;
        write_section(to, keys.logon_tokens().map(|(session, token)| TokenRecord { session, token }))
    }

    pub(super) fn read_keys(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "keys", |KeyRecord { participant, state }| {
            self.ledger.accounts.participant(participant)?;
            self.sessions
                .keys
                .add(Key { participant, state, maker: None }, &mut self.session_orders)
                .ok()
                .map(|_| ())
        })?;
        read_section(from, "trusted sessions", |TokenRecord { session, token }| {
            self.sessions.get(session).filter(|_| token != TokenHash::NONE)?;
            self.sessions.keys.trusted.insert(session, token).is_none().then_some(())
        })?;
        read_section(from, "logon tokens", |TokenRecord { session, token }| {
            self.sessions.get(session)?;
            self.sessions.keys.set_logon_token(session, token).then_some(())
        })
    }

    pub(super) fn write_rules_6(&self, to: &mut dyn Write) -> io::Result<()> {
        write_section(
            to,
            self.instruments.iter().map(|found| {
                let PriceState { controls, static_reference, set, settled, call } = found.prices;
                PricesRecord {
                    instrument: found.market.id,
                    controls,
                    static_reference,
                    set: set.price,
                    set_after: set.trade,
                    settled: settled.price,
                    settled_by: settled.trade,
                    has_call: call.is_some().into(),
                    call_ends: call.map_or(Nanos(0), |call| call.ends),
                    extensions: call.map_or(0, |call| call.extensions),
                }
            }),
        )?;
        self.ledger.write(Section::KillSwitches, to)?;
        let deadlines = self.disconnects.deadlines.iter();
        write_section(
            to,
            deadlines.map(|(&(session, holder), &(due, delay))| DeadlineRecord {
                session,
                holder,
                due,
                delay,
            }),
        )?;
        write_section(
            to,
            self.protections.makers.iter().map(|(&(participant, session), state)| {
                let ProtectionState { limit, window_began, fills, is_suspended } = *state;
                ProtectionRecord {
                    participant,
                    session,
                    limit,
                    window_began,
                    fills,
                    is_suspended: is_suspended.into(),
                }
            }),
        )?;
        let orders = self.slots_in_queue_order().map(|slot| self.orders.order(slot));
        let estimated = orders.clone().filter(|order| order.funded_at != order.limit);
        write_section(
            to,
            estimated.map(|order| FundingRecord { order: order.id(), funded_at: order.funded_at }),
        )?;
        write_echoes(to, &self.echoes, orders.map(|order| (order.id().0, order.side(), order.echo)))?;
        let parties = self.trades.iter().flat_map(|trade| {
            [Side::Buy, Side::Sell].map(|side| (trade.trade.0, side, trade.party(side).echo))
        });
        write_echoes(to, &self.echoes, parties)
    }

    pub(super) fn read_rules_6(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        let is_price = |price| (Price(0)..=MAX_PRICE).contains(&price);
        read_section(from, "prices", |record: PricesRecord| {
            let PricesRecord { controls, static_reference, call_ends: ends, extensions, .. } = record;
            let is_valid = controls.is_valid()
                && [static_reference, record.set, record.settled].into_iter().all(is_price);
            let instrument = self.instruments.get_mut(record.instrument).filter(|_| is_valid)?;
            let call = (record.has_call == Flag::Yes).then_some(RunningCall { ends, extensions });
            if call.is_some() {
                instrument.market.phase.is_call().then_some(())?;
                self.next_call_end = self.next_call_end.min(ends);
            }
            instrument.set_controls(controls);
            let set = DatedPrice { price: record.set, trade: record.set_after };
            let settled = DatedPrice { price: record.settled, trade: record.settled_by };
            instrument.prices = PriceState { controls, static_reference, set, settled, call };
            Some(())
        })?;
        self.ledger.read(Section::KillSwitches, from)?;
        read_section(from, "deadlines", |DeadlineRecord { session, holder, due, delay }| {
            self.sessions.can_own(session).then_some(())?;
            self.disconnects.set_deadline((session, holder), due, delay);
            Some(())
        })?;
        read_section(from, "protections", |record: ProtectionRecord| {
            let ProtectionRecord { participant, session, limit, window_began, fills, is_suspended } = record;
            let state =
                ProtectionState { limit, window_began, fills, is_suspended: is_suspended == Flag::Yes };
            self.protections.makers.insert((participant, session), state).is_none().then_some(())
        })?;
        let slots: BTreeMap<OrderId, Slot> =
            self.orders.slots().map(|(slot, order)| (order.id(), slot)).collect();
        read_section(from, "market buys", |FundingRecord { order, funded_at }| {
            self.orders.change(*slots.get(&order).filter(|_| is_price(funded_at))?, |order| {
                order.funded_at = funded_at;
            });
            Some(())
        })?;
        read_echoes(from, &mut self.echoes, |order, _, echo| {
            self.orders.record_mut(*slots.get(&OrderId(order))?).echo = echo;
            Some(())
        })?;
        read_echoes(from, &mut self.echoes, |trade, side, echo| {
            self.trades.find(TradeId(trade))?.party_mut(side).echo = echo;
            Some(())
        })
    }
}

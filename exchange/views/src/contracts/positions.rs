//! The open positions in contracts, and a history log of their changes for the channel `positions`.

use crate::history::{LogKey, Record};
use crate::state::ExchangeState;
use exchange_messages::contracts::{ContractPosition, PositionChange};
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, ExchangeRules, InstrumentId, Money, ParticipantId, Price, Qty};
use orders::Outcome;
use std::collections::BTreeMap;
use wire::{Event, Nanos, Outbound};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Identifies a position among those of its owner.
pub type PositionKey = (AccountId, InstrumentId);

/// The last change of every open position.
pub type Positions = BTreeMap<(ParticipantId, PositionKey), PositionRecord>;

/// A position after a fill or its settlement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct PositionRecord {
    pub(crate) at: Nanos,
    /// The event that reported the change.
    pub event: Outbound,
    /// The account that holds the position.
    pub account: AccountId,
    /// The contract.
    pub instrument: InstrumentId,
    /// If the position has closed, `realized` is the result of its whole life.
    pub position: ContractPosition,
    /// The price at which the position is valued.
    pub price: Price,
    /// The size that was settled; 0 after a fill.
    pub settled: i64,
    /// What the pool paid to the account.
    pub paid: Money,
}

persist::persist_bytes!(PositionRecord);

impl Record for PositionRecord {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

/// The part of a position that one fill has closed, or all that its settlement has. Since rules version 11.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct ClosedPosition {
    /// The log's time.
    pub at: Nanos,
    /// The account that held the position.
    pub account: AccountId,
    /// The contract.
    pub instrument: InstrumentId,
    /// The closed quantity, which is negative if the position was short.
    pub size: i64,
    /// The price of the fill, or the final price.
    pub price: Price,
    /// What the pool paid for that quantity.
    pub payment: Money,
    /// The payment, less what the quantity had cost.
    pub result: Money,
    /// Whether the contract's settlement closed it.
    pub is_settlement: bool,
}

impl Record for ClosedPosition {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl ExchangeState {
    /// Records what a change of a position has closed, given the position's former size and the result of the change.
    fn record_closing(
        &mut self,
        owner: ParticipantId,
        after: &PositionRecord,
        before: i64,
        result: Money,
    ) -> Option<()> {
        let PositionRecord { at, account, instrument, price, .. } = *after;
        let size = (before - after.position.size).clamp(before.min(0), before.max(0));
        let listed = self.ledger.contracts.get(instrument).filter(|_| size != 0)?;
        let unit = listed.contract.margin(if size > 0 { Side::Buy } else { Side::Sell }, price);
        let payment = Money(self.ledger.value(&listed.terms, unit, Qty(size.unsigned_abs())));
        let record = ClosedPosition {
            at,
            account,
            instrument,
            size,
            price,
            payment,
            result,
            is_settlement: { after.settled } != 0,
        };
        self.history.push(LogKey::ClosedPositions(owner), &record);
        Some(())
    }

    /// Applies the change of a position that an event reports, and returns the position's owner.
    pub(crate) fn record_position(&mut self, event: &Event<'_>, outcome: &Outcome) -> Option<ParticipantId> {
        let header = event.header();
        let ((account, instrument), price, settled, change) =
            match (outcome, event.body::<exchange_messages::event::PositionSettled>()) {
                (Outcome::Filled { after, price, .. }, _) if { after.terms.instrument }.is_contract() => {
                    ((after.account, after.terms.instrument), *price, 0, event.attachments().value()?)
                }
                (_, Some(body)) if header.copied().is_none() => {
                    let (paid, realized, pool) = (body.paid, body.realized, body.pool);
                    let change =
                        PositionChange { paid, realized, pool, position: ContractPosition::default() };
                    ((body.account, body.instrument), body.price, body.size, change)
                }
                _ => return None,
            };
        if let Outcome::Filled { after, qty, .. } = outcome
            && after.terms.side == Side::Buy
            && self.rules.has_questions()
        {
            self.ledger.contracts.add_volume(instrument, *qty);
        }
        let PositionChange { paid, realized, position, .. } = change;
        let (at, event) = (header.timestamp, header.outbound);
        let mut record = PositionRecord { at, event, account, instrument, position, price, settled, paid };
        let owner = self.wallet.owner_of(&self.ledger, account)?;
        let key = (owner, (account, instrument));
        if self.rules.has_questions() && self.keeps_past_of(owner) {
            self.record_closing(owner, &record, self.position_size(owner, key.1), realized);
        }
        if { position.size } == 0 {
            let earlier = self.positions.remove(&key).map_or(0, |last| last.position.realized.0);
            record.position.realized = Money(earlier + realized.0);
        } else {
            self.positions.insert(key, record);
        }
        if self.keeps_past_of(owner) {
            self.history.push(LogKey::Positions(owner), &record);
        }
        Some(owner)
    }

    /// The size of an account's position, which is negative for a short one.
    pub fn position_size(&self, owner: ParticipantId, key: PositionKey) -> i64 {
        self.positions.get(&(owner, key)).map_or(0, |last| last.position.size)
    }

    /// An owner's open positions from `first` on, each valued at its contract's final price or last trade.
    pub fn positions_of(
        &self,
        owner: ParticipantId,
        first: PositionKey,
    ) -> impl Iterator<Item = PositionRecord> {
        let own = self.positions.range((owner, first)..).take_while(move |((of, _), _)| *of == owner);
        own.map(|(_, last)| self.valued(last))
    }

    /// An open position at its contract's final price or last trade.
    pub fn valued(&self, last: &PositionRecord) -> PositionRecord {
        let final_price =
            self.ledger.contracts.get(last.instrument).and_then(super::ListedContract::final_price);
        let price = final_price.or_else(|| Some(self.orders.instrument(last.instrument)?.last));
        PositionRecord { price: price.unwrap_or(last.price), ..*last }
    }
}

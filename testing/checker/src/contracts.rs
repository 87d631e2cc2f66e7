//! Checks that the events of each contract account for its whole pool, and that every position is settled once.

use crate::promise::{Promise, Verdict};
use exchange_messages::contracts::{Contract, ContractState, PositionChange};
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, EventData, ExchangeEvent, InstrumentId, Money};
use std::collections::BTreeMap;
use wire::{Event, Outbound};

/// A contract according to its events so far.
#[derive(Debug, Default)]
struct Pool {
    money: i128,
    /// The sizes of the positions that are not empty.
    sizes: BTreeMap<AccountId, i128>,
}

impl Pool {
    fn trade(&mut self, account: AccountId, qty: i128) -> i128 {
        let size = self.sizes.remove(&account).unwrap_or(0) + qty;
        self.sizes.extend((size != 0).then_some((account, size)));
        size
    }

    /// Records a payment. Describes the inconsistency if the event reports another pool than that leaves.
    fn pay(&mut self, Money(paid): Money, Money(reported): Money) -> Option<String> {
        let left = std::mem::replace(&mut self.money, reported).saturating_sub(paid);
        (left != reported || left < 0).then(|| format!("its pool should hold {left}, and holds {reported}"))
    }
}

/// The contracts whose listing is in the journals. The beginning of a journal may have been removed, so others are not
/// checked.
#[derive(Debug, Default)]
pub(crate) struct Contracts(BTreeMap<InstrumentId, Pool>);

impl Contracts {
    /// Checks the next event.
    pub(crate) fn check(&mut self, event: &Event<'_>, verdict: &mut Verdict) {
        if event.header().copied().is_none()
            && let Some((contract, wrong)) = self.inconsistency(event)
        {
            let Outbound(number) = event.header().outbound;
            verdict.add(Promise::EventsSound, || format!("event {number} on contract {contract}: {wrong}"));
        }
    }

    fn inconsistency(&mut self, event: &Event<'_>) -> Option<(InstrumentId, String)> {
        match event.data().ok()? {
            EventData::InstrumentDefined(defined) => {
                event.attachments().value::<Contract>()?;
                self.0.insert(defined.terms.instrument, Pool::default());
                None
            }
            EventData::Filled(filled) => {
                let (id, account) = (filled.order.terms.instrument, filled.order.account);
                let (pool, qty) = (self.0.get_mut(&id)?, i128::from({ filled.last_qty }.0));
                let size = pool.trade(account, if filled.order.terms.side == Side::Buy { qty } else { -qty });
                let Some(PositionChange { paid, position, pool: reported, .. }) = event.attachments().value()
                else {
                    return Some((id, "the fill does not say what it paid".to_owned()));
                };
                let misfit = (size != i128::from(position.size)).then(|| {
                    format!("account {account} should hold {size}, and holds {}", { position.size })
                });
                Some((id, pool.pay(paid, reported).or(misfit)?))
            }
            EventData::PositionSettled(settled) => {
                let (id, account, size) = (settled.instrument, settled.account, settled.size);
                let pool = self.0.get_mut(&id)?;
                let held = pool.sizes.remove(&account).unwrap_or(0);
                let misfit = (held != i128::from(size))
                    .then(|| format!("account {account} is paid for {size}, and held {held}"));
                Some((id, pool.pay(settled.paid, settled.pool).or(misfit)?))
            }
            EventData::ContractChanged(changed) => {
                let (id, is_settled) = (changed.instrument, changed.contract.state >= ContractState::Settled);
                let pool = self.0.get_mut(&id)?;
                let wrong = pool.pay(Money(0), changed.pool);
                let (money, positions) = (pool.money, pool.sizes.len());
                if changed.contract.state == ContractState::Removed {
                    self.0.remove(&id);
                }
                let remainder = (is_settled && (money, positions) != (0, 0))
                    .then(|| format!("it is settled with {positions} positions and a pool of {money}"));
                Some((id, wrong.or(remainder)?))
            }
            _ => None,
        }
    }
}

//! `Persist` implementations for numbers, `wire` types and collections.

use crate::{Malformed, Persist, Reader, persist, persist_bytes, write_all, write_map};
use exchange_messages::calendar::Date;
use exchange_messages::event::{CancelReason, Liquidity, OrderStatus, OrderView, RejectReason};
use exchange_messages::terms::{
    AccountStatus, Checks, InstrumentTerms, OrderType, Overdraft, PostOnly, SelfTrade, Side, Terms,
    TimeInForce,
};
use exchange_messages::{
    AccountId, AccountName, ClOrdId, CurrencyCode, CurrencyId, InstrumentId, Money, Notional, OrderId,
    ParticipantId, ParticipantName, Price, Qty, Symbol, TradeId,
};
use hashbrown::HashMap;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{BuildHasher, Hash};
use wire::{
    Chain, Epoch, Nanos, OperatorName, Outbound, Position, ReasonText, ReportSeq, Rules, Seq, SessionId,
};

persist_bytes!(u8, u16, u32, u64, u128, i64, i128);
persist_bytes!(
    AccountId,
    AccountName,
    Chain,
    ClOrdId,
    CurrencyCode,
    CurrencyId,
    Epoch,
    InstrumentId,
    Money,
    Nanos,
    Notional,
    OperatorName,
    OrderId,
    Outbound,
    ParticipantId,
    ParticipantName,
    Price,
    Qty,
    ReasonText,
    ReportSeq,
    Rules,
    Seq,
    SessionId,
    Symbol,
    TradeId,
);
persist_bytes!(AccountStatus, Checks, OrderType, Overdraft, PostOnly, SelfTrade, Side, TimeInForce);
persist_bytes!(CancelReason, Liquidity, OrderStatus, RejectReason);
persist_bytes!(InstrumentTerms, OrderView, Terms);
persist!(Position { epoch, seq, chain });
persist!(Date { year, month, day });

impl Persist for bool {
    fn save(&self, to: &mut Vec<u8>) {
        to.push(u8::from(*self));
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let wrong = from.malformed();
        match from.read::<u8>()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(wrong),
        }
    }
}

impl Persist for usize {
    fn save(&self, to: &mut Vec<u8>) {
        (*self as u64).save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let wrong = from.malformed();
        Self::try_from(from.read::<u64>()?).map_err(|_| wrong)
    }
}

impl<T: Persist> Persist for Option<T> {
    fn save(&self, to: &mut Vec<u8>) {
        self.is_some().save(to);
        if let Some(value) = self {
            value.save(to);
        }
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        if from.read::<bool>()? { from.read().map(Some) } else { Ok(None) }
    }
}

impl<A: Persist, B: Persist> Persist for (A, B) {
    fn save(&self, to: &mut Vec<u8>) {
        self.0.save(to);
        self.1.save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok((from.read()?, from.read()?))
    }
}

impl<A: Persist, B: Persist, C: Persist> Persist for (A, B, C) {
    fn save(&self, to: &mut Vec<u8>) {
        self.0.save(to);
        self.1.save(to);
        self.2.save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok((from.read()?, from.read()?, from.read()?))
    }
}

impl<T: Persist, const N: usize> Persist for [T; N] {
    fn save(&self, to: &mut Vec<u8>) {
        self.iter().for_each(|element| element.save(to));
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let wrong = from.malformed();
        let all = (0..N).map(|_| from.read()).collect::<Result<Vec<T>, _>>()?;
        all.try_into().map_err(|_| wrong)
    }
}

impl<T: Persist> Persist for Vec<T> {
    fn save(&self, to: &mut Vec<u8>) {
        write_all(to, self.iter());
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut all = Self::new();
        from.extend::<T>(&mut all)?;
        Ok(all)
    }
}

impl<T: Persist> Persist for VecDeque<T> {
    fn save(&self, to: &mut Vec<u8>) {
        write_all(to, self.iter());
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut all = Self::new();
        from.extend::<T>(&mut all)?;
        Ok(all)
    }
}

impl<T: Persist + Ord> Persist for BTreeSet<T> {
    fn save(&self, to: &mut Vec<u8>) {
        write_all(to, self.iter());
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut all = Self::new();
        from.extend::<T>(&mut all)?;
        Ok(all)
    }
}

impl<K: Persist + Ord, V: Persist> Persist for BTreeMap<K, V> {
    fn save(&self, to: &mut Vec<u8>) {
        write_map(to, self.iter());
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut all = Self::new();
        from.extend::<(K, V)>(&mut all)?;
        Ok(all)
    }
}

impl<K: Persist + Eq + Hash, V: Persist, S: BuildHasher + Default> Persist for HashMap<K, V, S> {
    fn save(&self, to: &mut Vec<u8>) {
        write_map(to, self.iter());
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut all = Self::default();
        from.extend::<(K, V)>(&mut all)?;
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::persist_enum;

    #[derive(Clone, Debug, PartialEq)]
    enum Kind {
        One,
        Two,
    }

    persist_enum!(Kind { One = 1, Two = 2 });

    #[derive(Clone, Debug, PartialEq)]
    struct Example {
        kind: Kind,
        orders: Vec<(OrderId, Option<Price>)>,
        owners: BTreeMap<AccountId, ParticipantId>,
        last: [VecDeque<u16>; 2],
        done: bool,
    }

    persist!(Example { kind, orders, owners, last, done });

    fn example() -> Example {
        Example {
            kind: Kind::Two,
            orders: vec![(OrderId(7), Some(Price(-1))), (OrderId(8), None)],
            owners: [(AccountId(1), ParticipantId(2))].into(),
            last: [VecDeque::from([1, 2, 3]), VecDeque::new()],
            done: true,
        }
    }

    #[test]
    fn values_are_read_as_they_were_written() {
        let mut bytes = Vec::new();
        example().save(&mut bytes);
        let mut from = Reader::new(&bytes);
        assert_eq!(from.read(), Ok(example()));
        assert_eq!(from.finish(), Ok(()));
    }

    #[test]
    fn damaged_bytes_are_refused_or_read_as_another_value_and_never_cause_a_panic() {
        let mut bytes = Vec::new();
        example().save(&mut bytes);
        for at in 0..bytes.len() {
            assert!(Reader::new(&bytes[..at]).read::<Example>().is_err(), "cut at {at}");
            for bit in 0..8 {
                let mut damaged = bytes.clone();
                damaged[at] ^= 1 << bit;
                let _ = Reader::new(&damaged).read::<Example>();
            }
        }
        let endless = u64::MAX.to_le_bytes();
        assert!(Reader::new(&endless).read::<Vec<u8>>().is_err());
    }
}

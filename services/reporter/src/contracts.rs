//! The records of contracts: their terms and states, and the money that their fills and settlements move. Every amount is
//! read from the events.

use crate::cells::{Amount, Metadata};
use crate::record_builder::{RecordBuilder, log, operator};
use crate::records::{LogReference, Movement, Record, Trade, Transfer};
use crate::table::{Column, ColumnSchema, Row, rows};
use exchange_messages::contracts::{ContractState, PositionChange};
use exchange_messages::event::{ContractChanged, PositionSettled};
use exchange_messages::terms::Side;
use exchange_messages::{
    AttachmentKind, CurrencyCode, EventData, ExchangeEvent, InstrumentId, Money, Symbol, contracts,
};
use persist::Bytes;
use std::collections::BTreeMap;
use std::slice::IterMut;
use wire::{Event, Nanos, OperatorName, ReasonText};

rows! {
    /// What a fill in a contract did to one side's money, without the fee. Empty for other instruments.
    Payment {
        /// What the pool paid to the account; negative if the account paid.
        amount: Option<Amount>,
        /// The result of the quantity that the fill closed.
        realized: Option<Amount>,
    }

    /// The columns of `trades` that only a trade in a contract fills.
    TradePayments {
        /// The buying side.
        buyer: Payment,
        /// The selling side.
        seller: Payment,
        /// The contract's pool after the trade.
        pool: Option<Amount>,
    }

    /// The columns of `transfers` that only the settlement of a position fills.
    Settlement {
        /// The contract's symbol.
        contract: Option<Symbol>,
        /// The final price.
        final_price: Option<Amount>,
        /// The result of the settled quantity; only in the row of the money.
        realized: Option<Amount>,
        /// The contract's pool after the payment; only in the row of the money.
        pool: Option<Amount>,
    }

    /// A contract's terms and state after a change.
    ContractTerms {
        /// The time of the change.
        time: Nanos,
        /// The contract's symbol.
        symbol: Symbol,
        /// The contract's id, which is never reused.
        instrument: InstrumentId,
        /// The currency in which it is paid.
        currency: CurrencyCode,
        /// The highest final price.
        cap: Amount,
        /// When trading stops, or when it stopped.
        expiry: Nanos,
        /// The final price, once it is known.
        final_price: Option<Amount>,
        /// The money in its pool.
        pool: Amount,
        /// The operator, or `exchange` for a step that the engine took by itself.
        done_by: Option<OperatorName>,
        /// The operator's reason.
        done_why: Option<ReasonText>,
        /// The position in the log.
        log: LogReference,
    }
}

impl TradePayments {
    const NONE: Self = {
        let none = Payment { amount: None, realized: None };
        Self { buyer: none, seller: none, pool: None }
    };
}

impl Settlement {
    pub(crate) const NONE: Self = Self { contract: None, final_price: None, realized: None, pool: None };
}

/// A row of `trades`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PaidTrade {
    /// The columns that every trade has.
    pub trade: Trade,
    /// The payments of a trade in a contract. Boxed, since most rows have none.
    pub payments: Option<Box<TradePayments>>,
}

impl Row for PaidTrade {
    fn schema(name: &str, to: &mut Vec<ColumnSchema>) {
        Trade::schema(name, to);
        TradePayments::schema(name, to);
    }

    fn append_to_columns(&self, to: &mut IterMut<'_, Column>) {
        self.trade.append_to_columns(to);
        self.payments.as_deref().unwrap_or(&TradePayments::NONE).append_to_columns(to);
    }
}

/// A row of `contracts`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContractChange {
    /// The contract's terms.
    pub terms: ContractTerms,
    /// The name of its state.
    pub state: Bytes,
    /// Its description, in UTF-8.
    pub description: Bytes,
}

impl Row for ContractChange {
    fn schema(name: &str, to: &mut Vec<ColumnSchema>) {
        ContractTerms::schema(name, to);
        Metadata::schema("state", to);
        Metadata::schema("description", to);
    }

    fn append_to_columns(&self, to: &mut IterMut<'_, Column>) {
        self.terms.append_to_columns(to);
        for Bytes(text) in [&self.state, &self.description] {
            Metadata(text).append_to_columns(to);
        }
    }
}

/// What the records of contracts need from earlier events.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ContractContext {
    /// The descriptions of the contracts that exist.
    pub(crate) descriptions: BTreeMap<InstrumentId, Bytes>,
    /// The payments of the trade whose second fill has not come yet.
    pub(crate) payments: Option<TradePayments>,
}

impl ContractContext {
    /// Collects the payment of a fill, if it is in a contract whose currency has these `decimals`.
    pub(crate) fn record_fill(&mut self, event: &Event<'_>, side: Side, decimals: u8) {
        let Some(PositionChange { paid, realized, pool, .. }) = event.attachments().value() else { return };
        let money = |money| Some(Amount::money(money, decimals));
        let payments = self.payments.get_or_insert(TradePayments::NONE);
        let own = if side == Side::Buy { &mut payments.buyer } else { &mut payments.seller };
        *own = Payment { amount: money(paid), realized: money(realized) };
        payments.pool = money(pool);
    }
}

impl RecordBuilder {
    /// Passes the records of a contract's own event to `out`, and ignores other events.
    pub(crate) fn apply_contract(&mut self, event: &Event<'_>, out: &mut dyn FnMut(Record<'_>)) {
        match event.data() {
            _ if event.header().copied().is_some() => {}
            Ok(EventData::ContractChanged(body)) if body.contract.state == ContractState::Removed => {
                self.contracts.descriptions.remove(&{ body.instrument });
            }
            Ok(EventData::ContractChanged(body)) => {
                self.contract_change(event, body).iter().for_each(|row| out(Record::Contract(row)));
            }
            Ok(EventData::PositionSettled(body)) => {
                self.settlement(event, body).iter().flatten().for_each(|row| out(Record::Transfer(row)));
            }
            _ => {}
        }
    }

    /// Remembers the description, if the event defines a contract.
    pub(crate) fn record_description(&mut self, event: &Event<'_>, id: InstrumentId) {
        if id.is_contract() && matches!(event.data(), Ok(EventData::InstrumentDefined(_))) {
            self.contracts
                .descriptions
                .insert(id, Bytes(contracts::Text::Description.of(event.attachments()).into()));
        }
    }

    /// Returns `None` for the end of a slice, which changes no term or state.
    fn contract_change(&self, event: &Event<'_>, body: &ContractChanged) -> Option<ContractChange> {
        let ContractChanged { instrument, contract, pool, act } = *body;
        if event.attachments().get(AttachmentKind::EndOfSlice).is_some() {
            return None;
        }
        let (terms, (currency, decimals)) =
            (self.orders.instrument(instrument)?.terms, self.currency(instrument)?);
        let price = |price| Amount::price(price, terms.price_decimals);
        let (done_by, done_why) = operator(&act);
        let terms = ContractTerms {
            time: event.header().timestamp,
            symbol: terms.symbol,
            instrument,
            currency,
            cap: price(contract.cap),
            expiry: contract.expiry,
            final_price: (contract.state >= ContractState::Settling).then(|| price(contract.final_price)),
            pool: Amount::money(pool, decimals),
            done_by,
            done_why,
            log: log(event.header()),
        };
        let description = self.contracts.descriptions.get(&instrument)?.clone();
        Some(ContractChange { terms, state: Bytes(contract.state.name().into()), description })
    }

    /// The row that closes a position and the row that pays for it, so that an account's transfers and trades still add up
    /// to its money and its positions.
    fn settlement(&self, event: &Event<'_>, body: &PositionSettled) -> Option<[Transfer; 2]> {
        let PositionSettled { account, instrument, size, price, paid, realized, pool } = *body;
        let (terms, (currency, decimals)) =
            (self.orders.instrument(instrument)?.terms, self.currency(instrument)?);
        let money = |money| Amount::money(money, decimals);
        let final_price = Some(Amount::price(price, terms.price_decimals));
        let closed = Settlement { contract: Some(terms.symbol), final_price, ..Settlement::NONE };
        let payment = Settlement { realized: Some(money(realized)), pool: Some(money(pool)), ..closed };
        let quantity = Amount::money(Money(-i128::from(size)), terms.quantity_decimals());
        let moved = |amount| self.transfer(event.header(), account, amount);
        let rows = [
            (Movement { symbol: Some(terms.symbol), ..moved(quantity) }, closed),
            (Movement { currency: Some(currency), ..moved(money(paid)) }, payment),
        ];
        Some(rows.map(|(movement, of)| Transfer { movement, details: None, settlement: Some(Box::new(of)) }))
    }
}

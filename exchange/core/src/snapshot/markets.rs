//! The snapshot sections for instrument terms, fees and logins, added in snapshot version 11.

use crate::exchange::Exchange;
use crate::instruments::base_digits;
use collections::records;
use collections::sections::{SectionError, read_record, read_section, write_section};
use exchange_messages::customers::SessionLogin;
use exchange_messages::market::{Fees, MarketTerms, WHOLE_VALUE};
use exchange_messages::{InstrumentId, OrderId};
use ledger::Section;
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use wire::{AttachmentBuffer, Attachments, SessionId};
use zerocopy::IntoBytes;

records! {
    /// A header, followed by the instrument's terms as `length` bytes of attachments.
    MarketRecord {
        instrument: InstrumentId,
        length: u16,
    }

    /// The fee rates of an open order. Written only if they differ from its instrument's default rates (fee
    /// tier 0).
    OrderFeesRecord {
        order: OrderId,
        fees: Fees,
    }

    LoginRecord {
        session: SessionId,
        login: SessionLogin,
    }
}

impl Exchange {
    pub(super) fn write_markets(&self, to: &mut dyn Write) -> io::Result<()> {
        to.write_all(&(self.instruments.markets.len() as u64).to_le_bytes())?;
        for (&instrument, terms) in &self.instruments.markets {
            let mut attached = AttachmentBuffer::default();
            terms.write(&mut attached);
            let bytes = attached.get().bytes();
            to.write_all(MarketRecord { instrument, length: bytes.len() as u16 }.as_bytes())?;
            to.write_all(bytes)?;
        }

        let orders = self.slots_in_queue_order().map(|slot| self.orders.order(slot));
        let usual = |id| self.instruments.get(id).map(|found| found.market.fees);
        let unusual = orders.filter(|order| Some(order.fees) != usual(order.instrument()));
        write_section(to, unusual.map(|order| OrderFeesRecord { order: order.id(), fees: order.fees }))?;

        self.ledger.write(Section::TiersAndRights, to)?;
        write_section(
            to,
            self.sessions.logins.iter().map(|(&session, &login)| LoginRecord { session, login }),
        )
    }

    pub(super) fn read_markets(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        let section = "markets";
        for _ in 0..read_record::<u64>(from, section)? {
            let MarketRecord { instrument, length } = read_record(from, section)?;
            let mut bytes = vec![0; length.into()];
            from.read_exact(&mut bytes)?;
            self.restore_market(instrument, &bytes).ok_or(SectionError::Record { section })?;
        }

        let mut own_fees = BTreeMap::new();
        read_section(from, "fees of orders", |OrderFeesRecord { order, fees }| {
            let is_valid = fees.maker.unsigned_abs() <= WHOLE_VALUE.unsigned_abs()
                && (0..=WHOLE_VALUE).contains(&{ fees.taker });
            (is_valid && own_fees.insert(order, fees).is_none()).then_some(())
        })?;
        for slot in self.slots_in_queue_order().collect::<Vec<_>>() {
            let order = self.orders.record_mut(slot);
            order.fees = own_fees
                .remove(&order.id())
                .unwrap_or(self.instruments.existing(order.instrument()).market.fees);
        }
        if !own_fees.is_empty() {
            return Err(SectionError::Record { section: "fees of orders" });
        }

        self.ledger.read(Section::TiersAndRights, from)?;
        read_section(from, "logins", |LoginRecord { session, login }| {
            self.sessions.get(session)?;
            self.sessions.logins.insert(session, login).is_none().then_some(())
        })
    }

    fn restore_market(&mut self, id: InstrumentId, bytes: &[u8]) -> Option<()> {
        let terms = self.instruments.get(id)?.terms;
        // The restored price step (`grid`) must equal the tick size in the instrument's own record, because
        // the orders are already in the book, at prices counted in that tick.
        let market =
            MarketTerms::read(Attachments::read(bytes)?).filter(|market| market.grid == { terms.tick })?;
        let base_digits = base_digits(&terms, market.base, &self.ledger.accounts)?;
        self.instruments.set_market_terms(id, &market, base_digits);
        Some(())
    }
}

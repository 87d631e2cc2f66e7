//! Applies orders, trades and settlements to client-opened accounts, using the balances that the events carry. A
//! trade or settlement creates postings. Reserving or releasing funds for an order only updates the balance.

use super::{Posting, PostingKind, Wallet};
use crate::history::{History, LogKey, MovementKind};
use crate::ledger::Ledger;
use exchange_messages::market::Balances;
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, CurrencyId, EventData, ExchangeEvent, InstrumentId, Money};
use orders::OrderManager;
use wire::Event;

/// The account and the instrument of an event about an order, a trade or a settlement.
fn subject(event: &Event<'_>) -> Option<(AccountId, InstrumentId)> {
    let order = match event.data().ok()? {
        EventData::PositionSettled(body) => return Some((body.account, body.instrument)),
        EventData::Accepted(body) => body.order,
        EventData::Filled(body) => body.order,
        EventData::Cancelled(body) => body.order,
        EventData::Replaced(body) | EventData::TriggerFollows(body) => body.order,
        EventData::Restated(body) => body.order,
        EventData::Triggered(body) => body.order,
        EventData::TradeBusted(body) => return Some((body.trade.account, body.trade.instrument)),
        EventData::TradeCorrected(body) => return Some((body.trade.account, body.trade.instrument)),
        _ => return None,
    };
    Some((order.account, order.terms.instrument))
}

/// Whether this is the buy-side event for the bust or correction of a self-trade within one account. The
/// engine settles both sides before it reports either, so this event's balances already include the effect of
/// the sell-side event that follows.
fn has_balances_of_both_sides(event: &Event<'_>, orders: &OrderManager) -> bool {
    let report = match event.data() {
        Ok(EventData::TradeBusted(body)) => body.trade,
        Ok(EventData::TradeCorrected(body)) => body.trade,
        _ => return false,
    };
    let seller = orders.execution(report.trade).and_then(|trade| trade.party(Side::Sell));
    report.side == Side::Buy && seller.is_some_and(|seller| seller.account == { report.account })
}

impl Wallet {
    /// The available and reserved money of an account together, if it has ever had this currency.
    fn total(&self, account: AccountId, currency: CurrencyId) -> Option<i128> {
        let (_, funds) = self.accounts.funds(account).into_iter().find(|(of, _)| *of == currency)?;
        Some(funds.available.0 + funds.withheld.0)
    }

    /// Applies an order, trade or settlement event that carries a client-opened account's balances. `ledger` must have
    /// applied the event already.
    pub(crate) fn apply_order(
        &mut self,
        event: &Event<'_>,
        ledger: &Ledger,
        orders: &OrderManager,
        history: &mut History,
    ) -> Option<()> {
        let header = event.header();
        let Balances { quote, base } = event.attachments().value().filter(|_| header.copied().is_none())?;
        let (account, instrument) = subject(event)?;
        let (owner, terms) = (self.accounts.owner_of(account)?, orders.instrument(instrument)?.terms);
        let base = ledger.markets.base(instrument).map(|currency| (currency, base));
        for (currency, [mut available, withheld]) in [(terms.currency, quote)].into_iter().chain(base) {
            let changes = ledger.settlements.iter().filter(|change| { change.currency } == currency);
            let mut still_to_come: i128 = changes.clone().map(|change| change.amount).sum();
            if has_balances_of_both_sides(event, orders)
                && let Some(before) = self.total(account, currency)
            {
                available = Money(before + still_to_come - withheld.0);
            }
            for change in changes {
                still_to_come -= change.amount;
                let (kind, held) = match change.kind {
                    MovementKind::Fee => (PostingKind::Fee, change.trade.0),
                    MovementKind::Correction => (PostingKind::Correction, change.trade.0),
                    MovementKind::Settlement => (PostingKind::Settlement, instrument.0.into()),
                    _ => (PostingKind::Trade, change.trade.0),
                };
                let posting = Posting {
                    account,
                    currency,
                    kind,
                    amount: Money(change.amount),
                    available: Money(available.0 - still_to_come),
                    withheld,
                    requester: owner,
                    held,
                    ..Posting::blank(header.timestamp, header.outbound)
                };
                let number = history.end(LogKey::Postings(owner));
                let (previous, nth) = self.accounts.post(&posting, number);
                self.append(history, owner, number, Posting { previous, nth, ..posting });
                self.changed = vec![owner];
            }
            self.accounts.set_funds(account, currency, available, withheld);
        }
        Some(())
    }
}

//! Where orders meet the ledger besides their checks and fills: reservations, balances in events, and holdings
//! that orders no longer need.

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::orders::{Addressee, Order, Subject};
use exchange_messages::{Price, Qty};
use ledger::{Accounts, FIRST_ACCOUNT, Market};
use wire::EventBody;

impl Order {
    /// Recomputes an open order's reservation at a new price.
    pub(crate) fn fund_at(&mut self, price: Price, market: &MatchingTerms, accounts: &mut Accounts) {
        accounts.change_open_qty(market, self.exposure(), self.leaves(), Qty(0));
        self.funded_at = price;
        accounts.change_open_qty(market, self.exposure(), Qty(0), self.leaves());
    }
}

impl Exchange {
    /// Reports an event about an order or trade. If the account was opened by name, attaches its current
    /// balances, because readers of the event stream track them from these events.
    #[inline(always)]
    pub(crate) fn report_change<B: EventBody>(
        &mut self,
        context: &mut CommandContext<'_>,
        addressee: Addressee,
        subject: Subject,
        body: &B,
    ) {
        if subject.account < FIRST_ACCOUNT {
            self.report_order(context, addressee, body);
        } else {
            self.report_with_balances(context, addressee, subject, body);
        }
    }

    #[inline(never)]
    fn report_with_balances<B: EventBody>(
        &mut self,
        context: &mut CommandContext<'_>,
        addressee: Addressee,
        Subject { account, instrument }: Subject,
        body: &B,
    ) {
        let attached = match self.instruments.existing(instrument).market {
            ref market if market.moves_money() => self.echoes.lend_with(
                addressee.echo,
                &self.ledger.accounts.balances(account, (market.currency, market.base)),
            ),
            // In an instrument that does not check funds, the order's account id may be arbitrary.
            _ => self.echoes.get(addressee.echo),
        };
        self.sessions.report_with(context.events, addressee.session, body, attached);
    }

    /// Frees the holdings that the current command has left unused.
    #[inline(always)]
    pub(crate) fn free_noted_holdings(&mut self) {
        self.ledger.free_noted_holdings(|id| self.instruments.is_delisted(id));
    }

    /// Frees all unused holdings.
    pub(crate) fn free_unused_holdings(&mut self) {
        self.ledger.free_unused_holdings(|id| self.instruments.is_delisted(id));
    }
}

//! Where orders meet the ledger besides their checks and fills: reservations, balances in events, and holdings
//! that orders no longer need.

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::orders::echoes::EchoId;
use crate::orders::{Addressee, Order, Subject};
use exchange_messages::{AccountId, InstrumentId, Price, Qty};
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
        Subject { account, instrument }: Subject,
        body: &B,
    ) {
        if account < FIRST_ACCOUNT {
            return self.report_order(context, addressee, body);
        }
        let echo = self.with_balances(addressee.echo, account, instrument);
        self.report_order(context, Addressee { session: addressee.session, echo }, body);
        self.echoes.release(echo);
    }

    /// Returns the order's attachments extended with its account's balances. The caller must release the
    /// returned reference.
    #[inline(never)]
    fn with_balances(&mut self, echo: EchoId, account: AccountId, instrument: InstrumentId) -> EchoId {
        let market = self.instruments.existing(instrument).market;
        // In an instrument that does not check funds, the order's account id may be arbitrary, so attach no
        // balances.
        if !market.moves_money() {
            self.echoes.share(echo);
            return echo;
        }
        self.echoes.with_value(echo, &self.ledger.balances(account, &market))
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

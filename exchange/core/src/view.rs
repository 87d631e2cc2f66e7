//! Read access to the state: books, orders, sessions, balances.

use crate::audit::Violation;
use crate::exchange::Exchange;
use crate::instruments::{Instrument, MatchingTerms};
use crate::limits::Limits;
use crate::orders::open_orders::OpenOrders;
use crate::sessions::Session;
use crate::sessions::disconnects::CancelOnDisconnectState;
use book::{LadderId, Level};
use exchange_messages::contracts::{Contract, ContractPosition};
use exchange_messages::event::OrderView;
use exchange_messages::strings::AttachedStrings;
use exchange_messages::terms::{AccountStatus, Overdraft, Side};
use exchange_messages::{
    AccountId, AccountName, CurrencyCode, CurrencyId, ExchangeRules, InstrumentId, Money, ParticipantId,
    Price, Qty,
};
use ledger::{Cash, HoldView, Holding};
use wire::{Epoch, Nanos, Rules, Seq, SessionId};

/// One price level, summed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LevelView {
    /// The price, in price units.
    pub price: Price,
    /// The visible quantity.
    pub qty: Qty,
    /// The open quantity that iceberg orders do not show.
    pub hidden: Qty,
    /// Number of orders.
    pub orders: u32,
}

/// The book of one instrument.
#[derive(Clone, Copy, Debug)]
pub struct BookView<'a> {
    pub(crate) orders: &'a OpenOrders,
    pub(crate) market: &'a MatchingTerms,
}

/// A contract that has not been removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ContractView<'a> {
    /// The id of its instrument.
    pub id: InstrumentId,
    /// Its terms and state.
    pub contract: Contract,
    /// The money that its positions have paid in advance.
    pub pool: Money,
    /// The question, or whatever else decides the final price.
    pub description: &'a str,
    /// Its event, start time and waiting time.
    pub question: exchange_messages::contracts::QuestionTerms,
    /// Its result while that waits for its payment, and afterwards if it is void.
    pub result: Option<exchange_messages::contracts::Announcement>,
}

impl<'a> BookView<'a> {
    fn level(&self, level: &Level) -> LevelView {
        let price = self.market.price(level.key());
        LevelView { price, qty: level.shown(), hidden: level.hidden(), orders: level.orders() }
    }

    /// The best level of a side.
    #[must_use]
    pub fn best(&self, side: Side) -> Option<LevelView> {
        self.orders.best(self.market.book(side)).map(|level| self.level(level))
    }

    /// The levels of a side, best first.
    pub fn levels(&self, side: Side) -> impl Iterator<Item = LevelView> + use<'a> {
        let view = *self;
        view.orders.levels(view.market.book(side)).map(move |level| view.level(level))
    }

    /// How many levels a side has.
    #[must_use]
    pub fn depth(&self, side: Side) -> usize {
        self.orders.depth(self.market.book(side))
    }

    /// The orders of a side in the order in which they would be matched.
    pub fn queue(&self, side: Side) -> impl Iterator<Item = OrderView> + use<'a> {
        let view = *self;
        let levels = view.orders.levels(view.market.book(side));
        levels.flat_map(move |level| view.orders.queue(level)).map(move |slot| view.orders.order(slot).view)
    }
}

impl Exchange {
    /// A contract, unless it has been removed.
    #[must_use]
    pub fn contract(&self, id: InstrumentId) -> Option<ContractView<'_>> {
        let listed = self.ledger.accounts.contracts().listed(id)?;
        Some(ContractView {
            id,
            contract: listed.contract,
            pool: listed.pool,
            description: &listed.description,
            question: self.questions.terms(id),
            result: self.questions.results.get(&id).copied(),
        })
    }

    /// The closed period and the time zone of the books.
    #[must_use]
    pub fn books(&self) -> exchange_messages::books::Books {
        self.ledger.books
    }

    /// The bytes of a draft that is complete, and has not been executed.
    #[must_use]
    pub fn draft(&self, id: exchange_messages::drafts::DraftId) -> Option<&[u8]> {
        self.drafts.get(id)
    }

    /// All contracts, by id.
    pub fn contracts(&self) -> impl Iterator<Item = ContractView<'_>> {
        self.ledger.accounts.contracts().iter().filter_map(|(id, _)| self.contract(id))
    }

    /// An account's position in a contract, which may be empty.
    #[must_use]
    pub fn position(&self, account: AccountId, contract: InstrumentId) -> ContractPosition {
        self.ledger.accounts.contracts().position((contract, account))
    }

    /// All positions that are not empty, by contract and account.
    pub fn positions(&self) -> impl Iterator<Item = (AccountId, InstrumentId, ContractPosition)> {
        self.ledger.accounts.contracts().positions().map(|((id, account), position)| (account, id, position))
    }

    /// The current capacity limits: the initial ones, unless the log has changed them.
    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// The epoch of the last `EpochStart`; 0 before the first.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The active version of the rulebook; 0 before the log names one.
    #[must_use]
    pub fn rules(&self) -> Rules {
        self.rules
    }

    /// When the trading day began: the timestamp of the command that ended the previous day. It is 0 until a
    /// day has ended under rules version 2 or later.
    #[must_use]
    pub fn day_began(&self) -> Nanos {
        self.day_began
    }

    /// The [age](wire::FrameHeader::age) above which an order is rejected as too old.
    #[must_use]
    pub fn max_order_age(&self) -> Nanos {
        self.max_order_age
    }

    /// The instrument with this number.
    #[must_use]
    pub fn instrument(&self, id: InstrumentId) -> Option<&Instrument> {
        self.instruments.get(id)
    }

    /// An instrument's base asset, tick table and fee schedule.
    #[must_use]
    pub fn market_terms(&self, id: InstrumentId) -> Option<exchange_messages::market::MarketTerms> {
        self.instruments.market_terms(id)
    }

    /// All instruments, by number.
    pub fn instruments(&self) -> impl Iterator<Item = &Instrument> {
        self.instruments.iter()
    }

    /// The book of a defined instrument.
    #[must_use]
    pub fn book(&self, id: InstrumentId) -> Option<BookView<'_>> {
        self.instruments
            .get(id)
            .map(|instrument| BookView { orders: &self.orders, market: &instrument.market })
    }

    /// The stop orders of a side, in the order in which they would be triggered.
    pub fn stops(&self, id: InstrumentId, side: Side) -> impl Iterator<Item = OrderView> {
        self.queue(self.instruments.get(id).map(|instrument| instrument.market.stops(side)))
    }

    /// The orders for the closing auction, in the order in which they will join the book.
    pub fn waiting(&self, id: InstrumentId) -> impl Iterator<Item = OrderView> {
        self.auction_queue(id, 0)
    }

    /// The market orders on one side that take part in the auction, in time priority. They are filled before
    /// limit orders, and do not appear at any price level of the book.
    pub fn market_orders(&self, id: InstrumentId, side: Side) -> impl Iterator<Item = OrderView> {
        self.auction_queue(id, book::auction::MarketOrders::key(side))
    }

    fn auction_queue(&self, id: InstrumentId, key: i64) -> impl Iterator<Item = OrderView> {
        let level =
            self.instruments.get(id).and_then(|found| self.orders.level_at(found.market.at_close(), key));
        level.into_iter().flat_map(|level| self.orders.queue(level)).map(|slot| self.orders.order(slot).view)
    }

    fn queue(&self, ladder: Option<LadderId>) -> impl Iterator<Item = OrderView> {
        let levels = ladder.into_iter().flat_map(|ladder| self.orders.levels(ladder));
        levels.flat_map(|level| self.orders.queue(level)).map(|slot| self.orders.order(slot).view)
    }

    /// A session's state; `None` if the id is 0 or out of range.
    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<&Session> {
        self.sessions.get(id)
    }

    /// The session's cancel-on-disconnect state: whether and when its orders will be cancelled. `None` if the
    /// id is 0 or out of range.
    #[must_use]
    pub fn cancel_on_disconnect(&self, id: SessionId) -> Option<&CancelOnDisconnectState> {
        self.sessions.get(id).and_then(|_| self.disconnects.get(id))
    }

    /// An account's money in a currency; zero if the account or the currency does not exist.
    #[must_use]
    pub fn cash(&self, account: AccountId, currency: CurrencyId) -> Cash {
        self.ledger.accounts.cash(account, currency)
    }

    /// Finds an account by name. An all-digit name is the id of a configured account; any other refers to an
    /// opened account.
    #[must_use]
    pub fn account(&self, name: &AccountName) -> Option<AccountId> {
        self.ledger.find_account(name)
    }

    /// An account's owner; `None` if it does not exist.
    #[must_use]
    pub fn owner_of(&self, account: AccountId) -> Option<ParticipantId> {
        self.ledger.owner(account)
    }

    /// An account's status and overdraft setting; `None` if it does not exist.
    #[must_use]
    pub fn account_status(&self, account: AccountId) -> Option<(AccountStatus, Overdraft)> {
        self.ledger.account_status(account)
    }

    /// For an account that has moved to another cluster, the transit account through which its money is
    /// forwarded there. `None` if it has not moved.
    #[must_use]
    pub fn moved_to(&self, account: AccountId) -> Option<AccountId> {
        self.ledger.moved_to(account)
    }

    /// The name of an account of the ledger.
    #[must_use]
    pub fn account_name(&self, account: AccountId) -> Option<AccountName> {
        self.ledger.account_name(account)
    }

    /// The full strings of the account names, and of the ids of open orders and holds, that do not fit in 20
    /// bytes.
    pub fn long_ids(&self) -> impl Iterator<Item = &str> {
        let of_orders = self.orders.slots().flat_map(|(_, order)| self.echoes.get(order.echo).strings());
        self.ledger.long_strings().chain(of_orders)
    }

    /// The full string of an account name, even if it is too long for its 20-byte key.
    #[must_use]
    pub fn account_string(&self, name: AccountName) -> exchange_messages::strings::IdString<'_> {
        self.ledger.account_string(name)
    }

    /// The accounts that clients have opened, with their names and participants, by number.
    pub fn opened_accounts(&self) -> impl Iterator<Item = (AccountId, AccountName, ParticipantId)> {
        self.ledger.opened_accounts()
    }

    /// The open holds, in no particular order.
    pub fn holds(&self) -> impl Iterator<Item = HoldView> {
        self.ledger.holds()
    }

    /// An account's position and open orders in an instrument.
    #[must_use]
    pub fn holding(&self, account: AccountId, instrument: InstrumentId) -> Holding {
        self.ledger
            .accounts
            .find_holding(account, instrument)
            .map_or_else(Holding::default, |id| *self.ledger.accounts.holding(id))
    }

    /// Deposits less withdrawals in a currency: what the house account `bank` owes. All balances and the
    /// collected fees add up to it.
    #[must_use]
    pub fn deposited(&self, currency: CurrencyId) -> Money {
        self.ledger.accounts.currency(currency).map_or(Money(0), |currency| currency.moved)
    }

    /// Deposits less withdrawals of an instrument's shares. All positions add up to it.
    #[must_use]
    pub fn deposited_shares(&self, instrument: InstrumentId) -> i128 {
        self.instrument(instrument).map_or(0, |_| self.ledger.accounts.shares(instrument))
    }

    /// The currencies, each with its code and decimals.
    pub fn currencies(&self) -> impl Iterator<Item = (CurrencyId, CurrencyCode, u8)> {
        self.ledger.accounts.currencies().map(|(id, currency)| (id, currency.code, currency.decimals))
    }

    /// The fees that the exchange has collected in a currency: the balance of the house account `fees`.
    #[must_use]
    pub fn collected(&self, currency: CurrencyId) -> Money {
        self.ledger.accounts.currency(currency).map_or(Money(0), |currency| currency.collected)
    }

    /// How many balances are still below zero after a bust or correction.
    #[must_use]
    pub fn unpaid_debts(&self) -> usize {
        self.ledger.unpaid_debts()
    }

    /// The number of open orders, including untriggered stops and orders waiting for an auction.
    #[must_use]
    pub fn resting_orders(&self) -> usize {
        self.orders.len()
    }

    /// The number of today's ClOrdIDs that are in memory. Before rules version 3, none are evicted.
    #[must_use]
    pub fn names_used(&self) -> usize {
        self.cl_ord_ids.len()
    }

    /// The number of ClOrdIDs that cannot be evicted: one per open order since rules version 3, and all of
    /// them before.
    #[must_use]
    pub fn names_needed(&self) -> usize {
        if self.rules.forgets_old_ids() { self.orders.len() } else { self.cl_ord_ids.len() }
    }

    /// The ClOrdID eviction watermark: ids used by commands up to this sequence number may have been evicted
    /// from memory. To detect duplicates of those ids, the exchange needs a gateway whose on-disk index is
    /// complete up to this point. `None` if nothing has been evicted.
    #[must_use]
    pub fn names_forgotten(&self) -> Option<Seq> {
        let evicted = self.cl_ord_ids.evicted;
        evicted.any.then_some(evicted.up_to)
    }

    /// Checks the consistency of the whole state. Takes time in proportion to its size: for tests and
    /// investigations.
    pub fn audit(&self) -> Result<(), Violation> {
        crate::audit::audit_state(self)
    }

    /// The code of a currency, and the decimal places of its smallest unit.
    #[must_use]
    pub fn currency(&self, currency: CurrencyId) -> Option<(CurrencyCode, u8)> {
        self.ledger.accounts.currency(currency).map(|found| (found.code, found.decimals))
    }

    /// All non-zero balances, available or reserved, by account and currency.
    pub fn cash_balances(&self) -> impl Iterator<Item = (AccountId, CurrencyId, Cash)> {
        self.ledger.all_balances().filter(|(_, _, cash)| *cash != Cash::default())
    }

    /// Positions and open orders of all accounts, in the order of the first use.
    pub fn holdings(&self) -> impl Iterator<Item = (AccountId, InstrumentId, &Holding)> {
        self.ledger
            .accounts
            .holdings()
            .map(|(_, account, instrument, holding)| (account, instrument, holding))
    }
}

//! Account balances and positions, derived from the events. The arithmetic must match the engine's, and
//! follows the rulebook (docs/reference/matching.md, section 7).

use crate::contracts::{Contracts, PositionKey};
use crate::history::{AccountMovement, MovementKind};
use crate::markets::Markets;
use crate::turnover::Turnover;
use exchange_control::period_report::Holder;
use exchange_control::trial_balance::Asset;
use exchange_messages::contracts::PositionChange;
use exchange_messages::event::{EventData, Filled, HoldResolved, MoneyTransferred, TradeSide};
use exchange_messages::market::{Balances, Fees, HouseFees};
use exchange_messages::terms::{Checks, InstrumentTerms, Side, Transfer, TransferMode};
use exchange_messages::{
    AccountId, CurrencyCode, CurrencyId, ExchangeEvent, InstrumentId, Money, ParticipantId, Price, Qty,
    TradeId,
};
use orders::{Instrument, OrderManager, RestingOrder};
use std::collections::{BTreeMap, BTreeSet};
use wire::event::Event;
use wire::{Nanos, SessionId};

/// A currency.
#[derive(Clone, Copy, Debug)]
pub struct Currency {
    /// Its code, such as USD.
    pub code: CurrencyCode,
    /// The number of digits after the decimal point.
    pub decimals: u8,
}

/// Each account's total by currency or instrument, including what is reserved for open orders.
type Holdings<K> = BTreeMap<(AccountId, K), i128>;

/// The balances of the accounts that the exchange's configuration defines ("configured accounts"). Accounts
/// that clients open through the API are in the `wallet` module. Nothing is validated here, because the
/// engine has already done so.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    /// All currencies and assets.
    pub currencies: BTreeMap<CurrencyId, Currency>,
    pub(crate) owners: BTreeMap<SessionId, ParticipantId>,
    pub(crate) accounts: BTreeMap<AccountId, ParticipantId>,
    pub(crate) money: Holdings<CurrencyId>,
    /// The amounts on hold for transfers. Zero entries are removed.
    pub(crate) held: Holdings<CurrencyId>,
    pub(crate) shares: Holdings<InstrumentId>,
    /// The last trade whose buy side was corrected, with its previous price and quantity. They are kept for
    /// the sell side's event of the same correction.
    pub(crate) corrected: Option<(TradeId, Price, Qty)>,
    /// The balance changes caused by the last event.
    pub(crate) movements: Vec<AccountMovement>,
    /// The money that the last event's trade moved in accounts that clients opened through the API. The
    /// `wallet` module tracks those accounts' balances, so each record's `balance` field is 0.
    pub(crate) settlements: Vec<AccountMovement>,
    /// Base assets, tick tables and fees.
    pub markets: Markets,
    /// Accounts by owner: all configured accounts, and the client-opened ones that have had an order.
    pub(crate) by_owner: BTreeSet<(ParticipantId, AccountId)>,
    /// The inverse of `owners`: each participant's sessions.
    pub(crate) sessions: BTreeSet<(ParticipantId, SessionId)>,
    /// Per currency: net deposits, and the balance of the house account `fees`.
    pub house: BTreeMap<CurrencyId, (i128, i128)>,
    /// Per instrument: the net deposits of its shares.
    pub(crate) deposited_shares: BTreeMap<InstrumentId, i128>,
    /// Today's trades, volume and fees.
    pub turnover: Turnover,
    /// The contracts and their pools.
    pub contracts: Contracts,
    /// Every change of a balance that the last event has caused, in any account, house account or pool.
    pub(crate) entries: Vec<(Holder, Asset, i128)>,
}

/// The figures from which one side of a trade is booked.
#[derive(Clone, Copy, Debug)]
struct FillTerms {
    price: Price,
    qty: Qty,
    fee: Money,
}

/// Why an account changes.
#[derive(Clone, Copy, Debug)]
struct Cause {
    at: Nanos,
    kind: MovementKind,
    trade: TradeId,
    /// The contract that is settled; 0 for other kinds.
    settled: InstrumentId,
}

impl Cause {
    const fn new(at: Nanos, kind: MovementKind, trade: TradeId) -> Self {
        Self { at, kind, trade, settled: InstrumentId(0) }
    }

    /// Builds the record of a balance change, or `None` if `amount` is zero.
    fn movement(
        self,
        account: AccountId,
        currency: CurrencyId,
        instrument: InstrumentId,
        amount: i128,
        balance: i128,
    ) -> Option<AccountMovement> {
        let Self { at, kind, trade, settled } = self;
        (amount != 0).then_some(AccountMovement {
            at,
            account,
            instrument,
            currency,
            kind,
            settled,
            reserved: 0,
            amount,
            balance,
            trade,
        })
    }
}

impl Ledger {
    /// Applies the next event. `orders` must not have applied it yet.
    pub(crate) fn apply(&mut self, event: &Event<'_>, orders: &OrderManager) {
        let header = event.header();
        self.movements.clear();
        self.settlements.clear();
        self.entries.clear();
        if let Some(transfers) = event.compact_transfers() {
            return transfers.iter().for_each(|(body, _)| self.transfer(header.timestamp, &body));
        }
        if header.copied().is_some() {
            return;
        }
        let Ok(data) = event.data() else { return };
        let at = header.timestamp;
        self.markets.apply(event, &data, || self.owners.get(&{ header.session }).copied(), orders);
        if let EventData::MoneyMoved(body) = data {
            let amount = if body.direction == Transfer::Deposit { body.amount.0 } else { -body.amount.0 };
            if event.attachments().value::<HouseFees>().is_some() {
                self.collect_fee(body.currency, -amount);
            } else {
                self.house.entry(body.currency).or_default().0 += amount;
                self.enter_net(Holder::Bank, Asset::Currency(body.currency), -amount);
            }
            if !self.accounts.contains_key(&{ body.account }) {
                self.enter(body.account, Asset::Currency(body.currency), amount);
            }
        }
        let transfer = |direction| {
            let kind = match direction {
                Transfer::Deposit => MovementKind::Deposit,
                Transfer::Withdrawal => MovementKind::Withdrawal,
            };
            Cause::new(at, kind, TradeId(0))
        };
        match data {
            EventData::CurrencyDefined(body) => {
                let currency = Currency { code: body.code, decimals: body.decimals };
                self.currencies.insert(body.currency, currency);
            }
            EventData::InstrumentDefined(body) => self.contracts.define(body.terms, event.attachments()),
            EventData::AccountDefined(body) => {
                self.accounts.insert(body.account, body.participant);
                self.by_owner.insert((body.participant, body.account));
            }
            EventData::Accepted(body) if event.attachments().value::<Balances>().is_some() => {
                self.by_owner
                    .extend(self.participant_of(header.session).map(|owner| (owner, body.order.account)));
            }
            EventData::SessionAssigned(body) | EventData::KeyChanged(body, _) => {
                let (session, participant) = (body.session, body.participant);
                self.owners
                    .remove(&session)
                    .into_iter()
                    .for_each(|before| _ = self.sessions.remove(&(before, session)));
                if participant != ParticipantId(0) {
                    self.owners.insert(session, participant);
                    self.sessions.insert((participant, session));
                }
            }
            EventData::MoneyMoved(body) if self.accounts.contains_key(&{ body.account }) => {
                let has = { body.available }.0 + { body.withheld }.0;
                let before = self.money.get(&(body.account, body.currency)).copied().unwrap_or(0);
                self.move_money(transfer(body.direction), body.account, body.currency, has - before);
            }
            EventData::MoneyTransferred(body) => self.transfer(at, body),
            EventData::MoneySent(body) => self.hold(body.debit, body.currency, { body.amount }.0),
            EventData::HoldResolved(body) => self.resolve_hold(at, body),
            EventData::LegPosted(body) => self.receive(at, body.account, body.currency, body.amount),
            EventData::SharesMoved(body) => {
                let sign = if body.direction == Transfer::Deposit { 1 } else { -1 };
                let deposited = sign * i128::from({ body.qty }.0);
                *self.deposited_shares.entry(body.instrument).or_default() += deposited;
                self.enter_net(Holder::Bank, Asset::Shares(body.instrument), -deposited);
                let has = i128::from(body.position);
                let before = self.shares.get(&(body.account, body.instrument)).copied().unwrap_or(0);
                self.move_shares(transfer(body.direction), body.account, body.instrument, has - before);
            }
            EventData::Filled(body) => {
                let terms = body.order.terms;
                if let Some(instrument) = orders.instrument(terms.instrument) {
                    self.fill(event, instrument, terms.side, body);
                }
            }
            EventData::TradeBusted(body) => {
                self.undo(at, &body.trade, body.trade.price, body.trade.qty, orders);
            }
            EventData::TradeCorrected(body) => self.correct(at, &body.trade, orders),
            EventData::ContractChanged(body) => {
                self.set_pool(body.instrument, body.pool);
                self.contracts.change(body, at, event.attachments());
                if self.contracts.is_removed(body.instrument) {
                    self.markets.remove(body.instrument);
                }
            }
            EventData::PositionSettled(body) => {
                let cause = Cause::new(at, MovementKind::Settlement, TradeId(0));
                let cause = Cause { settled: body.instrument, ..cause };
                self.pay_from_pool(cause, (body.account, body.instrument), body.paid, body.pool);
            }
            _ => {}
        }
    }

    /// Books what a contract's pool has paid for a position, which is negative if the account has paid.
    fn pay_from_pool(&mut self, cause: Cause, (account, id): PositionKey, paid: Money, pool: Money) {
        if let Some(currency) = self.set_pool(id, pool) {
            self.move_money(cause, account, currency, paid.0);
        }
    }

    /// Records the balance of a contract's pool that an event reports, and returns the pool's currency.
    fn set_pool(&mut self, id: InstrumentId, pool: Money) -> Option<CurrencyId> {
        let (currency, before) = self.contracts.set_pool(id, pool)?;
        self.enter_net(Holder::Pool(id), Asset::Currency(currency), pool.0 - before.0);
        Some(currency)
    }

    fn enter(&mut self, account: AccountId, asset: Asset, amount: i128) {
        self.entries.extend((amount != 0).then_some((Holder::Account(account), asset, amount)));
    }

    /// Enters a change of a house account or pool. Each gets one entry for an event, so that a correction which refunds a
    /// fee and charges it again inflates neither its debits nor its credits.
    fn enter_net(&mut self, holder: Holder, asset: Asset, amount: i128) {
        let earlier = self.entries.iter().position(|entry| (entry.0, entry.1) == (holder, asset));
        let amount = amount + earlier.map_or(0, |at| self.entries.remove(at).2);
        self.entries.extend((amount != 0).then_some((holder, asset, amount)));
    }

    fn collect_fee(&mut self, currency: CurrencyId, fee: i128) {
        self.house.entry(currency).or_default().1 += fee;
        self.enter_net(Holder::Fees, Asset::Currency(currency), fee);
    }

    fn charge_fee(&mut self, cause: Cause, account: AccountId, currency: CurrencyId, fee: i128) {
        let kind = if cause.kind == MovementKind::Trade { MovementKind::Fee } else { cause.kind };
        self.move_money(Cause { kind, ..cause }, account, currency, -fee);
        self.collect_fee(currency, fee);
    }

    /// Applies one side of a transfer. The `wallet` module has the balances of client-opened accounts.
    fn receive(&mut self, at: Nanos, account: AccountId, currency: CurrencyId, amount: Money) {
        if self.accounts.contains_key(&account) {
            let cause = Cause::new(at, MovementKind::Transfer, TradeId(0));
            self.move_money(cause, account, currency, amount.0);
        } else {
            self.enter(account, Asset::Currency(currency), amount.0);
        }
    }

    fn transfer(&mut self, at: Nanos, body: &MoneyTransferred) {
        let (debit, currency, amount) = (body.debit, body.currency, body.amount);
        if body.mode == TransferMode::Hold {
            return self.hold(debit, currency, amount.0);
        }
        self.receive(at, debit, currency, Money(-amount.0));
        self.receive(at, body.credit, currency, amount);
    }

    fn resolve_hold(&mut self, at: Nanos, body: &HoldResolved) {
        let (debit, currency, posted) = (body.debit, body.currency, body.posted);
        self.hold(debit, currency, -posted.0 - { body.released }.0);
        self.receive(at, debit, currency, Money(-posted.0));
        self.receive(at, body.credit, currency, posted);
    }

    fn hold(&mut self, account: AccountId, currency: CurrencyId, more: i128) {
        if self.accounts.contains_key(&account) {
            let held = self.held.entry((account, currency)).or_default();
            *held += more;
            if *held == 0 {
                self.held.remove(&(account, currency));
            }
        }
    }

    /// The amount that a configured account has on hold for transfers.
    #[must_use]
    pub(crate) fn held(&self, account: AccountId, currency: CurrencyId) -> Money {
        Money(self.held.get(&(account, currency)).copied().unwrap_or(0))
    }

    /// The balance changes caused by the last event.
    pub(crate) fn movements(&self) -> &[AccountMovement] {
        &self.movements
    }

    /// The participant that owns an account.
    pub fn owner_of(&self, account: AccountId) -> Option<ParticipantId> {
        self.accounts.get(&account).copied()
    }

    /// The participant that owns a session.
    pub fn participant_of(&self, session: SessionId) -> Option<ParticipantId> {
        self.owners.get(&session).copied()
    }

    /// The sessions and API keys of a participant, by number.
    pub fn sessions_of(&self, owner: ParticipantId) -> impl Iterator<Item = SessionId> {
        self.sessions.range((owner, SessionId(0))..=(owner, SessionId(u32::MAX))).map(|(_, session)| *session)
    }

    fn move_money(&mut self, cause: Cause, account: AccountId, currency: CurrencyId, amount: i128) {
        self.enter(account, Asset::Currency(currency), amount);
        if !self.accounts.contains_key(&account) {
            return self.settlements.extend(cause.movement(account, currency, InstrumentId(0), amount, 0));
        }
        let balance = self.money.entry((account, currency)).or_default();
        *balance += amount;
        let balance = *balance;
        self.movements.extend(cause.movement(account, currency, InstrumentId(0), amount, balance));
    }

    fn move_shares(&mut self, cause: Cause, account: AccountId, instrument: InstrumentId, amount: i128) {
        self.enter(account, Asset::Shares(instrument), amount);
        let balance = self.shares.entry((account, instrument)).or_default();
        *balance += amount;
        let balance = *balance;
        self.movements.extend(cause.movement(account, CurrencyId(0), instrument, amount, balance));
    }

    fn fill(&mut self, event: &Event<'_>, instrument: &Instrument, side: Side, body: &Filled) {
        let (price, qty, account) = (body.last_price, body.last_qty, body.order.account);
        let (cause, terms) =
            (Cause::new(event.header().timestamp, MovementKind::Trade, body.trade), &instrument.terms);
        self.book(cause, terms, account, side, FillTerms { price, qty, fee: body.fee }, 1);
        if { terms.instrument }.is_contract()
            && let Some(PositionChange { paid, pool, .. }) = event.attachments().value()
        {
            self.pay_from_pool(cause, (account, terms.instrument), paid, pool);
            self.charge_fee(cause, account, terms.currency, body.fee.0);
        }
    }

    fn undo(&mut self, at: Nanos, trade_side: &TradeSide, price: Price, qty: Qty, orders: &OrderManager) {
        let fee = orders
            .execution(trade_side.trade)
            .and_then(|trade| trade.party(trade_side.side))
            .map_or(trade_side.fee, |party| party.fee);
        if let Some(instrument) = orders.instrument(trade_side.instrument) {
            let cause = Cause::new(at, MovementKind::Correction, trade_side.trade);
            self.book(
                cause,
                &instrument.terms,
                trade_side.account,
                trade_side.side,
                FillTerms { price, qty, fee },
                -1,
            );
        }
    }

    /// Reverses one side of a trade and books it again with the corrected terms. A correction produces one
    /// event for the buy side, then one for the sell side. `orders` overwrites the trade's old price and
    /// quantity when it applies the first, so they are saved in `corrected` for use with the second.
    fn correct(&mut self, at: Nanos, trade_side: &TradeSide, orders: &OrderManager) {
        let known = orders.execution(trade_side.trade).map(|trade| (trade.trade, trade.price, trade.qty));
        let before = self
            .corrected
            .take()
            .filter(|(trade, ..)| trade_side.side == Side::Sell && *trade == { trade_side.trade });
        let Some((trade, price, qty)) = before.or(known) else { return };
        if trade_side.side == Side::Buy {
            self.corrected = Some((trade, price, qty));
        }
        self.undo(at, trade_side, price, qty, orders);
        if let Some(instrument) = orders.instrument(trade_side.instrument) {
            self.book(
                Cause::new(at, MovementKind::Correction, trade),
                &instrument.terms,
                trade_side.account,
                trade_side.side,
                FillTerms { price: trade_side.price, qty: trade_side.qty, fee: trade_side.fee },
                1,
            );
        }
    }

    /// Books one side of a trade if `sign` is 1, or reverses it if `sign` is -1. In a contract, this only counts the
    /// turnover.
    fn book(
        &mut self,
        cause: Cause,
        terms: &InstrumentTerms,
        account: AccountId,
        side: Side,
        FillTerms { price, qty, fee }: FillTerms,
        sign: i128,
    ) {
        let (value, trades) = (self.value(terms, price, qty), i128::from(side == Side::Buy));
        self.turnover.add(
            cause.at,
            terms.currency,
            [trades, trades * value, fee.0].map(|figure| sign * figure),
        );
        if terms.checks == Checks::None || { terms.instrument }.is_contract() {
            return;
        }
        let gains = if side == Side::Buy { sign } else { -sign };
        match self.base_amount(terms, qty) {
            Some((base, amount)) => self.move_money(cause, account, base, gains * amount),
            None => self.move_shares(cause, account, terms.instrument, gains * i128::from(qty.0)),
        }
        if terms.checks == Checks::Funds {
            self.move_money(cause, account, terms.currency, -gains * value);
            self.charge_fee(cause, account, terms.currency, sign * fee.0);
        }
    }

    /// An instrument's base asset, if it has one, and `qty` converted to that asset's minor units.
    pub fn base_amount(&self, terms: &InstrumentTerms, qty: Qty) -> Option<(CurrencyId, i128)> {
        let base = self.markets.base(terms.instrument)?;
        let finer = self.currency(base)?.decimals.saturating_sub(terms.quantity_decimals());
        Some((base, i128::from(qty.0) * 10_i128.pow(finer.into())))
    }

    /// The currency that an open order reserves, or `None` if it reserves shares.
    #[must_use]
    pub(crate) fn withheld_currency(&self, terms: &InstrumentTerms, side: Side) -> Option<CurrencyId> {
        if Markets::reserves_fee(terms.instrument, side) {
            Some(terms.currency)
        } else {
            self.markets.base(terms.instrument)
        }
    }

    /// The decimals of an instrument's quote currency.
    pub fn money_decimals(&self, terms: &InstrumentTerms) -> u8 {
        self.currency(terms.currency).map_or(terms.value_decimals(), |currency| currency.decimals)
    }

    /// Price times quantity in the currency's unit.
    pub fn value(&self, terms: &InstrumentTerms, price: Price, qty: Qty) -> i128 {
        let finer = u32::from(self.money_decimals(terms).saturating_sub(terms.value_decimals()));
        i128::from(price.0) * i128::from(qty.0) * 10_i128.pow(finer)
    }

    /// The factor that converts a contract's price × quantity into its currency's smallest unit.
    pub fn scale(&self, terms: &InstrumentTerms) -> u64 {
        // The engine lists no contract whose factor does not fit.
        u64::try_from(self.value(terms, Price(1), Qty(1))).unwrap_or(u64::MAX)
    }

    /// The amount reserved for an open order that is not reduce-only: money including the fee for a buy or in a
    /// contract, and shares or the base asset for a sell. It is 0 if the instrument has no funds check.
    #[must_use]
    pub(crate) fn needs(&self, terms: &InstrumentTerms, order: &RestingOrder) -> i128 {
        let leaves = order.view.leaves;
        let rate = self.markets.reserved_rate(terms, order.view.order);
        if let Some(listed) = self.contracts.get(terms.instrument) {
            let (side, fees) = (order.view.terms.side, Fees { maker: rate, taker: rate });
            return listed
                .contract
                .reservation(side, order.view.terms.price, leaves, self.scale(terms), fees)
                .0;
        }
        if terms.checks != Checks::Funds {
            return 0;
        }
        if { order.view.terms }.side == Side::Sell {
            return self.base_amount(terms, leaves).map_or(leaves.0.into(), |(_, amount)| amount);
        }
        let value = self.value(terms, order.price, leaves);
        value + value * i128::from(rate) / 1_000_000
    }

    /// The accounts of the participant that owns a session: first the configured ones, then the client-opened
    /// ones that have had an order.
    pub fn accounts_of(&self, session: SessionId) -> impl Iterator<Item = AccountId> {
        self.participant_of(session).into_iter().flat_map(|owner| self.trading_accounts(owner))
    }

    /// A participant's configured accounts, then its client-opened accounts that have had an order.
    pub fn trading_accounts(&self, owner: ParticipantId) -> impl Iterator<Item = AccountId> {
        self.by_owner.range((owner, AccountId(0))..=(owner, AccountId(u32::MAX))).map(|(_, account)| *account)
    }

    /// The money of an account, by currency.
    pub fn money_of(&self, account: AccountId) -> impl Iterator<Item = (CurrencyId, Money)> {
        let all = (account, CurrencyId(0))..=(account, CurrencyId(u16::MAX));
        self.money.range(all).map(|((_, currency), has)| (*currency, Money(*has)))
    }

    /// The shares of an account, by instrument.
    pub fn shares_of(&self, account: AccountId) -> impl Iterator<Item = (InstrumentId, i128)> {
        let all = (account, InstrumentId(0))..=(account, InstrumentId::ALL);
        self.shares.range(all).map(|((_, instrument), has)| (*instrument, *has))
    }

    /// The currency with this id.
    pub fn currency(&self, id: CurrencyId) -> Option<&Currency> {
        self.currencies.get(&id)
    }

    /// The name and the decimals of an asset.
    pub fn describe(&self, orders: &OrderManager, asset: Asset) -> (String, u8) {
        let described = match asset {
            Asset::Currency(id) => {
                self.currency(id).map(|currency| (currency.code.to_string(), currency.decimals))
            }
            Asset::Shares(id) => orders
                .instrument(id)
                .map(|known| ({ known.terms.symbol }.to_string(), known.terms.quantity_decimals())),
        };
        // An asset is defined before any account can hold it.
        described.unwrap_or_default()
    }

    /// Every balance except the money of client-opened accounts.
    pub(crate) fn balances(&self) -> impl Iterator<Item = (Holder, Asset, i128)> {
        let money = self
            .money
            .iter()
            .map(|(&(account, id), &balance)| (Holder::Account(account), Asset::Currency(id), balance));
        let shares = self
            .shares
            .iter()
            .map(|(&(account, id), &balance)| (Holder::Account(account), Asset::Shares(id), balance));
        let house = self.house.iter().flat_map(|(&id, &(deposited, fees))| {
            [(Holder::Fees, Asset::Currency(id), fees), (Holder::Bank, Asset::Currency(id), -deposited)]
        });
        let deposited = self
            .deposited_shares
            .iter()
            .map(|(&id, &deposited)| (Holder::Bank, Asset::Shares(id), -deposited));
        let pools = self.contracts.existing(0).map(|(_, listed)| {
            (Holder::Pool(listed.terms.instrument), Asset::Currency(listed.terms.currency), listed.pool.0)
        });
        money.chain(shares).chain(house).chain(deposited).chain(pools)
    }

    /// The currency with this code.
    pub fn find_currency(&self, code: impl AsRef<[u8]>) -> Option<(CurrencyId, Currency)> {
        let found = self.currencies.iter().find(|(_, currency)| currency.code.as_bytes() == code.as_ref());
        found.map(|(id, currency)| (*id, *currency))
    }
}

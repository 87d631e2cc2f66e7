//! §7 and §8: funds, settlement, limits and permissions. Open quantities and withheld money are summed over the open orders each
//! time.

use super::ledger::FIRST;
use super::order::Order;
use super::trading::{Party, Trade};
use super::{ClOrdIdUse, Fault, Model, Position};
use crate::support::OwnedExtension;
use exchange_messages::command::{BustTrade, CorrectTrade};
use exchange_messages::event::{OrderStatus, RejectReason, TradeBusted, TradeCorrected, TradeSide};
use exchange_messages::extension::{ExecutionChange, LastReport, OrderState};
use exchange_messages::terms::{AccountStatus, Checks, Overdraft, Permission, RiskLimits, Side};
use exchange_messages::{AccountId, CurrencyId, InstrumentId, Money, Notional, Price, Qty, TradeId};
use wire::Outbound;
use wire::operators::OperatorAction;

impl Model {
    /// What is checked in fact. A contract is announced with risk checks, but checks funds too.
    pub(super) fn checks(&self, instrument: InstrumentId) -> Checks {
        if self.is_contract(instrument) {
            Checks::Funds
        } else {
            self.instruments[&instrument.0].terms.checks
        }
    }

    /// The value of one unit of quantity at one unit of price.
    pub fn unit_value(&self, instrument: InstrumentId) -> i128 {
        self.value(instrument, 1, 1)
    }

    /// Price × quantity in the smallest unit of the currency, or in units of the value without a currency.
    pub(super) fn value(&self, instrument: InstrumentId, price: i64, qty: u64) -> i128 {
        let terms = &self.instruments[&instrument.0].terms;
        let plain = i128::from(price) * i128::from(qty);
        match self.currencies.get(&{ terms.currency }.0) {
            Some((decimals, _)) => {
                plain * 10i128.pow(u32::from(decimals - terms.price_decimals - self.qty_decimals(terms)))
            }
            None => plain,
        }
    }

    /// value × rate / 1,000,000, rounded towards zero, without overflow.
    fn part(&self, value: i128, rate: i32) -> i128 {
        let (whole, rest) = (value / 1_000_000, value % 1_000_000);
        let up = if self.fault == Some(Fault::FeeRoundedUp) { 999_999 } else { 0 };
        whole * i128::from(rate) + (rest * i128::from(rate) + up) / 1_000_000
    }

    /// The fee of a fill; 0 without checks of funds.
    pub(super) fn fee(&self, instrument: InstrumentId, rate: i32, price: i64, qty: u64) -> i128 {
        if self.checks(instrument) != Checks::Funds {
            return 0;
        }
        self.part(self.value(instrument, self.fee_price(instrument, price), qty), rate)
    }

    pub(super) fn with_taker_fee(&self, order: &Order, value: i128) -> i128 {
        value + self.part(value, order.fees.taker)
    }

    /// The money that an open buy withholds, or any open order in a contract.
    pub(super) fn required_funds(&self, order: &Order) -> i128 {
        let (id, price, qty) = (order.ask.instrument, order.funded_at, order.leaves());
        let charged = self.value(id, self.fee_price(id, price), qty);
        self.value(id, self.margin(id, order.ask.side, price), qty)
            + self.part(charged, { order.fees.maker }.max(order.fees.taker))
    }

    /// The currency and the amount that an open order withholds; `None` if it withholds shares, or nothing.
    fn withheld_by(&self, order: &Order) -> Option<(u16, i128)> {
        let terms = &self.instruments[&order.ask.instrument.0].terms;
        match order.ask.side {
            _ if order.is_reduce_only => None,
            _ if self.is_contract(order.ask.instrument) => {
                Some(({ terms.currency }.0, self.required_funds(order)))
            }
            _ if terms.checks != Checks::Funds => None,
            Side::Buy => Some(({ terms.currency }.0, self.required_funds(order))),
            Side::Sell if self.fault == Some(Fault::BaseAssetNotWithheld) => None,
            Side::Sell => self
                .base_of(order.ask.instrument)
                .map(|(base, unit)| (base, i128::from(order.leaves()) * unit)),
        }
    }

    /// A planted fault: the money that a cancelled buy has withheld is lost.
    pub(super) fn leak(&mut self, order: &Order) {
        let instrument = order.ask.instrument;
        if self.fault == Some(Fault::WithheldNotReleased)
            && order.ask.side == Side::Buy
            && self.checks(instrument) == Checks::Funds
        {
            let currency = { self.instruments[&instrument.0].terms.currency }.0;
            let lost = self.required_funds(order);
            *self.leaked.entry((order.account, currency)).or_default() += lost;
        }
    }

    fn withheld(&self, account: u32, currency: u16) -> i128 {
        let orders = self.orders.iter().filter(|o| o.account == account).filter_map(|o| self.withheld_by(o));
        let open: i128 = orders.filter(|(of, _)| *of == currency).map(|(_, amount)| amount).sum();
        let leaked = self.leaked.get(&(account, currency)).copied().unwrap_or(0);
        open + self.held(account, currency) + leaked
    }

    /// Available, and withheld.
    pub fn cash(&self, account: AccountId, currency: CurrencyId) -> (Money, Money) {
        let all = self.money.get(&(account.0, currency.0)).copied().unwrap_or(0);
        let withheld = self.withheld(account.0, currency.0);
        (Money(all - withheld), Money(withheld))
    }

    /// Zero in an instrument without account checks.
    pub fn holding(&self, account: AccountId, instrument: InstrumentId) -> Position {
        let key = (account.0, instrument.0);
        let mut holding = Position {
            position: self.positions.get(&key).copied().unwrap_or(0),
            day_volume: self.volumes.get(&key).copied().unwrap_or(0),
            ..Position::default()
        };
        if !self.instruments.contains_key(&instrument.0) || self.checks(instrument) == Checks::None {
            return holding;
        }
        for o in self.orders.iter().filter(|o| (o.account, o.ask.instrument) == (account.0, instrument)) {
            holding.open_orders += 1;
            match o.ask.side {
                Side::Buy => holding.open_buys += o.leaves(),
                Side::Sell => holding.open_sells += o.leaves(),
            }
        }
        holding
    }

    /// The same as limits and permissions see it: the position in a base asset is the balance.
    fn checked_holding(&self, account: u32, instrument: InstrumentId) -> Position {
        let mut holding = self.holding(AccountId(account), instrument);
        if let Some((base, unit)) = self.base_of(instrument) {
            holding.position = self.money.get(&(account, base)).copied().unwrap_or(0) / unit;
        }
        holding
    }

    /// The owner of the order's account, if that exists for its instrument. Opened accounts trade only where funds are checked.
    pub(super) fn trader_of(&self, order: &Order) -> Option<u32> {
        let exists = order.account < FIRST || self.checks(order.ask.instrument) == Checks::Funds;
        self.trading_owner(order.account).filter(|_| exists)
    }

    /// The owner of an account that operators' commands about trading may name.
    pub(super) fn trading_owner(&self, account: u32) -> Option<u32> {
        self.account_owner(account).filter(|_| account < FIRST || self.rules >= 6)
    }

    /// §7: whether an opened account may trade in an instrument.
    fn may_trade(&self, account: u32, instrument: InstrumentId) -> bool {
        let has_own_rights = self.risk.keys().chain(self.permissions.keys()).any(|(of, _)| *of == account)
            || self.contracts.unblocked.contains(&account);
        let is_limited = self.account_owner(account).is_some_and(|owner| self.limited.contains(&owner));
        let is_first = self.rules_7.customers.values().any(|first| first.0 == account);
        let has_sums = self.default_limits(account, instrument).is_some_and(
            |limits| { limits.position }.0 + { limits.day_volume }.0 + u64::from(limits.open_orders) > 0,
        );
        self.status_of(AccountId(account)) == (AccountStatus::Open, Overdraft::Refused)
            && !self.currencies_of(instrument).iter().any(|currency| self.has_bounds(account, *currency))
            && (has_own_rights || !is_limited && (is_first || !has_sums))
    }

    /// Under rules 6, a participant with a restricted account stays limited for good.
    pub(super) fn find_limited(&mut self) {
        let limits = self.risk.iter().filter(|(_, limits)| **limits != RiskLimits::default());
        let permissions = self.permissions.iter().filter(|(_, permission)| **permission != Permission::Trade);
        let accounts = limits.map(|(of, _)| of.0).chain(permissions.map(|(of, _)| of.0));
        let owners: Vec<u32> = accounts.filter_map(|account| self.account_owner(account)).collect();
        self.limited.extend(owners);
    }

    pub fn collected(&self, currency: CurrencyId) -> Money {
        Money(self.collected.get(&currency.0).copied().unwrap_or(0))
    }

    fn limits_of(&self, account: u32, instrument: InstrumentId) -> RiskLimits {
        let own = self.risk.get(&(account, instrument.0));
        let general =
            self.risk.get(&(account, InstrumentId::ALL.0)).filter(|limits| **limits != RiskLimits::default());
        own.or(general).copied().or(self.default_limits(account, instrument)).unwrap_or_default()
    }

    /// Check 16, the part about the account: its permission (§8). `old` is the present order if this is a replace.
    pub(super) fn check_permission(&self, order: &Order, old: Option<&Order>) -> Result<(), RejectReason> {
        let instrument = order.ask.instrument;
        if self.trader_of(order).is_none() {
            return Ok(());
        }
        if order.account >= FIRST && !self.may_trade(order.account, instrument) {
            return Err(RejectReason::NotPermitted);
        }
        let own = self.permissions.get(&(order.account, instrument.0));
        let permission = own.or_else(|| self.permissions.get(&(order.account, InstrumentId::ALL.0)));
        let permission = permission.copied().unwrap_or(Permission::Trade);
        let allowed = match permission.max(self.permission_by_status(order.account)) {
            Permission::Trade => true,
            Permission::Nothing => false,
            Permission::CloseOnly if self.checks(instrument) == Checks::None => false,
            Permission::CloseOnly => {
                let held = self.checked_holding(order.account, instrument);
                let before = old.map_or(0, Order::leaves);
                let (owned, open) = match order.ask.side {
                    Side::Buy => (-held.position, held.open_buys - before),
                    Side::Sell => (held.position, held.open_sells - before),
                };
                let rest = owned - i128::from(open);
                let through = self.fault == Some(Fault::CloseOnlyOpensOtherSide) && rest > 0;
                through || i128::from(order.leaves()) <= rest
            }
        };
        if allowed { Ok(()) } else { Err(RejectReason::NotPermitted) }
    }

    /// Checks 17 and 18. `old` is the present order if this is a replace.
    pub(super) fn check_risk_limits(
        &self,
        order: &Order,
        old: Option<&Order>,
        at_once: bool,
    ) -> Result<(), RejectReason> {
        let instrument = order.ask.instrument;
        let checks = self.checks(instrument);
        if checks == Checks::None {
            return Ok(());
        }
        let limits = self.limits_of(order.account, instrument);
        let over = |amount: i128, limit: i128| limit != 0 && amount > limit;
        let held = self.checked_holding(order.account, instrument);
        let (mut buys, mut sells) = (i128::from(held.open_buys), i128::from(held.open_sells));
        if let Some(old) = old {
            match old.ask.side {
                Side::Buy => buys -= i128::from(old.leaves()),
                Side::Sell => sells -= i128::from(old.leaves()),
            }
        }
        let qty = i128::from(order.leaves());
        if over(i128::from(order.ask.qty), i128::from({ limits.order_qty }.0)) {
            return Err(RejectReason::OrderQtyLimit);
        }
        let (value, cost) = self.value_and_cost(order, at_once);
        if over(value, { limits.order_value }.0) && !self.only_closes(order, old) {
            return Err(RejectReason::OrderValueLimit);
        }
        let (mut long, mut short) = (held.position + buys, held.position - sells);
        if self.fault == Some(Fault::PositionLimitIgnoresOpenOrders) {
            (long, short) = (held.position, held.position);
        }
        let reach = match order.ask.side {
            Side::Buy => long + qty,
            Side::Sell => -(short - qty),
        };
        if over(reach, i128::from({ limits.position }.0)) {
            return Err(RejectReason::PositionLimit);
        }
        if over(i128::from(held.day_volume) + buys + sells + qty, i128::from({ limits.day_volume }.0)) {
            return Err(RejectReason::DayVolumeLimit);
        }
        if old.is_none() && over(i128::from(held.open_orders) + 1, i128::from(limits.open_orders)) {
            return Err(RejectReason::OpenOrdersLimit);
        }
        if self.is_contract(instrument) && reach > 1 << 60 {
            return Err(RejectReason::PositionLimit);
        }
        if order.is_reduce_only {
            return self.check_reduce_only(order, old);
        }
        if let Some((currency, needed)) = self.withheld_by(order) {
            let withheld = old.and_then(|old| self.withheld_by(old)).map_or(0, |(_, amount)| amount);
            let cost = if order.ask.side == Side::Buy { cost } else { 0 };
            if needed + cost - withheld > self.cash(AccountId(order.account), CurrencyId(currency)).0.0 {
                return Err(RejectReason::InsufficientFunds);
            }
        } else if checks == Checks::Funds && qty > held.position - sells {
            return Err(RejectReason::InsufficientShares);
        }
        Ok(())
    }

    /// Moves money and shares of a trade: `way` is 1 to settle it, -1 to reverse it.
    pub(super) fn settle(&mut self, trade: &Trade, way: i128) {
        let checks = self.checks(trade.instrument);
        if checks == Checks::None || self.is_contract(trade.instrument) {
            return;
        }
        let (buyer, seller) = (trade.buyer.account.0, trade.seller.account.0);
        let qty = i128::from(trade.qty) * way;
        if let Some((base, unit)) = self.base_of(trade.instrument) {
            *self.money.entry((buyer, base)).or_default() += qty * unit;
            *self.money.entry((seller, base)).or_default() -= qty * unit;
        } else {
            *self.positions.entry((buyer, trade.instrument.0)).or_default() += qty;
            *self.positions.entry((seller, trade.instrument.0)).or_default() -= qty;
        }
        if checks == Checks::Funds {
            let currency = { self.instruments[&trade.instrument.0].terms.currency }.0;
            let value = self.value(trade.instrument, trade.price, trade.qty);
            let kept = way == -1 && self.fault == Some(Fault::BustKeepsFee);
            let fees = if kept { [0, 0] } else { [trade.buyer.fee, trade.seller.fee] };
            *self.money.entry((buyer, currency)).or_default() -= (value + fees[0]) * way;
            *self.money.entry((seller, currency)).or_default() += (value - fees[1]) * way;
            *self.collected.entry(currency).or_default() += (fees[0] + fees[1]) * way;
        }
    }

    pub(super) fn count_volume(&mut self, trade: &Trade) {
        if self.checks(trade.instrument) != Checks::None && self.fault != Some(Fault::DayVolumeNotCounted) {
            for account in [trade.buyer.account.0, trade.seller.account.0] {
                *self.volumes.entry((account, trade.instrument.0)).or_default() += trade.qty;
            }
        }
    }

    fn trade_side(trade: &Trade, party: &Party, side: Side) -> TradeSide {
        TradeSide {
            trade: TradeId(trade.id),
            order: party.order,
            instrument: trade.instrument,
            account: party.account,
            cl_ord_id: party.name,
            side,
            reserved: [0; 3],
            price: Price(trade.price),
            qty: Qty(trade.qty),
            fee: Money(party.fee),
        }
    }

    pub(super) fn bust(&mut self, c: &BustTrade) {
        let Some(at) = self.trades.iter().position(|t| t.id == { c.trade }.0 && !t.undone) else {
            return self.refuse(0x4C, RejectReason::UnknownTrade);
        };
        let trade = self.trades[at];
        if trade.instrument.is_contract() {
            return self.refuse(0x4C, RejectReason::UnsupportedOrder);
        }
        let Some(leaves_debt) = self.settle_again(0x4C, &trade, None) else { return };
        self.trades[at].undone = true;
        let act: OperatorAction = c.act;
        for (party, side) in [(trade.buyer, Side::Buy), (trade.seller, Side::Sell)] {
            let mut trade_side = Self::trade_side(&trade, &party, side);
            let more = self.amend_order(&party, &mut trade_side, (trade.price, trade.qty), (0, 0));
            self.report_extended(party.session, TradeBusted { trade: trade_side, act }, more);
        }
        self.restore_prices(trade.instrument, trade.price, act);
        if leaves_debt {
            self.announce_nothing(act);
        }
    }

    /// Reverses a trade and settles the corrected one. Returns whether that leaves a debt; `None` if it is refused for that.
    fn settle_again(&mut self, kind: u8, was: &Trade, is: Option<&Trade>) -> Option<bool> {
        for account in [was.buyer.account.0, was.seller.account.0] {
            if self.checks(was.instrument) == Checks::None {
                break;
            } else if !self.has_holding(account, was.instrument) {
                self.refuse(kind, RejectReason::BookFull);
                return None;
            }
            self.holdings.insert((account, was.instrument.0));
        }
        let before = self.available_around(was);
        let kept = (self.money.clone(), self.positions.clone(), self.collected.clone());
        self.settle(was, -1);
        is.into_iter().for_each(|is| self.settle(is, 1));
        let leaves_debt = self.leaves_debt(was, &before);
        if leaves_debt && self.attached.get().value::<exchange_messages::operators::UnlessDebt>().is_some() {
            (self.money, self.positions, self.collected) = kept;
            self.refuse(kind, RejectReason::InsufficientFunds);
            return None;
        }
        Some(leaves_debt)
    }

    /// Rules 2: changes the filled quantity of an order, keeps its open one, and reports its new state.
    fn amend_order(
        &mut self,
        party: &Party,
        told: &mut TradeSide,
        was: (i64, u64),
        is: (i64, u64),
    ) -> Option<OwnedExtension> {
        if self.rules < 2 {
            return None;
        }
        let value = |(price, qty): (i64, u64)| price.unsigned_abs() as u128 * qty as u128;
        let cum = |before: u64| before.saturating_sub(was.1) + is.1;
        let notional = |before: u128| before.saturating_sub(value(was)) + value(is);
        let id = party.order.0;
        let (was, is) = if self.fault == Some(Fault::BustKeepsOrderFilled) { (was, was) } else { (was, is) };
        let view = if let Some(order) = self.orders.iter_mut().find(|order| order.id == id) {
            let leaves = order.leaves();
            order.cum = cum(order.cum);
            order.notional = notional(order.notional);
            order.ask.qty = order.cum + leaves;
            order.view()
        } else {
            // It is found by the name that it had when it was filled.
            let name = self.cl_ord_ids.get(&(party.session, party.name));
            let is_known = matches!(
                name,
                Some(ClOrdIdUse::Closed(order, _) | ClOrdIdUse::Redirect(order)) if *order == id
            );
            let over = self.cl_ord_ids.values_mut().find_map(|used| match used {
                ClOrdIdUse::Closed(order, view) if *order == id => Some(view),
                _ => None,
            });
            let Some(view) = over.filter(|_| is_known) else {
                return Some(Self::forgotten_execution(party, is, value(is)));
            };
            view.cum = Qty(cum({ view.cum }.0));
            view.notional = Notional(notional({ view.notional }.0));
            if view.status == OrderStatus::Filled && is.1 < was.1 {
                view.status = OrderStatus::Cancelled;
            }
            *view
        };
        told.cl_ord_id = view.cl_ord_id;
        let order = OrderState {
            cum: view.cum,
            leaves: view.leaves,
            notional: view.notional,
            status: view.status,
            reserved: [0; 7],
        };
        let (execution, told_by) = party.told_by;
        let execution = Outbound(execution);
        Some(OwnedExtension::Execution(ExecutionChange { execution, told_by, reserved: [0; 7], order }))
    }

    /// An execution of an order that is forgotten: only the execution itself is known.
    fn forgotten_execution(party: &Party, is: (i64, u64), value: u128) -> OwnedExtension {
        let order = OrderState {
            cum: Qty(is.1),
            leaves: Qty(0),
            notional: Notional(value),
            status: OrderStatus::Cancelled,
            reserved: [0; 7],
        };
        let (execution, told_by) = party.told_by;
        let execution = Outbound(execution);
        OwnedExtension::Execution(ExecutionChange { execution, told_by, reserved: [0; 7], order })
    }

    pub(super) fn correct(&mut self, c: &CorrectTrade) {
        let Some(at) = self.trades.iter().position(|t| t.id == { c.trade }.0 && !t.undone) else {
            return self.refuse(0x4D, RejectReason::UnknownTrade);
        };
        let (price, qty, mut trade) = ({ c.price }.0, { c.qty }.0, self.trades[at]);
        if trade.instrument.is_contract() {
            return self.refuse(0x4D, RejectReason::UnsupportedOrder);
        }
        let terms = &self.instruments[&trade.instrument.0].terms;
        let prices = (1..=1 << 40).contains(&price) && price % { terms.tick }.0 == 0;
        let qtys = (1..=1 << 40).contains(&qty) && qty % { terms.lot }.0 == 0;
        if !prices || !qtys || self.rules >= 7 && qty > trade.qty {
            return self.refuse(0x4D, RejectReason::OutOfRange);
        }
        let was = (trade.price, trade.qty);
        let before = trade;
        (trade.price, trade.qty) = (price, qty);
        trade.buyer.fee = self.fee(trade.instrument, trade.buyer.rate, price, qty);
        trade.seller.fee = self.fee(trade.instrument, trade.seller.rate, price, qty);
        let Some(leaves_debt) = self.settle_again(0x4D, &before, Some(&trade)) else { return };
        let act: OperatorAction = c.act;
        for (party, side) in [(trade.buyer, Side::Buy), (trade.seller, Side::Sell)] {
            let mut trade_side = Self::trade_side(&trade, &party, side);
            let more = self.amend_order(&party, &mut trade_side, was, (price, qty));
            let told_by = (self.next_event(), LastReport::Correction);
            let kept = if side == Side::Buy { &mut trade.buyer } else { &mut trade.seller };
            kept.told_by = if self.rules < 2 { party.told_by } else { told_by };
            self.report_extended(party.session, TradeCorrected { trade: trade_side, act }, more);
        }
        self.trades[at] = trade;
        self.restore_prices(trade.instrument, was.0, act);
        if leaves_debt {
            self.announce_nothing(act);
        }
    }
}

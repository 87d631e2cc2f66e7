//! End-of-day reports of balances, positions, open orders and instruments, taken from the engine's own state.

use crate::cells::Amount;
use crate::days::TradingDay;
use crate::file::{self, EventRange};
use crate::long_ids::Strings;
use crate::parts::File;
use crate::record_builder::{RecordBuilder, some};
use crate::records::{
    Balance, HouseAccount, HouseBalance, Listing, NamedAccount, OpenOrder, Position, Queue, StatePosition,
};
use crate::table::TableData;
use exchange::{Exchange, Replica};
use exchange_messages::event::OrderView;
use exchange_messages::terms::Side;
use exchange_messages::{ClOrdId, Money};
use follower::EventPosition;
use persist::Bytes;
use std::collections::BTreeMap;
use wire::{Nanos, Outbound};

/// The file name of every end-of-day report within its table and day folder.
pub(crate) const FILE_NAME: &str = "midnight.parquet";

/// Builds the end-of-day files from `replica`, the engine's state after the day's last frame. They replace
/// any earlier files for that day.
#[must_use]
pub fn files(
    replica: &Replica<Exchange>,
    records: &RecordBuilder,
    day: TradingDay,
    cluster: u64,
) -> Vec<File> {
    let (exchange, at) = (replica.machine(), replica.position());
    let (time, log) = (day.last(), StatePosition { sequence: at.seq, epoch: at.epoch });
    let day = day.date;
    let next = replica.outbound();
    let upto = EventPosition { outbound: Outbound(next.0.saturating_sub(1)), cause: at };
    let mut balances = TableData::of::<Balance>().with_strings(strings(exchange));
    // Merge-join the opened accounts with the balances. Both are sorted by account number.
    let mut opened = exchange.opened_accounts().peekable();
    for (account, currency, cash) in exchange.cash_balances() {
        let Some((currency, decimals)) = exchange.currency(currency) else { continue };
        let (participant, name) = records.owner(account);
        while opened.next_if(|(other, ..)| *other < account).is_some() {}
        let account_name = opened.peek().filter(|(other, ..)| *other == account).map(|(_, name, _)| *name);
        let (available, withheld) =
            (Amount::money(cash.available, decimals), Amount::money(cash.withheld, decimals));
        balances.push(&Balance {
            time,
            account,
            participant,
            name,
            currency,
            available,
            withheld,
            log,
            account_name,
        });
    }
    let mut positions = TableData::of::<Position>();
    for (account, instrument, holding) in exchange.holdings() {
        let Some(known) = exchange.instrument(instrument) else { continue };
        let (participant, name) = records.owner(account);
        let entry_price =
            instrument.is_contract().then(|| exchange.position(account, instrument).entry_price());
        positions.push(&Position {
            time,
            account,
            participant,
            name,
            symbol: known.terms.symbol,
            position: holding.position,
            open_buys: holding.open_buys,
            open_sells: holding.open_sells,
            log,
            quantity_decimals: some(known.terms.quantity_decimals().into()),
            entry_price: entry_price
                .and_then(some)
                .map(|price| Amount::price(price, known.terms.price_decimals)),
        });
    }
    let (books, range) = (books(exchange, time, log), EventRange { cluster, from: Outbound(1), upto });
    let tables = [
        ("accounts", accounts(exchange)),
        ("balances", balances),
        ("house_balances", house_balances(exchange, time, log)),
        ("positions", positions),
        ("books", books),
        ("instruments", instruments(exchange, time, log)),
    ];
    let write = |(name, table): (&str, TableData)| {
        let bytes = file::write(&table, range).expect("a table has the columns of its rows");
        File { path: format!("{name}/day={day}/{FILE_NAME}"), bytes: bytes.into() }
    };
    tables.into_iter().map(write).collect()
}

fn strings(exchange: &Exchange) -> Strings {
    let with_key = |string: &str| Some((ClOrdId::key_of(string.as_bytes()).ok()?, Bytes(string.into())));
    exchange.long_ids().filter_map(with_key).collect()
}

fn accounts(exchange: &Exchange) -> TableData {
    let mut table = TableData::of::<NamedAccount>().with_strings(strings(exchange));
    for (account, account_name, participant) in exchange.opened_accounts() {
        table.push(&NamedAccount { account, account_name, participant });
    }
    table
}

fn house_balances(exchange: &Exchange, time: Nanos, log: StatePosition) -> TableData {
    let mut table = TableData::of::<HouseBalance>();
    let mut pools = BTreeMap::<_, Money>::new();
    for view in exchange.contracts() {
        if let Some(known) = exchange.instrument(view.id) {
            pools.entry(known.terms.currency).or_default().0 += view.pool.0;
        }
    }
    for (id, currency, decimals) in exchange.currencies() {
        let own = [
            (HouseAccount::Bank, Money(-exchange.deposited(id).0)),
            (HouseAccount::Fees, exchange.collected(id)),
        ];
        for (account, money) in own.into_iter().chain(pools.get(&id).map(|pool| (HouseAccount::Pools, *pool)))
        {
            table.push(&HouseBalance {
                time,
                account,
                currency,
                balance: Amount::money(money, decimals),
                log,
            });
        }
    }
    table
}

fn instruments(exchange: &Exchange, time: Nanos, log: StatePosition) -> TableData {
    let code = |currency| exchange.currency(currency).map(|(code, _)| code);
    let mut table = TableData::of::<Listing>();
    for terms in exchange.instruments().map(|known| known.terms) {
        let (symbol, instrument, currency) = (terms.symbol, terms.instrument, code(terms.currency));
        let base_currency = exchange.market_terms(instrument).and_then(|market| code(market.base));
        table.push(&Listing { time, symbol, instrument, currency, base_currency, log });
    }
    table
}

fn books(exchange: &Exchange, time: Nanos, log: StatePosition) -> TableData {
    let mut table = TableData::of::<OpenOrder>().with_strings(strings(exchange));
    for known in exchange.instruments() {
        let terms = known.terms;
        let (id, decimals) = (terms.instrument, terms.price_decimals);
        let mut put = |queue, orders: &mut dyn Iterator<Item = OrderView>| {
            for (before, view) in (0..).zip(orders) {
                let order_terms = view.terms;
                table.push(&OpenOrder {
                    time,
                    symbol: terms.symbol,
                    queue,
                    side: order_terms.side,
                    before,
                    order: view.order,
                    client_order: view.cl_ord_id,
                    account: some(view.account),
                    order_type: order_terms.order_type,
                    time_in_force: order_terms.time_in_force,
                    limit: some(order_terms.price).map(|price| Amount::price(price, decimals)),
                    stop: some(order_terms.stop_price).map(|price| Amount::price(price, decimals)),
                    quantity: order_terms.qty,
                    shown: some(order_terms.display),
                    filled: view.cum,
                    open: view.leaves,
                    log,
                    quantity_decimals: some(terms.quantity_decimals().into()),
                });
            }
        };
        for side in [Side::Buy, Side::Sell] {
            if let Some(book) = exchange.book(id) {
                put(Queue::Book, &mut exchange.market_orders(id, side).chain(book.queue(side)));
            }
            put(Queue::Stops, &mut exchange.stops(id, side));
        }
        put(Queue::Close, &mut exchange.waiting(id));
    }
    table
}

//! Differential test: engine and model execute the same commands, and must have the same events and state.

mod attached;
mod batches;
mod contracts;
mod coverage;
mod draw;
mod encoded;
mod generator;
mod invariants;
mod keys;
mod ledger;
mod markets;
mod operators;
mod owned_command;
mod questions;
mod rules_7;
mod shrink;
mod traders;

pub use coverage::Coverage;
pub use draw::{Draw, NUMBERS};
pub use encoded::Encoded;
pub use generator::Generator;
pub use owned_command::OwnedCommand;
pub use shrink::{Step, shortest};

use crate::naive::{Fault, Market, Model};
use crate::support::{Log, OwnedEvent, TestVenue};
use exchange::Limits;
use exchange_messages::market::HouseFees;
use exchange_messages::terms::{Side, Transfer};
use exchange_messages::{AccountId, CurrencyId, InstrumentId};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use wire::{Frame, Incarnation, NodeId};

/// The registry sizes that are compared. Numbers above them are used too, and refused.
pub const INSTRUMENTS: u32 = 8;
pub const ACCOUNTS: u32 = 8;
pub const CURRENCIES: u16 = 4;

/// Limits so small that each is reached now and then.
pub const WORLD: Limits = Limits {
    instruments: 8,
    sessions: 5,
    resting_orders: 100,
    names: 30_000,
    accounts: 8,
    holdings: 40,
    participants: 8,
    currencies: 4,
    trades: 24,
    levels: 1 << 12,
    events_reserved: 64,
};

/// The same with room for contracts.
pub const WITH_CONTRACTS: Limits = Limits { instruments: 14, holdings: 80, ..WORLD };

/// Engine and model, side by side.
pub struct Pair {
    pub venue: TestVenue,
    pub model: Model,
    pub coverage: Coverage,
    /// Deposits less withdrawals, by the events of the engine.
    money: BTreeMap<u16, i128>,
    shares: BTreeMap<u32, i128>,
    /// The balances that were negative after the last command, while contracts exist.
    debtors: BTreeSet<(AccountId, CurrencyId)>,
}

impl Pair {
    pub fn new(limits: Limits, fault: Option<Fault>) -> Self {
        Self {
            venue: TestVenue::blank(limits),
            model: Model::new(limits, fault),
            coverage: Coverage::default(),
            money: BTreeMap::new(),
            shares: BTreeMap::new(),
            debtors: BTreeSet::new(),
        }
    }

    /// Executes the command on both sides. An error says how the events differ, or that the engine has panicked.
    pub fn apply(
        &mut self,
        source: NodeId,
        incarnation: Incarnation,
        owned: &OwnedCommand,
    ) -> Result<(), String> {
        let bytes = owned.stamp(&mut self.venue.log, source, incarnation);
        self.apply_command(Frame::read(&bytes).expect("just stamped"), owned)
    }

    /// Like [`Pair::apply`], for a request that arrived at its gateway `age` ago.
    pub fn apply_aged(&mut self, step: &Step, age: wire::Nanos) -> Result<(), String> {
        let bytes = step.command.stamp_aged(&mut self.venue.log, step.source, step.incarnation, age);
        self.apply_command(Frame::read(&bytes).expect("just stamped"), &step.command)
    }

    /// Like [`Pair::apply`] for each step, but lets the commands share frames where a gateway would. Returns how
    /// many frames they took.
    pub fn apply_shared(&mut self, steps: &[Step]) -> Result<usize, String> {
        let alone =
            steps.iter().map(|step| step.command.stamp(&mut Log::new(), step.source, step.incarnation));
        let (frames, mut steps) = (self.venue.log.stamp_shared(alone), steps.iter());
        for bytes in &frames {
            let commands = Frame::read(bytes).and_then(|frame| frame.commands()).expect("just stamped");
            let mut commands = commands.after(self.venue.replica.position());
            while let Some(command) = commands.next_command() {
                self.apply_command(command, &steps.next().ok_or("a frame has a surplus command")?.command)?;
            }
        }
        steps.next().map_or(Ok(frames.len()), |step| Err(format!("{:?} is in no frame", step.command)))
    }

    fn apply_command(&mut self, frame: Frame<'_>, owned: &OwnedCommand) -> Result<(), String> {
        let applied = catch_unwind(AssertUnwindSafe(|| self.venue.apply_command(frame)));
        let got = applied.map_err(|_| format!("{owned:?}\nthe engine panicked"))?;
        let want = self.model.apply(&frame);
        for at in 0..got.len().max(want.len()) {
            let (got, want) = (got.get(at), want.get(at));
            if got != want {
                return Err(format!(
                    "{owned:?}\nevent {at}\nthe engine says {got:?}\nthe model says  {want:?}"
                ));
            }
        }
        self.coverage.note_command(&frame, &got);
        let is_from_outside = frame.attachments().value::<HouseFees>().is_none();
        for events in &got {
            self.coverage.note(&events.body, events.copy.is_some());
            self.coverage.note_contracts(events);
            if is_from_outside {
                self.count_deposits(&events.body);
            }
        }
        self.check_contracts(&got).map_err(|why| format!("{owned:?}\n{why}"))
    }

    fn count_deposits(&mut self, event: &OwnedEvent) {
        let way = |direction| if direction == Transfer::Deposit { 1 } else { -1 };
        match event {
            OwnedEvent::MoneyMoved(b) => {
                *self.money.entry({ b.currency }.0).or_default() += { b.amount }.0 * way(b.direction);
            }
            OwnedEvent::SharesMoved(b) => {
                let qty = i128::from({ b.qty }.0);
                *self.shares.entry({ b.instrument }.0).or_default() += qty * way(b.direction);
            }
            _ => {}
        }
    }

    /// Compares the whole state, lets the engine audit itself, and checks the sums of money and shares.
    pub fn compare(&self) -> Result<(), String> {
        self.venue.replica.machine().audit().map_err(|violation| violation.to_string())?;
        if !self.venue.paths_agree() {
            return Err("the short path and the general one have different states".to_owned());
        }
        for instrument in (0..INSTRUMENTS).map(InstrumentId) {
            self.compare_instrument(instrument)?;
        }
        self.compare_contracts()?;
        self.compare_ledger()?;
        self.compare_accounts()
    }

    fn compare_instrument(&self, id: InstrumentId) -> Result<(), String> {
        let exchange = self.venue.replica.machine();
        let Some((terms, last, reference)) = self.model.instrument(id) else {
            return if exchange.book(id).is_some() { Err(format!("{id} is defined")) } else { Ok(()) };
        };
        let (Some(known), Some(book)) = (exchange.instrument(id), exchange.book(id)) else {
            return Err(format!("instrument {id} is not defined"));
        };
        same("last and reference price", id, &(known.last.0, known.reference.0), &(last, reference))?;
        let without_reference = |mut terms: exchange_messages::terms::InstrumentTerms| {
            terms.bands.reference = exchange_messages::Price(0);
            terms
        };
        same("terms", id, &without_reference(known.terms), &without_reference(terms))?;
        let market = exchange.market_terms(id).map(|terms| Market {
            ticks: terms.ticks().to_vec(),
            fees: terms.fee_tiers().to_vec(),
            base: terms.base.0,
            is_delisted: terms.is_delisted,
            minimum_value: terms.minimum_value.0,
        });
        same("market", id, &market.as_ref(), &self.model.market(id))?;
        for side in [Side::Buy, Side::Sell] {
            same("book", id, &book.queue(side).collect::<Vec<_>>(), &self.model.queue(id, side))?;
            let levels: Vec<_> =
                book.levels(side).map(|l| (l.price.0, l.qty.0, l.hidden.0, l.orders)).collect();
            same("levels", id, &levels, &self.model.levels(id, side))?;
            let market_orders: Vec<_> = exchange.market_orders(id, side).collect();
            same("market orders", id, &market_orders, &self.model.market_orders(id, side))?;
            same("stops", id, &exchange.stops(id, side).collect::<Vec<_>>(), &self.model.stops(id, side))?;
        }
        same("waiting orders", id, &exchange.waiting(id).collect::<Vec<_>>(), &self.model.waiting(id))
    }

    fn compare_accounts(&self) -> Result<(), String> {
        let exchange = self.venue.replica.machine();
        let mut shares: BTreeMap<u32, i128> = BTreeMap::new();
        for currency in (1..CURRENCIES).map(CurrencyId) {
            let mut sum = exchange.collected(currency).0;
            same("fees", currency, &exchange.collected(currency), &self.model.collected(currency))?;
            for account in (1..ACCOUNTS).map(AccountId) {
                let cash = exchange.cash(account, currency);
                let got = (cash.available, cash.withheld);
                same("cash", (account, currency), &got, &self.model.cash(account, currency))?;
                sum += got.0.0 + got.1.0;
            }
            sum += self.opened_money(currency) + self.pooled(currency);
            same("sum of money", currency, &sum, self.money.get(&currency.0).unwrap_or(&0))?;
            same("deposits", currency, &exchange.deposited(currency).0, &sum)?;
        }
        let opened = exchange.opened_accounts().map(|(account, ..)| account);
        for account in (1..ACCOUNTS).map(AccountId).chain(opened) {
            let contracts = self.model.contracts().map(|(id, _)| id);
            for instrument in (0..INSTRUMENTS).map(InstrumentId).chain(contracts) {
                let held = exchange.holding(account, instrument);
                let got = crate::naive::Position {
                    position: held.position,
                    open_buys: held.open_buys.0,
                    open_sells: held.open_sells.0,
                    open_orders: held.open_orders,
                    day_volume: held.day_volume,
                };
                same("holding", (account, instrument), &got, &self.model.holding(account, instrument))?;
                *shares.entry(instrument.0).or_default() += held.position;
            }
        }
        for (instrument, sum) in shares.into_iter().filter(|(id, _)| *id < INSTRUMENTS) {
            same("sum of shares", instrument, &sum, self.shares.get(&instrument).unwrap_or(&0))?;
        }
        Ok(())
    }
}

fn same<T: PartialEq + std::fmt::Debug>(
    what: &str,
    of: impl std::fmt::Debug,
    got: &T,
    want: &T,
) -> Result<(), String> {
    if got == want {
        Ok(())
    } else {
        Err(format!("{what} of {of:?}: \nthe engine has {got:?}\nthe model has  {want:?}"))
    }
}

//! The short path beside the general one: mostly plain commands, in a market where each of its conditions fails now and then. The venue
//! compares the events of the two after every command.

use super::{Books, Op, USD, bounds, chain, hold, open, pay, terms};
use exchange::{LOOKAHEAD, Limits};
use exchange_messages::attachment::KillSwitch;
use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::batch::{NO_HIGHEST, NO_LOWEST};
use exchange_messages::command::*;
use exchange_messages::command::{SetFeeTier, SetMarket};
use exchange_messages::customers::CustomerTerms;
use exchange_messages::extension::{ChangeIdCheck, Extended, IdCheck, LedgerIdCheck};
use exchange_messages::keys::{Agent, KeyId, Scopes};
use exchange_messages::market::{BaseAsset, Fees, Lot, TickBand};
use exchange_messages::strings::AddString;
use exchange_messages::terms::*;
use exchange_messages::{
    AccountId, AttachmentKind, ClOrdId, CurrencyCode, CurrencyId, InstrumentId, Money, OrderId,
    ParticipantId, Price, Qty, batch,
};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use test_exchange::support::{
    ACME, ALICE, BANK, BOB, CAROL, EUR, GATEWAY, HOUSE, INCARNATION, LIMITS, OwnedEvent, SAVINGS, SentEvent,
    VAULT, account_name, act, cancel, cl_ord_id, define, funds, lines, logon, mass_cancel_for, order,
    replace, risk,
};
use wire::command::*;
use wire::{AttachmentBuffer, Attachments, CommandBody, Frame, Nanos, NodeId, Seq, SessionId};
use zerocopy::IntoBytes;

/// Beside `ACME`, which has shares: a pair, one whose values need more than 64 bits, and one without funds.
const PAIR: InstrumentId = InstrumentId(2);
const LARGE: InstrumentId = InstrumentId(3);
const UNFUNDED: InstrumentId = InstrumentId(4);
const BTC: CurrencyId = CurrencyId(3);
const READER: SessionId = SessionId(4);
const AGENT: SessionId = SessionId(5);
const FEW: Limits = Limits { resting_orders: 24, names: 100, ..LIMITS };

/// A session or an API key, with the account that it trades from.
#[derive(Clone, Copy)]
struct Trader {
    session: SessionId,
    participant: ParticipantId,
    account: AccountId,
    /// The name of an opened account.
    name: Option<&'static str>,
}

impl Trader {
    fn member(session: SessionId, participant: ParticipantId, account: AccountId) -> Self {
        Self { session, participant, account, name: None }
    }
}

struct Market {
    books: Books,
    traders: Vec<Trader>,
    random: SmallRng,
    /// Orders that were accepted or replaced lately.
    orders: Vec<NewOrder>,
    ids: u32,
    seen: BTreeMap<String, u32>,
}

impl Market {
    fn new(seed: u64, has_customers: bool) -> Self {
        let mut books = Books::with(FEW);
        let code = CurrencyCode::new(b"BTC").unwrap();
        books.0.send(&DefineCurrency { currency: BTC, decimals: 3, reserved: [0; 5], code });
        let defined = |id, symbol: &[u8], change: fn(&mut InstrumentTerms)| {
            let mut terms = define(id, symbol).terms;
            change(&mut terms);
            DefineInstrument { terms }
        };
        books.0.send_with(&defined(PAIR, b"PAIR", funds), &BaseAsset(BTC));
        books.0.send(&defined(LARGE, b"LARGE", |terms| {
            funds(terms);
            (terms.currency, terms.price_decimals) = (USD, 8);
        }));
        books.0.send(&defined(UNFUNDED, b"UNFUNDED", |terms| {
            funds(terms);
            risk(terms);
        }));
        books.0.send(&logon(READER));
        books.0.send(&AssignSession { session: READER, participant: BANK });
        let mut traders = vec![Trader::member(ALICE, HOUSE, SAVINGS), Trader::member(BOB, BANK, VAULT)];
        if has_customers {
            books.admit_agent(AGENT);
            for name in ["users:1", "users:2"] {
                let customer = books.sign_up(name).unwrap();
                let trader = Trader::member(customer.key, customer.participant, customer.account);
                traders.push(Trader { name: Some(name), ..trader });
            }
            traders.push(Trader::member(books.create("key", Scopes::ALL), HOUSE, SAVINGS));
            traders
                .push(Trader { name: Some("alice"), ..Trader::member(ALICE, HOUSE, books.account("alice")) });
        } else {
            traders.extend([Trader::member(CAROL, HOUSE, SAVINGS), traders[1]]);
        }
        let mut market = Self {
            books,
            traders,
            random: SmallRng::seed_from_u64(seed),
            orders: Vec::new(),
            ids: 0,
            seen: BTreeMap::new(),
        };
        (0..40).for_each(|_| market.move_funds(Transfer::Deposit));
        market
    }

    fn one_of<T: Copy>(&mut self, values: &[T]) -> T {
        *values.choose(&mut self.random).unwrap()
    }

    fn any_trader(&mut self) -> Trader {
        *self.traders.choose(&mut self.random).unwrap()
    }

    /// The usual value, or once in so many times any of the others.
    fn mostly<T: Copy>(&mut self, usual: T, times: u32, others: &[T]) -> T {
        if self.random.random_ratio(1, times) { self.one_of(others) } else { usual }
    }

    fn next_id(&mut self) -> String {
        self.ids += 1;
        let (ids, earlier) = (self.ids, self.random.random_range(0..self.ids));
        format!("n{}", self.mostly(ids, 30, &[ids - 1, earlier]))
    }

    fn note(&mut self, events: &[SentEvent]) {
        for event in events.iter().filter(|event| event.copy.is_none()) {
            let (kind, view) = match event.body {
                OwnedEvent::Accepted(body) => ("accepted", Some(body.order)),
                OwnedEvent::Replaced(body) => ("replaced", Some(body.order)),
                OwnedEvent::Filled(_) => ("filled", None),
                OwnedEvent::Cancelled(body) if !{ body.request }.is_empty() => ("cancelled", None),
                OwnedEvent::MoneyTransferred(_) => ("transferred", None),
                _ => continue,
            };
            *self.seen.entry(kind.to_owned()).or_default() += 1;
            self.orders.extend(view.map(|view| NewOrder {
                session: event.session,
                client_seq: 2,
                terms: view.terms,
                cl_ord_id: view.cl_ord_id,
                account: view.account,
            }));
        }
        self.orders.drain(..self.orders.len().saturating_sub(12));
    }

    /// Sends a client's request, as its gateway mostly does.
    fn request<B: CommandBody + Copy>(&mut self, session: SessionId, body: B, is_new: bool) {
        let (checked, known) = (self.books.0.log.last.seq, OrderId(0));
        let own = IdCheck { checked, known };
        let own = self.mostly(
            own,
            40,
            &[IdCheck { checked: Seq(1), known }, IdCheck { checked, known: OrderId(7) }],
        );
        let sender = (self.mostly(GATEWAY, 60, &[NodeId(77)]), INCARNATION);
        let mut attached = AttachmentBuffer::default();
        if self.random.random_ratio(1, 20) {
            attached.add_string(&[b'x'; 100]);
        }
        let agent = self.mostly(
            session.is_key().then_some(AGENT),
            30,
            &[None, Some(AGENT), Some(CAROL), Some(READER)],
        );
        agent.into_iter().for_each(|agent| attached.add(&Agent(agent)));
        let log = &mut self.books.0.log;
        let frame = if is_new {
            log.stamp_with(sender, &Extended { body, extension: own }, attached.get())
        } else {
            log.stamp_with(
                sender,
                &Extended { body, extension: ChangeIdCheck { own, original: known } },
                attached.get(),
            )
        };
        let events = self.books.0.apply(&frame);
        self.note(&events);
    }

    fn instruct<B: CommandBody>(&mut self, body: &B, attached: Attachments<'_>) {
        let frame = self.books.stamp(body, attached);
        self.books.0.apply(&frame);
    }

    fn vary(&mut self, mut terms: Terms) -> Terms {
        let (price, qty) =
            (1_000 + 5 * self.random.random_range(-5..=5), 10 * self.random.random_range(1..6));
        let away = if terms.side == Side::Buy { -10 } else { 10 };
        terms.price = Price(self.mostly(price + away, 30, &[0, -5, price + 1, 5 << 40]));
        terms.qty = Qty(self.mostly(qty, 30, &[0, qty + 1, 10 << 40]));
        terms.time_in_force = self.mostly(TimeInForce::Day, 5, TimeInForce::ALL);
        terms.order_type = self.mostly(terms.order_type, 15, OrderType::ALL);
        terms.self_trade = self.mostly(SelfTrade::Allow, 5, SelfTrade::ALL);
        terms.post_only = self.mostly(PostOnly::No, 8, &[PostOnly::Yes]);
        (terms.display, terms.min_qty) = (Qty(self.mostly(0, 20, &[10])), Qty(self.mostly(0, 30, &[20])));
        terms.stop_price = Price(self.mostly(0, 20, &[price]));
        terms.reserved[0] = self.mostly(0, 50, &[1]);
        let is_dated = terms.time_in_force == TimeInForce::GoodTillDate;
        let soon = self.books.0.log.now.0 + 20;
        terms.expire = Nanos(self.mostly(if is_dated { soon } else { 0 }, 40, &[0, soon]));
        terms
    }

    fn new_order(&mut self) {
        let Trader { session, account, .. } = self.any_trader();
        let (side, id) = (self.one_of(Side::ALL), self.next_id());
        let mut body = order(self.mostly(session, 40, &[READER, SessionId(7)]), &id, side, 0, 0);
        body.account = self.mostly(account, 25, &[SAVINGS, VAULT, AccountId(9), self.books.account("alice")]);
        body.terms.instrument = self.one_of(&[ACME, ACME, ACME, PAIR, PAIR, PAIR, LARGE, UNFUNDED]);
        body.terms = self.vary(body.terms);
        self.request(body.session, body, true);
    }

    fn change_order(&mut self, is_cancel: bool) {
        let Some(&NewOrder { session, terms, cl_ord_id: orig_cl_ord_id, .. }) =
            self.orders.choose(&mut self.random)
        else {
            return;
        };
        let (id, side) = (self.next_id(), self.mostly(terms.side, 30, Side::ALL));
        let instrument = self.mostly(terms.instrument, 30, &[ACME, PAIR]);
        if is_cancel {
            return self.request(
                session,
                CancelOrder { instrument, orig_cl_ord_id, ..cancel(session, &id, "x", side) },
                false,
            );
        }
        let order_type = self.mostly(terms.order_type, 2, &[OrderType::Limit]);
        let mut changed = self.vary(Terms { instrument, side, order_type, ..terms });
        changed.price = self.mostly(changed.price, 3, &[terms.price]);
        self.request(
            session,
            ReplaceOrder { terms: changed, orig_cl_ord_id, ..replace(session, &id, "x", side, 0, 0) },
            false,
        );
    }

    fn move_funds(&mut self, direction: Transfer) {
        let (Trader { account, name, .. }, act) = (self.any_trader(), act());
        let (currency, amount) = self.one_of(&[(EUR, 6_000_000), (BTC, 60_000), (USD, 10_i128.pow(15))]);
        match name {
            Some(name) => _ = self.books.deposit(name, currency, amount, None),
            None => {
                _ = self.books.0.send(&MoveMoney {
                    account,
                    currency,
                    direction,
                    reserved: 0,
                    amount: Money(amount),
                    act,
                });
            }
        }
        let instrument = self.one_of(&[ACME, LARGE]);
        self.books.0.send(&MoveShares {
            account,
            instrument,
            direction,
            reserved: [0; 7],
            qty: Qty(30),
            act,
        });
    }

    fn operate(&mut self) {
        let (instrument, act) = (self.one_of(&[ACME, PAIR]), act());
        let Trader { account, participant, session, name } = self.any_trader();
        let scope = self.one_of(&[instrument, InstrumentId::ALL]);
        let mut attached = AttachmentBuffer::default();
        match self.random.random_range(0..16) {
            0 => {
                let limits = RiskLimits {
                    order_qty: Qty(self.mostly(0, 4, &[30])),
                    order_value: Money(self.mostly(0, 4, &[3_000_000])),
                    position: Qty(self.mostly(0, 3, &[100, 300, 500])),
                    day_volume: Qty(self.mostly(0, 4, &[200, 600])),
                    open_orders: self.mostly(0, 4, &[2]),
                    reserved: [0; 4],
                };
                if name.is_some() && self.random.random() {
                    self.instruct(&SetCustomerLimits { instrument: scope, limits, act }, Attachments::NONE);
                } else {
                    self.books.0.send(&SetLimits { account, instrument: scope, limits, act });
                }
            }
            1 => {
                let permission = self.mostly(Permission::Trade, 4, Permission::ALL);
                self.books.0.permit(account, scope, permission);
            }
            2 => {
                let trading = self.mostly(Trading::Allowed, 8, &[Trading::Stopped]);
                self.books.0.kill_switch(participant, trading);
                let verification = self.mostly(Verification::Verified, 6, Verification::ALL);
                self.books.0.verify(participant, verification);
            }
            3 => {
                let (scope, instrument, cl_ord_id) = (MassScope::Participant, ACME, cl_ord_id("switch"));
                let switch = KillSwitch(self.mostly(0, 8, &[1]));
                let body = MassCancel {
                    session,
                    client_seq: 2,
                    scope,
                    reserved: [0; 3],
                    instrument,
                    account,
                    cl_ord_id,
                };
                self.books.0.send_with(&body, &switch);
            }
            4 => {
                let status =
                    self.mostly(AccountStatus::Open, 6, &[AccountStatus::ReceiveOnly, AccountStatus::Frozen]);
                let overdraft = self.mostly(Overdraft::Refused, 8, &[Overdraft::Allowed]);
                self.books.set_status(&name.map_or(account.to_string(), str::to_owned), status, overdraft);
            }
            5 | 6 => {
                let phase = self.mostly(Phase::Continuous, 6, &[Phase::Halted, Phase::OpeningAuction]);
                self.books.0.send(&SetPhase { instrument, phase, reserved: [0; 3], act });
            }
            7 => {
                let [low, high, collar] = [975, 1_025, 10].map(|price| Price(self.mostly(0, 3, &[price])));
                let bands = Bands { low, high, collar, reference: Price(1_000) };
                let dynamic_corridor = Corridor(self.mostly(0, 3, &[100]));
                let controls =
                    PriceControls { dynamic_corridor, interruption_ms: 1, ..PriceControls::default() };
                self.books.0.send_with(&SetBands { instrument, reserved: [0; 4], bands, act }, &controls);
            }
            8 => {
                let ticks = [(0, 5), (1_000, self.one_of(&[5, 10]))];
                let ticks = ticks.map(|(from, tick)| TickBand { from: Price(from), tick: Price(tick) });
                let fees = [(); 2].map(|()| Fees {
                    maker: self.random.random_range(-30_001..30_001),
                    taker: self.random.random_range(0..30_001),
                });
                attached.add_bytes(AttachmentKind::TickTable, ticks.as_bytes());
                attached.add_bytes(AttachmentKind::FeeSchedule, fees.as_bytes());
                attached.add(&Lot(Qty(self.one_of(&[1, 10]))));
                self.instruct(&SetMarket { instrument, act }, attached.get());
                let tier = self.one_of(&[0, 1]);
                self.instruct(&SetFeeTier { participant, tier, act }, Attachments::NONE);
            }
            9 => {
                let (scope, copies) =
                    (self.one_of(&[MassScope::Account, MassScope::Session]), self.one_of(DropCopy::ALL));
                self.books.0.send(&SetDropCopy {
                    session: READER,
                    scope,
                    copies,
                    reserved: [0; 2],
                    subject: account.0,
                    act,
                });
            }
            10 => {
                let direction = self.one_of(Transfer::ALL);
                self.move_funds(direction);
            }
            11 => {
                let trade = self.seen.get("filled").map_or(0, |fills| fills / 2);
                self.books.0.bust(trade.into());
            }
            12 => _ = self.books.0.send(&EndDay { act }),
            13 => {
                let scope = self.one_of(MassScope::ALL);
                self.books.0.send(&mass_cancel_for(scope, account.0));
            }
            14 => {
                let (open_orders, self_trade) = (self.one_of(&[0, 2, 4]), self.one_of(SelfTrade::ALL));
                self.books.set_terms(
                    participant,
                    CustomerTerms { open_orders, self_trade, ..CustomerTerms::UNSET },
                );
            }
            _ => self.books.0.log.now.0 += 2 * Nanos::MILLI.0,
        }
    }

    fn transfer(&mut self) {
        let names = ["alice", "shop", "bob", "late"];
        let (debit, credit) = (self.mostly("alice", 2, &names), self.one_of(&names));
        let session = if debit == "bob" {
            self.mostly(BOB, 10, &[ALICE, READER])
        } else {
            self.mostly(ALICE, 10, &[BOB])
        };
        let id = self.next_id();
        let mut body = terms(&id, debit, credit, self.mostly(30, 6, &[0, -1, 900, 1 << 120]));
        body.id = self.mostly(body.id, 40, &[ClOrdId::default(), ClOrdId::of_reversal(body.id)]);
        body.currency = self.mostly(EUR, 6, &[BTC, CurrencyId(9)]);
        body.rule = self.mostly(AmountRule::Exact, 10, AmountRule::ALL);
        let operations = match self.random.random_range(0..30) {
            0 => vec![hold(&id, debit, credit, 1)],
            1 => chain([Op::new(&body), pay(&self.next_id(), credit, debit, 500)]),
            2 => vec![Op::new(&body).with(&batch::ValueDate { at: Nanos::SECOND })],
            3 => vec![open(&self.next_id(), "late"), Op::new(&body)],
            4 => {
                let (lowest, highest) =
                    (self.mostly(NO_LOWEST, 3, &[Money(500)]), self.mostly(NO_HIGHEST, 3, &[Money(100)]));
                vec![bounds(&id, debit, lowest, highest)]
            }
            5 => {
                let status =
                    self.mostly(AccountStatus::Open, 4, &[AccountStatus::ReceiveOnly, AccountStatus::Frozen]);
                let overdraft = self.mostly(Overdraft::Refused, 3, &[Overdraft::Allowed]);
                self.books.deposit(credit, body.currency, 300, None);
                let account = self.books.exchange().account(&account_name(credit));
                return account.into_iter().for_each(|_| self.books.set_status(credit, status, overdraft));
            }
            6..12 => {
                let batch::Transfer {
                    id,
                    debit,
                    credit,
                    amount,
                    currency,
                    code,
                    mode,
                    rule,
                    reserved,
                    timeout,
                    reference,
                } = body;
                let body = TransferMoney {
                    session,
                    client_seq: 2,
                    id,
                    debit,
                    credit,
                    amount,
                    currency,
                    code,
                    mode,
                    rule,
                    reserved,
                    timeout,
                    reference,
                };
                let checked = self.mostly(self.books.0.log.last.seq, 3, &[Seq(1)]);
                let events =
                    self.books.0.send(&Extended { body, extension: LedgerIdCheck::unused_up_to(checked) });
                return self.note(&events);
            }
            _ => vec![Op::new(&body), pay(&self.next_id(), debit, credit, 1)],
        };
        let events = if self.random.random() {
            self.books.send(session, &operations)
        } else {
            self.books.send_for_compact_events(session, &operations)
        };
        self.note(&events);
    }
}

#[test]
fn the_short_path_has_the_events_and_the_state_of_the_general_one() {
    compare_paths(false);
}

#[test]
fn the_paths_also_agree_for_api_keys_customers_and_opened_accounts() {
    compare_paths(true);
}

fn compare_paths(has_customers: bool) {
    // Customers' ids begin at 100,000, so their tables are large, and a digest is slow.
    let steps_per_digest = if has_customers { 1_500 } else { 10 };
    let mut seen = BTreeMap::<String, u32>::new();
    for seed in 0..100 {
        let mut market = Market::new(seed, has_customers);
        for step in 1..=1_500 {
            match market.random.random_range(0..100) {
                0..42 => market.new_order(),
                42..54 => market.change_order(true),
                54..76 => market.change_order(false),
                76..86 => market.transfer(),
                _ => market.operate(),
            }
            assert!(step % steps_per_digest != 0 || market.books.0.paths_agree(), "seed {seed}, step {step}");
        }
        market.books.0.audit();
        market.seen.into_iter().for_each(|(kind, count)| *seen.entry(kind).or_default() += count);
    }
    assert!(seen.len() == 5 && seen.values().all(|count| *count > 500), "{seen:?}");
}

#[test]
fn announcements_change_nothing_when_there_are_so_many_ids_that_they_count() {
    const ORDERS: usize = 70_000;
    let mut books = Books::with(Limits { names: 150_000, ..LIMITS });
    books.0.money(SAVINGS, Transfer::Deposit, 1 << 60);
    let mut frames = Vec::new();
    for number in 0..ORDERS + 10_000 {
        let (checked, known, log) = (books.0.log.last.seq, OrderId(0), &mut books.0.log);
        let own = IdCheck { checked, known };
        let body = NewOrder { account: SAVINGS, ..order(ALICE, &format!("o{number}"), Side::Buy, 10, 1_000) };
        frames.push(log.stamp(GATEWAY, INCARNATION, &Extended { body, extension: own }));
        let body =
            cancel(ALICE, &format!("c{number}"), &format!("o{}", number.saturating_sub(200)), Side::Buy);
        frames.push(log.stamp(
            GATEWAY,
            INCARNATION,
            &Extended { body, extension: ChangeIdCheck { own, original: known } },
        ));
    }
    let frames: Vec<_> = frames.iter().map(|bytes| Frame::read_verified(bytes).unwrap()).collect();
    let mut announced = books.0.replica.clone();
    books.0.replica.machine_mut().use_general_path_only();
    for (at, frame) in frames.iter().enumerate() {
        // Some are announced so early that their hints replace those of others, and some never.
        let ahead = if at % 7 == 0 { 32 + LOOKAHEAD / 2 } else { LOOKAHEAD };
        frames
            .get(at + ahead)
            .filter(|_| at % 100 > 30)
            .into_iter()
            .for_each(|next| announced.announce(next));
        announced.apply(frame).unwrap();
        books.0.replica.apply(frame).unwrap();
    }
    assert_eq!(announced.digest(), books.0.replica.digest());
    assert_eq!(announced.machine().resting_orders(), 200);
    announced.machine().audit().unwrap();
}

#[test]
fn an_operator_finds_the_orders_of_a_session_that_has_moved_and_of_an_account_that_any_order_may_name() {
    let mut venue = test_exchange::support::venue_with(|_| {});
    let later = AccountId(9);
    venue.send(&NewOrder { account: SAVINGS, ..order(ALICE, "moved", Side::Buy, 10, 1_000) });
    venue.send(&NewOrder { account: later, ..order(BOB, "named", Side::Buy, 10, 1_000) });
    venue.send(&AssignSession { session: ALICE, participant: BANK });
    venue.send(&DefineAccount { account: later, participant: HOUSE });
    let cancelled = |events: Vec<SentEvent>| lines(&events)[0].split(' ').next().unwrap().to_owned();
    assert_eq!(cancelled(venue.send(&mass_cancel_for(MassScope::Participant, HOUSE.0))), "moved");
    assert_eq!(cancelled(venue.send(&mass_cancel_for(MassScope::Account, later.0))), "named");
}

#[test]
fn a_participant_finds_its_orders_at_a_session_that_was_moved_before_rules_4() {
    use test_exchange::support::{mass_cancel, venue_under};
    for (rules, expected) in [(wire::Rules(6), "x: 0 cancelled"), (exchange::RULES, "x: 1 cancelled")] {
        let mut venue = venue_under(wire::Rules(3), LIMITS, |_| {});
        venue.send(&NewOrder { account: SAVINGS, ..order(ALICE, "moved", Side::Buy, 10, 1_000) });
        venue.send(&AssignSession { session: ALICE, participant: BANK });
        venue.send(&RulesVersion { rules, reserved: [0; 4] });
        let events = venue.send(&mass_cancel(CAROL, "x", MassScope::Participant));
        assert_eq!(lines(&events).last().unwrap(), expected);
    }
}

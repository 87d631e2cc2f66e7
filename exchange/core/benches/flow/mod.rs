//! Command flows for benchmarks: generated from a seed in advance, then executed. The replay benchmark uses them too.

#![allow(dead_code, unreachable_pub)]

use exchange::{EventSink, Exchange, LOOKAHEAD, Limits, Sequenced};
use exchange_messages::command::{
    AssignSession, CancelOrder, DefineAccount, DefineCurrency, DefineInstrument, DefineParticipant,
    MoveMoney, MoveShares, NewOrder, ReplaceOrder, ResetSeqNums, SequenceNumberRequest, SessionLogon,
    SetLimits,
};
use exchange_messages::extension::{ChangeIdCheck, IdCheck};
use exchange_messages::terms::{Checks, InstrumentTerms, Side, Terms, TimeInForce, Transfer};
use exchange_messages::{
    AccountId, ClOrdId, Command, CommandExtension, CurrencyCode, CurrencyId, InstrumentId, Money, OrderId,
    ParticipantId, ParticipantName, Price, Qty, Symbol,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use wire::command::RulesVersion;
use wire::operators::OperatorAction;
use wire::{Chain, CommandBody, Epoch, Incarnation, Nanos, NodeId, Position, Seq, SessionId};

/// The number of sessions, and of their participants and accounts.
pub const CLIENTS: u32 = 64;
/// The price around which the flows trade.
pub const MIDDLE: i64 = 100_000;

/// An owned command.
#[derive(Clone, Copy, Debug)]
pub enum FlowCommand {
    New(NewOrder),
    Cancel(CancelOrder),
    Replace(ReplaceOrder),
}

impl FlowCommand {
    pub fn command(&self) -> Command<'_> {
        match self {
            Self::New(command) => Command::NewOrder(command),
            Self::Cancel(command) => Command::CancelOrder(command),
            Self::Replace(command) => Command::ReplaceOrder(command),
        }
    }

    /// Calls one of three functions with the body.
    pub fn send_to(&self, to: &mut impl CommandReceiver) {
        match self {
            Self::New(command) => to.receive(command),
            Self::Cancel(command) => to.receive(command),
            Self::Replace(command) => to.receive(command),
        }
    }
}

/// An exchange and the sink of its events.
#[derive(Clone)]
pub struct BenchExchange {
    pub exchange: Exchange,
    pub sink: EventSink,
    seq: u64,
}

impl BenchExchange {
    /// An exchange with rich accounts, where all sessions are logged on and all instruments trade.
    pub fn new(instruments: u32, checks: Checks, limits: Limits) -> Self {
        let exchange = Exchange::new(limits).expect("the bench's limits can be granted");
        let mut venue = Self { exchange, sink: EventSink::with_capacity(1 << 16), seq: 0 };
        venue.receive(&RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
        set_up(instruments, checks, &mut venue);
        venue
    }

    /// Executes commands one after the other, and announces each as an engine does with the frames that wait.
    #[inline]
    pub fn apply_all(&mut self, commands: &[FlowCommand]) {
        for (at, command) in commands.iter().enumerate() {
            self.announce(commands, at);
            self.apply(command.command());
        }
    }

    /// Announces the commands behind `at`, before that one is executed.
    #[inline]
    pub fn announce(&mut self, commands: &[FlowCommand], at: usize) {
        if at == 0 {
            for (ahead, command) in (0..).zip(commands).take(LOOKAHEAD).skip(1) {
                self.exchange.announce_command(Seq(self.seq + 1 + ahead), &command.command());
            }
        }
        if let Some(command) = commands.get(at + LOOKAHEAD) {
            self.exchange.announce_command(Seq(self.seq + (1 + LOOKAHEAD as u64)), &command.command());
        }
    }

    /// Executes one command as the next of the log.
    #[inline]
    pub fn apply(&mut self, command: Command<'_>) {
        let (input, extension) = self.next_input(command);
        self.exchange.execute(&input, Some(extension), wire::Attachments::NONE, &mut self.sink);
    }

    /// Gives a command the next position.
    #[inline]
    pub fn next_input<'a>(&mut self, command: Command<'a>) -> (Sequenced<'a>, CommandExtension<'a>) {
        self.seq += 1;
        let at = Position { epoch: Epoch(1), seq: Seq(self.seq), chain: Chain(self.seq) };
        let timestamp = Nanos(self.seq);
        let (source, incarnation) = (NodeId(1), Incarnation(1));
        self.sink.begin(at, timestamp);
        // The gateway has looked for the ids among those that the engine has forgotten.
        let own = IdCheck { checked: Seq(self.seq - 1), known: OrderId(0) };
        let ids = ChangeIdCheck { own, original: OrderId(0) };
        let extension = CommandExtension::Checked { ids, possible_resend: false };
        (Sequenced { at, timestamp, source, incarnation, command }, extension)
    }
}

/// A receiver of commands.
pub trait CommandReceiver {
    fn receive<B: CommandBody>(&mut self, body: &B);
}

impl CommandReceiver for BenchExchange {
    fn receive<B: CommandBody>(&mut self, body: &B) {
        let command = Command::read(B::KIND, body.as_bytes());
        self.apply(command.expect("the kind is the body's own"));
    }
}

/// Sets up rich accounts, logs on all sessions, and opens all instruments.
pub fn set_up(instruments: u32, checks: Checks, to: &mut impl CommandReceiver) {
    let (usd, act) = (CurrencyId(1), OperatorAction::default());
    let code = CurrencyCode::new(b"USD").expect("short and printable");
    to.receive(&DefineCurrency { currency: usd, decimals: 4, reserved: [0; 5], code });
    for number in 1..=CLIENTS {
        let (participant, account, session) = (ParticipantId(number), AccountId(number), SessionId(number));
        let name = ParticipantName::new(b"SOMEBODY").expect("short and printable");
        to.receive(&DefineParticipant { participant, reserved: [0; 4], name });
        to.receive(&DefineAccount { account, participant });
        to.receive(&AssignSession { session, participant });
        to.receive(&logon(session));
        let (direction, amount) = (Transfer::Deposit, Money(1 << 80));
        to.receive(&MoveMoney { account, currency: usd, direction, reserved: 0, amount, act });
        if checks != Checks::None {
            to.receive(&SetLimits { account, instrument: InstrumentId::ALL, limits: limits(), act });
        }
    }
    for number in 0..instruments {
        let instrument = InstrumentId(number);
        to.receive(&DefineInstrument { terms: instrument_terms(number, checks) });
        if checks == Checks::Funds {
            for number in 1..=CLIENTS {
                let (account, direction, qty) = (AccountId(number), Transfer::Deposit, Qty(1 << 40));
                let reserved = [0; 7];
                to.receive(&MoveShares { account, instrument, direction, reserved, qty, act });
            }
        }
    }
}

/// A session's first logon.
pub fn logon(session: SessionId) -> SessionLogon {
    let (reset, numbers) = (ResetSeqNums::No, SequenceNumberRequest::Unasked);
    SessionLogon { session, client_seq: 1, reset, numbers, cancel: Default::default() }
}

/// Risk limits that are all checked, and never reached.
pub fn limits() -> exchange_messages::terms::RiskLimits {
    exchange_messages::terms::RiskLimits {
        order_qty: Qty(1 << 39),
        order_value: Money(1 << 100),
        position: Qty(1 << 59),
        day_volume: Qty(1 << 59),
        open_orders: 1 << 30,
        reserved: [0; 4],
    }
}

/// An instrument with the fees of `lockstep init`.
pub fn instrument_terms(number: u32, checks: Checks) -> InstrumentTerms {
    let symbol = Symbol::new(format!("S{number}").as_bytes()).expect("short and printable");
    let plain = InstrumentTerms::plain(InstrumentId(number), symbol, 2, Price(5), Qty(1));
    InstrumentTerms { currency: CurrencyId(1), checks, maker_fee: 20, taker_fee: 50, ..plain }
}

/// The mix of a flow.
#[derive(Clone, Copy, Debug)]
pub struct Mix {
    /// In percent: cancels, replaces, immediate orders that cross. The rest are new orders, most of which rest.
    pub cancels: u32,
    pub replaces: u32,
    pub takers: u32,
}

/// A realistic mix: most orders are cancelled, few trade.
pub const REALISTIC: Mix = Mix { cancels: 42, replaces: 6, takers: 6 };

/// Generates flows. It knows what was sent, not the outcome, so some cancels come too late, as in real trading.
pub struct Flow {
    random: SmallRng,
    /// The number of ClOrdIDs that each client has used.
    named: [u64; CLIENTS as usize + 1],
    live: Vec<(SessionId, InstrumentId, Side, ClOrdId)>,
    instruments: u32,
    /// Cumulative weights of the instruments, which are not equally busy.
    zipf: Vec<f64>,
}

impl Flow {
    pub fn new(seed: u64, instruments: u32) -> Self {
        let mut all = 0.0;
        let weights = (1..=instruments).map(|rank| {
            all += 1.0 / f64::from(rank);
            all
        });
        let zipf = weights.collect();
        Self {
            random: SmallRng::seed_from_u64(seed),
            named: [0; CLIENTS as usize + 1],
            live: Vec::new(),
            instruments,
            zipf,
        }
    }

    fn instrument(&mut self) -> InstrumentId {
        if self.instruments == 1 {
            return InstrumentId(0);
        }
        let all = *self.zipf.last().expect("at least one instrument");
        let drawn = self.random.random_range(0.0..all);
        let rank = self.zipf.partition_point(|up_to| *up_to < drawn);
        // Instruments of similar weight are not neighbours in the tables.
        let rank = u32::try_from(rank).expect("below the number of instruments");
        InstrumentId((rank.wrapping_mul(2_654_435_761)) % self.instruments)
    }

    fn order(&mut self, instrument: InstrumentId, side: Side, price: i64, time: TimeInForce) -> NewOrder {
        let client = self.random.random_range(1..=CLIENTS);
        let qty = Qty(self.random.random_range(1..=10) * 100);
        let terms = Terms { time_in_force: time, ..Terms::limit(instrument, side, Price(price), qty) };
        NewOrder {
            session: SessionId(client),
            client_seq: 2,
            terms,
            cl_ord_id: self.name(SessionId(client)),
            account: AccountId(client),
        }
    }

    /// Clients number their ClOrdIDs.
    fn name(&mut self, session: SessionId) -> ClOrdId {
        let number = &mut self.named[session.0 as usize];
        *number += 1;
        let (mut name, mut rest) = (*b"ORD000000000000", *number);
        for digit in name[3..].iter_mut().rev() {
            (*digit, rest) = (b'0' + (rest % 10) as u8, rest / 10);
        }
        ClOrdId::new(&name).expect("short and printable")
    }

    fn side(&mut self) -> Side {
        if self.random.random() { Side::Buy } else { Side::Sell }
    }

    /// A price this many ticks away from the other side; below zero it crosses.
    fn price(side: Side, away: i64) -> i64 {
        match side {
            Side::Buy => MIDDLE - 5 * away,
            Side::Sell => MIDDLE + 5 * away,
        }
    }

    /// A new order that rests. Its distance follows a power law.
    pub fn resting(&mut self) -> FlowCommand {
        let (instrument, side) = (self.instrument(), self.side());
        let uniform: f64 = self.random.random_range(0.002..1.0);
        let away = (1.0 / uniform).powf(0.9) as i64;
        let order = self.order(instrument, side, Self::price(side, away), TimeInForce::Day);
        self.live.push((order.session, instrument, side, order.cl_ord_id));
        FlowCommand::New(order)
    }

    /// A new order that rests at any distance up to this many ticks.
    pub fn resting_within(&mut self, ticks: i64) -> FlowCommand {
        let (instrument, side) = (self.instrument(), self.side());
        let away = self.random.random_range(1..=ticks);
        let order = self.order(instrument, side, Self::price(side, away), TimeInForce::Day);
        self.live.push((order.session, instrument, side, order.cl_ord_id));
        FlowCommand::New(order)
    }

    /// An immediate order that trades up to this many ticks deep.
    pub fn taking(&mut self, deep: i64, lots: u64) -> FlowCommand {
        let (instrument, side) = (self.instrument(), self.side());
        let mut order =
            self.order(instrument, side, Self::price(side, -deep), TimeInForce::ImmediateOrCancel);
        order.terms.qty = Qty(100 * lots);
        FlowCommand::New(order)
    }

    /// Recent orders are cancelled most often.
    fn pick(&mut self) -> Option<usize> {
        let live = self.live.len();
        if live == 0 {
            return None;
        }
        let uniform: f64 = self.random.random_range(0.0..1.0);
        let back = (uniform * uniform * live as f64) as usize;
        Some(live - 1 - back.min(live - 1))
    }

    pub fn cancelling(&mut self) -> Option<FlowCommand> {
        let (session, instrument, side, orig_cl_ord_id) = {
            let at = self.pick()?;
            self.live.swap_remove(at)
        };
        let cl_ord_id = self.name(session);
        let reserved = [0; 3];
        Some(FlowCommand::Cancel(CancelOrder {
            session,
            client_seq: 3,
            instrument,
            side,
            reserved,
            cl_ord_id,
            orig_cl_ord_id,
        }))
    }

    pub fn replacing(&mut self) -> Option<FlowCommand> {
        let at = self.pick()?;
        let (session, instrument, side, orig_cl_ord_id) = self.live[at];
        let cl_ord_id = self.name(session);
        self.live[at].3 = cl_ord_id;
        let away = self.random.random_range(1..20);
        let qty = Qty(self.random.random_range(1..=10) * 100);
        let terms = Terms::limit(instrument, side, Price(Self::price(side, away)), qty);
        Some(FlowCommand::Replace(ReplaceOrder { session, client_seq: 3, terms, cl_ord_id, orig_cl_ord_id }))
    }

    /// Commands of this mix, with about this many open orders.
    pub fn mixed(&mut self, mix: &Mix, open: usize) -> FlowCommand {
        let drawn = self.random.random_range(0..100);
        if self.live.len() > open
            && drawn >= mix.cancels + mix.replaces + mix.takers
            && let Some(command) = self.cancelling()
        {
            return command;
        }
        let command = if drawn < mix.cancels {
            self.cancelling()
        } else if drawn < mix.cancels + mix.replaces {
            self.replacing()
        } else if drawn < mix.cancels + mix.replaces + mix.takers {
            Some(self.taking(3, 6))
        } else {
            None
        };
        command.unwrap_or_else(|| self.resting())
    }
}

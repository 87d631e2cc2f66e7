//! A whole trading day through one engine: `scripts/bench day`. The engine remembers the latest client order ids only, and an index on disk,
//! as gateways have it, tells it about the others. The engine's memory must not grow with the day, and its first id must be a duplicate at
//! its end.

#![allow(clippy::disallowed_methods, clippy::print_stdout)]

mod flow;

use exchange::{EventSink, Exchange, LOOKAHEAD, Limits, Sequenced};
use exchange_messages::command::NewOrder;
use exchange_messages::event::RejectReason;
use exchange_messages::extension::{ChangeIdCheck, IdCheck};
use exchange_messages::terms::Checks;
use exchange_messages::{ClOrdId, Command, CommandExtension, EventData, ExchangeEvent, OrderId};
use flow::{CLIENTS, CommandReceiver, Flow, FlowCommand, Mix, REALISTIC};
use identifiers::{Directory, DiskFile, IdLookup, IdOwner, IdReader, IndexLimits, OrderIds, PublishedIds};
use rustix::time::{ClockId, clock_gettime};
use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;
use wire::command::RulesVersion;
use wire::event::PublishingEngine;
use wire::{CommandBody, Epoch, Event, Incarnation, Nanos, NodeId, Position, Rules, Seq, SessionId, event};

/// Commands that are looked up, then executed, then added to the index.
const BATCH: usize = 10_000;
/// Orders that are open at the same time.
const OPEN: usize = 20_000;
/// Rows of the table.
const PARTS: u64 = 10;
/// By how many MiB the memory may differ between the middle and the end: the index gathers ids before it writes them.
const INDEX_TABLES: f64 = 32.0;

type Failure = Box<dyn Error + Send + Sync>;

/// The engine without its network.
struct Engine {
    exchange: Exchange,
    sink: EventSink,
    seq: u64,
    /// The events of a batch, one after the other, and their ends.
    events: Vec<u8>,
    ends: Vec<usize>,
}

impl Engine {
    fn new(names: u32) -> Result<Self, Failure> {
        let limits = Limits { names, holdings: CLIENTS + 1, ..Limits::default() };
        let sink = EventSink::with_capacity(limits.events_reserved as usize);
        let mut exchange = Exchange::new(limits)?;
        exchange.prefault();
        let mut engine = Self { exchange, sink, seq: 0, events: Vec::new(), ends: Vec::new() };
        engine.receive(&RulesVersion { rules: Rules(3), reserved: [0; 4] });
        flow::set_up(1, Checks::Funds, &mut engine);
        Ok(engine)
    }

    fn apply(&mut self, command: Command<'_>, ids: Option<ChangeIdCheck>) {
        self.seq += 1;
        let at = Position { epoch: Epoch(1), seq: Seq(self.seq), chain: wire::Chain(self.seq) };
        let timestamp = Nanos(self.seq);
        let (source, incarnation) = (NodeId(1), Incarnation(1));
        let extension = ids.map(|ids| CommandExtension::Checked { ids, possible_resend: false });
        self.sink.begin(at, timestamp);
        let input = Sequenced { at, timestamp, source, incarnation, command };
        self.exchange.execute(&input, extension, wire::Attachments::NONE, &mut self.sink);
        for bytes in self.sink.iter() {
            self.events.extend_from_slice(bytes);
            self.ends.push(self.events.len());
        }
    }

    fn apply_all(&mut self, batch: &[(FlowCommand, Option<ChangeIdCheck>)]) {
        for (at, (command, ids)) in batch.iter().enumerate() {
            let next = if at == 0 { 1..=LOOKAHEAD } else { at + LOOKAHEAD..=at + LOOKAHEAD };
            for next in next {
                if let Some((command, _)) = batch.get(next) {
                    let seq = Seq(self.seq + 1 + (next - at) as u64);
                    self.exchange.announce_command(seq, &command.command());
                }
            }
            self.apply(command.command(), *ids);
        }
    }
}

impl CommandReceiver for Engine {
    fn receive<B: CommandBody>(&mut self, body: &B) {
        let command = Command::read(B::KIND, body.as_bytes());
        self.apply(command.expect("the kind is the body's own"), None);
    }
}

/// The index of a gateway, as its client thread reads it.
struct GatewayReader(IdReader<DiskFile>);

impl GatewayReader {
    /// The order behind an id, 0 if it is unused; `None` until the disk is read.
    fn find(&self, session: SessionId, id: ClOrdId) -> Result<Option<OrderId>, Failure> {
        match self.0.find(IdOwner::Session(session), id) {
            IdLookup::Unused => Ok(Some(OrderId(0))),
            IdLookup::Used(command) => Ok(Some(OrderId(command.0))),
            IdLookup::Loading => Ok(None),
            IdLookup::Unreadable => Err("the index cannot be read".into()),
        }
    }

    /// What the gateway sends with this request; `None` until the disk is read.
    fn check(&self, checked: Seq, command: &FlowCommand) -> Result<Option<ChangeIdCheck>, Failure> {
        let (session, id, original) = match command.command() {
            Command::NewOrder(order) => (order.session, order.cl_ord_id, None),
            Command::CancelOrder(cancel) => (cancel.session, cancel.cl_ord_id, Some(cancel.orig_cl_ord_id)),
            Command::ReplaceOrder(change) => (change.session, change.cl_ord_id, Some(change.orig_cl_ord_id)),
            other => return Err(format!("the flow has no {:?}", other.kind()).into()),
        };
        let known = self.find(session, id)?;
        let original = original.map_or(Ok(Some(OrderId(0))), |id| self.find(session, id))?;
        let ids = known.zip(original);
        Ok(ids.map(|(known, original)| ChangeIdCheck { own: IdCheck { checked, known }, original }))
    }

    /// Checks all commands. Those that need the disk wait for it together, as a gateway goes on with other requests meanwhile.
    fn check_all(&mut self, commands: &[FlowCommand]) -> Result<Vec<CheckedCommand>, Failure> {
        let checked = self.0.refresh().ok_or("the index is not open")?;
        let mut all = Vec::with_capacity(commands.len());
        for command in commands {
            all.push((*command, self.check(checked, command)?));
        }
        loop {
            let mut is_loading = false;
            for (command, ids) in all.iter_mut().filter(|(_, ids)| ids.is_none()) {
                *ids = self.check(checked, command)?;
                is_loading |= ids.is_none();
            }
            if !is_loading {
                return Ok(all);
            }
            std::thread::sleep(Duration::from_micros(50));
        }
    }
}

/// Adds the events of the last commands to the index.
fn follow(ids: &mut OrderIds<Directory>, engine: &mut Engine) -> Result<(), Failure> {
    let (mut from, mut batch) = (0, ids.batch());
    for end in engine.ends.drain(..) {
        let bytes = &mut engine.events[from..end];
        event::set_publisher(bytes, PublishingEngine::default());
        batch.handle_event(&Event::read_verified(bytes)?)?;
        from = end;
    }
    drop(batch);
    engine.events.clear();
    ids.write(1 << 16)?;
    Ok(())
}

type CheckedCommand = (FlowCommand, Option<ChangeIdCheck>);

/// Commands that were looked up, and the orders that are entered with them and all earlier ones.
struct Batch {
    commands: Vec<CheckedCommand>,
    entered: u64,
}

/// Generates commands and looks them up until there are so many orders. Returns the reader and the first order.
fn generate(
    mut reader: GatewayReader,
    (mix, orders): (Mix, u64),
    to: &SyncSender<Batch>,
) -> Result<(GatewayReader, NewOrder, u64), Failure> {
    let mut flow = Flow::new(7, 1);
    let (mut first, mut entered, mut sent) = (None, 0, 0);
    while entered < orders {
        let commands: Vec<_> = (0..BATCH).map(|_| flow.mixed(&mix, OPEN)).collect();
        for (at, command) in (sent..).zip(&commands) {
            if let FlowCommand::New(order) = command {
                entered += 1;
                first.get_or_insert((*order, at));
            }
        }
        sent += BATCH as u64;
        let commands = reader.check_all(&commands)?;
        if to.send(Batch { commands, entered }).is_err() {
            break;
        }
    }
    let (first, at) = first.ok_or("no order was entered")?;
    Ok((reader, first, at))
}

/// The time for which this thread has had a processor, so that other programs do not count.
fn processor_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or(0))
}

/// The memory of this process that belongs to no file, in MiB.
fn memory() -> Result<f64, Failure> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
    let kib: f64 = line.and_then(|line| line.split_whitespace().next()).ok_or("no RssAnon")?.parse()?;
    Ok(kib / 1024.0)
}

/// How the engine answers the day's first order when it comes again: the reason, and the order that it names.
fn repeat(
    engine: &mut Engine,
    first: &NewOrder,
    ids: Option<ChangeIdCheck>,
) -> Option<(RejectReason, OrderId)> {
    engine.events.clear();
    engine.ends.clear();
    engine.apply(Command::NewOrder(first), ids);
    let end = engine.ends.first().copied()?;
    event::set_publisher(&mut engine.events[..end], PublishingEngine::default());
    match Event::read_verified(&engine.events[..end]).ok()?.stored().ok()? {
        EventData::Rejected(body) => Some((body.reason, body.original)),
        _ => None,
    }
}

fn goal(name: &str, reached: bool, found: &str) -> bool {
    println!("GOAL {name}: {} ({found})", if reached { "reached" } else { "missed" });
    reached
}

struct Arguments {
    orders: u64,
    names: u32,
    mix: Mix,
    directory: Option<PathBuf>,
}

fn arguments() -> Result<Arguments, Failure> {
    let (names, mix) = (Limits::default().names, REALISTIC);
    let mut found = Arguments { orders: 20_000_000, names, mix, directory: None };
    let mut arguments = std::env::args().skip(1).filter(|argument| argument != "--bench");
    while let Some(name) = arguments.next() {
        let value = arguments.next().ok_or(format!("{name} needs a value"))?;
        match name.as_str() {
            "--orders" => found.orders = value.replace('_', "").parse()?,
            "--names" => found.names = value.parse()?,
            // So many of 100 commands are immediate orders, and the others rest or are cancelled.
            "--immediate" => found.mix = Mix { cancels: 0, replaces: 0, takers: value.parse()? },
            "--directory" => found.directory = Some(value.into()),
            _ => {
                let known = "--orders N, --names N, --immediate PERCENT, --directory DIR";
                return Err(format!("{name} is unknown: {known}").into());
            }
        }
    }
    if found.orders < 100_000 {
        return Err("--orders must be at least 100000".into());
    }
    Ok(found)
}

fn run() -> Result<bool, Failure> {
    let Arguments { orders, names, mix, directory } = arguments()?;
    let temporary = tempfile::tempdir()?;
    let directory = directory.unwrap_or_else(|| temporary.path().to_owned());
    let mut engine = Engine::new(names)?;
    let published = PublishedIds::default();
    let files = Directory::open(&directory)?;
    let mut index = OrderIds::open(files, 1, [3, 4], IndexLimits::default(), published.clone())?;
    let reader = GatewayReader(IdReader::new(published));
    follow(&mut index, &mut engine)?;
    let set_up = engine.seq;
    let mut part = 0;
    let (mut took, mut commands) = (Duration::ZERO, 0);
    let mut memories = Vec::new();
    println!(
        "{orders} orders, and the cancels, replaces and trades that go with them. The engine remembers {names} ids."
    );
    println!(
        "{:>14} {:>12} {:>14} {:>12} {:>12} {:>14} {:>12}",
        "orders", "memory MiB", "ids forgotten", "filters MiB", "index MiB", "ns a command", "open orders"
    );
    let (send, batches) = sync_channel::<Batch>(2);
    let (mut reader, first, at) = std::thread::scope(|scope| {
        let generator = scope.spawn(move || generate(reader, (mix, orders), &send));
        let nothing = Batch { commands: Vec::new(), entered: 0 };
        for Batch { commands: batch, entered } in std::iter::once(nothing).chain(batches) {
            let start = processor_time();
            engine.apply_all(&batch);
            took += processor_time().saturating_sub(start);
            commands += batch.len() as u64;
            follow(&mut index, &mut engine)?;
            if entered < orders * part / PARTS {
                continue;
            }
            let size = index.size();
            let forgotten = match engine.exchange.names_forgotten() {
                None => 0,
                Some(_) => size.ids.saturating_sub(engine.exchange.names_used() as u64),
            };
            let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
            let used = memory()? - mib(size.memory_bytes);
            memories.push(used);
            println!(
                "{entered:>14} {used:>12.0} {forgotten:>14} {:>12.1} {:>12.0} {:>14.0} {:>12}",
                mib(size.memory_bytes),
                mib(size.disk_bytes),
                took.as_nanos() as f64 / commands.max(1) as f64,
                engine.exchange.resting_orders(),
            );
            (took, commands) = (Duration::ZERO, 0);
            part += 1;
        }
        generator.join().map_err(|_| "the generator has panicked")?
    })?;
    engine.exchange.audit()?;

    let number = set_up + 1 + at;
    let unchecked = repeat(&mut engine, &first, None);
    let ids = reader.check_all(&[FlowCommand::New(first)])?[0].1;
    let answer = repeat(&mut engine, &first, ids);
    let (middle, end) = (memories[memories.len() / 2], memories[memories.len() - 1]);
    let is_duplicate = answer == Some((RejectReason::DuplicateClOrdId, OrderId(number)));
    let forgot = unchecked == Some((RejectReason::IdUnchecked, OrderId(0)));
    let results = [
        goal(
            "the memory without the index's filters does not grow",
            end <= middle + INDEX_TABLES,
            &format!("{middle:.0} MiB, then {end:.0}"),
        ),
        goal("the engine has forgotten the day's first id", forgot, &format!("alone it says {unchecked:?}")),
        goal(
            "the day's first id is a duplicate",
            is_duplicate,
            &format!("with the index it says {answer:?}"),
        ),
    ];
    Ok(results == [true; 3])
}

fn main() -> ExitCode {
    match run() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            println!("the benchmark ended early: {error}");
            ExitCode::FAILURE
        }
    }
}

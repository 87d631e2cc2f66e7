//! Transfers between random accounts, one by one and in batches, beside a loop that adds to two random balances of an equally large array: `scripts/bench ledger`.
//! `--accounts N`, `--transfers N` and `--remembered N` change the sizes. Times are CPU time of the thread, so that other processes hardly
//! count.

#![allow(clippy::print_stdout)]

use exchange::{EventSink, Exchange, LOOKAHEAD, Limits, Sequenced};
use exchange_messages::batch::{Action, BatchWriter, MAX_OPERATIONS_LEN, Operation, operation_len};
use exchange_messages::command::{
    AssignSession, DefineCurrency, DefineParticipant, LedgerBatch, MoveMoney, OpenAccount, ResetSeqNums,
    SequenceNumberRequest, SessionLogon, TransferMoney,
};
use exchange_messages::extension::LedgerIdCheck;
use exchange_messages::terms::{AmountRule, Transfer, TransferMode};
use exchange_messages::{
    AccountId, AccountName, ClOrdId, Command, CommandExtension, CurrencyCode, CurrencyId, Money,
    ParticipantId, ParticipantName,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use rustix::time::{ClockId, clock_gettime};
use std::hint::black_box;
use std::time::Duration;
use wire::command::RulesVersion;
use wire::operators::OperatorAction;
use wire::{
    AttachmentBuffer, Attachments, Chain, Epoch, Incarnation, Nanos, NodeId, Position, Seq, SessionId,
};

/// Transfers that are generated, then timed; engine and loop take turns. As many as frames wait in an engine's ring.
const BATCH: usize = 8_192;
const USD: CurrencyId = CurrencyId(1);
const SESSION: SessionId = SessionId(1);

struct Ledger {
    exchange: Exchange,
    sink: EventSink,
    seq: u64,
}

impl Ledger {
    /// A ledger whose accounts all have money.
    fn new(accounts: u32, remembered: u32) -> Self {
        // One participant may take half of the places.
        let names = remembered.max(accounts / 8 + 1);
        let limits = Limits { names, resting_orders: 1024, ..Limits::default() };
        let exchange = Exchange::new(limits).expect("the bench's limits can be granted");
        let mut ledger = Self { exchange, sink: EventSink::with_capacity(128), seq: 0 };
        let code = CurrencyCode::new(b"USD").expect("short and printable");
        let (participant, reserved) = (ParticipantId(1), [0; 4]);
        let name = ParticipantName::new(b"WALLET").expect("short and printable");
        ledger.apply(&Command::DefineCurrency(&DefineCurrency {
            currency: USD,
            decimals: 2,
            reserved: [0; 5],
            code,
        }));
        ledger.apply(&Command::DefineParticipant(&DefineParticipant { participant, reserved, name }));
        ledger.apply(&Command::AssignSession(&AssignSession { session: SESSION, participant }));
        ledger.apply(&Command::SessionLogon(&SessionLogon {
            session: SESSION,
            client_seq: 1,
            reset: ResetSeqNums::No,
            numbers: SequenceNumberRequest::Unasked,
            cancel: Default::default(),
        }));
        ledger.apply(&Command::RulesVersion(&RulesVersion { rules: exchange::RULES, reserved }));
        for number in 0..accounts {
            let (name, request) = (account_name(number), id(u64::MAX - u64::from(number)));
            let command = OpenAccount { session: SESSION, client_seq: 2, name, request };
            ledger.apply(&Command::OpenAccount(&command));
            let account = AccountId((1 << 20) + number);
            let (direction, amount, act) = (Transfer::Deposit, Money(1 << 60), OperatorAction::default());
            let deposit = MoveMoney { account, currency: USD, direction, reserved: 0, amount, act };
            ledger.apply(&Command::MoveMoney(&deposit));
        }
        assert_eq!(ledger.exchange.opened_accounts().count(), accounts as usize, "all accounts are open");
        ledger
    }

    #[inline]
    fn apply(&mut self, command: &Command<'_>) {
        let input = self.next_input(*command);
        // The gateway's index has seen all of the log.
        let checked = CommandExtension::LedgerId(LedgerIdCheck::unused_up_to(Seq(self.seq - 1)));
        self.exchange.execute(&input, Some(checked), wire::Attachments::NONE, &mut self.sink);
    }

    #[inline]
    fn next_input<'a>(&mut self, command: Command<'a>) -> Sequenced<'a> {
        self.seq += 1;
        let at = Position { epoch: Epoch(1), seq: Seq(self.seq), chain: Chain(self.seq) };
        let timestamp = Nanos(self.seq);
        self.sink.begin(at, timestamp);
        Sequenced { at, timestamp, source: NodeId(1), incarnation: Incarnation(1), command }
    }

    /// The attachments of the batches that a gateway makes of these transfers.
    fn batches(&self, transfers: &[TransferMoney]) -> Vec<AttachmentBuffer> {
        let batch = |(before, transfers): (u64, &[TransferMoney])| {
            let (mut writer, mut attached) = (BatchWriter::default(), AttachmentBuffer::default());
            for transfer in transfers {
                let action = Action::of_command(&Command::TransferMoney(transfer))
                    .expect("a transfer is an operation");
                let check = LedgerIdCheck::unused_up_to(Seq(before));
                writer.push(&Operation { check, ..Operation::new(action, Attachments::NONE) });
            }
            writer.attach_to(&mut attached);
            attached
        };
        let full = MAX_OPERATIONS_LEN / operation_len(size_of::<exchange_messages::batch::Transfer>(), []);
        (self.seq..).zip(transfers.chunks(full)).map(batch).collect()
    }

    #[inline(never)]
    fn apply_batches(&mut self, batches: &[AttachmentBuffer]) {
        let command = Command::LedgerBatch(&LedgerBatch { session: SESSION, client_seq: 3, token: 0 });
        for attached in batches {
            let input = self.next_input(command);
            self.exchange.execute(&input, None, attached.get(), &mut self.sink);
        }
    }

    /// Executes the transfers, and announces each as an engine does with the frames that wait.
    #[inline(never)]
    fn apply_all(&mut self, transfers: &[TransferMoney]) {
        for (at, transfer) in transfers.iter().enumerate() {
            if let Some(next) = transfers.get(at + LOOKAHEAD) {
                let seq = Seq(self.seq + 1 + LOOKAHEAD as u64);
                self.exchange.announce_command(seq, &Command::TransferMoney(next));
            }
            self.apply(&Command::TransferMoney(transfer));
        }
    }
}

/// Hexadecimal digits in no order, as clients' random ids have them.
fn hexadecimal(number: u64) -> [u8; 16] {
    let mixed = (number ^ number >> 29).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(31) ^ 0x5555;
    std::array::from_fn(|at| b"0123456789abcdef"[(mixed >> (4 * at) & 15) as usize])
}

fn account_name(number: u32) -> AccountName {
    let digits = hexadecimal(u64::from(number));
    let mut text = *b"w-................";
    text[2..].copy_from_slice(&digits);
    AccountName::new(&text).expect("short and printable")
}

fn id(number: u64) -> ClOrdId {
    ClOrdId::new(&hexadecimal(number)).expect("short and printable")
}

/// A random account: all alike, or few of them much more often than the others.
fn draw(random: &mut SmallRng, accounts: u32, is_zipf: bool) -> u32 {
    if !is_zipf {
        return random.random_range(0..accounts);
    }
    // The density of N^u falls as 1/x. The multiplication spreads neighbours over the memory.
    let rank = f64::from(accounts).powf(random.random::<f64>()) as u64;
    (rank * 2_654_435_761 % u64::from(accounts)) as u32
}

/// How long this thread has been executed.
fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or(0))
}

fn resident_bytes() -> u64 {
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    statm.split(' ').nth(1).and_then(|pages| pages.parse::<u64>().ok()).unwrap_or(0) * 4096
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let number = |flag: &str, or: u32| {
        let at = arguments.iter().position(|argument| argument == flag);
        at.and_then(|at| arguments.get(at + 1)).and_then(|text| text.parse().ok()).unwrap_or(or)
    };
    let accounts = number("--accounts", 10_000_000).max(2);
    let transfers = number("--transfers", 5_000_000) as usize;
    let remembered = number("--remembered", Limits::default().names);
    let (before, start) = (resident_bytes(), cpu_time());
    let mut ledger = Ledger::new(accounts, remembered);
    println!(
        "{accounts} accounts opened and filled in {:.1} s, {} bytes for each, {} latest ids included",
        (cpu_time() - start).as_secs_f64(),
        (resident_bytes() - before) / u64::from(accounts),
        ledger.exchange.limits().names.min(accounts),
    );
    // With the pages of the ledger.
    let mut balances = memory::with_huge_pages(Vec::with_capacity(accounts as usize));
    balances.resize(accounts as usize, 1_i128 << 60);
    let (mut random, mut ids) = (SmallRng::seed_from_u64(1), 0);
    println!("{:<18} {:>16} {:>12} {:>8}", "accounts", "M transfers/s", "M loops/s", "share");
    for (name, is_zipf, is_batched) in [
        ("uniform", false, false),
        ("Zipf", true, false),
        ("uniform, batches", false, true),
        ("Zipf, batches", true, true),
    ] {
        let (mut executing, mut looping) = (Duration::ZERO, Duration::ZERO);
        for _ in 0..transfers.div_ceil(BATCH) {
            let pairs: Vec<(u32, u32)> = (0..BATCH)
                .map(|_| {
                    let debit = draw(&mut random, accounts, is_zipf);
                    let credit = draw(&mut random, accounts, is_zipf);
                    (debit, if credit == debit { (credit + 1) % accounts } else { credit })
                })
                .collect();
            let commands: Vec<TransferMoney> = pairs
                .iter()
                .map(|(debit, credit)| {
                    ids += 1;
                    TransferMoney {
                        session: SESSION,
                        client_seq: 3,
                        id: id(ids),
                        debit: account_name(*debit),
                        credit: account_name(*credit),
                        amount: Money(5),
                        currency: USD,
                        code: 0,
                        mode: TransferMode::Immediate,
                        rule: AmountRule::Exact,
                        reserved: [0; 2],
                        timeout: 0,
                        reference: [0; 16],
                    }
                })
                .collect();
            let (batches, start) = (is_batched.then(|| ledger.batches(&commands)), cpu_time());
            match &batches {
                Some(batches) => ledger.apply_batches(black_box(batches)),
                None => ledger.apply_all(black_box(&commands)),
            }
            executing += cpu_time() - start;
            let start = cpu_time();
            for (debit, credit) in black_box(&pairs) {
                balances[*debit as usize] -= 5;
                balances[*credit as usize] += 5;
            }
            looping += cpu_time() - start;
        }
        let count = (transfers.div_ceil(BATCH) * BATCH) as f64 / 1e6;
        let [rate, baseline] = [executing, looping].map(|took| count / took.as_secs_f64());
        println!("{name:<18} {rate:>16.2} {baseline:>12.2} {:>7.0}%", 100.0 * rate / baseline);
    }
    let last = account_name(accounts - 1);
    let account = ledger.exchange.account(&last).expect("it was opened");
    let expected = balances[accounts as usize - 1];
    assert_eq!(
        ledger.exchange.cash(account, USD).available.0,
        expected,
        "engine and loop have the same balances"
    );
}

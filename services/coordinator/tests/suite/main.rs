//! Three coordinators carry money between two exchanges while requests and answers are lost, repeated and late, coordinators and
//! clusters fail, web nodes are behind, and operators freeze accounts, stop participants and move accounts to the other cluster. After
//! every command, each transfer is in one of the allowed states on both sides.

mod lost_site;

use coordinator::core::{Credit, SentTransfer};
use coordinator::{Action, Answer, ClusterId, Coordinator, Event, Request};
use exchange::Limits;
use lost_site::OtherSite;
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use test_exchange::support;
use test_exchange::support::{
    ALICE, BANK, BOB, EUR, LIMITS, OwnedEvent, SentEvent, TestVenue, account_name, act, funds,
};
use test_exchange::support::{open_account, transfer, venue_with_limits};
use wire::command::{
    AccountStatus, HoldAction, MoveAccount, Overdraft, ResolveHold, ResolveSent, RulesVersion, SendMoney,
    SetAccountStatus, Trading, Transfer,
};
use wire::event::RejectReason;
use wire::extension::{Extended, LedgerIdCheck};
use wire::{AccountName, ClOrdId, CommandBody, Money, Nanos, Seq, SessionId};
use zerocopy::{Immutable, IntoBytes};

const NAMES: [&str; 2] = ["london", "paris"];
const COORDINATORS: usize = 3;
const WALLETS: usize = 5;
const STARTING_MONEY: i128 = 100_000;
/// So few ids are remembered that most late repetitions concern forgotten ones.
const FORGETFUL: Limits = Limits { names: 48, resting_orders: 16, ..LIMITS };
/// The time limit of a coordinator for each answer.
const TIMEOUT: Nanos = Nanos::from_millis(400);
/// Faults end at this time.
const REPAIR_AT: Nanos = Nanos(60 * Nanos::SECOND.0);
/// By then every transfer must have ended.
const END: Nanos = Nanos(200 * Nanos::SECOND.0);

/// How a transfer stands in the cluster that has sent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sent {
    Open,
    Posted,
    Voided,
}

/// What became of a request, as a web node finds it in the log.
#[derive(Clone, Debug)]
enum Outcome {
    Executed(Credit),
    Refused(RejectReason),
}

#[derive(Clone)]
struct Cluster {
    venue: TestVenue,
    /// The gateway's index: all used ids of the coordinators and the clients.
    used: BTreeMap<(u32, ClOrdId), Seq>,
    outcomes: BTreeMap<ClOrdId, Outcome>,
    /// Money on its way, as its web node lists it, by event.
    open: BTreeMap<u64, (SentTransfer, ClOrdId)>,
    /// What a web node that is behind lists.
    stale: Vec<SentTransfer>,
    /// Events with which the exchange has sent the money of moved accounts on.
    forwarded: Vec<SentEvent>,
    is_up: bool,
}

/// Something that happens later.
enum Arrival {
    /// A request reaches a cluster.
    Request(usize, u64, Request),
    /// An answer reaches a coordinator, unless it has been started again since.
    Answer(usize, u64, u64, Answer),
}

struct World {
    random: SmallRng,
    now: Nanos,
    clusters: [Cluster; 2],
    coordinators: Vec<(u64, Coordinator)>,
    queue: BinaryHeap<Reverse<(Nanos, u64)>>,
    arrivals: BTreeMap<u64, Arrival>,
    scheduled: u64,
    transfers: u64,
    /// By the id of the credit: the state where it was sent, and the amount that was credited.
    sent: BTreeMap<String, (Sent, i128)>,
    credited: BTreeMap<String, i128>,
    /// What clients have sent, by the id of the credit.
    requests: BTreeMap<String, SendMoney>,
    is_repaired: bool,
    moves_accounts: bool,
    /// The site that takes over one of the clusters.
    other_site: Option<OtherSite>,
    /// Operators repeat lost credits after a takeover.
    is_mending: bool,
    /// Requests that a lost site has answered or not, and that the other site does not know: the ids of the credits.
    unanswered: Vec<String>,
    /// A planted fault: a cancel does not use up the id.
    forgets_cancels: bool,
    counts: BTreeMap<&'static str, u32>,
}

fn name(text: &str) -> AccountName {
    account_name(text)
}

fn cluster(at: usize) -> Cluster {
    let mut venue = venue_with_limits(FORGETFUL, funds);
    venue.run(&RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
    let other = AccountName::of_cluster(NAMES[1 - at]).expect("short");
    venue.run(&open_account(BOB, other.text().as_str(), "cluster"));
    set_status(&mut venue, &other, AccountStatus::Open, Overdraft::Allowed);
    for wallet in 0..WALLETS {
        let name = format!("w{wallet}");
        venue.run(&open_account(ALICE, &name, &name));
        let account = venue.replica.machine().account(&account_name(&name)).expect("just opened");
        venue.money(account, Transfer::Deposit, STARTING_MONEY);
    }
    Cluster {
        venue,
        used: BTreeMap::new(),
        outcomes: BTreeMap::new(),
        open: BTreeMap::new(),
        stale: Vec::new(),
        forwarded: Vec::new(),
        is_up: true,
    }
}

fn set_status(venue: &mut TestVenue, name: &AccountName, status: AccountStatus, overdraft: Overdraft) {
    let account = venue.replica.machine().account(name).expect("it is open");
    venue.run(&SetAccountStatus { account, status, overdraft, reserved: [0; 2], act: act() });
}

impl Cluster {
    /// Sends a request with what the gateway's index says of its id, and returns the answer, which comes last.
    fn request<B: CommandBody + IntoBytes + Immutable + Copy>(
        &mut self,
        participant: u32,
        id: ClOrdId,
        body: B,
    ) -> Vec<SentEvent>
    where
        Extended<B, LedgerIdCheck>: CommandBody,
    {
        let next = Seq(self.venue.replica.position().seq.0 + 1);
        let extension = match self.used.get(&(participant, id)) {
            Some(first) => LedgerIdCheck::first_used_by(*first),
            None => LedgerIdCheck::unused_up_to(Seq(next.0 - 1)),
        };
        let mut events = self.venue.send(&Extended { body, extension });
        let is_answer = |event: &SentEvent| event.session != SessionId(0);
        self.forwarded.extend(events.iter().filter(|event| !is_answer(event)));
        events.retain(is_answer);
        let is_used = match &events.last().expect("every request is answered").body {
            OwnedEvent::TransferRejected(body) => {
                { body.first }.0 == 0
                    && !matches!(
                        body.reason,
                        RejectReason::BookFull
                            | RejectReason::IdReused
                            | RejectReason::IdUnchecked
                            | RejectReason::DuplicateClOrdId
                            | RejectReason::ParticipantStopped
                    )
            }
            OwnedEvent::TransferRepeated(_) => false,
            _ => true,
        };
        if is_used {
            self.used.insert((participant, id), next);
        }
        events
    }
}

impl World {
    fn new(seed: u64) -> Self {
        Self {
            random: SmallRng::seed_from_u64(seed),
            now: Nanos(0),
            clusters: [cluster(0), cluster(1)],
            coordinators: (0..COORDINATORS).map(|_| (0, Coordinator::new(2))).collect(),
            queue: BinaryHeap::new(),
            arrivals: BTreeMap::new(),
            scheduled: 0,
            transfers: 0,
            sent: BTreeMap::new(),
            credited: BTreeMap::new(),
            requests: BTreeMap::new(),
            is_repaired: false,
            moves_accounts: true,
            other_site: None,
            is_mending: false,
            unanswered: Vec::new(),
            forgets_cancels: false,
            counts: BTreeMap::new(),
        }
    }

    fn has_faults(&self) -> bool {
        self.now < REPAIR_AT
    }

    /// One in so many times, while there are faults.
    fn fails(&mut self, one_in: u32) -> bool {
        self.has_faults() && self.random.random_range(0..one_in) == 0
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn schedule(&mut self, after: Nanos, arrival: Arrival) {
        self.scheduled += 1;
        self.arrivals.insert(self.scheduled, arrival);
        self.queue.push(Reverse((self.now.saturating_add(after), self.scheduled)));
    }

    /// Mostly some milliseconds, sometimes up to half a minute.
    fn delay(&mut self) -> Nanos {
        let most = if self.fails(12) { 30_000 } else { 15 };
        Nanos::from_millis(self.random.random_range(1..=most))
    }

    fn run(&mut self) -> Result<(), String> {
        while self.now < END {
            self.now = self.now.saturating_add(Nanos::from_millis(5));
            while self.queue.peek().is_some_and(|Reverse((at, _))| *at <= self.now) {
                let Reverse((_, number)) = self.queue.pop().expect("just seen");
                match self.arrivals.remove(&number).expect("it was scheduled") {
                    Arrival::Request(coordinator, life, request) => {
                        self.deliver(coordinator, life, &request)?;
                    }
                    Arrival::Answer(coordinator, life, number, answer) => {
                        let (present, core) = &mut self.coordinators[coordinator];
                        if *present == life {
                            core.handle_answer(self.now, number, answer);
                        }
                    }
                }
            }
            for at in 0..COORDINATORS {
                self.run_coordinator(at)?;
            }
            self.run_other_site()?;
            if self.has_faults() {
                if self.random.random_range(0..8) == 0 {
                    self.send_money()?;
                }
                if self.random.random_range(0..100) == 0 {
                    self.disturb();
                }
            } else if self.is_repaired && self.sent.values().all(|(sent, _)| *sent != Sent::Open) {
                self.move_again();
            } else if !self.is_repaired {
                self.repair();
            }
        }
        self.check_end()
    }

    fn run_coordinator(&mut self, at: usize) -> Result<(), String> {
        if self.fails(2_000) {
            self.count("a coordinator is killed");
            let (life, core) = &mut self.coordinators[at];
            (*life, *core) = (*life + 1, Coordinator::new(2));
        }
        let now = self.now;
        while let Some(request) = self.coordinators[at].1.poll_request(now) {
            let life = self.coordinators[at].0;
            self.schedule(
                TIMEOUT,
                Arrival::Answer(at, life, request.number, Answer::Unanswered { wait: Nanos(0) }),
            );
            if self.fails(15) {
                self.count("a request is lost");
                continue;
            }
            if self.fails(15) {
                self.count("a request comes twice");
                let delay = self.delay();
                self.schedule(delay, Arrival::Request(at, life, request.clone()));
            }
            let delay = self.delay();
            self.schedule(delay, Arrival::Request(at, life, request));
        }
        while let Some(event) = self.coordinators[at].1.poll_event() {
            match event {
                Event::Posted { .. } => self.count("posted"),
                Event::Voided { .. } => self.count("voided"),
                other => return Err(format!("{other:?}")),
            }
        }
        Ok(())
    }

    fn deliver(&mut self, coordinator: usize, life: u64, request: &Request) -> Result<(), String> {
        let ClusterId(at) = request.cluster;
        if !self.clusters[at].is_up {
            return Ok(());
        }
        let answer = self.ask(at, &request.action)?;
        self.note_forwarded();
        if self.fails(15) {
            self.count("an answer is lost");
            return Ok(());
        }
        let delay = self.delay();
        self.schedule(delay, Arrival::Answer(coordinator, life, request.number, answer));
        Ok(())
    }

    /// What a web node does and answers.
    fn ask(&mut self, at: usize, action: &Action) -> Result<Answer, String> {
        let unanswered = Answer::Unanswered { wait: Nanos(0) };
        let id_of = |id: &String| ClOrdId::encode(id.as_bytes()).expect("short");
        Ok(match action {
            Action::List { after } => {
                let present = self.clusters[at].open.values().map(|(transfer, _)| transfer.clone()).collect();
                let listed: Vec<_> = if self.fails(4) { self.clusters[at].stale.clone() } else { present };
                if self.fails(4) {
                    self.clusters[at].stale.clone_from(&listed);
                }
                let transfers = listed.into_iter().filter(|transfer| transfer.seq > *after).collect();
                Answer::Sent { cluster: NAMES[at].to_owned(), transfers }
            }
            Action::Credit { id, credit } => {
                if self.fails(25) {
                    self.count("a web node refuses by itself");
                    return Ok(Answer::Refused("unknownCurrency".to_owned()));
                }
                let Credit { from_account, to_account, amount, .. } = credit;
                let amount = amount.parse().expect("an integer");
                let id = id_of(id);
                let body = transfer(BOB, "x", from_account, to_account, amount);
                let body = wire::command::TransferMoney { id, code: credit.is_forwarded.into(), ..body };
                let events = self.clusters[at].request(BANK.0, id, body);
                match &events.last().expect("answered").body {
                    OwnedEvent::MoneyTransferred(_) => {
                        self.clusters[at].outcomes.insert(id, Outcome::Executed(credit.clone()));
                        self.credit(&id.to_string(), amount)?;
                        Answer::Done
                    }
                    OwnedEvent::TransferRepeated(_) => Answer::Done,
                    OwnedEvent::TransferRejected(body) => match body.reason {
                        RejectReason::DuplicateClOrdId => match self.clusters[at].outcomes.get(&id) {
                            Some(Outcome::Executed(_)) => Answer::Done,
                            Some(Outcome::Refused(reason)) => Answer::Refused(format!("{reason:?}")),
                            None => return Err(format!("the index knows {id}, and the log does not")),
                        },
                        RejectReason::IdUnchecked | RejectReason::ParticipantStopped => unanswered,
                        reason => {
                            if self.clusters[at].used.get(&(BANK.0, id))
                                == Some(&self.clusters[at].venue.replica.position().seq)
                            {
                                self.clusters[at].outcomes.insert(id, Outcome::Refused(reason));
                            }
                            Answer::Refused(format!("{reason:?}"))
                        }
                    },
                    other => return Err(format!("{other:?}")),
                }
            }
            Action::Cancel { id } => {
                let id = id_of(id);
                if !self.forgets_cancels {
                    let body = ResolveHold {
                        session: BOB,
                        client_seq: 9,
                        id,
                        hold: id,
                        amount: Money(0),
                        action: HoldAction::Void,
                        reserved: [0; 7],
                    };
                    let events = self.clusters[at].request(BANK.0, id, body);
                    let OwnedEvent::TransferRejected(body) = &events.last().expect("answered").body else {
                        return Err(format!("a cancel did something: {events:?}"));
                    };
                    match body.reason {
                        RejectReason::UnknownHold => {
                            let refused = Outcome::Refused(RejectReason::UnknownHold);
                            self.clusters[at].outcomes.entry(id).or_insert(refused);
                        }
                        RejectReason::IdReused | RejectReason::DuplicateClOrdId => {}
                        _ => return Ok(unanswered),
                    }
                }
                match self.clusters[at].outcomes.get(&id) {
                    Some(Outcome::Executed(credit)) => Answer::Executed(credit.clone()),
                    Some(Outcome::Refused(RejectReason::UnknownHold)) | None => {
                        Answer::Cancelled { refusal: None }
                    }
                    Some(Outcome::Refused(reason)) => {
                        Answer::Cancelled { refusal: Some(format!("{reason:?}")) }
                    }
                }
            }
            Action::Post { id } => self.resolve(at, id, HoldAction::Post)?,
            Action::Void { id, .. } => self.resolve(at, id, HoldAction::Void)?,
        })
    }

    fn resolve(&mut self, at: usize, credit_id: &str, action: HoldAction) -> Result<Answer, String> {
        let cluster = &mut self.clusters[at];
        let found = cluster.open.iter().find(|(_, (transfer, _))| transfer.credit_id == credit_id);
        let Some((event, sent)) = found.map(|(event, (_, sent))| (*event, *sent)) else {
            return Ok(Answer::Finished);
        };
        let id = ClOrdId::encode(credit_id.as_bytes()).expect("short");
        let (participant, reason) = (support::HOUSE, 0);
        let body = ResolveSent {
            session: BOB,
            client_seq: 9,
            id,
            participant,
            sent,
            action,
            reason,
            reserved: [0; 2],
        };
        let events = cluster.request(BANK.0, id, body);
        match &events.last().expect("answered").body {
            OwnedEvent::SentResolved(_) => {}
            OwnedEvent::TransferRejected(body) if body.reason == RejectReason::IdUnchecked => {
                return Ok(Answer::Unanswered { wait: Nanos(0) });
            }
            other => return Err(format!("open money is not resolved: {other:?}")),
        }
        cluster.open.remove(&event);
        let state = if action == HoldAction::Post { Sent::Posted } else { Sent::Voided };
        let (sent, amount) = self.sent.get_mut(credit_id).expect("it was sent");
        *sent = state;
        let credited = self.credited.get(credit_id);
        if credited != (state == Sent::Posted).then_some(&*amount) {
            return Err(format!("{credit_id} of {amount} is {state:?}, and credited with {credited:?}"));
        }
        self.check_balances()?;
        Ok(Answer::Done)
    }

    /// A credit was executed.
    fn credit(&mut self, id: &str, amount: i128) -> Result<(), String> {
        if self.credited.insert(id.to_owned(), amount).is_some() {
            return Err(format!("{id} is credited twice"));
        }
        let sent = self.sent.get(id);
        if self.is_mending && sent == Some(&(Sent::Posted, amount)) {
            return Ok(());
        }
        if sent != Some(&(Sent::Open, amount)) {
            return Err(format!("{amount} is credited for {id}, which is {sent:?}"));
        }
        self.check_balances()
    }

    /// What the clusters' accounts for each other have together is what is credited and not yet posted.
    fn check_balances(&self) -> Result<(), String> {
        let balance = |at: usize| {
            let exchange = self.clusters[at].venue.replica.machine();
            let account = exchange.account(&AccountName::of_cluster(NAMES[1 - at]).expect("short"));
            exchange.cash(account.expect("it is open"), EUR).available.0
        };
        // After a takeover the sender may not know of it yet.
        let is_open = |id: &String| self.sent.get(id).is_none_or(|(sent, _)| *sent == Sent::Open);
        let in_flight: i128 =
            self.credited.iter().filter(|(id, _)| is_open(id)).map(|(_, amount)| *amount).sum();
        let sum = balance(0) + balance(1);
        if sum == -in_flight {
            Ok(())
        } else {
            Err(format!("the accounts have {sum} together, and {in_flight} is in flight"))
        }
    }

    /// A client sends money to the other cluster.
    fn send_money(&mut self) -> Result<(), String> {
        let at = self.random.random_range(0..2);
        self.transfers += 1;
        let id = support::cl_ord_id(&format!("t{}", self.transfers));
        let credit = format!("w{}", self.random.random_range(0..=WALLETS));
        let amount = self.random.random_range(1..3_000);
        let (debit, via) = (
            name(&format!("w{}", self.random.random_range(0..WALLETS))),
            AccountName::of_cluster(NAMES[1 - at]).expect("short"),
        );
        let body = SendMoney {
            session: ALICE,
            client_seq: 9,
            id,
            debit,
            via,
            credit: name(&credit),
            amount: Money(amount),
            currency: EUR,
            code: 0,
            reserved: [0; 4],
            reference: [0; 16],
        };
        // A refusal is final, too.
        let _ = self.request_transfer(at, body);
        self.check_balances()
    }

    /// The client's request. Its money is on its way then, unless the exchange refuses it.
    fn request_transfer(&mut self, at: usize, body: SendMoney) -> Result<(), RejectReason> {
        let (id, amount) = (body.id, { body.amount }.0);
        let cluster = &mut self.clusters[at];
        let events = cluster.request(support::HOUSE.0, id, body);
        let last = events.last().expect("answered");
        match &last.body {
            OwnedEvent::MoneySent(_) => {}
            OwnedEvent::TransferRejected(body) => return Err(body.reason),
            other => panic!("a transfer is answered with {other:?}"),
        }
        let credit_id = format!("{}-{id}", NAMES[at]);
        let transfer = SentTransfer {
            credit_id: credit_id.clone(),
            to_cluster: NAMES[1 - at].to_owned(),
            to_account: { body.credit }.to_string(),
            amount: amount.to_string(),
            currency: "EUR".to_owned(),
            seq: last.outbound.0,
            is_forwarded: false,
        };
        cluster.open.insert(last.outbound.0, (transfer, id));
        self.sent.insert(credit_id.clone(), (Sent::Open, amount));
        self.requests.insert(credit_id, body);
        self.count("sent");
        Ok(())
    }

    /// Web nodes list what the exchanges have sent on.
    fn note_forwarded(&mut self) {
        for at in 0..2 {
            for event in std::mem::take(&mut self.clusters[at].forwarded) {
                let OwnedEvent::MoneySent(body) = event.body else { continue };
                let (id, amount) = (body.id, { body.amount }.0);
                let credit_id = format!("{}-{id}", NAMES[at]);
                let transfer = SentTransfer {
                    credit_id: credit_id.clone(),
                    to_cluster: NAMES[1 - at].to_owned(),
                    to_account: { body.credit }.to_string(),
                    amount: amount.to_string(),
                    currency: "EUR".to_owned(),
                    seq: event.outbound.0,
                    is_forwarded: true,
                };
                self.clusters[at].open.insert(event.outbound.0, (transfer, id));
                assert_eq!(self.sent.insert(credit_id, (Sent::Open, amount)), None, "each has its own id");
                self.count("money follows its account");
            }
        }
    }

    /// An operator moves an account to the other cluster, or sees what is still here.
    fn move_account(&mut self, at: usize, wallet: &AccountName) {
        let via = AccountName::of_cluster(NAMES[1 - at]).expect("short");
        let cluster = &mut self.clusters[at];
        let account = cluster.venue.replica.machine().account(wallet).expect("it is open");
        let events = cluster.venue.send(&MoveAccount { account, via, act: act() });
        cluster.forwarded.extend(events);
        self.note_forwarded();
    }

    /// Moves every moved account again that still has money.
    fn move_again(&mut self) {
        for (at, wallet) in (0..2).flat_map(|at| (0..WALLETS).map(move |wallet| (at, wallet))) {
            let wallet = name(&format!("w{wallet}"));
            let exchange = self.clusters[at].venue.replica.machine();
            let account = exchange.account(&wallet).expect("it is open");
            if exchange.moved_to(account).is_some() && exchange.cash(account, EUR).available != Money(0) {
                self.move_account(at, &wallet);
            }
        }
    }

    /// Clusters fail and come back; operators freeze and move accounts, and stop the coordinators' participant.
    fn disturb(&mut self) {
        let at = self.random.random_range(0..2);
        let kind = self.random.random_range(0..if self.moves_accounts { 12 } else { 10 });
        let wallet = name(&format!("w{}", self.random.random_range(0..WALLETS)));
        if kind >= 10 {
            self.count("an account moves");
            return self.move_account(at, &wallet);
        }
        let cluster = &mut self.clusters[at];
        match kind {
            0..3 => cluster.is_up = !cluster.is_up,
            3..8 => {
                let status = [AccountStatus::Open, AccountStatus::Frozen][usize::from(kind < 5)];
                set_status(&mut cluster.venue, &wallet, status, Overdraft::Refused);
            }
            _ => {
                let trading = if kind == 8 { Trading::Stopped } else { Trading::Allowed };
                cluster.venue.kill_switch(BANK, trading);
            }
        }
    }

    fn repair(&mut self) {
        self.is_repaired = true;
        for cluster in &mut self.clusters {
            cluster.is_up = true;
            cluster.venue.kill_switch(BANK, Trading::Allowed);
        }
        // Where an account has moved to, it is open.
        for wallet in (0..WALLETS).map(|wallet| name(&format!("w{wallet}"))) {
            let has_moved = |cluster: &Cluster| {
                let exchange = cluster.venue.replica.machine();
                exchange.moved_to(exchange.account(&wallet).expect("it is open")).is_some()
            };
            let home = usize::from(has_moved(&self.clusters[0]));
            set_status(&mut self.clusters[home].venue, &wallet, AccountStatus::Open, Overdraft::Refused);
        }
    }

    fn check_end(&self) -> Result<(), String> {
        if !self.unanswered.is_empty() {
            return Err(format!("there was never room for {:?}", self.unanswered));
        }
        let open = self.sent.iter().find(|(_, (sent, _))| *sent == Sent::Open);
        if let Some((id, _)) = open {
            return Err(format!("{id} is still on its way"));
        }
        for cluster in &self.clusters {
            cluster.venue.audit();
            let exchange = cluster.venue.replica.machine();
            let left = exchange.cash_balances().find(|(account, ..)| exchange.moved_to(*account).is_some());
            if let Some(left) = left {
                return Err(format!("{left:?} has not followed its account"));
            }
        }
        let money: i128 = self
            .clusters
            .iter()
            .flat_map(|cluster| cluster.venue.replica.machine().cash_balances())
            .map(|(_, _, cash)| cash.available.0 + cash.withheld.0)
            .sum();
        let deposited = 2 * WALLETS as i128 * STARTING_MONEY;
        if money == deposited { Ok(()) } else { Err(format!("{money} of {deposited} are left")) }
    }
}

#[test]
fn no_money_is_made_or_lost_whatever_fails() {
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for seed in 0..12 {
        let mut world = World::new(seed);
        world.run().unwrap_or_else(|why| panic!("seed {seed}, at {} ms: {why}", world.now.0 / 1_000_000));
        world.counts.iter().for_each(|(what, count)| *counts.entry(what).or_default() += count);
    }
    for what in [
        "sent",
        "posted",
        "voided",
        "a coordinator is killed",
        "a request is lost",
        "a request comes twice",
        "an answer is lost",
        "a web node refuses by itself",
        "an account moves",
        "money follows its account",
    ] {
        assert!(counts.get(what).is_some_and(|count| *count > 10), "{what}: {counts:?}");
    }
}

#[test]
fn a_late_credit_after_a_void_would_be_found() {
    let found = (0..12).any(|seed| {
        let mut world = World::new(seed);
        world.forgets_cancels = true;
        world.run().is_err()
    });
    assert!(found, "without a cancel, money is made");
}

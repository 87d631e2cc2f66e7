//! An engine with its log, which can lose its end.

use crate::web_node::WebNode;
use exchange::Limits;
use exchange_messages::batch::{Action, BatchWriter, HistoryId, MovementId, Operation, Operations, Step};
use exchange_messages::command::{
    AssignSession, DefineCurrency, DefineParticipant, LedgerBatch, MoveAccount, MoveMoney, SetAccountStatus,
};
use exchange_messages::event::EventData;
use exchange_messages::extension::LedgerIdCheck;
use exchange_messages::terms::{AccountStatus, Overdraft, Transfer};
use exchange_messages::{
    AccountName, ClOrdId, CurrencyCode, ExchangeEvent, ExchangeRules, Money, ParticipantId, ParticipantName,
    batch,
};
use std::rc::Rc;
use test_exchange::support::{
    ALICE, BOB, EUR, GATEWAY, INCARNATION, Log, TestVenue, account_name, act, logon,
};
use test_exchange::support::{BANK, HOUSE};
use transit::{Position, Refusal, Token};
use wire::command::{EpochStart, RulesVersion};
use wire::event::PublishingEngine;
use wire::{
    AttachmentBuffer, Attachments, CommandBody, Epoch, Event, Frame, MAX_FRAME_LEN, Rules, SessionId, frame,
};
use zerocopy::{IntoBytes, TryFromBytes};

pub(crate) const NAMES: [&str; 3] = ["london", "paris", "rome"];
/// Every cluster has these accounts of the shop.
pub(crate) const WALLETS: [&str; 4] = ["alice", "bob", "o'brien", "dana"];
pub(crate) const STARTING_MONEY: i128 = 10_000;
pub(crate) const DECIMALS: u8 = 2;

/// A session and its participant.
pub(crate) type Client = (SessionId, ParticipantId);
pub(crate) const SHOP: Client = (ALICE, HOUSE);
pub(crate) const COORDINATORS: Client = (BOB, BANK);
pub(crate) const OTHER_SHOP: Client = (SessionId(3), ParticipantId(3));

/// The answer to an operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Report {
    pub(crate) refusal: Option<Refusal>,
    pub(crate) is_repeated: bool,
    pub(crate) position: Position,
}

pub(crate) type Frames = Vec<Rc<[u8]>>;

#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) venue: TestVenue,
    pub(crate) node: WebNode,
    /// The log since `base`.
    pub(crate) frames: Frames,
    /// The oldest state to which it can be restored.
    base: Option<Rc<(TestVenue, WebNode)>>,
}

pub(crate) fn transit_account(cluster: usize) -> AccountName {
    AccountName::of_cluster(NAMES[cluster]).expect("short")
}

impl Cluster {
    pub(crate) fn new(at: usize, rules: Rules, limits: Limits) -> Self {
        let mut cluster = Self {
            venue: TestVenue::blank(limits),
            node: WebNode::new(NAMES[at]),
            frames: Vec::new(),
            base: None,
        };
        let code = CurrencyCode::new(b"EUR").expect("short");
        cluster.command(&DefineCurrency { currency: EUR, decimals: DECIMALS, reserved: [0; 5], code });
        for (session, participant) in [SHOP, COORDINATORS, OTHER_SHOP] {
            let name = ParticipantName::new(participant.to_string().as_bytes()).expect("short");
            cluster.command(&DefineParticipant { participant, reserved: [0; 4], name });
            cluster.command(&AssignSession { session, participant });
            cluster.command(&logon(session));
        }
        cluster.begin_epoch(at as u64);
        cluster.activate(rules);
        for other in (0..NAMES.len()).filter(|other| *other != at) {
            cluster.open(COORDINATORS, transit_account(other));
            cluster.set_status(transit_account(other), AccountStatus::Open, Overdraft::Allowed);
        }
        for wallet in WALLETS.map(account_name) {
            cluster.open(SHOP, wallet);
            cluster.deposit(wallet, STARTING_MONEY, None);
        }
        cluster.back_up();
        cluster
    }

    /// Nothing up to now can be lost.
    pub(crate) fn back_up(&mut self) {
        self.base = Some(Rc::new((self.venue.clone(), self.node.clone())));
        self.frames.clear();
    }

    /// Continues with this log in place of its own, as after a restore.
    pub(crate) fn restore(&mut self, frames: &[Rc<[u8]>], nonce: u64) {
        let log = self.venue.log.clone();
        (self.venue, self.node) = self.base.as_deref().expect("there is a backup").clone();
        self.frames.clear();
        frames.iter().for_each(|frame| _ = self.apply(Rc::clone(frame)));
        self.venue.log = Log { last: self.venue.replica.position(), ..log };
        self.begin_epoch(nonce);
    }

    /// Another sequencer takes over.
    pub(crate) fn begin_epoch(&mut self, nonce: u64) {
        let parent = self.venue.log.last;
        self.venue.log.epoch = Epoch(self.venue.log.epoch.0 + 1);
        let start =
            EpochStart::try_read_from_bytes(&[0; size_of::<EpochStart>()]).expect("its fields can be zero");
        let (parent_epoch, parent_seq, parent_chain) = (parent.epoch, parent.seq, parent.chain);
        self.command(&EpochStart { parent_epoch, parent_seq, parent_chain, nonce, ..start });
    }

    pub(crate) fn activate(&mut self, rules: Rules) {
        self.command(&RulesVersion { rules, reserved: [0; 4] });
    }

    pub(crate) fn has_batches(&self) -> bool {
        self.venue.replica.machine().rules().has_ledger_batches()
    }

    pub(crate) fn command(&mut self, body: &impl CommandBody) {
        let frame = self.venue.log.stamp(GATEWAY, INCARNATION, body);
        self.apply(frame.into());
    }

    fn send(&mut self, kind: u8, body: &[u8], attachments: Attachments<'_>) -> Option<Report> {
        let mut bytes = [0; MAX_FRAME_LEN];
        let length = frame::write_body(&mut bytes, Log::origin(GATEWAY, INCARNATION), kind, body);
        let mut bytes = bytes[..length].to_vec();
        frame::attach(&mut bytes, attachments);
        let frame = self.venue.log.stamp_frame(bytes);
        self.apply(frame.into())
    }

    /// Executes a frame. Returns the last answer among its events.
    fn apply(&mut self, frame: Rc<[u8]>) -> Option<Report> {
        self.venue.replica.apply(&Frame::read(&frame).expect("it was stamped here")).expect("it follows");
        self.frames.push(frame);
        let mut report = None;
        for bytes in self.venue.replica.events() {
            let mut bytes = bytes.to_vec();
            wire::event::set_publisher(&mut bytes, PublishingEngine::default());
            let event = Event::read(&bytes).expect("the engine wrote it");
            self.node.apply(&event);
            if { event.header().session } == SessionId(0) {
                continue;
            }
            let data = event.data().expect("the engine wrote it");
            let refusal = if let EventData::TransferRejected(it) = data {
                Some((it.reason, it.detail()))
            } else {
                None
            };
            let history = event.attachments().value::<HistoryId>().unwrap_or_default();
            let position = Position { history: Token(history.chain), seq: event.header().outbound.0 };
            if report.is_none() || !self.node.has_history() || event.attachments().value::<Step>().is_some() {
                report = Some(Report {
                    refusal,
                    is_repeated: matches!(data, EventData::TransferRepeated(_)),
                    position,
                });
            }
        }
        report
    }

    /// What the gateway's index says of an id.
    fn check(&self, participant: ParticipantId, operation: &Operation<'_>) -> LedgerIdCheck {
        match self.node.used.get(&(operation.booked_for().unwrap_or(participant), operation.id())) {
            Some((first, _)) => LedgerIdCheck::first_used_by(*first),
            None => LedgerIdCheck::unused_up_to(self.venue.replica.position().seq),
        }
    }

    /// Sends an operation as the command of the earlier rules, without its attachments.
    pub(crate) fn request_alone(&mut self, (session, participant): Client, action: Action<'_>) -> Report {
        let check = self.check(participant, &Operation::new(action, Attachments::NONE));
        let body = [session.as_bytes(), 9_u32.as_bytes(), action.bytes(), check.as_bytes()].concat();
        self.send(action.kind() as u8, &body, Attachments::NONE).expect("every request is answered")
    }

    /// Sends encoded operations, and returns the answer to the last one.
    pub(crate) fn request(&mut self, client @ (session, participant): Client, operations: &[u8]) -> Report {
        let operations = Operations::read(operations).expect("they are well-formed");
        if !self.has_batches() {
            return self.request_alone(client, operations.iter().next().expect("there is one").action);
        }
        let (mut batch, mut attachments) = (BatchWriter::default(), AttachmentBuffer::default());
        operations.iter().for_each(|it| batch.push(&Operation { check: self.check(participant, &it), ..it }));
        batch.attach_to(&mut attachments);
        let body = LedgerBatch { session, client_seq: 9, token: 1 };
        self.send(LedgerBatch::KIND, body.as_bytes(), attachments.get()).expect("every request is answered")
    }

    pub(crate) fn open(&mut self, client: Client, name: AccountName) {
        let id = ClOrdId::new(format!("open {name}").as_bytes()).expect("short");
        self.request_alone(client, Action::Open(&batch::Open { name, id }));
    }

    pub(crate) fn set_status(&mut self, name: AccountName, status: AccountStatus, overdraft: Overdraft) {
        if let Some(account) = self.venue.replica.machine().account(&name) {
            self.command(&SetAccountStatus { account, status, overdraft, reserved: [0; 2], act: act() });
        }
    }

    pub(crate) fn deposit(&mut self, name: AccountName, amount: i128, id: Option<ClOrdId>) {
        let Some(account) = self.venue.replica.machine().account(&name) else { return };
        let (direction, amount) = (Transfer::Deposit, Money(amount));
        let body = MoveMoney { account, currency: EUR, direction, reserved: 0, amount, act: act() };
        let attached = id.map(|id| AttachmentBuffer::of(&MovementId { id })).unwrap_or_default();
        self.send(MoveMoney::KIND, body.as_bytes(), attached.get());
    }

    pub(crate) fn move_account(&mut self, name: AccountName, to: usize) {
        if let Some(account) = self.venue.replica.machine().account(&name) {
            self.command(&MoveAccount { account, via: transit_account(to), act: act() });
        }
    }

    /// The available and withheld money of an account.
    pub(crate) fn balance(&self, name: AccountName) -> i128 {
        let exchange = self.venue.replica.machine();
        let cash = exchange.account(&name).map(|account| exchange.cash(account, EUR));
        cash.map_or(0, |cash| cash.available.0 + cash.withheld.0)
    }
}

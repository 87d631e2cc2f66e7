//! A second implementation of the exchange, as simple as possible: lists, scans and sorts, after `docs/reference/matching.md`.
//! It shares only the types of `wire` with the engine. What follows from the open orders, such as withheld money, is computed
//! each time and never stored.

mod accounts;
mod administration;
mod auction;
mod cancel_replace;
mod contracts;
mod customers;
mod disconnects;
mod drop_copies;
mod fault;
mod forgetting;
mod keys;
mod ledger;
mod limits;
mod market_orders;
mod markets;
mod new_order;
mod operators;
mod order;
mod positions;
mod prices;
mod questions;
mod quotes;
mod sessions;
mod slices;
mod status;
mod stop_conditions;
mod trading;

use crate::support::{OwnedEvent, OwnedExtension, SentEvent};
use exchange::Limits;
use exchange_messages::customers::FixVersion;
use exchange_messages::event::{
    CancelReason, Cancelled, EpochStarted, GatewayOpened, MoneyTransferred, OrderStatus, OrderView,
    RejectReason, RulesActivated,
};
use exchange_messages::extension::ChangeIdCheck;
use exchange_messages::keys::{Agent, TokenHash};
use exchange_messages::terms::{
    CancelOnDisconnect, InstrumentTerms, Permission, RiskLimits, Side, Verification,
};
use exchange_messages::{AccountId, ClOrdId, Command, CommandExtension, CompId, ExchangeFrame, InstrumentId};
pub use fault::Fault;
pub use markets::Market;
use order::{LadderKind, Order};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use wire::command::Presence;
use wire::{
    AttachmentBuffer, Attachments, Chain, Frame, Incarnation, NodeId, Outbound, ReportSeq, SessionId,
};

/// What a ClOrdID was used for.
#[derive(Clone, Copy, Debug, PartialEq)]
enum ClOrdIdUse {
    /// An open order.
    Open(u64),
    /// A closed order, in its last state.
    Closed(u64, OrderView),
    /// A request for this order, or the order before a replace.
    Redirect(u64),
}

/// An account's position and open orders in an instrument.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    pub position: i128,
    pub open_buys: u64,
    pub open_sells: u64,
    pub open_orders: u32,
    pub day_volume: u64,
}

/// One price level: price, shown and hidden quantity, number of orders.
pub type Level = (i64, u64, u64, u32);

/// A gateway instance.
type Owner = (NodeId, Incarnation);

#[derive(Clone, Copy, Debug)]
struct Instrument {
    terms: InstrumentTerms,
    /// 0 before the first trade.
    last: i64,
    /// 0 if there is none.
    reference: i64,
    prices: prices::Prices,
}

#[derive(Clone, Debug)]
pub struct Model {
    limits: Limits,
    fault: Option<Fault>,
    /// The active version of the rulebook.
    rules: u32,
    /// When the trading day began, under rules 2.
    day_began: u64,
    /// Under rules 10: the limit on an order's age, and whether the present command is above it.
    max_order_age: Option<u64>,
    is_too_old: bool,
    /// The events of the present command.
    out: Vec<SentEvent>,
    /// The number of the last event.
    last_event: u64,
    /// The number of the last compact event.
    last_compact: u64,
    seq: u64,
    now: u64,
    sender: Owner,
    chain: Chain,
    /// The attachments of the present command, under rules 6.
    attached: AttachmentBuffer,
    /// The centres of the corridors, once an order of the present command has met the other side.
    fixed_centres: Option<(i64, i64)>,
    /// When dead man's switches cancel the orders, and their delays; by the owner, and the agent whose own switch it is or 0.
    deadlines: BTreeMap<(u32, u32), (u64, u64)>,
    owners: BTreeMap<u32, Owner>,
    reports: BTreeMap<u32, u32>,
    /// The client's next message number.
    expected: BTreeMap<u32, u32>,
    deliveries: BTreeMap<u32, sessions::Delivery>,
    /// When sessions' numbers were last reset, under rules 2.
    numbers_began: BTreeMap<u32, u64>,
    comp_ids: BTreeMap<u32, CompId>,
    /// What logged on sessions have agreed for a lost connection.
    disconnect_rules: BTreeMap<u32, CancelOnDisconnect>,
    /// When sessions' orders are cancelled because their client is gone.
    disconnects: BTreeMap<u32, u64>,
    /// Drop copies: the source, and the session that receives them.
    copies: BTreeSet<(drop_copies::Source, u32)>,
    participants_of: BTreeMap<u32, u32>,
    /// Under rules 4: the command that took a session from its participant last, and when.
    moved: BTreeMap<u32, (u64, u64)>,
    instruments: BTreeMap<u32, Instrument>,
    currencies: BTreeMap<u16, (u8, exchange_messages::CurrencyCode)>,
    /// By number: whether the kill switch is on.
    participants: BTreeMap<u32, bool>,
    accounts: BTreeMap<u32, u32>,
    /// All open orders, on all ladders.
    orders: Vec<Order>,
    cl_ord_ids: BTreeMap<(SessionId, ClOrdId), ClOrdIdUse>,
    /// The same, the oldest first, with the commands that used them.
    ids_by_age: VecDeque<((SessionId, ClOrdId), u64)>,
    /// All ids of the day with their orders, as a gateway keeps them.
    index: BTreeMap<(SessionId, ClOrdId), u64>,
    /// Orders of which an id was forgotten.
    orders_without_id: BTreeSet<u64>,
    forgotten_up_to: u64,
    has_forgotten: bool,
    /// What the gateway says about the ids of the present command.
    ids: Option<ChangeIdCheck>,
    ranks: u64,
    last_trade: u64,
    /// Under rules 11: whether an operator has halted everything, and the instruments that only this has halted.
    is_all_halted: bool,
    halted_with_all: Vec<InstrumentId>,
    /// The accounts whose status their owners have set in the present batch.
    changed_statuses: std::collections::BTreeSet<u32>,
    trades: Vec<trading::Trade>,
    /// Available and withheld together, by account and currency.
    money: BTreeMap<(u32, u16), i128>,
    /// Money that a planted fault does not release.
    leaked: BTreeMap<(u32, u16), i128>,
    deposits: BTreeMap<u16, i128>,
    collected: BTreeMap<u16, i128>,
    positions: BTreeMap<(u32, u32), i128>,
    volumes: BTreeMap<(u32, u32), u64>,
    shares: BTreeMap<u32, i128>,
    holdings: BTreeSet<(u32, u32)>,
    /// Under rules 9: the day's mass cancels with an idempotency key, and how many orders each cancelled.
    mass_cancels: Vec<(exchange_messages::command::MassCancel, u32)>,
    unreported: Vec<slices::Unreported>,
    /// The command that produced the last slice, and its time.
    last_slice: (u64, u64),
    /// The present command is an operator's mass cancel, whose result comes later.
    is_result_put_off: bool,
    /// Under rules 9: the last report that each session's client has read.
    confirmed: BTreeMap<u32, u32>,
    /// By account, and instrument or all.
    risk: BTreeMap<(u32, u32), RiskLimits>,
    /// Participants that are not verified.
    unverified: BTreeMap<u32, Verification>,
    /// By account, and instrument or all.
    permissions: BTreeMap<(u32, u32), Permission>,
    ledger: ledger::Ledger,
    protections: BTreeMap<(u32, u32), quotes::Protection>,
    /// Sessions whose last fill has reached a limit of their protection; with the instrument if it is one of quantity.
    to_pull: Vec<(SessionId, Option<InstrumentId>)>,
    quoting: quotes::Quoting,
    /// The present cancel or replace has found a quote, so its rejection repeats the given id.
    names_entry: std::cell::Cell<bool>,
    /// The quantity of market buys that was last reported as unable to pay, by instrument.
    unfunded: BTreeMap<u32, u64>,
    markets: BTreeMap<u32, Market>,
    /// By participant.
    fee_tiers: BTreeMap<u32, u8>,
    /// Participants whose own kill switch is on.
    self_stopped: BTreeSet<u32>,
    /// Participants of which an operator has restricted an account.
    limited: BTreeSet<u32>,
    /// Operators' deposits and withdrawals with an id.
    movements: BTreeMap<ClOrdId, administration::Movement>,
    keys: Vec<keys::Key>,
    /// The token with which a session may act for keys.
    trusted: BTreeMap<u32, TokenHash>,
    /// The token of each session's last logon.
    logon_tokens: BTreeMap<u32, TokenHash>,
    logged_on_once: BTreeSet<u32>,
    /// Sessions that operators have created.
    created_sessions: BTreeMap<u32, FixVersion>,
    /// The owner of the present request, and the agent that sends it.
    acting: Option<(SessionId, SessionId)>,
    /// The chain of the last `EpochStart` or `RulesVersion`, under rules 6.
    history: u64,
    rules_7: operators::Rules7,
    contracts: contracts::Contracts,
    questions: questions::Questions,
}

impl Model {
    pub fn new(limits: Limits, fault: Option<Fault>) -> Self {
        Self {
            limits,
            fault,
            rules: 0,
            day_began: 0,
            max_order_age: None,
            is_too_old: false,
            out: Vec::new(),
            last_event: 0,
            last_compact: 0,
            seq: 0,
            now: 0,
            sender: (NodeId(0), Incarnation(0)),
            chain: Chain(0),
            attached: AttachmentBuffer::default(),
            fixed_centres: None,
            deadlines: BTreeMap::new(),
            owners: BTreeMap::new(),
            reports: BTreeMap::new(),
            expected: BTreeMap::new(),
            deliveries: BTreeMap::new(),
            numbers_began: BTreeMap::new(),
            comp_ids: BTreeMap::new(),
            disconnect_rules: BTreeMap::new(),
            disconnects: BTreeMap::new(),
            copies: BTreeSet::new(),
            participants_of: BTreeMap::new(),
            moved: BTreeMap::new(),
            instruments: BTreeMap::new(),
            currencies: BTreeMap::new(),
            participants: BTreeMap::new(),
            accounts: BTreeMap::new(),
            orders: Vec::new(),
            cl_ord_ids: BTreeMap::new(),
            ids_by_age: VecDeque::new(),
            index: BTreeMap::new(),
            orders_without_id: BTreeSet::new(),
            forgotten_up_to: 0,
            has_forgotten: false,
            ids: None,
            ranks: 0,
            last_trade: 0,
            is_all_halted: false,
            halted_with_all: Vec::new(),
            changed_statuses: Default::default(),
            trades: Vec::new(),
            money: BTreeMap::new(),
            leaked: BTreeMap::new(),
            deposits: BTreeMap::new(),
            collected: BTreeMap::new(),
            positions: BTreeMap::new(),
            volumes: BTreeMap::new(),
            shares: BTreeMap::new(),
            holdings: BTreeSet::new(),
            mass_cancels: Vec::new(),
            unreported: Vec::new(),
            last_slice: (0, 0),
            is_result_put_off: false,
            confirmed: BTreeMap::new(),
            risk: BTreeMap::new(),
            unverified: BTreeMap::new(),
            permissions: BTreeMap::new(),
            ledger: ledger::Ledger::default(),
            protections: BTreeMap::new(),
            to_pull: Vec::new(),
            quoting: quotes::Quoting::default(),
            names_entry: false.into(),
            unfunded: BTreeMap::new(),
            markets: BTreeMap::new(),
            fee_tiers: BTreeMap::new(),
            self_stopped: BTreeSet::new(),
            limited: BTreeSet::new(),
            movements: BTreeMap::new(),
            keys: Vec::new(),
            trusted: BTreeMap::new(),
            logon_tokens: BTreeMap::new(),
            logged_on_once: BTreeSet::new(),
            created_sessions: BTreeMap::new(),
            acting: None,
            history: 0,
            rules_7: operators::Rules7::default(),
            contracts: contracts::Contracts::default(),
            questions: questions::Questions::default(),
        }
    }

    /// Executes one command and returns its events, in order.
    pub fn apply(&mut self, frame: &Frame<'_>) -> Vec<SentEvent> {
        let (header, command) = (frame.header(), frame.command().expect("the tests write valid commands"));
        let tenth = |time: u64| time / 100_000_000;
        let is_check_due =
            tenth(self.now) != tenth({ header.timestamp }.0) || matches!(command, Command::ResetTime(_));
        (self.seq, self.now, self.sender) =
            ({ header.sequence }.0, { header.timestamp }.0, (header.source, header.incarnation));
        (self.chain, self.fixed_centres) = (frame.position().chain, None);
        self.is_too_old = self.max_order_age.is_some_and(|limit| header.age().0 > limit);
        self.attached.set(if self.rules >= 6 { frame.attachments() } else { Attachments::NONE });
        if let Command::ResetTime(_) = command {
            self.reset_time();
        }
        self.expire();
        self.expire_holds();
        self.cancel_disconnected();
        self.report_due_slice(None);
        if is_check_due {
            self.instruments.clone().into_keys().for_each(|id| self.report_unfunded(InstrumentId(id)));
        }
        self.end_calls();
        self.questions.epoch = frame.position().epoch.0.into();
        self.start_contracts();
        self.expire_contracts();
        self.settle_due_slice(None);
        self.pay_results();
        if self.rules >= 9 {
            self.free_holdings();
        }
        self.forget_ids();
        let is_since_rules_6 = command.since().0 >= 6;
        if is_since_rules_6 {
            self.report_unfunded_of_events();
        }
        let agent = self.attached.get().value::<Agent>();
        let is_answered = !is_since_rules_6
            && (agent.is_some_and(|Agent(by)| !self.begin_acting(by, &command))
                || self.reject_if_late(&command));
        match command {
            _ if is_answered => {}
            _ if self.is_withdrawn() => self.refuse(command.kind() as u8, RejectReason::TooLate),
            _ if let Some(reason) = self.misnamed_object() => self.refuse(command.kind() as u8, reason),
            _ if is_since_rules_6 => self.execute_since_rules_6(command),
            _ => self.execute(&command, frame.extension()),
        }
        // Every command of an operator has an event, which the audit trail shows.
        if !std::mem::take(&mut self.is_result_put_off)
            && self.rules >= 8
            && self.sender.0 == wire::OPERATORS
            && command.kind().from_operator()
            && self.out.is_empty()
        {
            self.announce_nothing(command.act().unwrap_or_default());
        }
        self.acting = None;
        self.pull_disconnected();
        self.cancel_disconnected();
        self.report_unfunded_of_events();
        if self.rules >= 9 {
            self.free_holdings();
        }
        std::mem::take(&mut self.out)
    }

    fn execute_since_rules_6(&mut self, command: Command<'_>) {
        let done = match command {
            Command::LedgerBatch(_) | Command::MassQuote(_) if self.rules < 6 => return,
            Command::LedgerBatch(c) => return self.execute_batch(c),
            Command::MassQuote(c) => return self.mass_quote(c),
            Command::RecallIds(_) if self.rules >= 7 => return self.recall_ids(),
            Command::NextSlice(c) if self.rules >= 9 => {
                self.report_due_slice(Some(c.after));
                return self.settle_due_slice(Some(c.after));
            }
            Command::ResetTime(_) => return,
            _ if self.rules < 6 => Err(RejectReason::OutOfRange),
            Command::SetReference(c) => self.set_reference(c),
            Command::SetLedgerRights(c) => self.set_ledger_rights(c),
            Command::CreateKey(c) => self.create_key(c),
            Command::RevokeKey(c) => self.revoke_with_descendants(c.key),
            Command::TrustSession(c) => self.trust_session(c),
            Command::CreateCustomer(c) => self.create_customer(c),
            Command::OpenAccountFor(c) => self.open_account_for(c),
            Command::SetSession(c) => self.set_session(c),
            Command::SetMarket(c) => self.set_market(c),
            Command::SetFeeTier(c) => self.set_fee_tier(c),
            Command::AuditNote(c) if self.rules >= if c.request as u8 > 6 { 9 } else { 8 } => {
                return self.announce_nothing(c.act);
            }
            Command::AuditNote(_) => Err(RejectReason::OutOfRange),
            Command::SetMaxOrderAge(c) if self.rules >= 10 => {
                self.max_order_age = Some({ c.limit }.0);
                Ok(())
            }
            Command::ListContract(c) if self.rules >= 10 => {
                self.list_contract(c).map(|()| self.announce_nothing(c.act))
            }
            Command::EndContract(c) if self.rules >= 10 => {
                self.end_contract(c).map(|()| self.announce_nothing(c.act))
            }
            Command::SettleContract(c) if self.rules >= 10 => {
                self.then_first_slice(|model| model.settle_contract(c)).map(|()| self.announce_nothing(c.act))
            }
            _ if command.since().0 == 11 && self.rules < 11 => Err(RejectReason::OutOfRange),
            Command::CloseBooks(c) if { c.before }.0 > self.now => Err(RejectReason::OutOfRange),
            Command::CloseBooks(c) if { c.before }.0 < self.ledger.closed_before => {
                Err(RejectReason::TooLate)
            }
            Command::ReopenBooks(c) if { c.from }.0 > self.ledger.closed_before => Err(RejectReason::TooLate),
            Command::CloseBooks(&exchange_messages::command::CloseBooks { before: at, act })
            | Command::ReopenBooks(&exchange_messages::command::ReopenBooks { from: at, act }) => {
                self.ledger.closed_before = at.0;
                return self.announce_nothing(act);
            }
            Command::SetBooksZone(c) => return self.announce_nothing(c.act),
            Command::StopResult(c) => self.stop_result(c).map(|()| self.announce_nothing(c.act)),
            Command::Clarify(c) => self.clarify(c).map(|()| self.announce_nothing(c.act)),
            Command::AddToDraft(c) => self.add_to_draft(c).map(|()| self.announce_nothing(c.act)),
            Command::ExecuteDraft(c) => {
                return self.execute_draft(c).unwrap_or_else(|(kind, reason)| self.refuse(kind, reason));
            }
            Command::SetMaxOrderAge(_)
            | Command::ListContract(_)
            | Command::EndContract(_)
            | Command::SettleContract(_) => Err(RejectReason::OutOfRange),
            Command::VoidHold(c) => self.void_hold(c),
            other => self.execute_rules_7(other),
        };
        if let Err(reason) = done {
            self.refuse(command.kind() as u8, reason);
        }
    }

    /// §10: what has happened later than now has happened now, and nothing waits longer than its delay.
    fn reset_time(&mut self) {
        let now = self.now;
        self.ledger.closed_before = self.ledger.closed_before.min(now);
        self.day_began = self.day_began.min(now);
        self.numbers_began.values_mut().for_each(|began| *began = now.min(*began));
        self.moved.values_mut().for_each(|(_, at)| *at = now.min(*at));
        self.shorten_disconnects();
        self.shorten_calls();
        self.reset_contract_times();
    }

    fn execute(&mut self, command: &Command<'_>, extension: Option<CommandExtension<'_>>) {
        let (source, incarnation) = self.sender;
        self.note_message(command);
        let extension = extension.filter(|_| self.rules >= 2);
        self.ids = extension.and_then(|extension| extension.ids()).filter(|_| self.rules >= 3);
        let refused = match extension {
            Some(CommandExtension::Refused(refused)) => Some((refused.reason, refused.text)),
            _ => None,
        };
        match command {
            Command::BeginNumbers(_) | Command::ResetSession(_) | Command::NameSession(_)
                if self.rules < 2 =>
            {
                self.refuse(command.kind() as u8, RejectReason::OutOfRange);
            }
            Command::RaiseLimit(_) if self.rules < 4 => {
                self.refuse(command.kind() as u8, RejectReason::OutOfRange);
            }
            Command::OpenAccount(_)
            | Command::TransferMoney(_)
            | Command::ResolveHold(_)
            | Command::TransferLegs(_)
            | Command::SetAccountStatus(_)
                if self.rules < 3 =>
            {
                self.refuse(command.kind() as u8, RejectReason::OutOfRange);
            }
            Command::MoveAccount(_) if self.rules < 5 => {
                self.refuse(command.kind() as u8, RejectReason::OutOfRange);
            }
            Command::SendMoney(_) | Command::ResolveSent(_) if self.rules < 4 => {
                self.refuse(command.kind() as u8, RejectReason::OutOfRange);
            }
            Command::OpenAccount(_)
            | Command::TransferMoney(_)
            | Command::ResolveHold(_)
            | Command::TransferLegs(_)
            | Command::SendMoney(_)
            | Command::ResolveSent(_) => {
                let check = match extension {
                    Some(CommandExtension::LedgerId(check)) => Some(check),
                    _ => None,
                };
                self.ask_ledger(command, check);
            }
            request
                if extension.is_some_and(|extension| extension.is_possible_resend())
                    && self.answer_possible_resend(request) => {}
            Command::BeginNumbers(c) => self.begin_numbers(c),
            Command::ResetSession(c) => self.reset_session(c),
            Command::NameSession(c) => self.name_session(c),
            Command::Tick(_) | Command::EpochOpen(_) | Command::Snapshot(_) | Command::Quarantine(_) => {}
            Command::EpochStart(c) => {
                if self.rules >= 11 && c.reserved[0] != 0 {
                    self.questions.closed_at = Some(self.now);
                }
                self.begin_history();
                self.announce(EpochStarted { sequencer: c.sequencer, adopted: c.adopted, reserved: [0; 5] });
            }
            Command::RulesVersion(c) if self.rules >= 2 && c.rules.0 < self.rules => {
                self.refuse(0x03, RejectReason::OutOfRange);
            }
            Command::RulesVersion(c) => {
                if self.rules < 3 && c.rules.0 >= 3 {
                    self.begin_forgetting();
                    self.instruments.values_mut().for_each(|known| known.terms.reserved = 0);
                }
                if self.rules < 6 && c.rules.0 >= 6 {
                    self.begin_rules_6();
                    self.find_limited();
                }
                if self.rules < 7 && c.rules.0 >= 7 {
                    self.find_customers();
                }
                if self.rules < 10 && c.rules.0 >= 10 {
                    self.restart_trailing_stops();
                }
                if std::mem::replace(&mut self.rules, c.rules.0) < 11 {
                    self.cancel_if_restricted(|_| true, exchange_messages::event::CancelReason::Operator);
                }
                self.begin_history();
                self.announce(RulesActivated { rules: c.rules, reserved: [0; 4] });
            }
            Command::GatewayOpen(_) => {
                self.announce(GatewayOpened { gateway: source, reserved: [0; 2], incarnation });
                self.lose_connections(source, |life| life < incarnation);
            }
            Command::GatewayPresence(c) if c.presence == Presence::Silent => {
                self.lose_connections(c.gateway, |life| life <= { c.incarnation });
            }
            Command::GatewayPresence(c) => self.restore_connections((c.gateway, c.incarnation)),
            Command::SessionLogon(c) => self.log_on(c),
            Command::SessionLogout(c) => self.log_out(c),
            Command::SessionMark(c) => self.mark(c),
            Command::NewOrder(c) => self.new_order(c),
            Command::CancelOrder(c) => self.cancel(c, refused),
            Command::ReplaceOrder(c) => self.replace(c, refused),
            Command::MassCancel(c) => self.mass_cancel(c),
            Command::StatusRequest(c) => self.status(c),
            Command::MassStatusRequest(c) => self.mass_status(c),
            Command::SetPhase(c) => self.set_phase(c),
            other => self.administer(other),
        }
    }

    fn begin_history(&mut self) {
        if self.rules >= 6 {
            self.history = self.chain.0;
        }
    }

    fn is_valid_session(&self, session: SessionId) -> bool {
        session.0 > 0 && session.0 < self.limits.sessions
    }

    fn report(&mut self, session: SessionId, said: impl Into<OwnedEvent>) {
        self.report_extended(session, said, None);
    }

    fn report_extended(
        &mut self,
        session: SessionId,
        said: impl Into<OwnedEvent>,
        more: Option<OwnedExtension>,
    ) {
        let (body, agent) = (said.into(), self.agent_of(session));
        let report = self.next_report(agent.unwrap_or(session));
        self.send(SentEvent { outbound: Outbound(0), session, report, body, copy: None, agent, more });
        self.report_copies(session, &body, more);
    }

    /// Reports a transfer under the numbers of the last event if that is compact and the session's, else in a new compact one.
    fn report_compactly(&mut self, session: SessionId, body: MoneyTransferred, may_join: bool) {
        let is_joinable = |last: &&SentEvent| (last.outbound.0, last.session) == (self.last_compact, session);
        match self.out.last().filter(is_joinable).copied() {
            Some(last) if may_join => self.out.push(SentEvent { body: body.into(), ..last }),
            _ => self.report(session, body),
        }
        self.last_compact = self.last_event;
    }

    /// Numbers an event.
    fn send(&mut self, event: SentEvent) {
        self.last_event += 1;
        self.out.push(SentEvent { outbound: Outbound(self.last_event), ..event });
    }

    /// The number of the next event.
    fn next_event(&self) -> u64 {
        self.last_event + 1
    }

    /// The number of the next event for a session.
    fn next_report(&mut self, session: SessionId) -> ReportSeq {
        if !self.is_valid_session(session) {
            return ReportSeq(0);
        }
        let count = self.reports.entry(session.0).or_default();
        *count += 1;
        ReportSeq(*count)
    }

    fn announce(&mut self, said: impl Into<OwnedEvent>) {
        self.report(SessionId(0), said);
    }

    fn is_logged_on(&self, session: SessionId) -> bool {
        self.owners.get(&session.0) == Some(&self.sender) || self.agent_of(session).is_some()
    }

    /// 0 for none.
    pub fn participant_of(&self, session: SessionId) -> u32 {
        let of_key = self.key(session).map(|key| key.participant);
        of_key.or(self.participants_of.get(&session.0).copied()).unwrap_or(0)
    }

    /// §11: orders expire before the command is executed.
    fn expire(&mut self) {
        let late = u64::from(self.fault == Some(Fault::ExpiryOffByOne));
        let mut over: Vec<(u64, u64)> = self
            .orders
            .iter()
            .filter(|o| o.ask.expire != 0 && o.ask.expire.saturating_add(late) <= self.now)
            .map(|o| (o.ask.expire, o.id))
            .collect();
        over.sort_unstable();
        for (_, id) in over {
            self.cancel_resting(id, CancelReason::Expired, ClOrdId::default());
        }
    }

    fn rank(&mut self) -> u64 {
        self.ranks += 1;
        self.ranks
    }

    fn find(&self, id: u64) -> usize {
        self.orders.iter().position(|o| o.id == id).expect("an open order")
    }

    fn cancel_resting(&mut self, id: u64, reason: CancelReason, request: ClOrdId) {
        let reason = self.pending_reason(id).unwrap_or(reason);
        self.unreported.retain(|item| !matches!(item, slices::Unreported::Order(order, _) if *order == id));
        let at = self.find(id);
        let order = self.orders.remove(at);
        self.report_cancelled(&order, reason, request);
    }

    /// Reports a cancelled order, which is in no list any more.
    fn report_cancelled(&mut self, order: &Order, reason: CancelReason, request: ClOrdId) {
        self.report_cancelled_with(order, reason, request, None);
    }

    fn report_cancelled_with(
        &mut self,
        order: &Order,
        reason: CancelReason,
        request: ClOrdId,
        more: Option<OwnedExtension>,
    ) {
        let over = matches!(reason, CancelReason::Expired | CancelReason::AuctionRemainder);
        let status = if over { OrderStatus::Expired } else { OrderStatus::Cancelled };
        self.leak(order);
        let view = OrderView { status, leaves: exchange_messages::Qty(0), ..order.view() };
        self.cl_ord_ids.insert((order.session, order.cl_ord_id), ClOrdIdUse::Closed(order.id, view));
        self.report_extended(
            order.session,
            Cancelled { order: view, request, reason, reserved: [0; 3] },
            more,
        );
    }

    /// The numbers of the open orders that `wanted` selects, lowest first.
    fn open_where(&self, wanted: impl Fn(&Order) -> bool) -> Vec<u64> {
        let mut ids: Vec<u64> = self.orders.iter().filter(|o| wanted(o)).map(|o| o.id).collect();
        ids.sort_unstable();
        ids
    }

    /// One side of the book, in matching order.
    fn book(&self, instrument: InstrumentId, side: Side) -> Vec<&Order> {
        let newest = self.fault == Some(Fault::NewestFirst);
        let mut book: Vec<&Order> =
            self.orders.iter().filter(|o| o.is_on(instrument, side, LadderKind::Book)).collect();
        book.retain(|o| self.rules < 6 || o.ask.has_limit());
        book.sort_by_key(|o| {
            let rank = i128::from(o.rank);
            (if side == Side::Buy { -o.limit } else { o.limit }, if newest { -rank } else { rank })
        });
        book
    }

    fn stop_queue(&self, instrument: InstrumentId, side: Side) -> Vec<&Order> {
        let mut stops: Vec<&Order> =
            self.orders.iter().filter(|o| o.is_on(instrument, side, LadderKind::Stop)).collect();
        stops.sort_by_key(|o| (if side == Side::Buy { o.ask.stop } else { -o.ask.stop }, o.rank));
        stops
    }

    /// One side of the book, in matching order.
    pub fn queue(&self, instrument: InstrumentId, side: Side) -> Vec<OrderView> {
        self.book(instrument, side).iter().map(|o| o.view()).collect()
    }

    /// The price levels of one side, best first.
    pub fn levels(&self, instrument: InstrumentId, side: Side) -> Vec<Level> {
        let mut levels: Vec<Level> = Vec::new();
        for o in self.book(instrument, side) {
            if levels.last().is_none_or(|level| level.0 != o.limit) {
                levels.push((o.limit, 0, 0, 0));
            }
            let level = levels.last_mut().expect("just made");
            level.1 += o.shown;
            level.2 += o.leaves() - o.shown;
            level.3 += 1;
        }
        levels
    }

    /// The stop orders of one side, in the order in which they would be triggered.
    pub fn stops(&self, instrument: InstrumentId, side: Side) -> Vec<OrderView> {
        self.stop_queue(instrument, side).iter().map(|o| o.view()).collect()
    }

    /// The orders for the closing auction, in the order of their queue.
    pub fn waiting(&self, instrument: InstrumentId) -> Vec<OrderView> {
        let mut waiting: Vec<&Order> = self
            .orders
            .iter()
            .filter(|o| o.ask.instrument == instrument && o.ladder == LadderKind::AtClose)
            .collect();
        waiting.sort_by_key(|o| o.rank);
        waiting.iter().map(|o| o.view()).collect()
    }

    pub fn open(&self) -> impl ExactSizeIterator<Item = (SessionId, OrderView)> {
        self.orders.iter().map(|o| (o.session, o.view()))
    }

    /// The gateway instance through which a session is logged on.
    pub fn owner(&self, session: SessionId) -> Option<(NodeId, Incarnation)> {
        self.owners.get(&session.0).copied()
    }

    /// The accounts of a session's participant.
    pub fn accounts_of(&self, session: SessionId) -> Vec<u32> {
        let participant = self.participant_of(session);
        self.accounts
            .iter()
            .filter(|(_, owner)| **owner == participant)
            .map(|(account, _)| *account)
            .collect()
    }

    /// The participants whose kill switch is thrown.
    pub fn stopped(&self) -> Vec<u32> {
        self.participants.iter().filter(|(_, stopped)| **stopped).map(|(number, _)| *number).collect()
    }

    /// The participants whose own kill switch is on.
    pub fn self_stopped(&self) -> Vec<u32> {
        self.self_stopped.iter().copied().collect()
    }

    /// The participants who are not verified.
    pub fn unverified(&self) -> Vec<u32> {
        self.unverified.keys().copied().collect()
    }

    /// The accounts that may not do all in an instrument, or in all.
    pub fn restricted(&self) -> Vec<(AccountId, InstrumentId)> {
        let restricted = self.permissions.iter().filter(|(_, permission)| **permission != Permission::Trade);
        restricted
            .map(|((account, instrument), _)| (AccountId(*account), InstrumentId(*instrument)))
            .collect()
    }

    /// The number of the last trade.
    pub fn last_trade(&self) -> u64 {
        self.last_trade
    }

    /// How many orders are open.
    pub fn open_orders(&self) -> usize {
        self.orders.len()
    }

    /// How many client order ids are used.
    pub fn names_used(&self) -> usize {
        self.cl_ord_ids.len()
    }

    /// An instrument's terms as in force, its last price and its reference price.
    pub fn instrument(&self, id: InstrumentId) -> Option<(InstrumentTerms, i64, i64)> {
        self.instruments.get(&id.0).map(|i| (i.terms, i.last, i.reference))
    }
}

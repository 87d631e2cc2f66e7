//! Generates commands from raw numbers: which command, from which gateway, and when.

use super::contracts::{self, ContractIds};
use super::keys::with_sender;
use super::markets::WITH_BASE;
use super::{Draw, OwnedCommand, Pair, Step};
use crate::naive::Model;
use crate::support::{CALENDAR, GATEWAY, INCARNATION, cl_ord_id};
use exchange_messages::command::*;
use exchange_messages::event::RejectReason;
use exchange_messages::extension::{ChangeIdCheck, IdCheck};
use exchange_messages::terms::*;
use exchange_messages::{
    AccountId, ClOrdId, CompId, CurrencyCode, CurrencyId, InstrumentId, Money, OrderId, ParticipantId,
    ParticipantName, Price, Qty, Symbol,
};
use wire::command::*;
use wire::operators::OperatorAction;
use wire::{
    Chain, Epoch, Incarnation, Nanos, NodeId, OperatorName, ReasonText, ReportSeq, Rules, Seq, SessionId,
};

/// Generates commands that mostly make sense for the present state of the model.
#[derive(Clone, Debug)]
pub struct Generator {
    names: u64,
    /// Recently used ClOrdIDs, with their sessions.
    recent: Vec<(SessionId, ClOrdId)>,
    pub(super) now: u64,
    /// The latest version of the rulebook that it activates.
    pub(super) latest: Rules,
    /// One in so many commands is for the ledger, under rules 3.
    ledger_share: u64,
    /// One in so many commands raises a limit, under rules 4.
    raise_share: u64,
    /// Whether operators create customers and sessions.
    pub(super) creates_customers: bool,
    /// Number of ids used for requests to the ledger.
    pub(super) asked: u64,
    pub(super) requests: super::ledger::SentRequests,
    /// Number of tokens used for API keys.
    pub(super) tokens: u64,
    /// Under rules 6: the sessions and keys beyond those of the prologue that send requests now.
    pub(super) further_sessions: Vec<SessionId>,
    /// While an operation of a batch is drawn: whose it is.
    pub(super) sender: Option<SessionId>,
    /// `None` unless operators list events and use drafts.
    pub(super) questions: Option<super::questions::QuestionPlan>,
    /// `None` unless operators list contracts.
    contracts: Option<ContractIds>,
}

/// How many ClOrdIDs are remembered.
const RECENT: usize = 96;

impl Generator {
    /// A generator for the newest rules.
    pub fn new() -> Self {
        Self::under(exchange::RULES)
    }

    /// A generator for rules up to this version.
    pub fn under(latest: Rules) -> Self {
        Self {
            names: 0,
            recent: Vec::new(),
            now: 0,
            latest,
            ledger_share: 12,
            raise_share: 2_000,
            creates_customers: false,
            asked: 0,
            requests: Default::default(),
            tokens: 0,
            further_sessions: Vec::new(),
            sender: None,
            contracts: None,
            questions: None,
        }
    }

    /// The same with mostly commands for the ledger.
    pub fn for_ledger(self) -> Self {
        Self { ledger_share: 2, ..self }
    }

    /// The same with many commands that raise a limit.
    pub fn for_limits(self) -> Self {
        Self { raise_share: 60, ..self }
    }

    /// The same with operators who create customers and sessions. Those are numbered from 100,000 on, so every audit and digest
    /// afterwards walks through large tables. That is too slow for long runs.
    pub fn with_customers(self) -> Self {
        Self { creates_customers: true, ..self }
    }

    /// Operators also list events, let results wait, and use drafts. It needs contracts.
    #[must_use]
    pub fn with_questions(self) -> Self {
        Self { questions: Some(Default::default()), ..self }
    }

    /// The same with contracts, which get most of the orders. They need free slots, as in [`super::WITH_CONTRACTS`]. Under
    /// rules 9, their commands are generated too, and rejected.
    pub fn with_contracts(self) -> Self {
        Self { contracts: Some(ContractIds::default()), ..self }
    }

    fn has_contracts(&self) -> bool {
        self.contracts.is_some() && self.latest >= Rules(9)
    }

    /// From now on, also generates what these rules have.
    pub fn go_on_under(&mut self, latest: Rules) {
        self.latest = latest;
    }

    /// The commands that set up a small exchange in which all features are used, under the generator's rules.
    pub fn prologue(&self) -> Vec<OwnedCommand> {
        let act = act();
        let mut all: Vec<OwnedCommand> = Vec::new();
        // An engine follows rules 1 without this command, and the digests of a release pin that run.
        if self.latest > Rules(1) {
            all.push(RulesVersion { rules: self.latest, reserved: [0; 4] }.into());
        }
        for (number, decimals, code) in [(1, 4, b"EUR"), (2, 2, b"USD")] {
            let code = CurrencyCode::new(code).expect("short");
            all.push(
                DefineCurrency { currency: CurrencyId(number), decimals, reserved: [0; 5], code }.into(),
            );
        }
        for number in 1..=3 {
            let name = ParticipantName::new(format!("P{number}").as_bytes()).expect("short");
            all.push(DefineParticipant { participant: ParticipantId(number), reserved: [0; 4], name }.into());
        }
        for (account, participant) in [(1, 1), (2, 1), (3, 2), (4, 3), (5, 2)] {
            let (account, participant) = (AccountId(account), ParticipantId(participant));
            all.push(DefineAccount { account, participant }.into());
        }
        for (session, participant) in [(1, 1), (2, 2), (3, 3), (4, 0)] {
            let (session, participant) = (SessionId(session), ParticipantId(participant));
            all.push(AssignSession { session, participant }.into());
            all.push(logon(session));
        }
        for (number, algorithm, checks, currency, decimals, collar) in [
            (1, Algorithm::PriceTime, Checks::Funds, 1, 2, 40),
            (2, Algorithm::LeadMarketMaker, Checks::Risk, 0, 2, 0),
            (3, Algorithm::ProRata, Checks::Funds, 2, 2, 0),
            (4, Algorithm::PriceTime, Checks::None, 0, 0, 0),
        ] {
            let symbol = Symbol::new(format!("I{number}").as_bytes()).expect("short");
            let plain = InstrumentTerms::plain(InstrumentId(number), symbol, decimals, Price(5), Qty(10));
            let reference = Price(if number == 2 { 0 } else { 1000 });
            let (low, high) = if number == 2 { (Price(955), Price(1045)) } else { (Price(0), Price(0)) };
            let terms = InstrumentTerms {
                currency: CurrencyId(currency),
                checks,
                bands: Bands { low, high, collar: Price(collar), reference },
                lead: LeadMarketMaker { participant: ParticipantId(2), share: 40, reserved: [0; 3] },
                algorithm,
                maker_fee: 1_003,
                taker_fee: 2_507,
                ..plain
            };
            all.push(DefineInstrument { terms }.into());
        }
        for account in 1..=5 {
            let account = AccountId(account);
            for (currency, amount) in [(1, 40_000_000), (2, 1_500_000)] {
                let currency = CurrencyId(currency);
                let (direction, amount) = (Transfer::Deposit, Money(amount));
                all.push(MoveMoney { account, currency, direction, reserved: 0, amount, act }.into());
            }
            for instrument in [1, 3] {
                let (instrument, direction) = (InstrumentId(instrument), Transfer::Deposit);
                all.push(
                    MoveShares { account, instrument, direction, reserved: [0; 7], qty: Qty(2_000), act }
                        .into(),
                );
            }
        }
        all
    }

    /// Executes the next command on both sides, and compares the events.
    pub fn step(&mut self, pair: &mut Pair, draw: Draw) -> Result<(), String> {
        let step = self.draw(pair, draw);
        pair.apply(step.source, step.incarnation, &step.command)
    }

    /// The next command. The clock of the log advances to its time.
    pub fn draw(&mut self, pair: &mut Pair, mut draw: Draw) -> Step {
        let before = pair.venue.log.now;
        let pause = draw.weighed(&[(20, 0), (8, 1), (4, 5), (1, 40)]);
        let call_ends = pair.model.has_timed_call() && draw.one_in(8);
        pair.venue.log.now.0 += if call_ends { 700_000 } else { pause };
        if self.has_contracts() {
            pair.venue.log.now.0 += contracts::time_jump(&pair.model, &mut draw.fork());
            self.contracts.iter_mut().for_each(|ids| ids.update(&pair.model));
        }
        if let Some(plan) = &mut self.questions {
            plan.move_clock(&mut pair.venue.log, before, &mut draw.fork());
        }
        self.now = pair.venue.log.now.0 + 1;
        let (source, incarnation, mut command) = self.next(&pair.model, &mut draw);
        if let (Some(plan), OwnedCommand::EpochStart(start)) = (&mut self.questions, &mut command) {
            plan.begin_epoch(start, &mut pair.venue.log, &mut draw.fork());
        }
        if command.encoded().kind() == exchange_messages::CommandKind::ResetTime as u8 {
            pair.venue.log.now.0 -= draw.of(&[30, 3_000, 2_000_000]).min(pair.venue.log.now.0 / 2);
        }
        Step { now: pair.venue.log.now, source, incarnation, command }
    }

    fn next(&mut self, model: &Model, d: &mut Draw) -> (NodeId, Incarnation, OwnedCommand) {
        let has_rules_6 = self.latest >= Rules(6);
        self.further_sessions =
            if has_rules_6 { self.further_sessions(model, &mut d.fork()) } else { Vec::new() };
        let command = if has_rules_6 { self.command(model, &mut d.fork()) } else { self.command(model, d) };
        let command =
            if self.has_contracts() { contracts::adapted(command, model, &mut d.fork()) } else { command };
        let command = if self.latest >= Rules(9) {
            super::attached::with_rules_9(command, model, &mut d.fork())
        } else {
            command
        };
        let command = if self.latest >= Rules(2) { extended(command, d) } else { command };
        if has_rules_6
            && matches!(command, OwnedCommand::SetPhase(_) | OwnedCommand::EndDay(_))
            && d.one_in(2)
        {
            return (CALENDAR.0, CALENDAR.1, command);
        }
        let command = if self.latest >= Rules(3) { checked(command, model, d) } else { command };
        let command = if has_rules_6 { with_sender(command, d) } else { command };
        let session = command.sender().unwrap_or(SessionId(0));
        let (source, incarnation) = model.owner(session).unwrap_or((GATEWAY, INCARNATION));
        if d.one_in(200) { (NodeId(11), incarnation, command) } else { (source, incarnation, command) }
    }

    fn command(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        if self.questions.is_some()
            && let Some(command) = self.about_questions(model, &mut d.fork())
        {
            return command;
        }
        if self.has_contracts()
            && let Some(command) = self.about_contracts(model, &mut d.fork())
        {
            return command;
        }
        if let Some(command) = self.go_on(model, d) {
            return command;
        }
        // There are more decisions than a draw has numbers.
        let mut further;
        let d = if self.latest >= Rules(6) {
            if let Some(command) = self.go_on_under_rules_6(model, &mut d.fork()) {
                return command;
            }
            further = d.fork();
            &mut further
        } else {
            d
        };
        if let Some(after) = model.last_slice().filter(|_| d.fork().one_in(12)) {
            return OwnedCommand::extra(&exchange_messages::command::NextSlice {
                after: Seq(after.0 - d.below(4) / 3),
            });
        }
        if self.latest >= Rules(4) && d.one_in(self.raise_share) {
            return raise_limit(model, d);
        }
        if self.latest >= Rules(3) && d.one_in(self.ledger_share) {
            return self.ledger(model, d);
        }
        if self.latest >= Rules(6) && d.one_in(10) {
            return self.of_rules_6(model, &mut d.fork());
        }
        match d.weighed(&[
            (570, 0),
            (100, 1),
            (200, 2),
            (3, 3),
            (3, 4),
            (80, 5),
            (10, 6),
            (2, 7),
            (8, 8),
            (2, 9),
        ]) {
            0 => self.new_order(model, d),
            1 => self.cancel(model, d),
            2 => self.replace(model, d),
            3 => self.mass_cancel(d).into(),
            4 => self.session(d),
            5 => self.operator(model, d),
            6 => system(d, self.latest),
            7 => self.phase(model, d, None),
            8 => self.status(model, d),
            _ => self.mass_status(d),
        }
    }

    /// Continues soon what would stop trading: closed phases, logged out sessions, kill switches, restrictions.
    fn go_on(&mut self, model: &Model, d: &mut Draw) -> Option<OwnedCommand> {
        let phases: Vec<(InstrumentId, Phase)> = (0..super::INSTRUMENTS)
            .map(InstrumentId)
            .filter_map(|id| Some((id, model.instrument(id)?.0.phase)))
            .collect();
        if !phases.is_empty() && phases.iter().all(|(_, phase)| *phase == Phase::Closed) && d.one_in(3) {
            return Some(EndDay { act: act() }.into());
        }
        let still: Vec<InstrumentId> =
            phases.iter().filter(|(_, phase)| *phase != Phase::Continuous).map(|(id, _)| *id).collect();
        let dead = phases.iter().any(|(_, phase)| matches!(phase, Phase::Closed | Phase::Halted));
        if !still.is_empty() && d.one_in(if dead { 10 } else { 50 }) {
            let instrument = if d.one_in(6) { InstrumentId::ALL } else { d.of(&still) };
            return Some(self.phase(model, d, Some(instrument)));
        }
        let out: Vec<u32> = (1..=4).filter(|s| model.owner(SessionId(*s)).is_none()).collect();
        if !out.is_empty() && d.one_in(20) {
            return Some(logon(SessionId(d.of(&out))));
        }
        let stopped = model.stopped();
        if !stopped.is_empty() && d.one_in(20) {
            let participant = ParticipantId(d.of(&stopped));
            return Some(
                SetTrading { participant, trading: Trading::Allowed, reserved: [0; 3], act: act() }.into(),
            );
        }
        let reading = model.drop_copies();
        if !reading.is_empty() && d.one_in(60) {
            let (session, scope, subject) = d.of(&reading);
            let (copies, reserved) = (DropCopy::Ended, [0; 2]);
            return Some(SetDropCopy { session, scope, copies, reserved, subject, act: act() }.into());
        }
        let unverified = model.unverified();
        if !unverified.is_empty() && d.one_in(20) {
            let (participant, verification) = (ParticipantId(d.of(&unverified)), Verification::Verified);
            return Some(SetVerification { participant, verification, reserved: [0; 3], act: act() }.into());
        }
        let restricted = model.restricted();
        if !restricted.is_empty() && d.one_in(40) {
            let (account, instrument) = d.of(&restricted);
            let permission = Permission::Trade;
            return Some(
                SetPermission { account, instrument, permission, reserved: [0; 7], act: act() }.into(),
            );
        }
        None
    }

    /// Logons, logouts and marks.
    fn session(&mut self, d: &mut Draw) -> OwnedCommand {
        let session = self.any_session(d);
        if self.latest >= Rules(2) && d.one_in(3) {
            return match d.below(4) {
                0 => ResetSession { session, act: act() }.into(),
                1 => {
                    let comp_id = CompId::new(d.of(&[&b"ALFA"[..], b"BRAVO", b""])).unwrap_or_default();
                    NameSession { session, comp_id }.into()
                }
                _ => {
                    let since = Nanos(d.of(&[0, self.now, self.now.saturating_sub(500)]));
                    BeginNumbers { session, client_seq: d.of(&[1, 6]), since }.into()
                }
            };
        }
        if d.one_in(3) {
            let (told, numbered) =
                (ReportSeq(d.weighed(&[(3, 0), (3, 40), (1, u32::MAX)])), d.weighed(&[(1, 3), (1, 900)]));
            return SessionMark { session, told, numbered }.into();
        }
        if d.one_in(2) {
            let binary = if self.latest >= Rules(7) { 0 } else { 7 };
            let client_seq = d.weighed(&[(3, 1), (2, 7), (1, binary), (1, 100)]);
            let reset = if d.one_in(4) { ResetSeqNums::Yes } else { ResetSeqNums::No };
            let numbers = SequenceNumberRequest::Asked;
            return SessionLogon { session, client_seq, reset, numbers, cancel: departure(d) }.into();
        }
        if d.one_in(3) {
            let reason = d.of(&[LogoutReason::Requested, LogoutReason::Disconnected]);
            return SessionLogout { session, client_seq: 5, reason, reserved: [0; 7] }.into();
        }
        logon(session)
    }

    /// A session, rarely an invalid one.
    pub(super) fn any_session(&mut self, d: &mut Draw) -> SessionId {
        if let Some(sender) = self.sender {
            return sender;
        }
        if !self.further_sessions.is_empty() && d.one_in(8) {
            return d.of(&self.further_sessions);
        }
        SessionId(d.weighed(&[(120, 1), (120, 2), (120, 3), (60, 4), (1, 0), (1, 5), (1, 999)]))
    }

    /// An instrument, rarely one that does not exist.
    pub(super) fn any_instrument(&mut self, d: &mut Draw) -> InstrumentId {
        if self.has_contracts()
            && let Some(id) = self.contracts.as_ref().and_then(|ids| ids.any(&mut d.fork()))
        {
            return id;
        }
        if self.latest >= Rules(6) && d.one_in(4) {
            return d.of(&WITH_BASE);
        }
        InstrumentId(d.weighed(&[
            (120, 1),
            (100, 2),
            (100, 3),
            (80, 4),
            (1, 0),
            (3, 5),
            (1, 9),
            (1, u32::MAX),
        ]))
    }

    /// A new ClOrdID, rarely a used one.
    pub(super) fn fresh(&mut self, d: &mut Draw, session: SessionId) -> ClOrdId {
        if d.one_in(40) {
            return self.used(d).1;
        }
        self.names += 1;
        let text = cl_ord_id(&format!("n{}", self.names));
        if self.recent.len() == self.remembered() {
            self.recent.remove(0);
        }
        self.recent.push((session, text));
        text
    }

    /// How many ClOrdIDs are remembered. Under rules 3, also some that the exchange has forgotten.
    fn remembered(&self) -> usize {
        if self.latest >= Rules(3) { 6 * RECENT } else { RECENT }
    }

    /// A recently used ClOrdID.
    pub(super) fn used(&mut self, d: &mut Draw) -> (SessionId, ClOrdId) {
        if self.recent.is_empty() { (SessionId(1), cl_ord_id("nobody")) } else { d.of(&self.recent) }
    }
}

pub(super) fn logon(session: SessionId) -> OwnedCommand {
    SessionLogon {
        session,
        client_seq: 1,
        reset: ResetSeqNums::No,
        numbers: SequenceNumberRequest::Unasked,
        cancel: CancelOnDisconnect::NEVER,
    }
    .into()
}

/// An operator and a reason.
pub(super) fn act() -> OperatorAction {
    OperatorAction {
        by: OperatorName::new(b"warden").expect("short"),
        why: ReasonText::new(b"because it was drawn").expect("short"),
    }
}

/// A rule for cancel on disconnect.
fn departure(d: &mut Draw) -> CancelOnDisconnect {
    let when = d.of(CancelWhen::ALL);
    CancelOnDisconnect { when, reserved: 0, after_ms: d.weighed(&[(3, 0), (1, 1)]) }
}

/// Raises a limit by a little, rarely to an impossible value.
fn raise_limit(model: &Model, d: &mut Draw) -> OwnedCommand {
    let limit = d.of(&EngineLimit::ALL);
    let present = model.limits().get(limit);
    let value = match d.below(12) {
        0 => 0,
        1 => present,
        2 => u32::MAX,
        3 => present + 40,
        _ => present + 1 + d.below(3) as u32,
    };
    RaiseLimit { limit, reserved: [0; 3], value, act: act() }.into()
}

/// Some requests become possible resends, and some are marked as invalid by the gateway.
fn extended(command: OwnedCommand, d: &mut Draw) -> OwnedCommand {
    match d.below(12) {
        10 => command.resent(),
        11 => command.refused(RejectReason::OffTick),
        _ => command,
    }
}

/// Mostly what a gateway finds in its index. Some gateways have none, or one that is behind or wrong.
fn checked(command: OwnedCommand, model: &Model, d: &mut Draw) -> OwnedCommand {
    let Some((session, own, original)) = command.named_ids() else { return command };
    let known = |name| OrderId(model.index().get(&(session, name)).copied().unwrap_or(0));
    let last = model.last_command();
    let (checked, known, original) = match d.below(24) {
        0 => return command,
        1 => (last.saturating_sub(d.below(400)), known(own), known(original)),
        2 => (last, OrderId(d.below(last + 1)), OrderId(d.below(last + 1))),
        _ => (last, known(own), known(original)),
    };
    command.checked(ChangeIdCheck { own: IdCheck { checked: Seq(checked), known }, original })
}

fn system(d: &mut Draw, latest: Rules) -> OwnedCommand {
    if latest >= Rules(6) && d.one_in(16) {
        // For the exchange it is a command without effect: the engine around it leaves out the one that it names.
        return Quarantine { seq: Seq(1), chain: Chain(0), epoch: Epoch(1), reserved: [0; 4], act: act() }
            .into();
    }
    match d.weighed(&[(8, 0), (1, 1), (1, 2), (1, 3), (1, 4), (1, 5), (2, 6)]) {
        0 => Tick {}.into(),
        6 => {
            let (gateway, incarnation) =
                (d.of(&[GATEWAY, NodeId(11)]), Incarnation(INCARNATION.0 - d.of(&[0, 0, 1])));
            GatewayPresence { gateway, presence: d.of(Presence::ALL), reserved: 0, incarnation }.into()
        }
        1 => EpochOpen {}.into(),
        2 => GatewayOpen { version: 2, reserved: [0; 4] }.into(),
        3 => {
            let rules = if latest > Rules(1) && d.one_in(4) { latest } else { Rules(1) };
            RulesVersion { rules, reserved: [0; 4] }.into()
        }
        4 => Snapshot { why: SnapshotReason::Schedule, reserved: [0; 7] }.into(),
        _ => EpochStart {
            parent_epoch: Epoch(0),
            sequencer: NodeId(1),
            logger_count: 0,
            parent_seq: Seq(0),
            parent_chain: Chain(0),
            nonce: 0,
            cluster: 0,
            loggers: [LoggerMember::default(); MAX_LOGGERS],
            opening: CommitStart::AtStart,
            adopted: Default::default(),
            reserved: [0; 6],
        }
        .into(),
    }
}

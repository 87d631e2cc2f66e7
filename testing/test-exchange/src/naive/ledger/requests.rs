//! §2 and §8: requests, their ids, and batches. A command is a chain of one request.

use super::{Refusal, Used};
use crate::naive::{Fault, Model};
use crate::support::OwnedExtension;
use exchange_messages::batch::{
    Action, CompactEvents, Fingerprints, FirstAnswer, InOrder, Label, Operation, Operations, Partner,
    REQUEST_ATTACHMENTS, Rebook, RecalledId, RefusalDetail, Reverses,
};
use exchange_messages::command::{LedgerBatch, TransferLegs};
use exchange_messages::event::{RejectReason, TransferRejected, TransferRepeated};
use exchange_messages::extension::LedgerIdCheck;
use exchange_messages::keys::Scopes;
use exchange_messages::terms::HoldAction;
use exchange_messages::{AttachmentKind, ClOrdId, Command, Money, ParticipantId};
use wire::{Attachments, Seq, SessionId};
use zerocopy::{IntoBytes, TryFromBytes};

/// A request, and who sends it.
#[derive(Clone, Debug)]
pub(super) struct Request<'a> {
    /// A session or a key.
    pub(super) session: SessionId,
    /// Whose id and accounts it uses: the sender's participant, unless a repair books it.
    pub(super) participant: u32,
    pub(super) scopes: Scopes,
    pub(super) id: ClOrdId,
    pub(super) kind: u8,
    /// Everything by which a repetition is recognised.
    pub(super) fields: Vec<u8>,
    fingerprint: u64,
    body: Body<'a>,
    check: LedgerIdCheck,
    is_linked: bool,
    attached: Attachments<'a>,
    /// It may be reported in a compact event; if so, whether it may join the last one.
    pub(super) compact: Option<bool>,
}

#[derive(Clone, Copy, Debug)]
enum Body<'a> {
    Operation(Operation<'a>),
    /// The one command whose layout is not that of its operation.
    Legs(&'a TransferLegs),
}

/// The request at fault, by its place in the chain.
type Failure = (usize, Refusal);

impl<'a> Request<'a> {
    pub(super) fn partner(&self) -> Option<Partner> {
        self.attached.value()
    }

    pub(super) fn rebook(&self) -> Option<Rebook> {
        self.attached.value()
    }

    fn action(&self) -> Option<Action<'a>> {
        if let Body::Operation(operation) = self.body { Some(operation.action) } else { None }
    }

    fn can_be_linked(&self) -> bool {
        self.partner().is_none() && [0x30, 0x31, 0x32, 0x33, 0x37, 0x38, 0x39].contains(&self.kind)
    }

    /// Whether a participant that is stopped or not verified may send it.
    fn is_always_allowed(&self) -> bool {
        match self.action() {
            Some(Action::Resolve(c)) => c.action == HoldAction::Void,
            Some(Action::ResolveSent(_) | Action::Link(_) | Action::AddKey(_) | Action::RemoveKey(_)) => true,
            _ => self.rebook().is_some(),
        }
    }

    /// `None` for what coordinators do, which no key may.
    fn needed_scopes(&self) -> Option<Scopes> {
        let is_carried = self.attached.get(AttachmentKind::Carried).is_some();
        match self.action()? {
            _ if self.partner().is_some() || self.rebook().is_some() || is_carried => None,
            Action::ResolveSent(_) | Action::Link(_) => None,
            Action::SetStatus(_) | Action::SetBounds(_) => Some(Scopes::MANAGE),
            Action::AddKey(_) | Action::RemoveKey(_) => Some(Scopes::KEYS),
            Action::Remit(_) => Some(Scopes::TRANSFER.with(Scopes::WITHDRAW)),
            _ => Some(Scopes::TRANSFER),
        }
    }

    fn is_same(&self, used: &Used) -> bool {
        used.kind == self.kind
            && used
                .fields
                .as_ref()
                .map_or(used.fingerprint == self.fingerprint, |fields| *fields == self.fields)
    }

    /// What its legs receive.
    fn received(&self) -> i128 {
        match self.body {
            Body::Legs(c) => c.legs().map(|(_, amount)| amount.0.max(0)).sum(),
            Body::Operation(o) => o.legs().iter().map(|leg| { leg.amount }.0.max(0)).sum(),
        }
    }

    /// The record of its id.
    pub(super) fn used(&self, first: u64, outcome: Result<i128, Refusal>) -> Used {
        let Self { participant, id, kind, fingerprint, .. } = *self;
        Used { participant, id, kind, fields: Some(self.fields.clone()), fingerprint, first, outcome }
    }
}

/// The bytes of a command after its session and message number.
fn legs_fields(command: &TransferLegs) -> Vec<u8> {
    command.as_bytes()[8..].to_vec()
}

fn fields_of(operation: &Operation<'_>) -> Vec<u8> {
    let as_command = operation.as_legs_command();
    let mut fields = as_command.as_ref().map_or_else(|| operation.action.bytes().to_vec(), legs_fields);
    for kind in REQUEST_ATTACHMENTS {
        let is_in_command = kind == AttachmentKind::Legs && as_command.is_some();
        if let Some(value) = operation.attachments.get(kind).filter(|_| !is_in_command) {
            fields.push(kind as u8);
            fields.extend(value);
        }
    }
    fields
}

impl Model {
    fn request<'a>(&self, session: SessionId, body: Body<'a>) -> Request<'a> {
        let unchecked = LedgerIdCheck::unused_up_to(Seq(0));
        let (id, kind, fields, check, is_linked, attached) = match body {
            Body::Legs(c) => (c.id, 0x33, legs_fields(c), unchecked, false, Attachments::NONE),
            Body::Operation(o) => {
                (o.id(), o.action.kind() as u8, fields_of(&o), o.check, o.is_linked, o.attachments)
            }
        };
        let booked_for = attached.value::<Rebook>().map(|rebook| { rebook.participant }.0);
        let participant = booked_for.unwrap_or(self.participant_of(session));
        let (scopes, compact) = (Scopes::ALL, None);
        let fingerprint = match body {
            Body::Legs(c) => c.fingerprint(),
            Body::Operation(o) => o.fingerprint(),
        };
        Request {
            session,
            participant,
            scopes,
            id,
            kind,
            fields,
            fingerprint,
            body,
            check,
            is_linked,
            attached,
            compact,
        }
    }

    /// Executes a command that is one request.
    pub(in crate::naive) fn ask_ledger(&mut self, command: &Command<'_>, check: Option<LedgerIdCheck>) {
        let (session, seq) = match command {
            Command::OpenAccount(c) => (c.session, c.client_seq),
            Command::TransferMoney(c) => (c.session, c.client_seq),
            Command::ResolveHold(c) => (c.session, c.client_seq),
            Command::TransferLegs(c) => (c.session, c.client_seq),
            Command::SendMoney(c) => (c.session, c.client_seq),
            Command::ResolveSent(c) => (c.session, c.client_seq),
            other => panic!("no request to the ledger: {other:?}"),
        };
        let body = match command {
            Command::TransferLegs(c) => Body::Legs(c),
            _ => Body::Operation(Operation::new(Action::of_command(command).unwrap(), Attachments::NONE)),
        };
        self.note(session, seq);
        let mut request = self.request(session, body);
        request.check = check.unwrap_or(request.check);
        match self.check_sender(session) {
            Ok(()) => _ = self.execute_chain(&[request], false),
            Err(reason) => self.refuse_request_to_ledger(&request, reason.into()),
        }
    }

    pub(in crate::naive) fn execute_batch(&mut self, c: &LedgerBatch) {
        let attached = self.attached.clone();
        let operations = Operations::of(attached.get()).expect("the tests write valid batches");
        let wants_compact = attached.get().value::<CompactEvents>().is_some();
        self.note(c.session, c.client_seq);
        let in_order = attached.get().value::<InOrder>().filter(|_| self.rules >= 7);
        let passed = self.ledger.passed_batches.get(&{ c.session }.0);
        let (mut is_stopped, mut place) = (passed.is_none_or(|token| token + 1 != c.token), 0);
        for chain in operations.iter().collect::<Vec<_>>().split_inclusive(|o| !o.is_linked) {
            is_stopped &= in_order.is_some_and(|in_order| in_order.places & 1 << place != 0)
                && !chain[0].begins_request;
            place += chain.len();
            let requests = |model: &Self, session, scopes| -> Vec<Request<'_>> {
                let request = |o: &'_ Operation<'_>| {
                    let is_plain =
                        o.attachments.iter().all(|(kind, _)| kind == AttachmentKind::ActsFor as u8);
                    (wants_compact && chain.len() == 1 && is_plain).then_some(!o.begins_request)
                };
                let all = chain.iter().map(|o| (request(o), model.request(session, Body::Operation(*o))));
                in_chain(all.map(|(compact, request)| Request { scopes, compact, ..request }).collect())
            };
            let own = requests(self, c.session, Scopes::ALL);
            let refusal = match self.admit_chain(c.session, chain, &own) {
                Ok(None) => self.execute_chain(&own, is_stopped),
                Ok(Some((key, scopes))) => {
                    self.acting = Some((key, c.session));
                    self.execute_chain(&requests(self, key, scopes), is_stopped)
                }
                Err(refusal) => {
                    own.iter().for_each(|request| self.refuse_request_to_ledger(request, refusal));
                    Some(refusal)
                }
            };
            self.acting = None;
            is_stopped |= refusal.is_some_and(|refusal| match refusal.detail {
                Some(detail) => detail == RefusalDetail::OverQuota,
                None => matches!(refusal.reason, RejectReason::IdUnchecked | RejectReason::NotLoggedOn),
            });
        }
        if in_order.is_some() && !is_stopped {
            self.ledger.passed_batches.insert({ c.session }.0, c.token);
        }
        for account in std::mem::take(&mut self.changed_statuses) {
            self.cancel_if_restricted(
                |other| other == account,
                exchange_messages::event::CancelReason::MassCancel,
            );
        }
    }

    pub(in crate::naive) fn recall_ids(&mut self) {
        for &RecalledId { participant, id, first, answer } in RecalledId::all_of(self.attached.clone().get())
        {
            if first.0 > self.ledger.forgotten || self.find_used(participant.0, id).is_some() {
                continue;
            }
            let FirstAnswer { fingerprint, amount, kind, reason, leg, detail } = answer;
            let detail = RefusalDetail::try_read_from_bytes(&[detail]).ok();
            let outcome = match RejectReason::try_read_from_bytes(&[reason]) {
                Ok(reason) => Err(Refusal { leg, detail, ..reason.into() }),
                Err(_) => Ok(amount.0),
            };
            let (participant, first) = (participant.0, first.0);
            self.remember(Used { participant, id, kind, fields: None, fingerprint, first, outcome });
        }
    }

    /// Check 1.
    fn check_sender(&self, session: SessionId) -> Result<(), RejectReason> {
        if !self.is_logged_on(session) {
            Err(RejectReason::NotLoggedOn)
        } else if self.receives_copies(session) {
            Err(RejectReason::DropCopyOnly)
        } else if self.participant_of(session) == 0 {
            Err(RejectReason::UnknownParticipant)
        } else {
            Ok(())
        }
    }

    /// Check 1 for a chain. Returns the key for which the session acts, and its scopes.
    fn admit_chain(
        &self,
        session: SessionId,
        chain: &[Operation<'_>],
        requests: &[Request<'_>],
    ) -> Result<Option<(SessionId, Scopes)>, Refusal> {
        let Some(acts_for) = chain.iter().find_map(Operation::acts_for) else {
            return self.check_sender(session).map(|()| None).map_err(Refusal::from);
        };
        match self.check_sender(session) {
            Ok(()) | Err(RejectReason::UnknownParticipant) => {}
            Err(reason) => return Err(reason.into()),
        }
        if chain.iter().any(|o| o.acts_for() != Some(acts_for)) {
            return Err(RefusalDetail::InvalidChain.into());
        }
        let scopes = self.scopes_for(session, acts_for.key);
        if !requests.iter().all(|request| request.needed_scopes().is_some_and(|of| scopes.includes(of))) {
            return Err(RefusalDetail::KeyNotPermitted.into());
        }
        if acts_for.is_over_quota != 0 {
            return Err(RefusalDetail::OverQuota.into());
        }
        Ok(Some((acts_for.key, scopes)))
    }

    /// Returns the refusal of a chain whose ids are new. `is_stopped`: it follows one that was turned away.
    fn execute_chain(&mut self, chain: &[Request<'_>], is_stopped: bool) -> Option<Refusal> {
        if let Err(failure) = self.check_form(chain) {
            return self.refuse_chain(chain, failure, false);
        }
        if self.fault != Some(Fault::RepeatedRequestExecuted) && self.answer_again(chain) {
            return None;
        }
        if let Err(failure) = self.check_new_ids(chain, is_stopped) {
            return self.refuse_chain(chain, failure, false);
        }
        // The ids do not change meanwhile, and are too many to copy.
        let ids = std::mem::take(&mut self.ledger.ids);
        let before = (self.ledger.clone(), self.money.clone(), self.reports.clone(), self.out.len());
        let last_event = self.last_event;
        self.ledger.ids = ids;
        self.ledger.to_forward = (chain.len() > 1).then(Vec::new);
        let executed: Result<Vec<i128>, Failure> = (chain.iter().enumerate())
            .map(|(at, request)| self.execute_request(request).map_err(|refusal| (at, refusal)))
            .collect();
        let to_forward = self.ledger.to_forward.take().unwrap_or_default();
        match executed {
            Ok(amounts) => {
                chain
                    .iter()
                    .zip(amounts)
                    .for_each(|(request, amount)| self.use_request_id(request, Ok(amount)));
                to_forward.into_iter().for_each(|received| _ = self.forward(received));
                None
            }
            Err((at, refusal)) => {
                let (ledger, money, reports, events) = before;
                self.ledger = super::Ledger { ids: std::mem::take(&mut self.ledger.ids), ..ledger };
                if self.fault != Some(Fault::FailedChainKeepsMoney) {
                    self.money = money;
                }
                (self.reports, self.last_event) = (reports, last_event);
                self.out.truncate(events);
                let is_final = !matches!(refusal.reason, RejectReason::BookFull | RejectReason::IdUnchecked)
                    && refusal.detail != Some(RefusalDetail::KeyNotPermitted);
                self.refuse_chain(chain, (at, refusal), is_final)
            }
        }
    }

    /// Check 2, the rules of chains, and the partner (§9).
    fn check_form(&self, chain: &[Request<'_>]) -> Result<(), Failure> {
        for (at, request) in chain.iter().enumerate() {
            let is_usable = match request.attached.value::<Reverses>() {
                Some(reverses) => request.id == ClOrdId::of_reversal(reverses.original),
                None if request.id.as_bytes().starts_with(b"~>") => {
                    self.rules < 5 || request.rebook().is_some()
                }
                None => !request.id.is_empty(),
            };
            if !is_usable {
                return Err((at, RejectReason::OutOfRange.into()));
            }
            let later = &chain[at + 1..];
            let has_no_end = request.is_linked && later.is_empty();
            let is_twice = later.iter().any(|later| later.id == request.id);
            if has_no_end || is_twice || chain.len() > 1 && !request.can_be_linked() {
                return Err((at, RefusalDetail::InvalidChain.into()));
            }
            self.check_partner(request).map_err(|refusal| (at, refusal))?;
        }
        Ok(())
    }

    /// Check 3: the latest ids, and those of open holds.
    pub(super) fn find_used(&self, participant: u32, id: ClOrdId) -> Option<Used> {
        let holds = self.ledger.holds.iter().map(|hold| &hold.used);
        let mut known = self.ledger.ids.iter().chain(holds);
        known.find(|used| (used.participant, used.id) == (participant, id)).cloned()
    }

    /// Answers a chain with a used id. False if it has none.
    fn answer_again(&mut self, chain: &[Request<'_>]) -> bool {
        let found: Vec<Option<Used>> = chain.iter().map(|r| self.find_used(r.participant, r.id)).collect();
        let Some(last) = found.iter().flatten().next_back() else { return false };
        for (at, (request, used)) in chain.iter().zip(&found).enumerate() {
            if let Some(used) = used.as_ref().filter(|used| !request.is_same(used)) {
                self.refuse_chain(
                    chain,
                    (at, Refusal::from(RejectReason::IdReused).after(used.first)),
                    false,
                );
                return true;
            }
        }
        for (request, used) in chain.iter().zip(&found) {
            let outcome = match (used, last.outcome) {
                (Some(used), _) => used.outcome,
                (None, Ok(_)) => Err(RejectReason::DuplicateClOrdId.into()),
                (None, Err(refusal)) => Err(refusal.of_another()),
            };
            let first = used.as_ref().unwrap_or(last).first;
            match outcome {
                Ok(amount) => {
                    let amount = if request.kind == 0x33 { request.received() } else { amount };
                    let (id, kind, amount, first) = (request.id, request.kind, Money(amount), Seq(first));
                    self.report(
                        request.session,
                        TransferRepeated { id, kind, reserved: [0; 3], amount, first },
                    );
                }
                Err(refusal) => self.refuse_request_to_ledger(request, refusal.after(first)),
            }
        }
        true
    }

    /// Checks 4 and 5.
    fn check_new_ids(&self, chain: &[Request<'_>], is_stopped: bool) -> Result<(), Failure> {
        for (at, request) in chain.iter().enumerate() {
            self.check_forgotten(request).map_err(|refusal| (at, refusal))?;
        }
        if is_stopped {
            return Err((0, RefusalDetail::OverQuota.into()));
        }
        for (at, request) in chain.iter().enumerate().filter(|_| self.rules >= 11) {
            let Body::Operation(operation) = request.body else { continue };
            let Some(exchange_messages::batch::ValueDate { at: date }) = operation.attachments.value() else {
                continue;
            };
            if operation.is_of_payments() || request.partner().is_some() || request.rebook().is_some() {
                continue;
            }
            if !self.has_right(request.participant, exchange_messages::batch::LedgerRights::VALUE_DATES) {
                return Err((at, RejectReason::NotPermitted.into()));
            }
            if date.0 < self.ledger.closed_before {
                return Err((at, RefusalDetail::BooksClosed.into()));
            }
            if date.0 / 86_400_000_000_000 >= 47_482 {
                return Err((at, RefusalDetail::DateTooLate.into()));
            }
        }
        let Some(at) = chain.iter().position(|request| !request.is_always_allowed()) else { return Ok(()) };
        if self.participants.get(&chain[at].participant) == Some(&true) {
            return Err((at, RejectReason::ParticipantStopped.into()));
        }
        if self.unverified.contains_key(&chain[at].participant) {
            return Err((at, RejectReason::NotVerified.into()));
        }
        Ok(())
    }

    fn check_forgotten(&self, request: &Request<'_>) -> Result<(), Refusal> {
        let (forgotten, unchecked) = (self.ledger.forgotten, RejectReason::IdUnchecked.into());
        if forgotten == 0 {
            return Ok(());
        }
        let (moved, at) = self.moved.get(&request.session.0).copied().unwrap_or_default();
        if let Some(first) = request.check.first().filter(|first| first.0 <= forgotten) {
            let is_settled = moved == 0 || self.now >= at + 60_000_000_000;
            let found = Refusal::from(RejectReason::DuplicateClOrdId).after(first.0);
            return Err(if is_settled { found } else { unchecked });
        }
        if request.check.checked().0 < forgotten.max(moved) { Err(unchecked) } else { Ok(()) }
    }

    /// Returns the amount that a repetition reports.
    fn execute_request(&mut self, request: &Request<'_>) -> Result<i128, Refusal> {
        let operation = match request.body {
            Body::Operation(operation) => operation,
            Body::Legs(c) if !(2..=6).contains(&c.count) => return Err(RejectReason::OutOfRange.into()),
            Body::Legs(c) => {
                return self.transfer_legs(
                    request,
                    c.currency,
                    &c.legs().collect::<Vec<_>>(),
                    Label::default(),
                );
            }
        };
        match operation.action {
            Action::Open(c) => self.open_account(request, c.name).map(|()| 0),
            Action::Transfer(c) => self.transfer(request, c),
            Action::Resolve(c) => self.resolve(request, c),
            Action::Legs(c) => {
                let legs: Vec<_> = operation.legs().iter().map(|leg| (leg.account, leg.amount)).collect();
                self.transfer_legs(request, c.currency, &legs, self.kept(c.code, c.reference))
            }
            Action::Remit(c) => self.send_money(request, c),
            Action::ResolveSent(c) => self.resolve_sent(request, c),
            Action::SetStatus(c) => self.set_own_status(request, c).map(|()| 0),
            Action::SetBounds(c) => self.set_bounds(request, c).map(|()| 0),
            Action::Describe(c) => self.describe(request, &c.account).map(|()| 0),
            Action::Link(c) => self.replace_link(request, c).map(|()| 0),
            Action::AddKey(c) => self.add_own_key(request, c).map(|()| 0),
            Action::RemoveKey(c) => self.remove_own_key(request, c.key).map(|()| 0),
        }
    }

    fn use_request_id(&mut self, request: &Request<'_>, outcome: Result<i128, Refusal>) {
        self.remember(request.used(self.seq, outcome));
        request.partner().into_iter().for_each(|partner| self.rely_on(&partner));
    }

    fn remember(&mut self, used: Used) {
        let ledger = &mut self.ledger;
        ledger.ids.push(used);
        if ledger.ids.len() <= self.limits.names as usize {
            return;
        }
        let Used { participant, id, kind, fingerprint, first, outcome, .. } = ledger.ids.remove(0);
        ledger.forgotten = ledger.forgotten.max(first);
        let answer = FirstAnswer { fingerprint, kind, ..FirstAnswer::default() };
        let answer = match outcome {
            Ok(amount) => FirstAnswer { amount: Money(if kind == 0x33 { 0 } else { amount }), ..answer },
            Err(Refusal { reason, detail, leg, .. }) => FirstAnswer {
                reason: reason as u8,
                leg,
                detail: detail.map_or(0, |detail| detail as u8),
                ..answer
            },
        };
        ledger.recallable.push(RecalledId {
            participant: ParticipantId(participant),
            id,
            first: Seq(first),
            answer,
        });
        ledger.recallable.drain(..ledger.recallable.len().saturating_sub(8));
    }

    fn refuse_chain(
        &mut self,
        chain: &[Request<'_>],
        (at_fault, refusal): Failure,
        is_final: bool,
    ) -> Option<Refusal> {
        for (at, request) in chain.iter().enumerate() {
            let refusal = if at == at_fault { refusal } else { refusal.of_another() };
            self.refuse_request_to_ledger(request, refusal);
            if is_final && request.rebook().is_none() && request.attached.value::<Reverses>().is_none() {
                self.use_request_id(request, Err(refusal));
            }
        }
        Some(refusal)
    }

    fn refuse_request_to_ledger(&mut self, request: &Request<'_>, refusal: Refusal) {
        let Refusal { reason, detail, leg, cluster, first } = refusal;
        let (id, kind, reserved) = (request.id, request.kind, detail.map_or(0, |detail| detail as u8));
        let body = TransferRejected { id, kind, reason, leg, reserved, first: Seq(first) };
        self.report_extended(request.session, body, cluster.map(OwnedExtension::MovedTo));
    }
}

/// A linked request is the same again only in the same place of the same chain.
fn in_chain(mut chain: Vec<Request<'_>>) -> Vec<Request<'_>> {
    if chain.len() > 1 {
        let all: Vec<u8> = chain.iter().flat_map(|r| [&[r.kind][..], &r.fields].concat()).collect();
        let operations =
            chain.iter().filter_map(|r| if let Body::Operation(o) = r.body { Some(o) } else { None });
        let fingerprints = Fingerprints::of(operations);
        for (at, request) in (0..).zip(&mut chain) {
            (request.fields, request.fingerprint) = ([&all[..], &[at]].concat(), fingerprints.at(at.into()));
        }
    }
    chain
}

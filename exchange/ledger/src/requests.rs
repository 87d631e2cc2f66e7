//! Executes clients' ledger requests, which arrive as single commands or in batches.
//!
//! The unit of execution is a *chain* of linked operations; a single request is a chain of one. Chains are
//! atomic and idempotent. Each operation's id is stored as an idempotency key with its outcome, so a client
//! that missed the response can resend the chain and get the original outcome.
//!
//! A final rejection, such as insufficient funds, consumes the keys too, so a delayed duplicate cannot
//! succeed later. A rejection during admission or for lack of capacity leaves them unused. The engine keeps
//! only recent keys, and relies on the gateway's on-disk index for evicted ones.

use super::responses::{Rejection, Request, Sender};
use super::{Outcome, UsedId};
use crate::{Context, Ledger, Parties};
use exchange_messages::batch::{
    Action, CompactEvents, Fingerprints, InOrder, Leg, Legs, MAX_OPERATIONS, Operation, Operations, Partner,
    RefusalDetail, Reverses,
};
use exchange_messages::command::{LedgerBatch, TransferLegs};
use exchange_messages::event::RejectReason;
use exchange_messages::extension::LedgerIdCheck;
use exchange_messages::keys::Scopes;
use exchange_messages::terms::{HoldAction, MAX_LEGS};
use exchange_messages::{AttachmentKind, ClOrdId, Command, ExchangeRules, Money, ParticipantId};
use smallvec::SmallVec;
use wire::{Attachments, Nanos, Seq, SessionId};
use zerocopy::IntoBytes;

/// When a gateway finds a duplicate id, it reports the first use but not how current its index is. Just after
/// a session is reassigned, that match may belong to the previous participant. During this window, reject
/// with the retryable `IdUnchecked` instead of `DuplicateClOrdId`.
const MOVE_SETTLES_AFTER: Nanos = Nanos(60 * Nanos::SECOND.0);

/// A sequence of linked requests that succeed or fail together.
trait Chain<'a>: Iterator<Item = Request<'a>> + Clone {}

impl<'a, C: Iterator<Item = Request<'a>> + Clone> Chain<'a> for C {}

/// The request that made a chain fail, as its 1-based position in the batch, and the rejection.
type Fault = (u8, Rejection);

impl Ledger {
    /// Executes a command that carries a single request. `check` is the result of the gateway's search for its id.
    ///
    /// # Panics
    /// If [`Action::of_command`] does not know the command.
    pub fn execute(
        &mut self,
        session: SessionId,
        client_seq: u32,
        command: &Command<'_>,
        check: Option<LedgerIdCheck>,
        context: &mut Context<'_, impl Parties>,
    ) {
        let action = Action::of_command(command).expect("the caller passes commands that are operations");
        let operation = Operation::new(action, Attachments::NONE);
        self.execute_alone(session, client_seq, operation, || operation.fingerprint(), check, context);
    }

    /// Executes a multi-leg transfer command by converting it to the equivalent batch operation.
    pub fn execute_legs(
        &mut self,
        command: &TransferLegs,
        check: Option<LedgerIdCheck>,
        context: &mut Context<'_, impl Parties>,
    ) {
        let TransferLegs { session, client_seq, id, currency, count, .. } = *command;
        let mut legs = [Leg::default(); MAX_LEGS];
        legs.iter_mut()
            .zip(command.legs())
            .for_each(|(leg, (account, amount))| *leg = Leg { account, amount });
        let mut attached = std::mem::take(&mut self.scratch.legs);
        attached.clear();
        attached.add_bytes(AttachmentKind::Legs, legs.get(..count.into()).unwrap_or_default().as_bytes());
        let body = Legs { id, currency, code: 0, reference: [0; 16] };
        let operation = Operation::new(Action::Legs(&body), attached.get());
        self.execute_alone(session, client_seq, operation, || command.fingerprint(), check, context);
        self.scratch.legs = attached;
    }

    fn execute_alone(
        &mut self,
        session: SessionId,
        client_seq: u32,
        operation: Operation<'_>,
        fingerprint: impl FnOnce() -> u64,
        check: Option<LedgerIdCheck>,
        context: &mut Context<'_, impl Parties>,
    ) {
        let (sender, rejected) = self.admit_sender(session, client_seq, 0, context);
        let operation = Operation { check: check.unwrap_or(operation.check), ..operation };
        if let Action::Transfer(transfer) = operation.action
            && rejected.is_none()
            && self.may_transfer_fast(sender, context)
        {
            let found = self.find_transfer(sender.participant, transfer);
            if self.transfer_fast(&sender, &operation, 1, &found, context).is_some() {
                return;
            }
        }
        let request = Request::new(sender, operation, fingerprint(), 1, context.events.outbound());
        self.execute_chain(&Some(request).into_iter(), rejected.map(Rejection::from), false, context);
        self.drop_unused_strings();
    }

    /// Executes a batch, one chain of linked operations at a time. If `is_quarantined`, rejects every
    /// operation instead.
    pub fn execute_batch(
        &mut self,
        batch: &LedgerBatch,
        is_quarantined: bool,
        context: &mut Context<'_, impl Parties>,
    ) {
        let LedgerBatch { session, client_seq, token } = *batch;
        // The sequencer does not accept malformed batches from gateways, so no response is needed here.
        let Ok(operations) = Operations::of(context.attachments) else { return };
        let (sender, rejected) = self.admit_sender(session, client_seq, token, context);
        let attached = context.attachments;
        let is_compact = attached.value::<CompactEvents>().is_some() && attached.returned().is_empty();
        let sender = Sender { is_compact, ..sender };
        let rejected = if is_quarantined { Some(RejectReason::Quarantined) } else { rejected };
        // Decode the operations once, because the checks iterate over each chain several times.
        let (encoded, mut operations) = (operations, SmallVec::<Operation<'_>, MAX_OPERATIONS>::new());
        operations.extend(encoded.iter());
        let mut found = SmallVec::new();
        let participant_of = |operation: &Operation<'_>| {
            operation
                .acts_for()
                .map_or(sender.participant, |acts_for| context.parties.participant(acts_for.key))
        };
        self.prefetch_batch(participant_of, &operations, &mut found);
        let may_be_fast = rejected.is_none() && self.may_transfer_fast(sender, context);
        let in_order = attached.value::<InOrder>().filter(|_| self.rules.keeps_order_of_operations());
        let mut is_stopped =
            in_order.is_some() && self.settings.passed_batches.get(&session) != Some(&token.wrapping_sub(1));
        let mut before = 0;
        for chain in operations.split_inclusive(|operation| !operation.is_linked) {
            is_stopped = is_stopped && in_order.is_some_and(|in_order| in_order.follows(before, &chain[0]));
            if may_be_fast
                && !is_stopped
                && self
                    .transfer_fast(&sender, &chain[0], before + 1, &found[usize::from(before)], context)
                    .is_some()
            {
                before += 1;
                continue;
            }
            let (sender, rejected) = if chain.iter().any(|operation| operation.acts_for().is_some()) {
                Self::admit_key(sender, rejected, chain, context)
            } else {
                (sender, rejected.map(Rejection::from))
            };
            let (fingerprints, start) = (Fingerprints::of(chain.iter().copied()), context.events.outbound());
            let mut requests = (0..).zip(chain).map(move |(at, operation): (u8, _)| {
                Request::new(sender, *operation, fingerprints.at(at.into()), before + at + 1, start)
            });
            let rejection = if chain.len() == 1 {
                self.execute_chain(&requests.next().into_iter(), rejected, is_stopped, context)
            } else {
                self.execute_chain(&requests, rejected, is_stopped, context)
            };
            is_stopped |= rejection.is_some_and(Rejection::is_temporary);
            context.parties.act_for(None);
            before += chain.len() as u8;
        }
        if in_order.is_some() && !is_stopped {
            self.settings.passed_batches.insert(session, token);
        }
        self.drop_unused_strings();
    }

    /// Runs the session-level checks. Returns the sender and, if a check fails, the reason to reject all its
    /// requests.
    fn admit_sender(
        &mut self,
        session: SessionId,
        client_seq: u32,
        token: u64,
        context: &mut Context<'_, impl Parties>,
    ) -> (Sender, Option<RejectReason>) {
        self.begin_request(context.seq);
        let participant = context.parties.participant(session);
        let rejected = match context.parties.admit(session, client_seq) {
            Ok(()) if participant == ParticipantId(0) => Some(RejectReason::UnknownParticipant),
            admitted => admitted.err(),
        };
        (Sender { session, participant, token, scopes: Scopes::ALL, is_compact: false }, rejected)
    }

    /// Authorises a chain that an agent session sends on behalf of an API key, and returns the key as the
    /// sender. On failure the agent remains the sender, so the rejection is reported as the agent's own.
    fn admit_key(
        agent: Sender,
        rejected: Option<RejectReason>,
        chain: &[Operation<'_>],
        context: &mut Context<'_, impl Parties>,
    ) -> (Sender, Option<Rejection>) {
        // Pass on any rejection from the session checks except `UnknownParticipant`. The sending session acts
        // for the API key's participant, so it need not have one of its own.
        if let Some(reason) = rejected.filter(|reason| *reason != RejectReason::UnknownParticipant) {
            return (agent, Some(reason.into()));
        }
        let first = chain[0].acts_for();
        let Some(acts_for) = first.filter(|_| chain.iter().all(|operation| operation.acts_for() == first))
        else {
            return (agent, Some(RefusalDetail::InvalidChain.into()));
        };
        let (session, scopes) =
            (acts_for.key, context.parties.key_scopes(agent.session, acts_for.key, context.timestamp));
        if !chain
            .iter()
            .all(|operation| needed_scopes(operation).is_some_and(|needed| scopes.includes(needed)))
        {
            return (agent, Some(RefusalDetail::KeyNotPermitted.into()));
        }
        if acts_for.is_over_quota != 0 {
            return (agent, Some(RefusalDetail::OverQuota.into()));
        }
        context.parties.act_for(Some((session, agent.session)));
        (Sender { session, participant: context.parties.participant(session), scopes, ..agent }, None)
    }

    /// Executes a chain of linked requests, or replays its outcome if it is a retry. Returns the rejection,
    /// if any, unless the chain was answered from its stored idempotency keys. `is_stopped` means that the
    /// chain is ordered after one that was rejected as retryable, and must not overtake it.
    fn execute_chain<'a>(
        &mut self,
        chain: &impl Chain<'a>,
        rejected: Option<Rejection>,
        is_stopped: bool,
        context: &mut Context<'_, impl Parties>,
    ) -> Option<Rejection> {
        if let Some(rejection) = rejected {
            chain.clone().for_each(|request| self.reject_operation(&request, rejection, false, context));
            return rejected;
        }
        let admitted = match self.check_form(chain) {
            Ok(()) if self.respond_to_retry(chain, context) => return None,
            form => form.and_then(|()| self.admit_chain(chain, is_stopped, context)),
        };
        let (fault, is_final) = match admitted {
            Err(fault) => (fault, false),
            Ok(()) => {
                self.execute_new_chain(chain, context).err().map(|fault| (fault, fault.1.is_final()))?
            }
        };
        self.reject_chain(chain, fault, is_final, context);
        Some(fault.1)
    }

    /// Checks that a chain of linked requests is well formed: its ids are usable and distinct, its operations
    /// may be linked, and any cross-cluster operation matches the recorded state of the other cluster. These
    /// checks run before the idempotency lookup.
    fn check_form<'a>(&self, chain: &impl Chain<'a>) -> Result<(), Fault> {
        let mut rest = chain.clone();
        let mut is_first = true;
        while let Some(request) = rest.next() {
            let at_fault = |rejection: Rejection| (request.number, rejection);
            let operation = &request.operation;
            if !self.is_usable_id(&request) {
                return Err(at_fault(RejectReason::OutOfRange.into()));
            }
            if operation.is_linked || !is_first {
                let is_open_end = operation.is_linked && rest.clone().next().is_none();
                if is_open_end
                    || !can_be_linked(operation)
                    || rest.clone().any(|later| later.id() == request.id())
                {
                    return Err(at_fault(RefusalDetail::InvalidChain.into()));
                }
            }
            if !operation.attachments.is_empty() {
                self.check_partner(&request).map_err(at_fault)?;
            }
            is_first = false;
        }
        Ok(())
    }

    /// Whether the request may use its id. Ids that begin with `~>` are reserved for those derived from other
    /// ids, such as a reversal's.
    #[inline]
    fn is_usable_id(&self, request: &Request<'_>) -> bool {
        let id = request.id();
        match request.operation.attachments.value::<Reverses>() {
            Some(Reverses { original }) => id == ClOrdId::of_reversal(original),
            None if id.is_forwarded() => !self.rules.reserves_forwarded_ids() || request.rebook.is_some(),
            None => !id.is_empty(),
        }
    }

    /// Responds to a chain that contains a stored idempotency key. An identical retry gets the original
    /// outcome, and any other chain gets `IdReused`. Returns false if none of the keys is stored.
    fn respond_to_retry<'a>(
        &mut self,
        chain: &impl Chain<'a>,
        context: &mut Context<'_, impl Parties>,
    ) -> bool {
        let mut known = None;
        for request in chain.clone() {
            let Some(used) = self.find_id(request.participant, &request.id()) else { continue };
            if (used.kind, used.fields) != (request.operation.action.kind(), request.fingerprint) {
                let rejection = Rejection { first: used.first, ..RejectReason::IdReused.into() };
                self.reject_chain(chain, (request.number, rejection), false, context);
                return true;
            }
            known = Some(used);
        }
        let Some(other) = known else { return false };
        for request in chain.clone() {
            let rejection = match self.find_id(request.participant, &request.id()) {
                Some(used) => Rejection::remembered(&used).ok_or(used),
                // The chain is a retry, but this request's idempotency key is not stored: it was evicted, or
                // the request is a rejected reversal, which does not consume its key. Chains are atomic, so
                // derive the response from `other`, a request of the same chain whose key is stored.
                None => Ok(Rejection::remembered(&other).map_or(
                    Rejection { first: other.first, ..RejectReason::DuplicateClOrdId.into() },
                    Rejection::of_another,
                )),
            };
            match rejection {
                Ok(rejection) => self.reject_operation(&request, rejection, false, context),
                Err(executed) => self.repeat(&request, &executed, context),
            }
        }
        true
    }

    /// Admission checks for a chain of linked requests that is not a known retry. None of its idempotency
    /// keys may have been used and then evicted. It must not overtake an earlier chain that was rejected as
    /// retryable (`is_stopped`). For most operations, its participant must also be verified and not stopped.
    fn admit_chain<'a>(
        &self,
        chain: &impl Chain<'a>,
        is_stopped: bool,
        context: &Context<'_, impl Parties>,
    ) -> Result<(), Fault> {
        for request in chain.clone() {
            self.check_evicted_id(request.sender.session, request.operation.check, context)
                .map_err(|rejection| (request.number, rejection))?;
        }
        if let Some(first) = chain.clone().next().filter(|_| is_stopped) {
            return Err((first.number, RefusalDetail::OverQuota.into()));
        }
        for request in chain.clone() {
            self.check_value_date(&request).map_err(|rejection| (request.number, rejection))?;
        }
        // A stopped or unverified participant may still void holds, complete or repair cross-cluster
        // transfers, and rotate its API keys.
        let acts = |request: &Request<'_>| match request.operation.action {
            Action::Resolve(resolve) => resolve.action != HoldAction::Void,
            Action::ResolveSent(_) | Action::Link(_) | Action::AddKey(_) | Action::RemoveKey(_) => false,
            _ => request.rebook.is_none(),
        };
        let Some(request) = chain.clone().find(acts) else { return Ok(()) };
        self.check_participant(request.participant).map_err(|reason| (request.number, reason.into()))
    }

    /// Checks that the request's idempotency key is not among the evicted ones. Once any key has been
    /// evicted, this requires a gateway lookup that covers the whole evicted range.
    #[inline(always)]
    pub(super) fn check_evicted_id(
        &self,
        session: SessionId,
        check: LedgerIdCheck,
        context: &Context<'_, impl Parties>,
    ) -> Result<(), Rejection> {
        let evicted = self.ids.evicted;
        if evicted == Seq(0) {
            return Ok(());
        }
        // If the session was reassigned to another participant, the gateway's on-disk index must also be
        // complete up to that command. Otherwise the gateway may have searched the previous participant's
        // idempotency keys.
        let moved = context.parties.moved(session);
        let complete_to = moved.map_or(evicted, |moved| moved.by.max(evicted));
        let was_just_moved =
            moved.is_some_and(|moved| context.timestamp < moved.at.saturating_add(MOVE_SETTLES_AFTER));
        match check.first() {
            // Trust the gateway's match only within the evicted range. For later commands, the engine's own
            // table is authoritative.
            Some(first) if first <= evicted && was_just_moved => Err(RejectReason::IdUnchecked.into()),
            Some(first) if first <= evicted => {
                Err(Rejection { first, ..RejectReason::DuplicateClOrdId.into() })
            }
            _ if check.checked() >= complete_to => Ok(()),
            _ => Err(RejectReason::IdUnchecked.into()),
        }
    }

    /// Executes a chain atomically and records its idempotency keys. On failure, nothing is changed.
    fn execute_new_chain<'a>(
        &mut self,
        chain: &impl Chain<'a>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), Fault> {
        let first = chain.clone().next().expect("a chain is not empty");
        if !first.operation.is_linked {
            // A single request needs no undo log, because it changes nothing until all its checks have
            // passed.
            let amount =
                self.execute_operation(&first, context).map_err(|rejection| (first.number, rejection))?;
            self.record_outcome(&first, amount, Outcome::Executed, context.seq);
            return Ok(());
        }
        let mut amounts = std::mem::take(&mut self.scratch.amounts);
        let savepoint = self.begin_chain(context);
        let executed = chain.clone().try_for_each(|request| {
            amounts.push(
                self.execute_operation(&request, context).map_err(|rejection| (request.number, rejection))?,
            );
            Ok(())
        });
        if executed.is_ok() {
            for (request, amount) in chain.clone().zip(&amounts) {
                self.record_outcome(&request, *amount, Outcome::Executed, context.seq);
            }
            self.commit_chain(context);
        } else {
            self.undo_chain(savepoint, context);
        }
        amounts.clear();
        self.scratch.amounts = amounts;
        executed
    }

    /// Executes one operation. Returns the amount to report if the request is retried.
    fn execute_operation(
        &mut self,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<Money, Rejection> {
        let nothing = |()| Money(0);
        match request.operation.action {
            Action::Open(body) => self.open_account(body, request, context).map(nothing),
            Action::Transfer(body) => self.transfer(body, request, context),
            Action::Resolve(body) => self.resolve_hold(body, request, context),
            Action::Legs(body) => self.transfer_legs(body, request, context),
            Action::Remit(body) => self.send_money(body, request, context),
            Action::ResolveSent(body) => self.resolve_sent(body, request, context),
            Action::SetStatus(body) => self.set_own_status(body, request, context).map(nothing),
            Action::SetBounds(body) => self.set_bounds(body, request, context).map(nothing),
            Action::Describe(body) => self.describe_account(body, request, context).map(nothing),
            Action::Link(body) => self.replace_link(body, request, context).map(nothing),
            Action::AddKey(body) => self.add_own_key(body, request, context).map(nothing),
            Action::RemoveKey(body) => self.remove_own_key(body, request, context).map(nothing),
        }
    }

    fn reject_chain<'a>(
        &mut self,
        chain: &impl Chain<'a>,
        (number, rejection): Fault,
        is_final: bool,
        context: &mut Context<'_, impl Parties>,
    ) {
        for request in chain.clone() {
            let rejection = if request.number == number { rejection } else { rejection.of_another() };
            // A final rejection consumes the idempotency key. Reversals and cross-cluster repairs are exempt:
            // their keys are derived from the original request's, so the sender could not retry under another
            // key.
            let uses_id = is_final && !request.id_is_derived();
            self.reject_operation(&request, rejection, uses_id, context);
            if uses_id {
                let (amount, outcome) = rejection.to_remember();
                self.record_outcome(&request, amount, outcome, context.seq);
            }
        }
    }

    #[inline]
    fn record_outcome(&mut self, request: &Request<'_>, amount: Money, outcome: Outcome, first: Seq) {
        let Request { participant, fingerprint: fields, operation, .. } = *request;
        let (id, kind) = (operation.id(), operation.action.kind());
        self.use_id(UsedId { amount, first, fields, participant, id, kind, outcome });
        if let Some(partner) = operation.attachments.value::<Partner>() {
            self.rely_on(&partner);
        }
    }
}

/// Whether the operation may be part of a linked chain. Cross-cluster operations and API key changes may not,
/// because they cannot be rolled back.
#[inline]
fn can_be_linked(operation: &Operation<'_>) -> bool {
    !matches!(
        operation.action,
        Action::Remit(_)
            | Action::ResolveSent(_)
            | Action::Link(_)
            | Action::AddKey(_)
            | Action::RemoveKey(_)
    ) && operation.attachments.get(AttachmentKind::Partner).is_none()
}

/// The scopes that an API key needs for an operation; `None` if only cross-cluster coordinators may send it.
/// A payment to another participant also needs `WITHDRAW`, which is checked when the credit account is looked
/// up.
#[inline]
fn needed_scopes(operation: &Operation<'_>) -> Option<Scopes> {
    let of_coordinators = [AttachmentKind::Partner, AttachmentKind::Carried, AttachmentKind::Rebook];
    match operation.action {
        _ if of_coordinators.into_iter().any(|kind| operation.attachments.get(kind).is_some()) => None,
        Action::ResolveSent(_) | Action::Link(_) => None,
        Action::SetStatus(_) | Action::SetBounds(_) => Some(Scopes::MANAGE),
        Action::AddKey(_) | Action::RemoveKey(_) => Some(Scopes::KEYS),
        Action::Remit(_) => Some(Scopes::TRANSFER.with(Scopes::WITHDRAW)),
        _ => Some(Scopes::TRANSFER),
    }
}

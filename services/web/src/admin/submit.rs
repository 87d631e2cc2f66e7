//! Submits an operator's command and waits for its result.
//!
//! The command is tagged with a receipt id, signed and sent to the supervisors. The receipt comes back in one
//! of the command's events, which links the result to the waiting request.

use super::Admin;
use super::operator::Operator;
use super::recent::RecentResults;
use super::rejections::rejected;
use crate::api::{Code, Problem};
use axum::http::StatusCode;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cluster::instruction::MAX_VALIDITY;
use cluster::{AdminCommand, Instruction, InstructionRefusal, OperatorRequest, SignedInstruction, control};
use exchange_control::actions::{
    describe_command, describe_debts, describe_event, misnamed_object, with_names,
};
use exchange_messages::batch::MovementId;
use exchange_messages::event::RejectReason;
use exchange_messages::{EventData, ExchangeEvent};
use exchange_schema::ExchangeAdminCommand;
use exchange_schema::ExchangeSchema;
use serde::Serialize;
use std::time::Duration;
use utoipa::ToSchema;
use views::ExchangeState;
use wire::operators::{OperatorAction, Receipt};
use wire::{Event, Nanos};

/// How long an instruction is valid. This must not exceed `TIMEOUT`, or the instruction could still be
/// accepted after the client was told that its outcome is unknown.
const VALID_FOR: Nanos = Nanos(10 * Nanos::SECOND.0);
/// How long a request waits for its result. By then, an instruction that was not accepted has expired.
const TIMEOUT: Duration = Duration::from_secs(11);
/// Allowance for clock skew. It is subtracted from `MAX_VALIDITY`, so that the expiry is not too far ahead
/// for a supervisor whose clock is behind this node's.
const CLOCK_MARGIN: Nanos = Nanos(60 * Nanos::SECOND.0);

/// The instruction's status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Stage {
    /// It is executed and committed.
    #[default]
    Done,
    /// An instruction with this id was already executed, so this one changed nothing.
    Repeated,
    /// It waits for a second operator.
    NeedsApproval,
    /// Nothing was sent yet: sign `unsigned`, and send it to `/instructions` within ten seconds.
    NeedsSignature,
    /// The supervisors have accepted an instruction of the console. The audit trail shows its result.
    Accepted,
}

/// The outcome of a request.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Outcome {
    /// The instruction's status.
    pub(super) status: Stage,
    /// What was done or is to be done, in words.
    pub(super) summary: String,
    /// The command's sequence number in the log.
    #[serde(skip_serializing_if = "Option::is_none")]
    seq: Option<u64>,
    /// The participant that was created.
    #[serde(skip_serializing_if = "Option::is_none")]
    participant: Option<u32>,
    /// The id of the API key that was created or revoked.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    /// The token of a new API key, or the password of a session. It is stored nowhere.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) secret: Option<String>,
    /// The id with which a second operator approves the instruction.
    #[serde(skip_serializing_if = "Option::is_none")]
    approval: Option<String>,
    /// The data to sign, if the operator signed in without sending the private key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unsigned: Option<Unsigned>,
    /// The parts of a long instruction. Sign and send them in this order, before `unsigned`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub(super) unsigned_parts: Vec<Unsigned>,
}

/// An instruction that still needs the calling operator's signature.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(super) struct Unsigned {
    /// The instruction, in Base64.
    instruction: String,
    /// The bytes to sign, in Base64.
    bytes: String,
    /// The operator's name.
    operator: String,
}

/// Why the engine rejected a command, and the error for its operator.
type Rejection = (RejectReason, Problem);

/// The results of operators' recent commands. An admin request waits here for its result, and a retry of the
/// request finds the same result.
#[derive(Debug, Default)]
pub(crate) struct Results(pub(super) RecentResults<Result<Outcome, Rejection>>);

impl Results {
    /// Stores the result of an operator's command, given all of its events. Returns `None` if no event
    /// carries a receipt, the tag that links the result to an admin request. `state` must have applied the
    /// events already.
    pub(crate) fn record(&self, events: &[Event<'_>], state: &ExchangeState) -> Option<()> {
        // Search for the event with the receipt. It is usually the command's last, but during an auction an
        // update of the indicative price can follow it.
        let marked = events.iter().rfind(|event| event.attachments().value::<Receipt>().is_some())?;
        let attached = marked.attachments();
        if let Ok(EventData::AdministrationRefused(body)) = marked.data() {
            return self.0.insert(
                attached,
                Err((body.reason, rejected(body, attached, &describe_debts(attached, state)))),
            );
        }
        let summary =
            summarize(events.iter().filter_map(|event| describe_event(event, state)).map(|(text, _)| text));
        let mut outcome = Outcome { summary, seq: Some(marked.header().cause_seq.0), ..Outcome::default() };
        for event in events {
            match event.data() {
                Ok(EventData::ParticipantDefined(body)) => {
                    outcome.participant = Some(body.participant.0);
                }
                Ok(EventData::KeyChanged(body, _)) => {
                    outcome.key = Some({ body.session }.to_string());
                }
                _ => {}
            }
        }
        self.0.insert(attached, Ok(outcome))
    }
}

/// Joins the descriptions of a command's events into one line. The list is truncated, because a command that
/// affects all instruments has very many events.
pub(super) fn summarize(texts: impl Iterator<Item = String>) -> String {
    const SHOWN: usize = 6;
    let mut texts: Vec<_> = texts.filter(|text| !text.is_empty()).collect();
    texts.dedup();
    if texts.len() > SHOWN {
        let more = texts.split_off(SHOWN).len();
        texts.push(format!("and {more} more"));
    }
    texts.join("; ")
}

impl Admin {
    /// Wraps an operator's command in a signed instruction and sends it to the supervisors. If the command
    /// needs a second operator's approval, it is stored as pending instead of being executed.
    pub(super) async fn execute(
        &self,
        operator: &Operator,
        command: AdminCommand,
        attribution: OperatorAction,
    ) -> Result<Outcome, Problem> {
        if let Some(needed) =
            exchange_schema::rules_of(&command).ok().filter(|needed| *needed > self.app.state().rules)
        {
            let detail =
                format!("this needs rules {needed}: upgrade all nodes, then run `lockstep rules {needed}`");
            return Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, detail));
        }
        let (id, command) = (rand::random(), with_names(command, &*self.app.state()));
        let request = OperatorRequest::Command(
            command.with_value(&exchange_schema::ExchangeSchema, &Receipt { id, act: attribution }),
        );
        let needs_two = !operator.suffices_for(self, &request)?;
        let (cluster, now) = (self.cluster_to_sign_for().await?, self.app.clock.now());
        let until = now.saturating_add(if needs_two { MAX_VALIDITY.since(CLOCK_MARGIN) } else { VALID_FOR });
        let instruction =
            Instruction { cluster, id, until, by: attribution.by, why: attribution.why, request };
        let signed = SignedInstruction::new(&instruction).map_err(|error| {
            Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, error.to_string())
        })?;
        self.sign_and_send(operator, &instruction, signed).await
    }

    /// Signs and sends an instruction. If the operator signs on the client side, returns the bytes to sign
    /// instead.
    pub(super) async fn sign_and_send(
        &self,
        operator: &Operator,
        instruction: &Instruction,
        mut signed: SignedInstruction,
    ) -> Result<Outcome, Problem> {
        if operator.sign(&mut signed) {
            return self.send(instruction, signed).await;
        }
        let unsigned = Unsigned {
            instruction: BASE64_STANDARD.encode(control::encode(&signed).unwrap_or_default()),
            bytes: BASE64_STANDARD.encode(signed.signed_bytes()),
            operator: operator.name.to_string(),
        };
        Ok(Outcome { unsigned: Some(unsigned), ..self.outcome(Stage::NeedsSignature, instruction) })
    }

    fn outcome(&self, status: Stage, instruction: &Instruction) -> Outcome {
        Outcome { status, summary: self.describe(instruction), ..Outcome::default() }
    }

    /// The cluster id to put in an instruction. If instructions are signed, this is the id of the running
    /// cluster instance instead of the configured id. Otherwise an instruction could be replayed between this
    /// cluster and a rehearsal copy with the same name and operators.
    async fn cluster_to_sign_for(&self) -> Result<u64, Problem> {
        if !self.has_operators() {
            return Ok(self.app.configuration.cluster_id());
        }
        tokio::time::timeout(TIMEOUT, self.control.instance()).await.ok().flatten().ok_or_else(|| {
            let detail = "this web node has not heard a leading supervisor yet; nothing was changed";
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::NotCurrent, detail)
                .with_retry_after(Nanos::SECOND)
        })
    }

    /// Stores an instruction until a second operator approves it. It is written to the replicated log as a
    /// proposal if possible, and otherwise kept in this node's memory.
    async fn await_approval(
        &self,
        instruction: &Instruction,
        signed: SignedInstruction,
    ) -> Result<Outcome, Problem> {
        let id = instruction.id;
        match signed.proposal(&exchange_schema::ExchangeSchema) {
            _ if !self.waiting(id..=id).is_empty() => {}
            Some(proposal) => {
                let unsigned = SignedInstruction::new(&proposal)
                    .map_err(|_| instruction_rejected(&InstructionRefusal::TooLong))?;
                self.deliver(&proposal, unsigned).await?;
            }
            None => self.approvals.add(self.app.clock.now(), instruction, signed)?,
        }
        Ok(Outcome {
            approval: Some(format!("{id:016x}")),
            ..self.outcome(Stage::NeedsApproval, instruction)
        })
    }

    /// Describes what an instruction would do. The text is derived from the signed content, so an operator
    /// approves exactly what is shown.
    pub(super) fn describe(&self, instruction: &Instruction) -> String {
        let OperatorRequest::Command(order) = &instruction.request else {
            return format!("{:?}", instruction.request);
        };
        let Ok(command) = order.command() else {
            return "a command that this release does not know".to_owned();
        };
        if let Some(change) = misnamed_object(order, &*self.app.state()) {
            return format!("a command that the exchange will reject, since {change}");
        }
        let attached = order.attachments();
        describe_command(&command, attached, &*self.app.state())
            .unwrap_or_else(|| exchange_schema::format_command(&command))
    }

    /// Sends a signed instruction and waits for its result. If the supervisors require a second operator's
    /// signature, stores the instruction as pending approval instead.
    pub(super) async fn send(
        &self,
        instruction: &Instruction,
        signed: SignedInstruction,
    ) -> Result<Outcome, Problem> {
        let delivered = self.deliver(instruction, signed.clone()).await;
        // If the instruction was awaiting approval, remove it from the pending list only once its outcome is
        // known. After an unknown outcome it stays, and can safely be approved again, because the supervisors
        // execute an instruction at most once.
        if matches!(&delivered, Ok(Some(_)) | Err(Problem { code: Code::Rejected, .. })) {
            self.approvals.remove(self.app.clock.now(), instruction.id);
        }
        match delivered? {
            Some(outcome) => Ok(outcome),
            None => self.await_approval(instruction, signed).await,
        }
    }

    /// Sends an instruction and waits for its result. Returns `None` if its signature is valid but the
    /// supervisors require a second one.
    async fn deliver(
        &self,
        instruction: &Instruction,
        signed: SignedInstruction,
    ) -> Result<Option<Outcome>, Problem> {
        let command =
            if let OperatorRequest::Command(command) = &instruction.request { Some(command) } else { None };
        let attached = command.map(|command| command.attachments()).unwrap_or_default();
        let decided = async {
            let busy = Problem::new(
                StatusCode::TOO_MANY_REQUESTS,
                Code::ExchangeBusy,
                "too many instructions are waiting",
            );
            match self
                .control
                .submit(instruction.id, signed, instruction.request.priority(&ExchangeSchema))
                .await
                .ok_or(busy.with_retry_after(Nanos::SECOND))?
            {
                Err(InstructionRefusal::NeedsSecondOperator(_)) => return Ok(None),
                verdict => verdict.map_err(|why| instruction_rejected(&why))?,
            }
            let Some(receipt) = attached.value::<Receipt>() else {
                return Ok(Some(self.outcome(Stage::Accepted, instruction)));
            };
            match self.results.0.wait_for(receipt).await.ok_or_else(unknown)? {
                Err((RejectReason::DuplicateClOrdId, _)) if attached.value::<MovementId>().is_some() => {
                    Ok(Some(self.outcome(Stage::Repeated, instruction)))
                }
                Err((reason, problem)) => Err(super::holds::name_blocking_holds(
                    problem.with_reason(reason),
                    reason,
                    command,
                    &self.app.state(),
                )),
                Ok(outcome) => Ok(Some(outcome)),
            }
        };
        tokio::time::timeout(TIMEOUT, decided).await.map_err(|_| unknown())?
    }
}

fn unknown() -> Problem {
    let detail =
        "the result is not known in time: look for it in the audit trail before you repeat the request";
    Problem::new(StatusCode::GATEWAY_TIMEOUT, Code::OutcomeUnknown, detail)
}

pub(super) fn instruction_rejected(why: &InstructionRefusal) -> Problem {
    Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, format!("{why}; nothing was changed"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::event::RulesActivated;

    #[test]
    fn a_request_is_answered_although_events_follow_its_receipt() {
        let body = RulesActivated { rules: wire::Rules(7), reserved: [0; 4] };
        let mut sink = exchange::EventSink::with_capacity(2);
        sink.announce(&body);
        let receipt = Receipt { id: 5, act: OperatorAction::default() };
        sink.add_to_last(&receipt);
        sink.announce(&body);
        let events: Vec<_> =
            sink.iter().map(|bytes| Event::read_verified(bytes).expect("an event")).collect();
        let results = Results::default();
        results.record(&events, &ExchangeState::new(&market::Limits::default()));
        assert!(matches!(results.0.get(receipt), Some(Ok(_))));
    }
}

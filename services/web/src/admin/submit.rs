//! From a command to its result: it is signed, the supervisors accept it, and its receipt comes back in its last event.

use super::Admin;
use super::operator::Operator;
use crate::api::{Code, Problem};
use crate::state::ExchangeState;
use axum::http::StatusCode;
use cluster::instruction::MAX_VALIDITY;
use cluster::{AdminCommand, Instruction, InstructionRefusal, OperatorRequest, SignedInstruction};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use utoipa::ToSchema;
use watch::actions::{describe_command, describe_event};
use wire::batch::MovementId;
use wire::customers::Receipt;
use wire::event::RejectReason;
use wire::terms::OperatorAction;
use wire::{Event, EventData, Nanos};

/// No longer than its request waits, so that it is not executed after the answer that its result is unknown.
const VALID_FOR: Nanos = Nanos(10 * Nanos::SECOND.0);
/// After this time an instruction that was not accepted has expired.
const TIMEOUT: Duration = Duration::from_secs(11);
/// Clocks differ.
const CLOCK_MARGIN: Nanos = Nanos(60 * Nanos::SECOND.0);

/// How far an instruction has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Stage {
    /// It is executed and committed.
    #[default]
    Done,
    /// It was executed before under this id, and not again.
    Repeated,
    /// It waits for a second operator.
    NeedsApproval,
    /// The supervisors have accepted an instruction of the console. The audit trail shows its result.
    Accepted,
}

/// What has become of a request.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Outcome {
    /// How far it has come.
    pub(super) status: Stage,
    /// What was done or is to be done, in words.
    pub(super) summary: String,
    /// The number of the command in the log.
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
    /// The id under which a second operator approves it.
    #[serde(skip_serializing_if = "Option::is_none")]
    approval: Option<String>,
}

type Waiter = oneshot::Sender<Result<Outcome, RejectReason>>;

/// The requests that wait for the events of their commands, by the id of the receipt.
#[derive(Debug, Default)]
pub(crate) struct Results(Mutex<BTreeMap<u64, Waiter>>);

impl Results {
    fn waiters(&self) -> MutexGuard<'_, BTreeMap<u64, Waiter>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the events of a command, which the state has applied.
    pub(crate) fn record(&self, events: &[Event<'_>], state: &ExchangeState) -> Option<()> {
        let last = events.last()?;
        let waiter = self.waiters().remove(&{ last.attachments().value::<Receipt>()?.id })?;
        if let Ok(EventData::AdministrationRefused(body)) = last.data() {
            return waiter.send(Err(body.reason)).ok();
        }
        let summary =
            summarize(events.iter().filter_map(|event| describe_event(event, state)).map(|(text, _)| text));
        let mut outcome = Outcome { summary, seq: Some(last.header().cause_seq.0), ..Outcome::default() };
        for data in events.iter().filter_map(|event| event.data().ok()) {
            match data {
                EventData::ParticipantDefined(body) => outcome.participant = Some(body.participant.0),
                EventData::SessionAssigned(body) if body.session.is_key() => {
                    outcome.key = Some({ body.session }.to_string());
                }
                _ => {}
            }
        }
        waiter.send(Ok(outcome)).ok()
    }
}

/// What the events of one command say, in one line. A change of all instruments has very many.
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
    /// Signs a command, and sends it unless it needs a second operator. `refusals` explains why the exchange may reject it.
    pub(super) async fn execute(
        &self,
        operator: &Operator,
        (command, act): (AdminCommand, OperatorAction),
        refusals: &[(RejectReason, &str)],
    ) -> Result<Outcome, Problem> {
        let id = rand::random();
        let request = OperatorRequest::Command(command.with_value(&Receipt { id, act }));
        let needs_two = !operator.suffices_for(self, &request)?;
        let (cluster, now) = (self.cluster_to_sign_for().await?, self.app.clock.now());
        let until = now.saturating_add(if needs_two { MAX_VALIDITY.since(CLOCK_MARGIN) } else { VALID_FOR });
        let instruction = Instruction { cluster, id, until, by: act.by, why: act.why, request };
        let mut signed = SignedInstruction::new(&instruction).map_err(|error| {
            Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, error.to_string())
        })?;
        operator.sign(&mut signed);
        if needs_two {
            self.await_approval(&instruction, signed)
        } else {
            self.send(&instruction, signed, refusals).await
        }
    }

    /// A signature is to be valid for this cluster alone, and not for a rehearsal with the same name and operators.
    async fn cluster_to_sign_for(&self) -> Result<u64, Problem> {
        if !self.has_operators() {
            return Ok(self.app.configuration.cluster_id());
        }
        tokio::time::timeout(TIMEOUT, self.control.instance()).await.ok().flatten().ok_or_else(|| {
            let detail = "this web node has not heard a leading supervisor yet; nothing was changed";
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::NotCurrent, detail).later(Nanos::SECOND)
        })
    }

    fn await_approval(
        &self,
        instruction: &Instruction,
        signed: SignedInstruction,
    ) -> Result<Outcome, Problem> {
        self.approvals.add(self.app.clock.now(), instruction, signed)?;
        let (summary, approval) = (self.describe(instruction), Some(format!("{:016x}", instruction.id)));
        Ok(Outcome { status: Stage::NeedsApproval, summary, approval, ..Outcome::default() })
    }

    /// What an instruction would do. It follows from the signed bytes, so that an operator approves what it reads.
    pub(super) fn describe(&self, instruction: &Instruction) -> String {
        let OperatorRequest::Command(order) = &instruction.request else {
            return format!("{:?}", instruction.request);
        };
        let Ok(command) = order.any_command() else {
            return "a command that this release does not know".to_owned();
        };
        let attached = order.parts().1;
        describe_command(&command, attached, &*self.app.state())
            .unwrap_or_else(|| format!("{command:?}, {attached:?}"))
    }

    /// Sends a signed instruction, and waits for its result.
    pub(super) async fn send(
        &self,
        instruction: &Instruction,
        signed: SignedInstruction,
        refusals: &[(RejectReason, &str)],
    ) -> Result<Outcome, Problem> {
        let command =
            if let OperatorRequest::Command(command) = &instruction.request { Some(command) } else { None };
        let attached = command.map(|command| command.parts().1).unwrap_or_default();
        let receipt = attached.value::<Receipt>().map(|receipt| receipt.id);
        let (waiter, result) = oneshot::channel();
        if let Some(id) = receipt {
            let mut waiters = self.results.waiters();
            waiters.retain(|_, waiter| !waiter.is_closed());
            waiters.insert(id, waiter);
        }
        let decided = async {
            let busy = Problem::new(
                StatusCode::TOO_MANY_REQUESTS,
                Code::ExchangeBusy,
                "too many instructions are waiting",
            );
            match self
                .control
                .submit(instruction.id, signed.clone(), instruction.request.priority())
                .await
                .ok_or(busy.later(Nanos::SECOND))?
            {
                // They have found the signature valid.
                Err(InstructionRefusal::NeedsSecondOperator(_)) => {
                    return self.await_approval(instruction, signed);
                }
                verdict => verdict.map_err(|why| refused(&why))?,
            }
            let plain =
                |status| Outcome { status, summary: self.describe(instruction), ..Outcome::default() };
            if receipt.is_none() {
                return Ok(plain(Stage::Accepted));
            }
            match result.await.map_err(|_| unknown())? {
                Err(RejectReason::DuplicateClOrdId) if attached.value::<MovementId>().is_some() => {
                    Ok(plain(Stage::Repeated))
                }
                result => result.map_err(|reason| rejected(reason, refusals)),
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

pub(super) fn refused(why: &InstructionRefusal) -> Problem {
    Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, format!("{why}; nothing was changed"))
}

fn rejected(reason: RejectReason, refusals: &[(RejectReason, &str)]) -> Problem {
    let own = refusals.iter().find(|(known, _)| *known == reason).map(|(_, text)| *text);
    let text = own.or(match reason {
        RejectReason::AlreadyDefined => Some("the name is taken"),
        RejectReason::InsufficientFunds => Some("there is not so much money available"),
        RejectReason::InsufficientShares => Some("there are not so many shares available"),
        RejectReason::IdReused => Some("another deposit or withdrawal has this id"),
        RejectReason::BookFull => Some("a limit of the exchange is reached: raise it"),
        RejectReason::OutOfRange => Some("a value is out of range"),
        RejectReason::UnknownTrade => Some("the trade is busted already, or too old"),
        RejectReason::PhaseNotReachable => Some("no instrument can go from its phase into this one"),
        RejectReason::AccountInUse => Some("the account has money, shares, orders or holds"),
        _ => None,
    });
    let detail = format!(
        "the exchange rejects it: {}; nothing was changed",
        text.map_or_else(|| format!("{reason:?}"), str::to_owned)
    );
    let status = if reason == RejectReason::AlreadyDefined {
        StatusCode::CONFLICT
    } else {
        StatusCode::UNPROCESSABLE_ENTITY
    };
    Problem::new(status, Code::Rejected, detail)
}

//! Handles instructions (operators' signed requests) that await a second operator's approval, and
//! instructions that were signed outside this web node.
//!
//! Pending instructions are stored in the log if they can be, and otherwise in this node's memory. Each
//! can be downloaded as a file for `lockstep approve`.

use super::Admin;
use super::actions::{respond, text};
use super::effects::{Effects, settled_symbols};
use super::operator::Operator;
use super::submit::Stage;
use crate::api::fields::Fields;
use crate::api::{Code, Problem, json};
use crate::json::millis;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cluster::{
    AdminCommand, Instruction, OperatorRequest, OperatorSignature, Priority, SignedInstruction, control,
};
use exchange_schema::ExchangeAdminCommand;
use exchange_schema::ExchangeSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use utoipa::ToSchema;
use wire::command::WithdrawProposal;
use wire::operators::OperatorAction;
use wire::{Nanos, OperatorName, ReasonText};

const MAX_WAITING: usize = 1_000;

type Waiting = BTreeMap<u64, (Instruction, SignedInstruction)>;

/// The instructions that await a second operator's approval but cannot be stored in the log, because they have
/// no [proposal](SignedInstruction::proposal). They exist only in this node's memory.
#[derive(Debug, Default)]
pub(super) struct Approvals(Mutex<Waiting>);

impl Approvals {
    /// Locks the pending instructions and drops the expired ones.
    fn at(&self, now: Nanos) -> MutexGuard<'_, Waiting> {
        let mut waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.retain(|_, (instruction, _)| instruction.until >= now);
        waiting
    }

    pub(super) fn add(
        &self,
        now: Nanos,
        instruction: &Instruction,
        signed: SignedInstruction,
    ) -> Result<(), Problem> {
        let mut waiting = self.at(now);
        if waiting.len() >= MAX_WAITING && instruction.request.priority(&ExchangeSchema) != Priority::Urgent {
            let detail = format!(
                "{MAX_WAITING} instructions wait for a second operator: approve or discard some first"
            );
            return Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, Code::ExchangeBusy, detail));
        }
        waiting.entry(instruction.id).or_insert((instruction.clone(), signed));
        Ok(())
    }

    pub(super) fn remove(&self, now: Nanos, id: u64) -> bool {
        self.at(now).remove(&id).is_some()
    }
}

impl Admin {
    /// The waiting instructions with these ids.
    pub(super) fn waiting(&self, ids: RangeInclusive<u64>) -> Vec<(Instruction, SignedInstruction)> {
        let (now, state) = (self.app.clock.now(), self.app.state());
        let proposed =
            state.directory.rules_7.proposals.range(ids.clone()).filter(|(_, (until, _))| *until >= now);
        let in_log = proposed.filter_map(|(_, (_, bytes))| decode(&bytes.0));
        in_log.chain(self.approvals.at(now).range(ids).map(|(_, waiting)| waiting.clone())).collect()
    }

    /// The proposed instruction with this id, if it was approved recently and its result is still known.
    fn approved(&self, id: u64) -> Option<(Instruction, SignedInstruction)> {
        let (instruction, signed) = decode(&self.results.0.proposed(id)?)?;
        let OperatorRequest::Command(command) = &instruction.request else { return None };
        let has_result = self.results.0.get(command.attachments().value()?).is_some();
        (has_result && instruction.id == id).then_some((instruction, signed))
    }
}

fn decode(bytes: &[u8]) -> Option<(Instruction, SignedInstruction)> {
    let signed: SignedInstruction = control::decode(bytes).ok()?;
    Some((signed.instruction().ok()?, signed))
}

/// An instruction that waits for a second operator.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Approval {
    /// The approval's id.
    id: String,
    /// The operator who proposed the instruction.
    operator: String,
    /// The reason that the operator gave.
    reason: String,
    /// A description of what the instruction would do.
    summary: String,
    /// The symbols of the contracts that it would settle.
    settles: Vec<String>,
    /// Whether the calling operator has the permission to approve or discard it.
    permitted: bool,
    /// When the instruction expires, in Unix milliseconds.
    expire_time: u64,
    /// The file for `lockstep approve`, in Base64.
    instruction: String,
}

/// The instructions that wait for a second operator.
#[derive(Serialize, ToSchema)]
pub(super) struct ApprovalList {
    /// The pending instructions, earliest expiry first.
    approvals: Vec<Approval>,
}

const fn command_of(instruction: &Instruction) -> Option<&AdminCommand> {
    if let OperatorRequest::Command(command) = &instruction.request { Some(command) } else { None }
}

impl Approval {
    fn of(admin: &Admin, caller: &Operator, instruction: &Instruction, signed: &SignedInstruction) -> Self {
        let settles = command_of(instruction)
            .map_or_else(Vec::new, |command| settled_symbols(&admin.app.state(), command));
        Self {
            id: format!("{:016x}", instruction.id),
            operator: instruction.by.to_string(),
            reason: instruction.why.to_string(),
            summary: admin.describe(instruction),
            settles,
            permitted: caller.suffices_for(admin, &instruction.request).is_ok(),
            expire_time: millis(instruction.until),
            instruction: BASE64_STANDARD.encode(control::encode(signed).unwrap_or_default()),
        }
    }
}

pub(super) async fn list(State(admin): State<Arc<Admin>>, operator: Operator) -> Response {
    let mut approvals: Vec<_> = admin
        .waiting(0..=u64::MAX)
        .iter()
        .map(|(instruction, signed)| Approval::of(&admin, &operator, instruction, signed))
        .collect();
    approvals.sort_by_key(|approval| approval.expire_time);
    json(&ApprovalList { approvals })
}

fn not_waiting() -> Problem {
    Problem::not_found(Code::NotFound, "no such instruction waits for a second operator")
}

pub(super) async fn effects(
    State(admin): State<Arc<Admin>>,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let found = u64::from_str_radix(&id, 16).ok().and_then(|id| admin.waiting(id..=id).pop());
    let (instruction, _) = found.ok_or_else(not_waiting)?;
    Ok(json(&Effects::of(&admin.app.state(), command_of(&instruction))))
}

/// Finds an instruction with `look_up`, and checks that this operator has the permission for it.
fn find(
    admin: &Admin,
    operator: &Operator,
    id: &str,
    look_up: impl FnOnce(u64) -> Option<(Instruction, SignedInstruction)>,
) -> Result<(Instruction, SignedInstruction), Problem> {
    let found = u64::from_str_radix(id, 16).ok().and_then(look_up).ok_or_else(not_waiting)?;
    operator.suffices_for(admin, &found.0.request).map(|_| found)
}

pub(super) async fn approve(
    State(admin): State<Arc<Admin>>,
    operator: Operator,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    // Also accept an instruction that is already approved, so that a retried approval gets the same response
    // as the first. Resending it is safe, because the supervisors execute each instruction only once.
    let (instruction, signed) =
        find(&admin, &operator, &id, |id| admin.waiting(id..=id).pop().or_else(|| admin.approved(id)))?;
    if instruction.by == operator.name {
        return Err(Problem::new(
            StatusCode::FORBIDDEN,
            Code::NotPermitted,
            "you have given this instruction: another operator must approve it",
        ));
    }
    admin.sign_and_send(&operator, &instruction, signed).await.map(|outcome| respond(&outcome))
}

pub(super) async fn discard(
    State(admin): State<Arc<Admin>>,
    operator: Operator,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let found = find(&admin, &operator, &id, |id| admin.waiting(id..=id).pop())?;
    if let (Instruction { id, request: OperatorRequest::Command(command), .. }, _) = &found
        && !admin.approvals.remove(admin.app.clock.now(), *id)
    {
        let why = ReasonText::new(b"discarded").expect("it is short");
        let attribution = OperatorAction { by: operator.name, why };
        let withdrawal = AdminCommand::of(&WithdrawProposal {
            id: *id,
            proposed: cluster::schema::Schema::proposed_kind(&exchange_schema::ExchangeSchema, command),
            act: attribution,
        });
        let outcome = admin.execute(&operator, withdrawal, attribution).await?;
        if outcome.status != Stage::Done {
            return Ok(respond(&outcome));
        }
    }
    Ok(json(&Approval::of(&admin, &operator, &found.0, &found.1)))
}

/// An instruction that was signed elsewhere.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Signed {
    /// The file that the console writes with `--hand-over`, or the `instruction` of an answer, in Base64.
    instruction: String,
    /// A further signature, for an answer with `needsSignature`.
    signature: Option<Signature>,
}

/// An operator's signature.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Signature {
    /// The operator's name.
    operator: String,
    /// The Ed25519 signature of `bytes`, in Base64.
    value: String,
}

/// Forwards an instruction that was signed elsewhere. Its signatures authenticate it, so no bearer token is
/// required.
pub(super) async fn forward(State(admin): State<Arc<Admin>>, body: Bytes) -> Result<Response, Problem> {
    if !admin.has_operators() {
        return Err(Problem::new(
            StatusCode::FORBIDDEN,
            Code::NotPermitted,
            "this cluster lists no operators whose signatures it could check",
        ));
    }
    let Signed { instruction, signature } = Fields::of_body(&body)?.into_struct()?;
    let bytes = BASE64_STANDARD.decode(instruction.split_whitespace().collect::<String>()).ok();
    let (instruction, mut signed) = bytes.and_then(|bytes| decode(&bytes)).ok_or_else(|| {
        Problem::field(
            "instruction",
            "instruction must be a file that was written by `--hand-over`, in Base64. Give a file with several parts to `lockstep approve`",
        )
    })?;
    if let Some(Signature { operator, value }) = signature {
        let signature =
            BASE64_STANDARD.decode(value).map_err(|_| Problem::field("value", "value must be Base64"))?;
        signed
            .signatures
            .push(OperatorSignature { by: text("operator", &operator, OperatorName::new)?, signature });
    }
    // Forward only ordinary commands. A rules activation must go through the console, which first checks that
    // all nodes support the version.
    let is_ordinary_command = matches!(&instruction.request, OperatorRequest::Command(command) if command.kind != exchange_messages::CommandKind::RulesVersion as u8);
    if !is_ordinary_command {
        return Err(Problem::rule(
            "instruction",
            Code::Rejected,
            "give this instruction to `lockstep approve`, which checks the nodes first",
        ));
    }
    let id = instruction.id;
    if signed.signatures.len() == 1
        && admin.results.0.proposed(id).is_some()
        && admin.waiting(id..=id).is_empty()
    {
        let detail = "this instruction was proposed before, and has been approved or discarded, or has expired: see the audit trail";
        return Err(Problem::rule("instruction", Code::Rejected, detail));
    }
    admin.send(&instruction, signed).await.map(|outcome| respond(&outcome))
}

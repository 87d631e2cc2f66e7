//! Instructions that wait for a second operator, and instructions that were signed elsewhere.
//!
//! Those that wait are in this node's memory. Each can be fetched as a file for `lockstep approve`, or be sent to another node.

use super::Admin;
use super::actions::respond;
use super::operator::Operator;
use crate::api::fields::Fields;
use crate::api::{Code, Problem, json};
use crate::json::millis;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cluster::{Instruction, OperatorRequest, Priority, SignedInstruction, control};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use utoipa::ToSchema;
use wire::Nanos;

const MAX_WAITING: usize = 1_000;

type Waiting = BTreeMap<u64, (Instruction, SignedInstruction)>;

#[derive(Debug, Default)]
pub(super) struct Approvals(Mutex<Waiting>);

impl Approvals {
    /// Those that have not expired.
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
        if waiting.len() >= MAX_WAITING && instruction.request.priority() != Priority::Urgent {
            let detail = format!(
                "{MAX_WAITING} instructions wait for a second operator: approve or discard some first"
            );
            return Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, Code::ExchangeBusy, detail));
        }
        waiting.entry(instruction.id).or_insert((instruction.clone(), signed));
        Ok(())
    }

    pub(super) fn count(&self, now: Nanos) -> usize {
        self.at(now).len()
    }
}

/// An instruction that waits for a second operator.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Approval {
    /// Its id.
    id: String,
    /// The operator who has given it.
    operator: String,
    /// Its reason.
    reason: String,
    /// What it would do.
    summary: String,
    /// When it expires.
    expire_time: u64,
    /// The file for `lockstep approve`, in Base64.
    instruction: String,
}

/// The instructions that wait at this node.
#[derive(Serialize, ToSchema)]
pub(super) struct ApprovalList {
    /// Those that expire first come first.
    approvals: Vec<Approval>,
}

impl Approval {
    fn of(admin: &Admin, (instruction, signed): &(Instruction, SignedInstruction)) -> Self {
        Self {
            id: format!("{:016x}", instruction.id),
            operator: instruction.by.to_string(),
            reason: instruction.why.to_string(),
            summary: admin.describe(instruction),
            expire_time: millis(instruction.until),
            instruction: BASE64_STANDARD.encode(control::encode(signed).unwrap_or_default()),
        }
    }
}

pub(super) async fn list(State(admin): State<Arc<Admin>>, _: Operator) -> Response {
    let mut approvals: Vec<_> = admin
        .approvals
        .at(admin.app.clock.now())
        .values()
        .map(|waiting| Approval::of(&admin, waiting))
        .collect();
    approvals.sort_by_key(|approval| approval.expire_time);
    json(&ApprovalList { approvals })
}

/// The instruction, if this operator may give it.
fn find(admin: &Admin, operator: &Operator, id: &str) -> Result<(Instruction, SignedInstruction), Problem> {
    let found = u64::from_str_radix(id, 16)
        .ok()
        .and_then(|id| admin.approvals.at(admin.app.clock.now()).get(&id).cloned());
    let found =
        found.ok_or_else(|| Problem::not_found(Code::NotFound, "no such instruction waits at this node"))?;
    operator.suffices_for(admin, &found.0.request).map(|_| found)
}

pub(super) async fn approve(
    State(admin): State<Arc<Admin>>,
    operator: Operator,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let (instruction, mut signed) = find(&admin, &operator, &id)?;
    if instruction.by == operator.name {
        return Err(Problem::new(
            StatusCode::FORBIDDEN,
            Code::NotPermitted,
            "you have given this instruction: another operator must approve it",
        ));
    }
    operator.sign(&mut signed);
    let outcome = admin.send(&instruction, signed, &[]).await;
    // Supervisors follow it once, so one whose result is unknown can be approved again.
    if !matches!(&outcome, Err(problem) if matches!(problem.code, Code::OutcomeUnknown | Code::ExchangeBusy))
    {
        admin.approvals.at(admin.app.clock.now()).remove(&instruction.id);
    }
    outcome.map(|outcome| respond(&outcome))
}

pub(super) async fn discard(
    State(admin): State<Arc<Admin>>,
    operator: Operator,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let found = find(&admin, &operator, &id)?;
    admin.approvals.at(admin.app.clock.now()).remove(&found.0.id);
    Ok(json(&Approval::of(&admin, &found)))
}

/// An instruction that was signed elsewhere.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Signed {
    /// The file that the console writes with `--hand-over`, in Base64.
    instruction: String,
}

/// The signatures are all the authentication that it needs.
pub(super) async fn forward(State(admin): State<Arc<Admin>>, body: Bytes) -> Result<Response, Problem> {
    if !admin.has_operators() {
        return Err(Problem::new(
            StatusCode::FORBIDDEN,
            Code::NotPermitted,
            "this cluster lists no operators whose signatures it could check",
        ));
    }
    let Signed { instruction } = Fields::of_body(&body)?.into_struct()?;
    let bytes = BASE64_STANDARD.decode(instruction.split_whitespace().collect::<String>()).ok();
    let signed: Option<SignedInstruction> = bytes.and_then(|bytes| control::decode(&bytes).ok());
    let (instruction, signed) =
        signed.and_then(|signed| Some((signed.instruction().ok()?, signed))).ok_or_else(|| {
            Problem::field(
                "instruction",
                "instruction must be a file that was written by `--hand-over`, in Base64",
            )
        })?;
    // The console checks that all nodes know the rules before it activates them.
    let is_plain = matches!(&instruction.request, OperatorRequest::Command(command) if command.kind != wire::CommandKind::RulesVersion as u8);
    if !is_plain || !admin.app.state().has_rules_6() {
        return Err(Problem::rule(
            "instruction",
            Code::Rejected,
            "give this instruction to `lockstep approve`, which checks the nodes first",
        ));
    }
    admin.send(&instruction, signed, &[]).await.map(|outcome| respond(&outcome))
}

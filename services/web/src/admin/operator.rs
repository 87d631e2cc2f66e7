//! The operator of a request. Its bearer token is its key, a challenge that it has signed, or its name where the configuration lists no
//! operators. A key is used for this request, and not kept.

use super::Admin;
use crate::api::{Code, Problem, guard, json};
use axum::extract::{FromRequestParts, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cluster::{
    InstructionRefusal, OperatorPermission, OperatorRequest, OperatorSignature, SignedInstruction, Signer,
};
use exchange_schema::ExchangeSchema;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use wire::{Nanos, OperatorName};
use zeroize::Zeroizing;

#[derive(Debug)]
pub(super) struct Operator {
    pub(super) name: OperatorName,
    pub(super) may: Vec<OperatorPermission>,
    signing: Signing,
}

/// How an operator's instructions get its signature.
#[derive(Debug)]
enum Signing {
    /// They need none.
    NotNeeded,
    /// It has sent its key.
    Here(Ed25519KeyPair),
    /// It signs them itself.
    Elsewhere,
}

/// How long a signed challenge lets an operator read and prepare instructions.
const SIGN_IN_VALIDITY: Nanos = Nanos(12 * 3_600 * Nanos::SECOND.0);
/// It keeps the signature of a challenge apart from that of an instruction.
const SIGN_IN_PREFIX: &str = "lockstep sign-in\0";

/// What an operator signs so as not to send its key.
#[derive(Serialize, ToSchema)]
pub(super) struct SignIn {
    /// Sign "lockstep sign-in", a zero byte and this. For 12 hours the bearer token is then this, a dot, and the signature in Base64.
    /// Absent if the cluster lists no operators.
    challenge: Option<String>,
}

pub(super) async fn sign_in(State(admin): State<Arc<Admin>>) -> Response {
    // The cluster's health must be visible also while no supervisor has ever led.
    let cluster = admin.control.known_instance().unwrap_or(admin.app.configuration.cluster_id());
    json(&SignIn {
        challenge: admin.has_operators().then(|| format!("{cluster}.{}", admin.app.clock.now().0)),
    })
}

/// The bytes that a token says were signed, and the signature, if its challenge is of this cluster and recent.
fn signed_challenge(admin: &Admin, token: &str) -> Option<(String, Vec<u8>)> {
    let (challenge, signature) = token.rsplit_once('.')?;
    let (cluster, at) = challenge.split_once('.')?;
    let (cluster, at) = (Some(cluster.parse().ok()?), at.parse::<u64>().ok()?);
    let is_own =
        [admin.control.known_instance(), Some(admin.app.configuration.cluster_id())].contains(&cluster);
    let is_recent = at.abs_diff(admin.app.clock.now().0) <= SIGN_IN_VALIDITY.0;
    Some((format!("{SIGN_IN_PREFIX}{challenge}"), BASE64_STANDARD.decode(signature).ok()?))
        .filter(|_| is_own && is_recent)
}

impl Operator {
    /// Whether it can give a request by itself, as the supervisors will decide.
    ///
    /// # Errors
    /// It may not give the request at all.
    pub(super) fn suffices_for(&self, admin: &Admin, request: &OperatorRequest) -> Result<bool, Problem> {
        let alone = [Signer { name: self.name, key: &[], may: &self.may }];
        match request
            .requirement(&ExchangeSchema)
            .and_then(|needed| needed.check(&admin.operators.current().two, &alone))
        {
            Ok(()) => Ok(true),
            Err(InstructionRefusal::NeedsSecondOperator(_)) => Ok(false),
            Err(why) => Err(super::submit::refused(&why)),
        }
    }

    /// Adds its signature. False if only the operator itself can.
    pub(super) fn sign(&self, signed: &mut SignedInstruction) -> bool {
        if let Signing::Here(key) = &self.signing {
            let signature = key.sign(&signed.signed_bytes()).as_ref().to_vec();
            signed.signatures.push(OperatorSignature { by: self.name, signature });
        }
        !matches!(self.signing, Signing::Elsewhere)
    }
}

fn key_of(token: &str) -> Option<Ed25519KeyPair> {
    let bytes = (0..token.len()).step_by(2).map(|at| u8::from_str_radix(token.get(at..at + 2)?, 16).ok());
    Ed25519KeyPair::from_pkcs8(&Zeroizing::new(bytes.collect::<Option<Vec<u8>>>()?)).ok()
}

impl FromRequestParts<Arc<Admin>> for Operator {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, Problem> {
        let token = guard::token(&parts.headers).unwrap_or_default();
        let entries = &admin.operators.current().entries;
        let (found, detail) = if !entries.is_empty() {
            let found = key_of(token).and_then(|key| {
                let entry = entries.iter().find(|entry| entry.key == key.public_key().as_ref())?;
                Some(Self { name: entry.name, may: entry.may.clone(), signing: Signing::Here(key) })
            });
            let found = found.or_else(|| {
                let (bytes, signature) = signed_challenge(admin, token)?;
                let has_signed =
                    |key| UnparsedPublicKey::new(&ED25519, key).verify(bytes.as_bytes(), &signature).is_ok();
                let entry = entries.iter().find(|entry| has_signed(entry.key))?;
                Some(Self { name: entry.name, may: entry.may.clone(), signing: Signing::Elsewhere })
            });
            (found, "send Authorization: Bearer KEY, with the last line of the key file of an [[operator]]")
        } else {
            let may = OperatorPermission::ALL.to_vec();
            let found = OperatorName::new(token.as_bytes()).ok().map(|name| Self {
                name,
                may,
                signing: Signing::NotNeeded,
            });
            (
                found,
                "this cluster lists no operators: send Authorization: Bearer NAME, with your name of up to 16 characters",
            )
        };
        found.ok_or_else(|| {
            Problem::new(StatusCode::UNAUTHORIZED, Code::Unauthorized, detail).of("Authorization")
        })
    }
}

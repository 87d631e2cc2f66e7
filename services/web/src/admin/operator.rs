//! Authenticates the operator behind an admin request. The bearer token is the operator's private key, a
//! signed challenge, or just a name if the configuration lists no operators. A private key is used for that
//! one request and never stored.

use super::Admin;
use super::sessions::{SIGN_IN_VALIDITY, Session};
use crate::api::query::{LenientQuery, query};
use crate::api::{Code, Problem, guard, json};
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cluster::{
    InstructionRefusal, OperatorPermission, OperatorRequest, OperatorSignature, SignedInstruction, Signer,
};
use exchange_schema::ExchangeSchema;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use secrets::SIGN_IN_PREFIX;
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use wire::{Nanos, OperatorName};
use zeroize::Zeroizing;

#[derive(Clone, Debug)]
pub(super) struct Operator {
    pub(super) name: OperatorName,
    pub(super) may: Vec<OperatorPermission>,
    signing: Signing,
}

/// How an operator's instructions are signed.
#[derive(Clone, Debug)]
enum Signing {
    /// The cluster lists no operators, so instructions need no signature.
    NotNeeded,
    /// The operator sent the private key, so this node signs.
    Here(Arc<Ed25519KeyPair>),
    /// The operator signs each instruction on the client side. The sign-in can be ended if it is a session.
    Elsewhere(Option<Session>),
}

/// A challenge that lets an operator sign in without sending the private key.
#[derive(Serialize, ToSchema)]
pub(super) struct SignIn {
    /// Sign the concatenation of "lockstep sign-in", a zero byte and this challenge. The bearer token, valid
    /// for 12 hours, is the challenge, a dot and the Base64 signature. Absent if the cluster lists no
    /// operators.
    challenge: Option<String>,
}

/// The session has ended.
#[derive(Serialize, ToSchema)]
pub(super) struct SignOut {
    /// The operator whose session it was.
    operator: String,
}

query! {
    SignInQuery {
        /// `true` for a token that `signOut` can end. It is valid only at this web node, and until the node restarts
        session: Option<bool>,
    }
}

pub(super) async fn sign_in(
    State(admin): State<Arc<Admin>>,
    LenientQuery(query): LenientQuery<SignInQuery>,
) -> Result<Response, Problem> {
    let is_session = query.session == Some(true);
    // The challenge names the cluster by the instance id that the leading supervisor reports. If none has
    // reported yet, use the configured cluster id, so that operators can still sign in and see the cluster's
    // health.
    let cluster = admin.control.known_instance().unwrap_or(admin.app.configuration.cluster_id());
    let issuer = if is_session { format!(".{}", admin.sessions.issuer) } else { String::new() };
    let challenge = admin.has_operators().then(|| format!("{cluster}.{}{issuer}", admin.app.clock.now().0));
    Ok(json(&SignIn { challenge }))
}

pub(super) async fn sign_out(
    State(admin): State<Arc<Admin>>,
    operator: Operator,
) -> Result<Response, Problem> {
    let Signing::Elsewhere(Some(session)) = operator.signing else {
        let detail = "this token is not that of a session, and stays valid: sign in with session=true for one that can be ended";
        return Err(Problem::rule("Authorization", Code::Rejected, detail));
    };
    admin.sessions.end(admin.app.clock.now(), session);
    Ok(json(&SignOut { operator: operator.name.to_string() }))
}

/// The parts of a token that is a signed challenge.
struct SignedChallenge {
    message: String,
    signature: Vec<u8>,
    issued: Nanos,
    /// The process that has issued it, if it is a session's.
    issuer: Option<u64>,
}

/// Splits a token into its parts, without verifying the signature. Returns `None` unless the challenge is recent
/// and for this cluster.
fn signed_challenge(admin: &Admin, token: &str) -> Option<SignedChallenge> {
    let (challenge, signature) = token.rsplit_once('.')?;
    let numbers = challenge.split('.').map(|part| part.parse().ok()).collect::<Option<Vec<u64>>>()?;
    let (cluster, at, issuer) = match numbers[..] {
        [cluster, at] => (cluster, at, None),
        [cluster, at, issuer] => (cluster, at, Some(issuer)),
        _ => return None,
    };
    let is_own =
        [admin.control.known_instance(), Some(admin.app.configuration.cluster_id())].contains(&Some(cluster));
    let is_recent = at.abs_diff(admin.app.clock.now().0) <= SIGN_IN_VALIDITY.0;
    let (message, signature) =
        (format!("{SIGN_IN_PREFIX}{challenge}"), BASE64_STANDARD.decode(signature).ok()?);
    (is_own && is_recent).then_some(SignedChallenge { message, signature, issued: Nanos(at), issuer })
}

impl Operator {
    /// Whether this operator can authorize the request without a second operator. This predicts the
    /// supervisors' decision.
    ///
    /// # Errors
    /// The operator lacks the permission for the request.
    pub(super) fn suffices_for(&self, admin: &Admin, request: &OperatorRequest) -> Result<bool, Problem> {
        let alone = [Signer { name: self.name, key: &[], may: &self.may }];
        match request
            .requirement(&ExchangeSchema)
            .and_then(|needed| needed.check(&admin.operators.current().two, &alone))
        {
            Ok(()) => Ok(true),
            Err(InstructionRefusal::NeedsSecondOperator(_)) => Ok(false),
            Err(why) => Err(super::submit::instruction_rejected(&why)),
        }
    }

    /// Adds the operator's signature, if one is needed. Returns false if the operator must sign on the client
    /// side.
    pub(super) fn sign(&self, signed: &mut SignedInstruction) -> bool {
        if let Signing::Here(key) = &self.signing {
            let signature = key.sign(&signed.signed_bytes()).as_ref().to_vec();
            signed.signatures.push(OperatorSignature { by: self.name, signature });
        }
        !matches!(self.signing, Signing::Elsewhere(_))
    }
}

fn key_of(token: &str) -> Option<Ed25519KeyPair> {
    Ed25519KeyPair::from_pkcs8(&Zeroizing::new(hex::decode(token).ok()?)).ok()
}

impl FromRequestParts<Arc<Admin>> for Operator {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, Problem> {
        // The router has already authenticated the operator, unless the endpoint is public.
        parts.extensions.remove::<Self>().map_or_else(|| Self::authenticate(admin, &parts.headers), Ok)
    }
}

impl Operator {
    /// Finds the operator whose bearer token is in `headers`.
    pub(super) fn authenticate(admin: &Admin, headers: &HeaderMap) -> Result<Self, Problem> {
        let token = guard::token(headers).unwrap_or_default();
        let operators = admin.operators.current();
        let entries = &operators.entries;
        let (found, detail) = if !operators.is_open() {
            let found = key_of(token).and_then(|key| {
                let entry = entries.iter().find(|entry| entry.key == key.public_key().as_ref())?;
                Some(Self { name: entry.name, may: entry.may.clone(), signing: Signing::Here(Arc::new(key)) })
            });
            let found = found.or_else(|| {
                let SignedChallenge { message, signature, issued, issuer } = signed_challenge(admin, token)?;
                let has_signed = |key| {
                    UnparsedPublicKey::new(&ED25519, key).verify(message.as_bytes(), &signature).is_ok()
                };
                let entry = entries.iter().find(|entry| has_signed(entry.key))?;
                let session = Session { issued, operator: entry.name };
                let signing = Signing::Elsewhere(issuer.map(|_| session));
                let is_open = issuer.is_none_or(|issuer| admin.sessions.is_open(issuer, session));
                is_open.then(|| Self { name: entry.name, may: entry.may.clone(), signing })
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

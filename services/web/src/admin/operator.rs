//! The operator of a request. Its bearer token is the key that `lockstep operator` has made, or its name where the configuration lists no
//! operators. The key is used for this request, and not kept.

use super::Admin;
use crate::api::{Code, Problem, guard};
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use cluster::{
    InstructionRefusal, OperatorPermission, OperatorRequest, OperatorSignature, SignedInstruction, Signer,
};
use ring::signature::{Ed25519KeyPair, KeyPair};
use std::sync::Arc;
use wire::OperatorName;
use zeroize::Zeroizing;

#[derive(Debug)]
pub(super) struct Operator {
    pub(super) name: OperatorName,
    pub(super) may: Vec<OperatorPermission>,
    key: Option<Ed25519KeyPair>,
}

impl Operator {
    /// Whether it can give a request by itself, as the supervisors will decide.
    ///
    /// # Errors
    /// It may not give the request at all.
    pub(super) fn suffices_for(&self, admin: &Admin, request: &OperatorRequest) -> Result<bool, Problem> {
        let alone = [Signer { name: self.name, key: &[], may: &self.may }];
        match request.requirement().and_then(|needed| needed.check(&admin.operators.current().two, &alone)) {
            Ok(()) => Ok(true),
            Err(InstructionRefusal::NeedsSecondOperator(_)) => Ok(false),
            Err(why) => Err(super::submit::refused(&why)),
        }
    }

    /// Adds its signature.
    pub(super) fn sign(&self, signed: &mut SignedInstruction) {
        if let Some(key) = &self.key {
            let signature = key.sign(&signed.signed_bytes()).as_ref().to_vec();
            signed.signatures.push(OperatorSignature { by: self.name, signature });
        }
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
                Some(Self { name: entry.name, may: entry.may.clone(), key: Some(key) })
            });
            (found, "send Authorization: Bearer KEY, with the last line of the key file of an [[operator]]")
        } else {
            let may = OperatorPermission::ALL.to_vec();
            let found = OperatorName::new(token.as_bytes()).ok().map(|name| Self { name, may, key: None });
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

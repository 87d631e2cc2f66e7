//! The operator of a request. Its bearer token is the key that `lockstep operator` has made, or its name where the configuration lists no
//! operators. The key is used for this request, and not kept.

use super::Admin;
use crate::api::{Code, Problem, guard};
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use cluster::{OperatorPermission, OperatorSignature, SignedInstruction};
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
        use OperatorPermission::{Market, Members, Money, Nodes, Recovery};
        let token = guard::token(&parts.headers).unwrap_or_default().trim();
        let (found, detail) = if admin.has_operators() {
            let entries = &admin.app.configuration.operators.entries;
            let found = key_of(token).and_then(|key| {
                let entry = entries.iter().find(|entry| entry.key == key.public_key().as_ref())?;
                Some(Self { name: entry.name, may: entry.may.clone(), key: Some(key) })
            });
            (found, "send Authorization: Bearer KEY, with the last line of the key file of an [[operator]]")
        } else {
            let may = vec![Market, Money, Members, Nodes, Recovery];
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

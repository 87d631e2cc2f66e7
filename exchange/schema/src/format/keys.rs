//! Formats the commands and attachments for API keys and for sessions that act on behalf of others.

use super::{Utc, shared};
use exchange_messages::command::{CreateKey, RevokeKey, TrustSession};
use exchange_messages::keys::{ActsFor, Agent, ApiKey, LogonToken, Scopes, TokenHash, Trusted};
use std::fmt;
use wire::{Attachments, Nanos};

pub(super) fn create(f: &mut fmt::Formatter<'_>, body: &CreateKey) -> fmt::Result {
    let CreateKey { participant, scopes, expires, token, act, .. } = *body;
    write!(f, "create API key of participant {participant}: ")?;
    terms(f, token, scopes, expires)?;
    write!(f, "{}", shared::operator(act))
}

pub(super) fn revoke(f: &mut fmt::Formatter<'_>, &RevokeKey { key, act, .. }: &RevokeKey) -> fmt::Result {
    write!(f, "revoke API key {key}{}", shared::operator(act))
}

pub(super) fn trust(f: &mut fmt::Formatter<'_>, body: &TrustSession) -> fmt::Result {
    let TrustSession { session, token, act, .. } = *body;
    write!(f, "session {session} ")?;
    trusted(f, token)?;
    write!(f, "{}", shared::operator(act))
}

pub(super) fn terms(
    f: &mut fmt::Formatter<'_>,
    token: TokenHash,
    scopes: Scopes,
    expires: Nanos,
) -> fmt::Result {
    write!(f, "token hash {token}, may {scopes}")?;
    if expires == Nanos(0) { Ok(()) } else { write!(f, ", expires {}", Utc(expires)) }
}

fn trusted(f: &mut fmt::Formatter<'_>, token: TokenHash) -> fmt::Result {
    match token {
        TokenHash::NONE => f.write_str("acts for no API key"),
        token => write!(f, "acts for all API keys, with the token hash {token}"),
    }
}

/// Writes the attachments about API keys and tokens, each preceded by a semicolon.
pub(super) fn attachments(f: &mut fmt::Formatter<'_>, attached: Attachments<'_>) -> fmt::Result {
    if let Some(Agent(agent)) = attached.value() {
        write!(f, "; sent by session {agent}")?;
    }
    if let Some(ActsFor { key, is_over_quota }) = attached.value() {
        write!(f, "; for API key {key}{}", if is_over_quota == 0 { "" } else { ", over its quota" })?;
    }
    if let Some(ApiKey { token, expires, scopes, is_revoked }) = attached.value() {
        write!(f, "; {}API key: ", if is_revoked == 0 { "" } else { "revoked " })?;
        terms(f, token, scopes, expires)?;
    }
    if let Some(Trusted(token)) = attached.value() {
        f.write_str("; ")?;
        trusted(f, token)?;
    }
    match attached.value() {
        Some(LogonToken(TokenHash::NONE)) => f.write_str("; logs on without a token"),
        Some(LogonToken(token)) => write!(f, "; logs on with the token hash {token}"),
        None => Ok(()),
    }
}

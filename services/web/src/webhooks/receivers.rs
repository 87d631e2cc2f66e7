//! Parses the receivers file named by `webhooks` in `[web]`. Errors name the receiver, but never show its
//! secrets or its URL.

use anyhow::{anyhow, ensure};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::ParticipantId;
use http_common::webhooks::{Signer, check_url};
use node::Configuration;
use serde::Deserialize;
use std::collections::BTreeMap;
use wire::Outbound;

/// Each receiver needs a connection, which counts against the node's spare descriptors.
const MAX_RECEIVERS: usize = 500;
const MAX_NAME_LEN: usize = 64;

/// A URL that gets the postings of a participant.
#[derive(Debug)]
pub(super) struct Receiver {
    /// The receiver's name, used in log messages and in its cursor's file name.
    pub(super) name: String,
    pub(super) participant: ParticipantId,
    pub(super) url: String,
    pub(super) signer: Signer,
    /// The position after which delivery starts if there is no saved cursor.
    pub(super) after: Outbound,
    /// Whether the receiver also gets the deposits and trades of configured (numbered) accounts.
    pub(super) has_all: bool,
    /// Whether the receiver also gets the changes of accounts other than of their money.
    pub(super) has_accounts: bool,
    /// Whether a request carries all messages that are due, up to a page of them.
    pub(super) takes_batches: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    participant: u32,
    url: String,
    secrets: Vec<String>,
    #[serde(default)]
    after: u64,
    #[serde(default)]
    loopback: bool,
    include: Option<Include>,
    #[serde(default)]
    accounts: bool,
    #[serde(default)]
    batches: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Include {
    All,
    Transfers,
}

pub(super) fn parse(text: &str, configuration: &Configuration) -> anyhow::Result<Vec<Receiver>> {
    // Replace the TOML parser's error message, which quotes the input and could leak a secret.
    let entries: BTreeMap<String, Entry> = toml::from_str(text).map_err(|error| {
        let line = text.bytes().take(error.span().map_or(0, |span| span.start)).filter(|byte| *byte == b'\n').count() + 1;
        anyhow!(
            "line {line}: a webhook is a table [NAME] with participant = NUMBER, url = \"URL\", secrets = [\"SECRET\"], and optionally \
             after = POSITION, include = \"transfers\", accounts = true, batches = true and loopback = true"
        )
    })?;
    ensure!(
        entries.len() <= MAX_RECEIVERS,
        "there are {} webhooks, and at most {MAX_RECEIVERS} are allowed",
        entries.len()
    );
    let receiver = |(name, entry): (String, Entry)| {
        let has_safe_characters =
            name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'));
        ensure!(
            has_safe_characters && (1..=MAX_NAME_LEN).contains(&name.len()),
            "webhook {name:?}: a name has 1 to {MAX_NAME_LEN} letters, digits, hyphens and underscores"
        );
        let participant = ParticipantId(entry.participant);
        ensure!(
            configuration.venue().participants.iter().any(|known| known.id == participant),
            "webhook {name:?}: no [[participant]] has the id {participant}"
        );
        check_url(&entry.url, entry.loopback).map_err(|reason| anyhow!("webhook {name:?}: url {reason}"))?;
        let signer = Signer::new(&entry.secrets).map_err(|reason| anyhow!("webhook {name:?} {reason}"))?;
        Ok(Receiver {
            name,
            participant,
            url: entry.url,
            signer,
            after: Outbound(entry.after),
            has_all: !matches!(entry.include, Some(Include::Transfers)),
            has_accounts: entry.accounts,
            takes_batches: entry.batches,
        })
    };
    entries.into_iter().map(receiver).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    const VALID: &str = "[books]\nparticipant = 1\nurl = \"http://127.0.0.1:9000/hunter2\"\nloopback = true\n\
                         secrets = [\"whsec_hunter2r8GKYqrTwjUPD8ILPZIo2LaLa\"]\n";

    #[test]
    fn an_invalid_webhook_is_rejected_by_name_and_without_its_secrets() {
        let configuration = Configuration::load(
            &Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/examples/one-machine.toml"),
        )
        .unwrap();
        assert_eq!(parse(VALID, &configuration).unwrap()[0].participant, ParticipantId(1));
        for (valid, invalid, expected) in [
            ("[books]", "[\"../books\"]", "a name has 1 to 64"),
            ("participant = 1", "participant = 999", "\"books\": no [[participant]] has the id 999"),
            ("loopback = true", "", "\"books\": url is on this host: set loopback = true"),
            ("whsec_", "", "\"books\" needs one or two secrets"),
            ("secrets", "secret", "line 5: a webhook is a table"),
            ("[\"whsec_", "[whsec_", "line 5: a webhook is a table"),
        ] {
            let error = parse(&VALID.replace(valid, invalid), &configuration).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("hunter2"), "{expected:?} is not in {error}");
        }
    }
}

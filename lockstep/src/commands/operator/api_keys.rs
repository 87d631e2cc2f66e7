//! `lockstep create-key`, `revoke-key` and `trust`, which manage the API keys stored in the log and the web
//! node sessions that may act on their behalf.

use super::commands::{ToCommands, session};
use anyhow::{Context, ensure};
use cluster::AdminCommand;
use exchange_control::commands;
use exchange_messages::ParticipantId;
use exchange_messages::keys::{KeyId, Scopes, TokenHash};
use node::Configuration;
use std::io::Write;
use wire::operators::OperatorAction;
use wire::{Nanos, SessionId};

/// The arguments of `lockstep create-key`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct CreateKeyArgs {
    /// The number of the participant that owns it.
    participant: u32,
    /// The key's permissions, separated by commas: read, trade, transfer (between own accounts), withdraw
    /// (also to others), manage (status and limits of accounts), keys (create and revoke keys).
    #[arg(long, value_name = "SCOPES", value_parser = scopes)]
    may: Scopes,
    /// When it expires: a date, such as 2030-01-31 (0:00 UTC), or a time, such as 2030-01-31T18:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = time)]
    expires: Option<Nanos>,
}

fn scopes(text: &str) -> Result<Scopes, String> {
    let mut all = Scopes(0);
    for word in text.split(',').map(str::trim) {
        let found = Scopes::NAMED.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(word));
        all = all.with(found.ok_or_else(|| format!("{word:?} is none of {}", Scopes::ALL))?.1);
    }
    // `withdraw` has no effect without `transfer`, so add that implicitly.
    Ok(if all.includes(Scopes::WITHDRAW) { all.with(Scopes::TRANSFER) } else { all })
}

fn time(text: &str) -> Result<Nanos, &'static str> {
    let at = text.parse::<jiff::Timestamp>().or_else(|_| format!("{text}T00:00:00Z").parse());
    let nanos = at.ok().and_then(|at| u64::try_from(at.as_nanosecond()).ok()).filter(|nanos| *nanos > 0);
    nanos
        .map(Nanos)
        .ok_or("give a date such as 2030-01-31, or a time with its zone such as 2030-01-31T18:00:00Z")
}

impl ToCommands for CreateKeyArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        let token = format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>());
        writeln!(
            launcher::stdout(),
            "token: {token}\nIt is stored nowhere, and works as soon as the key is created."
        )?;
        Ok(vec![commands::create_key(
            ParticipantId(self.participant),
            self.may,
            self.expires.unwrap_or_default(),
            TokenHash::of_token(token.as_bytes()),
            act,
        )])
    }
}

/// The arguments of `lockstep revoke-key`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct RevokeKeyArgs {
    /// The number of the key, as `create-key` has shown it.
    number: u32,
    /// Revoke all keys of its participant. Use this for a leaked key that was in use before rules version 11, since
    /// the keys that it made then are not known.
    #[arg(long)]
    all: bool,
}

impl ToCommands for RevokeKeyArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        let key = SessionId(self.number);
        ensure!(
            key.is_key(),
            "the numbers of API keys begin at {}. Remove a key in a web node's file from that file",
            SessionId::FIRST_KEY
        );
        Ok(vec![commands::revoke_key(key, self.all, act)])
    }
}

/// The arguments of `lockstep trust`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct TrustArgs {
    /// The session, by its CompID.
    #[arg(value_name = "COMPID")]
    comp_id: String,
    /// The hash of the key's token, which the web node logs at startup. Not needed if the node's key file is
    /// readable.
    #[arg(long, value_name = "HASH", value_parser = token_hash, conflicts_with = "end")]
    token_hash: Option<TokenHash>,
    /// The session is no longer trusted.
    #[arg(long)]
    end: bool,
}

fn token_hash(text: &str) -> Result<TokenHash, &'static str> {
    hex::FromHex::from_hex(text.trim()).map(TokenHash).map_err(|_| "a hash has 64 hexadecimal digits")
}

impl ToCommands for TrustArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let session = session(configuration, &self.comp_id)?;
        let in_file = || {
            let mut own = configuration.nodes.iter().filter_map(launcher::ApiKey::own_of_node);
            own.find(|own| own.comp_id.trim() == self.comp_id)
                .map(|own| TokenHash::of_token(own.token.trim().as_bytes()))
        };
        let token = if self.end { Some(TokenHash::NONE) } else { self.token_hash.or_else(in_file) };
        let token = token.with_context(|| {
            format!(
                "no key file that can be read here has {} with `trusted = true`: give --token-hash, which the web node logs at its start",
                self.comp_id
            )
        })?;
        Ok(vec![commands::trust_session(session, token, act)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scopes_and_times_are_read_as_people_write_them() {
        assert_eq!(
            scopes("Read, withdraw").map(|all| all.to_string()),
            Ok("read,transfer,withdraw".to_owned())
        );
        assert!(scopes("read,sell").is_err_and(|text| text.contains("\"sell\" is none of read,trade")));
        assert_eq!(time("1970-01-02"), Ok(Nanos(86_400 * Nanos::SECOND.0)));
        assert_eq!(time("1970-01-01T02:00:01+02:00"), Ok(Nanos::SECOND));
        assert!(
            ["1970-01-01", "2030-01-31T18:00:00", "tomorrow"].into_iter().all(|text| time(text).is_err())
        );
    }
}

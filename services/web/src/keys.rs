//! The web node's key file, which has two kinds of entries. An ordinary entry is a client's API key, with a
//! gateway session of its own. The entry marked `trusted` is the node's own session, over which it sends the
//! requests of all API keys that are stored in the replicated log instead of in this file.
//!
//! ```toml
//! [desk-1]                 # the key's name in this node's log
//! comp_id = "CLIENT1"      # its session; used by no other key and no other client
//! token = "5c1e…"          # what the owner sends: 32 characters or more, as from `openssl rand -hex 32`
//! password = "…"           # the session's, if gateways require one (fix.credentials)
//! manage_accounts = true   # it may freeze, reopen and close wallet accounts, and set their limits
//!
//! [node]
//! comp_id = "WEB1"
//! token = "91b0…"          # what the session logs on with; no client can use it
//! trusted = true
//! ```
//!
//! Errors name the key but never show its secrets.

use anyhow::Context;
use fix::{Secret, Version};
use node::Configuration;
use node::configuration::SessionEntry;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;
use wire::keys::{Scopes, TokenHash};

/// The allowed token lengths. The minimum is long enough to resist guessing.
const TOKENS: std::ops::RangeInclusive<usize> = 32..=256;

/// An API key.
#[derive(Clone, Debug)]
pub(crate) struct ApiKey {
    /// The name of the key's table in the key file.
    pub(crate) name: String,
    /// The FIX session that it belongs to.
    pub(crate) session: SessionEntry,
    pub(crate) password: Option<Secret>,
    pub(crate) token: Secret,
    pub(crate) scopes: Scopes,
}

/// All API keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct ApiKeys {
    /// Clients' keys, indexed by token hash so that lookup timing reveals nothing about the tokens.
    keys: BTreeMap<TokenHash, ApiKey>,
    /// The node's own session, which acts on behalf of the API keys stored in the log.
    pub(crate) trusted: Option<ApiKey>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    comp_id: String,
    token: String,
    password: Option<String>,
    #[serde(default)]
    manage_accounts: bool,
    #[serde(default)]
    trusted: bool,
}

impl ApiKeys {
    /// Reads the file.
    ///
    /// # Errors
    /// The file cannot be read, is readable by others, or is not valid.
    pub(crate) fn read(path: &Path, configuration: &Configuration) -> anyhow::Result<Self> {
        let text = secrets::read(path)?;
        Self::parse(&text, configuration).with_context(|| format!("{}", path.display()))
    }

    /// Parses and validates the text.
    ///
    /// # Errors
    /// The text is not valid.
    pub(crate) fn parse(text: &str, configuration: &Configuration) -> anyhow::Result<Self> {
        // Replace the TOML parser's error message, which quotes the input and could leak a secret.
        let entries: BTreeMap<String, Entry> = toml::from_str(text).map_err(|error| {
            let line = text[..error.span().map_or(0, |span| span.start).min(text.len())].matches('\n').count() + 1;
            anyhow::anyhow!("line {line}: a key is a table [NAME] with comp_id, token and, if required, password, all of them strings, and optionally manage_accounts or trusted, true or false")
        })?;
        let mut keys = Self::default();
        for (name, entry) in entries {
            // Pasted text often has blanks around it.
            let (comp_id, token) = (entry.comp_id.trim(), entry.token.trim());
            let session = configuration.sessions.iter().find(|session| session.comp_id == comp_id);
            let session =
                session.with_context(|| format!("key \"{name}\": no [[session]] has its comp_id"))?;
            anyhow::ensure!(
                session.version == Version::Fix44,
                "key \"{name}\": its session uses FIX 4.2; describe one with FIX 4.4"
            );
            let fits = TOKENS.contains(&token.len()) && token.bytes().all(|b| b.is_ascii_graphic());
            anyhow::ensure!(fits, "key \"{name}\": a token has 32 to 256 ASCII characters and no spaces");
            let taken = keys.all().find(|key| key.session.id == session.id).map(|key| key.name.clone());
            if let Some(other) = taken {
                anyhow::bail!("keys \"{other}\" and \"{name}\" have the same session: each needs its own");
            }
            let key = ApiKey {
                name: name.clone(),
                session: session.clone(),
                password: entry.password.map(Secret::from),
                token: token.to_owned().into(),
                scopes: if entry.manage_accounts {
                    Scopes::ALL
                } else {
                    Scopes(Scopes::ALL.0 & !Scopes::MANAGE.0)
                },
            };
            let is_own_token = keys.trusted.as_ref().is_some_and(|own| own.hash() == key.hash());
            let is_new = !is_own_token && keys.find(key.hash()).is_none();
            anyhow::ensure!(is_new, "key \"{name}\": another key has the same token");
            if !entry.trusted {
                keys.keys.insert(key.hash(), key);
            } else if let Some(other) = keys.trusted.replace(key) {
                anyhow::bail!(
                    "keys \"{}\" and \"{name}\" are both trusted: a node has one session of its own",
                    other.name
                );
            }
        }
        Ok(keys)
    }

    /// The client's key with this token.
    #[must_use]
    pub(crate) fn find(&self, token: TokenHash) -> Option<&ApiKey> {
        self.keys.get(&token)
    }

    /// All entries of the key file: the clients' API keys, then the node's own trusted session.
    pub(crate) fn all(&self) -> impl Iterator<Item = &ApiKey> {
        self.keys.values().chain(&self.trusted)
    }
}

impl ApiKey {
    pub(crate) fn hash(&self) -> TokenHash {
        TokenHash::of_token(self.token.expose())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "0123456789abcdef0123456789abcdef";

    fn hash(token: &str) -> TokenHash {
        TokenHash::of_token(token.as_bytes())
    }

    fn parse(text: &str) -> Result<ApiKeys, String> {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/examples/one-machine.toml");
        let configuration = Configuration::load(&path).expect("the default cluster is a valid one");
        ApiKeys::parse(text, &configuration).map_err(|error| error.to_string())
    }

    #[test]
    fn a_key_is_found_only_by_its_token() {
        let keys =
            parse(&format!("[desk]\ncomp_id = \"CLIENT1\"\ntoken = \"{TOKEN}\"\n")).expect("as it should be");
        assert_eq!(keys.find(hash(TOKEN)).map(|key| key.session.comp_id.as_str()), Some("CLIENT1"));
        assert!(keys.find(hash(&TOKEN[1..])).is_none() && keys.find(hash("")).is_none());
    }

    #[test]
    fn the_token_of_the_trusted_session_is_no_key_of_a_client() {
        let own = format!("[node]\ncomp_id = \"CLIENT1\"\ntoken = \"{TOKEN}\"\ntrusted = true\n");
        let keys = parse(&own).expect("as it should be");
        assert!(keys.trusted.is_some() && keys.find(hash(TOKEN)).is_none());
        let both = parse(&format!("{own}[other]\ncomp_id = \"CLIENT2\"\ntoken = \"{TOKEN}\"\n"));
        assert!(both.is_err_and(|error| error.contains("same token")));
    }

    #[test]
    fn surrounding_blanks_are_ignored() {
        let keys = parse(&format!("[ desk ]\r\ncomp_id = \" CLIENT1\"\r\ntoken = \"{TOKEN} \"  \r\n\r\n"));
        assert!(keys.expect("as people save it").find(hash(TOKEN)).is_some());
    }

    #[test]
    fn an_invalid_key_is_rejected_by_name_and_without_its_secrets() {
        let key = |name: &str, comp_id: &str, token: &str| {
            format!("[{name}]\ncomp_id = \"{comp_id}\"\ntoken = \"{token}\"\n")
        };
        let cases = [
            (key("a", "NOBODY", TOKEN), "\"a\": no [[session]]"),
            (key("a", "CLIENT1", "hunter2"), "\"a\": a token has 32"),
            (
                key("a", "CLIENT1", TOKEN) + &key("b", "CLIENT1", &TOKEN.repeat(2)),
                "\"a\" and \"b\" have the same session",
            ),
            (key("a", "CLIENT1", TOKEN) + &key("b", "CLIENT2", TOKEN), "\"b\": another key"),
            ("[a]\ntoken = hunter2\n".to_owned(), "line 2: a key is a table"),
            ("[a]\ntoken = \"hunter2\"\nsecret = \"hunter2\"\n".to_owned(), "a key is a table"),
        ];
        for (text, expected) in cases {
            let error = parse(&text).expect_err(expected);
            assert!(error.contains(expected) && !error.contains("hunter2"), "{expected:?} is not in {error}");
        }
    }
}

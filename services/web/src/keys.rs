//! API keys: a file of secrets in which each key belongs to a FIX session.
//!
//! ```toml
//! [desk-1]                 # the key's name in this node's log
//! comp_id = "CLIENT1"      # its session; used by no other key and no other client
//! token = "5c1e…"          # what the owner sends: 32 characters or more, as from `openssl rand -hex 32`
//! password = "…"           # the session's, if gateways require one (fix.credentials)
//! manage_accounts = true   # it may freeze, reopen and close wallet accounts, and set their limits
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
use wire::SessionId;

/// The length of a token. Even the shortest cannot be guessed.
const TOKENS: std::ops::RangeInclusive<usize> = 32..=256;

/// An API key.
#[derive(Clone, Debug)]
pub(crate) struct ApiKey {
    /// Its name.
    pub(crate) name: String,
    /// The FIX session that it belongs to.
    pub(crate) session: SessionEntry,
    pub(crate) password: Option<Secret>,
    /// It may change the status and limits of its owner's wallet accounts.
    manages_accounts: bool,
}

/// All API keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct ApiKeys {
    /// By the hash of the token, so that the time of a lookup reveals nothing about tokens.
    keys: BTreeMap<[u8; blake3::OUT_LEN], ApiKey>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    comp_id: String,
    token: String,
    password: Option<String>,
    #[serde(default)]
    manage_accounts: bool,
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
        // The parser's own message would show the text.
        let entries: BTreeMap<String, Entry> = toml::from_str(text).map_err(|error| {
            let line = text[..error.span().map_or(0, |span| span.start).min(text.len())].matches('\n').count() + 1;
            anyhow::anyhow!("line {line}: a key is a table [NAME] with comp_id, token and, if need be, password, all of them strings, and optionally manage_accounts, true or false")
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
                "key \"{name}\": its session speaks FIX 4.2; describe one with FIX 4.4"
            );
            let fits = TOKENS.contains(&token.len()) && token.bytes().all(|b| b.is_ascii_graphic());
            anyhow::ensure!(fits, "key \"{name}\": a token has 32 to 256 characters of ASCII and no blanks");
            let taken = keys.all().find(|key| key.session.id == session.id).map(|key| key.name.clone());
            if let Some(other) = taken {
                anyhow::bail!("keys \"{other}\" and \"{name}\" have the same session: each needs its own");
            }
            let key = ApiKey {
                name: name.clone(),
                session: session.clone(),
                password: entry.password.map(Secret::from),
                manages_accounts: entry.manage_accounts,
            };
            let before = keys.keys.insert(digest(token), key);
            anyhow::ensure!(before.is_none(), "key \"{name}\": another key has the same token");
        }
        Ok(keys)
    }

    /// The key with this token.
    #[must_use]
    pub(crate) fn find(&self, token: &str) -> Option<&ApiKey> {
        self.keys.get(&digest(token))
    }

    /// Whether the key of this session may change the status and limits of accounts.
    pub(crate) fn manages_accounts(&self, session: SessionId) -> bool {
        self.all().any(|key| key.session.id == session && key.manages_accounts)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &ApiKey> {
        self.keys.values()
    }
}

fn digest(token: &str) -> [u8; blake3::OUT_LEN] {
    blake3::hash(token.as_bytes()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "0123456789abcdef0123456789abcdef";

    fn parse(text: &str) -> Result<ApiKeys, String> {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../cluster.toml");
        let configuration = Configuration::load(&path).expect("the default cluster is a valid one");
        ApiKeys::parse(text, &configuration).map_err(|error| error.to_string())
    }

    #[test]
    fn a_key_is_found_only_by_its_token() {
        let keys =
            parse(&format!("[desk]\ncomp_id = \"CLIENT1\"\ntoken = \"{TOKEN}\"\n")).expect("as it should be");
        assert_eq!(keys.find(TOKEN).map(|key| key.session.comp_id.as_str()), Some("CLIENT1"));
        assert!(keys.find(&TOKEN[1..]).is_none() && keys.find("").is_none());
    }

    #[test]
    fn surrounding_blanks_are_ignored() {
        let keys = parse(&format!("[ desk ]\r\ncomp_id = \" CLIENT1\"\r\ntoken = \"{TOKEN} \"  \r\n\r\n"));
        assert!(keys.expect("as people save it").find(TOKEN).is_some());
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

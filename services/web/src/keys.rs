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
//! The node follows the file while it runs. An entry that is removed, or whose token or session changes, loses
//! its access until it is put back. A new entry needs a restart, because the node keeps orders and history only
//! for the keys that it has started with.
//!
//! Errors name the key but never show its secrets.

use anyhow::Context;
use exchange_config::{ExchangeConfiguration as _, SessionEntry};
use exchange_messages::keys::{Scopes, TokenHash};
use fix::{Secret, Version};
use node::process::spawn_essential;
use node::{Configuration, Shutdown};
use secrets::{CHECK_INTERVAL, WatchedFiles};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;
use tokio::sync::watch;
use wire::SessionId;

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
    /// The scopes when the file was read. [`ApiKeys::scopes_of`] has the current ones.
    scopes: Scopes,
}

/// The current scopes of the entries that the key file still has, by their sessions.
pub(crate) type Grants = BTreeMap<SessionId, Scopes>;

/// The API keys with which the node has started. Clones see the same revocations.
#[derive(Clone, Debug, Default)]
pub(crate) struct ApiKeys {
    /// Clients' keys, indexed by token hash so that lookup timing reveals nothing about the tokens.
    keys: BTreeMap<TokenHash, ApiKey>,
    /// The node's own session, which acts on behalf of the API keys stored in the log.
    pub(crate) trusted: Option<ApiKey>,
    grants: watch::Sender<Grants>,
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
    /// Reads the file, and starts the thread that follows its changes.
    ///
    /// # Errors
    /// The file cannot be read, is readable by others, or is not valid; or the thread cannot be started.
    pub(crate) fn watch(
        path: &Path,
        configuration: &Configuration,
        shutdown: &Shutdown,
    ) -> anyhow::Result<Self> {
        let mut changes = WatchedFiles::new(vec![path.to_owned()]).reload_on_sighup()?;
        let text = secrets::read(path)?;
        let keys = Self::parse(&text, configuration).with_context(|| format!("{}", path.display()))?;
        let (shared, path, configuration) = (keys.clone(), path.to_owned(), configuration.clone());
        spawn_essential("keys", shutdown, move |shutdown| {
            while !shutdown.requested() {
                std::thread::park_timeout(CHECK_INTERVAL);
                if !changes.have_changed() && changes.have_settled() {
                    shared.reload(&path, &configuration);
                }
            }
        })?;
        Ok(keys)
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
            let session = configuration.venue().sessions.iter().find(|session| session.comp_id == comp_id);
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
        keys.grants.send_replace(keys.all().map(|key| (key.session.id, key.scopes)).collect());
        Ok(keys)
    }

    /// The scopes of the entry with this session, or `None` if it is revoked.
    pub(crate) fn scopes_of(&self, session: SessionId) -> Option<Scopes> {
        self.grants.borrow().get(&session).copied()
    }

    /// Whether the node may act for the API keys that are stored in the log.
    pub(crate) fn serves_keys_of_log(&self) -> bool {
        self.trusted.as_ref().is_some_and(|own| self.scopes_of(own.session.id).is_some())
    }

    /// Notifies of revocations.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Grants> {
        self.grants.subscribe()
    }

    /// The entry that has the same token and session as `key` of the file `other`, and is of the same kind.
    fn counterpart(&self, other: &Self, key: &ApiKey) -> Option<&ApiKey> {
        let is_clients = other.find(key.hash()).is_some();
        let found = if is_clients { self.find(key.hash()) } else { self.trusted.as_ref() };
        found.filter(|found| found.hash() == key.hash() && found.session.id == key.session.id)
    }

    /// Grants what a new version of the file still has, and revokes the rest.
    fn apply(&self, file: &Self) {
        let grant = |key: &ApiKey| Some((key.session.id, file.counterpart(self, key)?.scopes));
        let before = self.grants.send_replace(self.all().filter_map(grant).collect());
        for ApiKey { name, session, .. } in self.all() {
            match (before.contains_key(&session.id), self.scopes_of(session.id).is_some()) {
                (true, false) => {
                    tracing::warn!(key = name, "the key was removed or changed: its access has ended");
                }
                (false, true) => tracing::info!(key = name, "the key is back in the file, and works again"),
                _ => {}
            }
        }
        for key in file.all() {
            if self.counterpart(file, key).is_none_or(|known| known.password != key.password) {
                tracing::warn!(
                    key = key.name,
                    "a new key, token or password is used only after a restart of this web node"
                );
            }
        }
    }

    /// Reads the file again. If it is faulty, nothing changes.
    fn reload(&self, path: &Path, configuration: &Configuration) {
        let entries = self.grants.borrow().len();
        let read = secrets::read_again(path, entries).map_err(anyhow::Error::from).and_then(|text| {
            Self::parse(&text, configuration).with_context(|| format!("{}", path.display()))
        });
        node::health::current().set_reload_failing("keys", read.is_err());
        match read {
            Ok(file) => self.apply(&file),
            Err(error) => tracing::error!("{error:#}; the keys that were read before stay in force"),
        }
    }

    /// The client's key with this token, even if it is revoked.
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
    fn a_new_version_of_the_file_revokes_and_restores_keys_but_adds_none() {
        let desk = format!("[desk]\ncomp_id = \"CLIENT1\"\ntoken = \"{TOKEN}\"\n");
        let node = format!("[node]\ncomp_id = \"CLIENT2\"\ntoken = \"{TOKEN}2\"\n");
        let whole = format!("{desk}manage_accounts = true\n{node}trusted = true\n");
        let keys = parse(&whole).expect("as it should be");
        let session = keys.find(hash(TOKEN)).expect("it is in the file").session.id;
        let after = |text: &str| {
            keys.apply(&parse(text).expect("as it should be"));
            (keys.scopes_of(session).map(|scopes| scopes.includes(Scopes::MANAGE)), keys.serves_keys_of_log())
        };
        // A file that is cut before its last line must not turn the node's own token into a client's key.
        assert_eq!(after(&format!("{desk}{node}")), (Some(false), false));
        assert!(keys.find(hash(&format!("{TOKEN}2"))).is_none());
        assert_eq!(after(&whole.replace("def\"", "dee\"")), (None, true));
        assert_eq!(after(&desk.replace("CLIENT1", "CLIENT2")), (None, false));
        assert_eq!(after(&whole.replace("[desk]", "[renamed]")), (Some(true), true));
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

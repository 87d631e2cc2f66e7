//! Staff roles and authentication.
//!
//! A session is a signed cookie. The signing key is the member's password hash. Every instance therefore
//! accepts the session, even after a restart, and changing the password or removing the member invalidates it.
//! The database stores only which sessions were ended by a logout.

use crate::time::Time;
use argon2::{ARGON2ID_IDENT, Argon2, Params, PasswordHash, PasswordHasher, PasswordVerifier};
use ring::hmac;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a member of staff stays logged in: a working day.
pub const SESSION: Duration = Duration::from_secs(10 * 3600);
/// Upper bounds on the Argon2 memory and time cost of a configured password hash.
const MAX_MEMORY_KIB: u32 = 256 << 10;
const MAX_PASSES: u32 = 16;
const LONGEST_NAME: usize = 32;

/// What a member of the staff is there for. Each role may do what the one before it may.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Reads payments, and resends what is stopped.
    Support,
    /// Refunds and abandons payments, books and closes mismatches, and exports.
    Finance,
    /// May do everything.
    Operator,
}

impl Role {
    /// The role's name in the secrets file.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Support => "support",
            Self::Finance => "finance",
            Self::Operator => "operator",
        }
    }
}

/// A staff member's entry in the secrets file.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StaffEntry {
    role: Role,
    /// The argon2id hash of the password.
    password: String,
    /// The sellers whose payments the member may see. Empty means all.
    #[serde(default)]
    sellers: Vec<String>,
}

/// A member of the staff.
#[derive(Clone, Debug)]
pub struct Member {
    /// The name, which is recorded with each action.
    pub name: String,
    /// The role.
    pub role: Role,
    /// The sellers whose payments the member may see. Empty means all.
    pub sellers: Vec<String>,
    hash: PasswordHash,
}

impl Member {
    /// Whether the member may see this seller's payments.
    #[must_use]
    pub fn sees(&self, seller: &str) -> bool {
        self.sellers.is_empty() || self.sellers.iter().any(|own| own == seller)
    }

    fn sign(&self, purpose: &str, session: &str) -> String {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.hash.to_string().as_bytes());
        hex::encode(hmac::sign(&key, format!("{purpose}\n{}\n{session}", self.name).as_bytes()))
    }

    /// Creates the signed cookie value for a session that starts at `now`.
    #[must_use]
    pub fn cookie(&self, now: Time) -> String {
        // The random part keeps a logout from ending another session that began in the same second.
        let session = format!("{}-{:016x}", now.after(SESSION).seconds(), rand::random::<u64>());
        format!("{}/{session}/{}", self.name, self.sign("session", &session))
    }

    /// The CSRF token for this member's session with the id `session`.
    #[must_use]
    pub fn form_token(&self, session: &str) -> String {
        self.sign("form", session)
    }
}

/// All members of the staff.
#[derive(Clone, Debug, Default)]
pub struct Staff(BTreeMap<String, Member>);

impl Staff {
    /// Reads the entries of the file of secrets.
    ///
    /// # Errors
    /// An entry is not valid; the message names it and shows no secret.
    pub fn new(entries: &BTreeMap<String, StaffEntry>) -> Result<Self, String> {
        let mut members = BTreeMap::new();
        for (name, entry) in entries {
            let is_name = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.' | b'@');
            if name.is_empty() || name.len() > LONGEST_NAME || !name.bytes().all(is_name) {
                return Err(format!(
                    "{name:?} in [staff]: a name has 1 to {LONGEST_NAME} letters, digits and - _ . @"
                ));
            }
            let hash = hash_of(&entry.password).ok_or_else(|| {
                format!(
                    "{name} in [staff] needs an argon2id hash: `lockstep payments credential {name}` makes the line"
                )
            })?;
            let (name, sellers) = (name.clone(), entry.sellers.clone());
            members.insert(name.clone(), Member { name, role: entry.role, sellers, hash });
        }
        Ok(Self(members))
    }

    /// Names a member who was restricted to some sellers in `earlier`, and now sees all with the same
    /// password hash.
    pub(crate) fn unrestricted_since(&self, earlier: &Self) -> Option<&str> {
        let was_restricted = |member: &Member| {
            let before = earlier.0.get(&member.name);
            before.is_some_and(|before| !before.sellers.is_empty() && before.hash == member.hash)
        };
        let found = self.0.values().find(|member| member.sellers.is_empty() && was_restricted(member));
        found.map(|member| member.name.as_str())
    }

    /// Adds the members of `newer`, and replaces those of the same name.
    pub(crate) fn update(&mut self, newer: &Self) {
        self.0.extend(newer.0.clone());
    }

    /// Verifies a password. An unknown name is checked against another member's hash, so that timing does not
    /// reveal which names exist.
    #[must_use]
    pub fn verify(&self, name: &str, password: &str) -> Option<&Member> {
        let found = self.0.get(name);
        let member = found.or_else(|| self.0.values().next())?;
        let fits = Argon2::default().verify_password(password.as_bytes(), &member.hash).is_ok();
        found.filter(|_| fits)
    }

    /// Verifies a session cookie's signature and expiry. Returns the member and the session's id.
    #[must_use]
    pub fn session<'a>(&self, cookie: &'a str, now: Time) -> Option<(&Member, &'a str)> {
        let mut parts = cookie.splitn(3, '/');
        let (name, session, tag) = (parts.next()?, parts.next()?, parts.next()?);
        let (member, until) = (self.0.get(name)?, session.split_once('-')?.0.parse::<i64>().ok()?);
        (is_equal(&member.sign("session", session), tag) && until > now.seconds())
            .then_some((member, session))
    }
}

/// Compares two secrets in constant time, apart from their lengths.
#[must_use]
pub fn is_equal(left: &str, right: &str) -> bool {
    left.len() == right.len() && left.bytes().zip(right.bytes()).fold(0, |all, (a, b)| all | (a ^ b)) == 0
}

fn hash_of(text: &str) -> Option<PasswordHash> {
    let hash = PasswordHash::new(text.trim()).ok()?;
    let params = Params::try_from(&hash).ok()?;
    let is_checkable = params.m_cost() <= MAX_MEMORY_KIB && params.t_cost() <= MAX_PASSES;
    let is_whole = hash.algorithm == ARGON2ID_IDENT && hash.salt.is_some() && hash.hash.is_some();
    (is_checkable && is_whole).then_some(hash)
}

/// Makes a random password of 128 bits.
#[must_use]
pub fn random_password() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// Hashes a password and formats the member's entry for the secrets file.
///
/// # Errors
/// The name or the password's length is invalid, or hashing failed.
pub fn line(name: &str, role: Role, password: &str) -> Result<String, String> {
    if !(12..=128).contains(&password.len()) {
        return Err("a password has 12 to 128 bytes".to_owned());
    }
    let hash = Argon2::default().hash_password(password.as_bytes()).map_err(|error| error.to_string())?;
    let line = format!("{name:?} = {{ role = \"{}\", password = \"{hash}\" }}\n", role.name());
    let entries: BTreeMap<String, StaffEntry> = toml::from_str(&line).map_err(|error| error.to_string())?;
    Staff::new(&entries).map(|_| line)
}

/// Rate-limits login attempts with a leaky bucket per name and per host: a burst of failures is allowed, and
/// then one attempt per interval.
#[derive(Debug, Default)]
pub struct LoginThrottle(BTreeMap<String, (Time, u32)>);

impl LoginThrottle {
    /// The number of failures allowed before throttling starts.
    const BURST: u32 = 10;
    /// One failure expires per interval.
    const INTERVAL: Duration = Duration::from_secs(10);
    /// The maximum number of names and hosts tracked.
    const MOST: usize = 10_000;

    /// How long to wait before the next attempt, or `None` if it is allowed now.
    #[must_use]
    pub fn wait(&self, key: &str, now: Time) -> Option<Duration> {
        let (_, failures) = self.current(key, now)?;
        (failures >= Self::BURST).then_some(Self::INTERVAL)
    }

    /// The start of the current interval and the number of unexpired failures for `key`, if any remain.
    fn current(&self, key: &str, now: Time) -> Option<(Time, u32)> {
        let (since, failures) = *self.0.get(key)?;
        let forgiven =
            u32::try_from(now.since(since).as_secs() / Self::INTERVAL.as_secs()).unwrap_or(u32::MAX);
        (failures > forgiven).then(|| (since.after(Self::INTERVAL * forgiven), failures - forgiven))
    }

    /// Counts an attempt as a failure before its password is checked, so that concurrent attempts cannot
    /// bypass the limit.
    pub fn attempt(&mut self, key: &str, now: Time) {
        let (since, failures) = self.current(key, now).unwrap_or((now, 0));
        self.0.insert(key.to_owned(), (since, failures + 1));
        if self.0.len() > Self::MOST {
            let old: Vec<String> =
                self.0.keys().filter(|key| self.current(key, now).is_none()).cloned().collect();
            for key in old {
                self.0.remove(&key);
            }
            if self.0.len() > Self::MOST {
                self.0.pop_first();
            }
        }
    }

    /// Uncounts one attempt, because it succeeded.
    pub fn undo(&mut self, key: &str) {
        if let Some((_, failures)) = self.0.get_mut(key) {
            *failures = failures.saturating_sub(1);
        }
    }

    /// Clears a member's failures after a successful login.
    pub fn succeeded(&mut self, key: &str) {
        self.0.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Time = Time(1_798_104_600_000);

    fn staff(lines: &str) -> Result<Staff, String> {
        Staff::new(&toml::from_str(lines).map_err(|error| error.to_string())?)
    }

    #[test]
    fn a_session_belongs_to_its_member_until_it_ends_or_the_password_changes() {
        let anna = line("anna", Role::Finance, "a long password").expect("a line");
        let bert = line("bert@shop", Role::Support, "another password").expect("a line");
        let both = staff(&format!("{anna}{bert}")).expect("two members");
        assert!(both.verify("anna", "another password").is_none());
        assert!(both.verify("carl", "a long password").is_none());
        let member = both.verify("anna", "a long password").expect("the right password");
        assert_eq!((&*member.name, member.role), ("anna", Role::Finance));
        let cookie = member.cookie(NOW);
        let found = both.session(&cookie, NOW).map(|(member, _)| member.name.clone());
        assert_eq!(found.as_deref(), Some("anna"));
        assert!(both.session(&cookie, NOW.after(SESSION)).is_none());
        let later = cookie.replacen("/1", "/2", 1);
        for wrong in [
            "",
            "anna",
            "anna/1/2",
            &cookie.replace("anna", "bert@shop"),
            &later,
            &cookie[..cookie.len() - 1],
        ] {
            assert!(both.session(wrong, NOW).is_none(), "{wrong}");
        }
        let anna = line("anna", Role::Finance, "a long password").expect("a line");
        assert!(staff(&anna).expect("one member").session(&cookie, NOW).is_none());
    }

    #[test]
    fn entries_that_cannot_be_used_are_refused_without_showing_them() {
        for (text, word) in [
            ("anna = { role = \"support\", password = \"hunter2hunter2\" }", "payments credential anna"),
            ("\"a b\" = { role = \"support\", password = \"\" }", "letters"),
        ] {
            let error = staff(text).expect_err(text);
            assert!(error.contains(word) && !error.contains("hunter2"), "{error}");
        }
        assert!(line("anna", Role::Support, "short").is_err());
    }

    #[test]
    fn failures_are_forgiven_one_after_the_other() {
        let mut throttle = LoginThrottle::default();
        for _ in 0..LoginThrottle::BURST {
            assert_eq!(throttle.wait("anna", NOW), None);
            throttle.attempt("anna", NOW);
        }
        assert!(throttle.wait("anna", NOW).is_some() && throttle.wait("bert", NOW).is_none());
        let later = NOW.after(LoginThrottle::INTERVAL);
        assert_eq!(throttle.wait("anna", later), None);
        throttle.attempt("anna", later);
        assert!(throttle.wait("anna", later).is_some());
        throttle.succeeded("anna");
        assert_eq!(throttle.wait("anna", later), None);
    }
}

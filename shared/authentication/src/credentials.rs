//! The credentials file: which CompID may log on with which password. It is accepted or rejected as a whole.
//!
//! ```toml
//! CLIENT1 = "$argon2id$v=19$m=19456,t=2,p=1$…"    # as `lockstep credential CLIENT1` prints it
//! ```
//!
//! An error names the line and the reason, never the text of the line: it may be a password.

use crate::{LogonCredentials, PasswordVerdict, Secret};
use argon2::{
    ARGON2ID_IDENT, Algorithm, Argon2, Params, PasswordHash, PasswordHasher, PasswordVerifier, Version,
};
use secrets::read_credentials;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::Hasher;
use std::path::Path;
use zeroize::Zeroizing;

pub use secrets::CredentialsError;

/// Upper bounds on the Argon2 memory and passes. Slow checks run one at a time, so an expensive hash delays
/// other logons.
const MAX_MEMORY_KIB: u32 = 256 << 10;
const MAX_PASSES: u32 = 16;
/// A check is quick if its memory times its passes is at most this.
const MAX_QUICK_KIB: u32 = 1 << 10;
/// Allowed lengths of a password, in bytes.
const PASSWORD_LENGTHS: std::ops::RangeInclusive<usize> = 8..=128;

/// The password hash of every CompID that may log on.
#[derive(Clone)]
pub struct CredentialStore {
    /// Sorted by CompID.
    hashes: Vec<(String, PasswordHash)>,
}

impl fmt::Debug for CredentialStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "credentials of {} sessions", self.hashes.len())
    }
}

impl CredentialStore {
    /// Reads a credentials file. If `sessions` is given, every CompID in the file must be among them.
    /// Applications other than the exchange pass `None`, because they have no configured sessions and the
    /// file alone defines who may log on.
    pub fn read(path: &Path, sessions: Option<&[String]>) -> Result<Self, CredentialsError> {
        Self::parse(path, &secrets::read(path)?, sessions)
    }

    /// Reads a new version of the file from which these credentials came. Unlike the first version, it may
    /// have none, so that the last password can be revoked too.
    pub(crate) fn read_again(
        &self,
        path: &Path,
        sessions: Option<&[String]>,
    ) -> Result<Self, CredentialsError> {
        Self::parse_lines(path, &secrets::read_again(path, self.count())?, sessions)
    }

    /// Parses the contents of a credentials file, which must have a credential unless there are no `sessions`. `path` is used only in error
    /// messages.
    pub fn parse(path: &Path, text: &str, sessions: Option<&[String]>) -> Result<Self, CredentialsError> {
        let store = Self::parse_lines(path, text, sessions)?;
        // A new exchange may have no session yet.
        if store.hashes.is_empty() && sessions.is_none_or(|sessions| !sessions.is_empty()) {
            let reason = "it holds no credential: no client could log on".to_owned();
            return Err(CredentialsError::Refused { path: path.to_owned(), line: 1, reason });
        }
        Ok(store)
    }

    fn parse_lines(path: &Path, text: &str, sessions: Option<&[String]>) -> Result<Self, CredentialsError> {
        let rejected =
            |line: usize, reason| CredentialsError::Refused { path: path.to_owned(), line, reason };
        let mut hashes = Vec::new();
        for (comp_id, (line, value)) in read_credentials(path, text)? {
            if sessions.is_some_and(|sessions| !sessions.contains(&comp_id)) {
                return Err(rejected(line, format!("no [[session]] has the CompID \"{comp_id}\"")));
            }
            let hash = hash_of(&value).map_err(|reason| {
                let program = if sessions.is_some() { "lockstep " } else { "" };
                rejected(line, format!("{reason}: `{program}credential {comp_id}` makes the line"))
            })?;
            hashes.push((comp_id, hash));
        }
        Ok(Self { hashes })
    }

    /// The CompIDs that can log on.
    pub(crate) fn comp_ids(&self) -> impl Iterator<Item = &String> {
        self.hashes.iter().map(|(comp_id, _)| comp_id)
    }

    /// Number of CompIDs that can log on.
    #[must_use]
    pub fn count(&self) -> usize {
        self.hashes.len()
    }

    /// Number of CompIDs that were added or removed since `before`, or whose password hash differs.
    #[must_use]
    pub fn count_changes(&self, before: &Self) -> usize {
        let is_new = |(comp_id, hash): &&(String, PasswordHash)| {
            !before.find(comp_id.as_bytes()).is_ok_and(|at| before.hashes[at].1 == *hash)
        };
        let removed = before.hashes.iter().filter(|(comp_id, _)| !self.knows(comp_id));
        self.hashes.iter().filter(is_new).count() + removed.count()
    }

    /// Whether this CompID can log on.
    #[must_use]
    pub fn knows(&self, comp_id: &str) -> bool {
        self.find(comp_id.as_bytes()).is_ok()
    }

    fn find(&self, comp_id: &[u8]) -> Result<usize, usize> {
        self.hashes.binary_search_by(|(known, _)| known.as_bytes().cmp(comp_id))
    }

    /// The hash against which a CompID's password is checked, or `None` if there are no hashes.
    fn hash_for(&self, comp_id: &[u8]) -> Option<&PasswordHash> {
        let index = self.find(comp_id).ok().or_else(|| {
            let mut hasher = rustc_hash::FxHasher::default();
            hasher.write(comp_id);
            usize::try_from(hasher.finish().checked_rem(self.hashes.len() as u64)?).ok()
        })?;
        Some(&self.hashes[index].1)
    }

    /// Whether checking this CompID's password takes much longer than checking a random one.
    #[must_use]
    pub fn is_slow(&self, comp_id: &[u8]) -> bool {
        let Some(hash) = self.hash_for(comp_id) else { return false };
        let params = Params::try_from(hash);
        !params.is_ok_and(|params| params.m_cost() * params.t_cost() <= MAX_QUICK_KIB)
    }

    /// The number of CompIDs whose passwords are [slow](Self::is_slow) to check.
    #[must_use]
    pub fn count_slow(&self) -> usize {
        self.hashes.iter().filter(|(comp_id, _)| self.is_slow(comp_id.as_bytes())).count()
    }

    /// Checks a password, which can take tens of milliseconds. An unknown CompID is checked against the hash of
    /// another, deterministically chosen CompID, so that timing does not reveal which CompIDs exist.
    #[must_use]
    pub fn verify(&self, credentials: &LogonCredentials) -> PasswordVerdict {
        let found = self.find(&credentials.comp_id);
        let Some(hash) = self.hash_for(&credentials.comp_id) else { return PasswordVerdict::Unknown };
        let fits = Argon2::default().verify_password(credentials.password.expose(), hash).is_ok();
        let named = credentials.username.as_ref().is_none_or(|name| name.expose() == credentials.comp_id);
        match found {
            Err(_) => PasswordVerdict::Unknown,
            Ok(_) if fits && named => PasswordVerdict::Passed,
            Ok(_) => PasswordVerdict::Wrong,
        }
    }
}

/// Parses an Argon2id password hash. Rejects one whose cost parameters would make checking a password too
/// expensive.
fn hash_of(value: &Secret) -> Result<PasswordHash, &'static str> {
    const NO_HASH: &str = "this is not an argon2id hash of a password";
    let text = std::str::from_utf8(value.expose()).map_err(|_| NO_HASH)?.trim();
    let hash = PasswordHash::new(text).map_err(|_| NO_HASH)?;
    let params = Params::try_from(&hash).map_err(|_| NO_HASH)?;
    if hash.algorithm != ARGON2ID_IDENT || hash.salt.is_none() || hash.hash.is_none() {
        return Err(NO_HASH);
    }
    if params.m_cost() > MAX_MEMORY_KIB || params.t_cost() > MAX_PASSES {
        return Err("this hash is too expensive to check (m is at most 262144, t at most 16)");
    }
    Ok(hash)
}

/// What one check of a password costs, for the gateway and for an attacker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashingCost {
    /// Memory, in KiB.
    pub memory_kib: u32,
    /// Passes over the memory.
    pub passes: u32,
}

impl HashingCost {
    /// A low cost for passwords from [`random_password`], which cannot be guessed however fast the hash is.
    pub const LIGHT: Self = Self { memory_kib: 64, passes: 1 };
}

impl Default for HashingCost {
    /// The default Argon2 cost, for passwords that people choose.
    fn default() -> Self {
        Self { memory_kib: Params::DEFAULT_M_COST, passes: Params::DEFAULT_T_COST }
    }
}

/// Makes a password of 128 random bits, in hexadecimal.
#[must_use]
pub fn random_password() -> Secret {
    let bits = Zeroizing::new(rand::random::<[u8; 16]>());
    let digits = |byte: &u8| [byte >> 4, byte & 15].map(|digit| b"0123456789abcdef"[usize::from(digit)]);
    let text = Zeroizing::new(bits.iter().flat_map(digits).collect::<Vec<u8>>());
    Secret::new(&text)
}

/// Why a password cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    /// The password is too short or too long.
    #[error("a password has 8 to 128 bytes")]
    Length,
    /// A Logon cannot carry control characters.
    #[error("a password must have no control characters")]
    Control,
    /// Hashing failed.
    #[error("the password cannot be hashed: {0}")]
    Hash(argon2::password_hash::Error),
}

/// Returns the credentials file line for this CompID and password, including the newline.
pub fn line(comp_id: &str, password: &Secret, cost: HashingCost) -> Result<String, PasswordError> {
    if !PASSWORD_LENGTHS.contains(&password.expose().len()) {
        return Err(PasswordError::Length);
    }
    if password.expose().iter().any(u8::is_ascii_control) {
        return Err(PasswordError::Control);
    }
    let params = Params::new(cost.memory_kib, cost.passes, 1, None)
        .map_err(|error| PasswordError::Hash(error.into()))?;
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    let hash = argon2.hash_password(password.expose()).map_err(PasswordError::Hash)?;
    let line = BTreeMap::from([(comp_id, hash.to_string())]);
    Ok(toml::to_string(&line).expect("a table of two texts"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    const CHEAP: HashingCost = HashingCost { memory_kib: 8, passes: 1 };

    fn sessions() -> Vec<String> {
        ["CLIENT1", "CLIENT2", "\"FIRM\\A.1\""].map(str::to_owned).to_vec()
    }

    fn parse(text: &str) -> Result<CredentialStore, String> {
        CredentialStore::parse(Path::new("secrets.toml"), text, Some(&sessions()))
            .map_err(|error| error.to_string())
    }

    fn sent(comp_id: &str, username: Option<&str>, password: &str) -> LogonCredentials {
        LogonCredentials {
            comp_id: comp_id.as_bytes().to_vec(),
            username: username.map(|name| Secret::new(name.as_bytes())),
            password: Secret::new(password.as_bytes()),
        }
    }

    #[test]
    fn added_removed_and_replaced_passwords_count_as_changes_and_comments_do_not() {
        let [one, other, second] =
            [("CLIENT1", "one secret"), ("CLIENT1", "other secret"), ("CLIENT2", "one secret")]
                .map(|(comp_id, password)| line(comp_id, &Secret::new(password.as_bytes()), CHEAP).unwrap());
        let changes = |text: &str| parse(text).unwrap().count_changes(&parse(&one).unwrap());
        assert_eq!(changes(&format!("# ours\n{one}")), 0);
        assert_eq!([changes(&other), changes(&format!("{one}{second}")), changes(&second)], [1, 1, 2]);
    }

    #[test]
    fn only_the_password_of_its_own_line_lets_a_client_pass() {
        let mut text = String::from("# ours\n");
        for comp_id in sessions() {
            text += &line(&comp_id, &Secret::new(format!("{comp_id} secret").as_bytes()), CHEAP).unwrap();
        }
        let credentials = parse(&text).unwrap();
        assert_eq!(credentials.count(), 3);
        for comp_id in sessions() {
            let (own, right) = (comp_id.as_str(), format!("{comp_id} secret"));
            assert_eq!(credentials.verify(&sent(own, None, &right)), PasswordVerdict::Passed);
            assert_eq!(credentials.verify(&sent(own, Some(own), &right)), PasswordVerdict::Passed);
            assert_eq!(credentials.verify(&sent(own, Some("other"), &right)), PasswordVerdict::Wrong);
            for wrong in ["", "secret", &right[1..], &format!("{right} ")] {
                assert_eq!(credentials.verify(&sent(own, None, wrong)), PasswordVerdict::Wrong);
            }
            // An unknown CompID is checked against another CompID's hash, but must fail even if the password
            // matches that hash.
            for unknown in ["CLIENT3", "", "CLIENT1 "] {
                assert_eq!(credentials.verify(&sent(unknown, None, &right)), PasswordVerdict::Unknown);
            }
        }
    }

    #[test]
    fn blanks_comments_line_ends_and_a_byte_order_mark_do_not_matter() {
        let line = line("CLIENT1", &Secret::new(b"long enough"), CHEAP).unwrap();
        let (comp_id, hash) = line.trim().split_once(" = ").unwrap();
        let blanks = hash.replace("\"$", "\" $").replace(['\'', '"'], "\"");
        for text in [
            format!("\u{feff}{line}"),
            format!("\u{feff}# ours\r\n\r\n  {comp_id}   =   {hash}  # until May\r\n\r\n"),
            format!("\" {comp_id} \" = {hash}"),
            format!("{comp_id} = {}", blanks.trim_end_matches('"').to_owned() + "  \""),
        ] {
            let credentials = parse(&text).unwrap_or_else(|error| panic!("{text:?}: {error}"));
            assert_eq!(
                credentials.verify(&sent("CLIENT1", None, "long enough")),
                PasswordVerdict::Passed,
                "{text:?}"
            );
        }
        let twice = format!("{line}\"CLIENT1 \" = {hash}");
        assert!(parse(&twice).unwrap_err().contains("the CompID has one already"));
    }

    #[test]
    fn an_error_names_the_line_and_never_quotes_it() {
        let good = line("CLIENT1", &Secret::new(b"long enough"), CHEAP).unwrap();
        let slow = good.replace("m=8,", "m=1048576,");
        let other = good.replace("argon2id", "argon2i");
        let twice = format!("{good}{good}");
        let cases = [
            ("CLIENT2 = \"hunter2hunter2\"\n", "line 2: this is not an argon2id hash"),
            ("CLIENT2 = 87654321\n", "line 2: this is no line of the form"),
            ("CLIENT2 = hunter2\n", "line 2: this is no line of the form"),
            ("CLIENT2 hunter2\n", "line 2: this is no line of the form"),
            ("[CLIENT2]\npassword = \"hunter2\"\n", "line 2: this is no line of the form"),
            (&good.replace("CLIENT1", "CLIENT9"), "line 2: no [[session]] has the CompID \"CLIENT9\""),
            (&slow, "line 2: this hash is too expensive to check"),
            (&other, "line 2: this is not an argon2id hash"),
            (&twice, "line 3: this is no line of the form"),
            ("", "it holds no credential"),
        ];
        for (text, expected) in cases {
            let error = parse(&format!("# ours\n{text}")).unwrap_err();
            assert!(
                error.contains(expected) && error.contains("secrets.toml"),
                "{expected:?} is not in {error}"
            );
            assert!(!error.contains("hunter2") && !error.contains("8765"), "{error}");
        }
    }

    #[test]
    fn a_password_that_a_logon_cannot_carry_is_refused() {
        for (password, why) in [
            ("short", PasswordError::Length),
            (&"x".repeat(129), PasswordError::Length),
            ("soh\x01soh\x01", PasswordError::Control),
            ("two\nlines", PasswordError::Control),
        ] {
            assert_eq!(line("CLIENT1", &Secret::new(password.as_bytes()), CHEAP), Err(why));
        }
    }

    #[test]
    fn random_passwords_have_128_bits_and_differ() {
        let (one, other) = (random_password(), random_password());
        assert!(one != other && one.expose().len() == 32, "both of 128 bits");
        let credentials = parse(&line("CLIENT1", &one, HashingCost::LIGHT).unwrap()).unwrap();
        let sent = |password| LogonCredentials { comp_id: b"CLIENT1".to_vec(), username: None, password };
        assert_eq!(credentials.verify(&sent(one)), PasswordVerdict::Passed);
        assert_eq!(credentials.verify(&sent(other)), PasswordVerdict::Wrong);
    }

    #[test]
    fn a_file_that_other_users_may_read_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("secrets.toml");
        std::fs::write(&path, line("CLIENT1", &Secret::new(b"long enough"), CHEAP).unwrap()).unwrap();
        for (mode, taken) in [(0o600, true), (0o640, true), (0o644, false), (0o602, false)] {
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
            let read = CredentialStore::read(&path, Some(&sessions()));
            assert_eq!(read.is_ok(), taken, "{mode:o}: {read:?}");
        }
        assert!(CredentialStore::read(&directory.path().join("none"), Some(&sessions())).is_err());
    }
}

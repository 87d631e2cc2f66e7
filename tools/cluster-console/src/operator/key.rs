//! `lockstep operator`: generates an operator's key pair. The private key goes into a file that only its
//! owner can read, and the public key into the configuration.

use anyhow::{Context, bail, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cluster::{OperatorSignature, SignedInstruction};
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair};
use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use wire::OperatorName;
use zeroize::Zeroizing;

/// The file mode bits for the group and for other users.
const OTHER_USERS: u32 = 0o077;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct KeyArgs {
    /// The operator's name: 16 ASCII characters at most. It is recorded in the log.
    #[arg(value_name = "NAME", value_parser = super::name)]
    name: OperatorName,
    /// The file for the key. It must not exist yet.
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
}

/// Makes a key, and prints its entry for the cluster's configuration.
pub fn make(args: &KeyArgs) -> anyhow::Result<()> {
    let entry = write_new_key(args.name, &args.key)?;
    let permissions = cluster::OperatorPermission::ALL.map(|permission| permission.to_string()).join(", ");
    Ok(writeln!(launcher::stdout(), "{entry}may = [\"market\"]    # of {permissions}")?)
}

/// Writes a new key into a new file. Returns its entry for the configuration, without `may`.
pub fn write_new_key(name: OperatorName, path: &Path) -> anyhow::Result<String> {
    let random = SystemRandom::new();
    let document =
        Ed25519KeyPair::generate_pkcs8(&random).ok().context("cannot get random numbers from the system")?;
    let pair = Ed25519KeyPair::from_pkcs8(document.as_ref()).ok().context("the generated key is invalid")?;
    let text = Zeroizing::new(format!(
        "# The key of the operator \"{}\". Anyone with this file can operate the cluster under that name.\n{}\n",
        name,
        *Zeroizing::new(hex::encode(document))
    ));
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
        .with_context(|| format!("cannot write the new file {}", path.display()))?;
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).context("cannot write the key")?;
    let (name, public) = (toml::Value::from(name.to_string()), hex::encode(pair.public_key()));
    Ok(format!("[[operator]]\nname = {name}\nkey = \"{public}\"\n"))
}

/// Adds this operator's signature.
pub(super) fn sign(signed: &mut SignedInstruction, by: OperatorName, key: &Path) -> anyhow::Result<()> {
    let pair = read(key)?;
    let signature = pair.sign(&signed.signed_bytes()).as_ref().to_vec();
    signed.signatures.push(OperatorSignature { by, signature });
    Ok(())
}

/// Signs a challenge of the administration API, and returns the bearer token. The key itself stays on this host.
pub fn sign_in_token(key: &Path, challenge: &str) -> anyhow::Result<String> {
    let signature = read(key)?.sign(format!("{}{challenge}", secrets::SIGN_IN_PREFIX).as_bytes());
    Ok(format!("{challenge}.{}", BASE64_STANDARD.encode(signature)))
}

fn read(path: &Path) -> anyhow::Result<Ed25519KeyPair> {
    let shown = path.display();
    let metadata = fs::metadata(path).with_context(|| format!("cannot read the key {shown}"))?;
    ensure!(
        metadata.permissions().mode() & OTHER_USERS == 0,
        "others can read the key {shown}: `chmod 600 {shown}`, and make a new one if others may have read it"
    );
    let text =
        Zeroizing::new(fs::read_to_string(path).with_context(|| format!("cannot read the key {shown}"))?);
    let line = text.lines().find(|line| !line.starts_with('#')).unwrap_or_default();
    let Some(document) = bytes(line) else { bail!("{shown} holds no key: `lockstep operator` makes one") };
    Ed25519KeyPair::from_pkcs8(&document)
        .ok()
        .with_context(|| format!("{shown} holds no key: `lockstep operator` makes one"))
}

fn bytes(text: &str) -> Option<Zeroizing<Vec<u8>>> {
    let text = text.trim();
    // Decoding in place leaves no copy of the key in memory.
    let mut bytes = Zeroizing::new(vec![0; text.len() / 2]);
    hex::decode_to_slice(text, &mut bytes).ok()?;
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_is_verified_by_the_public_key_and_a_key_that_others_can_read_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let key = directory.path().join("anna.key");
        let name = OperatorName::new(b"anna").unwrap();
        make(&KeyArgs { name, key: key.clone() }).unwrap();
        assert!(make(&KeyArgs { name, key: key.clone() }).is_err(), "an existing key is not overwritten");
        let mut signed = SignedInstruction { bytes: vec![1, 2, 3], signatures: Vec::new() };
        sign(&mut signed, name, &key).unwrap();
        let public = read(&key).unwrap().public_key().as_ref().to_vec();
        let verifies = |message: &[u8]| {
            ring::signature::UnparsedPublicKey::new(&ring::signature::ED25519, &public)
                .verify(message, &signed.signatures[0].signature)
                .is_ok()
        };
        assert!(verifies(&signed.signed_bytes()) && !verifies(b"anything else"));
        fs::set_permissions(&key, fs::Permissions::from_mode(0o640)).unwrap();
        assert!(read(&key).err().unwrap().to_string().contains("chmod 600"));
    }
}

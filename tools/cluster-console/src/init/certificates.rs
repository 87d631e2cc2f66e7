//! A certificate authority for one cluster, and the certificate that its gateways, publishers and web nodes share.
//!
//! Clients trust the authority, so the nodes' certificate can be replaced without them noticing. Neither
//! certificate expires, because nothing here would renew it.

use super::secure::{share_with_directory_group, write_private};
use anyhow::{Context, ensure};
use cluster::Role;
use node::{Configuration, Dialect};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use secrets::{AUTHORITY_FILE as AUTHORITY, Subject};
use std::collections::BTreeSet;
use std::fs::Permissions;
use std::io::Write;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

const AUTHORITY_KEY: &str = "ca-key.pem";
const CERTIFICATE: &str = "gateways.pem";
const KEY: &str = "gateways-key.pem";
/// The name under which web nodes verify the gateways, so that the gateways' addresses can change.
const GATEWAY_NAME: &str = "gateways.lockstep.internal";
const PRIVATE: u32 = 0o600;
const PUBLIC: u32 = 0o644;

/// The certificate and key files that are written next to the configuration. Each name comes with a
/// description for the user, which says who needs the file.
const FILES: [(&str, &str); 4] = [
    (CERTIFICATE, "the nodes' certificate, for every host"),
    (KEY, "its key, for every host"),
    (AUTHORITY, "the authority that has signed it, for every host and every client"),
    (AUTHORITY_KEY, "the authority's key, for adding hosts and renewing, and for no host"),
];

/// Where the authority's key is.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct AuthorityArgs {
    /// The key that signs the nodes' certificate. By default ca-key.pem beside the configuration.
    #[arg(long, value_name = "FILE")]
    authority_key: Option<PathBuf>,
}

impl AuthorityArgs {
    fn path(&self, configuration: &Configuration) -> PathBuf {
        self.authority_key.clone().unwrap_or_else(|| configuration.path.with_file_name(AUTHORITY_KEY))
    }

    /// Reads the key, and makes sure that clients would accept what it signs.
    fn read(&self, configuration: &Configuration) -> anyhow::Result<KeyPair> {
        let (path, authority) = (self.path(configuration), configuration.path.with_file_name(AUTHORITY));
        let (shown, of) = (path.display(), authority.display());
        ensure!(path.exists(), "there is no {shown}: name the key of {of} with --authority-key");
        let key = read_key(&path)?;
        ensure!(
            Subject::read(&authority)?.public_key == key.public_key_raw(),
            "{shown} is not the key of {of}: name that one with --authority-key"
        );
        Ok(key)
    }
}

/// The options of `lockstep certificates`.
#[derive(Clone, Debug, clap::Args)]
pub struct CertificatesArgs {
    /// Further names or addresses under which clients reach the nodes, such as a load balancer's. They replace
    /// those of the present certificate.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    names: Vec<String>,
    #[command(flatten)]
    authority: AuthorityArgs,
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

impl CertificatesArgs {
    /// Writes a new key and certificate for the nodes, and an authority if there is none. `out` gets the sections
    /// that the configuration lacks, and nothing else.
    pub fn run(&self, dialect: Dialect, out: &mut dyn Write) -> anyhow::Result<()> {
        let configuration = Configuration::load_for(dialect, &self.config)?;
        let beside = |name: &str| self.config.with_file_name(name);
        let written = if beside(AUTHORITY).exists() {
            let names =
                if self.names.is_empty() { present_names(&configuration)? } else { self.names.clone() };
            issue(&configuration, names, self.authority.read(&configuration)?)?;
            &FILES[..2]
        } else {
            create(&configuration, &self.authority, self.names.clone())?;
            &FILES[..]
        };
        for (name, what) in written {
            let path =
                if *name == AUTHORITY_KEY { self.authority.path(&configuration) } else { beside(name) };
            writeln!(std::io::stderr(), "wrote {}: {what}", path.display())?;
        }
        let has_web = configuration.nodes_of(Role::Web).next().is_some();
        let sections = [
            (configuration.fix.tls.is_none(), section("fix.tls")),
            (has_web && configuration.web.gateways.is_none(), trust_section()),
            (has_web && configuration.web.tls.is_none(), section("web.tls")),
        ];
        for (_, text) in sections.iter().filter(|(is_missing, _)| *is_missing) {
            write!(out, "{text}")?;
        }
        Ok(())
    }
}

/// The paths of the files that `init` writes beside the configuration `config`.
pub(super) fn files(config: &Path) -> impl Iterator<Item = (PathBuf, &'static str)> {
    FILES.into_iter().map(|(name, what)| (config.with_file_name(name), what))
}

/// The sections of a new configuration that name these files.
pub(super) fn sections(has_web_node: bool) -> String {
    let web = if has_web_node { trust_section() + &section("web.tls") } else { String::new() };
    section("fix.tls") + &web
}

fn section(name: &str) -> String {
    format!("\n[{name}]\ncertificate = \"{CERTIFICATE}\"\nkey = \"{KEY}\"\n")
}

fn trust_section() -> String {
    format!("\n[web]\ngateway_ca = \"{AUTHORITY}\"\ngateway_name = \"{GATEWAY_NAME}\"\n")
}

/// Creates a certificate authority and one certificate for all nodes, and writes both with their keys. The
/// certificate is valid for the nodes' hosts and for `names`.
pub(super) fn create(
    configuration: &Configuration,
    place: &AuthorityArgs,
    names: Vec<String>,
) -> anyhow::Result<()> {
    let (key, key_path) = (KeyPair::generate()?, place.path(configuration));
    ensure!(
        !key_path.exists(),
        "{} exists, but there is no {AUTHORITY} beside the configuration: put that back, or move the key away for a new authority",
        key_path.display()
    );
    write_private(&key_path, &Zeroizing::new(key.serialize_pem()))?;
    replace(&configuration.path.with_file_name(AUTHORITY), &authority().self_signed(&key)?.pem(), PUBLIC)?;
    issue(configuration, names, key)
}

/// Writes a new key for the nodes, and its certificate.
fn issue(configuration: &Configuration, names: Vec<String>, authority_key: KeyPair) -> anyhow::Result<()> {
    let key = KeyPair::generate()?;
    let certificate = sign(configuration, names, &key, authority_key)?;
    replace(&configuration.path.with_file_name(KEY), &Zeroizing::new(key.serialize_pem()), PRIVATE)?;
    replace(&configuration.path.with_file_name(CERTIFICATE), &certificate, PUBLIC)
}

/// Reissues the nodes' certificate so that it covers newly added hosts, and returns a message for the user. A
/// certificate is replaced only if it is in the place where [`create`] put it.
pub(super) fn extend(configuration: &Configuration, place: &AuthorityArgs) -> anyhow::Result<String> {
    let [certificate, key] = [CERTIFICATE, KEY].map(|name| configuration.path.with_file_name(name));
    if !configuration.fix.tls.as_ref().is_some_and(|tls| tls.certificate.ends_with(CERTIFICATE)) {
        return Ok("the new gateways use TLS: give each a fix.tls.certificate that names its host".to_owned());
    }
    if place.authority_key.is_none() && !place.path(configuration).exists() {
        let advice = "clients reject the new gateways until their certificate names them: run `lockstep certificates --authority-key FILE`";
        return Ok(node::console_name::apply(advice.to_owned()));
    }
    let signed =
        sign(configuration, present_names(configuration)?, &read_key(&key)?, place.read(configuration)?)?;
    replace(&certificate, &signed, PUBLIC)?;
    Ok(format!("wrote {}: it names the new hosts too, so copy it to them", certificate.display()))
}

fn present_names(configuration: &Configuration) -> anyhow::Result<Vec<String>> {
    let certificate = configuration.path.with_file_name(CERTIFICATE);
    if certificate.exists() { Ok(Subject::read(&certificate)?.names) } else { Ok(Vec::new()) }
}

fn authority() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "Lockstep cluster authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

/// Returns a certificate for `names` and the hosts of all nodes that serve clients, as PEM.
fn sign(
    configuration: &Configuration,
    names: Vec<String>,
    key: &KeyPair,
    authority_key: KeyPair,
) -> anyhow::Result<String> {
    // A web node's `admin` and the published ports of containers are on loopback.
    let mut names: BTreeSet<_> =
        names.into_iter().chain([GATEWAY_NAME, "localhost", "127.0.0.1"].map(str::to_owned)).collect();
    for node in
        [Role::Gateway, Role::Publisher, Role::Web].into_iter().flat_map(|role| configuration.nodes_of(role))
    {
        let (own, market) = (node.listeners, node.publisher);
        let listeners = [own.fix, own.fix_tls, own.api, own.http, market.market_fix, market.market_fix_tls];
        let listeners = listeners
            .into_iter()
            .flatten()
            .map(|listener| configuration.host_at(node, node.reachable(listener).ip()));
        names.extend(listeners.chain([configuration.host_of(node)]));
    }
    let mut params = CertificateParams::new(Vec::from_iter(names))
        .context("--names takes host names in ASCII, and IP addresses")?;
    params.distinguished_name.push(DnType::CommonName, "Lockstep gateways");
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    // Strict verifiers, such as that of Python 3.13, reject a certificate that does not identify its issuer's
    // key.
    params.use_authority_key_identifier_extension = true;
    Ok(params.signed_by(key, &Issuer::new(authority(), authority_key))?.pem())
}

fn read_key(path: &Path) -> anyhow::Result<KeyPair> {
    let text = secrets::read(path)?;
    KeyPair::from_pem(&text).with_context(|| format!("{} holds no private key", path.display()))
}

/// Replaces a file atomically, since running nodes reload it. An existing file keeps its mode and group, by which
/// the nodes can read it. A new one gets `mode`.
fn replace(path: &Path, text: &str, mode: u32) -> anyhow::Result<()> {
    let before = path.metadata().ok();
    let written = atomic_file::replace_with(path, &path.with_extension("new"), |file| {
        file.set_permissions(
            before.as_ref().map_or(Permissions::from_mode(mode), std::fs::Metadata::permissions),
        )?;
        if let Some(before) = &before {
            std::os::unix::fs::fchown(&*file, None, Some(std::os::unix::fs::MetadataExt::gid(before)))?;
        }
        file.write_all(text.as_bytes())
    });
    written
        .and_then(|()| share_with_directory_group(path))
        .with_context(|| format!("cannot write {}", path.display()))
}

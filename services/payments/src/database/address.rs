//! Parses a `postgres://` URL the way libpq does. The client library supports only some of the TLS
//! parameters, so they are extracted and handled here.
//!
//! Unlike in libpq, a server beyond loopback is verified by default, and an `sslmode` that may send the
//! password to it unencrypted is rejected.

use super::DatabaseError;
use http_common::cleartext::is_loopback;
use http_common::private_links::{PrivateLinks, SEND_UNENCRYPTED_TO};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use tokio_postgres::Config;
use tokio_postgres::config::{Host, LoadBalanceHosts, SslMode, TargetSessionAttrs};

/// The limit for connecting to one host, unless `connect_timeout` sets another.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The TCP keepalive idle time, which detects a dead server during a long statement. The library's default is
/// two hours.
const KEEPALIVE: Duration = Duration::from_secs(30);

/// The parameters that are handled here, and the environment variables that supply their defaults.
const PARAMETERS: [(&str, &str); 9] = [
    ("sslmode", "PGSSLMODE"),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslcrl", "PGSSLCRL"),
    ("sslcert", "PGSSLCERT"),
    ("sslkey", "PGSSLKEY"),
    ("sslsni", "PGSSLSNI"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"),
    ("gssencmode", "PGGSSENCMODE"),
];

/// The certificate authorities that a server must be signed by.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Roots {
    /// The server is not verified.
    None,
    System,
    File(PathBuf),
}

/// How to set up TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TlsSettings {
    pub(super) roots: Roots,
    pub(super) verifies_host: bool,
    pub(super) revocations: Option<PathBuf>,
    /// The client's certificate and key.
    pub(super) identity: Option<(PathBuf, PathBuf)>,
    pub(super) sends_server_name: bool,
    /// The accepted TLS versions, by minor number: 2 means TLS 1.2, and 3 means TLS 1.3.
    pub(super) versions: std::ops::RangeInclusive<u8>,
}

/// Where and how to connect.
#[derive(Clone, Debug)]
pub(super) struct Address {
    /// One configuration per host, so that an unresponsive host cannot use up the next host's timeout.
    pub(super) hosts: Vec<Config>,
    /// The TLS modes to try at each host, in order.
    pub(super) modes: &'static [SslMode],
    pub(super) tls: TlsSettings,
    /// Whether a host is neither this one nor on a private link, so that TLS is required.
    pub(super) crosses_network: bool,
}

fn invalid(reason: impl Into<String>) -> DatabaseError {
    DatabaseError::Address(reason.into())
}

/// Whether `database` is a PostgreSQL URL with a password. A malformed one may have a password, so it counts.
pub(crate) fn has_password(database: &str) -> bool {
    super::connection::is_postgres(database)
        && split(database).map_or(true, |(hosts, _)| hosts.iter().any(|host| host.get_password().is_some()))
}

impl Address {
    /// Reads a URL. `environment` looks up a variable.
    pub(super) fn parse(
        url: &str,
        environment: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, DatabaseError> {
        let (hosts, in_url) = split(url)?;
        let mut options: Options =
            PARAMETERS.iter().filter_map(|(name, variable)| Some((*name, environment(variable)?))).collect();
        options.extend(in_url);
        options.retain(|_, value| !value.is_empty());
        let links =
            environment(SEND_UNENCRYPTED_TO).map(|list| PrivateLinks::parse(&list)).unwrap_or_default();
        let crosses_network =
            hosts.iter().flat_map(destinations).any(|host| !is_loopback(&host) && !links.contains(&host));
        let (modes, tls) = read_tls(&options, environment("HOME").as_deref(), crosses_network)?;
        Ok(Self { hosts, modes, tls, crosses_network })
    }
}

/// The values of [`PARAMETERS`], by name.
type Options = BTreeMap<&'static str, String>;

/// Splits a URL into the client library's configuration for each host, and the parameters handled here.
fn split(url: &str) -> Result<(Vec<Config>, Options), DatabaseError> {
    // Split off the user name and password first, because a password may contain `?` and `/`.
    let hosts_start = url.find('@').map_or_else(|| url.find("://").map_or(0, |at| at + 3), |at| at + 1);
    let (user, rest) = url.split_at(hosts_start);
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (hosts, name) = rest.split_once('/').unwrap_or((rest, ""));
    let (mut options, mut kept) = (Options::new(), Vec::new());
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        // Escape `+`, which the form decoder would otherwise turn into a space.
        let escaped =
            if pair == "ssl=true" { "sslmode=require".to_owned() } else { pair.replace('+', "%2B") };
        let (key, value) = form_urlencoded::parse(escaped.as_bytes()).next().unwrap_or_default();
        match PARAMETERS.iter().find(|(name, _)| *name == key) {
            Some((name, _)) => drop(options.insert(name, value.into_owned())),
            None => kept.push(pair),
        }
    }
    let query = kept.join("&");
    let config = |hosts: &str| configure(&format!("{user}{hosts}/{name}?{query}"));
    let all = config(hosts)?;
    let is_plain_list = all.get_hosts().len() == hosts.split(',').count()
        && all.get_hostaddrs().is_empty()
        && all.get_load_balance_hosts() == LoadBalanceHosts::Disable;
    let hosts =
        if is_plain_list { hosts.split(',').map(config).collect::<Result<_, _>>()? } else { vec![all] };
    Ok((hosts, options))
}

/// The names or addresses to which TCP connections go. With `hostaddr`, `host` only names the certificate.
fn destinations(config: &Config) -> Vec<String> {
    if !config.get_hostaddrs().is_empty() {
        return config.get_hostaddrs().iter().map(ToString::to_string).collect();
    }
    let name = |host: &Host| match host {
        Host::Tcp(name) => Some(name.clone()),
        Host::Unix(_) => None,
    };
    config.get_hosts().iter().filter_map(name).collect()
}

/// Adds the remedy to the reason why no encrypted and verified connection can be made.
pub(super) fn needs_tls(reason: &str) -> DatabaseError {
    invalid(format!(
        "{reason}. A server on another host needs TLS: give it a certificate for its name, and use \
         sslmode=verify-full, with sslrootcert=FILE if the authority is your own. Over a private link, add its \
         host to the environment variable {SEND_UNENCRYPTED_TO} instead"
    ))
}

fn configure(url: &str) -> Result<Config, DatabaseError> {
    let mut config: Config = url.parse().map_err(|error| invalid(super::describe(&error)))?;
    if config.get_connect_timeout().is_none() {
        config.connect_timeout(CONNECT_TIMEOUT);
    }
    if config.get_keepalives_idle() == Config::new().get_keepalives_idle() {
        config.keepalives_idle(KEEPALIVE);
    }
    // Require a writable server. Every command runs the migrations, which a standby cannot do.
    if config.get_target_session_attrs() == TargetSessionAttrs::Any {
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
    }
    // The client library starts TLS only if it has a host name. If the URL gives only `hostaddr`, use those
    // IP addresses as host names.
    if config.get_hosts().is_empty() {
        for address in config.get_hostaddrs().to_vec() {
            config.host(address.to_string());
        }
    }
    Ok(config)
}

fn read_tls(
    options: &Options,
    home: Option<&str>,
    crosses_network: bool,
) -> Result<(&'static [SslMode], TlsSettings), DatabaseError> {
    let option = |name: &str| options.get(name).map(String::as_str);
    let default_file = |name: &str| Some(PathBuf::from(home?).join(".postgresql").join(name));
    // An explicitly named file must exist. libpq ignores a missing one, which lets a typo silently disable
    // verification.
    let file = |name: &str, default: &str| {
        option(name).map(PathBuf::from).or_else(|| default_file(default).filter(|path| path.exists()))
    };
    let is_system = option("sslrootcert") == Some("system");
    let mode =
        option("sslmode").unwrap_or(if is_system || crosses_network { "verify-full" } else { "prefer" });
    let modes: &[SslMode] = match mode {
        "disable" => &[SslMode::Disable],
        "allow" => &[SslMode::Disable, SslMode::Require],
        "prefer" => &[SslMode::Prefer, SslMode::Disable],
        "require" | "verify-ca" | "verify-full" => &[SslMode::Require],
        _ => {
            return Err(invalid("sslmode must be disable, allow, prefer, require, verify-ca or verify-full"));
        }
    };
    if crosses_network && modes.contains(&SslMode::Disable) {
        return Err(needs_tls(&format!("sslmode={mode} may send the password and all payments unencrypted")));
    }
    if option("gssencmode").is_some_and(|mode| !matches!(mode, "disable" | "prefer")) {
        return Err(invalid("gssencmode must be disable or prefer: use sslmode for encryption"));
    }
    // System roots require `verify-full`. Anyone can get a certificate from a public CA, so it proves nothing
    // without the host name check.
    let roots = match (mode, file("sslrootcert", "root.crt").filter(|_| !is_system)) {
        ("verify-full", None) => Roots::System,
        _ if is_system => {
            return Err(invalid(format!("sslrootcert=system needs sslmode=verify-full, not {mode}")));
        }
        ("verify-ca", None) => {
            return Err(invalid(
                "sslmode=verify-ca needs the authority's file in sslrootcert; or use verify-full",
            ));
        }
        (_, Some(path)) => Roots::File(path),
        (_, None) => Roots::None,
    };
    let key = option("sslkey").map(PathBuf::from).or_else(|| default_file("postgresql.key"));
    let identity = match file("sslcert", "postgresql.crt") {
        Some(certificate) => Some((certificate, key.ok_or_else(|| invalid("sslcert needs sslkey"))?)),
        None => None,
    };
    let version = |name: &str, default| match option(name).map(str::to_ascii_lowercase).as_deref() {
        None => Ok(default),
        Some("tlsv1" | "tlsv1.1") => Ok(1),
        Some("tlsv1.2") => Ok(2),
        Some("tlsv1.3") => Ok(3),
        Some(_) => Err(invalid(format!("{name} must be TLSv1.2 or TLSv1.3"))),
    };
    let settings = TlsSettings {
        roots,
        verifies_host: mode == "verify-full",
        revocations: file("sslcrl", "root.crl"),
        identity,
        sends_server_name: option("sslsni").is_none_or(|value| value.starts_with('1')),
        versions: version("ssl_min_protocol_version", 2)?..=version("ssl_max_protocol_version", 3)?,
    };
    Ok((modes, settings))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn parse(url: &str) -> Result<Address, DatabaseError> {
        Address::parse(url, |_| None)
    }

    #[test]
    fn hosts_are_separated_and_a_password_is_kept_whole() {
        let address =
            parse("postgres://u:p?a/ss@one:1,[::1]:2/db?connect_timeout=9&sslrootcert=%2Fa+b.pem").unwrap();
        assert_eq!(address.tls.roots, Roots::File("/a+b.pem".into()));
        assert_eq!(address.hosts.iter().map(Config::get_ports).collect::<Vec<_>>(), [[1], [2]]);
        for host in &address.hosts {
            assert_eq!((host.get_password(), host.get_dbname()), (Some(&b"p?a/ss"[..]), Some("db")));
            assert_eq!(host.get_connect_timeout(), Some(&Duration::from_secs(9)));
        }
    }

    #[test]
    fn the_url_overrides_the_environment_and_that_the_home_directory() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().join(".postgresql/root.crt");
        std::fs::create_dir(home.path().join(".postgresql")).unwrap();
        std::fs::write(&root, "").unwrap();
        let environment = |name: &str| match name {
            "HOME" => Some(home.path().display().to_string()),
            "PGSSLMODE" => Some("verify-full".to_owned()),
            _ => None,
        };
        let tls = Address::parse("postgres://h/db", environment).unwrap().tls;
        assert_eq!((tls.roots, tls.verifies_host, tls.identity), (Roots::File(root), true, None));
        let tls = Address::parse("postgres://h/db?sslmode=require&sslrootcert=ca", environment).unwrap().tls;
        assert_eq!((tls.roots, tls.verifies_host), (Roots::File("ca".into()), false));
    }

    #[test]
    fn a_server_beyond_loopback_is_verified_unless_it_is_on_a_private_link() {
        let private = |name: &str| (name == SEND_UNENCRYPTED_TO).then(|| "near".to_owned());
        for (place, crosses_network) in [
            ("localhost/db?", false),
            ("127.0.0.1:1,[::1]:2/db?", false),
            ("/db?host=/run/postgresql&", false),
            ("far/db?hostaddr=127.0.0.1&", false),
            ("near/db?", false),
            ("far/db?", true),
            ("near,far/db?", true),
            ("localhost/db?host=far&", true),
            ("localhost/db?hostaddr=192.0.2.1&", true),
        ] {
            let parse = |query: &str| Address::parse(&format!("postgres://u:p@{place}{query}"), private);
            let address = parse("").unwrap();
            assert_eq!(address.tls.verifies_host, crosses_network, "{place}");
            assert_eq!(address.modes.contains(&SslMode::Disable), !crosses_network, "{place}");
            for mode in ["disable", "allow", "prefer"] {
                assert_eq!(parse(&format!("sslmode={mode}")).is_err(), crosses_network, "{place} {mode}");
            }
        }
    }

    #[test]
    fn a_password_is_found_before_the_host_and_in_the_query() {
        let urls = ["postgres://u:p@h/db", "postgres://h/db?password=p", "postgres://u@h/db", "payments.db"];
        assert_eq!(urls.map(has_password), [true, true, false, false]);
    }

    #[test]
    fn an_error_names_the_parameter_and_not_the_password() {
        for (query, expected) in [
            ("sslmode=verify", "sslmode must be"),
            ("sslmode=require&sslrootcert=system", "needs sslmode=verify-full"),
            ("sslmode=verify-ca", "sslrootcert"),
            ("sslcert=client.pem", "sslkey"),
            ("gssencmode=require", "gssencmode"),
            ("ssl_min_protocol_version=3", "ssl_min_protocol_version"),
            ("sslpassword=secret", "sslpassword"),
        ] {
            let error = parse(&format!("postgres://u:secret@h/db?{query}")).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("secret"), "{query}: {error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(42), ..ProptestConfig::default() })]

        #[test]
        fn an_accepted_url_has_a_host_to_try(rest in "([@:/?&=,%\\[\\]aé1]|sslmode|host|port){0,16}") {
            if let Ok(address) = parse(&format!("postgres://{rest}")) {
                prop_assert!(!address.hosts.is_empty());
            }
        }
    }
}

//! Parses and resolves configured addresses: an IPv4 address, IPv6 address or host name, plus a port.
//!
//! The cluster's own streams use IPv4 multicast, so `address` and `commands` must be IPv4. Client listeners
//! may use either family. [`super::host_names`] re-resolves host names at run time.

use super::Listeners;
use super::raw;
use serde::{Deserialize, Deserializer, de::Error as _};
use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, ToSocketAddrs as _};
use std::str::FromStr;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Host {
    Number(IpAddr),
    Name(String),
}

/// `HOST:PORT`, or `[IPV6]:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HostPort {
    host: Host,
    port: u16,
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Host::Number(number) => SocketAddr::new(*number, self.port).fmt(f),
            Host::Name(name) => write!(f, "{name}:{}", self.port),
        }
    }
}

/// The phrase that marks an error message as a DNS failure, as opposed to a mistake in the file.
pub(super) const UNRESOLVED: &str = "cannot be resolved";

impl super::ConfigurationError {
    /// Whether the error is a failed host name lookup, in which case a retry with the same file may succeed.
    #[must_use]
    pub fn is_unresolved_name(&self) -> bool {
        matches!(self, Self::Refused { reason, .. } if reason.contains(UNRESOLVED))
    }
}

/// A function that resolves a host name.
pub(super) type Lookup<'a> = &'a dyn Fn(&str) -> io::Result<Vec<IpAddr>>;

/// Resolves a host name with the system resolver: `/etc/hosts`, then DNS.
pub(super) fn look_up(name: &str) -> io::Result<Vec<IpAddr>> {
    Ok((name, 0).to_socket_addrs()?.map(|address| address.ip()).collect())
}

impl FromStr for HostPort {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let is_name = |host: &str| {
            let fits = |letter: u8| letter.is_ascii_alphanumeric() || b"-._".contains(&letter);
            !host.is_empty() && host.len() <= 253 && host.bytes().all(fits)
        };
        if let Ok(number) = text.parse::<Ipv6Addr>() {
            return Err(format!(
                "\"{text}\" has no port: an IPv6 address goes in brackets before it, as in \"[{number}]:8080\""
            ));
        }
        let Some((host, port)) =
            text.rsplit_once(':').filter(|(host, _)| !host.starts_with('[') || host.ends_with(']'))
        else {
            return Err(format!(
                "\"{text}\" has no port: write \"{text}:8080\", with the port that is meant"
            ));
        };
        let port = port.parse().map_err(|_| format!("\"{port}\" in \"{text}\" is not a port: 1 to 65535"))?;
        let host = if let Some(inside) = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
            let number = inside.parse::<Ipv6Addr>();
            Host::Number(
                number.map_err(|_| format!("\"{inside}\" in \"{text}\" is not an IPv6 address"))?.into(),
            )
        } else if let Ok(number) = host.parse::<Ipv4Addr>() {
            Host::Number(number.into())
        } else if host.parse::<Ipv6Addr>().is_ok() || host.contains(':') {
            return Err(format!("\"{text}\" lacks brackets: an IPv6 address is written \"[{host}]:{port}\""));
        } else if !host.is_empty() && host.bytes().all(|letter| letter.is_ascii_digit() || letter == b'.') {
            return Err(format!("\"{host}\" in \"{text}\" is not an IPv4 address: four numbers up to 255"));
        } else if is_name(host) {
            Host::Name(host.to_owned())
        } else {
            return Err(format!("\"{host}\" in \"{text}\" is neither an address nor the name of a host"));
        };
        Ok(Self { host, port })
    }
}

impl<'de> Deserialize<'de> for HostPort {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
    }
}

impl HostPort {
    /// Whether the host is a name rather than an IP address.
    pub(super) fn is_name(&self) -> bool {
        matches!(self.host, Host::Name(_))
    }

    /// Resolves the address and requires it to be IPv4, as the cluster's streams do.
    pub(super) fn ipv4(&self, look_up: Lookup<'_>) -> Result<SocketAddrV4, String> {
        match self.any(look_up)? {
            SocketAddr::V4(address) => Ok(address),
            SocketAddr::V6(address) => Err(format!(
                "{self} is an IPv6 address ({}), and the cluster's own streams are IPv4 multicast: write an IPv4 address",
                address.ip()
            )),
        }
    }

    /// Resolves the address in either family. IPv4 is preferred if the host name has both.
    pub(super) fn any(&self, look_up: Lookup<'_>) -> Result<SocketAddr, String> {
        let name = match &self.host {
            Host::Number(number) => return Ok(SocketAddr::new(*number, self.port)),
            Host::Name(name) => name,
        };
        let remedy = "correct the name, /etc/hosts or the name server, or write the number";
        let found =
            look_up(name).map_err(|error| format!("the name \"{name}\" {UNRESOLVED} ({error}): {remedy}"))?;
        let (ipv4, ipv6): (BTreeSet<_>, BTreeSet<_>) = found.into_iter().partition(IpAddr::is_ipv4);
        let all = if ipv4.is_empty() { ipv6 } else { ipv4 };
        match Vec::from_iter(&all)[..] {
            [only] => Ok(SocketAddr::new(*only, self.port)),
            [] => Err(format!("the name \"{name}\" {UNRESOLVED} (it has no address): {remedy}")),
            _ => {
                let all: Vec<_> = all.iter().map(IpAddr::to_string).collect();
                Err(format!(
                    "the name \"{name}\" has several addresses ({}), and every host must mean the same one: write the number",
                    all.join(", ")
                ))
            }
        }
    }
}

/// The addresses of a node, all resolved.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeAddresses {
    pub(super) address: SocketAddrV4,
    pub(super) commands: Option<SocketAddrV4>,
    pub(super) listeners: Listeners,
    pub(super) publisher: super::PublisherSettings,
}

impl NodeAddresses {
    /// Resolves the addresses of a node. The error names the field.
    pub(super) fn of(raw: &raw::Node, look_up: Lookup<'_>) -> Result<Self, String> {
        let any = |field: &str, address: &Option<HostPort>| {
            let resolved = address.as_ref().map(|address| address.any(look_up)).transpose();
            resolved.map_err(|reason| format!("{field}: {reason}"))
        };
        let commands = raw.commands.as_ref().map(|address| address.ipv4(look_up)).transpose();
        Ok(Self {
            address: raw.address.ipv4(look_up).map_err(|reason| format!("address: {reason}"))?,
            commands: commands.map_err(|reason| format!("commands: {reason}"))?,
            listeners: Listeners {
                fix: any("fix", &raw.fix)?,
                fix_tls: any("fix_tls", &raw.fix_tls)?,
                http: any("http", &raw.http)?,
                api: any("api", &raw.api)?,
                admin: any("admin", &raw.admin)?,
                metrics: any("metrics", &raw.metrics)?,
            },
            publisher: super::PublisherSettings {
                feed_format: raw.feed_format.unwrap_or_default(),
                market_fix: any("market_fix", &raw.market_fix)?,
                market_fix_tls: any("market_fix_tls", &raw.market_fix_tls)?,
            },
        })
    }
}

/// The IPv4 address at which a listener accepts clients, if any. `[::]` is dual-stack, so it maps to
/// `0.0.0.0`.
pub(super) fn ipv4_of(listener: Option<SocketAddr>) -> Option<SocketAddrV4> {
    match listener? {
        SocketAddr::V4(address) => Some(address),
        SocketAddr::V6(address) if address.ip().is_unspecified() => {
            Some(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, address.port()))
        }
        SocketAddr::V6(address) => {
            address.ip().to_ipv4_mapped().map(|number| SocketAddrV4::new(number, address.port()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(text: &str) -> Result<SocketAddr, String> {
        let look_up = |name: &str| match name {
            "one" => Ok(vec!["10.0.0.1".parse().unwrap(), "fd00::1".parse().unwrap()]),
            "six" => Ok(vec!["fd00::6".parse().unwrap(); 2]),
            "several" => Ok(vec!["10.0.0.1".parse().unwrap(), "10.0.0.2".parse().unwrap()]),
            "none" => Ok(Vec::new()),
            _ => Err(io::Error::other("no such name")),
        };
        text.parse::<HostPort>()?.any(&look_up)
    }

    #[test]
    fn numbers_and_names_become_addresses() {
        for (text, address) in [
            ("127.0.0.1:8080", "127.0.0.1:8080"),
            (" [::1]:8080 ", "[::1]:8080"),
            ("[::]:1", "[::]:1"),
            ("one:9878", "10.0.0.1:9878"),
            ("six:9878", "[fd00::6]:9878"),
        ] {
            assert_eq!(resolve(text), Ok(address.parse().unwrap()), "{text}");
        }
    }

    #[test]
    fn a_wrong_address_is_refused_with_the_remedy() {
        for (text, reason) in [
            ("::1", "\"[::1]:8080\""),
            ("fd00::1:2:8080", "\"[fd00::1:2:8080]:8080\""),
            ("fe80::1%eth0:8080", "brackets"),
            ("[::1]", "no port"),
            ("127.0.0.1", "\"127.0.0.1:8080\""),
            ("gateway", "\"gateway:8080\""),
            ("127.0.0.1:http", "not a port: 1 to 65535"),
            ("127.0.0.1:65536", "not a port"),
            ("10.0.0.256:80", "not an IPv4 address"),
            ("[10.0.0.1]:80", "not an IPv6 address"),
            ("a host:80", "neither"),
            (":80", "neither"),
            ("several:80", "10.0.0.1, 10.0.0.2"),
            ("none:80", "no address"),
            ("unknown:80", "cannot be resolved (no such name)"),
        ] {
            let rejection = resolve(text).unwrap_err();
            assert!(rejection.contains(reason), "{text}: {rejection}");
        }
    }

    #[test]
    fn only_a_wrong_file_gives_the_exit_status_after_which_a_node_is_not_restarted() {
        for (text, status) in [("unknown:80", 1), ("none:80", 1), ("several:80", 78), ("10.0.0.256:80", 78)] {
            let reason = resolve(text).unwrap_err();
            let error = crate::ConfigurationError::Refused { path: "cluster.toml".into(), line: 1, reason };
            assert_eq!(crate::exit_code(&error.into()), status, "{text}");
        }
    }

    #[test]
    fn the_streams_need_ipv4() {
        let rejection = "[fd00::1]:31010".parse::<HostPort>().unwrap().ipv4(&look_up).unwrap_err();
        assert!(rejection.contains("IPv4 multicast"), "{rejection}");
    }

    #[test]
    fn a_listener_for_both_families_has_an_ipv4_address_too() {
        let ipv4 = |text: &str| ipv4_of(Some(text.parse().unwrap())).map(|address| address.to_string());
        assert_eq!(ipv4("[::]:80").as_deref(), Some("0.0.0.0:80"));
        assert_eq!(ipv4("10.0.0.1:80").as_deref(), Some("10.0.0.1:80"));
        assert_eq!(ipv4("[::1]:80"), None);
    }
}

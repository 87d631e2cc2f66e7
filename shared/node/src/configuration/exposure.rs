//! Decides whether a node may listen beyond loopback.
//!
//! Nodes apply these rules when they start, and `lockstep check` applies them to all nodes. They are not part of
//! loading the file, so that the console can still operate a cluster of an earlier release that breaks them.

use super::{Configuration, Durability, Exceptions, NodeEntry};
use crate::{ConfigurationConflict, console_name};
use bus::GroupTransport;
use cluster::Role;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::SocketAddr;

/// What is behind an address at which a node listens. Listeners for public data and health have no variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Service {
    /// The traffic between nodes.
    Cluster,
    /// FIX, the binary protocol or a service's protocol, without TLS.
    Logons,
    /// The same with TLS.
    TlsLogons,
    /// A web node's API for clients.
    Api,
    /// A web node's API for operators.
    Admin,
}

/// A listener that other hosts can reach.
#[derive(Clone, Copy, Debug)]
struct Exposed<'a> {
    node: &'a NodeEntry,
    service: Service,
    address: SocketAddr,
}

impl fmt::Display for Exposed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} listens at {}", self.node.name, self.address)
    }
}

/// A protection that the operator has given up. Nodes report theirs in their status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Concession {
    /// See [`Durability::Written`].
    Written,
    /// See [`Exceptions::allow_unencrypted_logons`].
    UnencryptedLogons,
    /// See [`Exceptions::allow_unencrypted_api`].
    UnencryptedApi,
    /// See [`Exceptions::allow_unauthenticated_nodes`].
    UnauthenticatedNodes,
    /// One that a later release has added.
    #[serde(other)]
    Unknown,
}

impl fmt::Display for Concession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Written => "log.durability is \"written\": a power cut can lose acknowledged requests",
            Self::UnencryptedLogons => "allow_unencrypted_logons: passwords and requests may cross the network in clear",
            Self::UnencryptedApi => "allow_unencrypted_api: API keys and requests may cross the network in clear",
            Self::UnauthenticatedNodes => {
                "allow_unauthenticated_nodes: whoever reaches the nodes can read the whole log, and act as a node"
            }
            Self::Unknown => "a later release has given up a protection: ask its `lockstep status`",
        })
    }
}

impl Configuration {
    /// The protections that a node with this configuration lacks because the operator has given them up.
    #[must_use]
    pub fn concessions(&self, node: &NodeEntry) -> Vec<Concession> {
        let Exceptions { allow_unencrypted_logons, allow_unencrypted_api, allow_unauthenticated_nodes } =
            self.exceptions;
        let exposed = self.exposed(node);
        let has = |service| exposed.iter().any(|listener| listener.service == service);
        let all = [
            (Concession::Written, node.role == Role::Logger && self.log.durability == Durability::Written),
            (Concession::UnencryptedLogons, allow_unencrypted_logons && has(Service::Logons)),
            (
                Concession::UnencryptedApi,
                allow_unencrypted_api && self.web.tls.is_none() && has(Service::Api),
            ),
            (
                Concession::UnauthenticatedNodes,
                allow_unauthenticated_nodes && self.network.key.is_none() && !exposed.is_empty(),
            ),
        ];
        all.into_iter().filter_map(|(concession, applies)| applies.then_some(concession)).collect()
    }

    /// Whether other hosts can reach nothing of this cluster but public data.
    #[must_use]
    pub fn is_on_loopback(&self) -> bool {
        self.nodes.iter().all(|node| self.exposed(node).is_empty())
    }

    /// Makes sure that these nodes may start.
    ///
    /// # Errors
    /// The error lists all their [refusals](Self::refusals).
    pub fn check_exposure<'a>(
        &'a self,
        nodes: impl IntoIterator<Item = &'a NodeEntry>,
    ) -> Result<(), ConfigurationConflict> {
        let refusals = self.refusals(nodes);
        if refusals.is_empty() {
            return Ok(());
        }
        let list = refusals.join("\n- ");
        Err(ConfigurationConflict(format!("nodes refuse to start with {}:\n- {list}", self.path.display())))
    }

    /// Why these nodes must not start. Each reason is given once, with its remedy.
    #[must_use]
    pub fn refusals<'a>(&'a self, nodes: impl IntoIterator<Item = &'a NodeEntry>) -> Vec<String> {
        let nodes: Vec<_> = nodes.into_iter().collect();
        let exposed: Vec<_> = nodes.iter().flat_map(|node| self.exposed(node)).collect();
        let first = |service| exposed.iter().find(|listener| listener.service == service);
        let web = nodes.iter().find(|node| node.listeners.api.is_some());
        let reasons = [
            exposed.first().and_then(|listener| self.lacks_key(listener)),
            exposed.first().and_then(|listener| self.lacks_operator(listener)),
            exposed.iter().find_map(|listener| self.lacks_passwords(listener)),
            first(Service::Logons).and_then(|listener| self.lacks_tls(listener)),
            first(Service::Api).and_then(|listener| self.lacks_web_tls(listener)),
            first(Service::Admin).and_then(|listener| self.lacks_admin_tls(listener)),
            web.and_then(|web| self.lacks_tls_to_gateways(web)),
        ];
        reasons.into_iter().flatten().map(console_name::apply).collect()
    }

    fn exposed<'a>(&self, node: &'a NodeEntry) -> Vec<Exposed<'a>> {
        let publisher = node.publisher;
        let multicast =
            self.uses_multicast().then(|| (self.interface_of(node), self.streams.control.port()).into());
        let all = [
            (Service::Cluster, Some(node.address.into())),
            (Service::Cluster, node.commands.map(SocketAddr::V4)),
            (Service::Cluster, multicast),
            (Service::Logons, node.listeners.fix),
            (Service::Logons, publisher.market_fix),
            (Service::TlsLogons, node.listeners.fix_tls),
            (Service::TlsLogons, publisher.market_fix_tls),
            (Service::Api, node.listeners.api),
            (Service::Admin, node.listeners.admin),
        ];
        let bound = |(service, address): (Service, Option<SocketAddr>)| {
            Some(Exposed { node, service, address: self.listen_address(node, address?) })
        };
        let all = all.into_iter().filter_map(bound);
        all.filter(|listener| !listener.address.ip().to_canonical().is_loopback()).collect()
    }

    /// The sentence that names an exception. It follows the remedy.
    fn exception(&self, case: &str, key: &str) -> String {
        format!("Only {case}, write `{key} = true` into {} instead", Exceptions::path(&self.path).display())
    }

    fn lacks_key(&self, listener: &Exposed<'_>) -> Option<String> {
        if self.network.key.is_some() || self.exceptions.allow_unauthenticated_nodes {
            return None;
        }
        let remedy = "run `(umask 027; openssl rand -hex 32 > cluster.key)`, copy that file to every host, and add \
                      `key = \"cluster.key\"` to [network]";
        let remedy = if self.network.carrier == GroupTransport::Multicast {
            format!("To close that, {remedy}")
        } else {
            let exception =
                self.exception("on a network that nobody else can reach", "allow_unauthenticated_nodes");
            format!(
                "Aeron cannot use a key, so set network.transport to \"multicast\" or \"unicast\", {remedy}. {exception}"
            )
        };
        Some(format!(
            "{listener} without a cluster key, so anyone could read the log and act as a node. {remedy}"
        ))
    }

    fn lacks_operator(&self, listener: &Exposed<'_>) -> Option<String> {
        self.operators.entries.is_empty().then(|| {
            format!(
                "{listener} without an [[operator]], so operators' commands would need no signature. To close that, run \
                 `lockstep operator admin --key admin.key`, and add the entry that it prints"
            )
        })
    }

    fn lacks_passwords(&self, listener: &Exposed<'_>) -> Option<String> {
        let tls = self.fix.tls.as_ref();
        // With an authority for client certificates, a service demands a logon at all of its listeners.
        let is_service_with_callers =
            self.schema().name().is_some() && tls.is_some_and(|tls| tls.client_ca.is_some());
        let is_open = match listener.service {
            Service::Logons => true,
            Service::TlsLogons => !tls.is_some_and(|tls| tls.client_required),
            Service::Cluster | Service::Api | Service::Admin => false,
        };
        (is_open && self.fix.credentials.is_none() && !is_service_with_callers).then(|| {
            format!(
                "{listener} without passwords, so anyone could log on as any client. To close that, run \
                 `(umask 027; lockstep credential NAME --random >> cluster.credentials)` for each client, copy that file to \
                 every host, and add `credentials = \"cluster.credentials\"` to [fix]"
            )
        })
    }

    fn lacks_tls(&self, listener: &Exposed<'_>) -> Option<String> {
        let key = match (listener.node.role, self.schema().name()) {
            (Role::Publisher, _) => "market_fix",
            (_, Some(_)) => "clients",
            (_, None) => "fix",
        };
        let certificate =
            if self.fix.tls.is_some() { "" } else { "run `lockstep certificates`, add what it prints, and " };
        (!self.exceptions.allow_unencrypted_logons).then(|| {
            format!(
                "{listener} without TLS, so passwords would cross the network in clear. To close that, {certificate}replace \
                 `{key}` by `{key}_tls` in each [[node]]. {}",
                self.exception("for a private cross-connect, or behind a proxy that ends TLS", "allow_unencrypted_logons")
            )
        })
    }

    fn lacks_web_tls(&self, listener: &Exposed<'_>) -> Option<String> {
        (self.web.tls.is_none() && !self.exceptions.allow_unencrypted_api).then(|| {
            format!(
                "{listener} without [web.tls], so API keys would cross the network in clear. To close that, run \
                 `lockstep certificates`, and add what it prints. {}",
                self.exception("behind a proxy that ends TLS", "allow_unencrypted_api")
            )
        })
    }

    /// Loading the file rejects such an `admin` address, but `listen` can still move it off loopback.
    fn lacks_admin_tls(&self, listener: &Exposed<'_>) -> Option<String> {
        self.web.tls.is_none().then(|| {
            format!(
                "{listener} for `admin` without [web.tls], so operators' keys would cross the network in clear. To close that, run \
                 `lockstep certificates`, and add what it prints"
            )
        })
    }

    /// Without `web.gateway_ca`, a web node logs on at the gateways' unencrypted listeners.
    fn lacks_tls_to_gateways(&self, web: &NodeEntry) -> Option<String> {
        if self.web.gateways.is_some() {
            return None;
        }
        let remedy = "run `lockstep certificates`, add what it prints, and give each gateway a `fix_tls`";
        let listener = |gateway: &NodeEntry| Some(gateway.reachable(gateway.listeners.fix?));
        let listeners: Vec<_> = self.nodes_of(Role::Gateway).filter_map(listener).collect();
        if listeners.is_empty() {
            return Some(format!(
                "{} cannot log on, since the gateways take only TLS: set web.gateway_ca to the authority of their certificates",
                web.name
            ));
        }
        let remote = listeners.into_iter().find(|address| !address.ip().to_canonical().is_loopback())?;
        (!self.exceptions.allow_unencrypted_logons).then(|| {
            format!(
                "{} logs on at {remote} without web.gateway_ca, so its tokens would cross the network in clear. To close that, {remedy}. {}",
                web.name,
                self.exception("for a private cross-connect", "allow_unencrypted_logons")
            )
        })
    }
}

//! The connectivity between hosts, as reported by each host's probing node.

use super::{SILENCE_TIMEOUT, StatusBoard};
use cluster::links::Link;
use node::TcpLink;
use serde_json::{Value, json};
use wire::Nanos;

/// One direction between two hosts.
struct Direction {
    from: String,
    to: String,
    /// `None` if the receiving host has not reported, and `Some(None)` if it reports that no probes arrive.
    udp: Option<Option<Link>>,
    /// `None` if the sending host has not reported a connection attempt.
    tcp: Option<TcpLink>,
}

impl StatusBoard {
    fn directions(&self, now: Nanos) -> Vec<Direction> {
        let report = |node| {
            self.nodes
                .get(&node)
                .filter(|known| now.since(known.heard_at) <= SILENCE_TIMEOUT)
                .and(self.supplement(node))
        };
        let (probers, mut directions) = (self.configuration.probers(), Vec::new());
        for from in &probers {
            for to in probers.iter().filter(|to| to.id != from.id) {
                let heard = report(to.id).and_then(|report| report.udp.as_ref());
                directions.push(Direction {
                    from: self.configuration.host_label(from),
                    to: self.configuration.host_label(to),
                    udp: heard.map(|links| links.iter().copied().find(|link| link.from == from.id)),
                    tcp: report(from.id)
                        .and_then(|report| report.tcp.iter().copied().find(|link| link.to == to.id)),
                });
            }
        }
        directions
    }

    /// The table of `lockstep status --network`: a line for each direction between two hosts.
    #[must_use]
    pub fn network_table(&self, now: Nanos) -> String {
        let directions = self.directions(now);
        if directions.is_empty() {
            return "this cluster has one host".to_owned();
        }
        let mut rows = vec!["FROM\tTO\tTCP ROUND TRIP\tUDP".to_owned()];
        for Direction { from, to, udp, tcp } in directions {
            let tcp = match tcp.map(|link| link.micros) {
                None => "no report".to_owned(),
                Some(None) => "NO CONNECTION".to_owned(),
                Some(Some(micros)) => format!("{:.2} ms", f64::from(micros) / 1e3),
            };
            let udp = match udp {
                None => "no report".to_owned(),
                Some(None) => "NOTHING ARRIVES".to_owned(),
                Some(Some(Link { loss, longest, blocked, .. })) => {
                    let blocked = blocked.map_or(String::new(), |bytes| {
                        format!(", {bytes} DO NOT: lower network.max_datagram")
                    });
                    format!("{loss} % lost, {longest} bytes pass{blocked}")
                }
            };
            rows.push(format!("{from}\t{to}\t{tcp}\t{udp}"));
        }
        crate::columns::align(rows)
    }

    /// The connectivity between hosts, for the JSON status document. Unreported values are null.
    pub(super) fn network_document(&self, now: Nanos) -> Value {
        let direction = |Direction { from, to, udp, tcp }: Direction| {
            let link = udp.flatten();
            json!({
                "from": from,
                "to": to,
                "udp": udp.map(|link| link.is_some()),
                "loss_percent": link.map(|link| link.loss),
                "longest_datagram": link.map(|link| link.longest),
                "blocked_datagram": link.and_then(|link| link.blocked),
                "tcp": tcp.map(|link| link.micros.is_some()),
                "round_trip_seconds": tcp.and_then(|link| link.micros).map(|micros| f64::from(micros) / 1e6),
            })
        };
        self.directions(now).into_iter().map(direction).collect()
    }
}

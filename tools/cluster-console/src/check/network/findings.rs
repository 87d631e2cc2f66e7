//! Encodes the probes of `lockstep check --network` and evaluates those received. The module does no I/O.

const MAGIC: [u8; 4] = *b"LSP1";
/// The host index in a probe that means "unknown".
const UNKNOWN: u8 = u8::MAX;
/// The maximum number of hosts. A probe carries four bytes per host and must fit in the smallest datagram
/// size.
pub(super) const MAX_HOSTS: usize = 100;

/// How a probe travels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    Unicast = 0,
    Multicast = 1,
}

/// The size of the largest probe received by unicast and by multicast, indexed by [`Way`]; 0 if none has
/// arrived.
type Lengths = [u16; 2];

/// The results of this host's probes to and from each other host. Hosts are numbered in the order of the
/// configuration.
#[derive(Debug)]
pub(super) struct Findings {
    hosts: Vec<String>,
    /// This host's index. It is learned from the first probe addressed to this host, which also works behind
    /// NAT.
    own: Option<usize>,
    from: Vec<Lengths>,
    to: Vec<Lengths>,
}

/// What the network was found to support.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) has_multicast: bool,
    /// The size of the largest probe exchanged with all hosts by unicast and, if multicast works, by
    /// multicast too.
    pub(super) longest: usize,
}

impl Findings {
    pub(super) fn new(hosts: Vec<String>) -> Self {
        Self { own: None, from: vec![[0; 2]; hosts.len()], to: vec![[0; 2]; hosts.len()], hosts }
    }

    /// Builds a probe of `length` bytes for the host `to`, or for the multicast group if `None`. The probe
    /// also reports what this host has received from each of the others.
    pub(super) fn probe(&self, to: Option<usize>, length: usize) -> Vec<u8> {
        let number = |host: Option<usize>| host.and_then(|host| u8::try_from(host).ok()).unwrap_or(UNKNOWN);
        let mut bytes = [&MAGIC[..], &[number(self.own), number(to)]].concat();
        bytes.extend(self.from.iter().flatten().flat_map(|length| length.to_be_bytes()));
        bytes.resize(length.max(bytes.len()), 0);
        bytes
    }

    pub(super) fn handle_probe(&mut self, way: Way, bytes: &[u8]) {
        let Some(&[sender, to, ref heard @ ..]) = bytes.strip_prefix(&MAGIC) else { return };
        let host = |number: u8| Some(usize::from(number)).filter(|host| *host < self.hosts.len());
        let (sender, to) = (host(sender), host(to));
        self.own = self.own.or(to);
        let Some(sender) = sender else { return };
        let longest = &mut self.from[sender][way as usize];
        *longest = (*longest).max(u16::try_from(bytes.len()).unwrap_or(u16::MAX));
        if let Some(&[a, b, c, d]) = self.own.and_then(|own| heard.get(4 * own..4 * own + 4)) {
            let [unicast, multicast] = self.to[sender];
            self.to[sender] =
                [unicast.max(u16::from_be_bytes([a, b])), multicast.max(u16::from_be_bytes([c, d]))];
        }
    }

    /// The hosts to evaluate: all other hosts, or this one if it is the only host.
    fn links(&self) -> impl Iterator<Item = usize> {
        (0..self.hosts.len()).filter(|host| self.own != Some(*host) || self.hosts.len() == 1)
    }

    fn both_ways(&self, host: usize, way: Way) -> u16 {
        self.from[host][way as usize].min(self.to[host][way as usize])
    }

    /// The hosts with which unicast probes have not passed in both directions.
    pub(super) fn silent(&self) -> Vec<&str> {
        self.links()
            .filter(|host| self.both_ways(*host, Way::Unicast) == 0)
            .map(|host| &*self.hosts[host])
            .collect()
    }

    pub(super) fn verdict(&self) -> Verdict {
        let longest = |way| self.links().map(|host| self.both_ways(host, way)).min().unwrap_or(0).into();
        match longest(Way::Multicast) {
            0 => Verdict { has_multicast: false, longest: longest(Way::Unicast) },
            multicast => Verdict { has_multicast: true, longest: longest(Way::Unicast).min(multicast) },
        }
    }

    /// Formats a table with one line per other host, showing whether unicast and multicast work in each
    /// direction.
    pub(super) fn table(&self) -> String {
        let mut rows = vec!["HOST\tUNICAST\tMULTICAST".to_owned()];
        for host in self.links() {
            let [unicast, multicast] = [Way::Unicast, Way::Multicast].map(|way| {
                match (self.from[host][way as usize], self.to[host][way as usize]) {
                    (0, 0) => "no",
                    (0, _) => "only to it",
                    (_, 0) => "only from it",
                    _ => "yes",
                }
            });
            rows.push(format!("{}\t{unicast}\t{multicast}", self.hosts[host]));
        }
        watch::columns::align(rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates three hosts and returns the first one's findings. `passes(way, sender, receiver, length)`
    /// decides whether a probe is delivered.
    fn find(passes: impl Fn(Way, usize, usize, usize) -> bool) -> Findings {
        let mut hosts = [(); 3].map(|()| Findings::new(["a", "b", "c"].map(str::to_owned).to_vec()));
        for round in 0..4 * 9 {
            let (from, to) = (round % 3, round / 3 % 3);
            for (way, length) in
                [Way::Unicast, Way::Multicast].into_iter().flat_map(|way| [(way, 512), (way, 1_472)])
            {
                let probe = hosts[from].probe((way == Way::Unicast).then_some(to), length);
                if passes(way, from, to, length) {
                    hosts[to].handle_probe(way, &probe);
                }
            }
        }
        let [first, ..] = hosts;
        first
    }

    #[test]
    fn the_verdict_is_what_passes_in_both_directions_to_all_hosts() {
        assert_eq!(find(|_, _, _, _| true).verdict(), Verdict { has_multicast: true, longest: 1_472 });
        let tunnel = find(|way, from, _, length| way == Way::Unicast && (length < 1_400 || from != 0));
        assert_eq!(tunnel.verdict(), Verdict { has_multicast: false, longest: 512 });
        let snooping = find(|way, _, to, _| way == Way::Unicast || to != 2);
        assert!(
            !snooping.verdict().has_multicast && snooping.table().ends_with("c     yes      only from it\n")
        );
        assert_eq!(find(|_, _, to, _| to != 1).silent(), ["b"]);
    }

    #[test]
    fn short_or_foreign_datagrams_change_nothing() {
        let mut findings = Findings::new(vec!["a".to_owned()]);
        for bytes in [&b""[..], b"LSP1", b"LSP1\x09\x09", b"LSP1\x00\x00\x01", b"other"] {
            findings.handle_probe(Way::Unicast, bytes);
        }
        assert_eq!(findings.silent(), ["a"]);
    }
}

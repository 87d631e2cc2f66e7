//! Generates a `cluster.toml` for a single-machine cluster, with free ports and its own multicast groups.

use crate::shape::{CORE_ROLES, DEVELOPMENT_SECTIONS, Shape, host_name};
use crate::{ApiKey, Ports, Transport};
use anyhow::Context;
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

/// An instrument of the planned cluster, as the exchange defines it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Instrument {
    /// Symbol(55).
    pub symbol: String,
    /// The number of decimal places in a price.
    pub price_decimals: u8,
    /// The smallest price step, in units of ten to the minus `price_decimals`.
    pub tick: i64,
    /// The number of decimal places in a quantity.
    pub qty_decimals: u8,
    /// Quantities are multiples of this, in units of ten to the minus `qty_decimals`.
    pub lot: u64,
    /// The price at which generated order flow starts, in the same unit as `tick`. Defaults to 10,000 ticks.
    pub start_price: Option<i64>,
}

/// What the cluster consists of. By default, each node has a process of its own, and there are two
/// sequencers, a hot and a warm engine, three loggers, three supervisors, and one gateway. [`LocalPlan::of`]
/// makes the plans of other shapes.
#[derive(Clone, Debug)]
pub struct LocalPlan {
    /// The cluster's name. If `None`, a unique name is generated.
    pub name: Option<String>,
    /// The topology, which determines which core nodes share a process. Other nodes always get their own.
    pub shape: Shape,
    /// The number of sequencers.
    pub sequencers: usize,
    /// The number of engines. The first is hot.
    pub engines: usize,
    /// The number of loggers.
    pub loggers: usize,
    /// How many loggers, starting with the first, keep an event journal. Releases up to `45bf03f1` require
    /// one on every logger.
    pub event_journals: usize,
    /// Whether to set `cluster.compact_events`, which releases up to `45bf03f1` do not support.
    pub compact_events: bool,
    /// Whether to set `cluster.local_events`, which releases up to `8f8ecb67` do not support.
    pub local_events: bool,
    /// The number of gateways.
    pub gateways: usize,
    /// The number of supervisors.
    pub supervisors: usize,
    /// The number of market data publishers, each with an order-by-order feed and a depth feed.
    pub publishers: usize,
    /// The number of reporters.
    pub reporters: usize,
    /// Whether a relay copies the log to another site on this machine. The code that starts that site also
    /// writes the certificates of the section `[relay]`.
    pub relay: bool,
    /// The number of web nodes. Each has its own API key and a session named WEB1, WEB2 and so on.
    pub webs: usize,
    /// Whether each web node also has an admin listener and a trusted session named NODE1, NODE2 and so on.
    pub admin: bool,
    /// The number of client sessions, named CLIENT1, CLIENT2 and so on.
    pub sessions: usize,
    /// The number of sessions left free for people who connect their own clients, named GUEST1, GUEST2 and so
    /// on.
    pub guests: usize,
    /// Whether to define EUR in addition to USD.
    pub has_euros: bool,
    /// The instruments.
    pub instruments: Vec<Instrument>,
    /// The opening USD balance of each web and guest account. Each also holds about a quarter of that value
    /// in every instrument. If `None`, they get the same practically unlimited funds as the clients.
    pub visitor_money: Option<u64>,
    /// Whether a session's orders are cancelled when it logs out or is disconnected.
    pub cancel_when_gone: bool,
    /// How far from the reference price an order may be priced, in percent of the start price; `None` is no
    /// limit.
    pub collar_percent: Option<u8>,
    /// The transport between nodes.
    pub transport: Transport,
    /// The directory of the media driver, if Aeron carries the streams.
    pub aeron: Option<PathBuf>,
    /// The file with the cluster's key, if it has one.
    pub key: Option<PathBuf>,
    /// Further lines of the section `[network]`.
    pub network: String,
    /// The share of datagrams that every receiver drops, as in "5%".
    pub drop: Option<String>,
    /// The random seed for dropping datagrams.
    pub fault_seed: u64,
    /// Pairs of a node's name and the CPU core to which its main thread is pinned (the `pin` setting).
    pub pins: Vec<(String, usize)>,
    /// Further text for the end of the file, such as other sections.
    pub more: String,
}

impl Default for LocalPlan {
    fn default() -> Self {
        let instrument = |symbol: &str, price_decimals, tick, lot, start_price| Instrument {
            symbol: symbol.to_owned(),
            price_decimals,
            tick,
            qty_decimals: 0,
            lot,
            start_price: Some(start_price),
        };
        Self {
            name: None,
            shape: Shape::OneRoleAHost,
            sequencers: 2,
            engines: 2,
            loggers: 3,
            event_journals: usize::MAX,
            compact_events: true,
            local_events: true,
            gateways: 1,
            supervisors: 3,
            publishers: 0,
            reporters: 0,
            relay: false,
            webs: 0,
            admin: false,
            sessions: 4,
            guests: 0,
            has_euros: false,
            instruments: vec![
                instrument("AMZN", 4, 100, 1, 2_239_500),
                instrument("BTC-USD", 2, 1, 1, 9_412_350),
                instrument("ETH-USD", 2, 1, 10, 312_040),
                instrument("EUR-USD", 5, 1, 1_000, 108_215),
            ],
            visitor_money: None,
            cancel_when_gone: false,
            collar_percent: None,
            transport: Transport::Multicast,
            aeron: None,
            key: None,
            network: String::new(),
            drop: None,
            fault_seed: 1,
            pins: Vec::new(),
            more: String::new(),
        }
    }
}

impl LocalPlan {
    /// The default plan for a topology.
    #[must_use]
    pub fn of(shape: Shape) -> Self {
        let plan = Self { shape, ..Self::default() };
        match shape.hosts() {
            0 => plan,
            hosts => Self {
                sequencers: hosts,
                engines: hosts,
                loggers: hosts,
                event_journals: 2,
                gateways: hosts,
                supervisors: hosts,
                ..plan
            },
        }
    }

    /// Distributes the core nodes round-robin over the shared processes. Returns each process's name and
    /// nodes.
    fn processes(&self) -> Vec<(String, Vec<String>)> {
        let hosts = self.shape.hosts();
        let counts = [self.gateways, self.sequencers, self.engines, self.loggers, self.supervisors];
        let nodes_of = |host: usize| {
            let of_role = |(role, count): (&str, usize)| -> Vec<String> {
                (host..=count).step_by(hosts).map(|n| format!("{role}-{n}")).collect()
            };
            (host_name(host), CORE_ROLES.into_iter().zip(counts).flat_map(of_role).collect())
        };
        (1..=hosts).map(nodes_of).collect()
    }

    /// The CompIDs of the clients' sessions.
    #[must_use]
    pub fn comp_ids(&self) -> Vec<String> {
        (1..=self.sessions).map(|n| format!("CLIENT{n}")).collect()
    }

    /// Writes `cluster.toml` and the keys of web nodes into a directory, and returns the path of the
    /// configuration. The cluster does not start if another program takes one of its ports before the nodes
    /// do.
    pub fn write(&self, directory: &Path) -> anyhow::Result<std::path::PathBuf> {
        let path = directory.join("cluster.toml");
        std::fs::write(&path, self.text()?).with_context(|| format!("cannot write {}", path.display()))?;
        for n in 1..=self.webs {
            let key = ApiKey { comp_id: format!("WEB{n}"), token: token_of(n) };
            let own =
                self.admin.then(|| ApiKey { comp_id: format!("NODE{n}"), token: token_of(OWN_SESSIONS + n) });
            ApiKey::write_file(Some((&format!("web-{n}"), &key)), own.as_ref(), &directory.join(keys_of(n)))?;
        }
        Ok(path)
    }

    /// Renders the `[network]` section. An empty one is omitted, so that `more` can supply the section
    /// instead.
    fn network_section(&self, ports: &mut Ports) -> anyhow::Result<String> {
        let mut keys = self.network.clone();
        if self.transport != Transport::Multicast {
            writeln!(keys, "transport = \"{}\"", self.transport.name())?;
        }
        if !self.transport.uses_multicast() {
            let core = self.sequencers + self.engines + self.loggers + self.gateways + self.supervisors;
            let nodes = core + self.publishers + self.reporters + usize::from(self.relay) + self.webs;
            // Reserve two extra ports, because `lockstep check --network` uses the base port and the one
            // below it.
            writeln!(keys, "discovery_port = {}", ports.consecutive(nodes + 2)? + 1)?;
        }
        if let Some(directory) = &self.aeron {
            writeln!(keys, "aeron.directory = {directory:?}")?;
        }
        if let Some(key) = &self.key {
            writeln!(keys, "key = {key:?}")?;
        }
        Ok(if keys.is_empty() { keys } else { format!("\n[network]\n{keys}") })
    }

    /// The text of `cluster.toml`.
    pub fn text(&self) -> anyhow::Result<String> {
        let mut ports = Ports::default();
        let group = {
            // Two clusters on one machine must not share a group: the process id and a free port tell them
            // apart.
            let salt = std::process::id() ^ (u32::from(ports.udp()?) << 8);
            let [_, a, b, _] = salt.to_be_bytes();
            move |last: u8| {
                Ipv4Addr::new(239, 255, a ^ b.rotate_left(3), b.wrapping_mul(8).wrapping_add(last))
            }
        };
        let mut text = String::new();
        let unique = format!("local-{}-{}", std::process::id(), ports.udp()?);
        let name = self.name.as_ref().unwrap_or(&unique);
        writeln!(text, "[cluster]\nname = \"{name}\"\ntag = \"LOC\"\ndata = \"data\"")?;
        if self.compact_events {
            writeln!(text, "compact_events = true")?;
        }
        if self.local_events && self.shape.hosts() > 0 {
            writeln!(text, "local_events = true")?;
        }
        writeln!(text, "\n[streams]")?;
        // The streams get consecutive multicast addresses. They are listed in this order so that `sequenced`
        // and `events` get odd ones, as Aeron requires.
        for (at, stream) in
            ["sequenced", "status", "events", "acks", "control", "engines"].into_iter().enumerate()
        {
            let last = u8::try_from(at + 1)?;
            writeln!(text, "{stream} = \"{}:{}\"", group(last), ports.udp()?)?;
        }
        text += &self.network_section(&mut ports)?;
        if let Some(drop) = &self.drop {
            writeln!(text, "\n[faults]\ndrop = \"{drop}\"\nseed = {}", self.fault_seed)?;
        }
        let mut id = 0;
        let mut metrics = Ports::default();
        let mut node = |text: &mut String, name: String, role: &str, more: String, port: u16| {
            id += 1;
            writeln!(
                text,
                "\n[[node]]\nname = \"{name}\"\nid = {id}\nrole = \"{role}\"\naddress = \"127.0.0.1:{port}\"{more}"
            )?;
            if let Some((_, core)) = self.pins.iter().find(|(pinned, _)| *pinned == name) {
                writeln!(text, "pin = [{core}]")?;
            }
            writeln!(text, "metrics = \"127.0.0.1:{}\"", metrics.tcp()?)?;
            anyhow::Ok(())
        };
        for n in 1..=self.sequencers {
            let commands = format!("\ncommands = \"127.0.0.1:{}\"", ports.udp()?);
            node(&mut text, format!("sequencer-{n}"), "sequencer", commands, ports.both()?)?;
        }
        for n in 1..=self.engines {
            let mode = if n == 1 { "hot" } else { "warm" };
            node(&mut text, format!("engine-{n}"), "engine", format!("\nmode = \"{mode}\""), ports.udp()?)?;
        }
        for n in 1..=self.loggers {
            let events = if n > self.event_journals { "\nevents = false" } else { "" };
            node(&mut text, format!("logger-{n}"), "logger", events.to_owned(), ports.both()?)?;
        }
        for n in 1..=self.gateways {
            let fix = format!("\nfix = \"127.0.0.1:{}\"", ports.tcp()?);
            node(&mut text, format!("gateway-{n}"), "gateway", fix, ports.udp()?)?;
        }
        for n in 1..=self.supervisors {
            node(&mut text, format!("supervisor-{n}"), "supervisor", String::new(), ports.tcp()?)?;
        }
        for n in 1..=self.publishers {
            let (feed, depth) = (ports.udp()?, ports.udp()?);
            let groups = format!(
                "\nfeed_format = \"itch\"\nfeed = \"{}:{feed}\"\ndepth = \"{}:{depth}\"",
                group(7),
                group(7)
            );
            node(&mut text, format!("publisher-{n}"), "publisher", groups, ports.both()?)?;
        }
        for n in 1..=self.reporters {
            node(&mut text, format!("reporter-{n}"), "reporter", String::new(), ports.udp()?)?;
        }
        if self.relay {
            writeln!(text, "\n{}", relay_section(ports.tcp()?))?;
            node(&mut text, "relay-1".to_owned(), "relay", String::new(), ports.udp()?)?;
        }
        for n in 1..=self.webs {
            let (http, api) = (ports.tcp()?, ports.tcp()?);
            let mut more = format!(
                "\nhttp = \"127.0.0.1:{http}\"\napi = \"127.0.0.1:{api}\"\nkeys = \"{}\"",
                keys_of(n)
            );
            if self.admin {
                write!(more, "\nadmin = \"127.0.0.1:{}\"", ports.tcp()?)?;
                writeln!(text, "\n[[session]]\nid = {}\ncomp_id = \"NODE{n}\"", OWN_SESSIONS + n)?;
                writeln!(text, "max_rate = 0\nhard_rate = 0\nmax_in_flight = 0")?;
            }
            node(&mut text, format!("web-{n}"), "web", more, ports.udp()?)?;
        }
        for (name, nodes) in self.processes() {
            writeln!(text, "\n[[process]]\nname = \"{name}\"\nnodes = {nodes:?}")?;
        }
        self.market(&mut text)?;
        let is_development = self.shape == Shape::Development;
        for (section, keys) in DEVELOPMENT_SECTIONS {
            if is_development && !self.more.contains(section) {
                write!(text, "\n{section}\n{keys}")?;
            }
        }
        writeln!(text, "\n{}", self.more)?;
        Ok(text)
    }
}

/// Renders the `[relay]` section for a secondary site that listens on `port` of this machine. Both sites use
/// the same certificate.
fn relay_section(port: u16) -> String {
    format!(
        "[relay]\nto = \"127.0.0.1:{port}\"\nname = \"site.example\"\ncertificate = \"site.pem\"\nkey = \"site.key\"\nauthority = \"authority.pem\""
    )
}

/// The base id of the web nodes' trusted sessions: web node `n` has this id plus `n`.
const OWN_SESSIONS: usize = 900;

/// The file with the keys of a web node.
fn keys_of(web: usize) -> String {
    format!("web-{web}.keys")
}

/// The token of a web node's API key. It need not be secret, since the cluster is reachable only from this
/// machine.
#[must_use]
pub fn token_of(web: usize) -> String {
    format!("{:0>32}", format!("local-web-{web}"))
}

/// Opening balances that are larger than any run can spend. Shares are in the instrument's smallest unit.
const STARTING_MONEY: u64 = 1_000_000_000_000_000;
const STARTING_SHARES: u64 = 1_000_000_000_000;

impl Instrument {
    /// Formats a price as a decimal string.
    fn price(&self, price: i64) -> String {
        let unit = 10_i64.pow(self.price_decimals.into());
        format!("{}.{:0>digits$}", price / unit, price % unit, digits = self.price_decimals.into())
    }

    /// The price at which generated order flow starts.
    fn first_price(&self) -> i64 {
        self.start_price.unwrap_or(10_000 * self.tick)
    }

    /// Formats a quantity as a TOML value: an integer, or a quoted string if the instrument allows fractions.
    fn quantity(&self, units: u64) -> String {
        if self.qty_decimals == 0 {
            return units.to_string();
        }
        let unit = 10_u64.pow(self.qty_decimals.into());
        format!("\"{}.{:0>digits$}\"", units / unit, units % unit, digits = self.qty_decimals.into())
    }

    /// The quantity worth about `value` USD, rounded down to one significant digit and to whole lots, but at
    /// least one lot.
    fn quantity_worth(&self, value: u64) -> u64 {
        let price = u128::from(self.first_price().unsigned_abs().max(1));
        let quantity =
            u128::from(value) * 10_u128.pow((self.price_decimals + self.qty_decimals).into()) / price;
        let quantity = u64::try_from(quantity).unwrap_or(STARTING_SHARES);
        let digit = 10_u64.pow(quantity.checked_ilog10().unwrap_or(0));
        (quantity / digit * digit / self.lot * self.lot).max(self.lot)
    }
}

impl LocalPlan {
    /// Writes the currencies, the instruments, and a participant, account and session for each client. All
    /// instruments have funds checks enabled.
    ///
    /// Generated orders cross those of their own session, and jump between prices. So nothing here interrupts them: no
    /// self-trade prevention, no corridor, and no end of the day unless the plan has a calendar.
    fn market(&self, text: &mut String) -> anyhow::Result<()> {
        if !self.more.contains("[calendar]") {
            writeln!(text, "\n[calendar]\nby_hand = true")?;
        }
        if !self.more.contains("[customers]") {
            writeln!(text, "\n[customers]\nself_trade = \"allow\"")?;
        }
        writeln!(text, "\n[[currency]]\nid = 1\ncode = \"USD\"\ndecimals = 6")?;
        if self.has_euros {
            writeln!(text, "\n[[currency]]\nid = 2\ncode = \"EUR\"\ndecimals = 6")?;
        }
        let webs = (1..=self.webs).map(|n| format!("WEB{n}"));
        let guests = (1..=self.guests).map(|n| format!("GUEST{n}"));
        let clients = self.comp_ids().into_iter().map(|comp_id| (comp_id, None));
        let visitors = webs.chain(guests).map(|comp_id| (comp_id, self.visitor_money));
        for (at, (comp_id, money)) in clients.chain(visitors).enumerate() {
            let id = at + 1;
            let shares = |instrument: &Instrument| {
                let quantity = money.map_or(STARTING_SHARES, |money| instrument.quantity_worth(money / 4));
                format!("{{ symbol = \"{}\", qty = {} }}", instrument.symbol, instrument.quantity(quantity))
            };
            let shares = self.instruments.iter().map(shares).collect::<Vec<_>>().join(", ");
            let money = money.unwrap_or(STARTING_MONEY);
            writeln!(text, "\n[[participant]]\nid = {id}\nname = \"Owner {id}\"\nself_trade = \"allow\"")?;
            writeln!(text, "\n[[account]]\nid = {id}\nparticipant = {id}")?;
            writeln!(text, "money = [{{ currency = \"USD\", amount = \"{money}\" }}]\nshares = [{shares}]")?;
            writeln!(text, "\n[[session]]\nid = {id}\ncomp_id = \"{comp_id}\"\nparticipant = {id}")?;
            // Disable rate limits, so that load tests measure the cluster's capacity.
            writeln!(text, "max_rate = 0\nhard_rate = 0\nmax_in_flight = 0")?;
            if self.cancel_when_gone {
                writeln!(text, "cancel_when = \"gone\"")?;
            }
        }
        for (at, instrument) in self.instruments.iter().enumerate() {
            let Instrument { symbol, price_decimals, tick, qty_decimals, lot, .. } = instrument;
            let lot = instrument.quantity(*lot);
            writeln!(
                text,
                "\n[[instrument]]\nid = {}\nsymbol = \"{symbol}\"\nprice_decimals = {price_decimals}\ntick = {tick}\nlot = {lot}",
                at + 1
            )?;
            if *qty_decimals > 0 {
                writeln!(text, "quantity_decimals = {qty_decimals}")?;
            }
            writeln!(text, "currency = \"USD\"\nchecks = \"funds\"\nmaker_fee_ppm = 20\ntaker_fee_ppm = 50")?;
            writeln!(text, "dynamic_corridor = \"none\"")?;
            if self.publishers > 0 {
                // The highest price of ITCH, which keeps decimals beyond four if the tick needs them.
                let highest = u32::MAX / 10_u32.pow((*price_decimals).max(4).into());
                writeln!(text, "band_high = \"{highest}\"")?;
            }
            if let Some(percent) = self.collar_percent {
                let first = instrument.first_price();
                let collar = instrument.price(first * i64::from(percent) / 100);
                writeln!(text, "collar = \"{collar}\"\nreference = \"{}\"", instrument.price(first))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bus::GroupTransport;
    use exchange_config::ExchangeConfiguration as _;
    use node::Configuration;

    #[test]
    fn a_planned_cluster_is_a_valid_one() {
        let plan = LocalPlan {
            gateways: 2,
            publishers: 2,
            reporters: 1,
            relay: true,
            webs: 1,
            drop: Some("5%".to_owned()),
            ..LocalPlan::default()
        };
        let text = plan.text().unwrap();
        let cluster = Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        assert_eq!(cluster.nodes.len(), 2 + 2 + 3 + 2 + 3 + 2 + 1 + 1 + 1);
        assert_eq!(cluster.venue().sessions.len(), 4 + 1);
        let accounts: Vec<_> = cluster
            .venue()
            .sessions
            .iter()
            .filter_map(|session| cluster.venue().account_of(session))
            .collect();
        assert_eq!(accounts.len(), 5, "every session has an account");
        assert_eq!(cluster.faults.drop, 50);
    }

    #[test]
    fn the_nodes_of_the_core_share_the_processes_of_their_shape() {
        let parse = |plan: &LocalPlan| {
            Configuration::parse(Path::new("cluster.toml"), &plan.text().unwrap()).unwrap()
        };
        let cluster = parse(&LocalPlan { webs: 1, ..LocalPlan::of(Shape::ThreeHosts) });
        assert_eq!(cluster.process_names(), ["host-1", "host-2", "host-3", "web-1"]);
        assert_eq!(cluster.process_warnings(), [""; 0], "any one may die");
        let second: Vec<_> = cluster.process("host-2").unwrap().nodes().collect();
        assert_eq!(second, ["gateway-2", "sequencer-2", "engine-2", "logger-2", "supervisor-2"]);
        let more = parse(&LocalPlan { gateways: 4, ..LocalPlan::of(Shape::ThreeHosts) });
        assert!(more.process("host-1").unwrap().hosts("gateway-4"));
        assert_eq!(parse(&LocalPlan::of(Shape::Development)).process_names(), ["host-1"]);
        assert!(parse(&LocalPlan::default()).processes.is_empty());
    }

    #[test]
    fn visitors_have_believable_balances_and_prices_have_collars() {
        let plan = LocalPlan {
            webs: 1,
            visitor_money: Some(1_000_000),
            collar_percent: Some(20),
            ..LocalPlan::default()
        };
        let text = plan.text().unwrap();
        Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        let visitor = "money = [{ currency = \"USD\", amount = \"1000000\" }]\nshares = [{ symbol = \"AMZN\", qty = 1000 }, \
                       { symbol = \"BTC-USD\", qty = 2 }, { symbol = \"ETH-USD\", qty = 80 }, { symbol = \"EUR-USD\", qty = 200000 }]";
        assert_eq!(text.matches(visitor).count(), 1, "{text}");
        assert!(text.contains("collar = \"44.7900\"\nreference = \"223.9500\""), "{text}");
    }

    #[test]
    fn an_instrument_can_be_traded_in_fractions() {
        let mut plan = LocalPlan { webs: 1, visitor_money: Some(1_000_000), ..LocalPlan::default() };
        (plan.instruments[1].qty_decimals, plan.instruments[1].lot) = (4, 100);
        let text = plan.text().unwrap();
        let cluster = Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        let terms = cluster.venue().instruments[1];
        assert_eq!((terms.quantity_decimals(), { terms.lot }.0), (4, 100));
        assert_eq!(text.matches("{ symbol = \"BTC-USD\", qty = \"2.0000\" }").count(), 1, "{text}");
    }

    #[test]
    fn the_groups_of_a_plan_are_valid_for_aeron() {
        let plan = LocalPlan {
            transport: Transport::Aeron,
            aeron: Some("/dev/shm/driver".into()),
            ..LocalPlan::default()
        };
        let cluster = Configuration::parse(Path::new("cluster.toml"), &plan.text().unwrap()).unwrap();
        let GroupTransport::Aeron(options) = cluster.network.carrier else { panic!("it is planned") };
        assert_eq!(options.directory, Path::new("/dev/shm/driver"));
    }

    #[test]
    fn two_plans_have_different_ports_and_groups() {
        let addresses = |text: &str| -> Vec<String> {
            let quoted = text.split('"').skip(1).step_by(2);
            quoted.filter(|value| value.contains(':')).map(str::to_owned).collect()
        };
        let (one, other) = (LocalPlan::default().text().unwrap(), LocalPlan::default().text().unwrap());
        for address in addresses(&one) {
            assert!(!addresses(&other).contains(&address), "both have {address}");
        }
    }
}

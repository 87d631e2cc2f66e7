//! What a run is: which gateways, clients and instruments, how fast, and for how long.

use crate::connection::GatewayTls;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::AccountId;
use fix::Secret;
use launcher::{Instrument, LocalPlan};
use node::{Configuration, ThreadConfig};
use secrets::GatewayAddress;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use wire::Nanos;

/// The most sessions of one run.
pub const MAX_SESSIONS: usize = 1_000;
/// The most requests per second that a schedule can ask for.
pub const MAX_RATE: u64 = 10_000_000;

/// The rate at which requests are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// Open loop: this number of requests per second over all sessions, on a constant schedule that does not wait for answers.
    Rate(u64),
    /// Closed loop: each session keeps this number of requests unanswered.
    Window(u32),
    /// Only for a replay: as recorded, but this many times faster.
    Recorded {
        /// 1 is the recorded speed.
        times: u32,
    },
}

/// The end of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunLength {
    /// After this time.
    Time(Nanos),
    /// After this number of requests (orders, cancels and replaces together).
    Requests(u64),
    /// Only for a replay: at the end of the file.
    All,
}

/// The kind of generated flow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FlowShape {
    /// A market: orders, cancels, replaces and trades around a mid price that moves.
    #[default]
    Market,
    /// The same with full books, to look at: each session always has dozens of orders, spread over many prices.
    Deep,
    /// Only orders, so far from the mid price that they rest.
    Resting,
}

/// The files that a run writes, if any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Files {
    /// One row for each request, written at the end ([`crate::records`]).
    pub requests: Option<PathBuf>,
    /// One row for each ExecutionReport, written on arrival.
    pub executions: Option<PathBuf>,
}

impl Files {
    /// Both files, under the names that the checker looks for.
    #[must_use]
    pub fn in_directory(directory: &Path) -> Self {
        Self {
            requests: Some(directory.join("requests.csv")),
            executions: Some(directory.join("executions.csv")),
        }
    }
}

/// A run. Begin with [`Plan::new`] and change the fields that shall differ.
#[derive(Clone, Debug)]
pub struct Plan {
    /// FIX addresses; session *i* connects to gateway *i* modulo their number.
    pub gateways: Vec<SocketAddr>,
    /// `None` if those addresses have no TLS.
    pub tls: Option<GatewayTls>,
    /// TargetCompID(56): the exchange.
    pub exchange: String,
    /// SenderCompID(49) of each session.
    pub clients: Vec<String>,
    /// Password(554) of the Logons, by CompID. A session that is not listed sends none.
    pub passwords: BTreeMap<String, Secret>,
    /// Account(1) of each session's orders, by the session's index. A missing or zero account is not sent.
    pub accounts: Vec<AccountId>,
    /// The traded instruments.
    pub instruments: Vec<Instrument>,
    /// The rate at which requests are sent.
    pub pace: Pace,
    /// The end of the run.
    pub amount: RunLength,
    /// The seed of the generated flow. The flow also depends on the reports that arrive.
    pub seed: u64,
    /// The kind of generated flow.
    pub shape: FlowShape,
    /// Core and priority of the thread. By default it is an ordinary thread that sleeps, since the cores belong to the system under test.
    pub thread: ThreadConfig,
    /// How long the connection and the answer to a Logon may take.
    pub logon_timeout: Nanos,
    /// How long to wait for answers after the last request.
    pub answer_timeout: Nanos,
    /// Whether a session logs on again after a lost connection, at the next gateway that accepts it. The outcome of its unanswered
    /// requests stays unknown; nothing is sent a second time.
    pub reconnect: bool,
    /// Whether every second session answers a ResendRequest with a gap fill, as most brokers' engines do.
    pub some_gap_fill: bool,
    /// How often progress is reported.
    pub progress_every: Nanos,
    /// The files to write.
    pub files: Files,
}

/// A recorded day to replay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recording {
    /// A LOBSTER message file, plain or compressed.
    pub path: PathBuf,
}

/// Why a plan is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// No address.
    #[error("no gateway: name at least one FIX address")]
    NoGateway,
    /// No session.
    #[error("no client: name at least one CompID that the configuration has as a session")]
    NoClient,
    /// Too many sessions.
    #[error("{0} clients: one run drives at most {MAX_SESSIONS}")]
    TooManyClients(usize),
    /// The same CompID twice.
    #[error("client {0} is named twice: each session has its own CompID")]
    ClientTwice(String),
    /// Nothing to trade.
    #[error("no instrument: name at least one that the configuration lists")]
    NoInstrument,
    /// More than a request can name.
    #[error("{0} instruments: one run trades at most 65535")]
    TooManyInstruments(usize),
    /// A tick, lot or number of decimals that fits no price or quantity.
    #[error(
        "instrument {0}: tick and lot must be above zero, price_decimals and quantity_decimals at most 18, a start price at least 200 ticks"
    )]
    Instrument(String),
    /// A pace of zero.
    #[error("the pace must be above zero, a rate at most {MAX_RATE} per second")]
    Pace,
    /// A pace or amount for replays.
    #[error("recorded pace and \"all\" belong to a replay: give a rate or a window, and a time or a number")]
    OnlyReplay,
    /// Replays trade one instrument.
    #[error("a replay trades one instrument, the plan names {0}")]
    OneInstrument(usize),
    /// A replay needs a counterparty.
    #[error(
        "a replay needs at least two clients: executions come from another session than the one that owns the order"
    )]
    TwoClients,
}

impl Plan {
    /// These clients trade these instruments through these gateways: 32 unanswered requests per session, for ten seconds, exchange
    /// `LOCKSTEP`, seed 1.
    #[must_use]
    pub fn new(gateways: Vec<SocketAddr>, clients: Vec<String>, instruments: Vec<Instrument>) -> Self {
        Self {
            gateways,
            tls: None,
            exchange: "LOCKSTEP".into(),
            clients,
            passwords: BTreeMap::new(),
            accounts: Vec::new(),
            instruments,
            pace: Pace::Window(32),
            amount: RunLength::Time(Nanos(10 * Nanos::SECOND.0)),
            seed: 1,
            shape: FlowShape::Market,
            thread: ThreadConfig::ORDINARY,
            logon_timeout: Nanos(10 * Nanos::SECOND.0),
            answer_timeout: Nanos(10 * Nanos::SECOND.0),
            reconnect: false,
            some_gap_fill: false,
            progress_every: Nanos::SECOND,
            files: Files::default(),
        }
    }

    /// The same plan with the accounts that the cluster's configuration gives the clients' sessions.
    #[must_use]
    pub fn with_accounts(mut self, configuration: &Configuration) -> Self {
        let account = |client: &String| {
            let session = configuration.venue().sessions.iter().find(|session| session.comp_id == *client);
            session.and_then(|session| configuration.venue().account_of(session)).unwrap_or_default()
        };
        self.accounts = self.clients.iter().map(account).collect();
        self
    }

    /// The checks for both kinds of runs.
    fn check(&self) -> Result<(), PlanError> {
        if self.gateways.is_empty() {
            return Err(PlanError::NoGateway);
        }
        if self.clients.is_empty() || self.clients.iter().any(String::is_empty) {
            return Err(PlanError::NoClient);
        }
        if self.clients.len() > MAX_SESSIONS {
            return Err(PlanError::TooManyClients(self.clients.len()));
        }
        let mut sorted: Vec<_> = self.clients.iter().collect();
        sorted.sort();
        if let Some(pair) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(PlanError::ClientTwice(pair[0].clone()));
        }
        if self.instruments.is_empty() {
            return Err(PlanError::NoInstrument);
        }
        if self.instruments.len() > usize::from(u16::MAX) {
            return Err(PlanError::TooManyInstruments(self.instruments.len()));
        }
        for instrument in &self.instruments {
            let low_start = |start: i64| start / instrument.tick.max(1) < super::flow::MIN_MID_TICKS;
            if instrument.symbol.is_empty()
                || instrument.tick <= 0
                || instrument.lot == 0
                || instrument.price_decimals.max(instrument.qty_decimals) > fix::decimal::MAX_DECIMALS
                || instrument.start_price.is_some_and(low_start)
            {
                return Err(PlanError::Instrument(instrument.symbol.clone()));
            }
        }
        match self.pace {
            Pace::Rate(1..=MAX_RATE) | Pace::Window(1..) | Pace::Recorded { times: 1.. } => Ok(()),
            _ => Err(PlanError::Pace),
        }
    }

    /// Checks the plan for generated flow.
    pub fn check_flow(&self) -> Result<(), PlanError> {
        self.check()?;
        if matches!(self.pace, Pace::Recorded { .. }) || self.amount == RunLength::All {
            return Err(PlanError::OnlyReplay);
        }
        Ok(())
    }

    /// Checks the plan for recorded flow.
    pub fn check_replay(&self) -> Result<(), PlanError> {
        self.check()?;
        if self.instruments.len() != 1 {
            return Err(PlanError::OneInstrument(self.instruments.len()));
        }
        if self.clients.len() < 2 {
            return Err(PlanError::TwoClients);
        }
        Ok(())
    }
}

/// The FIX addresses of all gateways.
#[must_use]
pub fn fix_addresses(configuration: &Configuration) -> Vec<SocketAddr> {
    GatewayAddress::all(configuration, false).iter().map(|address| address.socket).collect()
}

/// Load by all sessions of a cluster with the default instruments, through all gateways.
#[must_use]
pub fn plan_for_cluster(configuration: &Configuration) -> Plan {
    let gateways = fix_addresses(configuration);
    let clients = configuration.venue().sessions.iter().map(|session| session.comp_id.clone()).collect();
    Plan {
        exchange: configuration.fix.comp_id.clone(),
        ..Plan::new(gateways, clients, LocalPlan::default().instruments).with_accounts(configuration)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan() -> Plan {
        let amazon = Instrument {
            symbol: "AMZN".into(),
            price_decimals: 4,
            tick: 100,
            qty_decimals: 0,
            lot: 1,
            start_price: None,
        };
        Plan::new(vec!["127.0.0.1:1".parse().unwrap()], vec!["A".into(), "B".into()], vec![amazon])
    }

    #[test]
    fn an_invalid_plan_is_refused_with_the_reason() {
        assert_eq!(plan().check_flow(), Ok(()));
        assert_eq!(plan().check_replay(), Ok(()));
        let twice = Plan { clients: vec!["A".into(), "A".into()], ..plan() };
        assert_eq!(twice.check_flow(), Err(PlanError::ClientTwice("A".into())));
        assert_eq!(Plan { gateways: vec![], ..plan() }.check_flow(), Err(PlanError::NoGateway));
        assert_eq!(Plan { pace: Pace::Rate(0), ..plan() }.check_flow(), Err(PlanError::Pace));
        assert_eq!(Plan { amount: RunLength::All, ..plan() }.check_flow(), Err(PlanError::OnlyReplay));
        assert_eq!(Plan { clients: vec!["A".into()], ..plan() }.check_replay(), Err(PlanError::TwoClients));
        let mut flat = plan();
        flat.instruments[0].tick = 0;
        assert_eq!(flat.check_flow(), Err(PlanError::Instrument("AMZN".into())));
    }

    #[test]
    fn a_client_trades_for_the_account_that_the_configuration_gives_its_session() {
        let text = LocalPlan::default().text().unwrap();
        let cluster = Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        let clients = vec!["CLIENT3".to_owned(), "UNKNOWN".to_owned()];
        let load = Plan::new(Vec::new(), clients, Vec::new()).with_accounts(&cluster);
        assert_eq!(load.accounts, [AccountId(3), AccountId(0)]);
    }
}

//! `lockstep limits` shows the utilization of the exchange's capacity limits, and `lockstep raise-limit`
//! raises one at run time.

use super::commands::{ToCommands, WithIdentity};
use super::{ClusterArgs, Identity, InstructionClient, name, why};
use anyhow::{Context, bail, ensure};
use cluster::status::Detail;
use cluster::{AdminCommand, EngineMode, Role};
use exchange::Limits;
use exchange_config::{ExchangeConfiguration as _, LimitsEntry, PermissionEntry};
use exchange_control::commands;
use exchange_messages::AccountId;
use exchange_messages::command::{RaiseLimit, SetLimits, SetPermission};
use exchange_messages::terms::EngineLimit;
use launcher::stdout;
use node::{Configuration, LimitUsage, Supplement};
use serde_json::json;
use std::collections::BTreeMap;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use watch::board::StatusBoard;
use watch::monitor::ClusterMonitor;
use wire::operators::OperatorAction;
use wire::{Nanos, OperatorName, ReasonText};

/// How long to wait for an engine's report: each sends one twice a second.
const REPORT_TIMEOUT: Nanos = Nanos(3 * Nanos::SECOND.0);

/// The arguments of `lockstep limits`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct LimitsArgs {
    /// The number of an account whose limits and permissions are set to those of the configuration.
    #[arg(requires_all = ["by", "why"])]
    account: Option<u32>,
    /// Print one JSON document.
    #[arg(long, conflicts_with = "account")]
    json: bool,
    /// The operator's name: 16 ASCII characters at most. It is recorded in the log.
    #[arg(long, value_name = "NAME", value_parser = name, requires = "account")]
    by: Option<OperatorName>,
    /// The reason: 32 ASCII characters at most. It is recorded in the log.
    #[arg(long, value_name = "TEXT", value_parser = why, requires = "account")]
    why: Option<ReasonText>,
    /// The operator's key, made by `lockstep operator`. Required if the configuration lists operators.
    #[arg(long, value_name = "FILE", requires = "account")]
    key: Option<PathBuf>,
    /// Write the instruction into this file instead of sending it. A second operator can `lockstep approve`
    /// it within a day.
    #[arg(long, value_name = "FILE", requires = "account")]
    hand_over: Option<PathBuf>,
    /// Do not ask for a confirmation.
    #[arg(long, requires = "account")]
    yes: bool,
    #[command(flatten)]
    target: ClusterArgs,
}

impl LimitsArgs {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        let Self { account, by, why, key, hand_over, yes, target, .. } = self.clone();
        match (account, by, why) {
            (Some(account), Some(by), Some(why)) => {
                let identity = Identity { by, why, key, hand_over, yes };
                WithIdentity::new(AccountLimitsArgs { account }, identity, target).run()
            }
            _ => self.show(),
        }
    }

    /// Prints the utilization of the exchange's limits.
    fn show(&self) -> anyhow::Result<()> {
        let usage = limits_of_cluster(&Configuration::load(&self.target.config)?, self.target.interface)?;
        if self.json {
            let list = |all: &[LimitUsage]| {
                all.iter()
                    .map(|limit| json!({ "name": limit.name, "used": limit.used, "limit": limit.value }))
                    .collect::<Vec<_>>()
            };
            writeln!(
                stdout(),
                "{:#}",
                json!({ "limits": list(&usage.limits), "tables": list(&usage.tables) })
            )?;
        } else {
            write!(stdout(), "{}", table(&[usage.limits, usage.tables].concat()))?;
        }
        Ok(())
    }
}

/// Fetches the limit utilization from the hot engine, or from any engine if none is hot.
fn limits_of_cluster(
    configuration: &Configuration,
    interface: Option<Ipv4Addr>,
) -> anyhow::Result<Supplement> {
    let mut monitor = ClusterMonitor::open(configuration.clone(), interface)?;
    let until = monitor.now().saturating_add(REPORT_TIMEOUT);
    while hot_engine(&monitor.board, configuration).is_none() && monitor.now() < until {
        monitor.poll(&mut |_, _| {})?;
    }
    let found = hot_engine(&monitor.board, configuration).or_else(|| {
        engines(&monitor.board, configuration).map(|(_, found)| found).find(|found| !found.limits.is_empty())
    });
    let found =
        found.context("no engine has reported its limits: does the cluster run (`lockstep status`)?")?;
    Ok(found.clone())
}

/// The engines that have reported, with their addresses.
fn engines<'a>(
    board: &'a StatusBoard,
    configuration: &'a Configuration,
) -> impl Iterator<Item = (Ipv4Addr, &'a Supplement)> {
    let engines = configuration.nodes_of(Role::Engine);
    engines.filter_map(|node| Some((*node.address.ip(), board.supplement(node.id)?)))
}

/// The hot engine's supplement, the extra status report with its limits and rules version. Returns `None`
/// until a hot engine has reported its limits.
pub(super) fn hot_engine<'a>(
    board: &'a StatusBoard,
    configuration: &Configuration,
) -> Option<&'a Supplement> {
    let statuses = configuration.nodes_of(Role::Engine).filter_map(|node| board.status(node.id));
    // An engine on a host that is cut off still calls itself hot.
    let hot = statuses.filter(|status| matches!(status.detail, Detail::Engine { mode: EngineMode::Hot, .. }));
    let hot = hot.max_by_key(|status| status.epoch)?;
    board.supplement(hot.node).filter(|found| !found.limits.is_empty())
}

fn table(usage: &[LimitUsage]) -> String {
    let line = |LimitUsage { name, used, value }: &LimitUsage| {
        let percent = u64::from(*used) * 100 / u64::from(*value).max(1);
        format!("{name}\t{used}\t{value}\t{percent} %")
    };
    watch::columns::align(["LIMIT\tUSED\tOF\tFULL".to_owned()].into_iter().chain(usage.iter().map(line)))
        + "Trades are kept up to their limit, so it is no sign of a shortage. ledger_accounts and holds grow with names.\nTo raise one: lockstep raise-limit NAME VALUE\n"
}

/// `lockstep limits ACCOUNT`.
#[derive(Clone, Debug, clap::Args)]
struct AccountLimitsArgs {
    account: u32,
}

impl ToCommands for AccountLimitsArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let (account, shown) = (AccountId(self.account), configuration.path.display());
        let entry = configuration.venue().accounts.iter().find(|entry| entry.id == account);
        let entry = entry.filter(|entry| !entry.limits.is_empty() || !entry.permissions.is_empty());
        let entry = entry.with_context(|| {
            format!("{shown} lists no limits or permissions of account {account}: write it there first, for all nodes")
        })?;
        let (log, _) = crate::commands::configuration::definitions(configuration)?;
        let limits = entry.limits.iter().map(|&LimitsEntry { instrument, limits }| {
            let limits = limits.over(log.limits_of(account, instrument));
            AdminCommand::of(&SetLimits { account, instrument, limits, act })
        });
        let permissions = entry.permissions.iter().map(|&PermissionEntry { instrument, permission }| {
            AdminCommand::of(&SetPermission { account, instrument, permission, reserved: [0; 7], act })
        });
        Ok(limits.chain(permissions).collect())
    }
}

/// The arguments of `lockstep raise-limit`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct RaiseLimitArgs {
    /// The limit, as in the section [engine] of the configuration.
    #[arg(value_name = "LIMIT", value_parser = limit_named)]
    limit: EngineLimit,
    /// Its new value, such as 1000000 or 1_000_000.
    #[arg(value_name = "VALUE", value_parser = parse_value)]
    value: u32,
}

fn limit_named(text: &str) -> Result<EngineLimit, String> {
    EngineLimit::ALL
        .into_iter()
        .find(|limit| limit.name() == text)
        .ok_or_else(|| format!("the limits are {}", EngineLimit::ALL.map(EngineLimit::name).join(", ")))
}

fn parse_value(text: &str) -> Result<u32, String> {
    text.replace('_', "").parse().map_err(|error| format!("{error}"))
}

impl ToCommands for RaiseLimitArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        let Self { limit, value } = *self;
        let mut limits = Limits::default();
        limits.set(limit, value);
        limits.check()?;
        Ok(vec![commands::raise_limit(limit, value, act)])
    }
}

impl RaiseLimitArgs {
    pub(super) fn of(command: &RaiseLimit) -> Self {
        Self { limit: command.limit, value: command.value }
    }

    /// Fails if the new value does not exceed the current one, or if an engine might lack the memory for it.
    /// Such an engine would crash on this command after every restart.
    pub(super) fn check(&self, client: &InstructionClient) -> anyhow::Result<()> {
        let (board, configuration) = (&client.monitor.board, client.configuration());
        let silent = configuration.nodes_of(Role::Engine).filter(|node| board.supplement(node.id).is_none());
        let silent: Vec<_> = silent.map(|node| &*node.name).collect();
        ensure!(
            silent.is_empty(),
            "the free memory of {} is not known: start it first. If it is gone permanently, use a --config without it",
            silent.join(", ")
        );
        let hot = hot_engine(board, configuration)
            .context("no hot engine has reported its limits: see `lockstep status`")?;
        let free = engines(board, configuration).map(|(host, found)| (host, found.free_memory));
        self.check_capacity(&hot.limits, free)
    }

    fn check_capacity(
        &self,
        usage: &[LimitUsage],
        free: impl Iterator<Item = (Ipv4Addr, Option<u64>)>,
    ) -> anyhow::Result<()> {
        let mut limits = Limits::default();
        for limit in EngineLimit::ALL {
            if let Some(known) = usage.iter().find(|known| known.name == limit.name()) {
                limits.set(limit, known.value);
            }
        }
        let (name, present) = (self.limit.name(), limits.get(self.limit));
        ensure!(self.value > present, "{name} is {present} already: a limit can only be raised");
        let before = limits.memory();
        limits.set(self.limit, self.value);
        let more = limits.memory().saturating_sub(before);
        // Sum the requirement per host, since engines on the same host share its memory.
        let mut hosts: BTreeMap<Ipv4Addr, (u64, u64)> = BTreeMap::new();
        for (host, free) in free {
            let Some(free) = free else { continue };
            let (engines, least) = hosts.entry(host).or_insert((0, free));
            (*engines, *least) = (*engines + 1, free.min(*least));
        }
        for (host, (engines, free)) in hosts {
            if engines * more > free {
                bail!(
                    "{name} = {} needs up to {} MiB more at {host}, where {} MiB are free: choose a lower value, or give the host more memory",
                    self.value,
                    (engines * more) >> 20,
                    free >> 20
                );
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usage() -> Vec<LimitUsage> {
        vec![LimitUsage { name: "names".into(), used: 8, value: 1_000 }]
    }

    #[test]
    fn a_limit_is_raised_only_where_the_hosts_have_the_memory() {
        let raise = |value, free: &[(u8, Option<u64>)]| {
            let hosts = free.iter().map(|(host, free)| (Ipv4Addr::new(10, 0, 0, *host), *free));
            let args = RaiseLimitArgs { limit: EngineLimit::Names, value };
            args.check_capacity(&usage(), hosts).map_err(|error| error.to_string())
        };
        assert!(raise(1_000, &[]).is_err_and(|why| why.contains("names is 1000 already")));
        assert_eq!(raise(1_000_000, &[(1, None), (2, Some(1 << 30))]), Ok(()));
        // Each id takes 96 bytes.
        let rejection = raise(1_000_000, &[(1, Some(1 << 30)), (2, Some(150 << 20)), (2, Some(150 << 20))]);
        assert!(rejection.is_err_and(|why| why.contains("182 MiB more at 10.0.0.2, where 150 MiB are free")));
    }

    #[test]
    fn names_and_values_are_read_as_in_the_configuration() {
        assert_eq!(limit_named("resting_orders"), Ok(EngineLimit::RestingOrders));
        assert!(
            limit_named("orders").is_err_and(|why| why.contains("instruments, sessions, resting_orders"))
        );
        assert_eq!(parse_value("1_000_000"), Ok(1_000_000));
        assert!(parse_value("-1").is_err() && parse_value("5000000000").is_err());
    }

    #[test]
    fn the_table_shows_how_full_each_limit_is() {
        let usage = [LimitUsage { name: "sessions".into(), used: 3_500, value: 4_096 }];
        let table = table(&usage);
        assert!(table.starts_with("LIMIT     USED  OF    FULL\nsessions  3500  4096  85 %\n"), "{table}");
    }
}

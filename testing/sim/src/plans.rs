//! The plans of the exchange, and its market.

use super::clients::{binary, further_accounts, makers, overload};
use cluster::Role;
use cluster::{AdminCommand, Schema};
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use node::configuration::Durability;
use node::configuration::UncommittedLimit;
use simulator::faults::{InjectedFault, PlannedFault};
use simulator::plan::{Lookups, Plan, Subject, configuration_text};
use simulator::random::Random;
use std::fmt;
use std::fmt::Write;
use std::path::Path;
use wire::Nanos;
use wire::{Event, Frame, FrameError, Rules};

/// Seeds the cluster and the faults of a plan with market makers.
const MAKER_SEED: u64 = 0x6D61_6B65_7273_0000;

/// Seeds the cluster and the fault of a plan with a greedy member.
const OVERLOAD_SEED: u64 = 0x6772_6565_6479_0000;

const EXCHANGE: Subject = Subject { dialect: exchange_config::DIALECT, sections: market_text };

/// The exchange, with sequencers that begin a new log under the last rules below the floor.
#[derive(Debug)]
struct OldRules;

impl Schema for OldRules {
    fn name(&self) -> Option<&'static str> {
        None
    }

    fn newest_rules(&self) -> Rules {
        Rules(Rules::FLOOR.0 - 1)
    }

    fn check_request(&self, frame: &Frame<'_>) -> Result<Option<usize>, FrameError> {
        EXCHANGE.dialect.schema.check_request(frame)
    }

    fn required_rules(&self, command: &AdminCommand) -> Option<Rules> {
        EXCHANGE.dialect.schema.required_rules(command)
    }

    fn describe_command(&self, to: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result {
        EXCHANGE.dialect.schema.describe_command(to, frame)
    }

    fn describe_event(&self, to: &mut fmt::Formatter<'_>, event: &Event<'_>) -> fmt::Result {
        EXCHANGE.dialect.schema.describe_event(to, event)
    }
}

/// The plan of a seed whose log begins below the floor of the rules. The market opens one second into the run,
/// which is before the operator activates the newest rules.
///
/// # Panics
/// As [`of`].
#[must_use]
pub fn with_old_rules(seed: u64) -> Plan {
    let calendar = r#"
[calendar]
zone = "UTC"
weekdays = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]
open = "08:00:01"
close = "09:00:00"
"#;
    Plan::with_text(
        Subject { dialect: node::Dialect { schema: &OldRules, ..EXCHANGE.dialect }, ..EXCHANGE },
        seed,
        |text| text.replace(BY_HAND, calendar),
    )
}

/// The plan of a seed with wrong clocks and bit rot, in the middle of a trading day.
///
/// # Panics
/// As [`of`].
#[must_use]
pub fn with_host_faults(seed: u64) -> Plan {
    const CALENDAR: &str = r#"
[calendar]
zone = "UTC"
weekdays = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]
open = "07:59:00"
close = "08:01:00"
"#;
    let text = configuration_text(EXCHANGE, 1, 1, 1, 1, Durability::Synced, &mut Random::new(0))
        .replace(BY_HAND, CALENDAR);
    let mut plan = Plan { has_host_faults: true, ..of(seed) };
    plan.configuration.venue_mut().calendar = Configuration::parse(Path::new("simulated.toml"), &text)
        .unwrap_or_else(|error| panic!("the simulator's calendar is refused: {error}"))
        .venue()
        .calendar
        .clone();
    plan
}

/// The plan of a seed.
///
/// # Panics
/// If the cluster's configuration is refused, which is a bug of the simulator.
#[must_use]
pub fn of(seed: u64) -> Plan {
    Plan::with_text(EXCHANGE, seed, |text| text)
}

/// The plan of a seed with a client of the binary protocol beside those of FIX.
///
/// # Panics
/// As [`of`].
#[must_use]
pub fn with_binary_client(seed: u64) -> Plan {
    let session = member_text(binary::NUMBER, binary::COMP_ID);
    // The configuration's commands must fit into the frames that can be uncommitted.
    Plan::with_text(EXCHANGE, seed, |text| text.replace("uncommitted = 48", "uncommitted = 56") + &session)
}

/// The plan of a seed with contracts and a binary client. The others have several accounts each, and slices are short, so
/// that a settlement takes several.
///
/// # Panics
/// As [`of`].
#[must_use]
pub fn with_contracts(seed: u64) -> Plan {
    let plan = Plan::with_text(EXCHANGE, seed, |mut text| {
        for client in 1..=text.matches("comp_id = \"CLIENT").count() as u32 {
            for account in further_accounts(client) {
                let money = r#"[{ currency = "USD", amount = "100" }]"#;
                let _ =
                    writeln!(text, "[[account]]\nid = {account}\nparticipant = {client}\nmoney = {money}");
            }
        }
        // The configuration's commands must fit into the frames that can be uncommitted.
        text.replace("uncommitted = 48", "uncommitted = 96")
            .replace("accounts = 16", "accounts = 32")
            .replace("resting_orders = 4096", "resting_orders = 1024")
            + &member_text(binary::NUMBER, binary::COMP_ID)
    });
    Plan { has_contracts: true, ..plan }
}

/// A short plan with market makers in both protocols, who exceed their rates and change between two or three gateways. Logs are
/// synced, so no fault excuses a missing answer.
///
/// # Panics
/// As [`of`].
#[must_use]
pub fn with_makers(seed: u64) -> Plan {
    with_maker_rates(seed, &[40, 150, 600])
}

/// The same with makers who stay within their rates, and send more at once than the gateways take.
///
/// # Panics
/// As [`of`].
#[must_use]
pub fn with_floods(seed: u64) -> Plan {
    let mut plan = Plan { has_floods: true, ..with_maker_rates(seed, &[50_000]) };
    plan.configuration.rings.uncommitted = UncommittedLimit::fixed(64);
    // With 64 or 128 slots, the command ring can fill while a cancel waits for earlier rejections to be logged. With
    // 1,024, requests are rejected only because too many are unanswered.
    plan.configuration.rings.commands = [64, 128, 1_024][seed as usize / 3 % 3];
    plan
}

/// A greedy and a polite member at one gateway, with disks too slow for the greedy one. Once their progress has been
/// checked, the leading sequencer or the hot engine crashes under that load.
///
/// # Panics
/// As [`of`].
#[must_use]
pub fn with_greedy_member(seed: u64) -> Plan {
    let mut random = Random::new(seed ^ OVERLOAD_SEED);
    let text = configuration_text(EXCHANGE, 3, 1, 1, 2, Durability::Synced, &mut random);
    let mut plan = Plan::with_text(EXCHANGE, seed, |_| text);
    // The log takes at most 64 commands for each sync of 40 ms, which is 1,600 a second.
    plan.disks.sync = Nanos::from_millis(40);
    (plan.configuration.rings.uncommitted, plan.configuration.rings.commands) =
        (UncommittedLimit::fixed(64), 1_024);
    // The slow disks must cause no failover, and lost messages no delay beyond the checked limits.
    plan.configuration.timing.failover = Nanos::from_millis(200);
    (plan.raft.loss, plan.quality.loss) = (0, plan.quality.loss.min(5));
    let fault = *random.pick(&[InjectedFault::CrashLeader, InjectedFault::CrashHotEngine]);
    let crash = PlannedFault { at: overload::CHECKED_UNTIL, lasts: Nanos::from_millis(100), fault };
    Plan {
        clients: 2,
        // They trade until the fault is over.
        requests: u32::MAX,
        think_time: Nanos::from_millis(10),
        fault_period: crash.at.saturating_add(Nanos::from_millis(400)),
        extra_faults: vec![crash],
        has_greedy_member: true,
        ..plan
    }
}

fn with_maker_rates(seed: u64, rates: &[u32]) -> Plan {
    let mut random = Random::new(seed ^ MAKER_SEED);
    let gateways = *random.pick(&[2, 2, 3]);
    let mut text = configuration_text(EXCHANGE, 3, 1, gateways, 1, Durability::Synced, &mut random);
    let members = makers::NUMBERS.map(|number| (number, makers::comp_id(number)));
    for (number, comp_id) in members.into_iter().chain([(binary::NUMBER, binary::COMP_ID.to_owned())]) {
        text += &format!("{}max_rate = {}\n", member_text(number, &comp_id), random.pick(rates));
    }
    let plan = Plan::with_text(EXCHANGE, seed, |_| text.replace("uncommitted = 48", "uncommitted = 64"));
    let fault_period = random.time(Nanos::from_millis(400), Nanos::from_millis(700));
    let nodes = &plan.configuration.nodes;
    let gateways: Vec<_> = (0..nodes.len()).filter(|at| nodes[*at].role == Role::Gateway).collect();
    let extra_faults = (0..random.between(1, 3)).map(|_| {
        let fault = random.pick(&[
            InjectedFault::Crash,
            InjectedFault::Crash,
            InjectedFault::Freeze,
            InjectedFault::DropOutgoing,
        ]);
        let at = random.time(Nanos::from_millis(150), fault_period);
        PlannedFault {
            at,
            lasts: random.tailed(Nanos::from_millis(30)),
            fault: fault(*random.pick(&gateways)),
        }
    });
    Plan {
        extra_faults: extra_faults.collect(),
        clients: 1,
        requests: 60,
        think_time: Nanos(fault_period.0 / 60),
        fault_period,
        fault_count: seed as usize % 3,
        has_makers: true,
        ..plan
    }
}

/// [`Plan::shared_processes`] for the exchange.
#[must_use]
pub fn with_shared_processes(seed: u64) -> Plan {
    Plan::shared_processes(EXCHANGE, seed)
}

/// [`Plan::network_faults`] for the exchange.
#[must_use]
pub fn with_network_faults(seed: u64) -> Plan {
    Plan::network_faults(EXCHANGE, seed)
}

/// [`Plan::recovery`] for the exchange.
#[must_use]
pub fn with_recovery(seed: u64) -> Plan {
    Plan::recovery(EXCHANGE, seed)
}

/// A recovery, during which an operator ends contracts that it looks up in any logger.
#[must_use]
pub fn with_lookups(seed: u64, lookups: Lookups) -> Plan {
    let sections = |clients, random: &mut Random| {
        market_text(clients, random).replace("instruments = 16", "instruments = 256")
    };
    let plan = Plan::recovery(Subject { sections, ..EXCHANGE }, seed);
    Plan { lookups: Some(lookups), ..plan }
}

/// [`Plan::removals`] for the exchange.
#[must_use]
pub fn with_removals(seed: u64) -> Plan {
    Plan::removals(EXCHANGE, seed)
}

/// The calendar of the market, unless a plan replaces it.
const BY_HAND: &str = "[calendar]\nby_hand = true\n";

/// A participant with an account and a session, which all have this number. Keys that follow are the session's.
fn member_text(number: u32, comp_id: &str) -> String {
    format!(
        r#"
[[participant]]
id = {number}
name = "{comp_id}"
self_trade = "allow"

[[account]]
id = {number}
participant = {number}
money = [{{ currency = "USD", amount = "100000" }}]
shares = [{{ symbol = "ABC", qty = 300 }}]

[[session]]
id = {number}
comp_id = "{comp_id}"
participant = {number}
"#
    )
}

fn market_text(clients: usize, random: &mut Random) -> String {
    let mut text = String::from(
        r#"
[engine]
instruments = 16
sessions = 16
resting_orders = 4096
levels = 256
names = 8192
participants = 16
accounts = 16
currencies = 4
holdings = 64
trades = 256

[fix]
comp_id = "EXCHANGE"
resend_messages = 4096
resend_bytes = "1MiB"
"#,
    );
    text.push_str(BY_HAND);
    text.push_str("[[currency]]\nid = 1\ncode = \"USD\"\ndecimals = 4\n");
    for client in 1..=clients {
        // So little that some orders are refused.
        let (money, shares) = (random.between(20_000, 200_000), random.between(50, 500));
        let _ = writeln!(
            text,
            r#"
[[participant]]
id = {client}
name = "Client {client}"
self_trade = "allow"

[[account]]
id = {client}
participant = {client}
money = [{{ currency = "USD", amount = "{money}" }}]
shares = [{{ symbol = "ABC", qty = {shares} }}]

[[session]]
id = {client}
comp_id = "CLIENT{client}"
participant = {client}"#
        );
        if client == 1 {
            // Some clients reconnect within this time, and some do not.
            text.push_str("\ncancel_when = \"gone\"\ncancel_after = \"20ms\"\n");
        }
    }
    text.push_str(
        r#"
[[instrument]]
id = 1
symbol = "ABC"
price_decimals = 2
tick = 5
lot = 1
currency = "USD"
checks = "funds"
maker_fee_ppm = 200
taker_fee_ppm = 500
dynamic_corridor = "1.2%"
interruption = "5ms"
random_end = "5ms"

[[instrument]]
id = 2
symbol = "LOT"
price_decimals = 0
tick = 1
lot = 10
checks = "none"
algorithm = "pro-rata"
dynamic_corridor = "none"
"#,
    );
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_of_every_seed_is_accepted() {
        (0..300).for_each(|seed| {
            let plan = of(seed);
            assert!(plan.requests as usize * plan.clients >= 1_000 && plan.fault_count >= 3, "seed {seed}");
        });
    }
}

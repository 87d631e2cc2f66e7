//! What operators see: the cluster, the market and the participants.

use super::Admin;
use super::access::Access;
use super::customer_terms::TermsOfCustomer;
use super::customers::{AccountStatus, Permission, Trading, Verification};
use super::operator::Operator;
use super::search::NameSearch;
use super::submit::summarize;
use crate::api::account::{self, Account, MovementsQuery};
use crate::api::guard::check_rules;
use crate::api::instrument_list::InstrumentQuery;
use crate::api::keys::Key;
use crate::api::orders::OrdersQuery;
use crate::api::query::{LenientQuery, Paging, Query, query};
use crate::api::{Code, Problem, json};
use crate::contracts::ContractState;
use crate::json::{Decimals, amount};
use crate::listing::Listing;
use axum::extract::{Path, State};
use axum::response::Response;
use exchange_control::actions::Names;
use exchange_control::trial_balance::{self, Group};
use exchange_messages::customers::{FIRST_CREATED, FixVersion};
use exchange_messages::keys::TokenHash;
use exchange_messages::terms::{Phase, RiskLimits};
use exchange_messages::{AccountId, InstrumentId, Money, ParticipantId, Qty};
use serde::Serialize;
use serde_json::Value;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;
use views::directory::Rights;
use views::history::Owner;
use wire::Rules;

pub(super) const OVERVIEW: &str = "/admin/v1/overview";
/// The usage of an engine limit, in percent, at which the overview shows an alert.
const NEARLY_FULL: u64 = 80;
/// The most accounts that are shown of one participant.
const MAX_ACCOUNTS: usize = 100;

macro_rules! answers {
    ($($answer:item)*) => {$(
        #[derive(Serialize, ToSchema)]
        #[serde(rename_all = "camelCase")]
        $answer
    )*};
}

pub(super) use answers;

answers! {
    /// The state of the cluster.
    pub(super) struct Overview {
        /// The calling operator.
        operator: String,
        /// What this operator may do: market, money, members, nodes, recovery.
        may: Vec<String>,
        /// The permissions whose use needs a second operator's approval.
        needs_two: Vec<String>,
        /// The number of instructions awaiting approval.
        approvals: usize,
        /// Whether this web node serves the API keys of the log.
        trusted: bool,
        /// Whether this web node has the present state of the exchange.
        current: bool,
        /// What needs attention.
        alerts: Vec<String>,
        /// The limits of the exchange.
        limits: Vec<Limit>,
        /// The cluster's status, as printed by `lockstep status --json`.
        #[schema(value_type = Object)]
        cluster: Value,
    }

    /// A limit of the exchange.
    pub(super) struct Limit {
        /// The limit's key in the `[engine]` configuration section.
        name: String,
        /// The current usage.
        used: u32,
        /// How many more fit. The limit on participants bounds their ids, which have gaps, so this can be less than `limit` minus `used`.
        free: u32,
        /// The maximum allowed.
        limit: u32,
    }

    /// A page of instruments.
    pub(super) struct Instruments {
        /// In the order in which they were listed, with contracts last.
        instruments: Vec<Listing>,
        /// The next page's cursor: pass it as `after`. Absent on the last page.
        #[serde(skip_serializing_if = "Option::is_none")]
        next: Option<String>,
    }

    /// All assets.
    pub(super) struct Assets {
        /// In the order in which they were added.
        assets: Vec<Asset>,
    }

    /// An asset. `accounts` and `fees` add up to `deposited`.
    pub(super) struct Asset {
        /// The asset code.
        code: String,
        /// The number of decimal places in amounts.
        decimals: u8,
        /// Operators' deposits less their withdrawals.
        deposited: String,
        /// The balance of the house account `fees`.
        fees: String,
        /// The sum of all accounts and contracts' pools; only with `totals=true`.
        accounts: Option<String>,
    }

    /// A page of participants.
    pub(super) struct Participants {
        /// The newest first.
        participants: Vec<Participant>,
        /// The total number of participants in the exchange.
        total: usize,
        /// The next page's cursor: pass it as `before`. Null on the last page.
        next: Option<String>,
    }

    /// A participant.
    pub(super) struct Participant {
        /// The participant's number.
        id: u32,
        /// The participant's name, or else its first account's name.
        name: String,
        /// The identity verification status.
        verification: Verification,
        /// Whether an operator has stopped the participant's trading.
        trading: Trading,
        /// Its tier in every fee schedule.
        fee_tier: u8,
    }

    /// A participant with its accounts, sessions and API keys.
    pub(super) struct ParticipantDetails {
        #[serde(flatten)]
        participant: Participant,
        /// The number of its open orders.
        open_orders: usize,
        /// Up to 100 of its accounts: those that trade, then the newest.
        accounts: Vec<AccountDetails>,
        /// Its sessions.
        sessions: Vec<Session>,
        /// Its API keys.
        keys: Vec<Key>,
        /// The participant's quotas and self-trade prevention, if it is a customer.
        terms: Option<TermsOfCustomer>,
    }

    /// An account with its status and risk limits.
    pub(super) struct AccountDetails {
        #[serde(flatten)]
        account: Account,
        /// The account number used in FIX and binary orders.
        number: u32,
        /// The account's status.
        status: AccountStatus,
        /// Its limits and permissions.
        limits: Vec<AccountLimits>,
    }

    /// An account's risk limits in an instrument. A null limit means unlimited.
    pub(super) struct AccountLimits {
        /// The instrument. Null for the default limits, whose values are in each instrument's smallest units.
        symbol: Option<String>,
        /// The account's trading permission.
        permission: Permission,
        /// The largest quantity of an order.
        order_quantity: Option<String>,
        /// The largest value of an order.
        order_value: Option<String>,
        /// The largest position.
        position: Option<String>,
        /// The maximum daily volume.
        day_volume: Option<String>,
        /// The maximum number of open orders.
        open_orders: Option<u32>,
    }

    /// A session for FIX and the binary protocol.
    pub(super) struct Session {
        /// Its CompID.
        comp_id: String,
        /// "4.2" or "4.4"; absent for a session of the configuration, which cannot be changed here.
        fix_version: Option<&'static str>,
        /// Whether logons are disabled.
        disabled: bool,
    }
}

/// The alert about contracts whose trading has ended, and whose holders wait for an operator to name the result.
fn unsettled(state: &ExchangeState) -> Option<String> {
    let ended = state
        .ledger
        .contracts
        .existing(0)
        .filter(|(_, listed)| ContractState::of(listed) == ContractState::Ended);
    let texts = ended.map(|(_, listed)| format!("{} awaits settlement", { listed.terms.symbol }));
    Some(summarize(texts)).filter(|text| !text.is_empty())
}

pub(super) async fn overview(State(admin): State<Arc<Admin>>, operator: Operator) -> Response {
    let (app, view, now) = (&admin.app, admin.control.view(), admin.app.clock.now());
    let approvals = admin.waiting(0..=u64::MAX).len();
    let has_old_rules = check_rules(app).is_err_and(|problem| problem.code != Code::NotCurrent);
    let state = app.state();
    let super::TrustedSession { session, token } = admin.own_session;
    let mut alerts = Vec::new();
    let current = app.progress.is_current(now);
    alerts.extend(
        (!current).then(|| "This web node does not have the present state of the exchange.".to_owned()),
    );
    alerts.extend(has_old_rules.then(|| {
        format!(
            "The exchange serves no clients until its upgrade is finished: run `lockstep rules {}`.",
            Rules::FLOOR
        )
    }));
    alerts.extend(view.status["closed"]["since"].as_str().map(|since| {
        format!("The cluster is closed: decisions from {since} on may be missing. Repeat them, then run `lockstep open`.")
    }));
    alerts.extend(view.status["engines"]["differ"].as_str().map(|how| format!("The engines differ: {how}")));
    for node in view.status["nodes"].as_array().into_iter().flatten().filter(|node| node["ready"] != true) {
        let why = if node["state"] == "up" { node["unready"].as_str() } else { None };
        alerts.push(format!(
            "Node {}: {}",
            node["name"].as_str().unwrap_or_default(),
            why.unwrap_or("it does not report")
        ));
    }
    // Skip `trades`: the engine evicts the oldest trades, so being at that limit is normal.
    for usage in view.limits.iter().filter(|usage| usage.name != "trades") {
        let percent = u64::from(usage.used) * 100 / u64::from(usage.value.max(1));
        alerts.extend(
            (percent >= NEARLY_FULL).then(|| format!("The limit {} is {percent} % full.", usage.name)),
        );
    }
    let halted = state.orders.instruments().filter(|found| found.phase() == Phase::Halted);
    alerts.extend(
        Some(summarize(halted.map(|found| format!("{} is halted", found.terms.symbol))))
            .filter(|text| !text.is_empty()),
    );
    alerts.extend(unsettled(&state));
    if Access::Staff.admits(&operator.may) {
        let debts = super::debts::unpaid(&state)
            .map(|debt| format!("Account {} owes {} {}", debt.account, debt.amount, debt.asset));
        alerts.extend(Some(summarize(debts)).filter(|text| !text.is_empty()));
    }
    let words = |all: &[cluster::OperatorPermission]| all.iter().map(ToString::to_string).collect();
    json(&Overview {
        operator: operator.name.to_string(),
        may: words(&operator.may),
        needs_two: words(&admin.operators.current().two),
        approvals,
        trusted: state.directory.trusted.get(&session) == Some(&token),
        current,
        alerts,
        limits: view
            .limits
            .iter()
            .map(|usage| Limit {
                name: usage.name.to_string(),
                used: if usage.name == "participants" {
                    state.directory.participants.len() as u32
                } else {
                    usage.used
                },
                free: usage.value.saturating_sub(usage.used),
                limit: usage.value,
            })
            .collect(),
        cluster: view.status,
    })
}

pub(super) async fn instruments(
    State(admin): State<Arc<Admin>>,
    LenientQuery(query): LenientQuery<InstrumentQuery>,
) -> Result<Response, Problem> {
    let (instruments, next) = query.listings(&admin.app)?;
    Ok(json(&Instruments { instruments, next }))
}

query! {
    AssetsQuery {
        /// `true` adds up all accounts
        totals: Option<bool>,
    }
}

pub(super) async fn assets(
    State(admin): State<Arc<Admin>>,
    Query(AssetsQuery { totals }): Query<AssetsQuery>,
) -> Result<Response, Problem> {
    let has_totals = totals == Some(true);
    let report =
        if has_totals { Some(super::finances::sum(&admin, Vec::new(), false).await.0) } else { None };
    let state = admin.app.state();
    let asset = |(id, currency): (&exchange_messages::CurrencyId, &views::ledger::Currency)| {
        // The three figures must come from one position of the log.
        let summed = |counts: fn(&Group) -> bool| {
            let totals = report.as_ref()?.totals(counts);
            Some(totals.get(&trial_balance::Asset::Currency(*id)).map_or(0, |sums| sums.balance()))
        };
        let ((deposited, fees), decimals) =
            (state.ledger.house.get(id).copied().unwrap_or_default(), currency.decimals);
        let deposited = summed(|group| *group == Group::Bank).map_or(deposited, |bank| -bank);
        let fees = summed(|group| *group == Group::Fees).unwrap_or(fees);
        let accounts =
            summed(|group| !matches!(group, Group::Bank | Group::Fees)).map(|sum| amount(sum, decimals));
        Asset {
            code: currency.code.to_string(),
            decimals,
            deposited: amount(deposited, decimals),
            fees: amount(fees, decimals),
            accounts,
        }
    };
    Ok(json(&Assets { assets: state.ledger.currencies.iter().map(asset).collect() }))
}

impl Participant {
    fn of(state: &ExchangeState, id: ParticipantId) -> Option<Self> {
        let found = state.directory.participants.get(&id)?;
        Some(Self {
            id: id.0,
            name: Names::participant(state, id).unwrap_or_default(),
            verification: found.verification.into(),
            trading: found.trading.into(),
            fee_tier: state.ledger.markets.tier(id),
        })
    }
}

query! {
    ParticipantsQuery {
        /// a participant's number, a part of its name, or the whole name of one of its accounts
        search: Option<String>,
        paging: Paging,
    }
}

pub(super) async fn participants(
    State(admin): State<Arc<Admin>>,
    Query(ParticipantsQuery { search, paging }): Query<ParticipantsQuery>,
) -> Result<Response, Problem> {
    let (limit, before, search) = (paging.limit.get(), paging.before(), search.unwrap_or_default());
    let (state, search) = (admin.app.state(), search.trim());
    let names = NameSearch::new(&state, search);
    let exact = [
        names.account.and_then(|account| state.wallet.owner_of(&state.ledger, account)),
        search.parse().ok().map(ParticipantId),
    ];
    let all = &state.directory.participants;
    let earlier = all.range(..ParticipantId(u32::try_from(before).unwrap_or(u32::MAX))).rev();
    let mut found = earlier.filter(|(id, _)| exact.contains(&Some(**id)) || names.finds(&state, **id));
    let participants: Vec<_> =
        found.by_ref().take(limit).filter_map(|(id, _)| Participant::of(&state, *id)).collect();
    let next = found.next().and(participants.last()).map(|last| last.id.to_string());
    Ok(json(&Participants { participants, total: all.len(), next }))
}

pub(super) fn limits_of(state: &ExchangeState, id: AccountId) -> Vec<AccountLimits> {
    let limits =
        |(&(_, instrument), &Rights { limits, permission }): (&(AccountId, InstrumentId), &Rights)| {
            let terms = state.orders.instrument(instrument).map(|found| found.terms);
            let RiskLimits { order_qty, order_value, position, day_volume, open_orders, .. } = limits;
            let qty = |qty: Qty| {
                (qty != Qty(0)).then(|| terms.as_ref().map(Decimals::of).unwrap_or_default().qty_text(qty))
            };
            let decimals = terms.map_or(0, |terms| state.ledger.money_decimals(&terms));
            AccountLimits {
                symbol: terms.map(|terms| terms.symbol.to_string()),
                permission: permission.into(),
                order_quantity: qty(order_qty),
                order_value: (order_value != Money(0)).then(|| amount(order_value.0, decimals)),
                position: qty(position),
                day_volume: qty(day_volume),
                open_orders: Some(open_orders).filter(|most| *most != 0),
            }
        };
    state.directory.rights.range((id, InstrumentId(0))..=(id, InstrumentId::ALL)).map(limits).collect()
}

fn account_details(state: &ExchangeState, id: AccountId) -> AccountDetails {
    AccountDetails {
        account: account::of_account(state, id),
        number: id.0,
        status: state.wallet.accounts.status(id).0.into(),
        limits: limits_of(state, id),
    }
}

fn known_participant(admin: &Admin, id: &str) -> Result<ParticipantId, Problem> {
    let id = id
        .parse()
        .ok()
        .map(ParticipantId)
        .filter(|id| admin.app.state().directory.participants.contains_key(id));
    id.ok_or_else(|| Problem::not_found(Code::NotFound, "there is no such participant"))
}

pub(super) async fn orders(
    State(admin): State<Arc<Admin>>,
    Path(id): Path<String>,
    Query(query): Query<OrdersQuery>,
) -> Result<Response, Problem> {
    crate::api::orders::list_of(&admin.app, None, Owner::Participant(known_participant(&admin, &id)?), query)
}

pub(super) async fn movements(
    State(admin): State<Arc<Admin>>,
    Path(id): Path<String>,
    Query(query): Query<MovementsQuery>,
) -> Result<Response, Problem> {
    account::movements_of(&admin.app, None, known_participant(&admin, &id)?, query)
}

pub(super) async fn participant(
    State(admin): State<Arc<Admin>>,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let (state, id) = (admin.app.state(), ParticipantId(id.parse().unwrap_or(0)));
    let participant = Participant::of(&state, id)
        .ok_or_else(|| Problem::not_found(Code::NotFound, "there is no such participant"))?;
    let trading: Vec<_> = state.ledger.trading_accounts(id).take(MAX_ACCOUNTS).collect();
    let others = state
        .wallet
        .accounts
        .owned_by(id, u64::MAX)
        .map(|(_, account)| account)
        .filter(|account| !trading.contains(account));
    let accounts = trading.iter().copied().chain(others).take(MAX_ACCOUNTS);
    let session = |session| {
        let (comp_id, login) = state.directory.sessions.get(&session)?;
        let fix_version = login.map(|login| if login.version == FixVersion::Fix42 { "4.2" } else { "4.4" });
        Some(Session {
            comp_id: comp_id.to_string(),
            fix_version,
            disabled: login.is_some_and(|login| login.password == TokenHash::NONE),
        })
    };
    Ok(json(&ParticipantDetails {
        participant,
        open_orders: state.open_orders_within(id).count(),
        accounts: accounts.map(|account| account_details(&state, account)).collect(),
        sessions: state.ledger.sessions_of(id).filter_map(session).collect(),
        keys: Key::all_of(&state, id),
        terms: (id.0 >= FIRST_CREATED).then(|| state.directory.rules_7.terms_of(id).into()),
    }))
}

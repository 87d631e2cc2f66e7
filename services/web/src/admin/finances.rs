//! The trial balance, and the figures of the business.

use super::Admin;
use super::reads::answers;
use crate::api::query::{Period, Query, instant, query};
use crate::api::{Code, Format, Problem, csv, json};
use crate::json::amount;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use exchange_control::books::When;
use exchange_control::period_report::{Basis, LatePosting, PeriodRow, Question, Report, Subject};
use exchange_control::trial_balance::{Asset, Group, Row, TrialBalance};
use exchange_messages::CurrencyId;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;
use views::trial_balance::{trial_balance_from_journal, trial_balance_of};
use wire::{Nanos, Outbound};

answers! {
    /// Every currency and asset by group of accounts.
    pub(super) struct TrialBalanceReport {
        /// The position of the log that it describes.
        seq: String,
        /// Whether every total is zero.
        balanced: bool,
        /// The balances at the end: for each asset, its groups and then their total.
        rows: Vec<TrialBalanceRow>,
        /// The figures of the period, in the same order. Empty without `startTime`.
        period: Vec<TrialBalancePeriodRow>,
        /// The number of postings that were dated into the period after its end.
        late_count: i64,
        /// The last 1000 of those postings, the newest first.
        late_postings: Vec<TrialBalanceLatePosting>,
    }

    /// A group of accounts in one asset over a period.
    struct TrialBalancePeriodRow {
        /// The currency, or the symbol of an instrument's shares.
        asset: String,
        /// The group, or `total`.
        group: String,
        /// The balance at the start.
        opening: String,
        /// The sum of the debits, as a positive number.
        debits: String,
        /// The sum of the credits.
        credits: String,
        /// The balance at the end.
        closing: String,
    }

    /// A posting that was dated into a period after its end.
    struct TrialBalanceLatePosting {
        /// Its position in the log.
        seq: String,
        /// Its log time, in ISO 8601.
        booked: String,
        /// Its value date, in ISO 8601.
        value_date: String,
        /// The id of its transfer or hold.
        transaction_id: String,
        /// The account.
        account: String,
        /// The currency.
        asset: String,
        /// The amount, which is negative for a debit.
        amount: String,
    }

    /// The balances of a group of accounts in one asset.
    struct TrialBalanceRow {
        /// The currency, or the symbol of an instrument's shares.
        asset: String,
        /// A prefix such as `users:*`, one account such as `fees` or `bank`, `numbered accounts`, `other accounts`, `contract pools`, `groups left out` (those beyond 1000), or `total`.
        group: String,
        /// The number of balances that are not zero.
        accounts: i64,
        /// The negative balances, as a positive number.
        debit: String,
        /// The positive balances.
        credit: String,
        /// Credit less debit.
        balance: String,
    }

    /// The figures of the business.
    pub(super) struct Business {
        /// In the order in which the currencies were added.
        currencies: Vec<BusinessInCurrency>,
    }

    /// The figures in one currency. Today begins at midnight UTC.
    struct BusinessInCurrency {
        /// The currency.
        code: String,
        /// The number of today's trades that are quoted in it, less today's busts.
        trades: i64,
        /// Their value.
        volume: String,
        /// Their fees, less rebates.
        fees: String,
        /// The positive balances of all accounts except the house accounts, the payment service's and transit accounts.
        customer_funds: String,
        /// The money that open positions have paid into the pools of contracts.
        contract_pools: String,
    }
}

/// Runs [`trial_balance_of`] on a thread that may block.
pub(super) async fn sum(admin: &Admin, groups: Vec<String>, has_shares: bool) -> (TrialBalance, Outbound) {
    let state = Arc::clone(&admin.app.state);
    let summed = tokio::task::spawn_blocking(move || trial_balance_of(&state, &groups, has_shares)).await;
    summed.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}

query! {
    TrialBalanceQuery {
        /// prefixes of account names, separated by commas, that each make a group. Other accounts are grouped by their names up to the first colon
        groups: Option<String>,
        period: Period,
        /// in place of `endTime`: the end of this millisecond
        at: Option<When>,
        /// the time at which postings count: `log_time`, which is the default, or `value_date`
        basis: Option<Basis>,
        /// an earlier report's position of the log, to repeat that report
        seq: Option<Outbound>,
        /// the response format; default `json`
        format: Option<Format>,
    }
}

fn question_of(query: &TrialBalanceQuery, app: &crate::app::App) -> Result<Question, Problem> {
    let groups = query.groups.iter().flat_map(|list| list.split(',')).map(str::to_owned).collect();
    let (basis, seq) = (query.basis.unwrap_or_default(), query.seq);
    let from = instant("startTime", query.period.start, app)?;
    let wrong = |field, detail: &str| Err(Problem::rule(field, Code::InvalidTime, detail));
    let before = match (instant("endTime", query.period.end, app)?, instant("at", query.at, app)?) {
        (Some(_), Some(_)) => return wrong("at", "give either at or endTime"),
        (None, None) if basis == Basis::ValueDate => {
            return wrong("endTime", "a report by value date needs endTime or at");
        }
        (end, at) => end.or(at.map(|at| at.saturating_add(Nanos::MILLI))),
    };
    if from.zip(before).is_some_and(|(from, before)| from > before) {
        return wrong("startTime", "startTime is after the end");
    }
    Ok(Question { groups, basis, from, before, seq })
}

async fn report_of_present(admin: &Admin, groups: Vec<String>) -> Report {
    let (balances, seq) = sum(admin, groups, true).await;
    let (state, cluster) = (admin.app.state(), admin.app.configuration.name.clone());
    let before = state.history.time.saturating_add(Nanos(1));
    let subject = Subject { cluster, basis: Basis::LogTime, from: None, before, seq };
    Report::of_balances(subject, &balances, |asset| state.ledger.describe(&state.orders, asset))
}

async fn report_of_past(admin: &Admin, question: Question) -> Result<Report, Problem> {
    /// A report may read the whole log, and holds all balances in memory, so only one is made at a time.
    static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    let turn = TURN.lock().await;
    // The request owns `waiting`, which is dropped if the client disconnects.
    let (app, waiting) = (Arc::clone(&admin.app), Arc::new(()));
    let client = Arc::downgrade(&waiting);
    let made = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        if let Some(report) = trial_balance_from_journal(&app.state, &app.configuration.name, &question) {
            return Ok(report);
        }
        let question = Question { seq: Some(question.seq.unwrap_or(app.state().place.outbound)), ..question };
        views::trial_balance_from_events(&app.configuration, &question, &|| client.strong_count() > 0)
    });
    let report = made.await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
    report.map_err(|error| {
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::HistoryUnavailable, format!("{error:#}"))
    })
}

pub(super) async fn trial_balance(
    State(admin): State<Arc<Admin>>,
    Query(query): Query<TrialBalanceQuery>,
) -> Result<Response, Problem> {
    let question = question_of(&query, &admin.app)?;
    let report = match question {
        Question { from: None, before: None, seq: None, groups, .. } => {
            report_of_present(&admin, groups).await
        }
        question => report_of_past(&admin, question).await?,
    };
    if query.format == Some(Format::Csv) {
        let (titles, lines) = report.table_with_subject();
        let records: Vec<BTreeMap<_, _>> =
            lines.into_iter().map(|line| titles.iter().zip(line).collect()).collect();
        return Ok(csv::response("trial-balance", &titles, &records, None));
    }
    Ok(json(&TrialBalanceReport::from(report)))
}

impl From<Report> for TrialBalanceReport {
    fn from(report: Report) -> Self {
        let row = |Row { asset, group, accounts, amounts: [debit, credit, balance] }| TrialBalanceRow {
            asset,
            group,
            accounts,
            debit,
            credit,
            balance,
        };
        let period_row =
            |PeriodRow { asset, group, amounts: [opening, debits, credits, closing], .. }| {
                TrialBalancePeriodRow { asset, group, opening, debits, credits, closing }
            };
        let late = |LatePosting { seq, booked, value_date, transaction_id, account, asset, amount }| {
            TrialBalanceLatePosting {
                seq: seq.to_string(),
                booked,
                value_date,
                transaction_id,
                account,
                asset,
                amount,
            }
        };
        Self {
            seq: report.subject.seq.to_string(),
            balanced: report.is_balanced,
            rows: report.rows.into_iter().map(row).collect(),
            period: report.period.into_iter().flatten().map(period_row).collect(),
            late_count: report.late_count.cast_signed(),
            late_postings: report.late.into_iter().map(late).collect(),
        }
    }
}

pub(super) async fn business(State(admin): State<Arc<Admin>>) -> Response {
    let (balances, _) = sum(&admin, Vec::new(), false).await;
    let totals = [balances.totals(Group::is_customers), balances.totals(|group| *group == Group::Pools)];
    let (state, now) = (admin.app.state(), admin.app.clock.now());
    let figures = |(id, currency): (&CurrencyId, &views::ledger::Currency)| {
        let [funds, pools] =
            totals.each_ref().map(|totals| totals.get(&Asset::Currency(*id)).map_or(0, |sums| sums.credit));
        let [trades, volume, fees] = state.ledger.turnover.today(now, *id);
        let [volume, fees, customer_funds, contract_pools] =
            [volume, fees, funds, pools].map(|units| amount(units, currency.decimals));
        BusinessInCurrency {
            code: currency.code.to_string(),
            trades: trades.try_into().unwrap_or(i64::MAX),
            volume,
            fees,
            customer_funds,
            contract_pools,
        }
    };
    json(&Business { currencies: state.ledger.currencies.iter().map(figures).collect() })
}

//! The trial balance, and the figures of the business.

use super::Admin;
use super::reads::answers;
use crate::api::fields::Fields;
use crate::api::{Format, Problem, csv, json};
use crate::json::amount;
use crate::state::ExchangeState;
use crate::wallet::{Change, scan};
use axum::extract::{RawQuery, State};
use axum::response::Response;
use exchange_control::trial_balance::{Asset, COLUMNS, Group, Row, Sums, TrialBalance};
use serde::Serialize;
use std::sync::{Arc, RwLock};
use utoipa::ToSchema;
use wire::{CurrencyId, Outbound};

answers! {
    /// Every currency and asset by group of accounts.
    pub(super) struct TrialBalanceReport {
        /// The position of the log that it describes.
        seq: String,
        /// Whether every total is zero.
        balanced: bool,
        /// For each asset, its groups and then their total.
        rows: Vec<TrialBalanceRow>,
    }

    /// The balances of a group of accounts in one asset.
    struct TrialBalanceRow {
        /// The currency, or the symbol of an instrument's shares.
        asset: String,
        /// A prefix such as `users:*`, one account such as `fees` or `bank`, `numbered accounts`, `other accounts`, or `total`.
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
    }
}

/// Sums all balances at one position, which it also returns. The accounts of the configuration, and any shares, are
/// read at the end in one piece.
pub(crate) fn trial_balance_of(
    state: &RwLock<ExchangeState>,
    groups: Vec<String>,
    has_shares: bool,
) -> (TrialBalance, Outbound) {
    let visit = |report: &mut TrialBalance, state: &ExchangeState, change: Change| {
        let group = report.group_of(&state.wallet.short_name(change.account));
        report.sums_mut(Asset::Currency(change.currency), group).change(change.before, change.after);
    };
    scan(state, None, &TrialBalance::with_groups(groups), visit, |mut report, state, _| {
        let ledger = &state.ledger;
        for ((_, currency), balance) in &ledger.money {
            report.add(Asset::Currency(*currency), Group::Numbered, *balance);
        }
        for (currency, (deposited, fees)) in &ledger.house {
            report.add(Asset::Currency(*currency), Group::Fees, *fees);
            report.add(Asset::Currency(*currency), Group::Bank, -deposited);
        }
        if has_shares {
            for ((account, instrument), position) in &ledger.shares {
                let is_numbered = ledger.accounts.contains_key(account);
                let group = if is_numbered {
                    Group::Numbered
                } else {
                    report.group_of(&state.wallet.short_name(*account))
                };
                report.add(Asset::Shares(*instrument), group, *position);
            }
            for (instrument, deposited) in &ledger.deposited_shares {
                report.add(Asset::Shares(*instrument), Group::Bank, -deposited);
            }
        }
        (report, state.place.outbound)
    })
}

/// Runs [`trial_balance_of`] on a thread that may block.
pub(super) async fn sum(admin: &Admin, groups: Vec<String>, has_shares: bool) -> (TrialBalance, Outbound) {
    let state = Arc::clone(&admin.app.state);
    let summed = tokio::task::spawn_blocking(move || trial_balance_of(&state, groups, has_shares)).await;
    summed.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}

fn describe(state: &ExchangeState, asset: Asset) -> Option<(String, u8)> {
    match asset {
        Asset::Currency(id) => {
            state.ledger.currency(id).map(|currency| (currency.code.to_string(), currency.decimals))
        }
        Asset::Shares(id) => state
            .orders
            .instrument(id)
            .map(|known| ({ known.terms.symbol }.to_string(), known.terms.quantity_decimals())),
    }
}

pub(super) async fn trial_balance(
    State(admin): State<Arc<Admin>>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let groups = fields.text("groups")?.iter().flat_map(|list| list.split(',')).map(str::to_owned).collect();
    let format = fields.word("format", &[("json", Format::Json), ("csv", Format::Csv)])?;
    fields.finish()?;
    let (report, position) = sum(&admin, groups, true).await;
    let row = |Row { asset, group, accounts, amounts: [debit, credit, balance] }| TrialBalanceRow {
        asset,
        group,
        accounts,
        debit,
        credit,
        balance,
    };
    let rows: Vec<_> = report
        .rows(|asset| describe(&admin.app.state(), asset).unwrap_or_default())
        .into_iter()
        .map(row)
        .collect();
    Ok(match format {
        Some(Format::Csv) => csv::response("trial-balance", &COLUMNS, &rows, None),
        _ => json(&TrialBalanceReport { seq: position.to_string(), balanced: report.is_balanced(), rows }),
    })
}

pub(super) async fn business(State(admin): State<Arc<Admin>>) -> Response {
    let funds = sum(&admin, Vec::new(), false).await.0.totals(Group::is_customers);
    let (state, now) = (admin.app.state(), admin.app.clock.now());
    let figures = |(id, currency): (&CurrencyId, &crate::ledger::Currency)| {
        let Sums { credit, .. } = funds.get(&Asset::Currency(*id)).copied().unwrap_or_default();
        let [trades, volume, fees] = state.ledger.turnover.today(now, *id);
        let [volume, fees, customer_funds] =
            [volume, fees, credit].map(|units| amount(units, currency.decimals));
        BusinessInCurrency {
            code: currency.code.to_string(),
            trades: trades.try_into().unwrap_or(i64::MAX),
            volume,
            fees,
            customer_funds,
        }
    };
    json(&Business { currencies: state.ledger.currencies.iter().map(figures).collect() })
}

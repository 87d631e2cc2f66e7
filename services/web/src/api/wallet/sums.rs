//! Sums the balances of the accounts whose names have a prefix.

use super::answers::{amount_of, code};
use super::owner_of;
use super::position::{Freshness, Wanted, with_position};
use super::reads::{PastPoint, PastQuery, read_files};
use crate::api::guard::Trader;
use crate::api::problem::Problem;
use crate::api::query::{Query, query};
use crate::api::reads::charge_search;
use crate::api::{errors, json};
use crate::app::App;
use axum::extract::State;
use axum::response::Response;
use exchange_control::trial_balance::Sums;
use exchange_messages::{CurrencyId, Money, ParticipantId};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;
use views::trial_balance::sums_from_journal;
use views::wallet::{Change, DatedPast, scan};
use wire::Outbound;

/// The number of accounts whose past is read at a time.
const PAST_SLICE: usize = 256;
/// The read rate limit counts this many scanned accounts, or entries of the journal, as one record.
const ACCOUNTS_PER_RECORD: usize = 8;

type ByCurrency = BTreeMap<CurrencyId, Sums>;

/// Summed balances.
#[derive(Serialize, ToSchema)]
pub(crate) struct WalletSums {
    /// One for each currency that any of the accounts holds.
    sums: Vec<WalletSum>,
}

/// The sum in one currency.
#[derive(Serialize, ToSchema)]
struct WalletSum {
    /// The currency.
    currency: String,
    /// The available and the reserved money together.
    #[schema(format = "decimal")]
    balance: String,
    /// The number of accounts whose balance is not zero.
    accounts: i64,
}

query! {
    SumsQuery {
        /// only the accounts whose name has this prefix
        prefix: Option<String>,
        past: PastQuery,
        freshness: Freshness,
    }
}

/// Sums the balances of named accounts at one position of the log: the owner's, or for a custodian everybody's.
#[utoipa::path(
    get, path = "/v1/wallet/sums", tag = "wallet", operation_id = "getWalletSums",
    params(SumsQuery),
    responses(
        (status = 200, description = "the sums", body = WalletSums, headers(("Lockstep-Seq" = String, description = "the log position that the response reflects"))),
        (status = 422, description = "the time is invalid"),
        errors::PositionNotReached,
    ),
)]
pub(in crate::api) async fn sums(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(SumsQuery { prefix, past, freshness }): Query<SumsQuery>,
) -> Result<Response, Problem> {
    let (prefix, moment) = (prefix.unwrap_or_default(), PastPoint::of(&past, &app)?);
    let owner = {
        let state = app.read(trader, Wanted { moment, ..freshness.into() }).await?;
        Some(owner_of(&state, trader)).filter(|owner| !state.wallet.custodians.contains(owner))
    };
    let (sums, position) = match moment {
        Some(moment) => in_the_past(&app, trader, owner, &prefix, moment).await?,
        None => at_present(Arc::clone(&app), trader, owner, prefix).await?,
    };
    let state = app.state();
    let sum = |(currency, sums): (CurrencyId, Sums)| WalletSum {
        currency: code(&state, currency),
        balance: amount_of(&state, currency, Money(sums.balance())),
        accounts: sums.accounts,
    };
    let sums = sums.into_iter().filter(|(_, sums)| sums.accounts > 0).map(sum).collect();
    Ok(with_position(json(&WalletSums { sums }), position))
}

async fn at_present(
    app: Arc<App>,
    trader: Trader,
    owner: Option<ParticipantId>,
    prefix: String,
) -> Result<(ByCurrency, Outbound), Problem> {
    let add = move |sums: &mut ByCurrency, state: &ExchangeState, change: Change| {
        if state.wallet.short_name(change.account).starts_with(&prefix) {
            sums.entry(change.currency).or_default().change(change.before, change.after);
        }
    };
    read_files(move || {
        let (sums, position, count) = scan(&app.state, owner, ByCurrency::new, add, |sums, state, count| {
            (sums, state.place.outbound, count)
        });
        charge_search(&app, trader, (count / ACCOUNTS_PER_RECORD) as u64);
        Ok((sums, position))
    })
    .await
}

/// Unless the journal has the answer, searches each balance's postings. The log up to one position does not change, so this needs no scan.
async fn in_the_past(
    app: &App,
    trader: Trader,
    owner: Option<ParticipantId>,
    prefix: &str,
    moment: PastPoint,
) -> Result<(ByCurrency, Outbound), Problem> {
    if let PastPoint { seq: None, end: Some(end), basis } = moment {
        let (state, prefix) = (Arc::clone(&app.state), prefix.to_owned());
        if let Some(found) =
            read_files(move || Ok(sums_from_journal(&state, owner, &prefix, basis, end))).await?
        {
            charge_search(app, trader, found.entries / ACCOUNTS_PER_RECORD as u64);
            return Ok((found.sums, found.position));
        }
    }
    let (position, mut sums) = (moment.position(&app.state()), ByCurrency::new());
    for skipped in (0..).step_by(PAST_SLICE) {
        let mut by_owner = BTreeMap::<ParticipantId, DatedPast>::new();
        {
            let state = app.state();
            let (accounts, mut slice) = (
                &state.wallet.accounts,
                state.wallet.accounts.in_order(owner, skipped).take(PAST_SLICE).peekable(),
            );
            if slice.peek().is_none() {
                break;
            }
            for account in slice.filter(|account| state.wallet.short_name(*account).starts_with(prefix)) {
                let owner = accounts.owner_of(account).unwrap_or_default();
                let past = by_owner.entry(owner).or_insert_with(|| DatedPast::new(&state.history, owner));
                past.add(&state.wallet, account, moment.basis);
            }
        }
        let read = move |past: DatedPast| {
            Ok((past.balances(past.all(), moment.end(), position)?, past.records_read()))
        };
        let found: Vec<_> = read_files(move || by_owner.into_values().map(read).collect()).await?;
        charge_search(app, trader, found.iter().map(|(_, records)| records).sum());
        for posting in found.iter().flat_map(|(postings, _)| postings) {
            sums.entry(posting.currency).or_default().change(0, posting.total());
        }
    }
    Ok((sums, position))
}

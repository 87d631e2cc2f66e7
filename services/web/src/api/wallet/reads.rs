//! The ledger's read endpoints: accounts, past balances, postings and transfers.

use super::answers::{
    Holds, PostingView, Postings, TransferView, WalletAccount, WalletAccounts, amount_of, entry_views,
    posting_views,
};
use super::holds::HoldsPage;
use super::lookup::find_with_position;
use super::metadata::MetadataQuery;
use super::position::{
    Freshness, Wanted, catch_up, history_of, wait_for_position, wait_for_time, with_position,
};
use super::{find_own_account, metadata, owner_of, problems, requests};
use crate::api::errors;
use crate::api::guard::Trader;
use crate::api::problem::{Code, Problem};
use crate::api::query::{LenientQuery, Limit, Paging, Period, Query, instant, matching, query, values};
use crate::api::reads::charge_search;
use crate::api::{Format, csv, history_unavailable, json};
use crate::app::App;
use axum::extract::{Path, State};
use axum::response::Response;
use exchange_control::books::When;
use exchange_control::period_report::Basis;
use exchange_messages::{AccountId, ParticipantId};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use transit::Token;
use views::ExchangeState;
use views::history::LogKey;
use views::wallet::{AccountPast, DatedEntry, DatedPast, MetadataEntry, Posting, Statement};
use wire::{Nanos, Outbound};

/// The most accounts by which one search of postings may filter.
const MAX_LISTED_ACCOUNTS: usize = 32;

/// Runs a history read on a blocking thread. It may be slow, and the calling thread serves all keys.
pub(super) async fn read_files<T: Send + 'static>(
    read: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Problem> {
    let found = tokio::task::spawn_blocking(read).await.unwrap_or_else(|panic| Err(io::Error::other(panic)));
    found.map_err(|error| history_unavailable(&error))
}

/// A point in the past: just after a log position, or at the end of a millisecond.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PastPoint {
    pub(super) seq: Option<Outbound>,
    pub(super) end: Option<Nanos>,
    pub(super) basis: Basis,
}

query! {
    PastQuery {
        /// the balances at the end of this millisecond
        at: Option<When>,
        /// the balances after this position of the log
        seq: Option<Outbound>,
        /// the time at which postings count: `log_time`, which is the default, or `value_date`, which needs `at`
        basis: Option<Basis>,
    }
}

impl PastPoint {
    /// `None` means that the client wants the current balances.
    pub(super) fn of(&PastQuery { at, seq, basis }: &PastQuery, app: &App) -> Result<Option<Self>, Problem> {
        let end = instant("at", at, app)?.map(|at| at.saturating_add(Nanos::MILLI));
        let basis = basis.unwrap_or_default();
        if basis == Basis::ValueDate && end.is_none() {
            return Err(Problem::rule(
                "at",
                Code::InvalidTime,
                "a balance by value date needs the time `at`",
            ));
        }
        Ok((end.is_some() || seq.is_some()).then_some(Self { seq, end, basis }))
    }

    /// Waits until the state has reached this moment, so that its balances are final.
    pub(super) async fn wait(self, app: &App, trader: Trader) -> Result<(), Problem> {
        match (self.seq, self.end) {
            (Some(_), Some(end)) if app.state().history.time >= end => Ok(()),
            (Some(seq), _) => wait_for_position(app, seq).await,
            (None, end) => wait_for_time(app, trader, "at", end.unwrap_or_default()).await,
        }
    }

    /// The last position of the log that can count.
    pub(super) fn position(self, state: &ExchangeState) -> Outbound {
        self.seq.map_or(state.place.outbound, |seq| seq.min(state.place.outbound))
    }

    /// The postings before this time count.
    pub(super) fn end(self) -> Nanos {
        self.end.unwrap_or(Nanos(u64::MAX))
    }

    /// The accounts with their balances as of this moment.
    async fn accounts(
        self,
        app: &App,
        trader: Trader,
        accounts: &[AccountId],
    ) -> Result<(Vec<WalletAccount>, Outbound), Problem> {
        let (past, indices, position) = {
            let state = app.state();
            let position = self.position(&state);
            let Some(first) = accounts.first() else { return Ok((Vec::new(), position)) };
            let mut past = DatedPast::new(&state.history, owner_of_postings(&state, *first)?);
            let indices: Vec<_> =
                accounts.iter().map(|account| past.add(&state.wallet, *account, self.basis)).collect();
            (past, indices, position)
        };
        let (found, records_read) = read_files(move || {
            let balances = indices.into_iter().map(|indices| past.balances(indices, self.end(), position));
            Ok((balances.collect::<io::Result<Vec<_>>>()?, past.records_read()))
        })
        .await?;
        if self.basis == Basis::ValueDate {
            charge_search(app, trader, records_read);
        }
        let state = app.state();
        let account = |(account, last): (&AccountId, &Vec<_>)| WalletAccount::after(&state, *account, last);
        Ok((accounts.iter().zip(&found).map(account).collect(), position))
    }
}

/// The account with this name, if the API key may read it. A key may read its owner's accounts or, if that
/// owner is a custodian, any account.
pub(super) fn own_account(state: &ExchangeState, trader: Trader, name: &str) -> Result<AccountId, Problem> {
    let name = requests::account("account", name).map_err(|_| problems::unknown_account())?;
    let is_custodian = state.wallet.custodians.contains(&owner_of(state, trader));
    let any = state.wallet.find(&state.ledger, name).filter(|_| is_custodian);
    any.map_or_else(|| find_own_account(state, trader, name), Ok)
}

query! {
    AccountsQuery {
        /// only those whose name has this prefix. A page can then be short or empty: continue while there is a `next`
        prefix: Option<String>,
        metadata: MetadataQuery,
        paging: Paging,
        past: PastQuery,
        freshness: Freshness,
    }
}

/// Lists the accounts of this key's owner.
#[utoipa::path(
    get, path = "/v1/wallet/accounts", tag = "wallet", operation_id = "listWalletAccounts",
    params(AccountsQuery),
    responses(
        (status = 200, description = "the newest first", body = WalletAccounts, headers(("Lockstep-Seq" = String, description = "the log position that the response reflects"))),
        (status = 422, description = "the time is invalid, or `metadata_key` or `metadata_value` lacks the other"),
        errors::PositionNotReached,
    ),
)]
pub(in crate::api) async fn accounts(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(AccountsQuery { prefix, metadata, paging, past, freshness }): Query<AccountsQuery>,
) -> Result<Response, Problem> {
    let (limit, before, moment) = (paging.limit.get(), paging.before(), PastPoint::of(&past, &app)?);
    let (prefix, entry) = (prefix.unwrap_or_default(), metadata.entry()?);
    let owner = owner_of(&*app.read(trader, Wanted { moment, ..freshness.into() }).await?, trader);
    let (page, next) = find_accounts(&app, trader, owner, (&prefix, entry.as_ref()), before, limit).await;
    let (accounts, position) = match moment {
        Some(moment) => moment.accounts(&app, trader, &page).await?,
        None => {
            let state = app.state();
            (page.iter().map(|account| WalletAccount::of(&state, *account)).collect(), state.place.outbound)
        }
    };
    Ok(with_position(json(&WalletAccounts { accounts, next: next.map(|next| next.to_string()) }), position))
}

/// The newest accounts before a cursor whose names start with `prefix` and whose metadata has `entry`, and the next
/// cursor.
///
/// The prefix needs a linear scan. A million names take a few milliseconds, whereas an index would add a third to the
/// memory of every account.
async fn find_accounts(
    app: &App,
    trader: Trader,
    owner: ParticipantId,
    (prefix, entry): (&str, Option<&MetadataEntry>),
    mut before: u64,
    limit: usize,
) -> (Vec<AccountId>, Option<u64>) {
    const AT_ONCE: usize = 4_096;
    const MAX_NAMES: usize = 1 << 20;
    let mut page = Vec::new();
    for _ in 0..MAX_NAMES / AT_ONCE {
        {
            let state = app.state();
            let mut searched = 0;
            let (accounts, start) = (&state.wallet.accounts, before);
            let all = entry.is_none().then(|| accounts.owned_by(owner, start));
            let described = entry.map(|entry| accounts.with_metadata(owner, entry, start));
            for (number, account) in
                all.into_iter().flatten().chain(described.into_iter().flatten()).take(AT_ONCE)
            {
                if state.wallet.short_name(account).starts_with(prefix) {
                    if page.len() == limit {
                        return (page, Some(before));
                    }
                    page.push(account);
                }
                (before, searched) = (number, searched + 1);
            }
            if searched < AT_ONCE {
                return (page, None);
            }
        }
        // The read rate limit charges searches by the number of history records read. Count eight scanned
        // account names as one record, since comparing a name is much cheaper.
        charge_search(app, trader, AT_ONCE as u64 / 8);
        tokio::task::yield_now().await;
    }
    (page, Some(before))
}

query! {
    AccountQuery {
        past: PastQuery,
        freshness: Freshness,
    }
}

/// Shows an account, at present or at a past moment.
#[utoipa::path(
    get, path = "/v1/wallet/accounts/{account}", tag = "wallet", operation_id = "getWalletAccount",
    params(("account" = String, Path, description = "the account's name"), AccountQuery),
    responses(
        (status = 200, description = "the account", body = WalletAccount, headers(("Lockstep-Seq" = String, description = "the log position that the response reflects"))),
        (status = 422, description = "an invalid time, or an account whose past is in /v1/movement"),
        errors::UnknownAccount, errors::PositionNotReached,
    ),
)]
pub(in crate::api) async fn account(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(name): Path<String>,
    Query(AccountQuery { past, freshness }): Query<AccountQuery>,
) -> Result<Response, Problem> {
    let moment = PastPoint::of(&past, &app)?;
    let (account, moment) = {
        let state = app.read(trader, Wanted { moment, accounts: &[Some(&name)], ..freshness.into() }).await?;
        match (own_account(&state, trader, &name), moment) {
            (Ok(account), Some(moment)) => (account, moment),
            (found, _) => {
                let answer = found.map(|account| json(&WalletAccount::of(&state, account)));
                return Ok(with_position(answer, state.place.outbound));
            }
        }
    };
    let (accounts, position) = moment.accounts(&app, trader, &[account]).await?;
    Ok(with_position(json(&accounts.first()), position))
}

/// The participant whose log has the postings of a client-opened account. Fails for a configured account.
fn owner_of_postings(state: &ExchangeState, account: AccountId) -> Result<ParticipantId, Problem> {
    state.wallet.accounts.owner_of(account).ok_or_else(|| {
        let detail = "this account can trade: GET /v1/movement has every change of its money";
        Problem::rule("account", Code::InvalidField, detail)
    })
}

query! {
    HistoryQuery {
        period: Period,
        paging: Paging,
        /// the response format; default `json`
        format: Option<Format>,
        /// only the postings up to this position of the log
        seq: Option<Outbound>,
        /// the time by which postings are selected and ordered: `log_time`, which is the default, or `value_date`. With `value_date`, each has the running `balance` in place of `available` and `withheld`, and a `value_date` only if that counts
        basis: Option<Basis>,
        freshness: Freshness,
    }
}

/// Lists the changes of an account's balances.
#[utoipa::path(
    get, path = "/v1/wallet/accounts/{account}/history", tag = "wallet", operation_id = "listWalletHistory",
    params(("account" = String, Path, description = "the account's name"), HistoryQuery),
    responses(
        (status = 200, description = "the newest first", content((Postings = "application/json"), (String = "text/csv")), headers(("Lockstep-Next" = String, description = "the next page's cursor, if a CSV response has more pages"), ("Lockstep-Seq" = String, description = "the log position that the response reflects"))),
        (status = 422, description = "invalid times, or an account whose past is in /v1/movement"),
        errors::UnknownAccount, errors::PositionNotReached,
    ),
)]
pub(in crate::api) async fn history(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(name): Path<String>,
    Query(HistoryQuery { period, paging, format, seq, basis, freshness }): Query<HistoryQuery>,
) -> Result<Response, Problem> {
    let (period, basis) = (period.range(&*app)?, basis.unwrap_or_default());
    let (limit, before) = (paging.limit.of(format), paging.before());
    let (account, owner, moved_to, position) = {
        let state = app.read(trader, Wanted { accounts: &[Some(&name)], ..freshness.at_least(seq) }).await?;
        let account = own_account(&state, trader, &name)?;
        let (moved_to, position) =
            (state.wallet.accounts.moved_to(account), seq.unwrap_or(state.place.outbound));
        (account, owner_of_postings(&state, account)?, moved_to, position)
    };
    let page = HistoryPage { account, owner, period, position, before, limit };
    let (postings, next) = read_files(move || match basis {
        Basis::LogTime => page.by_log_time(&app, trader),
        Basis::ValueDate => page.by_value_date(&app, trader),
    })
    .await?;
    let next = next.map(|next| next.to_string());
    let answer = match format.unwrap_or_default() {
        Format::Json => json(&Postings { postings, next, history: None, moved_to }),
        Format::Csv => {
            let rows: Vec<_> = postings.iter().map(PostingView::csv_row).collect();
            let mut columns = PostingView::COLUMNS.to_vec();
            columns.extend((basis == Basis::ValueDate).then_some("balance"));
            csv::response("history", &columns, &rows, next)
        }
    };
    Ok(with_position(answer, position))
}

/// The page of an account's history that a client asks for.
struct HistoryPage {
    account: AccountId,
    owner: ParticipantId,
    period: std::ops::Range<Nanos>,
    position: Outbound,
    before: u64,
    limit: usize,
}

impl HistoryPage {
    /// The postings, and the next page's cursor.
    fn by_log_time(&self, app: &App, trader: Trader) -> io::Result<(Vec<PostingView>, Option<u64>)> {
        let past = {
            let state = app.state();
            let log = state.history.log(LogKey::Postings(self.owner));
            AccountPast { log, chains: state.wallet.accounts.chains(self.account) }
        };
        let is_behind = |number: u64, posting: &Posting| {
            number >= self.before || self.period.end <= { posting.at } || self.position < { posting.event }
        };
        let found = past.newest(&is_behind, self.period.start, self.limit)?;
        charge_search(app, trader, past.log.records_read());
        let page: Vec<_> = found.records.into_iter().map(|(_, posting)| posting).collect();
        Ok((posting_views(app, &page)?, found.next))
    }

    /// The postings with their running balances, and the next page's cursor.
    fn by_value_date(&self, app: &App, trader: Trader) -> io::Result<(Vec<PostingView>, Option<u64>)> {
        let past = {
            let state = app.state();
            let mut past = DatedPast::new(&state.history, self.owner);
            past.add(&state.wallet, self.account, Basis::ValueDate);
            past
        };
        let found = past.newest(self.before, &self.period, self.position, self.limit)?;
        charge_search(app, trader, past.records_read());
        let page: Vec<_> = found.records.iter().map(|(_, entry)| entry.posting).collect();
        let balances = app.show(&found.records, |(_, entry), state| {
            amount_of(state, entry.posting.currency, entry.balance)
        });
        let mut views = posting_views(app, &page)?;
        for ((view, balance), (_, DatedEntry { value_date, .. })) in
            views.iter_mut().zip(balances).zip(found.records)
        {
            (view.available, view.withheld, view.balance) = (None, None, Some(balance));
            view.annotations.value_date = value_date.map(crate::json::millis);
        }
        Ok((views, found.next))
    }
}

/// Which postings a list or a channel has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Included {
    All,
    /// Not the deposits, withdrawals and trades of numbered accounts.
    Transfers,
}

pub(crate) struct ReferenceText(String);

values! {
    Included: matching("^(all|transfers)$"), |fields, name| fields.word(name, &[("all", Self::All), ("transfers", Self::Transfers)]);
    ReferenceText: matching(r"^[^\x00-\x1f\x7f-\x9f]{1,128}$"), |fields, name| Ok(fields.text(name)?.map(Self));
}

query! {
    PostingsQuery {
        /// only those after this position of the log
        after: Option<Outbound>,
        period: Period,
        /// only those of this account
        account: Option<String>,
        /// only those of up to 32 accounts, whose names are separated by commas. With `account`, that account is one more
        accounts: Option<String>,
        /// only those with this code
        code: Option<u16>,
        /// only those with this reference
        reference: Option<ReferenceText>,
        metadata: MetadataQuery,
        /// `transfers` leaves out the deposits, withdrawals and trades of numbered accounts; default `all`
        include: Option<Included>,
        /// the approximate page size; postings with the same `seq` stay on one page
        limit: Limit,
        freshness: Freshness,
        /// the `history` of the page or message that `after` is from
        history: Option<Token>,
    }
}

/// Lists or searches the changes of all accounts of this key's owner, in the order of the log.
#[utoipa::path(
    get, path = "/v1/wallet/postings", tag = "wallet", operation_id = "listWalletPostings",
    params(PostingsQuery),
    responses(
        (status = 200, description = "oldest first; pass `next` as `after`, even if the page is empty", body = Postings, headers(("Lockstep-Seq" = String, description = "the log position that the response reflects"))),
        (status = 409, description = "the position was lost in a restore"),
        (status = 410, description = "some of these postings are no longer kept"),
        errors::UnknownAccount, errors::InvalidTimes, errors::PositionNotReached,
    ),
)]
pub(in crate::api) async fn postings(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(query): Query<PostingsQuery>,
) -> Result<Response, Problem> {
    let PostingsQuery { account: name, accounts: listed, code, freshness, history: read_in, .. } = query;
    let (after, limit, period) =
        (query.after.unwrap_or_default(), query.limit.get(), query.period.range(&*app)?);
    let reference = query.reference.map(|text| requests::reference(text.0)).transpose()?.map(|it| it.bytes);
    let entry = query.metadata.entry()?;
    let has_all = query.include != Some(Included::Transfers)
        && code.is_none()
        && reference.is_none()
        && entry.is_none();
    let names: Vec<_> =
        listed.iter().flat_map(|list| list.split(',')).chain(name.as_deref()).map(Some).collect();
    if names.len() > MAX_LISTED_ACCOUNTS {
        return Err(Problem::field(
            "accounts",
            format!("name at most {MAX_LISTED_ACCOUNTS} accounts at a time"),
        ));
    }
    let (statement, (index, by_metadata, owner), (accounts, past), position, history) = {
        let wanted = Wanted { accounts: &names, resumed: Some((after.0, read_in)), ..freshness.into() };
        let state = app.read(trader, wanted).await?;
        let owner = owner_of(&state, trader);
        let accounts = names
            .iter()
            .flatten()
            .map(|name| own_account(&state, trader, name))
            .collect::<Result<Vec<_>, _>>()?;
        let index = reference.and_then(|reference| state.wallet.search_reference(owner, reference));
        // Only the postings of named accounts are chained.
        let are_named =
            !accounts.is_empty() && accounts.iter().all(|account| state.ledger.owner_of(*account).is_none());
        let past = are_named.then(|| AccountPast {
            log: state.history.log(LogKey::Postings(owner)),
            chains: BTreeSet::from_iter(&accounts)
                .into_iter()
                .flat_map(|account| state.wallet.accounts.chains(*account))
                .collect(),
        });
        (
            Statement::of(&state.history, owner, has_all),
            (index, entry.as_ref().and_then(|entry| state.wallet.search_metadata(owner, entry)), owner),
            (accounts, past),
            state.place.outbound,
            history_of(&state),
        )
    };
    let page = read_files(move || {
        let is_of_account = |of: AccountId| accounts.is_empty() || accounts.contains(&of);
        let filter = entry.map(|entry| metadata::Filter::new(&app, owner, entry));
        let index = index.or_else(|| by_metadata?.covering(&statement.postings, after));
        let matches = |posting: &Posting| {
            posting.changes_account()
                && code.is_none_or(|code| { posting.code } == code)
                && reference.is_none_or(|reference| posting.reference == reference)
                && is_of_account(posting.account)
                && filter.as_ref().is_none_or(|filter| filter.matches(posting))
        };
        let found = match (index, &past) {
            (Some(index), _) => index.page(&statement.postings, after, &period, limit, &matches)?.into(),
            (None, Some(past)) => past.search(after, &period, limit, &matches)?.into(),
            (None, None) => statement
                .search(after, &period, limit, &matches, &|movement| is_of_account(movement.account))?,
        };
        filter.map_or(Ok(()), metadata::Filter::finish)?;
        charge_search(
            &app,
            trader,
            statement.records_read() + past.map_or(0, |past| past.log.records_read()),
        );
        let next = found.has_more.then(|| found.last.to_string());
        Ok(Postings { postings: entry_views(&app, &found)?, next, history, moved_to: None })
    });
    Ok(with_position(json(&page.await?), position))
}

/// Shows a request's outcome.
#[utoipa::path(
    get, path = "/v1/wallet/transfers/{transaction_id}", tag = "wallet", operation_id = "getTransfer",
    params(("transaction_id" = String, Path, description = "the id of the request"), Freshness),
    responses(
        (status = 200, description = "the request", body = TransferView, headers(("Lockstep-Seq" = String, description = "the log position that the response reflects"))),
        (status = 404, description = "this key's owner has sent no request with this id"),
        errors::Malformed, errors::PositionNotReached,
    ),
)]
pub(in crate::api) async fn transfer(
    State(app): State<Arc<App>>,
    trader: Trader,
    Path(asked): Path<String>,
    LenientQuery(freshness): LenientQuery<Freshness>,
) -> Result<Response, Problem> {
    let id = requests::id("transaction_id", &asked).map_err(|_| problems::unknown_transfer())?;
    let owner = owner_of(&*app.read(trader, freshness.into()).await?, trader);
    let (mut known, mut position) = find_with_position(&app, owner, id)?;
    // Catch up before reporting an unknown id. The client will conclude that the request was not executed,
    // but another node may have just acknowledged it.
    if known.is_none() {
        catch_up(&app, trader).await?;
        (known, position) = find_with_position(&app, owner, id)?;
    }
    let view = known.ok_or_else(problems::unknown_transfer).and_then(|known| known.view(&app, &asked));
    Ok(with_position(view.map(|view| json(&view)), position))
}

query! {
    HoldsQuery {
        /// only those from this account, or for it
        account: Option<String>,
        /// list this account's incoming holds instead. They carry the payers' ids, and a group stays on one page
        to_account: Option<String>,
        paging: Paging,
        freshness: Freshness,
    }
}

/// Lists the open holds that this key's owner has placed, or those towards one of its accounts.
#[utoipa::path(
    get, path = "/v1/wallet/holds", tag = "wallet", operation_id = "listHolds",
    params(HoldsQuery),
    responses(
        (status = 200, description = "the newest first; `next` may follow an empty page", body = Holds, headers(("Lockstep-Seq" = String, description = "the log position that the response reflects"))),
        errors::UnknownAccount, errors::PositionNotReached,
    ),
)]
pub(in crate::api) async fn holds(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(HoldsQuery { account: name, to_account: payee, paging, freshness }): Query<HoldsQuery>,
) -> Result<Response, Problem> {
    let (page, reader) = {
        let state = app
            .read(trader, Wanted { accounts: &[name.as_deref(), payee.as_deref()], ..freshness.into() })
            .await?;
        let find = |name: Option<String>| name.map(|name| own_account(&state, trader, &name)).transpose();
        let reader = owner_of(&state, trader);
        let page = match find(payee)? {
            Some(payee) => HoldsPage::towards(&state, payee, paging)?.of_account(find(name)?),
            None => HoldsPage::placed_by(&state, reader, find(name)?, paging)?,
        };
        (page, reader)
    };
    page.respond(app, Some(reader)).await
}

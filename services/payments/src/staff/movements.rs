//! The list pages and CSV exports of pay-outs, refunds and disputes.

use super::access::{Member, Role};
use super::html::{alert, money, table, text, words_of};
use super::payments::{self, list_links, moment, search_form, search_of};
use super::queues::Stop;
use super::{Failure, Form, Pages, Visitor, encode, field, form_of, movement_story, statements};
use crate::database::movements::{self, Kind, Movement};
use crate::database::search::Search;
use crate::database::{Connection, DatabaseError};
use crate::dispute::DisputeStatus;
use crate::exports;
use crate::money::Amount;
use crate::pay_in::RefundState;
use crate::pay_out::PayOutStatus;
use crate::time::Time;
use axum::Router;
use axum::extract::{Path, RawQuery, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{get, post};
use maud::{Html, html};

/// The section of the staff pages for pay-outs, refunds or disputes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Section {
    /// The singular display name, such as "Refund".
    pub(super) name: &'static str,
    /// The path of the list.
    pub(super) path: &'static str,
}

pub(super) fn section(kind: Kind) -> Section {
    match kind {
        Kind::PayOut => Section { name: "Pay-out", path: "/pay-outs" },
        Kind::Refund => Section { name: "Refund", path: "/refunds" },
        Kind::Dispute => Section { name: "Dispute", path: "/disputes" },
    }
}

fn state_names(kind: Kind) -> Vec<&'static str> {
    match kind {
        Kind::PayOut => PayOutStatus::NAMES.map(|(_, name)| name).to_vec(),
        Kind::Refund => RefundState::NAMES.map(|(_, name)| name).to_vec(),
        Kind::Dispute => DisputeStatus::NAMES.map(|(_, name)| name).to_vec(),
    }
}

pub(super) fn router() -> Router<Pages> {
    let mut router = Router::new();
    for kind in Kind::ALL {
        let path = section(kind).path;
        let list = move |State(pages), visitor, RawQuery(query)| list(pages, visitor, kind, query);
        let file = move |State(pages), visitor, RawQuery(query)| file(pages, visitor, kind, query);
        // A refund is identified by two path segments, because refunds are numbered within their checkout.
        let key = if kind == Kind::Refund { "{checkout}/{number}" } else { "{id}" };
        let show = move |State(pages), visitor, Path::<Vec<String>>(key)| {
            movement_story::show(pages, visitor, kind, key.join("/"))
        };
        router = router
            .route(path, get(list))
            .route(&format!("{path}.csv"), get(file))
            .route(&format!("{path}/{key}"), get(show));
        // Refunds have no action routes, because a refund is dead-lettered and resumed with its checkout.
        for (action, gives_up) in
            [("resend", false), ("give-up", true)].into_iter().filter(|_| kind != Kind::Refund)
        {
            let decide = move |Path(id), form| movement_story::decide(form, kind, id, gives_up);
            router = router.route(&format!("{path}/{key}/{action}"), post(decide));
        }
    }
    router
}

/// The path of the detail page of a pay-out, refund or dispute.
pub(super) fn path(movement: &Movement) -> String {
    let key: Vec<String> = movement.key.split('/').map(encode).collect();
    format!("{}/{}", section(movement.kind).path, key.join("/"))
}

pub(super) fn link(movement: &Movement) -> Html {
    html! { a class=[(movement.id.len() <= 28).then_some("id")] href=(path(movement)) { (movement.id) } }
}

/// Whether a staff member may see a pay-out, refund or dispute. A member who is restricted to certain sellers
/// may see it only if it involves one of them.
pub(super) fn is_seen(member: &Member, movement: &Movement) -> bool {
    member.sellers.is_empty() || movement.accounts.iter().any(|account| member.sees(account))
}

/// Whether a staff member may see every seller involved in a pay-out, refund or dispute.
pub(super) fn is_whole(member: &Member, movement: &Movement) -> bool {
    movement.accounts.iter().all(|account| member.sees(account))
}

/// Why a pay-out or dispute is dead-lettered, if it is.
pub(super) fn stop(member: &Member, movement: &Movement) -> Option<Stop> {
    Some(Stop {
        path: path(movement),
        reason: movement.stopped.clone()?,
        is_whole: is_whole(member, movement),
    })
}

/// Renders the amount of a pay-out, refund or dispute. If it also involves sellers that the staff member may
/// not see, only the shares of the visible sellers are summed.
pub(super) fn amount(member: &Member, movement: &Movement) -> Html {
    if is_whole(member, movement) {
        return movement.amount.map_or(text("all of it"), |amount| money(amount, movement.currency));
    }
    let own = movement.shares.iter().filter(|share| member.sees(&share.account));
    money(own.map(|share| share.amount).sum::<Amount>(), movement.currency)
}

/// Links to the statements of the accounts that the member sees.
pub(super) fn accounts(member: &Member, movement: &Movement) -> Html {
    html! {
        @for (index, account) in movement.accounts.iter().filter(|account| member.sees(account)).enumerate() {
            @if index > 0 { ", " }
            (statements::link_to(account, movement.currency))
        }
    }
}

pub(super) fn state(movement: &Movement) -> Html {
    let class = match movement.status.as_str() {
        "PAID" | "DONE" | "WON" => "good",
        "FAILED" | "RETURNED" | "LOST" => "bad",
        "REQUESTED" | "PENDING" | "INQUIRY" | "EVIDENCE_DUE" | "UNDER_REVIEW" => "wait",
        _ => "muted",
    };
    html! {
        span {
            span class=(class) { (words_of(&movement.status)) }
            @if let Some(amount) = movement.reversed { ", " (money(amount, movement.currency)) " reversed" }
            @if movement.stopped.is_some() { ", " span.bad { "stopped" } }
        }
    }
}

/// Renders a dispute's evidence deadline, if evidence is still awaited.
pub(super) fn evidence_due(movement: &Movement) -> Option<Html> {
    movement.evidence_due.filter(|_| matches!(&*movement.status, "EVIDENCE_DUE" | "INQUIRY")).map(moment)
}

fn table_of<'a>(kind: Kind, found: impl Iterator<Item = &'a Movement>, member: &Member) -> Html {
    let row = |movement: &Movement| {
        let related = movement.checkout.as_deref().map(payments::link);
        vec![
            moment(movement.created_at),
            link(movement),
            amount(member, movement),
            accounts(member, movement),
            related.or_else(|| movement.destination.as_ref().map(text)).unwrap_or_default(),
            state(movement),
            evidence_due(movement).unwrap_or_default(),
        ]
    };
    let mut columns = vec!["Time", section(kind).name, "Amount", "Seller"];
    columns.extend(match kind {
        Kind::PayOut => &["Destination", "State"][..],
        Kind::Refund => &["Payment", "State"],
        Kind::Dispute => &["Payment", "State", "Evidence until"],
    });
    table(&columns, &found.map(row).collect::<Vec<_>>())
}

/// Renders one table each for the pay-outs, refunds and disputes in `found`, leaving out those that the staff
/// member may not see.
pub(super) fn tables(found: &[Movement], member: &Member) -> Html {
    let of_kind =
        |kind| found.iter().filter(move |movement| movement.kind == kind && is_seen(member, movement));
    html! {
        @for kind in Kind::ALL {
            @if of_kind(kind).next().is_some() {
                h2 { (section(kind).name) "s" }
                (table_of(kind, of_kind(kind), member))
            }
        }
    }
}

/// Finds the pay-outs, refunds and disputes that match a payment search's text.
pub(super) fn with_id(connection: &mut Connection, search: &Search) -> Result<Vec<Movement>, DatabaseError> {
    let mut found = Vec::new();
    let search =
        Search { text: search.text.clone(), sellers: search.sellers.clone(), limit: 10, ..Search::default() };
    for kind in Kind::ALL.into_iter().filter(|_| !search.text.is_empty()) {
        found.extend(movements::search(connection, kind, &search, None)?);
    }
    Ok(found)
}

/// Builds a search for pay-outs, refunds or disputes from the query parameters. Unlike a payment search, it
/// has no default start date.
fn search_in(query: &Form, member: &Member, now: Time) -> Result<Search, String> {
    let search = search_of(query, member, now)?;
    Ok(Search { from: search.from.filter(|_| !field(query, "from").is_empty()), ..search })
}

async fn list(
    pages: Pages,
    visitor: Visitor,
    kind: Kind,
    query: Option<String>,
) -> Result<Response, Failure> {
    let query = form_of(query.unwrap_or_default().as_bytes());
    let Section { name, path } = section(kind);
    let names: Vec<(&str, String)> =
        state_names(kind).into_iter().map(|name| (name, words_of(name))).collect();
    let mut states = vec![("", "all")];
    states.extend(names.iter().map(|(name, words)| (*name, words.as_str())).chain([("stopped", "stopped")]));
    let results = match search_in(&query, &visitor.member, pages.0.app.now()) {
        Ok(search) => {
            let skip = search.skip;
            let found = pages
                .0
                .reader
                .run(move |connection| movements::search(connection, kind, &search, None))
                .await?;
            html! {
                @if found.is_empty() {
                    p { "No " (name.to_lowercase()) " was found." }
                } @else {
                    (table_of(kind, found.iter(), &visitor.member))
                }
                (list_links(&visitor, [path, &format!("{path}.csv")], &query, skip, found.len()))
            }
        }
        Err(reason) => alert(reason),
    };
    let content = html! { (search_form(&query, "Any id, or a seller", &states)) (results) };
    Ok(visitor.page(&format!("{name}s"), path, &content))
}

async fn file(
    pages: Pages,
    visitor: Visitor,
    kind: Kind,
    query: Option<String>,
) -> Result<Response, Failure> {
    let path = format!("{}.csv", section(kind).path);
    visitor.require(Role::Finance, &path)?;
    let search =
        search_in(&form_of(query.unwrap_or_default().as_bytes()), &visitor.member, pages.0.app.now());
    let search = search.map_err(|reason| Failure::new(StatusCode::BAD_REQUEST, &reason))?;
    pages.stream(&path[1..], exports::movements(kind, search)).await
}

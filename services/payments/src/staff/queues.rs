//! The page of dead-lettered work, and the forms that resend it or give it up.

use super::access::Member;
use super::action::{Action, Input};
use super::html::{money, table, text};
use super::payments::{link, moment};
use super::submission::Submission;
use super::{Failure, Pages, Visitor, encode, movements, redirect, summary};
use crate::database::movements::{self as found_movements, Kind};
use crate::database::search::{self, Search};
use crate::database::stories::{self, Fact};
use crate::database::{Connection, checkouts, debtors};
use crate::dispute::debt::Debtor;
use crate::executor::flows::{self, House};
use crate::pay_in::Checkout;
use crate::people::{self, Decision};
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};

/// The maximum number of rows shown per queue.
const MOST: u32 = 200;
const NEEDS_ALL_SELLERS: &str = "Only staff who see all of its sellers can read why, and resend it.";

/// A payment, pay-out, dispute or debt that waits for staff.
#[derive(Debug)]
pub(super) struct Stop {
    /// The path to which `/resend` and `/give-up` are appended.
    pub(super) path: String,
    pub(super) reason: String,
    /// Whether the member sees every seller involved. The reason can name any of them, and a resend can move the money
    /// of any of them.
    pub(super) is_whole: bool,
}

impl Stop {
    /// Why the checkout waits for staff. A rejected release is left out unless `member` sees its seller.
    pub(super) fn of_checkout(checkout: &Checkout, member: &Member) -> Option<Self> {
        let seen = checkout.orders.iter().filter(|order| member.sees(&order.seller));
        Some(Self {
            path: format!("/payments/{}", encode(&checkout.id)),
            reason: checkout.stopped.clone().or_else(|| summary::rejected_releases(seen))?,
            is_whole: sees_all(member, checkout),
        })
    }

    fn reason(&self) -> &str {
        if self.is_whole { &self.reason } else { NEEDS_ALL_SELLERS }
    }

    fn resend_form(&self) -> Option<Action> {
        let form = Action::new(format!("{}/resend", self.path), "Resend")
            .effect("The service tries again. What has been executed already is not repeated.");
        self.is_whole.then_some(form)
    }

    /// Renders the reason and the forms. `giving_up` is the effect of giving up, if that is possible.
    pub(super) fn render(&self, visitor: &Visitor, giving_up: Option<&str>) -> Html {
        html! {
            div.note.bad role="alert" {
                p { (self.reason()) }
                @if let Some(form) = self.resend_form() { (form.render(visitor)) }
                @if let Some(effect) = giving_up { (give_up_form(visitor, &self.path, effect)) }
            }
        }
    }
}

/// The form that gives up the item at `path`, if the visitor may use it.
pub(super) fn give_up_form(visitor: &Visitor, path: &str, effect: &str) -> Html {
    let form =
        Action::new(format!("{path}/give-up"), "Give up").effect(effect).input(Input::reason("Reason"));
    html! { @if visitor.may_decide() { (form.render(visitor)) } }
}

pub(super) fn sees_all(member: &Member, checkout: &Checkout) -> bool {
    checkout.orders.iter().all(|order| member.sees(&order.seller))
}

pub(super) fn needs_all_sellers() -> Failure {
    Failure::new(StatusCode::FORBIDDEN, NEEDS_ALL_SELLERS)
}

/// A stale page must not abandon what a colleague has resumed.
pub(super) fn not_stopped() -> Failure {
    Failure::new(StatusCode::CONFLICT, "It is not stopped any more.")
}

pub(super) async fn stopped(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    let member = &visitor.member;
    let sellers = member.sellers.clone();
    let search = Search { state: "stopped".to_owned(), sellers, limit: MOST, ..Search::default() };
    let look = move |connection: &mut Connection| {
        let mut payments = Vec::new();
        for found in search::search(connection, &search)? {
            payments.extend(checkouts::load(connection, &found.id)?);
        }
        let mut others = found_movements::search(connection, Kind::PayOut, &search, None)?;
        others.extend(found_movements::search(connection, Kind::Dispute, &search, None)?);
        Ok((payments, others, debtors::list(connection)?))
    };
    let (payments, others, debts) = pages.0.reader.run(look).await?;
    let mut rows = Vec::new();
    let mut add = |at, what: Html, stop: &Stop, resend: Option<Action>| {
        let resend = html! { @if let Some(form) = resend { (form.render(&visitor)) } };
        rows.push((at, vec![moment(at), what, text(stop.reason()), resend]));
    };
    for checkout in &payments {
        let Some(stop) = Stop::of_checkout(checkout, member) else { continue };
        add(checkout.created_at, html! { "payment " (link(&checkout.id)) }, &stop, stop.resend_form());
    }
    for found in &others {
        let Some(stop) = movements::stop(member, found) else { continue };
        let what =
            html! { (movements::section(found.kind).name.to_lowercase()) " " (movements::link(found)) };
        add(found.created_at, what, &stop, stop.resend_form());
    }
    for debt in debts.iter().filter(|debt| member.sees(&debt.account)) {
        let Some(reason) = debt.progress.stopped.clone() else { continue };
        let stop = Stop { path: "/debts".to_owned(), reason, is_whole: true };
        let what = html! { "debt of " (debt.account) ": " (money(debt.owed, debt.currency)) };
        let id = format!("{}/{}", debt.currency, debt.account);
        add(debt.since, what, &stop, stop.resend_form().map(|form| form.about("debt", id)));
    }
    rows.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
    let rows: Vec<_> = rows.into_iter().map(|(_, row)| row).collect();
    let content = html! {
        @if rows.is_empty() {
            p.good { "Nothing waits for a decision." }
        } @else {
            p {
                "These do not continue by themselves. Open one to see what happened, or to give it up. "
                "A stopped refund is listed as its payment."
            }
            (table(&["Time", "What", "Why", ""], &rows))
        }
    };
    Ok(visitor.page("Stopped", "/stopped", &content))
}

/// Resumes the collection of a debt.
pub(super) async fn resend_debt(form: Submission) -> Result<Response, Failure> {
    let next = form.once(|connection, form| {
        let (id, member, app) = (form.field("debt"), &form.visitor.member, &form.pages.0.app);
        let is_seen = id.split_once('/').is_some_and(|(_, account)| member.sees(account));
        let (house, now) = (House { clearing: app.clearing() }, app.now());
        if !is_seen
            || !flows::apply(connection, id, &house, now, |debt: &mut Debtor| debt.progress.resume(now))?
        {
            return Err(Failure::new(StatusCode::NOT_FOUND, "There is no such debt."));
        }
        let what = format!("{} resumes it", member.name);
        stories::record(connection, &flows::story_of::<Debtor>(id), now, &Fact::Operator.note(what))?;
        Ok("/stopped".to_owned())
    });
    Ok(redirect(&next.await?))
}

/// Resumes or abandons a payment, after checking that the member sees all of its sellers.
async fn decide(form: Submission, id: String, decision: Decision) -> Result<Response, Failure> {
    let next = form.once(move |connection, form| {
        let (member, app) = (&form.visitor.member, &form.pages.0.app);
        let checkout = checkouts::load(connection, &id)?
            .filter(|checkout| checkout.orders.iter().any(|order| member.sees(&order.seller)))
            .ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, "There is no payment with this id."))?;
        if !sees_all(member, &checkout) {
            return Err(needs_all_sellers());
        }
        if decision.gives_up && checkout.stopped.is_none() {
            return Err(not_stopped());
        }
        people::decide(connection, &id, &decision, &app.clearing(), app.now())?;
        Ok(format!("/payments/{}", encode(&id)))
    });
    Ok(redirect(&next.await?))
}

pub(super) async fn resend(Path(id): Path<String>, form: Submission) -> Result<Response, Failure> {
    let decision = Decision { by: form.visitor.member.name.clone(), gives_up: false, reason: String::new() };
    decide(form, id, decision).await
}

pub(super) async fn give_up(Path(id): Path<String>, form: Submission) -> Result<Response, Failure> {
    form.visitor.require_decider()?;
    let author = form.author()?;
    decide(form, id, Decision { by: author.name, gives_up: true, reason: author.reason }).await
}

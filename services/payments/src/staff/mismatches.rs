//! Mismatches, and the manual bookings that close them.

use super::access::Role;
use super::action::{Action, Input};
use super::html::{facts, money, table, text};
use super::payments::{PAGE, link, moment};
use super::submission::Submission;
use super::words::{self, sentence};
use super::{Failure, Form, Pages, Visitor, encode, field, form_of, redirect};
use crate::bookings::{Booking, BookingError, BookingStatus, Draft, OWN_STATEMENT, sending};
use crate::database::mismatches::{self, StoredMismatch};
use crate::database::reconciliations::expected::Subject;
use crate::database::{Connection, bookings, statements};
use crate::executor::{BANK, FEES};
use crate::money::Amount;
use crate::time::Time;
use crate::{comparison, exports};
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

impl From<BookingError> for Failure {
    fn from(error: BookingError) -> Self {
        let status = match error {
            BookingError::Database(error) => return error.into(),
            BookingError::Invalid(_) => StatusCode::BAD_REQUEST,
            BookingError::NotFound(_) => StatusCode::NOT_FOUND,
            BookingError::Conflict(_) => StatusCode::CONFLICT,
        };
        Self::new(status, &sentence(&error.to_string()))
    }
}

/// Parses the pagination cursor: the time and id of the previous page's last row.
fn cursor(query: &Form) -> Option<(Time, String)> {
    let (at, id) = field(query, "after").split_once('_')?;
    Some((Time::parse(at)?, id.to_owned()))
}

/// Renders a link to the page after the row `last`, if the current page is full.
fn more(path: &str, count: usize, last: Option<(Time, &str)>) -> Html {
    html! {
        @if let Some((at, id)) = last.filter(|_| count == PAGE as usize) {
            p { a href={ (path) "?after=" (encode(&format!("{at}_{id}"))) } { "More" } }
        }
    }
}

/// A link to the payment, pay-out or dispute that a ledger's entry belongs to.
fn known_link(known: &str) -> Html {
    let (kind, id) = match Subject::of(known) {
        Subject::Checkout(id) => return html! { "payment " (link(id)) },
        Subject::PayOut(id) => ("pay-out", id),
        Subject::Dispute(id) => ("dispute", id),
    };
    html! { (kind) " " a href={ "/" (kind) "s/" (encode(id)) } { (id) } }
}

fn article(mismatch: &StoredMismatch, suggested: &Draft, visitor: &Visitor) -> Html {
    let amount =
        |amount: Option<Amount>| amount.map_or(text("nothing"), |amount| money(amount, mismatch.currency));
    let amounts = html! {
        (amount(mismatch.in_ledger)) " here, " (amount(mismatch.in_file))
        @if !mismatch.statement.is_empty() { " in " (mismatch.statement) }
    };
    // Mismatches that the service raises itself already include the remedy in their explanation.
    let advice = (mismatch.statement != OWN_STATEMENT).then(|| words::advice(mismatch.class.name()));
    let facts = facts(&[
        ("What is wrong", Some(text(sentence(&mismatch.explanation)))),
        ("Amounts", Some(amounts)),
        ("Belongs to", mismatch.known.as_deref().map(known_link)),
        ("To do", advice.map(text)),
        ("Id", Some(text(&mismatch.id))),
    ]);
    let [from, to, amount] =
        [&suggested.from, &suggested.to, &suggested.amount].map(|it| it.as_deref().unwrap_or_default());
    let book = Action::new("/mismatches/book", "Book and close")
        .title("Book by hand")
        .about("id", &mismatch.id)
        .input(Input::account("from", "From account").value(from))
        .input(Input::account("to", "To account").value(to))
        .input(Input::amount("amount", format!("Amount ({})", mismatch.currency)).value(amount))
        .input(Input::reason("Reason (appears on the statements)"));
    let close = Action::new("/mismatches/close", "Close")
        .title("Close without a booking")
        .about("id", &mismatch.id)
        .input(Input::reason("Reason (how it was solved)"));
    html! {
        article {
            h2 { (mismatch.date) " " (mismatch.reference) }
            (facts)
            (book.render(visitor))
            (close.render(visitor))
        }
    }
}

/// Renders the outcome of the booking that the visitor just made.
fn outcome(booking: Option<&Booking>) -> Html {
    let Some(booking) = booking else { return Html::default() };
    let (class, role) = match booking.status {
        BookingStatus::Done => ("done", "status"),
        BookingStatus::Pending => ("", "status"),
        BookingStatus::Rejected => ("bad", "alert"),
    };
    html! { p class={ "note " (class) } role=(role) { (sentence(&booking.outcome())) } }
}

pub(super) async fn list(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/mismatches")?;
    let query = form_of(query.unwrap_or_default().as_bytes());
    let look = move |connection: &mut Connection| {
        let after = cursor(&query);
        let found = mismatches::open(connection, after.as_ref().map(|(at, id)| (*at, id.as_str())), PAGE)?;
        let mut is_of_bank = BTreeMap::new();
        for mismatch in &found {
            if let Entry::Vacant(entry) = is_of_bank.entry(mismatch.statement.clone()) {
                entry.insert(mismatches::is_of_bank(connection, &mismatch.statement)?);
            }
        }
        let booking = bookings::load(connection, field(&query, "booking"))?;
        Ok((
            found,
            is_of_bank,
            booking,
            statements::count_open(connection)?,
            comparison::last_time(connection)?,
        ))
    };
    let (found, is_of_bank, booking, count, compared) = pages.0.reader.run(look).await?;
    let clearing = pages.0.app.clearing();
    let content = html! {
        (outcome(booking.as_ref()))
        @if count == 0 {
            p.good { "Everything is explained." }
        } @else {
            p { (count) " to look at. " a href="/mismatches.csv" { "Download as CSV" } }
            datalist #accounts { @for account in [&*clearing, BANK, FEES] { option value=(account) {} } }
        }
        @for mismatch in &found {
            (article(mismatch, &Draft::suggested(mismatch, is_of_bank[&mismatch.statement], &clearing), &visitor))
        }
        (more("/mismatches", found.len(), found.last().map(|last| (last.found_at, &*last.id))))
        p.muted { "Payments and wallet were last compared: " (compared.map_or(text("never"), moment)) }
        @if visitor.may(Role::Operator) {
            form method="post" action="/compare" { (visitor.token()) button { "Compare now" } }
        }
    };
    Ok(visitor.page("Mismatches", "/mismatches", &content))
}

pub(super) async fn file(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/mismatches")?;
    pages.stream("mismatches.csv", exports::mismatches()).await
}

/// Sends the booking with this id to the wallet unless it has an outcome, and goes to a page that shows the outcome.
async fn send(pages: &Pages, id: String, path: &str) -> Result<Response, Failure> {
    let (app, path) = (&pages.0.app, format!("{path}?booking={id}"));
    if let Some(booking) = app.database.run(move |connection| bookings::load(connection, &id)).await? {
        sending::send_now(app, booking).await?;
    }
    Ok(redirect(&path))
}

pub(super) async fn book(State(pages): State<Pages>, form: Submission) -> Result<Response, Failure> {
    form.visitor.require_decider()?;
    let (clearing, now) = (pages.0.app.clearing(), pages.0.app.now());
    let id = form.once(move |connection, form| {
        let [from, to] = ["from", "to"].map(|name| form.filled(name).map(str::to_owned));
        let draft = Draft { from, to, amount: form.amount("amount") };
        Ok(bookings::book(connection, form.field("id"), draft, form.author()?, &clearing, now)?
            .id()
            .to_owned())
    });
    send(&pages, id.await?, "/mismatches").await
}

pub(super) async fn close(form: Submission) -> Result<Response, Failure> {
    form.visitor.require_decider()?;
    let next = form.once(|connection, form| {
        bookings::close(connection, form.field("id"), &form.author()?, form.pages.0.app.now())?;
        Ok("/mismatches".to_owned())
    });
    Ok(redirect(&next.await?))
}

pub(super) async fn reverse(State(pages): State<Pages>, form: Submission) -> Result<Response, Failure> {
    form.visitor.require_decider()?;
    let now = pages.0.app.now();
    let id = form.once(move |connection, form| {
        Ok(bookings::reverse(connection, form.field("id"), form.author()?, now)?.id().to_owned())
    });
    send(&pages, id.await?, "/bookings").await
}

/// A comparison moves no money and reports each difference once, so this form needs no id.
pub(super) async fn compare(Submission { pages, visitor, .. }: Submission) -> Result<Response, Failure> {
    visitor.require(Role::Operator, "/mismatches")?;
    let compared = crate::books::compare(&pages.0.app).await;
    compared.map_err(|reason| Failure::new(StatusCode::SERVICE_UNAVAILABLE, &reason))?;
    tracing::info!(member = visitor.member.name, "has compared payments and wallet");
    Ok(redirect("/mismatches"))
}

fn booking_row(booking: &Booking, is_in_effect: bool, visitor: &Visitor) -> Vec<Html> {
    let reverse =
        Action::new("/bookings/reverse", "Reverse").about("id", booking.id()).input(Input::reason("Reason"));
    let state = match (booking.status, &booking.reverses) {
        (BookingStatus::Pending, _) => html! { span.wait { "waits for the wallet" } },
        (BookingStatus::Rejected, _) => {
            html! { span.bad { "rejected: " (booking.rejection.as_deref().unwrap_or_default()) } }
        }
        (BookingStatus::Done, Some(_)) => text("reversal"),
        (BookingStatus::Done, None) if !is_in_effect => html! { span.muted { "reversed" } },
        (BookingStatus::Done, None) => html! {
            div {
                span.good { "booked" }
                (reverse.render(visitor))
            }
        },
    };
    let transfer = &booking.transfer;
    let name = |name: &String| html! { span.id { (name) } };
    vec![
        moment(booking.booked_at),
        name(&transfer.from),
        name(&transfer.to),
        money(transfer.amount, transfer.currency),
        name(&booking.author.name),
        text(&booking.author.reason),
        state,
    ]
}

pub(super) async fn bookings(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/bookings")?;
    let query = form_of(query.unwrap_or_default().as_bytes());
    let look = move |connection: &mut Connection| {
        let after = cursor(&query);
        let found = bookings::list(connection, after.as_ref().map(|(at, id)| (*at, id.as_str())), PAGE)?;
        let mut are_in_effect = Vec::new();
        for booking in &found {
            let all = bookings::of_mismatch(connection, &booking.mismatch)?;
            are_in_effect.push(bookings::last_in_effect(&all) == Some(booking));
        }
        Ok((found, are_in_effect, bookings::load(connection, field(&query, "booking"))?))
    };
    let (found, are_in_effect, booking) = pages.0.reader.run(look).await?;
    let row = |(booking, is_in_effect)| booking_row(booking, is_in_effect, &visitor);
    let rows: Vec<_> = found.iter().zip(are_in_effect).map(row).collect();
    let content = html! {
        (outcome(booking.as_ref()))
        @if rows.is_empty() {
            p { "Nothing was booked by hand. Bookings are made on the page " a href="/mismatches" { "Mismatches" } "." }
        } @else {
            (table(&["Time", "From", "To", "Amount", "By", "Why", "State"], &rows))
            (more("/bookings", found.len(), found.last().map(|last| (last.booked_at, last.id()))))
            p { a href="/bookings.csv" { "Download as CSV" } }
        }
    };
    Ok(visitor.page("Manual bookings", "/bookings", &content))
}

pub(super) async fn bookings_file(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/bookings")?;
    pages.stream("bookings.csv", exports::bookings()).await
}

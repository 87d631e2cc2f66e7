//! The statement of an account.

use super::access::Role;
use super::html::{alert, facts, money, table, text, words_of};
use super::payments::{link, moment, period_fields, query_link};
use super::{Failure, Form, Pages, Visitor, encode, field, form_of};
use crate::account_statement::Line;
use crate::account_statement::output::{Format, Page};
use crate::database::account_statements::{self, Export, Parameters, StatementError};
use crate::database::{Connection, DatabaseError};
use crate::money::{Amount, Currency};
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};

fn parameters(query: &Form) -> Parameters {
    let [currency, from, until, after] =
        ["currency", "from", "until", "after"].map(|name| field(query, name).to_owned());
    Parameters { currency, from, until, after, ..Parameters::default() }
}

/// The account named in the query parameters, if the logged-in staff member may see it.
fn account(query: &Form, visitor: &Visitor) -> Result<String, Failure> {
    match field(query, "account") {
        account if visitor.member.sees(account) => Ok(account.to_owned()),
        _ => Err(Failure::new(StatusCode::FORBIDDEN, "This account is not one of your sellers.")),
    }
}

/// Separates a wrong parameter, which the visitor can correct, from a failure of the database.
fn split<T>(result: Result<T, StatementError>) -> Result<Result<T, String>, DatabaseError> {
    match result {
        Ok(value) => Ok(Ok(value)),
        Err(StatementError::Invalid(invalid)) => Ok(Err(invalid.to_string())),
        Err(StatementError::Database(error)) => Err(error),
    }
}

/// A link to an account's statement.
pub(super) fn link_to(account: &str, currency: Currency) -> Html {
    html! { a href={ "/statement?account=" (encode(account)) "&currency=" (currency) } { (account) } }
}

fn form(query: &Form, visitor: &Visitor) -> Html {
    html! {
        form.search {
            label.wide { "Account" input name="account" value=(field(query, "account")) list="sellers" required; }
            datalist #sellers { @for seller in &visitor.member.sellers { option value=(seller) {} } }
            label { "Currency" input name="currency" value=(field(query, "currency")) size="5" maxlength="3"; }
            (period_fields(query))
            button.main { "Show" }
        }
    }
}

fn summary(page: &Page) -> Html {
    let money = |amount: Amount| money(amount, page.request.currency);
    let unless_zero = |amount: Amount| (!amount.is_zero()).then(|| money(amount));
    let strong = |amount: Amount| Some(html! { strong { (money(amount)) } });
    let mut sums: Vec<(String, Amount)> =
        page.closing.by_kind.iter().map(|(kind, sum)| (words_of(kind), *sum)).collect();
    sums.sort_by_key(|(_, sum)| std::cmp::Reverse(*sum));
    let (opening, closing) = (page.opening, page.closing.balances);
    let mut rows = vec![("Opening balance", strong(opening.balance))];
    rows.extend(sums.iter().map(|(kind, sum)| (kind.as_str(), Some(money(*sum)))));
    rows.extend([
        ("Closing balance", strong(closing.balance)),
        ("Held at the start", unless_zero(opening.held)),
        ("Held at the end", unless_zero(closing.held)),
        ("Owed at the start", unless_zero(opening.debt)),
        ("Owed at the end", unless_zero(closing.debt)),
    ]);
    html! { div.sums { (facts(&rows)) } }
}

fn row(line: &Line, currency: Currency) -> Vec<Html> {
    let reference = html! { span class=[(line.reference.len() <= 28).then_some("id")] { (line.reference) } };
    let reference = match line.kind.as_str() {
        kind if kind.ends_with("pay_out") => {
            html! { a href={ "/pay-outs/" (encode(&line.reference)) } { (reference) } }
        }
        "dispute" => html! { a href={ "/disputes/" (encode(&line.reference)) } { (reference) } },
        _ => reference,
    };
    vec![
        moment(line.at),
        html! { span.id { (words_of(&line.kind)) } },
        reference,
        line.checkout.as_deref().map(link).unwrap_or_default(),
        text(&line.description),
        money(line.amount, currency),
        money(line.after.balance, currency),
    ]
}

pub(super) async fn show(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    let mut query = form_of(query.unwrap_or_default().as_bytes());
    let respond = |query: &Form, content: &Html| {
        Ok(visitor.page("Statement", "/statement", &html! { (form(query, &visitor)) (content) }))
    };
    if field(&query, "account").is_empty() {
        let hint = "Name an account to see its sales, refunds, disputes and pay-outs. The default period is this month.";
        return respond(&query, &html! { p { (hint) } });
    }
    let (account, parameters, now) = (account(&query, &visitor)?, parameters(&query), pages.0.app.now());
    let look = move |connection: &mut Connection| {
        split(account_statements::page(connection, &account, &parameters, now))
    };
    let page = match pages.0.reader.run(look).await? {
        Ok(page) => page,
        Err(problem) => return respond(&query, &alert(problem)),
    };
    let ([from, until], currency) = (page.request.days(), page.request.currency);
    for (name, value) in
        [("from", from.to_string()), ("until", until.to_string()), ("currency", currency.to_string())]
    {
        query.insert(name.to_owned(), value);
    }
    let rows: Vec<_> = page.lines.iter().map(|line| row(line, currency)).collect();
    let link_after = |after: &str, name| query_link("/statement", &query, "after", after, name);
    let content = html! {
        (summary(&page))
        p.muted {
            "The balance is what payments have moved. Trades and other transfers are in the wallet's history of the account."
        }
        @if rows.is_empty() {
            p { "Nothing was booked in this period." }
        } @else {
            (table(&["Time", "What", "Reference", "Payment", "Description", "Amount", "Balance"], &rows))
        }
        p {
            @if !field(&query, "after").is_empty() { (link_after("", "First page")) " " }
            @if let Some(next) = &page.next { (link_after(&next.0.to_string(), "Later")) }
        }
        @if visitor.may(Role::Finance) {
            p { (query_link("/statement.csv", &query, "after", "", "Download as CSV")) }
        }
    };
    respond(&query, &content)
}

pub(super) async fn file(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/statement")?;
    let query = form_of(query.unwrap_or_default().as_bytes());
    let (account, parameters, now) = (account(&query, &visitor)?, parameters(&query), pages.0.app.now());
    let look = move |connection: &mut Connection| {
        split(account_statements::request(connection, &account, &parameters, now))
    };
    let request =
        pages.0.reader.run(look).await?.map_err(|problem| Failure::new(StatusCode::BAD_REQUEST, &problem))?;
    let [from, until] = request.days();
    let account = request.account.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    let name = format!("statement-{account}-{}-{from}-{until}.csv", request.currency);
    let mut export = Export::new(request, Format::Csv);
    pages.stream(&name, move |connection| export.next_part(connection)).await
}

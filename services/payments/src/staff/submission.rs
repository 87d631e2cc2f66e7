//! Receives a form, and carries it out exactly once.
//!
//! Two checks cover the ways in which one decision can arrive twice:
//! - A double click, or a reload after a lost response, repeats the form's id. The id is stored in the same
//!   transaction as the form's effects, and a repeat gets the first result.
//! - A colleague, or a second tab, sends a form with another id. Forms that move an amount therefore carry the state
//!   that their page has shown, and are rejected if it has changed.

use super::access::is_equal;
use super::{Failure, Form, Pages, Visitor, field, form_of, local_path};
use crate::bookings::Author;
use crate::database::Connection;
use crate::database::staff_forms::{self, Key};
use crate::ids::uuid_of;
use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};

/// The hidden field with the form's id.
pub(super) const FORM_ID: &str = "form_id";
/// The hidden field with the path and query of the page that has shown the form.
pub(super) const PAGE: &str = "page";
/// The hidden field with the state that the page has shown.
pub(super) const SEEN: &str = "seen";
const LONGEST_FORM_ID: usize = 64;
/// A reason is truncated to this many characters.
const LONGEST_REASON: usize = 500;

/// A form that a logged-in member has sent with the CSRF token of their session.
#[derive(Debug)]
pub(crate) struct Submission {
    pub(super) pages: Pages,
    pub(super) visitor: Visitor,
    pub(super) fields: Form,
}

fn too_old() -> Failure {
    Failure::new(StatusCode::FORBIDDEN, "This form is too old: load its page again.")
}

impl FromRequest<Pages> for Submission {
    type Rejection = Response;

    async fn from_request(request: Request, pages: &Pages) -> Result<Self, Response> {
        let (mut parts, body) = request.into_parts();
        let visitor = Visitor::from_request_parts(&mut parts, pages).await?;
        let body = Bytes::from_request(Request::from_parts(parts, body), pages).await;
        let fields = form_of(&body.map_err(IntoResponse::into_response)?);
        if !is_equal(field(&fields, "token"), &visitor.form_token) {
            return Err(too_old().into_response());
        }
        Ok(Self { pages: pages.clone(), visitor, fields })
    }
}

/// Replaces a decimal comma with a point. A comma before three digits may group thousands instead, so it is left for
/// the amount's parser to reject.
fn with_decimal_point(typed: &str) -> String {
    match typed.split_once(',') {
        Some((whole, fraction)) if fraction.len() <= 2 => format!("{whole}.{fraction}"),
        _ => typed.to_owned(),
    }
}

impl Submission {
    /// A field's text; empty if it is missing.
    pub(super) fn field(&self, name: &str) -> &str {
        field(&self.fields, name)
    }

    /// A field's text, unless it is empty.
    pub(super) fn filled(&self, name: &str) -> Option<&str> {
        Some(self.field(name)).filter(|text| !text.is_empty())
    }

    /// The text of an amount field, unless it is empty.
    pub(super) fn amount(&self, name: &str) -> Option<String> {
        self.filled(name).map(with_decimal_point)
    }

    /// The member and their reason, which irreversible actions require.
    pub(super) fn author(&self) -> Result<Author, Failure> {
        let reason: String =
            self.field("reason").chars().filter(|c| !c.is_control()).take(LONGEST_REASON).collect();
        if reason.is_empty() {
            return Err(Failure::new(
                StatusCode::BAD_REQUEST,
                "Write the reason, so that others can follow it.",
            ));
        }
        Ok(Author { name: self.visitor.member.name.clone(), reason })
    }

    /// The page that has shown the form.
    pub(super) fn page(&self) -> String {
        local_path(self.fields.get(PAGE)).to_owned()
    }

    /// Rejects the form unless its page has shown `state`.
    pub(super) fn require_unchanged(&self, state: &str) -> Result<(), Failure> {
        if self.field(SEEN) == state {
            return Ok(());
        }
        Err(Failure::new(
            StatusCode::CONFLICT,
            "The amounts have changed since you opened the page, perhaps through a colleague. Check them, and send the form again if it is still needed.",
        ))
    }

    /// Runs `work` in a transaction and returns its result, such as the path of the next page. If the form was
    /// carried out before, returns the earlier result instead. A rejected form leaves no record.
    pub(super) async fn once(
        self,
        work: impl FnOnce(&mut Connection, &Self) -> Result<String, Failure> + Send + 'static,
    ) -> Result<String, Failure> {
        let id =
            self.filled(FORM_ID).filter(|id| id.len() <= LONGEST_FORM_ID).ok_or_else(too_old)?.to_owned();
        let entries = self.fields.iter().flat_map(|(name, value)| [name.as_str(), value.as_str()]);
        let digest = uuid_of(&entries.chain([self.visitor.path.as_str()]).collect::<Vec<_>>());
        let pages = self.pages.clone();
        let now = pages.0.app.now();
        let carry_out = move |connection: &mut Connection| {
            let (member, key) = (&self.visitor.member.name, Key::Form(&id));
            match staff_forms::claim(connection, member, key, &digest, now)? {
                Some(first) if first.request_digest == digest => Ok(first.body),
                Some(_) => Err(Failure::new(
                    StatusCode::CONFLICT,
                    "This form was already carried out with other entries. Check the result, and send the form again if it is still needed.",
                )),
                None => {
                    let result = work(connection, &self)?;
                    staff_forms::finish(connection, member, key, &result)?;
                    Ok(result)
                }
            }
        };
        let result = pages.0.app.database.run(carry_out).await?;
        pages.0.app.wake.notify_one();
        Ok(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::money::{Amount, Currency};

    #[test]
    fn a_separator_that_may_group_thousands_is_rejected() {
        let euro = Currency::from_code("EUR").expect("a currency");
        let read = |typed| Amount::parse_payable(&with_decimal_point(typed), euro).ok();
        for typed in ["12.5", "12,5", "12,50"] {
            assert_eq!(read(typed), Amount::parse("12.5").ok(), "{typed}");
        }
        for typed in ["1,000", "1.000", "1.000,50", "1,000.50", "1,0,0"] {
            assert_eq!(read(typed), None, "{typed}");
        }
    }
}

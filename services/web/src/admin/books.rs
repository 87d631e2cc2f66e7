//! Closes and reopens periods of the books, and sets their time zone.

use super::Admin;
use super::actions::{Action, Context, invalid, requests};
use super::contracts::time;
use super::reads::answers;
use crate::api::{Problem, json};
use crate::json::millis;
use axum::extract::State;
use axum::response::Response;
use cluster::AdminCommand;
use exchange_control::books::{self, Zone};
use exchange_messages::command;
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use wire::Nanos;

answers! {
    /// The settings of the books.
    pub(super) struct BooksSettings {
        /// The start of the open period in Unix milliseconds, if anything is closed.
        closed_before: Option<u64>,
        /// The IANA time zone in which a bare date is read.
        time_zone: String,
    }
}

requests! {
    /// Closes the books up to a past instant. New transfers with an earlier value date are rejected.
    pub(super) struct CloseBooks {
        /// The first day that stays open, or a time with its offset.
        before: String,
    }

    /// Opens a closed period again, with all that follow it.
    pub(super) struct ReopenBooks {
        /// The first day that is open afterwards, or a time with its offset.
        start: String,
    }

    /// Sets the time zone of the books. No stored instant changes.
    pub(super) struct SetBooksZone {
        /// An IANA name, such as `Europe/Zurich`.
        time_zone: String,
    }
}

impl Action for CloseBooks {
    const PATH: &str = "/admin/v1/books/close";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let before = time("before", &self.before.into(), context)?;
        Ok(AdminCommand::of(&command::CloseBooks { before, act: context.attribution }))
    }
}

impl Action for ReopenBooks {
    const PATH: &str = "/admin/v1/books/reopen";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let from = time("start", &self.start.into(), context)?;
        Ok(AdminCommand::of(&command::ReopenBooks { from, act: context.attribution }))
    }
}

impl Action for SetBooksZone {
    const PATH: &str = "/admin/v1/books/zone";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let zone = Zone::named(&self.time_zone).map_err(|error| invalid("timeZone", error.to_string()))?;
        Ok(AdminCommand::of(&books::set_zone(&zone, context.attribution)))
    }
}

pub(super) async fn show(State(admin): State<Arc<Admin>>) -> Response {
    let books = admin.app.state().books;
    let closed_before = Some(books.closed_before).filter(|at| *at != Nanos(0)).map(millis);
    json(&BooksSettings { closed_before, time_zone: books.zone_name() })
}

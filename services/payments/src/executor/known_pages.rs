//! The provider's pages, listed once for all checkouts that look for theirs.
//!
//! After a lost answer it is not known whether a page was opened, and the provider's list has no filter for a checkout. An
//! outage loses hundreds of answers at once. So one reading of the list answers all of them, and the next one ends where it
//! meets the pages of the last one.

use super::{App, MOST_REQUESTS, send};
use crate::pay_in::{Input, SessionReport};
use crate::provider::Listing;
use crate::time::Time;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::Mutex;

/// Above this number the pages are forgotten, and read again when one is looked for.
const MOST_PAGES: usize = 200_000;

/// A page with its checkout.
type Listed = (String, SessionReport);

/// The pages of the last readings.
#[derive(Debug, Default)]
pub struct KnownPages(Mutex<Pages>);

#[derive(Debug, Default)]
struct Pages {
    /// When the last reading began. Every page is known that was opened between `since` and then.
    read_at: Time,
    since: Time,
    by_checkout: BTreeMap<String, Vec<SessionReport>>,
    tokens: BTreeSet<String>,
}

impl Pages {
    /// Whether every page is known that was opened between these times.
    fn cover(&self, since: Time, until: Time) -> bool {
        self.read_at > until && self.since <= since
    }

    /// Whether a reading since this time can end with this part of the list, which is in order, the newest first.
    fn reach(&self, part: &[Listed], since: Time) -> bool {
        let is_known = |(_, page): &Listed| self.tokens.contains(&page.token);
        self.since <= since && !part.is_empty() && part.iter().all(is_known)
    }

    /// Adds what a reading has found. `has_met`: it has ended at known pages.
    fn add(&mut self, found: Vec<Listed>, since: Time, read_at: Time, has_met: bool) {
        if !has_met {
            *self = Self { since, ..Self::default() };
        }
        self.read_at = read_at;
        for (checkout, page) in found {
            let pages = self.by_checkout.entry(checkout).or_default();
            pages.retain(|known| known.token != page.token);
            self.tokens.insert(page.token.clone());
            pages.push(page);
        }
    }

    fn find(&self, checkout: &str, number: u32) -> Option<&SessionReport> {
        self.by_checkout.get(checkout)?.iter().find(|page| page.number == Some(number))
    }
}

/// Why the list could not be read, and how long to wait.
struct Unlisted {
    reason: String,
    wait: Option<Duration>,
}

/// Looks for a page that may have been opened since some time.
pub(super) async fn find(app: &App, checkout: &str, number: u32, since: Time) -> (Input, String) {
    let asked_at = app.now();
    let mut pages = app.known_pages.0.lock().await;
    if !pages.cover(since, asked_at)
        && let Err(Unlisted { reason, wait }) = read(app, &mut pages, since).await
    {
        let text = format!("no list of the provider's pages: {reason}");
        return (Input::Unanswered { reason, wait }, text);
    }
    match pages.find(checkout, number) {
        Some(page) => (Input::Session(page.clone()), format!("the provider lists it: {}", page.token)),
        None => (Input::NoSession(number), "the provider does not list it".to_owned()),
    }
}

async fn read(app: &App, pages: &mut Pages, since: Time) -> Result<(), Unlisted> {
    if pages.tokens.len() > MOST_PAGES {
        *pages = Pages::default();
    }
    let (read_at, mut found, mut after) = (app.now(), Vec::new(), None);
    for _ in 0..MOST_REQUESTS {
        let request = app.provider.sweep(Listing::Pages, since, after.as_deref());
        let response = send(app, &request).await.map_err(|reason| Unlisted { reason, wait: None })?;
        let sweep = app.provider.read_sweep(Listing::Pages, &response).ok_or_else(|| Unlisted {
            reason: format!("the provider answers {}", response.status),
            wait: response.retry_after,
        })?;
        let listed = |event: crate::provider::Event| match (event.checkout, event.input) {
            (Some(checkout), Some(Input::Session(page))) => Some((checkout, page)),
            _ => None,
        };
        let part: Vec<Listed> = sweep.events.into_iter().filter_map(|(event, _)| listed(event)).collect();
        let has_met = pages.reach(&part, since);
        found.extend(part);
        after = sweep.next;
        if has_met || after.is_none() {
            pages.add(found, since, read_at, has_met);
            return Ok(());
        }
    }
    Err(Unlisted { reason: "the provider's list does not end".to_owned(), wait: None })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pay_in::SessionState;

    fn page(checkout: u32, state: SessionState) -> Listed {
        let token = format!("cs_{checkout}");
        let page = SessionReport { token, number: Some(1), state, url: None, payment: None, amount: None };
        (format!("c-{checkout}"), page)
    }

    #[test]
    fn a_reading_ends_at_known_pages_and_covers_the_time_before_it() {
        let mut pages = Pages::default();
        assert!(!pages.cover(Time(50), Time(60)));
        pages.add(vec![page(2, SessionState::Open), page(1, SessionState::Open)], Time(50), Time(100), false);
        assert!(pages.cover(Time(50), Time(99)) && !pages.cover(Time(50), Time(100)));
        assert!(!pages.cover(Time(49), Time(99)), "pages before it were not listed");

        let part = [page(2, SessionState::Paid), page(1, SessionState::Open)];
        assert!(pages.reach(&part, Time(50)) && !pages.reach(&part, Time(49)));
        assert!(!pages.reach(&[page(3, SessionState::Open), page(2, SessionState::Paid)], Time(50)));
        assert!(!pages.reach(&[], Time(50)), "pages of other programs prove nothing");
        let found = vec![page(3, SessionState::Open), page(2, SessionState::Paid)];
        pages.add(found, Time(80), Time(200), true);
        assert!(pages.cover(Time(50), Time(199)));
        let state = |checkout| pages.find(checkout, 1).map(|page| page.state);
        assert_eq!(
            ["c-1", "c-2", "c-3", "c-4"].map(state),
            [Some(SessionState::Open), Some(SessionState::Paid), Some(SessionState::Open), None]
        );
        assert_eq!(pages.find("c-1", 2), None, "another page of the same checkout");
    }

    #[test]
    fn a_reading_that_met_no_known_page_leaves_a_gap_and_replaces_them() {
        let mut pages = Pages::default();
        pages.add(vec![page(1, SessionState::Open)], Time(50), Time(100), false);
        pages.add(vec![page(9, SessionState::Open)], Time(800), Time(900), false);
        assert!(pages.cover(Time(800), Time(899)) && !pages.cover(Time(799), Time(899)));
        assert!(pages.find("c-1", 1).is_none() && pages.find("c-9", 1).is_some());
    }
}

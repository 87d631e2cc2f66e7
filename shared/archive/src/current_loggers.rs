//! Chooses the loggers that a one-off reader, such as the console, may read. It applies the followers' rules
//! ([`Survey`]) once.

use crate::history_client::HistoryClient;
use crate::logger_state::{CONNECT_TIMEOUT, ask_all, ask_each};
use crate::survey::{Evidence, Objection, Survey, latest_majority};
use seal::Peer;
use std::cmp::Reverse;
use std::fmt::Write;
use std::time::{Duration, Instant};
use wire::{Epoch, Nanos};

/// How long to wait for a usable logger. It covers a leader election, after which each logger must verify its
/// events again.
const PATIENCE: Duration = Duration::from_secs(4);
/// How long a logger's response counts. It must outlast one round of requests, including the timeout for a silent
/// logger.
const MAX_AGE: Nanos = Nanos(10 * Nanos::SECOND.0);
const ROUND_INTERVAL: Duration = Duration::from_millis(10);

/// No logger is known to hold the cluster's present history.
#[derive(Clone, Debug, thiserror::Error)]
#[error("no logger can be read ({0}): see `lockstep status`")]
pub struct NoCurrentLogger(String);

/// Returns the loggers whose events belong to the cluster's present history, the one with the most events first.
/// That one has the events of all that was committed before this call, unless no engine has executed it in time.
///
/// `loggers` must be all loggers, also those without events, since a majority of the voters has to answer.
///
/// # Errors
/// No majority answers, or no logger of the latest epoch has events.
#[expect(clippy::disallowed_methods, reason = "it waits for real loggers, and is no part of a core")]
pub fn current_loggers(loggers: &[Peer]) -> Result<Vec<Peer>, NoCurrentLogger> {
    let mut survey = Survey::new(loggers.iter().map(|logger| logger.address), Evidence::Majority, MAX_AGE);
    let began = Instant::now();
    // A response's age is subtracted from this clock, so start it at `MAX_AGE` instead of 0 to leave room for that.
    let clock = || Nanos(MAX_AGE.0 + began.elapsed().as_nanos() as u64);
    loop {
        let asked_at = clock();
        let answers = ask_all(loggers);
        let (now, is_deserted) = (clock(), answers.iter().all(Option::is_none));
        for (logger, answer) in loggers.iter().zip(answers) {
            if let Some((state, age)) = answer {
                survey.handle_answer(now, logger.address, asked_at.since(age), state);
            }
        }
        let is_late = is_deserted || began.elapsed() >= PATIENCE;
        if is_late || survey.has_events_as_of(MAX_AGE) {
            let admitted = loggers.iter().filter(|logger| survey.admit(now, logger.address).is_ok());
            let mut current: Vec<_> = admitted
                .filter_map(|logger| {
                    let last = HistoryClient::connect(*logger, CONNECT_TIMEOUT).ok()?.last_event().ok()?;
                    survey.has_journal(now, logger.address).then_some((last, *logger))
                })
                .collect();
            current.sort_by_key(|(last, _)| Reverse(*last));
            if !current.is_empty() {
                return Ok(current.into_iter().map(|(_, logger)| logger).collect());
            }
        }
        if is_late {
            return Err(objections(&survey, now, loggers));
        }
        std::thread::park_timeout(ROUND_INTERVAL);
    }
}

/// Returns the highest epoch that `loggers` report, and whether a quorum has responded.
///
/// Without a quorum, a higher epoch may exist. The call returns as soon as it has a quorum, so that an unresponsive
/// logger does not delay an operator's halt.
#[must_use]
pub fn latest_epoch(loggers: &[Peer]) -> (Epoch, bool) {
    let (mut latest, mut answers) = (Epoch(0), Vec::new());
    for (_, (state, _)) in ask_each(loggers) {
        latest = latest.max(state.latest_epoch());
        answers.push(state);
        let states: Vec<_> = answers.iter().map(|state| (state, ())).collect();
        if latest_majority(&states).is_some() {
            return (latest, true);
        }
    }
    (latest, false)
}

fn objections(survey: &Survey, now: Nanos, loggers: &[Peer]) -> NoCurrentLogger {
    let mut text = String::new();
    for Peer { address, .. } in loggers {
        let separator = if text.is_empty() { "" } else { "; " };
        let _ = match survey.admit(now, *address) {
            Err(objection) => write!(text, "{separator}{address}: {objection}"),
            Ok(_) if survey.has_journal(now, *address) => {
                write!(text, "{separator}{address}: {}", Objection::Silent)
            }
            Ok(_) => write!(text, "{separator}{address}: it keeps no events"),
        };
    }
    NoCurrentLogger(text)
}

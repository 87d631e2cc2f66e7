//! A polite member, who has one order at a time. It shows what an overload costs those who do not cause it.

use super::{Finders, Outcome, Protocol, Session};
use crate::plan::Plan;
use anyhow::{Context, ensure};
use fix::timestamp;
use node::{Clock, Idle, IdleStrategy, Shutdown};
use std::os::fd::AsRawFd;
use wire::Nanos;

/// The shortest time between two orders. A rejection returns sooner than an acceptance, so without this pause a short
/// period of rejections would outnumber a long period of accepted orders.
const INTERVAL: Nanos = Nanos::from_millis(20);

/// Sends orders over FIX for `duration`, as the plan's first client. The plan's pace and length do not apply.
///
/// # Errors
/// The plan is invalid, the session cannot log on or is lost, or an order is not answered.
pub fn run(plan: &Plan, duration: Nanos, shutdown: &Shutdown) -> anyhow::Result<Outcome> {
    plan.check_flow()?;
    let (clock, finders, mut outcome) = (Clock::start(), Finders::new(), Outcome::new()?);
    let mut session = Session::log_on(plan, 0, Protocol::Fix, clock)?;
    let mut idle = Idle::new(IdleStrategy::Block, &[session.connection.stream.as_raw_fd()])
        .context("cannot set up waiting for the socket")?;
    let began = clock.now();
    let mut sent_at = began;
    loop {
        let has_more = session.receive(clock, &finders, &mut outcome)?;
        let now = clock.now();
        ensure!(!shutdown.requested(), "stopped");
        if !session.waiting.is_empty() {
            ensure!(now.since(sent_at) < plan.answer_timeout, "the polite member's order was not answered");
        } else if now.since(began) >= duration && outcome.answered > 0 {
            return Ok(Outcome { elapsed: now.since(began), ..outcome });
        } else if now.since(sent_at) >= INTERVAL {
            // A session that knows no resting bids sends no cancels, which gateways admit by other rules.
            session.bids.clear();
            session.send(&timestamp::to_text(now), now);
            sent_at = now;
        }
        session.flush(now)?;
        let deadline = if session.waiting.is_empty() { sent_at } else { now }.saturating_add(INTERVAL);
        idle.idle(usize::from(has_more), now, Some(deadline)).context("cannot wait for the socket")?;
    }
}

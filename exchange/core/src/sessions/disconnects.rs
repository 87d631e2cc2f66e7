//! Cancel on disconnect and dead man's switches. Both schedule the cancellation of a session's orders.
//! Deadlines are measured by the log's timestamps, so all replicas cancel at the same command.

use crate::exchange::{CommandContext, Exchange};
use crate::orders::mass_cancel::OrderScope;
use crate::orders::pending_cancels::CancelResult;
use crate::sessions::{Owner, Session, Sessions};
use collections::Registry;
use exchange_messages::ExchangeRules;
use exchange_messages::command::LogoutReason;
use exchange_messages::event::CancelReason;
use exchange_messages::terms::{CancelOnDisconnect, CancelWhen};
use std::collections::BTreeMap;
use wire::command::{GatewayPresence, Presence};
use wire::{Nanos, Rules, SessionId};

/// Whether and when a session's orders are cancelled because its client is gone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct CancelOnDisconnectState {
    /// The cancel-on-disconnect rule that the client requested at its last logon. A logout resets it to
    /// `NEVER`, except that, since rules version 8, the rule's delay is kept while a cancel is pending.
    pub rule: CancelOnDisconnect,
    /// When the session's orders will be cancelled. Set only after the client has gone.
    pub due: Option<Nanos>,
}

/// Identifies a dead man's switch. The first id is the session whose orders it cancels. The second is 0 for
/// that session's shared switch, or the id of a session that sends requests on its behalf and has armed a
/// separate switch of its own.
pub(crate) type Switch = (SessionId, SessionId);

/// The cancel-on-disconnect state of all sessions, indexed by session id.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disconnects {
    states: Registry<CancelOnDisconnectState>,
    /// The dead man's switches that are armed: when the orders are cancelled, and the delay that was asked
    /// for.
    pub(crate) deadlines: BTreeMap<Switch, (Nanos, Nanos)>,
    /// A lower bound on the time of the next scheduled cancel. A value that is too early only causes a
    /// needless check.
    next: Option<Nanos>,
}

impl Disconnects {
    pub(crate) fn new(limit: u32) -> Self {
        Self {
            states: Registry::new(limit, CancelOnDisconnectState::default()),
            deadlines: BTreeMap::new(),
            next: None,
        }
    }

    /// Raises the upper limit on session ids.
    pub(crate) fn raise(&mut self, limit: u32) {
        self.states.raise(limit);
    }

    pub(crate) fn get(&self, session: SessionId) -> Option<&CancelOnDisconnectState> {
        self.states.get(session.0 as usize)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &CancelOnDisconnectState> + Clone {
        self.states.iter()
    }

    /// Restores a session's state from a snapshot. Returns `None` if the session id is out of range.
    pub(crate) fn restore(&mut self, session: SessionId, known: CancelOnDisconnectState) -> Option<()> {
        *self.states.get_mut(session.0 as usize)? = known;
        self.schedule(known.due);
        Some(())
    }

    /// Stores the logon's cancel-on-disconnect rule and clears any pending cancel. If the gateway will reject
    /// the logon, `is_connected` is false and the cancel stays pending.
    pub(crate) fn log_on(&mut self, session: SessionId, rule: CancelOnDisconnect, is_connected: bool) {
        let rule = match rule.when {
            CancelWhen::Never => CancelOnDisconnect::NEVER,
            _ => CancelOnDisconnect { reserved: 0, ..rule },
        };
        if let Some(state) = self.states.get_mut(session.0 as usize) {
            *state = CancelOnDisconnectState { rule, due: state.due.filter(|_| !is_connected) };
        }
    }

    fn log_out(&mut self, session: SessionId, reason: LogoutReason, now: Nanos, rules: Rules) {
        let Some(state) = self.states.get_mut(session.0 as usize) else { return };
        let CancelOnDisconnectState { rule, due } = *state;
        let cancels = match reason {
            LogoutReason::Requested => matches!(rule.when, CancelWhen::LoggedOut | CancelWhen::Gone),
            LogoutReason::Disconnected | LogoutReason::Gateway => covers_lost_connections(rule),
        };
        // Keep an existing deadline: the countdown may have started when the gateway was reported silent.
        let due = due.or_else(|| cancels.then(|| now.saturating_add(rule.after())));
        // Keep the rule's delay while a cancel is pending. If the clock is set back, `reset_time` caps the
        // deadline at the new time plus this delay, so a delay of 0 would cancel the orders at once.
        let after_ms =
            if due.is_some() && rules.disconnect_delays_outlast_resets() { rule.after_ms } else { 0 };
        let rule = CancelOnDisconnect { after_ms, ..CancelOnDisconnect::NEVER };
        *state = CancelOnDisconnectState { rule, due };
        self.schedule(due);
    }

    /// Arms a dead man's switch to fire at `due`, which is `delay` after the request. A delay of 0 disarms
    /// it.
    pub(crate) fn set_deadline(&mut self, switch: Switch, due: Nanos, delay: Nanos) {
        if delay == Nanos(0) {
            self.deadlines.remove(&switch);
        } else {
            self.deadlines.insert(switch, (due, delay));
            self.schedule(Some(due));
        }
    }

    /// After the clock was set back to `now`, caps each pending cancel at `now` plus its delay.
    pub(crate) fn reset_time(&mut self, now: Nanos) {
        for (_, state) in self.states.iter_mut() {
            state.due = state.due.map(|due| due.min(now.saturating_add(state.rule.after())));
        }
        self.deadlines.values_mut().for_each(|(due, delay)| *due = now.saturating_add(*delay).min(*due));
        self.next = self.next.map(|next| next.min(now));
    }

    /// Starts the cancel-on-disconnect countdown for sessions whose gateway instance matches `lost`.
    fn lose_connections(&mut self, sessions: &Sessions, now: Nanos, lost: impl Fn(&Owner) -> bool) {
        let mut next = None;
        for (state, session) in with_sessions(&mut self.states, sessions) {
            if state.due.is_none()
                && covers_lost_connections(state.rule)
                && session.owner.as_ref().is_some_and(&lost)
            {
                state.due = Some(now.saturating_add(state.rule.after()));
                next = [next, state.due].into_iter().flatten().min();
            }
        }
        self.schedule(next);
    }

    /// Clears the pending cancels of a gateway instance's sessions, because the gateway turned out to be
    /// alive.
    fn restore_connections(&mut self, sessions: &Sessions, found: Owner) {
        for (state, session) in with_sessions(&mut self.states, sessions) {
            if session.owner == Some(found) {
                state.due = None;
            }
        }
    }

    fn schedule(&mut self, due: Option<Nanos>) {
        self.next = [self.next, due].into_iter().flatten().min();
    }

    /// Removes the deadlines that have passed, and recomputes the next one.
    fn clear_due(&mut self, now: Nanos) {
        self.deadlines.retain(|_, (due, _)| *due > now);
        self.next = self.deadlines.values().map(|(due, _)| *due).min();
        for (_, state) in self.states.iter_mut() {
            state.due = state.due.filter(|due| *due > now);
            if state.due.is_none() && matches!(state.rule.when, CancelWhen::Never) {
                state.rule = CancelOnDisconnect::NEVER;
            }
            self.next = [self.next, state.due].into_iter().flatten().min();
        }
    }
}

/// Pairs each cancel-on-disconnect state with its session. States in unallocated parts of the table are
/// skipped, since they still have their default value.
fn with_sessions<'a>(
    states: &'a mut Registry<CancelOnDisconnectState>,
    sessions: &'a Sessions,
) -> impl Iterator<Item = (&'a mut CancelOnDisconnectState, &'a Session)> {
    let numbered = states.iter_mut().map(|(number, state)| (SessionId(number as u32), state)); // as many as the limit
    numbered.filter_map(|(number, state)| Some((state, sessions.get(number)?)))
}

/// Whether a lost connection cancels the session's orders.
fn covers_lost_connections(rule: CancelOnDisconnect) -> bool {
    matches!(rule.when, CancelWhen::Disconnected | CancelWhen::Gone)
}

impl Disconnects {
    #[inline(always)]
    pub(crate) fn is_any_due(&self, now: Nanos) -> bool {
        self.next.is_some_and(|next| next <= now)
    }
}

impl Exchange {
    /// Cancels the orders of all sessions whose deadline has passed, by ascending order id.
    #[inline]
    pub(crate) fn cancel_disconnected(&mut self, context: &mut CommandContext<'_>) {
        if self.disconnects.is_any_due(context.timestamp) {
            self.cancel_due(context);
        }
    }

    #[cold]
    fn cancel_due(&mut self, context: &mut CommandContext<'_>) {
        let now = context.timestamp;
        let mut due = std::mem::take(&mut self.scratch.owners);
        let states = (0..).map(SessionId).zip(self.disconnects.iter());
        let gone =
            states.filter(|(_, state)| state.due.is_some_and(|due| due <= now)).map(|(session, _)| session);
        let passed = self.disconnects.deadlines.iter().filter(|(_, (due, _))| *due <= now);
        due.extend(gone.chain(passed.flat_map(|((owner, _), _)| self.sessions_sharing(*owner))));
        due.sort_unstable();
        due.dedup();
        let begun =
            self.begin_cancel(OrderScope::Sessions(&due), CancelReason::ClientGone, context, |_| true);
        self.finish_cancel(begun, CancelResult::None, wire::Attachments::NONE, context);
        due.clear();
        self.scratch.owners = due;
        self.disconnects.clear_due(now);
    }

    /// Applies cancel on disconnect after the owning gateway has ended a session.
    pub(crate) fn end_connection(
        &mut self,
        session: SessionId,
        reason: LogoutReason,
        context: &mut CommandContext<'_>,
    ) {
        self.disconnects.log_out(session, reason, context.timestamp, self.rules);
        self.pull_on_disconnect(session, context);
        self.cancel_disconnected(context);
    }

    /// Treats the clients of all gateway instances that match `lost` as disconnected: starts their
    /// countdowns, and pulls their quotes if they asked for that.
    fn lose_connections(&mut self, context: &mut CommandContext<'_>, lost: impl Fn(&Owner) -> bool) {
        self.disconnects.lose_connections(&self.sessions, context.timestamp, &lost);
        for session in self.protections.on_disconnect.clone() {
            if self.sessions.get(session).is_some_and(|known| known.owner.as_ref().is_some_and(&lost)) {
                self.pull_on_disconnect(session, context);
            }
        }
    }

    /// A gateway has restarted: clients that were logged on through its earlier instances have lost their
    /// connection.
    pub(crate) fn lose_earlier_incarnations(&mut self, context: &mut CommandContext<'_>) {
        let Owner { gateway, incarnation } = context.sender;
        self.lose_connections(context, |owner| owner.gateway == gateway && owner.incarnation < incarnation);
        self.cancel_disconnected(context);
    }

    /// Starts cancel on disconnect for a gateway's sessions when the gateway is reported silent, or calls it
    /// off when the gateway is back.
    pub(crate) fn set_gateway_presence(
        &mut self,
        command: &GatewayPresence,
        context: &mut CommandContext<'_>,
    ) {
        let GatewayPresence { gateway, presence, incarnation, .. } = *command;
        match presence {
            Presence::Silent => {
                self.lose_connections(context, |owner| {
                    owner.gateway == gateway && owner.incarnation <= incarnation
                });
            }
            Presence::Heard => {
                self.disconnects.restore_connections(&self.sessions, Owner { gateway, incarnation });
            }
        }
        self.cancel_disconnected(context);
    }
}

//! §14: cancel on disconnect.

use super::{Fault, Model};
use exchange_messages::command::LogoutReason;
use exchange_messages::event::CancelReason;
use exchange_messages::terms::{CancelOnDisconnect, CancelWhen};
use wire::{Incarnation, NodeId, SessionId};

impl Model {
    pub(super) fn set_disconnect_rule(&mut self, session: SessionId, rule: CancelOnDisconnect) {
        let rule = if rule.when == CancelWhen::Never { CancelOnDisconnect::NEVER } else { rule };
        self.disconnect_rules.insert(session.0, rule);
    }

    /// The client is gone: starts the delay, unless it runs already.
    fn start_timer(&mut self, session: u32) {
        let after =
            self.disconnect_rules.get(&session).map_or(0, |rule| u64::from(rule.after_ms) * 1_000_000);
        self.disconnects.entry(session).or_insert(self.now + after);
    }

    /// Whether a lost connection cancels the session's orders.
    fn covers_lost_connections(&self, session: u32) -> bool {
        let when = self.disconnect_rules.get(&session).map(|rule| rule.when);
        matches!(when, Some(CancelWhen::Disconnected | CancelWhen::Gone))
    }

    pub(super) fn end_session(&mut self, session: SessionId, reason: LogoutReason) {
        let when = self.disconnect_rules.get(&session.0).map(|rule| rule.when);
        let cancels = if reason == LogoutReason::Requested {
            matches!(when, Some(CancelWhen::LoggedOut | CancelWhen::Gone))
        } else {
            self.covers_lost_connections(session.0)
        };
        if cancels {
            self.start_timer(session.0);
        }
        if let Some(rule) = self.disconnect_rules.remove(&session.0).filter(|_| self.rules >= 8) {
            self.disconnect_rules.insert(session.0, CancelOnDisconnect { when: CancelWhen::Never, ..rule });
        }
        self.quoting.disconnected.push(session);
    }

    /// Instances of a gateway are over, or silent.
    pub(super) fn lose_connections(&mut self, gateway: NodeId, over: impl Fn(Incarnation) -> bool) {
        let through = self.owners.iter().filter(|(_, owner)| owner.0 == gateway && over(owner.1));
        let cut_off: Vec<u32> = through.map(|(session, _)| *session).collect();
        for session in cut_off {
            self.quoting.disconnected.push(SessionId(session));
            if self.covers_lost_connections(session) {
                self.start_timer(session);
            }
        }
    }

    /// A gateway instance is heard again.
    pub(super) fn restore_connections(&mut self, instance: (NodeId, Incarnation)) {
        let Self { owners, disconnects, .. } = self;
        disconnects.retain(|session, _| owners.get(session) != Some(&instance));
    }

    /// Cancels the orders of all sessions whose delay is over.
    pub(super) fn cancel_disconnected(&mut self) {
        let late = u64::from(self.fault == Some(Fault::DisconnectCancelsLate));
        let now = self.now;
        let gone: Vec<u32> = self
            .disconnects
            .iter()
            .filter(|(_, due)| **due + late <= now)
            .map(|(session, _)| *session)
            .collect();
        let passed = self.deadlines.iter().filter(|(_, (due, _))| *due + late <= now);
        let passed: Vec<SessionId> = passed.map(|((owner, _), _)| SessionId(*owner)).collect();
        let is_due = |session: SessionId| {
            gone.contains(&session.0) || passed.iter().any(|owner| self.shares_with(*owner, session))
        };
        let ids = self.open_where(|order| is_due(order.session));
        self.cancel_many(&ids, CancelReason::ClientGone, (SessionId(0), false), |_| None);
        self.disconnects.retain(|_, due| *due + late > now);
        self.deadlines.retain(|_, (due, _)| *due + late > now);
    }

    /// The time has gone back. Before rules 8, a session that has logged out has no delay any more.
    pub(super) fn shorten_disconnects(&mut self) {
        for (session, due) in &mut self.disconnects {
            let rule = self.disconnect_rules.get(session);
            *due = (*due).min(self.now + rule.map_or(0, |rule| u64::from(rule.after_ms) * 1_000_000));
        }
        self.deadlines.values_mut().for_each(|(due, delay)| *due = (*due).min(self.now + *delay));
    }
}

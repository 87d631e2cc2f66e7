//! §15: drop copies.

use super::{Fault, Model};
use crate::support::{OwnedEvent, OwnedExtension, SentEvent};
use exchange_messages::command::SetDropCopy;
use exchange_messages::event::{DropCopyChanged, RejectReason};
use exchange_messages::terms::{DropCopy, MassScope};
use wire::{Outbound, SessionId};

/// Whose reports are copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Session(u32),
    Account(u32),
    Participant(u32),
}

/// The account of an execution report; 0 for none, and for a rejected order. `None` for other events.
fn account_of(event: &OwnedEvent) -> Option<u32> {
    let account = match event {
        OwnedEvent::Rejected(_) => return Some(0),
        OwnedEvent::Accepted(b) => b.order.account,
        OwnedEvent::Filled(b) => b.order.account,
        OwnedEvent::Cancelled(b) => b.order.account,
        OwnedEvent::Replaced(b) => b.order.account,
        OwnedEvent::Triggered(b) => b.order.account,
        OwnedEvent::Restated(b) => b.order.account,
        OwnedEvent::PositionSettled(b) => b.account,
        OwnedEvent::TradeBusted(b) => b.trade.account,
        OwnedEvent::TradeCorrected(b) => b.trade.account,
        _ => return None,
    };
    Some(account.0)
}

impl Model {
    pub(super) fn report_copies(
        &mut self,
        session: SessionId,
        event: &OwnedEvent,
        extension: Option<OwnedExtension>,
    ) {
        let Some(account) = account_of(event) else { return };
        let participant = match event {
            OwnedEvent::PositionSettled(_) => self.account_owner(account).expect("it has a position"),
            _ => self.participant_of(session),
        };
        let mut recipients: Vec<u32> = self
            .copies
            .iter()
            .filter(|(source, recipient)| {
                *recipient != session.0
                    && match source {
                        Source::Session(of) => *of == session.0,
                        Source::Account(of) => *of == account,
                        Source::Participant(of) => *of == participant,
                    }
            })
            .map(|(_, recipient)| *recipient)
            .collect();
        recipients.sort_unstable();
        if self.fault != Some(Fault::DuplicateDropCopies) {
            recipients.dedup();
        }
        let copy = Some((Outbound(self.last_event), session));
        for session in recipients.into_iter().map(SessionId) {
            let (report, body, more) = (self.next_report(session), *event, extension);
            self.send(SentEvent { outbound: Outbound(0), session, report, body, copy, agent: None, more });
        }
    }

    pub(super) fn receives_copies(&self, session: SessionId) -> bool {
        self.copies.iter().any(|(_, recipient)| *recipient == session.0)
    }

    /// All subscriptions.
    pub fn drop_copies(&self) -> Vec<(SessionId, MassScope, u32)> {
        let copies = self.copies.iter().map(|(source, recipient)| {
            let (scope, subject) = match source {
                Source::Session(of) => (MassScope::Session, *of),
                Source::Account(of) => (MassScope::Account, *of),
                Source::Participant(of) => (MassScope::Participant, *of),
            };
            (SessionId(*recipient), scope, subject)
        });
        copies.collect()
    }

    pub(super) fn set_drop_copy(&mut self, c: &SetDropCopy) -> Result<(), RejectReason> {
        let (session, subject) = (c.session, c.subject);
        let source = match c.scope {
            MassScope::Session if self.is_valid_session(SessionId(subject)) => Source::Session(subject),
            MassScope::Account if self.accounts.contains_key(&subject) => Source::Account(subject),
            MassScope::Account => return Err(RejectReason::UnknownAccount),
            MassScope::Participant if self.participants.contains_key(&subject) => {
                Source::Participant(subject)
            }
            MassScope::Participant => return Err(RejectReason::UnknownParticipant),
            _ => return Err(RejectReason::OutOfRange),
        };
        if !self.is_valid_session(session) || source == Source::Session(session.0) {
            return Err(RejectReason::OutOfRange);
        }
        let copy = (source, session.0);
        if c.copies == DropCopy::Ended {
            if !self.copies.remove(&copy) {
                return Err(RejectReason::OutOfRange);
            }
        } else if self.copies.contains(&copy) {
            return Err(RejectReason::AlreadyDefined);
        } else if self.copies.iter().filter(|(of, _)| *of == source).count() == 16 {
            return Err(RejectReason::OutOfRange);
        } else {
            self.copies.insert(copy);
        }
        let (scope, copies, act) = (c.scope, c.copies, c.act);
        self.announce(DropCopyChanged { session, scope, copies, reserved: [0; 2], subject, act });
        Ok(())
    }
}

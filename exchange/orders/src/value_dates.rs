//! Decides which value dates count in balances and reports by value date.
//!
//! Any sender can attach a value date, and a customer must not be able to rewrite a closed month. A date therefore
//! counts only if its sender had the right [`LedgerRights::VALUE_DATES`] when the request was executed. Granting or
//! revoking the right changes no earlier posting, so an answer for a position of the log never changes.
//!
//! A date in a closed period counts at the start of the open one, as the engine's event says.

use exchange_messages::batch::{ClosedBefore, CountsAt, Custodian, LedgerRights, Rebook, ValueDate};
use exchange_messages::terms::TransferMode;
use exchange_messages::{AccountId, ClOrdId, EventData, ParticipantId};
use persist::persist;
use std::collections::BTreeMap;
use wire::{Event, Nanos};

/// Follows the operators' grants, and carries a request's value date over to its later events.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ValueDateTracker {
    /// All ledger rights of each participant whose value dates count.
    named: BTreeMap<ParticipantId, u8>,
    /// The dates of open holds, by debit account, custodian and id. The custodian is part of the key, because the
    /// account's owner could otherwise borrow a date by placing a hold with the same id.
    holds: BTreeMap<(AccountId, Option<ParticipantId>, ClOrdId), Nanos>,
    /// The date of the latest multi-leg transfer, which only its first leg carries.
    legs: Option<Nanos>,
}

persist!(ValueDateTracker { named, holds, legs });

impl ValueDateTracker {
    /// The ledger rights of a participant, if its value dates count.
    #[must_use]
    pub fn rights_of(&self, participant: ParticipantId) -> Option<LedgerRights> {
        self.named.get(&participant).map(|&bits| LedgerRights { bits })
    }

    /// Whether any participant's value dates count.
    #[must_use]
    pub fn is_in_use(&self) -> bool {
        !self.named.is_empty()
    }

    /// Applies the next event, which must not be a drop copy. `sender` is the participant of the event's session.
    ///
    /// Returns the date at which the money that the event moves counts, or `None` if it counts at its log time. A
    /// hold moves nothing, so its date is returned for its post.
    pub fn apply(
        &mut self,
        event: &Event<'_>,
        data: &EventData<'_>,
        sender: Option<ParticipantId>,
    ) -> Option<Nanos> {
        let attached = event.attachments();
        if let EventData::LedgerRightsChanged(body, rights) = data {
            self.named.remove(&{ body.participant });
            self.named
                .extend(rights.has(LedgerRights::VALUE_DATES).then_some((body.participant, rights.bits)));
        }
        if self.named.is_empty() && self.holds.is_empty() && self.legs.is_none() {
            return None;
        }
        // A repair between clusters books a lost request again on behalf of its original sender.
        let sender = attached.value().map(|Rebook { participant, .. }| participant).or(sender);
        let is_named = sender.is_some_and(|sender| self.named.contains_key(&sender));
        let date = attached.value().map(|CountsAt { at }| at).or(attached.value().map(|ValueDate { at }| at));
        let date = date.filter(|_| is_named);
        let custodian = attached.value().map(|Custodian { participant }| participant);
        let (debit, hold) = match data {
            EventData::MoneyTransferred(body) if body.mode == TransferMode::Hold => (body.debit, body.id),
            EventData::MoneySent(body) => (body.debit, body.id),
            EventData::MoneyTransferred(_) => return date,
            EventData::HoldResolved(body) => {
                // The attachment is absent while nothing is closed, and a bound of 0 changes no date.
                let ClosedBefore { at } = attached.value().unwrap_or_default();
                return self.holds.remove(&(body.debit, custodian, body.hold)).map(|date| date.max(at));
            }
            EventData::LegPosted(body) => {
                if body.nth == 1 {
                    self.legs = date;
                }
                return self.legs;
            }
            _ => return None,
        };
        self.holds.extend(date.map(|date| ((debit, custodian, hold), date)));
        None
    }
}

//! Mirrors the engine's cross-cluster fencing state by following its events.
//!
//! Every failover or restore starts a new *history* of a cluster. A restore can reuse event numbers, so a
//! position names both a history and an event. A *link* records the latest position in a partner cluster that
//! this cluster's log depends on. If the partner no longer has that position, it has lost data, and transfers
//! must stop until a repair.

use exchange_messages::batch::{Action, HistoryId, LinkState, Partner, Step};
use exchange_messages::event::EventData;
use exchange_messages::{AccountName, ExchangeEvent, ExchangeRules};
use persist::{Persist, persist};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;
use wire::{Event, Outbound};

/// A 64-bit identifier, serialised as 16 hexadecimal digits because most JSON parsers lose precision on
/// numbers that large.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Token(pub u64);

impl From<Token> for String {
    fn from(token: Token) -> Self {
        format!("{:016x}", token.0)
    }
}

impl TryFrom<String> for Token {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let bytes = hex::FromHex::from_hex(&text).map_err(|_| "expected 16 hexadecimal digits")?;
        Ok(Self(u64::from_be_bytes(bytes)))
    }
}

/// An event of a cluster, with all that came before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ClusterPosition)]
pub struct Position {
    /// Every failover and restore begins another history. Zero before rules 6.
    #[schema(value_type = String, pattern = "^[0-9a-fA-F]{16}$")]
    pub history: Token,
    /// The number of the event.
    pub seq: u64,
}

/// What a cluster relies on in the log of another one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ClusterLink)]
pub struct Link {
    /// The position there. Its history is zero until the two are linked.
    pub position: Position,
    /// Odd while a repair runs; else the number with which the last one has ended, or zero.
    #[schema(value_type = String, pattern = "^[0-9a-fA-F]{16}$")]
    pub repair: Token,
}

impl Link {
    /// Whether a repair has stopped the transfers.
    #[must_use]
    pub const fn is_under_repair(self) -> bool {
        self.repair.0 % 2 == 1
    }
}

impl From<LinkState> for Link {
    fn from(LinkState { history, event, repair }: LinkState) -> Self {
        Self { position: Position { history: Token(history.chain), seq: event.0 }, repair: Token(repair) }
    }
}

impl From<Link> for LinkState {
    fn from(Link { position, repair }: Link) -> Self {
        Self {
            history: HistoryId { chain: position.history.0 },
            event: Outbound(position.seq),
            repair: repair.0,
        }
    }
}

impl Persist for Link {
    fn save(&self, to: &mut Vec<u8>) {
        (self.position.history.0, self.position.seq, self.repair.0).save(to);
    }

    fn load(from: &mut persist::Reader<'_>) -> Result<Self, persist::Malformed> {
        let (history, seq, repair) = from.read()?;
        Ok(Self { position: Position { history: Token(history), seq }, repair: Token(repair) })
    }
}

/// A cluster's fencing state for cross-cluster transfers, as of the last applied event. It consists of the
/// cluster's histories (the stretches of its log between failovers or restores) and its links (for each
/// partner cluster, the position there that this log depends on).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Links {
    /// The id and first event number of each history in the log, oldest first.
    histories: Vec<(u64, u64)>,
    /// The link to each partner cluster, keyed by its transit account.
    links: BTreeMap<AccountName, Link>,
}

persist!(Links { histories, links });

impl Links {
    /// Applies the next event. The caller must skip drop copies.
    pub fn apply(&mut self, event: &Event<'_>) {
        let (header, attachments) = (event.header(), event.attachments());
        let history = (header.cause_chain.0, header.outbound.0);
        match event.data() {
            Ok(EventData::RulesActivated(body)) if { body.rules }.has_ledger_batches() => {
                self.histories.push(history);
            }
            Ok(EventData::EpochStarted(_)) if !self.histories.is_empty() => self.histories.push(history),
            _ if attachments.is_empty() => {}
            Ok(EventData::AccountStatusChanged(_)) => {
                if let Some(Action::Link(link)) = Action::of_event(attachments) {
                    self.links.insert(link.via, link.next.into());
                }
            }
            _ => {
                if let Some(Partner { via, relies_on, .. }) = attachments.value()
                    && attachments.value::<Step>().is_some_and(|step| step.has(Step::USES_ID))
                    && let Some(link) = self.links.get_mut(&via).filter(|link| !link.is_under_repair())
                {
                    link.position.seq = link.position.seq.max(relies_on.event.0);
                }
            }
        }
    }

    /// The cluster's current position, given the number of the last applied event.
    #[must_use]
    pub fn position(&self, last: Outbound) -> Position {
        Position { history: Token(self.histories.last().map_or(0, |(chain, _)| *chain)), seq: last.0 }
    }

    /// The link to the partner cluster that the transit account `via` represents, or the default value if
    /// none has been recorded.
    #[must_use]
    pub fn link(&self, via: AccountName) -> Link {
        self.links.get(&via).copied().unwrap_or_default()
    }

    /// Whether the log, applied up to event `last`, contains `position`. If not, the position was either lost
    /// or has not been applied yet.
    #[must_use]
    pub fn has(&self, position: Position, last: Outbound) -> bool {
        let Some(at) = self.histories.iter().rposition(|(chain, _)| *chain == position.history.0) else {
            return false;
        };
        self.histories.get(at + 1).map_or(position.seq <= last.0, |(_, next)| position.seq < *next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_has_the_events_before_the_next_one_began() {
        let links = Links { histories: vec![(7, 10), (8, 50)], ..Links::default() };
        let has = |history, seq| links.has(Position { history: Token(history), seq }, Outbound(60));
        assert!(has(7, 3) && has(7, 49) && has(8, 49) && has(8, 60));
        assert!(!has(7, 50), "lost: the number was used again");
        assert!(!has(8, 61), "not yet");
        assert!(!has(9, 1) && !has(0, 0), "a history that the log does not have");
    }
}
